#include "common/curl/download.h"

#include <stdlib.h>
#include <strings.h>

#include "common/base/assert.h"

static const char bearer[] = "Bearer ";

static bool is_bearer(struct slice credentials)
{
    return credentials.n > strlen(bearer) &&
           strncasecmp((const char *)credentials.at, bearer, strlen(bearer)) == 0;
}

bool download_credentials_are_valid(struct slice c)
{
    return c.n > 0 && memchr(c.at, '\r', c.n) == NULL && memchr(c.at, '\n', c.n) == NULL &&
           (is_bearer(c) || memchr(c.at, ':', c.n) != NULL);
}

const char *download_redirect_advice(long status)
{
    return status / 100 == 3 ? "; redirects are not followed, so configure the final URL" : "";
}

static size_t on_data(const char *bytes, size_t size, size_t count, void *arg)
{
    struct download *d = arg;
    size_t n = size * count;
    if (n > d->room_bytes - d->body.n) return 0;
    memcpy(d->room + d->body.n, bytes, n);
    d->body.n += n;
    return n;
}

static CURLcode perform(struct download *d, const struct download_request *r)
{
    const struct libcurl *lib = &d->lib;
    CURL *curl = d->curl = d->curl != NULL ? d->curl : lib->easy_init();
    ASSERT(curl != NULL);
    lib->easy_reset(curl);
    lib->easy_setopt(curl, CURLOPT_ERRORBUFFER, d->detail.text);
    lib->easy_setopt(curl, CURLOPT_WRITEFUNCTION, on_data);
    lib->easy_setopt(curl, CURLOPT_WRITEDATA, d);
    lib->easy_setopt(curl, CURLOPT_TIMEOUT_MS, r->timeout_ms);
    lib->easy_setopt(curl, CURLOPT_CONNECTTIMEOUT_MS, r->connect_timeout_ms);
    lib->easy_setopt(curl, CURLOPT_PATH_AS_IS, (long)r->keeps_dot_segments);
    lib->easy_setopt(curl, CURLOPT_CUSTOMREQUEST, r->method);
    lib->easy_setopt(curl, CURLOPT_HTTPHEADER, r->headers);
    if (r->body != NULL) lib->easy_setopt(curl, CURLOPT_POSTFIELDS, r->body);
    if (is_bearer(slice_of_text(r->credentials))) {
        lib->easy_setopt(curl, CURLOPT_HTTPAUTH, CURLAUTH_BEARER);
        lib->easy_setopt(curl, CURLOPT_XOAUTH2_BEARER, r->credentials + strlen(bearer));
    } else if (r->credentials != NULL) {
        /* CURLOPT_USERPWD splits at the first colon, so the password may contain more. */
        lib->easy_setopt(curl, CURLOPT_USERPWD, r->credentials);
    }
    bool is_safe = libcurl_configure(lib, curl, &r->transfer) &&
                   (r->proxy == NULL || libcurl_set_proxy(lib, curl, r->proxy));
    return is_safe ? lib->easy_perform(curl) : CURLE_UNKNOWN_OPTION;
}

static void wipe_body(struct download *d)
{
    if (d->room != NULL) explicit_bzero(d->room, d->body.n);
    free(d->room);
}

bool download_run(struct download *d, const struct download_request *request)
{
    wipe_body(d);
    /* Growing would leave copies of a token behind, and pages that stay unused cost nothing. */
    uint8_t *room = malloc(request->bytes_max);
    ASSERT(room != NULL);
    *d = (struct download){ .body.at = room,
                            .lib = d->lib,
                            .curl = d->curl,
                            .room = room,
                            .room_bytes = request->bytes_max };
    bool is_loaded = d->curl != NULL || libcurl_load(&d->lib, &d->detail);
    d->code = is_loaded ? perform(d, request) : CURLE_FAILED_INIT;
    if (!is_loaded)
        err_set(&d->failure, "the request needs %.400s; install libcurl", d->detail.text);
    else if (d->code == CURLE_WRITE_ERROR)
        err_set(&d->failure, "the response is larger than %zu bytes", request->bytes_max);
    else if (d->code != CURLE_OK)
        err_set(&d->failure, "%s", d->lib.easy_strerror(d->code));
    else
        d->lib.easy_getinfo(d->curl, CURLINFO_RESPONSE_CODE, &d->status);
    if (!is_loaded || d->code == CURLE_WRITE_ERROR || d->detail.text[0] == '\0')
        d->detail = d->failure;
    return d->code == CURLE_OK;
}

void download_disconnect(struct download *d)
{
    if (d->curl != NULL) d->lib.easy_cleanup(d->curl);
    d->curl = NULL;
}

void download_close(struct download *d)
{
    download_disconnect(d);
    wipe_body(d);
}
