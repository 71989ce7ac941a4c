/* What a test does to a disk from outside: no process takes part, no time passes, no fault strikes.*/
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "common/base/crc32c.h"
#include "tests/sim/env/env_sim_disk.h"
#include "tests/sim/env/env_sim_private.h"

static uint8_t *image_copy(const struct sim_image *m, size_t *n)
{
    uint8_t *copy = sim_alloc(m->n + 1);
    if (m->n > 0) memcpy(copy, m->at, m->n);
    *n = m->n;
    return copy;
}

uint8_t *sim_disk_read(const struct sim_disk *d, const char *path, size_t *n)
{
    const struct sim_inode *i = sim_disk_find(d, path, false);
    return i == NULL || i->is_folder ? NULL : image_copy(&i->cached, n);
}

uint8_t *sim_disk_read_durable(const struct sim_disk *d, const char *path, size_t *n)
{
    const struct sim_inode *i = sim_disk_find(d, path, true);
    return i == NULL || i->is_folder ? NULL : image_copy(&i->durable, n);
}

const uint8_t *sim_disk_peek_durable(const struct sim_disk *d, const char *path, size_t *n)
{
    const struct sim_inode *i = sim_disk_find(d, path, true);
    if (i == NULL || i->is_folder) return NULL;
    *n = i->durable.n;
    return i->durable.at;
}

static struct sim_inode *must_find(const struct sim_disk *d, const char *path)
{
    struct sim_inode *i = sim_disk_find(d, path, false);
    ASSERT(i != NULL);
    ASSERT(!i->is_folder);
    return i;
}

/* The folder of the path, made if need be. */
static struct sim_inode *folder_made(struct sim_disk *d, const char *path, char name[256])
{
    char normal[4096];
    sim_path_normal(path, normal);
    for (char *slash = normal; (slash = strchr(slash, '/')) != NULL; *slash++ = '/') {
        *slash = '\0';
        struct sim_inode *above = sim_disk_folder_of(d, normal, false, name);
        ASSERT(above != NULL);
        if (sim_entries_find(&above->cached_entries, name) != NULL) continue;
        struct sim_inode *made = sim_inode_new(d, true);
        sim_entry_link(d, above, name, made);
        sim_inode_unref(made);
    }
    return sim_disk_folder_of(d, normal, false, name);
}

void sim_disk_put(struct sim_disk *d, const char *path, const void *at, size_t n)
{
    char name[256];
    struct sim_inode *folder = folder_made(d, path, name);
    struct sim_inode *i = sim_inode_new(d, false);
    sim_inode_write(i, 0, at, n);
    sim_inode_sync(i);
    sim_entry_link(d, folder, name, i);
    sim_inode_unref(i);
    sim_journal_commit(d, NULL);
}

static void image_overwrite(struct sim_image *m, uint64_t position, const void *at, size_t n)
{
    if (position >= m->n) return;
    if (n > m->n - position) n = m->n - position;
    memcpy(sim_image_touch(m, position, n), at, n);
}

void sim_disk_overwrite(struct sim_disk *d, const char *path, uint64_t position, const void *at,
                        size_t n)
{
    struct sim_inode *i = must_find(d, path);
    image_overwrite(&i->cached, position, at, n);
    image_overwrite(&i->durable, position, at, n);
    if (i->clean != NULL) image_overwrite(i->clean, position, at, n);
}

void sim_disk_flip(struct sim_disk *d, const char *path, uint64_t position, unsigned bit)
{
    struct sim_inode *i = must_find(d, path);
    ASSERT(position < i->cached.n);
    uint8_t byte = (uint8_t)(i->cached.at[position] ^ (1u << bit));
    sim_disk_overwrite(d, path, position, &byte, 1);
}

void sim_disk_cut(struct sim_disk *d, const char *path, uint64_t size_bytes)
{
    struct sim_inode *i = must_find(d, path);
    sim_inode_resize(i, size_bytes);
    sim_inode_sync(i);
}

static void remove_entry(struct sim_disk *d, struct sim_inode *folder, const char *name)
{
    struct sim_inode *i = sim_entries_find(&folder->cached_entries, name);
    while (i->cached_entries.n > 0) remove_entry(d, i, i->cached_entries.at[0].name);
    char copy[256];
    snprintf(copy, sizeof copy, "%s", name); /* it may be the entry's own */
    sim_entry_unlink(d, folder, copy);
}

void sim_disk_remove(struct sim_disk *d, const char *path)
{
    char name[256];
    struct sim_inode *folder = sim_disk_folder_of(d, path, false, name);
    if (folder == NULL || sim_entries_find(&folder->cached_entries, name) == NULL) return;
    remove_entry(d, folder, name);
    sim_journal_commit(d, NULL);
}

static void copy_inode(struct sim_disk *to, const char *to_path, const struct sim_inode *from)
{
    if (!from->is_folder) {
        sim_disk_put(to, to_path, from->cached.at, from->cached.n);
        return;
    }
    char inside[4096], name[256];
    snprintf(inside, sizeof inside, "%s/x", to_path);
    folder_made(to, inside, name);
    sim_journal_commit(to, NULL);
    for (size_t k = 0; k < from->cached_entries.n; k++) {
        int n = snprintf(inside, sizeof inside, "%s/%s", to_path, from->cached_entries.at[k].name);
        ASSERT(n > 0 && (size_t)n < sizeof inside);
        copy_inode(to, inside, from->cached_entries.at[k].inode);
    }
}

void sim_disk_copy(struct sim_disk *to, const char *to_path, const struct sim_disk *from,
                   const char *from_path)
{
    const struct sim_inode *i = sim_disk_find(from, from_path, false);
    ASSERT(i != NULL);
    sim_disk_remove(to, to_path);
    copy_inode(to, to_path, i);
}

void sim_disk_write_back(struct sim_disk *d, const char *path, uint64_t position, size_t n)
{
    struct sim_inode *i = must_find(d, path);
    sim_image_patch(&i->durable, &i->cached, position, n);
}

static void commit_size(void *arg, struct sim_inode *i)
{
    (void)arg;
    sim_image_resize(&i->durable, i->cached.n);
}

void sim_disk_commit_journal(struct sim_disk *d)
{
    sim_disk_each_inode(d, commit_size, NULL);
    sim_journal_commit(d, NULL);
}

void sim_disk_set_others(struct sim_disk *d, uint64_t bytes)
{
    d->others_bytes = bytes;
}

uint64_t sim_disk_used(const struct sim_disk *d)
{
    return d->used_bytes;
}

/* ---- all of it ---- */

struct walk {
    char path[4096];
    bool durable;
    void (*each)(void *arg, const char *path, const struct sim_inode *i);
    void *arg;
};

static void walk(struct walk *w, const struct sim_inode *i, size_t length)
{
    if (length > 0) w->each(w->arg, w->path, i);
    const struct sim_entries *e = w->durable ? &i->durable_entries : &i->cached_entries;
    for (size_t k = 0; k < e->n; k++) {
        size_t n = strlen(e->at[k].name), at = length + (length > 0);
        ASSERT(at + n < sizeof w->path);
        w->path[length] = '/';
        memcpy(w->path + at, e->at[k].name, n + 1);
        walk(w, e->at[k].inode, at + n);
        w->path[length] = '\0';
    }
}

struct digest {
    uint64_t hash;
    bool durable;
};

static void digest_each(void *arg, const char *path, const struct sim_inode *i)
{
    struct digest *g = arg;
    const struct sim_image *m = g->durable ? &i->durable : &i->cached;
    struct rng r = { g->hash ^ crc32c(0, path, strlen(path)) };
    g->hash = rng_next(&r) ^ m->n ^ (uint64_t)i->is_folder << 63;
    r.state = g->hash;
    g->hash = rng_next(&r) ^ (m->n > 0 ? crc32c(0, m->at, m->n) : 0);
}

uint64_t sim_disk_digest(const struct sim_disk *d, bool durable)
{
    struct digest g = { 0, durable };
    struct walk w = { .durable = durable, .each = digest_each, .arg = &g };
    walk(&w, d->root, 0);
    return g.hash;
}

struct file_walk {
    void (*each)(void *arg, const char *path, size_t n);
    void *arg;
};

static void file_each(void *arg, const char *path, const struct sim_inode *i)
{
    const struct file_walk *f = arg;
    if (!i->is_folder) f->each(f->arg, path, i->cached.n);
}

void sim_disk_walk(const struct sim_disk *d, void (*each)(void *arg, const char *path, size_t n),
                   void *arg)
{
    struct file_walk f = { each, arg };
    struct walk w = { .each = file_each, .arg = &f };
    walk(&w, d->root, 0);
}
