/* Writes a partition leader's changes of share state to its Raft log. The changes of one loop
 * iteration share one ENTRY_SHARE, and entries commit in the order of their changes.
 *
 * Owned by struct share_partition and used only on the event loop, while the replica leads. */
#ifndef FLOTILLA_BROKER_SHARE_SHARE_WRITER_H
#define FLOTILLA_BROKER_SHARE_SHARE_WRITER_H

#include "broker/metadata/cluster.h"
#include "broker/partition/partition.h"
#include "proto/gen/share_log.h"

struct share_writer {
    /* private */
    struct env *env;
    const struct cluster *cluster;
    struct partition *partition;
    struct list queued, proposed; /* struct share_write, oldest first */
    struct env_deferred flush;
    struct env_timer retry_timer;
    bool is_dismissing;
};

/* Waits until the changes so far are committed and applied. */
struct share_commit {
    /* Runs once, possibly inside a Raft callback, so it must not propose. Unless the result is OK,
     * the changes may or may not have committed. */
    void (*cb)(struct share_commit *c, enum status result);
    /* private */
    struct list node;
};

void share_writer_init(struct share_writer *w, struct env *env, const struct cluster *cluster,
                       struct partition *p);
/* Leadership has ended: drops every change, and fails every commit with NOT_LEADER. */
void share_writer_abandon(struct share_writer *w);

/* The lowest offset that a change which is not applied yet can make unfinished, or UINT64_MAX. */
uint64_t share_writer_lowest_offset(const struct share_writer *w);
/* The same without the updates. */
uint64_t share_writer_lowest_reset_offset(const struct share_writer *w);
/* Whether an entry of share_writer_discard is not applied yet. */
bool share_writer_is_discarding(const struct share_writer *w);

/* Whether every change has been proposed, so that another extension's entry would follow them. */
static inline bool share_writer_is_flushed(const struct share_writer *w)
{
    return list_is_empty(&w->queued);
}

/* The updates that follow, up to one per unfinished record of one group, get the same entry. */
void share_writer_begin_atomic(struct share_writer *w);
void share_writer_update(struct share_writer *w, struct slice group_id, int64_t generation,
                         struct share_range range);
/* An update without ranges, which only sets the state's metadata_version. */
void share_writer_note_metadata(struct share_writer *w, struct slice group_id, int64_t generation);
/* The records that the updates between these two calls finish are dismissed (share_state.h), from
 * feature level 8. */
void share_writer_begin_dismissal(struct share_writer *w);
void share_writer_end_dismissal(struct share_writer *w);
/* Initialize, reset or delete. Only a reset may have ranges. */
void share_writer_replace(struct share_writer *w, const struct share_change *change);
/* An entry without changes, which sets the state's queue_version. */
void share_writer_mark_queue(struct share_writer *w);
/* Such an entry that also discards these encoded offsets. Feature level 6. */
void share_writer_discard(struct share_writer *w, struct buf *take_offsets);
/* Call it in the same loop iteration as a change. */
void share_writer_wait(struct share_writer *w, struct share_commit *c);

#endif
