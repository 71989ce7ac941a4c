/* Removes the deletion markers of topics that exist. A cluster that returns to snapshots from before
 * a deletion finds such a marker, and a later restore would purge the topic.
 *
 * Embedded in the purger, and used only on the leader's event loop. */
#ifndef FLOTILLA_CONTROLLER_REMOTE_STALE_MARKERS_H
#define FLOTILLA_CONTROLLER_REMOTE_STALE_MARKERS_H

#include "controller/remote/purger.h"
#include "controller/state/query.h"

struct stale_markers {
    const struct remote_purger_opts *opts; /* the owner sets it, and zeroes the rest */
    bool has_begun;
    struct arena arena;
    struct topic_rows topics; /* that remain, from the last to the first */
    char key[BUCKET_KEY_SIZE];
    struct bucket_request request;
    struct env_timer timer;
};

/* Starts or continues the process's only pass over the topics. */
void stale_markers_start(struct stale_markers *s);
void stale_markers_stop(struct stale_markers *s);
void stale_markers_close(struct stale_markers *s);

#endif
