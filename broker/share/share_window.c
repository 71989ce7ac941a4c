#include "broker/share/share_window.h"

#include <stdlib.h>

#include "broker/share/share_array.h"
#include "common/base/assert.h"
#include "common/base/hash_table.h"

struct share_key {
    uint64_t hash;
    int64_t last_offset; /* of the newest unfinished record with this key */
    size_t records_n;
    UT_hash_handle hh;
};

#define PHASE(name) (1U << SHARE_##name)
static const unsigned next_phases[SHARE_PHASES] = {
    [SHARE_AVAILABLE] = PHASE(ACQUIRED) | PHASE(LEASED) | PHASE(WRITING),
    [SHARE_ACQUIRED] = PHASE(AVAILABLE) | PHASE(BACKING_OFF) | PHASE(WRITING),
    [SHARE_LEASED] = PHASE(AVAILABLE) | PHASE(WRITING),
    [SHARE_BACKING_OFF] = PHASE(AVAILABLE) | PHASE(WRITING),
    [SHARE_WRITING] = PHASE(AVAILABLE) | PHASE(BACKING_OFF) | PHASE(ARCHIVING) | PHASE(FINISHED),
    [SHARE_ARCHIVING] = PHASE(WRITING) | PHASE(FINISHED),
};

static void keys_free(struct share_window *w)
{
    struct share_key *key = w->keys;
    HASH_CLEAR(hh, w->keys);
    while (key != NULL) {
        struct share_key *next = key->hh.next;
        free(key);
        key = next;
    }
}

void share_window_close(struct share_window *w)
{
    *w->total_unfinished -= share_window_unfinished(w);
    ARRAY_FREE(&w->deleted_locks);
    keys_free(w);
    free(w->records);
}

/* ---- finding records ---- */

size_t share_window_search(const struct share_window *w, int64_t offset)
{
    size_t low = 0, high = w->n;
    while (low < high) {
        size_t middle = low + (high - low) / 2;
        if (w->records[middle].offset >= offset)
            high = middle;
        else
            low = middle + 1;
    }
    return low;
}

struct share_record *share_window_from(const struct share_window *w, int64_t offset)
{
    size_t i = share_window_search(w, offset);
    while (i < w->n && w->records[i].phase == SHARE_FINISHED) i++;
    return i < w->n ? &w->records[i] : NULL;
}

static struct share_record *record_at(const struct share_window *w, int64_t offset)
{
    size_t i = share_window_search(w, offset);
    ASSERT(i < w->n && w->records[i].offset == offset);
    return &w->records[i];
}

static bool is_ready(const struct share_record *r)
{
    return r->phase == SHARE_AVAILABLE && !share_record_is_blocked(r);
}

struct share_record *share_window_first_ready(struct share_window *w)
{
    if (w->ready_n == 0) return NULL;
    size_t i = share_window_search(w, w->ready_offset);
    while (i < w->n && !is_ready(&w->records[i])) i++;
    ASSERT(i < w->n);
    w->ready_offset = w->records[i].offset;
    return &w->records[i];
}

struct share_record *share_window_first_fresh(struct share_window *w)
{
    if (w->fresh_n == 0) return NULL;
    size_t i = share_window_search(w, w->fresh_offset);
    while (i < w->n && !w->records[i].is_fresh) i++;
    ASSERT(i < w->n);
    w->fresh_offset = w->records[i].offset;
    return &w->records[i];
}

struct share_record *share_window_fresh_after(struct share_window *w, struct share_record *r)
{
    while (++r < w->records + w->n)
        if (r->is_fresh) return r;
    return NULL;
}

struct share_record *share_window_retry_from(struct share_window *w, int64_t offset)
{
    if (w->ready_n == w->fresh_n) return NULL;
    int64_t first_offset = share_window_first_ready(w)->offset;
    size_t i = share_window_search(w, offset > first_offset ? offset : first_offset);
    while (i < w->n && (w->records[i].is_fresh || !is_ready(&w->records[i]))) i++;
    return i < w->n ? &w->records[i] : NULL;
}

bool share_window_has_fresh_below(const struct share_window *w, int64_t offset)
{
    if (w->fresh_n == 0) return false;
    size_t i = share_window_search(w, w->fresh_offset);
    while (i < w->n && w->records[i].offset < offset && !w->records[i].is_fresh) i++;
    return i < w->n && w->records[i].offset < offset;
}

struct share_record *share_window_find(const struct share_window *w, int64_t offset)
{
    size_t i = share_window_search(w, offset);
    bool is_found =
        i < w->n && w->records[i].offset == offset && w->records[i].phase != SHARE_FINISHED;
    return is_found ? &w->records[i] : NULL;
}

/* ---- counting ---- */

/* Every change of a record's phase or predecessor lies between uncount and count. */
static void uncount(struct share_window *w, struct share_record *r)
{
    w->counts[r->phase]--;
    if (!is_ready(r)) return;
    w->ready_n--;
    w->fresh_n -= r->is_fresh;
    r->is_fresh = false;
}

static void count(struct share_window *w, struct share_record *r)
{
    w->counts[r->phase]++;
    if (!is_ready(r)) return;
    if (w->ready_n++ == 0 || r->offset < w->ready_offset) w->ready_offset = r->offset;
    r->is_fresh = r->failed_deliveries == 0;
    if (!r->is_fresh) return;
    if (w->fresh_n++ == 0 || r->offset < w->fresh_offset) w->fresh_offset = r->offset;
}

/* ---- keys ---- */

static void set_previous(struct share_window *w, struct share_record *r, int64_t offset)
{
    uncount(w, r);
    r->previous_offset = offset;
    count(w, r);
}

static struct share_key *key_find(const struct share_window *w, uint64_t hash)
{
    struct share_key *key;
    HASH_FIND(hh, w->keys, &hash, sizeof hash, key);
    return key;
}

void share_window_link_key(struct share_window *w, struct share_record *r, uint64_t key_hash)
{
    ASSERT(r->offset >= w->keyed_offset && r->phase != SHARE_FINISHED);
    w->keyed_offset = r->offset + 1;
    r->key_hash = key_hash;
    if (key_hash == SHARE_NO_KEY) return;
    struct share_key *key = key_find(w, key_hash);
    if (key != NULL) {
        record_at(w, key->last_offset)->next_offset = r->offset;
        set_previous(w, r, key->last_offset);
    } else {
        key = calloc(1, sizeof *key);
        ASSERT(key != NULL);
        key->hash = key_hash;
        HASH_ADD(hh, w->keys, hash, sizeof key->hash, key);
    }
    key->last_offset = r->offset;
    key->records_n++;
}

static void unlink_key(struct share_window *w, const struct share_record *r)
{
    if (r->key_hash == SHARE_NO_KEY) return;
    struct share_key *key = key_find(w, r->key_hash);
    ASSERT(key != NULL);
    key->records_n--;
    if (r->previous_offset >= 0) record_at(w, r->previous_offset)->next_offset = r->next_offset;
    if (r->next_offset >= 0) {
        set_previous(w, record_at(w, r->next_offset), r->previous_offset);
        return;
    }
    key->last_offset = r->previous_offset;
    if (key->last_offset >= 0) return;
    HASH_DEL(w->keys, key);
    free(key);
}

void share_window_forget_keys(struct share_window *w)
{
    if (w->keyed_offset == 0) return;
    keys_free(w);
    w->keyed_offset = 0;
    for (size_t i = 0; i < w->n; i++) {
        w->records[i].key_hash = SHARE_NO_KEY;
        w->records[i].next_offset = -1;
        set_previous(w, &w->records[i], -1);
    }
}

size_t share_window_longest_key(const struct share_window *w, int64_t *last_offset)
{
    size_t longest = 0;
    for (const struct share_key *key = w->keys; key != NULL; key = key->hh.next) {
        if (key->records_n <= longest) continue;
        longest = key->records_n;
        *last_offset = key->last_offset;
    }
    return longest;
}

/* ---- changing records ---- */

static struct share_record record_new(int64_t offset, enum share_phase phase)
{
    return (struct share_record){
        .offset = offset, .previous_offset = -1, .next_offset = -1, .phase = phase
    };
}

struct share_record *share_window_append(struct share_window *w, int64_t offset)
{
    ASSERT(offset >= w->end_offset);
    if (w->n == w->capacity)
        w->records = share_array_fit(w->records, &w->capacity, w->n + 1, sizeof *w->records);
    struct share_record *r = &w->records[w->n++];
    *r = record_new(offset, SHARE_AVAILABLE);
    count(w, r);
    ++*w->total_unfinished;
    w->end_offset = offset + 1;
    return r;
}

struct share_record *share_window_append_retry(struct share_window *w, int64_t offset,
                                               int16_t failed_deliveries)
{
    struct share_record *r = share_window_append(w, offset);
    uncount(w, r);
    r->failed_deliveries = failed_deliveries;
    count(w, r);
    return r;
}

static void drop_finished(struct share_window *w)
{
    size_t kept = 0;
    for (size_t i = 0; i < w->n; i++)
        if (w->records[i].phase != SHARE_FINISHED) w->records[kept++] = w->records[i];
    w->n = kept;
    w->counts[SHARE_FINISHED] = 0;
}

void share_window_move(struct share_window *w, struct share_record *r, enum share_phase phase)
{
    ASSERT((next_phases[r->phase] & (1U << phase)) != 0);
    share_window_unmark_moving(w, r);
    uncount(w, r);
    r->phase = phase;
    count(w, r);
    if (phase != SHARE_FINISHED) return;
    --*w->total_unfinished;
    unlink_key(w, r);
}

void share_window_mark_moving(struct share_window *w, struct share_record *r)
{
    ASSERT(r->phase == SHARE_ARCHIVING && !r->is_moving);
    r->is_moving = true;
    w->moving_n++;
    ASSERT(w->moving_n <= w->counts[SHARE_ARCHIVING]);
}

void share_window_unmark_moving(struct share_window *w, struct share_record *r)
{
    if (r->is_moving) w->moving_n--;
    r->is_moving = false;
}

void share_window_tidy(struct share_window *w)
{
    if (w->counts[SHARE_FINISHED] <= w->n / 2) return;
    drop_finished(w);
    w->records = share_array_fit(w->records, &w->capacity, w->n, sizeof *w->records);
}
