#include <stdlib.h>
#include <string.h>

#include "common/base/assert.h"
#include "proto/gen/read_entries.h"
#include "tests/sim/raft/raft_cluster_private.h"

/* ---- the network ---- */

enum { TWICE_MS = 5, REPLAY_MS = 10000 };

struct flight {
    struct list node; /* pipe->flights */
    struct cluster *c;
    int from, to;
    uint32_t generation;
    struct buf *frame;
};

static uint64_t delay_of(struct cluster *c, struct pipe *p)
{
    uint64_t now = sim_now_ms(c->sim);
    uint64_t spread = p->ms.max - p->ms.min + 1;
    uint64_t at = now + p->ms.min + sim_random(c->sim, spread);
    if (at < p->last_ms) at = p->last_ms;
    p->last_ms = at;
    return at - now;
}

static void frame_received(void *arg)
{
    struct flight *f = arg;
    struct node *to = &f->c->nodes[f->to];
    struct process_id from = { .node_id = f->from, .role = PROCESS_BROKER };
    if (!cluster_is_honest(f->c)) f->c->opts.forge(f->c->opts.forge_arg, f->frame, true);
    enum status s = host_receive(to->host, from, (struct piece){ f->frame, buf_slice(f->frame) });
    ASSERT(s == STATUS_OK || !cluster_is_honest(f->c));
}

/* It passes if its connection is the same still. */
static void flight_ends(void *arg)
{
    struct flight *f = arg;
    struct cluster *c = f->c;
    const struct pipe *p = &c->pipes[f->from][f->to];
    struct node *to = &c->nodes[f->to];
    bool passes = f->generation == p->generation && !p->is_cut && cluster_is_alive(c, f->to) &&
                  to->host != NULL;
    if (passes && c->on_frame != NULL)
        passes = c->on_frame(c->on_frame_arg, f->from, f->to, buf_slice(f->frame));
    if (passes) sim_process_call(to->process, frame_received, f);
    buf_unref(f->frame);
    free(f);
    c->flights--;
}

/* Once more: right behind the first, or when all has moved on. */
static void comes_again(const struct flight *f)
{
    struct cluster *c = f->c;
    struct flight *again = calloc(1, sizeof *again);
    uint64_t late_ms = sim_random(c->sim, 2) == 0 ? TWICE_MS : REPLAY_MS;
    *again = *f;
    again->frame = buf_copy(NULL, buf_slice(f->frame));
    list_init(&again->node);
    c->flights++;
    sim_at(c->sim, sim_random(c->sim, late_ms), flight_ends, again);
}

static bool awaits_receiver(const struct pipe *p)
{
    const struct flight *f = LIST_ENTRY(p->flights.next, struct flight, node);
    const struct sim_process *to = p->c->nodes[f->to].process;
    return p->c->opts.stalls_delay_frames && cluster_is_alive(p->c, f->to) &&
           (sim_process_stalled_ms(to) > 0 || sim_process_is_paused(to));
}

static void frame_arrives(void *arg)
{
    struct pipe *p = arg;
    struct cluster *c = p->c;
    if (awaits_receiver(p)) {
        sim_at(c->sim, 1, frame_arrives, p);
        return;
    }
    bool overtakes = c->opts.datagrams && sim_random(c->sim, 4) == 0;
    struct list *first = overtakes ? p->flights.prev : p->flights.next;
    struct flight *f = LIST_ENTRY(first, struct flight, node);
    list_remove(&f->node);
    if (c->opts.datagrams && sim_random(c->sim, 16) == 0) comes_again(f);
    flight_ends(f);
}

enum status cluster_send_frame(void *owner, struct process_id to, struct piece *take_pieces,
                               size_t n)
{
    struct node *from = owner;
    struct cluster *c = from->c;
    struct pipe *p = &c->pipes[from->number][to.node_id];
    size_t bytes = 0;
    if (p->is_blocked) {
        for (size_t i = 0; i < n; i++) buf_unref(take_pieces[i].buf);
        return STATUS_BUSY;
    }
    for (size_t i = 0; i < n; i++) bytes += take_pieces[i].slice.n;
    struct flight *f = calloc(1, sizeof *f);
    f->frame = buf_new(NULL, bytes);
    bytes = 0;
    for (size_t i = 0; i < n; i++) {
        memcpy(f->frame->bytes + bytes, take_pieces[i].slice.at, take_pieces[i].slice.n);
        bytes += take_pieces[i].slice.n;
        buf_unref(take_pieces[i].buf);
    }
    f->c = c;
    f->from = from->number;
    f->to = to.node_id;
    f->generation = p->generation;
    p->frames++;
    c->flights++;
    list_init(&f->node);
    list_push_back(&p->flights, &f->node);
    sim_at(c->sim, delay_of(c, p), frame_arrives, p);
    return STATUS_OK;
}

size_t cluster_peer_queued_bytes(void *owner, struct process_id to)
{
    return 0;
}

/* ---- questions between hosts ---- */

struct asking {
    struct cluster *c;
    int from, to;
    struct env *asker; /* its incarnation */
    struct host_ask *ask;
    struct read_entries_request request;
    struct host_answer answer;
    struct buf *bytes;
    enum status result;
    bool is_over, is_told, is_timed;
    struct env *answerer; /* its incarnation, while it works on it */
};

/* Freed when the asker was told and the time is over. */
static void asking_free(struct asking *a)
{
    if (!a->is_told || !a->is_timed) return;
    a->c->flights--;
    buf_unref(a->bytes);
    free(a);
}

static void ask_ends_here(void *arg)
{
    struct asking *a = arg;
    struct host_ask *ask = a->ask;
    ask->private_run = NULL;
    if (a->result != STATUS_OK) {
        ask->cb(ask, a->result, NULL);
        return;
    }
    if (!cluster_is_honest(a->c)) a->c->opts.forge(a->c->opts.forge_arg, a->bytes, false);
    struct arena arena;
    arena_init(&arena, MIB(64));
    struct read_entries_response response;
    struct reader rd = reader_of_piece((struct piece){ a->bytes, buf_slice(a->bytes) });
    read_entries_response_decode(&rd, host_ask_version(&a->request), &arena, &response);
    enum status s = reader_done(&rd);
    ASSERT(s == STATUS_OK || !cluster_is_honest(a->c));
    ask->cb(ask, s, s == STATUS_OK ? &response : NULL);
    arena_close(&arena);
}

static void ask_ends(void *arg)
{
    struct asking *a = arg;
    struct node *from = &a->c->nodes[a->from];
    if (cluster_is_alive(a->c, a->from) && sim_process_env(from->process) == a->asker)
        sim_process_call(from->process, ask_ends_here, a);
    a->is_told = true;
    asking_free(a);
}

static void forget_here(void *arg)
{
    struct asking *a = arg;
    host_answer_forget(&a->answer);
}

static void ask_finish(struct asking *a, enum status result)
{
    if (a->is_over) return;
    a->is_over = true;
    a->result = result;
    struct node *to = &a->c->nodes[a->to];
    if (a->answerer != NULL && a->bytes == NULL && cluster_is_alive(a->c, a->to) &&
        sim_process_env(to->process) == a->answerer)
        sim_process_call(to->process, forget_here, a);
    a->answerer = NULL;
    sim_at(a->c->sim, 2, ask_ends, a);
}

static void on_answer(struct host_answer *answer, const struct read_entries_response *response)
{
    struct asking *a = CONTAINER_OF(answer, struct asking, answer);
    struct writer w;
    writer_init(&w, NULL);
    read_entries_response_encode(&w, host_ask_version(&a->request), response);
    a->bytes = writer_finish_buf(&w);
    ASSERT(a->bytes != NULL);
    ask_finish(a, STATUS_OK);
}

static void ask_times_out(void *arg)
{
    struct asking *a = arg;
    a->is_timed = true;
    ask_finish(a, STATUS_TIMED_OUT);
    asking_free(a);
}

static void ask_arrives_here(void *arg)
{
    struct asking *a = arg;
    host_read_entries(a->c->nodes[a->to].host,
                      (struct process_id){ .node_id = a->from, .role = PROCESS_BROKER },
                      &a->request, &a->answer);
}

static void ask_arrives(void *arg)
{
    struct asking *a = arg;
    struct cluster *c = a->c;
    if (!cluster_is_alive(c, a->to) || c->pipes[a->from][a->to].is_cut ||
        c->pipes[a->to][a->from].is_cut || c->nodes[a->to].host == NULL)
        ask_finish(a, STATUS_UNREACHABLE);
    else if (!a->is_over) {
        a->answerer = sim_process_env(c->nodes[a->to].process);
        sim_process_call(c->nodes[a->to].process, ask_arrives_here, a);
    }
}

void cluster_ask(void *owner, struct host_ask *op)
{
    struct node *from = owner;
    struct asking *a = calloc(1, sizeof *a);
    a->c = from->c;
    a->c->flights++;
    a->from = from->number;
    a->to = op->to.node_id;
    a->asker = sim_process_env(from->process);
    a->ask = op;
    a->request = *op->request;
    a->answer.cb = on_answer;
    op->private_run = a;
    sim_at(from->c->sim, 2, ask_arrives, a);
    sim_at(from->c->sim, op->timeout_ms, ask_times_out, a);
}

void cluster_ask_cancel(void *owner, struct host_ask *op)
{
    struct asking *a = op->private_run;
    if (a != NULL) ask_finish(a, STATUS_CANCELED);
}

/* ---- links ---- */

struct link_news {
    struct node *at;
    int peer;
    bool is_up, is_dead;
};

static void link_tell(void *arg)
{
    struct link_news *n = arg;
    struct process_id peer = { .node_id = n->peer, .role = PROCESS_BROKER };
    if (n->at->host == NULL) return;
    if (n->is_up)
        host_peer_up(n->at->host, peer);
    else
        host_peer_down(n->at->host, peer, n->is_dead);
}

void cluster_link_news(struct cluster *c, int at, int peer, bool is_up, bool is_dead)
{
    struct link_news n = { &c->nodes[at], peer, is_up, is_dead };
    if (at != peer && cluster_is_alive(c, at))
        sim_process_call(c->nodes[at].process, link_tell, &n);
}

void cluster_pipe_break(struct cluster *c, int from, int to, bool is_dead)
{
    c->pipes[from][to].generation++;
    cluster_link_news(c, from, to, false, is_dead);
}

void cluster_pipe_mend(struct cluster *c, int from, int to)
{
    if (c->pipes[from][to].is_cut || !cluster_is_alive(c, from) || !cluster_is_alive(c, to)) return;
    c->pipes[from][to].generation++;
    cluster_link_news(c, from, to, true, false);
}

void cluster_cut(struct cluster *c, int from, int to)
{
    c->pipes[from][to].is_cut = true;
    cluster_pipe_break(c, from, to, false);
}

void cluster_cut_both(struct cluster *c, int a, int b)
{
    cluster_cut(c, a, b);
    cluster_cut(c, b, a);
}

void cluster_isolate(struct cluster *c, int node)
{
    for (int i = 1; i <= CLUSTER_NODES; i++)
        if (i != node) cluster_cut_both(c, node, i);
}

void cluster_heal(struct cluster *c, int a, int b)
{
    if (c->pipes[a][b].is_cut) {
        c->pipes[a][b].is_cut = false;
        cluster_pipe_mend(c, a, b);
    }
    if (c->pipes[b][a].is_cut) {
        c->pipes[b][a].is_cut = false;
        cluster_pipe_mend(c, b, a);
    }
}

void cluster_heal_all(struct cluster *c)
{
    for (int a = 1; a <= CLUSTER_NODES; a++)
        for (int b = a + 1; b <= CLUSTER_NODES; b++) cluster_heal(c, a, b);
}

void cluster_reset_link(struct cluster *c, int a, int b)
{
    cluster_pipe_break(c, a, b, false);
    cluster_pipe_break(c, b, a, false);
    cluster_pipe_mend(c, a, b);
    cluster_pipe_mend(c, b, a);
}

void cluster_delay(struct cluster *c, int from, int to, struct sim_range ms)
{
    c->pipes[from][to].ms = ms;
}

void cluster_hint_one(struct cluster *c, int at, int dead)
{
    cluster_pipe_break(c, at, dead, true);
    cluster_pipe_mend(c, at, dead); /* if it was not true the redial says so */
}

void cluster_hint(struct cluster *c, int dead)
{
    for (int i = 1; i <= CLUSTER_NODES; i++)
        if (i != dead) cluster_hint_one(c, i, dead);
}

static void tell_writable(void *arg)
{
    struct link_news *n = arg;
    host_peer_writable(n->at->host,
                       (struct process_id){ .node_id = n->peer, .role = PROCESS_BROKER });
}

void cluster_block(struct cluster *c, int from, int to, bool is_blocked)
{
    struct link_news n = { &c->nodes[from], to, true, false };
    c->pipes[from][to].is_blocked = is_blocked;
    if (!is_blocked && cluster_is_alive(c, from))
        sim_process_call(c->nodes[from].process, tell_writable, &n);
}

uint64_t cluster_frames(struct cluster *c, int from, int to)
{
    return c->pipes[from][to].frames;
}

void cluster_on_frame(struct cluster *c,
                      bool (*fn)(void *arg, int from, int to, struct slice frame), void *arg)
{
    c->on_frame = fn;
    c->on_frame_arg = arg;
}

struct injecting {
    struct cluster *c;
    int from, to;
    struct buf *frame;
    enum status result;
};

static void inject_here(void *arg)
{
    struct injecting *j = arg;
    j->result = host_receive(j->c->nodes[j->to].host,
                             (struct process_id){ .node_id = j->from, .role = PROCESS_BROKER },
                             (struct piece){ j->frame, buf_slice(j->frame) });
}

enum status cluster_inject(struct cluster *c, int from, int to, struct slice frame)
{
    struct injecting j = { c, from, to, buf_copy(NULL, frame), STATUS_OK };
    sim_process_call(c->nodes[to].process, inject_here, &j);
    buf_unref(j.frame);
    return j.result;
}
