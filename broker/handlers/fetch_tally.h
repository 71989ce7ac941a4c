/* How many bytes each partition has for a Fetch that waits for min_bytes. A tally remembers where
 * it ended, so each batch is counted once, however often the Fetch wakes.
 *
 * Tallies decide only when the Fetch reads, never what it returns. One that compaction or retention
 * has outdated therefore causes at most an early response.
 *
 * Owned by one Fetch and used only on the event loop. */
#ifndef FLOTILLA_BROKER_HANDLERS_FETCH_TALLY_H
#define FLOTILLA_BROKER_HANDLERS_FETCH_TALLY_H

#include "common/base/arena.h"
#include "common/base/uuid.h"
#include "common/storage/entry.h"

struct fetch_position {
    struct uuid topic_id;
    int64_t partition_index;
    uint64_t offset;
};

struct fetch_tally {
    uint64_t end_offset; /* the batches from the fetch offset up to here are counted */
    size_t bytes;
    bool is_full; /* the next batch exceeds a limit, so later ones cannot add to the response */
};

/* Zeroed at first. */
struct fetch_tallies {
    struct fetch_tally_row *rows;
};

/* Finds or begins the tally from this position on. Returns NULL if the arena is full. */
struct fetch_tally *fetch_tallies_get(struct fetch_tallies *all, struct fetch_position position,
                                      struct arena *arena);
void fetch_tallies_close(struct fetch_tallies *all);

/* Adds the result of a read from tally->end_offset, which could have gone up to `end_offset`. */
void fetch_tally_add(struct fetch_tally *tally, const struct entry *entries, size_t n,
                     uint64_t end_offset);

#endif
