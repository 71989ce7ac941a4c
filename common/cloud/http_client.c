/* Each call is a job that owns all that it uses, so a canceled one can outlive its starter. */
#include "common/cloud/http_client.h"

#include <stdlib.h>

#include "common/base/arena.h"
#include "common/curl/download.h"

struct transfer {
    struct env_job job;
    struct http_call *call;
    atomic_bool is_canceled;
    struct arena arena;
    struct download_request request;
    struct download download;
};

static void work(struct env_job *job)
{
    struct transfer *t = CONTAINER_OF(job, struct transfer, job);
    download_run(&t->download, &t->request);
    download_disconnect(&t->download);
}

static void done(struct env_job *job)
{
    struct transfer *t = CONTAINER_OF(job, struct transfer, job);
    const struct download *d = &t->download;
    struct http_call_result result = {
        .status = d->status,
        .body = d->body,
        .failure = d->detail.text,
        .cause = d->failure.text,
        .is_permanent = d->code == CURLE_PEER_FAILED_VERIFICATION || d->code == CURLE_FAILED_INIT ||
                        d->code == CURLE_SSL_CACERT_BADFILE || d->code == CURLE_WRITE_ERROR,
    };
    if (!atomic_load(&t->is_canceled)) {
        t->call->backend = NULL;
        t->call->cb(t->call, &result);
    }
    download_close(&t->download);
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
    arena_init(&t->arena, SIZE_MAX);
    t->request = (struct download_request){
        .transfer = { copy(t, r->url), slice_of_text(copy(t, r->cas)), &t->is_canceled },
        .proxy = copy(t, r->proxy),
        .method = copy(t, r->method),
        .body = copy(t, r->body),
        .timeout_ms = HTTP_CALL_TIMEOUT_MS,
        .bytes_max = LIMIT_IDENTITY_RESPONSE_BYTES,
    };
    for (size_t i = 0; i < HTTP_CALL_HEADERS_MAX && r->headers[i] != NULL; i++) {
        struct curl_slist *header = arena_alloc(&t->arena, sizeof *header);
        *header = (struct curl_slist){ copy(t, r->headers[i]), t->request.headers };
        t->request.headers = header;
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
