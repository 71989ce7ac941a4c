/* How much of a topic this broker stores, for TopicStats and the metrics. */
#ifndef FLOTILLA_BROKER_HANDLERS_TOPIC_USAGE_H
#define FLOTILLA_BROKER_HANDLERS_TOPIC_USAGE_H

#include "broker/context/context.h"

struct replica_usage {
    bool leads;
    uint64_t size_bytes, start_offset, end_offset;
    uint64_t gap_offsets; /* among those */
};

/* Returns false if the partition has no running replica on this broker. */
bool replica_usage_of(const struct broker *b, const struct cluster_topic *t, size_t partition,
                      struct replica_usage *out);

struct topic_usage {
    size_t replicas;
    uint64_t disk_bytes;
    uint64_t leader_bytes, leader_records; /* of the replicas that lead */
};

struct topic_usage topic_usage_of(const struct broker *b, const struct cluster_topic *t);

#endif
