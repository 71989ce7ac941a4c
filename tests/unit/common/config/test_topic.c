#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <string.h>

#include <cmocka.h>

#include "common/config/topic.h"

static enum status set(struct topic_config *c, const char *name, const char *value, struct err *err)
{
    return topic_config_set(c, slice_of_text(name), slice_of_text(value), 3, err);
}

static void every_option_takes_the_text_that_it_shows(void **state)
{
    struct topic_config c = topic_config_default();
    for (size_t i = 0; i < topic_options_count(); i++) {
        char text[64];
        struct err err = { { 0 } };
        topic_config_text(&c, topic_option(i)->name, text);
        assert_int_equal(set(&c, topic_option(i)->name, text, &err), STATUS_OK);
        assert_true(i == 0 || strcmp(topic_option(i - 1)->name, topic_option(i)->name) < 0);
    }
    struct topic_config same = topic_config_default();
    assert_memory_equal(&c, &same, sizeof c);
}

static void numbers_outside_their_range_are_refused_with_the_range(void **state)
{
    struct topic_config c = topic_config_default();
    struct err err;
    assert_int_equal(set(&c, "segment.bytes", "1000", &err), STATUS_INVALID);
    assert_string_equal(err.text, "segment.bytes: '1000' is not a whole number from 1048576 to "
                                  "2147483647");
    assert_int_equal(set(&c, "retention.ms", "-2", &err), STATUS_INVALID);
    assert_int_equal(set(&c, "retention.ms", "1d", &err), STATUS_INVALID);
    assert_int_equal(set(&c, "retention.ms", "99999999999999999999", &err), STATUS_INVALID);
    assert_int_equal(set(&c, "retention.ms", "-1", &err), STATUS_OK);
    assert_int_equal(c.retention_ms, -1);
}

static void what_cannot_be_honoured_is_refused_with_the_reason(void **state)
{
    struct topic_config c = topic_config_default();
    struct err err;
    assert_int_equal(set(&c, "unclean.leader.election.enable", "true", &err), STATUS_INVALID);
    assert_non_null(strstr(err.text, "would lose them"));
    assert_int_equal(set(&c, "min.insync.replicas", "3", &err), STATUS_INVALID);
    assert_non_null(strstr(err.text, "above the majority (2 of 3 replicas)"));
    assert_int_equal(set(&c, "min.insync.replicas", "2", &err), STATUS_OK);
    assert_int_equal(set(&c, "no.such.thing", "1", &err), STATUS_NOT_FOUND);
}

static void a_policy_is_a_list(void **state)
{
    static const struct {
        const char *text;
        bool is_deleted, is_compacted;
        const char *shown;
    } fine[] = {
        { "delete", true, false, "delete" },
        { "compact", false, true, "compact" },
        { "delete, compact", true, true, "compact,delete" },
        { "delete,delete", true, false, "delete" },
        { "", false, false, "" },
    };
    struct topic_config c = topic_config_default();
    struct err err;
    char text[64];
    for (size_t i = 0; i < sizeof fine / sizeof *fine; i++) {
        assert_int_equal(set(&c, "cleanup.policy", fine[i].text, &err), STATUS_OK);
        assert_int_equal(c.is_deleted, fine[i].is_deleted);
        assert_int_equal(c.is_compacted, fine[i].is_compacted);
        topic_config_text(&c, "cleanup.policy", text);
        assert_string_equal(text, fine[i].shown);
    }
    static const char *const wrong[] = { "x", "deleted", "compact;delete", ",", "compact,,delete" };
    for (size_t i = 0; i < sizeof wrong / sizeof *wrong; i++)
        assert_int_equal(set(&c, "cleanup.policy", wrong[i], &err), STATUS_INVALID);
    assert_int_equal(set(&c, "min.cleanable.dirty.ratio", "0.01", &err), STATUS_OK);
    topic_config_text(&c, "min.cleanable.dirty.ratio", text);
    assert_string_equal(text, "0.01");
    assert_int_equal(set(&c, "min.cleanable.dirty.ratio", "1.1", &err), STATUS_INVALID);
    assert_int_equal(set(&c, "min.cleanable.dirty.ratio", "nan", &err), STATUS_INVALID);
}

static void topic_names_follow_kafkas_rules(void **state)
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

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(every_option_takes_the_text_that_it_shows),
        cmocka_unit_test(numbers_outside_their_range_are_refused_with_the_range),
        cmocka_unit_test(what_cannot_be_honoured_is_refused_with_the_reason),
        cmocka_unit_test(a_policy_is_a_list),
        cmocka_unit_test(topic_names_follow_kafkas_rules),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
