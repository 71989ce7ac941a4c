#include "common/remote/restore_chain.h"
#include "tests/lib/c/test.h"

enum { OLD = 1000, NEW = 2000, OBJECT_BYTES = 500 };

static struct restore_listing listing;
static struct restore_chain chain;

static void list(struct remote_key key)
{
    const struct remote_partition p = { .topic_id = { { 1 } } };
    const struct remote_key_text text = remote_key_text(p, &key);
    assert_true(
        restore_listing_add(&listing, p,
                            &(struct bucket_object){ text.text, .size_bytes = OBJECT_BYTES }));
}

static void object(uint64_t generation, uint64_t first_offset, uint64_t end_offset)
{
    list((struct remote_key){ .kind = REMOTE_KEY_OBJECT,
                              .object = { generation, first_offset, end_offset, .term = 1,
                                          .nonce = listing.objects.n + 1 } });
}

static void marker(uint64_t generation, uint64_t log_start_offset, uint64_t first_offset)
{
    list((struct remote_key){ .kind = REMOTE_KEY_MARKER,
                              .marker = { generation, log_start_offset, first_offset } });
}

static void expect(uint64_t first_offset, uint64_t end_offset, size_t objects,
                   uint64_t lost_end_offset)
{
    chain = restore_chain_choose(&listing);
    assert_int_equal(chain.first_offset, first_offset);
    assert_int_equal(chain.end_offset, end_offset);
    assert_int_equal(chain.objects.n, objects);
    assert_int_equal(chain.lost_end_offset, lost_end_offset);
}

static int tear_down(void **state)
{
    restore_chain_close(&chain);
    restore_listing_close(&listing);
    return 0;
}

TEST(a_merged_object_is_preferred_to_the_remains_of_its_parts)
{
    marker(OLD, 0, 0);
    object(OLD, 0, 10);
    object(OLD, 0, 30);
    object(OLD, 20, 30);
    object(OLD, 30, 40);
    expect(0, 40, 2, 0);
}

TEST(the_chain_begins_at_the_newest_marker_of_the_log_start)
{
    marker(OLD, 25, 0);
    marker(OLD, 0, 0);
    object(OLD, 0, 10);
    object(OLD, 20, 30);
    expect(25, 30, 1, 0);
}

TEST(an_unfinished_generation_is_ignored_but_its_number_is_not_reused)
{
    marker(OLD, 0, 0);
    object(OLD, 0, 30);
    object(NEW, 0, 50);
    expect(0, 30, 1, 0);
    assert_int_equal(chain.newest_generation, NEW);
}

TEST(a_generation_counts_only_below_its_successor)
{
    marker(OLD, 0, 0);
    object(OLD, 0, 30);
    object(OLD, 30, 90);
    marker(NEW, 0, 20);
    object(NEW, 20, 25);
    expect(0, 25, 2, 0);
    assert_int_equal(chain.objects.at[1].generation, NEW);
}

TEST(a_gap_ends_the_chain_also_before_a_later_generation)
{
    marker(OLD, 0, 0);
    object(OLD, 0, 10);
    marker(NEW, 0, 20);
    object(NEW, 20, 35);
    expect(0, 10, 1, 35);
    assert_int_equal(chain.missing_end_offset, 20);
}

TEST(a_partition_without_records_keeps_its_log_start)
{
    marker(OLD, 70, 0);
    expect(70, 70, 0, 0);
}

TEST(objects_without_any_marker_are_reported_as_lost)
{
    object(OLD, 0, 10);
    object(OLD, 10, 30);
    expect(0, 0, 0, 30);
    assert_true(chain.missing_end_offset > chain.end_offset);
}

TEST_FIXTURE(NULL, tear_down)

TEST(a_bridged_chain_has_holes_within_and_between_generations)
{
    marker(OLD, 0, 0);
    object(OLD, 10, 20);
    object(OLD, 30, 40);
    marker(NEW, 0, 50);
    object(NEW, 50, 60);
    chain = restore_chain_bridge(&listing, RESTORE_GAPS_SKIP_LEADING);
    assert_true(chain.end_offset == 20 && chain.lost_end_offset == 60);
    restore_chain_close(&chain);
    chain = restore_chain_bridge(&listing, RESTORE_GAPS_SKIP_ALL);
    assert_true(chain.objects.n == 6 && chain.end_offset == 60 && chain.lost_end_offset == 0);
    for (size_t i = 0; i < chain.objects.n; i++)
        assert_int_equal(restore_is_hole(&chain.objects.at[i]), i % 2 == 0);
}

TEST(a_lost_marker_is_assumed_only_for_a_single_generation)
{
    object(OLD, 10, 30);
    chain = restore_chain_bridge(&listing, RESTORE_GAPS_SKIP_ALL);
    assert_int_equal(chain.end_offset, 30);
    restore_chain_close(&chain);
    object(NEW, 10, 20);
    chain = restore_chain_bridge(&listing, RESTORE_GAPS_SKIP_ALL);
    assert_true(chain.end_offset == 0 && chain.lost_end_offset == 30);
}

TEST(an_object_hides_earlier_generations_before_its_marker_has_been_lowered)
{
    marker(OLD, 0, 0);
    object(OLD, 0, 10);
    object(OLD, 10, 30);
    marker(NEW, 0, 30);
    object(NEW, 10, 15);
    expect(0, 15, 2, 0);
}
