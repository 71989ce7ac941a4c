#include "controller/decode/helper/loaded_schema.h"

#include "common/base/assert.h"
#include "controller/decode/helper/avro_datum.h"
#include "controller/decode/helper/avro_encode.h"
#include "controller/decode/helper/json_validate.h"
#include "controller/decode/helper/protobuf_builtins.h"
#include "controller/decode/helper/protobuf_encode.h"
#include "controller/decode/limits.h"
#include "proto/wire.h"

enum { TYPE_NAME_SIZE = 1024 };

static bool add_file(struct loaded_schema *s, struct slice name, struct slice text, struct err *err)
{
    char path[512] = "(schema)"; /* the schema itself has no name */
    if (name.n > 0) slice_to_text(name, path, sizeof path);
    if (s->avro != NULL) {
        s->avro_root = avro_schema_add(s->avro, text, err);
        if (s->avro_root != NULL) return true;
    } else if (s->json != NULL) {
        if (json_validator_add(s->json, name.n > 0 ? path : "", text, err)) return true;
    } else {
        if (protobuf_shim_add(s->protobuf, path, text.at, text.n)) return true;
        err_set(err, "%s", protobuf_shim_text(s->protobuf));
    }
    if (name.n > 0) err_wrap(err, "reference %.200s", path);
    return false;
}

bool loaded_schema_parse(struct loaded_schema *s, enum helper_request request, struct slice files,
                         struct err *err)
{
    struct reader r = reader_of(files);
    bool is_parsed;
    loaded_schema_close(s);
    if (request == HELPER_LOAD_AVRO)
        s->avro = avro_schema_new();
    else if (request == HELPER_LOAD_JSON)
        s->json = json_validator_new();
    else
        s->protobuf = protobuf_shim_new(protobuf_builtin, DECODE_DEPTH_MAX);
    do {
        struct slice name = read_bytes(&r, WIRE_CLASSIC);
        struct slice text = read_bytes(&r, WIRE_CLASSIC);
        ASSERT(reader_ok(&r));
        is_parsed = add_file(s, name, text, err);
    } while (is_parsed && reader_left(&r) > 0);
    if (!is_parsed) loaded_schema_close(s);
    return is_parsed;
}

/* A document that is only a name gives the type of that name. */
static bool select_avro(struct loaded_schema *s, struct slice name, struct err *err)
{
    struct printer document = { 0 };
    printer_reset(&document, SIZE_MAX);
    print_string(&document, name);
    const struct avro_type *type = avro_schema_add(s->avro, printer_text(&document), err);
    printer_close(&document);
    if (type != NULL) s->avro_root = type;
    return type != NULL;
}

bool loaded_schema_select_unframed(struct loaded_schema *s, struct slice type, struct err *err)
{
    int32_t indexes[DECODE_DEPTH_MAX];
    char name[TYPE_NAME_SIZE];
    slice_to_text(type, name, sizeof name);
    s->is_unframed = true;
    if (s->protobuf != NULL)
        return protobuf_select(s->protobuf, name, PROTOBUF_DEFAULT_NONE, indexes, err) > 0;
    if (type.n == 0) return s->json == NULL || json_validator_use_files(s->json, err);
    err_set(err, "a JSON Schema has no types to choose from");
    return s->avro != NULL && select_avro(s, type, err);
}

/* ---- decoding ---- */

/* The indexes lead from the file to a nested message. A count of 0 stands for the first message. */
static bool decode_protobuf(const struct loaded_schema *s, struct slice payload,
                            struct printer *out, struct err *err)
{
    struct protobuf_shim *shim = s->protobuf;
    int32_t indexes[DECODE_DEPTH_MAX] = { 0 };
    struct reader r = reader_of(payload);
    int32_t n = s->is_unframed ? 0 : read_varint(&r);
    if (n < 0 || n > DECODE_DEPTH_MAX) reader_fail(&r, STATUS_MALFORMED);
    for (int32_t i = 0; i < n && reader_ok(&r); i++) indexes[i] = read_varint(&r);
    struct slice message = read_rest(&r);
    if (!reader_ok(&r)) {
        err_set(err, "the record's message indexes are malformed");
        return false;
    }
    bool is_decoded = s->is_unframed ? protobuf_shim_decode_selected(shim, message.at, message.n)
                                     : protobuf_shim_decode(shim, indexes, n > 0 ? (size_t)n : 1,
                                                            message.at, message.n);
    if (!is_decoded) {
        err_set(err, "%s", protobuf_shim_text(shim));
        return false;
    }
    print_raw(out, slice_of_text(protobuf_shim_text(shim)));
    return printer_check(out, err);
}

bool loaded_schema_decode(struct loaded_schema *s, struct slice payload, struct printer *out,
                          struct err *err)
{
    ASSERT(s->avro != NULL || s->protobuf != NULL);
    if (s->avro != NULL) {
        s->type_name = avro_datum_type_name(s->avro_root, payload);
        return s->is_unframed ? avro_datum_unframed_to_json(s->avro_root, payload, out, err)
                              : avro_datum_to_json(s->avro_root, payload, out, err);
    }
    bool is_decoded = decode_protobuf(s, payload, out, err);
    s->type_name = is_decoded ? protobuf_shim_type(s->protobuf) : NULL;
    return is_decoded;
}

/* ---- encoding ---- */

/* Selects the message, and prints the field with its indexes. */
static bool print_indexes(struct protobuf_shim *shim, struct slice type, struct printer *out,
                          struct err *err)
{
    int32_t indexes[DECODE_DEPTH_MAX];
    char name[TYPE_NAME_SIZE];
    struct printer field = { 0 };
    slice_to_text(type, name, sizeof name);
    size_t n = protobuf_select(shim, name, PROTOBUF_DEFAULT_FIRST, indexes, err);
    if (n == 0) return false;
    if (n == 1 && indexes[0] == 0) n = 0;
    printer_reset(&field, SIZE_MAX);
    print_varint(&field, (int64_t)n);
    for (size_t i = 0; i < n; i++) print_varint(&field, indexes[i]);
    print_field(out, printer_text(&field));
    printer_close(&field);
    return true;
}

static bool encode_value(struct loaded_schema *s, struct slice type, const struct json_node *value,
                         struct slice original, struct printer *out, struct err *err)
{
    struct slice payload = json_tree_source(value);
    if (s->protobuf == NULL || s->is_unframed)
        print_field(out, SLICE_NULL);
    else if (!print_indexes(s->protobuf, type, out, err))
        return false;
    if (s->avro != NULL)
        return s->is_unframed ? avro_encode(s->avro_root, value, original, out, err)
                              : avro_encode_framed(s->avro_root, type, value, original, out, err);
    if (s->json != NULL && !json_validator_check(s->json, value, err)) return false;
    if (s->protobuf != NULL) payload.at = protobuf_encode(s->protobuf, value, &payload.n, err);
    if (!slice_is_null(payload)) print_raw(out, payload);
    return !slice_is_null(payload);
}

static bool encode_request(struct loaded_schema *s, struct slice type_and_json,
                           struct slice original, struct printer *out, struct err *err)
{
    struct reader r = reader_of(type_and_json);
    struct slice type = read_bytes(&r, WIRE_CLASSIC);
    struct arena a;
    ASSERT(reader_ok(&r) && (s->avro != NULL || s->protobuf != NULL || s->json != NULL));
    arena_init(&a, ENCODE_TREE_BYTES_MAX);
    const struct json_node *value = json_tree_parse(read_rest(&r), &a, err);
    bool is_encoded = value != NULL && json_tree_check(value, err) &&
                      encode_value(s, type, value, original, out, err);
    arena_close(&a);
    if (out->is_full) err_set(err, "it would be larger than %d MiB", DECODE_TEXT_BYTES_MAX >> 20);
    return is_encoded && !out->is_full;
}

bool loaded_schema_encode(struct loaded_schema *s, struct slice type_and_json, struct printer *out,
                          struct err *err)
{
    return encode_request(s, type_and_json, SLICE_NULL, out, err);
}

bool loaded_schema_encode_edit(struct loaded_schema *s, struct slice request, struct printer *out,
                               struct err *err)
{
    struct reader r = reader_of(request);
    struct slice original = read_bytes(&r, WIRE_CLASSIC);
    return encode_request(s, read_rest(&r), original, out, err);
}

bool loaded_schema_has_choices(const struct loaded_schema *s)
{
    return s->avro != NULL && avro_schema_has_choices(s->avro);
}

void loaded_schema_close(struct loaded_schema *s)
{
    if (s->json != NULL) json_validator_free(s->json);
    if (s->avro != NULL) avro_schema_free(s->avro);
    if (s->protobuf != NULL) protobuf_shim_free(s->protobuf);
    *s = (struct loaded_schema){ 0 };
}
