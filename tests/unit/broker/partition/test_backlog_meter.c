#include "broker/partition/backlog_meter.h"
#include "tests/lib/c/test.h"

enum { BATCHES = 3000, BATCH_BYTES_MAX = 900 };

static void check_limit(uint64_t limit_bytes)
{
    uint64_t positions[BATCHES + 1] = { 0 };
    uint64_t error_bytes = (limit_bytes / BACKLOG_MARKS_PER_LIMIT) + BATCH_BYTES_MAX;
    struct backlog_meter m;
    backlog_meter_init(&m, limit_bytes, 0);
    for (uint64_t end = 1; end <= BATCHES; end++) {
        uint64_t size_bytes = end % 100 < 70 ? 70 : BATCH_BYTES_MAX;
        positions[end] = positions[end - 1] + size_bytes;
        backlog_meter_add(&m, end, size_bytes);
        assert_int_equal(backlog_meter_bytes_from(&m, end), 0);
        for (uint64_t from = 0; from < end; from += 37) {
            uint64_t exact = positions[end] - positions[from],
                     measured = backlog_meter_bytes_from(&m, from);
            if (measured > 2 * limit_bytes && exact > 2 * limit_bytes) continue;
            assert_true(measured <= exact + error_bytes && measured + error_bytes >= exact);
        }
    }
}

TEST(uneven_batches_are_measured_within_one_step_up_to_twice_the_limit)
{
    static const uint64_t limits[] = { 0, 63, 5000, 100000, INT64_MAX };
    for (size_t i = 0; i < sizeof limits / sizeof *limits; i++) check_limit(limits[i]);
}

TEST(the_records_of_one_batch_get_equal_shares)
{
    struct backlog_meter m;
    backlog_meter_init(&m, 100, 50);
    backlog_meter_add(&m, 54, 400);
    assert_int_equal(backlog_meter_bytes_from(&m, 0), 400);
    assert_int_equal(backlog_meter_bytes_from(&m, 53), 100);
}
