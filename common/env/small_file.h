/* Reads a whole certificate, key, password or token file into memory. Blocking; any thread. */
#ifndef FLOTILLA_ENV_SMALL_FILE_H
#define FLOTILLA_ENV_SMALL_FILE_H

#include "common/env/env.h"

enum { SMALL_FILE_BYTES_MAX = 1 << 20 };

enum small_file_kind {
    SMALL_FILE_PUBLIC,
    SMALL_FILE_SECRET, /* refused if every user of the machine can read it */
};

struct small_file {
    char *text; /* followed by a NUL that size_bytes does not count */
    size_t size_bytes;
};

/* On failure, `err` names the file and the cause, and *out is empty. */
enum status small_file_read(struct env *env, const char *path, enum small_file_kind kind,
                            struct small_file *out, struct err *err);
/* Wipes and frees the text. An empty struct is allowed. */
void small_file_close(struct small_file *file);

#endif
