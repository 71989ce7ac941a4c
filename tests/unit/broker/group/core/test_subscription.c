#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include "broker/group/core/subscription.h"

/* version, [topics], then what versions add: data of the client's, partitions that it holds */
#define TU slice_of("\0\0\0\0\0\2\0\1t\0\1u\0\0\0\0", 16)
#define UT_LATER slice_of("\0\3\0\0\0\2\0\1u\0\1t\0\0\0\1xyz", 19)
#define T slice_of("\0\0\0\0\0\1\0\1t", 9)
#define NO_TOPICS slice_of("\0\0\0\0\0\0", 6)
#define TORN slice_of("\0\0\0\0\0\2\0\1t", 9)

static void topics_are_the_same_in_any_order_and_version(void **state)
{
    assert_true(subscription_is_same(TU, UT_LATER));
    assert_true(subscription_is_same(NO_TOPICS, NO_TOPICS));
    assert_false(subscription_is_same(TU, T));
    assert_false(subscription_is_same(T, NO_TOPICS));
    assert_false(subscription_is_same(T, slice_of("\0\0\0\0\0\1\0\2tt", 10)));
    assert_false(subscription_is_same(T, slice_of("\0\0\0\0\0\1\0\0", 8)));
}

static bool may_name(struct slice subscription, struct slice topic)
{
    struct name_counts topics = { 0 };
    bool may =
        !subscription_add_topics(subscription, &topics) || name_counts_get(&topics, topic) > 0;
    name_counts_close(&topics);
    return may;
}

static void what_cannot_be_read_is_like_nothing_and_may_be_anything(void **state)
{
    assert_false(subscription_is_same(TORN, TORN));
    assert_false(subscription_is_same(T, SLICE_NULL));
    assert_true(may_name(TORN, slice_of_text("v")));
    assert_true(may_name(SLICE_NULL, slice_of_text("v")));
}

static void a_topic_is_found_by_its_whole_name(void **state)
{
    assert_true(may_name(TU, slice_of_text("u")));
    assert_false(may_name(TU, slice_of_text("uu")));
    assert_false(may_name(TU, slice_of_text("")));
    assert_false(may_name(NO_TOPICS, slice_of_text("t")));
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(topics_are_the_same_in_any_order_and_version),
        cmocka_unit_test(what_cannot_be_read_is_like_nothing_and_may_be_anything),
        cmocka_unit_test(a_topic_is_found_by_its_whole_name),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
