/* The whole cluster on virtual time. */
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "broker/broker.h"
#include "broker/handlers/topic_view.h"
#include "controller/controller.h"
#include "tests/lib/c/test.h"
#include "tests/sim/cluster/flotilla.h"
#include "tests/sim/cluster/flotilla_crew.h"
#include "tests/sim/cluster/flotilla_kafka.h"
#include "tests/sim/cluster/flotilla_story.h"
#include "tests/sim/cluster/flotilla_sysadmin.h"

/* Elect, create a topic, write, lose the leader, write, lose the power of all, read. */
static void the_story(void *arg, uint64_t seed)
{
    struct flotilla *f = three_and_three(seed);
    struct kafka *k = kafka_new(f, "client", (int[]){ 1, 2, 3, 0 });
    create(k, "orders", 1, 3);
    struct kafka_writer *w = kafka_writer_new(k, "w", "orders", 0, brisk);
    struct kafka_reader *r = kafka_reader_new(k, "orders", 0);
    WANT(f, kafka_writer_run(w, 100, 20000));

    int leader = flotilla_partition_leader(f, "orders", 0);
    WANT(f, leader != 0);
    flotilla_kill(f, BROKER(leader), SIM_KILL);
    WANT(f, kafka_writer_run(w, 100, 20000));
    flotilla_start(f, BROKER(leader));
    WANT(f, kafka_writer_run(w, 100, 20000));

    for (int i = 1; i <= 3; i++) {
        flotilla_kill(f, CONTROLLER(i), SIM_POWER_LOSS);
        flotilla_kill(f, BROKER(i), SIM_POWER_LOSS);
    }
    flotilla_run(f, 1000);
    flotilla_start_all(f);
    WANT(f, kafka_writer_run(w, 100, 30000));
    flotilla_settle(f, 20000);

    read_and_check(f, k, "orders", w, r);
    kafka_free(k);
    if (arg != NULL) *(uint64_t *)arg = sim_hash(flotilla_sim(f));
    flotilla_free(f);
}

TEST(what_was_acknowledged_survives_the_leader_and_the_power)
{
    sim_for_seeds(1, 5, the_story, NULL);
}

TEST(the_same_seed_is_the_same_run_to_the_last_event)
{
    uint64_t first = 0, again = 0, other = 0;
    the_story(&first, 7);
    the_story(&again, 7);
    the_story(&other, 8);
    assert_true(first != 0);
    assert_true(first == again);
    assert_true(first != other);
}

/* ---- without controllers ---- */

static void kill_controllers(struct flotilla *f)
{
    for (int i = 1; i <= flotilla_controllers(f); i++)
        if (flotilla_is_alive(f, CONTROLLER(i))) flotilla_kill(f, CONTROLLER(i), SIM_POWER_LOSS);
}

static int somebody_without_a_replica(struct flotilla *f)
{
    for (int i = 1; i <= flotilla_brokers(f); i++)
        if (flotilla_is_alive(f, BROKER(i)) && flotilla_hosted(f, i) == 0) return i;
    return 0;
}

static void with_all_controllers_gone(void *arg, uint64_t seed)
{
    char why[256];
    struct flotilla *f = begin(seed, 3, 5);
    struct kafka *k = kafka_new(f, "client", (int[]){ 1, 2, 3, 4, 5, 0 });
    create(k, "orders", 1, 3);
    struct kafka_writer *w = kafka_writer_new(k, "old", "orders", 0, brisk);
    WANT(f, kafka_writer_run(w, 100, 20000));
    int outsider = somebody_without_a_replica(f);
    WANT(f, outsider != 0);

    kill_controllers(f);
    WANT(f, kafka_writer_run(w, 100, 20000));
    int leader = flotilla_partition_leader(f, "orders", 0);
    flotilla_kill(f, BROKER(leader), SIM_POWER_LOSS);
    WANT(f, kafka_writer_run(w, 100, 20000)); /* the others elect */
    flotilla_start(f, BROKER(leader));        /* it needs no controller to come back */
    flotilla_kill(f, BROKER(outsider), SIM_KILL);
    flotilla_start(f, BROKER(outsider));
    flotilla_run(f, 2000);
    leader = flotilla_partition_leader(f, "orders", 0);
    flotilla_kill(f, BROKER(leader), SIM_KILL);
    WANT(f, kafka_writer_run(w, 100, 20000)); /* two of three: the first one votes again */

    /* a client that comes only now and knows a broker without a replica, which was restarted */
    struct kafka *late = kafka_new(f, "late", (int[]){ outsider, 0 });
    struct kafka_writer *fresh = kafka_writer_new(late, "new", "orders", 0, brisk);
    WANT(f, kafka_writer_run(fresh, 100, 20000));
    int16_t error = kafka_create_topic(late, "later", 1, 3, 3000, why);
    assert_int_not_equal(error, 0);

    flotilla_start_all(f);
    flotilla_settle(f, 20000);
    create(late, "later", 1, 3);
    kafka_writer_stop(w);
    kafka_writer_stop(fresh);
    for (int i = 0; i < 100 && !(kafka_writer_is_idle(w) && kafka_writer_is_idle(fresh)); i++)
        flotilla_run(f, 100);
    struct kafka_log *log = kafka_read(late, "orders", 0, 20000);
    WANT(f, log != NULL);
    kafka_check(log, (struct kafka_writer *[]){ w, fresh }, 2, NULL);
    kafka_log_free(log);
    kafka_free(late);
    end(f, k);
}

TEST(with_all_controllers_gone_writing_goes_on_and_new_clients_come)
{
    sim_for_seeds(1, 3, with_all_controllers_gone, NULL);
}

/* ---- damage ---- */

struct rot {
    struct sim_disk *disk;
    uint64_t position;
    size_t files;
};

static void rot_log(void *arg, const char *path, size_t n)
{
    struct rot *r = arg;
    if (strncmp(path, "data/partitions/", 16) != 0 || strstr(path, ".log") == NULL ||
        n <= r->position)
        return;
    sim_disk_flip(r->disk, path, r->position, 3);
    r->files++;
}

/* Each replica of a partition has rotted, each somewhere else. Whoever leads mends itself when it is
 * read, with what the others have, and no controller is there to help. */
static void rotten_everywhere(void *arg, uint64_t seed)
{
    struct flotilla *f = three_and_three(seed);
    struct kafka *k = kafka_new(f, "client", (int[]){ 1, 2, 3, 0 });
    create(k, "orders", 1, 3);
    struct kafka_writer *w = kafka_writer_new(k, "w", "orders", 0, brisk);
    WANT(f, kafka_writer_run(w, 300, 20000));
    kafka_writer_stop(w);
    for (int i = 0; i < 100 && !kafka_writer_is_idle(w); i++) flotilla_run(f, 100);
    flotilla_run(f, 1000);
    kill_controllers(f);
    for (int i = 1; i <= 3; i++) flotilla_stop(f, BROKER(i));
    for (int i = 1; i <= 3; i++) {
        struct rot r = { .disk = flotilla_disk(f, BROKER(i)), .position = 1500 * (uint64_t)i };
        sim_disk_walk(r.disk, rot_log, &r);
        assert_int_equal(r.files, 1);
    }
    for (int i = 1; i <= 3; i++) flotilla_start(f, BROKER(i));
    read_and_check(f, k, "orders", w, NULL);
    flotilla_run(f, 1000); /* it can be read before it is said */
    size_t mended = 0;
    for (int i = 1; i <= 3; i++)
        mended += sim_process_trace_count(flotilla_process(f, BROKER(i)), "corruption repaired");
    WANT(f, mended >= 1);
    end(f, k);
}

TEST(a_reader_gets_what_rotted_at_the_leader_from_another_replica)
{
    sim_for_seeds(1, 3, rotten_everywhere, NULL);
}

/* ---- birth ---- */

static void one_controller_missing(void *arg, uint64_t seed)
{
    struct flotilla_opts o = { .controllers = 3, .brokers = 3 };
    struct flotilla *f = flotilla_new(seed, &o);
    for (int i = 1; i <= 3; i++) flotilla_start(f, BROKER(i));
    flotilla_start(f, CONTROLLER(1));
    flotilla_start(f, CONTROLLER(3));
    flotilla_run(f, 15000);
    assert_int_equal(flotilla_leader(f), 0);
    WANT(f, a_node_says(f, "controller2:9190"));
    /* deaths while it waits change nothing */
    flotilla_kill(f, CONTROLLER(1), SIM_POWER_LOSS);
    flotilla_start(f, CONTROLLER(1));
    flotilla_run(f, 3000);
    assert_int_equal(flotilla_leader(f), 0);
    flotilla_start(f, CONTROLLER(2));
    flotilla_settle(f, 15000);
    struct kafka *k = kafka_new(f, "client", (int[]){ 1, 2, 3, 0 });
    create(k, "orders", 1, 3);
    end(f, k);
}

TEST(a_fresh_cluster_waits_for_a_missing_controller_and_says_for_whom)
{
    sim_for_seeds(1, 3, one_controller_missing, NULL);
}

/* Whoever dies whenever while the cluster is founded: there is one cluster in the end. */
static void founding_in_bad_weather(void *arg, uint64_t seed)
{
    struct flotilla_opts o = { .controllers = 3, .brokers = 1 };
    struct flotilla *f = flotilla_new(seed, &o);
    struct sim *sim = flotilla_sim(f);
    flotilla_start_all(f);
    for (int i = 0; i < 12; i++) {
        flotilla_run(f, sim_random(sim, 150));
        int node = CONTROLLER(1 + (int)sim_random(sim, 3));
        if (flotilla_is_alive(f, node))
            flotilla_kill(f, node, sim_random(sim, 2) == 0 ? SIM_KILL : SIM_POWER_LOSS);
        flotilla_run(f, sim_random(sim, 100));
        flotilla_start(f, node);
    }
    flotilla_settle(f, 30000);
    for (int i = 0; i < 100 && !flotilla_metadata_is_even(f); i++) flotilla_run(f, 100);
    WANT(f, flotilla_metadata_is_even(f));
    flotilla_free(f);
}

TEST(a_cluster_is_founded_once_whoever_dies_meanwhile)
{
    sim_for_seeds(1, 25, founding_in_bad_weather, NULL);
}

static void one_and_one(void *arg, uint64_t seed)
{
    struct flotilla *f = begin(seed, 1, 1);
    struct kafka *k = kafka_new(f, "client", (int[]){ 1, 0 });
    create(k, "orders", 1, -1);
    struct kafka_writer *w = kafka_writer_new(k, "w", "orders", 0, brisk);
    WANT(f, kafka_writer_run(w, 50, 20000));
    flotilla_kill(f, BROKER(1), SIM_POWER_LOSS);
    flotilla_kill(f, CONTROLLER(1), SIM_POWER_LOSS);
    flotilla_start(f, BROKER(1)); /* alone: it serves what it has */
    WANT(f, kafka_writer_run(w, 50, 20000));
    flotilla_start(f, CONTROLLER(1));
    flotilla_settle(f, 20000);
    read_and_check(f, k, "orders", w, NULL);
    end(f, k);
}

TEST(one_controller_and_one_broker_are_a_cluster)
{
    sim_for_seeds(1, 3, one_and_one, NULL);
}

/* ---- a new topic ---- */

static void kill_leading_controller(void *arg)
{
    struct flotilla *f = arg;
    int leader = flotilla_leader(f);
    if (leader != 0) flotilla_kill(f, CONTROLLER(leader), SIM_POWER_LOSS);
}

/* The leader dies so many milliseconds after it was asked: before the topic is there, while its raft
 * groups are founded, or when all is done. */
static void created_by_two(void *arg, uint64_t seed)
{
    struct flotilla *f = three_and_three(seed);
    struct kafka *k = kafka_new(f, "client", (int[]){ 1, 0 });
    char topic[32];
    for (uint64_t ms = 1; ms < 200; ms = ms * 3 / 2 + 1) {
        snprintf(topic, sizeof topic, "after%d", (int)ms);
        sim_at(flotilla_sim(f), ms, kill_leading_controller, f);
        create(k, topic, 4, 3);
        flotilla_run(f, 200);
        flotilla_start_all(f);
        flotilla_settle(f, 20000);
    }
    end(f, k);
}

TEST(a_topic_is_waited_for_though_the_leading_controller_dies)
{
    sim_for_seeds(1, 4, created_by_two, NULL);
}

/* ---- consumer groups ---- */

TEST(a_coordinator_with_room_commits_though_its_followers_have_none)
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
    for (int broker = 1; broker <= 3; broker++)
        if (broker != crew_coordinator(crew)) leave_little_room(f, broker);
    flotilla_run(f, 7000);
    uint64_t commits = crew_commits(crew);
    flotilla_run(f, 1000);
    WANT(f, crew_commits(crew) > commits);
    crew_free(crew);
    end(f, k);
}

/* ---- P10, for one broker ---- */

TEST(a_leader_that_only_the_controllers_miss_is_still_named)
{
    struct flotilla *f = three_and_three(1);
    struct kafka *k = kafka_new(f, "client", (int[]){ 1, 2, 3, 0 });
    create(k, "orders", 1, 3);
    int leader = flotilla_partition_leader(f, "orders", 0);
    for (int i = 1; i <= 3; i++)
        sim_cut(flotilla_process(f, BROKER(leader)), flotilla_process(f, CONTROLLER(i)),
                SIM_BOTH_WAYS);
    flotilla_run(f, 30000);
    assert_int_equal(flotilla_partition_leader(f, "orders", 0), leader);
    const struct broker *other = flotilla_broker(f, leader % 3 + 1);
    const struct cluster_topic *t = cluster_topic_by_name(other->cluster, slice_of_text("orders"));
    assert_true(cluster_broker(other->cluster, leader)->is_silent);
    struct partition_view view;
    struct arena a;
    arena_init(&a, KIB(64));
    assert_true(partition_view(other, t, cluster_partition(t, 0), &a, &view));
    assert_int_equal(view.leader_id, leader);
    assert_int_equal(view.isr.n, 3);
    arena_close(&a);
    end(f, k);
}

/* ---- a leader that hangs ---- */

static void note_serving(void *arg, struct partition *p)
{
    struct partition_facts facts;
    partition_facts(p, &facts);
    *(bool *)arg |= facts.is_serving;
}

/* A leader sleeps while answers to its last frames come, and wakes up cut off from those who have another
 * leader by then. What waited for it does not say that anybody still follows. */
static void leader_asleep(void *arg, uint64_t seed)
{
    struct flotilla *f = three_and_three(seed);
    struct kafka *k = kafka_new(f, "client", (int[]){ 1, 2, 3, 0 });
    create(k, "orders", 1, 3);
    struct kafka_writer *w = kafka_writer_new(k, "w", "orders", 0, brisk);
    WANT(f, kafka_writer_run(w, 100, 20000));
    int leader = flotilla_partition_leader(f, "orders", 0);
    struct sim_process *sleeper = flotilla_process(f, BROKER(leader));
    sim_process_pause(sleeper);
    flotilla_run(f, 300);
    for (int i = 1; i <= 3; i++)
        if (i != leader) sim_cut(sleeper, flotilla_process(f, BROKER(i)), SIM_BOTH_WAYS);
    flotilla_run(f, 2000);
    sim_process_resume(sleeper);
    for (int ms = 0; ms < 1500; ms++) {
        bool serves = false;
        flotilla_run(f, 1);
        catalog_each(flotilla_broker(f, leader)->catalog, note_serving, &serves);
        WANT(f, !serves);
    }
    sim_heal_all(flotilla_sim(f));
    WANT(f, kafka_writer_run(w, 100, 20000));
    read_and_check(f, k, "orders", w, NULL);
    end(f, k);
}

TEST(a_leader_that_slept_and_wakes_up_cut_off_answers_nothing)
{
    sim_for_seeds(1, 20, leader_asleep, NULL); /* in some of them answers are on their way */
}

/* ---- deleted and made again ---- */

static void deleted_and_made_again(void *arg, uint64_t seed)
{
    char why[256] = "";
    struct flotilla *f = three_and_three(seed);
    struct sysadmin *o = sysadmin_new(f, "desk");
    struct kafka *k = kafka_new(f, "client", (int[]){ 1, 2, 3, 0 });
    create(k, "orders", 1, 3);
    struct kafka_writer *w = kafka_writer_new(k, "first", "orders", 0, brisk);
    WANT(f, kafka_writer_run(w, 100, 20000));
    kafka_writer_stop(w);
    flotilla_run(f, 1000);
    WANT(f, kafka_writer_is_idle(w));

    flotilla_kill(f, BROKER(1), SIM_KILL);
    flotilla_kill(f, BROKER(3), SIM_POWER_LOSS);
    flotilla_run(f, 2000);
    int16_t error = kafka_delete_topic(k, "orders", 10000, why);
    if (error != 0) fail_msg("DeleteTopics: %d: %s", error, why);
    flotilla_run(f, 1000);
    assert_false(kafka_knows_topic(k, 2, "orders"));
    error = kafka_create_topic(k, "orders", 1, 3, 5000, why);
    assert_int_equal(error, 36); /* no majority has closed it: nobody may take its name */

    flotilla_start(f, BROKER(1)); /* it comes back with the old topic and a vote */
    flotilla_start(f, BROKER(3));
    for (int i = 0; i < 100 && sysadmin_brokers(o) < 3; i++) flotilla_run(f, 100);
    create(k, "orders", 1, 3);
    WANT(f, sysadmin_settle(o, 90000));
    struct kafka_log *log = kafka_read(k, "orders", 0, 20000);
    WANT(f, log != NULL);
    assert_int_equal(kafka_log_end(log), 0);
    kafka_log_free(log);
    struct kafka_writer *again = kafka_writer_new(k, "second", "orders", 0, brisk);
    WANT(f, kafka_writer_run(again, 50, 20000));
    read_and_check(f, k, "orders", again, NULL);

    error = kafka_delete_topic(k, "orders", 10000, why);
    assert_int_equal(error, 0);
    for (int i = 0; i < 2000; i++) {
        flotilla_run(f, 100);
        if (flotilla_folders(f, 1) + flotilla_folders(f, 2) + flotilla_folders(f, 3) == 0) break;
    }
    for (int i = 1; i <= 3; i++) { /* nothing is left of either */
        assert_int_equal(flotilla_hosted(f, i), 0);
        assert_int_equal(flotilla_folders(f, i), 0);
    }
    sysadmin_free(o);
    end(f, k);
}

TEST(a_topic_deleted_with_a_majority_away_frees_its_name_when_they_are_back)
{
    sim_for_seeds(1, 3, deleted_and_made_again, NULL);
}

/* ---- an orderly end ---- */

static void stopped_one_after_the_other(void *arg, uint64_t seed)
{
    struct flotilla *f = three_and_three(seed);
    struct kafka *k = kafka_new(f, "client", (int[]){ 1, 2, 3, 0 });
    create(k, "orders", 4, 3);
    struct kafka_writer *w = kafka_writer_new(k, "w", "orders", 0, brisk);
    WANT(f, kafka_writer_run(w, 100, 20000));
    kafka_writer_longest_gap_ms(w);
    for (int i = 1; i <= 3; i++) { /* as an upgrade does it */
        flotilla_stop(f, BROKER(i));
        flotilla_start(f, BROKER(i));
        flotilla_settle(f, 20000);
        WANT(f, kafka_writer_run(w, 50, 20000));
    }
    for (int i = 1; i <= 3; i++) {
        flotilla_stop(f, CONTROLLER(i));
        flotilla_start(f, CONTROLLER(i));
        flotilla_settle(f, 20000);
    }
    uint64_t gap_ms = kafka_writer_longest_gap_ms(w);
    WANT(f, gap_ms < 700); /* leaderships moved away first: nobody waited for an election */
    read_and_check(f, k, "orders", w, NULL);
    kafka_free(k);
    for (int i = 1; i <= 3; i++) flotilla_stop(f, BROKER(i));
    for (int i = 1; i <= 3; i++) flotilla_stop(f, CONTROLLER(i));
    flotilla_free(f);
}

TEST(everything_can_be_stopped_in_order_and_leaves_nothing_behind)
{
    sim_for_seeds(1, 3, stopped_one_after_the_other, NULL);
}
