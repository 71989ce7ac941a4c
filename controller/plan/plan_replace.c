/* What does not mend itself is replaced when it has been so for `replace_after`, as a person could have
 * done before: a lost or damaged replica under a new id, a held broker with all that it had.
 *
 * Giving a log up is safe only where the others do not need it: every raft group that loses one has a
 * leader that serves, and a majority of its voters runs and has caught up, without it, one of them
 * without damage (P16). Where that is not so nothing acts alone, for as long as it takes. */
#include "controller/plan/planning.h"

#include <stdio.h>

#include "controller/plan/seen.h"
#include "proto/replica_problem.h"

enum { WHEN_SIZE = 160 };

/* The words before the command that replaces it at once: when that happens automatically, if ever. */
static const char *tell_when(const struct planning *g, uint64_t due_ms, const char *once,
                             const char *provided, char out[WHEN_SIZE])
{
    uint64_t left_s = due_ms > g->now_ms ? (due_ms - g->now_ms + 999) / 1000 : 0;
    if (due_ms == 0)
        snprintf(out, WHEN_SIZE, "to replace it, run: ");
    else if (once != NULL)
        snprintf(out, WHEN_SIZE, "it is replaced automatically once %s, or now with: ", once);
    else if (left_s >= 120)
        snprintf(out, WHEN_SIZE, "it is replaced automatically in %llu min%s, or now with: ",
                 (unsigned long long)(left_s + 59) / 60, provided);
    else
        snprintf(out, WHEN_SIZE, "it is replaced automatically in %llu s%s, or now with: ",
                 (unsigned long long)left_s, provided);
    return out;
}

/* ---- one replica ---- */

void plan_replace_replica(struct planning *g, const struct wanted_partition *p,
                          const struct wanted_replica *r, const char *why)
{
    char when[WHEN_SIZE];
    if (p->deleting || !plan_has_leader(g, p)) return; /* there is nobody to copy from */
    if (p->n == 1) {
        planning_blocked(g, "it is the only replica, so the corrupt records are lost. The other "
                            "records are unaffected");
        return;
    }
    uint64_t due_ms =
        ailments_due_ms(g->s->ailments, (struct ailment_key){ p->raft_group, r->replica_id });
    bool is_spare = plan_can_spare(g, p, r->replica_id);
    if (g->verdict != NULL) g->verdict->is_replaceable[r - p->replicas] = is_spare;
    const struct seen_replica *seen =
        seen_replica_find(seen_broker_find(g->s, r->broker), p->raft_group, r->replica_id);
    if (seen != NULL && seen->fault == REPLICA_FAULT_DIVERGED) due_ms = 0;
    struct action x = planning_action(p, ACTION_REPLACE_REPLICA);
    x.replica_id = r->replica_id;
    x.broker = r->broker;
    x.why = why;
    planning_blocked(g, "%sflotilla partition replace %s-%d %d",
                     tell_when(g, due_ms,
                               is_spare ? NULL : "a majority of the other replicas is healthy", "",
                               when),
                     p->topic, (int)p->partition, (int)r->broker);
    if (due_ms != 0 && is_spare) planning_take_at(g, &x, due_ms);
}

/* ---- a broker that came with a new folder ---- */

static uint64_t broker_due_ms(const struct planning *g, int32_t broker)
{
    return ailments_due_ms(g->s->ailments, (struct ailment_key){ 0, (uint64_t)broker });
}

/* What is being deleted needs nobody's log any more. */
static bool can_be_spared(const struct planning *g, int32_t broker)
{
    for (size_t i = 0; i < g->w->partitions_n; i++) {
        const struct wanted_partition *p = &g->w->partitions[i];
        for (size_t j = 0; j < p->n && !p->deleting; j++)
            if (p->replicas[j].broker == broker && p->replicas[j].fate != FATE_LOST &&
                !plan_can_spare(g, p, p->replicas[j].replica_id))
                return false;
    }
    return true;
}

bool reconcile_can_spare_broker(const struct wanted *w, const struct seen *s, int32_t broker)
{
    return can_be_spared(&(struct planning){ .w = w, .s = s }, broker);
}

void plan_held_brokers(struct planning *g)
{
    if (g->w->is_partial) return;
    for (size_t i = 0; i < g->w->brokers_n; i++) {
        int32_t broker = g->w->brokers[i].place.node_id;
        const struct seen_broker *b = seen_broker_find(g->s, broker);
        uint64_t due_ms = broker_due_ms(g, broker);
        if (!g->w->brokers[i].held || due_ms == 0 || g->now_ms < due_ms) continue;
        if (b == NULL || !b->connected || !can_be_spared(g, broker)) continue;
        struct action x = { .kind = ACTION_REPLACE_BROKER, .broker = broker };
        planning_take(g, &x);
    }
}

/* Of one partition that it has a replica of; whether all others can do without it is not looked at for
 * each of them. */
void plan_tell_held(struct planning *g, int32_t broker)
{
    char when[WHEN_SIZE];
    uint64_t due_ms = broker_due_ms(g, broker);
    bool is_late = due_ms != 0 && g->now_ms >= due_ms;
    const char *once = "each of its partitions has a healthy majority without it";
    planning_blocked(
        g,
        "broker %d is awaiting replacement: it started with a new data directory. Mount "
        "the old directory. Otherwise, %sflotilla broker replace %d",
        (int)broker,
        tell_when(g, due_ms, is_late ? once : NULL, " if its partitions have a quorum", when),
        (int)broker);
    struct action x = { .kind = ACTION_REPLACE_BROKER, .broker = broker };
    if (due_ms != 0 && !is_late) planning_take_at(g, &x, due_ms);
}
