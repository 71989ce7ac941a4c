/* fetch_fixture -- brokers with their controller on virtual time, and one Fetch after the other. */
#ifndef FLOTILLA_TESTS_UNIT_BROKER_HANDLERS_FETCH_FIXTURE_H
#define FLOTILLA_TESTS_UNIT_BROKER_HANDLERS_FETCH_FIXTURE_H

#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdio.h>
#include <stdlib.h>

#include <cmocka.h>

#include "proto/gen/api.h"
#include "proto/gen/fetch.h"
#include "proto/gen/produce.h"
#include "proto/kafka_error.h"
#include "proto/record.h"
#include "tests/sim/cluster/flotilla_kafka_private.h"

enum { WAIT_MS = 1000, PARTS_MAX = 2 };

struct scene {
    struct flotilla *f;
    struct kafka *k;
    size_t at; /* the broker that is asked, as kafka_at says */
    int16_t replication;
    int16_t version;                  /* of the next fetch; 0: the newest */
    struct uuid full, empty, unknown; /* full: three batches of one record of 1000 bytes */
    struct fetch_request q;           /* what the next fetch asks */
    struct fetch_topic topics[PARTS_MAX];
    struct fetch_partition parts[PARTS_MAX];
};

struct question {
    struct kafka_request request;
    uint64_t begun_ms;
    bool is_done;
    struct buf *body;
};

struct seen {
    bool has_waited;
    int16_t error;
    int32_t session;
    int16_t errors[PARTS_MAX];
    uint32_t batches;
    int32_t nearest;        /* preferred read replica of the first partition */
    int64_t high_watermark; /* of the first */
    bool has_diverged;      /* the first: its reader was told that its log was cut */
    int32_t endpoint;       /* the first broker whose address is told */
};

static inline void on_answer(struct kafka_request *r, enum status result, struct reader *body)
{
    struct question *x = CONTAINER_OF(r, struct question, request);
    assert_int_equal(result, STATUS_OK);
    x->body = buf_copy(NULL, read_rest(body));
    x->is_done = true;
}

static inline struct reader wait_on(struct question *x)
{
    while (!x->is_done) sim_run_for(x->request.kafka->sim, 1);
    return reader_of(buf_slice(x->body));
}

static inline struct reader wait_for(struct scene *s, struct question *x, struct writer *w)
{
    kafka_send(&x->request, w, 20000, on_answer);
    return wait_on(x);
}

/* The next requests go to the leader of its first partition. */
static inline struct uuid find_topic(struct scene *s, const char *topic)
{
    struct question x = { 0 };
    struct writer w;
    struct kafka_place place;
    kafka_begin(s->k, &x.request, 0, API_METADATA, &w);
    kafka_metadata_encode(&w, x.request.version, topic);
    struct reader body = wait_for(s, &x, &w);
    assert_true(kafka_metadata_read(s->k, &body, x.request.version, 0, &place));
    s->at = kafka_at(s->k, place.leader);
    buf_unref(x.body);
    return place.topic_id;
}

static inline struct uuid create_wide(struct scene *s, const char *topic, int32_t partitions)
{
    assert_int_equal(kafka_create_topic(s->k, topic, partitions, s->replication, 20000, NULL), 0);
    return find_topic(s, topic);
}

static inline struct uuid create(struct scene *s, const char *topic)
{
    return create_wide(s, topic, 1);
}

/* So many batches of one record in one request. */
static inline void write_batches(struct scene *s, struct uuid topic, uint32_t n, size_t value_bytes)
{
    static uint8_t value[10000];
    struct record record = { .timestamp_ms = 5, .value = slice_of(value, value_bytes) };
    struct buf *batch = record_batch_new(NULL, &record, 1, RECORD_BATCH_PLAIN);
    struct piece piece = { batch, buf_slice(batch) };
    struct produce_partition *parts = calloc(n, sizeof *parts);
    for (uint32_t i = 0; i < n; i++) parts[i].records = records_of(&piece);
    struct produce_topic row = { .topic_id = topic, .partitions = { .at = parts, .n = n } };
    struct produce_request q;
    struct produce_response a;
    struct question x = { 0 };
    struct arena arena;
    struct writer w;
    produce_request_init(&q);
    q.acks = -1;
    q.timeout_ms = 5000;
    q.topics = (struct produce_topic_array){ .at = &row, .n = 1 };
    kafka_begin(s->k, &x.request, s->at, API_PRODUCE, &w);
    produce_request_encode(&w, x.request.version, &q);
    struct reader body = wait_for(s, &x, &w);
    arena_init(&arena, MIB(16));
    produce_response_decode(&body, x.request.version, &arena, &a);
    assert_int_equal(a.topics.at[0].partitions.at[0].error_code, 0);
    arena_close(&arena);
    buf_unref(x.body);
    buf_unref(batch);
    free(parts);
}

static inline void write_one(struct scene *s, struct uuid topic)
{
    write_batches(s, topic, 1, 1000);
}

/* On each of three brokers a topic of one replica with one batch, by n. */
static inline void create_alone(struct scene *s, struct uuid alone[4])
{
    s->replication = 1;
    for (int i = 0; i < 3; i++) {
        char name[] = { 'a', (char)('0' + i), '\0' };
        struct uuid topic = create(s, name);
        write_one(s, topic);
        alone[flotilla_partition_leader(s->f, name, 0)] = topic;
    }
}

/* `brokers` of them, each in a rack of its own, and three batches of one record in "full". */
static inline struct scene *scene_new(int brokers)
{
    struct scene *s = calloc(1, sizeof *s);
    s->f = flotilla_new(1, &(struct flotilla_opts){
                               .controllers = 1, .brokers = brokers, .has_racks = true });
    flotilla_start_all(s->f);
    flotilla_settle(s->f, 20000);
    s->k = kafka_new(s->f, "client", (int[]){ 1, 0 });
    s->replication = (int16_t)brokers;
    s->full = create(s, "full");
    for (int i = 0; i < 3; i++) write_one(s, s->full);
    fetch_request_init(&s->q);
    s->q.max_wait_ms = WAIT_MS;
    s->q.min_bytes = 1;
    s->q.max_bytes = 1 << 20;
    s->q.topics.at = s->topics;
    return s;
}

static inline int teardown(void **state)
{
    struct scene *s = *state;
    kafka_free(s->k);
    flotilla_free(s->f);
    free(s);
    return 0;
}

static inline struct fetch_partition *want(struct scene *s, struct uuid topic, int64_t offset)
{
    uint32_t i = s->q.topics.n++;
    fetch_topic_init(&s->topics[i]);
    fetch_partition_init(&s->parts[i]);
    s->topics[i].topic_id = topic;
    s->topics[i].partitions = (struct fetch_partition_array){ .at = &s->parts[i], .n = 1 };
    s->parts[i].fetch_offset = offset;
    s->parts[i].max_bytes = 1 << 20;
    return &s->parts[i];
}

static inline void fetch_send(struct scene *s, struct question *x)
{
    struct writer w;
    *x = (struct question){ .begun_ms = sim_now_ms(s->k->sim) };
    if (s->version == 0)
        kafka_begin(s->k, &x->request, s->at, API_FETCH, &w);
    else
        kafka_begin_as(s->k, &x->request, s->at, API_FETCH, s->version, &w);
    fetch_request_encode(&w, x->request.version, &s->q);
    kafka_send(&x->request, &w, 20000, on_answer);
}

static inline struct seen fetch_see(struct scene *s, struct question *x)
{
    struct fetch_response a;
    struct arena arena;
    struct reader body = wait_on(x);
    arena_init(&arena, MIB(1));
    fetch_response_decode(&body, x->request.version, &arena, &a);
    assert_int_equal(reader_done(&body), STATUS_OK);
    struct seen seen = { .has_waited = sim_now_ms(s->k->sim) - x->begun_ms >= WAIT_MS,
                         .error = a.error_code,
                         .session = a.session_id };
    if (a.topics.n > 0) {
        seen.nearest = a.topics.at[0].partitions.at[0].preferred_read_replica;
        seen.high_watermark = a.topics.at[0].partitions.at[0].high_watermark;
        seen.has_diverged = a.topics.at[0].partitions.at[0].diverging_epoch.epoch >= 0;
    }
    if (a.node_endpoints.n > 0) seen.endpoint = a.node_endpoints.at[0].node_id;
    for (uint32_t i = 0; i < a.topics.n; i++) {
        struct slice left = records_piece(&a.topics.at[i].partitions.at[0].records).slice;
        struct record_batch b;
        seen.errors[i] = a.topics.at[i].partitions.at[0].error_code;
        for (; left.n > 0; left = slice_of(left.at + b.bytes.n, left.n - b.bytes.n), seen.batches++)
            assert_int_equal(record_batch_view(left, &b), STATUS_OK);
    }
    arena_close(&arena);
    buf_unref(x->body);
    return seen;
}

static inline struct seen fetch(struct scene *s)
{
    struct question x;
    fetch_send(s, &x);
    return fetch_see(s, &x);
}

#endif
