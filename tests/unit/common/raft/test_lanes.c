/* Messages of one replica on their way out. */
#include "common/raft/replica_private.h"
#include "tests/lib/c/test.h"
#include "tests/unit/common/raft/cluster_fixture.h"

static size_t lanes_of(struct cluster *c, uint64_t id)
{
    size_t n = 0;
    LIST_FOR_EACH(it, &cluster_replica(c, id)->lanes)
    n++;
    return n;
}

static void when_strangers_ask(struct cluster *c, int node, uint64_t id, uint64_t n)
{
    for (uint64_t stranger = 1000; stranger < 1000 + n; stranger++) {
        struct crafted f = craft(stranger, id, PEER_RPC_CONFIRM);
        f.message.rpc.confirm.term = 1;
        f.message.rpc.confirm.round = 1;
        struct buf *bytes = craft_bytes(&f);
        cluster_inject(c, node, cluster_node_of(c, id), buf_slice(bytes));
        buf_unref(bytes);
    }
}

TEST(a_process_that_invents_replicas_gets_no_lane_for_each)
{
    struct cluster *c = given_three(1);
    uint64_t leader = then_somebody_leads(c);
    when_strangers_ask(c, 4, leader, 1000);
    assert_true(lanes_of(c, leader) <= MEMBERS_MAX + LANE_STRANGERS);
    assert_true(cluster_write(c, leader, 10, 10));
    then_all_is_even(c);
    raft_cluster_free(c);
}

TEST(who_used_the_id_of_a_later_member_keeps_nothing_from_it)
{
    struct cluster *c = given_three(2);
    uint64_t leader = then_somebody_leads(c);
    struct crafted f = craft(5, leader, PEER_RPC_CONFIRM);
    f.message.rpc.confirm.term = 1;
    f.message.rpc.confirm.round = 1;
    struct buf *bytes = craft_bytes(&f);
    cluster_inject(c, 4, cluster_node_of(c, leader), buf_slice(bytes));
    buf_unref(bytes);
    cluster_start_newcomer(c, 5, 5);
    cluster_tell_members(c);
    assert_int_equal(cluster_change(c, leader, CHANGE_ADD_STANDBY, 5, 5, 5000), STATUS_OK);
    assert_true(cluster_write(c, leader, 10, 10));
    then_all_is_even(c);
    raft_cluster_free(c);
}
