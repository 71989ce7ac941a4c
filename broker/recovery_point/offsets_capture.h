/* Takes a copy of the offsets of one coordinator partition: the committed offsets of its consumer
 * groups at once, and the start offsets of its share groups from the partitions' leaders.
 *
 * Owned by its starter and used only on the event loop. */
#ifndef FLOTILLA_BROKER_RECOVERY_POINT_OFFSETS_CAPTURE_H
#define FLOTILLA_BROKER_RECOVERY_POINT_OFFSETS_CAPTURE_H

#include "broker/group/coordinator.h"
#include "proto/gen/offsets_backup.h"

struct offsets_capture;

/* The callback runs once unless the capture is canceled, and never from inside this function. The
 * capture is freed afterwards. Returns NULL if a share group cannot be opened now. A start offset
 * that a leader has not reported is OFFSETS_BACKUP_UNKNOWN. */
struct offsets_capture *
offsets_capture_start(struct desk *d, void (*cb)(void *arg, const struct offsets_backup *result),
                      void *arg);
void offsets_capture_cancel(struct offsets_capture *take_c);

#endif
