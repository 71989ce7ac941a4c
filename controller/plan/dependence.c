#include "controller/plan/dependence.h"

#include "controller/plan/seen.h"
#include "proto/replica_problem.h"

static const struct seen_leader *serving_leader(const struct dependence_query *q,
                                                const struct wanted_partition *p)
{
    const struct seen_leader *latest = NULL;
    for (size_t i = 0; i < p->n; i++) {
        const struct seen_broker *b = seen_broker_find(q->seen, p->replicas[i].broker);
        if (b == NULL || !b->connected || q->is_outdated(q->arg, b->node_id)) continue;
        const struct seen_group *g = seen_group_find(b, p->raft_group);
        if (g != NULL && g->leader.serving && (latest == NULL || g->leader.term > latest->term))
            latest = &g->leader;
    }
    return latest;
}

static bool has_majority_elsewhere(const struct dependence_query *q,
                                   const struct wanted_partition *p)
{
    const struct seen_leader *leader = serving_leader(q, p);
    size_t voters = 0, complete = 0;
    for (size_t i = 0; leader != NULL && i < leader->members_n; i++) {
        const struct seen_member *m = &leader->members[i];
        const struct wanted_replica *r = wanted_replica_find(p, m->replica_id);
        voters += m->voter;
        if (!m->voter || r == NULL || q->is_outdated(q->arg, r->broker)) continue;
        complete += seen_progress(q->seen, p, r, leader) == PROGRESS_CAUGHT_UP &&
                    (m->replica_id == leader->replica_id || m->match_index >= leader->commit_index);
    }
    return complete > voters / 2;
}

/* A leader that does not count this broker's voter may run on a copy from before its promotion.
 * That leader's majority then proves nothing about the records on this broker. */
static bool is_forgotten_voter(const struct dependence_query *q, const struct wanted_partition *p)
{
    const struct seen_leader *leader = serving_leader(q, p);
    for (const struct wanted_replica *r = p->replicas; r < p->replicas + p->n; r++) {
        if (r->broker != q->broker || !r->voter || r->fate != FATE_STAYS) continue;
        const struct seen_member *m = seen_member_find(leader, r->replica_id);
        if (m == NULL || !m->voter) return true;
    }
    return false;
}

/* A diverged replica is stopped, but has committed records that the copies lack. */
static bool may_have_records(const struct seen_replica *x)
{
    return x->state != SEEN_FAULTY || x->fault == REPLICA_FAULT_DIVERGED;
}

enum dependence dependence_of(const struct dependence_query *q, const struct wanted_partition *p)
{
    size_t voters = 0, running = 0, awaited = 0;
    bool is_hosted = false;
    for (const struct wanted_replica *r = p->replicas; r < p->replicas + p->n; r++) {
        const struct wanted_broker *listed = wanted_broker_find(q->wanted, r->broker);
        const struct seen_broker *b = seen_broker_find(q->seen, r->broker);
        const struct seen_replica *x = seen_replica_find(b, p->raft_group, r->replica_id);
        is_hosted |= r->broker == q->broker && r->fate != FATE_LOST && (r->voter || r->created);
        voters += r->voter;
        if (!r->voter || r->fate == FATE_LOST || listed == NULL || listed->held ||
            q->is_outdated(q->arg, r->broker))
            continue;
        if (b != NULL && b->connected && x != NULL && seen_runs(x))
            running++;
        else if (b == NULL || !b->connected || (x != NULL && may_have_records(x)))
            awaited++;
    }
    if (!is_hosted || p->deleting) return DEPENDENCE_NONE;
    if (has_majority_elsewhere(q, p))
        return is_forgotten_voter(q, p) ? DEPENDENCE_NEEDED : DEPENDENCE_NONE;
    return awaited > 0 || running > voters / 2 ? DEPENDENCE_UNKNOWN : DEPENDENCE_NEEDED;
}
