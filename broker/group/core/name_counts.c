#include "broker/group/core/name_counts.h"

#include <stdlib.h>

#include "common/base/assert.h"
#include "common/base/hash_table.h"

struct name_count {
    uint32_t count;
    UT_hash_handle hh;
    uint8_t name[];
};

static struct name_count *find(const struct name_counts *counts, struct slice name)
{
    struct name_count *entry;
    if (name.n == 0) name = slice_of("", 0); /* memcmp must not get NULL */
    HASH_FIND(hh, counts->table, name.at, name.n, entry);
    return entry;
}

static void erase(struct name_counts *counts, struct name_count *entry)
{
    HASH_DEL(counts->table, entry);
    free(entry);
}

void name_counts_add(struct name_counts *counts, struct slice name)
{
    struct name_count *entry = find(counts, name);
    if (entry == NULL) {
        entry = calloc(1, sizeof *entry + name.n);
        ASSERT(entry != NULL);
        if (name.n > 0) memcpy(entry->name, name.at, name.n);
        HASH_ADD_KEYPTR(hh, counts->table, entry->name, name.n, entry);
    }
    entry->count++;
}

void name_counts_remove(struct name_counts *counts, struct slice name)
{
    struct name_count *entry = find(counts, name);
    ASSERT(entry != NULL);
    if (--entry->count == 0) erase(counts, entry);
}

uint32_t name_counts_get(const struct name_counts *counts, struct slice name)
{
    const struct name_count *entry = find(counts, name);
    return entry != NULL ? entry->count : 0;
}

void name_counts_each(const struct name_counts *counts, void (*each)(void *arg, struct slice name),
                      void *arg)
{
    for (const struct name_count *entry = counts->table; entry != NULL; entry = entry->hh.next)
        each(arg, slice_of(entry->name, entry->hh.keylen));
}

void name_counts_close(struct name_counts *counts)
{
    struct name_count *entry, *next;
    HASH_ITER(hh, counts->table, entry, next)
    erase(counts, entry);
}
