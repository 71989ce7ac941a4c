#include "broker/group/core/partition_set.h"

#include <stdlib.h>
#include <string.h>

#include "common/base/array.h"
#include "common/base/assert.h"
#include "proto/bytes.h"

/* Topic ids have the order of memcmp, whose call would cost more than this. */
static inline int compare(const struct topic_partition *a, const struct topic_partition *b)
{
    for (size_t at = 0; at < sizeof a->topic_id.bytes; at += sizeof(uint64_t)) {
        uint64_t x = bytes_get_u64(a->topic_id.bytes + at),
                 y = bytes_get_u64(b->topic_id.bytes + at);
        if (x != y) return x < y ? -1 : 1;
    }
    return (a->partition > b->partition) - (a->partition < b->partition);
}

void partition_set_clear(struct partition_set *s)
{
    free(s->at);
    *s = (struct partition_set){ 0 };
}

void partition_set_add(struct partition_set *s, struct topic_partition p)
{
    ARRAY_GROW(s->at, s->capacity, s->n + 1);
    s->at[s->n++] = p;
}

/* The first `half` and the rest are each in order. Equal partitions keep their order. */
static void merge(struct topic_partition *at, uint32_t half, uint32_t n,
                  struct topic_partition *spare)
{
    if (compare(&at[half - 1], &at[half]) <= 0) return;
    memcpy(spare, at, half * sizeof *at);
    for (uint32_t left = 0, right = half; left < half;) {
        struct topic_partition *to = &at[left + right - half];
        *to = right < n && compare(&at[right], &spare[left]) < 0 ? at[right++] : spare[left++];
    }
}

/* Most sets arrive as a few ordered runs, which take linear time here, but not in qsort. */
void partition_set_sort(struct partition_set *s)
{
    uint32_t kept = 0;
    if (s->n < 2) return;
    struct topic_partition *spare = malloc(s->n * sizeof *spare);
    ASSERT(spare != NULL);
    for (uint32_t half = 1; half < s->n; half *= 2)
        for (uint32_t i = 0; i + half < s->n; i += 2 * half)
            merge(s->at + i, half, s->n - i < 2 * half ? s->n - i : 2 * half, spare);
    free(spare);
    for (uint32_t i = 1; i < s->n; i++)
        if (compare(&s->at[kept], &s->at[i]) != 0) s->at[++kept] = s->at[i];
    s->n = kept + 1;
}

/* The position of the partition, or of where it would be. */
static uint32_t position_of(const struct partition_set *s, struct topic_partition p)
{
    uint32_t low = 0, high = s->n;
    while (low < high) {
        uint32_t middle = low + (high - low) / 2;
        if (compare(&s->at[middle], &p) < 0)
            low = middle + 1;
        else
            high = middle;
    }
    return low;
}

const struct topic_partition *partition_set_find(const struct partition_set *s,
                                                 struct topic_partition p)
{
    uint32_t i = position_of(s, p);
    return i < s->n && compare(&s->at[i], &p) == 0 ? &s->at[i] : NULL;
}

const struct topic_partition *partition_set_find_next(const struct partition_set *s,
                                                      struct topic_partition p, uint32_t *position)
{
    uint32_t i = *position < s->n ? *position : s->n;
    if (i < s->n && compare(&s->at[i], &p) < 0) i++;
    if ((i < s->n && compare(&s->at[i], &p) < 0) || (i > 0 && compare(&s->at[i - 1], &p) >= 0))
        i = position_of(s, p);
    *position = i;
    return i < s->n && compare(&s->at[i], &p) == 0 ? &s->at[i] : NULL;
}

bool partition_set_has(const struct partition_set *s, struct topic_partition p)
{
    return partition_set_find(s, p) != NULL;
}

uint32_t partition_set_seek(const struct partition_set *s, struct uuid topic_id)
{
    return position_of(s, topic_partition_of(topic_id, 0));
}

bool partition_set_equal(const struct partition_set *a, const struct partition_set *b)
{
    if (a->n != b->n) return false;
    for (uint32_t i = 0; i < a->n; i++)
        if (compare(&a->at[i], &b->at[i]) != 0) return false;
    return true;
}

void partition_set_move(struct partition_set *to, struct partition_set *from)
{
    partition_set_clear(to);
    *to = *from;
    *from = (struct partition_set){ 0 };
}

uint32_t partition_set_same_topic(const struct partition_set *s, uint32_t i)
{
    uint32_t n = 1;
    while (i + n < s->n && uuid_equal(s->at[i + n].topic_id, s->at[i].topic_id)) n++;
    return n;
}

uint32_t partition_set_topics(const struct partition_set *s)
{
    uint32_t n = 0;
    for (uint32_t i = 0; i < s->n; i += partition_set_same_topic(s, i)) n++;
    return n;
}
