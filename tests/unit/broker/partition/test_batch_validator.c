#include <stdlib.h>

#include "broker/partition/batch_validator.h"
#include "common/compress/decompressor.h"
#include "common/compress/recompress.h"
#include "common/config/staging_topic.h"
#include "proto/record.h"
#include "tests/lib/c/test.h"

static const int64_t now_ms = INT64_C(1700000000000), hour_ms = 3600000;

static struct record keyed(int64_t timestamp_ms)
{
    return (struct record){ .timestamp_ms = timestamp_ms,
                            .key = slice_of_text("k"),
                            .value = slice_of_text("v") };
}

static struct buf *batch_of(unsigned codec, const struct record *records, uint32_t n)
{
    struct buf *plain = records_encode(NULL, records, n);
    struct recompressed c;
    int64_t max_ms = records[0].timestamp_ms;
    for (uint32_t i = 1; i < n; i++)
        if (records[i].timestamp_ms > max_ms) max_ms = records[i].timestamp_ms;
    assert_int_equal(recompress(codec, buf_slice(plain), SLICE_NULL, &c), STATUS_OK);
    struct record_batch_options options = {
        .producer_id = 7, .producer_epoch = 2, .base_sequence = 40, .attributes = (uint16_t)codec
    };
    struct buf *batch =
        record_batch_around(NULL, c.bytes, n, records[0].timestamp_ms, max_ms, options);
    recompressed_close(&c);
    buf_unref(plain);
    return batch;
}

static struct record_batch view_of(const struct buf *batch)
{
    struct record_batch view;
    assert_int_equal(record_batch_check(buf_slice(batch), &view), BATCH_FINE);
    return view;
}

static struct batch_verdict validate_within(struct buf *take_batch,
                                            const struct topic_config *config, size_t budget_bytes)
{
    struct record_batch view = view_of(take_batch);
    struct batch_validation how = { .config = config,
                                    .now_ms = now_ms,
                                    .budget_bytes = budget_bytes,
                                    .decompressor = decompressor_new() };
    struct batch_verdict verdict = batch_validate(&view, &how);
    decompressor_free(how.decompressor);
    buf_unref(take_batch);
    return verdict;
}

static struct batch_verdict validate(struct buf *take_batch, const struct topic_config *config)
{
    return validate_within(take_batch, config, 0);
}

/* Its header claims `n` records at the current time. */
static struct buf *batch_around(unsigned codec, struct slice packed, uint32_t n)
{
    struct record_batch_options options = RECORD_BATCH_PLAIN;
    options.attributes = (uint16_t)codec;
    return record_batch_around(NULL, packed, n, now_ms, now_ms, options);
}

static struct batch_verdict validate_by_default(unsigned codec, struct slice plain, uint32_t n)
{
    struct topic_config config = topic_config_default();
    struct recompressed c;
    assert_int_equal(recompress(codec, plain, SLICE_NULL, &c), STATUS_OK);
    struct batch_verdict v = validate(batch_around(codec, c.bytes, n), &config);
    recompressed_close(&c);
    return v;
}

#define BYTES(literal) slice_of(literal, sizeof(literal) - 1)
/* Length, attributes, timestamp delta, offset delta, null key, the value "vvv", and no headers. */
#define FIRST "\x12\0\0\0\1\6vvv\0"
#define SECOND "\x12\0\0\2\1\6vvv\0"

TEST(malformed_records_are_rejected_by_default_in_every_codec)
{
    const struct slice malformed[] = {
        BYTES(FIRST "\x12\0\0\2\1\6v"),         /* cut short */
        BYTES("\x1c\0\0\0\1\x10vvvvvvvv\0"),    /* one record too few */
        BYTES(FIRST SECOND SECOND),             /* one too many */
        BYTES(FIRST SECOND "\0"),               /* a trailing byte */
        BYTES(FIRST FIRST),                     /* the same offset */
        BYTES(SECOND FIRST),                    /* descending offsets */
        BYTES(FIRST "\x14\0\0\2\1\6vvv\0\0"),   /* a byte after the headers */
        BYTES(FIRST "\x12\0\0\2\3\6vvv\0"),     /* a key of length -2 */
        BYTES(FIRST "\x12\0\0\2\1\6vvv\2"),     /* a missing header */
        BYTES(FIRST "\x16\0\0\2\1\6vvv\2\1\1"), /* a header without a name */
        BYTES(FIRST "\x12\x80\0\2\1\6vvv\0"),   /* attributes that kafka-python misreads */
    };
    for (unsigned codec = CODEC_NONE; codec < CODEC_COUNT; codec++) {
        assert_int_equal(validate_by_default(codec, BYTES(FIRST SECOND), 2).result, STATUS_OK);
        for (size_t i = 0; i < sizeof malformed / sizeof *malformed; i++)
            assert_int_equal(validate_by_default(codec, malformed[i], 2).result, STATUS_INVALID);
    }
}

TEST(a_false_or_truncated_codec_is_rejected_by_default)
{
    struct topic_config config = topic_config_default();
    for (unsigned codec = CODEC_GZIP; codec < CODEC_COUNT; codec++) {
        struct recompressed c;
        assert_int_equal(validate(batch_around(codec, BYTES(FIRST), 1), &config).result,
                         STATUS_INVALID);
        assert_int_equal(recompress(codec, BYTES(FIRST), SLICE_NULL, &c), STATUS_OK);
        for (size_t n = 0; n < c.bytes.n; n++) {
            struct buf *batch = batch_around(codec, slice_of(c.bytes.at, n), 1);
            assert_int_equal(validate(batch, &config).result, STATUS_INVALID);
        }
        recompressed_close(&c);
    }
}

TEST(the_largest_timestamp_is_that_of_the_records_whatever_the_header_says)
{
    struct topic_config config = topic_config_default();
    struct record records[] = { keyed(now_ms), keyed(now_ms + 9), keyed(now_ms - 5) };
    const int64_t claims_ms[] = { -1, now_ms, now_ms + 1000, INT64_MAX };
    for (unsigned codec = CODEC_NONE; codec < CODEC_COUNT; codec++)
        for (size_t i = 0; i < sizeof claims_ms / sizeof *claims_ms; i++) {
            struct buf *batch = batch_of(codec, records, 3);
            record_batch_stamp_max_time(batch, buf_slice(batch), claims_ms[i]);
            struct batch_verdict v = validate(batch, &config);
            assert_int_equal(v.result, STATUS_OK);
            assert_int_equal(v.max_timestamp_ms, now_ms + 9);
        }
}

TEST(a_header_does_not_hide_a_record_of_the_future)
{
    struct topic_config config = topic_config_default();
    struct record records[] = { keyed(now_ms), keyed(now_ms + 2 * hour_ms) };
    for (unsigned codec = CODEC_NONE; codec < CODEC_COUNT; codec++) {
        struct buf *batch = batch_of(codec, records, 2);
        record_batch_stamp_max_time(batch, buf_slice(batch), now_ms);
        struct batch_verdict v = validate(batch, &config);
        assert_int_equal(v.result, STATUS_BAD_TIMESTAMP);
        assert_int_equal(v.faults_n, 1);
        assert_int_equal(v.faults[0].index, 1);
        free(v.faults);
    }
}

/* One record in a zstd frame, with a value of `blocks` times 128 KiB. Each takes four bytes. */
static struct buf *batch_of_zeros(uint32_t blocks)
{
    enum { BLOCK_BYTES = 128 << 10, LAST = 1, REPEATED = 2, SIZE_SHIFT = 3 };
    uint8_t head[32];
    struct writer h = writer_over(head, sizeof head), w;
    write_varint(&h, (int32_t)(blocks * BLOCK_BYTES + 5 + (blocks < 1024 ? 4 : 5)));
    write_raw(&h, BYTES("\0\0\0\0"));
    write_varint(&h, (int32_t)(blocks * BLOCK_BYTES));
    writer_init(&w, NULL);
    write_raw(&w, BYTES("\x28\xb5\x2f\xfd\x00\x58"));
    write_raw(&w, slice_of((uint8_t[]){ (uint8_t)(h.size_bytes << SIZE_SHIFT), 0, 0 }, 3));
    write_raw(&w, slice_of(head, h.size_bytes));
    for (uint32_t i = 0; i < blocks; i++)
        write_raw(&w, slice_of((uint8_t[]){ REPEATED, 0, BLOCK_BYTES >> (16 - SIZE_SHIFT), 0 }, 4));
    write_raw(&w, slice_of((uint8_t[]){ LAST | 1 << SIZE_SHIFT, 0, 0, 0 }, 4)); /* no headers */
    struct buf *frame = writer_finish_buf(&w);
    struct buf *batch = batch_around(CODEC_ZSTD, buf_slice(frame), 1);
    buf_unref(frame);
    return batch;
}

TEST(a_batch_of_200_mib_needs_a_topic_for_large_batches_that_does_not_hold_it_in_memory)
{
    struct topic_config config = topic_config_default();
    assert_int_equal(validate(batch_of_zeros(239), &config).result, STATUS_OK);
    assert_int_equal(validate(batch_of_zeros(241), &config).result, STATUS_TOO_BIG);
    config.max_message_bytes = MIB(7);
    assert_int_equal(validate(batch_of_zeros(1600), &config).result, STATUS_OK);
    config.is_compacted = true;
    assert_int_equal(validate(batch_of_zeros(100), &config).result, STATUS_OK);
    assert_int_equal(validate(batch_of_zeros(1600), &config).result, STATUS_TOO_BIG);
}

TEST(a_batch_beyond_the_budget_gets_no_verdict)
{
    struct topic_config config = topic_config_default();
    for (int is_compacted = 0; is_compacted < 2; is_compacted++) {
        config.is_compacted = is_compacted;
        assert_int_equal(validate_within(batch_of_zeros(15), &config, MIB(2)).result, STATUS_OK);
        assert_int_equal(validate_within(batch_of_zeros(16), &config, MIB(2)).result, STATUS_BUSY);
    }
}

TEST(keyless_records_for_a_compacted_topic_are_named_in_every_codec)
{
    struct topic_config config = topic_config_default();
    struct record records[] = { keyed(now_ms), keyed(now_ms), keyed(now_ms), keyed(now_ms) };
    records[1].key = records[3].key = SLICE_NULL;
    config.is_compacted = true;
    for (unsigned codec = CODEC_NONE; codec < CODEC_COUNT; codec++) {
        struct batch_verdict v = validate(batch_of(codec, records, 4), &config);
        assert_int_equal(v.result, STATUS_INVALID);
        assert_int_equal(v.faults_n, 2);
        assert_int_equal(v.faults[0].index, 1);
        assert_int_equal(v.faults[1].index, 3);
        free(v.faults);
    }
}

TEST(the_list_of_rejected_records_is_bounded)
{
    static struct record records[RECORD_FAULTS_MAX + 1];
    struct topic_config config = topic_config_default();
    config.is_compacted = true;
    struct batch_verdict v = validate(batch_of(CODEC_LZ4, records, RECORD_FAULTS_MAX + 1), &config);
    assert_int_equal(v.faults_n, RECORD_FAULTS_MAX);
    free(v.faults);
}

TEST(a_timestamp_outside_the_limits_is_found_inside_a_compressed_batch)
{
    struct topic_config config = topic_config_default();
    config.timestamp_before_max_ms = hour_ms;
    struct record records[] = { keyed(now_ms), keyed(now_ms - 2 * hour_ms), keyed(-1),
                                keyed(now_ms + 2 * hour_ms) };
    struct batch_verdict v = validate(batch_of(CODEC_ZSTD, records, 4), &config);
    assert_int_equal(v.result, STATUS_BAD_TIMESTAMP);
    assert_int_equal(v.faults_n, 2);
    assert_int_equal(v.faults[0].index, 1);
    assert_int_equal(v.faults[1].index, 3);
    free(v.faults);
}

TEST(recompression_keeps_the_records_and_the_producer)
{
    struct record records[] = { keyed(now_ms), keyed(now_ms + 9), keyed(now_ms + 5) };
    struct buf *expected = records_encode(NULL, records, 3);
    struct topic_config config = topic_config_default();
    for (unsigned to = CODEC_NONE; to < CODEC_COUNT; to++) {
        config.compression = (enum topic_compression)(TOPIC_COMPRESSION_NONE + to);
        struct batch_verdict v = validate(batch_of((to + 1) % CODEC_COUNT, records, 3), &config);
        assert_int_equal(v.result, STATUS_OK);
        struct record_batch stored = view_of(v.recompressed);
        struct decompressed plain;
        assert_int_equal(record_batch_codec(&stored), to);
        assert_int_equal(stored.producer_id, 7);
        assert_int_equal(stored.producer_epoch, 2);
        assert_int_equal(stored.base_sequence, 40);
        assert_int_equal(stored.max_timestamp_ms, now_ms + 9);
        assert_int_equal(decompress(to, stored.records, 1000, &plain), STATUS_OK);
        assert_true(slice_equal(plain.bytes, buf_slice(expected)));
        decompressed_close(&plain);
        buf_unref(v.recompressed);
    }
    buf_unref(expected);
}

static size_t stored_bytes(const char *type, const char *level_name, const char *level)
{
    static char text[60000];
    for (size_t i = 0; i < sizeof text; i++) text[i] = (char)('a' + i * i / 977 % 7);
    struct record r = { .timestamp_ms = now_ms, .value = slice_of(text, sizeof text) };
    struct topic_config config = topic_config_default();
    topic_config_apply(&config, slice_of_text("compression.type"), slice_of_text(type));
    topic_config_apply(&config, slice_of_text(level_name), slice_of_text(level));
    struct batch_verdict v = validate(batch_of(CODEC_NONE, &r, 1), &config);
    size_t n = v.recompressed->size_bytes;
    buf_unref(v.recompressed);
    return n;
}

TEST(a_higher_compression_level_stores_fewer_bytes)
{
    assert_true(stored_bytes("gzip", "compression.gzip.level", "9") <
                stored_bytes("gzip", "compression.gzip.level", "1"));
    assert_true(stored_bytes("lz4", "compression.lz4.level", "17") <
                stored_bytes("lz4", "compression.lz4.level", "9"));
    assert_true(stored_bytes("zstd", "compression.zstd.level", "22") <
                stored_bytes("zstd", "compression.zstd.level", "-131072"));
}

TEST(size_limits_apply_to_decompressed_records)
{
    static const char zeros[2000];
    struct record r = { .timestamp_ms = now_ms, .value = slice_of(zeros, sizeof zeros) };
    struct topic_config config = topic_config_default();
    config.max_decompressed_bytes = 1000;
    assert_int_equal(validate(batch_of(CODEC_GZIP, &r, 1), &config).result, STATUS_INVALID);
    config = topic_config_default();
    config.compression = TOPIC_COMPRESSION_NONE;
    config.max_message_bytes = 1000;
    assert_int_equal(validate(batch_of(CODEC_GZIP, &r, 1), &config).result, STATUS_TOO_BIG);
}

static enum status result_with_headers(unsigned codec, const char *first, const char *second)
{
    struct topic_config config = topic_config_default();
    struct writer w;
    writer_init(&w, NULL);
    record_header_encode(&w, slice_of_text(first), slice_of_text("1"));
    record_header_encode(&w, slice_of_text(second), slice_of_text("1"));
    struct buf *headers = writer_finish_buf(&w);
    struct record r = keyed(now_ms);
    r.headers = buf_slice(headers);
    r.headers_n = 2;
    struct batch_verdict v = validate(batch_of(codec, &r, 1), &config);
    buf_unref(headers);
    free(v.faults);
    return v.result;
}

TEST(an_ordinary_topic_refuses_staging_headers_but_takes_copies_of_what_the_broker_has_delivered)
{
    const char *refused[] = { HEADER_DELAY_MS, HEADER_DELIVER_AT, HEADER_HALF, HEADER_COMMIT,
                              HEADER_CANCEL };
    for (unsigned codec = CODEC_NONE; codec <= CODEC_ZSTD; codec++) {
        for (size_t i = 0; i < sizeof refused / sizeof *refused; i++)
            assert_int_equal(result_with_headers(codec, "trace", refused[i]), STATUS_INVALID);
        assert_int_equal(result_with_headers(codec, HEADER_ID, HEADER_OUTCOME), STATUS_OK);
        assert_int_equal(result_with_headers(codec, HEADER_HALF, HEADER_CHECK_COUNT), STATUS_OK);
    }
}

TEST(an_sqs_queue_refuses_a_record_that_only_compression_has_made_small_enough)
{
    struct topic_config config = topic_config_default();
    struct record r = keyed(now_ms);
    void *zeros = calloc(1, MIB(3));
    r.value = slice_of(zeros, MIB(3));
    assert_int_equal(validate(batch_of(CODEC_ZSTD, &r, 1), &config).result, STATUS_OK);
    strcpy(config.queue_group, "q.sqs");
    assert_int_equal(validate(batch_of(CODEC_ZSTD, &r, 1), &config).result, STATUS_INVALID);
    config.max_message_bytes = MIB(4);
    assert_int_equal(validate(batch_of(CODEC_ZSTD, &r, 1), &config).result, STATUS_OK);
    free(zeros);
}
