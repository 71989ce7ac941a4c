/* An entry and a snapshot have one layout: the format as uint8, the rest of the section as bytes (empty in
 * an entry), and then groups until the end. A group has its id as a string, and an array of pairs of an
 * offset and a hash, both of 64 bits. */
#include "broker/share/share_keys.h"

#include "broker/partition/partition_dedup.h"
#include "broker/share/share_impl.h"
#include "common/base/array.h"
#include "common/base/feature_level.h"

enum { KEYS_FORMAT = 192, ROW_BYTES = 16, WRITE_DELAY_MS = 1000 };
static_assert((size_t)SHARE_UNFINISHED_MAX * ROW_BYTES < LIMIT_COMMAND_BYTES / 2, "a window fits");

struct key_row {
    int64_t offset;
    uint64_t hash;
};

struct share_group_keys {
    struct slice group_id;
    ARRAY_OF(struct key_row) rows; /* ascending */
    UT_hash_handle hh;
};

static struct share_group_keys *group_find(const struct share_keys *k, struct slice group_id)
{
    struct share_group_keys *g;
    HASH_FIND(hh, k->groups, group_id.at, group_id.n, g);
    return g;
}

static struct share_group_keys *group_attach(struct share_keys *k, struct slice group_id)
{
    struct share_group_keys *g = group_find(k, group_id);
    if (g != NULL) return g;
    g = calloc(1, sizeof *g + group_id.n);
    ASSERT(g != NULL);
    g->group_id = slice_of(memcpy(g + 1, group_id.at, group_id.n), group_id.n);
    HASH_ADD_KEYPTR(hh, k->groups, g->group_id.at, g->group_id.n, g);
    return g;
}

void share_keys_forget(struct share_keys *k, struct slice group_id)
{
    struct share_group_keys *g = group_find(k, group_id);
    if (g == NULL) return;
    HASH_DEL(k->groups, g);
    ARRAY_FREE(&g->rows);
    free(g);
}

void share_keys_close(struct share_keys *k)
{
    while (k->groups != NULL) share_keys_forget(k, k->groups->group_id);
}

static int by_offset(const void *left, const void *right)
{
    const struct key_row *a = left, *b = right;
    return (a->offset > b->offset) - (a->offset < b->offset);
}

static const struct key_row *row_find(const struct share_group_keys *g, int64_t offset)
{
    if (g == NULL || g->rows.n == 0) return NULL;
    return bsearch(&(struct key_row){ .offset = offset }, g->rows.at, g->rows.n, sizeof *g->rows.at,
                   by_offset);
}

bool share_keys_find(const struct share_delivery *d, int64_t offset, uint64_t *key_hash)
{
    const struct dedup_table *ids = partition_dedup_table(d->owner->partition);
    const struct dedup_row *id = ids != NULL ? dedup_table_at(ids, (uint64_t)offset) : NULL;
    const struct key_row *row =
        id == NULL ? row_find(group_find(&d->owner->keys, d->state->group_id), offset) : NULL;
    if (id == NULL && row == NULL) return false;
    *key_hash = id != NULL ? id->key_hash : row->hash;
    return true;
}

/* ---- the format ---- */

bool share_keys_has_format(struct slice bytes)
{
    return bytes.n > 0 && bytes.at[0] == KEYS_FORMAT;
}

/* Encodes the groups from `first` on. */
static struct buf *encode(const struct share_group_keys *first, struct slice rest)
{
    struct writer w;
    writer_init(&w, NULL);
    write_uint8(&w, KEYS_FORMAT);
    write_bytes(&w, WIRE_CLASSIC, rest);
    for (const struct share_group_keys *g = first; g != NULL; g = g->hh.next) {
        write_string(&w, WIRE_CLASSIC, g->group_id);
        write_count(&w, WIRE_CLASSIC, (uint32_t)g->rows.n);
        for (size_t i = 0; i < g->rows.n; i++) {
            write_int64(&w, g->rows.at[i].offset);
            write_uint64(&w, g->rows.at[i].hash);
        }
    }
    struct buf *bytes = writer_finish_buf(&w);
    ASSERT(bytes != NULL);
    return bytes;
}

/* Returns the group to which it has added rows, or NULL after a failure. */
static struct share_group_keys *read_group(struct share_keys *k, struct reader *r)
{
    struct slice group_id = read_string(r, WIRE_CLASSIC);
    uint32_t n = read_count(r, WIRE_CLASSIC, ROW_BYTES);
    if (n == 0 || group_id.n == 0) reader_fail(r, STATUS_MALFORMED);
    if (!reader_ok(r)) return NULL;
    struct share_group_keys *g = group_attach(k, group_id);
    for (; n > 0; n--) {
        int64_t offset = read_int64(r);
        ARRAY_APPEND(&g->rows, (struct key_row){ offset, read_uint64(r) });
    }
    qsort(g->rows.at, g->rows.n, sizeof *g->rows.at, by_offset); /* a replay adds lower offsets */
    return g;
}

static struct slice read_head(struct reader *r)
{
    (void)read_uint8(r);
    return read_bytes(r, WIRE_CLASSIC);
}

struct buf *share_keys_save(const struct share_keys *k, struct buf *take_rest)
{
    if (k->groups == NULL) return take_rest;
    struct buf *all =
        encode(k->groups, take_rest != NULL ? buf_slice(take_rest) : slice_of_text(""));
    buf_unref(take_rest);
    return all;
}

enum status share_keys_load(struct share_keys *k, struct slice bytes, struct slice *rest)
{
    struct reader r = reader_of(bytes);
    *rest = read_head(&r);
    while (reader_ok(&r) && reader_left(&r) > 0) (void)read_group(k, &r);
    return reader_done(&r) == STATUS_OK ? STATUS_OK : STATUS_MALFORMED;
}

/* ---- step 1 ---- */

static enum status propose_missing(const struct share_delivery *d)
{
    const struct share_group_keys *known = group_find(&d->owner->keys, d->state->group_id);
    struct share_group_keys missing = { .group_id = d->state->group_id };
    const struct share_window *w = &d->window;
    for (size_t i = 0; i < w->n && w->records[i].offset < w->keyed_offset; i++) {
        const struct share_record *r = &w->records[i];
        if (r->phase != SHARE_FINISHED && row_find(known, r->offset) == NULL &&
            missing.rows.n < SHARE_UNFINISHED_MAX)
            ARRAY_APPEND(&missing.rows, (struct key_row){ r->offset, r->key_hash });
    }
    if (missing.rows.n == 0) return STATUS_OK;
    struct buf *payload = encode(&missing, slice_of_text(""));
    struct proposal proposal = { .cb = NULL };
    enum status s =
        partition_propose(d->owner->partition, EXTENSION_SHARE, buf_slice(payload), &proposal);
    if (s == STATUS_OK) proposal_forget(&proposal);
    buf_unref(payload);
    ARRAY_FREE(&missing.rows);
    return s;
}

static void on_timer(struct env_timer *t)
{
    struct share_partition *sp = CONTAINER_OF(t, struct share_partition, keys.timer);
    for (const struct share_delivery *d = sp->deliveries; d != NULL; d = d->hh.next)
        if (propose_missing(d) == STATUS_BUSY) share_keys_note_linked(sp);
}

void share_keys_note_linked(struct share_partition *sp)
{
    if (!env_timer_is_running(&sp->keys.timer) &&
        cluster_feature_level(sp->service->opts.cluster) >= FEATURE_LEVEL_8)
        env_timer_start(sp->service->opts.env, &sp->keys.timer, WRITE_DELAY_MS, on_timer);
}

/* ---- step 2 ---- */

static void drop_finished(struct share_partition *sp, struct share_group_keys *g)
{
    const struct share_group_state *state = share_state_find(&sp->state, g->group_id);
    size_t kept = 0;
    for (size_t i = 0; state != NULL && i < g->rows.n; i++) {
        struct key_row row = g->rows.at[i];
        bool is_repeated = kept > 0 && g->rows.at[kept - 1].offset == row.offset;
        bool is_finished =
            row.offset < state->frontier && share_group_range_at(state, row.offset) == NULL;
        if (!is_repeated && !is_finished) g->rows.at[kept++] = row;
    }
    g->rows.n = kept;
    if (kept == 0) share_keys_forget(&sp->keys, g->group_id);
}

enum status share_keys_apply(struct share_partition *sp, struct slice payload)
{
    struct reader r = reader_of(payload);
    (void)read_head(&r);
    struct share_group_keys *g = read_group(&sp->keys, &r);
    if (g != NULL) drop_finished(sp, g);
    return reader_done(&r);
}
