/* The table of the settings that can lose records. */
#include "common/config/group.h"
#include "controller/cli/cli_main.h"
#include "controller/cli/commands/cluster_file/file_keys.h"
#include "controller/cli/commands/topic/setting_loss.h"
#include "tests/lib/c/test.h"

static void expect_classified(enum setting_owner owner, const char *name)
{
    if (!setting_is_classified(owner, name))
        fail_msg("setting_loss.c must list %s once, as harmless or with a rule", name);
}

static void expect_options_classified(enum declaration_kind kind, enum setting_owner owner)
{
    struct file_keys keys;
    file_keys_of_object(command_groups, kind, &keys);
    assert_true(keys.n > 0);
    for (size_t i = 0; i < keys.n; i++)
        if (keys.at[i].role == FILE_KEY_OPTION) expect_classified(owner, keys.at[i].name);
}

TEST(every_setting_that_a_file_can_declare_is_classified)
{
    for (size_t i = 0; i < topic_options_count_with_staging(); i++)
        expect_classified(SETTING_OF_TOPIC, topic_option(i)->name);
    for (size_t i = 0; i < group_options_count(); i++)
        expect_classified(SETTING_OF_GROUP, group_option(i)->name);
    expect_options_classified(DECLARED_QUEUE, SETTING_OF_QUEUE);
    expect_options_classified(DECLARED_SUBSCRIPTION, SETTING_OF_SUBSCRIPTION);
}

static bool loses_with(enum setting_owner owner, const char *name, const char *before,
                       const char *after, unsigned conditions)
{
    return setting_loss((struct setting_change){ owner, name, before, after, conditions }) != NULL;
}

TEST(an_unclassified_setting_loses_with_any_change)
{
    assert_false(setting_is_classified(SETTING_OF_GROUP, "new"));
    assert_true(loses_with(SETTING_OF_GROUP, "new", "1", "2", 0));
}

TEST(a_limit_loses_only_downwards_and_while_it_has_an_effect)
{
    assert_true(loses_with(SETTING_OF_TOPIC, "min.compaction.lag.ms", "9", "0", WHILE_COMPACTED));
    assert_false(loses_with(SETTING_OF_TOPIC, "min.compaction.lag.ms", "9", "10", WHILE_COMPACTED));
    assert_false(loses_with(SETTING_OF_TOPIC, "min.compaction.lag.ms", "9", "0", 0));
    assert_true(loses_with(SETTING_OF_TOPIC, "flotilla.check.max", "-1", "5", 0));
    assert_false(loses_with(SETTING_OF_TOPIC, "flotilla.check.max", "5", "-1", 0));
    assert_true(loses_with(SETTING_OF_QUEUE, "visibility-timeout", "1m", "30s", WHILE_DISCARDING));
}

TEST(only_no_limit_is_safe_for_a_topic_whose_retention_is_unknown)
{
    assert_true(loses_with(SETTING_OF_TOPIC, "retention.ms", NULL, "99999999999", 0));
    assert_false(loses_with(SETTING_OF_TOPIC, "retention.ms", NULL, "-1", 0));
}

TEST(a_filter_may_drop_keys_and_gain_alternatives)
{
    const char *filter = "{\"a\":[1],\"b\":{\"c\":[2,3]}}";
    assert_false(loses_with(SETTING_OF_SUBSCRIPTION, "filter", filter, "{}", 0));
    assert_false(
        loses_with(SETTING_OF_SUBSCRIPTION, "filter", filter, "{\"b\":{\"c\":[4,3,2]}}", 0));
    assert_true(loses_with(SETTING_OF_SUBSCRIPTION, "filter", filter, "{\"b\":{\"c\":[2]}}", 0));
    assert_true(loses_with(SETTING_OF_SUBSCRIPTION, "filter", "{}", filter, 0));
}
