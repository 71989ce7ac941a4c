/* The older part of a log that is kept in a bucket, as the partition sees it. The extension of kind
 * EXTENSION_TIERING implements it.
 *
 * Records below the local start offset are only in the bucket. Replicas drop the segments below
 * that offset, and partition_read_start and partition_find_start go through these functions for it.
 * Used only on the event loop. */
#ifndef FLOTILLA_BROKER_PARTITION_PARTITION_REMOTE_H
#define FLOTILLA_BROKER_PARTITION_PARTITION_REMOTE_H

#include "broker/partition/partition.h"

struct remote_search {
    uint64_t from_offset;
    int64_t timestamp_ms; /* as in struct rlog_find */
    int64_t at_least_ms;  /* only for INT64_MAX: a smaller largest timestamp is NOT_FOUND */
};

/* `read` and `find` never wait. They return NOT_READY after they have started a download, and call
 * partition_wake when it ends. IO means that it has failed. */
struct remote_log {
    uint64_t (*local_start_offset)(const void *state); /* may be below the log start offset */
    /* Fills rd->entries, and for read_committed rd->aborted. */
    enum status (*read)(void *state, struct partition_read *rd);
    /* Fills `out` with the one batch that rlog_find would name, or returns NOT_FOUND. */
    enum status (*find)(void *state, struct remote_search search, struct rlog_read *out);
    /* What retention sees: the objects, followed by what is left of the n segments. It replaces the
     * array, which is from malloc. */
    void (*add_objects)(const void *state, struct rlog_segment_facts **segments, size_t *n);
    /* The bucket has the records below this offset. UINT64_MAX if it is to get no more. */
    uint64_t (*uploaded_end_offset)(const void *state);
    /* Compaction may rewrite the segments that end at or below this offset. 0 pauses it. */
    uint64_t (*compaction_end_offset)(const void *state);
    void (*on_retention_check)(void *state);
    /* Starts to upload the records below the offset. False if a trim need not wait for that. */
    bool (*hurry_before_trim)(struct partition *p, uint64_t offset);
    /* Where the records from a restore end if the epoch is older than that restore; otherwise 0. */
    uint64_t (*restored_end_offset)(const void *state, uint32_t epoch);
    /* It is also called for partitions without a state. */
    bool (*is_restoring)(void *owner, const struct partition *p);
};

/* At least the log start offset. */
uint64_t partition_local_start_offset(const struct partition *p);
/* The offset that the local start offset must not pass, because an extension will read from it. */
uint64_t partition_first_locally_needed_offset(const struct partition *p);
/* The partition is being restored from the bucket, so its offsets are not known yet. */
bool partition_is_restoring(const struct partition *p);
/* Calls every partition_watch. */
void partition_wake(struct partition *p);

#endif
