#include "common/cloud/sigv4.h"

#include <openssl/evp.h>
#include <stdio.h>
#include <time.h>

#include "common/base/assert.h"
#include "common/base/hex.h"
#include "common/base/percent.h"

enum { HASH_BYTES = 32 };

const char *sigv4_encode(struct arena *arena, const char *text, enum sigv4_part part)
{
    char *encoded = arena_alloc(arena, PERCENT_SIZE(strlen(text)));
    percent_encode(slice_of_text(text), part == SIGV4_PATH ? PERCENT_PATH : PERCENT_SEGMENT,
                   encoded);
    return encoded;
}

/* Of the concatenated texts, which end with NULL. It works on a copy, because early releases of
 * OpenSSL 3.0 do not reliably reset a context that keeps its key. */
static void hmac(EVP_MAC_CTX *key, const char *const *texts, uint8_t out[HASH_BYTES])
{
    EVP_MAC_CTX *copy = EVP_MAC_CTX_dup(key);
    ASSERT(copy != NULL);
    int is_done = 1;
    for (; *texts != NULL; texts++)
        is_done &= EVP_MAC_update(copy, (const uint8_t *)*texts, strlen(*texts));
    is_done &= EVP_MAC_final(copy, out, NULL, HASH_BYTES);
    ASSERT(is_done);
    EVP_MAC_CTX_free(copy);
}

const char *sigv4_time(struct arena *arena, int64_t wall_ms)
{
    time_t seconds = (time_t)(wall_ms / 1000);
    struct tm t;
    gmtime_r(&seconds, &t);
    return arena_printf(arena, "%04d%02d%02dT%02d%02d%02dZ", t.tm_year + 1900, t.tm_mon + 1,
                        t.tm_mday, t.tm_hour, t.tm_min, t.tm_sec);
}

void sigv4_hash(struct slice bytes, char out[SIGV4_HASH_TEXT_SIZE])
{
    uint8_t hash[HASH_BYTES];
    int is_hashed = EVP_Digest(bytes.at, bytes.n, hash, NULL, EVP_sha256(), NULL);
    ASSERT(is_hashed);
    hex_encode(slice_of(hash, SIGV4_HASH_TEXT_SIZE / 2), out);
}

static const char *scope_text(struct arena *arena, const struct sigv4_scope *s)
{
    return arena_printf(arena, "%.*s/%s/%s/aws4_request", SIGV4_DATE_LENGTH, s->time, s->region,
                        s->service);
}

static char *put(char *at, const char *text, char separator)
{
    at = stpcpy(at, text);
    *at = separator;
    return at + 1;
}

static size_t headers_bytes(const struct sigv4_request *r)
{
    size_t n = 0;
    for (size_t i = 0; i < r->headers_n; i++)
        n += strlen(r->headers[i].name) + strlen(r->headers[i].value) + 2;
    return n;
}

static const char *header_names(struct arena *arena, const struct sigv4_request *r)
{
    char *names = arena_alloc(arena, headers_bytes(r) + 1), *at = names;
    for (size_t i = 0; i < r->headers_n; i++)
        at = put(at, r->headers[i].name, i + 1 < r->headers_n ? ';' : '\0');
    return names;
}

void sigv4_request_hash(struct arena *arena, const struct sigv4_request *r,
                        char out[SIGV4_HASH_TEXT_SIZE])
{
    char *lines = arena_alloc(arena, headers_bytes(r) + 1), *at = lines;
    for (size_t i = 0; i < r->headers_n; i++) {
        const struct sigv4_header *h = &r->headers[i];
        ASSERT(i == 0 || strcmp(h[-1].name, h->name) < 0);
        at = put(put(at, h->name, ':'), h->value, '\n');
    }
    const char *const parts[] = { r->method,      r->path, r->query, lines, header_names(arena, r),
                                  r->payload_hash };
    size_t n = 0;
    for (size_t i = 0; i < sizeof parts / sizeof *parts; i++) n += strlen(parts[i]) + 1;
    const char *text = at = arena_alloc(arena, n);
    for (size_t i = 0; i < sizeof parts / sizeof *parts; i++) at = put(at, parts[i], '\n');
    sigv4_hash(slice_of(text, n - 1), out);
}

EVP_MAC_CTX *sigv4_signing_key_new(const struct sigv4_scope *scope, struct slice secret)
{
    char digest[] = "SHA256", first_key[4 + AWS_KEY_SIZE], date[SIGV4_DATE_LENGTH + 1] = "";
    const OSSL_PARAM parameters[] = { OSSL_PARAM_utf8_string("digest", digest, strlen(digest)),
                                      OSSL_PARAM_END };
    const char *const steps[] = { date, scope->region, scope->service, "aws4_request" };
    uint8_t next_key[HASH_BYTES];
    EVP_MAC *algorithm = EVP_MAC_fetch(NULL, "HMAC", NULL);
    EVP_MAC_CTX *key = algorithm != NULL ? EVP_MAC_CTX_new(algorithm) : NULL;
    ASSERT(key != NULL);
    EVP_MAC_free(algorithm);
    memcpy(date, scope->time, SIGV4_DATE_LENGTH);
    snprintf(first_key, sizeof first_key, "AWS4%.*s", (int)secret.n, secret.at);
    int is_keyed = EVP_MAC_init(key, (const uint8_t *)first_key, strlen(first_key), parameters);
    for (size_t i = 0; i < sizeof steps / sizeof *steps; i++) {
        hmac(key, (const char *const[]){ steps[i], NULL }, next_key);
        is_keyed &= EVP_MAC_init(key, next_key, sizeof next_key, NULL);
    }
    ASSERT(is_keyed);
    explicit_bzero(first_key, sizeof first_key);
    explicit_bzero(next_key, sizeof next_key);
    return key;
}

void sigv4_sign_with(EVP_MAC_CTX *key, const struct sigv4_scope *scope, const char *request_hash,
                     char out[SIGV4_HASH_TEXT_SIZE])
{
    char date[SIGV4_DATE_LENGTH + 1] = "";
    uint8_t signature[HASH_BYTES];
    memcpy(date, scope->time, SIGV4_DATE_LENGTH);
    hmac(key,
         (const char *const[]){ "AWS4-HMAC-SHA256\n", scope->time, "\n", date, "/", scope->region,
                                "/", scope->service, "/aws4_request\n", request_hash, NULL },
         signature);
    hex_encode(slice_of(signature, SIGV4_HASH_TEXT_SIZE / 2), out);
}

void sigv4_sign(const struct sigv4_scope *scope, struct slice secret, const char *request_hash,
                char out[SIGV4_HASH_TEXT_SIZE])
{
    EVP_MAC_CTX *key = sigv4_signing_key_new(scope, secret);
    sigv4_sign_with(key, scope, request_hash, out);
    EVP_MAC_CTX_free(key);
}

static const char *signature_of(struct arena *arena, const struct sigv4_request *r,
                                const struct sigv4_scope *scope, const char *secret)
{
    char hash[SIGV4_HASH_TEXT_SIZE], *signature = arena_alloc(arena, SIGV4_HASH_TEXT_SIZE);
    sigv4_request_hash(arena, r, hash);
    sigv4_sign(scope, slice_of_text(secret), hash, signature);
    return signature;
}

const char *sigv4_authorization(struct arena *arena, const struct sigv4_request *r,
                                const struct aws_credentials *credentials)
{
    const struct sigv4_scope scope = { r->time, r->region, r->service != NULL ? r->service : "s3" };
    return arena_printf(arena, "AWS4-HMAC-SHA256 Credential=%s/%s,SignedHeaders=%s,Signature=%s",
                        credentials->access_key_id, scope_text(arena, &scope),
                        header_names(arena, r),
                        signature_of(arena, r, &scope, credentials->secret_access_key));
}

const char *sigv4_presign_msk(struct arena *arena, const struct aws_credentials *credentials,
                              const char *region, int64_t wall_ms)
{
    const struct sigv4_header host = { "host",
                                       arena_printf(arena, "kafka.%s.amazonaws.com", region) };
    char empty_hash[SIGV4_HASH_TEXT_SIZE];
    sigv4_hash(slice_of_text(""), empty_hash);
    struct sigv4_request r = { .method = "GET",
                               .path = "/",
                               .headers = &host,
                               .headers_n = 1,
                               .payload_hash = empty_hash,
                               .time = sigv4_time(arena, wall_ms),
                               .region = region };
    const struct sigv4_scope scope = { r.time, region, "kafka-cluster" };
    const char *signer =
        arena_printf(arena, "%s/%s", credentials->access_key_id, scope_text(arena, &scope));
    const char *token = sigv4_encode(arena, credentials->session_token, SIGV4_QUERY_VALUE);
    r.query = arena_printf(
        arena,
        "Action=kafka-cluster%%3AConnect&X-Amz-Algorithm=AWS4-HMAC-SHA256&X-Amz-Credential=%s"
        "&X-Amz-Date=%s&X-Amz-Expires=900%s%s&X-Amz-SignedHeaders=host",
        sigv4_encode(arena, signer, SIGV4_QUERY_VALUE), r.time,
        token[0] != '\0' ? "&X-Amz-Security-Token=" : "", token);
    const char *signature = signature_of(arena, &r, &scope, credentials->secret_access_key);
    return arena_printf(arena, "https://%s/?%s&X-Amz-Signature=%s&User-Agent=flotilla", host.value,
                        r.query, signature);
}
