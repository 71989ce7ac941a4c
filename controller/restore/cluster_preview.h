/* Says what a restore of the whole cluster would bring back, and what stands in its way. It changes
 * nothing, in the cluster or in the bucket.
 *
 * Part of struct cluster_restore and used only on the event loop of the leader. */
#ifndef FLOTILLA_CONTROLLER_RESTORE_CLUSTER_PREVIEW_H
#define FLOTILLA_CONTROLLER_RESTORE_CLUSTER_PREVIEW_H

#include "controller/restore/owner_watch.h"
#include "controller/restore/restore_context.h"

struct cluster_preview {
    const struct cluster_restore_opts *opts;
    struct restore_source *source; /* NULL until it is needed */
    struct owner_watch owner;
    uint64_t token, asked_ms; /* of the caller for which it was read */
    bool is_awaited;          /* that caller has not had its result yet */
};

void cluster_preview_init(struct cluster_preview *p, const struct cluster_restore_opts *opts);
/* Call it now and then while no restore runs. */
void cluster_preview_step(struct cluster_preview *p);
/* Forgets what it has read. */
void cluster_preview_stop(struct cluster_preview *p);
/* As cluster_restore_describe. */
enum status cluster_preview_describe(struct cluster_preview *p, struct restore_call *call);

#endif
