/* Transactions in randomized runs, and across a rolling restart. For more seeds:
 *
 *     SIM_SEEDS=500 build/release/tests/sim_storm_transactions */
#include <stdlib.h>

#include "tests/lib/c/test.h"
#include "tests/sim/cluster/flotilla_story.h"
#include "tests/sim/cluster/txn_workload.h"
#include "tests/sim/random/storm.h"

enum { SETTLE_MS = 30000 };

static void one_storm(void *arg, uint64_t seed)
{
    struct scenario s;
    size_t n;
    const struct verbs *verbs = storm_verbs(&n);
    scenario_draw_with(&s, seed, verbs, n, SETTING_transactions, 1);
    storm_run(&s);
    scenario_free(&s);
}

TEST(transactions_are_atomic_and_exactly_once_under_all_faults)
{
    sim_for_seeds(2, 1, one_storm, NULL);
}

static struct flotilla *cluster_of(uint64_t seed)
{
    struct flotilla *f =
        flotilla_new(seed, &(struct flotilla_opts){
                               .controllers = 3,
                               .brokers = 3,
                               .broker_sets = { "offsets.topic.num.partitions=1",
                                                "transaction.state.log.num.partitions=1",
                                                "log.cleaner.backoff.ms=300ms" } });
    flotilla_start_all(f);
    flotilla_settle(f, SETTLE_MS);
    return f;
}

static void restart_brokers(void *arg, uint64_t seed)
{
    struct flotilla *f = cluster_of(seed);
    struct kafka *k = kafka_new(f, "client", (const int[]){ 1, 2, 3, 0 });
    create(k, "orders", 3, 3);
    struct txn_workload *w = txn_workload_new(f, k, "orders");
    txn_workload_expect_progress(w);
    for (int n = 1; n <= 3; n++) { /* each broker restores its state from a checkpoint */
        flotilla_run(f, 1500);
        flotilla_stop(f, BROKER(n));
        flotilla_start(f, BROKER(n));
        flotilla_settle(f, SETTLE_MS);
    }
    txn_workload_abandon(w);
    txn_workload_expect_all_ended(w);
    txn_workload_judge(w);
    struct txn_tally tally = txn_workload_tally(w);
    assert_true(tally.commits > 0 && tally.aborts > 0 && tally.repeated_requests > 0);
    txn_workload_free(w);
    end(f, k);
}

TEST(transactions_survive_a_rolling_restart)
{
    sim_for_seeds(1, 1, restart_brokers, NULL);
}
