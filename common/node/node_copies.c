#include "common/node/node_copies.h"

#include <stdlib.h>

#include "common/base/assert.h"
#include "proto/gen/api.h"
#include "proto/gen/read_entries.h"

/* ---- asking ---- */

struct asking {
    struct node *node;
    struct host_ask *ask;
    struct call call;
    struct env_deferred failed; /* there is no link */
    bool is_calling;
};

static void on_answer(struct call *c, enum status result, struct reader *body);
static void on_failed(struct env_deferred *d);

static void finish(struct asking *q, enum status result, const struct read_entries_response *answer)
{
    struct host_ask *a = q->ask;
    a->private_run = NULL;
    a->cb(a, result, answer);
    free(q);
}

void node_ask(void *owner, struct host_ask *a)
{
    struct node *n = owner;
    struct asking *q = calloc(1, sizeof *q);
    ASSERT(q != NULL);
    q->node = n;
    q->ask = a;
    a->private_run = q;
    struct link *k = mesh_link(n->mesh, a->to);
    if (k == NULL) {
        env_defer(n->env, &q->failed, on_failed);
        return;
    }
    struct writer w;
    q->is_calling = true;
    call_begin(&q->call, k, API_READ_ENTRIES, host_ask_version(a->request), &w);
    read_entries_request_encode(&w, host_ask_version(a->request), a->request);
    call_send(&q->call, &w, a->timeout_ms, on_answer);
}

static void on_failed(struct env_deferred *d)
{
    finish(CONTAINER_OF(d, struct asking, failed), STATUS_UNREACHABLE, NULL);
}

static void on_answer(struct call *c, enum status result, struct reader *body)
{
    struct asking *q = CONTAINER_OF(c, struct asking, call);
    struct read_entries_response answer;
    struct arena arena;
    arena_init(&arena, LIMIT_REQUEST_ARENA_BYTES);
    if (result == STATUS_OK) {
        read_entries_response_decode(body, host_ask_version(q->ask->request), &arena, &answer);
        result = reader_done(body);
    }
    finish(q, result, result == STATUS_OK ? &answer : NULL);
    arena_close(&arena);
}

void node_ask_cancel(void *owner, struct host_ask *a)
{
    struct asking *q = a->private_run;
    if (q != NULL && q->is_calling) call_cancel(&q->call);
}

/* ---- answering ---- */

struct answering {
    struct request *request;
    struct host_answer answer;
};

static void on_answered(struct host_answer *a, const struct read_entries_response *response);
static void on_gone(struct request *r);

void node_handle_read_entries(struct request *take_r)
{
    struct read_entries_request *q = arena_alloc(&take_r->arena, sizeof *q);
    struct answering *an = arena_alloc(&take_r->arena, sizeof *an);
    *q = *REQUEST_DECODED(take_r, read_entries);
    if (take_r->caller == NULL) {
        request_hang_up(take_r, "the connection has closed");
        return;
    }
    an->request = take_r;
    an->answer.cb = on_answered;
    take_r->user = an;
    take_r->on_gone = on_gone;
    host_read_entries(node_of(take_r)->host, take_r->caller->greeting.process, q, &an->answer);
}

static void on_answered(struct host_answer *a, const struct read_entries_response *response)
{
    REQUEST_RESPOND(CONTAINER_OF(a, struct answering, answer)->request, read_entries, response);
}

static void on_gone(struct request *r)
{
    host_answer_forget(&((struct answering *)r->user)->answer);
    request_drop(r);
}
