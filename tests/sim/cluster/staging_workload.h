/* Delayed and half messages in a simulated cluster, with the invariants Q7 to Q10 of
 * docs/development/simulation.md. One producer per partition stages messages, decides or cancels
 * some, and remembers what it was told. It sends some batches in transactions, and aborts half of
 * those. The workload also makes the brokers' clocks jump. */
#ifndef FLOTILLA_TESTS_SIM_CLUSTER_STAGING_WORKLOAD_H
#define FLOTILLA_TESTS_SIM_CLUSTER_STAGING_WORKLOAD_H

#include "tests/sim/cluster/flotilla_kafka.h"

#define STAGING_TOPIC "due.later"
#define STAGING_TARGET_TOPIC "due"
#define STAGING_CHECKS_TOPIC "due.checks"

struct staging_workload;

struct staging_tally {
    uint64_t delivered, canceled, late_cancellations, expired, checks;
    uint64_t transactions_committed, aborted; /* `aborted` counts messages */
    uint64_t refused_commits, notices;
    uint64_t runs_seen; /* how often the inspection met a replica with a run of timers */
};

/* Creates the topics, and begins. */
struct staging_workload *staging_workload_new(struct flotilla *f);
void staging_workload_free(struct staging_workload *w);
/* Stages nothing more, and runs until every request has been answered. */
void staging_workload_stop(struct staging_workload *w);
/* Q10: moves all clocks past the longest delay, and runs until nothing is pending. */
void staging_workload_expect_drained(struct staging_workload *w);
/* Q7 and Q8, from what the target and the check topic hold. */
struct staging_tally staging_workload_judge(struct staging_workload *w);

#endif
