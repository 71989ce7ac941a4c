#include "proto/record.h"

#include "common/base/assert.h"
#include "common/base/limits.h"
#include "proto/bytes.h"

void record_iterator_init(struct record_iterator *it, const struct record_batch *batch,
                          struct slice plain)
{
    *it = (struct record_iterator){ .wanted_offset = INT64_MIN,
                                    .batch = batch,
                                    .r = reader_of(plain) };
}

/* Bytes with a signed length in front; -1 is null. */
static struct slice read_nullable(struct reader *r)
{
    int32_t n = read_varint(r);
    if (n < -1) reader_fail(r, STATUS_MALFORMED);
    return n < 0 || !reader_ok(r) ? SLICE_NULL : read_raw(r, (size_t)n);
}

bool record_header_next(struct reader *headers, struct record_header *out)
{
    if (!reader_ok(headers) || reader_left(headers) == 0) return false;
    out->key = read_nullable(headers);
    if (slice_is_null(out->key)) reader_fail(headers, STATUS_MALFORMED);
    out->value = read_nullable(headers);
    return reader_ok(headers);
}

static void read_headers(struct reader *r, struct record *out)
{
    int32_t n = read_varint(r);
    if (n < 0) reader_fail(r, STATUS_MALFORMED);
    out->headers = read_rest(r);
    struct reader headers = reader_of(out->headers);
    struct record_header header;
    while (record_header_next(&headers, &header)) out->headers_n++;
    if (reader_done(&headers) != STATUS_OK || out->headers_n != (uint32_t)n)
        reader_fail(r, STATUS_MALFORMED);
}

static int64_t plus(struct reader *r, int64_t base, int64_t delta)
{
    int64_t sum = 0;
    if (__builtin_add_overflow(base, delta, &sum)) reader_fail(r, STATUS_MALFORMED);
    return sum;
}

static void read_record(struct record_iterator *it, struct reader *r, struct record *out)
{
    const struct record_batch *b = it->batch;
    *out = (struct record){ 0 };
    read_int8(r); /* attributes: unused */
    int64_t timestamp_delta = read_varlong(r);
    int32_t offset_delta = read_varint(r);
    if (offset_delta < 0 || offset_delta > b->last_offset_delta) reader_fail(r, STATUS_MALFORMED);
    out->offset = plus(r, b->base_offset, offset_delta);
    out->timestamp_ms = (b->attributes & BATCH_LOG_APPEND_TIME) != 0
                            ? b->max_timestamp_ms
                            : plus(r, b->base_timestamp_ms, timestamp_delta);
    if (out->offset < it->wanted_offset) {
        (void)read_rest(r);
        return;
    }
    out->key = read_nullable(r);
    out->value = read_nullable(r);
    read_headers(r, out);
}

bool record_next(struct record_iterator *it, struct record *out)
{
    if (it->status != STATUS_OK) return false;
    if (it->seen == it->batch->count) {
        it->status = reader_done(&it->r);
        return false;
    }
    int32_t n = read_varint(&it->r);
    if (n < 0) reader_fail(&it->r, STATUS_MALFORMED);
    struct reader one = reader_of(read_raw(&it->r, n < 0 ? 0 : (size_t)n));
    if (reader_ok(&it->r)) read_record(it, &one, out);
    it->status = reader_ok(&it->r) ? reader_done(&one) : it->r.status;
    it->record_bytes = n < 0 ? 0 : (uint32_t)n;
    it->seen++;
    return it->status == STATUS_OK;
}

enum status record_find_time(const struct record_batch *batch, struct slice plain,
                             int64_t timestamp_ms, struct record *out)
{
    struct record_iterator it;
    record_iterator_init(&it, batch, plain);
    while (record_next(&it, out))
        if (out->timestamp_ms >= timestamp_ms) return STATUS_OK;
    return it.status == STATUS_OK ? STATUS_NOT_FOUND : it.status;
}

static void write_nullable(struct writer *w, struct slice bytes)
{
    write_varint(w, slice_is_null(bytes) ? -1 : (int32_t)bytes.n);
    write_raw(w, bytes);
}

void record_header_encode(struct writer *w, struct slice key, struct slice value)
{
    write_nullable(w, key);
    write_nullable(w, value);
}

static void write_record_body(struct writer *w, const struct record *record, int64_t base_time_ms,
                              uint32_t offset_delta)
{
    write_int8(w, 0);
    write_varlong(w, record->timestamp_ms - base_time_ms);
    write_varint(w, (int32_t)offset_delta);
    write_nullable(w, record->key);
    write_nullable(w, record->value);
    write_varint(w, (int32_t)record->headers_n);
    write_raw(w, record->headers);
}

void record_encode(struct writer *w, const struct record *record, int64_t base_timestamp_ms,
                   uint32_t offset_delta)
{
    struct writer measure = writer_counting();
    write_record_body(&measure, record, base_timestamp_ms, offset_delta);
    write_varint(w, (int32_t)measure.size_bytes);
    write_record_body(w, record, base_timestamp_ms, offset_delta);
}

struct buf *records_encode(struct account *account, const struct record *records, uint32_t n)
{
    struct writer w;
    writer_init(&w, account);
    for (uint32_t i = 0; i < n; i++) record_encode(&w, &records[i], records[0].timestamp_ms, i);
    return writer_finish_buf(&w);
}

/* The header's fields as b has them, but for length and CRC, which follow from the records. */
static struct buf *assemble(struct account *account, const struct record_batch *b,
                            struct slice records)
{
    struct writer w;
    writer_init(&w, account);
    write_int64(&w, b->base_offset);
    write_int32(&w, (int32_t)(records.n + BATCH_HEADER_BYTES - BATCH_OVERHEAD_BYTES));
    write_int32(&w, b->leader_epoch);
    write_uint8(&w, BATCH_MAGIC_KAFKA);
    write_uint32(&w, 0);
    write_uint16(&w, b->attributes);
    write_int32(&w, b->last_offset_delta);
    write_int64(&w, b->base_timestamp_ms);
    write_int64(&w, b->max_timestamp_ms);
    write_int64(&w, b->producer_id);
    write_int16(&w, b->producer_epoch);
    write_int32(&w, b->base_sequence);
    write_int32(&w, b->count);
    ASSERT(w.size_bytes == BATCH_HEADER_BYTES);
    write_raw(&w, records);
    struct buf *batch = writer_finish_buf(&w);
    record_batch_seal(batch, buf_slice(batch));
    return batch;
}

struct buf *record_batch_around(struct account *account, struct slice encoded, uint32_t n,
                                int64_t base_timestamp_ms, int64_t max_timestamp_ms,
                                struct record_batch_options options)
{
    ASSERT(n > 0 && n <= INT32_MAX);
    struct record_batch b = {
        .leader_epoch = -1,
        .attributes = options.attributes,
        .last_offset_delta = (int32_t)n - 1,
        .base_timestamp_ms = base_timestamp_ms,
        .max_timestamp_ms = max_timestamp_ms,
        .producer_id = options.producer_id,
        .producer_epoch = options.producer_epoch,
        .base_sequence = options.base_sequence,
        .count = (int32_t)n,
    };
    return assemble(account, &b, encoded);
}

struct buf *record_batch_new(struct account *account, const struct record *records, uint32_t n,
                             struct record_batch_options options)
{
    ASSERT(n > 0);
    int64_t max_timestamp_ms = records[0].timestamp_ms;
    for (uint32_t i = 1; i < n; i++)
        if (records[i].timestamp_ms > max_timestamp_ms) max_timestamp_ms = records[i].timestamp_ms;
    struct buf *encoded = records_encode(account, records, n);
    struct buf *batch = record_batch_around(account, buf_slice(encoded), n, records[0].timestamp_ms,
                                            max_timestamp_ms, options);
    buf_unref(encoded);
    return batch;
}

bool record_write(struct writer *w, const struct record *record, const struct record_batch *batch,
                  int64_t base_timestamp_ms)
{
    int64_t time_delta_ms;
    if (__builtin_sub_overflow(record->timestamp_ms, base_timestamp_ms, &time_delta_ms))
        return false;
    record_encode(w, record, base_timestamp_ms, (uint32_t)(record->offset - batch->base_offset));
    return true;
}

size_t record_batch_keep_limit(const struct record_batch *batch)
{
    return batch->bytes.n > LIMIT_BATCH_BYTES_LEVEL_1 ? LIMIT_BATCH_BYTES
                                                      : LIMIT_BATCH_BYTES_LEVEL_1;
}

struct buf *record_batch_keep(const struct record_batch *batch,
                              const struct record_batch_rest *rest)
{
    if (rest->encoded.n > record_batch_keep_limit(batch) - BATCH_HEADER_BYTES) return NULL;
    return record_batch_with_records(batch, rest);
}

struct buf *record_batch_with_records(const struct record_batch *batch,
                                      const struct record_batch_rest *rest)
{
    ASSERT(rest->encoded.n <= LIMIT_BATCH_BYTES - BATCH_HEADER_BYTES);
    struct record_batch b = *batch;
    b.attributes = rest->attributes;
    b.base_timestamp_ms = rest->base_timestamp_ms;
    b.max_timestamp_ms = rest->max_timestamp_ms;
    b.count = (int32_t)rest->n;
    return assemble(NULL, &b, rest->encoded);
}
