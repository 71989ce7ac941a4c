/* A log goes on under a new id. */
#include "broker/partition/compactor.h"
#include "tests/lib/c/test.h"
#include "tests/unit/broker/partition/lone_catalog.h"

struct refound {
    struct catalog_refound op;
    int called;
    enum status result;
};

static void on_refound(struct catalog_refound *op, enum status result)
{
    struct refound *r = CONTAINER_OF(op, struct refound, op);
    r->called++;
    r->result = result;
}

static void refound_begin(struct fixture *x, struct refound *r, uint64_t from, uint64_t to)
{
    memset(r, 0, sizeof *r);
    r->op.id = id_of(to);
    r->op.from_replica_id = from;
    r->op.node_id = NODE;
    r->op.cb = on_refound;
    catalog_refound(x->c, &r->op);
    assert_int_equal(r->called, 0);
}

static enum status refound(struct fixture *x, uint64_t from, uint64_t to)
{
    static struct refound r;
    refound_begin(x, &r, from, to);
    sim_run_for(x->s.sim, 5000);
    assert_int_equal(r.called, 1);
    return r.result;
}

static enum status take_over(struct fixture *x, uint64_t from, uint64_t to)
{
    static struct start s;
    forbid(x, from);
    founder(&s, to);
    s.op.is_join = s.op.is_refounded = true;
    return start(x, &s);
}

TEST(a_survivors_log_goes_on_under_a_new_id_with_a_vote_of_its_own)
{
    struct fixture *x = *state;
    lose_everything_unsynced(x);
    open_all(x);
    name(x);
    start_founder(x, 7);
    sim_run_for(x->s.sim, 2000);
    write_batches(x, 7, 30);
    uint32_t term = facts(x, 7).term;

    assert_int_equal(refound(x, 7, 20), STATUS_OK);
    assert_null(catalog_replica(x->c, 1001, 7));
    assert_int_equal(take_over(x, 7, 20), STATUS_OK);
    sim_run_for(x->s.sim, 3000);
    assert_true(facts(x, 20).is_serving);
    assert_true(facts(x, 20).term > term);
    assert_int_equal(facts(x, 20).high_watermark, 30);
    assert_ptr_equal(found(x), catalog_replica(x->c, 1001, 20));
    struct replica_facts rf;
    replica_facts(catalog_replica(x->c, 1001, 20) ? partition_replica(found(x)) : NULL, &rf);
    assert_int_equal(rf.members_n, 1);
    assert_int_equal(rf.members[0].replica_id, 20);

    reboot(x, SIM_POWER_LOSS);
    name(x);
    open_all(x);
    sim_run_for(x->s.sim, 3000);
    assert_int_equal(catalog_count(x->c), 1);
    assert_int_equal(facts(x, 20).high_watermark, 30);
    assert_true(facts(x, 20).is_serving);
    assert_int_equal(stop(x, 7, true), STATUS_OK); /* the old folder goes when it is told to */
    assert_true(is_in(x, 7, "trash"));
}

/* One of two: it cannot lead any more, whatever it does. */
TEST(a_raft_group_without_a_majority_lives_again)
{
    struct fixture *x = *state;
    struct start s;
    open_all(x);
    name(x);
    founder(&s, 7);
    s.op.members[1] = (struct member){ 2, 8, MEMBER_VOTER };
    s.op.members_n = 2;
    assert_int_equal(start(x, &s), STATUS_OK);
    sim_run_for(x->s.sim, 10000);
    assert_int_not_equal(facts(x, 7).role, REPLICA_LEADER);
    assert_int_equal(refound(x, 7, 20), STATUS_OK);
    assert_int_equal(take_over(x, 7, 20), STATUS_OK);
    sim_run_for(x->s.sim, 3000);
    assert_true(facts(x, 20).is_serving);
    write_batches(x, 20, 3);
}

TEST(a_refounding_that_is_repeated_changes_nothing)
{
    struct fixture *x = *state;
    open_all(x);
    start_founder(x, 7);
    sim_run_for(x->s.sim, 2000);
    write_batches(x, 7, 3);
    assert_int_equal(refound(x, 7, 20), STATUS_OK);
    assert_int_equal(refound(x, 7, 20), STATUS_OK); /* the answer was lost before the start */
    assert_int_equal(take_over(x, 7, 20), STATUS_OK);
    sim_run_for(x->s.sim, 2000);
    assert_int_equal(refound(x, 7, 20), STATUS_OK); /* and after it */
    assert_int_equal(take_over(x, 7, 20), STATUS_OK);
    assert_int_equal(facts(x, 20).high_watermark, 3);
}

/* From where and how far it goes, and how many bytes are left; they may lie in other files than before. */
static struct rlog_segment_facts compacted_part(struct fixture *x)
{
    struct rlog_segment_facts all[64], sum = { 0 };
    size_t n = rlog_segments(replica_log(partition_replica(found(x))), all, 64);
    sum.offset_base = all[0].offset_base;
    for (size_t i = 0; i < n && all[i].is_compacted; i++) {
        sum.offset_end = all[i].offset_end;
        sum.size_bytes += all[i].size_bytes;
    }
    return sum;
}

TEST(what_compaction_left_goes_on_too)
{
    struct fixture *x = *state;
    struct topic_config config = topic_config_default();
    struct compactor *compactor = compactor_new(x->s.env, x->c, 500);
    open_all(x);
    config.is_deleted = false;
    config.is_compacted = true;
    config.segment_bytes = KIB(16);
    config.min_cleanable_dirty_ratio = 0;
    name(x);
    start_founder(x, 7);
    catalog_name_topic(x->c, topic, "t", &config);
    sim_run_for(x->s.sim, 2000);
    write_batches(x, 7, 1000);
    sim_run_for(x->s.sim, 60000);
    compactor_stop(compactor);
    sim_run_for(x->s.sim, 2000);
    struct rlog_segment_facts before = compacted_part(x);
    assert_true(before.offset_end > 100 && before.size_bytes > 0);

    assert_int_equal(refound(x, 7, 20), STATUS_OK);
    assert_int_equal(take_over(x, 7, 20), STATUS_OK);
    sim_run_for(x->s.sim, 3000);
    assert_int_equal(facts(x, 20).high_watermark, 1000);
    assert_int_equal(facts(x, 20).log_start_offset, 0);
    struct rlog_segment_facts after = compacted_part(x);
    assert_int_equal(after.offset_end, before.offset_end);
    assert_int_equal(after.size_bytes, before.size_bytes);
    compactor_free(compactor);
}

/* cleanup.policy=compact,delete */
TEST(what_is_too_old_goes_and_the_rest_is_compacted)
{
    struct fixture *x = *state;
    struct topic_config config = topic_config_default();
    struct compactor *compactor = compactor_new(x->s.env, x->c, 500);
    open_all(x);
    config.is_deleted = config.is_compacted = true;
    config.segment_bytes = KIB(16);
    config.min_cleanable_dirty_ratio = 0;
    config.retention_ms = 120000;
    start_founder(x, 7);
    catalog_name_topic(x->c, topic, "t", &config);
    sim_run_for(x->s.sim, 2000);
    for (uint64_t start = 0; start < 3000; start += 1000) {
        write_batches(x, 7, 1000);
        sim_run_for(x->s.sim, 50000);
        struct rlog_segment_facts left = compacted_part(x);
        assert_int_equal(facts(x, 7).log_start_offset, start);
        assert_int_equal(left.offset_base, start);
        assert_true(left.offset_end > start + 500);
        assert_true(left.size_bytes < KIB(1)); /* there are ten keys */
        sim_run_for(x->s.sim, 120000);
        assert_int_equal(facts(x, 7).log_start_offset, start + 1000);
    }
    compactor_stop(compactor);
    sim_run_for(x->s.sim, 2000);
    compactor_free(compactor);
}

TEST(while_a_log_is_copied_neither_replica_is_touched)
{
    struct fixture *x = *state;
    struct refound r, twice;
    struct start s;
    open_all(x);
    start_founder(x, 7);
    assert_int_equal(stop(x, 7, false), STATUS_OK);
    sim_disk_fail_next(x->s.disk, SIM_OP_CREATE, "*refound/*", 1, SIM_FAULT_HANG, 8000);
    refound_begin(x, &r, 7, 20);
    sim_run_for(x->s.sim, 100);
    founder(&s, 7);
    assert_int_equal(start(x, &s), STATUS_BUSY);
    assert_int_equal(stop(x, 7, true), STATUS_BUSY);
    refound_begin(x, &twice, 7, 20);
    sim_run_for(x->s.sim, 100);
    assert_int_equal(twice.result, STATUS_BUSY);
    sim_run_for(x->s.sim, 10000);
    assert_int_equal(r.result, STATUS_OK);
}

/* A new leader of the controllers may say both at once. */
TEST(a_survivor_that_is_being_started_is_not_copied)
{
    struct fixture *x = *state;
    struct refound r;
    struct start s;
    open_all(x);
    start_founder(x, 7);
    assert_int_equal(stop(x, 7, false), STATUS_OK);
    founder(&s, 7);
    start_begin(x, &s);
    refound_begin(x, &r, 7, 20);
    sim_run_for(x->s.sim, 5000);
    assert_int_equal(s.result, STATUS_OK);
    assert_int_equal(r.result, STATUS_BUSY);
}

/* It is tried again and again, and each time nobody else could write. */
TEST(a_refounding_that_cannot_fit_says_so_and_fills_no_disk)
{
    struct fixture *x = *state;
    struct refound r;
    open_all(x);
    start_founder(x, 7);
    sim_run_for(x->s.sim, 2000);
    write_batches(x, 7, 5);
    uint64_t free_bytes = sim_disk_options(x->s.disk)->size_bytes - sim_disk_used(x->s.disk);
    sim_disk_set_others(x->s.disk, free_bytes - MIB(1));
    refound_begin(x, &r, 7, 20);
    sim_run_for(x->s.sim, 5000);
    assert_int_equal(r.result, STATUS_DISK_FULL);
    assert_non_null(strstr(r.op.err.text, "free space"));
    uint64_t needed_bytes = strtoull(strstr(r.op.err.text, "needs ") + 6, NULL, 10);
    /* The log counts. */
    assert_true(needed_bytes > LIMIT_DISK_HEADROOM_BYTES + 5 * BATCH_HEADER_BYTES);
}

TEST(what_has_no_log_is_no_survivor)
{
    struct fixture *x = *state;
    struct start s;
    open_all(x);
    assert_int_equal(refound(x, 7, 20), STATUS_NOT_FOUND);
    founder(&s, 8);
    s.op.is_join = true; /* a newcomer that never heard of its leader */
    assert_int_equal(start(x, &s), STATUS_OK);
    assert_int_equal(refound(x, 8, 20), STATUS_NOT_FOUND);
}

static void count_half_made(void *arg, const char *path, size_t n)
{
    *(size_t *)arg += strstr(path, "refound/") != NULL && strstr(path, "/incoming/") != NULL;
}

TEST(without_room_a_refounding_is_given_up_and_the_survivor_runs_on)
{
    struct fixture *x = *state;
    struct start s;
    open_all(x);
    start_founder(x, 7);
    sim_run_for(x->s.sim, 2000);
    write_batches(x, 7, 5);
    sim_disk_fail_always(x->s.disk, SIM_OP_WRITE | SIM_OP_CREATE, "*refound/*", SIM_FAULT_FULL, 0);
    assert_int_equal(refound(x, 7, 20), STATUS_DISK_FULL);
    sim_disk_heal(x->s.disk);
    size_t files = 0;
    sim_disk_fail_always(x->s.disk, SIM_OP_WRITE, "*/adopt.tmp", SIM_FAULT_FULL, 0);
    assert_int_equal(refound(x, 7, 20), STATUS_DISK_FULL);
    sim_disk_walk(x->s.disk, count_half_made, &files);
    assert_int_equal(files, 0); /* all was copied, and would take the room */
    sim_disk_heal(x->s.disk);
    founder(&s, 7);
    s.op.is_join = true;
    assert_int_equal(start(x, &s), STATUS_OK);
    sim_run_for(x->s.sim, 2000);
    assert_int_equal(facts(x, 7).high_watermark, 5);
}

/* Whatever the moment: either the survivor is as it was, or the new one has everything. */
TEST(a_crash_at_any_moment_of_a_refounding_loses_nothing)
{
    struct fixture *x = *state;
    int crashed = 0, ready = 0;
    open_all(x);
    start_founder(x, 7);
    sim_run_for(x->s.sim, 2000);
    write_batches(x, 7, 5);
    for (uint64_t at = 1; at < 150; at += 4) {
        struct refound *r = calloc(1, sizeof *r); /* dies with the process */
        struct start s;
        uint64_t to = 100 + at;
        sim_disk_crash_at(x->s.disk, at, SIM_CRASH_LOSES_CACHE);
        refound_begin(x, r, 7, to);
        sim_run_for(x->s.sim, 3000);
        ready += r->called == 1 && r->result == STATUS_OK;
        crashed += !sim_process_is_alive(x->s.process);
        sim_disk_crash_at(x->s.disk, 0, 0);
        reboot(x, SIM_CRASH_LOSES_CACHE);
        free(r);
        open_all(x);
        sim_run_for(x->s.sim, 3000);
        assert_null(catalog_replica(x->c, 1001, to)); /* never half made */
        assert_int_equal(facts(x, 7).high_watermark, 5);
        founder(&s, 7);
    }
    assert_true(crashed > 8);
    assert_true(ready > 0);

    for (uint64_t at = 1; at < 8; at++) { /* and while it is put in place */
        uint64_t from = at == 1 ? 7 : 200 + at - 1, to = 200 + at;
        struct start s;
        assert_int_equal(refound(x, from, to), STATUS_OK);
        forbid(x, from);
        founder(&s, to);
        s.op.is_join = s.op.is_refounded = true;
        sim_disk_crash_at(x->s.disk, at, SIM_CRASH_LOSES_CACHE);
        start_begin(x, &s);
        sim_run_for(x->s.sim, 3000);
        sim_disk_crash_at(x->s.disk, 0, 0);
        reboot(x, SIM_CRASH_LOSES_CACHE);
        open_all(x);
        assert_int_equal(refound(x, from, to), STATUS_OK);
        assert_int_equal(take_over(x, from, to), STATUS_OK);
        sim_run_for(x->s.sim, 3000);
        assert_true(facts(x, to).is_serving);
        assert_int_equal(facts(x, to).high_watermark, 5);
    }
}

TEST_FIXTURE(setup, teardown)
