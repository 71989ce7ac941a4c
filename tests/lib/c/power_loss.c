/* How the past is put back
 * 1 load     the journal, up to a record that the kill cut short (its change never began)
 * 2 judge    backwards: a change is durable if a later sync of its object covers it
 * 3 bytes    backwards over what is not: old bytes and sizes, file by file, found by inode
 * 4 names    backwards over what is not: each undo stands in the world that its change left behind
 * 5 forget   kept files and the journal */
#include "tests/lib/c/power_loss.h"

#include <errno.h>
#include <fcntl.h>
#include <ftw.h>
#include <limits.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>
#include <uthash.h>

#include "common/base/assert.h"
#include "common/base/rng.h"
#include "tests/lib/preload/lossdisk_format.h"

enum { SECTOR = 512 };

/* What stands under one inode number. */
struct object {
    uint64_t inode;
    uint64_t covers; /* by the syncs seen so far, from the end of the journal backwards */
    char *path;      /* of a file, now; NULL: none of this disk's names leads to it */
    int fd;          /* -1: not opened */
    uint64_t limit;  /* a cut that survived: older bytes behind it are no longer the file's */
    size_t sizes;    /* unsynced changes of size; of them the first sizes_kept survive */
    size_t sizes_kept;
    bool is_drawn;
    uint8_t *survived; /* a bit a sector: its newest bytes survived */
    size_t survived_n;
    UT_hash_handle hh;
};

struct change {
    const struct lossdisk_record *r;
    uint64_t position;
    bool is_unsynced;
};

struct loss {
    const char *root, *journal;
    enum power_loss_mode mode;
    struct rng rng;
    uint64_t survive_permille;
    uint8_t *bytes; /* the journal */
    size_t bytes_n;
    int journal_fd;
    struct change *changes;
    size_t changes_n;
    struct object *objects;
    struct power_loss_report *out;
    char *why;
    size_t why_size;
    bool has_failed;
};

__attribute__((format(printf, 2, 3))) static void fail(struct loss *l, const char *format, ...)
{
    if (l->has_failed) return;
    l->has_failed = true;
    va_list args;
    va_start(args, format);
    vsnprintf(l->why, l->why_size, format, args);
    va_end(args);
}

static struct object *object_of(struct loss *l, uint64_t inode)
{
    struct object *o = NULL;
    HASH_FIND(hh, l->objects, &inode, sizeof inode, o);
    if (o != NULL) return o;
    o = calloc(1, sizeof *o);
    ASSERT(o != NULL);
    *o = (struct object){ .inode = inode, .fd = -1, .limit = UINT64_MAX };
    HASH_ADD(hh, l->objects, inode, sizeof o->inode, o);
    return o;
}

static const char *path_in(const struct lossdisk_record *r, size_t which)
{
    return (const char *)(r + 1) + (which == 0 ? 0 : r->path_bytes[0]);
}

static const uint8_t *data_in(const struct lossdisk_record *r)
{
    return (const uint8_t *)(r + 1) + r->path_bytes[0] + r->path_bytes[1];
}

/* ---- 1 load ---- */

static void load_bytes(struct loss *l)
{
    char path[PATH_MAX];
    snprintf(path, sizeof path, "%s.journal", l->journal);
    l->journal_fd = open(path, O_RDWR | O_CLOEXEC);
    struct stat st;
    if (l->journal_fd < 0 || fstat(l->journal_fd, &st) != 0) {
        fail(l, "%s: %s", path, strerror(errno));
        return;
    }
    struct flock all = { .l_type = F_WRLCK, .l_whence = SEEK_SET };
    if (fcntl(l->journal_fd, F_OFD_SETLK, &all) != 0) {
        fail(l, "%s: a process that uses the disk is alive", path);
        return;
    }
    l->bytes_n = (size_t)st.st_size;
    l->bytes = malloc(l->bytes_n + 1);
    ASSERT(l->bytes != NULL);
    for (size_t got = 0; got < l->bytes_n;) {
        ssize_t n = pread(l->journal_fd, l->bytes + got, l->bytes_n - got, (off_t)got);
        if (n <= 0) {
            fail(l, "%s: %s", path, strerror(errno));
            return;
        }
        got += (size_t)n;
    }
}

/* Records are copied out so that each is aligned, and freed with the table. */
static void load_changes(struct loss *l)
{
    size_t max = 0;
    for (size_t at = 0; at + sizeof(struct lossdisk_record) <= l->bytes_n;) {
        struct lossdisk_record head;
        memcpy(&head, l->bytes + at, sizeof head);
        if (head.magic != LOSSDISK_MAGIC) {
            fail(l, "%s.journal: damaged at %zu", l->journal, at);
            return;
        }
        uint64_t n = lossdisk_record_bytes(&head);
        if (at + n > l->bytes_n) return;
        struct lossdisk_record *r = malloc(n);
        ASSERT(r != NULL);
        memcpy(r, l->bytes + at, n);
        if (l->changes_n == max) {
            max = max == 0 ? 1024 : 2 * max;
            l->changes = reallocarray(l->changes, max, sizeof *l->changes);
            ASSERT(l->changes != NULL);
        }
        l->changes[l->changes_n++] = (struct change){ .r = r, .position = at };
        at += n;
    }
}

/* ---- 2 judge ---- */

static bool is_of_names(const struct lossdisk_record *r)
{
    return r->kind >= LOSSDISK_CREATE;
}

static bool is_sync(const struct lossdisk_record *r)
{
    return r->kind >= LOSSDISK_SYNC_FILE && r->kind <= LOSSDISK_SYNC_ALL;
}

static bool is_durable(struct loss *l, const struct change *c, uint64_t covers_all)
{
    if (c->position < covers_all) return true;
    if (!is_of_names(c->r)) return c->position < object_of(l, c->r->object)->covers;
    return c->position < object_of(l, c->r->folders[0])->covers ||
           (c->r->folders[1] != 0 && c->position < object_of(l, c->r->folders[1])->covers);
}

static void judge(struct loss *l)
{
    uint64_t covers_all = 0;
    for (size_t i = l->changes_n; i-- > 0;) {
        struct change *c = &l->changes[i];
        if (c->r->kind == LOSSDISK_SYNC_ALL) {
            if (c->r->covers > covers_all) covers_all = c->r->covers;
        } else if (is_sync(c->r)) {
            struct object *o = object_of(l, c->r->object);
            if (c->r->covers > o->covers) o->covers = c->r->covers;
        } else {
            c->is_unsynced = !is_durable(l, c, covers_all);
            if (c->is_unsynced && c->r->kind == LOSSDISK_SIZE) object_of(l, c->r->object)->sizes++;
            l->out->unsynced += c->is_unsynced && !is_of_names(c->r);
            l->out->names_unsynced += c->is_unsynced && is_of_names(c->r);
        }
        /* Before it was made, the number was another's: a folder's that is gone. */
        if (c->r->kind == LOSSDISK_CREATE || c->r->kind == LOSSDISK_MAKE_FOLDER)
            object_of(l, c->r->object)->covers = 0;
    }
}

/* ---- 3 bytes ---- */

/* nftw takes no argument. */
static struct loss *walking;

static int on_walk(const char *path, const struct stat *st, int type, struct FTW *at)
{
    if (type != FTW_F) return 0;
    struct object *o = NULL;
    uint64_t inode = st->st_ino;
    HASH_FIND(hh, walking->objects, &inode, sizeof inode, o);
    if (o == NULL || o->path != NULL) return 0;
    o->path = strdup(path);
    ASSERT(o->path != NULL);
    return 0;
}

static void find_files(struct loss *l)
{
    char kept[PATH_MAX];
    snprintf(kept, sizeof kept, "%s.kept", l->journal);
    walking = l;
    if (nftw(l->root, on_walk, 16, FTW_PHYS) != 0) fail(l, "%s: %s", l->root, strerror(errno));
    if (nftw(kept, on_walk, 16, FTW_PHYS) != 0) fail(l, "%s: %s", kept, strerror(errno));
    walking = NULL;
}

static void draw(struct loss *l, struct object *o)
{
    o->is_drawn = true;
    if (l->mode == POWER_LOSS_DICE) o->sizes_kept = rng_below(&l->rng, o->sizes + 1);
}

static int open_object(struct loss *l, struct object *o)
{
    if (!o->is_drawn) draw(l, o);
    if (o->fd >= 0) return o->fd;
    if (o->path == NULL) {
        fail(l, "a changed file has no name any more (inode %llu)", (unsigned long long)o->inode);
        return -1;
    }
    o->fd = open(o->path, O_RDWR | O_CLOEXEC);
    if (o->fd < 0) fail(l, "%s: %s", o->path, strerror(errno));
    return o->fd;
}

/* Has this sector's newest form survived? Drawn once: what is older never stands over it. */
static bool survives(struct loss *l, struct object *o, uint64_t sector)
{
    if (l->mode == POWER_LOSS_ALL) return false;
    if (sector / 8 >= o->survived_n) {
        size_t n = (size_t)(sector / 8 + 1) * 2;
        o->survived = realloc(o->survived, n);
        ASSERT(o->survived != NULL);
        memset(o->survived + o->survived_n, 0, n - o->survived_n);
        o->survived_n = n;
    }
    uint8_t bit = (uint8_t)(1u << (sector % 8));
    if (o->survived[sector / 8] & bit) return true;
    if (rng_below(&l->rng, 1000) >= l->survive_permille) return false;
    o->survived[sector / 8] |= bit;
    return true;
}

static void put_back(struct loss *l, struct object *o, const void *bytes, uint64_t n, uint64_t at)
{
    if (pwrite(o->fd, bytes, n, (off_t)at) != (ssize_t)n)
        fail(l, "%s: %s", o->path, strerror(errno));
    l->out->bytes_taken_back += n;
}

static void undo_write(struct loss *l, struct object *o, const struct lossdisk_record *r)
{
    static const uint8_t zeros[SECTOR];
    struct stat st;
    if (fstat(o->fd, &st) != 0) fail(l, "%s: %s", o->path, strerror(errno));
    uint64_t end = r->position + r->length, old_end = r->position + r->data_bytes;
    if (end > (uint64_t)st.st_size) end = (uint64_t)st.st_size;
    if (end > o->limit) end = o->limit;
    bool is_taken_back = false;
    for (uint64_t at = r->position, next; at < end && !l->has_failed; at = next) {
        next = (at / SECTOR + 1) * SECTOR;
        if (next > end) next = end;
        if (survives(l, o, at / SECTOR)) continue;
        is_taken_back = true;
        uint64_t split = old_end < at ? at : old_end < next ? old_end : next;
        if (split > at) put_back(l, o, data_in(r) + (at - r->position), split - at, at);
        if (next > split) put_back(l, o, zeros, next - split, split);
    }
    l->out->taken_back += is_taken_back;
}

/* Changes of size go one by one from the end; the first sizes_kept of them survive. */
static void undo_size(struct loss *l, struct object *o, const struct lossdisk_record *r)
{
    if (o->sizes-- <= o->sizes_kept) {
        if (r->size_new < o->limit) o->limit = r->size_new;
        return;
    }
    l->out->taken_back++;
    if (ftruncate(o->fd, (off_t)r->size_old) != 0) fail(l, "%s: %s", o->path, strerror(errno));
}

static void undo_bytes(struct loss *l)
{
    for (size_t i = l->changes_n; i-- > 0 && !l->has_failed;) {
        const struct change *c = &l->changes[i];
        if (!c->is_unsynced || is_of_names(c->r)) continue;
        struct object *o = object_of(l, c->r->object);
        if (open_object(l, o) < 0) return;
        if (c->r->kind == LOSSDISK_SIZE)
            undo_size(l, o, c->r);
        else
            undo_write(l, o, c->r);
    }
}

/* ---- 4 names ---- */

static bool stands_for(const char *path, uint64_t inode)
{
    struct stat st;
    return lstat(path, &st) == 0 && st.st_ino == inode;
}

static bool is_free(const char *path)
{
    struct stat st;
    return lstat(path, &st) != 0;
}

static bool has_folder(const char *path)
{
    char folder[PATH_MAX];
    snprintf(folder, sizeof folder, "%.*s", (int)(strrchr(path, '/') - path), path);
    return !is_free(folder);
}

static void undo_name(struct loss *l, const struct lossdisk_record *r)
{
    char a[PATH_MAX], b[PATH_MAX], kept[PATH_MAX], gone[PATH_MAX];
    snprintf(a, sizeof a, "%s/%s", l->root, path_in(r, 0));
    snprintf(b, sizeof b, "%s/%s", l->root, r->path_bytes[1] > 0 ? path_in(r, 1) : "");
    snprintf(kept, sizeof kept, "%s.kept/%llu", l->journal, (unsigned long long)r->kept);
    snprintf(gone, sizeof gone, "%s.kept/gone-%llu", l->journal, (unsigned long long)r->object);
    if (!has_folder(a)) return; /* that has gone durably, and this change with it */
    int result = 0;
    switch ((enum lossdisk_kind)r->kind) {
    case LOSSDISK_CREATE:
    case LOSSDISK_LINK:
        if (stands_for(a, r->object)) result = unlink(a);
        break;
    case LOSSDISK_MAKE_FOLDER: /* with all that is in it: nothing leads there */
        if (stands_for(a, r->object)) result = rename(a, gone);
        break;
    case LOSSDISK_UNLINK:
        if (is_free(a)) result = link(kept, a);
        break;
    case LOSSDISK_REMOVE_FOLDER:
        if (is_free(a)) result = mkdir(a, (mode_t)r->length);
        break;
    case LOSSDISK_RENAME:
        if (!stands_for(b, r->object)) break;
        if (!is_free(a)) errno = EEXIST;
        result = is_free(a) ? rename(b, a) : -1;
        if (result == 0 && r->kept != 0) result = link(kept, b);
        break;
    case LOSSDISK_WRITE:
    case LOSSDISK_SIZE:
    case LOSSDISK_SYNC_FILE:
    case LOSSDISK_SYNC_FOLDER:
    case LOSSDISK_SYNC_ALL: UNREACHABLE();
    }
    if (result != 0) fail(l, "%s: kind %u: %s", a, r->kind, strerror(errno));
    l->out->names_taken_back++;
}

static void undo_names(struct loss *l)
{
    size_t left = l->out->names_unsynced;
    size_t survive = l->mode == POWER_LOSS_DICE ? rng_below(&l->rng, left + 1) : 0;
    for (size_t i = l->changes_n; i-- > 0 && !l->has_failed && left > survive;) {
        const struct change *c = &l->changes[i];
        if (!c->is_unsynced || !is_of_names(c->r)) continue;
        undo_name(l, c->r);
        left--;
    }
}

/* ---- 5 forget ---- */

static int on_remove(const char *path, const struct stat *st, int type, struct FTW *at)
{
    return at->level == 0 ? 0 : remove(path);
}

static void forget(struct loss *l)
{
    char kept[PATH_MAX];
    snprintf(kept, sizeof kept, "%s.kept", l->journal);
    if (nftw(kept, on_remove, 16, FTW_PHYS | FTW_DEPTH) != 0)
        fail(l, "%s: %s", kept, strerror(errno));
    if (ftruncate(l->journal_fd, 0) != 0) fail(l, "%s.journal: %s", l->journal, strerror(errno));
}

static void loss_close(struct loss *l)
{
    struct object *o, *next;
    HASH_ITER(hh, l->objects, o, next)
    {
        HASH_DEL(l->objects, o);
        if (o->fd >= 0) close(o->fd);
        free(o->path);
        free(o->survived);
        free(o);
    }
    for (size_t i = 0; i < l->changes_n; i++) free((void *)l->changes[i].r);
    free(l->changes);
    free(l->bytes);
    if (l->journal_fd >= 0) close(l->journal_fd);
}

bool power_loss(const char *root, const char *journal, enum power_loss_mode mode, uint64_t seed,
                struct power_loss_report *out, char *why, size_t why_size)
{
    static const uint64_t odds[] = { 0, 100, 500, 900, 1000 };
    *out = (struct power_loss_report){ 0 };
    struct loss l = { .root = root,
                      .journal = journal,
                      .mode = mode,
                      .rng = { seed },
                      .journal_fd = -1,
                      .out = out,
                      .why = why,
                      .why_size = why_size };
    l.survive_permille = odds[rng_below(&l.rng, sizeof odds / sizeof *odds)];
    load_bytes(&l);
    if (!l.has_failed) load_changes(&l);
    out->records = l.changes_n;
    if (!l.has_failed) judge(&l);
    if (!l.has_failed) find_files(&l);
    if (!l.has_failed) undo_bytes(&l);
    if (!l.has_failed) undo_names(&l);
    if (!l.has_failed) forget(&l);
    loss_close(&l);
    return !l.has_failed;
}
