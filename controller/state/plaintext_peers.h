/* Raft carries commands and snapshots to the other controllers as they are. These functions tell
 * whether a secret in them would leave this machine unencrypted. */
#ifndef FLOTILLA_CONTROLLER_STATE_PLAINTEXT_PEERS_H
#define FLOTILLA_CONTROLLER_STATE_PLAINTEXT_PEERS_H

#include "controller/state/query.h"

bool plaintext_peers_would_include(const struct env *env, const char *host);
bool plaintext_peers_exist(const struct env *env, struct store *s, int32_t own_node_id,
                           struct arena *arena);

#endif
