/* A token is checked in this order, so that nothing unsigned is trusted:
 *
 * 1. It has three parts in base64url.
 * 2. The header names RS256 or ES256, and no critical extension. cjose would also accept HMAC.
 * 3. The set has a key with the header's id, of the type that the algorithm needs.
 * 4. The signature is valid.
 * 5. The issuer, audience, period of validity and user are acceptable. */
#include "common/oauth/jwt.h"

#include <cjose/cjose.h>
#include <jansson.h>
#include <openssl/err.h>
#include <stdlib.h>

#include "common/base/assert.h"

enum {
    CLOCK_SKEW_MS = 30000,
    HEADER_BYTES_MAX = 8 << 10,
    RSA_BITS_MIN = 2048,
    RSA_BITS_MAX = 8192,
    ES256_SIGNATURE_CHARACTERS = 86,
};

enum algorithm { ALGORITHM_OTHER, ALGORITHM_RS256, ALGORITHM_ES256 };

struct key {
    enum algorithm algorithm;
    cjose_jwk_t *jwk;
};

struct jwks {
    size_t n;
    struct key keys[JWKS_KEYS_MAX];
};

/* Null unless the member is a string. */
static struct slice text_of(const json_t *object, const char *name)
{
    const json_t *value = json_object_get(object, name);
    return json_is_string(value) ? slice_of(json_string_value(value), json_string_length(value))
                                 : SLICE_NULL;
}

static bool is_absent_or(const json_t *object, const char *name, const char *expected)
{
    return json_object_get(object, name) == NULL ||
           slice_equal_text(text_of(object, name), expected);
}

static bool is_base64url(uint8_t c)
{
    return (c >= '0' && c <= '9') || (c >= 'a' && c <= 'z') || (c >= 'A' && c <= 'Z') || c == '-' ||
           c == '_';
}

/* ---- keys ---- */

/* cjose aborts the process on misplaced padding. Some providers pad the end, which is harmless. */
static bool has_number(const json_t *key, const char *name)
{
    struct slice text = text_of(key, name);
    while (text.n > 0 && text.at[text.n - 1] == '=') text.n--;
    for (size_t i = 0; i < text.n; i++)
        if (!is_base64url(text.at[i])) return false;
    return text.n > 0 && text.n % 4 != 1;
}

static enum algorithm algorithm_of_key(const json_t *key)
{
    struct slice type = text_of(key, "kty");
    if (!is_absent_or(key, "use", "sig")) return ALGORITHM_OTHER;
    if (slice_equal_text(type, "RSA") && is_absent_or(key, "alg", "RS256") &&
        has_number(key, "n") && has_number(key, "e"))
        return ALGORITHM_RS256;
    if (slice_equal_text(type, "EC") && is_absent_or(key, "alg", "ES256") &&
        slice_equal_text(text_of(key, "crv"), "P-256") && has_number(key, "x") &&
        has_number(key, "y"))
        return ALGORITHM_ES256;
    return ALGORITHM_OTHER;
}

/* cjose sees only the public members, and only if they are strings. */
static cjose_jwk_t *import_key(const json_t *key)
{
    static const char *const members[] = { "kty", "kid", "n", "e", "crv", "x", "y" };
    json_t *public = json_object();
    ASSERT(public != NULL);
    for (size_t i = 0; i < sizeof members / sizeof *members; i++) {
        json_t *value = json_object_get(key, members[i]);
        if (json_is_string(value)) json_object_set(public, members[i], value);
    }
    cjose_jwk_t *jwk = cjose_jwk_import_json((cjose_header_t *)public, NULL);
    json_decref(public);
    return jwk;
}

static void add_key(struct jwks *keys, const json_t *json)
{
    struct key key = { .algorithm = algorithm_of_key(json) };
    if (key.algorithm != ALGORITHM_OTHER) key.jwk = import_key(json);
    if (key.jwk == NULL) return;
    size_t bits = cjose_jwk_get_keysize(key.jwk, NULL);
    if (key.algorithm == ALGORITHM_RS256 && (bits < RSA_BITS_MIN || bits > RSA_BITS_MAX))
        cjose_jwk_release(key.jwk);
    else
        keys->keys[keys->n++] = key;
}

enum status jwks_parse(struct slice json, struct jwks **out, struct err *err)
{
    json_error_t error;
    json_t *root = json_loadb((const char *)json.at, json.n, JSON_REJECT_DUPLICATES, &error);
    const json_t *array = json_object_get(root, "keys");
    struct jwks *keys = calloc(1, sizeof *keys);
    ASSERT(keys != NULL);
    size_t n = json_array_size(array);
    for (size_t i = 0; i < n && n <= JWKS_KEYS_MAX; i++) add_key(keys, json_array_get(array, i));
    ERR_clear_error();
    if (root == NULL)
        err_set(err, "the key set is not valid JSON at line %d", error.line);
    else if (n > JWKS_KEYS_MAX)
        err_set(err, "the key set has more than %d keys", JWKS_KEYS_MAX);
    else if (keys->n == 0)
        err_set(err, "the key set has no signing key for RS256 (2048 to 8192 bits) or ES256");
    json_decref(root);
    *out = keys->n > 0 ? keys : NULL;
    if (*out == NULL) free(keys);
    return *out != NULL ? STATUS_OK : STATUS_INVALID;
}

size_t jwks_count(const struct jwks *keys)
{
    return keys != NULL ? keys->n : 0;
}

void jwks_free(struct jwks *keys)
{
    for (size_t i = 0; i < jwks_count(keys); i++) cjose_jwk_release(keys->keys[i].jwk);
    free(keys);
}

/* A token without a key id may use the only key of its algorithm. */
static const struct key *find_key(const struct jwks *keys, enum algorithm algorithm,
                                  struct slice id)
{
    const struct key *found = NULL;
    for (size_t i = 0; i < jwks_count(keys); i++) {
        const struct key *key = &keys->keys[i];
        if (key->algorithm != algorithm) continue;
        if (slice_is_null(id)) {
            if (found != NULL) return NULL;
            found = key;
        } else if (slice_equal_text(id, cjose_jwk_get_kid(key->jwk, NULL))) {
            return key;
        }
    }
    return found;
}

/* ---- tokens ---- */

enum { HEADER, PAYLOAD, SIGNATURE, PARTS };

static bool split_token(struct slice token, struct slice parts[PARTS])
{
    size_t count = 0, begin = 0;
    for (size_t i = 0; i <= token.n; i++) {
        if (i < token.n && is_base64url(token.at[i])) continue;
        if ((i < token.n && token.at[i] != '.') || i == begin || count == PARTS) return false;
        parts[count++] = slice_of(token.at + begin, i - begin);
        begin = i + 1;
    }
    return count == PARTS && parts[HEADER].n <= HEADER_BYTES_MAX;
}

/* NULL if it is not JSON. Duplicate members are rejected, since parsers disagree about them. */
static json_t *decode_part(struct slice part)
{
    uint8_t *bytes = NULL;
    size_t n = 0;
    if (!cjose_base64url_decode((const char *)part.at, part.n, &bytes, &n, NULL)) return NULL;
    json_t *json = json_loadb((const char *)bytes, n, JSON_REJECT_DUPLICATES, NULL);
    free(bytes);
    return json;
}

static enum algorithm algorithm_of_header(const json_t *header)
{
    struct slice name = text_of(header, "alg");
    if (slice_equal_text(name, "RS256")) return ALGORITHM_RS256;
    return slice_equal_text(name, "ES256") ? ALGORITHM_ES256 : ALGORITHM_OTHER;
}

/* The event loop also runs TLS, which must not find our errors in OpenSSL's queue. */
static bool is_signed_by(struct slice token, struct slice signature, const struct key *key)
{
    if (key->algorithm == ALGORITHM_ES256 && signature.n != ES256_SIGNATURE_CHARACTERS)
        return false;
    cjose_jws_t *jws = cjose_jws_import((const char *)token.at, token.n, NULL);
    bool is_signed = jws != NULL && cjose_jws_verify(jws, key->jwk, NULL);
    cjose_jws_release(jws);
    ERR_clear_error();
    return is_signed;
}

static bool has_audience(const json_t *claims, const char *audience)
{
    const json_t *array = json_object_get(claims, "aud");
    for (size_t i = 0; i < json_array_size(array); i++) {
        const char *item = json_string_value(json_array_get(array, i));
        if (item != NULL && strcmp(item, audience) == 0) return true;
    }
    return slice_equal_text(text_of(claims, "aud"), audience);
}

static double ms_until(const json_t *seconds, int64_t wall_ms)
{
    return json_number_value(seconds) * 1000 - (double)wall_ms;
}

static const char *check_claims(const json_t *claims, const struct jwt_policy *policy,
                                int64_t wall_ms, struct token_claims *out)
{
    const json_t *expires = json_object_get(claims, "exp");
    const json_t *not_before = json_object_get(claims, "nbf");
    if (!slice_equal_text(text_of(claims, "iss"), policy->issuer))
        return "the token is from another issuer";
    if (!has_audience(claims, policy->audience)) return "the token is for another audience";
    if (!json_is_number(expires)) return "the token has no expiry time";
    if (not_before != NULL &&
        (!json_is_number(not_before) || ms_until(not_before, wall_ms) > CLOCK_SKEW_MS))
        return "the token is not valid yet";
    double left_ms = ms_until(expires, wall_ms);
    if (left_ms < 1) left_ms += CLOCK_SKEW_MS;
    if (left_ms < 1) return "the token has expired";
    out->lifetime_ms = left_ms < INT32_MAX ? (int64_t)left_ms : INT32_MAX;
    if (!principal_init(&out->principal, PRINCIPAL_USER, text_of(claims, policy->principal_claim)))
        return "the token's principal claim is missing or is not a valid user name";
    return NULL;
}

static enum token_verdict check_header(struct slice part, const struct jwks *keys,
                                       const struct key **key, const char **reason)
{
    json_t *header = decode_part(part);
    enum algorithm algorithm = algorithm_of_header(header);
    enum token_verdict verdict = TOKEN_INVALID;
    if (algorithm == ALGORITHM_OTHER) {
        *reason = "the token is not signed with RS256 or ES256";
    } else if (json_object_get(header, "crit") != NULL) {
        *reason = "the token has critical extensions";
    } else {
        *key = find_key(keys, algorithm, text_of(header, "kid"));
        *reason = "the token's signing key is not in the key set";
        verdict = *key != NULL ? TOKEN_VALID : TOKEN_KEY_PENDING;
    }
    json_decref(header);
    return verdict;
}

enum token_verdict jwt_verify(struct slice token, const struct jwks *keys,
                              const struct jwt_policy *policy, int64_t wall_ms,
                              struct token_claims *out)
{
    struct slice parts[PARTS];
    const struct key *key = NULL;
    ASSERT(policy->issuer[0] != '\0' && policy->audience[0] != '\0');
    *out = (struct token_claims){ .reason = "the token is not a signed JSON Web Token" };
    if (!split_token(token, parts)) return TOKEN_INVALID;
    enum token_verdict verdict = check_header(parts[HEADER], keys, &key, &out->reason);
    if (verdict != TOKEN_VALID) return verdict;
    out->reason = "the token's signature is wrong";
    if (!is_signed_by(token, parts[SIGNATURE], key)) return TOKEN_INVALID;
    json_t *claims = decode_part(parts[PAYLOAD]);
    out->reason = check_claims(claims, policy, wall_ms, out);
    json_decref(claims);
    return out->reason == NULL ? TOKEN_VALID : TOKEN_INVALID;
}
