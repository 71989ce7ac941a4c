/* The TLS handshakes in progress on one listener, with their deadline, their limit and their log
 * lines.
 *
 * Embedded in struct listener and used only on the event loop. */
#ifndef FLOTILLA_NET_HANDSHAKES_H
#define FLOTILLA_NET_HANDSHAKES_H

#include "common/net/address_tally.h"
#include "common/net/secure.h"

enum {
    HANDSHAKES_MAX = 1024,
    HANDSHAKE_DEADLINE_MS = 10000, /* from accept, regardless of progress */
    HANDSHAKE_SILENT_MS = 1000,    /* a peer that has sent nothing for so long may be evicted */
};

/* Counters. */
struct handshake_stats {
    uint64_t succeeded;
    uint64_t failed[SECURE_FAILURES];
    uint64_t timed_out; /* or evicted */
};

struct handshakes;

struct handshakes_opts {
    struct env *env;
    struct account *account;
    const char *listener; /* its name; borrowed */
    bool is_internal;     /* the control listener */
    /* Called once for each handshakes_start; the stream is NULL if the connection was closed. */
    void (*on_ended)(struct handshakes *all, const struct env_ip *ip, uint64_t accepted_us,
                     struct env_stream *take_stream);
    /* Precedes that if the peer has sent something, and the handshake has failed. May be NULL. */
    void (*on_failed)(struct handshakes *all, const struct env_ip *ip, const char *reason);
};

struct handshakes {
    size_t count;
    struct handshake_stats stats;
    /* private */
    struct handshakes_opts opts;
    struct list pending;          /* oldest first */
    struct address_tally clients; /* the addresses of nodes are not counted */
    struct trace_ration failures;
};

void handshakes_init(struct handshakes *all, const struct handshakes_opts *opts);
/* Whether a connection accepted now must begin with handshakes_start. */
bool handshakes_are_needed(const struct handshakes *all);
/* At the limit, evicts the oldest silent peer, or else the oldest peer of an address that holds more
 * than its share. Returns whether a handshake with `ip` may start; one with a node's address always
 * may. */
bool handshakes_make_room(struct handshakes *all, const struct env_ip *ip);
void handshakes_start(struct handshakes *all, struct env_stream *take_stream);
/* Calls on_ended for each, from inside. */
void handshakes_cancel_all(struct handshakes *all);

#endif
