/* Finds a staging topic that rejects its producers because a Deny binds the token's user who set its path, or
 * because its owner is locked out.
 *
 * No record has to wait in such a topic, so its brokers report nothing. The Deny may be older than the stop,
 * because 0.7.0 did not store that user's groups. The controllers are upgraded first, so this finds such a
 * path before any broker stops it. */
#ifndef FLOTILLA_CONTROLLER_STATE_STOPPED_PATHS_H
#define FLOTILLA_CONTROLLER_STATE_STOPPED_PATHS_H

#include "common/security/acl.h"
#include "controller/state/store.h"

struct path_rules {
    const struct acl_set *acls;
    bool (*is_locked_out)(void *arg, struct slice principal);
    void *arg;
};
/* If the result is true, `why` names the topic and the cause. */
bool stopped_paths_find(struct store *s, const struct path_rules *rules, struct err *why);

#endif
