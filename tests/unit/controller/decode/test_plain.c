#include <stdio.h>

#include "controller/decode/decode.h"
#include "controller/decode/encode.h"
#include "tests/lib/c/test.h"

#define BYTES(literal) slice_of(literal, sizeof(literal) - 1)

/* Returns "format text" or "format text (reason)". */
static const char *shown_part(const char *topic, struct record record, enum record_part part,
                              enum data_format format)
{
    static char line[1024];
    struct decoder *d = decoder_new(NULL);
    struct decoded out;
    decoder_decode(d,
                   &(struct decode_input){
                       .topic = topic, .record = &record, .part = part, .format = format },
                   &out);
    snprintf(line, sizeof line, out.reason != NULL ? "%s %.*s (%s)" : "%s %.*s%s",
             data_format_name(out.format), (int)out.text.n, (const char *)out.text.at,
             out.reason != NULL ? out.reason : "");
    decoder_free(d);
    return line;
}

static const char *shown(enum data_format format, struct slice bytes)
{
    return shown_part("t", (struct record){ .value = bytes }, RECORD_VALUE, format);
}

/* Returns the bytes as shown in `shown_as`, or the error. */
static const char *encoded(enum data_format format, const char *typed, enum data_format shown_as)
{
    static struct err err;
    struct arena a;
    struct slice bytes;
    arena_init(&a, 1 << 20);
    const char *result = encode_typed(format, slice_of_text(typed), &a, &bytes, &err)
                             ? strchr(shown(shown_as, bytes), ' ') + 1
                             : err.text;
    arena_close(&a);
    return result;
}

TEST(detection_finds_the_likeliest_format)
{
    const struct {
        struct slice bytes;
        const char *expected;
    } cases[] = {
        { BYTES(""), "text " },
        { BYTES("abcd"), "text abcd" },
        { BYTES("12345678"), "text 12345678" },
        { BYTES("gr\xc3\xbc\xc3\x9f\n"), "text gr\xc3\xbc\xc3\x9f\n" },
        { BYTES("8=FIX.4.2\0019=65\001"), "text 8=FIX.4.2\0019=65\001" },
        { BYTES("{broken"), "text {broken" },
        { BYTES(" {\"a b\" : [1.50, 18446744073709551616],\n\"c\":null}\n"),
          "json {\"a b\":[1.50,18446744073709551616],\"c\":null}" },
        { BYTES("\0\7"), "int16 7" },
        { BYTES("\0\0\0\x2a"), "int32 42" },
        { BYTES("\xff\xff\xff\xfe"), "int32 -2" },
        { BYTES("\x41\x90\xab\x07"), "int32 1100000007" },
        { BYTES("\0\0\0\0\0\0\0\x41"), "int64 65" },
        { BYTES("\0\0\x01\x9b\x76\xda\xa8\0"), "int64 1767225600000" },
        { BYTES("\x41\x9f\xeb\x85"), "float32 19.99" },
        { BYTES("\x40\x09\x21\xfb\x54\x44\x2d\x18"), "float64 3.141592653589793" },
        { BYTES("\x12\x3e\x45\x67\xe8\x9b\x12\xd3\xa4\x56\x42\x66\x14\x17\x40\0"),
          "uuid 123e4567-e89b-12d3-a456-426614174000" },
        { BYTES("\x82\xa1x\x01\xa1y\x92\xc3\xc0"), "msgpack {\"x\":1,\"y\":[true,null]}" },
        { BYTES("\x82\xa1x"), "hex 82a178" },
        { BYTES("\xed\xa0\x80"), "hex eda080" },
    };
    for (size_t i = 0; i < sizeof cases / sizeof *cases; i++)
        assert_string_equal(shown(FORMAT_AUTO, cases[i].bytes), cases[i].expected);
}

TEST(a_record_with_a_schema_id_is_not_taken_for_a_uuid)
{
    assert_non_null(strstr(shown(FORMAT_AUTO, BYTES("\0\0\0\0\7\x14Z\xc3\xbcrich HB")),
                           "schema 7: no schema registry is configured"));
    assert_string_equal(
        shown(FORMAT_AUTO, BYTES("\0\x3e\x45\x67\xe8\x9b\x12\xd3\xa4\x56\x42\x66\x14\x17\x40\0")),
        "uuid 003e4567-e89b-12d3-a456-426614174000");
}

TEST(a_null_part_stays_null_in_every_format)
{
    struct decoder *d = decoder_new(NULL);
    struct record record = { 0 };
    struct decoded out;
    for (enum data_format f = FORMAT_AUTO; f <= FORMAT_JSON_SCHEMA; f++) {
        decoder_decode(d, &(struct decode_input){ .record = &record, .format = f }, &out);
        assert_true(slice_is_null(out.text));
        assert_null(out.reason);
    }
    decoder_free(d);
}

TEST(bytes_that_do_not_fit_the_chosen_format_are_hex_with_a_reason)
{
    assert_string_equal(shown(FORMAT_INT32, BYTES("abc")),
                        "hex 616263 (int32 needs 4 bytes, not 3)");
    assert_string_equal(shown(FORMAT_TEXT, BYTES("a\xc0\x80")),
                        "hex 61c080 (not UTF-8 text: byte 1 is invalid)");
    assert_string_equal(shown(FORMAT_JSON, BYTES("[01]")),
                        "hex 5b30315d (not valid JSON: unexpected character at byte 2)");
    assert_string_equal(shown(FORMAT_JSON, BYTES("[1,")),
                        "hex 5b312c (not valid JSON: it ends too early)");
    assert_string_equal(shown(FORMAT_MSGPACK, BYTES("\xdd\xff\xff\xff\xff")),
                        "hex ddffffffff (cannot be read as MessagePack: it ends too early)");
    assert_non_null(strstr(shown(FORMAT_MSGPACK, BYTES("\1\1")), "more bytes follow"));
}

TEST(deep_nesting_is_rejected)
{
    uint8_t bytes[200];
    memset(bytes, '[', sizeof bytes);
    assert_non_null(strstr(shown(FORMAT_JSON, slice_of(bytes, sizeof bytes)), "deeper than 100"));
    memset(bytes, 0x91, sizeof bytes);
    assert_non_null(strstr(shown(FORMAT_MSGPACK, slice_of(bytes, sizeof bytes)), "too deeply"));
}

TEST(msgpack_types_that_json_lacks_become_strings)
{
    assert_string_equal(shown(FORMAT_MSGPACK,
                              BYTES("\x84\x07\xc4\2\0\xff\xc4\1\1\xd6\xff\x69\x55\xb9\0"
                                    "\xa2\"\n\xd4\5\x10\xc0\xcf\xff\xff\xff\xff\xff\xff\xff\xff")),
                        "msgpack {\"7\":\"0x00ff\",\"0x01\":\"2026-01-01T00:00:00Z\","
                        "\"\\\"\\n\":{\"ext\":5,\"data\":\"0x10\"},\"null\":18446744073709551615}");
}

TEST(typed_text_is_encoded_and_decodes_to_itself)
{
    const struct {
        enum data_format format;
        const char *typed, *hex;
    } cases[] = {
        { FORMAT_TEXT, " a", "2061" },
        { FORMAT_JSON, "[1]", "5b315d" },
        { FORMAT_HEX, "00ff", "00ff" },
        { FORMAT_INT8, "-128", "80" },
        { FORMAT_INT16, "-2", "fffe" },
        { FORMAT_INT32, "2147483647", "7fffffff" },
        { FORMAT_INT64, "-9223372036854775808", "8000000000000000" },
        { FORMAT_UINT8, "255", "ff" },
        { FORMAT_UINT64, "18446744073709551615", "ffffffffffffffff" },
        { FORMAT_FLOAT32, "0.1", "3dcccccd" },
        { FORMAT_FLOAT64, "-Infinity", "fff0000000000000" },
        { FORMAT_UUID, "123e4567-e89b-12d3-a456-426614174000", "123e4567e89b12d3a456426614174000" },
        { FORMAT_MSGPACK, "{\"a\":[-32,-33,-129,128,65536,1.5,\"\",false]}",
          "81a16198e0d0dfd1ff7fcc80ce00010000cb3ff8000000000000a0c2" },
    };
    for (size_t i = 0; i < sizeof cases / sizeof *cases; i++) {
        assert_string_equal(encoded(cases[i].format, cases[i].typed, FORMAT_HEX), cases[i].hex);
        assert_string_equal(encoded(cases[i].format, cases[i].typed, cases[i].format),
                            cases[i].typed);
    }
    assert_string_equal(encoded(FORMAT_HEX, " 0xDE AD\n", FORMAT_HEX), "dead");
    assert_string_equal(encoded(FORMAT_INT16, " +010 ", FORMAT_HEX), "000a");
}

TEST(mistyped_text_is_rejected_with_what_is_expected)
{
    const struct {
        enum data_format format;
        const char *typed, *error;
    } cases[] = {
        { FORMAT_INT8, "128", "from -128 to 127" },
        { FORMAT_UINT32, "-1", "from 0 to 4294967295" },
        { FORMAT_UINT64, "18446744073709551616", "whole number" },
        { FORMAT_INT32, "", "whole number" },
        { FORMAT_INT32, "--1", "whole number" },
        { FORMAT_INT32, "1.5", "whole number" },
        { FORMAT_FLOAT32, "1e39", "within its range" },
        { FORMAT_FLOAT64, "1,5", "such as 1.5" },
        { FORMAT_HEX, "abc", "two digits" },
        { FORMAT_HEX, "0g", "character 2" },
        { FORMAT_UUID, "123", "needs the form" },
        { FORMAT_JSON, "{a:1}", "at byte 1" },
        { FORMAT_MSGPACK, "{", "typed as JSON" },
        { FORMAT_AVRO, "{}", "can only be read" },
    };
    for (size_t i = 0; i < sizeof cases / sizeof *cases; i++)
        assert_non_null(
            strstr(encoded(cases[i].format, cases[i].typed, FORMAT_HEX), cases[i].error));
}

TEST(internal_topics_are_recognized_by_name)
{
    struct record commit = { .key = BYTES("\0\1\0\4g\"\xc3\xa9\0\1t\0\0\0\2"),
                             .value = BYTES("\0\3\0\0\0\0\0\0\0\x2a\0\0\0\5\0\0\0\0\0\0\0\0\0\7") };
    assert_string_equal(shown_part("__consumer_offsets", commit, RECORD_KEY, FORMAT_AUTO),
                        "consumer-offsets {\"offset_commit\":{\"group_id\":\"g\\\"\xc3\xa9\","
                        "\"topic\":\"t\",\"partition\":2}}");
    assert_string_equal(shown_part("copy", commit, RECORD_VALUE, FORMAT_CONSUMER_OFFSETS),
                        "consumer-offsets {\"offset\":42,\"leader_epoch\":5,\"metadata\":\"\","
                        "\"commit_timestamp_ms\":7}");
    struct record transaction = { .key = BYTES("\0\0\0\2tx"), .value = BYTES("\0\x09") };
    assert_string_equal(shown_part("__transaction_state", transaction, RECORD_KEY, FORMAT_AUTO),
                        "transaction-state {\"transactional_id\":\"tx\"}");
    assert_non_null(
        strstr(shown_part("__transaction_state", transaction, RECORD_VALUE, FORMAT_AUTO),
               "hex 0009 (the value has version 9"));
}

TEST(the_choices_list_every_format_in_order)
{
    char choices[] = FORMAT_CHOICES, *rest = choices;
    enum data_format parsed;
    for (enum data_format f = FORMAT_AUTO; f <= FORMAT_JSON_SCHEMA; f++) {
        assert_true(data_format_parse(strsep(&rest, "|"), &parsed));
        assert_int_equal(parsed, f);
    }
    assert_null(rest);
}
