#include "tests/lib/c/test.h"
#include "tests/unit/common/rpc/secured.h"

enum { RATE = 10000, BURST = 10 * RATE };

static int setup(void **state)
{
    struct world *w = *state = world_new(1, 0);
    set_tables(w, &(struct access_tables){ 0 });
    connect_to(w, OPEN_PORT);
    return 0;
}

static void set_quota(struct world *w, const char *key, double value)
{
    struct stored_quota row = { .key = slice_of_text(key), .value = value };
    if (strcmp(key, "connection_creation_rate") == 0)
        row.ip_match = STORED_MATCH_DEFAULT;
    else
        row.user_match = STORED_MATCH_DEFAULT;
    set_tables(w, &(struct access_tables){ .quotas = { .at = &row, .n = 1 } });
}

static const char *records(size_t n)
{
    static char text[2 * BURST + 1];
    memset(text, 'x', n);
    text[n] = '\0';
    return text;
}

static struct reader await_response(struct world *w, int16_t key, int16_t version)
{
    struct reader r = reader_of(await_frame(w));
    response_header_decode(&r, key, version);
    return r;
}

static int32_t produce(struct world *w, size_t n)
{
    raw_send(&w->raw, API_PRODUCE, 3, records(n));
    struct reader r = await_response(w, API_PRODUCE, 3);
    return read_int32(&r);
}

static void assert_within_a_tenth(double value, double expected)
{
    if (value < 0.9 * expected || value > 1.1 * expected)
        fail_msg("%f is not within 10 %% of %f", value, expected);
}

/* The client neither waits for responses nor looks at them, like one with acks=0. */
TEST(producer_at_ten_times_its_quota_is_held_within_a_tenth)
{
    struct world *w = *state;
    set_quota(w, "producer_byte_rate", RATE);
    for (int s = 0; s < 200; s++) {
        raw_send(&w->raw, API_PRODUCE, 3, records(10 * RATE));
        sim_run_for(w->sim, 1000);
    }
    assert_false(w->raw.has_ended);
    assert_within_a_tenth((double)(w->handled_bytes - BURST) / 200, RATE);
}

TEST(response_comes_at_once_and_the_next_request_waits)
{
    struct world *w = *state;
    set_quota(w, "producer_byte_rate", RATE);
    assert_int_equal(produce(w, BURST / 2), 0);
    uint64_t begun_ms = sim_now_ms(w->sim);
    assert_within_a_tenth(produce(w, BURST), 5000);
    assert_true(sim_now_ms(w->sim) - begun_ms < 100);
    assert_string_equal(who_am_i(w), "User:ANONYMOUS");
    assert_within_a_tenth((double)(sim_now_ms(w->sim) - begun_ms), 5000);
    assert_true(metric(w, "quota_throttled_total{quota=\"producer_byte_rate\","
                          "principal=\"User:ANONYMOUS\"}") == 1);
}

TEST(muted_time_is_not_a_stall_even_if_memory_is_short)
{
    struct world *w = *state;
    set_quota(w, "producer_byte_rate", 1000);
    assert_true(produce(w, BURST) > 80000);
    raw_send_bytes(&w->raw, "\0\0\0\x0a\0\x03\0\x01\0\0", 10);
    account_add(&w->account, w->account.limit_bytes * 7 / 8);
    sim_run_for(w->sim, 80000);
    account_subtract(&w->account, w->account.limit_bytes * 7 / 8);
    raw_send_bytes(&w->raw, "\0\x09\0\0", 4);
    assert_false(slice_is_null(await_frame(w)));
}

TEST(raising_a_quota_ends_the_wait)
{
    struct world *w = *state;
    set_quota(w, "producer_byte_rate", 1);
    assert_true(produce(w, BURST) > 100000);
    set_quota(w, "producer_byte_rate", 1e9);
    uint64_t begun_ms = sim_now_ms(w->sim);
    assert_int_equal(produce(w, BURST), 0);
    assert_true(sim_now_ms(w->sim) - begun_ms < 100);
}

static size_t fetch(struct world *w, int32_t *throttle_ms)
{
    raw_send(&w->raw, API_FETCH, 4, "");
    struct reader r = await_response(w, API_FETCH, 4);
    *throttle_ms = read_int32(&r);
    return reader_left(&r);
}

TEST(consumer_is_held_to_its_quota_and_reconnecting_gains_nothing)
{
    struct world *w = *state;
    int32_t throttle_ms = 0;
    size_t bytes = 0;
    set_quota(w, "consumer_byte_rate", 1000);
    while (throttle_ms == 0) fetch(w, &throttle_ms);
    uint64_t begun_ms = sim_now_ms(w->sim);
    for (int i = 0; i < 30; i++) bytes += fetch(w, &throttle_ms);
    assert_within_a_tenth((double)bytes * 1000 / (double)(sim_now_ms(w->sim) - begun_ms), 1000);
    connect_to(w, OPEN_PORT);
    assert_int_equal(fetch(w, &throttle_ms), 0);
    assert_true(throttle_ms > 0);
}

static bool create_15_partitions(struct world *w, int16_t version, int32_t *throttle_ms)
{
    raw_send(&w->raw, API_CREATE_TOPICS, version, "");
    struct reader r = await_response(w, API_CREATE_TOPICS, version);
    *throttle_ms = read_int32(&r);
    return read_bool(&r);
}

TEST(mutations_are_rejected_in_debt_unless_the_version_predates_the_error)
{
    struct world *w = *state;
    int32_t throttle_ms;
    set_quota(w, "controller_mutation_rate", 1);
    assert_true(create_15_partitions(w, 6, &throttle_ms));
    assert_int_equal(throttle_ms, 0);
    assert_false(create_15_partitions(w, 6, &throttle_ms));
    assert_within_a_tenth(throttle_ms, 5000);
    connect_to(w, OPEN_PORT);
    assert_true(create_15_partitions(w, 5, &throttle_ms));
    assert_within_a_tenth(throttle_ms, 20000);
    assert_true(create_15_partitions(w, 6, &throttle_ms));
}

TEST(connections_beyond_the_creation_rate_are_closed)
{
    struct world *w = *state;
    set_quota(w, "connection_creation_rate", 1);
    for (int i = 0; i <= 10; i++) {
        connect_to(w, OPEN_PORT);
        assert_int_equal(is_disconnected(w), i == 10);
    }
    connect_to(w, CONTROL_PORT);
    assert_false(is_disconnected(w));
    sim_run_for(w->sim, 1000);
    connect_to(w, OPEN_PORT);
    assert_false(is_disconnected(w));
}

TEST(nodes_are_exempt)
{
    struct world *w = *state;
    set_quota(w, "producer_byte_rate", 1);
    connect_to(w, CONTROL_PORT);
    raw_send(&w->raw, API_HELLO, 0, "");
    await_frame(w);
    assert_int_equal(produce(w, BURST), 0);
}

TEST_FIXTURE(setup, teardown)
