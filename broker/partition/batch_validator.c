#include "broker/partition/batch_validator.h"

#include <stdlib.h>

#include "broker/partition/batch_scan.h"
#include "broker/partition/dedup_headers.h"
#include "broker/partition/schema_validator.h"
#include "common/base/array.h"
#include "common/base/assert.h"
#include "common/compress/recompress.h"
#include "common/config/sqs_queue.h"
#include "common/config/staging_topic.h"
#include "proto/allowed_schemas.h"
#include "proto/record.h"

/* Scanning this many bytes of the smallest records takes about a millisecond. */
#define INLINE_BYTES_MAX LIMIT_BATCH_BYTES_DEFAULT

enum { NO_TIMESTAMP = -1 };

static unsigned codec_to_store(const struct record_batch *batch, const struct topic_config *config)
{
    switch (config->compression) {
    case TOPIC_COMPRESSION_PRODUCER: return record_batch_codec(batch);
    case TOPIC_COMPRESSION_NONE: return CODEC_NONE;
    case TOPIC_COMPRESSION_GZIP: return CODEC_GZIP;
    case TOPIC_COMPRESSION_SNAPPY: return CODEC_SNAPPY;
    case TOPIC_COMPRESSION_LZ4: return CODEC_LZ4;
    case TOPIC_COMPRESSION_ZSTD: return CODEC_ZSTD;
    }
    UNREACHABLE();
}

static int level_of(unsigned codec, const struct topic_config *config)
{
    if (codec == CODEC_GZIP) return (int)config->gzip_level;
    return (int)(codec == CODEC_LZ4 ? config->lz4_level : config->zstd_level);
}

/* A client can send any timestamp, so the difference may overflow. */
static bool is_later(int64_t time_ms, int64_t than_ms, int64_t by_ms)
{
    int64_t difference_ms;
    if (by_ms == INT64_MAX) return false; /* no limit */
    if (__builtin_sub_overflow(time_ms, than_ms, &difference_ms)) return time_ms > than_ms;
    return difference_ms > by_ms;
}

bool batch_needs_conversion(const struct record_batch *batch, const struct topic_config *config)
{
    return codec_to_store(batch, config) != record_batch_codec(batch);
}

bool batch_needs_job(const struct record_batch *batch, const struct topic_config *config)
{
    return record_batch_codec(batch) != CODEC_NONE || batch->bytes.n > INLINE_BYTES_MAX ||
           batch_needs_conversion(batch, config);
}

/* ---- the records ---- */

static void reject(struct batch_verdict *v, enum status result, const char *reason)
{
    v->result = result;
    v->reason = reason;
}

/* As in Kafka, one bad timestamp decides the error of the whole batch. */
static void reject_record(struct batch_verdict *v, int32_t index, enum status result,
                          const char *reason)
{
    if (v->result != STATUS_BAD_TIMESTAMP) reject(v, result, reason);
    if (v->faults_n == RECORD_FAULTS_MAX) return;
    if ((v->faults_n & (v->faults_n - 1)) == 0) { /* full at 0 and at each power of two */
        size_t capacity = v->faults_n == 0 ? 1 : (size_t)v->faults_n * 2;
        ARRAY_RESIZE(v->faults, capacity);
    }
    v->faults[v->faults_n++] = (struct record_fault){ .index = index, .reason = reason };
}

static bool has_dedup_header(const struct record *r)
{
    struct dedup_headers h = dedup_headers_of(r);
    return !slice_is_null(h.id) || h.fault != NULL;
}

/* A check request keeps the header of its half message, and a client may copy it to another topic. */
static bool asks_for_staging(const struct record *r)
{
    bool is_half = false, is_check = false;
    struct reader headers = reader_of(r->headers);
    for (struct record_header h; record_header_next(&headers, &h);) {
        if (slice_equal_text(h.key, HEADER_DELAY_MS) ||
            slice_equal_text(h.key, HEADER_DELIVER_AT) || slice_equal_text(h.key, HEADER_COMMIT) ||
            slice_equal_text(h.key, HEADER_CANCEL))
            return true;
        is_half |= slice_equal_text(h.key, HEADER_HALF);
        is_check |= slice_equal_text(h.key, HEADER_CHECK_COUNT);
    }
    return is_half && !is_check;
}

static void check_record(const struct record *r, int32_t index, const struct batch_validation *how,
                         struct batch_verdict *v)
{
    const struct topic_config *config = how->config;
    int64_t now_ms = how->now_ms;
    bool has_time = !config->is_log_append_time && r->timestamp_ms != NO_TIMESTAMP;
    if (config->is_compacted && slice_is_null(r->key))
        reject_record(v, index, STATUS_INVALID, "A record for a compacted topic must have a key.");
    else if (config->role.deduplicates && has_dedup_header(r))
        reject_record(v, index, STATUS_INVALID,
                      "Only the HTTP API deduplicates by the header " HEADER_DEDUP_ID ". Remove "
                      "the header, and use an idempotent producer.");
    else if (!how->rule.is_staging && asks_for_staging(r))
        reject_record(
            v, index, STATUS_INVALID,
            "A record has a header that delays, holds, commits or cancels a message, but "
            "this is no staging topic. Write to one that was created with " STAGING_DELIVER_TO ".");
    else if (has_time && is_later(r->timestamp_ms, now_ms, config->timestamp_after_max_ms))
        reject_record(v, index, STATUS_BAD_TIMESTAMP,
                      "A record's timestamp is further ahead of the broker's clock than "
                      "message.timestamp.after.max.ms allows.");
    else if (has_time && is_later(now_ms, r->timestamp_ms, config->timestamp_before_max_ms))
        reject_record(v, index, STATUS_BAD_TIMESTAMP,
                      "A record's timestamp is further behind the broker's clock than "
                      "message.timestamp.before.max.ms allows.");
}

/* False means that check_record would accept every record. */
static bool may_reject_a_record(const struct record_summary *s, const struct batch_validation *how)
{
    const struct topic_config *config = how->config;
    if (config->role.deduplicates || (config->is_compacted && s->has_null_key)) return true;
    if (s->has_own_header && !how->rule.is_staging) return true;
    return !config->is_log_append_time &&
           (is_later(s->max_timestamp_ms, how->now_ms, config->timestamp_after_max_ms) ||
            is_later(how->now_ms, s->min_timestamp_ms, config->timestamp_before_max_ms));
}

static void check_records(const struct record_batch *batch, struct slice plain,
                          const struct batch_validation *how, struct batch_verdict *v)
{
    struct record_iterator it;
    struct record r;
    record_iterator_init(&it, batch, plain);
    for (int32_t index = 0; record_next(&it, &r); index++) check_record(&r, index, how, v);
    ASSERT(it.status == STATUS_OK); /* record_scan has accepted them */
}

/* ---- the codec ---- */

static const char too_large_to_store[] =
    "The batch is larger than max.message.bytes after conversion to the topic's compression.type. "
    "Send smaller batches, or raise max.message.bytes.";
static const char out_of_memory[] = "The broker ran out of memory while it processed the batch.";

static void convert(const struct record_batch *batch, struct slice plain,
                    const struct topic_config *config, struct batch_verdict *v)
{
    unsigned codec = codec_to_store(batch, config);
    struct recompressed c;
    if (recompress_at_level(codec, level_of(codec, config), plain, &c) != STATUS_OK) {
        reject(v, STATUS_NO_MEMORY, out_of_memory);
        return;
    }
    struct record_batch_rest rest = {
        .encoded = c.bytes,
        .n = (uint32_t)batch->count,
        .attributes = (uint16_t)((batch->attributes & ~(unsigned)BATCH_CODEC_MASK) | codec),
        .base_timestamp_ms = batch->base_timestamp_ms,
        .max_timestamp_ms = v->max_timestamp_ms,
    };
    if (BATCH_HEADER_BYTES + c.bytes.n > (uint64_t)config->max_message_bytes)
        reject(v, STATUS_TOO_BIG, too_large_to_store);
    else
        v->recompressed = record_batch_with_records(batch, &rest);
    recompressed_close(&c);
}

/* ---- the batch ---- */

/* These topics need all records of a batch in memory, now or when they are compacted. */
static bool needs_all_records(const struct record_batch *batch, const struct batch_validation *how)
{
    return how->rule.allowed != NULL || how->config->is_compacted ||
           how->config->role.deduplicates || batch_needs_conversion(batch, how->config);
}

static void reject_too_big(const struct batch_validation *how, struct batch_verdict *v)
{
    if (how->budget_bytes != 0)
        v->result = STATUS_BUSY;
    else
        reject(v, STATUS_TOO_BIG,
               "The batch decompresses to more than 30 MiB and 30 times max.message.bytes, or to "
               "more than 64 MiB where the broker must hold all records. Send smaller batches.");
}

/* SQS workers would get only a notice, and delete the record unseen. Compression can bring such a record
 * below max.message.bytes, whereas an operator who raises that limit has other readers. */
static bool is_too_large_for_sqs(const struct record_summary *s, const struct topic_config *config)
{
    return s->record_bytes_max > SQS_DELIVERED_BYTES_MAX && config->queue_group[0] != '\0' &&
           config->max_message_bytes <= SQS_DELIVERED_BYTES_MAX;
}

static void check_structure(const struct record_batch *batch, const struct batch_scan *scan,
                            const struct batch_validation *how, struct batch_verdict *v)
{
    /* kafka-python reads a record's attributes as a varint. No bit of them has a meaning. */
    enum { VARINT_CONTINUES = 0x80 };
    const struct record_summary *s = &scan->summary;
    if (scan->result == STATUS_TOO_BIG)
        reject_too_big(how, v);
    else if (scan->result == STATUS_NO_MEMORY)
        reject(v, STATUS_NO_MEMORY, out_of_memory);
    else if (scan->incompatibility != NULL)
        reject(v, STATUS_INVALID, scan->incompatibility);
    else if (scan->result == STATUS_CORRUPT)
        reject(v, STATUS_INVALID, "The batch cannot be decompressed with the codec that it names.");
    else if (scan->result != STATUS_OK || (s->attribute_bits & VARINT_CONTINUES) != 0)
        reject(v, STATUS_INVALID,
               "The records of the batch are malformed, or their number differs from its header.");
    else if (!s->has_consecutive_offsets)
        reject(v, STATUS_INVALID, "The records of the batch do not have consecutive offsets.");
    else if (record_batch_codec(batch) != CODEC_NONE &&
             s->record_bytes_max > how->config->max_decompressed_bytes)
        reject(v, STATUS_INVALID,
               "A decompressed record is larger than max.decompressed.message.bytes.");
    else if (is_too_large_for_sqs(s, how->config))
        reject(v, STATUS_INVALID,
               "A decompressed record is larger than 2 MiB, so the queue's SQS clients could not "
               "receive it.");
}

/* A default librdkafka consumer triples its buffer for zstd up to 100 MB, so it is certain to read only
 * a third of that. A topic with larger batches has consumers with higher limits. */
static size_t decompressed_bytes_max(const struct topic_config *config)
{
    enum { FACTOR = 30 };
    size_t batch_bytes = (size_t)config->max_message_bytes;
    return FACTOR *
           (batch_bytes > LIMIT_BATCH_BYTES_DEFAULT ? batch_bytes : LIMIT_BATCH_BYTES_DEFAULT);
}

static struct batch_scan scan_batch(const struct record_batch *batch,
                                    const struct batch_validation *how, enum batch_scan_mode mode,
                                    struct batch_verdict *v)
{
    size_t limit_bytes =
        how->budget_bytes != 0 ? how->budget_bytes : decompressed_bytes_max(how->config);
    struct batch_scan scan = batch_scan(batch, how->decompressor, mode, limit_bytes);
    check_structure(batch, &scan, how, v);
    return scan;
}

struct batch_verdict batch_validate(const struct record_batch *batch,
                                    const struct batch_validation *how)
{
    struct batch_verdict v = { .result = STATUS_OK };
    /* The flag would hide the records' own timestamps, and only the leader may set it. The base
     * offset is the leader's to assign. */
    struct record_batch b = *batch;
    b.attributes &= (uint16_t)~BATCH_LOG_APPEND_TIME;
    b.base_offset = 0;
    enum batch_scan_mode mode = needs_all_records(&b, how) ? BATCH_SCAN_KEEP : BATCH_SCAN_DISCARD;
    struct batch_scan scan = scan_batch(&b, how, mode, &v);
    if (v.result == STATUS_OK && may_reject_a_record(&scan.summary, how)) {
        if (slice_is_null(scan.plain)) scan = scan_batch(&b, how, BATCH_SCAN_KEEP, &v);
        if (v.result == STATUS_OK) check_records(&b, scan.plain, how, &v);
    }
    if (v.result == STATUS_OK && how->rule.allowed != NULL &&
        !allowed_schemas_accept_all(how->rule.allowed, &b, scan.plain))
        schema_validate(&b, scan.plain, how->rule, &v);
    if (v.result != STATUS_OK) return v;
    v.max_timestamp_ms = scan.summary.max_timestamp_ms;
    if (batch_needs_conversion(&b, how->config)) convert(&b, scan.plain, how->config, &v);
    return v;
}
