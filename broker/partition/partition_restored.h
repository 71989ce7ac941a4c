/* A mark by which a leader tells the controllers that it has done its part of a restore from the
 * bucket. It is kept only in memory. */
#ifndef FLOTILLA_BROKER_PARTITION_PARTITION_RESTORED_H
#define FLOTILLA_BROKER_PARTITION_PARTITION_RESTORED_H

#include "broker/partition/partition.h"

/* Only on a leader, after the restored state has committed. The next heartbeat reports it. */
void partition_mark_restored(struct partition *p);
/* Another restore has begun. */
void partition_unmark_restored(struct partition *p);
bool partition_is_restored(const struct partition *p);

#endif
