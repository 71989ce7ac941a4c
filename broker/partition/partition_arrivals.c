/* From feature level 8 on, the times at which records arrived are part of the replicated log:
 *
 * 1. At each retention check, a leader whose high watermark has moved proposes one sample of it, with
 *    the time that a majority of the voters' clocks has not passed.
 * 2. Every replica applies the sample to its series, which is a section of the state file. A new
 *    replica therefore gets the series with the log or with a snapshot.
 * 3. Records without a sample have just arrived, so nothing deletes them by age.
 *
 * The write path has no part in this. A sample is late by up to one check, and thinning adds a few
 * hundredths of its age, so a record never goes early. If only two clocks were heard and one was far
 * ahead, a later sample lowers that time again.
 *
 * A mirror's copy and a restore take no samples, and propose those of their source instead.
 *
 * Below level 8 each broker relies on its own clock and its own samples (arrivals.h), which a move of
 * the replica starts again. The first leader at level 8 proposes the samples that it has from before.
 * Later ones serve only the lag, which needs one every few seconds; the log would grow too much by that.
 *
 * Internal and staging topics have only brokers' timestamps, and need no samples. */
#include "broker/partition/partition_arrivals.h"

#include "broker/partition/arrivals.h"
#include "broker/partition/partition_impl.h"
#include "broker/partition/partition_import.h"
#include "common/base/assert.h"
#include "common/config/internal_topic.h"
#include "common/config/staging_topic.h"

static const struct arrival_series no_samples;

static bool has_level_8(const struct partition *p)
{
    return p->arrivals.committed.samples.n > 0 || shard_feature_level(p->shard) >= FEATURE_LEVEL_8;
}

static bool has_samples(const struct partition *p)
{
    struct uuid topic_id = p->spec.id.topic_id;
    return internal_topic_of(topic_id) == INTERNAL_TOPIC_NONE && !is_staging_topic(topic_id) &&
           (has_level_8(p) || p->shard->arrivals != NULL);
}

struct agreed_time partition_time(const struct partition *p, int64_t wall_ms)
{
    if (!has_level_8(p)) return (struct agreed_time){ true, wall_ms, wall_ms };
    if (p->replica == NULL) return (struct agreed_time){ .latest_ms = wall_ms };
    return replica_agreed_time(p->replica, wall_ms);
}

/* ---- looking up ---- */

const struct arrival_series *partition_own_arrivals(const struct partition *p)
{
    const struct arrival_series *s =
        p->shard->arrivals != NULL ? arrivals_of(p->shard->arrivals, p) : NULL;
    return s != NULL ? s : &no_samples;
}

static bool has_draft(const struct partition *p)
{
    return p->is_serving && p->arrivals.draft_term == p->term;
}

static const struct arrival_series *series_of(const struct partition *p)
{
    if (!has_level_8(p)) return partition_own_arrivals(p);
    return has_draft(p) ? &p->arrivals.draft : &p->arrivals.committed;
}

int64_t partition_arrived_ms(const struct partition *p, uint64_t end_offset, int64_t wall_ms)
{
    if (end_offset == 0 || !has_samples(p)) return 0;
    const struct arrival_sample *sample = arrival_series_find(series_of(p), end_offset - 1);
    return sample != NULL ? sample->wall_ms : partition_time(p, wall_ms).latest_ms;
}

uint64_t partition_arrived_before(const struct partition *p, int64_t time_ms)
{
    return has_samples(p) ? arrival_series_end_before(series_of(p), time_ms) : UINT64_MAX;
}

struct retention_age partition_retention_age(const struct partition *p, int64_t limit_ms,
                                             int64_t wall_ms)
{
    int64_t now_ms = partition_time(p, wall_ms).earliest_ms;
    return (struct retention_age){ now_ms, limit_ms >= 0
                                               ? partition_arrived_before(p, now_ms - limit_ms)
                                               : 0 };
}

void partition_date_segments(const struct partition *p, struct rlog_segment_facts *segments,
                             size_t n, int64_t wall_ms)
{
    for (struct rlog_segment_facts *s = segments; s < segments + n; s++) {
        if (s->offset_end == s->offset_base) continue;
        int64_t arrived_ms = partition_arrived_ms(p, s->offset_end, wall_ms);
        if (arrived_ms > 0 && arrived_ms > s->timestamp_max_ms) s->timestamp_max_ms = arrived_ms;
    }
}

/* This broker's own samples are finer than those in the log, but begin when it got the replica. */
int64_t partition_silent_since_ms(const struct partition *p, int64_t wall_ms)
{
    int64_t limit_ms = p->spec.config.silence_limit_ms;
    if (limit_ms == 0 || partition_check_writable(p) != STATUS_OK) return 0;
    if (p->high_watermark == 0) return -1;
    const struct arrival_sample *own =
        arrival_series_find(partition_own_arrivals(p), p->high_watermark - 1);
    int64_t since_ms = partition_arrived_ms(p, p->high_watermark, wall_ms);
    if (own != NULL && (since_ms == 0 || own->wall_ms < since_ms)) since_ms = own->wall_ms;
    return wall_ms - since_ms > limit_ms ? since_ms : 0;
}

static void add_sample(struct arrival_series *s, uint64_t end_offset, int64_t wall_ms)
{
    (void)arrival_series_add(s, (struct arrival_sample){ (int64_t)end_offset, .wall_ms = wall_ms });
}

struct buf *partition_export_arrivals(const struct partition *p, uint64_t from_offset,
                                      uint64_t end_offset, int64_t wall_ms)
{
    struct arrival_series part = { 0 };
    const struct arrival_series *all = has_samples(p) ? series_of(p) : &no_samples;
    for (size_t i = 0; i < all->samples.n; i++) {
        uint64_t offset = (uint64_t)all->samples.at[i].end_offset;
        if (offset > from_offset && offset < end_offset)
            add_sample(&part, offset, all->samples.at[i].wall_ms);
    }
    add_sample(&part, end_offset, partition_arrived_ms(p, end_offset, wall_ms));
    struct buf *bytes = arrival_series_encode(&part);
    arrival_series_close(&part);
    return bytes;
}

/* ---- step 1 ---- */

static bool may_propose(const struct partition *p)
{
    return p->is_serving && !p->is_ended && p->replica != NULL && has_level_8(p) && has_samples(p);
}

/* This broker's clock has dated them, so they are left out if it is wrong. */
static void add_samples_from_before_level_8(const struct partition *p, struct arrival_series *draft)
{
    int64_t wall_ms = env_wall_ms(p->shard->env);
    struct agreed_time time = partition_time(p, wall_ms);
    if (!time.is_known || wall_ms < time.latest_ms - CLOCK_TOLERANCE_MS) return;
    const struct arrival_series *own = partition_own_arrivals(p);
    for (size_t i = 0; i < own->samples.n; i++) {
        const struct arrival_sample *x = &own->samples.at[i];
        if (!x->is_lag_only && (uint64_t)x->end_offset <= p->high_watermark)
            add_sample(draft, (uint64_t)x->end_offset, x->wall_ms);
    }
}

static struct arrival_series *draft_of(struct partition *p)
{
    struct arrival_log *a = &p->arrivals;
    if (has_draft(p)) return &a->draft;
    arrival_series_close(&a->draft);
    for (size_t i = 0; i < a->committed.samples.n; i++)
        ARRAY_APPEND(&a->draft.samples, a->committed.samples.at[i]);
    if (a->committed.samples.n == 0) add_samples_from_before_level_8(p, &a->draft);
    a->proposed = arrival_series_last(&a->committed);
    a->draft_term = p->term;
    return &a->draft;
}

static enum status propose(struct partition *p, const struct arrival_series *news)
{
    ASSERT((uint64_t)arrival_series_last(news).end_offset <= partition_import_end(p));
    enum status s = internal_require_level_2(p); /* the state file needs its sections */
    if (s != STATUS_OK) return s;
    struct buf *samples = arrival_series_encode(news);
    struct buf *batch =
        internal_batch_arrivals(p->shard->account, buf_slice(samples), env_wall_ms(p->shard->env));
    struct proposal proposal = { .type = ENTRY_LOG_START, .piece = { batch, buf_slice(batch) } };
    s = replica_propose(p->replica, &proposal);
    proposal_forget(&proposal);
    buf_unref(batch);
    buf_unref(samples);
    if (s == STATUS_OK) p->arrivals.proposed = arrival_series_last(news);
    return s;
}

enum status partition_propose_arrivals(struct partition *p, int64_t slack_ms)
{
    if (!may_propose(p) || !has_draft(p)) return STATUS_OK;
    const struct arrival_series *draft = &p->arrivals.draft;
    struct arrival_sample last = arrival_series_last(draft), proposed = p->arrivals.proposed;
    int64_t later_ms = (int64_t)last.wall_ms - (int64_t)proposed.wall_ms;
    if (later_ms >= 0 && (last.end_offset == proposed.end_offset || later_ms < slack_ms))
        return STATUS_OK;
    struct arrival_series news = { 0 };
    for (size_t i = 0; i + 1 < draft->samples.n; i++)
        if (draft->samples.at[i].end_offset > proposed.end_offset)
            ARRAY_APPEND(&news.samples, draft->samples.at[i]);
    ARRAY_APPEND(&news.samples, last);
    enum status s = propose(p, &news);
    arrival_series_close(&news);
    return s;
}

void partition_import_arrival(struct partition *p, struct arrival_sample sample)
{
    if (!may_propose(p)) return;
    struct arrival_series *draft = draft_of(p);
    struct arrival_sample last = arrival_series_last(draft);
    uint64_t end_offset = partition_import_end(p);
    if ((uint64_t)sample.end_offset < end_offset) end_offset = (uint64_t)sample.end_offset;
    if (end_offset <= (uint64_t)last.end_offset) return;
    /* Records go in order, so those of an unknown time lose nothing by that of their predecessors. */
    add_sample(draft, end_offset, sample.wall_ms > 0 ? sample.wall_ms : last.wall_ms);
}

/* Nothing shows whether a single clock was ahead then or is behind now, and only the latter loses
 * records. */
static bool may_lower(const struct partition *p, struct arrival_sample last)
{
    struct replica_facts facts;
    replica_facts(p->replica, &facts);
    return facts.members_n > 1 || (uint64_t)last.end_offset <= p->log_start_offset;
}

void arrival_log_sample(struct partition *p, int64_t wall_ms)
{
    if (!may_propose(p) || p->high_watermark == 0) return;
    struct agreed_time time = partition_time(p, wall_ms);
    if (!time.is_known) return;
    struct arrival_series *draft = draft_of(p);
    struct arrival_sample last = arrival_series_last(draft);
    if (time.latest_ms < last.wall_ms && !may_lower(p, last)) time.latest_ms = last.wall_ms;
    if (p->high_watermark > (uint64_t)last.end_offset && partition_check_writable(p) == STATUS_OK)
        add_sample(draft, p->high_watermark, time.latest_ms);
    else if (last.wall_ms - CLOCK_TOLERANCE_MS > time.latest_ms)
        add_sample(draft, (uint64_t)last.end_offset, time.latest_ms);
    (void)partition_propose_arrivals(p, 0); /* if Raft is busy, the next check repeats it */
}

/* ---- step 2 ---- */

/* Producers expire by their timestamps, which a backfill advances by days within a second. The series
 * therefore reaches back to their expiration, whatever the retention. Returns the offset from
 * which producers are kept. */
static uint64_t keep_recent_producers(struct partition *p)
{
    const struct arrival_series *s = &p->arrivals.committed;
    int64_t expired_ms = arrival_series_last(s).wall_ms - PRODUCER_EXPIRATION_MS;
    uint64_t offset = s->samples.n > 0 ? arrival_series_end_before(s, expired_ms) : UINT64_MAX;
    producers_keep_from(p->producers, offset);
    return offset;
}

enum status arrival_log_apply(struct partition *p, struct slice samples)
{
    struct arrival_series news = { 0 };
    enum status s = arrival_series_decode(samples, &news);
    for (size_t i = 0; i < news.samples.n; i++)
        (void)arrival_series_add(&p->arrivals.committed, news.samples.at[i]);
    arrival_series_close(&news);
    uint64_t offset = keep_recent_producers(p);
    if (p->log_start_offset < offset) offset = p->log_start_offset;
    arrival_series_forget_below(&p->arrivals.committed, offset);
    arrival_series_forget_below(&p->arrivals.draft, offset);
    if (!has_draft(p)) arrival_series_close(&p->arrivals.draft);
    return s;
}

struct buf *arrival_log_save(const struct partition *p)
{
    const struct arrival_series *s = &p->arrivals.committed;
    return s->samples.n > 0 ? arrival_series_encode(s) : NULL;
}

enum status arrival_log_load(struct partition *p, struct slice section)
{
    arrival_log_close(p);
    enum status s = STATUS_OK;
    if (section.n > 0) s = arrival_series_decode(section, &p->arrivals.committed);
    (void)keep_recent_producers(p);
    return s;
}

void arrival_log_close(struct partition *p)
{
    arrival_series_close(&p->arrivals.committed);
    arrival_series_close(&p->arrivals.draft);
    p->arrivals.draft_term = 0;
}
