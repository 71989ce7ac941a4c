/* Growing topics in randomized runs. For more seeds:
 *
 *     SIM_SEEDS=500 build/release/tests/sim_storm_growth */
#include "tests/lib/c/test.h"
#include "tests/sim/random/storm.h"

static void one_storm(void *arg, uint64_t seed)
{
    struct scenario s;
    size_t n;
    const struct verbs *verbs = storm_verbs(&n);
    scenario_draw_with(&s, seed, verbs, n, SETTING_growth, 1);
    storm_run(&s);
    scenario_free(&s);
}

TEST(groups_skip_no_record_of_a_new_or_empty_partition_under_all_faults)
{
    sim_for_seeds(1, 4, one_storm, NULL);
}
