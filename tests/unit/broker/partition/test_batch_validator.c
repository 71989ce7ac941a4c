#include <stdlib.h>

#include "broker/partition/batch_validator.h"
#include "common/compress/recompress.h"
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

static struct batch_verdict validate(struct buf *take_batch, const struct topic_config *config)
{
    struct record_batch view = view_of(take_batch);
    assert_int_not_equal(batch_validation_plan(&view, config, now_ms), BATCH_VALIDATION_NONE);
    struct batch_verdict verdict = batch_validate(&view, config, now_ms);
    buf_unref(take_batch);
    return verdict;
}

TEST(default_settings_leave_every_codec_closed)
{
    struct topic_config config = topic_config_default();
    struct record r = keyed(now_ms);
    for (unsigned codec = CODEC_NONE; codec < CODEC_COUNT; codec++) {
        struct buf *batch = batch_of(codec, &r, 1);
        struct record_batch view = view_of(batch);
        assert_int_equal(batch_validation_plan(&view, &config, now_ms), BATCH_VALIDATION_NONE);
        buf_unref(batch);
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
