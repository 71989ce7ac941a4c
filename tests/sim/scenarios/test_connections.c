/* Which processes a broker accepts on its control listener. */
#include <stdlib.h>

#include "common/node/node.h"
#include "proto/gen/api.h"
#include "proto/gen/hello.h"
#include "proto/status_code.h"
#include "tests/lib/c/test.h"
#include "tests/sim/cluster/flotilla_story.h"
#include "tests/unit/common/rpc/raw.h"

/* Only the controllers have an `allow` list that covers the brokers. */
static struct flotilla *start_without_allow_on_brokers(void)
{
    struct flotilla_opts opts = { .controllers = 1,
                                  .brokers = 3,
                                  .broker_sets = { "allow=192.0.2.1" } };
    struct flotilla *f = flotilla_new(1, &opts);
    flotilla_start_all(f);
    flotilla_settle(f, 20000);
    flotilla_run(f, 2000);
    return f;
}

/* Sends broker 1 a Hello with the given facts. The response's message is not kept. */
static struct hello_response greet_broker1(struct flotilla *f, struct sim_process *from,
                                           struct greeting_facts me)
{
    static struct raw raw;
    struct request_header header = { .api_key = API_HELLO, .client_id = slice_of_text("test") };
    struct hello_request request = { .me = me, .host = slice_of_text("") };
    struct hello_response response;
    struct writer w;
    struct arena arena;
    writer_init(&w, NULL);
    struct writer_mark mark = request_begin(&w, &header);
    hello_request_encode(&w, 0, &request);
    frame_end(&w, &mark);
    struct buf *frame = writer_finish_buf(&w);
    raw_open(&raw, from, "broker1", BROKER_PORT);
    raw_send_bytes(&raw, frame->bytes, frame->size_bytes);
    buf_unref(frame);
    flotilla_run(f, 200);

    struct reader body = reader_of(raw_frame(&raw));
    (void)read_int32(&body);
    read_unknown_tags(&body);
    arena_init(&arena, KIB(4));
    hello_response_decode(&body, 0, &arena, &response);
    assert_int_equal(reader_done(&body), STATUS_OK);
    arena_close(&arena);
    raw_close(&raw);
    flotilla_run(f, 200);
    return response;
}

static struct greeting_facts facts_of(struct flotilla *f, int broker)
{
    return hello_facts(&flotilla_node(f, BROKER(broker))->identity);
}

TEST(brokers_accept_each_other_from_their_registered_addresses)
{
    struct flotilla *f = start_without_allow_on_brokers();
    struct kafka *k = kafka_new(f, "client", (int[]){ 1, 2, 3, 0 });
    create(k, "orders", 1, 3);
    struct kafka_writer *w = kafka_writer_new(k, "w", "orders", 0, brisk);
    WANT(f, kafka_writer_run(w, 100, 20000));

    flotilla_kill(f, CONTROLLER(1), SIM_KILL);
    for (int i = 1; i <= 3; i++) flotilla_stop(f, BROKER(i));
    for (int i = 1; i <= 3; i++) flotilla_start(f, BROKER(i));
    WANT(f, kafka_writer_run(w, 100, 20000));
    read_and_check(f, k, "orders", w, NULL);
    end(f, k);
}

TEST(hello_with_a_brokers_facts_from_another_address_is_rejected)
{
    struct flotilla *f = start_without_allow_on_brokers();
    struct sim *sim = flotilla_sim(f);
    struct sim_process *outsider = sim_process_new(sim, "outsider", sim_disk_new(sim, NULL));
    struct greeting_facts claimed = facts_of(f, 2);
    claimed.boot++;
    assert_int_equal(greet_broker1(f, outsider, claimed).error_code, status_code(STATUS_DENIED));
    assert_int_equal(greet_broker1(f, flotilla_process(f, BROKER(3)), claimed).error_code,
                     status_code(STATUS_DENIED));

    /* The later start that was claimed has not fenced the real broker. */
    assert_int_equal(greet_broker1(f, flotilla_process(f, BROKER(2)), facts_of(f, 2)).error_code,
                     0);
    flotilla_free(f);
}

TEST(rejected_hello_reveals_no_facts)
{
    struct flotilla *f = start_without_allow_on_brokers();
    struct greeting_facts claimed = facts_of(f, 2);
    claimed.node_id = 99;
    struct hello_response response = greet_broker1(f, flotilla_process(f, BROKER(2)), claimed);
    assert_int_not_equal(response.error_code, 0);
    assert_true(uuid_is_zero(response.me.cluster_id));
    assert_true(uuid_is_zero(response.me.folder_id));
    assert_int_equal(response.me.node_id, -1);
    assert_int_equal(response.me.boot | response.me.draw | response.me.age, 0);
    flotilla_free(f);
}
