/* What replication sends and copies, in bytes. */
#include "tests/lib/c/test.h"
#include "tests/unit/common/raft/cluster_fixture.h"

enum { BATCH_BYTES = 200 << 10, BATCHES = 100 };

struct traffic {
    int to;
    size_t bytes, largest_frame_bytes;
    size_t frames_to_lose; /* of those that carry a batch */
};

static bool count_frame(void *arg, int from, int to, struct slice frame)
{
    struct traffic *t = arg;
    if (to != t->to) return true;
    t->bytes += frame.n;
    if (frame.n > t->largest_frame_bytes) t->largest_frame_bytes = frame.n;
    if (frame.n < BATCH_BYTES || t->frames_to_lose == 0) return true;
    t->frames_to_lose--;
    return false;
}

/* The follower's responses take longer than a tick, as they do behind a full link or a long sync. */
static struct cluster *given_a_late_follower(uint64_t *leader, struct traffic *t)
{
    struct cluster *c = given_three(1);
    *leader = then_somebody_leads(c);
    then_all_is_even(c);
    t->to = cluster_node_of(c, other_than(*leader, 0));
    cluster_delay(c, t->to, cluster_node_of(c, *leader),
                  (struct sim_range){ CLUSTER_TICK_MS, 4 * (uint64_t)CLUSTER_TICK_MS });
    cluster_on_frame(c, count_frame, t);
    return c;
}

static void when_batches_are_written(struct cluster *c, uint64_t leader, uint64_t pause_ms)
{
    for (int i = 0; i < BATCHES; i++) {
        assert_int_equal(cluster_propose(c, leader, BATCH_BYTES), STATUS_OK);
        if (pause_ms > 0) cluster_run(c, pause_ms);
    }
    then_all_is_even(c);
}

TEST(late_follower_gets_each_batch_once)
{
    uint64_t leader;
    struct traffic t = { 0 };
    struct cluster *c = given_a_late_follower(&leader, &t);
    when_batches_are_written(c, leader, 20);
    /* Some of the records are tombstones. */
    assert_in_range(t.bytes, BATCHES / 2 * BATCH_BYTES, BATCHES * BATCH_BYTES);
    raft_cluster_free(c);
}

TEST(late_follower_that_lost_batches_gets_them_again)
{
    uint64_t leader;
    struct traffic t = { .frames_to_lose = BATCHES + 10 };
    struct cluster *c = given_a_late_follower(&leader, &t);
    when_batches_are_written(c, leader, 20);
    assert_int_equal(t.frames_to_lose, 0);
    assert_int_equal(cluster_leader(c), leader);
    raft_cluster_free(c);
}

/* piece_keep copies a batch that is less than half of its frame. */
TEST(large_batches_of_one_turn_get_a_frame_each)
{
    uint64_t leader;
    struct traffic t = { 0 };
    struct cluster *c = given_a_late_follower(&leader, &t);
    when_batches_are_written(c, leader, 0);
    assert_in_range(t.largest_frame_bytes, BATCH_BYTES, 2 * BATCH_BYTES - 1);
    raft_cluster_free(c);
}

TEST(medium_batches_that_wait_together_share_a_frame)
{
    enum { MEDIUM_BYTES = 16 << 10, MEDIUM_BATCHES = 30 };
    struct cluster *c = given_three(1);
    uint64_t leader = then_somebody_leads(c);
    struct traffic t = { .to = cluster_node_of(c, other_than(leader, 0)) };
    then_all_is_even(c);
    cluster_on_frame(c, count_frame, &t);
    cluster_block(c, cluster_node_of(c, leader), t.to, true);
    for (int i = 0; i < MEDIUM_BATCHES; i++)
        assert_int_equal(cluster_propose(c, leader, MEDIUM_BYTES), STATUS_OK);
    cluster_block(c, cluster_node_of(c, leader), t.to, false);
    then_all_is_even(c);
    assert_in_range(t.largest_frame_bytes, MEDIUM_BATCHES / 3 * 2 * MEDIUM_BYTES, t.bytes);
    raft_cluster_free(c);
}
