#include "controller/cli/commands/topic/setting_loss.h"

#include <jansson.h>
#include <math.h>
#include <stdlib.h>
#include <string.h>

#include "common/config/group.h"
#include "common/config/quantity.h"
#include "common/config/sqs_queue.h"
#include "common/config/staging_topic.h"

enum loss_direction {
    LOSES_IF_CHANGED,
    LOSES_IF_LOWER, /* a negative value is no limit */
    LOSES_IF_EMPTIED,
    LOSES_IF_REPLACED,  /* any change of a value that is not empty */
    LOSES_IF_NARROWER,  /* of a filter */
    LOSES_BY_RETENTION, /* it depends on the other settings with this direction */
};

struct loss_rule {
    enum setting_owner owner;
    const char *name;
    enum loss_direction direction;
    const char *loss;
    const char *safest; /* no change to this value loses anything; may be NULL */
    unsigned conditions;
};

#define EXPIRED "records that expire sooner"
#define HALF_MESSAGES "half messages that expire undecided"
#define FAILED_RECORDS "records that use up their attempts, because there is no dead-letter topic"
#define DUPLICATES "messages whose deduplication id another message group has used"
#define UNMATCHED "later records that no longer match the filter"

/* clang-format off */
static const struct loss_rule loss_rules[] = {
    { SETTING_OF_TOPIC, "cleanup.policy", LOSES_BY_RETENTION, EXPIRED, .safest = "" },
    { SETTING_OF_TOPIC, "remote.storage.enable", LOSES_BY_RETENTION, EXPIRED, .safest = "true" },
    { SETTING_OF_TOPIC, "retention.bytes", LOSES_BY_RETENTION, EXPIRED, .safest = "-1" },
    { SETTING_OF_TOPIC, "retention.ms", LOSES_BY_RETENTION, EXPIRED, .safest = "-1" },
    { SETTING_OF_TOPIC, SQS_SETTING_CREATED, LOSES_BY_RETENTION, .loss = EXPIRED },
    { SETTING_OF_TOPIC, TOPIC_QUEUE_PERIOD, LOSES_BY_RETENTION, .loss = EXPIRED },
    { SETTING_OF_TOPIC, TOPIC_QUEUE_RETENTION, LOSES_BY_RETENTION, .loss = EXPIRED },
    { SETTING_OF_TOPIC, "delete.retention.ms", LOSES_IF_LOWER, "tombstones that a consumer has not read yet", .conditions = WHILE_COMPACTED },
    { SETTING_OF_TOPIC, "min.compaction.lag.ms", LOSES_IF_LOWER, "earlier records of each key, which compaction removes sooner", .conditions = WHILE_COMPACTED },
    { SETTING_OF_TOPIC, SQS_SETTING_DEDUP_SCOPE, LOSES_IF_CHANGED, DUPLICATES, .safest = SQS_SCOPE_GROUP },
    { SETTING_OF_TOPIC, TOPIC_QUEUE_GROUP, LOSES_IF_REPLACED, .loss = "messages that the queue's group has not finished" },
    { SETTING_OF_TOPIC, TOPIC_QUEUE_SUBSCRIPTIONS, LOSES_IF_REPLACED, .loss = "records that its subscriptions have not passed" },
    { SETTING_OF_TOPIC, STAGING_CHECK_MAX, LOSES_IF_LOWER, .loss = HALF_MESSAGES },
    { SETTING_OF_TOPIC, STAGING_CHECK_AFTER_MS, LOSES_IF_LOWER, HALF_MESSAGES, .conditions = WHILE_CHECKS_EXPIRE },
    { SETTING_OF_TOPIC, STAGING_CHECK_INTERVAL_MAX_MS, LOSES_IF_LOWER, HALF_MESSAGES, .conditions = WHILE_CHECKS_EXPIRE },
    { SETTING_OF_TOPIC, STAGING_CHECK_TOPIC, LOSES_IF_REPLACED, HALF_MESSAGES, .conditions = WHILE_CHECKS_EXPIRE },
    { SETTING_OF_TOPIC, STAGING_DELIVER_PAUSED, LOSES_IF_CHANGED, HALF_MESSAGES, "true", WHILE_CHECKS_EXPIRE },

    { SETTING_OF_GROUP, "errors.deadletterqueue.topic.name", LOSES_IF_EMPTIED, .loss = "rejected records, which are then skipped" },
    { SETTING_OF_GROUP, "errors.deadletterqueue.copy.record.enable", LOSES_IF_CHANGED, "the keys and values of dead letters", "true", WHILE_DEAD_LETTERS },
    { SETTING_OF_GROUP, "share.auto.offset.reset", LOSES_IF_CHANGED, "the first records of partitions that are new to the group", .safest = "earliest" },
    { SETTING_OF_GROUP, "share.delivery.count.limit", LOSES_IF_LOWER, FAILED_RECORDS, .conditions = WHILE_DISCARDING },
    { SETTING_OF_GROUP, "share.delivery.count.on.close", LOSES_IF_CHANGED, FAILED_RECORDS, "false", WHILE_DISCARDING },
    { SETTING_OF_GROUP, "share.record.lock.duration.ms", LOSES_IF_LOWER, FAILED_RECORDS, .conditions = WHILE_DISCARDING },
    { SETTING_OF_GROUP, "share.renew.acknowledge.enable", LOSES_IF_CHANGED, FAILED_RECORDS, "true", WHILE_DISCARDING },
    { SETTING_OF_GROUP, "share.retry.backoff.max.ms", LOSES_IF_LOWER, FAILED_RECORDS, .conditions = WHILE_DISCARDING },
    { SETTING_OF_GROUP, "share.retry.backoff.ms", LOSES_IF_LOWER, FAILED_RECORDS, .conditions = WHILE_DISCARDING },
    { SETTING_OF_GROUP, "share.retry.backoff.multiplier", LOSES_IF_LOWER, FAILED_RECORDS, .conditions = WHILE_DISCARDING },
    { SETTING_OF_GROUP, "share.session.timeout.ms", LOSES_IF_LOWER, FAILED_RECORDS, .conditions = WHILE_DISCARDING },

    { SETTING_OF_QUEUE, "retention", LOSES_BY_RETENTION, .loss = EXPIRED },
    { SETTING_OF_QUEUE, "deduplication-scope", LOSES_IF_CHANGED, DUPLICATES, .safest = "group" },
    { SETTING_OF_QUEUE, "visibility-timeout", LOSES_IF_LOWER, FAILED_RECORDS, .conditions = WHILE_DISCARDING },

    { SETTING_OF_SUBSCRIPTION, "filter", LOSES_IF_NARROWER, .loss = UNMATCHED },
    { SETTING_OF_SUBSCRIPTION, "filter-on", LOSES_IF_CHANGED, UNMATCHED, .conditions = WHILE_FILTERED },
};

static const char *const harmless_for_topics[] = {
    /* A producer gets an error for what these reject. */
    "confluent.key.schema.validation", "confluent.key.subject.name.strategy",
    "confluent.value.schema.validation", "confluent.value.subject.name.strategy",
    TOPIC_KEY_VALIDATION, TOPIC_KEY_STRATEGY, TOPIC_VALUE_VALIDATION, TOPIC_VALUE_STRATEGY,
    "max.decompressed.message.bytes", "max.message.bytes", "message.timestamp.after.max.ms",
    "message.timestamp.before.max.ms", (SQS_SETTING_MESSAGE_BYTES), (SQS_SETTING_CONTENT_DEDUP),
    STAGING_DELAY_MAX_MS, TOPIC_FENCED_BY,
    /* These only choose the moment of a deletion that other settings already allow. */
    "max.compaction.lag.ms", "min.cleanable.dirty.ratio", "segment.bytes", "segment.ms",
    "message.timestamp.type", "remote.log.delete.on.disable",
    /* A record leaves the disks only after its upload, and a write always needs a majority. */
    "local.retention.bytes", "local.retention.ms", "remote.log.copy.disable", "min.insync.replicas",
    /* Records wait. */
    "errors.deadletterqueue.group.enable", "follower.replication.throttled.replicas",
    "leader.replication.throttled.replicas", (SQS_SETTING_DELAY), (SQS_SETTING_VISIBILITY),
    (SQS_SETTING_WAIT),
    /* These are fixed when the topic is created. */
    TOPIC_QUEUE_DEDUPLICATE, (SNS_SETTING_CREATED), STAGING_DELIVER_TO,
    /* These change the encoding, or only describe something. */
    "compression.gzip.level", "compression.lz4.level", "compression.type", "compression.zstd.level",
    (SNS_SETTING_DISPLAY_NAME), (SQS_SETTING_CREATING), (SQS_SETTING_MODIFIED), (SQS_SETTING_POLICY),
    (SQS_SETTING_REDRIVE_ARN), (SQS_SETTING_TAGS), (SQS_SETTING_THROUGHPUT_LIMIT), TOPIC_SILENCE_LIMIT,
    NULL,
};

static const char *const harmless_for_groups[] = {
    /* These decide when and by which member a record is read, or when the status lists the group. */
    "consumer.heartbeat.interval.ms", "consumer.session.timeout.ms", GROUP_LAG_LIMIT,
    "share.heartbeat.interval.ms", "share.isolation.level", "share.ordering",
    "share.partition.max.record.locks", "share.record.lock.durable",
    "streams.acceptable.recovery.lag", "streams.assignment.interval.ms", "streams.assignor.name",
    "streams.heartbeat.interval.ms", "streams.initial.rebalance.delay.ms",
    "streams.num.standby.replicas", "streams.num.warmup.replicas",
    "streams.rack.aware.assignment.tags", "streams.session.timeout.ms",
    "streams.task.offset.interval.ms",
    NULL,
};

static const char *const *const harmless_settings[] = {
    [SETTING_OF_TOPIC] = harmless_for_topics,
    [SETTING_OF_GROUP] = harmless_for_groups,
    /* Without a dead-letter queue, a failing message stays in its queue. */
    [SETTING_OF_QUEUE] = (const char *const[]){ "dead-letters", "max-attempts", "deduplicate-by", "delay", "lag-limit", NULL },
    [SETTING_OF_SUBSCRIPTION] = (const char *const[]){ "delivery", NULL },
};
/* clang-format on */

static const struct loss_rule *loss_rule_of(enum setting_owner owner, const char *name)
{
    for (size_t i = 0; i < sizeof loss_rules / sizeof *loss_rules; i++)
        if (loss_rules[i].owner == owner && strcmp(loss_rules[i].name, name) == 0)
            return &loss_rules[i];
    return NULL;
}

bool setting_can_lose(enum setting_owner owner, const char *name)
{
    const struct topic_option *option =
        owner == SETTING_OF_TOPIC ? topic_option_find(slice_of_text(name)) : NULL;
    for (const char *const *harmless = harmless_settings[owner]; *harmless != NULL; harmless++)
        if (strcmp(*harmless, name) == 0) return false;
    return option == NULL || option->support == TOPIC_OPTION_HONOURED;
}

bool setting_is_classified(enum setting_owner owner, const char *name)
{
    return setting_can_lose(owner, name) == (loss_rule_of(owner, name) != NULL);
}

static double magnitude_of(const char *value)
{
    char *end;
    const char *why;
    int64_t ms = 0;
    double number = strtod(value, &end);
    if (*end != '\0' && quantity_parse(QUANTITY_DURATION, slice_of_text(value), &ms, &why))
        number = (double)ms;
    return number < 0 ? INFINITY : number;
}

/* A filter needs all keys of an object, and any item of a list. So it is at least as wide as another if it
 * has only dropped keys and added items. Other changes count as narrower. */
static bool filter_includes(json_t *wide, const json_t *narrow)
{
    const char *key;
    json_t *value;
    if (wide == NULL || narrow == NULL || json_typeof(wide) != json_typeof(narrow)) return false;
    json_object_foreach(wide, key, value)
    {
        if (!filter_includes(value, json_object_get(narrow, key))) return false;
    }
    for (size_t i = 0; i < json_array_size(narrow); i++) {
        size_t j = 0;
        while (j < json_array_size(wide) &&
               !json_equal(json_array_get(wide, j), json_array_get(narrow, i)))
            j++;
        if (j == json_array_size(wide)) return false;
    }
    return json_is_object(wide) || json_is_array(wide);
}

static bool is_narrower_filter(const char *before, const char *after)
{
    json_t *old = json_loads(before, 0, NULL), *new = json_loads(after, 0, NULL);
    bool is_narrower = !filter_includes(new, old);
    json_decref(old);
    json_decref(new);
    return is_narrower;
}

static bool goes_that_way(enum loss_direction direction, const char *before, const char *after)
{
    switch (direction) {
    case LOSES_IF_LOWER: return magnitude_of(after) < magnitude_of(before);
    case LOSES_IF_EMPTIED: return after[0] == '\0';
    case LOSES_IF_REPLACED: return before[0] != '\0';
    case LOSES_IF_NARROWER: return is_narrower_filter(before, after);
    case LOSES_BY_RETENTION: return false;
    case LOSES_IF_CHANGED: break;
    }
    return true;
}

const char *setting_loss(struct setting_change x)
{
    const struct loss_rule *rule = loss_rule_of(x.owner, x.name);
    if (!setting_can_lose(x.owner, x.name) || (x.before != NULL && strcmp(x.before, x.after) == 0))
        return NULL;
    if (rule == NULL) return "records";
    if (rule->safest != NULL && strcmp(x.after, rule->safest) == 0) return NULL;
    if (x.before == NULL) return rule->loss;
    return (rule->conditions & ~x.conditions) == 0 &&
                   goes_that_way(rule->direction, x.before, x.after)
               ? rule->loss
               : NULL;
}
