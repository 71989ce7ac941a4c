#include "common/oauth/oauth.h"
#include "tests/lib/c/test.h"
#include "tests/sim/env/env_sim.h"
#include "tests/unit/common/oauth/signer.h"

#define HEADER "{\"alg\":\"ES256\",\"kid\":\"one\"}"
#define CLAIMS(more) "{\"iss\":\"issuer\",\"aud\":\"kafka\",\"sub\":\"alice\"" more "}"
#define LASTING CLAIMS(",\"exp\":1e12")

enum { NOW_MS = 1000 * 1000 };

static struct token_claims judge_by(const struct jwt_policy *policy, char *take_token)
{
    struct token_claims claims;
    struct jwks *keys;
    struct err err;
    assert_int_equal(jwks_parse(slice_of_text(SIGNER_JWKS("one")), &keys, &err), STATUS_OK);
    enum token_verdict verdict =
        jwt_verify(slice_of_text(take_token), keys, policy, NOW_MS, &claims);
    assert_int_equal(verdict == TOKEN_VALID, claims.reason == NULL);
    jwks_free(keys);
    free(take_token);
    return claims;
}

static struct token_claims judge(char *take_token)
{
    return judge_by(&SIGNER_POLICY, take_token);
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

TEST(valid_token_yields_its_user_and_lifetime)
{
    struct token_claims claims = judge_claims(CLAIMS(",\"exp\":1060"));
    assert_string_equal(principal_text(&claims.principal), "User:alice");
    assert_int_equal(claims.lifetime_ms, 60000);
    assert_null(judge(sign("{\"alg\":\"ES256\"}", slice_of_text(LASTING))).reason);
    assert_null(
        judge_claims("{\"iss\":\"issuer\",\"aud\":[1,\"x\",\"kafka\"],\"sub\":\"a\",\"exp\":1e300}")
            .reason);
}

TEST(validity_allows_thirty_seconds_of_skew)
{
    assert_int_equal(judge_claims(CLAIMS(",\"exp\":971")).lifetime_ms, 1000);
    assert_reason(judge_claims(CLAIMS(",\"exp\":970")), "expired");
    assert_null(judge_claims(CLAIMS(",\"exp\":2000,\"nbf\":1030")).reason);
    assert_reason(judge_claims(CLAIMS(",\"exp\":2000,\"nbf\":1031")), "not valid yet");
    assert_reason(judge_claims(CLAIMS(",\"exp\":2000,\"nbf\":\"0\"")), "not a number");
    assert_reason(judge_claims(CLAIMS("")), "no expiry");
    assert_reason(judge_claims(CLAIMS(",\"exp\":\"2000\"")), "not a number");
}

TEST(wrong_missing_or_ambiguous_claims_are_rejected)
{
    static const char *const bad[] = {
        "{\"iss\":\"issuer2\",\"aud\":\"kafka\",\"sub\":\"a\",\"exp\":2000}",
        "{\"aud\":\"kafka\",\"sub\":\"a\",\"exp\":2000}",
        "{\"iss\":\"issuer\",\"aud\":[\"kafka2\"],\"sub\":\"a\",\"exp\":2000}",
        "{\"iss\":\"issuer\",\"sub\":\"a\",\"exp\":2000}",
        "{\"iss\":\"issuer\",\"aud\":\"kafka\",\"sub\":7,\"exp\":2000}",
        "{\"iss\":\"issuer\",\"aud\":\"kafka\",\"sub\":\"root\\u0000x\",\"exp\":2000}",
        "{\"iss\":\"issuer\",\"aud\":\"kafka\",\"sub\":\"a\",\"sub\":\"root\",\"exp\":2000}",
        "{\"iss\":\"issuer\",\"aud\":\"kafka\",\"sub\":\"a\",\"s\\u0075b\":\"b\",\"exp\":2000}",
        "{\"iss\":\"issuer\",\"aud\":\"kafka\",\"x\":{\"y\":1,\"sub\":\"a\"},\"exp\":2000}",
        "{\"iss\":\"issuer\",\"aud\":\"kafka\",\"sub\":\"a\",\"exp\":2000",
        "{\"iss\":\"issuer\",\"aud\":\"kafka\",\"sub\":\"a\",\"exp\":2000}{}",
        "[]",
    };
    for (size_t i = 0; i < sizeof bad / sizeof *bad; i++)
        assert_non_null(judge_claims(bad[i]).reason);
}

TEST(unusual_values_in_unused_claims_are_ignored)
{
    static const char *const payloads[] = {
        CLAIMS(",\"id\":18446744073709551557,\"exp\":2000"),
        CLAIMS(",\"id\":[1e999,{\"a\":\"]}\"}],\"exp\":2000"),
        CLAIMS(",\"name\":\"a\\u0000b\",\"a\\u0000\":1,\"exp\":2000"),
        CLAIMS(",\"name\":\"cut \\ud83d\",\"exp\":2000"),
        CLAIMS(",\"name\":\"J\xfcrgen\",\"exp\":2000"),
        CLAIMS(",\"role\":1,\"role\":2,\"nbf\":null,\"exp\":2000"),
        CLAIMS(" ,\n \"name\" : \"\\\",\\\"sub\\\":\\\"root\\\\\" , \"exp\" : 2000 "),
    };
    for (size_t i = 0; i < sizeof payloads / sizeof *payloads; i++) {
        struct token_claims claims = judge_claims(payloads[i]);
        if (claims.reason != NULL) fail_msg("%s: %s", payloads[i], claims.reason);
        assert_string_equal(principal_text(&claims.principal), "User:alice");
    }
}

/* `member` is the token's audience with a comma after it, or empty. */
static struct token_claims judge_audience(const struct jwt_policy *policy, const char *member)
{
    char claims[128];
    snprintf(claims, sizeof claims, "{%s\"iss\":\"issuer\",\"sub\":\"a\",\"exp\":2000}", member);
    return judge_by(policy, sign(HEADER, slice_of_text(claims)));
}

TEST(token_needs_one_of_the_configured_audiences)
{
    struct jwt_policy policy = SIGNER_POLICY;
    policy.audience = "kafka , api://kafka,";
    assert_null(judge_audience(&policy, "\"aud\":\"kafka\",").reason);
    assert_null(judge_audience(&policy, "\"aud\":[\"x\",\"api://kafka\"],").reason);
    assert_null(judge_audience(&policy, "\"aud\":\"kafka , api://kafka,\",").reason);
    assert_reason(judge_audience(&policy, "\"aud\":\"api\","), "another audience");
    assert_reason(judge_audience(&policy, "\"aud\":\"\","), "another audience");
}

TEST(token_without_an_audience_is_accepted_only_by_choice)
{
    struct jwt_policy policy = SIGNER_POLICY;
    policy.audience = "";
    policy.allows_missing_audience = true;
    assert_reason(judge_audience(&SIGNER_POLICY, ""), "oauth.allow_missing_audience");
    assert_null(judge_audience(&policy, "").reason);
    assert_reason(judge_audience(&policy, "\"aud\":\"other\","), "another audience");
}

TEST(issuer_that_differs_in_a_slash_is_rejected_with_that_reason)
{
    assert_reason(judge_claims("{\"iss\":\"issuer/\"}"), "trailing slash");
}

TEST(document_that_is_no_key_set_is_named)
{
    static const char *const rows[][2] = {
        { "{\"issuer\":\"a\",\"jwks_uri\":\"https://a/keys\"}",
          "use its jwks_uri, https://a/keys" },
        { "{" SIGNER_POINT "}", "a single key" },
        { "{\"error\":\"not found\"}", "no array named \"keys\"" },
        { "{\"keys\":[{\"use\":\"enc\"," SIGNER_POINT "}]}", "its use is not sig" },
        { "{\"keys\":[{\"kty\":\"RSA\",\"n\":\"AQAB\",\"e\":\"AQAB\"}]}", "2048 to 8192 bits" },
        { "<!DOCTYPE html>", "a web page" },
        { "-----BEGIN PUBLIC KEY-----", "a PEM file" },
    };
    for (size_t i = 0; i < sizeof rows / sizeof *rows; i++) {
        struct jwks *keys;
        struct err err;
        assert_int_equal(jwks_parse(slice_of_text(rows[i][0]), &keys, &err), STATUS_INVALID);
        assert_reason((struct token_claims){ .reason = err.text }, rows[i][1]);
    }
}

TEST(unsigned_hmac_critical_and_altered_tokens_are_rejected)
{
    struct slice claims = slice_of_text(LASTING);
    assert_reason(judge(strdup("eyJhbGciOiJub25lIn0.e30.")), "not a signed");
    assert_reason(judge(strdup("eyJhbGciOiJub25lIn0.e30.AAAA")), "RSA or ECDSA");
    assert_reason(
        judge(sign_with("{\"kty\":\"oct\",\"k\":\"f83OJ3D2xF1Bg8vub9tLe1gHMzV76e8Tus9uPHvRVEU\"}",
                        "{\"alg\":\"HS256\",\"kid\":\"one\"}", claims)),
        "RSA or ECDSA");
    assert_reason(judge(sign("{\"alg\":\"ES256\",\"crit\":[\"b64\"]}", claims)), "critical");
    char *token = sign(HEADER, claims);
    char *in_claims = strchr(token, '.') + 10;
    *in_claims = *in_claims == 'A' ? 'B' : 'A';
    assert_reason(judge(token), "signature");
    token = sign(HEADER, claims);
    memset(strrchr(token, '.') + 1, 'A', 86); /* r = s = 0 */
    assert_reason(judge(token), "signature");
}

TEST(key_set_without_a_usable_signing_key_is_refused)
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

/* The verdict for a login, which asks every 50 ms until its deadline. */
static enum token_verdict settle(struct sim *sim, struct token_verifier *v, const char *key_id)
{
    char header[64];
    struct token_claims claims;
    snprintf(header, sizeof header, "{\"alg\":\"ES256\",\"kid\":\"%s\"}", key_id);
    char *token = sign(header, slice_of_text(LASTING));
    enum token_verdict verdict = v->verify(v, slice_of_text(token), &claims);
    for (int waited_ms = 0; verdict == TOKEN_KEY_PENDING && waited_ms < 10000; waited_ms += 50) {
        sim_run_for(sim, 50);
        verdict = v->verify(v, slice_of_text(token), &claims);
    }
    free(token);
    return verdict;
}

static void on_closed(void *arg)
{
    *(bool *)arg = true;
}

TEST(keys_refresh_hourly_and_for_unknown_ids)
{
    struct sim_single s = sim_single_new(1, NULL, NULL);
    struct oauth_opts opts = { s.env, metrics_new(), "jwks",
                               "",    SIGNER_POLICY, .data_directory = "." };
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

TEST(key_is_rejected_as_unknown_only_by_a_fresh_key_set)
{
    struct sim_single s = sim_single_new(1, NULL, NULL);
    struct oauth_opts opts = { s.env, metrics_new(), "jwks",
                               "",    SIGNER_POLICY, .data_directory = "." };
    struct token_verifier *v;
    write_key_set(s.env, SIGNER_JWKS("one"));
    assert_int_equal(oauth_open(&opts, &v, NULL), STATUS_OK);
    write_key_set(s.env, "damaged");
    assert_int_equal(settle(s.sim, v, "two"), TOKEN_KEY_PENDING);
    assert_in_range(sim_process_trace_count(s.process, "cannot load the OAuth key set"), 2, 3);
    write_key_set(s.env, SIGNER_JWKS("two"));
    assert_int_equal(settle(s.sim, v, "two"), TOKEN_VALID);
    assert_int_equal(settle(s.sim, v, "foreign"), TOKEN_INVALID);
    write_key_set(s.env, SIGNER_JWKS("three"));
    sim_run_for(s.sim, 2000);
    assert_int_equal(settle(s.sim, v, "three"), TOKEN_VALID);
    v->free(v);
    metrics_free(opts.metrics);
    sim_single_free(&s);
}

static struct token_claims judge_with_console(const char *members)
{
    struct jwt_policy policy = SIGNER_POLICY;
    policy.console_audience = "console";
    return judge_audience(&policy, members);
}

TEST(id_tokens_and_tokens_for_the_console_are_marked)
{
    static const char *const members[] = {
        "\"aud\":\"console\",",                               /* Entra, Auth0 */
        "\"aud\":\"kafka\",\"typ\":\"ID\",",                  /* Keycloak */
        "\"aud\":\"kafka\",\"token_use\":\"id\",",            /* Cognito */
        "\"aud\":[\"kafka\",\"console\"],\"at_hash\":\"h\",", /* Zitadel */
        "\"aud\":[\"kafka\",\"console\"],\"c_hash\":\"h\",",
    };
    for (size_t i = 0; i < sizeof members / sizeof *members; i++) {
        struct token_claims claims = judge_with_console(members[i]);
        if (claims.reason != NULL || claims.console_only == NULL) fail_msg("%s", members[i]);
    }
    assert_reason(judge_with_console("\"aud\":\"wiki\",\"typ\":\"ID\","), "another audience");
}

TEST(access_tokens_are_not_taken_for_id_tokens)
{
    static const char *const members[] = {
        "\"aud\":\"kafka\",\"typ\":\"Bearer\",\"nonce\":\"n\",", /* Keycloak before 24 */
        "\"aud\":\"kafka\",\"at_hash\":\"h\",\"nonce\":\"n\",",  /* Dex */
        "\"aud\":\"kafka\",\"token_use\":\"access\",",
        "\"aud\":\"kafka\",\"azp\":\"kafka\",\"typ\":7,",
        "\"aud\":[\"console\",\"kafka\"],",
    };
    for (size_t i = 0; i < sizeof members / sizeof *members; i++) {
        struct token_claims claims = judge_with_console(members[i]);
        if (claims.reason != NULL || claims.console_only != NULL) fail_msg("%s", members[i]);
    }
}

TEST(padding_is_accepted_only_where_base64_has_it)
{
    static const char *const ends[] = { "==", "=", "===", "======", "==A", "=A=", "==." };
    char *token = sign(HEADER, slice_of_text(LASTING)), *padded = NULL;
    for (size_t i = 0; i < sizeof ends / sizeof *ends; i++) {
        assert_true(asprintf(&padded, "%s%s", token, ends[i]) > 0);
        assert_int_equal(judge(padded).reason == NULL, i == 0);
    }
    free(token);
    assert_non_null(judge(strdup("A===.A===.A===")).reason);
    assert_non_null(judge(strdup("====.====.====")).reason);
}

TEST(load_balancer_is_the_audience_of_its_token)
{
    static const char header[] = "{\"alg\":\"ES256\",\"kid\":\"one\",\"signer\":\"arn:ours\","
                                 "\"client\":\"kafka\",\"iss\":\"issuer\",\"exp\":1060}";
    struct jwt_policy policy = SIGNER_POLICY;
    policy.console_audience = "arn:ours";
    struct token_claims claims = judge_by(&policy, sign(header, slice_of_text("{\"sub\":\"a\"}")));
    assert_null(claims.reason);
    assert_non_null(claims.console_only);
    assert_int_equal(claims.lifetime_ms, 60000);
    assert_non_null(judge_by(&policy, sign(header, slice_of_text("[]"))).reason);
    policy.console_audience = "arn:another";
    struct slice payload = slice_of_text("{\"sub\":\"a\",\"iss\":\"issuer\",\"exp\":1060}");
    policy.allows_missing_audience = true;
    assert_reason(judge_by(&policy, sign(header, payload)), "another audience");
    assert_reason(judge_by(&policy, sign(header, slice_of_text(LASTING))), "another audience");
}
