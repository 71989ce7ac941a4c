#include <stdio.h>
#include <string.h>

#include "common/base/feature_level.h"
#include "common/config/topic.h"
#include "tests/lib/c/test.h"

static const struct topic_option *option_of(const char *name)
{
    const struct topic_option *option = topic_option_find(slice_of_text(name));
    assert_non_null(option);
    return option;
}

/* The stored value, or the error. It is valid until the next call. */
static const char *parse(const char *name, const char *input)
{
    static struct topic_value value;
    static struct err err;
    bool is_valid =
        topic_value_parse(option_of(name), slice_of_text(input), &value, &err) == STATUS_OK;
    return is_valid ? value.text : err.text;
}

static struct topic_config config_with(const char *name, const char *value)
{
    struct topic_config c = topic_config_default();
    topic_config_apply(&c, slice_of_text(name), slice_of_text(value));
    return c;
}

TEST(every_default_is_valid_and_equals_the_default_config)
{
    struct topic_config c = topic_config_default();
    size_t of_queues = 0;
    for (size_t i = 0; i < topic_options_count(); i++) {
        const struct topic_option *o = topic_option(i);
        struct topic_value text;
        topic_config_text(&c, o, &text);
        assert_string_equal(text.text, o->preset);
        assert_string_equal(parse(o->name, o->preset), o->preset);
        int32_t level = topic_value_feature_level(o, o->preset);
        bool is_new = strcmp(o->name, TOPIC_FENCED_BY) == 0 ||
                      strcmp(o->name, TOPIC_SILENCE_LIMIT) == 0 ||
                      strcmp(o->name, TOPIC_QUEUE_SUBSCRIPTIONS) == 0 ||
                      strstr(o->name, ".sns.") != NULL || strstr(o->name, ".sqs.policy") != NULL;
        assert_int_equal(level, is_new ? FEATURE_LEVEL_8 : FEATURE_LEVEL_7);
        of_queues += topic_option_is_queue(o);
        assert_true(i == 0 || strcmp(topic_option(i - 1)->name, o->name) < 0);
    }
    /* Kafka's, those of schema validation, the fence and the silence limit. */
    assert_int_equal(topic_options_count() - of_queues, 37 + 8 + 2);
}

TEST(values_are_stored_in_their_order_and_spelling)
{
    assert_string_equal(parse("cleanup.policy", " delete , compact,delete"), "delete,compact");
    assert_string_equal(parse("min.cleanable.dirty.ratio", "1.0"), "1.0");
    assert_string_equal(parse("min.cleanable.dirty.ratio", "0.10d "), "0.10");
    assert_string_equal(parse("retention.ms", "+060000\n"), "60000");
    assert_string_equal(parse("unclean.leader.election.enable", "False"), "false");
}

TEST(an_invalid_value_is_rejected_with_what_is_expected)
{
    static char too_long[TOPIC_VALUE_BYTES_MAX + 2];
    memset(too_long, '1', sizeof too_long - 1);
    assert_string_equal(
        parse("segment.bytes", "1000"),
        "Invalid value '1000' for segment.bytes: expected a whole number from 1048576 to 2147483647.");
    assert_non_null(
        strstr(parse("compression.type", "none"), "one of producer, uncompressed, gzip"));
    assert_non_null(strstr(parse("unclean.leader.election.enable", "TRUE"), "Raft never elects"));
    assert_non_null(strstr(parse("retention.ms", too_long), "limit of 1024 bytes"));
    struct topic_value value;
    assert_int_equal(topic_value_parse(option_of("segment.ms"), slice_of("1\0 2", 4), &value, NULL),
                     STATUS_INVALID);
}

TEST(policies_that_only_feature_level_1_accepted_still_apply)
{
    struct topic_config c = config_with("cleanup.policy", "compact delete");
    assert_true(c.is_compacted && c.is_deleted);
    c = config_with("cleanup.policy", "compact,");
    assert_true(c.is_compacted && !c.is_deleted);
}

TEST(any_negative_retention_bytes_means_no_limit)
{
    assert_int_equal(config_with("retention.bytes", "-5").retention_bytes, -1);
}

TEST(the_reference_page_has_the_row_of_every_setting_in_its_section)
{
    static const char *const headings[] = {
        [TOPIC_OPTION_HONOURED] = "\n## Settings that are honoured\n",
        [TOPIC_OPTION_NO_EFFECT] = "\n## Settings without effect\n",
        [TOPIC_OPTION_FALSE_ONLY] = "\n## Settings that are refused when true\n",
    };
    static char page[65536];
    FILE *file = fopen("docs/reference/topic-settings.md", "r");
    assert_non_null(file);
    assert_in_range(fread(page, 1, sizeof page - 1, file), 1, sizeof page - 2);
    assert_int_equal(fclose(file), 0);
    size_t missing = 0, rows = 0;
    for (size_t i = 0; i < topic_options_count(); i++) {
        const struct topic_option *o = topic_option(i);
        char row[1024], range[64] = "";
        if (o->min != o->max)
            snprintf(range, sizeof range, " Range: %lld to %lld.", (long long)o->min,
                     (long long)o->max);
        snprintf(row, sizeof row, "| `%s` | %s | %s | %s%s |\n", o->name,
                 o->preset[0] != '\0' ? o->preset : "empty",
                 o->broker_option != NULL ? o->broker_option : "none", o->help, range);
        const char *section = strstr(page, headings[o->support]);
        assert_non_null(section);
        const char *found = strstr(section, row), *end = strstr(section + 1, "\n## ");
        if (found != NULL && (end == NULL || found < end)) continue;
        print_message("missing under %s%s", headings[o->support] + 1, row);
        missing++;
    }
    assert_int_equal(missing, 0);
    for (const char *at = page; (at = strstr(at, "\n| `")) != NULL; at++) rows++;
    assert_int_equal(rows, topic_options_count());
}

TEST(topic_names_follow_kafkas_rules)
{
    char longest[251];
    memset(longest, 'a', 250);
    longest[250] = '\0';
    assert_false(topic_name_is_valid(slice_of_text(longest)));
    assert_true(topic_name_is_valid(slice_of_text(longest + 1)));
    assert_true(topic_name_is_valid(slice_of_text("A-z_0.9")));
    assert_true(topic_name_is_valid(slice_of_text("...")));
    assert_false(topic_name_is_valid(slice_of_text(".")));
    assert_false(topic_name_is_valid(slice_of_text("..")));
    assert_false(topic_name_is_valid(slice_of_text("")));
    assert_false(topic_name_is_valid(slice_of_text("a/b")));
    assert_false(topic_name_is_valid(slice_of_text("\xc3\xa4")));
}
