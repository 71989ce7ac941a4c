#include "common/security/scram.h"

#include <limits.h>
#include <openssl/crypto.h>
#include <openssl/evp.h>
#include <openssl/hmac.h>

#include "common/base/assert.h"

static const EVP_MD *digest_of(enum scram_mechanism mechanism)
{
    return mechanism == SCRAM_SHA_256 ? EVP_sha256() : EVP_sha512();
}

const char *scram_mechanism_name(enum scram_mechanism mechanism)
{
    return mechanism == SCRAM_SHA_256 ? "SCRAM-SHA-256" : "SCRAM-SHA-512";
}

size_t scram_key_bytes(enum scram_mechanism mechanism)
{
    return mechanism == SCRAM_SHA_256 ? 32 : 64;
}

void scram_hmac(enum scram_mechanism mechanism, struct slice key, struct slice data,
                uint8_t out[SCRAM_KEY_BYTES_MAX])
{
    ASSERT(key.n > 0 && key.n <= INT_MAX);
    const uint8_t *mac = HMAC(digest_of(mechanism), key.at, (int)key.n, data.at, data.n, out, NULL);
    ASSERT(mac != NULL);
}

void scram_hash(enum scram_mechanism mechanism, struct slice data, uint8_t out[SCRAM_KEY_BYTES_MAX])
{
    int ok = EVP_Digest(data.at, data.n, out, NULL, digest_of(mechanism), NULL);
    ASSERT(ok == 1);
}

void scram_salt_password(enum scram_mechanism mechanism, struct slice password, struct slice salt,
                         uint32_t iterations, uint8_t out[SCRAM_KEY_BYTES_MAX])
{
    ASSERT(password.n <= INT_MAX && salt.n <= INT_MAX && iterations <= INT_MAX);
    int ok = PKCS5_PBKDF2_HMAC((const char *)password.at, (int)password.n, salt.at, (int)salt.n,
                               (int)iterations, digest_of(mechanism),
                               (int)scram_key_bytes(mechanism), out);
    ASSERT(ok == 1);
}

void scram_client_key(enum scram_mechanism mechanism, struct slice salted_password,
                      uint8_t out[SCRAM_KEY_BYTES_MAX])
{
    scram_hmac(mechanism, salted_password, slice_of_text("Client Key"), out);
}

static void derive_stored_key(enum scram_mechanism mechanism, struct slice salted_password,
                              uint8_t out[SCRAM_KEY_BYTES_MAX])
{
    uint8_t client_key[SCRAM_KEY_BYTES_MAX];
    scram_client_key(mechanism, salted_password, client_key);
    scram_hash(mechanism, slice_of(client_key, scram_key_bytes(mechanism)), out);
    explicit_bzero(client_key, sizeof client_key);
}

void scram_credential_set_keys(struct scram_credential *out, enum scram_mechanism mechanism,
                               struct slice salted_password)
{
    out->mechanism = mechanism;
    derive_stored_key(mechanism, salted_password, out->stored_key);
    scram_hmac(mechanism, salted_password, slice_of_text("Server Key"), out->server_key);
}

const char *scram_credential_init(struct scram_credential *out, enum scram_mechanism mechanism,
                                  struct slice salt, int32_t iterations,
                                  struct slice salted_password)
{
    memset(out, 0, sizeof *out);
    if (iterations < SCRAM_ITERATIONS_MIN) return "Too few iterations; the minimum is 4096.";
    if (iterations > SCRAM_ITERATIONS_MAX) return "Too many iterations; the maximum is 16384.";
    if (salt.n == 0 || salt.n > SCRAM_SALT_BYTES_MAX) return "The salt must have 1 to 128 bytes.";
    if (salted_password.n != scram_key_bytes(mechanism))
        return "The salted password does not have the size of the mechanism's hash.";
    out->iterations = (uint32_t)iterations;
    out->salt_bytes = salt.n;
    memcpy(out->salt, salt.at, salt.n);
    scram_credential_set_keys(out, mechanism, salted_password);
    return NULL;
}

bool scram_password_matches(const struct scram_credential *credential, struct slice password)
{
    enum scram_mechanism mechanism = credential->mechanism;
    size_t n = scram_key_bytes(mechanism);
    uint8_t salted[SCRAM_KEY_BYTES_MAX], stored_key[SCRAM_KEY_BYTES_MAX];
    scram_salt_password(mechanism, password, slice_of(credential->salt, credential->salt_bytes),
                        credential->iterations, salted);
    derive_stored_key(mechanism, slice_of(salted, n), stored_key);
    explicit_bzero(salted, sizeof salted);
    return secret_equal(stored_key, credential->stored_key, n);
}

bool secret_equal(const void *a, const void *b, size_t n)
{
    return CRYPTO_memcmp(a, b, n) == 0;
}
