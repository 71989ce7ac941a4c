#include "tests/sim/cluster/registry_client.h"

#include <stdlib.h>

#include "common/base/array.h"

enum { PATIENCE_MS = 600000 };

struct registry_client {
    struct flotilla *f;
    struct arena arena;
    ARRAY_OF(struct registry_exchange *) exchanges;
};

struct registry_client *registry_client_new(struct flotilla *f)
{
    struct registry_client *c = calloc(1, sizeof *c);
    ASSERT(c != NULL);
    c->f = f;
    arena_init(&c->arena, SIZE_MAX);
    return c;
}

void registry_client_free(struct registry_client *c)
{
    for (size_t i = 0; i < c->exchanges.n; i++) json_decref(c->exchanges.at[i]->body);
    ARRAY_FREE(&c->exchanges);
    arena_close(&c->arena);
    free(c);
}

static void on_response(struct registry_route *route, const struct rest_response *response)
{
    struct registry_exchange *x = CONTAINER_OF(route, struct registry_exchange, route);
    ASSERT(x->status == 0);
    x->status = response->status;
    x->body = json_loadb((const char *)response->body.at, response->body.n, JSON_DECODE_ANY, NULL);
}

static void start(void *arg)
{
    struct registry_exchange *x = arg;
    registry_route_start(x->router, &x->route);
}

struct registry_exchange *registry_client_send(struct registry_client *c, int controller,
                                               struct rest_request request)
{
    struct registry_exchange *x = arena_alloc(&c->arena, sizeof *x);
    struct controller *target = flotilla_controller(c->f, controller);
    struct sim_process *process = flotilla_process(c->f, CONTROLLER(controller));
    ARRAY_APPEND(&c->exchanges, x);
    if (target == NULL || target->is_stopping || sim_process_is_paused(process)) return x;
    x->process = process;
    x->incarnation = sim_process_incarnation(process);
    x->router = target->registry_router;
    x->route = (struct registry_route){
        .request = { arena_slice(&c->arena, request.method), arena_slice(&c->arena, request.target),
                     arena_slice(&c->arena, request.body) },
        .address = "[::]:40000",
        .cb = on_response,
    };
    sim_process_call(process, start, x);
    return x;
}

bool registry_exchange_is_pending(const struct registry_exchange *x)
{
    return x->status == 0 && x->process != NULL && sim_process_is_alive(x->process) &&
           sim_process_incarnation(x->process) == x->incarnation;
}

struct registry_exchange *registry_exchange_await(struct registry_exchange *x)
{
    for (int ms = 0; registry_exchange_is_pending(x); ms++) {
        ASSERT(ms < PATIENCE_MS);
        sim_run_for(sim_process_sim(x->process), 1);
    }
    return x;
}

struct registry_exchange *registry_client_ask(struct registry_client *c, int controller,
                                              const char *method, const char *target,
                                              const char *body)
{
    struct rest_request request = { slice_of_text(method), slice_of_text(target),
                                    slice_of_text(body != NULL ? body : "") };
    return registry_exchange_await(registry_client_send(c, controller, request));
}

int32_t registry_exchange_number(const struct registry_exchange *x, const char *name)
{
    return (int32_t)json_integer_value(json_object_get(x->body, name));
}

const char *registry_exchange_text(const struct registry_exchange *x, const char *name)
{
    const char *text = json_string_value(json_object_get(x->body, name));
    return text != NULL ? text : "";
}
