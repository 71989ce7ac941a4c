/* Carries a command's requests for it, so that the command opens no connection. The web console
 * runs commands inside a controller this way, as the user who is signed in. */
#ifndef FLOTILLA_CLI_RELAY_H
#define FLOTILLA_CLI_RELAY_H

#include "common/base/err.h"
#include "controller/cli/client/exchange.h"
#include "controller/cli/client/loop.h"
#include "proto/gen/relay.h"

struct broker_request;
struct registry;

/* Bounds what one command has under way in the controller. */
enum { RELAY_CALLS_MAX = 16 };

struct relay_call {
    struct relay_request request; /* without the fields that identify the user */
    struct piece body;            /* of the request */
    struct arena *arena;          /* of the response */
    /* Results. STATUS_UNREACHABLE means that the request was not delivered. */
    struct err *err;
    enum status status;
    struct slice response;
};

struct cli_relay {
    struct registry *registry; /* the console's schema registry; may be NULL */
    /* Sends the requests at once, and waits for all of them. */
    void (*send)(struct cli_relay *relay, struct relay_call *calls, size_t n);
};

/* As controllers_ask. */
enum status cli_relay_to_controllers(struct cli_relay *relay, struct loop *loop,
                                     const struct exchange *x, const void *request,
                                     uint64_t timeout_ms, struct arena *a, void *response,
                                     struct err *err);
/* Ends the first of the started requests, and together with it those that follow it to other brokers.
 * Returns their number. A negative node id means any broker. */
size_t cli_relay_to_brokers(struct cli_relay *relay, struct broker_request *const *requests,
                            size_t n);

#endif
