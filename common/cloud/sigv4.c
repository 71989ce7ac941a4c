#include "common/cloud/sigv4.h"

#include <openssl/hmac.h>
#include <stdio.h>
#include <time.h>

#include "common/base/assert.h"

enum { HASH_BYTES = 32, DATE_LENGTH = 8 };

void sigv4_hex(const uint8_t hash[32], char out[SIGV4_HASH_TEXT_SIZE])
{
    static const char digits[] = "0123456789abcdef";
    for (size_t i = 0; i < HASH_BYTES; i++) {
        *out++ = digits[hash[i] >> 4];
        *out++ = digits[hash[i] & 15];
    }
    *out = '\0';
}

const char *sigv4_encode(struct arena *arena, const char *text, enum sigv4_part part)
{
    static const char unreserved[] =
        "ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz0123456789-._~";
    char *encoded = arena_alloc(arena, 3 * strlen(text) + 1), *at = encoded;
    for (; *text != '\0'; text++) {
        if (strchr(unreserved, *text) != NULL || (*text == '/' && part == SIGV4_PATH))
            *at++ = *text;
        else
            at += snprintf(at, 4, "%%%02X", (unsigned)(uint8_t)*text);
    }
    return encoded;
}

static void hmac(struct slice key, struct slice message, uint8_t out[HASH_BYTES])
{
    uint8_t result[HASH_BYTES]; /* `out` may be the key */
    const uint8_t *done =
        HMAC(EVP_sha256(), key.at, (int)key.n, message.at, message.n, result, NULL);
    ASSERT(done != NULL);
    memcpy(out, result, sizeof result);
    explicit_bzero(result, sizeof result);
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
    sigv4_hex(hash, out);
}

static const char *scope_text(struct arena *arena, const struct sigv4_scope *s)
{
    return arena_printf(arena, "%.*s/%s/%s/aws4_request", DATE_LENGTH, s->time, s->region,
                        s->service);
}

static const char *header_names(struct arena *arena, const struct sigv4_request *r)
{
    const char *names = "";
    for (size_t i = 0; i < r->headers_n; i++)
        names = arena_printf(arena, "%s%s%s", names, i > 0 ? ";" : "", r->headers[i].name);
    return names;
}

void sigv4_request_hash(struct arena *arena, const struct sigv4_request *r,
                        char out[SIGV4_HASH_TEXT_SIZE])
{
    const char *lines = "";
    for (size_t i = 0; i < r->headers_n; i++) {
        const struct sigv4_header *h = &r->headers[i];
        ASSERT(i == 0 || strcmp(h[-1].name, h->name) < 0);
        lines = arena_printf(arena, "%s%s:%s\n", lines, h->name, h->value);
    }
    const char *text = arena_printf(arena, "%s\n%s\n%s\n%s\n%s\n%s", r->method, r->path, r->query,
                                    lines, header_names(arena, r), r->payload_hash);
    sigv4_hash(slice_of_text(text), out);
}

void sigv4_sign(struct arena *arena, const struct sigv4_scope *scope, struct slice secret,
                const char *request_hash, char out[SIGV4_HASH_TEXT_SIZE])
{
    const char *text = arena_printf(arena, "AWS4-HMAC-SHA256\n%s\n%s\n%s", scope->time,
                                    scope_text(arena, scope), request_hash);
    const char *const steps[] = { scope->region, scope->service, "aws4_request", text };
    char first_key[4 + AWS_KEY_SIZE];
    uint8_t key[HASH_BYTES];
    snprintf(first_key, sizeof first_key, "AWS4%.*s", (int)secret.n, secret.at);
    hmac(slice_of_text(first_key), slice_of(scope->time, DATE_LENGTH), key);
    explicit_bzero(first_key, sizeof first_key);
    for (size_t i = 0; i < sizeof steps / sizeof *steps; i++)
        hmac(slice_of(key, sizeof key), slice_of_text(steps[i]), key);
    sigv4_hex(key, out);
}

static const char *signature_of(struct arena *arena, const struct sigv4_request *r,
                                const struct sigv4_scope *scope, const char *secret)
{
    char hash[SIGV4_HASH_TEXT_SIZE], *signature = arena_alloc(arena, SIGV4_HASH_TEXT_SIZE);
    sigv4_request_hash(arena, r, hash);
    sigv4_sign(arena, scope, slice_of_text(secret), hash, signature);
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
