#include "common/compress/recompress.h"

#include <lz4frame.h>
#include <lz4hc.h>
#include <snappy-c.h>
#include <stdlib.h>
#include <zlib.h>
#include <zstd.h>

#include "common/base/assert.h"
#include "common/compress/xerial.h"

struct output {
    uint8_t *at;
    size_t n;
};

struct method {
    unsigned codec;
    int level; /* as Kafka numbers it */
    bool is_xerial;
    bool finds_distant_matches; /* zstd */
};

enum { KAFKA_LZ4_FAST_LEVEL = 9 };

static enum status output_new(struct output *o, size_t capacity)
{
    o->at = malloc(capacity);
    o->n = capacity;
    return o->at != NULL ? STATUS_OK : STATUS_NO_MEMORY;
}

static enum status gzip(struct slice in, int level, struct output *o)
{
    enum { GZIP_FORM = 16, MEMORY_LEVEL = 8 };
    z_stream z = { .next_in = (Bytef *)in.at, .avail_in = (uInt)in.n };
    if (deflateInit2(&z, level, Z_DEFLATED, MAX_WBITS + GZIP_FORM, MEMORY_LEVEL,
                     Z_DEFAULT_STRATEGY) != Z_OK)
        return STATUS_NO_MEMORY;
    enum status s = output_new(o, deflateBound(&z, (uLong)in.n));
    if (s == STATUS_OK) {
        z.next_out = o->at;
        z.avail_out = (uInt)o->n;
        int code = deflate(&z, Z_FINISH);
        ASSERT(code == Z_STREAM_END); /* there is room for the worst */
        o->n = z.total_out;
    }
    deflateEnd(&z);
    return s;
}

static size_t snappy_block(struct slice in, uint8_t *at, size_t room)
{
    size_t n = room;
    snappy_status code = snappy_compress((const char *)in.at, in.n, (char *)at, &n);
    ASSERT(code == SNAPPY_OK);
    return n;
}

static enum status snappy(struct slice in, struct output *o)
{
    enum status s = output_new(o, snappy_max_compressed_length(in.n));
    if (s == STATUS_OK) o->n = snappy_block(in, o->at, o->n);
    return s;
}

static enum status snappy_xerial(struct slice in, struct output *o)
{
    size_t blocks = in.n / XERIAL_BLOCK_BYTES + 1, n = XERIAL_HEADER_BYTES;
    size_t block_max = XERIAL_LENGTH_BYTES + snappy_max_compressed_length(XERIAL_BLOCK_BYTES);
    enum status s = output_new(o, XERIAL_HEADER_BYTES + blocks * block_max);
    if (s != STATUS_OK) return s;
    memcpy(o->at, xerial_header, XERIAL_HEADER_BYTES);
    while (in.n > 0) {
        size_t plain = in.n < XERIAL_BLOCK_BYTES ? in.n : XERIAL_BLOCK_BYTES;
        uint8_t *length = o->at + n;
        n += XERIAL_LENGTH_BYTES;
        size_t block = snappy_block(slice_of(in.at, plain), o->at + n, o->n - n);
        for (int i = 0; i < XERIAL_LENGTH_BYTES; i++) length[i] = (uint8_t)(block >> (24 - 8 * i));
        n += block;
        in = slice_of(in.at + plain, in.n - plain);
    }
    o->n = n;
    return STATUS_OK;
}

static enum status lz4(struct slice in, int level, struct output *o)
{
    LZ4F_preferences_t how = { .frameInfo = { .blockMode = LZ4F_blockIndependent,
                                              .blockSizeID = LZ4F_max64KB } };
    /* Kafka uses the fast compressor at its default level, and LZ4 HC at every other level. */
    if (level != KAFKA_LZ4_FAST_LEVEL)
        how.compressionLevel = level < LZ4HC_CLEVEL_MIN ? LZ4HC_CLEVEL_MIN : level;
    enum status s = output_new(o, LZ4F_compressFrameBound(in.n, &how));
    if (s != STATUS_OK) return s;
    o->n = LZ4F_compressFrame(o->at, o->n, in.at, in.n, &how);
    if (!LZ4F_isError(o->n)) return STATUS_OK;
    free(o->at);
    o->at = NULL;
    return STATUS_NO_MEMORY; /* nothing else can fail: there is room for the worst */
}

static enum status zstd(struct slice in, const struct method *m, struct output *o)
{
    enum { WINDOW_LOG = 23 }; /* clients must know 8 MiB: producers may have used them */
    enum status s = output_new(o, ZSTD_compressBound(in.n));
    if (s != STATUS_OK) return s;
    ZSTD_CCtx *z = ZSTD_createCCtx();
    if (z != NULL) {
        ZSTD_CCtx_setParameter(z, ZSTD_c_compressionLevel, m->level);
        ZSTD_CCtx_setParameter(z, ZSTD_c_windowLog, WINDOW_LOG);
        if (m->finds_distant_matches)
            ZSTD_CCtx_setParameter(z, ZSTD_c_enableLongDistanceMatching, 1);
        o->n = ZSTD_compress2(z, o->at, o->n, in.at, in.n);
        ZSTD_freeCCtx(z);
        if (!ZSTD_isError(o->n)) return STATUS_OK;
    }
    free(o->at);
    o->at = NULL;
    return STATUS_NO_MEMORY;
}

static enum status run(const struct method *m, struct slice in, struct output *o)
{
    switch (m->codec) {
    case DECOMPRESS_GZIP: return gzip(in, m->level, o);
    case DECOMPRESS_SNAPPY: return m->is_xerial ? snappy_xerial(in, o) : snappy(in, o);
    case DECOMPRESS_LZ4: return lz4(in, m->level, o);
    case DECOMPRESS_ZSTD: return zstd(in, m, o);
    default: return STATUS_INVALID;
    }
}

static enum status recompress_by(const struct method *m, struct slice in, struct recompressed *out)
{
    struct output o = { 0 };
    *out = (struct recompressed){ .bytes = SLICE_NULL };
    if (in.n > DECOMPRESS_BYTES_MAX) return STATUS_TOO_BIG;
    if (m->codec == DECOMPRESS_NONE) {
        out->bytes = in;
        return STATUS_OK;
    }
    enum status s = run(m, in, &o);
    if (s == STATUS_OK) *out = (struct recompressed){ .bytes = slice_of(o.at, o.n), .owned = o.at };
    return s;
}

enum status recompress(unsigned codec, struct slice in, struct slice like, struct recompressed *out)
{
    struct method m = { .codec = codec,
                        .is_xerial = is_xerial(like),
                        .finds_distant_matches = true };
    if (codec == DECOMPRESS_GZIP) m.level = Z_DEFAULT_COMPRESSION;
    if (codec == DECOMPRESS_LZ4) m.level = KAFKA_LZ4_FAST_LEVEL;
    if (codec == DECOMPRESS_ZSTD) m.level = ZSTD_CLEVEL_DEFAULT;
    return recompress_by(&m, in, out);
}

enum status recompress_at_level(unsigned codec, int level, struct slice in,
                                struct recompressed *out)
{
    return recompress_by(&(struct method){ .codec = codec, .level = level, .is_xerial = true }, in,
                         out);
}

void recompressed_close(struct recompressed *c)
{
    free(c->owned);
    *c = (struct recompressed){ .bytes = SLICE_NULL };
}
