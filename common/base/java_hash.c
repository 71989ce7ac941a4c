#include "common/base/java_hash.h"

uint32_t java_next_character(struct slice text, size_t *at)
{
    static const uint32_t smallest[] = { 0, 0, 0x80, 0x800, 0x10000 };
    uint8_t first = text.at[(*at)++];
    size_t n = first < 0x80 ? 1 : first < 0xc2 ? 0 : first < 0xe0 ? 2 : first < 0xf0 ? 3 : 4;
    if (n == 1) return first;
    if (n == 0 || first > 0xf4 || text.n - *at < n - 1) return 0xfffd;
    uint32_t c = first & (0x7fu >> n);
    for (size_t i = 0; i < n - 1; i++) {
        if ((text.at[*at + i] & 0xc0) != 0x80) return 0xfffd;
        c = c << 6 | (text.at[*at + i] & 0x3fu);
    }
    if (c < smallest[n] || c > 0x10ffff || (c >= 0xd800 && c < 0xe000)) return 0xfffd;
    *at += n - 1;
    return c;
}

/* Java hashes UTF-16 code units. */
uint32_t java_hash(struct slice text)
{
    uint32_t hash = 0;
    for (size_t at = 0; at < text.n;) {
        uint32_t c = java_next_character(text, &at);
        if (c >= 0x10000) {
            hash = 31 * hash + (0xd800 + ((c - 0x10000) >> 10));
            c = 0xdc00 + ((c - 0x10000) & 0x3ff);
        }
        hash = 31 * hash + c;
    }
    return hash;
}

int32_t java_hash_partition(struct slice key, int32_t partitions)
{
    uint32_t hash = java_hash(key);
    uint32_t positive = hash <= INT32_MAX ? hash : 0 - hash;
    if (positive > INT32_MAX) positive = 0; /* INT32_MIN has no absolute value */
    return (int32_t)(positive % (uint32_t)partitions);
}
