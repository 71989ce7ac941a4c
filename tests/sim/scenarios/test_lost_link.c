/* Calls from a broker to a partition's leader that it cannot reach. The partition has one replica, so
 * no follower can name its leader. test_storm_workloads.c runs whole workloads without a link. */
#include <stdlib.h>

#include "broker/broker.h"
#include "broker/group/ends.h"
#include "tests/lib/c/test.h"
#include "tests/sim/cluster/flotilla_story.h"

#define TOPIC "orders"
enum { BROKERS = 4, PATIENCE_MS = 60000, ROUND_MS = 100 };

struct lag_count {
    struct broker *broker;
    struct ends *ends;
    int64_t end_offset;
};

static void count_once(void *arg)
{
    struct lag_count *c = arg;
    const struct cluster_topic *t = cluster_topic_by_name(c->broker->cluster, slice_of_text(TOPIC));
    c->end_offset = ends_of(c->ends, t, 0);
    ends_ask(c->ends);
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
    struct lag_count c = { .broker = b,
                           .ends = ends_new(&(struct ends_opts){ .env = b->env,
                                                                 .catalog = b->catalog,
                                                                 .cluster = b->cluster,
                                                                 .mesh = b->node.mesh,
                                                                 .channel = b->leader_channel }) };
    for (int ms = 0; ms < PATIENCE_MS && c.end_offset != kafka_writer_end(w); ms += ROUND_MS) {
        assert_true(sim_process_call(caller, count_once, &c));
        flotilla_run(f, ROUND_MS);
    }
    assert_int_equal(c.end_offset, kafka_writer_end(w));
    flotilla_stop(f, BROKER(1 + leader % BROKERS)); /* which ends the calls that still run */
    ends_free(c.ends);
    end(f, k);
}

TEST(a_coordinator_learns_an_end_offset_through_the_one_relay_that_works)
{
    sim_for_seeds(1, 4, ask_without_a_link, NULL);
}
