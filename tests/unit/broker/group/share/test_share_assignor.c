#include <stdbool.h>

#include "broker/group/share/share_assignor.h"
#include "tests/lib/c/test.h"

enum { MOST = 12 };

static void assert_even(const uint32_t *loads, uint32_t n, uint32_t pairs)
{
    for (uint32_t i = 0; i < n; i++) assert_in_range(loads[i], pairs / n, (pairs + n - 1) / n);
}

static uint32_t assign_and_check(const struct share_assignor_input *in, struct share_pair *out)
{
    uint32_t of_member[MOST] = { 0 }, of_partition[MOST] = { 0 };
    uint32_t n = share_assign(in, out);
    assert_int_equal(n, in->members > in->partitions ? in->members : in->partitions);
    for (uint32_t i = 0; i < n; i++) {
        of_member[out[i].member]++;
        of_partition[out[i].partition]++;
    }
    assert_even(of_member, in->members, n);
    assert_even(of_partition, in->partitions, n);
    return n;
}

static uint32_t count_new(const struct share_pair *before, uint32_t before_n,
                          const struct share_pair *after, uint32_t after_n)
{
    uint32_t n = after_n;
    for (uint32_t i = 0; i < before_n; i++)
        for (uint32_t j = 0; j < after_n; j++)
            n -= before[i].member == after[j].member && before[i].partition == after[j].partition;
    return n;
}

TEST(a_new_member_gets_its_share_and_the_rest_stays_even)
{
    for (uint32_t partitions = 1; partitions <= MOST; partitions++) {
        struct share_pair before[MOST], after[MOST];
        struct share_assignor_input in = { .partitions = partitions, .current = before };
        for (in.members = 1; in.members <= MOST; in.members++) {
            uint32_t n = assign_and_check(&in, after);
            assert_in_range(count_new(before, in.current_n, after, n), 1,
                            (n + in.members - 1) / in.members);
            for (in.current_n = 0; in.current_n < n; in.current_n++)
                before[in.current_n] = after[in.current_n];
            assign_and_check(&in, after);
            assert_int_equal(count_new(before, n, after, n), 0);
        }
    }
}

TEST(an_uneven_assignment_is_made_even)
{
    struct share_pair crowded[] = { { 0, 0 }, { 1, 0 }, { 2, 0 }, { 3, 0 }, { 3, 1 } }, out[MOST];
    for (uint32_t partitions = 2; partitions <= MOST; partitions++)
        assign_and_check(&(struct share_assignor_input){ 4, partitions, crowded, 5, 7 }, out);
}
