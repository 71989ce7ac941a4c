#include "common/base/json_escape.h"
#include "common/base/json_scan.h"
#include "common/base/text.h"
#include "tests/lib/c/test.h"

#define T(literal) slice_of(literal, sizeof(literal) - 1)

static void assert_text(struct slice text, const char *expected)
{
    assert_int_equal(text.n, strlen(expected));
    assert_memory_equal(text.at, expected, text.n);
}

TEST(a_mistake_is_reported_with_its_position)
{
    static const struct {
        const char *text;
        enum json_verdict verdict;
        size_t position;
    } cases[] = {
        { "", JSON_TRUNCATED, 0 },
        { "[1, ", JSON_TRUNCATED, 4 },
        { "[01]", JSON_UNEXPECTED_CHARACTER, 2 },
        { "[1,]", JSON_UNEXPECTED_CHARACTER, 3 },
        { "{} 1", JSON_UNEXPECTED_CHARACTER, 3 },
        { "\"a\n\"", JSON_UNEXPECTED_CHARACTER, 2 },
        { "\"a\\x\"", JSON_UNEXPECTED_CHARACTER, 2 },
        { "\"ü\xed\xa0\x80\"", JSON_UNEXPECTED_CHARACTER, 3 },
        { "[[[1]]]", JSON_TOO_DEEP, 2 },
        { " [[-1.5e+3]] ", JSON_VALID, 13 },
    };
    for (size_t i = 0; i < sizeof cases / sizeof *cases; i++) {
        struct json_scan scan = { .depth_max = 2 };
        assert_int_equal(json_scan(slice_of_text(cases[i].text), &scan), cases[i].verdict);
        assert_int_equal(scan.position, cases[i].position);
    }
}

TEST(compacting_removes_white_space_and_on_request_needless_escapes)
{
    struct slice text = T("{ \"a b\" :\t\"\\/\\u00fc\\u0022\\ud83d\\ude00\\n\\u202e\\ud800\" }\n");
    uint8_t out[64];
    struct json_scan kept = { .depth_max = 1, .out = out }, shown = kept;
    shown.unescapes = true;
    assert_int_equal(json_scan(text, &kept), JSON_VALID);
    assert_text(kept.compact, "{\"a b\":\"\\/\\u00fc\\u0022\\ud83d\\ude00\\n\\u202e\\ud800\"}");
    assert_int_equal(json_scan(text, &shown), JSON_VALID);
    assert_text(shown.compact, "{\"a b\":\"/ü\\\"😀\\n\\u202e\\ud800\"}");
}

TEST(only_a_lone_surrogate_or_a_nul_in_a_name_is_unportable)
{
    const struct slice texts[] = { T("{\"a\":\"\\u0000\\ud83d\\ude00\\\\ud800\"}"),
                                   T("{\"\\u0000\":1}"), T("\"\\ud83d\""), T("\"\\ude00\"") };
    for (size_t i = 0; i < sizeof texts / sizeof *texts; i++) {
        struct json_scan scan = { .depth_max = 1 };
        assert_int_equal(json_scan(texts[i], &scan), JSON_VALID);
        assert_int_equal(scan.is_unportable, i > 0);
    }
}

TEST(separators_in_strings_and_inner_values_do_not_end_a_part)
{
    struct slice text = T("{ \"a\\\\\" : [1, {\"b\\\",]\": []}] , \"c\": 2 }"), rest = text;
    assert_text(json_scan_next(&rest), "\"a\\\\\"");
    assert_text(json_scan_next(&rest), "[1, {\"b\\\",]\": []}]");
    assert_text(json_scan_next(&rest), "\"c\"");
    assert_text(json_scan_next(&rest), "2");
    assert_true(slice_is_null(json_scan_next(&rest)));
    assert_text(rest, "}");
    assert_int_equal(json_scan_extent(text).values, 7);
    assert_int_equal(json_scan_extent(text).depth, 4);
    for (size_t n = 0; n < text.n; n++) {
        rest = slice_of(text.at, n);
        while (!slice_is_null(json_scan_next(&rest))) {
        }
        assert_false(slice_equal_text(rest, "}"));
    }
}

static void put(void *text, const void *bytes, size_t n)
{
    text_append(text, bytes, n);
}

TEST(each_style_keeps_its_spelling_of_escapes)
{
    static const char *const expected[] = {
        [JSON_ESCAPE_RECORD] = "\\\"\\\\\\n\\u0008\\u001b\x7f\xc2\x85ü\\ufffd",
        [JSON_ESCAPE_JANSSON] = "\\\"\\\\\\n\\b\\u001B\x7f\xc2\x85ü\xff",
        [JSON_ESCAPE_LOG] = "\\\"\\\\\\u000a\\u0008\\u001b\\u007f\xc2\x85ü\\ufffd",
        [JSON_ESCAPE_AUDIT] = "\\\"\\\\\\u000a\\u0008\\u001b\\u007f\\u00c2\\u0085ü\\u00ff",
    };
    struct slice text = T("\"\\\n\b\x1b\x7f\xc2\x85ü\xff");
    for (enum json_escape_style style = JSON_ESCAPE_RECORD; style <= JSON_ESCAPE_AUDIT; style++) {
        struct text out = { 0 };
        json_escape(text.at, text.n, style, put, &out);
        assert_string_equal(out.at, expected[style]);
        text_close(&out);
    }
}
