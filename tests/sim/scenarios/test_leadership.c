/* Rolling restarts of whole clusters: the ISR, the status gate, and where leadership ends up. */
#include <stdlib.h>

#include "broker/handlers/topic_view.h"
#include "tests/lib/c/test.h"
#include "tests/sim/cluster/flotilla_story.h"
#include "tests/sim/cluster/flotilla_sysadmin.h"

enum { PARTITIONS = 12, SETTLE_MS = 30000 };

struct world {
    struct flotilla *f;
    struct kafka *k;
    struct sysadmin *admin;
};

static struct world world_begin(int32_t partitions, const char *controller_setting)
{
    struct flotilla_opts o = { .controllers = 1,
                               .brokers = 3,
                               .controller_sets = { controller_setting } };
    struct world w = { .f = flotilla_new(1, &o) };
    flotilla_start_all(w.f);
    flotilla_settle(w.f, SETTLE_MS);
    w.k = kafka_new(w.f, "client", (int[]){ 1, 2, 3, 0 });
    w.admin = sysadmin_new(w.f, "operator");
    create(w.k, "orders", partitions, 3);
    WANT(w.f, sysadmin_settle(w.admin, SETTLE_MS));
    return w;
}

static void world_end(struct world *w)
{
    sysadmin_free(w->admin);
    end(w->f, w->k);
}

static int led_by(struct flotilla *f, int broker)
{
    int n = 0;
    for (int32_t p = 0; p < PARTITIONS; p++)
        n += flotilla_partition_leader(f, "orders", p) == broker;
    return n;
}

static const struct cluster_topic *topic_at(struct flotilla *f, int broker, const char *name)
{
    return cluster_topic_by_name(flotilla_broker(f, broker)->cluster, slice_of_text(name));
}

/* The size of the ISR of orders-0 in this broker's Metadata response. */
static uint32_t isr_size_at(struct flotilla *f, int broker)
{
    const struct cluster_topic *t = topic_at(f, broker, "orders");
    struct partition_view view;
    struct arena a;
    arena_init(&a, KIB(64));
    assert_true(partition_view(flotilla_broker(f, broker), t, cluster_partition(t, 0), &a, &view));
    arena_close(&a);
    return view.isr.n;
}

TEST(a_restarted_broker_is_neither_in_sync_nor_settled_until_it_has_the_log)
{
    char why[512];
    struct world w = world_begin(1, NULL);
    struct flotilla *f = w.f;
    int slow = flotilla_partition_leader(f, "orders", 0) % 3 + 1;
    struct kafka_writer *writer = kafka_writer_new(w.k, "w", "orders", 0, brisk);
    flotilla_stop(f, BROKER(slow));
    WANT(f, kafka_writer_run(writer, 10, SETTLE_MS));
    kafka_writer_stop(writer);
    sim_link_delay(flotilla_process(f, BROKER(flotilla_partition_leader(f, "orders", 0))),
                   flotilla_process(f, BROKER(slow)), SIM_BOTH_WAYS,
                   (struct sim_range){ 200000, 200000 });
    flotilla_start(f, BROKER(slow));

    const struct cluster_topic *t = topic_at(f, slow, "orders");
    struct uuid topic_id = t->topic_id;
    uint64_t raft_group = t->partitions[0].raft_group;
    int looks = 0;
    for (;; looks++, flotilla_run(f, 10)) {
        bool is_settled = sysadmin_sees_all_settled(w.admin, why);
        struct partition *p =
            catalog_find(flotilla_broker(f, slow)->catalog, topic_id, 0, raft_group);
        struct partition_facts facts = { .offset_end = 0 };
        if (p != NULL) partition_facts(p, &facts);
        if ((int64_t)facts.offset_end >= kafka_writer_end(writer)) break;
        WANT(f, !is_settled && looks < 3000);
        for (int broker = 1; broker <= 3; broker++) WANT(f, isr_size_at(f, broker) < 3);
    }
    assert_true(looks > 10);
    WANT(f, sysadmin_settle(w.admin, SETTLE_MS));
    flotilla_run(f, 1000);
    for (int broker = 1; broker <= 3; broker++) assert_int_equal(isr_size_at(f, broker), 3);
    world_end(&w);
}

TEST(a_rolling_restart_spreads_hand_overs_and_restores_the_balance)
{
    struct world w = world_begin(PARTITIONS, NULL);
    struct kafka_writer *writer = kafka_writer_new(w.k, "w", "orders", 0, brisk);
    for (int broker = 1; broker <= 3; broker++) {
        flotilla_stop(w.f, BROKER(broker));
        flotilla_run(w.f, 200);
        assert_int_equal(led_by(w.f, broker % 3 + 1), PARTITIONS / 2);
        flotilla_start(w.f, BROKER(broker));
        WANT(w.f, sysadmin_settle(w.admin, SETTLE_MS));
        for (int i = 1; i <= 3; i++) assert_int_equal(led_by(w.f, i), PARTITIONS / 3);
    }
    assert_true(kafka_writer_longest_gap_ms(writer) < 750);
    read_and_check(w.f, w.k, "orders", writer, NULL);
    world_end(&w);
}

TEST(leadership_stays_where_it_went_when_rebalancing_is_off)
{
    struct world w = world_begin(PARTITIONS, "auto.leader.rebalance.enable=false");
    flotilla_stop(w.f, BROKER(1));
    flotilla_start(w.f, BROKER(1));
    WANT(w.f, sysadmin_settle(w.admin, SETTLE_MS));
    flotilla_run(w.f, 10000);
    assert_int_equal(led_by(w.f, 1), 0);
    world_end(&w);
}

TEST(a_broker_that_keeps_crashing_stops_getting_leadership)
{
    struct world w = world_begin(1, NULL);
    int sick = flotilla_partition_leader(w.f, "orders", 0), returns = 0;
    for (int crashes = 0; crashes < 6; crashes++) {
        flotilla_kill(w.f, BROKER(sick), SIM_KILL);
        flotilla_run(w.f, 2000);
        flotilla_start(w.f, BROKER(sick));
        flotilla_run(w.f, 10000);
        returns += flotilla_partition_leader(w.f, "orders", 0) == sick;
    }
    assert_int_equal(returns, 2);
    world_end(&w);
}

TEST(only_the_partitions_that_a_topic_was_created_with_hold_it_back)
{
    struct world w = world_begin(1, NULL);
    struct flotilla *f = w.f;
    for (int broker = 1; broker <= 3; broker++)
        sim_cut(flotilla_process(f, BROKER(broker)), flotilla_process(f, BROKER(broker % 3 + 1)),
                SIM_BOTH_WAYS);
    kafka_create_topic(w.k, "fresh", 2, 3, 2000, NULL);
    kafka_grow_topic(w.k, "orders", 2, 2000, NULL);
    assert_true(cluster_topic_awaits_leaders(topic_at(f, 1, "fresh")));
    assert_int_equal(topic_at(f, 1, "orders")->partitions_n, 2);
    assert_false(cluster_topic_awaits_leaders(topic_at(f, 1, "orders")));
    sim_heal_all(flotilla_sim(f));
    WANT(f, sysadmin_settle(w.admin, SETTLE_MS));
    assert_false(cluster_topic_awaits_leaders(topic_at(f, 1, "fresh")));
    world_end(&w);
}
