#include "broker/lag/lag_verdict.h"

#include "common/base/assert.h"
#include "common/base/order.h"

enum {
    /* A longer gap between observations means that this broker stalled, not the consumer. */
    STEP_MAX_MS = 20000,
    RECENT_COMMIT_MS = 60000, /* which shows that a group without members has a reader */
    OVERTAKEN_MS = 40000,     /* a member may have read the records, and not committed yet */
    POLL_MARGIN_MS = 30000,   /* for a library to notice that its application hangs, and leave */
    SKIP_LISTED_MS = 3600000,
    RATES_MIN_MS = 15000,
    RATES_MS = 90000,       /* the rates cover between one and two such periods */
    REPLY_JITTER_MS = 1000, /* which must not change the checkpoint */
};

/* Rates that differ by less than this share count as equal. */
static const double RATE_TOLERANCE = 0.05;
static const double FORECAST_MAX_MS = 365 * 24 * 3600e3;

/* Of two forecasts, where -1 means never. */
static int64_t sooner(int64_t a_ms, int64_t b_ms)
{
    return a_ms < 0 || b_ms < 0 ? max_i64(a_ms, b_ms) : min_i64(a_ms, b_ms);
}

/* The offsets of a mirrored topic can be arbitrarily high. */
static int64_t saturated_sum(int64_t a, int64_t b)
{
    return a + min_i64(b, INT64_MAX - a);
}

static double rate_sum(double a, double b)
{
    return a < 0 || b < 0 ? -1 : a + b;
}

void lag_summary_add(struct lag_summary *sum, const struct lag_summary *part)
{
    int64_t age_ms = max_i64(sum->age_ms, part->age_ms);
    bool catches_up = sum->catches_up_in_ms >= 0 && part->catches_up_in_ms >= 0;
    sum->records = saturated_sum(sum->records, part->records);
    sum->is_complete &= part->is_complete;
    sum->age_ms = age_ms > 0 ? age_ms : min_i64(sum->age_ms, part->age_ms);
    sum->missed_records = saturated_sum(sum->missed_records, part->missed_records);
    if (part->trend > sum->trend) sum->trend = part->trend;
    sum->written_per_second = rate_sum(sum->written_per_second, part->written_per_second);
    sum->read_per_second = rate_sum(sum->read_per_second, part->read_per_second);
    sum->catches_up_in_ms =
        catches_up ? max_i64(sum->catches_up_in_ms, part->catches_up_in_ms) : -1;
    sum->loses_records_in_ms = sooner(sum->loses_records_in_ms, part->loses_records_in_ms);
}

/* ---- partitions ---- */

/* What the offset would be if a failover or a restore had left no gap. */
static int64_t without_gap(const struct lag_log *log, int64_t offset)
{
    return offset - max_i64(min_i64(offset, log->gap_end_offset) - log->gap_first_offset, 0);
}

/* -1 until the leader has replied about a partition without a commit. */
static int64_t known_position(const struct lag_partition *p)
{
    if (p->committed_offset >= 0) return p->committed_offset;
    return p->history.is_set ? p->history.position : -1;
}

struct lag_reader lag_verdict_reader(const struct lag_partition *p)
{
    const struct lag_partition_history *h = &p->history;
    bool is_unmoved = h->is_set && known_position(p) == h->position;
    return (struct lag_reader){ .client = p->owner != NULL ? p->owner->client : 0,
                                .offset = is_unmoved ? h->next_offset : known_position(p),
                                .wants_record = !is_unmoved || !h->has_record,
                                .follows_fetches = p->committed_offset < 0 && !p->awaits_commit };
}

/* The leader also notes a first fetch when a client reconnects, which is after its prefetching. */
static void note_first_fetch(struct lag_partition *p)
{
    struct lag_partition_history *h = &p->history;
    int64_t first =
        p->reading.first_offset >= 0 ? p->reading.first_offset : p->reading.fetch_offset;
    if (h->is_fetched && !(h->has_new_owner && first > h->first_position)) return;
    h->first_position = first;
    h->is_fetched = true;
    h->has_new_owner = false;
}

static int64_t locate(struct lag_partition *p)
{
    struct lag_reading *r = &p->reading;
    if (p->committed_offset < 0 && r->fetches > 0 && !r->is_fetch_old) {
        note_first_fetch(p);
        if (!p->awaits_commit) return min_i64(r->fetch_offset, p->log->end_offset);
    }
    if (p->awaits_commit && p->history.is_fetched) {
        int64_t position = min_i64(p->history.first_position, p->log->end_offset);
        if (position != known_position(p)) r->next_offset = -1; /* the search began elsewhere */
        return position;
    }
    return known_position(p) >= 0 ? known_position(p) : p->log->end_offset;
}

/* A consumer whose offset is out of range may also skip the records that remain. */
static int64_t count_missed(const struct lag_partition *p, int64_t resumed_offset)
{
    const struct lag_partition_history *h = &p->history;
    int64_t offsets = without_gap(p->log, resumed_offset) - without_gap(p->log, h->next_offset);
    /* A single deleted offset may have been the marker after the last record that the group read. */
    return offsets > 1 || (offsets == 1 && h->has_record) ? offsets : 0;
}

static void note_skipped(struct lag_partition *p, int64_t position)
{
    struct lag_partition_history *h = &p->history;
    const struct lag_reading *r = &p->reading;
    int64_t skipped = position - h->position >= h->missing_records ? h->missing_records : 0;
    if (r->skipped_to > 0 && r->skipped_from >= h->position && r->skipped_to <= position)
        skipped = r->skipped_to - r->skipped_from > 1 ? r->skipped_to - r->skipped_from : skipped;
    else if (skipped > 0 && r->first_offset <= position)
        skipped = max_i64(skipped, count_missed(p, r->first_offset));
    if (skipped == 0) return;
    h->skipped_records = saturated_sum(h->skipped_records, skipped);
    h->skipped_ago_ms = 0;
}

static void follow_owner(struct lag_group *g, struct lag_partition *p)
{
    struct lag_partition_history *h = &p->history;
    if (p->owner == NULL) return;
    if (p->owner->id_hash != h->owner_hash || h->owned_wall_ms == 0) {
        h->has_new_owner |= h->owned_wall_ms != 0;
        h->owner_hash = p->owner->id_hash;
        h->owned_wall_ms = h->fed_wall_ms = g->wall_ms;
    }
    /* A member that has had no record has had nothing to commit, or to hang on. */
    if (!h->is_fetched || h->position == h->first_position) h->fed_wall_ms = g->wall_ms;
    if (!p->awaits_commit && p->committed_offset < 0 &&
        g->wall_ms - h->fed_wall_ms > (int64_t)p->owner->poll_timeout_ms + POLL_MARGIN_MS)
        g->history.never_commits = true;
}

static void follow_position(const struct lag_group *g, struct lag_partition *p)
{
    struct lag_partition_history *h = &p->history;
    int64_t position = locate(p);
    if (h->is_set && p->committed_offset > h->position)
        note_skipped(p, min_i64(position, p->log->end_offset));
    if (!h->is_set || position != h->position) {
        bool is_dated_by_commit = !h->is_set && p->committed_offset >= 0;
        h->moved_wall_ms = is_dated_by_commit ? p->commit_wall_ms : g->wall_ms;
        h->position = h->next_offset = position;
        h->is_set = true;
        h->has_record = false;
        h->overtaken_ms = h->missing_records = 0;
    }
    /* Below the log's start, next_offset marks the first missed record. */
    if (p->reading.next_offset < h->next_offset || h->next_offset < p->log->start_offset) return;
    h->next_offset = p->reading.next_offset;
    h->has_record = p->reading.has_record;
}

/* Keeps the earliest time by which the record is known to have arrived. */
static void date_record(const struct lag_group *g, struct lag_partition *p, int64_t offset)
{
    struct lag_partition_history *h = &p->history;
    const struct lag_reading *r = &p->reading;
    bool is_sampled =
        r->waited_ms >= 0 && r->sampled_offset > offset; /* not by a leader of 0.6.0 */
    int64_t wall_ms = g->wall_ms - (is_sampled ? r->waited_ms : 0);
    if (offset < h->sampled_offset && h->sampled_offset <= p->log->end_offset &&
        h->sampled_wall_ms <= wall_ms + REPLY_JITTER_MS)
        return;
    h->sampled_offset = is_sampled ? r->sampled_offset : p->log->end_offset;
    h->sampled_wall_ms = wall_ms;
    h->is_at_least = !is_sampled || r->is_at_least;
}

static void measure(const struct lag_group *g, struct lag_partition *p)
{
    const struct lag_partition_history *h = &p->history;
    const struct lag_log *log = p->log;
    struct wait_facts *w = &p->wait;
    bool is_overtaken = h->next_offset < log->start_offset;
    int64_t offset =
        max_i64(is_overtaken ? p->reading.next_offset : h->next_offset, log->start_offset);
    w->position =
        h->is_fetched && !p->awaits_commit ? WAIT_POSITION_FETCH : WAIT_POSITION_SUBSCRIPTION;
    if (p->committed_offset >= 0) w->position = WAIT_POSITION_COMMIT;
    /* A group without any commit may be stuck behind its prefetching, or may never commit. Until that
     * is known, the fetched records count as unread, but raise no finding. */
    bool is_unproven = w->position == WAIT_POSITION_FETCH && !g->history.never_commits;
    int64_t unread = is_unproven ? min_i64(h->first_position, h->position) : h->position;
    w->records = max_i64(without_gap(log, log->end_offset) -
                             without_gap(log, max_i64(unread, log->start_offset)),
                         0);
    if (without_gap(log, offset) >= without_gap(log, log->end_offset)) {
        w->waited_ms = 0;
        return;
    }
    if (offset == log->stable_offset) w->producer_id = log->producer_id;
    if (w->producer_id < 0 && !(is_overtaken ? p->reading.has_record : h->has_record))
        return; /* the leader's search has not ended */
    date_record(g, p, offset);
    w->offset = offset;
    w->waited_ms = max_i64(g->wall_ms - h->sampled_wall_ms, 1);
    w->since_ms = g->wall_ms - w->waited_ms;
    w->is_at_least = h->is_at_least;
}

static void judge_loss(const struct lag_group *g, struct lag_partition *p, int64_t step_ms)
{
    struct lag_partition_history *h = &p->history;
    const struct lag_reading *r = &p->reading;
    bool has_skipped = r->skipped_to > 0 && r->skipped_from == h->position;
    int64_t missing =
        count_missed(p, max_i64(p->log->start_offset, has_skipped ? r->skipped_to : 0));
    h->overtaken_ms = missing > 0 ? h->overtaken_ms + step_ms : 0;
    if (p->owner == NULL || has_skipped || h->overtaken_ms >= OVERTAKEN_MS)
        h->missing_records = missing;
    h->skipped_ago_ms += step_ms;
    if (h->skipped_ago_ms > SKIP_LISTED_MS) h->skipped_records = 0;
    p->wait.missed_records = saturated_sum(h->missing_records, h->skipped_records);
    p->has[LAG_OVERTAKEN] = p->wait.missed_records > 0;
    if (!p->has[LAG_OVERTAKEN] || h->lost_wall_ms == 0)
        h->lost_wall_ms = p->has[LAG_OVERTAKEN] ? g->wall_ms : 0;
}

/* ---- the rule ---- */

/* Whether a consumer that is no member has made the latest commit. */
static bool has_outside_commit(const struct lag_group *g, const struct lag_partition *p)
{
    return p->commit_wall_ms > max_i64(g->history.emptied_wall_ms, g->history.reset_wall_ms);
}

/* A group that assigns its own partitions has no members, and shows only by its commits. */
static bool has_reader(const struct lag_group *g, const struct lag_topic *t,
                       const struct lag_partition *p)
{
    if (g->has_members) return p->owner != NULL || (g->is_paused && !t->is_unsubscribed);
    return !p->is_copy && has_outside_commit(g, p) &&
           g->wall_ms - p->commit_wall_ms < RECENT_COMMIT_MS;
}

/* Within half of the limit, so that a consumer that hangs is stuck when it is first listed. */
static bool has_progress(const struct lag_group *g, const struct lag_partition *p)
{
    int64_t period_ms = p->wait.limit_ms >= 0 ? p->wait.limit_ms / 2 : RATES_MS;
    return g->wall_ms - p->history.moved_wall_ms <= period_ms || p->wait.waited_ms <= period_ms;
}

static enum wait_cause find_cause(const struct lag_group *g, const struct lag_topic *t,
                                  const struct lag_partition *p, int64_t *since_ms)
{
    if (t->is_standby) return WAIT_STANDBY;
    if (t->is_unsubscribed) return WAIT_UNSUBSCRIBED;
    if (!g->has_members && !has_reader(g, t, p)) {
        *since_ms = has_outside_commit(g, p) ? p->commit_wall_ms : g->history.emptied_wall_ms;
        if (*since_ms == 0) *since_ms = -1;
        return has_outside_commit(g, p) ? WAIT_NO_COMMIT : WAIT_NO_MEMBER;
    }
    if (p->wait.producer_id >= 0) {
        *since_ms = min_i64(g->wall_ms - p->log->transaction_age_ms, p->wait.since_ms);
        return WAIT_TRANSACTION;
    }
    if (g->is_paused || (g->rebalances.awaited != NULL && p->owner == NULL) ||
        g->history.rebalances.recent.crashes > 1 || g->history.rebalances.repeating.left_ms > 0)
        return WAIT_REBALANCE;
    if (!has_reader(g, t, p)) return WAIT_UNASSIGNED;
    if (has_progress(g, p)) return WAIT_READING;
    *since_ms = p->history.moved_wall_ms;
    return WAIT_NO_PROGRESS;
}

static void judge_wait(const struct lag_group *g, const struct lag_topic *t,
                       struct lag_partition *p)
{
    struct wait_facts *w = &p->wait;
    if (w->waited_ms <= 0) return;
    w->cause = (uint8_t)find_cause(g, t, p, &w->cause_since_ms);
    if (!wait_is_over_limit(w)) return;
    ASSERT(w->records > 0);
    if (w->cause == WAIT_TRANSACTION)
        p->has[LAG_BLOCKED] = true;
    else
        p->has[has_reader(g, t, p) && !has_progress(g, p) ? LAG_STUCK : LAG_FALLING_BEHIND] = true;
}

/* ---- topics ---- */

static int64_t time_to_cover_ms(int64_t distance, double per_second)
{
    double ms = 1000 * (double)max_i64(distance, 0) / per_second;
    return ms < FORECAST_MAX_MS ? (int64_t)ms : -1;
}

static int64_t time_to_loss_ms(const struct lag_topic *t)
{
    const struct lag_summary *s = &t->summary;
    double growth = s->written_per_second - s->read_per_second;
    int64_t ms = -1;
    bool is_halted = t->worst->wait.cause != WAIT_READING || s->read_per_second <= 0;
    if (s->age_ms == 0 || (s->trend != LAG_TREND_GROWING && !is_halted)) return -1;
    double aging_ms_per_second =
        growth > 0 && !is_halted ? 1000 * growth / s->written_per_second : 1000;
    if (t->retention_ms >= 0 && s->age_ms > 0)
        ms = time_to_cover_ms(t->retention_ms - s->age_ms, aging_ms_per_second);
    for (const struct lag_partition *p = t->partitions; p < t->partitions + t->partitions_n; p++) {
        if (p->log->capacity_records < 0 || p->wait.records == 0 || growth <= 0) continue;
        double share = (double)p->wait.records / (double)s->records;
        ms = sooner(ms,
                    time_to_cover_ms(p->log->capacity_records - p->wait.records, growth * share));
    }
    return ms;
}

static void forecast(const struct lag_group *g, struct lag_topic *t)
{
    struct lag_topic_history *h = &t->history;
    struct lag_summary *s = &t->summary;
    struct lag_sample now = { .at_ms = g->now_ms, .partitions_n = t->partitions_n };
    for (const struct lag_partition *p = t->partitions; p < t->partitions + t->partitions_n; p++) {
        now.written += (double)without_gap(p->log, p->log->end_offset);
        now.read += (double)without_gap(p->log, min_i64(p->history.position, p->log->end_offset));
    }
    if (now.partitions_n != h->newer.partitions_n || now.read < h->newer.read ||
        now.written < h->newer.written)
        h->newer = h->older = now;
    if (now.at_ms - h->newer.at_ms >= RATES_MS) {
        h->older = h->newer;
        h->newer = now;
    }
    if (now.at_ms - h->older.at_ms < RATES_MIN_MS) return;
    double seconds = (double)(now.at_ms - h->older.at_ms) / 1000;
    s->written_per_second = (now.written - h->older.written) / seconds;
    s->read_per_second = (now.read - h->older.read) / seconds;
    double growth = s->written_per_second - s->read_per_second;
    double tolerance = RATE_TOLERANCE * s->written_per_second;
    s->trend = LAG_TREND_STEADY;
    if (s->age_ms != 0 && growth > tolerance) s->trend = LAG_TREND_GROWING;
    if (t->worst->wait.cause == WAIT_READING && growth < -tolerance) {
        s->trend = LAG_TREND_SHRINKING;
        s->catches_up_in_ms = time_to_cover_ms(s->records, -growth);
    }
    s->loses_records_in_ms = time_to_loss_ms(t);
}

static void add_partition(struct lag_topic *t, const struct lag_partition *p)
{
    struct lag_summary part;
    lag_summary_init(&part);
    part.records = max_i64(p->wait.records, 0);
    part.is_complete = p->wait.records >= 0;
    part.age_ms = p->wait.waited_ms;
    part.missed_records = saturated_sum(p->history.missing_records, p->history.skipped_records);
    part.trend = LAG_TREND_UNKNOWN;
    if (part.age_ms == 0) part.catches_up_in_ms = 0;
    lag_summary_add(&t->summary, &part);
    if (t->worst == NULL || wait_is_worse(&p->wait, &t->worst->wait)) t->worst = p;
    t->has[LAG_OVERTAKEN] |= p->has[LAG_OVERTAKEN];
}

/* A partition that could not be measured ends no finding. */
static void carry_findings(struct lag_topic *t, bool is_measured)
{
    uint32_t unmeasured = is_measured ? 0 : t->history.listed;
    if (wait_is_over_limit(&t->worst->wait) || t->worst->wait.limit_ms < 0)
        unmeasured &= 1U << LAG_OVERTAKEN;
    t->history.listed = 0;
    for (unsigned f = 0; f < LAG_FINDINGS; f++) {
        t->has[f] |= t->worst->has[f];
        t->is_carried[f] = !t->has[f] && (unmeasured & 1U << f) != 0;
        t->has[f] |= t->is_carried[f];
        if (t->has[f]) t->history.listed |= 1U << f;
    }
}

static void judge_topic(struct lag_group *g, struct lag_topic *t, int64_t step_ms)
{
    bool is_measured = true;
    t->summary = LAG_SUMMARY_EMPTY;
    for (struct lag_partition *p = t->partitions; p < t->partitions + t->partitions_n; p++) {
        wait_facts_init(&p->wait);
        p->wait.partition = p->index;
        p->wait.limit_ms = t->is_standby ? -1 : t->limit_ms;
        if (p->history.leader_term != 0 &&
            (p->history.leader_term != p->leader_term || p->log->end_offset < 0))
            g->history.rebalances.leader_moved_ms = g->now_ms;
        p->history.leader_term = p->leader_term;
        /* Without a limit, a doubt raises no false alarm: what a departed member only fetched waits. */
        p->awaits_commit |= p->committed_offset < 0 && !g->has_members && t->limit_ms < 0 &&
                            !g->history.never_commits;
        follow_owner(g, p);
        if (p->log->end_offset >= 0) {
            follow_position(g, p);
            measure(g, p);
            judge_wait(g, t, p);
            if (p->committed_offset >= 0 && !p->is_copy) judge_loss(g, p, step_ms);
        }
        is_measured &= p->wait.waited_ms >= 0;
        add_partition(t, p);
    }
    carry_findings(t, is_measured);
    if (t->summary.is_complete) forecast(g, t);
    for (struct lag_partition *p = t->partitions; p < t->partitions + t->partitions_n; p++) {
        p->wait.written_per_second = t->summary.written_per_second;
        p->wait.read_per_second = t->summary.read_per_second;
    }
}

void lag_verdict(struct lag_group *g)
{
    struct lag_group_history *h = &g->history;
    ASSERT(g->now_ms >= h->at_ms);
    int64_t step_ms = h->at_ms > 0 ? min_i64(g->now_ms - h->at_ms, STEP_MAX_MS) : 0;
    h->at_ms = g->now_ms;
    if (g->has_members || h->had_members) h->emptied_wall_ms = g->has_members ? 0 : g->wall_ms;
    h->had_members = g->has_members;
    g->summary = LAG_SUMMARY_EMPTY;
    for (uint32_t i = 0; i < g->topics_n; i++) {
        judge_topic(g, &g->topics[i], step_ms);
        lag_summary_add(&g->summary, &g->topics[i].summary);
        for (int f = 0; f < LAG_FINDINGS; f++) g->has[f] |= g->topics[i].has[f];
    }
    lag_rebalances_judge(g, step_ms);
}
