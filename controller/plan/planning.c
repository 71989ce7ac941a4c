#include "controller/plan/planning.h"

#include <stdarg.h>
#include <stdio.h>
#include <string.h>

#include "common/base/assert.h"
#include "controller/plan/seen.h"

static const char *const action_names[ACTION_KINDS] = {
    [ACTION_START] = "start",
    [ACTION_STOP] = "stop",
    [ACTION_ERASE] = "erase",
    [ACTION_REFOUND] = "refound",
    [ACTION_ADD_STANDBY] = "add_standby",
    [ACTION_PROMOTE] = "promote",
    [ACTION_REMOVE] = "remove",
    [ACTION_TRANSFER] = "transfer",
    [ACTION_CLOSE] = "close",
    [ACTION_RECORD] = "record",
    [ACTION_REPLACE_REPLICA] = "replace",
    [ACTION_REPLACE_BROKER] = "replace_broker",
    [ACTION_TOMBSTONE] = "tombstone",
    [ACTION_ERASED] = "erased",
    [ACTION_FINISH_DELETE] = "finish_delete",
    [ACTION_RAISE] = "raise_replication",
    [ACTION_ADOPT] = "adopt_replicas",
};

const char *action_name(enum action_kind kind)
{
    ASSERT(kind < ACTION_KINDS);
    return action_names[kind];
}

/* For people: "start replica 7 on broker 2", or `alone` where it is about no single replica. */
static const struct {
    const char *before, *alone;
} action_words[ACTION_KINDS] = {
    [ACTION_START] = { .before = "start" },
    [ACTION_STOP] = { .before = "stop" },
    [ACTION_ERASE] = { .before = "erase" },
    [ACTION_REFOUND] = { .before = "recover the partition from" },
    [ACTION_ADD_STANDBY] = { .before = "add standby" },
    [ACTION_PROMOTE] = { .before = "promote" },
    [ACTION_REMOVE] = { .before = "remove" },
    [ACTION_TRANSFER] = { .before = "transfer leadership to", .alone = "transfer leadership" },
    [ACTION_CLOSE] = { .alone = "close the log" },
    [ACTION_RECORD] = { .before = "record the state of", .alone = "mark the partition as created" },
    [ACTION_REPLACE_REPLICA] = { .before = "replace" },
    [ACTION_REPLACE_BROKER] = { .alone = "replace all of the broker's replicas" },
    [ACTION_TOMBSTONE] = { .before = "mark for deletion" },
    [ACTION_ERASED] = { .before = "record the deletion of" },
    [ACTION_FINISH_DELETE] = { .alone = "free the topic's name" },
    [ACTION_RAISE] = { .alone = "add replicas" },
    [ACTION_ADOPT] = { .alone = "adopt the replicas that the controllers missed" },
};

static bool is_change_of_members(enum action_kind kind)
{
    return kind == ACTION_ADD_STANDBY || kind == ACTION_PROMOTE || kind == ACTION_REMOVE ||
           kind == ACTION_TRANSFER;
}

static void describe(const struct action *x, char *text, size_t size)
{
    const char *before = action_words[x->kind].before, *alone = action_words[x->kind].alone;
    if (alone != NULL && (before == NULL || x->replica_id == 0))
        snprintf(text, size, "%s", alone);
    else
        snprintf(text, size, "%s replica %llu on broker %d", before,
                 (unsigned long long)x->replica_id,
                 (int)(is_change_of_members(x->kind) ? x->member_node : x->broker));
}

const char *verdict_name(enum verdict_kind kind)
{
    switch (kind) {
    case VERDICT_SETTLED: return "settled";
    case VERDICT_WORKING: return "working";
    case VERDICT_BLOCKED: return "blocked";
    }
    UNREACHABLE();
}

/* ---- sentences ---- */

static void append(char *text, size_t size, const char *more)
{
    size_t n = strlen(text);
    snprintf(text + n, size - n, "%s%s", n > 0 ? "; " : "", more);
}

void planning_blocked(struct planning *g, const char *format, ...)
{
    if (g->verdict == NULL) return;
    char line[512]; /* a topic's name alone may have 249 */
    va_list args;
    va_start(args, format);
    vsnprintf(line, sizeof line, format, args);
    va_end(args);
    if (strstr(g->verdict->blocked, line) == NULL)
        append(g->verdict->blocked, sizeof g->verdict->blocked, line);
    g->verdict->kind = VERDICT_BLOCKED;
}

void planning_waits(struct planning *g, const char *format, ...)
{
    if (g->verdict == NULL || g->waits_for[0] != '\0') return;
    va_list args;
    va_start(args, format);
    vsnprintf(g->waits_for, sizeof g->waits_for, format, args);
    va_end(args);
    if (g->verdict->kind == VERDICT_SETTLED) g->verdict->kind = VERDICT_WORKING;
}

static void note_next(struct planning *g, const struct action *action, uint64_t at_ms)
{
    struct verdict *v = g->verdict;
    if (v->kind == VERDICT_SETTLED) v->kind = VERDICT_WORKING;
    bool is_sooner = at_ms != 0 && (v->next_try_ms == 0 || at_ms < v->next_try_ms);
    if (v->next_action[0] == '\0' || is_sooner)
        describe(action, v->next_action, sizeof v->next_action);
    if (is_sooner) v->next_try_ms = at_ms;
}

/* Also while it is tried again, which may take as long as it did before. */
static void tell_failure(struct planning *g, const struct action *action)
{
    const struct attempt *t = attempts_find(g->a, action->key);
    if (t == NULL || t->failures == 0) return;
    /* A leader first waits for its share consumers, whose locks last as long as an idle connection. */
    if (action->kind == ACTION_TRANSFER && g->now_ms < t->first_failure_ms + LIMIT_CONN_IDLE_MS)
        planning_waits(g, "wait for broker %d to transfer the leadership (%s)", (int)action->broker,
                       t->error);
    else
        planning_blocked(g, "%s on broker %d failed %u time%s: %s", action_name(action->kind),
                         (int)action->broker, t->failures, t->failures == 1 ? "" : "s", t->error);
}

/* ---- actions ---- */

/* All changes of a raft group's members share one key: one at a time. */
static struct attempt_key key_of(const struct action *x)
{
    if (is_change_of_members(x->kind))
        return (struct attempt_key){ x->raft_group, 0, ACTION_ADD_STANDBY };
    if (x->kind == ACTION_REPLACE_REPLICA) /* one at a time: each is spared because of the others */
        return (struct attempt_key){ x->raft_group, 0, x->kind };
    if (x->kind == ACTION_REPLACE_BROKER)
        return (struct attempt_key){ 0, (uint64_t)x->broker, x->kind };
    return (struct attempt_key){ x->raft_group, x->replica_id, x->kind };
}

/* What the decision rests on: when it has changed, an earlier success says nothing about it. */
static uint64_t basis_of(const struct action *x)
{
    if (is_change_of_members(x->kind))
        return x->configuration_index * 64 + x->kind + ((uint64_t)x->term << 40);
    if (x->kind == ACTION_RECORD)
        return (uint64_t)x->set_created + 2 * x->set_voter + 4 * x->set_founded;
    if (x->kind == ACTION_RAISE) return x->placement.n;
    return 0;
}

/* Of a request, and counts it. */
static bool has_room(struct planning *g, const struct action *x)
{
    const struct wanted_broker *b = wanted_broker_find(g->w, x->broker);
    if (x->kind >= ACTION_RECORD || b == NULL) return true;
    uint16_t *more = &g->requests[b - g->w->brokers];
    size_t max = b->unreached ? PLAN_REQUESTS_UNREACHED_MAX : PLAN_REQUESTS_MAX;
    if (b->requests + *more >= max) {
        (b->unreached ? planning_blocked
                      : planning_waits)(g, "wait for broker %d to respond to %zu earlier requests",
                                        (int)x->broker, b->requests);
        return false;
    }
    ++*more;
    return true;
}

/* By this comparison, in which the actions of one raft group stand together. */
static bool is_replacing(const struct planning *g, uint64_t raft_group)
{
    for (size_t i = g->n; i > 0 && g->out[i - 1].raft_group == raft_group; i--)
        if (g->out[i - 1].kind == ACTION_REPLACE_REPLICA) return true;
    return false;
}

void planning_take(struct planning *g, const struct action *action)
{
    struct action x = *action;
    x.key = key_of(&x);
    x.basis = basis_of(&x);
    uint64_t next_ms;
    bool is_due = attempts_due(g->a, x.key, x.basis, g->now_ms, &next_ms);
    if (g->verdict != NULL) {
        note_next(g, &x, is_due ? g->now_ms : next_ms);
        tell_failure(g, &x);
    }
    if (x.kind == ACTION_REPLACE_REPLICA && is_replacing(g, x.raft_group)) return;
    if (is_due && has_room(g, &x) && g->n < g->out_max) g->out[g->n++] = x;
}

void planning_take_at(struct planning *g, const struct action *action, uint64_t at_ms)
{
    if (g->now_ms >= at_ms)
        planning_take(g, action);
    else if (g->verdict != NULL)
        note_next(g, action, at_ms);
}

void planning_announce(struct planning *g, const struct action *action, uint64_t at_ms)
{
    if (g->verdict == NULL || g->verdict->kind != VERDICT_SETTLED) return;
    describe(action, g->verdict->next_action, sizeof g->verdict->next_action);
    g->verdict->next_try_ms = at_ms;
}

bool planning_was_done(const struct planning *g, enum action_kind kind, uint64_t raft_group,
                       uint64_t replica_id, const struct seen_broker *since)
{
    const struct attempt *t =
        attempts_find(g->a, (struct attempt_key){ raft_group, replica_id, kind });
    return t != NULL && t->state == ATTEMPT_DONE && since != NULL && t->ended_ms >= since->heard_ms;
}

struct action planning_action(const struct wanted_partition *p, enum action_kind kind)
{
    return (struct action){
        .kind = kind,
        .topic = p->topic,
        .topic_id = p->topic_id,
        .partition = p->partition,
        .raft_group = p->raft_group,
    };
}

bool planning_broker_takes(struct planning *g, int32_t broker)
{
    const struct wanted_broker *w = wanted_broker_find(g->w, broker);
    const struct seen_broker *b = seen_broker_find(g->s, broker);
    if (w == NULL) {
        planning_blocked(g, "broker %d is not registered", (int)broker);
        return false;
    }
    if (w->held) {
        plan_tell_held(g, broker);
        return false;
    }
    if (b == NULL || b->heard_ms == 0) {
        planning_blocked(g, "broker %d is not connected", (int)broker);
        return false;
    }
    if (!b->connected) {
        planning_blocked(g, "broker %d is not connected (last heartbeat %llu s ago)", (int)broker,
                         (unsigned long long)((g->now_ms - b->heard_ms) / 1000));
        return false;
    }
    return true;
}
