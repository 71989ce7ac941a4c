/* What the leader of a target checks before it takes forwarded records. Used only on the event loop. */
#ifndef FLOTILLA_BROKER_FORWARDING_FORWARD_TARGET_H
#define FLOTILLA_BROKER_FORWARDING_FORWARD_TARGET_H

#include "broker/forwarding/forwarder.h"

/* Whether this broker's disk is too full even for the records that a low disk admits. */
bool forward_target_is_disk_nearly_full(const struct forwarder *f);

#endif
