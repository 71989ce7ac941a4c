/* The schema registry in randomized runs (storm_schemas.c). For more seeds:
 *
 *     SIM_SEEDS=500 build/release/tests/sim_storm_schemas */
#include "tests/lib/c/test.h"
#include "tests/sim/random/storm.h"

static void one_storm(void *arg, uint64_t seed)
{
    struct scenario s;
    size_t n;
    const struct verbs *verbs = storm_verbs(&n);
    scenario_draw_with(&s, seed, verbs, n, SETTING_schemas, 1);
    storm_run(&s);
    scenario_free(&s);
}

TEST(schema_ids_keep_their_meaning_under_all_faults)
{
    sim_for_seeds(1, 1, one_storm, NULL);
}
