#include "tests/sim/env/env_sim_disk.h"

#include <stdlib.h>
#include <string.h>

#include "tests/sim/env/env_sim_private.h"

enum { ZEROS_BYTES = 64 << 10 };

struct sim_disk_opts sim_disk_opts_default(void)
{
    return (struct sim_disk_opts){
        .size_bytes = (uint64_t)64 << 30,
        .kind = ENV_FS_EXT4,
        .syncfs_reports_errors = true,
        .loss = SIM_LOSS_RANDOM,
        .loss_of_entries = SIM_ENTRIES_PREFIX,
        .garbage_percent = 10,
        .read_us = { 5, 60 },
        .write_us = { 5, 60 },
        .sync_us = { 200, 3000 },
        .syncfs_us = { 500, 6000 },
        .entry_us = { 5, 60 },
    };
}

struct sim_disk *sim_disk_new(struct sim *sim, const struct sim_disk_opts *opts)
{
    struct sim_disk *d = sim_alloc(sizeof *d);
    d->sim = sim;
    d->opts = opts != NULL ? *opts : sim_disk_opts_default();
    list_init(&d->node);
    list_init(&d->journal);
    list_init(&d->faults);
    d->root = sim_inode_new(d, true);
    list_push_back(&sim->disks, &d->node);
    return d;
}

struct sim_disk_opts *sim_disk_options(struct sim_disk *d)
{
    return &d->opts;
}

static void entry_change_free(struct sim_entry_change *c)
{
    struct sim_inode *held[] = { c->from_folder, c->to_folder, c->inode };
    for (size_t i = 0; i < sizeof held / sizeof held[0]; i++)
        if (held[i] != NULL) sim_inode_unref(held[i]);
    free(c->from_name);
    free(c->to_name);
    free(c);
}

void sim_disk_free(struct sim_disk *d)
{
    sim_disk_free_faults(d);
    for (struct list *it; (it = list_pop_front(&d->journal)) != NULL;)
        entry_change_free(LIST_ENTRY(it, struct sim_entry_change, node));
    sim_inode_unref(d->root);
    ASSERT(d->used_bytes == 0); /* every inode is gone */
    free(d);
}

/* ---- images ---- */

static const uint8_t zeros[ZEROS_BYTES];

/* Whether there are many, and nothing but zeros: each byte is the one before it, the first is zero. */
static bool are_zeros(const uint8_t *at, size_t n)
{
    if (n < SIM_PAGE || n > sizeof zeros) return false;
    return at == zeros || (at[0] == 0 && memcmp(at, at + 1, n - 1) == 0);
}

static void image_grow(struct sim_image *m, size_t n)
{
    size_t capacity =
        m->capacity < 64 ? 64 : m->capacity; /* a large cluster has millions of files */
    while (capacity < n) capacity *= 2;
    uint8_t *at = sim_alloc(capacity);
    if (m->touched > 0) memcpy(at, m->at, m->touched);
    free(m->at);
    m->at = at;
    m->capacity = capacity;
}

void sim_image_resize(struct sim_image *m, size_t n)
{
    if (n > m->capacity) image_grow(m, n);
    size_t old_end = n < m->touched ? n : m->touched; /* of what stood there before a cut */
    if (old_end > m->n) memset(m->at + m->n, 0, old_end - m->n);
    m->n = n;
}

uint8_t *sim_image_touch(struct sim_image *m, uint64_t position, size_t n)
{
    ASSERT(position + n <= m->n);
    if (m->touched < position + n) m->touched = position + n;
    return m->at + position;
}

void sim_image_put(struct sim_image *m, uint64_t position, const void *at, size_t n)
{
    if (n == 0) return;
    if (m->n < position + n) sim_image_resize(m, position + n);
    if (position < m->touched || !are_zeros(at, n)) memcpy(sim_image_touch(m, position, n), at, n);
}

void sim_image_patch(struct sim_image *to, const struct sim_image *from, uint64_t position,
                     size_t n)
{
    if (position >= from->n) return;
    if (n > from->n - position) n = from->n - position;
    bool is_zero = position >= from->touched && n <= sizeof zeros;
    sim_image_put(to, position, is_zero ? zeros : from->at + position, n);
}

void sim_image_assign(struct sim_image *to, const struct sim_image *from)
{
    sim_image_resize(to, 0);
    sim_image_patch(to, from, 0, from->n);
}

/* ---- inodes ---- */

static uint64_t blocks_of(size_t n)
{
    return ((uint64_t)n + SIM_PAGE - 1) / SIM_PAGE * SIM_PAGE;
}

struct sim_inode *sim_inode_new(struct sim_disk *d, bool is_folder)
{
    struct sim_inode *i = sim_alloc(sizeof *i);
    i->disk = d;
    i->refs = 1;
    i->is_folder = is_folder;
    i->cached_entries.is_cached = true;
    list_init(&i->changes);
    return i;
}

struct sim_inode *sim_inode_ref(struct sim_inode *i)
{
    i->refs++;
    return i;
}

void sim_inode_hold(struct sim_inode *i)
{
    if (i->holders++ == 0) i->disk->used_bytes += blocks_of(i->cached.n);
}

void sim_inode_release(struct sim_inode *i)
{
    ASSERT(i->holders > 0);
    if (--i->holders == 0) i->disk->used_bytes -= blocks_of(i->cached.n);
}

static void changes_forget(struct sim_inode *i)
{
    for (struct list *it; (it = list_pop_front(&i->changes)) != NULL;)
        free(LIST_ENTRY(it, struct sim_change, node));
}

static void clean_forget(struct sim_inode *i)
{
    if (i->clean == NULL) return;
    free(i->clean->at);
    free(i->clean);
    i->clean = NULL;
}

static void cached_resize(struct sim_inode *i, size_t n)
{
    uint64_t before = blocks_of(i->cached.n);
    sim_image_resize(&i->cached, n);
    if (i->holders > 0) i->disk->used_bytes += blocks_of(i->cached.n) - before;
}

void sim_inode_unref(struct sim_inode *i)
{
    ASSERT(i->refs > 0);
    if (--i->refs > 0) return;
    sim_entries_clear(&i->cached_entries);
    sim_entries_clear(&i->durable_entries);
    changes_forget(i);
    clean_forget(i);
    ASSERT(i->holders == 0);
    free(i->cached.at);
    free(i->durable.at);
    free(i->broken);
    free(i);
}

static void change_add(struct sim_inode *i, enum sim_change_kind kind, uint64_t position,
                       const void *at, size_t n)
{
    bool is_shared = n > 0 && are_zeros(at, n);
    struct sim_change *c = sim_alloc(sizeof *c + (is_shared ? 0 : n));
    c->kind = kind;
    c->position = position;
    c->n = n;
    c->bytes = is_shared ? zeros : c->own;
    if (n > 0 && !is_shared) memcpy(c->own, at, n);
    list_init(&c->node);
    list_push_back(&i->changes, &c->node);
}

void sim_inode_write(struct sim_inode *i, uint64_t position, const void *at, size_t n)
{
    if (n == 0) return;
    if (are_zeros(at, n)) at = zeros;
    if (i->cached.n < position + n) cached_resize(i, position + n);
    sim_image_put(&i->cached, position, at, n);
    change_add(i, SIM_CHANGE_WRITE, position, at, n);
}

void sim_inode_resize(struct sim_inode *i, uint64_t size_bytes)
{
    if (size_bytes == i->cached.n) return;
    cached_resize(i, size_bytes);
    change_add(i, SIM_CHANGE_SIZE, size_bytes, NULL, 0);
}

static void shrink(struct sim_image *m, size_t n)
{
    if (m->n > n) sim_image_resize(m, n);
}

/* What was cut off is gone even where the file grew again later. */
static void apply_shrinks(struct sim_image *m, const struct list *changes)
{
    LIST_FOR_EACH(it, changes)
    {
        const struct sim_change *c = LIST_ENTRY(it, struct sim_change, node);
        if (c->kind == SIM_CHANGE_SIZE) shrink(m, c->position);
    }
}

/* Pages, not bytes, are written back: a neighbour that an earlier failed sync lost goes along. */
static void apply_pages(struct sim_image *m, const struct sim_inode *i)
{
    LIST_FOR_EACH(it, &i->changes)
    {
        const struct sim_change *c = LIST_ENTRY(it, struct sim_change, node);
        uint64_t from = c->position / SIM_PAGE * SIM_PAGE;
        if (c->kind == SIM_CHANGE_WRITE)
            sim_image_patch(m, &i->cached, from, blocks_of(c->position + c->n) - from);
    }
}

static void apply_all(struct sim_image *m, const struct sim_inode *i)
{
    apply_shrinks(m, &i->changes);
    apply_pages(m, i);
    sim_image_resize(m, i->cached.n);
}

void sim_inode_sync(struct sim_inode *i)
{
    sim_broken_synced(i);
    apply_all(&i->durable, i);
    if (i->clean != NULL) apply_all(i->clean, i);
    changes_forget(i);
}

/* Of the dirty pages of one change some reach the disk. */
static void apply_some_pages(struct sim_inode *i, const struct sim_change *c, struct rng *dice)
{
    uint64_t end = c->position + c->n;
    for (uint64_t page = c->position / SIM_PAGE * SIM_PAGE; page < end; page += SIM_PAGE)
        if (rng_below(dice, 2) == 0) sim_image_patch(&i->durable, &i->cached, page, SIM_PAGE);
}

void sim_inode_sync_failed(struct sim_inode *i, enum sim_kept kept, struct rng *dice)
{
    if (kept == SIM_KEPT_ALL) {
        sim_inode_sync(i);
        return;
    }
    sim_broken_lost(i);
    bool grows = kept == SIM_KEPT_SOME && rng_below(dice, 2) == 0;
    size_t size_before = i->durable.n;
    apply_shrinks(&i->durable, &i->changes);
    if (kept == SIM_KEPT_SOME) LIST_FOR_EACH(it, &i->changes)
        {
            const struct sim_change *c = LIST_ENTRY(it, struct sim_change, node);
            if (c->kind == SIM_CHANGE_WRITE) apply_some_pages(i, c, dice);
        }
    if (!grows) shrink(&i->durable, size_before < i->cached.n ? size_before : i->cached.n);
    if (i->clean == NULL) i->clean = sim_alloc(sizeof *i->clean);
    sim_image_assign(i->clean, &i->cached);
    changes_forget(i);
}

/* ---- a power loss ---- */

/* The replay of what was unsynced: after each change the kernel may have written back the sectors
 * it touched, as they were then, and may have committed the size. */
struct replay {
    struct sim_image now;  /* the cache after the changes so far */
    struct sim_image disk; /* what was written back, whether the size covers it or not */
    size_t disk_size;
    uint32_t *written_back; /* per sector: the change after which it last was; 0 = not */
    size_t sectors;
    uint32_t change;
    struct {
        size_t size;
        uint32_t change;
    } *cuts; /* shrinks that no commit of the size made durable yet */
    size_t cuts_n;
    uint32_t keep_percent;
    struct rng *dice;
    const struct sim_disk_opts *opts;
};

static bool replay_keeps(const struct replay *r)
{
    if (r->opts->loss == SIM_LOSS_CHOSEN) return r->opts->keeps(r->opts->keeps_arg);
    return rng_below(r->dice, 100) < r->keep_percent;
}

/* The journal is in order: with a size every earlier cut is durable, and what lay behind a cut is
 * zero unless it was written back since. */
static void replay_commit_size(struct replay *r)
{
    for (size_t i = 0; i < r->cuts_n; i++) {
        size_t cut = r->cuts[i].size;
        for (size_t s = cut / SIM_SECTOR; s * SIM_SECTOR < r->disk.n; s++) {
            size_t from = s * SIM_SECTOR < cut ? cut : s * SIM_SECTOR;
            size_t to = (s + 1) * SIM_SECTOR < r->disk.n ? (s + 1) * SIM_SECTOR : r->disk.n;
            if (r->written_back[s] < r->cuts[i].change && from < to)
                memset(sim_image_touch(&r->disk, from, to - from), 0, to - from);
        }
    }
    r->cuts_n = 0;
    r->disk_size = r->now.n;
}

static void replay_write(struct replay *r, const struct sim_change *c)
{
    bool grows = c->position + c->n > r->now.n;
    sim_image_put(&r->now, c->position, c->bytes, c->n);
    size_t end = c->position + c->n;
    for (size_t s = c->position / SIM_SECTOR; s * SIM_SECTOR < end; s++)
        if (replay_keeps(r)) {
            sim_image_patch(&r->disk, &r->now, s * SIM_SECTOR, SIM_SECTOR);
            r->written_back[s] = r->change;
        }
    if (grows && replay_keeps(r)) replay_commit_size(r);
}

static void replay_size(struct replay *r, const struct sim_change *c)
{
    if (c->position < r->now.n) {
        r->cuts[r->cuts_n].size = c->position;
        r->cuts[r->cuts_n++].change = r->change;
    }
    sim_image_resize(&r->now, c->position);
    if (replay_keeps(r)) replay_commit_size(r);
}

/* Blocks that a size covers and that nobody wrote: zeros already; some file systems show what
 * somebody else once had there. */
static void replay_garbage(struct replay *r, size_t durable_before, uint32_t percent)
{
    size_t s = (durable_before + SIM_SECTOR - 1) / SIM_SECTOR;
    for (; s * SIM_SECTOR < r->disk.n; s++) {
        if (r->written_back[s] != 0 || !sim_chance(r->dice, percent, 100)) continue;
        for (size_t i = s * SIM_SECTOR; i < (s + 1) * SIM_SECTOR && i < r->disk.n; i++)
            *sim_image_touch(&r->disk, i, 1) = (uint8_t)rng_next(r->dice);
    }
}

static void replay_init(struct replay *r, struct sim_inode *i, struct rng *dice)
{
    static const uint32_t percents[] = { 0, 25, 50, 75, 100 };
    *r = (struct replay){ .dice = dice, .disk_size = i->durable.n, .opts = &i->disk->opts };
    r->keep_percent = percents[rng_below(dice, 5)];
    sim_image_assign(&r->now, i->clean != NULL ? i->clean : &i->durable);
    sim_image_assign(&r->disk, &i->durable);
    size_t size_max = r->now.n > r->disk.n ? r->now.n : r->disk.n;
    size_t changes = 0;
    LIST_FOR_EACH(it, &i->changes)
    {
        const struct sim_change *c = LIST_ENTRY(it, struct sim_change, node);
        changes++;
        if (c->position + c->n > size_max) size_max = c->position + c->n;
    }
    r->sectors = size_max / SIM_SECTOR + 1;
    r->written_back = sim_alloc(r->sectors * sizeof *r->written_back);
    r->cuts = sim_alloc(changes * sizeof *r->cuts);
}

static void lose_by_dice(struct sim_inode *i, struct rng *dice)
{
    struct replay r;
    size_t durable_before = i->durable.n;
    replay_init(&r, i, dice);
    LIST_FOR_EACH(it, &i->changes)
    {
        const struct sim_change *c = LIST_ENTRY(it, struct sim_change, node);
        r.change++;
        if (c->kind == SIM_CHANGE_WRITE)
            replay_write(&r, c);
        else
            replay_size(&r, c);
    }
    sim_image_resize(&r.disk, r.disk_size);
    replay_garbage(&r, durable_before, i->disk->opts.garbage_percent);
    sim_image_assign(&i->durable, &r.disk);
    free(r.now.at);
    free(r.disk.at);
    free(r.written_back);
    free(r.cuts);
}

void sim_inode_lose(struct sim_inode *i, enum sim_loss_mood mood, struct rng *dice)
{
    if (list_is_empty(&i->changes) && i->clean == NULL) return;
    switch (mood) {
    case SIM_MOOD_DICE: lose_by_dice(i, dice); break;
    case SIM_MOOD_ALL: break;
    case SIM_MOOD_NONE: sim_inode_sync(i); break;
    case SIM_MOOD_DATA:
        apply_shrinks(&i->durable, &i->changes);
        sim_image_resize(&i->durable, i->cached.n);
        break;
    }
    sim_broken_lost(i);
    changes_forget(i);
    clean_forget(i);
    cached_resize(i, i->durable.n);
    sim_image_assign(&i->cached, &i->durable);
}

static enum sim_loss_mood mood_of(const struct sim_disk *d, struct rng *dice)
{
    switch (d->opts.loss) {
    case SIM_LOSS_DICE:
    case SIM_LOSS_CHOSEN: return SIM_MOOD_DICE;
    case SIM_LOSS_ALL: return SIM_MOOD_ALL;
    case SIM_LOSS_NONE: return SIM_MOOD_NONE;
    case SIM_LOSS_DATA: return SIM_MOOD_DATA;
    case SIM_LOSS_RANDOM: break;
    }
    uint64_t throw = rng_below(dice, 100);
    return throw < 60   ? SIM_MOOD_DICE
           : throw < 75 ? SIM_MOOD_ALL
           : throw < 90 ? SIM_MOOD_NONE
                        : SIM_MOOD_DATA;
}

struct loss {
    enum sim_loss_mood mood;
    struct rng *dice;
};

static void lose_each(void *arg, struct sim_inode *i)
{
    const struct loss *l = arg;
    sim_inode_lose(i, l->mood, l->dice);
    i->errors_told = i->errors; /* the kernel that knew is gone */
}

static void entries_as_durable(void *arg, struct sim_inode *i)
{
    (void)arg;
    sim_entries_clear(&i->cached_entries);
    for (size_t k = 0; k < i->durable_entries.n; k++)
        sim_entries_put(&i->cached_entries, i->durable_entries.at[k].name,
                        i->durable_entries.at[k].inode);
}

void sim_disk_power_loss(struct sim_disk *d)
{
    struct loss l = { mood_of(d, &d->sim->dice_disk), &d->sim->dice_disk };
    sim_disk_each_inode(d, lose_each, &l);
    sim_journal_lose(d, l.mood, l.dice);
    /* folders that are no longer in the durable tree hold each other no more */
    sim_disk_each_inode(d, entries_as_durable, NULL);
    d->errors_told = d->errors;
}

/* ---- clone ---- */

static struct sim_inode *inode_clone(struct sim_disk *d, struct sim_inode *from);

static void entries_clone(struct sim_disk *d, struct sim_entries *to,
                          const struct sim_entries *from)
{
    for (size_t k = 0; k < from->n; k++)
        sim_entries_put(to, from->at[k].name, inode_clone(d, from->at[k].inode));
}

/* The copy is held by its entries alone; `copy` is a borrowed pointer that the clone's end clears. */
static struct sim_inode *inode_clone(struct sim_disk *d, struct sim_inode *from)
{
    if (from->copy != NULL) return from->copy;
    struct sim_inode *i = from->copy = sim_inode_new(d, from->is_folder);
    cached_resize(i, from->cached.n);
    sim_image_assign(&i->cached, &from->cached);
    sim_image_assign(&i->durable, &from->durable);
    if (from->clean != NULL) {
        i->clean = sim_alloc(sizeof *i->clean);
        sim_image_assign(i->clean, from->clean);
    }
    LIST_FOR_EACH(it, &from->changes)
    {
        const struct sim_change *c = LIST_ENTRY(it, struct sim_change, node);
        change_add(i, c->kind, c->position, c->bytes, c->n);
    }
    entries_clone(d, &i->cached_entries, &from->cached_entries);
    entries_clone(d, &i->durable_entries, &from->durable_entries);
    return i;
}

static void journal_clone(struct sim_disk *d, const struct sim_disk *from)
{
    LIST_FOR_EACH(it, &from->journal)
    {
        const struct sim_entry_change *c = LIST_ENTRY(it, struct sim_entry_change, node);
        struct sim_entry_change *copy = sim_alloc(sizeof *copy);
        if (c->from_folder != NULL)
            copy->from_folder = sim_inode_ref(inode_clone(d, c->from_folder));
        if (c->to_folder != NULL) copy->to_folder = sim_inode_ref(inode_clone(d, c->to_folder));
        copy->inode = sim_inode_ref(inode_clone(d, c->inode));
        copy->from_name = c->from_name != NULL ? strdup(c->from_name) : NULL;
        copy->to_name = c->to_name != NULL ? strdup(c->to_name) : NULL;
        list_init(&copy->node);
        list_push_back(&d->journal, &copy->node);
    }
}

static void clone_each_release(void *arg, struct sim_inode *i)
{
    (void)arg;
    if (i->copy != NULL)
        sim_inode_unref(i->copy); /* the reference of its making; its entries hold it now */
    i->copy = NULL;
}

struct sim_disk *sim_disk_clone(struct sim *sim, struct sim_disk *from)
{
    struct sim_disk *d = sim_disk_new(sim, &from->opts);
    d->others_bytes = from->others_bytes;
    sim_inode_unref(d->root);
    d->root = sim_inode_ref(inode_clone(d, from->root));
    journal_clone(d, from);
    sim_disk_each_inode(from, clone_each_release, NULL);
    return d;
}

/* ---- every inode once ---- */

static void visit(struct sim_disk *d, struct sim_inode *i,
                  void (*each)(void *arg, struct sim_inode *i), void *arg);

static void visit_entries(struct sim_disk *d, const struct sim_entries *e,
                          void (*each)(void *arg, struct sim_inode *i), void *arg)
{
    for (size_t k = 0; k < e->n; k++) visit(d, e->at[k].inode, each, arg);
}

/* Entries first: `each` may change those of its own inode. */
static void visit(struct sim_disk *d, struct sim_inode *i,
                  void (*each)(void *arg, struct sim_inode *i), void *arg)
{
    if (i->visit == d->visit) return;
    i->visit = d->visit;
    visit_entries(d, &i->cached_entries, each, arg);
    visit_entries(d, &i->durable_entries, each, arg);
    each(arg, i);
}

void sim_disk_each_inode(struct sim_disk *d, void (*each)(void *arg, struct sim_inode *i),
                         void *arg)
{
    d->visit++;
    visit(d, d->root, each, arg);
    LIST_FOR_EACH(it, &d->journal)
    {
        const struct sim_entry_change *c = LIST_ENTRY(it, struct sim_entry_change, node);
        visit(d, c->inode, each, arg);
        if (c->from_folder != NULL) visit(d, c->from_folder, each, arg);
        if (c->to_folder != NULL) visit(d, c->to_folder, each, arg);
    }
}
