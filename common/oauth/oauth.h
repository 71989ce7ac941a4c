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
};

/* For start-up. A file must hold a valid key set. A URL may be unreachable. */
enum status oauth_open(const struct oauth_opts *opts, struct token_verifier **out, struct err *err);
/* Blocking. Reads the files that a verifier would, and downloads nothing. */
enum status oauth_check(struct env *env, const char *jwks, const char *jwks_ca, struct err *err);

#endif
