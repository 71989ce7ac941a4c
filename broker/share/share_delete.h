/* Finishes single records that an operator or a redrive has chosen, whichever state they are in.
 *
 * Used only on the event loop, at a partition's leader. */
#ifndef FLOTILLA_BROKER_SHARE_SHARE_DELETE_H
#define FLOTILLA_BROKER_SHARE_SHARE_DELETE_H

#include "broker/share/share_queue.h"

/* The window has no room for the rows up to this offset. */
int64_t share_delete_reach(const struct share_delivery *d);
/* The row of an offset below the reach; NULL if it is finished. The window first gets rows for all
 * offsets up to this one. */
struct share_record *share_delete_row(struct share_delivery *d, int64_t offset);
enum share_queue_progress share_delete(struct share_delivery *d, int64_t offset,
                                       enum queue_outcome *outcome);

#endif
