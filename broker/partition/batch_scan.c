#include "broker/partition/batch_scan.h"

#include "common/compress/decompressor.h"

static struct slice next_chunk(void *decompressor)
{
    return decompressor_next(decompressor);
}

struct batch_scan batch_scan(const struct record_batch *batch, struct decompressor *d,
                             enum batch_scan_mode mode, size_t limit_bytes)
{
    unsigned codec = record_batch_codec(batch);
    struct record_chunks chunks = { .first = batch->records };
    if (codec != CODEC_NONE) {
        decompressor_start(d, codec, batch->records, limit_bytes);
        chunks = mode == BATCH_SCAN_KEEP ? (struct record_chunks){ .first = decompressor_all(d) }
                                         : (struct record_chunks){ SLICE_NULL, next_chunk, d };
    }
    struct batch_scan scan = { .plain = chunks.first };
    scan.result = record_scan(batch, chunks, &scan.summary) ? STATUS_OK : STATUS_MALFORMED;
    if (codec == CODEC_NONE) return scan;
    if (decompressor_status(d) != STATUS_OK) scan.result = decompressor_status(d);
    scan.incompatibility = decompressor_incompatibility(d);
    return scan;
}
