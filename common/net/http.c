/* A request                                              and when it fails
 * 1 on_request    MHD's thread: the state is asked for    other method: 405, other path: 404
 * 2 wait_fresh    sleeps until the loop has published     stall_ms over: 503, the loop hangs
 * 3 on_tick       loop: asked? render, publish, wake      -
 * 4 answer        a copy of what was published            no memory: MHD closes the connection */
#include "common/net/http.h"

#include <microhttpd.h>
#include <netdb.h>
#include <pthread.h>
#include <stdatomic.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <time.h>

#include "common/base/assert.h"
#include "common/base/host_port.h"

enum {
    TICK_MS = 250,
    FRESH_US = 900000, /* a publication serves all who ask within this time */
    CONNECTIONS_MAX = 64,
    CONNECTIONS_PER_IP_MAX = 32,
    CONNECTION_MEMORY_BYTES = 16 << 10, /* a longer head is refused by MHD with 431 */
    CONNECTION_TIMEOUT_S = 10,
};

struct http {
    struct http_opts opts;
    struct MHD_Daemon *daemon;
    uint16_t port;
    struct env_timer tick;
    atomic_bool is_asked;
    pthread_mutex_t mutex; /* guards what follows; nobody holds it while rendering or sending */
    pthread_cond_t published;
    uint64_t published_us; /* 0 = never */
    bool is_ready, is_closing;
    char reason[256];
    char *metrics; /* as rendered */
    size_t metrics_bytes;
};

/* ---- the loop's side ---- */

static void publish(struct http *h)
{
    struct metrics_text text = { 0 };
    char reason[sizeof h->reason] = "";
    bool is_ready = h->opts.is_ready == NULL || h->opts.is_ready(h->opts.owner, reason);
    if (h->opts.metrics != NULL) metrics_render(h->opts.metrics, &text);
    pthread_mutex_lock(&h->mutex);
    char *old = h->metrics;
    h->metrics = text.at;
    h->metrics_bytes = text.n;
    h->is_ready = is_ready;
    memcpy(h->reason, reason, sizeof reason);
    h->reason[sizeof h->reason - 1] = '\0';
    h->published_us = env_clock_us(h->opts.env);
    pthread_cond_broadcast(&h->published);
    pthread_mutex_unlock(&h->mutex);
    free(old);
}

static void on_tick(struct env_timer *t)
{
    struct http *h = CONTAINER_OF(t, struct http, tick);
    if (atomic_exchange(&h->is_asked, false)) publish(h);
    env_timer_start(h->opts.env, &h->tick, TICK_MS, on_tick);
}

/* ---- libmicrohttpd's side ---- */

static bool is_fresh(const struct http *h)
{
    return h->published_us != 0 && env_clock_us(h->opts.env) - h->published_us < FRESH_US;
}

/* With the mutex held. False: the loop did not publish in time. */
static bool wait_fresh(struct http *h)
{
    uint64_t end_us = env_clock_us(h->opts.env) + h->opts.stall_ms * 1000;
    struct timespec end = { .tv_sec = (time_t)(end_us / 1000000),
                            .tv_nsec = (long)(end_us % 1000000) * 1000 };
    if (!is_fresh(h)) atomic_store(&h->is_asked, true);
    while (!is_fresh(h) && !h->is_closing) {
        if (pthread_cond_timedwait(&h->published, &h->mutex, &end) != 0) return is_fresh(h);
    }
    return !h->is_closing;
}

static enum MHD_Result answer(struct MHD_Connection *connection, unsigned code, const char *type,
                              const char *text, size_t n)
{
    struct MHD_Response *r =
        MHD_create_response_from_buffer(n, (void *)text, MHD_RESPMEM_MUST_COPY);
    if (r == NULL) return MHD_NO;
    MHD_add_response_header(r, MHD_HTTP_HEADER_CONTENT_TYPE, type);
    MHD_add_response_header(r, MHD_HTTP_HEADER_CACHE_CONTROL, "no-store");
    if (code == MHD_HTTP_METHOD_NOT_ALLOWED)
        MHD_add_response_header(r, MHD_HTTP_HEADER_ALLOW, "GET, HEAD");
    enum MHD_Result result = MHD_queue_response(connection, code, r);
    MHD_destroy_response(r);
    return result;
}

static enum MHD_Result answer_text(struct MHD_Connection *connection, unsigned code,
                                   const char *text)
{
    return answer(connection, code, "text/plain; charset=utf-8", text, strlen(text));
}

static enum MHD_Result answer_health(struct http *h, struct MHD_Connection *connection)
{
    return answer_text(connection, MHD_HTTP_OK, "ok\n");
}

static enum MHD_Result answer_ready(struct http *h, struct MHD_Connection *connection)
{
    char text[sizeof h->reason + 16];
    if (h->is_ready) return answer_text(connection, MHD_HTTP_OK, "ready\n");
    snprintf(text, sizeof text, "not ready: %s\n", h->reason);
    return answer_text(connection, MHD_HTTP_SERVICE_UNAVAILABLE, text);
}

static enum MHD_Result answer_metrics(struct http *h, struct MHD_Connection *connection)
{
    return answer(connection, MHD_HTTP_OK, "text/plain; version=0.0.4; charset=utf-8",
                  h->metrics == NULL ? "" : h->metrics, h->metrics_bytes);
}

static const struct page {
    const char *path;
    enum MHD_Result (*answer)(struct http *h, struct MHD_Connection *connection);
} pages[] = {
    { "/healthz", answer_health },
    { "/readyz", answer_ready },
    { "/metrics", answer_metrics },
};

static const struct page *page_of(const char *path)
{
    for (size_t i = 0; i < sizeof pages / sizeof pages[0]; i++) {
        if (strcmp(pages[i].path, path) == 0) return &pages[i];
    }
    return NULL;
}

static enum MHD_Result answer_page(struct http *h, struct MHD_Connection *connection,
                                   const struct page *page)
{
    pthread_mutex_lock(&h->mutex);
    enum MHD_Result result = wait_fresh(h) ? page->answer(h, connection)
                                           : answer_text(connection, MHD_HTTP_SERVICE_UNAVAILABLE,
                                                         "the event loop is not responding\n");
    pthread_mutex_unlock(&h->mutex);
    return result;
}

static bool has_body(struct MHD_Connection *connection)
{
    const char *length =
        MHD_lookup_connection_value(connection, MHD_HEADER_KIND, MHD_HTTP_HEADER_CONTENT_LENGTH);
    return (length != NULL && strcmp(length, "0") != 0) ||
           MHD_lookup_connection_value(connection, MHD_HEADER_KIND,
                                       MHD_HTTP_HEADER_TRANSFER_ENCODING) != NULL;
}

/* MHD calls once when the head is there and once more when the request is whole. Refusals go out
 * the first time, so that no body is read. */
static enum MHD_Result on_request(void *arg, struct MHD_Connection *connection, const char *path,
                                  const char *method, const char *version, const char *upload,
                                  size_t *upload_bytes, void **state)
{
    static const char head_seen;
    struct http *h = arg;
    const struct page *page = page_of(path);
    if (strcmp(method, MHD_HTTP_METHOD_GET) != 0 && strcmp(method, MHD_HTTP_METHOD_HEAD) != 0)
        return answer_text(connection, MHD_HTTP_METHOD_NOT_ALLOWED,
                           "only GET and HEAD are supported\n");
    if (has_body(connection))
        return answer_text(connection, MHD_HTTP_CONTENT_TOO_LARGE,
                           "a request body is not allowed\n");
    if (*state == NULL) {
        *state = (void *)&head_seen;
        return MHD_YES;
    }
    if (page == NULL)
        return answer_text(connection, MHD_HTTP_NOT_FOUND,
                           "not found; use /healthz, /readyz or /metrics\n");
    return answer_page(h, connection, page);
}

/* ---- life ---- */

/* Blocking when the host is a name, as at the listeners: nobody waits yet. */
static bool sockaddr_of(const struct env_address *at, struct sockaddr_storage *out)
{
    const char *host = strcmp(at->host, "localhost") == 0 ? "127.0.0.1" : at->host;
    struct addrinfo hints = { .ai_family = AF_UNSPEC, .ai_socktype = SOCK_STREAM }, *found = NULL;
    char port[8];
    snprintf(port, sizeof port, "%u", at->port);
    if (getaddrinfo(host, port, &hints, &found) != 0) return false;
    memset(out, 0, sizeof *out);
    memcpy(out, found->ai_addr, found->ai_addrlen);
    freeaddrinfo(found);
    return true;
}

__attribute__((format(printf, 2, 0))) static void on_mhd_log(void *arg, const char *format,
                                                             va_list args)
{
    struct http *h = arg;
    char line[TRACE_LINE_SIZE];
    vsnprintf(line, sizeof line, format, args);
    TRACE_DEBUG(h->opts.env->trace, "HTTP server message detail=\"%s\"", line);
}

static struct MHD_Daemon *start_daemon(struct http *h, const struct sockaddr_storage *at)
{
    unsigned flags = MHD_USE_INTERNAL_POLLING_THREAD | MHD_USE_EPOLL | MHD_USE_ERROR_LOG |
                     (at->ss_family == AF_INET6 ? MHD_USE_DUAL_STACK : 0); /* :: is IPv4, too */
    return MHD_start_daemon(flags, 0, NULL, NULL, on_request, h,
                            /* first, so that what fails while starting is said */
                            MHD_OPTION_EXTERNAL_LOGGER, on_mhd_log, h, MHD_OPTION_SOCK_ADDR,
                            (const struct sockaddr *)at, MHD_OPTION_CONNECTION_LIMIT,
                            (unsigned)CONNECTIONS_MAX, MHD_OPTION_PER_IP_CONNECTION_LIMIT,
                            (unsigned)CONNECTIONS_PER_IP_MAX, MHD_OPTION_CONNECTION_MEMORY_LIMIT,
                            (size_t)CONNECTION_MEMORY_BYTES, MHD_OPTION_CONNECTION_TIMEOUT,
                            (unsigned)CONNECTION_TIMEOUT_S, MHD_OPTION_END);
}

static void init_sync(struct http *h)
{
    pthread_condattr_t attr;
    pthread_condattr_init(&attr);
    pthread_condattr_setclock(&attr, CLOCK_MONOTONIC); /* what env_clock_us counts */
    pthread_mutex_init(&h->mutex, NULL);
    pthread_cond_init(&h->published, &attr);
    pthread_condattr_destroy(&attr);
}

static void dispose(struct http *h)
{
    pthread_cond_destroy(&h->published);
    pthread_mutex_destroy(&h->mutex);
    free(h->metrics);
    free(h);
}

enum status http_open(const struct http_opts *opts, struct http **out, struct err *err)
{
    struct sockaddr_storage at;
    *out = NULL;
    if (!sockaddr_of(&opts->at, &at)) {
        err_set(err, "http: '%s' is not an address of this machine", opts->at.host);
        return STATUS_INVALID;
    }
    struct http *h = calloc(1, sizeof *h);
    ASSERT(h != NULL);
    h->opts = *opts;
    if (h->opts.stall_ms == 0) h->opts.stall_ms = 2000;
    init_sync(h);
    h->daemon = start_daemon(h, &at);
    if (h->daemon == NULL) {
        char text[LIMIT_ADDRESS];
        err_set(
            err,
            "http: cannot listen on %s (the address is in use or is not an address of this machine); check the option `http`",
            host_port_text(opts->at.host, opts->at.port, text));
        dispose(h);
        return STATUS_EXISTS;
    }
    h->port = MHD_get_daemon_info(h->daemon, MHD_DAEMON_INFO_BIND_PORT)->port;
    env_timer_start(opts->env, &h->tick, TICK_MS, on_tick);
    *out = h;
    return STATUS_OK;
}

uint16_t http_port(const struct http *h)
{
    return h->port;
}

void http_close(struct http *h)
{
    if (h == NULL) return;
    env_timer_stop(h->opts.env, &h->tick);
    pthread_mutex_lock(&h->mutex);
    h->is_closing = true;
    pthread_cond_broadcast(&h->published);
    pthread_mutex_unlock(&h->mutex);
    MHD_stop_daemon(h->daemon); /* waits for its thread, which now waits for nothing */
    dispose(h);
}
