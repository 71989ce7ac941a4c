/* The rows are in a ring of small chunks, so the memory follows their number and no row ever moves.
 * Each hash bucket chains its rows from the newest to the oldest, so dropping the oldest row changes
 * no link: a chain ends at the first number that has been dropped.
 *
 * A saved table has end_offset, omitted_ms and omitted_future_ms as int64, and a count as uint32. Each
 * row follows with its digest, its message id, its key hash, and as varlongs the differences of its
 * offset and its append time from those of the row before. That is about 42 bytes. */
#include "broker/partition/dedup_table.h"

#include <stdlib.h>

#include "common/base/assert.h"
#include "common/base/hash_table.h"
#include "common/config/topic.h"
#include "common/security/sha256.h"
#include "proto/wire.h"

enum { CHUNK_ROWS = 64, ROWS_PER_BUCKET = 2, SAVED_ROW_BYTES_MIN = 42 };
/* The clock of a later leader may be behind, so an id from the future matters this much earlier. */
enum { CLOCK_MARGIN_MS = DEDUP_RETAINED_MS - DEDUP_WINDOW_MS };

struct dedup_slot {
    struct dedup_row row;
    uint32_t older; /* the next row in the bucket */
    uint32_t hash;  /* of the digest */
};

struct dedup_digest dedup_digest_of(struct slice id)
{
    uint8_t hash[SHA256_BYTES];
    struct dedup_digest digest;
    sha256_of(id, hash);
    memcpy(digest.bytes, hash, sizeof digest.bytes);
    return digest;
}

bool dedup_is_in_window(int64_t append_ms, int64_t now_ms)
{
    return append_ms >= now_ms - DEDUP_WINDOW_MS && append_ms <= now_ms + DEDUP_WINDOW_MS;
}

/* The oldest and the newest chunk can both be partly used, and the length must be a power of two. */
static size_t ring_length(const struct dedup_table *t)
{
    return 2 * t->capacity / CHUNK_ROWS;
}

static struct dedup_slot **chunk_of(const struct dedup_table *t, uint64_t number)
{
    return &t->chunks[(number / CHUNK_ROWS) & (ring_length(t) - 1)];
}

static struct dedup_slot *slot_of(const struct dedup_table *t, uint64_t number)
{
    return &(*chunk_of(t, number))[number % CHUNK_ROWS];
}

static void free_chunk_of(struct dedup_table *t, uint64_t number)
{
    free(*chunk_of(t, number));
    *chunk_of(t, number) = NULL;
}

static uint32_t *bucket_of(const struct dedup_table *t, uint32_t hash)
{
    return &t->buckets[hash & (t->capacity / ROWS_PER_BUCKET - 1)];
}

size_t dedup_table_count(const struct dedup_table *t)
{
    return (size_t)(t->added - t->dropped);
}

void dedup_table_close(struct dedup_table *t)
{
    for (size_t i = 0; i < ring_length(t); i++) free(t->chunks[i]);
    free((void *)t->chunks);
    free(t->buckets);
    *t = (struct dedup_table){ 0 };
}

const struct dedup_row *dedup_table_find(const struct dedup_table *t, struct dedup_digest digest,
                                         int64_t now_ms)
{
    if (t->capacity == 0) return NULL;
    uint32_t hash = hash_table_hash(&digest, sizeof digest);
    for (uint64_t i = *bucket_of(t, hash); i > t->dropped; i = slot_of(t, i)->older) {
        const struct dedup_row *row = &slot_of(t, i)->row;
        if (memcmp(&row->digest, &digest, sizeof digest) == 0 &&
            dedup_is_in_window(row->append_ms, now_ms))
            return row;
    }
    return NULL;
}

/* The number of the last row below the offset, or `dropped`. */
static uint32_t number_below(const struct dedup_table *t, uint64_t offset)
{
    uint32_t low = t->dropped, high = t->added;
    while (low < high) {
        uint32_t middle = high - (high - low) / 2;
        if (slot_of(t, middle)->row.offset < offset)
            low = middle;
        else
            high = middle - 1;
    }
    return low;
}

size_t dedup_table_count_from(const struct dedup_table *t, uint64_t offset)
{
    return t->added - number_below(t, offset);
}

const struct dedup_row *dedup_table_at(const struct dedup_table *t, uint64_t offset)
{
    uint32_t number = number_below(t, offset + 1);
    bool is_found = number > t->dropped && slot_of(t, number)->row.offset == offset;
    return is_found ? &slot_of(t, number)->row : NULL;
}

int64_t dedup_table_incomplete_ms(const struct dedup_table *t, int64_t now_ms)
{
    if (t->omitted_future_ms != 0 && t->omitted_future_ms <= now_ms + CLOCK_MARGIN_MS)
        return INT64_MAX;
    int64_t oldest_ms = now_ms - DEDUP_WINDOW_MS;
    return t->omitted_ms >= oldest_ms ? t->omitted_ms - oldest_ms + 1 : 0;
}

static void link_next_row(struct dedup_table *t)
{
    struct dedup_slot *slot = slot_of(t, ++t->added);
    uint32_t *bucket = bucket_of(t, slot->hash);
    slot->older = *bucket;
    *bucket = t->added;
}

static size_t capacity_for(size_t rows)
{
    size_t capacity = CHUNK_ROWS;
    while (capacity < rows) capacity *= 2;
    return capacity;
}

/* Builds a new index for the same chunks, and lowers the rows' numbers by whole chunks. */
static void reindex(struct dedup_table *t, size_t capacity)
{
    struct dedup_table old = *t;
    t->capacity = capacity;
    t->dropped = t->added = old.dropped % CHUNK_ROWS;
    t->chunks = NULL;
    t->buckets = NULL;
    if (capacity > 0) {
        t->chunks = (struct dedup_slot **)calloc(ring_length(t), sizeof(struct dedup_slot *));
        t->buckets = calloc(capacity / ROWS_PER_BUCKET, sizeof *t->buckets);
        ASSERT(t->chunks != NULL && t->buckets != NULL);
    }
    ASSERT(capacity >= dedup_table_count(&old));
    while (old.dropped < old.added) {
        struct dedup_slot **chunk = chunk_of(&old, ++old.dropped);
        if (*chunk != NULL) *chunk_of(t, t->added + 1) = *chunk;
        *chunk = NULL;
        link_next_row(t);
    }
    dedup_table_close(&old);
}

void dedup_table_add(struct dedup_table *t, const struct dedup_row *row)
{
    size_t n = dedup_table_count(t);
    ASSERT(n == 0 || slot_of(t, t->added)->row.offset < row->offset);
    if (n == t->capacity || t->added == UINT32_MAX) reindex(t, capacity_for(n + 1));
    struct dedup_slot **chunk = chunk_of(t, t->added + 1);
    if (*chunk == NULL) *chunk = malloc(CHUNK_ROWS * sizeof **chunk);
    ASSERT(*chunk != NULL);
    *slot_of(t, t->added + 1) =
        (struct dedup_slot){ *row, .hash = hash_table_hash(&row->digest, sizeof row->digest) };
    link_next_row(t);
}

static void drop_oldest(struct dedup_table *t)
{
    if (++t->dropped % CHUNK_ROWS == CHUNK_ROWS - 1) free_chunk_of(t, t->dropped);
}

void dedup_table_omit(struct dedup_table *t, int64_t append_ms, int64_t now_ms)
{
    if (append_ms <= now_ms + DEDUP_WINDOW_MS) {
        if (append_ms > t->omitted_ms) t->omitted_ms = append_ms;
    } else if (t->omitted_future_ms == 0 || append_ms < t->omitted_future_ms) {
        t->omitted_future_ms = append_ms;
    }
}

void dedup_table_omit_oldest(struct dedup_table *t, int64_t now_ms)
{
    ASSERT(dedup_table_count(t) > 0);
    dedup_table_omit(t, slot_of(t, t->dropped + 1)->row.append_ms, now_ms);
    drop_oldest(t);
}

void dedup_table_truncate(struct dedup_table *t, uint64_t end_offset)
{
    if (end_offset < t->end_offset) t->end_offset = end_offset;
    for (uint32_t kept = number_below(t, end_offset); t->added > kept; t->added--) {
        const struct dedup_slot *newest = slot_of(t, t->added);
        *bucket_of(t, newest->hash) = newest->older;
        if (t->added % CHUNK_ROWS == 0) free_chunk_of(t, t->added);
    }
}

void dedup_table_expire(struct dedup_table *t, uint64_t log_start_offset, int64_t now_ms)
{
    while (dedup_table_count(t) > 0) {
        const struct dedup_row *oldest = &slot_of(t, t->dropped + 1)->row;
        if (oldest->offset < log_start_offset)
            drop_oldest(t);
        else if (!dedup_is_in_window(oldest->append_ms, now_ms))
            dedup_table_omit_oldest(t, now_ms);
        else
            break;
    }
    size_t capacity = dedup_table_count(t) > 0 ? capacity_for(2 * dedup_table_count(t)) : 0;
    if (capacity < t->capacity) reindex(t, capacity);
}

/* ---- the state file ---- */

struct buf *dedup_table_save(const struct dedup_table *t, uint64_t end_offset)
{
    uint32_t last = number_below(t, end_offset);
    struct writer w;
    writer_init(&w, NULL);
    write_uint64(&w, end_offset < t->end_offset ? end_offset : t->end_offset);
    write_int64(&w, t->omitted_ms);
    write_int64(&w, t->omitted_future_ms);
    write_uint32(&w, last - t->dropped);
    struct dedup_row previous = { 0 };
    for (uint32_t number = t->dropped; number < last;) {
        const struct dedup_row *row = &slot_of(t, ++number)->row;
        write_raw(&w, slice_of(row->digest.bytes, sizeof row->digest.bytes));
        write_uuid(&w, row->message_id);
        write_uint64(&w, row->key_hash);
        write_varlong(&w, (int64_t)(row->offset - previous.offset));
        write_varlong(&w, (int64_t)((uint64_t)row->append_ms - (uint64_t)previous.append_ms));
        previous = *row;
    }
    struct buf *bytes = writer_finish_buf(&w);
    ASSERT(bytes != NULL);
    return bytes;
}

/* Turns a row into the next one. */
static void read_row(struct reader *r, struct dedup_row *row)
{
    struct slice digest = read_raw(r, sizeof row->digest.bytes);
    if (reader_ok(r)) memcpy(row->digest.bytes, digest.at, digest.n);
    row->message_id = read_uuid(r);
    row->key_hash = read_uint64(r);
    row->offset += (uint64_t)read_varlong(r);
    row->append_ms = (int64_t)((uint64_t)row->append_ms + (uint64_t)read_varlong(r));
}

enum status dedup_table_load(struct dedup_table *t, struct slice bytes, uint64_t end_offset_max)
{
    struct reader r = reader_of(bytes);
    t->end_offset = read_uint64(&r);
    t->omitted_ms = read_int64(&r);
    t->omitted_future_ms = read_int64(&r);
    uint32_t n = read_uint32(&r);
    bool is_valid = t->end_offset <= end_offset_max && n <= reader_left(&r) / SAVED_ROW_BYTES_MIN;
    struct dedup_row row = { 0 };
    for (uint64_t next_offset = 0; is_valid && n > 0; n--, next_offset = row.offset + 1) {
        read_row(&r, &row);
        is_valid = row.offset >= next_offset && row.offset < t->end_offset;
        if (is_valid) dedup_table_add(t, &row);
    }
    if (is_valid && reader_done(&r) == STATUS_OK) return STATUS_OK;
    dedup_table_close(t);
    return STATUS_MALFORMED;
}
