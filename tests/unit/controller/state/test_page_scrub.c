#include "controller/state/page_scrub.h"
#include "controller/state/snapshot.h"
#include "controller/state/store_private.h"
#include "tests/lib/c/test.h"
#include "tests/unit/controller/state/fixture.h"

enum { EVERY_MS = 10000 };

static size_t pages_on_disk(struct fixture *f)
{
    size_t n;
    free(sim_disk_read(f->sim.disk, FIXTURE_PATH, &n));
    return n / VFS_PAGE_BYTES;
}

static void checkpoint(struct fixture *f)
{
    assert_int_equal(snapshot_checkpoint(f->store, &(uint64_t){ 0 }), STATUS_OK);
}

static void create_large(struct fixture *f, uint8_t id, uint32_t partitions)
{
    char name[16];
    snprintf(name, sizeof name, "t%d", id);
    struct metadata_command c = create_command(&f->arena, id, name, "1 2 3");
    struct int32_array brokers = c.create_topic.partitions.at[0].brokers;
    command_placement_array_init(&c.create_topic.partitions, &f->arena, partitions);
    for (uint32_t i = 0; i < partitions; i++) c.create_topic.partitions.at[i].brokers = brokers;
    assert_int_equal(apply(f, &c), STATUS_OK);
}

/* It was started, and SQLite has read what it ever will. */
static void at_rest(struct fixture *f, uint32_t partitions)
{
    fixture_orders(f, 3);
    create_large(f, 9, partitions);
    store_close(f->store);
    fixture_open_store(f);
}

static struct page_scrub_facts scrub_once(struct fixture *f)
{
    struct page_scrub *p = page_scrub_new(f->store, EVERY_MS);
    sim_run_for(f->sim.sim, EVERY_MS + EVERY_MS / 100);
    struct page_scrub_facts facts = page_scrub_facts(p);
    page_scrub_free(p);
    return facts;
}

static void assert_starts_after_a_power_loss(struct fixture *f, uint64_t hash)
{
    sim_process_crash(f->sim.process, SIM_POWER_LOSS);
    store_end(f->store);
    store_close(f->store);
    f->sim.env = sim_process_restart(f->sim.process);
    fixture_open_store(f);
    assert_int_equal(store_hash(f->store), hash);
}

TEST(each_page_is_read_once_in_the_time_given_and_few_at_a_time)
{
    struct fixture f;
    at_rest(&f, 2000);
    size_t pages = pages_on_disk(&f);
    assert_true(pages > 64);
    uint64_t writes = sim_disk_ops(f.sim.disk, SIM_OP_WRITE | SIM_OP_SYNC);
    struct page_scrub *p = page_scrub_new(f.store, EVERY_MS);
    for (uint64_t ms = 0, before = 0; ms <= EVERY_MS; ms += 100) {
        sim_run_for(f.sim.sim, 100);
        assert_in_range(page_scrub_facts(p).whole - before, 0, 32);
        before = page_scrub_facts(p).whole;
    }
    assert_int_equal(page_scrub_facts(p).whole, pages);
    assert_int_equal(sim_disk_ops(f.sim.disk, SIM_OP_WRITE | SIM_OP_SYNC), writes);
    page_scrub_free(p);
    fixture_close(&f);
}

TEST(rot_in_every_page_is_mended_from_memory)
{
    struct fixture f;
    at_rest(&f, 10);
    uint64_t hash = store_hash(f.store);
    size_t pages = pages_on_disk(&f);
    for (size_t i = 0; i < pages; i++) /* in the first: how many bytes a seal has */
        sim_disk_flip(f.sim.disk, FIXTURE_PATH, i * VFS_PAGE_BYTES + 20, 2);
    assert_int_equal(scrub_once(&f).mended, pages);
    assert_int_equal(sim_process_trace_count(f.sim.process, "repaired from memory"), pages);
    assert_starts_after_a_power_loss(&f, hash);
    fixture_close(&f);
}

TEST(a_page_of_zeros_and_one_that_cannot_be_read_are_mended)
{
    static const uint8_t zeros[VFS_PAGE_BYTES];
    struct fixture f;
    at_rest(&f, 10);
    uint64_t hash = store_hash(f.store);
    sim_disk_overwrite(f.sim.disk, FIXTURE_PATH, 3 * VFS_PAGE_BYTES, zeros, sizeof zeros);
    sim_disk_break(f.sim.disk, FIXTURE_PATH, 5 * VFS_PAGE_BYTES, 1);
    assert_int_equal(scrub_once(&f).mended, 2);
    assert_starts_after_a_power_loss(&f, hash);
    fixture_close(&f);
}

TEST(what_was_applied_since_the_start_is_mended_as_it_is_now)
{
    struct fixture f;
    at_rest(&f, 10);
    for (uint8_t id = 10; id < 14; id++) create_large(&f, id, 4000);
    checkpoint(&f);
    size_t pages = pages_on_disk(&f);
    assert_true(pages > 500); /* more than SQLite keeps by itself */
    for (size_t i = 0; i < pages; i += 7)
        sim_disk_flip(f.sim.disk, FIXTURE_PATH, i * VFS_PAGE_BYTES + 1000, 0);
    assert_int_equal(assign(&f, 1, 0, "3 2 1"), STATUS_OK); /* in the WAL alone */
    uint64_t hash = store_hash(f.store);
    assert_int_equal(scrub_once(&f).damaged, 0);
    assert_starts_after_a_power_loss(&f, hash);
    fixture_close(&f);
}

TEST(a_page_that_memory_has_not_either_is_said_with_what_to_do)
{
    struct fixture f;
    at_rest(&f, 10);
    sqlite3_db_release_memory(f.store->db);
    sim_disk_flip(f.sim.disk, FIXTURE_PATH, 5 * VFS_PAGE_BYTES + 1000, 0);
    uint64_t digest = sim_disk_digest(f.sim.disk, false);
    struct page_scrub_facts facts = scrub_once(&f);
    assert_int_equal(facts.damaged, 1);
    assert_int_equal(facts.mended, 0);
    ASSERT_SAYS(sim_process_trace_find(f.sim.process, "position=20480 action="),
                "restart this one with an empty data directory");
    assert_int_equal(sim_disk_digest(f.sim.disk, false), digest);
    fixture_close(&f);
}

TEST(a_page_that_the_disk_does_not_keep_is_not_called_mended)
{
    struct fixture f;
    at_rest(&f, 10);
    sim_disk_flip(f.sim.disk, FIXTURE_PATH, 5 * VFS_PAGE_BYTES + 1000, 0);
    sim_disk_fail_next(f.sim.disk, SIM_OP_WRITE, "*.db", 1, SIM_FAULT_FLIP, 0);
    assert_int_equal(scrub_once(&f).damaged, 1);
    assert_int_equal(scrub_once(&f).mended, 1);
    fixture_close(&f);
}

/* What env_file_uncache does on Linux, and not in the simulator: a failed sync leaves its pages clean. */
static void forget_what_the_disk_has_not(struct fixture *f)
{
    size_t n;
    uint8_t *durable = sim_disk_read_durable(f->sim.disk, FIXTURE_PATH, &n);
    sim_disk_overwrite(f->sim.disk, FIXTURE_PATH, 0, durable, n);
    free(durable);
}

/* P8. What was applied before is in that file, too: the checkpoint has synced it. */
static void mending_survives(enum sim_disk_op op, enum sim_fault fault)
{
    struct fixture f;
    at_rest(&f, 10);
    assert_int_equal(assign(&f, 1, 0, "3 2 1"), STATUS_OK);
    uint64_t hash = store_hash(f.store);
    checkpoint(&f);
    sim_disk_flip(f.sim.disk, FIXTURE_PATH, 6 * VFS_PAGE_BYTES - 1, 0);
    sim_disk_fail_next(f.sim.disk, op, "*.db", 1, fault, 0);
    assert_int_equal(scrub_once(&f).damaged, 1);
    assert_int_equal(sim_disk_faults_met(f.sim.disk), 1);
    forget_what_the_disk_has_not(&f);
    assert_int_equal(scrub_once(&f).mended, 1);
    assert_starts_after_a_power_loss(&f, hash);
    fixture_close(&f);
}

TEST(a_write_or_sync_that_fails_while_mending_ends_nothing)
{
    mending_survives(SIM_OP_WRITE, SIM_FAULT_FULL);
    mending_survives(SIM_OP_WRITE, SIM_FAULT_IO);
    mending_survives(SIM_OP_SYNC, SIM_FAULT_FULL);
    mending_survives(SIM_OP_SYNC, SIM_FAULT_IO);
}

TEST(a_page_that_is_neither_in_memory_nor_readable_is_said_and_ends_nothing)
{
    struct fixture f;
    at_rest(&f, 10);
    sqlite3_db_release_memory(f.store->db);
    sim_disk_break(f.sim.disk, FIXTURE_PATH, 5 * VFS_PAGE_BYTES, 1);
    assert_int_equal(scrub_once(&f).damaged, 1);
    ASSERT_SAYS(sim_process_trace_find(f.sim.process, "position=20480 action="),
                "restart this one with an empty data directory");
    fixture_close(&f);
}

static int cache_bytes(struct fixture *f)
{
    int bytes;
    sqlite3_db_status(f->store->db, SQLITE_DBSTATUS_CACHE_USED, &bytes, &(int){ 0 }, 0);
    return bytes;
}

TEST(mending_pushes_no_page_out_of_a_full_cache)
{
    struct fixture f;
    at_rest(&f, 2000);
    uint64_t hash = store_hash(f.store);
    size_t pages = pages_on_disk(&f);
    assert_int_equal(store_exec(f.store, f.store->db, "PRAGMA cache_size = 20"), STATUS_OK);
    sqlite3_db_release_memory(f.store->db);
    sqlite3_free(sqlite3_serialize(f.store->db, "main", NULL, 0)); /* the last pages stay */
    int before = cache_bytes(&f);
    for (size_t i = pages - 10; i < pages; i++)
        sim_disk_flip(f.sim.disk, FIXTURE_PATH, i * VFS_PAGE_BYTES + 1000, 0);
    assert_int_equal(scrub_once(&f).mended, 10);
    assert_int_equal(cache_bytes(&f), before);
    assert_int_equal(store_number(f.store->db, "PRAGMA cache_size", 0), 20);
    assert_int_equal(store_hash(f.store), hash);
    assert_starts_after_a_power_loss(&f, hash);
    fixture_close(&f);
}

TEST(a_database_that_grows_shrinks_and_finds_no_room_raises_no_alarm)
{
    struct fixture f;
    at_rest(&f, 10);
    struct page_scrub *p = page_scrub_new(f.store, 1);
    for (uint8_t id = 10; id < 30; id++) {
        create_large(&f, id, 300);
        if (id % 2 == 1) { /* a checkpoint ends in the middle of a page */
            sim_disk_fail_next(f.sim.disk, SIM_OP_WRITE, "*.db", id / 3, SIM_FAULT_FULL, 0);
        }
        sim_run_for(f.sim.sim, 300);
        assert_int_equal(delete_topic(&f, id), STATUS_OK);
        assert_int_equal(finish_delete(&f, id), STATUS_OK);
        sim_run_for(f.sim.sim, 100);
    }
    assert_int_equal(sim_disk_faults_met(f.sim.disk), 10);
    assert_true(page_scrub_facts(p).whole > 1000);
    assert_int_equal(page_scrub_facts(p).mended + page_scrub_facts(p).damaged, 0);
    page_scrub_free(p);
    fixture_close(&f);
}
