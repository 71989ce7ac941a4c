/* What a node tells the controllers about its bucket, and the probe of `flotilla remote check`.
 * Used only on the event loop. */
#ifndef FLOTILLA_REMOTE_BUCKET_PROBE_H
#define FLOTILLA_REMOTE_BUCKET_PROBE_H

#include "common/remote/bucket.h"
#include "proto/gen/remote_common.h"

enum { BUCKET_PROBE_MS = 15000 }; /* a probe ends within this time */

/* `b` may be NULL. The texts are valid until the next event-loop iteration. */
struct remote_bucket_report bucket_report(const struct bucket *b);

struct bucket_probe_waiter {
    /* Runs once unless the waiter leaves. The steps are valid during the call. */
    void (*cb)(struct bucket_probe_waiter *w, struct remote_check_step_array steps);
    /* private */
    struct list node;
};

/* Writes, reads, lists and deletes the object `check/<name>`, and retries only the writes. One probe runs at
 * a time; later waiters share its result. */
void bucket_probe_join(struct bucket *b, const char *name, struct bucket_probe_waiter *w);
void bucket_probe_leave(struct bucket_probe_waiter *w);

#endif
