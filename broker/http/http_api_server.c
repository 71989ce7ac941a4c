/* Each request is served on the thread of its connection. A clean stop has these steps:
 *
 * 1. Refuse new connections, so that load balancers take them elsewhere.
 * 2. End the long polls. From now on, each response closes its connection.
 * 3. Give idle connections a moment for one more request, because some clients do not recover from
 *    a 503. Wait until no request is in flight and undelivered messages are available again, then
 *    close the remaining connections.
 * 4. Let the broker stop.
 *
 * Step 3 has a deadline, after which the closing gateway fails the remaining requests. */
#include "broker/http/http_api_server.h"

#include <stdio.h>
#include <stdlib.h>

#include "broker/http/thread_transport.h"
#include "broker/rest/rest.h"
#include "broker/sqs/sqs.h"
#include "common/base/assert.h"
#include "common/net/http.h"
#include "common/rpc/request_errors.h"

enum {
    /* Longer than that of common load balancers, so that they close an idle connection first. */
    IDLE_TIMEOUT_S = 120,
    BUFFER_BYTES_MAX = MIB(128),
    DESCRIPTORS_PER_CONNECTION = 2, /* its socket, and an eventfd while it waits */
    DESCRIPTOR_SHARE = 4,           /* three quarters stay with the logs and Kafka's clients */
    DRAIN_MS_MAX = 5000,
    IDLE_GRACE_MS = 1000,
    DRAIN_CHECK_MS = 10,
};

struct http_api_server {
    struct http_api_server_opts opts;
    struct http_site site;
    struct http *http; /* NULL without an address, and once it is drained */
    struct bridge *bridge;
    bool is_tls;
    unsigned descriptors_n;
    struct env_timer drain_check;
    uint64_t drain_began_ms;
    void (*on_drained)(void *arg);
    void *on_drained_arg;
};

/* ---- on the connection's thread ---- */

/* SQS's Query protocol has no header of its own, and its path is that of a queue. */
static const struct exchange_protocol *protocol_of(const struct http_request *request)
{
    if (http_request_header(request, "X-Amz-Target") != NULL) return &sqs_protocol;
    if (strncmp(request->target, "/topics", strlen("/topics")) == 0) return &rest_protocol;
    bool names_action =
        strstr(request->target, "Action=") != NULL ||
        memmem(request->body.at, request->body.n, "Action=", strlen("Action=")) != NULL;
    return names_action ? &sqs_protocol : &rest_protocol;
}

static void serve(struct http_site *site, const struct http_request *request,
                  struct http_response *response)
{
    struct http_api_server *s = CONTAINER_OF(site, struct http_api_server, site);
    const struct exchange_protocol *protocol = protocol_of(request);
    struct thread_transport t = thread_transport_of(s->bridge, request);
    struct exchange_request q = { .method = request->method,
                                  .target = request->target,
                                  .body = request->body,
                                  .ip = request->ip,
                                  .address = request->address,
                                  .is_tls = s->is_tls };
    struct exchange_response a;
    if (request->rejection == 0)
        a = gateway_serve(s->opts.gateway, protocol, &q, &t.transport);
    else
        a = gateway_reject(s->opts.gateway, protocol, &q, &t.transport,
                           request->rejection == HTTP_UNAVAILABLE ? EXCHANGE_BUSY
                                                                  : EXCHANGE_TOO_LARGE);
    http_respond_owned(response, (enum http_code)a.status, a.content_type, a.body, a.body_bytes);
    for (size_t i = 0; i < a.headers_n; i++)
        http_response_add_header(response, a.headers[i].name, a.headers[i].value);
}

/* ---- on the event loop ---- */

static void stop(struct http_site *site)
{
    bridge_stop(CONTAINER_OF(site, struct http_api_server, site)->bridge);
}

static double connections(void *arg)
{
    const struct http_api_server *s = arg;
    return s->http != NULL ? http_connections(s->http) : 0;
}

static void on_handshake_failed(void *owner, const struct env_ip *ip, const char *reason)
{
    const struct http_api_server *s = owner;
    request_errors_add_handshake(s->opts.service, ip, "http_api", reason, env_now_ms(s->opts.env));
}

static enum status start_listening(struct http_api_server *s, struct err *err)
{
    const struct config_broker *config = s->opts.config;
    const struct config_address *at = &config->http_api.listen;
    struct http_opts opts = {
        .env = s->opts.env,
        .option = "http_api.listen",
        .at.port = at->port,
        .name = "http_api",
        .at_limit = s->opts.at_limit,
        .limits = { .connections = (unsigned)config->http_api.max_connections,
                    .connections_per_ip = (unsigned)config->security.max_connections_per_ip,
                    .idle_timeout_s = IDLE_TIMEOUT_S,
                    .buffer_bytes = BUFFER_BYTES_MAX },
        .site = &s->site,
        .on_handshake_failed = on_handshake_failed,
        .owner = s,
    };
    uint64_t affordable =
        env_descriptor_limit(opts.env) / DESCRIPTOR_SHARE / DESCRIPTORS_PER_CONNECTION;
    if (opts.limits.connections > affordable) opts.limits.connections = (unsigned)affordable;
    snprintf(opts.at.host, sizeof opts.at.host, "%s", at->host);
    enum status status = http_open(&opts, &s->http, err);
    if (status != STATUS_OK) return status;
    unsigned connections_max = http_connections_max(s->http);
    gateway_limit_connections(s->opts.gateway, connections_max);
    /* The logs keep as many files open as the streams leave them. */
    s->descriptors_n = DESCRIPTORS_PER_CONNECTION * connections_max;
    s->opts.env->streams_n += s->descriptors_n;
    char text[LIMIT_ADDRESS];
    TRACE_INFO(s->opts.env->trace, "listening listener=http_api address=%s max_connections=%u",
               config_address_text(at, text), connections_max);
    return STATUS_OK;
}

enum status http_api_server_open(const struct http_api_server_opts *opts,
                                 struct http_api_server **out, struct err *err)
{
    static const struct http_header headers[] = { { "X-Content-Type-Options", "nosniff" }, { 0 } };
    struct http_api_server *s = *out = calloc(1, sizeof *s);
    ASSERT(s != NULL);
    s->opts = *opts;
    s->site = (struct http_site){ .prefix = "",
                                  .headers = headers,
                                  .body_bytes_max = LIMIT_HTTP_API_BODY_BYTES,
                                  .serves_rejections = true,
                                  .serve = serve,
                                  .stop = stop };
    s->is_tls = opts->config->security.http_tls.enabled;
    s->bridge = bridge_new(opts->env);
    metrics_gauge(opts->metrics, "http_api_connections", "Open connections to the HTTP API.",
                  connections, s);
    return config_address_is_set(&opts->config->http_api.listen) ? start_listening(s, err)
                                                                 : STATUS_OK;
}

void http_api_server_reload(struct http_api_server *s)
{
    if (s->http != NULL) http_reload(s->http);
}

static void check_drained(struct env_timer *t)
{
    struct http_api_server *s = CONTAINER_OF(t, struct http_api_server, drain_check);
    unsigned in_flight = s->http != NULL ? http_requests(s->http) : 0;
    uint64_t elapsed_ms = env_now_ms(s->opts.env) - s->drain_began_ms;
    bool is_busy = in_flight > 0 || gateway_is_taking_back(s->opts.gateway);
    if (is_busy ? elapsed_ms < DRAIN_MS_MAX : connections(s) > 0 && elapsed_ms < IDLE_GRACE_MS) {
        env_timer_start(s->opts.env, t, DRAIN_CHECK_MS, check_drained);
        return;
    }
    if (in_flight > 0)
        TRACE_WARN(s->opts.env->trace, "stopping with HTTP requests in flight requests=%u",
                   in_flight);
    bridge_stop(s->bridge);
    if (in_flight == 0) { /* so no thread waits for this loop */
        http_close(s->http);
        s->http = NULL;
    }
    s->on_drained(s->on_drained_arg);
}

void http_api_server_drain(struct http_api_server *s, void (*on_drained)(void *arg), void *arg)
{
    s->on_drained = on_drained;
    s->on_drained_arg = arg;
    s->drain_began_ms = env_now_ms(s->opts.env);
    if (s->http != NULL) http_drain(s->http);
    gateway_drain(s->opts.gateway);
    check_drained(&s->drain_check);
}

void http_api_server_free(struct http_api_server *s)
{
    http_close(s->http);
    bridge_free(s->bridge);
    s->opts.env->streams_n -= s->descriptors_n;
    free(s);
}
