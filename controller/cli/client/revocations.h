/* The revoked certificates that the flotilla command knows, and rejects as those of a server.
 *
 * Controllers and brokers list them at the start of every conversation. The command also keeps them in
 * the file `revoked-certificates` beside the profiles, because the machine that has a revoked certificate
 * would not list it. Without a writable home directory, the list lasts for one command.
 *
 * The list belongs to the command's TLS in env->secure. Without that, these functions do nothing. */
#ifndef FLOTILLA_CLI_REVOCATIONS_H
#define FLOTILLA_CLI_REVOCATIONS_H

#include "common/base/uuid.h"
#include "common/net/secure.h"
#include "controller/cli/client/cli.h"

struct revocation_list {
    struct uuid cluster_id;
    struct slice fingerprints; /* concatenated; null from an older node */
    bool is_current;           /* the node is in touch with the controllers' leader */
};

/* After tls_open, and before tls_close. */
void revocations_open(struct cli *cli);
void revocations_close(struct env *env);
bool revocations_are_checked(const struct env *env);

/* A current list replaces that of its cluster. Any other only adds to it. */
void revocations_learn(struct env *env, struct revocation_list from);
/* This command has revoked the certificate. */
void revocations_add(struct env *env, const uint8_t fingerprint[SECURE_FINGERPRINT_BYTES]);
/* This command takes the revocation back, so it must reach a controller that has the certificate. */
void revocations_lift(struct env *env, const uint8_t fingerprint[SECURE_FINGERPRINT_BYTES]);

#endif
