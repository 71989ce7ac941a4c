/* Reads a copy of Kafka's metadata directory: the newest snapshot, then the log behind it. */
#ifndef FLOTILLA_CLI_KRAFT_DIRECTORY_H
#define FLOTILLA_CLI_KRAFT_DIRECTORY_H

#include "common/env/env.h"
#include "controller/cli/commands/security/kraft_log.h"

/* `path` holds the files, or is up to two levels above __cluster_metadata-0. An incomplete batch at the
 * end of the log is skipped, and its size is put into *torn_bytes. Any other damage is an error,
 * because it could bring back an old password. Blocking. */
bool kraft_directory_read(struct env *env, const char *path, struct kraft_log *log,
                          uint64_t *torn_bytes, struct err *err);

#endif
