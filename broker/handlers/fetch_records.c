#include "broker/handlers/fetch_records.h"

#include "common/base/assert.h"
#include "proto/record.h"
#include "proto/txn_marker.h"

/* Some clients of older versions pass control records to the application, such as kafka-python 2.0. */
enum { VERSION_SKIPS_CONTROL_RECORDS = 11 };

bool fetch_records_append(struct piece *pieces, size_t *n, size_t max, struct piece batch)
{
    struct piece *last = *n > 0 ? &pieces[*n - 1] : NULL;
    if (last != NULL && last->buf == batch.buf &&
        last->slice.at + last->slice.n == batch.slice.at) {
        last->slice.n += batch.slice.n;
        return true;
    }
    if (*n == max) return false;
    pieces[(*n)++] = batch;
    return true;
}

/* librdkafka advances its position by the offsets of records, not by those of batches. */
static struct buf *with_marker_at_last_offset(struct buf *take_gap)
{
    struct record_batch gap;
    struct record_iterator it;
    struct record marker;
    struct writer w;
    enum status s = record_batch_view(buf_slice(take_gap), &gap);
    ASSERT(s == STATUS_OK);
    record_iterator_init(&it, &gap, gap.records);
    bool has_marker = record_next(&it, &marker);
    ASSERT(has_marker);
    marker.offset = record_batch_offset_end(&gap) - 1;
    writer_init(&w, NULL);
    bool fits = record_write(&w, &marker, &gap, gap.base_timestamp_ms);
    ASSERT(fits);
    struct buf *encoded = writer_finish_buf(&w);
    struct record_batch_rest rest = { .encoded = buf_slice(encoded),
                                      .n = 1,
                                      .attributes = gap.attributes,
                                      .base_timestamp_ms = gap.base_timestamp_ms,
                                      .max_timestamp_ms = gap.max_timestamp_ms };
    struct buf *moved = record_batch_with_records(&gap, &rest);
    writer_close(&w);
    buf_unref(encoded);
    buf_unref(take_gap);
    return moved;
}

/* A gap batch lets a consumer reach the high watermark behind empty batches. It is never stored.
 *
 * - It spans from one offset below the fetch offset to the end of the empty batches, or 2^31 - 1
 *   offsets if that is less. Clients continue after a batch's last offset.
 * - Its only record is a commit marker with producer id -1, which clients skip. From Fetch
 *   version 11 on, the marker is at the last offset. Older clients, such as kafka-go and
 *   kafka-python 2.0.2, deliver control records to the application, so they get it below the
 *   fetch offset.
 * - It has the leader epoch of the last empty batch, so the consumer's position passes the check
 *   for truncation. */
struct buf *fetch_records_gap_batch(int16_t version, uint64_t fetch_offset, uint64_t end_offset,
                                    uint32_t leader_epoch)
{
    struct buf *gap = txn_marker_gap_batch(fetch_offset, end_offset, leader_epoch);
    return version >= VERSION_SKIPS_CONTROL_RECORDS ? with_marker_at_last_offset(gap) : gap;
}
