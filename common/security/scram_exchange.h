/* Both sides of a SCRAM exchange (RFC 5802):
 *
 * 1. The client sends its name and a nonce.
 * 2. The server extends the nonce and sends the user's salt and iteration count.
 * 3. The client proves that it knows the password, by signing all messages so far.
 * 4. The server proves that it knows the user's credential in the same way.
 *
 * The functions are pure; the caller supplies the randomness. A step that can fail returns NULL or
 * a static reason. The message to send is in `reply` until the next step. */
#ifndef FLOTILLA_SECURITY_SCRAM_EXCHANGE_H
#define FLOTILLA_SECURITY_SCRAM_EXCHANGE_H

#include "common/security/sasl_message.h"

enum { SCRAM_RANDOM_BYTES = 24 };

struct scram_exchange {
    struct slice reply;
    /* private */
    struct scram_credential credential; /* a client has it after step 3 */
    struct slice header, client_nonce, nonce;
    size_t signed_from, n;
    char messages[4 * SCRAM_MESSAGE_BYTES_MAX]; /* those of steps 1 to 3, separated by commas */
    char verifier[2 + BASE64_SIZE(SCRAM_KEY_BYTES_MAX)];
};

/* Step 2. */
void scram_server_challenge(struct scram_exchange *x, const struct scram_client_first *first,
                            const struct scram_credential *credential,
                            const uint8_t random[SCRAM_RANDOM_BYTES]);
/* Step 4. */
const char *scram_server_verify(struct scram_exchange *x, struct slice client_final);

/* Step 1. `user` must be a valid principal name. */
void scram_client_begin(struct scram_exchange *x, struct slice user,
                        const uint8_t random[SCRAM_RANDOM_BYTES]);
/* Step 3. It takes several milliseconds. */
const char *scram_client_prove(struct scram_exchange *x, enum scram_mechanism mechanism,
                               struct slice password, struct slice server_first);
/* Checks the message of step 4. */
const char *scram_client_verify(struct scram_exchange *x, struct slice server_final);

#endif
