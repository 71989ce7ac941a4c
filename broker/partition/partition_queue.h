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
    /* Nothing else needs the records below the offset. The extension may pass it, or a lower one,
     * to partition_retain_from, now or later. */
    void (*on_retention_check)(void *state, uint64_t deletable_offset);
    /* Queue retention has been turned on while this replica leads. */
    void (*on_enabled)(void *state);
    /* An earlier leader has seen queue retention in newer metadata than this broker has. */
    bool (*has_missed_setting)(const void *state);
};

/* Proposes this log start offset if it is higher, unless retention is already proposing one. */
void partition_retain_from(struct partition *p, uint64_t start);
/* The log start offset once retention's proposal has committed. */
uint64_t partition_next_log_start(const struct partition *p);
/* Whether this replica's retention, and not DeleteRecords, chose the current log start offset. */
bool partition_starts_by_retention(const struct partition *p);

/* Limits the backlog of a staging topic, which begins at its oldest pending message. -1: no limit. It is
 * not replicated, so it is set before each append. */
void partition_limit_staged(struct partition *p, int64_t limit_bytes);
/* DISK_FULL, with a reason, at that limit. The staging extension applies it only to batches with
 * messages, because commits and cancellations make room. */
enum status partition_admit_staged(struct partition *p, struct partition_append *a);
/* Whether the topic has queue retention, or had it in newer metadata than this broker has. */
bool partition_may_be_queue(const struct partition *p);
/* Whether the backlog has reached retention.bytes. */
bool partition_queue_is_full(struct partition *p);
/* The offset below which ordinary retention would delete the records, or a low disk needs their room. */
uint64_t partition_queue_expired_offset(const struct partition *p);
/* Whether keeping the record is a burden: it is older than retention.ms, or a disk is low. */
bool partition_queue_is_overdue(const struct partition *p, uint64_t offset);

#endif
