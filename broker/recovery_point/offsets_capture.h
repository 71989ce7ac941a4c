/* Shows a table the offsets of one coordinator partition: the committed offsets of its consumer
 * groups at once, and the start offsets and finished offsets of its share groups from the partitions' leaders.
 *
 * Owned by its starter and used only on the event loop. */
#ifndef FLOTILLA_BROKER_RECOVERY_POINT_OFFSETS_CAPTURE_H
#define FLOTILLA_BROKER_RECOVERY_POINT_OFFSETS_CAPTURE_H

#include "broker/group/coordinator.h"
#include "broker/recovery_point/backup_table.h"

struct offsets_capture;

/* The callback runs once unless the capture is canceled, and never from inside this function. The
 * capture is freed afterwards. */
struct offsets_capture *offsets_capture_start(struct desk *d, struct backup_table *table,
                                              void (*cb)(void *arg), void *arg);
void offsets_capture_cancel(struct offsets_capture *take_c);

#endif
