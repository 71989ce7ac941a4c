/* The token verifier of OAUTHBEARER: it keeps the identity provider's key set up to date, and checks
 * tokens against it.
 *
 * A job reads or downloads the key set. */
#ifndef FLOTILLA_OAUTH_OAUTH_H
#define FLOTILLA_OAUTH_OAUTH_H

#include "common/base/metrics.h"
#include "common/oauth/jwt.h"

/* The texts outlive the verifier, except for data_directory. */
struct oauth_opts {
    struct env *env;
    struct metrics *metrics;
    const char *jwks;    /* a path or an HTTPS URL */
    const char *jwks_ca; /* empty = the system's CAs */
    struct jwt_policy policy;
    const char *data_directory; /* keeps the last good download */
    /* Whether the cluster has put a key of the set in force. May be NULL. */
    bool (*is_key_in_force)(const void *owner, uint32_t key_stamp);
    void (*on_loaded)(void *owner); /* after each later load of the set; may be NULL */
    void *owner;
};

/* For start-up. A file must hold a valid key set. A URL may be unreachable. */
enum status oauth_open(const struct oauth_opts *opts, struct token_verifier **out, struct err *err);
/* For later logins. The texts stay valid until the next call. */
void oauth_set_policy(struct token_verifier *v, const struct jwt_policy *policy);
/* NULL until a set has loaded. Valid until the next load. */
const struct jwks *oauth_keys(const struct token_verifier *v);
/* Blocking. Reads the files that a verifier would, and downloads nothing. */
enum status oauth_check(struct env *env, const char *jwks, const char *jwks_ca, struct err *err);

#endif
