/* The pages for machines: /healthz, /readyz, /readyz/caught-up and /metrics.
 *
 * A request asks the event loop for a publication and waits for it. A timer of the loop makes one
 * at most five times a second, and only when asked. A loop that hangs publishes nothing, so all
 * pages then respond with status 503.
 *
 * Owned by struct http. http_probes_serve runs on a connection's thread, the rest on the loop. */
#ifndef FLOTILLA_NET_HTTP_PROBES_H
#define FLOTILLA_NET_HTTP_PROBES_H

#include <pthread.h>

#include "common/net/http.h"

struct http_probes;

/* `opts` outlives the result. */
struct http_probes *http_probes_new(const struct http_opts *opts);
/* Ends the wait of every request, now and later. */
void http_probes_stop(struct http_probes *p);
void http_probes_free(struct http_probes *p);

enum http_trust { HTTP_TRUSTED, HTTP_LACKS_TOKEN, HTTP_FOREIGN_HOST };

/* A caller that is not trusted gets no metrics, and no reason why the node is not ready. */
void http_probes_serve(struct http_probes *p, const char *path, enum http_trust trust,
                       struct http_response *response);

#endif
