/* The server's side of AWS Signature Version 4, for SQS and SNS. The functions are pure.
 *
 * Verification has two steps, so that the body is not hashed on the event loop. The connection's
 * thread reduces the request to a claim, and the loop checks that against the access key. */
#ifndef FLOTILLA_CLOUD_SIGV4_CLAIM_H
#define FLOTILLA_CLOUD_SIGV4_CLAIM_H

#include "common/cloud/sigv4.h"

enum {
    SIGV4_SKEW_MS_MAX = 15 * 60 * 1000,
    SIGV4_SIGNED_HEADERS_MAX = 32,
    SIGV4_KEY_ID_SIZE = 129,
    SIGV4_REGION_SIZE = 64,
};

struct sigv4_received {
    const char *method;
    const char *target; /* the path and the query, still percent-encoded */
    struct slice body;
    /* `name` is in lower case. Returns NULL if the request has no such header. */
    const char *(*header)(const void *owner, const char *name);
    const void *owner;
};

/* Plain data that does not refer to the request. */
struct sigv4_claim {
    const char *malformed; /* a static text for the client; if set, the other fields are empty */
    char key_id[SIGV4_KEY_ID_SIZE];
    char region[SIGV4_REGION_SIZE];
    char service[sizeof "sqs"]; /* or "sns" */
    char time[sizeof "20130524T000000Z"];
    int64_t time_ms;
    char request_hash[SIGV4_HASH_TEXT_SIZE];
    char signature[SIGV4_HASH_TEXT_SIZE];
};

/* Whether an Authorization header, which may be NULL, has one of Amazon's schemes. */
bool sigv4_is_scheme_of(const char *authorization);
void sigv4_claim_parse(const struct sigv4_received *request, struct sigv4_claim *out);
bool sigv4_claim_is_timely(const struct sigv4_claim *claim, int64_t wall_ms);

#endif
