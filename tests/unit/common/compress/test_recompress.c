#include <lz4frame.h>
#include <stdlib.h>
#include <string.h>

#include "common/base/rng.h"
#include "common/compress/recompress.h"
#include "common/compress/xerial.h"
#include "tests/lib/c/test.h"

/* Half words that repeat, half noise. */
static uint8_t *sample(size_t n)
{
    struct rng rng = { 7 };
    uint8_t *at = malloc(n + 1);
    assert_non_null(at);
    for (size_t i = 0; i < n; i++)
        at[i] = i / 1000 % 2 == 0 ? (uint8_t)("compaction"[i % 10]) : (uint8_t)rng_next(&rng);
    return at;
}

static struct recompressed squeeze(unsigned codec, struct slice in, struct slice like)
{
    struct recompressed c;
    assert_int_equal(recompress(codec, in, like, &c), STATUS_OK);
    return c;
}

TEST(what_was_compressed_comes_back)
{
    static const size_t sizes[] = { 1, 100, 32768, 32769, 3000000 };
    struct slice xerial = slice_of(xerial_header, sizeof xerial_header);
    for (size_t i = 0; i < sizeof sizes / sizeof *sizes; i++) {
        uint8_t *plain = sample(sizes[i]);
        struct slice in = slice_of(plain, sizes[i]);
        for (unsigned codec = DECOMPRESS_NONE; codec <= DECOMPRESS_ZSTD; codec++) {
            for (int framed = 0; framed < 2; framed++) {
                struct recompressed c = squeeze(codec, in, framed ? xerial : SLICE_NULL);
                struct decompressed d;
                assert_int_equal(decompress(codec, c.bytes, in.n, &d), STATUS_OK);
                assert_true(slice_equal(d.bytes, in));
                decompressed_close(&d);
                recompressed_close(&c);
            }
        }
        free(plain);
    }
}

TEST(snappy_keeps_the_frames_that_it_came_in)
{
    struct slice in = slice_of_text("some records"), like = slice_of(xerial_header, 16);
    struct recompressed raw = squeeze(DECOMPRESS_SNAPPY, in, slice_of_text("raw"));
    struct recompressed framed = squeeze(DECOMPRESS_SNAPPY, in, like);
    assert_false(is_xerial(raw.bytes));
    assert_true(is_xerial(framed.bytes));
    recompressed_close(&raw);
    recompressed_close(&framed);
}

/* Java's client refuses blocks that refer to the ones before. */
TEST(lz4_blocks_stand_alone)
{
    uint8_t *plain = sample(300000);
    struct recompressed c = squeeze(DECOMPRESS_LZ4, slice_of(plain, 300000), SLICE_NULL);
    LZ4F_dctx *d;
    LZ4F_frameInfo_t info;
    size_t n = c.bytes.n;
    assert_false(LZ4F_isError(LZ4F_createDecompressionContext(&d, LZ4F_VERSION)));
    assert_false(LZ4F_isError(LZ4F_getFrameInfo(d, &info, c.bytes.at, &n)));
    assert_int_equal(info.blockMode, LZ4F_blockIndependent);
    LZ4F_freeDecompressionContext(d);
    recompressed_close(&c);
    free(plain);
}

TEST(what_nobody_could_open_is_not_made)
{
    struct recompressed c;
    assert_int_equal(recompress(5, slice_of_text("x"), SLICE_NULL, &c), STATUS_INVALID);
    assert_int_equal(recompress(DECOMPRESS_ZSTD, slice_of("", DECOMPRESS_BYTES_MAX + 1), SLICE_NULL,
                                &c),
                     STATUS_TOO_BIG);
}
