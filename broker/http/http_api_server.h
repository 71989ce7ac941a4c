/* The listener `http_api.listen`, which serves the REST routes and Amazon SQS's protocol.
 *
 * Owned by the broker's main.c. These functions are called on the event loop. */
#ifndef FLOTILLA_BROKER_HTTP_HTTP_API_SERVER_H
#define FLOTILLA_BROKER_HTTP_HTTP_API_SERVER_H

#include "broker/gateway/gateway.h"
#include "common/base/metrics.h"
#include "common/config/config.h"

struct http_api_server;

struct http_api_server_opts {
    struct env *env;
    const struct config_broker *config;
    struct metrics *metrics;
    struct gateway *gateway;
    struct service *service; /* records failed handshakes */
    struct listener_limit *at_limit;
};

/* Without `http_api.listen`, the server exists but does not listen. */
enum status http_api_server_open(const struct http_api_server_opts *opts,
                                 struct http_api_server **out, struct err *err);
void http_api_server_reload(struct http_api_server *s);
/* Stops listening and ends the long polls. Calls back, possibly from inside, when the requests in
 * flight have their responses, or after a few seconds. Later requests are rejected. */
void http_api_server_drain(struct http_api_server *s, void (*on_drained)(void *arg), void *arg);
/* After the gateway has closed, and before it is freed. */
void http_api_server_free(struct http_api_server *s);

#endif
