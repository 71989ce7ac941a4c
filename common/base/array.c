#include "common/base/array.h"

#include <stdint.h>

#include "common/base/assert.h"

enum { CAPACITY_MIN = 4 };

void *array_reserve(void *at, size_t *capacity, size_t total, size_t element_bytes)
{
    if (total <= *capacity) return at;
    ASSERT(total <= SIZE_MAX / 2 / element_bytes);
    size_t grown = *capacity < CAPACITY_MIN ? CAPACITY_MIN : 2 * *capacity;
    if (grown < total) grown = total;
    void *moved = realloc(at, grown * element_bytes);
    ASSERT(moved != NULL);
    *capacity = grown;
    return moved;
}
