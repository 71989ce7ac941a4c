/* A majority of the controllers' data folders is lost, and the metadata goes on from one of them. */
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "broker/broker.h"
#include "controller/controller.h"
#include "tests/lib/c/test.h"
#include "tests/sim/cluster/flotilla_kafka.h"
#include "tests/sim/cluster/flotilla_sysadmin.h"

#define WANT(f, fact)                                                                              \
    do {                                                                                           \
        if (!(fact)) {                                                                             \
            flotilla_print(f);                                                                     \
            fail_msg("%s", #fact);                                                                 \
        }                                                                                          \
    } while (0)

static const struct sim_range brisk = { 5, 40 };
static const char attic[] = "attic"; /* where the lost folders are until somebody finds them */

struct story {
    struct flotilla *f;
    struct sysadmin *o;
    struct kafka *k;
    struct kafka_writer *w;
    int survivor, lost[2];
    char text[2048];
};

static void create(struct story *s, const char *topic)
{
    char why[256] = "";
    int16_t error = kafka_create_topic(s->k, topic, 1, 3, 20000, why);
    if (error == 0) return;
    flotilla_print(s->f);
    fail_msg("CreateTopics %s: %d: %s", topic, error, why);
}

static void burn(struct story *s, int controller)
{
    struct sim_disk *disk = flotilla_disk(s->f, CONTROLLER(controller));
    flotilla_kill(s->f, CONTROLLER(controller), SIM_KILL);
    sim_disk_copy(disk, attic, disk, "data");
    flotilla_wipe(s->f, CONTROLLER(controller));
}

/* Three and three, one topic that is written to; then two controllers burn. */
static void begin(struct story *s, uint64_t seed)
{
    struct flotilla_opts o = { .controllers = 3, .brokers = 3 };
    *s = (struct story){ .f = flotilla_new(seed, &o) };
    flotilla_start_all(s->f);
    flotilla_settle(s->f, 20000);
    s->k = kafka_new(s->f, "client", (int[]){ 1, 2, 3, 0 });
    s->o = sysadmin_new(s->f, "desk");
    create(s, "orders");
    s->w = kafka_writer_new(s->k, "w", "orders", 0, brisk);
    WANT(s->f, kafka_writer_run(s->w, 50, 20000));
    s->survivor = (int)(seed % 3) + 1;
    for (int i = 0; i < 2; i++) s->lost[i] = (s->survivor + i) % 3 + 1;
    for (int i = 0; i < 2; i++) burn(s, s->lost[i]);
    WANT(s->f, kafka_writer_run(s->w, 50, 20000));
    WANT(s->f, flotilla_leader(s->f) == 0 || flotilla_leader(s->f) == s->survivor);
}

static void recover(struct story *s)
{
    if (flotilla_is_alive(s->f, CONTROLLER(s->survivor)))
        flotilla_kill(s->f, CONTROLLER(s->survivor), SIM_KILL);
    if (flotilla_recover(s->f, CONTROLLER(s->survivor), s->text)) return;
    flotilla_print(s->f);
    fail_msg("not recovered: %s", s->text);
}

static bool survivor_leads(void *arg)
{
    const struct story *s = arg;
    struct controller *c = flotilla_controller(s->f, s->survivor);
    return c != NULL && controller_leads(c);
}

static void start_survivor(struct story *s)
{
    flotilla_start(s->f, CONTROLLER(s->survivor));
    WANT(s->f, flotilla_run_until(s->f, survivor_leads, s, 5000));
}

/* It is dead; `replaces`: itself, or -1. */
static void add_empty(struct story *s, int controller, int replaces)
{
    char words[512], name[32];
    struct admin_command_request q = sysadmin_request(ADMIN_COMMAND_KIND_CONTROLLER_ADD);
    flotilla_wipe(s->f, CONTROLLER(controller));
    flotilla_start(s->f, CONTROLLER(controller));
    flotilla_run(s->f, 1000);
    q.node_id = controller;
    q.replaces = replaces;
    q.host = slice_of_text(flotilla_name(CONTROLLER(controller), name));
    q.port = 9190;
    int error = sysadmin_command(s->o, &q, 20000, words);
    if (error != 0) fail_msg("controller add: %d: %s", error, words);
}

static void all_vote(struct story *s)
{
    for (int i = 0; i < 200 && !sysadmin_sees_all_vote(s->o); i++) flotilla_run(s->f, 100);
    WANT(s->f, sysadmin_sees_all_vote(s->o));
}

/* What was acknowledged is there, and no broker had to be touched. */
static void end(struct story *s)
{
    kafka_writer_stop(s->w);
    for (int i = 0; i < 300 && !kafka_writer_is_idle(s->w); i++) flotilla_run(s->f, 100);
    struct kafka_log *log = kafka_read(s->k, "orders", 0, 20000);
    WANT(s->f, log != NULL);
    kafka_check(log, &s->w, 1, NULL);
    kafka_log_free(log);
    sysadmin_free(s->o);
    kafka_free(s->k);
    flotilla_free(s->f);
}

static void the_story(void *arg, uint64_t seed)
{
    struct story s;
    begin(&s, seed);
    recover(&s);
    assert_non_null(strstr(s.text, "(topics: 1)"));
    start_survivor(&s);
    create(&s, "second");
    for (int i = 0; i < 2; i++) add_empty(&s, s.lost[i], -1);
    flotilla_settle(s.f, 20000);
    all_vote(&s);
    create(&s, "third");

    flotilla_kill(s.f, CONTROLLER(s.survivor), SIM_KILL); /* the two newcomers are enough */
    create(&s, "fourth");
    flotilla_start(s.f, CONTROLLER(s.survivor));
    flotilla_settle(s.f, 20000);
    WANT(s.f, sysadmin_settle(s.o, 20000));
    end(&s);
}

TEST(a_lost_majority_of_controllers_is_founded_anew_from_one_folder)
{
    sim_for_seeds(1, 3, the_story, NULL);
}

/* ---- those that were lost are found ---- */

static void find(struct story *s, int controller)
{
    struct sim_disk *disk = flotilla_disk(s->f, CONTROLLER(controller));
    flotilla_wipe(s->f, CONTROLLER(controller));
    sim_disk_copy(disk, "data", disk, attic);
    flotilla_start(s->f, CONTROLLER(controller));
}

/* The image is the survivor's, and so are the orders that this broker obeys. */
static bool obeys_survivor(struct story *s, int broker)
{
    struct broker *b = flotilla_broker(s->f, broker);
    const struct controller *c = flotilla_controller(s->f, s->survivor);
    return agent_is_registered(b->agent) &&
           cluster_version(b->cluster) == store_facts(metadata_group_store(c->metadata))->version;
}

static void all_obey_survivor(struct story *s)
{
    for (int i = 1; i <= 3; i++) {
        for (int j = 0; j < 300 && !obeys_survivor(s, i); j++) flotilla_run(s->f, 100);
        WANT(s->f, obeys_survivor(s, i));
    }
}

/* Both at once: they are a majority of what was, and lead it. */
static void old_majority_returns(void *arg, uint64_t seed)
{
    struct story s;
    begin(&s, seed);
    recover(&s);
    start_survivor(&s);
    all_obey_survivor(&s);
    for (int i = 0; i < 2; i++) find(&s, s.lost[i]);
    flotilla_run(s.f, 5000);
    WANT(s.f, controller_leads(flotilla_controller(s.f, s.lost[0])) ||
                  controller_leads(flotilla_controller(s.f, s.lost[1])));

    for (int i = 1; i <= 3; i++) { /* who starts anew asks all of them */
        flotilla_kill(s.f, BROKER(i), SIM_POWER_LOSS);
        flotilla_start(s.f, BROKER(i));
        WANT(s.f, kafka_writer_run(s.w, 50, 20000));
    }
    create(&s, "second");
    all_obey_survivor(&s);

    for (int i = 0; i < 2; i++) flotilla_kill(s.f, CONTROLLER(s.lost[i]), SIM_KILL);
    for (int i = 0; i < 2; i++) add_empty(&s, s.lost[i], -1);
    flotilla_settle(s.f, 20000);
    all_vote(&s);
    WANT(s.f, sysadmin_settle(s.o, 20000));
    end(&s);
}

TEST(the_others_may_come_back_and_lead_nobody)
{
    sim_for_seeds(1, 3, old_majority_returns, NULL);
}

/* It knows of no newer term, and some ask the old ones first. */
static void broker_slept_through(void *arg, uint64_t seed)
{
    struct story s;
    begin(&s, seed);
    flotilla_kill(s.f, BROKER(3), SIM_KILL);
    recover(&s);
    start_survivor(&s);
    for (int i = 0; i < 2; i++) find(&s, s.lost[i]);
    flotilla_run(s.f, 5000);
    flotilla_start(s.f, BROKER(3));
    all_obey_survivor(&s);
    end(&s);
}

TEST(a_broker_that_slept_through_a_recovery_leaves_the_old_ones)
{
    sim_for_seeds(1, 3, broker_slept_through, NULL);
}

/* In the place of the one that was added for it. */
static void one_old_one_returns(void *arg, uint64_t seed)
{
    struct story s;
    begin(&s, seed);
    recover(&s);
    start_survivor(&s);
    for (int i = 0; i < 2; i++) add_empty(&s, s.lost[i], -1);
    flotilla_settle(s.f, 20000);
    all_vote(&s);
    flotilla_kill(s.f, CONTROLLER(s.lost[0]), SIM_KILL);
    find(&s, s.lost[0]);
    flotilla_run(s.f, 5000);
    WANT(s.f, !flotilla_node_is_ready(s.f, CONTROLLER(s.lost[0])));
    create(&s, "second");
    WANT(s.f, kafka_writer_run(s.w, 50, 20000));

    flotilla_kill(s.f, CONTROLLER(s.lost[0]), SIM_KILL);
    add_empty(&s, s.lost[0], s.lost[0]);
    flotilla_settle(s.f, 20000);
    all_vote(&s);
    end(&s);
}

TEST(an_old_controller_that_comes_back_disturbs_nobody)
{
    sim_for_seeds(1, 3, one_old_one_returns, NULL);
}

/* ---- crashes ---- */

static bool is_power_loss(void *arg, int node)
{
    return true;
}

static void power_lost_while_recovering(void *arg, uint64_t seed)
{
    struct story s;
    begin(&s, seed);
    flotilla_on_death(s.f, is_power_loss, NULL);
    struct sim_disk *disk = flotilla_disk(s.f, CONTROLLER(s.survivor));
    flotilla_kill(s.f, CONTROLLER(s.survivor), SIM_POWER_LOSS);
    for (uint64_t n = 5; n < 80; n += 5 + sim_random(flotilla_sim(s.f), 10)) {
        sim_disk_crash_at(disk, n, SIM_POWER_LOSS);
        if (flotilla_recover(s.f, CONTROLLER(s.survivor), s.text)) break;
    }
    sim_disk_crash_at(disk, 0, SIM_POWER_LOSS);
    recover(&s);
    start_survivor(&s);
    create(&s, "second");
    WANT(s.f, kafka_writer_run(s.w, 50, 20000));
    end(&s);
}

TEST(a_recovery_goes_on_after_each_loss_of_power)
{
    sim_for_seeds(1, 5, power_lost_while_recovering, NULL);
}
