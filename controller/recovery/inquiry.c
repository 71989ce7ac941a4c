/* An inquiry                                     and when it fails
 * 1 on_round       asks each, again and again     -
 * 2 on_described   what it said counts            no answer: what it said before counts
 * 3 on_deadline    links are closed, then the callback */
#include "controller/recovery/inquiry.h"

#include <stdlib.h>

#include "common/base/assert.h"
#include "common/base/host_port.h"
#include "common/rpc/call.h"
#include "proto/gen/api.h"
#include "proto/gen/controller_discover.h"

/* Longer than anybody takes a dead leader for a living one, and than a process takes to start anew. */
enum { INQUIRY_MS = 5000, ROUND_MS = 500, ASK_MS = 2000 };

struct questioned {
    struct inquiry *inquiry;
    struct inquiry_peer *peer;
    struct link *link;
    struct call ask;
    bool is_asking;
};

struct inquiry {
    struct inquiry_opts opts;
    struct questioned *questioned;
    size_t closing;
    struct env_timer round, deadline;
};

static void on_round(struct env_timer *t);
static void on_described(struct call *c, enum status result, struct reader *body);
static void on_deadline(struct env_timer *t);
static void on_link_closed(void *arg);

static const struct link_events no_events = { 0 };

static void open_link(struct questioned *x)
{
    char name[LIMIT_ADDRESS];
    host_port_text(x->peer->at.host, x->peer->at.port, name);
    x->link = link_new(&(struct link_opts){ .env = x->inquiry->opts.env,
                                            .account = x->inquiry->opts.account,
                                            .name = name,
                                            .to = x->peer->at,
                                            .events = &no_events,
                                            .mode = LINK_ON_DEMAND,
                                            .frames = LINK_ANSWERS,
                                            .dial_ms = ASK_MS,
                                            .backoff_min_ms = 50,
                                            .backoff_max_ms = ROUND_MS });
}

struct inquiry *inquiry_start(const struct inquiry_opts *opts)
{
    struct inquiry *q = calloc(1, sizeof *q);
    ASSERT(q != NULL);
    q->opts = *opts;
    q->questioned = calloc(opts->peers_n + 1, sizeof *q->questioned);
    ASSERT(q->questioned != NULL);
    for (size_t i = 0; i < opts->peers_n; i++) {
        opts->peers[i].has_answered = opts->peers[i].is_foreign = false;
        opts->peers[i].leader_id = -1;
        q->questioned[i] = (struct questioned){ .inquiry = q, .peer = &opts->peers[i] };
        open_link(&q->questioned[i]);
    }
    env_timer_start(opts->env, &q->round, 0, on_round);
    env_timer_start(opts->env, &q->deadline, opts->peers_n > 0 ? INQUIRY_MS : 0, on_deadline);
    return q;
}

void inquiry_free(struct inquiry *q)
{
    if (q == NULL) return;
    free(q->questioned);
    free(q);
}

static void ask(struct questioned *x)
{
    struct controller_discover_request r;
    struct writer w;
    controller_discover_request_init(&r);
    call_begin(&x->ask, x->link, API_CONTROLLER_DISCOVER, 0, &w);
    controller_discover_request_encode(&w, 0, &r);
    x->is_asking = true;
    call_send(&x->ask, &w, ASK_MS, on_described);
}

static void on_round(struct env_timer *t)
{
    struct inquiry *q = CONTAINER_OF(t, struct inquiry, round);
    env_timer_start(q->opts.env, t, ROUND_MS, on_round);
    for (size_t i = 0; i < q->opts.peers_n; i++)
        if (!q->questioned[i].is_asking) ask(&q->questioned[i]);
}

static void on_described(struct call *c, enum status result, struct reader *body)
{
    struct questioned *x = CONTAINER_OF(c, struct questioned, ask);
    struct controller_discover_response a;
    struct arena arena;
    x->is_asking = false;
    if (result != STATUS_OK) return;
    arena_init(&arena, KIB(64));
    controller_discover_response_decode(body, 0, &arena, &a);
    bool is_member = reader_done(body) == STATUS_OK && a.error_code == 0 &&
                     a.node_id == x->peer->node_id && a.is_founded;
    if (is_member && uuid_equal(a.cluster_id, x->inquiry->opts.cluster)) {
        x->peer->has_answered = true;
        x->peer->leader_id = a.leader_id;
    } else if (is_member) {
        x->peer->is_foreign = true;
    }
    arena_close(&arena);
}

static void on_deadline(struct env_timer *t)
{
    struct inquiry *q = CONTAINER_OF(t, struct inquiry, deadline);
    env_timer_stop(q->opts.env, &q->round);
    q->closing = q->opts.peers_n;
    for (size_t i = 0; i < q->opts.peers_n; i++)
        link_close(q->questioned[i].link, on_link_closed, q);
    if (q->opts.peers_n == 0) q->opts.cb(q->opts.owner);
}

static void on_link_closed(void *arg)
{
    struct inquiry *q = arg;
    if (--q->closing == 0) q->opts.cb(q->opts.owner);
}
