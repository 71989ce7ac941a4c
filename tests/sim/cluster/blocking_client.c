#include "tests/sim/cluster/blocking_client.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "common/base/assert.h"
#include "proto/gen/delete_records.h"
#include "proto/gen/produce.h"

enum {
    RESPONSE_MS = 15000,
    LEADER_MS = 10000,
    /* The last versions that name topics. */
    PRODUCE_VERSION = 12,
    FETCH_VERSION = 12,
    LIST_OFFSETS_VERSION = 7,
    DELETE_RECORDS_VERSION = 2,
    TIMESTAMP_LATEST = -1,
    TIMESTAMP_EARLIEST = -2,
};

struct writer *blocking_call_begin(struct blocking_call *c, struct kafka *k, int broker,
                                   int16_t api_key, int16_t version)
{
    size_t at = 0;
    while (at < k->brokers_n &&
           strcmp(k->brokers[at].host, flotilla_host(k->f, BROKER(broker))) != 0)
        at++;
    *c = (struct blocking_call){ .has_response = false };
    kafka_begin_as(k, &c->request, at, api_key, version, &c->writer);
    return &c->writer;
}

struct writer *blocking_call_as_consumer(struct blocking_call *c)
{
    c->request.call.header.client_id = slice_of_text("consumer");
    buf_unref(writer_finish_buf(&c->writer));
    writer_init(&c->writer, NULL);
    request_header_encode(&c->writer, &c->request.call.header);
    return &c->writer;
}

static void on_response(struct kafka_request *r, enum status result, struct reader *body)
{
    struct blocking_call *c = CONTAINER_OF(r, struct blocking_call, request);
    c->has_response = result == STATUS_OK;
    if (c->has_response) c->body = reader_of(arena_slice(c->arena, read_rest(body)));
}

bool blocking_call_run(struct blocking_call *c, struct arena *arena)
{
    c->arena = arena;
    kafka_send(&c->request, &c->writer, RESPONSE_MS, on_response);
    while (c->request.is_running) sim_run_for(c->request.kafka->sim, 1);
    return c->has_response;
}

/* Without a leader, broker 1 gets the request and says what is wrong. */
static int leader_of(struct kafka *k, const char *topic, int32_t partition)
{
    for (uint64_t ms = 0; ms < LEADER_MS; ms += 10) {
        int leader = flotilla_partition_leader(k->f, topic, partition);
        if (leader != 0) return leader;
        sim_run_for(k->sim, 10);
    }
    return 1;
}

int16_t blocking_produce(struct kafka *k, const char *topic, int32_t partition,
                         struct buf *take_batch, int64_t *base_offset)
{
    return blocking_produce_as(k, NULL, topic, partition, take_batch, base_offset);
}

int16_t blocking_produce_as(struct kafka *k, const char *transactional_id, const char *topic,
                            int32_t partition, struct buf *take_batch, int64_t *base_offset)
{
    struct piece batch = { .buf = take_batch, .slice = buf_slice(take_batch) };
    struct produce_partition p = { .index = partition, .records = records_of(&batch) };
    struct produce_topic t = { .name = slice_of_text(topic), .partitions = { .at = &p, .n = 1 } };
    struct produce_request request = { .transactional_id = slice_of_text(transactional_id),
                                       .acks = -1,
                                       .timeout_ms = LEADER_MS,
                                       .topics = { .at = &t, .n = 1 } };
    struct blocking_call call;
    struct arena arena;
    int16_t error = KAFKA_NO_ANSWER;
    arena_init(&arena, MIB(1));
    produce_request_encode(blocking_call_begin(&call, k, leader_of(k, topic, partition),
                                               API_PRODUCE, PRODUCE_VERSION),
                           PRODUCE_VERSION, &request);
    if (blocking_call_run(&call, &arena)) {
        struct produce_response response;
        produce_response_decode(&call.body, PRODUCE_VERSION, &arena, &response);
        ASSERT(reader_done(&call.body) == STATUS_OK);
        error = response.topics.at->partitions.at->error_code;
        if (base_offset != NULL) *base_offset = response.topics.at->partitions.at->base_offset;
    }
    arena_close(&arena);
    buf_unref(take_batch);
    return error;
}

int16_t blocking_produce_values(struct kafka *k, const char *topic, int32_t partition,
                                uint32_t first, uint32_t n)
{
    struct arena arena;
    arena_init(&arena, MIB(64));
    struct record *records = arena_array(&arena, n, sizeof *records);
    for (uint32_t i = 0; i < n; i++) {
        char value[16];
        snprintf(value, sizeof value, "v/%u", first + i);
        records[i] = (struct record){ .timestamp_ms = env_wall_ms(k->env),
                                      .key = SLICE_NULL,
                                      .value = arena_slice(&arena, slice_of_text(value)) };
    }
    struct buf *batch = record_batch_new(NULL, records, n, RECORD_BATCH_PLAIN);
    arena_close(&arena);
    return blocking_produce(k, topic, partition, batch, NULL);
}

int16_t blocking_fetch(struct kafka *k, const char *topic, int32_t partition, int64_t offset,
                       struct arena *arena, struct fetch_partition_result *out)
{
    return blocking_fetch_isolated(k, topic, partition, offset, ISOLATION_UNCOMMITTED, arena, out);
}

/* `fields` has the isolation level and the session. It gets the session id of the response. */
static int16_t fetch_one(struct kafka *k, const char *topic, int32_t partition, int64_t offset,
                         struct fetch_request *fields, struct arena *arena,
                         struct fetch_partition_result *out)
{
    struct fetch_request request = *fields;
    struct fetch_response response;
    struct fetch_partition p;
    struct blocking_call call;
    fetch_partition_init(&p);
    p.index = partition;
    p.fetch_offset = offset;
    p.max_bytes = request.max_bytes = MIB(1);
    struct fetch_topic t = { .name = slice_of_text(topic), .partitions = { .at = &p, .n = 1 } };
    request.topics = (struct fetch_topic_array){ .at = &t, .n = 1 };
    fetch_request_encode(blocking_call_begin(&call, k, leader_of(k, topic, partition), API_FETCH,
                                             FETCH_VERSION),
                         FETCH_VERSION, &request);
    if (!blocking_call_run(&call, arena)) return KAFKA_NO_ANSWER;
    fetch_response_decode(&call.body, FETCH_VERSION, arena, &response);
    ASSERT(reader_done(&call.body) == STATUS_OK);
    if (response.error_code != 0) return response.error_code;
    fields->session_id = response.session_id;
    *out = *response.topics.at->partitions.at;
    return out->error_code;
}

int16_t blocking_fetch_isolated(struct kafka *k, const char *topic, int32_t partition,
                                int64_t offset, enum isolation isolation, struct arena *arena,
                                struct fetch_partition_result *out)
{
    struct fetch_request request;
    fetch_request_init(&request);
    request.isolation_level = (int8_t)isolation;
    return fetch_one(k, topic, partition, offset, &request, arena, out);
}

int16_t blocking_fetch_in_session(struct kafka *k, const char *topic, int32_t partition,
                                  int64_t offset, struct arena *arena,
                                  struct fetch_partition_result *out)
{
    struct fetch_request request;
    fetch_request_init(&request);
    request.session_epoch = 0;
    int16_t error = fetch_one(k, topic, partition, offset, &request, arena, out);
    if (error != 0 || request.session_id == 0) return error;
    /* Only an incremental request parks its idle partitions. It omits those without news. */
    struct blocking_call call;
    request.session_epoch = 1;
    fetch_request_encode(blocking_call_begin(&call, k, leader_of(k, topic, partition), API_FETCH,
                                             FETCH_VERSION),
                         FETCH_VERSION, &request);
    (void)blocking_call_run(&call, arena);
    return error;
}

static int64_t list_offset(struct kafka *k, const char *topic, int32_t partition, int64_t timestamp)
{
    struct blocking_call call;
    struct arena arena;
    int64_t offset = -1;
    arena_init(&arena, MIB(1));
    kafka_list_offsets_encode(blocking_call_begin(&call, k, leader_of(k, topic, partition),
                                                  API_LIST_OFFSETS, LIST_OFFSETS_VERSION),
                              LIST_OFFSETS_VERSION, topic, partition, timestamp);
    if (blocking_call_run(&call, &arena) &&
        kafka_list_offsets_read(k, &call.body, LIST_OFFSETS_VERSION, &offset) != 0)
        offset = -1;
    arena_close(&arena);
    return offset;
}

int64_t blocking_log_end(struct kafka *k, const char *topic, int32_t partition)
{
    return list_offset(k, topic, partition, TIMESTAMP_LATEST);
}

int64_t blocking_log_start(struct kafka *k, const char *topic, int32_t partition)
{
    return list_offset(k, topic, partition, TIMESTAMP_EARLIEST);
}

bool blocking_wait_for_end(struct kafka *k, const char *topic, int32_t partition, int64_t end,
                           uint64_t max_ms)
{
    uint64_t deadline_ms = sim_now_ms(k->sim) + max_ms;
    while (blocking_log_end(k, topic, partition) != end) {
        if (sim_now_ms(k->sim) >= deadline_ms) return false;
        sim_run_for(k->sim, KAFKA_RETRY_MS);
    }
    return true;
}

int16_t blocking_delete_records(struct kafka *k, const char *topic, int32_t partition,
                                int64_t before_offset)
{
    struct delete_records_partition p = { .index = partition, .offset = before_offset };
    struct delete_records_topic t = { .name = slice_of_text(topic),
                                      .partitions = { .at = &p, .n = 1 } };
    struct delete_records_request request = { .topics = { .at = &t, .n = 1 },
                                              .timeout_ms = LEADER_MS };
    struct blocking_call call;
    struct arena arena;
    int16_t error = KAFKA_NO_ANSWER;
    arena_init(&arena, MIB(1));
    delete_records_request_encode(blocking_call_begin(&call, k, leader_of(k, topic, partition),
                                                      API_DELETE_RECORDS, DELETE_RECORDS_VERSION),
                                  DELETE_RECORDS_VERSION, &request);
    if (blocking_call_run(&call, &arena)) {
        struct delete_records_response response;
        delete_records_response_decode(&call.body, DELETE_RECORDS_VERSION, &arena, &response);
        ASSERT(reader_done(&call.body) == STATUS_OK);
        error = response.topics.at->partitions.at->error_code;
    }
    arena_close(&arena);
    return error;
}
