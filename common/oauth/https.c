#include "common/oauth/https.h"

#include <stdlib.h>

#include "common/base/assert.h"
#include "common/curl/libcurl.h"

enum { TIMEOUT_MS = 10000, HTTP_OK = 200 };

struct https {
    struct libcurl lib;
};

struct download {
    struct buf *room;
    size_t n;
    bool is_too_big;
};

enum status https_open(struct https **out, struct err *err)
{
    struct libcurl lib;
    struct err why;
    if (!libcurl_load(&lib, &why)) {
        err_set(err, "an HTTPS URL needs %s; install libcurl, or use a file", why.text);
        return STATUS_NOT_FOUND;
    }
    *out = malloc(sizeof **out);
    ASSERT(*out != NULL);
    (*out)->lib = lib;
    return STATUS_OK;
}

void https_free(struct https *h)
{
    free(h);
}

static size_t on_data(const char *bytes, size_t size, size_t count, void *arg)
{
    struct download *d = arg;
    size_t n = size * count;
    d->is_too_big = n > d->room->size_bytes - d->n;
    if (d->is_too_big) return 0;
    memcpy(d->room->bytes + d->n, bytes, n);
    d->n += n;
    return n;
}

static bool configure(const struct https *h, CURL *curl, const struct https_request *request,
                      struct download *d)
{
    h->lib.easy_setopt(curl, CURLOPT_TIMEOUT_MS, (long)TIMEOUT_MS);
    h->lib.easy_setopt(curl, CURLOPT_WRITEFUNCTION, on_data);
    h->lib.easy_setopt(curl, CURLOPT_WRITEDATA, d);
    return libcurl_configure(&h->lib, curl,
                             &(struct libcurl_transfer){ .url = request->url,
                                                         .protocol = "https",
                                                         .cas = request->cas,
                                                         .is_canceled = request->is_canceled });
}

enum status https_get(const struct https *h, const struct https_request *request, struct buf **out,
                      struct err *err)
{
    struct download d = { .room = buf_new(NULL, request->bytes_max) };
    char detail[CURL_ERROR_SIZE] = "";
    long status = 0;
    CURL *curl = h->lib.easy_init();
    ASSERT(curl != NULL);
    h->lib.easy_setopt(curl, CURLOPT_ERRORBUFFER, detail);
    CURLcode code =
        configure(h, curl, request, &d) ? h->lib.easy_perform(curl) : CURLE_UNKNOWN_OPTION;
    h->lib.easy_getinfo(curl, CURLINFO_RESPONSE_CODE, &status);
    h->lib.easy_cleanup(curl);
    *out = NULL;
    if (d.is_too_big)
        err_set(err, "the response is larger than %zu bytes", request->bytes_max);
    else if (code != CURLE_OK)
        err_set(err, "%s", detail[0] != '\0' ? detail : h->lib.easy_strerror(code));
    else if (status != HTTP_OK)
        err_set(err, "the server responded with HTTP status %ld%s", status,
                status / 100 == 3 ? "; redirects are not followed, so configure the final URL"
                                  : "");
    else
        *out = buf_copy(NULL, slice_of(d.room->bytes, d.n));
    buf_unref(d.room);
    return *out != NULL ? STATUS_OK : STATUS_UNREACHABLE;
}
