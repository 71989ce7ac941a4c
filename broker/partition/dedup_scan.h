/* Reads the next ids of a partition's committed log, for a leader whose table is incomplete:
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
#include "common/base/array.h"

struct dedup_rows {
    ARRAY_OF(struct dedup_row) list;
};

struct dedup_scan {
    uint64_t from_offset; /* below the high watermark */
    bool searches;        /* step 1 */
    /* Exactly once, never from inside dedup_scan_start. The failures are those of a search or a read. */
    void (*cb)(struct dedup_scan *s, enum status result);
    /* With OK, the ids in [from_offset, end_offset) that count, and perhaps others. The rows are valid only
     * during cb. */
    struct dedup_rows rows;
    uint64_t end_offset;
    /* private */
    struct partition *partition;
    enum status result;
    struct partition_find find;
    struct partition_read read;
    struct env_job job;
};

void dedup_scan_start(struct partition *p, struct dedup_scan *s);
/* Only the gateway's kind of batch can have ids that count. Dead letters and redrives have a producer id. */
bool dedup_batch_may_count(const struct record_batch *b);
/* Appends the rows of a batch of the log, from this offset on. Any thread may call it. */
void dedup_rows_append(struct dedup_rows *rows, const struct record_batch *b, uint64_t from_offset);

#endif
