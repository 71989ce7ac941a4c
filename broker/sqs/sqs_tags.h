/* The tags of a queue, as the parameter of a request and as a list of common/config/queue_tags.h.
 * Private to broker/sqs. */
#ifndef FLOTILLA_BROKER_SQS_SQS_TAGS_H
#define FLOTILLA_BROKER_SQS_SQS_TAGS_H

#include "broker/sqs/sqs_request.h"

/* Reads the parameter `tags` of CreateQueue or `Tags` of TagQueue. The list is empty without it. */
bool sqs_tags_parse(struct sqs_request *r, const char **list);
/* Whether the queue has these tags, and none of these keys without a value. */
bool sqs_tags_are_shown(const struct sqs_queue *q, const void *list);

#endif
