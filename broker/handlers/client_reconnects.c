/* 1. In a round, each connection that is older than the round becomes due. The survivors take turns,
 *    because a client needs a connection to one of them for its Metadata request.
 * 2. A producer's due connection is finished (connection_finish). A consumer's stays open, and its
 *    next Fetch gets an error instead.
 * 3. The client may have asked the silent broker. During the first RECONNECT_REPEATS_MS of the round,
 *    a producer's new connection therefore becomes due after a pause.
 * 4. When the broker returns, an admin client gets no error that would make it ask again. Its idle
 *    connections that got a response with a hidden broker are finished.
 *
 * A connection that has produced without a producer id takes part only in the rounds for such
 * producers, and any other only in the rest.
 *
 * A response that hides the broker ends steps 1 to 3 for its connection. No decision relates one
 * connection to another, because different clients can share an address, a user and a client id.
 *
 * A survivor cannot know which other brokers a client uses, so a round includes clients that had
 * no partition on the silent one. What it does depends on the connection:
 *
 * - A consumer gets NOT_LEADER_OR_FOLLOWER for one partition of a Fetch, at most twice. A close
 *   would leave a consumer of two brokers with only the silent one to ask.
 * - A producer's connection is finished between two requests, up to five times and a second
 *   apart.
 * - An idle producer's connection is finished once, after 2.5 s, and on only half of the
 *   survivors, because the producer does not connect again.
 * - A connection to the coordinator of an open transaction is finished once, and again if it
 *   adds partitions during the repeats. The producer then looks for its coordinator, which makes
 *   a survivor the broker that it has used most recently.
 * - A connection that has used acks=0, a share consumer's, and one to a group's coordinator are
 *   left alone. They would lose records, locks or heartbeats.
 *
 * Step 4 lasts from 3 to 30 s after the return. librdkafka then asks for Metadata if it has
 * another connection. Otherwise it keeps port 0 until its next refresh. */
#include "broker/handlers/client_reconnects.h"

#include <stdlib.h>

#include "common/base/assert.h"
#include "proto/gen/api.h"

enum {
    /* A client that has been idle here for longer would ask the silent broker anyway. */
    RECENT_MS = 10000,
    /* Lets the other survivors hide the broker too. A client that learned of the new leaders and kept
     * its old connection would let new records overtake those that wait there. */
    FIRST_DELAY_MS = 300,
    IDLE_DELAY_MS = 2500, /* lets a transaction's coordinator try twice first */
    BUSY_DELAY_MS = 300,  /* to find a moment without a Produce request in flight */
};

/* The reconnect_due_ms of a connection that got a response with a hidden broker, and has not been seen
 * to produce, fetch or serve a group member. The reconnect_round of such a connection is 0. */
#define DUE_ON_RETURN UINT64_MAX

/* Only producers' connections are closed. A consumer that loses its group's coordinator may ask the silent broker
 * for it and miss its heartbeats, and a share consumer would lose its acquired records. */
enum connection_use { USE_OTHER, USE_CONSUME, USE_PRODUCE, USE_TRANSACTIONS };

struct latest_round {
    struct reconnect_round turns;
    uint64_t number; /* 0: there has been none */
    uint64_t began_us;
};

struct client_reconnects {
    struct env *env;
    struct service *service;
    uint64_t rounds_n;
    struct latest_round rounds[AUDIENCES];
    uint64_t *closed_total;
    /* Of the current step. */
    enum reconnect_scope scope;
    size_t budget;
    bool takes_repeats;
};

/* Bindings report "confluent-kafka-python 2.16.2-rdkafka-2.16.0", or librdkafka's version alone. */
static const char *librdkafka_version(const char *software)
{
    const char *version = NULL;
    if (strncmp(software, "confluent-kafka-", strlen("confluent-kafka-")) == 0)
        version = strchr(software, ' ');
    for (const char *at = software; (at = strstr(at, "rdkafka")) != NULL; version = at)
        at += strlen("rdkafka");
    return version != NULL ? version + strspn(version, " -v") : "";
}

bool client_is_librdkafka(const struct caller *caller)
{
    return librdkafka_version(caller->software)[0] != '\0';
}

/* An omission and port 0 both make librdkafka close its connection to the broker and repeat its
 * requests. Versions 2.0 to 2.9 keep an omitted broker, so they always get port 0. Later
 * versions get the omission on a connection that a round has seen produce, fetch or serve a
 * group member. On any other they get port 0, until the broker is omitted for all clients.
 *
 * With port 0, an admin client's calls to all brokers report an error instead of a partial
 * result. An admin client that is derived from a producer's or consumer's handle shares its
 * connections, and can therefore get the omission. */
enum broker_hiding client_hiding(const struct caller *caller)
{
    if (caller->software[0] == '\0') /* as from the CLI and from mirrors */
        return strcmp(caller->client_id, "flotilla") == 0 ? HIDING_OMITS : HIDING_NONE;
    char *rest;
    unsigned long major = strtoul(librdkafka_version(caller->software), &rest, 10);
    if (major < 2 || *rest != '.') return HIDING_NONE;
    if (major == 2 && strtoul(rest + 1, NULL, 10) < 10) return HIDING_CLEARS_PORT;
    /* Only an omission ends the connection to a coordinator. An admin client would take the shorter
     * list for the whole cluster, but none of its connections ever joins a round. */
    return caller->reconnect_round != 0 ? HIDING_OMITS : HIDING_CLEARS_LISTED_PORT;
}

static enum connection_use use_of(const struct caller *caller)
{
    switch (caller->last_api_key) {
    case API_PRODUCE: return USE_PRODUCE;
    case API_ADD_PARTITIONS_TO_TXN: return USE_TRANSACTIONS;
    case API_FETCH:
    case API_SHARE_FETCH:
    case API_SHARE_ACKNOWLEDGE:
    case API_HEARTBEAT:
    case API_CONSUMER_GROUP_HEARTBEAT:
    case API_SHARE_GROUP_HEARTBEAT:
    case API_OFFSET_COMMIT: return USE_CONSUME;
    default: return USE_OTHER;
    }
}

/* The CLI and mirrors name no software, and write only with a producer id. Any other connection has
 * joined a round if it has been seen to consume or to run a transaction. */
bool client_repeats_safely(const struct caller *caller)
{
    if (caller->producer_use != PRODUCER_USE_NONE)
        return caller->producer_use == PRODUCER_USE_IDEMPOTENT;
    return caller->software[0] == '\0' || caller->reconnect_round != 0;
}

static const struct latest_round *round_of(const struct client_reconnects *r,
                                           const struct caller *caller)
{
    bool is_plain = caller->producer_use == PRODUCER_USE_PLAIN;
    return &r->rounds[is_plain ? AUDIENCE_PLAIN_PRODUCERS : AUDIENCE_SAFE_REPEATS];
}

static void join_round(const struct latest_round *round, struct caller *caller)
{
    if (round->number == 0 || caller->reconnect_round == round->number) return;
    uint64_t due_ms = caller->opened_us / 1000 + RECONNECT_PAUSE_MS;
    if (caller->opened_us <= round->began_us)
        due_ms = round->began_us / 1000 + FIRST_DELAY_MS +
                 RECONNECT_PAUSE_MS * round->turns.rank / round->turns.survivors_n;
    else if (caller->reconnect_due_ms == DUE_ON_RETURN)
        due_ms = 0;
    caller->reconnects = 0;
    caller->reconnect_round = round->number;
    caller->reconnect_due_ms = due_ms;
}

static bool is_due(const struct client_reconnects *r, const struct connection *c)
{
    const struct caller *caller = connection_user(c);
    uint64_t now_ms = env_now_ms(r->env), due_ms = caller->reconnect_due_ms;
    uint64_t active_ms = connection_active_us(c) / 1000;
    const struct latest_round *round = round_of(r, caller);
    if (caller->reconnect_round != round->number || due_ms == 0 || now_ms < due_ms) return false;
    bool is_repeat = caller->opened_us > round->began_us;
    bool takes_repeat = r->takes_repeats && now_ms < round->began_us / 1000 + RECONNECT_REPEATS_MS;
    if (is_repeat && !takes_repeat) return false;
    if (use_of(caller) == USE_TRANSACTIONS) return now_ms < active_ms + RECENT_MS;
    if (connection_requests(c) > 0) return now_ms >= due_ms + BUSY_DELAY_MS;
    if (now_ms < active_ms + RECONNECT_PAUSE_MS) return true;
    /* A producer that waits for the silent broker's response does not connect again. Half of the
     * survivors therefore keep its connections, so that it has one to ask. */
    return now_ms >= due_ms + IDLE_DELAY_MS && now_ms < active_ms + RECENT_MS &&
           round->turns.rank < round->turns.survivors_n / 2;
}

/* The CLI and mirrors, which name no software, ask by themselves. */
static bool can_be_told(const struct caller *caller)
{
    return caller->software[0] != '\0' && client_hiding(caller) != HIDING_NONE;
}

bool client_may_have_left(const struct caller *caller)
{
    return client_hiding(caller) != HIDING_NONE && !caller->has_used_acks_0;
}

static void finish(struct client_reconnects *r, struct connection *c)
{
    struct caller *caller = connection_user(c);
    connection_finish(c);
    caller->reconnect_due_ms = 0;
    r->budget--;
    ++*r->closed_total;
}

static bool covers_producer(enum reconnect_scope scope, const struct caller *caller)
{
    return scope == RECONNECT_ALL ||
           (scope == RECONNECT_SAFE_REPEATS && client_repeats_safely(caller));
}

static void visit_connection(void *arg, struct connection *c)
{
    struct client_reconnects *r = arg;
    struct caller *caller = connection_user(c);
    enum connection_use use = use_of(caller);
    if (caller->has_used_acks_0) return; /* its client would not repeat a discarded request */
    if (!can_be_told(caller)) return;
    if (use != USE_OTHER) join_round(round_of(r, caller), caller);
    if (r->budget == 0) return;
    if (r->scope == RECONNECT_ADMINS) {
        if (caller->reconnect_due_ms == DUE_ON_RETURN && connection_requests(c) == 0 &&
            env_now_ms(r->env) >= connection_active_us(c) / 1000 + BUSY_DELAY_MS)
            finish(r, c);
    } else if (use == USE_PRODUCE || use == USE_TRANSACTIONS) {
        if (covers_producer(r->scope, caller) && is_due(r, c)) finish(r, c);
    }
}

static void visit_listener(void *arg, struct listener *l)
{
    if (!listener_is_internal(l)) listener_each(l, visit_connection, arg);
}

void client_reconnects_step(struct client_reconnects *r, enum reconnect_scope scope)
{
    ASSERT(r->rounds_n > 0);
    r->scope = scope;
    r->budget = RECONNECTS_PER_STEP;
    r->takes_repeats = false; /* most repeats are needless, so first attempts go before them */
    service_each_listener(r->service, visit_listener, r);
    r->takes_repeats = true;
    service_each_listener(r->service, visit_listener, r);
}

bool client_reconnects_claim_fetch(struct client_reconnects *r, struct caller *caller)
{
    uint64_t now_ms = env_now_ms(r->env);
    const struct latest_round *round = round_of(r, caller);
    if (caller->opened_us > round->began_us || !can_be_told(caller)) return false;
    join_round(round, caller);
    if (caller->reconnect_due_ms == 0 || now_ms < caller->reconnect_due_ms) return false;
    caller->reconnect_due_ms =
        ++caller->reconnects < FETCH_ERRORS_MAX ? now_ms + 2 * RECONNECT_PAUSE_MS : 0;
    return true;
}

void client_reconnects_begin(struct client_reconnects *r, const struct reconnect_round *round)
{
    r->rounds[round->audience] = (struct latest_round){ .turns = *round,
                                                        .number = ++r->rounds_n,
                                                        .began_us = env_now_us(r->env) };
}

void client_reconnects_note_told(struct client_reconnects *r, struct caller *caller)
{
    bool may_be_admin = caller->reconnect_round == 0;
    if (!may_be_admin) caller->reconnect_round = round_of(r, caller)->number;
    caller->reconnect_due_ms = may_be_admin ? DUE_ON_RETURN : 0;
}

struct client_reconnects *client_reconnects_new(struct env *env, struct service *service,
                                                struct metrics *metrics)
{
    struct client_reconnects *r = calloc(1, sizeof *r);
    ASSERT(r != NULL);
    r->env = env;
    r->service = service;
    r->closed_total = metric_counter(
        metrics_counters(metrics, "client_reconnects_total",
                         "Client connections that this broker closed so that the clients stop "
                         "waiting for a silent broker.",
                         NULL, 0),
        NULL);
    return r;
}

void client_reconnects_free(struct client_reconnects *r)
{
    free(r);
}
