/* Cuts the batches of a ShareFetch response down to the records that the member has acquired. A
 * retry then does not carry its whole batch over the network again.
 *
 * The starter owns the operation, on the event loop. The work is done by a job. */
#ifndef FLOTILLA_BROKER_SHARE_SHARE_TRIM_H
#define FLOTILLA_BROKER_SHARE_SHARE_TRIM_H

#include "broker/share/share_delivery.h"
#include "broker/share/share_jobs.h"

struct share_trim {
    struct share_acquired *acquired;  /* must not be touched until the callback */
    struct account *account;          /* of the new batches */
    void (*cb)(struct share_trim *t); /* runs once, never from inside share_trim_start */
    /* private */
    struct buf **trimmed; /* for each batch; NULL if it stays */
    struct share_jobs *jobs;
    struct env_job job;
};

/* Whether less than half of some batch is acquired. */
bool share_trim_is_useful(const struct share_acquired *acquired);
void share_trim_start(struct share_jobs *jobs, struct share_trim *t);

#endif
