/* A simulated Kafka Streams application of three processes with two threads each. Its members lose
 * responses, revoke slowly, warm up, restart and crash. They check these invariants:
 *
 * SG1  No task has two active owners.
 * SG2  No process has two copies of a task.
 * SG3  A previous owner's commit with an older epoch fails once the task has moved.
 * SG4  No member gets the status of a missing source or of wrong partition counts.
 * SG5  A member that keeps its session is not fenced or forgotten.
 * SG6  Once the faults end, every task runs according to its member, with a standby and in balance.
 * SG7  Every member's endpoint table then names the owners. */
#ifndef FLOTILLA_TESTS_SIM_CLUSTER_STREAMS_WORKLOAD_H
#define FLOTILLA_TESTS_SIM_CLUSTER_STREAMS_WORKLOAD_H

#include "tests/sim/cluster/flotilla.h"

#define STREAMS_GROUP "application"
#define STREAMS_SOURCE "app-source"
#define STREAMS_REPARTITION "app-middle"
#define STREAMS_CHANGELOG "app-changelog"

struct streams_workload;

struct streams_tally {
    uint64_t joins, revocations, warmups, lost_responses, stale_commits, statuses;
};

/* Configures the group. The cluster must have no faults. */
struct streams_workload *streams_workload_new(struct flotilla *f);
/* Creates the source and starts the members, which have faults of their own for so long. */
void streams_workload_start(struct streams_workload *w, uint64_t faulty_ms);
/* Turns SG4 off, for a test that changes the topics. */
void streams_workload_excuse_statuses(struct streams_workload *w);
/* Ends the members' faults, and runs the world until SG6 and SG7 hold. */
void streams_workload_judge(struct streams_workload *w);
struct streams_tally streams_workload_tally(const struct streams_workload *w);
/* The members fall silent, so that their topics can be deleted. */
void streams_workload_stop(struct streams_workload *w);
void streams_workload_free(struct streams_workload *w);

#endif
