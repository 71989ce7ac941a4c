/* Parsers for the messages of PLAIN (RFC 4616), SCRAM (RFC 5802) and OAUTHBEARER (RFC 7628).
 *
 * They are pure. Each returns NULL, or a static phrase that says what is wrong and quotes nothing
 * from the input. The slices of a result point into the input. */
#ifndef FLOTILLA_SECURITY_SASL_MESSAGE_H
#define FLOTILLA_SECURITY_SASL_MESSAGE_H

#include "common/base/base64.h"
#include "common/security/principal.h"
#include "common/security/scram.h"

enum {
    SASL_PASSWORD_BYTES_MAX = 1024,
    SCRAM_MESSAGE_BYTES_MAX = 2048,
    SCRAM_NONCE_BYTES_MAX = 256, /* of the client's part */
    /* What our client accepts of other servers. Google's password is a whole key file, and Redpanda's
     * salts have 130 bytes. The iterations take about a second. */
    SASL_CLIENT_PASSWORD_BYTES_MAX = 16 << 10,
    SCRAM_CLIENT_SALT_BYTES_MAX = SCRAM_MESSAGE_BYTES_MAX / 4 * 3,
    SCRAM_CLIENT_ITERATIONS_MAX = 1000000,
};

struct plain_message {
    struct slice user, password;
};

const char *plain_message_parse(struct slice bytes, struct plain_message *out);

struct oauthbearer_message {
    struct principal authorization_id; /* anonymous if the client named none */
    struct slice token;
};

const char *oauthbearer_message_parse(struct slice bytes, struct oauthbearer_message *out);

struct scram_client_first {
    struct slice header; /* "n,," */
    struct slice bare;   /* the rest */
    struct principal user;
    struct slice nonce;
};

const char *scram_client_first_parse(struct slice bytes, struct scram_client_first *out);

struct scram_server_first {
    struct slice nonce;
    size_t salt_bytes;
    uint8_t salt[SCRAM_CLIENT_SALT_BYTES_MAX];
    uint32_t iterations;
};

const char *scram_server_first_parse(struct slice bytes, struct scram_server_first *out);

struct scram_client_final {
    struct slice without_proof;
    struct slice channel_binding; /* still in base64 */
    struct slice nonce;
    size_t proof_bytes;
    uint8_t proof[SCRAM_KEY_BYTES_MAX];
};

const char *scram_client_final_parse(struct slice bytes, struct scram_client_final *out);

#endif
