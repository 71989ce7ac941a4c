/* Appends batches of another log at the offsets that they have there.
 *
 * Such batches are already decided, so no producer check or topic limit applies. A hole before a
 * batch is closed with fillers, which are empty batches, so Raft and storage see a dense log. The
 * caller is an extension with `is_importing` and `check_writable`, and it must already have proposed
 * the entry that makes `is_importing` true.
 *
 * Used only on the event loop, by a leader. Nothing calls back: an offset is committed when the high
 * watermark has passed it, unless the extension's `resign` came first. OK means appended. The other
 * results are BUSY (call again later), DISK_FULL, NOT_LEADER, NOT_READY, DELETED and CLOSED, and may
 * leave some fillers appended. */
#ifndef FLOTILLA_BROKER_PARTITION_PARTITION_IMPORT_H
#define FLOTILLA_BROKER_PARTITION_PARTITION_IMPORT_H

#include "broker/partition/partition.h"

enum import_verdict {
    IMPORT_APPEND,
    IMPORT_OMIT,
    IMPORT_BUSY,          /* ask again after a commit */
    IMPORT_AWAITS_TARGET, /* it records deliveries that this cluster does not have yet */
    IMPORT_INVALID,       /* the replicas could not apply it */
};
/* Replicas of a staging partition interpret its batches, so ask before importing each one. It was
 * read from the other log by `read_ms`, a time of env_now_ms. */
enum import_verdict partition_import_check(struct partition *p, const struct record_batch *b,
                                           uint64_t read_ms);

/* The offset that the next batch would get, counting those that have not committed. */
uint64_t partition_import_end(const struct partition *p);
/* One Kafka batch with a valid CRC, which starts at or above partition_import_end and takes at most
 * INDEX_COUNT_MAX offsets. The caller keeps its reference. The leader epoch may be overwritten in
 * place. */
enum status partition_import_batch(struct partition *p, struct piece batch);
/* An empty batch that takes at most INDEX_COUNT_MAX offsets. */
struct buf *partition_filler_new(uint32_t count);
/* Appends fillers until the log ends at or above the offset. */
enum status partition_import_fill(struct partition *p, uint64_t offset);
/* Moves the log start to an offset that is at most partition_import_end. A low disk admits it. */
enum status partition_import_log_start(struct partition *p, uint64_t offset);

#endif
