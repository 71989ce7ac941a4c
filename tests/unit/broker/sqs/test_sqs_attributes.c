#include <stdlib.h>

#include "broker/sqs/sqs_attributes.h"
#include "common/config/sqs_queue.h"
#include "common/config/topic_role.h"
#include "tests/lib/c/test.h"

static struct arena arena = { .limit_bytes = SIZE_MAX };
static struct sqs_attributes wanted;

static enum sqs_code parse(const char *name, const char *value)
{
    struct sqs_error e = { .code = SQS_OK };
    json_t *in = json_pack("{s:{s:s}}", "Attributes", name, value);
    sqs_attributes_parse(in, &wanted, &e);
    json_decref(in);
    return e.code;
}

/* The changes as text, once the table of topic settings has accepted each. */
static const char *store(const char *name, const char *value, const struct cluster_topic *topic)
{
    struct sqs_settings s = { .n = 0 };
    struct topic_value parsed;
    const char *text = "";
    assert_int_equal(parse(name, value), SQS_OK);
    sqs_attributes_store(&wanted, topic, &arena, &s);
    for (const struct config_entry *x = s.at; x < s.at + s.n; x++) {
        if (!slice_is_null(x->value))
            assert_int_equal(topic_value_parse(topic_option_find(x->name), x->value, &parsed, NULL),
                             STATUS_OK);
        text = arena_printf(&arena, "%s%.*s=%.*s ", text, SQS_QUOTE(x->name), SQS_QUOTE(x->value));
    }
    return text;
}

static struct cluster_topic plain_topic(int64_t retention_ms)
{
    struct cluster_topic topic = { .config = topic_config_default() };
    topic.config.retention_ms = retention_ms;
    return topic;
}

static struct cluster_topic created_queue(int64_t retention_ms)
{
    struct cluster_topic topic = plain_topic(retention_ms);
    topic.config.sqs_created_ms = 1;
    topic_role_resolve(&topic.config, topic.topic_id, slice_of_text("jobs"), false);
    return topic;
}

static struct sqs_attributes of_plain_topic(int64_t retention_ms)
{
    struct cluster_topic topic = plain_topic(retention_ms);
    struct group_config group = group_config_default();
    return sqs_attributes_load(&topic, &group);
}

TEST(defaults_and_ranges_equal_those_of_the_topic_settings)
{
    static const struct {
        enum sqs_number number;
        const char *name, *setting;
        long long unit;
    } rows[] = {
        { SQS_DELAY_MS, "DelaySeconds", SQS_SETTING_DELAY, 1000 },
        { SQS_MESSAGE_BYTES, "MaximumMessageSize", SQS_SETTING_MESSAGE_BYTES, 1 },
        { SQS_WAIT_MS, "ReceiveMessageWaitTimeSeconds", SQS_SETTING_WAIT, 1000 },
        { SQS_VISIBILITY_MS, "VisibilityTimeout", SQS_SETTING_VISIBILITY, 1000 },
    };
    for (size_t i = 0; i < sizeof rows / sizeof *rows; i++) {
        const struct topic_option *o = topic_option_find(slice_of_text(rows[i].setting));
        long long min = o->min / rows[i].unit, max = o->max / rows[i].unit;
        assert_int_equal(of_plain_topic(-1).numbers[rows[i].number], strtoll(o->preset, NULL, 10));
        for (int beyond = 0; beyond <= 1; beyond++) {
            enum sqs_code code = beyond ? SQS_INVALID_ATTRIBUTE_VALUE : SQS_OK;
            assert_int_equal(parse(rows[i].name, arena_printf(&arena, "%lld", min - beyond)), code);
            assert_int_equal(parse(rows[i].name, arena_printf(&arena, "%lld", max + beyond)), code);
        }
    }
}

TEST(a_new_queue_has_no_period_unless_one_is_asked_for)
{
    assert_string_equal(store("Policy", "", NULL), "flotilla.queue.retention=true ");
}

TEST(the_period_is_a_setting_of_its_own_and_replaces_the_older_form)
{
    struct cluster_topic older = created_queue(400000), adopted = plain_topic(3600000);
    assert_string_equal(store("MessageRetentionPeriod", "60", NULL),
                        "flotilla.queue.retention=true flotilla.queue.period.ms=60000 ");
    assert_string_equal(
        store("MessageRetentionPeriod", "", &older),
        "flotilla.queue.retention=true flotilla.queue.period.ms= retention.ms= segment.ms= ");
    assert_non_null(strstr(store("MessageRetentionPeriod", "60", &adopted), "retention.ms=60000"));
}

TEST(an_explicit_longest_period_is_stored_also_for_a_queue_that_reads_so_already)
{
    struct cluster_topic endless = plain_topic(3600000), adopted = plain_topic(3600000);
    const char *expected = "flotilla.queue.retention=true flotilla.queue.period.ms=1209600000 ";
    endless.config.has_queue_retention = true;
    assert_string_equal(store("MessageRetentionPeriod", "1209600", NULL), expected);
    assert_string_equal(store("MessageRetentionPeriod", "1209600", &endless), expected);
    assert_string_equal(store("MessageRetentionPeriod", "", &adopted), "retention.ms=-1 ");
}

TEST(the_longest_period_never_costs_an_adopted_topic_its_history)
{
    struct cluster_topic hourly = plain_topic(3600000);
    assert_non_null(strstr(store("MessageRetentionPeriod", "1209600", &hourly),
                           "retention=false retention.ms=1209600000 "));
}

TEST(an_unchanged_attribute_repeats_its_settings_in_case_the_metadata_is_outdated)
{
    struct cluster_topic endless = plain_topic(-1);
    assert_string_equal(store("VisibilityTimeout", "30", &endless), SQS_SETTING_VISIBILITY "= ");
    assert_string_equal(store("MessageRetentionPeriod", "1209600", &endless),
                        "flotilla.queue.retention= retention.ms= segment.ms= ");
}

TEST(an_unsupported_feature_can_only_be_turned_off)
{
    assert_int_equal(parse("FifoQueue", "false"), SQS_OK);
    assert_int_equal(parse("FifoQueue", "yes"), SQS_INVALID_ATTRIBUTE_VALUE);
    assert_int_equal(parse("KmsMasterKeyId", "alias/key"), SQS_UNSUPPORTED);
    assert_int_equal(parse("CreatedTimestamp", "0"), SQS_INVALID_ATTRIBUTE_NAME);
}

#define POLICY(arn, count) "{\"deadLetterTargetArn\":\"" arn "\",\"maxReceiveCount\":" count "}"

TEST(redrive_policies_are_compared_by_content)
{
    assert_int_equal(parse("RedrivePolicy", POLICY("arn:aws:sqs:a:1:dead", "3")), SQS_OK);
    struct sqs_attributes first = wanted;
    assert_int_equal(parse("RedrivePolicy", POLICY("arn:aws-cn:sqs:b:2:dead", " \"3\"")), SQS_OK);
    assert_null(sqs_attributes_difference(&wanted, &first));
    assert_int_equal(parse("RedrivePolicy", ""), SQS_OK);
    assert_string_equal(sqs_attributes_difference(&wanted, &first), "RedrivePolicy");
    assert_int_equal(parse("RedrivePolicy", POLICY("arn:aws:sqs:a:1:dead", "0")),
                     SQS_INVALID_PARAMETER);
    assert_int_equal(parse("RedrivePolicy", POLICY("arn:aws:sns:a:1:dead", "3")),
                     SQS_INVALID_PARAMETER);
}
