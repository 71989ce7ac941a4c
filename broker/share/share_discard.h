/* Discards the finished records of a queue that lie behind an unfinished one, where the log start offset
 * cannot reach them. docs/internals/queue-retention.md has the design.
 *
 * Part of struct share_retention. Used only on the event loop, at a partition's leader. */
#ifndef FLOTILLA_BROKER_SHARE_SHARE_DISCARD_H
#define FLOTILLA_BROKER_SHARE_SHARE_DISCARD_H

#include "common/base/offset_set.h"

struct share_partition;

/* All zeros before the first retention check. */
struct share_discard {
    struct offset_set needed; /* at the last check */
    struct offset_set kept;   /* at that check or the one before */
    uint64_t end_offset;      /* of what the last check wants to discard; 0: nothing */
    bool is_copy;             /* the partition was a mirror's copy at the last check */
    struct offset_set source_safe, source_latest; /* see partition_queue_follow_source */
};

void share_discard_close(struct share_discard *x);
void share_discard_follow_source(void *share_partition, struct slice safe, struct slice latest);
/* Adds the offsets that some group has not finished, which include all future ones. */
void share_discard_add_unfinished(const struct share_partition *sp, struct offset_set *out);
/* At each retention check. Returns the offset below which records should be discarded, or 0. */
uint64_t share_discard_plan(struct share_partition *sp);
/* Writes the plan's part below this offset, unless it has become too small. */
void share_discard_below(struct share_partition *sp, uint64_t end_offset);

#endif
