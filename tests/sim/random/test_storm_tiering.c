/* Adds tiered storage to the workloads that a seed draws. For more seeds:
 *
 *     SIM_TEST='records*' SIM_SEEDS=500 build/release/tests/sim_storm_tiering */
/* links: random_harness */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdlib.h>

#include <cmocka.h>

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

static void records_survive_all_faults_of_nodes_and_bucket(void **state)
{
    sim_for_seeds(1, 2, one_storm, NULL);
}

static void transactions_are_isolated_in_remote_records(void **state)
{
    sim_for_seeds(7, 1, one_storm, NULL);
}

static void share_groups_finish_remote_records(void **state)
{
    sim_for_seeds(11, 1, one_storm, NULL);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(records_survive_all_faults_of_nodes_and_bucket),
        cmocka_unit_test(transactions_are_isolated_in_remote_records),
        cmocka_unit_test(share_groups_finish_remote_records),
    };
    cmocka_set_test_filter(getenv("SIM_TEST"));
    return cmocka_run_group_tests_name("storm_tiering", tests, NULL, NULL);
}
