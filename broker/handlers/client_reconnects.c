/* 1. In a round, each connection that is older than the round becomes due. The survivors take turns,
 *    because a client needs a connection to one of them for its Metadata request.
 * 2. A producer's due connection is finished (connection_finish), which leaves a ticket for it. A
 *    consumer's stays open, and its next Fetch gets an error instead.
 * 3. The client may have asked the silent broker. A new connection that takes the ticket therefore
 *    becomes due after a pause, up to RECONNECTS_MAX times.
 *
 * Metadata hides the broker only from the connections of a round. An admin client would take the
 * shorter list for the whole cluster, and no error would tell it of the broker's return.
 *
 * A Metadata request on a connection ends this for it. Clients with one address, user and client id
 * share their tickets, so the limit holds for them together. */
#include "broker/handlers/client_reconnects.h"

#include <stdio.h>
#include <stdlib.h>

#include "common/base/assert.h"
#include "common/base/hash_table.h"
#include "proto/gen/api.h"

enum {
    /* A client that has been idle here for longer would ask the silent broker anyway. */
    RECENT_MS = 10000,
    /* Lets the other survivors hide the broker too. A client that learned of the new leaders and kept
     * its old connection would let new records overtake those that wait there. */
    FIRST_DELAY_MS = 300,
    IDLE_DELAY_MS = 2500, /* lets a transaction's coordinator try twice first */
    BUSY_DELAY_MS = 300,  /* to find a moment without a Produce request in flight */
    TICKET_MS = 10000,
    KEY_SIZE = 640,
};

/* Other connections stay open. A consumer that loses its group's coordinator may ask the silent broker
 * for it and miss its heartbeats, and a share consumer would lose its acquired records. */
enum connection_use { USE_OTHER, USE_PRODUCE, USE_TRANSACTIONS };

struct tickets {
    char key[KEY_SIZE];
    uint32_t n[RECONNECTS_MAX]; /* by the number of reconnections so far */
    uint64_t until_ms;
    UT_hash_handle hh;
};

struct client_reconnects {
    struct env *env;
    struct service *service;
    uint64_t round_number, began_us;
    struct reconnect_round round;
    struct tickets *tickets; /* at most one for each connection that this round has closed */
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

static enum broker_hiding client_hiding(const struct caller *caller)
{
    if (caller->software[0] == '\0') /* as from the CLI and from mirrors */
        return strcmp(caller->client_id, "flotilla") == 0 ? HIDING_OMITS : HIDING_NONE;
    char *rest;
    unsigned long major = strtoul(librdkafka_version(caller->software), &rest, 10);
    if (major < 2 || *rest != '.') return HIDING_NONE;
    return major > 2 || strtoul(rest + 1, NULL, 10) >= 10 ? HIDING_OMITS : HIDING_CLEARS_PORT;
}

static bool is_unused(const struct caller *caller)
{
    return caller->last_api_key == API_API_VERSIONS ||
           caller->last_api_key == API_SASL_AUTHENTICATE;
}

/* Only the connection to a transaction's coordinator is made again without a request to send. */
static enum connection_use use_of(const struct caller *caller)
{
    int16_t key = caller->last_api_key;
    if (key == API_PRODUCE) return USE_PRODUCE;
    return key == API_ADD_PARTITIONS_TO_TXN || is_unused(caller) ? USE_TRANSACTIONS : USE_OTHER;
}

/* ---- tickets ---- */

static struct tickets *tickets_find(const struct client_reconnects *r, const struct caller *caller,
                                    enum connection_use use, char key[KEY_SIZE])
{
    struct tickets *t;
    int host_n = (int)(strrchr(caller->address, ':') - caller->address);
    snprintf(key, KEY_SIZE, "%d %.*s %s %s", use, host_n, caller->address,
             principal_text(&caller->principal), caller->client_id);
    HASH_FIND_STR(r->tickets, key, t);
    return t;
}

static void ticket_leave(struct client_reconnects *r, const struct caller *caller)
{
    char key[KEY_SIZE];
    struct tickets *t = tickets_find(r, caller, use_of(caller), key);
    if (t == NULL) {
        t = calloc(1, sizeof *t);
        ASSERT(t != NULL);
        memcpy(t->key, key, strlen(key));
        HASH_ADD_STR(r->tickets, key, t);
    }
    t->n[caller->reconnects]++;
    t->until_ms = env_now_ms(r->env) + TICKET_MS;
}

/* Returns the client's reconnections so far, or 0 if it has no ticket. */
static uint8_t ticket_take(struct client_reconnects *r, const struct caller *caller)
{
    char key[KEY_SIZE];
    struct tickets *t = tickets_find(r, caller, use_of(caller), key);
    for (uint8_t i = 1; t != NULL && i < RECONNECTS_MAX && caller->opened_us / 1000 < t->until_ms;
         i++) {
        if (t->n[i] == 0) continue;
        t->n[i]--;
        return i;
    }
    return 0;
}

static bool has_reconnected(const struct client_reconnects *r, const struct caller *caller)
{
    char key[KEY_SIZE];
    return r->tickets != NULL && caller->opened_us > r->began_us &&
           (tickets_find(r, caller, USE_PRODUCE, key) != NULL ||
            tickets_find(r, caller, USE_TRANSACTIONS, key) != NULL);
}

static void tickets_clear(struct client_reconnects *r)
{
    struct tickets *t, *next;
    HASH_ITER(hh, r->tickets, t, next)
    {
        HASH_DEL(r->tickets, t);
        free(t);
    }
}

/* ---- rounds ---- */

/* A new connection joins only when it is due, because its first requests do not show its use. */
static void join_round(struct client_reconnects *r, struct caller *caller)
{
    uint64_t due_ms = caller->opened_us / 1000 + RECONNECT_PAUSE_MS;
    if (caller->opened_us <= r->began_us) {
        caller->reconnects = 0;
        due_ms = r->began_us / 1000 + FIRST_DELAY_MS +
                 RECONNECT_PAUSE_MS * r->round.rank / r->round.survivors_n;
    } else if (env_now_ms(r->env) < due_ms) {
        return;
    } else if ((caller->reconnects = ticket_take(r, caller)) == 0) {
        due_ms = 0;
    }
    caller->reconnect_round = r->round_number;
    caller->reconnect_due_ms = due_ms;
}

static bool is_due(const struct client_reconnects *r, const struct connection *c)
{
    const struct caller *caller = connection_user(c);
    uint64_t now_ms = env_now_ms(r->env), due_ms = caller->reconnect_due_ms;
    uint64_t active_ms = connection_active_us(c) / 1000;
    if (caller->reconnect_round != r->round_number || due_ms == 0 || now_ms < due_ms) return false;
    if (caller->reconnects > 0 && !r->takes_repeats) return false;
    if (use_of(caller) == USE_TRANSACTIONS)
        return caller->reconnects > 0 || (caller->last_api_key == API_ADD_PARTITIONS_TO_TXN &&
                                          now_ms < active_ms + RECENT_MS);
    if (connection_requests(c) > 0) return now_ms >= due_ms + BUSY_DELAY_MS;
    if (now_ms < active_ms + RECONNECT_PAUSE_MS) return true;
    /* A producer that waits for the silent broker's response does not connect again. Half of the
     * survivors therefore keep its connections, so that it has one to ask. */
    return now_ms >= due_ms + IDLE_DELAY_MS && now_ms < active_ms + RECENT_MS &&
           r->round.rank < r->round.survivors_n / 2;
}

/* The CLI and mirrors, which name no software, ask by themselves. */
static bool can_be_told(const struct caller *caller)
{
    return caller->software[0] != '\0' && client_hiding(caller) != HIDING_NONE;
}

enum broker_hiding client_reconnects_hiding(const struct client_reconnects *r,
                                            const struct caller *caller)
{
    bool is_in_round = caller->reconnect_round != 0 || has_reconnected(r, caller);
    return is_in_round || caller->software[0] == '\0' ? client_hiding(caller) : HIDING_NONE;
}

bool client_may_have_left(const struct caller *caller)
{
    return client_hiding(caller) != HIDING_NONE && !caller->has_used_acks_0;
}

static void visit_connection(void *arg, struct connection *c)
{
    struct client_reconnects *r = arg;
    struct caller *caller = connection_user(c);
    bool is_fetching = caller->last_api_key == API_FETCH;
    if (!is_fetching && (use_of(caller) == USE_OTHER || r->scope == RECONNECT_CONSUMERS)) return;
    if (caller->has_used_acks_0) return; /* its client would not repeat a discarded request */
    if (!can_be_told(caller) || (is_unused(caller) && !has_reconnected(r, caller))) return;
    if (caller->reconnect_round != r->round_number) join_round(r, caller);
    if (is_fetching || r->budget == 0 || !is_due(r, c)) return;
    ASSERT(caller->reconnects < RECONNECTS_MAX);
    connection_finish(c);
    caller->reconnect_due_ms = 0;
    if (++caller->reconnects < RECONNECTS_MAX) ticket_leave(r, caller);
    r->budget--;
    ++*r->closed_total;
}

static void visit_listener(void *arg, struct listener *l)
{
    if (!listener_is_internal(l)) listener_each(l, visit_connection, arg);
}

void client_reconnects_step(struct client_reconnects *r, enum reconnect_scope scope)
{
    ASSERT(r->round_number > 0);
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
    if (caller->opened_us > r->began_us || !can_be_told(caller)) return false;
    if (caller->reconnect_round != r->round_number) join_round(r, caller);
    if (caller->reconnect_due_ms == 0 || now_ms < caller->reconnect_due_ms) return false;
    caller->reconnect_due_ms =
        ++caller->reconnects < FETCH_ERRORS_MAX ? now_ms + 2 * RECONNECT_PAUSE_MS : 0;
    return true;
}

void client_reconnects_begin(struct client_reconnects *r, const struct reconnect_round *round)
{
    tickets_clear(r);
    r->round = *round;
    r->round_number++;
    r->began_us = env_now_us(r->env);
}

void client_reconnects_note_told(struct client_reconnects *r, struct caller *caller)
{
    caller->reconnect_round = r->round_number;
    caller->reconnect_due_ms = 0;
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
    tickets_clear(r);
    free(r);
}
