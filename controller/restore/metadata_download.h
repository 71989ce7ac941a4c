/* Downloads, decrypts and verifies one backup of the metadata.
 *
 * Embedded in its owner and used only on the event loop. bucket_cancel of `request` stops it. */
#ifndef FLOTILLA_CONTROLLER_RESTORE_METADATA_DOWNLOAD_H
#define FLOTILLA_CONTROLLER_RESTORE_METADATA_DOWNLOAD_H

#include "common/remote/bucket.h"
#include "common/storage/backup_file.h"

struct metadata_download {
    /* The owner sets these and request.retry_ms. */
    struct env *env;
    struct bucket *bucket;
    const char *key_file; /* may be empty */
    void (*cb)(struct metadata_download *d, const struct bucket_result *result);
    struct bucket_request request;
    /* After OK, `body` points into `file` until the callback returns. Otherwise `why` is set. */
    char key[BUCKET_KEY_SIZE];
    struct buf *file;
    struct backup_body body;
    struct err why;
};

/* `created_ms` names a backup of the history, and 0 the newest. */
void metadata_download_start(struct metadata_download *d, int64_t created_ms);

#endif
