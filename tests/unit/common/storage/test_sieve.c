/* One batch through a compaction. The last test throws dice over contents, codecs and times, and asks a
 * model which records must be there. */
#include <lz4frame.h>
#include <stdio.h>
#include <stdlib.h>
#include <zstd.h>

#include "common/base/rng.h"
#include "common/compress/recompress.h"
#include "common/storage/sieve.h"
#include "proto/record.h"
#include "tests/lib/c/test.h"

enum { RECORDS_MAX = 64, HOUR_MS = 3600000 };

/* key 0: none; value 0: a tombstone */
struct line {
    char key, value;
    int64_t timestamp_ms;
};

struct lines {
    struct line at[RECORDS_MAX];
    uint32_t n;
};

static struct buf *batch_of(const struct lines *lines, uint64_t base_offset, uint16_t attributes)
{
    struct record r[RECORDS_MAX] = { { 0 } };
    for (uint32_t i = 0; i < lines->n; i++) {
        const struct line *l = &lines->at[i];
        r[i].timestamp_ms = l->timestamp_ms;
        r[i].key = l->key != 0 ? slice_of(&l->key, 1) : SLICE_NULL;
        r[i].value = l->value != 0 ? slice_of(&l->value, 1) : SLICE_NULL;
    }
    struct record_batch_options options = { 77, 3, 500, attributes };
    struct buf *encoded = records_encode(NULL, r, lines->n);
    struct recompressed c;
    assert_int_equal(recompress(attributes & BATCH_CODEC_MASK, buf_slice(encoded), SLICE_NULL, &c),
                     STATUS_OK);
    int64_t max_ms = r[0].timestamp_ms;
    for (uint32_t i = 1; i < lines->n; i++)
        if (r[i].timestamp_ms > max_ms) max_ms = r[i].timestamp_ms;
    struct buf *b =
        record_batch_around(NULL, c.bytes, lines->n, r[0].timestamp_ms, max_ms, options);
    recompressed_close(&c);
    buf_unref(encoded);
    record_batch_stamp(b, buf_slice(b), (int64_t)base_offset, 9);
    return b;
}

static struct record_batch view_of(const struct buf *b)
{
    struct record_batch batch;
    assert_int_equal(record_batch_view(buf_slice(b), &batch), STATUS_OK);
    assert_int_equal(batch.bytes.n, b->size_bytes);
    assert_true(record_batch_crc_holds(&batch));
    return batch;
}

/* What a reader gets: "offset key value time" a record. */
static void text_of(const struct buf *b, char *out, size_t size)
{
    struct record_batch batch = view_of(b);
    struct decompressed plain;
    struct record_iterator it;
    struct record r;
    size_t n = 0;
    out[0] = '\0';
    if (batch.count == 0) return;
    assert_int_equal(decompress(record_batch_codec(&batch), batch.records, 1 << 20, &plain),
                     STATUS_OK);
    record_iterator_init(&it, &batch, plain.bytes);
    while (record_next(&it, &r))
        n += (size_t)snprintf(out + n, size - n, "%d%c%c%d ", (int)r.offset,
                              r.key.n > 0 ? r.key.at[0] : '-', r.value.n > 0 ? r.value.at[0] : '-',
                              (int)r.timestamp_ms);
    assert_int_equal(it.status, STATUS_OK);
    decompressed_close(&plain);
}

static struct key_map *keys_of(const struct buf *b)
{
    struct record_batch batch = view_of(b);
    struct key_map *keys = key_map_new((struct siphash_secret){ 3, 4 }, 1000);
    uint64_t end;
    assert_int_equal(sieve_learn(keys, &batch, 0, &end), STATUS_OK);
    assert_int_equal(end, record_batch_offset_end(&batch));
    return keys;
}

/* The batch after a compaction whose map is of this batch alone; NULL: all of it went. */
static struct buf *sift(struct buf *take_b, int64_t now_ms, enum sieved_kind expected)
{
    struct record_batch batch = view_of(take_b);
    struct key_map *keys = keys_of(take_b);
    struct sieve s = { .keys = keys,
                       .keys_end = (uint64_t)record_batch_offset_end(&batch),
                       .now_ms = now_ms,
                       .delete_retention_ms = HOUR_MS };
    struct sieved out;
    assert_int_equal(sieve_batch(&s, &batch, false, &out), STATUS_OK);
    assert_int_equal(out.kind, expected);
    key_map_free(keys);
    if (out.kind == SIEVED_WHOLE) return take_b;
    buf_unref(take_b);
    return out.batch;
}

static void expect(struct buf *take_b, const char *text)
{
    char is[2000];
    text_of(take_b, is, sizeof is);
    assert_string_equal(is, text);
    buf_unref(take_b);
}

/* ---- one rule each ---- */

static const struct lines abac = {
    { { 'a', '1', 10 }, { 'b', '2', 20 }, { 'a', '3', 30 }, { 'c', '4', 5 } }, 4
};

TEST(the_last_value_of_a_key_stays_where_it_was)
{
    for (uint16_t codec = CODEC_NONE; codec < CODEC_COUNT; codec++) {
        struct buf *b = sift(batch_of(&abac, 100, codec), 0, SIEVED_LESS);
        struct record_batch is = view_of(b);
        assert_int_equal(is.base_offset, 100);
        assert_int_equal(is.last_offset_delta, 3);
        assert_int_equal(is.leader_epoch, 9);
        assert_int_equal(is.count, 3);
        assert_int_equal(is.producer_id, 77);
        assert_int_equal(is.producer_epoch, 3);
        assert_int_equal(is.base_sequence, 500);
        assert_int_equal(record_batch_codec(&is), codec);
        expect(b, "101b220 102a330 103c45 ");
    }
}

TEST(nothing_to_do_leaves_every_byte)
{
    struct lines l = { { { 'a', '1', 10 }, { 0, '2', 20 }, { 0, '3', 20 } }, 3 };
    expect(sift(batch_of(&l, 0, CODEC_ZSTD), 0, SIEVED_WHOLE), "0a110 1-220 2-320 ");
}

TEST(the_logs_time_stays_the_time_of_every_record)
{
    struct buf *b = batch_of(&abac, 0, CODEC_LZ4);
    record_batch_stamp_append_time(b, buf_slice(b), 777);
    expect(sift(b, 0, SIEVED_LESS), "1b2777 2a3777 3c4777 ");
}

TEST(a_tombstone_stays_until_its_time_is_over)
{
    struct lines l = { { { 'a', '1', 10 }, { 'a', 0, 20 }, { 'b', '2', 30 } }, 3 };
    struct buf *b = sift(batch_of(&l, 0, CODEC_NONE), 1000, SIEVED_LESS);
    struct record_batch is = view_of(b);
    assert_true(is.attributes & BATCH_DELETE_HORIZON);
    assert_int_equal(is.base_timestamp_ms, 1000 + HOUR_MS);
    assert_int_equal(is.max_timestamp_ms, 30);
    buf_ref(b);
    expect(b, "1a-20 2b230 ");
    b = sift(b, 1000 + HOUR_MS - 1, SIEVED_WHOLE);
    expect(sift(b, 1000 + HOUR_MS, SIEVED_LESS), "2b230 ");
}

TEST(an_empty_batch_keeps_the_place_if_it_must)
{
    struct lines old = { { { 'a', '1', 10 }, { 'b', '1', 10 } }, 2 };
    struct lines new = { { { 'b', '2', 20 }, { 'a', '2', 20 } }, 2 };
    struct buf *b = batch_of(&old, 5, CODEC_GZIP), *later = batch_of(&new, 7, CODEC_NONE);
    struct key_map *keys = keys_of(later);
    struct record_batch batch = view_of(b);
    struct sieve s = { .keys = keys, .keys_end = 9, .now_ms = 0, .delete_retention_ms = HOUR_MS };
    struct sieved out;
    assert_int_equal(sieve_batch(&s, &batch, false, &out), STATUS_OK);
    assert_int_equal(out.kind, SIEVED_GONE);
    assert_int_equal(sieve_batch(&s, &batch, true, &out), STATUS_OK);
    assert_int_equal(out.kind, SIEVED_LESS);
    struct record_batch is = view_of(out.batch);
    assert_int_equal(is.bytes.n, BATCH_HEADER_BYTES);
    assert_int_equal(is.count, 0);
    assert_int_equal(is.base_offset, 5);
    assert_int_equal(record_batch_offset_end(&is), 7);
    /* a later compaction has no use for it */
    struct sieved again;
    assert_int_equal(sieve_batch(&s, &is, true, &again), STATUS_OK);
    assert_int_equal(again.kind, SIEVED_WHOLE);
    assert_int_equal(sieve_batch(&s, &is, false, &again), STATUS_OK);
    assert_int_equal(again.kind, SIEVED_GONE);
    buf_unref(out.batch);
    buf_unref(later);
    buf_unref(b);
    key_map_free(keys);
}

/* Its records may be anything: none of its keys counts, and it stays as it is. */
TEST(what_cannot_be_opened_stays_and_replaces_nothing)
{
    struct lines l = { { { 'a', '1', 10 } }, 1 };
    struct buf *b = batch_of(&abac, 0, CODEC_NONE), *old = batch_of(&l, 0, CODEC_NONE);
    b->bytes[23 + 3] = 2; /* last_offset_delta: the last record lies outside */
    record_batch_seal(b, buf_slice(b));
    struct record_batch batch = view_of(b), before = view_of(old);
    struct key_map *keys = key_map_new((struct siphash_secret){ 3, 4 }, 10);
    struct sieve s = {
        .keys = keys, .keys_end = 1000, .now_ms = 0, .delete_retention_ms = HOUR_MS
    };
    struct sieved out;
    uint64_t end;
    assert_int_equal(sieve_learn(keys, &batch, 0, &end), STATUS_OK);
    assert_int_equal(key_map_count(keys), 0);
    assert_int_equal(sieve_batch(&s, &batch, false, &out), STATUS_OK);
    assert_int_equal(out.kind, SIEVED_WHOLE);
    assert_true(out.is_closed_to_us);
    assert_int_equal(sieve_batch(&s, &before, false, &out), STATUS_OK);
    assert_int_equal(out.kind, SIEVED_WHOLE);
    key_map_free(keys);
    buf_unref(b);
    buf_unref(old);
}

/* A tombstone that has its time already, in a later run whose map knows nothing of its key. */
static enum sieved_kind later_tombstone(struct sieve *s)
{
    struct lines l = { { { 'b', 0, 10 } }, 1 };
    struct buf *b = sift(batch_of(&l, 2000, CODEC_NONE), 0, SIEVED_LESS);
    struct record_batch batch = view_of(b);
    struct sieved out;
    assert_int_equal(sieve_batch(s, &batch, false, &out), STATUS_OK);
    buf_unref(b);
    return out.kind;
}

/* Clients may be able to open it, and would find what was deleted. */
TEST(a_tombstone_stays_while_an_older_batch_may_have_its_key)
{
    struct buf *b = batch_of(&abac, 0, CODEC_ZSTD);
    struct key_map *keys = key_map_new((struct siphash_secret){ 3, 4 }, 10);
    struct sieve s = { .keys = keys, .keys_end = 3000, .now_ms = 2 * HOUR_MS };
    struct sieved out;
    assert_int_equal(later_tombstone(&s), SIEVED_GONE);
    b->bytes[BATCH_HEADER_BYTES] ^= 1;
    record_batch_seal(b, buf_slice(b));
    struct record_batch batch = view_of(b);
    assert_int_equal(sieve_batch(&s, &batch, false, &out), STATUS_OK);
    assert_true(out.is_closed_to_us);
    assert_int_equal(later_tombstone(&s), SIEVED_WHOLE);
    key_map_free(keys);
    buf_unref(b);
}

/* A producer that takes its time to compress. */
typedef size_t (*packer)(uint8_t *at, size_t room, struct slice plain);

static size_t zstd_that_looks_far_back(uint8_t *at, size_t room, struct slice plain)
{
    ZSTD_CCtx *z = ZSTD_createCCtx();
    ZSTD_CCtx_setParameter(z, ZSTD_c_enableLongDistanceMatching, 1);
    ZSTD_CCtx_setParameter(z, ZSTD_c_windowLog, 23);
    size_t n = ZSTD_compress2(z, at, room, plain.at, plain.n);
    ZSTD_freeCCtx(z);
    return n;
}

static size_t lz4_that_tries_hard(uint8_t *at, size_t room, struct slice plain)
{
    LZ4F_preferences_t how = { .frameInfo = { .blockSizeID = LZ4F_max4MB }, .compressionLevel = 9 };
    return LZ4F_compressFrame(at, room, plain.at, plain.n, &how);
}

/* A record that the next one replaces, and n with this value. */
static struct buf *batch_of_large(struct slice value, uint32_t n, uint16_t codec, packer pack)
{
    struct record r[RECORDS_MAX] = { { .key = slice_of("b", 1), .value = slice_of("", 0) } };
    for (uint32_t i = 1; i <= n; i++)
        r[i] = (struct record){ .key = slice_of("abcdefgh" + i, 1), .value = value };
    struct buf *plain = records_encode(NULL, r, n + 1);
    size_t room = plain->size_bytes + MIB(1);
    uint8_t *at = malloc(room);
    size_t packed = pack(at, room, buf_slice(plain));
    assert_true(packed < LIMIT_BATCH_BYTES_LEVEL_1 - MIB(1));
    struct buf *b = record_batch_around(NULL, slice_of(at, packed), n + 1, 0, 0,
                                        (struct record_batch_options){ 77, 3, 500, codec });
    free(at);
    buf_unref(plain);
    record_batch_stamp(b, buf_slice(b), 0, 9);
    return b;
}

static struct buf *value_of_words(size_t size_bytes, uint64_t words)
{
    struct buf *b = buf_new(NULL, size_bytes);
    struct rng dice = { 7 };
    for (size_t at = 0; at < size_bytes; at += sizeof(uint64_t)) {
        struct rng word = { rng_below(&dice, words) };
        uint64_t bytes = rng_next(&word);
        memcpy(b->bytes + at, &bytes, sizeof bytes);
    }
    return b;
}

TEST(what_repeats_from_afar_is_found_again)
{
    struct buf *value = value_of_words(MIB(4), UINT64_MAX);
    struct buf *b = sift(batch_of_large(buf_slice(value), 6, CODEC_ZSTD, zstd_that_looks_far_back),
                         0, SIEVED_LESS);
    assert_in_range(b->size_bytes, MIB(4), MIB(5));
    buf_unref(b);
    buf_unref(value);
}

/* Else no compaction of that partition would ever come to its end. */
TEST(a_batch_that_would_outgrow_all_batches_stays_whole)
{
    struct buf *value = value_of_words(MIB(24), 4096);
    buf_unref(
        sift(batch_of_large(buf_slice(value), 1, CODEC_LZ4, lz4_that_tries_hard), 0, SIEVED_WHOLE));
    buf_unref(value);
}

/* The run that could not close it knew that its first record was replaced. Those behind it do not. */
TEST(what_such_a_batch_kept_is_not_brought_back)
{
    struct buf *value = value_of_words(MIB(24), 4096);
    struct buf *b = batch_of_large(buf_slice(value), 1, CODEC_LZ4, lz4_that_tries_hard);
    struct key_map *keys = key_map_new((struct siphash_secret){ 3, 4 }, 10);
    struct sieve s = { .keys = keys, .keys_end = 3000, .now_ms = 2 * HOUR_MS };
    struct record_batch batch = view_of(b);
    struct sieved out;
    assert_int_equal(sieve_batch(&s, &batch, false, &out), STATUS_OK);
    assert_int_equal(out.kind, SIEVED_WHOLE);
    assert_int_equal(later_tombstone(&s), SIEVED_WHOLE);
    key_map_free(keys);
    buf_unref(b);
    buf_unref(value);
}

TEST(nor_when_the_rest_of_it_would_fit_later)
{
    struct buf *value = value_of_words(MIB(12), 4096);
    struct buf *b = batch_of_large(buf_slice(value), 2, CODEC_LZ4, lz4_that_tries_hard);
    struct key_map *keys = key_map_new((struct siphash_secret){ 3, 4 }, 10);
    struct sieve s = { .keys = keys, .keys_end = 3000, .now_ms = 2 * HOUR_MS };
    struct record_batch batch = view_of(b);
    struct sieved out;
    key_map_put(keys, slice_of_text("c"), 100);
    assert_int_equal(sieve_batch(&s, &batch, false, &out), STATUS_OK);
    assert_int_equal(later_tombstone(&s), SIEVED_WHOLE);
    key_map_free(keys);
    buf_unref(b);
    buf_unref(value);
}

TEST(a_marker_goes_unless_it_ends_the_file)
{
    struct lines l = { { { 'a', 0, 10 }, { 'a', 0, 10 } }, 2 };
    struct buf *b = batch_of(&l, 0, BATCH_CONTROL | BATCH_TRANSACTIONAL);
    struct record_batch marker = view_of(b);
    struct sieve s = { .keys = NULL };
    struct sieved out;
    assert_int_equal(sieve_batch(&s, &marker, false, &out), STATUS_OK);
    assert_int_equal(out.kind, SIEVED_GONE);
    assert_int_equal(sieve_batch(&s, &marker, true, &out), STATUS_OK);
    assert_int_equal(out.kind, SIEVED_WHOLE);
    buf_unref(b);
}

TEST(a_full_map_says_how_far_it_goes)
{
    struct buf *b = batch_of(&abac, 50, CODEC_NONE);
    struct record_batch batch = view_of(b);
    struct key_map *keys = key_map_new((struct siphash_secret){ 3, 4 }, 2);
    struct sieved out;
    uint64_t end;
    assert_int_equal(sieve_learn(keys, &batch, 0, &end), STATUS_OK);
    assert_int_equal(end, 53); /* the third key has no place */
    struct sieve s = { .keys = keys, .keys_end = end, .now_ms = 0, .delete_retention_ms = HOUR_MS };
    assert_int_equal(sieve_batch(&s, &batch, false, &out), STATUS_OK);
    expect(out.batch, "51b220 52a330 53c45 ");
    key_map_free(keys);
    buf_unref(b);
}

/* What it deletes is still there, and may be read until both go at once. */
TEST(the_time_of_a_tombstone_behind_the_map_does_not_begin)
{
    struct buf *b = batch_of(&(struct lines){ { { 'a', 0, 10 } }, 1 }, 50, CODEC_NONE);
    struct record_batch batch = view_of(b);
    struct key_map *keys = key_map_new((struct siphash_secret){ 3, 4 }, 2);
    struct sieved out;
    assert_int_equal(
        sieve_batch(&(struct sieve){ .keys = keys, .keys_end = 50, .delete_retention_ms = HOUR_MS },
                    &batch, false, &out),
        STATUS_OK);
    assert_int_equal(out.kind, SIEVED_WHOLE);
    key_map_free(keys);
    buf_unref(b);
}

/* ---- dice ---- */

static struct lines some_lines(struct rng *dice)
{
    struct lines l = { .n = 1 + (uint32_t)rng_below(dice, RECORDS_MAX) };
    for (uint32_t i = 0; i < l.n; i++) {
        struct line *at = &l.at[i];
        at->key = rng_below(dice, 12) == 0 ? 0 : (char)('a' + rng_below(dice, 20));
        at->value = rng_below(dice, 4) == 0 ? 0 : (char)('0' + rng_below(dice, 10));
        at->timestamp_ms = (int64_t)rng_below(dice, 1000);
    }
    return l;
}

static bool is_last(const struct lines *l, uint32_t i, uint32_t end)
{
    if (l->at[i].key == 0) return true;
    for (uint32_t k = i + 1; k < end; k++)
        if (l->at[k].key == l->at[i].key) return false;
    return true;
}

TEST(whatever_a_batch_holds_the_last_value_of_each_key_stays)
{
    for (uint64_t seed = 1; seed <= 400; seed++) {
        struct rng dice = { seed };
        struct lines l = some_lines(&dice);
        struct buf *b = batch_of(&l, 1000, (uint16_t)(seed % CODEC_COUNT));
        struct record_batch batch = view_of(b);
        struct key_map *keys = key_map_new((struct siphash_secret){ 3, 4 }, 1 + seed % 30);
        char expected[4000] = "", is[4000];
        size_t n = 0;
        uint64_t end;
        assert_int_equal(sieve_learn(keys, &batch, 0, &end), STATUS_OK);
        for (uint32_t i = 0; i < l.n; i++) {
            if (i < end - 1000 && !is_last(&l, i, (uint32_t)(end - 1000))) continue;
            n += (size_t)snprintf(expected + n, sizeof expected - n, "%d%c%c%d ", (int)(1000 + i),
                                  l.at[i].key != 0 ? l.at[i].key : '-',
                                  l.at[i].value != 0 ? l.at[i].value : '-',
                                  (int)l.at[i].timestamp_ms);
        }
        struct sieve s = {
            .keys = keys, .keys_end = end, .now_ms = 5000, .delete_retention_ms = HOUR_MS
        };
        struct sieved out;
        assert_int_equal(sieve_batch(&s, &batch, false, &out), STATUS_OK);
        assert_int_not_equal(out.kind, SIEVED_GONE);
        text_of(out.kind == SIEVED_WHOLE ? b : out.batch, is, sizeof is);
        assert_string_equal(is, expected);
        buf_unref(out.batch);
        buf_unref(b);
        key_map_free(keys);
    }
}
