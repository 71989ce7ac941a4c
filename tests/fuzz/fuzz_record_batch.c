/* links: proto */
/* fuzz_record_batch -- batches from clients, peers and disks. If the first byte is odd the CRC is made
 * to fit, so that what stands behind it is reached. */
#include <stdint.h>
#include <string.h>

#include "common/base/assert.h"
#include "proto/internal_batch.h"
#include "proto/record.h"
#include "proto/record_scan.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

static void check_records(const struct record_batch *b)
{
    struct record_iterator it;
    struct record record;
    record_iterator_init(&it, b, b->records);
    int32_t n = 0;
    while (record_next(&it, &record)) {
        ASSERT(record.offset >= b->base_offset && record.offset < record_batch_offset_end(b));
        struct reader headers = reader_of(record.headers);
        struct record_header h;
        uint32_t headers_n = 0;
        while (record_header_next(&headers, &h)) headers_n++;
        ASSERT(reader_done(&headers) == STATUS_OK && headers_n == record.headers_n);
        n++;
    }
    ASSERT(it.status != STATUS_OK || n == b->count);
    struct record_summary summary;
    if (record_scan(b, (struct record_chunks){ .first = b->records }, &summary))
        ASSERT(it.status == STATUS_OK);
    else /* With that flag the iterator ignores timestamps that overflow. */
        ASSERT(it.status != STATUS_OK || (b->attributes & BATCH_LOG_APPEND_TIME) != 0);
    record_find_time(b, b->records, b->max_timestamp_ms, &record);
}

static void check_stamps(struct buf *buf, const struct record_batch *b)
{
    struct record_batch after;
    record_batch_stamp(buf, b->bytes, 1234, 5);
    ASSERT(record_batch_check(b->bytes, &after) == BATCH_FINE);
    ASSERT(after.base_offset == 1234 && after.leader_epoch == 5 && after.crc == b->crc);
    record_batch_stamp_append_time(buf, b->bytes, 99);
    ASSERT(record_batch_check(b->bytes, &after) == BATCH_FINE);
    ASSERT(after.max_timestamp_ms == 99);
}

static void check_internal(struct slice bytes)
{
    struct internal_batch i;
    struct internal_log_start start;
    struct uuid id;
    if (internal_batch_parse(bytes, &i) != STATUS_OK) return;
    ASSERT(internal_type_text(i.type) != NULL);
    if (i.type == INTERNAL_LOG_START) internal_batch_parse_log_start(&i, &start);
    if (i.type == INTERNAL_CLOSING) internal_batch_parse_closing(&i, &id);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    if (size == 0) return 0;
    struct buf *buf = buf_copy(NULL, slice_of(data + 1, size - 1));
    struct record_batch b;
    if (data[0] % 2 == 1 && record_batch_view(buf_slice(buf), &b) == STATUS_OK)
        record_batch_seal(buf, b.bytes);
    check_internal(buf_slice(buf));
    if (record_batch_check(buf_slice(buf), &b) == BATCH_FINE) {
        if (b.base_offset >= 0 && b.base_offset < INT64_C(1) << 60) check_records(&b);
        check_stamps(buf, &b);
    }
    buf_unref(buf);
    return 0;
}
