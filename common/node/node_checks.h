/* The three checks that a broker or controller must pass before it can send requests to this node.
 * They are made at its Hello, in this order, before anything about it is recorded:
 *
 * 1. Address: the program's check_address.
 * 2. Certificate: a node certificate from the cluster's CA. The TLS handshake has verified it.
 *    Until tls.cluster is `require`, a plaintext connection needs none.
 * 3. Id: the certificate names the same role and id as the Hello, and the program's may_greet knows
 *    that process as a member.
 *
 * A connection stays bound to that process, and is closed when a check no longer holds. */
#ifndef FLOTILLA_NODE_NODE_CHECKS_H
#define FLOTILLA_NODE_NODE_CHECKS_H

#include "common/node/node.h"

/* Returns NULL, or the reason to reject the Hello, which is valid until the next call. */
const char *node_check_hello(struct node *n, const struct greeting *theirs,
                             const struct caller *caller);

struct node_checks_opts {
    uint8_t authorization; /* as in struct security_status */
    /* As in struct secure; they are called with the node's owner. */
    bool (*is_revoked)(void *owner, const uint8_t fingerprint[SECURE_FINGERPRINT_BYTES]);
    bool (*is_node_address)(void *owner, const struct env_ip *ip);
};

/* For the program, at start-up and after each reload. It closes the connections that the new
 * settings forbid, and tells the other nodes. */
void node_checks_configure(struct node *n, const struct node_checks_opts *opts);
/* Brings identity.security up to date. */
void node_checks_refresh(struct node *n);
/* For node_open: registers the metrics. */
void node_checks_open(struct node *n);

/* Whether the caller's address and certificate fit that process. Nothing is counted. */
bool node_is_authentic(struct node *n, struct process_id process, const struct caller *caller);

#endif
