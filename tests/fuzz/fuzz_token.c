/* links: oauth */
/* runs: 500 */
/* Tokens and key sets of OAUTHBEARER.
 *
 * The input is taken as a token, which must never be valid, and as a key set. It is also signed, so
 * that the fuzzer reaches the checks of the claims. */
#include "tests/unit/common/oauth/signer.h"

enum { NOW_MS = 1000 * 1000 };

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    static struct jwks *keys;
    struct slice input = slice_of(data, size);
    struct token_claims claims;
    struct jwks *parsed;
    struct err err;
    if (size == 0) return 0;
    if (keys == NULL)
        ASSERT(jwks_parse(slice_of_text(SIGNER_JWKS("one")), &keys, &err) == STATUS_OK);
    ASSERT(jwt_verify(input, keys, &SIGNER_POLICY, NOW_MS, &claims) != TOKEN_VALID);
    char *token = sign("{\"alg\":\"ES256\"}", input);
    if (jwt_verify(slice_of_text(token), keys, &SIGNER_POLICY, NOW_MS, &claims) == TOKEN_VALID)
        ASSERT(claims.lifetime_ms > 0 && claims.principal.kind == PRINCIPAL_USER);
    if (jwks_parse(input, &parsed, &err) == STATUS_OK)
        ASSERT(jwt_verify(slice_of_text(token), parsed, &SIGNER_POLICY, NOW_MS, &claims) !=
               TOKEN_VALID);
    jwks_free(parsed);
    free(token);
    return 0;
}
