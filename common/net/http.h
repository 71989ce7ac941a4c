/* The HTTP server of a broker or controller: /healthz, /readyz, /metrics, and an optional site such
 * as the web console.
 *
 * libmicrohttpd serves each connection on a thread of its own, and also terminates TLS, so the
 * server responds even if the event loop hangs. Those threads never touch the program's state: see
 * http_probes.h and struct http_site. The functions here are called on the event loop.
 *
 * The certificate and the token are those of tls_http_of. A certificate makes the server speak only
 * HTTPS. A token protects /metrics and the reason that /readyz gives. */
#ifndef FLOTILLA_NET_HTTP_H
#define FLOTILLA_NET_HTTP_H

#include "common/base/err.h"
#include "common/base/metrics.h"
#include "common/env/env.h"
#include "common/net/http_site.h"
#include "common/net/listener_limit.h"

struct http;

struct http_limits {
    unsigned connections, connections_per_ip, idle_timeout_s;
    size_t buffer_bytes; /* of all large bodies that are being received or sent */
};

struct http_opts {
    struct env *env;
    const char *name;          /* static; NULL means "http" */
    const char *option;        /* that has the address, for errors; NULL means "http" */
    struct http_limits limits; /* all zero: those for probes and the console */
    struct env_address at;
    /* Called on the loop; NULL means always ready. Fills `reason` when it returns false. */
    bool (*is_ready)(void *owner, char reason[256]);
    /* The same for /readyz/caught-up. It is also called every second until it first returns true. */
    bool (*has_caught_up)(void *owner, char reason[256]);
    /* Runs on a connection's thread. Without a token, a request with another Host header, which may
     * be NULL, gets neither metrics nor reasons. NULL accepts every one. */
    bool (*is_safe_host)(void *owner, const char *host);
    /* Called on the loop, within a second or two. May be NULL. */
    void (*on_handshake_failed)(void *owner, const struct env_ip *ip, const char *reason);
    struct metrics *metrics; /* may be NULL */
    void *owner;
    uint64_t stall_ms; /* without a response from the loop, after which it counts as hung; 0: 2 s */
    struct listener_limit *at_limit; /* may be NULL */
    struct http_site *site;          /* may be NULL; outlives the server */
};

enum status http_open(const struct http_opts *opts, struct http **out, struct err *err);
uint16_t http_port(const struct http *h);
/* Takes over what the process's TLS has loaded. Open connections keep their certificate. */
void http_reload(struct http *h);
/* That of the options, or fewer if the process may have few threads. */
unsigned http_connections_max(const struct http *h);
unsigned http_connections(const struct http *h);
/* Requests that have begun to arrive, and whose responses have not been sent completely. */
unsigned http_requests(const struct http *h);
/* Refuses new connections, and closes each open one after its next response. */
void http_drain(struct http *h);
/* Returns when all of its threads have ended. */
void http_close(struct http *h);

#endif
