#include "controller/schema_copy/source_transport.h"

#include <stdio.h>
#include <time.h>

#include "common/base/assert.h"
#include "common/base/limits.h"
#include "common/curl/download.h"
#include "controller/decode/registry.h"
#include "controller/schema_copy/source_reader.h"

enum { URL_BYTES_MAX = 1024, CREDENTIALS_BYTES_MAX = 16 << 10, CA_BYTES_MAX = 256 << 10 };
enum { CONNECT_TIMEOUT_MS = 5000, REQUEST_TIMEOUT_MS = 60000, PAUSE_SLICE_MS = 50 };

struct http_connection {
    struct download download;
    struct arena arena;
    char *url, *credentials;
    struct slice cas;
    atomic_bool *is_canceled;
};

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
        (login.n > 0 && !download_credentials_are_valid(login)))
        return "the credentials must be one line of at most 16 KiB, either USER:PASSWORD or Bearer "
               "TOKEN";
    return source->ca_pem.n > CA_BYTES_MAX ? "the CAs are larger than 256 KiB" : NULL;
}

static void *http_open(const struct mirror_registry *source, atomic_bool *is_canceled)
{
    struct http_connection *c = calloc(1, sizeof *c);
    struct slice url = source->url;
    ASSERT(c != NULL);
    while (url.n > 0 && url.at[url.n - 1] == '/') url.n--;
    arena_init(&c->arena, SIZE_MAX);
    c->url = arena_text(&c->arena, url);
    if (source->credentials.n > 0) c->credentials = arena_text(&c->arena, source->credentials);
    c->cas = arena_slice(&c->arena, source->ca_pem);
    c->is_canceled = is_canceled;
    return c;
}

static int http_get(void *connection, const char *path, struct printer *body, struct err *err)
{
    struct http_connection *c = connection;
    struct download *d = &c->download;
    char *url = NULL;
    int n = asprintf(&url, "%s%s", c->url, path);
    ASSERT(n > 0);
    struct download_request request = {
        .transfer = { url, c->cas, c->is_canceled },
        .proxy = "", /* the environment must not redirect the login */
        .credentials = c->credentials,
        .keeps_dot_segments = true,
        .timeout_ms = REQUEST_TIMEOUT_MS,
        .connect_timeout_ms = CONNECT_TIMEOUT_MS,
        .bytes_max = LIMIT_SOURCE_RESPONSE_BYTES,
    };
    if (!download_run(d, &request))
        err_set(err, "%s%s", d->failure.text,
                d->code == CURLE_PEER_FAILED_VERIFICATION ? "; see --source-registry-ca" : "");
    body->is_full = d->code == CURLE_WRITE_ERROR;
    print_raw(body, d->body);
    free(url);
    return (int)d->status;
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
    download_close(&c->download);
    if (c->credentials != NULL) explicit_bzero(c->credentials, strlen(c->credentials));
    arena_close(&c->arena);
    free(c);
}

const struct source_transport source_transport_http = { http_open, http_get, http_pause,
                                                        http_close };
