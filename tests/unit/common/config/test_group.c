#include "common/config/group.h"
#include "tests/lib/c/test.h"

static bool accepts(const char *name, const char *value)
{
    struct topic_value parsed;
    struct err err;
    return group_value_parse(group_option_find(slice_of_text(name)), slice_of_text(value), &parsed,
                             &err) == STATUS_OK;
}

static void apply(struct group_config *c, const char *name, const char *value)
{
    group_config_apply(c, slice_of_text(name), slice_of_text(value));
}

TEST(the_table_is_sorted_and_its_defaults_are_valid)
{
    struct group_config c = group_config_default();
    for (size_t i = 0; i < group_options_count(); i++) {
        assert_true(accepts(group_option(i)->name, group_option(i)->preset));
        assert_false(accepts(group_option(i)->name, NULL));
        assert_true(i == 0 || strcmp(group_option(i - 1)->name, group_option(i)->name) < 0);
    }
    assert_int_equal(group_config_check(&c, NULL), STATUS_OK);
    assert_int_equal(c.record_lock_duration_ms, 30000);
    assert_int_equal(c.consumer_session_timeout_ms, 0);
    assert_true(c.is_renew_enabled && !c.is_ordered_by_key && c.offset_reset == SHARE_RESET_LATEST);
}

TEST(invalid_values_are_rejected)
{
    static const char *const cases[][2] = {
        { "share.delivery.count.limit", "0" },
        { "share.delivery.count.limit", "1001" },
        { "share.record.lock.duration.ms", "soon" },
        { "share.retry.backoff.multiplier", "0.5" },
        { "share.retry.backoff.multiplier", "nan" },
        { "share.isolation.level", "" },
        { "errors.deadletterqueue.topic.name", "__dlq" },
        { "errors.deadletterqueue.topic.name", "a b" },
        { "share.auto.offset.reset", "none" },
        { "share.auto.offset.reset", "by_duration:" },
        { "share.auto.offset.reset", "by_duration:P" },
        { "share.auto.offset.reset", "by_duration:PT" },
        { "share.auto.offset.reset", "by_duration:P1H" },
        { "share.auto.offset.reset", "by_duration:PT-1S" },
        { "share.auto.offset.reset", "by_duration:PT1S1M" },
        { "share.auto.offset.reset", "by_duration:P99999999999999999999D" },
    };
    for (size_t i = 0; i < sizeof cases / sizeof *cases; i++)
        if (accepts(cases[i][0], cases[i][1])) fail_msg("%s=%s", cases[i][0], cases[i][1]);
}

TEST(by_duration_takes_an_iso_8601_duration)
{
    struct group_config c = group_config_default();
    apply(&c, "share.auto.offset.reset", "by_duration:P1DT2H3M4.56S");
    assert_int_equal(c.offset_reset, SHARE_RESET_BY_DURATION);
    assert_int_equal(c.offset_reset_duration_ms, ((24 + 2) * 3600 + 3 * 60 + 4) * 1000 + 560);
    apply(&c, "share.auto.offset.reset", "by_duration:pt90m");
    assert_int_equal(c.offset_reset_duration_ms, 90 * 60000);
}

TEST(only_a_dead_letter_topic_brings_a_default_delivery_limit)
{
    struct group_config c = group_config_default();
    assert_int_equal(c.delivery_count_limit, -1);
    apply(&c, "errors.deadletterqueue.topic.name", "dlq.t");
    assert_int_equal(c.delivery_count_limit, 5);
    apply(&c, "share.delivery.count.limit", "-1");
    apply(&c, "share.ordering", "key");
    assert_int_equal(c.delivery_count_limit, -1);
}

TEST(the_backoff_grows_by_its_multiplier_up_to_the_maximum)
{
    struct group_config c = group_config_default();
    assert_int_equal(group_config_backoff_ms(&c, 3), 4000);
    assert_int_equal(group_config_backoff_ms(&c, 1000), 15 * 60000);
    apply(&c, "share.retry.backoff.max.ms", "500"); /* it caps the default */
    assert_int_equal(group_config_check(&c, NULL), STATUS_OK);
    assert_int_equal(group_config_backoff_ms(&c, 1), 500);
    apply(&c, "share.retry.backoff.max.ms", "30000");
    apply(&c, "share.retry.backoff.multiplier", "1.5");
    assert_int_equal(group_config_backoff_ms(&c, 1), 1000);
    assert_int_equal(group_config_backoff_ms(&c, 3), 2250);
    assert_int_equal(group_config_backoff_ms(&c, 1000), 30000);
    apply(&c, "share.retry.backoff.ms", "30001");
    assert_int_equal(group_config_check(&c, NULL), STATUS_INVALID);
}
