/* Randomized runs of a standby on a bad day. Applications run (failover_apps.h) while the operator slips
 * and the source falters. Then the source meets a disaster, and they follow the failover. For more seeds:
 *
 *     SIM_SEEDS=500 build/release/tests/sim_storm_failover */
#include "tests/lib/c/test.h"
#include "tests/sim/cluster/failover_apps.h"
#include "tests/sim/cluster/mirror_offsets.h"
#include "tests/sim/cluster/mirror_story.h"

enum { STEP_MS = 1500, EVENT_MS = 14000, EVENTS = 8 };

static struct failover_apps *apps;

static uint64_t dice(uint64_t sides)
{
    return sim_random(flotilla_sim(t.target.f), sides);
}

static void work_for(uint64_t ms)
{
    for (uint64_t until_ms = now_ms() + ms; now_ms() < until_ms;) {
        failover_apps_step(apps);
        flotilla_run(t.target.f, dice(STEP_MS));
        failover_apps_inspect(apps);
    }
}

static void restart(struct served_cluster *c, int node)
{
    flotilla_kill(c->f, node, SIM_POWER_LOSS);
    flotilla_run(c->f, dice(STEP_MS));
    flotilla_start(c->f, node);
    flotilla_settle(c->f, PATIENCE_MS);
}

/* ---- the operator ---- */

/* The controller may die while the command is under way, and the operator then repeats it. */
static void command(struct alter_mirror_request q)
{
    if (dice(3) == 0) {
        struct story_ask interrupted;
        struct writer w;
        writer_init(&w, NULL);
        alter_mirror_request_encode(&w, 0, &q);
        story_ask_start(&interrupted, TARGET, API_ALTER_MIRROR, 0, &w);
        flotilla_run(t.target.f, dice(10));
        restart(TARGET, CONTROLLER(1));
        EVENTUALLY(interrupted.is_done);
    }
    mirror_admin_require(TARGET, &q);
}

static void pause_the_results(void)
{
    command(step_of(ALTER_MIRROR_ACTION_PAUSE, FAILOVER_OUTPUT));
}

static void pause_everything(void)
{
    command(step_of(ALTER_MIRROR_ACTION_PAUSE, ""));
}

static void resume(void)
{
    command(step_of(ALTER_MIRROR_ACTION_RESUME, ""));
}

static void cancel_a_promotion(void)
{
    resume();
    command(step_of(ALTER_MIRROR_ACTION_HOLD, ""));
    work_for(STEP_MS);
    command(step_of(ALTER_MIRROR_ACTION_CANCEL_PROMOTION, ""));
}

/* None of this may stop the applications, which use that cluster. */
static void use_the_wrong_cluster(void)
{
    char text[512];
    struct alter_mirror_request q = step_of(ALTER_MIRROR_ACTION_FAILOVER, "");
    assert_int_equal(mirror_admin_alter(SOURCE, &q, text), status_code(STATUS_NOT_FOUND));
    q = creation_from(TARGET);
    q.is_reverse = dice(2) == 0;
    mirror_admin_require(SOURCE, &q);
    work_for(dice(EVENT_MS));
    q = step_of(ALTER_MIRROR_ACTION_DELETE, "");
    q.unpromoted_topics = ALTER_MIRROR_UNPROMOTED_TOPICS_DELETE;
    mirror_admin_require(SOURCE, &q);
}

static void drill(void)
{
    struct alter_mirror_request q = mirror_admin_request(ALTER_MIRROR_ACTION_RESUME_GROUPS);
    q.groups = words_of(FAILOVER_GROUP);
    resume();
    mirror_offsets_commit(TARGET, FAILOVER_GROUP, FAILOVER_INPUT, 0, 0);
    EVENTUALLY(contains(findings(), "group_diverged"));
    command(q);
    EVENTUALLY(mirror_offsets_read(TARGET, FAILOVER_GROUP, FAILOVER_INPUT, 0) > 0);
}

/* ---- faults ---- */

static void delay_source(uint32_t max_us)
{
    for (int n = 1; n <= flotilla_brokers(t.target.f); n++)
        sim_link_delay(flotilla_process(t.source.f, BROKER(1)),
                       flotilla_process(t.target.f, BROKER(n)), SIM_BOTH_WAYS,
                       (struct sim_range){ max_us / 10, max_us });
}

static void slow_the_source_down(void)
{
    delay_source(1500000);
    work_for(dice(EVENT_MS));
    delay_source(30000);
}

static void cut_the_link(void)
{
    clusters_cut(t.source.f, t.target.f);
    work_for(dice(EVENT_MS));
    clusters_heal(t.source.f, t.target.f);
}

static void restart_a_broker(void)
{
    struct served_cluster *c = dice(2) == 0 ? SOURCE : TARGET;
    restart(c, BROKER(1 + (int)dice((uint64_t)flotilla_brokers(c->f))));
}

/* ---- disasters ---- */

static void lose_the_source(void)
{
    flotilla_kill(t.source.f, BROKER(1), SIM_POWER_LOSS);
    flotilla_kill(t.source.f, CONTROLLER(1), SIM_POWER_LOSS);
}

static void lose_the_source_disks(void)
{
    lose_the_source();
    flotilla_wipe(t.source.f, BROKER(1));
    flotilla_wipe(t.source.f, CONTROLLER(1));
    flotilla_start_all(t.source.f);
}

static void recreate_the_input(void)
{
    assert_int_equal(kafka_delete_topic(t.source.client, FAILOVER_INPUT, PATIENCE_MS, NULL), 0);
    EVENTUALLY(kafka_create_topic(t.source.client, FAILOVER_INPUT, 1, 1, PATIENCE_MS, NULL) == 0);
    mirror_offsets_commit(SOURCE, FAILOVER_GROUP, FAILOVER_INPUT, 0, dice(2) == 0 ? 0 : 1000);
}

/* ---- the run ---- */

static void start_standby(uint64_t seed)
{
    struct flotilla_opts source = { ONE_BROKER,
                                    .broker_sets = { "offsets.topic.num.partitions=1" } };
    struct flotilla_opts target = source;
    target.brokers = seed % 2 == 0 ? 3 : 1;
    mirror_story_begin(seed, &source, &target);
    create(t.source.client, FAILOVER_INPUT, 1, 1);
    create(t.source.client, FAILOVER_OUTPUT, 1, 1);
    apps = failover_apps_new(&t);
    failover_apps_step(apps);
    start_mirror("", "");
    await_end(TARGET, FAILOVER_INPUT, 1);
    await_end(TARGET, FAILOVER_OUTPUT, 1);
    EVENTUALLY(failover_apps_inspect(apps));
}

static void one_storm(void *arg, uint64_t seed)
{
    static void (*const events[])(void) = {
        pause_the_results,    pause_everything,      resume,
        cancel_a_promotion,   use_the_wrong_cluster, drill,
        slow_the_source_down, cut_the_link,          restart_a_broker,
    };
    static void (*const disasters[])(void) = { lose_the_source, lose_the_source_disks,
                                               recreate_the_input };
    start_standby(seed);
    pause_the_results();
    work_for(EVENT_MS);
    for (int i = 0; i < EVENTS; i++) {
        events[dice(sizeof events / sizeof *events)]();
        work_for(dice(EVENT_MS));
    }
    if (dice(4) > 0) { /* the standby sees no sign of the last records */
        clusters_cut(t.source.f, t.target.f);
        for (uint64_t left = 1 + dice(EVENTS); left > 0; left--) failover_apps_step(apps);
    }
    disasters[seed % (sizeof disasters / sizeof *disasters)]();
    clusters_heal(t.source.f, t.target.f);
    flotilla_run(t.target.f, dice(EVENT_MS));
    command(step_of(ALTER_MIRROR_ACTION_FAILOVER, ""));
    failover_apps_follow(apps);
    for (int i = 0; i < 3; i++) failover_apps_step(apps);
    failover_apps_judge(apps);
    failover_apps_free(apps);
    mirror_story_end(NULL);
}

TEST(failover_brings_back_what_the_status_claimed_under_all_faults)
{
    sim_for_seeds(1, 3, one_storm, NULL);
}
