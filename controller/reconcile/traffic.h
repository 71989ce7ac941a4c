/* The partitions' client traffic of the last five minutes, from the leaders' heartbeats.
 *
 * Owned by struct sessions and used only on the event loop. It has about 200 bytes for each partition
 * that had traffic in that time. A new controller leader starts with nothing. Time is an argument. */
#ifndef FLOTILLA_CONTROLLER_RECONCILE_TRAFFIC_H
#define FLOTILLA_CONTROLLER_RECONCILE_TRAFFIC_H

#include "controller/plan/balance.h"
#include "proto/gen/broker_heartbeat.h"

struct traffic_history {
    /* private */
    struct partition_history *by_raft_group;
    uint64_t started_ms;
    uint64_t pruned_bucket;
};

/* Forgets everything, and measures from now on. A zeroed struct may be passed. */
void traffic_history_restart(struct traffic_history *h, uint64_t now_ms);
/* The traffic is spread evenly over the interval that ends now. */
void traffic_history_add(struct traffic_history *h, uint64_t now_ms, uint32_t interval_ms,
                         const struct broker_heartbeat_traffic *traffic);
/* Drops the partitions that have been silent for five minutes. */
void traffic_history_prune(struct traffic_history *h, uint64_t now_ms);

/* False during the first half minute, when nothing is known about any partition. */
bool traffic_history_is_known(const struct traffic_history *h, uint64_t now_ms);
/* Sets the rate of each measure. The lasting ones are 0 until five minutes have been observed. */
void traffic_history_rates(const struct traffic_history *h, uint64_t now_ms, uint64_t raft_group,
                           uint64_t bytes_per_second[BALANCE_MEASURES]);

/* In bytes per second: of the last minute, and of its slowest third. */
struct write_rates {
    double mean, lowest;
    bool is_early; /* less than a minute was observed, and both are the mean of that time */
};
struct write_rates traffic_history_writes(const struct traffic_history *h, uint64_t now_ms,
                                          uint64_t raft_group);

#endif
