/* partition_find -- the first record at or after a time, or the one with the largest time: exact, also
 * inside a compressed batch.
 *
 * 0 partition_find_start  waits while many others run
 * 1 begin                 the batch by its index record     none: NOT_FOUND
 * 2 on_batch              read that batch                   damage: FAULTY
 * 3 look_work (job)       open it, walk its records         does not open: CORRUPT (a client wrote it)
 * 4 on_looked             offset and time                   nothing there after all (deleted below the
 *                                                           log's start, or a client's header was
 *                                                           wrong): 1 again, behind this batch
 *
 * Below the local start offset, steps 1 and 2 look in the bucket (partition_remote.h). A search
 * that waits for a download returns to step 0, so that it holds up no search of a local log. */
#ifndef FLOTILLA_BROKER_PARTITION_PARTITION_FIND_H
#define FLOTILLA_BROKER_PARTITION_PARTITION_FIND_H

#include "broker/partition/partition.h"

enum { PARTITION_FIND_WAIT_MS = 20000 };

struct partition_find {
    int64_t timestamp_ms; /* INT64_MAX: the record with the largest time */
    uint64_t deadline_ms; /* for downloads, on the monotonic clock; 0: PARTITION_FIND_WAIT_MS */
    /* Once, never from inside partition_find_start. NOT_LEADER, NOT_FOUND, FAULTY, NO_MEMORY.
     * IO: the bucket has failed, or has not responded by the deadline. */
    void (*cb)(struct partition_find *f, enum status result);
    uint64_t offset;  /* filled */
    int64_t found_ms; /* filled */
    /* private */
    struct partition *partition;
    struct list node; /* of those that wait */
    struct rlog_find find;
    struct rlog_read read;
    struct env_job job;
    struct env_deferred answer;
    enum status result;
    struct remote_wait wait;
    uint64_t log_start_offset, applied_index;
    uint64_t from_offset;        /* nothing below it is the result */
    uint64_t local_start_offset; /* when the search of the local log began */
};

void partition_find_start(struct partition *p, struct partition_find *f);

#endif
