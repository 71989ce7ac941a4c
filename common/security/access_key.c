#include "common/security/access_key.h"

#include "common/security/scram.h"

#define ID_PREFIX "FK"

enum { DIGITS = 32, PREFIX_LENGTH = sizeof ID_PREFIX - 1 };

static const char id_digits[] = "ABCDEFGHIJKLMNOPQRSTUVWXYZ234567";
static const char secret_digits[] = "abcdefghijklmnopqrstuvwxyz234567";

static void derive_id(struct slice secret, char out[ACCESS_KEY_ID_LENGTH + 1])
{
    uint8_t hash[SCRAM_KEY_BYTES_MAX];
    scram_hmac(SCRAM_SHA_256, secret, slice_of_text("access key id"), hash);
    memcpy(out, ID_PREFIX, sizeof ID_PREFIX);
    for (size_t i = PREFIX_LENGTH; i < ACCESS_KEY_ID_LENGTH; i++)
        out[i] = id_digits[hash[i] % DIGITS];
    out[ACCESS_KEY_ID_LENGTH] = '\0';
}

void access_key_generate(const uint8_t random[ACCESS_KEY_SECRET_LENGTH], struct access_key *out)
{
    for (size_t i = 0; i < ACCESS_KEY_SECRET_LENGTH; i++)
        out->secret[i] = secret_digits[random[i] % DIGITS];
    out->secret[ACCESS_KEY_SECRET_LENGTH] = '\0';
    derive_id(slice_of_text(out->secret), out->id);
}

static bool consists_of(struct slice text, const char *digits)
{
    for (size_t i = 0; i < text.n; i++)
        if (memchr(digits, text.at[i], DIGITS) == NULL) return false;
    return true;
}

bool access_key_id_is_valid(struct slice id)
{
    return id.n == ACCESS_KEY_ID_LENGTH && memcmp(id.at, ID_PREFIX, PREFIX_LENGTH) == 0 &&
           consists_of(id, id_digits);
}

bool access_key_is_valid(struct slice id, struct slice secret)
{
    char derived[ACCESS_KEY_ID_LENGTH + 1];
    if (secret.n != ACCESS_KEY_SECRET_LENGTH || !consists_of(secret, secret_digits)) return false;
    derive_id(secret, derived);
    return slice_equal_text(id, derived);
}
