/* links: sim */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include "common/oauth/oauth.h"
#include "tests/sim/env/env_sim.h"
#include "tests/unit/common/oauth/signer.h"

#define HEADER "{\"alg\":\"ES256\",\"kid\":\"one\"}"
#define CLAIMS(more) "{\"iss\":\"issuer\",\"aud\":\"kafka\",\"sub\":\"alice\"" more "}"
#define LASTING CLAIMS(",\"exp\":1e12")

enum { NOW_MS = 1000 * 1000 };

static struct token_claims judge(char *take_token)
{
    struct token_claims claims;
    struct jwks *keys;
    struct err err;
    assert_int_equal(jwks_parse(slice_of_text(SIGNER_JWKS("one")), &keys, &err), STATUS_OK);
    enum token_verdict verdict =
        jwt_verify(slice_of_text(take_token), keys, &SIGNER_POLICY, NOW_MS, &claims);
    assert_int_equal(verdict == TOKEN_VALID, claims.reason == NULL);
    jwks_free(keys);
    free(take_token);
    return claims;
}

static struct token_claims judge_claims(const char *claims)
{
    return judge(sign(HEADER, slice_of_text(claims)));
}

static void assert_reason(struct token_claims claims, const char *part)
{
    assert_non_null(claims.reason);
    if (strstr(claims.reason, part) == NULL) fail_msg("'%s' lacks '%s'", claims.reason, part);
}

static void valid_token_yields_its_user_and_lifetime(void **state)
{
    struct token_claims claims = judge_claims(CLAIMS(",\"exp\":1060"));
    assert_string_equal(principal_text(&claims.principal), "User:alice");
    assert_int_equal(claims.lifetime_ms, 60000);
    assert_null(judge(sign("{\"alg\":\"ES256\"}", slice_of_text(LASTING))).reason);
    assert_null(
        judge_claims("{\"iss\":\"issuer\",\"aud\":[1,\"x\",\"kafka\"],\"sub\":\"a\",\"exp\":1e300}")
            .reason);
}

static void validity_allows_thirty_seconds_of_skew(void **state)
{
    assert_int_equal(judge_claims(CLAIMS(",\"exp\":971")).lifetime_ms, 1000);
    assert_reason(judge_claims(CLAIMS(",\"exp\":970")), "expired");
    assert_null(judge_claims(CLAIMS(",\"exp\":2000,\"nbf\":1030")).reason);
    assert_reason(judge_claims(CLAIMS(",\"exp\":2000,\"nbf\":1031")), "not valid yet");
    assert_reason(judge_claims(CLAIMS(",\"exp\":2000,\"nbf\":\"0\"")), "not valid yet");
    assert_reason(judge_claims(CLAIMS("")), "no expiry");
    assert_reason(judge_claims(CLAIMS(",\"exp\":\"2000\"")), "no expiry");
}

static void wrong_missing_or_ambiguous_claims_are_rejected(void **state)
{
    static const char *const bad[] = {
        "{\"iss\":\"issuer2\",\"aud\":\"kafka\",\"sub\":\"a\",\"exp\":2000}",
        "{\"aud\":\"kafka\",\"sub\":\"a\",\"exp\":2000}",
        "{\"iss\":\"issuer\",\"aud\":[\"kafka2\"],\"sub\":\"a\",\"exp\":2000}",
        "{\"iss\":\"issuer\",\"sub\":\"a\",\"exp\":2000}",
        "{\"iss\":\"issuer\",\"aud\":\"kafka\",\"sub\":7,\"exp\":2000}",
        "{\"iss\":\"issuer\",\"aud\":\"kafka\",\"sub\":\"root\\u0000x\",\"exp\":2000}",
        "{\"iss\":\"issuer\",\"aud\":\"kafka\",\"sub\":\"a\",\"sub\":\"root\",\"exp\":2000}",
        "[]",
    };
    for (size_t i = 0; i < sizeof bad / sizeof *bad; i++)
        assert_non_null(judge_claims(bad[i]).reason);
}

static void unsigned_hmac_critical_and_altered_tokens_are_rejected(void **state)
{
    struct slice claims = slice_of_text(LASTING);
    assert_reason(judge(strdup("eyJhbGciOiJub25lIn0.e30.")), "not a signed");
    assert_reason(judge(strdup("eyJhbGciOiJub25lIn0.e30.AAAA")), "RS256 or ES256");
    assert_reason(
        judge(sign_with("{\"kty\":\"oct\",\"k\":\"f83OJ3D2xF1Bg8vub9tLe1gHMzV76e8Tus9uPHvRVEU\"}",
                        "{\"alg\":\"HS256\",\"kid\":\"one\"}", claims)),
        "RS256 or ES256");
    assert_reason(judge(sign("{\"alg\":\"ES256\",\"crit\":[\"b64\"]}", claims)), "critical");
    char *token = sign(HEADER, claims);
    char *in_claims = strchr(token, '.') + 10;
    *in_claims = *in_claims == 'A' ? 'B' : 'A';
    assert_reason(judge(token), "signature");
    token = sign(HEADER, claims);
    memset(strrchr(token, '.') + 1, 'A', 86); /* r = s = 0 */
    assert_reason(judge(token), "signature");
}

static void key_set_without_a_usable_signing_key_is_refused(void **state)
{
    static const char *const bad[] = {
        "",
        "{\"keys\":[]}",
        "{\"keys\":[{\"kty\":\"oct\",\"k\":\"c2VjcmV0\"}]}",
        "{\"keys\":[{\"kty\":\"RSA\",\"n\":\"AQAB\",\"e\":\"AQAB\"}]}",
        ("{\"keys\":[{\"use\":\"enc\"," SIGNER_POINT "}]}"),
        "{\"keys\":[{\"kty\":\"EC\",\"crv\":\"P-256\",\"x\":\"AA\",\"y\":\"AA\"}]}",
    };
    struct jwks *keys;
    struct err err;
    for (size_t i = 0; i < sizeof bad / sizeof *bad; i++)
        assert_int_equal(jwks_parse(slice_of_text(bad[i]), &keys, &err), STATUS_INVALID);
}

static void write_key_set(struct env *env, const char *text)
{
    struct env_file *file;
    assert_int_equal(env_file_open(env, "jwks", ENV_OPEN_WRITE | ENV_OPEN_CREATE_OR_OPEN, &file),
                     STATUS_OK);
    assert_int_equal(env_file_truncate(file, 0), STATUS_OK);
    assert_int_equal(env_file_write(file, text, strlen(text), 0), STATUS_OK);
    env_file_close(file);
}

/* The verdict once a refresh that the token may have caused is over. */
static enum token_verdict settle(struct sim *sim, struct token_verifier *v, const char *key_id)
{
    char header[64];
    struct token_claims claims;
    snprintf(header, sizeof header, "{\"alg\":\"ES256\",\"kid\":\"%s\"}", key_id);
    char *token = sign(header, slice_of_text(LASTING));
    enum token_verdict verdict = v->verify(v, slice_of_text(token), &claims);
    sim_run_for(sim, 1000);
    if (verdict == TOKEN_KEY_PENDING) verdict = v->verify(v, slice_of_text(token), &claims);
    free(token);
    return verdict;
}

static void on_closed(void *arg)
{
    *(bool *)arg = true;
}

static void keys_refresh_hourly_and_once_a_minute_for_unknown_ids(void **state)
{
    struct sim_single s = sim_single_new(1, NULL, NULL);
    struct oauth_opts opts = { s.env, metrics_new(), "jwks", "", SIGNER_POLICY, "." };
    struct token_verifier *v;
    struct err err;
    bool is_closed = false;
    assert_int_not_equal(oauth_open(&opts, &v, &err), STATUS_OK);
    write_key_set(s.env, SIGNER_JWKS("one"));
    assert_int_equal(oauth_open(&opts, &v, &err), STATUS_OK);
    write_key_set(s.env, SIGNER_JWKS("two"));
    assert_int_equal(settle(s.sim, v, "one"), TOKEN_VALID);
    assert_int_equal(settle(s.sim, v, "two"), TOKEN_VALID);
    write_key_set(s.env, SIGNER_JWKS("three"));
    assert_int_equal(settle(s.sim, v, "three"), TOKEN_INVALID);
    sim_run_for(s.sim, 3600 * 1000);
    assert_int_equal(settle(s.sim, v, "two"), TOKEN_INVALID);
    write_key_set(s.env, "damaged");
    v->refresh(v);
    sim_run_for(s.sim, 1000);
    assert_int_equal(settle(s.sim, v, "three"), TOKEN_VALID);
    v->refresh(v);
    v->close(v, on_closed, &is_closed);
    sim_run_for(s.sim, 1000);
    assert_true(is_closed);
    v->free(v);
    metrics_free(opts.metrics);
    sim_single_free(&s);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(valid_token_yields_its_user_and_lifetime),
        cmocka_unit_test(validity_allows_thirty_seconds_of_skew),
        cmocka_unit_test(wrong_missing_or_ambiguous_claims_are_rejected),
        cmocka_unit_test(unsigned_hmac_critical_and_altered_tokens_are_rejected),
        cmocka_unit_test(key_set_without_a_usable_signing_key_is_refused),
        cmocka_unit_test(keys_refresh_hourly_and_once_a_minute_for_unknown_ids),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
