#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <string.h>

#include <cmocka.h>

#include "broker/group/core/topic_pattern.h"

static bool matches(const char *pattern, const char *topic)
{
    struct topic_pattern *p = topic_pattern_new(slice_of_text(pattern), NULL);
    assert_non_null(p);
    bool does = topic_pattern_matches(p, slice_of_text(topic));
    topic_pattern_free(p);
    return does;
}

static void the_whole_name_has_to_match(void **state)
{
    assert_true(matches("orders|bills", "bills"));
    assert_false(matches("orders|bills", "old-bills"));
    assert_false(matches("orders", "orders-1"));
    assert_true(matches("orders-\\d+", "orders-1"));
}

static void what_is_no_pattern_says_where_it_went_wrong(void **state)
{
    struct err err;
    assert_null(topic_pattern_new(slice_of_text("orders["), &err));
    assert_non_null(strstr(err.text, "missing terminating ]"));
    assert_non_null(strstr(err.text, "at character 8"));
}

/* 2^60 ways to fail; the clock would show it. */
static void no_pattern_takes_for_ever(void **state)
{
    assert_false(
        matches("(a+)+b", "aaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaac"));
}

static void a_pattern_that_is_always_too_hard_is_given_up(void **state)
{
    struct topic_pattern *p = topic_pattern_new(slice_of_text("(a+)+b"), NULL);
    assert_true(topic_pattern_matches(p, slice_of_text("ab")));
    for (int i = 0; i < 1000; i++)
        assert_false(topic_pattern_matches(p, slice_of_text("aaaaaaaaaaaaaaaaaaaaaaaaaaaaaaabc")));
    assert_false(topic_pattern_matches(p, slice_of_text("ab")));
    topic_pattern_free(p);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(the_whole_name_has_to_match),
        cmocka_unit_test(what_is_no_pattern_says_where_it_went_wrong),
        cmocka_unit_test(no_pattern_takes_for_ever),
        cmocka_unit_test(a_pattern_that_is_always_too_hard_is_given_up),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
