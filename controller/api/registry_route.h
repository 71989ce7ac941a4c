/* Decides which controller answers a request that reached the schema registry's HTTP server:
 *
 * 1. A lookup by id is first tried on this controller's copy.
 * 2. Everything else, and a miss, is relayed to the leader.
 * 3. If no leader responds, this controller answers from its copy.
 * 4. If that is not possible either, step 2 is repeated for as long as an election takes. The
 *    response then has the status 503.
 *
 * Step 4 also follows if the leader lacks an id that a mirror may be about to copy.
 *
 * Used only on the event loop. */
#ifndef FLOTILLA_CONTROLLER_API_REGISTRY_ROUTE_H
#define FLOTILLA_CONTROLLER_API_REGISTRY_ROUTE_H

#include "controller/api/relay.h"
#include "controller/registry/schema_registry.h"

/* Owned by struct controller. */
struct registry_router *registry_router_new(struct controller *controller);
/* Makes the callbacks of all routes come as soon as possible. No route may start afterwards. */
void registry_router_stop(struct registry_router *router);
void registry_router_free(struct registry_router *router);

/* The struct, and what it points to, stays in place until the callback. */
struct registry_route {
    struct rest_request request;
    struct principal principal;
    struct env_ip ip;
    const char *address; /* numeric, with port */
    /* Runs exactly once, never from inside a function of this file. The response is borrowed. */
    void (*cb)(struct registry_route *route, const struct rest_response *response);
    /* private */
    struct registry_router *router;
    struct list node;
    struct rest_op local;
    struct relay_route relay;
    struct env_timer pause;
    uint64_t retry_until_ms;
    bool is_relaying, has_asked_leader, expects_copy;
};

void registry_route_start(struct registry_router *router, struct registry_route *route);

#endif
