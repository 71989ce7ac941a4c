/* A workload in which topics grow and appear under consumers whose reset policy is `latest`.
 *
 * A classic group resolves a pattern itself, and a KIP-848 group leaves that to the coordinator. Each
 * has one consumer, which like librdkafka commits only where it has read something. The first topic has a
 * partition with commits, an empty one, and one with only records from before the subscription.
 *
 * N1. A group processes every record of a partition that was empty at its assignment, or is newer than
 *     its subscription. In the third partition, it processes every record since its member began there.
 *     It never commits beyond a record that it has not processed.
 * N2. It processes no record from before its subscription.
 *
 * A broken invariant ends the test. */
#ifndef FLOTILLA_TESTS_SIM_CLUSTER_GROWTH_WORKLOAD_H
#define FLOTILLA_TESTS_SIM_CLUSTER_GROWTH_WORKLOAD_H

#include "tests/sim/cluster/flotilla.h"

enum { GROWTH_TOPICS = 3, GROWTH_CONSUMERS = 2 };
extern const char *const growth_topics[GROWTH_TOPICS];

struct growth_workload;

/* Runs the world until both groups have committed. */
struct growth_workload *growth_workload_new(struct flotilla *f);
/* These two run the world, and start a producer that writes as soon as the new partition exists. They
 * return false if there are enough already. */
bool growth_workload_add_partition(struct growth_workload *w);
bool growth_workload_add_topic(struct growth_workload *w);
/* The consumer exits, and starts again after that time. Meanwhile the two idle partitions get records. */
void growth_workload_restart(struct growth_workload *w, int consumer, uint64_t down_ms);
/* After the faults have ended: adds what is still missing, and requires that all of it is processed. */
void growth_workload_judge(struct growth_workload *w);
void growth_workload_free(struct growth_workload *w);

#endif
