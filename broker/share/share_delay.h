/* The delay of a FIFO queue. A record gets its first delivery only once its append time plus the
 * queue's present delay has passed. The log is in the order of those times, so one offset separates the
 * due records from the delayed ones. Nothing of this is replicated.
 *
 * Owned by struct share_delivery and used only on the event loop. */
#ifndef FLOTILLA_BROKER_SHARE_SHARE_DELAY_H
#define FLOTILLA_BROKER_SHARE_SHARE_DELAY_H

#include <stdbool.h>
#include <stdint.h>

struct share_delivery;

/* Follows the queue's setting, the log and the clock. It never calls back from inside. */
void share_delay_update(struct share_delivery *d);
void share_delay_close(struct share_delivery *d);

/* The rest describes the latest update. */

/* 0 unless the group is that of a FIFO queue with a delay. */
int64_t share_delay_ms(const struct share_delivery *d);
/* No record from this offset on may get its first delivery. INT64_MAX without a delay. */
int64_t share_delay_offset(const struct share_delivery *d);
/* Whether that offset is about to be corrected, so that a response should wait. */
bool share_delay_is_searching(const struct share_delivery *d);

#endif
