/* Lists the older backups of the metadata. A store that locks its objects keeps them all, so the list
 * can have many pages.
 *
 * Embedded in its owner and used only on the event loop. All zeros is idle. */
#ifndef FLOTILLA_CONTROLLER_RESTORE_HISTORY_LISTING_H
#define FLOTILLA_CONTROLLER_RESTORE_HISTORY_LISTING_H

#include "common/base/array.h"
#include "common/base/err.h"
#include "common/remote/bucket.h"

struct history_listing {
    ARRAY_OF(int64_t) times_ms; /* oldest first */
    struct err error;           /* empty unless the list is incomplete */
    /* private */
    struct bucket_request request;
    void (*cb)(struct history_listing *l);
};

/* The callback runs once unless the listing is closed first, and never from inside this function. */
void history_listing_start(struct history_listing *l, struct bucket *bucket,
                           void (*cb)(struct history_listing *l));
void history_listing_close(struct history_listing *l);
/* The time of the last backup up to `until_ms`, or 0 with an error. */
int64_t history_listing_choose(const struct history_listing *l, int64_t until_ms, struct err *err);

#endif
