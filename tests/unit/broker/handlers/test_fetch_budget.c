#include "broker/handlers/fetch_budget.h"
#include "common/base/limits.h"
#include "tests/lib/c/test.h"

enum { FAST_MS = 10, SLOW_MS = 5000 };

static struct fetch_budget budget_of(size_t used_bytes, uint64_t drain_ms)
{
    return (struct fetch_budget){ .limit_bytes = MIB(256),
                                  .used_bytes = used_bytes,
                                  .drain_ms = drain_ms };
}

static bool admits(size_t used_bytes, uint64_t drain_ms, size_t size_bytes)
{
    struct fetch_budget budget = budget_of(used_bytes, drain_ms);
    return fetch_budget_admits(&budget, size_bytes);
}

/* The memory in use after each consumer has taken as much as it may, and sent none of it. */
static size_t hold(int consumers, uint64_t drain_ms, size_t batch_bytes)
{
    size_t used_bytes = 0;
    for (int i = 0; i < consumers; i++) {
        struct fetch_budget budget = budget_of(used_bytes, drain_ms);
        size_t share = fetch_budget_share(&budget);
        size_t size_bytes = share > batch_bytes ? share : batch_bytes;
        if (fetch_budget_admits(&budget, size_bytes)) used_bytes += size_bytes;
    }
    return used_bytes;
}

TEST(any_number_of_slow_consumers_leaves_room_for_new_and_fast_ones)
{
    for (size_t batch_bytes = KIB(1); batch_bytes <= MIB(64); batch_bytes *= 2) {
        size_t used_bytes = hold(10000, SLOW_MS, batch_bytes);
        assert_true(admits(used_bytes, UINT64_MAX, MIB(1)));
        assert_true(admits(used_bytes, FAST_MS, MIB(16)));
    }
}

TEST(any_number_of_new_consumers_leaves_room_for_fast_ones)
{
    for (size_t batch_bytes = KIB(1); batch_bytes <= MIB(64); batch_bytes *= 2)
        assert_true(admits(hold(10000, UINT64_MAX, batch_bytes), FAST_MS, MIB(16)));
}

TEST(consumers_never_fill_the_budget)
{
    for (size_t batch_bytes = KIB(1); batch_bytes <= MIB(64); batch_bytes *= 2)
        assert_true(hold(10000, FAST_MS, batch_bytes) < MIB(256));
}

TEST(largest_batch_is_admitted_even_if_it_exceeds_the_budget)
{
    struct fetch_budget small = { .limit_bytes = MIB(16),
                                  .used_bytes = MIB(5),
                                  .drain_ms = SLOW_MS };
    assert_true(fetch_budget_admits(&small, MIB(64)));
}

TEST(connection_with_its_share_unsent_reads_nothing_more)
{
    struct fetch_budget budget = budget_of(MIB(12), FAST_MS);
    budget.unsent_bytes = MIB(12);
    assert_false(fetch_budget_admits(&budget, 0));
    budget.unsent_bytes = MIB(1);
    assert_true(fetch_budget_admits(&budget, 0));
}
