/* Downloads the backup of the metadata for --restore-from-bucket, when no node runs. It writes nothing
 * to the bucket.
 *
 * Owned by struct restorer and used only on the event loop. */
#ifndef FLOTILLA_CONTROLLER_RECOVERY_BACKUP_DOWNLOAD_H
#define FLOTILLA_CONTROLLER_RECOVERY_BACKUP_DOWNLOAD_H

#include "common/config/remote.h"
#include "common/env/env.h"

struct backup_download;

/* `object` is NULL after a failure, which `why` describes. */
typedef void (*backup_download_cb)(void *owner, const char *key, struct buf *object,
                                   const char *why);

/* Takes the last backup of the history up to `backup_ms`, or with 0 the newest. `env` has an
 * object_store. The callback runs once, and never from inside this function. */
struct backup_download *backup_download_start(struct env *env, const struct config_remote *config,
                                              int64_t backup_ms, backup_download_cb cb,
                                              void *owner);
/* From the callback on: whether the store has answered that it has no such backup. */
bool backup_download_is_missing(const struct backup_download *d);
/* Call it after the callback. Accepts NULL. */
void backup_download_free(struct backup_download *d);

#endif
