#include "controller/reconcile/progress.h"

#include <stdarg.h>
#include <stdio.h>

#include "controller/plan/seen.h"
#include "controller/reconcile/reconciler_private.h"

enum {
    EXPLAINED_MAX = 64, /* running moves that are examined for obstacles */
    ESTIMATOR_WINDOW_MS = 20000,
    ESTIMATOR_WINDOW_MIN_MS = 1000,
};

struct assessment {
    const struct survey *survey;
    const struct operation_row *operation;
    struct progress *out;
    bool advances; /* something gets closer to the goal without help */
    bool has_obstacle;
};

/* The first obstacle is reported, in preference to anything that is merely awaited. */
__attribute__((format(printf, 2, 3))) static void obstacle(struct assessment *a, const char *format,
                                                           ...)
{
    if (a->has_obstacle) return;
    a->has_obstacle = true;
    va_list args;
    va_start(args, format);
    vsnprintf(a->out->detail, sizeof a->out->detail, format, args);
    va_end(args);
}

__attribute__((format(printf, 2, 3))) static void awaits(struct assessment *a, const char *format,
                                                         ...)
{
    a->advances = true;
    if (a->out->detail[0] != '\0') return;
    va_list args;
    va_start(args, format);
    vsnprintf(a->out->detail, sizeof a->out->detail, format, args);
    va_end(args);
}

/* False if the reconciler knows of no obstacle. */
static bool explain_obstacle(struct assessment *a, const struct wanted_partition *p)
{
    struct verdict v;
    reconciler_explain(a->survey->reconciler, p, &a->survey->seen, &v);
    if (v.kind != VERDICT_BLOCKED) return false;
    obstacle(a, "%s-%d: %s", p->topic, (int)p->partition, v.blocked);
    return true;
}

/* ---- moves ---- */

static void count_moves(struct assessment *a)
{
    const struct survey *s = a->survey;
    struct progress *out = a->out;
    for (size_t i = 0; i < s->plan.partitions_n; i++) {
        const struct survey_partition *p = &s->partitions[i];
        const struct balance_partition *planned = &s->plan.partitions[i];
        const struct reassignment_row *row =
            reassignment_rows_find(&s->reassignments, p->wanted->raft_group);
        if (row != NULL && row->operation_id == a->operation->operation_id) {
            out->bytes_left += survey_bytes_left(s->reconciler->opts.sessions, p->wanted);
            if (out->moves_running++ < EXPLAINED_MAX && !explain_obstacle(a, p->wanted))
                a->advances = true;
        }
        if (p->operation != a->operation) continue;
        out->bytes_left += planned->size_bytes * balance_copies(planned);
        out->moves_waiting++;
        if (!a->has_obstacle && out->moves_waiting <= EXPLAINED_MAX &&
            (p->leader == NULL || p->is_changing))
            explain_obstacle(a, p->wanted);
    }
}

static bool has_moves(const struct assessment *a)
{
    return a->out->moves_running + a->out->moves_waiting > 0;
}

static void lacks_broker(struct assessment *a, size_t partition)
{
    const struct wanted_partition *p = a->survey->partitions[partition].wanted;
    const struct balance_broker *awaited = a->survey->plan.partitions[partition].awaited;
    if (awaited != NULL) {
        obstacle(a,
                 "%s-%d needs broker %d to survive the loss of a machine or rack. Start that "
                 "broker, end its maintenance, or decommission it",
                 p->topic, (int)p->partition, (int)awaited->node_id);
        return;
    }
    obstacle(a,
             "no broker can take a replica of %s-%d. It needs one that is online, is not in "
             "maintenance, has enough free space and has no replica of it yet",
             p->topic, (int)p->partition);
}

/* ---- each kind; true means finished ---- */

static bool has_replica_on(const struct wanted_partition *p, int32_t broker)
{
    for (size_t i = 0; i < p->n; i++)
        if (p->replicas[i].broker == broker) return true;
    return false;
}

static bool is_emptied(struct assessment *a, const struct survey_broker *b)
{
    const struct survey *s = a->survey;
    int32_t broker = a->operation->broker;
    for (size_t i = 0; i < s->plan.partitions_n && !s->plan.is_partial; i++)
        if (placement_has(&s->plan.partitions[i].to, broker)) lacks_broker(a, i);
    if (has_moves(a) || a->has_obstacle) return false;
    for (size_t i = 0; i < s->wanted->partitions_n; i++) {
        const struct wanted_partition *p = &s->wanted->partitions[i];
        if (!has_replica_on(p, broker)) continue;
        if (!explain_obstacle(a, p))
            awaits(a, "waiting for the replica of %s-%d to leave", p->topic, (int)p->partition);
        break;
    }
    return b->rows == 0;
}

/* A broker that cannot erase is not waited for: its data directory cannot rejoin once it is removed. */
static bool assess_decommission(struct assessment *a, const struct survey_broker *b)
{
    const struct wanted *w = a->survey->wanted;
    bool can_erase = b->is_online && !wanted_broker_find(w, a->operation->broker)->held;
    if (!is_emptied(a, b)) return false;
    for (size_t i = 0; i < w->tombstones_n && can_erase; i++) {
        if (w->tombstones[i].broker != a->operation->broker) continue;
        awaits(a, "waiting for the broker to delete its replicas");
        return false;
    }
    return true;
}

static bool assess_replication(struct assessment *a)
{
    const struct survey *s = a->survey;
    bool is_reached = true;
    for (size_t i = 0; i < s->plan.partitions_n; i++) {
        const struct balance_partition *p = &s->plan.partitions[i];
        const struct survey_partition *x = &s->partitions[i];
        if (!uuid_equal(x->wanted->topic_id, a->operation->topic_id)) continue;
        if ((p->to.n < p->replication || p->awaited != NULL) && !s->plan.is_partial)
            lacks_broker(a, i);
        if (p->from.n != p->replication || x->is_changing) is_reached = false;
    }
    return is_reached;
}

bool progress_awaits_election(const struct survey *s, const struct operation_row *operation,
                              const struct survey_partition *p)
{
    const struct wanted_replica *preferred = wanted_preferred(p->wanted);
    bool is_meant =
        operation->kind == OPERATION_KIND_REBALANCE ||
        (operation->kind == OPERATION_KIND_LEADER_RETURN && operation->broker == preferred->broker);
    return is_meant && seen_why_unfit(&s->seen, p->wanted, preferred) == NULL &&
           (p->leader == NULL || p->leader->replica_id != preferred->replica_id);
}

static bool are_leaders_preferred(struct assessment *a)
{
    const struct survey *s = a->survey;
    size_t left = 0;
    for (size_t i = 0; i < s->plan.partitions_n; i++) {
        if (!progress_awaits_election(s, a->operation, &s->partitions[i])) continue;
        if (left++ < EXPLAINED_MAX && !explain_obstacle(a, s->partitions[i].wanted))
            a->advances = true;
    }
    if (a->advances)
        awaits(a, "moving the leadership of %zu partition%s", left, left == 1 ? "" : "s");
    return left == 0;
}

static bool assess_rebalance(struct assessment *a)
{
    const struct wanted_broker *absent = a->survey->absent;
    if (absent == NULL) return !has_moves(a) && are_leaders_preferred(a);
    int id = (int)absent->place.node_id;
    if (absent->is_in_maintenance)
        obstacle(
            a,
            "broker %d is in maintenance. To end that, run: flotilla broker maintenance %d --off",
            id, id);
    else if (absent->held)
        obstacle(a, "broker %d is awaiting replacement; see flotilla broker replace --help", id);
    else
        obstacle(a, "broker %d is offline. Start it, or run: flotilla broker decommission %d", id,
                 id);
    return false;
}

static bool has_other_replica(const struct wanted_partition *p)
{
    for (size_t i = 0; i < p->n; i++)
        if (p->replicas[i].fate == FATE_STAYS && !p->replicas[i].is_in_maintenance) return true;
    return false;
}

static bool assess_maintenance(struct assessment *a)
{
    const struct survey *s = a->survey;
    size_t left = 0, sole = 0;
    for (size_t i = 0; i < s->plan.partitions_n; i++) {
        const struct survey_partition *p = &s->partitions[i];
        const struct seen_group *group = reconcile_leader(p->wanted, &s->seen);
        if (group == NULL || group->leader.node_id != a->operation->broker) continue;
        if (!has_other_replica(p->wanted))
            sole++;
        else if (left++ < EXPLAINED_MAX && !explain_obstacle(a, p->wanted))
            a->advances = true;
    }
    if (a->advances)
        awaits(a, "moving the leadership of %zu partition%s", left, left == 1 ? "" : "s");
    if (left == 0 && sole > 0)
        awaits(a,
               "the broker still leads %zu partition%s with no replica on another active broker. "
               "Stopping it makes %s unavailable",
               sole, sole == 1 ? "" : "s", sole == 1 ? "that one" : "them");
    return left == 0;
}

static bool assess_kind(struct assessment *a)
{
    int i = survey_broker_index(a->survey, a->operation->broker);
    const struct survey_broker *b = i >= 0 ? &a->survey->brokers[i] : NULL;
    switch (a->operation->kind) {
    case OPERATION_KIND_REBALANCE: return assess_rebalance(a);
    case OPERATION_KIND_DECOMMISSION: return b != NULL && assess_decommission(a, b);
    case OPERATION_KIND_EVACUATION: return b == NULL || !b->is_overdue || is_emptied(a, b);
    case OPERATION_KIND_MAINTENANCE: return assess_maintenance(a);
    case OPERATION_KIND_LEADER_RETURN: return are_leaders_preferred(a);
    case OPERATION_KIND_REPLICATION: return assess_replication(a);
    case OPERATION_KIND_REASSIGNMENT: break;
    }
    return false;
}

void progress_assess(const struct survey *s, const struct operation_row *operation,
                     struct progress *out)
{
    struct assessment a = { .survey = s, .operation = operation, .out = out };
    *out = (struct progress){ .state = OPERATION_IS_RUNNING };
    if (s->is_premature) {
        awaits(&a, "waiting for the brokers to report to the new controller leader");
        return;
    }
    count_moves(&a);
    if (assess_kind(&a))
        out->state = operation->kind == OPERATION_KIND_MAINTENANCE ? OPERATION_IS_HOLDING
                                                                   : OPERATION_IS_FINISHED;
    else if (a.has_obstacle && !a.advances)
        out->state = OPERATION_IS_BLOCKED;
}

/* ---- the estimate ---- */

int64_t estimator_update(struct estimator *e, uint64_t now_ms, uint64_t bytes_left)
{
    const struct estimator_sample now = { .at_ms = now_ms, .bytes_left = bytes_left };
    if (e->older.at_ms == 0 || bytes_left > e->older.bytes_left) e->older = e->newer = now;
    if (now_ms - e->newer.at_ms >= ESTIMATOR_WINDOW_MS) {
        e->older = e->newer;
        e->newer = now;
    }
    uint64_t elapsed_ms = now_ms - e->older.at_ms;
    if (elapsed_ms < ESTIMATOR_WINDOW_MIN_MS || bytes_left >= e->older.bytes_left) return -1;
    double ms =
        (double)bytes_left * (double)elapsed_ms / (double)(e->older.bytes_left - bytes_left);
    return ms < 1e15 ? (int64_t)ms : -1;
}
