#include "proto/queue_receipt.h"

#include "common/base/crc32c.h"
#include "common/base/hex.h"
#include "proto/bytes.h"

/* The positions of the fields. The first byte is the version, 0. */
enum {
    TOPIC_ID = 1,
    PARTITION = 17,
    OFFSET = 21,
    GENERATION = 29,
    LEADER_EPOCH = 37,
    DELIVERY_COUNT = 41,
    CHECKSUM = 43,
    RECEIPT_BYTES = 47,
};
_Static_assert(QUEUE_RECEIPT_TEXT_SIZE == 2 * RECEIPT_BYTES + 1, "two digits for each byte");

void queue_receipt_format(const struct queue_receipt *receipt, char out[QUEUE_RECEIPT_TEXT_SIZE])
{
    uint8_t bytes[RECEIPT_BYTES] = { 0 };
    memcpy(bytes + TOPIC_ID, &receipt->topic_id, sizeof receipt->topic_id);
    bytes_put_u32(bytes + PARTITION, (uint32_t)receipt->partition);
    bytes_put_u64(bytes + OFFSET, (uint64_t)receipt->lease.offset);
    bytes_put_u64(bytes + GENERATION, (uint64_t)receipt->lease.generation);
    bytes_put_u32(bytes + LEADER_EPOCH, (uint32_t)receipt->lease.leader_epoch);
    bytes_put_u16(bytes + DELIVERY_COUNT, (uint16_t)receipt->lease.delivery_count);
    bytes_put_u32(bytes + CHECKSUM, crc32c(0, bytes, CHECKSUM));
    hex_encode(slice_of(bytes, sizeof bytes), out);
}

bool queue_receipt_parse(struct slice text, struct queue_receipt *out)
{
    uint8_t bytes[RECEIPT_BYTES] = { 0 };
    char issued[QUEUE_RECEIPT_TEXT_SIZE]; /* a handle has only one spelling */
    if (text.n != sizeof issued - 1 || !hex_decode(text, bytes) ||
        !slice_equal_text(text, hex_encode(slice_of(bytes, sizeof bytes), issued)))
        return false;
    if (bytes[0] != 0 || bytes_get_u32(bytes + CHECKSUM) != crc32c(0, bytes, CHECKSUM))
        return false;
    *out = (struct queue_receipt){
        .partition = (int32_t)bytes_get_u32(bytes + PARTITION),
        .lease = { .offset = (int64_t)bytes_get_u64(bytes + OFFSET),
                   .generation = (int64_t)bytes_get_u64(bytes + GENERATION),
                   .leader_epoch = (int32_t)bytes_get_u32(bytes + LEADER_EPOCH),
                   .delivery_count = (int16_t)bytes_get_u16(bytes + DELIVERY_COUNT) },
    };
    memcpy(&out->topic_id, bytes + TOPIC_ID, sizeof out->topic_id);
    return true;
}
