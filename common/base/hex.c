#include "common/base/hex.h"

char *hex_encode(struct slice bytes, char *out)
{
    static const char digits[] = "0123456789abcdef";
    for (size_t i = 0; i < bytes.n; i++) {
        out[2 * i] = digits[bytes.at[i] >> 4];
        out[2 * i + 1] = digits[bytes.at[i] & 15];
    }
    out[2 * bytes.n] = '\0';
    return out;
}

bool hex_decode(struct slice text, uint8_t *out)
{
    for (size_t i = 0; i < text.n / 2; i++) {
        int byte = hex_byte(text.at + 2 * i);
        if (byte < 0) return false;
        out[i] = (uint8_t)byte;
    }
    return text.n % 2 == 0;
}

int hex_digit(uint8_t c)
{
    if (c >= '0' && c <= '9') return c - '0';
    c |= 0x20;
    return c >= 'a' && c <= 'f' ? c - 'a' + 10 : -1;
}

int hex_byte(const void *two_digits)
{
    const uint8_t *at = two_digits;
    int high = hex_digit(at[0]), low = high < 0 ? -1 : hex_digit(at[1]);
    return low < 0 ? -1 : high << 4 | low;
}
