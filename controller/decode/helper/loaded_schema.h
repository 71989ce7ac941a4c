/* One parsed schema of either type, in the helper process. Pure. */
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
};

/* `files` and `payload` are as in the requests of helper_protocol.h. */
bool loaded_schema_parse(struct loaded_schema *s, enum helper_request request, struct slice files,
                         struct err *err);
bool loaded_schema_decode(struct loaded_schema *s, struct slice payload, struct printer *out,
                          struct err *err);
void loaded_schema_close(struct loaded_schema *s);

#endif
