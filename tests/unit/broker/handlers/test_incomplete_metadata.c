/* A broker that lacks metadata, or knows that it lacks some, does not deny that anything exists. */
#include "proto/gen/api.h"
#include "proto/gen/api_versions.h"
#include "proto/gen/describe_acls.h"
#include "proto/gen/describe_configs.h"
#include "proto/gen/describe_topic_partitions.h"
#include "proto/gen/list_groups.h"
#include "proto/gen/metadata.h"
#include "proto/gen/produce.h"
#include "proto/kafka_error.h"
#include "tests/lib/c/test.h"
#include "tests/sim/cluster/flotilla_story.h"
#include "tests/unit/broker/handlers/question.h"

enum { DISCONNECTED = -1000, CONTROLLERS_GIVEN_UP_MS = 15000 };

struct scene {
    struct flotilla *f;
    struct kafka *admin;  /* talks to broker 1 */
    struct kafka *client; /* talks to broker 2, the one under test */
};

static int setup(void **state)
{
    static struct scene s;
    s.f = begin(1, 1, 2);
    s.admin = kafka_new(s.f, "admin", (int[]){ 1, 0 });
    s.client = kafka_new(s.f, "client", (int[]){ 2, 0 });
    *state = &s;
    return 0;
}

static int teardown(void **state)
{
    struct scene *s = *state;
    kafka_free(s->admin);
    end(s->f, s->client);
    return 0;
}

static bool is_answered(struct question *x)
{
    question_send(x, 5000);
    question_wait(x);
    return x->result == STATUS_OK;
}

static int finish(struct question *x, int error)
{
    question_end(x);
    return error;
}

static int metadata_error(struct scene *s, const char *name)
{
    struct question x;
    struct metadata_topic topic = { .name = slice_of_text(name) };
    struct metadata_request q = { .topics = { .at = &topic, .n = 1 } };
    struct metadata_response a;
    question_begin(&x, s->client, 0, API_METADATA, 12);
    metadata_request_encode(&x.w, x.version, &q);
    if (!is_answered(&x)) return finish(&x, DISCONNECTED);
    metadata_response_decode(&x.body, x.version, &x.arena, &a);
    return finish(&x, a.topics.at[0].error_code);
}

static int describe_partitions_error(struct scene *s, const char *name)
{
    struct question x;
    struct describe_topic_partitions_request q;
    struct describe_topic_partitions_response a;
    question_begin(&x, s->client, 0, API_DESCRIBE_TOPIC_PARTITIONS, 0);
    describe_topic_partitions_request_init(&q);
    describe_topic_partitions_topic_array_init(&q.topics, &x.arena, 1);
    q.topics.at[0].name = slice_of_text(name);
    describe_topic_partitions_request_encode(&x.w, x.version, &q);
    if (!is_answered(&x)) return finish(&x, DISCONNECTED);
    describe_topic_partitions_response_decode(&x.body, x.version, &x.arena, &a);
    return finish(&x, a.topics.at[0].error_code);
}

static int describe_configs_error(struct scene *s, const char *name)
{
    struct question x;
    struct describe_configs_resource topic = { .type = 2, .name = slice_of_text(name) };
    struct describe_configs_request q = { .resources = { .at = &topic, .n = 1 } };
    struct describe_configs_response a;
    question_begin(&x, s->client, 0, API_DESCRIBE_CONFIGS, 4);
    describe_configs_request_encode(&x.w, x.version, &q);
    if (!is_answered(&x)) return finish(&x, DISCONNECTED);
    describe_configs_response_decode(&x.body, x.version, &x.arena, &a);
    return finish(&x, a.results.at[0].error_code);
}

/* Version 13 names the topic by an id, which here is one that no topic has. */
static int produce_error(struct scene *s, const char *name, int16_t version)
{
    struct question x;
    struct produce_request q;
    struct produce_response a;
    question_begin(&x, s->client, 0, API_PRODUCE, version);
    produce_request_init(&q);
    q.acks = -1;
    produce_topic_array_init(&q.topics, &x.arena, 1);
    if (version < 13)
        q.topics.at[0].name = slice_of_text(name);
    else
        q.topics.at[0].topic_id = (struct uuid){ { 7, 7, 7 } };
    produce_partition_array_init(&q.topics.at[0].partitions, &x.arena, 1);
    produce_request_encode(&x.w, x.version, &q);
    if (!is_answered(&x)) return finish(&x, DISCONNECTED);
    produce_response_decode(&x.body, x.version, &x.arena, &a);
    return finish(&x, a.topics.at[0].partitions.at[0].error_code);
}

static int list_groups_error(struct scene *s)
{
    struct question x;
    struct list_groups_response a;
    question_begin(&x, s->client, 0, API_LIST_GROUPS, 0);
    if (!is_answered(&x)) return finish(&x, DISCONNECTED);
    list_groups_response_decode(&x.body, x.version, &x.arena, &a);
    return finish(&x, a.error_code);
}

static int describe_acls_error(struct scene *s)
{
    struct question x;
    struct describe_acls_request q;
    struct describe_acls_response a;
    question_begin(&x, s->client, 0, API_DESCRIBE_ACLS, 3);
    describe_acls_request_init(&q);
    q.resource_type = q.pattern_type = 1; /* any */
    q.operation = q.permission = 1;
    describe_acls_request_encode(&x.w, x.version, &q);
    if (!is_answered(&x)) return finish(&x, DISCONNECTED);
    describe_acls_response_decode(&x.body, x.version, &x.arena, &a);
    return finish(&x, a.error_code);
}

static int api_versions_error(struct scene *s)
{
    struct question x;
    struct api_versions_response a;
    question_begin(&x, s->client, 0, API_API_VERSIONS, 0);
    if (!is_answered(&x)) return finish(&x, DISCONNECTED);
    api_versions_response_decode(&x.body, x.version, &x.arena, &a);
    return finish(&x, a.error_code);
}

static void assert_is_doubted(struct scene *s, const char *topic)
{
    assert_int_equal(metadata_error(s, topic), KAFKA_LEADER_NOT_AVAILABLE);
    assert_int_equal(describe_partitions_error(s, topic), KAFKA_LEADER_NOT_AVAILABLE);
    assert_int_equal(describe_configs_error(s, topic), KAFKA_LEADER_NOT_AVAILABLE);
    assert_int_equal(produce_error(s, topic, 9), KAFKA_NOT_LEADER_OR_FOLLOWER);
    assert_int_equal(produce_error(s, topic, 13), KAFKA_NOT_LEADER_OR_FOLLOWER);
    assert_int_equal(describe_acls_error(s), DISCONNECTED);
}

static void assert_is_denied(struct scene *s, const char *topic)
{
    assert_int_equal(metadata_error(s, topic), KAFKA_UNKNOWN_TOPIC_OR_PARTITION);
    assert_int_equal(describe_partitions_error(s, topic), KAFKA_UNKNOWN_TOPIC_OR_PARTITION);
    assert_int_equal(describe_configs_error(s, topic), KAFKA_UNKNOWN_TOPIC_OR_PARTITION);
    assert_int_equal(produce_error(s, topic, 9), KAFKA_UNKNOWN_TOPIC_OR_PARTITION);
    assert_int_equal(produce_error(s, topic, 13), KAFKA_UNKNOWN_TOPIC_ID);
    assert_int_equal(describe_acls_error(s), KAFKA_NONE);
}

static void restart_broker_without_controller(struct scene *s)
{
    flotilla_kill(s->f, CONTROLLER(1), SIM_KILL);
    flotilla_start(s->f, BROKER(2));
    flotilla_run(s->f, 500);
}

static void restart_controller(struct scene *s)
{
    flotilla_start(s->f, CONTROLLER(1));
    flotilla_run(s->f, 10000);
}

TEST(broker_without_metadata_disconnects_clients_until_it_has_some)
{
    struct scene *s = *state;
    create(s->admin, "orders", 1, 1);
    flotilla_kill(s->f, BROKER(2), SIM_KILL);
    flotilla_wipe(s->f, BROKER(2));
    restart_broker_without_controller(s);
    assert_int_equal(api_versions_error(s), KAFKA_NONE);
    assert_int_equal(metadata_error(s, "orders"), DISCONNECTED);
    assert_int_equal(describe_partitions_error(s, "orders"), DISCONNECTED);
    assert_int_equal(describe_configs_error(s, "orders"), DISCONNECTED);
    assert_int_equal(produce_error(s, "orders", 9), DISCONNECTED);
    assert_int_equal(list_groups_error(s), DISCONNECTED);

    restart_controller(s);
    assert_int_equal(metadata_error(s, "orders"), KAFKA_NONE);
    assert_is_denied(s, "absent");
}

TEST(broker_that_missed_a_topic_does_not_deny_it)
{
    struct scene *s = *state;
    create(s->admin, "old", 1, 1);
    flotilla_stop(s->f, BROKER(2));
    flotilla_run(s->f, 15000);
    create(s->admin, "new", 1, 1);
    restart_broker_without_controller(s);
    assert_is_doubted(s, "new");
    assert_int_equal(metadata_error(s, "old"), KAFKA_NONE);

    flotilla_run(s->f, CONTROLLERS_GIVEN_UP_MS); /* broker 1 has announced that it leads "new" */
    assert_is_doubted(s, "new");

    restart_controller(s);
    assert_int_equal(metadata_error(s, "new"), KAFKA_NONE);
    assert_is_denied(s, "absent");
}

TEST(restarted_broker_trusts_its_metadata_once_no_controller_responds)
{
    struct scene *s = *state;
    create(s->admin, "old", 1, 1);
    flotilla_run(s->f, 1000);
    flotilla_stop(s->f, BROKER(2));
    restart_broker_without_controller(s);
    assert_is_doubted(s, "absent");
    flotilla_run(s->f, CONTROLLERS_GIVEN_UP_MS);
    assert_is_denied(s, "absent");
}

TEST(running_broker_trusts_its_metadata_when_the_controllers_fail)
{
    struct scene *s = *state;
    create(s->admin, "old", 1, 1);
    flotilla_run(s->f, 5000);
    flotilla_kill(s->f, CONTROLLER(1), SIM_KILL);
    flotilla_run(s->f, CONTROLLERS_GIVEN_UP_MS);
    assert_is_denied(s, "absent");
}

TEST_FIXTURE(setup, teardown)
