/* Idle groups sleep, and notice every failure that a group with heartbeats would. */
#include "common/raft/replica_private.h"
#include "common/raft/sleep.h"
#include "proto/peer_frame.h"
#include "tests/lib/c/test.h"
#include "tests/unit/common/raft/cluster_fixture.h"

enum { SETTLE_MS = 5000, T = CLUSTER_ELECTION_MS };

static size_t sleepers(struct cluster *c)
{
    size_t n = 0;
    for (uint64_t id = 1; id <= 3; id++) n += cluster_is_asleep(c, id);
    return n;
}

static struct cluster *given_a_group(bool sleeps, uint64_t seed, uint64_t *leader)
{
    struct cluster *c =
        raft_cluster_new(seed,
                         &(struct cluster_opts){ .voters = 3, .hints = true, .sleeps = sleeps });
    *leader = then_somebody_leads(c);
    assert_true(cluster_write(c, *leader, 3, 10));
    cluster_run(c, SETTLE_MS);
    assert_int_equal(sleepers(c), sleeps ? 3 : 0);
    return c;
}

static size_t in_sync(struct cluster *c, uint64_t leader)
{
    return replica_in_sync_count(cluster_replica(c, leader));
}

/* Counts messages by kind, and loses the frames that match. */
struct wire {
    size_t seen[PEER_RPC_WAKE + 1];
    int deaf, mute; /* nodes that receive or send nothing */
    bool loses_wake;
};

static bool on_frame(void *arg, int from, int to, struct slice bytes)
{
    struct wire *w = arg;
    struct arena arena;
    struct peer_frame frame;
    struct reader rd = reader_of(bytes);
    size_t wakes = w->seen[PEER_RPC_WAKE];
    arena_init(&arena, MIB(1));
    assert_int_equal(peer_frame_decode(&rd, &arena, &frame), STATUS_OK);
    for (uint32_t i = 0; i < frame.messages.n; i++) w->seen[frame.messages.at[i].rpc.kind]++;
    arena_close(&arena);
    return to != w->deaf && from != w->mute && !(w->loses_wake && w->seen[PEER_RPC_WAKE] > wakes);
}

static uint64_t ms_until_replaced(struct cluster *c, uint64_t old)
{
    uint64_t ms = 0;
    for (; cluster_leader(c) == 0 || cluster_leader(c) == old; ms++) {
        assert_true(ms < 10 * T);
        cluster_run(c, 1);
        cluster_check_answers(c);
    }
    return ms;
}

TEST(a_sleeping_group_sends_only_pulses_and_keeps_serving)
{
    uint64_t leader;
    struct cluster *c = given_a_group(true, 1, &leader);
    struct wire w = { .deaf = 0 };
    uint32_t term = cluster_facts(c, leader).term;
    cluster_on_frame(c, on_frame, &w);
    for (int ms = 0; ms < 60000; ms += 50) {
        cluster_run(c, 50);
        assert_true(cluster_may_answer(c, leader));
        assert_true(replica_keeps_up(cluster_replica(c, other_than(leader, 0))));
    }
    for (int kind = 1; kind <= PEER_RPC_WAKE; kind++)
        assert_int_equal(w.seen[kind] > 0, kind == PEER_RPC_PULSE);
    assert_int_equal(cluster_confirm(c, leader, 20), STATUS_OK);
    assert_int_equal(sleepers(c), 3);

    uint64_t began_ms = sim_now_ms(cluster_sim(c));
    assert_true(cluster_write(c, leader, 1, 10));
    assert_true(sim_now_ms(cluster_sim(c)) - began_ms < CLUSTER_TICK_MS / 2);
    assert_int_equal(sleepers(c), 0);
    for (int ms = 0; ms < 1000; ms++, cluster_run(c, 1)) {
        assert_int_equal(in_sync(c, leader), 3);
        assert_true(cluster_may_answer(c, leader));
    }
    assert_int_equal(sleepers(c), 3);
    assert_int_equal(w.seen[PEER_RPC_REQUEST_VOTE], 0);
    assert_int_equal(cluster_facts(c, leader).term, term);
    raft_cluster_free(c);
}

TEST(without_permission_no_message_about_sleep_is_sent)
{
    uint64_t leader;
    struct cluster *c = given_a_group(false, 2, &leader);
    struct wire w = { .deaf = 0 };
    cluster_on_frame(c, on_frame, &w);
    cluster_reset_link(c, 1, 2);
    assert_true(cluster_write(c, leader, 1, 10));
    cluster_run(c, SETTLE_MS);
    for (int kind = PEER_RPC_PULSE; kind <= PEER_RPC_WAKE; kind++)
        assert_int_equal(w.seen[kind], 0);
    raft_cluster_free(c);
}

enum { WRITES = 40 };

/* Writes one record every `ticks` ticks. Each must be applied everywhere in the tick after its own. */
static struct wire wire_of_paced_writes(uint64_t ticks)
{
    uint64_t leader;
    struct cluster *c = given_a_group(true, 1, &leader);
    struct wire w = { .deaf = 0 };
    cluster_run(c, CLUSTER_TICK_MS / 3);
    cluster_on_frame(c, on_frame, &w);
    for (int i = 0; i < WRITES; i++) {
        assert_int_equal(cluster_propose(c, leader, 10), STATUS_OK);
        for (uint64_t tick = 0; tick < ticks; tick++) {
            cluster_run(c, CLUSTER_TICK_MS);
            assert_true(cluster_may_answer(c, leader));
            assert_int_equal(in_sync(c, leader), 3);
            for (uint64_t id = 1; tick > 0 && id <= 3; id++)
                assert_int_equal(cluster_facts(c, id).applied_index,
                                 cluster_facts(c, leader).last_index);
        }
    }
    raft_cluster_free(c);
    return w;
}

TEST(a_record_of_a_slowly_written_group_costs_ten_messages)
{
    struct wire w = wire_of_paced_writes(5);
    size_t messages = 0;
    for (int kind = 1; kind <= PEER_RPC_WAKE; kind++)
        if (kind != PEER_RPC_PULSE) messages += w.seen[kind];
    assert_int_equal(messages, 10 * WRITES);
}

TEST(a_group_that_is_written_in_every_tick_stays_awake)
{
    assert_in_range(wire_of_paced_writes(1).seen[PEER_RPC_SLEEP], 0, 6);
}

TEST(a_delayed_sleep_request_commits_no_later_entry)
{
    uint64_t leader;
    struct cluster *c = given_a_group(true, 1, &leader);
    uint64_t follower = other_than(leader, 0);
    struct replica_facts before = cluster_facts(c, leader);
    struct wire w = { .deaf = (int)leader };
    cluster_on_frame(c, on_frame, &w);
    assert_int_equal(cluster_propose(c, leader, 10), STATUS_OK);
    cluster_run(c, CLUSTER_TICK_MS / 2);
    assert_int_equal(cluster_facts(c, follower).durable_index, before.last_index + 1);

    struct replica *r = cluster_replica(c, follower);
    struct peer_message request = {
        .raft_group = r->key.raft_group,
        .from_replica_id = leader,
        .to_replica_id = follower,
        .rpc = { .kind = PEER_RPC_SLEEP,
                 .sleep = { .term = before.term, .last_index = before.last_index } },
    };
    sleep_on_notice(r->host, peers_get(r->host, (int32_t)leader), &request);
    assert_false(replica_is_asleep(r));
    assert_int_equal(r->commit_index, before.last_index);
    raft_cluster_free(c);
}

enum failure { KILLED, HUNG, DEAF, MUTE, STOPPED, FAILURES };

static uint64_t failover_ms(enum failure failure, bool sleeps, uint64_t seed)
{
    uint64_t leader;
    struct cluster *c = given_a_group(sleeps, seed, &leader);
    struct wire w = { .deaf = failure == DEAF || failure == HUNG ? (int)leader : 0,
                      .mute = failure == MUTE || failure == HUNG ? (int)leader : 0 };
    cluster_on_frame(c, on_frame, &w);
    if (failure == KILLED) cluster_crash(c, (int)leader, SIM_KILL);
    if (failure == HUNG) sim_process_pause(cluster_process(c, (int)leader));
    if (failure == STOPPED) cluster_stop_replica(c, (int)leader, leader);
    uint64_t ms = ms_until_replaced(c, leader);
    raft_cluster_free(c);
    return ms;
}

TEST(a_failed_leader_is_replaced_as_fast_asleep_as_awake)
{
    enum { SEEDS = 8 };
    /* After DEAF and STOPPED the leader's process is still heard, so the timeout is T to 2T. */
    static const uint64_t margin_ms[FAILURES] = {
        [KILLED] = 50, [HUNG] = 150, [DEAF] = T, [MUTE] = 150, [STOPPED] = T,
    };
    for (int failure = 0; failure < FAILURES; failure++) {
        uint64_t asleep_ms = 0, awake_ms = 0;
        for (uint64_t seed = 1; seed <= SEEDS; seed++) {
            asleep_ms += failover_ms((enum failure)failure, true, seed);
            awake_ms += failover_ms((enum failure)failure, false, seed);
        }
        assert_in_range(asleep_ms / SEEDS, 0, awake_ms / SEEDS + margin_ms[failure]);
    }
}

TEST(the_survivors_of_a_killed_leader_do_not_split_the_vote)
{
    for (uint64_t seed = 1; seed <= 20; seed++) {
        uint64_t leader;
        struct cluster *c = given_a_group(true, seed, &leader);
        uint32_t term = cluster_facts(c, leader).term;
        cluster_run(c, seed * CLUSTER_TICK_MS / 20);
        cluster_crash(c, (int)leader, SIM_KILL);
        assert_in_range(ms_until_replaced(c, leader), 0, 150);
        assert_int_equal(cluster_facts(c, cluster_leader(c)).term, term + 1);
        raft_cluster_free(c);
    }
}

TEST(a_late_heartbeat_of_a_killed_leader_does_not_slow_the_election)
{
    for (uint64_t seed = 1; seed <= 10; seed++) {
        uint64_t leader;
        struct cluster *c = given_a_group(false, seed, &leader);
        for (int node = 1; node <= 3; node++)
            cluster_delay(c, (int)leader, node, (struct sim_range){ 90, 90 });
        cluster_run(c, 1000 + seed * CLUSTER_TICK_MS / 10);
        sim_process_pause(cluster_process(c, (int)leader));
        for (int node = 1; node <= 3; node++)
            if (node != (int)leader) cluster_cut(c, node, (int)leader);
        cluster_hint(c, (int)leader);
        assert_in_range(ms_until_replaced(c, leader), 0, T - 2 * CLUSTER_TICK_MS);
        raft_cluster_free(c);
    }
}

TEST(a_leader_that_hears_no_pulses_stops_serving_within_the_timeout)
{
    uint64_t leader;
    struct cluster *c = given_a_group(true, 3, &leader);
    struct wire w = { .deaf = (int)leader };
    cluster_on_frame(c, on_frame, &w);
    cluster_run(c, T);
    assert_false(cluster_may_answer(c, leader));
    cluster_run(c, 2 * CLUSTER_TICK_MS);
    assert_int_not_equal(cluster_facts(c, leader).role, REPLICA_LEADER);
    raft_cluster_free(c);
}

TEST(a_stopped_follower_leaves_the_isr_even_if_its_wake_is_lost)
{
    for (int is_lost = 0; is_lost <= 1; is_lost++) {
        uint64_t leader;
        struct cluster *c = given_a_group(true, 4, &leader);
        uint64_t follower = other_than(leader, 0);
        struct wire w = { .loses_wake = is_lost };
        cluster_on_frame(c, on_frame, &w);
        cluster_stop_replica(c, (int)follower, follower);
        cluster_run(c, 4 * T + 2 * CLUSTER_TICK_MS);
        assert_false(replica_has_heard(cluster_replica(c, leader), follower));
        assert_int_equal(in_sync(c, leader), 2);
        raft_cluster_free(c);
    }
}

TEST(a_majority_sleeps_without_an_offline_follower_until_it_returns)
{
    uint64_t leader;
    struct cluster *c = given_a_group(true, 5, &leader);
    uint64_t away = other_than(leader, 0);
    cluster_crash(c, (int)away, SIM_KILL);
    cluster_run(c, 2 * CLUSTER_TICK_MS);
    assert_int_equal(in_sync(c, leader), 2);
    assert_true(cluster_write(c, leader, 1, 10));
    cluster_run(c, 12 * T + SETTLE_MS);
    assert_int_equal(sleepers(c), 2);
    assert_true(cluster_may_answer(c, leader));
    cluster_restart(c, (int)away);
    cluster_run(c, T / 2);
    assert_int_equal(in_sync(c, leader), 3);
    cluster_run(c, SETTLE_MS);
    assert_int_equal(sleepers(c), 3);
    raft_cluster_free(c);
}

TEST(a_follower_with_a_low_disk_wakes_its_group_to_report_it)
{
    uint64_t leader;
    struct cluster *c = given_a_group(true, 6, &leader);
    for (int node = 1; node <= 3; node++) cluster_set_disk_low(c, node, node != (int)leader);
    cluster_run(c, 3 * CLUSTER_TICK_MS);
    assert_true(replica_needs_low_disks(cluster_replica(c, leader)));
    raft_cluster_free(c);
}

TEST(a_sleeping_leader_hands_over_at_once)
{
    uint64_t leader;
    struct cluster *c = given_a_group(true, 7, &leader);
    cluster_run(c, 60000);
    assert_int_equal(cluster_transfer(c, leader, 0, CLUSTER_TICK_MS), STATUS_OK);
    cluster_run(c, SETTLE_MS);
    assert_int_equal(sleepers(c), 3);
    raft_cluster_free(c);
}

TEST(a_group_sleeps_after_one_replica_has_installed_a_snapshot)
{
    struct cluster *c =
        raft_cluster_new(15, &(struct cluster_opts){
                                 .voters = 3, .segment_bytes = KIB(16), .sleeps = true });
    uint64_t leader = then_somebody_leads(c), behind = other_than(leader, 0);
    cluster_crash(c, cluster_node_of(c, behind), SIM_KILL);
    assert_true(cluster_write(c, leader, 2000, 300));
    for (int round = 0; round < 2; round++) {
        cluster_checkpoint(c, leader, 1000000);
        cluster_run(c, 500);
    }
    cluster_restart(c, cluster_node_of(c, behind));
    then_all_is_even(c);
    assert_int_equal(sim_process_trace_count(cluster_process(c, cluster_node_of(c, behind)),
                                             "snapshot transfer started"),
                     1);
    cluster_run(c, 4 * SETTLE_MS);
    assert_int_equal(sleepers(c), 3);
    raft_cluster_free(c);
}

static void crowd_hosts(struct cluster *c)
{
    for (int node = 1; node <= 3; node++) cluster_host(c, node)->leaders_per_tick = 0;
}

TEST(a_crowded_host_sends_fewer_heartbeats_and_keeps_its_leaders)
{
    enum { RUN_MS = 20000, FOLLOWERS = 2 };
    uint64_t leader;
    struct cluster *c = given_a_group(false, 1, &leader);
    struct wire w = { .deaf = 0 };
    crowd_hosts(c);
    cluster_on_frame(c, on_frame, &w);
    for (int ms = 0; ms < RUN_MS; ms += 10) {
        cluster_run(c, 10);
        assert_true(cluster_may_answer(c, leader));
        assert_int_equal(in_sync(c, leader), 3);
    }
    assert_int_equal(w.seen[PEER_RPC_REQUEST_VOTE], 0);
    assert_in_range(w.seen[PEER_RPC_APPEND_ENTRIES], FOLLOWERS * RUN_MS / T,
                    FOLLOWERS * RUN_MS / (3 * CLUSTER_TICK_MS));
    raft_cluster_free(c);
}

TEST(a_group_on_crowded_hosts_wakes_and_sleeps_without_an_election)
{
    uint64_t leader;
    struct cluster *c = given_a_group(true, 1, &leader);
    uint32_t term = cluster_facts(c, leader).term;
    crowd_hosts(c);
    cluster_reset_link(c, 1, 2);
    assert_true(cluster_write(c, leader, 1, 10));
    cluster_run(c, SETTLE_MS);
    assert_int_equal(sleepers(c), 3);
    assert_int_equal(cluster_facts(c, leader).term, term);
    raft_cluster_free(c);
}
