#include "broker/lag/lag_verdict.h"

#include <string.h>

#include "common/base/assert.h"

enum {
    /* A longer gap between observations means that this broker stalled, not the consumer. */
    STEP_MAX_MS = 20000,
    STUCK_MS = 90000, /* Kafka Connect commits once a minute */
    PACE_MAX_MS = 600000,
    ABSENT_MS = 360000, /* Kubernetes restarts a crashing consumer within five minutes */
    RECENT_COMMIT_MS = 30000,
    CLOSING_MS = 25000, /* a consumer that closes has disconnected by then */
    FETCH_STALLED_MS = 60000,
    POLL_MARGIN_MS = 30000, /* observations miss both ends of a poll timeout */
    ABANDONED_LISTED_MS = 3600000,
    BLOCKED_MS = 60000,
    OVERTAKEN_MS = 40000, /* a member may have read the records, and not committed yet */
    SKIP_LISTED_MS = 3600000,
    SAMPLE_MS = 18000,
    BEHIND_SECONDS = 30,
    STALLED_MS = 60000, /* above the default session timeout, which removes a dead member */
    REPEATS_MIN = 4,
    REPEAT_GAP_MAX_MS = 420000, /* above the default max.poll.interval.ms */
    REPEAT_LISTED_MS = 60000,
    RESTART_GAP_MAX_MS = 35000, /* cron starts a job at most once a minute */
};

enum lag_wait { LAG_WAIT_HARMLESS, LAG_WAIT_UNDECIDED, LAG_WAIT_STUCK };

/* Rates that differ by less than this share count as equal. */
static const double RATE_TOLERANCE = 0.05;
static const double FORECAST_MAX_MS = 365 * 24 * 3600e3;

static int64_t larger(int64_t a, int64_t b)
{
    return a > b ? a : b;
}

static int64_t smaller(int64_t a, int64_t b)
{
    return a < b ? a : b;
}

/* Of two forecasts, where -1 means never. */
static int64_t sooner(int64_t a_ms, int64_t b_ms)
{
    return a_ms < 0 || b_ms < 0 ? larger(a_ms, b_ms) : smaller(a_ms, b_ms);
}

/* The offsets of a mirrored topic can be arbitrarily high. */
static int64_t saturated_sum(int64_t a, int64_t b)
{
    return a + smaller(b, INT64_MAX - a);
}

static double rate_sum(double a, double b)
{
    return a < 0 || b < 0 ? -1 : a + b;
}

void lag_summary_add(struct lag_summary *sum, const struct lag_summary *part)
{
    int64_t age_ms = larger(sum->age_ms, part->age_ms);
    bool catches_up = sum->catches_up_in_ms >= 0 && part->catches_up_in_ms >= 0;
    sum->records = saturated_sum(sum->records, part->records);
    sum->is_complete &= part->is_complete;
    sum->age_ms = age_ms > 0 ? age_ms : smaller(sum->age_ms, part->age_ms);
    sum->missed_records = saturated_sum(sum->missed_records, part->missed_records);
    if (part->trend > sum->trend) sum->trend = part->trend;
    sum->written_per_second = rate_sum(sum->written_per_second, part->written_per_second);
    sum->read_per_second = rate_sum(sum->read_per_second, part->read_per_second);
    sum->catches_up_in_ms = catches_up ? larger(sum->catches_up_in_ms, part->catches_up_in_ms) : -1;
    sum->loses_records_in_ms = sooner(sum->loses_records_in_ms, part->loses_records_in_ms);
}

/* ---- partitions ---- */

/* -1 while the leader still has to tell where the owner began. */
static int64_t known_position(const struct lag_partition *p)
{
    if (p->committed_offset >= 0) return p->committed_offset;
    return p->history.age_ms >= LAG_FIRST_FETCH_MS ? p->history.position : -1;
}

struct lag_reader lag_verdict_reader(const struct lag_partition *p)
{
    const struct lag_partition_history *h = &p->history;
    const struct lag_member *m = p->owner != NULL ? p->owner : h->last_owner;
    bool is_unmoved = h->is_set && known_position(p) == h->position;
    return (struct lag_reader){ .client = m != NULL ? m->client : 0,
                                .offset = is_unmoved ? h->next_offset : known_position(p),
                                .wants_record = !is_unmoved || !h->has_record };
}

/* If the leader does not know where the owner began, only later records are certainly meant for it. */
static int64_t locate(struct lag_partition *p)
{
    struct lag_partition_history *h = &p->history;
    /* A successor without a commit can begin behind the record at which the wait began. */
    bool has_begun_later = p->committed_offset < 0 && h->has_new_owner && p->reading.began_at_end &&
                           p->reading.first_offset > h->position;
    if (has_begun_later)
        p->reading.next_offset = -1; /* the leader has searched from the old position */
    if (known_position(p) >= 0 && !has_begun_later) return known_position(p);
    h->has_first_offset = p->reading.first_offset >= 0;
    h->began_at_end = p->reading.began_at_end || !h->has_first_offset;
    return h->has_first_offset ? p->reading.first_offset : p->log->end_offset;
}

/* A single deleted offset may have been the marker after the last record that the group read. */
static int64_t records_among(const struct lag_partition_history *h, int64_t offsets)
{
    return offsets > 1 || (offsets == 1 && h->has_record) ? offsets : 0;
}

static void note_progress(struct lag_partition *p, int64_t position)
{
    struct lag_partition_history *h = &p->history;
    const struct lag_reading *r = &p->reading;
    int64_t skipped = position - h->position >= h->missing_records ? h->missing_records : 0;
    if (r->skipped_to > 0 && r->skipped_from >= h->position && r->skipped_to <= position)
        skipped = r->skipped_to - r->skipped_from > 1 ? r->skipped_to - r->skipped_from : skipped;
    if (skipped > 0) {
        h->skipped_records = saturated_sum(h->skipped_records, skipped);
        h->skipped_ago_ms = 0;
    }
    h->advanced_wall_ms = p->commit_wall_ms;
    h->pace_ms = smaller(larger(h->waited_ms, h->pace_ms * 3 / 4), PACE_MAX_MS);
    if (p->owner != NULL && position + 1 < smaller(h->end_offset, p->log->stable_offset))
        p->owner->is_busy = true;
}

static void follow_fetches(struct lag_partition *p, int64_t step_ms)
{
    struct lag_partition_history *h = &p->history;
    const struct lag_reading *r = &p->reading;
    bool has_rewound = r->rewinds > h->rewinds;
    bool has_moved = h->fetches > 0 && r->fetch_offset > h->fetch_offset && !has_rewound;
    bool waits_at_end = r->fetches != h->fetches && !has_rewound &&
                        r->fetch_offset >= smaller(h->end_offset, p->log->stable_offset);
    h->stalled_ms = has_moved || waits_at_end ? 0 : h->stalled_ms + step_ms;
    h->fetching_ms =
        has_rewound || h->stalled_ms >= FETCH_STALLED_MS ? 0 : h->fetching_ms + step_ms;
    h->fetches_on = h->waited_ms >= LAG_FIRST_FETCH_MS && (h->fetches_on || has_moved);
    if (p->owner != NULL) p->owner->fetches_on |= h->fetches_on;
    h->fetch_offset = r->fetch_offset;
    h->fetches = r->fetches;
    h->rewinds = r->rewinds;
}

static void follow_position(struct lag_partition *p, int64_t step_ms)
{
    struct lag_partition_history *h = &p->history;
    int64_t position = locate(p);
    if (h->is_set) h->age_ms += step_ms;
    p->has_advanced = h->is_set && p->committed_offset > h->position;
    if (p->has_advanced) note_progress(p, smaller(position, p->log->end_offset));
    if (!h->is_set || position != h->position) {
        h->position = h->next_offset = position;
        h->has_record = h->is_reading = h->is_stuck = h->has_new_owner = false;
        h->waited_ms = h->waiting_since_wall_ms = h->overtaken_ms = h->missing_records = 0;
        h->blocked_ms = 0;
    }
    follow_fetches(p, step_ms);
    h->is_set = true;
    h->end_offset = p->log->end_offset;
    if (p->reading.next_offset < 0) return;
    h->timestamp_ms = p->reading.timestamp_ms;
    if (h->next_offset < p->log->start_offset) return; /* it marks the first missed record */
    if (p->reading.next_offset > h->next_offset) h->blocked_ms = 0;
    h->next_offset = larger(p->reading.next_offset, position);
    h->has_record = p->reading.has_record;
}

/* A consumer that assigns its own partitions is no member, and shows only through its commits. */
static bool has_consumer(const struct lag_group *g, const struct lag_partition *p)
{
    return p->owner != NULL || (!p->is_copy && p->commit_wall_ms > g->wall_ms - RECENT_COMMIT_MS);
}

static bool has_unread_record(const struct lag_partition *p)
{
    if (p->history.next_offset < p->log->start_offset) return p->reading.has_record;
    return p->history.has_record && p->history.next_offset < p->log->end_offset;
}

static bool is_at_open_transaction(const struct lag_partition *p)
{
    return p->log->producer_id >= 0 && p->history.next_offset == p->log->stable_offset;
}

static void measure(const struct lag_group *g, struct lag_partition *p)
{
    const struct lag_partition_history *h = &p->history;
    bool is_located = p->committed_offset >= 0 || h->has_first_offset;
    int64_t from = larger(is_located ? h->position : 0, p->log->start_offset);
    p->records = larger(p->log->end_offset - from, 0);
    if (p->records == 0 || (is_located && h->next_offset >= p->log->end_offset))
        p->age_ms = 0;
    else if (is_located && is_at_open_transaction(p))
        p->age_ms = larger(p->log->transaction_age_ms, h->blocked_ms);
    else if (is_located && has_unread_record(p) && h->timestamp_ms >= 0)
        p->age_ms = larger(g->wall_ms - h->timestamp_ms, h->waited_ms);
}

static bool outlasts_poll_timeout(const struct lag_member *m, int64_t ms)
{
    return ms > (int64_t)m->poll_timeout_ms + POLL_MARGIN_MS;
}

/* Fetches alone prove nothing, because librdkafka goes on with them while its application hangs. They
 * do once the member has also outlasted its poll timeout. */
static enum lag_wait judge_overdue(const struct lag_topic *t, const struct lag_partition *p)
{
    const struct lag_partition_history *h = &p->history;
    const struct lag_member *m = p->owner;
    if (m == NULL || (m->has_committed && h->pace_ms < PACE_MAX_MS)) return LAG_WAIT_STUCK;
    if (h->stalled_ms >= FETCH_STALLED_MS) return LAG_WAIT_STUCK;
    bool is_polled = outlasts_poll_timeout(m, smaller(h->fetching_ms, h->waited_ms));
    if (t->has_commits && !m->fetches_on) return LAG_WAIT_STUCK;
    return is_polled && !t->has_commits && !p->reading.is_shared ? LAG_WAIT_HARMLESS
                                                                 : LAG_WAIT_UNDECIDED;
}

/* A library leaves the group when its application stops polling, but keeps its connections. */
static bool has_left_hanging(const struct lag_partition *p)
{
    const struct lag_partition_history *h = &p->history;
    return h->waited_ms >= LAG_LONG_WAIT_MS && h->absent_ms >= CLOSING_MS &&
           p->reading.is_connected && !p->reading.is_shared;
}

static enum lag_wait judge_consumer(const struct lag_group *g, const struct lag_topic *t,
                                    struct lag_partition *p)
{
    struct lag_partition_history *h = &p->history;
    if (!has_consumer(g, p)) return has_left_hanging(p) ? LAG_WAIT_STUCK : LAG_WAIT_HARMLESS;
    bool is_overdue = h->waited_ms >= larger(STUCK_MS, 2 * h->pace_ms);
    enum lag_wait wait = is_overdue ? judge_overdue(t, p) : LAG_WAIT_HARMLESS;
    h->is_reading = is_overdue && wait == LAG_WAIT_HARMLESS;
    if (h->is_reading) h->is_stuck = false;
    return wait;
}

/* After a restart, no broker may know whether a member without a commit began at the end. */
static bool has_unknown_start(const struct lag_partition *p)
{
    const struct lag_partition_history *h = &p->history;
    return p->owner != NULL && p->committed_offset < 0 && !h->has_first_offset &&
           h->position > p->log->start_offset && h->age_ms >= STUCK_MS &&
           !outlasts_poll_timeout(p->owner, h->fetching_ms);
}

static void judge_wait(const struct lag_group *g, const struct lag_topic *t,
                       struct lag_partition *p, int64_t step_ms)
{
    struct lag_partition_history *h = &p->history;
    /* Clients work through one partition's fetched records before they turn to the next. */
    bool awaits_turn = p->owner != NULL && p->owner->is_busy && !h->is_stuck;
    h->absent_ms = has_consumer(g, p) ? 0 : h->absent_ms + step_ms;
    bool is_stopped = h->absent_ms > (h->is_stuck ? ABANDONED_LISTED_MS : ABSENT_MS);
    if (!has_unread_record(p) || awaits_turn || is_stopped)
        h->waited_ms = h->waiting_since_wall_ms = 0;
    else if (has_consumer(g, p) && h->waiting_since_wall_ms == 0)
        h->waiting_since_wall_ms = g->wall_ms;
    else if (has_consumer(g, p) && !g->is_paused)
        h->waited_ms += step_ms;
    enum lag_wait wait = judge_consumer(g, t, p);
    h->is_stuck = h->waited_ms > 0 && (h->is_stuck || wait == LAG_WAIT_STUCK);
    p->has[LAG_STUCK] = h->is_stuck;
    p->has[LAG_UNDECIDED] = !h->is_stuck && wait == LAG_WAIT_UNDECIDED;
    /* A leader that has restarted counts the transaction's age from zero. */
    int64_t known_ms = h->blocked_ms >= BLOCKED_MS ? h->blocked_ms + step_ms : 0;
    h->blocked_ms = is_at_open_transaction(p) ? larger(known_ms, p->log->transaction_age_ms) : 0;
    p->has[LAG_BLOCKED] = has_consumer(g, p) && h->blocked_ms >= BLOCKED_MS;
}

static void judge_loss(struct lag_partition *p, int64_t step_ms)
{
    struct lag_partition_history *h = &p->history;
    int64_t missing = records_among(h, p->log->start_offset - h->next_offset);
    h->overtaken_ms = missing > 0 ? h->overtaken_ms + step_ms : 0;
    if (p->owner == NULL || h->overtaken_ms >= OVERTAKEN_MS) h->missing_records = missing;
    h->skipped_ago_ms += step_ms;
    if (h->skipped_ago_ms > SKIP_LISTED_MS) h->skipped_records = 0;
    p->has[LAG_OVERTAKEN] = h->missing_records > 0 || h->skipped_records > 0;
}

/* ---- topics ---- */

static void add_sample(struct lag_topic_history *h, struct lag_sample now)
{
    bool has_risen =
        h->samples_n > 0 && now.read > h->samples[0].read && now.records > h->samples[0].records;
    h->rises = has_risen ? h->rises + 1 : 0;
    memmove(h->samples + 1, h->samples, sizeof h->samples - sizeof now);
    h->samples[0] = now;
    if (h->samples_n < LAG_TREND_SAMPLES) h->samples_n++;
    const struct lag_sample *oldest = &h->samples[h->samples_n - 1];
    /* One late commit inflates a sample, so a finding ends only if no sample was lower. */
    bool has_grown = now.records > oldest->records;
    for (uint32_t i = 1; h->is_falling_behind && i < h->samples_n; i++)
        has_grown |= now.records > h->samples[i].records;
    if (!has_grown || now.read <= oldest->read) {
        h->records_before_growth = now.records;
        h->is_falling_behind = false;
    }
}

/* Lag rises between commits, so a running group is sampled just after one. */
static void follow_trend(const struct lag_group *g, struct lag_topic *t, bool is_running)
{
    struct lag_topic_history *h = &t->history;
    struct lag_sample now = { .at_ms = g->now_ms, .records = (double)t->summary.records };
    for (const struct lag_partition *p = t->partitions; p < t->partitions + t->partitions_n; p++) {
        now.written += (double)p->log->end_offset;
        now.read += (double)smaller(p->history.position, p->log->end_offset);
    }
    if (h->partitions_n != t->partitions_n || now.read < h->last_read ||
        now.written < h->samples[0].written)
        *h = (struct lag_topic_history){ .partitions_n = t->partitions_n };
    bool awaits_commit = is_running && t->summary.age_ms != 0 && now.read <= h->last_read;
    h->last_read = now.read;
    if (h->samples_n == 0 ||
        now.at_ms - h->samples[0].at_ms >= (awaits_commit ? STUCK_MS : SAMPLE_MS))
        add_sample(h, now);
}

static int64_t time_to_cover_ms(int64_t distance, double per_second)
{
    double ms = 1000 * (double)larger(distance, 0) / per_second;
    return ms < FORECAST_MAX_MS ? (int64_t)ms : -1;
}

static int64_t time_to_loss_ms(const struct lag_topic *t)
{
    const struct lag_summary *s = &t->summary;
    double growth = s->written_per_second - s->read_per_second;
    int64_t ms = -1;
    bool is_halted = t->has[LAG_STUCK] || t->has[LAG_BLOCKED] || s->read_per_second <= 0;
    if (s->age_ms == 0 || (s->trend != LAG_TREND_GROWING && !is_halted)) return -1;
    double aging_ms_per_second =
        growth > 0 && !is_halted ? 1000 * growth / s->written_per_second : 1000;
    if (t->retention_ms >= 0 && s->age_ms > 0)
        ms = time_to_cover_ms(t->retention_ms - s->age_ms, aging_ms_per_second);
    for (const struct lag_partition *p = t->partitions; p < t->partitions + t->partitions_n; p++) {
        if (p->log->capacity_records < 0 || p->records == 0 || growth <= 0) continue;
        double share = (double)p->records / (double)s->records;
        ms = sooner(ms, time_to_cover_ms(p->log->capacity_records - p->records, growth * share));
    }
    return ms;
}

static void forecast(struct lag_topic *t)
{
    struct lag_topic_history *h = &t->history;
    struct lag_summary *s = &t->summary;
    const struct lag_sample *newest = h->samples, *oldest = &h->samples[h->samples_n - 1];
    double seconds = (double)(newest->at_ms - oldest->at_ms) / 1000;
    ASSERT(seconds > 0);
    s->written_per_second = (newest->written - oldest->written) / seconds;
    s->read_per_second = (newest->read - oldest->read) / seconds;
    double growth = s->written_per_second - s->read_per_second;
    if (h->rises >= LAG_TREND_SAMPLES - 1 &&
        newest->records - h->records_before_growth >= BEHIND_SECONDS * s->written_per_second)
        h->is_falling_behind = true;
    double tolerance = h->is_falling_behind ? 0 : RATE_TOLERANCE * s->written_per_second;
    s->trend = LAG_TREND_STEADY;
    if (s->age_ms != 0 && growth > tolerance) s->trend = LAG_TREND_GROWING;
    bool can_catch_up = s->age_ms != 0 && !t->has[LAG_STUCK] && !t->has[LAG_BLOCKED];
    if (can_catch_up && growth < -tolerance) s->trend = LAG_TREND_SHRINKING;
    if (s->trend == LAG_TREND_SHRINKING)
        s->catches_up_in_ms = time_to_cover_ms(s->records, -growth);
    s->loses_records_in_ms = time_to_loss_ms(t);
}

static void add_partition(struct lag_topic *t, const struct lag_partition *p)
{
    struct lag_summary part;
    lag_summary_init(&part);
    part.records = larger(p->records, 0);
    part.is_complete = p->records >= 0;
    part.age_ms = p->age_ms;
    part.missed_records = saturated_sum(p->history.missing_records, p->history.skipped_records);
    part.trend = LAG_TREND_UNKNOWN;
    if (p->age_ms == 0) part.catches_up_in_ms = 0;
    lag_summary_add(&t->summary, &part);
    for (int f = 0; f < LAG_FINDINGS; f++) t->has[f] |= p->has[f];
}

/* A listener never commits, so its lag would rise however fast it reads. */
static bool may_have_listener(const struct lag_topic *t)
{
    bool is_reading = false, began_at_end = true;
    for (const struct lag_partition *p = t->partitions; p < t->partitions + t->partitions_n; p++) {
        is_reading |= p->history.is_reading;
        began_at_end &= !p->history.has_first_offset || p->history.began_at_end;
    }
    return !t->has_commits && (is_reading || began_at_end);
}

static void judge_topic(const struct lag_group *g, struct lag_topic *t, int64_t step_ms)
{
    const struct lag_summary *s = &t->summary;
    bool has_own_commits = false, is_running = false;
    for (const struct lag_partition *p = t->partitions; p < t->partitions + t->partitions_n; p++) {
        t->has_commits |= p->committed_offset >= 0;
        has_own_commits |= p->committed_offset >= 0 && !p->is_copy;
        is_running |= has_consumer(g, p);
    }
    bool may_be_listener = may_have_listener(t);
    t->summary = LAG_SUMMARY_EMPTY;
    for (struct lag_partition *p = t->partitions; p < t->partitions + t->partitions_n; p++) {
        p->records = p->age_ms = -1;
        if (p->log->end_offset >= 0) {
            /* A listener that starts at the end may never commit. */
            if (t->has_commits || !p->history.began_at_end)
                judge_wait(g, t, p, step_ms);
            else
                p->history.waited_ms = 0;
            p->has[LAG_UNDECIDED] |= has_unknown_start(p);
            if (p->committed_offset >= 0 && !p->is_copy) judge_loss(p, step_ms);
            measure(g, p);
            if (may_be_listener && p->age_ms > 0) p->age_ms = -1;
        }
        ASSERT(!p->has[LAG_STUCK] || p->records > 0);
        add_partition(t, p);
    }
    t->has[LAG_UNDECIDED] &= !t->has[LAG_STUCK];
    if (!s->is_complete) return;
    follow_trend(g, t, is_running);
    if (t->history.samples_n < 2 || (may_be_listener && s->records > 0)) return;
    forecast(t);
    if (!has_own_commits || t->has[LAG_STUCK] || t->has[LAG_BLOCKED]) return;
    bool is_near_loss = s->loses_records_in_ms >= 0 && s->loses_records_in_ms < s->age_ms / 4;
    t->has[LAG_FALLING_BEHIND] = is_running ? t->history.is_falling_behind && s->age_ms != 0
                                            : is_near_loss && !t->has[LAG_OVERTAKEN];
}

/* A partition without a leader shows no progress, so it ends no finding. */
static void carry_findings(struct lag_topic *t)
{
    uint32_t unmeasured = t->summary.is_complete ? 0 : t->history.listed;
    t->history.listed = 0;
    for (unsigned f = 0; f < LAG_FINDINGS; f++) {
        t->is_carried[f] = !t->has[f] && (unmeasured & 1U << f) != 0;
        t->has[f] |= t->is_carried[f];
        if (t->has[f] && f != LAG_UNDECIDED) t->history.listed |= 1U << f;
    }
}

bool lag_topic_is_charted(const struct lag_topic *t)
{
    return t->has_commits || t->has[LAG_STUCK] || t->summary.records == 0;
}

const struct lag_partition *lag_topic_worst(const struct lag_topic *t, enum lag_finding finding)
{
    const struct lag_partition *worst = NULL;
    for (const struct lag_partition *p = t->partitions; p < t->partitions + t->partitions_n; p++)
        if (p->has[finding] && (worst == NULL || p->records > worst->records)) worst = p;
    return worst;
}

/* ---- groups ---- */

static void judge_stall(struct lag_group *g, int64_t step_ms)
{
    struct lag_group_history *h = &g->history;
    h->waited_ms = g->awaited != NULL && g->wait_id == h->wait_id ? h->waited_ms + step_ms : 0;
    h->wait_id = g->wait_id;
    g->has[LAG_REBALANCE_STALLED] = h->waited_ms >= STALLED_MS;
}

/* A streak that is listed ends when the next repeat is clearly overdue. */
static int64_t streak_timeout_ms(const struct lag_streak *s)
{
    if (s->repeats < REPEATS_MIN) return REPEAT_GAP_MAX_MS;
    return larger(REPEAT_LISTED_MS, 3 * (s->last_ms - s->first_ms) / s->repeats);
}

/* A group is empty between the runs of a scheduled job, and between the crashes of a sole member.
 * The job makes progress, or has nothing to read. Without any commit, only the pace tells. */
static bool is_scheduled_job(const struct lag_group *g)
{
    bool has_commits = false;
    for (uint32_t i = 0; i < g->topics_n; i++) {
        const struct lag_topic *t = &g->topics[i];
        for (const struct lag_partition *p = t->partitions; p < t->partitions + t->partitions_n;
             p++) {
            if (p->has_advanced) return true;
            has_commits |= p->committed_offset >= 0;
        }
    }
    return has_commits ? g->summary.age_ms <= 0
                       : g->now_ms - g->history.streak.last_ms > RESTART_GAP_MAX_MS;
}

static void judge_repeats(struct lag_group *g, int64_t step_ms)
{
    struct lag_group_history *h = &g->history;
    struct lag_streak *s = &h->streak;
    uint32_t repeats = g->causes != NULL ? g->causes->repeats : 0;
    uint32_t rebalances = g->causes != NULL ? g->causes->rebalances : 0;
    bool was_forgotten = repeats < h->repeats || rebalances < h->rebalances;
    if (was_forgotten || s->repeats == 0 || g->now_ms - s->last_ms > streak_timeout_ms(s))
        *s = (struct lag_streak){ .first_ms = g->now_ms - step_ms };
    if (!was_forgotten && step_ms > 0) {
        s->rebalances += rebalances - h->rebalances;
        s->repeats += repeats - h->repeats;
        if (repeats > h->repeats) s->last_ms = g->now_ms;
        s->spans_runs |= g->runs > h->runs;
    }
    if (s->spans_runs && is_scheduled_job(g)) *s = (struct lag_streak){ 0 };
    h->runs = g->runs;
    h->repeats = repeats;
    h->rebalances = rebalances;
    g->has[LAG_REBALANCE_REPEATING] = s->repeats >= REPEATS_MIN;
    ASSERT(s->repeats == 0 || g->causes != NULL);
}

static void carry_rebalance(struct lag_group *g, enum lag_finding f, int64_t step_ms)
{
    struct lag_group_history *h = &g->history;
    struct lag_carry *c = f == LAG_REBALANCE_STALLED ? &h->stall : &h->repeating;
    if (g->has[f]) {
        int64_t detection_ms = c == &h->stall ? STALLED_MS : streak_timeout_ms(&h->streak);
        *c = (struct lag_carry){ .left_ms = 2 * detection_ms };
        return;
    }
    c->left_ms = c->is_inherited ? larger(c->left_ms - step_ms, 0) : 0;
    g->has[f] = g->is_carried[f] = c->left_ms > 0;
}

bool lag_group_is_pending(const struct lag_group *g)
{
    for (uint32_t i = 0; i < g->topics_n; i++)
        for (uint32_t j = 0; j < g->topics[i].partitions_n; j++)
            if (g->topics[i].partitions[j].history.waited_ms >= LAG_LONG_WAIT_MS) return true;
    return g->history.repeating.is_inherited && g->history.repeating.left_ms > 0;
}

void lag_verdict(struct lag_group *g)
{
    ASSERT(g->now_ms >= g->history.at_ms);
    int64_t step_ms = g->history.at_ms > 0 ? smaller(g->now_ms - g->history.at_ms, STEP_MAX_MS) : 0;
    g->history.at_ms = g->now_ms;
    for (uint32_t i = 0; i < g->topics_n; i++) {
        struct lag_topic *t = &g->topics[i];
        for (struct lag_partition *p = t->partitions; p < t->partitions + t->partitions_n; p++)
            if (p->log->end_offset >= 0) follow_position(p, step_ms);
    }
    g->summary = LAG_SUMMARY_EMPTY;
    for (uint32_t i = 0; i < g->topics_n; i++) {
        judge_topic(g, &g->topics[i], step_ms);
        carry_findings(&g->topics[i]);
        lag_summary_add(&g->summary, &g->topics[i].summary);
        for (int f = 0; f < LAG_FINDINGS; f++) g->has[f] |= g->topics[i].has[f];
    }
    judge_stall(g, step_ms);
    judge_repeats(g, step_ms);
    carry_rebalance(g, LAG_REBALANCE_STALLED, step_ms);
    carry_rebalance(g, LAG_REBALANCE_REPEATING, step_ms);
}
