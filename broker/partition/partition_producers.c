/* Bounds the idempotent-producer state of all partitions of a broker together:
 *
 * 1. When the state exceeds a quarter of `memory`, the broker selects the entries that have gone
 *    unused the longest, across all of its partitions.
 * 2. For each partition that it leads, it appends an entry that says "forget the producers whose
 *    last batch is below this offset". It leaves the other partitions to their leaders.
 * 3. Every replica applies the entry at the same index, so all of them forget the same producers.
 *
 * A leader with a larger budget may never append that entry. So at half of `memory` a broker forgets
 * the same selection by itself. Its logs still equal those of the other replicas; it only
 * recognizes fewer old retries if it becomes leader. */
#include "broker/partition/partition_impl.h"

#include "proto/internal_batch.h"

static size_t replicated_limit(const struct partition_shard *shard)
{
    return shard->account->limit_bytes / 4 / PRODUCER_BYTES;
}

static void propose_expiry(void *owner, uint64_t below_offset)
{
    struct partition *p = owner;
    if (!p->is_serving || p->producer_expiry.is_running) return;
    struct internal_log_start payload = { .offset = (int64_t)p->log_start_offset,
                                          .producers_offset = (int64_t)below_offset };
    struct buf *b =
        internal_batch_producer_expiry(p->shard->account, payload, env_wall_ms(p->shard->env));
    /* If Raft is busy, the next round selects these producers again. */
    (void)internal_propose(p, &p->producer_expiry, ENTRY_LOG_START, b);
}

static void expire_locally(void *owner, uint64_t below_offset)
{
    const struct partition *p = owner;
    producers_forget_below(p->producers, below_offset);
}

static void on_round(struct env_deferred *d)
{
    struct partition_shard *shard = CONTAINER_OF(d, struct partition_shard, producers_round);
    struct producer_pool *pool = &shard->producers;
    size_t limit = replicated_limit(shard), before = pool->count;
    if (pool->count > 2 * limit) {
        producer_pool_select(pool, pool->count - 2 * limit + limit / 8, expire_locally);
        if (pool->count < before)
            TRACE_WARN(
                shard->env->trace,
                "idempotent producers forgotten on this broker only: their state exceeds half "
                "of memory forgotten=%zu remaining=%zu",
                before - pool->count, pool->count);
    }
    if (pool->count > limit)
        producer_pool_select(pool, pool->count - limit + limit / 8, propose_expiry);
    shard->producers_added_at_round = pool->added;
}

void producers_enforce_budget(struct partition_shard *shard)
{
    if (shard->producers.count <= PRODUCERS_NEVER_SELECTED) return;
    size_t limit = replicated_limit(shard);
    /* A round may walk the whole pool, so rounds are spread out. */
    if (shard->producers.count > limit &&
        shard->producers.added - shard->producers_added_at_round > limit / 16)
        env_defer(shard->env, &shard->producers_round, on_round);
}
