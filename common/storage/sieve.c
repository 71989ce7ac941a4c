#include "common/storage/sieve.h"

#include <stdlib.h>

#include "common/base/assert.h"
#include "common/base/limits.h"
#include "common/compress/recompress.h"
#include "proto/record.h"

/* What a first look at all records says. */
struct look {
    uint64_t records_n, kept_n;
    bool has_tombstone; /* among those that stay, and what they deleted goes in this run */
    int64_t max_timestamp_ms;
};

/* OK; CORRUPT: nobody can open it; NO_MEMORY. */
static enum status open_records(const struct record_batch *batch, struct decompressed *out)
{
    enum status s =
        decompress(record_batch_codec(batch), batch->records, DECOMPRESS_BYTES_MAX, out);
    return s == STATUS_OK || s == STATUS_NO_MEMORY ? s : STATUS_CORRUPT;
}

/* Every record must be whole, and stand behind the one before: what a client wrote otherwise no reader
 * takes, and no key of it counts. */
struct walk {
    struct record_iterator it;
    struct record r;
    int64_t last_offset;
    bool is_fine;
};

static struct walk walk_begin(const struct record_batch *batch, struct slice plain)
{
    struct walk w = { .last_offset = -1, .is_fine = true };
    record_iterator_init(&w.it, batch, plain);
    return w;
}

static bool walk_next(struct walk *w)
{
    if (!record_next(&w->it, &w->r)) {
        w->is_fine = w->it.status == STATUS_OK;
        return false;
    }
    w->is_fine = w->r.offset > w->last_offset;
    w->last_offset = w->r.offset;
    return w->is_fine;
}

/* ---- aborted transactions ---- */

/* A producer's transactions do not overlap, so a point inside one compares equal to it. */
static int compare_aborted(const void *left, const void *right)
{
    const struct aborted_txn *a = left, *b = right;
    if (a->producer_id != b->producer_id) return a->producer_id < b->producer_id ? -1 : 1;
    if (a->marker_offset < b->first_offset) return -1;
    return a->first_offset > b->marker_offset;
}

void aborted_set_sort(struct aborted_set *set)
{
    if (set->n > 0) qsort(set->rows, set->n, sizeof *set->rows, compare_aborted);
}

bool aborted_set_has(const struct aborted_set *set, const struct record_batch *batch)
{
    if (set == NULL || set->n == 0 || (batch->attributes & BATCH_TRANSACTIONAL) == 0) return false;
    uint64_t offset = (uint64_t)batch->base_offset;
    struct aborted_txn point = { batch->producer_id, offset, offset };
    return bsearch(&point, set->rows, set->n, sizeof point, compare_aborted) != NULL;
}

/* ---- which stay ---- */

static bool is_expired(const struct sieve *s, const struct record_batch *batch)
{
    bool has_horizon = (batch->attributes & BATCH_DELETE_HORIZON) != 0;
    return !s->has_deleted && has_horizon && s->now_ms >= batch->base_timestamp_ms;
}

bool sieve_holds(const struct sieve *s, const struct record_batch *batch)
{
    return is_expired(s, batch) && (uint64_t)record_batch_offset_end(batch) > s->hold_offset &&
           s->now_ms - s->hold_ms < batch->base_timestamp_ms;
}

static bool is_over(const struct sieve *s, const struct record_batch *batch)
{
    return is_expired(s, batch) && !sieve_holds(s, batch);
}

/* Kafka never compacts its active segment, so applications restore a table by reading until they
 * have seen the record before the end offset, or before the commit marker there. */
bool sieve_spares_last_record(const struct sieve *s, const struct record_batch *batch)
{
    uint64_t markers = (batch->attributes & BATCH_TRANSACTIONAL) != 0 ? 1 : 0;
    return (uint64_t)record_batch_offset_end(batch) + markers == s->log_end_offset &&
           is_over(s, batch);
}

static bool stays(const struct sieve *s, const struct record_batch *batch, const struct record *r)
{
    uint64_t last, offset = (uint64_t)r->offset;
    if (offset < s->purge_offset) return false;
    if (s->discarded != NULL && offset_set_has(s->discarded, offset)) return false;
    if (offset >= s->keys_end || slice_is_null(r->key)) return true;
    if (key_map_find(s->keys, r->key, &last) && offset < last) return false;
    if (r->offset + 1 == record_batch_offset_end(batch) && sieve_spares_last_record(s, batch))
        return true;
    return !slice_is_null(r->value) || !is_over(s, batch);
}

static bool look(const struct sieve *s, const struct record_batch *batch, struct slice plain,
                 struct look *out)
{
    struct walk w = walk_begin(batch, plain);
    *out = (struct look){ .max_timestamp_ms = batch->max_timestamp_ms };
    while (walk_next(&w)) {
        out->records_n++;
        if (!stays(s, batch, &w.r)) continue;
        if (out->kept_n++ == 0 || w.r.timestamp_ms > out->max_timestamp_ms)
            out->max_timestamp_ms = w.r.timestamp_ms;
        out->has_tombstone |= slice_is_null(w.r.value) && !slice_is_null(w.r.key);
    }
    out->has_tombstone &= (uint64_t)record_batch_offset_end(batch) <= s->keys_end;
    return w.is_fine;
}

/* ---- what is left, as a batch ---- */

static struct buf *empty_batch(const struct record_batch *batch)
{
    return record_batch_keep(batch, &(struct record_batch_rest){
                                        .encoded = slice_of("", 0),
                                        .attributes = batch->attributes &
                                                      ~(BATCH_CODEC_MASK | BATCH_DELETE_HORIZON),
                                        .base_timestamp_ms = -1,
                                        .max_timestamp_ms = batch->max_timestamp_ms,
                                    });
}

/* False: one of them has a time that no record can say beside this one. */
static bool encode_rest(const struct sieve *s, const struct record_batch *batch, struct slice plain,
                        int64_t base_timestamp_ms, struct buf **out)
{
    struct record_iterator it;
    struct record r;
    struct writer w;
    bool fits = true;
    writer_init(&w, NULL);
    record_iterator_init(&it, batch, plain);
    while (fits && record_next(&it, &r))
        if (stays(s, batch, &r)) fits = record_write(&w, &r, batch, base_timestamp_ms);
    *out = fits ? writer_finish_buf(&w) : NULL;
    writer_close(&w);
    return fits;
}

static enum status compress_rest(const struct record_batch *batch, struct record_batch_rest *rest,
                                 struct buf **out)
{
    struct recompressed c;
    enum status s = recompress(record_batch_codec(batch), rest->encoded, batch->records, &c);
    if (s != STATUS_OK) return s;
    rest->encoded = c.bytes;
    *out = record_batch_keep(batch, rest);
    recompressed_close(&c);
    return *out != NULL ? STATUS_OK : STATUS_TOO_BIG;
}

static int64_t horizon_of(const struct sieve *s)
{
    int64_t at_ms;
    return __builtin_add_overflow(s->now_ms, s->delete_retention_ms, &at_ms) ? INT64_MAX : at_ms;
}

static enum status write_rest(const struct sieve *s, const struct record_batch *batch,
                              struct slice plain, const struct look *l, struct sieved *out)
{
    struct record_batch_rest rest = { .n = (uint32_t)l->kept_n,
                                      .attributes = batch->attributes,
                                      .base_timestamp_ms = batch->base_timestamp_ms,
                                      .max_timestamp_ms = l->max_timestamp_ms };
    struct buf *encoded;
    if (l->has_tombstone && (batch->attributes & BATCH_DELETE_HORIZON) == 0) {
        rest.attributes |= BATCH_DELETE_HORIZON;
        rest.base_timestamp_ms = horizon_of(s);
    }
    if (!encode_rest(s, batch, plain, rest.base_timestamp_ms, &encoded)) {
        if (l->kept_n == l->records_n) return STATUS_OK;
        rest.attributes = batch->attributes; /* its tombstones stay for ever */
        rest.base_timestamp_ms = batch->base_timestamp_ms;
        if (!encode_rest(s, batch, plain, rest.base_timestamp_ms, &encoded)) return STATUS_CORRUPT;
    }
    rest.encoded = buf_slice(encoded);
    enum status result = compress_rest(batch, &rest, &out->batch);
    buf_unref(encoded);
    if (result == STATUS_OK) out->kind = SIEVED_LESS;
    return result;
}

/* An earlier run may have known of records to take out that this one's map does not, and have left it whole
 * all the same: then all of it is too big again, whatever is left of it now. So it stays, and the tombstones
 * behind it, until all of its records are replaced. */
static enum status check_whole(const struct record_batch *batch, struct slice plain)
{
    struct recompressed c;
    size_t limit_bytes = record_batch_keep_limit(batch);
    if (plain.n <= limit_bytes / 2) return STATUS_OK;
    enum status s = recompress(record_batch_codec(batch), plain, batch->records, &c);
    if (s == STATUS_OK && c.bytes.n > limit_bytes - BATCH_HEADER_BYTES) s = STATUS_TOO_BIG;
    recompressed_close(&c);
    return s;
}

static enum status sift(const struct sieve *s, const struct record_batch *batch, struct slice plain,
                        bool keep_place, struct sieved *out)
{
    struct look l;
    if (!look(s, batch, plain, &l)) return STATUS_CORRUPT;
    out->records_n = l.records_n;
    out->kept_n = l.kept_n;
    bool has_horizon = (batch->attributes & BATCH_DELETE_HORIZON) != 0;
    if (l.kept_n == 0) {
        out->kind = keep_place ? SIEVED_LESS : SIEVED_GONE;
        if (keep_place) out->batch = empty_batch(batch);
        return STATUS_OK;
    }
    enum status fits = check_whole(batch, plain);
    if (fits != STATUS_OK || (l.kept_n == l.records_n && (!l.has_tombstone || has_horizon)))
        return fits;
    return write_rest(s, batch, plain, &l, out);
}

static void drop_unopened(const struct record_batch *batch, bool keep_place, struct sieved *out)
{
    out->records_n = (uint64_t)batch->count;
    out->kind = keep_place ? SIEVED_LESS : SIEVED_GONE;
    if (keep_place) out->batch = empty_batch(batch);
}

/* Without a map, only a batch that loses some of its offsets is opened. Returns false for that. */
static bool purge_unopened(const struct sieve *s, const struct record_batch *batch, bool keep_place,
                           struct sieved *out)
{
    uint64_t base = (uint64_t)batch->base_offset, end = (uint64_t)record_batch_offset_end(batch);
    uint64_t from = base > s->purge_offset ? base : s->purge_offset;
    uint64_t left = from < end ? end - from : 0;
    if (s->discarded != NULL) left -= offset_set_count(s->discarded, from, end);
    bool is_kept = left == end - base;
    if (!is_kept && left > 0) return false;
    if (is_kept)
        out->records_n = out->kept_n = (uint64_t)batch->count;
    else
        drop_unopened(batch, keep_place, out);
    return true;
}

enum status sieve_batch(struct sieve *s, const struct record_batch *batch, bool keep_place,
                        struct sieved *out)
{
    struct decompressed plain;
    *out = (struct sieved){ .kind = SIEVED_WHOLE };
    if ((batch->attributes & BATCH_CONTROL) != 0 || batch->count == 0) {
        out->kind = keep_place ? SIEVED_WHOLE : SIEVED_GONE;
        return STATUS_OK;
    }
    if (aborted_set_has(s->aborted, batch)) {
        drop_unopened(batch, keep_place, out);
        return STATUS_OK;
    }
    bool is_by_offset = s->purge_offset != 0 || s->discarded != NULL;
    if (is_by_offset && purge_unopened(s, batch, keep_place, out)) return STATUS_OK;
    enum status result = open_records(batch, &plain);
    if (result == STATUS_OK) {
        result = sift(s, batch, plain.bytes, keep_place, out);
        decompressed_close(&plain);
    }
    if (result != STATUS_CORRUPT && result != STATUS_TOO_BIG) return result;
    s->has_deleted = true;
    *out = (struct sieved){ .kind = SIEVED_WHOLE, .is_closed_to_us = true };
    return STATUS_OK;
}

/* ---- the map ---- */

/* False: the map is full. */
static bool learn(struct key_map *keys, const struct walk *w, uint64_t from)
{
    uint64_t offset = (uint64_t)w->r.offset;
    return offset < from || slice_is_null(w->r.key) || key_map_put(keys, w->r.key, offset);
}

static void learn_all(struct key_map *keys, const struct record_batch *batch, struct slice plain,
                      uint64_t from, uint64_t *end)
{
    struct walk w = walk_begin(batch, plain);
    while (walk_next(&w));
    if (!w.is_fine) return;
    w = walk_begin(batch, plain);
    while (walk_next(&w)) {
        if (learn(keys, &w, from)) continue;
        *end = (uint64_t)w.r.offset;
        return;
    }
}

enum status sieve_learn(struct key_map *keys, const struct record_batch *batch, uint64_t from,
                        uint64_t *end)
{
    struct decompressed plain;
    *end = (uint64_t)record_batch_offset_end(batch);
    if ((batch->attributes & BATCH_CONTROL) != 0 || batch->count == 0) return STATUS_OK;
    enum status s = open_records(batch, &plain);
    if (s != STATUS_OK) return s == STATUS_CORRUPT ? STATUS_OK : s;
    learn_all(keys, batch, plain.bytes, from, end);
    decompressed_close(&plain);
    return STATUS_OK;
}
