/* Takes a node's Raft logs back to an earlier moment, as a disk with a volatile cache or a very recent
 * snapshot does. The node cannot tell that it has lost entries. */
#ifndef FLOTILLA_TESTS_SIM_CLUSTER_LOST_TAIL_H
#define FLOTILLA_TESTS_SIM_CLUSTER_LOST_TAIL_H

#include "tests/sim/cluster/flotilla.h"

enum lost_tail_extent {
    LOST_TAIL_LOGS, /* a controller's database is then ahead of its log */
    LOST_TAIL_DIRECTORY,
};

/* The copy belongs to the simulated world. */
struct sim_disk *lost_tail_mark(struct flotilla *f, int node);
/* The node must be dead. */
void lost_tail_roll_back(struct flotilla *f, int node, const struct sim_disk *mark,
                         enum lost_tail_extent extent);

#endif
