/* Asks the brokers for their cached metadata, and keeps the newest. A restore uses it to learn what
 * changed after the backup.
 *
 * Brokers that a response names are asked too. The survey ends when all have responded, or after
 * ten seconds. Its callback runs once, never from inside survey_start. Event loop only. */
#ifndef FLOTILLA_CONTROLLER_RECOVERY_SURVEY_H
#define FLOTILLA_CONTROLLER_RECOVERY_SURVEY_H

#include "common/base/buf.h"
#include "common/identity/identity.h"
#include "proto/gen/cluster_image.h"

struct survey;

struct survey_opts {
    struct env *env;
    struct account *account;
    /* If it has no cluster id, it gets that of the first broker that responds with metadata. */
    struct identity *self;
    /* The backup's version and brokers, or version 0 and one broker. It must outlive the survey. */
    const struct cluster_image *backup;
    bool ends_at_majority; /* the remaining brokers are not awaited */
    void (*cb)(void *owner);
    void *owner;
};

struct survey_result {
    const struct cluster_image *newest; /* opts.backup if no broker has anything newer */
    uint32_t brokers, responded;        /* of the active brokers in `newest` */
    struct err silent;                  /* names those that did not respond, with the reasons */
};

static inline bool survey_has_majority(const struct survey_result *found)
{
    return found->responded > found->brokers / 2;
}

struct survey *survey_start(const struct survey_opts *opts);
/* After the callback. The result lives as long as the survey. */
const struct survey_result *survey_result(const struct survey *s);
/* After the callback, or when the env has ended. Accepts NULL. */
void survey_free(struct survey *s);

#endif
