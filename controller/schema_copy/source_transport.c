#include "controller/schema_copy/source_transport.h"

#include <stdio.h>
#include <strings.h>
#include <time.h>

#include "common/base/assert.h"
#include "common/curl/libcurl.h"
#include "controller/decode/registry.h"

enum { URL_BYTES_MAX = 1024, CREDENTIALS_BYTES_MAX = 16 << 10, CA_BYTES_MAX = 256 << 10 };
enum { CONNECT_TIMEOUT_MS = 5000, REQUEST_TIMEOUT_MS = 60000, PAUSE_SLICE_MS = 50 };

static const char bearer[] = "Bearer ";

struct http_connection {
    struct libcurl lib;
    CURL *curl; /* NULL if libcurl is missing; it keeps the socket between requests */
    struct err problem;
    struct arena arena;
    char *url, *credentials;
    struct slice cas;
    atomic_bool *is_canceled;
};

static bool is_bearer(struct slice credentials)
{
    return credentials.n > strlen(bearer) &&
           strncasecmp((const char *)credentials.at, bearer, strlen(bearer)) == 0;
}

static bool has_control_character(struct slice text)
{
    for (size_t i = 0; i < text.n; i++)
        if (text.at[i] < ' ') return true;
    return false;
}

const char *source_transport_problem(const struct mirror_registry *source)
{
    char url[URL_BYTES_MAX + 1];
    struct slice login = source->credentials;
    if (!slice_to_text(source->url, url, sizeof url) || has_control_character(source->url))
        return "the address must be one line of at most 1,024 bytes";
    if (registry_url_problem(url) != NULL) return registry_url_problem(url);
    if (strchr(url, '@') != NULL)
        return "the address is shown in the mirror's status, so give the login with "
               "--source-registry-credentials";
    if (strchr(url, ',') != NULL) return "give one address, and not a list";
    if (login.n > CREDENTIALS_BYTES_MAX || has_control_character(login) ||
        (login.n > 0 && !is_bearer(login) && memchr(login.at, ':', login.n) == NULL))
        return "the credentials must be one line of at most 16 KiB, either USER:PASSWORD or Bearer "
               "TOKEN";
    return source->ca_pem.n > CA_BYTES_MAX ? "the CAs are larger than 256 KiB" : NULL;
}

static void *http_open(const struct mirror_registry *source, atomic_bool *is_canceled)
{
    struct http_connection *c = calloc(1, sizeof *c);
    struct slice url = source->url;
    struct err why;
    ASSERT(c != NULL);
    while (url.n > 0 && url.at[url.n - 1] == '/') url.n--;
    arena_init(&c->arena, SIZE_MAX);
    c->url = arena_text(&c->arena, url);
    if (source->credentials.n > 0) c->credentials = arena_text(&c->arena, source->credentials);
    c->cas = arena_slice(&c->arena, source->ca_pem);
    c->is_canceled = is_canceled;
    if (libcurl_load(&c->lib, &why)) {
        c->curl = c->lib.easy_init();
        ASSERT(c->curl != NULL);
    } else {
        err_set(&c->problem, "the controller needs %.400s; install libcurl", why.text);
    }
    return c;
}

static size_t on_data(const char *bytes, size_t size, size_t count, void *arg)
{
    struct printer *body = arg;
    print_raw(body, slice_of(bytes, size * count));
    return body->is_full ? 0 : size * count;
}

static void set_options(const struct http_connection *c, struct printer *body)
{
    const struct libcurl *lib = &c->lib;
    lib->easy_setopt(c->curl, CURLOPT_CONNECTTIMEOUT_MS, (long)CONNECT_TIMEOUT_MS);
    lib->easy_setopt(c->curl, CURLOPT_TIMEOUT_MS, (long)REQUEST_TIMEOUT_MS);
    lib->easy_setopt(c->curl, CURLOPT_PROXY, ""); /* the environment must not redirect the login */
    lib->easy_setopt(c->curl, CURLOPT_PATH_AS_IS, 1L);
    lib->easy_setopt(c->curl, CURLOPT_WRITEFUNCTION, on_data);
    lib->easy_setopt(c->curl, CURLOPT_WRITEDATA, body);
    if (c->credentials == NULL) return;
    if (is_bearer(slice_of_text(c->credentials))) {
        lib->easy_setopt(c->curl, CURLOPT_HTTPAUTH, CURLAUTH_BEARER);
        lib->easy_setopt(c->curl, CURLOPT_XOAUTH2_BEARER, c->credentials + strlen(bearer));
    } else {
        lib->easy_setopt(c->curl, CURLOPT_USERPWD, c->credentials);
    }
}

static int http_get(void *connection, const char *path, struct printer *body, struct err *err)
{
    const struct http_connection *c = connection;
    char *url = NULL;
    long status = 0;
    if (c->curl == NULL) {
        *err = c->problem;
        return 0;
    }
    int n = asprintf(&url, "%s%s", c->url, path);
    ASSERT(n > 0);
    set_options(c, body);
    struct libcurl_transfer transfer = {
        .url = url,
        .protocol = strncasecmp(url, "https:", strlen("https:")) == 0 ? "https" : "http",
        .cas = c->cas,
        .is_canceled = c->is_canceled,
    };
    CURLcode code = libcurl_configure(&c->lib, c->curl, &transfer) ? c->lib.easy_perform(c->curl)
                                                                   : CURLE_UNKNOWN_OPTION;
    free(url);
    if (code == CURLE_OK) c->lib.easy_getinfo(c->curl, CURLINFO_RESPONSE_CODE, &status);
    if (status == 0)
        err_set(err, "%s%s", c->lib.easy_strerror(code),
                code == CURLE_PEER_FAILED_VERIFICATION ? "; see --source-registry-ca" : "");
    return (int)status;
}

static void http_pause(void *connection, uint64_t ms)
{
    const struct http_connection *c = connection;
    for (uint64_t done_ms = 0; done_ms < ms && !atomic_load(c->is_canceled);
         done_ms += PAUSE_SLICE_MS)
        nanosleep(&(struct timespec){ .tv_nsec = PAUSE_SLICE_MS * 1000000L }, NULL);
}

static void http_close(void *take_connection)
{
    struct http_connection *c = take_connection;
    if (c->curl != NULL) c->lib.easy_cleanup(c->curl);
    if (c->credentials != NULL) explicit_bzero(c->credentials, strlen(c->credentials));
    arena_close(&c->arena);
    free(c);
}

const struct source_transport source_transport_http = { http_open, http_get, http_pause,
                                                        http_close };
