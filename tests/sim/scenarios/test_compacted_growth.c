/* CreatePartitions for compacted topics, where a key that moves would keep its old value. */
#include "tests/lib/c/test.h"

#include "tests/sim/cluster/restore_story.h"
#include "tests/sim/cluster/standby_story.h"

TEST_FIXTURE(NULL, restore_story_end)

static char text[256];

static int16_t grow(int32_t partitions)
{
    return kafka_grow_topic(HERE->client, "table", partitions, PATIENCE_MS, text);
}

static void begin_with_table(const char *cleanup_policy)
{
    restore_story_begin(1, 1, 3);
    create_tiered("table", cleanup_policy);
}

TEST(a_compacted_topic_with_records_grows_only_on_purpose)
{
    begin_with_table("compact");
    assert_int_equal(grow(2), KAFKA_NONE);
    upload_objects("table", 1);
    assert_int_equal(grow(3), KAFKA_POLICY_VIOLATION);
    expect_words(slice_of_text(text), "`flotilla topic grow table 3 --yes`");
    require(HERE, "topic grow table 3 --yes");
    assert_int_equal(grow(3), KAFKA_INVALID_PARTITIONS);
}

TEST(a_compacted_topic_with_a_time_limit_grows_only_when_its_old_values_are_gone)
{
    begin_with_table("compact,delete");
    upload_objects("table", 1);
    assert_int_equal(grow(3), KAFKA_POLICY_VIOLATION);
    require(HERE, "topic trim table --to end --yes");
    assert_int_equal(grow(3), KAFKA_NONE);
}

TEST(an_offline_partition_of_a_compacted_topic_may_have_records)
{
    begin_with_table("compact");
    for (int n = 2; n <= 3; n++) flotilla_kill(HERE->f, BROKER(n), SIM_POWER_LOSS);
    flotilla_run(HERE->f, 15000);
    assert_int_equal(grow(2), KAFKA_POLICY_VIOLATION);
    expect_words(slice_of_text(text), "may have records");
}
