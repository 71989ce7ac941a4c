/* Copies what lag_verdict needs from a classic, consumer or streams group: its committed offsets, its
 * subscriptions, the owners of its partitions, and the state of its rebalances. */
#ifndef FLOTILLA_BROKER_LAG_LAG_OBSERVE_H
#define FLOTILLA_BROKER_LAG_LAG_OBSERVE_H

#include "broker/group/coordinator.h"
#include "broker/lag/lag_verdict.h"
#include "common/rpc/request.h"

struct lag_observer {
    const struct cluster *cluster;
    struct arena *arena;          /* of the result */
    const struct request *viewer; /* topics that it may not describe are left out; may be NULL */
    int64_t default_limit_ms;
};

/* Fills `g`, of which only the id and the times are set. The history comes from `previous`, which may
 * be NULL. Returns false if the arena is full. */
bool lag_observe(const struct lag_observer *observer, const struct desk *d,
                 const struct lag_group *previous, struct lag_group *g);
/* Such a group keeps its last subscription even without members and offsets. */
bool lag_observe_has_own_limit(const struct cluster *c, struct slice group_id);

#endif
