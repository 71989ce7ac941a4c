#include "proto/internal_batch.h"

#include "common/base/assert.h"
#include "common/base/limits.h"
#include "proto/bytes.h"
#include "proto/wire.h"

static_assert(LIMIT_COMMAND_BYTES + BATCH_HEADER_BYTES <= LIMIT_BATCH_BYTES,
              "an internal batch is a batch");

struct buf *internal_batch_new(struct account *account, enum internal_type type,
                               struct slice payload, int64_t timestamp_ms)
{
    ASSERT(payload.n <= LIMIT_COMMAND_BYTES);
    struct writer w;
    writer_init(&w, account);
    write_int64(&w, 0);
    write_int32(&w, (int32_t)(payload.n + BATCH_HEADER_BYTES - BATCH_OVERHEAD_BYTES));
    write_int32(&w, 0);
    write_uint8(&w, BATCH_MAGIC_INTERNAL);
    write_uint32(&w, 0);
    write_int16(&w, (int16_t)type);
    write_int32(&w, -1);
    write_int64(&w, timestamp_ms);
    write_int64(&w, timestamp_ms);
    write_int64(&w, -1);
    write_int16(&w, -1);
    write_int32(&w, -1);
    write_int32(&w, 0);
    ASSERT(w.size_bytes == BATCH_HEADER_BYTES);
    write_raw(&w, payload);
    struct buf *buf = writer_finish_buf(&w);
    record_batch_seal(buf, buf_slice(buf));
    return buf;
}

struct buf *internal_batch_log_start(struct account *account, int64_t offset, int64_t timestamp_ms)
{
    return internal_batch_producer_expiry(account, (struct internal_log_start){ .offset = offset },
                                          timestamp_ms);
}

struct buf *internal_batch_producer_expiry(struct account *account, struct internal_log_start start,
                                           int64_t timestamp_ms)
{
    struct writer w;
    writer_init(&w, account);
    write_int64(&w, start.offset);
    if (start.producers_offset != 0) write_int64(&w, start.producers_offset);
    struct buf *payload = writer_finish_buf(&w);
    struct buf *batch =
        internal_batch_new(account, INTERNAL_LOG_START, buf_slice(payload), timestamp_ms);
    buf_unref(payload);
    return batch;
}

static struct buf *unmoved_log_start(struct account *account, int64_t gap_end_offset,
                                     struct slice arrivals, int64_t timestamp_ms)
{
    struct writer w;
    writer_init(&w, account);
    write_int64(&w, 0);
    write_int64(&w, 0);
    write_int64(&w, gap_end_offset);
    write_raw(&w, arrivals);
    struct buf *payload = writer_finish_buf(&w);
    struct buf *batch =
        internal_batch_new(account, INTERNAL_LOG_START, buf_slice(payload), timestamp_ms);
    buf_unref(payload);
    return batch;
}

struct buf *internal_batch_arrivals(struct account *account, struct slice arrivals,
                                    int64_t timestamp_ms)
{
    return unmoved_log_start(account, 0, arrivals, timestamp_ms);
}

struct buf *internal_batch_gap(struct account *account, int64_t end_offset, int64_t timestamp_ms)
{
    return unmoved_log_start(account, end_offset, slice_of("", 0), timestamp_ms);
}

struct buf *internal_batch_closing(struct account *account, struct uuid topic_id,
                                   int64_t timestamp_ms)
{
    return internal_batch_new(account, INTERNAL_CLOSING,
                              slice_of(topic_id.bytes, sizeof topic_id.bytes), timestamp_ms);
}

struct buf *internal_batch_level(struct account *account, int32_t level, int64_t timestamp_ms)
{
    uint8_t payload[sizeof level];
    bytes_put_u32(payload, (uint32_t)level);
    return internal_batch_new(account, INTERNAL_LEVEL, slice_of(payload, sizeof payload),
                              timestamp_ms);
}

bool internal_type_is_known(uint16_t type)
{
    return type >= INTERNAL_CONFIGURATION && type <= INTERNAL_TIERING;
}

enum status internal_batch_parse(struct slice bytes, struct internal_batch *out)
{
    struct record_batch b;
    if (record_batch_view(bytes, &b) != STATUS_OK) return STATUS_MALFORMED;
    if (!record_batch_is_internal(&b)) return STATUS_UNSUPPORTED_VERSION;
    if (!record_batch_crc_holds(&b)) return STATUS_CORRUPT;
    if (!internal_type_is_known(b.attributes)) return STATUS_UNSUPPORTED_VERSION;
    if (b.count != 0 || b.last_offset_delta != -1 || b.leader_epoch < 0 || b.base_offset < 0)
        return STATUS_MALFORMED;
    *out = (struct internal_batch){
        .type = (enum internal_type)b.attributes,
        .offset = b.base_offset,
        .term = (uint32_t)b.leader_epoch,
        .timestamp_ms = b.max_timestamp_ms,
        .payload = b.records,
    };
    return STATUS_OK;
}

enum status internal_batch_parse_log_start(const struct internal_batch *b,
                                           struct internal_log_start *out)
{
    ASSERT(b->type == INTERNAL_LOG_START);
    struct reader r = reader_of(b->payload);
    out->offset = read_int64(&r);
    out->producers_offset = reader_left(&r) > 0 ? read_int64(&r) : 0;
    out->gap_end_offset = reader_left(&r) > 0 ? read_int64(&r) : 0;
    out->arrivals = read_raw(&r, reader_left(&r));
    return reader_done(&r);
}

enum status internal_batch_parse_closing(const struct internal_batch *b, struct uuid *topic_id)
{
    ASSERT(b->type == INTERNAL_CLOSING);
    struct reader r = reader_of(b->payload);
    *topic_id = read_uuid(&r);
    return reader_done(&r);
}

enum status internal_batch_parse_level(const struct internal_batch *b, int32_t *level)
{
    ASSERT(b->type == INTERNAL_LEVEL);
    struct reader r = reader_of(b->payload);
    *level = read_int32(&r);
    return reader_done(&r);
}

const char *internal_type_text(enum internal_type type)
{
    switch (type) {
    case INTERNAL_CONFIGURATION: return "configuration";
    case INTERNAL_BARRIER: return "barrier";
    case INTERNAL_COMMAND: return "command";
    case INTERNAL_LOG_START: return "log_start";
    case INTERNAL_CLOSING: return "closing";
    case INTERNAL_LEVEL: return "level";
    case INTERNAL_ABORTED: return "aborted";
    case INTERNAL_SHARE: return "share";
    case INTERNAL_FORWARD: return "forward";
    case INTERNAL_TIMERS: return "timers";
    case INTERNAL_MIRROR: return "mirror";
    case INTERNAL_TIERING: return "tiering";
    }
    return "unknown";
}
