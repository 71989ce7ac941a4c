/* Removes the objects of deleted topics from the bucket, as the table remote_purges demands.
 *
 * Owned by struct controller and used only on the event loop. It works only on the leader. */
#ifndef FLOTILLA_CONTROLLER_REMOTE_PURGER_H
#define FLOTILLA_CONTROLLER_REMOTE_PURGER_H

#include "common/remote/bucket.h"
#include "controller/state/metadata_group.h"

struct remote_purger;

struct remote_purger_opts {
    struct env *env;
    struct bucket *bucket;
    struct metadata_group *metadata;
    uint64_t grace_ms; /* between a topic's deletion marker and the removal of its objects */
    uint64_t keep_ms;  /* likewise, but from the deletion, whatever leaders have come since */
    uint64_t repeat_after_ms;
};

/* Returns NULL if the bucket is NULL. The other functions accept that. */
struct remote_purger *remote_purger_new(const struct remote_purger_opts *opts);
/* It must not be leading. */
void remote_purger_free(struct remote_purger *p);

void remote_purger_lead(struct remote_purger *p);
void remote_purger_follow(struct remote_purger *p);
/* The metadata has changed. */
void remote_purger_poke(struct remote_purger *p);

/* Whether some of the topic's objects may have been removed, or are about to be. */
bool remote_purger_has_begun(const struct remote_purger *p, struct uuid topic_id);

/* Why the latest purge failed, or "" if it succeeded. */
const char *remote_purger_error(const struct remote_purger *p);

#endif
