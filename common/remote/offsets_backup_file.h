/* The object with the offsets of one partition of __consumer_offsets. Nothing here has effects. */
#ifndef FLOTILLA_COMMON_REMOTE_OFFSETS_BACKUP_FILE_H
#define FLOTILLA_COMMON_REMOTE_OFFSETS_BACKUP_FILE_H

#include "common/base/buf.h"
#include "proto/gen/offsets_backup.h"

enum { OFFSETS_BACKUP_BYTES_MAX = 512 << 20 };

struct buf *offsets_backup_file_encode(const struct offsets_backup *backup);
/* False if the file is corrupt. `out` points into the file and the arena. */
bool offsets_backup_file_decode(struct slice file, struct arena *arena, struct offsets_backup *out);

/* Orders the groups and their offsets, so that equal backups have equal bytes. */
void offsets_backup_sort(struct offsets_backup *backup);
/* Lowers each offset of `backup` to the one that the sorted `limits` has for that group and partition,
 * or to 0 if it has none. With `as_of_ms` set, `latest_offset` keeps the former value. Returns whether
 * any offset was lowered. */
bool offsets_backup_hold_back(struct offsets_backup *backup, const struct offsets_backup *limits);

/* Stands for an offset that could not be read. offsets_backup_hold_back always lowers it. */
#define OFFSETS_BACKUP_UNKNOWN INT64_MAX

#endif
