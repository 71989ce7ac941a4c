/* One peer                                         and when it fails
 * 1 mesh_want      a link that keeps itself up
 * 2 on_connected   hello                           refused, other node: traced, the link backs off
 * 3 on_greeted     judged good: accept             newer boot while we held it alive: proven dead
 * 4 on_up          the owner hears it; watch       silent for a second: a ping; no answer: cut
 * 5 on_down        the owner hears it, unproven    redial refused at once: proven dead */
#include "common/rpc/mesh.h"

#include <stdio.h>
#include <stdlib.h>

#include "common/base/assert.h"
#include "common/base/hash_table.h"
#include "common/base/host_port.h"
#include "common/net/allow.h"
#include "common/rpc/mesh_probe.h"
#include "proto/gen/api.h"
#include "proto/gen/peer_frame.h"

enum { MISSED_MS = 1000, WATCH_MS = 1000, PING_TIMEOUT_MS = 2000, WRITABLE_POLL_MS = 5 };
enum { TURN_MS = 1000 };  /* at the address that was tried, before the other one's turn */
enum { SILENT_MS = 500 }; /* since it was asked for a sign of life */

struct peer {
    struct key {
        int32_t role, node_id;
    } key;
    struct mesh *mesh;
    struct link *link;
    struct env_address at, also; /* also: no host, nowhere else */
    struct allow *addresses;     /* that at.host resolves to; may be NULL */
    uint64_t turned_ms;
    struct hello hello; /* of the link's HELLO state */
    struct hello ping;
    bool is_pinging, was_up, is_dead, is_unwanted, waits_for_room;
    uint64_t down_ms; /* when its link ended; 0 = it is up, or never was */
    uint64_t pinged_us;
    bool has_missed_ping; /* the latest one that ended on this connection */
    struct list probes;   /* of struct mesh_probe, which wait for the ping */
    struct greeting theirs;
    struct hello_refusal refusal;
    struct env_timer watch;
    struct env_timer room;
    UT_hash_handle hh;
};

struct mesh {
    struct mesh_opts opts;
    struct peer *peers;
    size_t closing;
    bool is_closing;
    void (*on_closed)(void *arg);
    void *on_closed_arg;
    struct env_deferred closed;
};

static void on_connected(void *owner, struct link *k);
static void on_greeted(struct hello *h, enum status result, const struct greeting *theirs,
                       enum greeting_news news);
static void on_up(void *owner, struct link *k);
static void on_watch(struct env_timer *t);
static void on_pinged(struct hello *h, enum status result, const struct greeting *theirs,
                      enum greeting_news news);
static void on_down(void *owner, struct link *k, enum status why);
static void on_failed(void *owner, struct link *k, enum status why);
static void on_proven_dead(void *owner, struct link *k);

static const struct link_events link_events = {
    .on_connected = on_connected,
    .on_up = on_up,
    .on_down = on_down,
    .on_failed = on_failed,
    .on_proven_dead = on_proven_dead,
};

struct mesh *mesh_new(const struct mesh_opts *opts)
{
    struct mesh *m = calloc(1, sizeof *m);
    ASSERT(m != NULL);
    m->opts = *opts;
    return m;
}

static struct process_id process_of(const struct peer *p)
{
    return (struct process_id){ .node_id = p->key.node_id, .role = (enum process_role)p->key.role };
}

static struct peer *find(const struct mesh *m, struct process_id process)
{
    struct key key = { .role = process.role, .node_id = process.node_id };
    struct peer *p;
    HASH_FIND(hh, m->peers, &key, sizeof key, p);
    return p;
}

/* ---- wanting ---- */

static void on_part_closed(void *arg)
{
    struct mesh *m = arg;
    ASSERT(m->closing > 0);
    if (--m->closing == 0 && m->is_closing && m->on_closed != NULL) m->on_closed(m->on_closed_arg);
}

static void forget_addresses(struct peer *p)
{
    if (p->addresses == NULL) return;
    p->mesh->closing++;
    allow_close(p->addresses, on_part_closed, p->mesh);
    p->addresses = NULL;
}

static void resolve_addresses(struct peer *p)
{
    const struct mesh_opts *opts = &p->mesh->opts;
    const char *host = p->at.host;
    forget_addresses(p);
    /* A host with a slash would be read as a whole network. */
    if (opts->self->process.role == PROCESS_BROKER && strchr(host, '/') == NULL)
        (void)allow_new(opts->env, &host, 1, &p->addresses, NULL);
}

static struct peer *peer_new(struct mesh *m, struct process_id process,
                             const struct env_address *at)
{
    struct peer *p = calloc(1, sizeof *p);
    ASSERT(p != NULL);
    p->key = (struct key){ .role = process.role, .node_id = process.node_id };
    p->mesh = m;
    list_init(&p->probes);
    p->at = *at;
    p->hello = (struct hello){ .self = m->opts.self, .known = m->opts.known, .cb = on_greeted };
    p->ping = (struct hello){ .self = m->opts.self, .known = m->opts.known, .cb = on_pinged };
    char name[LIMIT_ADDRESS];
    host_port_text(at->host, at->port, name);
    struct link_opts lo = {
        .env = m->opts.env,
        .account = m->opts.account,
        .name = name,
        .to = *at,
        .events = &link_events,
        .owner = p,
        .mode = LINK_KEEP_UP,
        .frames = LINK_ANSWERS,
        .peer = LINK_TO_PROCESS,
        .process = process,
        .backoff_min_ms = 50,
        .backoff_max_ms = 1000,
    };
    p->link = link_new(&lo);
    resolve_addresses(p);
    HASH_ADD(hh, m->peers, key, sizeof p->key, p);
    return p;
}

static bool is_same_place(const struct env_address *a, const struct env_address *b)
{
    return a->port == b->port && strcmp(a->host, b->host) == 0;
}

void mesh_want(struct mesh *m, struct process_id process, const struct env_address *at)
{
    const struct process_id *self = &m->opts.self->process;
    if (m->is_closing || (self->role == process.role && self->node_id == process.node_id)) return;
    struct peer *p = find(m, process);
    if (p == NULL) {
        peer_new(m, process, at);
        return;
    }
    bool is_elsewhere = !is_same_place(&p->at, at);
    p->at = *at;
    if (is_elsewhere) resolve_addresses(p);
    if (is_elsewhere || !is_same_place(link_address(p->link), &p->also)) link_move(p->link, at);
}

void mesh_want_also(struct mesh *m, struct process_id process, const struct env_address *at)
{
    struct peer *p = find(m, process);
    if (p != NULL) p->also = *at;
}

static void try_elsewhere(struct peer *p)
{
    uint64_t now_ms = env_now_ms(p->mesh->opts.env);
    if (p->also.host[0] == '\0' || is_same_place(&p->at, &p->also)) return;
    if (now_ms - p->turned_ms < TURN_MS) return;
    p->turned_ms = now_ms;
    link_move(p->link, is_same_place(link_address(p->link), &p->at) ? &p->also : &p->at);
}

static void on_link_closed(void *arg)
{
    struct peer *p = arg;
    struct mesh *m = p->mesh;
    free(p);
    on_part_closed(m);
}

static void peer_close(struct mesh *m, struct peer *p)
{
    HASH_DEL(m->peers, p);
    p->is_unwanted = true;
    while (!list_is_empty(&p->probes)) list_pop_front(&p->probes);
    env_timer_stop(m->opts.env, &p->watch);
    env_timer_stop(m->opts.env, &p->room);
    forget_addresses(p);
    m->closing++;
    link_close(p->link, on_link_closed, p);
}

void mesh_unwant(struct mesh *m, struct process_id process)
{
    struct peer *p = find(m, process);
    if (p != NULL) peer_close(m, p);
}

static void on_close_asked(struct env_deferred *d)
{
    struct mesh *m = CONTAINER_OF(d, struct mesh, closed);
    if (--m->closing == 0 && m->on_closed != NULL) m->on_closed(m->on_closed_arg);
}

void mesh_close(struct mesh *m, void (*on_closed)(void *arg), void *arg)
{
    m->is_closing = true;
    m->on_closed = on_closed;
    m->on_closed_arg = arg;
    m->closing++; /* ours: none is the last before all were asked */
    struct peer *p, *next;
    HASH_ITER(hh, m->peers, p, next)
    peer_close(m, p);
    env_defer(m->opts.env, &m->closed, on_close_asked);
}

void mesh_free(struct mesh *m)
{
    if (m == NULL) return;
    env_defer_cancel(&m->closed);
    free(m);
}

/* ---- one link's life ---- */

static void on_connected(void *owner, struct link *k)
{
    struct peer *p = owner;
    p->hello.is_learned = !is_same_place(link_address(k), &p->also);
    hello_start(&p->hello, k);
}

/* The address answered as somebody else: it was given to another node. */
static bool is_expected(const struct peer *p, const struct greeting *theirs)
{
    return (int32_t)theirs->process.role == p->key.role &&
           theirs->process.node_id == p->key.node_id;
}

static void trace_refusal(struct peer *p)
{
    if (!hello_refusal_note(&p->refusal, &p->hello, env_now_ms(p->mesh->opts.env))) return;
    TRACE_WARN(p->mesh->opts.env->trace, "handshake with peer failed peer=%s reason=\"%s\"",
               link_name(p->link), p->hello.err.text);
}

static void on_greeted(struct hello *h, enum status result, const struct greeting *theirs,
                       enum greeting_news news)
{
    struct peer *p = CONTAINER_OF(h, struct peer, hello);
    struct mesh *m = p->mesh;
    if (p->is_unwanted) return;
    if (result == STATUS_OK && !is_expected(p, theirs)) {
        err_set(&h->err, "that address belongs to %s %d",
                theirs->process.role == PROCESS_CONTROLLER ? "controller" : "broker",
                theirs->process.node_id);
        result = STATUS_CONFLICT;
    }
    if ((news == GREETING_REBOOTED || news == GREETING_OTHER_FOLDER) && is_expected(p, theirs))
        m->opts.events->on_down(m->opts.owner, process_of(p), true);
    if (result != STATUS_OK) {
        if (result == STATUS_DENIED || result == STATUS_FENCED || result == STATUS_CONFLICT ||
            result == STATUS_UNSUPPORTED_VERSION || hello_is_race(h->cause))
            trace_refusal(p);
        if (link_state(p->link) == LINK_HELLO) link_reject(p->link, result);
        return;
    }
    p->theirs = *theirs;
    p->refusal.reason.text[0] = '\0';
    link_accept(p->link);
}

static void on_up(void *owner, struct link *k)
{
    struct peer *p = owner;
    struct mesh *m = p->mesh;
    p->was_up = true;
    p->is_dead = false;
    p->has_missed_ping = false;
    p->down_ms = 0;
    acquaintances_connected(m->opts.known, &p->theirs);
    env_timer_start_coarse(m->opts.env, &p->watch, WATCH_MS, on_watch);
    m->opts.events->on_up(m->opts.owner, process_of(p), &p->theirs);
}

static void ping(struct peer *p)
{
    if (p->is_pinging || !link_is_up(p->link)) return;
    p->is_pinging = true;
    p->pinged_us = env_now_us(p->mesh->opts.env);
    hello_ping(&p->ping, p->link, PING_TIMEOUT_MS);
}

static void on_watch(struct env_timer *t)
{
    struct peer *p = CONTAINER_OF(t, struct peer, watch);
    struct env *env = p->mesh->opts.env;
    if (!link_is_up(p->link)) return;
    env_timer_start_coarse(env, &p->watch, WATCH_MS, on_watch);
    if (env_now_us(env) - link_heard_us(p->link) >= WATCH_MS * 1000) ping(p);
}

void mesh_greet(struct mesh *m)
{
    for (struct peer *p = m->peers; p != NULL; p = p->hh.next) ping(p);
}

bool mesh_probe_waits(struct mesh *m, struct process_id process, struct mesh_probe *probe)
{
    struct peer *p = find(m, process);
    if (p == NULL || !p->was_up || p->down_ms != 0) return false;
    if (!link_is_up(p->link)) return true; /* on_down is about to report it */
    if (p->has_missed_ping || link_heard_us(p->link) > probe->since_us) return false;
    ping(p);
    if (env_now_us(m->opts.env) - p->pinged_us >= MESH_PROBE_MS * 1000) return false;
    list_remove(&probe->node);
    list_push_back(&p->probes, &probe->node);
    return true;
}

/* A probe that a callback adds waits for the next ping. */
static void wake_probes(struct peer *p)
{
    struct list due;
    list_init(&due);
    list_splice_back(&due, &p->probes);
    for (struct list *node; (node = list_pop_front(&due)) != NULL;) {
        struct mesh_probe *probe = LIST_ENTRY(node, struct mesh_probe, node);
        probe->on_heard(probe);
    }
}

/* A new connection would only add to the work of a process that is short of CPU time. */
static bool is_within_grace(const struct peer *p)
{
    const struct mesh_opts *opts = &p->mesh->opts;
    uint64_t grace_ms = opts->grace_ms != NULL ? opts->grace_ms(opts->owner, process_of(p)) : 0;
    uint64_t silent_ms = (env_now_us(opts->env) - link_heard_us(p->link)) / 1000;
    return grace_ms > 0 && silent_ms < WATCH_MS + PING_TIMEOUT_MS + grace_ms;
}

static void on_pinged(struct hello *h, enum status result, const struct greeting *theirs,
                      enum greeting_news news)
{
    struct peer *p = CONTAINER_OF(h, struct peer, ping);
    p->is_pinging = false;
    p->has_missed_ping = result != STATUS_OK;
    if (result == STATUS_OK) wake_probes(p);
    if (result == STATUS_OK || p->is_unwanted || !link_is_up(p->link)) return;
    if (result == STATUS_TIMED_OUT && link_heard_us(p->link) > p->pinged_us)
        return; /* it answers in order, and still what was asked before */
    if (result == STATUS_TIMED_OUT &&
        env_now_us(p->mesh->opts.env) - link_behind_us(p->link) < PING_TIMEOUT_MS * 1000)
        return; /* a slow link: megabytes of frames left before the question */
    if (result == STATUS_TIMED_OUT && is_within_grace(p)) return;
    if (result == STATUS_BUSY &&
        env_now_us(p->mesh->opts.env) - link_heard_us(p->link) < PING_TIMEOUT_MS * 1000)
        return; /* no room for one more question: the answers to the others are signs of life */
    TRACE_WARN(p->mesh->opts.env->trace,
               "connection closed: the peer is not responding peer=%s reason=\"%s\"",
               link_name(p->link), h->err.text);
    link_cut(p->link);
}

static void down(struct peer *p, bool proven_dead)
{
    struct mesh *m = p->mesh;
    env_timer_stop(m->opts.env, &p->watch);
    env_timer_stop(m->opts.env, &p->room);
    p->waits_for_room = false;
    if (!p->is_unwanted) m->opts.events->on_down(m->opts.owner, process_of(p), proven_dead);
}

static void on_down(void *owner, struct link *k, enum status why)
{
    struct peer *p = owner;
    p->down_ms = env_now_ms(p->mesh->opts.env);
    acquaintances_disconnected(p->mesh->opts.known, &p->theirs);
    if (why != STATUS_CANCELED)
        TRACE_INFO(p->mesh->opts.env->trace, "connection to peer lost peer=%s reason=\"%s\"",
                   link_name(k), status_text(why));
    down(p, false);
}

static void on_failed(void *owner, struct link *k, enum status why)
{
    struct peer *p = owner;
    if (link_tls_problem(k) != NULL) err_set(&p->refusal.reason, "%s", link_tls_problem(k));
    if (p->was_up)
        TRACE_DEBUG(p->mesh->opts.env->trace, "cannot connect to peer peer=%s reason=\"%s\"",
                    link_name(k), status_text(why));
    try_elsewhere(p);
}

static void on_proven_dead(void *owner, struct link *k)
{
    struct peer *p = owner;
    TRACE_INFO(p->mesh->opts.env->trace,
               "peer is down: it closed the connection and refuses a new one peer=%s",
               link_name(k));
    p->is_dead = true;
    down(p, true);
}

/* ---- asking and telling ---- */

struct link *mesh_link(struct mesh *m, struct process_id process)
{
    struct peer *p = find(m, process);
    return p == NULL ? NULL : p->link;
}

bool mesh_is_address_of(struct mesh *m, struct process_id process, const struct env_ip *ip)
{
    struct peer *p = find(m, process);
    return p != NULL && p->addresses != NULL && allow_has(p->addresses, ip);
}

bool mesh_has_address(struct mesh *m, const struct env_ip *ip)
{
    for (struct peer *p = m->peers; p != NULL; p = p->hh.next)
        if (p->addresses != NULL && allow_has(p->addresses, ip)) return true;
    return false;
}

bool mesh_is_up(const struct mesh *m, struct process_id process)
{
    struct peer *p = find(m, process);
    return p != NULL && link_is_up(p->link);
}

const char *mesh_refusal(const struct mesh *m, struct process_id process)
{
    struct peer *p = find(m, process);
    return p != NULL && p->refusal.reason.text[0] != '\0' ? p->refusal.reason.text : NULL;
}

bool mesh_was_up_within(const struct mesh *m, struct process_id process, uint64_t ms)
{
    struct peer *p = find(m, process);
    if (p == NULL || !p->was_up) return false;
    return p->down_ms == 0 || env_now_ms(m->opts.env) - p->down_ms < ms;
}

bool mesh_is_missed(const struct mesh *m, struct process_id process)
{
    struct peer *p = find(m, process);
    if (p == NULL || p->down_ms == 0) return false;
    return p->is_dead || env_now_ms(m->opts.env) - p->down_ms < MISSED_MS;
}

bool mesh_is_silent(const struct mesh *m, struct process_id process)
{
    struct peer *p = find(m, process);
    if (p == NULL || !p->was_up || p->is_dead) return false;
    if (!link_is_up(p->link)) return link_last_failure(p->link) != STATUS_REFUSED;
    return p->is_pinging && link_heard_us(p->link) <= p->pinged_us &&
           env_now_us(m->opts.env) - p->pinged_us >= SILENT_MS * 1000;
}

size_t mesh_queued_bytes(const struct mesh *m, struct process_id process)
{
    struct peer *p = find(m, process);
    return p == NULL ? 0 : link_queued_bytes(p->link);
}

static void on_room(struct env_timer *t)
{
    struct peer *p = CONTAINER_OF(t, struct peer, room);
    struct mesh *m = p->mesh;
    if (!link_is_up(p->link)) return;
    if (link_queued_bytes(p->link) > LIMIT_PEER_OUT_BYTES / 2) {
        env_timer_start(m->opts.env, &p->room, WRITABLE_POLL_MS, on_room);
        return;
    }
    p->waits_for_room = false;
    m->opts.events->on_writable(m->opts.owner, process_of(p));
}

static enum status send_frame(struct link *k, struct piece *pieces, size_t n)
{
    struct peer_frame_request q;
    struct writer w;
    peer_frame_request_init(&q);
    q.frame = (struct records){ .at = pieces, .n = (uint32_t)n };
    call_one_way_begin(k, API_PEER_FRAME, 0, &w);
    peer_frame_request_encode(&w, 0, &q); /* takes references of its own */
    return call_one_way_send(k, &w);
}

enum status mesh_send_frame(struct mesh *m, struct process_id process, struct piece *take_pieces,
                            size_t n)
{
    struct peer *p = find(m, process);
    enum status s = p == NULL ? STATUS_CLOSED : send_frame(p->link, take_pieces, n);
    for (size_t i = 0; i < n; i++) buf_unref(take_pieces[i].buf);
    if (s == STATUS_BUSY && !p->waits_for_room) {
        p->waits_for_room = true;
        env_timer_start(m->opts.env, &p->room, WRITABLE_POLL_MS, on_room);
    }
    return s;
}

const char *mesh_name(const struct mesh *m, struct process_id process, char out[LIMIT_ADDRESS])
{
    struct peer *p = find(m, process);
    if (p == NULL)
        snprintf(out, LIMIT_ADDRESS, "%s %d",
                 process.role == PROCESS_CONTROLLER ? "controller" : "broker", process.node_id);
    else
        host_port_text(link_address(p->link)->host, link_address(p->link)->port, out);
    return out;
}

void mesh_each(struct mesh *m, void (*each)(void *arg, struct process_id p, struct link *k),
               void *arg)
{
    struct peer *p, *next;
    HASH_ITER(hh, m->peers, p, next)
    each(arg, process_of(p), p->link);
}
