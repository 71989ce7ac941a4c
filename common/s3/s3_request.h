/* Turns an attempt into a signed HTTP request. Pure. */
#ifndef FLOTILLA_S3_S3_REQUEST_H
#define FLOTILLA_S3_S3_REQUEST_H

#include "common/cloud/aws_credentials.h"
#include "common/config/remote.h"
#include "common/remote/object_store.h"

enum { S3_HEADERS_MAX = 11 };

struct s3_request_input {
    const struct config_remote *config;
    const struct aws_credentials *credentials;
    const struct object_attempt *attempt;
    const char *continuation_token; /* LIST: of the previous response, or NULL */
    bool omits_condition;           /* PUT: the store has refused If-None-Match */
    int64_t wall_ms;
};

struct s3_request {
    const char *method;
    const char *url;
    char *headers[S3_HEADERS_MAX]; /* "name: value" */
    size_t headers_n;
};

/* Hashes the whole body of a PUT. The texts are allocated from the arena, which must have no limit. */
struct s3_request s3_request_build(struct arena *arena, const struct s3_request_input *in);

#endif
