/* Dead letters and redrives in randomized runs, and while their leaders die. For more seeds:
 *
 *     SIM_SEEDS=500 build/release/tests/sim_storm_redrives */
#include "tests/lib/c/test.h"
#include "tests/sim/cluster/redrive_workload.h"
#include "tests/sim/random/storm.h"

static void one_storm(void *arg, uint64_t seed)
{
    struct scenario s;
    size_t n;
    const struct verbs *verbs = storm_verbs(&n);
    scenario_draw_with(&s, seed, verbs, n, SETTING_redrives, 1);
    storm_run(&s);
    scenario_free(&s);
}

TEST(redrives_keep_their_guarantees_under_all_faults)
{
    sim_for_seeds(1, 2, one_storm, NULL);
    sim_for_seeds(9, 1, one_storm, NULL); /* a leader dies while a dead letter is on its way */
}

static void kill_leaders(void *arg, uint64_t seed)
{
    struct flotilla *f =
        flotilla_new(seed, &(struct flotilla_opts){
                               .controllers = 1,
                               .brokers = 3,
                               .broker_sets = { "offsets.topic.num.partitions=1",
                                                "log.retention.check.interval.ms=500ms" } });
    flotilla_start_all(f);
    flotilla_settle(f, 30000);
    struct redrive_workload *w = redrive_workload_new(f);
    for (int round = 0; round < 12; round++) {
        flotilla_run(f, 2000 + sim_random(flotilla_sim(f), 1000));
        int leader = flotilla_partition_leader(f, round % 2 == 0 ? REDRIVE_DEAD : REDRIVE_JOBS, 0);
        if (leader == 0) continue;
        flotilla_kill(f, BROKER(leader), SIM_POWER_LOSS);
        flotilla_start(f, BROKER(leader));
    }
    flotilla_settle(f, 30000);
    assert_true(redrive_workload_judge(w) > 30);
    redrive_workload_free(w);
    flotilla_free(f);
}

TEST(every_message_exists_once_after_its_leaders_have_died)
{
    sim_for_seeds(1, 2, kill_leaders, NULL);
    sim_for_seeds(15, 1, kill_leaders, NULL); /* it dies while a dead letter is on its way */
}
