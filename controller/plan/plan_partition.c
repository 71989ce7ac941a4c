/* One partition: its replicas, then its members, then what is over. */
#include "controller/plan/planning.h"

#include "common/base/assert.h"
#include "controller/plan/orphans.h"
#include "controller/plan/seen.h"

/* ---- what all partitions have in common ---- */

/* The one who reports the first entry of a term must be a founding voter: after a recovery those are
 * the re-founded ones, and whatever an old replica leads does not count. */
static const struct seen_leader *leader_of(const struct planning *g,
                                           const struct wanted_partition *p)
{
    const struct seen_group *group = reconcile_leader(p, g->s);
    if (group == NULL) return NULL;
    if (!p->founded && !wanted_replica_find(p, group->leader.replica_id)->founder) return NULL;
    return &group->leader;
}

static void record_founded(struct planning *g, const struct wanted_partition *p,
                           const struct seen_leader *leader)
{
    if (p->founded || leader == NULL || !leader->serving) return;
    struct action x = planning_action(p, ACTION_RECORD);
    x.broker = leader->node_id;
    x.set_founded = true;
    planning_take(g, &x);
}

static bool runs(const struct planning *g, const struct wanted_partition *p,
                 const struct wanted_replica *r)
{
    const struct seen_broker *b = seen_broker_find(g->s, r->broker);
    const struct seen_replica *seen = seen_replica_find(b, p->raft_group, r->replica_id);
    return seen != NULL && b->connected && seen_runs(seen);
}

/* It may have a log: what is not heard of now may come back. */
static bool may_have_log(const struct planning *g, const struct wanted_partition *p,
                         const struct wanted_replica *r)
{
    const struct wanted_broker *w = wanted_broker_find(g->w, r->broker);
    const struct seen_broker *b = seen_broker_find(g->s, r->broker);
    const struct seen_replica *seen = seen_replica_find(b, p->raft_group, r->replica_id);
    if (r->fate == FATE_LOST || !r->created) return false;
    if (w == NULL || w->held || b == NULL || !b->connected) return true;
    return seen != NULL && (seen->state != SEEN_RUNNING || seen->last_index > 0);
}

/* Whose log the raft group can go on with if the others are lost: of those that run one that votes, with
 * the longest; NULL: none. */
static const struct wanted_replica *survivor_of(const struct planning *g,
                                                const struct wanted_partition *p)
{
    const struct wanted_replica *best = NULL;
    uint64_t longest = 0;
    for (size_t i = 0; i < p->n; i++) {
        const struct wanted_replica *r = &p->replicas[i];
        const struct seen_broker *b = seen_broker_find(g->s, r->broker);
        if (!runs(g, p, r) || !may_have_log(g, p, r) || (best != NULL && best->voter && !r->voter))
            continue;
        uint64_t last = seen_replica_find(b, p->raft_group, r->replica_id)->last_index;
        if (best != NULL && best->voter == r->voter && last <= longest) continue;
        best = r;
        longest = last;
    }
    return best;
}

/* Its broker is connected and has the log, which is loading or waits for a cause to be fixed. */
static bool is_intact(const struct planning *g, const struct wanted_partition *p,
                      const struct wanted_replica *r)
{
    const struct seen_broker *b = seen_broker_find(g->s, r->broker);
    const struct seen_replica *seen = seen_replica_find(b, p->raft_group, r->replica_id);
    return r->fate != FATE_LOST && seen != NULL && b->connected && seen->state != SEEN_FAULTY;
}

/* Its log may well be usable: its broker is merely offline, or it is intact. */
static bool may_return(const struct planning *g, const struct wanted_partition *p,
                       const struct wanted_replica *r)
{
    const struct seen_broker *b = seen_broker_find(g->s, r->broker);
    return may_have_log(g, p, r) && (b == NULL || !b->connected || is_intact(g, p, r));
}

static void offer(struct planning *g, struct last_resort last_resort)
{
    if (g->verdict != NULL) g->verdict->last_resort = last_resort;
}

/* Nothing acts alone: what a person can do, to the letter. */
static void tell_lost_majority(struct planning *g, const struct wanted_partition *p, size_t running,
                               size_t voters)
{
    const struct wanted_replica *survivor = survivor_of(g, p);
    bool has_log = survivor != NULL;
    bool has_hope = false;
    for (size_t i = 0; i < p->n; i++) {
        has_log |= may_have_log(g, p, &p->replicas[i]);
        has_hope |= may_return(g, p, &p->replicas[i]);
    }
    if (p->deleting)
        offer(g, (struct last_resort){ .may_delete = true });
    else if (survivor != NULL)
        offer(g, (struct last_resort){ .survivor = survivor });
    else if (!has_hope)
        offer(g, (struct last_resort){ .may_restore = true, .may_delete = true });
    if (p->deleting)
        planning_blocked(g,
                         "deletion needs a majority of the replicas. If the offline ones are "
                         "permanently lost, run: flotilla topic delete %s --force",
                         p->topic);
    else if (!has_log)
        planning_blocked(
            g,
            "no replica has a log any more. If the topic is tiered, run: flotilla topic "
            "restore %s --partition %d. Otherwise the partition's records are lost. To "
            "create the topic again, first run: flotilla topic delete %s",
            p->topic, (int)p->partition, p->topic);
    else if (survivor == NULL && has_hope)
        planning_blocked(g,
                         "no quorum: %zu of %zu voters online. The partition recovers when its "
                         "replicas are back online",
                         running, voters);
    else if (survivor == NULL)
        planning_blocked(
            g,
            "no quorum: %zu of %zu voters online, and no replica has a usable log. "
            "If the logs cannot be restored, the records are lost, except those in the "
            "bucket. For a tiered topic, run: flotilla topic restore %s --partition %d "
            "--force. For any other, run: flotilla topic delete %s",
            running, voters, p->topic, (int)p->partition, p->topic);
    else
        planning_blocked(g,
                         "no quorum: %zu of %zu voters online. Bring the other replicas back "
                         "online. Forced recovery is not automatic and may lose records. Only if "
                         "the others are permanently lost, run: flotilla partition recover %s-%d "
                         "--from %d",
                         running, voters, p->topic, (int)p->partition, (int)survivor->broker);
}

/* The log that it was to go on from is gone, with its broker's folder. */
static bool founder_is_lost(const struct wanted_partition *p)
{
    for (size_t i = 0; i < p->n; i++)
        if (p->replicas[i].refound_from != 0 && p->replicas[i].fate == FATE_LOST) return true;
    return false;
}

/* Somebody wants it elsewhere, or its broker has not got it any more. Not of a recovery: other logs may be whole. */
static bool founding_voter_is_gone(const struct planning *g, const struct wanted_partition *p)
{
    for (const struct wanted_replica *r = p->replicas; r < p->replicas + p->n; r++) {
        const struct seen_broker *b = seen_broker_find(g->s, r->broker);
        if (!r->founder || r->refound_from != 0 || runs(g, p, r)) continue;
        if (r->fate == FATE_LOST || (r->created && !may_have_log(g, p, r))) return true;
        if (r->fate == FATE_LEAVES && (b == NULL || !b->connected)) return true;
    }
    return false;
}

static bool has_just_run(const struct planning *g, struct attempt_key key)
{
    enum { ELECTION_MS = 10000 };
    const struct attempt *t = attempts_find(g->a, key);
    return t != NULL && (t->state == ATTEMPT_RUNNING ||
                         (t->state == ATTEMPT_DONE && g->now_ms < t->ended_ms + ELECTION_MS));
}

static bool is_online(const struct planning *g, const struct wanted_replica *r)
{
    const struct wanted_broker *w = wanted_broker_find(g->w, r->broker);
    const struct seen_broker *b = seen_broker_find(g->s, r->broker);
    return w != NULL && !w->held && b != NULL && b->connected;
}

/* A new partition is no outage, unless its first election takes too long. */
static bool is_starting(const struct planning *g, const struct wanted_partition *p)
{
    bool is_new = false;
    size_t founders = 0, connected = 0;
    for (const struct wanted_replica *r = p->replicas; r < p->replicas + p->n; r++) {
        if (!r->founder) continue;
        if (r->refound_from != 0) return false;
        founders++;
        if (r->fate != FATE_STAYS || !is_online(g, r)) continue;
        connected++;
        is_new |= !r->created || has_just_run(g, (struct attempt_key){ p->raft_group, r->replica_id,
                                                                       ACTION_START });
    }
    return is_new && connected > founders / 2 && !p->founded && !p->deleting;
}

static void tell_leaderless(struct planning *g, const struct wanted_partition *p)
{
    size_t voters = 0, running = 0, intact = 0;
    struct err why;
    for (size_t i = 0; i < p->n; i++) {
        if (!p->replicas[i].voter) continue;
        voters++;
        running += runs(g, p, &p->replicas[i]);
        intact += is_intact(g, p, &p->replicas[i]);
    }
    struct attempt_key transfer = { p->raft_group, 0, ACTION_ADD_STANDBY };
    const struct wanted_replica *unheard = reconcile_unheard_leader(p, g->s).replica;
    if (unheard != NULL)
        planning_blocked(g, "its leader, broker %d, does not report to the controller leader",
                         (int)unheard->broker);
    else if (is_starting(g, p) || (running > voters / 2 && has_just_run(g, transfer)))
        planning_waits(g, "wait for the election of a leader");
    else if (running > voters / 2 || intact > voters / 2)
        planning_blocked(g, "no leader yet: %zu of %zu voters online", running, voters);
    else if (orphans_may_supersede(g->w, p, g->s, &why))
        planning_blocked(g, "%s", why.text);
    else if (!p->founded && !p->deleting && founder_is_lost(p)) {
        offer(g, (struct last_resort){ .survivor = survivor_of(g, p) });
        planning_blocked(g,
                         "the log chosen for forced recovery is lost. To recover from another "
                         "replica, run: flotilla partition recover %s-%d",
                         p->topic, (int)p->partition);
    } else if (!p->founded && !p->deleting && founding_voter_is_gone(g, p)) {
        offer(g, (struct last_resort){ .may_delete = true });
        planning_blocked(g,
                         "the partition never had a leader: %zu of %zu initial voters online, and "
                         "other replicas cannot take their place. If they are permanently lost, "
                         "create the topic again after running: flotilla topic delete %s --force",
                         running, voters, p->topic);
    } else if (!p->founded && !p->deleting)
        planning_blocked(g, "waiting for the first leader: %zu of %zu initial voters online",
                         running, voters);
    else
        tell_lost_majority(g, p, running, voters);
}

/* ---- members ---- */

static const enum action_kind action_of_step[] = {
    [MEMBERSHIP_ADD_STANDBY] = ACTION_ADD_STANDBY,
    [MEMBERSHIP_PROMOTE] = ACTION_PROMOTE,
    [MEMBERSHIP_REMOVE] = ACTION_REMOVE,
    [MEMBERSHIP_TRANSFER] = ACTION_TRANSFER,
};

static uint64_t preferred_of(const struct planning *g, const struct wanted_partition *p)
{
    const struct wanted_replica *r = p->elect_preferred ? wanted_preferred(p) : NULL;
    return r == NULL || seen_why_unfit(g->s, p, r) != NULL ? 0 : r->replica_id;
}

static void change_members(struct planning *g, const struct wanted_partition *p,
                           const struct seen_leader *leader, const struct membership_step *step)
{
    struct action x = planning_action(p, action_of_step[step->kind]);
    x.replica_id = step->replica_id;
    x.member_node = step->node_id;
    x.broker = leader->node_id;
    x.term = leader->term;
    x.configuration_index = leader->configuration_index;
    planning_take(g, &x);
}

static void fill_rows(const struct planning *g, const struct wanted_partition *p,
                      struct membership_row rows[PLAN_REPLICAS_MAX])
{
    for (size_t i = 0; i < p->n; i++) {
        const struct wanted_replica *r = &p->replicas[i];
        const struct seen_broker *b = seen_broker_find(g->s, r->broker);
        const struct seen_replica *seen = seen_replica_find(b, p->raft_group, r->replica_id);
        bool is_full =
            seen != NULL && (seen->state == SEEN_FULL || seen->state == SEEN_INACCESSIBLE);
        rows[i] = (struct membership_row){ .replica_id = r->replica_id,
                                           .node_id = r->broker,
                                           .fate = r->fate,
                                           .created = r->created,
                                           .runs = runs(g, p, r),
                                           .is_damaged = seen_is_damaged(seen) || is_full,
                                           .is_disk_low = b != NULL && b->is_disk_low };
    }
}

bool plan_has_leader(const struct planning *g, const struct wanted_partition *p)
{
    const struct seen_leader *leader = leader_of(g, p);
    return leader != NULL && leader->serving;
}

bool plan_can_spare(const struct planning *g, const struct wanted_partition *p, uint64_t replica_id)
{
    struct membership_row rows[PLAN_REPLICAS_MAX];
    const struct seen_leader *leader = leader_of(g, p);
    if (!p->founded || leader == NULL) return false;
    fill_rows(g, p, rows);
    return membership_can_spare(rows, p->n, leader, replica_id);
}

static enum membership_kind plan_members(struct planning *g, const struct wanted_partition *p,
                                         const struct seen_leader *leader)
{
    struct membership_row rows[PLAN_REPLICAS_MAX];
    fill_rows(g, p, rows);
    struct membership_step step;
    membership_next(rows, p->n, leader, preferred_of(g, p), &step);
    if (step.kind == MEMBERSHIP_WAITS && step.is_stuck)
        planning_blocked(g, "%s", step.why);
    else if (step.kind == MEMBERSHIP_WAITS)
        planning_waits(g, "%s", step.why);
    else if (step.kind != MEMBERSHIP_SETTLED)
        change_members(g, p, leader, &step);
    return step.kind;
}

/* ---- what is over ---- */

/* A change that is under way, or ended after the leader was last heard, may be the adding of just this
 * replica: what the leader reported is not what is. */
static bool members_are_changing(const struct planning *g, const struct wanted_partition *p,
                                 const struct seen_leader *leader)
{
    const struct attempt *t =
        attempts_find(g->a, (struct attempt_key){ p->raft_group, 0, ACTION_ADD_STANDBY });
    if (t == NULL) return false;
    return t->state == ATTEMPT_RUNNING ||
           t->ended_ms >= seen_broker_find(g->s, leader->node_id)->heard_ms;
}

/* It made way, and its successor is no voter yet. A move that is cancelled goes back to the voters of the table,
 * which must not be fewer than they were. But a log that was given up takes the room that the new one needs. */
static bool keeps_its_row(const struct planning *g, const struct wanted_partition *p,
                          const struct wanted_replica *r)
{
    const struct seen_broker *b = seen_broker_find(g->s, r->broker);
    size_t voters = 0, wanted = 0;
    for (size_t i = 0; i < p->n; i++) {
        voters += p->replicas[i].voter;
        wanted += p->replicas[i].fate == FATE_STAYS;
    }
    return r->voter && voters <= wanted &&
           (r->fate != FATE_LOST || seen_replica_find(b, p->raft_group, r->replica_id) == NULL);
}

/* On its way out, and no longer a member: from now on its folder may be erased. */
static void bury(struct planning *g, const struct wanted_partition *p,
                 const struct seen_leader *leader)
{
    if (!leader->serving || !leader->configuration_committed) return;
    for (size_t i = 0; i < p->n; i++) {
        const struct wanted_replica *r = &p->replicas[i];
        if (r->fate == FATE_STAYS || seen_member_find(leader, r->replica_id) != NULL) continue;
        if (keeps_its_row(g, p, r)) continue;
        if (members_are_changing(g, p, leader)) {
            planning_waits(g, "remove replica %llu once the leader has reported its membership",
                           (unsigned long long)r->replica_id);
            return;
        }
        struct action x = planning_action(p, ACTION_TOMBSTONE);
        x.replica_id = r->replica_id;
        x.broker = r->broker;
        planning_take(g, &x);
    }
}

void plan_partition(struct planning *g, const struct wanted_partition *p)
{
    ASSERT(!p->deleting);
    if (plan_orphans(g, p)) return;
    const struct seen_leader *leader = leader_of(g, p);
    record_founded(g, p, leader);
    bool awaits_only_election = !p->founded && is_starting(g, p);
    for (const struct wanted_replica *r = p->replicas; r < p->replicas + p->n; r++)
        if (!awaits_only_election || is_online(g, r)) plan_replica(g, p, r, leader);
    if (leader == NULL) {
        tell_leaderless(g, p);
        return;
    }
    if (!p->founded) return;
    enum membership_kind members = plan_members(g, p, leader);
    bury(g, p, leader);
    plan_catch_up(g, p, leader);
    plan_slow_leader(g, p, leader);
    if (members != MEMBERSHIP_SETTLED && members != MEMBERSHIP_WAITS) return;
    if (plan_maintenance(g, p, leader) || members != MEMBERSHIP_SETTLED) return;
    plan_raise(g, p);
    plan_rebalance(g, p, leader);
}

/* ---- deletion ---- */

/* One that was given up is never started again: it counts as closed once its broker says that it does not
 * run. P11: of a broker that nobody hears nothing is known, and two such replicas may be a majority that
 * goes on without us. */
static bool is_closed(const struct planning *g, const struct wanted_partition *p,
                      const struct wanted_replica *r)
{
    const struct seen_broker *b = seen_broker_find(g->s, r->broker);
    const struct seen_replica *seen = seen_replica_find(b, p->raft_group, r->replica_id);
    if (seen != NULL && seen->closing_committed) return true;
    bool may_run = seen != NULL && (seen_runs(seen) || seen->state == SEEN_OPENING);
    return r->fate == FATE_LOST && b != NULL && b->connected && !may_run;
}

/* Voters are whom the leader names, or, without one, whom the tables do. */
static bool is_voter(const struct wanted_replica *r, const struct seen_leader *leader)
{
    if (leader == NULL) return r->voter;
    const struct seen_member *m = seen_member_find(leader, r->replica_id);
    return m != NULL && m->voter;
}

static bool majority_has_closed(struct planning *g, const struct wanted_partition *p,
                                const struct seen_leader *leader)
{
    size_t voters = 0, closed = 0;
    for (size_t i = 0; i < p->n; i++) {
        bool votes = is_voter(&p->replicas[i], leader);
        voters += votes;
        closed += votes && is_closed(g, p, &p->replicas[i]);
    }
    if (closed > voters / 2) return true;
    planning_blocked(g, "deletion needs a majority: %zu of %zu voters have closed their log",
                     closed, voters);
    return false;
}

bool plan_closing(struct planning *g, const struct wanted_partition *p)
{
    ASSERT(p->deleting);
    if (plan_orphans(g, p)) return false;
    const struct seen_group *group = reconcile_leader(p, g->s);
    const struct seen_leader *leader = leader_of(g, p);
    record_founded(g, p, leader);
    if (majority_has_closed(g, p, leader)) return true;
    for (size_t i = 0; i < p->n; i++) plan_replica(g, p, &p->replicas[i], leader);
    if (leader == NULL) {
        tell_leaderless(g, p);
    } else if (leader->serving && !group->closing_in_log) {
        struct action x = planning_action(p, ACTION_CLOSE);
        x.broker = leader->node_id;
        x.term = leader->term;
        planning_take(g, &x);
    }
    return false;
}

/* ---- erasing ---- */

static bool is_stopped(const struct planning *g, const struct wanted_tombstone *t,
                       const struct seen_broker *b, const struct seen_replica *seen)
{
    bool is_active = seen != NULL && (seen_runs(seen) || seen->state == SEEN_OPENING);
    return !is_active || planning_was_done(g, ACTION_STOP, t->raft_group, t->replica_id, b);
}

/* A broker is told even if it does not report the replica: it may have been made and lost its report,
 * and it keeps the tombstone against a late start. */
void plan_tombstone(struct planning *g, const struct wanted_tombstone *t)
{
    const struct seen_broker *b = seen_broker_find(g->s, t->broker);
    const struct seen_replica *seen = seen_replica_find(b, t->raft_group, t->replica_id);
    struct action x = {
        .topic = t->topic,
        .topic_id = t->topic_id,
        .partition = t->partition,
        .raft_group = t->raft_group,
        .replica_id = t->replica_id,
        .broker = t->broker,
    };
    const struct attempt *erase =
        attempts_find(g->a, (struct attempt_key){ t->raft_group, t->replica_id, ACTION_ERASE });
    bool was_erased =
        erase != NULL && erase->state == ATTEMPT_DONE &&
        (seen == NULL || planning_was_done(g, ACTION_ERASE, t->raft_group, t->replica_id, b));
    if (was_erased)
        x.kind = ACTION_ERASED;
    else if (!planning_broker_takes(g, t->broker))
        return;
    else if (!is_stopped(g, t, b, seen))
        x.kind = ACTION_STOP;
    else if (t->is_kept)
        return;
    else
        x.kind = ACTION_ERASE;
    planning_take(g, &x);
}
