/* The certificate, key and bearer token of the HTTP server, as read from their files. Any thread. */
#ifndef FLOTILLA_NET_HTTP_CREDENTIALS_H
#define FLOTILLA_NET_HTTP_CREDENTIALS_H

#include "common/env/small_file.h"
#include "common/net/http.h"

enum { HTTP_PATH_SIZE = 512, HTTP_TOKEN_BYTES_MIN = 16 };

/* A copy of struct http_files. An empty path is unset. */
struct http_paths {
    char cert[HTTP_PATH_SIZE], key[HTTP_PATH_SIZE], token[HTTP_PATH_SIZE];
};

struct http_paths http_paths_of(struct http_files files);

/* The text of a file whose path is unset is NULL. The token has no trailing white space. */
struct http_credentials {
    struct small_file cert, key, token;
};

/* Blocks. Close `out` in any case. */
enum status http_credentials_read(struct env *env, const struct http_paths *paths,
                                  struct http_credentials *out, struct err *err);
void http_credentials_close(struct http_credentials *c);
bool http_credentials_same_certificate(const struct http_credentials *a,
                                       const struct http_credentials *b);

#endif
