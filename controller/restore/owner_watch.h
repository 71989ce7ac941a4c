/* Finds out whether the cluster that owns the bucket still runs, by watching its heartbeat. The
 * silence of an earlier watch counts for the next, so a restore after a dry run does not wait again.
 *
 * Part of struct cluster_preview and used only on the event loop. */
#ifndef FLOTILLA_CONTROLLER_RESTORE_OWNER_WATCH_H
#define FLOTILLA_CONTROLLER_RESTORE_OWNER_WATCH_H

#include "common/base/err.h"
#include "common/remote/owner_heartbeat.h"

enum owner_state {
    OWNER_UNWATCHED,
    OWNER_WATCHING,
    OWNER_ALIVE,
    OWNER_SILENT,
    OWNER_WITHOUT_HEARTBEAT, /* as below feature level 4 */
    OWNER_UNREADABLE,
};

/* Set `env` and `bucket`, and zero the rest. */
struct owner_watch {
    struct env *env;
    struct bucket *bucket;
    enum owner_state state;
    struct err detail; /* of WATCHING and UNREADABLE */
    struct owner_heartbeat seen;
    /* private */
    uint64_t seen_ms;    /* since when the heartbeat has had that content */
    uint64_t asked_ms;   /* when the running request began */
    uint64_t started_ms; /* of this watch */
    bool has_read;       /* in this watch */
    struct bucket_request request;
    struct env_timer timer;
};

/* The owner polls `state`. */
void owner_watch_start(struct owner_watch *w);
void owner_watch_stop(struct owner_watch *w);

#endif
