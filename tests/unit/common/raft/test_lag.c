/* A slow process is told from a failed one, and its grace is bounded and never extends a read. */
#include "common/raft/replica_private.h"
#include "tests/lib/c/test.h"
#include "tests/unit/common/raft/cluster_fixture.h"

enum { T = CLUSTER_ELECTION_MS, SLOW_TURN_MS = 2 * T, STEP_MS = 5, SEEDS = 3 };

/* A group of three in which some processes get to run only once in `turn_ms`. */
struct scene {
    struct cluster *c;
    uint64_t leader, followers[2];
    uint32_t term;
    bool is_slow[4];
    uint64_t turn_ms;
};

static void stall_slow_nodes(void *arg)
{
    struct scene *s = arg;
    for (int node = 1; node <= 3; node++)
        if (s->is_slow[node] && cluster_is_alive(s->c, node))
            sim_process_stall(cluster_process(s->c, node), s->turn_ms);
    sim_at(cluster_sim(s->c), s->turn_ms + STEP_MS, stall_slow_nodes, s);
}

static void run(struct scene *s, uint64_t ms)
{
    for (uint64_t done_ms = 0; done_ms < ms; done_ms += STEP_MS) {
        cluster_run(s->c, STEP_MS);
        cluster_check_answers(s->c);
    }
}

static void begin(struct scene *s, uint64_t seed, bool sleeps)
{
    struct cluster_opts opts = {
        .voters = 3, .hints = true, .sleeps = sleeps, .stalls_delay_frames = true
    };
    *s = (struct scene){ .c = given(seed, opts) };
    s->leader = then_somebody_leads(s->c);
    s->followers[0] = other_than(s->leader, 0);
    s->followers[1] = other_than(s->leader, s->followers[0]);
    assert_true(cluster_write(s->c, s->leader, 3, 10));
    run(s, 2000);
    s->term = cluster_facts(s->c, s->leader).term;
}

/* Overload builds up. A first stall of more than the election timeout is a failure. */
static void slow_down(struct scene *s, uint64_t turn_ms)
{
    s->turn_ms = CLUSTER_TICK_MS;
    stall_slow_nodes(s);
    while (s->turn_ms < turn_ms) {
        run(s, 3 * s->turn_ms);
        s->turn_ms = s->turn_ms * 3 / 2 < turn_ms ? s->turn_ms * 3 / 2 : turn_ms;
    }
    run(s, 3 * turn_ms);
}

static uint64_t elections(const struct scene *s)
{
    uint64_t sum = 0;
    for (int node = 1; node <= 3; node++) sum += cluster_host(s->c, node)->elections;
    return sum;
}

static uint64_t ms_until_replaced(struct scene *s)
{
    uint64_t ms = 0;
    for (; cluster_leader(s->c) == 0 || cluster_leader(s->c) == s->leader; ms += STEP_MS) {
        assert_in_range(ms, 0, 100 * T);
        run(s, STEP_MS);
    }
    return ms;
}

TEST(lag_counts_only_if_it_repeats_and_ends_when_the_process_is_fast_again)
{
    struct lag lag = { 0 };
    for (int tick = 0; tick < 100; tick++) lag_sample(&lag, 20);
    assert_int_equal(lag.sustained_ms, 0);
    lag = (struct lag){ 0 };
    lag_sample(&lag, 3000);
    assert_int_equal(lag.sustained_ms, 0);
    lag_sample(&lag, 3000);
    assert_int_equal(lag.sustained_ms, 3000);
    for (int tick = 0; tick < 80; tick++) lag_sample(&lag, 0);
    assert_int_equal(lag.sustained_ms, 0);
}

static void expect_no_election(bool is_leader_slow)
{
    for (uint64_t seed = 1; seed <= 2 * SEEDS; seed++) {
        struct scene s;
        begin(&s, seed, seed % 2 == 0);
        uint64_t before = elections(&s);
        for (uint64_t node = 1; node <= 3; node++)
            s.is_slow[node] = (node == s.leader) == is_leader_slow;
        slow_down(&s, SLOW_TURN_MS);
        run(&s, 20 * T);
        assert_int_equal(elections(&s), before);
        assert_int_equal(cluster_leader(s.c), s.leader);
        assert_int_equal(replica_in_sync_count(cluster_replica(s.c, s.leader)), 3);
        raft_cluster_free(s.c);
    }
}

TEST(a_slow_leader_keeps_its_leadership)
{
    expect_no_election(true);
}

TEST(a_leader_with_slow_followers_keeps_its_leadership)
{
    expect_no_election(false);
}

TEST(a_leader_within_its_grace_answers_no_read_after_the_election_timeout)
{
    struct scene s;
    begin(&s, 1, false);
    s.is_slow[s.followers[0]] = s.is_slow[s.followers[1]] = true;
    slow_down(&s, T / 2);
    for (int i = 0; i < 2; i++) cluster_stop_replica(s.c, (int)s.followers[i], s.followers[i]);
    run(&s, 2 * T);
    assert_true(replica_leads_within_grace(cluster_replica(s.c, s.leader)));
    assert_false(cluster_may_answer(s.c, s.leader));
    raft_cluster_free(s.c);
}

static uint64_t slow_leader_failover_ms(uint64_t seed, uint64_t turn_ms, bool is_killed)
{
    struct scene s;
    begin(&s, seed, seed % 2 == 0);
    s.is_slow[s.leader] = true;
    slow_down(&s, turn_ms);
    s.is_slow[s.leader] = false;
    if (is_killed)
        cluster_crash(s.c, (int)s.leader, SIM_KILL);
    else
        sim_process_pause(cluster_process(s.c, (int)s.leader));
    uint64_t ms = ms_until_replaced(&s);
    raft_cluster_free(s.c);
    return ms;
}

TEST(a_slow_leader_that_exits_is_replaced_at_once)
{
    for (uint64_t seed = 1; seed <= SEEDS; seed++)
        assert_in_range(slow_leader_failover_ms(seed, SLOW_TURN_MS, true), 0, 200);
}

TEST(a_slow_leader_that_hangs_is_replaced_in_a_time_that_its_lag_bounds)
{
    for (uint64_t seed = 1; seed <= SEEDS; seed++) {
        assert_in_range(slow_leader_failover_ms(seed, 150, false), 0, 3 * T);
        assert_in_range(slow_leader_failover_ms(seed, 4 * T, false), 0, 10 * T);
    }
}

TEST(a_slow_follower_gets_the_leadership_that_is_transferred_to_it)
{
    for (uint64_t seed = 1; seed <= 2 * SEEDS; seed++) {
        struct scene s;
        begin(&s, seed, seed % 2 == 0);
        s.is_slow[s.followers[0]] = true;
        slow_down(&s, SLOW_TURN_MS);
        run(&s, seed * SLOW_TURN_MS / 2 / SEEDS);
        assert_int_equal(cluster_transfer(s.c, s.leader, s.followers[0], 20 * T), STATUS_OK);
        ms_until_replaced(&s);
        assert_int_equal(cluster_leader(s.c), s.followers[0]);
        assert_int_equal(cluster_facts(s.c, s.followers[0]).term, s.term + 1);
        raft_cluster_free(s.c);
    }
}

TEST(a_slow_follower_rejoins_the_isr_while_the_leader_takes_writes)
{
    struct scene s;
    begin(&s, 1, false);
    struct replica *leader = cluster_replica(s.c, s.leader);
    s.is_slow[s.followers[0]] = true;
    slow_down(&s, T / 2);
    cluster_delay(s.c, (int)s.leader, (int)s.followers[0], (struct sim_range){ T, T });
    cluster_isolate(s.c, (int)s.followers[0]);
    run(&s, T);
    assert_int_equal(replica_in_sync_count(leader), 2);
    cluster_heal_all(s.c);
    for (uint64_t ms = 0; replica_in_sync_count(leader) < 3; ms += 50) {
        assert_in_range(ms, 0, 20 * SLOW_TURN_MS);
        assert_int_equal(cluster_propose(s.c, s.leader, 10), STATUS_OK);
        run(&s, 50);
    }
    raft_cluster_free(s.c);
}
