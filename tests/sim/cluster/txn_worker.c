/* One transactional id. Worker 0 uses the classic protocol, and the others use that of KIP-890.
 *
 * A session is one life of the application. It initializes the id, fetches its position, and runs
 * transactions, one request at a time, until it is fenced or crashes. A worker has two sessions on
 * two hosts, so that one can start while the other hangs, and make a zombie of it.
 *
 * The inputs are only numbers. The metadata of a committed offset names its transaction. */
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>

#include "common/base/assert.h"
#include "proto/gen/add_offsets_to_txn.h"
#include "proto/gen/add_partitions_to_txn.h"
#include "proto/gen/api.h"
#include "proto/gen/end_txn.h"
#include "proto/gen/find_coordinator.h"
#include "proto/gen/init_producer_id.h"
#include "proto/gen/offset_fetch.h"
#include "proto/gen/produce.h"
#include "proto/gen/txn_offset_commit.h"
#include "proto/kafka_error.h"
#include "proto/record.h"
#include "tests/sim/cluster/txn_workload_private.h"

enum {
    SESSIONS = 2,
    ANSWER_MS = 1500,
    RETRY_MS = 25,
    HANG_MS = 2500,
    LATE_MS = 600,
    ABORT_PERCENT = 40,
    REPEAT_PERCENT = 10,
    MISHAP_ONE_IN = 150, /* steps, for each of: a hang, a zombie, a crash, a reset connection */
};

enum step {
    FIND_TXN_COORDINATOR, /* these two only create the internal topics */
    FIND_GROUP_COORDINATOR,
    INIT,
    FETCH_POSITION,
    ADD_PARTITION,
    PRODUCE,
    ADD_OFFSETS,
    COMMIT_OFFSETS,
    END,
    STEPS
};

/* The outputs come first. */
enum { TO_TXN_COORDINATOR = TXN_OUTPUTS, TO_GROUP_COORDINATOR, DESTINATIONS };

/* What the requests of a session are made from. A copy makes the same request again later. */
struct session_state {
    enum step step;
    int64_t producer_id;
    int16_t epoch;
    int32_t sequences[TXN_OUTPUTS];
    uint32_t position; /* the last committed attempt */
    uint32_t serial;   /* the current one */
    uint32_t record, records_n;
    int output; /* of that record */
    bool is_enrolled[TXN_OUTPUTS];
    bool is_commit;
    bool has_doubt; /* an unanswered request may still arrive */
};

struct session {
    struct txn_worker *worker;
    struct kafka *k;
    struct kafka_request request;
    struct env_timer timer;
    bool is_active;
    struct session_state state;
    size_t brokers[DESTINATIONS]; /* where each was last found */
};

struct txn_worker {
    struct txn_workload *w;
    int number;
    bool is_finishing;
    uint64_t commits;
    struct session sessions[SESSIONS];
    struct session_state late; /* of a request that is sent again, as a delayed duplicate */
    size_t late_broker;
    struct kafka_request late_request;
    struct env_timer late_timer;
};

struct response {
    int16_t error;
    int64_t producer_id;
    int16_t epoch;
    int64_t offset;
    uint32_t serial;
};

static void session_start(struct session *s);
static void on_send(struct env_timer *t);

static bool is_classic(const struct txn_worker *worker)
{
    return worker->number == 0;
}

static struct slice id_of(const struct txn_worker *worker)
{
    return slice_of_text(txn_worker_id(worker->number));
}

/* ---- requests ---- */

#define ENCODER(name)                                                                              \
    static void name(const struct txn_worker *worker, const struct session_state *st,              \
                     int16_t version, struct writer *out)

ENCODER(encode_find)
{
    struct find_coordinator_request q;
    find_coordinator_request_init(&q);
    q.key_type = (int8_t)(st->step == FIND_TXN_COORDINATOR);
    q.key = st->step == FIND_TXN_COORDINATOR ? id_of(worker) : slice_of_text(TXN_GROUP);
    find_coordinator_request_encode(out, version, &q);
}

ENCODER(encode_init)
{
    struct init_producer_id_request q = {
        .transactional_id = id_of(worker),
        .transaction_timeout_ms = txn_worker_timeout_ms(worker->number),
        .producer_id = st->producer_id,
        .producer_epoch = st->epoch,
    };
    init_producer_id_request_encode(out, version, &q);
}

ENCODER(encode_fetch_position)
{
    int32_t partition = worker->number;
    struct offset_fetch_topic topic = { .name = slice_of_text(worker->w->input_topic),
                                        .partition_indexes = { .at = &partition, .n = 1 } };
    struct offset_fetch_request q;
    offset_fetch_request_init(&q);
    q.group_id = slice_of_text(TXN_GROUP);
    q.topics = (struct offset_fetch_topic_array){ .at = &topic, .n = 1 };
    q.require_stable = true;
    offset_fetch_request_encode(out, version, &q);
}

ENCODER(encode_add_partition)
{
    int32_t partition = txn_output_partition(st->output);
    struct add_partitions_to_txn_topic topic = { .name =
                                                     slice_of_text(txn_output_topic(st->output)),
                                                 .partitions = { .at = &partition, .n = 1 } };
    struct add_partitions_to_txn_request q = { .transactional_id = id_of(worker),
                                               .producer_id = st->producer_id,
                                               .producer_epoch = st->epoch,
                                               .topics = { .at = &topic, .n = 1 } };
    add_partitions_to_txn_request_encode(out, version, &q);
}

ENCODER(encode_produce)
{
    char key[16], value[32];
    struct txn_record_id id = { st->serial, st->record };
    snprintf(key, sizeof key, "k%" PRIu32, txn_history_key(id));
    snprintf(value, sizeof value, "%" PRIu32 " %" PRIu32, id.serial, id.number);
    struct record record = { .timestamp_ms = env_wall_ms(worker->w->late_client->env),
                             .key = slice_of_text(key),
                             .value = slice_of_text(value) };
    struct record_batch_options options = { .producer_id = st->producer_id,
                                            .producer_epoch = st->epoch,
                                            .base_sequence = st->sequences[st->output],
                                            .attributes = BATCH_TRANSACTIONAL };
    struct buf *batch = record_batch_new(NULL, &record, 1, options);
    struct piece piece = { batch, buf_slice(batch) };
    struct produce_partition partition = { .index = txn_output_partition(st->output),
                                           .records = records_of(&piece) };
    struct produce_topic topic = { .name = slice_of_text(txn_output_topic(st->output)),
                                   .partitions = { .at = &partition, .n = 1 } };
    struct produce_request q = { .transactional_id = id_of(worker),
                                 .acks = -1,
                                 .timeout_ms = 1000,
                                 .topics = { .at = &topic, .n = 1 } };
    produce_request_encode(out, version, &q);
    buf_unref(batch);
}

ENCODER(encode_add_offsets)
{
    struct add_offsets_to_txn_request q = { .transactional_id = id_of(worker),
                                            .producer_id = st->producer_id,
                                            .producer_epoch = st->epoch,
                                            .group_id = slice_of_text(TXN_GROUP) };
    add_offsets_to_txn_request_encode(out, version, &q);
}

ENCODER(encode_commit_offsets)
{
    char serial[16];
    snprintf(serial, sizeof serial, "%" PRIu32, st->serial);
    struct txn_offset_commit_partition partition = {
        .partition_index = worker->number,
        .committed_offset = worker->w->history.attempts[st->serial].inputs_end,
        .committed_leader_epoch = -1,
        .committed_metadata = slice_of_text(serial),
    };
    struct txn_offset_commit_topic topic = { .name = slice_of_text(worker->w->input_topic),
                                             .partitions = { .at = &partition, .n = 1 } };
    struct txn_offset_commit_request q;
    txn_offset_commit_request_init(&q);
    q.transactional_id = id_of(worker);
    q.group_id = slice_of_text(TXN_GROUP);
    q.producer_id = st->producer_id;
    q.producer_epoch = st->epoch;
    q.topics = (struct txn_offset_commit_topic_array){ .at = &topic, .n = 1 };
    txn_offset_commit_request_encode(out, version, &q);
}

ENCODER(encode_end)
{
    struct end_txn_request q = { .transactional_id = id_of(worker),
                                 .producer_id = st->producer_id,
                                 .producer_epoch = st->epoch,
                                 .committed = st->is_commit };
    end_txn_request_encode(out, version, &q);
}

/* ---- responses ---- */

#define DECODER(name)                                                                              \
    static struct response name(struct reader *body, int16_t version, struct arena *arena)

DECODER(decode_find)
{
    struct find_coordinator_response a;
    find_coordinator_response_decode(body, version, arena, &a);
    return (struct response){ .error = a.error_code };
}

DECODER(decode_init)
{
    struct init_producer_id_response a;
    init_producer_id_response_decode(body, version, arena, &a);
    return (struct response){ a.error_code, a.producer_id, a.producer_epoch, 0, TXN_NONE };
}

DECODER(decode_fetch_position)
{
    struct offset_fetch_response a;
    char serial[16] = "";
    offset_fetch_response_decode(body, version, arena, &a);
    if (a.error_code != KAFKA_NONE) return (struct response){ .error = a.error_code };
    const struct offset_fetch_partition_result *p = a.topics.at->partitions.at;
    if (p->metadata.n > 0) slice_to_text(p->metadata, serial, sizeof serial);
    return (struct response){ .error = p->error_code,
                              .offset = p->committed_offset,
                              .serial = (uint32_t)strtoul(serial, NULL, 10) };
}

DECODER(decode_add_partition)
{
    struct add_partitions_to_txn_response a;
    add_partitions_to_txn_response_decode(body, version, arena, &a);
    return (struct response){ .error = a.topics.at->partitions.at->error_code };
}

DECODER(decode_produce)
{
    struct produce_response a;
    produce_response_decode(body, version, arena, &a);
    const struct produce_partition_result *p = a.topics.at->partitions.at;
    return (struct response){ .error = p->error_code, .offset = p->base_offset };
}

DECODER(decode_add_offsets)
{
    struct add_offsets_to_txn_response a;
    add_offsets_to_txn_response_decode(body, version, arena, &a);
    return (struct response){ .error = a.error_code };
}

DECODER(decode_commit_offsets)
{
    struct txn_offset_commit_response a;
    txn_offset_commit_response_decode(body, version, arena, &a);
    return (struct response){ .error = a.topics.at->partitions.at->error_code };
}

DECODER(decode_end)
{
    struct end_txn_response a;
    end_txn_response_decode(body, version, arena, &a);
    return (struct response){ a.error_code, a.producer_id, a.producer_epoch, 0, TXN_NONE };
}

static const struct step_row {
    int16_t key, classic_version, kip890_version;
    int destination; /* -1: the record's output */
    void (*encode)(const struct txn_worker *worker, const struct session_state *st, int16_t version,
                   struct writer *out);
    struct response (*decode)(struct reader *body, int16_t version, struct arena *arena);
} steps[STEPS] = {
    { API_FIND_COORDINATOR, 3, 3, TO_TXN_COORDINATOR, encode_find, decode_find },
    { API_FIND_COORDINATOR, 3, 3, TO_GROUP_COORDINATOR, encode_find, decode_find },
    { API_INIT_PRODUCER_ID, 4, 5, TO_TXN_COORDINATOR, encode_init, decode_init },
    { API_OFFSET_FETCH, 7, 7, TO_GROUP_COORDINATOR, encode_fetch_position, decode_fetch_position },
    { API_ADD_PARTITIONS_TO_TXN, 3, 3, TO_TXN_COORDINATOR, encode_add_partition,
      decode_add_partition },
    { API_PRODUCE, 10, 12, -1, encode_produce, decode_produce },
    { API_ADD_OFFSETS_TO_TXN, 3, 3, TO_TXN_COORDINATOR, encode_add_offsets, decode_add_offsets },
    { API_TXN_OFFSET_COMMIT, 3, 5, TO_GROUP_COORDINATOR, encode_commit_offsets,
      decode_commit_offsets },
    { API_END_TXN, 3, 5, TO_TXN_COORDINATOR, encode_end, decode_end },
};

static size_t *broker_of_step(struct session *s)
{
    int destination = steps[s->state.step].destination;
    return &s->brokers[destination < 0 ? s->state.output : destination];
}

static void send_step(const struct txn_worker *worker, const struct session_state *st,
                      struct kafka *k, size_t broker, struct kafka_request *r,
                      void (*cb)(struct kafka_request *r, enum status result, struct reader *body))
{
    const struct step_row *row = &steps[st->step];
    int16_t version = (int16_t)(is_classic(worker) ? row->classic_version : row->kip890_version);
    struct writer out;
    kafka_begin_as(k, r, broker, row->key, version, &out);
    row->encode(worker, st, version, &out);
    kafka_send(r, &out, ANSWER_MS, cb);
}

/* ---- delayed duplicates ---- */

/* The classic protocol cannot tell which transaction these belong to (KAFKA-17754). */
static bool is_unsafe_if_late(const struct txn_worker *worker, enum step step)
{
    return is_classic(worker) && (step == COMMIT_OFFSETS || step == END);
}

static void on_late_response(struct kafka_request *r, enum status result, struct reader *body)
{
    CONTAINER_OF(r, struct txn_worker, late_request)->w->tally.repeated_requests +=
        result == STATUS_OK;
}

static void on_late(struct env_timer *t)
{
    struct txn_worker *worker = CONTAINER_OF(t, struct txn_worker, late_timer);
    send_step(worker, &worker->late, worker->w->late_client, worker->late_broker,
              &worker->late_request, on_late_response);
}

static void maybe_repeat_later(struct session *s)
{
    struct txn_worker *worker = s->worker;
    struct txn_workload *w = worker->w;
    if (s->state.step < ADD_PARTITION || is_unsafe_if_late(worker, s->state.step) ||
        worker->late_request.is_running || env_timer_is_running(&worker->late_timer) ||
        !txn_chance(w, REPEAT_PERCENT))
        return;
    worker->late = s->state;
    worker->late_broker = *broker_of_step(s);
    uint64_t delay_ms = sim_random(w->sim, 1 + sim_random(w->sim, LATE_MS));
    env_timer_start(w->late_client->env, &worker->late_timer, delay_ms, on_late);
}

/* ---- the loop ---- */

static void next_record(struct session *s)
{
    struct session_state *st = &s->state;
    bool must_enrol = is_classic(s->worker);
    if (st->record == st->records_n) {
        st->step = must_enrol ? ADD_OFFSETS : COMMIT_OFFSETS;
        return;
    }
    st->output = (int)sim_random(s->worker->w->sim, TXN_OUTPUTS);
    st->step = must_enrol && !st->is_enrolled[st->output] ? ADD_PARTITION : PRODUCE;
}

static void begin_transaction(struct session *s)
{
    struct session_state *st = &s->state;
    struct txn_workload *w = s->worker->w;
    st->serial = txn_history_begin(w, s->worker->number, st->epoch, st->position);
    st->record = 0;
    st->records_n = 1 + (uint32_t)sim_random(w->sim, TXN_RECORDS_MAX);
    st->is_commit = !txn_chance(w, ABORT_PERCENT);
    memset(st->is_enrolled, 0, sizeof st->is_enrolled);
    next_record(s);
}

static void take_identity(struct session *s, const struct response *r)
{
    int64_t *known = &s->worker->w->producer_ids[s->worker->number];
    if ((*known >= 0 && *known != r->producer_id) || r->epoch <= s->state.epoch)
        TXN_FAIL(s->worker->w, "T6: %s got producer id %" PRId64 " and epoch %d after epoch %d",
                 txn_worker_id(s->worker->number), r->producer_id, r->epoch, s->state.epoch);
    *known = s->state.producer_id = r->producer_id;
    s->state.epoch = r->epoch;
    s->state.has_doubt = false;
    memset(s->state.sequences, 0, sizeof s->state.sequences);
}

static void take_position(struct session *s, const struct response *r)
{
    struct txn_workload *w = s->worker->w;
    if (r->serial != TXN_NONE)
        txn_history_decide(w, r->serial, FATE_COMMITTED, "OffsetFetch returned its offset");
    /* Once another worker has committed, a partition without a commit can start at its log start. */
    if (r->serial == TXN_NONE ? r->offset != -1 && r->offset != 0
                              : r->offset != w->history.attempts[r->serial].inputs_end)
        TXN_FAIL(w, "T8: transaction %" PRIu32 " did not commit offset %" PRId64, r->serial,
                 r->offset);
    s->state.position = r->serial;
    if (!s->worker->is_finishing) {
        begin_transaction(s);
        return;
    }
    txn_history_close(w, s->worker->number, r->serial);
    s->is_active = false;
}

static void end_transaction(struct session *s, const struct response *r)
{
    struct session_state *st = &s->state;
    txn_history_decide(s->worker->w, st->serial, st->is_commit ? FATE_COMMITTED : FATE_ABORTED,
                       st->is_commit ? "EndTxn committed it" : "EndTxn aborted it");
    if (st->is_commit) st->position = st->serial;
    s->worker->commits += st->is_commit;
    if (!is_classic(s->worker)) take_identity(s, r);
    if (st->has_doubt)
        st->step = INIT; /* a new epoch fences the request that may still arrive */
    else if (txn_chance(s->worker->w, 10))
        st->step = FETCH_POSITION; /* as after a rebalance, while the markers may be on their way */
    else
        begin_transaction(s);
}

static void advance(struct session *s, const struct response *r)
{
    struct session_state *st = &s->state;
    struct txn_workload *w = s->worker->w;
    switch (st->step) {
    case INIT:
        take_identity(s, r);
        txn_history_initialized(w, s->worker->number, r->epoch);
        st->step = FETCH_POSITION;
        return;
    case FETCH_POSITION: take_position(s, r); return;
    case PRODUCE:
        txn_history_acknowledged(w, (struct txn_record_id){ st->serial, st->record++ }, st->output,
                                 r->offset);
        st->sequences[st->output]++;
        st->is_enrolled[st->output] = true;
        next_record(s);
        return;
    case END: end_transaction(s, r); return;
    default: st->step++; return;
    }
}

/* ---- failures ---- */

static struct session *other_session(struct session *s)
{
    return &s->worker->sessions[s == s->worker->sessions];
}

static void session_end(struct session *s)
{
    s->is_active = false;
    if (!other_session(s)->is_active) session_start(s);
}

static bool is_retriable(int16_t error)
{
    return kafka_may_repeat_at_coordinator(error) || error == KAFKA_UNSTABLE_OFFSET_COMMIT;
}

/* A passing fault must never cause an error that ends a transaction or a producer. */
static void expect_fenced(struct session *s, int16_t error)
{
    struct txn_workload *w = s->worker->w;
    const struct transaction_value *now = txn_inspector_view(w->inspector, s->worker->number).state;
    bool is_fencing = error == KAFKA_INVALID_PRODUCER_EPOCH || error == KAFKA_PRODUCER_FENCED ||
                      error == KAFKA_INVALID_TXN_STATE || error == KAFKA_TRANSACTION_ABORTABLE;
    if (!is_fencing || s->state.epoch < 0 || (now != NULL && now->producer_epoch <= s->state.epoch))
        TXN_FAIL(w, "%s got error %d for API %d in epoch %d, and is not fenced",
                 txn_worker_id(s->worker->number), error, steps[s->state.step].key, s->state.epoch);
    w->tally.fenced_sessions++;
}

static bool is_unlucky(struct session *s)
{
    return !s->worker->is_finishing && sim_random(s->worker->w->sim, MISHAP_ONE_IN) == 0;
}

static uint64_t pause_ms(struct session *s)
{
    struct sim *sim = s->worker->w->sim;
    if (is_unlucky(s) && !other_session(s)->is_active) session_start(other_session(s));
    if (is_unlucky(s)) return sim_random(sim, HANG_MS);
    return s->state.step >= PRODUCE ? sim_random(sim, 30) : 0;
}

static void on_response(struct kafka_request *request, enum status result, struct reader *body)
{
    struct session *s = CONTAINER_OF(request, struct session, request);
    struct response r = { .error = KAFKA_REQUEST_TIMED_OUT };
    if (!s->is_active) return;
    if (result == STATUS_OK) {
        struct arena arena;
        arena_init(&arena, KIB(64));
        r = steps[s->state.step].decode(body, request->version, &arena);
        if (reader_done(body) != STATUS_OK) TXN_FAIL(s->worker->w, "a response does not decode");
        arena_close(&arena);
    } else {
        s->state.has_doubt |= is_unsafe_if_late(s->worker, s->state.step);
    }
    bool is_fenced = r.error != KAFKA_NONE && !is_retriable(r.error);
    if (is_fenced) expect_fenced(s, r.error);
    if (is_fenced || is_unlucky(s)) { /* the application crashes before it sees the response */
        session_end(s);
        return;
    }
    if (r.error == KAFKA_NONE)
        advance(s, &r);
    else if (r.error != KAFKA_CONCURRENT_TRANSACTIONS && r.error != KAFKA_UNSTABLE_OFFSET_COMMIT)
        *broker_of_step(s) = (*broker_of_step(s) + 1) % s->k->brokers_n;
    if (s->is_active)
        env_timer_start(s->k->env, &s->timer, r.error == KAFKA_NONE ? pause_ms(s) : RETRY_MS,
                        on_send);
}

static void on_reset(struct env_timer *t)
{
    struct session *s = CONTAINER_OF(t, struct session, timer);
    sim_reset_streams(s->k->process,
                      flotilla_process(s->worker->w->f, BROKER((int)s->request.at + 1)));
}

static void on_send(struct env_timer *t)
{
    struct session *s = CONTAINER_OF(t, struct session, timer);
    struct txn_workload *w = s->worker->w;
    if (s->state.step == END && s->state.is_commit)
        w->history.attempts[s->state.serial].is_commit_sent = true;
    maybe_repeat_later(s);
    send_step(s->worker, &s->state, s->k, *broker_of_step(s), &s->request, on_response);
    if (is_unlucky(s)) env_timer_start(s->k->env, &s->timer, 1, on_reset);
}

/* ---- life cycle ---- */

static void session_start(struct session *s)
{
    s->is_active = true;
    s->state =
        (struct session_state){ .step = FIND_TXN_COORDINATOR, .producer_id = -1, .epoch = -1 };
    env_timer_start(s->k->env, &s->timer, 1 + sim_random(s->worker->w->sim, 50), on_send);
}

struct txn_worker *txn_worker_new(struct txn_workload *w, int number)
{
    struct txn_worker *worker = calloc(1, sizeof *worker);
    ASSERT(worker != NULL);
    worker->w = w;
    worker->number = number;
    for (int i = 0; i < SESSIONS; i++) {
        char host[32];
        snprintf(host, sizeof host, "worker%d-%d", number, i);
        worker->sessions[i] = (struct session){ .worker = worker, .k = txn_client_new(w, host) };
    }
    session_start(&worker->sessions[0]);
    return worker;
}

void txn_worker_stop(struct txn_worker *worker)
{
    env_timer_stop(worker->w->late_client->env, &worker->late_timer);
    for (struct session *s = worker->sessions; s < worker->sessions + SESSIONS; s++) {
        s->is_active = false;
        env_timer_stop(s->k->env, &s->timer);
    }
}

void txn_worker_finish(struct txn_worker *worker)
{
    ASSERT(txn_worker_is_idle(worker));
    worker->is_finishing = true;
    session_start(&worker->sessions[0]);
}

bool txn_worker_is_idle(const struct txn_worker *worker)
{
    for (const struct session *s = worker->sessions; s < worker->sessions + SESSIONS; s++)
        if (s->is_active || s->request.is_running) return false;
    return !worker->late_request.is_running;
}

uint64_t txn_worker_commits(const struct txn_worker *worker)
{
    return worker->commits;
}

void txn_worker_free(struct txn_worker *worker)
{
    ASSERT(txn_worker_is_idle(worker));
    for (int i = 0; i < SESSIONS; i++) kafka_free(worker->sessions[i].k);
    free(worker);
}
