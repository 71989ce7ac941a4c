#include "broker/partition/retention.h"

/* The log start offset of a busy partition is always inside some follower's segment. The rate bounds
 * what purges add to its writes: about 256 kB a second, so that a full segment of 1 GiB waits 69 minutes. */
enum { PURGE_SMALL_BYTES = 16 << 20, PURGE_BYTES_PER_MS = 256 };

static bool is_too_old(const struct rlog_segment_facts *s, const struct topic_config *config,
                       int64_t now_ms)
{
    return config->retention_ms >= 0 && s->timestamp_max_ms < now_ms - config->retention_ms;
}

/* Padding does not count, or dropping one segment would push the next one over retention.bytes. */
uint64_t retention_segment_bytes(const struct rlog_segment_facts *s)
{
    return s->size_bytes > s->barrier_bytes ? s->size_bytes - s->barrier_bytes : 0;
}

uint64_t retention_log_start(const struct rlog_segment_facts *segments, size_t n,
                             const struct topic_config *config, uint64_t log_start_offset,
                             uint64_t last_stable_offset, struct retention_age age)
{
    uint64_t size_bytes = 0, start = log_start_offset;
    for (size_t i = 0; i < n; i++) size_bytes += retention_segment_bytes(&segments[i]);
    for (size_t i = 0; i + 1 < n; i++) {
        const struct rlog_segment_facts *s = &segments[i];
        size_bytes -= retention_segment_bytes(s); /* without it */
        bool has_limit = config->retention_bytes >= 0;
        bool too_big = has_limit && (int64_t)size_bytes >= config->retention_bytes;
        bool gone_already = s->offset_end <= log_start_offset;
        if (s->offset_end > last_stable_offset) break;
        if (!gone_already && !too_big && s->timestamp_max_ms < 0) continue; /* with the next */
        if (!gone_already && !too_big && !is_too_old(s, config, age.now_ms)) break;
        if (!gone_already && !too_big && s->offset_end > age.arrived_offset)
            return age.arrived_offset > start ? age.arrived_offset : start;
        if (s->offset_end > start) start = s->offset_end;
    }
    return start;
}

/* The topic's settings with its local limits in the place of the total ones. */
static struct topic_config local_limits(const struct topic_config *config)
{
    struct topic_config local = *config;
    bool applies = config->is_tiered && !config->is_compacted && !config->is_upload_disabled;
    local.retention_ms = applies ? config->local_retention_ms : -1;
    local.retention_bytes = applies ? config->local_retention_bytes : -1;
    return local;
}

uint64_t retention_local_start(const struct rlog_segment_facts *segments, size_t n,
                               const struct topic_config *config, uint64_t local_start_offset,
                               uint64_t end_offset, struct retention_age age)
{
    struct topic_config local = local_limits(config);
    /* A new leader may read the recent ids, and sends wait for that. */
    for (size_t i = 0; config->role.deduplicates && i < n; i++)
        if (segments[i].timestamp_max_ms >= age.now_ms - DEDUP_RETAINED_MS &&
            segments[i].offset_base < end_offset)
            end_offset = segments[i].offset_base;
    return retention_log_start(segments, n, &local, local_start_offset, end_offset, age);
}

bool retention_exceeds_local(const struct rlog_segment_facts *active,
                             const struct topic_config *config, int64_t now_ms)
{
    struct topic_config local = local_limits(config);
    return (local.retention_bytes >= 0 &&
            (int64_t)retention_segment_bytes(active) > local.retention_bytes) ||
           (active->timestamp_max_ms >= 0 && is_too_old(active, &local, now_ms));
}

int64_t retention_period_ms(const struct topic_config *config)
{
    int64_t ms = config->role.has_period ? config->role.period_ms : config->retention_ms;
    if (!config->is_deleted || ms < 0) return 0;
    return ms >= 4 ? ms / 4 : 1;
}

int64_t retention_roll_age_ms(const struct topic_config *config)
{
    int64_t age_ms = config->segment_ms, period_ms = retention_period_ms(config);
    if (period_ms != 0 && period_ms < age_ms) age_ms = period_ms;
    int64_t local_ms = local_limits(config).retention_ms;
    if (local_ms >= 0 && local_ms / 4 < age_ms) age_ms = local_ms >= 4 ? local_ms / 4 : 1;
    if (config->is_compacted && config->max_compaction_lag_ms < age_ms)
        age_ms = config->max_compaction_lag_ms;
    return age_ms;
}

bool retention_purge_is_due(const struct rlog_segment_facts *segment,
                            const struct topic_config *config, uint64_t waited_ms, int64_t now_ms)
{
    if (segment->size_bytes <= PURGE_SMALL_BYTES) return true;
    if (config->is_deleted && !config->has_queue_retention && config->retention_ms >= 0 &&
        segment->timestamp_max_ms < now_ms - (config->retention_ms - config->retention_ms / 10))
        return false;
    return waited_ms >= (segment->size_bytes - PURGE_SMALL_BYTES) / PURGE_BYTES_PER_MS;
}
