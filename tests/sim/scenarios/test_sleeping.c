/* Sleeping Raft groups in whole clusters, and failures that hit them asleep. */
#include <stdlib.h>

#include "broker/broker.h"
#include "common/raft/host_private.h"
#include "tests/lib/c/test.h"
#include "tests/sim/cluster/flotilla_story.h"

enum { BROKERS = 3, PARTITIONS = 9, SETTLE_MS = 30000 };

static const struct host *host_of(struct flotilla *f, int broker)
{
    return flotilla_node(f, BROKER(broker))->host;
}

static bool all_sleep(void *f)
{
    for (int n = 1; n <= BROKERS; n++)
        if (host_of(f, n)->asleep_n != host_of(f, n)->replicas_n) return false;
    return true;
}

static uint64_t elections(struct flotilla *f)
{
    uint64_t sum = 0;
    for (int n = 1; n <= BROKERS; n++) sum += host_of(f, n)->elections;
    return sum;
}

TEST(idle_groups_sleep_and_hold_no_election)
{
    struct flotilla *f = begin(1, 1, BROKERS);
    struct kafka *k = kafka_new(f, "client", (const int[]){ 1, 0 });
    create(k, "idle", PARTITIONS, BROKERS);
    WANT(f, flotilla_run_until(f, all_sleep, f, SETTLE_MS));
    uint64_t before = elections(f);
    flotilla_run(f, 20000);
    assert_true(all_sleep(f));
    assert_int_equal(elections(f), before);
    end(f, k);
}

struct outage {
    struct flotilla *f;
    int broker;
};

static bool others_lead_everything(void *arg)
{
    const struct outage *o = arg;
    for (int32_t partition = 0; partition < PARTITIONS; partition++) {
        int leader = flotilla_partition_leader(o->f, "idle", partition);
        if (leader == 0 || leader == o->broker) return false;
    }
    return true;
}

static void run_outages(void *arg, uint64_t seed)
{
    struct flotilla *f = begin(seed, 1, BROKERS);
    struct kafka *k = kafka_new(f, "client", (const int[]){ 1, 2, 3, 0 });
    create(k, "idle", PARTITIONS, BROKERS);
    struct kafka_writer *w =
        kafka_writer_new(k, "writer", "idle", 0, (struct sim_range){ 500, 2500 });
    for (int is_hang = 0; is_hang <= 1; is_hang++) {
        WANT(f, flotilla_run_until(f, all_sleep, f, SETTLE_MS));
        struct outage o = { f, flotilla_partition_leader(f, "idle", 0) };
        struct sim_process *process = flotilla_process(f, BROKER(o.broker));
        if (is_hang)
            sim_process_pause(process);
        else
            flotilla_kill(f, BROKER(o.broker), SIM_KILL);
        WANT(f, flotilla_run_until(f, others_lead_everything, &o, is_hang ? 3000 : 1500));
        WANT(f, kafka_writer_run(w, 2, SETTLE_MS));
        if (is_hang)
            sim_process_resume(process);
        else
            flotilla_start(f, BROKER(o.broker));
        flotilla_settle(f, SETTLE_MS);
    }
    WANT(f, flotilla_run_until(f, all_sleep, f, SETTLE_MS));
    read_and_check(f, k, "idle", w, NULL);
    end(f, k);
}

TEST(sleeping_groups_replace_a_killed_and_a_hung_broker)
{
    sim_for_seeds(1, 2, run_outages, NULL);
}

static void count_released(void *arg, struct partition *p)
{
    struct rlog_facts log;
    rlog_facts(replica_log(partition_replica(p)), &log);
    *(int *)arg += log.offset_end > 0 && log.offset_base == log.offset_end;
}

static bool all_records_are_deleted(void *f)
{
    int released = 0;
    for (int n = 1; n <= BROKERS; n++)
        catalog_each(flotilla_broker(f, n)->catalog, count_released, &released);
    return released == BROKERS;
}

TEST(retention_deletes_the_records_of_a_sleeping_group_on_every_replica)
{
    struct flotilla *f =
        flotilla_new(1, &(struct flotilla_opts){
                            .controllers = 1,
                            .brokers = BROKERS,
                            .broker_sets = { "log.retention.check.interval.ms=1000",
                                             "log.retention.ms=10000" } });
    flotilla_start_all(f);
    flotilla_settle(f, SETTLE_MS);
    struct kafka *k = kafka_new(f, "client", (const int[]){ 1, 0 });
    create(k, "idle", 1, BROKERS);
    struct kafka_writer *w = kafka_writer_new(k, "writer", "idle", 0, brisk);
    WANT(f, kafka_writer_run(w, 20, SETTLE_MS));
    kafka_writer_stop(w);
    WANT(f, flotilla_run_until(f, all_sleep, f, 5000));
    assert_false(all_records_are_deleted(f));
    WANT(f, flotilla_run_until(f, all_records_are_deleted, f, SETTLE_MS));
    WANT(f, flotilla_run_until(f, all_sleep, f, SETTLE_MS));
    end(f, k);
}
