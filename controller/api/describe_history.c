/* DescribeHistory serves the leader's copy of the history, as far as the user may see it. */
#include <stdio.h>

#include "common/base/array.h"
#include "common/history/history.h"
#include "common/history/history_traffic.h"
#include "common/rpc/visibility.h"
#include "controller/api/admin.h"

struct match {
    struct history_entry entry;
    struct history_event event;
};

struct search {
    struct visibility viewer;
    const struct describe_history_request *q;
    ARRAY_OF(struct match) matches;
    uint32_t omitted;
};

static enum acl_operation operation_of(const struct history_event *e)
{
    if (e->permission == HISTORY_PERMISSION_DESCRIBE) return ACL_OP_DESCRIBE;
    return e->permission == HISTORY_PERMISSION_DESCRIBE_CONFIGS ? ACL_OP_DESCRIBE_CONFIGS
                                                                : ACL_OP_ALTER;
}

static bool may_describe(const void *viewer, struct slice topic, struct slice group)
{
    return visibility_allows(*(const struct visibility *)viewer, ACL_OP_DESCRIBE, topic, group);
}

static bool is_selected(const struct describe_history_request *q, const struct history_event *e)
{
    char broker[32];
    if (q->kind.n > e->kind.n || !slice_equal(q->kind, slice_of(e->kind.at, q->kind.n)))
        return false;
    if (q->includes_context && slice_is_null(e->topic) && slice_is_null(e->group)) return true;
    snprintf(broker, sizeof broker, "broker %d", q->broker_id);
    return (slice_is_null(q->topic) || slice_equal(q->topic, e->topic)) &&
           (slice_is_null(q->group) || slice_equal(q->group, e->group)) &&
           (q->broker_id < 0 || slice_equal_text(e->object, broker));
}

static int oldest_first(const void *a, const void *b)
{
    const struct match *x = a, *y = b;
    if (x->entry.time_ms != y->entry.time_ms) return x->entry.time_ms < y->entry.time_ms ? -1 : 1;
    if (x->entry.sequence != y->entry.sequence)
        return x->entry.sequence < y->entry.sequence ? -1 : 1;
    return slice_compare(x->event.object, y->event.object);
}

/* Sorts the matches, and drops those that are too old for the response. */
static void keep_newest(struct search *s)
{
    qsort(s->matches.at, s->matches.n, sizeof *s->matches.at, oldest_first);
    if (s->matches.n <= s->q->events_max) return;
    size_t dropped = s->matches.n - s->q->events_max;
    s->matches.n -= dropped;
    s->omitted += (uint32_t)dropped;
    memmove(s->matches.at, s->matches.at + dropped, s->matches.n * sizeof *s->matches.at);
}

static void consider(void *arg, const struct history_entry *entry)
{
    struct search *s = arg;
    struct history_event e = *entry->event;
    if (entry->time_ms > s->q->until_ms || !is_selected(s->q, &e) ||
        !visibility_allows(s->viewer, operation_of(&e), e.topic, e.group))
        return;
    if (e.detail.n > 0 && s->viewer.describes_all) e.message = e.detail;
    e.detail = SLICE_NULL;
    ARRAY_APPEND(&s->matches, (struct match){ *entry, e });
    if (s->matches.n / 2 > s->q->events_max) keep_newest(s);
}

/* The events point into s->matches. */
static bool add_events(struct search *s, const struct history_set *set, struct arena *arena,
                       struct describe_history_response *r)
{
    for (int c = HISTORY_CLASS_HEALTH; c <= HISTORY_CLASS_CHANGE; c++)
        history_set_each(set, (enum history_class)c, s->q->from_ms, consider, s);
    if (s->matches.n > 0) keep_newest(s);
    r->omitted_events = s->omitted;
    if (s->matches.n == 0) return true;
    if (!history_entry_array_init(&r->events, arena, (uint32_t)s->matches.n)) return false;
    for (uint32_t i = 0; i < r->events.n; i++) {
        struct match *m = &s->matches.at[i];
        r->events.at[i] = m->entry;
        r->events.at[i].sample = NULL;
        r->events.at[i].event = &m->event;
    }
    return true;
}

static void serve(struct admin_call *take_c)
{
    struct admin_outcome o = admin_admit(take_c);
    if (o.code == 0) o = admin_authorize_cluster(take_c, ACL_OP_DESCRIBE);
    struct describe_history_response r = { .error_code = o.code, .error_message = o.text };
    if (o.code != 0) {
        ADMIN_RESPOND(take_c, describe_history, &r);
        return;
    }
    struct describe_history_request q = *ADMIN_DECODED(take_c, describe_history);
    const struct history_set *set = history_entries(take_c->controller->history);
    struct search s = { .viewer = visibility_of(take_c->request), .q = &q };
    r.wall_ms = env_wall_ms(take_c->controller->env);
    if (q.from_ms < 0) q.from_ms += r.wall_ms;
    int64_t dropped_before_ms = history_set_dropped_before_ms(set);
    if (dropped_before_ms > q.from_ms) r.dropped_before_ms = dropped_before_ms;
    if (add_events(&s, set, take_c->arena, &r) &&
        history_traffic_points(set, &q, (struct history_viewer){ may_describe, &s.viewer },
                               take_c->arena, &r.points))
        ADMIN_RESPOND(take_c, describe_history, &r);
    else
        admin_over_budget(take_c);
    ARRAY_FREE(&s.matches);
}

const struct admin_api describe_history_admin_api = { .serve = serve, .is_forwarded = true };
