/* Sleeping groups in the Raft harness, and their invariants. */
#include "common/base/assert.h"
#include "common/raft/replica_private.h"
#include "tests/sim/raft/raft_cluster_private.h"

/* The harness has one group. Another that never wakes keeps the pulses coming, as in a real
 * cluster; without it, silence would hide every missing WAKE. */
void cluster_allow_sleep(struct node *n)
{
    host_allow_sleep(n->host);
    for (int i = 1; i <= CLUSTER_NODES; i++)
        if (i != n->number) peers_get(n->host, i)->pulse.sleepers++;
}

bool cluster_is_asleep(struct cluster *c, uint64_t replica_id)
{
    const struct replica *r = cluster_replica(c, replica_id);
    return r != NULL && replica_is_asleep(r);
}

static uint64_t later(uint64_t a_ms, uint64_t b_ms)
{
    return a_ms > b_ms ? a_ms : b_ms;
}

/* The sleeper's process has run for that long, in its own time, since the partner last slept. */
static void check_partner(struct cluster *c, const struct replica *r,
                          const struct sleep_partner *partner)
{
    if (partner->state == PARTNER_OFFLINE || r->host->stall_turns > 0) return;
    uint64_t now_ms = env_clock_us(r->host->env) / 1000;
    uint64_t awake_for_ms = sim_now_ms(c->sim) - c->asleep_ms[partner->replica_id];
    uint64_t since_ms = later(r->sleep.since_ms, r->host->awake_ms);
    if (now_ms > awake_for_ms) since_ms = later(since_ms, now_ms - awake_for_ms);
    ASSERT(r->host->alive_ms <= since_ms + 2 * CLUSTER_ELECTION_MS);
}

void cluster_check_sleep(struct cluster *c)
{
    for (uint64_t id = 1; id <= CLUSTER_REPLICAS; id++)
        if (cluster_is_asleep(c, id)) c->asleep_ms[id] = sim_now_ms(c->sim);
    for (uint64_t id = 1; id <= CLUSTER_REPLICAS; id++) {
        if (!cluster_is_asleep(c, id)) continue;
        const struct replica *r = cluster_replica(c, id);
        struct replica_facts f = cluster_facts(c, id);
        ASSERT(f.leader != 0 && f.applied_index == f.last_index && f.durable_index == f.last_index);
        for (size_t i = 0; i < r->sleep.partners_n; i++) check_partner(c, r, &r->sleep.partners[i]);
    }
}
