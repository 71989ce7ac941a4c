#include <stdlib.h>
#include <string.h>

#include "broker/agent/producer_ids.h"
#include "proto/gen/allocate_producer_ids.h"
#include "proto/status_code.h"
#include "tests/lib/c/test.h"
#include "tests/unit/broker/agent/fake_controller.h"

enum { BLOCK = 10000 };

struct fixture {
    struct sim *sim;
    struct sim_disk *disk;
    struct sim_process *broker;
    struct fake_controller controller;
    struct client *client;
    struct producer_ids *ids;
    int64_t next_block;
    int asked;
    bool is_down;
    struct err err;
};

static void handle_allocate(struct request *take_r)
{
    struct fixture *x = fake_of(take_r)->test;
    struct allocate_producer_ids_request q;
    struct allocate_producer_ids_response a;
    struct writer w;
    allocate_producer_ids_request_decode(&take_r->body, 0, &take_r->arena, &q);
    assert_int_equal(reader_done(&take_r->body), STATUS_OK);
    assert_int_equal(q.broker_id, 2);
    allocate_producer_ids_response_init(&a);
    if (x->is_down) {
        a.error_code = status_code(STATUS_NOT_READY);
    } else {
        x->asked++;
        a.first = x->next_block;
        a.count = BLOCK;
        x->next_block += BLOCK;
    }
    request_begin_answer(take_r, &w);
    allocate_producer_ids_response_encode(&w, 0, &a);
    request_answer(take_r, &w);
}

static const struct api_row rows[] = {
    { API_ALLOCATE_PRODUCER_IDS, API_INTER_BROKER, LISTENER_CONTROL, NULL, handle_allocate, NULL,
      "Nothing", .is_raw = true },
};

static void begin(struct fixture *x)
{
    struct env *env = sim_process_env(x->broker);
    struct env_address at = { "controller", 9190 };
    x->client =
        client_new(&(struct client_opts){ .env = env, .controllers = &at, .controllers_n = 1 });
    assert_int_equal(producer_ids_open(env, "data", 2, sim_process_incarnation(x->broker),
                                       x->client, &x->ids, &x->err),
                     STATUS_OK);
    sim_process_set_root(x->broker, x->client, NULL); /* buried with the process */
    producer_ids_start(x->ids);
}

static int setup(void **state)
{
    static struct fixture x;
    x = (struct fixture){ .sim = sim_new(11, NULL) };
    x.disk = sim_disk_new(x.sim, NULL);
    x.broker = sim_process_new(x.sim, "broker", x.disk);
    struct sim_process *c = sim_process_new(x.sim, "controller", sim_disk_new(x.sim, NULL));
    fake_controller_open(&x.controller, c, rows, 1, (struct uuid){ { 1 } }, &x);
    env_path_make_folder(sim_process_env(x.broker), "data");
    env_path_sync_folder(sim_process_env(x.broker), ".");
    begin(&x);
    *state = &x;
    return 0;
}

static void end(struct fixture *x)
{
    bool ids_closed = false, client_closed = false;
    producer_ids_close(x->ids, fake_on_closed, &ids_closed);
    sim_run_for(x->sim, 100);
    assert_true(ids_closed);
    client_close(x->client, fake_on_closed, &client_closed);
    sim_run_for(x->sim, 100);
    assert_true(client_closed);
    producer_ids_free(x->ids);
    client_free(x->client);
}

static int teardown(void **state)
{
    struct fixture *x = *state;
    end(x);
    fake_controller_close(&x->controller, x->sim);
    sim_free(x->sim);
    return 0;
}

/* The process dies; its memory is not ours any more, but the ids it handed out are. */
static void kill_and_restart(struct fixture *x, enum sim_crash how)
{
    sim_process_crash(x->broker, how);
    producer_ids_free(x->ids);
    sim_process_restart(x->broker);
    begin(x);
}

static int64_t take(struct fixture *x)
{
    int64_t id = -1;
    for (int i = 0; i < 1000; i++) {
        if (producer_ids_next(x->ids, &id) == STATUS_OK) return id;
        sim_run_for(x->sim, 10);
    }
    fail_msg("no id came");
    return -1;
}

TEST(ids_are_handed_out_once_each_in_order)
{
    struct fixture *x = *state;
    int64_t before = take(x);
    assert_int_equal(before, 0);
    for (int i = 0; i < 3 * BLOCK; i++) {
        int64_t id = take(x);
        assert_true(id > before);
        before = id;
    }
    assert_true(x->asked >= 4);
}

TEST(the_next_block_is_asked_for_when_half_is_used)
{
    struct fixture *x = *state;
    for (int i = 0; i < BLOCK / 2 - 2 * PRODUCER_IDS_STEP; i++) take(x);
    sim_run_for(x->sim, 1000);
    assert_int_equal(x->asked, 1);
    for (int i = 0; i < 2 * PRODUCER_IDS_STEP + 1; i++) take(x);
    sim_run_for(x->sim, 1000);
    assert_int_equal(x->asked, 2);
}

TEST(a_restart_skips_the_rest_of_a_step_and_needs_no_controller)
{
    struct fixture *x = *state;
    int64_t last = -1;
    for (int i = 0; i < 10; i++) last = take(x);
    sim_run_for(x->sim, 1000);
    x->is_down = true;
    kill_and_restart(x, SIM_POWER_LOSS);
    int64_t id = take(x);
    assert_true(id > last);
    assert_true(id <= last + 2 * PRODUCER_IDS_STEP);
    assert_int_equal(x->asked, 1);
}

/* Whatever the moment: an id that was handed out never comes again. */
TEST(a_crash_at_any_moment_repeats_no_id)
{
    struct fixture *x = *state;
    int64_t last = -1;
    int crashes = 0;
    for (uint64_t at = 1; at <= 40; at++) {
        sim_disk_crash_at(x->disk, at % 9 + 1, SIM_CRASH_LOSES_CACHE);
        for (int i = 0; i < 3000 && sim_process_is_alive(x->broker); i++) {
            int64_t id;
            if (producer_ids_next(x->ids, &id) != STATUS_OK) {
                sim_run_for(x->sim, 10);
                continue;
            }
            assert_true(id > last);
            last = id;
        }
        crashes += !sim_process_is_alive(x->broker);
        sim_disk_crash_at(x->disk, 0, 0);
        if (sim_process_is_alive(x->broker)) sim_process_crash(x->broker, SIM_CRASH_LOSES_CACHE);
        producer_ids_free(x->ids);
        sim_process_restart(x->broker);
        begin(x);
    }
    assert_true(crashes > 5);
    assert_true(last > 10000);
}

struct waiter {
    struct producer_id_wait op;
    int called;
    enum status result;
    int64_t id;
};

static void on_id(struct producer_id_wait *op, enum status result, int64_t id)
{
    struct waiter *w = CONTAINER_OF(op, struct waiter, op);
    w->called++;
    w->result = result;
    w->id = id;
}

static void wait_start(struct fixture *x, struct waiter *w, uint64_t timeout_ms)
{
    w->op = (struct producer_id_wait){ .cb = on_id, .timeout_ms = timeout_ms };
    producer_ids_wait(x->ids, &w->op);
    assert_int_equal(w->called, 0);
}

TEST(waiters_are_served_in_order_when_the_block_comes)
{
    struct fixture *x = *state;
    struct waiter w[3] = { 0 };
    x->is_down = true;
    for (int i = 0; i < 3; i++) wait_start(x, &w[i], 60000);
    sim_run_for(x->sim, 3000);
    assert_int_equal(w[0].called, 0);
    x->is_down = false;
    sim_run_for(x->sim, 5000);
    for (int i = 0; i < 3; i++) {
        assert_int_equal(w[i].called, 1);
        assert_int_equal(w[i].result, STATUS_OK);
        assert_int_equal(w[i].id, i);
    }
}

TEST(a_waiter_hears_that_its_time_is_over)
{
    struct fixture *x = *state;
    struct waiter w = { 0 };
    x->is_down = true;
    wait_start(x, &w, 500);
    sim_run_for(x->sim, 1000);
    assert_int_equal(w.called, 1);
    assert_int_equal(w.result, STATUS_TIMED_OUT);
}

TEST(a_forgotten_waiter_takes_no_id)
{
    struct fixture *x = *state;
    struct waiter w[2] = { 0 };
    wait_start(x, &w[0], 60000);
    wait_start(x, &w[1], 60000);
    producer_ids_forget(&w[0].op);
    sim_run_for(x->sim, 5000);
    assert_int_equal(w[0].called, 0);
    assert_int_equal(w[1].id, 0);
}

TEST(without_room_ids_below_the_mark_are_still_handed_out)
{
    struct fixture *x = *state;
    int64_t first = take(x), id;
    sim_run_for(x->sim, 1000);
    sim_disk_fail_always(x->disk, SIM_OP_WRITE | SIM_OP_CREATE, "*producer-ids*", SIM_FAULT_FULL,
                         0);
    for (int i = 0; i < PRODUCER_IDS_STEP - 1; i++) assert_int_equal(take(x), first + 1 + i);
    sim_run_for(x->sim, 5000);
    assert_int_equal(producer_ids_next(x->ids, &id), STATUS_BUSY);
    sim_disk_heal(x->disk);
    sim_run_for(x->sim, 5000);
    assert_int_equal(take(x), first + PRODUCER_IDS_STEP);
}

TEST(of_a_damaged_file_no_id_is_used)
{
    struct fixture *x = *state;
    size_t n;
    take(x);
    sim_run_for(x->sim, 1000);
    free(sim_disk_read(x->disk, "data/producer-ids", &n));
    for (size_t i = 0; i < n; i++) {
        int64_t id;
        int64_t block = x->next_block;
        sim_process_crash(x->broker, SIM_KILL);
        producer_ids_free(x->ids);
        sim_disk_flip(x->disk, "data/producer-ids", i, (unsigned)(i % 8));
        sim_process_restart(x->broker);
        begin(x);
        assert_int_equal(producer_ids_next(x->ids, &id), STATUS_BUSY);
        id = take(x);
        assert_int_equal(id, block); /* the first of a new block */
        sim_run_for(x->sim, 1000);
    }
}

TEST(of_a_file_that_the_disk_does_not_read_no_id_is_used)
{
    struct fixture *x = *state;
    take(x);
    sim_run_for(x->sim, 1000);
    int64_t block = x->next_block;
    sim_process_crash(x->broker, SIM_KILL);
    producer_ids_free(x->ids);
    sim_disk_break(x->disk, "data/producer-ids", 0, 1);
    sim_process_restart(x->broker);
    begin(x);
    assert_int_equal(take(x), block);
}

TEST_FIXTURE(setup, teardown)
