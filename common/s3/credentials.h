/* The credentials file of the bucket, in the format of ~/.aws/credentials or of a file of
 * environment variables. The functions are pure, and no error repeats anything from the file. */
#ifndef FLOTILLA_S3_CREDENTIALS_H
#define FLOTILLA_S3_CREDENTIALS_H

#include "common/base/err.h"
#include "common/base/slice.h"

enum { S3_KEY_SIZE = 256, S3_TOKEN_SIZE = 8192 };

/* Printable ASCII without spaces, so each can stand in an HTTP header. */
struct s3_credentials {
    char access_key_id[S3_KEY_SIZE];
    char secret_access_key[S3_KEY_SIZE];
    char session_token[S3_TOKEN_SIZE]; /* may be empty */
};

/* Of a file with several profiles, it takes [default]. */
bool s3_credentials_parse(struct slice text, struct s3_credentials *out, struct err *err);

/* Makes one line for logs and the status out of a store's text: printable ASCII without double
 * quotes, in which the credentials are replaced, because stores like to repeat them. */
void s3_credentials_redact(const struct s3_credentials *c, const char *text, char *out,
                           size_t size);

#endif
