/* Finds the partitions of the cluster view by their Raft group.
 *
 * Every broker indexes every partition of the cluster and looks one up for each leader announcement.
 * The controllers number Raft groups consecutively, so the number itself is the hash: a lookup touches
 * one partition, and an entry takes 16 bytes where hash_table.h takes over 56.
 *
 * The index does not own the partitions, and a partition is in one index at a time. A zeroed index is
 * empty. Used only on the event loop. */
#ifndef FLOTILLA_BROKER_METADATA_PARTITION_INDEX_H
#define FLOTILLA_BROKER_METADATA_PARTITION_INDEX_H

#include "broker/metadata/cluster.h"

struct partition_index {
    struct cluster_partition **buckets;
    size_t buckets_n; /* zero or a power of two, and at least `n` */
    size_t n;
};

/* Leaves it empty. */
void partition_index_clear(struct partition_index *x);
/* The index must not have a partition of the same Raft group. */
void partition_index_add(struct partition_index *x, struct cluster_partition *p);
void partition_index_remove(struct partition_index *x, const struct cluster_partition *p);
/* NULL if there is none. */
struct cluster_partition *partition_index_find(const struct partition_index *x,
                                               uint64_t raft_group);

#endif
