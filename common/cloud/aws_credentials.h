/* AWS credentials, and their file in the format of ~/.aws/credentials or of a file of
 * environment variables. The functions are pure, and no error repeats anything from the file. */
#ifndef FLOTILLA_CLOUD_AWS_CREDENTIALS_H
#define FLOTILLA_CLOUD_AWS_CREDENTIALS_H

#include "common/base/err.h"
#include "common/base/slice.h"

enum { AWS_KEY_SIZE = 256, AWS_TOKEN_SIZE = 8192 };

/* Printable ASCII without spaces, so each can stand in an HTTP header. */
struct aws_credentials {
    char access_key_id[AWS_KEY_SIZE];
    char secret_access_key[AWS_KEY_SIZE];
    char session_token[AWS_TOKEN_SIZE]; /* may be empty */
};

/* Of a file with several profiles, it takes [default]. */
bool aws_credentials_parse(struct slice text, struct aws_credentials *out, struct err *err);
/* The same if `profile` is empty. Otherwise a file that has profiles must have that one. */
bool aws_credentials_parse_profile(struct slice text, const char *profile,
                                   struct aws_credentials *out, struct err *err);

/* Makes one line for logs and the status out of a store's text: printable ASCII without double
 * quotes, in which the credentials are replaced, because stores like to repeat them. */
void aws_credentials_redact(const struct aws_credentials *c, const char *text, char *out,
                            size_t size);

#endif
