/* listener -- a named address on which connections are accepted, and all connections made there.
 *
 * life    listener_open -> accepts -> listener_stop_accepting / listener_drain (optional)
 *         -> listener_close -> on_closed after its last connection has gone; then it is freed
 * owner   the program; connections belong to the listener
 * thread  loop thread
 * bounds  connections in total and per IP: beyond, the newest is closed with one trace line
 *
 * If env->secure asks for TLS on this listener, the owner hears of a connection only after its
 * handshake (handshakes.h). */
#ifndef FLOTILLA_NET_LISTENER_H
#define FLOTILLA_NET_LISTENER_H

#include "common/base/err.h"
#include "common/net/connection.h"
#include "common/net/handshakes.h"

struct listener;

struct listener_events {
    /* Asked before any handshake; false closes the connection. NULL accepts all. */
    bool (*may_accept)(void *owner, const struct env_ip *ip);
    /* A connection was accepted; may be NULL. The place to set its user context. */
    void (*on_open)(void *owner, struct connection *c);
    struct connection_events connection;
    /* As on_failed in struct handshakes_opts. */
    void (*on_handshake_failed)(void *owner, const struct env_ip *ip, const char *reason);
};

struct listener_opts {
    struct env *env;
    const char *name; /* "external"; copied */
    struct env_address at;
    struct account *account;
    const struct listener_events *events; /* outlive the listener */
    void *owner;
    struct connection_limits limits;
    bool is_internal;              /* see env_listen_op */
    size_t connections_max;        /* 0 = 10000 */
    size_t connections_per_ip_max; /* 0 = no bound of its own */
};

/* Binds and accepts from the next turn on. On failure err says why and *out is NULL. */
enum status listener_open(const struct listener_opts *opts, struct listener **out, struct err *err);
/* Has no effect on a listener with `limits.never_waits`. */
void listener_set_hold(struct listener *l, struct request_hold hold);
/* The port in use (also when 0 was asked for). */
uint16_t listener_port(const struct listener *l);
const char *listener_name(const struct listener *l);
size_t listener_connections(const struct listener *l);
const struct connection_stats *listener_stats(const struct listener *l);
/* Accepted and closed at once because of a bound. */
uint64_t listener_turned_away(const struct listener *l);
/* Whether that has happened within LISTENER_FULL_S. */
bool listener_was_full(const struct listener *l);
const struct handshake_stats *listener_handshake_stats(const struct listener *l);
bool listener_is_internal(const struct listener *l);
size_t listener_plaintext_connections(const struct listener *l);
void listener_close_plaintext(struct listener *l);

void listener_each(struct listener *l, void (*each)(void *arg, struct connection *c), void *arg);
void listener_stop_accepting(struct listener *l);
/* Stops accepting; every connection answers what it has and closes. Then still listener_close. */
void listener_drain(struct listener *l);
/* Closes everything at once. on_closed never comes from inside. NULL: nothing, not even
 * on_closed. */
void listener_close(struct listener *l, void (*on_closed)(void *arg), void *arg);

#endif
