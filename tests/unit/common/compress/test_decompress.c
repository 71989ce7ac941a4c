#include <lz4frame.h>
#include <snappy-c.h>
#include <stdbool.h>
#include <stdlib.h>
#include <string.h>
#include <time.h>
#include <zlib.h>
#include <zstd.h>

#include "common/base/rng.h"
#include "common/compress/decompressor.h"
#include "tests/lib/c/test.h"

/* ---- what producers make -------------------------------------------------------------------- */

struct bytes {
    uint8_t *at;
    size_t n;
};

enum form { FORM_GZIP, FORM_SNAPPY, FORM_XERIAL, FORM_LZ4, FORM_ZSTD, FORMS };
static const unsigned codec_of[FORMS] = { DECOMPRESS_GZIP, DECOMPRESS_SNAPPY, DECOMPRESS_SNAPPY,
                                          DECOMPRESS_LZ4, DECOMPRESS_ZSTD };

static struct bytes bytes_new(size_t n)
{
    struct bytes b = { .at = calloc(1, n + 1), .n = n };
    assert_non_null(b.at);
    return b;
}

static struct slice slice(struct bytes b)
{
    return slice_of(b.at, b.n);
}

static struct bytes make_gzip(struct slice in)
{
    struct bytes out = bytes_new(in.n + in.n / 1000 + 64);
    z_stream z = { .next_in = (Bytef *)in.at,
                   .avail_in = (uInt)in.n,
                   .next_out = out.at,
                   .avail_out = (uInt)out.n };
    assert_int_equal(deflateInit2(&z, 6, Z_DEFLATED, MAX_WBITS + 16, 8, Z_DEFAULT_STRATEGY), Z_OK);
    assert_int_equal(deflate(&z, Z_FINISH), Z_STREAM_END);
    out.n = z.total_out;
    deflateEnd(&z);
    return out;
}

static struct bytes make_snappy(struct slice in)
{
    struct bytes out = bytes_new(snappy_max_compressed_length(in.n));
    assert_int_equal(snappy_compress((const char *)in.at, in.n, (char *)out.at, &out.n), SNAPPY_OK);
    return out;
}

/* Blocks of 32 KiB, as snappy-java's stream writes them. */
static struct bytes make_xerial(struct slice in)
{
    static const uint8_t header[] = {
        0x82, 'S', 'N', 'A', 'P', 'P', 'Y', 0, 0, 0, 0, 1, 0, 0, 0, 1
    };
    struct bytes out = bytes_new(in.n * 2 + 100);
    memcpy(out.at, header, sizeof header);
    out.n = sizeof header;
    while (in.n > 0) {
        size_t n = in.n < 32768 ? in.n : 32768;
        struct bytes block = make_snappy(slice_of(in.at, n));
        for (int i = 0; i < 4; i++) out.at[out.n + (size_t)i] = (uint8_t)(block.n >> (24 - 8 * i));
        memcpy(out.at + out.n + 4, block.at, block.n);
        out.n += 4 + block.n;
        in = slice_of(in.at + n, in.n - n);
        free(block.at);
    }
    return out;
}

static struct bytes make_lz4(struct slice in)
{
    LZ4F_preferences_t p = { .frameInfo = { .contentChecksumFlag = LZ4F_contentChecksumEnabled } };
    struct bytes out = bytes_new(LZ4F_compressFrameBound(in.n, &p));
    out.n = LZ4F_compressFrame(out.at, out.n, in.at, in.n, &p);
    assert_false(LZ4F_isError(out.n));
    return out;
}

static struct bytes make_zstd(struct slice in)
{
    struct bytes out = bytes_new(ZSTD_compressBound(in.n));
    out.n = ZSTD_compress(out.at, out.n, in.at, in.n, 3);
    assert_false(ZSTD_isError(out.n));
    return out;
}

static struct bytes make(enum form form, struct slice in)
{
    switch (form) {
    case FORM_GZIP: return make_gzip(in);
    case FORM_SNAPPY: return make_snappy(in);
    case FORM_XERIAL: return make_xerial(in);
    case FORM_LZ4: return make_lz4(in);
    case FORM_ZSTD: return make_zstd(in);
    case FORMS: break;
    }
    fail();
    return (struct bytes){ 0 };
}

/* Half words that repeat, half noise. */
static struct bytes sample(size_t n, uint64_t seed)
{
    struct rng rng = { seed };
    struct bytes b = bytes_new(n);
    for (size_t i = 0; i < n; i++)
        b.at[i] = i / 64 % 2 == 0 ? (uint8_t)"flotilla "[i % 9] : (uint8_t)rng_next(&rng);
    return b;
}

static uint64_t now_ms(void)
{
    struct timespec t;
    clock_gettime(CLOCK_MONOTONIC, &t);
    return (uint64_t)t.tv_sec * 1000 + (uint64_t)t.tv_nsec / 1000000;
}

static void assert_refused(unsigned codec, struct slice in, size_t limit_bytes,
                           enum status expected)
{
    struct decompressed d;
    assert_string_equal(status_name(decompress(codec, in, limit_bytes, &d)), status_name(expected));
    assert_null(d.bytes.at);
    assert_null(d.owned);
}

static void assert_gives(unsigned codec, struct slice in, size_t limit_bytes, struct slice expected)
{
    struct decompressed d;
    assert_string_equal(status_name(decompress(codec, in, limit_bytes, &d)), "OK");
    assert_true(slice_equal(d.bytes, expected));
    assert_non_null(d.bytes.at);
    decompressed_close(&d);
}

/* ---- what is right -------------------------------------------------------------------------- */

TEST(every_form_gives_back_what_went_in)
{
    static const size_t sizes[] = { 1, 2, 100, 4095, 4096, 4097, 32768, 65537, 1 << 20, 3000001 };
    for (enum form form = 0; form < FORMS; form++)
        for (size_t i = 0; i < sizeof sizes / sizeof sizes[0]; i++) {
            struct bytes plain = sample(sizes[i], 7 + i), packed = make(form, slice(plain));
            assert_gives(codec_of[form], slice(packed), DECOMPRESS_BYTES_MAX, slice(plain));
            free(plain.at);
            free(packed.at);
        }
}

TEST(nothing_is_something_in_every_form)
{
    for (enum form form = 0; form < FORMS; form++) {
        struct bytes packed = make(form, slice_of("", 0));
        assert_gives(codec_of[form], slice(packed), 100, slice_of("", 0));
        free(packed.at);
        assert_refused(codec_of[form], slice_of("", 0), 100, STATUS_CORRUPT);
    }
}

/* Bytes that no library linked here made: Python's gzip, the lz4 and zstd commands on a pipe (no
 * length in their headers, a checksum at the end), and snappy-java's framing as it is described. */
TEST(foreign_bytes_are_understood)
{
    static const uint8_t gzip[] = { 0x1f, 0x8b, 0x08, 0x00, 0x00, 0x00, 0x00, 0x00, 0x02,
                                    0x03, 0xcb, 0x48, 0xcd, 0xc9, 0xc9, 0x07, 0x00, 0x86,
                                    0xa6, 0x10, 0x36, 0x05, 0x00, 0x00, 0x00 };
    static const uint8_t xerial[] = { 0x82, 'S', 'N', 'A',  'P', 'P', 'Y', 0,   0,
                                      0,    0,   1,   0,    0,   0,   1,   0,   0,
                                      0,    7,   5,   0x10, 'h', 'e', 'l', 'l', 'o' };
    static const uint8_t lz4[] = { 0x04, 0x22, 0x4d, 0x18, 0x64, 0x40, 0xa7, 0x05,
                                   0x00, 0x00, 0x80, 0x68, 0x65, 0x6c, 0x6c, 0x6f,
                                   0x00, 0x00, 0x00, 0x00, 0xf9, 0x77, 0x00, 0xfb };
    static const uint8_t zstd[] = { 0x28, 0xb5, 0x2f, 0xfd, 0x04, 0x58, 0x29, 0x00, 0x00,
                                    0x68, 0x65, 0x6c, 0x6c, 0x6f, 0xa3, 0x6d, 0x9f, 0x88 };
    struct slice hello = slice_of_text("hello");
    assert_gives(DECOMPRESS_GZIP, slice_of(gzip, sizeof gzip), 5, hello);
    assert_gives(DECOMPRESS_SNAPPY, slice_of(xerial, sizeof xerial), 5, hello);
    assert_gives(DECOMPRESS_SNAPPY, slice_of(xerial + 20, 7), 5, hello);
    assert_gives(DECOMPRESS_LZ4, slice_of(lz4, sizeof lz4), 5, hello);
    assert_gives(DECOMPRESS_ZSTD, slice_of(zstd, sizeof zstd), 5, hello);
}

TEST(frames_one_after_the_other_are_one_content)
{
    static const enum form forms[] = { FORM_GZIP, FORM_LZ4, FORM_ZSTD };
    for (size_t i = 0; i < 3; i++) {
        struct bytes plain = sample(10000, 3);
        struct bytes a = make(forms[i], slice_of(plain.at, 4000));
        struct bytes b = make(forms[i], slice_of(plain.at + 4000, 6000));
        struct bytes both = bytes_new(a.n + b.n);
        memcpy(both.at, a.at, a.n);
        memcpy(both.at + a.n, b.at, b.n);
        assert_gives(codec_of[forms[i]], slice(both), 10000, slice(plain));
        free(plain.at);
        free(a.at);
        free(b.at);
        free(both.at);
    }
}

TEST(without_a_codec_the_input_is_the_output)
{
    struct slice in = slice_of_text("plain");
    struct decompressed d;
    assert_int_equal(decompress(DECOMPRESS_NONE, in, 5, &d), STATUS_OK);
    assert_ptr_equal(d.bytes.at, in.at);
    decompressed_close(&d);
    assert_refused(DECOMPRESS_NONE, in, 4, STATUS_TOO_BIG);
}

TEST(an_unknown_codec_is_said_to_be_one)
{
    for (unsigned codec = 5; codec < 9; codec++)
        assert_refused(codec, slice_of_text("hello"), 100, STATUS_INVALID);
}

/* ---- the limit ------------------------------------------------------------------------------ */

TEST(output_up_to_the_limit_is_given_and_one_byte_more_is_not)
{
    static const size_t sizes[] = { 1, 4095, 4096, 4097, 8192, 32768, 100000 };
    for (enum form form = 0; form < FORMS; form++)
        for (size_t i = 0; i < sizeof sizes / sizeof sizes[0]; i++) {
            struct bytes plain = sample(sizes[i], 11), packed = make(form, slice(plain));
            assert_gives(codec_of[form], slice(packed), sizes[i], slice(plain));
            assert_refused(codec_of[form], slice(packed), sizes[i] - 1, STATUS_TOO_BIG);
            assert_refused(codec_of[form], slice(packed), 0, STATUS_TOO_BIG);
            free(plain.at);
            free(packed.at);
        }
}

/* 4 bytes of input for each 128 KiB of output. */
static struct bytes zstd_bomb(size_t blocks)
{
    static const uint8_t header[] = { 0x28, 0xb5, 0x2f, 0xfd, 0x00, 0x58 }; /* window of 2 MiB */
    struct bytes out = bytes_new(sizeof header + blocks * 4);
    memcpy(out.at, header, sizeof header);
    for (size_t i = 0; i < blocks; i++) {
        uint32_t block = (uint32_t)(i + 1 == blocks) | 1u << 1 | (128u << 10) << 3;
        memcpy(out.at + sizeof header + i * 4,
               (uint8_t[]){ (uint8_t)block, (uint8_t)(block >> 8), (uint8_t)(block >> 16), 'x' },
               4);
    }
    return out;
}

/* `of` copies of the frame of 64 MiB of zeros. */
static struct bytes repeated_bomb(enum form form, size_t of)
{
    struct bytes zeros = bytes_new(DECOMPRESS_BYTES_MAX), one = make(form, slice(zeros));
    struct bytes out = bytes_new(one.n * of);
    for (size_t i = 0; i < of; i++) memcpy(out.at + i * one.n, one.at, one.n);
    free(zeros.at);
    free(one.at);
    return out;
}

static void assert_bomb_is_refused(unsigned codec, struct bytes bomb)
{
    uint64_t begun = now_ms();
    assert_refused(codec, slice(bomb), SIZE_MAX, STATUS_TOO_BIG);
    assert_refused(codec, slice(bomb), MIB(1), STATUS_TOO_BIG);
    assert_true(now_ms() - begun < 5000); /* some tens of ms without sanitizers */
    free(bomb.at);
}

TEST(bombs_are_refused_at_the_limit)
{
    assert_bomb_is_refused(DECOMPRESS_ZSTD, zstd_bomb(1 << 20)); /* 4 MiB would be 128 GiB */
    assert_bomb_is_refused(DECOMPRESS_GZIP, repeated_bomb(FORM_GZIP, 64));
    assert_bomb_is_refused(DECOMPRESS_LZ4, repeated_bomb(FORM_LZ4, 4));
    assert_bomb_is_refused(DECOMPRESS_ZSTD, repeated_bomb(FORM_ZSTD, 1000));
}

/* ---- headers that lie ----------------------------------------------------------------------- */

TEST(a_claimed_length_costs_nothing)
{
    /* 4 GiB - 1 from nothing; 64 MiB from three bytes; 127 bytes from one */
    static const uint8_t snappy[][8] = { { 0xff, 0xff, 0xff, 0xff, 0x0f },
                                         { 0x80, 0x80, 0x80, 0x20, 0x00, 'x' },
                                         { 0x7f } };
    static const size_t snappy_n[] = { 5, 6, 1 };
    /* a content of 2^62 bytes, then one empty last block */
    static const uint8_t zstd[] = { 0x28, 0xb5, 0x2f, 0xfd, 0xc0, 0x58, 0,    0,   0,
                                    0,    0,    0,    0,    0x40, 0x01, 0x00, 0x00 };
    for (size_t i = 0; i < 3; i++)
        assert_refused(DECOMPRESS_SNAPPY, slice_of(snappy[i], snappy_n[i]), SIZE_MAX,
                       STATUS_CORRUPT);
    assert_refused(DECOMPRESS_ZSTD, slice_of(zstd, sizeof zstd), SIZE_MAX, STATUS_CORRUPT);
}

TEST(a_zstd_frame_is_opened_whatever_window_it_declares)
{
    /* exponent 13 is 8 MiB, 13 and an eighth is more, 21 is what --ultra --long=31 writes */
    uint8_t frame[] = {
        0x28, 0xb5, 0x2f, 0xfd, 0x00, 13 << 3, 0x29, 0, 0, 'h', 'e', 'l', 'l', 'o'
    };
    assert_gives(DECOMPRESS_ZSTD, slice_of(frame, sizeof frame), 100, slice_of_text("hello"));
    frame[5] = 13 << 3 | 1;
    assert_gives(DECOMPRESS_ZSTD, slice_of(frame, sizeof frame), 100, slice_of_text("hello"));
    frame[5] = 0xa8;
    assert_gives(DECOMPRESS_ZSTD, slice_of(frame, sizeof frame), 100, slice_of_text("hello"));
}

TEST(a_xerial_block_longer_than_the_rest_is_refused)
{
    uint8_t in[] = { 0x82, 'S', 'N', 'A', 'P', 'P', 'Y', 0,    0,   0,   0,   1,   0,  0,
                     0,    1,   0,   0,   0,   7,   5,   0x10, 'h', 'e', 'l', 'l', 'o' };
    static const uint8_t lengths[][4] = { { 0, 0, 0, 8 },
                                          { 0x7f, 0xff, 0xff, 0xff },
                                          { 0xff, 0xff, 0xff, 0xff },
                                          { 0, 0, 0, 6 },
                                          { 0 } };
    for (size_t i = 0; i < sizeof lengths / sizeof lengths[0]; i++) {
        memcpy(in + 16, lengths[i], 4);
        assert_refused(DECOMPRESS_SNAPPY, slice_of(in, sizeof in), 100, STATUS_CORRUPT);
    }
}

/* ---- damage --------------------------------------------------------------------------------- */

TEST(what_is_cut_short_is_corrupt_at_every_length)
{
    for (enum form form = 0; form < FORMS; form++) {
        struct bytes plain = sample(3000, 5), packed = make(form, slice(plain));
        for (size_t n = 0; n < packed.n; n++) {
            /* a copy of its own, so that a byte read beyond it is seen */
            uint8_t *cut = malloc(n + (n == 0));
            memcpy(cut, packed.at, n);
            bool is_xerial_header = form == FORM_XERIAL && n == 16; /* valid, without blocks */
            if (!is_xerial_header)
                assert_refused(codec_of[form], slice_of(cut, n), MIB(1), STATUS_CORRUPT);
            free(cut);
        }
        free(plain.at);
        free(packed.at);
    }
}

TEST(what_follows_the_end_is_corrupt)
{
    for (enum form form = 0; form < FORMS; form++) {
        struct bytes plain = sample(3000, 5), packed = make(form, slice(plain));
        struct bytes longer = bytes_new(packed.n + 9);
        memcpy(longer.at, packed.at, packed.n);
        memcpy(longer.at + packed.n, "\xff\xff\xff\xffgarbage", 9);
        assert_refused(codec_of[form], slice(longer), MIB(1), STATUS_CORRUPT);
        free(plain.at);
        free(packed.at);
        free(longer.at);
    }
}

/* Some forms have no checksum: what comes out may be wrong, but is never more than the limit. */
TEST(damage_and_noise_end_in_a_status)
{
    struct rng rng = { 20260131 };
    for (int round = 0; round < 4000; round++) {
        enum form form = (enum form)rng_below(&rng, FORMS);
        struct bytes plain = sample(1 + rng_below(&rng, 2000), rng_next(&rng));
        struct bytes packed = make(form, slice(plain));
        bool is_noise = round % 4 == 0;
        size_t changes = is_noise ? packed.n : 1 + rng_below(&rng, 3);
        for (size_t i = 0; i < changes; i++)
            packed.at[is_noise ? i : rng_below(&rng, packed.n)] = (uint8_t)rng_next(&rng);
        struct decompressed d;
        enum status s = decompress(codec_of[form], slice(packed), 5000, &d);
        assert_true(s == STATUS_OK || s == STATUS_CORRUPT || s == STATUS_TOO_BIG);
        assert_true(s != STATUS_OK || d.bytes.n <= 5000);
        decompressed_close(&d);
        free(plain.at);
        free(packed.at);
    }
}

/* ---- in chunks ------------------------------------------------------------------------------ */

static void assert_chunks_give(struct decompressor *d, unsigned codec, struct slice in,
                               struct slice expected)
{
    size_t n = 0;
    decompressor_start(d, codec, in, expected.n);
    for (struct slice chunk; (chunk = decompressor_next(d)).n > 0; n += chunk.n) {
        assert_true(chunk.n <= expected.n - n);
        assert_true(slice_equal(chunk, slice_of(expected.at + n, chunk.n)));
    }
    assert_int_equal(decompressor_status(d), STATUS_OK);
    assert_int_equal(n, expected.n);
}

static enum status drain(struct decompressor *d, unsigned codec, struct slice in,
                         size_t limit_bytes)
{
    decompressor_start(d, codec, in, limit_bytes);
    while (decompressor_next(d).n > 0) continue;
    return decompressor_status(d);
}

TEST(a_decompressor_gives_the_content_whatever_became_of_its_previous_input)
{
    static const size_t sizes[] = { 2, 700000, 262144, 100, 262145 };
    struct decompressor *d = decompressor_new();
    for (size_t i = 0; i < sizeof sizes / sizeof *sizes; i++)
        for (enum form form = 0; form < FORMS; form++) {
            struct bytes plain = sample(sizes[i], i), packed = make(form, slice(plain));
            unsigned codec = codec_of[form];
            assert_chunks_give(d, codec, slice(packed), slice(plain));
            assert_int_equal(drain(d, codec, slice(packed), plain.n - 1), STATUS_TOO_BIG);
            assert_int_equal(drain(d, codec, slice_of(packed.at, packed.n - 1), SIZE_MAX),
                             STATUS_CORRUPT);
            decompressor_start(d, codec, slice(packed), SIZE_MAX);
            assert_true(decompressor_next(d).n > 0); /* The rest is abandoned. */
            decompressor_start(d, codec, slice(packed), SIZE_MAX);
            assert_true(slice_equal(decompressor_all(d), slice(plain)));
            assert_chunks_give(d, codec, slice(packed), slice(plain));
            free(plain.at);
            free(packed.at);
        }
    decompressor_free(d);
}

static bool is_incompatible(unsigned codec, struct bytes take_in)
{
    struct decompressor *d = decompressor_new();
    decompressor_start(d, codec, slice(take_in), SIZE_MAX);
    decompressor_all(d);
    assert_int_equal(decompressor_status(d), STATUS_OK);
    bool result = decompressor_incompatibility(d) != NULL;
    decompressor_free(d);
    free(take_in.at);
    return result;
}

static struct bytes twice(struct bytes take_frame)
{
    struct bytes both = bytes_new(2 * take_frame.n);
    memcpy(both.at, take_frame.at, take_frame.n);
    memcpy(both.at + take_frame.n, take_frame.at, take_frame.n);
    free(take_frame.at);
    return both;
}

TEST(valid_forms_that_some_client_cannot_read_are_reported)
{
    struct bytes plain = sample(100000, 1);
    struct slice small = slice_of(plain.at, 100);
    for (enum form form = 0; form < FORMS; form++)
        assert_false(is_incompatible(codec_of[form], make(form, small)));
    assert_false(is_incompatible(DECOMPRESS_ZSTD, twice(make_zstd(slice_of("", 0)))));
    assert_true(is_incompatible(DECOMPRESS_ZSTD, twice(make_zstd(small))));
    assert_true(is_incompatible(DECOMPRESS_GZIP, twice(make_gzip(small))));
    assert_true(is_incompatible(DECOMPRESS_LZ4, twice(make_lz4(small))));
    assert_true(is_incompatible(DECOMPRESS_LZ4, make_lz4(slice(plain)))); /* linked blocks */
    struct bytes wide = zstd_bomb(1), too_wide = zstd_bomb(1);
    wide.at[5] = 17 << 3;
    too_wide.at[5] = 17 << 3 | 1;
    assert_false(is_incompatible(DECOMPRESS_ZSTD, wide));
    assert_true(is_incompatible(DECOMPRESS_ZSTD, too_wide));
    free(plain.at);
}
