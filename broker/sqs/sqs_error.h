/* The errors of the SQS and SNS interfaces, under the names that Amazon's SDKs expect. Nothing here has
 * effects, and any thread may call it. */
#ifndef FLOTILLA_BROKER_SQS_SQS_ERROR_H
#define FLOTILLA_BROKER_SQS_SQS_ERROR_H

#include <jansson.h>

#include "broker/gateway/exchange.h"
#include "common/base/err.h"
#include "common/base/slice.h"
#include "proto/kafka_error.h"

enum sqs_code {
    SQS_OK,
    SQS_ACCESS_DENIED,
    SQS_BAD_CREDENTIALS,
    SQS_BATCH_IDS_NOT_DISTINCT,
    SQS_BATCH_TOO_LONG,
    SQS_EMPTY_BATCH,
    SQS_INVALID_ACTION,
    SQS_INVALID_ATTRIBUTE_NAME,
    SQS_INVALID_ATTRIBUTE_VALUE,
    SQS_INVALID_BATCH_ID,
    SQS_INVALID_CONTENTS,
    SQS_INVALID_PARAMETER,
    SQS_INVALID_RECEIPT,
    SQS_MALFORMED,
    SQS_MALFORMED_SIGNATURE,
    SQS_MISSING_PARAMETER,
    SQS_NO_CREDENTIALS,
    SQS_NO_QUEUE,
    SQS_NO_RESOURCE,
    SQS_OVER_LIMIT,
    SQS_QUEUE_EXISTS,
    SQS_THROTTLED,
    SQS_TOO_LARGE,
    SQS_TOO_MANY_ENTRIES,
    SQS_TOO_MANY_TAGS,
    SQS_UNAVAILABLE,
    SQS_UNSUPPORTED,
    SQS_WRONG_SIGNATURE,
    SQS_CODES,
};

struct sqs_error_type {
    int http_status;
    const char *shape;      /* in the body's __type */
    const char *query_code; /* in the header x-amzn-query-error, and in the entries of a batch */
};

/* Zeroed, it is no error. */
struct sqs_error {
    enum sqs_code code;
    struct err message;
    const char
        *cause; /* NULL, or a QUEUE_CAUSE_* for QueueAdmin, where SQS's codes are too coarse */
    const char *advice; /* NULL, or what the operator should do, where the code does not tell */
};

enum sqs_service { SERVICE_SQS, SERVICE_SNS };

struct sqs_error_type sqs_error_type(enum sqs_code code, enum sqs_service service);
/* What the client's activity and its findings say about it. */
struct exchange_error sqs_error_for_client(const struct sqs_error *e, enum sqs_service service);
bool sqs_error_is_senders(const struct sqs_error *e);
/* The message as a JSON string, even if it quotes invalid text or was cut inside a character. */
json_t *sqs_error_message(const struct sqs_error *e);

/* Each of these sets the error and returns false. */
__attribute__((format(printf, 3, 4))) bool sqs_fail(struct sqs_error *e, enum sqs_code code,
                                                    const char *format, ...);
bool sqs_fail_value(struct sqs_error *e, const char *parameter, struct slice value,
                    const char *reason);
/* SNS's InvalidParameter. The text follows "Invalid parameter: ". */
__attribute__((format(printf, 2, 3))) bool sns_fail(struct sqs_error *e, const char *format, ...);
bool sqs_fail_no_queue(struct sqs_error *e);
bool sqs_fail_memory(struct sqs_error *e);
/* `action` completes "Could not ", and `detail` may be null. */
bool sqs_fail_kafka(struct sqs_error *e, enum kafka_error error, const char *action,
                    struct slice detail);

/* The arguments of "%.*s" for a client's text, which leave room for the rest of a message. */
#define SQS_QUOTE(s) (int)((s).n < 260 ? (s).n : 260), (s).n > 0 ? (const char *)(s).at : ""

#endif
