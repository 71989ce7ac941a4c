/* The workload of short stalls (stall_workload.h) in a randomized run. The other faults would excuse
 * a doubled record, so its stalls come before them, and are drawn from the world's dice. */
#include "tests/sim/cluster/stall_workload.h"
#include "tests/sim/random/storm.h"

enum { STALLS = 3, REPLICATION = 3 };

static void begin(struct storm *s)
{
    struct stall_workload *w = stall_workload_new(s->k, s->admin, REPLICATION);
    for (int i = 0; i < STALLS; i++)
        stall_workload_stall(w, (enum stall_kind)storm_dice(s, STALL_KINDS));
    stall_workload_end(w);
    storm_drop(s, STALL_TOPIC);
}

const struct storm_part stalls_part = { .verbs = { .part = "stalls" }, .begin = begin };
