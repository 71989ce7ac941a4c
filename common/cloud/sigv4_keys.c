#include "common/cloud/sigv4_keys.h"

#include <openssl/evp.h>
#include <stdlib.h>

#include "common/base/assert.h"
#include "common/base/java_hash.h"

enum { SLOTS = 256 }; /* Access keys that share a slot replace each other, which costs only time. */

struct key_inputs {
    char secret[AWS_KEY_SIZE], date[SIGV4_DATE_LENGTH], region[SIGV4_REGION_SIZE];
    char service[sizeof "sqs"];
};

struct slot {
    struct key_inputs inputs;
    EVP_MAC_CTX *hmac; /* has the signing key; NULL in an unused slot */
};

struct sigv4_keys {
    struct slot slots[SLOTS];
};

struct sigv4_keys *sigv4_keys_new(void)
{
    struct sigv4_keys *keys = calloc(1, sizeof *keys);
    ASSERT(keys != NULL);
    return keys;
}

void sigv4_keys_free(struct sigv4_keys *keys)
{
    for (size_t i = 0; i < SLOTS; i++) EVP_MAC_CTX_free(keys->slots[i].hmac);
    explicit_bzero(keys, sizeof *keys);
    free(keys);
}

bool sigv4_keys_verify(struct sigv4_keys *keys, const struct sigv4_claim *claim,
                       struct slice secret)
{
    ASSERT(claim->malformed == NULL);
    const struct sigv4_scope scope = { claim->time, claim->region, claim->service };
    /* An application that publishes and receives alternates between the two services. */
    size_t hash =
        java_hash(slice_of_text(claim->key_id)) + java_hash(slice_of_text(claim->service));
    struct slot *slot = &keys->slots[hash % SLOTS];
    struct key_inputs inputs = { 0 };
    if (!slice_to_text(secret, inputs.secret, sizeof inputs.secret)) return false;
    memcpy(inputs.date, claim->time, sizeof inputs.date);
    memcpy(inputs.region, claim->region, sizeof inputs.region);
    memcpy(inputs.service, claim->service, sizeof inputs.service);
    if (slot->hmac == NULL || memcmp(&slot->inputs, &inputs, sizeof inputs) != 0) {
        EVP_MAC_CTX_free(slot->hmac);
        *slot = (struct slot){ inputs, sigv4_signing_key_new(&scope, secret) };
    }
    explicit_bzero(&inputs, sizeof inputs);
    char expected[SIGV4_HASH_TEXT_SIZE];
    sigv4_sign_with(slot->hmac, &scope, claim->request_hash, expected);
    return CRYPTO_memcmp(expected, claim->signature, sizeof expected) == 0;
}
