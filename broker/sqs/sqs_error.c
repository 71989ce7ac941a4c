#include "broker/sqs/sqs_error.h"

#include <stdarg.h>
#include <stdio.h>

#include "broker/sqs/sqs_text.h"
#include "common/base/assert.h"

#define LEGACY "AWS.SimpleQueueService."

/* clang-format off */
static const struct sqs_error_type types[SQS_CODES] = {
    [SQS_ACCESS_DENIED]           = { 403, "AccessDeniedException", "AccessDenied" },
    [SQS_BAD_CREDENTIALS]         = { 403, "UnrecognizedClientException", "InvalidClientTokenId" },
    [SQS_BATCH_IDS_NOT_DISTINCT]  = { 400, "BatchEntryIdsNotDistinct", LEGACY "BatchEntryIdsNotDistinct" },
    [SQS_BATCH_TOO_LONG]          = { 400, "BatchRequestTooLong", LEGACY "BatchRequestTooLong" },
    [SQS_EMPTY_BATCH]             = { 400, "EmptyBatchRequest", LEGACY "EmptyBatchRequest" },
    [SQS_INVALID_ACTION]          = { 400, "UnknownOperationException", "InvalidAction" },
    [SQS_INVALID_ATTRIBUTE_NAME]  = { 400, "InvalidAttributeName", "InvalidAttributeName" },
    [SQS_INVALID_ATTRIBUTE_VALUE] = { 400, "InvalidAttributeValue", "InvalidAttributeValue" },
    [SQS_INVALID_BATCH_ID]        = { 400, "InvalidBatchEntryId", LEGACY "InvalidBatchEntryId" },
    [SQS_INVALID_CONTENTS]        = { 400, "InvalidMessageContents", "InvalidMessageContents" },
    [SQS_INVALID_PARAMETER]       = { 400, "InvalidParameterValueException", "InvalidParameterValue" },
    [SQS_INVALID_RECEIPT]         = { 404, "ReceiptHandleIsInvalid", "ReceiptHandleIsInvalid" },
    [SQS_MALFORMED]               = { 400, "SerializationException", "MalformedInput" },
    [SQS_MALFORMED_SIGNATURE]     = { 400, "IncompleteSignatureException", "IncompleteSignature" },
    [SQS_MISSING_PARAMETER]       = { 400, "MissingRequiredParameterException", "MissingParameter" },
    [SQS_NO_CREDENTIALS]          = { 403, "MissingAuthenticationTokenException", "MissingAuthenticationToken" },
    [SQS_NO_QUEUE]                = { 400, "QueueDoesNotExist", LEGACY "NonExistentQueue" },
    [SQS_NO_RESOURCE]             = { 404, "ResourceNotFoundException", "ResourceNotFoundException" },
    [SQS_OVER_LIMIT]              = { 403, "OverLimit", "OverLimit" },
    [SQS_QUEUE_EXISTS]            = { 400, "QueueNameExists", "QueueAlreadyExists" },
    [SQS_THROTTLED]               = { 403, "RequestThrottled", "RequestThrottled" },
    [SQS_TOO_LARGE]               = { 413, "RequestEntityTooLargeException", "RequestEntityTooLarge" },
    [SQS_TOO_MANY_ENTRIES]        = { 400, "TooManyEntriesInBatchRequest", LEGACY "TooManyEntriesInBatchRequest" },
    [SQS_TOO_MANY_TAGS]           = { 400, "InvalidParameterValueException", "InvalidParameterValue" },
    [SQS_UNAVAILABLE]             = { 503, "ServiceUnavailable", "ServiceUnavailable" },
    [SQS_UNSUPPORTED]             = { 400, "UnsupportedOperation", LEGACY "UnsupportedOperation" },
    [SQS_WRONG_SIGNATURE]         = { 403, "InvalidSignatureException", "SignatureDoesNotMatch" },
};

/* Where SNS differs. It has only the Query protocol, and so no shapes. */
static const struct { int http_status; const char *code; } sns_types[SQS_CODES] = {
    [SQS_ACCESS_DENIED]           = { 403, "AuthorizationError" },
    [SQS_BATCH_IDS_NOT_DISTINCT]  = { 400, "BatchEntryIdsNotDistinct" },
    [SQS_BATCH_TOO_LONG]          = { 400, "BatchRequestTooLong" },
    [SQS_EMPTY_BATCH]             = { 400, "EmptyBatchRequest" },
    [SQS_INVALID_ATTRIBUTE_NAME]  = { 400, "InvalidParameter" },
    [SQS_INVALID_ATTRIBUTE_VALUE] = { 400, "InvalidParameter" },
    [SQS_INVALID_BATCH_ID]        = { 400, "InvalidBatchEntryId" },
    [SQS_INVALID_CONTENTS]        = { 400, "ParameterValueInvalid" },
    [SQS_INVALID_PARAMETER]       = { 400, "InvalidParameter" },
    [SQS_MISSING_PARAMETER]       = { 400, "ValidationError" },
    [SQS_NO_QUEUE]                = { 404, "NotFound" },
    [SQS_NO_RESOURCE]             = { 404, "ResourceNotFound" },
    [SQS_OVER_LIMIT]              = { 403, "SubscriptionLimitExceeded" },
    [SQS_THROTTLED]               = { 400, "Throttling" },
    [SQS_TOO_MANY_ENTRIES]        = { 400, "TooManyEntriesInBatchRequest" },
    [SQS_TOO_MANY_TAGS]           = { 400, "TagLimitExceeded" },
    [SQS_UNSUPPORTED]             = { 400, "InvalidParameter" },
};
/* clang-format on */

struct sqs_error_type sqs_error_type(enum sqs_code code, enum sqs_service service)
{
    ASSERT(code > SQS_OK && code < SQS_CODES);
    if (service == SERVICE_SQS || sns_types[code].code == NULL) return types[code];
    return (struct sqs_error_type){ sns_types[code].http_status, sns_types[code].code,
                                    sns_types[code].code };
}

struct exchange_error sqs_error_for_client(const struct sqs_error *e, enum sqs_service service)
{
    struct sqs_error_type type = sqs_error_type(e->code, service);
    struct exchange_error out = { type.http_status, type.shape, e->advice,
                                  .is_of_queue = service == SERVICE_SQS };
    if (e->code == SQS_NO_QUEUE)
        out.advice = out.is_of_queue ? "create the queue, or correct its name in the application"
                                     : "create the topic, or correct its ARN in the application";
    return out;
}

bool sqs_error_is_senders(const struct sqs_error *e)
{
    return sqs_error_type(e->code, SERVICE_SQS).http_status < 500;
}

json_t *sqs_error_message(const struct sqs_error *e)
{
    struct err shown = e->message;
    for (char *rest = shown.text; *rest != '\0';) {
        rest += sqs_text_valid_bytes(slice_of_text(rest));
        if (*rest != '\0') *rest = '?';
    }
    return json_string(shown.text);
}

bool sqs_fail(struct sqs_error *e, enum sqs_code code, const char *format, ...)
{
    va_list args;
    va_start(args, format);
    vsnprintf(e->message.text, sizeof e->message.text, format, args);
    va_end(args);
    e->code = code;
    e->cause = e->advice = NULL;
    return false;
}

bool sqs_fail_value(struct sqs_error *e, const char *parameter, struct slice value,
                    const char *reason)
{
    return sqs_fail(e, SQS_INVALID_PARAMETER, "Value %.*s for parameter %s is invalid. Reason: %s.",
                    SQS_QUOTE(value), parameter, reason);
}

bool sns_fail(struct sqs_error *e, const char *format, ...)
{
    struct err reason;
    va_list args;
    va_start(args, format);
    vsnprintf(reason.text, sizeof reason.text, format, args);
    va_end(args);
    return sqs_fail(e, SQS_INVALID_PARAMETER, "Invalid parameter: %s", reason.text);
}

bool sqs_fail_no_queue(struct sqs_error *e)
{
    return sqs_fail(e, SQS_NO_QUEUE, "The specified queue does not exist.");
}

bool sqs_fail_memory(struct sqs_error *e)
{
    return sqs_fail(e, SQS_UNAVAILABLE,
                    "Too many large messages are in transit on this broker. Try again.");
}

/* An unknown topic is not SQS_NO_QUEUE: the leader's metadata may only be behind this broker's. */
/* clang-format off */
static const struct cause {
    enum kafka_error error;
    enum sqs_code code;
    const char *reason;
} causes[] = {
    { KAFKA_CLUSTER_AUTHORIZATION_FAILED, SQS_ACCESS_DENIED,     "the ACLs of the cluster do not permit it" },
    { KAFKA_COORDINATOR_NOT_AVAILABLE,    SQS_UNAVAILABLE,       "the group's coordinator is not available" },
    { KAFKA_GROUP_AUTHORIZATION_FAILED,   SQS_ACCESS_DENIED,     "the ACLs of the group do not permit it" },
    { KAFKA_GROUP_ID_NOT_FOUND,           SQS_UNSUPPORTED,       "another kind of group has that id" },
    { KAFKA_GROUP_MAX_SIZE_REACHED,       SQS_OVER_LIMIT,        "the topic has too many share groups" },
    { KAFKA_INVALID_CONFIG,               SQS_INVALID_PARAMETER, "a setting is rejected" },
    { KAFKA_INVALID_RECORD,               SQS_INVALID_CONTENTS,  "the topic rejects the record" },
    { KAFKA_INVALID_REQUEST,              SQS_INVALID_PARAMETER, "the request is rejected" },
    { KAFKA_INVALID_TOPIC,                SQS_INVALID_PARAMETER, "the topic cannot be used" },
    { KAFKA_LEADER_NOT_AVAILABLE,         SQS_UNAVAILABLE,       "the broker's metadata is incomplete" },
    { KAFKA_MESSAGE_TOO_LARGE,            SQS_INVALID_PARAMETER, "the record batch is too large" },
    { KAFKA_NOT_CONTROLLER,               SQS_UNAVAILABLE,       "the controllers are not available" },
    { KAFKA_NOT_ENOUGH_REPLICAS,          SQS_UNAVAILABLE,       "too few replicas are in sync" },
    { KAFKA_NOT_ENOUGH_REPLICAS_AFTER_APPEND, SQS_UNAVAILABLE,   "it is not confirmed, and may still take effect" },
    { KAFKA_NOT_LEADER_OR_FOLLOWER,       SQS_UNAVAILABLE,       "the partition has no leader" },
    { KAFKA_POLICY_VIOLATION,             SQS_UNSUPPORTED,       "the cluster does not allow it" },
    { KAFKA_REQUEST_TIMED_OUT,            SQS_UNAVAILABLE,       "it timed out, and may still take effect" },
    { KAFKA_STORAGE_ERROR,                SQS_UNAVAILABLE,       "storage is full or unreadable" },
    { KAFKA_THROTTLING_QUOTA_EXCEEDED,    SQS_THROTTLED,         "the user is over a quota, or a broker is at a limit" },
    { KAFKA_TOPIC_AUTHORIZATION_FAILED,   SQS_ACCESS_DENIED,     "the ACLs of the topic do not permit it" },
    { KAFKA_UNSUPPORTED_VERSION,          SQS_UNSUPPORTED,       "the cluster's upgrade is not finalized" },
};
/* clang-format on */

bool sqs_fail_kafka(struct sqs_error *e, enum kafka_error error, const char *action,
                    struct slice detail)
{
    const char *space = detail.n > 0 ? " " : "";
    ASSERT(error != KAFKA_NONE);
    for (size_t i = 0; i < sizeof causes / sizeof *causes; i++)
        if (causes[i].error == error)
            return sqs_fail(e, causes[i].code, "Could not %s: %s.%s%.*s", action, causes[i].reason,
                            space, SQS_QUOTE(detail));
    return sqs_fail(e, SQS_UNAVAILABLE, "Could not %s: Kafka error %d.%s%.*s", action, error, space,
                    SQS_QUOTE(detail));
}
