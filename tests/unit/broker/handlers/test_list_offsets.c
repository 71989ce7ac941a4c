/* Where a partition ends, said by a leader that others may have replaced: brokers on virtual time. */
#include <stdlib.h>

#include "proto/gen/api.h"
#include "proto/gen/list_offsets.h"
#include "proto/kafka_error.h"
#include "tests/lib/c/test.h"
#include "tests/sim/cluster/flotilla_kafka_private.h"

struct question {
    struct kafka_request request;
    bool is_done;
    int16_t error;
    int64_t offset;
};

static void on_answer(struct kafka_request *r, enum status result, struct reader *body)
{
    struct question *x = CONTAINER_OF(r, struct question, request);
    struct list_offsets_response a;
    struct arena arena;
    assert_int_equal(result, STATUS_OK);
    arena_init(&arena, MIB(1));
    list_offsets_response_decode(body, r->version, &arena, &a);
    assert_int_equal(reader_done(body), STATUS_OK);
    x->error = a.topics.at[0].partitions.at[0].error_code;
    x->offset = a.topics.at[0].partitions.at[0].offset;
    x->is_done = true;
    arena_close(&arena);
}

static struct question latest_of(struct kafka *k, int broker)
{
    struct list_offsets_partition part;
    struct list_offsets_topic topic;
    struct list_offsets_request q;
    struct question x = { 0 };
    struct writer w;
    list_offsets_partition_init(&part);
    part.timestamp = -1;
    list_offsets_topic_init(&topic);
    topic.name = slice_of_text("events");
    topic.partitions = (struct list_offsets_partition_array){ .at = &part, .n = 1 };
    list_offsets_request_init(&q);
    q.replica_id = -1;
    q.topics = (struct list_offsets_topic_array){ .at = &topic, .n = 1 };
    kafka_begin(k, &x.request, kafka_at(k, broker), API_LIST_OFFSETS, &w);
    list_offsets_request_encode(&w, x.request.version, &q);
    kafka_send(&x.request, &w, 20000, on_answer);
    while (!x.is_done) sim_run_for(k->sim, 1);
    return x;
}

TEST(a_leader_that_is_cut_off_says_no_latest_offset)
{
    struct flotilla *f = flotilla_new(1, &(struct flotilla_opts){ .controllers = 1, .brokers = 3 });
    flotilla_start_all(f);
    flotilla_settle(f, 20000);
    struct kafka *k = kafka_new(f, "client", (int[]){ 1, 0 });
    assert_int_equal(kafka_create_topic(k, "events", 1, 3, 20000, NULL), 0);
    struct kafka_writer *w = kafka_writer_new(k, "w", "events", 0, (struct sim_range){ 5, 5 });
    assert_true(kafka_writer_run(w, 10, 20000));
    kafka_writer_stop(w);
    while (!kafka_writer_is_idle(w)) flotilla_run(f, 10);
    int leader = flotilla_partition_leader(f, "events", 0);
    assert_int_equal(latest_of(k, leader).error, 0);
    assert_int_equal(latest_of(k, leader).offset, (int64_t)kafka_writer_acked(w));

    for (int n = 1; n <= 3; n++)
        if (n != leader)
            sim_cut(flotilla_process(f, BROKER(leader)), flotilla_process(f, BROKER(n)),
                    SIM_BOTH_WAYS);
    assert_int_equal(flotilla_partition_leader(f, "events", 0), leader); /* as far as it knows */
    assert_int_equal(latest_of(k, leader).error, KAFKA_NOT_LEADER_OR_FOLLOWER);
    sim_heal_all(k->sim);
    kafka_free(k);
    flotilla_free(f);
}
