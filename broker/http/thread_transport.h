/* The transport of a request that has a thread and a socket. It lives on that thread's stack. */
#ifndef FLOTILLA_BROKER_HTTP_THREAD_TRANSPORT_H
#define FLOTILLA_BROKER_HTTP_THREAD_TRANSPORT_H

#include "broker/gateway/gateway.h"
#include "common/bridge/bridge.h"
#include "common/net/http_site.h"

struct thread_transport {
    struct exchange_transport transport;
    /* private */
    struct bridge *bridge;
    const struct http_request *request;
    struct exchange *exchange;
    struct bridge_call call;
    int run_end; /* an eventfd while the run waits, otherwise -1 */
};

struct thread_transport thread_transport_of(struct bridge *bridge,
                                            const struct http_request *request);

#endif
