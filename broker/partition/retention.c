#include "broker/partition/retention.h"

static bool is_too_old(const struct rlog_segment_facts *s, const struct topic_config *config,
                       int64_t now_ms)
{
    return config->retention_ms >= 0 && s->timestamp_max_ms < now_ms - config->retention_ms;
}

uint64_t retention_log_start(const struct rlog_segment_facts *segments, size_t n,
                             const struct topic_config *config, uint64_t log_start_offset,
                             uint64_t high_watermark, int64_t now_ms)
{
    uint64_t size_bytes = 0, start = log_start_offset;
    for (size_t i = 0; i < n; i++) size_bytes += segments[i].size_bytes;
    for (size_t i = 0; i + 1 < n; i++) {
        const struct rlog_segment_facts *s = &segments[i];
        size_bytes -= s->size_bytes; /* without it */
        bool has_limit = config->retention_bytes >= 0;
        bool too_big = has_limit && (int64_t)size_bytes >= config->retention_bytes;
        bool gone_already = s->offset_end <= log_start_offset;
        if (s->offset_end > high_watermark) break;
        if (!gone_already && !too_big && s->timestamp_max_ms < 0) continue; /* with the next */
        if (!gone_already && !too_big && !is_too_old(s, config, now_ms)) break;
        if (s->offset_end > start) start = s->offset_end;
    }
    return start;
}
