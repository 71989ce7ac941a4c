#include "broker/group/core/subscription.h"
#include "tests/lib/c/test.h"

/* version, [topics], then what versions add: data of the client's, partitions that it holds */
#define TU slice_of("\0\0\0\0\0\2\0\1t\0\1u\0\0\0\0", 16)
#define UT_LATER slice_of("\0\3\0\0\0\2\0\1u\0\1t\0\0\0\1xyz", 19)
#define T slice_of("\0\0\0\0\0\1\0\1t", 9)
#define NO_TOPICS slice_of("\0\0\0\0\0\0", 6)
#define TORN slice_of("\0\0\0\0\0\2\0\1t", 9)

TEST(topics_are_the_same_in_any_order_and_version)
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

TEST(what_cannot_be_read_is_like_nothing_and_may_be_anything)
{
    assert_false(subscription_is_same(TORN, TORN));
    assert_false(subscription_is_same(T, SLICE_NULL));
    assert_true(may_name(TORN, slice_of_text("v")));
    assert_true(may_name(SLICE_NULL, slice_of_text("v")));
}

TEST(a_topic_is_found_by_its_whole_name)
{
    assert_true(may_name(TU, slice_of_text("u")));
    assert_false(may_name(TU, slice_of_text("uu")));
    assert_false(may_name(TU, slice_of_text("")));
    assert_false(may_name(NO_TOPICS, slice_of_text("t")));
}
