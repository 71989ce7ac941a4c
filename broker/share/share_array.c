#include "broker/share/share_array.h"

#include <stdlib.h>

#include "common/base/array.h"
#include "common/base/assert.h"

enum { CAPACITY_MIN = 8 };

void *share_array_fit(void *at, size_t *capacity, size_t n, size_t element_bytes)
{
    bool is_oversized = *capacity > 4 * n + CAPACITY_MIN;
    if (at != NULL && n <= *capacity && !is_oversized) return at;
    *capacity = n + n / 2 + CAPACITY_MIN;
    return array_resize(at, *capacity, element_bytes);
}

static bool have_one_state(const struct share_range *a, const struct share_range *b)
{
    return a->outcome == b->outcome && a->delivery_count == b->delivery_count &&
           a->retry_at_ms == b->retry_at_ms && a->duration_ms == b->duration_ms &&
           a->holder_id == b->holder_id && a->first_leased_ms == b->first_leased_ms;
}

void share_ranges_append(struct share_ranges *ranges, struct share_range range)
{
    struct share_range *last = ranges->n > 0 ? &ranges->at[ranges->n - 1] : NULL;
    if (last != NULL && last->end_offset == range.first_offset && have_one_state(last, &range)) {
        last->end_offset = range.end_offset;
        return;
    }
    ranges->at = share_array_fit(ranges->at, &ranges->capacity, ranges->n + 1, sizeof range);
    ranges->at[ranges->n++] = range;
}
