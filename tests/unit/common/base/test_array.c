#include "common/base/array.h"
#include "tests/lib/c/test.h"

TEST(appending_keeps_the_elements_and_grows_geometrically)
{
    ARRAY_OF(size_t) numbers = { 0 };
    size_t growths = 0;
    for (size_t i = 0; i < 100000; i++) {
        size_t before = numbers.capacity;
        ARRAY_APPEND(&numbers, i);
        growths += numbers.capacity != before;
    }
    assert_int_equal(numbers.n, 100000);
    for (size_t i = 0; i < numbers.n; i++) assert_int_equal(numbers.at[i], i);
    assert_in_range(growths, 1, 17);
    ARRAY_FREE(&numbers);
    assert_true(numbers.at == NULL && numbers.n == 0 && numbers.capacity == 0);
}

TEST(reserving_makes_room_without_changing_the_length)
{
    ARRAY_OF(const char *) words = { 0 };
    ARRAY_APPEND(&words, "kept");
    ARRAY_RESERVE(&words, 1000);
    assert_true(words.capacity >= 1000);
    assert_int_equal(words.n, 1);
    assert_string_equal(words.at[0], "kept");
    ARRAY_FREE(&words);
}
