/* Checks the structure of all records of a batch in one pass, and summarizes them.
 *
 * It accepts the records that record_next accepts, but is several times faster, and the records need
 * not be in memory at once. It has no effects, and any thread may call it. */
#ifndef FLOTILLA_PROTO_RECORD_SCAN_H
#define FLOTILLA_PROTO_RECORD_SCAN_H

#include "proto/record_batch.h"

/* The uncompressed records, in chunks that may end anywhere. */
struct record_chunks {
    struct slice first;
    /* Returns the next chunk, or an empty one at the end. NULL if `first` is the only one. */
    struct slice (*next)(void *arg);
    void *arg;
};

struct record_summary {
    uint64_t size_bytes;
    uint32_t record_bytes_max; /* without the length field */
    /* These are the records' own timestamps, also in a batch with BATCH_LOG_APPEND_TIME. */
    int64_t min_timestamp_ms, max_timestamp_ms;
    bool has_null_key;
    bool has_own_header; /* whose name begins with "flotilla-" */
    bool has_consecutive_offsets;
    uint8_t attribute_bits; /* that any record has set */
};

/* False if a record is malformed, or if the chunks hold more or fewer than batch->count of them. That
 * count must be positive. */
bool record_scan(const struct record_batch *batch, struct record_chunks chunks,
                 struct record_summary *out);

#endif
