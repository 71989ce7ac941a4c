/* A request is received on the thread of its connection, which then waits while the event loop
 * authenticates it (http_login.h) and has it answered (controller/api/registry_route.h). */
#include "controller/registry/http/registry_server.h"

#include <stdio.h>
#include <stdlib.h>

#include "common/bridge/bridge.h"
#include "common/config/http_host.h"
#include "common/net/http_connections.h"
#include "common/rpc/http_login.h"
#include "common/rpc/request_errors.h"
#include "common/security/access.h"
#include "controller/api/registry_route.h"

enum { IDLE_TIMEOUT_S = 60, BUFFER_BYTES_MAX = 128 << 20 };

#define CONTENT_TYPE "application/vnd.schemaregistry.v1+json"

struct registry_server {
    struct http_site site;
    struct controller *controller;
    struct http *http;
    struct bridge *bridge;
    struct metric_family *responses;
};

/* Lives on the stack of the connection's thread. */
struct exchange {
    struct bridge_call call;
    struct registry_server *server;
    const struct http_request *request;
    const char *authorization; /* may be NULL */
    struct http_response *response;
    struct http_login login;
    struct registry_route route;
    bool is_routed;
};

static const struct http_header protections[] = {
    { "Content-Security-Policy", "default-src 'none'" },
    { "X-Content-Type-Options", "nosniff" },
    { 0 },
};

/* `message` needs no escapes. */
static void set_error(struct http_response *response, enum http_code status, int code,
                      const char *message)
{
    char *body = NULL;
    int n = asprintf(&body, "{\"error_code\":%d,\"message\":\"%s\"}", code, message);
    ASSERT(n > 0);
    http_respond_owned(response, status, CONTENT_TYPE, body, (size_t)n);
}

/* ---- on the event loop ---- */

static void finish(struct exchange *x)
{
    char status[12];
    snprintf(status, sizeof status, "%d", (int)x->response->code);
    ++*metric_counter(x->server->responses, (const char *[]){ status });
    bridge_finish(&x->call);
}

static void on_routed(struct registry_route *route, const struct rest_response *response)
{
    struct exchange *x = CONTAINER_OF(route, struct exchange, route);
    char *body = malloc(response->body.n + 1);
    ASSERT(body != NULL);
    slice_to_text(response->body, body, response->body.n + 1);
    http_respond_owned(x->response, (enum http_code)response->status,
                       response->is_plain_text ? "text/plain; charset=utf-8" : CONTENT_TYPE, body,
                       response->body.n);
    finish(x);
}

static void start_route(struct exchange *x)
{
    const struct http_request *request = x->request;
    const char *method = strcmp(request->method, "HEAD") == 0 ? "GET" : request->method;
    x->is_routed = true;
    x->route = (struct registry_route){
        .request = { slice_of_text(method), slice_of_text(request->target), request->body },
        .principal = x->login.principal,
        .ip = request->ip,
        .address = request->address,
        .cb = on_routed,
    };
    registry_route_start(x->server->controller->registry_router, &x->route);
}

static void demand_credentials(struct exchange *x)
{
    set_error(x->response, HTTP_UNAUTHORIZED, HTTP_UNAUTHORIZED,
              "Unauthorized: the request needs the name and password of a user of this cluster, or "
              "a valid bearer token.");
    http_response_add_header(x->response, "WWW-Authenticate", "Basic realm=\"Flotilla\"");
    finish(x);
}

static void on_login(struct http_login *login, enum sasl_result result)
{
    struct exchange *x = CONTAINER_OF(login, struct exchange, login);
    if (result == SASL_SUCCESS) {
        start_route(x);
    } else if (result == SASL_FAILURE) {
        demand_credentials(x);
    } else {
        set_error(x->response, HTTP_UNAVAILABLE, 50003,
                  "The credentials cannot be checked now. Try again.");
        finish(x);
    }
}

static bool may_delay(struct http_login *login)
{
    return http_request_may_wait(CONTAINER_OF(login, struct exchange, login)->request);
}

/* Without `authentication`, a user may still need to log in, because the brokers' ACLs apply. A
 * cluster without users ignores credentials, so that applications need no other settings for it. */
static bool checks_credentials(const struct exchange *x)
{
    const struct controller *c = x->server->controller;
    bool is_confidential =
        c->config->security.http_tls.enabled || env_ip_is_loopback(&x->request->ip);
    return x->authorization != NULL && is_confidential &&
           (c->config->authentication != 0 || access_rows(c->access)->credentials.n > 0);
}

static void start(struct bridge_call *call)
{
    struct exchange *x = CONTAINER_OF(call, struct exchange, call);
    struct controller *c = x->server->controller;
    x->login = (struct http_login){
        .env = c->env,
        .service = c->node.service,
        .ip = &x->request->ip,
        .listener = "schema_registry",
        .cb = on_login,
        .may_delay = may_delay,
    };
    if (checks_credentials(x))
        http_login_start(&x->login, x->authorization);
    else if (c->config->authentication != 0)
        demand_credentials(x);
    else
        start_route(x);
}

static void abandon(struct bridge_call *call)
{
    struct exchange *x = CONTAINER_OF(call, struct exchange, call);
    if (!x->is_routed) http_login_abandon(&x->login); /* the controller ends the routes */
}

/* ---- on the connection's thread ---- */

/* A web page can make its own host name resolve to loopback, and then reads without an Origin. */
static bool has_foreign_host(const struct config_controller *config,
                             const struct http_request *request)
{
    return config->authentication == 0 &&
           config_address_is_loopback(&config->schema_registry.listen) &&
           !http_host_is_safe_for_controller(config, http_request_header(request, "Host"));
}

static void serve(struct http_site *site, const struct http_request *request,
                  struct http_response *response)
{
    struct exchange x = { .call = { .start = start, .abandon = abandon },
                          .server = CONTAINER_OF(site, struct registry_server, site),
                          .request = request,
                          .authorization = http_request_header(request, "Authorization"),
                          .response = response };
    if (request->rejection == HTTP_CONTENT_TOO_LARGE)
        set_error(response, HTTP_UNPROCESSABLE, 42209,
                  "The request is too large: a schema can have at most 1 MiB.");
    else if (request->rejection != 0)
        set_error(response, request->rejection, 50003,
                  "Too many large requests and responses are in transit. Try again.");
    /* Otherwise any web page could change a registry that its visitor can reach. */
    else if (http_request_header(request, "Origin") != NULL)
        set_error(response, HTTP_FORBIDDEN, 40301,
                  "Requests from web pages, which have an Origin header, are not accepted.");
    else if (has_foreign_host(x.server->controller->config, request))
        set_error(response, HTTP_FORBIDDEN, 40301,
                  "The Host header is unknown. Use localhost, or add the name to console_hosts.");
    else if (!bridge_run(x.server->bridge, &x.call))
        set_error(response, HTTP_UNAVAILABLE, 50003,
                  "The controller is stopping. Try another one.");
}

/* ---- lifetime ---- */

static void stop(struct http_site *site)
{
    registry_server_stop(CONTAINER_OF(site, struct registry_server, site));
}

static void on_handshake_failed(void *owner, const struct env_ip *ip, const char *reason)
{
    struct controller *c = owner;
    request_errors_add_handshake(c->node.service, ip, "schema_registry", reason,
                                 env_now_ms(c->env));
}

/* Raft and the database must not run out of file descriptors. */
static struct http_limits limits_of(struct env *env)
{
    uint64_t share = env_descriptor_limit(env) / 4;
    unsigned connections =
        share < LIMIT_REGISTRY_CONNECTIONS ? (unsigned)share : LIMIT_REGISTRY_CONNECTIONS;
    return (struct http_limits){ .connections = connections,
                                 .connections_per_ip = connections / 2,
                                 .idle_timeout_s = IDLE_TIMEOUT_S,
                                 .buffer_bytes = BUFFER_BYTES_MAX };
}

enum status registry_server_open(struct controller *controller, struct registry_server **out,
                                 struct err *err)
{
    static const char *const labels[] = { "status" };
    const struct config_address *at = &controller->config->schema_registry.listen;
    struct metric_family *responses =
        metrics_counters(controller->node.metrics, "schema_registry_responses_total",
                         "Responses of the schema registry's HTTP server, by HTTP status.", labels,
                         1);
    *out = NULL;
    if (!config_address_is_set(at)) return STATUS_OK;
    struct registry_server *s = *out = calloc(1, sizeof *s);
    ASSERT(s != NULL);
    s->site = (struct http_site){ .prefix = "",
                                  .headers = protections,
                                  .body_bytes_max = LIMIT_REGISTRY_REQUEST_BYTES,
                                  .serve = serve,
                                  .serves_rejections = true,
                                  .stop = stop };
    s->controller = controller;
    s->bridge = bridge_new(controller->env);
    s->responses = responses;
    struct http_opts opts = { .env = controller->env,
                              .option = "schema_registry.listen",
                              .at.port = at->port,
                              .name = "schema_registry",
                              .at_limit = &controller->node.http_limit,
                              .limits = limits_of(controller->env),
                              .on_handshake_failed = on_handshake_failed,
                              .owner = controller,
                              .site = &s->site };
    snprintf(opts.at.host, sizeof opts.at.host, "%s", at->host);
    enum status status = http_open(&opts, &s->http, err);
    char text[LIMIT_ADDRESS];
    if (status == STATUS_OK)
        TRACE_INFO(controller->env->trace, "listening listener=schema_registry address=%s",
                   config_address_text(at, text));
    return status;
}

void registry_server_reload(struct registry_server *s)
{
    if (s != NULL) http_reload(s->http);
}

void registry_server_stop(struct registry_server *s)
{
    if (s != NULL) bridge_stop(s->bridge);
}

void registry_server_free(struct registry_server *s)
{
    if (s == NULL) return;
    http_close(s->http);
    bridge_free(s->bridge);
    free(s);
}
