/* Each call is a job that owns all that it uses, so a canceled one can outlive its starter. */
#include "common/cloud/http_client.h"

#include <stdlib.h>

#include "common/base/arena.h"
#include "common/curl/libcurl.h"

struct transfer {
    struct env_job job;
    struct http_call *call;
    atomic_bool is_canceled;
    struct arena arena;
    struct http_call_request request;
    struct curl_slist *headers;
    struct http_call_result result;
    struct err failure;
    uint8_t body[LIMIT_IDENTITY_RESPONSE_BYTES];
};

static size_t on_receive(const char *bytes, size_t size, size_t count, void *arg)
{
    struct transfer *t = arg;
    size_t n = size * count;
    if (n > sizeof t->body - t->result.body.n) return 0;
    memcpy(t->body + t->result.body.n, bytes, n);
    t->result.body.n += n;
    return n;
}

static bool configure(struct transfer *t, const struct libcurl *lib, CURL *curl)
{
    const struct http_call_request *r = &t->request;
    const struct libcurl_transfer common = {
        .url = r->url,
        .protocol = strncmp(r->url, "https:", 6) == 0 ? "https" : "http",
        .cas = slice_of_text(r->cas),
        .is_canceled = &t->is_canceled,
    };
    if (r->body != NULL) lib->easy_setopt(curl, CURLOPT_POSTFIELDS, r->body);
    lib->easy_setopt(curl, CURLOPT_CUSTOMREQUEST, r->method);
    lib->easy_setopt(curl, CURLOPT_HTTPHEADER, t->headers);
    lib->easy_setopt(curl, CURLOPT_ERRORBUFFER, t->failure.text);
    lib->easy_setopt(curl, CURLOPT_TIMEOUT_MS, (long)HTTP_CALL_TIMEOUT_MS);
    lib->easy_setopt(curl, CURLOPT_WRITEFUNCTION, on_receive);
    lib->easy_setopt(curl, CURLOPT_WRITEDATA, t);
    return libcurl_configure(lib, curl, &common) && libcurl_set_proxy(lib, curl, r->proxy);
}

static void work(struct env_job *job)
{
    struct transfer *t = CONTAINER_OF(job, struct transfer, job);
    struct libcurl lib;
    struct err why;
    if (!libcurl_load(&lib, &why)) {
        err_set(&t->failure, "the request needs %s; install libcurl", why.text);
        t->result.is_permanent = true;
        return;
    }
    CURL *curl = lib.easy_init();
    ASSERT(curl != NULL);
    CURLcode code = configure(t, &lib, curl) ? lib.easy_perform(curl) : CURLE_UNKNOWN_OPTION;
    if (code == CURLE_OK) lib.easy_getinfo(curl, CURLINFO_RESPONSE_CODE, &t->result.status);
    lib.easy_cleanup(curl);
    if (code == CURLE_WRITE_ERROR)
        err_set(&t->failure, "the response is larger than %zu bytes", sizeof t->body);
    else if (t->failure.text[0] == '\0')
        err_set(&t->failure, "%s", lib.easy_strerror(code));
    t->result.is_permanent = code == CURLE_PEER_FAILED_VERIFICATION ||
                             code == CURLE_SSL_CACERT_BADFILE || code == CURLE_WRITE_ERROR;
}

static void done(struct env_job *job)
{
    struct transfer *t = CONTAINER_OF(job, struct transfer, job);
    if (!atomic_load(&t->is_canceled)) {
        t->call->backend = NULL;
        t->call->cb(t->call, &t->result);
    }
    explicit_bzero(t->body, t->result.body.n);
    arena_close(&t->arena);
    free(t);
}

static char *copy(struct transfer *t, const char *text)
{
    return arena_text(&t->arena, slice_of_text(text));
}

static void start(struct http_client *client, struct http_call *call,
                  const struct http_call_request *r)
{
    struct transfer *t = call->backend = calloc(1, sizeof *t);
    ASSERT(t != NULL);
    t->call = call;
    t->result = (struct http_call_result){ .body.at = t->body, .failure = t->failure.text };
    arena_init(&t->arena, SIZE_MAX);
    t->request = (struct http_call_request){ .method = copy(t, r->method),
                                             .url = copy(t, r->url),
                                             .body = copy(t, r->body),
                                             .proxy = copy(t, r->proxy),
                                             .cas = copy(t, r->cas) };
    for (size_t i = 0; i < HTTP_CALL_HEADERS_MAX && r->headers[i] != NULL; i++) {
        struct curl_slist *header = arena_alloc(&t->arena, sizeof *header);
        *header = (struct curl_slist){ copy(t, r->headers[i]), t->headers };
        t->headers = header;
    }
    env_spawn(client->env, &t->job, ENV_JOB_REMOTE, work, done);
}

static void cancel(struct http_call *call)
{
    atomic_store(&((struct transfer *)call->backend)->is_canceled, true);
    call->backend = NULL;
}

struct http_client http_client_of_curl(struct env *env)
{
    return (struct http_client){ start, cancel, env };
}
