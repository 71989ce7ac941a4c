/* libcurl depends on about thirty other libraries, so it is loaded only by processes that are
 * configured with a URL. Its transfers block and do not go through struct env, so they run in jobs. */
#ifndef FLOTILLA_CURL_LIBCURL_H
#define FLOTILLA_CURL_LIBCURL_H

#define CURL_DISABLE_TYPECHECK
#include <curl/curl.h>
#include <stdatomic.h>

#include "common/base/err.h"
#include "common/base/slice.h"

struct libcurl {
    CURLcode (*global_init)(long flags);
    CURL *(*easy_init)(void);
    CURLcode (*easy_setopt)(CURL *curl, CURLoption option, ...);
    CURLcode (*easy_perform)(CURL *curl);
    CURLcode (*easy_getinfo)(CURL *curl, CURLINFO info, ...);
    CURLHcode (*easy_header)(CURL *curl, const char *name, size_t index, unsigned origin,
                             int request, struct curl_header **out);
    void (*easy_reset)(CURL *curl);
    void (*easy_cleanup)(CURL *curl);
    const char *(*easy_strerror)(CURLcode code);
};

/* For start-up or a job. The library stays loaded until the process ends. On failure, `err` reads
 * "libcurl.so.4, which cannot be loaded (...)". */
bool libcurl_load(struct libcurl *out, struct err *err);

struct libcurl_transfer {
    const char *url;          /* only its protocol is allowed, and only HTTP or HTTPS */
    struct slice cas;         /* in PEM format; empty = the system's CAs */
    atomic_bool *is_canceled; /* another thread sets it to end the transfer within a second */
};

/* Sets the options that all transfers share; none follows a redirect. Returns false if libcurl does
 * not know an option on which safety depends. */
bool libcurl_configure(const struct libcurl *lib, CURL *curl, const struct libcurl_transfer *t);
/* Uses exactly this proxy, or none if it is empty, whatever the environment's variables say. */
bool libcurl_set_proxy(const struct libcurl *lib, CURL *curl, const char *proxy);

#endif
