/* LEADER_CALL_LOWEST_COMMIT, with which queue retention or compaction asks a coordinator how far
 * its consumer groups have read. The call changes nothing.
 *
 * Used only on the event loop. */
#ifndef FLOTILLA_BROKER_GROUP_LOWEST_COMMIT_H
#define FLOTILLA_BROKER_GROUP_LOWEST_COMMIT_H

#include "broker/coordinator/leader_channel.h"

void lowest_commit_serve(void *coordinator, struct partition *p, struct slice body,
                         struct leader_caller caller);

#endif
