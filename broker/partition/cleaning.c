/* Decides what a partition's log needs compacted or purged.
 *
 * The index header of a compacted segment holds its earliest delete horizon, so an expired
 * tombstone triggers a run even after a restart. Segments that version 0.1.0 compacted lack that
 * field, and are rewritten once. An expired tombstone stays while it is the log's last record,
 * or is followed in its segment only by its commit marker. The segment's horizon is then
 * DELETE_HORIZON_AT_NEXT_RECORD, and the next record triggers the run that removes it. */
#include "broker/partition/cleaning.h"

/* Bytes of the first n segments, and of those among them that hold something new. */
struct share {
    uint64_t all_bytes, dirty_bytes;
    const struct rlog_segment_facts *first_dirty;
};

static struct share share_of(const struct cleaning_log *log, size_t n)
{
    struct share s = { .all_bytes = 0 };
    for (size_t i = 0; i < n; i++) {
        s.all_bytes += log->segments[i].size_bytes;
        if (log->segments[i].offset_end <= log->clean_offset) continue;
        s.dirty_bytes += log->segments[i].size_bytes;
        if (s.first_dirty == NULL) s.first_dirty = &log->segments[i];
    }
    return s;
}

static double ratio_of(const struct share *s)
{
    return s->all_bytes == 0 ? 0 : (double)s->dirty_bytes / (double)s->all_bytes;
}

/* What is stable, no longer written to, and old enough: min.compaction.lag.ms. */
static size_t compactable(const struct cleaning_log *log, const struct topic_config *config,
                          int64_t now_ms)
{
    size_t n = 0;
    for (; n + 1 < log->n; n++) {
        const struct rlog_segment_facts *s = &log->segments[n];
        bool is_young = config->min_compaction_lag_ms > 0 &&
                        s->timestamp_max_ms > now_ms - config->min_compaction_lag_ms;
        if (s->offset_end > log->last_stable_offset || is_young) break;
    }
    return n;
}

/* Whether the oldest dirty record is past max.compaction.lag.ms. If its timestamp is unknown, the
 * newest record before it stands in. A missing or future timestamp counts as late, because compacting
 * early is harmless. */
static bool is_late(const struct cleaning_log *log, const struct share *s,
                    const struct topic_config *config, int64_t now_ms)
{
    if (s->first_dirty == NULL || config->max_compaction_lag_ms == INT64_MAX) return false;
    int64_t oldest_ms = s->first_dirty->timestamp_first_ms;
    if (oldest_ms < 0 && s->first_dirty > log->segments)
        oldest_ms = s->first_dirty[-1].timestamp_max_ms;
    return oldest_ms < 0 || oldest_ms > now_ms ||
           oldest_ms < now_ms - config->max_compaction_lag_ms;
}

static bool is_due(const struct share *s, bool late, const struct topic_config *config)
{
    return s->dirty_bytes > 0 && (late || ratio_of(s) > config->min_cleanable_dirty_ratio);
}

/* The index after the last of the first n segments that has records. Segments that hold only padding
 * must not ask for more of it. */
static uint64_t records_end_index(const struct cleaning_log *log, size_t n)
{
    while (n > 0 && log->segments[n - 1].offset_end == log->segments[n - 1].offset_base) n--;
    return n > 0 ? log->segments[n - 1].last_index + 1 : 0;
}

static bool has_expired_tombstone(const struct cleaning_log *log,
                                  const struct rlog_segment_facts *s, int64_t now_ms)
{
    if (s->delete_horizon_ms == DELETE_HORIZON_AT_NEXT_RECORD)
        return s->offset_end < log->last_stable_offset;
    return s->delete_horizon_ms < now_ms;
}

/* The index after the compacted segments if one has an expired tombstone, else 0. */
static uint64_t expired_tombstones_below(const struct cleaning_log *log, int64_t now_ms)
{
    size_t n = 0;
    bool has_expired = false;
    for (; n < log->n && log->segments[n].is_compacted; n++)
        has_expired |= has_expired_tombstone(log, &log->segments[n], now_ms);
    return has_expired && log->below_index != 0 ? log->segments[n - 1].last_index + 1 : 0;
}

static struct cleaning plan_compaction(const struct cleaning_log *log,
                                       const struct topic_config *config, int64_t now_ms)
{
    struct cleaning plan = { .below_index = 0 };
    size_t could = compactable(log, config, now_ms), may = 0;
    while (may < could && log->segments[may].last_index < log->below_index) may++;
    struct share now = share_of(log, may), later = share_of(log, could);
    bool late = is_late(log, &later, config, now_ms);
    plan.dirty_ratio = ratio_of(&now);
    plan.is_late = late;
    for (size_t i = 0; i < log->n && log->segments[i].is_compacted; i++)
        plan.has_tombstones |= log->segments[i].delete_horizon_ms != INT64_MAX;
    if (is_due(&now, late, config)) {
        plan.below_index = log->segments[may - 1].last_index + 1;
        return plan;
    }
    if (is_due(&later, late, config)) plan.release_index = records_end_index(log, could);
    plan.below_index = expired_tombstones_below(log, now_ms);
    plan.is_late |= plan.below_index != 0;
    return plan;
}

/* ---- queues ---- */

enum { QUEUE_GAIN_MIN_BYTES = 1 << 20, LOW_DISK_DIVISOR = 8 };

uint64_t cleaning_queue_gain_min_bytes(const struct topic_config *config, bool is_disk_low)
{
    int64_t bytes = QUEUE_GAIN_MIN_BYTES;
    if (config->segment_bytes / 2 < bytes) bytes = config->segment_bytes / 2;
    if (config->retention_bytes >= 0 && config->retention_bytes / 4 < bytes)
        bytes = config->retention_bytes / 4;
    return 1 + (uint64_t)bytes / (is_disk_low ? LOW_DISK_DIVISOR : 1);
}

static uint64_t record_bytes(const struct rlog_segment_facts *s)
{
    uint64_t other_bytes = s->barrier_bytes + s->state_bytes;
    return s->offset_end > s->offset_base && s->size_bytes > other_bytes
               ? s->size_bytes - other_bytes
               : 0;
}

static uint64_t erased_from(const struct rlog_segment_facts *s, const struct offset_set *erased)
{
    return s->is_compacted ? offset_set_count(erased, s->offset_base, s->offset_end) : 0;
}

static uint64_t share_of_records(const struct rlog_segment_facts *s,
                                 const struct offset_set *erased, uint64_t records)
{
    uint64_t held = s->offset_end - s->offset_base - erased_from(s, erased);
    if (records == 0 || held == 0) return 0;
    if (records >= held) return record_bytes(s);
    return (uint64_t)((double)record_bytes(s) * (double)records / (double)held);
}

uint64_t cleaning_bytes_of(const struct rlog_segment_facts *s, const struct offset_set *erased,
                           const struct offset_set *offsets)
{
    return share_of_records(s, erased, offset_set_count(offsets, s->offset_base, s->offset_end));
}

/* The run that gains the most beyond what it copies. It reads every compacted segment, so it cannot
 * end among those. Copying no more than it gains bounds the extra writes by those of the producers. */
size_t cleaning_queue_segments(const struct cleaning_log *log, const struct topic_config *config)
{
    uint64_t gain = 0, copied = 0, best_profit = 0;
    uint64_t gain_min = cleaning_queue_gain_min_bytes(config, log->is_disk_low);
    size_t best = 0;
    for (size_t i = 0; i < log->n && log->segments[i].offset_end <= log->last_stable_offset; i++) {
        const struct rlog_segment_facts *s = &log->segments[i];
        uint64_t left = s->offset_end - s->offset_base -
                        offset_set_count(log->discarded, s->offset_base, s->offset_end);
        uint64_t left_bytes = share_of_records(s, log->erased, left);
        gain += s->state_bytes + record_bytes(s) - left_bytes;
        copied += left_bytes;
        uint64_t cost = copied / (log->is_disk_low ? LOW_DISK_DIVISOR : 1);
        if (i + 1 < log->n && log->segments[i + 1].is_compacted) continue;
        if (gain < gain_min || gain <= cost + best_profit) continue;
        best_profit = gain - cost;
        best = i + 1;
    }
    return best;
}

static struct cleaning plan_queue(const struct cleaning_log *log, const struct topic_config *config)
{
    struct cleaning_log part = *log;
    part.n--;
    size_t wanted = cleaning_queue_segments(&part, config);
    if (wanted == 0) return (struct cleaning){ .below_index = 0 };
    struct cleaning plan = { .is_late = true, .discarded = log->discarded };
    part.n = wanted;
    while (part.n > 0 && log->segments[part.n - 1].last_index >= log->below_index) part.n--;
    if (part.n < wanted) plan.release_index = log->segments[wanted - 1].last_index + 1;
    size_t now = cleaning_queue_segments(&part, config);
    if (now > 0) plan.below_index = log->segments[now - 1].last_index + 1;
    return plan;
}

/* The finished segment with offsets on both sides of the purge offset, or NULL. */
static const struct rlog_segment_facts *segment_to_purge(const struct cleaning_log *log)
{
    for (size_t i = 0; i + 1 < log->n && log->segments[i].offset_base < log->purge_offset; i++)
        if (log->segments[i].offset_end > log->purge_offset) return &log->segments[i];
    return NULL;
}

struct cleaning cleaning_plan(const struct cleaning_log *log, const struct topic_config *config,
                              int64_t now_ms)
{
    const struct rlog_segment_facts *purged = segment_to_purge(log);
    if (purged != NULL && purged->offset_end > log->last_stable_offset) purged = NULL;
    if (purged != NULL && purged->last_index < log->below_index)
        return (struct cleaning){ .below_index = purged->last_index + 1,
                                  .is_late = true,
                                  .purge_offset = log->purge_offset,
                                  .discarded = log->discarded };
    struct cleaning plan = { .below_index = 0 };
    if (config->is_compacted && !config->is_retention_paused)
        plan = plan_compaction(log, config, now_ms);
    if (log->discarded != NULL) plan = plan_queue(log, config);
    if (purged != NULL && purged->last_index >= plan.release_index)
        plan.release_index = purged->last_index + 1;
    return plan;
}
