/* snapshot -- the whole state at one index: made durable in place (checkpoint), written to a file for
 * a controller that is far behind or new (export), taken over from such a file (import).
 *
 * An export runs in slices of a few milliseconds between loop turns; what is applied meanwhile is in
 * it, so its index is known at its end only. The file ends with a seal: applied index and content
 * hash, checked by the import before anything is replaced. */
#ifndef FLOTILLA_CONTROLLER_STATE_SNAPSHOT_H
#define FLOTILLA_CONTROLLER_STATE_SNAPSHOT_H

#include "controller/state/store.h"

/* After OK the file alone holds everything up to *index (the applied index); the log below may go.
 * DISK_FULL: nothing changed. Blocking: some milliseconds, one or two syncs. */
enum status snapshot_checkpoint(struct store *s, uint64_t *index);

struct snapshot_export {
    struct store *store;
    char path[320];
    /* Exactly once. OK: the file is complete and synced. DISK_FULL: it is removed. */
    void (*cb)(struct snapshot_export *x, enum status result);
    uint64_t index; /* filled */
    /* private */
    struct env_timer timer;
    void *run;
};
void snapshot_export_start(struct snapshot_export *x);
enum snapshot_secrets {
    SNAPSHOT_WITH_SECRETS,
    SNAPSHOT_WITHOUT_ACCESS_KEYS,
    SNAPSHOT_WITHOUT_SECRETS
};
/* As snapshot_export_start, in one blocking call, at the applied index. OK, DISK_FULL. */
enum status snapshot_export_now(struct store *s, const char *path, enum snapshot_secrets secrets);
/* The callback does not come any more; what was written is removed. */
void snapshot_export_cancel(struct snapshot_export *x);

/* Replaces the store's content by that of the file (which stays): copied beside it, verified
 * (quick_check, format, seal: index and hash), then renamed; a crash leaves the old or the new.
 * CORRUPT: err says what does not hold, the store is as before. DISK_FULL likewise. Blocking.
 * A file at an index at or below the applied one: OK, nothing to do. */
enum status snapshot_import(struct store *s, const char *path, uint64_t index, struct err *err);

#endif
