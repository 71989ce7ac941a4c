/* The topic settings that hold the attributes of an SQS queue, and the names of its parts. Only
 * broker/sqs acts on these settings, so struct topic_config has only the time of the creation and
 * the delay. */
#ifndef FLOTILLA_CONFIG_SQS_QUEUE_H
#define FLOTILLA_CONFIG_SQS_QUEUE_H

#include "common/base/queue_names.h"

/* The max.message.bytes of a new queue's topic. */
#define SQS_QUEUE_MAX_MESSAGE_BYTES 1179648
/* The largest record that SQS clients receive. Kafka producers are not bound by Amazon's limit. */
enum { SQS_DELIVERED_BYTES_MAX = 2 * 1024 * 1024 };

#define SQS_SETTING_PREFIX "flotilla.queue.sqs."
#define SQS_SETTING_CONTENT_DEDUP SQS_SETTING_PREFIX "content.deduplication"
#define SQS_SETTING_CREATED SQS_SETTING_PREFIX "created.ms"
#define SQS_SETTING_CREATING SQS_SETTING_PREFIX "creating"
#define SQS_SETTING_DEDUP_SCOPE SQS_SETTING_PREFIX "deduplication.scope"
#define SQS_SETTING_DELAY SQS_SETTING_PREFIX "delay.ms"
#define SQS_SETTING_MESSAGE_BYTES SQS_SETTING_PREFIX "max.message.bytes"
#define SQS_SETTING_MODIFIED SQS_SETTING_PREFIX "modified.ms"
#define SQS_SETTING_POLICY SQS_SETTING_PREFIX "policy"
#define SQS_SETTING_REDRIVE_ARN SQS_SETTING_PREFIX "redrive.arn.prefix"
#define SQS_SETTING_TAGS SQS_SETTING_PREFIX "tags"
#define SQS_SETTING_THROUGHPUT_LIMIT SQS_SETTING_PREFIX "throughput.limit"
#define SQS_SETTING_VISIBILITY SQS_SETTING_PREFIX "visibility.ms"
#define SQS_SETTING_WAIT SQS_SETTING_PREFIX "wait.ms"

/* An SNS topic has these, and also SQS_SETTING_POLICY, _TAGS, _CONTENT_DEDUP and _DEDUP_SCOPE. */
#define SNS_SETTING_PREFIX "flotilla.queue.sns."
#define SNS_SETTING_CREATED SNS_SETTING_PREFIX "created.ms"
#define SNS_SETTING_DISPLAY_NAME SNS_SETTING_PREFIX "display.name"
/* The retention.ms and segment.ms of a new SNS topic. Subscriptions hold back what they still need. */
enum { SNS_RETENTION_MS = 3600 * 1000 };

/* The values of SQS_SETTING_DEDUP_SCOPE and SQS_SETTING_THROUGHPUT_LIMIT, as SQS spells them. */
#define SQS_SCOPE_QUEUE "queue"
#define SQS_SCOPE_GROUP "messageGroup"
#define SQS_LIMIT_PER_QUEUE "perQueue"
#define SQS_LIMIT_PER_GROUP "perMessageGroupId"

/* SQS has no value for "never", so a queue without a period reports this one. */
enum { SQS_PERIOD_MAX_MS = 14 * 24 * 3600 * 1000 };
/* Only whole segments expire, so a period comes with this fraction of it as segment.ms. */
enum { SQS_SEGMENTS_PER_PERIOD = 4 };
/* Of SQS_SETTING_REDRIVE_ARN. None of these characters needs an escape in JSON. */
#define SQS_ARN_ALPHABET "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789:._-"
enum { SQS_ARN_PREFIX_BYTES_MAX = 255 };

#endif
