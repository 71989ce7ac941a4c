/* The routes, and the responses that they share. Everything here runs off the event loop. */
#ifndef FLOTILLA_BROKER_REST_ROUTES_H
#define FLOTILLA_BROKER_REST_ROUTES_H

#include <jansson.h>

#include "broker/gateway/exchange.h"

#define ROUTE_TYPE "application/vnd.kafka.v2+json"
#define ROUTE_TYPE_JSON "application/vnd.kafka.json.v2+json"
#define ROUTE_TYPE_BINARY "application/vnd.kafka.binary.v2+json"

/* The `error_code` of a response. Its first three digits are the HTTP status. */
enum route_error {
    ROUTE_BAD_REQUEST = 40001,
    ROUTE_OFFSET_OUT_OF_RANGE = 40002,
    ROUTE_UNAUTHENTICATED = 40101,
    ROUTE_FORBIDDEN = 40301,
    ROUTE_UNKNOWN = 40400,
    ROUTE_NO_TOPIC = 40401,
    ROUTE_NO_PARTITION = 40402,
    ROUTE_WRONG_METHOD = 40501,
    ROUTE_NOT_ACCEPTABLE = 40601,
    ROUTE_TOO_LARGE = 41301,
    ROUTE_WRONG_TYPE = 41501,
    ROUTE_INVALID_RECORD = 42201,
    ROUTE_UNREADABLE_BATCH = 42202,
    ROUTE_THROTTLED = 42901,
    ROUTE_UNSUPPORTED = 50101,
    ROUTE_UNAVAILABLE = 50301,
    ROUTE_OUTCOME_UNKNOWN = 50302,
};

struct route_read {
    struct slice topic;
    int64_t partition, timeout_ms, max_bytes;
    int64_t offset; /* -1: the log start offset */
};

void route_list_topics(struct exchange *x);
void route_write_records(struct exchange *x, struct slice topic);
void route_read_records(struct exchange *x, const struct route_read *query);

void route_respond(struct exchange *x, json_t *take_body);
/* The body of an error of Kafka's protocol. `text` may be null. */
json_t *route_kafka_error(enum kafka_error error, struct slice text);
/* Reports the error with this body to the gateway, and returns the status of its response. */
int route_note_error(struct exchange *x, const json_t *body);

/* These respond with an error, and return false. */
__attribute__((format(printf, 3, 4))) bool route_fail(struct exchange *x, enum route_error code,
                                                      const char *format, ...);
bool route_fail_kafka(struct exchange *x, enum kafka_error error);
bool route_fail_partition(struct exchange *x, int64_t partition, size_t partitions_n);

#endif
