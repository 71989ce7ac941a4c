#include "common/s3/s3_response.h"

#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>

#include "common/s3/s3_xml.h"

enum {
    HTTP_OK = 200,
    HTTP_NO_CONTENT = 204,
    HTTP_PARTIAL_CONTENT = 206,
    HTTP_BAD_REQUEST = 400,
    HTTP_NOT_FOUND = 404,
    HTTP_REQUEST_TIMEOUT = 408,
    HTTP_CONFLICT = 409,
    HTTP_PRECONDITION_FAILED = 412,
    HTTP_RANGE_NOT_SATISFIABLE = 416,
    HTTP_TOO_MANY_REQUESTS = 429,
    HTTP_NOT_IMPLEMENTED = 501,
};

static bool has_requested_range(const struct object_attempt *a, const struct s3_response *r)
{
    char expected[64];
    int n = snprintf(expected, sizeof expected, "bytes %" PRIu64 "-%" PRIu64 "/", a->position,
                     a->position + a->size_bytes - 1);
    if ((r->status != HTTP_PARTIAL_CONTENT && r->status != HTTP_OK) || r->body.n != a->size_bytes)
        return false;
    /* A store may send the whole object as such if the range covers it. */
    if (r->content_range == NULL) return r->status == HTTP_OK && a->position == 0;
    return strncmp(r->content_range, expected, (size_t)n) == 0;
}

/* That is a fault of the object and not of the store, so retries would not help. */
static bool is_object_too_short(const struct object_attempt *a, const struct s3_response *r)
{
    if (a->verb != BUCKET_GET || a->is_whole) return false;
    if (r->status == HTTP_RANGE_NOT_SATISFIABLE) return true;
    const char *slash = r->content_range != NULL ? strchr(r->content_range, '/') : NULL;
    if (r->status / 100 != 2 || slash == NULL) return false;
    char *end;
    uint64_t object_bytes = strtoull(slash + 1, &end, 10);
    return end > slash + 1 && object_bytes < a->position + a->size_bytes;
}

/* NULL if the 2xx response is what the request asked for. */
static const char *mismatch(const struct object_attempt *a, const struct s3_response *r)
{
    if (a->verb == BUCKET_GET && !a->is_whole)
        return has_requested_range(a, r) && !r->is_body_cut ? NULL
                                                            : "it is not the requested range";
    if (r->is_body_cut) return "it is larger than expected";
    if (r->status != HTTP_OK && !(a->verb == BUCKET_DELETE && r->status == HTTP_NO_CONTENT))
        return "that status does not fit the request";
    /* Records leave the disks on the strength of this response, so a web server's 200 is not enough. */
    return a->verb == BUCKET_PUT && !r->has_etag ? "it has no ETag, so it is not from an S3 store"
                                                 : NULL;
}

static bool is_transient(long status, const char *code)
{
    static const char *const damaged_in_transit[] = { "BadDigest", "IncompleteBody",
                                                      "RequestTimeout",
                                                      "XAmzContentSHA256Mismatch" };
    for (size_t i = 0; i < sizeof damaged_in_transit / sizeof *damaged_in_transit; i++)
        if (strcmp(code, damaged_in_transit[i]) == 0) return true;
    /* KMS and some stores report throttling with the status 400 or 403. */
    if (strstr(code, "Throttl") != NULL || strcmp(code, "SlowDown") == 0) return true;
    return (status / 100 == 5 && status != HTTP_NOT_IMPLEMENTED) ||
           status == HTTP_REQUEST_TIMEOUT || status == HTTP_CONFLICT ||
           status == HTTP_TOO_MANY_REQUESTS;
}

static enum bucket_outcome classify_error(const struct object_attempt *a, long status,
                                          const char *code)
{
    /* A missing bucket, or a proxy without a route, says nothing about the object. */
    bool is_absent = status == HTTP_NOT_FOUND && strcmp(code, "NoSuchKey") == 0;
    if (is_absent && a->verb == BUCKET_GET) return BUCKET_NOT_FOUND;
    if (is_absent && a->verb == BUCKET_DELETE) return BUCKET_OK;
    if (status == HTTP_PRECONDITION_FAILED && a->if_absent) return BUCKET_EXISTS;
    return is_transient(status, code) ? BUCKET_UNAVAILABLE : BUCKET_REJECTED;
}

enum bucket_outcome s3_response_outcome(const struct object_attempt *a, const struct s3_response *r,
                                        char failure[S3_FAILURE_SIZE])
{
    if (is_object_too_short(a, r)) {
        snprintf(failure, S3_FAILURE_SIZE, "the object ends before the requested range does");
        return BUCKET_NOT_FOUND;
    }
    if (r->status / 100 == 2) {
        const char *why = mismatch(a, r);
        if (why == NULL) return BUCKET_OK;
        snprintf(failure, S3_FAILURE_SIZE, "the store responded with HTTP %ld, but %s", r->status,
                 why);
        return BUCKET_UNAVAILABLE;
    }
    struct s3_error e;
    s3_xml_parse_error(r->body, &e);
    snprintf(failure, S3_FAILURE_SIZE, "HTTP %ld%s%s%s%s%s", r->status,
             e.code[0] != '\0' ? " " : "", e.code, e.message[0] != '\0' ? ": " : "", e.message,
             r->status / 100 == 3
                 ? " (redirects are not followed; check remote.endpoint and remote.region)"
                 : "");
    return classify_error(a, r->status, e.code);
}

bool s3_response_refuses_condition(long status, struct slice body)
{
    struct s3_error e;
    if (status != HTTP_BAD_REQUEST) return status == HTTP_NOT_IMPLEMENTED;
    s3_xml_parse_error(body, &e);
    bool is_about_input =
        strcmp(e.code, "InvalidArgument") == 0 || strcmp(e.code, "InvalidRequest") == 0;
    return strcmp(e.code, "NotImplemented") == 0 || strcmp(e.code, "UnsupportedHeader") == 0 ||
           (is_about_input && strcasestr(e.message, "If-None-Match") != NULL);
}
