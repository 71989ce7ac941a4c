#include "common/base/offset_set.h"

#include <stdlib.h>

#include "common/base/array.h"
#include "common/base/assert.h"
#include "common/base/order.h"

enum { NUMBER_BYTES_MAX = 10, RANGE_BYTES_MAX = 2 * NUMBER_BYTES_MAX };
#define DECODED_END_MAX (UINT64_C(1) << 62)

void offset_set_close(struct offset_set *s)
{
    free(s->at);
    *s = (struct offset_set){ 0 };
}

void offset_set_append(struct offset_set *s, uint64_t first, uint64_t end)
{
    if (first >= end) return;
    if (s->n > 0 && first <= s->at[s->n - 1].end) {
        ASSERT(first >= s->at[s->n - 1].first);
        if (end > s->at[s->n - 1].end) s->at[s->n - 1].end = end;
        return;
    }
    ARRAY_GROW(s->at, s->capacity, s->n + 1);
    s->at[s->n++] = (struct offset_set_range){ first, end };
}

void offset_set_add_all(struct offset_set *s, const struct offset_set *other)
{
    struct offset_set both = { 0 };
    for (size_t i = 0, k = 0; i < s->n || k < other->n;) {
        bool is_own = k == other->n || (i < s->n && s->at[i].first < other->at[k].first);
        struct offset_set_range next = is_own ? s->at[i++] : other->at[k++];
        offset_set_append(&both, next.first, next.end);
    }
    offset_set_close(s);
    *s = both;
}

/* The index of the first range that ends after the offset. */
static size_t range_after(const struct offset_set *s, uint64_t offset)
{
    size_t low = 0, high = s->n;
    while (low < high) {
        size_t middle = low + (high - low) / 2;
        if (s->at[middle].end > offset)
            high = middle;
        else
            low = middle + 1;
    }
    return low;
}

struct offset_set offset_set_complement(const struct offset_set *s, uint64_t from, uint64_t end)
{
    struct offset_set out = { 0 };
    for (size_t i = range_after(s, from); i < s->n && s->at[i].first < end; i++) {
        offset_set_append(&out, from, s->at[i].first);
        from = s->at[i].end;
    }
    offset_set_append(&out, from, end);
    return out;
}

uint64_t offset_set_count(const struct offset_set *s, uint64_t from, uint64_t end)
{
    uint64_t count = 0;
    for (size_t i = range_after(s, from); from < end && i < s->n && s->at[i].first < end; i++)
        count += min_u64(s->at[i].end, end) - (s->at[i].first > from ? s->at[i].first : from);
    return count;
}

bool offset_set_has(const struct offset_set *s, uint64_t offset)
{
    size_t i = range_after(s, offset);
    return i < s->n && s->at[i].first <= offset;
}

uint64_t offset_set_end(const struct offset_set *s)
{
    return s->n > 0 ? s->at[s->n - 1].end : 0;
}

uint64_t offset_set_end_of_first(const struct offset_set *s, uint64_t count)
{
    for (size_t i = 0; i < s->n; i++) {
        if (s->at[i].end - s->at[i].first > count) return s->at[i].first + count;
        count -= s->at[i].end - s->at[i].first;
    }
    return UINT64_MAX;
}

/* ---- bytes ---- */

static size_t put_number(uint8_t *out, uint64_t value)
{
    size_t n = 0;
    for (; value >= 0x80; value >>= 7) out[n++] = (uint8_t)(value | 0x80);
    out[n++] = (uint8_t)value;
    return n;
}

struct buf *offset_set_encode(const struct offset_set *s, uint64_t end, size_t bytes_max)
{
    uint8_t *bytes = malloc((s->n + 1) * RANGE_BYTES_MAX);
    ASSERT(bytes != NULL);
    size_t n = 0;
    for (size_t i = 0; i < s->n && s->at[i].first < end; i++) {
        size_t next = n + put_number(bytes + n, s->at[i].first - (i > 0 ? s->at[i - 1].end : 0));
        next += put_number(bytes + next, min_u64(s->at[i].end, end) - s->at[i].first);
        if (next > bytes_max) break;
        n = next;
    }
    struct buf *out = n > 0 ? buf_copy(NULL, slice_of(bytes, n)) : NULL;
    free(bytes);
    return out;
}

/* Adds the next number to *sum. */
static bool add_number(struct slice bytes, size_t *position, uint64_t *sum)
{
    uint64_t value = 0;
    for (unsigned shift = 0; shift < 63 && *position < bytes.n; shift += 7) {
        uint8_t byte = bytes.at[(*position)++];
        value |= (uint64_t)(byte & 0x7f) << shift;
        if (byte >= 0x80) continue;
        *sum += value;
        return *sum <= DECODED_END_MAX;
    }
    return false;
}

struct offset_set offset_set_decode(struct slice bytes)
{
    struct offset_set s = { 0 };
    size_t position = 0;
    for (uint64_t offset = 0; add_number(bytes, &position, &offset);) {
        uint64_t first = offset;
        if (!add_number(bytes, &position, &offset)) break;
        offset_set_append(&s, first, offset);
    }
    return s;
}
