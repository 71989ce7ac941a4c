#include "common/remote/remote_usage.h"
#include "tests/lib/c/test.h"

TEST(partition_counts_once_with_its_newest_leader_and_any_replicas_error)
{
    struct remote_usage at[] = {
        { .partition = 1, .upload_lag_ms = -1 },
        { .partition = 0,
          .term = 4,
          .reported_partitions = 1,
          .remote_bytes = 10,
          .upload_lag_ms = 99 },
        { .partition = 0,
          .damaged_objects = 2,
          .upload_lag_ms = -1,
          .error = slice_of_text("corrupt") },
        { .partition = 0,
          .term = 5,
          .reported_partitions = 1,
          .remote_bytes = 12,
          .upload_lag_ms = 7 },
        { .topic_id = { { 1 } }, .partition = -1, .reported_partitions = 2 },
        { .topic_id = { { 1 } }, .partition = -1, .reported_partitions = 3 },
    };
    struct remote_usage_array rows = { .at = at, .n = 6 };
    remote_usage_merge(&rows);
    assert_int_equal(rows.n, 4);
    assert_int_equal(remote_usage_topic_rows(at, rows.n), 2);
    struct remote_usage sum = remote_usage_sum(at, 2);
    assert_int_equal(sum.reported_partitions, 1);
    assert_int_equal(sum.remote_bytes, 12);
    assert_int_equal(sum.upload_lag_ms, 7);
    assert_int_equal(sum.damaged_objects, 2);
    assert_true(slice_equal_text(sum.error, "corrupt"));
    assert_int_equal(remote_usage_sum(at + 2, 2).reported_partitions, 5);
}
