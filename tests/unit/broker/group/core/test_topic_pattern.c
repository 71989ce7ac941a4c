#include <string.h>

#include "broker/group/core/topic_pattern.h"
#include "tests/lib/c/test.h"

static bool matches(const char *pattern, const char *topic)
{
    struct topic_pattern *p = topic_pattern_new(slice_of_text(pattern), NULL);
    assert_non_null(p);
    bool does = topic_pattern_matches(p, slice_of_text(topic));
    topic_pattern_free(p);
    return does;
}

TEST(the_whole_name_has_to_match)
{
    assert_true(matches("orders|bills", "bills"));
    assert_false(matches("orders|bills", "old-bills"));
    assert_false(matches("orders", "orders-1"));
    assert_true(matches("orders-\\d+", "orders-1"));
}

static bool is_rejected(const char *pattern, const char *reason)
{
    struct err err;
    return topic_pattern_new(slice_of_text(pattern), &err) == NULL &&
           strstr(err.text, reason) != NULL;
}

TEST(re2_syntax_is_accepted)
{
    assert_true(matches("[\\w-.]+events", "eu-orders.events"));
    assert_true(matches("[\\d-x]+", "1-x"));
    assert_true(matches("(?i)ORDERS\\z", "orders"));
    assert_true(matches("\\pL+[[:digit:]]\\Q.\\E", "orders1."));
    assert_true(matches("a\\C", "ab"));
    assert_true(matches("orders\xc3\xbc?", "orders"));
}

TEST(named_groups_are_accepted_in_both_spellings)
{
    assert_true(matches("(?P<region>eu|us)-(?<kind>\\w+)", "eu-orders"));
    assert_false(matches("[(?<]", "P"));
    assert_false(matches("[](?<]", "P"));
    assert_false(matches("\\(?<|\\Q(?<\\E", "P<"));
    assert_true(matches("\\Q(?<\\E", "(?<"));
}

TEST(perl_only_syntax_is_rejected_with_the_reason)
{
    assert_true(is_rejected("orders[", "missing ]"));
    assert_true(is_rejected("(?!_).*", "(?!"));
    assert_true(is_rejected("(?<!_)a", "(?<"));
    assert_true(is_rejected("(a)\\1", "invalid escape"));
    assert_true(is_rejected("a++", "repetition"));
    assert_true(is_rejected("a\\", "trailing"));
}

TEST(pattern_over_a_limit_is_rejected_with_the_reason)
{
    static char long_pattern[10002];
    memset(long_pattern, 'a', sizeof long_pattern - 1);
    assert_true(is_rejected(long_pattern, "longer than 10000 bytes"));
    assert_true(is_rejected("\\pL{1000}", "too large"));
}

TEST(error_text_escapes_the_pattern)
{
    assert_true(is_rejected("[\n\x1b", "\\x0a\\x1b"));
}

TEST(exponential_backtracking_pattern_always_gets_the_right_answer)
{
    struct topic_pattern *p = topic_pattern_new(slice_of_text("(a+)+b|a*c"), NULL);
    for (int i = 0; i < 200; i++) {
        assert_false(topic_pattern_matches(p, slice_of_text("aaaaaaaaaaaaaaaaaaaaaaaaaaaaaaabc")));
        assert_true(topic_pattern_matches(p, slice_of_text("aaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaac")));
    }
    assert_true(topic_pattern_matches(p, slice_of_text("ab")));
    topic_pattern_free(p);
}
