/* The transactional workload (txn_workload.h) in a randomized run. It has no verbs, because its
 * clients choose their own faults. */
#include "common/config/internal_topic.h"
#include "tests/sim/cluster/txn_workload.h"
#include "tests/sim/env/env_sim_private.h"
#include "tests/sim/random/storm.h"
#include "tests/sim/random/storm_tally.h"

enum { LOW_DISK_FREE_BYTES = 900 << 10 }; /* a little less than low_disk */
enum { REFILL_MS = 100 };

static void begin(struct storm *s)
{
    s->transactions = txn_workload_new(s->f, s->k, STORM_TOPIC);
}

static void calm(struct storm *s)
{
    txn_workload_expect_progress(s->transactions);
}

static uint64_t others_for_low_disk(struct sim_disk *d)
{
    return sim_disk_options(d)->size_bytes - sim_disk_used(d) - LOW_DISK_FREE_BYTES;
}

/* The many partitions of other workloads could use up the rest, and a full disk takes no marker. */
static void keep_disks_from_filling(void *arg)
{
    struct storm *s = arg;
    if (flotilla_is_alive(s->f, CONTROLLER(1))) return;
    for (int i = 1; i <= flotilla_brokers(s->f); i++) {
        struct sim_disk *d = flotilla_disk(s->f, BROKER(i));
        if (others_for_low_disk(d) < d->others_bytes)
            sim_disk_set_others(d, others_for_low_disk(d));
    }
    sim_at(s->sim, REFILL_MS, keep_disks_from_filling, s);
}

/* T9 holds without controllers and on low disks. */
static void end_transactions_in_hardship(struct storm *s)
{
    for (int i = 1; i <= flotilla_controllers(s->f); i++)
        if (flotilla_is_alive(s->f, CONTROLLER(i))) flotilla_kill(s->f, CONTROLLER(i), SIM_KILL);
    for (int i = 1; i <= flotilla_brokers(s->f); i++) {
        struct sim_disk *d = flotilla_disk(s->f, BROKER(i));
        sim_disk_set_others(d, others_for_low_disk(d));
    }
    keep_disks_from_filling(s);
    txn_workload_expect_all_ended(s->transactions);
    for (int i = 1; i <= flotilla_brokers(s->f); i++)
        sim_disk_set_others(flotilla_disk(s->f, BROKER(i)), 0);
    flotilla_start_all(s->f);
    flotilla_settle(s->f, STORM_CALM_MS);
}

static void judge(struct storm *s)
{
    if (storm_lose_link(s, TRANSACTION_STATE_TOPIC, TXN_RESULTS_TOPIC)) {
        txn_workload_expect_progress(s->transactions);
        storm_restore_link(s);
    }
    txn_workload_abandon(s->transactions);
    if (s->scenario->world % 2 == 0)
        end_transactions_in_hardship(s);
    else
        txn_workload_expect_all_ended(s->transactions);
    txn_workload_judge(s->transactions);
    struct txn_tally tally = txn_workload_tally(s->transactions);
    tally_corner(s->tally, "transactions committed", tally.commits);
    tally_corner(s->tally, "transactions aborted", tally.aborts);
    tally_corner(s->tally, "transactional producers fenced", tally.fenced_sessions);
    tally_corner(s->tally, "transactional requests repeated late", tally.repeated_requests);
    tally_corner(s->tally, "aborted-transaction entries seen", tally.index_entries);
    tally_corner(s->tally, "transactional records compacted", tally.compacted_records);
}

static void clear_away(struct storm *s)
{
    storm_drop(s, TXN_RESULTS_TOPIC);
    storm_drop(s, TXN_TOTALS_TOPIC);
    storm_drop(s, TRANSACTION_STATE_TOPIC);
    storm_drop(s, CONSUMER_OFFSETS_TOPIC);
}

static void end(struct storm *s)
{
    txn_workload_free(s->transactions);
}

const struct storm_part transactions_part = {
    .verbs = { .part = "transactions" },
    .broker_sets = { "transaction.state.log.num.partitions=2", "log.cleaner.backoff.ms=300ms",
                     "offsets.topic.num.partitions=2", "group.min.session.timeout.ms=1s",
                     "group.consumer.session.timeout.ms=4s" },
    .begin = begin,
    .calm = calm,
    .judge = judge,
    .clear_away = clear_away,
    .end = end,
};
