/* The share groups' part of retention: which records a queue must keep.
 * docs/internals/queue-retention.md has the design.
 *
 * Used only on the event loop, at a partition's leader. */
#ifndef FLOTILLA_BROKER_SHARE_SHARE_RETENTION_H
#define FLOTILLA_BROKER_SHARE_SHARE_RETENTION_H

#include "broker/coordinator/leader_channel.h"
#include "broker/partition/partition_queue.h"
#include "broker/share/share_discard.h"

struct share_group_state;
struct share_partition;

/* Part of struct share_partition. It is all zeros while the replica does not lead. */
struct share_retention {
    struct leader_call call; /* to partition 0, and then to the coordinators */
    bool is_calling;
    bool skips_coordinators;   /* the running calls began in a mirror's copy */
    bool has_marked_queue;     /* in this term */
    uint64_t deletable_offset; /* when the first call began; consumer groups lower it */
    uint64_t start_offset_max; /* the log start offset stays at or below it */
    uint64_t log_start_offset; /* as of the last check or change */
    struct share_discard discard;
    uint64_t expired_offset;  /* consumer groups hold back no record below it */
    struct buf *asked_group;  /* the id in the last call to a coordinator; may be NULL */
    struct buf *absent_group; /* the id of one that had no state here; may be NULL */
    struct env_timer timer;   /* repeats the call while there is one */
    /* The first unfinished offset at the last retention check. */
    uint64_t checked_offset;
    bool was_overdue;
    /* Without queue retention: the records below it had expired at the last check. */
    uint64_t overdue_offset;
    bool is_stalled; /* the same offset was overdue at the check before, too */
};

/* The group that holds back the most records. */
struct share_holder {
    struct slice group_id; /* empty if the partition has no group */
    uint64_t offset;       /* the first that it has not finished; at least the log start offset */
};
struct share_holder share_retention_holder(const struct share_partition *sp);
/* Without queue retention: whether the group keeps records that have expired. */
bool share_retention_is_overdue(const struct share_partition *sp,
                                const struct share_group_state *g);

extern const struct queue_readers share_queue_readers;
/* The log start offset has moved there. */
void share_retention_note_log_start(struct share_partition *sp, uint64_t offset);
void share_retention_resign(struct share_partition *sp);
/* The handler of LEADER_CALL_SHARE_GROUPS. */
void share_retention_serve_groups(void *service, struct partition *p, struct slice body,
                                  struct leader_caller caller);

#endif
