/* SendMessage and SendMessageBatch:
 *
 * 1. Validate the messages.
 * 2. Apply the queue's attributes. Produce one record batch to the queue's topic, and one with the
 *    delayed messages to its staging topic.
 * 3. If a topic rejects a record batch for its contents, produce its messages one by one, so that
 *    only the faulty entries fail.
 *
 * A FIFO queue leaves the producing to sqs_ordered_send.h. SNS's Publish takes the same steps, with its
 * own rules. */
#include "broker/sqs/sqs_send.h"

#include <inttypes.h>

#include "broker/sqs/sqs_ordered_send.h"
#include "broker/sqs/sqs_record.h"
#include "broker/sqs/sqs_text.h"
#include "common/base/assert.h"

enum { DELAY_OF_QUEUE = -1 };

struct send {
    struct sqs_request *request;
    const struct sqs_send_rules *rules;
    struct sqs_batch batch;
    struct sqs_message messages[SQS_BATCH_MAX];
    struct record records[SQS_BATCH_MAX];
    struct slice trace_header; /* of the HTTP request, for the messages that have none */
    struct buf *record_batches[2 + SQS_BATCH_MAX];
    size_t record_batches_n;
    struct sqs_ordered_send *ordered; /* NULL unless it is a FIFO queue */
};

/* ---- SQS's rules ---- */

static bool parse(struct sqs_request *r, struct sqs_batch *batch, struct sqs_message *messages)
{
    size_t total_bytes = 0;
    for (size_t i = 0; i < batch->n; i++) {
        struct sqs_entry *entry = &batch->entries[i];
        messages[i].delay_ms = DELAY_OF_QUEUE;
        sqs_message_parse(entry->in, &r->arena, &messages[i], &entry->error);
        total_bytes += sqs_message_bytes(&messages[i]);
    }
    if (r->is_batch && total_bytes > SQS_MESSAGE_BYTES_MAX)
        return sqs_fail(&r->error, SQS_BATCH_TOO_LONG,
                        "Batch requests cannot be longer than %d bytes. You have sent %zu bytes.",
                        SQS_MESSAGE_BYTES_MAX, total_bytes);
    return true;
}

#define NOT_FOR_TYPE "The request include parameter that is not valid for this queue type"

static bool check_fifo_ids(const struct sqs_request *r, const struct sqs_message *m,
                           struct sqs_error *e)
{
    if (slice_is_null(m->group_id))
        return sqs_fail(e, r->is_batch ? SQS_INVALID_PARAMETER : SQS_MISSING_PARAMETER,
                        "The request must contain the parameter MessageGroupId.");
    if (slice_is_null(m->deduplication_id) && !r->queue.attributes.flags[SQS_HAS_CONTENT_IDS])
        return sqs_fail(e, SQS_INVALID_PARAMETER,
                        "The queue should either have ContentBasedDeduplication enabled or "
                        "MessageDeduplicationId provided explicitly");
    return true;
}

/* As at Amazon, an entry without its group or its deduplication id fails the whole request. */
static bool check_fifo_batch(struct sqs_request *r, const struct sqs_batch *batch,
                             const struct sqs_message *messages)
{
    for (size_t i = 0; r->is_batch && sqs_request_is_fifo(r) && i < batch->n; i++)
        if (batch->entries[i].error.code == SQS_OK && !check_fifo_ids(r, &messages[i], &r->error))
            return false;
    return true;
}

void sqs_send_make_fifo(struct sqs_request *r, struct sqs_message *m)
{
    if (slice_is_null(m->deduplication_id))
        m->deduplication_id = sqs_text_sha256_hex(&r->arena, m->body);
    m->is_fifo = true;
    m->has_group_scope = r->queue.attributes.flags[SQS_HAS_GROUP_SCOPE];
}

/* The leader applies the queue's delay, so the message itself has none. */
static bool apply_fifo_attributes(struct sqs_request *r, struct sqs_message *m, struct sqs_error *e)
{
    if (m->delay_ms > 0)
        return sqs_fail_value(e, "DelaySeconds",
                              slice_of_text(
                                  arena_printf(&r->arena, "%" PRId64, m->delay_ms / 1000)),
                              NOT_FOR_TYPE);
    if (!check_fifo_ids(r, m, e)) return false;
    sqs_send_make_fifo(r, m);
    m->delay_ms = 0;
    return true;
}

static bool apply_attributes(struct sqs_request *r, struct sqs_message *m, struct sqs_error *e)
{
    const int64_t *attributes = r->queue.attributes.numbers;
    if (sqs_request_is_fifo(r) && !apply_fifo_attributes(r, m, e)) return false;
    if (!m->is_fifo && !slice_is_null(m->deduplication_id))
        return sqs_fail_value(e, "MessageDeduplicationId", m->deduplication_id, NOT_FOR_TYPE);
    if (m->delay_ms == DELAY_OF_QUEUE) m->delay_ms = attributes[SQS_DELAY_MS];
    if ((int64_t)sqs_message_bytes(m) > attributes[SQS_MESSAGE_BYTES])
        return sqs_fail(e, SQS_INVALID_PARAMETER,
                        "One or more parameters %s. Reason: Message must be shorter than %" PRId64
                        " bytes.",
                        r->is_batch ? "cannot be validated" : "are invalid",
                        attributes[SQS_MESSAGE_BYTES]);
    if (m->delay_ms > 0 && r->queue.staging_partitions == 0)
        return sqs_fail(e, SQS_UNSUPPORTED,
                        "Delays need the staging topic '%s'. To add it, call CreateQueue for this "
                        "queue as a user who may create queues.",
                        r->staging_name);
    return true;
}

/* ---- the steps ---- */

static struct record make_record(struct send *s, struct sqs_message *m, struct uuid random)
{
    struct sqs_request *r = s->request;
    m->id = sqs_text_of_uuid(&r->arena, uuid_from_random(random.bytes));
    struct sqs_message stored = *m;
    stored.sent_ms = exchange_wall_ms(r->exchange);
    stored.sender = principal_name(exchange_principal(r->exchange));
    if (slice_is_null(stored.trace_header)) stored.trace_header = s->trace_header;
    return sqs_record_of_message(&stored, &r->arena);
}

static struct uuid topic_of(const struct send *s, size_t index)
{
    const struct sqs_queue *q = &s->request->queue;
    return s->messages[index].delay_ms > 0 ? q->staging_id : q->topic_id;
}

static const struct sqs_call *produce(struct send *s, struct uuid topic_id,
                                      const struct record *records, uint32_t n)
{
    struct buf *batch = record_batch_new(NULL, records, n, RECORD_BATCH_PLAIN);
    ASSERT(batch->size_bytes <= SQS_RECORD_BATCH_BYTES_MAX);
    s->record_batches[s->record_batches_n++] = batch;
    return sqs_call_produce(s->request, topic_id, buf_slice(batch));
}

static void produce_together(struct send *s, struct uuid topic_id)
{
    struct record records[SQS_BATCH_MAX];
    struct sqs_entry *entries[SQS_BATCH_MAX];
    uint32_t n = 0;
    for (size_t i = 0; i < s->batch.n; i++) {
        if (s->batch.entries[i].error.code != SQS_OK || !uuid_equal(topic_of(s, i), topic_id))
            continue;
        entries[n] = &s->batch.entries[i];
        records[n++] = s->records[i];
    }
    if (n == 0) return;
    const struct sqs_call *call = produce(s, topic_id, records, n);
    for (uint32_t i = 0; i < n; i++) entries[i]->call = call;
}

static bool plan_together(struct sqs_request *r, void *arg)
{
    struct send *s = arg;
    if (!s->rules->check(r, &s->batch, s->messages)) return false;
    struct uuid random[SQS_BATCH_MAX];
    env_random(exchange_env(r->exchange), random, s->batch.n * sizeof *random);
    for (size_t i = 0; i < s->batch.n; i++) {
        struct sqs_error *e = &s->batch.entries[i].error;
        if (e->code == SQS_OK && s->rules->apply(r, &s->messages[i], e))
            s->records[i] = make_record(s, &s->messages[i], random[i]);
    }
    if (sqs_request_is_fifo(r)) {
        s->ordered = sqs_ordered_send_plan(r, &s->batch, s->records);
        return true;
    }
    produce_together(s, r->queue.topic_id);
    produce_together(s, r->queue.staging_id);
    return true;
}

static bool is_rejected(const struct sqs_call *call)
{
    return call != NULL &&
           (call->error == KAFKA_INVALID_RECORD || call->error == KAFKA_MESSAGE_TOO_LARGE);
}

static bool plan_one_by_one(struct sqs_request *r, void *arg)
{
    struct send *s = arg;
    for (size_t i = 0; i < s->batch.n; i++) {
        struct sqs_entry *entry = &s->batch.entries[i];
        if (is_rejected(entry->call) && s->rules->apply(r, &s->messages[i], &entry->error))
            entry->call = produce(s, topic_of(s, i), &s->records[i], 1);
    }
    return true;
}

static bool send_all(struct sqs_request *r, struct send *s)
{
    if (!sqs_call_run(r, plan_together, s)) return false;
    if (s->ordered != NULL) return sqs_ordered_send_finish(s->ordered);
    for (const struct sqs_call *call = r->calls; call != NULL; call = call->next)
        if (s->batch.n > 1 && is_rejected(call)) return sqs_call_run(r, plan_one_by_one, s);
    return true;
}

static void print_result(void *arg, size_t index, json_t *out)
{
    struct send *s = arg;
    const struct dedup_item *sent =
        s->ordered != NULL ? sqs_ordered_send_result(s->ordered, index) : NULL;
    if (sent != NULL) s->messages[index].offset = sent->offset;
    if (sent != NULL && sent->state == DEDUP_DUPLICATE && !uuid_is_zero(sent->message_id))
        s->messages[index].id = sqs_text_of_uuid(&s->request->arena, sent->message_id);
    s->rules->print(&s->messages[index], &s->request->arena, out);
}

bool sqs_send(struct sqs_request *r, const struct sqs_send_rules *rules)
{
    struct send s = { .request = r, .rules = rules };
    struct slice trace = slice_of_text(exchange_header(r->exchange, "X-Amzn-Trace-Id"));
    if (trace.n <= SQS_TRACE_HEADER_MAX) s.trace_header = trace;
    bool has_run =
        sqs_batch_parse(r, &s.batch) && rules->parse(r, &s.batch, s.messages) && send_all(r, &s);
    for (size_t i = 0; i < s.record_batches_n; i++) buf_unref(s.record_batches[i]);
    if (s.ordered != NULL) sqs_ordered_send_close(s.ordered);
    return has_run && sqs_batch_respond(r, &s.batch, print_result, &s);
}

bool sqs_send_message(struct sqs_request *r)
{
    static const struct sqs_send_rules rules = { parse, check_fifo_batch, apply_attributes,
                                                 sqs_message_print_sent };
    return sqs_send(r, &rules);
}
