/* http -- metrics and health for machines and people: GET and HEAD of /healthz, /readyz, /metrics.
 *
 * libmicrohttpd runs on a thread of its own and never touches the program's state. Each request
 * asks for a publication; a timer of the loop makes it, at most four times a second, and only when
 * asked. A loop that hangs publishes nothing: then /healthz and /metrics answer 503, which is the
 * truth.
 *
 * life    http_open -> (asked, published)* -> http_close (at once; no callback after it)
 * thread  http_* on the loop; the handlers on libmicrohttpd's thread, behind one mutex */
#ifndef FLOTILLA_NET_HTTP_H
#define FLOTILLA_NET_HTTP_H

#include "common/base/err.h"
#include "common/base/metrics.h"
#include "common/env/env.h"

struct http;

struct http_opts {
    struct env *env;
    struct env_address at; /* loopback unless the operator says so */
    /* Asked on the loop; NULL = always ready. Fills `reason` when it answers false: "waiting for controller2". */
    bool (*is_ready)(void *owner, char reason[256]);
    /* May be NULL. */
    struct metrics *metrics;
    void *owner;
    uint64_t stall_ms; /* [2000] without a publication: the loop hangs */
};

enum status http_open(const struct http_opts *opts, struct http **out, struct err *err);
uint16_t http_port(const struct http *h);
void http_close(struct http *h);

#endif
