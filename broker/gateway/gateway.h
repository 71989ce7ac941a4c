/* The part of the HTTP API that every broker has, also without the listener. It runs the requests
 * that a transport brings (exchange.h), and serves other brokers' calls to the partitions that this
 * one leads. docs/internals/http-api.md has the design.
 *
 * Owned by struct broker, and used on the event loop unless a function says otherwise. */
#ifndef FLOTILLA_BROKER_GATEWAY_GATEWAY_H
#define FLOTILLA_BROKER_GATEWAY_GATEWAY_H

#include "broker/gateway/exchange.h"

struct gateway;

struct gateway_opts {
    struct env *env;
    const struct config_broker *config;
    struct node *node;
    const struct agent *agent;
    const struct cluster *cluster;
    struct leader_channel *channel;
};

struct gateway *gateway_new(const struct gateway_opts *opts);
/* Ends all waits, now and later. Everything else is still served. */
void gateway_drain(struct gateway *g);
/* Fails what is in flight and rejects everything later. `on_closed` never runs from inside. */
void gateway_close(struct gateway *g, void (*on_closed)(void *arg), void *arg);
/* No call of gateway_serve may be in progress. */
void gateway_free(struct gateway *g);

/* Whether a leader has yet to confirm the end of leases that reached no client. */
bool gateway_is_taking_back(const struct gateway *g);

/* The listener may accept fewer than http_api.max_connections. */
void gateway_limit_connections(struct gateway *g, unsigned connections_max);

/* ---- for transports ---- */

/* Connects one request to the event loop. The server uses a thread, and the simulator a coroutine. */
struct exchange_transport {
    /* Off the loop; see exchange_header. */
    const char *(*header)(struct exchange_transport *t, const char *name);
    /* Off the loop. Has the loop call exchange_begin_run, and blocks until on_run_end. Returns false
     * if the loop takes no more work. */
    bool (*run)(struct exchange_transport *t, struct exchange *x);
    /* On the loop, at most once in a run. The run may take long, so the transport should watch the
     * client. Returns false if it lacks the resources. */
    bool (*on_wait)(struct exchange_transport *t);
    /* On the loop, possibly from inside exchange_begin_run. */
    void (*on_run_end)(struct exchange_transport *t);
    /* Off the loop. False if the client has closed its side of the connection. */
    bool (*has_client)(struct exchange_transport *t);
    /* On the loop during a run without a wait, and off the loop otherwise. False if the client has given
     * the request up, which not every close means. */
    bool (*is_wanted)(struct exchange_transport *t);
    /* Off the loop; see exchange_reserve_response. NULL if responses have no budget. */
    bool (*reserve_response)(struct exchange_transport *t, size_t size_bytes);
};

/* Serves a request off the loop. The caller frees the response's body. */
struct exchange_response gateway_serve(struct gateway *g, const struct exchange_protocol *protocol,
                                       const struct exchange_request *request,
                                       struct exchange_transport *transport);
/* The same for a request whose body the transport has rejected as TOO_LARGE or BUSY. */
struct exchange_response gateway_reject(struct gateway *g, const struct exchange_protocol *protocol,
                                        const struct exchange_request *request,
                                        struct exchange_transport *transport,
                                        enum exchange_rejection why);

void exchange_begin_run(struct exchange *x);
/* The client has closed its connection. Valid until the transport's `run` returns. */
void exchange_abandon(struct exchange *x);

#endif
