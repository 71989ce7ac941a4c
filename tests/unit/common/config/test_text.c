#include "common/base/text.h"
#include "tests/lib/c/test.h"
#include "tests/unit/common/config/load.h"

#include <stdlib.h>
#include <string.h>

TEST(words_are_wrapped_and_none_is_lost)
{
    struct text t = { 0 };
    text_wrap(&t, "# ", 10, "one two  three verylongword x");
    char *text = text_take(&t);
    assert_string_equal(text, "# one two\n# three\n# verylongword\n# x\n");
    free(text);
}

TEST(padding_counts_from_the_start_of_the_line)
{
    struct text t = { 0 };
    text_add(&t, "a long first line\nab");
    text_pad(&t, 5);
    text_add(&t, "|");
    text_pad(&t, 3);
    text_add(&t, "|\n");
    char *text = text_take(&t);
    assert_string_equal(text, "a long first line\nab   | |\n");
    free(text);
}

TEST(it_grows_and_starts_empty_again)
{
    struct text t = { 0 };
    for (int i = 0; i < 5000; i++) text_add(&t, "%d,", i % 10);
    char *text = text_take(&t);
    assert_int_equal(strlen(text), 10000);
    assert_string_equal(text + 9996, "8,9,");
    free(text);
    text = text_take(&t);
    assert_string_equal(text, "");
    free(text);
}
