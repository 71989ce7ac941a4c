/* The in-sync replica set, and leadership while followers are slow or shutting down. */
#include "tests/lib/c/test.h"
#include "tests/unit/common/raft/cluster_fixture.h"

static void stall_log_syncs(struct cluster *c, uint64_t replica_id, uint64_t ms)
{
    struct sim_disk *disk = cluster_disk(c, cluster_node_of(c, replica_id));
    sim_disk_fail_always(disk, SIM_OP_SYNC, "*g1001*", SIM_FAULT_HANG, ms);
    sim_disk_fail_always(disk, SIM_OP_SYNCFS, NULL, SIM_FAULT_HANG, ms);
}

static size_t in_sync(struct cluster *c, uint64_t leader)
{
    return replica_in_sync_count(cluster_replica(c, leader));
}

static enum member_sync sync_of(struct cluster *c, uint64_t leader, uint64_t member)
{
    return cluster_facts(c, leader).sync[member - 1];
}

TEST(a_new_leader_counts_its_connected_followers_from_the_start)
{
    struct cluster *c = given_three(1);
    uint64_t old = then_somebody_leads(c), leader = other_than(old, 0);
    cluster_delay(c, (int)other_than(old, leader), (int)leader, (struct sim_range){ 200, 200 });
    assert_int_equal(cluster_transfer(c, old, leader, 3000), STATUS_OK);
    while (!cluster_facts(c, leader).serving) cluster_run(c, 1);
    for (int ms = 0; ms < 2000; ms++, cluster_run(c, 1)) assert_int_equal(in_sync(c, leader), 3);
    assert_int_equal(in_sync(c, old), 0);
    raft_cluster_free(c);
}

TEST(a_follower_one_entry_behind_leaves_the_isr_after_the_lag_time)
{
    struct cluster *c = given_three(2);
    uint64_t leader = then_somebody_leads(c), slow = other_than(leader, 0);
    cluster_run(c, 1000);
    host_set_lag_max(cluster_host(c, (int)leader), 10000);
    stall_log_syncs(c, slow, 15000);
    assert_true(cluster_write(c, leader, 1, 10));
    cluster_run(c, 9000);
    assert_int_equal(sync_of(c, leader, slow), SYNC_LAGGING);
    assert_int_equal(in_sync(c, leader), 3);
    cluster_run(c, 2000);
    assert_int_equal(in_sync(c, leader), 2);
    sim_disk_heal(cluster_disk(c, (int)slow));
    cluster_run(c, 6000);
    assert_int_equal(sync_of(c, leader, slow), SYNC_CAUGHT_UP);
    raft_cluster_free(c);
}

TEST(a_restarted_follower_rejoins_the_isr_only_with_the_committed_entries)
{
    struct cluster *c = given_three(3);
    uint64_t leader = then_somebody_leads(c), away = other_than(leader, 0);
    cluster_run(c, 1000);
    cluster_crash(c, (int)away, SIM_KILL);
    assert_true(cluster_write(c, leader, 20, 1000));
    cluster_run(c, 1000);
    assert_int_equal(in_sync(c, leader), 2);
    cluster_delay(c, (int)leader, (int)away, (struct sim_range){ 150, 150 });
    cluster_restart(c, (int)away);
    for (int ms = 0; ms < 10000 && in_sync(c, leader) < 3; ms++) cluster_run(c, 1);
    assert_int_equal(in_sync(c, leader), 3);
    assert_int_equal(cluster_facts(c, away).durable_index, cluster_facts(c, leader).commit_index);
    raft_cluster_free(c);
}

TEST(a_follower_that_always_trails_a_little_stays_caught_up)
{
    struct cluster *c = given_three(4);
    uint64_t leader = then_somebody_leads(c), far = other_than(leader, 0);
    cluster_run(c, 1000);
    cluster_delay(c, (int)leader, (int)far, (struct sim_range){ 150, 150 });
    for (int i = 0; i < 500; i++, cluster_run(c, 10)) {
        assert_int_equal(cluster_propose(c, leader, 10), STATUS_OK);
        assert_int_equal(sync_of(c, leader, far), SYNC_CAUGHT_UP);
    }
    raft_cluster_free(c);
}

TEST(a_stopped_replica_of_an_idle_partition_leaves_the_isr)
{
    struct cluster *c = given_three(5);
    uint64_t leader = then_somebody_leads(c), stopped = other_than(leader, 0);
    cluster_run(c, 1000);
    cluster_stop_replica(c, (int)stopped, stopped);
    cluster_run(c, 4000);
    assert_int_equal(sync_of(c, leader, stopped), SYNC_CATCHING_UP);
    cluster_run(c, 6000);
    assert_int_equal(sync_of(c, leader, stopped), SYNC_UNRESPONSIVE);
    raft_cluster_free(c);
}

TEST(a_transfer_waits_for_the_commit_of_what_the_leader_accepted)
{
    struct cluster *c = given_three(7);
    uint64_t leader = then_somebody_leads(c), to = other_than(leader, 0);
    cluster_run(c, 1000);
    stall_log_syncs(c, leader, 300);
    stall_log_syncs(c, other_than(leader, to), 300);
    assert_int_equal(cluster_propose(c, leader, 10), STATUS_OK);
    assert_int_equal(cluster_transfer(c, leader, to, 3000), STATUS_OK);
    assert_int_equal(cluster_writes(c).lost, 0);
    raft_cluster_free(c);
}

TEST(a_stopping_follower_does_not_take_leadership)
{
    struct cluster *c = given_three(8);
    uint64_t leader = then_somebody_leads(c), stopping = other_than(leader, 0);
    cluster_run(c, 1000);
    host_decline_leadership(cluster_host(c, (int)stopping));
    assert_int_equal(cluster_transfer(c, leader, stopping, 3000), STATUS_UNREACHABLE);
    cluster_run(c, 1000);
    assert_int_equal(cluster_leader(c), leader);
    assert_true(cluster_stop(c, (int)leader, 3000));
    assert_int_equal(cluster_run_until_leader(c, 500), other_than(leader, stopping));
    raft_cluster_free(c);
}

TEST(a_leader_stops_at_once_when_all_followers_are_stopping)
{
    struct cluster *c = given_three(9);
    uint64_t leader = then_somebody_leads(c), first = other_than(leader, 0);
    uint32_t term = cluster_facts(c, leader).term;
    cluster_run(c, 1000);
    for (int node = 1; node <= 3; node++) host_decline_leadership(cluster_host(c, node));
    uint64_t began_ms = sim_now_ms(cluster_sim(c));
    assert_true(cluster_stop(c, (int)leader, 3000));
    assert_true(sim_now_ms(cluster_sim(c)) - began_ms < CLUSTER_ELECTION_MS);
    cluster_run(c, 3000);
    assert_int_equal(cluster_facts(c, first).term, term);
    raft_cluster_free(c);
}
