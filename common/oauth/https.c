#include "common/oauth/https.h"

#define CURL_DISABLE_TYPECHECK
#include <curl/curl.h>
#include <dlfcn.h>
#include <stdlib.h>

#include "common/base/assert.h"
#include "common/base/version.h"

enum { TIMEOUT_MS = 10000, HTTP_OK = 200 };

static const char LIBRARY[] = "libcurl.so.4";

struct https {
    CURLcode (*global_init)(long flags);
    CURL *(*easy_init)(void);
    CURLcode (*easy_setopt)(CURL *curl, CURLoption option, ...);
    CURLcode (*easy_perform)(CURL *curl);
    CURLcode (*easy_getinfo)(CURL *curl, CURLINFO info, ...);
    void (*easy_cleanup)(CURL *curl);
    const char *(*easy_strerror)(CURLcode code);
};

struct download {
    struct buf *room;
    size_t n;
    bool is_too_big;
};

/* ISO C has no cast from the result of dlsym to a function pointer. */
static bool load(void *library, const char *name, void *function_pointer)
{
    void *symbol = dlsym(library, name);
    memcpy(function_pointer, (const void *)&symbol, sizeof symbol);
    return symbol != NULL;
}

#define LOAD(library, h, name) load(library, "curl_" #name, (void *)&(h)->name)

/* The library stays loaded until the process ends. */
enum status https_open(struct https **out, struct err *err)
{
    struct https *h = calloc(1, sizeof *h);
    ASSERT(h != NULL);
    void *library = dlopen(LIBRARY, RTLD_NOW | RTLD_LOCAL);
    if (library != NULL && LOAD(library, h, global_init) && LOAD(library, h, easy_init) &&
        LOAD(library, h, easy_setopt) && LOAD(library, h, easy_perform) &&
        LOAD(library, h, easy_getinfo) && LOAD(library, h, easy_cleanup) &&
        LOAD(library, h, easy_strerror) && h->global_init(CURL_GLOBAL_DEFAULT) == CURLE_OK) {
        *out = h;
        return STATUS_OK;
    }
    const char *why = dlerror();
    err_set(err,
            "an HTTPS URL needs %s, which cannot be loaded (%s); install libcurl, or use a file",
            LIBRARY, why != NULL ? why : "its initialization failed");
    free(h);
    return STATUS_NOT_FOUND;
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

static int on_progress(void *arg, curl_off_t down_total, curl_off_t down, curl_off_t up_total,
                       curl_off_t up)
{
    return atomic_load((atomic_bool *)arg) ? 1 : 0;
}

/* Returns false if libcurl does not know an option on which safety depends. */
static bool configure(const struct https *h, CURL *curl, const struct https_request *request,
                      struct download *d)
{
    h->easy_setopt(curl, CURLOPT_USERAGENT, "flotilla/" FLOTILLA_VERSION);
    h->easy_setopt(curl, CURLOPT_NOSIGNAL, 1L);
    h->easy_setopt(curl, CURLOPT_TIMEOUT_MS, (long)TIMEOUT_MS);
    h->easy_setopt(curl, CURLOPT_WRITEFUNCTION, on_data);
    h->easy_setopt(curl, CURLOPT_WRITEDATA, d);
    h->easy_setopt(curl, CURLOPT_XFERINFOFUNCTION, on_progress);
    h->easy_setopt(curl, CURLOPT_XFERINFODATA, request->is_canceled);
    h->easy_setopt(curl, CURLOPT_NOPROGRESS, 0L);
    struct curl_blob cas = { (void *)request->cas.at, request->cas.n, CURL_BLOB_COPY };
    if (request->cas.n > 0 && (h->easy_setopt(curl, CURLOPT_CAINFO_BLOB, &cas) != CURLE_OK ||
                               h->easy_setopt(curl, CURLOPT_CAINFO, NULL) != CURLE_OK ||
                               h->easy_setopt(curl, CURLOPT_CAPATH, NULL) != CURLE_OK))
        return false;
    return h->easy_setopt(curl, CURLOPT_PROTOCOLS_STR, "https") == CURLE_OK &&
           h->easy_setopt(curl, CURLOPT_URL, request->url) == CURLE_OK;
}

enum status https_get(const struct https *h, const struct https_request *request, struct buf **out,
                      struct err *err)
{
    struct download d = { .room = buf_new(NULL, request->bytes_max) };
    char detail[CURL_ERROR_SIZE] = "";
    long status = 0;
    CURL *curl = h->easy_init();
    ASSERT(curl != NULL);
    h->easy_setopt(curl, CURLOPT_ERRORBUFFER, detail);
    CURLcode code = configure(h, curl, request, &d) ? h->easy_perform(curl) : CURLE_UNKNOWN_OPTION;
    h->easy_getinfo(curl, CURLINFO_RESPONSE_CODE, &status);
    h->easy_cleanup(curl);
    *out = NULL;
    if (d.is_too_big)
        err_set(err, "the response is larger than %zu bytes", request->bytes_max);
    else if (code != CURLE_OK)
        err_set(err, "%s", detail[0] != '\0' ? detail : h->easy_strerror(code));
    else if (status != HTTP_OK)
        err_set(err, "the server responded with HTTP status %ld%s", status,
                status / 100 == 3 ? "; redirects are not followed, so configure the final URL"
                                  : "");
    else
        *out = buf_copy(NULL, slice_of(d.room->bytes, d.n));
    buf_unref(d.room);
    return *out != NULL ? STATUS_OK : STATUS_UNREACHABLE;
}
