/* Members come and go, leadership moves. */
#include "tests/lib/c/test.h"
#include "tests/unit/common/raft/cluster_fixture.h"

static void when_added_and_promoted(struct cluster *c, int node, uint64_t id)
{
    cluster_start_newcomer(c, node, id);
    uint64_t leader = then_somebody_leads(c);
    assert_int_equal(cluster_change(c, leader, CHANGE_ADD_STANDBY, node, id, 5000), STATUS_OK);
    enum status s = STATUS_BUSY;
    for (int i = 0; i < 200 && s == STATUS_BUSY; i++) {
        cluster_run(c, 50);
        s = cluster_change(c, leader, CHANGE_PROMOTE, node, id, 5000);
    }
    assert_int_equal(s, STATUS_OK);
}

static enum member_role role_of(struct cluster *c, uint64_t in, uint64_t id)
{
    struct replica_facts f = cluster_facts(c, in);
    for (size_t i = 0; i < f.members_n; i++)
        if (f.members[i].replica_id == id) return f.members[i].role;
    return 0;
}

/* ---- members ---- */

TEST(a_newcomer_is_added_catches_up_is_promoted_and_another_removed)
{
    struct cluster *c = given_three(1);
    uint64_t leader = then_somebody_leads(c);
    assert_true(cluster_write(c, leader, 500, 100));
    when_added_and_promoted(c, 4, 4);
    assert_int_equal(role_of(c, leader, 4), MEMBER_VOTER);
    uint64_t gone = other_than(leader, 0);
    assert_int_equal(cluster_change(c, leader, CHANGE_REMOVE, cluster_node_of(c, gone), gone, 5000),
                     STATUS_OK);
    assert_int_equal(role_of(c, leader, gone), 0);
    assert_true(cluster_write(c, leader, 50, 100));
    then_all_is_even(c);
    for (int i = 1; i <= 4; i++) cluster_crash(c, i, SIM_POWER_LOSS);
    for (int i = 1; i <= 4; i++) cluster_restart(c, i);
    leader = then_somebody_leads(c);
    assert_int_equal(cluster_facts(c, leader).members_n, 3);
    assert_true(cluster_write(c, leader, 50, 100));
    then_all_is_even(c);
    raft_cluster_free(c);
}

TEST(a_removed_replica_disturbs_nobody)
{
    struct cluster *c = given_three(2);
    uint64_t leader = then_somebody_leads(c), gone = other_than(leader, 0);
    assert_true(cluster_write(c, leader, 10, 10));
    assert_int_equal(cluster_change(c, leader, CHANGE_REMOVE, cluster_node_of(c, gone), gone, 5000),
                     STATUS_OK);
    uint32_t term = cluster_facts(c, leader).term;
    cluster_run(c, 20000);
    assert_int_equal(cluster_leader(c), leader);
    assert_int_equal(cluster_facts(c, leader).term, term);
    raft_cluster_free(c);
}

TEST(the_vote_of_a_removed_replica_makes_no_leader)
{
    struct cluster *c = given_three(23);
    uint64_t leader = then_somebody_leads(c), gone = other_than(leader, 0);
    assert_true(cluster_write(c, leader, 10, 10));
    assert_int_equal(cluster_change(c, leader, CHANGE_REMOVE, cluster_node_of(c, gone), gone, 5000),
                     STATUS_OK);
    assert_true(cluster_write(c, leader, 10, 10));
    cluster_run(c, 500);
    cluster_crash(c, cluster_node_of(c, leader), SIM_KILL);
    cluster_run(c, 10000); /* of two members one is left, and one who was told nothing */
    assert_int_equal(cluster_leader(c), 0);
    for (uint64_t id = 1; id <= 3; id++)
        assert_int_not_equal(cluster_facts(c, id).role, REPLICA_LEADER);
    cluster_restart(c, cluster_node_of(c, leader));
    assert_true(cluster_write(c, then_somebody_leads(c), 10, 10));
    raft_cluster_free(c);
}

TEST(the_leader_is_not_removed_or_demoted_before_it_was_transferred)
{
    struct cluster *c = given_three(3);
    uint64_t leader = then_somebody_leads(c);
    int node = cluster_node_of(c, leader);
    assert_int_equal(cluster_change(c, leader, CHANGE_REMOVE, node, leader, 5000), STATUS_INVALID);
    assert_int_equal(cluster_change(c, leader, CHANGE_DEMOTE, node, leader, 5000), STATUS_INVALID);
    assert_int_equal(cluster_transfer(c, leader, 0, 3000), STATUS_OK);
    uint64_t next = then_somebody_leads(c);
    assert_int_equal(cluster_change(c, next, CHANGE_REMOVE, node, leader, 5000), STATUS_OK);
    assert_true(cluster_write(c, next, 10, 10));
    raft_cluster_free(c);
}

TEST(one_of_two_voters_is_removed_and_not_demoted)
{
    struct cluster *c = raft_cluster_new(3, &(struct cluster_opts){ .voters = 2 });
    uint64_t leader = then_somebody_leads(c), other = 3 - leader;
    int node = cluster_node_of(c, other);
    assert_int_equal(cluster_change(c, leader, CHANGE_DEMOTE, node, other, 5000), STATUS_INVALID);
    assert_int_equal(cluster_change(c, leader, CHANGE_REMOVE, node, other, 5000), STATUS_OK);
    assert_true(cluster_write(c, leader, 10, 10));
    raft_cluster_free(c);
}

TEST(changes_that_make_no_sense_are_refused_with_the_reason)
{
    struct cluster *c = given_three(4);
    uint64_t leader = then_somebody_leads(c), other = other_than(leader, 0);
    assert_int_equal(cluster_change(c, leader, CHANGE_PROMOTE, 9, 9, 1000), STATUS_INVALID);
    assert_int_equal(cluster_change(c, leader, CHANGE_ADD_STANDBY, 2, other, 1000), STATUS_INVALID);
    assert_int_equal(cluster_change(c, leader, CHANGE_PROMOTE, 2, other, 1000), STATUS_INVALID);
    assert_int_equal(cluster_change(c, other, CHANGE_ADD_STANDBY, 4, 4, 1000), STATUS_NOT_LEADER);
    raft_cluster_free(c);
}

TEST(a_stand_by_that_is_behind_is_not_promoted)
{
    struct cluster *c = given_three(5);
    uint64_t leader = then_somebody_leads(c);
    assert_true(cluster_write(c, leader, 600, 10));
    assert_int_equal(cluster_change(c, leader, CHANGE_ADD_STANDBY, 4, 4, 5000), STATUS_OK);
    cluster_run(c, 2000); /* nobody started it */
    assert_int_equal(cluster_change(c, leader, CHANGE_PROMOTE, 4, 4, 5000), STATUS_BUSY);
    raft_cluster_free(c);
}

/* Very many clients, each with a batch under way: the end of the log is always far ahead of everybody. */
TEST(under_load_a_stand_by_that_keeps_up_is_promoted)
{
    enum { UNDER_WAY = 1000 };
    struct cluster *c = given_three(6);
    uint64_t leader = then_somebody_leads(c);
    cluster_start_newcomer(c, 4, 4);
    assert_int_equal(cluster_change(c, leader, CHANGE_ADD_STANDBY, 4, 4, 5000), STATUS_OK);
    for (int ms = 0; ms < 3000 && role_of(c, leader, 4) != MEMBER_VOTER; ms++) {
        struct cluster_writes w = cluster_writes(c);
        for (uint64_t n = w.proposed - w.acknowledged - w.lost; n < UNDER_WAY; n++)
            cluster_propose(c, leader, 10);
        if (ms % 100 == 99) cluster_change_begin(c, leader, CHANGE_PROMOTE, 4, 4);
        cluster_run(c, 1);
    }
    assert_int_equal(role_of(c, leader, 4), MEMBER_VOTER);
    raft_cluster_free(c);
}

TEST(a_change_that_is_not_committed_is_rolled_back_with_its_leader)
{
    struct cluster *c = given_three(6);
    uint64_t leader = then_somebody_leads(c);
    assert_true(cluster_write(c, leader, 10, 10));
    cluster_isolate(c, cluster_node_of(c, leader));
    cluster_change_begin(c, leader, CHANGE_ADD_STANDBY, 4, 4);
    cluster_run(c, 50);
    assert_int_equal(cluster_facts(c, leader).members_n, 4);
    assert_false(cluster_facts(c, leader).configuration_committed);
    uint64_t next = 0;
    while (next == 0 || next == leader) {
        cluster_run(c, 50);
        next = cluster_leader(c);
    }
    assert_int_equal(cluster_change(c, next, CHANGE_ADD_STANDBY, 5, 5, 5000), STATUS_OK);
    cluster_heal_all(c);
    then_all_is_even(c);
    assert_int_equal(role_of(c, leader, 4), 0);
    assert_int_equal(role_of(c, leader, 5), MEMBER_STANDBY);
    raft_cluster_free(c);
}

/* The first promotion of 1 -> 3: its leader falls when it alone has the entry. */
TEST(a_promotion_that_only_its_leader_has_does_not_stop_the_group_for_good)
{
    struct cluster *c = given(7, (struct cluster_opts){ .voters = 1 });
    uint64_t leader = then_somebody_leads(c);
    cluster_start_newcomer(c, 2, 2);
    assert_int_equal(cluster_change(c, leader, CHANGE_ADD_STANDBY, 2, 2, 5000), STATUS_OK);
    assert_true(cluster_write(c, leader, 20, 10));
    assert_true(cluster_run_until_applied(c, 2, 20, 10000));
    cluster_run(c, 500); /* the leader has heard it, too */
    cluster_cut_both(c, 1, 2);
    cluster_change_begin(c, leader, CHANGE_PROMOTE, 2, 2);
    cluster_run(c, 100); /* durable at the leader, unknown to the other */
    assert_int_equal(role_of(c, 1, 2), MEMBER_VOTER);
    assert_int_equal(role_of(c, 2, 2), MEMBER_STANDBY);
    cluster_crash(c, 1, SIM_KILL);
    cluster_run(c, 3000);
    cluster_heal_all(c);
    cluster_restart(c, 1);
    assert_int_equal(then_somebody_leads(c), 1);
    assert_true(cluster_write(c, 1, 20, 10));
    then_all_is_even(c);
    assert_int_equal(role_of(c, 2, 2), MEMBER_VOTER);
    raft_cluster_free(c);
}

TEST(replication_grows_from_one_to_three_and_survives_the_first)
{
    struct cluster *c = given(8, (struct cluster_opts){ .voters = 1, .has_state_files = true });
    uint64_t leader = then_somebody_leads(c);
    assert_true(cluster_write(c, leader, 1000, 100));
    when_added_and_promoted(c, 2, 2);
    when_added_and_promoted(c, 3, 3);
    assert_true(cluster_write(c, leader, 100, 100));
    then_all_is_even(c);
    cluster_crash(c, 1, SIM_POWER_LOSS);
    leader = then_somebody_leads(c);
    assert_true(leader != 1);
    assert_true(cluster_write(c, leader, 100, 100));
    cluster_restart(c, 1);
    then_all_is_even(c);
    raft_cluster_free(c);
}

/* A lone voter with a stand-by loses its unsynced tail: nothing gets two contents. */
TEST(a_lone_voter_with_a_stand_by_never_writes_one_index_twice_in_a_term)
{
    struct cluster *c = given(9, (struct cluster_opts){ .voters = 1 });
    uint64_t leader = then_somebody_leads(c);
    cluster_start_newcomer(c, 2, 2);
    assert_int_equal(cluster_change(c, leader, CHANGE_ADD_STANDBY, 2, 2, 5000), STATUS_OK);
    for (int round = 0; round < 6; round++) {
        assert_true(cluster_write(c, 1, 10, 10));
        sim_disk_fail_often(cluster_disk(c, 1), SIM_OP_SYNC | SIM_OP_SYNCFS, NULL, 1000000,
                            SIM_FAULT_HANG, 1000);
        for (int i = 0; i < 20; i++) cluster_propose(c, 1, 10);
        cluster_run(c, 30); /* the stand-by has them, this disk does not */
        cluster_crash(c, 1, SIM_POWER_LOSS);
        sim_disk_heal(cluster_disk(c, 1));
        cluster_restart(c, 1);
        assert_int_equal(then_somebody_leads(c), 1);
        assert_true(cluster_write(c, 1, 10, 10));
        then_all_is_even(c); /* the stand-by cut what was lost, and has what came instead */
    }
    raft_cluster_free(c);
}

TEST(the_old_and_the_new_replica_of_a_group_live_on_one_process)
{
    struct cluster *c = given_three(10);
    uint64_t leader = then_somebody_leads(c);
    assert_true(cluster_write(c, leader, 100, 100));
    int node = cluster_node_of(c, leader);
    when_added_and_promoted(c, node, 4); /* beside the leader itself */
    assert_true(cluster_write(c, leader, 20, 100));
    then_all_is_even(c);
    assert_int_equal(cluster_transfer(c, leader, 4, 3000), STATUS_OK);
    assert_int_equal(then_somebody_leads(c), 4);
    assert_int_equal(cluster_change(c, 4, CHANGE_REMOVE, node, leader, 5000), STATUS_OK);
    cluster_stop_replica(c, node, leader);
    assert_true(cluster_write(c, 4, 20, 100));
    then_all_is_even(c);
    raft_cluster_free(c);
}

/* ---- leadership ---- */

TEST(leadership_moves_to_the_named_voter_within_milliseconds)
{
    struct cluster *c = given_three(11);
    uint64_t leader = then_somebody_leads(c), to = other_than(leader, 0);
    assert_true(cluster_write(c, leader, 50, 10));
    uint64_t began = sim_now_ms(cluster_sim(c));
    assert_int_equal(cluster_transfer(c, leader, to, 3000), STATUS_OK);
    while (!cluster_facts(c, to).serving) cluster_run(c, 1);
    assert_true(sim_now_ms(cluster_sim(c)) - began < 100);
    assert_true(cluster_write(c, to, 5, 10));
    raft_cluster_free(c);
}

TEST(a_transfer_waits_until_the_target_has_everything)
{
    struct cluster *c = given_three(12);
    uint64_t leader = then_somebody_leads(c), to = other_than(leader, 0);
    cluster_delay(c, cluster_node_of(c, leader), cluster_node_of(c, to),
                  (struct sim_range){ 60, 60 });
    for (int i = 0; i < 300; i++) cluster_propose(c, leader, 200);
    cluster_transfer_begin(c, leader, to);
    cluster_run(c, 5);
    assert_int_equal(cluster_propose(c, leader, 10), STATUS_BUSY);
    for (int i = 0; i < 3000 && !cluster_facts(c, to).serving; i++) cluster_run(c, 1);
    assert_true(cluster_facts(c, to).serving);
    then_all_is_even(c);
    assert_int_equal(cluster_writes(c).lost, 0);
    raft_cluster_free(c);
}

TEST(a_transfer_to_a_dead_target_is_given_up_and_the_leader_serves_on)
{
    struct cluster *c = given_three(13);
    uint64_t leader = then_somebody_leads(c), to = other_than(leader, 0);
    assert_true(cluster_write(c, leader, 5, 10));
    cluster_crash(c, cluster_node_of(c, to), SIM_KILL);
    cluster_run(c, 300);
    assert_true(cluster_write(c, leader, 5, 10));
    assert_int_equal(cluster_transfer(c, leader, to, 1500), STATUS_UNREACHABLE);
    assert_int_equal(cluster_leader(c), leader);
    cluster_run(c, 1500);
    assert_true(cluster_write(c, leader, 5, 10));
    raft_cluster_free(c);
}

/* The controllers want it back at the preferred leader before they know that its machine is cut off. */
TEST(a_transfer_to_one_that_is_not_heard_holds_nobody_up)
{
    struct cluster *c = given_three(15);
    uint64_t gone = then_somebody_leads(c), leader = gone;
    cluster_isolate(c, cluster_node_of(c, gone));
    for (int i = 0; i < 5000 && (leader == 0 || leader == gone); i++) {
        cluster_run(c, 1);
        leader = cluster_leader(c);
    }
    cluster_transfer_begin(c, leader, gone);
    cluster_run(c, 10);
    assert_int_equal(cluster_propose(c, leader, 10), STATUS_OK);
    cluster_run(c, 100);
    assert_int_equal(cluster_writes(c).acknowledged, 1);
    raft_cluster_free(c);
}

struct two_transfers {
    struct replica *replica;
    uint64_t to;
    struct env *env;
    struct env_timer in_that_turn;
    struct replica_transfer first, second;
    enum status first_result, second_result;
};

static void on_first(struct replica_transfer *t, enum status result)
{
    CONTAINER_OF(t, struct two_transfers, first)->first_result = result;
}

static void on_second(struct replica_transfer *t, enum status result)
{
    CONTAINER_OF(t, struct two_transfers, second)->second_result = result;
}

static void ask_for_the_second(struct env_timer *t)
{
    struct two_transfers *two = CONTAINER_OF(t, struct two_transfers, in_that_turn);
    two->second = (struct replica_transfer){ .to = two->to, .timeout_ms = 3000, .cb = on_second };
    replica_transfer_start(two->replica, &two->second);
}

static void ask_for_the_first(void *arg)
{
    struct two_transfers *two = arg;
    two->first = (struct replica_transfer){ .to = two->to, .timeout_ms = 3000, .cb = on_first };
    env_timer_start(two->env, &two->in_that_turn, CLUSTER_ELECTION_MS, ask_for_the_second);
    replica_transfer_start(two->replica, &two->first);
}

TEST(a_transfer_asked_for_as_another_is_given_up_ends_too)
{
    struct cluster *c = given_three(16);
    uint64_t leader = then_somebody_leads(c), slow = other_than(leader, 0);
    struct sim_process *p = cluster_process(c, cluster_node_of(c, leader));
    struct two_transfers two = { .replica = cluster_replica(c, leader),
                                 .to = slow,
                                 .env = sim_process_env(p),
                                 .first_result = STATUS_OK,
                                 .second_result = STATUS_OK };
    struct sim_disk *disk = cluster_disk(c, cluster_node_of(c, slow));
    sim_disk_fail_always(disk, SIM_OP_SYNC, "*g1001*", SIM_FAULT_HANG, 60000);
    sim_disk_fail_always(disk, SIM_OP_SYNCFS, NULL, SIM_FAULT_HANG, 60000);
    assert_true(cluster_write(c, leader, 5, 10));
    sim_process_call(p, ask_for_the_first, &two);
    cluster_run(c, CLUSTER_ELECTION_MS + 10);
    assert_int_equal(two.first_result, STATUS_TIMED_OUT);
    cluster_run(c, CLUSTER_ELECTION_MS);
    assert_int_equal(two.second_result, STATUS_TIMED_OUT);
    assert_true(cluster_write(c, leader, 5, 10));
    raft_cluster_free(c);
}

TEST(a_transfer_to_no_voter_or_by_no_leader_is_refused)
{
    struct cluster *c = given_three(14);
    uint64_t leader = then_somebody_leads(c), other = other_than(leader, 0);
    assert_int_equal(cluster_transfer(c, leader, 9, 1000), STATUS_INVALID);
    assert_int_equal(cluster_transfer(c, leader, leader, 1000), STATUS_INVALID);
    assert_int_equal(cluster_transfer(c, other, leader, 1000), STATUS_NOT_LEADER);
    cluster_transfer_begin(c, leader, other);
    assert_int_equal(cluster_transfer(c, leader, other, 1000), STATUS_BUSY);
    raft_cluster_free(c);
}
