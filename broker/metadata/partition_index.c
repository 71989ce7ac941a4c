#include "broker/metadata/partition_index.h"

#include <stdlib.h>

#include "common/base/assert.h"

enum { BUCKETS_MIN = 16 };

static struct cluster_partition **bucket_of(const struct partition_index *x, uint64_t raft_group)
{
    return &x->buckets[raft_group & (x->buckets_n - 1)];
}

static void link_in(struct partition_index *x, struct cluster_partition *p)
{
    struct cluster_partition **bucket = bucket_of(x, p->raft_group);
    p->next_in_bucket = *bucket;
    *bucket = p;
}

static void grow(struct partition_index *x)
{
    const struct partition_index old = *x;
    x->buckets_n = old.buckets_n == 0 ? BUCKETS_MIN : 2 * old.buckets_n;
    x->buckets = calloc(x->buckets_n, sizeof(struct cluster_partition *));
    ASSERT(x->buckets != NULL);
    for (size_t i = 0; i < old.buckets_n; i++) {
        for (struct cluster_partition *p = old.buckets[i], *next; p != NULL; p = next) {
            next = p->next_in_bucket;
            link_in(x, p);
        }
    }
    free(old.buckets);
}

void partition_index_clear(struct partition_index *x)
{
    free(x->buckets);
    *x = (struct partition_index){ 0 };
}

void partition_index_add(struct partition_index *x, struct cluster_partition *p)
{
    if (x->n == x->buckets_n) grow(x);
    link_in(x, p);
    x->n++;
}

void partition_index_remove(struct partition_index *x, const struct cluster_partition *p)
{
    ASSERT(x->n > 0);
    struct cluster_partition **at = bucket_of(x, p->raft_group);
    for (; *at != p; at = &(*at)->next_in_bucket) ASSERT(*at != NULL);
    *at = p->next_in_bucket;
    x->n--;
}

struct cluster_partition *partition_index_find(const struct partition_index *x, uint64_t raft_group)
{
    struct cluster_partition *p = x->n > 0 ? *bucket_of(x, raft_group) : NULL;
    while (p != NULL && p->raft_group != raft_group) p = p->next_in_bucket;
    return p;
}
