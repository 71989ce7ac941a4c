/* A leader that says that it still leads, and one that does not any more. That a confirmed read is not
 * old is checked by the cluster itself (raft_cluster.h). */
#include "tests/lib/c/test.h"
#include "tests/unit/common/raft/cluster_fixture.h"

static uint64_t ms(struct cluster *c)
{
    return sim_now_ms(cluster_sim(c));
}

static int node_of(struct cluster *c, uint64_t replica_id)
{
    return cluster_node_of(c, replica_id);
}

/* The others elect one of them, who writes; the old one does not know. */
static void when_another_leads(struct cluster *c, uint64_t old)
{
    for (int i = 0; i < 2000 && cluster_leader(c) == old; i++) cluster_run(c, 1);
    assert_true(cluster_leader(c) != old);
    assert_true(cluster_write(c, cluster_leader(c), 3, 10));
    assert_int_equal(cluster_facts(c, old).role, REPLICA_LEADER);
}

static uint64_t given_a_deposed_leader(struct cluster *c)
{
    uint64_t old = then_somebody_leads(c);
    assert_true(cluster_write(c, old, 3, 10));
    cluster_isolate(c, node_of(c, old));
    cluster_hint(c, node_of(c, old)); /* an election within 50 ms, before it gives up */
    when_another_leads(c, old);
    return old;
}

TEST(a_leader_that_leads_says_so_after_a_round_trip)
{
    struct cluster *c = given(1, (struct cluster_opts){ .voters = 3, .link_ms = { 5, 5 } });
    uint64_t leader = then_somebody_leads(c);
    assert_true(cluster_write(c, leader, 3, 10));
    uint64_t began = ms(c);
    assert_int_equal(cluster_confirm(c, leader, 1000), STATUS_OK);
    assert_int_equal(ms(c) - began, 10);
    raft_cluster_free(c);
}

TEST(who_does_not_lead_says_so_at_once)
{
    struct cluster *c = given_three(2);
    uint64_t leader = then_somebody_leads(c), began = ms(c);
    assert_int_equal(cluster_confirm(c, other_than(leader, 0), 1000), STATUS_NOT_LEADER);
    assert_int_equal(ms(c), began);
    raft_cluster_free(c);
}

TEST(a_lone_voter_asks_nobody)
{
    struct cluster *c = given(3, (struct cluster_opts){ .voters = 1 });
    uint64_t leader = then_somebody_leads(c), began = ms(c);
    assert_int_equal(cluster_confirm(c, leader, 1000), STATUS_OK);
    assert_int_equal(ms(c), began);
    raft_cluster_free(c);
}

TEST(a_new_leader_answers_when_it_has_committed_its_own)
{
    struct cluster *c = given(4, (struct cluster_opts){ .voters = 3, .link_ms = { 20, 20 } });
    for (int i = 0; i < 5000 && cluster_facts(c, 1).role != REPLICA_LEADER; i++) cluster_run(c, 1);
    assert_false(cluster_facts(c, 1).serving);
    assert_int_equal(cluster_confirm(c, 1, 1000), STATUS_OK);
    assert_true(cluster_facts(c, 1).serving);
    raft_cluster_free(c);
}

TEST(a_deposed_leader_behind_a_partition_never_confirms)
{
    for (uint64_t seed = 1; seed <= 10; seed++) {
        struct cluster *c = given_three(seed);
        uint64_t old = given_a_deposed_leader(c);
        for (int i = 0; i < 20; i++) {
            cluster_confirm_begin(c, old);
            cluster_run(c, 10);
        }
        assert_int_not_equal(cluster_confirm(c, old, 3000), STATUS_OK);
        assert_int_equal(cluster_reads(c).confirmed, 0);
        assert_int_equal(cluster_reads(c).refused, 21); /* and nobody waits for ever */
        raft_cluster_free(c);
    }
}

/* Its question still reaches a voter, but that one voted for another since. */
TEST(a_voter_that_gave_its_vote_to_another_confirms_nothing)
{
    struct cluster *c = given_three(5);
    uint64_t old = given_a_deposed_leader(c);
    uint64_t voter = other_than(old, cluster_leader(c));
    cluster_heal(c, node_of(c, old), node_of(c, voter));
    assert_int_equal(cluster_confirm(c, old, 3000), STATUS_NOT_LEADER);
    raft_cluster_free(c);
}

/* Answers that take as long as an election: good for the read that asked, and for no later one. */
TEST(an_answer_confirms_no_read_that_came_after_its_question)
{
    struct cluster *c = given_three(6);
    uint64_t old = then_somebody_leads(c);
    assert_true(cluster_write(c, old, 3, 10));
    for (uint64_t late_ms = 600; late_ms <= 1800; late_ms += 600) {
        for (int node = 1; node <= 3; node++)
            if (node != node_of(c, old))
                cluster_delay(c, node, node_of(c, old), (struct sim_range){ late_ms, late_ms });
        cluster_run(c, 650); /* never so long that it hears nobody for an election timeout */
    }
    cluster_confirm_begin(c, old);
    cluster_run(c, 5);
    for (int node = 1; node <= 3; node++)
        if (node != node_of(c, old)) cluster_cut(c, node_of(c, old), node);
    when_another_leads(c, old);
    assert_int_not_equal(cluster_confirm(c, old, 3000), STATUS_OK);
    raft_cluster_free(c);
}

TEST(a_stand_by_does_not_count)
{
    struct cluster *c = given_three(7);
    uint64_t leader = then_somebody_leads(c);
    cluster_start_newcomer(c, 4, 4);
    assert_int_equal(cluster_change(c, leader, CHANGE_ADD_STANDBY, 4, 4, 2000), STATUS_OK);
    then_all_is_even(c);
    for (int node = 1; node <= 3; node++)
        if (node != node_of(c, leader)) cluster_cut_both(c, node_of(c, leader), node);
    assert_int_not_equal(cluster_confirm(c, leader, 3000), STATUS_OK);
    raft_cluster_free(c);
}

/* Two of three were asked in vain; the third came while the question ran, and has to be asked, too. */
TEST(who_becomes_a_voter_meanwhile_is_asked_too)
{
    struct cluster *c = given(8, (struct cluster_opts){ .voters = 2 });
    uint64_t leader = then_somebody_leads(c);
    cluster_start_newcomer(c, 3, 3);
    assert_int_equal(cluster_change(c, leader, CHANGE_ADD_STANDBY, 3, 3, 2000), STATUS_OK);
    then_all_is_even(c);
    cluster_run(c, 2 * CLUSTER_TICK_MS); /* and its leader has heard so */
    cluster_cut_both(c, 1, 2);
    cluster_confirm_begin(c, leader);
    cluster_run(c, 10);
    assert_int_equal(cluster_reads(c).confirmed, 0);
    assert_int_equal(cluster_change(c, leader, CHANGE_PROMOTE, 3, 3, 300), STATUS_OK);
    cluster_run(c, CLUSTER_TICK_MS + 10);
    assert_int_equal(cluster_reads(c).confirmed, 1);
    raft_cluster_free(c);
}

TEST(a_lost_question_is_asked_again)
{
    struct cluster *c = given_three(9);
    uint64_t leader = then_somebody_leads(c);
    cluster_run(c, 1000);
    cluster_confirm_begin(c, leader);
    for (int node = 1; node <= 3; node++)
        if (node != node_of(c, leader)) cluster_reset_link(c, node_of(c, leader), node);
    cluster_run(c, CLUSTER_TICK_MS + 10);
    assert_int_equal(cluster_reads(c).confirmed, 1);
    raft_cluster_free(c);
}

static void when_answered(struct cluster *c, uint64_t from, uint64_t to, uint32_t term,
                          uint64_t round, uint32_t newest_term)
{
    struct crafted f = craft(from, to, PEER_RPC_CONFIRM_RESULT);
    f.message.rpc.confirm_result = (struct peer_rpc_confirm_result){ .term = term,
                                                                     .round = round,
                                                                     .newest_term = newest_term };
    assert_int_equal(when_injected(c, &f), STATUS_OK);
    cluster_run(c, 1);
}

TEST(only_a_voters_answer_to_this_very_question_counts)
{
    struct cluster *c = given_three(11);
    uint64_t leader = then_somebody_leads(c), voter = other_than(leader, 0);
    uint32_t term = cluster_facts(c, leader).term;
    cluster_start_newcomer(c, 4, 4);
    assert_int_equal(cluster_change(c, leader, CHANGE_ADD_STANDBY, 4, 4, 2000), STATUS_OK);
    cluster_isolate(c, node_of(c, leader));
    cluster_confirm_begin(c, leader); /* its first question in this term */
    cluster_run(c, 1);
    when_answered(c, voter, leader, term, 0, term);
    when_answered(c, voter, leader, term, 2, term);
    when_answered(c, voter, leader, term - 1, 1, term);
    when_answered(c, voter, leader, term, 1, term + 1);
    when_answered(c, 4, leader, term, 1, term);
    assert_int_equal(cluster_reads(c).confirmed, 0);
    when_answered(c, voter, leader, term, 1, term - 1); /* it has not heard of this term: fine */
    assert_int_equal(cluster_reads(c).confirmed, 1);
    raft_cluster_free(c);
}

TEST(reads_that_come_together_share_a_question)
{
    struct cluster *c = given(10, (struct cluster_opts){ .voters = 3, .link_ms = { 5, 5 } });
    uint64_t leader = then_somebody_leads(c);
    then_all_is_even(c);
    int here = node_of(c, leader), there = node_of(c, other_than(leader, 0));
    while (ms(c) % CLUSTER_TICK_MS != 50) cluster_run(c, 1); /* between two heartbeats */
    uint64_t frames = cluster_frames(c, here, there), began = ms(c);
    cluster_confirm_begin(c, leader);
    cluster_run(c, 1);
    for (int i = 0; i < 99; i++) cluster_confirm_begin(c, leader); /* all wait for the next round */
    while (cluster_reads(c).confirmed < 100) cluster_run(c, 1);
    assert_int_equal(ms(c) - began, 20);
    assert_int_equal(cluster_frames(c, here, there) - frames, 2);
    raft_cluster_free(c);
}
