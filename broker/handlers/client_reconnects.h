/* Makes librdkafka clients ask for Metadata, which they do when they lose a connection, or when a
 * Fetch fails. They would otherwise wait for a silent broker until socket.timeout.ms.
 * docs/internals/silent-brokers.md has the facts about clients on which this rests.
 *
 * Owned by struct silent_brokers and used only on the event loop. */
#ifndef FLOTILLA_BROKER_HANDLERS_CLIENT_RECONNECTS_H
#define FLOTILLA_BROKER_HANDLERS_CLIENT_RECONNECTS_H

#include "common/rpc/service.h"

enum {
    /* Connections that are newer than a round are closed only this long. librdkafka's reconnect
     * backoff doubles each time, and would then delay the healthy partitions. */
    RECONNECT_REPEATS_MS = 5000,
    RECONNECT_PAUSE_MS = 1000,
    /* What follows from them for one client at one broker in a round. */
    RECONNECTS_MAX = RECONNECT_REPEATS_MS / RECONNECT_PAUSE_MS,
    RECONNECTS_PER_STEP = 20, /* for all clients */
    FETCH_ERRORS_MAX = 2,     /* for one connection in a round */
};

/* What a Metadata response must do so that a client gives up its connection to a silent broker. */
enum broker_hiding {
    HIDING_NONE,        /* nothing is known to work, so the client is left alone */
    HIDING_OMITS,       /* it leaves the broker out */
    HIDING_CLEARS_PORT, /* it lists the broker with port 0 */
    /* The same while other clients are given the broker. Afterwards, leaving it out is enough. */
    HIDING_CLEARS_LISTED_PORT,
};

/* Producers without a producer id have rounds of their own, which begin later. */
enum reconnect_audience { AUDIENCE_SAFE_REPEATS, AUDIENCE_PLAIN_PRODUCERS, AUDIENCES };

struct reconnect_round {
    enum reconnect_audience audience;
    int32_t silent_id, self_id;
    size_t survivors_n, rank; /* of this broker among the survivors, from 0 */
};

struct client_reconnects *client_reconnects_new(struct env *env, struct service *service,
                                                struct metrics *metrics);
void client_reconnects_free(struct client_reconnects *r);
/* Every client of its audience that is connected now may be waiting for the silent broker. */
void client_reconnects_begin(struct client_reconnects *r, const struct reconnect_round *round);
enum reconnect_scope {
    RECONNECT_ALL,
    RECONNECT_SAFE_REPEATS, /* consumers and idempotent producers */
    RECONNECT_CONSUMERS,
    RECONNECT_ADMINS, /* after the silent broker's return */
};
/* Closes connections that are due. */
void client_reconnects_step(struct client_reconnects *r, enum reconnect_scope scope);
/* By the software that it has named in ApiVersions. */
bool client_is_librdkafka(const struct caller *caller);
/* Whether it is HIDING_NONE depends only on the client's software. */
enum broker_hiding client_hiding(const struct caller *caller);
/* Whether the connection has shown that its client doubles no record when it leaves a broker. */
bool client_repeats_safely(const struct caller *caller);
/* Whether other brokers can have made this client repeat its requests elsewhere. */
bool client_may_have_left(const struct caller *caller);
/* Whether the caller's current Fetch is to fail. */
bool client_reconnects_claim_fetch(struct client_reconnects *r, struct caller *caller);
/* The connection stays open while the broker is silent. */
void client_reconnects_note_told(struct client_reconnects *r, struct caller *caller);

#endif
