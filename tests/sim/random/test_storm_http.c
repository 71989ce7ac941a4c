/* The HTTP API in randomized runs, without controllers, and through clean restarts. For more seeds:
 *
 *     SIM_SEEDS=500 build/release/tests/sim_storm_http */
#include "tests/lib/c/test.h"
#include "tests/sim/cluster/http_workload.h"
#include "tests/sim/random/storm.h"

static void one_storm(void *arg, uint64_t seed)
{
    struct scenario s;
    size_t n;
    const struct verbs *verbs = storm_verbs(&n);
    scenario_draw_with(&s, seed, verbs, n, SETTING_http, 1);
    storm_run(&s);
    scenario_free(&s);
}

TEST(queues_keep_their_guarantees_over_http_under_all_faults)
{
    sim_for_seeds(20, 1, one_storm, NULL); /* a new leader restores leases late in a long turn */
}

enum restart { CLEAN, CRASH_WITHOUT_CONTROLLERS };

static void restart_each_broker(void *arg, uint64_t seed)
{
    bool is_clean = *(enum restart *)arg == CLEAN;
    struct flotilla *f =
        flotilla_new(seed, &(struct flotilla_opts){ .controllers = 1,
                                                    .brokers = 3,
                                                    .broker_sets = { HTTP_WORKLOAD_BROKER_SETS } });
    flotilla_start_all(f);
    flotilla_settle(f, 30000);
    struct http_workload *w = http_workload_new(f);
    if (!is_clean) flotilla_kill(f, CONTROLLER(1), SIM_KILL);
    for (int n = 1; n <= 3; n++) {
        flotilla_run(f, 4000);
        if (is_clean)
            flotilla_stop(f, BROKER(n));
        else
            flotilla_kill(f, BROKER(n), SIM_POWER_LOSS);
        flotilla_run(f, 1500);
        flotilla_start(f, BROKER(n));
    }
    struct http_tally tally = http_workload_judge(w);
    assert_true(tally.sent > 50 && tally.deleted > 50 && tally.redelivered > 0);
    assert_true(tally.dead_letters > 0);
    if (is_clean) assert_int_equal(tally.duplicated, 0);
    http_workload_free(w);
    flotilla_free(f);
}

TEST(queues_survive_crashes_without_controllers)
{
    sim_for_seeds(1, 1, restart_each_broker, &(enum restart){ CRASH_WITHOUT_CONTROLLERS });
}

TEST(a_rolling_restart_duplicates_no_send)
{
    sim_for_seeds(1, 1, restart_each_broker, &(enum restart){ CLEAN });
}
