/* The value of a topic's setting flotilla.fenced.by. These functions are pure.
 *
 * It begins with the id of the cluster that has taken the topic over. After the switch of a whole mirror,
 * that mirror's selection follows, as in "ID !local-* *". No topic that it covers can be created while
 * any topic has that value, so the fence needs no other state. */
#ifndef FLOTILLA_PROTO_MIRROR_FENCE_H
#define FLOTILLA_PROTO_MIRROR_FENCE_H

#include "proto/gen/mirror_tables.h"

/* `mirror unfence` sets this value before it removes the setting. The other cluster may have had more
 * records, so each leader that sees it plans a gap (broker/partition/partition_gap.h). */
#define MIRROR_FENCE_ABANDONED "(abandoned)"

/* A switch first gives the staging topics the owner's id with this suffix. They then deliver nothing,
 * but stay writable, so that the deliveries under way can write their receipts. */
#define MIRROR_FENCE_DRAINING "(draining)"

/* `selection` may be NULL. Patterns beyond `max_bytes` are dropped, which only narrows the fence and
 * clears `is_complete`. The arena must have room for `max_bytes`. */
struct slice mirror_fence_value(struct slice owner_id, const struct mirror_selection *selection,
                                size_t max_bytes, struct arena *a, bool *is_complete);
struct slice mirror_fence_owner(struct slice value);
bool mirror_fence_is_draining(struct slice value);
/* False if the arena is full. `out` borrows from the value. */
bool mirror_fence_selection(struct slice value, struct arena *a, struct mirror_selection *out);
bool mirror_fence_covers(const struct mirror_selection *fenced, struct slice topic);

#endif
