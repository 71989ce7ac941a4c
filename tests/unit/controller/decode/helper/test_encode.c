/* JSON is encoded, and then decoded again. Schemas, values and errors are written with ' for ". */
#include "controller/decode/helper/loaded_schema.h"
#include "tests/lib/c/test.h"

struct example {
    const char *schema, *json;
    const char *expected; /* the decoded JSON, or a part of the error; NULL stands for `json` */
};

#define CHECK(request, check, ...)                                                                 \
    do {                                                                                           \
        const struct example all[] = { __VA_ARGS__ };                                              \
        for (size_t i = 0; i < sizeof all / sizeof *all; i++) check(request, &all[i]);             \
    } while (0)

struct outcome {
    bool is_encoded;
    char hex[1024];    /* the message indexes and the payload */
    struct err result; /* the decoded JSON, or the error */
};

static struct slice requoted(struct slice text, char from, char to, struct err *buffer)
{
    assert_true(slice_to_text(text, buffer->text, sizeof buffer->text));
    for (char *quote = buffer->text; (quote = strchr(quote, from)) != NULL;) *quote = to;
    return slice_of_text(buffer->text);
}

static struct outcome run(enum helper_request request, const char *schema, const char *type,
                          const char *json)
{
    struct loaded_schema loaded = { 0 };
    struct printer in = { 0 }, out = { 0 };
    struct outcome o = { 0 };
    struct err buffer;
    printer_reset(&in, SIZE_MAX);
    print_field(&in, SLICE_NULL);
    print_field(&in, requoted(slice_of_text(schema), '\'', '"', &buffer));
    if (!loaded_schema_parse(&loaded, request, printer_text(&in), &buffer))
        fail_msg("%s: %s", schema, buffer.text);
    printer_reset(&in, SIZE_MAX);
    printer_reset(&out, SIZE_MAX);
    print_field(&in, slice_of_text(type));
    print_raw(&in, requoted(slice_of_text(json), '\'', '"', &buffer));
    o.is_encoded = loaded_schema_encode(&loaded, printer_text(&in), &out, &buffer);
    struct slice result = slice_of_text(buffer.text);
    if (o.is_encoded) {
        result = slice_of(printer_text(&out).at + 4, printer_text(&out).n - 4);
        printer_reset(&in, SIZE_MAX);
        print_hex(&in, result);
        slice_to_text(printer_text(&in), o.hex, sizeof o.hex);
    }
    if (o.is_encoded && request != HELPER_LOAD_JSON) {
        printer_reset(&in, SIZE_MAX);
        assert_true(loaded_schema_decode(&loaded, result, &in, NULL));
        result = printer_text(&in);
    }
    requoted(result, '"', '\'', &o.result);
    printer_close(&in);
    printer_close(&out);
    loaded_schema_close(&loaded);
    return o;
}

static void decodes_as(enum helper_request request, const struct example *e)
{
    struct outcome o = run(request, e->schema, "", e->json);
    assert_string_equal(o.result.text, e->expected != NULL ? e->expected : e->json);
}

static void has_bytes(enum helper_request request, const struct example *e)
{
    struct outcome o = run(request, e->schema, "", e->json);
    assert_string_equal(o.is_encoded ? o.hex : o.result.text, e->expected);
}

static void is_rejected(enum helper_request request, const struct example *e)
{
    struct outcome o = run(request, e->schema, "", e->json);
    if (o.is_encoded || strstr(o.result.text, e->expected) == NULL)
        fail_msg("%s with %s gives %s", e->json, e->schema, o.result.text);
}

/* ---- Avro ---- */

#define LOGICAL(type, logical) "{'type':'" type "','logicalType':'" logical "'}"
#define FIXED(size, more) "{'type':'fixed','name':'F','size':" #size more "}"
#define RECORD(name, type)                                                                         \
    "{'type':'record','name':'" name "','fields':[{'name':'v','type':" type "}]}"
#define ARRAY(type) "{'type':'array','items':" type "}"
#define MAP(type) "{'type':'map','values':" type "}"
#define MONEY ",'logicalType':'decimal','precision':5,'scale':2"
#define TWINS "['null'," RECORD("x.A", "'int'") "," RECORD("x.B", "'long'") "]"

TEST(decoded_avro_values_are_encoded_to_the_same_value)
{
    CHECK(HELPER_LOAD_AVRO, decodes_as,
          { ARRAY("'long'"), "[-9223372036854775808,9223372036854775807,0]", NULL },
          { ARRAY("'float'"), "['NaN','-Infinity',-0,0.1,3.4028235e+38,1.4013e-45]", NULL },
          { MAP("'string'"), "{'':'\\u0000\\n','@type':'é'}", NULL }, { "'bytes'", "'0x'", NULL },
          { ARRAY(LOGICAL("int", "date")), "['0001-01-01','2024-02-29',2147483647]", NULL },
          { ARRAY(LOGICAL("long", "time-micros")), "['23:59:59.999999',-1]", NULL },
          { LOGICAL("long", "timestamp-nanos"), "'1677-09-21T00:12:43.145224192Z'", NULL },
          { LOGICAL("long", "local-timestamp-millis"), "'1969-12-31T23:59:59.999'", NULL },
          { ARRAY(FIXED(3, MONEY)), "['-999.99','0.00','1.28','-1.28','-0.01']", NULL },
          { ARRAY(LOGICAL("bytes", "big-decimal")), "['1.50','-500','0.000','0x']", NULL },
          { FIXED(12, ",'logicalType':'duration'"),
            "{'months':1,'days':2,'milliseconds':4294967295}", NULL },
          { FIXED(16, ",'logicalType':'uuid'"), "'30313233-3435-3637-3839-616263646566'", NULL });
}

TEST(union_takes_the_branch_that_keeps_the_value)
{
    CHECK(HELPER_LOAD_AVRO, decodes_as,
          { ARRAY("['float','double','int','long','string']"),
            "[9007199254740993,0.123456789012,-0,'7','NaN']", NULL },
          { ARRAY("['bytes'," FIXED(3, MONEY) ",'string']"), "['0xAB','0xab','1.5','1.50']", NULL },
          { ARRAY(TWINS), "[{'@type':'x.B','v':1},{'@type':'x.A','v':1},null]", NULL },
          { ARRAY("[" RECORD("R", "'int','default':1") "," MAP("'int'") ",'int']"),
            "[{},{'v':2},{'int':3}]", NULL },
          { TWINS, "{'v':4294967296}", "{'@type':'x.B','v':4294967296}" },
          { TWINS, "{'x.B':{'v':1}}", "{'@type':'x.B','v':1}" });
    CHECK(HELPER_LOAD_AVRO, has_bytes, { "['float','double']", "0.1", "029a9999999999b93f" },
          { "['double','int']", "1", "0202" }, { "['int','double']", "1.0", "02000000000000f03f" },
          { "['int','long']", "{'long':1}", "0202" });
    struct outcome named = run(HELPER_LOAD_AVRO, TWINS, "B", "{'v':1}");
    assert_string_equal(named.hex, "0402");
}

TEST(avro_takes_defaults_and_other_spellings)
{
    CHECK(HELPER_LOAD_AVRO, decodes_as,
          { RECORD("R", "'long','default':9223372036854775807"), "{}",
            "{'v':9223372036854775807}" },
          { RECORD("R", "['bytes','string'],'default':'0x\\u00ff\\u0000'"), "{}",
            "{'v':'0x3078ff00'}" },
          { RECORD("R", RECORD("S", "'int','default':3") ",'default':{}"), "{}", "{'v':{'v':3}}" },
          { ARRAY("'long'"), " [1e+17, '5', 2.0] ", "[100000000000000000,5,2]" },
          { FIXED(3, MONEY), "1.5", "'1.50'" },
          { LOGICAL("long", "timestamp-millis"), "'2026-01-01 01:00:00.5+01:30'",
            "'2025-12-31T23:30:00.500Z'" });
}

TEST(avro_error_names_the_field_and_nothing_is_rounded_or_dropped)
{
    CHECK(
        HELPER_LOAD_AVRO, is_rejected,
        { RECORD("R", ARRAY("['null'," RECORD("S", "'int'") "]")), "{'v':[null,{'v':2147483648}]}",
          "field v[1].v: expected a whole number from -2147483648 to 2147483647, but found 2147483648" },
        { RECORD("R", "'int'"), "{}", "field v: it is missing" },
        { RECORD("R", "'int'"), "{'w':1}", "field w: R has no such field" },
        { RECORD("R", "'int'"), "{'v':1,'v':2}", "field v: it occurs twice" },
        { RECORD("R", "'string'"), "{'v':'\\ud800'}",
          "field v: it contains half of a surrogate pair" },
        { RECORD("R", "'R','default':{}"), "{}", "its default does not fit" },
        { "{'type':'enum','name':'E','symbols':['A','B']}", "'C'", "one of A, B," },
        { "['null','string']", "1", "one of null, string," },
        { TWINS, "{'v':1}", "fits both x.A and x.B" },
        { TWINS, "{'@type':'A','v':true}", "field v: expected a number" },
        { "'long'", "1.5", "whole number" }, { "'float'", "1e39", "fits a float" },
        { FIXED(2, ""), "'0x00'", "but F has 2" },
        { FIXED(3, MONEY), "'1.005'", "only 5 digits, 2 of them" },
        { FIXED(3, MONEY), "1000", "only 5 digits" },
        { LOGICAL("int", "date"), "'2026-02-29'", "a date such as" },
        { LOGICAL("int", "time-millis"), "'00:00:00.0001'", "only 3 decimal places" },
        { LOGICAL("long", "timestamp-millis"), "'2026-01-01T00:00:00'", "with a zone" },
        { LOGICAL("long", "timestamp-nanos"), "'2263-01-01T00:00:00Z'", "between the years" });
}

/* ---- Protobuf ---- */

#define PROTO2(fields) "syntax = 'proto2'; message M { " fields " }"
#define PROTO3(fields) "syntax = 'proto3'; message M { " fields " }"
#define HOLDING(file, type)                                                                        \
    "syntax = 'proto3'; import 'google/protobuf/" file                                             \
    ".proto'; message M { repeated google.protobuf." type " v = 1; }"

TEST(decoded_protobuf_values_are_encoded_to_the_same_value)
{
    CHECK(
        HELPER_LOAD_PROTOBUF, decodes_as,
        { PROTO3("uint64 _id = 1; sint64 id = 2; double d = 3; repeated float f = 4;"),
          "{'_id':'18446744073709551615','id':'-9223372036854775808','d':-0,'f':['NaN',3.40282347e+38]}",
          NULL },
        { PROTO3("enum E { A = 0; } map<bool, E> m = 1; optional bytes b = 2;"),
          "{'m':{'false':'A','true':7},'b':''}", NULL },
        { PROTO2(
              "repeated group G = 1 { required int32 n = 2; } extensions 5;") "extend M { optional M tag = 5; }",
          "{'g':[{'n':0}],'[tag]':{}}", NULL },
        { HOLDING("timestamp", "Timestamp"),
          "{'v':['1969-12-31T23:59:59.000000005Z',{'seconds':'1099511627776','nanos':0}]}", NULL },
        { HOLDING("duration", "Duration"), "{'v':['-0.500s','315576000000s']}", NULL },
        { HOLDING("field_mask", "FieldMask"), "{'v':['xY,z','']}", NULL },
        { HOLDING("wrappers", "Int64Value"), "{'v':['0']}", NULL },
        { HOLDING("struct", "Value"), "{'v':[null,true,1.5,'a',[[]],{'k':null}]}", NULL },
        { HOLDING("any", "Any"),
          "{'v':[{},{'@type':'x/M','v':[]},{'@type':'x/google.protobuf.Struct','value':{'a':1}}]}",
          NULL });
}

TEST(protobuf_takes_the_names_of_the_json_mapping_and_keeps_the_packing)
{
    CHECK(HELPER_LOAD_PROTOBUF, has_bytes,
          { PROTO3("int64 order_id = 1; M m = 2; bytes b = 3 [json_name = 'raw'];"),
            "{'orderId':1,'m':null,'raw':'_w'}", "0008011a01ff" },
          { PROTO3("repeated int32 v = 1 [packed = false];"), "{'v':[1,2]}", "0008010802" },
          { PROTO2("repeated int32 v = 1 [packed = true];"), "{'v':[1,2]}", "000a020102" },
          { PROTO3("map<int32, int32> v = 1;"), "{'v':{'2':1,'1':1}}",
            "000a04080110010a0408021001" });
}

TEST(message_is_chosen_by_name_and_its_indexes_skip_map_entries)
{
    const char *schema =
        PROTO3("message B {}") "message N { map<int32, int32> m = 1; message A {} message B {} }";
    struct outcome o = run(HELPER_LOAD_PROTOBUF, schema, "A", "{}");
    assert_string_equal(o.hex, "040200");
    o = run(HELPER_LOAD_PROTOBUF, schema, "B", "{}");
    assert_string_equal(o.result.text,
                        "B does not identify one of its messages: M, M.B, N, N.A, N.B");
}

TEST(protobuf_error_names_the_field)
{
    CHECK(HELPER_LOAD_PROTOBUF, is_rejected,
          { PROTO3("map<string, M> m = 1; uint32 n = 2;"), "{'m':{'k':{'n':-1}}}",
            "field m.k.n: expected a whole number from 0" },
          { PROTO3("oneof o { int32 a = 1; int32 b = 2; }"), "{'a':0,'b':0}",
            "field b: another field of the oneof o" },
          { PROTO3("int32 a_b = 1;"), "{'a_b':1,'aB':2}", "field aB: it occurs twice" },
          { PROTO3(""), "{'x':1}", "field x: M has no such field" },
          { PROTO3(""), "{'@unknown_bytes':2}", "would lose them" },
          { PROTO3("bytes b = 1;"), "{'b':'!'}", "field b: expected bytes in base64" },
          { PROTO2("required int32 n = 1;"), "{'n':null}", "field n: it is missing" },
          { PROTO2("enum E { A = 1; } optional E e = 1;"), "{'e':2}",
            "field e: expected one of A" },
          { HOLDING("duration", "Duration"), "{'v':['1.-5s']}", "field v[0]: expected a duration" },
          { HOLDING("timestamp", "Timestamp"), "{'v':['2026-02-30T00:00:00Z']}",
            "expected a time" },
          { HOLDING("any", "Any"), "{'v':[{'@type':'x/Gone'}]}",
            "field v[0].@type: expected a type" });
}

/* ---- JSON Schema ---- */

TEST(json_schema_compares_numbers_exactly_and_has_the_patterns_of_ecmascript)
{
    CHECK(HELPER_LOAD_JSON, decodes_as,
          { "{'items':{'multipleOf':0.01}}", "[19.99,0.07,0,1e300,18446744073709551616]", NULL },
          { "{'pattern':'^(?!x)\\\\u00e9.$','maxLength':2}", "'é😀'", NULL },
          { "{'allOf':[{'properties':{'a':true}}],'unevaluatedProperties':false}", "{'a':1}",
            NULL });
}

TEST(json_schema_error_names_the_field_of_the_closest_alternative)
{
    CHECK(
        HELPER_LOAD_JSON, is_rejected,
        { "{'items':{'maximum':9007199254740992}}", "[9007199254740993]",
          "field [0]: expected at most" },
        { "{'minimum':1,'exclusiveMinimum':true}", "1", "more than 1" },
        { "{'oneOf':[{'type':'null'},{'required':['id']}]}", "{}", "field id: it is missing" },
        { "{'anyOf':[{'properties':{'k':{'const':1}}},{'properties':{'n':{'type':'string'}}}]}",
          "{'k':2,'n':3}", "field n: expected the type 'string'" },
        { "{'anyOf':[{'properties':{'a':true},'required':['b']},true],'unevaluatedProperties':false}",
          "{'a':1}", "field a: the schema does not allow it" },
        { "{'uniqueItems':true}", "[{'a':1,'b':2},{'b':2.0,'a':1}]", "field [1]: it equals" });
}

TEST(document_that_cannot_be_checked_is_rejected_even_below_not)
{
    CHECK(HELPER_LOAD_JSON, is_rejected,
          { "{'not':{'$ref':'other.json'}}", "1", "cannot be checked: the $ref other.json" },
          { "{'not':{'pattern':'('}}", "''", "cannot be checked" },
          { "{'not':{'$dynamicRef':'#a'}}", "1", "not supported" },
          { "{'anyOf':[{'$ref':'#'},{'$ref':'#'}]}", "1", "too many steps" });
}

TEST(pattern_may_use_the_syntax_that_only_ecmascript_has)
{
    CHECK(HELPER_LOAD_JSON, decodes_as,
          { "{'pattern':'^[\\\\w-.]+[+-\\\\d]\\\\d-$'}", "'a-.-1-'", NULL },
          { "{'pattern':'^[^\\\\ud800-\\\\udfff]\\\\u{e9}$'}", "'aé'", NULL });
    CHECK(HELPER_LOAD_JSON, is_rejected, { "{'pattern':'[+-\\\\d]'}", "','", "a match of" });
}
