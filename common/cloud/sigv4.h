/* AWS Signature Version 4 for S3, MSK and SQS. The functions are pure.
 *
 * libcurl can sign too, but the versions in Debian get the payload hash or the query wrong. */
#ifndef FLOTILLA_CLOUD_SIGV4_H
#define FLOTILLA_CLOUD_SIGV4_H

#include <openssl/types.h>

#include "common/base/arena.h"
#include "common/cloud/aws_credentials.h"

enum { SIGV4_HASH_TEXT_SIZE = 65, SIGV4_DATE_LENGTH = 8 };

struct sigv4_header {
    const char *name; /* in lower case */
    const char *value;
};

struct sigv4_request {
    const char *method;
    const char *path;                   /* encoded */
    const char *query;                  /* encoded, and sorted by name */
    const struct sigv4_header *headers; /* sorted by name; all are signed */
    size_t headers_n;
    const char *payload_hash; /* SHA-256 in hex */
    const char *time;         /* as in x-amz-date: "20130524T000000Z" */
    const char *region;
    const char *service; /* NULL means "s3" */
};

struct sigv4_scope {
    const char *time, *region, *service;
};

/* The results are allocated from the arena, which must have no limit. */

/* The value of the Authorization header. */
const char *sigv4_authorization(struct arena *arena, const struct sigv4_request *request,
                                const struct aws_credentials *credentials);

/* The URL that MSK accepts as a login for 15 minutes. */
const char *sigv4_presign_msk(struct arena *arena, const struct aws_credentials *credentials,
                              const char *region, int64_t wall_ms);

/* The two steps of signing. The first ignores the request's time, region and service. */
void sigv4_request_hash(struct arena *arena, const struct sigv4_request *request,
                        char out[SIGV4_HASH_TEXT_SIZE]);
void sigv4_sign(const struct sigv4_scope *scope, struct slice secret, const char *request_hash,
                char out[SIGV4_HASH_TEXT_SIZE]);

/* The two parts of sigv4_sign. A key serves its scope's whole day; EVP_MAC_CTX_free releases it. */
EVP_MAC_CTX *sigv4_signing_key_new(const struct sigv4_scope *scope, struct slice secret);
void sigv4_sign_with(EVP_MAC_CTX *key, const struct sigv4_scope *scope, const char *request_hash,
                     char out[SIGV4_HASH_TEXT_SIZE]);

const char *sigv4_time(struct arena *arena, int64_t wall_ms);

enum sigv4_part { SIGV4_PATH, SIGV4_QUERY_VALUE };
const char *sigv4_encode(struct arena *arena, const char *text, enum sigv4_part part);

void sigv4_hash(struct slice bytes, char out[SIGV4_HASH_TEXT_SIZE]);

#endif
