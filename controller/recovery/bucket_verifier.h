/* flotilla-controller --verify-bucket: reads everything that a restore of the cluster would use, when no
 * node runs. It writes nothing to the bucket.
 *
 * on_done runs once, never from inside bucket_verifier_start. Event loop only; it blocks at times,
 * because nothing else runs. */
#ifndef FLOTILLA_CONTROLLER_RECOVERY_BUCKET_VERIFIER_H
#define FLOTILLA_CONTROLLER_RECOVERY_BUCKET_VERIFIER_H

#include "common/config/config.h"
#include "common/env/env.h"

struct bucket_verifier;

struct bucket_verifier_opts {
    struct env *env; /* with an object_store, if the configuration has a bucket */
    const struct config_controller *config;
    int64_t backup_ms; /* use the last backup of the history up to this time; 0: the newest */
    /* `text` says in whole lines what a restore would bring back, and what it would lose. */
    void (*on_done)(void *owner, bool has_passed, const char *text);
    void *owner;
};

struct bucket_verifier *bucket_verifier_start(const struct bucket_verifier_opts *opts);
/* Call it after the callback. Accepts NULL. */
void bucket_verifier_free(struct bucket_verifier *v);

#endif
