/* A request is served in these steps, all on the thread of its connection:
 *
 * 1. When its head has arrived, reject a wrong method, or a head or body that is too large.
 * 2. Collect the body.
 * 3. Hand the request to the site if the path has its prefix, and to the probes otherwise.
 *
 * Only in step 3, and for a moment afterwards, is the connection safe from eviction. */
#include "common/net/http.h"

#include <microhttpd.h>
#include <netdb.h>
#include <sched.h>
#include <stdatomic.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <strings.h>
#include <unistd.h>

#include "common/base/assert.h"
#include "common/base/host_port.h"
#include "common/env/env_uv.h"
#include "common/net/http_certificate.h"
#include "common/net/http_connections.h"
#include "common/net/http_handshakes.h"
#include "common/net/http_probes.h"
#include "common/net/http_upload.h"
#include "common/tls/tls.h"

enum {
    HEAD_BYTES_MAX = 48 << 10,
    FIELD_BYTES = 64, /* that libmicrohttpd adds for each header, cookie and query parameter */
    /* It holds the head, a copy of the cookies, and the head of the response. */
    CONNECTION_MEMORY_BYTES = 2 * HEAD_BYTES_MAX + (8 << 10),
    SENDING_US = 5000000, /* after which a client that has not read its response counts as idle */
    OTHER_THREADS = 64,   /* of the process, with a margin */
};

static const struct http_limits default_limits = {
    .connections = 128, .connections_per_ip = 32, .idle_timeout_s = 10, .buffer_bytes = 256 << 20
};

struct http {
    struct http_opts opts;
    struct http_budget budget;
    struct http_probes *probes;
    struct sockaddr_storage address;
    uint16_t port;
    struct MHD_Daemon *daemon;
    struct http_connections connections;
    struct http_handshakes handshakes;
    atomic_uint requests_n;
    atomic_int drained_socket; /* -1 until http_drain */
    bool has_reload_failed;
    pthread_mutex_t mutex;                /* guards what follows */
    struct http_certificate *certificate; /* NULL without TLS */
    char *token;
};

/* ---- requests ---- */

static const char *site_path(const struct http *h, const char *path)
{
    const struct http_site *site = h->opts.site;
    if (site == NULL || strncmp(path, site->prefix, strlen(site->prefix)) != 0) return NULL;
    return path + strlen(site->prefix);
}

/* "/", or the site's prefix without its last slash. */
static bool leads_to_site(const struct http *h, const char *path)
{
    const struct http_site *site = h->opts.site;
    if (site == NULL) return false;
    size_t n = strlen(site->prefix) - 1;
    return strcmp(path, "/") == 0 || (strlen(path) == n && memcmp(path, site->prefix, n) == 0);
}

static size_t body_bytes_max(const struct http_site *site)
{
    return site != NULL && site->body_bytes_max > 0 ? site->body_bytes_max : HTTP_BODY_BYTES_MAX;
}

static bool is_head_too_large(struct MHD_Connection *connection)
{
    enum MHD_ValueKind kinds = MHD_HEADER_KIND | MHD_COOKIE_KIND | MHD_GET_ARGUMENT_KIND;
    int fields = MHD_get_connection_values(connection, kinds, NULL, NULL);
    size_t size_bytes =
        MHD_get_connection_info(connection, MHD_CONNECTION_INFO_REQUEST_HEADER_SIZE)->header_size;
    return size_bytes + (size_t)fields * FIELD_BYTES > HEAD_BYTES_MAX;
}

static void serve_rejected(struct http_site *site, struct http_request *request, enum http_code why,
                           struct http_response *response)
{
    request->rejection = why;
    request->body = slice_of("", 0);
    if (site->serves_rejections) {
        site->serve(site, request, response);
    } else if (why == HTTP_CONTENT_TOO_LARGE) {
        char *text = NULL;
        int n = asprintf(&text, "the request is larger than the limit of %zu KiB\n",
                         body_bytes_max(site) >> 10);
        ASSERT(n > 0);
        http_respond_owned(response, why, "text/plain; charset=utf-8", text, (size_t)n);
    } else {
        http_respond_text(response, why, "the server is busy; try again\n");
    }
}

/* Returns false after filling in the rejection. */
static bool accept_head(struct http_request *request, struct http_site *site,
                        struct http_response *rejection)
{
    bool is_for_site = site != NULL;
    const char *length = http_request_header(request, MHD_HTTP_HEADER_CONTENT_LENGTH);
    unsigned long long size_bytes = length != NULL ? strtoull(length, NULL, 10) : 0;
    if (is_head_too_large(request->connection)) {
        http_respond_text(rejection, HTTP_HEAD_TOO_LARGE,
                          "the request line and headers are larger than the limit of 48 KiB\n");
        return false;
    }
    /* A client that does not wait for `100 Continue` reads no response before it has sent its body. */
    if (is_for_site && site->serves_rejections &&
        (size_bytes <= body_bytes_max(site) ||
         (size_bytes <= HTTP_DISCARDED_BYTES_MAX &&
          http_request_header(request, MHD_HTTP_HEADER_EXPECT) == NULL)))
        return true;
    bool is_chunked = http_request_header(request, MHD_HTTP_HEADER_TRANSFER_ENCODING) != NULL;
    if (!is_for_site && strcmp(request->method, MHD_HTTP_METHOD_GET) != 0 &&
        strcmp(request->method, MHD_HTTP_METHOD_HEAD) != 0) {
        http_respond_text(rejection, HTTP_METHOD_NOT_ALLOWED, "only GET and HEAD are supported\n");
        http_response_add_header(rejection, MHD_HTTP_HEADER_ALLOW, "GET, HEAD");
    } else if (!is_for_site && (size_bytes > 0 || is_chunked)) {
        http_respond_text(rejection, HTTP_CONTENT_TOO_LARGE, "a request body is not allowed\n");
    } else if (is_chunked) {
        http_respond_text(rejection, HTTP_LENGTH_REQUIRED, "a body needs a Content-Length\n");
    } else if (is_for_site && size_bytes > body_bytes_max(site)) {
        serve_rejected(site, request, HTTP_CONTENT_TOO_LARGE, rejection);
    }
    return rejection->code == 0;
}

bool http_request_reserve(const struct http_request *request, size_t size_bytes)
{
    return http_upload_reserve(request->upload, size_bytes);
}

/* SQS's Query protocol also writes with GET. */
static bool may_change_state(const struct http_request *request)
{
    return strcmp(request->method, MHD_HTTP_METHOD_GET) != 0 ||
           strchr(request->target, '?') != NULL;
}

static void serve_site(struct http_site *site, struct http_request *request,
                       struct http_upload *upload, struct http_response *response)
{
    if (upload->rejection != 0) {
        serve_rejected(site, request, upload->rejection, response);
        return;
    }
    request->body = http_upload_body(upload);
    site->serve(site, request, response);
    if (response->owned_body == NULL || http_upload_reserve(upload, response->body.n)) return;
    free(response->owned_body);
    *response = (struct http_response){ 0 };
    serve_rejected(site, request, HTTP_UNAVAILABLE, response);
}

static void *on_request_line(void *arg, const char *target, struct MHD_Connection *connection)
{
    struct http *h = arg;
    atomic_fetch_add(&h->requests_n, 1);
    return http_upload_new(target, &h->budget);
}

static struct http_connection *connection_of(struct MHD_Connection *connection)
{
    return MHD_get_connection_info(connection, MHD_CONNECTION_INFO_SOCKET_CONTEXT)->socket_context;
}

bool http_request_is_given_up(const struct http_request *request)
{
    return !http_request_has_client(request) &&
           http_connection_has_waited(connection_of(request->connection));
}

bool http_request_may_wait(const struct http_request *request)
{
    struct http_connection *c = connection_of(request->connection);
    const struct http_limits *limits = &c->all->opts->limits;
    unsigned n = limits->connections;
    if (limits->connections_per_ip > 0 && limits->connections_per_ip < n)
        n = limits->connections_per_ip;
    if (c->is_waiting) return true;
    c->is_waiting = c->all->waiting_n++ < n * 3 / 4;
    if (!c->is_waiting) c->all->waiting_n--;
    return c->is_waiting;
}

static enum http_trust trust_of(struct http *h, const struct http_request *request)
{
    static const char scheme[] = "Bearer ";
    const char *given = http_request_header(request, MHD_HTTP_HEADER_AUTHORIZATION);
    const char *host = http_request_header(request, MHD_HTTP_HEADER_HOST);
    enum http_trust trust = HTTP_TRUSTED;
    pthread_mutex_lock(&h->mutex);
    if (h->token == NULL) {
        if (h->opts.is_safe_host != NULL && !h->opts.is_safe_host(h->opts.owner, host))
            trust = HTTP_FOREIGN_HOST;
    } else if (given == NULL || strncasecmp(given, scheme, strlen(scheme)) != 0 ||
               !http_secret_matches(h->token, given + strlen(scheme))) {
        trust = HTTP_LACKS_TOKEN;
    }
    pthread_mutex_unlock(&h->mutex);
    return trust;
}

static enum MHD_Result on_request(void *arg, struct MHD_Connection *connection, const char *path,
                                  const char *method, const char *version, const char *bytes,
                                  size_t *size_bytes, void **state)
{
    struct http *h = arg;
    struct http_upload *upload = *state;
    struct http_connection *c = connection_of(connection);
    struct http_request request = { .method = method,
                                    .path = site_path(h, path),
                                    .target = upload->target,
                                    .ip = c->ip,
                                    .address = c->address,
                                    .connection = connection,
                                    .upload = upload };
    struct http_response response = { 0 };
    struct http_site *site = request.path != NULL ? h->opts.site : NULL;
    if (!upload->has_head) {
        upload->has_head = true;
        if (accept_head(&request, site, &response)) return MHD_YES;
    } else if (*size_bytes > 0) {
        bool goes_on =
            http_upload_append(upload, slice_of(bytes, *size_bytes), body_bytes_max(site));
        *size_bytes = 0;
        return goes_on && http_connection_set_idle(c, env_clock_us(h->opts.env)) ? MHD_YES : MHD_NO;
    } else if (!http_connection_set_idle(c, HTTP_CONNECTION_BUSY)) {
        return MHD_NO;
    } else if (site != NULL) {
        if (may_change_state(&request)) http_connection_await_late_close(c);
        serve_site(site, &request, upload, &response);
        if (c->is_waiting) h->connections.waiting_n--;
        c->is_waiting = false;
        c->is_shed = response.code == HTTP_UNAVAILABLE;
        for (size_t i = 0; i < response.headers_n; i++)
            c->is_shed |= strcmp(response.headers[i].name, MHD_HTTP_HEADER_RETRY_AFTER) == 0;
    } else if (leads_to_site(h, path)) {
        http_respond_text(&response, HTTP_FOUND, "redirecting\n");
        http_response_add_header(&response, MHD_HTTP_HEADER_LOCATION, h->opts.site->prefix);
    } else {
        http_probes_serve(h->probes, path, trust_of(h, &request), &response);
    }
    (void)http_connection_set_idle(c, env_clock_us(h->opts.env) + SENDING_US);
    if (h->drained_socket >= 0 && response.headers_n < HTTP_RESPONSE_HEADERS_MAX)
        http_response_add_header(&response, MHD_HTTP_HEADER_CONNECTION, "close");
    return http_response_send(&response, site != NULL ? site->headers : NULL, connection) ? MHD_YES
                                                                                          : MHD_NO;
}

static void on_request_end(void *arg, struct MHD_Connection *connection, void **state,
                           enum MHD_RequestTerminationCode why)
{
    struct http *h = arg;
    struct http_connection *c = connection_of(connection);
    c->responded_us = env_clock_us(h->opts.env);
    (void)http_connection_set_idle(c, c->is_shed ? 0 : c->responded_us);
    c->is_shed = false;
    if (*state != NULL) atomic_fetch_sub(&h->requests_n, 1);
    http_upload_free(*state);
    *state = NULL;
}

/* A connection's thread inherits this policy. It keeps its share of the CPU, but does not preempt the
 * event loop that wakes it, so the loop completes its batch of work first. A failure costs only speed. */
static void stop_preempting(void)
{
    if (sched_getscheduler(0) == SCHED_OTHER)
        (void)sched_setscheduler(0, SCHED_BATCH, &(struct sched_param){ 0 });
}

static enum MHD_Result on_accept(void *arg, const struct sockaddr *peer, socklen_t size_bytes)
{
    char address[ENV_PEER_TEXT_SIZE];
    struct env_ip ip = http_peer_of(peer, address);
    return http_connections_make_room(&((struct http *)arg)->connections, &ip) ? MHD_YES : MHD_NO;
}

static void on_connection(void *arg, struct MHD_Connection *connection, void **state,
                          enum MHD_ConnectionNotificationCode event)
{
    struct http *h = arg;
    struct http_connection *c = *state;
    if (event != MHD_CONNECTION_NOTIFY_STARTED) {
        http_handshakes_end(&h->handshakes, c);
        http_connections_remove(&h->connections, c);
        http_certificate_unref(c->certificate);
        free(c);
        return;
    }
    *state = c = calloc(1, sizeof *c);
    ASSERT(c != NULL);
    const struct sockaddr *peer =
        MHD_get_connection_info(connection, MHD_CONNECTION_INFO_CLIENT_ADDRESS)->client_addr;
    c->ip = http_peer_of(peer, c->address);
    c->socket = MHD_get_connection_info(connection, MHD_CONNECTION_INFO_CONNECTION_FD)->connect_fd;
    http_connections_add(&h->connections, c);
    pthread_mutex_lock(&h->mutex);
    if (h->certificate != NULL) c->certificate = http_certificate_use(h->certificate, connection);
    pthread_mutex_unlock(&h->mutex);
    if (c->certificate != NULL) http_handshakes_begin(c, connection);
    stop_preempting();
}

/* ---- the daemon ---- */

__attribute__((format(printf, 2, 0))) static void on_mhd_log(void *arg, const char *format,
                                                             va_list args)
{
    struct http *h = arg;
    char line[TRACE_LINE_SIZE];
    vsnprintf(line, sizeof line, format, args);
    TRACE_DEBUG(h->opts.env->trace, "HTTP server message detail=\"%s\"", line);
    /* libmicrohttpd reports this in no other way. It happens on the accepting thread. */
    if (strstr(line, "Failed to create a new thread because") != NULL)
        http_connections_lack_thread(&h->connections);
}

/* The daemon needs a certificate to start, but on_connection gives each connection the current one. */
static struct MHD_Daemon *start_daemon(struct http *h, struct tls_http tls)
{
    const struct http_limits *limits = &h->opts.limits;
    struct MHD_OptionItem options[] = {
        { MHD_OPTION_SOCK_ADDR, 0, &h->address },
        { MHD_OPTION_CONNECTION_LIMIT, limits->connections + http_connections_slack(limits), NULL },
        { MHD_OPTION_CONNECTION_MEMORY_LIMIT, CONNECTION_MEMORY_BYTES, NULL },
        { MHD_OPTION_CONNECTION_TIMEOUT, h->opts.limits.idle_timeout_s, NULL },
        /* Without a certificate, the list ends here. */
        { tls.cert != NULL ? MHD_OPTION_HTTPS_MEM_CERT : MHD_OPTION_END, 0, (void *)tls.cert },
        { MHD_OPTION_HTTPS_MEM_KEY, 0, (void *)tls.key },
        { MHD_OPTION_HTTPS_PRIORITIES, 0,
          (void *)"NORMAL:-VERS-ALL:+VERS-TLS1.3:+VERS-TLS1.2:-RSA:-DHE-RSA:-MAC-ALL:+AEAD" },
        { MHD_OPTION_END, 0, NULL },
    };
    unsigned flags = MHD_USE_INTERNAL_POLLING_THREAD | MHD_USE_THREAD_PER_CONNECTION |
                     MHD_USE_POLL | MHD_USE_ITC | MHD_USE_ERROR_LOG;
    if (h->address.ss_family == AF_INET6) flags |= MHD_USE_DUAL_STACK; /* :: is IPv4, too */
    if (tls.cert != NULL) flags |= MHD_USE_TLS;
    return MHD_start_daemon(flags, 0, on_accept, h, on_request, h,
                            /* first, so that failures during the start are logged */
                            MHD_OPTION_EXTERNAL_LOGGER, on_mhd_log, h, MHD_OPTION_NOTIFY_COMPLETED,
                            on_request_end, h, MHD_OPTION_NOTIFY_CONNECTION, on_connection, h,
                            MHD_OPTION_URI_LOG_CALLBACK, on_request_line, h, MHD_OPTION_ARRAY,
                            options, MHD_OPTION_END);
}

/* ---- the certificate and the token ---- */

static const char BAD_CERTIFICATE[] = "GnuTLS does not accept the certificate and key for HTTPS";

static bool install(struct http *h, struct tls_http tls)
{
    struct http_certificate *certificate = NULL;
    if (tls.cert != NULL) certificate = http_certificate_new(tls.cert, tls.key);
    if (tls.cert != NULL && certificate == NULL) return false;
    pthread_mutex_lock(&h->mutex);
    http_certificate_unref(h->certificate);
    h->certificate = certificate;
    free(h->token);
    h->token = tls.token != NULL ? strdup(tls.token) : NULL;
    ASSERT((h->token == NULL) == (tls.token == NULL));
    pthread_mutex_unlock(&h->mutex);
    return true;
}

void http_reload(struct http *h)
{
    struct tls_http tls = tls_http_of(h->opts.env);
    bool is_installed = install(h, tls);
    h->has_reload_failed = !is_installed || tls.failure != NULL;
    if (!is_installed)
        TRACE_WARN(h->opts.env->trace, "certificate reload failed error=\"%s\"", BAD_CERTIFICATE);
}

static double reload_failed(void *arg)
{
    return ((struct http *)arg)->has_reload_failed ? 1 : 0;
}

/* ---- life ---- */

/* Blocks if the host is a name, as the listeners do at start-up. */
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

static enum status start(struct http *h, struct err *err)
{
    if (!sockaddr_of(&h->opts.at, &h->address)) {
        err_set(err, "%s: '%s' is not an address of this machine", h->opts.option, h->opts.at.host);
        return STATUS_INVALID;
    }
    struct tls_http tls = tls_http_of(h->opts.env);
    if (tls.failure != NULL || !install(h, tls)) {
        err_set(err, "%s", tls.failure != NULL ? tls.failure : BAD_CERTIFICATE);
        return STATUS_INVALID;
    }
    h->daemon = start_daemon(h, tls);
    if (h->daemon == NULL) {
        char text[LIMIT_ADDRESS];
        err_set(
            err,
            "%s: cannot listen on %s (the address is in use or is not an address of this machine); check the option `%s`",
            h->opts.option, host_port_text(h->opts.at.host, h->opts.at.port, text), h->opts.option);
        return STATUS_EXISTS;
    }
    h->port = MHD_get_daemon_info(h->daemon, MHD_DAEMON_INFO_BIND_PORT)->port;
    return STATUS_OK;
}

/* A process has the server of its probes, and at most one other. Each keeps to its share of the
 * threads, so that neither can take those of the other or of the disk's jobs. */
static void fit_threads(struct http *h, bool is_for_probes)
{
    unsigned threads = env_uv_threads_max(), *connections = &h->opts.limits.connections;
    unsigned spare = threads > OTHER_THREADS * 3 / 2 ? threads - OTHER_THREADS : OTHER_THREADS / 2;
    unsigned share = spare / 6 * (is_for_probes ? 1 : 4);
    if (*connections <= share) return;
    *connections = share;
    TRACE_INFO(h->opts.env->trace,
               "the limit on threads lowers that on connections listener=%s threads=%u "
               "max_connections=%u",
               h->opts.name, threads, share);
}

enum status http_open(const struct http_opts *opts, struct http **out, struct err *err)
{
    struct http *h = calloc(1, sizeof *h);
    ASSERT(h != NULL);
    h->opts = *opts;
    h->drained_socket = -1;
    if (opts->option == NULL) h->opts.option = "http";
    if (opts->limits.connections == 0) h->opts.limits = default_limits;
    if (opts->name == NULL) h->opts.name = "http";
    fit_threads(h, opts->limits.connections == 0);
    h->connections.opts = &h->opts;
    list_init(&h->connections.open);
    h->budget.bytes_max = h->opts.limits.buffer_bytes;
    h->probes = http_probes_new(&h->opts);
    http_handshakes_init(&h->handshakes, &h->opts);
    pthread_mutex_init(&h->mutex, NULL);
    enum status s = start(h, err);
    *out = s == STATUS_OK ? h : NULL;
    if (s != STATUS_OK) {
        http_close(h);
    } else if (opts->metrics != NULL) {
        metrics_gauge(opts->metrics, "http_reload_failed",
                      "1 while the HTTP server cannot use its changed certificate or token file "
                      "and keeps the old one, otherwise 0.",
                      reload_failed, h);
    }
    return s;
}

uint16_t http_port(const struct http *h)
{
    return h->port;
}

unsigned http_connections(const struct http *h)
{
    return h->connections.open_n;
}

unsigned http_connections_max(const struct http *h)
{
    return h->opts.limits.connections;
}

unsigned http_requests(const struct http *h)
{
    return atomic_load(&h->requests_n);
}

/* The socket must stay open until its daemon has stopped, but after shutdown it listens no more. */
void http_drain(struct http *h)
{
    h->drained_socket = MHD_quiesce_daemon(h->daemon);
    shutdown(h->drained_socket, SHUT_RDWR);
}

void http_close(struct http *h)
{
    if (h == NULL) return;
    http_probes_stop(h->probes);
    if (h->opts.site != NULL) h->opts.site->stop(h->opts.site);
    if (h->daemon != NULL) MHD_stop_daemon(h->daemon);
    if (h->drained_socket >= 0) close(h->drained_socket);
    http_probes_free(h->probes);
    http_handshakes_close(&h->handshakes);
    http_certificate_unref(h->certificate);
    free(h->token);
    pthread_mutex_destroy(&h->mutex);
    free(h);
}
