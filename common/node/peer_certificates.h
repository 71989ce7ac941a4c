/* The certificates with which other nodes have connected to this controller, and the data directory
 * that each was last used with. controller/api/replaced_certificates.h revokes those of replaced
 * machines.
 *
 * Owned by the node's witness, which stores them in the file `peers`. Used only on the event loop. */
#ifndef FLOTILLA_NODE_PEER_CERTIFICATES_H
#define FLOTILLA_NODE_PEER_CERTIFICATES_H

#include "common/base/array.h"
#include "common/net/secure.h"
#include "common/node/node.h"

struct hello_certificate_array;

struct peer_certificate {
    uint8_t fingerprint[SECURE_FINGERPRINT_BYTES];
    struct process_id process;
    struct uuid folder_id;
    bool was_member;    /* the metadata has listed that directory */
    bool has_successor; /* a controller has been added in its place */
};

struct peer_certificates {
    ARRAY_OF(struct peer_certificate) all; /* the oldest first, which is forgotten first */
    bool has_news;                         /* set by a change, and cleared by the controller */
};

/* Defined in witness.c. */
struct peer_certificates *peer_certificates_of(const struct node *n);

/* The peer's Hello was accepted. A connection without TLS is ignored. */
void peer_certificates_note(struct peer_certificates *p, const struct greeting *theirs,
                            const struct secure_peer *certified);
void peer_certificates_load(struct peer_certificates *p,
                            const struct hello_certificate_array *rows);
/* The rows borrow from `p`. They are left out if the arena is full. */
void peer_certificates_store(const struct peer_certificates *p, struct arena *arena,
                             struct hello_certificate_array *out);

#endif
