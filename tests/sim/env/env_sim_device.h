/* The speed of a simulated disk, and whether its files are in the page cache. */
#ifndef FLOTILLA_TESTS_SIM_ENV_ENV_SIM_DEVICE_H
#define FLOTILLA_TESTS_SIM_ENV_ENV_SIM_DEVICE_H

#include "tests/sim/env/env_sim_disk.h"

/* Writes take turns at this rate. 0, the default, means no limit. */
void sim_disk_limit_bandwidth(struct sim_disk *d, uint64_t mb_per_s);
/* From now on env_file_is_cached returns false, as it also does after a power loss. */
void sim_disk_evict(struct sim_disk *d);
/* The bytes that env_file_read_direct has returned. It meets the faults of SIM_OP_READ. */
uint64_t sim_disk_direct_read_bytes(const struct sim_disk *d);

#endif
