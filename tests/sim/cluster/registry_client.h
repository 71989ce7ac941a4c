/* Requests to the schema registry of a simulated cluster. They enter a controller where its HTTP
 * server would hand them over, as User:ANONYMOUS. */
#ifndef FLOTILLA_TESTS_SIM_CLUSTER_REGISTRY_CLIENT_H
#define FLOTILLA_TESTS_SIM_CLUSTER_REGISTRY_CLIENT_H

#include <jansson.h>

#include "controller/api/registry_route.h"
#include "tests/sim/cluster/flotilla.h"

struct registry_client;

/* Lives as long as its client. */
struct registry_exchange {
    int status;   /* 0 without a response */
    json_t *body; /* NULL if it is not JSON */
    /* private */
    struct registry_route route;
    struct registry_router *router;
    struct sim_process *process;
    uint32_t incarnation;
};

struct registry_client *registry_client_new(struct flotilla *f);
/* No exchange may be pending. */
void registry_client_free(struct registry_client *c);

/* `controller` is n of CONTROLLER(n). The request is copied. This does not run the world. */
struct registry_exchange *registry_client_send(struct registry_client *c, int controller,
                                               struct rest_request request);
/* False once it has a response, or its controller has died. */
bool registry_exchange_is_pending(const struct registry_exchange *x);
/* Both run the world until then. `body` may be NULL. */
struct registry_exchange *registry_exchange_await(struct registry_exchange *x);
struct registry_exchange *registry_client_ask(struct registry_client *c, int controller,
                                              const char *method, const char *target,
                                              const char *body);

/* A member of the response; 0 or "" if it has none. */
int32_t registry_exchange_number(const struct registry_exchange *x, const char *name);
const char *registry_exchange_text(const struct registry_exchange *x, const char *name);

#endif
