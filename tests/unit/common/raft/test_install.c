/* A replica that is far behind copies the log: install.c, and lease.c at its leader. */
#include "common/raft/replica_private.h"
#include "tests/lib/c/test.h"
#include "tests/unit/common/raft/cluster_fixture.h"

static void drop_all_segments(struct cluster *c, uint64_t not_this)
{
    for (int round = 0; round < 2; round++)
        for (uint64_t id = 1; id <= 3; id++)
            if (id != not_this) {
                cluster_checkpoint(c, id, 1000000);
                cluster_run(c, 500);
            }
}

static uint64_t base_of(struct cluster *c, uint64_t id)
{
    struct rlog_facts f;
    rlog_facts(replica_log(cluster_replica(c, id)), &f);
    return f.base_index;
}

static struct cluster *given_one_far_behind_a_state(uint64_t seed, size_t state_bytes,
                                                    uint64_t *leader, uint64_t *behind)
{
    struct cluster *c = given(seed, (struct cluster_opts){ .voters = 3,
                                                           .segment_bytes = KIB(16),
                                                           .has_state_files = true,
                                                           .state_bytes = state_bytes });
    *leader = then_somebody_leads(c);
    *behind = other_than(*leader, 0);
    assert_true(cluster_write(c, *leader, 50, 100));
    then_all_is_even(c);
    cluster_crash(c, cluster_node_of(c, *behind), SIM_KILL);
    assert_true(cluster_write(c, *leader, 2000, 300));
    drop_all_segments(c, *behind);
    assert_true(base_of(c, *leader) > 500);
    return c;
}

static struct cluster *given_one_far_behind(uint64_t seed, uint64_t *leader, uint64_t *behind)
{
    return given_one_far_behind_a_state(seed, 0, leader, behind);
}

static size_t copies_begun(struct cluster *c, uint64_t id)
{
    return sim_process_trace_count(cluster_process(c, cluster_node_of(c, id)),
                                   "snapshot transfer started");
}

TEST(a_replica_behind_the_start_of_the_log_copies_and_goes_on)
{
    uint64_t leader, behind;
    struct cluster *c = given_one_far_behind(15, &leader, &behind);
    cluster_restart(c, cluster_node_of(c, behind));
    then_all_is_even(c);
    assert_true(base_of(c, behind) > 500);
    assert_true(cluster_write(c, leader, 50, 100));
    then_all_is_even(c);
    cluster_crash(c, cluster_node_of(c, behind), SIM_POWER_LOSS);
    cluster_restart(c, cluster_node_of(c, behind));
    then_all_is_even(c);
    raft_cluster_free(c);
}

TEST(entries_that_a_deposed_leader_alone_has_do_not_survive_a_copy)
{
    struct cluster *c =
        given(31, (struct cluster_opts){
                      .voters = 3, .segment_bytes = KIB(16), .has_state_files = true });
    uint64_t old = then_somebody_leads(c);
    int node = cluster_node_of(c, old);
    assert_true(cluster_write(c, old, 50, 100));
    then_all_is_even(c);
    cluster_isolate(c, node);
    for (int i = 0; i < 3000; i++) assert_int_equal(cluster_propose(c, old, 100), STATUS_OK);
    cluster_run(c, 3000);
    uint64_t last = cluster_facts(c, old).durable_index;
    cluster_crash(c, node, SIM_KILL);
    cluster_heal_all(c);
    assert_true(cluster_write(c, then_somebody_leads(c), 2000, 300));
    drop_all_segments(c, old);
    assert_true(base_of(c, cluster_leader(c)) < 50);
    cluster_run(c, PREDECESSOR_WAIT_MS); /* the segments then go without another request */
    assert_true(base_of(c, cluster_leader(c)) > 500);
    assert_true(cluster_facts(c, cluster_leader(c)).last_index < last); /* of the same indexes */
    cluster_restart(c, node);
    then_all_is_even(c);
    raft_cluster_free(c);
}

TEST(a_replica_that_falls_behind_again_copies_again)
{
    uint64_t leader, behind;
    struct cluster *c = given_one_far_behind(20, &leader, &behind);
    int node = cluster_node_of(c, behind);
    cluster_restart(c, node);
    then_all_is_even(c);
    for (int round = 0; round < 2; round++) { /* its process lives on, only the links are cut */
        cluster_isolate(c, node);
        assert_true(cluster_write(c, leader, 2000, 300));
        cluster_run(c, 61000); /* the lease of the last copy is over */
        drop_all_segments(c, behind);
        assert_true(base_of(c, leader) > cluster_facts(c, behind).last_index);
        cluster_heal_all(c);
        then_all_is_even(c);
    }
    raft_cluster_free(c);
}

/* A leader whose log begins later than anybody new. */
static struct cluster *given_a_log_that_begins_late(uint64_t seed, uint64_t *leader)
{
    struct cluster *c =
        given(seed, (struct cluster_opts){
                        .voters = 3, .segment_bytes = KIB(16), .has_state_files = true });
    *leader = then_somebody_leads(c);
    assert_true(cluster_write(c, *leader, 1000, 300));
    then_all_is_even(c);
    drop_all_segments(c, 0);
    assert_true(base_of(c, *leader) > 500);
    return c;
}

TEST(two_newcomers_at_once_get_their_copies_in_turn)
{
    uint64_t leader;
    struct cluster *c = given_a_log_that_begins_late(24, &leader);
    sim_disk_fail_next(cluster_disk(c, cluster_node_of(c, leader)), SIM_OP_WRITE, "*export*", 1,
                       SIM_FAULT_HANG, 1000);
    cluster_start_newcomer(c, 4, 4);
    cluster_start_newcomer(c, 5, 5);
    assert_int_equal(cluster_change(c, leader, CHANGE_ADD_STANDBY, 4, 4, 5000), STATUS_OK);
    assert_int_equal(cluster_change(c, leader, CHANGE_ADD_STANDBY, 5, 5, 5000), STATUS_OK);
    then_all_is_even(c);
    assert_int_equal(cluster_leader(c), leader);
    raft_cluster_free(c);
}

/* It comes in chunks of a MiB. */
TEST(a_state_of_any_size_is_copied_at_the_first_try)
{
    const size_t sizes[] = { MIB(1) - 1, MIB(1), MIB(1) + 1, MIB(3) };
    for (size_t i = 0; i < sizeof sizes / sizeof *sizes; i++) {
        uint64_t leader, behind;
        struct cluster *c = given_one_far_behind_a_state(15, sizes[i], &leader, &behind);
        cluster_restart(c, cluster_node_of(c, behind));
        then_all_is_even(c);
        assert_int_equal(copies_begun(c, behind), 1);
        raft_cluster_free(c);
    }
}

/* As on a broker to which much is being moved, and which was away for a while. */
TEST(stand_bys_that_copy_leave_a_place_for_a_voter)
{
    enum { STAND_BYS = 8 };
    uint64_t leader, behind;
    struct cluster *c = given_one_far_behind(27, &leader, &behind);
    int node = cluster_node_of(c, behind);
    cluster_isolate(c, node);
    cluster_restart(c, node);
    cluster_run(c, 500);
    cluster_stop_replica(c, node, behind);
    cluster_heal_all(c);
    struct sim_disk *leaders = cluster_disk(c, cluster_node_of(c, leader));
    sim_disk_fail_always(leaders, SIM_OP_READ, "*export*", SIM_FAULT_HANG, 8000);
    for (uint64_t id = 4; id < 4 + STAND_BYS; id++) {
        cluster_start_newcomer(c, node, id);
        assert_int_equal(cluster_change(c, leader, CHANGE_ADD_STANDBY, node, id, 5000), STATUS_OK);
    }
    cluster_run(c, 5000);
    assert_int_equal(cluster_host(c, node)->copies, 6);
    assert_in_range(sim_process_trace_count(cluster_process(c, node), "active_transfers=6"), 2,
                    STAND_BYS); /* not with each tick */
    cluster_start_replica(c, node, behind);
    cluster_run(c, 1000);
    assert_int_equal(cluster_host(c, node)->copies, 7);
    sim_disk_heal(leaders);
    then_all_is_even(c);
    raft_cluster_free(c);
}

/* A large state on a slow disk: who asks has given up long before. */
TEST(an_export_that_takes_longer_than_its_question_serves_the_next)
{
    uint64_t leader;
    struct cluster *c = given_a_log_that_begins_late(25, &leader);
    sim_disk_fail_always(cluster_disk(c, cluster_node_of(c, leader)), SIM_OP_WRITE, "*export*",
                         SIM_FAULT_HANG, 14000);
    cluster_start_newcomer(c, 4, 4);
    assert_int_equal(cluster_change(c, leader, CHANGE_ADD_STANDBY, 4, 4, 5000), STATUS_OK);
    cluster_run(c, 20000);
    then_all_is_even(c);
    raft_cluster_free(c);
}

/* Each time it writes until nothing is left, and so do all its other partitions. */
TEST(a_leader_without_room_for_its_state_is_asked_now_and_then)
{
    uint64_t leader;
    struct cluster *c = given_a_log_that_begins_late(26, &leader);
    struct sim_disk *disk = cluster_disk(c, cluster_node_of(c, leader));
    sim_disk_fail_always(disk, SIM_OP_WRITE, "*export*", SIM_FAULT_FULL, 0);
    cluster_start_newcomer(c, 4, 4);
    assert_int_equal(cluster_change(c, leader, CHANGE_ADD_STANDBY, 4, 4, 5000), STATUS_OK);
    cluster_run(c, 60000);
    assert_in_range(sim_disk_faults_met(disk), 5, 7);
    sim_disk_heal(disk);
    then_all_is_even(c);
    raft_cluster_free(c);
}

TEST(who_copies_keeps_voting_with_its_old_log)
{
    uint64_t leader, behind;
    struct cluster *c = given_one_far_behind(16, &leader, &behind);
    int node = cluster_node_of(c, behind);
    uint64_t third = other_than(leader, behind);
    sim_disk_fail_next(cluster_disk(c, node), SIM_OP_WRITE, "*incoming*", 1, SIM_FAULT_HANG, 15000);
    cluster_restart(c, node);
    cluster_run(c, 1500);
    assert_int_equal(cluster_facts(c, behind).state, REPLICA_RUNNING);
    assert_true(cluster_facts(c, behind).last_index < 100);
    cluster_crash(c, cluster_node_of(c, leader), SIM_KILL);
    cluster_run(c, 4000); /* two of three, and one of them copies: it voted */
    assert_int_equal(cluster_facts(c, third).role, REPLICA_LEADER);
    assert_int_equal(cluster_leader(c), 0); /* a commit needs its log, too */
    cluster_run(c, 12000);
    uint64_t next = then_somebody_leads(c);
    assert_int_equal(next, third);
    assert_true(cluster_write(c, next, 20, 100));
    cluster_restart(c, cluster_node_of(c, leader));
    then_all_is_even(c);
    raft_cluster_free(c);
}

TEST(a_copy_is_pinned_while_segments_would_go)
{
    uint64_t leader, behind;
    struct cluster *c = given_one_far_behind(17, &leader, &behind);
    int node = cluster_node_of(c, behind);
    sim_disk_fail_next(cluster_disk(c, node), SIM_OP_WRITE, "*incoming*", 1, SIM_FAULT_HANG, 15000);
    cluster_restart(c, node);
    cluster_run(c, 2000);
    uint64_t base = base_of(c, leader);
    assert_true(cluster_write(c, leader, 2000, 300));
    drop_all_segments(c, behind);
    assert_int_equal(base_of(c, leader), base);
    sim_disk_heal(cluster_disk(c, node));
    then_all_is_even(c);
    drop_all_segments(c, behind);
    cluster_run(c, 61000); /* the lease ends by itself, and nobody asks again for what it held */
    assert_true(base_of(c, leader) > base);
    raft_cluster_free(c);
}

TEST(on_a_low_disk_a_copy_holds_nothing_back_and_begins_anew)
{
    uint64_t leader, behind;
    struct cluster *c = given_one_far_behind(17, &leader, &behind);
    int node = cluster_node_of(c, behind), leaders = cluster_node_of(c, leader);
    sim_disk_fail_next(cluster_disk(c, node), SIM_OP_WRITE, "*incoming*", 1, SIM_FAULT_HANG, 15000);
    cluster_restart(c, node);
    cluster_run(c, 2000);
    uint64_t base = base_of(c, leader);
    assert_true(cluster_write(c, leader, 2000, 300));
    drop_all_segments(c, behind);
    assert_int_equal(base_of(c, leader), base);
    cluster_set_disk_low(c, leaders, true);
    cluster_run(c, 500);
    assert_true(base_of(c, leader) > base + 1000);
    then_all_is_even(c); /* though it stays low */
    raft_cluster_free(c);
}

TEST(a_kill_at_any_moment_of_a_copy_leaves_a_replica_that_starts)
{
    for (uint64_t op = 1; op < 120; op += 7) {
        uint64_t leader, behind;
        struct cluster *c = given_one_far_behind(18, &leader, &behind);
        int node = cluster_node_of(c, behind);
        cluster_restart(c, node);
        sim_disk_crash_at(cluster_disk(c, node), 10 + op, SIM_POWER_LOSS);
        cluster_run(c, 3000);
        sim_disk_crash_at(cluster_disk(c, node), 0, SIM_POWER_LOSS);
        if (!cluster_is_alive(c, node)) cluster_restart(c, node);
        then_all_is_even(c);
        raft_cluster_free(c);
    }
}

TEST(a_full_disk_during_a_copy_leaves_the_old_log_and_it_copies_later)
{
    uint64_t leader, behind;
    struct cluster *c = given_one_far_behind(19, &leader, &behind);
    int node = cluster_node_of(c, behind);
    sim_disk_fail_often(cluster_disk(c, node), SIM_OP_WRITE | SIM_OP_CREATE, "*incoming*", 1000000,
                        SIM_FAULT_FULL, 0);
    cluster_restart(c, node);
    cluster_run(c, 5000);
    assert_int_equal(cluster_facts(c, behind).state, REPLICA_RUNNING);
    assert_true(cluster_facts(c, behind).last_index < 100);
    sim_disk_heal(cluster_disk(c, node));
    then_all_is_even(c);
    raft_cluster_free(c);
}

/* Each try fills the disk for all who write there, and its lease keeps the leader from dropping and compacting
 * what it has. */
TEST(a_copy_that_finds_no_room_is_begun_ever_more_rarely)
{
    uint64_t leader, behind;
    struct cluster *c = given_one_far_behind(43, &leader, &behind);
    struct sim_disk *disk = cluster_disk(c, cluster_node_of(c, behind));
    sim_disk_fail_always(disk, SIM_OP_WRITE, "*incoming*.log", SIM_FAULT_FULL, 0);
    sim_disk_set_others(disk, sim_disk_options(disk)->size_bytes / 2);
    cluster_restart(c, cluster_node_of(c, behind));
    cluster_run(c, 20 * 60 * 1000);
    assert_in_range(sim_disk_faults_met(disk), 5, 20);
    uint64_t base = base_of(c, leader);
    assert_true(cluster_write(c, leader, 2000, 300));
    drop_all_segments(c, behind);
    assert_true(base_of(c, leader) > base);
    sim_disk_heal(disk);
    sim_disk_set_others(disk, 0);
    then_all_is_even(c); /* there is more room now: at once */
    raft_cluster_free(c);
}

/* Nothing trims its old log, and only its replacement gives that room back. */
TEST(who_finds_no_room_beside_a_useless_log_says_so)
{
    uint64_t leader, behind;
    struct cluster *c = given_one_far_behind(43, &leader, &behind);
    struct sim_disk *disk = cluster_disk(c, cluster_node_of(c, behind));
    sim_disk_fail_always(disk, SIM_OP_WRITE, "*incoming*.log", SIM_FAULT_FULL, 0);
    cluster_restart(c, cluster_node_of(c, behind));
    cluster_run(c, 60000);
    assert_non_null(cluster_facts(c, behind).problem);
    sim_disk_heal(disk);
    cluster_run(c, 120000);
    then_all_is_even(c);
    assert_null(cluster_facts(c, behind).problem);
    raft_cluster_free(c);
}

static void rot_each_log(void *arg, const char *path, size_t n)
{
    if (strstr(path, ".log") != NULL && n > KIB(8)) sim_disk_flip(arg, path, KIB(8), 1);
}

TEST(a_copy_that_meets_lasting_damage_rests_and_lets_retention_take_it)
{
    struct cluster *c =
        given(45, (struct cluster_opts){ .voters = 1, .segment_bytes = KIB(16), .tail_bytes = 1 });
    assert_true(cluster_write(c, then_somebody_leads(c), 1000, 300));
    drop_all_segments(c, 0);
    sim_disk_walk(cluster_disk(c, 1), rot_each_log, cluster_disk(c, 1));
    cluster_start_newcomer(c, 4, 4);
    assert_int_equal(cluster_change(c, 1, CHANGE_ADD_STANDBY, 4, 4, 5000), STATUS_OK);
    cluster_run(c, 60000);
    assert_in_range(sim_process_trace_count(cluster_process(c, 4), "snapshot transfer abandoned"),
                    3, 12);
    assert_true(cluster_write(c, 1, 1000, 300));
    drop_all_segments(c, 0);
    assert_true(cluster_run_until_even(c, 300000));
    raft_cluster_free(c);
}

/* Or those who only want to write a little would find none. */
TEST(a_copy_leaves_room_for_others_who_write)
{
    uint64_t leader, behind;
    struct cluster *c = given_one_far_behind(44, &leader, &behind);
    struct sim_disk *disk = cluster_disk(c, cluster_node_of(c, behind));
    uint64_t free_bytes = sim_disk_options(disk)->size_bytes - sim_disk_used(disk);
    sim_disk_set_others(disk, free_bytes - LIMIT_DISK_HEADROOM_BYTES + KIB(20));
    cluster_restart(c, cluster_node_of(c, behind));
    cluster_run(c, 10000);
    assert_int_equal(cluster_facts(c, behind).state, REPLICA_RUNNING);
    assert_true(cluster_facts(c, behind).last_index < 100);
    sim_disk_set_others(disk, 0);
    then_all_is_even(c);
    raft_cluster_free(c);
}

static void count_copied(void *arg, const char *path, size_t n)
{
    *(size_t *)arg += strstr(path, "/incoming/") != NULL;
}

/* There may be as much of it as of the log itself. */
TEST(a_copy_that_is_given_up_goes_at_once)
{
    uint64_t leader, behind;
    size_t files = 0;
    struct cluster *c = given_one_far_behind(42, &leader, &behind);
    int node = cluster_node_of(c, behind);
    sim_disk_fail_always(cluster_disk(c, node), SIM_OP_WRITE, "*incoming/state-*", SIM_FAULT_FULL,
                         0);
    cluster_restart(c, node);
    for (int i = 0; i < 5000 && sim_disk_faults_met(cluster_disk(c, node)) == 0; i++)
        cluster_run(c, 1);
    assert_true(sim_disk_faults_met(cluster_disk(c, node)) > 0); /* after all entries */
    cluster_isolate(c, node);                                    /* nobody offers another one */
    cluster_run(c, 5000);
    sim_disk_walk(cluster_disk(c, node), count_copied, &files);
    assert_int_equal(files, 0);
    sim_disk_heal(cluster_disk(c, node));
    cluster_heal_all(c);
    then_all_is_even(c);
    raft_cluster_free(c);
}

/* What it knows as committed reaches further than what its disk took, and the others drop it meanwhile:
 * that is no second history. */
TEST(who_had_a_full_disk_for_long_copies_and_goes_on)
{
    struct cluster *c =
        given(21, (struct cluster_opts){
                      .voters = 3, .segment_bytes = KIB(16), .has_state_files = true });
    uint64_t leader = then_somebody_leads(c), behind = other_than(leader, 0);
    struct sim_disk *disk = cluster_disk(c, cluster_node_of(c, behind));
    assert_true(cluster_write(c, leader, 50, 100));
    then_all_is_even(c);
    sim_disk_fail_next(disk, SIM_OP_SYNC | SIM_OP_SYNCFS, "*.log", 1, SIM_FAULT_HANG, 200);
    assert_true(cluster_write(c, leader, 1, 100));
    sim_disk_fail_always(disk, SIM_OP_WRITE, "*.log", SIM_FAULT_FULL, 0);
    assert_true(cluster_write(c, leader, 100, 300)); /* in its memory, and known as committed */
    assert_true(cluster_run_until_state(c, behind, REPLICA_FULL, 1000));
    sim_disk_set_others(disk, sim_disk_options(disk)->size_bytes - sim_disk_used(disk));
    assert_true(cluster_write(c, leader, 230, 300));
    drop_all_segments(c, behind);
    uint64_t base = base_of(c, leader);
    sim_disk_heal(disk);
    sim_disk_set_others(disk, 0);
    assert_true(cluster_run_until_state(c, behind, REPLICA_RUNNING, 5000));
    assert_true(cluster_facts(c, behind).last_index < base);
    assert_true(cluster_facts(c, behind).commit_index > base);
    then_all_is_even(c);
    raft_cluster_free(c);
}

/* It led while its disk hung, and has applied what its log never got. Who leads now began anew at a
 * checkpoint from before that, and cannot commit anything without this copy. */
TEST(a_copy_that_ends_below_what_was_applied_takes_nothing_back)
{
    struct cluster *c =
        given(33, (struct cluster_opts){
                      .voters = 3, .segment_bytes = KIB(16), .has_state_files = true });
    uint64_t behind = then_somebody_leads(c), next = other_than(behind, 0);
    struct sim_disk *disk = cluster_disk(c, cluster_node_of(c, behind));
    assert_true(cluster_write(c, behind, 50, 100));
    then_all_is_even(c);
    sim_disk_fail_next(disk, SIM_OP_SYNC | SIM_OP_SYNCFS, "*.log", 1, SIM_FAULT_HANG, 2500);
    assert_true(cluster_write(c, behind, 1, 100));
    sim_disk_fail_always(disk, SIM_OP_WRITE, "*.log", SIM_FAULT_FULL, 0);
    assert_true(cluster_write(c, behind, 500, 300));
    drop_all_segments(c, behind);
    assert_true(cluster_write(c, behind, 50, 100));
    uint64_t applied = cluster_facts(c, behind).applied_index, base = base_of(c, next);
    assert_true(cluster_run_until_state(c, behind, REPLICA_FULL, 2000));
    cluster_crash(c, cluster_node_of(c, other_than(behind, next)), SIM_KILL);
    cluster_crash(c, cluster_node_of(c, next), SIM_KILL);
    cluster_restart(c, cluster_node_of(c, next));
    sim_disk_heal(disk);
    assert_true(cluster_run_until_state(c, behind, REPLICA_RUNNING, 5000));
    assert_true(cluster_facts(c, behind).last_index < base);
    assert_true(cluster_facts(c, next).applied_index < applied);
    for (int i = 0; i < 5000; i++) {
        cluster_run(c, 1);
        assert_true(cluster_facts(c, behind).applied_index >= applied);
    }
    assert_int_equal(then_somebody_leads(c), next);
    cluster_restart(c, cluster_node_of(c, other_than(behind, next)));
    then_all_is_even(c);
    raft_cluster_free(c);
}

/* Another leader, that has dropped less, feeds it meanwhile, and it drops what it would have copied. */
TEST(a_copy_that_everything_has_overtaken_is_not_adopted)
{
    struct cluster *c =
        given(32, (struct cluster_opts){
                      .voters = 3, .segment_bytes = KIB(16), .has_state_files = true });
    uint64_t leader = then_somebody_leads(c), behind = other_than(leader, 0),
             next = other_than(leader, behind);
    struct sim_disk *disk = cluster_disk(c, cluster_node_of(c, behind));
    assert_true(cluster_write(c, leader, 50, 100));
    then_all_is_even(c);
    cluster_crash(c, cluster_node_of(c, behind), SIM_KILL);
    assert_true(cluster_write(c, leader, 1000, 300));
    for (int i = 0; i < 2; i++) {
        cluster_checkpoint(c, leader, 1000000);
        cluster_run(c, 500);
    }
    assert_true(base_of(c, leader) > 100);
    sim_disk_fail_next(disk, SIM_OP_WRITE, "*incoming/state*", 1, SIM_FAULT_HANG,
                       PREDECESSOR_WAIT_MS + 20000);
    uint64_t met = sim_disk_faults_met(disk);
    cluster_restart(c, cluster_node_of(c, behind));
    for (int i = 0; i < 5000 && sim_disk_faults_met(disk) == met; i++) cluster_run(c, 1);
    uint64_t copied_to = cluster_facts(c, leader).last_index;
    assert_int_equal(cluster_transfer(c, leader, next, 1000), STATUS_OK);
    assert_int_equal(then_somebody_leads(c), next);
    assert_true(cluster_write(c, next, 1000, 300));
    then_all_is_even(c);
    cluster_run(c, PREDECESSOR_WAIT_MS);
    for (int i = 0; i < 2; i++) {
        cluster_checkpoint(c, behind, 1000000);
        cluster_run(c, 500);
    }
    assert_true(base_of(c, behind) > copied_to);
    uint64_t last_index = cluster_facts(c, behind).last_index;
    for (int i = 0; i < 25000; i++) {
        cluster_run(c, 1);
        assert_true(cluster_facts(c, behind).last_index >= last_index);
    }
    then_all_is_even(c);
    raft_cluster_free(c);
}

static void count_exports(void *arg, const char *path, size_t n)
{
    size_t *exports = arg;
    *exports += strstr(path, "export") != NULL;
}

TEST(a_leader_that_dies_while_it_is_copied_from_leaves_no_file_behind)
{
    uint64_t leader, behind;
    size_t exports = 0;
    struct cluster *c = given_one_far_behind(22, &leader, &behind);
    int node = cluster_node_of(c, behind), from = cluster_node_of(c, leader);
    sim_disk_fail_next(cluster_disk(c, node), SIM_OP_WRITE, "*incoming*", 1, SIM_FAULT_HANG, 3000);
    cluster_restart(c, node);
    cluster_run(c, 1500);
    sim_disk_walk(cluster_disk(c, from), count_exports, &exports);
    assert_int_equal(exports, 1);
    cluster_crash(c, from, SIM_KILL);
    cluster_restart(c, from);
    then_all_is_even(c);
    cluster_run(c, 61000); /* what others lent meanwhile is over */
    exports = 0;
    for (int i = 1; i <= 3; i++) sim_disk_walk(cluster_disk(c, i), count_exports, &exports);
    assert_int_equal(exports, 0);
    raft_cluster_free(c);
}

static void flip_export(void *disk, const char *path, size_t n)
{
    if (strstr(path, "export") != NULL) sim_disk_flip(disk, path, n - 1, 0);
}

static void break_export(void *disk, const char *path, size_t n)
{
    if (strstr(path, "export") != NULL) sim_disk_break(disk, path, 0, n);
}

/* It lies at the leader for as long as the entries take. */
static void when_an_export_is_harmed(void (*harm)(void *disk, const char *path, size_t n))
{
    uint64_t leader, behind;
    size_t exports = 0;
    struct cluster *c = given_one_far_behind_a_state(22, MIB(2) + 5, &leader, &behind);
    int node = cluster_node_of(c, behind);
    struct sim_disk *disk = cluster_disk(c, cluster_node_of(c, leader));
    sim_disk_fail_next(cluster_disk(c, node), SIM_OP_WRITE, "*incoming*", 1, SIM_FAULT_HANG, 3000);
    cluster_restart(c, node);
    cluster_run(c, 1500);
    sim_disk_walk(disk, count_exports, &exports);
    assert_int_equal(exports, 1);
    sim_disk_walk(disk, harm, disk);
    then_all_is_even(c);
    assert_int_equal(cluster_leader(c), leader);
    raft_cluster_free(c);
}

TEST(an_export_that_has_rotted_is_given_to_nobody)
{
    when_an_export_is_harmed(flip_export);
}

TEST(an_export_that_cannot_be_read_is_made_anew)
{
    when_an_export_is_harmed(break_export);
}

/* The entries are there, and the question for the state gets no answer. */
static struct cluster *given_a_copy_that_is_interrupted(uint64_t *leader, uint64_t *behind)
{
    struct cluster *c = given_one_far_behind(22, leader, behind);
    int node = cluster_node_of(c, *behind);
    sim_disk_fail_next(cluster_disk(c, node), SIM_OP_WRITE, "*incoming*", 1, SIM_FAULT_HANG, 3000);
    cluster_restart(c, node);
    cluster_run(c, 1500);
    cluster_isolate(c, node);
    cluster_run(c, 20000);
    return c;
}

/* Else one that takes longer than a link lasts would never end. */
TEST(a_copy_goes_on_where_a_cut_has_stopped_it)
{
    uint64_t leader, behind;
    struct cluster *c = given_a_copy_that_is_interrupted(&leader, &behind);
    cluster_heal_all(c);
    then_all_is_even(c);
    assert_int_equal(copies_begun(c, behind), 1);
    raft_cluster_free(c);
}

TEST(an_interrupted_copy_waits_for_no_leader_that_was)
{
    uint64_t leader, behind;
    struct cluster *c = given_a_copy_that_is_interrupted(&leader, &behind);
    cluster_crash(c, cluster_node_of(c, leader), SIM_KILL);
    cluster_heal_all(c);
    assert_int_not_equal(cluster_run_until_leader(c, 5000), 0); /* a commit needs its log */
    assert_int_equal(copies_begun(c, behind), 2);
    raft_cluster_free(c);
}

TEST(an_interrupted_copy_leaves_its_turn_to_others_and_ends_with_its_lease)
{
    uint64_t leader, behind;
    struct cluster *c = given_a_copy_that_is_interrupted(&leader, &behind);
    int node = cluster_node_of(c, behind);
    assert_int_equal(cluster_host(c, node)->copies_interrupted, 1);
    assert_int_equal(sim_process_trace_count(cluster_process(c, node),
                                             "snapshot transfer abandoned"),
                     0);
    cluster_run(c, 60000);
    assert_int_equal(sim_process_trace_count(cluster_process(c, node),
                                             "snapshot transfer abandoned"),
                     1);
    cluster_heal_all(c);
    then_all_is_even(c);
    assert_int_equal(cluster_host(c, node)->copies + cluster_host(c, node)->copies_interrupted, 0);
    raft_cluster_free(c);
}
