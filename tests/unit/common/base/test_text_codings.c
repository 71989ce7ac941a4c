#include "common/base/base64.h"
#include "common/base/hex.h"
#include "common/base/percent.h"
#include "common/base/text.h"
#include "common/base/utf8.h"
#include "common/base/uuid.h"
#include "tests/lib/c/test.h"

#define TEXT(text) slice_of_text(text)

TEST(base64_codes_the_rfcs_examples_with_and_without_padding)
{
    static const char *const texts[] = { "",         "Zg==",     "Zm8=",    "Zm9v",
                                         "Zm9vYg==", "Zm9vYmE=", "Zm9vYmFy" };
    for (size_t n = 0; n < sizeof texts / sizeof *texts; n++) {
        char text[BASE64_SIZE(6)];
        uint8_t bytes[6];
        struct slice plain = slice_of("foobar", n);
        assert_string_equal(base64_encode(plain, text), texts[n]);
        assert_true(slice_equal(base64_decode(TEXT(text), bytes), plain));
        struct slice decoded = base64_decode(slice_of(text, strcspn(text, "=")), bytes);
        assert_true(!slice_is_null(decoded) && slice_equal(decoded, plain));
    }
}

TEST(base64_rejects_what_openssl_alone_would_skip)
{
    static const char *const texts[] = { "Z",        "Zg==Zg==",     "Z===",     "Zh==",
                                         "    Zm9v", "Zm9v\r\n\r\n", "Zm9v----", "Zm 9",
                                         "Zm9_",     "Zm9\xc3" };
    uint8_t bytes[8];
    for (size_t i = 0; i < sizeof texts / sizeof *texts; i++)
        assert_true(slice_is_null(base64_decode(TEXT(texts[i]), bytes)));
}

TEST(hex_reads_either_case_and_only_whole_pairs)
{
    uint8_t bytes[2];
    char text[5];
    assert_true(hex_decode(TEXT("0aFf"), bytes));
    assert_string_equal(hex_encode(slice_of(bytes, 2), text), "0aff");
    assert_false(hex_decode(TEXT("0af"), bytes));
    assert_false(hex_decode(TEXT("0g"), bytes));
    assert_int_equal(hex_byte(""), -1);
}

TEST(a_uuid_in_hex_has_all_four_hyphens_or_none)
{
    uint8_t bytes[16];
    char text[UUID_HEX_SIZE];
    assert_true(uuid_from_hex(TEXT("123E4567E89B12D3A456426614174000"), bytes));
    assert_string_equal(uuid_to_hex(bytes, text), "123e4567-e89b-12d3-a456-426614174000");
    assert_true(uuid_from_hex(TEXT(text), bytes));
    assert_false(uuid_from_hex(TEXT("123e4567e-89b-12d3-a456-426614174000"), bytes));
    assert_false(uuid_from_hex(TEXT("123e4567-e89b12d3a456426614174000"), bytes));
}

TEST(percent_coding_treats_slashes_and_plus_signs_by_the_part_of_the_url)
{
    char text[PERCENT_SIZE(8)];
    percent_encode(slice_of("a/~ +\xc3\0", 7), PERCENT_SEGMENT, text);
    assert_string_equal(text, "a%2F~%20%2B%C3%00");
    assert_true(
        slice_equal(percent_decode(TEXT(text), PERCENT_FORM, text), slice_of("a/~ +\xc3\0", 7)));
    percent_encode(TEXT("a/b"), PERCENT_PATH, text);
    assert_string_equal(text, "a/b");
    assert_true(slice_equal_text(percent_decode(TEXT("a+b"), PERCENT_SEGMENT, text), "a+b"));
    assert_true(slice_equal_text(percent_decode(TEXT("a+b"), PERCENT_FORM, text), "a b"));
}

TEST(a_percent_sign_without_two_digits_stays_and_is_not_valid)
{
    char text[16];
    assert_true(slice_equal_text(percent_decode(TEXT("%zz%41%4"), PERCENT_FORM, text), "%zzA%4"));
    assert_true(percent_is_valid(TEXT("%41")));
    assert_false(percent_is_valid(slice_of("%41", 2)));
}

TEST(utf8_rejects_overlong_forms_surrogates_and_incomplete_characters)
{
    static const char *const texts[] = { "\xc0\x80", "\xed\xa0\x80", "\xf4\x90\x80\x80", "\xe2\x82",
                                         "\x80" };
    for (size_t i = 0; i < sizeof texts / sizeof *texts; i++) {
        uint32_t c = 0;
        assert_int_equal(utf8_decode(TEXT(texts[i]), &c), 0);
        assert_int_equal(c, UTF8_REPLACEMENT);
    }
    assert_int_equal(utf8_valid_bytes(TEXT("a€\xff")), 4);
    assert_int_equal(utf8_length(TEXT("aé€")), 3);
    assert_true(utf8_is_printable(TEXT("é €")));
    assert_false(utf8_is_printable(TEXT("a\xc2\x85")));
}

TEST(shortening_does_not_split_a_character)
{
    assert_true(slice_equal_text(utf8_shorten(TEXT("a€b"), 3), "a"));
    assert_true(slice_equal_text(utf8_shorten(TEXT("a€b"), 4), "a€"));
    assert_true(slice_equal_text(utf8_shorten(TEXT("a€b"), 9), "a€b"));
}

TEST(folding_joins_cases_and_decomposed_letters)
{
    static const char *const pairs[][2] = {
        { "A", "a" }, { "Σ", "ς" }, { "U\u0308", "ü" }, { "İ", "ı" }, { "\u1112\u1161\u11ab", "한" }
    };
    for (size_t i = 0; i < sizeof pairs / sizeof *pairs; i++) {
        struct slice a = TEXT(pairs[i][0]), b = TEXT(pairs[i][1]);
        assert_int_equal(utf8_take_folded(&a), utf8_take_folded(&b));
        assert_int_equal(a.n + b.n, 0);
    }
    struct slice a = TEXT("ü"), b = TEXT("u");
    assert_int_not_equal(utf8_take_folded(&a), utf8_take_folded(&b));
}

TEST(a_text_grows_for_a_format_of_any_length)
{
    struct text t = { 0 };
    for (int width = 1; width <= 100; width++) text_add(&t, "%*d", width, width % 10);
    assert_int_equal(t.n, 5050);
    assert_int_equal(strlen(t.at), t.n);
    assert_true(slice_has_prefix(TEXT(t.at), "1 2  3") && slice_has_suffix(TEXT(t.at), "  0"));
    text_close(&t);
    assert_null(t.at);
}
