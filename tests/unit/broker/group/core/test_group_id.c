#include "broker/group/core/group_id.h"
#include "tests/lib/c/test.h"

static void assert_label(struct slice id, const char *expected)
{
    char label[GROUP_ID_LABEL_SIZE];
    group_id_label(id, label);
    assert_string_equal(label, expected);
}

TEST(label_keeps_valid_text)
{
    static const char *const ids[] = {
        "", "orders app", "grüße", "订单", "😀", "\ufffd", "a\\b\""
    };
    for (size_t i = 0; i < sizeof ids / sizeof *ids; i++)
        assert_label(slice_of_text(ids[i]), ids[i]);
}

TEST(label_escapes_invalid_bytes_and_control_characters)
{
    assert_label(slice_of("a\0b", 3), "a\\x00b");
    assert_label(slice_of_text("\n\x1b[2J\x7f"), "\\x0a\\x1b[2J\\x7f");
    assert_label(slice_of_text("\xc2\x9b"), "\\xc2\\x9b");
    assert_label(slice_of_text("\xff\xc3"), "\\xff\\xc3");
    assert_label(slice_of_text("\xed\xa0\x80"), "\\xed\\xa0\\x80"); /* a surrogate */
}

TEST(label_of_an_id_that_looks_escaped_is_distinct)
{
    assert_label(slice_of_text("\\xff"), "\\x5cxff");
}

TEST(labels_of_long_ids_with_the_same_start_are_distinct)
{
    char id[1000], first[GROUP_ID_LABEL_SIZE], second[GROUP_ID_LABEL_SIZE];
    memset(id, 0xff, sizeof id);
    group_id_label(slice_of(id, sizeof id), first);
    id[sizeof id - 1] = 'a';
    group_id_label(slice_of(id, sizeof id), second);
    assert_string_not_equal(first, second);
}
