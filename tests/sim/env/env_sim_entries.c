/* Folders: sorted arrays of entries, twice (cached, durable), and the journal of changes between. */
#include <stdlib.h>
#include <string.h>

#include "tests/sim/env/env_sim_disk.h"
#include "tests/sim/env/env_sim_private.h"

/* The slot of `name`, or where it would be. */
static size_t slot_of(const struct sim_entries *e, const char *name, bool *found)
{
    size_t low = 0, high = e->n;
    while (low < high) {
        size_t middle = (low + high) / 2;
        int order = strcmp(e->at[middle].name, name);
        if (order == 0) {
            *found = true;
            return middle;
        }
        if (order < 0)
            low = middle + 1;
        else
            high = middle;
    }
    *found = false;
    return low;
}

struct sim_inode *sim_entries_find(const struct sim_entries *e, const char *name)
{
    bool found;
    size_t k = slot_of(e, name, &found);
    return found ? e->at[k].inode : NULL;
}

static void hold(const struct sim_entries *e, struct sim_inode *inode)
{
    sim_inode_ref(inode);
    if (e->is_cached) sim_inode_hold(inode);
}

static void let_go(const struct sim_entries *e, struct sim_inode *inode)
{
    if (e->is_cached) sim_inode_release(inode);
    sim_inode_unref(inode);
}

void sim_entries_put(struct sim_entries *e, const char *name, struct sim_inode *inode)
{
    bool found;
    size_t k = slot_of(e, name, &found);
    hold(e, inode);
    if (found) {
        let_go(e, e->at[k].inode);
        e->at[k].inode = inode;
        return;
    }
    if (e->n == e->capacity) {
        e->capacity = e->capacity == 0 ? 4 : 2 * e->capacity;
        e->at = realloc(e->at, e->capacity * sizeof *e->at);
        ASSERT(e->at != NULL);
    }
    memmove(e->at + k + 1, e->at + k, (e->n - k) * sizeof *e->at);
    e->at[k] = (struct sim_entry){ strdup(name), inode };
    e->n++;
}

bool sim_entries_remove(struct sim_entries *e, const char *name)
{
    bool found;
    size_t k = slot_of(e, name, &found);
    if (!found) return false;
    struct sim_entry gone = e->at[k];
    e->n--;
    memmove(e->at + k, e->at + k + 1, (e->n - k) * sizeof *e->at);
    free(gone.name);
    let_go(e, gone.inode);
    return true;
}

void sim_entries_clear(struct sim_entries *e)
{
    struct sim_entries gone = *e;
    *e = (struct sim_entries){ .is_cached = gone.is_cached };
    for (size_t k = 0; k < gone.n; k++) {
        free(gone.at[k].name);
        let_go(&gone, gone.at[k].inode);
    }
    free(gone.at);
}

/* ---- paths ---- */

void sim_path_normal(const char *path, char out[4096])
{
    size_t n = 0;
    while (*path != '\0') {
        size_t length = strcspn(path, "/");
        bool is_dot = length == 1 && path[0] == '.';
        ASSERT(!(length == 2 && memcmp(path, "..", 2) == 0));
        if (length > 0 && !is_dot) {
            ASSERT(n + length + 2 < 4096);
            ASSERT(length < 256);
            if (n > 0) out[n++] = '/';
            memcpy(out + n, path, length);
            n += length;
        }
        path += length;
        path += *path == '/';
    }
    out[n] = '\0';
}

static struct sim_inode *walk(const struct sim_disk *d, const char *normal, size_t n, bool durable)
{
    struct sim_inode *i = d->root;
    for (size_t at = 0; at < n && i != NULL;) {
        char name[256];
        size_t length = strcspn(normal + at, "/");
        memcpy(name, normal + at, length);
        name[length] = '\0';
        at += length + 1;
        i = i->is_folder
                ? sim_entries_find(durable ? &i->durable_entries : &i->cached_entries, name)
                : NULL;
    }
    return i;
}

struct sim_inode *sim_disk_find(const struct sim_disk *d, const char *path, bool durable)
{
    char normal[4096];
    sim_path_normal(path, normal);
    return walk(d, normal, strlen(normal), durable);
}

struct sim_inode *sim_disk_folder_of(const struct sim_disk *d, const char *path, bool durable,
                                     char name[256])
{
    char normal[4096];
    sim_path_normal(path, normal);
    const char *slash = strrchr(normal, '/');
    strcpy(name, slash != NULL ? slash + 1 : normal);
    struct sim_inode *i = walk(d, normal, slash != NULL ? (size_t)(slash - normal) : 0, durable);
    return i != NULL && i->is_folder ? i : NULL;
}

/* ---- the journal ---- */

static void journal_add(struct sim_disk *d, struct sim_inode *from_folder, const char *from_name,
                        struct sim_inode *to_folder, const char *to_name, struct sim_inode *inode)
{
    struct sim_entry_change *c = sim_alloc(sizeof *c);
    if (from_folder != NULL) {
        c->from_folder = sim_inode_ref(from_folder);
        c->from_name = strdup(from_name);
    }
    if (to_folder != NULL) {
        c->to_folder = sim_inode_ref(to_folder);
        c->to_name = strdup(to_name);
    }
    c->inode = sim_inode_ref(inode);
    list_init(&c->node);
    list_push_back(&d->journal, &c->node);
}

static void change_free(struct sim_entry_change *c)
{
    list_remove(&c->node);
    if (c->from_folder != NULL) sim_inode_unref(c->from_folder);
    if (c->to_folder != NULL) sim_inode_unref(c->to_folder);
    sim_inode_unref(c->inode);
    free(c->from_name);
    free(c->to_name);
    free(c);
}

void sim_entry_link(struct sim_disk *d, struct sim_inode *folder, const char *name,
                    struct sim_inode *inode)
{
    journal_add(d, NULL, NULL, folder, name, inode);
    sim_entries_put(&folder->cached_entries, name, inode);
}

void sim_entry_unlink(struct sim_disk *d, struct sim_inode *folder, const char *name)
{
    struct sim_inode *inode = sim_entries_find(&folder->cached_entries, name);
    ASSERT(inode != NULL);
    journal_add(d, folder, name, NULL, NULL, inode);
    sim_entries_remove(&folder->cached_entries, name);
}

void sim_entry_rename(struct sim_disk *d, struct sim_inode *from_folder, const char *from_name,
                      struct sim_inode *to_folder, const char *to_name)
{
    struct sim_inode *inode = sim_entries_find(&from_folder->cached_entries, from_name);
    ASSERT(inode != NULL);
    journal_add(d, from_folder, from_name, to_folder, to_name, inode);
    sim_inode_ref(inode);
    sim_entries_remove(&from_folder->cached_entries, from_name);
    sim_entries_put(&to_folder->cached_entries, to_name, inode);
    sim_inode_unref(inode);
}

/* Makes one change durable and forgets it. If what it takes its name from never became durable
 * (possible with SIM_ENTRIES_ANY_SUBSET alone) nothing happens. */
static void change_commit(struct sim_entry_change *c)
{
    if (c->from_folder == NULL ||
        sim_entries_find(&c->from_folder->durable_entries, c->from_name) == c->inode) {
        if (c->from_folder != NULL)
            sim_entries_remove(&c->from_folder->durable_entries, c->from_name);
        if (c->to_folder != NULL)
            sim_entries_put(&c->to_folder->durable_entries, c->to_name, c->inode);
    }
    change_free(c);
}

static bool touches_marked(const struct sim_entry_change *c)
{
    return (c->from_folder != NULL && c->from_folder->mark) ||
           (c->to_folder != NULL && c->to_folder->mark);
}

static void mark_folders(const struct sim_entry_change *c, bool mark)
{
    if (c->from_folder != NULL) c->from_folder->mark = mark;
    if (c->to_folder != NULL) c->to_folder->mark = mark;
}

/* A rename between folders drags along what happened before it in the other one. */
static void mark_needed(struct sim_disk *d, struct sim_inode *folder)
{
    folder->mark = true;
    for (struct list *it = d->journal.prev; it != &d->journal; it = it->prev) {
        struct sim_entry_change *c = LIST_ENTRY(it, struct sim_entry_change, node);
        c->mark = touches_marked(c);
        if (c->mark) mark_folders(c, true);
    }
    LIST_FOR_EACH(it, &d->journal)
    mark_folders(LIST_ENTRY(it, struct sim_entry_change, node), false);
    folder->mark = false;
}

void sim_journal_commit(struct sim_disk *d, struct sim_inode *folder)
{
    if (folder != NULL) mark_needed(d, folder);
    LIST_FOR_EACH_SAFE(it, &d->journal)
    {
        struct sim_entry_change *c = LIST_ENTRY(it, struct sim_entry_change, node);
        if (folder == NULL || c->mark) change_commit(c);
    }
}

static bool journal_keeps(const struct sim_disk *d, struct rng *dice, uint32_t keep_percent)
{
    if (d->opts.loss == SIM_LOSS_CHOSEN) return d->opts.keeps(d->opts.keeps_arg);
    return sim_chance(dice, keep_percent, 100);
}

static void journal_lose_by_dice(struct sim_disk *d, struct rng *dice)
{
    static const uint32_t percents[] = { 10, 50, 80, 95 };
    uint32_t keep_percent = percents[rng_below(dice, 4)];
    bool in_order = d->opts.loss_of_entries == SIM_ENTRIES_PREFIX;
    LIST_FOR_EACH(it, &d->journal)
    {
        struct sim_entry_change *c = LIST_ENTRY(it, struct sim_entry_change, node);
        c->mark = !(in_order && touches_marked(c)) && journal_keeps(d, dice, keep_percent);
        if (!c->mark) mark_folders(c, true); /* lost: nothing later in its folders is kept */
    }
    LIST_FOR_EACH(it, &d->journal)
    mark_folders(LIST_ENTRY(it, struct sim_entry_change, node), false);
    LIST_FOR_EACH_SAFE(it, &d->journal)
    {
        struct sim_entry_change *c = LIST_ENTRY(it, struct sim_entry_change, node);
        if (c->mark) change_commit(c);
    }
}

void sim_journal_lose(struct sim_disk *d, enum sim_loss_mood mood, struct rng *dice)
{
    if (mood == SIM_MOOD_NONE || mood == SIM_MOOD_DATA)
        sim_journal_commit(d, NULL);
    else if (mood == SIM_MOOD_DICE)
        journal_lose_by_dice(d, dice);
    for (struct list *it; (it = list_pop_front(&d->journal)) != NULL;)
        change_free(LIST_ENTRY(it, struct sim_entry_change, node));
}
