/* Which partitions and topics the newest entries have changed. The tables record only the version of
 * a whole topic, so without this list a reader would read all its partitions again.
 *
 * Owned by struct store and kept only in memory. It may name changes that were rolled back. */
#ifndef FLOTILLA_CONTROLLER_STATE_TOUCHES_H
#define FLOTILLA_CONTROLLER_STATE_TOUCHES_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#include "common/base/uuid.h"

/* When the list is full, its older half is dropped. */
enum { TOUCHES_MAX = 32768 };

struct touch {
    uint64_t index;       /* of the entry */
    uint64_t raft_group;  /* 0: all partitions of the topic */
    struct uuid topic_id; /* only if raft_group is 0 */
};

struct touches {
    struct touch *at; /* by index */
    size_t n, capacity;
    uint64_t complete_after; /* every change by a later entry is listed */
};

/* Empties the list and frees its memory. */
void touches_reset(struct touches *t, uint64_t applied_index);
void touches_add(struct touches *t, struct touch touch);
/* The changes after entry `index` are at[*first] to at[n - 1]. False if some are no longer listed. */
bool touches_since(const struct touches *t, uint64_t index, size_t *first);

#endif
