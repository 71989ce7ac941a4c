/* Finds the route of a request, and reads its path and query. */
#include "broker/rest/rest.h"

#include <stdlib.h>

#include "broker/rest/routes.h"
#include "common/base/percent.h"

enum { SEGMENTS_MAX = 5, TIMEOUT_MS_MAX = 30000, READ_BYTES_DEFAULT = MIB(1) };

/* A text with an escaped NUL stays as it is, since the NUL would cut it short. */
static char *decode_in_place(char *text)
{
    if (strstr(text, "%00") == NULL) percent_decode(slice_of_text(text), PERCENT_SEGMENT, text);
    return text;
}

static bool parse_number(struct exchange *x, const char *name, const char *text, int64_t *out)
{
    size_t digits = strspn(text, "0123456789");
    if (digits == 0 || digits > 18 || text[digits] != '\0')
        return route_fail(x, ROUTE_BAD_REQUEST, "%s must be a number from 0, not '%s'.", name,
                          text);
    *out = strtoll(text, NULL, 10);
    return true;
}

static bool parse_parameter(struct exchange *x, char *pair, struct route_read *out)
{
    const char *name = decode_in_place(strsep(&pair, "="));
    const char *value = pair != NULL ? decode_in_place(pair) : "";
    if (strcmp(name, "offset") == 0) return parse_number(x, name, value, &out->offset);
    if (strcmp(name, "timeout") == 0) return parse_number(x, name, value, &out->timeout_ms);
    if (strcmp(name, "max_bytes") == 0) return parse_number(x, name, value, &out->max_bytes);
    return route_fail(x, ROUTE_BAD_REQUEST,
                      "Unknown parameter '%s'. The parameters are offset, timeout and max_bytes.",
                      name);
}

static void serve_read(struct exchange *x, const char *topic, const char *partition, char *query)
{
    struct route_read q = { .topic = slice_of_text(topic),
                            .offset = -1,
                            .max_bytes = READ_BYTES_DEFAULT };
    if (!parse_number(x, "The partition", partition, &q.partition)) return;
    for (char *pair; (pair = strsep(&query, "&")) != NULL;)
        if (*pair != '\0' && !parse_parameter(x, pair, &q)) return;
    if (q.timeout_ms > TIMEOUT_MS_MAX) q.timeout_ms = TIMEOUT_MS_MAX;
    if (q.max_bytes > (int64_t)LIMIT_HTTP_API_BODY_BYTES) q.max_bytes = LIMIT_HTTP_API_BODY_BYTES;
    route_read_records(x, &q);
}

static bool begin(struct exchange *x, const char *method, const char *operation)
{
    const char *given = strcmp(x->request.method, "HEAD") == 0 ? "GET" : x->request.method;
    x->operation = operation;
    if (strcmp(given, method) == 0) return true;
    route_fail(x, ROUTE_WRONG_METHOD, "This route supports only %s.", method);
    exchange_add_header(x, "Allow", method);
    return false;
}

/* Returns SEGMENTS_MAX + 1 if there are more. */
static size_t split_path(char *path, const char *out[SEGMENTS_MAX])
{
    size_t n = 0;
    for (char *segment; (segment = strsep(&path, "/")) != NULL;) {
        if (*segment == '\0') continue;
        if (n == SEGMENTS_MAX) return n + 1;
        out[n++] = decode_in_place(segment);
    }
    return n;
}

static void serve(struct exchange *x)
{
    const char *path[SEGMENTS_MAX] = { "" };
    char *query = arena_text(&x->arena, slice_of_text(x->request.target));
    size_t n = split_path(strsep(&query, "?"), path);
    bool is_topics = strcmp(path[0], "topics") == 0;
    if (is_topics && n > 1) exchange_set_topic(x, slice_of_text(path[1]));
    if (is_topics && n == 1) {
        if (begin(x, "GET", "ListTopics")) route_list_topics(x);
    } else if (is_topics && n == 2) {
        if (begin(x, "POST", "WriteRecords")) route_write_records(x, slice_of_text(path[1]));
    } else if (is_topics && n == 5 && strcmp(path[2], "partitions") == 0 &&
               strcmp(path[4], "records") == 0) {
        if (begin(x, "GET", "ReadRecords")) serve_read(x, path[1], path[3], query);
    } else if (strcmp(path[0], "consumers") == 0) {
        route_fail(x, ROUTE_UNSUPPORTED,
                   "Consumer instances are not supported. To share work among consumers, use "
                   "Amazon SQS's protocol at this address.");
    } else {
        route_fail(x, ROUTE_UNKNOWN,
                   "Unknown route. This address serves GET /topics, POST /topics/TOPIC, "
                   "GET /topics/TOPIC/partitions/N/records and Amazon SQS's protocols.");
    }
}

static void reject(struct exchange *x, enum exchange_rejection why, const char *message)
{
    enum route_error code;
    switch (why) {
    case EXCHANGE_FORBIDDEN: code = ROUTE_FORBIDDEN; break;
    case EXCHANGE_TOO_LARGE: code = ROUTE_TOO_LARGE; break;
    case EXCHANGE_BUSY:
    case EXCHANGE_UNAVAILABLE: code = ROUTE_UNAVAILABLE; break;
    default: code = ROUTE_UNAUTHENTICATED;
    }
    route_fail(x, code, "%s", message);
}

const struct exchange_protocol rest_protocol = { .serve = serve, .reject = reject };
