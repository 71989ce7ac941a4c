#include "tests/sim/cluster/sim_receivers.h"

#include <jansson.h>
#include <stdio.h>
#include <stdlib.h>

#include "common/base/assert.h"
#include "common/cloud/cloud.h"

enum { LATENCY_MS = 80, STARTS_MAX = 256 };

struct sim_receivers sim_receivers;
static struct cloud clouds[STARTS_MAX];
static size_t starts;

struct exchange {
    struct env *env;
    struct http_call *call;
    struct env_timer timer;
    enum sim_receiver_fault fault;
};

static void accept_alert(struct sim_receiver *r)
{
    json_t *body = json_loads(r->body, 0, NULL);
    const char *code, *state;
    int failed = json_unpack(body, "{s:s, s:s}", "code", &code, "state", &state);
    ASSERT(failed == 0);
    struct sim_alert *a = &r->alerts[problem_code_of(slice_of_text(code))];
    a->is_open = strcmp(state, "open") == 0;
    a->opens += a->is_open;
    a->closes += !a->is_open;
    json_decref(body);
}

static void cancel_call(struct http_call *call)
{
    struct exchange *x = call->backend;
    env_timer_stop(x->env, &x->timer);
    free(x);
    call->backend = NULL;
}

static void respond(struct env_timer *t)
{
    const struct exchange x = *CONTAINER_OF(t, struct exchange, timer);
    const struct http_call_result results[SIM_RECEIVER_FAULTS] = {
        [SIM_RECEIVER_WORKS] = { .status = 202 },
        [SIM_RECEIVER_REJECTS] = { .status = 403,
                                   .body = slice_of_text("No hook " SIM_NOTIFY_SECRET) },
        [SIM_RECEIVER_HANGS] = { .failure = "timeout of /" SIM_NOTIFY_SECRET,
                                 .cause = "Timeout was reached" },
    };
    cancel_call(x.call);
    x.call->cb(x.call, &results[x.fault]);
}

static void start_call(struct http_client *client, struct http_call *call,
                       const struct http_call_request *request)
{
    struct sim_receiver *r = strstr(request->url, "//pager.test/")  ? &sim_receivers.pager
                             : strstr(request->url, "//chat.test/") ? &sim_receivers.chat
                                                                    : &sim_receivers.heartbeat;
    ASSERT((request->body == NULL) == (r == &sim_receivers.heartbeat));
    r->requests++;
    if (request->body != NULL) snprintf(r->body, sizeof r->body, "%s", request->body);
    if (request->body != NULL && r->fault == SIM_RECEIVER_WORKS) accept_alert(r);
    struct exchange *x = call->backend = malloc(sizeof *x);
    ASSERT(x != NULL);
    *x = (struct exchange){ .env = client->env, .call = call, .fault = r->fault };
    env_timer_start(client->env, &x->timer,
                    x->fault == SIM_RECEIVER_HANGS ? HTTP_CALL_TIMEOUT_MS : LATENCY_MS, respond);
}

static void attach(int node, struct env *env)
{
    struct env_file *file;
    if (node >= BROKER(1)) return;
    ASSERT(starts < STARTS_MAX);
    env->cloud = &clouds[starts++];
    *env->cloud = (struct cloud){ .http = { start_call, cancel_call, env } };
    if (env_file_open(env, SIM_NOTIFY_PATH, ENV_OPEN_WRITE | ENV_OPEN_CREATE, &file) != STATUS_OK)
        return;
    bool is_written =
        env_file_write(file, SIM_NOTIFY_FILE, strlen(SIM_NOTIFY_FILE), 0) == STATUS_OK &&
        env_file_datasync(file) == STATUS_OK;
    ASSERT(is_written);
    env_file_close(file);
}

void sim_receivers_configure(struct flotilla_opts *opts)
{
    const char **set = opts->controller_sets;
    while (*set != NULL) set++;
    *set = "notify.file=" SIM_NOTIFY_PATH;
    opts->before_open = attach;
    sim_receivers = (struct sim_receivers){ 0 };
    starts = 0;
}
