#include "common/base/limits.h"
#include "common/config/subscriptions.h"
#include "tests/lib/c/test.h"

static struct arena lists = { .limit_bytes = SIZE_MAX };
static struct err why_not;

static int free_lists(void **state)
{
    arena_close(&lists);
    return 0;
}

TEST_FIXTURE(NULL, free_lists)

/* NULL if the change is refused. */
static const char *changed(const char *list, enum topic_list_change change, const char *items)
{
    const char *out = NULL;
    return subscriptions_change(slice_of_text(list), change, slice_of_text(items), &lists, &out,
                                &why_not) == STATUS_OK
               ? out
               : NULL;
}

TEST(append_changes_only_the_named_attributes_and_keeps_the_topics_in_order)
{
    const char *list = changed(NULL, TOPIC_LIST_APPEND, "b?filter={}&scope=body&owner=x;-a");
    assert_string_equal(list, "-a;b?filter={}&scope=body&owner=x");
    assert_string_equal(changed(list, TOPIC_LIST_APPEND, "~b?scope=&envelope=true"),
                        "-a;b?filter={}&envelope=true&owner=x");
    assert_string_equal(changed(list, TOPIC_LIST_APPEND, "b"), list);
    assert_string_equal(changed(list, TOPIC_LIST_SUBTRACT, "b;absent"), "-a");
    assert_true(subscriptions_have(slice_of_text(list), slice_of_text("-a")));
    assert_false(subscriptions_have(slice_of_text(list), slice_of_text("a")));
}

TEST(a_change_with_offsets_leaves_an_earlier_period_until_its_history_is_removed)
{
    const char *list = changed("a;z", TOPIC_LIST_APPEND, "t?filter=1&from=5,0&until=5,0");
    assert_string_equal(changed(list, TOPIC_LIST_APPEND, "t?filter=2&until=5,0"),
                        "a;t?filter=2&from=5,0;z");
    list = changed(list, TOPIC_LIST_APPEND, "t?filter=2&from=7,1&until=7,1");
    assert_string_equal(changed(list, TOPIC_LIST_APPEND, "t?filter=2&until=8,1"), list);
    list = changed(list, TOPIC_LIST_SUBTRACT, "t?until=9,1");
    assert_string_equal(list, "a;t?filter=1&from=5,0&until=7,1;t?filter=2&from=5,0&until=9,1;z");
    assert_true(subscriptions_have(slice_of_text(list), slice_of_text("t")));
    assert_null(changed(list, TOPIC_LIST_APPEND, "~t?filter=3"));
    assert_string_equal(changed(list, TOPIC_LIST_SUBTRACT, "t"), list);
    assert_string_equal(changed(list, TOPIC_LIST_SUBTRACT, "t?remove=all"), "a;z");
    assert_string_equal(changed(list, TOPIC_LIST_SUBTRACT, "t?remove=history&until=9,0"), list);
    assert_string_equal(changed(list, TOPIC_LIST_SUBTRACT, "t?remove=history&until=8,1"),
                        "a;t?filter=2&from=5,0&until=9,1;z");
}

TEST(change_that_must_exist_does_not_subscribe)
{
    const char *out;
    assert_int_equal(subscriptions_change(slice_of_text("a"), TOPIC_LIST_APPEND,
                                          slice_of_text("~b?scope=body"), &lists, &out, NULL),
                     STATUS_NOT_FOUND);
}

TEST(every_byte_of_a_value_survives_and_cannot_add_an_attribute)
{
    char bytes[300] = "&owner=root;other%41 ";
    for (size_t c = 1, n = strlen(bytes); c < 256; c++) bytes[n++] = (char)c;
    struct subscription_change change = { .to = { .topic = slice_of_text("t"),
                                                  .filter = slice_of_text(bytes) },
                                          .named = SUBSCRIPTION_FILTER };
    const char *list = changed("", TOPIC_LIST_APPEND, subscription_change_text(&change, &lists));
    struct subscriptions all;
    assert_null(strchr(list, '\n'));
    assert_int_equal(subscriptions_parse(slice_of_text(list), &lists, &all, NULL), STATUS_OK);
    assert_int_equal(all.n, 1);
    assert_int_equal(subscription_differences(all.at, &change.to), 0);
}

TEST(malformed_lists_are_refused_with_their_cause)
{
    static const char *const cases[][2] = {
        { "a;a", "repeated topic" },
        { "a;;b", "invalid topic name" },
        { "a?colour=red", "unknown attribute" },
        { "a?scope=headers", "invalid attribute" },
        { "a?filter=100%", "%25" },
        { "a?filter=%00", "NUL" },
        { "a?filter=1&filter=2", "repeated attribute" },
    };
    for (size_t i = 0; i < sizeof cases / sizeof *cases; i++) {
        struct subscriptions all;
        assert_int_equal(subscriptions_parse(slice_of_text(cases[i][0]), &lists, &all, &why_not),
                         STATUS_INVALID);
        assert_non_null(strstr(why_not.text, cases[i][1]));
    }
}

TEST(a_queue_has_a_limited_number_and_size_of_subscriptions)
{
    const char *list = "";
    for (int i = 0; i < LIMIT_SUBSCRIPTIONS_PER_QUEUE; i++)
        assert_non_null(list = changed(list, TOPIC_LIST_APPEND, arena_printf(&lists, "t%d", i)));
    assert_null(changed(list, TOPIC_LIST_APPEND, "one-more"));
    const char *half = arena_printf(&lists, "?filter=%0*d", LIMIT_LONG_SETTING_BYTES / 2, 0);
    assert_non_null(list = changed("", TOPIC_LIST_APPEND, arena_printf(&lists, "a%s", half)));
    assert_null(changed(list, TOPIC_LIST_APPEND, arena_printf(&lists, "b%s", half)));
}

TEST(id_depends_on_both_names_and_their_order)
{
    struct slice a = slice_of_text("a"), b = slice_of_text("b");
    assert_true(uuid_equal(subscription_id(a, b), subscription_id(a, b)));
    assert_false(uuid_equal(subscription_id(a, b), subscription_id(b, a)));
    assert_false(uuid_equal(subscription_id(a, b), subscription_id(a, a)));
}
