#include "broker/handlers/nearest.h"

#include "broker/handlers/topic_view.h"

static bool stands_in(const struct broker *b, int32_t node_id, struct slice rack,
                      const char *listener)
{
    const struct cluster_broker *cb = cluster_broker(b->cluster, node_id);
    return cb != NULL && slice_equal(slice_of_text(cb->rack), rack) &&
           cluster_listener(cb, listener) != NULL;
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
            replica_is_in_sync(b, r, &leading) &&
            partition_is_held_at(t->hosted, r->replica_id, offset))
            return r->broker;
    }
    return -1;
}
