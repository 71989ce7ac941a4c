/* Backdated records and a wrong clock in randomized runs. For more seeds:
 *
 *     SIM_SEEDS=500 build/release/tests/sim_storm_backfill */
#include "tests/lib/c/test.h"
#include "tests/sim/random/storm.h"

static void one_storm(void *arg, uint64_t seed)
{
    struct scenario s;
    size_t n;
    const struct verbs *verbs = storm_verbs(&n);
    scenario_draw_with(&s, seed, verbs, n, SETTING_backfill, 1);
    storm_run(&s);
    scenario_free(&s);
}

TEST(records_stay_for_their_retention_under_all_faults)
{
    sim_for_seeds(1, 6, one_storm, NULL);
}
