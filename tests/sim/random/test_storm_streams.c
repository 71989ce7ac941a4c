/* Streams groups under the invariants of streams_workload.h. For more seeds:
 *
 *     SIM_SEEDS=500 build/release/tests/sim_storm_streams */
#include "common/config/internal_topic.h"
#include "tests/lib/c/test.h"
#include "tests/sim/cluster/sim_operator.h"
#include "tests/sim/cluster/streams_workload.h"
#include "tests/sim/random/storm.h"

enum { SETTLE_MS = 30000, OUTAGE_MS = 3000 };

static void one_storm(void *arg, uint64_t seed)
{
    struct scenario s;
    size_t n;
    const struct verbs *verbs = storm_verbs(&n);
    scenario_draw_with(&s, seed, verbs, n, SETTING_streams, 1);
    storm_run(&s);
    scenario_free(&s);
}

TEST(the_invariants_hold_under_all_faults)
{
    sim_for_seeds(1, 4, one_storm, NULL);
}

static struct flotilla *f;
static struct streams_workload *w;

static void begin(uint64_t seed)
{
    f = flotilla_new(seed, &(struct flotilla_opts){
                               .controllers = 1,
                               .brokers = 3,
                               .broker_sets = { "offsets.topic.num.partitions=1" } });
    flotilla_start_all(f);
    flotilla_settle(f, SETTLE_MS);
    w = streams_workload_new(f);
    flotilla_settle(f, SETTLE_MS);
}

static void end(void)
{
    streams_workload_free(w);
    flotilla_free(f);
}

static int coordinator(void)
{
    return flotilla_partition_leader(f, CONSUMER_OFFSETS_TOPIC, 0);
}

static void restart_coordinator(void)
{
    int broker = coordinator();
    if (broker != 0) flotilla_kill(f, BROKER(broker), SIM_KILL);
    flotilla_run(f, OUTAGE_MS);
    if (broker != 0) flotilla_start(f, BROKER(broker));
    flotilla_run(f, OUTAGE_MS);
}

static void faulty_members(void *arg, uint64_t seed)
{
    enum { KILLS = 8 };
    begin(seed);
    streams_workload_start(w, (uint64_t)KILLS * 2 * OUTAGE_MS);
    for (int i = 0; i < KILLS; i++) restart_coordinator();
    streams_workload_judge(w);
    assert_true(streams_workload_tally(w).lost_responses > 0);
    end();
}

TEST(every_task_runs_after_lost_responses_and_killed_coordinators)
{
    sim_for_seeds(1, 4, faulty_members, NULL);
}

/* One broker never hears of the application's topics, and becomes the coordinator. */
static void old_metadata(void *arg, uint64_t seed)
{
    begin(seed);
    int behind = coordinator() == 3 ? 2 : 3;
    sim_cut(flotilla_process(f, BROKER(behind)), flotilla_process(f, CONTROLLER(1)), SIM_BOTH_WAYS);
    streams_workload_start(w, 0);
    streams_workload_judge(w);
    flotilla_run(f, OUTAGE_MS);
    struct streams_tally before = streams_workload_tally(w);
    for (int i = 0; i < 50 && streams_workload_tally(w).statuses == before.statuses; i++)
        restart_coordinator();
    streams_workload_judge(w);
    struct streams_tally after = streams_workload_tally(w);
    assert_true(after.statuses > before.statuses);
    assert_int_equal(after.joins, before.joins);
    assert_int_equal(after.revocations, before.revocations);
    end();
}

TEST(a_new_coordinator_moves_no_task_even_with_old_metadata)
{
    sim_for_seeds(1, 1, old_metadata, NULL);
}

static void blocked_group(void *arg, uint64_t seed)
{
    begin(seed);
    struct sim_operator op = { .f = f, .admin = sysadmin_new(f, "operator") };
    streams_workload_start(w, 0);
    streams_workload_judge(w);
    assert_false(operator_sees(&op, PROBLEM_STREAMS_GROUP_NOT_READY));
    streams_workload_excuse_statuses(w);
    assert_int_equal(operator_runs(&op, "topic delete " STREAMS_SOURCE " --wait"), 0);
    assert_true(operator_awaits(&op, PROBLEM_STREAMS_GROUP_NOT_READY));
    assert_int_equal(operator_runs(&op, "topic create " STREAMS_SOURCE " --partitions 4"), 0);
    assert_true(operator_resolves(&op, SETTLE_MS));
    streams_workload_judge(w);
    sysadmin_free(op.admin);
    end();
}

TEST(a_group_without_its_source_is_a_problem_until_that_returns)
{
    sim_for_seeds(1, 1, blocked_group, NULL);
}
