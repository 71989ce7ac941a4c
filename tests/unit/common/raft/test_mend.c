/* Damage on disk, and what the other replicas do about it. */
#include "common/storage/index.h"
#include "common/storage/segment.h"
#include "tests/lib/c/test.h"
#include "tests/unit/common/raft/cluster_fixture.h"

enum { VALUE_BYTES = 300, FIRST_INDEX = 3 };

static void path_of(uint64_t replica, enum segment_part part, char out[STORAGE_PATH_SIZE])
{
    char folder[64];
    snprintf(folder, sizeof folder, "data/g%d-r%d", CLUSTER_GROUP, (int)replica);
    segment_path(out, folder, FIRST_INDEX, part);
}

/* One segment, all of its records on disk, and synced. */
static struct cluster *given_written(uint64_t seed, size_t tail_bytes)
{
    struct cluster *c = given(seed, (struct cluster_opts){ .voters = 3, .tail_bytes = tail_bytes });
    assert_true(cluster_write(c, then_somebody_leads(c), 60, VALUE_BYTES));
    then_all_is_even(c);
    cluster_run(c, 12000);
    return c;
}

static struct index_record record_of(struct cluster *c, uint64_t replica, uint64_t index)
{
    char path[STORAGE_PATH_SIZE];
    struct index_record record;
    size_t n;
    path_of(replica, SEGMENT_INDEX, path);
    uint8_t *bytes = sim_disk_read(cluster_disk(c, cluster_node_of(c, replica)), path, &n);
    uint64_t at = index_position(FIRST_INDEX, index);
    assert_true(at + INDEX_RECORD_BYTES <= n);
    assert_true(index_record_decode(CLUSTER_GROUP, index, bytes + at, &record));
    free(bytes);
    return record;
}

static void when_it_rots(struct cluster *c, uint64_t replica, uint64_t index)
{
    char path[STORAGE_PATH_SIZE];
    struct index_record record = record_of(c, replica, index);
    path_of(replica, SEGMENT_LOG, path);
    sim_disk_flip(cluster_disk(c, cluster_node_of(c, replica)), path,
                  record.position + record.length_bytes / 2, 3);
}

static bool is_whole(struct cluster *c, uint64_t replica, uint64_t index)
{
    char path[STORAGE_PATH_SIZE];
    struct index_record record = record_of(c, replica, index);
    struct record_batch b;
    size_t n;
    path_of(replica, SEGMENT_LOG, path);
    uint8_t *bytes = sim_disk_read(cluster_disk(c, cluster_node_of(c, replica)), path, &n);
    bool whole = record_batch_view(slice_of(bytes + record.position, n - record.position), &b) ==
                     STATUS_OK &&
                 segment_batch_is(&b, index, &record);
    free(bytes);
    return whole;
}

static size_t times_said(struct cluster *c, uint64_t replica, const char *what)
{
    return sim_process_trace_count(cluster_process(c, cluster_node_of(c, replica)), what);
}

static void then_it_goes_on(struct cluster *c)
{
    assert_true(cluster_write(c, then_somebody_leads(c), 10, VALUE_BYTES));
    then_all_is_even(c);
}

TEST(who_applies_a_damaged_entry_gets_it_from_another_replica)
{
    struct cluster *c = given_written(1, 0);
    cluster_crash(c, 2, SIM_POWER_LOSS);
    when_it_rots(c, 2, 20);
    when_it_rots(c, 2, 21);
    when_it_rots(c, 2, 40);
    cluster_restart(c, 2);
    then_it_goes_on(c);
    assert_int_equal(cluster_facts(c, 2).state, REPLICA_RUNNING);
    assert_null(cluster_facts(c, 2).problem);
    assert_true(is_whole(c, 2, 20) && is_whole(c, 2, 21) && is_whole(c, 2, 40));
    assert_int_equal(times_said(c, 2, " entries=3 "), 1);
    raft_cluster_free(c);
}

TEST(two_of_three_that_are_damaged_at_different_places_mend_each_other)
{
    struct cluster *c = given_written(2, 0);
    for (int i = 1; i <= 3; i++) cluster_crash(c, i, SIM_POWER_LOSS);
    when_it_rots(c, 1, 10);
    when_it_rots(c, 2, 30);
    cluster_restart(c, 1);
    cluster_restart(c, 2); /* without the third one */
    then_somebody_leads(c);
    cluster_run(c, 5000);
    assert_true(is_whole(c, 1, 10) && is_whole(c, 2, 30));
    assert_true(cluster_write(c, then_somebody_leads(c), 10, VALUE_BYTES));
    cluster_restart(c, 3);
    then_it_goes_on(c);
    raft_cluster_free(c);
}

/* Who applies it is faulty and says so; the last one hears of no leader any more. With one good copy
 * restored from a backup all come back by themselves. */
TEST(what_no_replica_has_whole_stays_damaged_until_one_has_it)
{
    struct cluster *c = given_written(3, 0);
    uint64_t faulty = 0;
    size_t faulty_n = 0;
    for (int i = 1; i <= 3; i++) cluster_crash(c, i, SIM_POWER_LOSS);
    for (uint64_t id = 1; id <= 3; id++) when_it_rots(c, id, 25);
    for (int i = 1; i <= 3; i++) cluster_restart(c, i);
    cluster_run(c, 60000);
    for (uint64_t id = 1; id <= 3; id++) {
        struct replica_facts f = cluster_facts(c, id);
        if (f.state != REPLICA_FAULTY) continue;
        assert_non_null(strstr(f.problem, ".log at "));
        assert_non_null(strstr(f.problem, "no other replica could supply entry 25"));
        assert_int_equal(times_said(c, id, "no other replica could supply a corrupt entry"), 1);
        assert_false(is_whole(c, id, 25));
        faulty = id;
        faulty_n++;
    }
    assert_true(faulty_n >= 2);
    when_it_rots(c, faulty, 25); /* the same bit again */
    assert_true(is_whole(c, faulty, 25));
    cluster_run(c, 150000);
    then_it_goes_on(c);
    for (uint64_t id = 1; id <= 3; id++) assert_true(is_whole(c, id, 25));
    raft_cluster_free(c);
}

TEST(a_configuration_that_a_start_cannot_read_is_mended_before_it)
{
    struct cluster *c = given_written(4, 0);
    uint64_t leader = then_somebody_leads(c);
    cluster_start_newcomer(c, 4, 4);
    assert_int_equal(cluster_change(c, leader, CHANGE_ADD_STANDBY, 4, 4, 10000), STATUS_OK);
    then_all_is_even(c);
    cluster_run(c,
                500); /* A checkpoint follows the snapshot transfer; the entry must lie above it. */
    assert_int_equal(cluster_change(c, leader, CHANGE_PROMOTE, 4, 4, 10000), STATUS_OK);
    uint64_t index = cluster_facts(c, leader).configuration_index;
    then_all_is_even(c);
    cluster_run(c, 1500);
    cluster_crash(c, 1, SIM_KILL);
    when_it_rots(c, 1, index);
    cluster_restart(c, 1);
    cluster_run(c, 3000);
    assert_true(is_whole(c, 1, index));
    then_it_goes_on(c);
    raft_cluster_free(c);
}

TEST(a_crash_at_any_moment_of_mending_leaves_it_to_the_next_start)
{
    struct cluster *c = given_written(5, 0);
    bool was_half_done = false, was_done = false;
    for (uint64_t n = 1; !was_done; n++) {
        assert_true(n < 100);
        cluster_crash(c, 3, SIM_POWER_LOSS);
        when_it_rots(c, 3, 30);
        when_it_rots(c, 3, 31);
        cluster_restart(c, 3);
        sim_disk_crash_at(cluster_disk(c, 3), n, SIM_POWER_LOSS);
        cluster_run(c, 2000);
        sim_disk_crash_at(cluster_disk(c, 3), 0, SIM_POWER_LOSS);
        if (cluster_is_alive(c, 3)) cluster_crash(c, 3, SIM_POWER_LOSS);
        was_half_done |= is_whole(c, 3, 30) && !is_whole(c, 3, 31);
        was_done = is_whole(c, 3, 30) && is_whole(c, 3, 31);
        cluster_restart(c, 3);
        then_it_goes_on(c);
        assert_true(is_whole(c, 3, 30) && is_whole(c, 3, 31));
    }
    assert_true(was_half_done);
    raft_cluster_free(c);
}

/* ---- readers ---- */

struct reading {
    struct replica *replica;
    struct rlog_read op;
    enum status result;
    bool is_done;
};

static void on_read(struct rlog_read *op, enum status result)
{
    struct reading *rd = CONTAINER_OF(op, struct reading, op);
    rd->result = result;
    rd->is_done = true;
    rlog_read_close(op);
}

static void read_call(void *arg)
{
    struct reading *rd = arg;
    if (rlog_read_start(replica_log(rd->replica), &rd->op)) on_read(&rd->op, STATUS_OK);
}

static enum status when_somebody_reads(struct cluster *c, uint64_t replica, uint64_t index)
{
    struct reading rd = { .replica = cluster_replica(c, replica),
                          .op = { .from_index = index,
                                  .to_index = index + 5,
                                  .bytes_max = KIB(100),
                                  .from_disk = true,
                                  .cb = on_read } };
    sim_process_call(cluster_process(c, cluster_node_of(c, replica)), read_call, &rd);
    for (int i = 0; i < 100 && !rd.is_done; i++) cluster_run(c, 10);
    assert_true(rd.is_done);
    return rd.result;
}

TEST(a_leader_mends_what_a_reader_met_and_leads_on)
{
    struct cluster *c = given_written(6, KIB(1));
    uint64_t leader = then_somebody_leads(c);
    uint32_t term = cluster_facts(c, leader).term;
    when_it_rots(c, leader, 12);
    assert_int_equal(when_somebody_reads(c, leader, 10), STATUS_FAULTY);
    cluster_run(c, 500);
    assert_int_equal(when_somebody_reads(c, leader, 10), STATUS_OK);
    assert_int_equal(cluster_leader(c), leader);
    assert_int_equal(cluster_facts(c, leader).term, term);
    assert_int_equal(times_said(c, leader, " entries=1 "), 1);
    then_it_goes_on(c);
    raft_cluster_free(c);
}

TEST(a_leader_mends_what_a_slow_follower_needs_and_leads_on)
{
    struct cluster *c = given_written(8, KIB(1));
    uint64_t leader = then_somebody_leads(c), slow = other_than(leader, 0);
    uint32_t term = cluster_facts(c, leader).term;
    cluster_isolate(c, cluster_node_of(c, slow));
    uint64_t first = cluster_facts(c, leader).last_index + 1;
    assert_true(cluster_write(c, leader, 60, VALUE_BYTES));
    cluster_run(c, 1500);
    when_it_rots(c, leader, first + 10);
    cluster_heal_all(c);
    then_it_goes_on(c);
    assert_int_equal(cluster_leader(c), leader);
    assert_int_equal(cluster_facts(c, leader).term, term);
    assert_int_equal(times_said(c, leader, " entries=1 "), 1);
    assert_true(is_whole(c, leader, first + 10));
    raft_cluster_free(c);
}

/* Its commit waited for the mending, and the mending for its commit. */
TEST(a_leader_that_cannot_read_what_it_alone_has_makes_way)
{
    struct cluster *c = given_written(15, KIB(1));
    uint64_t old = then_somebody_leads(c), second = other_than(old, 0);
    cluster_isolate(c, (int)old);
    assert_int_equal(cluster_propose(c, old, VALUE_BYTES), STATUS_OK);
    for (int i = 1; i <= 3; i++)
        if (i != (int)old) cluster_crash(c, i, SIM_KILL);
    cluster_run(c, 12000);
    when_it_rots(c, old, cluster_facts(c, old).last_index);
    cluster_crash(c, (int)old, SIM_KILL);
    cluster_heal_all(c);
    cluster_restart(c, (int)old);
    cluster_restart(c, (int)second);
    cluster_run(c, 5000);
    cluster_restart(c, (int)other_than(old, second));
    assert_true(cluster_write(c, then_somebody_leads(c), 10, VALUE_BYTES));
    assert_int_equal(cluster_facts(c, old).state, REPLICA_FAULTY);
    raft_cluster_free(c);
}

/* The scrub comes by once a week. */
TEST(all_that_was_met_while_nobody_answered_is_mended_later)
{
    struct cluster *c = given_written(16, KIB(1));
    uint64_t id = other_than(then_somebody_leads(c), 0);
    cluster_isolate(c, (int)id);
    for (uint64_t index = 10; index <= 40; index += 10) {
        when_it_rots(c, id, index);
        assert_int_equal(when_somebody_reads(c, id, index), STATUS_FAULTY);
        cluster_run(c, index * 50);
    }
    cluster_heal_all(c);
    cluster_run(c, 100000);
    for (uint64_t index = 10; index <= 40; index += 10) assert_true(is_whole(c, id, index));
    assert_null(cluster_facts(c, id).problem);
    raft_cluster_free(c);
}

TEST(damage_that_stays_is_not_forgotten_over_some_that_is_mended)
{
    struct cluster *c = given_written(17, KIB(1));
    uint64_t id = other_than(then_somebody_leads(c), 0);
    for (uint64_t each = 1; each <= 3; each++) when_it_rots(c, each, 10);
    when_it_rots(c, id, 30);
    cluster_isolate(c, (int)id);
    for (uint64_t index = 10; index <= 30; index += 20) {
        assert_int_equal(when_somebody_reads(c, id, index), STATUS_FAULTY);
        cluster_run(c, 10000);
    }
    cluster_heal_all(c);
    for (int i = 0; i < 30; i++) { /* nor does a reader that is stuck at it take all turns */
        assert_int_equal(when_somebody_reads(c, id, 10), STATUS_FAULTY);
        cluster_run(c, 10000);
    }
    assert_true(is_whole(c, id, 30));
    assert_non_null(cluster_facts(c, id).problem);
    assert_int_equal(times_said(c, id, "index=10"), 1);
    raft_cluster_free(c);
}

static void when_a_block_breaks(struct cluster *c, uint64_t replica, uint64_t index)
{
    char path[STORAGE_PATH_SIZE];
    path_of(replica, SEGMENT_LOG, path);
    sim_disk_break(cluster_disk(c, cluster_node_of(c, replica)), path,
                   record_of(c, replica, index).position, 1);
}

TEST(what_the_disk_refuses_to_read_is_written_anew_while_the_log_is_open)
{
    struct cluster *c = given_written(9, KIB(1));
    uint64_t leader = then_somebody_leads(c);
    uint32_t term = cluster_facts(c, leader).term;
    when_a_block_breaks(c, leader, 25);
    assert_int_equal(when_somebody_reads(c, leader, 20), STATUS_FAULTY);
    cluster_run(c, 1000);
    assert_int_equal(when_somebody_reads(c, leader, 20), STATUS_OK);
    assert_int_equal(cluster_facts(c, leader).term, term);
    assert_int_equal(times_said(c, leader, "corruption repaired"), 1);
    then_it_goes_on(c);
    raft_cluster_free(c);
}

/* An append into that block would end the process. */
TEST(a_log_whose_end_cannot_be_read_is_closed_mended_and_goes_on)
{
    struct cluster *c = given_written(10, 0);
    uint64_t leader = then_somebody_leads(c), follower = other_than(leader, 0);
    uint64_t last = cluster_facts(c, leader).last_index;
    when_a_block_breaks(c, follower, last);
    assert_int_equal(when_somebody_reads(c, follower, last), STATUS_FAULTY);
    cluster_run(c, 2000);
    assert_int_equal(cluster_facts(c, follower).state, REPLICA_RUNNING);
    assert_int_equal(when_somebody_reads(c, follower, last), STATUS_OK);
    then_it_goes_on(c);
    raft_cluster_free(c);
}

TEST(the_only_replica_says_where_its_readers_can_go_on)
{
    char where[64];
    struct cluster *c = given(14, (struct cluster_opts){ .voters = 1, .tail_bytes = KIB(1) });
    assert_true(cluster_write(c, then_somebody_leads(c), 60, VALUE_BYTES));
    cluster_run(c, 12000);
    when_it_rots(c, 1, 12);
    struct index_record next = record_of(c, 1, 13);
    assert_int_equal(when_somebody_reads(c, 1, 10), STATUS_FAULTY);
    cluster_run(c, 1000);
    snprintf(where, sizeof where, "from offset %d", (int)next.offset);
    assert_non_null(cluster_facts(c, 1).problem);
    assert_non_null(strstr(cluster_facts(c, 1).problem, where));
    raft_cluster_free(c);
}

TEST(who_runs_on_with_damage_that_stays_says_so_until_it_is_gone)
{
    struct cluster *c =
        given(11,
              (struct cluster_opts){ .voters = 3, .tail_bytes = KIB(1), .segment_bytes = KIB(8) });
    assert_true(cluster_write(c, then_somebody_leads(c), 60, VALUE_BYTES));
    then_all_is_even(c);
    cluster_run(c, 12000);
    char path[STORAGE_PATH_SIZE];
    uint64_t leader = then_somebody_leads(c);
    struct sim_disk *disk = cluster_disk(c, cluster_node_of(c, leader));
    when_it_rots(c, leader, 8);
    path_of(leader, SEGMENT_INDEX, path);
    sim_disk_flip(disk, path, index_position(FIRST_INDEX, 8) + 3, 1);
    assert_int_equal(when_somebody_reads(c, leader, 5), STATUS_FAULTY);
    cluster_run(c, 1000);
    assert_int_equal(cluster_facts(c, leader).state, REPLICA_RUNNING);
    assert_non_null(strstr(cluster_facts(c, leader).problem, "00000000000000000003.log at "));
    assert_int_equal(times_said(c, leader, "corruption cannot be repaired"), 1);
    sim_disk_flip(disk, path, index_position(FIRST_INDEX, 8) + 3, 1); /* it was the memory's */
    cluster_run(c, 100000);
    assert_null(cluster_facts(c, leader).problem);
    assert_true(is_whole(c, leader, 8));
    then_it_goes_on(c);
    raft_cluster_free(c);
}

/* The next start would meet it again, and end again. */
TEST(a_disk_that_takes_no_batch_back_ends_no_process)
{
    struct cluster *c =
        given(13,
              (struct cluster_opts){ .voters = 3, .tail_bytes = KIB(1), .segment_bytes = KIB(8) });
    assert_true(cluster_write(c, then_somebody_leads(c), 60, VALUE_BYTES));
    then_all_is_even(c);
    cluster_run(c, 12000);
    char path[STORAGE_PATH_SIZE];
    uint64_t leader = then_somebody_leads(c);
    struct sim_disk *disk = cluster_disk(c, cluster_node_of(c, leader));
    when_it_rots(c, leader, 8);
    path_of(leader, SEGMENT_LOG, path);
    sim_disk_fail_always(disk, SIM_OP_SYNC, path, SIM_FAULT_IO, 0);
    assert_int_equal(when_somebody_reads(c, leader, 5), STATUS_FAULTY);
    cluster_run(c, 100000);
    assert_true(cluster_is_alive(c, cluster_node_of(c, leader)));
    assert_non_null(strstr(cluster_facts(c, leader).problem, "writing the repaired data failed"));
    assert_int_equal(times_said(c, leader, "corruption cannot be repaired"), 1);
    then_it_goes_on(c);
    raft_cluster_free(c);
}

/* The process still leads, and would for months. */
TEST(who_misses_a_file_says_so_and_hands_over)
{
    struct cluster *c =
        given(12,
              (struct cluster_opts){ .voters = 3, .tail_bytes = KIB(1), .segment_bytes = KIB(8) });
    assert_true(cluster_write(c, then_somebody_leads(c), 60, VALUE_BYTES));
    then_all_is_even(c);
    cluster_run(c, 12000);
    char path[STORAGE_PATH_SIZE];
    uint64_t leader = then_somebody_leads(c);
    path_of(leader, SEGMENT_LOG, path);
    sim_disk_remove(cluster_disk(c, cluster_node_of(c, leader)), path);
    assert_int_equal(when_somebody_reads(c, leader, 5), STATUS_FAULTY);
    cluster_run(c, 1000);
    assert_int_equal(cluster_facts(c, leader).state, REPLICA_RUNNING);
    assert_non_null(cluster_facts(c, leader).problem);
    assert_int_not_equal(cluster_leader(c), leader);
    then_it_goes_on(c);
    raft_cluster_free(c);
}

/* Stopped while it asks and while it rests: nothing is left behind. */
TEST(one_that_mends_can_be_stopped)
{
    for (uint64_t ms = 0; ms < 40; ms += 3) {
        struct cluster *c = given_written(7, KIB(1));
        uint64_t leader = then_somebody_leads(c);
        if (ms % 2 == 0)
            for (uint64_t id = 1; id <= 3; id++) when_it_rots(c, id, 12);
        else
            when_it_rots(c, leader, 12);
        assert_int_equal(when_somebody_reads(c, leader, 10), STATUS_FAULTY);
        cluster_run(c, ms);
        assert_true(cluster_stop(c, cluster_node_of(c, leader), 0));
        raft_cluster_free(c);
    }
}
