#include "tests/lib/c/test.h"
#include "tests/unit/controller/cli/cli_fixture.h"

#include "common/base/feature_level.h"
#include "common/base/slow_reason.h"
#include "common/health/health.h"
#include "proto/gen/admin_command.h"
#include "proto/gen/api_versions.h"
#include "proto/gen/cluster_status.h"
#include "proto/gen/controller_discover.h"
#include "proto/gen/controller_verify.h"
#include "proto/gen/create_topics.h"
#include "proto/gen/delete_topics.h"
#include "proto/gen/describe_configs.h"
#include "proto/kafka_error.h"
#include "proto/status_code.h"

/* Two controllers, 1 and 2; 2 leads. What the leader answers is the story of each test. */
struct story {
    struct fake fake;
    bool is_of_old_release;
    bool is_unfounded, is_leader_unknown, is_refusing, is_no_controller;
    bool is_first_new; /* controller 1 waits to be taken in */
    int empty_answers; /* so often a founded controller has no metadata yet */
    /* CreateTopics, DeleteTopics */
    int16_t topic_code;
    const char *topic_message;
    bool is_answer_lost;
    struct create_topics_request created; /* the last one */
    struct uuid lost;                     /* id of the one whose answer was lost */
    /* ClusterStatus */
    int looks, settled_after; /* partitions are settled from that look on */
    const char *blocked_by;   /* NULL: a broker is away */
    bool is_gone;
    bool is_broker_gone, is_without_brokers, is_controller_gone;
    int look_without_controllers; /* the only look at which the followers are not connected */
    bool is_led;                  /* also what is not settled */
    bool is_second_led;
    int returned_after; /* until that look, a return of leadership is due in 25 s */
    enum slow_reason slow_reason;
    const char *quorum_domain;
    int page_n; /* partitions on a page, 0 = all */
    /* AdminCommand */
    struct admin_command_request command;
    int16_t command_code;
    const char *command_message;
};

enum { PARTITIONS = 3 };

static const struct uuid topic_id = { { 7, 7, 7 } };

static void tell_discover(struct story *s, int server, struct writer *w)
{
    struct controller_discover_response d;
    controller_discover_response_init(&d);
    if (s->is_refusing) {
        d.error_code = status_code(STATUS_DENIED);
        d.error_message = slice_of_text("not from there");
        controller_discover_response_encode(w, 0, &d);
        return;
    }
    d.node_id = server + 1;
    d.is_founded = !s->is_unfounded && !(s->is_first_new && server == 0);
    d.leader_id = s->is_leader_unknown ? -1 : 2;
    d.term = 5;
    if (d.is_founded && s->empty_answers-- <= 0) {
        controller_member_array_init(&d.controllers, &s->fake.arena, SERVERS);
        for (int i = 0; i < SERVERS; i++) {
            d.controllers.at[i].node_id = i + 1;
            d.controllers.at[i].host = slice_of_text("127.0.0.1");
            d.controllers.at[i].port = fake_port(&s->fake, i);
            d.controllers.at[i].role = GROUP_ROLE_VOTER;
        }
    }
    controller_discover_response_encode(w, 0, &d);
}

static void tell_verify(int server, struct writer *w)
{
    struct controller_verify_response v;
    controller_verify_response_init(&v);
    v.node_id = server + 1;
    v.is_leader = server == 1;
    v.leader_id = 2;
    controller_verify_response_encode(w, 0, &v);
}

static void tell_created(struct story *s, int server, int16_t version, struct reader *body,
                         struct writer *w)
{
    struct create_topics_response a;
    create_topics_request_decode(body, version, &s->fake.arena, &s->created);
    assert_int_equal(reader_done(body), STATUS_OK);
    create_topics_response_init(&a);
    create_topics_topic_result_array_init(&a.topics, &s->fake.arena, 1);
    a.topics.at[0].name = s->created.topics.at[0].name;
    a.topics.at[0].topic_id = topic_id;
    a.topics.at[0].num_partitions = PARTITIONS;
    a.topics.at[0].replication_factor = 3;
    a.topics.at[0].error_code = server == 1 ? s->topic_code : KAFKA_NOT_CONTROLLER;
    a.topics.at[0].error_message = slice_of_text(s->topic_message);
    create_topics_response_encode(w, version, &a);
}

static void tell_deleted(struct story *s, int16_t version, struct reader *body, struct writer *w)
{
    struct delete_topics_request q;
    struct delete_topics_response a;
    delete_topics_request_decode(body, version, &s->fake.arena, &q);
    assert_int_equal(reader_done(body), STATUS_OK);
    delete_topics_response_init(&a);
    delete_topics_topic_result_array_init(&a.topics, &s->fake.arena, 1);
    a.topics.at[0].name = q.topics.at[0].name;
    a.topics.at[0].topic_id = topic_id;
    a.topics.at[0].error_code = s->topic_code;
    a.topics.at[0].error_message = slice_of_text(s->topic_message);
    delete_topics_response_encode(w, version, &a);
}

static void fill_partition(struct story *s, int32_t partition, struct cluster_status_partition *p)
{
    bool is_settled = s->looks >= s->settled_after || partition == 0;
    cluster_status_partition_init(p);
    p->topic = slice_of_text("orders");
    p->topic_id = topic_id;
    p->partition = partition;
    p->raft_group = 1001 + (uint64_t)partition;
    p->leader_broker_id = is_settled || s->is_led || (s->is_second_led && partition == 1) ? 1 : -1;
    p->leader_term = 4;
    p->verdict = is_settled ? CLUSTER_STATUS_VERDICT_SETTLED : CLUSTER_STATUS_VERDICT_BLOCKED;
    p->wanted = slice_of_text("voters on brokers 1, 2, 3");
    p->actual = slice_of_text("no leader");
    p->quorum_domain = slice_of_text(s->quorum_domain);
    if (s->looks < s->returned_after) {
        p->next_action = slice_of_text("transfer leadership");
        p->next_try_ms = 25000;
    }
    if (!is_settled) {
        p->blocked_by =
            slice_of_text(s->blocked_by != NULL ? s->blocked_by : "broker 3 is not connected");
        p->next_action = slice_of_text("start replica 9");
        p->next_try_ms = 2500;
    }
    cluster_status_replica_array_init(&p->replicas, &s->fake.arena, 3);
    for (int32_t i = 0; i < 3; i++) {
        p->replicas.at[i].broker_id = i + 1;
        p->replicas.at[i].replica_id = (uint64_t)(partition * 3 + i + 1);
        p->replicas.at[i].role = GROUP_ROLE_VOTER;
        p->replicas.at[i].is_wanted = true;
        p->replicas.at[i].state = slice_of_text("running");
    }
}

static void fill_nodes(struct story *s, struct cluster_status_response *a)
{
    struct arena *arena = &s->fake.arena;
    cluster_status_controller_array_init(&a->controllers, arena, SERVERS);
    for (int i = 0; i < SERVERS; i++) {
        a->controllers.at[i].node_id = i + 1;
        a->controllers.at[i].host = slice_of_text("127.0.0.1");
        a->controllers.at[i].port = fake_port(&s->fake, i);
        a->controllers.at[i].role = GROUP_ROLE_VOTER;
        a->controllers.at[i].is_connected =
            i == 1 || !(s->is_controller_gone || s->looks + 1 == s->look_without_controllers);
    }
    a->feature_level = FEATURE_LEVEL_NEWEST;
    if (s->is_without_brokers) return;
    cluster_status_broker_array_init(&a->brokers, arena, 1);
    a->brokers.at[0].node_id = 1;
    a->brokers.at[0].slow_reason = (uint8_t)s->slow_reason;
    a->brokers.at[0].state = slice_of_text(s->is_broker_gone ? "silent" : "active");
    a->brokers.at[0].is_connected = !s->is_broker_gone;
    a->brokers.at[0].is_shutting_down = s->is_broker_gone;
    a->brokers.at[0].disk_free_bytes = 3 << 20;
    listener_address_array_init(&a->brokers.at[0].listeners, arena, 2);
    a->brokers.at[0].listeners.at[0].name = slice_of_text("control");
    a->brokers.at[0].listeners.at[0].host = slice_of_text("::1");
    a->brokers.at[0].listeners.at[1].name = slice_of_text("kafka");
    a->brokers.at[0].listeners.at[1].host = slice_of_text("127.0.0.1");
    a->brokers.at[0].listeners.at[1].port = fake_port(&s->fake, 0);
}

static void tell_status(struct story *s, int server, struct reader *body, struct writer *w)
{
    struct cluster_status_request q;
    struct cluster_status_response a;
    cluster_status_request_decode(body, 0, &s->fake.arena, &q);
    assert_int_equal(reader_done(body), STATUS_OK);
    cluster_status_response_init(&a);
    a.leader_id = 2;
    a.term = 5;
    a.state_hash = 0xabc;
    if (server != 1) a.error_code = status_code(STATUS_NOT_LEADER);
    fill_nodes(s, &a);
    bool is_asked =
        q.topics.is_null || (q.topics.n == 1 && slice_equal_text(q.topics.at[0], "orders"));
    int32_t end = s->page_n > 0 ? q.first_partition + s->page_n : PARTITIONS;
    if (end > PARTITIONS) end = PARTITIONS;
    if (is_asked && !s->is_gone && server == 1) {
        if (q.first_partition == 0) s->looks++;
        cluster_status_partition_array_init(&a.partitions, &s->fake.arena,
                                            (uint32_t)(end - q.first_partition));
        for (int32_t i = q.first_partition; i < end; i++)
            fill_partition(s, i, &a.partitions.at[i - q.first_partition]);
        if (end < PARTITIONS) a.next_partition = end;
    }
    if (s->is_of_old_release) a.feature_level = 6;
    if (q.topics.is_null)
        assert_true(health_evaluate(&a,
                                    q.first_partition == 0 ? HEALTH_FIRST_PAGE : HEALTH_LATER_PAGE,
                                    &s->fake.arena));
    cluster_status_response_encode(w, 0, &a);
}

static void tell_command(struct story *s, struct reader *body, struct writer *w)
{
    struct admin_command_response a;
    admin_command_request_decode(body, 0, &s->fake.arena, &s->command);
    assert_int_equal(reader_done(body), STATUS_OK);
    admin_command_response_init(&a);
    a.error_code = s->command_code;
    a.error_message = a.message = slice_of_text(s->command_message);
    admin_command_response_encode(w, 0, &a);
}

static void tell_no_configs(int16_t version, struct writer *w)
{
    struct describe_configs_response a;
    describe_configs_response_init(&a);
    describe_configs_response_encode(w, version, &a);
}

static bool answer(struct fake *f, int server, int16_t api_key, int16_t version,
                   struct reader *body, struct writer *w)
{
    struct story *s = f->user;
    if (s->is_no_controller) return false;
    switch (api_key) {
    case API_CONTROLLER_DISCOVER: tell_discover(s, server, w); return true;
    case API_API_VERSIONS:
        api_versions_response_encode(w, version, &(struct api_versions_response){ 0 });
        return true;
    case API_CONTROLLER_VERIFY: tell_verify(server, w); return true;
    case API_CREATE_TOPICS:
        tell_created(s, server, version, body, w);
        if (s->is_answer_lost) {
            s->is_answer_lost = false;
            s->lost = s->created.request_id;
            return false;
        }
        return true;
    case API_DELETE_TOPICS:
        if (s->is_answer_lost) return false;
        tell_deleted(s, version, body, w);
        return true;
    case API_DESCRIBE_CONFIGS: tell_no_configs(version, w); return true;
    case API_METADATA:
    case API_LIST_GROUPS:
    case API_DESCRIBE_NODE: return false;
    case API_CLUSTER_STATUS: tell_status(s, server, body, w); return true;
    case API_ADMIN_COMMAND: tell_command(s, body, w); return true;
    }
    fail_msg("API %d is not in this story", api_key);
    return false;
}

static int setup(void **state)
{
    struct story *s = calloc(1, sizeof *s);
    fake_open(&s->fake, answer);
    s->fake.user = s;
    *state = s;
    return 0;
}

static int teardown(void **state)
{
    struct story *s = *state;
    fake_close(&s->fake);
    free(s);
    return 0;
}

/* ---- finding the leader ---- */

TEST(the_leader_that_discovery_names_is_asked_at_once)
{
    struct story *s = *state;
    assert_int_equal(flotilla(&s->fake, "topic create orders"), CLI_DONE);
    assert_int_equal(asked(&s->fake, 1, API_CREATE_TOPICS), 1);
    assert_int_equal(asked(&s->fake, 0, API_CREATE_TOPICS), 0);
}

TEST(a_leader_that_discovery_does_not_know_is_found_by_asking_round)
{
    struct story *s = *state;
    s->is_leader_unknown = true;
    assert_int_equal(flotilla(&s->fake, "topic create orders"), CLI_DONE);
    assert_int_equal(asked(&s->fake, 0, API_CREATE_TOPICS), 1);
    assert_int_equal(asked(&s->fake, 1, API_CREATE_TOPICS), 1);
}

TEST(one_address_that_does_not_lead_is_enough)
{
    struct story *s = *state;
    char words[128];
    snprintf(words, sizeof words, "topic create orders -c 127.0.0.1:%u", fake_port(&s->fake, 0));
    assert_int_equal(flotilla(&s->fake, words), CLI_DONE);
    assert_int_equal(asked(&s->fake, 1, API_CREATE_TOPICS), 1);
}

TEST(nobody_there_is_said_with_the_last_try)
{
    struct story *s = *state;
    assert_int_equal(flotilla(&s->fake, "topic list -c 127.0.0.1:1 -t 300ms"), CLI_TIMED_OUT);
    assert_says(s->fake.err, "no response within 0.3 s; last error: 127.0.0.1:1: ");
    assert_says(s->fake.err, "flotilla controller discover to see which controllers respond");
    assert_string_equal(s->fake.out, "");
}

TEST(without_controllers_records_are_still_asked_for_at_a_broker)
{
    struct story *s = *state;
    assert_int_equal(flotilla(&s->fake, "consume orders -c 127.0.0.1:1 -t 300ms"), CLI_TIMED_OUT);
    assert_says(s->fake.err, "name a broker with --bootstrap");
}

/* A broker's port, for example. */
TEST(who_hangs_up_may_be_no_controller)
{
    struct story *s = *state;
    s->is_no_controller = true;
    assert_int_equal(flotilla(&s->fake, "topic list -t 300ms"), CLI_TIMED_OUT);
    assert_says(s->fake.err, "check that this is a controller's address");
}

/* The last that was heard of it, days ago, is that it was stopping. */
TEST(a_broker_that_was_stopped_is_silent_in_the_end)
{
    struct story *s = *state;
    s->is_broker_gone = true;
    assert_int_equal(flotilla(&s->fake, "broker list"), CLI_DONE);
    assert_says(s->fake.out, "offline");
}

TEST(a_cluster_that_is_not_founded_is_said_so)
{
    struct story *s = *state;
    s->is_unfounded = true;
    assert_int_equal(flotilla(&s->fake, "topic list -t 400ms"), CLI_TIMED_OUT);
    assert_says(s->fake.err, "is waiting for the cluster to be bootstrapped");
}

TEST(a_controller_that_refuses_is_not_asked_again)
{
    struct story *s = *state;
    s->is_refusing = true;
    assert_int_equal(flotilla(&s->fake, "topic list -t 20s"), CLI_FAILED);
    assert_says(s->fake.err, "a controller rejected the request: not from there");
}

TEST(a_newcomer_among_the_controllers_is_passed_over)
{
    struct story *s = *state;
    s->is_first_new = true;
    assert_int_equal(flotilla(&s->fake, "topic list -t 5s"), CLI_DONE);
}

TEST(right_after_the_founding_the_members_are_waited_for)
{
    struct story *s = *state;
    char line[64];
    s->empty_answers = 2;
    snprintf(line, sizeof line, "topic list -t 5s -c 127.0.0.1:%u", fake_port(&s->fake, 0));
    assert_int_equal(flotilla(&s->fake, line), CLI_DONE);
}

TEST(addresses_that_make_no_sense_are_refused)
{
    struct story *s = *state;
    assert_int_equal(flotilla(&s->fake, "topic list -c nowhere"), CLI_USAGE);
    assert_says(s->fake.err, "'nowhere'");
    assert_int_equal(flotilla(&s->fake, "topic list -c a:1,b:2,c:3,d:4,e:5,f:6"), CLI_USAGE);
}

/* ---- topics ---- */

TEST(what_was_asked_for_is_what_is_sent)
{
    struct story *s = *state;
    assert_int_equal(flotilla(&s->fake, "topic create orders -p 6 -r 3 --config a=b=c -t 20s"),
                     CLI_DONE);
    const struct create_topics_topic *t = &s->created.topics.at[0];
    assert_int_equal(t->num_partitions, 6);
    assert_int_equal(t->replication_factor, 3);
    assert_int_equal(s->created.timeout_ms, 20000);
    assert_true(slice_equal_text(t->configs.at[0].name, "a"));
    assert_true(slice_equal_text(t->configs.at[0].value, "b=c"));
    assert_int_equal(flotilla(&s->fake, "topic create orders --place 1,2,3 --place 3,2,1"),
                     CLI_DONE);
    t = &s->created.topics.at[0];
    assert_int_equal(t->num_partitions, -1);
    assert_int_equal(t->assignments.n, 2);
    assert_int_equal(t->assignments.at[1].partition, 1);
    assert_int_equal(t->assignments.at[1].broker_ids.n, 3);
    assert_int_equal(t->assignments.at[1].broker_ids.at[0], 3);
    assert_int_equal(flotilla(&s->fake, "topic create orders --place 1,x"), CLI_USAGE);
    assert_says(s->fake.err, "--place '1,x': expected the node ids of 1 to");
    assert_int_equal(flotilla(&s->fake, "topic create orders --place 1 -p 1"), CLI_USAGE);
}

TEST(creating_says_what_was_made_in_words_and_in_json)
{
    struct story *s = *state;
    assert_int_equal(flotilla(&s->fake, "topic create orders"), CLI_DONE);
    assert_string_equal(s->fake.out, "topic orders created: 3 partitions, 3 replicas each, id "
                                     "BwcHAAAAAAAAAAAAAAAAAA\n");
    assert_int_equal(flotilla(&s->fake, "topic create orders -o json"), CLI_DONE);
    json_t *tree = json_loads(s->fake.out, 0, NULL);
    assert_string_equal(json_string_value(json_object_get(tree, "topic_id")),
                        "BwcHAAAAAAAAAAAAAAAAAA");
    assert_int_equal(json_integer_value(json_object_get(tree, "partitions")), 3);
    json_decref(tree);
}

TEST(refusals_carry_the_controllers_words_and_an_exit_status)
{
    static const struct {
        int16_t code;
        const char *message;
        int exit;
        const char *says;
    } rows[] = {
        { KAFKA_TOPIC_ALREADY_EXISTS, NULL, CLI_EXISTS, "orders: the topic already exists" },
        { KAFKA_INVALID_CONFIG, "retention.ms: -5 is out of range", CLI_FAILED,
          "orders: retention.ms: -5 is out of range" },
        { KAFKA_REQUEST_TIMED_OUT, "The topic exists, but does not run yet: partition 0: why",
          CLI_TIMED_OUT, "orders: The topic exists, but does not run yet: partition 0: why" },
        { KAFKA_REQUEST_TIMED_OUT, "Nothing was done: busy.", CLI_TIMED_OUT, "Nothing was done" },
    };
    struct story *s = *state;
    for (size_t i = 0; i < sizeof rows / sizeof rows[0]; i++) {
        s->topic_code = rows[i].code;
        s->topic_message = rows[i].message;
        assert_int_equal(flotilla(&s->fake, "topic create orders"), rows[i].exit);
        assert_says(s->fake.err, rows[i].says);
        assert_string_equal(s->fake.out, "");
    }
    s->topic_code = KAFKA_TOPIC_ALREADY_EXISTS;
    assert_int_equal(flotilla(&s->fake, "topic create orders --if-not-exists"), CLI_DONE);
    s->topic_code = KAFKA_UNKNOWN_TOPIC_OR_PARTITION;
    assert_int_equal(flotilla(&s->fake, "topic delete orders"), CLI_NOT_FOUND);
    assert_int_equal(flotilla(&s->fake, "topic delete orders --if-exists"), CLI_DONE);
}

TEST(an_answer_that_is_lost_is_not_asked_for_twice_and_said_to_be_unknown)
{
    struct story *s = *state;
    s->is_answer_lost = true;
    assert_int_equal(flotilla(&s->fake, "topic delete orders -t 2s"), CLI_TIMED_OUT);
    assert_says(s->fake.err, "The request may have taken effect");
    assert_int_equal(asked(&s->fake, -1, API_DELETE_TOPICS), 1);
}

TEST(a_creation_whose_answer_is_lost_is_asked_for_again_as_the_same)
{
    struct story *s = *state;
    s->is_answer_lost = true;
    assert_int_equal(flotilla(&s->fake, "topic create orders -t 10s"), CLI_DONE);
    assert_false(uuid_is_zero(s->lost));
    assert_true(uuid_equal(s->created.request_id, s->lost));
    assert_int_equal(flotilla(&s->fake, "topic create orders"), CLI_DONE);
    assert_false(uuid_equal(s->created.request_id, s->lost));
}

TEST(a_topic_is_described_with_what_blocks_it)
{
    struct story *s = *state;
    s->settled_after = 100;
    assert_int_equal(flotilla(&s->fake, "topic describe orders"), CLI_DONE);
    assert_says(s->fake.out, "topic orders, id BwcHAAAAAAAAAAAAAAAAAA, active");
    assert_says(s->fake.out, "\norders-1 is unavailable\n"
                             "  wanted      voters on brokers 1, 2, 3\n"
                             "  actual      no leader\n"
                             "  cause       broker 3 is not connected\n"
                             "  next        start replica 9, in 2.5 s\n");
    assert_null(strstr(s->fake.out, "orders-0 is"));
    assert_says(s->fake.out, "The clients of broker 1 are unknown");
    assert_int_equal(flotilla(&s->fake, "topic describe nothing"), CLI_NOT_FOUND);
    assert_int_equal(flotilla(&s->fake, "topic describe orders -o json"), CLI_DONE);
    json_t *tree = json_loads(s->fake.out, 0, NULL);
    json_t *topic = json_array_get(json_object_get(tree, "topics"), 0);
    json_t *second = json_array_get(json_object_get(topic, "partitions"), 1);
    assert_string_equal(json_string_value(json_object_get(second, "verdict")), "blocked");
    assert_string_equal(json_string_value(json_object_get(second, "blocked_by")),
                        "broker 3 is not connected");
    assert_int_equal(json_integer_value(json_object_get(second, "raft_group")), 1002);
    assert_int_equal(json_integer_value(json_object_get(second, "next_try_ms")), 2500);
    assert_true(json_is_null(json_object_get(second, "leader")));
    json_t *replica = json_array_get(json_object_get(second, "replicas"), 2);
    assert_int_equal(json_integer_value(json_object_get(replica, "replica_id")), 6);
    json_decref(tree);
}

TEST(controllers_of_an_old_release_get_neither_a_verdict_nor_a_dry_run)
{
    struct story *s = *state;
    s->is_of_old_release = true;
    assert_int_equal(flotilla(&s->fake, "cluster status --check"), CLI_FAILED);
    assert_says(s->fake.err, "runs a release that is too old for this command");
    assert_int_equal(flotilla(&s->fake, "broker remove 1 --dry-run"), CLI_FAILED);
    assert_says(s->fake.err, "runs a release that is too old for this command");
}

TEST(pages_of_the_status_are_put_together)
{
    struct story *s = *state;
    s->page_n = 1;
    assert_int_equal(flotilla(&s->fake, "topic list -o json"), CLI_DONE);
    json_t *tree = json_loads(s->fake.out, 0, NULL);
    assert_int_equal(json_array_size(tree), 1);
    json_t *row = json_array_get(tree, 0);
    assert_int_equal(json_integer_value(json_object_get(row, "partitions")), PARTITIONS);
    assert_int_equal(json_integer_value(json_object_get(row, "replication")), 3);
    json_decref(tree);
    assert_int_equal(asked(&s->fake, 1, API_CLUSTER_STATUS), PARTITIONS);
}

/* ---- waiting ---- */

TEST(wait_ends_when_it_is_so_and_says_meanwhile_what_is_missing)
{
    struct story *s = *state;
    s->settled_after = 3;
    assert_int_equal(flotilla(&s->fake, "topic create orders --wait"), CLI_DONE);
    assert_int_equal(s->looks, 3);
    assert_string_equal(s->fake.err, "1 of 3 partitions healthy; orders-1: broker 3 is not "
                                     "connected\n");
    assert_says(s->fake.out, "topic orders created");
}

TEST(wait_says_all_of_what_is_in_the_way)
{
    struct story *s = *state;
    char text[1000];
    snprintf(text, sizeof text, "%0900d; flotilla partition recover orders-1 --from 2", 0);
    s->settled_after = 3;
    s->blocked_by = text;
    assert_int_equal(flotilla(&s->fake, "topic create orders --wait"), CLI_DONE);
    assert_says(s->fake.err, "flotilla partition recover orders-1 --from 2\n");
}

TEST(wait_gives_up_with_what_is_missing)
{
    struct story *s = *state;
    s->settled_after = 1000;
    assert_int_equal(flotilla(&s->fake, "cluster status --wait -t 700ms"), CLI_TIMED_OUT);
    assert_says(s->fake.err, "stopped waiting after 0.7 s, which cancels nothing: "
                             "1 of 3 partitions healthy; orders-1: broker 3 is not connected");
    assert_string_equal(s->fake.out, "");
}

TEST(replace_prints_the_response_of_the_controllers_before_it_waits)
{
    struct story *s = *state;
    s->command_message = "its lost replicas are being re-created";
    s->settled_after = 1000;
    assert_int_equal(flotilla(&s->fake, "broker replace 3 --wait -t 700ms"), CLI_TIMED_OUT);
    assert_string_equal(s->fake.out, "broker 3: its lost replicas are being re-created\n");
    assert_int_equal(flotilla(&s->fake, "broker replace 3 --wait -t 700ms -o json"), CLI_TIMED_OUT);
    assert_null(strstr(s->fake.out, "re-created"));
    s->settled_after = 0;
    assert_int_equal(flotilla(&s->fake, "broker replace 3 --wait"), CLI_DONE);
    assert_string_equal(s->fake.out,
                        "broker 3: its lost replicas are being re-created\nFinished.\n");
}

TEST(wait_outlasts_a_return_of_leadership_that_is_due_before_its_timeout)
{
    struct story *s = *state;
    s->returned_after = 5;
    assert_int_equal(flotilla(&s->fake, "cluster status --wait -t 20s"), CLI_DONE);
    assert_says(s->fake.out, "returns to the preferred replica within 25 s");
    assert_int_equal(flotilla(&s->fake, "cluster status --wait -t 5m"), CLI_DONE);
    assert_null(strstr(s->fake.out, "preferred replica"));
}

TEST(the_check_names_a_slow_broker_and_a_quorum_in_one_rack)
{
    struct story *s = *state;
    s->slow_reason = SLOW_DISK;
    assert_int_equal(flotilla(&s->fake, "cluster status --check"), CLI_FAILED);
    assert_says(s->fake.out, "slow (disk)");
    assert_says(s->fake.err, "broker 1 is much slower than its peers: its disk");
    s->slow_reason = SLOW_NONE;
    s->quorum_domain = "rack";
    assert_int_equal(flotilla(&s->fake, "cluster status --check"), CLI_FAILED);
    assert_says(s->fake.err, "orders-0 would not survive the loss of one rack");
}

TEST(a_cluster_without_brokers_is_not_settled)
{
    struct story *s = *state;
    s->is_gone = s->is_without_brokers = true;
    assert_int_equal(flotilla(&s->fake, "cluster status --wait -t 700ms"), CLI_TIMED_OUT);
    assert_says(s->fake.err, "no broker is active yet");
    assert_int_equal(flotilla(&s->fake, "cluster status --check"), CLI_FAILED);
    s->is_without_brokers = false;
    assert_int_equal(flotilla(&s->fake, "cluster status --wait"), CLI_DONE);
}

TEST(deletion_is_waited_for_until_nothing_is_left)
{
    struct story *s = *state;
    assert_int_equal(flotilla(&s->fake, "topic delete orders --wait -t 500ms"), CLI_TIMED_OUT);
    assert_says(s->fake.err, "3 partitions left");
    s->is_gone = true;
    assert_int_equal(flotilla(&s->fake, "topic delete orders --wait"), CLI_DONE);
    assert_string_equal(s->fake.out, "topic orders deleted\n");
}

/* Two of three brokers are gone: the name stays taken, and the first delete is over. */
TEST(a_name_can_be_freed_after_the_topic_was_deleted)
{
    struct story *s = *state;
    s->topic_code = KAFKA_UNKNOWN_TOPIC_OR_PARTITION;
    assert_int_equal(flotilla(&s->fake, "topic delete orders --force"), CLI_DONE);
    assert_int_equal(s->command.kind, ADMIN_COMMAND_KIND_TOPIC_FREE_NAME);
    assert_true(slice_equal_text(s->command.topic, "orders"));
    assert_true(uuid_is_zero(s->command.topic_id));
    s->command_code = status_code(STATUS_NOT_FOUND);
    assert_int_equal(flotilla(&s->fake, "topic delete orders --force"), CLI_NOT_FOUND);
}

TEST(a_name_that_is_free_already_needs_no_force)
{
    struct story *s = *state;
    s->command_code = status_code(STATUS_NOT_FOUND);
    assert_int_equal(flotilla(&s->fake, "topic delete orders --force"), CLI_DONE);
    assert_true(uuid_equal(s->command.topic_id, topic_id));
    assert_string_equal(s->fake.out, "topic orders deleted\n");
}

/* ---- the cluster ---- */

TEST(the_status_shows_nodes_and_what_is_not_settled)
{
    struct story *s = *state;
    s->settled_after = 100;
    assert_int_equal(flotilla(&s->fake, "cluster status"), CLI_DONE);
    assert_says(s->fake.out, "leader is controller 2 (term 5)");
    assert_says(s->fake.out, arena_printf(&s->fake.arena, "127.0.0.1:%u", fake_port(&s->fake, 0)));
    assert_says(s->fake.out, "3.0 MiB");
    assert_says(s->fake.out,
                "3 partitions: 1 healthy, 0 working, 0 degraded; 2 without a leader and "
                "unavailable\n");
    s->is_led = true;
    assert_int_equal(flotilla(&s->fake, "cluster status"), CLI_DONE);
    assert_says(s->fake.out, "2 degraded; all have a leader\n");
    assert_int_equal(flotilla(&s->fake, "cluster status --check"), CLI_FAILED);
    s->looks = 100;
    assert_int_equal(flotilla(&s->fake, "cluster status --check"), CLI_DONE);
    assert_null(strstr(s->fake.out, "wanted"));
    assert_int_equal(flotilla(&s->fake, "cluster status -o json"), CLI_DONE);
    json_t *tree = json_loads(s->fake.out, 0, NULL);
    assert_int_equal(json_integer_value(json_object_get(tree, "leader_id")), 2);
    assert_int_equal(json_integer_value(json_object_get(tree, "partitions_settled")), 3);
    json_t *broker = json_array_get(json_object_get(tree, "brokers"), 0);
    assert_string_equal(json_string_value(
                            json_object_get(json_object_get(broker, "listeners"), "control")),
                        "[::1]:0");
    json_decref(tree);
}

/* Nothing else tells whoever watches: all partitions serve, until the next controller ends. */
TEST(a_controller_that_is_away_is_no_cluster_that_is_well)
{
    struct story *s = *state;
    s->is_controller_gone = true;
    assert_int_equal(flotilla(&s->fake, "cluster status --check"), CLI_FAILED);
    s->is_controller_gone = false;
    assert_int_equal(flotilla(&s->fake, "cluster status --check"), CLI_DONE);
}

TEST(wait_with_check_goes_on_if_a_node_drops_out_before_the_status_is_shown)
{
    struct story *s = *state;
    s->look_without_controllers = 2;
    assert_int_equal(flotilla(&s->fake, "cluster status --wait --check"), CLI_DONE);
    assert_int_equal(s->looks, 4);
    s->is_controller_gone = true;
    assert_int_equal(flotilla(&s->fake, "cluster status --wait --check -t 700ms"), CLI_FAILED);
    assert_says(s->fake.err, "check failed: controller 1: it is not connected");
}

/* A broker was away: ten partitions that served were explained, and not the one that did not. */
TEST(what_nobody_leads_is_explained_first)
{
    struct story *s = *state;
    s->settled_after = 100;
    s->is_second_led = true;
    assert_int_equal(flotilla(&s->fake, "cluster status"), CLI_DONE);
    const char *served = strstr(s->fake.out, "partition_degraded: orders-1");
    const char *not_served = strstr(s->fake.out, "partition_unavailable: orders-2");
    assert_non_null(served);
    assert_non_null(not_served);
    assert_true(not_served < served);
}

TEST(every_controller_says_its_own_word)
{
    struct story *s = *state;
    assert_int_equal(flotilla(&s->fake, "controller verify -o json"), CLI_DONE);
    json_t *tree = json_loads(s->fake.out, 0, NULL);
    assert_int_equal(json_array_size(tree), SERVERS);
    for (size_t i = 0; i < SERVERS; i++) {
        json_t *row = json_array_get(tree, i);
        assert_int_equal(json_is_true(json_object_get(row, "is_leader")), i == 1);
        assert_string_equal(json_string_value(json_object_get(row, "state_hash")),
                            "0000000000000abc");
    }
    json_decref(tree);
    assert_int_equal(flotilla(&s->fake, "controller discover -c 127.0.0.1:1 -t 300ms"),
                     CLI_TIMED_OUT);
    assert_says(s->fake.out, "the peer refused the connection");
}

/* ---- orders ---- */

TEST(orders_say_what_they_mean)
{
    struct story *s = *state;
    s->command_message = "it is on its way";
    assert_int_equal(flotilla(&s->fake, "partition reassign my-orders-2 --brokers 3,1,4"),
                     CLI_DONE);
    assert_int_equal(s->command.kind, ADMIN_COMMAND_KIND_PARTITION_REASSIGN);
    assert_true(slice_equal_text(s->command.topic, "my-orders"));
    assert_int_equal(s->command.partition, 2);
    assert_int_equal(s->command.brokers.n, 3);
    assert_int_equal(s->command.brokers.at[2], 4);
    assert_string_equal(s->fake.out, "my-orders-2: it is on its way\n");
    assert_int_equal(flotilla(&s->fake, "partition reassign orders-2 --brokers 3,"), CLI_USAGE);
    assert_says(s->fake.err, "--brokers '3,'");
    assert_int_equal(flotilla(&s->fake, "partition replace orders-0 3"), CLI_DONE);
    assert_int_equal(s->command.kind, ADMIN_COMMAND_KIND_PARTITION_REPLACE);
    assert_int_equal(s->command.broker_id, 3);
    assert_int_equal(flotilla(&s->fake, "partition recover orders-0 --from 2"), CLI_DONE);
    assert_int_equal(s->command.kind, ADMIN_COMMAND_KIND_PARTITION_RECOVER);
    assert_false(s->command.is_forced);
    assert_int_equal(flotilla(&s->fake, "partition recover orders-0 --from 2 --force"), CLI_DONE);
    assert_true(s->command.is_forced);
    assert_int_equal(flotilla(&s->fake, "partition elect orders-0"), CLI_DONE);
    assert_int_equal(s->command.kind, ADMIN_COMMAND_KIND_PARTITION_ELECT);
    assert_int_equal(flotilla(&s->fake, "broker replace 7"), CLI_DONE);
    assert_int_equal(s->command.kind, ADMIN_COMMAND_KIND_BROKER_REPLACE);
    assert_int_equal(s->command.broker_id, 7);
    assert_int_equal(flotilla(&s->fake, "controller add 4@h:9190 --replaces 2"), CLI_DONE);
    assert_int_equal(s->command.kind, ADMIN_COMMAND_KIND_CONTROLLER_ADD);
    assert_int_equal(s->command.node_id, 4);
    assert_int_equal(s->command.replaces, 2);
    assert_true(slice_equal_text(s->command.host, "h"));
    assert_int_equal(s->command.port, 9190);
}

TEST(orders_that_make_no_sense_are_not_sent)
{
    static const char *const wrong[] = {
        "partition elect orders",
        "partition elect -5",
        "partition elect orders-",
        "partition elect orders-x",
        "partition elect orders-4294967296",
        "topic grow orders 4294967299", /* 3, if only its last 32 bits are looked at */
        "partition reassign orders-0",
        "partition reassign orders-0 -b 1,",
        "partition reassign orders-0 -b 1,2,3,4,5,6",
        "partition replace orders-0 x",
        "partition recover orders-0",
        "broker replace x",
        "broker replace -- -1",
        "controller add h:9190",
        "controller add 4",
    };
    struct story *s = *state;
    for (size_t i = 0; i < sizeof wrong / sizeof wrong[0]; i++) {
        int result = flotilla(&s->fake, wrong[i]);
        if (result != CLI_USAGE) fail_msg("%s ended with %d", wrong[i], result);
        assert_int_equal(s->fake.asked_n, 0);
    }
}

TEST(an_order_that_is_refused_is_said_with_the_reason)
{
    struct story *s = *state;
    s->command_code = status_code(STATUS_NOT_FOUND);
    s->command_message = "Broker 7 is not known.";
    assert_int_equal(flotilla(&s->fake, "broker replace 7"), CLI_NOT_FOUND);
    assert_string_equal(s->fake.err, "flotilla: broker 7: Broker 7 is not known.\n");
}

TEST(output_that_nobody_wants_is_no_news_and_a_full_disk_is)
{
    struct story *s = *state;
    int ends[2];
    assert_int_equal(pipe(ends), 0);
    close(ends[0]);
    s->fake.to = fdopen(ends[1], "w");
    assert_int_equal(flotilla(&s->fake, "--version"), CLI_FAILED);
    assert_string_equal(s->fake.err, "");
    fclose(s->fake.to);
    s->fake.to = fopen("/dev/full", "w");
    assert_int_equal(flotilla(&s->fake, "--version"), CLI_FAILED);
    assert_says(s->fake.err, "cannot write to standard output: No space left on device");
    fclose(s->fake.to);
}

TEST_FIXTURE(setup, teardown)
