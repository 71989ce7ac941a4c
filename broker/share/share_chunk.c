#include "broker/share/share_chunk.h"

#include <stdlib.h>

#include "broker/partition/forwarded_batch.h"
#include "broker/partition/key_hash.h"
#include "broker/share/share_array.h"
#include "broker/share/share_window.h"
#include "common/compress/decompress.h"
#include "proto/record.h"
#include "proto/txn_marker.h"

/* A chunk ends early once so many records or decompressed bytes have been read. */
enum { OPENED_RECORDS_MAX = 65536, OPENED_BYTES_ENOUGH = 16 << 20 };

#define NO_KEYS UINT32_MAX

static struct record_batch batch_at(const struct share_chunk *c, size_t i)
{
    struct record_batch b;
    enum status s = record_batch_view(c->batches[i].slice, &b);
    ASSERT(s == STATUS_OK); /* the log has checked it */
    return b;
}

static void note_addressee(struct share_chunk *c, const struct share_chunk_source *source, size_t i)
{
    struct record_batch b = batch_at(c, i);
    if (c->is_foreign == NULL) c->is_foreign = calloc(source->entries_n, sizeof *c->is_foreign);
    ASSERT(c->is_foreign != NULL);
    c->is_foreign[i] = source->is_foreign(source->reader, forwarded_batch_addressee(&b));
}

struct share_chunk *share_chunk_new(const struct share_chunk_source *source)
{
    struct share_chunk *c = calloc(1, sizeof *c);
    ASSERT(c != NULL && source->entries_n > 0);
    c->first_offset = c->end_offset = source->first_offset;
    c->is_read_committed = source->is_read_committed;
    c->has_keys = source->wants_keys;
    c->batches = calloc(source->entries_n, sizeof *c->batches);
    c->aborted = calloc(source->aborted_n + 1, sizeof *c->aborted);
    ASSERT(c->batches != NULL && c->aborted != NULL);
    for (; c->batches_n < source->entries_n; c->batches_n++) {
        c->batches[c->batches_n] = source->entries[c->batches_n].piece;
        buf_ref(c->batches[c->batches_n].buf);
        if (source->is_foreign != NULL &&
            forwarded_batch_is_addressed(c->batches[c->batches_n].slice))
            note_addressee(c, source, c->batches_n);
    }
    for (; c->aborted_n < source->aborted_n; c->aborted_n++)
        c->aborted[c->aborted_n] = source->aborted[c->aborted_n];
    return c;
}

void share_chunk_free(struct share_chunk *c)
{
    if (c == NULL) return;
    for (size_t i = 0; i < c->batches_n; i++) buf_unref(c->batches[i].buf);
    free(c->batches);
    free(c->is_foreign);
    free(c->aborted);
    free(c->spans);
    free(c->key_hashes);
    free(c);
}

static bool has_holes(const struct record_batch *b)
{
    return b->count > 0 && b->count <= b->last_offset_delta;
}

bool share_chunk_needs_records(const struct share_chunk *c)
{
    bool is_needed = c->has_keys;
    for (size_t i = 0; i < c->batches_n && !is_needed; i++) {
        struct record_batch b = batch_at(c, i);
        is_needed = has_holes(&b);
    }
    return is_needed;
}

/* ---- aborted transactions ---- */

static int by_producer_and_offset(const void *left, const void *right)
{
    const struct aborted_txn *a = left, *b = right;
    if (a->producer_id != b->producer_id) return a->producer_id < b->producer_id ? -1 : 1;
    if (a->marker_offset <= b->first_offset) return -1;
    return a->first_offset >= b->marker_offset;
}

/* The transactions of one producer never overlap, so a batch compares equal only to its own. */
static bool is_aborted(const struct share_chunk *c, const struct record_batch *b)
{
    struct aborted_txn key = { .producer_id = b->producer_id,
                               .first_offset = (uint64_t)b->base_offset,
                               .marker_offset = (uint64_t)b->base_offset + 1 };
    return record_batch_is_transactional(b) &&
           bsearch(&key, c->aborted, c->aborted_n, sizeof key, by_producer_and_offset) != NULL;
}

/* ---- indexing ---- */

static void add_span(struct share_chunk *c, struct share_span span)
{
    c->spans = share_array_fit(c->spans, &c->spans_capacity, c->spans_n + 1, sizeof span);
    c->spans[c->spans_n++] = span;
}

static_assert(SHARE_NO_KEY == 0, "the hash of a null key");

static void add_record(struct share_chunk *c, uint32_t batch, const struct record *r)
{
    struct share_span *last = c->spans_n > 0 ? &c->spans[c->spans_n - 1] : NULL;
    if (last != NULL && last->batch == batch && last->end_offset == r->offset)
        last->end_offset++;
    else
        add_span(c, (struct share_span){ r->offset, r->offset + 1, batch, (uint32_t)c->keys_n });
    c->key_hashes =
        share_array_fit(c->key_hashes, &c->keys_capacity, c->keys_n + 1, sizeof *c->key_hashes);
    c->key_hashes[c->keys_n++] = c->has_keys ? key_hash_of(r->key) : SHARE_NO_KEY;
}

/* Moves *end_offset down if the chunk fills up. False: the records are malformed or out of order. */
static bool add_records(struct share_chunk *c, uint32_t batch, const struct record_batch *b,
                        struct slice plain, int64_t *end_offset)
{
    struct record_iterator it;
    struct record r;
    record_iterator_init(&it, b, plain);
    for (int64_t previous = -1; record_next(&it, &r); previous = r.offset) {
        if (r.offset <= previous) return false;
        if (r.offset < c->first_offset) continue;
        add_record(c, batch, &r);
        if (c->keys_n < OPENED_RECORDS_MAX) continue;
        *end_offset = r.offset + 1;
        return true;
    }
    return it.status == STATUS_OK;
}

/* Returns the number of decompressed bytes. A batch that cannot be opened is delivered whole and
 * unordered: the consumer then sees what is wrong with it, and can reject it. */
static size_t index_batch(struct share_chunk *c, uint32_t batch)
{
    struct record_batch b = batch_at(c, batch);
    c->end_offset = record_batch_offset_end(&b);
    if (b.count == 0 || record_batch_is_marker(&b) || is_aborted(c, &b)) return 0;
    if (c->is_foreign != NULL && c->is_foreign[batch]) return 0;
    size_t spans_n = c->spans_n, opened_bytes = 0;
    bool is_listed = false;
    struct decompressed plain;
    if (c->has_keys || has_holes(&b)) {
        opened_bytes = OPENED_BYTES_ENOUGH; /* a failure may have been as expensive */
        if (decompress(record_batch_codec(&b), b.records, DECOMPRESS_BYTES_MAX, &plain) ==
            STATUS_OK) {
            is_listed = add_records(c, batch, &b, plain.bytes, &c->end_offset);
            opened_bytes = plain.bytes.n;
            decompressed_close(&plain);
        }
    }
    if (is_listed) return opened_bytes;
    c->spans_n = spans_n;
    add_span(c, (struct share_span){ b.base_offset, c->end_offset, batch, NO_KEYS });
    return opened_bytes;
}

void share_chunk_index(struct share_chunk *c)
{
    qsort(c->aborted, c->aborted_n, sizeof *c->aborted, by_producer_and_offset);
    size_t opened_bytes = 0;
    for (uint32_t i = 0; i < c->batches_n; i++) {
        opened_bytes += index_batch(c, i);
        if (c->keys_n >= OPENED_RECORDS_MAX || opened_bytes >= OPENED_BYTES_ENOUGH) break;
    }
    ASSERT(c->end_offset > c->first_offset);
}

/* ---- looking up ---- */

const struct share_span *share_chunk_span_from(const struct share_chunk *c, int64_t offset)
{
    size_t low = 0, high = c->spans_n;
    while (low < high) {
        size_t middle = low + (high - low) / 2;
        if (c->spans[middle].end_offset > offset)
            high = middle;
        else
            low = middle + 1;
    }
    return low < c->spans_n ? &c->spans[low] : NULL;
}

uint64_t share_chunk_key_hash(const struct share_chunk *c, const struct share_span *span,
                              int64_t offset)
{
    ASSERT(offset >= span->first_offset && offset < span->end_offset);
    if (span->first_key == NO_KEYS) return SHARE_NO_KEY;
    return c->key_hashes[span->first_key + (size_t)(offset - span->first_offset)];
}
