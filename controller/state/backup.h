/* Turns the metadata database into a backup file, and such a file into a database again. Both block
 * for a few milliseconds per megabyte. */
#ifndef FLOTILLA_CONTROLLER_STATE_BACKUP_H
#define FLOTILLA_CONTROLLER_STATE_BACKUP_H

#include "common/storage/backup_file.h"
#include "controller/state/snapshot.h"

/* The file is made in `directory`, and removed there. OK, DISK_FULL, TOO_BIG. */
enum status backup_make(struct store *s, const char *directory, enum snapshot_secrets secrets,
                        struct buf **out);
/* Replaces the database at `path`. If *out is set, even after a failure, the caller closes it. */
enum status backup_load(struct env *env, const struct backup_body *body, const char *path,
                        struct store **out, struct err *err);
/* Removes a closed database. */
void backup_remove(struct env *env, const char *path);

#endif
