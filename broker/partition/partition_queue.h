/* Queue retention (flotilla.queue.retention), as the partition sees it. The extension of kind
 * EXTENSION_SHARE knows which records are finished. docs/internals/queue-retention.md has the design.
 *
 * Used only on the event loop, at the leader. */
#ifndef FLOTILLA_BROKER_PARTITION_PARTITION_QUEUE_H
#define FLOTILLA_BROKER_PARTITION_PARTITION_QUEUE_H

#include "broker/partition/partition.h"

struct queue_readers {
    /* Every share group has finished the records below it. At least the log start offset. */
    uint64_t (*first_unfinished_offset)(const void *state);
    /* Without queue retention: retention.ms deletes nothing from this offset on. May be UINT64_MAX. */
    uint64_t (*first_spared_offset)(const void *state);
    /* Adds the offsets that some share group has not finished, up to UINT64_MAX. */
    void (*add_unfinished)(const void *state, struct offset_set *out);
    /* On every replica: the offsets whose records compaction may remove. */
    const struct offset_set *(*discarded)(const void *state);
    /* See partition_queue_follow_source. */
    void (*follow_source)(void *state, struct slice safe, struct slice latest);
    /* Nothing else needs the records below the offset. The extension may pass it, or a lower one,
     * to partition_retain_from, now or later. Without queue retention, the records below the offset
     * have expired. */
    void (*on_retention_check)(void *state, uint64_t deletable_offset);
    /* Queue retention has been turned on, or its expiry off, while this replica leads. */
    void (*on_enabled)(void *state);
    /* An earlier leader has seen queue retention in newer metadata than this broker has. */
    bool (*has_missed_setting)(const void *state);
    /* On every replica, of any topic: subscribed queues may lack the records from this offset on. */
    uint64_t (*first_unforwarded_offset)(const void *state);
};

/* Proposes this log start offset if it is higher, unless retention is already proposing one. */
void partition_retain_from(struct partition *p, uint64_t start);
/* The log start offset once retention's proposal has committed. */
uint64_t partition_next_log_start(const struct partition *p);
/* Whether this replica's retention, and not DeleteRecords, chose the current log start offset. */
bool partition_starts_by_retention(const struct partition *p);

/* Limits the backlog of a staging topic, which is the size of its pending messages. -1: no limit. It is
 * not replicated, so it is set before each append. */
void partition_limit_staged(struct partition *p, int64_t limit_bytes);
/* QUEUE_FULL, with a reason, at that limit. The staging extension applies it only to batches with
 * messages, because commits and cancellations make room. */
enum status partition_admit_staged(struct partition *p, struct partition_append *a);
/* Whether the topic has queue retention, or had it in newer metadata than this broker has. */
bool partition_may_be_queue(const struct partition *p);
/* Whether it may be a queue, and no period deletes its unfinished records. */
bool partition_may_keep_unfinished(const struct partition *p);
/* An inherited retention.ms spares the records from this offset on, because a share group or a
 * subscription has not finished them. UINT64_MAX if it spares none. */
uint64_t partition_first_spared_offset(const struct partition *p);
/* Whether the backlog has reached retention.bytes. */
bool partition_queue_is_full(struct partition *p);
/* Whether the partition would take a redrive's batch now: it is not full, it has enough in-sync
 * replicas, and no disk is low unless queue retention frees the room again. A redrive asks first, and
 * its batches then pass the size limit. */
bool partition_queue_takes_new_work(struct partition *p);
/* The age of the record at the log start offset by its timestamp, without reading the log. It is a
 * lower bound unless the record begins a local segment whose first timestamp is known. -1: unknown. */
int64_t partition_queue_first_age_ms(const struct partition *p);
/* The offset below which ordinary retention would delete the records. */
uint64_t partition_queue_expired_offset(const struct partition *p);

/* ---- finished records behind unfinished ones ---- */

/* Adds the records that the partition's other extensions need. */
void partition_queue_add_pinned(const struct partition *p, struct offset_set *out);
/* Whether some voter's disk is low. */
bool partition_queue_has_low_disk(const struct partition *p);
/* The records from this offset on wait for their upload; UINT64_MAX if none has to. */
uint64_t partition_queue_uploaded_offset(const struct partition *p);
/* Whether the records at these offsets are large enough for a compaction. */
bool partition_queue_is_worth_discarding(const struct partition *p,
                                         const struct offset_set *offsets);
/* For a mirror's copy: the encoded offsets that its source has discarded, as last seen and as far as they
 * have passed the barrier. They are forgotten when leadership ends. */
void partition_queue_follow_source(struct partition *p, struct slice safe, struct slice latest);
/* On every replica. Never NULL, and valid until the next entry is applied. */
const struct offset_set *partition_discarded(const struct partition *p);
/* On every replica: no compacted segment has these offsets any more. */
void partition_note_erased(struct partition *p, struct offset_set *take_offsets);
/* The number of those offsets from this one on. */
uint64_t partition_erased_from(const struct partition *p, uint64_t offset);

#endif
