#include "broker/mirror/source_batches.h"

#include "common/compress/recompress.h"
#include "common/storage/index.h"
#include "proto/record.h"
#include "proto/txn_marker.h"

enum { MAGIC_AT = 16 }; /* in every message format */

/* Flotilla sends this instead of empty batches at the end of a log: see txn_marker_gap_batch. */
static bool is_gap(const struct record_batch *b)
{
    return record_batch_is_marker(b) && b->producer_id < 0 &&
           slice_is_null(txn_marker_receipt_payload(b));
}

static bool is_empty(const struct record_batch *b)
{
    return b->count == 0 || is_gap(b);
}

/* The base offset is the only field that matters and that the CRC does not cover. */
static bool has_valid_offsets(const struct record_batch *b)
{
    return b->base_offset >= (is_gap(b) ? -1 : 0) && b->base_offset <= MIRROR_OFFSET_MAX &&
           b->last_offset_delta >= 0 && record_batch_offset_end(b) <= MIRROR_OFFSET_MAX;
}

static const char *fault_of(const struct record_batch *b)
{
    struct txn_marker marker;
    if (!record_batch_crc_holds(b)) return "its CRC does not match its contents";
    if (is_empty(b)) return NULL;
    if (b->count < 0 || b->count - 1 > b->last_offset_delta || b->records.n == 0)
        return "its record count does not match its offsets or its size";
    if ((uint32_t)b->last_offset_delta >= INDEX_COUNT_MAX) return "it spans 2^28 offsets or more";
    if (record_batch_codec(b) >= CODEC_COUNT) return "it names an unknown compression codec";
    if (record_batch_is_marker(b) && b->producer_id >= 0 &&
        txn_marker_parse(b, &marker) != STATUS_OK)
        return "it is a malformed transaction marker";
    return NULL;
}

static struct source_batch unreadable(struct source_batch b, const char *fault)
{
    b.action = SOURCE_BATCH_UNREADABLE;
    b.fault = fault;
    return b;
}

/* Yields COPY for any batch that is complete and well formed. */
static struct source_batch parse(const struct source_batches *s)
{
    struct source_batch b = { .from_offset = s->next_offset, .end_offset = -1 };
    uint32_t size_bytes;
    if (s->rest.n <= MAGIC_AT) return b;
    if (s->rest.at[MAGIC_AT] != BATCH_MAGIC_KAFKA)
        return unreadable(b, "it is not in message format 2 (Kafka 0.11 and later)");
    if (record_batch_size(s->rest, &size_bytes) != STATUS_OK)
        return unreadable(b, "it is larger than 64 MiB, or its length is malformed");
    if (record_batch_view(s->rest, &b.view) != STATUS_OK) return b; /* cut off at max_bytes */
    if (!has_valid_offsets(&b.view)) return unreadable(b, "its offsets are out of range");
    b.end_offset = record_batch_offset_end(&b.view);
    b.action = SOURCE_BATCH_COPY;
    const char *fault = fault_of(&b.view);
    return fault != NULL ? unreadable(b, fault) : b;
}

struct source_batch source_batches_next(struct source_batches *s)
{
    struct source_batch b;
    bool is_aborted;
    do {
        /* Kafka notes the stable offset before it reads, so it may return more. */
        if (s->next_offset >= s->stable_offset) return (struct source_batch){ 0 };
        b = parse(s);
        if (b.action != SOURCE_BATCH_COPY) return b;
        s->rest = slice_of(s->rest.at + b.view.bytes.n, s->rest.n - b.view.bytes.n);
        is_aborted = transaction_filter_is_aborted(&s->aborted, &b.view);
    } while (b.end_offset <= s->next_offset);

    if (b.end_offset > s->stable_offset)
        return unreadable(b, "it reaches beyond the source's last stable offset");
    if (b.view.base_offset - s->next_offset > MIRROR_HOLE_OFFSETS_MAX)
        return unreadable(b, "it follows a hole of more than 2^44 offsets");
    b.shows_compaction = b.view.base_offset > s->next_offset || is_empty(&b.view) ||
                         b.view.count <= b.view.last_offset_delta;
    if (is_empty(&b.view) || (is_aborted && !record_batch_is_marker(&b.view)))
        b.action = SOURCE_BATCH_SKIP;
    else if (b.view.base_offset < s->next_offset)
        b.action = SOURCE_BATCH_TRIM;
    s->next_offset = b.end_offset;
    return b;
}

/* ---- comparing ---- */

/* Compaction keeps a batch's producer and sequences, and never raises its largest timestamp. It can
 * change everything else, so CRCs count only for batches that have all of their records. */
static bool contradicts(const struct record_batch *b, const struct mirror_fingerprint *copy)
{
    if (b->producer_id >= 0 && copy->producer_id >= 0 && b->producer_id != copy->producer_id)
        return true;
    if (b->base_offset == copy->base_offset && b->base_sequence >= 0 && copy->base_sequence >= 0 &&
        b->base_sequence != copy->base_sequence)
        return true;
    if (copy->count != copy->end_offset - copy->base_offset) return false;
    if (b->base_offset == copy->base_offset && record_batch_offset_end(b) == copy->end_offset &&
        b->count == copy->count && b->attributes == copy->attributes &&
        (b->attributes & BATCH_DELETE_HORIZON) == 0)
        return b->crc != copy->crc;
    /* The copy may be the rest of this batch, without its youngest record. */
    if (b->base_offset < copy->base_offset && record_batch_offset_end(b) == copy->end_offset)
        return false;
    /* The source may have cut the same records into other batches, but cannot make them younger. */
    bool has_base_time = (b->attributes & BATCH_LOG_APPEND_TIME) == 0;
    return b->max_timestamp_ms > copy->max_timestamp_ms &&
           (!has_base_time || b->base_timestamp_ms > copy->max_timestamp_ms);
}

static struct source_batch first_reaching(struct slice records, int64_t offset)
{
    struct source_batches s = { .rest = records };
    struct source_batch b = parse(&s);
    while (b.action == SOURCE_BATCH_COPY && b.end_offset <= offset) {
        s.rest = slice_of(s.rest.at + b.view.bytes.n, s.rest.n - b.view.bytes.n);
        b = parse(&s);
    }
    return b;
}

static bool is_comparable(const struct source_batch *b, const struct mirror_fingerprint *copy)
{
    return b->action == SOURCE_BATCH_COPY && !is_empty(&b->view) &&
           b->view.base_offset < copy->end_offset;
}

enum source_match source_batches_match(struct slice records, const struct mirror_fingerprint *copy)
{
    struct source_batch b = first_reaching(records, copy->base_offset);
    if (b.action == SOURCE_BATCH_NONE) return SOURCE_MATCH_PENDING;
    return is_comparable(&b, copy) && contradicts(&b.view, copy) ? SOURCE_MATCH_DIFFERS
                                                                 : SOURCE_MATCH_PLAUSIBLE;
}

enum source_match source_batches_match_original(struct slice records,
                                                const struct mirror_fingerprint *original,
                                                int64_t start_offset, bool may_compact)
{
    enum source_match match = source_batches_match(records, original);
    struct source_batch b = first_reaching(records, original->base_offset);
    if (match != SOURCE_MATCH_PLAUSIBLE || b.action != SOURCE_BATCH_COPY) return match;
    if (!is_comparable(&b, original))
        return may_compact ? SOURCE_MATCH_PLAUSIBLE : SOURCE_MATCH_DIFFERS;
    if (b.view.count != b.end_offset - b.view.base_offset ||
        original->count != original->end_offset - original->base_offset)
        return SOURCE_MATCH_PLAUSIBLE;
    /* A copy that began inside a batch has only its rest. */
    bool is_trimmed = b.view.base_offset <= start_offset && original->base_offset <= start_offset;
    bool has_same_offsets = b.end_offset == original->end_offset &&
                            (b.view.base_offset == original->base_offset || is_trimmed);
    return has_same_offsets ? SOURCE_MATCH_PLAUSIBLE : SOURCE_MATCH_DIFFERS;
}

/* ---- trimming ---- */

static struct record_batch header_from(const struct record_batch *batch, int64_t from_offset)
{
    struct record_batch header = *batch;
    int32_t dropped = (int32_t)(from_offset - batch->base_offset);
    header.base_offset = from_offset;
    header.last_offset_delta -= dropped;
    if (header.base_sequence >= 0)
        header.base_sequence = (int32_t)(((int64_t)header.base_sequence + dropped) & INT32_MAX);
    return header;
}

/* Counts the records in rest->n and notes their largest timestamp. */
static enum status keep_records(const struct record_batch *batch, struct slice plain,
                                const struct record_batch *header, struct writer *w,
                                struct record_batch_rest *rest)
{
    struct record_iterator it;
    struct record r;
    record_iterator_init(&it, batch, plain);
    for (int64_t previous = -1; record_next(&it, &r); previous = r.offset) {
        if (r.offset <= previous || r.offset >= record_batch_offset_end(batch))
            return STATUS_CORRUPT;
        if (r.offset < header->base_offset) continue;
        if (!record_write(w, &r, header, rest->base_timestamp_ms)) return STATUS_CORRUPT;
        if (rest->n++ == 0 || r.timestamp_ms > rest->max_timestamp_ms)
            rest->max_timestamp_ms = r.timestamp_ms;
    }
    return it.status == STATUS_OK ? STATUS_OK : STATUS_CORRUPT;
}

static enum status close_batch(const struct record_batch *header, struct record_batch_rest rest,
                               struct slice plain, struct buf **out)
{
    struct recompressed packed;
    enum status s = recompress(record_batch_codec(header), plain, header->records, &packed);
    if (s != STATUS_OK) return s;
    rest.encoded = packed.bytes;
    if (rest.encoded.n > LIMIT_BATCH_BYTES - BATCH_HEADER_BYTES)
        s = STATUS_TOO_BIG;
    else
        *out = record_batch_with_records(header, &rest);
    recompressed_close(&packed);
    return s;
}

enum status source_batch_trim(const struct record_batch *batch, int64_t from_offset,
                              struct buf **out)
{
    ASSERT(batch->base_offset < from_offset && from_offset < record_batch_offset_end(batch));
    *out = NULL;
    struct decompressed plain;
    enum status s =
        decompress(record_batch_codec(batch), batch->records, DECOMPRESS_BYTES_MAX, &plain);
    if (s != STATUS_OK) return s;
    struct record_batch header = header_from(batch, from_offset);
    struct record_batch_rest rest = { .attributes = batch->attributes,
                                      .base_timestamp_ms = batch->base_timestamp_ms };
    struct writer w;
    writer_init(&w, NULL);
    s = keep_records(batch, plain.bytes, &header, &w, &rest);
    if (s == STATUS_OK && rest.n > 0) {
        struct buf *records = writer_finish_buf(&w);
        s = records != NULL ? close_batch(&header, rest, buf_slice(records), out) : STATUS_TOO_BIG;
        buf_unref(records);
    }
    writer_close(&w);
    decompressed_close(&plain);
    return s;
}
