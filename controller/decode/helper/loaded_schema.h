/* One parsed schema of any type, in the helper process. Pure. */
#ifndef FLOTILLA_DECODE_HELPER_LOADED_SCHEMA_H
#define FLOTILLA_DECODE_HELPER_LOADED_SCHEMA_H

#include "controller/decode/helper_protocol.h"
#include "controller/decode/printer.h"

/* All zeros is no schema. */
struct loaded_schema {
    const char *type_name; /* of the record that was decoded last; may be NULL */
    /* private */
    struct avro_schema *avro;
    const struct avro_type *avro_root;
    struct protobuf_shim *protobuf;
    struct json_validator *json;
    bool is_unframed;
};

/* The inputs and outputs are those of the requests of helper_protocol.h. */
bool loaded_schema_parse(struct loaded_schema *s, enum helper_request request, struct slice files,
                         struct err *err);
bool loaded_schema_decode(struct loaded_schema *s, struct slice payload, struct printer *out,
                          struct err *err);
bool loaded_schema_encode(struct loaded_schema *s, struct slice type_and_json, struct printer *out,
                          struct err *err);
bool loaded_schema_encode_edit(struct loaded_schema *s, struct slice request, struct printer *out,
                               struct err *err);
bool loaded_schema_has_choices(const struct loaded_schema *s);
bool loaded_schema_select_unframed(struct loaded_schema *s, struct slice type, struct err *err);
void loaded_schema_close(struct loaded_schema *s);

#endif
