/* Which of a source's batches are copied, skipped, trimmed or refused. */
#include "broker/mirror/mirror_state.h"
#include "broker/mirror/source_batches.h"
#include "common/compress/recompress.h"
#include "proto/bytes.h"
#include "proto/record.h"
#include "proto/txn_marker.h"
#include "tests/lib/c/test.h"

enum { MAGIC_AT = 16, ATTRIBUTES_AT = 21, LAST_OFFSET_DELTA_AT = 23, COUNT_AT = 57 };
enum { PRODUCER = 7, RECORDS_MAX = 8 };

/* The bytes of a response, and a cursor over them. */
struct response {
    uint8_t bytes[4096];
    size_t n, last_at;
    struct fetch_aborted_transaction aborted[2];
    uint32_t aborted_n;
    struct source_batches batches;
};

static void add(struct response *r, int64_t offset, struct buf *take_batch)
{
    record_batch_seal(take_batch, buf_slice(take_batch));
    record_batch_stamp(take_batch, buf_slice(take_batch), offset, 3);
    assert_true(r->n + take_batch->size_bytes <= sizeof r->bytes);
    memcpy(r->bytes + r->n, take_batch->bytes, take_batch->size_bytes);
    r->last_at = r->n;
    r->n += take_batch->size_bytes;
    buf_unref(take_batch);
}

/* Record i has the value 'a' + i and the timestamp 1000 - i. */
static struct buf *batch_of(uint32_t n, struct record_batch_options options)
{
    struct record records[RECORDS_MAX];
    for (uint32_t i = 0; i < n; i++)
        records[i] = (struct record){ .timestamp_ms = 1000 - (int64_t)i,
                                      .value = slice_of(&"abcdefgh"[i], 1) };
    struct buf *plain = records_encode(NULL, records, n);
    struct recompressed packed;
    assert_int_equal(recompress(options.attributes & BATCH_CODEC_MASK, buf_slice(plain), SLICE_NULL,
                                &packed),
                     STATUS_OK);
    struct buf *batch = record_batch_around(NULL, packed.bytes, n, 1000, 1000, options);
    recompressed_close(&packed);
    buf_unref(plain);
    return batch;
}

static struct buf *plain(uint32_t n)
{
    return batch_of(n, RECORD_BATCH_PLAIN);
}

static struct buf *transactional(uint32_t n)
{
    return batch_of(n, (struct record_batch_options){ .producer_id = PRODUCER,
                                                      .attributes = BATCH_TRANSACTIONAL });
}

static struct buf *marker(enum txn_outcome outcome)
{
    return txn_marker_batch(NULL,
                            &(struct txn_marker){ .producer_id = PRODUCER, .outcome = outcome },
                            1000);
}

static struct buf *with_u32(struct buf *batch, size_t position, uint32_t value)
{
    bytes_put_u32(batch->bytes + position, value);
    return batch;
}

static void start(struct response *r, int64_t fetch_offset, int64_t stable_offset)
{
    struct fetch_aborted_transaction_array aborted = { .at = r->aborted, .n = r->aborted_n };
    r->batches = (struct source_batches){ .rest = slice_of(r->bytes, r->n),
                                          .next_offset = fetch_offset,
                                          .stable_offset = stable_offset,
                                          .aborted = transaction_filter_of(aborted) };
}

static struct source_batch expect(struct response *r, enum source_batch_action action,
                                  int64_t end_offset)
{
    struct source_batch b = source_batches_next(&r->batches);
    assert_int_equal(b.action, action);
    assert_int_equal(r->batches.next_offset, end_offset);
    return b;
}

TEST(aborted_batches_are_skipped_and_markers_are_copied)
{
    struct response r = { .aborted = { { PRODUCER, 0 } }, .aborted_n = 1 };
    add(&r, 0, transactional(2));
    add(&r, 2, plain(1));
    add(&r, 3, transactional(1));
    add(&r, 4, marker(TXN_ABORT));
    add(&r, 5, transactional(3));
    add(&r, 8, marker(TXN_COMMIT));
    start(&r, 1, 9);
    assert_false(expect(&r, SOURCE_BATCH_SKIP, 2).shows_compaction);
    expect(&r, SOURCE_BATCH_COPY, 3);
    expect(&r, SOURCE_BATCH_SKIP, 4);
    expect(&r, SOURCE_BATCH_COPY, 5);
    expect(&r, SOURCE_BATCH_COPY, 8);
    expect(&r, SOURCE_BATCH_COPY, 9);
    expect(&r, SOURCE_BATCH_NONE, 9);
}

TEST(an_abort_marker_below_the_fetch_offset_ends_its_transaction)
{
    struct response r = { .aborted = { { PRODUCER, 0 } }, .aborted_n = 1 };
    add(&r, 1, marker(TXN_ABORT));
    add(&r, 2, transactional(1));
    start(&r, 2, 4);
    expect(&r, SOURCE_BATCH_COPY, 3);
}

/* Redpanda begins a transaction with a batch that takes an offset, but that Fetch does not return. */
TEST(an_aborted_transaction_may_begin_in_a_hole)
{
    struct response r = { .aborted = { { PRODUCER, 0 } }, .aborted_n = 1 };
    add(&r, 1, transactional(2));
    add(&r, 3, marker(TXN_ABORT));
    add(&r, 5, transactional(1));
    add(&r, 6, marker(TXN_COMMIT));
    start(&r, 0, 7);
    expect(&r, SOURCE_BATCH_SKIP, 3);
    expect(&r, SOURCE_BATCH_COPY, 4);
    expect(&r, SOURCE_BATCH_COPY, 6);
    expect(&r, SOURCE_BATCH_COPY, 7);
}

TEST(holes_and_thinned_or_empty_batches_show_compaction)
{
    struct response r = { 0 };
    add(&r, 0, plain(2));
    add(&r, 10, plain(2));
    add(&r, 12, with_u32(plain(2), LAST_OFFSET_DELTA_AT, 7));
    add(&r, 20, with_u32(plain(5), COUNT_AT, 0));
    start(&r, 0, 25);
    assert_false(expect(&r, SOURCE_BATCH_COPY, 2).shows_compaction);
    assert_true(expect(&r, SOURCE_BATCH_COPY, 12).shows_compaction);
    assert_true(expect(&r, SOURCE_BATCH_COPY, 20).shows_compaction);
    assert_true(expect(&r, SOURCE_BATCH_SKIP, 25).shows_compaction);
}

TEST(a_gap_batch_of_flotilla_is_a_hole)
{
    struct response r = { 0 };
    add(&r, -1, txn_marker_gap_batch(0, 1000000000, 3));
    start(&r, 0, 1000000000);
    expect(&r, SOURCE_BATCH_SKIP, 1000000000);
}

TEST(undecided_and_cut_off_batches_wait_for_the_next_response)
{
    struct response r = { 0 };
    add(&r, 0, plain(2));
    add(&r, 2, transactional(2));
    start(&r, 0, 2);
    expect(&r, SOURCE_BATCH_COPY, 2);
    expect(&r, SOURCE_BATCH_NONE, 2);
    while (--r.n >= r.last_at) {
        start(&r, 0, 4);
        expect(&r, SOURCE_BATCH_COPY, 2);
        expect(&r, SOURCE_BATCH_NONE, 2);
    }
}

static void expect_unreadable(struct response *r, const char *words)
{
    start(r, 0, MIRROR_OFFSET_MAX - 10);
    struct source_batch b = expect(r, SOURCE_BATCH_UNREADABLE, 0);
    if (strstr(b.fault, words) == NULL) fail_msg("'%s' is not in: %s", words, b.fault);
    *r = (struct response){ 0 };
}

TEST(malformed_batches_are_unreadable_with_their_cause)
{
    struct response r = { 0 };
    add(&r, 0, plain(2));
    r.bytes[r.n - 1] ^= 1;
    expect_unreadable(&r, "CRC");
    add(&r, 0, plain(2));
    r.bytes[MAGIC_AT] = 1;
    expect_unreadable(&r, "format 2");
    add(&r, 0, plain(2));
    r.bytes[MAGIC_AT] = BATCH_MAGIC_INTERNAL;
    expect_unreadable(&r, "format 2");
    add(&r, 0, with_u32(plain(2), BATCH_LENGTH_AT, 65 << 20));
    expect_unreadable(&r, "64 MiB");
    add(&r, 0, with_u32(plain(2), COUNT_AT, 3));
    expect_unreadable(&r, "record count");
    add(&r, 0, with_u32(plain(2), LAST_OFFSET_DELTA_AT, 1 << 28));
    expect_unreadable(&r, "2^28");
    add(&r, 0, with_u32(plain(1), ATTRIBUTES_AT, 7 << 16));
    expect_unreadable(&r, "codec");
    add(&r, 0, with_u32(transactional(1), ATTRIBUTES_AT, BATCH_CONTROL << 16));
    expect_unreadable(&r, "marker");
    add(&r, -1, plain(2));
    expect_unreadable(&r, "out of range");
    add(&r, INT64_MAX, plain(2));
    expect_unreadable(&r, "out of range");
    add(&r, MIRROR_HOLE_OFFSETS_MAX + 1, plain(2));
    expect_unreadable(&r, "2^44");
    add(&r, MIRROR_OFFSET_MAX - 11, plain(2));
    expect_unreadable(&r, "stable offset");
}

static void check_trimmed(enum batch_codec codec)
{
    struct response r = { 0 };
    add(&r, 100,
        batch_of(5, (struct record_batch_options){ .producer_id = PRODUCER,
                                                   .base_sequence = INT32_MAX,
                                                   .attributes = codec }));
    start(&r, 103, 105);
    struct source_batch b = expect(&r, SOURCE_BATCH_TRIM, 105);
    struct buf *trimmed;
    struct record_batch view;
    assert_int_equal(source_batch_trim(&b.view, b.from_offset, &trimmed), STATUS_OK);
    assert_int_equal(record_batch_check(buf_slice(trimmed), &view), BATCH_FINE);
    assert_int_equal(view.base_offset, 103);
    assert_int_equal(view.base_sequence, 2);
    assert_int_equal(view.max_timestamp_ms, 997);
    assert_int_equal(record_batch_codec(&view), codec);

    struct decompressed records;
    struct record_iterator it;
    struct record record;
    assert_int_equal(decompress(codec, view.records, DECOMPRESS_BYTES_MAX, &records), STATUS_OK);
    record_iterator_init(&it, &view, records.bytes);
    for (int i = 3; i < 5; i++) {
        assert_true(record_next(&it, &record));
        assert_int_equal(record.offset, 100 + i);
        assert_int_equal(record.timestamp_ms, 1000 - i);
        assert_int_equal(record.value.at[0], 'a' + i);
    }
    assert_false(record_next(&it, &record));
    decompressed_close(&records);
    buf_unref(trimmed);
}

TEST(a_batch_that_begins_below_the_log_end_keeps_its_remaining_records)
{
    for (enum batch_codec codec = CODEC_NONE; codec < CODEC_COUNT; codec++) check_trimmed(codec);
}

TEST(trimming_may_leave_no_record_or_fail)
{
    struct response r = { 0 };
    struct buf *trimmed;
    add(&r, 0, with_u32(plain(2), LAST_OFFSET_DELTA_AT, 9));
    add(&r, 10, with_u32(plain(3), COUNT_AT, 2));
    start(&r, 5, 13);
    struct source_batch b = expect(&r, SOURCE_BATCH_TRIM, 10);
    assert_int_equal(source_batch_trim(&b.view, 5, &trimmed), STATUS_OK);
    assert_null(trimmed);
    b = expect(&r, SOURCE_BATCH_COPY, 13);
    assert_int_equal(source_batch_trim(&b.view, 11, &trimmed), STATUS_CORRUPT);
    assert_null(trimmed);
}

/* The copy has `take_copied` at offset 10, and the source returns `take_found` at `offset`. */
static enum source_match match_of(struct buf *take_copied, int64_t offset, struct buf *take_found)
{
    struct response copied = { .n = 0 }, found = { .n = 0 };
    struct mirror_state s = { .since_version = 1 };
    struct record_batch b;
    add(&copied, 10, take_copied);
    add(&found, offset, take_found);
    assert_int_equal(record_batch_view(slice_of(copied.bytes, copied.n), &b), STATUS_OK);
    mirror_state_apply_batch(&s, &b);
    assert_int_equal(source_batches_match(slice_of(found.bytes, found.n - 1), &s.last_batch),
                     SOURCE_MATCH_PENDING);
    return source_batches_match(slice_of(found.bytes, found.n), &s.last_batch);
}

static struct buf *one_record(const char *value, int64_t timestamp_ms)
{
    struct record r = { .timestamp_ms = timestamp_ms, .value = slice_of_text(value) };
    return record_batch_new(NULL, &r, 1, RECORD_BATCH_PLAIN);
}

static struct buf *idempotent(int64_t producer_id, int32_t sequence, uint32_t n)
{
    return batch_of(n, (struct record_batch_options){ .producer_id = producer_id,
                                                      .base_sequence = sequence });
}

TEST(other_records_at_a_copied_offset_differ)
{
    assert_int_equal(match_of(one_record("a", 5), 10, one_record("b", 5)), SOURCE_MATCH_DIFFERS);
    assert_int_equal(match_of(plain(3), 11, one_record("a", 1001)), SOURCE_MATCH_DIFFERS);
    assert_int_equal(match_of(idempotent(1, 0, 3), 9, idempotent(2, 0, 3)), SOURCE_MATCH_DIFFERS);
    assert_int_equal(match_of(idempotent(1, 4, 3), 10, idempotent(1, 0, 2)), SOURCE_MATCH_DIFFERS);
}

/* The continued log ends with three records at offset 10. */
static enum source_match original_match_of(int64_t offset, struct buf *take_found, int64_t start,
                                           bool may_compact)
{
    struct response own = { .n = 0 }, found = { .n = 0 };
    struct record_batch b;
    add(&own, 10, plain(3));
    add(&found, offset, take_found);
    assert_int_equal(record_batch_view(slice_of(own.bytes, own.n), &b), STATUS_OK);
    struct mirror_fingerprint original = mirror_fingerprint_of(&b);
    return source_batches_match_original(slice_of(found.bytes, found.n), &original, start,
                                         may_compact);
}

TEST(copy_of_a_continued_log_must_have_its_last_batch_unless_it_is_trimmed_or_compacted)
{
    assert_int_equal(original_match_of(10, plain(3), 0, false), SOURCE_MATCH_PLAUSIBLE);
    assert_int_equal(original_match_of(10, plain(5), 0, false), SOURCE_MATCH_DIFFERS);
    assert_int_equal(original_match_of(8, plain(5), 0, false), SOURCE_MATCH_DIFFERS);
    assert_int_equal(original_match_of(8, plain(5), 10, false), SOURCE_MATCH_PLAUSIBLE);
    assert_int_equal(original_match_of(13, plain(1), 0, false), SOURCE_MATCH_DIFFERS);
    assert_int_equal(original_match_of(13, plain(1), 0, true), SOURCE_MATCH_PLAUSIBLE);
}

TEST(compacted_or_recut_batches_do_not_differ)
{
    struct buf *const found[] = {
        plain(3),
        with_u32(plain(1), LAST_OFFSET_DELTA_AT, 2),
        batch_of(3, (struct record_batch_options){ -1, -1, -1, BATCH_DELETE_HORIZON }),
        plain(5),
    };
    for (size_t i = 0; i < sizeof found / sizeof *found; i++)
        assert_int_equal(match_of(plain(3), 10, found[i]), SOURCE_MATCH_PLAUSIBLE);
    assert_int_equal(match_of(one_record("c", 998), 8, plain(3)), SOURCE_MATCH_PLAUSIBLE);
    assert_int_equal(match_of(plain(3), 13, one_record("a", 2000)), SOURCE_MATCH_PLAUSIBLE);
    assert_int_equal(match_of(with_u32(plain(1), LAST_OFFSET_DELTA_AT, 2), 10, plain(3)),
                     SOURCE_MATCH_PLAUSIBLE);
}
