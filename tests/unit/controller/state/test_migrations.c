#include "controller/state/refound.h"
#include "controller/state/snapshot.h"
#include "controller/state/store_private.h"
#include "tests/lib/c/test.h"
#include "tests/unit/controller/state/fixture.h"

#define EXPORT_PATH "data/state.db"
#define FOLLOWER_PATH "data/follower.db"
#define CREATED_MS 1700000000000
#define RAISED_MS 1800000000000

static struct metadata_command raise_command(const struct fixture *f)
{
    struct metadata_command c = command_of(METADATA_COMMAND_SET_FEATURE_LEVEL);
    c.set_feature_level.level = FEATURE_LEVEL_2;
    c.set_feature_level.since_ms = RAISED_MS;
    c.set_feature_level.checked_version = store_facts(f->store)->version;
    return c;
}

static enum status raise_level(struct fixture *f)
{
    struct metadata_command c = raise_command(f);
    return apply(f, &c);
}

static bool has_history_table(struct store *s)
{
    return store_number(s->db,
                        "SELECT count(*) FROM sqlite_schema WHERE name = 'feature_level_history'",
                        -1) == 1;
}

static void assert_upgraded(struct store *s)
{
    struct feature_level_history history;
    query_feature_level_history(s, &history);
    assert_int_equal(store_feature_level(s), FEATURE_LEVEL_2);
    assert_int_equal(history.n, 2);
    assert_int_equal(history.at[0].level, FEATURE_LEVEL_1);
    assert_int_equal(history.at[0].since_ms, CREATED_MS);
    assert_int_equal(history.at[1].level, FEATURE_LEVEL_2);
    assert_int_equal(history.at[1].since_ms, RAISED_MS);
}

/* ---- applying ---- */

TEST(a_cluster_at_level_1_has_only_the_tables_of_the_release)
{
    struct fixture f;
    struct feature_level_history history;
    fixture_orders(&f, 3);
    assert_false(has_history_table(f.store));
    query_feature_level_history(f.store, &history);
    assert_int_equal(history.n, 0);
    fixture_close(&f);
}

TEST(a_cluster_bootstrapped_at_level_2_is_migrated_at_once)
{
    struct fixture f;
    struct feature_level_history history;
    fixture_init(&f);
    struct metadata_command c = found_command(&f.arena);
    c.found.feature_level = FEATURE_LEVEL_2;
    assert_int_equal(apply(&f, &c), STATUS_OK);
    query_feature_level_history(f.store, &history);
    assert_int_equal(history.n, 1);
    assert_int_equal(history.at[0].level, FEATURE_LEVEL_2);
    assert_int_equal(history.at[0].since_ms, CREATED_MS);
    fixture_close(&f);
}

TEST(raising_the_level_migrates_once_and_keeps_the_rows)
{
    struct fixture f;
    fixture_orders(&f, 3);
    assert_int_equal(raise_level(&f), STATUS_OK);
    assert_int_equal(raise_level(&f), STATUS_OK);
    uint64_t hash = store_hash(f.store);
    store_close(f.store);
    fixture_open_store(&f);
    assert_upgraded(f.store);
    assert_int_equal(store_hash(f.store), hash);
    assert_string_equal(rows(&f, 1, 0), "1@1:FCV 2@2:FCV 3@3:FCV");
    fixture_close(&f);
}

TEST(the_newest_level_is_reached_in_one_step_or_level_by_level)
{
    for (int32_t first = FEATURE_LEVEL_2; first <= FEATURE_LEVEL_NEWEST; first++) {
        struct fixture f;
        struct feature_level_history history;
        fixture_orders(&f, 3);
        for (int32_t level = first; level <= FEATURE_LEVEL_NEWEST; level++) {
            struct metadata_command c = raise_command(&f);
            c.set_feature_level.level = level;
            assert_int_equal(apply(&f, &c), STATUS_OK);
        }
        store_close(f.store);
        fixture_open_store(&f); /* compares the tables with those of the level */
        assert_int_equal(store_feature_level(f.store), FEATURE_LEVEL_NEWEST);
        assert_string_equal(rows(&f, 1, 0), "1@1:FCV 2@2:FCV 3@3:FCV");
        query_feature_level_history(f.store, &history);
        assert_int_equal(history.n, 2 + FEATURE_LEVEL_NEWEST - first);
        assert_int_equal(history.at[0].level, FEATURE_LEVEL_1);
        assert_int_equal(history.at[1].level, first);
        assert_int_equal(raise_level(&f), STATUS_INVALID); /* back to level 2 */
        fixture_close(&f);
    }
}

TEST(the_level_is_not_raised_if_a_broker_registered_after_the_check)
{
    struct fixture f;
    fixture_cluster(&f, 3);
    struct metadata_command c = raise_command(&f);
    assert_int_equal(join(&f, 4), STATUS_OK);
    assert_int_equal(apply(&f, &c), STATUS_NOT_READY);
    assert_int_equal(store_feature_level(f.store), FEATURE_LEVEL_1);
    assert_false(has_history_table(f.store));

    c = raise_command(&f);
    assert_int_equal(create(&f, 1, "topics-do-not-matter", "1 2 3"), STATUS_OK);
    assert_int_equal(apply(&f, &c), STATUS_OK);
    fixture_close(&f);
}

TEST(an_older_program_cannot_join_after_the_level_was_raised)
{
    struct fixture f;
    fixture_cluster(&f, 3);
    assert_int_equal(raise_level(&f), STATUS_OK);
    struct metadata_command c = register_command(&f.arena, 4, 104, 1, 5);
    c.register_broker.feature_level_max = FEATURE_LEVEL_1;
    assert_int_equal(apply(&f, &c), STATUS_UNSUPPORTED_VERSION);
    ASSERT_SAYS(f.result.text, "Broker 4 supports feature levels up to 1");

    c = command_of(METADATA_COMMAND_ADD_CONTROLLER);
    metadata_command_add_controller_init(&c.add_controller);
    c.add_controller.node_id = 4;
    c.add_controller.host = slice_of_text("c");
    c.add_controller.port = 9004;
    assert_int_equal(apply(&f, &c), STATUS_UNSUPPORTED_VERSION);
    ASSERT_SAYS(f.result.text, "Controller 4 supports feature levels up to 1");
    c.add_controller.feature_level_max = FEATURE_LEVEL_2;
    assert_int_equal(apply(&f, &c), STATUS_OK);
    fixture_close(&f);
}

TEST(a_migration_that_finds_the_disk_full_is_rolled_back_and_can_be_repeated)
{
    enum status status = STATUS_DISK_FULL;
    uint32_t nth = 0;
    while (status == STATUS_DISK_FULL) {
        struct fixture f;
        fixture_orders(&f, 3);
        uint64_t hash = store_hash(f.store);
        struct metadata_command c = raise_command(&f);
        /* With a small cache, the migration writes before the commit. */
        store_exec(f.store, f.store->db, "PRAGMA cache_size = 1");
        sim_disk_fail_next(f.sim.disk, SIM_OP_WRITE, "*", ++nth, SIM_FAULT_FULL, 0);
        status = apply_command(f.store, f.index + 1, 1, encode_command(&f.arena, &c), &f.result);
        sim_disk_heal(f.sim.disk);
        if (status == STATUS_DISK_FULL) {
            assert_int_equal(store_feature_level(f.store), FEATURE_LEVEL_1);
            assert_false(has_history_table(f.store));
            assert_int_equal(store_hash(f.store), hash);
            assert_int_equal(apply(&f, &c), STATUS_OK);
        }
        assert_upgraded(f.store);
        fixture_close(&f);
    }
    assert_int_equal(status, STATUS_OK);
    assert_true(nth > 2);
}

/* ---- verifying ---- */

static void assert_corrupt_after(struct fixture *f, const char *sql, const char *message)
{
    struct err err;
    assert_int_equal(store_exec(f->store, f->store->db, sql), STATUS_OK);
    store_close(f->store);
    assert_int_equal(store_open(f->sim.env, FIXTURE_PATH, &f->store, &err), STATUS_CORRUPT);
    ASSERT_SAYS(err.text, message);
}

TEST(each_level_is_verified_against_its_own_schema)
{
    struct fixture f;
    fixture_orders(&f, 3);
    assert_corrupt_after(&f, "UPDATE meta SET feature_level = 2", "feature level 2");
    fixture_close(&f);

    fixture_orders(&f, 3);
    assert_int_equal(raise_level(&f), STATUS_OK);
    assert_corrupt_after(&f, "UPDATE meta SET feature_level = 1", "feature level 1");
    fixture_close(&f);
}

/* ---- snapshots ---- */

struct exporting {
    struct snapshot_export export;
    bool is_done;
};

static void on_exported(struct snapshot_export *x, enum status result)
{
    assert_int_equal(result, STATUS_OK);
    CONTAINER_OF(x, struct exporting, export)->is_done = true;
}

static bool is_exported(void *arg)
{
    return ((struct exporting *)arg)->is_done;
}

static void start_export(struct fixture *f, struct exporting *e)
{
    *e = (struct exporting){ .export = {
                                 .store = f->store, .path = EXPORT_PATH, .cb = on_exported } };
    snapshot_export_start(&e->export);
}

static enum status install_export(struct fixture *f, struct exporting *e, struct store *follower)
{
    struct err err;
    assert_true(sim_run_until(f->sim.sim, is_exported, e, 60000));
    return snapshot_import(follower, EXPORT_PATH, e->export.index, &err);
}

static struct store *open_follower_at_level_1(struct fixture *f)
{
    struct store *follower;
    struct err err;
    struct exporting e;
    assert_int_equal(store_open(f->sim.env, FOLLOWER_PATH, &follower, &err), STATUS_OK);
    start_export(f, &e);
    assert_int_equal(install_export(f, &e, follower), STATUS_OK);
    assert_int_equal(store_feature_level(follower), FEATURE_LEVEL_1);
    return follower;
}

TEST(a_level_2_snapshot_is_installed_on_a_level_1_follower)
{
    struct fixture f;
    struct exporting e;
    fixture_orders(&f, 3);
    struct store *follower = open_follower_at_level_1(&f);
    assert_int_equal(raise_level(&f), STATUS_OK);
    start_export(&f, &e);
    assert_int_equal(install_export(&f, &e, follower), STATUS_OK);
    assert_upgraded(follower);
    assert_int_equal(store_hash(follower), store_hash(f.store));
    store_close(follower);
    fixture_close(&f);
}

TEST(a_snapshot_that_is_being_exported_during_a_migration_includes_it)
{
    struct fixture f;
    struct exporting e;
    fixture_orders(&f, 3);
    store_exec(f.store, f.store->db,
               "INSERT INTO cluster_configs VALUES ('many pages', hex(zeroblob(1000000)))");
    struct store *follower = open_follower_at_level_1(&f);
    uint64_t writes = sim_disk_ops(f.sim.disk, SIM_OP_WRITE);
    start_export(&f, &e);
    for (int i = 0; i < 10 && sim_disk_ops(f.sim.disk, SIM_OP_WRITE) == writes; i++)
        sim_step(f.sim.sim);
    assert_false(e.is_done);
    assert_int_equal(raise_level(&f), STATUS_OK);
    assert_int_equal(install_export(&f, &e, follower), STATUS_OK);
    assert_upgraded(follower);
    assert_int_equal(store_hash(follower), store_hash(f.store));
    store_close(follower);
    fixture_close(&f);
}

TEST(the_checksum_of_a_snapshot_covers_the_tables_of_level_2)
{
    struct fixture f;
    struct exporting e;
    struct err err;
    sqlite3 *file;
    fixture_orders(&f, 3);
    struct store *follower = open_follower_at_level_1(&f);
    assert_int_equal(raise_level(&f), STATUS_OK);
    start_export(&f, &e);
    assert_true(sim_run_until(f.sim.sim, is_exported, &e, 60000));
    assert_int_equal(store_connect(f.store->vfs, EXPORT_PATH, &file, &err), STATUS_OK);
    store_exec(f.store, file, "UPDATE feature_level_history SET since_ms = 1");
    assert_int_equal(sqlite3_close(file), SQLITE_OK);
    assert_int_equal(install_export(&f, &e, follower), STATUS_CORRUPT);
    assert_int_equal(store_feature_level(follower), FEATURE_LEVEL_1);
    store_close(follower);
    fixture_close(&f);
}

/* ---- forced recovery ---- */

static void recover_and_reopen(struct fixture *f, int32_t bootstrap_level)
{
    struct refound x = { .node_id = 1,
                         .replica_id = refound_replica_id(f->store, 0),
                         .host = "c",
                         .port = 9000,
                         .term = 5,
                         .cluster_id = uuid_of(200),
                         .feature_level = bootstrap_level };
    assert_int_equal(refound_tables(f->store, &x), STATUS_OK);
    store_close(f->store);
    fixture_open_store(f);
}

TEST(recovery_keeps_the_stored_level)
{
    struct fixture f;
    fixture_orders(&f, 3);
    recover_and_reopen(&f, FEATURE_LEVEL_2);
    assert_int_equal(store_feature_level(f.store), FEATURE_LEVEL_1);
    fixture_close(&f);

    fixture_orders(&f, 3);
    assert_int_equal(raise_level(&f), STATUS_OK);
    recover_and_reopen(&f, FEATURE_LEVEL_1);
    assert_upgraded(f.store);
    fixture_close(&f);
}

TEST(recovery_of_an_empty_database_migrates_to_the_bootstrap_level)
{
    struct fixture f;
    fixture_init(&f);
    recover_and_reopen(&f, FEATURE_LEVEL_2);
    assert_int_equal(store_feature_level(f.store), FEATURE_LEVEL_2);
    assert_true(has_history_table(f.store));
    fixture_close(&f);
}
