#include "controller/decode/registry.h"

#include <ctype.h>
#include <errno.h>
#include <pthread.h>
#include <stdio.h>
#include <strings.h>

#include "common/base/assert.h"
#include "common/base/percent.h"
#include "common/curl/download.h"
#include "common/env/small_file.h"
#include "controller/decode/clock.h"
#include "controller/decode/limits.h"
#include "controller/decode/printer.h"
#include "controller/decode/schema_cache.h"

enum { SUBJECT_BYTES_MAX = 1024, PATH_SIZE = 3 * SUBJECT_BYTES_MAX + 64 };
enum { RETRY_DOUBLINGS_MAX = 5 };
enum { HTTP_OK = 200, HTTP_UNAUTHORIZED = 401, HTTP_FORBIDDEN = 403, HTTP_NOT_FOUND = 404 };

struct registry {
    struct registry_transport transport;
    bool may_not_exist; /* it is the built-in one, and has not responded yet */
    char *url;          /* without a slash at its end */
    char *credentials;  /* may be NULL */
    char *cas;          /* may be NULL */
    struct err problem;
    const char *warning;
    struct schema_cache *cache;
    atomic_bool is_canceled, is_silent;
    pthread_mutex_t lock; /* of the fields below */
    int64_t retry_at_ms;
    int retry_doublings;
    struct err outage;
};

/* ---- setting up ---- */

/* The errors of small_file_read name the file, which the console's users must not learn. */
static const char *why_unreadable(struct env *env, enum status s)
{
    switch (s) {
    case STATUS_OK: return "it is empty";
    case STATUS_NOT_FOUND: return strerror(ENOENT);
    case STATUS_TOO_BIG: return strerror(EFBIG);
    case STATUS_MALFORMED: return "its encoding is not supported; save it as UTF-8";
    default: return env_failure_reason(env, s);
    }
}

/* Reads the credentials, which are secret, or the CAs. Leaves out white space at the end. */
static bool read_text(struct registry *r, struct env *env, const char *path,
                      enum small_file_kind kind, char **out)
{
    struct small_file file;
    struct err ignored;
    if (path == NULL || path[0] == '\0') return true;
    enum status s = small_file_read(env, path, kind, &file, &ignored);
    if (s == STATUS_INVALID && kind == SMALL_FILE_SECRET) { /* earlier releases accept any mode */
        r->warning = "the schema registry's credentials file holds a secret, but every user can "
                     "read it; run chmod o-rwx on it";
        s = small_file_read(env, path, SMALL_FILE_PUBLIC, &file, &ignored);
    }
    size_t n = file.size_bytes;
    while (n > 0 && isspace((uint8_t)file.text[n - 1])) n--;
    if (n > 0)
        *out = strndup(file.text, n);
    else
        err_set(&r->problem, "cannot read the schema registry's %s file: %s",
                kind == SMALL_FILE_SECRET ? "credentials" : "CA", why_unreadable(env, s));
    small_file_close(&file);
    return *out != NULL;
}

const char *registry_url_problem(const char *url)
{
    bool has_scheme = strncasecmp(url, "http://", 7) == 0 || strncasecmp(url, "https://", 8) == 0;
    if (has_scheme && strpbrk(url, "?# ") == NULL) return NULL;
    return "the schema registry's address must have the form http://HOST:PORT or "
           "https://HOST:PORT, which a path may follow";
}

static bool set_url(struct registry *r, const char *url)
{
    size_t n = strlen(url);
    if (registry_url_problem(url) != NULL) {
        err_set(&r->problem, "%s", registry_url_problem(url));
        return false;
    }
    while (url[n - 1] == '/') n--;
    r->url = strndup(url, n);
    ASSERT(r->url != NULL);
    return true;
}

static void set_up(struct registry *r, const struct registry_opts *opts)
{
    struct err why;
    if (!set_url(r, opts->url) ||
        !read_text(r, opts->env, opts->ca_file, SMALL_FILE_PUBLIC, &r->cas) ||
        !read_text(r, opts->env, opts->credentials_file, SMALL_FILE_SECRET, &r->credentials))
        return;
    if (r->cas == NULL && opts->cas != NULL) r->cas = strdup(opts->cas);
    if (r->credentials == NULL && opts->credentials != NULL)
        r->credentials = strdup(opts->credentials);
    if (r->credentials != NULL && !download_credentials_are_valid(slice_of_text(r->credentials)))
        err_set(&r->problem, "the schema registry's credentials must be one line, either "
                             "USER:PASSWORD or Bearer TOKEN");
    else if (!libcurl_load(&(struct libcurl){ 0 }, &why))
        err_set(&r->problem, "a schema registry needs %s; install libcurl", why.text);
}

struct registry *registry_new(const struct registry_opts *opts)
{
    struct registry *r = calloc(1, sizeof *r);
    ASSERT(r != NULL);
    pthread_mutex_init(&r->lock, NULL);
    r->cache = schema_cache_new();
    r->transport = opts->transport;
    r->may_not_exist = r->transport.get != NULL;
    if (r->transport.get == NULL) set_up(r, opts);
    return r;
}

const char *registry_problem(const struct registry *r)
{
    return r->problem.text[0] != '\0' ? r->problem.text : NULL;
}

const char *registry_warning(const struct registry *r)
{
    return r->warning;
}

void registry_cancel(struct registry *r)
{
    if (r != NULL) atomic_store(&r->is_canceled, true);
}

void registry_free(struct registry *r)
{
    if (r == NULL) return;
    if (r->credentials != NULL) explicit_bzero(r->credentials, strlen(r->credentials));
    schema_cache_free(r->cache);
    pthread_mutex_destroy(&r->lock);
    free(r->credentials);
    free(r->cas);
    free(r->url);
    free(r);
}

bool registry_is_silent(const struct registry *r)
{
    return atomic_load(&r->is_silent);
}

struct schema_cache *registry_cache(struct registry *r)
{
    return r->cache;
}

/* ---- one request ---- */

static bool download(struct registry *r, const char *path, struct printer *body, long *status,
                     struct err *err)
{
    struct download d = { 0 };
    char *url = NULL;
    int n = asprintf(&url, "%s%s", r->url, path);
    ASSERT(n > 0);
    struct download_request request = {
        .transfer = { url, slice_of_text(r->cas), &r->is_canceled },
        .proxy = "", /* the environment must not redirect credentials */
        .credentials = r->credentials,
        .timeout_ms = REGISTRY_TIMEOUT_MS,
        .bytes_max = REGISTRY_RESPONSE_BYTES_MAX,
    };
    bool has_responded = download_run(&d, &request);
    if (!has_responded) err_set(err, "cannot reach the schema registry: %s", d.failure.text);
    atomic_store(&r->is_silent, !has_responded);
    *status = d.status;
    body->is_full = d.code == CURLE_WRITE_ERROR;
    print_raw(body, d.body);
    download_close(&d);
    free(url);
    return has_responded;
}

static bool is_usable(struct registry *r, struct err *err)
{
    pthread_mutex_lock(&r->lock);
    const char *why = monotonic_ms() < r->retry_at_ms ? r->outage.text : registry_problem(r);
    if (atomic_load(&r->is_canceled)) why = "the controller is stopping";
    if (why != NULL) err_set(err, "%s", why);
    pthread_mutex_unlock(&r->lock);
    return why == NULL;
}

/* Returns whether the registry has responded. Detailed messages would name the host. */
static bool fetch(struct registry *r, const char *path, struct printer *body, long *status,
                  struct err *err)
{
    if (r->transport.get == NULL) return download(r, path, body, status, err);
    enum status s = r->transport.get(r->transport.arg, path, body, status, err);
    atomic_store(&r->is_silent, s != STATUS_OK && s != STATUS_NOT_FOUND);
    if (s == STATUS_OK)
        r->may_not_exist = false;
    else if (s == STATUS_NOT_FOUND)
        err_set(err, "no schema registry is configured");
    else
        err_set(err, "cannot reach the cluster's schema registry: %s", status_text(s));
    return s == STATUS_OK;
}

/* Many records only look as if they had a schema id. Without evidence that the cluster has schemas,
 * an outage of the controllers must not change how they are shown. */
static enum status status_of_outage(const struct registry *r)
{
    return r->may_not_exist ? STATUS_NOT_FOUND : STATUS_UNREACHABLE;
}

static void note_outage(struct registry *r, const struct err *err)
{
    pthread_mutex_lock(&r->lock);
    r->outage = *err;
    /* Each attempt stalls a consumer whose records may have no schema at all. */
    bool backs_off = r->may_not_exist && registry_is_silent(r);
    r->retry_at_ms =
        monotonic_ms() + ((int64_t)SCHEMA_RETRY_MS << (backs_off ? r->retry_doublings : 0));
    if (backs_off && r->retry_doublings < RETRY_DOUBLINGS_MAX) r->retry_doublings++;
    pthread_mutex_unlock(&r->lock);
}

static const char *advice_for(long status)
{
    if (status == HTTP_UNAUTHORIZED || status == HTTP_FORBIDDEN) return "; check the credentials";
    return download_redirect_advice(status);
}

static bool parse(struct slice body, json_type type, json_t **out)
{
    *out = json_loadb((const char *)body.at, body.n, JSON_ALLOW_NUL, NULL);
    if (type == JSON_ARRAY ? json_is_array(*out) : json_is_string(json_object_get(*out, "schema")))
        return true;
    json_decref(*out);
    *out = NULL;
    return false;
}

/* As the functions of registry.h, but it can also return STATUS_DENIED. */
static enum status request(struct registry *r, const char *path, json_type type, json_t **out,
                           struct err *err)
{
    struct printer body = { 0 };
    long status = 0;
    *out = NULL;
    if (!is_usable(r, err)) return status_of_outage(r);
    printer_reset(&body, REGISTRY_RESPONSE_BYTES_MAX);
    bool has_responded = fetch(r, path, &body, &status, err);
    if (body.is_full)
        err_set(err, "the schema registry's response is larger than %d MiB",
                REGISTRY_RESPONSE_BYTES_MAX >> 20);
    else if (!has_responded)
        note_outage(r, err);
    else if (status == HTTP_NOT_FOUND)
        err_set(err, "not found in the schema registry");
    else if (status != HTTP_OK)
        err_set(err, "the schema registry responded with HTTP status %ld%s", status,
                advice_for(status));
    else if (!parse(printer_text(&body), type, out))
        err_set(err, "the response is not that of a schema registry; check its address");
    printer_close(&body);
    if (*out != NULL) return STATUS_OK;
    if (status == HTTP_FORBIDDEN) return STATUS_DENIED;
    return status == HTTP_NOT_FOUND ? STATUS_NOT_FOUND : status_of_outage(r);
}

static enum status get(struct registry *r, const char *path, json_type type, json_t **out,
                       struct err *err)
{
    enum status s = request(r, path, type, out, err);
    return s == STATUS_DENIED ? STATUS_UNREACHABLE : s;
}

/* ---- the resources ---- */

/* The subject comes from a user or from a schema, so it must stay one segment of the path. */
static enum status get_below_subject(struct registry *r, struct slice subject, const char *rest,
                                     json_type type, json_t **out, struct err *err)
{
    char path[PATH_SIZE];
    if (subject.n == 0 || subject.n > SUBJECT_BYTES_MAX || slice_equal_text(subject, ".") ||
        slice_equal_text(subject, "..")) {
        *out = NULL;
        err_set(err, "a subject's name must have 1 to %d bytes, and cannot be . or ..",
                SUBJECT_BYTES_MAX);
        return STATUS_NOT_FOUND;
    }
    char *to = stpcpy(path, "/subjects/");
    to = percent_encode(subject, PERCENT_SEGMENT, to);
    snprintf(to, sizeof path - (size_t)(to - path), "%s", rest);
    return get(r, path, type, out, err);
}

/* The subject is made of a topic's name, and so needs no escapes. A producer with another naming
 * strategy has not used it, and some registries then find the id only without it. */
enum status registry_get_schema(struct registry *r, const char *id, const char *subject,
                                json_t **out, struct err *err)
{
    char path[PATH_SIZE];
    if (subject[0] != '\0') {
        snprintf(path, sizeof path, "/schemas/ids/%s?subject=%s", id, subject);
        enum status s = request(r, path, JSON_OBJECT, out, err);
        if (s != STATUS_NOT_FOUND && s != STATUS_DENIED) return s;
    }
    snprintf(path, sizeof path, "/schemas/%s/%s", strchr(id, '-') != NULL ? "guids" : "ids", id);
    return get(r, path, JSON_OBJECT, out, err);
}

enum status registry_get_uses(struct registry *r, const char *id, const char *subject, json_t **out,
                              struct err *err)
{
    char path[PATH_SIZE];
    snprintf(path, sizeof path, "/schemas/ids/%s/versions?deleted=true&subject=%s", id, subject);
    return get(r, path, JSON_ARRAY, out, err);
}

enum status registry_get_version(struct registry *r, struct slice subject, int32_t version,
                                 json_t **out, struct err *err)
{
    char rest[40] = "/versions/latest";
    if (version != -1) snprintf(rest, sizeof rest, "/versions/%d?deleted=true", version);
    return get_below_subject(r, subject, rest, JSON_OBJECT, out, err);
}

enum status registry_get_subjects(struct registry *r, json_t **out, struct err *err)
{
    return get(r, "/subjects", JSON_ARRAY, out, err);
}

enum status registry_get_versions(struct registry *r, struct slice subject, json_t **out,
                                  struct err *err)
{
    return get_below_subject(r, subject, "/versions", JSON_ARRAY, out, err);
}
