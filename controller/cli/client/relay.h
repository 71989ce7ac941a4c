/* Carries a command's requests for it, so that the command opens no connection. The web console
 * runs commands inside a controller this way, as the user who is signed in. */
#ifndef FLOTILLA_CLI_RELAY_H
#define FLOTILLA_CLI_RELAY_H

#include "common/base/err.h"
#include "controller/cli/client/exchange.h"
#include "controller/cli/client/loop.h"
#include "proto/gen/relay.h"

struct registry;

struct cli_relay {
    struct registry *registry; /* the console's schema registry; may be NULL */
    /* Sends one request and waits. `q` lacks the fields that identify the user. The response's body
     * is allocated in `a`. STATUS_UNREACHABLE means that the request was not delivered. */
    enum status (*send)(struct cli_relay *relay, struct relay_request *q, struct arena *a,
                        struct slice *response, struct err *err);
};

/* As controllers_ask. */
enum status cli_relay_to_controllers(struct cli_relay *relay, struct loop *loop,
                                     const struct exchange *x, const void *request,
                                     uint64_t timeout_ms, struct arena *a, void *response,
                                     struct err *err);
/* As brokers_ask. A negative node id means any broker. */
enum status cli_relay_to_broker(struct cli_relay *relay, int32_t node_id, const struct exchange *x,
                                const void *request, uint64_t timeout_ms, struct arena *a,
                                void *response, struct err *err);

#endif
