/* Deduplication in randomized runs. For more seeds:
 *
 *     SIM_SEEDS=500 build/release/tests/sim_storm_dedup */
#include "tests/lib/c/test.h"
#include "tests/sim/random/storm.h"

static void one_storm(void *arg, uint64_t seed)
{
    struct scenario s;
    size_t n;
    const struct verbs *verbs = storm_verbs(&n);
    scenario_draw_with(&s, seed, verbs, n, SETTING_dedup, 1);
    storm_run(&s);
    scenario_free(&s);
}

TEST(ids_are_stored_once_under_all_faults)
{
    sim_for_seeds(1, 4, one_storm, NULL);
}
