/* A token is checked in this order, so that nothing unsigned is trusted:
 *
 * 1. It has three parts in base64url. They may be padded, as those of Amazon's load balancer are.
 * 2. The header names an RSA or ECDSA algorithm, and no critical extension. cjose would also accept HMAC.
 * 3. The set has a key with the header's id, of the type that the algorithm needs.
 * 4. The signature is valid.
 * 5. The issuer, audience, period of validity and user are acceptable.
 * 6. With a groups claim in the policy, all groups can be read.
 *
 * An ID token proves a sign-in to the console's proxy, and must not log in to Kafka. No claim marks it
 * at every provider: Keycloak before version 24 puts `nonce` into access tokens, Dex puts `at_hash`
 * there, and the ID tokens of Entra and Auth0 need have neither. But its audience is always the
 * proxy's client id, so the operator states that. */
#include "common/oauth/jwt.h"

#include <cjose/cjose.h>
#include <ctype.h>
#include <jansson.h>
#include <openssl/err.h>
#include <stdlib.h>

#include "common/base/assert.h"
#include "common/base/crc32c.h"
#include "common/oauth/claims.h"
#include "common/oauth/groups_claim.h"

enum {
    CLOCK_SKEW_MS = 30000,
    HEADER_BYTES_MAX = 8 << 10,
    RSA_BITS_MIN = 2048,
    RSA_BITS_MAX = 8192,
};

static const struct algorithm {
    const char *name, *key_type;
    const char *curve;           /* NULL for RSA */
    size_t signature_characters; /* 0 = depends on the key */
} algorithms[] = {
    { "RS256", "RSA", NULL, 0 },     { "RS384", "RSA", NULL, 0 },
    { "RS512", "RSA", NULL, 0 },     { "PS256", "RSA", NULL, 0 },
    { "PS384", "RSA", NULL, 0 },     { "PS512", "RSA", NULL, 0 },
    { "ES256", "EC", "P-256", 86 },  { "ES384", "EC", "P-384", 128 },
    { "ES512", "EC", "P-521", 176 },
};

enum { ALGORITHMS = sizeof algorithms / sizeof *algorithms };

struct key {
    unsigned algorithms; /* bit i is set if it may verify algorithms[i] */
    cjose_jwk_t *jwk;
    uint32_t stamp; /* of the key itself, because a provider may reuse an id */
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

static struct slice without_padding(struct slice text)
{
    while (text.n > 0 && text.at[text.n - 1] == '=') text.n--;
    return text;
}

/* cjose aborts the process on misplaced padding. Some providers pad the end, which is harmless. */
static bool is_encoded(struct slice text)
{
    text = without_padding(text);
    for (size_t i = 0; i < text.n; i++)
        if (!is_base64url(text.at[i])) return false;
    return text.n > 0 && text.n % 4 != 1;
}

/* ---- keys ---- */

static bool has_number(const json_t *key, const char *name)
{
    return is_encoded(text_of(key, name));
}

static bool is_key_for(const json_t *key, const struct algorithm *a)
{
    if (!is_absent_or(key, "use", "sig") || !is_absent_or(key, "alg", a->name) ||
        !slice_equal_text(text_of(key, "kty"), a->key_type))
        return false;
    if (a->curve == NULL) return has_number(key, "n") && has_number(key, "e");
    return slice_equal_text(text_of(key, "crv"), a->curve) && has_number(key, "x") &&
           has_number(key, "y");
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
    struct key key = { 0 };
    for (size_t i = 0; i < ALGORITHMS; i++)
        if (is_key_for(json, &algorithms[i])) key.algorithms |= 1U << i;
    if (key.algorithms != 0) key.jwk = import_key(json);
    if (key.jwk == NULL) return;
    size_t bits = cjose_jwk_get_keysize(key.jwk, NULL);
    bool is_rsa = slice_equal_text(text_of(json, "kty"), "RSA");
    struct slice number = without_padding(text_of(json, is_rsa ? "n" : "x"));
    key.stamp = crc32c(0, number.at, number.n);
    if (is_rsa && (bits < RSA_BITS_MIN || bits > RSA_BITS_MAX))
        cjose_jwk_release(key.jwk);
    else
        keys->keys[keys->n++] = key;
}

static void explain_invalid_json(struct slice text, const json_error_t *error, struct err *err)
{
    static const char pem[] = "-----BEGIN ";
    char detail[TRACE_ESCAPED_SIZE];
    if (text.n == 0)
        err_set(err, "the key set is empty");
    else if (text.at[0] == '<')
        err_set(err, "this is a web page, not a key set; use the provider's jwks_uri");
    else if (memmem(text.at, text.n, pem, strlen(pem)) != NULL)
        err_set(err, "this is a PEM file, not a key set in JSON; use the provider's jwks_uri");
    else
        err_set(err, "the key set is not valid JSON at line %d, column %d: %s", error->line,
                error->column, trace_escape(slice_of_text(error->text), detail));
}

static void explain_missing_keys(const json_t *root, struct err *err)
{
    struct slice uri = text_of(root, "jwks_uri");
    int printable_n = 0;
    while ((size_t)printable_n < uri.n && isgraph(uri.at[printable_n])) printable_n++;
    if (printable_n > 0)
        err_set(
            err,
            "this is an OpenID Connect discovery document, not a key set; use its jwks_uri, %.*s",
            printable_n, (const char *)uri.at);
    else if (json_object_get(root, "kty") != NULL)
        err_set(err, "this is a single key, not a key set; write it as {\"keys\": [KEY]}");
    else
        err_set(err, "this is not a key set: it has no array named \"keys\"");
}

static const char *why_unusable(const json_t *key)
{
    struct slice type = text_of(key, "kty");
    bool is_rsa = slice_equal_text(type, "RSA");
    if (!is_rsa && !slice_equal_text(type, "EC")) return "its kty is neither RSA nor EC";
    if (!is_absent_or(key, "use", "sig")) return "its use is not sig";
    if (!has_number(key, is_rsa ? "n" : "x") || !has_number(key, is_rsa ? "e" : "y"))
        return is_rsa ? "its n or e is missing or not base64url"
                      : "its x or y is missing or not base64url";
    for (size_t i = 0; i < ALGORITHMS; i++)
        if (is_key_for(key, &algorithms[i]))
            return is_rsa ? "it does not have 2048 to 8192 bits" : "it is not a point on its curve";
    return "its alg or crv is not supported";
}

enum status jwks_parse(struct slice json, struct jwks **out, struct err *err)
{
    json_error_t error;
    json_t *root = json_loadb((const char *)json.at, json.n,
                              JSON_REJECT_DUPLICATES | JSON_DECODE_INT_AS_REAL, &error);
    const json_t *array = json_object_get(root, "keys");
    struct jwks *keys = calloc(1, sizeof *keys);
    ASSERT(keys != NULL);
    size_t n = json_array_size(array);
    for (size_t i = 0; i < n && n <= JWKS_KEYS_MAX; i++) add_key(keys, json_array_get(array, i));
    ERR_clear_error();
    if (root == NULL)
        explain_invalid_json(json, &error, err);
    else if (!json_is_array(array))
        explain_missing_keys(root, err);
    else if (n == 0)
        err_set(err, "the key set has no keys");
    else if (n > JWKS_KEYS_MAX)
        err_set(err, "the key set has more than %d keys", JWKS_KEYS_MAX);
    else if (keys->n == 0)
        err_set(err, "the key set has no usable signing key; the first is skipped because %s",
                why_unusable(json_array_get(array, 0)));
    json_decref(root);
    *out = keys->n > 0 ? keys : NULL;
    if (*out == NULL) free(keys);
    return *out != NULL ? STATUS_OK : STATUS_INVALID;
}

size_t jwks_count(const struct jwks *keys)
{
    return keys != NULL ? keys->n : 0;
}

uint32_t jwks_stamp(const struct jwks *keys, size_t i)
{
    ASSERT(i < jwks_count(keys));
    return keys->keys[i].stamp;
}

bool jwks_has_key(const struct jwks *keys, uint32_t key_stamp)
{
    for (size_t i = 0; i < jwks_count(keys); i++)
        if (keys->keys[i].stamp == key_stamp) return true;
    return false;
}

void jwks_free(struct jwks *keys)
{
    for (size_t i = 0; i < jwks_count(keys); i++) cjose_jwk_release(keys->keys[i].jwk);
    free(keys);
}

/* A token without a key id may use the only key of its algorithm. */
static const struct key *find_key(const struct jwks *keys, const struct algorithm *algorithm,
                                  struct slice id)
{
    const struct key *found = NULL;
    for (size_t i = 0; i < jwks_count(keys); i++) {
        const struct key *key = &keys->keys[i];
        if ((key->algorithms & 1U << (algorithm - algorithms)) == 0) continue;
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
        if (i < token.n && token.at[i] != '.') continue;
        struct slice part = slice_of(token.at + begin, i - begin);
        size_t n = without_padding(part).n;
        if (count == PARTS || !is_encoded(part) || (part.n != n && part.n != (n + 3) / 4 * 4))
            return false;
        parts[count++] = part;
        begin = i + 1;
    }
    return count == PARTS && parts[HEADER].n <= HEADER_BYTES_MAX;
}

/* See claims_pick. */
static json_t *decode_part(struct slice part, const char *const *names)
{
    uint8_t *bytes = NULL;
    size_t n = 0;
    if (!cjose_base64url_decode((const char *)part.at, part.n, &bytes, &n, NULL)) return NULL;
    json_t *json = claims_pick(slice_of(bytes, n), names);
    free(bytes);
    return json;
}

static const struct algorithm *algorithm_named(struct slice name)
{
    for (size_t i = 0; i < ALGORITHMS; i++)
        if (slice_equal_text(name, algorithms[i].name)) return &algorithms[i];
    return NULL;
}

struct signer {
    const struct algorithm *algorithm;
    const struct key *key;
};

/* The event loop also runs TLS, which must not find our errors in OpenSSL's queue. */
static bool is_signed_by(struct slice token, struct slice signature, struct signer signer)
{
    size_t characters = signer.algorithm->signature_characters;
    if (characters != 0 && without_padding(signature).n != characters) return false;
    cjose_jws_t *jws = cjose_jws_import((const char *)token.at, token.n, NULL);
    bool is_signed = jws != NULL && cjose_jws_verify(jws, signer.key->jwk, NULL);
    cjose_jws_release(jws);
    ERR_clear_error();
    return is_signed;
}

/* An audience may itself contain a comma, so the whole list counts as one too. */
static bool is_listed(const json_t *audience, const char *list)
{
    const char *text = json_string_value(audience);
    if (text == NULL || text[0] == '\0') return false;
    if (strcmp(text, list) == 0) return true;
    for (list += strspn(list, ", "); *list != '\0'; list += strspn(list, ", ")) {
        struct slice item = slice_of(list, strcspn(list, ","));
        list += item.n;
        while (item.at[item.n - 1] == ' ') item.n--;
        if (slice_equal_text(item, text)) return true;
    }
    return false;
}

static bool is_absent(const json_t *claim)
{
    return claim == NULL || json_is_null(claim);
}

static bool names_any(const json_t *audience, const char *list)
{
    if (list == NULL) return false;
    for (size_t i = 0; i < json_array_size(audience); i++)
        if (is_listed(json_array_get(audience, i), list)) return true;
    return is_listed(audience, list);
}

/* Keycloak and Cognito state a token's kind. Some providers give both kinds the same audiences, and
 * then only the ID token has a hash of its companions. */
static bool is_id_token(const json_t *claims, bool names_console)
{
    return slice_equal_text(text_of(claims, "typ"), "ID") ||
           slice_equal_text(text_of(claims, "token_use"), "id") ||
           (names_console && (!is_absent(json_object_get(claims, "at_hash")) ||
                              !is_absent(json_object_get(claims, "c_hash"))));
}

static const char *check_audience(const json_t *claims, const struct jwt_policy *policy,
                                  struct token_claims *out)
{
    const json_t *audience = json_object_get(claims, "aud");
    bool names_console = names_any(audience, policy->console_audience);
    if (is_id_token(claims, names_console))
        out->console_only =
            "this is an ID token, which only the console accepts; use an access token";
    if (is_absent(audience) || (json_is_array(audience) && json_array_size(audience) == 0))
        return policy->allows_missing_audience
                   ? NULL
                   : "the token has no audience, and oauth.allow_missing_audience is false";
    if (names_any(audience, policy->audience)) return NULL;
    if (!names_console) return "the token is for another audience";
    if (out->console_only == NULL)
        out->console_only =
            "the token is for oauth.console_audience, which only the console accepts";
    return NULL;
}

static struct slice without_last_slash(struct slice url)
{
    return url.n > 0 && url.at[url.n - 1] == '/' ? slice_of(url.at, url.n - 1) : url;
}

static const char *check_issuer(struct slice issuer, const struct jwt_policy *policy)
{
    if (slice_equal_text(issuer, policy->issuer)) return NULL;
    if (slice_is_null(issuer)) return "the token names no issuer";
    return slice_equal(without_last_slash(issuer),
                       without_last_slash(slice_of_text(policy->issuer)))
               ? "the token's issuer and oauth.issuer differ in a trailing slash"
               : "the token is from another issuer";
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
    if (claims == NULL) return "the token's claims are malformed or repeated";
    const char *why = check_issuer(text_of(claims, "iss"), policy);
    if (why == NULL) why = check_audience(claims, policy, out);
    if (why != NULL) return why;
    if (is_absent(expires)) return "the token has no expiry time";
    if (!json_is_number(expires) || !(is_absent(not_before) || json_is_number(not_before)))
        return "the token's exp or nbf is not a number";
    if (!is_absent(not_before) && ms_until(not_before, wall_ms) > CLOCK_SKEW_MS)
        return "the token is not valid yet";
    double left_ms = ms_until(expires, wall_ms);
    if (left_ms < 1) left_ms += CLOCK_SKEW_MS;
    if (left_ms < 1) return "the token has expired";
    out->lifetime_ms = left_ms < INT32_MAX ? (int64_t)left_ms : INT32_MAX;
    if (!principal_init(&out->principal, PRINCIPAL_USER, text_of(claims, policy->principal_claim)))
        return "the token's principal claim is missing or is not a valid user name";
    return NULL;
}

static const char *read_groups(struct slice part, const struct jwt_policy *policy,
                               struct buf **groups)
{
    uint8_t *bytes = NULL;
    size_t n = 0;
    if (!cjose_base64url_decode((const char *)part.at, part.n, &bytes, &n, NULL))
        return "the token's claims are malformed";
    const char *why = groups_claim_read(slice_of(bytes, n), policy->groups_claim,
                                        policy->groups_separator, groups);
    free(bytes);
    return why;
}

/* Amazon's load balancer has no audience in its token, and documents the issuer and the expiry only for
 * the header. The balancer's ARN serves as the audience, and not the client id, because any customer
 * of Amazon can have a balancer sign any client id. */
static void add_balancer_claims(struct slice part, const struct jwt_policy *policy, json_t *claims)
{
    json_t *header = decode_part(part, (const char *const[]){ "signer", "iss", "exp", NULL });
    json_t *signer = json_object_get(header, "signer");
    if (json_is_string(signer) && strncmp(json_string_value(signer), "arn:", 4) == 0 &&
        slice_of_text(policy->console_audience).n > 0) {
        json_object_update_missing(claims, header);
        json_object_set(claims, "aud", signer);
    }
    json_decref(header);
}

static enum token_verdict check_header(struct slice part, const struct jwks *keys,
                                       struct signer *signer, const char **reason)
{
    json_t *header = decode_part(part, (const char *const[]){ "alg", "crit", "kid", NULL });
    struct slice key_id = text_of(header, "kid");
    enum token_verdict verdict = TOKEN_INVALID;
    signer->algorithm = algorithm_named(text_of(header, "alg"));
    if (header == NULL) {
        *reason = "the token is not a signed JSON Web Token";
    } else if (signer->algorithm == NULL) {
        *reason = "the token is not signed with RSA or ECDSA";
    } else if (json_object_get(header, "crit") != NULL) {
        *reason = "the token has critical extensions";
    } else {
        signer->key = find_key(keys, signer->algorithm, key_id);
        *reason =
            slice_is_null(key_id)
                ? "the token has no key id, and not exactly one key of the set fits its algorithm"
                : "the token's signing key is not in the key set, or does not fit its algorithm";
        verdict = signer->key != NULL ? TOKEN_VALID : TOKEN_KEY_PENDING;
    }
    json_decref(header);
    return verdict;
}

enum token_verdict jwt_verify(struct slice token, const struct jwks *keys,
                              const struct jwt_policy *policy, int64_t wall_ms,
                              struct token_claims *out)
{
    struct slice parts[PARTS];
    struct signer signer = { 0 };
    ASSERT(policy->issuer[0] != '\0');
    *out = (struct token_claims){ .reason = "the token is not a signed JSON Web Token" };
    if (!split_token(token, parts)) return TOKEN_INVALID;
    enum token_verdict verdict = check_header(parts[HEADER], keys, &signer, &out->reason);
    if (verdict != TOKEN_VALID) return verdict;
    out->reason = "the token's signature is wrong";
    if (!is_signed_by(token, parts[SIGNATURE], signer)) return TOKEN_INVALID;
    out->key_stamp = signer.key->stamp;
    json_t *claims =
        decode_part(parts[PAYLOAD],
                    (const char *const[]){ "iss", "aud", "exp", "nbf", "typ", "token_use",
                                           "at_hash", "c_hash", policy->principal_claim, NULL });
    add_balancer_claims(parts[HEADER], policy, claims);
    out->reason = check_claims(claims, policy, wall_ms, out);
    json_decref(claims);
    if (out->reason == NULL && slice_of_text(policy->groups_claim).n > 0)
        out->reason = read_groups(parts[PAYLOAD], policy, &out->groups);
    return out->reason == NULL ? TOKEN_VALID : TOKEN_INVALID;
}
