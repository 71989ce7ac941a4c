#include <stdio.h>
#include <stdlib.h>

#include "broker/context/context.h"
#include "common/config/sqs_queue.h"
#include "proto/gen/create_acls.h"
#include "tests/sim/cluster/blocking_client.h"
#include "tests/sim/cluster/http_workload_private.h"
#include "tests/sim/cluster/share_admin.h"

#define JOBS_GROUP "http-jobs" SQS_GROUP_SUFFIX

enum { STEP_MS = 5, FINISH_MS = 120000, STORE_METADATA_MS = 2000, AWAIT_APPEND_MS = 500 };

static struct kafka *client_on(struct flotilla *f, const char *host)
{
    int all[FLOTILLA_BROKERS + 1] = { 0 };
    for (int n = flotilla_brokers(f); n > 0; n--) all[n - 1] = n;
    return kafka_new(f, host, all);
}

static void create_queue(struct http_workload *w, enum http_queue queue, const char *attributes)
{
    char body[256];
    snprintf(body, sizeof body, "{\"QueueName\":\"%s\",\"Attributes\":{%s}}",
             http_queue_name(queue), attributes);
    struct sim_http *h =
        sim_http_start(w->f, &(struct sim_http_request){ .broker = 1,
                                                         .sqs_operation = "CreateQueue",
                                                         .body = slice_of_text(body) });
    if (sim_http_wait(h) != 200)
        HTTP_FAIL(w, "CreateQueue fails: %s", json_dumps(sim_http_json(h), 0));
    sim_http_free(h);
}

/* If this fails, the user's first valid request fails the run. */
static void allow_on_jobs(struct http_workload *w, const char *name, enum acl_operation allowed)
{
    struct arena arena;
    arena_init(&arena, MIB(1));
    struct create_acls_creation acl = { .resource_type = ACL_RESOURCE_TOPIC,
                                        .resource_name = slice_of_text(http_queue_name(HTTP_JOBS)),
                                        .pattern_type = ACL_PATTERN_LITERAL,
                                        .principal =
                                            slice_of_text(arena_printf(&arena, "User:%s", name)),
                                        .host = slice_of_text(ACL_WILDCARD),
                                        .operation = (int8_t)allowed,
                                        .permission = ACL_PERMISSION_ALLOW };
    struct blocking_call call;
    create_acls_request_encode(blocking_call_begin(&call, w->admin, 1, API_CREATE_ACLS, 2), 2,
                               &(struct create_acls_request){
                                   .creations = { .at = &acl, .n = 1 } });
    blocking_call_run(&call, &arena);
    arena_close(&arena);
}

static void step(void *arg)
{
    struct http_workload *w = arg;
    bool is_busy = false;
    http_history_note_clocks(w);
    for (size_t i = 0; i < HTTP_CLIENTS; i++) is_busy |= http_client_step(&w->clients[i]);
    if (w->phase == HTTP_STOPPING && !is_busy)
        w->phase = HTTP_STOPPED;
    else
        sim_at(w->sim, STEP_MS, step, w);
}

struct http_workload *http_workload_new(struct flotilla *f)
{
    struct http_workload *w = calloc(1, sizeof *w);
    ASSERT(w != NULL);
    w->f = f;
    w->sim = flotilla_sim(f);
    w->admin = client_on(f, "http-admin");
    allow_on_jobs(w, HTTP_WRITER, ACL_OP_WRITE);
    allow_on_jobs(w, HTTP_READER, ACL_OP_READ);
    create_queue(w, HTTP_DEAD, "");
    create_queue(w, HTTP_MAILS, "");
    create_queue(w, HTTP_JOBS,
                 "\"RedrivePolicy\":\"{\\\"maxReceiveCount\\\":3,"
                 "\\\"deadLetterTargetArn\\\":\\\"arn:aws:sqs:x:0:http-dead\\\"}\"");
    share_admin_configure_group(w->admin, JOBS_GROUP,
                                (const char *[]){ "share.record.lock.duration.ms", "2000", NULL });
    /* The reader of this log expects every offset. The other queues delete what is finished. */
    share_admin_configure_topic(w->admin, http_queue_name(HTTP_JOBS),
                                (const char *[]){ TOPIC_QUEUE_RETENTION, "false", "retention.ms",
                                                  "-1", "retention.bytes", "-1", NULL });
    flotilla_run(f, STORE_METADATA_MS);
    w->consumer = http_share_consumer_new(w, client_on(f, "http-consumer"), JOBS_GROUP);
    http_clients_init(w);
    step(w);
    return w;
}

static bool has_uncommitted_records(const struct broker *b, const char *topic)
{
    const struct cluster_topic *t = cluster_topic_by_name(b->cluster, slice_of_text(topic));
    const struct partition *p =
        t != NULL ? catalog_leader(b->catalog, t->partitions[0].raft_group) : NULL;
    struct partition_facts facts = { 0 };
    if (p != NULL) partition_facts(p, &facts);
    return facts.offset_end > facts.high_watermark;
}

static void stall_leader(void *arg)
{
    struct http_workload *w = arg;
    const char *topic = http_queue_name(w->stall.queue);
    int leader = flotilla_partition_leader(w->f, topic, 0);
    if (leader != 0 && has_uncommitted_records(flotilla_broker(w->f, leader), topic))
        sim_process_stall(flotilla_process(w->f, BROKER(leader)), w->stall.duration_ms);
    else if (http_now_ms(w) < w->stall.until_ms)
        sim_at(w->sim, 1, stall_leader, w);
}

bool http_workload_stall_in_send(struct http_workload *w, enum http_queue queue, uint64_t stall_ms)
{
    if (!http_clients_send_now(w, queue)) return false;
    w->stall.queue = queue;
    w->stall.duration_ms = stall_ms;
    w->stall.until_ms = http_now_ms(w) + AWAIT_APPEND_MS;
    sim_at(w->sim, 1, stall_leader, w);
    return true;
}

/* Otherwise the checkers could pass without having seen anything. */
static bool has_every_role_succeeded(void *arg)
{
    const struct http_tally *t = &((const struct http_workload *)arg)->tally;
    return t->sent > 0 && t->deleted > 0 && t->shared > 0 && t->read > 0 && t->denied > 0;
}

/* A send that is still in flight may yet be acknowledged. */
static bool is_finished(void *arg)
{
    const struct http_workload *w = arg;
    for (const struct http_client *c = w->clients; c < w->clients + HTTP_CLIENTS; c++)
        if (c->request != NULL && c->requested_ms <= w->finishing_since_ms) return false;
    return http_history_unfinished(w) < 0;
}

static bool has_stopped(void *arg)
{
    return ((const struct http_workload *)arg)->phase == HTTP_STOPPED;
}

struct http_tally http_workload_judge(struct http_workload *w)
{
    if (!flotilla_run_until(w->f, has_every_role_succeeded, w, FINISH_MS))
        HTTP_FAIL(w, "some clients of the HTTP workload are never served");
    w->phase = HTTP_FINISHING;
    w->finishing_since_ms = http_now_ms(w);
    /* A delay ends late by as much as a clock has been set back. */
    flotilla_run_until(w->f, is_finished, w,
                       FINISH_MS + (uint64_t)(w->clock_max_ms - w->clock_min_ms));
    if (http_history_unfinished(w) >= 0)
        HTTP_FAIL(w,
                  "H1: message %" PRId64
                  " was acknowledged, and is neither delivered nor dead-lettered",
                  http_history_unfinished(w));
    w->phase = HTTP_STOPPING;
    if (!flotilla_run_until(w->f, has_stopped, w, FINISH_MS))
        HTTP_FAIL(w, "an HTTP request never ends");
    http_share_consumer_free(w->consumer);
    return w->tally;
}

void http_workload_free(struct http_workload *w)
{
    ASSERT(w->phase == HTTP_STOPPED);
    kafka_free(w->admin);
    ARRAY_FREE(&w->messages);
    for (size_t i = 0; i < HTTP_QUEUES; i++) ARRAY_FREE(&w->records[i]);
    free(w);
}
