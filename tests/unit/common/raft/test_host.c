/* What replicas of one process share: time, links, hints, the end. */
#include "tests/lib/c/test.h"
#include "tests/unit/common/raft/cluster_fixture.h"

static uint64_t ms(struct cluster *c)
{
    return sim_now_ms(cluster_sim(c));
}

static uint64_t until_next_leader(struct cluster *c, uint64_t not_this, uint64_t max_ms)
{
    uint64_t began = ms(c);
    while (ms(c) - began < max_ms) {
        uint64_t leader = cluster_leader(c);
        if (leader != 0 && leader != not_this) return ms(c) - began;
        cluster_run(c, 1);
    }
    return UINT64_MAX;
}

/* ---- where nobody leads for certain ---- */

TEST(the_first_voter_of_a_new_raft_group_leads_it_at_once)
{
    for (uint64_t seed = 1; seed <= 10; seed++) {
        struct cluster *c = given_three(seed);
        assert_true(until_next_leader(c, 0, 5000) < CLUSTER_ELECTION_MS / 2);
        assert_int_equal(cluster_leader(c), 1);
        raft_cluster_free(c);
    }
}

TEST(without_its_first_voter_a_new_raft_group_elects_another)
{
    struct cluster *c = given_three(1);
    cluster_isolate(c, 1);
    assert_true(then_somebody_leads(c) != 1);
    raft_cluster_free(c);
}

TEST(a_proven_death_elects_in_a_tenth_of_a_second)
{
    uint64_t sum = 0;
    for (uint64_t seed = 1; seed <= 10; seed++) {
        struct cluster *c = given(seed, (struct cluster_opts){ .voters = 3, .hints = true });
        uint64_t leader = then_somebody_leads(c);
        assert_true(cluster_write(c, leader, 10, 10));
        cluster_crash(c, cluster_node_of(c, leader), SIM_KILL);
        uint64_t gap = until_next_leader(c, leader, 5000);
        assert_true(gap < 600);
        sum += gap;
        raft_cluster_free(c);
    }
    assert_true(sum / 10 < 250);
}

TEST(without_a_proof_an_election_takes_its_timeouts)
{
    struct cluster *c = given_three(2);
    uint64_t leader = then_somebody_leads(c);
    cluster_run(c, 1000);
    cluster_crash(c, cluster_node_of(c, leader), SIM_KILL);
    assert_true(until_next_leader(c, leader, 5000) > CLUSTER_ELECTION_MS - CLUSTER_TICK_MS);
    raft_cluster_free(c);
}

TEST(the_silence_of_a_leader_is_noticed_by_all_at_one_time)
{
    uint64_t sum = 0;
    for (uint64_t seed = 1; seed <= 20; seed++) {
        struct cluster *c = given_three(seed);
        uint64_t leader = then_somebody_leads(c);
        cluster_run(c, 1000 + seed * 7);
        cluster_isolate(c, cluster_node_of(c, leader));
        uint64_t gap = until_next_leader(c, leader, 5000);
        assert_in_range(gap, CLUSTER_ELECTION_MS - CLUSTER_TICK_MS, 2 * CLUSTER_ELECTION_MS);
        sum += gap;
        raft_cluster_free(c);
    }
    assert_true(sum / 20 < CLUSTER_ELECTION_MS + 100);
}

TEST(a_hint_at_one_of_two_waits_for_the_other)
{
    struct cluster *c = given_three(3);
    uint64_t leader = then_somebody_leads(c), a = other_than(leader, 0);
    cluster_run(c, 1000);
    cluster_crash(c, cluster_node_of(c, leader), SIM_KILL);
    cluster_hint_one(c, cluster_node_of(c, a), cluster_node_of(c, leader));
    assert_true(until_next_leader(c, leader, 5000) < 3000);
    raft_cluster_free(c);
}

TEST(a_false_hint_at_one_deposes_nobody)
{
    struct cluster *c = given_three(4);
    uint64_t leader = then_somebody_leads(c), a = other_than(leader, 0);
    cluster_run(c, 1000);
    uint32_t term = cluster_facts(c, leader).term;
    for (int i = 0; i < 5; i++) {
        cluster_hint_one(c, cluster_node_of(c, a), cluster_node_of(c, leader));
        cluster_run(c, 1500);
    }
    assert_int_equal(cluster_leader(c), leader);
    assert_int_equal(cluster_facts(c, leader).term, term);
    assert_true(cluster_write(c, leader, 10, 10));
    raft_cluster_free(c);
}

TEST(a_false_hint_at_all_costs_at_most_an_election)
{
    struct cluster *c = given_three(5);
    uint64_t leader = then_somebody_leads(c);
    assert_true(cluster_write(c, leader, 10, 10));
    cluster_hint(c, cluster_node_of(c, leader));
    cluster_run(c, 2000);
    leader = then_somebody_leads(c);
    uint32_t term = cluster_facts(c, leader).term;
    cluster_run(c, 5000); /* and the timeouts are what they were */
    assert_int_equal(cluster_facts(c, leader).term, term);
    assert_true(cluster_write(c, leader, 10, 10));
    then_all_is_even(c);
    raft_cluster_free(c);
}

TEST(a_reset_proves_nothing)
{
    struct cluster *c = given_three(6);
    uint64_t leader = then_somebody_leads(c);
    uint32_t term = cluster_facts(c, leader).term;
    for (int i = 0; i < 20; i++) {
        for (int n = 1; n <= 3; n++)
            if (n != cluster_node_of(c, leader))
                cluster_reset_link(c, cluster_node_of(c, leader), n);
        cluster_run(c, 200);
    }
    assert_int_equal(cluster_leader(c), leader);
    assert_int_equal(cluster_facts(c, leader).term, term);
    raft_cluster_free(c);
}

TEST(a_survivor_that_wins_by_a_hint_keeps_leading_past_its_first_ticks)
{
    for (uint64_t seed = 20; seed < 30; seed++) {
        struct cluster *c = given(seed, (struct cluster_opts){ .voters = 3, .hints = true });
        uint64_t leader = then_somebody_leads(c);
        cluster_run(c, 500);
        cluster_crash(c, cluster_node_of(c, leader), SIM_KILL);
        assert_true(until_next_leader(c, leader, 5000) < 1000);
        uint64_t next = cluster_leader(c);
        uint32_t term = cluster_facts(c, next).term;
        cluster_run(c, 5000);
        assert_int_equal(cluster_leader(c), next);
        assert_int_equal(cluster_facts(c, next).term, term);
        raft_cluster_free(c);
    }
}

TEST(a_slow_network_where_nobody_wins_in_fifty_ms_elects_when_the_hint_ends)
{
    struct cluster *c =
        given(7, (struct cluster_opts){ .voters = 3, .hints = true, .link_ms = { 60, 60 } });
    uint64_t leader = then_somebody_leads(c);
    cluster_run(c, 1000);
    cluster_crash(c, cluster_node_of(c, leader), SIM_KILL);
    assert_true(until_next_leader(c, leader, 10000) < 6000);
    raft_cluster_free(c);
}

/* On links this slow the two that are left often ask at one time, and each has its own vote alone. They
 * must not stay in step, nor take each other for slow disks (storm seed 748: no leader for 11 s). */
TEST(a_split_vote_is_followed_soon_by_one_that_is_not)
{
    int split = 0;
    for (uint64_t seed = 1; seed <= 60; seed++) {
        struct cluster *c = given(seed, (struct cluster_opts){ .voters = 3, .link_ms = { 8, 12 } });
        uint64_t leader = then_somebody_leads(c);
        int dead = cluster_node_of(c, leader), first = (dead + (int)seed % 2) % 3 + 1;
        cluster_run(c, 1000);
        uint32_t term = cluster_facts(c, leader).term;
        cluster_crash(c, dead, SIM_KILL);
        cluster_hint_one(c, first, dead);
        cluster_run(c, 25); /* for half of the seeds this cancels the stagger of the candidacies */
        cluster_hint(c, dead);
        assert_in_range(until_next_leader(c, leader, 30000), 0, CLUSTER_ELECTION_MS);
        split += cluster_facts(c, cluster_leader(c)).term > term + 1;
        raft_cluster_free(c);
    }
    assert_true(split >= 10);
}

/* ---- who may answer ---- */

TEST(a_leader_without_a_majority_answers_no_read_after_an_election_timeout)
{
    struct cluster *c = given_three(8);
    uint64_t leader = then_somebody_leads(c);
    cluster_run(c, 500);
    assert_true(cluster_may_answer(c, leader));
    cluster_isolate(c, cluster_node_of(c, leader));
    uint64_t began = ms(c);
    while (cluster_may_answer(c, leader)) cluster_run(c, 1);
    assert_true(ms(c) - began <= CLUSTER_ELECTION_MS);
    uint64_t next = 0;
    while (next == 0 || next == leader) { /* never two at once */
        cluster_run(c, 1);
        next = cluster_leader(c);
        assert_false(cluster_may_answer(c, leader));
    }
    raft_cluster_free(c);
}

TEST(one_of_two_followers_is_enough_to_answer)
{
    struct cluster *c = given_three(9);
    uint64_t leader = then_somebody_leads(c);
    cluster_crash(c, cluster_node_of(c, other_than(leader, 0)), SIM_KILL);
    cluster_run(c, 3000);
    assert_true(cluster_may_answer(c, leader));
    raft_cluster_free(c);
}

TEST(a_loop_that_stood_still_answers_nothing_before_it_read_what_waited)
{
    struct cluster *c = given_three(10);
    uint64_t leader = then_somebody_leads(c);
    struct sim_process *p = cluster_process(c, cluster_node_of(c, leader));
    cluster_run(c, 1000);
    sim_process_pause(p);
    cluster_run(c, 5000); /* somebody else leads by now */
    uint64_t next = cluster_leader(c);
    assert_true(next != leader && next != 0);
    sim_process_resume(p);
    for (int i = 0; i < 200; i++) {
        assert_false(cluster_may_answer(c, leader));
        if (!sim_step(cluster_sim(c))) break;
    }
    cluster_run(c, 1000);
    assert_int_equal(cluster_facts(c, leader).role, REPLICA_FOLLOWER);
    assert_int_equal(cluster_leader(c), next);
    then_all_is_even(c);
    raft_cluster_free(c);
}

struct slow_turn {
    struct cluster *c;
    int node;
    uint64_t leader;
    bool before, after;
};

static void stand_still_in_the_middle_of_a_turn(void *arg)
{
    struct slow_turn *t = arg;
    t->before = cluster_may_answer(t->c, t->leader);
    env_path_exists(sim_process_env(cluster_process(t->c, t->node)), "data");
    t->after = cluster_may_answer(t->c, t->leader);
}

static bool answers_after_a_stall(int voters)
{
    struct cluster *c = given(21, (struct cluster_opts){ .voters = voters });
    struct slow_turn t = { .c = c, .leader = then_somebody_leads(c) };
    t.node = cluster_node_of(c, t.leader);
    cluster_run(c, 1000);
    sim_disk_fail_next(cluster_disk(c, t.node), SIM_OP_LOOK, "data", 1, SIM_FAULT_HANG, 5000);
    sim_process_call(cluster_process(c, t.node), stand_still_in_the_middle_of_a_turn, &t);
    assert_true(t.before);
    raft_cluster_free(c);
    return t.after;
}

/* As when SIGSTOP strikes between two requests of one turn. */
TEST(the_rest_of_a_turn_that_stood_still_answers_nothing)
{
    assert_false(answers_after_a_stall(3));
    assert_false(answers_after_a_stall(2));
}

TEST(the_only_voter_answers_after_a_stall)
{
    assert_true(answers_after_a_stall(1));
}

TEST(a_short_stall_of_all_costs_no_election)
{
    struct cluster *c = given_three(11);
    uint64_t leader = then_somebody_leads(c);
    cluster_run(c, 1000);
    uint32_t term = cluster_facts(c, leader).term;
    for (int round = 0; round < 5; round++) {
        for (int i = 1; i <= 3; i++) sim_process_stall(cluster_process(c, i), 600);
        cluster_run(c, 2000);
    }
    assert_int_equal(cluster_facts(c, leader).term, term);
    assert_int_equal(cluster_leader(c), leader);
    raft_cluster_free(c);
}

/* ---- links ---- */

TEST(a_full_link_holds_descriptors_and_catches_up_when_it_is_writable)
{
    struct cluster *c = given_three(12);
    uint64_t leader = then_somebody_leads(c), a = other_than(leader, 0);
    int from = cluster_node_of(c, leader), to = cluster_node_of(c, a);
    cluster_run(c, 300);
    cluster_block(c, from, to, true);
    assert_true(cluster_write(c, leader, 1000, 1000)); /* the other follower is enough */
    cluster_run(c, 300);
    assert_true(cluster_facts(c, a).last_index < 100);
    cluster_block(c, from, to, false);
    then_all_is_even(c);
    raft_cluster_free(c);
}

/* Only it can acknowledge anything: the leader must go on hearing it while it reads what it lacks. */
TEST(a_disk_that_reads_slowly_for_the_only_follower_deposes_nobody)
{
    struct cluster *c = given(39, (struct cluster_opts){ .voters = 3, .tail_bytes = KIB(1) });
    uint64_t leader = then_somebody_leads(c), behind = other_than(leader, 0);
    cluster_isolate(c, cluster_node_of(c, behind));
    assert_true(cluster_write(c, leader, 60, 300));
    cluster_run(c, 1500); /* memory lets go */
    uint32_t term = cluster_facts(c, leader).term;
    sim_disk_fail_always(cluster_disk(c, cluster_node_of(c, leader)), SIM_OP_READ, "*.log",
                         SIM_FAULT_HANG, 2000);
    cluster_heal_all(c);
    cluster_run(c, 50);
    cluster_crash(c, cluster_node_of(c, other_than(leader, behind)), SIM_KILL);
    then_all_is_even(c);
    assert_int_equal(cluster_leader(c), leader);
    assert_int_equal(cluster_facts(c, leader).term, term);
    raft_cluster_free(c);
}

TEST(wanted_peers_are_the_other_members_of_all_replicas)
{
    struct cluster *c = given_three(13);
    struct process_id out[8];
    then_somebody_leads(c);
    assert_int_equal(host_wanted_peers(cluster_host(c, 2), out, 8), 2);
    assert_int_equal(out[0].node_id + out[1].node_id, 1 + 3);
    assert_int_equal(host_wanted_peers(cluster_host(c, 5), out, 8), 0);
    raft_cluster_free(c);
}

/* ---- a disk that hangs ---- */

static void when_the_hard_states_disk_hangs(struct cluster *c, int node, uint64_t for_ms)
{
    sim_disk_fail_next(cluster_disk(c, node), SIM_OP_SYNC, "*hard-state*", 1, SIM_FAULT_HANG,
                       for_ms);
}

TEST(a_leader_whose_disk_hangs_gives_its_leadership_away)
{
    struct cluster *c = given_three(17);
    uint64_t leader = then_somebody_leads(c);
    cluster_run(c, 3000);
    when_the_hard_states_disk_hangs(c, cluster_node_of(c, leader), 12000);
    assert_true(until_next_leader(c, leader, 9000) < 8000);
    assert_true(cluster_write(c, cluster_leader(c), 20, 10));
    cluster_run(c, 15000);
    then_all_is_even(c);
    raft_cluster_free(c);
}

TEST(a_slow_disk_moves_nothing)
{
    struct cluster *c = given_three(18);
    uint64_t leader = then_somebody_leads(c);
    cluster_run(c, 3000);
    when_the_hard_states_disk_hangs(c, cluster_node_of(c, leader), 3500);
    cluster_run(c, 8000);
    assert_int_equal(cluster_leader(c), leader);
    raft_cluster_free(c);
}

TEST(a_low_disk_moves_nothing_while_no_majority_has_room)
{
    struct cluster *c = given_three(18);
    uint64_t leader = then_somebody_leads(c);
    uint32_t term = cluster_facts(c, leader).term;
    int node = cluster_node_of(c, leader);
    cluster_set_disk_low(c, node % 3 + 1, true);
    cluster_run(c, 500);
    cluster_set_disk_low(c, node, true);
    cluster_run(c, 5000);
    assert_int_equal(cluster_facts(c, leader).term, term);
    cluster_set_disk_low(c, node % 3 + 1, false);
    assert_true(until_next_leader(c, leader, 3000) < 1500);
    raft_cluster_free(c);
}

TEST(leadership_goes_to_a_voter_with_room_rather)
{
    for (int step = 0; step < 2; step++) {
        struct cluster *c = given_three(18);
        uint64_t leader = then_somebody_leads(c);
        int low = (cluster_node_of(c, leader) + step) % 3 + 1;
        cluster_set_disk_low(c, low, true);
        cluster_run(c, 500);
        assert_int_equal(cluster_transfer(c, leader, 0, 2000), STATUS_OK);
        assert_int_not_equal(cluster_node_of(c, cluster_run_until_leader(c, 500)), low);
        raft_cluster_free(c);
    }
}

TEST(room_makes_no_heir_of_who_is_behind)
{
    struct cluster *c = given_three(18);
    uint64_t leader = then_somebody_leads(c), behind = other_than(leader, 0);
    uint64_t low = other_than(leader, behind);
    cluster_set_disk_low(c, cluster_node_of(c, low), true);
    sim_disk_fail_next(cluster_disk(c, cluster_node_of(c, behind)), SIM_OP_WRITE, "*.log", 1,
                       SIM_FAULT_HANG, 4000);
    assert_true(cluster_write(c, leader, 5, 10));
    assert_true(replica_has_heard(cluster_replica(c, leader), behind));
    assert_int_equal(cluster_transfer(c, leader, 0, 300), STATUS_OK);
    cluster_run(c, 5000);
    raft_cluster_free(c);
}

TEST(a_new_leader_counts_on_the_room_of_who_has_not_answered_yet)
{
    struct cluster *c = given_three(18);
    uint64_t low = then_somebody_leads(c), next = other_than(low, 0);
    cluster_isolate(c, cluster_node_of(c, other_than(low, next)));
    cluster_set_disk_low(c, cluster_node_of(c, low), true);
    assert_int_equal(cluster_transfer(c, low, next, 500), STATUS_OK);
    assert_int_equal(cluster_run_until_leader(c, 500), next);
    assert_false(replica_needs_low_disks(cluster_replica(c, next)));
    cluster_run(c, CLUSTER_ELECTION_MS);
    assert_true(replica_needs_low_disks(cluster_replica(c, next)));
    raft_cluster_free(c);
}

/* Of the two that are left either may ask for votes, and each vote takes a sync. */
TEST(a_slow_disk_elects_though_a_vote_takes_longer_than_a_candidate_waits)
{
    for (uint64_t seed = 1; seed <= 4; seed++) {
        struct cluster *c = given_three(seed);
        uint64_t leader = then_somebody_leads(c);
        cluster_run(c, 2000);
        sim_disk_fail_always(cluster_disk(c, cluster_node_of(c, other_than(leader, 0))),
                             SIM_OP_SYNC | SIM_OP_SYNCFS, NULL, SIM_FAULT_HANG, 2000);
        cluster_crash(c, cluster_node_of(c, leader), SIM_KILL);
        assert_true(until_next_leader(c, leader, 30000) < 20000);
        assert_true(cluster_write(c, cluster_leader(c), 1, 10));
        raft_cluster_free(c);
    }
}

TEST(a_disk_that_syncs_votes_and_no_records_is_named)
{
    struct cluster *c = given_three(20);
    uint64_t leader = then_somebody_leads(c);
    int node = cluster_node_of(c, other_than(leader, 0));
    sim_disk_fail_next(cluster_disk(c, node), SIM_OP_SYNC, "*.log", 1, SIM_FAULT_HANG, 20000);
    assert_true(cluster_write(c, leader, 10, 10));
    cluster_run(c, 15000);
    assert_int_equal(sim_process_trace_count(cluster_process(c, node), "log sync is slow"), 1);
    then_all_is_even(c);
    raft_cluster_free(c);
}

TEST(a_leader_whose_read_hangs_lets_another_feed_who_is_behind)
{
    struct cluster *c = given(39, (struct cluster_opts){ .voters = 3, .tail_bytes = KIB(1) });
    uint64_t leader = then_somebody_leads(c), behind = other_than(leader, 0);
    int node = cluster_node_of(c, leader);
    cluster_isolate(c, cluster_node_of(c, behind));
    assert_true(cluster_write(c, leader, 60, 300));
    cluster_run(c, 1500); /* memory lets go */
    sim_disk_fail_next(cluster_disk(c, node), SIM_OP_READ, "*.log", 1, SIM_FAULT_HANG, 60000);
    cluster_heal_all(c);
    assert_in_range(until_next_leader(c, leader, 20000), 10000, 12000);
    then_all_is_even(c);
    assert_int_equal(sim_process_trace_count(cluster_process(c, node), "log read is slow"), 1);
    cluster_run(c, 60000);
    raft_cluster_free(c);
}

TEST(a_disk_that_hangs_for_ever_ends_the_process)
{
    struct cluster *c = given(19, (struct cluster_opts){ .voters = 3, .may_die = true });
    uint64_t leader = then_somebody_leads(c);
    int node = cluster_node_of(c, leader);
    cluster_run(c, 3000);
    when_the_hard_states_disk_hangs(c, node, 1000000);
    cluster_run(c, 29000);
    assert_true(cluster_is_alive(c, node));
    cluster_run(c, 6000);
    assert_false(cluster_is_alive(c, node));
    assert_non_null(strstr(sim_process_fatal(cluster_process(c, node)), "sync"));
    raft_cluster_free(c);
}

/* ---- many raft groups ---- */

enum { MANY = 200, MANY_FIRST = 5000 };

struct many_machine {
    bool serving;
    uint32_t term;
};

struct many {
    struct cluster *c;
    int node;
    struct replica *replicas[MANY];
    struct many_machine machines[MANY];
    struct proposal proposals[MANY];
};

static void many_apply(void *machine, const struct entry *e)
{
}

static void many_role(void *machine, enum replica_role role, uint32_t term, uint64_t leader)
{
    struct many_machine *m = machine;
    m->serving = false;
    m->term = term;
}

static void many_serving(void *machine, uint32_t term)
{
    struct many_machine *m = machine;
    m->serving = true;
}

static void many_applied(void *machine, uint64_t index)
{
}

static void many_stopped(void *machine, enum status why, const char *text)
{
    fail_msg("%s", text);
}

static void many_closed(void *machine)
{
}

static const struct state_machine many_table = { .apply = many_apply,
                                                 .role_changed = many_role,
                                                 .serving = many_serving,
                                                 .applied = many_applied,
                                                 .stopped = many_stopped,
                                                 .closed = many_closed };

static void many_start_here(void *arg)
{
    struct many *m = arg;
    struct member members[3] = { { 1, 101, MEMBER_VOTER },
                                 { 2, 102, MEMBER_VOTER },
                                 { 3, 103, MEMBER_VOTER } };
    for (int i = 0; i < MANY; i++) {
        struct err err;
        struct replica_spec spec = { .id = { .topic_id = { { 9 } },
                                             .partition = i,
                                             .raft_group = (uint64_t)(MANY_FIRST + i),
                                             .replica_id = (uint64_t)(100 + m->node) },
                                     .options = { .segment_bytes = MIB(1) },
                                     .machine = &many_table,
                                     .machine_arg = &m->machines[i],
                                     .is_new = true };
        snprintf(spec.folder, sizeof spec.folder, "data/m%d", i);
        struct env *env = sim_process_env(cluster_process(m->c, m->node));
        assert_int_equal(replica_create_folder(env, spec.folder, &spec.id, members, 3, &err),
                         STATUS_OK);
        assert_int_equal(host_start_replica(cluster_host(m->c, m->node), &spec, &m->replicas[i]),
                         STATUS_OK);
    }
}

static void many_on_written(struct proposal *p, enum status result)
{
    assert_int_equal(result, STATUS_OK);
}

/* One entry into each raft group that is led here. */
static void many_write_here(void *arg)
{
    struct many *m = arg;
    for (int i = 0; i < MANY; i++) {
        if (!m->machines[i].serving) continue;
        struct buf *b = internal_batch_new(NULL, INTERNAL_BARRIER, slice_of("", 0), 1);
        m->proposals[i] = (struct proposal){ .type = ENTRY_BARRIER,
                                             .piece = { b, buf_slice(b) },
                                             .cb = many_on_written };
        assert_int_equal(replica_propose(m->replicas[i], &m->proposals[i]), STATUS_OK);
        buf_unref(b);
    }
}

static size_t many_led(struct many *m)
{
    size_t n = 0;
    for (int i = 0; i < MANY; i++) n += m->machines[i].serving;
    return n;
}

static struct many *given_many(struct cluster *c)
{
    struct many *m = calloc(4, sizeof *m);
    for (int node = 1; node <= 3; node++) {
        m[node] = (struct many){ .c = c, .node = node };
        sim_process_call(cluster_process(c, node), many_start_here, &m[node]);
    }
    for (int i = 0; i < 100 && many_led(&m[1]) + many_led(&m[2]) + many_led(&m[3]) < MANY; i++)
        cluster_run(c, 100);
    assert_int_equal(many_led(&m[1]) + many_led(&m[2]) + many_led(&m[3]), MANY);
    return m;
}

TEST(heartbeats_of_all_groups_between_two_processes_travel_together)
{
    struct cluster *c = given_three(14);
    struct many *m = given_many(c);
    cluster_run(c, 2000);
    uint64_t before = cluster_frames(c, 1, 2);
    cluster_run(c, 10 * CLUSTER_TICK_MS);
    /* a tick's heartbeats of all groups led here, and the answers to those of the other two */
    assert_true(cluster_frames(c, 1, 2) - before <= 5 * 10);
    raft_cluster_free(c);
    free(m);
}

/* Somebody else's dirty data: the one call that syncs all takes that long. */
TEST(a_syncfs_that_takes_long_costs_no_election_and_no_process)
{
    struct cluster *c = given_three(22);
    struct many *m = given_many(c);
    cluster_run(c, 2000);
    uint64_t terms = 0, terms_after = 0;
    for (int i = 0; i < MANY; i++) terms += m[1].machines[i].term;
    for (int node = 1; node <= 3; node++)
        sim_disk_fail_next(cluster_disk(c, node), SIM_OP_SYNCFS, NULL, 1, SIM_FAULT_HANG, 8000);
    uint64_t met = sim_disk_faults_met(cluster_disk(c, 1));
    for (int node = 1; node <= 3; node++)
        sim_process_call(cluster_process(c, node), many_write_here, &m[node]);
    cluster_run(c, 12000);
    assert_int_equal(sim_disk_faults_met(cluster_disk(c, 1)), met + 1);
    for (int i = 0; i < MANY; i++) terms_after += m[1].machines[i].term;
    assert_int_equal(terms_after, terms);
    for (int node = 1; node <= 3; node++) assert_true(cluster_is_alive(c, node));
    raft_cluster_free(c);
    free(m);
}

/* One large entry into each raft group that is led here. */
static void many_write_much_here(void *arg)
{
    struct many *m = arg;
    static const uint8_t bytes[KIB(16)];
    for (int i = 0; i < MANY; i++) {
        if (!m->machines[i].serving) continue;
        struct buf *b =
            internal_batch_new(NULL, INTERNAL_COMMAND, slice_of(bytes, sizeof bytes), 1);
        m->proposals[i] = (struct proposal){ .type = ENTRY_COMMAND,
                                             .piece = { b, buf_slice(b) },
                                             .cb = many_on_written };
        assert_int_equal(replica_propose(m->replicas[i], &m->proposals[i]), STATUS_OK);
        buf_unref(b);
    }
}

/* All lag, and all are read for at one moment: what is read counts, and at the account's end clients are
 * not heard. */
TEST(who_comes_back_to_many_groups_is_fed_some_at_a_time)
{
    struct cluster *c = given(18, (struct cluster_opts){ .voters = 3, .tail_bytes = KIB(64) });
    struct many *m = given_many(c);
    struct account *account = host_shard(cluster_host(c, 1))->account;
    size_t most = 0;
    assert_int_equal(many_led(&m[1]), MANY);
    cluster_isolate(c, 3);
    for (int i = 0; i < 8; i++) {
        sim_process_call(cluster_process(c, 1), many_write_much_here, &m[1]);
        cluster_run(c, 1500);
    }
    assert_int_equal(many_led(&m[1]), MANY);
    cluster_heal_all(c);
    for (int i = 0; i < 5000; i++) {
        cluster_run(c, 1);
        if (account->used_bytes > most) most = account->used_bytes;
    }
    for (int i = 0; i < MANY; i++) {
        struct replica_facts here, there;
        replica_facts(m[1].replicas[i], &here);
        replica_facts(m[3].replicas[i], &there);
        assert_int_equal(there.last_index, here.last_index);
    }
    if (most >= MIB(8)) fail_msg("%zu bytes were read at one time", most);
    raft_cluster_free(c);
    free(m);
}

static void many_newcomers_here(void *arg)
{
    struct many *m = arg;
    for (int i = 0; i < MANY; i++) {
        struct err err;
        struct replica_spec spec = { .id = { .topic_id = { { 9 } },
                                             .partition = i,
                                             .raft_group = (uint64_t)(MANY_FIRST + i),
                                             .replica_id = (uint64_t)(100 + m->node) },
                                     .options = { .segment_bytes = MIB(1) },
                                     .machine = &many_table,
                                     .machine_arg = &m->machines[i],
                                     .is_new = true };
        snprintf(spec.folder, sizeof spec.folder, "data/m%d", i);
        struct env *env = sim_process_env(cluster_process(m->c, m->node));
        assert_int_equal(replica_create_folder(env, spec.folder, &spec.id, NULL, 0, &err),
                         STATUS_OK);
        assert_int_equal(host_start_replica(cluster_host(m->c, m->node), &spec, &m->replicas[i]),
                         STATUS_OK);
    }
}

static void many_on_added(struct replica_change *change, enum status result)
{
    assert_int_equal(result, STATUS_OK);
}

static void many_add_here(void *arg)
{
    struct many *m = arg;
    static struct replica_change changes[MANY];
    for (int i = 0; i < MANY; i++) {
        changes[i] = (struct replica_change){ .kind = CHANGE_ADD_STANDBY,
                                              .member = { 4, 104, MEMBER_STANDBY },
                                              .cb = many_on_added };
        replica_change_start(m->replicas[i], &changes[i]);
    }
}

/* As where a broker takes the place of another. */
TEST(who_is_new_in_many_groups_copies_some_at_a_time)
{
    struct cluster *c = given(19, (struct cluster_opts){ .voters = 3, .tail_bytes = KIB(64) });
    struct many *m = given_many(c), new = { .c = c, .node = 4 };
    struct account *account = host_shard(cluster_host(c, 1))->account;
    size_t most = 0, even = 0;
    for (int i = 0; i < 8; i++) {
        sim_process_call(cluster_process(c, 1), many_write_much_here, &m[1]);
        cluster_run(c, 1500);
    }
    assert_int_equal(many_led(&m[1]), MANY);
    sim_process_call(cluster_process(c, 4), many_newcomers_here, &new);
    sim_process_call(cluster_process(c, 1), many_add_here, &m[1]);
    for (int i = 0; i < 20000 && even < MANY; i++) {
        cluster_run(c, 1);
        if (account->used_bytes > most) most = account->used_bytes;
        for (even = 0; even < MANY; even++) {
            struct replica_facts here, there;
            replica_facts(m[1].replicas[even], &here);
            replica_facts(new.replicas[even], &there);
            if (there.last_index != here.last_index) break;
        }
    }
    assert_int_equal(even, MANY);
    if (most >= MIB(8)) fail_msg("%zu bytes were read at one time", most);
    raft_cluster_free(c);
    free(m);
}

static void many_start_again_here(void *arg)
{
    struct many *m = arg;
    for (int i = 0; i < MANY; i++) {
        struct replica_spec spec = { .id = { .topic_id = { { 9 } },
                                             .partition = i,
                                             .raft_group = (uint64_t)(MANY_FIRST + i),
                                             .replica_id = (uint64_t)(100 + m->node) },
                                     .options = { .segment_bytes = MIB(1) },
                                     .machine = &many_table,
                                     .machine_arg = &m->machines[i] };
        snprintf(spec.folder, sizeof spec.folder, "data/m%d", i);
        assert_int_equal(host_start_replica(cluster_host(m->c, m->node), &spec, &m->replicas[i]),
                         STATUS_OK);
    }
}

/* What was committed since the last checkpoint is applied again: of all at one moment, after a crash. */
TEST(who_applies_many_logs_again_reads_some_at_a_time)
{
    struct cluster *c = given(20, (struct cluster_opts){ .voters = 3, .tail_bytes = KIB(64) });
    struct many *m = given_many(c);
    size_t most = 0, even = 0;
    for (int i = 0; i < 8; i++) {
        sim_process_call(cluster_process(c, 1), many_write_much_here, &m[1]);
        cluster_run(c, 1500);
    }
    assert_int_equal(many_led(&m[1]), MANY);
    cluster_crash(c, 3, SIM_KILL);
    cluster_restart(c, 3);
    sim_process_call(cluster_process(c, 3), many_start_again_here, &m[3]);
    struct account *account = host_shard(cluster_host(c, 3))->account;
    for (int i = 0; i < 10000 && even < MANY; i++) {
        cluster_run(c, 1);
        if (account->used_bytes > most) most = account->used_bytes;
        for (even = 0; even < MANY; even++) {
            struct replica_facts here, there;
            replica_facts(m[1].replicas[even], &here);
            replica_facts(m[3].replicas[even], &there);
            if (there.applied_index != here.applied_index) break;
        }
    }
    assert_int_equal(even, MANY);
    if (most >= MIB(8)) fail_msg("%zu bytes were read at one time", most);
    raft_cluster_free(c);
    free(m);
}

/* Its promise of the new term lasts, and the leader sends the same again and again meanwhile (seed 74747). */
TEST(who_waits_for_its_disk_keeps_no_more_than_it_has_memory_for)
{
    struct cluster *c = given_three(21);
    uint64_t leader = then_somebody_leads(c), heir = leader % 3 + 1, waits = heir % 3 + 1;
    struct account *account = host_shard(cluster_host(c, cluster_node_of(c, waits)))->account;
    account->limit_bytes = MIB(1);
    sim_disk_fail_always(cluster_disk(c, cluster_node_of(c, waits)), SIM_OPS_ALL, NULL,
                         SIM_FAULT_STUCK, ms(c) + 20000);
    assert_int_equal(cluster_transfer(c, leader, heir, 3000), STATUS_OK);
    assert_int_equal(then_somebody_leads(c), heir);
    for (int i = 0; i < 150; i++) {
        assert_true(cluster_write(c, heir, 2, KIB(10)));
        cluster_run(c, 100);
        if (account->used_bytes > MIB(2)) fail_msg("%zu bytes wait", account->used_bytes);
    }
    assert_true(cluster_run_until_even(c, 20000));
    raft_cluster_free(c);
}

struct traffic {
    int to;
    size_t bytes;
};

static bool is_counted(void *arg, int from, int to, struct slice frame)
{
    struct traffic *t = arg;
    if (to == t->to) t->bytes += frame.n;
    return true;
}

/* It takes what it is sent, and never answers. */
TEST(who_waits_for_its_disk_is_not_sent_the_same_at_every_tick)
{
    struct cluster *c = given_three(22);
    uint64_t leader = then_somebody_leads(c), waits = leader % 3 + 1;
    struct traffic t = { .to = cluster_node_of(c, waits) };
    sim_disk_fail_always(cluster_disk(c, t.to), SIM_OPS_ALL, NULL, SIM_FAULT_STUCK, ms(c) + 20000);
    assert_int_equal(cluster_transfer(c, leader, waits % 3 + 1, 3000), STATUS_OK);
    cluster_on_frame(c, is_counted, &t);
    assert_true(cluster_write(c, then_somebody_leads(c), 20, KIB(50)));
    cluster_run(c, 15000);
    if (t.bytes > MIB(12)) fail_msg("%zu bytes of 1 MB", t.bytes);
    assert_true(cluster_run_until_even(c, 20000));
    raft_cluster_free(c);
}

/* The others commit without it, so nothing holds its leaders back. It answers, and only its log waits. */
TEST(a_slow_follower_takes_what_it_has_memory_for_and_is_not_flooded)
{
    struct cluster *c = given_three(23);
    uint64_t leader = then_somebody_leads(c);
    struct traffic t = { .to = cluster_node_of(c, other_than(leader, 0)) };
    struct account *account = host_shard(cluster_host(c, t.to))->account;
    then_all_is_even(c);
    account->limit_bytes = MIB(1);
    sim_disk_fail_next(cluster_disk(c, t.to), SIM_OP_SYNC, "*.log", 1, SIM_FAULT_HANG, 4000);
    cluster_on_frame(c, is_counted, &t);
    for (int i = 0; i < 350; i++) {
        for (int k = 0; k < 3; k++) cluster_propose(c, leader, KIB(40));
        cluster_run(c, 10);
    }
    if (account->used_bytes > MIB(1) || t.bytes > MIB(120))
        fail_msg("%zu bytes wait, %zu were sent", account->used_bytes, t.bytes);
    assert_true(cluster_run_until_even(c, 3000));
    assert_int_equal(cluster_leader(c), leader);
    raft_cluster_free(c);
}

TEST(a_dead_process_hints_all_its_groups_at_once)
{
    struct cluster *c = given(15, (struct cluster_opts){ .voters = 3, .hints = true });
    struct many *m = given_many(c);
    cluster_run(c, 2000);
    size_t led = many_led(&m[1]);
    assert_true(led > 0);
    size_t stay[2] = { many_led(&m[2]), many_led(&m[3]) };
    cluster_crash(c, 1, SIM_KILL);
    uint64_t began = ms(c);
    while (many_led(&m[2]) + many_led(&m[3]) < MANY && ms(c) - began < 5000) cluster_run(c, 5);
    assert_int_equal(many_led(&m[2]) + many_led(&m[3]), MANY);
    assert_true(ms(c) - began < 1500); /* and those led elsewhere were left alone */
    assert_true(many_led(&m[2]) >= stay[0] && many_led(&m[3]) >= stay[1]);
    raft_cluster_free(c);
    free(m);
}

TEST(a_host_that_ends_moves_its_leaderships_away_first)
{
    struct cluster *c = given_three(16);
    struct many *m = given_many(c);
    size_t led = many_led(&m[1]);
    assert_true(led > 0);
    assert_true(cluster_stop(c, 1, 2000));
    assert_int_equal(many_led(&m[1]), 0);
    uint64_t began = ms(c);
    while (many_led(&m[2]) + many_led(&m[3]) < MANY && ms(c) - began < 5000) cluster_run(c, 5);
    assert_true(ms(c) - began < 200); /* no election had to time out */
    raft_cluster_free(c);
    free(m);
}
