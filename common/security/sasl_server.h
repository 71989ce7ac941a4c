/* The server's side of one SASL login, whatever carries its messages.
 *
 * The owner passes in one client message at a time, and gets one callback for each, never from
 * inside the call. After any result but SASL_CONTINUE it frees the server. Used only on the event
 * loop; the authenticator outlives it. */
#ifndef FLOTILLA_SECURITY_SASL_SERVER_H
#define FLOTILLA_SECURITY_SASL_SERVER_H

#include "common/security/authenticator.h"

enum sasl_result {
    SASL_CONTINUE,
    SASL_SUCCESS,
    SASL_FAILURE,
    SASL_UNAVAILABLE, /* this process cannot decide now, so the client should try again */
};

struct sasl_step {
    enum sasl_result result;
    struct slice reply; /* for the client, with SASL_CONTINUE and SASL_SUCCESS */
    /* Proved only with SASL_SUCCESS. Otherwise the name that was claimed, or anonymous. */
    struct principal principal;
    int64_t lifetime_ms; /* of the credential; 0 = unlimited */
    uint32_t key_stamp;  /* of a token; see authenticator_has_signing_key */
    const char *reason;  /* of a failure: static, for the operator and never for the client */
};

struct sasl_server;

struct sasl_server *sasl_server_new(struct authenticator *a, enum auth_method method,
                                    const struct env_ip *ip,
                                    void (*on_step)(void *arg, const struct sasl_step *step),
                                    void *arg);
/* For a login that occupies a scarce connection. `may_delay` gets `arg`, and is asked before each
 * delay. If it refuses, a penalized login is SASL_UNAVAILABLE, and a failure is reported at once. */
void sasl_server_limit_delays(struct sasl_server *s, bool (*may_delay)(void *arg));
/* The login is the console's, which also accepts ID tokens. */
void sasl_server_allow_console_tokens(struct sasl_server *s);
/* `message` must stay valid until the callback. */
void sasl_server_receive(struct sasl_server *s, struct slice message);
/* For AUTH_PLAIN, in place of a message. It copies both texts. */
void sasl_server_check_password(struct sasl_server *s, struct slice user, struct slice password);
/* Cancels a pending callback and wipes all secrets. It may be called from the callback, whose `step`
 * it invalidates. Accepts NULL. */
void sasl_server_free(struct sasl_server *s);

#endif
