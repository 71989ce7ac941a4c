/* Divides a broker's memory for transactional ids among the partitions of __transaction_state.
 *
 * Every replica keeps all ids of its partition, but only the leader can refuse one. A partition
 * therefore gets an equal part of the memory of whichever of its brokers has the most replicas.
 * Nothing here has effects. */
#ifndef FLOTILLA_BROKER_TRANSACTIONS_TRANSACTION_LIMITS_H
#define FLOTILLA_BROKER_TRANSACTIONS_TRANSACTION_LIMITS_H

#include "broker/metadata/cluster.h"

/* All replicas of one broker together. Open transactions may take a sixth more. */
#define TRANSACTION_BROKER_BYTES_MAX MIB(512)

/* The memory at which the partition refuses new ids; at most LIMIT_TRANSACTION_STORE_BYTES. */
size_t transaction_partition_bytes_max(const struct cluster_topic *topic, int32_t partition);

#endif
