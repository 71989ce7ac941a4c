/* A simulated identity service, with container credentials and an OAuth token endpoint. It checks that
 * no node starts a bucket request with expired credentials, or logs a secret.
 *
 * The test owns it, and sets flotilla_opts.identity. The nodes then run the product's own renewal. */
#ifndef FLOTILLA_TESTS_SIM_CLUSTER_SIM_IDENTITY_H
#define FLOTILLA_TESTS_SIM_CLUSTER_SIM_IDENTITY_H

#include "tests/sim/env/env_sim.h"

#define SIM_IDENTITY_URL "https://identity.test/token"
#define SIM_IDENTITY_SECRET "classified" /* every secret and token begins with this */

enum sim_identity_fault {
    SIM_IDENTITY_NO_FAULT,
    SIM_IDENTITY_FAIL,   /* HTTP 503 */
    SIM_IDENTITY_REJECT, /* HTTP 403, with a message that repeats the client's secret */
    SIM_IDENTITY_HANG,
    SIM_IDENTITY_GARBAGE, /* HTTP 200 with half a credential */
    SIM_IDENTITY_FAULTS
};

/* A test may change it at any time. */
struct sim_identity {
    unsigned lifetime_s;
    enum sim_identity_fault fault;
    uint64_t requests, responses;
    uint64_t late_renewals; /* requests of a node whose bucket credentials had already expired */
};

struct sim_identity_node;

/* Sets env->cloud, and wraps env->object_store if there is one. */
struct sim_identity_node *sim_identity_attach(struct sim_identity *service,
                                              struct sim_process *process);
/* Accepts NULL. */
void sim_identity_detach(struct sim_identity_node *node);
/* When the OAuth token in this SASL message expires, in the world's time; 0 if it has none. */
uint64_t sim_identity_token_expiry_ms(struct slice message);

#endif
