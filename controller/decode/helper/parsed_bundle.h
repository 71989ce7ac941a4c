/* A schema and its references, parsed for one describe or compare request. Pure. */
#ifndef FLOTILLA_DECODE_HELPER_PARSED_BUNDLE_H
#define FLOTILLA_DECODE_HELPER_PARSED_BUNDLE_H

#include "controller/decode/helper/avro_schema.h"
#include "controller/decode/helper/json_schema_compare.h"
#include "controller/decode/helper/protobuf_schema.h"
#include "controller/decode/schema_check.h"

/* Only the members of the bundle's language are set. */
struct parsed_bundle {
    struct avro_schema *avro;
    const struct avro_type *avro_root;
    struct protobuf_shim *protobuf;
    struct json_schema json;
};

/* Close `out` after a failure too. */
bool parsed_bundle_init(struct parsed_bundle *out, const struct schema_bundle *bundle,
                        struct err *err);
void parsed_bundle_close(struct parsed_bundle *p);

#endif
