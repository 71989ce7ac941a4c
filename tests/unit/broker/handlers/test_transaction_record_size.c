/* The record that ends a transaction is larger than the one that began it, and both must fit
 * max.message.bytes of __transaction_state. */
#include <stdio.h>

#include "tests/lib/c/test.h"
#include "tests/unit/broker/handlers/transactions_fixture.h"

struct size_limit {
    struct partition *partition;
    int32_t size_bytes;
};

static void configure(void *arg)
{
    const struct size_limit *limit = arg;
    struct topic_config config = partition_spec(limit->partition)->config;
    config.max_message_bytes = limit->size_bytes;
    partition_configure(limit->partition, &config);
}

static void limit_records(struct scene *s, int32_t size_bytes)
{
    struct size_limit limit = { shard_of(s)->partition, size_bytes };
    sim_process_call(flotilla_process(s->f, BROKER(coordinator_of(s))), configure, &limit);
}

TEST(a_transaction_that_barely_fits_the_record_size_limit_can_end)
{
    enum { TOO_SMALL_BYTES = 140, ENOUGH_BYTES = 400, STEP_BYTES = 8 };
    struct scene *s = *state;
    struct producer p = producer_new(s, "a", KIP890);
    int32_t size_bytes = TOO_SMALL_BYTES;
    limit_records(s, size_bytes);
    assert_int_equal(enrol(&p, 0), KAFKA_COORDINATOR_NOT_AVAILABLE);
    do {
        size_bytes += STEP_BYTES;
        assert_true(size_bytes < ENOUGH_BYTES);
        limit_records(s, size_bytes);
    } while (enrol(&p, 0) != KAFKA_NONE);
    send_record(&p, 0, "a");
    assert_int_equal(end(&p, COMMIT), KAFKA_NONE);
    assert_stable_log(s, 0, "a+");
}

TEST_FIXTURE(scene_setup, scene_teardown)
