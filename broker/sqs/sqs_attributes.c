#include "broker/sqs/sqs_attributes.h"

#include <inttypes.h>
#include <stdlib.h>

#include "broker/sqs/sqs_json.h"
#include "broker/sqs/sqs_limits.h"
#include "broker/sqs/sqs_policy.h"
#include "broker/sqs/sqs_text.h"
#include "common/base/assert.h"
#include "common/base/crc32c.h"
#include "common/config/sqs_queue.h"
#include "common/config/staging_topic.h"

#define REDRIVE_POLICY "RedrivePolicy"
#define DEAD_LETTER_TOPIC "errors.deadletterqueue.topic.name"
#define DELIVERY_LIMIT "share.delivery.count.limit"

enum { SECOND_MS = 1000, RETENTION_MAX_MS = SQS_PERIOD_MAX_MS };
enum { REDRIVE_BYTES_MAX = 4096, SEGMENTS_PER_PERIOD = SQS_SEGMENTS_PER_PERIOD };

/* clang-format off */
static const struct number {
    const char *name, *setting;
    int64_t unit;             /* of the attribute, in units of the setting */
    int64_t preset, min, max; /* of the attribute; it is read-only if max is 0 */
} numbers[SQS_NUMBERS] = {
    [SQS_DELAY_MS]      = { "DelaySeconds", SQS_SETTING_DELAY, SECOND_MS, 0, 0, SQS_DELAY_MAX_S },
    [SQS_MESSAGE_BYTES] = { "MaximumMessageSize", SQS_SETTING_MESSAGE_BYTES, 1, SQS_MESSAGE_BYTES_MAX, 1024, SQS_MESSAGE_BYTES_MAX },
    [SQS_RETENTION_MS]  = { "MessageRetentionPeriod", "retention.ms", SECOND_MS, SQS_RETENTION_MAX_S, 60, SQS_RETENTION_MAX_S },
    [SQS_WAIT_MS]       = { "ReceiveMessageWaitTimeSeconds", SQS_SETTING_WAIT, SECOND_MS, 0, 0, SQS_WAIT_MAX_S },
    [SQS_VISIBILITY_MS] = { "VisibilityTimeout", SQS_SETTING_VISIBILITY, SECOND_MS, 30, 0, SQS_VISIBILITY_MAX_S },
    [SQS_CREATED_MS]    = { "CreatedTimestamp", SQS_SETTING_CREATED, SECOND_MS, 0, 0, 0 },
    [SQS_MODIFIED_MS]   = { "LastModifiedTimestamp", SQS_SETTING_MODIFIED, SECOND_MS, 0, 0, 0 },
};

static const struct flag {
    const char *name, *setting, *off, *on;
} flags[SQS_FLAGS] = {
    [SQS_IS_FIFO]         = { "FifoQueue", TOPIC_QUEUE_DEDUPLICATE, "false", "true" },
    [SQS_HAS_CONTENT_IDS] = { "ContentBasedDeduplication", SQS_SETTING_CONTENT_DEDUP, "false", "true" },
    [SQS_HAS_GROUP_SCOPE] = { "DeduplicationScope", SQS_SETTING_DEDUP_SCOPE, SQS_SCOPE_QUEUE, SQS_SCOPE_GROUP },
    [SQS_HAS_GROUP_LIMIT] = { "FifoThroughputLimit", SQS_SETTING_THROUGHPUT_LIMIT, SQS_LIMIT_PER_QUEUE, SQS_LIMIT_PER_GROUP },
};

#define NO_POLICIES "policies that restrict access", "Grant access with `flotilla acl add`"
#define NO_ENCRYPTION "server-side encryption", "Encrypt the brokers' disks instead"

/* Tools send the values that turn a feature off, so those are accepted, like an empty one. */
static const struct unsupported {
    const char *name, *off, *feature, *remedy;
} unsupported[] = {
    { "KmsDataKeyReusePeriodSeconds", "300", NO_ENCRYPTION },
    { "KmsMasterKeyId", "", NO_ENCRYPTION },
    { "RedriveAllowPolicy", "", NO_POLICIES },
    { "SqsManagedSseEnabled", "false", NO_ENCRYPTION },
};
/* clang-format on */

static const struct number *find_number(struct slice name)
{
    for (size_t i = 0; i < SQS_NUMBERS; i++)
        if (slice_equal_text(name, numbers[i].name)) return &numbers[i];
    return NULL;
}

static const struct flag *find_flag(struct slice name)
{
    for (size_t i = 0; i < SQS_FLAGS; i++)
        if (slice_equal_text(name, flags[i].name)) return &flags[i];
    return NULL;
}

static const struct unsupported *find_unsupported(struct slice name)
{
    for (size_t i = 0; i < sizeof unsupported / sizeof *unsupported; i++)
        if (slice_equal_text(name, unsupported[i].name)) return &unsupported[i];
    return NULL;
}

bool sqs_attributes_is_topic_setting(struct slice name)
{
    return find_number(name) != NULL;
}

bool sqs_attributes_is_known(struct slice name)
{
    return find_number(name) != NULL || find_flag(name) != NULL || find_unsupported(name) != NULL ||
           slice_equal_text(name, REDRIVE_POLICY) || slice_equal_text(name, SQS_POLICY);
}

/* ---- settings ---- */

void sqs_settings_add(struct sqs_settings *s, const char *name, const char *value)
{
    uint32_t i = 0;
    while (i < s->n && !slice_equal_text(s->at[i].name, name)) i++;
    ASSERT(i < SQS_SETTINGS_MAX);
    s->at[i] = (struct config_entry){ slice_of_text(name), slice_of_text(value) };
    if (i == s->n) s->n++;
}

void sqs_settings_add_number(struct sqs_settings *s, const char *name, int64_t value,
                             struct arena *a)
{
    sqs_settings_add(s, name, arena_printf(a, "%" PRId64, value));
}

const char *sqs_topic_setting(const struct cluster_topic *topic, const char *name)
{
    for (size_t i = 0; i < topic->configs_n; i++)
        if (strcmp(topic->configs[i].name, name) == 0) return topic->configs[i].value;
    return NULL;
}

static int64_t load_setting(const struct cluster_topic *topic, enum sqs_number i)
{
    const char *value = sqs_topic_setting(topic, numbers[i].setting);
    return value != NULL ? strtoll(value, NULL, 10) : numbers[i].preset * numbers[i].unit;
}

/* ---- retention: a queue without a period reads as having the longest one ---- */

static int64_t load_retention_ms(const struct topic_config *c)
{
    int64_t ms = topic_config_expiry_ms(c);
    return ms >= 0 && ms < RETENTION_MAX_MS ? ms : RETENTION_MAX_MS;
}

static bool has_own_period(const struct cluster_topic *topic)
{
    return topic == NULL || topic->config.has_queue_retention;
}

static void store_own_period(const struct sqs_attributes *wanted, const struct cluster_topic *topic,
                             struct arena *a, struct sqs_settings *out)
{
    sqs_settings_add(out, TOPIC_QUEUE_RETENTION, "true");
    if (!wanted->removes_period)
        sqs_settings_add_number(out, TOPIC_QUEUE_PERIOD, wanted->numbers[SQS_RETENTION_MS], a);
    else if (topic != NULL)
        sqs_settings_add(out, TOPIC_QUEUE_PERIOD, NULL);
    const struct topic_config *c = topic != NULL ? &topic->config : NULL;
    if (c == NULL || !c->role.has_period || c->retention_ms != c->role.period_ms) return;
    /* These held the period in its older form. */
    sqs_settings_add(out, "retention.ms", NULL);
    sqs_settings_add(out, "segment.ms", NULL);
}

/* For a topic with ordinary retention that an operator has made a queue. Consumer groups may read it, so
 * it must not begin to drop finished records. */
static void store_retention(int64_t period_ms, struct arena *a, struct sqs_settings *out)
{
    sqs_settings_add(out, TOPIC_QUEUE_RETENTION, "false");
    sqs_settings_add_number(out, "retention.ms", period_ms, a);
    sqs_settings_add_number(out, "segment.ms", period_ms / SEGMENTS_PER_PERIOD, a);
}

/* ---- the redrive policy ---- */

/* Returns NULL, or why the policy is invalid. Any partition, region and account name this cluster. */
static const char *read_redrive(const json_t *policy, struct sqs_redrive *out)
{
    const char *arn = json_string_value(json_object_get(policy, "deadLetterTargetArn"));
    const json_t *count = json_object_get(policy, "maxReceiveCount");
    if (arn == NULL || count == NULL || json_object_size(policy) != 2)
        return "Redrive policy must be a JSON map of deadLetterTargetArn and maxReceiveCount";
    struct slice target = sqs_text_last_part(slice_of_text(arn), ':');
    if (strstr(arn, "arn:") != arn || strstr(arn, ":sqs:") == NULL || !topic_name_is_valid(target))
        return "Invalid value for deadLetterTargetArn";
    slice_to_text(target, out->target, sizeof out->target);
    if (!staging_number_parse(sqs_json_slice(count), &out->max_receives))
        out->max_receives = json_integer_value(count);
    if (out->max_receives < 1 || out->max_receives > SQS_RECEIVE_COUNT_MAX)
        return "Invalid value for maxReceiveCount, valid values are from 1 to 1000";
    return NULL;
}

static bool parse_redrive(struct slice text, struct sqs_redrive *out, struct sqs_error *e)
{
    if (text.n == 0) return true;
    json_t *policy =
        text.n > REDRIVE_BYTES_MAX ? NULL : json_loadb((const char *)text.at, text.n, 0, NULL);
    const char *fault = read_redrive(policy, out);
    json_decref(policy);
    return fault == NULL || sqs_fail_value(e, REDRIVE_POLICY, text, fault);
}

const char *sqs_attributes_arn_prefix(const json_t *in, struct arena *a)
{
    struct slice text =
        sqs_json_slice(json_object_get(json_object_get(in, "Attributes"), REDRIVE_POLICY));
    if (text.n == 0) return NULL;
    json_t *policy = json_loadb((const char *)text.at, text.n, 0, NULL);
    struct slice arn = sqs_json_slice(json_object_get(policy, "deadLetterTargetArn"));
    const char *prefix = arena_text(a, slice_of(arn.at, arn.n - sqs_text_last_part(arn, ':').n));
    json_decref(policy);
    return prefix;
}

bool sqs_redrive_equal(const struct sqs_redrive *a, const struct sqs_redrive *b)
{
    return strcmp(a->target, b->target) == 0 && a->max_receives == b->max_receives;
}

int64_t sqs_redrive_fingerprint(const struct sqs_redrive *r)
{
    return 1 + (r->max_receives << 32 | crc32c(0, r->target, strlen(r->target)));
}

void sqs_redrive_store(const struct sqs_redrive *r, struct arena *a, struct sqs_settings *out)
{
    bool is_set = r->max_receives > 0;
    sqs_settings_add(out, DEAD_LETTER_TOPIC, is_set ? r->target : NULL);
    sqs_settings_add(out, DELIVERY_LIMIT,
                     is_set ? arena_printf(a, "%" PRId64, r->max_receives) : NULL);
}

bool sqs_redrive_has_setting(const char *name)
{
    return strcmp(name, DEAD_LETTER_TOPIC) == 0 || strcmp(name, DELIVERY_LIMIT) == 0;
}

/* ---- the flags of FIFO queues ---- */

static const char *flag_text(enum sqs_flag i, bool is_on)
{
    return is_on ? flags[i].on : flags[i].off;
}

static void load_flags(const struct cluster_topic *topic, bool out[SQS_FLAGS])
{
    /* Until it is a queue, a topic that CreateQueue has begun may lack the role. */
    out[SQS_IS_FIFO] =
        topic->config.role.deduplicates && (topic->config.role.kind == TOPIC_SNS ||
                                            topic_name_has_fifo_suffix(slice_of_text(topic->name)));
    for (enum sqs_flag i = SQS_IS_FIFO + 1; out[SQS_IS_FIFO] && i < SQS_FLAGS; i++)
        out[i] = slice_equal_text(slice_of_text(sqs_topic_setting(topic, flags[i].setting)),
                                  flags[i].on);
}

static bool parse_flag(const struct flag *row, struct slice text, struct sqs_attributes *out,
                       struct sqs_error *e)
{
    out->has_flag[row - flags] = text.n > 0;
    out->flags[row - flags] = slice_equal_any_case(text, row->on);
    return text.n == 0 || slice_equal_any_case(text, row->on) ||
           slice_equal_any_case(text, row->off) ||
           sqs_fail(e, SQS_INVALID_ATTRIBUTE_VALUE,
                    "Invalid value for the parameter %s. It must be %s or %s.", row->name, row->off,
                    row->on);
}

/* Tools send "false" for a standard queue too. */
static bool check_standard_flags(const struct sqs_attributes *wanted, struct sqs_error *e)
{
    for (enum sqs_flag i = 0; i < SQS_FLAGS; i++) {
        if (i >= SQS_HAS_GROUP_SCOPE && wanted->has_flag[i])
            return sqs_fail(e, SQS_INVALID_ATTRIBUTE_NAME,
                            "You can specify the %s only when FifoQueue is set to true.",
                            flags[i].name);
        if (wanted->flags[i])
            return sqs_fail(e, SQS_INVALID_ATTRIBUTE_NAME, "Unknown Attribute %s.", flags[i].name);
    }
    return true;
}

bool sqs_attributes_check_flags(const struct sqs_attributes *wanted, const bool current[SQS_FLAGS],
                                struct sqs_error *e)
{
    if (!current[SQS_IS_FIFO]) return check_standard_flags(wanted, e);
    bool next[SQS_FLAGS];
    for (size_t i = 0; i < SQS_FLAGS; i++)
        next[i] = wanted->has_flag[i] ? wanted->flags[i] : current[i];
    if (!next[SQS_IS_FIFO])
        return sqs_fail(
            e, SQS_INVALID_ATTRIBUTE_VALUE,
            "Invalid value for the parameter FifoQueue. Reason: Modifying queue type is not supported.");
    bool names_limits =
        wanted->has_flag[SQS_HAS_GROUP_LIMIT] || wanted->has_flag[SQS_HAS_GROUP_SCOPE];
    return !names_limits || !next[SQS_HAS_GROUP_LIMIT] || next[SQS_HAS_GROUP_SCOPE] ||
           sqs_fail(
               e, SQS_INVALID_ATTRIBUTE_VALUE,
               "Invalid value for the parameter FifoThroughputLimit. Reason: " SQS_LIMIT_PER_GROUP
               " needs the DeduplicationScope " SQS_SCOPE_GROUP ".");
}

/* The type is stored only with a new topic. */
static void store_flags(const struct sqs_attributes *wanted, const struct cluster_topic *topic,
                        struct sqs_settings *out)
{
    if (!(topic != NULL ? topic->config.role.is_fifo : wanted->flags[SQS_IS_FIFO])) return;
    for (enum sqs_flag i = topic != NULL ? SQS_IS_FIFO + 1 : SQS_IS_FIFO; i < SQS_FLAGS; i++)
        if (wanted->has_flag[i])
            sqs_settings_add(out, flags[i].setting, flag_text(i, wanted->flags[i]));
}

/* ---- all attributes ---- */

static int64_t load_number(const struct cluster_topic *topic, enum sqs_number i)
{
    return i == SQS_RETENTION_MS ? load_retention_ms(&topic->config) : load_setting(topic, i);
}

static bool reads_same(enum sqs_number i, int64_t a, int64_t b)
{
    return a / numbers[i].unit == b / numbers[i].unit;
}

struct sqs_attributes sqs_attributes_load(const struct cluster_topic *topic,
                                          const struct group_config *group)
{
    struct sqs_attributes x = { 0 };
    for (enum sqs_number i = 0; i < SQS_NUMBERS; i++) x.numbers[i] = load_number(topic, i);
    load_flags(topic, x.flags);
    if (group->dead_letter_topic[0] != '\0' && group->delivery_count_limit > 0 &&
        strcmp(group->dead_letter_topic, topic->name) != 0) {
        memcpy(x.redrive.target, group->dead_letter_topic, sizeof x.redrive.target);
        x.redrive.max_receives = group->delivery_count_limit;
    }
    return x;
}

static bool parse_attribute(struct slice name, struct slice text, struct sqs_attributes *out,
                            struct sqs_error *e)
{
    if (slice_equal_text(name, REDRIVE_POLICY)) {
        out->has_redrive = true;
        return parse_redrive(text, &out->redrive, e);
    }
    if (slice_equal_text(name, SQS_POLICY)) {
        out->has_policy = true;
        return sqs_policy_parse(text, SERVICE_SQS, &out->policy, e);
    }
    if (find_flag(name) != NULL) return parse_flag(find_flag(name), text, out, e);
    const struct unsupported *u = find_unsupported(name);
    if (u != NULL)
        return text.n == 0 || slice_equal_text(text, u->off) ||
               sqs_fail(e, SQS_UNSUPPORTED,
                        "Flotilla does not support %s. Leave %s out, or set it to %s. %s.",
                        u->feature, u->name, u->off[0] != '\0' ? u->off : "an empty string",
                        u->remedy);
    const struct number *row = find_number(name);
    int64_t value;
    if (row == NULL || row->max == 0)
        return sqs_fail(e, SQS_INVALID_ATTRIBUTE_NAME, "Unknown Attribute %.*s.", SQS_QUOTE(name));
    if (row == &numbers[SQS_RETENTION_MS] && text.n == 0) {
        out->numbers[SQS_RETENTION_MS] = RETENTION_MAX_MS;
        out->has_number[SQS_RETENTION_MS] = out->removes_period = true;
        return true;
    }
    if (!staging_number_parse(text, &value) || value < row->min || value > row->max)
        return sqs_fail(e, SQS_INVALID_ATTRIBUTE_VALUE,
                        "Invalid value for the parameter %s. It must be from %" PRId64
                        " to %" PRId64 ".",
                        row->name, row->min, row->max);
    out->numbers[row - numbers] = value * row->unit;
    out->has_number[row - numbers] = true;
    return true;
}

bool sqs_attributes_parse(const json_t *in, struct sqs_attributes *out, struct sqs_error *e)
{
    json_t *all, *value;
    const char *name;
    *out = (struct sqs_attributes){ 0 };
    if (!sqs_json_get(in, "Attributes", JSON_OBJECT, &all, e)) return false;
    json_object_foreach(all, name, value)
    {
        if (!json_is_string(value))
            return sqs_fail(e, SQS_MALFORMED, "The value of the attribute %.80s must be a string.",
                            name);
        if (!parse_attribute(slice_of_text(name), sqs_json_slice(value), out, e)) return false;
    }
    return true;
}

const char *sqs_attributes_difference(const struct sqs_attributes *wanted,
                                      const struct sqs_attributes *current)
{
    for (enum sqs_number i = 0; i < SQS_NUMBERS; i++)
        if (wanted->has_number[i] && !reads_same(i, wanted->numbers[i], current->numbers[i]))
            return numbers[i].name;
    for (enum sqs_flag i = 0; i < SQS_FLAGS; i++)
        if (wanted->has_flag[i] && wanted->flags[i] != current->flags[i]) return flags[i].name;
    if (wanted->has_redrive && !sqs_redrive_equal(&wanted->redrive, &current->redrive))
        return REDRIVE_POLICY;
    if (wanted->has_policy && !sqs_json_texts_equal(wanted->policy, current->policy))
        return SQS_POLICY;
    return NULL;
}

/* Leaving the settings out would lose a change back to a value that outdated metadata still shows. */
static void restore_settings(const struct cluster_topic *topic, uint32_t first, struct arena *a,
                             struct sqs_settings *changes)
{
    for (struct config_entry *x = &changes->at[first]; x < &changes->at[changes->n]; x++) {
        const char *own = sqs_topic_setting(topic, arena_text(a, x->name));
        x->value = own != NULL ? arena_slice(a, slice_of_text(own)) : SLICE_NULL;
    }
}

/* The longest period and none read the same, but a request may change one into the other. The exception
 * is a request that names every attribute, as a tool does that writes back what it has read. */
static bool changes_longest_period(const struct sqs_attributes *wanted,
                                   const struct cluster_topic *topic)
{
    bool names_all = true;
    for (enum sqs_number i = 0; i < SQS_NUMBERS; i++)
        names_all &= wanted->has_number[i] || numbers[i].max == 0;
    return wanted->numbers[SQS_RETENTION_MS] == RETENTION_MAX_MS && has_own_period(topic) &&
           (wanted->removes_period || !names_all);
}

void sqs_attributes_store(const struct sqs_attributes *wanted, const struct cluster_topic *topic,
                          struct arena *a, struct sqs_settings *out)
{
    for (enum sqs_number i = 0; i < SQS_NUMBERS; i++) {
        if (!wanted->has_number[i]) continue;
        if (i == SQS_RETENTION_MS && wanted->removes_period && topic != NULL &&
            !topic->config.has_queue_retention) {
            sqs_settings_add(out, "retention.ms", "-1");
            continue;
        }
        uint32_t first = out->n;
        if (i == SQS_RETENTION_MS && has_own_period(topic))
            store_own_period(wanted, topic, a, out);
        else if (i == SQS_RETENTION_MS)
            store_retention(wanted->numbers[i], a, out);
        else
            sqs_settings_add_number(out, numbers[i].setting, wanted->numbers[i], a);
        if (topic != NULL && reads_same(i, wanted->numbers[i], load_number(topic, i)) &&
            !(i == SQS_RETENTION_MS && changes_longest_period(wanted, topic)))
            restore_settings(topic, first, a, out);
    }
    if (topic == NULL && !wanted->has_number[SQS_RETENTION_MS])
        sqs_settings_add(out, TOPIC_QUEUE_RETENTION, "true");
    store_flags(wanted, topic, out);
    /* Tools send an empty policy, which must not name a setting that an older controller lacks. */
    bool has_policy = topic != NULL && sqs_topic_setting(topic, SQS_SETTING_POLICY) != NULL;
    if (wanted->has_policy && (wanted->policy != NULL || has_policy))
        sqs_settings_add(out, SQS_SETTING_POLICY, wanted->policy);
}

void sqs_attributes_print(const struct sqs_attributes *x, const char *arn_prefix, json_t *out)
{
    for (size_t i = 0; i < SQS_NUMBERS; i++)
        sqs_json_set_number(out, numbers[i].name, x->numbers[i] / numbers[i].unit);
    for (enum sqs_flag i = 0; x->flags[SQS_IS_FIFO] && i < SQS_FLAGS; i++)
        sqs_json_set_text(out, flags[i].name, slice_of_text(flag_text(i, x->flags[i])));
    sqs_json_set_text(out, "SqsManagedSseEnabled", slice_of_text("false"));
    sqs_json_set_text(out, SQS_POLICY, slice_of_text(x->policy));
    if (x->redrive.max_receives == 0) return;
    json_object_set_new(
        out, REDRIVE_POLICY,
        json_sprintf("{\"deadLetterTargetArn\":\"%s%s\",\"maxReceiveCount\":%" PRId64 "}",
                     arn_prefix, x->redrive.target, x->redrive.max_receives));
}
