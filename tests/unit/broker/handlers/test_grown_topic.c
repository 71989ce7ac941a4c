/* A topic grows while broker 3 is down: where the new partitions go, and what that broker tells
 * clients when it returns. */
#include "proto/gen/api.h"
#include "proto/gen/describe_topic_partitions.h"
#include "proto/gen/metadata.h"
#include "tests/lib/c/test.h"
#include "tests/sim/cluster/flotilla_story.h"
#include "tests/unit/broker/handlers/question.h"

enum { BEFORE = 2, AFTER = 6 };

struct scene {
    struct flotilla *f;
    struct kafka *k;
};

struct description {
    uint32_t partitions, with_leader, added_on_broker_3;
};

static int setup(void **state)
{
    static struct scene s;
    s.f = begin(1, 1, 3);
    s.k = kafka_new(s.f, "client", (int[]){ 1, 2, 3, 0 });
    *state = &s;
    return 0;
}

static int teardown(void **state)
{
    struct scene *s = *state;
    end(s->f, s->k);
    return 0;
}

static void grow_without_broker_3(struct scene *s, int16_t replication)
{
    create(s->k, "t", BEFORE, replication);
    flotilla_run(s->f, 3000);
    flotilla_stop(s->f, BROKER(3));
    assert_int_equal(kafka_grow_topic(s->k, "t", AFTER, 20000, NULL), 0);
    flotilla_run(s->f, 3000);
}

/* The first Metadata response that the broker gives. */
static struct description describe(struct scene *s, size_t broker)
{
    struct question x;
    struct metadata_response a;
    for (int tries = 0;; tries++) {
        assert_true(tries < 1000);
        question_begin(&x, s->k, broker - 1, API_METADATA, 12);
        kafka_metadata_encode(&x.w, x.version, "t");
        question_send(&x, 5000);
        question_wait(&x);
        if (x.result == STATUS_OK) break;
        question_end(&x);
    }
    metadata_response_decode(&x.body, x.version, &x.arena, &a);
    struct description d = { .partitions = a.topics.at[0].partitions.n };
    for (uint32_t i = 0; i < d.partitions; i++) {
        const struct metadata_partition_result *p = &a.topics.at[0].partitions.at[i];
        d.with_leader += p->leader_id == flotilla_partition_leader(s->f, "t", p->index);
        for (uint32_t r = 0; i >= BEFORE && r < p->replica_nodes.n; r++)
            d.added_on_broker_3 += p->replica_nodes.at[r] == 3;
    }
    question_end(&x);
    return d;
}

static uint32_t described_partitions(struct scene *s, size_t broker)
{
    struct question x;
    struct describe_topic_partitions_request q;
    struct describe_topic_partitions_response a;
    question_begin(&x, s->k, broker - 1, API_DESCRIBE_TOPIC_PARTITIONS, 0);
    describe_topic_partitions_request_init(&q);
    describe_topic_partitions_request_encode(&x.w, x.version, &q);
    question_ask(&x);
    describe_topic_partitions_response_decode(&x.body, x.version, &x.arena, &a);
    uint32_t n = a.topics.at[0].partitions.n;
    question_end(&x);
    return n;
}

TEST(new_partitions_avoid_an_offline_broker_if_the_others_suffice)
{
    grow_without_broker_3(*state, 2);
    assert_int_equal(describe(*state, 1).added_on_broker_3, 0);
}

TEST(new_partitions_keep_their_replication_if_a_majority_is_online)
{
    grow_without_broker_3(*state, 3);
    assert_int_equal(describe(*state, 1).added_on_broker_3, AFTER - BEFORE);
}

TEST(the_first_response_of_a_restarted_broker_has_the_new_partitions)
{
    struct scene *s = *state;
    grow_without_broker_3(s, 3);
    flotilla_start(s->f, BROKER(3));
    assert_int_equal(describe(s, 3).partitions, AFTER);
}

TEST(without_controllers_a_restarted_broker_learns_the_new_partitions_from_its_peers)
{
    struct scene *s = *state;
    grow_without_broker_3(s, 3);
    flotilla_kill(s->f, CONTROLLER(1), SIM_KILL);
    flotilla_start(s->f, BROKER(3));
    for (int i = 0; i < 15; i++) {
        assert_int_equal(describe(s, 3).with_leader, AFTER);
        assert_int_equal(described_partitions(s, 3), AFTER);
        flotilla_run(s->f, 1000);
    }
}

TEST_FIXTURE(setup, teardown)
