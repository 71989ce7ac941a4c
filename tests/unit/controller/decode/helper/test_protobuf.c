/* Protobuf records as JSON. Schemas and results are written with ' for ". */
#include <stdio.h>

#include "common/base/slice.h"
#include "controller/decode/helper/protobuf_builtins.h"
#include "controller/decode/helper/protobuf_shim.h"
#include "tests/lib/c/test.h"

#define BYTES(literal) slice_of(literal, sizeof(literal) - 1)
#define PROTO2 "syntax = 'proto2';"
#define PROTO3 "syntax = 'proto3';"
#define HOLDING(file, type)                                                                        \
    PROTO3 "import 'google/protobuf/" file ".proto'; message M { google.protobuf." type " v = 1; }"

enum { OUTER = -1 };

/* Returns the JSON or the error, for the first message or for the one at `nested` within it. */
static const char *shown(const char *schema, int32_t nested, struct slice payload)
{
    static char result[512];
    struct protobuf_shim *s = protobuf_shim_new(protobuf_builtin, 100);
    if (protobuf_shim_add(s, "test", schema, strlen(schema)))
        protobuf_shim_decode(s, (int32_t[]){ 0, nested }, nested == OUTER ? 1 : 2, payload.at,
                             payload.n);
    snprintf(result, sizeof result, "%s", protobuf_shim_text(s));
    for (char *quote = result; (quote = strchr(quote, '"')) != NULL;) *quote = '\'';
    protobuf_shim_free(s);
    return result;
}

TEST(extensions_and_groups_are_shown_and_unknown_fields_are_counted)
{
    const char *schema =
        PROTO2 "package p; message M { repeated group G = 1 { optional int32 n = 2; } "
               "extensions 5 to 9; } extend M { optional string tag = 5; }";
    assert_string_equal(shown(schema, OUTER, BYTES("\x0b\x10\7\x18\1\x0c\x2a\3x\xff\n\x30\1")),
                        "{'g':[{'n':7}],'[p.tag]':'x\\ufffd\\n','@unknown_bytes':4}");
}

TEST(names_may_differ_only_in_underscores_or_case)
{
    const char *schema =
        PROTO3 "message M { int32 _id = 1; optional int32 ID = 2; map<int32, bool> id = 3; }";
    assert_string_equal(shown(schema, OUTER, BYTES("\x08\1\x10\2\x1a\2\x08\3")),
                        "{'_id':1,'ID':2,'id':{'3':false}}");
    assert_non_null(
        strstr(shown(PROTO3 "message M { int32 a = 1; int32 a = 2; }", OUTER, BYTES("")),
               "already defined"));
}

TEST(options_of_newer_versions_are_accepted)
{
    const char *schema = PROTO3 "message M { float f = 1 [(limit) = -inf, debug_redact = true]; }";
    assert_string_equal(shown(schema, OUTER, BYTES("")), "{'f':0}");
}

TEST(edition_is_rejected_by_name)
{
    assert_non_null(strstr(shown("edition = '2023'; message M {}", OUTER, BYTES("")), "editions"));
    const char *descriptor_of_edition_2023 = "YghlZGl0aW9uc3DoBw==";
    assert_non_null(strstr(shown(descriptor_of_edition_2023, OUTER, BYTES("")), "not supported"));
}

TEST(message_indexes_count_declared_messages_unless_only_another_one_fits)
{
#define NESTED "message A { int32 a = 1; bool more = 2; } message B { int32 b = 1; } }"
    const char *implied = PROTO3 "message M { map<int32, int32> m = 1; " NESTED;
    const char *declared =
        PROTO3 "message M { repeated MEntry m = 1; message MEntry { "
               "option map_entry = true; int32 key = 1; int32 value = 2; } " NESTED;
    assert_string_equal(shown(implied, 1, BYTES("\x08\7")), "{'b':7}");
    assert_string_equal(shown(implied, 1, BYTES("\x08\7\x10\1")), "{'a':7,'more':true}");
    assert_string_equal(shown(declared, 1, BYTES("\x08\7")), "{'a':7,'more':false}");
}

TEST(well_known_types_have_their_special_forms)
{
    const struct {
        const char *schema;
        struct slice payload;
        const char *expected;
    } cases[] = {
        { HOLDING("timestamp", "Timestamp"), BYTES("\n\4\x08\1\x10\5"),
          "{'v':'1970-01-01T00:00:01.000000005Z'}" },
        { HOLDING("duration", "Duration"), BYTES("\n\2\x08\3"), "{'v':'3s'}" },
        { HOLDING("field_mask", "FieldMask"), BYTES("\n\x08\n\3x_y\n\1z"), "{'v':'xY,z'}" },
        { HOLDING("wrappers", "Int64Value"), BYTES("\n\0"), "{'v':'0'}" },
        { HOLDING("empty", "Empty"), BYTES("\n\0"), "{'v':{}}" },
        { HOLDING("struct", "Value"), BYTES("\n\0"), "{'v':null}" },
        { HOLDING("struct", "Struct"), BYTES("\n\x09\n\7\n\1k\x12\2\x32\0"), "{'v':{'k':[]}}" },
        { HOLDING("any", "Any"), BYTES("\n\0"), "{'v':{}}" },
        { HOLDING("any", "Any"), BYTES("\n\x21\n\x1bx/google.protobuf.BoolValue\x12\2\x08\1"),
          "{'v':{'@type':'x/google.protobuf.BoolValue','value':true}}" },
        { PROTO3
          "import 'confluent/type/variant.proto'; message M { confluent.type.Variant v = 1; }",
          BYTES("\n\3\n\1\1"), "{'v':{'metadata':'AQ==','value':''}}" },
    };
    for (size_t i = 0; i < sizeof cases / sizeof *cases; i++)
        assert_string_equal(shown(cases[i].schema, OUTER, cases[i].payload), cases[i].expected);
}

TEST(value_without_a_special_form_is_shown_by_its_fields)
{
    assert_string_equal(shown(HOLDING("timestamp", "Timestamp"), OUTER,
                              BYTES("\n\7\x08\x80\x80\x80\x80\x80\x20")),
                        "{'v':{'seconds':'1099511627776','nanos':0}}");
    assert_string_equal(shown(PROTO3 "package google.protobuf; message Any { bool b = 1; }", OUTER,
                              BYTES("")),
                        "{'b':false}");
}
