#include "tests/sim/cluster/sim_identity.h"

#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <time.h>

#include "common/cloud/cloud.h"
#include "common/s3/identity_store.h"

enum { LATENCY_MS = 30, BODY_SIZE = 512 };

struct sim_identity_node {
    struct sim_identity *service;
    struct sim_process *process;
    struct cloud cloud;
    struct credential_cache *cache;
    struct object_store *identity_store, checker, *bucket; /* in the order of an attempt */
    uint64_t expiry_ms;                                    /* of its latest bucket credentials */
};

struct exchange {
    struct sim_identity_node *node;
    struct http_call *call;
    struct env_timer timer;
    enum sim_identity_fault fault;
    bool is_oauth;
};

static void require(const struct sim_identity_node *n, bool holds, const char *otherwise)
{
    if (holds) return;
    fprintf(stderr, "%s %s\n", sim_process_name(n->process), otherwise);
    sim_print_tail(sim_process_sim(n->process), 20);
    abort();
}

uint64_t sim_identity_token_expiry_ms(struct slice message)
{
    char text[BODY_SIZE];
    slice_to_text(message, text, sizeof text);
    const char *token = strstr(text, SIM_IDENTITY_SECRET);
    return token != NULL ? strtoull(token + strlen(SIM_IDENTITY_SECRET), NULL, 10) : 0;
}

/* ---- the service ---- */

static void issue_token(const struct sim_identity_node *n, char body[BODY_SIZE])
{
    unsigned lifetime_s = n->service->lifetime_s;
    snprintf(body, BODY_SIZE, "{\"access_token\":\"%s%" PRIu64 "\",\"expires_in\":%u}",
             SIM_IDENTITY_SECRET,
             sim_now_ms(sim_process_sim(n->process)) + lifetime_s * UINT64_C(1000), lifetime_s);
}

/* The times are those of the node's own clocks, which a test may have moved. */
static void issue_credentials(struct sim_identity_node *n, char body[BODY_SIZE])
{
    struct env *env = n->cloud.http.env;
    time_t expiration = env_wall_ms(env) / 1000 + n->service->lifetime_s;
    char text[32];
    struct tm t;
    strftime(text, sizeof text, "%FT%TZ", gmtime_r(&expiration, &t));
    n->service->late_renewals += n->expiry_ms != 0 && env_now_ms(env) >= n->expiry_ms;
    n->expiry_ms = env_now_ms(env) + n->service->lifetime_s * UINT64_C(1000);
    snprintf(body, BODY_SIZE,
             "{\"AccessKeyId\":\"id\",\"SecretAccessKey\":\"%s\",\"Token\":\"%s%" PRIu64
             "\",\"Expiration\":\"%s\"}",
             SIM_IDENTITY_SECRET, SIM_IDENTITY_SECRET, n->expiry_ms, text);
}

static void cancel_call(struct http_call *call)
{
    struct exchange *x = call->backend;
    env_timer_stop(x->node->cloud.http.env, &x->timer);
    free(x);
    call->backend = NULL;
}

static void respond(struct env_timer *t)
{
    const struct exchange x = *CONTAINER_OF(t, struct exchange, timer);
    char issued[BODY_SIZE] = "";
    if (x.fault == SIM_IDENTITY_NO_FAULT && x.is_oauth) issue_token(x.node, issued);
    if (x.fault == SIM_IDENTITY_NO_FAULT && !x.is_oauth) issue_credentials(x.node, issued);
    const struct http_call_result results[SIM_IDENTITY_FAULTS] = {
        [SIM_IDENTITY_NO_FAULT] = { .status = 200, .body = slice_of_text(issued) },
        [SIM_IDENTITY_FAIL] = { .status = 503, .body = slice_of_text("Down for maintenance") },
        [SIM_IDENTITY_REJECT] = { .status = 403,
                                  .body = slice_of_text("No role for " SIM_IDENTITY_SECRET) },
        [SIM_IDENTITY_HANG] = { .failure = "the request timed out" },
        [SIM_IDENTITY_GARBAGE] = { .status = 200,
                                   .body =
                                       slice_of_text("{\"Token\":\"" SIM_IDENTITY_SECRET "\"}") },
    };
    x.node->service->responses++;
    cancel_call(x.call);
    x.call->cb(x.call, &results[x.fault]);
    require(x.node, sim_process_trace_count(x.node->process, SIM_IDENTITY_SECRET) == 0,
            "has logged a secret");
}

static void start_call(struct http_client *client, struct http_call *call,
                       const struct http_call_request *request)
{
    struct sim_identity_node *n = CONTAINER_OF(client, struct sim_identity_node, cloud.http);
    struct exchange *x = call->backend = malloc(sizeof *x);
    ASSERT(x != NULL && strcmp(request->url, SIM_IDENTITY_URL) == 0);
    *x = (struct exchange){
        .node = n, .call = call, .fault = n->service->fault, .is_oauth = request->body != NULL
    };
    n->service->requests++;
    env_timer_start(client->env, &x->timer,
                    x->fault == SIM_IDENTITY_HANG ? HTTP_CALL_TIMEOUT_MS : LATENCY_MS, respond);
}

/* ---- in front of the bucket ---- */

static void start_attempt(struct object_store *store, struct object_attempt *a)
{
    struct sim_identity_node *n = CONTAINER_OF(store, struct sim_identity_node, checker);
    uint64_t expiry_ms = sim_identity_token_expiry_ms(slice_of_text(a->credentials->session_token));
    require(n, env_now_ms(n->cloud.http.env) < expiry_ms,
            "sends expired credentials to the bucket");
    n->bucket->start(n->bucket, a);
}

static void cancel_attempt(struct object_store *store, struct object_attempt *a)
{
    struct object_store *bucket = CONTAINER_OF(store, struct sim_identity_node, checker)->bucket;
    bucket->cancel(bucket, a);
}

struct sim_identity_node *sim_identity_attach(struct sim_identity *service,
                                              struct sim_process *process)
{
    struct env *env = sim_process_env(process);
    struct sim_identity_node *n = malloc(sizeof *n);
    ASSERT(n != NULL);
    *n =
        (struct sim_identity_node){ .service = service,
                                    .process = process,
                                    .cloud.http = { start_call, cancel_call, env },
                                    .checker = { .start = start_attempt, .cancel = cancel_attempt },
                                    .bucket = env->object_store };
    env->cloud = &n->cloud;
    if (n->bucket == NULL) return n;
    struct cloud_identity *identity = cloud_identity_new(CLOUD_CONTAINER);
    identity->url = SIM_IDENTITY_URL;
    identity->secret = SIM_IDENTITY_SECRET;
    n->cache = credential_cache_new(&n->cloud.http, identity);
    env->object_store = n->identity_store = identity_store_new(env, &n->checker, n->cache);
    return n;
}

void sim_identity_detach(struct sim_identity_node *node)
{
    if (node == NULL) return;
    identity_store_free(node->identity_store);
    credential_cache_free(node->cache);
    free(node);
}
