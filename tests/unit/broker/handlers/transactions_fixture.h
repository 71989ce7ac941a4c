/* A simulated cluster of three brokers, and a transactional producer that sends one request at a time
 * in the version that the test chooses. Topic "t" has three partitions, and the group is "g". */
#ifndef FLOTILLA_TESTS_UNIT_BROKER_HANDLERS_TRANSACTIONS_FIXTURE_H
#define FLOTILLA_TESTS_UNIT_BROKER_HANDLERS_TRANSACTIONS_FIXTURE_H

#include <stdlib.h>

#include "broker/broker.h"
#include "broker/group/coordinator.h"
#include "broker/transactions/transaction_coordinator.h"
#include "proto/gen/add_offsets_to_txn.h"
#include "proto/gen/add_partitions_to_txn.h"
#include "proto/gen/api.h"
#include "proto/gen/end_txn.h"
#include "proto/gen/fetch.h"
#include "proto/gen/find_coordinator.h"
#include "proto/gen/init_producer_id.h"
#include "proto/gen/offset_fetch.h"
#include "proto/gen/produce.h"
#include "proto/gen/txn_offset_commit.h"
#include "proto/record.h"
#include "proto/txn_marker.h"
#include "tests/unit/broker/handlers/question.h"

enum { BROKERS = 3, PARTITIONS = 3, SETTLE_MS = 20000 };
enum protocol { CLASSIC, KIP890 };
enum outcome { ABORT, COMMIT };

struct scene {
    struct flotilla *f;
    struct kafka *k;
    struct uuid topic_id;
    int32_t state_partition; /* of the transactional id "a" */
};

struct producer {
    struct scene *scene;
    struct kafka *k; /* its connections */
    const char *id;
    enum protocol protocol;
    int32_t timeout_ms;
    int64_t producer_id;
    int16_t epoch;
    int32_t sequences[PARTITIONS];
};

/* ---- the cluster ---- */

static inline int find_coordinator(struct scene *s, int8_t key_type, const char *key)
{
    struct question x;
    struct find_coordinator_request q = { .key = slice_of_text(key), .key_type = key_type };
    struct find_coordinator_response a;
    question_begin(&x, s->k, 0, API_FIND_COORDINATOR, 3);
    find_coordinator_request_encode(&x.w, 3, &q);
    question_ask(&x);
    find_coordinator_response_decode(&x.body, 3, &x.arena, &a);
    question_end(&x);
    return a.error_code != 0 ? -a.error_code : a.node_id;
}

static inline void scene_setup_with(void **state, const char *state_partitions_setting)
{
    struct scene *s = *state = calloc(1, sizeof *s);
    s->f = flotilla_new(1, &(struct flotilla_opts){
                               .controllers = 1,
                               .brokers = BROKERS,
                               .broker_sets = { "offsets.topic.num.partitions=1",
                                                state_partitions_setting,
                                                "transactional.id.expiration.ms=30s" } });
    flotilla_start_all(s->f);
    flotilla_settle(s->f, SETTLE_MS);
    s->k = kafka_new(s->f, "client", (int[]){ 1, 2, 3, 0 });
    assert_int_equal(kafka_create_topic(s->k, "t", PARTITIONS, 3, SETTLE_MS, NULL), 0);
    assert_in_range(find_coordinator(s, 0, "g"), 1, BROKERS);
    assert_in_range(find_coordinator(s, 1, "a"), 1, BROKERS);
    flotilla_run(s->f, 1200);
    s->topic_id =
        cluster_topic_by_name(flotilla_broker(s->f, 1)->cluster, slice_of_text("t"))->topic_id;
}

static inline int scene_setup(void **state)
{
    scene_setup_with(state, "transaction.state.log.num.partitions=1");
    return 0;
}

static inline int scene_teardown(void **state)
{
    struct scene *s = *state;
    kafka_free(s->k);
    flotilla_free(s->f);
    free(s);
    return 0;
}

/* Waits for one. */
static inline int leader_of(struct scene *s, const char *topic, int32_t partition)
{
    for (int waited_ms = 0; waited_ms < SETTLE_MS; waited_ms += 10) {
        int leader = flotilla_partition_leader(s->f, topic, partition);
        if (leader != 0) return leader;
        flotilla_run(s->f, 10);
    }
    fail_msg("%s-%d has no leader", topic, partition);
    return 0;
}

/* Of the transactional id "a". */
static inline int coordinator_of(struct scene *s)
{
    return leader_of(s, TRANSACTION_STATE_TOPIC, s->state_partition);
}

static inline struct coordinator_shard *shard_of(struct scene *s)
{
    struct coordinator_shard *shard = NULL;
    struct broker *b = flotilla_broker(s->f, coordinator_of(s));
    assert_int_equal(transaction_coordinator_find(b->transactions, slice_of_text("a"), &shard), 0);
    return shard;
}

/* The committed state at the coordinator, or NULL. */
static inline const struct transaction_value *stored_value(struct scene *s, const char *id)
{
    const struct stored_transaction *t =
        transaction_store_find(partition_content(shard_of(s)->partition), slice_of_text(id));
    return t != NULL ? &t->value : NULL;
}

static inline void await_state(struct scene *s, const char *id, enum transaction_state state)
{
    for (int waited_ms = 0; stored_value(s, id)->state != (int8_t)state; waited_ms += 10) {
        assert_true(waited_ms < SETTLE_MS);
        flotilla_run(s->f, 10);
    }
}

static inline void restart_broker(struct scene *s, int broker)
{
    flotilla_kill(s->f, BROKER(broker), SIM_KILL);
    flotilla_start(s->f, BROKER(broker));
    flotilla_run(s->f, 3000);
}

/* ---- the producer ---- */

static inline void begin_at(struct question *x, const struct producer *p, int broker, int16_t key,
                            int16_t version)
{
    question_begin(x, p->k, (size_t)broker - 1, key, version);
}

static inline void take_identity(struct producer *p, int64_t producer_id, int16_t epoch)
{
    if (producer_id != p->producer_id || epoch != p->epoch)
        memset(p->sequences, 0, sizeof p->sequences);
    p->producer_id = producer_id;
    p->epoch = epoch;
}

/* Names the producer's identity if it has one. */
static inline int16_t init(struct producer *p, int16_t version)
{
    struct question x;
    struct init_producer_id_request q = { slice_of_text(p->id), p->timeout_ms, p->producer_id,
                                          .producer_epoch = p->epoch };
    struct init_producer_id_response a;
    begin_at(&x, p, coordinator_of(p->scene), API_INIT_PRODUCER_ID, version);
    init_producer_id_request_encode(&x.w, version, &q);
    question_ask(&x);
    init_producer_id_response_decode(&x.body, version, &x.arena, &a);
    question_end(&x);
    if (a.error_code == KAFKA_NONE) take_identity(p, a.producer_id, a.producer_epoch);
    return a.error_code;
}

static inline struct producer uninitialized(struct scene *s, const char *id, enum protocol protocol)
{
    return (struct producer){ .scene = s,
                              .k = s->k,
                              .id = id,
                              .protocol = protocol,
                              .timeout_ms = 60000,
                              .producer_id = -1,
                              .epoch = -1 };
}

static inline struct producer producer_new(struct scene *s, const char *id, enum protocol protocol)
{
    struct producer p = uninitialized(s, id, protocol);
    assert_int_equal(init(&p, 5), KAFKA_NONE);
    return p;
}

/* Returns the error of the first partition. */
static inline int16_t add_partitions(struct producer *p, int16_t version, const char *topic,
                                     struct int32_array partitions)
{
    struct question x;
    struct add_partitions_to_txn_topic t = { slice_of_text(topic), partitions };
    struct add_partitions_to_txn_request q = {
        .transactional_id = slice_of_text(p->id),
        .producer_id = p->producer_id,
        .producer_epoch = p->epoch,
        .topics = { .at = &t, .n = 1 },
    };
    struct add_partitions_to_txn_response a;
    begin_at(&x, p, coordinator_of(p->scene), API_ADD_PARTITIONS_TO_TXN, version);
    add_partitions_to_txn_request_encode(&x.w, version, &q);
    question_ask(&x);
    add_partitions_to_txn_response_decode(&x.body, version, &x.arena, &a);
    int16_t error = a.topics.at[0].partitions.at[0].error_code;
    question_end(&x);
    return error;
}

static inline int16_t enrol(struct producer *p, int32_t partition)
{
    return add_partitions(p, 3, "t", (struct int32_array){ .at = &partition, .n = 1 });
}

static inline void produce_send(struct question *x, struct producer *p, int broker,
                                int32_t partition, const char *value)
{
    int16_t version = p->protocol == KIP890 ? 12 : 9;
    struct record record = { .value = slice_of_text(value), .timestamp_ms = 1 };
    struct buf *batch = record_batch_new(NULL, &record, 1,
                                         (struct record_batch_options){ p->producer_id, p->epoch,
                                                                        p->sequences[partition],
                                                                        BATCH_TRANSACTIONAL });
    struct piece piece = { batch, buf_slice(batch) };
    struct produce_partition place = { .index = partition, .records = records_of(&piece) };
    struct produce_topic t = { .name = slice_of_text("t"), .partitions = { .at = &place, .n = 1 } };
    struct produce_request q = { slice_of_text(p->id), -1, 10000, .topics = { .at = &t, .n = 1 } };
    begin_at(x, p, broker, API_PRODUCE, version);
    produce_request_encode(&x->w, version, &q);
    question_send(x, SETTLE_MS);
    buf_unref(batch);
}

static inline int16_t produce_wait(struct question *x, struct producer *p)
{
    struct produce_response a;
    question_wait(x);
    assert_int_equal(x->result, STATUS_OK);
    produce_response_decode(&x->body, x->version, &x->arena, &a);
    struct produce_partition_result result = a.topics.at[0].partitions.at[0];
    question_end(x);
    p->sequences[result.index] += result.error_code == KAFKA_NONE;
    return result.error_code;
}

static inline int16_t produce(struct producer *p, int32_t partition, const char *value)
{
    struct question x;
    produce_send(&x, p, leader_of(p->scene, "t", partition), partition, value);
    return produce_wait(&x, p);
}

/* Enrols the partition as the producer's protocol does, and writes one record. */
static inline void send_record(struct producer *p, int32_t partition, const char *value)
{
    if (p->protocol == CLASSIC) assert_int_equal(enrol(p, partition), KAFKA_NONE);
    assert_int_equal(produce(p, partition, value), KAFKA_NONE);
}

static inline void end_send(struct question *x, struct producer *p, int broker, int16_t version,
                            enum outcome outcome)
{
    struct end_txn_request q = { slice_of_text(p->id), p->producer_id, p->epoch,
                                 outcome == COMMIT };
    begin_at(x, p, broker, API_END_TXN, version);
    end_txn_request_encode(&x->w, version, &q);
    question_send(x, SETTLE_MS);
}

/* KAFKA_NO_ANSWER: the connection was closed. */
static inline int16_t end_wait(struct question *x, struct producer *p)
{
    struct end_txn_response a = { .error_code = KAFKA_NO_ANSWER };
    question_wait(x);
    if (x->result == STATUS_OK) end_txn_response_decode(&x->body, x->version, &x->arena, &a);
    question_end(x);
    if (a.error_code == KAFKA_NONE && x->version >= 5)
        take_identity(p, a.producer_id, a.producer_epoch);
    return a.error_code;
}

static inline int16_t end_with(struct producer *p, int16_t version, enum outcome outcome)
{
    struct question x;
    end_send(&x, p, coordinator_of(p->scene), version, outcome);
    return end_wait(&x, p);
}

static inline int16_t end(struct producer *p, enum outcome outcome)
{
    return end_with(p, p->protocol == KIP890 ? 5 : 3, outcome);
}

/* ---- offsets of group "g" in partition 0 ---- */

static inline int16_t add_offsets(struct producer *p)
{
    struct question x;
    struct add_offsets_to_txn_request q = { slice_of_text(p->id), p->producer_id, p->epoch,
                                            slice_of_text("g") };
    struct add_offsets_to_txn_response a;
    begin_at(&x, p, coordinator_of(p->scene), API_ADD_OFFSETS_TO_TXN, 3);
    add_offsets_to_txn_request_encode(&x.w, 3, &q);
    question_ask(&x);
    add_offsets_to_txn_response_decode(&x.body, 3, &x.arena, &a);
    question_end(&x);
    return a.error_code;
}

/* A generation of -1 names no member. */
static inline int16_t commit_offset_as(struct producer *p, int16_t version, int32_t generation,
                                       int64_t offset)
{
    struct question x;
    struct txn_offset_commit_partition place = { .committed_offset = offset,
                                                 .committed_leader_epoch = -1 };
    struct txn_offset_commit_topic t = { slice_of_text("t"),
                                         p->scene->topic_id,
                                         { .at = &place, .n = 1 } };
    struct txn_offset_commit_request q = { .transactional_id = slice_of_text(p->id),
                                           .group_id = slice_of_text("g"),
                                           .producer_id = p->producer_id,
                                           .producer_epoch = p->epoch,
                                           .generation_id_or_member_epoch = generation,
                                           .member_id = slice_of_text(generation < 0 ? "" : "m"),
                                           .topics = { .at = &t, .n = 1 } };
    struct txn_offset_commit_response a;
    begin_at(&x, p, leader_of(p->scene, CONSUMER_OFFSETS_TOPIC, 0), API_TXN_OFFSET_COMMIT, version);
    txn_offset_commit_request_encode(&x.w, version, &q);
    question_ask(&x);
    txn_offset_commit_response_decode(&x.body, version, &x.arena, &a);
    int16_t error = a.topics.at[0].partitions.at[0].error_code;
    question_end(&x);
    return error;
}

static inline void send_offset(struct producer *p, int64_t offset)
{
    if (p->protocol == CLASSIC) assert_int_equal(add_offsets(p), KAFKA_NONE);
    assert_int_equal(commit_offset_as(p, p->protocol == KIP890 ? 6 : 3, -1, offset), KAFKA_NONE);
}

enum stability { ANY_OFFSET, STABLE_OFFSET };

/* The committed offset, -1 if there is none, or minus the error. */
static inline int64_t fetch_offset(struct scene *s, enum stability stability)
{
    struct question x;
    struct offset_fetch_topic t = { .name = slice_of_text("t"),
                                    .partition_indexes = { .at = (int32_t[]){ 0 }, .n = 1 } };
    struct offset_fetch_request q = { .group_id = slice_of_text("g"),
                                      .topics = { .at = &t, .n = 1 },
                                      .require_stable = stability == STABLE_OFFSET };
    struct offset_fetch_response a;
    question_begin(&x, s->k, (size_t)leader_of(s, CONSUMER_OFFSETS_TOPIC, 0) - 1, API_OFFSET_FETCH,
                   7);
    offset_fetch_request_encode(&x.w, 7, &q);
    question_ask(&x);
    offset_fetch_response_decode(&x.body, 7, &x.arena, &a);
    assert_int_equal(a.error_code, KAFKA_NONE);
    struct offset_fetch_partition_result result = a.topics.at[0].partitions.at[0];
    question_end(&x);
    return result.error_code != 0 ? -result.error_code : result.committed_offset;
}

/* ---- the log ---- */

enum { LOG_TEXT_SIZE = 512 };

static inline void append_batch_text(const struct record_batch *batch, char text[LOG_TEXT_SIZE])
{
    size_t n = strlen(text);
    struct txn_marker marker;
    struct record_iterator it;
    struct record record;
    if (txn_marker_parse(batch, &marker) == STATUS_OK) {
        snprintf(text + n, LOG_TEXT_SIZE - n, marker.outcome == TXN_COMMIT ? "+" : "-");
        return;
    }
    record_iterator_init(&it, batch, batch->records);
    assert_true(record_next(&it, &record));
    snprintf(text + n, LOG_TEXT_SIZE - n, "%.*s", (int)record.value.n, record.value.at);
}

/* Returns the offset behind what one read_committed Fetch has added to the text. */
static inline int64_t fetch_text(struct scene *s, int32_t partition, int64_t offset,
                                 char text[LOG_TEXT_SIZE])
{
    struct question x;
    struct fetch_request q;
    struct fetch_response a;
    question_begin(&x, s->k, (size_t)leader_of(s, "t", partition) - 1, API_FETCH, 12);
    fetch_request_init(&q);
    q.isolation_level = 1;
    fetch_topic_array_init(&q.topics, &x.arena, 1);
    fetch_partition_array_init(&q.topics.at[0].partitions, &x.arena, 1);
    q.topics.at[0].name = slice_of_text("t");
    q.topics.at[0].partitions.at[0].index = partition;
    q.topics.at[0].partitions.at[0].max_bytes = 1 << 20;
    q.topics.at[0].partitions.at[0].fetch_offset = offset;
    fetch_request_encode(&x.w, 12, &q);
    question_ask(&x);
    fetch_response_decode(&x.body, 12, &x.arena, &a);
    assert_int_equal(a.topics.at[0].partitions.at[0].error_code, KAFKA_NONE);
    struct slice bytes = records_piece(&a.topics.at[0].partitions.at[0].records).slice;
    for (struct record_batch batch; bytes.n > 0;) {
        assert_int_equal(record_batch_view(bytes, &batch), STATUS_OK);
        append_batch_text(&batch, text);
        offset = record_batch_offset_end(&batch);
        bytes = slice_of(bytes.at + batch.bytes.n, bytes.n - batch.bytes.n);
    }
    question_end(&x);
    return offset;
}

/* Compares the log below the last stable offset: the values, with "+" for a commit marker and "-"
 * for an abort marker. It first lets markers in flight commit. */
static inline void assert_stable_log(struct scene *s, int32_t partition, const char *expected)
{
    char text[LOG_TEXT_SIZE] = "";
    flotilla_run(s->f, 100);
    for (int64_t offset = 0, before = -1; offset > before;) {
        before = offset;
        offset = fetch_text(s, partition, offset, text);
    }
    assert_string_equal(text, expected);
}

#endif
