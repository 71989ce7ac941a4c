#include "proto/key_partition.h"

#include "common/base/assert.h"

/* MurmurHash2, 32 bits, with the seed that Kafka's DefaultPartitioner uses. */
uint32_t murmur2(struct slice bytes)
{
    const uint32_t m = 0x5bd1e995, seed = 0x9747b28c;
    uint32_t h = seed ^ (uint32_t)bytes.n;
    size_t i = 0;
    for (; i + 4 <= bytes.n; i += 4) {
        uint32_t k = (uint32_t)bytes.at[i] | (uint32_t)bytes.at[i + 1] << 8 |
                     (uint32_t)bytes.at[i + 2] << 16 | (uint32_t)bytes.at[i + 3] << 24;
        k *= m;
        k ^= k >> 24;
        h = (h * m) ^ (k * m);
    }
    if (i < bytes.n) {
        for (size_t j = bytes.n; j-- > i;) h ^= (uint32_t)bytes.at[j] << (8 * (j - i));
        h *= m;
    }
    h ^= h >> 13;
    h *= m;
    return h ^ h >> 15;
}

int32_t partition_of_key(struct slice key, uint32_t partitions)
{
    ASSERT(partitions > 0);
    return (int32_t)((murmur2(key) & INT32_MAX) % partitions);
}
