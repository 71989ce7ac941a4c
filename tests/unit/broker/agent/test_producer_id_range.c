#include "broker/agent/producer_id_range.h"
#include "tests/lib/c/test.h"

TEST(same_number_gives_other_ids_in_another_cluster_or_life)
{
    const struct identity broker = { .cluster_id = { { 1 } }, .draw = 7 };
    const struct identity of_standby = { .cluster_id = { { 2 } }, .draw = 7 };
    const struct identity rolled_back = { .cluster_id = { { 1 } }, .draw = 8 };
    assert_int_not_equal(producer_id_range_map(&broker, 0), producer_id_range_map(&of_standby, 0));
    assert_int_not_equal(producer_id_range_map(&broker, 0), producer_id_range_map(&rolled_back, 0));
}

TEST(ids_are_above_those_of_kafka_and_exact_in_json)
{
    const uint64_t extremes[] = { 0, (1 << 21) - 257, UINT32_MAX, INT64_MAX };
    for (size_t draw = 0; draw < 4; draw++) {
        for (size_t number = 0; number < 4; number++) {
            int64_t id = producer_id_range_map(&(struct identity){ .draw = extremes[draw] },
                                               (int64_t)extremes[number]);
            assert_true(id >= INT64_C(1) << 40 && id < INT64_C(1) << 53);
        }
    }
}
