#include "common/history/history_traffic.h"

#include "common/base/array.h"
#include "common/base/assert.h"

/* The leader's clock ends a sample and the brokers measure its length, so samples never fit exactly. */
enum { GAP_MS_MIN = 3000 };

void history_traffic_add(struct history_traffic *sum, struct history_traffic more)
{
    sum->produced_bytes += more.produced_bytes;
    sum->produced_records += more.produced_records;
    sum->fetched_bytes += more.fetched_bytes;
    sum->writes += more.writes;
    sum->write_us += more.write_us;
    sum->errors += more.errors;
    sum->rejections += more.rejections;
    if (more.slowest_write_us > sum->slowest_write_us)
        sum->slowest_write_us = more.slowest_write_us;
}

static int by_name(const void *a, const void *b)
{
    const struct history_topic *x = a, *y = b;
    return slice_compare(x->name, y->name);
}

static int busiest_first(const void *a, const void *b)
{
    const struct history_topic *x = a, *y = b;
    uint64_t x_bytes = x->traffic.produced_bytes + x->traffic.fetched_bytes;
    uint64_t y_bytes = y->traffic.produced_bytes + y->traffic.fetched_bytes;
    if (x_bytes == y_bytes) return by_name(a, b);
    return x_bytes > y_bytes ? -1 : 1;
}

static void add_backlog(struct history_backlog *sum, const struct history_backlog *more)
{
    sum->lag += more->lag;
    sum->waiting += more->waiting;
    sum->in_flight += more->in_flight;
    sum->sent_per_second += more->sent_per_second;
    sum->finished_per_second += more->finished_per_second;
}

static int by_group_and_topic(const void *a, const void *b)
{
    const struct history_group *x = a, *y = b;
    return slice_equal(x->id, y->id) ? slice_compare(x->topic, y->topic)
                                     : slice_compare(x->id, y->id);
}

static int furthest_behind_first(const void *a, const void *b)
{
    const struct history_group *x = a, *y = b;
    if (x->is_dormant != y->is_dormant) return x->is_dormant ? 1 : -1;
    if (x->backlog.lag > y->backlog.lag) return -1;
    return x->backlog.lag < y->backlog.lag ? 1 : by_group_and_topic(a, b);
}

static void rank_groups(struct history_group_array *groups, uint32_t max)
{
    if (groups->n == 0) return;
    qsort(groups->at, groups->n, sizeof *groups->at, by_group_and_topic);
    uint32_t n = 1;
    for (uint32_t i = 1; i < groups->n; i++) {
        if (by_group_and_topic(&groups->at[i], &groups->at[n - 1]) == 0)
            add_backlog(&groups->at[n - 1].backlog, &groups->at[i].backlog);
        else
            groups->at[n++] = groups->at[i];
    }
    qsort(groups->at, n, sizeof *groups->at, furthest_behind_first);
    groups->n = n > max ? max : n;
}

void history_traffic_rank(struct history_sample *sample, uint32_t max)
{
    rank_groups(&sample->groups, max);
    struct history_topic *topics = sample->topics.at;
    if (sample->topics.n == 0) return;
    qsort(topics, sample->topics.n, sizeof *topics, by_name);
    uint32_t n = 1;
    for (uint32_t i = 1; i < sample->topics.n; i++) {
        if (slice_equal(topics[i].name, topics[n - 1].name))
            history_traffic_add(&topics[n - 1].traffic, topics[i].traffic);
        else
            topics[n++] = topics[i];
    }
    qsort(topics, n, sizeof *topics, busiest_first);
    sample->omits_topics |= n > max;
    sample->topics.n = n > max ? max : n;
}

/* Returns false if the sample does not know the traffic that `q` selects. */
static bool select_traffic(const struct history_sample *sample,
                           const struct describe_history_request *q, struct history_traffic *sum)
{
    if (!slice_is_null(q->topic)) {
        for (uint32_t i = 0; i < sample->topics.n; i++) {
            if (!slice_equal(sample->topics.at[i].name, q->topic)) continue;
            *sum = sample->topics.at[i].traffic;
            return true;
        }
        return !sample->omits_topics && !sample->is_partial;
    }
    bool is_known = false;
    for (uint32_t i = 0; i < sample->brokers.n; i++) {
        if (q->broker_id >= 0 && sample->brokers.at[i].node_id != q->broker_id) continue;
        history_traffic_add(sum, sample->brokers.at[i].traffic);
        is_known = true;
    }
    return is_known;
}

struct charting {
    const struct describe_history_request *q;
    struct history_viewer viewer;
    ARRAY_OF(struct describe_history_point) points;
};

static bool select_backlog(const struct charting *c, const struct history_sample *sample,
                           struct history_backlog *sum)
{
    bool is_known = false;
    for (uint32_t i = 0; i < sample->groups.n; i++) {
        const struct history_group *g = &sample->groups.at[i];
        if (!slice_equal(g->id, c->q->group) ||
            !c->viewer.may_describe(c->viewer.arg, g->topic, g->id))
            continue;
        add_backlog(sum, &g->backlog);
        is_known = true;
    }
    return is_known;
}

/* Counts are those at the end of a point, and rates are averages over it. */
static void extend_backlog(struct describe_history_point *last,
                           const struct describe_history_point *next)
{
    struct history_backlog old = last->backlog, *b = &last->backlog;
    double weight =
        (double)last->duration_ms / ((double)last->duration_ms + (double)next->duration_ms);
    *b = next->backlog;
    b->sent_per_second += weight * (old.sent_per_second - b->sent_per_second);
    b->finished_per_second += weight * (old.finished_per_second - b->finished_per_second);
}

static void add_sample(void *arg, const struct history_entry *entry)
{
    struct charting *c = arg;
    struct describe_history_point point = {
        .time_ms = entry->time_ms,
        .duration_ms = entry->sample->duration_ms,
        .is_partial = entry->sample->is_partial && c->q->broker_id < 0,
    };
    bool is_known = slice_is_null(c->q->group) ? select_traffic(entry->sample, c->q, &point.traffic)
                                               : select_backlog(c, entry->sample, &point.backlog);
    if (point.time_ms > c->q->until_ms || point.duration_ms == 0 || !is_known) return;
    struct describe_history_point *last = c->points.n > 0 ? &c->points.at[c->points.n - 1] : NULL;
    ASSERT(last == NULL || last->time_ms <= point.time_ms);
    point.follows_gap =
        last == NULL || point.time_ms - last->time_ms - point.duration_ms >= GAP_MS_MIN;
    if (last == NULL || point.follows_gap || last->is_partial != point.is_partial ||
        last->time_ms / c->q->step_ms != point.time_ms / c->q->step_ms) {
        ARRAY_APPEND(&c->points, point);
        return;
    }
    last->time_ms = point.time_ms;
    extend_backlog(last, &point);
    last->duration_ms += point.duration_ms;
    history_traffic_add(&last->traffic, point.traffic);
}

bool history_traffic_points(const struct history_set *set, const struct describe_history_request *q,
                            struct history_viewer viewer, struct arena *arena,
                            struct describe_history_point_array *out)
{
    struct charting c = { .q = q, .viewer = viewer };
    if (q->step_ms > 0 && viewer.may_describe(viewer.arg, q->topic, q->group))
        history_set_each(set, HISTORY_CLASS_SAMPLE, q->from_ms, add_sample, &c);
    bool fits = describe_history_point_array_init(out, arena, (uint32_t)c.points.n);
    for (size_t i = 0; fits && i < c.points.n; i++) out->at[i] = c.points.at[i];
    ARRAY_FREE(&c.points);
    return fits;
}
