/* decompress -- a batch's records as their producer had them, for the few who must look inside:
 * ListOffsets by timestamp, compaction, and `flotilla consume`. Produce uses decompressor.h.
 * bound   output, min(limit_bytes, 64 MiB): counted as it comes, no header's word for its length is
 *         taken. Working memory, about 9 MiB (two lz4 blocks), whatever window a zstd frame declares
 * thread  any; no state is left behind */
#ifndef FLOTILLA_COMPRESS_DECOMPRESS_H
#define FLOTILLA_COMPRESS_DECOMPRESS_H

#include <stddef.h>
#include <stdint.h>

#include "common/base/limits.h"
#include "common/base/slice.h"
#include "common/base/status.h"

/* The codec bits of a record batch's attributes. */
enum decompress_codec {
    DECOMPRESS_NONE = 0,
    DECOMPRESS_GZIP = 1,
    DECOMPRESS_SNAPPY = 2,
    DECOMPRESS_LZ4 = 3,
    DECOMPRESS_ZSTD = 4
};

/* No output is larger, whatever the caller's limit. The records of the largest batch fit. */
#define DECOMPRESS_BYTES_MAX MIB(64)

struct decompressed {
    struct slice bytes; /* DECOMPRESS_NONE: the input itself, borrowed */
    /* private */
    uint8_t *owned;
};

/* OK; TOO_BIG (more output than the limit); CORRUPT (damaged, cut short,
 * or followed by something else); INVALID (no such codec); NO_MEMORY. Unless OK, *out is empty.
 * gzip, lz4 and zstd may be several frames one after the other; snappy is raw (librdkafka) or in
 * xerial's frames (Java), told apart by its first bytes. */
enum status decompress(unsigned codec, struct slice in, size_t limit_bytes,
                       struct decompressed *out);
void decompressed_close(struct decompressed *d);

#endif
