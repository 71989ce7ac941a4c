/* The names of an SQS queue's share group and staging topic are the queue's name and these suffixes.
 * CreateQueue accepts no period in a name. */
#ifndef FLOTILLA_BASE_QUEUE_NAMES_H
#define FLOTILLA_BASE_QUEUE_NAMES_H

#define SQS_GROUP_SUFFIX ".sqs"
#define SQS_STAGING_SUFFIX ".sqs-delayed"

#endif
