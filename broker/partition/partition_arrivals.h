/* When a partition's records arrived, and what time it is, as far as deleting records is concerned. A
 * record ages from the later of its timestamp and its arrival. partition_arrivals.c has the design.
 *
 * `wall_ms` is always this broker's own clock. Used only on the event loop. */
#ifndef FLOTILLA_BROKER_PARTITION_PARTITION_ARRIVALS_H
#define FLOTILLA_BROKER_PARTITION_PARTITION_ARRIVALS_H

#include "broker/partition/arrival_series.h"
#include "broker/partition/partition.h"
#include "broker/partition/retention.h"
#include "common/raft/peer_clock.h"

/* Judge ages by its earliest time, and date events by its latest. Below feature level 8 both are
 * `wall_ms`. */
struct agreed_time partition_time(const struct partition *p, int64_t wall_ms);

/* The time by which the records below this offset had arrived. 0: only their timestamps count. */
int64_t partition_arrived_ms(const struct partition *p, uint64_t end_offset, int64_t wall_ms);
/* The records below the result are known to have arrived before this time. It may be UINT64_MAX. */
uint64_t partition_arrived_before(const struct partition *p, int64_t time_ms);
/* What retention.h needs to know for this time limit, which may be negative for none. */
struct retention_age partition_retention_age(const struct partition *p, int64_t limit_ms,
                                             int64_t wall_ms);
/* Raises the largest timestamp of each segment to the arrival of its last record. */
void partition_date_segments(const struct partition *p, struct rlog_segment_facts *segments,
                             size_t n, int64_t wall_ms);

/* When the last record arrived, if that is longer ago than the topic's silence limit. -1 if the topic
 * has a limit and the partition has never had a record. Otherwise 0, as for a mirror's copy. */
int64_t partition_silent_since_ms(const struct partition *p, int64_t wall_ms);

/* ---- copies ---- */

/* The encoded series of the offsets [from_offset, end_offset). */
struct buf *partition_export_arrivals(const struct partition *p, uint64_t from_offset,
                                      uint64_t end_offset, int64_t wall_ms);
/* At the leader: the imported records (partition_import.h) below the sample's offset had arrived at
 * their source by its time, or by an unknown one if that is 0. Offsets that have a time already, or
 * that the log lacks, are ignored. The time counts at once, but is lost with the leadership until it
 * is proposed. */
void partition_import_arrival(struct partition *p, struct arrival_sample sample);
/* Proposes the imported times, unless they are within `slack_ms` of those in the log. The results are
 * those of replica_propose. */
enum status partition_propose_arrivals(struct partition *p, int64_t slack_ms);

#endif
