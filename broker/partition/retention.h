/* retention -- where a partition's log start should be. Pure: segments and limits in, offset out. */
#ifndef FLOTILLA_BROKER_PARTITION_RETENTION_H
#define FLOTILLA_BROKER_PARTITION_RETENTION_H

#include "common/config/topic.h"
#include "common/storage/rlog.h"

/* What a segment counts towards retention.bytes. */
uint64_t retention_segment_bytes(const struct rlog_segment_facts *s);

struct retention_age {
    int64_t now_ms;
    /* The records below it arrived longer ago than the time limit. No later one goes by time. */
    uint64_t arrived_offset;
};

/* Whole segments go, oldest first, never the last one and nothing at or above the last stable offset: by
 * time, when a segment's newest record is older than retention_ms; by size, while what is left is
 * still above retention_bytes. Returns the offset at which the log should start: log_start_offset if
 * nothing is due. A segment without a timestamp (-1) goes with the next that has
 * one: else it would keep for ever what comes after it. Of a segment that is too old by its
 * timestamps, only the part below age.arrived_offset goes. */
uint64_t retention_log_start(const struct rlog_segment_facts *segments, size_t n,
                             const struct topic_config *config, uint64_t log_start_offset,
                             uint64_t last_stable_offset, struct retention_age age);

/* The same for the local start offset of a tiered topic, by local.retention.ms and
 * local.retention.bytes. It passes no segment that ends above `end_offset`. */
uint64_t retention_local_start(const struct rlog_segment_facts *segments, size_t n,
                               const struct topic_config *config, uint64_t local_start_offset,
                               uint64_t end_offset, struct retention_age age);
/* Whether the active segment alone is too large or too old for those limits. */
bool retention_exceeds_local(const struct rlog_segment_facts *active,
                             const struct topic_config *config, int64_t now_ms);

/* The age at which the active segment is rolled. Only finished segments are deleted or compacted, so
 * this is how far a deadline can be overrun. */
int64_t retention_roll_age_ms(const struct topic_config *config);
/* A quarter of retention.ms; 0 if records do not expire. */
int64_t retention_period_ms(const struct topic_config *config);

/* Whether to rewrite the segment that holds the log start offset, in order to erase the records below
 * it. The segment has held such records for waited_ms. Small segments are rewritten at once. Large ones
 * wait in proportion to their size, or are left to retention if they are about to expire. */
bool retention_purge_is_due(const struct rlog_segment_facts *segment,
                            const struct topic_config *config, uint64_t waited_ms, int64_t now_ms);

#endif
