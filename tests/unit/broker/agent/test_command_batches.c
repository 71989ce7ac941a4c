/* A broker's handling of start and stop commands that arrive in one message. */
#include <string.h>

#include "proto/gen/start_partition_raft_groups.h"
#include "proto/gen/stop_partition_raft_groups.h"
#include "tests/lib/c/test.h"
#include "tests/unit/broker/agent/agent_fixture.h"

enum { COMMANDS = 5 };

struct exchange {
    struct sending sending;
    bool has_ended;
    enum status result;
    uint32_t n;
    enum status results[COMMANDS];
};

static int setup(void **state)
{
    *state = world_new(1);
    return 0;
}

static int teardown(void **state)
{
    world_free(*state);
    return 0;
}

static void on_response(struct call *c, enum status result, struct reader *body)
{
    struct exchange *e = CONTAINER_OF(c, struct exchange, sending.call);
    struct start_partition_raft_groups_response starts = { 0 };
    struct stop_partition_raft_groups_response stops = { 0 };
    struct arena arena;
    e->has_ended = true;
    e->result = result;
    if (result != STATUS_OK) return;
    arena_init(&arena, KIB(64));
    if (e->sending.api_key == API_START_PARTITION_RAFT_GROUPS)
        start_partition_raft_groups_response_decode(body, 0, &arena, &starts);
    else
        stop_partition_raft_groups_response_decode(body, 0, &arena, &stops);
    assert_int_equal(reader_done(body), STATUS_OK);
    for (uint32_t i = 0; i < starts.results.n; i++)
        e->results[e->n++] = status_of_code(starts.results.at[i].error_code);
    for (uint32_t i = 0; i < stops.results.n; i++)
        e->results[e->n++] = status_of_code(stops.results.at[i].error_code);
    arena_close(&arena);
}

static void await_response(struct world *x, struct exchange *e, struct writer *w)
{
    call_send(&e->sending.call, w, 60000, on_response);
    for (int i = 0; i < 600 && !e->has_ended; i++) sim_run_for(x->sim, 100);
    assert_true(e->has_ended);
}

static void fill_starts(struct world *x, struct start_partition_raft_group_request *all, uint32_t n)
{
    for (uint32_t i = 0; i < n; i++) {
        all[i] = start_request(x, 1, 7 + i);
        all[i].raft_group += i;
        all[i].partition = (int32_t)i;
    }
}

static void send_starts(struct world *x, struct exchange *e,
                        struct start_partition_raft_group_request *all, uint32_t n)
{
    struct start_partition_raft_groups_request q = { .commands = { .at = all, .n = n } };
    struct writer w;
    *e = (struct exchange){ .result = STATUS_BUSY };
    send_begin(x, 1, &e->sending, API_START_PARTITION_RAFT_GROUPS, &w);
    start_partition_raft_groups_request_encode(&w, 0, &q);
    await_response(x, e, &w);
}

TEST(each_command_of_a_batch_has_its_own_result)
{
    struct world *x = *state;
    struct exchange e;
    struct start_partition_raft_group_request starts[COMMANDS];
    fill_starts(x, starts, COMMANDS);
    starts[1].raft_group = 1;
    starts[3].fence.term = 1;
    send_starts(x, &e, starts, COMMANDS);
    const enum status started[] = { STATUS_OK, STATUS_INVALID, STATUS_OK, STATUS_FENCED,
                                    STATUS_OK };
    assert_int_equal(e.n, COMMANDS);
    assert_memory_equal(e.results, started, sizeof started);
    assert_int_equal(catalog_count(x->brokers[0].b->catalog), 3);

    struct stop_partition_raft_group_request stops[2];
    stops[0] = stop_request(x, 99, false);
    stops[1] = stop_request(x, 7, false);
    struct stop_partition_raft_groups_request q = { .commands = { .at = stops, .n = 2 } };
    struct writer w;
    e = (struct exchange){ .result = STATUS_BUSY };
    send_begin(x, 1, &e.sending, API_STOP_PARTITION_RAFT_GROUPS, &w);
    stop_partition_raft_groups_request_encode(&w, 0, &q);
    await_response(x, &e, &w);
    assert_int_equal(e.n, 2);
    assert_int_equal(e.results[0], STATUS_NOT_FOUND);
    assert_int_equal(e.results[1], STATUS_OK);
    assert_int_equal(catalog_count(x->brokers[0].b->catalog), 2);
}

TEST(a_slow_batch_is_answered_in_time_and_completed_afterwards)
{
    struct world *x = *state;
    struct exchange e;
    struct start_partition_raft_group_request starts[COMMANDS];
    fill_starts(x, starts, COMMANDS);
    starts[0].partition = -1;
    sim_disk_fail_next(sim_process_disk(x->brokers[0].process), SIM_OP_SYNCFS, NULL, 1,
                       SIM_FAULT_HANG, 3000);
    send_starts(x, &e, starts, COMMANDS);
    assert_int_equal(e.results[0], STATUS_INVALID);
    for (size_t i = 1; i < COMMANDS; i++) assert_int_equal(e.results[i], STATUS_TIMED_OUT);
    sim_run_for(x->sim, 3000);
    assert_int_equal(catalog_count(x->brokers[0].b->catalog), COMMANDS - 1);
}

TEST(an_empty_batch_succeeds_and_an_oversized_one_starts_nothing)
{
    static struct start_partition_raft_group_request starts[LIMIT_COMMAND_BATCH + 1];
    struct world *x = *state;
    struct exchange e;
    send_starts(x, &e, starts, 0);
    assert_int_equal(e.result, STATUS_OK);
    assert_int_equal(e.n, 0);
    fill_starts(x, starts, LIMIT_COMMAND_BATCH + 1);
    send_starts(x, &e, starts, LIMIT_COMMAND_BATCH + 1);
    assert_int_not_equal(e.result, STATUS_OK);
    assert_int_equal(catalog_count(x->brokers[0].b->catalog), 0);
}

TEST_FIXTURE(setup, teardown)
