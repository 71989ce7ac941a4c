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

static struct flotilla *start_cluster(uint64_t seed)
{
    struct flotilla *f =
        flotilla_new(seed, &(struct flotilla_opts){ .controllers = 1,
                                                    .brokers = 3,
                                                    .broker_sets = { HTTP_WORKLOAD_BROKER_SETS } });
    flotilla_start_all(f);
    flotilla_settle(f, 30000);
    return f;
}

static void restart_each_broker(void *arg, uint64_t seed)
{
    bool is_clean = *(enum restart *)arg == CLEAN;
    struct flotilla *f = start_cluster(seed);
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
    http_workload_free(w);
    flotilla_free(f);
}

static void stall_leaders_in_sends(void *arg, uint64_t seed)
{
    struct flotilla *f = start_cluster(seed);
    struct http_workload *w = http_workload_new(f);
    for (int i = 0; i < 8; i++) {
        while (!http_workload_stall_in_send(w, i % 2 == 0 ? HTTP_JOBS : HTTP_MAILS, 4000))
            flotilla_run(f, 10);
        flotilla_run(f, 6000);
    }
    assert_true(http_workload_judge(w).sent > 50);
    http_workload_free(w);
    flotilla_free(f);
}

TEST(leaders_that_stall_in_a_send_duplicate_none)
{
    sim_for_seeds(1, 1, stall_leaders_in_sends, NULL);
}

TEST(queues_survive_crashes_without_controllers)
{
    sim_for_seeds(1, 1, restart_each_broker, &(enum restart){ CRASH_WITHOUT_CONTROLLERS });
}

TEST(a_rolling_restart_duplicates_no_send)
{
    sim_for_seeds(1, 1, restart_each_broker, &(enum restart){ CLEAN });
}
