/* 1. A new leader reads from the history which problems are open, so that it repeats none of them.
 * 2. It sweeps the status, one page at a time, so that a large cluster does not stall the event loop.
 * 3. A problem begins or ends when two sweeps in a row agree. The event has the time of the first.
 * 4. Each sweep tells the alerter which codes may exist, and which problems are due.
 *
 * A page that cannot be evaluated is tried again, so it never counts as free of problems. */
#include "controller/api/history_problems.h"

#include <stdio.h>
#include <stdlib.h>

#include "common/base/assert.h"
#include "common/base/hash_table.h"
#include "common/base/time_text.h"
#include "common/health/health.h"
#include "common/history/history.h"
#include "common/remote/bucket_node.h"
#include "controller/api/status.h"
#include "controller/api/status_findings.h"
#include "controller/notify/alerter.h"

enum {
    PAGE_PARTITIONS = 4000,
    PAGE_EVERY_MS = 5000,
    TRACKED_PER_CODE_MIN = 20, /* so that no flood of other codes keeps one from its alert */
};

struct tracked {
    struct arena texts;
    struct history_event event; /* of its beginning */
    bool is_open;               /* the history has its beginning, and no end */
    size_t count;               /* in the running sweep */
    int64_t changed_ms;         /* when the last sweep contradicted is_open; else 0 */
    int64_t began_ms;
    int64_t due_ms; /* monotonic; meaningful while it is open */
    enum problem_code code;
    UT_hash_handle hh;
};

struct history_problems {
    struct controller *controller;
    struct env_timer timer;
    struct tracked *tracked;
    uint32_t tracked_of[PROBLEM_CODES + 1]; /* the last counts the codes of later releases */
    bool has_loaded;
    int32_t next_partition;
};

static struct slice joined(struct arena *a, struct slice first, struct slice second)
{
    if (second.n == 0) return first;
    return slice_of_text(arena_printf(a, "%.*s %.*s", (int)first.n, (const char *)first.at,
                                      (int)second.n, (const char *)second.at));
}

static struct slice key_of(struct arena *a, const struct history_event *e)
{
    return joined(a, joined(a, joined(a, e->code, e->object), e->topic), e->group);
}

/* Finds or adds the problem. NULL at the limit. */
static struct tracked *track(struct history_problems *all, const struct history_event *e)
{
    struct tracked *t;
    struct arena a;
    arena_init(&a, SIZE_MAX);
    struct slice key = key_of(&a, e);
    enum problem_code code = problem_code_of(e->code);
    HASH_FIND(hh, all->tracked, key.at, key.n, t);
    if (t != NULL || (HASH_COUNT(all->tracked) >= HISTORY_OPEN_PROBLEMS_MAX &&
                      all->tracked_of[code] >= TRACKED_PER_CODE_MIN)) {
        arena_close(&a);
        return t;
    }
    t = calloc(1, sizeof *t);
    ASSERT(t != NULL);
    t->event.kind = arena_slice(&a, e->kind);
    t->event.code = arena_slice(&a, e->code);
    t->event.object = arena_slice(&a, e->object);
    t->event.message = arena_slice(&a, e->message);
    t->event.topic = arena_slice(&a, e->topic);
    t->event.group = arena_slice(&a, e->group);
    t->event.detail = arena_slice(&a, e->detail);
    t->event.permission = HISTORY_PERMISSION_DESCRIBE;
    t->texts = a;
    t->code = code;
    all->tracked_of[code]++;
    HASH_ADD_KEYPTR(hh, all->tracked, key.at, key.n, t);
    return t;
}

static void forget(struct history_problems *all, struct tracked *t)
{
    HASH_DELETE(hh, all->tracked, t);
    all->tracked_of[t->code]--;
    arena_close(&t->texts);
    free(t);
}

static int64_t now_ms(const struct history_problems *all)
{
    return (int64_t)env_now_ms(all->controller->env);
}

/* From here on the monotonic clock counts, so a later step of the wall clock has no effect. */
static void begin(const struct history_problems *all, struct tracked *t, int64_t began_ms)
{
    int64_t age_ms = env_wall_ms(all->controller->env) - began_ms;
    t->began_ms = began_ms;
    t->due_ms = now_ms(all) - (age_ms > 0 ? age_ms : 0);
    if (t->code != PROBLEM_CODES)
        t->due_ms += (int64_t)problem_alerting_of(t->code).hold_down_minutes * MINUTE_MS;
}

static enum problem_urgency due_urgency(const struct history_problems *all, const struct tracked *t)
{
    bool is_due = t != NULL && t->is_open && now_ms(all) >= t->due_ms;
    return is_due ? problem_alerting_of(t->code).urgency : PROBLEM_URGENCY_NONE;
}

static void load(void *arg, const struct history_entry *entry)
{
    const struct history_event *e = entry->event;
    struct tracked *t = e->code.n > 0 && e->object.n > 0 ? track(arg, e) : NULL;
    if (t == NULL) return;
    t->is_open = slice_equal_text(e->kind, "problem") || slice_equal_text(e->kind, "finding");
    begin(arg, t, entry->time_ms);
    if (!t->is_open) forget(arg, t);
}

/* A problem that the status only counts may be one of those that it listed before. */
static void keep_open(struct history_problems *all, struct slice code)
{
    for (struct tracked *t = all->tracked; t != NULL; t = t->hh.next)
        if (t->is_open && slice_equal(t->event.code, code)) t->count++;
}

/* One offline broker can degrade every partition, so they share one event for each code. */
static bool is_shared(const char *kind, const struct problem *p)
{
    return strcmp(kind, "problem") == 0 && slice_equal_text(p->object_kind, "partition");
}

static struct history_event event_of(struct arena *a, const char *kind, const struct problem *p)
{
    struct history_event e = { .kind = slice_of_text(kind),
                               .code = p->code,
                               .object = joined(a, p->object_kind, p->object),
                               .message = p->message,
                               .topic = p->topic,
                               .group = p->group };
    /* Unlike a finding, a problem does not say which topics and groups its message names. */
    if (strcmp(kind, "problem") == 0) {
        e.detail = p->message;
        e.message = p->code;
    }
    if (is_shared(kind, p)) {
        e.object = slice_of_text("partitions");
        e.topic = SLICE_NULL;
    }
    if (slice_equal_text(p->object_kind, "topic") && e.topic.n == 0) e.topic = p->object;
    if (slice_equal_text(p->object_kind, "group") && e.group.n == 0) e.group = p->object;
    return e;
}

static void note(struct history_problems *all, const char *kind, const struct problem *p)
{
    struct arena a;
    arena_init(&a, SIZE_MAX);
    struct history_event e = event_of(&a, kind, p);
    struct tracked *t = track(all, &e);
    if (t != NULL) t->count += 1 + (is_shared(kind, p) ? (size_t)p->omitted : 0);
    if (p->omitted > 0) keep_open(all, e.code);
    if (due_urgency(all, t) != PROBLEM_URGENCY_NONE)
        alerts_note_due(alerter_alerts(all->controller->alerter), t->code, p, t->due_ms);
    arena_close(&a);
}

/* Only a node itself can say that its disk, machine, certificate or bucket has recovered. */
static void keep_node(struct history_problems *all, const char *role, int32_t node_id)
{
    char spaced[48], hyphenated[48];
    snprintf(spaced, sizeof spaced, "node %s %d", role, node_id);
    snprintf(hyphenated, sizeof hyphenated, "node %s-%d", role, node_id);
    for (struct tracked *t = all->tracked; t != NULL; t = t->hh.next) {
        struct slice object = t->event.object;
        bool is_of_machine = t->code >= PROBLEM_BROKER_DISK_FULL && t->code <= PROBLEM_BROKER_SLOW;
        if (!t->is_open || t->code == PROBLEM_NODE_DISPUTED) continue;
        t->count += slice_equal_text(object, hyphenated) ||
                    slice_equal_text(object, spaced + (is_of_machine ? strlen("node ") : 0));
    }
}

static void keep_silent_nodes(struct history_problems *all, const struct cluster_status_response *s)
{
    for (uint32_t i = 0; i < s->brokers.n; i++) {
        const struct cluster_status_broker *b = &s->brokers.at[i];
        if (!health_broker_serves(b) && !slice_equal_text(b->state, "removed"))
            keep_node(all, "broker", b->node_id);
    }
    for (uint32_t i = 0; i < s->controllers.n; i++)
        if (!s->controllers.at[i].is_connected)
            keep_node(all, "controller", s->controllers.at[i].node_id);
}

static void note_findings(struct history_problems *all, const struct cluster_status_response *s)
{
    for (uint32_t i = 0; i < s->findings.n; i++) note(all, "finding", &s->findings.at[i]);
    for (struct tracked *t = all->tracked; t != NULL; t = t->hh.next) {
        if (!t->is_open || t->count > 0) continue;
        enum problem_code code = problem_code_of(t->event.code);
        if (!status_knows_finding(all->controller, s, code, t->event.group)) t->count++;
    }
}

static void record(struct history_problems *all, struct tracked *t)
{
    struct history_event e = t->event;
    struct arena *a = &t->texts;
    if (t->is_open) {
        e.kind = slice_of_text(arena_printf(a, "%s_ended", arena_text(a, e.kind)));
        e.message = slice_of_text(arena_printf(a, "%s ended after %s", arena_text(a, e.code),
                                               duration_of(t->changed_ms - t->began_ms).text));
        e.detail = SLICE_NULL;
    } else if (t->count > 1 && e.detail.n > 0) {
        e.detail =
            joined(a, e.detail, slice_of_text(arena_printf(a, "(and %zu more)", t->count - 1)));
    }
    history_record(all->controller->history,
                   (struct history_entry){ .time_ms = t->changed_ms,
                                           .entry_class = HISTORY_CLASS_HEALTH,
                                           .event = &e });
    t->is_open = !t->is_open;
    begin(all, t, t->changed_ms);
    /* With a short hold-down time, it must still be news to a receiver. */
    if (t->due_ms <= now_ms(all)) t->due_ms = now_ms(all) + 1;
}

static void finish_sweep(struct history_problems *all)
{
    struct controller *c = all->controller;
    struct tracked *t, *next;
    HASH_ITER(hh, all->tracked, t, next)
    {
        bool is_present = t->count > 0;
        if (is_present && t->code != PROBLEM_CODES)
            alerts_keep(alerter_alerts(c->alerter), t->code);
        if (is_present != t->is_open && t->changed_ms != 0) record(all, t);
        t->changed_ms = is_present != t->is_open ? env_wall_ms(all->controller->env) : 0;
        t->count = 0;
        if (!is_present && !t->is_open) forget(all, t);
    }
    all->next_partition = 0;
    /* The heartbeat of a rehearsal would hide an outage of the real cluster. */
    alerter_finish_sweep(c->alerter, bucket_is_rehearsal(c->node.bucket));
}

/* While a new leader waits for a broker, the absence of a problem says nothing. */
static bool awaits_brokers(const struct controller *c)
{
    return reconciler_awaited_brokers(c->reconciler) > 0;
}

static void on_page_due(struct env_timer *timer)
{
    struct history_problems *all = CONTAINER_OF(timer, struct history_problems, timer);
    struct controller *c = all->controller;
    env_timer_start_coarse(c->env, timer, PAGE_EVERY_MS, on_page_due);
    if (c->is_stopping || awaits_brokers(c)) return;
    if (!all->has_loaded)
        history_set_each(history_entries(c->history), HISTORY_CLASS_HEALTH, 0, load, all);
    if (!alerter_leads(c->alerter))
        alerter_lead(c->alerter, all->tracked_of[PROBLEM_NOTIFICATIONS_FAILING] > 0);
    all->has_loaded = true;
    struct cluster_status_response s;
    struct arena arena;
    arena_init(&arena, LIMIT_REQUEST_ARENA_BYTES);
    if (status_page(c, all->next_partition, PAGE_PARTITIONS, &arena, &s)) {
        for (uint32_t i = 0; i < s.problems.n; i++) note(all, "problem", &s.problems.at[i]);
        if (all->next_partition == 0) note_findings(all, &s);
        if (all->next_partition == 0) keep_silent_nodes(all, &s);
        all->next_partition = s.next_partition;
        if (s.next_partition < 0) finish_sweep(all);
    }
    arena_close(&arena);
}

void history_problems_date(const struct history_problems *all, const char *kind,
                           struct problem_array *list)
{
    struct arena a;
    arena_init(&a, SIZE_MAX);
    for (uint32_t i = 0; all != NULL && i < list->n; i++) {
        struct history_event e = event_of(&a, kind, &list->at[i]);
        struct slice key = key_of(&a, &e);
        struct tracked *t;
        HASH_FIND(hh, all->tracked, key.at, key.n, t);
        if (t != NULL) list->at[i].since_ms = t->is_open ? t->began_ms : t->changed_ms;
        list->at[i].due_urgency = due_urgency(all, t);
    }
    arena_close(&a);
}

struct history_problems *history_problems_new(struct controller *c)
{
    struct history_problems *all = malloc(sizeof *all);
    ASSERT(all != NULL);
    *all = (struct history_problems){ .controller = c };
    env_timer_start_coarse(c->env, &all->timer, PAGE_EVERY_MS, on_page_due);
    return all;
}

void history_problems_free(struct history_problems *all)
{
    if (all == NULL) return;
    env_timer_stop(all->controller->env, &all->timer);
    alerter_follow(all->controller->alerter);
    struct tracked *t, *next;
    HASH_ITER(hh, all->tracked, t, next) forget(all, t);
    free(all);
}
