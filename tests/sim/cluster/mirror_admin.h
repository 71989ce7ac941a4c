/* AlterMirror and DescribeMirrors for simulated clusters. Each function runs the world. A cluster has
 * one mirror, named MIRROR_NAME, unless a test sends requests of its own. */
#ifndef FLOTILLA_TESTS_SIM_CLUSTER_MIRROR_ADMIN_H
#define FLOTILLA_TESTS_SIM_CLUSTER_MIRROR_ADMIN_H

#include "proto/gen/alter_mirror.h"
#include "proto/gen/describe_mirrors.h"
#include "tests/sim/cluster/two_clusters.h"

#define MIRROR_NAME "m"
#define SOURCE_BOOTSTRAP                                                                           \
    SOURCE_PREFIX "broker1:9092," SOURCE_PREFIX "broker2:9092," SOURCE_PREFIX "broker3:9092"

struct alter_mirror_request mirror_admin_request(enum alter_mirror_action action);
/* 0, or the error code with its message in `text`; -1 if no controller responded. */
int mirror_admin_alter(struct served_cluster *c, const struct alter_mirror_request *q,
                       char text[512]);
/* These three fail the test unless they succeed. The mirror copies all topics and groups. */
void mirror_admin_require(struct served_cluster *c, const struct alter_mirror_request *q);
void mirror_admin_create(struct served_cluster *c, const char *bootstrap);
void mirror_admin_create_from(struct served_cluster *c, struct mirror_source source);

/* With partitions and groups, in the arena. NULL if it does not exist, or no controller responded. */
const struct describe_mirrors_mirror *mirror_admin_describe(struct served_cluster *c,
                                                            struct arena *a);
const struct describe_mirrors_topic *mirror_admin_topic(struct served_cluster *c, const char *topic,
                                                        struct arena *a);
/* Waits until the topic has that state and reason. Fails the test after max_ms, with its status. */
const struct describe_mirrors_topic *mirror_admin_await(struct served_cluster *c, const char *topic,
                                                        enum describe_mirrors_state state,
                                                        enum mirror_reason reason, uint64_t max_ms,
                                                        struct arena *a);

#endif
