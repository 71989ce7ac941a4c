/* Whole clusters in which a data folder is not the one it was: wiped, a namesake's, or an old copy (P6). */
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "controller/controller.h"
#include "tests/lib/c/test.h"
#include "tests/sim/cluster/flotilla.h"
#include "tests/sim/cluster/flotilla_kafka.h"
#include "tests/sim/cluster/flotilla_story.h"
#include "tests/sim/cluster/flotilla_sysadmin.h"

/* ---- controllers ---- */

/* It runs, with an empty folder. */
static void replace_controller(struct flotilla *f, struct sysadmin *o, int wiped)
{
    char words[512], name[32];
    struct admin_command_request q = sysadmin_request(ADMIN_COMMAND_KIND_CONTROLLER_ADD);
    q.node_id = q.replaces = wiped;
    q.host = slice_of_text(flotilla_name(CONTROLLER(wiped), name));
    q.port = 9190;
    int error = sysadmin_command(o, &q, 20000, words);
    if (error != 0) fail_msg("controller add: %d: %s", error, words);
    flotilla_settle(f, 20000);
}

static void controller_wiped(void *arg, uint64_t seed)
{
    struct flotilla *f = three_and_three(seed);
    struct sysadmin *o = sysadmin_new(f, "desk");
    struct kafka *k = kafka_new(f, "client", (int[]){ 1, 2, 3, 0 });
    create(k, "orders", 1, 3);
    int leader = flotilla_leader(f), wiped = leader % 3 + 1, other = wiped % 3 + 1;
    flotilla_kill(f, CONTROLLER(wiped), SIM_KILL);
    flotilla_wipe(f, CONTROLLER(wiped));
    flotilla_start(f, CONTROLLER(wiped));
    flotilla_run(f, 5000);
    WANT(f, a_node_says(f, "controller add"));
    create(k, "second", 1, 3); /* two of three go on */

    flotilla_kill(f, CONTROLLER(leader), SIM_KILL);
    flotilla_run(f, 10000);
    assert_int_equal(flotilla_leader(f), 0); /* it has forgotten its promises: it may not vote */
    flotilla_start(f, CONTROLLER(leader));
    for (int i = 0; i < 100 && flotilla_leader(f) == 0; i++) flotilla_run(f, 100);
    WANT(f, flotilla_leader(f) != 0);

    replace_controller(f, o, wiped);
    flotilla_run(f, 5000);
    /* now it is worth a vote */
    flotilla_kill(f, CONTROLLER(other), SIM_KILL);
    for (int i = 0; i < 100 && flotilla_leader(f) == 0; i++) flotilla_run(f, 100);
    WANT(f, flotilla_leader(f) != 0);
    create(k, "third", 1, 3);
    flotilla_start(f, CONTROLLER(other));
    flotilla_settle(f, 20000);
    for (int i = 0; i < 100 && !flotilla_metadata_is_even(f); i++) flotilla_run(f, 100);
    WANT(f, flotilla_metadata_is_even(f));
    sysadmin_free(o);
    end(f, k);
}

TEST(a_wiped_controller_waits_to_be_added_and_does_not_vote_before)
{
    sim_for_seeds(1, 3, controller_wiped, NULL);
}

/* While one of five is replaced there are six rows: the newcomer is one, the leader another. */
static void one_of_five_wiped(void *arg, uint64_t seed)
{
    struct flotilla *f = begin(seed, 5, 0);
    struct sysadmin *o = sysadmin_new(f, "desk");
    for (int wiped = 5; wiped > 0; wiped--) {
        if (flotilla_leader(f) == wiped) continue;
        flotilla_kill(f, CONTROLLER(wiped), SIM_KILL);
        flotilla_wipe(f, CONTROLLER(wiped));
        flotilla_start(f, CONTROLLER(wiped));
        flotilla_run(f, 1000);
        replace_controller(f, o, wiped);
        for (int i = 0; i < 200 && !sysadmin_sees_all_vote(o); i++) flotilla_run(f, 100);
        WANT(f, sysadmin_sees_all_vote(o));
    }
    sysadmin_free(o);
    flotilla_free(f);
}

TEST(each_of_five_controllers_can_be_replaced)
{
    sim_for_seeds(1, 2, one_of_five_wiped, NULL);
}

static int other_controller(struct flotilla *f, int than)
{
    int leader = flotilla_leader(f), n = 1;
    while (n == leader || n == than) n++;
    return n;
}

static void lose_folder(struct flotilla *f, int controller)
{
    flotilla_kill(f, CONTROLLER(controller), SIM_KILL);
    flotilla_wipe(f, CONTROLLER(controller));
    flotilla_start(f, CONTROLLER(controller));
    flotilla_run(f, 1000);
}

static void lead(struct flotilla *f, int controller)
{
    for (int i = 0; i < 50 && flotilla_leader(f) != controller; i++) {
        int leader = flotilla_leader(f);
        if (leader != 0) flotilla_kill(f, CONTROLLER(leader), SIM_KILL);
        flotilla_run(f, 3000);
        if (leader != 0) flotilla_start(f, CONTROLLER(leader));
        flotilla_run(f, 1000);
    }
    WANT(f, flotilla_leader(f) == controller);
}

/* Added, and away before it heard anything: whom it was told of then is not who leads when it is back. */
static void added_and_away(void *arg, uint64_t seed)
{
    char words[512], name[32];
    struct flotilla *f = begin(seed, 5, 0);
    struct sysadmin *o = sysadmin_new(f, "desk");
    int late = other_controller(f, 0), next = other_controller(f, late);
    lose_folder(f, late);
    struct admin_command_request q = sysadmin_request(ADMIN_COMMAND_KIND_CONTROLLER_ADD);
    q.node_id = q.replaces = late;
    q.host = slice_of_text(flotilla_name(CONTROLLER(late), name));
    q.port = 9190;
    assert_int_equal(sysadmin_command(o, &q, 20000, words), 0);
    for (int i = 0; i < 2000 && !founder_is_started(flotilla_controller(f, late)->founder); i++)
        flotilla_run(f, 1);
    WANT(f, founder_is_started(flotilla_controller(f, late)->founder));
    WANT(f, !flotilla_node_is_ready(f, CONTROLLER(late)));
    flotilla_kill(f, CONTROLLER(late), SIM_KILL);
    lose_folder(f, next);
    replace_controller(f, o, next);
    flotilla_run(f, 5000);
    lead(f, next);
    flotilla_start(f, CONTROLLER(late));
    flotilla_settle(f, 20000);
    sysadmin_free(o);
    flotilla_free(f);
}

static void away_meanwhile(void *arg, uint64_t seed)
{
    struct flotilla *f = begin(seed, 5, 0);
    struct sysadmin *o = sysadmin_new(f, "desk");
    int late = other_controller(f, 0), next = other_controller(f, late);
    flotilla_kill(f, CONTROLLER(late), SIM_KILL);
    lose_folder(f, next);
    replace_controller(f, o, next);
    flotilla_run(f, 5000);
    lead(f, next);
    flotilla_start(f, CONTROLLER(late));
    flotilla_settle(f, 20000);
    sysadmin_free(o);
    flotilla_free(f);
}

TEST(who_was_away_hears_a_leader_that_joined_meanwhile)
{
    sim_for_seeds(1, 2, away_meanwhile, NULL);
}

TEST(a_newcomer_hears_a_leader_that_it_was_never_told_of)
{
    sim_for_seeds(1, 2, added_and_away, NULL);
}

/* ---- brokers ---- */

static void replace_broker(struct sysadmin *o, int broker)
{
    char words[512] = "";
    struct admin_command_request q = sysadmin_request(ADMIN_COMMAND_KIND_BROKER_REPLACE);
    q.broker_id = broker;
    q.is_forced = true; /* some stories give a directory up while another replica is offline */
    int error = sysadmin_command(o, &q, 20000, words);
    if (error != 0) fail_msg("broker replace: %d: %s", error, words);
}

static void broker_wiped(void *arg, uint64_t seed)
{
    char state_of[32];
    struct flotilla *f = three_and_three(seed);
    struct sysadmin *o = sysadmin_new(f, "desk");
    struct kafka *k = kafka_new(f, "client", (int[]){ 1, 2, 3, 0 });
    create(k, "orders", 1, 3);
    struct kafka_writer *w = kafka_writer_new(k, "w", "orders", 0, brisk);
    WANT(f, kafka_writer_run(w, 100, 20000));
    int leader = flotilla_partition_leader(f, "orders", 0);
    int wiped = leader % 3 + 1, other = wiped % 3 + 1;
    flotilla_kill(f, BROKER(wiped), SIM_KILL);
    flotilla_wipe(f, BROKER(wiped));
    flotilla_start(f, BROKER(wiped));
    WANT(f, kafka_writer_run(w, 100, 20000));
    flotilla_run(f, 3000);
    sysadmin_broker_state(o, wiped, state_of);
    assert_string_equal(state_of, "held");
    assert_int_equal(flotilla_hosted(f, wiped), 0);

    /* it votes for nobody: with one of the two others away nothing is acknowledged */
    flotilla_kill(f, BROKER(other), SIM_KILL);
    flotilla_run(f, 3000);
    WANT(f, !kafka_writer_run(w, 20, 8000));
    flotilla_start(f, BROKER(other));
    WANT(f, kafka_writer_run(w, 100, 20000));

    replace_broker(o, wiped);
    WANT(f, sysadmin_settle(o, 60000));
    assert_int_equal(flotilla_hosted(f, wiped), 1);
    flotilla_kill(f, BROKER(other), SIM_KILL); /* under its new id it is worth a majority */
    WANT(f, kafka_writer_run(w, 100, 20000));
    flotilla_start(f, BROKER(other));
    read_and_check(f, k, "orders", w, NULL);
    sysadmin_free(o);
    end(f, k);
}

TEST(a_wiped_broker_is_held_and_does_not_vote_under_its_old_id)
{
    sim_for_seeds(1, 3, broker_wiped, NULL);
}

/* It hangs at the moment it gets its vote. Beside a lost one that still has a vote, too, it would be needed
 * for every majority: three of four. */
static void successor_hangs(void *arg, uint64_t seed)
{
    struct flotilla *f = three_and_three(seed);
    struct sysadmin *o = sysadmin_new(f, "desk");
    struct kafka *k = kafka_new(f, "client", (int[]){ 1, 2, 3, 0 });
    create(k, "orders", 1, 3);
    struct kafka_writer *w = kafka_writer_new(k, "w", "orders", 0, brisk);
    WANT(f, kafka_writer_run(w, 100, 20000));
    int leader = flotilla_partition_leader(f, "orders", 0), wiped = leader % 3 + 1, standby = 0;
    flotilla_kill(f, BROKER(wiped), SIM_KILL);
    flotilla_wipe(f, BROKER(wiped));
    flotilla_start(f, BROKER(wiped));
    flotilla_run(f, 3000);
    replace_broker(o, wiped);
    for (int ms = 0; ms < 20000; ms++) {
        if (flotilla_partition_standby(f, "orders", 0, &leader, &standby) == 0 && standby != 0)
            break;
        flotilla_run(f, 1);
    }
    assert_int_equal(standby, wiped);
    WANT(f, flotilla_partition_standby(f, "orders", 0, &leader, &standby) == 0); /* it votes */

    sim_process_pause(flotilla_process(f, BROKER(wiped)));
    WANT(f, kafka_writer_run(w, 100, 10000));
    sim_process_resume(flotilla_process(f, BROKER(wiped)));
    WANT(f, sysadmin_settle(o, 60000));
    read_and_check(f, k, "orders", w, NULL);
    sysadmin_free(o);
    end(f, k);
}

TEST(a_successor_that_hangs_stops_no_writer)
{
    sim_for_seeds(1, 3, successor_hangs, NULL);
}

/* What a broker had sent before it was cut off, killed and wiped arrives after those who come in its place
 * have been met: TCP resends for as long as it takes. */
static void late_words_of_a_wiped_one(void *arg, uint64_t seed)
{
    struct flotilla *f = begin(seed, 1, 3);
    struct sysadmin *o = sysadmin_new(f, "desk");
    struct kafka *k = kafka_new(f, "client", (int[]){ 1, 2, 3, 0 });
    create(k, "orders", 1, 3);
    int leader = flotilla_partition_leader(f, "orders", 0), wiped = leader % 3 + 1;
    for (int i = 0; i < 3; i++) { /* its folder has counted */
        flotilla_kill(f, BROKER(wiped), SIM_KILL);
        flotilla_start(f, BROKER(wiped));
        flotilla_run(f, 1000);
    }
    WANT(f, flotilla_partition_leader(f, "orders", 0) == leader);
    struct sim_process *here = flotilla_process(f, BROKER(leader));
    sim_cut(here, flotilla_process(f, BROKER(wiped)), SIM_BOTH_WAYS);
    flotilla_run(f, 1500);
    flotilla_kill(f, BROKER(wiped), SIM_KILL);
    flotilla_wipe(f, BROKER(wiped));
    flotilla_start(f, BROKER(wiped));
    flotilla_run(f, 1000);
    replace_broker(o, wiped);
    flotilla_run(f, 3000);
    sim_options(flotilla_sim(f))->heal_us = (struct sim_range){ 3000000, 3000000 };
    sim_heal_all(flotilla_sim(f));
    flotilla_run(f, 4000);
    WANT(f, sysadmin_settle(o, 60000));
    assert_int_equal(flotilla_hosted(f, wiped), 1);

    int other = wiped % 3 + 1;
    flotilla_kill(f, BROKER(other), SIM_KILL); /* who came in its place is worth a majority */
    struct kafka_writer *w = kafka_writer_new(k, "w", "orders", 0, brisk);
    WANT(f, kafka_writer_run(w, 20, 20000));
    flotilla_start(f, BROKER(other));
    read_and_check(f, k, "orders", w, NULL);
    sysadmin_free(o);
    end(f, k);
}

TEST(the_last_words_of_a_wiped_broker_silence_nobody)
{
    sim_for_seeds(1, 4, late_words_of_a_wiped_one, NULL);
}

/* What a controller had told its old folder waits for the broker, and reaches the new one. */
static void wiped_while_it_is_told_to_start(void *arg, uint64_t seed)
{
    struct flotilla *f = three_and_three(seed);
    struct kafka *k = kafka_new(f, "client", (int[]){ 1, 2, 3, 0 });
    flotilla_kill(f, BROKER(3),
                  SIM_POWER_LOSS); /* without a word: it counts as alive for a while */
    flotilla_wipe(f, BROKER(3));
    flotilla_start(f, BROKER(3));
    flotilla_run(f, 500);
    create(k, "first", 1, 3);  /* the link turns out to be dead; two of three run */
    create(k, "orders", 1, 3); /* the third is told to run this one when its link is up */
    flotilla_run(f, 25000);
    assert_int_equal(flotilla_hosted(f, 3), 0); /* P6: who knows what it had promised? */
    end(f, k);
}

TEST(a_start_that_waited_for_a_broker_is_not_for_its_new_folder)
{
    sim_for_seeds(11, 6, wiped_while_it_is_told_to_start, NULL); /* 11 and 16 have found it */
}

/* Somebody copied its file: an empty one says that it is broker 2, too, and is the first whom controllers hear
 * that have just started. */
static void namesake(void *arg, uint64_t seed)
{
    char state_of[32];
    struct flotilla_opts o = { .controllers = 3, .brokers = 4, .namesake = 2 };
    struct flotilla *f = flotilla_new(seed, &o);
    for (int i = 1; i <= 3; i++) flotilla_start(f, CONTROLLER(i));
    for (int i = 1; i <= 3; i++) flotilla_start(f, BROKER(i));
    flotilla_settle(f, 20000);
    struct sysadmin *a = sysadmin_new(f, "desk");
    struct kafka *k = kafka_new(f, "client", (int[]){ 1, 2, 3, 0 });
    create(k, "orders", 1, 3);
    flotilla_start(f, BROKER(4));
    flotilla_run(f, 3000);
    for (int i = 1; i <= 3; i++) flotilla_kill(f, CONTROLLER(i), SIM_KILL);
    flotilla_run(f, 3000);
    for (int i = 1; i <= 3; i++) flotilla_start(f, CONTROLLER(i));
    flotilla_run(f, 30000);
    sysadmin_broker_state(a, 2, state_of);
    assert_string_equal(state_of, "active");
    sysadmin_free(a);
    end(f, k);
}

TEST(a_namesake_takes_no_brokers_place)
{
    sim_for_seeds(1, 6, namesake, NULL);
}

/* Broker 2 was away, an empty one was started for it, and nobody stopped that when 2 was back. */
static void namesake_stays(void *arg, uint64_t seed)
{
    struct flotilla_opts o = { .controllers = 1, .brokers = 4, .namesake = 2 };
    struct flotilla *f = flotilla_new(seed, &o);
    flotilla_start(f, CONTROLLER(1));
    for (int i = 1; i <= 3; i++) flotilla_start(f, BROKER(i));
    flotilla_settle(f, 20000);
    struct kafka *k = kafka_new(f, "client", (int[]){ 1, 2, 3, 0 });
    create(k, "orders", 1, 3);
    flotilla_kill(f, BROKER(2), SIM_KILL);
    flotilla_start(f, BROKER(4));
    flotilla_run(f, 5000);
    flotilla_start(f, BROKER(2));
    flotilla_run(f, 5000);
    sim_link_delay(flotilla_process(f, BROKER(1)), flotilla_process(f, BROKER(2)), SIM_BOTH_WAYS,
                   (struct sim_range){ 20000, 30000 }); /* the other one is nearer */
    flotilla_kill(f, BROKER(1), SIM_KILL);
    flotilla_run(f, 3000);
    flotilla_start(f, BROKER(1));
    flotilla_run(f, 5000);
    flotilla_kill(f, BROKER(3), SIM_KILL);
    struct kafka_writer *w = kafka_writer_new(k, "w", "orders", 0, brisk);
    WANT(f, kafka_writer_run(w, 50, 30000));
    end(f, k);
}

TEST(who_comes_back_is_let_in_though_a_namesake_stays)
{
    sim_for_seeds(1, 6, namesake_stays, NULL);
}

/* ---- old copies ---- */

/* Somebody tried an empty folder first, and gave the old one up. Then no controller is there to tell. */
static void replace_and_wipe(struct flotilla *f, int broker)
{
    struct sysadmin *o = sysadmin_new(f, "desk");
    flotilla_start(f, BROKER(broker));
    flotilla_run(f, 10000);
    replace_broker(o, broker);
    flotilla_run(f, 1000);
    sysadmin_free(o);
    flotilla_kill(f, BROKER(broker), SIM_KILL);
    flotilla_wipe(f, BROKER(broker));
    for (int i = 1; i <= 3; i++) flotilla_kill(f, CONTROLLER(i), SIM_KILL);
}

enum restored { AT_ONCE, AFTER_AN_EMPTY_ONE, AFTER_A_RUN_ALONE, AFTER_A_RUN_AMONG_CONTROLLERS };

/* Cut off from the nodes from `first` on, for longer than it is behind, and with more starts than the real folder had. */
static void run_apart(struct flotilla *f, int node, int first)
{
    for (int i = first; i <= FLOTILLA_NODES; i++)
        if (i != node && flotilla_process(f, i) != NULL)
            sim_cut(flotilla_process(f, i), flotilla_process(f, node), SIM_BOTH_WAYS);
    for (int i = 0; i < 3; i++) {
        flotilla_start(f, node);
        flotilla_run(f, 10000);
        flotilla_kill(f, node, SIM_KILL);
    }
    sim_heal_all(flotilla_sim(f));
}

/* A broker is given a copy of its folder that is some seconds old: it has forgotten what it promised last.
 * With the one that was cut off it would be a majority that knows nothing of what was acknowledged. */
static void broker_restored(void *arg, uint64_t seed)
{
    enum restored how = *(const enum restored *)arg;
    struct flotilla *f = three_and_three(seed);
    struct sim_disk *backup = sim_disk_new(flotilla_sim(f), NULL);
    struct kafka *k = kafka_new(f, "client", (int[]){ 1, 2, 3, 0 });
    create(k, "orders", 1, 3);
    struct kafka_writer *w = kafka_writer_new(k, "w", "orders", 0, brisk);
    WANT(f, kafka_writer_run(w, 100, 20000));
    int leader = flotilla_partition_leader(f, "orders", 0);
    int restored = leader % 3 + 1, cut_off = restored % 3 + 1;
    sim_disk_copy(backup, "data", flotilla_disk(f, BROKER(restored)), "data");
    flotilla_run(f, 10000);

    for (int i = 1; i <= 3; i++)
        if (i != cut_off)
            sim_cut(flotilla_process(f, BROKER(i)), flotilla_process(f, BROKER(cut_off)),
                    SIM_BOTH_WAYS);
    WANT(f, kafka_writer_run(w, 100, 20000));
    flotilla_kill(f, BROKER(leader), SIM_POWER_LOSS);
    flotilla_kill(f, BROKER(restored), SIM_POWER_LOSS);
    sim_heal_all(flotilla_sim(f));
    flotilla_wipe(f, BROKER(restored));
    if (how == AFTER_AN_EMPTY_ONE) replace_and_wipe(f, restored);
    sim_disk_copy(flotilla_disk(f, BROKER(restored)), "data", backup, "data");
    if (how == AFTER_A_RUN_ALONE) run_apart(f, BROKER(restored), CONTROLLER(1));
    if (how == AFTER_A_RUN_AMONG_CONTROLLERS) run_apart(f, BROKER(restored), BROKER(1));
    flotilla_start(f, BROKER(restored));
    WANT(f, !kafka_writer_run(w, 1, 10000));

    flotilla_start_all(f);
    WANT(f, kafka_writer_run(w, 100, 20000));
    read_and_check(f, k, "orders", w, NULL);
    end(f, k);
}

TEST(a_folder_from_an_old_copy_votes_no_more)
{
    sim_for_seeds(1, 3, broker_restored, &(enum restored){ AT_ONCE });
    sim_for_seeds(1, 3, broker_restored, &(enum restored){ AFTER_AN_EMPTY_ONE });
}

TEST(nor_when_it_has_run_where_nobody_heard_it)
{
    sim_for_seeds(1, 2, broker_restored, &(enum restored){ AFTER_A_RUN_ALONE });
}

/* Those that follow have not heard its age since their link came up, and say yes. */
TEST(nor_when_only_the_leading_controller_has_refused_it)
{
    sim_for_seeds(1, 2, broker_restored, &(enum restored){ AFTER_A_RUN_AMONG_CONTROLLERS });
}

/* The first batch of who got such an id would be taken for a repeat: acknowledged, and never written. */
TEST(nor_does_it_hand_out_producer_ids_once_more)
{
    struct flotilla *f = three_and_three(1);
    struct sim_disk *backup = sim_disk_new(flotilla_sim(f), NULL);
    struct kafka *k = kafka_new(f, "client", (int[]){ 1, 0 });
    flotilla_run(f, 1000);
    sim_disk_copy(backup, "data", flotilla_disk(f, BROKER(1)), "data");
    flotilla_stop(f, BROKER(1));
    flotilla_start(f, BROKER(1));
    int64_t id = kafka_init_producer(k, 5000);
    assert_true(id >= 0);
    flotilla_run(f, 10000);
    flotilla_kill(f, BROKER(1), SIM_KILL);
    flotilla_wipe(f, BROKER(1));
    sim_disk_copy(flotilla_disk(f, BROKER(1)), "data", backup, "data");
    flotilla_start(f, BROKER(1));
    assert_int_not_equal(kafka_init_producer(k, 20000), id);
    end(f, k);
}
