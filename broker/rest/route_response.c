#include "broker/rest/routes.h"

#include <stdarg.h>
#include <stdio.h>

#include "common/base/assert.h"

enum { MESSAGE_SIZE = 1024 };

static const struct {
    enum kafka_error error;
    enum route_error code;
    const char *text; /* NULL: the handler's */
} kafka_errors[] = {
    { KAFKA_UNKNOWN_TOPIC_OR_PARTITION, ROUTE_NO_TOPIC,
      "The topic does not exist. Create it with `flotilla topic create`." },
    { KAFKA_UNKNOWN_TOPIC_ID, ROUTE_NO_TOPIC, "The topic has been deleted." },
    { KAFKA_TOPIC_AUTHORIZATION_FAILED, ROUTE_FORBIDDEN,
      "The user may not do this. Writing needs Write on the topic, and on the target of a staging "
      "topic. Reading needs Read." },
    { KAFKA_POLICY_VIOLATION, ROUTE_FORBIDDEN, NULL },
    { KAFKA_INVALID_TOPIC, ROUTE_FORBIDDEN, NULL },
    { KAFKA_MESSAGE_TOO_LARGE, ROUTE_TOO_LARGE, NULL },
    { KAFKA_INVALID_RECORD, ROUTE_INVALID_RECORD, NULL },
    { KAFKA_INVALID_TIMESTAMP, ROUTE_INVALID_RECORD, NULL },
    { KAFKA_THROTTLING_QUOTA_EXCEEDED, ROUTE_THROTTLED,
      "The user is over a quota, or the partition's leader is at a limit. Try again later." },
    { KAFKA_LEADER_NOT_AVAILABLE, ROUTE_UNAVAILABLE,
      "The broker's metadata is incomplete. Try again." },
    { KAFKA_REQUEST_TIMED_OUT, ROUTE_OUTCOME_UNKNOWN,
      "The partition's leader did not confirm the request in time. A write may still take effect." },
    { KAFKA_NOT_ENOUGH_REPLICAS_AFTER_APPEND, ROUTE_OUTCOME_UNKNOWN, NULL },
};

static void respond(struct exchange *x, int status, json_t *take_body)
{
    char *text = json_dumps(take_body, JSON_COMPACT);
    ASSERT(text != NULL);
    size_t n = strlen(text);
    text[n] = '\n';
    exchange_respond(x, status, ROUTE_TYPE, text, n + 1);
    json_decref(take_body);
}

void route_respond(struct exchange *x, json_t *take_body)
{
    respond(x, 200, take_body);
}

/* A message may quote the client's bytes, and JSON needs valid UTF-8. */
static json_t *error_body(enum route_error code, char *message)
{
    for (char *c = message; *c != '\0'; c++)
        if ((unsigned char)*c >= 0x80) *c = '?';
    return json_pack("{s:i,s:s}", "error_code", (int)code, "message", message);
}

json_t *route_kafka_error(enum kafka_error error, struct slice text)
{
    enum route_error code = ROUTE_UNAVAILABLE;
    char message[MESSAGE_SIZE];
    for (size_t i = 0; i < sizeof kafka_errors / sizeof *kafka_errors; i++) {
        if (kafka_errors[i].error != error) continue;
        code = kafka_errors[i].code;
        if (kafka_errors[i].text != NULL) text = slice_of_text(kafka_errors[i].text);
    }
    if (text.n > 0)
        slice_to_text(text, message, sizeof message);
    else
        snprintf(message, sizeof message, "The partition's leader returned Kafka's error code %d.",
                 (int)error);
    return error_body(code, message);
}

static const char *advice_for(json_int_t code)
{
    switch (code) {
    case ROUTE_NO_TOPIC: return "create the topic, or correct its name in the application";
    case ROUTE_NO_PARTITION: return "grow the topic, or correct the partition in the application";
    case ROUTE_TOO_LARGE: return "send smaller bodies, or raise the limit that the message names";
    default: return NULL;
    }
}

int route_note_error(struct exchange *x, const json_t *body)
{
    json_int_t code = json_integer_value(json_object_get(body, "error_code"));
    exchange_note_error(x, (struct exchange_error){ (int)(code / 100), .advice = advice_for(code) },
                        json_string_value(json_object_get(body, "message")));
    if ((code == ROUTE_THROTTLED || code == ROUTE_UNAVAILABLE) && x->retry_after_s == 0)
        x->retry_after_s = 1;
    return (int)(code / 100);
}

static bool route_fail_with(struct exchange *x, json_t *take_body)
{
    int status = route_note_error(x, take_body);
    respond(x, status, take_body);
    if (status == ROUTE_UNAUTHENTICATED / 100)
        exchange_add_header(x, "WWW-Authenticate", "Basic realm=\"Flotilla\"");
    return false;
}

bool route_fail(struct exchange *x, enum route_error code, const char *format, ...)
{
    char message[MESSAGE_SIZE];
    va_list args;
    va_start(args, format);
    vsnprintf(message, sizeof message, format, args);
    va_end(args);
    return route_fail_with(x, error_body(code, message));
}

bool route_fail_kafka(struct exchange *x, enum kafka_error error)
{
    return route_fail_with(x, route_kafka_error(error, SLICE_NULL));
}

bool route_fail_partition(struct exchange *x, int64_t partition, size_t partitions_n)
{
    return route_fail(x, ROUTE_NO_PARTITION,
                      "Partition %lld does not exist. The topic has the partitions 0 to %zu.",
                      (long long)partition, partitions_n - 1);
}
