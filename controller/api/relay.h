/* Delivers a request of a console user to the controller leader or to a broker.
 *
 * 1. A controller that does not lead sends the request to the leader, as a Relay request.
 * 2. The leader serves it itself, or sends it on to the broker, because only the leader has links
 *    to the brokers. A broker is ready before the leader has dialed it, so a request waits briefly
 *    for that link if the broker has a session or the leader is new.
 * 3. The node that serves it applies the user's ACLs (common/rpc/relayed.h). The leader also
 *    applies the brokers' `authorization`, `super_users` and `deny_principals`.
 *
 * Nothing is retried here. A request that arrives at a controller that no longer leads fails
 * instead of being sent on again, so it cannot go round in a circle.
 *
 * Used only on the event loop. The struct stays in place until the callback. */
#ifndef FLOTILLA_CONTROLLER_API_RELAY_H
#define FLOTILLA_CONTROLLER_API_RELAY_H

#include "common/rpc/call.h"
#include "common/rpc/relayed.h"
#include "controller/context/context.h"

struct relay_route {
    /* As in struct relayed. STATUS_UNREACHABLE means that no handler has seen the request. After any
     * other failure, its outcome is unknown. */
    void (*cb)(struct relay_route *route, enum status result, struct piece body, const char *text);
    /* private */
    enum { RELAY_ROUTE_FAILED, RELAY_ROUTE_WAITING, RELAY_ROUTE_LOCAL, RELAY_ROUTE_REMOTE } state;
    struct relay_wait {
        struct controller *controller;
        struct buf *request; /* encoded */
        uint64_t since_ms;
        struct env_timer poll;
    } wait;
    struct relayed local;
    struct call remote;
    struct process_id peer;
    struct env_deferred failed;
    enum status failure;
    struct err err;
};

/* Copies what it needs of the request. */
void relay_route_start(struct controller *c, struct relay_route *route,
                       const struct relay_request *given);
/* Makes the callback come as soon as possible. */
void relay_route_abandon(struct relay_route *route);

#endif
