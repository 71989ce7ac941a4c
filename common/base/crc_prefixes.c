/* A CRC is linear: crc(AB) = shift(crc(A), length of B) ^ crc(B), where the shift is a multiplication
 * by a power of x modulo the CRC's polynomial. Two prefixes therefore give the CRC of the blocks
 * between them, after any other bytes. */
#include "common/base/crc_prefixes.h"

#include <stdlib.h>

#include "common/base/assert.h"
#include "common/base/crc32c.h"

#define BLOCK_BYTES ((size_t)CRC_PREFIX_BLOCK_BYTES)
/* Here and below, the highest bit is the coefficient of x^0. */
#define POLYNOMIAL 0x82f63b78U

struct crc_prefixes {
    struct slice buffer;
    size_t blocks;   /* summed so far */
    uint32_t crcs[]; /* crcs[i] covers the first i blocks */
};

/* Entry i shifts by 2^i blocks. The first is x^8192, and each further one the square of the last. */
static const uint32_t shifts[] = {
    0xe4172b16, 0x0d65762a, 0x35d73a62, 0x28461564, 0xbf455269, 0xe2ea32dc, 0xfe7740e6, 0xf946610b,
    0x3c204f8f, 0x538586e3, 0x59726915, 0x734d5309, 0xbc1ac763, 0x7d0722cc, 0xd289cabe, 0xe94ca9bc,
    0x05b74f3f, 0xa51e1f42, 0x40000000, 0x20000000, 0x08000000, 0x00800000,
};

struct crc_prefixes *crc_prefixes_new(struct slice buffer)
{
    size_t blocks = buffer.n / BLOCK_BYTES;
    ASSERT(blocks >> (sizeof shifts / sizeof *shifts) == 0);
    struct crc_prefixes *p = malloc(sizeof *p + (blocks + 1) * sizeof *p->crcs);
    ASSERT(p != NULL);
    *p = (struct crc_prefixes){ .buffer = buffer };
    p->crcs[0] = 0;
    return p;
}

void crc_prefixes_free(struct crc_prefixes *p)
{
    free(p);
}

void crc_prefixes_extend(struct crc_prefixes *p, size_t filled_bytes)
{
    ASSERT(p->blocks * BLOCK_BYTES <= filled_bytes && filled_bytes <= p->buffer.n);
    for (size_t i = p->blocks; i < filled_bytes / BLOCK_BYTES; i++)
        p->crcs[i + 1] = crc32c(p->crcs[i], p->buffer.at + i * BLOCK_BYTES, BLOCK_BYTES);
    p->blocks = filled_bytes / BLOCK_BYTES;
}

/* It has no branches, because they would be unpredictable. */
static uint32_t multiply(uint32_t a, uint32_t b)
{
    uint32_t product = 0;
    for (int bit = 31; bit >= 0; bit--) {
        product ^= b & -(a >> bit & 1);
        b = b >> 1 ^ (POLYNOMIAL & -(b & 1));
    }
    return product;
}

static uint32_t shift(uint32_t crc, size_t blocks)
{
    for (const uint32_t *factor = shifts; blocks > 0; blocks /= 2, factor++)
        if (blocks % 2 == 1) crc = multiply(crc, *factor);
    return crc;
}

uint32_t crc_prefixes_sum(const struct crc_prefixes *p, uint32_t crc, struct slice range)
{
    if (p == NULL) return crc32c(crc, range.at, range.n);
    ASSERT(range.at >= p->buffer.at && range.at + range.n <= p->buffer.at + p->buffer.n);
    size_t begin = (size_t)(range.at - p->buffer.at), end = begin + range.n;
    size_t first_block = (begin + BLOCK_BYTES - 1) / BLOCK_BYTES;
    size_t end_block = end / BLOCK_BYTES < p->blocks ? end / BLOCK_BYTES : p->blocks;
    if (first_block >= end_block) return crc32c(crc, range.at, range.n);
    crc = crc32c(crc, range.at, first_block * BLOCK_BYTES - begin);
    crc = shift(crc ^ p->crcs[first_block], end_block - first_block) ^ p->crcs[end_block];
    return crc32c(crc, p->buffer.at + end_block * BLOCK_BYTES, end - end_block * BLOCK_BYTES);
}
