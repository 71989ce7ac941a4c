/* Replicas that are erased together share the syncs of the two parent directories. */
#include "tests/lib/c/test.h"
#include "tests/unit/broker/partition/lone_catalog.h"

enum { REPLICAS = 8 };

/* The last replica does not exist. */
static void erase_all(struct fixture *x, struct stop stops[REPLICAS + 1])
{
    open_all(x);
    for (uint64_t id = 1; id <= REPLICAS; id++) {
        start_founder(x, id);
        assert_int_equal(stop(x, id, false), STATUS_OK);
    }
    for (size_t i = 0; i <= REPLICAS; i++) {
        stops[i] = stop_of(i + 1, true);
        catalog_stop(x->c, &stops[i].op);
    }
}

TEST(moves_to_the_trash_share_their_syncs_and_are_durable)
{
    struct fixture *x = *state;
    struct stop stops[REPLICAS + 1];
    erase_all(x, stops);
    uint64_t syncs = sim_disk_ops(x->s.disk, SIM_OP_SYNC_FOLDER);
    sim_run_for(x->s.sim, 2000);
    assert_in_range(sim_disk_ops(x->s.disk, SIM_OP_SYNC_FOLDER) - syncs, 0, 4);
    for (size_t i = 0; i <= REPLICAS; i++) {
        assert_int_equal(stops[i].called, 1);
        assert_int_equal(stops[i].result, STATUS_OK);
    }
    lose_everything_unsynced(x);
    reboot(x, SIM_POWER_LOSS);
    for (uint64_t id = 1; id <= REPLICAS; id++) assert_true(is_in(x, id, "trash"));
}

TEST(a_shutdown_answers_the_erasures_that_wait)
{
    struct fixture *x = *state;
    struct stop stops[REPLICAS + 1];
    bool is_quiet = false;
    erase_all(x, stops);
    catalog_quiet(x->c, set_flag, &is_quiet);
    sim_run_for(x->s.sim, 2000);
    assert_true(is_quiet);
    for (size_t i = 0; i <= REPLICAS; i++) {
        assert_int_equal(stops[i].called, 1);
        assert_int_equal(stops[i].result, i == 0 ? STATUS_OK : STATUS_CLOSED);
    }
    assert_true(is_in(x, REPLICAS, "partitions"));
}

TEST_FIXTURE(setup, teardown)
