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

void plan_rebalance(struct planning *g, const struct wanted_partition *p,
                    const struct seen_leader *leader)
{
    if (g->s->rebalance == NULL) return;
    struct rebalance_schedule when = rebalance_schedule(g->s->rebalance, p, g->s, g->now_ms);
    if (when.due_ms == 0 || (when.is_backing_off && g->now_ms < when.due_ms)) return;
    const struct wanted_replica *preferred = wanted_preferred(p);
    struct action x = planning_action(p, ACTION_TRANSFER);
    x.replica_id = preferred->replica_id;
    x.member_node = preferred->broker;
    x.broker = leader->node_id;
    x.term = leader->term;
    x.configuration_index = leader->configuration_index;
    planning_take_at(g, &x, when.due_ms);
}
