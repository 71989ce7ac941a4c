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
#include "common/compress/decompressor.h"
#include "common/compress/xerial.h"

enum { OUTPUT_BYTES_MIN = 4096 };
/* A chunk is still in the core's cache when its reader gets it. */
enum { CHUNK_BYTES = 256 << 10 };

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

/* ---- one input ------------------------------------------------------------------------------ */

/* Each codec has a step function, which consumes some of `in` or adds to `out`. When it is called,
 * `out` has room for at least one byte. */
struct decompressor {
    unsigned codec;
    struct slice in; /* what is left */
    bool has_begun;  /* the first step is over */
    bool is_inside_frame, is_after_first_frame, is_done;
    size_t allowed_bytes; /* of further output */
    enum status status;
    const char *incompatibility;
    /* These are kept for the next input. Each context is created when its codec is first used. */
    struct output out;
    z_stream gzip;
    LZ4F_dctx *lz4;
    ZSTD_DCtx *zstd;
};

static void consume(struct decompressor *d, size_t n)
{
    d->in = slice_of(d->in.at + n, d->in.n - n);
}

static void end_frame(struct decompressor *d)
{
    d->is_inside_frame = false;
    d->is_after_first_frame = true;
    d->is_done = d->in.n == 0;
}

/* ---- gzip ----------------------------------------------------------------------------------- */

/* ISA-L is faster, but accepts incomplete Huffman codes and unknown header flags. zlib rejects both, so
 * consumers that use it could not read such a batch. */
static enum status gzip_begin_frame(struct decompressor *d)
{
    enum { GZIP_ONLY = 16 };
    d->is_inside_frame = true;
    int code = d->gzip.state != NULL ? inflateReset(&d->gzip)
                                     : inflateInit2(&d->gzip, MAX_WBITS + GZIP_ONLY);
    return code == Z_OK ? STATUS_OK : STATUS_NO_MEMORY;
}

static enum status gzip_step(struct decompressor *d)
{
    z_stream *z = &d->gzip;
    if (!d->is_inside_frame && gzip_begin_frame(d) != STATUS_OK) return STATUS_NO_MEMORY;
    z->next_in = (Bytef *)d->in.at;
    z->avail_in = (uInt)d->in.n;
    z->next_out = d->out.at + d->out.n;
    z->avail_out = (uInt)(d->out.capacity - d->out.n);
    int code = inflate(z, Z_NO_FLUSH);
    d->out.n = d->out.capacity - z->avail_out;
    consume(d, d->in.n - z->avail_in);
    if (code == Z_MEM_ERROR) return STATUS_NO_MEMORY;
    if (code != Z_OK && code != Z_STREAM_END) return STATUS_CORRUPT; /* cut short, too */
    if (code == Z_STREAM_END) end_frame(d);
    return STATUS_OK;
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

static enum status xerial_begin(struct decompressor *d)
{
    if (d->in.n < XERIAL_HEADER_BYTES) return STATUS_CORRUPT;
    consume(d, XERIAL_HEADER_BYTES);
    d->is_done = d->in.n == 0;
    return STATUS_OK;
}

static enum status xerial_block(struct decompressor *d)
{
    if (d->in.n < XERIAL_LENGTH_BYTES) return STATUS_CORRUPT;
    size_t n = big_endian_32(d->in.at);
    if (n > d->in.n - XERIAL_LENGTH_BYTES) return STATUS_CORRUPT;
    struct slice block = slice_of(d->in.at + XERIAL_LENGTH_BYTES, n);
    consume(d, XERIAL_LENGTH_BYTES + n);
    d->is_done = d->in.n == 0;
    return unsnappy_block(block, &d->out);
}

static enum status snappy_step(struct decompressor *d)
{
    if (d->has_begun) return xerial_block(d);
    if (is_xerial(d->in)) return xerial_begin(d);
    d->is_done = true;
    return unsnappy_block(d->in, &d->out);
}

/* ---- lz4 ------------------------------------------------------------------------------------ */

/* Kafka's Java client implements only a part of the frame format. */
static bool is_kafka_lz4_frame(struct slice in)
{
    enum { FLAGS_AT = 4, INDEPENDENT_BLOCKS = 0x20, DICTIONARY_ID = 0x01 };
    return in.n > FLAGS_AT && memcmp(in.at, "\x04\x22\x4d\x18", FLAGS_AT) == 0 &&
           (in.at[FLAGS_AT] & (INDEPENDENT_BLOCKS | DICTIONARY_ID)) == INDEPENDENT_BLOCKS;
}

static enum status lz4_begin_frame(struct decompressor *d)
{
    if (d->is_after_first_frame || !is_kafka_lz4_frame(d->in))
        d->incompatibility = "Java reads only one lz4 frame with independent blocks and without a "
                             "dictionary, but the batch has another form.";
    d->is_inside_frame = true;
    if (d->lz4 != NULL) return STATUS_OK;
    return LZ4F_isError(LZ4F_createDecompressionContext(&d->lz4, LZ4F_VERSION)) ? STATUS_NO_MEMORY
                                                                                : STATUS_OK;
}

static enum status lz4_step(struct decompressor *d)
{
    if (!d->is_inside_frame && lz4_begin_frame(d) != STATUS_OK) return STATUS_NO_MEMORY;
    size_t written = d->out.capacity - d->out.n, taken = d->in.n;
    size_t code = LZ4F_decompress(d->lz4, d->out.at + d->out.n, &written, d->in.at, &taken, NULL);
    if (LZ4F_isError(code)) return STATUS_CORRUPT;
    d->out.n += written;
    consume(d, taken);
    if (code == 0) end_frame(d);
    return code == 0 || written > 0 || taken > 0 ? STATUS_OK : STATUS_CORRUPT; /* cut short */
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

/* Streaming decoders, such as Java's, reject a larger window by default. */
enum { ZSTD_STREAM_WINDOW_BYTES_MAX = 128 << 20 };

/* What the frame at the start of `in` declares (RFC 8878, 3.1.1.1), or 0 if there is none. */
static uint64_t zstd_window_bytes(struct slice in)
{
    enum { FLAGS_AT = 4, WINDOW_AT = 5, SINGLE_SEGMENT = 0x20 };
    if (in.n <= WINDOW_AT || memcmp(in.at, "\x28\xb5\x2f\xfd", FLAGS_AT) != 0) return 0;
    if (in.at[FLAGS_AT] & SINGLE_SEGMENT) {
        unsigned long long n = ZSTD_getFrameContentSize(in.at, in.n);
        return n != ZSTD_CONTENTSIZE_ERROR ? n : 0;
    }
    uint64_t base = UINT64_C(1024) << (in.at[WINDOW_AT] >> 3);
    return base + base / 8 * (in.at[WINDOW_AT] & 7);
}

static enum status zstd_begin_frame(struct decompressor *d)
{
    if (is_legacy_frame(d->in.at, d->in.n)) return STATUS_CORRUPT;
    if (zstd_window_bytes(d->in) > ZSTD_STREAM_WINDOW_BYTES_MAX)
        d->incompatibility = "The batch's zstd window is larger than 128 MiB, which Java rejects.";
    d->is_inside_frame = true;
    if (d->zstd == NULL) d->zstd = ZSTD_createDCtx();
    return d->zstd != NULL ? STATUS_OK : STATUS_NO_MEMORY;
}

static enum status zstd_whole_frame_step(struct decompressor *d)
{
    enum status s = zstd_begin_frame(d);
    if (s != STATUS_OK) return s;
    struct slice frame = slice_of(d->in.at, ZSTD_findFrameCompressedSize(d->in.at, d->in.n));
    if (ZSTD_isError(frame.n)) return STATUS_CORRUPT;
    consume(d, frame.n);
    end_frame(d);
    return zstd_frame(d->zstd, frame, &d->out);
}

/* A frame is one chunk if its window would take more memory than its output may. */
static enum status zstd_chunk_step(struct decompressor *d)
{
    uint64_t window_bytes = d->is_inside_frame ? 0 : zstd_window_bytes(d->in);
    if (window_bytes > d->allowed_bytes || window_bytes > ZSTD_STREAM_WINDOW_BYTES_MAX)
        return zstd_whole_frame_step(d);
    enum status s = d->is_inside_frame ? STATUS_OK : zstd_begin_frame(d);
    if (s != STATUS_OK) return s;
    ZSTD_inBuffer in = { d->in.at, d->in.n, 0 };
    ZSTD_outBuffer out = { d->out.at + d->out.n, d->out.capacity - d->out.n, 0 };
    size_t code = ZSTD_decompressStream(d->zstd, &out, &in);
    if (ZSTD_isError(code)) return zstd_status(code);
    d->out.n += out.pos;
    consume(d, in.pos);
    if (code == 0) end_frame(d);
    return code == 0 || out.pos > 0 || in.pos > 0 ? STATUS_OK : STATUS_CORRUPT; /* cut short */
}

/* ---- any codec ------------------------------------------------------------------------------ */

enum extent { EXTENT_CHUNK, EXTENT_ALL };

static enum status step(struct decompressor *d, enum extent extent)
{
    switch (d->codec) {
    case DECOMPRESS_GZIP: return gzip_step(d);
    case DECOMPRESS_SNAPPY: return snappy_step(d);
    case DECOMPRESS_LZ4: return lz4_step(d);
    case DECOMPRESS_ZSTD:
        return extent == EXTENT_ALL ? zstd_whole_frame_step(d) : zstd_chunk_step(d);
    default: return STATUS_INVALID;
    }
}

static struct slice run(struct decompressor *d, enum extent extent)
{
    struct output *o = &d->out;
    o->n = 0;
    o->limit_bytes =
        d->allowed_bytes < DECOMPRESS_BYTES_MAX ? d->allowed_bytes : DECOMPRESS_BYTES_MAX;
    if (d->status == STATUS_OK && extent == EXTENT_CHUNK && o->capacity < CHUNK_BYTES &&
        o->capacity <= o->limit_bytes)
        d->status = output_grow(o, CHUNK_BYTES);
    while (d->status == STATUS_OK && !d->is_done && (extent == EXTENT_ALL || o->n == 0)) {
        size_t n = o->n;
        bool is_later_frame = d->is_after_first_frame;
        d->status = output_room(o);
        if (d->status == STATUS_OK) d->status = step(d, extent);
        if (is_later_frame && o->n > n)
            d->incompatibility = "The batch's records are in several compressed frames, but some "
                                 "clients read only the first.";
        d->has_begun = true;
    }
    if (d->status == STATUS_OK && o->n > o->limit_bytes) d->status = STATUS_TOO_BIG;
    if (d->status != STATUS_OK) return SLICE_NULL;
    d->allowed_bytes -= o->n;
    return slice_of(o->at, o->n);
}

static void close_contexts(struct decompressor *d)
{
    if (d->gzip.state != NULL) inflateEnd(&d->gzip);
    LZ4F_freeDecompressionContext(d->lz4);
    ZSTD_freeDCtx(d->zstd);
    d->gzip = (z_stream){ 0 };
    d->lz4 = NULL;
    d->zstd = NULL;
}

struct decompressor *decompressor_new(void)
{
    struct decompressor *d = calloc(1, sizeof *d);
    ASSERT(d != NULL);
    return d;
}

void decompressor_free(struct decompressor *d)
{
    close_contexts(d);
    free(d->out.at);
    free(d);
}

void decompressor_start(struct decompressor *d, unsigned codec, struct slice in, size_t limit_bytes)
{
    /* Only a context that has finished its frame is ready for another. */
    if (d->is_inside_frame || d->status != STATUS_OK) close_contexts(d);
    d->codec = codec;
    d->in = in;
    d->has_begun = d->is_inside_frame = d->is_after_first_frame = d->is_done = false;
    d->allowed_bytes = limit_bytes;
    d->incompatibility = NULL;
    d->status = STATUS_OK;
    if (in.n == 0) d->status = STATUS_CORRUPT; /* each format has a header */
    if (in.n > DECOMPRESS_BYTES_MAX) d->status = STATUS_TOO_BIG;
}

struct slice decompressor_next(struct decompressor *d)
{
    return run(d, EXTENT_CHUNK);
}

struct slice decompressor_all(struct decompressor *d)
{
    return run(d, EXTENT_ALL);
}

enum status decompressor_status(const struct decompressor *d)
{
    return d->status;
}

const char *decompressor_incompatibility(const struct decompressor *d)
{
    return d->incompatibility;
}

enum status decompress(unsigned codec, struct slice in, size_t limit_bytes,
                       struct decompressed *out)
{
    *out = (struct decompressed){ .bytes = SLICE_NULL };
    if (codec == DECOMPRESS_NONE) {
        if (in.n > limit_bytes || in.n > DECOMPRESS_BYTES_MAX) return STATUS_TOO_BIG;
        out->bytes = in;
        return STATUS_OK;
    }
    struct decompressor d = { .status = STATUS_OK };
    decompressor_start(&d, codec, in, limit_bytes);
    struct slice bytes = decompressor_all(&d);
    close_contexts(&d);
    if (d.status == STATUS_OK)
        *out = (struct decompressed){ .bytes = bytes, .owned = d.out.at };
    else
        free(d.out.at);
    return d.status;
}

void decompressed_close(struct decompressed *d)
{
    free(d->owned);
    *d = (struct decompressed){ .bytes = SLICE_NULL };
}
