/* One raft group over simulated disks and links: leading, losing the lead, coming back. */
#include "common/base/crc32c.h"
#include "common/raft/replica_private.h"
#include "proto/record.h"
#include "tests/lib/c/test.h"
#include "tests/unit/common/raft/cluster_fixture.h"

/* ---- the plain way ---- */

TEST(three_hosts_elect_one_leader_that_serves)
{
    struct cluster *c = given_three(1);
    uint64_t leader = then_somebody_leads(c);
    cluster_run(c, 5000);
    assert_int_equal(cluster_leader(c), leader);
    assert_int_equal(cluster_facts(c, leader).term, 2); /* founded in 1, and one election */
    raft_cluster_free(c);
}

TEST(what_is_proposed_is_committed_and_applied_everywhere)
{
    struct cluster *c = given_three(2);
    uint64_t leader = then_somebody_leads(c);
    assert_true(cluster_write(c, leader, 100, 100));
    then_all_is_even(c);
    raft_cluster_free(c);
}

TEST(a_commit_takes_a_round_trip_and_a_sync_not_a_heartbeat)
{
    struct cluster *c = given_three(3);
    uint64_t leader = then_somebody_leads(c);
    cluster_run(c, 1000);
    uint64_t began = sim_now_ms(cluster_sim(c));
    for (int i = 0; i < 20; i++) {
        assert_true(cluster_write(c, leader, 1, 100));
        cluster_run(c, 37); /* sparse: between the ticks */
    }
    uint64_t spent = sim_now_ms(cluster_sim(c)) - began - 20 * 37;
    assert_true(spent < 20 * 25);
    raft_cluster_free(c);
}

TEST(all_three_lose_power_and_nothing_acknowledged_is_lost)
{
    struct cluster *c = given_three(4);
    uint64_t leader = then_somebody_leads(c);
    assert_true(cluster_write(c, leader, 100, 100));
    for (int i = 0; i < 50; i++) cluster_propose(c, leader, 500); /* and some on their way */
    for (int i = 1; i <= 3; i++) cluster_crash(c, i, SIM_POWER_LOSS);
    for (int i = 1; i <= 3; i++) cluster_restart(c, i);
    leader = then_somebody_leads(c);
    assert_true(cluster_write(c, leader, 10, 100));
    then_all_is_even(c);
    raft_cluster_free(c);
}

TEST(a_leader_with_nothing_uncommitted_still_commits_a_barrier_first)
{
    struct cluster *c = given_three(5);
    uint64_t leader = then_somebody_leads(c);
    then_all_is_even(c);
    uint64_t before = cluster_facts(c, leader).last_index;
    assert_int_equal(cluster_transfer(c, leader, 0, 2000), STATUS_OK);
    leader = then_somebody_leads(c);
    struct replica_facts f = cluster_facts(c, leader);
    assert_true(f.last_index > before);
    assert_true(f.commit_index == f.last_index);
    raft_cluster_free(c);
}

/* ---- the leader goes ---- */

TEST(a_killed_leader_is_followed_by_another_that_has_everything)
{
    struct cluster *c = given_three(6);
    uint64_t leader = then_somebody_leads(c);
    assert_true(cluster_write(c, leader, 50, 100));
    cluster_crash(c, cluster_node_of(c, leader), SIM_KILL);
    uint64_t next = then_somebody_leads(c);
    assert_true(next != leader);
    assert_true(cluster_write(c, next, 50, 100));
    cluster_restart(c, cluster_node_of(c, leader));
    then_all_is_even(c);
    raft_cluster_free(c);
}

TEST(an_isolated_leaders_entries_are_cut_and_its_writers_told_that_nothing_is_known)
{
    struct cluster *c = given_three(7);
    uint64_t leader = then_somebody_leads(c);
    assert_true(cluster_write(c, leader, 20, 100));
    cluster_isolate(c, cluster_node_of(c, leader));
    for (int i = 0; i < 30; i++) assert_int_equal(cluster_propose(c, leader, 100), STATUS_OK);
    uint64_t tail = cluster_facts(c, leader).last_index;
    cluster_run(c, 100);
    uint64_t next = 0;
    for (int i = 0; i < 100 && (next == 0 || next == leader); i++) {
        cluster_run(c, 50);
        next = cluster_leader(c);
    }
    assert_true(next != leader && next != 0);
    cluster_run(c, CLUSTER_ELECTION_MS); /* the old one notices later that it is alone */
    assert_int_equal(cluster_writes(c).lost, 30);
    assert_int_equal(cluster_facts(c, leader).last_index, tail);
    assert_int_equal(cluster_propose(c, leader, 100), STATUS_NOT_LEADER);
    assert_true(cluster_write(c, next, 5, 100));
    cluster_heal_all(c);
    then_all_is_even(c);
    assert_true(cluster_facts(c, leader).last_index < tail);
    raft_cluster_free(c);
}

/* Its disk hangs: entries are cut while their write is under way. */
TEST(a_cut_with_writes_in_flight_acknowledges_only_what_is_on_disk)
{
    struct cluster *c = given_three(8);
    uint64_t leader = then_somebody_leads(c);
    int node = cluster_node_of(c, leader);
    assert_true(cluster_write(c, leader, 20, 100));
    cluster_isolate(c, node);
    sim_disk_fail_often(cluster_disk(c, node), SIM_OP_SYNC | SIM_OP_SYNCFS, "*g1001*", 1000000,
                        SIM_FAULT_HANG, 2500);
    sim_disk_fail_often(cluster_disk(c, node), SIM_OP_SYNCFS, NULL, 1000000, SIM_FAULT_HANG, 2500);
    for (int i = 0; i < 30; i++) cluster_propose(c, leader, 100);
    cluster_run(c, 2000);
    uint64_t next = other_than(leader, 0);
    for (int i = 0; i < 100 && !cluster_facts(c, next).serving; i++) {
        cluster_run(c, 50);
        if (cluster_leader(c) != leader && cluster_leader(c) != 0) next = cluster_leader(c);
    }
    assert_true(cluster_write(c, next, 40, 100));
    cluster_heal_all(c); /* the write of the old tail is still under way here */
    cluster_run(c, 200);
    cluster_crash(c, node, SIM_POWER_LOSS);
    sim_disk_heal(cluster_disk(c, node));
    cluster_restart(c, node);
    then_all_is_even(c);
    raft_cluster_free(c);
}

/* What was durable and is cut is not missed afterwards, whenever the power fails. */
TEST(a_cut_and_a_power_loss_of_all_accuse_nobody)
{
    for (uint64_t after_ms = 0; after_ms < 40; after_ms += 3) {
        struct cluster *c = given_three(30 + after_ms);
        uint64_t leader = then_somebody_leads(c);
        assert_true(cluster_write(c, leader, 10, 100));
        cluster_isolate(c, cluster_node_of(c, leader));
        for (int i = 0; i < 30; i++) cluster_propose(c, leader, 100);
        cluster_run(c, 100); /* durable here, and nowhere else */
        uint64_t next = 0;
        while (next == 0 || next == leader) {
            cluster_run(c, 50);
            next = cluster_leader(c);
        }
        assert_true(cluster_write(c, next, 20, 100));
        cluster_heal_all(c);
        cluster_run(c, after_ms);
        for (int i = 1; i <= 3; i++) cluster_crash(c, i, SIM_POWER_LOSS);
        for (int i = 1; i <= 3; i++) cluster_restart(c, i);
        then_somebody_leads(c);
        then_all_is_even(c);
        for (uint64_t id = 1; id <= 3; id++)
            assert_int_equal(cluster_facts(c, id).state, REPLICA_RUNNING);
        raft_cluster_free(c);
    }
}

TEST(who_was_cut_off_for_a_minute_comes_back_without_an_election)
{
    struct cluster *c = given_three(31);
    uint64_t leader = then_somebody_leads(c), away = other_than(leader, 0);
    uint32_t term = cluster_facts(c, leader).term;
    cluster_isolate(c, cluster_node_of(c, away));
    cluster_run(c, 60000);
    assert_int_equal(cluster_facts(c, away).term, term); /* it asked, and nobody heard */
    assert_true(cluster_write(c, leader, 10, 100));
    cluster_heal_all(c);
    then_all_is_even(c);
    assert_int_equal(cluster_leader(c), leader);
    assert_int_equal(cluster_facts(c, leader).term, term);
    raft_cluster_free(c);
}

TEST(proposals_are_refused_without_a_leaders_own_commit)
{
    struct cluster *c = given_three(9);
    uint64_t leader = then_somebody_leads(c);
    assert_int_equal(cluster_propose(c, other_than(leader, 0), 10), STATUS_NOT_LEADER);
    then_all_is_even(c);
    cluster_cut_both(c, cluster_node_of(c, leader), 1 + cluster_node_of(c, leader) % 3);
    cluster_isolate(c, cluster_node_of(c, leader));
    cluster_run(c, 3000);
    assert_int_equal(cluster_propose(c, leader, 10), STATUS_NOT_LEADER);
    raft_cluster_free(c);
}

TEST(too_much_uncommitted_is_refused_as_busy)
{
    struct cluster *c = given_three(10);
    uint64_t leader = then_somebody_leads(c);
    cluster_isolate(c, cluster_node_of(c, leader));
    enum status s = STATUS_OK;
    size_t n = 0;
    while ((s = cluster_propose(c, leader, 10)) == STATUS_OK) n++;
    assert_int_equal(s, STATUS_BUSY);
    assert_int_equal(n, LIMIT_UNCOMMITTED_ENTRIES);
    cluster_heal_all(c);
    then_somebody_leads(c);
    then_all_is_even(c);
    raft_cluster_free(c);
}

/* ---- promises ---- */

struct votes {
    uint64_t to_candidate;
};

static bool count_votes(void *arg, int from, int to, struct slice frame)
{
    struct votes *v = arg;
    struct arena arena;
    arena_init(&arena, MIB(1));
    struct reader rd = reader_of(frame);
    struct peer_frame f;
    assert_int_equal(peer_frame_decode(&rd, &arena, &f), STATUS_OK);
    for (uint32_t i = 0; i < f.messages.n; i++) {
        const struct peer_rpc *rpc = &f.messages.at[i].rpc;
        if (rpc->kind == PEER_RPC_REQUEST_VOTE_RESULT && !rpc->request_vote_result.pre_vote &&
            rpc->request_vote_result.vote_granted)
            v->to_candidate++;
        if (rpc->kind == PEER_RPC_REQUEST_VOTE && !rpc->request_vote.pre_vote) v->to_candidate++;
    }
    arena_close(&arena);
    return true;
}

TEST(nothing_of_a_step_leaves_before_its_promise_is_durable)
{
    struct cluster *c = given_three(11);
    uint64_t leader = then_somebody_leads(c);
    assert_true(cluster_write(c, leader, 5, 10));
    for (int i = 1; i <= 3; i++)
        sim_disk_fail_often(cluster_disk(c, i), SIM_OP_SYNC, "*hard-state*", 1000000,
                            SIM_FAULT_HANG, 20000);
    struct votes v = { 0 };
    cluster_on_frame(c, count_votes, &v);
    cluster_crash(c, cluster_node_of(c, leader), SIM_KILL);
    cluster_run(c, 10000); /* pre-votes pass; a term that is not durable leaves nobody */
    assert_int_equal(v.to_candidate, 0);
    assert_int_equal(cluster_leader(c), 0);
    size_t holding = 0;
    for (uint64_t id = 1; id <= 3; id++) holding += cluster_facts(c, id).state == REPLICA_HOLDING;
    assert_true(holding >= 1);
    for (int i = 1; i <= 3; i++) sim_disk_heal(cluster_disk(c, i));
    cluster_run(c, 30000);
    then_somebody_leads(c);
    assert_true(v.to_candidate > 0);
    raft_cluster_free(c);
}

static struct crafted craft_vote_request(uint64_t from, uint64_t to, uint32_t term)
{
    struct crafted a = craft(from, to, PEER_RPC_REQUEST_VOTE);
    a.message.rpc.request_vote.term = term;
    a.message.rpc.request_vote.last_log_index = 99;
    a.message.rpc.request_vote.last_log_term = term - 1;
    a.message.rpc.request_vote.disrupt_leader = true;
    return a;
}

TEST(who_has_voted_votes_for_nobody_else_in_that_term_after_a_restart)
{
    struct cluster *c = given_three(30);
    uint64_t leader = then_somebody_leads(c), a = other_than(leader, 0), b = other_than(leader, a);
    then_all_is_even(c);
    uint32_t term = cluster_facts(c, a).term + 1;
    struct votes v = { 0 };
    cluster_on_frame(c, count_votes, &v);
    struct crafted first = craft_vote_request(leader, a, term);
    assert_int_equal(when_injected(c, &first), STATUS_OK);
    cluster_run(c, 50);
    assert_int_equal(v.to_candidate, 1);

    cluster_crash(c, cluster_node_of(c, a), SIM_POWER_LOSS);
    cluster_restart(c, cluster_node_of(c, a));
    assert_true(cluster_run_until_state(c, a, REPLICA_RUNNING, 200));
    assert_int_equal(cluster_facts(c, a).term, term);
    struct crafted second = craft_vote_request(b, a, term);
    assert_int_equal(when_injected(c, &second), STATUS_OK);
    cluster_run(c, 50);
    assert_int_equal(cluster_facts(c, a).term, term);
    assert_int_equal(v.to_candidate, 1);
    raft_cluster_free(c);
}

/* ---- what others say ---- */

TEST(a_batch_at_another_offset_is_two_histories_and_stops_the_replica)
{
    struct cluster *c = given_three(12);
    uint64_t leader = then_somebody_leads(c), follower = other_than(leader, 0);
    assert_true(cluster_write(c, leader, 10, 10));
    then_all_is_even(c);
    struct replica_facts f = cluster_facts(c, follower);
    struct crafted a = craft(leader, follower, PEER_RPC_APPEND_ENTRIES);
    craft_append(&a, f.term, f.last_index, f.term);
    craft_barrier(&a, f.term, f.offset_end + 1);
    assert_int_equal(when_injected(c, &a), STATUS_OK);
    cluster_run(c, 1000);
    assert_int_equal(cluster_facts(c, follower).state, REPLICA_FAULTY);
    assert_int_equal(cluster_stopped(c, follower), STATUS_CONFLICT);
    assert_non_null(strstr(cluster_facts(c, follower).problem, "log diverges"));
    assert_int_equal(cluster_facts(c, follower).fault, REPLICA_FAULT_DIVERGED);
    assert_true(cluster_write(c, leader, 5, 10)); /* the others go on */
    raft_cluster_free(c);
}

TEST(a_second_leader_of_one_term_stops_the_replica_that_hears_it)
{
    struct cluster *c = given_three(13);
    uint64_t leader = then_somebody_leads(c);
    struct replica_facts f = cluster_facts(c, leader);
    struct crafted a = craft(other_than(leader, 0), leader, PEER_RPC_APPEND_ENTRIES);
    craft_append(&a, f.term, 2, 1);
    assert_int_equal(when_injected(c, &a), STATUS_OK);
    cluster_run(c, 500);
    assert_int_equal(cluster_facts(c, leader).state, REPLICA_FAULTY);
    assert_int_equal(cluster_stopped(c, leader), STATUS_CONFLICT);
    uint64_t next = then_somebody_leads(c);
    assert_true(next != leader);
    raft_cluster_free(c);
}

TEST(a_frame_is_dropped_unless_its_sender_belongs_to_that_process)
{
    struct cluster *c = given_three(14);
    uint64_t leader = then_somebody_leads(c);
    uint64_t a = other_than(leader, 0), b = other_than(leader, a);
    struct replica_facts before = cluster_facts(c, a);
    struct crafted f = craft(b, a, PEER_RPC_REQUEST_VOTE);
    f.message.rpc.request_vote.term = before.term + 5;
    f.message.rpc.request_vote.last_log_index = 99;
    f.message.rpc.request_vote.last_log_term = before.term;
    f.message.rpc.request_vote.disrupt_leader = true;
    struct buf *bytes = craft_bytes(&f);
    uint64_t dropped = cluster_hits(c, GUARD_SENDER_FOREIGN);
    /* it says "from b" and comes from the leader's process */
    assert_int_equal(cluster_inject(c, cluster_node_of(c, leader), cluster_node_of(c, a),
                                    buf_slice(bytes)),
                     STATUS_OK);
    buf_unref(bytes);
    cluster_run(c, 100);
    assert_int_equal(cluster_hits(c, GUARD_SENDER_FOREIGN), dropped + 1);
    assert_int_equal(cluster_facts(c, a).term, before.term);
    raft_cluster_free(c);
}

TEST(a_frame_of_an_older_connection_or_boot_is_dropped)
{
    struct cluster *c = given_three(15);
    uint64_t leader = then_somebody_leads(c), a = other_than(leader, 0);
    struct replica_facts before = cluster_facts(c, a);
    struct crafted f = craft(leader, a, PEER_RPC_REQUEST_VOTE);
    f.message.rpc.request_vote.term = before.term + 5;
    f.message.rpc.request_vote.last_log_index = 99;
    f.message.rpc.request_vote.last_log_term = before.term;
    f.message.rpc.request_vote.disrupt_leader = true;
    f.generation = 0;
    assert_int_equal(when_injected(c, &f), STATUS_OK);
    f.boot = 0;
    f.generation = 5000;
    assert_int_equal(when_injected(c, &f), STATUS_OK);
    cluster_run(c, 100);
    assert_int_equal(cluster_facts(c, a).term, before.term);
    f.boot = 1;
    assert_int_equal(when_injected(c, &f), STATUS_OK); /* the same, by the living connection */
    cluster_run(c, 100);
    assert_true(cluster_facts(c, a).term > before.term);
    raft_cluster_free(c);
}

TEST(damaged_frames_are_refused_and_change_nothing)
{
    struct cluster *c = given_three(16);
    uint64_t leader = then_somebody_leads(c), a = other_than(leader, 0);
    then_all_is_even(c);
    struct replica_facts f = cluster_facts(c, a);
    struct crafted crafted = craft(leader, a, PEER_RPC_APPEND_ENTRIES);
    craft_append(&crafted, f.term, f.last_index, f.term);
    craft_barrier(&crafted, f.term, f.offset_end);
    struct buf *bytes = craft_bytes(&crafted);
    int from = cluster_node_of(c, leader), to = cluster_node_of(c, a);
    size_t batch_at = bytes->size_bytes - crafted.entries[0].length_bytes;
    for (size_t i = 0; i < bytes->size_bytes; i++) {
        bytes->bytes[i] ^= 0x10;
        enum status s = cluster_inject(c, from, to, buf_slice(bytes));
        assert_true((s != STATUS_OK) == (i < batch_at)); /* a batch costs its message alone */
        bytes->bytes[i] ^= 0x10;
        assert_true(cluster_inject(c, from, to, slice_of(bytes->bytes, i)) != STATUS_OK);
    }
    buf_unref(bytes);
    cluster_run(c, 50);
    assert_int_equal(cluster_facts(c, a).last_index, f.last_index);
    then_all_is_even(c);
    raft_cluster_free(c);
}

/* What a leader sends of one entry comes damaged, each time, as from memory that rotted. */
struct rot {
    int leader;
    size_t met;
};

enum { ROTTEN_BYTES = 4321 };

static bool rots(void *arg, int from, int to, struct slice frame)
{
    static const uint8_t length[] = { 0xd2, 0x43 }; /* of a value that has so many bytes and 8 */
    struct rot *rot = arg;
    uint8_t *at = memmem(frame.at, frame.n, length, sizeof length);
    if (from != rot->leader || at == NULL) return true;
    rot->met++;
    at[100] ^= 1;
    return true;
}

TEST(an_entry_that_rots_in_its_leaders_memory_costs_no_link)
{
    struct cluster *c = given_three(43);
    uint64_t leader = then_somebody_leads(c);
    assert_true(cluster_write(c, leader, 10, 100));
    then_all_is_even(c);
    struct rot rot = { .leader = cluster_node_of(c, leader) };
    cluster_on_frame(c, rots, &rot);
    assert_int_equal(cluster_propose(c, leader, ROTTEN_BYTES), STATUS_OK);
    cluster_run(c, 10000);
    assert_true(rot.met > 0);
    uint64_t next = then_somebody_leads(c);
    assert_true(next != leader); /* to the others it was silent */
    assert_true(cluster_write(c, next, 10, 100));
    then_all_is_even(c);
    raft_cluster_free(c);
}

/* Whole by its checksum, and more offsets than an index record can say. */
static struct buf *batch_of_too_many(uint32_t term, uint64_t offset)
{
    enum { CRC_AT = 17, ATTRIBUTES_AT = 21, LAST_DELTA_AT = 23 };
    struct record record = { .value = slice_of_text("x") };
    struct buf *b = record_batch_new(NULL, &record, 1, RECORD_BATCH_PLAIN);
    record_batch_stamp(b, buf_slice(b), (int64_t)offset, term);
    memset(b->bytes + LAST_DELTA_AT, 0x7f, 4);
    uint32_t crc = crc32c(0, b->bytes + ATTRIBUTES_AT, b->size_bytes - ATTRIBUTES_AT);
    for (int i = 0; i < 4; i++) b->bytes[CRC_AT + i] = (uint8_t)(crc >> (24 - 8 * i));
    return b;
}

TEST(a_batch_that_no_log_can_hold_is_refused_at_the_door)
{
    struct cluster *c = given_three(33);
    uint64_t leader = then_somebody_leads(c), a = other_than(leader, 0);
    then_all_is_even(c);
    struct replica_facts f = cluster_facts(c, a);
    struct crafted crafted = craft(leader, a, PEER_RPC_APPEND_ENTRIES);
    craft_append(&crafted, f.term, f.last_index, f.term);
    struct buf *b = batch_of_too_many(f.term, f.offset_end);
    crafted.batches[0] = b;
    crafted.entries[0] = (struct peer_rpc_entry){ .term = f.term,
                                                  .type = ENTRY_BATCH,
                                                  .length_bytes = (uint32_t)b->size_bytes };
    crafted.n = 1;
    assert_int_equal(when_injected(c, &crafted), STATUS_OK); /* the others in that frame count */
    cluster_run(c, 100);
    assert_int_equal(cluster_facts(c, a).last_index, f.last_index);
    raft_cluster_free(c);
}

/* ---- what disks lost ---- */

static void node_comes_back(struct cluster *c, int node, uint64_t replica, const char *says)
{
    cluster_restart(c, node);
    cluster_run(c, 2000);
    assert_int_equal(cluster_facts(c, replica).state, REPLICA_FAULTY);
    assert_true(cluster_stopped(c, replica) != STATUS_OK);
    if (says != NULL && strstr(cluster_facts(c, replica).problem, says) == NULL)
        fail_msg("%s", cluster_facts(c, replica).problem);
    assert_int_equal(cluster_facts(c, replica).role, REPLICA_FOLLOWER);
}

TEST(a_replica_without_its_folder_does_not_start_under_its_id)
{
    struct cluster *c = given_three(17);
    uint64_t leader = then_somebody_leads(c), a = other_than(leader, 0);
    int node = cluster_node_of(c, a);
    char folder[64];
    snprintf(folder, sizeof folder, "data/g1001-r%llu", (unsigned long long)a);
    cluster_crash(c, node, SIM_KILL);
    sim_disk_remove(cluster_disk(c, node), folder);
    node_comes_back(c, node, a, NULL);
    assert_true(cluster_write(c, then_somebody_leads(c), 5, 10));
    raft_cluster_free(c);
}

TEST(a_replica_whose_vote_is_lost_does_not_start_under_its_id)
{
    struct cluster *c = given_three(18);
    uint64_t leader = then_somebody_leads(c), a = other_than(leader, 0);
    int node = cluster_node_of(c, a);
    assert_true(cluster_write(c, leader, 5, 10));
    cluster_run(c, 500);
    cluster_crash(c, node, SIM_KILL);
    sim_disk_remove(cluster_disk(c, node), "data/hard-state");
    node_comes_back(c, node, a, NULL);
    raft_cluster_free(c);
}

TEST(a_folder_restored_from_an_old_copy_does_not_start_under_its_id)
{
    struct cluster *c = given_three(19);
    uint64_t leader = then_somebody_leads(c), a = other_than(leader, 0);
    int node = cluster_node_of(c, a);
    char folder[64];
    snprintf(folder, sizeof folder, "data/g1001-r%llu", (unsigned long long)a);
    assert_true(cluster_write(c, leader, 20, 10));
    then_all_is_even(c);
    cluster_run(c, 3000);
    sim_disk_copy(cluster_disk(c, 6), "backup", cluster_disk(c, node), folder);
    assert_true(cluster_write(c, leader, 20, 10));
    cluster_run(c, 3000);
    /* an election makes the durable end known to the hard state */
    assert_int_equal(cluster_transfer(c, leader, 0, 2000), STATUS_OK);
    cluster_run(c, 2000);
    cluster_crash(c, node, SIM_KILL);
    sim_disk_remove(cluster_disk(c, node), folder);
    sim_disk_copy(cluster_disk(c, node), folder, cluster_disk(c, 6), "backup");
    node_comes_back(c, node, a, NULL);
    raft_cluster_free(c);
}

/* ---- two of three, and one of them knows a later term ---- */

/* It has voted for somebody who fell before he led. The other one alone may lead, for its log is longer. */
TEST(who_may_lead_hears_of_a_later_term)
{
    struct cluster *c = given_three(38);
    uint64_t longer = then_somebody_leads(c), later = other_than(longer, 0),
             gone = other_than(longer, later);
    assert_true(cluster_write(c, longer, 10, 10));
    then_all_is_even(c);
    uint32_t term = cluster_facts(c, longer).term;
    for (int i = 1; i <= 3; i++) cluster_isolate(c, i);
    for (int i = 0; i < 5; i++) assert_int_equal(cluster_propose(c, longer, 10), STATUS_OK);
    cluster_run(c, 3000);
    struct crafted f = craft(gone, later, PEER_RPC_REQUEST_VOTE);
    f.message.rpc.request_vote.term = term + 5;
    f.message.rpc.request_vote.last_log_index = 99;
    f.message.rpc.request_vote.last_log_term = term;
    assert_int_equal(when_injected(c, &f), STATUS_OK);
    cluster_run(c, 100);
    assert_int_equal(cluster_facts(c, later).term, term + 5);
    cluster_crash(c, cluster_node_of(c, gone), SIM_KILL);
    cluster_heal(c, cluster_node_of(c, longer), cluster_node_of(c, later));
    assert_int_equal(then_somebody_leads(c), longer);
    then_all_is_even(c);
    raft_cluster_free(c);
}

/* ---- a full disk ---- */

TEST(a_follower_with_a_full_disk_comes_back_when_there_is_room)
{
    struct cluster *c = given_three(20);
    uint64_t leader = then_somebody_leads(c), a = other_than(leader, 0);
    int node = cluster_node_of(c, a);
    assert_true(cluster_write(c, leader, 20, 100));
    then_all_is_even(c);
    sim_disk_set_others(cluster_disk(c, node), sim_disk_options(cluster_disk(c, node))->size_bytes -
                                                   sim_disk_used(cluster_disk(c, node)));
    assert_true(cluster_write(c, leader, 200, 3000));
    assert_true(cluster_run_until_state(c, a, REPLICA_FULL, 5000));
    assert_int_equal(cluster_stopped(c, a), STATUS_DISK_FULL);
    assert_true(cluster_write(c, leader, 20, 100));
    sim_disk_set_others(cluster_disk(c, node), 0);
    assert_true(cluster_run_until_state(c, a, REPLICA_RUNNING, 5000));
    then_all_is_even(c);
    raft_cluster_free(c);
}

TEST(a_replica_that_waits_for_room_is_stopped_without_it)
{
    struct cluster *c = given_three(20);
    uint64_t leader = then_somebody_leads(c), a = other_than(leader, 0);
    int node = cluster_node_of(c, a);
    struct sim_disk *disk = cluster_disk(c, node);
    then_all_is_even(c);
    sim_disk_set_others(disk, sim_disk_options(disk)->size_bytes - sim_disk_used(disk));
    assert_true(cluster_write(c, leader, 200, 3000));
    assert_true(cluster_run_until_state(c, a, REPLICA_FULL, 5000));
    assert_true(cluster_stop(c, node, 0));
    sim_disk_set_others(disk, 0);
    cluster_restart(c, node);
    then_all_is_even(c);
    raft_cluster_free(c);
}

TEST(a_leader_with_a_full_disk_yields_and_comes_back)
{
    struct cluster *c = given_three(21);
    uint64_t leader = then_somebody_leads(c);
    int node = cluster_node_of(c, leader);
    assert_true(cluster_write(c, leader, 20, 100));
    sim_disk_set_others(cluster_disk(c, node), sim_disk_options(cluster_disk(c, node))->size_bytes -
                                                   sim_disk_used(cluster_disk(c, node)));
    for (int i = 0; i < 100; i++) cluster_propose(c, leader, 5000);
    assert_true(cluster_run_until_state(c, leader, REPLICA_FULL, 5000));
    assert_int_equal(cluster_propose(c, leader, 10), STATUS_DISK_FULL);
    uint64_t next = then_somebody_leads(c);
    assert_true(next != leader);
    assert_true(cluster_write(c, next, 50, 100));
    sim_disk_set_others(cluster_disk(c, node), 0);
    assert_true(cluster_run_until_state(c, leader, REPLICA_RUNNING, 5000));
    then_all_is_even(c);
    raft_cluster_free(c);
}

/* As where callers have taken every descriptor. */
TEST(a_replica_that_finds_no_descriptor_is_opened_when_there_is_one)
{
    struct cluster *c = given_three(32);
    uint64_t leader = then_somebody_leads(c), a = other_than(leader, 0);
    int node = cluster_node_of(c, a);
    assert_true(cluster_write(c, leader, 20, 100));
    cluster_crash(c, node, SIM_KILL);
    sim_disk_fail_always(cluster_disk(c, node), SIM_OP_OPEN, "*g1001*", SIM_FAULT_DENIED, 0);
    cluster_restart(c, node);
    cluster_run(c, 3000);
    assert_int_equal(cluster_facts(c, a).state, REPLICA_FULL);
    assert_non_null(cluster_facts(c, a).problem);
    sim_disk_heal(cluster_disk(c, node));
    then_all_is_even(c);
    assert_null(cluster_facts(c, a).problem);
    raft_cluster_free(c);
}

/* Whichever file it was: to look at the log, or to read what is to be applied. */
TEST(one_open_that_finds_no_descriptor_makes_no_replica_faulty)
{
    struct cluster *c = given(36, (struct cluster_opts){ .voters = 3, .tail_bytes = KIB(1) });
    uint64_t leader = then_somebody_leads(c), a = other_than(leader, 0);
    int node = cluster_node_of(c, a);
    assert_true(cluster_write(c, leader, 60, 300));
    then_all_is_even(c);
    for (uint32_t nth = 1; nth < 12; nth++) {
        cluster_crash(c, node, SIM_KILL);
        sim_disk_fail_next(cluster_disk(c, node), SIM_OP_OPEN, "*g1001*", nth, SIM_FAULT_DENIED, 0);
        cluster_restart(c, node);
        then_all_is_even(c);
        assert_int_equal(cluster_facts(c, a).state, REPLICA_RUNNING);
        sim_disk_heal(cluster_disk(c, node));
    }
    raft_cluster_free(c);
}

/* A worn block that is mapped elsewhere takes the next write. One that stays bad costs this replica alone. */
TEST(a_disk_that_refuses_a_start_once_costs_no_replica)
{
    struct cluster *c = given_three(38);
    uint64_t leader = then_somebody_leads(c), a = other_than(leader, 0);
    int node = cluster_node_of(c, a);
    assert_true(cluster_write(c, leader, 20, 100));
    cluster_crash(c, node, SIM_KILL);
    sim_disk_fail_next(cluster_disk(c, node), SIM_OP_WRITE, "*g1001*.log", 1, SIM_FAULT_IO, 0);
    cluster_restart(c, node);
    then_all_is_even(c);
    assert_int_equal(cluster_facts(c, a).state, REPLICA_RUNNING);
    assert_null(cluster_facts(c, a).problem);
    assert_true(cluster_write(c, cluster_leader(c), 20, 100));
    cluster_crash(c, node, SIM_KILL);
    sim_disk_fail_always(cluster_disk(c, node), SIM_OP_WRITE, "*g1001*.log", SIM_FAULT_IO, 0);
    cluster_restart(c, node);
    assert_true(cluster_run_until_state(c, a, REPLICA_FAULTY, 10000));
    assert_non_null(strstr(cluster_facts(c, a).problem, "cannot be written"));
    raft_cluster_free(c);
}

TEST(a_leader_without_descriptors_to_read_with_leads_on)
{
    struct cluster *c = given(37, (struct cluster_opts){ .voters = 3, .tail_bytes = KIB(1) });
    uint64_t leader = then_somebody_leads(c), slow = other_than(leader, 0);
    cluster_isolate(c, cluster_node_of(c, slow));
    assert_true(cluster_write(c, leader, 60, 300));
    cluster_run(c, 1500); /* memory lets go */
    sim_disk_fail_always(cluster_disk(c, cluster_node_of(c, leader)), SIM_OP_OPEN, "*g1001*",
                         SIM_FAULT_DENIED, 0);
    cluster_heal_all(c);
    cluster_run(c, 2000);
    assert_int_equal(cluster_leader(c), leader);
    sim_disk_heal(cluster_disk(c, cluster_node_of(c, leader)));
    then_all_is_even(c);
    raft_cluster_free(c);
}

/* A machine that keeps its state elsewhere needs room to take it in. */
TEST(a_state_that_finds_no_room_is_taken_in_when_there_is_some)
{
    struct cluster *c = given(35, (struct cluster_opts){ .voters = 3, .has_state_files = true });
    uint64_t leader = then_somebody_leads(c), a = other_than(leader, 0);
    int node = cluster_node_of(c, a);
    assert_true(cluster_write(c, leader, 20, 100));
    then_all_is_even(c);
    cluster_checkpoint(c, a, 0);
    cluster_run(c, 1000);
    cluster_crash(c, node, SIM_KILL);
    /* the log looks at the file first */
    sim_disk_fail_next(cluster_disk(c, node), SIM_OP_OPEN, "*/state-*", 2, SIM_FAULT_FULL, 0);
    cluster_restart(c, node);
    assert_true(cluster_run_until_state(c, a, REPLICA_FULL, 3000));
    then_all_is_even(c);
    raft_cluster_free(c);
}

static struct rlog_facts log_of(struct cluster *c, uint64_t id)
{
    struct rlog_facts f;
    rlog_facts(replica_log(cluster_replica(c, id)), &f);
    return f;
}

TEST(a_checkpoint_without_room_is_tried_later_not_at_once)
{
    struct cluster *c =
        given(27, (struct cluster_opts){
                      .voters = 3, .segment_bytes = KIB(16), .has_state_files = true });
    uint64_t leader = then_somebody_leads(c), a = other_than(leader, 0);
    struct sim_disk *disk = cluster_disk(c, cluster_node_of(c, a));
    sim_disk_fail_always(disk, SIM_OP_WRITE, "*/state-*", SIM_FAULT_FULL, 0);
    assert_true(cluster_write(c, leader, 200, 200));
    cluster_run(c, 5000);
    assert_in_range(sim_disk_faults_met(disk), 2, 10);
    uint64_t x = log_of(c, a).checkpoint.index;
    sim_disk_heal(disk);
    cluster_run(c, 2000); /* and it was not forgotten */
    assert_true(log_of(c, a).checkpoint.index > x + 150);
    raft_cluster_free(c);
}

static void count_state_file(void *arg, const char *path, size_t n)
{
    *(size_t *)arg += strstr(path, "/state-") != NULL;
}

/* They would take the room that it waits for. */
TEST(checkpoints_without_room_leave_no_files_behind)
{
    static const char *const without_room[] = { "*/state-*", "*/partition.meta.tmp" };
    for (size_t i = 0; i < 2; i++) {
        struct cluster *c =
            given(41, (struct cluster_opts){
                          .voters = 1, .segment_bytes = KIB(16), .has_state_files = true });
        uint64_t leader = then_somebody_leads(c);
        struct sim_disk *disk = cluster_disk(c, cluster_node_of(c, leader));
        assert_true(cluster_write(c, leader, 200, 200));
        cluster_run(c, 2000);
        sim_disk_fail_always(disk, SIM_OP_WRITE, without_room[i], SIM_FAULT_FULL, 0);
        for (int round = 0; round < 5; round++) {
            assert_true(cluster_write(c, leader, 100, 200));
            cluster_run(c, 2000);
        }
        size_t files = 0;
        sim_disk_walk(disk, count_state_file, &files);
        assert_int_equal(files, 1); /* of the checkpoint that holds */
        sim_disk_heal(disk);
        uint64_t x = log_of(c, leader).checkpoint.index;
        cluster_run(c, 2000);
        assert_true(log_of(c, leader).checkpoint.index > x);
        raft_cluster_free(c);
    }
}

/* Their bytes alone would not make one due for long, and a start takes memory and time for each. */
TEST(many_small_entries_make_a_checkpoint_due)
{
    struct cluster *c = given(39, (struct cluster_opts){ .voters = 1 });
    uint64_t leader = then_somebody_leads(c);
    uint64_t x = log_of(c, leader).checkpoint.index;
    assert_true(cluster_write(c, leader, 140000, 1));
    cluster_run(c, 1000);
    assert_true(log_of(c, leader).checkpoint.index > x + 100000);
    raft_cluster_free(c);
}

/* All that a process hosts is read again after a kill, before anybody is served. */
TEST(what_a_start_applies_again_is_little_however_large_segments_are)
{
    struct cluster *c = given(44, (struct cluster_opts){ .voters = 1, .segment_bytes = MIB(1024) });
    uint64_t leader = then_somebody_leads(c);
    uint64_t x = log_of(c, leader).checkpoint.index;
    assert_true(cluster_write(c, leader, 100, MIB(1)));
    cluster_run(c, 1000);
    assert_true(log_of(c, leader).checkpoint.index > x + 50);
    raft_cluster_free(c);
}

/* Its followers commit what it has not synced: what it had applied never was on its own disk. */
TEST(a_leader_with_the_slowest_disk_checkpoints_under_steady_load)
{
    struct cluster *c = given(45, (struct cluster_opts){ .voters = 3 });
    uint64_t leader = then_somebody_leads(c), x = log_of(c, leader).checkpoint.index;
    struct sim_disk_opts *slow = sim_disk_options(cluster_disk(c, (int)leader));
    slow->sync_us = slow->syncfs_us = (struct sim_range){ 100000, 100000 };
    for (int i = 0; i < 1000; i++) {
        if (i == 50) cluster_checkpoint(c, leader, 0);
        cluster_propose(c, leader, 10);
        cluster_run(c, 10);
    }
    assert_int_equal(cluster_leader(c), leader);
    assert_true(log_of(c, leader).checkpoint.index > x);
    raft_cluster_free(c);
}

TEST(writers_do_not_wait_for_a_checkpoint_behind_a_sync_that_hangs)
{
    struct cluster *c = given_three(46);
    uint64_t leader = then_somebody_leads(c);
    sim_disk_fail_next(cluster_disk(c, (int)leader), SIM_OP_SYNC, "*.log", 1, SIM_FAULT_HANG,
                       20000);
    assert_true(cluster_write(c, leader, 1, 10));
    cluster_checkpoint(c, leader, 0);
    cluster_run(c, 10000);
    assert_int_not_equal(cluster_leader(c), leader);
    assert_int_equal(cluster_propose(c, cluster_leader(c), 10), STATUS_OK);
    cluster_run(c, 200);
    assert_int_equal(cluster_writes(c).acknowledged, 2);
    raft_cluster_free(c);
}

/* None of them has enough for a checkpoint of its own accord. */
TEST(what_a_start_applies_again_is_little_however_many_replicas_there_are)
{
    struct cluster *c = given(45, (struct cluster_opts){ .voters = 1, .has_state_files = true });
    uint64_t leader = then_somebody_leads(c);
    for (uint64_t id = 11; id <= 14; id++)
        assert_int_equal(cluster_change(c, leader, CHANGE_ADD_STANDBY, 1, id, 10000), STATUS_OK);
    struct host *h = cluster_host(c, 1);
    h->unsaved_max.entries = 2000;
    for (int i = 0; i < 20; i++) {
        assert_true(cluster_write(c, leader, 500, 10));
        cluster_run(c, 1000);
        assert_in_range(h->unsaved.entries, 0, 2000);
    }
    then_all_is_even(c);
    raft_cluster_free(c);
}

/* As when the retention of a large topic is shortened because its disk is full: nobody writes then. */
TEST(whatever_lies_below_the_log_start_goes_at_once)
{
    struct cluster *c = given(40, (struct cluster_opts){ .voters = 1, .segment_bytes = 1000 });
    uint64_t leader = then_somebody_leads(c);
    assert_true(cluster_write(c, leader, 900, 1000));
    cluster_run(c, 2000);
    cluster_checkpoint(c, leader, cluster_facts(c, leader).offset_end);
    assert_true(cluster_write(c, leader, 1, 10)); /* as the start's own entry */
    cluster_run(c, 10000);
    struct rlog_facts log = log_of(c, leader);
    assert_true(log.base_index + LIMIT_INFLIGHT_ENTRIES + 5 > log.last_index);
    raft_cluster_free(c);
}

/* A lost closing entry must not close the partition. */
TEST(a_closing_entry_that_a_full_disk_lost_closes_nothing)
{
    struct cluster *c = given_three(28);
    uint64_t leader = then_somebody_leads(c);
    int node = cluster_node_of(c, leader);
    assert_true(cluster_write(c, leader, 5, 10));
    then_all_is_even(c);
    cluster_isolate(c, node);
    sim_disk_fail_always(cluster_disk(c, node), SIM_OP_WRITE, "*.log", SIM_FAULT_FULL, 0);
    assert_int_equal(cluster_propose_type(c, leader, ENTRY_CLOSING), STATUS_OK);
    assert_true(cluster_run_until_state(c, leader, REPLICA_FULL, 1000));
    sim_disk_heal(cluster_disk(c, node));
    assert_true(cluster_run_until_state(c, leader, REPLICA_RUNNING, 5000));
    cluster_heal_all(c);
    uint64_t next = then_somebody_leads(c);
    assert_true(cluster_write(c, next, 5, 10));
    then_all_is_even(c);
    if (next != leader) assert_int_equal(cluster_transfer(c, next, leader, 3000), STATUS_OK);
    assert_int_equal(then_somebody_leads(c), leader);
    assert_false(cluster_facts(c, leader).closing_in_log);
    assert_true(cluster_write(c, leader, 5, 10));
    raft_cluster_free(c);
}

/* ---- closing ---- */

TEST(after_a_closing_entry_only_barriers_follow_until_a_cut_lifts_it)
{
    struct cluster *c = given_three(22);
    uint64_t leader = then_somebody_leads(c);
    assert_true(cluster_write(c, leader, 5, 10));
    cluster_isolate(c, cluster_node_of(c, leader));
    assert_int_equal(cluster_propose_type(c, leader, ENTRY_CLOSING), STATUS_OK);
    assert_int_equal(cluster_propose(c, leader, 10), STATUS_DELETED);
    assert_int_equal(cluster_propose_type(c, leader, ENTRY_BARRIER), STATUS_OK);
    assert_true(cluster_facts(c, leader).closing_in_log);
    uint64_t next = 0;
    while (next == 0 || next == leader) {
        cluster_run(c, 50);
        next = cluster_leader(c);
    }
    assert_true(cluster_write(c, next, 5, 10)); /* its leader died with it uncommitted */
    cluster_heal_all(c);
    then_all_is_even(c);
    assert_false(cluster_facts(c, leader).closing_in_log);
    assert_int_equal(cluster_propose_type(c, next, ENTRY_CLOSING), STATUS_OK);
    then_all_is_even(c);
    for (uint64_t id = 1; id <= 3; id++) assert_true(cluster_facts(c, id).closing_in_log);
    for (int i = 1; i <= 3; i++) cluster_checkpoint(c, (uint64_t)i, 1000);
    cluster_run(c, 1000);
    for (int i = 1; i <= 3; i++) cluster_crash(c, i, SIM_POWER_LOSS);
    for (int i = 1; i <= 3; i++) cluster_restart(c, i);
    leader = then_somebody_leads(c);
    assert_int_equal(cluster_propose(c, leader, 10), STATUS_DELETED);
    raft_cluster_free(c);
}

/* ---- checkpoints and cold logs ---- */

TEST(a_restart_goes_on_from_its_checkpoint_with_the_windows_entries_below)
{
    struct cluster *c =
        given(23, (struct cluster_opts){
                      .voters = 3, .segment_bytes = KIB(16), .has_state_files = true });
    uint64_t leader = then_somebody_leads(c);
    assert_true(cluster_write(c, leader, 1000, 200));
    then_all_is_even(c);
    for (uint64_t id = 1; id <= 3; id++) cluster_checkpoint(c, id, 900);
    cluster_run(c, 2000);
    for (uint64_t id = 1; id <= 3; id++) {
        struct rlog_facts f;
        rlog_facts(replica_log(cluster_replica(c, id)), &f);
        assert_true(f.checkpoint.index >= 1000);
        assert_true(f.base_index > 2); /* segments went */
        assert_true(f.base_index + LIMIT_INFLIGHT_ENTRIES + 1 < f.checkpoint.index);
    }
    for (int round = 0; round < 3; round++) {
        for (int i = 1; i <= 3; i++) cluster_crash(c, i, SIM_POWER_LOSS);
        for (int i = 1; i <= 3; i++) cluster_restart(c, i);
        leader = then_somebody_leads(c);
        assert_true(cluster_write(c, leader, 50, 200));
        then_all_is_even(c);
    }
    raft_cluster_free(c);
}

/* Nothing was applied since the last checkpoint: its state file is the one that meta names. */
TEST(a_crash_in_a_second_checkpoint_at_the_same_index_damages_nothing)
{
    struct cluster *c = given(29, (struct cluster_opts){ .voters = 3, .has_state_files = true });
    uint64_t leader = then_somebody_leads(c), a = other_than(leader, 0);
    int node = cluster_node_of(c, a);
    for (uint64_t n = 1; n <= 8; n++) {
        assert_true(cluster_write(c, then_somebody_leads(c), 10, 10));
        then_all_is_even(c);
        cluster_checkpoint(c, a, 0);
        cluster_run(c, 300);
        assert_int_equal(log_of(c, a).checkpoint.index, cluster_facts(c, a).applied_index);
        sim_disk_crash_at(cluster_disk(c, node), n, SIM_POWER_LOSS);
        cluster_checkpoint(c, a, 0);
        cluster_run(c, 100);
        sim_disk_crash_at(cluster_disk(c, node), 0, SIM_POWER_LOSS);
        if (cluster_is_alive(c, node)) cluster_crash(c, node, SIM_POWER_LOSS);
        cluster_restart(c, node);
        then_all_is_even(c);
    }
    raft_cluster_free(c);
}

TEST(a_slow_follower_is_fed_from_disk)
{
    struct cluster *c = given(24, (struct cluster_opts){ .voters = 3, .tail_bytes = KIB(8) });
    uint64_t leader = then_somebody_leads(c), a = other_than(leader, 0);
    cluster_crash(c, cluster_node_of(c, a), SIM_KILL);
    assert_true(cluster_write(c, leader, 2000, 500));
    cluster_restart(c, cluster_node_of(c, a));
    then_all_is_even(c);
    raft_cluster_free(c);
}

static size_t bytes_held(struct cluster *c, uint64_t replica_id)
{
    return host_shard(cluster_host(c, cluster_node_of(c, replica_id)))->account->used_bytes;
}

/* A leader's disk takes two seconds to read what a follower lacks. */
static uint64_t given_a_read_under_way(struct cluster *c, uint64_t *slow)
{
    uint64_t leader = then_somebody_leads(c);
    struct sim_disk *disk = cluster_disk(c, cluster_node_of(c, leader));
    *slow = other_than(leader, 0);
    cluster_crash(c, cluster_node_of(c, *slow), SIM_KILL);
    assert_true(cluster_write(c, leader, 2000, 500));
    sim_disk_fail_next(disk, SIM_OP_READ, "*.log", 1, SIM_FAULT_HANG, 2000);
    uint64_t met = sim_disk_faults_met(disk);
    cluster_restart(c, cluster_node_of(c, *slow));
    for (int i = 0; i < 5000 && sim_disk_faults_met(disk) == met; i++) cluster_run(c, 1);
    assert_true(sim_disk_faults_met(disk) > met);
    return leader;
}

/* It may never again have anything to say to that one. */
TEST(who_leads_no_more_holds_nothing_that_it_read_for_others)
{
    struct cluster *c = given(38, (struct cluster_opts){ .voters = 3, .tail_bytes = KIB(8) });
    uint64_t slow, leader = given_a_read_under_way(c, &slow), next = other_than(leader, slow);
    assert_int_equal(cluster_transfer(c, leader, next, 1000), STATUS_OK);
    then_all_is_even(c);
    cluster_run(c, 5000);
    assert_int_equal(cluster_leader(c), next);
    assert_true(bytes_held(c, leader) < KIB(32));
    raft_cluster_free(c);
}

TEST(nothing_is_held_for_a_process_that_is_away)
{
    struct cluster *c = given(39, (struct cluster_opts){ .voters = 3, .tail_bytes = KIB(8) });
    uint64_t slow, leader = given_a_read_under_way(c, &slow);
    cluster_crash(c, cluster_node_of(c, slow), SIM_KILL);
    cluster_run(c, 5000);
    assert_int_equal(cluster_leader(c), leader);
    assert_true(bytes_held(c, leader) < KIB(32));
    cluster_restart(c, cluster_node_of(c, slow));
    then_all_is_even(c);
    raft_cluster_free(c);
}

TEST(a_lone_voter_starts_in_a_new_term_after_every_restart)
{
    struct cluster *c = given(25, (struct cluster_opts){ .voters = 1 });
    uint32_t term = 0;
    for (int round = 0; round < 4; round++) {
        uint64_t leader = then_somebody_leads(c);
        assert_int_equal(leader, 1);
        assert_true(cluster_facts(c, 1).term > term);
        term = cluster_facts(c, 1).term;
        assert_true(cluster_write(c, 1, 20, 50));
        for (int i = 0; i < 10; i++) cluster_propose(c, 1, 50);
        cluster_crash(c, 1, SIM_POWER_LOSS);
        cluster_restart(c, 1);
    }
    then_somebody_leads(c);
    then_all_is_even(c);
    raft_cluster_free(c);
}

TEST(a_stopped_replica_leaves_nothing_behind_and_starts_again)
{
    struct cluster *c = given_three(26);
    uint64_t leader = then_somebody_leads(c);
    assert_true(cluster_write(c, leader, 50, 100));
    for (int i = 1; i <= 3; i++) assert_true(cluster_stop(c, i, 500));
    for (int i = 1; i <= 3; i++) cluster_restart(c, i);
    leader = then_somebody_leads(c);
    assert_true(cluster_write(c, leader, 5, 100));
    then_all_is_even(c);
    raft_cluster_free(c);
}
