/* The life of a request on its own thread: admission, memory and the response. */
#include "broker/gateway/gateway_impl.h"

#include <stdio.h>
#include <stdlib.h>

#include "broker/agent/agent.h"
#include "broker/gateway/web_guard.h"
#include "common/base/assert.h"
#include "common/base/json_scan.h"

enum {
    /* Each request has this much outside the budget, so large ones cannot block ordinary ones. */
    UNCHARGED_BYTES = KIB(64),
    /* A request that needs more is authenticated before it may take anything from the budget. */
    UNAUTHENTICATED_BYTES_MAX = UNCHARGED_BYTES,
    REQUEST_BYTES_MAX = LIMIT_HTTP_API_MEMORY_BYTES / 4 * 3,
    JSON_COPIES = 4,        /* the parser's buffer, the tree, the batch and the call */
    JSON_VALUE_BYTES = 160, /* of jansson's node and its place in the parent */
};

static const char MEMORY_IS_SHORT[] =
    "Too many large requests and responses are in transit on this broker. Try again.";

const char *exchange_header(const struct exchange *x, const char *name)
{
    struct exchange_transport *transport = exchange_state_of(x)->transport;
    return transport->header(transport, name);
}

void exchange_respond(struct exchange *x, int status, const char *content_type, char *take_body,
                      size_t size_bytes)
{
    ASSERT(take_body != NULL);
    free(x->response.body);
    x->response = (struct exchange_response){ .status = status,
                                              .content_type = content_type,
                                              .body_bytes = size_bytes };
    x->response.body = take_body;
}

void exchange_add_header(struct exchange *x, const char *name, const char *value)
{
    struct exchange_response *r = &x->response;
    ASSERT(r->headers_n < EXCHANGE_RESPONSE_HEADERS_MAX);
    r->headers[r->headers_n].name = name;
    bool fits = slice_to_text(slice_of_text(value), r->headers[r->headers_n++].value,
                              EXCHANGE_HEADER_VALUE_SIZE);
    ASSERT(fits);
}

bool exchange_reject(struct exchange_state *s, enum exchange_rejection why, const char *text)
{
    if (s->is_rejected) return false;
    s->is_rejected = true;
    s->rejection = why;
    slice_to_text(slice_of_text(text), s->rejection_text, sizeof s->rejection_text);
    return false;
}

/* ---- memory ---- */

static void set_used(struct exchange_state *s, size_t used_bytes)
{
    size_t reserved_bytes = used_bytes > UNCHARGED_BYTES ? used_bytes : 0;
    if (reserved_bytes > s->reserved_bytes)
        atomic_fetch_add(&s->gateway->memory_bytes, reserved_bytes - s->reserved_bytes);
    else if (reserved_bytes < s->reserved_bytes)
        atomic_fetch_sub(&s->gateway->memory_bytes, s->reserved_bytes - reserved_bytes);
    s->used_bytes = used_bytes;
    s->reserved_bytes = reserved_bytes;
}

void exchange_charge(struct exchange_state *s, size_t size_bytes)
{
    set_used(s, s->used_bytes + size_bytes);
}

void exchange_release(struct exchange *x, size_t size_bytes)
{
    struct exchange_state *s = exchange_state_of(x);
    ASSERT(size_bytes <= s->used_bytes);
    set_used(s, s->used_bytes - size_bytes);
}

bool exchange_reserve(struct exchange *x, size_t size_bytes)
{
    struct exchange_state *s = exchange_state_of(x);
    if (s->used_bytes + size_bytes > REQUEST_BYTES_MAX)
        return exchange_reject(s, EXCHANGE_TOO_LARGE,
                               "The request needs too much memory. Split it into smaller ones.");
    exchange_charge(s, size_bytes);
    if (s->reserved_bytes == 0 ||
        atomic_load(&s->gateway->memory_bytes) <= LIMIT_HTTP_API_MEMORY_BYTES)
        return true;
    exchange_release(x, size_bytes);
    return exchange_reject(s, EXCHANGE_BUSY, MEMORY_IS_SHORT);
}

bool exchange_reserve_response(struct exchange *x, size_t size_bytes)
{
    struct exchange_transport *t = exchange_state_of(x)->transport;
    return t->reserve_response == NULL || t->reserve_response(t, size_bytes);
}

size_t exchange_json_bytes(struct slice text)
{
    return JSON_COPIES * text.n + JSON_VALUE_BYTES * json_scan_extent(text).values;
}

/* ---- serving ---- */

static void do_nothing(struct exchange *x, void *arg)
{
}

/* If the other brokers are known to be down, a load balancer has no better choice than this one. */
static void check_readiness(struct exchange *x, void *arg)
{
    struct exchange_state *s = exchange_state_of(x);
    char reason[256];
    /* The reason can name hosts, and this route needs no login. */
    if (s->is_draining || !agent_is_ready(s->gateway->opts.agent, reason))
        exchange_reject(s, EXCHANGE_UNAVAILABLE, "The broker is starting or stopping.");
    else if (gateway_is_cut_off(s->gateway))
        exchange_reject(s, EXCHANGE_UNAVAILABLE, "The broker cannot reach any other broker.");
}

static bool asks_for_readiness(const struct exchange_request *r)
{
    return (strcmp(r->target, "/readyz") == 0 || strncmp(r->target, "/readyz?", 8) == 0) &&
           (strcmp(r->method, "GET") == 0 || strcmp(r->method, "HEAD") == 0);
}

static void serve_readiness(struct exchange_state *s)
{
    static const char text[] = "ready\n";
    s->x.operation = "Ready";
    s->login_state = LOGIN_DONE;
    if (exchange_run(&s->x, check_readiness, NULL))
        exchange_respond(&s->x, 200, "text/plain; charset=utf-8", strdup(text), strlen(text));
}

static bool admit(struct exchange_state *s)
{
    struct exchange *x = &s->x;
    if (x->request.principal != NULL) {
        s->principal = *x->request.principal;
        s->login_state = LOGIN_DONE;
        return exchange_reserve(x, exchange_json_bytes(x->request.body));
    }
    const char *objection = web_guard_objection(s->gateway->opts.config, x);
    if (objection != NULL) return exchange_reject(s, EXCHANGE_FORBIDDEN, objection);
    exchange_login_prepare(s);
    if (s->is_rejected) return false;
    /* Windows tools begin UTF-8 with a byte order mark. A signature covers it. */
    struct slice body = x->request.body;
    if (body.n >= 3 && memcmp(body.at, "\xef\xbb\xbf", 3) == 0)
        x->request.body = slice_of(body.at + 3, body.n - 3);
    size_t needed_bytes = exchange_json_bytes(x->request.body);
    if (needed_bytes > UNAUTHENTICATED_BYTES_MAX && s->login_state != LOGIN_DONE &&
        !exchange_run(x, do_nothing, NULL))
        return false;
    return exchange_reserve(x, needed_bytes);
}

static void state_init(struct exchange_state *s, struct gateway *g,
                       const struct exchange_request *request, struct exchange_transport *transport)
{
    *s = (struct exchange_state){ .x.request = *request, .gateway = g, .transport = transport };
    exchange_login_note_software(s);
    s->x.number = atomic_fetch_add(&g->requests_n, 1);
    arena_init(&s->x.arena, LIMIT_HTTP_API_MEMORY_BYTES);
    list_init(&s->node);
    list_init(&s->calls);
}

static bool can_deliver(struct exchange_state *s)
{
    if (s->is_rejected || s->x.response.status != 200) return false;
    if (!s->transport->has_client(s->transport))
        return exchange_reject(s, EXCHANGE_UNAVAILABLE,
                               "The client closed its connection before the response.");
    return exchange_reserve_response(&s->x, s->x.response.body_bytes) ||
           exchange_reject(s, EXCHANGE_BUSY, MEMORY_IS_SHORT);
}

static void add_retry_after(struct exchange *x)
{
    char seconds[12];
    if (x->retry_after_s == 0 || x->response.status == 200) return;
    snprintf(seconds, sizeof seconds, "%u", x->retry_after_s);
    exchange_add_header(x, "Retry-After", seconds);
}

static struct exchange_response finish(struct exchange_state *s,
                                       const struct exchange_protocol *protocol)
{
    if (s->has_leases && !can_deliver(s))
        exchange_take_back_except(&s->x, (struct queue_message_array){ .n = 0 });
    if (s->is_rejected) protocol->reject(&s->x, s->rejection, s->rejection_text);
    ASSERT(s->x.response.body != NULL);
    add_retry_after(&s->x);
    exchange_errors_report(s);
    gateway_metrics_count(s->gateway->metrics, s);
    arena_close(&s->x.arena);
    set_used(s, 0);
    return s->x.response;
}

struct exchange_response gateway_serve(struct gateway *g, const struct exchange_protocol *protocol,
                                       const struct exchange_request *request,
                                       struct exchange_transport *transport)
{
    struct exchange_state s;
    state_init(&s, g, request, transport);
    if (asks_for_readiness(request))
        serve_readiness(&s);
    else if (admit(&s))
        protocol->serve(&s.x);
    if (s.login_state != LOGIN_DONE) (void)exchange_run(&s.x, do_nothing, NULL);
    return finish(&s, protocol);
}

/* So that the right user is blamed. A signature covers the body, which was not read. */
static void log_in_without_body(struct exchange_state *s)
{
    const char *authorization = exchange_header(&s->x, "Authorization");
    if (authorization == NULL || sigv4_is_scheme_of(authorization) ||
        web_guard_objection(s->gateway->opts.config, &s->x) != NULL)
        return;
    exchange_login_prepare(s);
    (void)exchange_run(&s->x, do_nothing, NULL);
}

struct exchange_response gateway_reject(struct gateway *g, const struct exchange_protocol *protocol,
                                        const struct exchange_request *request,
                                        struct exchange_transport *transport,
                                        enum exchange_rejection why)
{
    struct exchange_state s;
    char too_large[80];
    snprintf(too_large, sizeof too_large, "The request's body is larger than the limit of %d MiB.",
             (int)(LIMIT_HTTP_API_BODY_BYTES >> 20));
    state_init(&s, g, request, transport);
    if (why == EXCHANGE_TOO_LARGE) log_in_without_body(&s);
    exchange_reject(&s, why, why == EXCHANGE_TOO_LARGE ? too_large : MEMORY_IS_SHORT);
    return finish(&s, protocol);
}
