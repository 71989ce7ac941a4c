/* Reads a file that a person wrote: a configuration, certificate, key, password, token or profile.
 * Blocking; any thread.
 *
 * However the file was saved, the caller gets UTF-8 with line feeds and without byte order marks.
 * A file with a NUL byte is no text. The path may name a pipe; reading it again gives the same
 * content. */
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
/* The same, but a binary file, such as a keystore or a raw key, is returned unchanged. */
enum status small_file_read_any(struct env *env, const char *path, enum small_file_kind kind,
                                struct small_file *out, struct err *err);
/* As small_file_read, for bytes that were read already. `name` says in errors where they came from. */
enum status small_file_decode(struct slice bytes, const char *name, struct small_file *out,
                              struct err *err);
/* Wipes and frees the text. An empty struct is allowed. */
void small_file_close(struct small_file *file);

#endif
