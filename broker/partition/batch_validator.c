#include "broker/partition/batch_validator.h"

#include <stdlib.h>

#include "broker/partition/dedup_headers.h"
#include "broker/partition/schema_validator.h"
#include "common/base/assert.h"
#include "common/compress/recompress.h"
#include "proto/allowed_schemas.h"
#include "proto/record.h"

/* Walking this many bytes of the smallest records takes a few milliseconds. */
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

/* ---- whether to open a batch ---- */

static bool timestamps_need_records(const struct record_batch *batch,
                                    const struct topic_config *config, int64_t now_ms)
{
    if (config->is_log_append_time) return false;
    /* Sarama before 1.45.1 leaves out the largest timestamp, which retention and ListOffsets need.
     * A mirroring tool may pass on the LogAppendTime flag of its source. */
    bool is_header_wrong = batch->max_timestamp_ms < batch->base_timestamp_ms ||
                           (batch->attributes & BATCH_LOG_APPEND_TIME) != 0;
    /* Only the default limit is checked against the header alone. */
    bool has_own_limits =
        config->timestamp_before_max_ms != INT64_MAX ||
        config->timestamp_after_max_ms < topic_config_default().timestamp_after_max_ms;
    return is_header_wrong || has_own_limits ||
           is_later(batch->max_timestamp_ms, now_ms, config->timestamp_after_max_ms);
}

enum batch_validation_plan batch_validation_plan_with(const struct record_batch *batch,
                                                      const struct topic_config *config,
                                                      struct schema_rule rule, int64_t now_ms)
{
    bool is_compressed = record_batch_codec(batch) != CODEC_NONE;
    if (codec_to_store(batch, config) != record_batch_codec(batch)) return BATCH_VALIDATION_JOB;
    bool limits_record_size = is_compressed && config->max_decompressed_bytes <
                                                   topic_config_default().max_decompressed_bytes;
    if (rule.allowed == NULL && !config->is_compacted && !config->role.deduplicates &&
        !limits_record_size && !timestamps_need_records(batch, config, now_ms))
        return BATCH_VALIDATION_NONE;
    return is_compressed || batch->bytes.n > INLINE_BYTES_MAX ? BATCH_VALIDATION_JOB
                                                              : BATCH_VALIDATION_INLINE;
}

enum batch_validation_plan batch_validation_plan(const struct record_batch *batch,
                                                 const struct topic_config *config, int64_t now_ms)
{
    return batch_validation_plan_with(batch, config, (struct schema_rule){ 0 }, now_ms);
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
        struct record_fault *faults = realloc(v->faults, capacity * sizeof *faults);
        ASSERT(faults != NULL);
        v->faults = faults;
    }
    v->faults[v->faults_n++] = (struct record_fault){ .index = index, .reason = reason };
}

static bool has_dedup_header(const struct record *r)
{
    struct dedup_headers h = dedup_headers_of(r);
    return !slice_is_null(h.id) || h.fault != NULL;
}

static void check_record(const struct record *r, int32_t index, const struct topic_config *config,
                         int64_t now_ms, struct batch_verdict *v)
{
    bool has_time = !config->is_log_append_time && r->timestamp_ms != NO_TIMESTAMP;
    if (config->is_compacted && slice_is_null(r->key))
        reject_record(v, index, STATUS_INVALID, "A record for a compacted topic must have a key.");
    else if (config->role.deduplicates && has_dedup_header(r))
        reject_record(v, index, STATUS_INVALID,
                      "Only the HTTP API deduplicates by the header " HEADER_DEDUP_ID ". Remove "
                      "the header, and use an idempotent producer.");
    else if (has_time && is_later(r->timestamp_ms, now_ms, config->timestamp_after_max_ms))
        reject_record(v, index, STATUS_BAD_TIMESTAMP,
                      "A record's timestamp is further ahead of the broker's clock than "
                      "message.timestamp.after.max.ms allows.");
    else if (has_time && is_later(now_ms, r->timestamp_ms, config->timestamp_before_max_ms))
        reject_record(v, index, STATUS_BAD_TIMESTAMP,
                      "A record's timestamp is further behind the broker's clock than "
                      "message.timestamp.before.max.ms allows.");
}

static void check_records(const struct record_batch *batch, struct slice plain,
                          const struct topic_config *config, int64_t now_ms,
                          struct batch_verdict *v)
{
    bool is_compressed = record_batch_codec(batch) != CODEC_NONE;
    struct record_iterator it;
    struct record r;
    record_iterator_init(&it, batch, plain);
    for (int32_t index = 0; record_next(&it, &r); index++) {
        if (r.offset - batch->base_offset != index) {
            reject(v, STATUS_INVALID, "The records of the batch do not have consecutive offsets.");
            return;
        }
        if (is_compressed && it.record_bytes > config->max_decompressed_bytes) {
            reject(v, STATUS_INVALID,
                   "A decompressed record is larger than max.decompressed.message.bytes.");
            return;
        }
        check_record(&r, index, config, now_ms, v);
        if (index == 0 || r.timestamp_ms > v->max_timestamp_ms)
            v->max_timestamp_ms = r.timestamp_ms;
    }
    if (it.status != STATUS_OK)
        reject(v, STATUS_INVALID,
               "The records of the batch are malformed, or their number differs from its header.");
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

static void open_records(const struct record_batch *batch, struct decompressed *plain,
                         struct batch_verdict *v)
{
    enum status s =
        decompress(record_batch_codec(batch), batch->records, DECOMPRESS_BYTES_MAX, plain);
    if (s == STATUS_TOO_BIG)
        reject(v, s,
               "The batch decompresses to more than 64 MiB, and this topic's settings require the "
               "broker to read its records. Send smaller batches.");
    else if (s == STATUS_NO_MEMORY)
        reject(v, s, out_of_memory);
    else if (s != STATUS_OK)
        reject(v, STATUS_INVALID, "The batch cannot be decompressed with the codec that it names.");
}

struct batch_verdict batch_validate_with(const struct record_batch *batch,
                                         const struct topic_config *config, struct schema_rule rule,
                                         int64_t now_ms)
{
    struct batch_verdict v = { .result = STATUS_OK };
    struct decompressed plain;
    /* The flag would hide the records' own timestamps, and only the leader may set it. */
    struct record_batch unflagged = *batch;
    unflagged.attributes &= (uint16_t)~BATCH_LOG_APPEND_TIME;
    open_records(&unflagged, &plain, &v);
    if (v.result != STATUS_OK) return v;
    bool are_schemas_fine =
        rule.allowed != NULL && allowed_schemas_accept_all(rule.allowed, batch, plain.bytes);
    if (are_schemas_fine && batch_validation_plan(batch, config, now_ms) == BATCH_VALIDATION_NONE)
        v.max_timestamp_ms = batch->max_timestamp_ms;
    else
        check_records(&unflagged, plain.bytes, config, now_ms, &v);
    if (v.result == STATUS_OK && rule.allowed != NULL && !are_schemas_fine)
        schema_validate(&unflagged, plain.bytes, rule, &v);
    if (v.result == STATUS_OK && codec_to_store(batch, config) != record_batch_codec(batch))
        convert(&unflagged, plain.bytes, config, &v);
    decompressed_close(&plain);
    return v;
}

struct batch_verdict batch_validate(const struct record_batch *batch,
                                    const struct topic_config *config, int64_t now_ms)
{
    return batch_validate_with(batch, config, (struct schema_rule){ 0 }, now_ms);
}
