/* Which of a source's subjects a mirror of selected topics needs. */
#include "tests/lib/c/test.h"

#include "controller/inventory/mirror_subjects.h"

static bool orders_may_need(const char *subjects)
{
    struct slice topic = slice_of_text("orders");
    const struct mirror_selection selection = { .topics = { .at = &topic, .n = 1 } };
    const struct schema_registry_response response = { .body = slice_of_text(subjects) };
    struct err found;
    return mirror_subjects_find(&selection, &response, &found);
}

TEST(only_the_key_and_value_subjects_of_other_topics_are_not_needed)
{
    assert_true(orders_may_need("[\"orders-value\"]"));
    assert_true(orders_may_need("[\"orders-shop.Order\"]"));
    assert_true(orders_may_need("[\"shop.Order\"]"));
    assert_true(orders_may_need("[\"shop/order-v2.proto\"]"));
    assert_false(orders_may_need("[\"logs-key\", \"logs-value\"]"));
}
