#include <stdlib.h>

#include "proto/record.h"
#include "proto/record_scan.h"
#include "tests/lib/c/test.h"

struct cutter {
    struct slice rest;
    size_t chunk_bytes;
    uint8_t *chunk; /* an allocation of its own, so that a read beyond it is noticed */
};

static struct slice next_chunk(void *arg)
{
    struct cutter *c = arg;
    size_t n = c->rest.n < c->chunk_bytes ? c->rest.n : c->chunk_bytes;
    free(c->chunk);
    c->chunk = n > 0 ? memcpy(malloc(n), c->rest.at, n) : NULL;
    c->rest = slice_of(c->rest.at + n, c->rest.n - n);
    return slice_of(c->chunk, n);
}

static bool summarize_with_iterator(const struct record_batch *batch, struct record_summary *s)
{
    struct record_iterator it;
    struct record r;
    *s = (struct record_summary){ .size_bytes = batch->records.n,
                                  .min_timestamp_ms = INT64_MAX,
                                  .max_timestamp_ms = INT64_MIN,
                                  .has_consecutive_offsets = true };
    record_iterator_init(&it, batch, batch->records);
    for (int64_t offset = 0; record_next(&it, &r); offset++) {
        if (r.timestamp_ms < s->min_timestamp_ms) s->min_timestamp_ms = r.timestamp_ms;
        if (r.timestamp_ms > s->max_timestamp_ms) s->max_timestamp_ms = r.timestamp_ms;
        if (it.record_bytes > s->record_bytes_max) s->record_bytes_max = it.record_bytes;
        s->has_null_key |= slice_is_null(r.key);
        s->has_consecutive_offsets &= r.offset == offset;
        struct reader headers = reader_of(r.headers);
        for (struct record_header h; record_header_next(&headers, &h);)
            s->has_own_header |= slice_has_prefix(h.key, "flotilla-");
    }
    return it.status == STATUS_OK;
}

/* Returns whether the records are well formed. */
static bool assert_agreement(const struct record_batch *batch, size_t chunk_bytes)
{
    struct record_summary expected, found;
    struct cutter cutter = { .rest = batch->records, .chunk_bytes = chunk_bytes };
    struct record_chunks chunks = { .next = next_chunk, .arg = &cutter };
    if (chunk_bytes == SIZE_MAX) chunks = (struct record_chunks){ .first = batch->records };
    bool is_well_formed = summarize_with_iterator(batch, &expected);
    assert_int_equal(record_scan(batch, chunks, &found), is_well_formed);
    free(cutter.chunk);
    if (!is_well_formed) return false;
    assert_int_equal(found.size_bytes, expected.size_bytes);
    assert_int_equal(found.record_bytes_max, expected.record_bytes_max);
    assert_int_equal(found.min_timestamp_ms, expected.min_timestamp_ms);
    assert_int_equal(found.max_timestamp_ms, expected.max_timestamp_ms);
    assert_int_equal(found.has_null_key, expected.has_null_key);
    assert_int_equal(found.has_own_header, expected.has_own_header);
    assert_int_equal(found.has_consecutive_offsets, expected.has_consecutive_offsets);
    return true;
}

static struct buf *sample(struct record_batch *view)
{
    static const char long_value[70];
    const struct record records[] = {
        { .timestamp_ms = 5000, .key = slice_of_text("k"), .value = slice_of_text("v") },
        { .timestamp_ms = INT64_MAX,
          .key = slice_of_text(""),
          .value = SLICE_NULL,
          .headers_n = 3,
          .headers = slice_of_text("\2h\2x\26flotilla-id\1\2i\1") },
        { .timestamp_ms = -1, .key = slice_of_text("k"), .value = slice_of(long_value, 70) },
    };
    struct buf *batch = record_batch_new(NULL, records, 3, RECORD_BATCH_PLAIN);
    assert_int_equal(record_batch_view(buf_slice(batch), view), STATUS_OK);
    return batch;
}

TEST(scan_agrees_with_the_iterator_whichever_byte_is_changed)
{
    struct record_batch view;
    struct buf *batch = sample(&view);
    for (size_t i = BATCH_HEADER_BYTES; i < batch->size_bytes; i++)
        for (int step = 0; step < 256; step++) {
            batch->bytes[i]++;
            assert_agreement(&view, SIZE_MAX);
            assert_agreement(&view, 1 + (size_t)step % 83);
        }
    buf_unref(batch);
}

TEST(only_the_complete_records_pass_wherever_the_chunks_end)
{
    struct record_batch view;
    struct buf *batch = sample(&view);
    size_t size_bytes = view.records.n;
    for (view.records.n = 0; view.records.n <= size_bytes; view.records.n++)
        for (size_t chunk_bytes = 1; chunk_bytes <= size_bytes; chunk_bytes++)
            assert_int_equal(assert_agreement(&view, chunk_bytes), view.records.n == size_bytes);
    buf_unref(batch);
}

TEST(a_varint_of_32_bits_may_have_five_bytes_but_no_further_bit)
{
    uint8_t record[] = { 20, 0, 0, 0x80, 0x80, 0x80, 0x80, 0, 1, 1, 0 };
    struct record_batch view = { .records = slice_of(record, sizeof record), .count = 1 };
    assert_true(assert_agreement(&view, SIZE_MAX));
    for (record[7] = 1; record[7] != 0; record[7]++)
        assert_false(assert_agreement(&view, SIZE_MAX));
}
