/* Checks this invariant of a standby:
 *
 * S6  A share group does every job once, and again after a reset or deletion of its offsets.
 *     Only a failover repeats more, or loses a reset or an uncopied job that no check has
 *     covered. */
#include "tests/sim/cluster/work_queue.h"

#include <stdio.h>
#include <stdlib.h>

#include "common/base/assert.h"
#include "common/config/topic.h"
#include "tests/sim/cluster/consumed_log.h"
#include "tests/sim/cluster/share_admin.h"
#include "tests/sim/cluster/share_consumer.h"
#include "tests/sim/cluster/staging_client.h"

#define GROUP "workers"

enum { PATIENCE_MS = 60000, FETCH_MAX = 100 };

/* Its number is the value of its records. */
struct job {
    uint32_t results, results_due;
    int64_t sent_ms;
    bool is_copied; /* a client has seen it on the standby, or a check has covered it */
    bool may_repeat, may_be_lost;
};

struct work_queue {
    struct served_cluster *at;
    ARRAY_OF(struct job) jobs;
    /* Of a replay that no check has covered, or 0. The workers rest until then, because a mirror cannot
     * see a rewind that they have caught up with between two of its rounds. */
    int64_t replayed_ms;
};

static uint64_t dice(const struct work_queue *q, uint64_t sides)
{
    return sim_random(q->at->client->sim, sides);
}

static struct consumed_log read_log(const struct work_queue *q, const char *topic)
{
    return consumed_log_read(q->at->client, topic, 0, ISOLATION_COMMITTED);
}

static struct job *job_of(const struct work_queue *q, const struct consumed_record *r)
{
    size_t number = strtoul(r->value, NULL, 10);
    ASSERT(number < q->jobs.n);
    return &q->jobs.at[number];
}

static void count_results(struct work_queue *q)
{
    struct consumed_log done = read_log(q, WORK_QUEUE_DONE);
    for (size_t i = 0; i < q->jobs.n; i++) q->jobs.at[i].results = 0;
    for (size_t i = 0; i < done.records.n; i++) job_of(q, &done.records.at[i])->results++;
    consumed_log_close(&done);
}

/* ---- the application ---- */

static void do_job(void *arg, const char *value)
{
    const struct work_queue *q = arg;
    staged_send(q->at->client, WORK_QUEUE_DONE, (struct staged_record){ .value = value });
}

static uint32_t run_worker(struct work_queue *q, int32_t jobs_max)
{
    struct share_consumer worker = { q->at, GROUP, WORK_QUEUE_JOBS, "worker", do_job, .arg = q };
    share_consumer_join(&worker);
    uint32_t jobs = share_consumer_accept(&worker, jobs_max);
    share_consumer_leave(&worker);
    return jobs;
}

void work_queue_add_job(struct work_queue *q)
{
    char value[24];
    snprintf(value, sizeof value, "%zu", q->jobs.n);
    staged_send(q->at->client, WORK_QUEUE_JOBS, (struct staged_record){ .value = value });
    int64_t sent_ms = (int64_t)sim_now_ms(q->at->client->sim);
    ARRAY_APPEND(&q->jobs, (struct job){ .results_due = 1, .sent_ms = sent_ms });
}

void work_queue_step(struct work_queue *q)
{
    if (dice(q, 2) == 0) work_queue_add_job(q);
    if (q->replayed_ms == 0 && dice(q, 5) == 0) run_worker(q, 1 + (int32_t)dice(q, 4));
}

void work_queue_drill(struct work_queue *q, struct served_cluster *standby)
{
    struct share_consumer trial = { standby, GROUP, WORK_QUEUE_JOBS, .member = "trial" };
    share_consumer_join(&trial);
    share_consumer_accept(&trial, FETCH_MAX);
    if (dice(q, 2) == 0) share_consumer_leave(&trial);
}

void work_queue_replay(struct work_queue *q)
{
    const struct share_consumer admin = { q->at, GROUP, .topic = WORK_QUEUE_JOBS };
    int64_t start_offset = share_consumer_start_offset(&admin), offset = 0;
    if (start_offset > 0 && dice(q, 2) == 0) {
        offset = (int64_t)dice(q, (uint64_t)start_offset);
        share_consumer_reset(&admin, offset);
    } else {
        share_consumer_delete_offsets(&admin);
    }
    q->replayed_ms = (int64_t)sim_now_ms(q->at->client->sim);
    count_results(q);
    struct consumed_log jobs = read_log(q, WORK_QUEUE_JOBS);
    for (size_t i = 0; i < jobs.records.n; i++) {
        struct job *job = job_of(q, &jobs.records.at[i]);
        if (jobs.records.at[i].offset >= offset) job->results_due = job->results + 1;
    }
    consumed_log_close(&jobs);
}

/* ---- switches ---- */

void work_queue_promise(struct work_queue *q, int64_t until_ms)
{
    if (until_ms > q->replayed_ms) q->replayed_ms = 0;
    for (size_t i = 0; i < q->jobs.n; i++)
        if (q->jobs.at[i].sent_ms < until_ms) q->jobs.at[i].is_copied = true;
}

void work_queue_observe(struct work_queue *q, struct served_cluster *standby)
{
    struct consumed_log jobs =
        consumed_log_read(standby->client, WORK_QUEUE_JOBS, 0, ISOLATION_COMMITTED);
    for (size_t i = 0; i < jobs.records.n; i++) job_of(q, &jobs.records.at[i])->is_copied = true;
    consumed_log_close(&jobs);
}

void work_queue_move(struct work_queue *q, struct served_cluster *to)
{
    q->at = to;
    q->replayed_ms = 0;
    run_worker(q, 1);
}

void work_queue_fail_over(struct work_queue *q, struct served_cluster *to)
{
    for (size_t i = 0; i < q->jobs.n; i++) {
        q->jobs.at[i].may_repeat = true;
        if (!q->jobs.at[i].is_copied) q->jobs.at[i].may_be_lost = true;
        if (q->replayed_ms != 0) q->jobs.at[i].results_due = 1;
    }
    work_queue_move(q, to);
}

void work_queue_judge(struct work_queue *q)
{
    while (run_worker(q, FETCH_MAX) > 0) continue;
    count_results(q);
    for (size_t i = 0; i < q->jobs.n; i++) {
        const struct job *job = &q->jobs.at[i];
        if ((job->results < job->results_due && !job->may_be_lost) ||
            (job->results > job->results_due && !job->may_repeat))
            kafka_fail(q->at->client, "S6: job %zu has %u results instead of %u", i, job->results,
                       job->results_due);
    }
}

/* ---- lifetime ---- */

struct work_queue *work_queue_new(struct served_cluster *at)
{
    static const char *const topics[] = { WORK_QUEUE_JOBS, WORK_QUEUE_DONE };
    struct work_queue *q = calloc(1, sizeof *q);
    ASSERT(q != NULL);
    for (size_t i = 0; i < sizeof topics / sizeof *topics; i++)
        if (kafka_create_configured(at->client, topics[i], 1,
                                    (const char *[]){ "retention.ms", "-1", NULL }, PATIENCE_MS,
                                    NULL) != 0)
            kafka_fail(at->client, "topic %s cannot be created", topics[i]);
    share_admin_configure_group(at->client, GROUP,
                                (const char *[]){ "share.auto.offset.reset", "earliest", NULL });
    work_queue_move(q, at);
    return q;
}

void work_queue_enable_queue_retention(struct work_queue *q)
{
    share_admin_configure_topic(q->at->client, WORK_QUEUE_JOBS,
                                (const char *[]){ TOPIC_QUEUE_RETENTION, "true", NULL });
}

void work_queue_free(struct work_queue *q)
{
    ARRAY_FREE(&q->jobs);
    free(q);
}
