#include "common/base/limits.h"
#include "proto/internal_batch.h"
#include "proto/record.h"
#include "tests/lib/c/test.h"

static struct buf *three_records(void)
{
    struct record records[3] = {
        { .timestamp_ms = 1000, .key = slice_of_text("k"), .value = slice_of_text("v0") },
        { .timestamp_ms = 3000, .value = slice_of_text("v1") },
        { .timestamp_ms = 2000, .key = slice_of_text("k") },
    };
    return record_batch_new(NULL, records, 3, RECORD_BATCH_PLAIN);
}

static enum batch_fault check(struct buf *b)
{
    struct record_batch view;
    return record_batch_check(buf_slice(b), &view);
}

/* A batch with one field changed, and a CRC that fits it. */
static enum batch_fault check_with(size_t at, const void *bytes, size_t n)
{
    struct buf *b = three_records();
    memcpy(b->bytes + at, bytes, n);
    record_batch_seal(b, buf_slice(b));
    enum batch_fault fault = check(b);
    buf_unref(b);
    return fault;
}
#define CHECK_WITH(at, literal) check_with(at, literal, sizeof(literal) - 1)

TEST(a_batch_shows_its_header)
{
    struct buf *b = three_records();
    record_batch_stamp(b, buf_slice(b), 77, 5);
    struct record_batch view;
    assert_int_equal(record_batch_check(buf_slice(b), &view), BATCH_FINE);
    assert_int_equal(view.base_offset, 77);
    assert_int_equal(view.leader_epoch, 5);
    assert_int_equal(view.count, 3);
    assert_int_equal(record_batch_offset_end(&view), 80);
    assert_int_equal(view.base_timestamp_ms, 1000);
    assert_int_equal(view.max_timestamp_ms, 3000);
    assert_int_equal(view.producer_id, -1);
    assert_int_equal(record_batch_codec(&view), CODEC_NONE);
    assert_false(record_batch_is_internal(&view));
    buf_unref(b);
}

TEST(offset_and_term_are_stamped_without_touching_the_crc)
{
    struct buf *b = three_records();
    struct buf *before = buf_copy(NULL, buf_slice(b));
    record_batch_stamp(b, buf_slice(b), INT64_C(1) << 40, INT32_MAX);
    assert_int_equal(check(b), BATCH_FINE);
    assert_memory_equal(b->bytes + 16, before->bytes + 16, b->size_bytes - 16);
    assert_memory_not_equal(b->bytes, before->bytes, 16);
    buf_unref(before);
    buf_unref(b);
}

TEST(the_logs_time_is_stamped_with_a_new_crc)
{
    struct buf *b = three_records();
    record_batch_stamp_append_time(b, buf_slice(b), 5555);
    struct record_batch view;
    assert_int_equal(record_batch_check(buf_slice(b), &view), BATCH_FINE);
    assert_int_equal(view.max_timestamp_ms, 5555);
    assert_true((view.attributes & BATCH_LOG_APPEND_TIME) != 0);
    struct record record;
    assert_int_equal(record_find_time(&view, view.records, 5555, &record), STATUS_OK);
    assert_int_equal(record.offset, 0);
    assert_int_equal(record.timestamp_ms, 5555);
    buf_unref(b);
}

TEST(every_flipped_bit_behind_the_crc_is_seen)
{
    struct buf *b = three_records();
    for (size_t bit = 17 * 8; bit < b->size_bytes * 8; bit++) {
        b->bytes[bit / 8] ^= (uint8_t)(1 << bit % 8);
        assert_int_equal(check(b), BATCH_BAD_CRC);
        b->bytes[bit / 8] ^= (uint8_t)(1 << bit % 8);
    }
    assert_int_equal(check(b), BATCH_FINE);
    buf_unref(b);
}

TEST(a_batch_cut_anywhere_is_not_taken)
{
    struct buf *b = three_records();
    for (size_t n = 1; n < b->size_bytes; n++) {
        struct buf *cut = buf_copy(NULL, slice_of(b->bytes, n));
        assert_int_equal(check(cut), BATCH_SHORT);
        buf_unref(cut);
    }
    buf_unref(b);
}

TEST(exactly_one_batch_is_taken)
{
    struct record_batch view;
    assert_int_equal(record_batch_check(slice_of("", 0), &view), BATCH_NOT_ONE);
    struct buf *b = three_records();
    struct buf *two = buf_new(NULL, 2 * b->size_bytes);
    memcpy(two->bytes, b->bytes, b->size_bytes);
    memcpy(two->bytes + b->size_bytes, b->bytes, b->size_bytes);
    assert_int_equal(check(two), BATCH_NOT_ONE);
    /* a log's reader takes them one by one */
    assert_int_equal(record_batch_view(buf_slice(two), &view), STATUS_OK);
    assert_int_equal(view.bytes.n, b->size_bytes);
    buf_unref(two);
    buf_unref(b);
}

TEST(faults_are_told_apart)
{
    assert_int_equal(CHECK_WITH(16, "\x01"), BATCH_OLD_MAGIC);
    assert_int_equal(CHECK_WITH(16, "\x7f"), BATCH_OLD_MAGIC);
    assert_int_equal(CHECK_WITH(21, "\x00\x05"), BATCH_BAD_CODEC);
    assert_int_equal(CHECK_WITH(21, "\x00\x20"), BATCH_IS_CONTROL);
    assert_int_equal(CHECK_WITH(21, "\x00\x10"), BATCH_BAD_PRODUCER); /* transactional, no id */
    assert_int_equal(CHECK_WITH(23, "\x00\x00\x00\x01"), BATCH_BAD_COUNT);
    assert_int_equal(CHECK_WITH(57, "\x00\x00\x00\x00"), BATCH_BAD_COUNT);
    assert_int_equal(CHECK_WITH(57, "\xff\xff\xff\xff"), BATCH_BAD_COUNT);
    assert_int_equal(CHECK_WITH(43, "\x00\x00\x00\x00\x00\x00\x00\x01"), BATCH_BAD_PRODUCER);
    assert_int_equal(CHECK_WITH(8, "\x7f\xff\xff\xff"), BATCH_SHORT);
    assert_int_equal(CHECK_WITH(8, "\x00\x00\x00\x30"), BATCH_SHORT);
}

TEST(bytes_cannot_claim_more_offsets_than_ever_come_out_of_them)
{
    static const uint8_t records[20];
    static const uint16_t codecs[] = { CODEC_NONE, CODEC_GZIP };
    /* zstd makes a thousand equal records a few bytes: only what is never opened is too many */
    static const uint32_t most[] = { 20 / 7, (64 << 20) / 7 };
    for (int i = 0; i < 2; i++) {
        struct record_batch_options options = RECORD_BATCH_PLAIN;
        options.attributes = codecs[i];
        struct slice encoded = slice_of(records, sizeof records);
        struct buf *b = record_batch_around(NULL, encoded, most[i], 0, 0, options);
        assert_int_equal(check(b), BATCH_FINE);
        buf_unref(b);
        b = record_batch_around(NULL, encoded, most[i] + 1, 0, 0, options);
        assert_int_equal(check(b), BATCH_BAD_COUNT);
        buf_unref(b);
    }
}

/* ---- internal batches ------------------------------------------------------------------------ */

TEST(an_internal_batch_keeps_type_term_offset_and_payload)
{
    struct buf *b = internal_batch_new(NULL, INTERNAL_COMMAND, slice_of_text("payload"), 123);
    record_batch_stamp(b, buf_slice(b), 99, 7);
    struct internal_batch i;
    assert_int_equal(internal_batch_parse(buf_slice(b), &i), STATUS_OK);
    assert_int_equal(i.type, INTERNAL_COMMAND);
    assert_int_equal(i.offset, 99);
    assert_int_equal(i.term, 7);
    assert_int_equal(i.timestamp_ms, 123);
    assert_true(slice_equal_text(i.payload, "payload"));
    struct record_batch view;
    assert_int_equal(record_batch_view(buf_slice(b), &view), STATUS_OK);
    assert_int_equal(record_batch_offset_end(&view), 99); /* it takes none */
    assert_int_equal(record_batch_check(buf_slice(b), &view), BATCH_OLD_MAGIC);
    buf_unref(b);
}

TEST(an_internal_batch_guards_every_bit_of_itself)
{
    struct buf *b = internal_batch_new(NULL, INTERNAL_BARRIER, slice_of("", 0), 123);
    record_batch_stamp(b, buf_slice(b), 99, 7);
    struct internal_batch i;
    for (size_t bit = 0; bit < b->size_bytes * 8; bit++) {
        b->bytes[bit / 8] ^= (uint8_t)(1 << bit % 8);
        assert_int_not_equal(internal_batch_parse(buf_slice(b), &i), STATUS_OK);
        b->bytes[bit / 8] ^= (uint8_t)(1 << bit % 8);
    }
    assert_int_equal(internal_batch_parse(buf_slice(b), &i), STATUS_OK);
    buf_unref(b);
}

TEST(a_type_from_the_future_is_named_as_such)
{
    struct buf *b = internal_batch_new(NULL, (enum internal_type)15, slice_of("", 0), 0);
    struct internal_batch i;
    assert_int_equal(internal_batch_parse(buf_slice(b), &i), STATUS_UNSUPPORTED_VERSION);
    buf_unref(b);
    b = three_records();
    assert_int_equal(internal_batch_parse(buf_slice(b), &i), STATUS_UNSUPPORTED_VERSION);
    buf_unref(b);
}

TEST(payloads_with_a_form_come_back)
{
    struct internal_batch i;
    struct buf *b = internal_batch_log_start(NULL, 4242, 1);
    assert_int_equal(internal_batch_parse(buf_slice(b), &i), STATUS_OK);
    struct internal_log_start start;
    assert_int_equal(internal_batch_parse_log_start(&i, &start), STATUS_OK);
    assert_int_equal(start.offset, 4242);
    assert_int_equal(i.payload.n, 8); /* as feature level 1 reads it */
    i.payload.n--;
    assert_int_equal(internal_batch_parse_log_start(&i, &start), STATUS_MALFORMED);
    buf_unref(b);

    b = internal_batch_producer_expiry(
        NULL, (struct internal_log_start){ .offset = 7, .producers_offset = 9 }, 1);
    assert_int_equal(internal_batch_parse(buf_slice(b), &i), STATUS_OK);
    assert_int_equal(internal_batch_parse_log_start(&i, &start), STATUS_OK);
    assert_int_equal(start.offset, 7);
    assert_int_equal(start.producers_offset, 9);
    buf_unref(b);

    struct uuid id = { { 1, 2, 3 } }, back;
    b = internal_batch_closing(NULL, id, 1);
    assert_int_equal(internal_batch_parse(buf_slice(b), &i), STATUS_OK);
    assert_int_equal(internal_batch_parse_closing(&i, &back), STATUS_OK);
    assert_true(uuid_equal(id, back));
    buf_unref(b);
}
