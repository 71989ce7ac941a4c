/* Decides when leadership returns to a partition's preferred replica (auto.leader.rebalance.enable).
 *
 * Leadership returns once the preferred replica has been caught up for a delay. The delay grows each
 * time a return fails or does not last, so an unhealthy broker cannot make leadership flap. A clean
 * shutdown of the preferred broker is not such a failure.
 *
 * Owned by the reconciler and kept only in memory: a new leading controller starts with the shortest
 * delay. Time is an argument. */
#ifndef FLOTILLA_CONTROLLER_PLAN_REBALANCE_H
#define FLOTILLA_CONTROLLER_PLAN_REBALANCE_H

#include <stdbool.h>
#include <stdint.h>

struct attempts;
struct seen;
struct wanted;
struct wanted_partition;

enum {
    REBALANCE_DELAY_MS = 1000,
    REBALANCE_DELAY_FACTOR = 5,
    /* The longest delay, and how long a return must last to count as a success. Kafka checks the
     * balance at this interval. */
    REBALANCE_DELAY_MAX_MS = 300000,
    /* Between two partitions, so that a large broker is not hit by all of its elections at once. */
    REBALANCE_SPACING_MS = 4,
};

struct rebalance {
    /* private */
    struct leader_return *by_raft_group;
    uint64_t next_slot_ms;
};

/* Forgets all partitions. A zeroed struct is ready for use. */
void rebalance_clear(struct rebalance *b);
/* Called before each comparison, for the partitions that it covers. */
void rebalance_update(struct rebalance *b, const struct wanted *w, const struct seen *s,
                      const struct attempts *a, uint64_t now_ms);
/* Forgets the returns that have lasted, and the partitions that no longer exist. */
void rebalance_prune(struct rebalance *b, bool (*exists)(void *arg, uint64_t raft_group), void *arg,
                     uint64_t now_ms);

struct rebalance_schedule {
    uint64_t due_ms; /* 0: the preferred replica leads, or cannot lead now */
    /* Returns have failed repeatedly, so the partition counts as settled while it waits. */
    bool is_backing_off;
};
struct rebalance_schedule rebalance_schedule(const struct rebalance *b,
                                             const struct wanted_partition *p, const struct seen *s,
                                             uint64_t now_ms);

#endif
