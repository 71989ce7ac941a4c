/* A transactional workload for a simulated cluster, with the checkers of the invariants T1 to T10
 * (docs/development/simulation.md).
 *
 * Workers run a consume-transform-produce loop over numbered inputs, in both transaction protocols.
 * They abort, hang, crash, become zombies and repeat old requests on their own. read_committed
 * readers follow the output on leaders and followers. A broken invariant ends the test.
 *
 * Brokers need few partitions in their internal topics, and a short log.cleaner.backoff.ms. */
#ifndef FLOTILLA_TESTS_SIM_CLUSTER_TXN_WORKLOAD_H
#define FLOTILLA_TESTS_SIM_CLUSTER_TXN_WORKLOAD_H

#include "tests/sim/cluster/flotilla_kafka.h"

#define TXN_RESULTS_TOPIC "results"
#define TXN_TOTALS_TOPIC "totals" /* compacted */

struct txn_workload;

struct txn_tally {
    uint64_t commits, aborts, fenced_sessions, repeated_requests;
    uint64_t index_entries; /* of the aborted-transaction index, seen in some replica */
    uint64_t compacted_records;
};

/* Creates the output topics and starts the clients. `input_topic` needs three partitions, for which
 * the workers commit offsets. */
struct txn_workload *txn_workload_new(struct flotilla *f, struct kafka *admin,
                                      const char *input_topic);
void txn_workload_free(struct txn_workload *w);
struct txn_tally txn_workload_tally(const struct txn_workload *w);

/* These run the world, and require that the faults have ended. */

/* The transactions that are active now end in time (T9), and every worker commits again. */
void txn_workload_expect_progress(struct txn_workload *w);
/* The workers vanish in the middle of a transaction. */
void txn_workload_abandon(struct txn_workload *w);
/* After txn_workload_abandon: every transaction ends in time (T9). */
void txn_workload_expect_all_ended(struct txn_workload *w);
/* After that: learns every outcome from the committed offsets, and compares all output with it. The
 * clients and checkers have stopped when it returns. */
void txn_workload_judge(struct txn_workload *w);

#endif
