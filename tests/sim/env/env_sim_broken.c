/* Blocks that a disk refuses to read, as the page cache shows them: a read of any byte of one fails, and
 * so does a write of a part, which has to read the rest first. A block that is written whole finds
 * another place on the disk. */
#include <stdlib.h>

#include "tests/sim/env/env_sim.h"
#include "tests/sim/env/env_sim_private.h"

struct sim_broken {
    uint64_t begin;
    bool is_written; /* whole in the cache, and not yet on disk */
};

void sim_disk_break(struct sim_disk *d, const char *path, uint64_t position, size_t n)
{
    struct sim_inode *i = sim_disk_find(d, path, false);
    ASSERT(i != NULL && position + n <= i->cached.n);
    for (uint64_t at = position / SIM_PAGE * SIM_PAGE; at < position + n; at += SIM_PAGE) {
        i->broken = realloc(i->broken, (i->broken_n + 1) * sizeof *i->broken);
        ASSERT(i->broken != NULL);
        i->broken[i->broken_n++] = (struct sim_broken){ .begin = at };
    }
}

static bool touches(const struct sim_broken *b, uint64_t position, size_t n)
{
    return !b->is_written && position < b->begin + SIM_PAGE && b->begin < position + n;
}

enum status sim_broken_read(const struct sim_inode *i, uint64_t position, size_t n)
{
    for (size_t k = 0; k < i->broken_n; k++)
        if (touches(&i->broken[k], position, n)) return STATUS_IO;
    return STATUS_OK;
}

enum status sim_broken_write(struct sim_inode *i, uint64_t position, size_t n)
{
    for (size_t k = 0; k < i->broken_n; k++) {
        struct sim_broken *b = &i->broken[k];
        if (!touches(b, position, n)) continue;
        if (position > b->begin || position + n < b->begin + SIM_PAGE) return STATUS_IO;
        b->is_written = true;
    }
    return STATUS_OK;
}

static void forget(struct sim_inode *i, size_t k)
{
    i->broken[k] = i->broken[--i->broken_n];
}

enum status sim_broken_cut(struct sim_inode *i, uint64_t size_bytes)
{
    for (size_t k = 0; k < i->broken_n; k++)
        if (!i->broken[k].is_written && i->broken[k].begin < size_bytes &&
            size_bytes < i->broken[k].begin + SIM_PAGE)
            return STATUS_IO;
    for (size_t k = i->broken_n; k > 0; k--)
        if (i->broken[k - 1].begin >= size_bytes) forget(i, k - 1);
    return STATUS_OK;
}

void sim_broken_synced(struct sim_inode *i)
{
    for (size_t k = i->broken_n; k > 0; k--)
        if (i->broken[k - 1].is_written) forget(i, k - 1);
}

void sim_broken_lost(struct sim_inode *i)
{
    for (size_t k = 0; k < i->broken_n; k++) i->broken[k].is_written = false;
}
