#include "common/s3/s3_request.h"

#include <inttypes.h>
#include <openssl/err.h>
#include <openssl/evp.h>

#include "common/base/base64.h"
#include "common/base/hex.h"
#include "common/cloud/sigv4.h"

enum { MD5_BYTES = 16 };

/* False if the system's OpenSSL policy forbids the algorithm. */
static bool digest_body(const struct object_attempt *a, const EVP_MD *algorithm, uint8_t *out)
{
    EVP_MD_CTX *context = EVP_MD_CTX_new();
    ASSERT(context != NULL);
    bool ok = EVP_DigestInit_ex(context, algorithm, NULL) == 1;
    for (size_t i = 0; ok && i < a->pieces_n; i++)
        ok = EVP_DigestUpdate(context, a->pieces[i].slice.at, a->pieces[i].slice.n) == 1;
    ok = ok && EVP_DigestFinal_ex(context, out, NULL) == 1;
    EVP_MD_CTX_free(context);
    if (!ok) ERR_clear_error();
    return ok;
}

static const char *payload_hash(struct arena *arena, const struct object_attempt *a)
{
    uint8_t hash[EVP_MAX_MD_SIZE];
    char *text = arena_alloc(arena, SIGV4_HASH_TEXT_SIZE);
    bool is_hashed = digest_body(a, EVP_sha256(), hash);
    ASSERT(is_hashed);
    hex_encode(slice_of(hash, SIGV4_HASH_TEXT_SIZE / 2), text);
    return text;
}

/* Some stores do not verify the payload hash, but all verify this. */
static const char *content_md5(struct arena *arena, const struct object_attempt *a)
{
    uint8_t hash[EVP_MAX_MD_SIZE];
    if (a->verb != BUCKET_PUT || !digest_body(a, EVP_md5(), hash)) return NULL;
    return base64_encode_in(arena, slice_of(hash, MD5_BYTES));
}

static const char *range(struct arena *arena, const struct object_attempt *a)
{
    if (a->verb != BUCKET_GET || a->is_whole) return NULL;
    return arena_printf(arena, "bytes=%" PRIu64 "-%" PRIu64, a->position,
                        a->position + a->size_bytes - 1);
}

/* Cheaper classes charge for a minimum size and lifetime. Markers are empty, and backups and
 * heartbeats are rewritten every few minutes, so they keep the bucket's default. */
static const char *storage_class(const struct s3_request_input *in)
{
    const struct object_attempt *a = in->attempt;
    if (in->config->storage_class[0] == '\0' || a->verb != BUCKET_PUT || a->size_bytes == 0)
        return NULL;
    size_t prefix_n = strlen(in->config->prefix);
    const char *key = a->key + prefix_n + (prefix_n > 0);
    bool is_rewritten = strncmp(key, "backup/", 7) == 0 || strncmp(key, "owner/", 6) == 0;
    return is_rewritten ? NULL : in->config->storage_class;
}

static const char *list_query(struct arena *arena, const struct s3_request_input *in)
{
    const struct object_attempt *a = in->attempt;
    const char *query =
        arena_printf(arena, "list-type=2&max-keys=%d&prefix=%s", BUCKET_LIST_PAGE_MAX,
                     sigv4_encode(arena, a->key, SIGV4_QUERY_VALUE));
    if (in->continuation_token != NULL)
        return arena_printf(arena, "continuation-token=%s&%s",
                            sigv4_encode(arena, in->continuation_token, SIGV4_QUERY_VALUE), query);
    if (a->start_after[0] == '\0') return query;
    return arena_printf(arena, "%s&start-after=%s", query,
                        sigv4_encode(arena, a->start_after, SIGV4_QUERY_VALUE));
}

static const char *path_of(struct arena *arena, const struct s3_request_input *in)
{
    const struct config_remote *config = in->config;
    if (in->attempt->verb == BUCKET_LIST)
        return arena_printf(arena, "/%s", config->path_style ? config->bucket : "");
    const char *key = sigv4_encode(arena, in->attempt->key, SIGV4_PATH);
    return config->path_style ? arena_printf(arena, "/%s/%s", config->bucket, key)
                              : arena_printf(arena, "/%s", key);
}

struct s3_request s3_request_build(struct arena *arena, const struct s3_request_input *in)
{
    static const char *const methods[BUCKET_VERBS] = { [BUCKET_PUT] = "PUT",
                                                       [BUCKET_GET] = "GET",
                                                       [BUCKET_DELETE] = "DELETE",
                                                       [BUCKET_LIST] = "GET" };
    const struct object_attempt *a = in->attempt;
    const struct config_remote *config = in->config;
    const char *authority = strstr(config->endpoint, "://") + 3;
    const char *host =
        config->path_style ? authority : arena_printf(arena, "%s.%s", config->bucket, authority);
    const char *token = in->credentials->session_token;
    bool uses_kms = a->verb == BUCKET_PUT && config->kms_key[0] != '\0';
    struct sigv4_request r = { .method = methods[a->verb],
                               .path = path_of(arena, in),
                               .query = a->verb == BUCKET_LIST ? list_query(arena, in) : "",
                               .payload_hash = payload_hash(arena, a),
                               .time = sigv4_time(arena, in->wall_ms),
                               .region = config->region };
    struct sigv4_header headers[S3_HEADERS_MAX - 1] = {
        { "content-md5", content_md5(arena, a) },
        { "host", host },
        { "if-none-match", a->if_absent && !in->omits_condition ? "*" : NULL },
        { "range", range(arena, a) },
        { "x-amz-content-sha256", r.payload_hash },
        { "x-amz-date", r.time },
        { "x-amz-security-token", token[0] != '\0' ? token : NULL },
        { "x-amz-server-side-encryption", uses_kms ? "aws:kms" : NULL },
        { "x-amz-server-side-encryption-aws-kms-key-id", uses_kms ? config->kms_key : NULL },
        { "x-amz-storage-class", storage_class(in) },
    };
    struct s3_request out = { .method = r.method };
    for (size_t i = 0; i < sizeof headers / sizeof *headers; i++) {
        if (headers[i].value == NULL) continue;
        out.headers[out.headers_n++] =
            arena_printf(arena, "%s: %s", headers[i].name, headers[i].value);
        headers[r.headers_n++] = headers[i];
    }
    r.headers = headers;
    out.headers[out.headers_n++] =
        arena_printf(arena, "authorization: %s", sigv4_authorization(arena, &r, in->credentials));
    out.url = arena_printf(arena, "%.*s%s%s%s%s", (int)(authority - config->endpoint),
                           config->endpoint, host, r.path, r.query[0] != '\0' ? "?" : "", r.query);
    return out;
}
