#include "broker/handlers/topic_usage.h"

#include "broker/partition/partition_gap.h"

bool replica_usage_of(const struct broker *b, const struct cluster_topic *t, size_t partition,
                      struct replica_usage *out)
{
    const struct partition *p = catalog_find(b->catalog, t->topic_id, (int32_t)partition,
                                             t->partitions[partition].raft_group);
    if (p == NULL || partition_replica(p) == NULL) return false;
    struct partition_facts facts;
    struct rlog_facts log_facts = { .size_bytes = 0 };
    const struct rlog *log = replica_log(partition_replica(p));
    partition_facts(p, &facts);
    if (log != NULL) rlog_facts(log, &log_facts);
    *out = (struct replica_usage){ .leads = facts.is_serving,
                                   .size_bytes = log_facts.size_bytes,
                                   .start_offset = facts.log_start_offset,
                                   .end_offset = facts.high_watermark };
    out->gap_offsets = out->end_offset - out->start_offset -
                       partition_count_offsets(p, out->start_offset, out->end_offset);
    return true;
}

struct topic_usage topic_usage_of(const struct broker *b, const struct cluster_topic *t)
{
    struct topic_usage sum = { 0 };
    for (size_t i = 0; i < t->partitions_n; i++) {
        struct replica_usage replica;
        if (!replica_usage_of(b, t, i, &replica)) continue;
        sum.replicas++;
        sum.disk_bytes += replica.size_bytes;
        if (!replica.leads) continue;
        sum.leader_bytes += replica.size_bytes;
        if (replica.end_offset > replica.start_offset)
            sum.leader_records += replica.end_offset - replica.start_offset - replica.gap_offsets;
    }
    return sum;
}
