/* The parts of libprotobuf that the helper needs, for C. */
#ifndef FLOTILLA_DECODE_HELPER_PROTOBUF_SHIM_H
#define FLOTILLA_DECODE_HELPER_PROTOBUF_SHIM_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#ifdef __cplusplus
extern "C" {
#endif

struct protobuf_shim;

/* Makes the process exit with this status when libprotobuf cannot allocate. */
void protobuf_shim_exit_without_memory(int status);

/* `builtin` returns the text of a file that may be imported without having been added, or NULL.
 * libprotobuf's own files, google/protobuf/..., are always there. */
struct protobuf_shim *protobuf_shim_new(const char *(*builtin)(const char *name), int depth_max);
void protobuf_shim_free(struct protobuf_shim *s);

/* Adds a .proto file, or a FileDescriptorProto in base64, after the files that it imports. */
bool protobuf_shim_add(struct protobuf_shim *s, const char *name, const void *text, size_t n);
/* Decodes the message of the last file that the indexes lead to, into proto3's JSON mapping. */
bool protobuf_shim_decode(struct protobuf_shim *s, const int32_t *indexes, size_t indexes_n,
                          const void *payload, size_t n);
/* The same for the message that protobuf_select has chosen. */
bool protobuf_shim_decode_selected(struct protobuf_shim *s, const void *payload, size_t n);
/* The full name of that message, after a call that succeeded. */
const char *protobuf_shim_type(const struct protobuf_shim *s);
/* The JSON of the last call, or the reason why it failed. Valid until the next call. */
const char *protobuf_shim_text(const struct protobuf_shim *s);

#ifdef __cplusplus
}
#endif

#endif
