#include "common/base/deadlines.h"
#include "common/base/rng.h"
#include "tests/lib/c/test.h"

TEST(the_earliest_comes_first_whatever_the_order_of_arming)
{
    struct deadlines d;
    struct deadline nodes[500] = { 0 };
    struct rng rng = { .state = 7 };
    deadlines_init(&d);
    for (size_t i = 0; i < 500; i++) deadlines_arm(&d, &nodes[i], rng_below(&rng, 100));
    for (size_t i = 0; i < 500; i += 3) deadlines_disarm(&d, &nodes[i]);
    for (size_t i = 1; i < 500; i += 3)
        deadlines_arm(&d, &nodes[i], rng_below(&rng, 1000)); /* moves */
    uint64_t before = 0;
    size_t n = 0;
    for (struct deadline *f; (f = deadlines_first(&d)) != NULL; n++) {
        assert_true(f->at >= before);
        before = f->at;
        deadlines_disarm(&d, f);
    }
    assert_int_equal(n, 333);
    deadlines_close(&d);
}

TEST(equal_times_keep_the_order_of_arming)
{
    struct deadlines d;
    struct deadline nodes[10] = { 0 };
    deadlines_init(&d);
    for (size_t i = 0; i < 10; i++) deadlines_arm(&d, &nodes[i], 5);
    for (size_t i = 0; i < 10; i++) {
        assert_ptr_equal(deadlines_first(&d), &nodes[i]);
        deadlines_disarm(&d, &nodes[i]);
    }
    assert_null(deadlines_first(&d));
    deadlines_close(&d);
}

TEST(disarming_twice_or_what_was_never_armed_is_harmless)
{
    struct deadlines d;
    struct deadline node = { 0 };
    deadlines_init(&d);
    deadlines_disarm(&d, &node);
    deadlines_arm(&d, &node, 1);
    assert_true(deadline_is_armed(&node));
    deadlines_disarm(&d, &node);
    deadlines_disarm(&d, &node);
    assert_false(deadline_is_armed(&node));
    deadlines_close(&d);
}
