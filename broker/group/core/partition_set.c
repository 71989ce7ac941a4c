#include "broker/group/core/partition_set.h"

#include <stdlib.h>
#include <string.h>

#include "common/base/assert.h"

static int compare(const void *x, const void *y)
{
    const struct topic_partition *a = x, *b = y;
    int by_topic = memcmp(a->topic_id.bytes, b->topic_id.bytes, sizeof a->topic_id.bytes);
    return by_topic != 0 ? by_topic : (a->partition > b->partition) - (a->partition < b->partition);
}

void partition_set_clear(struct partition_set *s)
{
    free(s->at);
    *s = (struct partition_set){ 0 };
}

void partition_set_add(struct partition_set *s, struct topic_partition p)
{
    if (s->n == s->capacity) {
        s->capacity = s->capacity == 0 ? 8 : 2 * s->capacity;
        s->at = realloc(s->at, s->capacity * sizeof *s->at);
        ASSERT(s->at != NULL);
    }
    s->at[s->n++] = p;
}

void partition_set_sort(struct partition_set *s)
{
    uint32_t kept = 0;
    if (s->n == 0) return;
    qsort(s->at, s->n, sizeof *s->at, compare);
    for (uint32_t i = 1; i < s->n; i++)
        if (compare(&s->at[kept], &s->at[i]) != 0) s->at[++kept] = s->at[i];
    s->n = kept + 1;
}

const struct topic_partition *partition_set_find(const struct partition_set *s,
                                                 struct topic_partition p)
{
    return s->n == 0 ? NULL : bsearch(&p, s->at, s->n, sizeof *s->at, compare);
}

bool partition_set_has(const struct partition_set *s, struct topic_partition p)
{
    return partition_set_find(s, p) != NULL;
}

uint32_t partition_set_seek(const struct partition_set *s, struct uuid topic_id)
{
    struct topic_partition first = topic_partition_of(topic_id, 0);
    uint32_t low = 0, high = s->n;
    while (low < high) {
        uint32_t middle = low + (high - low) / 2;
        if (compare(&s->at[middle], &first) < 0)
            low = middle + 1;
        else
            high = middle;
    }
    return low;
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
