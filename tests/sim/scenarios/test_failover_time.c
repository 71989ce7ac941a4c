/* How long an idle cluster takes, in simulated time, to replace all leaders of a lost broker. Each
 * broker has a whole core. The limits are what it took without graces and the election queue, plus
 * a tenth. SIM_PRINT_FAILOVER=1 prints the times. */
#include <stdlib.h>

#include "tests/lib/c/test.h"
#include "tests/sim/cluster/flotilla_story.h"

enum { BROKERS = 3, WHOLE_CORE_PPM = 1000000, PATIENCE_MS = 60000, IDLE_MS = 3000, STEP_MS = 2 };

struct loss {
    int32_t partitions;
    enum sim_crash how;
    uint64_t seeds, mean_ms_max;
};

/* Returns the first partition from `first` on that has no leader. */
static int32_t first_leaderless(struct flotilla *f, int32_t first, int32_t partitions)
{
    while (first < partitions && flotilla_partition_leader(f, "t", first) != 0) first++;
    return first;
}

static uint64_t ms_until_all_are_led(struct flotilla *f, int32_t partitions)
{
    uint64_t ms = 0;
    for (int32_t p = 0; (p = first_leaderless(f, p, partitions)) < partitions; ms += STEP_MS) {
        WANT(f, ms < PATIENCE_MS);
        flotilla_run(f, STEP_MS);
    }
    return ms;
}

static uint64_t failover_ms(const struct loss *loss, uint64_t seed)
{
    char why[256];
    struct sim_opts sim = sim_opts_default();
    sim.trace_level = TRACE_INFO;
    struct flotilla *f =
        flotilla_new(seed,
                     &(struct flotilla_opts){ .controllers = 1, .brokers = BROKERS, .sim = &sim });
    flotilla_start_all(f);
    flotilla_settle(f, PATIENCE_MS);
    struct kafka *k = kafka_new(f, "client", (const int[]){ 1, 2, 3, 0 });
    (void)kafka_create_topic(k, "t", loss->partitions, BROKERS, 1000, why);
    ms_until_all_are_led(f, loss->partitions);
    flotilla_run(f, IDLE_MS);
    for (int n = 1; n <= BROKERS; n++)
        sim_process_limit_cpu(flotilla_process(f, BROKER(n)), WHOLE_CORE_PPM);
    flotilla_run(f, 1000 + seed * 13);
    flotilla_kill(f, BROKER(1), loss->how);
    uint64_t ms = ms_until_all_are_led(f, loss->partitions);
    end(f, k);
    return ms;
}

static void expect_failover(struct loss loss)
{
    uint64_t sum_ms = 0;
    if (getenv("SIM_SEEDS") != NULL) loss.seeds = strtoull(getenv("SIM_SEEDS"), NULL, 10);
    for (uint64_t seed = 1; seed <= loss.seeds; seed++) sum_ms += failover_ms(&loss, seed);
    if (getenv("SIM_PRINT_FAILOVER") != NULL)
        print_message("partitions=%d mean_ms=%d\n", loss.partitions, (int)(sum_ms / loss.seeds));
    assert_in_range(sum_ms, 1, loss.mean_ms_max * loss.seeds);
}

TEST(a_killed_broker_is_replaced_within_a_few_round_trips)
{
    expect_failover((struct loss){ 3, SIM_KILL, .seeds = 4, .mean_ms_max = 42 });
    expect_failover((struct loss){ 900, SIM_KILL, .seeds = 1, .mean_ms_max = 63 });
}

TEST(a_broker_that_loses_power_is_replaced_after_one_election_timeout)
{
    expect_failover((struct loss){ 3, SIM_POWER_LOSS, .seeds = 4, .mean_ms_max = 880 });
    expect_failover((struct loss){ 900, SIM_POWER_LOSS, .seeds = 1, .mean_ms_max = 1600 });
}
