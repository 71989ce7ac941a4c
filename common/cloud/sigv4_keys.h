/* Keeps the signing keys of recent SQS and SNS requests. Deriving one takes four HMACs, and it serves
 * all requests with the same secret, date, region and service.
 *
 * A key is found by all four of those, so it never needs to be invalidated. Owned by the gateway,
 * and used only on the event loop. */
#ifndef FLOTILLA_CLOUD_SIGV4_KEYS_H
#define FLOTILLA_CLOUD_SIGV4_KEYS_H

#include "common/cloud/sigv4_claim.h"

struct sigv4_keys;

struct sigv4_keys *sigv4_keys_new(void);
void sigv4_keys_free(struct sigv4_keys *keys);

/* Whether the claim was signed with this secret. */
bool sigv4_keys_verify(struct sigv4_keys *keys, const struct sigv4_claim *claim,
                       struct slice secret);

#endif
