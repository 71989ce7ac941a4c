/* Requests that name very many things, at a controller that has to hear others meanwhile. */
#include "tests/lib/c/test.h"
#include "tests/unit/controller/api/scene.h"

#include "controller/state/query.h"
#include "controller/state/sql.h"
#include "proto/gen/alter_partition_reassignments.h"
#include "proto/gen/create_partitions.h"
#include "proto/gen/create_topics.h"
#include "proto/gen/describe_quorum.h"
#include "proto/kafka_error.h"

/* With the most partitions that a topic can have, the last of these exceeds the cluster's limit. */
enum { LARGE_TOPICS = LIMIT_PARTITIONS / LIMIT_PARTITIONS_PER_TOPIC + 1 };

static const char *large_name(struct scene *s, uint32_t i)
{
    return arena_printf(&s->c.arena, "large-%u", i);
}

static void assert_only_the_last_topic_is_invalid(struct scene *s, uint32_t topics,
                                                  int32_t partitions)
{
    enum { VERSION = 7 };
    struct create_topics_request q;
    struct create_topics_response a;
    struct writer w;
    create_topics_request_init(&q);
    q.validate_only = true;
    create_topics_topic_array_init(&q.topics, &s->c.arena, topics);
    for (uint32_t i = 0; i < topics; i++) {
        q.topics.at[i].name = slice_of_text(large_name(s, i));
        q.topics.at[i].num_partitions = partitions;
        q.topics.at[i].replication_factor = 1;
    }
    writer_init(&w, NULL);
    create_topics_request_encode(&w, VERSION, &q);
    struct reader r = council_ask(&s->c, s->c.outside, 1, API_CREATE_TOPICS, VERSION, &w);
    create_topics_response_decode(&r, VERSION, &s->c.arena, &a);
    assert_int_equal(reader_done(&r), STATUS_OK);
    for (uint32_t i = 0; i < topics; i++)
        assert_int_equal(a.topics.at[i].error_code, i + 1 < topics ? 0 : KAFKA_POLICY_VIOLATION);
}

TEST(topics_beyond_the_limit_are_not_valid_either)
{
    struct scene s;
    begin(&s);
    assert_only_the_last_topic_is_invalid(&s, LARGE_TOPICS, LIMIT_PARTITIONS_PER_TOPIC);
    end(&s);
}

TEST(validation_counts_existing_and_requested_topics_towards_their_limit)
{
    struct scene s;
    begin(&s);
    struct store *store = metadata_group_store(s.c.seats[1].controller->metadata);
    struct sql fill =
        sql_begin(store,
                  "WITH RECURSIVE n(i) AS (SELECT 1 UNION ALL SELECT i + 1 FROM n WHERE i < ?)"
                  " INSERT INTO topics (topic_id, name, state, is_internal, replication_wish,"
                  " created_ms, version)"
                  " SELECT CAST(printf('%016d', i) AS BLOB), 'filler' || i, 0, 0, 1, 0, 1 FROM n");
    sql_bind_int(&fill, LIMIT_TOPICS - 2);
    assert_int_equal(sql_run(&fill), LIMIT_TOPICS - 2);
    assert_only_the_last_topic_is_invalid(&s, 3, 1);
    end(&s);
}

static void make_topic(struct scene *s, const char *name, int32_t partitions)
{
    enum { VERSION = 7 };
    struct create_topics_request q;
    struct create_topics_response a;
    struct writer w;
    create_topics_request_init(&q);
    create_topics_topic_array_init(&q.topics, &s->c.arena, 1);
    q.topics.at[0].name = slice_of_text(name);
    q.topics.at[0].num_partitions = partitions;
    q.topics.at[0].replication_factor = 1;
    q.timeout_ms = 100;
    writer_init(&w, NULL);
    create_topics_request_encode(&w, VERSION, &q);
    struct reader r =
        council_ask(&s->c, s->c.outside, council_leader(&s->c), API_CREATE_TOPICS, VERSION, &w);
    create_topics_response_decode(&r, VERSION, &s->c.arena, &a);
    assert_int_equal(reader_done(&r), STATUS_OK);
    assert_int_equal(a.topics.at[0].error_code, KAFKA_REQUEST_TIMED_OUT); /* nobody runs it */
}

TEST(partitions_beyond_the_limit_are_not_valid_either)
{
    struct scene s;
    struct create_partitions_request q;
    struct create_partitions_response a;
    struct writer w;
    begin(&s);
    create_partitions_request_init(&q);
    q.validate_only = true;
    create_partitions_topic_array_init(&q.topics, &s.c.arena, LARGE_TOPICS);
    for (uint32_t i = 0; i < LARGE_TOPICS; i++) {
        make_topic(&s, large_name(&s, i), 1);
        q.topics.at[i].name = slice_of_text(large_name(&s, i));
        q.topics.at[i].count = LIMIT_PARTITIONS_PER_TOPIC - 1; /* one of each is there */
        q.topics.at[i].assignments.is_null = true;
    }
    writer_init(&w, NULL);
    create_partitions_request_encode(&w, 3, &q);
    struct reader r = council_ask(&s.c, s.c.outside, 1, API_CREATE_PARTITIONS, 3, &w);
    create_partitions_response_decode(&r, 3, &s.c.arena, &a);
    assert_int_equal(reader_done(&r), STATUS_OK);
    for (uint32_t i = 0; i < LARGE_TOPICS; i++)
        assert_int_equal(a.results.at[i].error_code,
                         i + 1 < LARGE_TOPICS ? 0 : KAFKA_POLICY_VIOLATION);
    end(&s);
}

/* All partitions of the topic to broker 2; how many of them were taken. */
static uint32_t reassign_all(struct scene *s, const char *name, int32_t partitions)
{
    struct alter_partition_reassignments_request q;
    struct alter_partition_reassignments_response a;
    struct writer w;
    int32_t broker = 2;
    uint32_t taken = 0;
    alter_partition_reassignments_request_init(&q);
    alter_partition_reassignments_topic_array_init(&q.topics, &s->c.arena, 1);
    struct alter_partition_reassignments_topic *t = &q.topics.at[0];
    t->name = slice_of_text(name);
    alter_partition_reassignments_partition_array_init(&t->partitions, &s->c.arena,
                                                       (uint32_t)partitions);
    for (int32_t i = 0; i < partitions; i++) {
        t->partitions.at[i].index = i;
        t->partitions.at[i].replicas = (struct int32_array){ .at = &broker, .n = 1 };
    }
    writer_init(&w, NULL);
    alter_partition_reassignments_request_encode(&w, 0, &q);
    struct reader r = council_ask(&s->c, s->c.outside, council_leader(&s->c),
                                  API_ALTER_PARTITION_REASSIGNMENTS, 0, &w);
    alter_partition_reassignments_response_decode(&r, 0, &s->c.arena, &a);
    assert_int_equal(reader_done(&r), STATUS_OK);
    assert_int_equal(a.error_code, 0);
    for (int32_t i = 0; i < partitions; i++) {
        const struct alter_partition_reassignments_partition_result *x =
            &a.topics.at[0].partitions.at[i];
        taken += x->error_code == 0;
        if (x->error_code != 0) slice_to_text(x->error_message, s->text, sizeof s->text);
    }
    return taken;
}

TEST(all_partitions_of_a_large_topic_are_reassigned_at_once)
{
    enum { BROKERS = 100, PARTITIONS = 3000 };
    struct scene s;
    begin(&s);
    for (int32_t id = 4; id <= BROKERS; id++) {
        greet(&s, 1, id);
        register_broker(&s, id);
    }
    make_topic(&s, "t", PARTITIONS);
    uint32_t taken = reassign_all(&s, "t", PARTITIONS);
    if (taken != PARTITIONS) fail_msg("%u of %d: %s", taken, PARTITIONS, s.text);
    end(&s);
}

TEST(more_partitions_than_commands_in_flight_are_reassigned_at_once)
{
    enum { PARTITIONS = LIMIT_UNCOMMITTED_ENTRIES + 100 };
    struct scene s;
    begin(&s);
    make_topic(&s, "t", PARTITIONS);
    uint32_t taken = reassign_all(&s, "t", PARTITIONS);
    if (taken != PARTITIONS) fail_msg("%u of %d: %s", taken, PARTITIONS, s.text);
    end(&s);
}

TEST(what_waits_for_others_is_answered_when_the_leadership_is_lost)
{
    enum { PARTITIONS = LIMIT_UNCOMMITTED_ENTRIES + 100 };
    struct scene s;
    begin_with(&s, 3);
    make_topic(&s, "t", PARTITIONS);
    int old = council_leader(&s.c);
    for (int i = 1; i <= 3; i++)
        if (i != old) sim_cut(s.c.seats[old].process, s.c.seats[i].process, SIM_BOTH_WAYS);
    assert_int_equal(reassign_all(&s, "t", PARTITIONS), 0);
    assert_non_null(strstr(s.text, "This controller is not the leader"));
    end(&s);
}

/* As in Kafka. Each time would be another look at all replicas there are. */
TEST(the_quorum_is_described_once_in_a_request)
{
    struct scene s;
    struct describe_quorum_request q;
    struct describe_quorum_response a;
    begin(&s);
    for (uint32_t n = 1; n <= 2; n++) {
        struct writer w;
        describe_quorum_request_init(&q);
        describe_quorum_topic_array_init(&q.topics, &s.c.arena, 1);
        q.topics.at[0].name = slice_of_text("__cluster_metadata");
        describe_quorum_partition_array_init(&q.topics.at[0].partitions, &s.c.arena, n);
        writer_init(&w, NULL);
        describe_quorum_request_encode(&w, 0, &q);
        struct reader r = council_ask(&s.c, s.c.outside, 1, API_DESCRIBE_QUORUM, 0, &w);
        describe_quorum_response_decode(&r, 0, &s.c.arena, &a);
        assert_int_equal(reader_done(&r), STATUS_OK);
        for (uint32_t i = 0; i < n; i++)
            assert_int_equal(a.topics.at[0].partitions.at[i].error_code,
                             n == 1 ? 0 : KAFKA_UNKNOWN_TOPIC_OR_PARTITION);
    }
    end(&s);
}

TEST(a_heartbeat_waits_for_the_rest_after_a_large_one)
{
    enum { REPLICAS = 30000, REST_MS = 30 };
    struct scene s;
    struct session_facts large, next;
    begin(&s);
    struct sessions *sessions = s.c.seats[1].controller->sessions;
    report_replicas(&s, 3, 2, REPLICAS);
    assert_true(sessions_find(sessions, 3, &large));
    report_replicas(&s, 3, 3, 0);
    assert_true(sessions_find(sessions, 3, &next));
    assert_in_range(next.heard_ms - large.heard_ms, REST_MS, 2 * REST_MS);
    end(&s);
}
