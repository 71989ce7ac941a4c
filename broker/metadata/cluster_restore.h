/* What the metadata says about a restore of this cluster from its bucket. */
#ifndef FLOTILLA_BROKER_METADATA_CLUSTER_RESTORE_H
#define FLOTILLA_BROKER_METADATA_CLUSTER_RESTORE_H

#include "broker/metadata/cluster.h"
#include "proto/gen/restore_plan.h"

/* Not 0 while the cluster is restored. It is set before the first topic exists. Until it is 0 again,
 * no other topic can be created, and clients can neither produce nor use groups. */
uint64_t cluster_restore_id(const struct cluster *c);
/* How many partitions the lost cluster's __consumer_offsets had, once they are to be loaded; else 0. */
int32_t cluster_restore_offsets_partitions(const struct cluster *c);
/* Never NULL. Valid until the next cluster_apply, like the result of the next function. */
const struct restore_plan *cluster_restore_plan(const struct cluster *c);
/* NULL unless a restore of one topic runs and includes the partition. */
const struct topic_restore_plan *
cluster_restore_of_partition(const struct cluster *c, struct uuid topic_id, int32_t partition);
/* Whether a restore, of the cluster or of this topic, may still bring back the progress of groups. */
bool cluster_restores_progress(const struct cluster *c, struct uuid topic_id);
/* The cluster has no topics but internal ones, and has not been restored. */
bool cluster_can_be_restored(const struct cluster *c);

#endif
