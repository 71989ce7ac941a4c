/* Reads the next ids of a partition's committed log, for the leader's table:
 *
 * 1. Find the first record within the window, unless an earlier step has.
 * 2. Read about a megabyte of batches from there.
 * 3. Hash their ids in a job.
 *
 * Used only on the event loop. A step cannot be canceled, and holds its partition. */
#ifndef FLOTILLA_BROKER_PARTITION_DEDUP_SCAN_H
#define FLOTILLA_BROKER_PARTITION_DEDUP_SCAN_H

#include "broker/partition/dedup_table.h"
#include "broker/partition/partition_find.h"

struct dedup_scan {
    uint64_t from_offset; /* below the high watermark */
    bool searches;        /* step 1 */
    /* Exactly once, never from inside dedup_scan_start. The failures are those of a search or a read. */
    void (*cb)(struct dedup_scan *s, enum status result);
    /* With OK, the ids in [from_offset, end_offset) that count. The rows are valid only during cb. */
    struct dedup_row *rows;
    size_t rows_n;
    uint64_t end_offset;
    /* private */
    struct partition *partition;
    int64_t now_ms;
    enum status result;
    struct partition_find find;
    struct partition_read read;
    struct env_job job;
};

void dedup_scan_start(struct partition *p, struct dedup_scan *s);
/* Only the gateway's kind of batch can have ids that count. Dead letters and redrives have a producer id. */
bool dedup_batch_may_count(const struct record_batch *b);

#endif
