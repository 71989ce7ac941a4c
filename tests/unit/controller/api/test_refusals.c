/* Who may not: seen in the answer, in the log, in the metric. */
#include "tests/lib/c/test.h"
#include "tests/unit/controller/council.h"

#include "proto/gen/broker_heartbeat.h"
#include "proto/gen/broker_register.h"
#include "proto/gen/cluster_status.h"
#include "proto/gen/create_topics.h"
#include "proto/gen/delete_topics.h"
#include "proto/gen/forward.h"
#include "proto/gen/genesis.h"
#include "proto/gen/get_topic_metadata.h"
#include "proto/gen/hello.h"
#include "proto/gen/peer_frame.h"
#include "proto/kafka_error.h"
#include "proto/status_code.h"
#include "tests/unit/controller/state/fixture.h"

struct scene {
    struct council council;
    struct sim_process *stranger;
};

static void begin(struct scene *s)
{
    council_new(&s->council, 1, 3);
    s->stranger = sim_process_new(s->council.sim, "stranger", sim_disk_new(s->council.sim, NULL));
    council_start(&s->council);
    council_settle(&s->council);
}

static void end(struct scene *s)
{
    council_free(&s->council);
}

static const char *text_of(struct slice s)
{
    static char text[512];
    slice_to_text(s, text, sizeof text);
    return text;
}

static const char *metric(const struct scene *s, int seat, const char *line)
{
    static struct text text;
    text_close(&text);
    text = (struct text){ NULL };
    metrics_render(s->council.seats[seat].controller->node.metrics, &text);
    return strstr(text.at, line);
}

/* The stranger's address, without its port. */
static void assert_refused(const struct scene *s, int seat, int16_t code, struct slice text)
{
    char wanted[128];
    snprintf(wanted, sizeof wanted,
             "unauthorized inter-broker request from %s:", sim_process_ip(s->stranger));
    assert_int_equal(code, status_code(STATUS_DENIED));
    assert_memory_equal(text_of(text), wanted, strlen(wanted));
    assert_true(sim_process_trace_count(s->council.seats[seat].process, wanted) > 0);
}

/* ---- from an address that nobody named ---- */

TEST(a_stranger_discovers_nothing)
{
    struct scene s;
    begin(&s);
    struct controller_discover_response a = council_discover(&s.council, s.stranger, 1);
    assert_refused(&s, 1, a.error_code, a.error_message);
    assert_non_null(strstr(text_of(a.error_message), "neither loopback nor in `allow`"));
    assert_true(uuid_is_zero(a.cluster_id));
    assert_non_null(metric(&s, 1, "requests_refused_total{api=\"ControllerDiscover\"} 1"));
    end(&s);
}

TEST(a_stranger_commands_nothing)
{
    struct scene s;
    struct admin_command_request q;
    struct admin_command_response a;
    struct writer w;
    begin(&s);
    int leader = council_leader(&s.council);
    admin_command_request_init(&q);
    q.kind = ADMIN_COMMAND_KIND_CONTROLLER_REMOVE;
    q.node_id = leader;
    writer_init(&w, NULL);
    admin_command_request_encode(&w, 0, &q);
    struct reader r = council_ask(&s.council, s.stranger, leader, API_ADMIN_COMMAND, 0, &w);
    admin_command_response_decode(&r, 0, &s.council.arena, &a);
    assert_refused(&s, leader, a.error_code, a.error_message);
    assert_int_equal(council_voters(&s.council), 3);
    end(&s);
}

TEST(kafkas_admin_requests_are_refused_topic_by_topic)
{
    struct scene s;
    struct create_topics_request q;
    struct create_topics_response a;
    struct writer w;
    begin(&s);
    int leader = council_leader(&s.council);
    create_topics_request_init(&q);
    create_topics_topic_array_init(&q.topics, &s.council.arena, 2);
    q.topics.at[0].name = slice_of_text("a");
    q.topics.at[1].name = slice_of_text("b");
    writer_init(&w, NULL);
    create_topics_request_encode(&w, 7, &q);
    struct reader r = council_ask(&s.council, s.stranger, leader, API_CREATE_TOPICS, 7, &w);
    create_topics_response_decode(&r, 7, &s.council.arena, &a);
    assert_int_equal(reader_done(&r), STATUS_OK);
    assert_int_equal(a.topics.n, 2);
    for (uint32_t i = 0; i < 2; i++)
        assert_int_equal(a.topics.at[i].error_code, KAFKA_CLUSTER_AUTHORIZATION_FAILED);
    assert_non_null(strstr(text_of(a.topics.at[1].error_message), "unauthorized inter-broker"));
    end(&s);
}

/* ---- without a hello ---- */

TEST(a_heartbeat_without_a_hello_is_refused)
{
    struct scene s;
    struct broker_heartbeat_request q;
    struct broker_heartbeat_response a;
    struct writer w;
    begin(&s);
    broker_heartbeat_request_init(&q);
    q.node_id = 1;
    writer_init(&w, NULL);
    broker_heartbeat_request_encode(&w, 0, &q);
    struct reader r = council_ask(&s.council, s.council.outside, 1, API_BROKER_HEARTBEAT, 0, &w);
    broker_heartbeat_response_decode(&r, 0, &s.council.arena, &a);
    assert_int_equal(a.error_code, status_code(STATUS_DENIED));
    end(&s);
}

TEST(a_raft_frame_without_a_hello_ends_the_connection)
{
    struct scene s;
    struct peer_frame_request q;
    struct writer w;
    begin(&s);
    peer_frame_request_init(&q);
    writer_init(&w, NULL);
    peer_frame_request_encode(&w, 0, &q);
    struct reader r = council_ask(&s.council, s.council.outside, 1, API_PEER_FRAME, 0, &w);
    assert_int_equal(reader_left(&r), 0);
    assert_true(s.council.raw.has_ended);
    end(&s);
}

static enum status send_genesis(struct scene *s)
{
    struct genesis_request q;
    struct genesis_response a;
    struct writer w;
    genesis_request_init(&q);
    q.phase = GENESIS_PHASE_PROPOSE;
    q.from_node_id = 1;
    writer_init(&w, NULL);
    genesis_request_encode(&w, 0, &q);
    struct reader r = council_send(&s->council, API_GENESIS, 0, &w);
    genesis_response_decode(&r, 0, &s->council.arena, &a);
    assert_int_equal(reader_done(&r), STATUS_OK);
    return status_of_code(a.error_code);
}

/* ---- hellos ---- */

static struct greeting_facts a_controller(int32_t node_id)
{
    struct greeting_facts me;
    greeting_facts_init(&me);
    me.node_id = node_id;
    me.role = NODE_ROLE_CONTROLLER;
    me.folder_id = (struct uuid){ { 0xcc, (uint8_t)node_id } };
    me.boot = me.draw = 1;
    me.version_min = HELLO_VERSION_MIN;
    me.version_max = HELLO_VERSION_MAX;
    me.feature_level_max = FEATURE_LEVEL_NEWEST;
    return me;
}

static struct greeting_facts a_broker(int32_t node_id, uint64_t boot)
{
    struct greeting_facts me = a_controller(node_id);
    me.role = NODE_ROLE_BROKER;
    me.boot = boot;
    me.draw = 1000 + boot;
    return me;
}

static struct hello_response say_hello(struct scene *s, struct sim_process *from, int seat,
                                       struct greeting_facts me)
{
    struct hello_request q;
    struct hello_response a;
    struct writer w;
    hello_request_init(&q);
    q.me = me;
    q.host = slice_of_text("nowhere");
    q.port = 1;
    writer_init(&w, NULL);
    hello_request_encode(&w, 0, &q);
    struct reader r = council_ask(&s->council, from, seat, API_HELLO, 0, &w);
    hello_response_decode(&r, 0, &s->council.arena, &a);
    assert_int_equal(reader_done(&r), STATUS_OK);
    return a;
}

static void assert_hello_refused(struct scene *s, struct hello_response a, enum status status,
                                 const char *why)
{
    assert_int_equal(status_of_code(a.error_code), status);
    if (strstr(text_of(a.error_message), why) == NULL) fail_msg("%s", text_of(a.error_message));
}

TEST(a_controller_from_another_address_is_refused)
{
    struct scene s;
    begin(&s);
    assert_hello_refused(&s, say_hello(&s, s.stranger, 1, a_controller(2)), STATUS_DENIED,
                         "the address is neither a controller's nor in `allow`");
    end(&s);
}

TEST(a_controller_with_an_unknown_node_id_is_refused)
{
    struct scene s;
    begin(&s);
    assert_hello_refused(&s, say_hello(&s, s.council.outside, 1, a_controller(9)), STATUS_DENIED,
                         "unknown controller id");
    end(&s);
}

TEST(a_second_process_under_a_living_node_id_is_refused)
{
    struct scene s;
    begin(&s);
    assert_hello_refused(&s, say_hello(&s, s.council.outside, 1, a_controller(2)), STATUS_CONFLICT,
                         "two processes have one node id");
    end(&s);
}

TEST(a_process_of_another_cluster_is_refused)
{
    struct scene s;
    begin(&s);
    struct greeting_facts me = a_broker(4, 1);
    me.cluster_id = (struct uuid){ { 9, 9, 9 } };
    assert_hello_refused(&s, say_hello(&s, s.council.outside, 1, me), STATUS_CONFLICT,
                         "belongs to cluster");
    end(&s);
}

TEST(a_broker_may_not_found_clusters)
{
    struct scene s;
    begin(&s);
    assert_int_equal(say_hello(&s, s.council.outside, 1, a_broker(4, 1)).error_code, 0);
    assert_int_equal(send_genesis(&s), STATUS_DENIED);
    end(&s);
}

TEST(a_genesis_after_the_founding_is_refused)
{
    struct scene s;
    begin(&s);
    seat_kill(&s.council.seats[2], SIM_KILL);
    sim_run_for(s.council.sim, 500);
    assert_int_equal(say_hello(&s, s.council.outside, 1, a_controller(2)).error_code, 0);
    assert_int_not_equal(send_genesis(&s), STATUS_OK);
    council_agrees(&s.council);
    end(&s);
}

/* ---- brokers that every controller remembers ---- */

static struct broker_register_response register_as(struct scene *s, struct greeting_facts me)
{
    struct broker_register_request q;
    struct broker_register_response a;
    struct writer w;
    broker_register_request_init(&q);
    q.me = me;
    q.software_version = slice_of_text("test");
    q.feature_level_min = q.feature_level_max = FEATURE_LEVEL_NEWEST;
    writer_init(&w, NULL);
    broker_register_request_encode(&w, 0, &q);
    struct reader r = council_send(&s->council, API_BROKER_REGISTER, 0, &w);
    broker_register_response_decode(&r, 0, &s->council.arena, &a);
    assert_int_equal(reader_done(&r), STATUS_OK);
    return a;
}

static void register_broker(struct scene *s, int32_t node_id, uint64_t boot)
{
    int leader = council_leader(&s->council);
    assert_int_equal(say_hello(s, s->council.outside, leader, a_broker(node_id, boot)).error_code,
                     0);
    assert_int_equal(register_as(s, a_broker(node_id, boot)).error_code, 0);
    sim_run_for(s->council.sim, 1000); /* the others have applied it */
}

TEST(every_controller_refuses_an_old_copy_of_a_brokers_folder)
{
    struct scene s;
    begin(&s);
    register_broker(&s, 4, 6);
    for (int i = 1; i <= 3; i++)
        assert_hello_refused(&s, say_hello(&s, s.council.outside, i, a_broker(4, 5)), STATUS_DENIED,
                             "its data directory is an outdated copy");
    end(&s);
}

TEST(every_controller_refuses_a_second_process_on_a_copy)
{
    struct scene s;
    struct greeting_facts twin = a_broker(4, 6);
    twin.draw++;
    begin(&s);
    register_broker(&s, 4, 6);
    for (int i = 1; i <= 3; i++)
        assert_hello_refused(&s, say_hello(&s, s.council.outside, i, twin), STATUS_DENIED,
                             "another process runs from a copy");
    end(&s);
}

struct proposal_of_a_topic {
    struct scene *scene;
    struct command_op op;
};

static void on_topic(struct command_op *op, enum status result)
{
    assert_int_equal(result, STATUS_OK);
    assert_int_equal(op->applied.status, STATUS_OK);
}

static void propose_a_topic(void *arg)
{
    struct proposal_of_a_topic *x = arg;
    struct council *c = &x->scene->council;
    struct metadata_command command = create_command(&c->arena, 1, "orders", "4");
    x->op.cb = on_topic;
    command_start(c->seats[council_leader(c)].controller->metadata, &x->op, &command);
}

/* Whoever restores a backup must not push out the one that waits to be accepted. */
TEST(an_old_copy_is_refused_while_a_new_folder_is_held)
{
    struct scene s;
    struct proposal_of_a_topic x = { .scene = &s };
    struct greeting_facts other = a_broker(4, 1);
    other.folder_id.bytes[2] = 7;
    begin(&s);
    register_broker(&s, 4, 6);
    int leader = council_leader(&s.council);
    sim_process_call(s.council.seats[leader].process, propose_a_topic, &x);
    sim_run_for(s.council.sim, 1000);
    raw_close(&s.council.raw);
    sim_run_for(s.council.sim, 6000);
    assert_int_equal(say_hello(&s, s.council.outside, leader, other).error_code, 0);
    assert_true(register_as(&s, other).is_held);
    sim_run_for(s.council.sim, 1000);
    for (int i = 1; i <= 3; i++)
        assert_hello_refused(&s, say_hello(&s, s.council.outside, i, a_broker(4, 5)), STATUS_DENIED,
                             "its data directory is an outdated copy");
    end(&s);
}

TEST(a_registration_must_name_who_said_hello)
{
    struct scene s;
    begin(&s);
    int leader = council_leader(&s.council);
    say_hello(&s, s.council.outside, leader, a_broker(4, 1));
    assert_int_equal(register_as(&s, a_broker(5, 1)).error_code, status_code(STATUS_DENIED));
    end(&s);
}

TEST(who_does_not_lead_says_who_does)
{
    struct scene s;
    begin(&s);
    int leader = council_leader(&s.council), other = leader % 3 + 1;
    say_hello(&s, s.council.outside, other, a_broker(4, 1));
    struct broker_register_response a = register_as(&s, a_broker(4, 1));
    assert_int_equal(a.error_code, status_code(STATUS_NOT_LEADER));
    assert_int_equal(a.leader_id, leader);
    end(&s);
}
