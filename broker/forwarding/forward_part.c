#include "broker/forwarding/forward_part.h"

#include <stdlib.h>

#include "broker/partition/forwarded_batch.h"
#include "common/base/assert.h"

struct builder {
    struct forward_part *part;
    struct writer records;
};

void forward_copy_add_header(struct forward_copy *copy, struct slice key, struct slice value)
{
    record_header_encode(&copy->headers, key, value);
    copy->headers_n++;
}

void forward_copy_set(struct forward_copy *copy, const struct record *r)
{
    copy->key = r->key;
    copy->value = r->value;
    if (r->headers_n > 0) write_raw(&copy->headers, r->headers);
    copy->headers_n += r->headers_n;
}

static size_t records_bytes_max(const struct topic_config *config)
{
    size_t batch_bytes = (size_t)config->max_message_bytes;
    if (batch_bytes > LIMIT_BATCH_BYTES_DEFAULT) batch_bytes = LIMIT_BATCH_BYTES_DEFAULT;
    return batch_bytes > BATCH_HEADER_BYTES ? batch_bytes - BATCH_HEADER_BYTES : 0;
}

/* Returns false if the batch is full. Its first record always fits. */
static bool append_copy(struct builder *b, struct forward_copy *copy)
{
    struct forward_part *part = b->part;
    struct buf *headers = writer_finish_buf(&copy->headers);
    ASSERT(headers != NULL);
    struct record r = { .timestamp_ms = part->time_ms,
                        .key = copy->key,
                        .value = copy->value,
                        .headers_n = copy->headers_n,
                        .headers = buf_slice(headers) };
    struct writer measure = writer_counting();
    record_encode(&measure, &r, part->time_ms, part->n);
    bool fits = part->n == 0 || b->records.size_bytes + measure.size_bytes <=
                                    records_bytes_max(&part->target_config);
    if (fits) record_encode(&b->records, &r, part->time_ms, part->n++);
    buf_unref(headers);
    return fits;
}

/* Returns false if the item must wait for the next part. The numbers of a batch are consecutive, so
 * an item without a copy ends it. */
static bool add_item(struct builder *b, uint32_t i, const struct record *original)
{
    struct forward_part *part = b->part;
    if (part->is_withdrawn[i]) return part->n == 0;
    struct forward_copy copy = { .topic = part->topic,
                                 .partition = part->partition,
                                 .queue_group = slice_of_text(part->queue_group),
                                 .target = part->open->intent.target,
                                 .is_move = part->is_move,
                                 .context = part->open->intent.context,
                                 .item = part->open->intent.items[i],
                                 .original = original,
                                 .is_original_forwarded = part->is_original_forwarded };
    writer_init(&copy.headers, NULL);
    arena_init(&copy.arena, SIZE_MAX);
    if (part->n == 0) part->first = i;
    bool needs_copy = part->is_move && copy.item.offset >= part->kept_offset;
    bool has_copy = (original != NULL || !needs_copy) && part->compose(&copy);
    bool is_added = has_copy ? append_copy(b, &copy) : part->n == 0 && !needs_copy;
    writer_close(&copy.headers);
    arena_close(&copy.arena);
    return is_added;
}

static enum status add_items(struct builder *b)
{
    struct forward_part *part = b->part;
    for (part->end = part->from; part->end < part->open->intent.n; part->end++) {
        struct record original;
        enum status s = part->find_original(part, part->end - part->from, &original);
        if (s != STATUS_OK && s != STATUS_NOT_FOUND) return part->end > part->from ? STATUS_OK : s;
        if (!add_item(b, part->end, s == STATUS_OK ? &original : NULL)) break;
    }
    return part->end > part->from ? STATUS_OK : STATUS_DENIED;
}

/* The batch stays uncompressed if that fails. */
static void compress_for_target(struct forward_part *part)
{
    const struct topic_config *target = &part->target_config;
    if (target->compression == TOPIC_COMPRESSION_PRODUCER ||
        target->compression == TOPIC_COMPRESSION_NONE)
        return;
    struct topic_config config = topic_config_default();
    config.max_message_bytes = LIMIT_BATCH_BYTES;
    config.compression = target->compression;
    config.gzip_level = target->gzip_level;
    config.lz4_level = target->lz4_level;
    config.zstd_level = target->zstd_level;
    struct record_batch batch;
    enum status s = record_batch_view(buf_slice(part->batch), &batch);
    ASSERT(s == STATUS_OK);
    struct batch_validation how = { .config = &config, .now_ms = part->time_ms };
    struct batch_verdict verdict = batch_validate(&batch, &how);
    free(verdict.faults);
    if (verdict.recompressed == NULL) return;
    buf_unref(part->batch);
    part->batch = verdict.recompressed;
}

static void finish_batch(struct builder *b)
{
    struct forward_part *part = b->part;
    uint64_t number = part->open->first_sequence + part->first;
    struct record_batch_options options = {
        .producer_id = part->open->producer_id,
        .producer_epoch = (int16_t)(number >> FORWARDER_SEQUENCE_BITS),
        .base_sequence = (int32_t)(number & INT32_MAX),
        .attributes = part->is_redrive ? BATCH_REDRIVEN : 0,
    };
    struct buf *records = writer_finish_buf(&b->records);
    ASSERT(records != NULL);
    part->batch = record_batch_around(NULL, buf_slice(records), part->n, part->time_ms,
                                      part->time_ms, options);
    buf_unref(records);
    compress_for_target(part);
}

enum status forward_part_build(struct forward_part *part)
{
    struct builder b = { .part = part };
    writer_init(&b.records, NULL);
    part->n = 0;
    part->batch = NULL;
    enum status s = add_items(&b);
    if (s == STATUS_OK && part->n > 0) finish_batch(&b);
    writer_close(&b.records);
    return s;
}
