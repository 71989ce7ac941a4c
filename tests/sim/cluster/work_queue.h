/* A queue that moves between two clusters, with the checker of the invariant S6
 * (docs/development/simulation.md). It judges only what its own clients read.
 *
 *     jobs -> the workers of a share group -> done
 *
 * Every function runs the world, and a broken invariant ends the test. */
#ifndef FLOTILLA_TESTS_SIM_CLUSTER_WORK_QUEUE_H
#define FLOTILLA_TESTS_SIM_CLUSTER_WORK_QUEUE_H

#include "tests/sim/cluster/two_clusters.h"

#define WORK_QUEUE_JOBS "jobs"
#define WORK_QUEUE_DONE "done"

struct work_queue;

/* Creates its topics and its group in that cluster. */
struct work_queue *work_queue_new(struct served_cluster *at);
void work_queue_enable_queue_retention(struct work_queue *q);
void work_queue_free(struct work_queue *q);

void work_queue_add_job(struct work_queue *q);
/* May add a job, and may let a worker finish part of the backlog. */
void work_queue_step(struct work_queue *q);
/* A trial worker accepts jobs on the standby without doing them. It may die as a member. */
void work_queue_drill(struct work_queue *q, struct served_cluster *standby);
/* The operator resets or deletes the group's offsets, so that jobs are done again. */
void work_queue_replay(struct work_queue *q);
/* A check has said that a failover keeps the records and offsets from before this time. */
void work_queue_promise(struct work_queue *q, int64_t until_ms);
/* Reads the jobs that the standby has. A failover must lose none of them. */
void work_queue_observe(struct work_queue *q, struct served_cluster *standby);

/* After a planned switch. */
void work_queue_move(struct work_queue *q, struct served_cluster *to);
void work_queue_fail_over(struct work_queue *q, struct served_cluster *to);
/* Finishes all jobs, and checks the results of every job that was ever sent. */
void work_queue_judge(struct work_queue *q);

#endif
