/* The leader of a partition feeds each subscribed queue in these steps:
 *
 * 1. If the feed group has no state here, or a mirror may still be copying it, ask its coordinator.
 * 2. Scan the log for matches (feed_scan.c). Subscriptions at nearby offsets share a scan.
 * 3. Submit the matches to the forwarder (feed_intent.c). The next scan runs meanwhile.
 * 4. Once a second, move the start offsets past the records that did not match.
 *
 * A subscription that cannot take step 3 stops scanning when its list of matches is full, and the others
 * go on without it. Nothing here is replicated: a new leader begins at the start offsets. */
#include <stdlib.h>

#include "broker/metadata/cluster_restore.h"
#include "broker/share/feed.h"
#include "common/base/order.h"
#include "common/config/internal_topic.h"

enum {
    SCANS_MAX = 4, /* at a time, so that a backlog on a slow disk leaves room for the others */
    NEAR_OFFSETS = 1024, /* a subscription waits for another that is at most so far behind */
    /* The subscriptions of a partition share so many items, which bounds its memory and its snapshots. */
    ITEMS_SHARED = 256 * LIMIT_SUBSCRIPTIONS_PER_TOPIC,
    ADVANCE_PAUSE_MS = 1000,
    RETRY_MS = 100, /* the forwarder ends a report that is not repeated within 250 ms */
    OPEN_RETRY_MS = 1000,
};

enum opening { OPENING_NEEDED, OPENING_CALLING, OPENING_DONE };

/* A period of a subscription in this partition. The offsets are as in struct feed_scan_row. */
struct stretch {
    const struct feed_period *period; /* NULL: the subscription has ended */
    int64_t first_offset, plain_offset, limit_offset;
};

struct subscriber {
    struct feed *feed;
    const struct feed_route *route;
    enum opening opening;
    struct leader_call call;
    const struct share_group_state *group; /* during a step; NULL unless it may forward */
    int64_t generation; /* of the group, for the next three; -1: they are unset */
    /* The submitted intents end at submitted_offset, and `matches` has all from there to scanned_offset. */
    int64_t submitted_offset, scanned_offset;
    ARRAY_OF(struct feed_match) matches;
    struct stretch stretch; /* at scanned_offset; all zeros if it is unknown */
    /* A failover or a forced recovery can leave the log shorter than it was at Subscribe. The period
     * with this `from` then begins at the end that the leader has found. */
    int64_t lost_from_offset, found_end_offset;
    struct feed_scan_row *row; /* while a scan runs */
    bool is_sending;
    bool has_failed_scan; /* so no other subscription depends on its next one */
    uint64_t scan_at_ms, submit_at_ms, open_at_ms; /* after a failure */
    enum forward_wait failure;                     /* of step 1 or 2 */
};

struct feed {
    struct share_partition *owner;
    struct feed_plan *plan;
    struct subscriber **subscribers; /* in the order of the plan's routes */
    struct feed_scan *scans[SCANS_MAX];
    bool is_retry[SCANS_MAX]; /* of a scan that has failed */
    uint64_t advance_at_ms;
    uint64_t noted_version; /* of the metadata in which this leader found its plan; see note_plan */
    uint64_t wake_at_ms;    /* during a step */
    struct env_deferred step;
    struct env_timer timer;
};

static const struct share_service_opts *opts_of(const struct feed *f)
{
    return &f->owner->service->opts;
}

/* Returns whether the time has come. Otherwise a step follows then. */
static bool is_due(struct feed *f, uint64_t at_ms)
{
    if (at_ms <= env_now_ms(opts_of(f)->env)) return true;
    f->wake_at_ms = min_u64(f->wake_at_ms, at_ms);
    return false;
}

static size_t items_max(const struct feed *f)
{
    return (size_t)min_u64(ITEMS_SHARED / f->plan->n, FORWARD_ITEMS_MAX);
}

static void forget_progress(struct subscriber *s)
{
    if (s->row != NULL) s->row->owner = NULL;
    s->row = NULL;
    ARRAY_FREE(&s->matches);
    s->generation = -1;
    s->is_sending = false;
}

/* ---- periods ---- */

static int32_t partition_of(const struct subscriber *s)
{
    return partition_spec(s->feed->owner->partition)->id.partition;
}

/* The period that has the offset, or else the next one. */
static struct stretch stretch_at(const struct subscriber *s, int64_t offset)
{
    int32_t partition = partition_of(s);
    struct stretch after_all = { 0 };
    for (size_t i = 0; i < s->route->periods_n; i++) {
        const struct subscription *bounds = &s->route->periods[i].bounds;
        struct stretch x = { &s->route->periods[i], subscription_first_offset(bounds, partition),
                             subscription_offset(bounds->from, partition), INT64_MAX };
        if (bounds->until.n > 0) x.limit_offset = subscription_offset(bounds->until, partition);
        if (x.plain_offset == s->lost_from_offset) x.plain_offset = s->found_end_offset;
        x.first_offset = min_i64(x.first_offset, x.plain_offset);
        if (max_i64(offset, x.first_offset) < x.limit_offset) return x;
        after_all.first_offset = x.limit_offset;
    }
    return after_all;
}

/* An ended subscription stays at its end, because this leader may not know of the next one yet. */
static void enter_period(struct subscriber *s, const struct partition_facts *facts)
{
    s->scanned_offset = max_i64(s->scanned_offset, (int64_t)facts->log_start_offset);
    if (s->scanned_offset >= s->stretch.limit_offset) s->stretch = stretch_at(s, s->scanned_offset);
    s->scanned_offset = max_i64(s->scanned_offset,
                                min_i64(s->stretch.first_offset, (int64_t)facts->high_watermark));
}

/* One intent has one form of delivery, so its matches are of one period. A match that was found before
 * this leader knew of the subscription's end goes with the last. */
static const struct feed_period *period_of_matches(const struct subscriber *s)
{
    const struct feed_route *route = s->route;
    const struct feed_period *period =
        route->periods_n > 1 ? stretch_at(s, s->matches.at[0].offset).period : NULL;
    return period != NULL ? period : &route->periods[route->periods_n - 1];
}

static void begin_generation(struct subscriber *s, const struct share_group_state *g,
                             int64_t high_watermark)
{
    const struct feed_period *last = &s->route->periods[s->route->periods_n - 1];
    int64_t from = subscription_offset(last->bounds.from, partition_of(s));
    forget_progress(s);
    s->generation = g->generation;
    s->submitted_offset = s->scanned_offset = feed_start_offset(g);
    s->stretch = (struct stretch){ 0 };
    s->lost_from_offset = from > high_watermark ? from : -1;
    s->found_end_offset = high_watermark;
}

/* ---- step 1 ---- */

static void on_opened(struct leader_call *call, enum kafka_error error, struct slice reply)
{
    struct subscriber *s = CONTAINER_OF(call, struct subscriber, call);
    s->opening = error == KAFKA_NONE ? OPENING_DONE : OPENING_NEEDED;
    s->failure = error == KAFKA_NONE ? FORWARD_WAIT_NONE : FORWARD_WAIT_FEED_GROUP_UNAVAILABLE;
    feed_step_soon(s->feed);
}

static void open_group(struct subscriber *s)
{
    const struct share_service_opts *opts = opts_of(s->feed);
    if (s->opening == OPENING_CALLING || !is_due(s->feed, s->open_at_ms)) return;
    s->open_at_ms = env_now_ms(opts->env) + OPEN_RETRY_MS;
    s->call = (struct leader_call){ .kind = LEADER_CALL_QUEUE_OPEN, .cb = on_opened };
    if (share_call_coordinator(s->feed->owner, s->route->group_id, &s->call)) {
        s->opening = OPENING_CALLING;
        return;
    }
    auto_create_topic(opts->auto_create, slice_of_text(CONSUMER_OFFSETS_TOPIC), NULL);
    (void)is_due(s->feed, s->open_at_ms);
}

static void cancel_opening(struct subscriber *s)
{
    if (s->opening == OPENING_CALLING) leader_call_cancel(&s->call);
    s->opening = OPENING_NEEDED;
}

/* Returns the group's state if the subscription may forward. */
static const struct share_group_state *prepare(struct subscriber *s,
                                               const struct partition_facts *facts)
{
    const struct share_partition *sp = s->feed->owner;
    if (s->route->is_fed_elsewhere) {
        cancel_opening(s);
        return NULL;
    }
    const struct share_group_state *g = share_state_find(&sp->state, s->route->group_id);
    enum forward_wait wait = s->route->fault != FORWARD_WAIT_NONE ? s->route->fault : s->failure;
    if (wait != FORWARD_WAIT_NONE &&
        (g == NULL || feed_start_offset(g) < (int64_t)facts->last_stable_offset))
        forwarder_report_wait(sp->partition, s->route->queue, wait);
    if (s->route->fault != FORWARD_WAIT_NONE) return NULL;
    if (g == NULL || s->opening != OPENING_DONE) {
        open_group(s);
        return NULL;
    }
    if (s->generation != g->generation) begin_generation(s, g, (int64_t)facts->high_watermark);
    if (s->row == NULL) enter_period(s, facts);
    return g;
}

/* ---- step 2 ---- */

static void take_row(struct subscriber *s, const struct feed_scan *scan, struct feed_scan_row *row)
{
    struct env *env = opts_of(s->feed)->env;
    s->row = NULL;
    s->scanned_offset = row->end_offset;
    for (size_t i = 0; i < row->matches.n; i++) ARRAY_APPEND(&s->matches, row->matches.at[i]);
    subscription_findings_note_unreadable(s->feed->owner, s->route->queue, row->unreadable,
                                          row->first_unreadable_offset);
    /* The subscriptions behind the failure try again without the one that is at it. */
    bool has_failed = row->end_offset == scan->first_offset;
    s->failure =
        has_failed && s->has_failed_scan ? FORWARD_WAIT_SOURCE_UNREADABLE : FORWARD_WAIT_NONE;
    s->has_failed_scan = has_failed;
    if (has_failed) s->scan_at_ms = env_now_ms(env) + RETRY_MS;
}

static void on_scanned(struct feed_scan *scan, void *feed)
{
    struct feed *f = feed;
    for (size_t i = 0; i < SCANS_MAX; i++)
        if (f->scans[i] == scan) f->scans[i] = NULL;
    for (struct feed_scan_row *row = scan->rows; row < scan->rows + scan->n; row++)
        if (row->owner != NULL) take_row(row->owner, scan, row);
    feed_step_soon(f);
}

/* It waits for a scan that runs nearby, and so joins those subscriptions. */
static bool wants_scan(const struct subscriber *s, int64_t end_offset)
{
    struct feed *f = s->feed;
    if (s->group == NULL || s->row != NULL ||
        s->scanned_offset >= min_i64(end_offset, s->stretch.limit_offset) ||
        s->matches.n > items_max(f) / 2 ||
        (s->matches.n > 0 && period_of_matches(s) != s->stretch.period) ||
        !is_due(f, s->scan_at_ms))
        return false;
    for (size_t i = 0; i < SCANS_MAX; i++)
        if (f->scans[i] != NULL && !f->is_retry[i] && !s->has_failed_scan &&
            llabs(f->scans[i]->first_offset - s->scanned_offset) <= NEAR_OFFSETS)
            return false;
    return true;
}

static bool may_share_scan(const struct subscriber *s, const struct subscriber *foremost)
{
    if (s->has_failed_scan || foremost->has_failed_scan)
        return s->scanned_offset == foremost->scanned_offset;
    return s->scanned_offset >= foremost->scanned_offset - NEAR_OFFSETS;
}

/* Serves the subscription that is furthest ahead. Returns false if none wants a scan. */
static bool start_scan(struct feed *f, size_t slot, int64_t end_offset)
{
    const struct subscriber *foremost = NULL;
    for (size_t i = 0; i < f->plan->n; i++) {
        const struct subscriber *s = f->subscribers[i];
        if ((foremost == NULL || s->scanned_offset > foremost->scanned_offset) &&
            wants_scan(s, end_offset))
            foremost = s;
    }
    if (foremost == NULL) return false;
    struct feed_scan *scan = feed_scan_new(f->plan);
    scan->first_offset = foremost->scanned_offset;
    for (size_t i = 0; i < f->plan->n; i++) {
        struct subscriber *s = f->subscribers[i];
        if (!may_share_scan(s, foremost) || !wants_scan(s, end_offset)) continue;
        s->row = &scan->rows[scan->n++];
        *s->row =
            (struct feed_scan_row){ .filter = s->stretch.period->filter,
                                    .first_offset = s->scanned_offset,
                                    .limit_offset = min_i64(end_offset, s->stretch.limit_offset),
                                    .plain_offset = s->stretch.plain_offset,
                                    .matches_max = items_max(f) - s->matches.n,
                                    .owner = s };
        scan->first_offset = min_i64(scan->first_offset, s->scanned_offset);
    }
    feed_scan_start(scan, f->owner, on_scanned, f);
    f->scans[slot] = scan;
    f->is_retry[slot] = foremost->has_failed_scan;
    return true;
}

/* ---- step 3 ---- */

static struct buf *encode_context(const struct subscriber *s)
{
    const struct topic_role *role = &partition_spec(s->feed->owner->partition)->config.role;
    const struct feed_period *period = period_of_matches(s);
    struct feed_intent context = {
        .format = FEED_FORMAT,
        .group_id = s->route->group_id,
        .generation = s->generation,
        .first_offset = s->submitted_offset,
        .end_offset = s->scanned_offset,
        .queue_id = s->route->queue_id,
        .metadata_version = cluster_version(opts_of(s->feed)->cluster),
        .delay_ms = s->route->delay_ms,
        .is_raw = period->is_raw,
        .is_fifo_topic = role->kind == TOPIC_SNS && role->deduplicates,
        .is_fifo_queue = s->route->is_fifo_queue,
        .topic_arn = period->topic_arn,
    };
    struct writer w;
    writer_init(&w, NULL);
    feed_intent_encode(&w, 0, &context);
    return writer_finish_buf(&w);
}

static void submit(struct subscriber *s)
{
    struct feed *f = s->feed;
    if (s->is_sending || s->matches.n == 0 || !is_due(f, s->submit_at_ms)) return;
    size_t n = s->matches.n;
    struct buf *context = encode_context(s);
    struct forward_intent intent = { .source = EXTENSION_SHARE,
                                     .target = s->route->target,
                                     .context = buf_slice(context),
                                     .items = calloc(n, sizeof *intent.items),
                                     .n = (uint32_t)n };
    ASSERT(intent.items != NULL);
    for (size_t i = 0; i < n; i++)
        intent.items[i] = (struct forward_item){ .offset = (uint64_t)s->matches.at[i].offset,
                                                 .kind = (uint8_t)s->matches.at[i].kind };
    s->is_sending = !feed_has_other_intent(f->owner, s->route->queue, intent.target) &&
                    forwarder_submit(f->owner->partition, &intent);
    free(intent.items);
    buf_unref(context);
    if (!s->is_sending) {
        s->submit_at_ms = env_now_ms(opts_of(f)->env) + RETRY_MS;
        (void)is_due(f, s->submit_at_ms);
        return;
    }
    s->submitted_offset = s->scanned_offset;
    ARRAY_FREE(&s->matches);
}

void feed_note_intent(struct feed *feed, struct uuid queue_id, enum feed_intent_end how)
{
    if (feed == NULL) return;
    const struct feed_plan *plan = feed->plan;
    const struct feed_route *route =
        bsearch(&queue_id, plan->routes, plan->n, sizeof *plan->routes, order_uuids);
    if (route == NULL) return;
    struct subscriber *s = feed->subscribers[route - plan->routes];
    s->is_sending = false;
    s->submit_at_ms = 0;
    if (how == FEED_INTENT_DROPPED) forget_progress(s);
}

/* ---- step 4 ---- */

/* Every match below it has been submitted. */
static int64_t first_unsubmitted_offset(const struct subscriber *s)
{
    return s->matches.n > 0 ? s->matches.at[0].offset : s->scanned_offset;
}

static bool can_advance(const struct subscriber *s)
{
    return s->group != NULL && feed_start_offset(s->group) >= s->submitted_offset &&
           feed_start_offset(s->group) < first_unsubmitted_offset(s);
}

static void advance(struct feed *f)
{
    size_t i = 0;
    while (i < f->plan->n && !can_advance(f->subscribers[i])) i++;
    if (i == f->plan->n || !is_due(f, f->advance_at_ms)) return;
    f->advance_at_ms = env_now_ms(opts_of(f)->env) + ADVANCE_PAUSE_MS;
    for (; i < f->plan->n; i++) {
        const struct subscriber *s = f->subscribers[i];
        if (can_advance(s))
            share_writer_update(&f->owner->writer, s->route->group_id, s->generation,
                                feed_range_below(first_unsubmitted_offset(s)));
    }
}

/* ---- stepping ---- */

static void on_timer(struct env_timer *t)
{
    feed_step(CONTAINER_OF(t, struct feed, timer));
}

static void on_step(struct env_deferred *d)
{
    feed_step(CONTAINER_OF(d, struct feed, step));
}

void feed_step_soon(struct feed *feed)
{
    if (feed != NULL) env_defer(opts_of(feed)->env, &feed->step, on_step);
}

/* A leader with older metadata than its predecessor could pass records under an outdated filter. */
static bool may_forward(const struct feed *f)
{
    const struct share_partition *sp = f->owner;
    const struct cluster *cluster = opts_of(f)->cluster;
    return cluster_version(cluster) >= sp->state.metadata_version &&
           !cluster_restores_progress(cluster, f->plan->topic_id) &&
           !share_awaits_progress(sp->service, sp->partition);
}

static void step_subscribers(struct feed *f)
{
    struct partition_facts facts;
    partition_facts(f->owner->partition, &facts);
    if (facts.is_closing_committed) return;
    for (size_t i = 0; i < f->plan->n; i++) {
        struct subscriber *s = f->subscribers[i];
        s->group = prepare(s, &facts);
        if (s->group != NULL) submit(s);
    }
    for (size_t i = 0; i < SCANS_MAX; i++)
        if (f->scans[i] == NULL && !start_scan(f, i, (int64_t)facts.last_stable_offset)) break;
    advance(f);
}

void feed_step(struct feed *feed)
{
    if (feed == NULL) return;
    struct env *env = opts_of(feed)->env;
    env_defer_cancel(&feed->step);
    env_timer_stop(env, &feed->timer);
    feed->wake_at_ms = UINT64_MAX;
    if (may_forward(feed))
        step_subscribers(feed);
    else
        feed->wake_at_ms = env_now_ms(env) + OPEN_RETRY_MS;
    if (feed->wake_at_ms != UINT64_MAX)
        env_timer_start(env, &feed->timer, feed->wake_at_ms - env_now_ms(env), on_timer);
}

/* ---- following the metadata ---- */

static struct subscriber *subscriber_new(struct feed *f)
{
    bool was_mirrored = partition_extension(f->owner->partition, EXTENSION_MIRROR) != NULL;
    struct subscriber *s = malloc(sizeof *s);
    ASSERT(s != NULL);
    *s = (struct subscriber){ .feed = f,
                              .opening = was_mirrored ? OPENING_NEEDED : OPENING_DONE,
                              .generation = -1 };
    return s;
}

static void subscriber_free(struct subscriber *take_s)
{
    cancel_opening(take_s);
    forget_progress(take_s);
    free(take_s);
}

/* Keeps a successor with older metadata from forwarding, also if no other entry follows the change. A
 * subscription without state needs no note, because the entry that creates its state is one. */
static void note_plan(struct feed *f)
{
    struct share_partition *sp = f->owner;
    uint64_t version = cluster_version(opts_of(f)->cluster);
    if (version <= sp->state.metadata_version || !may_forward(f)) return;
    for (const struct feed_route *r = f->plan->routes; r < f->plan->routes + f->plan->n; r++) {
        const struct share_group_state *g = share_state_find(&sp->state, r->group_id);
        if (g == NULL || r->is_fed_elsewhere) continue;
        share_writer_note_metadata(&sp->writer, r->group_id, g->generation);
        f->noted_version = version;
        return;
    }
}

bool feed_has_noted_plan(const struct feed *feed)
{
    return feed == NULL || feed->owner->state.metadata_version >= feed->noted_version;
}

/* A subscription that stays keeps its progress, so a change applies from its next scan on. The
 * controller responds to the change only afterwards. */
static void change_plan(struct feed *f, struct feed_plan *take_plan)
{
    struct subscriber **kept = (struct subscriber **)calloc(take_plan->n, sizeof *kept);
    ASSERT(kept != NULL);
    for (size_t i = 0; f->plan != NULL && i < f->plan->n; i++) {
        const struct feed_route *route = bsearch(&f->plan->routes[i], take_plan->routes,
                                                 take_plan->n, sizeof *route, order_uuids);
        if (route != NULL)
            kept[route - take_plan->routes] = f->subscribers[i];
        else
            subscriber_free(f->subscribers[i]);
    }
    for (size_t i = 0; i < take_plan->n; i++) {
        if (kept[i] == NULL) kept[i] = subscriber_new(f);
        kept[i]->route = &take_plan->routes[i];
        kept[i]->stretch = (struct stretch){ 0 };
    }
    f->advance_at_ms = 0; /* the controller may be waiting for the end of a period */
    free((void *)f->subscribers);
    feed_plan_unref(f->plan);
    f->subscribers = kept;
    f->plan = take_plan;
    note_plan(f);
}

void feed_free(struct feed *take_feed)
{
    if (take_feed == NULL) return;
    for (size_t i = 0; i < take_feed->plan->n; i++) subscriber_free(take_feed->subscribers[i]);
    for (size_t i = 0; i < SCANS_MAX; i++)
        if (take_feed->scans[i] != NULL) feed_scan_cancel(take_feed->scans[i]);
    env_defer_cancel(&take_feed->step);
    env_timer_stop(opts_of(take_feed)->env, &take_feed->timer);
    list_remove(&take_feed->owner->feeding_node);
    take_feed->owner->feed = NULL;
    feed_plan_unref(take_feed->plan);
    free((void *)take_feed->subscribers);
    free(take_feed);
}

void feed_follow_metadata(struct share_partition *sp)
{
    ASSERT(share_partition_leads(sp));
    struct feed_plan *plan = feed_plan_get(sp->service, partition_spec(sp->partition)->id.topic_id);
    if (plan == NULL) {
        feed_free(sp->feed);
        return;
    }
    if (sp->feed == NULL) {
        sp->feed = calloc(1, sizeof *sp->feed);
        ASSERT(sp->feed != NULL);
        sp->feed->owner = sp;
        list_push_back(&sp->service->feeding, &sp->feeding_node);
    }
    if (plan != sp->feed->plan)
        change_plan(sp->feed, plan);
    else
        feed_plan_unref(plan);
    feed_step_soon(sp->feed);
}
