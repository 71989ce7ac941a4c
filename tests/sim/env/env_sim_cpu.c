/* CPU time that repeats from a seed.
 *
 * The simulator cannot count instructions, so it charges a process for the calls that it makes into
 * its env. Reading the event loop's time stands for the computation between system calls: the product
 * does that several times for every Raft message and every request. */
#include "tests/sim/env/env_sim_private.h"

/* On a whole core. These are rough estimates, not measurements. */
static const uint64_t cost_ns[] = {
    [SIM_WORK_TURN] = 5000,      [SIM_WORK_TIME] = 400, [SIM_WORK_SOCKET_CALL] = 8000,
    [SIM_WORK_SOCKET_BYTE] = 2,  [SIM_WORK_JOB] = 8000, [SIM_WORK_DISK_CALL] = 8000,
    [SIM_WORK_LOG_LINE] = 10000,
};

void sim_process_limit_cpu(struct sim_process *p, uint32_t core_ppm)
{
    p->core_ppm = core_ppm;
}

void sim_charge(struct sim_env *e, enum sim_work work, uint64_t count)
{
    struct sim_process *p = e->process;
    if (p->core_ppm == 0 || e->guards == 0) return;
    p->unspent_ns += cost_ns[work] * count * 1000000 / p->core_ppm;
    sim_spend(e, p->unspent_ns / 1000);
    p->unspent_ns %= 1000;
}
