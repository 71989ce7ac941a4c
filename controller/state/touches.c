#include "controller/state/touches.h"

#include <stdlib.h>
#include <string.h>

#include "common/base/array.h"
#include "common/base/assert.h"

void touches_reset(struct touches *t, uint64_t applied_index)
{
    free(t->at);
    *t = (struct touches){ .complete_after = applied_index };
}

static void make_room(struct touches *t)
{
    if (t->capacity < TOUCHES_MAX) {
        t->capacity = t->capacity == 0 ? 64 : 2 * t->capacity;
        ARRAY_RESIZE(t->at, t->capacity);
        return;
    }
    t->n /= 2;
    t->complete_after = t->at[t->n - 1].index;
    memcpy(t->at, t->at + t->n, t->n * sizeof *t->at);
}

void touches_add(struct touches *t, struct touch touch)
{
    if (t->n == t->capacity) make_room(t);
    t->at[t->n++] = touch;
}

bool touches_since(const struct touches *t, uint64_t index, size_t *first)
{
    *first = t->n;
    if (index < t->complete_after) return false;
    while (*first > 0 && t->at[*first - 1].index > index) --*first;
    return true;
}
