/* Verifies JSON Web Tokens (RFC 7519) against a JSON Web Key Set (RFC 7517).
 *
 * Only RSA and ECDSA signatures are accepted, and only with keys of the set: a token cannot name or carry its
 * own key. The functions have no effects, and a key set never changes. */
#ifndef FLOTILLA_OAUTH_JWT_H
#define FLOTILLA_OAUTH_JWT_H

#include "common/security/token_verifier.h"

enum { JWKS_BYTES_MAX = 1 << 20, JWKS_KEYS_MAX = 100 };

struct jwks;

/* Skips keys that are unsuitable for signatures that we accept. Fails if none is left. */
enum status jwks_parse(struct slice json, struct jwks **out, struct err *err);
size_t jwks_count(const struct jwks *keys);
uint32_t jwks_stamp(const struct jwks *keys, size_t i);
bool jwks_has_key(const struct jwks *keys, uint32_t key_stamp);
/* Accepts NULL. */
void jwks_free(struct jwks *keys);

struct jwt_policy {
    const char *issuer;
    const char *audience; /* separated by commas; a token must name one of them */
    const char *principal_claim;
    bool allows_missing_audience;
    const char *groups_claim;     /* NULL or empty: tokens carry no groups */
    const char *groups_separator; /* NULL or empty: a string is one group */
    const char *console_audience; /* of tokens that only the console accepts; may be NULL */
};

/* Returns TOKEN_KEY_PENDING if the token names a key that is not in `keys`, which may be NULL. */
enum token_verdict jwt_verify(struct slice token, const struct jwks *keys,
                              const struct jwt_policy *policy, int64_t wall_ms,
                              struct token_claims *out);

#endif
