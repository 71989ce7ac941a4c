/* A map from partitions to pointers. Neighbouring partitions share one entry of the hash table, so a
 * visit of a large partition_set costs few allocations and cache misses.
 *
 * Used only on the event loop. It needs no close once all values are NULL again. */
#ifndef FLOTILLA_BROKER_GROUP_CORE_PARTITION_MAP_H
#define FLOTILLA_BROKER_GROUP_CORE_PARTITION_MAP_H

#include "broker/group/core/partition_set.h"
#include "common/base/buf.h"

struct partition_map {
    struct account *account; /* may be NULL */
    /* private */
    struct partition_block *blocks, *latest;
};

/* Returns NULL for a partition without a value. */
void *partition_map_get(struct partition_map *map, struct topic_partition p);
/* Returns the earlier value. A NULL `value` erases it. */
void *partition_map_put(struct partition_map *map, struct topic_partition p, void *value);

#endif
