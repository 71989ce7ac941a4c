#include "proto/txn_marker.h"

#include "common/base/assert.h"
#include "proto/bytes.h"
#include "proto/record.h"

/* The key is version i16 and outcome i16. The value is version i16 and coordinator epoch i32. */
enum { KEY_BYTES = 4, VALUE_BYTES = 6, VERSION_BYTES = 2 };
enum { LAST_OFFSET_DELTA_AT = 23 }; /* in the batch header */

static const char number_header[] = "flotilla.txn";
static const char receipt_header[] = "flotilla.receipt";

static struct buf *encode_number_header(int64_t txn_number)
{
    struct slice name = slice_of_text(number_header);
    struct writer w;
    writer_init(&w, NULL);
    write_varint(&w, (int32_t)name.n);
    write_raw(&w, name);
    write_varint(&w, (int32_t)sizeof txn_number);
    write_int64(&w, txn_number);
    return writer_finish_buf(&w);
}

struct buf *txn_marker_batch(struct account *account, const struct txn_marker *marker,
                             int64_t timestamp_ms)
{
    ASSERT(marker->producer_id >= 0 && marker->producer_epoch >= 0 && marker->txn_number >= 0);
    uint8_t key[KEY_BYTES] = { 0 }, value[VALUE_BYTES] = { 0 };
    bytes_put_u16(key + VERSION_BYTES, (uint16_t)marker->outcome);
    bytes_put_u32(value + VERSION_BYTES, (uint32_t)marker->coordinator_epoch);
    struct buf *header = encode_number_header(marker->txn_number);
    struct record record = { .timestamp_ms = timestamp_ms,
                             .key = slice_of(key, sizeof key),
                             .value = slice_of(value, sizeof value),
                             .headers_n = 1,
                             .headers = buf_slice(header) };
    struct record_batch_options options = { .producer_id = marker->producer_id,
                                            .producer_epoch = marker->producer_epoch,
                                            .base_sequence = -1,
                                            .attributes = BATCH_TRANSACTIONAL | BATCH_CONTROL };
    struct buf *batch = record_batch_new(account, &record, 1, options);
    buf_unref(header);
    return batch;
}

struct buf *txn_marker_gap_batch(uint64_t fetch_offset, uint64_t end_offset, uint32_t leader_epoch)
{
    ASSERT(fetch_offset < end_offset);
    uint8_t key[KEY_BYTES] = { 0 }, value[VALUE_BYTES] = { 0 };
    bytes_put_u16(key + VERSION_BYTES, TXN_COMMIT);
    struct record record = { .key = slice_of(key, sizeof key),
                             .value = slice_of(value, sizeof value) };
    struct record_batch_options options = RECORD_BATCH_PLAIN;
    options.attributes = BATCH_TRANSACTIONAL | BATCH_CONTROL;
    struct buf *batch = record_batch_new(NULL, &record, 1, options);
    uint64_t gap = end_offset - fetch_offset;
    bytes_put_u32(batch->bytes + LAST_OFFSET_DELTA_AT, gap < INT32_MAX ? (uint32_t)gap : INT32_MAX);
    record_batch_stamp(batch, buf_slice(batch), (int64_t)fetch_offset - 1, leader_epoch);
    record_batch_seal(batch, buf_slice(batch));
    return batch;
}

struct buf *txn_marker_receipt_batch(struct account *account, struct slice payload,
                                     int64_t timestamp_ms)
{
    uint8_t key[KEY_BYTES] = { 0 }, value[VALUE_BYTES] = { 0 };
    bytes_put_u16(key + VERSION_BYTES, TXN_COMMIT);
    struct writer w;
    writer_init(&w, NULL);
    record_header_encode(&w, slice_of_text(receipt_header), payload);
    struct buf *header = writer_finish_buf(&w);
    struct record record = { .timestamp_ms = timestamp_ms,
                             .key = slice_of(key, sizeof key),
                             .value = slice_of(value, sizeof value),
                             .headers_n = 1,
                             .headers = buf_slice(header) };
    struct record_batch_options options = RECORD_BATCH_PLAIN;
    options.attributes = BATCH_TRANSACTIONAL | BATCH_CONTROL;
    struct buf *batch = record_batch_new(account, &record, 1, options);
    buf_unref(header);
    return batch;
}

struct slice txn_marker_receipt_payload(const struct record_batch *b)
{
    struct record_iterator it;
    struct record record;
    struct record_header h;
    if (!record_batch_is_marker(b) || b->producer_id >= 0 || b->count != 1 ||
        b->last_offset_delta != 0 || record_batch_codec(b) != CODEC_NONE)
        return SLICE_NULL;
    record_iterator_init(&it, b, b->records);
    if (!record_next(&it, &record)) return SLICE_NULL;
    struct reader headers = reader_of(record.headers);
    return record_header_next(&headers, &h) && slice_equal_text(h.key, receipt_header) ? h.value
                                                                                       : SLICE_NULL;
}

static int64_t number_of(const struct record *record)
{
    struct reader headers = reader_of(record->headers);
    struct record_header h;
    while (record_header_next(&headers, &h))
        if (slice_equal(h.key, slice_of_text(number_header)) && h.value.n == sizeof(int64_t))
            return (int64_t)bytes_get_u64(h.value.at);
    return TXN_NUMBER_NONE;
}

enum status txn_marker_parse(const struct record_batch *b, struct txn_marker *out)
{
    struct record_iterator it;
    struct record record;
    if (!record_batch_is_marker(b) || b->count != 1 || b->producer_id < 0 ||
        record_batch_codec(b) != CODEC_NONE)
        return STATUS_MALFORMED;
    record_iterator_init(&it, b, b->records);
    if (!record_next(&it, &record) || record.key.n < KEY_BYTES || record.value.n < VALUE_BYTES)
        return STATUS_MALFORMED;
    uint16_t outcome = bytes_get_u16(record.key.at + VERSION_BYTES);
    if (outcome != TXN_ABORT && outcome != TXN_COMMIT) return STATUS_MALFORMED;
    *out = (struct txn_marker){
        .producer_id = b->producer_id,
        .producer_epoch = b->producer_epoch,
        .outcome = (enum txn_outcome)outcome,
        .coordinator_epoch = (int32_t)bytes_get_u32(record.value.at + VERSION_BYTES),
        .txn_number = number_of(&record),
    };
    return STATUS_OK;
}
