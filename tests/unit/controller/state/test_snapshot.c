#include "controller/state/snapshot.h"
#include "controller/state/store_private.h"
#include "tests/lib/c/test.h"
#include "tests/unit/controller/state/fixture.h"

#define EXPORT_PATH "data/state.db"
#define OTHER_PATH "data/other.db"

/* ---- checkpoint ---- */

TEST(after_a_checkpoint_the_database_alone_has_everything)
{
    struct fixture f;
    fixture_orders(&f, 3);
    uint64_t index = 0, hash = store_hash(f.store);
    assert_int_equal(snapshot_checkpoint(f.store, &index), STATUS_OK);
    assert_int_equal(index, f.index);
    sim_process_crash(f.sim.process, SIM_POWER_LOSS);
    store_end(f.store);
    store_close(f.store);
    f.sim.env = sim_process_restart(f.sim.process);
    sim_disk_remove(f.sim.disk, FIXTURE_PATH "-wal");
    fixture_open_store(&f);
    assert_int_equal(f.index, index);
    assert_int_equal(store_hash(f.store), hash);
    fixture_close(&f);
}

TEST(a_checkpoint_without_room_changes_nothing)
{
    struct fixture f;
    fixture_orders(&f, 3);
    uint64_t index = 77, hash = store_hash(f.store);
    sim_disk_fail_always(f.sim.disk, SIM_OP_WRITE, "*.db", SIM_FAULT_FULL, 0);
    assert_int_equal(snapshot_checkpoint(f.store, &index), STATUS_DISK_FULL);
    assert_int_equal(index, 77);
    sim_disk_heal(f.sim.disk);
    assert_int_equal(store_hash(f.store), hash);
    assert_int_equal(snapshot_checkpoint(f.store, &index), STATUS_OK);
    fixture_close(&f);
}

/* ---- export ---- */

struct exporting {
    struct snapshot_export x;
    int calls;
    enum status result;
};

static void on_exported(struct snapshot_export *x, enum status result)
{
    struct exporting *e = CONTAINER_OF(x, struct exporting, x);
    e->calls++;
    e->result = result;
}

static void start_export(struct fixture *f, struct exporting *e, const char *path)
{
    *e = (struct exporting){ .x = { .store = f->store, .cb = on_exported } };
    strcpy(e->x.path, path);
    snapshot_export_start(&e->x);
}

static bool is_exported(void *arg)
{
    return ((struct exporting *)arg)->calls > 0;
}

static void finish_export(struct fixture *f, struct exporting *e)
{
    assert_true(sim_run_until(f->sim.sim, is_exported, e, 60000));
    assert_int_equal(e->calls, 1);
}

/* A store beside, empty or not, that the export is imported into. */
static struct store *open_other(struct fixture *f)
{
    struct store *other;
    struct err err;
    assert_int_equal(store_open(f->sim.env, OTHER_PATH, &other, &err), STATUS_OK);
    return other;
}

TEST(an_export_imported_elsewhere_is_the_same_state)
{
    struct fixture f;
    fixture_orders(&f, 3);
    struct exporting e;
    start_export(&f, &e, EXPORT_PATH);
    assert_int_equal(e.calls, 0);
    finish_export(&f, &e);
    assert_int_equal(e.result, STATUS_OK);
    assert_int_equal(e.x.index, f.index);
    struct store *other = open_other(&f);
    struct err err = { "" };
    enum status status = snapshot_import(other, EXPORT_PATH, e.x.index, &err);
    if (status != STATUS_OK) fail_msg("%s", err.text);
    assert_int_equal(store_hash(other), store_hash(f.store));
    assert_memory_equal(store_facts(other), store_facts(f.store), sizeof(struct store_facts));
    struct metadata_command c = create_command(&f.arena, 9, "more", "1 2");
    struct slice bytes = encode_command(&f.arena, &c);
    struct apply_result result;
    assert_int_equal(apply_command(other, f.index + 1, 1, bytes, &result), STATUS_OK);
    assert_int_equal(apply_command(f.store, f.index + 1, 1, bytes, &result), STATUS_OK);
    assert_int_equal(store_hash(other), store_hash(f.store));
    store_close(other);
    size_t n;
    assert_null(sim_disk_read(f.sim.disk, EXPORT_PATH "-wal", &n));
    assert_null(sim_disk_read(f.sim.disk, EXPORT_PATH "-journal", &n));
    assert_null(sim_disk_read(f.sim.disk, OTHER_PATH ".import", &n));
    fixture_close(&f);
}

/* Thirty-six partitions each. */
static void create_many(struct fixture *f, int from, int to)
{
#define SIX "1 2 3, 2 3 1, 3 1 2, 1 2 3, 2 3 1, 3 1 2"
    for (int i = from; i < to; i++) {
        char name[16];
        snprintf(name, sizeof name, "t%d", i);
        create(f, (uint8_t)i, arena_text(&f->arena, slice_of_text(name)),
               SIX ", " SIX ", " SIX ", " SIX ", " SIX ", " SIX);
    }
}

TEST(what_is_applied_while_an_export_runs_is_in_it)
{
    struct fixture f;
    fixture_orders(&f, 3);
    create_many(&f, 10, 90); /* more than one slice of pages */
    struct exporting e;
    start_export(&f, &e, EXPORT_PATH);
    int applied = 0;
    while (e.calls == 0) {
        assert_true(sim_step(f.sim.sim));
        if (e.calls == 0 && applied < 60) create_many(&f, 100 + applied, 101 + applied), applied++;
        if (e.calls == 0 && applied == 2)
            assert_int_equal(snapshot_checkpoint(f.store, &(uint64_t){ 0 }), STATUS_OK);
        if (e.calls == 0 && applied == 30) delete_topic(&f, 10), finish_delete(&f, 10);
    }
    assert_true(applied > 3);
    assert_int_equal(e.result, STATUS_OK);
    struct store *other = open_other(&f);
    struct err err;
    assert_int_equal(snapshot_import(other, EXPORT_PATH, e.x.index, &err), STATUS_OK);
    assert_int_equal(store_facts(other)->applied_index, e.x.index);
    if (e.x.index == f.index) assert_int_equal(store_hash(other), store_hash(f.store));
    store_close(other);
    fixture_close(&f);
}

/* Its pages reach the file before the header does that says that they have checksums. */
TEST(an_export_larger_than_the_cache_is_whole)
{
    struct fixture f;
    struct exporting e;
    struct err err;
    fixture_orders(&f, 3);
    store_exec(
        f.store, f.store->db,
        "INSERT INTO cluster_configs VALUES ('a', hex(zeroblob(2000000))), ('b', hex(zeroblob(50000)));"
        "DELETE FROM cluster_configs WHERE name = 'b'");
    assert_int_equal(store_number(f.store->db, "PRAGMA freelist_count", -1), 0);
    start_export(&f, &e, EXPORT_PATH);
    finish_export(&f, &e);
    struct store *other = open_other(&f);
    assert_int_equal(snapshot_import(other, EXPORT_PATH, e.x.index, &err), STATUS_OK);
    assert_int_equal(store_hash(other), store_hash(f.store));
    store_close(other);
    fixture_close(&f);
}

static void export_until_copied(struct fixture *f, struct exporting *e)
{
    start_export(f, e, EXPORT_PATH);
    while (e->x.index == 0) assert_true(sim_step(f->sim.sim));
    assert_int_equal(e->calls, 0);
}

TEST(a_large_export_is_hashed_in_slices_between_which_it_can_be_cancelled_or_commands_apply)
{
    struct fixture f;
    struct exporting e;
    struct err err;
    fixture_orders(&f, 3);
    store_exec(
        f.store, f.store->db,
        "INSERT INTO cluster_configs VALUES ('a', hex(zeroblob(300000))), ('b', hex(zeroblob(300000)))");
    uint64_t hash = store_hash(f.store);
    export_until_copied(&f, &e);
    snapshot_export_cancel(&e.x);
    export_until_copied(&f, &e);
    create(&f, 9, "later", "1 2");
    finish_export(&f, &e);
    struct store *other = open_other(&f);
    assert_int_equal(snapshot_import(other, EXPORT_PATH, e.x.index, &err), STATUS_OK);
    assert_int_equal(store_hash(other), hash);
    store_close(other);
    fixture_close(&f);
}

TEST(an_export_without_room_says_so_and_leaves_nothing)
{
    for (uint32_t nth = 1; nth < 400; nth += 9) {
        struct fixture f;
        fixture_orders(&f, 3);
        uint64_t hash = store_hash(f.store);
        sim_disk_fail_next(f.sim.disk, SIM_OP_WRITE | SIM_OP_CREATE, EXPORT_PATH "*", nth,
                           SIM_FAULT_FULL, 0);
        struct exporting e;
        start_export(&f, &e, EXPORT_PATH);
        finish_export(&f, &e);
        bool met = sim_disk_faults_met(f.sim.disk) > 0;
        assert_int_equal(e.result, met ? STATUS_DISK_FULL : STATUS_OK);
        size_t n;
        if (met) assert_null(sim_disk_read(f.sim.disk, EXPORT_PATH, &n));
        assert_int_equal(store_hash(f.store), hash);
        assert_int_equal(create(&f, 9, "more", "1 2"), STATUS_OK);
        fixture_close(&f);
        if (!met) {
            assert_true(nth > 5);
            return;
        }
    }
    fail_msg("the export never ended");
}

TEST(a_cancelled_export_calls_nobody_and_leaves_nothing)
{
    struct fixture f;
    fixture_orders(&f, 3);
    create_many(&f, 10, 90);
    struct exporting e;
    start_export(&f, &e, EXPORT_PATH);
    sim_step(f.sim.sim);
    snapshot_export_cancel(&e.x);
    sim_single_settle(&f.sim);
    sim_run_for(f.sim.sim, 1000);
    assert_int_equal(e.calls, 0);
    size_t n;
    assert_null(sim_disk_read(f.sim.disk, EXPORT_PATH, &n));
    fixture_close(&f);
}

/* ---- import ---- */

static struct store *exported(struct fixture *f, struct exporting *e)
{
    fixture_orders(f, 3);
    start_export(f, e, EXPORT_PATH);
    finish_export(f, e);
    assert_int_equal(e->result, STATUS_OK);
    return open_other(f);
}

TEST(a_file_that_knows_no_more_is_not_taken)
{
    struct fixture f;
    struct exporting e;
    struct store *other = exported(&f, &e);
    create(&f, 9, "more", "1 2");
    uint64_t hash = store_hash(f.store);
    struct err err;
    assert_int_equal(snapshot_import(f.store, EXPORT_PATH, e.x.index, &err), STATUS_OK);
    assert_int_equal(store_hash(f.store), hash);
    store_close(other);
    fixture_close(&f);
}

TEST(a_damaged_file_is_refused_and_the_store_stays_as_it_was)
{
    struct fixture f;
    struct exporting e;
    struct store *other = exported(&f, &e);
    uint64_t hash = store_hash(other);
    size_t n, refused = 0;
    uint8_t *good = sim_disk_read(f.sim.disk, EXPORT_PATH, &n);
    for (size_t at = 0; at < n; at += 1021) {
        sim_disk_flip(f.sim.disk, EXPORT_PATH, at, at % 8);
        struct err err = { "" };
        if (snapshot_import(other, EXPORT_PATH, e.x.index, &err) == STATUS_OK) {
            assert_int_equal(store_hash(other),
                             store_hash(f.store)); /* a byte that means nothing */
            store_close(other);
            sim_disk_remove(f.sim.disk, OTHER_PATH);
            other = open_other(&f);
        } else {
            assert_true(err.text[0] != '\0');
            assert_int_equal(store_hash(other), hash);
            refused++;
        }
        sim_disk_put(f.sim.disk, EXPORT_PATH, good, n);
    }
    assert_true(refused > 3);
    free(good);
    store_close(other);
    fixture_close(&f);
}

TEST(a_file_of_another_index_or_without_a_seal_is_refused)
{
    struct fixture f;
    struct exporting e;
    struct store *other = exported(&f, &e);
    struct err err;
    assert_int_equal(snapshot_import(other, EXPORT_PATH, e.x.index + 1, &err), STATUS_CORRUPT);
    ASSERT_SAYS(err.text, "its checksum is for index");
    uint64_t index;
    snapshot_checkpoint(f.store, &index);
    assert_int_equal(snapshot_import(other, FIXTURE_PATH, index, &err), STATUS_CORRUPT);
    assert_int_equal(snapshot_import(other, "data/nothing.db", index, &err), STATUS_NOT_FOUND);
    store_close(other);
    fixture_close(&f);
}

struct importing {
    struct fixture f;
    struct store *other;
    uint64_t index;
    enum status result;
};

static void import(void *arg)
{
    struct importing *i = arg;
    struct err err;
    i->result = snapshot_import(i->other, EXPORT_PATH, i->index, &err);
}

/* What the store held before has a WAL, which must not survive beside the new file, whatever order the
 * folder's entries reach the disk in. */
static void importing_init(struct importing *i, uint64_t seed)
{
    struct exporting e;
    fixture_init_seeded(&i->f, seed);
    sim_disk_options(i->f.sim.disk)->loss_of_entries = SIM_ENTRIES_ANY_SUBSET;
    assert_int_equal(found(&i->f), STATUS_OK);
    assert_int_equal(join(&i->f, 1), STATUS_OK);
    assert_int_equal(create(&i->f, 1, "orders", "1, 1, 1"), STATUS_OK);
    start_export(&i->f, &e, EXPORT_PATH);
    finish_export(&i->f, &e);
    i->index = e.x.index;
    i->other = open_other(&i->f);
    uint64_t index;
    assert_int_equal(snapshot_checkpoint(i->other, &index), STATUS_OK);
    assert_int_equal(apply_nothing(i->other, 1, 1), STATUS_OK); /* so the WAL has one page only */
    sim_process_set_root(i->f.sim.process, i->other, NULL);
}

/* False: the import ended before its nth operation. */
static bool crash_import_at(uint64_t n, uint64_t seed, size_t *old, size_t *new)
{
    struct importing i;
    importing_init(&i, seed);
    uint64_t hash_new = store_hash(i.f.store), hash_old = store_hash(i.other);
    store_close(i.f.store);
    i.f.store = NULL;
    sim_disk_crash_at(i.f.sim.disk, n, SIM_POWER_LOSS);
    bool lives = sim_process_call(i.f.sim.process, import, &i);
    if (lives) {
        sim_disk_crash_at(i.f.sim.disk, 0, 0);
        sim_process_set_root(i.f.sim.process, NULL, NULL);
    } else {
        i.f.sim.env = sim_process_restart(i.f.sim.process);
        i.other = open_other(&i.f);
        uint64_t applied = store_facts(i.other)->applied_index, hash = store_hash(i.other);
        if (applied == i.index) assert_int_equal(hash, hash_new);
        if (applied == 1) assert_int_equal(hash, hash_old);
        assert_true(applied <= 1 || applied == i.index); /* 0: never synced, the log has it */
        *(applied == i.index ? new : old) += 1;
        import(&i);
    }
    assert_int_equal(i.result, STATUS_OK);
    assert_int_equal(store_hash(i.other), hash_new);
    store_close(i.other);
    fixture_close(&i.f);
    return !lives;
}

TEST(a_crash_anywhere_in_an_import_leaves_the_old_state_or_the_new)
{
    size_t old = 0, new = 0;
    uint64_t n = 1;
    while (crash_import_at(n, 1, &old, &new)) n++;
    assert_in_range(n, 8, 200);
    /* around the rename many outcomes are possible: try more of them */
    for (uint64_t seed = 2; seed < 5; seed++)
        for (uint64_t back = 4; back <= 24; back++) crash_import_at(n - back, seed, &old, &new);
    assert_true(old > 10);
    assert_true(new > 10);
}

TEST(a_disk_error_in_an_import_ends_the_process_and_damages_nothing)
{
    static const unsigned ops[] = { SIM_OP_WRITE, SIM_OP_SYNC };
    for (size_t at = 0; at < sizeof ops / sizeof *ops; at++) {
        struct importing i;
        importing_init(&i, 1);
        uint64_t hash = store_hash(i.f.store);
        store_close(i.f.store);
        i.f.store = NULL;
        sim_disk_fail_next(i.f.sim.disk, ops[at], "*.import", 1, SIM_FAULT_IO, 0);
        assert_false(sim_process_call(i.f.sim.process, import, &i));
        assert_non_null(sim_process_fatal(i.f.sim.process));
        i.f.sim.env = sim_process_restart(i.f.sim.process);
        i.other = open_other(&i.f);
        import(&i);
        assert_int_equal(i.result, STATUS_OK);
        assert_int_equal(store_hash(i.other), hash);
        store_close(i.other);
        fixture_close(&i.f);
    }
}

TEST(an_import_that_is_done_survives_a_power_loss)
{
    struct importing i;
    importing_init(&i, 1);
    uint64_t hash = store_hash(i.f.store);
    store_close(i.f.store);
    i.f.store = NULL;
    assert_true(sim_process_call(i.f.sim.process, import, &i));
    assert_int_equal(i.result, STATUS_OK);
    sim_disk_options(i.f.sim.disk)->loss = SIM_LOSS_ALL;
    sim_process_set_root(i.f.sim.process, i.other, NULL);
    sim_process_crash(i.f.sim.process, SIM_POWER_LOSS);
    i.f.sim.env = sim_process_restart(i.f.sim.process);
    store_end(i.other);
    store_close(i.other);
    i.other = open_other(&i.f);
    assert_int_equal(store_hash(i.other), hash);
    store_close(i.other);
    fixture_close(&i.f);
}
