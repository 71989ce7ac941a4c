#include "tests/lib/c/test.h"

#include "broker/group/core/partition_map.h"
#include "common/base/rng.h"

enum { TOPICS = 4, PARTITIONS = 40, ALL = TOPICS * PARTITIONS };

/* In ascending order. The ids differ in each of their halves. */
static struct topic_partition numbered(uint64_t number)
{
    struct topic_partition p = { .partition = (int32_t)(number % PARTITIONS) - 1 };
    p.topic_id.bytes[0] = (uint8_t)(number / PARTITIONS / 2 * 200);
    p.topic_id.bytes[15] = (uint8_t)(number / PARTITIONS % 2 * 200);
    return p;
}

TEST(sort_keeps_the_first_of_each_partition_and_searches_find_it_from_any_position)
{
    struct rng dice = { 1 };
    for (int32_t n = 0; n < 2 * ALL; n++) {
        struct partition_set set = { 0 };
        int32_t first_added[ALL] = { 0 };
        for (int32_t i = 1; i <= n; i++) {
            uint64_t number = rng_below(&dice, ALL);
            struct topic_partition p = numbered(number);
            p.since = i;
            partition_set_add(&set, p);
            if (first_added[number] == 0) first_added[number] = i;
        }
        partition_set_sort(&set);
        uint32_t seen = 0, position = 0;
        for (uint64_t number = 0; number < ALL; number++) {
            const struct topic_partition *found = first_added[number] != 0 ? &set.at[seen++] : NULL;
            if (found != NULL) assert_int_equal(found->since, first_added[number]);
            if (rng_below(&dice, 4) == 0) position = (uint32_t)rng_below(&dice, ALL);
            assert_ptr_equal(partition_set_find(&set, numbered(number)), found);
            assert_ptr_equal(partition_set_find_next(&set, numbered(number), &position), found);
        }
        assert_int_equal(set.n, seen);
        partition_set_clear(&set);
    }
}

TEST(map_agrees_with_an_array_and_holds_no_memory_when_it_is_empty)
{
    struct rng dice = { 1 };
    struct account account;
    struct partition_map map = { .account = &account };
    void *model[ALL] = { 0 };
    account_init(&account, SIZE_MAX);
    for (int i = 0; i < 20 * ALL; i++) {
        uint64_t number = rng_below(&dice, ALL), other = rng_below(&dice, ALL);
        void *value = rng_below(&dice, 4) == 0 ? (void *)&model[other] : NULL;
        assert_ptr_equal(partition_map_put(&map, numbered(number), value), model[number]);
        model[number] = value;
        assert_ptr_equal(partition_map_get(&map, numbered(other)), model[other]);
    }
    for (uint64_t number = 0; number < ALL; number++)
        partition_map_put(&map, numbered(number), NULL);
    assert_int_equal(account.used_bytes, 0);
}
