/* Topics are created while brokers are down. The invariants:
 *
 * Copies  A topic with the default replication has three replicas if three brokers are registered.
 * Alive   A replica goes to an offline broker only if the online ones are too few.
 * Quiet   A new partition whose majority runs is never called unavailable.
 * Prompt  The preferred leader wins the first election, without waiting for an election timer. */
#include "tests/lib/c/test.h"

#include "proto/kafka_error.h"
#include "tests/sim/cluster/sim_operator.h"
#include "tests/sim/cluster/two_clusters.h"

enum { DEFAULT = -1, PARTITIONS = 10, SESSION_ENDED_MS = 15000, TIMEOUT_MS = 30000, SEEDS = 3 };

static struct served_cluster cluster;
static struct sim_operator op;
static char text[256];

static void begin(uint64_t seed, int brokers)
{
    cluster = served_cluster_start(
        flotilla_new(seed, &(struct flotilla_opts){ .controllers = 3, .brokers = brokers }));
    op = (struct sim_operator){ .f = cluster.f, .admin = cluster.admin };
}

static void lose_brokers(int first, int last)
{
    for (int n = first; n <= last; n++) flotilla_kill(cluster.f, BROKER(n), SIM_POWER_LOSS);
    flotilla_run(cluster.f, SESSION_ENDED_MS);
}

static int16_t create(const char *topic, uint64_t timeout_ms)
{
    return kafka_create_topic(cluster.client, topic, PARTITIONS, DEFAULT, timeout_ms, text);
}

/* Of all partitions, on the brokers from `first` on. */
static int replicas_from(int first)
{
    json_t *status = operator_status(&op);
    const json_t *partitions =
        json_object_get(json_array_get(json_object_get(status, "topics"), 0), "partitions");
    int n = 0;
    for (size_t i = 0; i < json_array_size(partitions); i++) {
        const json_t *replicas = json_object_get(json_array_get(partitions, i), "replicas");
        for (size_t j = 0; j < json_array_size(replicas); j++)
            n +=
                json_integer_value(json_object_get(json_array_get(replicas, j), "broker")) >= first;
    }
    json_decref(status);
    return n;
}

static void start_broker_2(void *arg)
{
    flotilla_start(cluster.f, BROKER(2));
}

static void create_without_a_majority(void *arg, uint64_t seed)
{
    begin(seed, 3);
    lose_brokers(2, 3);
    assert_int_equal(create("orders", 5000), KAFKA_NOT_ENOUGH_REPLICAS);
    assert_non_null(strstr(text, "Only 1 of 3 brokers are online"));
    assert_int_equal(replicas_from(1), 0);
    sim_at(flotilla_sim(cluster.f), 5000, start_broker_2, NULL);
    assert_int_equal(create("orders", TIMEOUT_MS), KAFKA_NONE);
    assert_int_equal(replicas_from(1), 3 * PARTITIONS);
    served_cluster_free(&cluster);
}

TEST(default_topic_waits_for_a_majority_instead_of_getting_one_replica)
{
    sim_for_seeds(1, SEEDS, create_without_a_majority, NULL);
}

static void create_with_two_of_five(void *arg, uint64_t seed)
{
    begin(seed, 5);
    lose_brokers(3, 5);
    assert_int_equal(create("orders", TIMEOUT_MS), KAFKA_NONE);
    assert_int_equal(replicas_from(3), PARTITIONS);
    assert_int_equal(kafka_grow_topic(cluster.client, "orders", 2 * PARTITIONS, TIMEOUT_MS, text),
                     KAFKA_NONE);
    assert_int_equal(replicas_from(3), 2 * PARTITIONS);
    served_cluster_free(&cluster);
}

TEST(every_new_partition_has_its_majority_on_online_brokers)
{
    sim_for_seeds(1, SEEDS, create_with_two_of_five, NULL);
}

static void create_after_an_election(void *arg, uint64_t seed)
{
    begin(seed, 5);
    lose_brokers(4, 5);
    flotilla_kill(cluster.f, CONTROLLER(flotilla_leader(cluster.f)), SIM_KILL);
    assert_int_equal(create("orders", TIMEOUT_MS), KAFKA_NONE);
    assert_int_equal(replicas_from(1), 3 * PARTITIONS);
    assert_int_equal(replicas_from(4), 0);
    served_cluster_free(&cluster);
}

TEST(new_controller_leader_places_no_replica_on_a_dead_broker)
{
    sim_for_seeds(1, SEEDS, create_after_an_election, NULL);
}

static void create_with_a_broker_down(void *arg, uint64_t seed)
{
    begin(seed, 3);
    lose_brokers(3, 3);
    assert_int_equal(create("orders", 1), KAFKA_REQUEST_TIMED_OUT);
    for (int look = 0; look < 100; look++) {
        if (operator_sees(&op, PROBLEM_PARTITION_UNAVAILABLE)) fail_msg("Quiet: %s", op.problem);
        flotilla_run(cluster.f, 20);
    }
    assert_int_equal(replicas_from(1), 3 * PARTITIONS);
    served_cluster_free(&cluster);
}

TEST(new_topic_is_not_called_unavailable_while_one_broker_is_down)
{
    sim_for_seeds(1, SEEDS, create_with_a_broker_down, NULL);
}

/* LATE_MS lets the other replicas start after the preferred leader, and before its timer expires. */
enum { IN_TURN = 15, ELECTION_TIMER_MS = 50, LATE_MS = 30 };

static void resume_followers(void *arg)
{
    for (int n = 2; n <= 3; n++) sim_process_resume(flotilla_process(cluster.f, BROKER(n)));
}

/* The mean, in virtual time. */
static int creation_ms(const char *place, bool are_followers_late)
{
    struct sim *sim = flotilla_sim(cluster.f);
    uint64_t sum_ms = 0;
    for (int i = 0; i < IN_TURN; i++) {
        uint64_t begun_ms = sim_now_ms(sim);
        for (int n = 2; are_followers_late && n <= 3; n++)
            sim_process_pause(flotilla_process(cluster.f, BROKER(n)));
        if (are_followers_late) sim_at(sim, LATE_MS, resume_followers, NULL);
        assert_int_equal(operator_runs(&op, "topic create at-%d --place %s", (int)begun_ms, place),
                         0);
        sum_ms += sim_now_ms(sim) - begun_ms;
        flotilla_run(cluster.f, 200);
    }
    return (int)(sum_ms / IN_TURN);
}

static void create_in_turn(void *are_followers_late, uint64_t seed)
{
    begin(seed, 3);
    int alone_ms = creation_ms("2", *(bool *)are_followers_late);
    int replicated_ms = creation_ms("1,2,3", *(bool *)are_followers_late);
    if (replicated_ms > alone_ms + ELECTION_TIMER_MS * 2 / 3)
        fail_msg("Prompt: %d ms with three replicas, and %d ms with one", replicated_ms, alone_ms);
    json_t *status = operator_status(&op), *topics = json_object_get(status, "topics");
    assert_int_equal(json_array_size(topics), 2 * IN_TURN);
    for (size_t i = 0; i < json_array_size(topics); i++) {
        const json_t *p =
            json_array_get(json_object_get(json_array_get(topics, i), "partitions"), 0);
        const json_t *preferred = json_array_get(json_object_get(p, "replicas"), 0);
        assert_true(json_equal(json_object_get(p, "leader"), json_object_get(preferred, "broker")));
        assert_int_equal(json_integer_value(json_object_get(p, "leader_term")), 2);
    }
    json_decref(status);
    served_cluster_free(&cluster);
}

TEST(first_election_goes_to_the_preferred_leader_without_a_timer)
{
    sim_for_seeds(1, SEEDS, create_in_turn, &(bool){ false });
}

TEST(first_election_needs_no_timer_when_the_followers_start_late)
{
    sim_for_seeds(1, SEEDS, create_in_turn, &(bool){ true });
}

static void isolate_controller_leader(void *arg)
{
    int leader = flotilla_leader(cluster.f);
    for (int n = 1; n <= 3; n++)
        if (n != leader)
            sim_cut(flotilla_process(cluster.f, CONTROLLER(leader)),
                    flotilla_process(cluster.f, CONTROLLER(n)), SIM_BOTH_WAYS);
}

/* The first topic has its result at once, and the second still waits for its replicas. */
static void create_two_across_an_election(void *arg, uint64_t seed)
{
    begin(seed, 3);
    assert_int_equal(operator_runs(&op, "topic create old"), 0);
    for (int n = 2; n <= 3; n++) sim_process_pause(flotilla_process(cluster.f, BROKER(n)));
    sim_at(flotilla_sim(cluster.f), 300, isolate_controller_leader, NULL);
    sim_at(flotilla_sim(cluster.f), 4000, resume_followers, NULL);
    if (operator_runs(&op, "topic create old new --if-not-exists") != 0) fail_msg("%s", op.error);
    assert_int_not_equal(flotilla_partition_leader(cluster.f, "new", 0), 0);
    served_cluster_free(&cluster);
}

TEST(creation_of_several_topics_goes_on_at_the_next_controller_leader)
{
    sim_for_seeds(1, SEEDS, create_two_across_an_election, NULL);
}
