/* A random cluster file of the team "shop", and what it means. Two files that are drawn one after the
 * other share most of their names, so the second changes, adds and drops objects of the first. */
#ifndef FLOTILLA_TESTS_SIM_CLUSTER_DRAWN_FILE_H
#define FLOTILLA_TESTS_SIM_CLUSTER_DRAWN_FILE_H

#include <jansson.h>

#include "common/base/rng.h"

enum { DRAWN_TOPICS = 4 }; /* shop.t0 and so on */

struct drawn_file {
    char *text;
    json_t *names; /* the keys are "topic NAME" and "group NAME", for all that it may change */
    json_t
        *expected; /* lines of declared_state.h that hold after it is applied, with all its ACLs */
    json_t *subscriptions;                  /* maps each queue that has one to its text */
    uint32_t allowed, denied;               /* by its ACLs; see drawn_request_bit */
    bool has_short_retention[DRAWN_TOPICS]; /* a minute */
};

/* A first file more often has what is hard to take back, and a second one more often drops that. */
enum drawn_version { DRAWN_FIRST, DRAWN_SECOND };
struct drawn_file drawn_file_new(struct rng *rng, enum drawn_version version);
void drawn_file_free(struct drawn_file *file);

/* What the ACLs of such files name. Both end with NULL. */
extern const char *const drawn_principals[], *const drawn_acl_topics[];
/* The bit of a request to read or write, by the indexes into those two lists. */
static inline uint32_t drawn_request_bit(size_t principal, size_t topic, bool writes)
{
    return 1U << ((principal * 3 + topic) * 2 + writes);
}

#endif
