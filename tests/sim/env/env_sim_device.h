/* The speed of a simulated disk, and how much was read from it. */
#ifndef FLOTILLA_TESTS_SIM_ENV_ENV_SIM_DEVICE_H
#define FLOTILLA_TESTS_SIM_ENV_ENV_SIM_DEVICE_H

#include "tests/sim/env/env_sim_disk.h"

/* Writes take turns at this rate. 0, the default, means no limit. */
void sim_disk_limit_bandwidth(struct sim_disk *d, uint64_t mb_per_s);
/* The bytes that env_file_read has returned. */
uint64_t sim_disk_read_bytes(const struct sim_disk *d);

#endif
