/* Decides which ranges a Fetch names, and how many bytes of each, so that a byte costs the same
 * however many partitions a topic has. Pure.
 *
 * A broker returns only whole batches, and exceeds a partition's limit only for the first batch of a
 * response. Dividing a Fetch among all partitions would therefore bring one batch at a time. Instead
 * a Fetch names as many ranges as are expected to fill it, and the ranges take turns. */
#ifndef FLOTILLA_CLI_FETCH_PLAN_H
#define FLOTILLA_CLI_FETCH_PLAN_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

struct consume_range;

struct fetch_plan {
    /* Set these, and zero the others. */
    int32_t fetch_bytes;
    int32_t partition_bytes; /* exceeded only for a larger batch */
    bool is_following;       /* any range may be empty, so each Fetch names all of them */
    /* private */
    double seen_bytes, seen_offsets; /* of recent batches */
    uint32_t last_batch_bytes, batch_bytes_max;
    uint64_t turns;
};

/* For a command, which reads as fast as it can. */
#define FETCH_PLAN_OF_COMMAND                                                                      \
    ((struct fetch_plan){ .fetch_bytes = 8 << 20, .partition_bytes = 1 << 20 })

/* Sorts one leader's unfinished ranges by their turn, and returns how many of them to fetch. */
size_t fetch_plan_choose(const struct fetch_plan *p, struct consume_range **ranges, size_t n);
int32_t fetch_plan_max_bytes(const struct fetch_plan *p, const struct consume_range *range);

void fetch_plan_note_batch(struct fetch_plan *p, uint32_t size_bytes, int64_t offsets_n);
/* Puts the range behind all others. */
void fetch_plan_end_turn(struct fetch_plan *p, struct consume_range *range);

#endif
