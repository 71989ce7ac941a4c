#include "common/base/base64.h"

#include <limits.h>
#include <openssl/evp.h>

#include "common/base/assert.h"

char *base64_encode(struct slice bytes, char *out)
{
    ASSERT(bytes.n <= INT_MAX / 2);
    EVP_EncodeBlock((uint8_t *)out, bytes.at, (int)bytes.n);
    return out;
}

/* OpenSSL takes whole groups of four characters. It skips white space around them, which the size of
 * its result shows, and reads an equals sign anywhere as zero. */
static bool decode_groups(const uint8_t *text, size_t n, uint8_t *out)
{
    return n == 0 || (n <= INT_MAX && memchr(text, '=', n) == NULL &&
                      EVP_DecodeBlock(out, text, (int)n) == (int)(n / 4 * 3));
}

struct slice base64_decode(struct slice text, uint8_t *out)
{
    for (int i = 0; i < 2 && slice_has_suffix(text, "="); i++) text.n--;
    size_t rest = text.n % 4, whole = text.n - rest, size = whole / 4 * 3;
    if (rest == 1 || !decode_groups(text.at, whole, out)) return SLICE_NULL;
    if (rest == 0) return slice_of(out, size);
    uint8_t last[4] = { 'A', 'A', 'A', 'A' }, bytes[3];
    memcpy(last, text.at + whole, rest);
    /* The unused bits are zero, so that bytes have only one spelling. */
    if (!decode_groups(last, sizeof last, bytes) || bytes[rest - 1] != 0) return SLICE_NULL;
    memcpy(out + size, bytes, rest - 1);
    return slice_of(out, size + rest - 1);
}

char *base64_encode_in(struct arena *a, struct slice bytes)
{
    char *out = arena_alloc(a, BASE64_SIZE(bytes.n));
    return out != NULL ? base64_encode(bytes, out) : NULL;
}

struct slice base64_decode_in(struct arena *a, struct slice text)
{
    uint8_t *out = arena_alloc(a, text.n * 3 / 4);
    return out != NULL ? base64_decode(text, out) : SLICE_NULL;
}

void base64_swap_alphabet(char *text)
{
    static const char from[] = "+/-_", to[] = "-_+/";
    while ((text = strpbrk(text, from)) != NULL) {
        *text = to[strchr(from, *text) - from];
        text++;
    }
}
