/* P9: whole clusters whose disks are low, or full. */
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "tests/lib/c/test.h"
#include "tests/sim/cluster/flotilla_crew.h"
#include "tests/sim/cluster/flotilla_story.h"
#include "tests/sim/cluster/flotilla_sysadmin.h"

/* Not a byte is free, and they are started anew. */
static void restart_full(struct flotilla *f, enum sim_crash how)
{
    static const int nodes[] = { CONTROLLER(1), BROKER(1) };
    for (size_t i = 0; i < 2; i++) {
        struct sim_disk *d = flotilla_disk(f, nodes[i]);
        flotilla_kill(f, nodes[i], how);
        sim_disk_set_others(d, sim_disk_options(d)->size_bytes - sim_disk_used(d));
        WANT(f, flotilla_try_start(f, nodes[i]));
    }
    flotilla_settle(f, 20000);
}

static void restarted_full(void *arg, uint64_t seed)
{
    char why[256] = "";
    struct flotilla *f = begin(seed, 1, 1);
    struct kafka *k = kafka_new(f, "client", (int[]){ 1, 0 });
    for (int round = 0; round < 2; round++) {
        create(k, "orders", 3, 1);
        flotilla_run(f, 25000);
        restart_full(f, seed % 2 == 0 ? SIM_KILL : SIM_POWER_LOSS);
        int16_t error = kafka_delete_topic(k, "orders", 20000, why);
        if (error != 0) fail_msg("DeleteTopics: %d: %s", error, why);
        for (int i = 0; i < 100 && flotilla_hosted(f, 1) > 0; i++) flotilla_run(f, 1000);
        WANT(f, flotilla_hosted(f, 1) == 0);
        sim_disk_set_others(flotilla_disk(f, CONTROLLER(1)), 0);
        sim_disk_set_others(flotilla_disk(f, BROKER(1)), 0);
    }
    end(f, k);
}

TEST(who_restarts_on_a_full_disk_can_delete_topics)
{
    sim_for_seeds(1, 4, restarted_full, NULL);
}

struct late_fill {
    struct sim_disk *disk;
    int operations_left;
};

static void fill_when_due(void *arg)
{
    struct late_fill *fill = arg;
    struct sim_disk *d = fill->disk;
    if (--fill->operations_left == 0)
        sim_disk_set_others(d, sim_disk_options(d)->size_bytes - sim_disk_used(d));
}

/* Returns false if the start has fewer operations than that. */
static bool restart_and_fill_before(struct flotilla *f, int node, int operation)
{
    struct late_fill fill = { flotilla_disk(f, node), operation };
    flotilla_run(f, 25000); /* The node creates its reserve. */
    flotilla_kill(f, node, SIM_KILL);
    sim_disk_watch(fill.disk, fill_when_due, &fill);
    bool has_started = flotilla_try_start(f, node);
    sim_disk_watch(fill.disk, NULL, NULL);
    if (!has_started) fail_msg("node %d did not start, full before operation %d", node, operation);
    sim_disk_set_others(fill.disk, 0);
    flotilla_settle(f, 20000);
    return fill.operations_left <= 0;
}

TEST(node_starts_when_its_disk_fills_up_during_the_start)
{
    static const int nodes[] = { BROKER(1), CONTROLLER(1) };
    struct flotilla *f = begin(1, 1, 1);
    struct kafka *k = kafka_new(f, "client", (int[]){ 1, 0 });
    create(k, "orders", 1, 1);
    for (size_t i = 0; i < 2; i++) {
        int operation = 1;
        while (restart_and_fill_before(f, nodes[i], operation)) operation++;
        WANT(f, operation > 5);
    }
    end(f, k);
}

/* P9: a deletion is written down before it frees anything. */
TEST(who_runs_on_a_full_disk_can_delete_topics)
{
    struct flotilla *f = begin(1, 1, 1);
    struct sim_disk *d = flotilla_disk(f, BROKER(1));
    struct kafka *k = kafka_new(f, "client", (int[]){ 1, 0 });
    for (int round = 0; round < 2; round++) {
        create(k, "orders", 3, 1);
        flotilla_run(f, 25000);
        sim_disk_set_others(d, sim_disk_options(d)->size_bytes - sim_disk_used(d));
        WANT(f, kafka_delete_topic(k, "orders", 20000, NULL) == 0);
        for (int i = 0; i < 100 && flotilla_hosted(f, 1) > 0; i++) flotilla_run(f, 1000);
        WANT(f, flotilla_hosted(f, 1) == 0);
        sim_disk_set_others(d, 0);
    }
    end(f, k);
}

/* Nobody can write there, and all partitions are settled: it is the broker that has something to say. */
TEST(a_broker_without_room_says_so_in_the_status)
{
    struct flotilla *f = three_and_three(1);
    struct sysadmin *o = sysadmin_new(f, "desk");
    struct sim_disk *d = flotilla_disk(f, BROKER(2));
    char state_of[32];
    sim_disk_set_others(d, sim_disk_options(d)->size_bytes - sim_disk_used(d));
    flotilla_run(f, 10000);
    sysadmin_broker_state(o, 2, state_of);
    assert_string_equal(state_of, "disk full");
    sim_disk_set_others(d, 0);
    flotilla_run(f, 10000);
    sysadmin_broker_state(o, 2, state_of);
    assert_string_equal(state_of, "active");
    sysadmin_free(o);
    flotilla_free(f);
}

static void then_it_stays_with(struct flotilla *f, const char *topic, int32_t partition, int leader)
{
    for (int i = 0; i < 150; i++) {
        WANT(f, flotilla_partition_leader(f, topic, partition) == leader);
        flotilla_run(f, 20);
    }
}

TEST(a_leader_without_room_hands_over_to_those_who_have_some)
{
    struct flotilla *f = three_and_three(1);
    struct kafka *k = kafka_new(f, "client", (int[]){ 1, 2, 3, 0 });
    create(k, "orders", 1, 3);
    int low = flotilla_partition_leader(f, "orders", 0);
    leave_little_room(f, low);
    flotilla_run(f, 7000);
    struct kafka_writer *w = kafka_writer_new(k, "w", "orders", 0, brisk);
    WANT(f, kafka_writer_run(w, 20, 3000));
    then_it_stays_with(f, "orders", 0, flotilla_partition_leader(f, "orders", 0));
    read_and_check(f, k, "orders", w, NULL);
    end(f, k);
}

TEST(a_preferred_leader_without_room_is_not_given_a_new_partition_again)
{
    struct flotilla *f = three_and_three(1);
    struct kafka *k = kafka_new(f, "client", (int[]){ 1, 2, 3, 0 });
    leave_little_room(f, 2);
    flotilla_run(f, 7000);
    create(k, "orders", 3, 3);
    flotilla_run(f, 1200);
    for (int i = 0; i < 300; i++) {
        WANT(f, flotilla_partition_leader(f, "orders", i % 3) != 2);
        flotilla_run(f, 10);
    }
    end(f, k);
}

/* Filled to the last byte they would leave the partition without a majority, and so without readers. */
TEST(followers_without_room_are_not_filled_up_by_a_leader_that_has_some)
{
    struct flotilla *f = three_and_three(1);
    struct kafka *k = kafka_new(f, "client", (int[]){ 1, 2, 3, 0 });
    create(k, "orders", 1, 3);
    int leader = flotilla_partition_leader(f, "orders", 0), next = leader % 3 + 1;
    leave_little_room(f, next);
    leave_little_room(f, next % 3 + 1);
    flotilla_run(f, 7000);
    struct kafka_writer *w = kafka_writer_new(k, "w", "orders", 0, brisk);
    then_it_stays_with(f, "orders", 0, leader);
    assert_int_equal(kafka_writer_acked(w), 0);
    sim_disk_set_others(flotilla_disk(f, BROKER(next)), 0);
    WANT(f, kafka_writer_run(w, 20, 4000));
    read_and_check(f, k, "orders", w, NULL);
    end(f, k);
}

TEST(a_coordinator_without_room_hands_over_to_the_only_one_that_has_some)
{
    struct flotilla_opts o = { .controllers = 1,
                               .brokers = 3,
                               .broker_sets = { "offsets.topic.num.partitions=2",
                                                "group.min.session.timeout.ms=1s" } };
    struct flotilla *f = flotilla_new(1, &o);
    flotilla_start_all(f);
    flotilla_settle(f, 20000);
    struct kafka *k = kafka_new(f, "client", (int[]){ 1, 2, 3, 0 });
    create(k, "orders", CREW_PARTITIONS, 3);
    struct crew *crew = crew_new(f, "orders", CREW_CLASSIC);
    crew_start(crew, 0);
    flotilla_run(f, 5000);
    int roomy = crew_coordinator(crew) % 3 + 1;
    for (int broker = 1; broker <= 3; broker++)
        if (broker != roomy) leave_little_room(f, broker);
    flotilla_run(f, 9000);
    uint64_t commits = crew_commits(crew);
    flotilla_run(f, 1000);
    WANT(f, crew_commits(crew) > commits);
    assert_int_equal(crew_coordinator(crew), roomy);
    crew_free(crew);
    end(f, k);
}

TEST(new_replicas_go_where_there_is_room)
{
    struct flotilla *f = three_and_three(1);
    struct kafka *k = kafka_new(f, "client", (int[]){ 1, 2, 3, 0 });
    leave_little_room(f, 2);
    flotilla_run(f, 7000);
    create(k, "orders", 3, 2);
    assert_int_equal(flotilla_hosted(f, 2), 0);
    end(f, k);
}

TEST(a_lone_broker_without_room_is_relieved_by_two_that_have_some)
{
    struct flotilla *f = flotilla_new(1, &(struct flotilla_opts){ .controllers = 1, .brokers = 3 });
    flotilla_start(f, CONTROLLER(1));
    flotilla_start(f, BROKER(1));
    flotilla_settle(f, 20000);
    struct kafka *k = kafka_new(f, "client", (int[]){ 1, 0 });
    create(k, "orders", 1, -1);
    leave_little_room(f, 1);
    leave_little_room(f, 3);
    flotilla_run(f, 7000);
    flotilla_start_all(f);
    flotilla_run(f, 7000);
    assert_int_equal(flotilla_hosted(f, 3), 0);
    sim_disk_set_others(flotilla_disk(f, BROKER(3)), 0);
    struct kafka_writer *w = kafka_writer_new(k, "w", "orders", 0, brisk);
    WANT(f, kafka_writer_run(w, 20, 15000));
    read_and_check(f, k, "orders", w, NULL);
    end(f, k);
}

static void restart_without_a_byte(struct flotilla *f, bool is_possible)
{
    struct sim_disk *d = flotilla_disk(f, BROKER(1));
    flotilla_kill(f, BROKER(1), SIM_KILL);
    sim_disk_set_others(d, sim_disk_options(d)->size_bytes - sim_disk_used(d));
    WANT(f, flotilla_try_start(f, BROKER(1)) == is_possible);
}

/* P9 */
TEST(the_reserve_is_room_for_one_start_and_is_made_again)
{
    struct flotilla *f = three_and_three(1);
    for (int i = 0; i < 2; i++) {
        flotilla_run(f, 11000);
        restart_without_a_byte(f, true);
        restart_without_a_byte(f, false);
        sim_disk_set_others(flotilla_disk(f, BROKER(1)), 0);
        flotilla_start(f, BROKER(1));
        flotilla_settle(f, 20000);
    }
    flotilla_free(f);
}

/* The sync ends soon after the pause, but the watch's timer comes first. */
TEST(a_pause_during_a_sync_is_not_a_hung_disk)
{
    enum { PAUSE_MS = 50000 };
    struct flotilla *f = begin(1, 1, 1);
    struct sim_process *broker = flotilla_process(f, BROKER(1));
    sim_disk_fail_always(flotilla_disk(f, BROKER(1)), SIM_OP_SYNC, "data/hard-state",
                         SIM_FAULT_STUCK, sim_now_ms(flotilla_sim(f)) + PAUSE_MS + 4000);
    flotilla_run(f, 2000);
    sim_process_pause(broker);
    flotilla_run(f, PAUSE_MS);
    sim_process_resume(broker);
    flotilla_run(f, 5000);
    assert_int_equal(flotilla_deaths(f), 0);
    flotilla_settle(f, 20000);
    flotilla_free(f);
}
