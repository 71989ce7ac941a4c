/* Turns the metadata database into a backup file, and such a file into a database again. Both block
 * for a few milliseconds per megabyte. */
#ifndef FLOTILLA_CONTROLLER_STATE_BACKUP_H
#define FLOTILLA_CONTROLLER_STATE_BACKUP_H

#include "common/storage/backup_file.h"
#include "controller/state/snapshot.h"

/* The file is made in `directory`, and removed there. OK, DISK_FULL, TOO_BIG. */
enum status backup_make(struct store *s, const char *directory, enum snapshot_secrets secrets,
                        struct buf **out);
/* The same with the path of that file. */
enum status backup_make_at(struct store *s, const char *path, enum snapshot_secrets secrets,
                           struct buf **out);
/* Replaces the database at `path`. If *out is set, even after a failure, the caller closes it. */
enum status backup_load(struct env *env, const struct backup_body *body, const char *path,
                        struct store **out, struct err *err);
/* The same for a store that has no connection yet. Any thread. */
enum status backup_load_into(struct store *store, const struct backup_body *body, struct err *err);
/* About the size that a backup would have now. */
uint64_t backup_size_bytes(struct store *s);
/* Removes a closed database. */
void backup_remove(struct env *env, const char *path);

#endif
