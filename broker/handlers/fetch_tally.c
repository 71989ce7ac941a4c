#include "broker/handlers/fetch_tally.h"

#include <assert.h>

#include "common/base/assert.h"
#include "common/base/hash_table.h"

static_assert(sizeof(struct fetch_position) == sizeof(struct uuid) + 2 * sizeof(uint64_t),
              "a key must have no padding");

struct fetch_tally_row {
    UT_hash_handle hh;
    struct fetch_position position;
    struct fetch_tally tally;
};

struct fetch_tally *fetch_tallies_get(struct fetch_tallies *all, struct fetch_position position,
                                      struct arena *arena)
{
    struct fetch_tally_row *row = NULL;
    HASH_FIND(hh, all->rows, &position, sizeof position, row);
    if (row != NULL) return &row->tally;
    row = arena_alloc(arena, sizeof *row);
    if (row == NULL) return NULL;
    row->position = position;
    row->tally = (struct fetch_tally){ .end_offset = position.offset };
    HASH_ADD(hh, all->rows, position, sizeof position, row);
    return &row->tally;
}

void fetch_tallies_close(struct fetch_tallies *all)
{
    HASH_CLEAR(hh, all->rows);
}

void fetch_tally_add(struct fetch_tally *tally, const struct entry *entries, size_t n,
                     uint64_t end_offset)
{
    ASSERT(!tally->is_full);
    for (size_t i = 0; i < n; i++) tally->bytes += entries[i].length_bytes;
    if (n > 0) tally->end_offset = entry_offset_end(&entries[n - 1]);
    tally->is_full = tally->end_offset < end_offset;
}
