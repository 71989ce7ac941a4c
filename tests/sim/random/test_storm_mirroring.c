/* Mirroring in randomized runs (storm_mirroring.c). For more seeds:
 *
 *     SIM_TEST='*all_faults' SIM_SEEDS=500 build/release/tests/sim_storm_mirroring */
#include <stdlib.h>
#include <string.h>

#include "tests/lib/c/test.h"
#include "tests/sim/random/storm.h"

static void one_storm(void *arg, uint64_t seed)
{
    struct scenario s;
    size_t n;
    const struct verbs *verbs = storm_verbs(&n);
    scenario_draw_with(&s, seed, verbs, n, SETTING_mirroring, 1);
    storm_run(&s);
    scenario_free(&s);
}

TEST(migration_keeps_its_invariants_under_all_faults)
{
    sim_for_seeds(1, 1, one_storm, NULL);
}

static void run_script(void *lines, uint64_t seed)
{
    struct scenario s;
    size_t n;
    const struct verbs *verbs = storm_verbs(&n);
    FILE *text = fmemopen(lines, strlen(lines), "r");
    assert_true(scenario_read(&s, text, "script", verbs, n));
    fclose(text);
    s.world = seed;
    s.settings[SETTING_mirroring] = 1;
    s.settings[SETTING_length_ms] = 1000;
    s.settings[SETTING_pace_ms] = 1500;
    storm_run(&s);
    scenario_free(&s);
}

TEST(source_that_outgrows_the_copy_after_a_recovery_is_diverged)
{
    char lines[] = "100 source-recover 2000 15000\n";
    sim_for_seeds(1, 1, run_script, lines);
}

/* The groups move while the source's faults hold partitions back. */
TEST(groups_that_move_before_the_promotion_consume_each_record_once)
{
    char lines[] = "3000 mirror-move-group 0\n"
                   "8000 mirror-move-group 1\n";
    sim_for_seeds(1, 1, run_script, lines);
}

TEST(failover_separates_the_records_of_both_clusters)
{
    char lines[] = "1000 mirror-failover\n";
    sim_for_seeds(1, 1, run_script, lines);
}

TEST(failover_keeps_a_copy_that_has_diverged)
{
    char lines[] = "100 source-recover 2000 15000\n"
                   "1000 mirror-failover\n";
    sim_for_seeds(1, 1, run_script, lines);
}
