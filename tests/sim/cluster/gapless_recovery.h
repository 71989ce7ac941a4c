/* Makes a forced recovery reuse the lost offsets, as it does before an upgrade is finalized. Such logs outlast the upgrade, so mirrors and returns must still detect them. */
#ifndef FLOTILLA_TESTS_SIM_CLUSTER_GAPLESS_RECOVERY_H
#define FLOTILLA_TESTS_SIM_CLUSTER_GAPLESS_RECOVERY_H

#include "broker/context/context.h"
#include "broker/partition/catalog_impl.h"
#include "broker/partition/partition_impl.h"
#include "tests/sim/cluster/flotilla.h"

/* A leader that finds no gap behind a recovery would plan one, so the survivor's partitions see the
 * previous feature level until the recovered one has begun to serve. */
struct gapless_survivor {
    struct flotilla *f;
    int broker;
    uint64_t raft_group;
    int32_t (*feature_level)(void *owner);
};

static inline void gapless_recovery_await_leader(void *survivor)
{
    const struct gapless_survivor *s = survivor;
    const struct broker *b = flotilla_broker(s->f, s->broker);
    if (b == NULL || b->catalog->shard.feature_level != NULL) return; /* it has restarted */
    const struct partition *p = catalog_leader(b->catalog, s->raft_group);
    if (list_is_empty(&b->catalog->refounds) && p != NULL && partition_answers(p))
        b->catalog->shard.feature_level = s->feature_level;
    else
        sim_at(flotilla_sim(s->f), 1, gapless_recovery_await_leader, survivor);
}

static inline void gapless_recovery_poll(void *flotilla)
{
    static struct gapless_survivor survivors[16]; /* a recovery may never get a leader */
    static size_t recoveries;
    for (int n = 1; n <= flotilla_brokers(flotilla); n++) {
        const struct broker *b = flotilla_broker(flotilla, n);
        if (b == NULL || list_is_empty(&b->catalog->refounds)) continue;
        struct catalog_refound *op =
            LIST_ENTRY(b->catalog->refounds.next, struct catalog_refound, node);
        op->gap_offsets = 0;
        struct gapless_survivor *s = &survivors[recoveries++ % 16];
        *s = (struct gapless_survivor){ flotilla, n, op->id.raft_group,
                                        b->catalog->shard.feature_level };
        b->catalog->shard.feature_level = NULL;
        gapless_recovery_await_leader(s);
        return;
    }
    sim_at(flotilla_sim(flotilla), 1, gapless_recovery_poll, flotilla);
}

/* Call it just before the command. A recovery must follow. */
static inline void next_recovery_leaves_no_gap(struct flotilla *f)
{
    gapless_recovery_poll(f);
}

#endif
