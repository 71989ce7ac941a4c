/* The client's message of SASL OAUTHBEARER (RFC 7628). The token comes from an OAuth provider or from
 * the user, or is a URL that is signed for MSK's IAM login.
 *
 * Shared by the connections of one client, which it outlives. Used only on the event loop. */
#ifndef FLOTILLA_CLOUD_TOKEN_LOGIN_H
#define FLOTILLA_CLOUD_TOKEN_LOGIN_H

#include "common/cloud/credential_cache.h"
#include "common/cloud/token_settings.h"

enum { LIMIT_TOKEN_SETTING_BYTES = 2048, LIMIT_TOKEN_CA_BYTES = 256 << 10 };

struct token_login_opts {
    struct slice mechanism, client_id, client_secret;
    struct token_settings settings;
    bool allows_cleartext; /* the token endpoint may be http:// beyond loopback */
};

/* Returns NULL, or what is wrong. A mechanism without tokens must have no token settings. */
const char *token_login_problem(const struct token_login_opts *opts);

struct token_login;

/* Copies the options. Returns NULL if they are invalid, or if this process lacks the identity. */
struct token_login *token_login_new(struct env *env, const struct token_login_opts *opts,
                                    struct err *err);

/* Supplies a token that the user has obtained. It may block, so only the CLI has one. */
struct token_source {
    /* The token for the server at `host`, valid until the next call. NULL is a final failure. */
    const char *(*get)(struct token_source *source, const char *host, struct err *err);
};

/* `source` outlives the login. */
struct token_login *token_login_of_source(struct env *env, struct token_source *source);
/* Accepts NULL. */
void token_login_free(struct token_login *t);
/* NULL for a token_source. */
struct credential_cache *token_login_cache(const struct token_login *t);
const char *token_login_mechanism(const struct token_login *t);

struct token_message {
    const char *text; /* NULL after a failure */
    const char *token;
    uint64_t generation; /* of its credential */
    bool is_retriable;   /* the failure may pass by itself */
};

/* Call token_login_message from the callback. With a token_source, it comes from inside this call. */
void token_login_wait(struct token_login *t, struct credential_waiter *w);
/* The message for the broker at `host`, allocated from an arena without a limit. */
struct token_message token_login_message(const struct token_login *t, const char *host,
                                         struct arena *arena, struct err *err);
/* Call it when a broker has refused the message. `out` gets the broker's words without secrets.
 * Returns whether another login may succeed. */
bool token_login_note_refusal(struct token_login *t, struct token_message sent, struct slice said,
                              struct err *out);
void token_login_note_success(struct token_login *t);

#endif
