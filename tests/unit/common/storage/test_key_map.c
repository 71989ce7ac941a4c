#include <stdio.h>

#include "common/storage/key_map.h"
#include "tests/lib/c/test.h"

static struct slice key(char text[32], int i)
{
    return slice_of(text, (size_t)snprintf(text, 32, "key %d", i));
}

TEST(the_last_offset_of_a_key_is_found)
{
    enum { KEYS = 50000 };
    struct key_map *m = key_map_new((struct siphash_secret){ 1, 2 }, KEYS);
    char text[32];
    uint64_t offset = 0, found;
    for (int round = 0; round < 3; round++)
        for (int i = 0; i < KEYS; i += 1 + round)
            assert_true(key_map_put(m, key(text, i), offset++));
    assert_int_equal(key_map_count(m), KEYS);
    assert_true(key_map_find(m, key(text, 0), &found));
    assert_int_equal(found, KEYS + KEYS / 2);
    assert_true(key_map_find(m, key(text, 1), &found));
    assert_int_equal(found, 1);
    assert_true(key_map_find(m, key(text, 2), &found));
    assert_int_equal(found, KEYS + 1);
    assert_false(key_map_find(m, key(text, KEYS), &found));
    assert_false(key_map_put(m, slice_of("", 0), offset)); /* an empty key is one, too */
    key_map_free(m);
}

TEST(a_full_map_takes_known_keys_and_no_others)
{
    struct key_map *m = key_map_new((struct siphash_secret){ 1, 2 }, 2);
    uint64_t found;
    assert_true(key_map_put(m, slice_of_text("a"), 0));
    assert_true(key_map_put(m, slice_of_text("b"), 1));
    assert_false(key_map_put(m, slice_of_text("c"), 2));
    assert_true(key_map_put(m, slice_of_text("a"), 3));
    assert_true(key_map_find(m, slice_of_text("a"), &found));
    assert_int_equal(found, 3);
    assert_false(key_map_find(m, slice_of_text("c"), &found));
    key_map_free(m);
}
