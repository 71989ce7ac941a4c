/* The conditions of a search for records. */
#include "common/base/buf.h"
#include "controller/cli/commands/records/record_filter.h"
#include "tests/lib/c/test.h"

#define BYTES(literal) slice_of(literal, sizeof(literal) - 1)

struct search {
    enum record_condition kind;
    const char *text;
    bool ignores_case;
    enum data_format format; /* of the key and the value */
};

struct outcome {
    bool is_valid, matches;
    struct err err;
    int64_t doubts_n;
};

static struct outcome run(struct search s, struct record record)
{
    struct outcome o = { 0 };
    struct decoder *d = decoder_new(NULL);
    struct record_filter *f = record_filter_new(&(struct record_filter_opts){
        .decoding = { d, { s.format, s.format } }, .ignores_case = s.ignores_case });
    o.is_valid = record_filter_add(f, s.kind, s.text, &o.err);
    o.matches = o.is_valid && record_filter_matches(f, "t", &record);
    o.doubts_n = record_filter_doubts(f)->n;
    record_filter_free(f);
    decoder_free(d);
    return o;
}

static bool finds(struct search s, struct slice bytes)
{
    bool is_key = s.kind == RECORD_KEY_EQUALS || s.kind == RECORD_KEY_PATTERN;
    struct outcome o =
        run(s, is_key ? (struct record){ .key = bytes } : (struct record){ .value = bytes });
    assert_true(o.is_valid);
    return o.matches;
}

#define FINDS(condition, typed, bytes, ...)                                                        \
    finds((struct search){ .kind = (condition), .text = (typed), __VA_ARGS__ }, bytes)
#define HAS_KEY(typed, literal, ...) FINDS(RECORD_KEY_EQUALS, typed, BYTES(literal), __VA_ARGS__)
#define CONTAINS(typed, literal, ...)                                                              \
    FINDS(RECORD_VALUE_CONTAINS, typed, BYTES(literal), __VA_ARGS__)

TEST(key_is_found_as_text_integer_uuid_or_hex)
{
    const char *uuid = "123E4567-e89b-42d3-a456-426614174000";
    assert_true(HAS_KEY("299", "299"));
    assert_true(HAS_KEY("299", "\1\x2b"));
    assert_true(HAS_KEY("299", "\0\0\1\x2b"));
    assert_true(HAS_KEY("299", "\0\0\0\0\0\0\1\x2b"));
    assert_true(HAS_KEY("-2", "\xff\xff\xff\xfe"));
    assert_true(HAS_KEY("18446744073709551615", "\xff\xff\xff\xff\xff\xff\xff\xff"));
    assert_true(HAS_KEY("1633837924", "abcd")); /* an integer that is detected as text */
    assert_true(HAS_KEY(uuid, "\x12\x3e\x45\x67\xe8\x9b\x42\xd3\xa4\x56\x42\x66\x14\x17\x40\0"));
    assert_true(HAS_KEY(uuid, "123e4567-e89b-42d3-a456-426614174000"));
    assert_true(HAS_KEY("0xff00fe", "\xff\0\xfe"));
    assert_true(HAS_KEY("{ \"id\": 1 }", "{\"id\" :1}"));
    assert_true(HAS_KEY("", ""));
}

TEST(key_must_match_as_a_whole)
{
    assert_false(HAS_KEY("299", "2990"));
    assert_false(HAS_KEY("29", "\0\0\1\x2b"));
    assert_false(HAS_KEY("12337", "01"));
    assert_false(HAS_KEY("a.c", "abc", .ignores_case = true));
    assert_false(HAS_KEY("user", "User"));
    assert_true(HAS_KEY("user", "User", .ignores_case = true));
    assert_false(FINDS(RECORD_KEY_EQUALS, "", SLICE_NULL));
    assert_false(HAS_KEY("1633837924", "abcd", .format = FORMAT_TEXT));
    assert_true(HAS_KEY("65", "A", .format = FORMAT_INT8));
    assert_true(FINDS(RECORD_KEY_PATTERN, "^29", BYTES("\0\0\1\x2b")));
}

TEST(text_is_found_in_bytes_in_json_escapes_and_in_decoded_values)
{
    assert_true(CONTAINS("a+b", "\xff\0 a+b"));
    assert_false(CONTAINS("a+b", "aab", .ignores_case = true));
    assert_true(CONTAINS("ÄRGER", "kein ärger", .ignores_case = true));
    assert_true(CONTAINS("René", "{\"name\": \"Ren\\u00e9\", \"n\": 1}"));
    assert_true(CONTAINS("René", "{\"name\": \"Ren\\u00E9\", \"n\": 1}"));
    assert_true(CONTAINS("\"n\":299", "\x81\xa1n\xcd\1\x2b")); /* MessagePack */
    assert_false(CONTAINS("ff", "\xff\0\xfe"));
    assert_true(CONTAINS("ff", "\xff\0\xfe", .format = FORMAT_HEX));
    assert_false(FINDS(RECORD_VALUE_CONTAINS, "", SLICE_NULL));
    assert_true(FINDS(RECORD_VALUE_PATTERN, "id=\\d{3}$", BYTES("\xff id=123")));
    assert_false(FINDS(RECORD_VALUE_PATTERN, "id=\\d{3}$", BYTES("id=1234")));
}

TEST(header_is_found_by_name_value_or_pattern)
{
    static const struct {
        const char *typed;
        bool matches;
    } cases[] = {
        { "trace", true },   { "trac", false },      { "trace=a=b", true }, { "trace=a", false },
        { "trace=2", true }, { "trace~^a.b", true }, { "trace~^b", false }, { "n=7", true },
        { "none", true },    { "none=", false },
    };
    struct writer w;
    writer_init(&w, NULL);
    record_header_encode(&w, BYTES("trace"), BYTES("a=b"));
    record_header_encode(&w, BYTES("trace"), BYTES("2"));
    record_header_encode(&w, BYTES("n"), BYTES("\0\0\0\7"));
    record_header_encode(&w, BYTES("none"), SLICE_NULL);
    struct buf *headers = writer_finish_buf(&w);
    for (size_t i = 0; i < sizeof cases / sizeof *cases; i++) {
        struct outcome o = run((struct search){ .kind = RECORD_HAS_HEADER, .text = cases[i].typed },
                               (struct record){ .headers = buf_slice(headers), .headers_n = 4 });
        if (o.matches != cases[i].matches) fail_msg("%s", cases[i].typed);
    }
    buf_unref(headers);
}

TEST(field_is_found_by_path_and_comparison)
{
    static const char value[] =
        "{\"id\": 9007199254740993, \"total\": 12.50, \"zip\": \"007\", \"price\": \"19.99\","
        " \"http.status\": 404, \"$type\": \"a\", \"note\": null, \"q\\\"\": \"}\\\\\","
        " \"at\": \"2026-01-31\", \"who\": {\"name\": \"Ren\\u00e9 \\ud83d\\ude00\"},"
        " \"items\": [{\"sku\": \"A1\"}, {\"sku\": \"B2\"}], \"tags\": [\"x\"], \"paid\": true}";
    static const char *const matching[] = {
        "id=9007199254740993",
        "$.total = 12.5",
        ".total>12",
        "total<=12.5",
        "zip=007",
        "zip == \"007\"",
        "price>9",
        "http.status>=400",
        "$type=a",
        "note=null",
        "note",
        "q\"=}\\",
        "at<2026-02",
        "who.name=René 😀",
        "who~Ren",
        "items.sku=B2",
        "items[1].sku=B2",
        "items[*].sku~^B",
        "items[].sku!=A1",
        "tags=x",
        "paid=true",
        NULL,
    };
    static const char *const others[] = {
        "id=9007199254740992",
        "total>12.5",
        "zip=7",
        "name",
        "who.nam",
        "missing!=1",
        "note>0",
        "note>a",
        "items[0].sku=B2",
        "items[2]",
        "items[1",
        "tags!=x",
        "paid=TRUE",
        "id.x",
        NULL,
    };
    for (const char *const *typed = matching; *typed != NULL; typed++)
        if (!FINDS(RECORD_HAS_FIELD, *typed, BYTES(value))) fail_msg("missed %s", *typed);
    for (const char *const *typed = others; *typed != NULL; typed++)
        if (FINDS(RECORD_HAS_FIELD, *typed, BYTES(value))) fail_msg("found %s", *typed);
    assert_true(FINDS(RECORD_HAS_FIELD, "n=299", BYTES("\x81\xa1n\xcd\1\x2b")));
    assert_true(FINDS(RECORD_HAS_FIELD, "$>298", BYTES("\0\0\1\x2b")));
    assert_false(FINDS(RECORD_HAS_FIELD, "id", BYTES("{\"id\": 1")));
    assert_false(FINDS(RECORD_HAS_FIELD, "id", SLICE_NULL));
}

TEST(times_are_compared_as_instants)
{
    static const char value[] =
        "{\"at\": \"2026-12-28T09:00:00.250Z\", \"ms\": 1798448400250,"
        " \"fine\": \"2026-12-28T09:00:00.000002Z\", \"born\": \"1950-01-01\"}";
    static const struct {
        const char *typed;
        bool matches;
    } cases[] = {
        { "at>=2026-12-28T09:00:00Z", true },
        { "at<2026-12-28T09:00:00Z", false },
        { "at>2026-12-28T09:30+01:00", true },
        { "at=2026-12-28T10:00:00.25+01:00", true },
        { "at>1798448400000", true },
        { "at>1798448400250", false },
        { "ms>2026-12-28T09:00:00Z", true },
        { "ms<2026-12-28", false },
        { "fine>2026-12-28T09:00:00.000001999Z", true },
        { "fine=2026-12-28T09:00:00Z", false },
        { "born<1960-01-01", true },
        { "born=1960-01-01", false },
    };
    for (size_t i = 0; i < sizeof cases / sizeof *cases; i++)
        if (FINDS(RECORD_HAS_FIELD, cases[i].typed, BYTES(value)) != cases[i].matches)
            fail_msg("%s", cases[i].typed);
}

TEST(joined_field_tests_are_rejected_unless_quoted)
{
    static const char *const joined[] = { "a>1 && b=2",   "a>1||a<0", "a>1 or a<0",
                                          "a!=x AND b>0", "a && b>0", "a=\"x\" && b=\"y\"" };
    for (size_t i = 0; i < sizeof joined / sizeof *joined; i++) {
        struct outcome o = run((struct search){ .kind = RECORD_HAS_FIELD, .text = joined[i] },
                               (struct record){ 0 });
        if (o.is_valid || strstr(o.err.text, "repeat --grep-field") == NULL)
            fail_msg("%s", joined[i]);
    }
    assert_true(FINDS(RECORD_HAS_FIELD, "a='x and y'", BYTES("{\"a\": \"x and y\"}")));
    assert_true(FINDS(RECORD_HAS_FIELD, "x or y", BYTES("{\"x or y\": 1}")));
}

TEST(key_with_a_schema_id_and_the_size_of_an_integer_is_a_doubt)
{
    struct search text = { .kind = RECORD_KEY_EQUALS, .text = "k1" };
    struct search number = { .kind = RECORD_KEY_EQUALS, .text = "7" };
    struct record avro = { .key = BYTES("\0\0\0\0\1\4k1") };
    assert_int_equal(run(text, avro).doubts_n, 1);
    assert_int_equal(run(number, avro).doubts_n, 0);
    assert_int_equal(run(text, (struct record){ .key = BYTES("\0\0\0\0\0\0\1\x2b") }).doubts_n, 0);
}

TEST(record_that_cannot_be_decoded_is_counted_as_a_doubt)
{
    struct search s = { .kind = RECORD_HAS_FIELD, .text = "id=1", .format = FORMAT_JSON };
    assert_int_equal(run(s, (struct record){ .value = BYTES("{") }).doubts_n, 1);
    assert_int_equal(run(s, (struct record){ .value = BYTES("{}") }).doubts_n, 0);
}

TEST(invalid_condition_is_rejected_with_its_cause)
{
    char long_text[1026] = { 0 };
    memset(long_text, 'a', sizeof long_text - 1);
    const struct {
        struct search search;
        const char *cause;
    } cases[] = {
        { { .kind = RECORD_VALUE_PATTERN, .text = "(a" }, "missing )" },
        { { .kind = RECORD_VALUE_PATTERN, .text = ".{999}.{999}" }, "too complex" },
        { { .kind = RECORD_VALUE_CONTAINS, .text = long_text }, "1024 bytes" },
        { { .kind = RECORD_HAS_HEADER, .text = "=1" }, "NAME=VALUE" },
        { { .kind = RECORD_HAS_FIELD, .text = ">1" }, "a path" },
        { { .kind = RECORD_HAS_FIELD, .text = "a~[" }, "missing ]" },
        { { .kind = RECORD_KEY_EQUALS, .text = "x", .format = FORMAT_INT32 }, "int32" },
    };
    for (size_t i = 0; i < sizeof cases / sizeof *cases; i++) {
        struct outcome o = run(cases[i].search, (struct record){ 0 });
        if (o.is_valid || strstr(o.err.text, cases[i].cause) == NULL)
            fail_msg("expected %s, got %s", cases[i].cause, o.err.text);
    }
}

TEST(text_is_found_however_json_escapes_it)
{
    assert_true(CONTAINS("Smith&Sons", "{\"company_name\":\"Smith\\u0026Sons\"}"));
    assert_true(CONTAINS("/api/orders", "a log line before {\"path\":\"\\/api\\/orders\"}"));
    assert_true(CONTAINS("MÜLLER 😀", "[\"M\\u00fcller \\uD83D\\ude00\"]", .ignores_case = true));
    assert_true(CONTAINS("say \"hi\"", "{\"text\":\"say \\u0022hi\\\"\"}"));
    assert_true(
        FINDS(RECORD_VALUE_PATTERN, "Müller|Meier", BYTES("{\"customer_name\":\"M\\u00fcller\"}")));
    assert_true(FINDS(RECORD_HAS_FIELD, "a~ü", BYTES("{\"a\":{\"b\":\"\\u00fc\"}}")));
    assert_true(HAS_KEY("{\"a\":\"ü\"}", "{\"a\": \"\\u00fc\"}"));
    assert_false(HAS_KEY("a/b", "a\\/b"));
    assert_false(CONTAINS("ü", "[\"\\\\u00fc\"]"));
    assert_false(CONTAINS("ü", "cut off \\u00f\\"));
}

TEST(text_that_is_copied_from_the_console_is_found)
{
    assert_true(CONTAINS("\"city\": \"Köln, Rhein\",   \"n\": 1",
                         "{\"city\":\"K\\u00f6ln, Rhein\",\"n\":1}"));
    assert_true(CONTAINS("state\": \"paid", "{\"id\" : 1234, \"state\" : \"paid\"}"));
    assert_true(CONTAINS("ö\\nb", "{\"delivery_note\":\"\\u00f6\\nb\"}"));
    assert_false(CONTAINS("\"a, b\"", "[\"a,b\"]"));
    assert_true(CONTAINS("00 fe", "\xff\0\xfe"));
    assert_true(CONTAINS("61 62", "abc", .format = FORMAT_HEX));
    assert_false(CONTAINS("61 62", "abc"));
}

TEST(search_of_everything_covers_the_decoded_key_the_value_and_the_headers)
{
    static const char *const present[] = { "299", "Köln", "trace", "a/b", "4711" };
    struct writer w;
    writer_init(&w, NULL);
    record_header_encode(&w, BYTES("trace-id"), BYTES("[\"a\\/b\"]"));
    record_header_encode(&w, BYTES("n"), BYTES("\0\0\x12\x67"));
    struct buf *headers = writer_finish_buf(&w);
    struct record record = { .key = BYTES("\1\x2b"),
                             .value = BYTES("[\"K\\u00f6ln\"]"),
                             .headers = buf_slice(headers),
                             .headers_n = 2 };
    for (size_t i = 0; i < sizeof present / sizeof *present; i++)
        if (!run((struct search){ .kind = RECORD_ANY_CONTAINS, .text = present[i] }, record)
                 .matches)
            fail_msg("missed %s", present[i]);
    assert_false(
        run((struct search){ .kind = RECORD_ANY_CONTAINS, .text = "Bonn" }, record).matches);
    assert_true(
        run((struct search){ .kind = RECORD_ANY_PATTERN, .text = "^2.9$" }, record).matches);
    buf_unref(headers);
}

TEST(decimals_are_compared_exactly_by_their_value)
{
    static const char value[] =
        "{\"price\":\"120.00\",\"zero\":\"-0.0\",\"small\":-5e-2,\"hash\":\"1e2\","
        "\"id\":\"123456789012345678901234567891\"}";
    static const struct {
        const char *typed;
        bool matches;
    } cases[] = {
        { "price=120", true },
        { "price!=120", false },
        { "price=\"120\"", false },
        { "price=0120", false },
        { "price=12", false },
        { "price<120.001", true },
        { "zero=0", true },
        { "small=-0.050", true },
        { "small>-0.1", true },
        { "small<0", true },
        { "hash=100", false },
        { "id=123456789012345678901234567890", false },
        { "id>123456789012345678901234567890", true },
    };
    for (size_t i = 0; i < sizeof cases / sizeof *cases; i++)
        if (FINDS(RECORD_HAS_FIELD, cases[i].typed, BYTES(value)) != cases[i].matches)
            fail_msg("%s", cases[i].typed);
}

static int64_t doubts_about(enum record_condition kind, struct slice value)
{
    return run((struct search){ .kind = kind, .text = "id" }, (struct record){ .value = value })
        .doubts_n;
}

TEST(value_in_an_unknown_format_is_a_doubt_and_a_tombstone_is_none)
{
    assert_int_equal(doubts_about(RECORD_HAS_FIELD, BYTES("{\"id\": NaN}")), 1);
    assert_int_equal(doubts_about(RECORD_HAS_FIELD, BYTES("\0\0\0\0\1\4k1")), 1);
    assert_int_equal(doubts_about(RECORD_VALUE_CONTAINS, BYTES("\0\0\0\0\1\4k1")), 1);
    assert_int_equal(doubts_about(RECORD_VALUE_CONTAINS, BYTES("U\0T\0F\0 \0o\0f\0 \0i\0d\0")), 1);
    assert_int_equal(doubts_about(RECORD_VALUE_CONTAINS, BYTES("other text")), 0);
    assert_int_equal(doubts_about(RECORD_HAS_FIELD, SLICE_NULL), 0);
}

TEST(field_test_accepts_other_spellings_of_numbers_and_paths)
{
    static const char value[] =
        "{\"n\": 0.5, \"phone\": \"+49\", \"tag\": \"<b>\", \"s\": \"1,5\"}";
    static const char *const matching[] = { "n=.5",      "n>-.5",     "n<+1",      "n=0.5\t",
                                            "\"n\"=0.5", "phone=+49", "phone!=49", "tag=<b>",
                                            "s=1,5",     "s>\"1,0\"" };
    for (size_t i = 0; i < sizeof matching / sizeof *matching; i++)
        if (!FINDS(RECORD_HAS_FIELD, matching[i], BYTES(value))) fail_msg("missed %s", matching[i]);
}

TEST(field_test_with_a_foreign_comparison_or_number_is_rejected)
{
    static const char *const slips[] = { "n=>1",      "n =< 1",  "n<>1",   "n===1",
                                         "n!==\"a\"", "n!~a",    "n>",     "1<n<2",
                                         "n>1 n<2",   "n>1,000", "n>1_000" };
    for (size_t i = 0; i < sizeof slips / sizeof *slips; i++) {
        struct search s = { .kind = RECORD_HAS_FIELD, .text = slips[i] };
        if (run(s, (struct record){ 0 }).is_valid) fail_msg("accepted %s", slips[i]);
    }
}

TEST(list_of_numbers_is_found_however_it_is_spaced)
{
    assert_true(CONTAINS("[1,2,null]", "{\"position\": [1, 2, null]}"));
    assert_true(CONTAINS("48.1, 11.5", "{\"position\":[48.1,11.5]}"));
    assert_false(CONTAINS("[1,3", "{\"position\": [1, 2, 3]}"));
}
