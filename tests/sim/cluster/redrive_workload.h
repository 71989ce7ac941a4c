/* A workload of dead letters and redrives for a simulated cluster, with the checkers of the invariants
 * R1 to R7 (docs/development/simulation.md). Its model is a plain set of messages.
 *
 * The messages circle between a queue and its dead-letter queue: a worker fails each, a second one holds
 * some dead letters for a while, and an operator starts and cancels redrives. A broken invariant ends
 * the test. */
#ifndef FLOTILLA_TESTS_SIM_CLUSTER_REDRIVE_WORKLOAD_H
#define FLOTILLA_TESTS_SIM_CLUSTER_REDRIVE_WORKLOAD_H

#include "tests/sim/cluster/flotilla_kafka.h"

#define REDRIVE_JOBS "redrive-jobs"
#define REDRIVE_DEAD "redrive-dead"

struct redrive_workload;

/* Creates the queues, sends the messages, and starts the clients. */
struct redrive_workload *redrive_workload_new(struct flotilla *f);
/* After the faults have ended: stops the clients, and compares the queues with the model. It then moves
 * and deletes chosen messages, lets every message fail on low disks, and redrives them while it kills a leader. Returns how many
 * messages had come back before. */
uint64_t redrive_workload_judge(struct redrive_workload *w);
void redrive_workload_free(struct redrive_workload *w);

#endif
