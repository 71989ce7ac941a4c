#include "tests/lib/c/test.h"
#include "tests/unit/common/config/load.h"

#include <stdlib.h>
#include <string.h>

#include "common/config/value.h"

static const struct config_option bytes = { .type = CONFIG_BYTES, .max = INT64_MAX };
static const struct config_option duration = { .type = CONFIG_DURATION, .max = INT64_MAX };
static const struct config_option plain_ms = {
    .type = CONFIG_DURATION, .max = INT64_MAX, .plain_ms = true, .or_minus_one = true
};
static const struct config_option number = { .type = CONFIG_INT, .min = -5, .max = INT32_MAX };

static bool parses(const struct config_option *o, const char *text, int64_t *out)
{
    const char *why = NULL;
    int32_t small = 0;
    if (o->type != CONFIG_INT) return config_value_parse(o, slice_of_text(text), out, &why);
    bool ok = config_value_parse(o, slice_of_text(text), &small, &why);
    *out = small;
    return ok;
}

static void assert_value(const struct config_option *o, const char *text, int64_t expected)
{
    int64_t value = 0;
    assert_true(parses(o, text, &value));
    assert_int_equal(value, expected);
}

TEST(units_multiply)
{
    assert_value(&bytes, "0", 0);
    assert_value(&bytes, "7", 7);
    assert_value(&bytes, "7B", 7);
    assert_value(&bytes, "64KiB", 64 << 10);
    assert_value(&bytes, "64MiB", 64 << 20);
    assert_value(&bytes, "2GiB", INT64_C(2) << 30);
    assert_value(&bytes, "3TiB", INT64_C(3) << 40);
    assert_value(&bytes, "9223372036854775807", INT64_MAX);
    assert_value(&duration, "750ms", 750);
    assert_value(&duration, "2s", 2000);
    assert_value(&duration, "5m", 300000);
    assert_value(&duration, "3h", 10800000);
    assert_value(&duration, "7d", 604800000);
    assert_value(&plain_ms, "1500", 1500);
    assert_value(&plain_ms, "-1", -1);
    assert_value(&number, "-5", -5);
    assert_value(&number, "2147483647", INT32_MAX);
}

TEST(what_is_no_number_is_not_taken_for_one)
{
    static const char *const never[] = { "",    "-",   "+1",  "1x",  "x1",  " 1",  "1 ", "010",
                                         "0x1", "1_0", "1e3", "1.5", "--1", "1,0", "-0x" };
    static const char *const no_bytes[] = { "1k",         "1M",
                                            "1mibs",      "1.5B",
                                            "MiB",        "-1",
                                            "1B1",        "9223372036854775808",
                                            "8388608TiB", "99999999999999999999999999" };
    static const char *const no_duration[] = { "1",  "1M",  "1y", "1.5ms",        "-1s",
                                               "-1", "1s1", "ms", "106751991168d" };
    int64_t value;
    for (size_t i = 0; i < sizeof never / sizeof never[0]; i++) {
        assert_false(parses(&number, never[i], &value));
        assert_false(parses(&bytes, never[i], &value));
        assert_false(parses(&plain_ms, never[i], &value));
    }
    for (size_t i = 0; i < sizeof no_bytes / sizeof no_bytes[0]; i++)
        assert_false(parses(&bytes, no_bytes[i], &value));
    for (size_t i = 0; i < sizeof no_duration / sizeof no_duration[0]; i++)
        assert_false(parses(&duration, no_duration[i], &value));
    assert_false(parses(&number, "2147483648", &value));
    assert_false(parses(&number, "-6", &value));
    assert_false(parses(&number, "4294967297", &value));
}

TEST(a_refused_value_leaves_the_field_alone)
{
    int64_t value = 42;
    const char *why;
    assert_false(config_value_parse(&bytes, slice_of_text("9223372036854775807KiB"), &value, &why));
    assert_string_equal(why, "is out of range");
    assert_int_equal(value, 42);
    struct config_address address = { .host = "kept", .port = 1 };
    struct config_option o = { .type = CONFIG_ADDRESS };
    assert_false(config_value_parse(&o, slice_of_text("other:x"), &address, &why));
    assert_string_equal(address.host, "kept");
}

static void assert_printed(const struct config_option *o, const void *field, const char *expected)
{
    struct text out = { 0 };
    config_value_print(o, field, &out);
    char *text = text_take(&out);
    assert_string_equal(text, expected);
    free(text);
}

TEST(a_value_is_printed_in_the_largest_unit_that_divides_it)
{
    static const struct {
        int64_t value;
        const char *as_bytes, *as_time;
    } cases[] = {
        { 0, "0", "0ms" },
        { -1, "-1", "-1" },
        { 1023, "1023", "1023ms" },
        { 1024, "1KiB", "1024ms" },
        { 1536, "1536", "1536ms" },
        { 60000, "60000", "1m" },
        { 1 << 30, "1GiB", "1073741824ms" },
        { 86400000, "84375KiB", "1d" },
        { INT64_MAX, "9223372036854775807", "9223372036854775807ms" },
    };
    for (size_t i = 0; i < sizeof cases / sizeof cases[0]; i++) {
        assert_printed(&bytes, &cases[i].value, cases[i].as_bytes);
        assert_printed(&plain_ms, &cases[i].value, cases[i].as_time);
    }
}

TEST(a_text_is_quoted_when_yaml_would_read_something_else)
{
    static const char *const cases[][2] = {
        { "cellar-3", "cellar-3" },
        { "/var/lib/x_1", "/var/lib/x_1" },
        { "", "\"\"" },
        { "null", "\"null\"" },
        { "~", "\"~\"" },
        { "a b", "\"a b\"" },
        { "a: b", "\"a: b\"" },
        { "#x", "\"#x\"" },
        { "q\"\\", "\"q\\\"\\\\\"" },
        { "-x", "\"-x\"" },
        { "\xc3\xa4", "\"\xc3\xa4\"" },
    };
    struct config_option o = { .type = CONFIG_TEXT };
    for (size_t i = 0; i < sizeof cases / sizeof cases[0]; i++)
        assert_printed(&o, cases[i][0], cases[i][1]);
}

TEST(a_text_is_utf8_that_can_be_shown)
{
    static const char *const good[] = { "a", "\xc3\xa4", "\xe2\x82\xac", "\xf0\x9f\x90\xa2", " " };
    static const struct {
        const char *text, *why;
    } bad[] = {
        { "\x80", "is not UTF-8" },
        { "\xc3", "is not UTF-8" },
        { "\xc3\x41", "is not UTF-8" },
        { "\xc0\xaf", "is not UTF-8" },         /* overlong */
        { "\xe0\x80\xaf", "is not UTF-8" },     /* overlong */
        { "\xed\xa0\x80", "is not UTF-8" },     /* half of a surrogate pair */
        { "\xf4\x90\x80\x80", "is not UTF-8" }, /* beyond U+10FFFF */
        { "\xff", "is not UTF-8" },
        { "a\tb", "contains control characters" },
        { "\x7f", "contains control characters" },
        { "\xc2\x85", "contains control characters" },
        { "\xe2\x80\xa8", "contains control characters" },
        { "\xef\xbb\xbf", "contains control characters" },
    };
    struct config_option o = { .type = CONFIG_TEXT, .max = 10 };
    char field[CONFIG_TEXT_SIZE];
    const char *why;
    for (size_t i = 0; i < sizeof good / sizeof good[0]; i++) {
        assert_true(config_value_parse(&o, slice_of_text(good[i]), field, &why));
        assert_string_equal(field, good[i]);
    }
    for (size_t i = 0; i < sizeof bad / sizeof bad[0]; i++) {
        assert_false(config_value_parse(&o, slice_of_text(bad[i].text), field, &why));
        assert_string_equal(why, bad[i].why);
    }
}
