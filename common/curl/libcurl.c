#include "common/curl/libcurl.h"

#include <dlfcn.h>
#include <strings.h>

#include "common/base/system_ca.h"
#include "common/base/version.h"

static const char LIBRARY[] = "libcurl.so.4";

/* ISO C has no cast from the result of dlsym to a function pointer. */
static bool load(void *library, const char *name, void *function_pointer)
{
    void *symbol = dlsym(library, name);
    memcpy(function_pointer, (const void *)&symbol, sizeof symbol);
    return symbol != NULL;
}

#define LOAD(name) load(library, "curl_" #name, (void *)&out->name)

bool libcurl_load(struct libcurl *out, struct err *err)
{
    void *library = dlopen(LIBRARY, RTLD_NOW | RTLD_LOCAL);
    if (library != NULL && LOAD(global_init) && LOAD(easy_init) && LOAD(easy_setopt) &&
        LOAD(easy_perform) && LOAD(easy_getinfo) && LOAD(easy_header) && LOAD(easy_reset) &&
        LOAD(easy_cleanup) && LOAD(easy_strerror) &&
        out->global_init(CURL_GLOBAL_DEFAULT) == CURLE_OK)
        return true;
    const char *why = dlerror();
    err_set(err, "%s, which cannot be loaded (%s)", LIBRARY,
            why != NULL ? why : "its initialization failed");
    return false;
}

static int on_progress(void *arg, curl_off_t down_total, curl_off_t down, curl_off_t up_total,
                       curl_off_t up)
{
    return atomic_load((atomic_bool *)arg) ? 1 : 0;
}

static void find_system_cas(const struct libcurl *lib, CURL *curl)
{
    char *built_in = NULL;
    lib->easy_getinfo(curl, CURLINFO_CAINFO, &built_in);
    const char *bundle = system_ca_bundle(built_in);
    if (bundle != NULL && bundle != built_in) lib->easy_setopt(curl, CURLOPT_CAINFO, bundle);
}

bool libcurl_configure(const struct libcurl *lib, CURL *curl, const struct libcurl_transfer *t)
{
    lib->easy_setopt(curl, CURLOPT_USERAGENT, "flotilla/" FLOTILLA_VERSION);
    lib->easy_setopt(curl, CURLOPT_NOSIGNAL, 1L);
    lib->easy_setopt(curl, CURLOPT_XFERINFOFUNCTION, on_progress);
    lib->easy_setopt(curl, CURLOPT_XFERINFODATA, t->is_canceled);
    lib->easy_setopt(curl, CURLOPT_NOPROGRESS, 0L);
    if (t->cas.n == 0) find_system_cas(lib, curl);
    struct curl_blob cas = { (void *)t->cas.at, t->cas.n, CURL_BLOB_COPY };
    if (t->cas.n > 0 && (lib->easy_setopt(curl, CURLOPT_CAINFO_BLOB, &cas) != CURLE_OK ||
                         lib->easy_setopt(curl, CURLOPT_CAINFO, NULL) != CURLE_OK ||
                         lib->easy_setopt(curl, CURLOPT_CAPATH, NULL) != CURLE_OK))
        return false;
    const char *protocol = strncasecmp(t->url, "https:", 6) == 0 ? "https" : "http";
    return lib->easy_setopt(curl, CURLOPT_PROTOCOLS_STR, protocol) == CURLE_OK &&
           lib->easy_setopt(curl, CURLOPT_URL, t->url) == CURLE_OK;
}

bool libcurl_set_proxy(const struct libcurl *lib, CURL *curl, const char *proxy)
{
    return lib->easy_setopt(curl, CURLOPT_PROXY, proxy) == CURLE_OK &&
           lib->easy_setopt(curl, CURLOPT_NOPROXY, "") == CURLE_OK;
}
