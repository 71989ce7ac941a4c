#include "common/base/offset_set.h"
#include "tests/lib/c/test.h"

enum { BITS = 9 };

static struct offset_set set_of(unsigned bits)
{
    struct offset_set s = { 0 };
    for (uint64_t i = 0; i < BITS; i++)
        if ((bits >> i & 1) != 0) offset_set_append(&s, i, i + 1);
    return s;
}

static void assert_is(struct offset_set *take_s, unsigned bits)
{
    struct offset_set expected = set_of(bits);
    assert_int_equal(take_s->n, expected.n);
    if (expected.n > 0)
        assert_memory_equal(take_s->at, expected.at, expected.n * sizeof *expected.at);
    offset_set_close(&expected);
    offset_set_close(take_s);
}

static void check_range(const struct offset_set *s, unsigned bits, unsigned from, unsigned end)
{
    unsigned mask = from < end ? (1u << end) - (1u << from) : 0;
    assert_int_equal(offset_set_count(s, from, end), __builtin_popcount(bits & mask));
    struct offset_set rest = offset_set_complement(s, from, end);
    assert_is(&rest, ~bits & mask);
}

TEST(every_small_set_agrees_with_a_bit_mask)
{
    for (unsigned bits = 0; bits < 1u << BITS; bits++) {
        struct offset_set s = set_of(bits), other = set_of(bits * 37 % (1u << BITS));
        for (unsigned end = 0; end <= BITS; end++) {
            for (unsigned from = 0; from <= BITS; from++) check_range(&s, bits, from, end);
            assert_int_equal(offset_set_has(&s, end), bits >> end & 1);
            struct buf *bytes = offset_set_encode(&s, end, SIZE_MAX);
            struct offset_set decoded =
                offset_set_decode(bytes != NULL ? buf_slice(bytes) : SLICE_NULL);
            assert_is(&decoded, bits & ((1u << end) - 1));
            buf_unref(bytes);
        }
        offset_set_add_all(&s, &other);
        offset_set_close(&other);
        assert_is(&s, bits | bits * 37 % (1u << BITS));
    }
}

TEST(a_limit_keeps_the_lowest_offsets)
{
    struct offset_set s = set_of(0x1b6);
    assert_int_equal(offset_set_end_of_first(&s, 3), 5);
    assert_int_equal(offset_set_end_of_first(&s, 4), 7);
    assert_int_equal(offset_set_end_of_first(&s, 6), UINT64_MAX);
    struct buf *bytes = offset_set_encode(&s, UINT64_MAX, 5);
    struct offset_set decoded = offset_set_decode(buf_slice(bytes));
    assert_is(&decoded, 0x36);
    buf_unref(bytes);
    offset_set_close(&s);
}

TEST(decoding_stops_at_a_truncated_or_huge_number)
{
    static const char *const inputs[] = { "\x01\x02\x01", "\x01\x02\x01\x80",
                                          "\x01\x02\x01\xff\xff\xff\xff\xff\xff\xff\xff\x7f",
                                          "\x01\x02\x80\x80\x80\x80\x80\x80\x80\x80\x80\x01\x01" };
    for (size_t i = 0; i < sizeof inputs / sizeof *inputs; i++) {
        struct offset_set s = offset_set_decode(slice_of_text(inputs[i]));
        assert_is(&s, 0x6);
    }
}
