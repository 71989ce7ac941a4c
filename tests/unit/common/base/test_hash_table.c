#include "common/base/hash_table.h"
#include "tests/lib/c/test.h"

enum { KEY_COUNT = 2000, COLLIDING_BITS = 127, CHAIN_LENGTH_MAX = 40 };

struct item {
    uint32_t key;
    UT_hash_handle hh;
};

/* Picks keys that share a bucket for as long as the hash function stays as it is now. */
static void choose_colliding_keys(struct item items[KEY_COUNT])
{
    size_t n = 0;
    for (uint32_t key = 0; n < KEY_COUNT; key++) {
        unsigned hash;
        HASH_VALUE(&key, sizeof key, hash);
        if ((hash & COLLIDING_BITS) == 0) items[n++] = (struct item){ .key = key };
    }
}

static unsigned longest_chain(struct item items[KEY_COUNT])
{
    struct item *table = NULL;
    unsigned longest = 0;
    for (size_t i = 0; i < KEY_COUNT; i++) HASH_ADD(hh, table, key, sizeof items->key, &items[i]);
    for (unsigned i = 0; i < table->hh.tbl->num_buckets; i++) {
        unsigned length = table->hh.tbl->buckets[i].count;
        if (length > longest) longest = length;
    }
    HASH_CLEAR(hh, table);
    return longest;
}

TEST(keys_chosen_to_collide_spread_out_under_another_secret)
{
    static struct item items[KEY_COUNT];
    hash_table_set_secret((struct siphash_secret){ 1, 2 });
    choose_colliding_keys(items);
    assert_int_equal(longest_chain(items), KEY_COUNT);
    hash_table_set_secret((struct siphash_secret){ 3, 4 });
    assert_in_range(longest_chain(items), 1, CHAIN_LENGTH_MAX);
}
