/* Recognizes a replica that a forced recovery or a restore has abandoned.
 *
 * Such replicas can be a majority of their old Raft group, and elect a leader before the controllers
 * have stopped them. What that leader acknowledged would be lost, so requests must not reach it. */
#ifndef FLOTILLA_BROKER_METADATA_ABANDONED_REPLICA_H
#define FLOTILLA_BROKER_METADATA_ABANDONED_REPLICA_H

#include "broker/metadata/cluster.h"

/* A replica that the metadata does not list yet has a higher id than those that it lists. */
static inline bool replica_is_abandoned(const struct cluster_partition *p, uint64_t replica_id)
{
    bool has_successor = false;
    for (const struct cluster_replica *r = p->replicas; r < p->replicas + p->replicas_n; r++) {
        if (r->replica_id == replica_id || (!r->is_leaving && r->replica_id < replica_id))
            return false;
        has_successor |= r->replica_id > replica_id;
    }
    return has_successor;
}

#endif
