#include "common/base/text_encoding.h"
#include "tests/lib/c/test.h"

#define T(literal) slice_of(literal, sizeof(literal) - 1)

TEST(a_text_that_arrives_byte_by_byte_is_converted_as_its_mark_declares)
{
    static const char expected[] = "\ufeffa😀";
    const struct slice saved[] = {
        T(expected),
        T("\377\376a\0\x3d\xd8\0\xde"),
        T("\376\377\0a\xd8\x3d\xde\0"),
        T("\377\376\0\0a\0\0\0\0\xf6\1\0"),
        T("\0\0\376\377\0\0\0a\0\1\xf6\0"),
    };
    for (size_t i = 0; i < sizeof saved / sizeof *saved; i++) {
        struct text_decoder decoder = { 0 };
        struct slice in = slice_of(saved[i].at, 0);
        uint8_t out[32];
        size_t n = 0;
        for (size_t arrived = 1; arrived <= saved[i].n; arrived++) {
            in.n++;
            assert_true(text_decode(&decoder, &in, arrived == saved[i].n, out, &n));
        }
        assert_int_equal(n, strlen(expected));
        assert_memory_equal(out, expected, n);
    }
}
