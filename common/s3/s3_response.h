/* Decides what an HTTP response means for an attempt. Pure. */
#ifndef FLOTILLA_S3_S3_RESPONSE_H
#define FLOTILLA_S3_S3_RESPONSE_H

#include "common/remote/object_store.h"

enum { S3_FAILURE_SIZE = 1280 };

struct s3_response {
    long status;
    const char *content_range; /* may be NULL */
    bool has_etag;
    struct slice body;
    bool is_body_cut; /* it was longer than the request allows */
};

/* Unless the outcome is OK, `failure` explains it. That text may contain anything that the store has
 * sent. The body of a listing is not examined. */
enum bucket_outcome s3_response_outcome(const struct object_attempt *a, const struct s3_response *r,
                                        char failure[S3_FAILURE_SIZE]);
/* Whether the response says that the store does not implement If-None-Match. */
bool s3_response_refuses_condition(long status, struct slice body);

#endif
