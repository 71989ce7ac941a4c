/* Readers that say where they stand, and followers that serve them: three brokers in three racks. */
#include "broker/broker.h"
#include "proto/gen/alter_partition_reassignments.h"
#include "tests/lib/c/test.h"
#include "tests/unit/broker/handlers/fetch_fixture.h"

static int setup(void **state)
{
    *state = scene_new(3);
    flotilla_run(((struct scene *)*state)->f, 200); /* all have heard what is committed */
    return 0;
}

static int leader_of(struct scene *s)
{
    return flotilla_partition_leader(s->f, "full", 0);
}

static int follower_of(struct scene *s)
{
    return leader_of(s) == 1 ? 2 : 1;
}

static void from(struct scene *s, int broker)
{
    s->at = kafka_at(s->k, broker);
}

static struct seen fetch_in_rack(struct scene *s, int rack)
{
    char text[8];
    snprintf(text, sizeof text, "r%d", rack);
    s->q.rack_id = slice_of_text(text);
    struct seen seen = fetch(s);
    s->q.rack_id = slice_of_text("");
    return seen;
}

TEST(a_leader_names_the_replica_in_the_readers_rack)
{
    struct scene *s = *state;
    want(s, s->full, 0);
    struct seen seen = fetch_in_rack(s, follower_of(s));
    assert_int_equal(seen.nearest, follower_of(s));
    assert_int_equal(seen.batches, 0);
    assert_int_equal(seen.high_watermark, 3);
    assert_false(seen.has_waited);
    seen = fetch_in_rack(s, leader_of(s));
    assert_int_equal(seen.nearest, -1);
    assert_int_equal(seen.batches, 3);
    assert_int_equal(fetch_in_rack(s, 9).batches, 3); /* nobody stands there */
}

TEST(who_is_away_is_not_named)
{
    struct scene *s = *state;
    int follower = follower_of(s);
    want(s, s->full, 0);
    flotilla_kill(s->f, BROKER(follower), SIM_KILL);
    flotilla_run(s->f, 2000);
    struct seen seen = fetch_in_rack(s, follower);
    assert_int_equal(seen.nearest, -1);
    assert_int_equal(seen.batches, 3);
}

/* It has what the reader wants, but sends everybody away until it has nearly caught up: whoever is sent there
 * comes back, and is sent there again. */
TEST(who_is_far_behind_is_not_named)
{
    struct scene *s = *state;
    size_t leader = s->at;
    int follower = follower_of(s);
    uint32_t times_named = 0, times_served = 0;
    flotilla_kill(s->f, BROKER(follower), SIM_KILL);
    for (int i = 0; i < 8; i++) write_batches(s, s->full, 1000, 10);
    sim_link_delay(flotilla_process(s->f, BROKER(leader_of(s))),
                   flotilla_process(s->f, BROKER(follower)), SIM_BOTH_WAYS,
                   (struct sim_range){ 40000, 40000 });
    flotilla_start(s->f, BROKER(follower));
    want(s, s->full, 0);
    for (int i = 0; i < 200 && times_named < 3; i++) {
        s->at = leader;
        struct seen seen = fetch_in_rack(s, follower);
        if (seen.nearest == follower) {
            times_named++;
            from(s, follower);
            seen = fetch_in_rack(s, follower);
            assert_int_equal(seen.errors[0], 0);
        } else {
            times_served++;
        }
        assert_true(seen.batches > 0);
        flotilla_run(s->f, 20);
    }
    assert_true(times_served > 0);
    assert_int_equal(times_named, 3);
}

static void assign(struct scene *s, const char *topic, int32_t first, int32_t second)
{
    struct question x = { 0 };
    struct writer w;
    int32_t brokers[] = { first, second };
    struct alter_partition_reassignments_partition p = { .replicas = { brokers, 2, false } };
    struct alter_partition_reassignments_topic t = { slice_of_text(topic), { &p, 1, false } };
    struct alter_partition_reassignments_request q;
    alter_partition_reassignments_request_init(&q);
    q.topics = (struct alter_partition_reassignments_topic_array){ .at = &t, .n = 1 };
    kafka_begin(s->k, &x.request, s->at, API_ALTER_PARTITION_REASSIGNMENTS, &w);
    alter_partition_reassignments_request_encode(&w, x.request.version, &q);
    wait_for(s, &x, &w);
    buf_unref(x.body);
}

/* Metadata do not name it any more, and Java's consumer goes to nobody whom they do not name: it asks the
 * leader again, for as long as the move takes. */
TEST(who_is_being_moved_away_is_not_named)
{
    struct scene *s = *state;
    s->replication = 2;
    struct uuid moved = create(s, "moved");
    int leader = flotilla_partition_leader(s->f, "moved", 0);
    int other = leader == 1 ? 2 : 1, third = 6 - leader - other;
    write_one(s, moved);
    flotilla_run(s->f, 200);
    want(s, moved, 0);
    int leaves = fetch_in_rack(s, other).nearest == other ? other : third;
    int comes = leaves == other ? third : other;
    assert_int_equal(fetch_in_rack(s, leaves).nearest, leaves);
    flotilla_kill(s->f, BROKER(comes), SIM_POWER_LOSS); /* so it takes long */
    assign(s, "moved", leader, comes);
    flotilla_run(s->f, 1000);
    struct seen seen = fetch_in_rack(s, leaves);
    assert_int_equal(seen.nearest, -1);
    assert_int_equal(seen.batches, 1);
}

/* Metadata do not name it on this listener: the reader could not go there, and would ask again. */
TEST(who_has_no_listener_for_the_reader_is_not_named)
{
    struct scene *s = *state;
    int follower = follower_of(s);
    want(s, s->full, 0);
    const struct cluster_broker *cb =
        cluster_broker(flotilla_broker(s->f, leader_of(s))->cluster, follower);
    for (size_t i = 0; i < cb->listeners_n; i++) cb->listeners[i].name[0] = '?';
    struct seen seen = fetch_in_rack(s, follower);
    assert_int_equal(seen.nearest, -1);
    assert_int_equal(seen.batches, 3);
}

TEST(a_follower_serves_what_is_committed_and_wakes_who_waits)
{
    struct scene *s = *state;
    struct fetch_partition *part = want(s, s->full, 0);
    size_t leader = s->at;
    int follower = follower_of(s);
    from(s, follower);
    struct seen seen = fetch_in_rack(s, follower);
    assert_int_equal(seen.errors[0], 0);
    assert_int_equal(seen.batches, 3);
    assert_int_equal(seen.high_watermark, 3);
    part->fetch_offset = 3;
    assert_true(fetch_in_rack(s, follower).has_waited);
    part->fetch_offset = 4; /* the leader may have it already */
    assert_int_equal(fetch_in_rack(s, follower).errors[0], KAFKA_OFFSET_NOT_AVAILABLE);
    s->at = leader;
    write_one(s, s->full);
    from(s, follower);
    part->fetch_offset = 3;
    seen = fetch_in_rack(s, follower);
    assert_false(seen.has_waited);
    assert_int_equal(seen.batches, 1);
}

/* Whom the leader sends here has read up to its end, and says in which epoch: that goes on there. */
TEST(a_follower_that_is_a_moment_behind_tells_nobody_that_the_log_was_cut)
{
    struct scene *s = *state;
    struct fetch_partition *part = want(s, s->full, 4);
    int leader = leader_of(s), follower = follower_of(s);
    struct partition_facts facts;
    partition_facts(catalog_find(flotilla_broker(s->f, leader)->catalog, s->full, 0,
                                 CATALOG_ANY_RAFT_GROUP),
                    &facts);
    part->last_fetched_epoch = (int32_t)facts.term;
    write_one(s, s->full);
    from(s, follower);
    struct seen seen = fetch_in_rack(s, follower);
    assert_int_equal(seen.errors[0], 0);
    assert_false(seen.has_diverged);
    assert_true(seen.has_waited);
}

TEST(a_follower_that_does_not_hear_its_leader_sends_readers_away)
{
    struct scene *s = *state;
    int follower = follower_of(s);
    want(s, s->full, 0);
    from(s, follower);
    assert_int_equal(fetch_in_rack(s, follower).errors[0], 0);
    for (int n = 1; n <= 3; n++)
        if (n != follower)
            sim_cut(flotilla_process(s->f, BROKER(follower)), flotilla_process(s->f, BROKER(n)),
                    SIM_BOTH_WAYS);
    flotilla_run(s->f, 1000);
    assert_int_equal(fetch_in_rack(s, follower).errors[0], KAFKA_NOT_LEADER_OR_FOLLOWER);
    sim_heal_all(s->k->sim);
}

/* Who takes it for the leader would read on here, and take the end of its log for the partition's. */
TEST(a_follower_sends_away_who_did_not_ask_for_the_nearest)
{
    struct scene *s = *state;
    want(s, s->full, 0);
    from(s, follower_of(s));
    assert_int_equal(fetch(s).errors[0], KAFKA_NOT_LEADER_OR_FOLLOWER);
}

TEST(follower_serves_the_replica_verification_tool)
{
    struct scene *s = *state;
    want(s, s->full, 0);
    from(s, follower_of(s));
    s->q.replica_state.replica_id = -2;
    assert_int_equal(fetch(s).batches, 3);
    s->q.replica_state.replica_id = -1;
    s->q.replica_id = -2;
    s->version = 13;
    assert_int_equal(fetch(s).batches, 3);
}

/* It reads from where it was sent until it is sent elsewhere: errors do not move it. */
TEST(kafkajs_is_sent_back_to_the_leader)
{
    struct scene *s = *state;
    s->replication = 2;
    struct uuid moved = create(s, "moved");
    int leader = flotilla_partition_leader(s->f, "moved", 0);
    int other = leader == 1 ? 2 : 1, third = 6 - leader - other;
    write_one(s, moved);
    flotilla_run(s->f, 200);
    want(s, moved, 0);
    int leaves = fetch_in_rack(s, other).nearest == other ? other : third;
    assign(s, "moved", leader, leaves == other ? third : other);
    flotilla_run(s->f, 5000);
    from(s, leaves);
    assert_int_equal(fetch_in_rack(s, leaves).errors[0], KAFKA_NOT_LEADER_OR_FOLLOWER);
    s->topics[0].name = slice_of_text("moved");
    s->version = 11;
    struct seen seen = fetch_in_rack(s, leaves);
    assert_int_equal(seen.errors[0], 0);
    assert_int_equal(seen.nearest, leader);
    assert_int_equal(seen.high_watermark, -1);
    from(s, leader);
    assert_int_equal(fetch_in_rack(s, leaves).batches, 1);
}

TEST_FIXTURE(setup, teardown)
