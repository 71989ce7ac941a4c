/* What verify_records.c, verify_offsets.c and verify_fetch.c share. */
#ifndef FLOTILLA_CLI_MIRROR_RECORDS_CHECK_H
#define FLOTILLA_CLI_MIRROR_RECORDS_CHECK_H

#include "controller/cli/commands/mirror/inventory.h"
#include "controller/cli/commands/mirror/mirror_wait.h"
#include "controller/cli/commands/mirror/verify.h"

enum { RECORDS_WINDOW = 64 /* partitions that are compared at once */ };

/* What is known about a side that returns no records although its log goes on. */
struct silence {
    enum { SILENCE_UNEXPLAINED, SILENCE_MAY_BE_GAP, SILENCE_HIDES_RECORDS } kind;
    unsigned responses;
    bool needs_explanation;
};

struct partition_check {
    const struct describe_mirrors_topic *topic;
    int32_t partition;
    bool is_compacted, may_be_tiered[SIDES], may_discard[SIDES], lists_absent;
    int64_t tombstone_retention_ms;
    int64_t promoted_at; /* -1 while the partition is a mirror */
    int64_t start[SIDES], end[SIDES];
    int64_t source_high_watermark;
    bool has_failed; /* and that has been reported */
    struct checkpoint_key key;
    struct checkpoint earlier; /* at offset 0 if the comparison does not resume */
    /* While it is in the window. */
    struct comparison *comparison;
    uint64_t progress_ms;
    struct silence silence[SIDES];
    bool is_out_of_range;
    const char *last_error;
};

struct records_check {
    struct verification *v;
    struct partition_check *partitions; /* ordered by topic and partition, as the window is */
    struct partition_offset *offsets;   /* room for one of each partition */
    size_t n, begun;
    struct partition_check *window[RECORDS_WINDOW];
    size_t window_n, keys_left, rounds;
    uint64_t stall_ms_max;
    int64_t began_wall_ms;
    struct checkpoints checkpoints;
    uint64_t saved_ms;
    struct ticker ticker;
};

static inline uint64_t now_of(const struct records_check *c)
{
    return loop_now_ms(&c->v->cli->loop);
}

const char *partition_check_name(struct records_check *c, const struct partition_check *p);
/* Reports the partition as not compared, once. */
void partition_check_fail(struct records_check *c, struct partition_check *p, const char *why);

/* Lists the partitions, compares their starts and ends, and sets the ranges whose records count. */
void records_check_offsets(struct records_check *c);
/* Gives each comparison of the window what it wants from both clusters. */
void records_check_fetch(struct records_check *c);

#endif
