#include "tests/sim/cluster/sim_http.h"

#include <stdlib.h>
#include <strings.h>
#include <ucontext.h>

#include "broker/context/context.h"
#include "broker/gateway/gateway_impl.h"
#include "broker/rest/rest.h"
#include "broker/sqs/sqs.h"
#include "tests/sim/env/env_sim_private.h"

enum { STACK_BYTES = 512 << 10, REQUEST_MS_MAX = 300000 };

/* AddressSanitizer must know of each change of the stack. Other builds lack these. */
extern __attribute__((weak)) void __sanitizer_start_switch_fiber(void **fake_stack,
                                                                 const void *bottom, size_t size);
extern __attribute__((weak)) void
__sanitizer_finish_switch_fiber(void *fake_stack, const void **old_bottom, size_t *old_size);

struct fiber {
    ucontext_t context;
    const void *stack;
    size_t stack_bytes;
};

struct sim_http {
    struct exchange_transport transport;
    struct flotilla *f;
    int broker;
    struct sim_process *process;
    uint32_t incarnation;
    struct arena arena;
    const struct exchange_protocol *protocol;
    struct exchange_request request;
    const char *headers, *user;
    enum { HTTP_UNSENT, HTTP_IN_FLIGHT, HTTP_ENDED } state;
    struct exchange *in_run; /* NULL between runs */
    bool is_advancing, is_waiting, is_disconnected;
    unsigned runs;
    struct env_deferred resume;
    struct fiber own, loop;
    struct exchange_response response;
    json_t *json;
};

/* ---- the coroutine ---- */

static void arrive(void *fake_stack, struct fiber *from)
{
    if (__sanitizer_finish_switch_fiber != NULL)
        __sanitizer_finish_switch_fiber(fake_stack, &from->stack, &from->stack_bytes);
}

static void switch_fiber(struct fiber *from, struct fiber *to)
{
    void *fake_stack = NULL;
    if (__sanitizer_start_switch_fiber != NULL)
        __sanitizer_start_switch_fiber(&fake_stack, to->stack, to->stack_bytes);
    swapcontext(&from->context, &to->context);
    arrive(fake_stack, to);
}

/* glibc passes a pointer through makecontext on 64-bit targets. */
static void serve(struct sim_http *h)
{
    arrive(NULL, &h->loop);
    h->response = gateway_serve(flotilla_broker(h->f, h->broker)->gateway, h->protocol, &h->request,
                                &h->transport);
    h->state = HTTP_ENDED;
    if (__sanitizer_start_switch_fiber != NULL)
        __sanitizer_start_switch_fiber(NULL, h->loop.stack, h->loop.stack_bytes);
    setcontext(&h->loop.context);
}

static bool run(struct exchange_transport *t, struct exchange *x)
{
    struct sim_http *h = CONTAINER_OF(t, struct sim_http, transport);
    h->in_run = x;
    h->runs++;
    if (h->user != NULL)
        principal_init(&exchange_state_of(x)->principal, PRINCIPAL_USER, slice_of_text(h->user));
    switch_fiber(&h->own, &h->loop);
    return true;
}

static const char *header(struct exchange_transport *t, const char *name)
{
    struct sim_http *h = CONTAINER_OF(t, struct sim_http, transport);
    size_t n = strlen(name);
    for (const char *line = h->headers; *line != '\0'; line = strchr(line, '\n') + 1)
        if (strncasecmp(line, name, n) == 0 && strncmp(line + n, ": ", 2) == 0)
            return arena_text(&h->arena, slice_of(line + n + 2, strcspn(line + n + 2, "\n")));
    return NULL;
}

static bool has_client(struct exchange_transport *t)
{
    return !CONTAINER_OF(t, struct sim_http, transport)->is_disconnected;
}

/* ---- on the broker's loop ---- */

static void advance(void *arg)
{
    struct sim_http *h = arg;
    h->is_advancing = true;
    while (h->in_run == NULL && h->state == HTTP_IN_FLIGHT) {
        switch_fiber(&h->loop, &h->own);
        if (h->in_run != NULL) exchange_begin_run(h->in_run);
    }
    h->is_advancing = false;
}

static void on_resume(struct env_deferred *d)
{
    advance(CONTAINER_OF(d, struct sim_http, resume));
}

static bool on_wait(struct exchange_transport *t)
{
    CONTAINER_OF(t, struct sim_http, transport)->is_waiting = true;
    return true;
}

static void on_run_end(struct exchange_transport *t)
{
    struct sim_http *h = CONTAINER_OF(t, struct sim_http, transport);
    h->in_run = NULL;
    h->is_waiting = false;
    if (!h->is_advancing) env_defer(sim_process_env(h->process), &h->resume, on_resume);
}

static void abandon(void *arg)
{
    struct sim_http *h = arg;
    if (h->is_waiting) exchange_abandon(h->in_run);
}

static void begin(void *arg)
{
    struct sim_http *h = arg;
    h->state = HTTP_IN_FLIGHT;
    h->own.stack = malloc(STACK_BYTES);
    h->own.stack_bytes = STACK_BYTES;
    ASSERT(h->own.stack != NULL);
    getcontext(&h->own.context);
    h->own.context.uc_stack = (stack_t){ .ss_sp = (void *)h->own.stack, .ss_size = STACK_BYTES };
    makecontext(&h->own.context, (void (*)(void))serve, 1, h);
    advance(h);
}

/* ---- the client ---- */

static const char *text_or(struct sim_http *h, const char *text, const char *otherwise)
{
    return text != NULL ? arena_text(&h->arena, slice_of_text(text)) : otherwise;
}

struct sim_http *sim_http_start(struct flotilla *f, const struct sim_http_request *q)
{
    struct sim_http *h = calloc(1, sizeof *h);
    ASSERT(h != NULL);
    h->transport = (struct exchange_transport){ header,     run,        on_wait, on_run_end,
                                                has_client, has_client, NULL };
    h->f = f;
    h->broker = q->broker;
    h->is_disconnected = q->has_left;
    h->process = flotilla_process(f, BROKER(q->broker));
    h->incarnation = sim_process_incarnation(h->process);
    h->protocol = q->sqs_operation != NULL ? &sqs_protocol : &rest_protocol;
    arena_init(&h->arena, SIZE_MAX);
    h->headers = arena_printf(&h->arena, "%s\nHost: localhost\n", text_or(h, q->headers, ""));
    if (q->sqs_operation != NULL && q->sqs_operation[0] != '\0')
        h->headers =
            arena_printf(&h->arena,
                         "%sX-Amz-Target: AmazonSQS.%s\nContent-Type: application/x-amz-json-1.0\n",
                         h->headers, q->sqs_operation);
    h->user = text_or(h, q->user, NULL);
    const char *ip = text_or(h, q->ip, "10.1.0.1");
    h->request = (struct exchange_request){
        .method = text_or(h, q->method, slice_is_null(q->body) ? "GET" : "POST"),
        .target = text_or(h, q->target, "/"),
        .body = q->body.n > 0 ? arena_slice(&h->arena, q->body) : slice_of("", 0),
        .address = arena_printf(&h->arena, "%s:40000", ip),
        .is_tls = true,
    };
    bool is_address = ip_parse(slice_of_text(ip), &h->request.ip);
    ASSERT(is_address);
    (void)sim_http_poll(h);
    return h;
}

static bool has_lost_its_broker(struct sim_http *h)
{
    return flotilla_broker(h->f, h->broker) == NULL || !sim_process_is_alive(h->process) ||
           sim_process_incarnation(h->process) != h->incarnation;
}

int sim_http_poll(struct sim_http *h)
{
    if (h->state == HTTP_ENDED) return h->response.status;
    if (has_lost_its_broker(h)) return SIM_HTTP_NO_RESPONSE;
    if (sim_process_is_paused(h->process) || sim_process_stalled_ms(h->process) > 0) return 0;
    if (h->state == HTTP_UNSENT)
        sim_process_call(h->process, begin, h);
    else if (h->is_disconnected && h->is_waiting)
        sim_process_call(h->process, abandon, h);
    return h->response.status;
}

int sim_http_wait(struct sim_http *h)
{
    for (int waited_ms = 0; sim_http_poll(h) == 0; waited_ms++) {
        ASSERT(waited_ms < REQUEST_MS_MAX);
        flotilla_run(h->f, 1);
    }
    return sim_http_poll(h);
}

void sim_http_disconnect(struct sim_http *h)
{
    h->is_disconnected = true;
    (void)sim_http_poll(h);
}

const struct exchange_response *sim_http_response(const struct sim_http *h)
{
    return &h->response;
}

json_t *sim_http_json(struct sim_http *h)
{
    if (h->json == NULL && h->response.body != NULL)
        h->json = json_loadb(h->response.body, h->response.body_bytes, JSON_ALLOW_NUL, NULL);
    return h->json;
}

unsigned sim_http_runs(const struct sim_http *h)
{
    return h->runs;
}

void sim_http_free(struct sim_http *h)
{
    if (h == NULL) return;
    if (h->state == HTTP_IN_FLIGHT) { /* the dead broker's timers still point into its stack */
        ASSERT(has_lost_its_broker(h));
        sim_bury(h);
        return;
    }
    json_decref(h->json);
    free(h->response.body);
    free((void *)h->own.stack);
    arena_close(&h->arena);
    free(h);
}
