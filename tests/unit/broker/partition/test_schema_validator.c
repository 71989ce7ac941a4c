#include <stdlib.h>

#include "broker/partition/schema_validator.h"
#include "common/compress/decompressor.h"
#include "common/compress/recompress.h"
#include "common/config/staging_topic.h"
#include "proto/allowed_schemas.h"
#include "proto/gen/cluster_image.h"
#include "proto/record_scan.h"
#include "tests/lib/c/test.h"

#define BYTES(literal) slice_of(literal, sizeof(literal) - 1)
#define KEY BYTES("\0\0\0\0\3k")
#define VALUE BYTES("\0\0\0\0\7v")

static const int64_t now_ms = INT64_C(1700000000000);
static struct arena arena;
static struct topic_config config;
static struct schema_rule rule;
static struct batch_verdict verdict;

static int setup(void **state)
{
    int32_t key_ids[] = { 3 }, value_ids[] = { 900, 7, 12 };
    struct uuid guid;
    memcpy(guid.bytes, "0123456789abcdef", sizeof guid.bytes);
    struct subject_schemas keys = { .ids = { .at = key_ids, .n = 1 } };
    struct subject_schemas values = { .ids = { .at = value_ids, .n = 3 },
                                      .guids = { .at = &guid, .n = 1 } };
    struct cluster_image_topic topic = { .name = slice_of_text("orders"),
                                         .key_schemas = &keys,
                                         .value_schemas = &values };
    rule = (struct schema_rule){ .allowed = allowed_schemas_new(&topic, NULL) };
    config = topic_config_default();
    verdict = (struct batch_verdict){ 0 };
    arena_init(&arena, SIZE_MAX);
    return 0;
}

static int teardown(void **state)
{
    free(verdict.faults);
    allowed_schemas_unref(rule.allowed);
    arena_close(&arena);
    return 0;
}

static struct slice kept(struct buf *take_buf)
{
    struct slice bytes = arena_slice(&arena, buf_slice(take_buf));
    buf_unref(take_buf);
    return bytes;
}

static struct record record_of(struct slice key, struct slice value)
{
    return (struct record){ .timestamp_ms = now_ms, .key = key, .value = value };
}

static struct record with_header(struct record r, const char *name, struct slice value)
{
    struct writer w;
    writer_init(&w, NULL);
    write_raw(&w, r.headers);
    record_header_encode(&w, slice_of_text(name), value);
    r.headers = kept(writer_finish_buf(&w));
    r.headers_n++;
    return r;
}

static struct record_batch batch_of(unsigned codec, const struct record *records, uint32_t n)
{
    struct record_batch_options options = RECORD_BATCH_PLAIN;
    struct record_batch batch;
    struct recompressed c;
    options.attributes = (uint16_t)codec;
    assert_int_equal(recompress(codec, kept(records_encode(NULL, records, n)), SLICE_NULL, &c),
                     STATUS_OK);
    struct slice bytes = kept(record_batch_around(NULL, c.bytes, n, now_ms, now_ms, options));
    recompressed_close(&c);
    assert_int_equal(record_batch_check(bytes, &batch), BATCH_FINE);
    return batch;
}

static enum status validate(struct record_batch batch)
{
    free(verdict.faults);
    struct batch_validation how = { &config, rule, now_ms, .decompressor = decompressor_new() };
    verdict = batch_validate(&batch, &how);
    decompressor_free(how.decompressor);
    return verdict.result;
}

static bool accepts(struct record r)
{
    return validate(batch_of(CODEC_NONE, &r, 1)) == STATUS_OK;
}

static void expect_rejection(struct record r, const char *words)
{
    assert_false(accepts(r));
    if (strstr(verdict.reason, words) == NULL)
        fail_msg("'%s' is not in: %s", words, verdict.reason);
}

TEST(null_keys_and_tombstones_need_no_schema_but_empty_values_do)
{
    assert_true(accepts(record_of(SLICE_NULL, VALUE)));
    assert_true(accepts(record_of(KEY, SLICE_NULL)));
    expect_rejection(record_of(KEY, BYTES("")), "value has no schema id");
    expect_rejection(record_of(KEY, BYTES("\0\0\0\0\0")), "subject orders-value");
    expect_rejection(record_of(KEY, BYTES("\0\xff\xff\xff\xff")), "no schema id");
    assert_false(verdict.has_unknown_schema);
}

TEST(key_and_value_have_separate_subjects)
{
    expect_rejection(record_of(VALUE, VALUE),
                     "key has schema id 7, which is not a version of subject orders-key");
    expect_rejection(record_of(KEY, KEY),
                     "value has schema id 3, which is not a version of subject orders-value");
    assert_true(verdict.has_unknown_schema);
}

TEST(last_schema_header_overrides_the_prefix_unless_it_is_null)
{
    struct record good = with_header(record_of(KEY, BYTES("raw")), SCHEMA_VALUE_HEADER,
                                     BYTES("\0010123456789abcdef"));
    assert_true(accepts(good));
    expect_rejection(with_header(good, SCHEMA_VALUE_HEADER, BYTES("\0010123456789abcdeg")),
                     "30313233-3435-3637-3839-616263646567");
    expect_rejection(with_header(good, SCHEMA_VALUE_HEADER, SLICE_NULL), "no schema id");
    expect_rejection(with_header(record_of(KEY, VALUE), SCHEMA_VALUE_HEADER, BYTES("\1")),
                     "is malformed");
}

TEST(rejected_record_is_named_in_every_codec)
{
    struct record records[] = { record_of(KEY, VALUE), record_of(KEY, VALUE), record_of(KEY, KEY) };
    for (unsigned codec = CODEC_NONE; codec <= CODEC_ZSTD; codec++) {
        struct record_batch batch = batch_of(codec, records, 3);
        assert_int_equal(validate(batch), STATUS_INVALID);
        assert_int_equal(verdict.faults_n, 1);
        assert_int_equal(verdict.faults[0].index, 2);
        assert_int_equal(validate(batch_of(codec, records, 2)), STATUS_OK);
        assert_int_equal(verdict.max_timestamp_ms, now_ms);
    }
}

TEST(other_settings_still_apply_to_records_with_allowed_schemas)
{
    config.is_compacted = true;
    expect_rejection(record_of(SLICE_NULL, VALUE), "must have a key");
}

TEST(command_is_exempt_only_in_a_staging_topic)
{
    struct record commit =
        with_header(record_of(SLICE_NULL, BYTES("")), HEADER_COMMIT, BYTES("0-1"));
    assert_false(accepts(commit));
    rule.is_staging = true;
    assert_true(accepts(commit));
}

TEST(batch_with_many_different_ids_gets_a_bounded_verdict)
{
    enum { N = 2 * RECORD_FAULTS_MAX };
    struct record *records = arena_array(&arena, N, sizeof *records);
    for (uint32_t i = 0; i < N; i++)
        records[i] = record_of(
            KEY, arena_slice(&arena,
                             slice_of((uint8_t[]){ 0, 1, 0, (uint8_t)(i >> 8), (uint8_t)i }, 5)));
    assert_int_equal(validate(batch_of(CODEC_NONE, records, N)), STATUS_INVALID);
    assert_int_equal(verdict.faults_n, RECORD_FAULTS_MAX);
}

static bool passes_the_full_check(const struct record_batch *batch)
{
    struct record_summary summary;
    if (!record_scan(batch, (struct record_chunks){ .first = batch->records }, &summary) ||
        !summary.has_consecutive_offsets)
        return false;
    struct batch_verdict v = { .result = STATUS_OK };
    schema_validate(batch, batch->records, rule, &v);
    free(v.faults);
    return v.result == STATUS_OK;
}

TEST(quick_walk_agrees_with_the_full_check_whichever_byte_is_changed)
{
    struct record records[] = {
        with_header(record_of(KEY, VALUE), "trace", BYTES("x")),
        with_header(record_of(SLICE_NULL, BYTES("raw")), SCHEMA_VALUE_HEADER,
                    BYTES("\0010123456789abcdef")),
        with_header(record_of(BYTES("raw"), VALUE), SCHEMA_KEY_HEADER, KEY),
    };
    struct record_batch batch = batch_of(CODEC_NONE, records, 3);
    assert_true(allowed_schemas_accept_all(rule.allowed, &batch, batch.records));
    for (size_t i = 0; i < batch.records.n; i++) {
        for (int step = 0; step < 256; step++) {
            ((uint8_t *)batch.records.at)[i]++;
            assert_int_equal(allowed_schemas_accept_all(rule.allowed, &batch, batch.records),
                             passes_the_full_check(&batch));
        }
    }
}

TEST_FIXTURE(setup, teardown)
