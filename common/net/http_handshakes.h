/* Notices the TLS handshakes that fail on an HTTP server, which libmicrohttpd does not report, and
 * passes their addresses to the event loop once a second.
 *
 * Embedded in struct http. */
#ifndef FLOTILLA_NET_HTTP_HANDSHAKES_H
#define FLOTILLA_NET_HTTP_HANDSHAKES_H

#include <pthread.h>

#include "common/net/http_connections.h"

enum { HTTP_FAILED_HANDSHAKES_MAX = 64 }; /* in a second; further ones are not reported */

struct http_handshakes {
    const struct http_opts *opts;
    struct env_timer timer;
    pthread_mutex_t mutex; /* guards what follows */
    struct env_ip failed[HTTP_FAILED_HANDSHAKES_MAX];
    size_t failed_n;
};

/* On the event loop. */
void http_handshakes_init(struct http_handshakes *all, const struct http_opts *opts);
void http_handshakes_close(struct http_handshakes *all);

/* On the accepting thread: before a connection's handshake, and when that connection has ended. */
void http_handshakes_begin(struct http_connection *c, struct MHD_Connection *connection);
void http_handshakes_end(struct http_handshakes *all, const struct http_connection *c);

#endif
