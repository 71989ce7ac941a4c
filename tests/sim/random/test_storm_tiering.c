/* Adds tiered storage to the workloads that a seed draws. For more seeds:
 *
 *     SIM_TEST='records*' SIM_SEEDS=500 build/release/tests/sim_storm_tiering */
#include <stdlib.h>

#include "tests/lib/c/test.h"
#include "tests/sim/random/storm.h"

static void one_storm(void *arg, uint64_t seed)
{
    struct scenario s;
    size_t n;
    const struct verbs *verbs = storm_verbs(&n);
    scenario_draw_with(&s, seed, verbs, n, SETTING_tiering, 1);
    storm_run(&s);
    scenario_free(&s);
}

TEST(records_survive_all_faults_of_nodes_and_bucket)
{
    sim_for_seeds(1, 2, one_storm, NULL);
}

TEST(transactions_are_isolated_in_remote_records)
{
    sim_for_seeds(7, 1, one_storm, NULL);
}

TEST(share_groups_finish_remote_records)
{
    sim_for_seeds(11, 1, one_storm, NULL);
}

TEST(expiring_credentials_survive_a_failing_identity_service)
{
    sim_for_seeds(4, 1, one_storm, NULL);
}
