#include "common/security/sha256.h"

#include <openssl/evp.h>

#include "common/base/assert.h"

void sha256_of(struct slice bytes, uint8_t out[SHA256_BYTES])
{
    int is_hashed = EVP_Digest(bytes.at, bytes.n, out, NULL, EVP_sha256(), NULL);
    ASSERT(is_hashed == 1);
}
