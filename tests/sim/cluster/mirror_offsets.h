/* Commits and reads group offsets in simulated clusters. Each function runs the world, tries the brokers
 * in turn as a client would, and fails the test if none has accepted the request after a minute. */
#ifndef FLOTILLA_TESTS_SIM_CLUSTER_MIRROR_OFFSETS_H
#define FLOTILLA_TESTS_SIM_CLUSTER_MIRROR_OFFSETS_H

#include "tests/sim/cluster/two_clusters.h"

/* As a consumer that assigns its own partitions. */
void mirror_offsets_commit(struct served_cluster *c, const char *group, const char *topic,
                           int32_t partition, int64_t offset);
/* -1 if there is none. It asks for all topics, so a mirror does not refresh the group. */
int64_t mirror_offsets_read(struct served_cluster *c, const char *group, const char *topic,
                            int32_t partition);
/* The group need not exist. */
void mirror_offsets_delete_group(struct served_cluster *c, const char *group);

#endif
