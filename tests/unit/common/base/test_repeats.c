#include <stdio.h>

#include "common/base/limits.h"
#include "common/base/repeats.h"
#include "tests/lib/c/test.h"

struct item {
    int number;
    struct slice name;
};

TEST(each_item_knows_the_first_of_its_name)
{
    static const char *const texts[] = { "b", "a", "", "b", "aa", "b", NULL };
    enum { N = sizeof texts / sizeof *texts };
    static const uint32_t first[N] = { 0, 1, 2, 0, 4, 0, 2 };
    static const bool has_twin[N] = { true, false, true, true, false, true, true };
    struct item items[N];
    struct {
        struct item *at;
        uint32_t n;
    } list = { items, N };
    struct repeats r;
    struct arena a;
    for (int i = 0; i < N; i++) items[i] = (struct item){ i, slice_of_text(texts[i]) };
    arena_init(&a, MIB(1));
    assert_true(repeats_find(&r, &a, NAMES_OF(list, name)));
    for (int i = 0; i < N; i++) {
        assert_int_equal(r.first[i], first[i]);
        assert_int_equal(r.has_twin[i], has_twin[i]);
    }
    arena_close(&a);
}

TEST(a_million_names_take_no_longer_than_they_must)
{
    enum { N = 1000000 };
    static char texts[N][8];
    static struct slice names[N];
    struct repeats r;
    struct arena a;
    for (int i = 0; i < N; i++) {
        snprintf(texts[i], sizeof texts[i], "%d", i % (N - 1));
        names[i] = slice_of_text(texts[i]);
    }
    arena_init(&a, MIB(64));
    assert_true(repeats_find(&r, &a, (struct names){ names, sizeof *names, N }));
    assert_int_equal(r.first[N - 1], 0);
    for (uint32_t i = 1; i < N - 1; i++) assert_true(r.first[i] == i && !r.has_twin[i]);
    arena_close(&a);
}

TEST(nothing_has_no_repeats_and_an_arena_has_its_limit)
{
    static struct slice names[100];
    struct {
        struct item *at;
        uint32_t n;
    } empty = { NULL, 0 };
    struct repeats r;
    struct arena a;
    arena_init(&a, 1000);
    assert_true(repeats_find(&r, &a, NAMES_OF(empty, name)));
    assert_false(repeats_find(&r, &a, (struct names){ names, sizeof *names, 100 }));
    arena_close(&a);
}
