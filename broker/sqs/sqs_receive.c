/* ReceiveMessage:
 *
 * 1. Lease messages in a random partition, so that a busy partition cannot starve the others.
 * 2. If it has none, wait at the leaders of all partitions. A wait leases nothing, so a client that
 *    goes away hides no message.
 * 3. Lease in a partition that reports work. If another client was faster, go back to step 2.
 * 4. Respond. The gateway takes back any lease that does not reach the client.
 *
 * A partition that fails is left out for the rest of the request. The request then fails only if it
 * finds no message elsewhere. */
#include "broker/sqs/sqs_leased.h"

enum {
    FROM_QUEUE = -1,
    NO_PARTITION = -1,
    /* Of a queue with more partitions, a poll watches so many at a time, each time for GLANCE_MS. */
    WATCHED_MAX = 64,
    /* Also how long a short poll gives the other partitions to report work. */
    GLANCE_MS = 200,
    /* Bounds the memory of a poll that other clients always overtake. */
    CALLS_MAX = 2048,
};

struct receive {
    int64_t max_messages, visibility_ms, wait_ms;
    struct sqs_selection wanted;
    uint64_t deadline_ms;
    int32_t partitions; /* when the request began */
    int32_t chosen;     /* where to lease next, or NO_PARTITION */
    int32_t last_watched;
    size_t calls_n;
    bool *has_failed; /* by partition */
    int32_t failed_n;
    struct sqs_error failure; /* the latest */
};

static bool parse(struct sqs_request *r, struct receive *x)
{
    struct sqs_error *e = &r->error;
    *x = (struct receive){ .max_messages = 1, .visibility_ms = FROM_QUEUE, .wait_ms = FROM_QUEUE };
    return sqs_json_count(r->in, "MaxNumberOfMessages", SQS_BATCH_MAX, &x->max_messages, e) &&
           sqs_json_duration(r->in, "VisibilityTimeout", SQS_VISIBILITY_MAX_S, &x->visibility_ms,
                             e) &&
           sqs_json_duration(r->in, "WaitTimeSeconds", SQS_WAIT_MAX_S, &x->wait_ms, e) &&
           sqs_json_names(r->in, "MessageAttributeNames", &x->wanted.attributes, e) &&
           sqs_json_names(r->in, "MessageSystemAttributeNames", &x->wanted.system_attributes, e) &&
           sqs_json_names(r->in, "AttributeNames", &x->wanted.legacy_system_attributes, e);
}

static int64_t left_ms(const struct sqs_request *r, const struct receive *x)
{
    return (int64_t)x->deadline_ms - (int64_t)exchange_now_ms(r->exchange);
}

static bool plan_lease(struct sqs_request *r, void *arg)
{
    struct receive *x = arg;
    sqs_call_queue(r, (struct queue_request){ .action = QUEUE_ACTION_RECEIVE,
                                              .partition = x->chosen,
                                              .max_records = (int32_t)x->max_messages,
                                              .visibility_ms = (int32_t)x->visibility_ms });
    x->chosen = NO_PARTITION;
    return true;
}

static bool plan_first_lease(struct sqs_request *r, void *arg)
{
    struct receive *x = arg;
    const int64_t *attributes = r->queue.attributes.numbers;
    if (x->visibility_ms == FROM_QUEUE) x->visibility_ms = attributes[SQS_VISIBILITY_MS];
    if (x->wait_ms == FROM_QUEUE) x->wait_ms = attributes[SQS_WAIT_MS];
    x->deadline_ms = exchange_now_ms(r->exchange) + (uint64_t)x->wait_ms;
    x->partitions = r->queue.partitions;
    x->has_failed = arena_array(&r->arena, (size_t)x->partitions, sizeof *x->has_failed);
    x->chosen = x->last_watched = sqs_request_pick_partition(r, r->queue.topic_id);
    return plan_lease(r, x);
}

static bool plan_waits(struct sqs_request *r, void *arg)
{
    struct receive *x = arg;
    int64_t wait_ms = left_ms(r, x);
    if (wait_ms <= 0 || x->partitions > WATCHED_MAX) wait_ms = GLANCE_MS;
    for (int32_t i = 0; i < x->partitions && i < WATCHED_MAX; i++) {
        x->last_watched = (x->last_watched + 1) % x->partitions;
        if (x->has_failed[x->last_watched]) continue;
        sqs_call_queue(r, (struct queue_request){ .action = QUEUE_ACTION_WAIT,
                                                  .partition = x->last_watched,
                                                  .max_records = (int32_t)x->max_messages,
                                                  .max_wait_ms = (int32_t)wait_ms });
        x->calls_n++;
    }
    return true;
}

/* A failed wait also leads to a lease, which rides out a passing error or reports a lasting one. */
static int32_t choose_partition(const struct sqs_call *waits)
{
    int32_t failed = NO_PARTITION;
    for (const struct sqs_call *call = waits; call != NULL; call = call->next) {
        const struct queue_response *response = call->sent.response;
        if (call->error == KAFKA_NONE && response->has_work) return call->sent.partition;
        if (call->error != KAFKA_NONE && !call->sent.is_canceled) failed = call->sent.partition;
    }
    return failed;
}

/* A leader with too many waits must shed this poll, not get it again at once. */
static bool check_overload(struct sqs_request *r)
{
    for (const struct sqs_call *call = r->calls; call != NULL; call = call->next)
        if (call->error == KAFKA_THROTTLING_QUOTA_EXCEEDED) return sqs_call_check(call, &r->error);
    return true;
}

static bool may_wait(const struct sqs_request *r, const struct receive *x)
{
    bool has_unasked_partitions = x->partitions > 1 && x->calls_n == 0;
    return (left_ms(r, x) > 0 || has_unasked_partitions) && x->failed_n < x->partitions &&
           x->calls_n < CALLS_MAX && !exchange_is_draining(r->exchange);
}

/* Sets x->chosen, unless the poll ends first. */
static bool await_work(struct sqs_request *r, struct receive *x)
{
    while (x->chosen == NO_PARTITION && may_wait(r, x)) {
        if (!sqs_call_run(r, plan_waits, x) || !check_overload(r)) return false;
        x->chosen = choose_partition(r->calls);
    }
    return true;
}

/* Returns whether the call has leased messages. */
static bool read_lease(struct receive *x, const struct sqs_call *call)
{
    const struct queue_response *response = call->sent.response;
    if (!sqs_call_check(call, &x->failure)) {
        x->has_failed[call->sent.partition] = true;
        x->failed_n++;
        return false;
    }
    /* Amazon reports this limit only to a short poll. */
    if (response->is_full && x->wait_ms == 0)
        sqs_fail(&x->failure, SQS_OVER_LIMIT,
                 "Too many messages of this queue are in flight. Delete those that are done.");
    return response->messages.n > 0;
}

/* Sets *lease to the call that has leased messages, if any has. */
static bool poll_queue(struct sqs_request *r, struct receive *x, const struct sqs_call **lease)
{
    if (!sqs_call_run(r, plan_first_lease, x)) return false;
    while (!read_lease(x, r->calls)) {
        if (x->failure.code != SQS_ACCESS_DENIED && !await_work(r, x)) return false;
        if (x->chosen == NO_PARTITION) {
            r->error = x->failure;
            return r->error.code == SQS_OK;
        }
        if (!sqs_call_run(r, plan_lease, x)) return false;
    }
    *lease = r->calls;
    return true;
}

bool sqs_receive_message(struct sqs_request *r)
{
    struct receive x;
    const struct sqs_call *lease = NULL;
    if (!parse(r, &x)) return false;
    if (poll_queue(r, &x, &lease)) return lease == NULL || sqs_leased_print(r, lease, &x.wanted);
    /* A planned restart is no failure, and some workers stop polling after one error. */
    if (r->error.code == SQS_UNAVAILABLE && exchange_is_draining(r->exchange))
        r->error.code = SQS_OK;
    return r->error.code == SQS_OK;
}
