/* 1. A new leader reads from the history which problems are open, so that it repeats none of them.
 * 2. It sweeps the status, one page at a time, so that a large cluster does not stall the event loop.
 * 3. A problem begins or ends when two sweeps in a row agree. The event has the time of the first.
 * 4. An open problem is carried while status_evidence.h has a gap for it. Every status lists it then,
 *    including that of the sweep, so the status and the alerts cannot disagree.
 * 5. Each sweep tells the alerter which codes may exist, and which problems are due.
 * 6. A due problem is recorded again every 12 hours, and when the history has dropped its event, so
 *    that the next leader knows that it is due.
 *
 * A page that cannot be evaluated is tried again, so it never counts as free of problems. */
#include "controller/api/history_problems.h"

#include <stdio.h>
#include <stdlib.h>

#include "common/base/assert.h"
#include "common/base/hash_table.h"
#include "common/base/time_text.h"
#include "common/health/health.h"
#include "common/health/wait.h"
#include "common/history/history.h"
#include "common/remote/bucket_node.h"
#include "controller/api/status.h"
#include "controller/api/status_evidence.h"
#include "controller/notify/alerter.h"
#include "controller/notify/partition_holds.h"

enum {
    PAGE_PARTITIONS = 4000,
    PAGE_EVERY_MS = 5000,
    TRACKED_PER_CODE_MIN = 20, /* so that no flood of other codes keeps one from its alert */
    CONTINUE_EVERY_MS = HISTORY_KEPT_MS / 2,
    CONTINUE_PAUSE_MS_MIN = 5 * MINUTE_MS,
    LOADED_SERIES_MS = 60 * MINUTE_MS, /* a new leader ignores episodes that ended before */
};

struct tracked {
    struct arena texts;
    struct history_event event; /* of its beginning */
    bool is_open;               /* the history has its beginning, and no end */
    size_t count;               /* in the running sweep */
    int64_t changed_ms;         /* when the last sweep contradicted is_open; else 0 */
    bool was_reported;          /* by the last sweep that listed it, which did not just carry it */
    bool may_be_cause;          /* it is carried, and may be why its node is silent */
    uint64_t listed_in;         /* the last status that has listed it, by its number */
    struct slice only_topic;    /* of all partitions that share it; null if unknown or several */
    int64_t began_ms, recorded_ms;
    struct hold_down hold;
    enum problem_code code;
    UT_hash_handle hh;
};

struct history_problems {
    struct controller *controller;
    struct env_timer timer;
    struct tracked *tracked;
    uint32_t tracked_of[PROBLEM_CODES + 1]; /* the last counts the codes of later releases */
    bool has_loaded;
    bool has_swept;
    uint64_t statuses; /* counts the calls of history_problems_carry */
    struct partition_holds partitions;
    /* Whether the running and the last sweep have a degraded partition that is not excused. */
    bool is_degraded_otherwise, was_degraded_otherwise;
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

static struct tracked *find(const struct history_problems *all, struct slice key)
{
    struct tracked *t;
    HASH_FIND(hh, all->tracked, key.at, key.n, t);
    return t;
}

static void forget(struct history_problems *all, struct tracked *t)
{
    HASH_DELETE(hh, all->tracked, t);
    all->tracked_of[t->code]--;
    arena_close(&t->texts);
    free(t);
}

/* It has ended, and is remembered only in case it flaps. */
static bool is_dormant(const struct tracked *t)
{
    return !t->is_open && t->changed_ms == 0 && t->count == 0;
}

/* Finds or adds the problem. NULL at the limit. */
static struct tracked *track(struct history_problems *all, const struct history_event *e)
{
    struct arena a;
    arena_init(&a, SIZE_MAX);
    struct slice key = key_of(&a, e);
    enum problem_code code = problem_code_of(e->code);
    struct tracked *t = find(all, key);
    struct hold_down hold = { 0 };
    if (t != NULL && is_dormant(t)) { /* its texts are those of the earlier episode */
        hold = t->hold;
        forget(all, t);
    } else if (t != NULL || (HASH_COUNT(all->tracked) >= HISTORY_OPEN_PROBLEMS_MAX &&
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
    t->hold = hold;
    all->tracked_of[code]++;
    HASH_ADD_KEYPTR(hh, all->tracked, key.at, key.n, t);
    return t;
}

static int64_t now_ms(const struct history_problems *all)
{
    return (int64_t)env_now_ms(all->controller->env);
}

/* From here on the monotonic clock counts, so a later step of the wall clock has no effect. */
static int64_t monotonic_ms(const struct history_problems *all, int64_t wall_ms)
{
    int64_t age_ms = env_wall_ms(all->controller->env) - wall_ms;
    return now_ms(all) - (age_ms > 0 ? age_ms : 0);
}

static bool can_alert(const struct tracked *t)
{
    return t->code != PROBLEM_CODES && problem_alerting_of(t->code).urgency != PROBLEM_URGENCY_NONE;
}

static const struct tracked *find_open(const struct history_problems *all, enum problem_code code,
                                       struct slice object)
{
    char key[128];
    snprintf(key, sizeof key, "%s %s %.*s", problem_row(code)->code, problem_row(code)->object_kind,
             (int)object.n, (const char *)object.at);
    const struct tracked *t = find(all, slice_of_text(key));
    return t != NULL && t->is_open ? t : NULL;
}

bool history_problems_is_open(const struct history_problems *all, enum problem_code code,
                              const char *object)
{
    if (all == NULL) return false;
    if (object != NULL) return find_open(all, code, slice_of_text(object)) != NULL;
    for (const struct tracked *t = all->tracked; t != NULL; t = t->hh.next)
        if (t->is_open && t->code == code) return true;
    return false;
}

/* A rolling restart gives the problems of partitions and of the cluster one episode for each node.
 * The absences of a crashing node have the alert node_restarting. */
static bool counts_episodes(const struct history_problems *all, const struct tracked *t)
{
    struct slice object = t->event.object;
    if (!can_alert(t) || slice_equal_text(object, "partitions") ||
        slice_equal_text(object, "cluster"))
        return false;
    if (t->code != PROBLEM_BROKER_OFFLINE && t->code != PROBLEM_CONTROLLER_OFFLINE) return true;
    return find_open(all, PROBLEM_NODE_RESTARTING, object) == NULL;
}

static void begin(struct history_problems *all, struct tracked *t, int64_t wall_ms,
                  int64_t known_ms)
{
    t->is_open = true;
    t->began_ms = t->recorded_ms = wall_ms;
    hold_down_begin(&t->hold, monotonic_ms(all, wall_ms), known_ms);
}

static void end(struct history_problems *all, struct tracked *t, int64_t wall_ms)
{
    t->is_open = false;
    hold_down_end(&t->hold, monotonic_ms(all, wall_ms));
    if (!counts_episodes(all, t)) t->hold = (struct hold_down){ 0 };
}

static void load(void *arg, const struct history_entry *entry)
{
    struct history_problems *all = arg;
    struct history_event e = *entry->event;
    struct slice kind = slice_of_text(slice_has_prefix(e.kind, "problem") ? "problem" : "finding");
    bool begins = slice_equal(e.kind, kind);
    bool continues = slice_equal_text(e.kind, "problem_continues") ||
                     slice_equal_text(e.kind, "finding_continues");
    e.kind = kind;
    struct tracked *t = e.code.n > 0 && e.object.n > 0 ? track(all, &e) : NULL;
    if (t == NULL) return;
    if (!begins && !continues) {
        if (t->is_open) end(all, t, entry->time_ms);
        if (!hold_down_may_continue(&t->hold, now_ms(all) - LOADED_SERIES_MS)) forget(all, t);
        return;
    }
    /* If its beginning has been dropped, the receivers have long been told. */
    if (!t->is_open)
        begin(all, t, entry->time_ms, continues ? INT64_MIN : monotonic_ms(all, entry->time_ms));
    t->recorded_ms = entry->time_ms;
    if (continues) hold_down_check(&t->hold, 0, now_ms(all));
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

/* A consumer that keeps crashing is stuck while it is a member, and behind while it is not. Both
 * continue the finding group_stuck, so that they have one hold-down time and one alert. */
static struct tracked *find_stuck(const struct history_problems *all, struct arena *a,
                                  struct history_event e, const struct problem *p)
{
    if (problem_code_of(e.code) != FINDING_GROUP_FALLING_BEHIND || p->wait == NULL ||
        p->wait->cause == WAIT_READING)
        return NULL;
    e.code = slice_of_text(problem_row(FINDING_GROUP_STUCK)->code);
    struct tracked *t = find(all, key_of(a, &e));
    return t != NULL && !is_dormant(t) ? t : NULL;
}

static struct tracked *find_listed(const struct history_problems *all, struct arena *a,
                                   const char *kind, const struct problem *p)
{
    struct history_event e = event_of(a, kind, p);
    struct tracked *t = find_stuck(all, a, e, p);
    return t != NULL ? t : find(all, key_of(a, &e));
}

/* ---- carrying ---- */

static struct evidence_subject subject_of(const struct tracked *t)
{
    struct evidence_subject x = { t->code, t->event.object, t->event.topic, t->event.group };
    if (slice_equal_text(x.object, "partitions"))
        return (struct evidence_subject){ t->code, slice_of_text(""), t->only_topic, SLICE_NULL };
    x.object = slice_after(x.object, strlen(problem_row(t->code)->object_kind));
    (void)slice_take_prefix(&x.object, " ");
    return x;
}

static void add_carried(struct problems *ps, const struct tracked *t, struct evidence_gap gap)
{
    const struct history_event *e = &t->event;
    if (!problems_add(ps, t->code, problems_copy(ps, subject_of(t).object), "%s (as of %s; %s)",
                      problems_copy(ps, e->detail.n > 0 ? e->detail : e->message),
                      time_text_of(t->began_ms).text, gap.reason))
        return;
    if (problem_row(t->code)->is_finding) {
        if (e->topic.n > 0) problems_set_topic(ps, problems_copy(ps, e->topic));
        if (e->group.n > 0) problems_set_group(ps, problems_copy(ps, e->group));
    }
    if (gap.node.role == NULL)
        remedy_wait(ps);
    else if (gap.node.id < 0)
        remedy_act(ps, REMEDY_START, gap.node, "start the brokers, to learn whether this lasts");
    else
        remedy_act(ps, REMEDY_START, gap.node, "correct this, and start %s %d if it does not run",
                   gap.node.role, gap.node.id);
}

bool history_problems_carry(struct history_problems *all, const struct cluster_status_response *s,
                            const char *kind, const struct problem_array *listed,
                            struct problems *carried)
{
    if (all == NULL) return true;
    bool has_omitted[PROBLEM_CODES + 1] = { false };
    struct arena a;
    arena_init(&a, SIZE_MAX);
    all->statuses++;
    for (uint32_t i = 0; i < listed->n; i++) {
        struct tracked *t = find_listed(all, &a, kind, &listed->at[i]);
        if (t != NULL) t->listed_in = all->statuses;
        has_omitted[problem_code_of(listed->at[i].code)] |= listed->at[i].omitted > 0;
    }
    arena_close(&a);
    for (struct tracked *t = all->tracked; t != NULL; t = t->hh.next) {
        if (!t->is_open || t->code == PROBLEM_CODES || !slice_equal_text(t->event.kind, kind) ||
            t->listed_in == all->statuses || has_omitted[t->code])
            continue;
        struct evidence_subject subject = subject_of(t);
        struct evidence_gap gap = status_evidence_gap(all->controller, s, &subject);
        t->may_be_cause =
            gap.is_failure && problem_row(t->code)->severity > PROBLEM_SEVERITY_WARNING;
        if (gap.reason != NULL) add_carried(carried, t, gap);
    }
    return !carried->is_incomplete;
}

/* ---- sweeping ---- */

static bool has_paged_for_absence(const struct history_problems *all, const char *broker)
{
    static const enum problem_code codes[] = { PROBLEM_BROKER_OFFLINE, PROBLEM_BROKER_DATA_LOST,
                                               PROBLEM_BROKER_OUTDATED, PROBLEM_BROKER_DISK_FULL };
    for (size_t i = 0; i < sizeof codes / sizeof *codes; i++) {
        const struct tracked *t = find_open(all, codes[i], slice_of_text(broker));
        /* A new leader has yet to set is_due. */
        if (t != NULL && now_ms(all) - t->hold.began_ms >= hold_down_time_ms(t->code, NULL))
            return true;
    }
    return false;
}

/* Whether a degraded partition lacks only replicas of brokers that are stopped for maintenance, or
 * that have their own page. */
static bool is_excused(const struct history_problems *all, const struct cluster_status_partition *p)
{
    bool lacks_any = false;
    for (uint32_t i = 0; i < p->replicas.n; i++) {
        const struct cluster_status_replica *r = &p->replicas.at[i];
        char id[16];
        if (!r->is_lagging && slice_equal_text(r->state, "running")) continue;
        snprintf(id, sizeof id, "%d", r->broker_id);
        lacks_any = true;
        if (has_paged_for_absence(all, id)) continue;
        if (!history_problems_is_open(all, PROBLEM_BROKER_IN_MAINTENANCE, id)) return false;
    }
    return lacks_any;
}

static void note_degradation(struct history_problems *all, const struct cluster_status_response *s)
{
    for (uint32_t i = 0; i < s->partitions.n && !all->is_degraded_otherwise; i++) {
        const struct cluster_status_partition *p = &s->partitions.at[i];
        all->is_degraded_otherwise =
            p->verdict == CLUSTER_STATUS_VERDICT_BLOCKED && p->leader_broker_id >= 0 &&
            (!p->is_deleting || p->last_resort != NULL) && !is_excused(all, p);
    }
}

static bool is_covered(const struct history_problems *all, const struct tracked *effect)
{
    if (effect->code == PROBLEM_PARTITION_DEGRADED)
        return !all->is_degraded_otherwise && !all->was_degraded_otherwise;
    if (!hold_down_has_cover(effect->code)) return false;
    for (struct tracked *t = all->tracked; t != NULL; t = t->hh.next) {
        if (!t->is_open || !t->was_reported || !hold_down_covers(t->code, effect->code)) continue;
        bool is_of_same_kind =
            strcmp(problem_row(t->code)->object_kind, problem_row(effect->code)->object_kind) == 0;
        if (is_of_same_kind && !slice_equal(t->event.object, effect->event.object)) continue;
        if (hold_down_check(&t->hold, hold_down_time_ms(t->code, NULL), now_ms(all))) return true;
    }
    return false;
}

/* Returns the hold-down of that partition if it is due, and otherwise NULL. */
static const struct hold_down *note_partition(struct history_problems *all, const struct tracked *t,
                                              struct slice name)
{
    struct hold_down first = { .began_ms = now_ms(all), .known_ms = now_ms(all) };
    bool is_inherited = !all->has_swept && t->is_open;
    struct hold_down *h =
        partition_holds_note(&all->partitions, t->code, name, is_inherited ? &t->hold : &first);
    return h != NULL && hold_down_check(h, hold_down_time_ms(t->code, NULL), now_ms(all)) ? h
                                                                                          : NULL;
}

/* The partitions that the status only counts are news whenever their number has doubled. */
static const struct hold_down *note_partitions(struct history_problems *all,
                                               const struct tracked *t, const struct problem *p)
{
    const struct hold_down *latest = note_partition(all, t, p->object);
    for (uint64_t n = PROBLEMS_LISTED_PER_CODE; n <= p->omitted; n *= 2) {
        const struct hold_down *h = note_partition(all, t, slice_of(&n, sizeof n));
        if (h != NULL && (latest == NULL || h->known_ms > latest->known_ms)) latest = h;
    }
    return latest;
}

static void note_topic(struct tracked *t, const struct problem *p)
{
    struct slice topic = p->object;
    while (topic.n > 0 && topic.at[topic.n - 1] != '-') topic.n--;
    if (topic.n > 0) topic.n--;
    if (!t->is_open && t->changed_ms == 0 && t->count == 0)
        t->only_topic = arena_slice(&t->texts, topic);
    if (p->omitted > 0 || !slice_equal(t->only_topic, topic)) t->only_topic = SLICE_NULL;
}

/* An old report is no reason to send anything new, unless it may explain a failure. */
static bool is_due(struct history_problems *all, struct tracked *t, const struct problem *p)
{
    if (!t->was_reported && !t->may_be_cause &&
        !alerter_has_sent(all->controller->alerter, t->code))
        return t->hold.is_due;
    if (!counts_episodes(all, t)) t->hold.earlier_ms = 0;
    return hold_down_check(&t->hold, hold_down_time_ms(t->code, p->wait), now_ms(all));
}

static void tell_alerter(struct history_problems *all, struct tracked *t, const struct problem *p)
{
    struct alerts *alerts = alerter_alerts(all->controller->alerter);
    if (!can_alert(t)) return;
    if (t->is_open && is_covered(all, t)) { /* its hold-down time begins when the cause has ended */
        t->hold = (struct hold_down){ 0 };
        hold_down_begin(&t->hold, now_ms(all), now_ms(all));
        return;
    }
    bool has_partitions = t->was_reported && slice_equal_text(t->event.object, "partitions");
    const struct hold_down *partition = has_partitions ? note_partitions(all, t, p) : NULL;
    if (!t->is_open) return;
    if (is_due(all, t, p) || partition != NULL)
        alerts_note_due(alerts, t->code, p, (partition != NULL ? partition : &t->hold)->known_ms);
    else
        alerts_note_waiting(alerts, t->code, p);
}

static void note(struct history_problems *all, const char *kind, const struct problem *p)
{
    struct arena a;
    arena_init(&a, SIZE_MAX);
    struct history_event e = event_of(&a, kind, p);
    struct tracked *t = find_stuck(all, &a, e, p);
    if (t == NULL) t = track(all, &e);
    if (t != NULL) {
        if (is_shared(kind, p)) note_topic(t, p);
        t->count += 1 + (is_shared(kind, p) ? (size_t)p->omitted : 0);
        t->was_reported = true;
        tell_alerter(all, t, p);
    }
    if (p->omitted > 0) keep_open(all, e.code);
    arena_close(&a);
}

static void note_carried(struct history_problems *all, const struct cluster_status_response *s,
                         const char *kind, const struct problem_array *listed)
{
    struct arena a;
    arena_init(&a, SIZE_MAX);
    struct problem_array list = { 0 };
    history_problems_carry(all, s, kind, listed, &(struct problems){ .arena = &a, .list = &list });
    for (uint32_t i = 0; i < list.n; i++) {
        struct tracked *t = find_listed(all, &a, kind, &list.at[i]);
        if (list.at[i].omitted > 0) keep_open(all, list.at[i].code);
        if (t == NULL) continue;
        t->count++;
        t->was_reported = false;
        list.at[i].remedies.n = 0; /* they would only close the gap, so the table's is better */
        tell_alerter(all, t, &list.at[i]);
    }
    arena_close(&a);
}

static void note_page(struct history_problems *all, const struct cluster_status_response *s)
{
    note_degradation(all, s);
    for (uint32_t i = 0; i < s->problems.n; i++) note(all, "problem", &s->problems.at[i]);
    if (all->next_partition > 0) return;
    for (uint32_t i = 0; i < s->findings.n; i++) note(all, "finding", &s->findings.at[i]);
    note_carried(all, s, "problem", &s->problems);
    note_carried(all, s, "finding", &s->findings);
}

static void record_event(struct history_problems *all, struct history_event *e, int64_t wall_ms)
{
    history_record(all->controller->history,
                   (struct history_entry){
                       .time_ms = wall_ms, .entry_class = HISTORY_CLASS_HEALTH, .event = e });
}

static void record_change(struct history_problems *all, struct tracked *t)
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
    record_event(all, &e, t->changed_ms);
    if (t->is_open)
        end(all, t, t->changed_ms);
    else
        begin(all, t, t->changed_ms,
              now_ms(all) + 1); /* the next sweep is the first to pass it on */
}

static void record_continuation(struct history_problems *all, struct tracked *t)
{
    const struct history_set *set = history_entries(all->controller->history);
    int64_t wall_ms = env_wall_ms(all->controller->env), age_ms = wall_ms - t->recorded_ms;
    bool is_dropped = t->recorded_ms < history_set_dropped_before_ms(set);
    if (age_ms < (is_dropped ? CONTINUE_PAUSE_MS_MIN : CONTINUE_EVERY_MS)) return;
    struct history_event e = t->event;
    e.kind = slice_of_text(slice_equal_text(e.kind, "problem") ? "problem_continues"
                                                               : "finding_continues");
    record_event(all, &e, t->recorded_ms = wall_ms);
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
        if (is_present != t->is_open && t->changed_ms != 0) record_change(all, t);
        if (is_present && t->hold.is_due) record_continuation(all, t);
        t->changed_ms = is_present != t->is_open ? env_wall_ms(all->controller->env) : 0;
        t->count = 0;
        if (is_dormant(t) && !hold_down_may_continue(&t->hold, now_ms(all))) forget(all, t);
    }
    all->next_partition = 0;
    all->has_swept = true;
    all->was_degraded_otherwise = all->is_degraded_otherwise;
    all->is_degraded_otherwise = false;
    partition_holds_finish_sweep(&all->partitions, now_ms(all));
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
        note_page(all, &s);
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
        struct problem *p = &list->at[i];
        const struct tracked *t = find_listed(all, &a, kind, p);
        if (t == NULL) continue;
        const struct hold_down *h = t->is_open && can_alert(t) && is_shared(kind, p)
                                        ? partition_holds_find(&all->partitions, t->code, p->object)
                                        : NULL;
        p->since_ms = t->is_open ? t->began_ms : t->changed_ms;
        if (h != NULL && h->began_ms > t->hold.began_ms)
            p->since_ms = env_wall_ms(all->controller->env) - (now_ms(all) - h->began_ms);
        if ((t->hold.is_due || (h != NULL && h->is_due)) && can_alert(t))
            p->due_urgency = problem_alerting_of(t->code).urgency;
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
    partition_holds_close(&all->partitions);
    free(all);
}
