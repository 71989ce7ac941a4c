#include "broker/transactions/transaction_topics.h"

#include <stdlib.h>

#include "common/base/assert.h"

static int compare_topics(const void *a, const void *b)
{
    const struct transaction_topic *x = a, *y = b;
    return memcmp(&x->topic_id, &y->topic_id, sizeof x->topic_id);
}

static int compare_partitions(const void *a, const void *b)
{
    int32_t x = *(const int32_t *)a, y = *(const int32_t *)b;
    return (x > y) - (x < y);
}

/* The partitions of n entries of one topic, sorted and without repeats; `at` is NULL if the arena
 * is full. */
static struct int32_array merge_partitions(const struct transaction_topic *entries, uint32_t n,
                                           struct arena *arena)
{
    size_t total = 0;
    for (uint32_t i = 0; i < n; i++) total += entries[i].partitions.n;
    struct int32_array out = { .at = arena_array(arena, total, sizeof *out.at) };
    if (out.at == NULL) return out;
    total = 0;
    for (uint32_t i = 0; i < n; i++)
        for (uint32_t j = 0; j < entries[i].partitions.n; j++)
            out.at[total++] = entries[i].partitions.at[j];
    qsort(out.at, total, sizeof *out.at, compare_partitions);
    for (size_t i = 0; i < total; i++)
        if (out.n == 0 || out.at[i] != out.at[out.n - 1]) out.at[out.n++] = out.at[i];
    return out;
}

bool transaction_topics_normalize(struct transaction_topic_array *topics, struct arena *arena)
{
    uint32_t kept = 0;
    if (topics->n > 1) qsort(topics->at, topics->n, sizeof *topics->at, compare_topics);
    for (uint32_t first = 0, end = 0; first < topics->n; first = end) {
        struct transaction_topic merged = topics->at[first];
        while (end < topics->n && compare_topics(&merged, &topics->at[end]) == 0) end++;
        merged.partitions = merge_partitions(&topics->at[first], end - first, arena);
        if (merged.partitions.at == NULL) return false;
        if (merged.partitions.n > 0) topics->at[kept++] = merged;
    }
    topics->n = kept;
    return true;
}

size_t transaction_topics_partitions(const struct transaction_topic_array *topics)
{
    size_t n = 0;
    for (uint32_t i = 0; i < topics->n; i++) n += topics->at[i].partitions.n;
    return n;
}

static bool includes_topic(const struct transaction_topic_array *all,
                           const struct transaction_topic *wanted)
{
    const struct transaction_topic *t =
        all->n == 0 ? NULL : bsearch(wanted, all->at, all->n, sizeof *all->at, compare_topics);
    for (uint32_t i = 0; t != NULL && i < wanted->partitions.n; i++)
        if (bsearch(&wanted->partitions.at[i], t->partitions.at, t->partitions.n, sizeof(int32_t),
                    compare_partitions) == NULL)
            return false;
    return t != NULL;
}

bool transaction_topics_include(const struct transaction_topic_array *all,
                                const struct transaction_topic_array *some)
{
    for (uint32_t i = 0; i < some->n; i++)
        if (!includes_topic(all, &some->at[i])) return false;
    return true;
}

static struct int32_array partitions_union(struct int32_array a, struct int32_array b,
                                           struct arena *arena)
{
    struct int32_array out = { .at = arena_array(arena, (size_t)a.n + b.n, sizeof *out.at) };
    ASSERT(out.at != NULL);
    for (uint32_t i = 0, j = 0; i < a.n || j < b.n;) {
        int order = i == a.n ? 1 : j == b.n ? -1 : compare_partitions(&a.at[i], &b.at[j]);
        out.at[out.n++] = order <= 0 ? a.at[i] : b.at[j];
        i += order <= 0;
        j += order >= 0;
    }
    return out;
}

struct transaction_topic_array transaction_topics_union(const struct transaction_topic_array *a,
                                                        const struct transaction_topic_array *b,
                                                        struct arena *arena)
{
    struct transaction_topic_array out = { 0 };
    out.at = arena_array(arena, (size_t)a->n + b->n, sizeof *out.at);
    ASSERT(out.at != NULL);
    for (uint32_t i = 0, j = 0; i < a->n || j < b->n;) {
        int order = i == a->n ? 1 : j == b->n ? -1 : compare_topics(&a->at[i], &b->at[j]);
        struct transaction_topic *t = &out.at[out.n++];
        *t = order <= 0 ? a->at[i] : b->at[j];
        if (order == 0) t->partitions = partitions_union(t->partitions, b->at[j].partitions, arena);
        i += order <= 0;
        j += order >= 0;
    }
    return out;
}
