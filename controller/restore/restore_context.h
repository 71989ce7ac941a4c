/* The parts of the controller that restores use, and what all kinds of restore ask of them. Used
 * only on the event loop. */
#ifndef FLOTILLA_CONTROLLER_RESTORE_RESTORE_CONTEXT_H
#define FLOTILLA_CONTROLLER_RESTORE_RESTORE_CONTEXT_H

#include "controller/restore/cluster_restore.h"
#include "controller/restore/restore_commands.h"
#include "controller/state/restore_state.h"

enum {
    RESTORE_PREVIEW_KEPT_MS = 10 * 60 * 1000,
    /* The lost cluster may have handed out so many producer ids after its last backup. */
    RESTORE_PRODUCER_ID_MARGIN = 1 << 30,
};

static inline struct store *restore_store(const struct cluster_restore_opts *o)
{
    return metadata_group_store(o->metadata);
}

struct restore_source_opts restore_source_opts_of(const struct cluster_restore_opts *o,
                                                  bool skips_gaps);
/* Brokers that are online are usable. The arena must have no limit. */
struct restore_target restore_target_of(const struct cluster_restore_opts *o, struct arena *arena);

/* All zeros is empty. It is complete while `waiting` is NULL. */
struct restore_progress {
    size_t total, done;
    const struct wanted_partition *waiting; /* the first whose leader has not reported */
};
void restore_progress_add(struct restore_progress *progress, const struct cluster_restore_opts *o,
                          const struct wanted_partition *p);
/* Of an incomplete one. `what` is being restored. */
void restore_progress_describe(const struct restore_progress *progress,
                               const struct cluster_restore_opts *o, const char *what,
                               struct err *out);

#endif
