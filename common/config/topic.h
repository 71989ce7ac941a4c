/* Topic settings, under Kafka's names: which exist, which values they take, and what is in force.
 *
 * Controllers check a value with topic_value_parse before they store it. Brokers turn the stored
 * values into a struct topic_config with topic_config_apply. One table in topic.c describes every
 * setting, and a test keeps docs/reference/topic-settings.md in step with it. Nothing here has
 * effects, and any thread may call it. */
#ifndef FLOTILLA_CONFIG_TOPIC_H
#define FLOTILLA_CONFIG_TOPIC_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#include "common/base/err.h"
#include "common/base/slice.h"
#include "common/base/status.h"

#define TOPIC_QUEUE_RETENTION "flotilla.queue.retention"
#define TOPIC_QUEUE_PERIOD "flotilla.queue.period.ms"
#define TOPIC_QUEUE_DEDUPLICATE "flotilla.queue.deduplicate"
#define TOPIC_QUEUE_SUBSCRIPTIONS "flotilla.queue.subscriptions" /* see subscriptions.h */
#define TOPIC_FENCED_BY "flotilla.fenced.by"
#define TOPIC_SILENCE_LIMIT "flotilla.silence.limit.ms"
#define TOPIC_KEY_VALIDATION "flotilla.key.schema.validation"
#define TOPIC_VALUE_VALIDATION "flotilla.value.schema.validation"
#define TOPIC_KEY_STRATEGY "flotilla.key.subject.name.strategy"
#define TOPIC_VALUE_STRATEGY "flotilla.value.subject.name.strategy"

#define TOPIC_QUEUE_GROUP "flotilla.queue.group"
/* Every replica holds a copy of the id. */
enum { TOPIC_QUEUE_GROUP_BYTES_MAX = 127 };

/* The record header with the id by which a topic deduplicates, and the one that identifies a message
 * for SQS clients. */
#define HEADER_DEDUP_ID "flotilla-dedup-id"
#define HEADER_SQS_ID "sqs:id"
/* An id counts for the window. Retention keeps its record a minute longer, because clocks differ. */
enum { DEDUP_WINDOW_MS = 5 * 60 * 1000, DEDUP_RETAINED_MS = 6 * 60 * 1000 };
#define TOPIC_FIFO_SUFFIX ".fifo"

/* How serializers name the subject of a key or a value. */
enum subject_strategy {
    SUBJECT_STRATEGY_TOPIC_NAME,        /* TOPIC-key or TOPIC-value */
    SUBJECT_STRATEGY_TOPIC_RECORD_NAME, /* TOPIC-RECORD */
    SUBJECT_STRATEGY_RECORD_NAME,       /* RECORD */
};

enum topic_compression {
    TOPIC_COMPRESSION_PRODUCER, /* batches are stored as they arrive */
    TOPIC_COMPRESSION_NONE,
    TOPIC_COMPRESSION_GZIP,
    TOPIC_COMPRESSION_SNAPPY,
    TOPIC_COMPRESSION_LZ4,
    TOPIC_COMPRESSION_ZSTD,
};

enum topic_kind {
    TOPIC_ORDINARY,
    TOPIC_QUEUE, /* it has queue retention, or a group for SQS clients */
    TOPIC_STAGING,
    TOPIC_INTERNAL,
    /* CreateTopic has created it. It has one partition, append times, no compaction and no queue
     * retention. It is a FIFO topic if it deduplicates. */
    TOPIC_SNS,
};

/* What a topic is for. Only topic_role_resolve (topic_role.h) sets it. A further property that
 * depends on several settings of a queue belongs here. */
struct topic_role {
    enum topic_kind kind;
    bool deduplicates; /* it then has append times and no compaction, and recompresses nothing */
    bool is_fifo;      /* a queue that deduplicates, and whose name ends in TOPIC_FIFO_SUFFIX */
    /* The rest qualifies queue retention, and is zero without it. */
    bool has_period;     /* unfinished records expire */
    bool keeps_finished; /* finished records stay as long as in an ordinary topic */
    int64_t period_ms;
};

/* The settings that have an effect. */
struct topic_config {
    int64_t retention_ms;                              /* -1: no limit */
    int64_t retention_bytes;                           /* of one partition; -1: no limit */
    int64_t local_retention_ms, local_retention_bytes; /* negative: only the total limit applies */
    int64_t segment_bytes;
    int64_t segment_ms;
    int64_t max_message_bytes;      /* of one record batch */
    int64_t max_decompressed_bytes; /* of one record in a compressed batch */
    int64_t timestamp_before_max_ms;
    int64_t timestamp_after_max_ms;
    int64_t min_insync_replicas;
    int64_t min_compaction_lag_ms;
    int64_t max_compaction_lag_ms;
    int64_t delete_retention_ms;
    int64_t gzip_level, lz4_level, zstd_level;
    double min_cleanable_dirty_ratio;
    enum topic_compression compression;
    bool is_log_append_time;       /* message.timestamp.type */
    bool is_deleted, is_compacted; /* cleanup.policy */
    bool is_dead_letter_topic;     /* errors.deadletterqueue.group.enable */
    bool has_queue_retention;      /* flotilla.queue.retention */
    bool has_deduplication;        /* as stored; role.deduplicates is in force */
    bool is_tiered;                /* remote.storage.enable */
    bool is_upload_disabled;       /* remote.log.copy.disable */
    bool deletes_on_disable;       /* remote.log.delete.on.disable */
    bool is_retention_paused;      /* for the whole cluster, by RETENTION_PAUSED_ROW */
    bool validates_keys, validates_values;
    enum subject_strategy key_strategy, value_strategy;
    char queue_group[TOPIC_QUEUE_GROUP_BYTES_MAX + 1]; /* "": SQS clients cannot use it */
    int64_t sqs_created_ms;                            /* 0 unless CreateQueue has created it */
    int64_t sns_created_ms;                            /* 0 unless it is an SNS topic */
    int64_t sqs_delay_ms;                              /* the queue's DelaySeconds */
    int64_t queue_period_ms;  /* as stored; 0: none. role.period_ms is in force. */
    int64_t silence_limit_ms; /* 0: none */
    struct topic_role role;
};

/* The numbers are those of DescribeConfigs. */
enum topic_option_type {
    TOPIC_OPTION_BOOLEAN = 1,
    TOPIC_OPTION_STRING = 2,
    TOPIC_OPTION_INT = 3,
    TOPIC_OPTION_SHORT = 4,
    TOPIC_OPTION_LONG = 5,
    TOPIC_OPTION_DOUBLE = 6,
    TOPIC_OPTION_LIST = 7,
};

enum topic_option_support {
    TOPIC_OPTION_HONOURED,
    TOPIC_OPTION_NO_EFFECT,  /* stored and reported, and nothing else */
    TOPIC_OPTION_FALSE_ONLY, /* true is refused, and `help` says why */
};

struct topic_option {
    const char *name;
    enum topic_option_type type;
    const char *preset;        /* Kafka's default */
    const char *broker_option; /* Kafka's name for the default of all topics; NULL if it has none */
    enum topic_option_support support;
    const char *help;
    int64_t min, max; /* of INT and LONG */
};

/* The settings that every topic has: Kafka's, and those of schema validation. */
size_t topic_options_count(void);
/* The same, and those of staging topics (staging_topic.h). */
size_t topic_options_count_with_staging(void);
bool topic_option_is_staging(const struct topic_option *option);
/* The former in ascending order of name, then those of staging topics. */
const struct topic_option *topic_option(size_t i);
/* NULL if there is no such setting. */
const struct topic_option *topic_option_find(struct slice name);
const struct topic_option *topic_option_of_broker(struct slice broker_option);
/* A copied topic keeps the defaults of its source cluster in rows whose names have this prefix. They
 * rank between its own settings and this cluster's defaults. The prefix sorts before every setting, so
 * applying a topic's rows in order gives that ranking. Feature level 5. */
#define TOPIC_INHERITED_PREFIX "_inherited."
const struct topic_option *topic_option_of_inherited(struct slice row_name);
/* A recovery of the controllers that most brokers have missed adds this to the cluster's settings,
 * because it may have undone a longer retention. Clients can only delete it. */
#define RETENTION_PAUSED_ROW "retention.paused"
/* Such a setting is reported only where it is set or requested by name, because tools that copy a
 * topic to Kafka send every reported setting. */
bool topic_option_is_unlisted(const struct topic_option *option);
/* The unlisted settings of queues. */
bool topic_option_is_queue(const struct topic_option *option);
bool topic_option_is_validation(const struct topic_option *option);
/* Each validation setting also exists under Confluent's name. It is stored and reported under the name
 * that was used, because tools such as Terraform read back what they have set. */
bool topic_option_has_confluent_name(const struct topic_option *option);
/* The same setting under its other name, or NULL. */
const struct topic_option *topic_option_synonym(const struct topic_option *option);

/* ---- values ---- */

/* Every value is part of the metadata that all brokers hold. Only lists can reach this size. */
enum { TOPIC_VALUE_BYTES_MAX = 1024 };

struct topic_value {
    char text[TOPIC_VALUE_BYTES_MAX + 1];
};

/* Accepts what Kafka accepts, and gives the value as it is stored and reported: without surrounding
 * spaces, booleans in lower case, integers in plain decimal, and lists in their order without
 * repeats. A ratio keeps its spelling. Returns INVALID with the reason in `err`. */
enum status topic_value_parse(const struct topic_option *option, struct slice input,
                              struct topic_value *out, struct err *err);

enum topic_list_change { TOPIC_LIST_APPEND, TOPIC_LIST_SUBTRACT };
/* The value of a LIST setting after the comma-separated `items` are added or removed. */
enum status topic_value_change_list(const struct topic_option *option, const char *current,
                                    enum topic_list_change change, struct slice items,
                                    struct topic_value *out, struct err *err);

/* Whether a stored list of throttled replicas names this one, or is "*". */
bool topic_replica_list_has(const char *list, int32_t partition, int32_t broker);

/* The lowest feature level at which every broker applies this parsed value. */
int32_t topic_value_feature_level(const struct topic_option *option, const char *value);

/* ---- what is in force ---- */

/* Kafka's defaults. A broker puts its own configuration over them. */
struct topic_config topic_config_default(void);
/* Applies a stored value. A name or value that this build does not know changes nothing. */
void topic_config_apply(struct topic_config *c, struct slice name, struct slice value);
/* The age at which a record is deleted although a reader may still need it, or -1. */
static inline int64_t topic_config_expiry_ms(const struct topic_config *c)
{
    if (!c->is_deleted) return -1;
    if (!c->has_queue_retention) return c->retention_ms;
    return c->role.has_period ? c->role.period_ms : -1;
}
/* Whether finished or superseded records may be missing above the log start offset. */
static inline bool topic_config_may_compact(const struct topic_config *c)
{
    return c->is_compacted || c->has_queue_retention;
}
/* Checks the settings against each other. Returns INVALID with the reason in `err`. */
enum status topic_config_check(const struct topic_config *c, struct err *err);
/* The value in `c` as text. It is the default for a setting that has no effect. */
void topic_config_text(const struct topic_config *c, const struct topic_option *option,
                       struct topic_value *out);

/* Kafka's rules for topic names: [a-zA-Z0-9._-]{1,249}, not "." nor "..". */
bool topic_name_is_valid(struct slice name);
bool topic_name_has_fifo_suffix(struct slice name);

#endif
