#include "common/config/topic.h"

#include <errno.h>
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <strings.h>

#include "common/base/assert.h"
#include "common/base/feature_level.h"
#include "common/base/limits.h"
#include "common/base/utf8.h"
#include "common/config/long_setting.h"
#include "common/config/sqs_queue.h"
#include "common/config/staging_topic.h"

/* ---- the table ---- */

struct row {
    struct topic_option option;
    const char *const *choices; /* of a STRING, or of the items of a LIST; NULL at the end */
    /* An honoured INT or LONG is the int64_t at this position in struct topic_config, a BOOLEAN
     * the bool, and a strategy the enum. */
    size_t position;
    /* Other honoured settings convert their value themselves. */
    void (*set)(struct topic_config *c, const char *value);
    void (*get)(const struct topic_config *c, struct topic_value *out);
};

static const char *const policies[] = { "compact", "delete", NULL };
static const char *const timestamp_types[] = { "CreateTime", "LogAppendTime", NULL };
/* In the order of enum topic_compression. */
static const char *const compressions[] = { "producer", "uncompressed", "gzip", "snappy",
                                            "lz4",      "zstd",         NULL };

static const char *const dedup_scopes[] = { SQS_SCOPE_QUEUE, SQS_SCOPE_GROUP, NULL };
static const char *const throughput_limits[] = { SQS_LIMIT_PER_QUEUE, SQS_LIMIT_PER_GROUP, NULL };

/* In the order of enum subject_strategy. */
static const char *const strategies[] = { "TopicNameStrategy", "TopicRecordNameStrategy",
                                          "RecordNameStrategy", NULL };

#define STRATEGY_PACKAGE "io.confluent.kafka.serializers.subject."
#define DEFAULT_STRATEGY STRATEGY_PACKAGE "TopicNameStrategy"

static int choice_index(const char *const *choices, struct slice value)
{
    for (int i = 0; choices[i] != NULL; i++)
        if (slice_equal_text(value, choices[i])) return i;
    return -1;
}

static int strategy_index(const char *value)
{
    size_t n = strlen(STRATEGY_PACKAGE);
    return choice_index(strategies,
                        slice_of_text(strncmp(value, STRATEGY_PACKAGE, n) == 0 ? value + n
                                                                               : value));
}

static void set_policy(struct topic_config *c, const char *value)
{
    c->is_compacted = strstr(value, "compact") != NULL;
    c->is_deleted = strstr(value, "delete") != NULL;
}

static void get_policy(const struct topic_config *c, struct topic_value *out)
{
    snprintf(out->text, sizeof out->text, "%s%s%s", c->is_compacted ? "compact" : "",
             c->is_compacted && c->is_deleted ? "," : "", c->is_deleted ? "delete" : "");
}

static void set_compression(struct topic_config *c, const char *value)
{
    c->compression = (enum topic_compression)choice_index(compressions, slice_of_text(value));
}

static void get_compression(const struct topic_config *c, struct topic_value *out)
{
    snprintf(out->text, sizeof out->text, "%s", compressions[c->compression]);
}

static void set_timestamp_type(struct topic_config *c, const char *value)
{
    c->is_log_append_time = strcmp(value, "LogAppendTime") == 0;
}

static void get_timestamp_type(const struct topic_config *c, struct topic_value *out)
{
    snprintf(out->text, sizeof out->text, "%s", timestamp_types[c->is_log_append_time]);
}

static void set_ratio(struct topic_config *c, const char *value)
{
    c->min_cleanable_dirty_ratio = strtod(value, NULL);
}

static void get_ratio(const struct topic_config *c, struct topic_value *out)
{
    snprintf(out->text, sizeof out->text, "%g", c->min_cleanable_dirty_ratio);
}

static void set_queue_group(struct topic_config *c, const char *value)
{
    memset(c->queue_group, 0, sizeof c->queue_group); /* configs are compared with memcmp */
    slice_to_text(slice_of_text(value), c->queue_group, sizeof c->queue_group);
}

static void get_queue_group(const struct topic_config *c, struct topic_value *out)
{
    snprintf(out->text, sizeof out->text, "%s", c->queue_group);
}

#define FIELD(name) .position = offsetof(struct topic_config, name)
#define FOREVER "9223372036854775807"
#define UPLOAD_TIMES                                                                               \
    "The brokers' remote.upload_every and remote.object_bytes decide when records are uploaded."
#define ALWAYS_SYNCED "Every record is synced to disk on a majority before it is acknowledged."

enum { DECOMPRESSED_BYTES_UNLIMITED = INT32_MAX - 8 };

/* clang-format off */
static const struct row rows[] = {
    { { "cleanup.policy", TOPIC_OPTION_LIST, "delete", "log.cleanup.policy", TOPIC_OPTION_HONOURED,
        .help = "How old records are removed: delete applies the retention limits, and compact keeps "
                "the last record of each key. Name both, or neither to keep everything." },
      .choices = policies, .set = set_policy, .get = get_policy },
    { { "compression.gzip.level", TOPIC_OPTION_INT, "-1", "compression.gzip.level", TOPIC_OPTION_HONOURED,
        "Level at which the leader compresses batches when compression.type is gzip. -1 is zlib's "
        "default, and 0 is not allowed.", -1, 9 },
      FIELD(gzip_level) },
    { { "compression.lz4.level", TOPIC_OPTION_INT, "9", "compression.lz4.level", TOPIC_OPTION_HONOURED,
        "Level at which the leader compresses batches when compression.type is lz4. As in Kafka, 9 "
        "selects the fast compressor and all other levels select LZ4 HC.", 1, 17 },
      FIELD(lz4_level) },
    { { "compression.type", TOPIC_OPTION_STRING, "producer", "compression.type", TOPIC_OPTION_HONOURED,
        .help = "Codec of stored batches: uncompressed, gzip, snappy, lz4 or zstd. The leader "
                "recompresses batches that arrive in another codec. producer stores them as they arrive." },
      .choices = compressions, .set = set_compression, .get = get_compression },
    { { "compression.zstd.level", TOPIC_OPTION_INT, "3", "compression.zstd.level", TOPIC_OPTION_HONOURED,
        "Level at which the leader compresses batches when compression.type is zstd.", -131072, 22 },
      FIELD(zstd_level) },
    { { "confluent.key.schema.validation", TOPIC_OPTION_BOOLEAN, "false", NULL, TOPIC_OPTION_HONOURED,
        .help = "Another name for " TOPIC_KEY_VALIDATION "." },
      FIELD(validates_keys) },
    { { "confluent.key.subject.name.strategy", TOPIC_OPTION_STRING, DEFAULT_STRATEGY, NULL, TOPIC_OPTION_HONOURED,
        .help = "Another name for " TOPIC_KEY_STRATEGY "." },
      .choices = strategies, FIELD(key_strategy) },
    { { "confluent.value.schema.validation", TOPIC_OPTION_BOOLEAN, "false", NULL, TOPIC_OPTION_HONOURED,
        .help = "Another name for " TOPIC_VALUE_VALIDATION "." },
      FIELD(validates_values) },
    { { "confluent.value.subject.name.strategy", TOPIC_OPTION_STRING, DEFAULT_STRATEGY, NULL, TOPIC_OPTION_HONOURED,
        .help = "Another name for " TOPIC_VALUE_STRATEGY "." },
      .choices = strategies, FIELD(value_strategy) },
    { { "delete.retention.ms", TOPIC_OPTION_LONG, "86400000", "log.cleaner.delete.retention.ms", TOPIC_OPTION_HONOURED,
        "How long a compacted topic keeps a tombstone after compaction first processes it. Unless this is less than a day, "
        "it stays at least a week, and up to 30 more days for consumer groups that have committed in the topic. "
        "It is removed within a day after that.", 0, INT64_MAX },
      FIELD(delete_retention_ms) },
    { { "errors.deadletterqueue.group.enable", TOPIC_OPTION_BOOLEAN, "false", NULL, TOPIC_OPTION_HONOURED,
        .help = "Whether share groups may write dead letters to the topic." },
      FIELD(is_dead_letter_topic) },
    { .option = { "file.delete.delay.ms", TOPIC_OPTION_LONG, "60000", "log.segment.delete.delay.ms", TOPIC_OPTION_NO_EFFECT,
        "An expired segment is deleted as soon as no read uses it.", 0, INT64_MAX } },
    { .option = { TOPIC_FENCED_BY, TOPIC_OPTION_STRING, "", NULL, TOPIC_OPTION_HONOURED,
        .help = "The id of the cluster that has taken the topic over in a planned switch, and the patterns of topics that may not be created. The topic is "
                "read-only until `flotilla mirror unfence` or a return removes it." } },
    { { TOPIC_KEY_VALIDATION, TOPIC_OPTION_BOOLEAN, "false", NULL, TOPIC_OPTION_HONOURED,
        .help = "Whether each non-null key must name a schema of the subject TOPIC-key in "
                "the built-in registry. Produce rejects any other with INVALID_RECORD." },
      FIELD(validates_keys) },
    { { TOPIC_KEY_STRATEGY, TOPIC_OPTION_STRING, DEFAULT_STRATEGY, NULL, TOPIC_OPTION_HONOURED,
        .help = "Which subjects a validated key may use instead of TOPIC-key: "
                "TopicRecordNameStrategy or RecordNameStrategy. The Java package is optional." },
      .choices = strategies, FIELD(key_strategy) },
    { { TOPIC_QUEUE_DEDUPLICATE, TOPIC_OPTION_BOOLEAN, "false", NULL, TOPIC_OPTION_HONOURED,
        .help = "Acknowledges a record of the HTTP API without storing it if its partition has stored the "
                "same " HEADER_DEDUP_ID " header within five minutes. It is fixed when the topic is created, "
                "and implies append times, no compaction and no recompression." },
      FIELD(has_deduplication) },
    { { TOPIC_QUEUE_GROUP, TOPIC_OPTION_STRING, "", NULL, TOPIC_OPTION_HONOURED,
        .help = "Makes the topic a queue for SQS clients, which work it as this share group." },
      .set = set_queue_group, .get = get_queue_group },
    { { TOPIC_QUEUE_PERIOD, TOPIC_OPTION_LONG, "0", NULL, TOPIC_OPTION_HONOURED,
        "Age at which an unfinished record of a topic with queue retention expires. SQS calls it "
        "MessageRetentionPeriod. 0 means no period.", 0, INT64_MAX },
      FIELD(queue_period_ms) },
    { { TOPIC_QUEUE_RETENTION, TOPIC_OPTION_BOOLEAN, "false", NULL, TOPIC_OPTION_HONOURED,
        .help = "Keeps each record until every share group has finished it, and deletes it soon after. "
                "retention.ms then deletes no unfinished record, and retention.bytes rejects new records. "
                "Consumer groups keep their unread records for as long as they would without it." },
      FIELD(has_queue_retention) },
    { { SNS_SETTING_CREATED, TOPIC_OPTION_LONG, "0", NULL, TOPIC_OPTION_HONOURED,
        "When SNS's CreateTopic created the topic, as Unix time. It is fixed, and implies one partition, "
        "append times and no compaction.", 0, INT64_MAX },
      FIELD(sns_created_ms) },
    { .option = { SNS_SETTING_DISPLAY_NAME, TOPIC_OPTION_STRING, "", NULL, TOPIC_OPTION_HONOURED,
        .help = "The SNS topic's DisplayName." } },
    { .option = { SQS_SETTING_CONTENT_DEDUP, TOPIC_OPTION_BOOLEAN, "false", NULL, TOPIC_OPTION_HONOURED,
        .help = "The FIFO queue's ContentBasedDeduplication." } },
    { { SQS_SETTING_CREATED, TOPIC_OPTION_LONG, "0", NULL, TOPIC_OPTION_HONOURED,
        "When CreateQueue created the topic, as Unix time.", 0, INT64_MAX },
      FIELD(sqs_created_ms) },
    { .option = { SQS_SETTING_CREATING, TOPIC_OPTION_LONG, "0", NULL, TOPIC_OPTION_HONOURED,
        "Marks a queue that CreateQueue has not finished, and identifies its redrive policy.", 0, INT64_MAX } },
    { { SQS_SETTING_DEDUP_SCOPE, TOPIC_OPTION_STRING, SQS_SCOPE_QUEUE, NULL, TOPIC_OPTION_HONOURED,
        .help = "The FIFO queue's DeduplicationScope: queue or messageGroup." },
      .choices = dedup_scopes },
    { { SQS_SETTING_DELAY, TOPIC_OPTION_INT, "0", NULL, TOPIC_OPTION_HONOURED,
        "The queue's DelaySeconds. Only a FIFO queue also delays the records of Kafka producers.", 0, 900000 },
      FIELD(sqs_delay_ms) },
    { .option = { SQS_SETTING_MESSAGE_BYTES, TOPIC_OPTION_INT, "1048576", NULL, TOPIC_OPTION_HONOURED,
        "The queue's MaximumMessageSize.", 1024, 1048576 } },
    { .option = { SQS_SETTING_MODIFIED, TOPIC_OPTION_LONG, "0", NULL, TOPIC_OPTION_HONOURED,
        "When an SQS client last set the queue's attributes, as Unix time.", 0, INT64_MAX } },
    { .option = { SQS_SETTING_POLICY, TOPIC_OPTION_STRING, "", NULL, TOPIC_OPTION_HONOURED,
        .help = "The Policy of the queue or SNS topic. It grants nothing, because ACLs decide." } },
    { .option = { SQS_SETTING_REDRIVE_ARN, TOPIC_OPTION_STRING, "", NULL, TOPIC_OPTION_HONOURED,
        .help = "What precedes the name of the dead-letter queue in the queue's RedrivePolicy, if a client "
                "gave another region or account." } },
    { .option = { SQS_SETTING_TAGS, TOPIC_OPTION_STRING, "", NULL, TOPIC_OPTION_HONOURED,
        .help = "The queue's tags, as a comma-separated list of \"KEY\":\"VALUE\"." } },
    { { SQS_SETTING_THROUGHPUT_LIMIT, TOPIC_OPTION_STRING, SQS_LIMIT_PER_QUEUE, NULL, TOPIC_OPTION_HONOURED,
        .help = "The FIFO queue's FifoThroughputLimit: perQueue or perMessageGroupId. It limits nothing." },
      .choices = throughput_limits },
    { .option = { SQS_SETTING_VISIBILITY, TOPIC_OPTION_INT, "30000", NULL, TOPIC_OPTION_HONOURED,
        "The queue's VisibilityTimeout.", 0, 43200000 } },
    { .option = { SQS_SETTING_WAIT, TOPIC_OPTION_INT, "0", NULL, TOPIC_OPTION_HONOURED,
        "The queue's ReceiveMessageWaitTimeSeconds.", 0, 20000 } },
    { .option = { TOPIC_QUEUE_SUBSCRIPTIONS, TOPIC_OPTION_STRING, "", NULL, TOPIC_OPTION_HONOURED,
        .help = "The topics that feed the queue, with their filters. Change it with `flotilla queue "
                "subscribe` and `flotilla queue unsubscribe`." } },
    { { TOPIC_SILENCE_LIMIT, TOPIC_OPTION_LONG, "0", NULL, TOPIC_OPTION_HONOURED,
        "How long the topic may go without a write before the status lists it. 0 means no limit.", 0, INT64_MAX },
      FIELD(silence_limit_ms) },
    { { TOPIC_VALUE_VALIDATION, TOPIC_OPTION_BOOLEAN, "false", NULL, TOPIC_OPTION_HONOURED,
        .help = "Whether each non-null value must name a schema of the subject TOPIC-value in "
                "the built-in registry. Produce rejects any other with INVALID_RECORD." },
      FIELD(validates_values) },
    { { TOPIC_VALUE_STRATEGY, TOPIC_OPTION_STRING, DEFAULT_STRATEGY, NULL, TOPIC_OPTION_HONOURED,
        .help = "Which subjects a validated value may use instead of TOPIC-value: "
                "TopicRecordNameStrategy or RecordNameStrategy. The Java package is optional." },
      .choices = strategies, FIELD(value_strategy) },
    { .option = { "flush.messages", TOPIC_OPTION_LONG, FOREVER, "log.flush.interval.messages", TOPIC_OPTION_NO_EFFECT,
        ALWAYS_SYNCED, 1, INT64_MAX } },
    { .option = { "flush.ms", TOPIC_OPTION_LONG, FOREVER, "log.flush.interval.ms", TOPIC_OPTION_NO_EFFECT,
        ALWAYS_SYNCED, 0, INT64_MAX } },
    { .option = { "follower.replication.throttled.replicas", TOPIC_OPTION_LIST, "", NULL, TOPIC_OPTION_HONOURED,
        .help = "New replicas that receive no faster than their broker's "
                "follower.replication.throttled.rate, as PARTITION:BROKER,... or * for all." } },
    { .option = { "index.interval.bytes", TOPIC_OPTION_INT, "4096", "log.index.interval.bytes", TOPIC_OPTION_NO_EFFECT,
        "Every batch has an index entry.", 0, INT32_MAX } },
    { .option = { "leader.replication.throttled.replicas", TOPIC_OPTION_LIST, "", NULL, TOPIC_OPTION_HONOURED,
        .help = "Leaders that send to new replicas no faster than their broker's "
                "leader.replication.throttled.rate, as PARTITION:BROKER,... or * for all." } },
    { { "local.retention.bytes", TOPIC_OPTION_LONG, "-2", "log.local.retention.bytes", TOPIC_OPTION_HONOURED,
        "Local size of a tiered partition above which its oldest uploaded segments leave the disks. "
        "-2 means the same as retention.bytes.", -2, INT64_MAX },
      FIELD(local_retention_bytes) },
    { { "local.retention.ms", TOPIC_OPTION_LONG, "-2", "log.local.retention.ms", TOPIC_OPTION_HONOURED,
        "Age at which an uploaded segment of a tiered topic leaves the disks. -2 means the same as "
        "retention.ms.", -2, INT64_MAX },
      FIELD(local_retention_ms) },
    { { "max.compaction.lag.ms", TOPIC_OPTION_LONG, FOREVER, "log.cleaner.max.compaction.lag.ms", TOPIC_OPTION_HONOURED,
        "Age at which records are compacted even if min.cleanable.dirty.ratio is not reached.", 1, INT64_MAX },
      FIELD(max_compaction_lag_ms) },
    { { "max.decompressed.message.bytes", TOPIC_OPTION_INT, "2147483639", "max.decompressed.message.bytes", TOPIC_OPTION_HONOURED,
        "Largest decompressed size of one record in a compressed batch. Produce rejects a larger one "
        "with INVALID_RECORD.", 1, DECOMPRESSED_BYTES_UNLIMITED },
      FIELD(max_decompressed_bytes) },
    { { "max.message.bytes", TOPIC_OPTION_INT, "1048588", "message.max.bytes", TOPIC_OPTION_HONOURED,
        "Largest record batch, both as it arrives and after recompression. Produce rejects a larger "
        "one with MESSAGE_TOO_LARGE.", 0, LIMIT_BATCH_BYTES },
      FIELD(max_message_bytes) },
    { { "message.timestamp.after.max.ms", TOPIC_OPTION_LONG, "3600000", "log.message.timestamp.after.max.ms", TOPIC_OPTION_HONOURED,
        "How far a record's timestamp may be ahead of the leader's clock.", 0, INT64_MAX },
      FIELD(timestamp_after_max_ms) },
    { { "message.timestamp.before.max.ms", TOPIC_OPTION_LONG, FOREVER, "log.message.timestamp.before.max.ms", TOPIC_OPTION_HONOURED,
        "How far a record's timestamp may be behind the leader's clock.", 0, INT64_MAX },
      FIELD(timestamp_before_max_ms) },
    { { "message.timestamp.type", TOPIC_OPTION_STRING, "CreateTime", "log.message.timestamp.type", TOPIC_OPTION_HONOURED,
        .help = "CreateTime keeps the producer's timestamps. LogAppendTime replaces them with the "
                "leader's clock." },
      .choices = timestamp_types, .set = set_timestamp_type, .get = get_timestamp_type },
    { { "min.cleanable.dirty.ratio", TOPIC_OPTION_DOUBLE, "0.5", "log.cleaner.min.cleanable.ratio", TOPIC_OPTION_HONOURED,
        .help = "Share of the log, from 0 to 1, that must be uncompacted before compaction starts." },
      .set = set_ratio, .get = get_ratio },
    { { "min.compaction.lag.ms", TOPIC_OPTION_LONG, "0", "log.cleaner.min.compaction.lag.ms", TOPIC_OPTION_HONOURED,
        "Age below which a record is never compacted. It must not exceed max.compaction.lag.ms.", 0, INT64_MAX },
      FIELD(min_compaction_lag_ms) },
    { { "min.insync.replicas", TOPIC_OPTION_INT, "1", "min.insync.replicas", TOPIC_OPTION_HONOURED,
        "Replicas that must have a batch before an acks=all Produce succeeds. A majority is always "
        "required, and a value above the replication factor means all replicas.", 1, INT32_MAX },
      FIELD(min_insync_replicas) },
    { .option = { "preallocate", TOPIC_OPTION_BOOLEAN, "false", "log.preallocate", TOPIC_OPTION_NO_EFFECT,
        .help = "A segment file is never allocated at its full size in advance." } },
    { .option = { "remote.copy.lag.bytes", TOPIC_OPTION_LONG, "-1", "log.remote.copy.lag.bytes", TOPIC_OPTION_NO_EFFECT,
        UPLOAD_TIMES, -1, INT64_MAX } },
    { .option = { "remote.copy.lag.ms", TOPIC_OPTION_LONG, "0", "log.remote.copy.lag.ms", TOPIC_OPTION_NO_EFFECT,
        UPLOAD_TIMES, -1, INT64_MAX } },
    { { "remote.log.copy.disable", TOPIC_OPTION_BOOLEAN, "false", NULL, TOPIC_OPTION_HONOURED,
        .help = "Stops the uploads of a tiered topic. Its remote records stay readable until "
                "retention deletes them." },
      FIELD(is_upload_disabled) },
    { { "remote.log.delete.on.disable", TOPIC_OPTION_BOOLEAN, "false", NULL, TOPIC_OPTION_HONOURED,
        .help = "Must be true to turn remote.storage.enable off, which deletes the records that are "
                "only in the bucket." },
      FIELD(deletes_on_disable) },
    { { "remote.storage.enable", TOPIC_OPTION_BOOLEAN, "false", "log.remote.storage.enable", TOPIC_OPTION_HONOURED,
        .help = "Copies committed records to the bucket, after which they may leave the disks. A "
                "compacted topic is only backed up, and keeps all its records on the disks. "
                "In a new cluster with a bucket, the default is true." },
      FIELD(is_tiered) },
    { { "retention.bytes", TOPIC_OPTION_LONG, "-1", "log.retention.bytes", TOPIC_OPTION_HONOURED,
        "Size of a partition above which its oldest segments are deleted. A negative value means no "
        "limit.", INT64_MIN, INT64_MAX },
      FIELD(retention_bytes) },
    { { "retention.ms", TOPIC_OPTION_LONG, "604800000", "log.retention.ms", TOPIC_OPTION_HONOURED,
        "Age at which records are deleted, from the later of their timestamp and their arrival. -1 means no limit. "
        "Unless the topic sets it, it deletes no record that a share group or a subscription has not finished.", -1, INT64_MAX },
      FIELD(retention_ms) },
    { { "segment.bytes", TOPIC_OPTION_INT, "1073741824", "log.segment.bytes", TOPIC_OPTION_HONOURED,
        "Size at which a partition starts a new segment.", MIB(1), INT32_MAX },
      FIELD(segment_bytes) },
    { .option = { "segment.index.bytes", TOPIC_OPTION_INT, "10485760", "log.index.size.max.bytes", TOPIC_OPTION_NO_EFFECT,
        "An index grows with its segment and has no size limit of its own.", 4, INT32_MAX } },
    { .option = { "segment.jitter.ms", TOPIC_OPTION_LONG, "0", "log.roll.jitter.ms", TOPIC_OPTION_NO_EFFECT,
        "New segments start after segment.ms, without a random offset.", 0, INT64_MAX } },
    { { "segment.ms", TOPIC_OPTION_LONG, "604800000", "log.roll.ms", TOPIC_OPTION_HONOURED,
        "Age at which a partition starts a new segment.", 1, INT64_MAX },
      FIELD(segment_ms) },
    { .option = { "unclean.leader.election.enable", TOPIC_OPTION_BOOLEAN, "false", "unclean.leader.election.enable", TOPIC_OPTION_FALSE_ONLY,
        .help = "Raft never elects a replica that lacks acknowledged records. If a majority of replicas "
                "is permanently lost, run `flotilla partition recover`." } },
    /* Only staging topics have the rest. */
    { .option = { STAGING_CHECK_AFTER_MS, TOPIC_OPTION_LONG, "30000", NULL, TOPIC_OPTION_HONOURED,
        "Time from the append of a half message to its first check request.", 1, STAGING_TIME_MAX_MS } },
    { .option = { STAGING_CHECK_INTERVAL_MAX_MS, TOPIC_OPTION_LONG, "120000", NULL, TOPIC_OPTION_HONOURED,
        "The time between check requests doubles from 5 seconds up to this value.", 1, STAGING_TIME_MAX_MS } },
    { .option = { STAGING_CHECK_MAX, TOPIC_OPTION_INT, "-1", NULL, TOPIC_OPTION_HONOURED,
        "Check requests after which an undecided half message expires. -1 means no limit.", -1, 10000 } },
    { .option = { STAGING_CHECK_TOPIC, TOPIC_OPTION_STRING, "", NULL, TOPIC_OPTION_HONOURED,
        .help = "Topic that receives check requests. Without one, Produce rejects half messages." } },
    { .option = { STAGING_DELAY_MAX_MS, TOPIC_OPTION_LONG, "3456000000", NULL, TOPIC_OPTION_HONOURED,
        "Longest delay. Produce rejects a longer one with INVALID_RECORD.", 0, STAGING_TIME_MAX_MS } },
    { .option = { STAGING_DELIVER_PAUSED, TOPIC_OPTION_BOOLEAN, "false", NULL, TOPIC_OPTION_HONOURED,
        .help = "Holds back deliveries, check requests and expiries. A mirror copies it. Only a "
                "promotion that leaves the source writable removes it from the copy." } },
    { .option = { STAGING_DELIVER_TO, TOPIC_OPTION_STRING, "", NULL, TOPIC_OPTION_HONOURED,
        .help = "Makes a new topic a staging topic that delivers to this one. It cannot be changed." } },
};
/* clang-format on */

enum { ROWS = sizeof rows / sizeof *rows, STAGING_ROWS = 7 };

static const struct row *row_of(const struct topic_option *option)
{
    return (const struct row *)option; /* its first member */
}

/* These lists are not part of struct topic_config: see topic_replica_list_has. */
static bool is_replica_list(const struct topic_option *option)
{
    return option->type == TOPIC_OPTION_LIST && row_of(option)->choices == NULL;
}

/* Nor are these: see struct staging_config. */
bool topic_option_is_staging(const struct topic_option *option)
{
    return row_of(option) >= rows + ROWS - STAGING_ROWS;
}

static bool is_in_config(const struct topic_option *option)
{
    return option->support == TOPIC_OPTION_HONOURED && !is_replica_list(option) &&
           !topic_option_is_staging(option) && strcmp(option->name, TOPIC_FENCED_BY) != 0 &&
           !topic_option_is_long(option) &&
           (strstr(option->name, SQS_SETTING_PREFIX) == NULL || row_of(option)->position != 0);
}

static bool is_named(const struct topic_option *option, const char *name)
{
    return strcmp(option->name, name) == 0;
}

size_t topic_options_count(void)
{
    return ROWS - STAGING_ROWS;
}

size_t topic_options_count_with_staging(void)
{
    return ROWS;
}

const struct topic_option *topic_option(size_t i)
{
    ASSERT(i < ROWS);
    return &rows[i].option;
}

const struct topic_option *topic_option_find(struct slice name)
{
    for (size_t i = 0; i < ROWS; i++)
        if (slice_equal_text(name, rows[i].option.name)) return &rows[i].option;
    return NULL;
}

const struct topic_option *topic_option_of_inherited(struct slice row_name)
{
    size_t n = strlen(TOPIC_INHERITED_PREFIX);
    if (row_name.n < n || memcmp(row_name.at, TOPIC_INHERITED_PREFIX, n) != 0) return NULL;
    return topic_option_find(slice_of(row_name.at + n, row_name.n - n));
}

const struct topic_option *topic_option_of_broker(struct slice broker_option)
{
    for (size_t i = 0; i < ROWS; i++) {
        const struct topic_option *o = &rows[i].option;
        if (o->broker_option != NULL && slice_equal_text(broker_option, o->broker_option)) return o;
    }
    return NULL;
}

bool topic_option_is_validation(const struct topic_option *option)
{
    return strstr(option->name, ".schema.validation") != NULL ||
           strstr(option->name, ".subject.name.strategy") != NULL;
}

bool topic_option_is_queue(const struct topic_option *option)
{
    return strncmp(option->name, "flotilla.queue.", strlen("flotilla.queue.")) == 0;
}

bool topic_option_is_unlisted(const struct topic_option *option)
{
    return topic_option_is_validation(option) || topic_option_is_queue(option) ||
           is_named(option, TOPIC_FENCED_BY) || is_named(option, TOPIC_SILENCE_LIMIT);
}

bool topic_option_has_confluent_name(const struct topic_option *option)
{
    return strncmp(option->name, "confluent.", strlen("confluent.")) == 0;
}

const struct topic_option *topic_option_synonym(const struct topic_option *option)
{
    if (!topic_option_is_validation(option)) return NULL;
    const struct row *own = row_of(option), *other = rows;
    while (other == own || other->position != own->position) other++;
    return &other->option;
}

/* ---- values ---- */

/* As Java's String.trim, which also removes control characters. */
static struct slice trimmed(struct slice s)
{
    while (s.n > 0 && s.at[0] <= ' ') s = slice_of(s.at + 1, s.n - 1);
    while (s.n > 0 && s.at[s.n - 1] <= ' ') s.n--;
    return s;
}

static bool is_digits(struct slice s)
{
    for (size_t i = 0; i < s.n; i++)
        if (s.at[i] < '0' || s.at[i] > '9') return false;
    return s.n > 0;
}

/* The parse_ functions rewrite the trimmed text in `v`, or say in `expected` what it should be. */

static bool parse_integer(const struct topic_option *o, struct topic_value *v, struct err *expected)
{
    char *end;
    errno = 0;
    long long n = strtoll(v->text, &end, 10);
    bool skips_zero = is_named(o, "compression.gzip.level");
    if (errno != 0 || end == v->text || *end != '\0' || n < o->min || n > o->max ||
        (skips_zero && n == 0)) {
        err_set(expected, "a whole number from %" PRId64 " to %" PRId64 "%s", o->min, o->max,
                skips_zero ? " other than 0" : "");
        return false;
    }
    snprintf(v->text, sizeof v->text, "%lld", n);
    return true;
}

static bool parse_boolean(struct topic_value *v, struct err *expected)
{
    bool is_true = strcasecmp(v->text, "true") == 0;
    if (!is_true && strcasecmp(v->text, "false") != 0) {
        err_set(expected, "true or false");
        return false;
    }
    snprintf(v->text, sizeof v->text, "%s", is_true ? "true" : "false");
    return true;
}

static bool parse_ratio(struct topic_value *v, struct err *expected)
{
    char *end;
    double ratio = strtod(v->text, &end);
    bool has_java_suffix = *end != '\0' && strchr("dDfF", *end) != NULL && end[1] == '\0';
    if (end == v->text || (*end != '\0' && !has_java_suffix) || !(ratio >= 0 && ratio <= 1)) {
        err_set(expected, "a number from 0 to 1");
        return false;
    }
    *end = '\0';
    return true;
}

static bool parse_choice(const char *const *choices, const struct topic_value *v,
                         struct err *expected)
{
    if (choice_index(choices, slice_of_text(v->text)) >= 0) return true;
    char all[128] = "";
    for (size_t i = 0, n = 0; choices[i] != NULL; i++)
        n += (size_t)snprintf(all + n, sizeof all - n, "%s%s", i > 0 ? ", " : "", choices[i]);
    err_set(expected, "one of %s", all);
    return false;
}

static bool parse_topic_name(const struct topic_value *v, struct err *expected)
{
    if (v->text[0] == '\0' || topic_name_is_valid(slice_of_text(v->text))) return true;
    err_set(expected, "a topic name");
    return false;
}

static bool parse_queue_group(const struct topic_value *v, struct err *expected)
{
    if (strlen(v->text) <= TOPIC_QUEUE_GROUP_BYTES_MAX) return true;
    err_set(expected, "a group id of at most %d bytes", TOPIC_QUEUE_GROUP_BYTES_MAX);
    return false;
}

static bool parse_arn_prefix(const struct topic_value *v, struct err *expected)
{
    size_t n = strspn(v->text, SQS_ARN_ALPHABET);
    if (v->text[n] == '\0' && n <= SQS_ARN_PREFIX_BYTES_MAX) return true;
    err_set(expected, "the start of an ARN, such as arn:aws:sqs:eu-west-1:123456789012:");
    return false;
}

/* Takes the next item, which may be empty, off a comma-separated list. */
static bool list_next(struct slice *list, struct slice *item)
{
    if (slice_is_null(*list)) return false;
    const uint8_t *comma = memchr(list->at, ',', list->n);
    size_t n = comma != NULL ? (size_t)(comma - list->at) : list->n;
    *item = trimmed(slice_of(list->at, n));
    *list = comma != NULL ? slice_of(comma + 1, list->n - n - 1) : SLICE_NULL;
    return true;
}

static bool list_has(struct slice list, struct slice wanted)
{
    for (struct slice item; list_next(&list, &item);)
        if (slice_equal(item, wanted)) return true;
    return false;
}

/* Adds the items of `list` that are neither in `out` nor in `except`. False: they do not fit. */
static bool list_add(struct topic_value *out, struct slice list, struct slice except)
{
    for (struct slice item; list_next(&list, &item);) {
        if (item.n == 0 || list_has(slice_of_text(out->text), item) || list_has(except, item))
            continue;
        size_t n = strlen(out->text);
        if (n + (n > 0) + item.n > TOPIC_VALUE_BYTES_MAX) return false;
        if (n > 0) out->text[n++] = ',';
        slice_to_text(item, out->text + n, sizeof out->text - n);
    }
    return true;
}

static bool is_partition_and_broker(struct slice item)
{
    const uint8_t *colon = memchr(item.at, ':', item.n);
    if (colon == NULL) return false;
    size_t n = (size_t)(colon - item.at);
    return is_digits(slice_of(item.at, n)) && is_digits(slice_of(colon + 1, item.n - n - 1));
}

static bool lists_only_replicas(struct slice list)
{
    for (struct slice item; list_next(&list, &item);)
        if (item.n > 0 && !is_partition_and_broker(item)) return false;
    return true;
}

bool topic_replica_list_has(const char *list, int32_t partition, int32_t broker)
{
    char item[32];
    snprintf(item, sizeof item, "%d:%d", (int)partition, (int)broker);
    return strcmp(list, "*") == 0 || list_has(slice_of_text(list), slice_of_text(item));
}

/* A list without choices is one of throttled replicas. */
static bool parse_list(const char *const *choices, struct topic_value *v, struct err *expected)
{
    if (v->text[0] == '\0' || (choices == NULL && strcmp(v->text, "*") == 0)) return true;
    struct slice rest = slice_of_text(v->text);
    for (struct slice item; list_next(&rest, &item);) {
        if (choices != NULL ? choice_index(choices, item) >= 0
                            : item.n == 0 || is_partition_and_broker(item))
            continue;
        err_set(expected, choices != NULL ? "delete, compact, both with a comma, or an empty list"
                                          : "*, or a comma-separated list of PARTITION:BROKER");
        return false;
    }
    struct topic_value tidy = { "" };
    list_add(&tidy, slice_of_text(v->text), SLICE_NULL);
    *v = tidy;
    return true;
}

static bool parse_text(const struct topic_option *o, struct topic_value *v, struct err *expected)
{
    switch (o->type) {
    case TOPIC_OPTION_BOOLEAN: return parse_boolean(v, expected);
    case TOPIC_OPTION_STRING:
        if (is_named(o, TOPIC_QUEUE_GROUP)) return parse_queue_group(v, expected);
        if (is_named(o, SQS_SETTING_REDRIVE_ARN)) return parse_arn_prefix(v, expected);
        if (topic_option_is_long(o)) return long_setting_check(o, slice_of_text(v->text), expected);
        if (is_named(o, TOPIC_FENCED_BY)) return true;
        if (topic_option_is_staging(o)) return parse_topic_name(v, expected);
        if (row_of(o)->choices == strategies && strategy_index(v->text) >= 0) return true;
        return parse_choice(row_of(o)->choices, v, expected);
    case TOPIC_OPTION_SHORT:
    case TOPIC_OPTION_INT:
    case TOPIC_OPTION_LONG: return parse_integer(o, v, expected);
    case TOPIC_OPTION_DOUBLE: return parse_ratio(v, expected);
    case TOPIC_OPTION_LIST: return parse_list(row_of(o)->choices, v, expected);
    }
    UNREACHABLE();
}

static enum status too_long(const struct topic_option *option, struct err *err)
{
    err_set(err, "The value of %s is longer than the limit of %d bytes.", option->name,
            TOPIC_VALUE_BYTES_MAX);
    return STATUS_INVALID;
}

/* How much of a rejected value a message quotes. It ends between two UTF-8 characters. */
static int quoted_bytes(struct slice value)
{
    return (int)utf8_shorten(value, 80).n;
}

enum status topic_value_parse(const struct topic_option *option, struct slice input,
                              struct topic_value *out, struct err *err)
{
    struct err expected = { "text without NUL bytes" };
    if (slice_is_null(input)) {
        err_set(err, "The value of %s is null.", option->name);
        return STATUS_INVALID;
    }
    input = trimmed(input);
    /* kafka-reassign-partitions names every moving replica. Throttling all of the topic's new
     * replicas comes to the same, and keeps the metadata small. */
    if (input.n > TOPIC_VALUE_BYTES_MAX && is_replica_list(option) && lists_only_replicas(input))
        input = slice_of_text("*");
    if (!slice_to_text(input, out->text, sizeof out->text)) return too_long(option, err);
    if (strlen(out->text) != input.n || !parse_text(option, out, &expected)) {
        err_set(err, "Invalid value '%.*s' for %s: expected %s.", quoted_bytes(input),
                (const char *)input.at, option->name, expected.text);
        return STATUS_INVALID;
    }
    if (option->support == TOPIC_OPTION_FALSE_ONLY && strcmp(out->text, "true") == 0) {
        err_set(err, "%s=true is not supported. %s", option->name, option->help);
        return STATUS_INVALID;
    }
    return STATUS_OK;
}

enum status topic_value_change_list(const struct topic_option *option, const char *current,
                                    enum topic_list_change change, struct slice items,
                                    struct topic_value *out, struct err *err)
{
    if (option->type != TOPIC_OPTION_LIST) {
        err_set(err, "%s is not a list, so APPEND and SUBTRACT do not apply. Use SET.",
                option->name);
        return STATUS_INVALID;
    }
    struct topic_value changed = { "" };
    bool appends = change == TOPIC_LIST_APPEND;
    if (items.n > TOPIC_VALUE_BYTES_MAX ||
        !list_add(&changed, slice_of_text(current), appends ? SLICE_NULL : items) ||
        (appends && !list_add(&changed, items, SLICE_NULL)))
        return too_long(option, err);
    return topic_value_parse(option, slice_of_text(changed.text), out, err);
}

int32_t topic_value_feature_level(const struct topic_option *option, const char *value)
{
    bool is_new = is_named(option, TOPIC_FENCED_BY) || is_named(option, TOPIC_SILENCE_LIMIT) ||
                  is_named(option, TOPIC_QUEUE_SUBSCRIPTIONS) ||
                  is_named(option, SQS_SETTING_POLICY) ||
                  strstr(option->name, SNS_SETTING_PREFIX) != NULL ||
                  (is_named(option, STAGING_CHECK_MAX) && strcmp(value, "-1") == 0);
    return is_new ? FEATURE_LEVEL_8 : FEATURE_LEVEL_PREVIOUS;
}

/* ---- what is in force ---- */

struct topic_config topic_config_default(void)
{
    return (struct topic_config){
        .retention_ms = INT64_C(7) * 24 * 3600 * 1000,
        .retention_bytes = -1,
        .local_retention_ms = -2,
        .local_retention_bytes = -2,
        .segment_bytes = INT64_C(1) << 30,
        .segment_ms = INT64_C(7) * 24 * 3600 * 1000,
        .max_message_bytes = LIMIT_BATCH_BYTES_DEFAULT,
        .max_decompressed_bytes = DECOMPRESSED_BYTES_UNLIMITED,
        .timestamp_before_max_ms = INT64_MAX,
        .timestamp_after_max_ms = INT64_C(3600) * 1000,
        .min_insync_replicas = 1,
        .max_compaction_lag_ms = INT64_MAX,
        .delete_retention_ms = INT64_C(24) * 3600 * 1000,
        .gzip_level = -1,
        .lz4_level = 9,
        .zstd_level = 3,
        .min_cleanable_dirty_ratio = 0.5,
        .is_deleted = true,
    };
}

void topic_config_apply(struct topic_config *c, struct slice name, struct slice value)
{
    const struct topic_option *option = topic_option_find(name);
    if (option == NULL) option = topic_option_of_inherited(name);
    if (option == NULL || !is_in_config(option) || slice_is_null(value)) return;
    const struct row *row = row_of(option);
    struct topic_value parsed;
    if (option->type == TOPIC_OPTION_LIST) {
        /* Controllers of level 1 also stored policies such as "compact delete" and "delete,". */
        slice_to_text(value, parsed.text, sizeof parsed.text);
    } else if (topic_value_parse(option, value, &parsed, NULL) != STATUS_OK) {
        return;
    }
    if (row->set != NULL) {
        row->set(c, parsed.text);
        return;
    }
    if (option->type == TOPIC_OPTION_BOOLEAN) {
        *(bool *)((char *)c + row->position) = strcmp(parsed.text, "true") == 0;
        return;
    }
    if (row->choices == strategies) {
        enum subject_strategy strategy = (enum subject_strategy)strategy_index(parsed.text);
        memcpy((char *)c + row->position, &strategy, sizeof strategy);
        return;
    }
    int64_t number = strtoll(parsed.text, NULL, 10);
    memcpy((char *)c + row->position, &number, sizeof number);
    if (c->retention_bytes < 0) c->retention_bytes = -1;
}

enum status topic_config_check(const struct topic_config *c, struct err *err)
{
    if (c->has_queue_retention && c->is_compacted) {
        err_set(
            err, TOPIC_QUEUE_RETENTION
            "=true needs cleanup.policy=delete, because compaction would remove unfinished records.");
        return STATUS_INVALID;
    }
    if (c->min_compaction_lag_ms <= c->max_compaction_lag_ms) return STATUS_OK;
    err_set(err,
            "min.compaction.lag.ms (%" PRId64 ") must not exceed max.compaction.lag.ms (%" PRId64
            ").",
            c->min_compaction_lag_ms, c->max_compaction_lag_ms);
    return STATUS_INVALID;
}

void topic_config_text(const struct topic_config *c, const struct topic_option *option,
                       struct topic_value *out)
{
    const struct row *row = row_of(option);
    if (!is_in_config(option)) {
        snprintf(out->text, sizeof out->text, "%s", option->preset);
    } else if (row->get != NULL) {
        row->get(c, out);
    } else if (option->type == TOPIC_OPTION_BOOLEAN) {
        bool is_true = *(const bool *)((const char *)c + row->position);
        snprintf(out->text, sizeof out->text, "%s", is_true ? "true" : "false");
    } else if (row->choices == strategies) {
        enum subject_strategy strategy;
        memcpy(&strategy, (const char *)c + row->position, sizeof strategy);
        snprintf(out->text, sizeof out->text, STRATEGY_PACKAGE "%s", strategies[strategy]);
    } else {
        int64_t number;
        memcpy(&number, (const char *)c + row->position, sizeof number);
        snprintf(out->text, sizeof out->text, "%" PRId64, number);
    }
}

bool topic_name_is_valid(struct slice name)
{
    if (name.n == 0 || name.n > LIMIT_TOPIC_NAME || slice_equal_text(name, ".") ||
        slice_equal_text(name, ".."))
        return false;
    for (size_t i = 0; i < name.n; i++) {
        uint8_t c = name.at[i];
        bool letter = (c >= 'a' && c <= 'z') || (c >= 'A' && c <= 'Z');
        if (!letter && !(c >= '0' && c <= '9') && c != '.' && c != '_' && c != '-') return false;
    }
    return true;
}

bool topic_name_has_fifo_suffix(struct slice name)
{
    size_t n = strlen(TOPIC_FIFO_SUFFIX);
    return name.n >= n && memcmp(name.at + name.n - n, TOPIC_FIFO_SUFFIX, n) == 0;
}
