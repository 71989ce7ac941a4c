#include "broker/mirror/source_records.h"

#include "broker/partition/batch_scan.h"
#include "common/compress/decompressor.h"

bool source_records_are_readable(const struct record_batch *batch, struct decompressor *d)
{
    if (batch->magic != BATCH_MAGIC_KAFKA || record_batch_codec(batch) >= CODEC_COUNT) return false;
    if (batch->count <= 0) return true; /* source_batches_next decides about it */
    enum status s = batch_scan(batch, d, BATCH_SCAN_DISCARD, BATCH_SCAN_BYTES_MAX).result;
    return s != STATUS_CORRUPT && s != STATUS_MALFORMED;
}

struct slice source_records_skip_readable(struct slice batches)
{
    struct decompressor *d = decompressor_new();
    struct record_batch b;
    while (record_batch_view(batches, &b) == STATUS_OK && source_records_are_readable(&b, d))
        batches = slice_of(batches.at + b.bytes.n, batches.n - b.bytes.n);
    decompressor_free(d);
    return batches;
}
