/* The pieces and the gap batch of a Fetch response. */
#include "broker/handlers/fetch_records.h"
#include "proto/record.h"
#include "tests/lib/c/test.h"

static struct piece piece_at(struct buf *buf, size_t position)
{
    return (struct piece){ buf, slice_of(buf->bytes + position, 2) };
}

TEST(only_adjacent_batches_share_a_piece)
{
    struct buf *buf = buf_copy(NULL, slice_of_text("aabb--ccdd--ee"));
    struct piece pieces[2];
    size_t n = 0;
    assert_true(fetch_records_append(pieces, &n, 2, piece_at(buf, 0)));
    assert_true(fetch_records_append(pieces, &n, 2, piece_at(buf, 2)));
    assert_true(fetch_records_append(pieces, &n, 2, piece_at(buf, 6)));
    assert_true(fetch_records_append(pieces, &n, 2, piece_at(buf, 8)));
    assert_false(fetch_records_append(pieces, &n, 2, piece_at(buf, 12)));
    assert_int_equal(n, 2);
    assert_true(slice_equal_text(pieces[0].slice, "aabb"));
    assert_true(slice_equal_text(pieces[1].slice, "ccdd"));
    buf_unref(buf);
}

static int64_t marker_offset(int16_t version, uint64_t fetch_offset, uint64_t end_offset)
{
    struct buf *gap = fetch_records_gap_batch(version, fetch_offset, end_offset, 3);
    struct record_batch batch;
    struct record_iterator it;
    struct record marker;
    assert_int_equal(record_batch_view(buf_slice(gap), &batch), STATUS_OK);
    record_iterator_init(&it, &batch, batch.records);
    assert_true(record_next(&it, &marker));
    buf_unref(gap);
    return marker.offset;
}

TEST(the_marker_of_a_gap_is_at_its_last_offset)
{
    assert_int_equal(marker_offset(11, 0, 1), 0);
    assert_int_equal(marker_offset(11, 5, 900), 899);
    assert_int_equal(marker_offset(11, 1, UINT64_C(1) << 40), INT32_MAX);
}

TEST(old_clients_get_the_marker_below_their_fetch_offset)
{
    assert_int_equal(marker_offset(10, 5, 900), 4);
}
