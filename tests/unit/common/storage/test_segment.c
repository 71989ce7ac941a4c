/* Names of segments, and batches as entries. */
#include <stdlib.h>
#include <string.h>

#include "common/storage/segment.h"
#include "proto/internal_batch.h"
#include "proto/record.h"
#include "tests/lib/c/test.h"

TEST(a_name_says_first_index_and_part)
{
    char path[STORAGE_PATH_SIZE];
    uint64_t first;
    enum segment_part part;
    segment_path(path, "a/b", 123, SEGMENT_INDEX);
    assert_string_equal(path, "a/b/00000000000000000123.index");
    assert_true(segment_name_parse("00000000000000000123.index", &first, &part));
    assert_int_equal(first, 123);
    assert_int_equal(part, SEGMENT_INDEX);
    assert_true(segment_name_parse("18446744073709551615.log", &first, &part));
    assert_true(first == UINT64_MAX && part == SEGMENT_LOG);
    static const char *const wrong[] = {
        "",     "00000000000000000123",      "0000000000000000123.log",
        ".log", "000000000000000001234.log", "00000000000000000123.logx",
        "meta", "0000000000000000012x.log",  "18446744073709551616.log",
    };
    for (size_t i = 0; i < sizeof wrong / sizeof wrong[0]; i++)
        assert_false(segment_name_parse(wrong[i], &first, &part));
}

static enum status facts_of(struct buf *batch, struct entry *e)
{
    struct record_batch b;
    assert_int_equal(record_batch_view(buf_slice(batch), &b), STATUS_OK);
    return entry_of_batch(&b, 42, e);
}

TEST(a_batch_of_records_takes_its_offsets)
{
    struct record r[3] = { { .timestamp_ms = 7 }, { .timestamp_ms = 9 }, { .timestamp_ms = 8 } };
    struct buf *batch = record_batch_new(NULL, r, 3, RECORD_BATCH_PLAIN);
    struct entry e;
    assert_int_equal(facts_of(batch, &e), STATUS_MALFORMED); /* no term yet */
    record_batch_stamp(batch, buf_slice(batch), 1000, 5);
    assert_int_equal(facts_of(batch, &e), STATUS_OK);
    assert_int_equal(e.index, 42);
    assert_int_equal(e.type, ENTRY_BATCH);
    assert_int_equal(e.offset, 1000);
    assert_int_equal(entry_offset_end(&e), 1003);
    assert_int_equal(e.term, 5);
    assert_int_equal(e.timestamp_max_ms, 9);
    assert_int_equal(e.length_bytes, batch->size_bytes);
    batch->bytes[16] = 1; /* magic */
    assert_int_equal(facts_of(batch, &e), STATUS_MALFORMED);
    buf_unref(batch);
}

TEST(an_internal_batch_takes_none)
{
    struct buf *batch = internal_batch_new(NULL, INTERNAL_CLOSING, slice_of_text("x"), 3);
    struct entry e;
    record_batch_stamp(batch, buf_slice(batch), 1000, 5);
    assert_int_equal(facts_of(batch, &e), STATUS_OK);
    assert_int_equal(e.type, ENTRY_CLOSING);
    assert_int_equal(entry_offset_end(&e), 1000);
    batch->bytes[22] = 77;
    assert_int_equal(facts_of(batch, &e), STATUS_UNSUPPORTED_VERSION);
    batch->bytes[26] = 0; /* last offset delta */
    assert_int_equal(facts_of(batch, &e), STATUS_MALFORMED);
    buf_unref(batch);
}

TEST(a_run_of_records_is_dense)
{
    struct record_run run = { 0 };
    struct index_record record = { .type = ENTRY_BATCH, .term = 1 }, back;
    for (uint64_t i = 100; i < 1000; i++) {
        record.position = (uint32_t)i;
        record_run_add(&run, 1, i, &record);
    }
    assert_int_equal(run.from, 100);
    assert_int_equal(run.n, 900);
    assert_true(index_record_decode(1, 777, run.bytes + (777 - 100) * INDEX_RECORD_BYTES, &back));
    assert_int_equal(back.position, 777);
    record_run_close(&run);
}
