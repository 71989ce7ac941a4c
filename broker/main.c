#include <unistd.h>

#include "broker/agent/caught_up.h"
#include "broker/broker.h"
#include "common/program/program.h"

static enum status open_broker(struct env *env, const struct config *config, void **out,
                               struct err *err)
{
    struct broker *b = NULL;
    enum status s = broker_open(env, config_broker(config), &b, err);
    *out = b;
    return s;
}

static void stop_broker(void *self, void (*on_stopped)(void *arg), void *arg)
{
    broker_stop(self, on_stopped, arg);
}

static void free_broker(void *self)
{
    broker_free(self);
}

static void reload(void *self)
{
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

static struct metrics *metrics_of(void *self)
{
    return ((struct broker *)self)->node.metrics;
}

static struct diagnostics *diagnostics_of(void *self)
{
    return &((struct broker *)self)->node.diagnostics;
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
        .reload = reload,
    };
    return program_main(&program, argc, argv, environ);
}
