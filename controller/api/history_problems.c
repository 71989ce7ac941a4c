/* 1. A new leader reads from the history which problems are open, so that it repeats none of them.
 * 2. It sweeps the status, one page at a time, so that a large cluster does not stall the event loop.
 * 3. A problem begins or ends when two sweeps in a row agree. The event has the time of the first.
 *
 * A page that cannot be evaluated is tried again, so it never counts as free of problems. */
#include "controller/api/history_problems.h"

#include <stdlib.h>

#include "common/base/assert.h"
#include "common/base/hash_table.h"
#include "common/base/time_text.h"
#include "common/health/problems.h"
#include "common/history/history.h"
#include "controller/api/status.h"
#include "controller/api/status_findings.h"

enum {
    PAGE_PARTITIONS = 4000,
    PAGE_EVERY_MS = 5000,
};

struct tracked {
    struct arena texts;
    struct history_event event; /* of its beginning */
    bool is_open;               /* the history has its beginning, and no end */
    size_t count;               /* in the running sweep */
    int64_t changed_ms;         /* when the last sweep contradicted is_open; else 0 */
    int64_t began_ms;
    UT_hash_handle hh;
};

struct history_problems {
    struct controller *controller;
    struct env_timer timer;
    struct tracked *tracked;
    bool has_loaded;
    int32_t next_partition;
};

static struct slice joined(struct arena *a, struct slice first, struct slice second)
{
    if (second.n == 0) return first;
    return slice_of_text(arena_printf(a, "%.*s %.*s", (int)first.n, (const char *)first.at,
                                      (int)second.n, (const char *)second.at));
}

/* Finds or adds the problem. NULL at the limit. */
static struct tracked *track(struct history_problems *all, const struct history_event *e)
{
    struct tracked *t;
    struct arena a;
    arena_init(&a, SIZE_MAX);
    struct slice key = joined(&a, joined(&a, joined(&a, e->code, e->object), e->topic), e->group);
    HASH_FIND(hh, all->tracked, key.at, key.n, t);
    if (t != NULL || HASH_COUNT(all->tracked) >= HISTORY_OPEN_PROBLEMS_MAX) {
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
    HASH_ADD_KEYPTR(hh, all->tracked, key.at, key.n, t);
    return t;
}

static void forget(struct history_problems *all, struct tracked *t)
{
    HASH_DELETE(hh, all->tracked, t);
    arena_close(&t->texts);
    free(t);
}

static void load(void *arg, const struct history_entry *entry)
{
    const struct history_event *e = entry->event;
    struct tracked *t = e->code.n > 0 && e->object.n > 0 ? track(arg, e) : NULL;
    if (t == NULL) return;
    t->is_open = slice_equal_text(e->kind, "problem") || slice_equal_text(e->kind, "finding");
    t->began_ms = entry->time_ms;
    if (!t->is_open) forget(arg, t);
}

/* A problem that the status only counts may be one of those that it listed before. */
static void keep_open(struct history_problems *all, struct slice code)
{
    for (struct tracked *t = all->tracked; t != NULL; t = t->hh.next)
        if (t->is_open && slice_equal(t->event.code, code)) t->count++;
}

static void note(struct history_problems *all, const char *kind, const struct problem *p)
{
    struct arena a;
    arena_init(&a, SIZE_MAX);
    struct history_event e = { .kind = slice_of_text(kind),
                               .code = p->code,
                               .object = joined(&a, p->object_kind, p->object),
                               .message = p->message,
                               .topic = p->topic,
                               .group = p->group };
    bool is_problem = strcmp(kind, "problem") == 0;
    /* Unlike a finding, a problem does not say which topics and groups its message names. */
    if (is_problem) {
        e.detail = p->message;
        e.message = p->code;
    }
    /* One offline broker can degrade every partition, so they share one event for each code. */
    bool is_shared = is_problem && slice_equal_text(p->object_kind, "partition");
    if (is_shared) {
        e.object = slice_of_text("partitions");
        e.topic = SLICE_NULL;
    }
    if (slice_equal_text(p->object_kind, "topic") && e.topic.n == 0) e.topic = p->object;
    if (slice_equal_text(p->object_kind, "group") && e.group.n == 0) e.group = p->object;
    struct tracked *t = track(all, &e);
    if (t != NULL) t->count += 1 + (is_shared ? (size_t)p->omitted : 0);
    if (p->omitted > 0) keep_open(all, e.code);
    arena_close(&a);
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
    t->began_ms = t->changed_ms;
}

static void finish_sweep(struct history_problems *all)
{
    struct tracked *t, *next;
    HASH_ITER(hh, all->tracked, t, next)
    {
        bool is_present = t->count > 0;
        if (is_present != t->is_open && t->changed_ms != 0) record(all, t);
        t->changed_ms = is_present != t->is_open ? env_wall_ms(all->controller->env) : 0;
        t->count = 0;
        if (!is_present && !t->is_open) forget(all, t);
    }
    all->next_partition = 0;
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
    all->has_loaded = true;
    struct cluster_status_response s;
    struct arena arena;
    arena_init(&arena, LIMIT_REQUEST_ARENA_BYTES);
    if (status_page(c, all->next_partition, PAGE_PARTITIONS, &arena, &s)) {
        for (uint32_t i = 0; i < s.problems.n; i++) note(all, "problem", &s.problems.at[i]);
        if (all->next_partition == 0) note_findings(all, &s);
        all->next_partition = s.next_partition;
        if (s.next_partition < 0) finish_sweep(all);
    }
    arena_close(&arena);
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
    struct tracked *t, *next;
    HASH_ITER(hh, all->tracked, t, next) forget(all, t);
    free(all);
}
