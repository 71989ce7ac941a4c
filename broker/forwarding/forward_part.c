#include "broker/forwarding/forward_part.h"

#include <stdlib.h>

#include "common/base/assert.h"
#include "common/compress/decompress.h"

/* No further batch is decompressed once so much has been. */
#define OPENED_BYTES_ENOUGH MIB(16)

struct original {
    struct record record;
    bool is_found;
};

struct wanted {
    uint64_t offset;
    uint32_t item;
};

struct opened_batch {
    struct decompressed plain;
    bool is_open;
};

struct builder {
    struct forward_part *part;
    struct wanted *wanted; /* by offset */
    uint32_t wanted_n;
    struct original *originals; /* by item, from part->from */
    struct opened_batch *opened;
    size_t opened_bytes;
    struct writer records;
};

void forward_copy_add_header(struct forward_copy *copy, struct slice key, struct slice value)
{
    record_header_encode(&copy->headers, key, value);
    copy->headers_n++;
}

/* ---- finding the originals ---- */

static int compare_wanted(const void *a, const void *b)
{
    const struct wanted *x = a, *y = b;
    return (x->offset > y->offset) - (x->offset < y->offset);
}

static uint32_t first_wanted_from(const struct builder *b, uint64_t offset)
{
    uint32_t low = 0, high = b->wanted_n;
    while (low < high) {
        uint32_t middle = low + (high - low) / 2;
        if (b->wanted[middle].offset < offset)
            low = middle + 1;
        else
            high = middle;
    }
    return low;
}

/* Produce does not read most batches, so one may be malformed. Its records then count as missing. */
static enum status open_batch(struct builder *b, uint32_t position)
{
    struct opened_batch *opened = &b->opened[position];
    struct record_batch batch;
    struct record_iterator it;
    struct record r;
    enum status s = record_batch_view(b->part->batches[position].piece.slice, &batch);
    ASSERT(s == STATUS_OK); /* the log has checked it */
    opened->is_open = true;
    s = decompress(record_batch_codec(&batch), batch.records, DECOMPRESS_BYTES_MAX, &opened->plain);
    if (s != STATUS_OK) return s == STATUS_NO_MEMORY ? s : STATUS_OK;
    b->opened_bytes += opened->plain.bytes.n;
    record_iterator_init(&it, &batch, opened->plain.bytes);
    while (record_next(&it, &r)) {
        if (it.record_bytes > FORWARD_RECORD_BYTES_MAX) continue;
        uint32_t i = first_wanted_from(b, (uint64_t)r.offset);
        for (; i < b->wanted_n && b->wanted[i].offset == (uint64_t)r.offset; i++)
            b->originals[b->wanted[i].item - b->part->from] = (struct original){ r, true };
    }
    return STATUS_OK;
}

/* ---- writing the copies ---- */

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
static bool add_item(struct builder *b, uint32_t i)
{
    struct forward_part *part = b->part;
    const struct original *original = &b->originals[i - part->from];
    struct forward_copy copy = { .topic = part->topic,
                                 .partition = part->partition,
                                 .target = part->open->intent.target,
                                 .context = part->open->intent.context,
                                 .item = part->open->intent.items[i],
                                 .original = original->is_found ? &original->record : NULL };
    writer_init(&copy.headers, NULL);
    if (part->n == 0) part->first = i;
    bool is_added = part->compose(&copy) ? append_copy(b, &copy) : part->n == 0;
    writer_close(&copy.headers);
    return is_added;
}

static enum status add_items(struct builder *b)
{
    struct forward_part *part = b->part;
    for (part->end = part->from; part->end < part->to; part->end++) {
        uint32_t position = part->batch_of[part->end];
        if (position != FORWARD_NO_BATCH && !b->opened[position].is_open) {
            if (b->opened_bytes >= OPENED_BYTES_ENOUGH) break;
            enum status s = open_batch(b, position);
            if (s != STATUS_OK) return s;
        }
        if (!add_item(b, part->end)) break;
    }
    return STATUS_OK;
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
    struct batch_verdict verdict = batch_validate(&batch, &config, part->time_ms);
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
    uint32_t n = part->to - part->from;
    struct builder b = { .part = part,
                         .wanted = calloc(n, sizeof *b.wanted),
                         .wanted_n = n,
                         .originals = calloc(n, sizeof *b.originals),
                         .opened = calloc(part->batches_n + 1, sizeof *b.opened) };
    ASSERT(b.wanted != NULL && b.originals != NULL && b.opened != NULL);
    for (uint32_t i = part->from; i < part->to; i++)
        b.wanted[i - part->from] = (struct wanted){ part->open->intent.items[i].offset, i };
    qsort(b.wanted, n, sizeof *b.wanted, compare_wanted);
    writer_init(&b.records, NULL);
    part->n = 0;
    part->batch = NULL;
    enum status s = add_items(&b);
    if (s == STATUS_OK && part->n > 0) finish_batch(&b);
    writer_close(&b.records);
    for (size_t i = 0; i < part->batches_n; i++) decompressed_close(&b.opened[i].plain);
    free(b.opened);
    free(b.originals);
    free(b.wanted);
    return s;
}
