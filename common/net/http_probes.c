#include "common/net/http_probes.h"

#include <stdatomic.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <time.h>

#include "common/base/assert.h"

enum {
    TICK_MS = 200,
    CATCH_UP_TICKS = 5,
    FRESH_US = 900000, /* a publication serves all requests within this time */
    STALL_MS_DEFAULT = 2000,
    /* An overloaded process is the one whose metrics matter. Prometheus waits for 10 s by default. */
    METRICS_STALLS = 4,
};

struct verdict {
    bool passes;
    char reason[256];
};

struct http_probes {
    const struct http_opts *opts;
    struct env_timer tick;
    uint64_t ticks;
    bool has_caught_up;
    atomic_bool is_asked;
    pthread_mutex_t mutex; /* guards what follows; not held while rendering or sending */
    pthread_cond_t published;
    uint64_t published_us; /* 0: never */
    bool is_stopped;
    struct verdict ready, caught_up;
    struct text metrics;
};

/* Its deadlines are on the clock of env_clock_us. */
static void http_cond_init(pthread_cond_t *cond)
{
    pthread_condattr_t attr;
    pthread_condattr_init(&attr);
    pthread_condattr_setclock(&attr, CLOCK_MONOTONIC);
    pthread_cond_init(cond, &attr);
    pthread_condattr_destroy(&attr);
}

static struct timespec http_deadline(struct env *env, uint64_t delay_ms)
{
    uint64_t end_us = env_clock_us(env) + delay_ms * 1000;
    return (struct timespec){ .tv_sec = (time_t)(end_us / 1000000),
                              .tv_nsec = (long)(end_us % 1000000) * 1000 };
}

/* ---- on the loop ---- */

static struct verdict verdict_of(bool (*check)(void *owner, char reason[256]), void *owner)
{
    struct verdict v = { .reason = "" };
    v.passes = check == NULL || check(owner, v.reason);
    v.reason[sizeof v.reason - 1] = '\0';
    return v;
}

static void publish(struct http_probes *p)
{
    const struct http_opts *o = p->opts;
    struct text text = { 0 };
    struct verdict ready = verdict_of(o->is_ready, o->owner);
    struct verdict caught_up = verdict_of(o->has_caught_up, o->owner);
    if (o->metrics != NULL) metrics_render(o->metrics, &text);
    pthread_mutex_lock(&p->mutex);
    struct text old = p->metrics;
    p->metrics = text;
    p->ready = ready;
    p->caught_up = caught_up;
    p->published_us = env_clock_us(o->env);
    pthread_cond_broadcast(&p->published);
    pthread_mutex_unlock(&p->mutex);
    text_close(&old);
}

static void on_tick(struct env_timer *t)
{
    struct http_probes *p = CONTAINER_OF(t, struct http_probes, tick);
    /* The node must notice that it has caught up even if no request comes at that time. */
    if (!p->has_caught_up && ++p->ticks % CATCH_UP_TICKS == 0)
        p->has_caught_up = verdict_of(p->opts->has_caught_up, p->opts->owner).passes;
    if (atomic_exchange(&p->is_asked, false)) publish(p);
    env_timer_start_coarse(p->opts->env, &p->tick, TICK_MS, on_tick);
}

struct http_probes *http_probes_new(const struct http_opts *opts)
{
    struct http_probes *p = calloc(1, sizeof *p);
    ASSERT(p != NULL);
    p->opts = opts;
    pthread_mutex_init(&p->mutex, NULL);
    http_cond_init(&p->published);
    env_timer_start_coarse(opts->env, &p->tick, TICK_MS, on_tick);
    return p;
}

void http_probes_stop(struct http_probes *p)
{
    pthread_mutex_lock(&p->mutex);
    p->is_stopped = true;
    pthread_cond_broadcast(&p->published);
    pthread_mutex_unlock(&p->mutex);
}

void http_probes_free(struct http_probes *p)
{
    env_timer_stop(p->opts->env, &p->tick);
    pthread_cond_destroy(&p->published);
    pthread_mutex_destroy(&p->mutex);
    text_close(&p->metrics);
    free(p);
}

/* ---- on a connection's thread, with the mutex held ---- */

static bool is_fresh(const struct http_probes *p)
{
    return p->published_us != 0 && env_clock_us(p->opts->env) - p->published_us < FRESH_US;
}

/* Returns false if the loop did not publish in time. */
static bool wait_fresh(struct http_probes *p, uint64_t stalls)
{
    const struct http_opts *o = p->opts;
    uint64_t stall_ms = o->stall_ms > 0 ? o->stall_ms : STALL_MS_DEFAULT;
    struct timespec end = http_deadline(o->env, stalls * stall_ms);
    if (is_fresh(p)) return !p->is_stopped;
    uint64_t stale_us = p->published_us;
    atomic_store(&p->is_asked, true);
    while (p->published_us == stale_us && !p->is_stopped) {
        if (pthread_cond_timedwait(&p->published, &p->mutex, &end) != 0) break;
    }
    return p->published_us != stale_us && !p->is_stopped;
}

static void serve_health(const struct http_probes *p, bool is_trusted, struct http_response *r)
{
    http_respond_text(r, HTTP_OK, "ok\n");
}

static void serve_verdict(const struct verdict *v, bool is_trusted, struct http_response *r)
{
    if (v->passes) {
        http_respond_text(r, HTTP_OK, "ready\n");
    } else if (!is_trusted) {
        http_respond_text(r, HTTP_UNAVAILABLE, "not ready\n");
    } else {
        char *text = NULL;
        int n = asprintf(&text, "not ready: %s\n", v->reason);
        ASSERT(n > 0);
        http_respond_owned(r, HTTP_UNAVAILABLE, "text/plain; charset=utf-8", text, (size_t)n);
    }
}

static void serve_ready(const struct http_probes *p, bool is_trusted, struct http_response *r)
{
    serve_verdict(&p->ready, is_trusted, r);
}

static void serve_caught_up(const struct http_probes *p, bool is_trusted, struct http_response *r)
{
    serve_verdict(&p->caught_up, is_trusted, r);
}

static void serve_metrics(const struct http_probes *p, bool is_trusted, struct http_response *r)
{
    http_respond_owned(r, HTTP_OK, "text/plain; version=0.0.4; charset=utf-8",
                       strdup(p->metrics.at != NULL ? p->metrics.at : ""), p->metrics.n);
}

static const struct page {
    const char *path;
    bool needs_trust;
    uint64_t stalls; /* how many times stall_ms it waits for the event loop */
    void (*serve)(const struct http_probes *p, bool is_trusted, struct http_response *r);
} pages[] = {
    { .path = "/healthz", .stalls = 1, .serve = serve_health },
    { .path = "/readyz", .stalls = 1, .serve = serve_ready },
    { .path = "/readyz/caught-up", .stalls = 1, .serve = serve_caught_up },
    { .path = "/metrics", .needs_trust = true, .stalls = METRICS_STALLS, .serve = serve_metrics },
};

static const struct page *page_of(const char *path)
{
    for (size_t i = 0; i < sizeof pages / sizeof pages[0]; i++) {
        if (strcmp(pages[i].path, path) == 0) return &pages[i];
    }
    return NULL;
}

void http_probes_serve(struct http_probes *p, const char *path, enum http_trust trust,
                       struct http_response *response)
{
    const struct page *page = page_of(path);
    if (page == NULL) {
        http_respond_text(response, HTTP_NOT_FOUND,
                          "not found; use /healthz, /readyz or /metrics\n");
        return;
    }
    if (page->needs_trust && trust == HTTP_FOREIGN_HOST) {
        http_respond_text(
            response, HTTP_FORBIDDEN,
            "the Host header is unknown; use localhost, set http_token_file, or add "
            "the name to a broker's http_api.hosts or a controller's console_hosts\n");
        return;
    }
    if (page->needs_trust && trust == HTTP_LACKS_TOKEN) {
        http_respond_text(response, HTTP_UNAUTHORIZED,
                          "send the token of http_token_file as `Authorization: Bearer TOKEN`\n");
        http_response_add_header(response, "WWW-Authenticate", "Bearer");
        return;
    }
    pthread_mutex_lock(&p->mutex);
    if (wait_fresh(p, page->stalls))
        page->serve(p, trust == HTTP_TRUSTED, response);
    else
        http_respond_text(response, HTTP_UNAVAILABLE, "the event loop is not responding\n");
    pthread_mutex_unlock(&p->mutex);
}
