#include "common/net/http_credentials.h"

#include <ctype.h>
#include <stdio.h>

#include "common/tls/pem.h"

struct http_paths http_paths_of(struct http_files files)
{
    struct http_paths paths;
    snprintf(paths.cert, sizeof paths.cert, "%s", files.cert != NULL ? files.cert : "");
    snprintf(paths.key, sizeof paths.key, "%s", files.key != NULL ? files.key : "");
    snprintf(paths.token, sizeof paths.token, "%s", files.token != NULL ? files.token : "");
    return paths;
}

static enum status read_token(struct env *env, const char *path, struct small_file *out,
                              struct err *err)
{
    enum status s = small_file_read(env, path, SMALL_FILE_SECRET, out, err);
    if (s != STATUS_OK) return s;
    size_t n = strlen(out->text);
    while (n > 0 && isspace((unsigned char)out->text[n - 1])) out->text[--n] = '\0';
    if (n >= HTTP_TOKEN_BYTES_MIN && strpbrk(out->text, "\r\n") == NULL) return STATUS_OK;
    err_set(err,
            "%s must hold one line with a token of at least %d characters; create one with "
            "`openssl rand -hex 32`",
            path, HTTP_TOKEN_BYTES_MIN);
    return STATUS_INVALID;
}

enum status http_credentials_read(struct env *env, const struct http_paths *paths,
                                  struct http_credentials *out, struct err *err)
{
    enum status s = STATUS_OK;
    *out = (struct http_credentials){ 0 };
    if (paths->cert[0] != '\0') {
        struct pem_credentials own;
        if (!pem_read_credentials(env, paths->cert, paths->key, &own, err)) return STATUS_INVALID;
        out->cert = pem_certificates_text(own.leaf, own.intermediates);
        out->key = pem_key_text(own.key);
        pem_credentials_close(&own);
    }
    if (paths->token[0] != '\0') s = read_token(env, paths->token, &out->token, err);
    return s;
}

void http_credentials_close(struct http_credentials *c)
{
    small_file_close(&c->cert);
    small_file_close(&c->key);
    small_file_close(&c->token);
}

static bool same_text(const struct small_file *a, const struct small_file *b)
{
    return slice_equal(slice_of(a->text, a->size_bytes), slice_of(b->text, b->size_bytes));
}

bool http_credentials_same_certificate(const struct http_credentials *a,
                                       const struct http_credentials *b)
{
    return same_text(&a->cert, &b->cert) && same_text(&a->key, &b->key);
}
