/* The common types that registries know by themselves, and so do not list as references. */
#ifndef FLOTILLA_DECODE_HELPER_PROTOBUF_BUILTINS_H
#define FLOTILLA_DECODE_HELPER_PROTOBUF_BUILTINS_H

#include <stddef.h>

/* The import path of the i-th file, or NULL behind the last. */
const char *protobuf_builtin_name(size_t i);
/* The text of the file with this import path, or NULL. */
const char *protobuf_builtin(const char *name);

#endif
