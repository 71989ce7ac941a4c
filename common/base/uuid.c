#include "common/base/uuid.h"

#include <stdio.h>

#include "common/base/base64.h"
#include "common/base/hex.h"

void uuid_to_text(struct uuid u, char out[UUID_TEXT_SIZE])
{
    char padded[BASE64_SIZE(sizeof u.bytes)];
    base64_encode(slice_of(u.bytes, sizeof u.bytes), padded);
    slice_to_text(slice_of(padded, UUID_TEXT_SIZE - 1), out, UUID_TEXT_SIZE);
    base64_swap_alphabet(out);
}

bool uuid_from_text(const char *text, struct uuid *out)
{
    char standard[UUID_TEXT_SIZE];
    if (strlen(text) != UUID_TEXT_SIZE - 1) return false;
    memcpy(standard, text, sizeof standard);
    base64_swap_alphabet(standard);
    return base64_decode(slice_of_text(standard), out->bytes).n == sizeof out->bytes;
}

char *uuid_to_hex(const uint8_t bytes[16], char out[UUID_HEX_SIZE])
{
    char x[2 * sizeof(struct uuid) + 1];
    hex_encode(slice_of(bytes, sizeof(struct uuid)), x);
    snprintf(out, UUID_HEX_SIZE, "%.8s-%.4s-%.4s-%.4s-%.12s", x, x + 8, x + 12, x + 16, x + 20);
    return out;
}

bool uuid_from_hex(struct slice text, uint8_t out[16])
{
    static const size_t group_digits[] = { 8, 4, 4, 4, 12 };
    if (text.n == 2 * sizeof(struct uuid)) return hex_decode(text, out);
    if (text.n != UUID_HEX_SIZE - 1) return false;
    for (size_t i = 0; i < sizeof group_digits / sizeof *group_digits; i++) {
        if (i > 0 && !slice_take_prefix(&text, "-")) return false;
        if (!hex_decode(slice_take(&text, group_digits[i]), out)) return false;
        out += group_digits[i] / 2;
    }
    return true;
}
