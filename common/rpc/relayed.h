/* Serves a request that a controller makes for a user of the web console (control API Relay), or
 * that a broker makes for a client of the HTTP API.
 *
 * The request goes to its ordinary handler, with the user's principal and address, so the same ACL
 * checks and quotas apply as on a connection of that user. The response comes back to a callback.
 * There is no connection to mute, so a response over a quota is held back instead.
 *
 * Used only on the event loop. The struct is embedded in its starter's, and stays in place until
 * the callback. */
#ifndef FLOTILLA_RPC_RELAYED_H
#define FLOTILLA_RPC_RELAYED_H

#include "common/rpc/authorize.h"
#include "common/rpc/service.h"
#include "proto/gen/relay.h"

/* The longest hold. It is shorter than the timeouts of the console's requests. The debt remains, and
 * delays the next request. */
enum { RELAYED_HOLD_US_MAX = 1000000 };

struct relayed {
    struct env *env;
    struct service *service;
    enum listener_kind kind;
    const char *listener;  /* whose addresses a response names; outlives the request */
    const char *client_id; /* static; NULL means the console's */
    /* The gateway has admitted the request. Only a Fetch, which changes
     * nothing, fails with STATUS_BUSY while the user owes more than the longest hold. */
    bool is_from_gateway;
    /* Runs exactly once, never from inside relayed_start. With STATUS_OK, `body` is the response
     * without its header, and is borrowed. Otherwise `text` says what failed. */
    void (*cb)(struct relayed *r, enum status result, struct piece body, const char *text);
    /* private */
    struct caller caller;
    struct forwarded_client client;
    struct reply_slot slot;
    int16_t api_key, api_version;
    enum status result;
    const char *text;
    struct message response;
    struct env_timer throttle;
    struct env_deferred finished;
    bool is_finished, is_abandoned;
};

/* Puts the user and its groups into `q`, which borrows them until the caller returns to the loop. */
void relayed_set_user(struct relay_request *q, const struct service *s,
                      const struct principal *user);

/* Copies what it needs of `q`. */
void relayed_start(struct relayed *r, const struct relay_request *q);
/* Tells the handler that its caller has gone, so that it stops waiting. The callback still runs. */
void relayed_abandon(struct relayed *r);

/* Whether the gateway holds back the response to its call itself, by its throttle_time_ms. */
bool relayed_gateway_holds(int16_t api_key);

/* Records that a request was rejected because `deny_principals` lists its user. */
void relayed_audit_lockout(struct service *s, const struct relay_request *q);

/* Responds to a Relay request. The arguments are those of the callback above. */
void relayed_respond(struct request *take_r, enum status result, struct piece body,
                     const char *text);
/* The rejection of a Relay request, for the API tables. */
void refuse_relay(struct request *take_r, enum status why, const char *text);

#endif
