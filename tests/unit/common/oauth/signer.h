/* An identity provider for tests: it has one ES256 key, and signs any header and claims with it. */
#ifndef FLOTILLA_TESTS_UNIT_COMMON_OAUTH_SIGNER_H
#define FLOTILLA_TESTS_UNIT_COMMON_OAUTH_SIGNER_H

#include <cjose/cjose.h>
#include <jansson.h>
#include <stdio.h>

#include "common/base/assert.h"
#include "common/oauth/jwt.h"

/* The example key of RFC 7515, appendix A.3. */
#define SIGNER_POINT                                                                               \
    "\"kty\":\"EC\",\"crv\":\"P-256\",\"x\":\"f83OJ3D2xF1Bg8vub9tLe1gHMzV76e8Tus9uPHvRVEU\","      \
    "\"y\":\"x_FEzRu9m36HLN_tue659LNpXW6pCyStikYjKIWI5a0\""
#define SIGNER_JWKS(id) "{\"keys\":[{\"kid\":\"" id "\"," SIGNER_POINT "}]}"

static const struct jwt_policy SIGNER_POLICY = { "issuer", "kafka", "sub",
                                                 .allows_missing_audience = false };

/* The caller frees the token. */
static inline char *sign_with(const char *key, const char *header, struct slice claims)
{
    cjose_jwk_t *jwk = cjose_jwk_import(key, strlen(key), NULL);
    json_t *json = json_loads(header, 0, NULL);
    cjose_jws_t *jws = cjose_jws_sign(jwk, (cjose_header_t *)json, claims.at, claims.n, NULL);
    const char *compact = NULL;
    bool is_exported = jws != NULL && cjose_jws_export(jws, &compact, NULL);
    ASSERT(is_exported);
    char *token = strdup(compact);
    cjose_jws_release(jws);
    json_decref(json);
    cjose_jwk_release(jwk);
    return token;
}

static inline char *sign(const char *header, struct slice claims)
{
    return sign_with("{" SIGNER_POINT ",\"d\":\"jpsQnnGQmL-YBIffH1136cspYG6-0iY7X1fCE9-E9LI\"}",
                     header, claims);
}

#endif
