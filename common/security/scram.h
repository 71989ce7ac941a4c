/* SCRAM credentials and the arithmetic of RFC 5802, on top of OpenSSL. The messages are in
 * scram_exchange.h.
 *
 * All functions are pure and may run on any thread. Those that take a password run PBKDF2 for
 * several milliseconds, so a server calls them only from a job. Like Kafka, we use passwords as
 * they are, without SASLprep. */
#ifndef FLOTILLA_SECURITY_SCRAM_H
#define FLOTILLA_SECURITY_SCRAM_H

#include "common/base/slice.h"

enum {
    SCRAM_ITERATIONS_MIN = 4096,
    SCRAM_ITERATIONS_DEFAULT = 8192,
    SCRAM_ITERATIONS_MAX = 16384,
    SCRAM_SALT_BYTES_DEFAULT = 32,
    SCRAM_SALT_BYTES_MAX = 128,
    SCRAM_KEY_BYTES_MAX = 64,
};

/* The numbers are those of Kafka's protocol. */
enum scram_mechanism { SCRAM_SHA_256 = 1, SCRAM_SHA_512 = 2 };

/* What a server stores for one user and mechanism (KIP-554). Unused bytes are zero. */
struct scram_credential {
    enum scram_mechanism mechanism;
    uint32_t iterations;
    size_t salt_bytes;
    uint8_t salt[SCRAM_SALT_BYTES_MAX];
    uint8_t stored_key[SCRAM_KEY_BYTES_MAX]; /* scram_key_bytes of each key count */
    uint8_t server_key[SCRAM_KEY_BYTES_MAX];
};

/* "SCRAM-SHA-256" */
const char *scram_mechanism_name(enum scram_mechanism mechanism);
/* The size of a salted password, key, proof or signature. */
size_t scram_key_bytes(enum scram_mechanism mechanism);

void scram_hmac(enum scram_mechanism mechanism, struct slice key, struct slice data,
                uint8_t out[SCRAM_KEY_BYTES_MAX]);
void scram_hash(enum scram_mechanism mechanism, struct slice data,
                uint8_t out[SCRAM_KEY_BYTES_MAX]);
/* SaltedPassword, which AlterUserScramCredentials carries. The caller wipes it after use. */
void scram_salt_password(enum scram_mechanism mechanism, struct slice password, struct slice salt,
                         uint32_t iterations, uint8_t out[SCRAM_KEY_BYTES_MAX]);
void scram_client_key(enum scram_mechanism mechanism, struct slice salted_password,
                      uint8_t out[SCRAM_KEY_BYTES_MAX]);

/* Sets only the mechanism and the keys, which is all that a client needs. */
void scram_credential_set_keys(struct scram_credential *out, enum scram_mechanism mechanism,
                               struct slice salted_password);
/* Derives the keys. Returns NULL, or a sentence that says which argument is unacceptable. */
const char *scram_credential_init(struct scram_credential *out, enum scram_mechanism mechanism,
                                  struct slice salt, int32_t iterations,
                                  struct slice salted_password);
/* Compares in constant time. */
bool scram_password_matches(const struct scram_credential *credential, struct slice password);

/* Compares secrets in constant time. */
bool secret_equal(const void *a, const void *b, size_t n);

#endif
