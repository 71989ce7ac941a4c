/* durable -- file operations with the rule of this folder built in: a failed write or sync, no room
 * excepted, ends the process (env_fatal), for nobody knows then what the disk holds. No room is an
 * answer: STATUS_DISK_FULL.
 * thread  any; blocking */
#ifndef FLOTILLA_STORAGE_DURABLE_H
#define FLOTILLA_STORAGE_DURABLE_H

#include "common/env/env.h"

enum { STORAGE_PATH_SIZE = 512 };

/* Ends the process because `operation` on `path` has failed. */
_Noreturn void durable_fatal(struct env *env, enum status why, const char *operation,
                             const char *path);

/* OK, DISK_FULL (content from position on unknown). `path` is for the last words only. */
enum status durable_write(struct env *env, struct env_file *file, const char *path, const void *at,
                          size_t n, uint64_t position);
/* OK; DISK_FULL: a copy-on-write file system needs space to shorten a file, which is unchanged then. */
enum status durable_truncate(struct env *env, struct env_file *file, const char *path,
                             uint64_t size);
void durable_sync(struct env *env, struct env_file *file, const char *path);
void durable_sync_folder(struct env *env, const char *path);
/* Fine if it is not there. Durable after durable_sync_folder. */
void durable_unlink(struct env *env, const char *path);
/* The same for a leftover that is in the way of a new file. OK, DISK_FULL, DENIED. */
enum status durable_clear(struct env *env, const char *path);
/* OK, DISK_FULL (a folder may have to grow): then it is as it was. */
enum status durable_rename(struct env *env, const char *from, const char *to);

/* The file under `path` is this, whole and durable, or what it was: temporary file, sync, rename,
 * folder sync. OK, DISK_FULL, DENIED. */
enum status durable_replace(struct env *env, const char *path, struct slice content);
/* The same for a file that will be overwritten in place afterwards (ENV_OPEN_IN_PLACE). */
enum status durable_replace_in_place(struct env *env, const char *path, struct slice content);
/* The same for a file that only its owner may read (ENV_OPEN_PRIVATE). */
enum status durable_replace_private(struct env *env, const char *path, struct slice content);
/* All of a file. OK, NOT_FOUND, TOO_BIG, IO, DENIED. */
enum status durable_read(struct env *env, const char *path, size_t bytes_max, struct buf **out);

/* Of a small file that is there twice, why it could not be read: whether the other one may do. */
static inline bool durable_may_take_twin(enum status why)
{
    return why == STATUS_CORRUPT || why == STATUS_IO || why == STATUS_NOT_FOUND;
}

/* A body under a head that seals it with magic, format, length and CRC, for files that are replaced
 * whole. The body is the reader's and writer's of proto. */
struct buf *durable_seal(uint32_t magic, uint32_t format, struct slice body);
/* CORRUPT, UNSUPPORTED_VERSION. */
enum status durable_unseal(uint32_t magic, uint32_t format, struct slice file, struct slice *body);

/* "<folder>/<name>"; the folder part of a path. ASSERT that it fits. */
void path_join(char out[STORAGE_PATH_SIZE], const char *folder, const char *name);
void path_append(char out[STORAGE_PATH_SIZE], const char *path, const char *suffix);
void path_copy(char out[STORAGE_PATH_SIZE], const char *path);
void path_parent(char out[STORAGE_PATH_SIZE], const char *path);

#endif
