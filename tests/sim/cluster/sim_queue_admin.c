#include "tests/sim/cluster/sim_queue_admin.h"

#include <stdlib.h>

#include "broker/context/context.h"
#include "common/base/assert.h"
#include "proto/gen/queue_admin.h"
#include "tests/sim/cluster/sim_http.h"

static const char *const sqs_operations[] = {
    [QUEUE_ADMIN_OPERATION_CREATE_QUEUE] = "CreateQueue",
    [QUEUE_ADMIN_OPERATION_PURGE_QUEUE] = "PurgeQueue",
    [QUEUE_ADMIN_OPERATION_DELETE_QUEUE] = "DeleteQueue",
    [QUEUE_ADMIN_OPERATION_GET_QUEUE_ATTRIBUTES] = "GetQueueAttributes",
    [QUEUE_ADMIN_OPERATION_SET_QUEUE_ATTRIBUTES] = "SetQueueAttributes",
};

struct queue_admin_call {
    struct request *request;
    int broker;
    struct sim_http *http;
};

static struct flotilla *served_cluster;

static void respond_to_call(void *arg)
{
    struct queue_admin_call *call = arg;
    const struct exchange_response *result = sim_http_response(call->http);
    struct queue_admin_response response = { .http_status = (int16_t)result->status,
                                             .body = slice_of(result->body, result->body_bytes) };
    REQUEST_RESPOND(call->request, queue_admin, &response);
}

static void poll_call(void *arg)
{
    struct queue_admin_call *call = arg;
    const struct queue_admin_request *q = REQUEST_DECODED(call->request, queue_admin);
    if (call->http == NULL)
        call->http =
            sim_http_start(served_cluster,
                           &(struct sim_http_request){ call->broker, sqs_operations[q->operation],
                                                       .body = q->parameters });
    int status = sim_http_poll(call->http);
    ASSERT(status != SIM_HTTP_NO_RESPONSE);
    if (status == 0) {
        sim_at(flotilla_sim(served_cluster), 1, poll_call, call);
        return;
    }
    sim_process_call(flotilla_process(served_cluster, BROKER(call->broker)), respond_to_call, call);
    sim_http_free(call->http);
    free(call);
}

static void begin_call(struct sqs_runner *unused, struct request *take_r)
{
    struct queue_admin_call *call = malloc(sizeof *call);
    ASSERT(call != NULL);
    *call = (struct queue_admin_call){ take_r, .broker = broker_of(take_r)->config->node_id };
    sim_at(flotilla_sim(served_cluster), 0, poll_call, call);
}

void sim_queue_admin_install(struct flotilla *f)
{
    served_cluster = f;
    for (int n = 1; n <= flotilla_brokers(f); n++) flotilla_broker(f, n)->run_sqs = begin_call;
}
