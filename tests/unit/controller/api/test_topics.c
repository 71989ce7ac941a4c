/* Kafka's admin requests at a controller, with three brokers that registered and run nothing. */
#include "tests/lib/c/test.h"
#include "tests/unit/controller/api/scene.h"

#include "common/config/internal_topic.h"
#include "controller/api/admin.h"
#include "controller/api/handlers.h"
#include "proto/gen/create_partitions.h"
#include "proto/gen/create_topics.h"
#include "proto/gen/delete_topics.h"
#include "proto/gen/describe_configs.h"
#include "proto/gen/elect_leaders.h"
#include "proto/gen/forward.h"
#include "proto/gen/incremental_alter_configs.h"
#include "proto/status_code.h"

/* ---- CreateTopics ---- */

enum { CREATE_VERSION = 7 };

struct order {
    struct create_topics_request q;
    struct create_topics_topic *topic; /* the first */
};

static struct order an_order(struct scene *s, const char *name)
{
    struct order o;
    create_topics_request_init(&o.q);
    create_topics_topic_array_init(&o.q.topics, &s->c.arena, 1);
    o.topic = &o.q.topics.at[0];
    o.topic->name = slice_of_text(name);
    o.topic->num_partitions = 1;
    o.topic->replication_factor = 1;
    o.q.timeout_ms = 100;
    return o;
}

static void set(struct scene *s, struct order *o, const char *name, const char *value)
{
    create_topics_config_array_init(&o->topic->configs, &s->c.arena, 1);
    o->topic->configs.at[0].name = slice_of_text(name);
    o->topic->configs.at[0].value = slice_of_text(value);
}

static void assign(struct scene *s, struct order *o, uint32_t at, int32_t partition,
                   const int32_t *brokers, uint32_t n)
{
    o->topic->num_partitions = -1;
    o->topic->replication_factor = -1;
    if (o->topic->assignments.n == 0)
        create_topics_assignment_array_init(&o->topic->assignments, &s->c.arena, 2);
    o->topic->assignments.n = at + 1;
    o->topic->assignments.at[at].partition = partition;
    o->topic->assignments.at[at].broker_ids = (struct int32_array){ (int32_t *)brokers, n, false };
}

static struct create_topics_response send_order(struct scene *s, int seat, const struct order *o)
{
    struct create_topics_response a;
    struct writer w;
    writer_init(&w, NULL);
    create_topics_request_encode(&w, CREATE_VERSION, &o->q);
    struct reader r = council_ask(&s->c, s->c.outside, seat, API_CREATE_TOPICS, CREATE_VERSION, &w);
    create_topics_response_decode(&r, CREATE_VERSION, &s->c.arena, &a);
    assert_int_equal(reader_done(&r), STATUS_OK);
    slice_to_text(a.topics.at[0].error_message, s->text, sizeof s->text);
    return a;
}

static int order(struct scene *s, const struct order *o)
{
    return send_order(s, council_leader(&s->c), o).topics.at[0].error_code;
}

static bool topic_exists(struct scene *s, const char *name)
{
    struct topic_row row;
    int leader = council_leader(&s->c);
    return query_topic_by_name(metadata_group_store(s->c.seats[leader].controller->metadata),
                               &s->c.arena, slice_of_text(name), &row) == STATUS_OK;
}

TEST(a_topic_that_does_not_run_in_time_exists_and_says_so)
{
    struct scene s;
    begin(&s);
    struct order o = an_order(&s, "t");
    assert_int_equal(order(&s, &o), KAFKA_REQUEST_TIMED_OUT);
    assert_non_null(strstr(s.text, "The topic was created, but is not online yet: partition 0:"));
    assert_true(topic_exists(&s, "t"));
    assert_int_equal(order(&s, &o), KAFKA_TOPIC_ALREADY_EXISTS);
    assert_string_equal(s.text, "Topic 't' already exists.");
    end(&s);
}

TEST(validate_only_makes_nothing_and_tells_what_would_be)
{
    struct scene s;
    begin(&s);
    struct order o = an_order(&s, "t");
    o.q.validate_only = true;
    o.topic->num_partitions = 4;
    o.topic->replication_factor = -1;
    set(&s, &o, "retention.ms", "1000");
    struct create_topics_response a = send_order(&s, 1, &o);
    assert_int_equal(a.topics.at[0].error_code, 0);
    assert_int_equal(a.topics.at[0].num_partitions, 4);
    assert_int_equal(a.topics.at[0].replication_factor, 3);
    assert_int_equal(a.topics.at[0].configs.n, 37); /* as many as Kafka has */
    for (uint32_t i = 0; i < a.topics.at[0].configs.n; i++)
        if (slice_equal_text(a.topics.at[0].configs.at[i].name, "retention.ms"))
            assert_true(slice_equal_text(a.topics.at[0].configs.at[i].value, "1000"));
    assert_false(topic_exists(&s, "t"));
    end(&s);
}

TEST(names_follow_kafkas_rules)
{
    static const char *const bad[] = { "", ".", "..", "a b", "a/b", "\xc3\xa4" };
    struct scene s;
    begin(&s);
    for (size_t i = 0; i < sizeof bad / sizeof *bad; i++) {
        struct order o = an_order(&s, bad[i]);
        assert_int_equal(order(&s, &o), KAFKA_INVALID_TOPIC);
    }
    struct order o = an_order(&s, "a.b");
    order(&s, &o);
    o = an_order(&s, "a_b");
    assert_int_equal(order(&s, &o), KAFKA_INVALID_TOPIC);
    assert_non_null(strstr(s.text, "collides with topic 'a.b'"));
    end(&s);
}

/* Named from `first` on; how many of them were made. */
static uint32_t order_many(struct scene *s, int first, uint32_t n)
{
    struct order o;
    uint32_t made = 0;
    create_topics_request_init(&o.q);
    create_topics_topic_array_init(&o.q.topics, &s->c.arena, n);
    o.q.timeout_ms = 100;
    for (uint32_t i = 0; i < n; i++) {
        const char *name = arena_printf(&s->c.arena, "topic-%d", first + (int)i);
        o.q.topics.at[i].name = slice_of_text(name);
        o.q.topics.at[i].num_partitions = o.q.topics.at[i].replication_factor = 1;
    }
    struct create_topics_response a = send_order(s, 1, &o);
    for (uint32_t i = 0; i < n; i++) made += a.topics.at[i].error_code == KAFKA_REQUEST_TIMED_OUT;
    return made;
}

TEST(many_topics_are_made_at_once_where_there_are_many)
{
    struct scene s;
    begin(&s);
    assert_int_equal(order_many(&s, 0, 1000), 1000);
    assert_int_equal(order_many(&s, 1000, 1000), 1000);
    end(&s);
}

TEST(numbers_that_cannot_be_are_refused_with_the_reason)
{
    struct scene s;
    begin(&s);
    struct order o = an_order(&s, "t");
    o.topic->num_partitions = 0;
    assert_int_equal(order(&s, &o), KAFKA_INVALID_PARTITIONS);
    o = an_order(&s, "t");
    o.topic->replication_factor = 4;
    assert_int_equal(order(&s, &o), KAFKA_INVALID_REPLICATION_FACTOR);
    assert_string_equal(s.text, "Replication factor: 4 larger than available brokers: 3.");
    o.topic->replication_factor = 6;
    assert_int_equal(order(&s, &o), KAFKA_INVALID_REPLICATION_FACTOR);
    assert_false(topic_exists(&s, "t"));
    end(&s);
}

TEST(settings_that_cannot_be_honoured_are_refused_with_the_reason)
{
    struct scene s;
    begin(&s);
    struct order o = an_order(&s, "t");
    o.topic->replication_factor = 3;
    set(&s, &o, "unclean.leader.election.enable", "true");
    assert_int_equal(order(&s, &o), KAFKA_INVALID_CONFIG);
    assert_non_null(strstr(s.text, "flotilla partition recover"));
    set(&s, &o, "remote.storage.enable", "true");
    assert_int_equal(order(&s, &o), KAFKA_INVALID_CONFIG);
    set(&s, &o, "no.such.thing", "1");
    assert_int_equal(order(&s, &o), KAFKA_INVALID_CONFIG);
    set(&s, &o, "min.insync.replicas", "3");
    assert_int_equal(order(&s, &o), KAFKA_REQUEST_TIMED_OUT); /* it exists */
    end(&s);
}

TEST(assignments_by_hand_are_checked)
{
    static const int32_t one_two[] = { 1, 2 }, one_one[] = { 1, 1 }, nobody[] = { 1, 9 };
    struct scene s;
    begin(&s);
    struct order o = an_order(&s, "t");
    assign(&s, &o, 0, 0, one_one, 2);
    assert_int_equal(order(&s, &o), KAFKA_INVALID_REPLICA_ASSIGNMENT);
    o = an_order(&s, "t");
    assign(&s, &o, 0, 0, nobody, 2);
    assert_int_equal(order(&s, &o), KAFKA_INVALID_REPLICA_ASSIGNMENT);
    o = an_order(&s, "t");
    assign(&s, &o, 0, 0, one_two, 2);
    assign(&s, &o, 1, 2, one_two, 2);
    assert_int_equal(order(&s, &o), KAFKA_INVALID_REPLICA_ASSIGNMENT);
    o = an_order(&s, "t");
    assign(&s, &o, 0, 0, one_two, 2);
    assign(&s, &o, 1, 1, one_two, 1);
    assert_int_equal(order(&s, &o), KAFKA_INVALID_REPLICA_ASSIGNMENT);
    o = an_order(&s, "t");
    assign(&s, &o, 0, 0, one_two, 2);
    o.topic->num_partitions = 1;
    assert_int_equal(order(&s, &o), KAFKA_INVALID_REQUEST);
    o = an_order(&s, "t");
    assign(&s, &o, 0, 0, one_two, 2);
    assert_int_equal(order(&s, &o), KAFKA_REQUEST_TIMED_OUT);
    assert_true(topic_exists(&s, "t"));
    end(&s);
}

TEST(an_internal_topic_is_made_as_brokers_need_it)
{
    struct scene s;
    begin(&s);
    struct order o = an_order(&s, CONSUMER_OFFSETS_TOPIC);
    set(&s, &o, "segment.bytes", "2097152"); /* whoever makes it by hand may say how */
    struct uuid id = send_order(&s, 1, &o).topics.at[0].topic_id;
    struct store *store = metadata_group_store(s.c.seats[1].controller->metadata);
    struct topic_row row;
    struct config_rows configs;
    assert_int_equal(internal_topic_of(id), INTERNAL_TOPIC_CONSUMER_OFFSETS);
    assert_int_equal(query_topic_by_id(store, &s.c.arena, id, &row), STATUS_OK);
    assert_true(row.is_internal);
    assert_int_equal(query_topic_configs(store, &s.c.arena, id, &configs), STATUS_OK);
    assert_int_equal(configs.n, 4);
    assert_string_equal(configs.at[0].name, "cleanup.policy");
    assert_string_equal(configs.at[0].value, "compact");
    assert_string_equal(configs.at[2].name, "max.message.bytes");
    assert_string_equal(configs.at[2].value, "16777216");
    assert_string_equal(configs.at[3].name, "segment.bytes");
    assert_string_equal(configs.at[3].value, "2097152");
    end(&s);
}

TEST(the_same_topic_twice_in_one_request_is_refused_both_times)
{
    struct scene s;
    begin(&s);
    struct order o = an_order(&s, "t");
    struct create_topics_topic twin = *o.topic;
    create_topics_topic_array_init(&o.q.topics, &s.c.arena, 2);
    o.q.topics.at[0] = o.q.topics.at[1] = twin;
    struct create_topics_response a = send_order(&s, 1, &o);
    assert_int_equal(a.topics.at[0].error_code, KAFKA_INVALID_REQUEST);
    assert_int_equal(a.topics.at[1].error_code, KAFKA_INVALID_REQUEST);
    assert_false(topic_exists(&s, "t"));
    end(&s);
}

TEST(who_does_not_lead_says_so_and_who_does)
{
    struct scene s;
    begin_with(&s, 3);
    int leader = council_leader(&s.c), other = leader % 3 + 1;
    struct order o = an_order(&s, "t");
    assert_int_equal(send_order(&s, other, &o).topics.at[0].error_code, KAFKA_NOT_CONTROLLER);
    char wanted[96];
    snprintf(wanted, sizeof wanted,
             "This controller is not the leader. The leader is controller %d.", leader);
    assert_string_equal(s.text, wanted);
    end(&s);
}

TEST(a_broker_that_is_away_is_taken_where_a_majority_runs_without_it)
{
    struct scene s;
    begin(&s);
    sim_run_for(s.c.sim, 10000); /* all silent */
    struct order o = an_order(&s, "t");
    o.q.validate_only = true;
    o.topic->replication_factor = 3;
    assert_int_equal(order(&s, &o), KAFKA_NOT_ENOUGH_REPLICAS);
    for (int32_t id = 1; id <= 2; id++) {
        greet(&s, 1, id);
        beat(&s, id);
    }
    assert_int_equal(order(&s, &o), 0);
    o.topic->replication_factor = 2;
    assert_int_equal(order(&s, &o), 0);
    end(&s);
}

/* ---- DeleteTopics ---- */

static struct delete_topics_response delete(struct scene *s, const char *name, struct uuid id)
{
    enum { VERSION = 6 };
    struct delete_topics_request q;
    struct delete_topics_response a;
    struct writer w;
    delete_topics_request_init(&q);
    delete_topics_topic_array_init(&q.topics, &s->c.arena, 1);
    q.topics.at[0].name = slice_of_text(name);
    q.topics.at[0].topic_id = id;
    writer_init(&w, NULL);
    delete_topics_request_encode(&w, VERSION, &q);
    struct reader r =
        council_ask(&s->c, s->c.outside, council_leader(&s->c), API_DELETE_TOPICS, VERSION, &w);
    delete_topics_response_decode(&r, VERSION, &s->c.arena, &a);
    assert_int_equal(reader_done(&r), STATUS_OK);
    return a;
}

static const struct uuid none;

TEST(a_deleted_name_is_not_free_before_a_majority_has_closed)
{
    struct scene s;
    begin(&s);
    struct order o = an_order(&s, "t");
    order(&s, &o);
    assert_int_equal(delete (&s, "t", none).topics.at[0].error_code, 0);
    assert_int_equal(order(&s, &o), KAFKA_TOPIC_ALREADY_EXISTS);
    assert_non_null(strstr(s.text, "is still being deleted: partition 0: "
                                   "deletion needs a majority: 0 of 1 voters have closed"));
    end(&s);
}

static void look_again_and_again(void *arg)
{
    for (int i = 0; i < 1200; i++) waits_look(arg);
}

/* The controller looks with each change of anything, for as long as the client has patience. */
TEST(who_waits_long_for_deleted_names_fills_no_memory)
{
    enum { TOPICS = 250 };
    struct scene s;
    struct order o = { .topic = NULL };
    struct create_topics_response a;
    struct writer w;
    begin(&s);
    create_topics_request_init(&o.q);
    create_topics_topic_array_init(&o.q.topics, &s.c.arena, TOPICS);
    o.q.timeout_ms = 100;
    for (int i = 0; i < TOPICS; i++) {
        const char *name = arena_printf(&s.c.arena, "%0249d", i);
        o.q.topics.at[i].name = slice_of_text(name);
        o.q.topics.at[i].num_partitions = o.q.topics.at[i].replication_factor = 1;
    }
    send_order(&s, 1, &o);
    for (int i = 0; i < TOPICS; i++) delete (&s, (const char *)o.q.topics.at[i].name.at, none);
    writer_init(&w, NULL);
    o.q.timeout_ms = 1000;
    create_topics_request_encode(&w, CREATE_VERSION, &o.q);
    council_dial(&s.c, s.c.outside, 1);
    council_put(&s.c, API_CREATE_TOPICS, CREATE_VERSION, &w);
    sim_run_for(s.c.sim, 500);
    sim_process_call(s.c.seats[1].process, look_again_and_again, s.c.seats[1].controller);
    struct reader r = council_answer(&s.c, API_CREATE_TOPICS, CREATE_VERSION);
    create_topics_response_decode(&r, CREATE_VERSION, &s.c.arena, &a);
    assert_int_equal(reader_done(&r), STATUS_OK);
    slice_to_text(a.topics.at[0].error_message, s.text, sizeof s.text);
    if (strstr(s.text, "0 of 1 voters have closed") == NULL) fail_msg("'%s'", s.text);
    end(&s);
}

TEST(a_topic_is_deleted_by_its_id_too)
{
    struct scene s;
    begin(&s);
    struct order o = an_order(&s, "t");
    struct create_topics_response made = send_order(&s, 1, &o);
    struct uuid id = made.topics.at[0].topic_id;
    assert_int_equal(delete (&s, "t", id).topics.at[0].error_code, KAFKA_INVALID_REQUEST);
    assert_int_equal(delete (&s, NULL, (struct uuid){ { 5 } }).topics.at[0].error_code,
                     KAFKA_UNKNOWN_TOPIC_ID);
    struct delete_topics_response a = delete (&s, NULL, id);
    assert_int_equal(a.topics.at[0].error_code, 0);
    assert_true(slice_equal_text(a.topics.at[0].name, "t"));
    assert_int_equal(delete (&s, "t", none).topics.at[0].error_code,
                     KAFKA_UNKNOWN_TOPIC_OR_PARTITION);
    end(&s);
}

/* ---- CreatePartitions ---- */

static int grow(struct scene *s, const char *name, int32_t count)
{
    enum { VERSION = 3 };
    struct create_partitions_request q;
    struct create_partitions_response a;
    struct writer w;
    create_partitions_request_init(&q);
    create_partitions_topic_array_init(&q.topics, &s->c.arena, 1);
    q.topics.at[0].name = slice_of_text(name);
    q.topics.at[0].count = count;
    q.topics.at[0].assignments.is_null = true;
    q.timeout_ms = 100;
    writer_init(&w, NULL);
    create_partitions_request_encode(&w, VERSION, &q);
    struct reader r =
        council_ask(&s->c, s->c.outside, council_leader(&s->c), API_CREATE_PARTITIONS, VERSION, &w);
    create_partitions_response_decode(&r, VERSION, &s->c.arena, &a);
    assert_int_equal(reader_done(&r), STATUS_OK);
    slice_to_text(a.results.at[0].error_message, s->text, sizeof s->text);
    return a.results.at[0].error_code;
}

TEST(a_topic_only_grows)
{
    struct scene s;
    struct topic_row row;
    begin(&s);
    struct order o = an_order(&s, "t");
    o.topic->num_partitions = 2;
    order(&s, &o);
    assert_int_equal(grow(&s, "t", 2), KAFKA_INVALID_PARTITIONS);
    assert_string_equal(s.text,
                        "The topic already has 2 partitions, so 2 would not be an increase.");
    assert_int_equal(grow(&s, "t", 1), KAFKA_INVALID_PARTITIONS);
    assert_int_equal(grow(&s, "nope", 5), KAFKA_UNKNOWN_TOPIC_OR_PARTITION);
    assert_int_equal(grow(&s, "t", 5), KAFKA_REQUEST_TIMED_OUT);
    query_topic_by_name(metadata_group_store(s.c.seats[1].controller->metadata), &s.c.arena,
                        slice_of_text("t"), &row);
    assert_int_equal(row.partitions, 5);
    end(&s);
}

/* Where a consumer group is stored follows from their number: with another one, each would begin anew. */
TEST(the_topic_of_consumer_groups_does_not_grow)
{
    struct scene s;
    begin(&s);
    struct order o = an_order(&s, CONSUMER_OFFSETS_TOPIC);
    o.topic->num_partitions = 2;
    order(&s, &o);
    assert_int_equal(grow(&s, CONSUMER_OFFSETS_TOPIC, 5), KAFKA_INVALID_TOPIC);
    end(&s);
}

/* ---- configurations ---- */

static int alter(struct scene *s, int8_t type, const char *resource, int8_t operation,
                 const char *name, const char *value)
{
    struct incremental_alter_configs_request q;
    struct incremental_alter_configs_response a;
    struct writer w;
    incremental_alter_configs_request_init(&q);
    incremental_alter_configs_resource_array_init(&q.resources, &s->c.arena, 1);
    q.resources.at[0].type = type;
    q.resources.at[0].name = slice_of_text(resource);
    incremental_alter_configs_config_array_init(&q.resources.at[0].configs, &s->c.arena, 1);
    q.resources.at[0].configs.at[0].operation = operation;
    q.resources.at[0].configs.at[0].name = slice_of_text(name);
    q.resources.at[0].configs.at[0].value = slice_of_text(value);
    writer_init(&w, NULL);
    incremental_alter_configs_request_encode(&w, 1, &q);
    struct reader r = council_ask(&s->c, s->c.outside, council_leader(&s->c),
                                  API_INCREMENTAL_ALTER_CONFIGS, 1, &w);
    incremental_alter_configs_response_decode(&r, 1, &s->c.arena, &a);
    assert_int_equal(reader_done(&r), STATUS_OK);
    return a.responses.at[0].error_code;
}

/* The value in force and where it comes from. */
static const char *describe(struct scene *s, const char *topic, const char *name, int8_t *source)
{
    struct describe_configs_request q;
    struct describe_configs_response a;
    struct writer w;
    describe_configs_request_init(&q);
    describe_configs_resource_array_init(&q.resources, &s->c.arena, 1);
    q.resources.at[0].type = 2;
    q.resources.at[0].name = slice_of_text(topic);
    q.resources.at[0].keys.at = arena_array(&s->c.arena, 1, sizeof(struct slice));
    q.resources.at[0].keys.at[0] = slice_of_text(name);
    q.resources.at[0].keys.n = 1;
    writer_init(&w, NULL);
    describe_configs_request_encode(&w, 4, &q);
    struct reader r =
        council_ask(&s->c, s->c.outside, council_leader(&s->c), API_DESCRIBE_CONFIGS, 4, &w);
    describe_configs_response_decode(&r, 4, &s->c.arena, &a);
    assert_int_equal(reader_done(&r), STATUS_OK);
    assert_int_equal(a.results.at[0].error_code, 0);
    assert_int_equal(a.results.at[0].configs.n, 1);
    *source = a.results.at[0].configs.at[0].source;
    slice_to_text(a.results.at[0].configs.at[0].value, s->text, sizeof s->text);
    return s->text;
}

enum { SET, DELETE, APPEND, SUBTRACT, TOPIC = 2, BROKER = 4, FROM_TOPIC = 1, FROM_DEFAULT = 5 };

TEST(a_setting_is_set_described_and_taken_back)
{
    struct scene s;
    int8_t source;
    begin(&s);
    struct order o = an_order(&s, "t");
    order(&s, &o);
    assert_int_equal(alter(&s, TOPIC, "t", SET, "retention.ms", "5000"), 0);
    assert_string_equal(describe(&s, "t", "retention.ms", &source), "5000");
    assert_int_equal(source, FROM_TOPIC);
    assert_int_equal(alter(&s, TOPIC, "t", DELETE, "retention.ms", NULL), 0);
    assert_string_equal(describe(&s, "t", "retention.ms", &source), "604800000");
    assert_int_equal(source, FROM_DEFAULT);
    end(&s);
}

TEST(what_cannot_be_configured_is_refused)
{
    struct scene s;
    begin(&s);
    struct order o = an_order(&s, "t");
    order(&s, &o);
    assert_int_equal(alter(&s, TOPIC, "t", SET, "retention.ms", "soon"), KAFKA_INVALID_CONFIG);
    assert_int_equal(alter(&s, TOPIC, "t", SET, "nonsense", "1"), KAFKA_INVALID_CONFIG);
    assert_int_equal(alter(&s, TOPIC, "t", DELETE, "nonsense", NULL), 0); /* done already */
    assert_int_equal(alter(&s, TOPIC, "t", APPEND, "retention.ms", "5"), KAFKA_INVALID_CONFIG);
    assert_int_equal(alter(&s, TOPIC, "t", APPEND, "cleanup.policy", "x"), KAFKA_INVALID_CONFIG);
    assert_int_equal(alter(&s, TOPIC, "t", SET, "retention.ms", NULL), KAFKA_INVALID_REQUEST);
    assert_int_equal(alter(&s, TOPIC, "nope", SET, "retention.ms", "1"),
                     KAFKA_UNKNOWN_TOPIC_OR_PARTITION);
    assert_int_equal(alter(&s, BROKER, "1", SET, "retention.ms", "1"), KAFKA_INVALID_REQUEST);
    assert_int_equal(alter(&s, TOPIC, "t", SET, "min.insync.replicas", "0"), KAFKA_INVALID_CONFIG);
    end(&s);
}

TEST(a_list_is_appended_to_and_subtracted_from)
{
    static const struct {
        int operation;
        const char *words, *then;
    } steps[] = {
        { APPEND, "delete", "delete" },
        { APPEND, "compact", "delete,compact" },
        { SUBTRACT, "delete", "compact" },
        { SUBTRACT, "delete,x", "compact" },
        { APPEND, "delete, compact", "compact,delete" },
        { SUBTRACT, "compact,delete", "" },
    };
    struct scene s;
    int8_t source;
    begin(&s);
    struct order o = an_order(&s, "t");
    order(&s, &o);
    for (size_t i = 0; i < sizeof steps / sizeof *steps; i++) {
        assert_int_equal(alter(&s, TOPIC, "t", steps[i].operation, "cleanup.policy",
                               steps[i].words),
                         0);
        assert_string_equal(describe(&s, "t", "cleanup.policy", &source), steps[i].then);
    }
    end(&s);
}

/* ---- the same, forwarded by a broker ---- */

/* On the connection of the moment. */
static void put_forward(struct scene *s, int16_t key, int16_t version, struct writer *take_body,
                        struct uuid request_id)
{
    struct forward_request q;
    struct writer w;
    struct buf *body = writer_finish_buf(take_body);
    struct piece piece = { body, buf_slice(body) };
    forward_request_init(&q);
    q.principal = slice_of_text("User:ANONYMOUS");
    q.api_key = key;
    q.api_version = version;
    q.timeout_ms = 30000;
    q.request_id = request_id;
    q.body = records_of(&piece);
    writer_init(&w, NULL);
    forward_request_encode(&w, 0, &q);
    buf_unref(body);
    council_put(&s->c, API_FORWARD, 0, &w);
}

static struct forward_response forward_answer(struct scene *s)
{
    struct forward_response a;
    struct reader r = council_answer(&s->c, API_FORWARD, 0);
    forward_response_decode(&r, 0, &s->c.arena, &a);
    assert_int_equal(reader_done(&r), STATUS_OK);
    return a;
}

static struct forward_response forward(struct scene *s, int seat, int16_t key, int16_t version,
                                       struct writer *take_body)
{
    greet(s, seat, 1);
    put_forward(s, key, version, take_body, (struct uuid){ { 0 } });
    return forward_answer(s);
}

static void put_order(struct scene *s, const struct order *o)
{
    struct writer w;
    writer_init(&w, NULL);
    create_topics_request_encode(&w, CREATE_VERSION, &o->q);
    put_forward(s, API_CREATE_TOPICS, CREATE_VERSION, &w, o->q.request_id);
}

/* Of the first topic of the next answer that comes. */
static int forwarded_order_answer(struct scene *s)
{
    struct create_topics_response a;
    struct forward_response f = forward_answer(s);
    assert_int_equal(f.error_code, 0);
    struct reader r = reader_of(records_piece(&f.body).slice);
    create_topics_response_decode(&r, CREATE_VERSION, &s->c.arena, &a);
    assert_int_equal(reader_done(&r), STATUS_OK);
    return a.topics.at[0].error_code;
}

TEST(a_forwarded_request_is_answered_alike)
{
    struct scene s;
    begin(&s);
    struct order o = an_order(&s, "bad name");
    greet(&s, 1, 1);
    put_order(&s, &o);
    assert_int_equal(forwarded_order_answer(&s), KAFKA_INVALID_TOPIC);
    end(&s);
}

TEST(a_topic_that_does_not_come_to_run_holds_up_nobody_behind_it)
{
    struct scene s;
    begin(&s);
    struct order stuck = an_order(&s, "stuck"), bad = an_order(&s, "bad name");
    stuck.q.timeout_ms = 5000;
    greet(&s, 1, 1);
    put_order(&s, &stuck);
    put_order(&s, &bad);
    assert_int_equal(forwarded_order_answer(&s), KAFKA_INVALID_TOPIC);
    assert_int_equal(forwarded_order_answer(&s), KAFKA_REQUEST_TIMED_OUT);
    end(&s);
}

/* All clients of a broker, on one connection: each waits for as long as it likes. */
TEST(very_many_that_do_not_come_to_run_hold_up_nobody_either)
{
    struct scene s;
    begin(&s);
    greet(&s, 1, 1);
    for (int i = 0; i < 200; i++) {
        struct order stuck = an_order(&s, arena_printf(&s.c.arena, "stuck-%d", i));
        stuck.q.timeout_ms = 30000;
        put_order(&s, &stuck);
    }
    struct order bad = an_order(&s, "bad name");
    put_order(&s, &bad);
    assert_int_equal(forwarded_order_answer(&s), KAFKA_INVALID_TOPIC);
    end(&s);
}

TEST(who_asks_again_with_the_same_id_goes_on_with_what_was_made)
{
    struct scene s;
    begin(&s);
    struct order o = an_order(&s, "t"), other = an_order(&s, "t");
    o.q.request_id = (struct uuid){ { 1, 2, 3 } };
    other.q.request_id = (struct uuid){ { 1, 2, 4 } };
    assert_int_equal(order(&s, &o), KAFKA_REQUEST_TIMED_OUT);
    o.topic->replication_factor = 5; /* cannot be, but is not placed again */
    assert_int_equal(order(&s, &o), KAFKA_REQUEST_TIMED_OUT);
    assert_non_null(strstr(s.text, "The topic was created, but is not online yet"));
    assert_int_equal(order(&s, &other), KAFKA_TOPIC_ALREADY_EXISTS);
    end(&s);
}

TEST(who_waits_for_a_topic_is_sent_on_when_the_leadership_is_lost)
{
    struct scene s;
    begin_with(&s, 3);
    struct order o = an_order(&s, "t");
    o.q.timeout_ms = 20000;
    o.q.request_id = (struct uuid){ { 1, 2, 3 } };
    int old = council_leader(&s.c);
    greet(&s, old, 1);
    put_order(&s, &o);
    sim_run_for(s.c.sim, 500);
    assert_true(topic_exists(&s, "t"));
    for (int i = 1; i <= 3; i++)
        if (i != old) sim_cut(s.c.seats[old].process, s.c.seats[i].process, SIM_BOTH_WAYS);
    assert_int_equal(forward_answer(&s).error_code, status_code(STATUS_NOT_LEADER));
    assert_true(sim_run_until(s.c.sim, council_has_leader, &s.c, 20000));
    assert_int_not_equal(council_leader(&s.c), old);
    o.q.timeout_ms = 100;
    assert_int_equal(order(&s, &o), KAFKA_REQUEST_TIMED_OUT); /* not 36: it exists already */
    end(&s);
}

/* Broker 1 or 2 runs its replica of the first partition there is; 2 leads. */
static void report_replica(struct scene *s, int seat, int32_t node_id)
{
    struct broker_heartbeat_request q;
    struct broker_heartbeat_response a;
    struct writer w;
    struct broker_heartbeat_replica r;
    struct broker_heartbeat_member members[] = {
        { .replica_id = 1, .broker_id = 1, .role = GROUP_ROLE_VOTER },
        { .replica_id = 2, .broker_id = 2, .role = GROUP_ROLE_VOTER },
    };
    broker_heartbeat_replica_init(&r);
    r.raft_group = 1001;
    r.replica_id = (uint64_t)node_id;
    r.state = BROKER_HEARTBEAT_REPLICA_STATE_RUNNING;
    r.is_leader = r.is_serving = r.is_configuration_committed = node_id == 2;
    r.term = 2;
    r.members = (struct broker_heartbeat_member_array){ .at = members, .n = 2 };
    broker_heartbeat_request_init(&q);
    q.node_id = node_id;
    q.boot = q.draw = 1;
    q.sequence = 2;
    q.is_full = true;
    q.replicas = (struct broker_heartbeat_replica_array){ .at = &r, .n = 1 };
    greet(s, seat, node_id);
    writer_init(&w, NULL);
    broker_heartbeat_request_encode(&w, 0, &q);
    struct reader answer = council_send(&s->c, API_BROKER_HEARTBEAT, 0, &w);
    broker_heartbeat_response_decode(&answer, 0, &s->c.arena, &a);
    assert_int_equal(a.error_code, 0);
}

TEST(who_waits_for_an_election_is_sent_on_when_the_leadership_is_lost)
{
    enum { VERSION = 2 };
    static const int32_t brokers[] = { 1, 2 };
    struct scene s;
    struct elect_leaders_request q;
    struct writer w;
    begin_with(&s, 3);
    int old = council_leader(&s.c);
    struct order o = an_order(&s, "t");
    assign(&s, &o, 0, 0, brokers, 2);
    assert_int_equal(order(&s, &o), KAFKA_REQUEST_TIMED_OUT);
    report_replica(&s, old, 2);
    report_replica(&s, old, 1);
    elect_leaders_request_init(&q);
    q.topics.is_null = true;
    q.timeout_ms = 20000;
    writer_init(&w, NULL);
    elect_leaders_request_encode(&w, VERSION, &q);
    put_forward(&s, API_ELECT_LEADERS, VERSION, &w, (struct uuid){ { 0 } });
    sim_run_for(s.c.sim, 100);
    for (int i = 1; i <= 3; i++)
        if (i != old) sim_cut(s.c.seats[old].process, s.c.seats[i].process, SIM_BOTH_WAYS);
    assert_int_equal(forward_answer(&s).error_code, status_code(STATUS_NOT_LEADER));
    end(&s);
}

TEST(what_is_forwarded_must_decode_and_be_an_admin_request)
{
    struct scene s;
    struct writer w;
    begin(&s);
    writer_init(&w, NULL);
    write_int32(&w, 12345);
    assert_int_equal(forward(&s, 1, API_CREATE_TOPICS, CREATE_VERSION, &w).error_code,
                     status_code(STATUS_MALFORMED));
    writer_init(&w, NULL);
    assert_int_equal(forward(&s, 1, API_PRODUCE, 9, &w).error_code,
                     status_code(STATUS_UNSUPPORTED_VERSION));
    writer_init(&w, NULL);
    assert_int_equal(forward(&s, 1, API_CREATE_TOPICS, 99, &w).error_code,
                     status_code(STATUS_UNSUPPORTED_VERSION));
    end(&s);
}

TEST(a_broker_is_sent_on_to_the_leader)
{
    struct scene s;
    struct writer w;
    begin_with(&s, 3);
    int leader = council_leader(&s.c), other = leader % 3 + 1;
    writer_init(&w, NULL);
    struct forward_response f = forward(&s, other, API_CREATE_TOPICS, CREATE_VERSION, &w);
    assert_int_equal(f.error_code, status_code(STATUS_NOT_LEADER));
    assert_int_equal(f.leader_id, leader);
    end(&s);
}
