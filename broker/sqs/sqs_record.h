/* Converts between messages and Kafka records. The body is the value, and each attribute is a header
 * of the same name. Everything else is in headers that begin with "sqs:", which no attribute's name
 * can, so it survives staging, dead-lettering and mirroring. These headers are a stored format.
 *
 * In a FIFO queue, the group is the record's key, and HEADER_DEDUP_ID holds the deduplication id. If
 * that counts only within the group, the group and a space precede it.
 *
 * Nothing here has effects, and any thread may call it. */
#ifndef FLOTILLA_BROKER_SQS_SQS_RECORD_H
#define FLOTILLA_BROKER_SQS_SQS_RECORD_H

#include "broker/sqs/sqs_message.h"
#include "proto/record.h"

#define SQS_HEADER_PREFIX "sqs:"
#define SQS_HEADER_SENT "sqs:sent"
#define SQS_HEADER_SUBJECT "sqs:subject"
/* The type of the attribute in the header before it. A plain String needs none. */
#define SQS_HEADER_TYPE "sqs:type"
/* Precedes the name of an attribute that a broker would otherwise act on or remove. */
#define SQS_HEADER_ESCAPE_PREFIX "sqs:attribute:"
#define SQS_DEAD_LETTER_PREFIX "__dlq.errors."
/* The attribute that shows a record's key. */
#define SQS_KEY_ATTRIBUTE "flotilla.key"

/* A message has two fewer attributes of its own than are delivered, for its key and its encoding. */
enum { SQS_OWN_ATTRIBUTES_MAX = SQS_DELIVERED_ATTRIBUTES_MAX - 2 };

/* With a delay, it is a record for a staging topic. */
struct record sqs_record_of_message(const struct sqs_message *m, struct arena *a);

struct sqs_record_place {
    const char *topic;
    int32_t partition;
    int64_t offset;
    bool is_fifo;
};

/* Every record becomes a message, so that none can block a queue. `r` is NULL if its batch cannot be
 * decoded. */
struct sqs_message sqs_record_to_message(const struct record *r, struct sqs_record_place place,
                                         struct arena *a);
/* Replaces the body and the attributes with a notice of where the record is. `reason` completes
 * "The record ". */
void sqs_record_omit(struct sqs_message *m, struct sqs_record_place place, const char *reason,
                     struct arena *a);

#endif
