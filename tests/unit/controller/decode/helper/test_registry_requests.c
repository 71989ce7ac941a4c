/* Schemas are written with ' for ". "NAME|TEXT|" before a schema gives it a reference. */
#include <stdio.h>

#include "controller/decode/helper/registry_requests.h"
#include "tests/lib/c/test.h"

#define AVRO SCHEMA_LANGUAGE_AVRO
#define PROTOBUF SCHEMA_LANGUAGE_PROTOBUF
#define JSON SCHEMA_LANGUAGE_JSON
#define RECORD(fields) "{'type':'record','name':'R','fields':[" fields "]}"
#define FIELD(type) RECORD("{'name':'a','type':" type "}")
#define PROTO3 "syntax = 'proto3'; "
#define MESSAGE(fields) PROTO3 "message M { " fields " }"
#define CLOSED(properties) "{'additionalProperties':false,'properties':{" properties "}}"
#define EVENT(kind) "{'type':'object','required':['k'],'properties':{'k':{'const':" kind "}}}"

struct written {
    char text[4096];
    struct bundle_file reference;
    struct schema_bundle bundle;
};

struct described {
    char response[16384];
    struct schema_description is;
    struct err err;
};

struct change {
    const char *old_schema, *new_schema;
    const char *problem; /* how the problems begin; "" if the change is backward compatible */
};

static const struct schema_bundle *bundle_of(enum schema_language language, const char *text,
                                             struct written *w)
{
    char *rest = w->text;
    snprintf(w->text, sizeof w->text, "%s", text);
    for (char *quote = w->text; (quote = strchr(quote, '\'')) != NULL;) *quote = '"';
    w->bundle = (struct schema_bundle){ .language = language, .references = &w->reference };
    if (strchr(rest, '|') != NULL) {
        w->reference.name = slice_of_text(strsep(&rest, "|"));
        w->reference.text = slice_of_text(strsep(&rest, "|"));
        w->bundle.references_n = 1;
    }
    w->bundle.text = slice_of_text(rest);
    return &w->bundle;
}

static void describe_bundle(const struct schema_bundle *bundle, struct described *d)
{
    struct printer out = { 0 };
    *d = (struct described){ 0 };
    printer_reset(&out, sizeof d->response - 1);
    if (registry_request_describe(bundle, &out, &d->err)) {
        slice_to_text(printer_text(&out), d->response, sizeof d->response);
        assert_true(schema_description_read(slice_of(d->response, printer_text(&out).n), &d->is));
    }
    printer_close(&out);
}

static void assert_fingerprint(struct schema_bundle bundle, struct slice text,
                               const uint8_t *expected)
{
    struct described again;
    bundle.text = text;
    describe_bundle(&bundle, &again);
    assert_string_equal(again.err.text, "");
    assert_memory_equal(again.is.fingerprint, expected, SCHEMA_FINGERPRINT_BYTES);
}

/* Also checks that each form which the registry serves is found again. */
static void describe(enum schema_language language, const char *text, struct described *d)
{
    struct written w;
    describe_bundle(bundle_of(language, text, &w), d);
    assert_string_equal(d->err.text, "");
    assert_fingerprint(w.bundle, d->is.text, d->is.fingerprint);
    assert_fingerprint(w.bundle, d->is.normalized_text, d->is.normalized_fingerprint);
    if (language != PROTOBUF) return;
    assert_fingerprint(w.bundle, d->is.descriptor, d->is.fingerprint);
    assert_fingerprint(w.bundle, d->is.normalized_descriptor, d->is.normalized_fingerprint);
}

static const char *likeness(enum schema_language language, const char *a, const char *b)
{
    struct described x, y;
    describe(language, a, &x);
    describe(language, b, &y);
    if (memcmp(x.is.normalized_fingerprint, y.is.normalized_fingerprint,
               SCHEMA_FINGERPRINT_BYTES) != 0)
        return "different";
    return memcmp(x.is.fingerprint, y.is.fingerprint, SCHEMA_FINGERPRINT_BYTES) == 0 ? "equal"
                                                                                     : "reordered";
}

static void assert_problem(const struct schema_bundle *newer, const struct schema_bundle *older,
                           enum schema_direction direction, const char *expected)
{
    struct printer out = { 0 };
    struct err result;
    printer_reset(&out, 1 << 20);
    if (registry_request_compare(newer, older, direction, &out, &result))
        slice_to_text(printer_text(&out), result.text, sizeof result.text);
    printer_close(&out);
    if (strncmp(result.text, expected, expected[0] != '\0' ? strlen(expected) : 1) != 0)
        fail_msg("%s: expected \"%s\", got \"%s\"", (const char *)newer->text.at, expected,
                 result.text);
}

static void assert_changes(enum schema_language language, const struct change *changes)
{
    for (const struct change *c = changes; c->problem != NULL; c++) {
        struct written a, b;
        bundle_of(language, c->old_schema, &a);
        bundle_of(language, c->new_schema, &b);
        assert_problem(&b.bundle, &a.bundle, SCHEMA_DIRECTION_BACKWARD, c->problem);
        assert_problem(&a.bundle, &b.bundle, SCHEMA_DIRECTION_FORWARD, c->problem);
        assert_problem(&b.bundle, &b.bundle, SCHEMA_DIRECTION_FULL, "");
    }
}

TEST(avro_identity_ignores_spelling_but_not_content)
{
    assert_string_equal(likeness(AVRO, "{ 'type': 'string' }", "'string'"), "equal");
    assert_string_equal(
        likeness(
            AVRO,
            "{'type':'record','name':'n.R','aliases':['Q'],'fields':[{'name':'a','type':['null','n.R'],'order':'ascending'}]}",
            "{'fields':[{'type':['null','R'],'name':'a'}],'aliases':['n.Q'],'namespace':'n','name':'R','type':'record'}"),
        "equal");
    assert_string_equal(likeness(AVRO, FIELD("'double','default':1.0"),
                                 FIELD("'double','default':1")),
                        "equal");
    assert_string_equal(likeness(AVRO, FIELD("'int'"), FIELD("'int','doc':'x'")), "different");
    assert_string_equal(likeness(AVRO, FIELD("'long','default':9007199254740993"),
                                 FIELD("'long','default':9007199254740992")),
                        "different");
    assert_string_equal(likeness(AVRO, "['int','null']", "['null','int']"), "different");
}

TEST(json_schema_identity_ignores_order_only_when_normalized)
{
    assert_string_equal(likeness(JSON, "{ 'title': '\\u0061' }", "{'title':'a'}"), "equal");
    assert_string_equal(likeness(JSON, "{'minimum':1,'maximum':2}", "{'maximum':2,'minimum':1}"),
                        "reordered");
    assert_string_equal(likeness(JSON, "{'maximum':18446744073709551615}",
                                 "{'maximum':18446744073709551614}"),
                        "different");
}

TEST(protobuf_identity_keeps_the_order_of_messages)
{
    assert_string_equal(likeness(PROTOBUF, MESSAGE("M a = 1; /* x */"), MESSAGE(".M a=1;")),
                        "equal");
    assert_string_equal(likeness(PROTOBUF, MESSAGE("bool a = 1; bool b = 2;"),
                                 MESSAGE("bool b = 2; bool a = 1;")),
                        "reordered");
    assert_string_equal(likeness(PROTOBUF, PROTO3 "message A {} message B {}",
                                 PROTO3 "message B {} message A {}"),
                        "different");
    assert_string_equal(likeness(PROTOBUF, MESSAGE("bool a = 1 [(x) = 1];"),
                                 MESSAGE("bool a = 1 [(x) = 2];")),
                        "different");
    assert_string_equal(likeness(PROTOBUF, MESSAGE("bool a = 1;"), MESSAGE("optional bool a = 1;")),
                        "different");
}

/* Registries store the hash of this text, so it must not change. */
TEST(protobuf_normal_form_keeps_every_declaration)
{
    const char *const texts[] = {
        "syntax = 'proto2';\npackage p;\n\nimport 'confluent/meta.proto';\noption java_package = 'j';\n\n"
        "message M {\n  option (unknown).x = { a : 1 };\n  extensions 100 to 199;\n  reserved 'old';\n  reserved 9;\n"
        "  required string a = 1 [(confluent.field_meta) = { tags: 'PII' }, default = '\\n', json_name = 'A'];\n"
        "  optional double b = 2 [default = -inf];\n  repeated group G = 3 {\n    optional .p.E e = 1 [default = Y];\n  }\n"
        "  oneof o {\n    bytes c = 4;\n  }\n}\n\nenum E {\n  X = 5;\n  Y = -1 [deprecated = true];\n}\n\n"
        "service S {\n  rpc Call(.p.M) returns (stream .p.M) {\n  }\n}\n",
        "syntax = 'proto3';\n\nmessage M {\n  optional int32 id = 1;\n  map<string, .M.N> id_ = 2;\n  message N {\n  }\n}\n",
    };
    for (size_t i = 0; i < sizeof texts / sizeof *texts; i++) {
        struct described d;
        struct written w;
        char text[4096];
        describe(PROTOBUF, texts[i], &d);
        slice_to_text(d.is.normalized_text, text, sizeof text);
        bundle_of(PROTOBUF, texts[i], &w);
        assert_string_equal(text, w.text);
    }
}

static void assert_protobuf_text_has(const char *schema, const char *expected)
{
    struct described d;
    char text[4096];
    describe(PROTOBUF, schema, &d);
    slice_to_text(d.is.text, text, sizeof text);
    if (strstr(text, expected) == NULL) fail_msg("\"%s\" is not in: %s", expected, text);
}

/* The fingerprint is that of the text. tests/parts/68-current-protobuf runs this with a later one. */
TEST(options_that_libprotobuf_3_21_lacks_are_printed_alike_by_every_version)
{
    assert_protobuf_text_has(
        MESSAGE("bool a = 1 [(x) = 1, retention = RETENTION_SOURCE, debug_redact = true];"),
        "[(x) = 1, retention = RETENTION_SOURCE, debug_redact = true]");
    /* The descriptor of a field with the options deprecated, debug_redact and retention. */
    assert_protobuf_text_has("IhgKAU0SEwoBYRgBIAEoCEIIGAGAAQGIAQFiBnByb3RvMw==",
                             "[deprecated = true, debug_redact = true]");
}

TEST(text_of_a_descriptor_keeps_the_indexes_of_nested_messages)
{
    struct described d;
    char text[4096];
    describe(PROTOBUF, MESSAGE("map<string, bool> m = 1; message N {}"), &d);
    slice_to_text(d.is.descriptor, text, sizeof text);
    describe(PROTOBUF, text, &d);
    slice_to_text(d.is.text, text, sizeof text);
    assert_non_null(strstr(text, "message MEntry"));
}

TEST(an_invalid_schema_is_rejected_with_its_cause)
{
    const struct {
        enum schema_language language;
        const char *text, *reason;
    } cases[] = {
        { AVRO, "{", "not valid JSON" },
        { AVRO, FIELD("'Other'"), "Other is not defined" },
        { AVRO, FIELD("['int','int']"), "field a: the union branch int occurs twice" },
        { AVRO, FIELD(RECORD("")), "definition of R occurs twice" },
        { AVRO, RECORD("{'name':'a-b','type':'int'}"), "a-b" },
        { AVRO, "{'type':'enum','name':'E','symbols':['A'],'default':'B'}",
          "default of the enum E" },
        { AVRO, "X|{|'int'", "reference X" },
        { PROTOBUF, "", "empty" },
        { PROTOBUF, "// \xff", "UTF-8" },
        { PROTOBUF, MESSAGE("Other a = 1;"), "Other is not defined" },
        { PROTOBUF, MESSAGE("bool a = 1; bool b = 1;"), "already been used" },
        { PROTOBUF, "edition = '2023';", "editions" },
        { JSON, "[]", "must be a schema" },
        { JSON, CLOSED("'a':{'type':'text'}"), "#/properties/a/type must be" },
        { JSON, "{'$ref':'https://example.invalid/a.json'}", "nor among its references" },
        { JSON, "{'$ref':'#'}", "cycle" },
        { JSON, "{'$ref':'#/x','x':{'multipleOf':0}}", "#/x/multipleOf" },
    };
    for (size_t i = 0; i < sizeof cases / sizeof *cases; i++) {
        struct written w;
        struct described d;
        describe_bundle(bundle_of(cases[i].language, cases[i].text, &w), &d);
        if (strstr(d.err.text, cases[i].reason) == NULL) fail_msg("%s: \"%s\"", w.text, d.err.text);
    }
}

TEST(avro_changes_follow_schema_resolution)
{
    const struct change changes[] = {
        { FIELD("'int'"), FIELD("['null','double']"), "" },
        { FIELD("'long'"), FIELD("'int'"), "TYPE_MISMATCH at R.a:" },
        { RECORD(""), FIELD("'int','default':0"), "" },
        { RECORD(""), FIELD("'int'"), "READER_FIELD_MISSING_DEFAULT_VALUE at R.a:" },
        { RECORD(""), FIELD("'int','default':null"), "READER_FIELD_MISSING_DEFAULT_VALUE at R.a:" },
        { FIELD("'int'"), RECORD("{'name':'b','type':'int','aliases':['a']}"), "" },
        { RECORD("{'name':'a','type':'int'},{'name':'b','type':'int'}"),
          FIELD("'int','aliases':['b']"), "AMBIGUOUS_ALIAS at R.a:" },
        { FIELD("['null','R']"), FIELD("['R']"), "MISSING_UNION_BRANCH at R.a:" },
        { RECORD(""), "{'type':'record','name':'S','fields':[]}", "NAME_MISMATCH at S:" },
        { "{'type':'enum','name':'E','symbols':['A','B']}",
          "{'type':'enum','name':'E','symbols':['A']}", "MISSING_ENUM_SYMBOLS at E:" },
        { "{'type':'fixed','name':'F','size':1}", "{'type':'fixed','name':'F','size':2}",
          "FIXED_SIZE_MISMATCH at F:" },
        { "R|" FIELD("'long'") "|['null','R']", "R|" FIELD("'int'") "|['null','R']",
          "TYPE_MISMATCH at $.a:" },
        { 0 },
    };
    assert_changes(AVRO, changes);
}

#define LOGICAL(type, name, rest) "{'type':'" type "','logicalType':'" name "'" rest "}"

TEST(avro_logical_types_must_keep_their_unit_and_scale)
{
    const struct change changes[] = {
        { LOGICAL("long", "timestamp-millis", ""), LOGICAL("long", "timestamp-micros", ""),
          "LOGICAL_TYPE_CHANGED" },
        { LOGICAL("int", "time-millis", ""), "['null'," LOGICAL("long", "time-micros", "") "]",
          "MISSING_UNION_BRANCH" },
        { LOGICAL("bytes", "decimal", ",'precision':9,'scale':2"),
          LOGICAL("bytes", "decimal", ",'precision':9,'scale':3"), "LOGICAL_TYPE_CHANGED" },
        { LOGICAL("bytes", "decimal", ",'precision':9,'scale':2"),
          LOGICAL("bytes", "decimal", ",'precision':12,'scale':2"), "" },
        { "'long'", LOGICAL("long", "timestamp-millis", ""), "" },
        { 0 },
    };
    assert_changes(AVRO, changes);
}

TEST(protobuf_changes_must_keep_the_encoding)
{
    const struct change changes[] = {
        { MESSAGE("int32 a = 1; string b = 2; bool c = 3;"),
          MESSAGE("uint64 x = 1; repeated bytes b = 2; M d = 4;"), "" },
        { MESSAGE(""), PROTO3 "package p; message M {}", "PACKAGE_CHANGED" },
        { MESSAGE("message N {}"), MESSAGE(""), "MESSAGE_REMOVED at M.N:" },
        { MESSAGE("int32 a = 1;"), MESSAGE("sint32 a = 1;"), "FIELD_SCALAR_KIND_CHANGED at M.a:" },
        { MESSAGE("int64 a = 1;"), MESSAGE("int32 a = 1;"), "FIELD_SCALAR_NARROWED at M.a:" },
        { MESSAGE("sint64 a = 1;"), MESSAGE("sint32 a = 1;"), "FIELD_SCALAR_NARROWED at M.a:" },
        { MESSAGE("int32 a = 1;"), MESSAGE("bool a = 1;"), "FIELD_SCALAR_NARROWED at M.a:" },
        { MESSAGE("int32 a = 1;"), MESSAGE("E a = 1; enum E { X = 0; }"), "" },
        { MESSAGE("bytes a = 1;"), MESSAGE("M a = 1;"), "FIELD_KIND_CHANGED at M.a:" },
        { MESSAGE("M a = 1;"), MESSAGE("N a = 1; message N {}"),
          "FIELD_NAMED_TYPE_CHANGED at M.a:" },
        { MESSAGE("int32 a = 1;"), MESSAGE("repeated int32 a = 1;"),
          "FIELD_NUMERIC_LABEL_CHANGED at M.a:" },
        { MESSAGE("map<string, M> a = 1;"), MESSAGE("map<string, M> b = 1;"), "" },
        { MESSAGE("map<string, M> a = 1;"), MESSAGE("map<int32, M> a = 1;"),
          "FIELD_SCALAR_KIND_CHANGED at M.a:" },
        { "message M { optional M a = 1; }", "message M { required M a = 1; }",
          "REQUIRED_FIELD_ADDED at M.a:" },
        { "message M { required M a = 1; }", "message M {}", "REQUIRED_FIELD_REMOVED at M.a:" },
        { MESSAGE("optional M a = 1;"), MESSAGE("oneof o { M a = 1; M b = 2; }"), "" },
        { MESSAGE("oneof o { M a = 1; M b = 2; }"), MESSAGE("oneof o { M a = 1; }"),
          "ONEOF_FIELD_REMOVED at M.b:" },
        { MESSAGE("M a = 1; M b = 2;"), MESSAGE("oneof o { M a = 1; M b = 2; }"),
          "MULTIPLE_FIELDS_MOVED_TO_ONEOF at M.o:" },
        { MESSAGE("oneof o { M a = 1; } M b = 2;"), MESSAGE("oneof o { M a = 1; M b = 2; }"),
          "FIELD_MOVED_TO_EXISTING_ONEOF at M.o:" },
        { "m|" MESSAGE("bool a = 1;") "|" PROTO3 "import 'm'; message T { M m = 1; }",
          "m|" MESSAGE("float a = 1;") "|" PROTO3 "import 'm'; message T { M m = 1; }",
          "FIELD_SCALAR_KIND_CHANGED at M.a:" },
        { 0 },
    };
    assert_changes(PROTOBUF, changes);
}

TEST(json_schema_changes_may_only_loosen)
{
    const struct change changes[] = {
        { "{'type':'integer','minimum':1,'title':'a'}",
          "{'type':['number','null'],'exclusiveMinimum':0}", "" },
        { "{'items':{'type':'number'}}", "{'items':{'type':'integer'}}", "TYPE_NARROWED at $[]:" },
        { "{'maximum':1}", "{'maximum':1,'exclusiveMaximum':true}", "BOUND_NARROWED" },
        { "{'enum':[1,2]}", "{'enum':[3,2,1.0]}", "" },
        { "{'enum':[1,2]}", "{'const':1}", "ENUM_NARROWED" },
        { "{}", "{'required':['a']}", "REQUIRED_ATTRIBUTE_ADDED at $.a:" },
        { "{}", "{'properties':{'a':{'type':'string'}}}",
          "PROPERTY_ADDED_TO_OPEN_CONTENT_MODEL at $.a:" },
        { CLOSED("'n':{'$ref':'#'}"), CLOSED("'n':{'$ref':'#'},'a':{'type':'string'}"), "" },
        { CLOSED("'a':{}"), CLOSED(""), "PROPERTY_REMOVED_FROM_CLOSED_CONTENT_MODEL at $.a:" },
        { "{}", CLOSED(""), "CONTENT_CLOSED at $.*:" },
        { "{'patternProperties':{'^a':{'type':'null'}}}", "{'properties':{'ab':{'type':'null'}}}",
          "" },
        { "{'type':['string','null']}", "{'oneOf':[{'type':'null'},{'type':'string'}]}", "" },
        { "{'oneOf':[" EVENT("1") "]}", "{'oneOf':[" EVENT("2") "," EVENT("1") "]}", "" },
        { "{'oneOf':[" EVENT("1") "]}", "{'oneOf':[" EVENT("1") ",{'type':'object'}]}",
          "ONE_OF_OVERLAPS" },
        { "{'anyOf':[" EVENT("1") "," EVENT("2") "]}", "{'anyOf':[" EVENT("1") "]}",
          "SUM_TYPE_NARROWED" },
        { "{'pattern':'a'}", "{'pattern':'b'}", "KEYWORD_CHANGED" },
        { "a|{'minimum':1}|{'not':{'$ref':'a'}}", "a|{'minimum':0}|{'not':{'$ref':'a'}}",
          "KEYWORD_CHANGED" },
        { "{'type':'null'}",
          "x://h/a|{'$defs':{'a/b':{'$ref':'#n'},'c':{'$anchor':'n','type':'string'}}}|{'$id':'x://h/d/b','$ref':'../a#/$defs/a~1b'}",
          "TYPE_NARROWED" },
        { 0 },
    };
    assert_changes(JSON, changes);
}

TEST(an_old_schema_that_cannot_be_compared_is_incompatible)
{
    struct written a, b;
    assert_problem(bundle_of(JSON, "{}", &a), bundle_of(AVRO, "'int'", &b), SCHEMA_DIRECTION_FULL,
                   "SCHEMA_TYPE_CHANGED");
    assert_problem(bundle_of(JSON, "{}", &a), bundle_of(JSON, "{", &b), SCHEMA_DIRECTION_FULL,
                   "OLD_SCHEMA_INVALID");
}

static void assert_invalid(enum schema_language language, const char *text, const char *reason)
{
    struct written w;
    struct described d;
    describe_bundle(bundle_of(language, text, &w), &d);
    if (strstr(d.err.text, reason) == NULL) fail_msg("%s: \"%s\"", w.text, d.err.text);
}

#define DRAFT(path, members) "{'$schema':'http://json-schema.org/" path "/schema#'," members "}"
#define BESIDE_REF "'$ref':'#/items','items':{'type':'number'},'minimum':1"

TEST(json_schema_keyword_that_its_draft_ignores_proves_nothing)
{
    const struct change changes[] = {
        { DRAFT("draft-07", BESIDE_REF), DRAFT("draft/2020-12", BESIDE_REF), "BOUND_NARROWED" },
        { DRAFT("draft/2020-12", BESIDE_REF), DRAFT("draft-07", BESIDE_REF), "" },
        { DRAFT("draft-04", "'const':1"), DRAFT("draft-04", "'enum':[1]"), "ENUM_NARROWED" },
        { "r|{'const':1}|" DRAFT("draft-04", "'$ref':'r'"), "{'const':1}", "ENUM_NARROWED" },
        { "r|" DRAFT("draft-06", "'const':1") "|" DRAFT("draft-04", "'$ref':'r'"), "{'const':1}",
          "" },
        { 0 },
    };
    assert_changes(JSON, changes);
}

#define DYNAMIC(type)                                                                              \
    "{'items':{'$dynamicRef':'#t'},'$defs':{'t':{'$dynamicAnchor':'t','type':" type "}}}"

TEST(json_schema_change_behind_a_dynamic_reference_is_incompatible)
{
    const struct change changes[] = {
        { DYNAMIC("'number'"), DYNAMIC("'null'"), "KEYWORD_CHANGED at $[]:" },
        { 0 },
    };
    assert_changes(JSON, changes);
}

TEST(json_schema_that_applies_itself_to_the_same_value_is_invalid)
{
    assert_invalid(JSON, "{'anyOf':[{'$ref':'#/child'}],'child':{'allOf':[{'$ref':'#'}]}}",
                   "cycle");
    assert_invalid(JSON, "{'items':{'not':{'$ref':'#/items'}}}", "cycle");
    assert_invalid(JSON, "{'dependentSchemas':{'a':{'$ref':'#'}}}", "cycle");
}

TEST(other_json_is_not_taken_for_a_json_schema)
{
    assert_invalid(JSON, "{'schemaType':'JSON','schema':'{}'}", "a request or a response");
    assert_invalid(JSON, RECORD(""), "an Avro schema");
}

TEST(avro_default_that_is_no_number_of_its_type_does_not_count)
{
    const struct change changes[] = {
        { RECORD(""), FIELD("'long','default':0.5"), "READER_FIELD_MISSING_DEFAULT" },
        { RECORD(""), FIELD("'int','default':2147483648"), "READER_FIELD_MISSING_DEFAULT" },
        { RECORD(""), FIELD("['null','float'],'default':'null'"), "READER_FIELD_MISSING_DEFAULT" },
        { RECORD(""), FIELD("'long','default':9223372036854775807"), "" },
        { RECORD(""), FIELD("'float','default':'NaN'"), "" },
        { 0 },
    };
    assert_changes(AVRO, changes);
}

TEST(avro_comments_are_ignored_and_not_served)
{
    struct described d;
    describe(AVRO, "/* a ' */{'type':'int', // b\n'doc':'\\'//'}//", &d);
    assert_true(slice_equal_text(d.is.text, "{\"type\":\"int\",\"doc\":\"\\\"//\"}"));
    assert_invalid(AVRO, "/*\n*/'int' /* open", "(line 2)");
}

TEST(protobuf_file_that_is_blank_or_has_a_malformed_token_is_invalid)
{
    assert_invalid(PROTOBUF, MESSAGE("") " /* message N {}", "block comment");
    assert_invalid(PROTOBUF, "\n", "empty");
    assert_invalid(PROTOBUF, PROTO3 "option go_package = '\\q';", "escape");
}

TEST(protobuf_extensions_and_renamed_oneofs_are_compared)
{
    const struct change changes[] = {
        { "message M { extensions 1; } extend M { optional bool x = 1; }",
          "message M { extensions 1; } extend M { optional float x = 1; }",
          "FIELD_SCALAR_KIND_CHANGED at x:" },
        { MESSAGE("oneof o { M a = 1; M b = 2; }"), MESSAGE("oneof p { M a = 1; M b = 2; }"), "" },
        { MESSAGE("oneof o { M a = 1; M b = 2; }"), MESSAGE("oneof p { M b = 2; }"),
          "ONEOF_FIELD_REMOVED at M.a:" },
        { 0 },
    };
    assert_changes(PROTOBUF, changes);
}

TEST(error_in_a_schema_names_its_field_or_import)
{
    assert_invalid(AVRO, RECORD("{'name':'b'}"), "field b: a type is missing");
    assert_invalid(PROTOBUF, MESSAGE("bool b = 0;"), "M.b: ");
    assert_invalid(PROTOBUF, PROTO3 "import 'n.proto'; message M { N n = 1; }",
                   "given for n.proto");
}
