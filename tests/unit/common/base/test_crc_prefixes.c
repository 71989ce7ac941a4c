#include <stdlib.h>

#include "common/base/crc32c.h"
#include "common/base/crc_prefixes.h"
#include "common/base/limits.h"
#include "common/base/rng.h"
#include "tests/lib/c/test.h"

#define BLOCK ((size_t)CRC_PREFIX_BLOCK_BYTES)

static void assert_sum_is_crc(const struct crc_prefixes *p, uint32_t seed, struct slice range)
{
    assert_int_equal(crc_prefixes_sum(p, seed, range), crc32c(seed, range.at, range.n));
}

/* Every second position is at a block boundary or next to one. */
static size_t draw_position(struct rng *rng, size_t blocks)
{
    if (rng_below(rng, 2) == 0) return rng_below(rng, blocks * BLOCK + 1);
    return (1 + rng_below(rng, blocks - 1)) * BLOCK - 1 + rng_below(rng, 3);
}

TEST(sum_of_any_range_is_its_crc_however_much_was_extended)
{
    enum { BLOCKS = 40 };
    static uint8_t bytes[BLOCKS * BLOCK];
    struct rng rng = { 1 };
    for (size_t i = 0; i < sizeof bytes; i++) bytes[i] = (uint8_t)rng_next(&rng);
    struct crc_prefixes *p = crc_prefixes_new(slice_of(bytes, sizeof bytes));
    for (size_t filled = 0; filled <= sizeof bytes; filled += sizeof bytes / 64) {
        crc_prefixes_extend(p, filled);
        for (int i = 0; i < 200; i++) {
            size_t a = draw_position(&rng, BLOCKS), b = draw_position(&rng, BLOCKS);
            if (a <= b) assert_sum_is_crc(p, (uint32_t)rng_next(&rng), slice_of(bytes + a, b - a));
        }
    }
    assert_sum_is_crc(NULL, 7, slice_of(bytes, sizeof bytes));
    crc_prefixes_free(p);
}

TEST(sum_is_right_for_every_power_of_two_up_to_the_largest_frame)
{
    uint8_t *bytes = calloc(1, LIMIT_FRAME_BYTES);
    struct crc_prefixes *p = crc_prefixes_new(slice_of(bytes, LIMIT_FRAME_BYTES));
    crc_prefixes_extend(p, LIMIT_FRAME_BYTES);
    for (size_t n = BLOCK; n <= LIMIT_FRAME_BYTES; n *= 2)
        assert_sum_is_crc(p, 1, slice_of(bytes, n));
    crc_prefixes_free(p);
    free(bytes);
}

TEST(sum_reads_only_the_partial_blocks_at_both_ends)
{
    static uint8_t bytes[16 * BLOCK];
    struct slice range = slice_of(bytes + 5, sizeof bytes - 10);
    struct crc_prefixes *p = crc_prefixes_new(slice_of(bytes, sizeof bytes));
    uint32_t received = crc32c(0, range.at, range.n);
    crc_prefixes_extend(p, sizeof bytes);
    memset(bytes + BLOCK, 1, sizeof bytes - 2 * BLOCK);
    assert_int_equal(crc_prefixes_sum(p, 0, range), received);
    crc_prefixes_free(p);
}
