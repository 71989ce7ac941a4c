#include "controller/plan/reconcile.h"

#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "common/base/assert.h"
#include "controller/plan/planning.h"
#include "controller/plan/seen.h"

/* ---- plan ---- */

static void finish_delete(struct planning *g, const struct wanted_partition *first)
{
    struct action x = planning_action(first, ACTION_FINISH_DELETE);
    planning_take(g, &x);
}

/* The name is free when a majority of every partition has closed: so all of a topic are looked at
 * together. */
static void plan_topic(struct planning *g, const struct wanted_partition *first, size_t n)
{
    if (!first->deleting) {
        for (size_t i = 0; i < n; i++) plan_partition(g, &first[i]);
        return;
    }
    size_t closed = 0;
    for (size_t i = 0; i < n; i++) closed += plan_closing(g, &first[i]);
    if (closed == n) finish_delete(g, first);
}

size_t reconcile_plan(const struct wanted *w, const struct seen *s, const struct attempts *a,
                      uint64_t now_ms, struct action out[], size_t out_max)
{
    struct planning g = { .w = w, .s = s, .a = a, .now_ms = now_ms, .out = out };
    g.out_max = out_max;
    for (size_t i = 0; i < w->partitions_n;) {
        size_t n = wanted_same_topic(w, i);
        plan_topic(&g, &w->partitions[i], n);
        i += n;
    }
    for (size_t i = 0; i < w->tombstones_n; i++) plan_tombstone(&g, &w->tombstones[i]);
    plan_held_brokers(&g);
    return g.n;
}

/* ---- explain ---- */

__attribute__((format(printf, 3, 4))) static void add(char *text, size_t size, const char *format,
                                                      ...)
{
    size_t n = strlen(text);
    va_list args;
    va_start(args, format);
    vsnprintf(text + n, size - n, format, args);
    va_end(args);
}

static void tell_wanted(const struct wanted_partition *p, struct verdict *v)
{
    if (p->deleting) {
        snprintf(v->wanted, sizeof v->wanted, "deleted");
        return;
    }
    snprintf(v->wanted, sizeof v->wanted, "voters on brokers");
    const char *comma = "";
    for (size_t i = 0; i < p->n; i++)
        if (p->replicas[i].fate == FATE_STAYS) {
            add(v->wanted, sizeof v->wanted, "%s %d", comma, (int)p->replicas[i].broker);
            comma = ",";
        }
}

static const char *state_of(const struct seen *s, const struct wanted_partition *p,
                            const struct wanted_replica *r)
{
    const struct seen_broker *b = seen_broker_find(s, r->broker);
    const struct seen_replica *seen = seen_replica_find(b, p->raft_group, r->replica_id);
    if (r->fate == FATE_LOST) return "lost";
    if (b == NULL || !b->connected) return "offline";
    if (seen == NULL) return r->created ? "missing" : "not started";
    return seen->closing_committed ? "closed" : seen_state_name(seen->state);
}

static const char *role_of(const struct wanted_replica *r, const struct seen_leader *leader)
{
    const struct seen_member *m = leader != NULL ? seen_member_find(leader, r->replica_id) : NULL;
    if (leader != NULL && m == NULL) return "non-member";
    return (m != NULL ? m->voter : r->voter) ? "voter" : "standby";
}

static void tell_is(const struct wanted_partition *p, const struct seen *s, struct verdict *v)
{
    const struct seen_group *group = reconcile_leader(p, s);
    const struct seen_leader *leader = group != NULL ? &group->leader : NULL;
    struct unheard_leader unheard = reconcile_unheard_leader(p, s);
    if (leader != NULL)
        snprintf(v->is, sizeof v->is, "leader on broker %d in term %u", (int)leader->node_id,
                 leader->term);
    else if (unheard.replica != NULL)
        snprintf(v->is, sizeof v->is, "leader on broker %d in term %u, as a follower reports",
                 (int)unheard.replica->broker, unheard.term);
    else
        snprintf(v->is, sizeof v->is, "no leader");
    for (size_t i = 0; i < p->n; i++) {
        const struct wanted_replica *r = &p->replicas[i];
        add(v->is, sizeof v->is, "; broker %d %s %s", (int)r->broker, role_of(r, leader),
            state_of(s, p, r));
        const struct seen_member *m =
            leader != NULL ? seen_member_find(leader, r->replica_id) : NULL;
        if (m != NULL && !seen_has_caught_up(leader, m) && seen_entries_behind(leader, m) > 0)
            add(v->is, sizeof v->is, " (%llu entries behind)",
                (unsigned long long)seen_entries_behind(leader, m));
        if (r->fate != FATE_STAYS) add(v->is, sizeof v->is, " (leaving)");
    }
}

void reconcile_explain(const struct wanted *w, const struct wanted_partition *p,
                       const struct seen *s, const struct attempts *a, uint64_t now_ms,
                       struct verdict *out)
{
    *out = (struct verdict){ .kind = VERDICT_SETTLED };
    struct planning g = { .w = w, .s = s, .a = a, .now_ms = now_ms, .verdict = out };
    tell_wanted(p, out);
    tell_is(p, s, out);
    if (!p->deleting)
        plan_partition(&g, p);
    else if (plan_closing(&g, p))
        planning_blocked(&g,
                         "this partition is closed. The topic's name becomes free when all of its "
                         "partitions are closed");
    if (out->kind == VERDICT_WORKING && out->next_action[0] == '\0')
        snprintf(out->next_action, sizeof out->next_action, "%s", g.waits_for);
}

/* ---- strangers ---- */

static int by_id(const void *a, const void *b)
{
    const struct stranger *x = a, *y = b;
    if (x->raft_group != y->raft_group) return x->raft_group < y->raft_group ? -1 : 1;
    return (x->replica_id > y->replica_id) - (x->replica_id < y->replica_id);
}

static size_t known_replicas(const struct wanted *w, struct stranger **out)
{
    size_t n = 0, max = w->tombstones_n;
    for (size_t i = 0; i < w->partitions_n; i++) max += w->partitions[i].n;
    struct stranger *known = calloc(max + 1, sizeof *known);
    ASSERT(known != NULL);
    for (size_t i = 0; i < w->partitions_n; i++)
        for (size_t j = 0; j < w->partitions[i].n; j++)
            known[n++] = (struct stranger){ .raft_group = w->partitions[i].raft_group,
                                            .replica_id = w->partitions[i].replicas[j].replica_id };
    for (size_t i = 0; i < w->tombstones_n; i++)
        known[n++] = (struct stranger){ .raft_group = w->tombstones[i].raft_group,
                                        .replica_id = w->tombstones[i].replica_id };
    qsort(known, n, sizeof *known, by_id);
    *out = known;
    return n;
}

size_t reconcile_strangers(const struct wanted *w, const struct seen *s, struct stranger out[],
                           size_t out_max)
{
    struct stranger *known;
    size_t known_n = known_replicas(w, &known), found = 0;
    for (size_t i = 0; i < s->brokers_n; i++) {
        const struct seen_broker *b = &s->brokers[i];
        for (size_t j = 0; j < b->replicas_n; j++) {
            struct stranger x = { b->node_id, b->replicas[j].raft_group, b->replicas[j].replica_id,
                                  b->replicas[j].topic_id };
            if (bsearch(&x, known, known_n, sizeof x, by_id) != NULL) continue;
            if (found < out_max) out[found] = x;
            found++;
        }
    }
    free(known);
    return found;
}
