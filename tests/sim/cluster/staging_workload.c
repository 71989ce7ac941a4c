/* A producer has one request in flight. It repeats a batch until that is acknowledged, so the order
 * of its steps is their order in the log. It cancels delayed messages through StagedMessages shortly
 * before they are due, because that API says which side has won. After a transactional batch it waits
 * for the marker, which is where those steps take effect. Its decisions about a half message of that
 * batch may precede the marker. A rival sometimes cancels a half message just before its commit. */
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>

#include "common/base/assert.h"
#include "proto/gen/api.h"
#include "proto/gen/produce.h"
#include "proto/gen/staged_messages.h"
#include "proto/kafka_error.h"
#include "tests/sim/cluster/staging_workload_private.h"

enum { ORDER_MS = 20000, STOP_MS = 120000, RECENT_MESSAGES = 24, CLOCK_JUMP_MAX_MS = 1500 };

static void on_step(struct env_timer *t);

static uint64_t dice(const struct staging_producer *p, uint64_t below)
{
    return sim_random(p->w->k->sim, below);
}

static void step_in(struct staging_producer *p, uint64_t ms)
{
    if (!p->w->k->is_ending) env_timer_start(p->w->k->env, &p->timer, ms, on_step);
}

static void retry(struct staging_producer *p)
{
    p->at.place.leader = -1;
    step_in(p, KAFKA_RETRY_MS);
}

static uint32_t recent_message(const struct staging_producer *p)
{
    return p->messages_n - 1 -
           (uint32_t)dice(p, p->messages_n < RECENT_MESSAGES ? p->messages_n : RECENT_MESSAGES);
}

/* ---- batches ---- */

static struct staged_step draw_message(struct staging_producer *p, uint32_t number)
{
    struct staged_step step = { .message = number, .delay_ms = -1, .at_ms = -1 };
    uint64_t kind = dice(p, 10);
    p->messages[number] = (struct staged_message){ .is_half = kind < 3 };
    if (kind == 3) step.at_ms = env_wall_ms(p->w->k->env) + (int64_t)dice(p, 2000);
    /* Only in one partition, so that the log start offset of the other keeps moving. */
    if (kind == 4 && p->at.partition == 1) step.delay_ms = STAGING_FAR_MS;
    if (kind > 4) step.delay_ms = (int64_t)dice(p, kind == 5 ? 6000 : 600);
    return step;
}

/* A half message may get several decisions, which contradict each other. */
static void draw_batch(struct staging_producer *p)
{
    uint32_t number = p->messages_n;
    p->transaction.is_active = dice(p, 4) == 0;
    p->transaction.is_commit = dice(p, 2) == 0;
    for (uint64_t left = 1 + dice(p, STAGING_BATCH_MAX); left > 0; left--) {
        uint32_t old = p->messages_n > 0 ? recent_message(p) : 0;
        struct staged_step decision = { old, FATE_CANCELED, -1, -1 };
        if (dice(p, 2) == 0)
            decision = (struct staged_step){ old, FATE_COMMITTED, (int64_t)dice(p, 800), -1 };
        bool decides = p->messages_n > 0 && p->messages[old].is_half && old % 4 != 0;
        p->steps[p->steps_n++] = decides ? decision : draw_message(p, number++);
    }
}

struct record_texts {
    char value[16], id[STAGED_ID_SIZE], number[24];
};

static struct staged_record record_of(const struct staging_producer *p,
                                      const struct staged_step *step, struct record_texts *texts)
{
    const struct staged_message *m = &p->messages[step->message];
    struct staged_record r = { .value = texts->value };
    size_t n = 0;
    snprintf(texts->value, sizeof texts->value, "%" PRIu32, step->message);
    if (step->decides != FATE_UNDECIDED) {
        r.headers[n][0] = step->decides == FATE_COMMITTED ? HEADER_COMMIT : HEADER_CANCEL;
        r.headers[n++][1] = staged_id_text(p->at.partition, (uint64_t)m->offset, texts->id);
    } else if (m->is_half) {
        r.headers[n][0] = HEADER_HALF;
        r.headers[n++][1] = "shop";
    }
    if (step->delay_ms < 0 && step->at_ms < 0) return r;
    snprintf(texts->number, sizeof texts->number, "%" PRId64,
             step->at_ms >= 0 ? step->at_ms : step->delay_ms);
    r.headers[n][0] = step->at_ms >= 0 ? HEADER_DELIVER_AT : HEADER_DELAY_MS;
    r.headers[n][1] = texts->number;
    return r;
}

static void take_effect(struct staging_producer *p, const struct staged_step *step)
{
    struct staged_message *m = &p->messages[step->message];
    if (m->fate != FATE_UNDECIDED) return;
    m->fate = step->decides;
    if (step->at_ms >= 0) m->due_ms = step->at_ms;
    if (step->delay_ms >= 0 && p->append_time_ms >= 0)
        m->due_ms = p->append_time_ms + step->delay_ms;
}

static void finish_batch(struct staging_producer *p, bool is_aborted)
{
    for (uint32_t i = 0; i < p->steps_n; i++) {
        const struct staged_step *step = &p->steps[i];
        if (!is_aborted) take_effect(p, step);
        if (!is_aborted && step->decides == FATE_COMMITTED)
            p->messages[step->message].has_acknowledged_commit = true;
        if (step->decides != FATE_UNDECIDED) continue;
        if (is_aborted) p->messages[step->message].fate = FATE_ABORTED;
        p->messages[step->message].offset = p->base_offset + i;
        p->messages_n++;
    }
    p->steps_n = 0;
}

/* A cancellation follows the commit, so that an ignored commit cannot pass for an expiry. */
static void draw_early_decisions(struct staging_producer *p)
{
    for (uint32_t i = 0; i < p->steps_n && p->early_steps_n == 0; i++) {
        uint32_t number = p->steps[i].message;
        if (p->steps[i].decides != FATE_UNDECIDED || !p->messages[number].is_half ||
            dice(p, 3) == 0)
            continue;
        int64_t at_ms = env_wall_ms(p->w->k->env) + (int64_t)dice(p, 800);
        p->messages[number].offset = p->base_offset + i;
        if (dice(p, 4) != 0)
            p->early_steps[p->early_steps_n++] =
                (struct staged_step){ number, FATE_COMMITTED, -1, at_ms };
        p->early_steps[p->early_steps_n++] = (struct staged_step){ number, FATE_CANCELED, -1, -1 };
    }
}

/* Every decision that the producer knows of precedes the end of the batch at base_offset. */
static void locate_decisions(struct staging_producer *p)
{
    for (struct staged_message *m = p->messages; m < p->messages + p->messages_n; m++)
        if (m->is_half && m->fate != FATE_UNDECIDED && m->decided_below == 0)
            m->decided_below = (uint64_t)p->base_offset + 1;
}

static void acknowledge(struct staging_producer *p, const struct produce_partition_result *result)
{
    if (p->early_steps_n > 0) {
        take_effect(p, &p->early_steps[0]);
        p->sequence += (int32_t)p->early_steps_n;
        p->early_steps_n = 0;
        return;
    }
    p->base_offset = result->base_offset;
    p->append_time_ms = result->log_append_time_ms;
    if (p->transaction.is_active) {
        p->transaction.phase = PHASE_END;
        draw_early_decisions(p);
        return;
    }
    p->sequence += (int32_t)p->steps_n;
    if (p->steps_n == 1 && p->steps[0].decides == FATE_COMMITTED)
        p->messages[p->steps[0].message].has_lone_commit = true;
    finish_batch(p, false);
    locate_decisions(p);
}

/* Each refused commit becomes a cancellation, which has no effect either. */
static void take_refusals(struct staging_producer *p, const struct produce_partition_result *result)
{
    struct staged_step *steps = p->early_steps_n > 0 ? p->early_steps : p->steps;
    for (uint32_t i = 0; i < result->record_errors.n; i++) {
        struct staged_step *step = &steps[result->record_errors.at[i].batch_index];
        if (step->decides != FATE_COMMITTED)
            kafka_fail(p->w->k, "Q8: a record other than a commit is refused");
        if (result->record_errors.n != p->steps_n || p->transaction.is_active)
            kafka_fail(p->w->k, "Q8: a late commit fails other records");
        p->messages[step->message].has_refused_commit = true;
        p->w->tally.refused_commits++;
        *step = (struct staged_step){ step->message, FATE_CANCELED, -1, -1 };
    }
}

static void on_produced(struct kafka_request *r, enum status result, struct reader *body)
{
    struct staging_producer *p = CONTAINER_OF(r, struct staging_producer, request);
    if (result != STATUS_OK) {
        retry(p);
        return;
    }
    struct produce_response a;
    struct arena arena;
    arena_init(&arena, KIB(64));
    produce_response_decode(body, r->version, &arena, &a);
    ASSERT(reader_done(body) == STATUS_OK && a.topics.n == 1 && a.topics.at->partitions.n == 1);
    const struct produce_partition_result *outcome = a.topics.at->partitions.at;
    if (outcome->error_code == 0) {
        acknowledge(p, outcome);
        step_in(p, 10 + dice(p, 150));
    } else if (outcome->error_code == KAFKA_INVALID_RECORD && outcome->record_errors.n > 0) {
        take_refusals(p, outcome);
        step_in(p, 0);
    } else if (p->transaction.is_active ? kafka_may_repeat_at_coordinator(outcome->error_code)
                                        : kafka_may_repeat(outcome->error_code)) {
        retry(p);
    } else {
        kafka_fail(r->kafka, "a staged batch gets error %d: %.*s", outcome->error_code,
                   (int)outcome->error_message.n, (const char *)outcome->error_message.at);
    }
    arena_close(&arena);
}

static void produce(struct staging_producer *p, struct kafka_request *r, struct buf *take_batch,
                    struct slice transactional_id,
                    void (*cb)(struct kafka_request *r, enum status result, struct reader *body))
{
    struct piece piece = { take_batch, buf_slice(take_batch) };
    struct produce_partition place = { .index = p->at.partition, .records = records_of(&piece) };
    struct produce_topic t = { .topic_id = p->at.place.topic_id,
                               .partitions = { .at = &place, .n = 1 } };
    struct produce_request q = { transactional_id, -1, 3000, .topics = { .at = &t, .n = 1 } };
    struct writer w;
    kafka_begin(p->w->k, r, kafka_at(p->w->k, p->at.place.leader), API_PRODUCE, &w);
    produce_request_encode(&w, r->version, &q);
    buf_unref(take_batch);
    kafka_send(r, &w, KAFKA_ANSWER_MS, cb);
}

static void send_batch(struct staging_producer *p)
{
    struct staged_record records[STAGING_BATCH_MAX];
    struct record_texts texts[STAGING_BATCH_MAX];
    const struct staged_transaction *txn = &p->transaction;
    bool is_early = p->early_steps_n > 0, is_transactional = txn->is_active && !is_early;
    const struct staged_step *steps = is_early ? p->early_steps : p->steps;
    uint32_t n = is_early ? p->early_steps_n : p->steps_n;
    for (uint32_t i = 0; i < n; i++) records[i] = record_of(p, &steps[i], &texts[i]);
    struct record_batch_options options = { .producer_id = p->producer_id,
                                            .base_sequence = p->sequence };
    if (is_transactional)
        options = (struct record_batch_options){ .producer_id = txn->producer_id,
                                                 .producer_epoch = txn->epoch,
                                                 .attributes = BATCH_TRANSACTIONAL };
    produce(p, &p->request, staged_batch_new(records, n, options),
            is_transactional ? slice_of_text(txn->id) : SLICE_NULL, on_produced);
}

static void on_rival_produced(struct kafka_request *r, enum status result, struct reader *body)
{
}

/* Sends the rival's cancellation, and draws a lone commit of the same message. */
static void start_race(struct staging_producer *p)
{
    struct staged_step step = { recent_message(p), FATE_CANCELED, -1, -1 };
    struct staged_message *m = &p->messages[step.message];
    if (!m->is_half || m->fate != FATE_UNDECIDED || p->rival_request.is_running) return;
    struct record_texts texts;
    struct staged_record cancellation = record_of(p, &step, &texts);
    m->fate = FATE_UNKNOWN;
    produce(p, &p->rival_request, staged_batch_new(&cancellation, 1, RECORD_BATCH_PLAIN),
            SLICE_NULL, on_rival_produced);
    step.decides = FATE_COMMITTED;
    p->steps[p->steps_n++] = step;
}

static void on_coordinator_response(struct kafka_request *r, enum status result,
                                    struct reader *body)
{
    struct staging_producer *p = CONTAINER_OF(r, struct staging_producer, request);
    struct staged_transaction *t = &p->transaction;
    step_in(p, staged_transaction_take_response(t, r, result, body) ? 0 : KAFKA_RETRY_MS);
    if (t->is_active) return;
    p->w->tally.transactions_committed += t->is_commit;
    finish_batch(p, !t->is_commit);
}

static void send_to_coordinator(struct staging_producer *p)
{
    struct writer w;
    staged_transaction_begin_request(&p->transaction, p->w->k, &p->request, &w);
    kafka_send(&p->request, &w, KAFKA_ANSWER_MS, on_coordinator_response);
}

/* ---- cancellations that race with the delivery ---- */

static void on_canceled(struct kafka_request *r, enum status result, struct reader *body)
{
    struct staging_producer *p = CONTAINER_OF(r, struct staging_producer, request);
    struct staged_messages_response a = { .error_code = KAFKA_NO_ANSWER };
    struct arena arena;
    arena_init(&arena, KIB(64));
    if (result == STATUS_OK) staged_messages_response_decode(body, r->version, &arena, &a);
    if (a.error_code == 0) {
        ASSERT(a.messages.n == 1);
        p->messages[p->canceling].fate = a.messages.at->is_changed ? FATE_CANCELED : FATE_TOO_LATE;
        step_in(p, 0);
    } else {
        retry(p);
    }
    arena_close(&arena);
}

/* Returns false if the message that it draws is not suitable. */
static bool send_cancellation(struct staging_producer *p)
{
    /* One without a delay that was acknowledged last is being delivered right now. */
    p->canceling = dice(p, 2) == 0 ? p->messages_n - 1 : recent_message(p);
    struct staged_message *m = &p->messages[p->canceling];
    if (m->is_half || m->fate != FATE_UNDECIDED) return false;
    m->fate = FATE_UNKNOWN;
    struct staged_messages_request q = { .topic = slice_of_text(STAGING_TOPIC),
                                         .partition = p->at.partition,
                                         .action = STAGED_MESSAGES_STAGED_ACTION_CANCEL,
                                         .offsets = { .at = &m->offset, .n = 1 } };
    struct writer w;
    kafka_begin(p->w->k, &p->request, kafka_at(p->w->k, p->at.place.leader), API_STAGED_MESSAGES,
                &w);
    staged_messages_request_encode(&w, p->request.version, &q);
    kafka_send(&p->request, &w, KAFKA_ANSWER_MS, on_canceled);
    return true;
}

/* ---- a producer's steps ---- */

static void on_place(struct kafka_request *r, enum status result, struct reader *body)
{
    struct staging_producer *p = CONTAINER_OF(r, struct staging_producer, request);
    struct kafka_place place;
    bool is_known = result == STATUS_OK &&
                    kafka_metadata_read(r->kafka, body, r->version, p->at.partition, &place);
    if (is_known) p->at.place = place;
    step_in(p, is_known ? 0 : KAFKA_RETRY_MS);
}

static void on_step(struct env_timer *t)
{
    struct staging_producer *p = CONTAINER_OF(t, struct staging_producer, timer);
    bool is_full = p->messages_n + STAGING_BATCH_MAX > STAGING_MESSAGES_MAX;
    if (p->steps_n == 0 && (p->w->is_stopped || is_full)) return;
    if (!kafka_finder_knows(&p->at)) {
        kafka_finder_ask(&p->at, &p->request, on_place);
        return;
    }
    if (p->steps_n == 0 && p->messages_n > 0 && dice(p, 2) == 0 && send_cancellation(p)) return;
    if (p->steps_n == 0 && p->messages_n > 0 && dice(p, 2) == 0) start_race(p);
    if (p->steps_n == 0) draw_batch(p);
    if (p->transaction.is_active && p->transaction.phase != PHASE_PRODUCE && p->early_steps_n == 0)
        send_to_coordinator(p);
    else
        send_batch(p);
}

static void on_clock_timer(struct env_timer *t)
{
    struct staging_workload *w = CONTAINER_OF(t, struct staging_workload, clock_timer);
    struct sim *sim = w->k->sim;
    int broker = 1 + (int)sim_random(sim, (uint64_t)flotilla_brokers(w->f));
    sim_process_wall_jump(flotilla_process(w->f, BROKER(broker)),
                          (int64_t)sim_random(sim, 2 * (uint64_t)CLOCK_JUMP_MAX_MS) -
                              CLOCK_JUMP_MAX_MS);
    env_timer_start(w->k->env, t, 500 + sim_random(sim, 3000), on_clock_timer);
}

/* ---- the workload ---- */

static void create(struct kafka *k, const char *topic, int32_t partitions,
                   const char *const *settings)
{
    char why[256] = "";
    if (kafka_create_configured(k, topic, partitions, settings, ORDER_MS, why) != 0)
        kafka_fail(k, "%s is not created: %s", topic, why);
}

static void on_initialized(struct kafka_request *r, enum status result, struct reader *body)
{
    struct staging_producer *p = CONTAINER_OF(r, struct staging_producer, request);
    staged_transaction_take_response(&p->transaction, r, result, body);
}

/* Before the faults begin, because a delayed duplicate of the first InitProducerId would fence it. */
static void start_transactional_id(struct staging_producer *p, int32_t partition)
{
    struct staged_transaction *t = &p->transaction;
    struct kafka *k = p->w->k;
    uint64_t end_ms = sim_now_ms(k->sim) + ORDER_MS;
    *t = (struct staged_transaction){ .producer_id = -1, .epoch = -1 };
    snprintf(t->id, sizeof t->id, "stager-%d", partition);
    while (t->phase != PHASE_PRODUCE) {
        struct writer w;
        if (sim_now_ms(k->sim) > end_ms) kafka_fail(k, "%s gets no producer id", t->id);
        staged_transaction_begin_request(t, k, &p->request, &w);
        kafka_send(&p->request, &w, ORDER_MS, on_initialized);
        while (p->request.is_running) flotilla_run(p->w->f, KAFKA_RETRY_MS);
    }
}

struct staging_workload *staging_workload_new(struct flotilla *f)
{
    static const char *const keep_all[] = { "retention.bytes", "-1", NULL };
    static const char *const staging[] = {
        STAGING_DELIVER_TO,
        STAGING_TARGET_TOPIC,
        STAGING_CHECK_TOPIC,
        STAGING_CHECKS_TOPIC,
        STAGING_CHECK_AFTER_MS,
        "700",
        STAGING_CHECK_INTERVAL_MAX_MS,
        "400",
        STAGING_CHECK_MAX,
        "3",
        NULL,
    };
    static_assert(STAGING_CHECKS_MAX == 3, "as in the settings");
    struct staging_workload *w = calloc(1, sizeof *w);
    int known[FLOTILLA_BROKERS + 1] = { 0 };
    ASSERT(w != NULL);
    for (int i = 0; i < flotilla_brokers(f); i++) known[i] = i + 1;
    w->f = f;
    w->k = kafka_new(f, "stager", known);
    create(w->k, STAGING_TARGET_TOPIC, STAGING_PARTITIONS, keep_all);
    create(w->k, STAGING_CHECKS_TOPIC, 1, keep_all);
    create(w->k, STAGING_TOPIC, -1, staging);
    for (int32_t i = 0; i < STAGING_PARTITIONS; i++) {
        struct staging_producer *p = &w->producers[i];
        p->w = w;
        p->producer_id = kafka_init_producer(w->k, ORDER_MS);
        ASSERT(p->producer_id >= 0);
        start_transactional_id(p, i);
        kafka_finder_init(&p->at, w->k, STAGING_TOPIC, i);
        step_in(p, 0);
    }
    env_timer_start(w->k->env, &w->clock_timer, 1000, on_clock_timer);
    staging_inspection_start(w);
    return w;
}

static bool producers_are_idle(void *arg)
{
    const struct staging_workload *w = arg;
    for (int i = 0; i < STAGING_PARTITIONS; i++)
        if (w->producers[i].steps_n > 0 || w->producers[i].request.is_running ||
            w->producers[i].rival_request.is_running)
            return false;
    return true;
}

void staging_workload_stop(struct staging_workload *w)
{
    w->is_stopped = true;
    env_timer_stop(w->k->env, &w->clock_timer);
    if (!flotilla_run_until(w->f, producers_are_idle, w, STOP_MS))
        kafka_fail(w->k, "a staged batch is never acknowledged");
}

void staging_workload_free(struct staging_workload *w)
{
    ASSERT(w->is_stopped);
    for (int i = 0; i < STAGING_PARTITIONS; i++) env_timer_stop(w->k->env, &w->producers[i].timer);
    staging_inspection_stop(w);
    kafka_free(w->k);
    free(w);
}
