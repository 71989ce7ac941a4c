/* A failed sync ends the process; what follows is as safe as if it had never happened. No room is no
 * such failure: the replica stops, the others go on, it comes back by itself. */
#include "tests/lib/c/test.h"
#include "tests/unit/common/storage/stories.h"

static uint64_t operations_of(const struct story *story, uint64_t seed, unsigned ops)
{
    struct world *w = world_before(story, seed);
    uint64_t before = sim_disk_ops(w->s.disk, ops);
    story->then(w);
    settle(w);
    uint64_t n = sim_disk_ops(w->s.disk, ops) - before;
    world_free(w);
    return n;
}

/* ---- failed syncs ---- */

enum { ANY_SYNC = SIM_OP_SYNC | SIM_OP_SYNCFS | SIM_OP_SYNC_FOLDER };

/* The nth sync fails and leaves `kept` on disk; the cache says all of it is there. Restarted, the next
 * sync says OK; then the power fails. */
static bool fail_sync(const struct story *story, uint64_t seed, uint64_t n, uint64_t kept)
{
    struct world *w = world_before(story, seed);
    sim_disk_fail_next(w->s.disk, ANY_SYNC, NULL, (uint32_t)n, SIM_FAULT_IO, kept);
    story->then(w);
    settle(w);
    bool died = !alive(w);
    sim_disk_heal(w->s.disk);
    expect_start(w, world_restart(w, SIM_KILL));
    expect_goes_on(w);
    world_free(w);
    return died;
}

TEST(after_any_failed_sync_nothing_that_is_acknowledged_later_is_lost)
{
    uint64_t died = 0, all = 0;
    for (size_t s = 0; s < STORIES; s++) {
        for (uint64_t k = 1; k <= 5; k++) {
            uint64_t seed = k < 5 ? k : JOURNAL_SEED + s % 2;
            uint64_t n = operations_of(&stories[s], seed, ANY_SYNC);
            for (uint64_t i = 1; i <= n; i++, all++)
                died += fail_sync(&stories[s], seed, i, seed % 3);
        }
    }
    /* all but those of syncfs, whose files may turn out to be sound */
    assert_true(died > all * 9 / 10);
}

TEST(a_page_that_the_kernel_failed_to_write_back_is_noticed_by_the_sync)
{
    struct world *w = world_new(1);
    append_records(w, 1, 100);
    settle(w);
    sim_disk_fail_next(w->s.disk, SIM_OP_WRITE, "*.log", 1, SIM_FAULT_WRITEBACK, 0);
    append_records(w, 1, 100);
    settle(w);
    assert_false(alive(w));
    assert_int_equal(w->durable, BASE + 1);
    expect_start(w, world_restart(w, SIM_KILL));
    expect_goes_on(w);
    world_free(w);
}

TEST(a_failed_write_ends_the_process)
{
    struct world *w = world_new(1);
    sim_disk_fail_next(w->s.disk, SIM_OP_WRITE, "*.log", 1, SIM_FAULT_IO, 0);
    append_records(w, 1, 100);
    settle(w);
    assert_false(alive(w));
    assert_non_null(strstr(sim_process_fatal(w->s.process), "write failed"));
    expect_start(w, world_restart(w, SIM_POWER_LOSS));
    expect_goes_on(w);
    world_free(w);
}

/* Its blocks are worn out, those of all other logs are not: each start would end there. */
TEST(a_log_that_takes_no_writes_at_a_start_ends_no_process)
{
    static const char *const files[] = { "*.log", "*.index" };
    static const unsigned ops[] = { SIM_OP_WRITE, SIM_OP_SYNC };
    for (size_t i = 0; i < 4; i++) {
        struct world *w = world_new(1);
        for (int k = 0; k < 5; k++) append_records(w, 1, 100);
        run_ms(w, 2000); /* index records are written, */
        append_records(w, 1, 100);
        settle(w); /* and of the last entry none */
        sim_process_crash(w->s.process, SIM_KILL);
        sim_disk_fail_always(w->s.disk, ops[i / 2], files[i % 2], SIM_FAULT_IO, 0);
        assert_int_equal(world_restart(w, SIM_KILL), STATUS_IO);
        assert_non_null(strstr(w->why, "cannot be written"));
        assert_true(alive(w));
        sim_disk_heal(w->s.disk);
        assert_int_equal(world_reopen(w), STATUS_OK); /* what the cache has is written once more */
        expect_found(w);
        expect_goes_on(w);
        world_free(w);
    }
}

/* A failed sync of the index leaves its records in the cache alone, page by page. They are written again
 * before a checkpoint or a roll relies on them. */
TEST(index_records_that_a_failed_sync_lost_are_written_again)
{
    struct world *w = malloc(sizeof *w);
    world_init(w, 2, NULL);
    w->segment_bytes = 30000;
    assert_int_equal(world_start(w), STATUS_OK);
    assert_true(world_promise(w));
    for (int i = 0; i < 150; i++) append_records(w, 1, 5);
    settle(w);
    sim_disk_fail_next(w->s.disk, SIM_OP_SYNC, "*.index", 1, SIM_FAULT_IO, 1);
    run_ms(w, 12000);
    assert_false(alive(w));
    assert_int_equal(world_restart(w, SIM_KILL), STATUS_OK);
    expect_found(w);
    while (model(w)->n < 600) append_records(w, 1, 5);
    settle(w);
    assert_int_equal(checkpoint(w, model_last(w), 0, ""), STATUS_OK);
    sim_disk_options(w->s.disk)->loss = SIM_LOSS_ALL;
    assert_int_equal(world_restart(w, SIM_POWER_LOSS), STATUS_OK);
    expect_found(w); /* the first segment is below the checkpoint: it is not looked at, but read */
    world_free(w);
}

/* The tests see a sync that is missing: with a disk that lies they must fail. */
TEST(a_disk_that_lies_about_the_logs_syncs_loses_what_was_acknowledged)
{
    struct world *w = world_new(1);
    struct rlog_facts facts;
    sim_disk_options(w->s.disk)->loss = SIM_LOSS_ALL;
    sim_disk_fail_always(w->s.disk, ANY_SYNC, "*.log", SIM_FAULT_LIE, 0);
    append_records(w, 1, 100);
    settle(w);
    assert_int_equal(w->durable, BASE + 1);
    enum status s = world_restart(w, SIM_POWER_LOSS);
    if (s == STATUS_OK) {
        rlog_facts(w->log, &facts);
        assert_true(facts.last_index < w->durable);
    } else {
        assert_int_equal(s, STATUS_FAULTY);
    }
    world_free(w);
}

/* ---- no room ---- */

enum { NEEDS_ROOM = SIM_OP_WRITE | SIM_OP_CREATE | SIM_OP_MAKE_FOLDER | SIM_OP_RENAME };

/* The nth operation of the replica that may need room meets ENOSPC (hard states have theirs). */
static void fill_at(const struct story *story, uint64_t seed, uint64_t n)
{
    struct world *w = world_before(story, seed);
    sim_disk_fail_next(w->s.disk, NEEDS_ROOM, FOLDER "*", (uint32_t)n, SIM_FAULT_FULL, 0);
    story->then(w);
    settle(w);
    run_ms(w, 3000);
    sim_disk_heal(w->s.disk);
    if (!alive(w)) print_error("%s: %s\n", story->name, sim_process_fatal(w->s.process));
    assert_true(alive(w));
    if (w->log != NULL && w->full_first != 0) {
        /* as its owner does: closed, and opened again when there is room */
        assert_true(w->full_first > w->durable);
        assert_true(world_close(w));
        expect_start(w, world_reopen(w));
    } else {
        expect_start(w, world_restart(w, SIM_POWER_LOSS));
    }
    expect_goes_on(w);
    world_free(w);
}

TEST(no_room_at_any_write_stops_the_replica_and_loses_nothing)
{
    for (size_t s = 0; s < STORIES; s++) {
        for (uint64_t k = 1; k <= 4; k++) {
            uint64_t seed = k < 4 ? k : JOURNAL_SEED + s % 2;
            uint64_t n = operations_of(&stories[s], seed, NEEDS_ROOM);
            for (uint64_t i = 1; i <= n; i++) fill_at(&stories[s], seed, i);
        }
    }
}

TEST(a_full_disk_tells_the_owner_once_and_the_log_comes_back)
{
    struct world *w = world_new(1);
    append_records(w, 1, 3000);
    settle(w);
    sim_disk_set_others(w->s.disk, sim_disk_options(w->s.disk)->size_bytes);
    for (int i = 0; i < 4; i++) append_records(w, 1, 3000);
    settle(w);
    append_records(w, 1, 3000);
    settle(w);
    assert_true(alive(w));
    assert_int_equal(w->durable, BASE + 1);
    assert_int_equal(w->full_first, BASE + 2); /* the fixture asserts: once */
    assert_true(world_close(w));
    /* what is there can be read while the disk is full; the unsynced tail is cut */
    assert_int_equal(world_reopen(w), STATUS_OK);
    expect_found(w);
    sim_disk_set_others(w->s.disk, 0);
    append_records(w, 1, 3000);
    settle(w);
    assert_int_equal(w->durable, model_last(w));
    assert_int_equal(w->full_first, 0);
    world_free(w);
}

/* To truncate a file behind its end makes it longer, and an index is believed as far as it goes. */
TEST(a_cut_of_what_found_no_room_seals_nothing)
{
    struct world *w = world_new(1);
    sim_disk_fail_next(w->s.disk, SIM_OP_WRITE, "*.log", 1, SIM_FAULT_HANG, 100);
    append_records(w, 1, 3000);
    run_ms(w, 50);
    for (int i = 0; i < 4; i++) append_records(w, 1, 3000); /* all in the next round */
    sim_disk_set_others(w->s.disk, sim_disk_options(w->s.disk)->size_bytes);
    sim_disk_fail_next(w->s.disk, SIM_OP_WRITE, "*.log", 1, SIM_FAULT_HANG, 100);
    run_ms(w, 100);
    cut(w, BASE + 4);
    settle(w);
    assert_true(world_close(w));
    sim_disk_set_others(w->s.disk, 0);
    assert_int_equal(world_reopen(w), STATUS_OK);
    world_free(w);
}

/* Its records wait while there is no room, and do not keep the processor busy with it. */
TEST(an_index_without_room_is_tried_again_in_a_second_not_at_once)
{
    struct world *w = world_new(1);
    sim_disk_fail_always(w->s.disk, SIM_OP_WRITE, "*.index", SIM_FAULT_FULL, 0);
    for (int i = 0; i < 200; i++) append_records(w, 1, 5);
    settle(w);
    run_ms(w, 10000);
    assert_int_equal(w->durable, model_last(w));
    assert_in_range(sim_disk_faults_met(w->s.disk), 5, 15);
    sim_disk_heal(w->s.disk);
    run_ms(w, 12000);
    assert_true(world_close(w));
    assert_int_equal(world_reopen(w), STATUS_OK);
    expect_found(w);
    world_free(w);
}

TEST(votes_are_taken_on_a_full_disk)
{
    struct world *w = world_new(1);
    sim_disk_set_others(w->s.disk, sim_disk_options(w->s.disk)->size_bytes);
    w->term = 5;
    assert_true(world_promise(w));
    assert_int_equal(world_restart(w, SIM_POWER_LOSS),
                     STATUS_DISK_FULL); /* written anew at start */
    sim_disk_set_others(w->s.disk, 0);
    assert_int_equal(world_restart(w, SIM_KILL), STATUS_OK);
    struct hard_state_value value;
    assert_int_equal(hard_state_get(w->shard.hard_state, GROUP, REPLICA, &value), STATUS_OK);
    assert_int_equal(value.term, 5);
    world_free(w);
}

TEST(no_room_from_a_sync_is_a_disk_error)
{
    struct world *w = world_new(1);
    sim_disk_fail_next(w->s.disk, SIM_OP_SYNC, "*.log", 1, SIM_FAULT_FULL, 0);
    append_records(w, 1, 100);
    settle(w);
    assert_false(alive(w));
    expect_start(w, world_restart(w, SIM_KILL));
    world_free(w);
}

TEST(a_birth_without_room_leaves_nothing_behind)
{
    for (uint32_t n = 1; n < 8; n++) {
        struct sim_single s = sim_single_new(1, NULL, NULL);
        struct rlog_birth birth = world_birth();
        struct err err;
        assert_int_equal(env_path_make_folder(s.env, "data"), STATUS_OK);
        sim_disk_fail_next(s.disk, NEEDS_ROOM, NULL, n, SIM_FAULT_FULL, 0);
        enum status result = rlog_create(s.env, FOLDER, &birth, &err);
        assert_true(result == STATUS_DISK_FULL || (result == STATUS_OK && n > 5));
        assert_int_equal(env_path_exists(s.env, FOLDER),
                         result == STATUS_OK ? STATUS_OK : STATUS_NOT_FOUND);
        sim_disk_heal(s.disk);
        assert_int_equal(rlog_create(s.env, FOLDER, &birth, &err), STATUS_OK);
        sim_single_free(&s);
    }
}

TEST(a_birth_may_crash_anywhere_and_is_repeated)
{
    for (uint64_t seed = 0; seed < 6; seed++) {
        for (uint64_t n = 1; n < 40; n++) {
            struct world *w = malloc(sizeof *w);
            world_init(w, seed, NULL);
            sim_disk_crash_at(w->s.disk, n, SIM_POWER_LOSS);
            enum status s = world_start(w);
            sim_disk_crash_at(w->s.disk, 0, SIM_KILL);
            if (alive(w)) assert_int_equal(s, STATUS_OK);
            expect_start(w, world_restart(w, alive(w) ? SIM_POWER_LOSS : SIM_KILL));
            expect_goes_on(w);
            world_free(w);
        }
    }
}

/* ---- hangs ---- */

TEST(a_hanging_disk_shows_in_the_age_of_the_hard_states_sync)
{
    struct world *w = world_new(1);
    assert_int_equal(hard_state_sync_age_us(w->shard.hard_state), 0);
    sim_disk_fail_next(w->s.disk, SIM_OP_SYNC, "*hard-states", 1, SIM_FAULT_HANG, 7000);
    sim_process_call(w->s.process, world_put_call, w);
    run_ms(w, 5500);
    assert_false(w->is_put);
    assert_true(hard_state_sync_age_us(w->shard.hard_state) >= 5000000);
    run_ms(w, 2000);
    assert_true(w->is_put);
    assert_int_equal(hard_state_sync_age_us(w->shard.hard_state), 0);
    world_free(w);
}

/* A copy-on-write file system needs free space to shorten a file. */
TEST(a_truncation_without_space_stops_the_log_and_not_the_process)
{
    struct world *w = world_new(1);
    for (int i = 0; i < 3; i++) append_records(w, 1, 100);
    run_ms(w, 2000);
    sim_disk_fail_always(w->s.disk, SIM_OP_TRUNCATE, "*.log", SIM_FAULT_FULL, 0);
    new_term(w);
    cut(w, model_last(w));
    append_records(w, 1, 50);
    run_ms(w, 2000);
    assert_int_equal(w->full_first, model_last(w));
    assert_true(world_close(w));
    sim_disk_heal(w->s.disk);
    assert_int_equal(world_reopen(w), STATUS_OK);
    expect_found(w);
    world_free(w);
}
