/* links: proto */
/* The input is parsed as a receipt handle. It also fills a receipt, whose handle must parse to the
 * same lease, and must be rejected after one character has changed. */
#include <stdint.h>

#include "common/base/assert.h"
#include "proto/queue_receipt.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    struct queue_receipt made = { 0 }, parsed;
    char text[QUEUE_RECEIPT_TEXT_SIZE];
    if (queue_receipt_parse(slice_of(data, size), &parsed)) {
        queue_receipt_format(&parsed, text);
        ASSERT(slice_equal_text(slice_of(data, size), text));
    }
    if (size < 2) return 0;
    memcpy(&made, data, size < sizeof made ? size : sizeof made);
    queue_receipt_format(&made, text);
    struct slice handle = slice_of_text(text);
    ASSERT(queue_receipt_parse(handle, &parsed));
    ASSERT(uuid_equal(parsed.topic_id, made.topic_id) && parsed.partition == made.partition);
    ASSERT(parsed.lease.offset == made.lease.offset &&
           parsed.lease.generation == made.lease.generation &&
           parsed.lease.leader_epoch == made.lease.leader_epoch &&
           parsed.lease.delivery_count == made.lease.delivery_count);
    ((uint8_t *)text)[data[0] % handle.n] ^= data[1];
    ASSERT(data[1] == 0 || !queue_receipt_parse(handle, &parsed));
    return 0;
}
