#include "common/s3/sigv4.h"

#include <openssl/hmac.h>
#include <stdio.h>

#include "common/base/assert.h"

enum { HASH_BYTES = 32, DATE_LENGTH = 8 };

void sigv4_hex(const uint8_t hash[32], char out[SIGV4_HASH_TEXT_SIZE])
{
    for (size_t i = 0; i < HASH_BYTES; i++) snprintf(out + 2 * i, 3, "%02x", hash[i]);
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

static void sign(const struct sigv4_request *r, const char *secret, const char *text,
                 char out[SIGV4_HASH_TEXT_SIZE])
{
    const char *const steps[] = { r->region, "s3", "aws4_request", text };
    char first_key[4 + S3_KEY_SIZE];
    uint8_t key[HASH_BYTES];
    snprintf(first_key, sizeof first_key, "AWS4%s", secret);
    hmac(slice_of_text(first_key), slice_of(r->time, DATE_LENGTH), key);
    explicit_bzero(first_key, sizeof first_key);
    for (size_t i = 0; i < sizeof steps / sizeof *steps; i++)
        hmac(slice_of(key, sizeof key), slice_of_text(steps[i]), key);
    sigv4_hex(key, out);
}

const char *sigv4_authorization(struct arena *arena, const struct sigv4_request *r,
                                const struct s3_credentials *credentials)
{
    const char *lines = "", *names = "";
    for (size_t i = 0; i < r->headers_n; i++) {
        const struct sigv4_header *h = &r->headers[i];
        ASSERT(i == 0 || strcmp(h[-1].name, h->name) < 0);
        lines = arena_printf(arena, "%s%s:%s\n", lines, h->name, h->value);
        names = arena_printf(arena, "%s%s%s", names, i > 0 ? ";" : "", h->name);
    }
    const char *canonical = arena_printf(arena, "%s\n%s\n%s\n%s\n%s\n%s", r->method, r->path,
                                         r->query, lines, names, r->payload_hash);
    uint8_t hash[HASH_BYTES];
    char hash_text[SIGV4_HASH_TEXT_SIZE], signature[SIGV4_HASH_TEXT_SIZE];
    int is_hashed = EVP_Digest(canonical, strlen(canonical), hash, NULL, EVP_sha256(), NULL);
    ASSERT(is_hashed);
    sigv4_hex(hash, hash_text);
    const char *scope =
        arena_printf(arena, "%.*s/%s/s3/aws4_request", DATE_LENGTH, r->time, r->region);
    sign(r, credentials->secret_access_key,
         arena_printf(arena, "AWS4-HMAC-SHA256\n%s\n%s\n%s", r->time, scope, hash_text), signature);
    return arena_printf(arena, "AWS4-HMAC-SHA256 Credential=%s/%s,SignedHeaders=%s,Signature=%s",
                        credentials->access_key_id, scope, names, signature);
}
