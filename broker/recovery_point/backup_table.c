/* Keeps the offsets that wait for their backup, and encodes the safe ones.
 *
 * The finished offsets of a share group wait behind a barrier of their own. An offset that is
 * unfinished again, as after a replay, leaves the backup at once. A restore ignores those beyond
 * the restored end, because new jobs get these offsets. */
#include "broker/recovery_point/backup_table.h"

#include <stdlib.h>

#include "common/base/assert.h"
#include "common/base/offset_set.h"
#include "common/remote/offsets_backup_file.h"

/* Of one file. A restore repeats the jobs that are left out. */
enum { FINISHED_BYTES_MAX = OFFSETS_BACKUP_BYTES_MAX / 8 };

struct backed_up_group {
    struct slice id;
    bool is_share;
    struct held_offset *offsets;
    UT_hash_handle hh;
};

static struct backed_up_group *group_of(struct backup_table *t, struct slice id, bool is_share)
{
    struct backed_up_group *g;
    HASH_FIND(hh, t->groups[is_share], id.at, id.n, g);
    if (g != NULL) return g;
    g = malloc(sizeof *g + id.n);
    ASSERT(g != NULL);
    if (id.n > 0) memcpy(g + 1, id.at, id.n);
    *g = (struct backed_up_group){ .id = slice_of(g + 1, id.n), .is_share = is_share };
    HASH_ADD_KEYPTR(hh, t->groups[is_share], g->id.at, g->id.n, g);
    return g;
}

/* NULL begins and ends. */
static struct backed_up_group *next_group(const struct backup_table *t,
                                          const struct backed_up_group *after)
{
    struct backed_up_group *g = after != NULL ? after->hh.next : t->groups[false];
    return g != NULL || (after != NULL && after->is_share) ? g : t->groups[true];
}

static void remove_group(struct backup_table *t, struct backed_up_group *take_g)
{
    HASH_DEL(t->groups[take_g->is_share], take_g);
    held_offsets_clear(&take_g->offsets);
    free(take_g);
}

void backup_table_close(struct backup_table *t)
{
    for (struct backed_up_group *g; (g = next_group(t, NULL)) != NULL;) remove_group(t, g);
    ARRAY_FREE(&t->ends);
}

static void summarize(struct backup_table *t)
{
    int64_t safe_ms = INT64_MAX;
    for (const struct backed_up_group *g = NULL; (g = next_group(t, g)) != NULL;)
        safe_ms = held_offsets_safe_ms(g->offsets, safe_ms);
    t->is_waiting = safe_ms != INT64_MAX;
    t->safe_ms = safe_ms < t->captured_ms ? safe_ms : t->captured_ms;
}

static void set_ends(struct backup_table *t, struct uploaded_end_array ends)
{
    t->ends.n = 0;
    for (uint32_t i = 0; i < ends.n; i++) ARRAY_APPEND(&t->ends, ends.at[i]);
}

static void load_offset(struct backed_up_group *g, const struct offsets_backup_offset *o,
                        int64_t at_ms)
{
    struct barrier_observation safe = { o->deleted_ms != 0 ? BARRIER_DELETED : o->offset,
                                        o->metadata, at_ms, at_ms };
    if (o->offset < 0) return;
    struct held_offset *h =
        held_offsets_observe(&g->offsets, (struct offset_key){ o->topic_id, o->partition }, safe,
                             safe);
    h->stored_offset = o->offset;
    h->deleted_wall_ms = o->deleted_ms;
    const struct barrier_observation finished = { o->offset, o->finished, at_ms, at_ms };
    if (g->is_share) held_offset_observe_finished(h, finished, finished);
}

int64_t backup_table_load(struct backup_table *t, const struct buf *file, int64_t assumed_ms,
                          int64_t boot_wall_ms)
{
    struct arena arena;
    struct offsets_backup stored = { .groups.n = 0 };
    arena_init(&arena, SIZE_MAX); /* in proportion to the file */
    bool is_valid = file == NULL || offsets_backup_file_decode(buf_slice(file), &arena, &stored);
    ASSERT(is_valid);
    backup_table_close(t);
    t->as_of_wall_ms = stored.as_of_ms;
    t->forgotten_wall_ms = stored.forgotten_ms;
    bool is_older = stored.as_of_ms > 0 && stored.as_of_ms < boot_wall_ms + assumed_ms;
    t->captured_ms = is_older ? stored.as_of_ms - boot_wall_ms : assumed_ms;
    for (uint32_t i = 0; i < stored.groups.n; i++)
        for (uint32_t k = 0; k < stored.groups.at[i].offsets.n; k++)
            load_offset(group_of(t, stored.groups.at[i].group_id, stored.groups.at[i].is_share),
                        &stored.groups.at[i].offsets.at[k], t->captured_ms);
    set_ends(t, stored.uploaded_ends);
    summarize(t);
    arena_close(&arena);
    return t->captured_ms;
}

void backup_table_observe(struct backup_table *t, struct backup_key key,
                          struct barrier_observation seen)
{
    const struct barrier_observation start = { .offset = 0, .asked_ms = t->captured_ms };
    struct backed_up_group *g = group_of(t, key.group_id, key.is_share);
    if (seen.offset == BARRIER_DELETED) seen.offset--;
    struct held_offset *h = held_offsets_find(g->offsets, key.partition);
    if (seen.offset < 0 && h != NULL) return;
    if (seen.offset < 0) seen = start;
    /* A group that returns after its deletion has finished nothing yet. */
    if (h != NULL && h->barrier.safe.offset == BARRIER_DELETED) h->has_finished = false;
    struct barrier_observation position = seen;
    if (key.is_share) position.metadata = SLICE_NULL;
    h = held_offsets_observe(&g->offsets, key.partition, start, position);
    if (key.is_share) held_offset_observe_finished(h, start, seen);
}

void backup_table_end_capture(struct backup_table *t, int64_t asked_ms, int64_t now_ms)
{
    const struct barrier_observation deletion = { BARRIER_DELETED, SLICE_NULL, asked_ms, now_ms };
    for (struct backed_up_group *g = NULL; !t->is_partial && (g = next_group(t, g)) != NULL;)
        for (struct held_offset *h = g->offsets; h != NULL; h = h->hh.next)
            if (h->barrier.latest.confirmed_ms < asked_ms) barrier_observe(&h->barrier, deletion);
    if (!t->is_partial) t->captured_ms = asked_ms;
    summarize(t);
}

void backup_table_await_latest(struct backup_table *t)
{
    for (struct backed_up_group *g = NULL; (g = next_group(t, g)) != NULL;) {
        for (struct held_offset *h = g->offsets; h != NULL; h = h->hh.next) {
            barrier_await_latest(&h->barrier);
            barrier_await_latest(&h->finished);
        }
    }
}

bool backup_table_open(struct backup_table *t, int64_t uploaded_until_ms,
                       struct uploaded_end_array ends)
{
    bool has_moved = false;
    for (struct backed_up_group *g = NULL; (g = next_group(t, g)) != NULL;)
        has_moved |= held_offsets_open(g->offsets, uploaded_until_ms);
    if (has_moved) set_ends(t, ends);
    summarize(t);
    return has_moved;
}

static int newest_first(const void *left, const void *right)
{
    const int64_t *a = left, *b = right;
    return (*a < *b) - (*a > *b);
}

/* Dates the new deletions, and returns the time up to which deletions are forgotten. */
static int64_t date_deletions(struct backup_table *t, int64_t wall_ms)
{
    ARRAY_OF(int64_t) times = { 0 };
    int64_t expired_ms = wall_ms - DELETED_OFFSETS_DAYS * INT64_C(86400000);
    for (struct backed_up_group *g = NULL; (g = next_group(t, g)) != NULL;) {
        for (struct held_offset *h = g->offsets; h != NULL; h = h->hh.next) {
            if (h->barrier.safe.offset != BARRIER_DELETED) continue;
            if (h->deleted_wall_ms == 0) h->deleted_wall_ms = wall_ms;
            if (h->deleted_wall_ms > expired_ms) ARRAY_APPEND(&times, h->deleted_wall_ms);
        }
    }
    if (times.n > DELETED_OFFSETS_MAX) {
        qsort(times.at, times.n, sizeof *times.at, newest_first);
        expired_ms = times.at[DELETED_OFFSETS_MAX];
    }
    ARRAY_FREE(&times);
    return expired_ms;
}

/* A replay need not lower the number of finished offsets, because workers finish others meanwhile. It is a
 * rewind all the same, so an offset counts only if it is still finished. */
static struct slice safe_finished(const struct held_offset *h, size_t bytes_max, struct arena *a)
{
    uint64_t start = (uint64_t)h->stored_offset;
    struct offset_set safe = offset_set_decode(barrier_metadata(&h->finished.safe));
    struct offset_set latest = offset_set_decode(barrier_metadata(&h->finished.latest));
    uint64_t end = offset_set_end(&safe);
    struct offset_set unfinished = offset_set_complement(&safe, start, end);
    struct offset_set unfinished_now =
        offset_set_complement(&latest, (uint64_t)h->barrier.latest.offset, end);
    offset_set_add_all(&unfinished, &unfinished_now);
    struct offset_set finished = offset_set_complement(&unfinished, start, end);
    struct buf *bytes = offset_set_encode(&finished, UINT64_MAX, bytes_max);
    struct slice encoded = bytes != NULL ? arena_slice(a, buf_slice(bytes)) : slice_of("", 0);
    buf_unref(bytes);
    offset_set_close(&finished);
    offset_set_close(&unfinished_now);
    offset_set_close(&unfinished);
    offset_set_close(&latest);
    offset_set_close(&safe);
    return encoded;
}

static struct offsets_backup_group encode_group(struct backup_table *t, struct backed_up_group *g,
                                                int64_t expired_ms, size_t *finished_bytes_left,
                                                struct arena *a)
{
    struct offsets_backup_group out = { .group_id = g->id, .is_share = g->is_share };
    struct held_offset *h, *next;
    out.offsets.at = arena_array(a, HASH_COUNT(g->offsets), sizeof *out.offsets.at);
    HASH_ITER(hh, g->offsets, h, next)
    {
        const struct barrier *b = &h->barrier;
        if (h->deleted_wall_ms != 0 && h->deleted_wall_ms <= expired_ms) {
            if (h->deleted_wall_ms > t->forgotten_wall_ms)
                t->forgotten_wall_ms = h->deleted_wall_ms;
            held_offsets_remove(&g->offsets, h);
            continue;
        }
        if (h->deleted_wall_ms == 0) h->stored_offset = b->safe.offset;
        struct slice finished = safe_finished(h, *finished_bytes_left, a);
        *finished_bytes_left -= finished.n;
        bool has_later =
            t->as_of_wall_ms != 0 && barrier_is_waiting(b) && b->latest.offset != BARRIER_DELETED;
        out.offsets.at[out.offsets.n++] =
            (struct offsets_backup_offset){ h->key.topic_id,
                                            h->key.partition,
                                            h->stored_offset,
                                            barrier_metadata(&b->safe),
                                            .latest_offset = has_later ? b->latest.offset : -1,
                                            .deleted_ms = h->deleted_wall_ms,
                                            .finished = finished };
    }
    return out;
}

struct buf *backup_table_encode(struct backup_table *t, int64_t wall_ms)
{
    struct arena arena;
    struct offsets_backup out = { .as_of_ms = t->as_of_wall_ms };
    int64_t expired_ms = date_deletions(t, wall_ms);
    size_t finished_bytes_left = FINISHED_BYTES_MAX;
    arena_init(&arena, SIZE_MAX); /* in proportion to the table */
    out.groups.at = arena_array(&arena, HASH_COUNT(t->groups[false]) + HASH_COUNT(t->groups[true]),
                                sizeof *out.groups.at);
    for (struct backed_up_group *g = next_group(t, NULL), *next; g != NULL; g = next) {
        next = next_group(t, g);
        out.groups.at[out.groups.n] = encode_group(t, g, expired_ms, &finished_bytes_left, &arena);
        out.groups.n += g->offsets != NULL;
        if (g->offsets == NULL) remove_group(t, g);
    }
    out.forgotten_ms = t->forgotten_wall_ms;
    if (out.groups.n > 0)
        out.uploaded_ends =
            (struct uploaded_end_array){ .at = t->ends.at, .n = (uint32_t)t->ends.n };
    struct buf *file = offsets_backup_file_encode(&out);
    arena_close(&arena);
    return file;
}
