/* Relay: the controller leader makes a request for a user of the web console. */
#include "broker/context/context.h"
#include "broker/handlers/handlers.h"
#include "common/base/assert.h"
#include "common/rpc/relayed.h"

struct relay {
    struct relayed inner;
    struct request *request;
};

static const char *first_kafka_listener(const struct config_broker *config)
{
    for (size_t i = 0; i < config->listeners.count; i++)
        if (config->listeners.item[i].kind == CONFIG_LISTENER_KAFKA)
            return config->listeners.item[i].name;
    UNREACHABLE();
}

static void on_served(struct relayed *inner, enum status result, struct piece body,
                      const char *text)
{
    relayed_respond(CONTAINER_OF(inner, struct relay, inner)->request, result, body, text);
}

static void on_gone(struct request *r)
{
    relayed_abandon(&((struct relay *)r->user)->inner);
}

void handle_relay(struct request *take_r)
{
    struct broker *b = broker_of(take_r);
    const struct relay_request *q = REQUEST_DECODED(take_r, relay);
    struct relay *relay = arena_alloc(&take_r->arena, sizeof *relay);
    request_let_pass(take_r); /* the controller's commands must not wait behind a Fetch */
    if (relay == NULL) {
        request_hang_up(take_r, "Relay exceeds the memory limit of one request");
        return;
    }
    relay->request = take_r;
    relay->inner = (struct relayed){ .env = b->env,
                                     .service = b->node.service,
                                     .kind = LISTENER_KAFKA,
                                     .listener = first_kafka_listener(b->config),
                                     .cb = on_served };
    take_r->user = relay;
    take_r->on_gone = on_gone;
    relayed_start(&relay->inner, q);
}
