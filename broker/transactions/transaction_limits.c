#include "broker/transactions/transaction_limits.h"

static size_t replicas_on(const struct cluster_topic *topic, int32_t broker)
{
    size_t n = 0;
    for (size_t i = 0; i < topic->partitions_n; i++)
        for (uint32_t j = 0; j < topic->partitions[i].replicas_n; j++)
            n += topic->partitions[i].replicas[j].broker == broker;
    return n;
}

size_t transaction_partition_bytes_max(const struct cluster_topic *topic, int32_t partition)
{
    const struct cluster_partition *p = cluster_partition(topic, partition);
    size_t bytes_max = LIMIT_TRANSACTION_STORE_BYTES;
    for (uint32_t i = 0; p != NULL && i < p->replicas_n; i++) {
        size_t part = TRANSACTION_BROKER_BYTES_MAX / replicas_on(topic, p->replicas[i].broker);
        if (part < bytes_max) bytes_max = part;
    }
    return bytes_max;
}
