/* LEADER_CALL_SHARE_FINAL, with which a partition's leader asks a share group's coordinator whether
 * the group's progress is final. The coordinator replies once it has no drill to undo and no change
 * pending for that partition. The call changes nothing.
 *
 * Used only on the event loop. */
#ifndef FLOTILLA_BROKER_HANDLERS_SHARE_FINAL_H
#define FLOTILLA_BROKER_HANDLERS_SHARE_FINAL_H

#include "broker/coordinator/leader_channel.h"

void share_final_serve(void *broker, struct partition *p, struct slice body,
                       struct leader_caller caller);

#endif
