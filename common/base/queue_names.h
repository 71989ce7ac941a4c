/* The names of an SQS queue's share group and staging topic are the queue's name and these suffixes.
 * CreateQueue accepts no period in a name. */
#ifndef FLOTILLA_BASE_QUEUE_NAMES_H
#define FLOTILLA_BASE_QUEUE_NAMES_H

#include "common/base/slice.h"

#define SQS_GROUP_SUFFIX ".sqs"
#define SQS_STAGING_SUFFIX ".sqs-delayed"
/* After the name of a dead-letter topic: the group whose progress is that of its redrives. */
#define REDRIVE_GROUP_SUFFIX ".redriven"
/* After the name of a queue: the share group whose progress is that of its subscriptions. */
#define FEED_GROUP_SUFFIX ".sqs-feed"
/* After the name of an SNS topic, because applications give queues and topics equal names. The FIFO
 * topic "orders.fifo" is "orders.fifo.sns". */
#define SNS_TOPIC_SUFFIX ".sns"
/* The metadata of the commits of `flotilla consume`. It only prints records, so they finish no job. */
#define CLI_COMMIT_METADATA "flotilla consume"

/* The name without the suffix; empty if it does not end with that. */
static inline struct slice queue_name_before(struct slice name, const char *suffix)
{
    size_t n = strlen(suffix);
    bool has_suffix = name.n > n && memcmp(name.at + name.n - n, suffix, n) == 0;
    return slice_of(name.at, has_suffix ? name.n - n : 0);
}

static inline bool queue_name_is(struct slice name, const char *topic, const char *suffix)
{
    return slice_equal_text(queue_name_before(name, suffix), topic);
}

#endif
