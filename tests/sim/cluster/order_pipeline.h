/* An application that moves between two clusters, with the checkers of the invariants S1 to S3
 * (docs/development/simulation.md). It judges only what its own clients read.
 *
 *     later (staging) -> input -> first stage -> shuffle -> second stage -> output
 *
 * An order is written to `input`, or staged as a delayed or half message. The stages keep no state but
 * their committed offsets, and the second purges `shuffle` behind itself, as Kafka Streams does.
 * Every function runs the world, and a broken invariant ends the test. */
#ifndef FLOTILLA_TESTS_SIM_CLUSTER_ORDER_PIPELINE_H
#define FLOTILLA_TESTS_SIM_CLUSTER_ORDER_PIPELINE_H

#include "tests/sim/cluster/two_clusters.h"

#define PIPELINE_STAGING "later"
#define PIPELINE_INPUT "input"
#define PIPELINE_SHUFFLE "shuffle"
#define PIPELINE_OUTPUT "output"

struct order_pipeline;

/* Creates its topics and groups in that cluster. */
struct order_pipeline *order_pipeline_new(struct served_cluster *at);
void order_pipeline_free(struct order_pipeline *p);

/* Places an order, decides some half messages, and lets each stage work off part of its backlog. */
void order_pipeline_step(struct order_pipeline *p);
/* A trial consumer commits any offset on the standby, under the group id of a stage. */
void order_pipeline_drill(struct order_pipeline *p, struct served_cluster *standby);
/* The operator was told that a failover keeps what was acknowledged before this time. */
void order_pipeline_promise(struct order_pipeline *p, int64_t until_ms);
/* Notes which orders the standby has. A failover must keep those too. */
void order_pipeline_observe(struct order_pipeline *p, struct served_cluster *standby);

/* After a planned switch. Both clusters must have the same results. */
void order_pipeline_move(struct order_pipeline *p, struct served_cluster *to);
void order_pipeline_fail_over(struct order_pipeline *p, struct served_cluster *to);
/* Finishes all orders, and checks their results. */
void order_pipeline_judge(struct order_pipeline *p);

#endif
