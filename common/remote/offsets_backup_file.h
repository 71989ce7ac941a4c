/* The object with the offsets of one partition of __consumer_offsets. Nothing here has effects. */
#ifndef FLOTILLA_COMMON_REMOTE_OFFSETS_BACKUP_FILE_H
#define FLOTILLA_COMMON_REMOTE_OFFSETS_BACKUP_FILE_H

#include "common/base/buf.h"
#include "proto/gen/offsets_backup.h"

enum { OFFSETS_BACKUP_BYTES_MAX = 512 << 20 };

struct buf *offsets_backup_file_encode(const struct offsets_backup *backup);
/* False if the file is corrupt. `out` points into the file and the arena. */
bool offsets_backup_file_decode(struct slice file, struct arena *arena, struct offsets_backup *out);

#endif
