#include "broker/handlers/nearest.h"

#include "broker/handlers/topic_view.h"
#include "common/raft/health.h"

static bool stands_in(const struct broker *b, int32_t node_id, struct slice rack,
                      const char *listener)
{
    const struct cluster_broker *cb = cluster_broker(b->cluster, node_id);
    return cb != NULL && slice_equal(slice_of_text(cb->rack), rack) &&
           cluster_listener(cb, listener) != NULL;
}

/* The ISR is defined by time, but a follower that is too many entries behind rejects readers. */
static bool is_close_enough_to_serve(const struct replica_facts *leading, uint64_t replica_id)
{
    for (size_t i = 0; i < leading->members_n; i++)
        if (leading->members[i].replica_id == replica_id)
            return leading->match_index[i] + REPLICA_LAG_ENTRIES >= leading->commit_index;
    return false;
}

int32_t nearest_replica(const struct broker *b, const struct target *t, struct slice rack,
                        const char *listener, uint64_t offset)
{
    struct replica_facts leading;
    if (rack.n == 0 || slice_equal(slice_of_text(b->config->rack), rack)) return -1;
    replica_facts(partition_replica(t->hosted), &leading);
    for (size_t i = 0; i < t->partition->replicas_n; i++) {
        const struct cluster_replica *r = &t->partition->replicas[i];
        /* Whom Metadata leave out, or who sends readers away, would have them ask here again and again. */
        if (!r->is_leaving && stands_in(b, r->broker, rack, listener) &&
            replica_serves_reads(b, r, &leading) && !host_peer_is_slow(b->node.host, r->broker) &&
            is_close_enough_to_serve(&leading, r->replica_id) &&
            partition_is_held_at(t->hosted, r->replica_id, offset))
            return r->broker;
    }
    return -1;
}
