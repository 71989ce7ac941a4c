/* Builds the records of one partition in a Fetch response. These functions do no I/O. */
#ifndef FLOTILLA_BROKER_HANDLERS_FETCH_RECORDS_H
#define FLOTILLA_BROKER_HANDLERS_FETCH_RECORDS_H

#include "common/base/buf.h"

/* Appends a batch to the `*n` pieces, or extends the last piece if the batch follows it in the same
 * buffer. Returns false if that takes more than `max` pieces. */
bool fetch_records_append(struct piece *pieces, size_t *n, size_t max, struct piece batch);

/* The control batch that moves a consumer of this Fetch version over offsets without records. See
 * "Empty batches in Fetch" in docs/internals/compaction.md. */
struct buf *fetch_records_gap_batch(int16_t version, uint64_t fetch_offset, uint64_t end_offset,
                                    uint32_t leader_epoch);

#endif
