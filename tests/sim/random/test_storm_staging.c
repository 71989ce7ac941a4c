/* Delayed and half messages in randomized runs, and while their leaders fail. For more seeds:
 *
 *     SIM_SEEDS=500 build/release/tests/sim_storm_staging */
#include <stdlib.h>

#include "broker/broker.h"
#include "broker/partition/partition_extension.h"
#include "tests/lib/c/test.h"
#include "tests/sim/cluster/staging_workload.h"
#include "tests/sim/random/storm.h"

enum { SETTLE_MS = 30000 };

static void one_storm(void *arg, uint64_t seed)
{
    struct scenario s;
    size_t n;
    const struct verbs *verbs = storm_verbs(&n);
    scenario_draw_with(&s, seed, verbs, n, SETTING_staging, 1);
    storm_run(&s);
    scenario_free(&s);
}

TEST(staged_messages_arrive_once_and_never_early_under_all_faults)
{
    sim_for_seeds(1, 1, one_storm, NULL);
}

/* Of partition 0 of the target, at its leader. */
static uint64_t delivered_count(struct flotilla *f)
{
    int n = flotilla_partition_leader(f, STAGING_TARGET_TOPIC, 0);
    if (n == 0) return 0;
    const struct broker *b = flotilla_broker(f, n);
    const struct cluster_topic *t =
        cluster_topic_by_name(b->cluster, slice_of_text(STAGING_TARGET_TOPIC));
    return partition_high_watermark(catalog_leader(b->catalog, t->partitions[0].raft_group));
}

/* The target has then committed a batch whose intent is still open. */
static void run_until_next_delivery(struct flotilla *f)
{
    flotilla_run(f, 1200);
    uint64_t before = delivered_count(f), end_ms = sim_now_ms(flotilla_sim(f)) + SETTLE_MS;
    while (delivered_count(f) <= before)
        assert_true(sim_step(flotilla_sim(f)) && sim_now_ms(flotilla_sim(f)) < end_ms);
}

static void failovers(void *arg, uint64_t seed)
{
    struct flotilla *f =
        flotilla_new(seed, &(struct flotilla_opts){
                               .controllers = 1,
                               .brokers = 3,
                               .broker_sets = { "log.retention.check.interval.ms=200ms",
                                                "log.roll.ms=700ms",
                                                "transaction.state.log.num.partitions=1" } });
    flotilla_start_all(f);
    flotilla_settle(f, SETTLE_MS);
    struct staging_workload *w = staging_workload_new(f);
    for (int round = 0; round < 4; round++) {
        run_until_next_delivery(f);
        int leader = flotilla_partition_leader(f, STAGING_TOPIC, 0);
        assert_int_not_equal(leader, 0);
        if (round == 2)
            flotilla_stop(f,
                          BROKER(leader)); /* with work in flight; it restarts from a checkpoint */
        else
            flotilla_kill(f, BROKER(leader), SIM_KILL);
        flotilla_run(f, 600);
        flotilla_start(f, BROKER(leader));
        flotilla_settle(f, SETTLE_MS);
    }
    staging_workload_stop(w);
    flotilla_kill(f, CONTROLLER(1), SIM_KILL);
    staging_workload_expect_drained(w);
    struct staging_tally tally = staging_workload_judge(w);
    assert_true(tally.delivered > 0 && tally.canceled > 0 && tally.late_cancellations > 0);
    assert_true(tally.expired > 0 && tally.runs_seen > 0);
    assert_true(tally.transactions_committed > 0 && tally.aborted > 0);
    assert_true(tally.refused_commits > 0 && tally.notices > 0);
    staging_workload_free(w);
    flotilla_free(f);
}

TEST(a_new_leader_repeats_open_intents_without_duplicates)
{
    sim_for_seeds(1, 1, failovers, NULL);
}
