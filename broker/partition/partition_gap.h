/* The offsets that a partition skips after a failover, a restore or a forced recovery.
 *
 * The original log may have had records beyond the copy's end, and a consumer that stores its own
 * position may have read them. If new records took those offsets, it would miss them. The leader
 * therefore plans a gap when the copy ends, and opens it before the first new record. An idle
 * partition thus keeps its end, and is still protected if it only looked idle.
 *
 * The last gap is replicated state of struct partition, and is used only on the event loop. */
#ifndef FLOTILLA_BROKER_PARTITION_PARTITION_GAP_H
#define FLOTILLA_BROKER_PARTITION_PARTITION_GAP_H

#include "broker/partition/arrival_series.h"
#include "broker/partition/partition.h"
#include "common/raft/host.h"

/* Every gap has room for a burst of this many records of which the copy saw no sign. */
#define GAP_BURST_OFFSETS INT64_C(10000000)
/* The most that a gap allows for records that are only estimated. */
#define GAP_ESTIMATE_OFFSETS_MAX (INT64_C(1) << 32)
/* A log that skips so many terms may have lost its end there. The lost end may have had terms of its
 * own, which make the skip look shorter. */
enum { SKIPPED_TERMS_MIN = REFOUND_TERMS_MISSED_MAX / 2 };

/* No record has one of these offsets. All zeros if there is no gap. It is open once the high
 * watermark has reached its end, and planned until then. */
struct offset_gap {
    int64_t first_offset, end_offset;
};

/* What is known of the records that the copy lacks. */
struct lost_tail {
    int64_t known_offsets; /* that the original is known to have had */
    int64_t complete_ms;   /* the wall time until which none is lost; 0: that of the last arrival */
    const struct arrival_series *arrivals; /* NULL: this replica's own samples */
    /* Each may have left a gap at the same end, and lost the records behind it. */
    int32_t earlier_restores;
};

/* The number of offsets to skip. It has no effects, and needs tail->arrivals. */
int64_t lost_tail_offsets(const struct lost_tail *tail, int64_t wall_ms);

struct offset_gap partition_gap(const struct partition *p);
/* Whether a consumer at this offset is beyond the log's end, but will get its next record. */
bool partition_gap_awaits(const struct partition *p, int64_t offset);
/* The latest open gaps, and the holes of their size that a mirror has copied. */
const struct offset_set *partition_skipped_offsets(const struct partition *p);
/* The number of offsets in [from, end) that lie outside those. */
uint64_t partition_count_offsets(const struct partition *p, uint64_t from, uint64_t end);
/* Where a consumer at this offset reads on: the log start if only the gap lies in between. */
int64_t partition_gap_skip_trimmed(const struct partition *p, int64_t offset);

/* As partition_epoch_end, for a consumer's position. On a mirrored or restored partition its epoch
 * may be one of the original, so the end is INT64_MAX unless this log has reused offsets since. */
bool partition_position_epoch_end(const struct partition *p, uint32_t epoch, uint32_t *found,
                                  uint64_t *end_offset);
/* Whether the partition has never had a record or a gap, and can get a gap. */
bool partition_is_blank(const struct partition *p);
/* The Java client ignores a leader whose epoch is below that of its position, so a copy's term must
 * not stay below an epoch of the original. True: the leader resigns to raise it. */
bool partition_pass_epoch(struct partition *p, int64_t original_epoch);

bool partition_gets_gaps(struct uuid topic_id, int32_t feature_level);
/* The number of offsets that a forced recovery skips. `survivor` is NULL if it does not run. */
int64_t partition_recovery_gap_offsets(const struct partition *survivor);

/* A leader calls these at the end of an import. They do nothing below feature level 8, or in a
 * topic that gets no gaps. The results are those of replica_propose. */
enum status partition_plan_gap(struct partition *p, struct lost_tail tail);
/* Plans the gap that a mirror's source has planned. */
enum status partition_copy_gap(struct partition *p, int64_t end_offset);
/* Opens a planned gap without a record, if clients may write. True until its fillers are committed. */
bool partition_open_gap(struct partition *p);

#endif
