/* Calls from a broker to a partition's leader that it cannot reach. The partition has one replica, so
 * no follower can name its leader. test_storm_workloads.c runs whole workloads without a link. */
#include <stdlib.h>

#include "broker/broker.h"
#include "broker/group/log_ranges.h"
#include "tests/lib/c/test.h"
#include "tests/sim/cluster/flotilla_story.h"

#define TOPIC "orders"
enum { BROKERS = 4, PATIENCE_MS = 60000, ROUND_MS = 100 };

struct lookup {
    struct log_ranges ranges;
    struct offset_key key;
};

static void on_range(struct log_ranges *ranges)
{
}

static void ask_range(void *arg)
{
    struct lookup *l = arg;
    log_ranges_ask(&l->ranges, l->key);
}

static struct sim_process *broker_after(struct flotilla *f, int broker, int steps)
{
    return flotilla_process(f, BROKER(1 + (broker - 1 + steps) % BROKERS));
}

/* Of the two other brokers, only one reaches the leader. */
static void ask_without_a_link(void *arg, uint64_t seed)
{
    struct flotilla *f = begin(seed, 1, BROKERS);
    struct kafka *k = kafka_new(f, "client", (const int[]){ 1, 2, 3, 4, 0 });
    create(k, TOPIC, 1, 1);
    struct kafka_writer *w = kafka_writer_new(k, "w", TOPIC, 0, brisk);
    WANT(f, kafka_writer_run(w, 5, PATIENCE_MS));
    read_and_check(f, k, TOPIC, w, NULL);
    int leader = flotilla_partition_leader(f, TOPIC, 0);
    struct sim_process *caller = broker_after(f, leader, 1);
    sim_cut(caller, broker_after(f, leader, 0), SIM_BOTH_WAYS);
    sim_reject(broker_after(f, leader, 2), broker_after(f, leader, 0));

    struct broker *b = flotilla_broker(f, 1 + leader % BROKERS);
    struct arena arena = { .limit_bytes = SIZE_MAX };
    struct lookup l = { { b->leader_channel, b->cluster, &arena, PATIENCE_MS, .cb = on_range },
                        { cluster_topic_by_name(b->cluster, slice_of_text(TOPIC))->topic_id, 0 } };
    assert_true(sim_process_call(caller, ask_range, &l));
    while (l.ranges.waiting > 0) flotilla_run(f, ROUND_MS);
    assert_int_equal(log_ranges_get(&l.ranges, l.key).end_offset, kafka_writer_end(w));
    log_ranges_close(&l.ranges);
    arena_close(&arena);
    end(f, k);
}

TEST(a_coordinator_learns_an_end_offset_through_the_one_relay_that_works)
{
    sim_for_seeds(1, 4, ask_without_a_link, NULL);
}
