/* Finds a staging topic that rejects its producers because a Deny binds the token's user who set its path.
 *
 * No record has to wait in such a topic, so its brokers report nothing. The Deny may be older than the stop,
 * because 0.7.0 did not store that user's groups. The controllers are upgraded first, so this finds such a
 * path before any broker stops it. */
#ifndef FLOTILLA_CONTROLLER_STATE_STOPPED_PATHS_H
#define FLOTILLA_CONTROLLER_STATE_STOPPED_PATHS_H

#include "common/security/acl.h"
#include "controller/state/store.h"

/* If the result is true, `why` names the topic and the Deny. */
bool stopped_paths_find(struct store *s, const struct acl_set *acls, struct err *why);

#endif
