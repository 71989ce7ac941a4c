/* The connections of one HTTP server. At a limit, the one that has been idle longest makes room for
 * a new one, so idle and stalled clients cannot keep others out.
 *
 * Embedded in struct http, and used on its accepting thread unless a function says otherwise. */
#ifndef FLOTILLA_NET_HTTP_CONNECTIONS_H
#define FLOTILLA_NET_HTTP_CONNECTIONS_H

#include "common/base/list.h"
#include "common/net/http.h"

struct http_connection {
    struct list node;
    struct env_ip ip;
    char address[ENV_PEER_TEXT_SIZE];
    int socket;
    struct http_connections *all;
    bool is_waiting;      /* its request is being delayed on purpose */
    bool is_shed;         /* it was told to come back later, so it makes room first */
    bool may_be_late;     /* its request has come after a silence */
    bool is_in_handshake; /* of TLS */
    struct http_certificate *certificate; /* NULL without TLS */
    uint64_t responded_us;                /* its latest response, or else its start */
    atomic_uint_fast64_t idle_since_us;   /* UINT64_MAX once it is evicted */
};

struct http_connections {
    const struct http_opts *opts;
    struct list open; /* without those that were evicted */
    atomic_uint open_n, waiting_n;
    unsigned closing_n; /* evicted, but their threads have not ended */
    struct trace_ration log;
};

/* How many connections may be closing on top of the limit. */
static inline unsigned http_connections_slack(const struct http_limits *limits)
{
    return limits->connections / 8 + 8;
}

/* Returns false if the new connection must be refused, because all others are being served. */
bool http_connections_make_room(struct http_connections *all, const struct env_ip *newcomer);
/* The operating system has refused a thread below the limit, which other processes may share. */
void http_connections_lack_thread(struct http_connections *all);
void http_connections_add(struct http_connections *all, struct http_connection *c);
void http_connections_remove(struct http_connections *all, struct http_connection *c);

#define HTTP_CONNECTION_BUSY (UINT64_MAX - 1) /* later than any time */
/* On the connection's thread. Protects it until that time. False: it was evicted, and must not serve. */
bool http_connection_set_idle(struct http_connection *c, uint64_t since_us);
/* On the connection's thread, before a request is served. After a network partition, a client's kernel
 * retransmits a request that the client has given up, and its FIN can follow one round trip later.
 * If the connection has been silent for long enough, this waits for that round trip. */
void http_connection_await_late_close(struct http_connection *c);
/* While a request is served: whether it may have been retransmitted, or has arrived a while ago. */
bool http_connection_has_waited(const struct http_connection *c);
/* On any thread, while the site serves the request. Counts it as waiting until its response, unless
 * three quarters of the connections that one address may have are waiting already. */
bool http_request_may_wait(const struct http_request *request);

#endif
