/* While its replica is not current, a controller sends the Hello of a directory check to every linked
 * node once a second. The testimony states that node's version. A silent node does not count, as at a
 * start, and the leader has the last word. */
#include "controller/context/peer_access.h"

#include <stdlib.h>

#include "common/base/assert.h"
#include "common/rpc/call.h"
#include "common/rpc/hello.h"
#include "common/security/access.h"
#include "controller/context/context.h"
#include "proto/gen/api.h"
#include "proto/gen/hello.h"

enum { INTERVAL_MS = 1000, TIMEOUT_MS = 30000 };

struct question {
    struct call call;
    struct controller *controller;
};

static void on_response(struct call *call, enum status result, struct reader *body)
{
    struct question *q = CONTAINER_OF(call, struct question, call);
    struct controller *c = q->controller;
    struct hello_response a;
    struct arena arena;
    free(q);
    if (result != STATUS_OK || c->peer_access.is_stopped) return;
    arena_init(&arena, LIMIT_REQUEST_ARENA_BYTES);
    hello_response_decode(body, 0, &arena, &a);
    if (reader_done(body) == STATUS_OK && a.testimony != NULL &&
        a.testimony->access_version > c->peer_access.version) {
        c->peer_access.version = a.testimony->access_version;
        c->peer_access.review(c);
    }
    arena_close(&arena);
}

static void ask(void *arg, struct process_id p, struct link *k)
{
    struct controller *c = arg;
    struct writer w;
    if (!link_is_up(k)) return;
    struct hello_request hello = hello_request_of(&c->node.identity);
    struct question *q = calloc(1, sizeof *q);
    ASSERT(q != NULL);
    q->controller = c;
    hello.is_check = true;
    call_begin(&q->call, k, API_HELLO, 0, &w);
    hello_request_encode(&w, 0, &hello);
    call_send(&q->call, &w, TIMEOUT_MS, on_response);
}

/* A cluster that has never had a user or a rule has none that could have ended. */
static void on_timer(struct env_timer *t)
{
    struct controller *c = CONTAINER_OF(t, struct controller, peer_access.timer);
    if (metadata_group_is_current(c->metadata))
        c->peer_access.version = 0;
    else if (access_version(c->access) != 0)
        mesh_each(c->node.mesh, ask, c);
    c->peer_access.review(c);
    env_timer_start_coarse(c->env, t, INTERVAL_MS, on_timer);
}

void peer_access_start(struct controller *c, void (*review)(struct controller *c))
{
    c->peer_access.review = review;
    env_timer_start_coarse(c->env, &c->peer_access.timer, INTERVAL_MS, on_timer);
}

void peer_access_stop(struct controller *c)
{
    c->peer_access.is_stopped = true;
    env_timer_stop(c->env, &c->peer_access.timer);
}
