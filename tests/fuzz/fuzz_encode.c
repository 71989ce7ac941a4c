/* links: decode_helper */
/* A letter (a for Avro, j for JSON Schema, any other for Protobuf), a schema, a line feed, and JSON.
 * The JSON must be rejected with a reason, or give a payload that decodes. That result must in turn
 * be encoded, and decode to itself. The Protobuf schema is fixed, as in fuzz_protobuf.c. */
#include "common/base/assert.h"
#include "controller/decode/helper/loaded_schema.h"
#include "controller/decode/json_tree.h"

enum { BYTES_MAX = 64 << 10 };

static const char proto_source[] =
    "syntax = 'proto3'; package google.protobuf; import 'google/protobuf/any.proto';"
    "import 'google/protobuf/duration.proto'; import 'google/protobuf/field_mask.proto';"
    "import 'google/protobuf/struct.proto'; import 'google/protobuf/timestamp.proto';"
    "import 'google/protobuf/wrappers.proto';"
    "message M { sint64 i = 1; fixed32 u = 2; repeated float f = 3; enum E { A = 0; } E e = 4;"
    "  oneof o { string s = 5; bytes b = 6; } map<int32, M> m = 7; Any a = 8; Duration d = 9;"
    "  FieldMask k = 10; Value v = 11; Timestamp t = 12; BoolValue w = 13; }";

static bool load(struct loaded_schema *schema, enum helper_request request, struct slice text)
{
    struct printer files = { 0 };
    struct err err;
    printer_reset(&files, SIZE_MAX);
    print_field(&files, SLICE_NULL);
    print_field(&files, text);
    bool is_loaded = loaded_schema_parse(schema, request, printer_text(&files), &err);
    printer_close(&files);
    return is_loaded;
}

/* Returns the decoded value, or NULL if the JSON is rejected. */
static const struct json_node *round_trip(struct loaded_schema *schema, enum helper_request request,
                                          struct slice json, struct arena *a)
{
    struct printer text = { 0 }, encoded = { 0 };
    struct err err = { "" };
    const struct json_node *value = NULL;
    printer_reset(&text, SIZE_MAX);
    printer_reset(&encoded, BYTES_MAX);
    print_field(&text, SLICE_NULL);
    print_raw(&text, json);
    if (loaded_schema_encode(schema, printer_text(&text), &encoded, &err)) {
        struct slice payload =
            slice_of(printer_text(&encoded).at + 4, printer_text(&encoded).n - 4);
        printer_reset(&text, SIZE_MAX);
        if (request == HELPER_LOAD_JSON)
            print_raw(&text, payload);
        else
            ASSERT(loaded_schema_decode(schema, payload, &text, &err));
        value = json_tree_parse(printer_text(&text), a, &err);
    }
    ASSERT(value != NULL || err.text[0] != '\0');
    printer_close(&text);
    printer_close(&encoded);
    return value;
}

static void check(struct loaded_schema *schema, enum helper_request request, struct slice json,
                  bool must_repeat)
{
    struct arena a;
    arena_init(&a, SIZE_MAX / 2);
    const struct json_node *first = round_trip(schema, request, json, &a);
    if (first != NULL && must_repeat && json_tree_check(first, NULL)) {
        const struct json_node *second = round_trip(schema, request, json_tree_source(first), &a);
        ASSERT(second != NULL && json_tree_compare(first, second) == 0);
    }
    arena_close(&a);
}

static bool contains(struct slice text, const char *word)
{
    return memmem(text.at, text.n, word, strlen(word)) != NULL;
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    static struct loaded_schema proto;
    static bool has_proto;
    struct loaded_schema schema = { 0 };
    const uint8_t *end = size > 1 ? memchr(data + 1, '\n', size - 1) : NULL;
    if (end == NULL) return 0;
    struct slice text = slice_of(data + 1, (size_t)(end - data) - 1),
                 json = slice_of(end + 1, size - text.n - 2);
    enum helper_request request = data[0] == 'a'   ? HELPER_LOAD_AVRO
                                  : data[0] == 'j' ? HELPER_LOAD_JSON
                                                   : HELPER_LOAD_PROTOBUF;
    /* Raw bytes can spell a decimal beyond its precision, which is rightly rejected as a number.
     * Likewise, the fields of a FieldMask can hold paths that its text cannot. */
    bool must_repeat =
        !contains(json, "paths") &&
        !(contains(text, "decimal") && (contains(json, "0x") || contains(text, "default")));
    if (request == HELPER_LOAD_PROTOBUF) {
        has_proto = has_proto || load(&proto, request, slice_of_text(proto_source));
        ASSERT(has_proto);
        check(&proto, request, json, must_repeat);
    } else if (load(&schema, request, text)) {
        check(&schema, request, json, must_repeat);
    }
    loaded_schema_close(&schema);
    return 0;
}
