#include "controller/decode/helper/loaded_schema.h"

#include "common/base/assert.h"
#include "controller/decode/helper/avro_datum.h"
#include "controller/decode/helper/protobuf_builtins.h"
#include "controller/decode/helper/protobuf_shim.h"
#include "controller/decode/limits.h"
#include "proto/wire.h"

static bool add_file(struct loaded_schema *s, struct slice name, struct slice text, struct err *err)
{
    char path[512] = "(schema)"; /* the schema itself has no name */
    if (name.n > 0) slice_to_text(name, path, sizeof path);
    if (s->avro != NULL) {
        s->avro_root = avro_schema_add(s->avro, text, err);
        if (s->avro_root != NULL) return true;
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

/* The indexes lead from the file to a nested message. A count of 0 stands for the first message. */
static bool decode_protobuf(struct protobuf_shim *shim, struct slice payload, struct printer *out,
                            struct err *err)
{
    int32_t indexes[DECODE_DEPTH_MAX] = { 0 };
    struct reader r = reader_of(payload);
    int32_t n = read_varint(&r);
    if (n < 0 || n > DECODE_DEPTH_MAX) reader_fail(&r, STATUS_MALFORMED);
    for (int32_t i = 0; i < n && reader_ok(&r); i++) indexes[i] = read_varint(&r);
    struct slice message = read_rest(&r);
    if (!reader_ok(&r)) {
        err_set(err, "the record's message indexes are malformed");
        return false;
    }
    if (!protobuf_shim_decode(shim, indexes, n > 0 ? (size_t)n : 1, message.at, message.n)) {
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
        return avro_datum_to_json(s->avro_root, payload, out, err);
    }
    bool is_decoded = decode_protobuf(s->protobuf, payload, out, err);
    s->type_name = is_decoded ? protobuf_shim_type(s->protobuf) : NULL;
    return is_decoded;
}

void loaded_schema_close(struct loaded_schema *s)
{
    if (s->avro != NULL) avro_schema_free(s->avro);
    if (s->protobuf != NULL) protobuf_shim_free(s->protobuf);
    *s = (struct loaded_schema){ 0 };
}
