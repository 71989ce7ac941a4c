/* DeleteMessage, ChangeMessageVisibility and their batches. Each partition that the receipt handles
 * name gets one call. */
#include "broker/sqs/sqs_batch.h"
#include "proto/queue_receipt.h"

struct acknowledgement {
    struct slice handle;
    struct queue_receipt receipt;
    int64_t visibility_ms;
    uint32_t item; /* its index in its call */
};

struct acknowledgements {
    enum queue_action action;
    struct sqs_batch batch;
    struct acknowledgement at[SQS_BATCH_MAX];
};

static bool fail_handle(struct sqs_error *e, struct slice handle)
{
    return sqs_fail(e, SQS_INVALID_RECEIPT,
                    "The input receipt handle \"%.*s\" is not a valid receipt handle.",
                    SQS_QUOTE(handle));
}

static bool parse(const json_t *in, enum queue_action action, struct acknowledgement *x,
                  struct sqs_error *e)
{
    if (!sqs_json_required_text(in, "ReceiptHandle", &x->handle, e)) return false;
    if (!queue_receipt_parse(x->handle, &x->receipt)) return fail_handle(e, x->handle);
    if (action == QUEUE_ACTION_DELETE) return true;
    x->visibility_ms = -1;
    return sqs_json_duration(in, "VisibilityTimeout", SQS_VISIBILITY_MAX_S, &x->visibility_ms, e) &&
           (x->visibility_ms >= 0 || sqs_json_fail_missing(e, "VisibilityTimeout"));
}

static bool is_of_queue(const struct queue_receipt *receipt, const struct sqs_queue *q)
{
    return uuid_equal(receipt->topic_id, q->topic_id) && receipt->partition >= 0 &&
           receipt->partition < q->partitions;
}

static void call_partition(struct sqs_request *r, struct acknowledgements *all, int32_t partition)
{
    struct queue_item *items = arena_array(&r->arena, all->batch.n, sizeof *items);
    struct sqs_entry *entries[SQS_BATCH_MAX];
    uint32_t n = 0;
    for (size_t i = 0; i < all->batch.n; i++) {
        struct acknowledgement *x = &all->at[i];
        if (all->batch.entries[i].error.code != SQS_OK || x->receipt.partition != partition)
            continue;
        items[n] = (struct queue_item){ x->receipt.lease, (int32_t)x->visibility_ms };
        entries[n] = &all->batch.entries[i];
        x->item = n++;
    }
    struct queue_request request = { .action = all->action,
                                     .partition = partition,
                                     .items = { items, .n = n } };
    const struct sqs_call *call = sqs_call_queue(r, request);
    for (uint32_t i = 0; i < n; i++) entries[i]->call = call;
}

static bool plan(struct sqs_request *r, void *arg)
{
    struct acknowledgements *all = arg;
    struct sqs_entry *entries = all->batch.entries;
    for (size_t i = 0; i < all->batch.n; i++)
        if (entries[i].error.code == SQS_OK && !is_of_queue(&all->at[i].receipt, &r->queue))
            fail_handle(&entries[i].error, all->at[i].handle);
    for (size_t i = 0; i < all->batch.n; i++)
        if (entries[i].error.code == SQS_OK && entries[i].call == NULL)
            call_partition(r, all, all->at[i].receipt.partition);
    return true;
}

static void read_outcome(struct sqs_entry *entry, const struct acknowledgement *x)
{
    if (entry->call == NULL || entry->call->error != KAFKA_NONE) return;
    const struct queue_response *response = entry->call->sent.response;
    enum queue_outcome outcome = response->results.at[x->item].outcome;
    if (outcome == QUEUE_OUTCOME_NOT_IN_FLIGHT)
        sqs_fail_value(&entry->error, "ReceiptHandle", x->handle,
                       "Message does not exist or is not available for visibility timeout change");
    else if (outcome == QUEUE_OUTCOME_EXPIRED)
        sqs_fail_value(&entry->error, "ReceiptHandle", x->handle, "The receipt handle has expired");
    else if (outcome != QUEUE_OUTCOME_DONE)
        fail_handle(&entry->error, x->handle);
    if (outcome == QUEUE_OUTCOME_NOT_IN_FLIGHT || outcome == QUEUE_OUTCOME_EXPIRED)
        entry->error.advice = "raise the visibility timeout, or make the workers extend it sooner";
}

static bool acknowledge(struct sqs_request *r, enum queue_action action)
{
    struct acknowledgements all = { .action = action };
    struct sqs_entry *entries = all.batch.entries;
    if (!sqs_batch_parse(r, &all.batch)) return false;
    for (size_t i = 0; i < all.batch.n; i++)
        parse(entries[i].in, action, &all.at[i], &entries[i].error);
    if (!sqs_call_run(r, plan, &all)) return false;
    for (size_t i = 0; i < all.batch.n; i++) read_outcome(&entries[i], &all.at[i]);
    return sqs_batch_respond(r, &all.batch, NULL, NULL);
}

bool sqs_delete_message(struct sqs_request *r)
{
    return acknowledge(r, QUEUE_ACTION_DELETE);
}

bool sqs_change_visibility(struct sqs_request *r)
{
    return acknowledge(r, QUEUE_ACTION_CHANGE_VISIBILITY);
}
