#include "common/base/java_hash.h"

#include "common/base/utf8.h"

uint32_t java_next_character(struct slice text, size_t *at)
{
    uint32_t c;
    size_t n = utf8_decode(slice_after(text, *at), &c);
    *at += n > 0 ? n : 1;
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
