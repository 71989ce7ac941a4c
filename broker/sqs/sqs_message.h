/* A message as SQS's clients see it: its validation, its JSON and its MD5 sums. sqs_record.h converts
 * it to and from a Kafka record. Its slices point into the request, the record or an arena.
 *
 * Nothing here has effects, and any thread may call it. */
#ifndef FLOTILLA_BROKER_SQS_SQS_MESSAGE_H
#define FLOTILLA_BROKER_SQS_SQS_MESSAGE_H

#include "broker/sqs/sqs_error.h"
#include "broker/sqs/sqs_limits.h"
#include "common/base/arena.h"

struct sqs_attribute {
    struct slice name, type;
    struct slice value; /* not in base64 */
};

struct sqs_message {
    struct slice id, body;
    struct sqs_attribute *attributes; /* with distinct names, in ascending order */
    size_t attributes_n;
    struct slice sender, trace_header, group_id; /* each may be null */
    struct slice subject;                        /* only in an SNS topic; it may be null */
    int64_t sent_ms;
    /* Only in a FIFO queue. The id may be null, and the offset gives the sequence number. */
    bool is_fifo;
    struct slice deduplication_id;
    int64_t offset;
    /* Of a message that is being sent. */
    int64_t delay_ms;
    bool has_group_scope; /* its deduplication id counts only within its group */
    /* Of a dead letter: the queue that it came from, or null, and its receives there. */
    struct slice source_queue;
    int64_t source_receives;
};

/* Reads the parameters of SendMessage, or an entry of its batch. m->delay_ms keeps its value unless
 * they name a delay. */
bool sqs_message_parse(const json_t *in, struct arena *a, struct sqs_message *m,
                       struct sqs_error *e);
/* The SequenceNumber at that offset of an SNS topic. As at Amazon, none is also a queue's. */
struct slice sns_message_sequence_number(int64_t offset, struct arena *a);
/* The size that Amazon's limits apply to. */
size_t sqs_message_bytes(const struct sqs_message *m);
/* Adds the id, the MD5 sums and any sequence number to the result of a send. */
void sqs_message_print_sent(const struct sqs_message *m, struct arena *a, json_t *out);

/* Whether its type is `base`, with or without a label. */
bool sqs_attribute_has_type(const struct sqs_attribute *x, const char *base);
bool sqs_attribute_check(const struct sqs_attribute *x, struct sqs_error *e);
void sqs_message_sort_attributes(struct sqs_message *m);

/* The attributes that ReceiveMessage asks for, as arrays of names. Each may be NULL. */
struct sqs_selection {
    json_t *attributes, *system_attributes;
    json_t *legacy_system_attributes; /* AttributeNames */
};

struct sqs_delivery {
    struct slice receipt_handle;
    int64_t receives; /* from this queue, including this one */
    int64_t first_received_ms;
    const char *arn_prefix; /* a queue's ARN without the name */
};

json_t *sqs_message_print_received(const struct sqs_message *m, const struct sqs_delivery *d,
                                   const struct sqs_selection *wanted, struct arena *a);

#endif
