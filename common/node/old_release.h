/* Stops a rolling upgrade that this release cannot serve.
 *
 * Below FEATURE_LEVEL_PREVIOUS, the controller leader raises the level by itself, after which older
 * programs cannot use the data. A controller of such a cluster therefore exits when it meets a running
 * node of an earlier release, usually in its directory check. A broker exits when an old leader rejects
 * its registration.
 *
 * Used only on the event loop. */
#ifndef FLOTILLA_NODE_OLD_RELEASE_H
#define FLOTILLA_NODE_OLD_RELEASE_H

#include "common/node/node.h"

/* Exits if the peer runs an earlier release, and this node knows that its cluster's level is too low.
 * `peer` names it in the message. */
void old_release_check_peer(const struct node *n, const char *peer, int32_t peer_level_max);
/* The same for every peer to which the mesh has a link. */
void old_release_check_links(struct node *n);
/* For a caller that has its own evidence. */
_Noreturn void old_release_exit(struct env *env, const struct identity *self, const char *peer);

#endif
