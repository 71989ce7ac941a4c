/* A request is served in these steps, all on the thread of its connection:
 *
 * 1. When its head has arrived, reject a wrong method or a body that is too large, so that no such
 *    body is read.
 * 2. Collect the body.
 * 3. Hand the request to the site if the path has its prefix, and to the probes otherwise.
 *
 * A reloader thread watches the certificate, key and token files. libmicrohttpd cannot change the
 * certificate of a running daemon, so the reloader starts a second daemon on the same socket. The
 * first one stops accepting, and closes each connection after its next response. It is stopped when
 * its idle connections have timed out, or at the next change. If the new daemon does not start,
 * nothing changes. */
#include "common/net/http.h"

#include <errno.h>
#include <fcntl.h>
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
#include "common/net/http_credentials.h"
#include "common/net/http_probes.h"
#include "common/net/http_upload.h"

enum {
    CONNECTION_MEMORY_BYTES = 16 << 10, /* MHD rejects a longer head with status 431 */
    RELOAD_EVERY_MS = 10000,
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
    /* These are the reloader's while it runs. It changes `daemon` under the mutex, for http_drain. */
    struct MHD_Daemon *daemon, *retired;
    int retired_socket; /* must stay open until its daemon has stopped */
    unsigned retired_checks_left;
    _Atomic(struct MHD_Daemon *) accepting; /* NULL after http_drain */
    atomic_uint connections_n, requests_n;
    bool has_reloader;
    pthread_t reloader;
    atomic_bool has_reload_failed;
    pthread_mutex_t mutex; /* guards what follows */
    pthread_cond_t news;
    struct http_paths paths;
    struct http_credentials credentials;
    int drained_socket; /* -1 until http_drain */
    bool is_reload_wanted, is_closing;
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

static void reject_body(struct http_site *site, enum http_code why, struct http_response *response)
{
    char *text = NULL;
    if (site->reject != NULL) {
        site->reject(site, why, response);
    } else if (why == HTTP_CONTENT_TOO_LARGE) {
        int n = asprintf(&text, "the request is larger than the limit of %zu KiB\n",
                         body_bytes_max(site) >> 10);
        ASSERT(n > 0);
        http_respond_owned(response, why, "text/plain; charset=utf-8", text, (size_t)n);
    } else {
        http_respond_text(response, why, "the server is busy; try again\n");
    }
}

/* Returns false after filling in the rejection. */
static bool accept_head(const struct http_request *request, struct http_site *site,
                        struct http_response *rejection)
{
    bool is_for_site = site != NULL;
    if (is_for_site && (site->reject != NULL || site->serves_rejections)) return true;
    const char *length = http_request_header(request, MHD_HTTP_HEADER_CONTENT_LENGTH);
    unsigned long long size_bytes = length != NULL ? strtoull(length, NULL, 10) : 0;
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
        reject_body(site, HTTP_CONTENT_TOO_LARGE, rejection);
    }
    return rejection->code == 0;
}

static void serve_rejected(struct http_site *site, struct http_request *request, enum http_code why,
                           struct http_response *response)
{
    request->rejection = why;
    request->body = slice_of("", 0);
    if (site->serves_rejections)
        site->serve(site, request, response);
    else
        reject_body(site, why, response);
}

bool http_request_reserve(const struct http_request *request, size_t size_bytes)
{
    return http_upload_reserve(request->upload, size_bytes);
}

static void serve_site(struct http_site *site, struct http_request *request,
                       struct http_upload *upload, struct http_response *response)
{
    request->target = upload->target;
    request->upload = upload;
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

static bool is_retiring(struct http *h, struct MHD_Connection *connection)
{
    return MHD_get_connection_info(connection, MHD_CONNECTION_INFO_DAEMON)->daemon !=
           atomic_load(&h->accepting);
}

static bool is_trusted(struct http *h, const struct http_request *request)
{
    static const char scheme[] = "Bearer ";
    const char *given = http_request_header(request, MHD_HTTP_HEADER_AUTHORIZATION);
    pthread_mutex_lock(&h->mutex);
    const char *token = h->credentials.token.text;
    bool trusted =
        token == NULL || (given != NULL && strncasecmp(given, scheme, strlen(scheme)) == 0 &&
                          http_secret_matches(token, given + strlen(scheme)));
    pthread_mutex_unlock(&h->mutex);
    return trusted;
}

static enum MHD_Result on_request(void *arg, struct MHD_Connection *connection, const char *path,
                                  const char *method, const char *version, const char *bytes,
                                  size_t *size_bytes, void **state)
{
    struct http *h = arg;
    struct http_upload *upload = *state;
    struct http_request request = { .method = method,
                                    .path = site_path(h, path),
                                    .connection = connection };
    struct http_response response = { 0 };
    struct http_site *site = request.path != NULL ? h->opts.site : NULL;
    if (!upload->has_head) {
        upload->has_head = true;
        if (accept_head(&request, site, &response)) return MHD_YES;
    } else if (*size_bytes > 0) {
        bool goes_on =
            http_upload_append(upload, slice_of(bytes, *size_bytes), body_bytes_max(site));
        *size_bytes = 0;
        return goes_on ? MHD_YES : MHD_NO;
    } else if (site != NULL) {
        http_request_init(&request, connection);
        serve_site(site, &request, upload, &response);
    } else if (leads_to_site(h, path)) {
        http_respond_text(&response, HTTP_FOUND, "redirecting\n");
        http_response_add_header(&response, MHD_HTTP_HEADER_LOCATION, h->opts.site->prefix);
    } else {
        http_probes_serve(h->probes, path, is_trusted(h, &request), &response);
    }
    if (is_retiring(h, connection) && response.headers_n < HTTP_RESPONSE_HEADERS_MAX)
        http_response_add_header(&response, MHD_HTTP_HEADER_CONNECTION, "close");
    return http_response_send(&response, site != NULL ? site->headers : NULL, connection) ? MHD_YES
                                                                                          : MHD_NO;
}

static void on_request_end(void *arg, struct MHD_Connection *connection, void **state,
                           enum MHD_RequestTerminationCode why)
{
    if (*state != NULL) atomic_fetch_sub(&((struct http *)arg)->requests_n, 1);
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

static void on_connection(void *arg, struct MHD_Connection *connection, void **state,
                          enum MHD_ConnectionNotificationCode event)
{
    struct http *h = arg;
    if (event == MHD_CONNECTION_NOTIFY_STARTED) {
        atomic_fetch_add(&h->connections_n, 1);
        stop_preempting();
    } else {
        atomic_fetch_sub(&h->connections_n, 1);
    }
}

/* ---- the daemon ---- */

__attribute__((format(printf, 2, 0))) static void on_mhd_log(void *arg, const char *format,
                                                             va_list args)
{
    struct http *h = arg;
    char line[TRACE_LINE_SIZE];
    vsnprintf(line, sizeof line, format, args);
    TRACE_DEBUG(h->opts.env->trace, "HTTP server message detail=\"%s\"", line);
}

/* Binds h->address unless `take_socket` is a listening socket. */
static struct MHD_Daemon *start_daemon(struct http *h, const struct http_credentials *credentials,
                                       int take_socket)
{
    struct MHD_OptionItem options[] = {
        take_socket >= 0 ? (struct MHD_OptionItem){ MHD_OPTION_LISTEN_SOCKET, take_socket, NULL }
                         : (struct MHD_OptionItem){ MHD_OPTION_SOCK_ADDR, 0, &h->address },
        { MHD_OPTION_CONNECTION_LIMIT, h->opts.limits.connections, NULL },
        { MHD_OPTION_PER_IP_CONNECTION_LIMIT, h->opts.limits.connections_per_ip, NULL },
        { MHD_OPTION_CONNECTION_MEMORY_LIMIT, CONNECTION_MEMORY_BYTES, NULL },
        { MHD_OPTION_CONNECTION_TIMEOUT, h->opts.limits.idle_timeout_s, NULL },
        /* Without a certificate, the list ends here. */
        { credentials->cert.text != NULL ? MHD_OPTION_HTTPS_MEM_CERT : MHD_OPTION_END, 0,
          credentials->cert.text },
        { MHD_OPTION_HTTPS_MEM_KEY, 0, credentials->key.text },
        { MHD_OPTION_HTTPS_PRIORITIES, 0,
          (void *)"NORMAL:-VERS-ALL:+VERS-TLS1.3:+VERS-TLS1.2:-RSA:-DHE-RSA:-MAC-ALL:+AEAD" },
        { MHD_OPTION_END, 0, NULL },
    };
    unsigned flags = MHD_USE_INTERNAL_POLLING_THREAD | MHD_USE_THREAD_PER_CONNECTION |
                     MHD_USE_POLL | MHD_USE_ITC | MHD_USE_ERROR_LOG;
    if (h->address.ss_family == AF_INET6) flags |= MHD_USE_DUAL_STACK; /* :: is IPv4, too */
    if (credentials->cert.text != NULL) flags |= MHD_USE_TLS;
    return MHD_start_daemon(flags, 0, NULL, NULL, on_request, h,
                            /* first, so that failures during the start are logged */
                            MHD_OPTION_EXTERNAL_LOGGER, on_mhd_log, h, MHD_OPTION_NOTIFY_COMPLETED,
                            on_request_end, h, MHD_OPTION_NOTIFY_CONNECTION, on_connection, h,
                            MHD_OPTION_URI_LOG_CALLBACK, on_request_line, h, MHD_OPTION_ARRAY,
                            options, MHD_OPTION_END);
}

static void explain_bad_certificate(const struct http_paths *paths, struct err *err)
{
    err_set(err, "cannot use the certificate %s with the key %s: GnuTLS does not accept them",
            paths->cert, paths->key);
}

/* ---- the reloader ---- */

static void stop_retired(struct http *h)
{
    if (h->retired == NULL) return;
    MHD_stop_daemon(h->retired);
    if (h->retired_socket >= 0) close(h->retired_socket);
    h->retired = NULL;
}

static bool replace_daemon(struct http *h, const struct http_credentials *credentials)
{
    int listening = MHD_get_daemon_info(h->daemon, MHD_DAEMON_INFO_LISTEN_FD)->listen_fd;
    int copy = fcntl(listening, F_DUPFD_CLOEXEC, 0);
    struct MHD_Daemon *next = copy >= 0 ? start_daemon(h, credentials, copy) : NULL;
    if (next == NULL) return false;
    h->retired = h->daemon;
    h->daemon = next;
    atomic_store(&h->accepting, next);
    /* A request that arrives just before the idle timeout gets half as long again. */
    h->retired_checks_left = h->opts.limits.idle_timeout_s * 1500 / RELOAD_EVERY_MS;
    h->retired_socket = MHD_quiesce_daemon(h->retired);
    TRACE_INFO(h->opts.env->trace, "HTTP certificate reloaded");
    return true;
}

static void reload(struct http *h, const struct http_paths *paths)
{
    struct http_credentials fresh;
    struct err err;
    bool is_usable = http_credentials_read(h->opts.env, paths, &fresh, &err) == STATUS_OK;
    if (is_usable && !http_credentials_same_certificate(&fresh, &h->credentials)) {
        stop_retired(h); /* outside the mutex, because it waits for requests */
        pthread_mutex_lock(&h->mutex);
        is_usable = h->drained_socket >= 0 || replace_daemon(h, &fresh);
        pthread_mutex_unlock(&h->mutex);
        if (!is_usable) explain_bad_certificate(paths, &err);
    }
    if (is_usable) {
        pthread_mutex_lock(&h->mutex);
        struct http_credentials old = h->credentials;
        h->credentials = fresh;
        pthread_mutex_unlock(&h->mutex);
        fresh = old;
    }
    http_credentials_close(&fresh);
    if (!atomic_exchange(&h->has_reload_failed, !is_usable) && !is_usable)
        TRACE_WARN(
            h->opts.env->trace,
            "cannot reload the HTTP certificate and token; keeping the old ones reason=\"%s\"",
            err.text);
}

static void *run_reloader(void *arg)
{
    struct http *h = arg;
    for (;;) {
        struct timespec next = http_deadline(h->opts.env, RELOAD_EVERY_MS);
        bool is_due = false;
        pthread_mutex_lock(&h->mutex);
        while (!is_due && !h->is_reload_wanted && !h->is_closing)
            is_due = pthread_cond_timedwait(&h->news, &h->mutex, &next) == ETIMEDOUT;
        struct http_paths paths = h->paths;
        bool is_closing = h->is_closing;
        h->is_reload_wanted = false;
        pthread_mutex_unlock(&h->mutex);
        if (is_closing) return NULL;
        if (is_due && h->retired_checks_left > 0) h->retired_checks_left--;
        if (is_due && h->retired_checks_left == 0) stop_retired(h);
        reload(h, &paths);
    }
}

void http_reload(struct http *h, struct http_files files)
{
    pthread_mutex_lock(&h->mutex);
    h->paths = http_paths_of(files);
    h->is_reload_wanted = true;
    pthread_cond_signal(&h->news);
    pthread_mutex_unlock(&h->mutex);
}

static double reload_failed(void *arg)
{
    return atomic_load(&((struct http *)arg)->has_reload_failed) ? 1 : 0;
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

/* libmicrohttpd does not say why it failed, so this tries the address without a certificate. */
static enum status explain_start_failure(struct http *h, struct err *err)
{
    char text[LIMIT_ADDRESS];
    struct MHD_Daemon *plain = NULL;
    h->opts.site = NULL; /* nothing may be served without TLS */
    http_probes_stop(h->probes);
    if (h->credentials.cert.text != NULL)
        plain = start_daemon(h, &(struct http_credentials){ 0 }, -1);
    if (plain != NULL) {
        MHD_stop_daemon(plain);
        explain_bad_certificate(&h->paths, err);
        err_wrap(err, "%s", h->opts.option);
        return STATUS_INVALID;
    }
    err_set(
        err,
        "%s: cannot listen on %s (the address is in use or is not an address of this machine); check the option `%s`",
        h->opts.option, host_port_text(h->opts.at.host, h->opts.at.port, text), h->opts.option);
    return STATUS_EXISTS;
}

static enum status start(struct http *h, struct err *err)
{
    if (!sockaddr_of(&h->opts.at, &h->address)) {
        err_set(err, "%s: '%s' is not an address of this machine", h->opts.option, h->opts.at.host);
        return STATUS_INVALID;
    }
    enum status s = http_credentials_read(h->opts.env, &h->paths, &h->credentials, err);
    if (s != STATUS_OK) {
        err_wrap(err, "%s", h->opts.option);
        return s;
    }
    h->daemon = start_daemon(h, &h->credentials, -1);
    if (h->daemon == NULL) return explain_start_failure(h, err);
    atomic_store(&h->accepting, h->daemon);
    h->port = MHD_get_daemon_info(h->daemon, MHD_DAEMON_INFO_BIND_PORT)->port;
    h->has_reloader = h->credentials.cert.text != NULL || h->credentials.token.text != NULL;
    if (h->has_reloader) {
        int failed = pthread_create(&h->reloader, NULL, run_reloader, h);
        ASSERT(failed == 0);
    }
    return STATUS_OK;
}

enum status http_open(const struct http_opts *opts, struct http **out, struct err *err)
{
    struct http *h = calloc(1, sizeof *h);
    ASSERT(h != NULL);
    h->opts = *opts;
    h->drained_socket = -1;
    if (opts->option == NULL) h->opts.option = "http";
    if (opts->limits.connections == 0) h->opts.limits = default_limits;
    h->budget.bytes_max = h->opts.limits.buffer_bytes;
    h->paths = http_paths_of(opts->files);
    h->probes = http_probes_new(&h->opts);
    pthread_mutex_init(&h->mutex, NULL);
    http_cond_init(&h->news);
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
    return atomic_load(&h->connections_n);
}

unsigned http_requests(const struct http *h)
{
    return atomic_load(&h->requests_n);
}

/* The socket must stay open until its daemon has stopped, but after shutdown it listens no more. */
void http_drain(struct http *h)
{
    pthread_mutex_lock(&h->mutex);
    atomic_store(&h->accepting, NULL);
    h->drained_socket = MHD_quiesce_daemon(h->daemon);
    shutdown(h->drained_socket, SHUT_RDWR);
    pthread_mutex_unlock(&h->mutex);
}

void http_close(struct http *h)
{
    if (h == NULL) return;
    http_probes_stop(h->probes);
    if (h->opts.site != NULL) h->opts.site->stop(h->opts.site);
    pthread_mutex_lock(&h->mutex);
    h->is_closing = true;
    pthread_cond_signal(&h->news);
    pthread_mutex_unlock(&h->mutex);
    if (h->has_reloader) pthread_join(h->reloader, NULL);
    stop_retired(h);
    if (h->daemon != NULL) MHD_stop_daemon(h->daemon);
    if (h->drained_socket >= 0) close(h->drained_socket);
    http_probes_free(h->probes);
    http_credentials_close(&h->credentials);
    pthread_cond_destroy(&h->news);
    pthread_mutex_destroy(&h->mutex);
    free(h);
}
