/* Keeps the superseded replicas of an accepted copy from running.
 *
 * A copy's Raft configurations are as old as its logs. If a partition has gained voters since, or has
 * left the broker, a majority of the old voters need not overlap a majority of the present ones. The
 * copy could then lead beside the real leader, or depose it. */
#ifndef FLOTILLA_BROKER_AGENT_SUPERSEDED_H
#define FLOTILLA_BROKER_AGENT_SUPERSEDED_H

#include "common/base/status.h"

struct catalog;
struct cluster;
struct hello_assigned_replica_array;

/* Blocking, while no replica is open. `cached` is the copy's metadata, and `assigned` comes from the
 * controller leader. */
enum status superseded_set_aside(struct catalog *catalog, const struct cluster *cached,
                                 const struct hello_assigned_replica_array *assigned);

#endif
