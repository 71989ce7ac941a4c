/* Downloads the older backups of the metadata one at a time, and finds out which of them a restore could
 * open. A backup with an earlier key cannot be told from a corrupt one.
 *
 * Embedded in its owner, which polls it, and used only on the event loop. All zeros is idle. */
#ifndef FLOTILLA_CONTROLLER_RESTORE_HISTORY_CHECK_H
#define FLOTILLA_CONTROLLER_RESTORE_HISTORY_CHECK_H

#include "controller/restore/history_listing.h"
#include "controller/restore/metadata_download.h"

/* The newest so many are read. The uploader keeps fewer, unless the store refuses to delete them. */
enum { HISTORY_CHECKED_MAX = 64 };

struct history_check {
    bool is_running;
    int64_t intact_ms[HISTORY_CHECKED_MAX]; /* newest first */
    uint32_t intact_n, unusable_n;
    struct err warning; /* empty if all can be used */
    /* private */
    struct history_listing listing;
    struct metadata_download download;
};

/* Replaces an earlier check. `key_file` may be empty, and must outlive the check. */
void history_check_start(struct history_check *c, struct env *env, struct bucket *bucket,
                         const char *key_file);
void history_check_close(struct history_check *c);

#endif
