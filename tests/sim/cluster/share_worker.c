/* A member of a share group that works on one partition, with one request at a time.
 *
 * It fetches a few records, decides on each, and acknowledges them with its next request. At random
 * it also renews its locks, outlasts them, closes its session or drops its connection. After any
 * failure it starts again under a new member id, so it never holds a record that it has not seen. */
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>

#include "proto/gen/api.h"
#include "proto/gen/share_acknowledge.h"
#include "proto/record.h"
#include "tests/sim/cluster/share_workload_private.h"

enum { VERSION = 2, HELD_MAX = 64, ANSWER_MS = 2000, POISON_EVERY = 23 };
/* In a queue, the first attempt at some jobs is renewed while many later ones finish. */
enum { SLOW_EVERY = 61, SLOW_MS = 6000 };

struct share_worker {
    struct share_queue *queue;
    struct kafka *k;
    char host[32], member_id[48];
    unsigned sessions;
    int broker;
    int32_t epoch;
    struct share_held held[HELD_MAX];
    size_t held_n;
    bool is_renewing, is_stopping;
    uint64_t slow_until_ms;
    struct share_exchange exchange;
    struct kafka_request request;
    struct env_timer timer;
};

static void on_step(struct env_timer *t);

static struct share_workload *workload_of(const struct share_worker *m)
{
    return m->queue->workload;
}

static uint64_t dice(const struct share_worker *m, uint64_t below)
{
    return sim_random(workload_of(m)->sim, below);
}

static bool misbehaves(const struct share_worker *m, unsigned percent)
{
    return !workload_of(m)->is_ending && dice(m, 100) < percent;
}

static bool is_slow(const struct share_worker *m)
{
    return !workload_of(m)->is_ending && sim_now_ms(workload_of(m)->sim) < m->slow_until_ms;
}

static void step_after(struct share_worker *m, uint64_t delay_ms)
{
    if (!m->is_stopping) env_timer_start(m->k->env, &m->timer, delay_ms, on_step);
}

/* Dropping the connection ends the old session at the broker. */
static void start_over(struct share_worker *m, int32_t leader_id)
{
    int brokers = flotilla_brokers(workload_of(m)->f);
    if (m->broker != 0) link_cut(m->k->brokers[m->broker - 1].link);
    m->broker =
        leader_id >= 1 && leader_id <= brokers ? leader_id : 1 + (int)dice(m, (uint64_t)brokers);
    m->epoch = 0;
    m->held_n = 0;
    snprintf(m->member_id, sizeof m->member_id, "%s/%u", m->host, ++m->sessions);
    step_after(m, 10 + dice(m, 60));
}

/* ---- responses ---- */

static enum share_ack_type decide(const struct share_worker *m, int64_t offset)
{
    if (offset % POISON_EVERY == POISON_EVERY - 1 || misbehaves(m, 15)) return SHARE_ACK_RELEASE;
    if (m->queue->avoids_rejections) return SHARE_ACK_ACCEPT; /* a rejection would discard it */
    return misbehaves(m, 6) ? SHARE_ACK_REJECT : SHARE_ACK_ACCEPT;
}

static bool has_record(struct slice batches, int64_t offset)
{
    struct record_batch b;
    char text[48];
    for (; record_batch_view(batches, &b) == STATUS_OK && record_batch_crc_holds(&b);
         batches = slice_of(batches.at + b.bytes.n, batches.n - b.bytes.n)) {
        struct record_iterator it;
        record_iterator_init(&it, &b, b.records);
        for (struct record r; record_next(&it, &r);) {
            slice_to_text(r.value, text, sizeof text);
            if (r.offset == offset) return share_number_of_value(text) == offset;
        }
    }
    return false;
}

static void take_records(struct share_worker *m, const struct share_fetch_partition_result *p)
{
    for (uint32_t i = 0; i < p->acquired.n; i++) {
        const struct share_fetch_acquired *range = &p->acquired.at[i];
        for (int64_t offset = range->first_offset; offset <= range->last_offset; offset++) {
            if (m->held_n == HELD_MAX || !has_record(records_piece(&p->records).slice, offset))
                SHARE_FAIL(workload_of(m),
                           "ShareFetch acquires offset %" PRId64 " without its record", offset);
            m->held[m->held_n] = (struct share_held){ .offset = offset,
                                                      .count = range->delivery_count,
                                                      .decision = decide(m, offset) };
            share_history_delivered(m->queue, &m->exchange, &m->held[m->held_n++]);
            if (m->queue->keeps_jobs && offset % SLOW_EVERY == 5 && range->delivery_count == 1)
                m->slow_until_ms = sim_now_ms(workload_of(m)->sim) + SLOW_MS;
        }
    }
}

static void take_ack_result(struct share_worker *m, int16_t error)
{
    for (size_t i = 0; error == KAFKA_NONE && !m->is_renewing && i < m->held_n; i++)
        share_history_acknowledged(m->queue, &m->exchange, &m->held[i]);
    if (error != KAFKA_NONE || !m->is_renewing) m->held_n = 0;
}

/* Returns whether the session goes on. */
static bool accept_error(struct share_worker *m, int16_t error, int32_t leader_id)
{
    if (error == KAFKA_NONE || error == KAFKA_INVALID_RECORD_STATE) return true;
    if (error != KAFKA_SHARE_SESSION_NOT_FOUND && !kafka_may_repeat(error))
        SHARE_FAIL(workload_of(m), "a share request fails with error %d", error);
    start_over(m, leader_id);
    return false;
}

static bool end_exchange(struct share_worker *m, enum status result)
{
    m->exchange.after = share_view_of(m->queue, m->broker);
    if (m->exchange.after.partition != NULL)
        share_queue_note_log_start(m->queue, m->exchange.after.partition);
    m->epoch++;
    if (result != STATUS_OK) start_over(m, -1);
    return result == STATUS_OK;
}

static void work(struct share_worker *m)
{
    bool hangs = m->held_n > 0 && misbehaves(m, 2);
    step_after(m, hangs ? SHARE_LOCK_MS + dice(m, 600) : dice(m, 30));
}

static void on_fetched(struct kafka_request *r, enum status result, struct reader *body)
{
    struct share_worker *m = CONTAINER_OF(r, struct share_worker, request);
    if (!end_exchange(m, result)) return;
    struct arena arena;
    struct share_fetch_response a;
    arena_init(&arena, MIB(1));
    share_fetch_response_decode(body, VERSION, &arena, &a);
    if (reader_done(body) != STATUS_OK || (a.error_code == KAFKA_NONE && a.topics.n != 1))
        SHARE_FAIL(workload_of(m), "ShareFetch does not decode");
    if (accept_error(m, a.error_code, -1)) {
        const struct share_fetch_partition_result *p = a.topics.at->partitions.at;
        take_ack_result(m, p->acknowledge_error_code);
        take_records(m, p);
        if (accept_error(m, p->error_code, p->current_leader.leader_id)) work(m);
    }
    arena_close(&arena);
}

static void on_acknowledged(struct kafka_request *r, enum status result, struct reader *body)
{
    struct share_worker *m = CONTAINER_OF(r, struct share_worker, request);
    bool is_closing = m->epoch == SHARE_EPOCH_CLOSE;
    if (!end_exchange(m, result)) return;
    struct arena arena;
    struct share_acknowledge_response a;
    arena_init(&arena, MIB(1));
    share_acknowledge_response_decode(body, VERSION, &arena, &a);
    if (reader_done(body) != STATUS_OK)
        SHARE_FAIL(workload_of(m), "ShareAcknowledge does not decode");
    if (is_closing) {
        start_over(m, m->broker);
    } else if (accept_error(m, a.error_code, -1)) {
        const struct share_acknowledge_partition_result *p = a.topics.at->partitions.at;
        take_ack_result(m, p->error_code);
        if (accept_error(m, p->error_code, p->current_leader.leader_id))
            step_after(m, m->is_renewing ? dice(m, SHARE_LOCK_MS / (is_slow(m) ? 2 : 1)) : 0);
    }
    arena_close(&arena);
}

/* ---- requests ---- */

static void begin_exchange(struct share_worker *m, int16_t key, struct writer *w)
{
    m->exchange = (struct share_exchange){ .sent_ms = sim_now_ms(workload_of(m)->sim),
                                           .before = share_view_of(m->queue, m->broker) };
    for (size_t i = 0; !m->is_renewing && i < m->held_n; i++)
        share_history_sending(m->queue, &m->exchange.before, &m->held[i]);
    kafka_begin_as(m->k, &m->request, (size_t)m->broker - 1, key, VERSION, w);
}

static void send_fetch(struct share_worker *m)
{
    int8_t types[HELD_MAX];
    struct share_fetch_acknowledgement acks[HELD_MAX];
    for (size_t i = 0; i < m->held_n; i++) {
        types[i] = (int8_t)m->held[i].decision;
        acks[i] = (struct share_fetch_acknowledgement){ m->held[i].offset,
                                                        m->held[i].offset,
                                                        { .at = &types[i], .n = 1 } };
    }
    struct share_fetch_partition partition = { .acknowledgements = { .at = acks,
                                                                     .n = (uint32_t)m->held_n } };
    struct share_fetch_topic topic = { m->queue->topic_id, { .at = &partition, .n = 1 } };
    struct share_fetch_request q = {
        .group_id = slice_of_text(m->queue->group),
        .member_id = slice_of_text(m->member_id),
        .session_epoch = m->epoch,
        .max_wait_ms = 300,
        .max_bytes = 1 << (6 + dice(m, 10)),
        .max_records = 1 + (int32_t)dice(m, 12),
        .acquire_mode = (int8_t)dice(m, 2),
        .topics = { .at = &topic, .n = 1 },
    };
    struct writer w;
    begin_exchange(m, API_SHARE_FETCH, &w);
    share_fetch_request_encode(&w, VERSION, &q);
    kafka_send(&m->request, &w, ANSWER_MS, on_fetched);
}

static void send_acknowledge(struct share_worker *m)
{
    int8_t types[HELD_MAX];
    struct share_acknowledge_acknowledgement acks[HELD_MAX];
    uint32_t n = 0;
    for (size_t i = 0; i < m->held_n; i++) {
        int64_t offset = m->held[i].offset;
        types[i] = (int8_t)(m->is_renewing ? SHARE_ACK_RENEW : m->held[i].decision);
        if (n == 0 || acks[n - 1].last_offset + 1 != offset)
            acks[n++] = (struct share_acknowledge_acknowledgement){ .first_offset = offset,
                                                                    .types.at = &types[i] };
        acks[n - 1].last_offset = offset;
        acks[n - 1].types.n++;
    }
    struct share_acknowledge_partition partition = { .acknowledgements = { .at = acks, .n = n } };
    struct share_acknowledge_topic topic = { m->queue->topic_id, { .at = &partition, .n = 1 } };
    struct share_acknowledge_request q = {
        .group_id = slice_of_text(m->queue->group),
        .member_id = slice_of_text(m->member_id),
        .session_epoch = m->epoch,
        .is_renew_ack = m->is_renewing,
        .topics = { .at = &topic, .n = 1 },
    };
    struct writer w;
    begin_exchange(m, API_SHARE_ACKNOWLEDGE, &w);
    share_acknowledge_request_encode(&w, VERSION, &q);
    kafka_send(&m->request, &w, ANSWER_MS, on_acknowledged);
}

static void close_session(struct share_worker *m)
{
    for (size_t i = 0; i < m->held_n; i++) share_history_closing(m->queue, &m->held[i]);
    m->held_n = 0;
    m->epoch = SHARE_EPOCH_CLOSE;
    send_acknowledge(m);
}

static void on_step(struct env_timer *t)
{
    struct share_worker *m = CONTAINER_OF(t, struct share_worker, timer);
    if (m->held_n == 0) m->slow_until_ms = 0;
    m->is_renewing = m->held_n > 0 && (is_slow(m) || misbehaves(m, 3));
    if (m->held_n == 0) {
        send_fetch(m);
    } else if (m->is_renewing || dice(m, 3) == 0) {
        send_acknowledge(m);
    } else if (misbehaves(m, 3)) {
        close_session(m);
    } else if (misbehaves(m, 3)) {
        start_over(m, m->broker);
    } else {
        send_fetch(m);
    }
}

struct share_worker *share_worker_new(struct share_queue *q, const char *host)
{
    struct share_worker *m = calloc(1, sizeof *m);
    ASSERT(m != NULL);
    m->queue = q;
    snprintf(m->host, sizeof m->host, "%s", host);
    m->k = share_client_new(q->workload, m->host);
    start_over(m, -1);
    return m;
}

void share_worker_free(struct share_worker *worker)
{
    worker->is_stopping = true;
    env_timer_stop(worker->k->env, &worker->timer);
    while (worker->request.is_running) sim_run_for(worker->k->sim, 10);
    kafka_free(worker->k);
    free(worker);
}
