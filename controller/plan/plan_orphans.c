/* After a recovery of the controllers, a newer configuration on a broker wins over the tables.
 *
 * 1. Find the newest configuration among those of the known leader and of the orphans.
 * 2. If it has a voter that the tables lack, adopt its members, and do nothing else meanwhile.
 * 3. Otherwise stop the orphans that the leader has left behind. Their directories stay.
 *
 * Replica ids only grow, also across recoveries. A configuration is therefore outdated if the tables
 * have a voter with a higher id than all of its members. That keeps out the replicas that a forced
 * recovery has discarded. */
#include "common/base/assert.h"
#include "controller/plan/orphans.h"
#include "controller/plan/planning.h"
#include "controller/plan/seen.h"

static bool has_tombstone(const struct wanted *w, uint64_t raft_group, uint64_t replica_id)
{
    for (size_t i = 0; i < w->tombstones_n; i++)
        if (w->tombstones[i].raft_group == raft_group && w->tombstones[i].replica_id == replica_id)
            return true;
    return false;
}

static bool is_unknown(const struct wanted *w, const struct wanted_partition *p,
                       uint64_t replica_id)
{
    return wanted_replica_find(p, replica_id) == NULL &&
           !has_tombstone(w, p->raft_group, replica_id);
}

static bool is_outdated(const struct wanted_partition *p, const struct seen_leader *view)
{
    uint64_t newest_id = view->replica_id;
    for (size_t i = 0; i < view->members_n; i++)
        if (view->members[i].replica_id > newest_id) newest_id = view->members[i].replica_id;
    for (size_t i = 0; i < p->n; i++)
        if (p->replicas[i].voter && p->replicas[i].replica_id > newest_id) return true;
    return false;
}

static bool is_newer_orphan(const struct wanted *w, const struct wanted_partition *p,
                            const struct orphan *o)
{
    return !is_outdated(p, &o->view) && is_unknown(w, p, o->replica.replica_id) &&
           wanted_broker_find(w, o->view.node_id) != NULL;
}

static bool votes(const struct orphan *o)
{
    const struct seen_member *self = seen_member_find(&o->view, o->replica.replica_id);
    return self != NULL && self->voter;
}

bool orphans_are_running(const struct orphans *all, const struct wanted_partition *p)
{
    for (const struct orphan *o = orphans_of(all, p->raft_group); o != NULL; o = o->next)
        if (seen_runs(&o->replica) && wanted_replica_find(p, o->replica.replica_id) == NULL)
            return true;
    return false;
}

bool orphans_may_be_on(const struct wanted_broker *broker, const struct seen *s)
{
    const struct seen_broker *b = seen_broker_find(s, broker->place.node_id);
    if (s->orphans == NULL) return false;
    return b != NULL ? b->heard_ms == 0 : broker->is_registration_void;
}

/* ---- 1 ---- */

static bool is_later(const struct seen_leader *a, const struct seen_leader *b)
{
    if (a->term != b->term) return a->term > b->term;
    return a->configuration_index > b->configuration_index;
}

static const struct seen_leader *newest_view(const struct planning *g,
                                             const struct wanted_partition *p)
{
    const struct seen_group *group = reconcile_leader(p, g->s);
    const struct seen_leader *newest = group != NULL ? &group->leader : NULL;
    for (const struct orphan *o = orphans_of(g->s->orphans, p->raft_group); o != NULL; o = o->next)
        if (votes(o) && is_newer_orphan(g->w, p, o) &&
            (newest == NULL || is_later(&o->view, newest)))
            newest = &o->view;
    return newest;
}

/* ---- 2 ---- */

/* Replacing a broker gives up all of its rows, so its orphans are adopted only afterwards. */
static bool can_adopt(const struct planning *g, const struct wanted_partition *p,
                      const struct seen_member *m)
{
    const struct wanted_replica *row = wanted_replica_find(p, m->replica_id);
    const struct wanted_broker *broker = wanted_broker_find(g->w, m->node_id);
    if (row != NULL) return row->fate != FATE_LOST;
    return broker != NULL && !broker->held && !has_tombstone(g->w, p->raft_group, m->replica_id);
}

/* A deposed leader may still name a member that has been erased since. */
static bool may_exist(const struct planning *g, const struct wanted_partition *p,
                      const struct seen_member *m)
{
    for (const struct orphan *o = orphans_of(g->s->orphans, p->raft_group); o != NULL; o = o->next)
        if (o->replica.replica_id == m->replica_id) return true;
    return orphans_may_be_on(wanted_broker_find(g->w, m->node_id), g->s);
}

/* NULL if the tables have all of its voters. */
static const struct seen_member *missed_voter(const struct planning *g,
                                              const struct wanted_partition *p,
                                              const struct seen_leader *view)
{
    if (is_outdated(p, view)) return NULL;
    for (const struct seen_member *m = view->members; m < view->members + view->members_n; m++)
        if (m->voter && wanted_replica_find(p, m->replica_id) == NULL && can_adopt(g, p, m) &&
            may_exist(g, p, m))
            return m;
    return NULL;
}

/* Of two voters on one broker, the newer one was replacing the other. */
static void keep(struct action *x, struct action_member member, size_t staying_max)
{
    for (struct action_member *m = x->members; m < x->members + x->members_n; m++) {
        if (m->broker != member.broker) continue;
        if (member.voter && member.replica_id > m->replica_id) *m = member;
        return;
    }
    if (x->members_n < staying_max) x->members[x->members_n++] = member;
}

static bool lists(const struct action *x, uint64_t replica_id)
{
    for (size_t i = 0; i < x->members_n; i++)
        if (x->members[i].replica_id == replica_id) return true;
    return false;
}

/* The voters stay. Standbys, and then the old replicas, make up for voters that cannot be adopted. */
static struct action adoption_of(const struct planning *g, const struct wanted_partition *p,
                                 const struct seen_leader *view)
{
    struct action x = planning_action(p, ACTION_ADOPT);
    struct action_member members[PLAN_REPLICAS_MAX];
    size_t n = 0, replication = wanted_assignment(p).n;
    if (replication > view->members_n) replication = view->members_n;
    for (const struct seen_member *m = view->members; m < view->members + view->members_n; m++)
        if (can_adopt(g, p, m))
            members[n++] = (struct action_member){ m->node_id, m->replica_id, m->voter };
    for (size_t i = 0; i < n; i++)
        if (members[i].voter) keep(&x, members[i], LIMIT_REPLICATION);
    for (size_t i = 0; i < n; i++) keep(&x, members[i], replication);
    for (const struct wanted_replica *r = p->replicas; r < p->replicas + p->n; r++)
        if (r->fate == FATE_STAYS)
            keep(&x, (struct action_member){ .broker = r->broker, .replica_id = r->replica_id },
                 replication);
    x.staying_n = x.members_n;
    ASSERT(x.staying_n >= 1 && x.staying_n <= LIMIT_REPLICATION);
    for (size_t i = 0; i < n && x.members_n < PLAN_REPLICAS_MAX; i++)
        if (!lists(&x, members[i].replica_id)) x.members[x.members_n++] = members[i];
    x.broker = view->node_id;
    return x;
}

/* ---- 3 ---- */

/* They could otherwise elect a leader among themselves. */
static void stop_superseded(struct planning *g, const struct wanted_partition *p,
                            const struct seen_leader *leader)
{
    if (!leader->serving || !leader->configuration_committed) return;
    for (const struct orphan *o = orphans_of(g->s->orphans, p->raft_group); o != NULL;
         o = o->next) {
        struct action x = planning_action(p, ACTION_STOP);
        x.replica_id = o->replica.replica_id;
        x.broker = o->view.node_id;
        if (!seen_runs(&o->replica) || seen_member_find(leader, x.replica_id) != NULL ||
            !is_unknown(g->w, p, x.replica_id) || !seen_broker_find(g->s, x.broker)->connected)
            continue;
        if (planning_broker_takes(g, x.broker)) planning_take(g, &x);
    }
}

bool plan_orphans(struct planning *g, const struct wanted_partition *p)
{
    const struct seen_leader *view = g->s->orphans != NULL ? newest_view(g, p) : NULL;
    if (view == NULL) return false;
    const struct seen_member *missed = missed_voter(g, p, view);
    if (missed == NULL) {
        if (wanted_replica_find(p, view->replica_id) != NULL) stop_superseded(g, p, view);
        return false;
    }
    struct action x = adoption_of(g, p, view);
    x.replica_id = missed->replica_id;
    planning_take(g, &x);
    return true;
}

/* ---- before a forced recovery ---- */

static bool has_row_on(const struct wanted_partition *p, int32_t broker)
{
    for (size_t i = 0; i < p->n; i++)
        if (p->replicas[i].broker == broker) return true;
    return false;
}

bool orphans_may_supersede(const struct wanted *w, const struct wanted_partition *p,
                           const struct seen *s, struct err *why)
{
    for (const struct orphan *o = orphans_of(s->orphans, p->raft_group); o != NULL; o = o->next) {
        enum seen_state state = o->replica.state;
        bool is_unread = state == SEEN_OPENING || state == SEEN_FULL || state == SEEN_INACCESSIBLE;
        if (!(votes(o) || is_unread) || !is_newer_orphan(w, p, o)) continue;
        err_set(why,
                "broker %d has a newer replica (%s) that the recovery of the controllers missed. "
                "It is adopted once it runs on an active broker",
                (int)o->view.node_id, seen_state_name(state));
        return true;
    }
    /* The operator vouches for the loss of the partition's own brokers. */
    for (const struct wanted_broker *b = w->brokers; b < w->brokers + w->brokers_n; b++) {
        if (!orphans_may_be_on(b, s) || has_row_on(p, b->place.node_id)) continue;
        err_set(why,
                "the partition may have moved to broker %d, which has not reported since the "
                "controllers were recovered. Start that broker, with an empty data directory if "
                "its own is permanently lost",
                (int)b->place.node_id);
        return true;
    }
    return false;
}
