/* The cases that the recorded serializers (tests/golden/registry) do not write. */
#include <stdio.h>

#include "controller/decode/helper/avro_datum.h"
#include "controller/decode/helper/protobuf_builtins.h"
#include "controller/decode/helper/protobuf_shim.h"
#include "tests/lib/c/test.h"

#define BYTES(literal) slice_of(literal, sizeof(literal) - 1)

/* Returns the JSON or the error. The schema is written with ' for ". */
static const char *shown(const char *schema, struct slice payload)
{
    static struct err result;
    char text[512];
    struct avro_schema *s = avro_schema_new();
    struct printer out = { 0 };
    snprintf(text, sizeof text, "%s", schema);
    for (char *quote = text; (quote = strchr(quote, '\'')) != NULL;) *quote = '"';
    printer_reset(&out, 1 << 20);
    const struct avro_type *type = avro_schema_add(s, slice_of_text(text), &result);
    if (type != NULL && avro_datum_to_json(type, payload, &out, &result))
        slice_to_text(printer_text(&out), result.text, sizeof result.text);
    printer_close(&out);
    avro_schema_free(s);
    return result.text;
}

TEST(avro_values_are_shown_as_the_specification_defines_them)
{
    const struct {
        const char *schema;
        struct slice payload;
        const char *expected;
    } cases[] = {
        { "{'type':'array','items':'int'}", BYTES("\3\4\2\4\2\6\0"), "[1,2,3]" },
        { "{'type':{'type':'long'}}", BYTES("\1"), "-1" },
        { "'double'", BYTES("\0\0\0\0\0\0\xf8\x7f"), "\"NaN\"" },
        { "{'type':'long','logicalType':'timestamp-nanos'}", BYTES("\1"),
          "\"1969-12-31T23:59:59.999999999Z\"" },
        { "{'type':'long','logicalType':'local-timestamp-millis'}", BYTES("\2"),
          "\"1970-01-01T00:00:00.001\"" },
        { "{'type':'fixed','name':'D','size':12,'logicalType':'duration'}",
          BYTES("\1\0\0\0\2\1\0\0\xff\xff\xff\xff"),
          "{\"months\":1,\"days\":258,\"milliseconds\":4294967295}" },
        { "{'type':'fixed','name':'U','size':16,'logicalType':'uuid'}", BYTES("0123456789abcdef"),
          "\"30313233-3435-3637-3839-616263646566\"" },
        { "[{'type':'bytes','logicalType':'big-decimal'}]", BYTES("\0\6\2\x80\2"), "\"-12.8\"" },
        { "[{'type':'bytes','logicalType':'big-decimal'}]", BYTES("\0\6\2\5\3"), "\"500\"" },
        { "[{'type':'bytes','logicalType':'decimal'}]", BYTES("\0\2\0"), "\"0\"" },
    };
    for (size_t i = 0; i < sizeof cases / sizeof *cases; i++)
        assert_string_equal(shown(cases[i].schema, cases[i].payload), cases[i].expected);
}

TEST(a_logical_type_that_does_not_apply_leaves_the_underlying_value)
{
    assert_string_equal(shown("{'type':'int','logicalType':'time-millis'}", BYTES("\1")), "-1");
    assert_string_equal(shown("{'type':'int','logicalType':'timestamp-millis'}", BYTES("\2")), "1");
    assert_string_equal(shown("{'type':'int','logicalType':'date'}", BYTES("\xfe\xff\xff\xff\x0f")),
                        "2147483647");
    assert_string_equal(shown("{'type':'bytes','logicalType':'decimal','scale':1e9}", BYTES("\1")),
                        "\"0x01\"");
}

TEST(malformed_avro_is_rejected)
{
    const struct {
        const char *schema;
        struct slice payload;
        const char *error;
    } cases[] = {
        { "['null']", BYTES("\2"), "no such index" },
        { "'string'", BYTES("\1"), "a length is negative" },
        { "'string'", BYTES("\2\xff"), "not UTF-8" },
        { "'boolean'", BYTES("\2"), "neither 0 nor 1" },
        { "{'type':'record','name':'R','fields':[{'name':'r','type':'R'}]}", BYTES(""),
          "too deeply" },
        { "{'type':'array','items':'null'}", BYTES("\xfe\xff\xff\xff\x0f"), "larger than 1 MiB" },
        { "{'type':'record','name':'R'}", BYTES(""), "has no fields" },
        { "{'type':'fixed','name':'F','size':-1}", BYTES(""), "no valid size" },
        { "{'type':'map'}", BYTES(""), "a type is missing" },
    };
    for (size_t i = 0; i < sizeof cases / sizeof *cases; i++)
        assert_non_null(strstr(shown(cases[i].schema, cases[i].payload), cases[i].error));
}

TEST(every_builtin_protobuf_file_can_be_imported)
{
    size_t n = 0;
    for (const char *name; (name = protobuf_builtin_name(n)) != NULL; n++) {
        char text[100];
        struct protobuf_shim *s = protobuf_shim_new(protobuf_builtin, 100);
        snprintf(text, sizeof text, "syntax = 'proto3'; import '%s';", name);
        assert_true(protobuf_shim_add(s, "test", text, strlen(text)));
        protobuf_shim_free(s);
    }
    assert_true(n > 0);
}

TEST(record_in_a_union_of_several_records_is_named)
{
    const char *schema =
        "{'type':'array','items':['null',{'type':'record','name':'x.A','fields':[]},"
        "{'type':'record','name':'B','fields':[{'name':'a','type':['null','x.A']}]}]}";
    assert_string_equal(shown(schema, BYTES("\6\0\2\4\2\0")),
                        "[null,{\"@type\":\"x.A\"},{\"@type\":\"B\",\"a\":{}}]");
}
