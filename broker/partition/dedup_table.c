/* The rows are a ring. Each hash bucket chains its rows from the newest to the oldest, so dropping
 * the oldest row changes no link: a chain ends at the first number that has been dropped. */
#include "broker/partition/dedup_table.h"

#include <stdlib.h>

#include "common/base/assert.h"
#include "common/base/hash_table.h"
#include "common/base/limits.h"
#include "common/config/topic.h"
#include "common/security/sha256.h"

enum { CAPACITY_MIN = 16 };

struct dedup_slot {
    struct dedup_row row;
    uint64_t older;       /* the next row in the bucket of `row` */
    uint64_t bucket_head; /* of the bucket with this slot's index; unrelated to `row` */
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

static struct dedup_slot *slot_of(const struct dedup_table *t, uint64_t number)
{
    return &t->slots[number & (t->capacity - 1)];
}

static uint64_t *bucket_of(const struct dedup_table *t, struct dedup_digest digest)
{
    return &slot_of(t, hash_table_hash(&digest, sizeof digest))->bucket_head;
}

static size_t count_of(const struct dedup_table *t)
{
    return (size_t)(t->added - t->dropped);
}

void dedup_table_close(struct dedup_table *t)
{
    free(t->slots);
    *t = (struct dedup_table){ 0 };
}

size_t dedup_table_bytes(const struct dedup_table *t)
{
    return t->capacity * sizeof *t->slots;
}

const struct dedup_row *dedup_table_find(const struct dedup_table *t, struct dedup_digest digest,
                                         int64_t now_ms)
{
    if (t->capacity == 0) return NULL;
    for (uint64_t i = *bucket_of(t, digest); i > t->dropped; i = slot_of(t, i)->older) {
        const struct dedup_row *row = &slot_of(t, i)->row;
        if (memcmp(&row->digest, &digest, sizeof digest) == 0 &&
            dedup_is_in_window(row->append_ms, now_ms))
            return row;
    }
    return NULL;
}

void dedup_table_add(struct dedup_table *t, const struct dedup_row *row)
{
    ASSERT(count_of(t) < t->capacity);
    ASSERT(count_of(t) == 0 || slot_of(t, t->added)->row.offset < row->offset);
    uint64_t *bucket = bucket_of(t, row->digest);
    struct dedup_slot *slot = slot_of(t, ++t->added);
    slot->row = *row;
    slot->older = *bucket;
    *bucket = t->added;
}

static size_t capacity_for(size_t rows)
{
    size_t capacity = CAPACITY_MIN;
    while (capacity < rows) capacity *= 2;
    return capacity;
}

static void resize(struct dedup_table *t, size_t capacity)
{
    struct dedup_table old = *t;
    *t = (struct dedup_table){ calloc(capacity, sizeof *t->slots), .capacity = capacity };
    ASSERT(t->slots != NULL);
    for (uint64_t i = old.dropped + 1; i <= old.added; i++)
        dedup_table_add(t, &slot_of(&old, i)->row);
    free(old.slots);
}

bool dedup_table_reserve(struct dedup_table *t, size_t n, size_t spare_bytes)
{
    size_t rows = count_of(t) + n;
    if (rows > LIMIT_DEDUP_IDS) return false;
    if (rows <= t->capacity) return true;
    if ((capacity_for(rows) - t->capacity) * sizeof *t->slots > spare_bytes) return false;
    resize(t, capacity_for(rows));
    return true;
}

void dedup_table_expire(struct dedup_table *t, uint64_t log_start_offset, int64_t now_ms)
{
    for (; count_of(t) > 0; t->dropped++) {
        const struct dedup_row *oldest = &slot_of(t, t->dropped + 1)->row;
        if (oldest->offset >= log_start_offset && dedup_is_in_window(oldest->append_ms, now_ms))
            break;
    }
    if (count_of(t) == 0)
        dedup_table_close(t);
    else if (capacity_for(2 * count_of(t)) < t->capacity)
        resize(t, capacity_for(2 * count_of(t)));
}
