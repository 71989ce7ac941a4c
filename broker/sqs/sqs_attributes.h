/* The attributes of a queue: their validation, their JSON, and the settings of the topic and the share
 * group that store them. Nothing here has effects, and any thread may call it. */
#ifndef FLOTILLA_BROKER_SQS_SQS_ATTRIBUTES_H
#define FLOTILLA_BROKER_SQS_SQS_ATTRIBUTES_H

#include "broker/metadata/cluster.h"
#include "broker/sqs/sqs_error.h"

enum sqs_number {
    SQS_DELAY_MS,
    SQS_MESSAGE_BYTES,
    SQS_RETENTION_MS,
    SQS_WAIT_MS,
    SQS_VISIBILITY_MS,
    SQS_CREATED_MS, /* 0 if an operator made an existing topic a queue */
    SQS_MODIFIED_MS,
    SQS_NUMBERS,
};

/* The attributes of FIFO queues. Each has two values, and is off in a standard queue. */
enum sqs_flag {
    SQS_IS_FIFO,
    SQS_HAS_CONTENT_IDS,
    SQS_HAS_GROUP_SCOPE,
    SQS_HAS_GROUP_LIMIT, /* it has no effect */
    SQS_FLAGS,
};

/* Zeroed, it is no policy. */
struct sqs_redrive {
    char target[LIMIT_TOPIC_NAME + 1];
    int64_t max_receives;
};

struct sqs_attributes {
    int64_t numbers[SQS_NUMBERS];
    bool flags[SQS_FLAGS];
    struct sqs_redrive redrive;
    const char
        *policy; /* NULL: none. sqs_attributes_load leaves it to its caller, who copies it. */
    /* Those that a request names. */
    bool has_number[SQS_NUMBERS], has_flag[SQS_FLAGS], has_redrive, has_policy;
    bool removes_period; /* its MessageRetentionPeriod is empty */
    /* Of a request's policy, or NULL; see sqs_admin_parse_attributes. */
    const char *arn_prefix;
    bool is_arn_usual; /* QueueArn has the same prefix for this client */
};

/* Changes to the settings of one topic or group. A null value deletes the setting. */
enum { SQS_SETTINGS_MAX = 64 };
struct sqs_settings {
    struct config_entry at[SQS_SETTINGS_MAX];
    uint32_t n;
};

/* Replaces an earlier change of the same setting. */
void sqs_settings_add(struct sqs_settings *s, const char *name, const char *value);
void sqs_settings_add_number(struct sqs_settings *s, const char *name, int64_t value,
                             struct arena *a);
/* The topic's own value, or NULL. */
const char *sqs_topic_setting(const struct cluster_topic *topic, const char *name);

struct sqs_attributes sqs_attributes_load(const struct cluster_topic *topic,
                                          const struct group_config *group);
/* Reads the parameter Attributes of CreateQueue or SetQueueAttributes. */
bool sqs_attributes_parse(const json_t *in, struct sqs_attributes *out, struct sqs_error *e);
/* Whether a queue with the `current` flags can take the wanted ones. */
bool sqs_attributes_check_flags(const struct sqs_attributes *wanted, const bool current[SQS_FLAGS],
                                struct sqs_error *e);
/* What precedes the queue's name in the ARN of that parameter's RedrivePolicy, which is valid. NULL
 * without a policy. */
const char *sqs_attributes_arn_prefix(const json_t *in, struct arena *a);
/* The name of an attribute that `wanted` names with another value, or NULL. */
const char *sqs_attributes_difference(const struct sqs_attributes *wanted,
                                      const struct sqs_attributes *current);
/* Adds the topic's settings. `topic` is NULL for a new queue. An attribute that already reads as wanted
 * keeps the settings that it has. */
void sqs_attributes_store(const struct sqs_attributes *wanted, const struct cluster_topic *topic,
                          struct arena *a, struct sqs_settings *out);

/* Whether it is one of the numbers. */
bool sqs_attributes_is_topic_setting(struct slice name);
/* Also true for attributes of unsupported features, which are never set. */
bool sqs_attributes_is_known(struct slice name);
void sqs_attributes_print(const struct sqs_attributes *x, const char *arn_prefix, json_t *out);

bool sqs_redrive_equal(const struct sqs_redrive *a, const struct sqs_redrive *b);
/* A positive number that tells policies apart. */
int64_t sqs_redrive_fingerprint(const struct sqs_redrive *r);
/* Adds the group's settings. */
void sqs_redrive_store(const struct sqs_redrive *r, struct arena *a, struct sqs_settings *out);
bool sqs_redrive_has_setting(const char *name);

#endif
