#include "common/net/listener.h"

#include <stdio.h>
#include <stdlib.h>

#include "common/base/assert.h"
#include "common/base/host_port.h"
#include "common/net/listener_limit.h"

enum { CONNECTIONS_MAX_DEFAULT = 10000 };

/* One connection; the owner that it sees. */
struct member {
    struct list node;
    struct listener *listener;
    struct connection *connection;
    bool is_plaintext;
};

struct listener {
    struct listener_opts opts;
    char name[64];
    struct env_listener *env_listener; /* NULL once it accepts no more */
    uint16_t port;
    struct list members;
    size_t member_count, plaintext_count;
    struct handshakes handshakes;
    struct address_tally callers; /* connections and handshakes */
    struct connection_stats stats;
    struct trace_ration bad_input;
    struct read_budget read_budget;
    uint64_t turned_away, said_s;
    bool is_closing;
    void (*on_closed)(void *arg);
    void *on_closed_arg;
    struct env_deferred closed;
};

/* ---- end ---- */

static void on_closed(struct env_deferred *d)
{
    struct listener *l = CONTAINER_OF(d, struct listener, closed);
    void (*cb)(void *arg) = l->on_closed;
    void *arg = l->on_closed_arg;
    ASSERT(l->callers.counts == NULL);
    env_timer_stop(l->opts.env, &l->read_budget.next_turn);
    free(l);
    if (cb != NULL) cb(arg);
}

static void check_closed(struct listener *l)
{
    if (l->is_closing && l->member_count == 0) env_defer(l->opts.env, &l->closed, on_closed);
}

/* ---- connections ---- */

static void on_frame(void *owner, struct connection *c, struct reply_slot *take_slot,
                     struct piece take_frame)
{
    struct listener *l = ((struct member *)owner)->listener;
    l->opts.events->connection.on_frame(l->opts.owner, c, take_slot, take_frame);
}

static bool may_overlap(void *owner, struct connection *c, int16_t api_key)
{
    struct listener *l = ((struct member *)owner)->listener;
    const struct connection_events *events = &l->opts.events->connection;
    return events->may_overlap == NULL || events->may_overlap(l->opts.owner, c, api_key);
}

static void on_connection_closed(void *owner, struct connection *c, enum status why)
{
    struct member *m = owner;
    struct listener *l = m->listener;
    l->opts.events->connection.on_closed(l->opts.owner, c, why);
    address_tally_remove(&l->callers, connection_ip(c));
    list_remove(&m->node);
    l->member_count--;
    l->plaintext_count -= m->is_plaintext;
    free(m);
    check_closed(l);
}

/* One line a second at most: who floods us does not flood the log. */
static void turn_away(struct listener *l, struct env_stream *stream, const char *peer,
                      const char *bound, size_t max)
{
    uint64_t second = env_now_us(l->opts.env) / 1000000;
    l->turned_away++;
    if (l->turned_away == 1 || second != l->said_s)
        TRACE_WARN(l->opts.env->trace,
                   "connection rejected: too many are open listener=%s peer=%s limit=%zu scope=%s",
                   l->name, peer, max, bound);
    l->said_s = second;
    env_stream_close(stream);
}

static void admit(struct listener *l, struct env_stream *stream, uint64_t accepted_us)
{
    static const struct connection_events events = {
        .on_frame = on_frame,
        .on_closed = on_connection_closed,
        .may_overlap = may_overlap,
    };
    struct member *m = calloc(1, sizeof *m);
    ASSERT(m != NULL);
    m->listener = l;
    list_init(&m->node);
    list_push_back(&l->members, &m->node);
    l->member_count++;
    m->is_plaintext = !secure_peer_is_encrypted(secure_peer_of(stream));
    l->plaintext_count += m->is_plaintext;
    struct connection_opts opts = {
        .env = l->opts.env,
        .account = l->opts.account,
        .events = &events,
        .owner = m,
        .limits = l->opts.limits,
        .listener = l->name,
        .accepted_us = accepted_us,
        .stats = &l->stats,
        .bad_input = &l->bad_input,
        .read_budget = l->opts.limits.never_waits ? NULL : &l->read_budget,
    };
    m->connection = connection_open(&opts, stream);
    if (l->opts.events->on_open != NULL) l->opts.events->on_open(l->opts.owner, m->connection);
}

static void on_handshake_ended(struct handshakes *all, const struct env_ip *ip,
                               uint64_t accepted_us, struct env_stream *take_stream)
{
    struct listener *l = CONTAINER_OF(all, struct listener, handshakes);
    if (take_stream != NULL)
        admit(l, take_stream, accepted_us);
    else
        address_tally_remove(&l->callers, ip);
}

static void on_handshake_failed(struct handshakes *all, const struct env_ip *ip, const char *reason)
{
    const struct listener_opts *opts = &CONTAINER_OF(all, struct listener, handshakes)->opts;
    if (opts->events->on_handshake_failed != NULL)
        opts->events->on_handshake_failed(opts->owner, ip, reason);
}

static void begin_connection(struct listener *l, struct env_stream *take_stream,
                             const struct env_ip *ip)
{
    address_tally_add(&l->callers, ip);
    if (handshakes_are_needed(&l->handshakes))
        handshakes_start(&l->handshakes, take_stream);
    else
        admit(l, take_stream, env_now_us(l->opts.env));
}

/* An address at its own limit evicts no other handshake. */
static void on_accept(void *owner, struct env_stream *take_stream)
{
    struct listener *l = owner;
    char peer[ENV_PEER_TEXT_SIZE];
    struct env_ip ip;
    env_stream_peer(take_stream, peer, &ip);
    size_t per_ip_max = l->opts.connections_per_ip_max;
    if (per_ip_max > 0 && address_tally_count(&l->callers, &ip) >= per_ip_max)
        turn_away(l, take_stream, peer, "address", per_ip_max);
    else if (!handshakes_make_room(&l->handshakes, &ip))
        turn_away(l, take_stream, peer, "handshakes", HANDSHAKES_MAX);
    else if (l->member_count + l->handshakes.count >= l->opts.connections_max)
        turn_away(l, take_stream, peer, "listener", l->opts.connections_max);
    else if (l->opts.events->may_accept != NULL && !l->opts.events->may_accept(l->opts.owner, &ip))
        env_stream_close(take_stream);
    else
        begin_connection(l, take_stream, &ip);
}

void listener_each(struct listener *l, void (*each)(void *arg, struct connection *c), void *arg)
{
    LIST_FOR_EACH(it, &l->members)
    each(arg, LIST_ENTRY(it, struct member, node)->connection);
}

/* ---- life ---- */

static const char *why_not(enum status s, const struct env_address *at)
{
    switch ((int)s) {
    case STATUS_EXISTS: return "the address is in use";
    case STATUS_INVALID: return "this machine has no such address";
    case STATUS_DENIED:
        return at->port < 1024 ? "ports below 1024 require root or CAP_NET_BIND_SERVICE"
                               : "permission is denied, or no file descriptor is free";
    default: return status_text(s);
    }
}

enum status listener_open(const struct listener_opts *opts, struct listener **out, struct err *err)
{
    struct listener *l = calloc(1, sizeof *l);
    ASSERT(l != NULL);
    l->opts = *opts;
    if (l->opts.connections_max == 0) l->opts.connections_max = CONNECTIONS_MAX_DEFAULT;
    snprintf(l->name, sizeof l->name, "%s", opts->name);
    l->opts.name = l->name;
    list_init(&l->members);
    handshakes_init(&l->handshakes, &(struct handshakes_opts){ .env = opts->env,
                                                               .account = opts->account,
                                                               .listener = l->name,
                                                               .is_internal = opts->is_internal,
                                                               .on_ended = on_handshake_ended,
                                                               .on_failed = on_handshake_failed });
    l->read_budget.env = opts->env;
    list_init(&l->read_budget.waiting);
    *out = NULL;
    struct env_listen_op op = { .on_accept = on_accept,
                                .owner = l,
                                .is_internal = opts->is_internal };
    enum status s = env_listen(opts->env, &opts->at, op, &l->env_listener);
    if (s != STATUS_OK) {
        char at[LIMIT_ADDRESS];
        err_set(err, "listener %s: cannot listen on %s: %s", l->name,
                host_port_text(opts->at.host, opts->at.port, at), why_not(s, &opts->at));
        free(l);
        return s;
    }
    l->port = env_listener_port(l->env_listener);
    *out = l;
    return STATUS_OK;
}

void listener_set_hold(struct listener *l, struct request_hold hold)
{
    l->read_budget.hold = hold;
}

uint16_t listener_port(const struct listener *l)
{
    return l->port;
}

const char *listener_name(const struct listener *l)
{
    return l->name;
}

size_t listener_connections(const struct listener *l)
{
    return l->member_count;
}

const struct connection_stats *listener_stats(const struct listener *l)
{
    return &l->stats;
}

uint64_t listener_turned_away(const struct listener *l)
{
    return l->turned_away;
}

bool listener_was_full(const struct listener *l)
{
    return l->turned_away > 0 && env_now_us(l->opts.env) / 1000000 < l->said_s + LISTENER_FULL_S;
}

const struct handshake_stats *listener_handshake_stats(const struct listener *l)
{
    return &l->handshakes.stats;
}

bool listener_is_internal(const struct listener *l)
{
    return l->opts.is_internal;
}

size_t listener_plaintext_connections(const struct listener *l)
{
    return l->plaintext_count;
}

void listener_close_plaintext(struct listener *l)
{
    LIST_FOR_EACH(it, &l->members)
    {
        struct member *m = LIST_ENTRY(it, struct member, node);
        if (m->is_plaintext) connection_close(m->connection);
    }
}

void listener_stop_accepting(struct listener *l)
{
    handshakes_cancel_all(&l->handshakes);
    env_listener_close(l->env_listener);
    l->env_listener = NULL;
}

static void drain_one(void *arg, struct connection *c)
{
    connection_drain(c);
}

static void close_one(void *arg, struct connection *c)
{
    connection_close(c);
}

void listener_drain(struct listener *l)
{
    listener_stop_accepting(l);
    listener_each(l, drain_one, NULL);
}

void listener_close(struct listener *l, void (*cb)(void *arg), void *arg)
{
    if (l == NULL) return;
    ASSERT(!l->is_closing);
    l->is_closing = true;
    l->on_closed = cb;
    l->on_closed_arg = arg;
    listener_stop_accepting(l);
    listener_each(l, close_one, NULL);
    check_closed(l);
}
