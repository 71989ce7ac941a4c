/* Deduplication (flotilla.queue.deduplicate), as the partition does it. The log is its only state.
 * docs/internals/deduplication.md has the design.
 *
 * Owned by struct partition, and used only on the event loop. */
#ifndef FLOTILLA_BROKER_PARTITION_PARTITION_DEDUP_H
#define FLOTILLA_BROKER_PARTITION_PARTITION_DEDUP_H

#include "broker/partition/partition.h"

/* Retention must keep the records from this offset on, finished or not, because a new leader reads
 * their ids. UINT64_MAX unless the topic deduplicates. */
uint64_t partition_dedup_kept_offset(const struct partition *p);

/* ---- for the partition's own files ---- */

/* Takes the place of append_propose. EXISTS: see a->duplicates. BUSY: call it again later. */
enum status dedup_append(struct partition *p, struct partition_append *a);
/* On every replica of such a topic, when the high watermark has moved and at each retention check. */
void dedup_note_progress(struct partition *p);
/* Returns the memory of the ids that no longer count. */
void dedup_expire(struct partition *p);
/* Drops the table. */
void dedup_resign(struct partition *p);

#endif
