/* TLS for simulated processes, without cryptography. A handshake is one message in each direction
 * that states the sender's certificate, and the bytes after it travel unchanged. Connections are
 * checked only at their handshake.
 *
 * In a secure_profile, `ca` is the number of a CA in decimal, and `certificate` is a user's name.
 *
 * The test owns the struct, keeps it in place while the process lives, and may change `secure.mode`
 * and `certificate` at any time. */
#ifndef FLOTILLA_TESTS_SIM_CLUSTER_SIM_SECURE_H
#define FLOTILLA_TESTS_SIM_CLUSTER_SIM_SECURE_H

#include "common/net/secure.h"

struct sim_certificate {
    struct secure_peer identity; /* of kind ANONYMOUS for a client without a certificate */
    uint32_t ca;                 /* its issuer, and the only CA that its holder trusts */
};

struct sim_secure {
    struct secure secure; /* first */
    struct sim_certificate certificate;
    const char *tls_listener; /* the Kafka listener that uses TLS; may be NULL */
};

/* For each incarnation, before its program opens. Keeps the mode and the certificate. */
void sim_secure_install(struct sim_secure *s, struct env *env);

#endif
