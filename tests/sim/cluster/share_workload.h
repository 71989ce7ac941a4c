/* A share-group workload for a simulated cluster, with the checkers of the invariants Q1 to Q6 and Q9
 * (docs/development/simulation.md).
 *
 * Two groups, one of them ordered by key, consume what idempotent producers write. Their workers
 * accept, release, reject and renew records, let locks expire, crash and close their sessions. An
 * operator resets each group's offset in each topic once. A broken
 * invariant ends the test.
 *
 * Brokers need a short log.cleaner.backoff.ms. */
#ifndef FLOTILLA_TESTS_SIM_CLUSTER_SHARE_WORKLOAD_H
#define FLOTILLA_TESTS_SIM_CLUSTER_SHARE_WORKLOAD_H

#include "tests/sim/cluster/flotilla_kafka.h"

#define SHARE_JOBS_TOPIC "jobs"
#define SHARE_STATES_TOPIC "states" /* compacted */
#define SHARE_DEAD_TOPIC "dlq.jobs"

struct share_workload;

struct share_tally {
    uint64_t accepted, retried, dead_letters, resets;
    uint64_t expired, compacted; /* records that left the log before they were finished */
    uint64_t discarded;          /* finished records of a queue that followed an unfinished one */
    uint64_t seen_full;          /* how often the inspector has found the queue full */
};

/* Creates the topics, configures and initialises the groups, and starts the clients. The resets
 * begin at random times within `length_ms`. */
struct share_workload *share_workload_new(struct flotilla *f, uint64_t length_ms);
void share_workload_free(struct share_workload *w);
struct share_tally share_workload_tally(const struct share_workload *w);

/* After the faults have ended: stops the producers, waits until every record is finished, and checks
 * what became of each. It needs no controller. The clients and checkers have stopped when it
 * returns. */
void share_workload_judge(struct share_workload *w);
/* For a new workload with an odd seed. One group has no dead-letter topic until it is judged. */
void share_workload_withhold_dead_letters(struct share_workload *w);
/* The same, but meanwhile the group names a topic whose retention deletes every record at once. */
void share_workload_expire_dead_letters(struct share_workload *w);

#endif
