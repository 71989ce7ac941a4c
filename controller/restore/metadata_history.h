/* Keeps copies of the latest backups of the metadata in the bucket, and thins out the older ones.
 * Feature level 4. A request starts only inside metadata_history_step.
 *
 * Part of struct metadata_uploader and used only on the event loop. */
#ifndef FLOTILLA_CONTROLLER_RESTORE_METADATA_HISTORY_H
#define FLOTILLA_CONTROLLER_RESTORE_METADATA_HISTORY_H

#include "common/base/array.h"
#include "common/base/err.h"
#include "common/remote/bucket.h"

/* Hours and days count only if they have a backup, so a quiet time expires nothing. */
enum { HISTORY_KEPT_LATEST = 12, HISTORY_KEPT_HOURS = 24, HISTORY_KEPT_DAYS = 7 };

enum history_step { HISTORY_LIST, HISTORY_PUT, HISTORY_DELETE };

struct metadata_history {
    /* The owner sets these, and zeroes the rest. */
    struct env *env;
    struct bucket *bucket;
    uint64_t check_every_ms;
    void (*on_change)(struct metadata_history *h); /* a request has ended */

    /* The owner may read these. */
    bool is_copied;   /* the bucket has the newest copy */
    uint32_t kept;    /* copies in the bucket */
    struct err error; /* why it does not */

    /* private */
    struct buf *file;
    int64_t created_ms;
    enum history_step step;
    uint64_t due_ms;
    struct bucket_request request;
    char after[BUCKET_KEY_SIZE];
    bool is_listed;          /* the running listing has the newest copy */
    ARRAY_OF(int64_t) times; /* of the listed copies, and then of the expired ones */
};

void metadata_history_close(struct metadata_history *h);
/* Adding a copy now would cancel the work on the previous one. */
bool metadata_history_is_busy(const struct metadata_history *h);
void metadata_history_add(struct metadata_history *h, struct buf *take_file, int64_t created_ms);
void metadata_history_step(struct metadata_history *h);

/* Moves the expired ones of these ascending times to the front, and returns their number. */
size_t metadata_history_expire(int64_t *times_ms, size_t n);

#endif
