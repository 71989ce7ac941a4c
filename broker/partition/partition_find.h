/* partition_find -- the first record at or after a time, or the one with the largest time: exact, also
 * inside a compressed batch.
 *
 * 0 partition_find_start  waits while many others run
 * 1 begin                 the batch by its index record     none: NOT_FOUND
 * 2 on_batch              read that batch                   damage: FAULTY
 * 3 look_work (job)       open it, walk its records         does not open: CORRUPT (a client wrote it)
 * 4 on_looked             offset and time                   nothing there after all (deleted below the
 *                                                           log's start, or a client's header was
 *                                                           wrong): 1 again, behind this batch */
#ifndef FLOTILLA_BROKER_PARTITION_PARTITION_FIND_H
#define FLOTILLA_BROKER_PARTITION_PARTITION_FIND_H

#include "broker/partition/partition.h"

struct partition_find {
    int64_t timestamp_ms; /* INT64_MAX: the record with the largest time */
    /* Once, never from inside partition_find_start. NOT_LEADER, NOT_FOUND, FAULTY, NO_MEMORY. */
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
    uint64_t log_start_offset, applied_index;
};

void partition_find_start(struct partition *p, struct partition_find *f);

#endif
