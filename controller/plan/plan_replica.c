/* One replica: from a row to a running member of its raft group's log.
 *
 *   row, not created    START (join=false for founding voters, until the raft group is founded;
 *                       join=true for all others), or REFOUND; recorded as created
 *   created, stopped    START join=true: runs again from its own folder
 *   created, not there  lost: it must never vote under its id again; replaced (plan_replace.c)
 *   faulty, damaged     named; replaced, too */
#include "controller/plan/planning.h"
#include "controller/plan/seen.h"

/* By replica id, whatever the order of preference is by now: the founding configuration has the same
 * bytes at every founding voter, even if some are told later. */
static void add_member(struct action *x, struct action_member member)
{
    size_t at = x->members_n++;
    for (; at > 0 && x->members[at - 1].replica_id > member.replica_id; at--)
        x->members[at] = x->members[at - 1];
    x->members[at] = member;
}

static void add_members(struct action *x, const struct wanted_partition *p, bool founders_only)
{
    for (size_t i = 0; i < p->n; i++) {
        const struct wanted_replica *r = &p->replicas[i];
        if (!founders_only || r->founder)
            add_member(x, (struct action_member){ r->broker, r->replica_id,
                                                  founders_only || r->voter });
    }
}

static void start(struct planning *g, const struct wanted_partition *p,
                  const struct wanted_replica *r, bool join)
{
    struct action x = planning_action(p, ACTION_START);
    x.replica_id = r->replica_id;
    x.broker = r->broker;
    x.join = join;
    add_members(&x, p, !join);
    planning_take(g, &x);
}

static void refound(struct planning *g, const struct wanted_partition *p,
                    const struct wanted_replica *r)
{
    struct action x = planning_action(p, ACTION_REFOUND);
    x.replica_id = r->replica_id;
    x.broker = r->broker;
    x.refound_from = r->refound_from;
    add_members(&x, p, true);
    planning_take(g, &x);
    const struct attempt *t =
        attempts_find(g->a, (struct attempt_key){ p->raft_group, r->replica_id, ACTION_REFOUND });
    if (t != NULL && t->state == ATTEMPT_FAILED)
        planning_blocked(g,
                         "forced recovery from this replica failed. To try another replica, run: "
                         "flotilla partition recover %s-%d",
                         p->topic, (int)p->partition);
}

static void record(struct planning *g, const struct wanted_partition *p,
                   const struct wanted_replica *r, bool created, bool voter)
{
    struct action x = planning_action(p, ACTION_RECORD);
    x.replica_id = r->replica_id;
    x.broker = r->broker;
    x.set_created = created;
    x.set_voter = voter;
    planning_take(g, &x);
}

/* It is in the founding configuration, the others founded without it, and whether it once voted and
 * lost its folder nobody knows: it comes back under a new id. */
static void replace_unstarted(struct planning *g, const struct wanted_partition *p,
                              const struct wanted_replica *r)
{
    struct action x = planning_action(p, ACTION_REPLACE_REPLICA);
    x.replica_id = r->replica_id;
    x.broker = r->broker;
    x.why = "it was offline when the partition was created";
    planning_take(g, &x);
}

/* Its broker was told, and has reported nothing since: the folder may be there, or be in the making. */
static bool start_is_open(const struct planning *g, const struct wanted_partition *p,
                          const struct wanted_replica *r)
{
    const struct attempt *t =
        attempts_find(g->a, (struct attempt_key){ p->raft_group, r->replica_id, ACTION_START });
    return t != NULL && (t->state == ATTEMPT_RUNNING ||
                         t->ended_ms >= seen_broker_find(g->s, r->broker)->heard_ms);
}

static void create(struct planning *g, const struct wanted_partition *p,
                   const struct wanted_replica *r)
{
    if (r->refound_from != 0)
        refound(g, p, r);
    else if (r->founder && !p->founded)
        start(g, p, r, false);
    else if (!p->founded)
        planning_waits(g, "wait for the partition's first leader");
    else if (r->fate != FATE_STAYS || p->deleting)
        return; /* never was, and need not be any more */
    else if (!r->founder)
        start(g, p, r, true);
    else if (start_is_open(g, p, r))
        planning_waits(g, "wait for broker %d to start its replica", (int)r->broker);
    else
        replace_unstarted(g, p, r);
}

static void tell_lost(struct planning *g, const struct wanted_partition *p,
                      const struct wanted_replica *r)
{
    if (r->fate != FATE_STAYS) return;
    if (!p->founded) {
        planning_blocked(g, "broker %d no longer has initial voter %llu", (int)r->broker,
                         (unsigned long long)r->replica_id);
        return;
    }
    planning_blocked(g, "broker %d no longer has replica %llu", (int)r->broker,
                     (unsigned long long)r->replica_id);
    plan_replace_replica(g, p, r, "its directory is missing");
}

static void keep_running(struct planning *g, const struct wanted_partition *p,
                         const struct wanted_replica *r, const struct seen_replica *seen)
{
    switch (seen->state) {
    case SEEN_OPENING:
    case SEEN_RUNNING: return;
    case SEEN_DAMAGED:
        planning_blocked(g,
                         "replica %llu on broker %d is running, but has corruption that could not "
                         "be repaired: %s",
                         (unsigned long long)r->replica_id, (int)r->broker, seen->problem);
        if (r->fate == FATE_STAYS) plan_replace_replica(g, p, r, "its log is corrupt");
        return;
    case SEEN_STOPPED: start(g, p, r, true); return;
    case SEEN_INACCESSIBLE:
        planning_blocked(g, "replica %llu on broker %d is offline: %s",
                         (unsigned long long)r->replica_id, (int)r->broker, seen->problem);
        return;
    case SEEN_FULL:
        planning_blocked(g,
                         "replica %llu on broker %d is offline: %s (its data is intact, and it "
                         "restarts automatically once the cause is fixed)",
                         (unsigned long long)r->replica_id, (int)r->broker,
                         seen->problem != NULL && seen->problem[0] != '\0' ? seen->problem
                                                                           : "the disk is full");
        return;
    case SEEN_FAULTY:
        planning_blocked(g, "replica %llu on broker %d is faulty: %s",
                         (unsigned long long)r->replica_id, (int)r->broker,
                         seen->problem != NULL ? seen->problem : "");
        if (r->fate == FATE_STAYS) plan_replace_replica(g, p, r, "it is faulty");
        return;
    }
}

/* Removed from the raft group's configuration: it gets a tombstone, not a start. */
static bool is_out(const struct wanted_partition *p, const struct wanted_replica *r,
                   const struct seen_leader *leader)
{
    return p->founded && r->fate != FATE_STAYS && leader != NULL &&
           leader->configuration_committed && seen_member_find(leader, r->replica_id) == NULL;
}

void plan_replica(struct planning *g, const struct wanted_partition *p,
                  const struct wanted_replica *r, const struct seen_leader *leader)
{
    if (r->fate == FATE_LOST || is_out(p, r, leader)) return;
    const struct seen_member *member =
        leader != NULL ? seen_member_find(leader, r->replica_id) : NULL;
    if (!r->voter && member != NULL && member->voter && leader->configuration_committed)
        record(g, p, r, true, true);
    const struct seen_broker *b = seen_broker_find(g->s, r->broker);
    const struct seen_replica *seen = seen_replica_find(b, p->raft_group, r->replica_id);
    bool was_made = seen != NULL ||
                    planning_was_done(g, ACTION_START, p->raft_group, r->replica_id, b) ||
                    planning_was_done(g, ACTION_REFOUND, p->raft_group, r->replica_id, b);
    if (!r->created && was_made) record(g, p, r, true, false);
    if (!planning_broker_takes(g, r->broker)) return;
    if (seen != NULL)
        keep_running(g, p, r, seen);
    else if (!was_made && !r->created)
        create(g, p, r);
    else if (!was_made)
        tell_lost(g, p, r);
}
