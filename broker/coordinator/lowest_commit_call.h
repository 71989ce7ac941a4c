/* The caller's side of LEADER_CALL_LOWEST_COMMIT, which asks one partition of __consumer_offsets how
 * far its consumer groups have read a partition. broker/group/lowest_commit.h serves it.
 *
 * Used only on the event loop. */
#ifndef FLOTILLA_BROKER_COORDINATOR_LOWEST_COMMIT_CALL_H
#define FLOTILLA_BROKER_COORDINATOR_LOWEST_COMMIT_CALL_H

#include "broker/coordinator/leader_channel.h"

/* The caller has set the call's partition, timeout and callback. Returns false, and starts nothing,
 * if this broker knows no such partition of __consumer_offsets. */
bool lowest_commit_call_start(struct leader_channel *ch, const struct cluster *cluster,
                              const struct partition_spec *read, struct leader_call *call);

#endif
