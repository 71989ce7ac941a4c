/* links: compress */
/* fuzz_decompress -- the compressed records of a batch, as any client may have made them.
 * input   one byte: the codec (modulo 8, so unknown ones too); the rest is the compressed bytes
 * holds   an end within the limit; the same bytes give the same answer twice, and in chunks */
#include <stdint.h>
#include <stdlib.h>
#include <string.h>

#include "common/base/assert.h"
#include "common/compress/decompressor.h"

/* Decoding zstd in chunks also enforces the frame's window, so it may reject more. */
static void check_chunks(unsigned codec, struct slice in, struct slice whole)
{
    struct decompressor *d = decompressor_new();
    size_t n = 0;
    bool is_same = true;
    decompressor_start(d, codec, in, MIB(1));
    for (struct slice chunk; (chunk = decompressor_next(d)).n > 0; n += chunk.n)
        is_same &= n + chunk.n <= whole.n && memcmp(chunk.at, whole.at + n, chunk.n) == 0;
    bool is_read = decompressor_status(d) == STATUS_OK;
    ASSERT(n <= MIB(1));
    if (codec != DECOMPRESS_ZSTD) ASSERT(is_read == !slice_is_null(whole));
    if (codec != DECOMPRESS_ZSTD && is_read) ASSERT(is_same && n == whole.n);
    decompressor_free(d);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    struct decompressed once, again;
    if (size == 0) return 0;
    struct slice in = slice_of(data + 1, size - 1);
    enum status s = decompress(data[0] % 8, in, MIB(1), &once);
    ASSERT(s == decompress(data[0] % 8, in, MIB(1), &again));
    ASSERT((s == STATUS_OK) == !slice_is_null(once.bytes));
    ASSERT(once.bytes.n <= MIB(1));
    ASSERT(slice_equal(once.bytes, again.bytes));
    if (data[0] % 8 != DECOMPRESS_NONE) check_chunks(data[0] % 8, in, once.bytes);
    decompressed_close(&once);
    decompressed_close(&again);
    return 0;
}
