#include "proto/record_batch.h"

#include "common/base/assert.h"
#include "common/base/crc32c.h"
#include "common/base/crc_prefixes.h"
#include "common/base/limits.h"
#include "proto/bytes.h"

enum {
    LEADER_EPOCH_AT = 12,
    MAGIC_AT = 16,
    CRC_AT = 17,
    ATTRIBUTES_AT = 21,
    LAST_OFFSET_DELTA_AT = 23,
    BASE_TIMESTAMP_AT = 27,
    MAX_TIMESTAMP_AT = 35,
    PRODUCER_ID_AT = 43,
    PRODUCER_EPOCH_AT = 51,
    BASE_SEQUENCE_AT = 53,
    COUNT_AT = 57,
    /* length, attributes, three deltas, key and value lengths, header count: one byte each */
    RECORD_BYTES_MIN = 7,
    /* Every record has another offset delta, so that no codec gets one into much less than a byte:
     * more per byte is a claim on offsets, not records. */
    RECORDS_OPENED_MAX = (64 << 20) / 7, /* in the most that is ever opened (common/compress) */
};

enum status record_batch_size(struct slice bytes, uint32_t *size_bytes)
{
    if (bytes.n < BATCH_OVERHEAD_BYTES) return STATUS_MALFORMED;
    uint64_t size = (uint64_t)bytes_get_u32(bytes.at + BATCH_LENGTH_AT) + BATCH_OVERHEAD_BYTES;
    if (size < BATCH_HEADER_BYTES || size > LIMIT_BATCH_BYTES) return STATUS_MALFORMED;
    *size_bytes = (uint32_t)size;
    return STATUS_OK;
}

enum status record_batch_view(struct slice bytes, struct record_batch *out)
{
    uint32_t size;
    if (record_batch_size(bytes, &size) != STATUS_OK || size > bytes.n) return STATUS_MALFORMED;
    const uint8_t *at = bytes.at;
    *out = (struct record_batch){
        .bytes = slice_of(at, size),
        .records = slice_of(at + BATCH_HEADER_BYTES, size - BATCH_HEADER_BYTES),
        .base_offset = (int64_t)bytes_get_u64(at),
        .leader_epoch = (int32_t)bytes_get_u32(at + LEADER_EPOCH_AT),
        .magic = at[MAGIC_AT],
        .crc = bytes_get_u32(at + CRC_AT),
        .attributes = bytes_get_u16(at + ATTRIBUTES_AT),
        .last_offset_delta = (int32_t)bytes_get_u32(at + LAST_OFFSET_DELTA_AT),
        .base_timestamp_ms = (int64_t)bytes_get_u64(at + BASE_TIMESTAMP_AT),
        .max_timestamp_ms = (int64_t)bytes_get_u64(at + MAX_TIMESTAMP_AT),
        .producer_id = (int64_t)bytes_get_u64(at + PRODUCER_ID_AT),
        .producer_epoch = (int16_t)bytes_get_u16(at + PRODUCER_EPOCH_AT),
        .base_sequence = (int32_t)bytes_get_u32(at + BASE_SEQUENCE_AT),
        .count = (int32_t)bytes_get_u32(at + COUNT_AT),
    };
    return STATUS_OK;
}

static uint32_t crc_of(struct slice batch, uint8_t magic)
{
    uint32_t crc = 0;
    if (magic == BATCH_MAGIC_INTERNAL) crc = crc32c(crc, batch.at, CRC_AT);
    return crc32c(crc, batch.at + ATTRIBUTES_AT, batch.n - ATTRIBUTES_AT);
}

bool record_batch_crc_holds(const struct record_batch *b)
{
    if (b->magic != BATCH_MAGIC_KAFKA && b->magic != BATCH_MAGIC_INTERNAL) return false;
    return crc_of(b->bytes, b->magic) == b->crc;
}

bool record_batch_received_crc_holds(const struct record_batch *b, const struct buf *buf)
{
    if (buf == NULL || b->magic != BATCH_MAGIC_KAFKA) return record_batch_crc_holds(b);
    struct slice covered = slice_of(b->bytes.at + ATTRIBUTES_AT, b->bytes.n - ATTRIBUTES_AT);
    return crc_prefixes_sum(buf->received_crcs, 0, covered) == b->crc;
}

/* So that a hundred bytes cannot claim two thousand million offsets. */
static bool count_is_possible(const struct record_batch *b)
{
    if (b->count <= 0 || b->last_offset_delta != b->count - 1) return false;
    if (record_batch_codec(b) == CODEC_NONE)
        return (size_t)b->count <= b->records.n / RECORD_BYTES_MIN;
    return b->count <= RECORDS_OPENED_MAX;
}

static bool producer_is_possible(const struct record_batch *b)
{
    if (b->producer_id < 0) return (b->attributes & BATCH_TRANSACTIONAL) == 0;
    return b->producer_epoch >= 0 && b->base_sequence >= 0;
}

enum batch_fault record_batch_check(struct slice bytes, struct record_batch *out)
{
    return record_batch_check_received((struct piece){ .slice = bytes }, out);
}

enum batch_fault record_batch_check_received(struct piece batch, struct record_batch *out)
{
    struct slice bytes = batch.slice;
    if (bytes.n == 0) return BATCH_NOT_ONE;
    if (bytes.n > LIMIT_BATCH_BYTES) return BATCH_TOO_BIG;
    /* Formats 0 and 1 have their magic at the same position and shorter headers. */
    if (bytes.n > MAGIC_AT && bytes.at[MAGIC_AT] != BATCH_MAGIC_KAFKA) return BATCH_OLD_MAGIC;
    if (record_batch_view(bytes, out) != STATUS_OK) return BATCH_SHORT;
    if (out->bytes.n != bytes.n) return BATCH_NOT_ONE;
    if (!record_batch_received_crc_holds(out, batch.buf)) return BATCH_BAD_CRC;
    if (record_batch_codec(out) >= CODEC_COUNT) return BATCH_BAD_CODEC;
    if (!count_is_possible(out)) return BATCH_BAD_COUNT;
    if ((out->attributes & (BATCH_CONTROL | BATCH_DELETE_HORIZON)) != 0) return BATCH_IS_CONTROL;
    if (!producer_is_possible(out)) return BATCH_BAD_PRODUCER;
    return BATCH_FINE;
}

const char *batch_fault_text(enum batch_fault fault)
{
    switch (fault) {
    case BATCH_FINE: return "The batch is valid.";
    case BATCH_SHORT: return "The length field of the batch does not match its size.";
    case BATCH_TOO_BIG: return "The batch is larger than 64 MiB, the highest max.message.bytes.";
    case BATCH_NOT_ONE:
        return "A Produce request must have exactly one record batch per partition.";
    case BATCH_OLD_MAGIC:
        return "Only record batches of format 2 (Kafka 0.11 and later) are supported.";
    case BATCH_BAD_CRC: return "The CRC of the batch does not match its contents.";
    case BATCH_BAD_CODEC: return "The batch names an unknown compression codec.";
    case BATCH_BAD_COUNT:
        return "The record count of the batch does not match its offsets or its size.";
    case BATCH_BAD_PRODUCER:
        return "The producer id, epoch and sequence of the batch are inconsistent.";
    case BATCH_IS_CONTROL: return "Clients may not write control batches or set a delete horizon.";
    }
    return "unknown";
}

/* The batch's bytes, writable: they lie in buf. */
static uint8_t *writable(struct buf *buf, struct slice batch)
{
    ASSERT(batch.n >= BATCH_HEADER_BYTES);
    ASSERT(batch.at >= buf->bytes && batch.at + batch.n <= buf->bytes + buf->size_bytes);
    return buf->bytes + (batch.at - buf->bytes);
}

void record_batch_seal(struct buf *buf, struct slice batch)
{
    uint8_t *at = writable(buf, batch);
    bytes_put_u32(at + CRC_AT, crc_of(batch, at[MAGIC_AT]));
}

void record_batch_stamp(struct buf *buf, struct slice batch, int64_t base_offset, uint32_t term)
{
    ASSERT(term <= INT32_MAX);
    uint8_t *at = writable(buf, batch);
    bytes_put_u64(at, (uint64_t)base_offset);
    bytes_put_u32(at + LEADER_EPOCH_AT, term);
    if (at[MAGIC_AT] == BATCH_MAGIC_INTERNAL) record_batch_seal(buf, batch);
}

void record_batch_stamp_max_time(struct buf *buf, struct slice batch, int64_t max_timestamp_ms)
{
    uint8_t *at = writable(buf, batch);
    ASSERT(at[MAGIC_AT] == BATCH_MAGIC_KAFKA);
    bytes_put_u64(at + MAX_TIMESTAMP_AT, (uint64_t)max_timestamp_ms);
    record_batch_seal(buf, batch);
}

void record_batch_stamp_create_time(struct buf *buf, struct slice batch, int64_t max_timestamp_ms)
{
    uint8_t *at = writable(buf, batch);
    uint16_t attributes = bytes_get_u16(at + ATTRIBUTES_AT);
    bytes_put_u16(at + ATTRIBUTES_AT, attributes & (uint16_t)~BATCH_LOG_APPEND_TIME);
    record_batch_stamp_max_time(buf, batch, max_timestamp_ms);
}

void record_batch_stamp_append_time(struct buf *buf, struct slice batch, int64_t now_ms)
{
    uint8_t *at = writable(buf, batch);
    uint16_t attributes = bytes_get_u16(at + ATTRIBUTES_AT);
    bytes_put_u16(at + ATTRIBUTES_AT, attributes | BATCH_LOG_APPEND_TIME);
    record_batch_stamp_max_time(buf, batch, now_ms);
}
