/* Reads scattered places of a log in one job. The caller names committed offsets, and its `work`
 * function then reads the batches that hold them, or only parts of those batches, in any order.
 *
 * The caller owns the struct until its callback. The log does not close while the job runs. */
#ifndef FLOTILLA_STORAGE_RLOG_SCATTER_H
#define FLOTILLA_STORAGE_RLOG_SCATTER_H

#include "common/storage/rlog.h"

struct rlog_scatter {
    void (*work)(struct rlog_scatter *op); /* on a worker thread */
    void (*cb)(struct rlog_scatter *op);   /* afterwards, on the event loop */
    /* private */
    struct scatter_run *run;
};

/* A *place* is a position in `offsets`, which are copied. */
void rlog_scatter_start(struct rlog *l, struct rlog_scatter *op, const uint64_t *offsets, size_t n);

/* ---- only for `work`; the bytes are valid until the next call ---- */

/* The whole batch of a place, checked against the index, and its position in its segment. NOT_FOUND:
 * compaction has removed it. FAULTY: it is corrupt, which the log's owner is told. Any other failure
 * says nothing about the batch. */
enum status rlog_scatter_read_batch(struct rlog_scatter *op, size_t place, struct slice *out,
                                    uint32_t *position);

/* Bytes of a segment, with the checksum that they had when their whole batch was checked. */
struct rlog_extent {
    uint32_t position, length_bytes, crc;
};

/* Returns false unless the segment of the place has exactly those bytes. Compaction may have moved
 * them, or they are corrupt; reading the whole batch tells which. */
bool rlog_scatter_read_extent(struct rlog_scatter *op, size_t place, struct rlog_extent extent,
                              struct slice *out);

#endif
