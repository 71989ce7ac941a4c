#include "common/base/deadlines.h"

#include <stdlib.h>

#include "common/base/array.h"
#include "common/base/assert.h"

void deadlines_init(struct deadlines *d)
{
    *d = (struct deadlines){ 0 };
}

void deadlines_close(struct deadlines *d)
{
    for (size_t i = 0; i < d->n; i++) d->heap[i].node->slot = 0;
    free(d->heap);
    *d = (struct deadlines){ 0 };
}

static bool before(const struct deadline_slot *a, const struct deadline_slot *b)
{
    return a->at != b->at ? a->at < b->at : a->order < b->order;
}

static void put(struct deadlines *d, size_t i, struct deadline_slot slot)
{
    d->heap[i] = slot;
    slot.node->slot = i + 1;
}

static void sift_up(struct deadlines *d, size_t i)
{
    struct deadline_slot moved = d->heap[i];
    while (i > 0 && before(&moved, &d->heap[(i - 1) / 2])) {
        put(d, i, d->heap[(i - 1) / 2]);
        i = (i - 1) / 2;
    }
    put(d, i, moved);
}

static void sift_down(struct deadlines *d, size_t i)
{
    struct deadline_slot moved = d->heap[i];
    for (;;) {
        size_t child = 2 * i + 1;
        if (child >= d->n) break;
        if (child + 1 < d->n && before(&d->heap[child + 1], &d->heap[child])) child++;
        if (!before(&d->heap[child], &moved)) break;
        put(d, i, d->heap[child]);
        i = child;
    }
    put(d, i, moved);
}

static void add_last(struct deadlines *d, struct deadline *node)
{
    if (d->n == d->capacity) {
        size_t capacity = d->capacity == 0 ? 16 : 2 * d->capacity;
        ARRAY_RESIZE(d->heap, capacity);
        d->capacity = capacity;
    }
    put(d, d->n++, (struct deadline_slot){ .node = node });
}

void deadlines_arm(struct deadlines *d, struct deadline *node, uint64_t at)
{
    if (node->slot == 0) add_last(d, node);
    ASSERT(d->heap[node->slot - 1].node == node);
    node->at = at;
    node->order = d->order_next++;
    d->heap[node->slot - 1] = (struct deadline_slot){ at, node->order, node };
    sift_down(d, node->slot - 1);
    sift_up(d, node->slot - 1);
}

void deadlines_disarm(struct deadlines *d, struct deadline *node)
{
    if (node->slot == 0) return;
    size_t i = node->slot - 1;
    ASSERT(i < d->n);
    ASSERT(d->heap[i].node == node);
    node->slot = 0;
    d->n--;
    if (i == d->n) return;
    struct deadline_slot last = d->heap[d->n];
    put(d, i, last);
    sift_down(d, i);
    sift_up(d, last.node->slot - 1);
}

struct deadline *deadlines_first(const struct deadlines *d)
{
    return d->n == 0 ? NULL : d->heap[0].node;
}
