/* Counts what one simulated process asks of its struct env, so that a test can bound the cost of an
 * operation without measuring time. One process is counted at a time. */
#ifndef FLOTILLA_TESTS_SIM_CLUSTER_ENV_COUNTS_H
#define FLOTILLA_TESTS_SIM_CLUSTER_ENV_COUNTS_H

#include "common/env/env.h"

struct env_counts {
    uint64_t jobs, clock_reads;
    /* Of the files that were opened after the start. */
    uint64_t reads, read_bytes, written_bytes;
};

/* The counts begin at 0, and grow until the process ends or another one is counted. */
const struct env_counts *env_counts_start(struct env *env);

#endif
