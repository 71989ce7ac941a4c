/* Who is said to lead, and to be there, by brokers that hear it no more: three of them, a partition, and a
 * client that reaches them all. */
#include <stdio.h>
#include <stdlib.h>

#include "proto/gen/api.h"
#include "proto/gen/describe_cluster.h"
#include "proto/gen/find_coordinator.h"
#include "proto/gen/metadata.h"
#include "proto/kafka_error.h"
#include "tests/lib/c/test.h"
#include "tests/unit/broker/handlers/question.h"

enum { BROKERS = 3 };

struct scene {
    struct flotilla *f;
    struct kafka *k;
    int leader;   /* of "t" when it all began */
    int other[2]; /* the other brokers; the first has a replica */
};

static int setup_with(void **state, int16_t replication)
{
    struct scene *s = *state = calloc(1, sizeof *s);
    s->f = flotilla_new(1, &(struct flotilla_opts){ .controllers = 1, .brokers = BROKERS });
    flotilla_start_all(s->f);
    flotilla_settle(s->f, 20000);
    s->k = kafka_new(s->f, "client", (int[]){ 1, 2, 3, 0 });
    assert_int_equal(kafka_create_topic(s->k, "t", 1, replication, 20000, NULL), 0);
    flotilla_run(s->f, 3000);
    s->leader = flotilla_partition_leader(s->f, "t", 0);
    assert_in_range(s->leader, 1, BROKERS);
    s->other[0] = s->leader % BROKERS + 1;
    if (flotilla_hosted(s->f, s->other[0]) == 0) s->other[0] = s->other[0] % BROKERS + 1;
    s->other[1] = 1 + 2 + 3 - s->leader - s->other[0];
    return 0;
}

static int setup(void **state)
{
    return setup_with(state, BROKERS);
}

/* other[1] has no replica: it knows what it is told. */
static int setup_two_replicas(void **state)
{
    return setup_with(state, 2);
}

static int teardown(void **state)
{
    struct scene *s = *state;
    kafka_free(s->k);
    flotilla_free(s->f);
    free(s);
    return 0;
}

/* Who leads, as that broker says now; -1: LEADER_NOT_AVAILABLE. */
static int32_t leader_by(struct scene *s, int broker)
{
    struct question x;
    struct kafka_place place;
    question_begin(&x, s->k, (size_t)broker - 1, API_METADATA, 12);
    kafka_metadata_encode(&x.w, 12, "t");
    question_ask(&x);
    kafka_metadata_read(s->k, &x.body, 12, 0, &place);
    question_end(&x);
    assert_int_equal(place.error, place.leader < 0 ? KAFKA_LEADER_NOT_AVAILABLE : KAFKA_NONE);
    return place.leader;
}

/* It hears nobody but its clients. */
static void deafen(struct scene *s, int broker)
{
    struct sim_process *p = flotilla_process(s->f, BROKER(broker));
    sim_cut(flotilla_process(s->f, CONTROLLER(1)), p, SIM_ONE_WAY);
    for (int n = 1; n <= BROKERS; n++)
        if (n != broker) sim_cut(flotilla_process(s->f, BROKER(n)), p, SIM_ONE_WAY);
}

TEST(a_leader_that_is_cut_off_sends_clients_to_those_whom_it_does_not_hear)
{
    struct scene *s = *state;
    bool is_named[BROKERS + 1] = { false };
    deafen(s, s->leader);
    flotilla_run(s->f, 1200);
    for (int i = 0; i < 200; i++) {
        int32_t leader = leader_by(s, s->leader);
        assert_in_range(leader, 1, BROKERS);
        is_named[leader] = true;
        flotilla_run(s->f, 100);
    }
    assert_false(is_named[s->leader]);
    assert_true(is_named[s->other[0]] && is_named[s->other[1]]); /* one of them may be dead */
    int leader = leader_by(s, s->other[0]);
    assert_true(leader > 0 && leader != s->leader);

    sim_heal_all(flotilla_sim(s->f));
    flotilla_run(s->f, 5000);
    assert_int_equal(leader_by(s, s->leader), flotilla_partition_leader(s->f, "t", 0));
}

TEST(a_leader_whose_followers_are_dead_sends_nobody_to_them)
{
    struct scene *s = *state;
    for (int i = 0; i < 2; i++) flotilla_kill(s->f, BROKER(s->other[i]), SIM_KILL);
    flotilla_run(s->f, 1200);
    for (int i = 0; i < 50; i++) {
        assert_int_equal(leader_by(s, s->leader), -1);
        flotilla_run(s->f, 100);
    }
}

/* A client that asks one, then another, is not to hear of two leaders in one epoch. */
TEST(a_leader_that_hangs_is_named_until_another_is_elected)
{
    struct scene *s = *state;
    sim_process_pause(flotilla_process(s->f, BROKER(s->leader)));
    flotilla_run(s->f, 500);
    for (int i = 0; i < 2; i++) assert_int_equal(leader_by(s, s->other[i]), s->leader);
    flotilla_run(s->f, 700);
    int32_t leader = leader_by(s, s->other[0]);
    assert_true(leader == s->other[0] || leader == s->other[1]);
    assert_int_equal(leader_by(s, s->other[1]), leader);
    sim_process_resume(flotilla_process(s->f, BROKER(s->leader)));
}

TEST(a_follower_that_is_cut_off_names_its_leader_again)
{
    struct scene *s = *state;
    deafen(s, s->other[0]);
    flotilla_run(s->f, 1600);
    assert_int_equal(leader_by(s, s->other[0]), s->leader);
}

/* ---- what followers say ---- */

static void cut(struct scene *s, int node, int from)
{
    sim_cut(flotilla_process(s->f, node), flotilla_process(s->f, from), SIM_BOTH_WAYS);
}

/* Of two replicas: who stops hands over. */
static void let_lead(struct scene *s, int broker)
{
    int other = broker == s->leader ? s->other[0] : s->leader;
    for (int i = 0; i < 10 && flotilla_partition_leader(s->f, "t", 0) != broker; i++) {
        flotilla_stop(s->f, BROKER(other));
        flotilla_start(s->f, BROKER(other));
        flotilla_run(s->f, 3000);
    }
    assert_int_equal(flotilla_partition_leader(s->f, "t", 0), broker);
}

TEST_WITH(what_a_follower_said_ends_with_its_process, setup_two_replicas, teardown)
{
    struct scene *s = *state;
    flotilla_kill(s->f, BROKER(s->leader), SIM_POWER_LOSS);
    flotilla_kill(s->f, BROKER(s->other[0]), SIM_KILL);
    flotilla_start(s->f, BROKER(s->other[0]));
    flotilla_run(s->f, 15000);
    assert_int_equal(leader_by(s, s->other[1]), -1);
}

TEST_WITH(what_a_follower_took_back_behind_a_cut_is_not_believed_after_it, setup_two_replicas,
          teardown)
{
    struct scene *s = *state;
    cut(s, BROKER(s->other[0]), BROKER(s->other[1]));
    flotilla_run(s->f, 5000);
    flotilla_kill(s->f, BROKER(s->leader), SIM_POWER_LOSS);
    flotilla_run(s->f, 5000);
    sim_heal_all(flotilla_sim(s->f));
    flotilla_run(s->f, 10000);
    assert_int_equal(leader_by(s, s->other[1]), -1);
}

TEST_WITH(who_was_proven_dead_and_leads_again_behind_a_cut_is_named, setup_two_replicas, teardown)
{
    struct scene *s = *state;
    flotilla_kill(s->f, BROKER(s->leader), SIM_KILL);
    flotilla_run(s->f, 100);
    assert_int_equal(leader_by(s, s->other[1]), -1);
    cut(s, BROKER(s->leader), BROKER(s->other[1]));
    flotilla_start(s->f, BROKER(s->leader));
    flotilla_run(s->f, 3000);
    let_lead(s, s->leader);
    assert_int_equal(leader_by(s, s->other[1]), s->leader);
}

/* ---- who is listed ---- */

static bool is_in_metadata(struct scene *s, int by, int32_t broker)
{
    struct question x;
    struct metadata_request q;
    struct metadata_response a;
    bool is = false;
    question_begin(&x, s->k, (size_t)by - 1, API_METADATA, 12);
    metadata_request_init(&q);
    q.topics = (struct metadata_topic_array){ .n = 0 };
    metadata_request_encode(&x.w, 12, &q);
    question_ask(&x);
    metadata_response_decode(&x.body, 12, &x.arena, &a);
    assert_int_equal(a.topics.n, 0);
    for (uint32_t i = 0; i < a.brokers.n; i++) is |= a.brokers.at[i].node_id == broker;
    question_end(&x);
    return is;
}

static bool is_described(struct scene *s, int by, int32_t broker)
{
    struct question x;
    struct describe_cluster_request q;
    struct describe_cluster_response a;
    bool is = false;
    question_begin(&x, s->k, (size_t)by - 1, API_DESCRIBE_CLUSTER, 2);
    describe_cluster_request_init(&q);
    describe_cluster_request_encode(&x.w, 2, &q);
    question_ask(&x);
    describe_cluster_response_decode(&x.body, 2, &x.arena, &a);
    for (uint32_t i = 0; i < a.brokers.n; i++) is |= a.brokers.at[i].broker_id == broker;
    question_end(&x);
    return is;
}

static bool is_listed(struct scene *s, int by, int32_t broker)
{
    bool is = is_in_metadata(s, by, broker);
    assert_int_equal(is_described(s, by, broker), is);
    return is;
}

static int32_t coordinator_by(struct scene *s, int broker)
{
    struct question x;
    struct find_coordinator_request q;
    struct find_coordinator_response a;
    question_begin(&x, s->k, (size_t)broker - 1, API_FIND_COORDINATOR, 3);
    find_coordinator_request_init(&q);
    q.key = slice_of_text("g");
    find_coordinator_request_encode(&x.w, 3, &q);
    question_ask(&x);
    find_coordinator_response_decode(&x.body, 3, &x.arena, &a);
    question_end(&x);
    return a.node_id;
}

TEST(a_coordinator_that_only_its_follower_hears_is_listed_while_it_lives)
{
    struct scene *s = *state;
    coordinator_by(s, 1); /* its topic is made */
    flotilla_run(s->f, 3000);
    int coordinator = coordinator_by(s, 1), asked = coordinator % BROKERS + 1;
    assert_in_range(coordinator, 1, BROKERS);
    cut(s, BROKER(coordinator), CONTROLLER(1));
    cut(s, BROKER(coordinator), BROKER(asked));
    flotilla_run(s->f, 15000);
    assert_int_equal(coordinator_by(s, asked), coordinator);
    assert_true(is_listed(s, asked, coordinator));
    flotilla_kill(s->f, BROKER(coordinator), SIM_POWER_LOSS);
    flotilla_run(s->f, 3000);
    assert_false(is_listed(s, asked, coordinator));
}

TEST_WITH(who_was_dropped_is_listed_again_when_somebody_follows_it, setup_two_replicas, teardown)
{
    struct scene *s = *state;
    cut(s, BROKER(s->leader), CONTROLLER(1));
    cut(s, BROKER(s->leader), BROKER(s->other[1]));
    flotilla_kill(s->f, BROKER(s->other[0]), SIM_KILL);
    flotilla_run(s->f, 15000);
    assert_false(is_listed(s, s->other[1], s->leader)); /* the word of the dead does not count */
    flotilla_start(s->f, BROKER(s->other[0]));
    flotilla_run(s->f, 3000);
    let_lead(s, s->other[0]);
    assert_false(is_listed(s, s->other[1], s->leader));
    let_lead(s, s->leader);
    assert_int_equal(leader_by(s, s->other[1]), s->leader);
    assert_true(is_listed(s, s->other[1], s->leader));
}

TEST(describe_cluster_drops_a_dead_broker_when_metadata_does)
{
    struct scene *s = *state;
    flotilla_kill(s->f, BROKER(s->leader), SIM_KILL);
    flotilla_run(s->f, 8000);
    assert_true(is_listed(s, s->other[0], s->leader));
    flotilla_run(s->f, 2000);
    assert_false(is_listed(s, s->other[0], s->leader));
}

TEST(a_broker_that_shuts_down_is_unlisted_at_once)
{
    struct scene *s = *state;
    flotilla_stop(s->f, BROKER(s->leader));
    flotilla_run(s->f, 100);
    for (int i = 0; i < 100; i++) { /* also in the image that reports the end of its session */
        assert_false(is_listed(s, s->other[i % 2], s->leader));
        flotilla_run(s->f, 100);
    }
}

TEST(a_crash_after_a_clean_restart_is_not_taken_for_a_shutdown)
{
    struct scene *s = *state;
    flotilla_kill(s->f, CONTROLLER(1), SIM_KILL);
    flotilla_stop(s->f, BROKER(s->leader));
    flotilla_run(s->f, 100);
    assert_false(is_listed(s, s->other[0], s->leader));
    flotilla_start(s->f, BROKER(s->leader));
    flotilla_run(s->f, 3000);
    flotilla_kill(s->f, BROKER(s->leader), SIM_KILL);
    flotilla_run(s->f, 3000);
    assert_true(is_listed(s, s->other[0], s->leader));
}

TEST_FIXTURE(setup, teardown)
