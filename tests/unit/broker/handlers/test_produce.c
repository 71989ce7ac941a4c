/* What a Produce hears that is for several partitions: three brokers, and a client that writes to one. */
#include "broker/broker.h"
#include "tests/lib/c/test.h"
#include "tests/unit/broker/handlers/fetch_fixture.h"

static int setup(void **state)
{
    *state = scene_new(3);
    return 0;
}

/* The brokers' addresses come anew whenever one of them starts, ends or moves: so just when leaders change. */
TEST(who_leads_elsewhere_is_told_though_brokers_change_meanwhile)
{
    struct scene *s = *state;
    struct uuid alone[4] = { { { 0 } } };
    struct produce_request q;
    struct produce_response a;
    struct question x = { 0 };
    struct arena arena;
    struct writer w;
    create_alone(s, alone);
    struct record record = { .timestamp_ms = 5, .value = slice_of_text("value") };
    struct buf *batch = record_batch_new(NULL, &record, 1, RECORD_BATCH_PLAIN);
    struct piece piece = { batch, buf_slice(batch) };
    struct produce_partition part = { .records = records_of(&piece) };
    struct produce_topic topics[] = {
        { .topic_id = alone[2], .partitions = { .at = &part, .n = 1 } },
        { .topic_id = alone[1], .partitions = { .at = &part, .n = 1 } },
    };
    produce_request_init(&q);
    q.acks = -1;
    q.timeout_ms = 20000;
    q.topics = (struct produce_topic_array){ .at = topics, .n = 2 };

    sim_disk_fail_always(flotilla_disk(s->f, BROKER(1)), SIM_OP_SYNC | SIM_OP_SYNCFS, "*",
                         SIM_FAULT_HANG, 1500);
    kafka_begin(s->k, &x.request, kafka_at(s->k, 1), API_PRODUCE, &w);
    produce_request_encode(&w, x.request.version, &q);
    kafka_send(&x.request, &w, 20000, on_answer);
    flotilla_run(s->f, 20);
    flotilla_kill(s->f, BROKER(3), SIM_KILL);
    flotilla_start(s->f, BROKER(3));
    struct reader body = wait_on(&x);

    arena_init(&arena, MIB(1));
    produce_response_decode(&body, x.request.version, &arena, &a);
    assert_int_equal(reader_done(&body), STATUS_OK);
    assert_int_equal(a.topics.at[0].partitions.at[0].error_code, KAFKA_NOT_LEADER_OR_FOLLOWER);
    assert_int_equal(a.topics.at[0].partitions.at[0].current_leader.leader_id, 2);
    assert_int_equal(a.topics.at[1].partitions.at[0].error_code, 0);
    assert_int_equal(a.node_endpoints.n, 1);
    assert_int_equal(a.node_endpoints.at[0].node_id, 2);
    assert_true(slice_equal_text(a.node_endpoints.at[0].host, "broker2"));
    arena_close(&arena);
    buf_unref(x.body);
    buf_unref(batch);
    sim_disk_heal(flotilla_disk(s->f, BROKER(1)));
}

/* Each comes in a buffer of 64 KiB, and the newest stay in memory for readers: until their bytes, not those
 * buffers, are a quarter of it. */
TEST(batches_of_9_kb_one_after_the_other_leave_memory_for_others)
{
    struct scene *s = *state;
    for (int i = 0; i < 1200; i++) write_batches(s, s->full, 1, 9000);
    for (int n = 1; n <= 3; n++)
        assert_false(account_is_short(&flotilla_broker(s->f, n)->node.account));
}

/* Any other error ends an idempotent producer of Java's before 3.4, which each is by itself. */
TEST(who_cannot_have_a_producer_id_yet_is_told_to_ask_again)
{
    struct scene *s = *state;
    struct question x = { 0 };
    struct writer w;
    int64_t id;
    int16_t epoch;
    flotilla_run(s->f, 2000); /* The broker stores its metadata, to start without a controller. */
    flotilla_kill(s->f, CONTROLLER(1), SIM_KILL);
    flotilla_kill(s->f, BROKER(1), SIM_KILL);
    sim_disk_remove(flotilla_disk(s->f, BROKER(1)), "data/producer-ids");
    flotilla_start(s->f, BROKER(1));
    flotilla_run(s->f, 2000);
    kafka_begin(s->k, &x.request, kafka_at(s->k, 1), API_INIT_PRODUCER_ID, &w);
    kafka_init_producer_encode(&w, x.request.version);
    struct reader body = wait_for(s, &x, &w);
    assert_int_equal(kafka_init_producer_read(s->k, &body, x.request.version, &id, &epoch),
                     KAFKA_COORDINATOR_LOAD_IN_PROGRESS);
    buf_unref(x.body);
}

static void send_sequence(struct scene *s, struct question *x, int32_t sequence)
{
    struct record record = { .timestamp_ms = 5, .value = slice_of_text("value") };
    struct buf *batch =
        record_batch_new(NULL, &record, 1, (struct record_batch_options){ 77, 0, sequence, 0 });
    struct piece piece = { batch, buf_slice(batch) };
    struct produce_partition part = { .records = records_of(&piece) };
    struct produce_topic topic = { .topic_id = s->full, .partitions = { .at = &part, .n = 1 } };
    struct produce_request q = { .acks = -1,
                                 .timeout_ms = 5000,
                                 .topics = { .at = &topic, .n = 1 } };
    struct writer w;
    kafka_begin(s->k, &x->request, s->at, API_PRODUCE, &w);
    produce_request_encode(&w, x->request.version, &q);
    kafka_send(&x->request, &w, 20000, on_answer);
    buf_unref(batch);
}

static int16_t error_of(struct question *x)
{
    struct produce_response a;
    struct arena arena;
    struct reader body = wait_on(x);
    arena_init(&arena, MIB(1));
    produce_response_decode(&body, x->request.version, &arena, &a);
    int16_t error = a.topics.at->partitions.at->error_code;
    arena_close(&arena);
    buf_unref(x->body);
    return error;
}

/* It stood still for less than an election, and doubts for a moment that it leads. */
TEST(batches_that_waited_through_a_stall_are_appended_in_order)
{
    struct scene *s = *state;
    struct question first = { 0 }, second = { 0 };
    flotilla_run(s->f, 5000);
    sim_process_stall(flotilla_process(s->f, BROKER(flotilla_partition_leader(s->f, "full", 0))),
                      550);
    send_sequence(s, &first, 0);
    flotilla_run(s->f, 600);
    send_sequence(s, &second, 1);
    assert_int_equal(error_of(&first), KAFKA_NONE);
    assert_int_equal(error_of(&second), KAFKA_NONE);
}

TEST_FIXTURE(setup, teardown)
