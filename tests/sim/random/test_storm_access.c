/* Revoked permissions in randomized runs (storm_access.c). For more seeds:
 *
 *     SIM_SEEDS=500 build/release/tests/sim_storm_access */
/* links: random_harness */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include "tests/sim/random/storm.h"

static void one_storm(void *arg, uint64_t seed)
{
    struct scenario s;
    size_t n;
    const struct verbs *verbs = storm_verbs(&n);
    scenario_draw_with(&s, seed, verbs, n, SETTING_access, 1);
    storm_run(&s);
    scenario_free(&s);
}

static void no_record_reaches_what_the_acls_forbid_under_all_faults(void **state)
{
    sim_for_seeds(1, 1, one_storm, NULL);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(no_record_reaches_what_the_acls_forbid_under_all_faults),
    };
    return cmocka_run_group_tests_name("storm_access", tests, NULL, NULL);
}
