/* A read_committed consumer of one output partition. It changes replicas and fetch sizes at random,
 * and sometimes goes back, so that it also reads old index entries and compacted segments. */
#include <inttypes.h>
#include <stdlib.h>

#include "common/base/assert.h"
#include "proto/gen/api.h"
#include "proto/gen/fetch.h"
#include "proto/kafka_error.h"
#include "proto/record.h"
#include "tests/lib/c/read_committed.h"
#include "tests/sim/cluster/txn_workload_private.h"

enum { FETCH_VERSION = 12, ANY_REPLICA = -2, WAIT_MS = 30, PAUSE_MS = 40, ANSWER_MS = 1000 };

enum reader_phase { FOLLOWING, LAST_PASS_DUE, LAST_PASS, FINISHED };

struct txn_reader {
    struct txn_workload *w;
    int output;
    enum reader_phase phase;
    int64_t offset;
    size_t broker;
    struct kafka_request request;
    struct env_timer timer;
};

static void on_fetch(struct env_timer *t);

static void take_records(struct txn_reader *r, const struct record_batch *b)
{
    struct record_iterator it;
    struct record record;
    record_iterator_init(&it, b, b->records);
    while (record_next(&it, &record)) {
        char text[32], *rest;
        slice_to_text(record.value, text, sizeof text);
        struct txn_record_id id = { .serial = (uint32_t)strtoul(text, &rest, 10) };
        id.number = (uint32_t)strtoul(rest, NULL, 10);
        txn_history_skipped(r->w, r->output, r->offset, record.offset);
        txn_history_delivered(r->w, id, r->output, record.offset);
        r->offset = record.offset + 1;
    }
}

static void take_batch(struct txn_reader *r, const struct record_batch *b,
                       const struct fetch_partition_result *p, struct listed_abort *aborts)
{
    struct txn_marker marker;
    int64_t end = record_batch_offset_end(b);
    if (!record_batch_crc_holds(b) || end <= r->offset || end > p->last_stable_offset)
        TXN_FAIL(r->w,
                 "T2: a fetch at %" PRId64 " returns a batch that ends at %" PRId64
                 " with last stable offset %" PRId64,
                 r->offset, end, p->last_stable_offset);
    bool is_marker = record_batch_is_marker(b) && b->base_offset >= r->offset; /* no gap batch */
    if (is_marker && txn_marker_parse(b, &marker) != STATUS_OK)
        TXN_FAIL(r->w, "T2: the control batch at %" PRId64 " is no marker", b->base_offset);
    if (is_marker) txn_history_marker(r->w, r->output, &marker, b->base_offset);
    if (read_committed_delivers(aborts, p->aborted_transactions.n, b)) take_records(r, b);
    txn_history_skipped(r->w, r->output, r->offset, end);
    r->offset = end;
}

static void take_partition(struct txn_reader *r, const struct fetch_partition_result *p,
                           struct arena *arena)
{
    if (p->last_stable_offset > p->high_watermark || p->last_stable_offset < p->log_start_offset)
        TXN_FAIL(r->w, "T3: Fetch reports the last stable offset %" PRId64, p->last_stable_offset);
    struct listed_abort *aborts = arena_array(arena, p->aborted_transactions.n + 1, sizeof *aborts);
    ASSERT(aborts != NULL);
    for (uint32_t i = 0; i < p->aborted_transactions.n; i++)
        aborts[i] = (struct listed_abort){ p->aborted_transactions.at[i].producer_id,
                                           p->aborted_transactions.at[i].first_offset, false };
    struct record_batch b;
    for (struct slice rest = records_piece(&p->records).slice; rest.n > 0;
         rest = slice_of(rest.at + b.bytes.n, rest.n - b.bytes.n)) {
        if (record_batch_view(rest, &b) != STATUS_OK) TXN_FAIL(r->w, "a batch does not decode");
        take_batch(r, &b, p, aborts);
    }
    if (r->offset < p->last_stable_offset || r->phase != FOLLOWING || !txn_chance(r->w, 4)) return;
    r->offset = p->log_start_offset +
                (int64_t)sim_random(r->w->sim, (uint64_t)(r->offset - p->log_start_offset) + 1);
}

static int16_t take_response(struct txn_reader *r, struct reader *body)
{
    struct fetch_response a;
    struct arena arena;
    arena_init(&arena, MIB(1));
    fetch_response_decode(body, FETCH_VERSION, &arena, &a);
    if (reader_done(body) != STATUS_OK || a.topics.n != 1) TXN_FAIL(r->w, "Fetch does not decode");
    int16_t error = a.topics.at->partitions.at->error_code;
    if (error == KAFKA_NONE) take_partition(r, a.topics.at->partitions.at, &arena);
    arena_close(&arena);
    return error;
}

static void on_response(struct kafka_request *request, enum status result, struct reader *body)
{
    struct txn_reader *r = CONTAINER_OF(request, struct txn_reader, request);
    struct txn_workload *w = r->w;
    int16_t error =
        (int16_t)(result == STATUS_OK ? take_response(r, body) : KAFKA_REQUEST_TIMED_OUT);
    if (error != KAFKA_NONE && error != KAFKA_OFFSET_OUT_OF_RANGE && !kafka_may_repeat(error))
        TXN_FAIL(w, "a read_committed Fetch fails with error %d", error);
    if (error != KAFKA_NONE || txn_chance(w, 20))
        r->broker = (size_t)sim_random(w->sim, w->readers_client->brokers_n);
    if (r->phase == LAST_PASS_DUE) {
        r->phase = LAST_PASS;
        r->offset = 0;
    }
    int64_t log_start = txn_inspector_log_start(w->inspector, r->output);
    if (error == KAFKA_OFFSET_OUT_OF_RANGE && r->offset < log_start) r->offset = log_start;
    if (r->phase == LAST_PASS && r->offset >= w->history.acknowledged_end[r->output])
        r->phase = FINISHED;
    else
        env_timer_start(w->readers_client->env, &r->timer,
                        r->phase == FOLLOWING ? sim_random(w->sim, PAUSE_MS) : 0, on_fetch);
}

static void on_fetch(struct env_timer *t)
{
    struct txn_reader *r = CONTAINER_OF(t, struct txn_reader, timer);
    struct fetch_partition partition;
    fetch_partition_init(&partition);
    partition.index = txn_output_partition(r->output);
    partition.fetch_offset = r->offset;
    partition.max_bytes = 1 << (5 + sim_random(r->w->sim, 11));
    struct fetch_topic topic = { .name = slice_of_text(txn_output_topic(r->output)),
                                 .partitions = { .at = &partition, .n = 1 } };
    struct fetch_request q;
    fetch_request_init(&q);
    q.replica_id = ANY_REPLICA;
    q.max_wait_ms = WAIT_MS;
    q.min_bytes = r->offset % 2 == 0 ? 1 : 300;
    q.isolation_level = 1;
    q.topics = (struct fetch_topic_array){ .at = &topic, .n = 1 };
    struct writer out;
    kafka_begin_as(r->w->readers_client, &r->request, r->broker, API_FETCH, FETCH_VERSION, &out);
    fetch_request_encode(&out, FETCH_VERSION, &q);
    kafka_send(&r->request, &out, ANSWER_MS, on_response);
}

struct txn_reader *txn_reader_new(struct txn_workload *w, int output)
{
    struct txn_reader *r = calloc(1, sizeof *r);
    ASSERT(r != NULL);
    r->w = w;
    r->output = output;
    env_timer_start(w->readers_client->env, &r->timer, 0, on_fetch);
    return r;
}

void txn_reader_finish(struct txn_reader *r)
{
    r->phase = LAST_PASS_DUE;
}

bool txn_reader_is_finished(const struct txn_reader *r)
{
    return r->phase == FINISHED;
}

void txn_reader_free(struct txn_reader *r)
{
    ASSERT(r->phase == FINISHED);
    free(r);
}
