/* Requests that arrive while a broker is paused. */
#include "tests/lib/c/test.h"

#include "proto/gen/produce.h"
#include "tests/sim/cluster/blocking_client.h"
#include "tests/sim/cluster/flotilla_story.h"
#include "tests/sim/cluster/flotilla_sysadmin.h"

enum { WRITES = 10, PRODUCE_VERSION = 12, TIMEOUT_MS = 60000, LEADER = BROKER(1) };

struct write {
    struct kafka_request request;
    int16_t error;
    int64_t offset;
};

struct scene {
    struct flotilla *f;
    struct kafka *k;
    struct write writes[WRITES];
    int64_t end_offset;
};

static void scene_begin(struct scene *s, uint64_t seed, int brokers, int16_t replication)
{
    *s = (struct scene){ .f = begin(seed, 1, brokers), .end_offset = 1 };
    s->k = kafka_new(s->f, "client", (int[]){ 1, 0 });
    create(s->k, "t", 1, replication);
    flotilla_run(s->f, 2000);
    assert_int_equal(BROKER(flotilla_partition_leader(s->f, "t", 0)), LEADER);
    assert_int_equal(blocking_produce_values(s->k, "t", 0, 0, 1), 0);
}

static void on_written(struct kafka_request *r, enum status result, struct reader *body)
{
    struct write *w = CONTAINER_OF(r, struct write, request);
    struct produce_response response;
    struct arena arena;
    assert_int_equal(result, STATUS_OK);
    arena_init(&arena, MIB(1));
    produce_response_decode(body, PRODUCE_VERSION, &arena, &response);
    w->error = response.topics.at->partitions.at->error_code;
    w->offset = response.topics.at->partitions.at->base_offset;
    arena_close(&arena);
}

static void send_writes(struct scene *s)
{
    struct record record = { .timestamp_ms = env_wall_ms(s->k->env), .value = slice_of_text("v") };
    struct buf *bytes = record_batch_new(NULL, &record, 1, RECORD_BATCH_PLAIN);
    struct piece batch = { bytes, buf_slice(bytes) };
    struct produce_partition p = { .records = records_of(&batch) };
    struct produce_topic t = { .name = slice_of_text("t"), .partitions = { .at = &p, .n = 1 } };
    struct produce_request q = { .acks = -1,
                                 .timeout_ms = TIMEOUT_MS,
                                 .topics = { .at = &t, .n = 1 } };
    for (struct write *w = s->writes; w < s->writes + WRITES; w++) {
        struct writer out;
        kafka_begin_as(s->k, &w->request, 0, API_PRODUCE, PRODUCE_VERSION, &out);
        produce_request_encode(&out, PRODUCE_VERSION, &q);
        kafka_send(&w->request, &out, TIMEOUT_MS, on_written);
    }
    buf_unref(bytes);
}

static bool is_answered(void *arg)
{
    const struct scene *s = arg;
    return !s->writes[WRITES - 1].request.is_running;
}

static void expect_served_in_order(struct scene *s, uint64_t within_ms)
{
    WANT(s->f, flotilla_run_until(s->f, is_answered, s, within_ms));
    for (const struct write *w = s->writes; w < s->writes + WRITES; w++) {
        assert_int_equal(w->error, 0);
        assert_int_equal(w->offset, s->end_offset++);
    }
}

static void stall_brokers(struct scene *s, uint64_t ms)
{
    for (int n = 1; n <= flotilla_brokers(s->f); n++)
        sim_process_stall(flotilla_process(s->f, BROKER(n)), ms);
}

static void pause_only_broker(void *arg, uint64_t seed)
{
    static const uint64_t stalls_ms[] = { 400, 600, 600, 3000, 20000 };
    struct scene s;
    scene_begin(&s, seed, 1, 1);
    for (size_t i = 0; i < sizeof stalls_ms / sizeof *stalls_ms; i++) {
        stall_brokers(&s, stalls_ms[i]);
        send_writes(&s);
        expect_served_in_order(&s, stalls_ms[i] + 1000);
        stall_brokers(&s, 600);
        assert_int_equal(blocking_log_end(s.k, "t", 0), s.end_offset);
    }
    end(s.f, s.k);
}

TEST(the_only_broker_serves_the_requests_that_waited_in_order)
{
    sim_for_seeds(1, 3, pause_only_broker, NULL);
}

static void pause_three_brokers(void *arg, uint64_t seed)
{
    struct scene s;
    scene_begin(&s, seed, 3, 3);
    stall_brokers(&s, 600);
    send_writes(&s);
    expect_served_in_order(&s, 1200);
    end(s.f, s.k);
}

TEST(a_leader_with_followers_serves_the_requests_that_waited_in_order)
{
    sim_for_seeds(1, 3, pause_three_brokers, NULL);
}

TEST(requests_wait_only_for_seconds_if_every_controller_is_down)
{
    struct scene s;
    scene_begin(&s, 1, 1, 1);
    flotilla_kill(s.f, CONTROLLER(1), SIM_POWER_LOSS);
    stall_brokers(&s, 600);
    send_writes(&s);
    expect_served_in_order(&s, 4000);

    stall_brokers(&s, 600);
    send_writes(&s);
    for (int i = 0; i < 10; i++) {
        flotilla_run(s.f, 700);
        stall_brokers(&s, 600);
    }
    expect_served_in_order(&s, 0); /* although no stall was followed by three quiet seconds */
    flotilla_stop(s.f, LEADER);
    end(s.f, s.k);
}

static void delete_by_force(struct scene *s)
{
    struct kafka *k = kafka_new(s->f, "deleter", (int[]){ 2, 0 });
    struct sysadmin *admin = sysadmin_new(s->f, "operator");
    struct admin_command_request q = sysadmin_request(ADMIN_COMMAND_KIND_TOPIC_FREE_NAME);
    char text[512];
    q.topic = slice_of_text("t");
    q.is_forced = true;
    flotilla_run(s->f, 600);
    kafka_delete_topic(k, "t", 1000, NULL);
    assert_int_equal(sysadmin_command(admin, &q, TIMEOUT_MS, text), 0);
    sysadmin_free(admin);
    kafka_free(k);
}

/* The controller's commands to the broker are lost, and its responses are slow. */
static void delete_during_pause(void *arg, uint64_t seed)
{
    struct scene s;
    scene_begin(&s, seed, 2, 1);
    struct sim_process *broker = flotilla_process(s.f, LEADER);
    struct sim_process *controller = flotilla_process(s.f, CONTROLLER(1));
    sim_process_pause(broker);
    sim_reject(controller, broker);
    delete_by_force(&s);
    send_writes(&s);
    flotilla_run(s.f, 100);
    sim_heal(controller, broker, SIM_BOTH_WAYS);
    sim_link_delay(controller, broker, SIM_ONE_WAY, (struct sim_range){ 50000, 150000 });
    sim_process_resume(broker);
    WANT(s.f, flotilla_run_until(s.f, is_answered, &s, TIMEOUT_MS));
    for (int i = 0; i < WRITES; i++) assert_int_not_equal(s.writes[i].error, 0);
    end(s.f, s.k);
}

TEST(no_record_is_acknowledged_for_a_topic_that_was_deleted_during_the_pause)
{
    sim_for_seeds(1, 4, delete_during_pause, NULL);
}
