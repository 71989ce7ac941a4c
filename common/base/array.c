#include "common/base/array.h"

#include "common/base/assert.h"

enum { CAPACITY_MIN = 4 };

void *array_resize(void *at, size_t total, size_t element_bytes)
{
    void *moved = reallocarray(at, total, element_bytes);
    ASSERT(moved != NULL);
    return moved;
}

void *array_reserve(void *at, size_t *capacity, size_t total, size_t element_bytes)
{
    if (total <= *capacity) return at;
    *capacity = *capacity < CAPACITY_MIN ? CAPACITY_MIN : 2 * *capacity;
    if (*capacity < total) *capacity = total;
    return array_resize(at, *capacity, element_bytes);
}
