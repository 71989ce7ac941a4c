/* Drives one transactional id through the decisions of transaction.c. A driver exists while the id
 * has requests, a write or an active transaction, and for a while after a commit or abort.
 *
 * 1. Requests wait in the order of their arrival. At the end of a loop iteration the driver decides
 *    as many of them as it can, each on the state that the one before it left.
 * 2. If the state has changed, the driver writes the last state as one record, and answers those
 *    requests when the record is applied. It decides nothing meanwhile. If the state has not changed,
 *    it answers them after a leadership check.
 * 3. While the committed state is Ongoing, a timer runs. While it is PrepareCommit or PrepareAbort,
 *    markers are sent. The end of either is decided before any request in step 1. The completion of
 *    one transaction and the beginning of the next therefore take one write.
 *
 * If a write fails, its requests get the error, and a timeout or completion is decided again after a
 * pause. If the leadership ends, all requests get NOT_COORDINATOR, and the next coordinator resumes at
 * step 3. */
#include <stdlib.h>

#include "broker/agent/producer_id_range.h"
#include "broker/coordinator/coordinator_write.h"
#include "broker/transactions/transaction_coordinator_impl.h"
#include "broker/transactions/transaction_markers.h"
#include "common/base/assert.h"

enum {
    /* Clients sleep for 20 ms or more after CONCURRENT_TRANSACTIONS, so requests wait here instead. */
    QUEUE_WAIT_MS = 500,
    WRITE_WAIT_MS = 5000,
    WRITE_RETRY_MS = 100,
    /* How long the connection of the last EndTxn is remembered after the transaction. */
    LINGER_MS = 60000,
    /* Each enrolment copies the list of partitions. More requests wait for the next write. */
    ROUND_ARENA_BYTES = 4 << 20,
    /* More than the tagged fields that ending a transaction adds to its record. */
    ENDING_BYTES = 64,
};

enum markers_state { MARKERS_NONE, MARKERS_SENDING, MARKERS_COMMITTED };

struct transaction_driver {
    struct transaction_coordinator *coordinator;
    struct transaction_shard *shard; /* NULL: it has closed, and only the write is left */
    struct slice id;
    struct list waiting; /* struct transaction_request: not decided yet */
    struct list writing; /* struct transaction_request: decided, and waiting for the write */
    size_t requests_n;   /* in both lists */
    struct env_deferred run;

    struct coordinator_write write;
    bool is_writing;
    size_t growth_bytes; /* its part of shard->growth_bytes */
    struct env_timer retry_timer;

    /* The timeout of an ongoing transaction, or else the end of the driver's linger time. */
    struct env_timer timer;
    int64_t timed_number; /* of the transaction that the timer is for; 0: none */
    bool is_timed_out;

    struct transaction_markers markers;
    enum markers_state markers_state;
    int64_t marked_number; /* of the transaction that markers_state is about */

    struct producer_id_wait id_wait;
    bool is_waiting_for_id;
    int64_t unused_producer_id; /* -1: none */

    uint64_t end_connection;  /* the newest that carried an accepted EndTxn; 0: none is known */
    uint64_t commit_began_us; /* 0: this coordinator has not received the commit */
    UT_hash_handle hh;
};

/* The decisions that one write covers. */
struct round {
    const struct transaction_value
        *value; /* the stored one, `changed`, or NULL for an unknown id */
    struct transaction_value changed;
    struct arena arena;
};

static void on_run(struct env_deferred *deferred);

static struct env *env_of(const struct transaction_driver *d)
{
    return d->coordinator->opts.env;
}

static void schedule(struct transaction_driver *d)
{
    env_defer(env_of(d), &d->run, on_run);
}

static const struct stored_transaction *stored_of(const struct transaction_driver *d)
{
    return transaction_store_find(d->shard->store, d->id);
}

/* ---- requests ---- */

static void request_leave(struct transaction_request *r)
{
    env_timer_stop(r->coordinator->opts.env, &r->deadline);
    list_remove(&r->node);
    if (r->driver != NULL) r->driver->requests_n--;
    r->driver = NULL;
}

static void on_answer(struct env_deferred *deferred)
{
    struct transaction_request *r = CONTAINER_OF(deferred, struct transaction_request, answer);
    r->cb(r);
}

static void request_answer_later(struct transaction_request *r)
{
    request_leave(r);
    env_defer(r->coordinator->opts.env, &r->answer, on_answer);
}

void transaction_request_fail(struct transaction_request *r, enum kafka_error error)
{
    r->result = (struct transaction_result){ .error = error };
    request_answer_later(r);
}

static struct transaction_request *first_request(const struct list *requests)
{
    if (list_is_empty(requests)) return NULL;
    return LIST_ENTRY(requests->next, struct transaction_request, node);
}

static void fail_all(struct list *requests, enum kafka_error error)
{
    for (struct transaction_request *r; (r = first_request(requests)) != NULL;)
        transaction_request_fail(r, error);
}

static void on_waited_too_long(struct env_timer *t)
{
    struct transaction_request *r = CONTAINER_OF(t, struct transaction_request, deadline);
    schedule(r->driver);
    transaction_request_fail(r, KAFKA_CONCURRENT_TRANSACTIONS);
}

static void on_write_too_slow(struct env_timer *t)
{
    transaction_request_fail(CONTAINER_OF(t, struct transaction_request, deadline),
                             KAFKA_COORDINATOR_NOT_AVAILABLE);
}

static void on_confirmed(struct partition_confirm *confirm, enum status result)
{
    struct transaction_request *r = CONTAINER_OF(confirm, struct transaction_request, confirm);
    if (result != STATUS_OK)
        r->result = (struct transaction_result){ .error = KAFKA_NOT_COORDINATOR };
    r->cb(r);
}

/* A deposed coordinator could otherwise fence a producer that its successor has accepted. */
static void confirm_all(struct transaction_driver *d)
{
    for (struct transaction_request *r; (r = first_request(&d->writing)) != NULL;) {
        request_leave(r);
        r->confirm.cb = on_confirmed;
        partition_confirm_start(d->shard->shard.partition, &r->confirm);
    }
}

/* ---- life cycle ---- */

static void on_marked(struct transaction_markers *m);

static struct transaction_driver *driver_of(struct transaction_shard *s, struct slice id)
{
    struct transaction_driver *d;
    HASH_FIND(hh, s->drivers, id.at, id.n, d);
    if (d != NULL) return d;
    d = calloc(1, sizeof *d + id.n);
    ASSERT(d != NULL);
    d->coordinator = s->coordinator;
    d->shard = s;
    d->id = slice_of(memcpy(d + 1, id.at, id.n), id.n);
    d->unused_producer_id = -1;
    d->markers.cb = on_marked;
    d->markers.pending_total = &s->coordinator->markers_pending;
    list_init(&d->waiting);
    list_init(&d->writing);
    HASH_ADD_KEYPTR(hh, s->drivers, d->id.at, d->id.n, d);
    return d;
}

static void driver_close(struct transaction_driver *d)
{
    fail_all(&d->writing, KAFKA_NOT_COORDINATOR);
    fail_all(&d->waiting, KAFKA_NOT_COORDINATOR);
    env_defer_cancel(&d->run);
    env_timer_stop(env_of(d), &d->timer);
    env_timer_stop(env_of(d), &d->retry_timer);
    transaction_markers_cancel(&d->markers);
    if (d->is_waiting_for_id) producer_ids_forget(&d->id_wait);
    HASH_DEL(d->shard->drivers, d);
    d->shard = NULL;
    if (!d->is_writing) free(d);
}

void transaction_drivers_close(struct transaction_shard *s)
{
    while (s->drivers != NULL) driver_close(s->drivers);
}

void transaction_driver_resume(struct transaction_shard *s, struct slice transactional_id)
{
    schedule(driver_of(s, transactional_id));
}

void transaction_driver_submit(struct transaction_shard *s, struct transaction_request *r)
{
    struct transaction_driver *d = driver_of(s, r->transactional_id);
    if (d->requests_n >= LIMIT_TRANSACTION_WAITERS) {
        transaction_request_fail(r, KAFKA_CONCURRENT_TRANSACTIONS);
        return;
    }
    r->driver = d;
    d->requests_n++;
    list_push_back(&d->waiting, &r->node);
    env_timer_start(env_of(d), &r->deadline, QUEUE_WAIT_MS, on_waited_too_long);
    schedule(d);
}

/* ---- timers and markers follow the committed state ---- */

static void on_timer(struct env_timer *t)
{
    struct transaction_driver *d = CONTAINER_OF(t, struct transaction_driver, timer);
    if (d->timed_number != 0)
        d->is_timed_out = true;
    else
        d->end_connection = 0;
    schedule(d);
}

static void follow_timeout(struct transaction_driver *d, const struct transaction_value *v)
{
    int64_t number = v != NULL && v->state == TRANSACTION_ONGOING ? v->number : 0;
    if (number == d->timed_number) return;
    d->timed_number = number;
    d->is_timed_out = false;
    env_timer_stop(env_of(d), &d->timer);
    if (number != 0)
        env_timer_start(env_of(d), &d->timer, transaction_time_left_ms(v, env_wall_ms(env_of(d))),
                        on_timer);
}

static void on_marked(struct transaction_markers *m)
{
    struct transaction_driver *d = CONTAINER_OF(m, struct transaction_driver, markers);
    d->markers_state = MARKERS_COMMITTED;
    if (d->commit_began_us != 0)
        histogram_add(d->coordinator->commit_latency, env_now_us(env_of(d)) - d->commit_began_us);
    d->commit_began_us = 0;
    schedule(d);
}

static void follow_markers(struct transaction_driver *d, const struct transaction_value *v)
{
    int64_t number = v != NULL && transaction_is_prepared(v) ? v->number : 0;
    if (number == d->marked_number) return;
    ASSERT(d->markers_state != MARKERS_SENDING);
    d->marked_number = number;
    d->markers_state = number == 0        ? MARKERS_NONE
                       : v->topics.n == 0 ? MARKERS_COMMITTED
                                          : MARKERS_SENDING;
    if (d->markers_state != MARKERS_SENDING) return;
    struct partition_facts facts;
    partition_facts(d->shard->shard.partition, &facts);
    transaction_markers_start(&d->markers, d->coordinator->opts.channel, v, (int32_t)facts.term);
}

/* ---- writing ---- */

static enum transaction_outcome outcome_of(const struct transaction_value *v)
{
    if (transaction_is_committed(v)) return TRANSACTION_COMMITTED;
    if (v->ended_by == TRANSACTION_ENDED_BY_TIMEOUT) return TRANSACTION_TIMED_OUT;
    return v->ended_by == TRANSACTION_ENDED_BY_INIT ? TRANSACTION_FENCED : TRANSACTION_ABORTED;
}

static void report_write(struct transaction_driver *d)
{
    const struct stored_transaction *t = stored_of(d);
    char id[TRACE_ESCAPED_SIZE];
    if (t == NULL) ++*d->coordinator->ids_expired;
    if (t == NULL || !transaction_is_prepared(&t->value)) return;
    enum transaction_outcome outcome = outcome_of(&t->value);
    ++*d->coordinator->outcomes[outcome];
    if (outcome != TRANSACTION_TIMED_OUT && outcome != TRANSACTION_FENCED) return;
    TRACE_INFO(env_of(d)->trace,
               "transaction aborted by its coordinator transactional_id=%s producer_id=%lld "
               "reason=%s timeout_ms=%d",
               trace_escape(d->id, id), (long long)t->value.producer_id,
               outcome == TRANSACTION_TIMED_OUT ? "timeout" : "fenced", t->value.timeout_ms);
}

static void on_retry(struct env_timer *t)
{
    schedule(CONTAINER_OF(t, struct transaction_driver, retry_timer));
}

static void fail_round(struct transaction_driver *d, enum kafka_error error)
{
    fail_all(&d->writing, error);
    d->commit_began_us = 0;
    env_timer_start(env_of(d), &d->retry_timer, WRITE_RETRY_MS, on_retry);
}

static void on_written(struct coordinator_write *w, enum kafka_error result)
{
    struct transaction_driver *d = CONTAINER_OF(w, struct transaction_driver, write);
    d->is_writing = false;
    if (d->shard == NULL) {
        free(d);
        return;
    }
    d->shard->growth_bytes -= d->growth_bytes;
    d->growth_bytes = 0;
    if (result != KAFKA_NONE) {
        fail_round(d, result == KAFKA_NOT_COORDINATOR ? result : KAFKA_COORDINATOR_NOT_AVAILABLE);
        return;
    }
    report_write(d);
    for (struct transaction_request *r; (r = first_request(&d->writing)) != NULL;)
        request_answer_later(r);
    schedule(d);
}

/* A null value erases the id. */
static void write_record(struct transaction_driver *d, struct slice value)
{
    struct coordinator_shard *shard = &d->shard->shard;
    struct buf *key = transaction_store_encode_key(d->id);
    struct coordinator_write_opts opts = {
        .key = d->id,
        .bytes = key->size_bytes + value.n + COORDINATOR_RECORD_OVERHEAD_BYTES,
    };
    d->is_writing = true;
    d->write.cb = on_written;
    if (coordinator_write_begin(shard, &d->write, &opts)) {
        coordinator_write_add(shard, buf_slice(key), value);
        coordinator_write_finish(shard);
    }
    buf_unref(key);
}

static bool has_room_for_id(struct transaction_shard *s, size_t growth_bytes)
{
    return transaction_store_bytes(s->store) + s->growth_bytes + growth_bytes <=
           transaction_shard_bytes_max(s);
}

/* The limit falls when a broker gets more replicas, so idle ids can exceed it. Their producers must
 * still be able to work. */
static bool has_room_for_enrolment(struct transaction_shard *s, size_t growth_bytes)
{
    size_t limit_bytes = transaction_shard_bytes_max(s), reserve_bytes = limit_bytes / 6;
    size_t more_bytes = s->growth_bytes + growth_bytes;
    return transaction_store_bytes(s->store) + more_bytes <= limit_bytes + reserve_bytes ||
           transaction_store_active_bytes(s->store) + more_bytes <= reserve_bytes;
}

/* New ids stop at the limit, and enrolments a sixth above it. A transaction can always end. */
static bool reserve_room(struct transaction_driver *d, const struct transaction_value *v,
                         size_t encoded_bytes)
{
    struct transaction_shard *s = d->shard;
    const struct stored_transaction *old = stored_of(d);
    size_t bytes = transaction_store_id_bytes(d->id, v, encoded_bytes);
    size_t old_bytes = old != NULL ? old->size_bytes : 0;
    size_t growth_bytes = bytes > old_bytes ? bytes - old_bytes : 0;
    bool is_enrolment = v->state == TRANSACTION_ONGOING && growth_bytes > 0;
    if (old == NULL ? !has_room_for_id(s, growth_bytes)
                    : is_enrolment && !has_room_for_enrolment(s, growth_bytes))
        return false;
    d->growth_bytes = growth_bytes;
    s->growth_bytes += growth_bytes;
    return true;
}

static void report_full(struct transaction_shard *s)
{
    if (s->is_reported_full) return;
    s->is_reported_full = true;
    TRACE_WARN(s->coordinator->opts.env->trace,
               "transaction state is full, rejecting new transactional ids until old ones expire "
               "(see transactional.id.expiration.ms) topic=" TRANSACTION_STATE_TOPIC
               " partition=%d transactional_ids=%zu",
               s->shard.number, transaction_store_ids(s->store));
}

/* An ongoing transaction leaves space for the record that will end it. */
static bool fits_in_batch(const struct transaction_driver *d, const struct transaction_value *v,
                          size_t encoded_bytes)
{
    size_t bytes = BATCH_HEADER_BYTES + COORDINATOR_RECORD_OVERHEAD_BYTES + d->id.n + encoded_bytes;
    if (v->state == TRANSACTION_ONGOING) bytes += ENDING_BYTES;
    return bytes <= (size_t)partition_spec(d->shard->shard.partition)->config.max_message_bytes;
}

static void report_too_large(struct transaction_driver *d, size_t encoded_bytes)
{
    char id[TRACE_ESCAPED_SIZE];
    if (d->shard->is_reported_too_large) return;
    d->shard->is_reported_too_large = true;
    TRACE_WARN(env_of(d)->trace,
               "transaction state is too large to write (raise max.message.bytes) "
               "topic=" TRANSACTION_STATE_TOPIC " transactional_id=%s size_bytes=%zu",
               trace_escape(d->id, id), encoded_bytes);
}

static void write_value(struct transaction_driver *d, const struct transaction_value *v)
{
    struct buf *value = transaction_store_encode_value(v);
    if (!fits_in_batch(d, v, value->size_bytes)) {
        report_too_large(d, value->size_bytes);
        fail_round(d, KAFKA_COORDINATOR_NOT_AVAILABLE);
    } else if (reserve_room(d, v, value->size_bytes)) {
        write_record(d, buf_slice(value));
    } else {
        report_full(d->shard);
        fail_round(d, KAFKA_COORDINATOR_NOT_AVAILABLE);
    }
    buf_unref(value);
}

bool transaction_driver_expire(struct transaction_shard *s, struct slice transactional_id)
{
    struct transaction_driver *d = driver_of(s, transactional_id);
    if (d->is_writing || d->requests_n > 0) return false;
    d->end_connection = 0;
    write_record(d, SLICE_NULL);
    return true;
}

/* ---- deciding ---- */

static void on_producer_id(struct producer_id_wait *w, enum status result, int64_t producer_id)
{
    struct transaction_driver *d = CONTAINER_OF(w, struct transaction_driver, id_wait);
    d->is_waiting_for_id = false;
    if (result == STATUS_OK) d->unused_producer_id = producer_id;
    schedule(d);
}

/* False: none is at hand. The request then waits for one, or for its deadline. */
static bool take_producer_id(struct transaction_driver *d)
{
    struct producer_ids *ids = d->coordinator->opts.producer_ids;
    if (d->is_waiting_for_id) return false;
    enum status s = producer_ids_next(ids, &d->unused_producer_id);
    if (s != STATUS_BUSY) return s == STATUS_OK;
    d->is_waiting_for_id = true;
    d->id_wait = (struct producer_id_wait){ .cb = on_producer_id, .timeout_ms = WRITE_WAIT_MS };
    producer_ids_wait(ids, &d->id_wait);
    return false;
}

static struct transaction_decision decide(struct transaction_driver *d, struct round *round,
                                          const struct transaction_event *event)
{
    struct transaction_inputs inputs = { .now_ms = env_wall_ms(env_of(d)),
                                         .unused_producer_id = d->unused_producer_id,
                                         .arena = &round->arena,
                                         .producer_id_min = PRODUCER_ID_RANGE_FIRST };
    struct transaction_decision decision = transaction_decide(round->value, event, &inputs);
    if (decision.has_used_producer_id) d->unused_producer_id = -1;
    if (decision.action == TRANSACTION_WRITE || decision.action == TRANSACTION_WRITE_AND_REPEAT) {
        round->changed = decision.next;
        round->value = &round->changed;
    }
    return decision;
}

/* A classic EndTxn does not say which transaction it ends. One that was delayed on a connection that
 * the client has given up could end the following transaction (KAFKA-17754). */
static bool is_outdated(const struct transaction_driver *d, const struct transaction_request *r)
{
    return r->event.kind == TRANSACTION_EVENT_END && !r->event.is_kip890 &&
           r->connection < d->end_connection;
}

static void accept_decision(struct transaction_driver *d, struct transaction_request *r,
                            const struct transaction_decision *decision)
{
    const struct transaction_event *e = &r->event;
    bool is_write = decision->action == TRANSACTION_WRITE;
    r->result = decision->result;
    list_remove(&r->node);
    list_push_back(&d->writing, &r->node);
    env_timer_start(env_of(d), &r->deadline, WRITE_WAIT_MS, on_write_too_slow);
    if (e->kind == TRANSACTION_EVENT_INIT && is_write) d->end_connection = 0;
    if (e->kind != TRANSACTION_EVENT_END || r->result.error != KAFKA_NONE) return;
    if (r->connection > d->end_connection) d->end_connection = r->connection;
    if (is_write && decision->next.state == TRANSACTION_PREPARE_COMMIT)
        d->commit_began_us = r->started_us;
}

/* False: the request and those behind it must wait. */
static bool decide_request(struct transaction_driver *d, struct round *round,
                           struct transaction_request *r)
{
    if (is_outdated(d, r)) {
        r->is_outdated = true;
        transaction_request_fail(r, KAFKA_COORDINATOR_NOT_AVAILABLE);
        return true;
    }
    struct transaction_decision decision = decide(d, round, &r->event);
    switch (decision.action) {
    case TRANSACTION_ANSWER:
    case TRANSACTION_WRITE: accept_decision(d, r, &decision); return true;
    case TRANSACTION_WRITE_AND_REPEAT:
    case TRANSACTION_WAIT: return false;
    case TRANSACTION_NEED_PRODUCER_ID: return take_producer_id(d);
    }
    UNREACHABLE();
}

static void run_round(struct transaction_driver *d, const struct transaction_value *stored)
{
    struct round round = { .value = stored };
    arena_init(&round.arena, SIZE_MAX);
    if (d->markers_state == MARKERS_COMMITTED)
        decide(d, &round, &(struct transaction_event){ .kind = TRANSACTION_EVENT_MARKED });
    if (d->is_timed_out)
        decide(d, &round, &(struct transaction_event){ .kind = TRANSACTION_EVENT_TIMEOUT });
    for (struct transaction_request *r; (r = first_request(&d->waiting)) != NULL;)
        if (round.arena.used_bytes > ROUND_ARENA_BYTES || !decide_request(d, &round, r)) break;
    if (round.value == &round.changed)
        write_value(d, &round.changed);
    else
        confirm_all(d);
    arena_close(&round.arena);
}

static void on_run(struct env_deferred *deferred)
{
    struct transaction_driver *d = CONTAINER_OF(deferred, struct transaction_driver, run);
    if (d->is_writing || env_timer_is_running(&d->retry_timer)) return;
    const struct stored_transaction *t = stored_of(d);
    const struct transaction_value *stored = t != NULL ? &t->value : NULL;
    follow_timeout(d, stored);
    follow_markers(d, stored);
    run_round(d, stored);
    if (d->is_writing || d->requests_n > 0 || (stored != NULL && transaction_is_active(stored)))
        return;
    if (d->end_connection == 0)
        driver_close(d);
    else
        env_timer_start(env_of(d), &d->timer, LINGER_MS, on_timer);
}
