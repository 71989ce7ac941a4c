/* Randomized runs in which the old cluster keeps running after a switch. Its workers go on, and its
 * operator clears it out. None of that may cost the new cluster a job (S8). For more seeds:
 *
 *     SIM_SEEDS=500 build/release/tests/sim_storm_old_cluster
 *
 * S8  After a switch, no purge, trim, deletion, setting or worker on the old cluster costs the
 *     new one a job. */
#include "tests/lib/c/test.h"
#include "tests/sim/cluster/mirror_story.h"
#include "tests/sim/cluster/share_consumer.h"
#include "tests/sim/cluster/sim_operator.h"
#include "tests/sim/cluster/work_queue.h"

enum { STEPS = 20, EVENTS_MAX = 4, EVENT_MS = 14000, COPY_MS = 20000 };

#define OLD SOURCE
#define NEW TARGET
#define PICK(table) ((table)[dice(sizeof(table) / sizeof *(table))])

static uint64_t dice(uint64_t sides)
{
    return sim_random(flotilla_sim(NEW->f), sides);
}

static void require(struct served_cluster *c, const char *command)
{
    struct sim_operator op = { c->f, .admin = c->admin };
    TRACE_INFO(c->client->env->trace, "event: %s", command);
    if (operator_runs(&op, "%s", command) != 0) kafka_fail(c->client, "%s: %s", command, op.error);
}

/* ---- events after the switch ---- */

static void purge_the_old_queue(void)
{
    require(OLD, "group reset workers " WORK_QUEUE_JOBS " --share --to end --yes");
}

static void trim_the_old_queue(void)
{
    require(OLD, "topic trim " WORK_QUEUE_JOBS " --to end --yes");
}

static void shorten_the_old_retention(void)
{
    require(OLD, "topic config " WORK_QUEUE_JOBS " --set flotilla.queue.retention=false"
                 " --set retention.ms=1 --set retention.bytes=1");
}

/* Its results stay on the old cluster. */
static void run_an_old_worker(void)
{
    const struct share_consumer worker = { OLD, "workers", WORK_QUEUE_JOBS, .member = "forgotten" };
    share_consumer_join(&worker);
    share_consumer_accept(&worker, 100);
    share_consumer_leave(&worker);
}

static void restart_the_new_broker(void)
{
    flotilla_kill(NEW->f, BROKER(1), SIM_POWER_LOSS);
    flotilla_start(NEW->f, BROKER(1));
    flotilla_settle(NEW->f, PATIENCE_MS);
}

/* ---- the run ---- */

static void one_storm(void *arg, uint64_t seed)
{
    static void (*const events[])(void) = { purge_the_old_queue, trim_the_old_queue,
                                            shorten_the_old_retention, run_an_old_worker,
                                            restart_the_new_broker };
    static const char *const switches[] = {
        "mirror promote m --wait --yes --timeout 60s --leave-source-writable",
        "mirror promote m " WORK_QUEUE_JOBS " " WORK_QUEUE_DONE
        " --wait --yes --timeout 60s --leave-source-writable",
        "mirror failover m --yes --timeout 60s",
    };
    const struct flotilla_opts opts = { ONE_BROKER,
                                        .broker_sets = { "offsets.topic.num.partitions=1",
                                                         "log.retention.check.interval.ms=1s" } };
    mirror_story_begin(seed, &opts, &opts);
    fill(OLD, "events", 1);
    require(OLD, "group reset readers events --to beginning --yes"); /* it gets a coordinator */
    struct work_queue *queue = work_queue_new(OLD);
    if (dice(3) > 0) work_queue_enable_queue_retention(queue);
    struct alter_mirror_request creation = creation_from(OLD);
    creation.is_standby = seed % 4 == 0;
    mirror_admin_require(NEW, &creation);
    for (int step = 0; step < STEPS; step++) work_queue_step(queue);
    work_queue_add_job(queue); /* so that one waits in every run */
    flotilla_run(NEW->f, COPY_MS);
    require(NEW, switches[seed % (sizeof switches / sizeof *switches)]);

    for (uint64_t left = 1 + dice(EVENTS_MAX); left > 0; left--) {
        PICK(events)();
        flotilla_run(NEW->f, dice(EVENT_MS));
    }
    if (dice(3) == 0) require(OLD, "topic delete " WORK_QUEUE_JOBS " --yes");
    flotilla_run(NEW->f, COPY_MS);

    work_queue_move(queue, NEW);
    work_queue_judge(queue);
    work_queue_free(queue);
    mirror_story_end(NULL);
}

TEST(new_cluster_does_every_job_whatever_the_old_one_does_after_the_switch)
{
    sim_for_seeds(1, 12, one_storm, NULL);
}
