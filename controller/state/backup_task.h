/* Makes or loads a backup on a worker thread. Checking, hashing and rewriting a large database take
 * longer than an election timeout.
 *
 * A task belongs to the controller's store, which runs one of each kind at a time. It frees itself.
 * These functions and the callbacks run on the event loop. */
#ifndef FLOTILLA_CONTROLLER_STATE_BACKUP_TASK_H
#define FLOTILLA_CONTROLLER_STATE_BACKUP_TASK_H

#include "controller/state/backup.h"

/* Up to this size of the database, the functions of backup.h are quick enough for the event loop. */
#define BACKUP_INLINE_BYTES_MAX MIB(4)

enum backup_task_kind { BACKUP_FOR_BUCKET, BACKUP_FOR_CLIENT, BACKUP_LOADING };

bool backup_task_is_running(const struct store *s, enum backup_task_kind kind);

/* As backup_make, of the store as it is now. The file is borrowed. */
typedef void backup_made_cb(void *arg, enum status result, struct buf *file);
void backup_task_make(struct store *s, enum backup_task_kind kind, const char *directory,
                      enum snapshot_secrets secrets, backup_made_cb *cb, void *arg);

/* As backup_load. `body` points into `file`. */
typedef void backup_loaded_cb(void *arg, enum status result, struct store *take_backup,
                              const struct err *err);
void backup_task_load(struct store *s, struct buf *file, const struct backup_body *body,
                      const char *path, backup_loaded_cb *cb, void *arg);

/* The tasks that were started with `arg` run on, but do not call back. */
void backup_tasks_abandon(struct store *s, const void *arg);
/* Calls back once at the end of each running task, and returns their number. */
int backup_tasks_await(struct store *s, void (*on_ended)(void *arg), void *arg);
/* The version of the last change that the bucket should get at once; 0 if there was none since the start. */
uint64_t backup_task_urgent_version(const struct store *s);

#endif
