/* Writes JSON as a Protobuf message. It accepts Protobuf's JSON mapping, and all that
 * protobuf_json.hpp prints beyond it. The parser of libprotobuf 3.21 lacks extensions and groups.
 * This header is compiled as both C and C++. */
#ifndef FLOTILLA_DECODE_HELPER_PROTOBUF_ENCODE_H
#define FLOTILLA_DECODE_HELPER_PROTOBUF_ENCODE_H

#include "controller/decode/helper/protobuf_shim.h"
#include "controller/decode/json_node.h"

#ifdef __cplusplus
extern "C" {
#endif

/* What an empty name selects if the file has several messages. */
enum protobuf_default { PROTOBUF_DEFAULT_FIRST, PROTOBUF_DEFAULT_NONE };

/* Selects a message of the last file by its full name, or by the end of that name. Returns the
 * number of its message indexes, at most the shim's depth_max, or 0 if `err` says what is wrong. */
size_t protobuf_select(struct protobuf_shim *s, const char *name, enum protobuf_default otherwise,
                       int32_t *indexes, struct err *err);
/* Encodes the selected message. `value` must have passed json_tree_check. Returns bytes that are
 * valid until the next call, or NULL. */
const void *protobuf_encode(struct protobuf_shim *s, const struct json_node *value,
                            size_t *size_bytes, struct err *err);

#ifdef __cplusplus
}
#endif

#endif
