/* The message groups whose dead letters a move task leaves behind. */
#include "broker/share/redrive.h"
#include "tests/lib/c/test.h"

static bool stays(const struct redrive_left *left, uint64_t key_hash, int64_t offset)
{
    return redrive_left_precedes(left, &(struct redrive_letter){ .offset = offset,
                                                                 .key_hash = key_hash });
}

static void leave(struct redrive_left *left, uint64_t key_hash, int64_t offset)
{
    redrive_left_add(left, &(struct redrive_letter){ .offset = offset, .key_hash = key_hash });
}

TEST(a_task_that_has_left_too_many_groups_leaves_all_others_too)
{
    enum { GROUPS_MAX = 65536, FIRST_KEY = 100, OTHER_KEY = 99 };
    struct redrive_left left = { 0 };
    for (int i = 0; i < GROUPS_MAX; i++) leave(&left, FIRST_KEY + (uint64_t)i, 10);
    leave(&left, FIRST_KEY, 20);
    assert_true(stays(&left, FIRST_KEY, 11));
    assert_false(stays(&left, FIRST_KEY, 9));
    assert_false(stays(&left, OTHER_KEY, 30));
    leave(&left, FIRST_KEY + GROUPS_MAX, 21);
    assert_true(stays(&left, FIRST_KEY + GROUPS_MAX, 30));
    assert_true(stays(&left, OTHER_KEY, 30));
    redrive_left_clear(&left);
    assert_false(stays(&left, FIRST_KEY, 30));
}
