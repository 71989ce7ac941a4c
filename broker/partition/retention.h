/* retention -- where a partition's log start should be. Pure: segments and limits in, offset out. */
#ifndef FLOTILLA_BROKER_PARTITION_RETENTION_H
#define FLOTILLA_BROKER_PARTITION_RETENTION_H

#include "common/config/topic.h"
#include "common/storage/rlog.h"

/* Whole segments go, oldest first, never the last one and nothing at or above the high watermark: by
 * time, when a segment's newest record is older than retention_ms; by size, while what is left is
 * still above retention_bytes. Returns the offset at which the log should start: log_start_offset if
 * nothing is due. A segment whose records have no time (-1) goes with the next that has
 * one: else it would keep for ever what comes after it. */
uint64_t retention_log_start(const struct rlog_segment_facts *segments, size_t n,
                             const struct topic_config *config, uint64_t log_start_offset,
                             uint64_t high_watermark, int64_t now_ms);

#endif
