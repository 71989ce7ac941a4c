#include "controller/cli/commands/records/fetch_plan.h"

#include <stdlib.h>

#include "controller/cli/commands/records/record_commands.h"

static int by_turn(const void *left, const void *right)
{
    const struct consume_range *a = *(struct consume_range *const *)left;
    const struct consume_range *b = *(struct consume_range *const *)right;
    if (a->turn != b->turn) return a->turn < b->turn ? -1 : 1;
    return (a->partition > b->partition) - (a->partition < b->partition);
}

/* The size of what is left of the range and of `more_bytes`, within the limits for one partition. */
static int32_t expected_bytes(const struct fetch_plan *p, const struct consume_range *range,
                              uint32_t more_bytes)
{
    if (p->batch_bytes_max == 0) return p->partition_bytes;
    double bytes =
        (double)(range->end - range->position) * p->seen_bytes / p->seen_offsets + more_bytes;
    if (bytes > p->partition_bytes) bytes = p->partition_bytes;
    return (int32_t)(bytes < more_bytes ? more_bytes : bytes);
}

size_t fetch_plan_choose(const struct fetch_plan *p, struct consume_range **ranges, size_t n)
{
    size_t chosen = 0;
    qsort((void *)ranges, n, sizeof(struct consume_range *), by_turn);
    if (p->is_following) return n;
    for (int64_t bytes = 0; chosen < n && bytes < p->fetch_bytes; chosen++)
        bytes += expected_bytes(p, ranges[chosen], p->last_batch_bytes);
    return chosen;
}

/* A range may begin and end within a batch. Anything beyond that would be fetched in vain. */
int32_t fetch_plan_max_bytes(const struct fetch_plan *p, const struct consume_range *range)
{
    return expected_bytes(p, range, p->batch_bytes_max);
}

void fetch_plan_note_batch(struct fetch_plan *p, uint32_t size_bytes, int64_t offsets_n)
{
    if (p->seen_bytes > p->fetch_bytes) {
        p->seen_bytes /= 2;
        p->seen_offsets /= 2;
    }
    p->seen_bytes += size_bytes;
    p->seen_offsets += offsets_n > 0 ? (double)offsets_n : 1;
    p->last_batch_bytes = size_bytes;
    if (size_bytes > p->batch_bytes_max) p->batch_bytes_max = size_bytes;
}

void fetch_plan_end_turn(struct fetch_plan *p, struct consume_range *range)
{
    range->turn = ++p->turns;
}
