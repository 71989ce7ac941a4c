/* The clients of mirror_workload.h. Each is a chain of steps, and a step is one request. */
#include <stdio.h>

#include "proto/gen/consumer_group_heartbeat.h"
#include "proto/gen/end_txn.h"
#include "proto/gen/find_coordinator.h"
#include "proto/gen/init_producer_id.h"
#include "proto/gen/offset_commit.h"
#include "proto/gen/offset_fetch.h"
#include "proto/gen/produce.h"
#include "proto/kafka_error.h"
#include "tests/sim/cluster/mirror_workload_private.h"

enum { PACE_MS_MAX = 200, RETRY_MS = 30, PRODUCE_MS = 1500, BATCH_MAX = 3, ANY_REPLICA = -2 };
enum { KEY_TYPE_GROUP = 0, KEY_TYPE_TRANSACTION = 1, TRANSACTION_MS = 900000, LEAVE_EPOCH = -1 };

struct client_step {
    int16_t api_key, version;
    void (*encode)(struct mirror_client *c, struct writer *w);
    /* Returns the error code. It may choose the next step. */
    int16_t (*take)(struct mirror_client *c, struct reader *body, struct arena *a);
};

static const struct client_step find, produce, init_producer, end_transaction, read_replica,
    consume, commit, join, leave, resume, commit_late;

/* ---- the loop ---- */

static void send_step(void *client);

static void on_response(struct kafka_request *r, enum status result, struct reader *body)
{
    struct mirror_client *c = CONTAINER_OF(r, struct mirror_client, request);
    struct arena arena;
    if (c->is_stopped) return;
    arena_init(&arena, MIB(16));
    int16_t error = result == STATUS_OK ? c->step->take(c, body, &arena) : KAFKA_NO_ANSWER;
    arena_close(&arena);
    c->has_failed = error != KAFKA_NONE;
    c->broker += c->has_failed;
    uint64_t pause_ms = c->has_failed ? RETRY_MS : 1 + sim_random(c->k->sim, PACE_MS_MAX);
    sim_at(c->k->sim, pause_ms, send_step, c);
}

static void send_step(void *client)
{
    struct mirror_client *c = client;
    struct writer w;
    if (c->is_stopped) return;
    kafka_begin_as(c->k, &c->request, c->broker % c->k->brokers_n, c->step->api_key,
                   c->step->version, &w);
    c->step->encode(c, &w);
    kafka_send(&c->request, &w, KAFKA_ANSWER_MS, on_response);
}

static int16_t go_on(struct mirror_client *c, int16_t error, const struct client_step *next)
{
    if (error == KAFKA_NONE) c->step = next;
    return error;
}

static bool is_transactional(const struct mirror_client *c)
{
    return (c->producer.attributes & BATCH_TRANSACTIONAL) != 0;
}

/* FindCoordinator only creates the internal topic. */
static void encode_find(struct mirror_client *c, struct writer *w)
{
    struct find_coordinator_request q = { .key = slice_of_text(c->id),
                                          .key_type = is_transactional(c) ? KEY_TYPE_TRANSACTION
                                                                          : KEY_TYPE_GROUP };
    find_coordinator_request_encode(w, find.version, &q);
}

static int16_t take_find(struct mirror_client *c, struct reader *body, struct arena *a)
{
    struct find_coordinator_response r;
    find_coordinator_response_decode(body, find.version, a, &r);
    if (is_transactional(c)) return go_on(c, r.error_code, &init_producer);
    return go_on(c, r.error_code, c->k == c->w->source_client ? &consume : &join);
}

/* ---- producers ---- */

/* A plain producer never repeats a batch, and a transactional one repeats it exactly. */
static struct buf *next_batch(struct mirror_client *c)
{
    char values[BATCH_MAX][20];
    struct record records[BATCH_MAX];
    uint32_t n = is_transactional(c) ? 1 : 1 + (uint32_t)sim_random(c->k->sim, BATCH_MAX);
    char kind = c->k == c->w->target_client ? VALUE_LOCAL : VALUE_PLAIN;
    if (!c->has_failed || !is_transactional(c)) c->batch_time_ms = env_wall_ms(c->k->env);
    for (uint32_t i = 0; i < n; i++) {
        snprintf(values[i], sizeof values[i], "%c%u",
                 is_transactional(c) ? VALUE_TRANSACTIONAL : kind,
                 is_transactional(c) ? c->w->decided_n : c->sent_n++);
        records[i] =
            (struct record){ .timestamp_ms = c->batch_time_ms, .value = slice_of_text(values[i]) };
    }
    return record_batch_new(NULL, records, n, c->producer);
}

static void encode_produce(struct mirror_client *c, struct writer *w)
{
    struct buf *batch = next_batch(c);
    struct piece piece = { batch, buf_slice(batch) };
    struct produce_partition p = { .index = c->partition, .records = records_of(&piece) };
    struct produce_topic t = { .name = slice_of_text(c->topic),
                               .partitions = { .at = &p, .n = 1 } };
    struct produce_request q = { .transactional_id = slice_of_text(c->id),
                                 .acks = -1,
                                 .timeout_ms = PRODUCE_MS,
                                 .topics = { .at = &t, .n = 1 } };
    produce_request_encode(w, produce.version, &q);
    buf_unref(batch);
}

static int16_t take_produce(struct mirror_client *c, struct reader *body, struct arena *a)
{
    struct produce_response r;
    produce_response_decode(body, produce.version, a, &r);
    const struct produce_partition_result *result = r.topics.at->partitions.at;
    if (result->error_code == KAFKA_POLICY_VIOLATION) {
        c->w->tally.refusals++;
        return KAFKA_NONE;
    }
    if (result->error_code != KAFKA_NONE) return result->error_code;
    if (c->k == c->w->target_client) mirror_check_accepted(c, result->base_offset);
    if (c->first_acked_offset < 0) c->first_acked_offset = result->base_offset;
    if (!is_transactional(c)) {
        c->is_stopped = c->k == c->w->source_client && c->w->are_writers_stopping;
    } else if (++c->producer.base_sequence > (int32_t)sim_random(c->k->sim, BATCH_MAX)) {
        c->step = &end_transaction;
    }
    return KAFKA_NONE;
}

static void encode_init_producer(struct mirror_client *c, struct writer *w)
{
    struct init_producer_id_request q = { .transactional_id = slice_of_text(c->id),
                                          .transaction_timeout_ms = TRANSACTION_MS,
                                          .producer_id = -1,
                                          .producer_epoch = -1 };
    init_producer_id_request_encode(w, init_producer.version, &q);
}

static int16_t take_init_producer(struct mirror_client *c, struct reader *body, struct arena *a)
{
    struct init_producer_id_response r;
    init_producer_id_response_decode(body, init_producer.version, a, &r);
    c->producer.producer_id = r.producer_id;
    c->producer.producer_epoch = r.producer_epoch;
    return go_on(c, r.error_code, &produce);
}

static void encode_end_transaction(struct mirror_client *c, struct writer *w)
{
    if (!c->has_failed) c->w->decided_n++;
    struct end_txn_request q = { .transactional_id = slice_of_text(c->id),
                                 .producer_id = c->producer.producer_id,
                                 .producer_epoch = c->producer.producer_epoch,
                                 .committed = is_committed_transaction(c->w->decided_n - 1) };
    end_txn_request_encode(w, end_transaction.version, &q);
}

static int16_t take_end_transaction(struct mirror_client *c, struct reader *body, struct arena *a)
{
    struct end_txn_response r;
    end_txn_response_decode(body, end_transaction.version, a, &r);
    if (r.error_code != KAFKA_NONE) return r.error_code;
    c->producer.producer_epoch = r.producer_epoch;
    c->producer.base_sequence = 0;
    c->is_stopped = c->w->are_writers_stopping;
    return go_on(c, KAFKA_NONE, &produce);
}

/* ---- readers and groups ---- */

/* Readers ask any replica for few bytes, so that responses end at many places. */
static void encode_fetch(struct mirror_client *c, struct writer *w)
{
    struct fetch_request q;
    struct fetch_partition p;
    fetch_request_init(&q);
    fetch_partition_init(&p);
    p.index = c->partition;
    p.fetch_offset = c->logs[c->partition].position;
    p.max_bytes = c->step == &consume ? INT32_MAX : 1 + (int32_t)sim_random(c->k->sim, 1000);
    struct fetch_topic t = { .name = slice_of_text(c->topic), .partitions = { .at = &p, .n = 1 } };
    q.topics = (struct fetch_topic_array){ .at = &t, .n = 1 };
    q.isolation_level = c->step == &consume ? ISOLATION_COMMITTED : ISOLATION_UNCOMMITTED;
    if (c->step == &read_replica) q.replica_id = ANY_REPLICA;
    fetch_request_encode(w, c->step->version, &q);
}

static int16_t take_fetch(struct mirror_client *c, struct reader *body, struct arena *a)
{
    struct fetch_response r;
    fetch_response_decode(body, c->step->version, a, &r);
    if (r.error_code != KAFKA_NONE) return r.error_code;
    const struct fetch_partition_result *result = r.topics.at->partitions.at;
    struct consumed_log *log = &c->logs[c->partition];
    size_t known_n = log->records.n;
    if (result->error_code != KAFKA_NONE) return result->error_code;
    consumed_log_take(log, c->k, result);
    if (c->step == &read_replica) {
        mirror_check_served(c->w, log, known_n);
        c->broker++;
    } else if (++c->partition == DURABLE_PARTITIONS) {
        c->partition = 0;
        c->step = &commit;
    }
    return KAFKA_NONE;
}

static void encode_commit(struct mirror_client *c, struct writer *w)
{
    struct offset_commit_partition rows[DURABLE_PARTITIONS];
    struct offset_commit_request q;
    const char *place = c->has_moved ? COMMITTED_AT_TARGET : COMMITTED_AT_SOURCE;
    for (int32_t i = 0; i < DURABLE_PARTITIONS; i++) {
        offset_commit_partition_init(&rows[i]);
        rows[i].partition_index = i;
        rows[i].committed_offset = c->logs[i].position;
        rows[i].committed_metadata =
            slice_of_text(c->step == &commit_late ? COMMITTED_AT_SOURCE_LATE : place);
    }
    struct offset_commit_topic t = { .name = slice_of_text(c->topic),
                                     .partitions = { .at = rows, .n = DURABLE_PARTITIONS } };
    offset_commit_request_init(&q);
    q.group_id = slice_of_text(c->id);
    q.topics = (struct offset_commit_topic_array){ .at = &t, .n = 1 };
    offset_commit_request_encode(w, commit.version, &q);
}

static int16_t take_commit(struct mirror_client *c, struct reader *body, struct arena *a)
{
    struct offset_commit_response r;
    offset_commit_response_decode(body, commit.version, a, &r);
    for (uint32_t i = 0; i < r.topics.at->partitions.n; i++)
        if (r.topics.at->partitions.at[i].error_code != KAFKA_NONE)
            return r.topics.at->partitions.at[i].error_code;
    if (c->wants_to_move) c->k = c->w->target_client;
    return go_on(c, KAFKA_NONE, c->wants_to_move && !c->has_moved ? &find : &consume);
}

/* The member only takes the group over. It leaves again, and assigns its own partitions. */
static void encode_heartbeat(struct mirror_client *c, struct writer *w)
{
    struct slice topic = slice_of_text(c->topic);
    struct consumer_group_heartbeat_request q;
    consumer_group_heartbeat_request_init(&q);
    q.group_id = q.member_id = slice_of_text(c->id);
    q.member_epoch = c->step == &join ? 0 : LEAVE_EPOCH;
    q.rebalance_timeout_ms = KAFKA_ANSWER_MS;
    q.subscribed_topic_names = (struct string_array){ .at = &topic, .n = 1 };
    q.topic_partitions.is_null = false;
    consumer_group_heartbeat_request_encode(w, join.version, &q);
}

static int16_t take_heartbeat(struct mirror_client *c, struct reader *body, struct arena *a)
{
    struct consumer_group_heartbeat_response r;
    consumer_group_heartbeat_response_decode(body, join.version, a, &r);
    if (c->step == &join) return go_on(c, r.error_code, &leave);
    bool has_left =
        r.error_code == KAFKA_UNKNOWN_MEMBER_ID || r.error_code == KAFKA_GROUP_ID_NOT_FOUND;
    return go_on(c, has_left ? KAFKA_NONE : r.error_code, &resume);
}

static void encode_resume(struct mirror_client *c, struct writer *w)
{
    int32_t partitions[DURABLE_PARTITIONS] = { 0, 1 };
    struct offset_fetch_topic t = { .name = slice_of_text(c->topic),
                                    .partition_indexes = { .at = partitions,
                                                           .n = DURABLE_PARTITIONS } };
    struct offset_fetch_request q = { .group_id = slice_of_text(c->id),
                                      .topics = { .at = &t, .n = 1 } };
    offset_fetch_request_encode(w, resume.version, &q);
}

/* Afterwards a forgotten consumer of the group commits once more at the source. */
static int16_t take_resume(struct mirror_client *c, struct reader *body, struct arena *a)
{
    struct offset_fetch_response r;
    offset_fetch_response_decode(body, resume.version, a, &r);
    if (r.error_code != KAFKA_NONE) return r.error_code;
    for (uint32_t i = 0; i < DURABLE_PARTITIONS; i++) {
        int64_t offset = r.topics.at->partitions.at[i].committed_offset;
        c->logs[i].position = offset > 0 ? offset : 0;
    }
    c->has_moved = true;
    c->k = c->w->source_client;
    return go_on(c, KAFKA_NONE, &commit_late);
}

static const struct client_step find = { API_FIND_COORDINATOR, 3, encode_find, take_find },
                                produce = { API_PRODUCE, 12, encode_produce, take_produce },
                                init_producer = { API_INIT_PRODUCER_ID, 5, encode_init_producer,
                                                  take_init_producer },
                                end_transaction = { API_END_TXN, 5, encode_end_transaction,
                                                    take_end_transaction },
                                read_replica = { API_FETCH, 12, encode_fetch, take_fetch },
                                consume = { API_FETCH, 12, encode_fetch, take_fetch },
                                commit = { API_OFFSET_COMMIT, 8, encode_commit, take_commit },
                                commit_late = { API_OFFSET_COMMIT, 8, encode_commit, take_commit },
                                join = { API_CONSUMER_GROUP_HEARTBEAT, 1, encode_heartbeat,
                                         take_heartbeat },
                                leave = { API_CONSUMER_GROUP_HEARTBEAT, 1, encode_heartbeat,
                                          take_heartbeat },
                                resume = { API_OFFSET_FETCH, 7, encode_resume, take_resume };

/* ---- lifetime ---- */

static void start(struct mirror_client *c, struct mirror_workload *w, struct kafka *k,
                  const struct client_step *step, int32_t partition)
{
    *c = (struct mirror_client){ .w = w,
                                 .k = k,
                                 .step = step,
                                 .topic = MIRROR_DURABLE_TOPIC,
                                 .partition = partition,
                                 .producer = RECORD_BATCH_PLAIN,
                                 .first_acked_offset = -1 };
    sim_at(k->sim, 1, send_step, c);
}

void mirror_clients_start(struct mirror_workload *w)
{
    static const char *const group_ids[MIRROR_GROUPS] = { "mover-a", "mover-b" };
    struct mirror_client *fragile = &w->writers[DURABLE_PARTITIONS], *transactional = fragile + 1;
    for (int32_t i = 0; i < DURABLE_PARTITIONS; i++) {
        start(&w->writers[i], w, w->source_client, &produce, i);
        start(&w->local_writers[i], w, w->target_client, &produce, i);
        start(&w->readers[i], w, w->target_client, &read_replica, i);
    }
    start(fragile, w, w->source_client, &produce, 0);
    fragile->topic = MIRROR_FRAGILE_TOPIC;
    start(transactional, w, w->source_client, &find, 1);
    transactional->id = "transactions";
    transactional->producer = (struct record_batch_options){ .attributes = BATCH_TRANSACTIONAL };
    for (int i = 0; i < MIRROR_GROUPS; i++) {
        start(&w->groups[i], w, w->source_client, &find, 0);
        w->groups[i].id = group_ids[i];
    }
}

static void stop_all(struct mirror_client *clients, size_t n)
{
    for (size_t i = 0; i < n; i++) clients[i].is_stopped = true;
}

void mirror_clients_stop(struct mirror_workload *w)
{
    stop_all(w->writers, sizeof w->writers / sizeof *w->writers);
    stop_all(w->local_writers, DURABLE_PARTITIONS);
    stop_all(w->readers, DURABLE_PARTITIONS);
    stop_all(w->groups, MIRROR_GROUPS);
    sim_run_for(w->source_client->sim, PACE_MS_MAX + 1); /* their pauses cannot be cancelled */
}
