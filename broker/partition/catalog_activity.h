/* Which replicas of a catalog may have changed, so that periodic work can skip the sleeping ones. */
#ifndef FLOTILLA_BROKER_PARTITION_CATALOG_ACTIVITY_H
#define FLOTILLA_BROKER_PARTITION_CATALOG_ACTIVITY_H

#include <stdbool.h>
#include <stdint.h>

struct catalog;

/* Changes when a replica is added, started, stopped or removed. */
uint64_t catalog_generation(const struct catalog *c);
/* Visits the replicas that have changed since that generation, some more than once. Returns false,
 * and visits none, if they are too many or one has no known Raft group. */
bool catalog_each_changed(const struct catalog *c, uint64_t since_generation,
                          void (*each)(void *arg, uint64_t raft_group, uint64_t replica_id),
                          void *arg);
/* As host_each_active (common/raft/sleep.h). Stopped replicas are not visited. */
void catalog_each_active(const struct catalog *c, uint64_t recent_ms,
                         void (*each)(void *arg, uint64_t raft_group, uint64_t replica_id),
                         void *arg);

#endif
