#include "common/base/histogram.h"
#include "tests/lib/c/test.h"

TEST(a_value_falls_into_the_first_range_that_holds_it)
{
    struct histogram h;
    histogram_init(&h, &histogram_latency_us);
    histogram_add(&h, 0);
    histogram_add(&h, 50);
    histogram_add(&h, 51);
    histogram_add(&h, 101);
    histogram_add(&h, 60000001);
    assert_int_equal(h.in[0], 2);
    assert_int_equal(h.in[1], 1);
    assert_int_equal(h.in[2], 1);
    assert_int_equal(h.in[histogram_latency_us.count], 1);
    assert_int_equal(h.count, 5);
    assert_int_equal(h.sum, 60000203);
}

TEST(the_standard_bounds_ascend)
{
    for (size_t i = 1; i < histogram_latency_us.count; i++)
        assert_true(histogram_latency_us.upper[i - 1] < histogram_latency_us.upper[i]);
}
