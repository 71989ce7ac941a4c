/* Records inside batches: those that Kafka's classes wrote, and damaged ones. */
#include "proto/dump.h"
#include "proto/record.h"
#include "tests/lib/c/test.h"
#include "tests/unit/proto/golden.h"

static void dump_record(struct dump *d, const struct record *record)
{
    dump_open(d, '{');
    dump_int(d, record->offset);
    dump_int(d, record->timestamp_ms);
    dump_bytes(d, record->key);
    dump_bytes(d, record->value);
    struct reader headers = reader_of(record->headers);
    struct record_header h;
    while (record_header_next(&headers, &h)) {
        dump_string(d, h.key);
        d->text[d->n - 1] = '='; /* "key"=value, as the example has it */
        dump_bytes(d, h.value);
    }
    dump_close(d, '}');
}

static void dump_batch(struct dump *d, const struct record_batch *b)
{
    dump_open(d, '{');
    dump_int(d, b->base_offset);
    dump_int(d, b->leader_epoch);
    dump_int(d, record_batch_codec(b));
    dump_int(d, (b->attributes & BATCH_LOG_APPEND_TIME) != 0);
    dump_int(d, (b->attributes & BATCH_TRANSACTIONAL) != 0);
    dump_int(d, (b->attributes & BATCH_CONTROL) != 0);
    dump_int(d, b->max_timestamp_ms);
    dump_int(d, b->producer_id);
    dump_int(d, b->producer_epoch);
    dump_int(d, b->base_sequence);
    dump_close(d, '}');
}

static void without_quote_before_equals(char *text)
{
    for (char *at; (at = strstr(text, "\"=")) != NULL;) memmove(at, at + 1, strlen(at));
}

TEST(batches_of_kafka_are_read_as_kafka_meant_them)
{
    struct golden g;
    golden_open(&g, "batches");
    size_t opened = 0;
    while (golden_next(&g, true)) {
        struct record_batch b;
        enum batch_fault fault = record_batch_check(buf_slice(g.bytes), &b);
        bool is_control = strcmp(g.words[0], "control") == 0;
        assert_int_equal(fault, is_control ? BATCH_IS_CONTROL : BATCH_FINE);
        struct dump d;
        dump_init(&d);
        dump_batch(&d, &b);
        if (record_batch_codec(&b) == CODEC_NONE) {
            struct record_iterator it;
            struct record record;
            record_iterator_init(&it, &b, b.records);
            while (record_next(&it, &record)) dump_record(&d, &record);
            assert_int_equal(it.status, STATUS_OK);
            without_quote_before_equals(g.text);
            assert_string_equal(d.text, g.text);
            opened++;
        } else {
            assert_memory_equal(d.text, g.text, d.n);
        }
        dump_close_text(&d);
    }
    golden_close(&g);
    assert_int_equal(opened, 5);
}

/* The same records, built by us, are Kafka's bytes. */
TEST(a_batch_built_here_is_the_one_that_kafka_builds)
{
    struct golden g;
    golden_open(&g, "batches");
    assert_true(golden_next(&g, true));
    assert_string_equal(g.words[0], "plain");
    struct record_batch b;
    assert_int_equal(record_batch_check(buf_slice(g.bytes), &b), BATCH_FINE);
    struct record records[4];
    struct record_iterator it;
    record_iterator_init(&it, &b, b.records);
    for (int i = 0; i < 4; i++) assert_true(record_next(&it, &records[i]));
    struct record_batch_options options = { .producer_id = 4711,
                                            .producer_epoch = 3,
                                            .base_sequence = 17 };
    struct buf *ours = record_batch_new(NULL, records, 4, options);
    assert_true(slice_equal(buf_slice(ours), buf_slice(g.bytes)));
    buf_unref(ours);
    golden_close(&g);
}

TEST(the_first_record_at_or_after_a_time_is_found)
{
    struct record in[3] = { { .timestamp_ms = 1000 },
                            { .timestamp_ms = 3000 },
                            { .timestamp_ms = 2000 } };
    struct buf *buf = record_batch_new(NULL, in, 3, RECORD_BATCH_PLAIN);
    record_batch_stamp(buf, buf_slice(buf), 100, 1);
    struct record_batch b;
    assert_int_equal(record_batch_check(buf_slice(buf), &b), BATCH_FINE);
    struct record out;
    assert_int_equal(record_find_time(&b, b.records, 0, &out), STATUS_OK);
    assert_int_equal(out.offset, 100);
    assert_int_equal(record_find_time(&b, b.records, 1001, &out), STATUS_OK);
    assert_int_equal(out.offset, 101);
    assert_int_equal(record_find_time(&b, b.records, 3001, &out), STATUS_NOT_FOUND);
    buf_unref(buf);
}

TEST(records_before_the_wanted_offset_have_only_their_offset_and_time)
{
    struct record in[2] = { { .timestamp_ms = 1000, .value = slice_of_text("a") },
                            { .timestamp_ms = 2000, .value = slice_of_text("b") } };
    struct buf *buf = record_batch_new(NULL, in, 2, RECORD_BATCH_PLAIN);
    struct record_batch b;
    assert_int_equal(record_batch_view(buf_slice(buf), &b), STATUS_OK);
    b.base_offset = -2; /* a producer chooses it, and must not thereby escape the checks */
    struct record_iterator it;
    struct record out;
    record_iterator_init(&it, &b, b.records);
    assert_true(record_next(&it, &out) && slice_equal(out.value, in[0].value));

    record_iterator_init(&it, &b, b.records);
    it.wanted_offset = -1;
    assert_true(record_next(&it, &out) && out.offset == -2 && out.timestamp_ms == 1000);
    assert_int_equal(out.value.n, 0);
    assert_true(record_next(&it, &out) && slice_equal(out.value, in[1].value));
    assert_false(record_next(&it, &out));
    assert_int_equal(it.status, STATUS_OK);
    buf_unref(buf);
}

static size_t iterate(const struct record_batch *b, struct slice plain, enum status *status)
{
    struct record_iterator it;
    record_iterator_init(&it, b, plain);
    struct record record;
    size_t n = 0;
    while (record_next(&it, &record)) n++;
    *status = it.status;
    return n;
}

TEST(records_cut_anywhere_are_malformed)
{
    struct golden g;
    golden_open(&g, "batches");
    assert_true(golden_next(&g, true));
    struct record_batch b;
    assert_int_equal(record_batch_check(buf_slice(g.bytes), &b), BATCH_FINE);
    enum status status;
    for (size_t n = 0; n < b.records.n; n++) {
        struct buf *cut = buf_copy(NULL, slice_of(b.records.at, n));
        iterate(&b, buf_slice(cut), &status);
        assert_int_equal(status, STATUS_MALFORMED);
        buf_unref(cut);
    }
    struct buf *longer = buf_new(NULL, b.records.n + 1);
    memcpy(longer->bytes, b.records.at, b.records.n);
    longer->bytes[b.records.n] = 0;
    iterate(&b, buf_slice(longer), &status);
    assert_int_equal(status, STATUS_MALFORMED);
    buf_unref(longer);
    golden_close(&g);
}

TEST(a_record_that_lies_about_its_inside_is_malformed)
{
    static const struct {
        const char *bytes;
        size_t n;
    } lies[] = {
#define LIE(literal) { literal, sizeof(literal) - 1 }
        LIE("\x0c\x00\x00\x02\x01\x01\x00"),         /* offset delta 1 of a batch of one */
        LIE("\x0c\x00\x00\x01\x01\x01\x00"),         /* offset delta -1 */
        LIE("\x0c\x00\x00\x00\x03\x01\x00"),         /* key length -2 */
        LIE("\x0c\x00\x00\x00\x7e\x01\x00"),         /* key beyond the record */
        LIE("\x0c\x00\x00\x00\x01\x01\x02"),         /* a header that is not there */
        LIE("\x0c\x00\x00\x00\x01\x01\x01"),         /* -1 headers */
        LIE("\x10\x00\x00\x00\x01\x01\x00\x02\x01"), /* bytes that no header counts */
        LIE("\x12\x00\x00\x00\x01\x01\x02\x01\x01"), /* longer than there is */
        LIE("\x10\x00\x00\x00\x01\x01\x02\x01\x01"), /* a header whose key is null */
        LIE("\x01\x00\x00\x00\x01\x01\x00"),         /* length -1 */
    };
    struct record one[1] = { { .timestamp_ms = 5 } };
    struct buf *buf = record_batch_new(NULL, one, 1, RECORD_BATCH_PLAIN);
    struct record_batch b;
    assert_int_equal(record_batch_check(buf_slice(buf), &b), BATCH_FINE);
    enum status status;
    assert_int_equal(iterate(&b, slice_of("\x0c\x00\x00\x00\x01\x01\x00", 7), &status), 1);
    assert_int_equal(status, STATUS_OK);
    for (size_t i = 0; i < sizeof lies / sizeof lies[0]; i++) {
        struct buf *lie = buf_copy(NULL, slice_of(lies[i].bytes, lies[i].n));
        assert_int_equal(iterate(&b, buf_slice(lie), &status), 0);
        assert_int_equal(status, STATUS_MALFORMED);
        buf_unref(lie);
    }
    buf_unref(buf);
}

TEST(times_and_offsets_that_overflow_are_malformed)
{
    struct record two[2] = { { .timestamp_ms = 1 }, { .timestamp_ms = 2 } };
    struct buf *buf = record_batch_new(NULL, two, 2, RECORD_BATCH_PLAIN);
    struct record_batch b;
    assert_int_equal(record_batch_check(buf_slice(buf), &b), BATCH_FINE);
    enum status status;
    b.base_timestamp_ms = INT64_MAX;
    assert_int_equal(iterate(&b, b.records, &status), 1);
    assert_int_equal(status, STATUS_MALFORMED);
    b.base_timestamp_ms = 0;
    b.base_offset = INT64_MAX;
    assert_int_equal(iterate(&b, b.records, &status), 1);
    assert_int_equal(status, STATUS_MALFORMED);
    buf_unref(buf);
}
