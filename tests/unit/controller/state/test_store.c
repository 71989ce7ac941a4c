#include "controller/state/schema.h"
#include "controller/state/snapshot.h"
#include "controller/state/store_private.h"
#include "tests/lib/c/test.h"
#include "tests/unit/controller/state/fixture.h"

/* ---- life ---- */

TEST(a_new_store_knows_nothing)
{
    struct fixture f;
    fixture_init(&f);
    assert_int_equal(store_facts(f.store)->applied_index, 0);
    assert_int_equal(store_facts(f.store)->version, 0);
    assert_true(uuid_is_zero(store_facts(f.store)->cluster_id));
    assert_string_equal(store_path(f.store), FIXTURE_PATH);
    fixture_close(&f);
}

TEST(its_files_are_the_database_and_the_wal_and_nothing_else)
{
    struct fixture f;
    fixture_orders(&f, 3);
    size_t n;
    uint8_t *wal = sim_disk_read(f.sim.disk, FIXTURE_PATH "-wal", &n);
    assert_non_null(wal);
    assert_true(n > 4096);
    free(wal);
    assert_null(sim_disk_read(f.sim.disk, FIXTURE_PATH "-shm", &n));
    assert_null(sim_disk_read(f.sim.disk, FIXTURE_PATH "-journal", &n));
    fixture_close(&f);
}

TEST(what_was_applied_is_there_after_reopening)
{
    struct fixture f;
    fixture_orders(&f, 3);
    struct store_facts before = *store_facts(f.store);
    uint64_t hash = store_hash(f.store);
    store_close(f.store);
    fixture_open_store(&f);
    assert_memory_equal(store_facts(f.store), &before, sizeof before);
    assert_int_equal(store_hash(f.store), hash);
    assert_string_equal(rows(&f, 1, 0), "1@1:FCV 2@2:FCV 3@3:FCV");
    fixture_close(&f);
}

/* ---- content hash ---- */

TEST(two_stores_that_applied_the_same_have_the_same_hash)
{
    struct fixture a, b;
    fixture_orders(&a, 3);
    fixture_orders(&b, 3);
    snapshot_checkpoint(b.store, &(uint64_t){ 0 }); /* the layout of files does not matter */
    assert_int_equal(store_hash(a.store), store_hash(b.store));
    fixture_close(&a);
    fixture_close(&b);
}

TEST(every_command_changes_the_hash)
{
    struct fixture f;
    fixture_cluster(&f, 3);
    uint64_t before = store_hash(f.store);
    create(&f, 1, "a", "1 2 3");
    assert_int_not_equal(store_hash(f.store), before);
    before = store_hash(f.store);
    record(&f, 1001, 1, "c");
    assert_int_not_equal(store_hash(f.store), before);
    before = store_hash(f.store);
    assign(&f, 1, 0, "3 2 1");
    assert_int_not_equal(store_hash(f.store), before);
    fixture_close(&f);
}

/* ---- refusing ---- */

TEST(damage_is_named_and_not_opened)
{
    struct fixture f;
    fixture_orders(&f, 3);
    for (int i = 0; i < 60; i++) {
        char name[16];
        snprintf(name, sizeof name, "t%d", i);
        create(&f, (uint8_t)(10 + i), name, "1 2 3, 2 3 1");
    }
    store_close(f.store);
    size_t n, found = 0;
    uint8_t *bytes = sim_disk_read(f.sim.disk, FIXTURE_PATH, &n);
    for (size_t page = 0; page < n / 4096; page++) {
        sim_disk_flip(f.sim.disk, FIXTURE_PATH, page * 4096 + (page == 0 ? 100 : 0), 7);
        struct err err = { "" };
        enum status status = store_open(f.sim.env, FIXTURE_PATH, &f.store, &err);
        if (status != STATUS_OK) {
            assert_int_equal(status, STATUS_CORRUPT);
            ASSERT_SAYS(err.text, FIXTURE_PATH);
            found++;
        }
        store_close(f.store);
        f.store = NULL;
        sim_disk_put(f.sim.disk, FIXTURE_PATH, bytes, n);
    }
    assert_true(found >= n / 4096 - 1); /* at most one page is free or overflow */
    free(bytes);
    fixture_close(&f);
}

/* For SQLite that is a whole row. One bit in a replica's fate, and the reconciler would erase it. */
TEST(a_value_in_which_a_bit_has_turned_is_never_believed)
{
    struct fixture f;
    struct err err;
    fixture_orders(&f, 3);
    store_close(f.store);
    size_t n;
    uint8_t *bytes = sim_disk_read(f.sim.disk, FIXTURE_PATH, &n);
    const uint8_t *at = memmem(bytes, n, "orders", 6);
    assert_non_null(at);
    sim_disk_flip(f.sim.disk, FIXTURE_PATH, (uint64_t)(at - bytes), 1);
    free(bytes);
    assert_int_equal(store_open(f.sim.env, FIXTURE_PATH, &f.store, &err), STATUS_CORRUPT);
    assert_non_null(sim_process_trace_find(f.sim.process, "failed its checksum"));
    fixture_close(&f);
}

static void close_store(void *arg)
{
    store_close(arg);
}

/* SQLite looks at the checksums of its WAL at a start only. */
TEST(rot_in_the_wal_never_reaches_the_database)
{
    struct fixture f;
    size_t n;
    fixture_orders(&f, 3);
    uint64_t index = f.index;
    free(sim_disk_read(f.sim.disk, FIXTURE_PATH "-wal", &n));
    sim_disk_flip(f.sim.disk, FIXTURE_PATH "-wal", n - VFS_SEAL_BYTES - 1, 0);
    sim_process_set_root(f.sim.process, f.store, NULL);
    assert_false(sim_process_call(f.sim.process, close_store, f.store));
    f.sim.env = sim_process_restart(f.sim.process);
    fixture_open_store(&f);
    assert_int_equal(f.index, index - 1); /* the log has the rest */
    fixture_close(&f);
}

TEST(a_last_page_that_is_cut_short_is_damage)
{
    struct fixture f;
    struct err err;
    size_t n;
    fixture_orders(&f, 3);
    store_close(f.store);
    free(sim_disk_read(f.sim.disk, FIXTURE_PATH, &n));
    sim_disk_cut(f.sim.disk, FIXTURE_PATH, n - VFS_SEAL_BYTES - 1);
    assert_int_equal(store_open(f.sim.env, FIXTURE_PATH, &f.store, &err), STATUS_CORRUPT);
    fixture_close(&f);
}

TEST(a_database_without_checksums_goes_on_as_it_is)
{
    static const char path[] = "data/old.db";
    struct fixture f;
    struct err err;
    sqlite3 *old;
    fixture_init(&f);
    assert_int_equal(store_connect(f.store->vfs, path, &old, &err), STATUS_OK);
    store_exec(
        f.store, old,
        "PRAGMA journal_mode = WAL; PRAGMA application_id = 0x466c6f74; PRAGMA user_version = 1");
    store_exec(f.store, old, schema_sql);
    sqlite3_close(old);
    store_close(f.store);
    assert_int_equal(store_open(f.sim.env, path, &f.store, &err), STATUS_OK);
    assert_int_equal(found(&f), STATUS_OK);
    uint64_t hash = store_hash(f.store);
    store_close(f.store);
    assert_int_equal(store_open(f.sim.env, path, &f.store, &err), STATUS_OK);
    assert_int_equal(store_hash(f.store), hash);
    fixture_close(&f);
}

/* As if it had been written so. */
static void overwrite_sealed(struct fixture *f, size_t position, const void *with, size_t with_n)
{
    size_t n, page = position / VFS_PAGE_BYTES * VFS_PAGE_BYTES;
    uint8_t *bytes = sim_disk_read(f->sim.disk, FIXTURE_PATH, &n);
    memcpy(bytes + position, with, with_n);
    vfs_seal_page(bytes + page, page);
    sim_disk_put(f->sim.disk, FIXTURE_PATH, bytes, n);
    free(bytes);
}

/* One letter of what the file says of its tables: whole for SQLite, and the process ended at each start. */
TEST(a_column_that_got_another_name_is_damage)
{
    static const char column[] = "applied_term";
    struct fixture f;
    fixture_init(&f);
    store_close(f.store);
    f.store = NULL;
    size_t n;
    uint8_t *bytes = sim_disk_read(f.sim.disk, FIXTURE_PATH, &n);
    const uint8_t *at = memmem(bytes, n, column, sizeof column - 1);
    assert_non_null(at);
    overwrite_sealed(&f, (size_t)(at - bytes), "c", 1);
    free(bytes);
    struct err err;
    assert_int_equal(store_open(f.sim.env, FIXTURE_PATH, &f.store, &err), STATUS_CORRUPT);
    ASSERT_SAYS(err.text, "is corrupt");
    fixture_close(&f);
}

TEST(another_format_or_another_program_s_file_is_refused)
{
    struct fixture f;
    fixture_init(&f);
    store_close(f.store);
    f.store = NULL;
    static const uint8_t format[4] = { 0, 0, 0, 99 }, application[4] = { 1, 2, 3, 4 };
    overwrite_sealed(&f, 60, format, 4); /* user_version */
    struct err err;
    assert_int_equal(store_open(f.sim.env, FIXTURE_PATH, &f.store, &err),
                     STATUS_UNSUPPORTED_VERSION);
    ASSERT_SAYS(err.text, "has format 99, but this program supports only");
    overwrite_sealed(&f, 68, application, 4);
    assert_int_equal(store_open(f.sim.env, FIXTURE_PATH, &f.store, &err), STATUS_CORRUPT);
    ASSERT_SAYS(err.text, "not a Flotilla metadata database");
    sim_disk_put(f.sim.disk, FIXTURE_PATH, "this is a text, not a database at all", 37);
    assert_int_equal(store_open(f.sim.env, FIXTURE_PATH, &f.store, &err), STATUS_CORRUPT);
    fixture_close(&f);
}

TEST(a_cluster_that_is_beyond_this_program_is_left_alone)
{
    struct fixture f;
    struct err err;
    fixture_cluster(&f, 1);
    assert_int_equal(store_exec(f.store, f.store->db, "UPDATE meta SET feature_level = 99"),
                     STATUS_OK);
    store_close(f.store);
    assert_int_equal(store_open(f.sim.env, FIXTURE_PATH, &f.store, &err),
                     STATUS_UNSUPPORTED_VERSION);
    char expected[80];
    snprintf(expected, sizeof expected,
             "at feature level 99, but this program supports levels up to %d",
             FEATURE_LEVEL_NEWEST);
    ASSERT_SAYS(err.text, expected);
    fixture_close(&f);
}

/* ---- a story long enough to be cut anywhere ---- */

enum { STORY_STEPS = 14 };

/* Entry `index` of the story, always the same. */
static struct metadata_command story_command(struct arena *a, uint64_t index)
{
    switch (index) {
    case 1: return found_command(a);
    case 2:
    case 3:
    case 4: return register_command(a, (int32_t)index - 1, (uint8_t)(100 + index), 1, 5);
    case 5: return create_command(a, 1, "orders", "1 2 3, 2 3 1, 3 1 2");
    case 6: return create_command(a, 2, "orders", "1 2 3"); /* rejected */
    case 7: return create_command(a, 3, "events", "1 2, 2 3, 3 1, 1 2, 2 3");
    case 8: {
        struct metadata_command c = command_of(METADATA_COMMAND_ASSIGN_PARTITION);
        c.assign_partition.topic_id = uuid_of(1);
        c.assign_partition.replication_wish = 2;
        brokers_of(a, "3 2", &c.assign_partition.brokers);
        return c;
    }
    case 9: {
        struct metadata_command c = command_of(METADATA_COMMAND_DELETE_TOPIC);
        c.delete_topic.topic_id = uuid_of(3);
        return c;
    }
    case 11: {
        struct metadata_command c = command_of(METADATA_COMMAND_FINISH_DELETE);
        c.finish_delete.topic_id = uuid_of(3);
        return c;
    }
    default: {
        struct metadata_command c = command_of(METADATA_COMMAND_ALLOCATE_PRODUCER_IDS);
        c.allocate_producer_ids.broker_id = 1;
        c.allocate_producer_ids.boot = 1;
        c.allocate_producer_ids.count = 1000;
        return c;
    }
    }
}

struct story {
    struct fixture f;
    uint64_t hashes[STORY_STEPS + 1]; /* after entry i, in a run that nothing happens to */
    uint64_t durable;                 /* index that a checkpoint promised */
    enum status status;
};

static enum status tell_entry(struct fixture *f, uint64_t index)
{
    struct metadata_command c = story_command(&f->arena, index);
    return apply_command(f->store, index, 1, encode_command(&f->arena, &c), &f->result);
}

/* As a turn of the process, so that the power may fail or the disk lie anywhere inside. */
static void tell_story(void *arg)
{
    struct story *s = arg;
    struct err err;
    s->status = STATUS_OK;
    if (s->f.store == NULL) s->status = store_open(s->f.sim.env, FIXTURE_PATH, &s->f.store, &err);
    if (s->status != STATUS_OK) return;
    sim_process_set_root(s->f.sim.process, s->f.store, NULL);
    for (uint64_t i = 1; i <= STORY_STEPS && s->status == STATUS_OK; i++) {
        s->status = tell_entry(&s->f, i);
        if (s->status == STATUS_OK && i % 5 == 0)
            s->status = snapshot_checkpoint(s->f.store, &s->durable);
    }
}

static void story_folders(struct fixture *f)
{
    assert_int_equal(env_path_make_folder(f->sim.env, "data"), STATUS_OK);
    assert_int_equal(env_path_make_folder(f->sim.env, "data/metadata"), STATUS_OK);
    assert_int_equal(env_path_sync_folder(f->sim.env, "data"), STATUS_OK);
    assert_int_equal(env_path_sync_folder(f->sim.env, ""), STATUS_OK);
}

static void story_init(struct story *s, uint64_t seed)
{
    memset(s, 0, sizeof *s);
    s->f.sim = sim_single_new(seed, NULL, NULL);
    arena_init(&s->f.arena, MIB(64));
    story_folders(&s->f);
}

static void story_without_accidents(uint64_t hashes[STORY_STEPS + 1], uint64_t *operations)
{
    struct story s;
    story_init(&s, 1);
    uint64_t before = sim_disk_ops(s.f.sim.disk, SIM_OPS_CHANGING);
    assert_true(sim_process_call(s.f.sim.process, tell_story, &s));
    *operations = sim_disk_ops(s.f.sim.disk, SIM_OPS_CHANGING) - before;
    hashes[STORY_STEPS] = store_hash(s.f.store);
    sim_process_set_root(s.f.sim.process, NULL, NULL);
    fixture_close(&s.f);
    story_init(&s, 1);
    struct err err;
    assert_int_equal(store_open(s.f.sim.env, FIXTURE_PATH, &s.f.store, &err), STATUS_OK);
    for (uint64_t i = 0; i <= STORY_STEPS; i++) {
        if (i > 0) assert_int_equal(tell_entry(&s.f, i), STATUS_OK);
        if (i == STORY_STEPS) assert_int_equal(store_hash(s.f.store), hashes[i]);
        hashes[i] = store_hash(s.f.store);
    }
    fixture_close(&s.f);
}

/* The state is whole, one of those that there were, not older than promised; going on ends as ever. */
static void assert_story_goes_on(struct story *s, const uint64_t hashes[STORY_STEPS + 1])
{
    struct err err = { "" };
    s->f.store = NULL;
    enum status status = store_open(s->f.sim.env, FIXTURE_PATH, &s->f.store, &err);
    if (status != STATUS_OK) fail_msg("%s", err.text);
    uint64_t applied = store_facts(s->f.store)->applied_index;
    assert_in_range(applied, s->durable, STORY_STEPS);
    assert_int_equal(store_hash(s->f.store), hashes[applied]);
    for (uint64_t i = 1; i <= STORY_STEPS; i++) assert_int_equal(tell_entry(&s->f, i), STATUS_OK);
    assert_int_equal(store_hash(s->f.store), hashes[STORY_STEPS]);
}

TEST(after_a_power_loss_at_any_operation_the_state_is_whole_and_goes_on)
{
    uint64_t hashes[STORY_STEPS + 1], operations, partial = 0;
    story_without_accidents(hashes, &operations);
    assert_true(operations > 50);
    for (uint64_t n = 1; n <= operations; n++) {
        struct story s;
        story_init(&s, n);
        sim_disk_crash_at(s.f.sim.disk, n, SIM_POWER_LOSS);
        assert_false(sim_process_call(s.f.sim.process, tell_story, &s));
        s.f.sim.env = sim_process_restart(s.f.sim.process);
        assert_story_goes_on(&s, hashes);
        partial += s.durable > 0 && s.durable < STORY_STEPS;
        fixture_close(&s.f);
    }
    assert_true(partial > 10);
}

TEST(after_a_kill_at_any_operation_nothing_that_was_committed_is_gone)
{
    uint64_t hashes[STORY_STEPS + 1], operations;
    story_without_accidents(hashes, &operations);
    for (uint64_t n = 1; n <= operations; n += 7) {
        struct story s;
        story_init(&s, n);
        sim_disk_crash_at(s.f.sim.disk, n, SIM_KILL);
        assert_false(sim_process_call(s.f.sim.process, tell_story, &s));
        s.durable =
            s.f.result.index > 0 ? s.f.result.index - 1 : 0; /* those before the last asked */
        s.f.sim.env = sim_process_restart(s.f.sim.process);
        assert_story_goes_on(&s, hashes);
        fixture_close(&s.f);
    }
}

TEST(an_io_error_at_any_operation_ends_the_process_and_loses_nothing_promised)
{
    uint64_t hashes[STORY_STEPS + 1], operations;
    story_without_accidents(hashes, &operations);
    static const unsigned kinds[] = { SIM_OP_WRITE, SIM_OP_SYNC, SIM_OP_READ, SIM_OP_TRUNCATE,
                                      SIM_OP_SYNC_FOLDER };
    for (size_t k = 0; k < sizeof kinds / sizeof kinds[0]; k++)
        for (uint32_t n = 1; n < 60; n += 4) {
            struct story s;
            story_init(&s, n);
            sim_disk_fail_next(s.f.sim.disk, kinds[k], "*metadata*", n, SIM_FAULT_IO, 0);
            bool lives = sim_process_call(s.f.sim.process, tell_story, &s);
            if (sim_disk_faults_met(s.f.sim.disk) == 0) {
                assert_true(lives);
                sim_disk_heal(s.f.sim.disk);
                sim_process_set_root(s.f.sim.process, NULL, NULL);
                fixture_close(&s.f);
                break; /* there are not so many operations of this kind */
            }
            assert_false(lives);
            ASSERT_SAYS(sim_process_fatal(s.f.sim.process), "metadata database");
            sim_disk_heal(s.f.sim.disk);
            sim_disk_power_loss(s.f.sim.disk);
            s.f.sim.env = sim_process_restart(s.f.sim.process);
            assert_story_goes_on(&s, hashes);
            fixture_close(&s.f);
        }
}

TEST(without_room_at_any_write_nothing_happens_and_the_same_works_later)
{
    uint64_t hashes[STORY_STEPS + 1], operations;
    story_without_accidents(hashes, &operations);
    size_t met = 0;
    for (uint32_t n = 1; n < 1000; n += n < 20 ? 1 : 3) {
        struct story s;
        story_init(&s, n);
        sim_disk_fail_next(s.f.sim.disk, SIM_OP_WRITE | SIM_OP_CREATE, "*metadata*", n,
                           SIM_FAULT_FULL, 0);
        assert_true(sim_process_call(s.f.sim.process, tell_story, &s));
        bool was_met = sim_disk_faults_met(s.f.sim.disk) > 0;
        met += was_met;
        assert_int_equal(s.status, was_met ? STATUS_DISK_FULL : STATUS_OK);
        if (s.f.store != NULL) {
            uint64_t applied = store_facts(s.f.store)->applied_index;
            assert_int_equal(store_hash(s.f.store), hashes[applied]);
        }
        sim_disk_heal(s.f.sim.disk);
        assert_true(sim_process_call(s.f.sim.process, tell_story, &s)); /* from the beginning */
        assert_int_equal(s.status, STATUS_OK);
        assert_int_equal(store_hash(s.f.store), hashes[STORY_STEPS]);
        sim_process_set_root(s.f.sim.process, NULL, NULL);
        fixture_close(&s.f);
        if (!was_met) break;
    }
    assert_true(met > 10);
}

TEST(a_disk_that_stays_full_is_said_each_time)
{
    struct fixture f;
    fixture_orders(&f, 3);
    uint64_t hash = store_hash(f.store);
    struct store_facts facts = *store_facts(f.store);
    sim_disk_fail_always(f.sim.disk, SIM_OP_WRITE, "*metadata*", SIM_FAULT_FULL, 0);
    struct metadata_command c = create_command(&f.arena, 9, "more", "1 2 3");
    struct slice bytes = encode_command(&f.arena, &c);
    for (int i = 0; i < 3; i++) {
        assert_int_equal(apply_command(f.store, f.index + 1, 1, bytes, &f.result),
                         STATUS_DISK_FULL);
        assert_memory_equal(store_facts(f.store), &facts, sizeof facts);
        assert_int_equal(store_hash(f.store), hash);
    }
    sim_disk_heal(f.sim.disk);
    assert_int_equal(apply(&f, &c), STATUS_OK);
    fixture_close(&f);
}

TEST(a_command_larger_than_the_cache_finds_no_room_half_way_and_leaves_nothing)
{
    enum { MANY = 5000 };
    struct fixture f;
    fixture_cluster(&f, 5);
    store_exec(f.store, f.store->db, "PRAGMA cache_size = 500");
    struct metadata_command c = create_command(&f.arena, 9, "large", "1");
    command_placement_array_init(&c.create_topic.partitions, &f.arena, MANY);
    struct int32_array all = { 0 };
    brokers_of(&f.arena, "1 2 3 4 5", &all);
    for (uint32_t i = 0; i < MANY; i++) c.create_topic.partitions.at[i].brokers = all;
    assert_int_equal(apply(&f, &c), STATUS_OK);
    assert_int_equal(delete_topic(&f, 9), STATUS_OK);
    uint64_t hash = store_hash(f.store);
    c = command_of(METADATA_COMMAND_FINISH_DELETE); /* 25,000 tombstones */
    c.finish_delete.topic_id = uuid_of(9);
    struct slice bytes = encode_command(&f.arena, &c);
    sim_disk_fail_next(f.sim.disk, SIM_OP_WRITE, "*metadata*", 1, SIM_FAULT_FULL, 0);
    assert_int_equal(apply_command(f.store, f.index + 1, 1, bytes, &f.result), STATUS_DISK_FULL);
    assert_int_equal(store_hash(f.store), hash);
    assert_int_equal(store_facts(f.store)->applied_index, f.index);
    assert_int_equal(apply(&f, &c), STATUS_OK);
    fixture_close(&f);
}

TEST(memory_is_freed_after_the_env_has_ended)
{
    struct fixture f;
    fixture_orders(&f, 3);
    sim_process_crash(f.sim.process, SIM_POWER_LOSS);
    store_end(f.store);
    fixture_close(&f);
}
