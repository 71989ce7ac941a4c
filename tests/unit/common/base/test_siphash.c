#include "common/base/siphash.h"
#include "tests/lib/c/test.h"

/* As the reference implementation's vectors (vectors_sip128): the secret is 0, 1, .. 15, the input the
 * first n of 0, 1, 2 ... */
TEST(fingerprints_are_those_of_the_reference)
{
    static const struct siphash_secret secret = { UINT64_C(0x0706050403020100),
                                                  UINT64_C(0x0f0e0d0c0b0a0908) };
    static const struct {
        size_t n;
        struct fingerprint is;
    } known[] = {
        { 0, { UINT64_C(0xe6a825ba047f81a3), UINT64_C(0x930255c71472f66d) } },
        { 1, { UINT64_C(0x44af996bd8c187da), UINT64_C(0x45fc229b11597634) } },
        { 15, { UINT64_C(0x11a8b03399e99354), UINT64_C(0xd9c3cf970fec087e) } },
    };
    uint8_t bytes[16];
    for (size_t i = 0; i < sizeof bytes; i++) bytes[i] = (uint8_t)i;
    for (size_t i = 0; i < sizeof known / sizeof *known; i++) {
        struct fingerprint f = siphash(&secret, slice_of(bytes, known[i].n));
        assert_int_equal(f.low, known[i].is.low);
        assert_int_equal(f.high, known[i].is.high);
    }
}

/* The expected values are hash(bytes(range(n))) of CPython 3.11 with PYTHONHASHSEED=0. */
TEST(siphash13_matches_cpython)
{
    static const struct siphash_secret zero;
    uint8_t bytes[16];
    for (size_t i = 0; i < sizeof bytes; i++) bytes[i] = (uint8_t)i;
    assert_int_equal(siphash13(&zero, slice_of(bytes, 1)), UINT64_C(0x68a914128e01e473));
    assert_int_equal(siphash13(&zero, slice_of(bytes, 8)), UINT64_C(0xead411e67ebe2eea));
    assert_int_equal(siphash13(&zero, slice_of(bytes, 15)), UINT64_C(0xf30eb725bb91c9ea));
}
