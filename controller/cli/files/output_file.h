/* The files that commands write for the user. Such a file is replaced by a rename, so the rename must
 * happen where a symbolic link points: otherwise it replaces the link, and the target stays old. */
#ifndef FLOTILLA_CLI_OUTPUT_FILE_H
#define FLOTILLA_CLI_OUTPUT_FILE_H

#include "common/base/err.h"
#include "common/base/status.h"
#include "common/storage/durable.h"

/* The file that `path` names after its symbolic links, which need not exist yet. A temporary name
 * beside it fits into STORAGE_PATH_SIZE. INVALID: the name is empty or too long. IO: its directory
 * is missing, a link cannot be followed, or it is not a regular file. */
enum status output_file_resolve(const char *path, char target[STORAGE_PATH_SIZE], struct err *err);

/* Replaces that file, durably, with one that only its owner can read. */
enum status output_file_replace(struct env *env, const char *path, struct slice content,
                                struct err *err);

#endif
