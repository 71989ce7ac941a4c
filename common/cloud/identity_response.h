/* Parses the bodies that identity services send. The input is untrusted, and the functions are pure.
 * An error never quotes a body that may hold a credential. */
#ifndef FLOTILLA_CLOUD_IDENTITY_RESPONSE_H
#define FLOTILLA_CLOUD_IDENTITY_RESPONSE_H

#include "common/cloud/identity.h"

/* These set the lifetime relative to `wall_ms`, so it is not positive for expired credentials. */
bool identity_parse_sts(struct slice xml, int64_t wall_ms, struct cloud_credential *out,
                        struct err *err);
bool identity_parse_role(struct slice json, int64_t wall_ms, struct cloud_credential *out,
                         struct err *err);

/* The claim `exp` in seconds, or 0 if the token is opaque. The signature is not checked. */
double identity_token_expiry_s(const char *token);
/* The lifetime is always positive. */
bool identity_parse_oauth(struct slice json, int64_t wall_ms, struct cloud_credential *out,
                          struct err *err);

struct identity_error {
    char code[64];
    char message[1024];
};

/* Understands the errors of AWS and of RFC 6749, and plain text. What is missing is left empty. The
 * result may repeat secrets of the request. */
void identity_parse_error(struct slice body, struct identity_error *out);

/* Whether the text is printable ASCII without spaces, and not empty. It can then stand in a header. */
bool identity_is_token(struct slice text);

#endif
