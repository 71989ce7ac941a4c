#include "broker/sqs/sqs_ordered_send.h"

#include "common/base/assert.h"

struct sqs_ordered_send {
    struct sqs_request *request;
    struct sqs_batch *batch;
    struct dedup_item items[SQS_BATCH_MAX]; /* of the entries without an error */
    struct sqs_entry *entries[SQS_BATCH_MAX];
    uint32_t n;
    struct dedup_batch sending; /* all items, or one */
    struct buf *encoded;
    const struct sqs_call *call;
};

static bool plan_pending(struct sqs_request *r, void *arg)
{
    struct sqs_ordered_send *o = arg;
    buf_unref(o->encoded);
    o->encoded = dedup_batch_encode(&o->sending);
    o->call = sqs_call_produce_deduplicated(r, buf_slice(o->encoded));
    return true;
}

struct sqs_ordered_send *sqs_ordered_send_plan(struct sqs_request *r, struct sqs_batch *batch,
                                               const struct record *records)
{
    struct sqs_ordered_send *o = arena_alloc(&r->arena, sizeof *o);
    *o = (struct sqs_ordered_send){ .request = r, .batch = batch };
    for (size_t i = 0; i < batch->n; i++) {
        if (batch->entries[i].error.code != SQS_OK) continue;
        o->entries[o->n] = &batch->entries[i];
        o->items[o->n++].record = &records[i];
    }
    dedup_batch_init(&o->sending, o->items, o->n);
    if (o->n > 0) plan_pending(r, o);
    return o;
}

/* Follows a run of plan_pending. Every response without an error settles at least one record. */
static bool send_rest(struct sqs_ordered_send *o)
{
    for (;;) {
        for (const struct dedup_item *x = o->sending.items; x < o->sending.items + o->sending.n;
             x++)
            if (x->state == DEDUP_PENDING) o->entries[x - o->items]->call = o->call;
        if (o->call->error != KAFKA_NONE) return true;
        const struct produce_response *response = o->call->sent.response;
        dedup_batch_read(&o->sending, response->topics.at->partitions.at);
        if (o->sending.pending_n == 0) return true;
        if (!sqs_call_run(o->request, plan_pending, o)) return false;
    }
}

static bool is_rejected(const struct sqs_call *call)
{
    return call->error == KAFKA_INVALID_RECORD || call->error == KAFKA_MESSAGE_TOO_LARGE;
}

bool sqs_ordered_send_finish(struct sqs_ordered_send *o)
{
    if (o->n == 0) return true;
    if (!send_rest(o)) return false;
    if (o->sending.pending_n < 2 || !is_rejected(o->call)) return true;
    for (uint32_t i = 0; i < o->n; i++) {
        if (o->items[i].state != DEDUP_PENDING) continue;
        if (o->call->error != KAFKA_NONE && !is_rejected(o->call)) {
            o->entries[i]->call = o->call;
            continue;
        }
        dedup_batch_init(&o->sending, &o->items[i], 1);
        if (!sqs_call_run(o->request, plan_pending, o) || !send_rest(o)) return false;
    }
    return true;
}

const struct dedup_item *sqs_ordered_send_result(const struct sqs_ordered_send *o, size_t index)
{
    uint32_t i = 0;
    while (i < o->n && o->entries[i] != &o->batch->entries[index]) i++;
    ASSERT(i < o->n && o->items[i].state != DEDUP_PENDING);
    return &o->items[i];
}

void sqs_ordered_send_close(struct sqs_ordered_send *o)
{
    buf_unref(o->encoded);
    o->encoded = NULL;
}
