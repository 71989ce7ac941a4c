/* Randomized runs of a standby's whole life. An order pipeline, a queue and short-lived topics keep the
 * primary busy. The operator uses the real CLI: it makes drills, follows every remedy of `cluster status`, and
 * switches and returns at random moments. For more seeds:
 *
 *     SIM_SEEDS=500 build/release/tests/sim_storm_standby
 *
 * S5  The remedies end every problem without giving up the application's topics, and every
 *     promotion and return then succeeds. */
#include "tests/lib/c/test.h"
#include "tests/sim/cluster/mirror_story.h"
#include "tests/sim/cluster/order_pipeline.h"
#include "tests/sim/cluster/scratch_topics.h"
#include "tests/sim/cluster/sim_operator.h"
#include "tests/sim/cluster/work_queue.h"

enum { STEP_MS = 1500, EVENT_MS = 14000, EVENTS_MAX = 8, CYCLES = 2, ATTEMPTS = 6 };
/* A check allows settings to be older than its limit by the time between two comparisons. */
enum { MAX_AGE_MS = 15000, METADATA_AGE_MS = MAX_AGE_MS + 30000, RECOVERY_MS = 180000 };

#define PRIMARY SOURCE
#define STANDBY TARGET
#define RETURN "mirror return m --to " SOURCE_PREFIX "controller1:9190 --tails /tails --yes"
#define PICK(table) ((table)[dice(sizeof(table) / sizeof *(table))])
#define BROKEN(...) kafka_fail(STANDBY->client, __VA_ARGS__)

static struct order_pipeline *pipeline;
static struct work_queue *queue;
static struct scratch_topics scratch;
static struct sim_operator at_standby, at_primary;

static uint64_t dice(uint64_t sides)
{
    return sim_random(flotilla_sim(STANDBY->f), sides);
}

static void announce(const char *what)
{
    TRACE_INFO(STANDBY->client->env->trace, "event: %s", what);
}

static void require(const char *command)
{
    announce(command);
    if (operator_runs(&at_standby, "%s", command) != 0) BROKEN("%s: %s", command, at_standby.error);
}

static void step_applications(void)
{
    order_pipeline_step(pipeline);
    work_queue_step(queue);
}

static void judge_applications(void)
{
    order_pipeline_judge(pipeline);
    work_queue_judge(queue);
}

/* ---- watching the standby ---- */

/* The status only says how much the applications may expect. Their own reads then decide. */
static bool check_standby(void)
{
    int64_t asked_ms = (int64_t)now_ms();
    const struct describe_mirrors_mirror *m = describe();
    if (m->records_age_ms >= 0) order_pipeline_promise(pipeline, asked_ms - m->records_age_ms);
    if (operator_runs(&at_standby, "mirror status m --check --max-age %dms", MAX_AGE_MS) != 0)
        return false;
    order_pipeline_promise(pipeline, asked_ms - MAX_AGE_MS);
    work_queue_promise(queue, asked_ms - MAX_AGE_MS);
    scratch_topics_compare(&scratch, PRIMARY, STANDBY, asked_ms - METADATA_AGE_MS);
    return true;
}

/* A short pause fails the check, but is no problem of the cluster yet. */
static void follow_advice_of_check(void)
{
    static const char prefix[] = "run: flotilla ";
    const char *advice = strstr(at_standby.error, prefix);
    if (advice == NULL) return;
    advice += strlen(prefix);
    operator_runs(&at_standby, "%.*s --yes", (int)strcspn(advice, "\n"), advice);
}

/* Returns whether no problem was listed, and the check has passed. */
static bool follow_a_remedy(void)
{
    bool is_clear = operator_step(&at_standby), has_passed = is_clear && check_standby();
    if (is_clear && !has_passed) follow_advice_of_check();
    const struct string_array *excluded = &describe()->selection.topic_excludes;
    for (uint32_t i = 0; i < excluded->n; i++)
        if (!scratch_topics_give_up(&scratch, excluded->at[i]))
            BROKEN("S5: a remedy has excluded %s", arena_text(&arena, excluded->at[i]));
    return has_passed;
}

static void work_for(uint64_t ms)
{
    for (uint64_t until_ms = now_ms() + ms; now_ms() < until_ms;) {
        step_applications();
        flotilla_run(STANDBY->f, dice(STEP_MS));
        order_pipeline_observe(pipeline, STANDBY);
        if (dice(3) == 0) check_standby();
    }
}

/* ---- events while the primary is in use ---- */

static void follow_all_remedies(void)
{
    announce(__func__);
    for (uint64_t deadline_ms = now_ms() + RECOVERY_MS; !follow_a_remedy();) {
        if (now_ms() > deadline_ms)
            BROKEN("S5: the remedies do not end the problem %s\n%s", at_standby.problem,
                   at_standby.error);
        step_applications();
        flotilla_run(STANDBY->f, STEP_MS);
    }
}

static void change_a_scratch_topic(void)
{
    announce(__func__);
    scratch_topics_change(&scratch, PRIMARY);
}

static void drill(void)
{
    announce(__func__);
    if (dice(3) > 0) order_pipeline_drill(pipeline, STANDBY);
    if (dice(3) > 0) work_queue_drill(queue, STANDBY);
}

static void replay_jobs(void)
{
    announce(__func__);
    work_queue_replay(queue);
}

static void pause_a_topic(void)
{
    static const char *const topics[] = { PIPELINE_STAGING, PIPELINE_INPUT,  PIPELINE_SHUFFLE,
                                          PIPELINE_OUTPUT,  WORK_QUEUE_JOBS, WORK_QUEUE_DONE };
    require(arena_printf(&arena, "mirror pause m %s", PICK(topics)));
}

/* The source cannot be idle for long enough within this time. */
static void fail_to_promote(void)
{
    announce(__func__);
    scratch_topics_change(&scratch, PRIMARY);
    step_applications();
    assert_int_not_equal(operator_runs(&at_standby, "mirror promote m --wait --yes --timeout 3s"),
                         0);
    assert_int_equal(describe()->phase, MIRROR_PHASE_MIRRORING);
}

static void cut_the_link(void)
{
    announce(__func__);
    clusters_cut(PRIMARY->f, STANDBY->f);
    work_for(dice(EVENT_MS));
    clusters_heal(PRIMARY->f, STANDBY->f);
}

static void restart_a_node(void)
{
    struct flotilla *f = dice(2) == 0 ? PRIMARY->f : STANDBY->f;
    int node = dice(3) == 0 ? CONTROLLER(1) : BROKER(1 + (int)dice((uint64_t)flotilla_brokers(f)));
    announce(arena_printf(&arena, "restart %s", flotilla_host(f, node)));
    flotilla_kill(f, node, SIM_POWER_LOSS);
    flotilla_run(f, dice(STEP_MS));
    flotilla_start(f, node);
    flotilla_settle(f, PATIENCE_MS);
}

static void use_the_primary(void)
{
    static void (*const events[])(void) = { change_a_scratch_topic,
                                            change_a_scratch_topic,
                                            drill,
                                            pause_a_topic,
                                            pause_a_topic,
                                            fail_to_promote,
                                            cut_the_link,
                                            restart_a_node,
                                            follow_all_remedies,
                                            replay_jobs };
    follow_all_remedies();
    for (uint64_t left = 1 + dice(EVENTS_MAX); left > 0; left--) {
        PICK(events)();
        work_for(dice(EVENT_MS));
    }
}

/* ---- switches ---- */

static void fail_over(void)
{
    if (dice(3) > 0) { /* the parts of the copy are then from different moments */
        follow_all_remedies();
        work_for(EVENT_MS);
        pause_a_topic();
        work_for(EVENT_MS);
    } else { /* the workers are still stopped when the primary is lost */
        follow_all_remedies();
        replay_jobs();
        flotilla_run(STANDBY->f, 2 * MAX_AGE_MS);
        check_standby();
    }
    flotilla_kill(PRIMARY->f, BROKER(1), SIM_POWER_LOSS);
    flotilla_kill(PRIMARY->f, CONTROLLER(1), SIM_POWER_LOSS);
    flotilla_run(STANDBY->f, dice(EVENT_MS));
    work_queue_observe(queue, STANDBY);
    if (dice(2) == 0) drill();
    if (dice(4) == 0) require("mirror failover m " WORK_QUEUE_JOBS " --yes --timeout 60s");
    require("mirror failover m --yes --timeout 60s");
    flotilla_run(STANDBY->f, dice(STEP_MS)); /* the first worker would end a drill at once */
    work_queue_fail_over(queue, STANDBY);
    order_pipeline_fail_over(pipeline, STANDBY);
    scratch_topics_forget(&scratch);
    flotilla_run(STANDBY->f, dice(EVENT_MS));
    flotilla_start_all(PRIMARY->f);
    flotilla_settle(PRIMARY->f, PATIENCE_MS);
}

static void switch_over(void)
{
    announce(__func__);
    if (dice(2) == 0) replay_jobs();
    if (dice(3) == 0) drill();
    for (int left = ATTEMPTS;
         operator_runs(&at_standby, "mirror promote m --wait --yes --timeout 60s") != 0; left--) {
        if (left == 0) BROKEN("S5: the promotion keeps failing: %s", at_standby.error);
        follow_all_remedies();
    }
    work_queue_move(queue, STANDBY);
    scratch_topics_compare(&scratch, PRIMARY, STANDBY, INT64_MAX);
    order_pipeline_move(pipeline, STANDBY);
}

static void use_the_standby(void)
{
    announce(__func__);
    for (uint64_t left = dice(12); left > 0; left--) {
        step_applications();
        if (dice(8) == 0) scratch_topics_change(&scratch, STANDBY);
        flotilla_run(STANDBY->f, dice(STEP_MS));
    }
}

/* A return refuses two different topics of one name, and tells the operator to delete one. */
static void run_the_return(const char *options)
{
    announce(__func__);
    for (int left = ATTEMPTS; operator_runs(&at_standby, RETURN " --timeout 90s%s", options) != 0;
         left--) {
        announce(at_standby.error);
        if (left == 0) BROKEN("S5: the return keeps failing: %s", at_standby.error);
        for (uint32_t n = 1; strstr(at_standby.error, "blocker") != NULL && n <= scratch.changes;
             n++)
            operator_runs(&at_primary, "topic delete scratch-%u --yes", n);
        operator_resolves(&at_primary, EVENT_MS);
    }
}

static void return_to_the_primary(void)
{
    if (dice(2) == 0) {
        run_the_return(" --no-promote");
        use_the_standby();
    }
    if (dice(2) == 0) {
        announce("interrupted return");
        operator_runs(&at_standby, RETURN " --timeout %dms", 500 + (int)dice(EVENT_MS));
        restart_a_node();
    }
    run_the_return("");
    scratch_topics_compare(&scratch, STANDBY, PRIMARY, INT64_MAX);
    order_pipeline_move(pipeline, PRIMARY);
    work_queue_move(queue, PRIMARY);
}

/* ---- the run ---- */

static void start_standby(uint64_t seed)
{
    struct flotilla_opts primary = { ONE_BROKER,
                                     .broker_sets = { "offsets.topic.num.partitions=2",
                                                      "log.retention.check.interval.ms=3s" } };
    struct flotilla_opts standby = primary;
    standby.brokers = seed % 3 == 0 ? 3 : 1;
    bool has_queue_retention = seed % 2 == 1;
    /* Retention then runs between the steps of a switch. */
    if (has_queue_retention) standby.broker_sets[1] = "log.retention.check.interval.ms=100";
    mirror_story_begin(seed, &primary, &standby);
    at_primary = (struct sim_operator){ PRIMARY->f, PRIMARY->admin, .may_lose_records = true };
    at_standby = (struct sim_operator){ STANDBY->f, STANDBY->admin, .may_lose_records = true,
                                        .ignores_restarts = true };
    scratch = (struct scratch_topics){ .changes = 0 };
    pipeline = order_pipeline_new(PRIMARY);
    queue = work_queue_new(PRIMARY);
    if (has_queue_retention) work_queue_enable_queue_retention(queue);
    change_a_scratch_topic();
    require("mirror create m " SOURCE_PREFIX "broker1:9092 --standby");
}

static void one_storm(void *arg, uint64_t seed)
{
    static void (*const switches[])(void) = { fail_over, fail_over, switch_over };
    start_standby(seed);
    for (int cycle = 0; cycle < CYCLES; cycle++) {
        use_the_primary();
        PICK(switches)();
        use_the_standby();
        if (dice(2) == 0) judge_applications();
        return_to_the_primary();
    }
    judge_applications();
    follow_all_remedies();
    order_pipeline_free(pipeline);
    work_queue_free(queue);
    mirror_story_end(NULL);
}

TEST(applications_lose_nothing_across_drills_switches_and_returns)
{
    sim_for_seeds(1, 4, one_storm, NULL);
}
