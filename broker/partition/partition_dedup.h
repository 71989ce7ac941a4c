/* Deduplication (flotilla.queue.deduplicate), as the partition does it. The log decides, and
 * each replica keeps a table of its ids.
 * docs/internals/deduplication.md has the design.
 *
 * Owned by struct partition, and used only on the event loop. */
#ifndef FLOTILLA_BROKER_PARTITION_PARTITION_DEDUP_H
#define FLOTILLA_BROKER_PARTITION_PARTITION_DEDUP_H

#include "broker/partition/dedup_table.h"
#include "broker/partition/partition.h"

/* Retention must keep the records from this offset on, finished or not, because a new leader may read
 * their ids. UINT64_MAX unless the topic deduplicates. */
uint64_t partition_dedup_kept_offset(const struct partition *p);
/* NULL if the replica has none. A leader's also has the ids that have not committed. */
const struct dedup_table *partition_dedup_table(const struct partition *p);

/* ---- for the partition's own files ---- */

/* Takes the place of append_propose. EXISTS: see a->duplicates. BUSY: call it again later. */
enum status dedup_append(struct partition *p, struct partition_append *a);
/* On every replica of such a topic, when the high watermark has passed the batch. */
void dedup_apply(struct partition *p, const struct record_batch *b);
/* Likewise, at each retention check. Returns the memory of the ids that no longer count. */
void dedup_check(struct partition *p);
/* When the role changes. Drops the ids that have not committed. */
void dedup_resign(struct partition *p);
/* Drops the table. */
void dedup_forget(struct partition *p);
/* The section of the state file; NULL if there is none. */
struct buf *dedup_save(const struct partition *p);
enum status dedup_load(struct partition *p, struct slice section, uint64_t high_watermark);

#endif
