/* Reads topics from a model of a broker, and counts what that costs. */
#include "controller/cli/commands/records/record_commands.h"
#include "tests/lib/c/test.h"

enum { PARTITIONS_MAX = 1000, BATCH_BYTES = 15000, BATCH_RECORDS = 30 };

struct cost {
    int64_t fetches, named_partitions, batches;
};

/* Reads the first `wanted` batches of partitions that have `stored` each. */
static struct cost read_topic(int32_t partitions, int64_t stored, int64_t wanted)
{
    static struct consume_range ranges[PARTITIONS_MAX], *asked[PARTITIONS_MAX];
    struct fetch_plan plan = FETCH_PLAN_OF_COMMAND;
    for (int32_t i = 0; i < partitions; i++)
        ranges[i] = (struct consume_range){ .partition = i, .end = wanted * BATCH_RECORDS };
    for (struct cost cost = { 0 };; cost.fetches++) {
        size_t n = 0;
        for (int32_t i = 0; i < partitions; i++)
            if (ranges[i].position < ranges[i].end) asked[n++] = &ranges[i];
        if (n == 0) return cost;
        n = fetch_plan_choose(&plan, asked, n);
        const struct fetch_plan sent = plan;
        int32_t room = plan.fetch_bytes / BATCH_BYTES;
        for (size_t i = 0; i < n; i++, cost.named_partitions++) {
            int32_t own = fetch_plan_max_bytes(&sent, asked[i]) / BATCH_BYTES;
            assert_true(own > 0);
            for (; own > 0 && room > 0 && asked[i]->position < stored * BATCH_RECORDS;
                 own--, room--) {
                asked[i]->position += BATCH_RECORDS;
                fetch_plan_note_batch(&plan, BATCH_BYTES, BATCH_RECORDS);
                fetch_plan_end_turn(&plan, asked[i]);
                cost.batches++;
            }
        }
    }
}

TEST(the_same_bytes_take_as_many_fetches_from_1000_partitions_as_from_10)
{
    struct cost narrow = read_topic(10, 2000, 2000), wide = read_topic(1000, 20, 20);
    assert_in_range(wide.fetches, 1, narrow.fetches + narrow.fetches / 10);
    assert_in_range(wide.named_partitions, 1000, 1100);
}

TEST(short_ranges_of_long_partitions_fetch_little_beyond_their_ends)
{
    assert_in_range(read_topic(1000, 2000, 4).batches, 4000, 6000);
}

TEST(following_names_every_range_and_first_those_that_have_waited)
{
    struct fetch_plan plan = { .fetch_bytes = 1, .partition_bytes = 1, .is_following = true };
    struct consume_range busy = { .partition = 0 }, waiting = { .partition = 1 };
    struct consume_range *asked[] = { &busy, &waiting };
    fetch_plan_end_turn(&plan, &busy);
    assert_int_equal(fetch_plan_choose(&plan, asked, 2), 2);
    assert_ptr_equal(asked[0], &waiting);
}
