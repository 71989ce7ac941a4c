/* The last steps before a partition counts as settled: every replica has caught up, and leadership
 * is back at the preferred replica. `cluster status --check` relies on the first: in a settled
 * partition of three replicas, any one broker can stop without stalling writes. */
#include <inttypes.h>

#include "controller/plan/planning.h"
#include "controller/plan/seen.h"

static void tell_behind(struct planning *g, const struct wanted_replica *r,
                        const struct seen_leader *leader)
{
    uint64_t behind = seen_entries_behind(leader, seen_member_find(leader, r->replica_id));
    if (behind > 0)
        planning_waits(g,
                       "wait for replica %" PRIu64 " on broker %d to catch up (%" PRIu64
                       " entries behind)",
                       r->replica_id, (int)r->broker, behind);
    else
        planning_waits(g, "wait for replica %" PRIu64 " on broker %d to catch up", r->replica_id,
                       (int)r->broker);
}

void plan_catch_up(struct planning *g, const struct wanted_partition *p,
                   const struct seen_leader *leader)
{
    if (g->verdict == NULL) return; /* replicas catch up without the controller */
    for (const struct wanted_replica *r = p->replicas; r < p->replicas + p->n; r++) {
        if (r->fate != FATE_STAYS) continue;
        switch (seen_progress(g->s, p, r, leader)) {
        case PROGRESS_CAUGHT_UP:
        case PROGRESS_ABSENT: break; /* plan_replica and the membership rules explain that */
        case PROGRESS_OPENING:
            planning_waits(g, "wait for replica %" PRIu64 " on broker %d to load its log",
                           r->replica_id, (int)r->broker);
            break;
        case PROGRESS_UNCONFIRMED:
            planning_waits(g, "wait for the leader to report on replica %" PRIu64 " on broker %d",
                           r->replica_id, (int)r->broker);
            break;
        case PROGRESS_BEHIND: tell_behind(g, r, leader); break;
        case PROGRESS_UNRESPONSIVE:
            planning_blocked(g,
                             "replica %" PRIu64 " on broker %d does not respond to the leader on "
                             "broker %d (check the network between their control listeners)",
                             r->replica_id, (int)r->broker, (int)leader->node_id);
            break;
        }
    }
}

static struct action transfer_to(const struct wanted_partition *p, const struct seen_leader *leader,
                                 const struct wanted_replica *to)
{
    struct action x = planning_action(p, ACTION_TRANSFER);
    x.replica_id = to->replica_id;
    x.member_node = to->broker;
    x.broker = leader->node_id;
    x.term = leader->term;
    x.configuration_index = leader->configuration_index;
    return x;
}

void plan_rebalance(struct planning *g, const struct wanted_partition *p,
                    const struct seen_leader *leader)
{
    if (g->s->rebalance == NULL) return;
    struct rebalance_schedule when = rebalance_schedule(g->s->rebalance, p, g->s, g->now_ms);
    if (when.due_ms == 0) return;
    struct action x = transfer_to(p, leader, wanted_preferred(p));
    if (when.is_backing_off && g->now_ms < when.due_ms)
        planning_announce(g, &x, when.due_ms);
    else
        planning_take_at(g, &x, when.due_ms);
}

static bool can_take_over(const struct planning *g, const struct wanted_partition *p,
                          const struct wanted_replica *r, const struct seen_leader *leader)
{
    const struct seen_member *m = seen_member_find(leader, r->replica_id);
    return m != NULL && m->voter && seen_why_unfit(g->s, p, r) == NULL &&
           seen_progress(g->s, p, r, leader) == PROGRESS_CAUGHT_UP;
}

void plan_slow_leader(struct planning *g, const struct wanted_partition *p,
                      const struct seen_leader *leader)
{
    if (seen_broker_find(g->s, leader->node_id)->slow_reason == SLOW_NONE) return;
    for (const struct wanted_replica *r = p->replicas; r < p->replicas + p->n; r++)
        if (can_take_over(g, p, r, leader))
            planning_waits(g, "wait for slow broker %d to transfer its leadership",
                           (int)leader->node_id);
}

static uint16_t *hand_overs_to(struct planning *g, int32_t broker)
{
    return &g->hand_overs[wanted_broker_find(g->w, broker) - g->w->brokers];
}

static size_t leaderships_of(struct planning *g, int32_t broker)
{
    const struct seen_broker *b = seen_broker_find(g->s, broker);
    return b->led_n + b->led_omitted_n + *hand_overs_to(g, broker);
}

bool plan_maintenance(struct planning *g, const struct wanted_partition *p,
                      const struct seen_leader *leader)
{
    const struct wanted_replica *best = NULL;
    bool has_other = false;
    if (!wanted_replica_find(p, leader->replica_id)->is_in_maintenance || !leader->serving ||
        !leader->configuration_committed)
        return false;
    for (const struct wanted_replica *r = p->replicas; r < p->replicas + p->n; r++) {
        if (r->fate != FATE_STAYS || r->is_in_maintenance) continue;
        has_other = true;
        if (can_take_over(g, p, r, leader) &&
            (best == NULL || leaderships_of(g, r->broker) < leaderships_of(g, best->broker)))
            best = r;
    }
    if (best != NULL) {
        struct action x = transfer_to(p, leader, best);
        ++*hand_overs_to(g, best->broker);
        planning_take(g, &x);
    } else if (has_other) {
        planning_waits(g, "move leadership off broker %d once another replica can take over",
                       (int)leader->node_id);
    }
    return has_other;
}
