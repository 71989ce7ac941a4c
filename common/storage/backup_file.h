/* The file that flotilla cluster backup writes and flotilla-controller --restore reads. */
#ifndef FLOTILLA_STORAGE_BACKUP_FILE_H
#define FLOTILLA_STORAGE_BACKUP_FILE_H

#include "common/base/buf.h"
#include "common/base/err.h"
#include "proto/gen/backup_file.h"

struct buf *backup_file_encode(const struct backup_body *body);
/* Verifies the checksum. `out` points into `file`. CORRUPT, UNSUPPORTED_VERSION. */
enum status backup_file_decode(struct slice file, struct backup_body *out, struct err *err);
/* Whether the file begins as a backup does. It may still be truncated or corrupt. */
bool backup_file_has_magic(struct slice file);

#endif
