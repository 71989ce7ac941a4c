#include "broker/partition/dedup_pool.h"

#include "common/base/assert.h"

static void leave(struct dedup_member *m)
{
    if (m->pool == NULL) return;
    m->pool->size_bytes -= m->counted_bytes;
    m->pool->members_n--;
    list_remove(&m->node);
    m->pool = NULL;
    m->counted_bytes = 0;
}

void dedup_member_close(struct dedup_member *m)
{
    leave(m);
    dedup_table_close(&m->table);
}

static void evict_largest(struct dedup_pool *pool, int64_t now_ms)
{
    struct dedup_member *largest = NULL;
    LIST_FOR_EACH(node, &pool->members)
    {
        struct dedup_member *m = LIST_ENTRY(node, struct dedup_member, node);
        if (largest == NULL || m->counted_bytes > largest->counted_bytes) largest = m;
    }
    ASSERT(largest != NULL);
    leave(largest);
    dedup_table_evict(&largest->table, now_ms);
}

void dedup_pool_count(const struct dedup_budget *b, struct dedup_member *m, int64_t now_ms)
{
    struct dedup_pool *pool = b->pool;
    leave(m);
    m->counted_bytes = dedup_table_bytes(&m->table);
    if (m->counted_bytes == 0) return;
    if (pool->members_n++ == 0) list_init(&pool->members);
    list_init(&m->node);
    list_push_back(&pool->members, &m->node);
    pool->size_bytes += m->counted_bytes;
    m->pool = pool;
    while (b->shortage == DEDUP_EVICT_LARGEST && pool->size_bytes > b->limit_bytes)
        evict_largest(pool, now_ms);
}

static size_t excess(size_t a, size_t b)
{
    return a > b ? a - b : 0;
}

bool dedup_pool_reserve(const struct dedup_budget *b, struct dedup_member *m, size_t n,
                        int64_t now_ms)
{
    ASSERT(m->pool == NULL || m->pool == b->pool);
    size_t share_bytes = b->limit_bytes / (b->pool->members_n + (m->pool == NULL));
    /* A table grows by doubling. A leader's share is rounded up to such a size, and a follower's down,
     * so that the largest table is never the one that has just grown. */
    if (b->shortage == DEDUP_EXCEED_LIMIT) share_bytes = excess(2 * share_bytes, 1);
    size_t own_bytes = excess(share_bytes, m->counted_bytes);
    size_t free_bytes = excess(b->limit_bytes, b->pool->size_bytes);
    if (!dedup_table_reserve(&m->table, n, own_bytes > free_bytes ? own_bytes : free_bytes))
        return false;
    if (dedup_table_bytes(&m->table) != m->counted_bytes) dedup_pool_count(b, m, now_ms);
    return true;
}
