/* Reads a schema from local files, for records that have no schema id. The texts are not parsed
 * here, except to find the imports of a .proto file. Blocking. */
#ifndef FLOTILLA_DECODE_SCHEMA_FILE_H
#define FLOTILLA_DECODE_SCHEMA_FILE_H

#include "common/base/arena.h"
#include "common/base/err.h"
#include "controller/decode/format.h"

struct env;

/* Both lists end with NULL. */
struct schema_file_opts {
    struct env *env;
    /* The last is the schema, and its ending gives the format. The others define what it uses. */
    const char *const *paths;
    /* Imports are looked for in these, then along the schema's path, then in the working directory. */
    const char *const *directories;
    const char *type; /* the name of a message or of an Avro type; may be NULL */
};

struct schema_file {
    const char *path, *type;
    enum data_format format;
    struct slice files; /* as in a load request (helper_protocol.h) */
    /* An import that was not found, or NULL. That does no harm if it defines only options. */
    const char *missing_import;
};

/* The result lives in the arena, and borrows the strings of `opts`. */
bool schema_file_read(const struct schema_file_opts *opts, struct arena *a, struct schema_file *out,
                      struct err *err);

#endif
