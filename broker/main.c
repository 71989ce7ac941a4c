#include <unistd.h>

#include "broker/agent/caught_up.h"
#include "broker/broker.h"
#include "broker/http/http_api_server.h"
#include "broker/http/sqs_runner.h"
#include "common/program/program.h"

static enum status open_broker(struct env *env, const struct config *config, void **out,
                               struct err *err)
{
    struct broker *b = NULL;
    enum status s = broker_open(env, config_broker(config), &b, err);
    *out = b;
    if (s != STATUS_OK) return s;
    b->sqs_runner = sqs_runner_new(env, b->gateway);
    b->run_sqs = sqs_runner_start;
    struct http_api_server_opts opts = {
        .env = env,
        .config = b->config,
        .metrics = b->node.metrics,
        .gateway = b->gateway,
        .service = b->node.service,
        .at_limit = &b->node.http_limit,
    };
    return http_api_server_open(&opts, &b->http_api_server, err);
}

static void on_drained(void *self)
{
    struct broker *b = self;
    sqs_runner_stop(b->sqs_runner);
    broker_stop(b, b->on_stopped, b->on_stopped_arg);
}

static void stop_broker(void *self, void (*on_stopped)(void *arg), void *arg)
{
    struct broker *b = self;
    b->on_stopped = on_stopped;
    b->on_stopped_arg = arg;
    http_api_server_drain(b->http_api_server, on_drained, b);
}

static void free_broker(void *self)
{
    http_api_server_free(((struct broker *)self)->http_api_server);
    sqs_runner_free(((struct broker *)self)->sqs_runner);
    broker_free(self);
}

static void reload(void *self)
{
    http_api_server_reload(((struct broker *)self)->http_api_server);
    broker_reload(self);
}

static bool is_ready(void *self, char reason[256])
{
    return broker_is_ready(self, reason);
}

static bool has_caught_up(void *self, char reason[256])
{
    return caught_up_poll(((struct broker *)self)->agent, reason);
}

static struct listener_limit *http_limit_of(void *self)
{
    return &((struct broker *)self)->node.http_limit;
}

static struct metrics *metrics_of(void *self)
{
    return ((struct broker *)self)->node.metrics;
}

static struct diagnostics *diagnostics_of(void *self)
{
    return &((struct broker *)self)->node.diagnostics;
}

static int32_t running_level(struct env *env, const struct config *config)
{
    const struct config_broker *c = config_broker(config);
    return identity_peek_level(env, c->data, (struct process_id){ c->node_id, PROCESS_BROKER });
}

int main(int argc, char **argv)
{
    static const struct program program = {
        .which = CONFIG_BROKER,
        .open = open_broker,
        .stop = stop_broker,
        .free = free_broker,
        .is_ready = is_ready,
        .has_caught_up = has_caught_up,
        .metrics = metrics_of,
        .diagnostics = diagnostics_of,
        .http_limit = http_limit_of,
        .reload = reload,
        .running_level = running_level,
    };
    return program_main(&program, argc, argv, environ);
}
