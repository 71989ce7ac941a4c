#include "tests/lib/c/test.h"
#include "tests/unit/common/config/load.h"

#include <stdlib.h>
#include <string.h>

#include "common/config/text.h"

TEST(words_are_wrapped_and_none_is_lost)
{
    struct config_text t = { 0 };
    config_text_wrap(&t, "# ", 10, "one two  three verylongword x");
    char *text = config_text_take(&t);
    assert_string_equal(text, "# one two\n# three\n# verylongword\n# x\n");
    free(text);
}

TEST(padding_counts_from_the_start_of_the_line)
{
    struct config_text t = { 0 };
    config_text_add(&t, "a long first line\nab");
    config_text_pad(&t, 5);
    config_text_add(&t, "|");
    config_text_pad(&t, 3);
    config_text_add(&t, "|\n");
    char *text = config_text_take(&t);
    assert_string_equal(text, "a long first line\nab   | |\n");
    free(text);
}

TEST(it_grows_and_starts_empty_again)
{
    struct config_text t = { 0 };
    for (int i = 0; i < 5000; i++) config_text_add(&t, "%d,", i % 10);
    char *text = config_text_take(&t);
    assert_int_equal(strlen(text), 10000);
    assert_string_equal(text + 9996, "8,9,");
    free(text);
    text = config_text_take(&t);
    assert_string_equal(text, "");
    free(text);
}
