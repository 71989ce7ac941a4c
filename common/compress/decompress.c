#include "common/compress/decompress.h"

#include <lz4frame.h>
#include <snappy-c.h>
#include <stdbool.h>
#include <stdlib.h>
#include <string.h>
#include <zlib.h>
#include <zstd.h>
#include <zstd_errors.h>

#include "common/base/assert.h"
#include "common/compress/xerial.h"

enum { OUTPUT_BYTES_MIN = 4096 };

static_assert(DECOMPRESS_BYTES_MAX < UINT32_MAX, "zlib counts in 32 bits");

/* ---- output that grows ---------------------------------------------------------------------- */

/* Room for one byte beyond the limit: who fills that one has too much, and a stream that ends
 * exactly at the limit can still run through its trailer. */
struct output {
    uint8_t *at;
    size_t n, capacity;
    size_t limit_bytes;
};

/* Room for `wanted` bytes in all. It doubles, so that what is copied stays in proportion. */
static enum status output_grow(struct output *o, size_t wanted)
{
    size_t capacity = o->capacity == 0 ? OUTPUT_BYTES_MIN : o->capacity * 2;
    if (capacity < wanted) capacity = wanted;
    if (capacity > o->limit_bytes) capacity = o->limit_bytes + 1;
    uint8_t *at = realloc(o->at, capacity);
    if (at == NULL) return STATUS_NO_MEMORY;
    o->at = at;
    o->capacity = capacity;
    return STATUS_OK;
}

/* Room for at least one byte. */
static enum status output_room(struct output *o)
{
    if (o->n > o->limit_bytes) return STATUS_TOO_BIG;
    return o->n < o->capacity ? STATUS_OK : output_grow(o, o->n + 1);
}

/* For a format that says how much comes, once that is known to be possible. */
static enum status output_room_for(struct output *o, size_t more)
{
    if (more > o->limit_bytes - o->n) return STATUS_TOO_BIG;
    return more < o->capacity - o->n ? STATUS_OK : output_grow(o, o->n + more + 1);
}

/* ---- gzip ----------------------------------------------------------------------------------- */

static enum status gzip_run(z_stream *z, struct output *o)
{
    for (;;) {
        enum status s = output_room(o);
        if (s != STATUS_OK) return s;
        z->next_out = o->at + o->n;
        z->avail_out = (uInt)(o->capacity - o->n);
        int code = inflate(z, Z_NO_FLUSH);
        o->n = o->capacity - z->avail_out;
        if (code == Z_MEM_ERROR) return STATUS_NO_MEMORY;
        if (code != Z_OK && code != Z_STREAM_END) return STATUS_CORRUPT; /* cut short, too */
        if (code == Z_STREAM_END && z->avail_in == 0) return STATUS_OK;
        if (code == Z_STREAM_END && inflateReset(z) != Z_OK) return STATUS_CORRUPT;
    }
}

static enum status gunzip(struct slice in, struct output *o)
{
    enum { GZIP_ONLY = 16 };
    z_stream z = { .next_in = (Bytef *)in.at, .avail_in = (uInt)in.n };
    if (inflateInit2(&z, MAX_WBITS + GZIP_ONLY) != Z_OK) return STATUS_NO_MEMORY;
    enum status s = gzip_run(&z, o);
    inflateEnd(&z);
    return s;
}

/* ---- snappy --------------------------------------------------------------------------------- */

/* A copy of 64 bytes takes 3, and nothing expands more: a length beyond that is a lie, which costs
 * us no memory. */
static enum status unsnappy_block(struct slice in, struct output *o)
{
    enum { EXPANSION_MAX = 22 };
    size_t n;
    if (snappy_uncompressed_length((const char *)in.at, in.n, &n) != SNAPPY_OK)
        return STATUS_CORRUPT;
    if (n / EXPANSION_MAX > in.n) return STATUS_CORRUPT;
    enum status s = output_room_for(o, n);
    if (s != STATUS_OK) return s;
    if (snappy_uncompress((const char *)in.at, in.n, (char *)o->at + o->n, &n) != SNAPPY_OK)
        return STATUS_CORRUPT;
    o->n += n;
    return STATUS_OK;
}

static uint32_t big_endian_32(const uint8_t *at)
{
    return (uint32_t)at[0] << 24 | (uint32_t)at[1] << 16 | (uint32_t)at[2] << 8 | at[3];
}

static enum status unsnappy_xerial(struct slice in, struct output *o)
{
    if (in.n < XERIAL_HEADER_BYTES) return STATUS_CORRUPT;
    in = slice_of(in.at + XERIAL_HEADER_BYTES, in.n - XERIAL_HEADER_BYTES);
    while (in.n > 0) {
        if (in.n < XERIAL_LENGTH_BYTES) return STATUS_CORRUPT;
        size_t n = big_endian_32(in.at);
        if (n > in.n - XERIAL_LENGTH_BYTES) return STATUS_CORRUPT;
        enum status s = unsnappy_block(slice_of(in.at + XERIAL_LENGTH_BYTES, n), o);
        if (s != STATUS_OK) return s;
        in = slice_of(in.at + XERIAL_LENGTH_BYTES + n, in.n - XERIAL_LENGTH_BYTES - n);
    }
    return STATUS_OK;
}

static enum status unsnappy(struct slice in, struct output *o)
{
    return is_xerial(in) ? unsnappy_xerial(in, o) : unsnappy_block(in, o);
}

/* ---- lz4 ------------------------------------------------------------------------------------ */

static enum status lz4_run(LZ4F_dctx *d, struct slice in, struct output *o)
{
    for (;;) {
        enum status s = output_room(o);
        if (s != STATUS_OK) return s;
        size_t written = o->capacity - o->n, taken = in.n;
        size_t code = LZ4F_decompress(d, o->at + o->n, &written, in.at, &taken, NULL);
        if (LZ4F_isError(code)) return STATUS_CORRUPT;
        o->n += written;
        in = slice_of(in.at + taken, in.n - taken);
        if (code == 0 && in.n == 0) return STATUS_OK;
        if (written == 0 && taken == 0) return STATUS_CORRUPT; /* cut short */
    }
}

static enum status unlz4(struct slice in, struct output *o)
{
    LZ4F_dctx *d;
    if (LZ4F_isError(LZ4F_createDecompressionContext(&d, LZ4F_VERSION))) return STATUS_NO_MEMORY;
    enum status s = lz4_run(d, in, o);
    LZ4F_freeDecompressionContext(d);
    return s;
}

/* ---- zstd ----------------------------------------------------------------------------------- */

static enum status zstd_status(size_t code)
{
    return ZSTD_getErrorCode(code) == ZSTD_error_memory_allocation ? STATUS_NO_MEMORY
                                                                   : STATUS_CORRUPT;
}

/* P13: libzstd reads the formats of before its 0.8, too, and for those it takes whatever window they ask for.
 * Their magic numbers differ from that of RFC 8878 in the first byte. */
static bool is_legacy_frame(const uint8_t *at, size_t n)
{
    return n >= 4 && at[0] != 0x28 && at[1] == 0xb5 && at[2] == 0x2f && at[3] == 0xfd;
}

/* The streaming decoder allocates the window that a frame declares, up to 2 GiB. The one-shot
 * decoder uses its output as the window, so a frame is decoded again with more room until it fits. */
static enum status zstd_frame(ZSTD_DCtx *d, struct slice frame, struct output *o)
{
    enum { RATIO_GUESS = 8, GROWTH = 4 };
    enum status s = output_room(o);
    if (s == STATUS_OK && o->capacity < frame.n * RATIO_GUESS && o->capacity <= o->limit_bytes)
        s = output_grow(o, frame.n * RATIO_GUESS);
    while (s == STATUS_OK) {
        size_t n = ZSTD_decompressDCtx(d, o->at + o->n, o->capacity - o->n, frame.at, frame.n);
        if (!ZSTD_isError(n)) {
            o->n += n;
            break;
        }
        if (ZSTD_getErrorCode(n) != ZSTD_error_dstSize_tooSmall) return zstd_status(n);
        s = o->capacity > o->limit_bytes ? STATUS_TOO_BIG : output_grow(o, o->capacity * GROWTH);
    }
    return s;
}

static enum status zstd_run(ZSTD_DCtx *d, struct slice in, struct output *o)
{
    while (in.n > 0) {
        if (is_legacy_frame(in.at, in.n)) return STATUS_CORRUPT;
        size_t n = ZSTD_findFrameCompressedSize(in.at, in.n);
        if (ZSTD_isError(n)) return STATUS_CORRUPT;
        enum status s = zstd_frame(d, slice_of(in.at, n), o);
        if (s != STATUS_OK) return s;
        in = slice_of(in.at + n, in.n - n);
    }
    return STATUS_OK;
}

static enum status unzstd(struct slice in, struct output *o)
{
    ZSTD_DCtx *d = ZSTD_createDCtx();
    if (d == NULL) return STATUS_NO_MEMORY;
    enum status s = zstd_run(d, in, o);
    ZSTD_freeDCtx(d);
    return s;
}

/* ---- any codec ------------------------------------------------------------------------------ */

static enum status run(unsigned codec, struct slice in, struct output *o)
{
    if (in.n == 0) return STATUS_CORRUPT; /* each format has a header */
    if (in.n > DECOMPRESS_BYTES_MAX) return STATUS_TOO_BIG;
    switch (codec) {
    case DECOMPRESS_GZIP: return gunzip(in, o);
    case DECOMPRESS_SNAPPY: return unsnappy(in, o);
    case DECOMPRESS_LZ4: return unlz4(in, o);
    case DECOMPRESS_ZSTD: return unzstd(in, o);
    default: return STATUS_INVALID;
    }
}

enum status decompress(unsigned codec, struct slice in, size_t limit_bytes,
                       struct decompressed *out)
{
    struct output o = { .limit_bytes = limit_bytes < DECOMPRESS_BYTES_MAX ? limit_bytes
                                                                          : DECOMPRESS_BYTES_MAX };
    *out = (struct decompressed){ .bytes = SLICE_NULL };
    if (codec == DECOMPRESS_NONE && in.n > o.limit_bytes) return STATUS_TOO_BIG;
    if (codec == DECOMPRESS_NONE) {
        out->bytes = in;
        return STATUS_OK;
    }
    enum status s = run(codec, in, &o);
    if (s == STATUS_OK && o.n > o.limit_bytes) s = STATUS_TOO_BIG;
    if (s != STATUS_OK) {
        free(o.at);
        return s;
    }
    /* xerial's header alone is no output and no memory, but not null */
    *out =
        (struct decompressed){ .bytes = slice_of(o.at == NULL ? in.at : o.at, o.n), .owned = o.at };
    return STATUS_OK;
}

void decompressed_close(struct decompressed *d)
{
    free(d->owned);
    *d = (struct decompressed){ .bytes = SLICE_NULL };
}
