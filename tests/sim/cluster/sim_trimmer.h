/* Trims a log while a command reads it, as queue retention does. */
#ifndef FLOTILLA_TESTS_SIM_CLUSTER_SIM_TRIMMER_H
#define FLOTILLA_TESTS_SIM_CLUSTER_SIM_TRIMMER_H

#include "broker/broker.h"
#include "tests/sim/cluster/sim_operator.h"

/* Returns the command's exit status. Meanwhile the partition loses one offset after each pause. */
int trimmer_run_beside(struct sim_operator *op, const char *command, struct broker *leader,
                       const char *topic, int32_t partition, uint64_t pause_ms);

#endif
