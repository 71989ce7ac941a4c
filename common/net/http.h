/* The HTTP server of a broker or controller: /healthz, /readyz, /metrics, and an optional site such
 * as the web console.
 *
 * libmicrohttpd serves each connection on a thread of its own, and also terminates TLS, so the
 * server responds even if the event loop hangs. Those threads never touch the program's state: see
 * http_probes.h and struct http_site. The functions here are called on the event loop. */
#ifndef FLOTILLA_NET_HTTP_H
#define FLOTILLA_NET_HTTP_H

#include "common/base/err.h"
#include "common/base/metrics.h"
#include "common/env/env.h"
#include "common/net/http_site.h"

struct http;

/* Paths; NULL or empty if unset. A certificate makes the server speak only HTTPS. A token protects
 * /metrics and the reason that /readyz gives. */
struct http_files {
    const char *cert, *key, *token;
};

struct http_opts {
    struct env *env;
    struct env_address at;
    /* Called on the loop; NULL means always ready. Fills `reason` when it returns false. */
    bool (*is_ready)(void *owner, char reason[256]);
    struct metrics *metrics; /* may be NULL */
    void *owner;
    uint64_t stall_ms; /* without a response from the loop, after which it counts as hung; 0: 2 s */
    struct http_files files;
    struct http_site *site; /* may be NULL; outlives the server */
};

enum status http_open(const struct http_opts *opts, struct http **out, struct err *err);
uint16_t http_port(const struct http *h);
/* Reads the files again in the background, which also happens every 10 s. If they are unusable, the
 * old contents stay in use. The paths may differ from before, but the same ones must be set. */
void http_reload(struct http *h, struct http_files files);
/* Returns when all of its threads have ended. */
void http_close(struct http *h);

#endif
