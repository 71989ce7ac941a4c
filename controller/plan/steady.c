/* Recognizes the partitions that the reconciler can leave alone until something changes. */
#include "controller/plan/orphans.h"
#include "controller/plan/reconcile.h"
#include "controller/plan/seen.h"

static bool replica_is_steady(const struct wanted *w, const struct wanted_partition *p,
                              const struct wanted_replica *r, const struct seen *s,
                              const struct seen_leader *leader)
{
    const struct wanted_broker *broker = wanted_broker_find(w, r->broker);
    const struct seen_broker *b = seen_broker_find(s, r->broker);
    const struct seen_replica *seen = seen_replica_find(b, p->raft_group, r->replica_id);
    const struct seen_member *m = seen_member_find(leader, r->replica_id);
    if (r->fate != FATE_STAYS || !r->created || !r->voter || broker == NULL || broker->held)
        return false;
    return seen != NULL && b->connected && seen->state == SEEN_RUNNING && m != NULL && m->voter;
}

static bool leader_may_stay(const struct wanted_partition *p, const struct seen *s,
                            const struct seen_leader *leader)
{
    const struct wanted_replica *r = wanted_replica_find(p, leader->replica_id);
    if (r->is_in_maintenance) return false;
    return r == wanted_preferred(p) || (!p->elect_preferred && s->rebalance == NULL);
}

bool reconcile_is_steady(const struct wanted *w, const struct wanted_partition *p,
                         const struct seen *s)
{
    const struct seen_group *group = reconcile_leader(p, s);
    if (p->deleting || !p->founded || group == NULL) return false;
    if (orphans_are_running(s->orphans, p)) return false;
    const struct seen_leader *leader = &group->leader;
    if (!leader->serving || !leader->configuration_committed || leader->members_n != p->n)
        return false;
    for (const struct wanted_replica *r = p->replicas; r < p->replicas + p->n; r++)
        if (!replica_is_steady(w, p, r, s, leader)) return false;
    if (wanted_may_be_raised(p) &&
        placement_replication(REPLICATION_WISH, w->brokers_n) > (int)p->n)
        return false;
    return leader_may_stay(p, s, leader);
}
