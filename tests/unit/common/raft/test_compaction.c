/* Compaction among followers that are away, newcomers and copies: who reads the log of any replica gets
 * the last value of every key. */
#include "common/raft/replica_private.h"
#include "tests/lib/c/test.h"
#include "tests/unit/common/raft/cluster_fixture.h"

enum { HOUR_MS = 3600000 };

static uint64_t base_of(struct cluster *c, uint64_t id)
{
    struct rlog_facts f;
    rlog_facts(replica_log(cluster_replica(c, id)), &f);
    return f.base_index;
}

static struct cluster *given_a_long_log(uint64_t seed, uint64_t *leader)
{
    struct cluster *c =
        given(seed, (struct cluster_opts){
                        .voters = 3, .segment_bytes = KIB(16), .has_state_files = true });
    *leader = then_somebody_leads(c);
    assert_true(cluster_write(c, *leader, 1500, 100));
    then_all_is_even(c);
    for (uint64_t id = 1; id <= 3; id++) cluster_checkpoint(c, id, 0);
    cluster_run(c, 1000);
    return c;
}

static void when_compacted(struct cluster *c, uint64_t id)
{
    for (int i = 0; i < 100; i++) assert_int_equal(cluster_compact(c, id, HOUR_MS), STATUS_OK);
}

static void then_values_are_right(struct cluster *c)
{
    for (uint64_t id = 1; id <= CLUSTER_REPLICAS; id++)
        if (cluster_replica(c, id) != NULL) cluster_check_values(c, id);
}

TEST(each_replica_compacts_by_itself_and_all_say_the_same)
{
    uint64_t leader;
    struct cluster *c = given_a_long_log(1, &leader);
    when_compacted(c, leader);
    when_compacted(c, other_than(leader, 0));
    assert_true(base_of(c, leader) > 1000);
    assert_true(base_of(c, other_than(leader, other_than(leader, 0))) < 10);
    then_values_are_right(c);
    assert_true(cluster_write(c, leader, 50, 100));
    then_all_is_even(c);
    for (int i = 1; i <= 3; i++) cluster_crash(c, i, SIM_POWER_LOSS);
    for (int i = 1; i <= 3; i++) cluster_restart(c, i);
    assert_true(cluster_write(c, then_somebody_leads(c), 50, 100));
    then_all_is_even(c);
    then_values_are_right(c);
    raft_cluster_free(c);
}

TEST(no_replica_compacts_while_a_deposed_leader_may_await_its_writes)
{
    uint64_t old;
    struct cluster *c = given_a_long_log(1, &old);
    cluster_isolate(c, cluster_node_of(c, old));
    cluster_run(c, 5000);
    uint64_t leader = then_somebody_leads(c), follower = other_than(leader, old);
    assert_int_not_equal(leader, old);
    assert_int_equal(cluster_compact(c, leader, HOUR_MS), STATUS_NOT_READY);
    assert_int_equal(cluster_compact(c, follower, HOUR_MS), STATUS_NOT_READY);
    cluster_run(c, PREDECESSOR_WAIT_MS);
    when_compacted(c, follower);
    assert_true(base_of(c, follower) > 1000);
    cluster_heal_all(c);
    then_all_is_even(c);
    then_values_are_right(c);
    raft_cluster_free(c);
}

TEST(a_newcomer_gets_what_compaction_left)
{
    uint64_t leader;
    struct cluster *c = given_a_long_log(2, &leader);
    when_compacted(c, leader);
    cluster_start_newcomer(c, 4, 4);
    assert_int_equal(cluster_change(c, leader, CHANGE_ADD_STANDBY, 4, 4, 5000), STATUS_OK);
    then_all_is_even(c);
    assert_true(base_of(c, 4) > 1000);
    then_values_are_right(c);
    cluster_crash(c, 4, SIM_POWER_LOSS);
    cluster_restart(c, 4);
    then_all_is_even(c);
    then_values_are_right(c);
    raft_cluster_free(c);
}

/* What it lacks is kept for it, as long as it may come back. */
TEST(who_was_away_for_a_moment_goes_on_where_it_was)
{
    uint64_t leader;
    struct cluster *c = given_a_long_log(3, &leader);
    uint64_t away = other_than(leader, 0);
    cluster_crash(c, cluster_node_of(c, away), SIM_KILL);
    uint64_t last = cluster_facts(c, leader).last_index;
    assert_true(cluster_write(c, leader, 1000, 100));
    cluster_checkpoint(c, leader, 0);
    cluster_run(c, 1000);
    when_compacted(c, leader);
    assert_true(base_of(c, leader) > 1000 && base_of(c, leader) < last);
    cluster_restart(c, cluster_node_of(c, away));
    then_all_is_even(c);
    assert_true(base_of(c, away) < 10); /* it copied nothing */
    then_values_are_right(c);
    raft_cluster_free(c);
}

/* Tombstones that it never saw are gone, and what they deleted is still in its log: it takes all anew. */
TEST(who_was_away_for_long_copies_and_keeps_nothing_that_was_deleted)
{
    uint64_t leader;
    struct cluster *c = given_a_long_log(4, &leader);
    uint64_t away = other_than(leader, 0);
    cluster_crash(c, cluster_node_of(c, away), SIM_KILL);
    cluster_run(c, 11 * 60 * 1000);
    assert_true(cluster_write(c, leader, 1500, 100));
    for (int i = 0; i < 3; i++) { /* the first says until when they stay, the next takes them */
        cluster_checkpoint(c, leader, 0);
        cluster_run(c, 2000);
        assert_int_equal(cluster_compact(c, leader, 1000), STATUS_OK);
        assert_true(cluster_write(c, leader, 300, 100));
    }
    assert_true(base_of(c, leader) > 2000);
    cluster_restart(c, cluster_node_of(c, away));
    then_all_is_even(c);
    assert_true(base_of(c, away) > 2000);
    then_values_are_right(c);
    raft_cluster_free(c);
}

/* It copies only what comes behind its own log, of whose first terms the leader knows nothing any more. */
TEST(a_log_that_is_gone_on_with_by_a_copy_keeps_its_own_terms)
{
    uint64_t leader;
    struct cluster *c = given_a_long_log(7, &leader);
    uint64_t away = other_than(leader, 0), to = other_than(leader, away);
    for (int i = 0; i < 2; i++) {
        uint64_t from = i == 0 ? leader : to;
        assert_int_equal(cluster_transfer(c, from, i == 0 ? to : leader, 3000), STATUS_OK);
        assert_true(cluster_write(c, then_somebody_leads(c), 1000, 100));
    }
    then_all_is_even(c);
    cluster_checkpoint(c, leader, 0);
    cluster_run(c, 1000);
    when_compacted(c, leader);
    uint64_t last = cluster_facts(c, away).last_index;
    assert_true(base_of(c, leader) > 1600 && base_of(c, leader) < last);
    struct rlog *log = replica_log(cluster_replica(c, away));
    uint32_t first_term = rlog_term(log, 3), later_term = rlog_term(log, 1700);
    assert_true(first_term < later_term);

    cluster_crash(c, cluster_node_of(c, away), SIM_KILL);
    cluster_run(c, 11 * 60 * 1000);
    assert_true(cluster_write(c, leader, 1500, 100));
    cluster_checkpoint(c, leader, 0);
    cluster_run(c, 2000);
    struct sim_disk *disk = cluster_disk(c, cluster_node_of(c, leader));
    sim_disk_fail_always(disk, SIM_OP_WRITE, "*[0-9].[0-9]*.log", SIM_FAULT_HANG, 10000);
    cluster_compact_begin(c, leader, HOUR_MS); /* libraft hears of it first */
    cluster_run(c, 100);
    cluster_restart(c, cluster_node_of(c, away));
    then_all_is_even(c);
    for (int round = 0; round < 2; round++) {
        log = replica_log(cluster_replica(c, away));
        assert_true(base_of(c, away) < 10);
        assert_int_equal(rlog_term(log, 3), first_term);
        assert_int_equal(rlog_term(log, 1700), later_term);
        if (round > 0) break;
        cluster_crash(c, cluster_node_of(c, away), SIM_POWER_LOSS);
        cluster_restart(c, cluster_node_of(c, away));
        then_all_is_even(c);
    }
    then_values_are_right(c);
    raft_cluster_free(c);
}

/* Half of it from before and half from after could lack a tombstone and have what it deleted. */
TEST(what_is_being_copied_is_not_compacted)
{
    uint64_t leader;
    struct cluster *c = given_a_long_log(5, &leader);
    when_compacted(c, leader);
    sim_disk_fail_next(cluster_disk(c, 4), SIM_OP_WRITE, "*incoming*", 1, SIM_FAULT_HANG, 8000);
    cluster_start_newcomer(c, 4, 4);
    assert_int_equal(cluster_change(c, leader, CHANGE_ADD_STANDBY, 4, 4, 5000), STATUS_OK);
    cluster_run(c, 1000);
    assert_int_equal(cluster_compact(c, leader, 0), STATUS_NOT_READY);
    then_all_is_even(c);
    cluster_run(c, 61000); /* the lease ends by itself */
    assert_int_equal(cluster_compact(c, leader, 0), STATUS_OK);
    then_values_are_right(c);
    raft_cluster_free(c);
}

/* It answers, and needs no entry: it has to copy anyway, and the more the longer the leader waits. */
TEST(who_cannot_copy_holds_up_no_compaction_for_ever)
{
    uint64_t leader;
    struct cluster *c = given_a_long_log(5, &leader);
    when_compacted(c, leader);
    sim_disk_fail_always(cluster_disk(c, 4), SIM_OP_WRITE, "*incoming*", SIM_FAULT_FULL, 0);
    cluster_start_newcomer(c, 4, 4);
    assert_int_equal(cluster_change(c, leader, CHANGE_ADD_STANDBY, 4, 4, 5000), STATUS_OK);
    uint64_t base = base_of(c, leader);
    assert_true(cluster_write(c, leader, 1500, 100));
    cluster_checkpoint(c, leader, 0);
    cluster_run(c, 11 * 60 * 1000);
    for (int i = 0; i < 120; i++)
        if (cluster_compact(c, leader, HOUR_MS) != STATUS_OK)
            cluster_run(c, 10000); /* a try's lease */
    assert_true(base_of(c, leader) > base + 1000);
    raft_cluster_free(c);
}

/* As when a copy ends that held back both. Libraft can be told once for each checkpoint where the log begins. */
TEST(a_compaction_that_begins_while_more_is_dropped_leaves_no_follower_behind)
{
    uint64_t leader;
    struct cluster *c = given_a_long_log(5, &leader);
    int away = cluster_node_of(c, other_than(leader, 0));
    struct sim_disk *disk = cluster_disk(c, cluster_node_of(c, leader));
    cluster_crash(c, away, SIM_KILL);
    assert_true(cluster_write(c, leader, 1500, 100));
    cluster_checkpoint(c, leader, 0);
    cluster_run(c, 1000);
    sim_disk_fail_next(disk, SIM_OP_WRITE, "*partition.meta*", 1, SIM_FAULT_HANG, 500);
    cluster_checkpoint(c, leader, 1000000);
    cluster_run(c, 100);
    cluster_compact_begin(c, leader, HOUR_MS);
    cluster_run(c, 2000);
    assert_true(base_of(c, leader) > 2000);
    cluster_restart(c, away);
    then_all_is_even(c);
    raft_cluster_free(c);
}

TEST(a_replica_that_is_stopped_ends_its_compaction)
{
    uint64_t leader;
    struct cluster *c = given_a_long_log(6, &leader);
    uint64_t id = other_than(leader, 0);
    for (uint64_t ms = 0; ms < 12; ms++) {
        cluster_compact_begin(c, id, HOUR_MS);
        cluster_run(c, ms);
        cluster_stop_replica(c, cluster_node_of(c, id), id);
        cluster_start_replica(c, cluster_node_of(c, id), id);
        then_all_is_even(c);
        then_values_are_right(c);
    }
    raft_cluster_free(c);
}

/* ---- damage ---- */

struct look {
    uint64_t replica;
    const char *suffix;
    char path[512]; /* of its first compacted file */
};

static void each_file(void *arg, const char *path, size_t n)
{
    struct look *l = arg;
    char folder[64];
    snprintf(folder, sizeof folder, "data/g%d-r%d/", CLUSTER_GROUP, (int)l->replica);
    bool is_one = strncmp(path, folder, strlen(folder)) == 0 && strstr(path, l->suffix) != NULL &&
                  strchr(path, '.') != strrchr(path, '.');
    if (is_one && l->path[0] == '\0') snprintf(l->path, sizeof l->path, "%s", path);
}

static void when_it_rots(struct cluster *c, uint64_t replica, const char *suffix, uint64_t position)
{
    struct look l = { .replica = replica, .suffix = suffix };
    struct sim_disk *disk = cluster_disk(c, cluster_node_of(c, replica));
    sim_disk_walk(disk, each_file, &l);
    assert_true(l.path[0] != '\0');
    sim_disk_flip(disk, l.path, position, 3);
}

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

static enum status when_somebody_reads_from(struct cluster *c, uint64_t replica, uint64_t offset)
{
    struct reading rd = { .replica = cluster_replica(c, replica),
                          .op = { .from_offset = offset,
                                  .to_index = offset + 1000,
                                  .bytes_max = KIB(100),
                                  .skip_internal = true,
                                  .cb = on_read } };
    sim_process_call(cluster_process(c, cluster_node_of(c, replica)), read_call, &rd);
    for (int i = 0; i < 100 && !rd.is_done; i++) cluster_run(c, 10);
    assert_true(rd.is_done);
    return rd.result;
}

static enum status when_somebody_reads(struct cluster *c, uint64_t replica)
{
    return when_somebody_reads_from(c, replica, 0);
}

/* By one that took the same records away, and by one that took none. */
TEST(a_damaged_batch_that_compaction_left_comes_from_another_replica)
{
    for (int both = 0; both < 2; both++) {
        uint64_t leader;
        struct cluster *c = given_a_long_log(7, &leader);
        uint64_t id = other_than(leader, 0);
        when_compacted(c, id);
        if (both) when_compacted(c, leader);
        when_it_rots(c, id, ".log", 61 + 20);
        assert_int_equal(when_somebody_reads(c, id), STATUS_FAULTY);
        cluster_run(c, 1000);
        assert_int_equal(when_somebody_reads(c, id), STATUS_OK);
        when_it_rots(c, id, ".index", 64 + 40 + 7);
        assert_int_equal(when_somebody_reads(c, id), STATUS_FAULTY);
        cluster_run(c, 1000);
        then_values_are_right(c);
        raft_cluster_free(c);
    }
}

/* Where a batch stands in a replica's raft log, which has not been compacted. */
struct place {
    struct sim_disk *disk;
    char folder[64];
    struct slice batch;
    char path[512];
    uint64_t position;
};

static void look_in_file(void *arg, const char *path, size_t n)
{
    struct place *p = arg;
    bool is_log = strncmp(path, p->folder, strlen(p->folder)) == 0 && strstr(path, ".log") != NULL;
    if (!is_log || p->path[0] != '\0') return;
    uint8_t *bytes = sim_disk_read(p->disk, path, &n);
    const uint8_t *at = memmem(bytes, n, p->batch.at, p->batch.n);
    if (at != NULL) {
        snprintf(p->path, sizeof p->path, "%s", path);
        p->position = (uint64_t)(at - bytes);
    }
    free(bytes);
}

/* The first batch that a compaction left as it was, at a replica that has compacted nothing. Its offset. */
static uint64_t when_a_batch_rots_that_is_left(struct cluster *c, uint64_t replica,
                                               uint64_t compacted)
{
    struct look l = { .replica = compacted, .suffix = ".log" };
    struct place p = { .disk = cluster_disk(c, cluster_node_of(c, replica)) };
    struct sim_disk *from = cluster_disk(c, cluster_node_of(c, compacted));
    struct record_batch b;
    size_t n;
    snprintf(p.folder, sizeof p.folder, "data/g%d-r%d/", CLUSTER_GROUP, (int)replica);
    sim_disk_walk(from, each_file, &l);
    uint8_t *bytes = sim_disk_read(from, l.path, &n);
    for (size_t at = 0; at < n && p.path[0] == '\0'; at += b.bytes.n) {
        assert_int_equal(record_batch_view(slice_of(bytes + at, n - at), &b), STATUS_OK);
        p.batch = b.bytes;
        if (b.count > 0) sim_disk_walk(p.disk, look_in_file, &p);
    }
    free(bytes);
    assert_true(p.path[0] != '\0');
    sim_disk_flip(p.disk, p.path, p.position + 70, 3);
    return (uint64_t)b.base_offset;
}

/* They have left the raft logs of all others, where they had an index. */
TEST(a_damaged_entry_comes_from_replicas_that_have_compacted_theirs)
{
    uint64_t leader;
    struct cluster *c = given_a_long_log(9, &leader);
    uint64_t id = other_than(leader, 0);
    when_compacted(c, leader);
    when_compacted(c, other_than(leader, id));
    cluster_crash(c, cluster_node_of(c, id), SIM_KILL); /* its memory is empty */
    cluster_restart(c, cluster_node_of(c, id));
    then_all_is_even(c);
    uint64_t offset = when_a_batch_rots_that_is_left(c, id, leader);
    assert_int_equal(when_somebody_reads_from(c, id, offset), STATUS_FAULTY);
    cluster_run(c, 1000);
    assert_null(cluster_facts(c, id).problem);
    assert_int_equal(when_somebody_reads_from(c, id, offset), STATUS_OK);
    then_values_are_right(c);
    raft_cluster_free(c);
}

/* Nobody else has just these bytes. Whoever needs the log copies it from its leader: so that is another
 * one by then. */
TEST(a_leader_with_damage_that_stays_hands_over_to_one_whose_log_is_whole)
{
    uint64_t leader;
    struct cluster *c = given_a_long_log(8, &leader);
    when_compacted(c, leader);
    when_it_rots(c, leader, ".log", 61 + 20);
    when_it_rots(c, leader, ".index", 64 + 7);
    cluster_start_newcomer(c, 4, 4);
    assert_int_equal(cluster_change(c, leader, CHANGE_ADD_STANDBY, 4, 4, 5000), STATUS_OK);
    then_all_is_even(c);
    assert_int_not_equal(cluster_leader(c), leader);
    assert_int_equal(cluster_facts(c, leader).state, REPLICA_RUNNING);
    assert_non_null(cluster_facts(c, leader).problem);
    cluster_check_values(c, 4);
    raft_cluster_free(c);
}
