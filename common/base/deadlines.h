/* deadlines -- a binary heap of points in time, earliest first; equal times in order of arming, so
 * that a simulated run is the same each time.
 * owner   whoever embeds struct deadlines; an armed node must stay where it is until disarmed
 * cost    arm, disarm: O(log n); the heap array grows by doubling and is never shrunk */
#ifndef FLOTILLA_BASE_DEADLINES_H
#define FLOTILLA_BASE_DEADLINES_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

struct deadline {
    uint64_t at; /* in the unit of the owner's clock */
    /* private */
    uint64_t order;
    size_t slot; /* position in the heap + 1; 0 = not armed */
};

/* The heap has a copy of each key, because a comparison through the node would miss the cache. */
struct deadline_slot {
    uint64_t at, order;
    struct deadline *node;
};

struct deadlines {
    /* private */
    struct deadline_slot *heap;
    size_t n, capacity;
    uint64_t order_next;
};

void deadlines_init(struct deadlines *d);
void deadlines_close(struct deadlines *d);
/* Arms, or moves if armed. */
void deadlines_arm(struct deadlines *d, struct deadline *node, uint64_t at);
void deadlines_disarm(struct deadlines *d, struct deadline *node);
/* The earliest, still armed; NULL when there is none. */
struct deadline *deadlines_first(const struct deadlines *d);

static inline bool deadline_is_armed(const struct deadline *node)
{
    return node->slot != 0;
}

#endif
