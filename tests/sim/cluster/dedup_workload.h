/* A workload for a queue that deduplicates, with the checkers of the invariants D1 to D5
 * (docs/development/simulation.md).
 *
 * Senders post batches of new and repeated ids over REST. A worker deletes the messages, an operator
 * purges the queue, and a reader follows the log. Each request goes to a random broker. The model is a
 * plain list of what the clients have seen. A broken invariant ends the test. */
#ifndef FLOTILLA_TESTS_SIM_CLUSTER_DEDUP_WORKLOAD_H
#define FLOTILLA_TESTS_SIM_CLUSTER_DEDUP_WORKLOAD_H

#include "tests/sim/cluster/flotilla.h"

#define DEDUP_QUEUE "dedup-jobs"

struct dedup_workload_opts {
    int pause_ms;       /* the longest between two requests of a client */
    int purge_pause_ms; /* the longest between two purges; 0: there are none */
    int padding_bytes;  /* of each value */
    bool keeps_first;   /* the worker never deletes the first message */
};

struct dedup_tally {
    uint64_t stored, duplicates, deleted, purges;
    uint64_t stored_again;   /* ids that a purge or the end of the window had freed */
    uint64_t followers_rows; /* that were compared with the log */
};

struct dedup_workload;

/* Creates the queue, and starts the clients. */
struct dedup_workload *dedup_workload_new(struct flotilla *f, struct dedup_workload_opts opts);
/* Runs the world until no request is in flight. */
void dedup_workload_pause(struct dedup_workload *w);
/* `f` may be another cluster of the same world, after a planned switch. */
void dedup_workload_resume(struct dedup_workload *w, struct flotilla *f);
/* Every replica is as after a state file of feature level 7, so the leaders must read their logs. */
void dedup_workload_lose_tables(struct dedup_workload *w);
/* After the faults have ended: requires progress, stops the clients, and checks the whole history. */
struct dedup_tally dedup_workload_judge(struct dedup_workload *w);
void dedup_workload_free(struct dedup_workload *w);

#endif
