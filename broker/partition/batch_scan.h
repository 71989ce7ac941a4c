/* Decompresses a batch and checks the structure of its records.
 *
 * It has no effects, and any thread may call it. */
#ifndef FLOTILLA_BROKER_PARTITION_BATCH_SCAN_H
#define FLOTILLA_BROKER_PARTITION_BATCH_SCAN_H

#include "proto/record_scan.h"

struct decompressor;

enum batch_scan_mode {
    BATCH_SCAN_DISCARD, /* The records pass through a small buffer. */
    BATCH_SCAN_KEEP,    /* They stay in memory, so DECOMPRESS_BYTES_MAX also applies. */
};

struct batch_scan {
    /* OK; CORRUPT (the codec rejects it); MALFORMED (record_scan does); TOO_BIG; NO_MEMORY. */
    enum status result;
    const char *incompatibility;   /* see decompressor_incompatibility */
    struct record_summary summary; /* with OK */
    struct slice plain; /* null if they were discarded; valid until the decompressor's next use */
};

/* The batch has records and a known codec. Without a codec, the other arguments are ignored. */
struct batch_scan batch_scan(const struct record_batch *batch, struct decompressor *d,
                             enum batch_scan_mode mode, size_t limit_bytes);

#endif
