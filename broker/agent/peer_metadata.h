/* Fetches the metadata from other brokers while this one lacks the controllers, if theirs has newer
 * users, ACLs, quotas or revocations. A broker that has missed the end of a credential thus learns of
 * it from any peer, and goes on serving.
 *
 * Owned by struct agent and used only on the event loop. */
#ifndef FLOTILLA_BROKER_AGENT_PEER_METADATA_H
#define FLOTILLA_BROKER_AGENT_PEER_METADATA_H

#include "common/rpc/call.h"

struct agent;

struct peer_metadata {
    struct env_timer timer;
    struct call call;
    int32_t asked; /* the broker of the latest call */
    bool is_calling, is_stopped;
};

/* The data directory has passed its check. */
void peer_metadata_start(struct agent *a);
/* A running call ends with the links, at the latest. */
void peer_metadata_stop(struct agent *a);

#endif
