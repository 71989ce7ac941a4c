/* Short stalls in randomized runs. For more seeds:
 *
 *     SIM_SEEDS=500 build/release/tests/sim_storm_stalls */
#include "tests/lib/c/test.h"
#include "tests/sim/random/storm.h"

static void one_storm(void *arg, uint64_t seed)
{
    struct scenario s;
    size_t n;
    const struct verbs *verbs = storm_verbs(&n);
    scenario_draw_with(&s, seed, verbs, n, SETTING_stalls, 1);
    storm_run(&s);
    scenario_free(&s);
}

TEST(short_stalls_double_no_record_of_a_producer_without_an_id)
{
    sim_for_seeds(1, 3, one_storm, NULL);
}
