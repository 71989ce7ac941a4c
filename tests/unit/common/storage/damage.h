/* damage -- logs that were closed whole, copies of them to be damaged, and what a reader gets then. */
#ifndef FLOTILLA_TESTS_STORAGE_DAMAGE_H
#define FLOTILLA_TESTS_STORAGE_DAMAGE_H

#include "tests/unit/common/storage/fixture.h"
#include "tests/unit/common/storage/flips.h"

#define FIRST FOLDER "/00000000000000000003"

/* A world with its own disk, which holds a copy of the other's data, and the same model. */
static inline struct world *copy_of(struct world *from)
{
    struct world *w = malloc(sizeof *w);
    world_init(w, 1, NULL);
    w->segment_bytes = from->segment_bytes;
    w->tail_bytes = from->tail_bytes;
    w->journal_bytes = from->journal_bytes;
    w->term = from->term;
    w->durable = from->durable;
    version_free(w->versions[0]);
    struct version *v = w->versions[0] = calloc(1, sizeof *v);
    for (; v->n < model(from)->n; v->n++) {
        v->at[v->n] = malloc(sizeof *v->at[0]);
        *v->at[v->n] = *model(from)->at[v->n];
        buf_ref(v->at[v->n]->piece.buf);
    }
    sim_disk_copy(w->s.disk, "data", from->s.disk, "data");
    return w;
}

/* Some segments, all sealed; configurations and internal batches among the entries; X in the middle. */
static inline struct world *sealed_world(uint64_t checkpoint_at)
{
    struct world *w = malloc(sizeof *w);
    world_init(w, 3, NULL);
    w->segment_bytes = 400;
    assert_int_equal(world_start(w), STATUS_OK);
    assert_true(world_promise(w));
    for (int i = 0; i < 9; i++) {
        append_records(w, 1 + (uint32_t)i % 3, 20);
        if (i == 4) append_internal(w, INTERNAL_CONFIGURATION, "next members");
        if (i == 6) append_internal(w, INTERNAL_BARRIER, "");
        if (i == 2) new_term(w);
    }
    settle(w);
    if (checkpoint_at != 0) {
        assert_true(write_state(w, 5));
        assert_int_equal(checkpoint(w, checkpoint_at, 0, "state-5"), STATUS_OK);
    }
    assert_true(world_promise(w));
    world_stop(w);
    return w;
}

struct walk {
    struct world *from;
    const char *suffix;
    void (*each)(struct world *from, const char *path, size_t position);
    size_t files;
};

static inline void walk_file(void *arg, const char *path, size_t n)
{
    struct walk *walk = arg;
    size_t length = strlen(path), suffix = strlen(walk->suffix);
    if (length < suffix || strcmp(path + length - suffix, walk->suffix) != 0) return;
    walk->files++;
    for (size_t i = 0; i < n; i++) walk->each(walk->from, path, i);
}

static inline size_t each_byte(struct world *from, const char *suffix,
                               void (*each)(struct world *from, const char *path, size_t position))
{
    struct walk walk = { from, suffix, each, 0 };
    for (flips.turn = 0; flips.turn < flip_turns(); flips.turn++) {
        walk.files = 0;
        sim_disk_walk(from->s.disk, walk_file, &walk);
    }
    flips_tell(suffix);
    return walk.files;
}

/* All of it, or FAULTY at the damage; in no case anything wrong, and the end is where it was. */
static inline enum status read_through(struct world *w)
{
    unsigned mask;
    struct rlog_facts facts;
    rlog_facts(w->log, &facts);
    assert_int_equal(facts.last_index, model_last(w));
    enum status s = read_all(w, &mask);
    assert_int_equal(mask, 1);
    assert_true(s == STATUS_OK || s == STATUS_FAULTY);
    return s;
}

static inline bool same_file(struct world *a, struct world *b, const char *path)
{
    size_t n, m;
    uint8_t *x = sim_disk_read(a->s.disk, path, &n), *y = sim_disk_read(b->s.disk, path, &m);
    bool same = x != NULL && y != NULL && n == m && memcmp(x, y, n) == 0;
    free(x);
    free(y);
    return same;
}

/* Bytes behind the end of a file, durable. */
static inline void lengthen(struct world *w, const char *path, const void *at, size_t n)
{
    size_t before;
    uint8_t *bytes = sim_disk_read(w->s.disk, path, &before);
    bytes = realloc(bytes, before + n);
    memcpy(bytes + before, at, n);
    sim_disk_put(w->s.disk, path, bytes, before + n);
    free(bytes);
}

#endif
