/* SQS's operations are straight-line code, so each request gets a thread:
 *
 * 1. The loop copies the request and starts the thread.
 * 2. The thread serves it like an HTTP request that has already logged in.
 * 3. The thread has the loop respond, and the loop joins it.
 *
 * If the broker stops first, the loop responds at once, and sqs_runner_free joins the thread. */
#include "broker/http/sqs_runner.h"

#include <stdlib.h>
#include <strings.h>

#include "broker/sqs/sqs.h"
#include "common/base/assert.h"
#include "common/bridge/bridge.h"
#include "proto/gen/queue_admin.h"

enum { THREADS_MAX = 8, PARAMETERS_BYTES_MAX = KIB(16), HTTP_STATUS_DENIED = 403 };

static const char STOPPING[] = "The broker is stopping. Try another one.";

static const char *const targets[] = {
    [QUEUE_ADMIN_OPERATION_CREATE_QUEUE] = "AmazonSQS.CreateQueue",
    [QUEUE_ADMIN_OPERATION_PURGE_QUEUE] = "AmazonSQS.PurgeQueue",
    [QUEUE_ADMIN_OPERATION_DELETE_QUEUE] = "AmazonSQS.DeleteQueue",
    [QUEUE_ADMIN_OPERATION_GET_QUEUE_ATTRIBUTES] = "AmazonSQS.GetQueueAttributes",
    [QUEUE_ADMIN_OPERATION_SET_QUEUE_ATTRIBUTES] = "AmazonSQS.SetQueueAttributes",
};

struct sqs_runner {
    struct gateway *gateway;
    struct bridge *bridge;
    struct list operations;
    size_t operations_n;
    bool is_stopped;
};

struct operation {
    struct sqs_runner *runner;
    struct request *request; /* the loop's; NULL once it has a response */
    struct list node;
    pthread_t thread;
    /* The thread's. */
    const char *target;
    struct principal principal;
    char address[ENV_PEER_TEXT_SIZE];
    struct exchange_request exchange_request;
    struct exchange_response response;
    struct exchange_transport transport;
    struct exchange *exchange;
    struct bridge_call call;
    uint8_t parameters[];
};

static void refuse(struct request *take_r, enum kafka_error error, const char *text)
{
    struct queue_admin_response response = { .error_code = (int16_t)error,
                                             .error_message = slice_of_text(text),
                                             .body = slice_of_text("") };
    REQUEST_RESPOND(take_r, queue_admin, &response);
}

static void join(struct operation *take_o)
{
    int failed = pthread_join(take_o->thread, NULL);
    ASSERT(failed == 0);
    list_remove(&take_o->node);
    take_o->runner->operations_n--;
    free(take_o->response.body);
    free(take_o);
}

/* ---- the transport ---- */

static struct operation *owner_of(struct exchange_transport *t)
{
    return CONTAINER_OF(t, struct operation, transport);
}

static const char *header(struct exchange_transport *t, const char *name)
{
    return strcasecmp(name, "X-Amz-Target") == 0 ? owner_of(t)->target : NULL;
}

static void begin_run(struct bridge_call *call)
{
    exchange_begin_run(CONTAINER_OF(call, struct operation, call)->exchange);
}

static bool run(struct exchange_transport *t, struct exchange *x)
{
    struct operation *o = owner_of(t);
    o->exchange = x;
    o->call = (struct bridge_call){ .start = begin_run };
    return bridge_run(o->runner->bridge, &o->call);
}

static void on_run_end(struct exchange_transport *t)
{
    bridge_finish(&owner_of(t)->call);
}

/* An operation runs to its end even if its client has gone, so nothing is watched. */
static bool always(struct exchange_transport *t)
{
    return true;
}

/* ---- the steps ---- */

static void respond(struct bridge_call *call)
{
    struct operation *o = CONTAINER_OF(call, struct operation, call);
    struct queue_admin_response response = {
        .error_code = o->response.status == HTTP_STATUS_DENIED ? KAFKA_TOPIC_AUTHORIZATION_FAILED
                                                               : KAFKA_NONE,
        .http_status = (int16_t)o->response.status,
        .body = slice_of(o->response.body, o->response.body_bytes),
    };
    REQUEST_RESPOND(o->request, queue_admin, &response);
    bridge_finish(call);
    join(o);
}

static void *serve(void *arg)
{
    struct operation *o = arg;
    o->response =
        gateway_serve(o->runner->gateway, &sqs_protocol, &o->exchange_request, &o->transport);
    o->call = (struct bridge_call){ .start = respond };
    (void)bridge_run(o->runner->bridge, &o->call);
    return NULL;
}

static struct operation *operation_new(struct sqs_runner *s, struct request *r)
{
    const struct queue_admin_request *q = REQUEST_DECODED(r, queue_admin);
    struct operation *o = calloc(1, sizeof *o + q->parameters.n);
    ASSERT(o != NULL);
    list_init(&o->node);
    o->runner = s;
    o->request = r;
    o->target = targets[q->operation];
    o->principal = r->principal;
    memcpy(o->address, r->address, sizeof o->address);
    if (q->parameters.n > 0) memcpy(o->parameters, q->parameters.at, q->parameters.n);
    o->exchange_request =
        (struct exchange_request){ .method = "POST",
                                   .target = "/",
                                   .body = slice_of(o->parameters, q->parameters.n),
                                   .ip = r->ip,
                                   .address = o->address,
                                   .principal = &o->principal };
    o->transport = (struct exchange_transport){ .header = header,
                                                .run = run,
                                                .on_wait = always,
                                                .on_run_end = on_run_end,
                                                .has_client = always,
                                                .is_wanted = always };
    return o;
}

void sqs_runner_start(struct sqs_runner *s, struct request *take_r)
{
    if (s->is_stopped) {
        refuse(take_r, KAFKA_REQUEST_TIMED_OUT, STOPPING);
        return;
    }
    if (REQUEST_DECODED(take_r, queue_admin)->parameters.n > PARAMETERS_BYTES_MAX) {
        refuse(take_r, KAFKA_INVALID_REQUEST, "The parameters are larger than 16 KiB.");
        return;
    }
    struct operation *o = operation_new(s, take_r);
    if (s->operations_n == THREADS_MAX || pthread_create(&o->thread, NULL, serve, o) != 0) {
        free(o);
        refuse(take_r, KAFKA_THROTTLING_QUOTA_EXCEEDED,
               "The broker is changing too many queues at once. Try again.");
        return;
    }
    list_push_back(&s->operations, &o->node);
    s->operations_n++;
}

struct sqs_runner *sqs_runner_new(struct env *env, struct gateway *gateway)
{
    struct sqs_runner *s = calloc(1, sizeof *s);
    ASSERT(s != NULL);
    s->gateway = gateway;
    s->bridge = bridge_new(env);
    list_init(&s->operations);
    return s;
}

void sqs_runner_stop(struct sqs_runner *s)
{
    s->is_stopped = true;
    bridge_stop(s->bridge);
    LIST_FOR_EACH(node, &s->operations)
    {
        struct operation *o = LIST_ENTRY(node, struct operation, node);
        refuse(o->request, KAFKA_REQUEST_TIMED_OUT, STOPPING);
        o->request = NULL;
    }
}

void sqs_runner_free(struct sqs_runner *s)
{
    LIST_FOR_EACH_SAFE(node, &s->operations)
    {
        join(LIST_ENTRY(node, struct operation, node));
    }
    bridge_free(s->bridge);
    free(s);
}
