/* Share groups in randomized runs, without controllers, and during an upgrade. For more seeds:
 *
 *     SIM_SEEDS=500 build/release/tests/sim_storm_shares */
#include <stdlib.h>

#include "broker/context/context.h"
#include "common/base/feature_level.h"
#include "controller/controller.h"
#include "tests/lib/c/test.h"
#include "tests/sim/cluster/flotilla_sysadmin.h"
#include "tests/sim/cluster/share_workload.h"
#include "tests/sim/random/storm.h"

enum { SETTLE_MS = 30000 };

static void one_storm(void *arg, uint64_t seed)
{
    struct scenario s;
    size_t n;
    const struct verbs *verbs = storm_verbs(&n);
    scenario_draw_with(&s, seed, verbs, n, SETTING_shares, 1);
    storm_run(&s);
    scenario_free(&s);
}

TEST(every_record_is_finished_or_dead_lettered_once_under_all_faults)
{
    sim_for_seeds(1, 1, one_storm, NULL);
}

/* Each broker crashes once and restores its state, with its log cut short by retention. */
static void crash_without_controllers(void *arg, uint64_t seed)
{
    struct flotilla *f =
        flotilla_new(seed, &(struct flotilla_opts){
                               .controllers = 1,
                               .brokers = 3,
                               .broker_sets = { "log.cleaner.backoff.ms=300ms", "log.roll.ms=500ms",
                                                "log.retention.bytes=8KiB",
                                                "offsets.topic.num.partitions=1",
                                                "log.retention.check.interval.ms=500ms" } });
    flotilla_start_all(f);
    flotilla_settle(f, SETTLE_MS);
    struct share_workload *w = share_workload_new(f, 12000);
    flotilla_run(f, 3000);
    flotilla_kill(f, CONTROLLER(1), SIM_KILL);
    for (int n = 1; n <= 3; n++) {
        flotilla_kill(f, BROKER(n), SIM_KILL);
        flotilla_run(f, 2000);
        flotilla_start(f, BROKER(n));
        flotilla_run(f, 2000);
    }
    share_workload_judge(w);
    struct share_tally tally = share_workload_tally(w);
    assert_true(tally.accepted > 0 && tally.retried > 0 && tally.dead_letters > 0);
    assert_true(tally.resets > 0);
    share_workload_free(w);
    flotilla_free(f);
}

TEST(share_groups_survive_crashes_without_controllers)
{
    sim_for_seeds(1, 2, crash_without_controllers, NULL);
}

static void crash_without_dead_letters(void *arg, uint64_t seed)
{
    const bool *has_expiring_topic = arg;
    struct flotilla_opts opts = { .controllers = 1,
                                  .brokers = 3,
                                  .broker_sets = { "offsets.topic.num.partitions=1",
                                                   "log.retention.check.interval.ms=500ms" } };
    struct flotilla *f = flotilla_new((2 * seed) + 1, &opts);
    flotilla_start_all(f);
    flotilla_settle(f, SETTLE_MS);
    struct share_workload *w = share_workload_new(f, 3000);
    if (*has_expiring_topic)
        share_workload_expire_dead_letters(w);
    else
        share_workload_withhold_dead_letters(w);
    for (int n = 1; n <= 3; n++) {
        flotilla_run(f, 5000);
        flotilla_kill(f, BROKER(n), SIM_KILL);
        flotilla_run(f, 1000);
        flotilla_start(f, BROKER(n));
    }
    flotilla_settle(f, SETTLE_MS);
    share_workload_judge(w);
    assert_true(share_workload_tally(w).seen_full > 0);
    share_workload_free(w);
    flotilla_free(f);
}

TEST(failed_jobs_wait_through_crashes_while_their_group_has_no_dead_letter_topic)
{
    sim_for_seeds(1, 2, crash_without_dead_letters, &(bool){ false });
}

TEST(failed_jobs_wait_through_crashes_while_their_dead_letter_topic_would_delete_them)
{
    sim_for_seeds(1, 1, crash_without_dead_letters, &(bool){ true });
}

static void crash_each_broker(struct flotilla *f)
{
    for (int n = 1; n <= flotilla_brokers(f); n++) {
        flotilla_kill(f, BROKER(n), SIM_KILL);
        flotilla_run(f, 1000);
        flotilla_start(f, BROKER(n));
        flotilla_run(f, 1000);
    }
    flotilla_settle(f, SETTLE_MS);
}

static struct flotilla *cluster_at_previous_level(uint64_t seed)
{
    struct flotilla_opts opts = { .controllers = 3,
                                  .brokers = 3,
                                  .broker_sets = { "log.cleaner.backoff.ms=300ms",
                                                   "offsets.topic.num.partitions=1",
                                                   "log.retention.check.interval.ms=500ms" } };
    struct flotilla *f = flotilla_new(seed, &opts);
    flotilla_start_all(f);
    flotilla_controller(f, 1)->node.identity.feature_level_max = FEATURE_LEVEL_NEWEST - 1;
    flotilla_settle(f, SETTLE_MS);
    flotilla_kill(f, CONTROLLER(1), SIM_KILL);
    flotilla_start(f, CONTROLLER(1));
    flotilla_settle(f, SETTLE_MS);
    assert_int_equal(flotilla_broker(f, 1)->node.identity.feature_level, FEATURE_LEVEL_NEWEST - 1);
    return f;
}

static void finalize_between_crashes(void *arg, uint64_t seed)
{
    char text[512];
    struct flotilla *f = cluster_at_previous_level(seed);
    struct sysadmin *admin = sysadmin_new(f, "upgrader");
    struct admin_command_request finalize = sysadmin_request(ADMIN_COMMAND_KIND_FEATURE_LEVEL);
    finalize.level = FEATURE_LEVEL_NEWEST;
    struct share_workload *w = share_workload_new(f, 16000);
    crash_each_broker(f);
    flotilla_run(f, 4000);
    assert_int_equal(sysadmin_command(admin, &finalize, SETTLE_MS, text), 0);
    crash_each_broker(f);
    share_workload_judge(w);
    assert_true(share_workload_tally(w).dead_letters > 0);
    share_workload_free(w);
    sysadmin_free(admin);
    flotilla_free(f);
}

TEST(share_groups_work_at_the_previous_feature_level_and_through_the_finalization)
{
    sim_for_seeds(1, 2, finalize_between_crashes, NULL);
}
