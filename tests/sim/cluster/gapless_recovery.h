/* Makes a forced recovery reuse the lost offsets, as it does before an upgrade is finalized. Restored
 * volume snapshots leave such logs too, so mirrors and returns must still detect them. */
#ifndef FLOTILLA_TESTS_SIM_CLUSTER_GAPLESS_RECOVERY_H
#define FLOTILLA_TESTS_SIM_CLUSTER_GAPLESS_RECOVERY_H

#include "broker/context/context.h"
#include "broker/partition/catalog_impl.h"
#include "tests/sim/cluster/flotilla.h"

static inline void gapless_recovery_poll(void *flotilla)
{
    for (int n = 1; n <= flotilla_brokers(flotilla); n++) {
        const struct broker *b = flotilla_broker(flotilla, n);
        if (b == NULL || list_is_empty(&b->catalog->refounds)) continue;
        LIST_ENTRY(b->catalog->refounds.next, struct catalog_refound, node)->gap_offsets = 0;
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
