/* The invariants of share groups and queues. share_history.c judges what the workers are told,
 * and share_inspector.c looks into the brokers.
 *
 * Q1   Within one leader term, a record has at most one holder per group.
 * Q2   An accept or reject is answered after it has committed, and no leader, not even a deposed
 *      one, delivers the record again, except after a reset.
 * Q3   Every record is eventually accepted, dead-lettered, skipped by a reset, or removed by
 *      retention or compaction. A reset to an earlier offset delivers accepted records again.
 * Q4   Committed delivery counts never fall or exceed the limit. While the clocks agree, no
 *      retry precedes its back-off.
 * Q5   Under ordering by key, no record is acquired before its predecessors have finished.
 * Q6   Every rejected or exhausted record has exactly one dead letter.
 * Q9   Replicas at one index have the same share state, and it stays within its limits.
 * Q11  With queue retention, no replica deletes or discards a record that a group has not
 *      finished, only an acceptance, a dead letter or a reset finishes one, and every finished
 *      record is eventually deleted.
 * Q12  While the clocks agree, no record is delivered during another member's durable lock,
 *      whatever happens to leaders and connections.
 * Q13  A queue takes no job far beyond its size limit, is never full without unfinished jobs,
 *      and takes jobs again once it has drained.
 *
 * Q6 lets a dead letter lack its value if the record is below the log start, or if its key has a
 * later record in a compacted topic. */
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>

#include "proto/record.h"
#include "tests/sim/cluster/share_workload_private.h"

enum { CREATE_MS = 20000, PATIENCE_MS = 120000, QUIET_MS = 3000 };

static const struct share_queue queue_table[SHARE_QUEUES] = {
    { .group = "retrying", .topic = SHARE_JOBS_TOPIC },
    { .group = "ordered", .topic = SHARE_JOBS_TOPIC, .is_ordered = true, .exempts_closing = true },
    { .group = "retrying", .topic = SHARE_STATES_TOPIC, .is_compacted = true },
};

struct kafka *share_client_new(struct share_workload *w, const char *host)
{
    int brokers[FLOTILLA_BROKERS + 1] = { 0 };
    for (int i = 0; i < flotilla_brokers(w->f); i++) brokers[i] = i + 1;
    return kafka_new(w->f, host, brokers);
}

int64_t share_number_of_value(const char *value)
{
    const char *slash = strchr(value, '/');
    return slash != NULL ? strtoll(slash + 1, NULL, 10) : -1;
}

/* ---- setting up ---- */

static void create_topics(struct share_workload *w)
{
    char why[256] = "";
    if (kafka_create_topic(w->client, SHARE_JOBS_TOPIC, 1, -1, CREATE_MS, why) != 0 ||
        kafka_create_topic(w->client, SHARE_DEAD_TOPIC, 1, -1, CREATE_MS, why) != 0 ||
        kafka_create_compacted(w->client, SHARE_STATES_TOPIC, CREATE_MS, why) != 0)
        SHARE_FAIL(w, "a topic of the share workload is not created: %s", why);
    share_admin_configure_topic(w->client, SHARE_DEAD_TOPIC,
                                (const char *const[]){ "errors.deadletterqueue.group.enable",
                                                       "true", "retention.bytes", "-1", NULL });
}

/* Odd seeds give the jobs queue retention, with limits that they exceed whenever the workers stall. */
static void keep_jobs_in_some_runs(struct share_workload *w)
{
    if (flotilla_seed(w->f) % 2 == 0) return;
    char limit[16];
    snprintf(limit, sizeof limit, "%d", SHARE_BACKLOG_BYTES);
    share_admin_configure_topic(w->client, SHARE_JOBS_TOPIC,
                                (const char *const[]){ TOPIC_QUEUE_RETENTION, "true",
                                                       "retention.bytes", limit,
                                                       "local.retention.bytes", "1024", NULL });
    share_admin_configure_topic(w->client, SHARE_DEAD_TOPIC,
                                (const char *const[]){ TOPIC_QUEUE_RETENTION, "true", NULL });
    for (int i = 0; i < SHARE_QUEUES; i++) w->queues[i].keeps_jobs = !w->queues[i].is_compacted;
}

static void configure_group(struct share_workload *w, const struct share_queue *q)
{
    char limit[16], backoff[16], lock[16];
    snprintf(limit, sizeof limit, "%d", SHARE_DELIVERY_LIMIT);
    snprintf(backoff, sizeof backoff, "%d", SHARE_BACKOFF_MS);
    snprintf(lock, sizeof lock, "%d", SHARE_LOCK_MS);
    const char *const settings[][2] = {
        { "share.delivery.count.limit", limit },
        { "share.delivery.count.on.close", q->exempts_closing ? "false" : "true" },
        { "share.retry.backoff.ms", backoff },
        { "share.record.lock.duration.ms", lock },
        { "share.record.lock.durable", q->has_durable_locks ? "true" : "false" },
        { "share.ordering", q->is_ordered ? "key" : "none" },
        { "errors.deadletterqueue.topic.name", SHARE_DEAD_TOPIC },
        { "errors.deadletterqueue.copy.record.enable", "true" },
    };
    enum { N = sizeof settings / sizeof *settings };
    const char *flat[2 * N + 1] = { NULL };
    memcpy((void *)flat, (const void *)settings, sizeof settings);
    share_admin_configure_group(w->client, q->group, flat);
}

static void start_queue(struct share_workload *w, int i)
{
    struct share_queue *q = &w->queues[i];
    struct share_call call = { .action = SHARE_ACTION_INITIALIZE,
                               .group_id = slice_of_text(q->group),
                               .start_timestamp_ms = -1 };
    if (share_admin_call(w->client, q->topic, 0, &call, NULL) != KAFKA_NONE)
        SHARE_FAIL(w, "%s is not initialised in %s", q->group, q->topic);
    for (int j = 0; j < SHARE_WORKERS_PER_QUEUE; j++) {
        char host[32];
        snprintf(host, sizeof host, "worker%d%c", i, 'a' + j);
        q->workers[j] = share_worker_new(q, host);
    }
}

struct share_workload *share_workload_new(struct flotilla *f, uint64_t length_ms)
{
    struct share_workload *w = calloc(1, sizeof *w);
    ASSERT(w != NULL);
    w->f = f;
    w->sim = flotilla_sim(f);
    w->client = share_client_new(w, "share-producers");
    create_topics(w);
    for (int i = 0; i < SHARE_QUEUES; i++) {
        w->queues[i] = queue_table[i];
        w->queues[i].workload = w;
        w->queues[i].reset.offset = -1;
        w->queues[i].topic_id = share_admin_topic_id(w->client, queue_table[i].topic);
        /* Each of the two groups has them in a third of the runs. */
        w->queues[i].has_durable_locks =
            flotilla_seed(f) % 3 == (queue_table[i].is_ordered ? 1 : 2);
        if (!queue_table[i].is_compacted) configure_group(w, &w->queues[i]);
    }
    keep_jobs_in_some_runs(w);
    for (int i = 0; i < SHARE_QUEUES; i++) start_queue(w, i);
    w->writers[0] =
        kafka_writer_new(w->client, "job", SHARE_JOBS_TOPIC, 0, (struct sim_range){ 20, 300 });
    w->writers[1] =
        kafka_writer_new(w->client, "state", SHARE_STATES_TOPIC, 0, (struct sim_range){ 20, 400 });
    kafka_writer_keys(w->writers[0], SHARE_KEYS);
    kafka_writer_keys(w->writers[1], SHARE_KEYS);
    w->inspector = share_inspector_new(w);
    for (int i = 0; i < SHARE_QUEUES; i++) {
        char host[32];
        snprintf(host, sizeof host, "operator%d", i);
        share_reset_start(&w->queues[i], host, sim_random(w->sim, length_ms));
    }
    return w;
}

static void divert_dead_letters(struct share_workload *w, const char *topic)
{
    struct share_queue *q = &w->queues[1]; /* its group reads no other topic */
    ASSERT(q->keeps_jobs);
    q->gets_dead_letters_late = true;
    q->avoids_rejections = topic[0] == '\0';
    /* A worker may have decided on a rejection already. It must arrive while the group has its topic. */
    if (q->avoids_rejections) flotilla_run(w->f, 2 * (uint64_t)SHARE_LOCK_MS);
    share_admin_configure_group(w->client, q->group,
                                (const char *const[]){ "errors.deadletterqueue.topic.name", topic,
                                                       NULL });
}

void share_workload_withhold_dead_letters(struct share_workload *w)
{
    divert_dead_letters(w, "");
}

void share_workload_expire_dead_letters(struct share_workload *w)
{
    static const char topic[] = "dlq.expiring";
    char why[256] = "";
    if (kafka_create_topic(w->client, topic, 1, -1, CREATE_MS, why) != 0)
        SHARE_FAIL(w, "%s is not created: %s", topic, why);
    share_admin_configure_topic(w->client, topic,
                                (const char *const[]){ "errors.deadletterqueue.group.enable",
                                                       "true", "retention.ms", "1", NULL });
    divert_dead_letters(w, topic);
}

void share_workload_free(struct share_workload *w)
{
    ASSERT(w->inspector == NULL);
    for (int i = 0; i < SHARE_QUEUES; i++) free(w->queues[i].fates);
    kafka_free(w->client);
    free(w);
}

struct share_tally share_workload_tally(const struct share_workload *w)
{
    return w->tally;
}

/* ---- judging ---- */

static int64_t end_offset_of(const struct share_queue *q)
{
    return kafka_writer_end(q->workload->writers[q->is_compacted]);
}

static bool is_drained(struct share_queue *q)
{
    int leader = flotilla_partition_leader(q->workload->f, q->topic, 0);
    const struct share_group_state *g = leader != 0 ? share_view_of(q, leader).state : NULL;
    return g != NULL && g->ranges.n == 0 && g->frontier == end_offset_of(q);
}

static bool all_are_drained(void *arg)
{
    struct share_workload *w = arg;
    for (int i = 0; i < SHARE_QUEUES; i++)
        if (!is_drained(&w->queues[i])) return false;
    return kafka_writer_is_idle(w->writers[0]) && kafka_writer_is_idle(w->writers[1]);
}

static void take_dead_letter(void *arg, const struct record *r)
{
    struct share_workload *w = arg;
    char group[64], topic[64], text[64];
    share_admin_header(r, "__dlq.errors.group", group);
    share_admin_header(r, "__dlq.errors.topic", topic);
    struct share_queue *q = w->queues;
    while (strcmp(q->group, group) != 0 || strcmp(q->topic, topic) != 0)
        if (++q == w->queues + SHARE_QUEUES) SHARE_FAIL(w, "Q6: a dead letter names no queue");
    int64_t offset = strtoll(share_admin_header(r, "__dlq.errors.offset", text), NULL, 10);
    int64_t count = strtoll(share_admin_header(r, "__dlq.errors.delivery.count", text), NULL, 10);
    bool is_rejected =
        strstr(share_admin_header(r, "__dlq.errors.message", text), "rejected") != NULL;
    /* Keys are written in turn, and compaction keeps the latest record of each. */
    bool is_superseded = q->is_compacted && offset + SHARE_KEYS < end_offset_of(q);
    bool may_be_gone = offset < q->log_start_offset || is_superseded;
    may_be_gone &= !q->keeps_jobs;
    slice_to_text(r->value, text, sizeof text);
    bool has_value = share_number_of_value(text) == offset || (may_be_gone && r->value.n == 0);
    if (!has_value || count > SHARE_DELIVERY_LIMIT ||
        count < (is_rejected ? 1 : SHARE_DELIVERY_LIMIT))
        SHARE_FAIL(w, "Q6: the dead letter of %s at offset %" PRId64 " is wrong", topic, offset);
    if (q->keeps_jobs && strcmp(share_admin_header(r, "__dlq.errors.moved", text), "true") != 0)
        SHARE_FAIL(w, "Q6: the only copy of the job at offset %" PRId64 " is not marked", offset);
    share_fate_of(q, offset)->dead_letters++;
    w->tally.dead_letters++;
}

/* A reset may still be under way when the queues first look empty, and so may dead
 * letters. */
static void drain(struct share_workload *w)
{
    do {
        if (!flotilla_run_until(w->f, all_are_drained, w, PATIENCE_MS))
            SHARE_FAIL(w, "Q3: records stay unfinished after the faults have ended");
        flotilla_run(w->f, QUIET_MS);
    } while (!all_are_drained(w));
}

static void expect_room_for_jobs(struct share_workload *w)
{
    kafka_writer_go_on(w->writers[0]);
    if (!kafka_writer_run(w->writers[0], 1, PATIENCE_MS))
        SHARE_FAIL(w, "Q13: a queue that has drained takes no job");
    kafka_writer_stop(w->writers[0]);
    drain(w);
}

static bool finished_jobs_are_gone(void *arg)
{
    const struct share_queue *q = arg;
    return !q->keeps_jobs || q->log_start_offset == end_offset_of(q);
}

void share_workload_judge(struct share_workload *w)
{
    w->is_ending = true;
    kafka_writer_stop(w->writers[0]);
    kafka_writer_stop(w->writers[1]);
    for (int i = 0; i < SHARE_QUEUES; i++) share_reset_stop(&w->queues[i]);
    for (int i = 0; i < SHARE_QUEUES; i++)
        if (w->queues[i].gets_dead_letters_late) configure_group(w, &w->queues[i]);
    drain(w);
    if (w->queues[0].keeps_jobs) expect_room_for_jobs(w);
    if (!flotilla_run_until(w->f, finished_jobs_are_gone, &w->queues[0], PATIENCE_MS))
        SHARE_FAIL(w, "Q11: finished records stay in a topic with queue retention");
    for (int i = 0; i < SHARE_QUEUES; i++) {
        for (int j = 0; j < SHARE_WORKERS_PER_QUEUE; j++)
            share_worker_free(w->queues[i].workers[j]);
    }
    share_admin_read(w->client, SHARE_DEAD_TOPIC, 0, take_dead_letter, w);
    share_inspector_free(w->inspector);
    w->inspector = NULL;
    for (int i = 0; i < SHARE_QUEUES; i++)
        share_history_judge(&w->queues[i], end_offset_of(&w->queues[i]));
}
