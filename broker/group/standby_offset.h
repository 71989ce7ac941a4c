/* A switch undoes the commits of a drill on a standby before the coordinator has stored that. OffsetFetch
 * and the lag therefore read offsets through this function, which has no effects. */
#ifndef FLOTILLA_BROKER_GROUP_STANDBY_OFFSET_H
#define FLOTILLA_BROKER_GROUP_STANDBY_OFFSET_H

#include "broker/group/core/ledger.h"
#include "broker/metadata/cluster.h"

/* What a stored offset means now. */
struct ledger_offset standby_resolve(const struct cluster *c, struct slice id,
                                     struct ledger_offset o);

#endif
