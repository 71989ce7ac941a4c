#include "common/security/utf8.h"

size_t utf8_printable_bytes(struct slice text)
{
    /* The first code point of each length; for two bytes, the first after the C1 controls. */
    static const uint32_t smallest[] = { [2] = 0xa0, [3] = 0x800, [4] = 0x10000 };
    uint8_t first = text.at[0];
    if (first < 0x80) return first >= ' ' && first <= '~' ? 1 : 0;
    if (first < 0xc0 || first >= 0xf8) return 0;
    size_t n = 2 + (size_t)(first >= 0xe0) + (size_t)(first >= 0xf0);
    if (text.n < n) return 0;
    uint32_t code = first & (0x7fU >> n);
    for (size_t i = 1; i < n; i++) {
        if ((text.at[i] & 0xc0) != 0x80) return 0;
        code = code << 6 | (text.at[i] & 0x3fU);
    }
    bool is_surrogate = code >= 0xd800 && code <= 0xdfff;
    return code >= smallest[n] && code <= 0x10ffff && !is_surrogate ? n : 0;
}
