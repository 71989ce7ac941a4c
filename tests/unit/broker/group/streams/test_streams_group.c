#include "tests/lib/c/test.h"

#include "tests/unit/broker/group/streams/streams_fixture.h"

static struct fixture f;
static struct streams_group_heartbeat_request a, b;

static uint32_t count(struct streams_task_ids_array tasks)
{
    return tasks.n == 0 ? 0 : tasks.at[0].partitions.n;
}

/* `other` may be NULL. */
static void settle(struct streams_group_heartbeat_request *one,
                   struct streams_group_heartbeat_request *other)
{
    for (int i = 0; i < 6; i++) {
        assert_int_equal(fixture_beat(&f, one).error_code, KAFKA_NONE);
        if (other != NULL) assert_int_equal(fixture_beat(&f, other).error_code, KAFKA_NONE);
        fixture_wait(&f, 1000);
    }
}

static void begin(int partitions)
{
    fixture_init(&f, partitions);
    a = fixture_join(&f, "a");
    b = fixture_join(&f, "b");
}

static bool gets_status(struct streams_group_heartbeat_request *q, enum streams_status_code code)
{
    struct streams_status_array statuses = fixture_beat(&f, q).status;
    for (uint32_t i = 0; i < statuses.n; i++)
        if (statuses.at[i].status_code == code) return true;
    return false;
}

TEST(a_task_moves_only_after_its_warmup_has_caught_up_also_across_a_failover)
{
    struct streams_task_offset at = { slice_of_text("0"), 1, 0 },
                               end = { slice_of_text("0"), 1, INT64_MAX };
    begin(2);
    settle(&a, NULL);
    settle(&a, &b);
    b.task_offsets = (struct streams_task_offset_array){ .at = &at, .n = 1 };
    b.task_end_offsets = (struct streams_task_offset_array){ .at = &end, .n = 1 };
    settle(&a, &b);
    end.offset = -1;
    settle(&a, &b);
    end.offset = 10001;
    fixture_fail_over(&f);
    settle(&a, &b);
    assert_true(count(a.active_tasks) == 2 && count(b.warmup_tasks) == 1);
    at.offset = 1;
    for (int i = 0; i < 3; i++) {
        fixture_beat(&f, &b);
        assert_int_equal(count(b.warmup_tasks) + count(b.active_tasks), 1);
        fixture_beat(&f, &a);
    }
    assert_true(count(a.active_tasks) == 1 && count(b.active_tasks) == 1);
    fixture_close(&f);
}

TEST(after_the_initial_delay_a_task_returns_to_its_local_state)
{
    for (int32_t partition = 0; partition < 2; partition++) {
        struct streams_task_offset on_disk = { slice_of_text("0"), partition, 500 };
        begin(2);
        b.task_offsets = (struct streams_task_offset_array){ .at = &on_disk, .n = 1 };
        assert_true(gets_status(&a, STREAMS_ASSIGNMENT_DELAYED));
        settle(&a, &b);
        assert_int_equal(count(b.active_tasks), 1);
        assert_int_equal(b.active_tasks.at[0].partitions.at[0], partition);
        fixture_close(&f);
    }
}

TEST(a_returning_process_gets_its_tasks_at_once_from_an_owner_that_still_restores_them)
{
    enum { SHARE = 6, END = 1000000 };
    struct streams_task_offset restored[SHARE], ends[SHARE];
    for (int32_t i = 0; i < SHARE; i++) {
        restored[i] = (struct streams_task_offset){ slice_of_text("0"), i, 1000 };
        ends[i] = (struct streams_task_offset){ slice_of_text("0"), i, END };
    }
    begin(2 * SHARE);
    settle(&a, NULL);
    a.task_offsets = (struct streams_task_offset_array){ .at = restored, .n = SHARE };
    a.task_end_offsets = (struct streams_task_offset_array){ .at = ends, .n = SHARE };
    b.task_offsets = a.task_end_offsets;
    assert_int_equal(fixture_beat(&f, &a).task_offset_interval_ms, 1000);
    settle(&a, &b);
    assert_true(count(b.active_tasks) == SHARE && count(b.warmup_tasks) == 0);
    assert_int_equal(b.active_tasks.at[0].partitions.at[SHARE - 1], SHARE - 1);
    assert_int_equal(fixture_beat(&f, &a).task_offset_interval_ms, 60000);
    fixture_close(&f);
}

TEST(a_shutdown_survives_a_failover_and_ends_with_a_temporary_leave)
{
    begin(2);
    b.instance_id = slice_of_text("static");
    settle(&a, &b);
    a.member_epoch = -1;
    a.shutdown_application = true;
    fixture_beat(&f, &a);
    fixture_fail_over(&f);
    assert_true(gets_status(&b, STREAMS_SHUTDOWN_APPLICATION));
    b.member_epoch = -2;
    fixture_beat(&f, &b);
    b = fixture_join(&f, "c");
    b.instance_id = slice_of_text("static");
    assert_false(gets_status(&b, STREAMS_SHUTDOWN_APPLICATION));
    fixture_fail_over(&f);
    assert_false(gets_status(&b, STREAMS_SHUTDOWN_APPLICATION));
    fixture_close(&f);
}

TEST(a_member_that_requests_a_shutdown_because_of_wrong_topics_is_only_told_to_stop)
{
    begin(2);
    fixture_topic(&f, "wide", 3, 3);
    a.topology->subtopologies.at[0].source_topics.at[0] = slice_of_text("wide");
    assert_true(gets_status(&a, STREAMS_INCORRECTLY_PARTITIONED_TOPICS));
    a.shutdown_application = true;
    assert_false(gets_status(&a, STREAMS_INCORRECTLY_PARTITIONED_TOPICS));
    assert_true(gets_status(&a, STREAMS_SHUTDOWN_APPLICATION));
    fixture_close(&f);
}

TEST(a_stopped_static_member_does_not_block_a_new_topology)
{
    begin(2);
    a.instance_id = b.instance_id = slice_of_text("static");
    b.topology->subtopologies.at[0].subtopology_id = slice_of_text("other");
    settle(&a, NULL);
    assert_int_equal(fixture_beat(&f, &b).error_code, KAFKA_STREAMS_INVALID_TOPOLOGY_EPOCH);
    a.member_epoch = -2;
    fixture_beat(&f, &a);
    settle(&b, NULL);
    assert_int_equal(count(b.active_tasks), 2);
    fixture_close(&f);
}

TEST(a_topology_whose_store_failed_goes_with_the_next_store)
{
    begin(2);
    f.fails_stores = true;
    assert_int_equal(fixture_beat(&f, &a).error_code, KAFKA_COORDINATOR_NOT_AVAILABLE);
    f.fails_stores = false;
    fixture_beat(&f, &a);
    fixture_fail_over(&f);
    settle(&a, NULL);
    assert_int_equal(count(a.active_tasks), 2);
    fixture_close(&f);
}

TEST(a_member_that_does_not_revoke_is_removed_after_its_rebalance_timeout)
{
    begin(2);
    a.process_id = b.process_id = slice_of_text("one");
    settle(&a, NULL);
    settle(&b, NULL);
    assert_int_equal(count(fixture_send(&f, &a).active_tasks), 1);
    fixture_wait(&f, (uint64_t)a.rebalance_timeout_ms);
    settle(&b, NULL);
    assert_int_equal(count(b.active_tasks), 2);
    assert_int_equal(fixture_send(&f, &a).error_code, KAFKA_UNKNOWN_MEMBER_ID);
    fixture_close(&f);
}

static size_t response_bytes_of_idle_heartbeat(int tasks)
{
    struct streams_endpoint endpoint = { slice_of_text("host"), 1 };
    begin(tasks);
    a.user_endpoint = &endpoint;
    settle(&a, NULL);
    assert_int_equal(count(a.active_tasks), tasks);
    size_t before = f.arena.used_bytes;
    f.stores = 0;
    settle(&a, NULL);
    assert_int_equal(f.stores, 0);
    size_t bytes = f.arena.used_bytes - before;
    fixture_close(&f);
    return bytes;
}

TEST(an_idle_heartbeat_stores_nothing_and_its_response_does_not_grow_with_the_tasks)
{
    assert_int_equal(response_bytes_of_idle_heartbeat(100),
                     response_bytes_of_idle_heartbeat(10000));
}

/* An entry of a hash table for each task would exceed this, and take most of a heartbeat's time. */
TEST(a_running_task_takes_less_than_200_bytes)
{
    enum { TASKS = 8192 };
    begin(TASKS);
    settle(&a, NULL);
    assert_int_equal(count(a.active_tasks), TASKS);
    assert_in_range(f.account.used_bytes, TASKS, 200 * TASKS);
    fixture_close(&f);
}

static bool gets_new_endpoint_table(struct streams_group_heartbeat_request *q)
{
    q->endpoint_information_epoch = 0;
    bool has_table = !fixture_beat(&f, q).partitions_by_user_endpoint.is_null;
    assert_int_equal(q->endpoint_information_epoch != 0, has_table);
    return has_table;
}

TEST(a_large_group_spreads_its_endpoint_tables_over_time)
{
    struct streams_endpoint endpoint = { slice_of_text("host"), 1 };
    int tables = 0;
    begin(10000);
    a.user_endpoint = &endpoint;
    settle(&a, NULL);
    for (int i = 0; i < 200; i++) tables += gets_new_endpoint_table(&a);
    assert_in_range(tables, 90, 110);
    fixture_wait(&f, 20);
    assert_true(gets_new_endpoint_table(&a));
    fixture_close(&f);
}

TEST(members_hurry_while_they_wait_for_tasks_but_not_while_a_source_is_missing)
{
    begin(2);
    assert_in_range(fixture_beat(&f, &a).heartbeat_interval_ms, 1, 1000);
    a.member_epoch = -1;
    fixture_beat(&f, &a);
    b.topology->subtopologies.at[0].source_topics.at[0] = slice_of_text("absent");
    assert_true(gets_status(&b, STREAMS_MISSING_SOURCE_TOPICS));
    assert_int_equal(fixture_beat(&f, &b).heartbeat_interval_ms, STREAMS_HEARTBEAT_INTERVAL_MS);
    fixture_close(&f);
}

TEST(an_application_without_a_changelog_skips_the_initial_delay)
{
    begin(2);
    a.topology->subtopologies.at[0].state_changelog_topics.n = 0;
    assert_int_equal(count(fixture_beat(&f, &a).active_tasks), 2);
    fixture_close(&f);
}
