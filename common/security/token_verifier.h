/* The interface through which OAUTHBEARER checks a bearer token. common/oauth implements it.
 *
 * A verifier is owned by the gate of a service and used only on the event loop. */
#ifndef FLOTILLA_SECURITY_TOKEN_VERIFIER_H
#define FLOTILLA_SECURITY_TOKEN_VERIFIER_H

#include "common/base/buf.h"
#include "common/security/principal.h"

enum token_verdict {
    TOKEN_VALID,
    TOKEN_INVALID,
    TOKEN_KEY_PENDING, /* its signing key may be about to arrive, so ask again soon */
};

struct token_claims {
    struct principal principal;
    int64_t lifetime_ms; /* from now on; positive */
    const char *reason;  /* why the token is not valid; static, and quotes nothing from it */
    struct buf *groups;  /* see group_list.h; the caller's. NULL unless a valid token has groups. */
    const char *console_only; /* why a valid token logs in only to the console; static, or NULL */
    uint32_t key_stamp;       /* identifies the key that has signed a valid token */
};

struct token_verifier {
    enum token_verdict (*verify)(struct token_verifier *v, struct slice token,
                                 struct token_claims *out);
    /* Loads the signing keys again. */
    void (*refresh)(struct token_verifier *v);
    /* Calls back when no job runs, never from inside. */
    void (*close)(struct token_verifier *v, void (*on_closed)(void *arg), void *arg);
    void (*free)(struct token_verifier *v);
    /* Whether the key of token_claims.key_stamp is still in the set. */
    bool (*has_key)(const struct token_verifier *v, uint32_t key_stamp);
    /* Set by the owner, and called after each load of the keys. May be NULL. */
    void (*on_keys_loaded)(void *arg);
    void *on_keys_loaded_arg;
};

#endif
