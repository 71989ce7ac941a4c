/* Checks H6: a record is hidden only by a lease that a client has got. Workers receive through a broker
 * that never crashes, while random faults delay and lose its calls and their replies. No worker deletes
 * anything, and no lease expires. Each record must therefore arrive once, as its first delivery.
 *
 * H6  A receive hides and counts only the records that its client gets, unless its broker
 *     crashes or its leases expire first. */
#include <stdio.h>

#include "broker/context/context.h"
#include "broker/gateway/gateway_impl.h"
#include "proto/queue_receipt.h"
#include "tests/lib/c/test.h"
#include "tests/sim/cluster/share_admin.h"
#include "tests/sim/cluster/sim_http.h"
#include "tests/sim/cluster/two_clusters.h"

enum {
    BROKERS = 3,
    WORKERS = 4,
    FAULTS = 6,
    MESSAGES_PER_FAULT = 40,
    MESSAGES = FAULTS * MESSAGES_PER_FAULT,
    STEP_MS = 5,
    PATIENCE_MS = 60000,
};

struct run {
    struct served_cluster cluster;
    int gateway; /* the broker that serves the workers */
    struct sim_http *receives[WORKERS];
    bool is_delivered[MESSAGES];
    int delivered_n;
};

static int draw(const struct run *r, int below)
{
    return (int)sim_random(flotilla_sim(r->cluster.f), (uint64_t)below);
}

static struct sim_process *process_of(const struct run *r, int broker)
{
    return flotilla_process(r->cluster.f, BROKER(broker));
}

static struct sim_http *start(const struct run *r, const char *operation, const char *body)
{
    return sim_http_start(r->cluster.f, &(struct sim_http_request){ .broker = r->gateway,
                                                                    .sqs_operation = operation,
                                                                    .body = slice_of_text(body) });
}

static void succeed(const struct run *r, const char *operation, const char *body)
{
    struct sim_http *h = start(r, operation, body);
    assert_int_equal(sim_http_wait(h), 200);
    sim_http_free(h);
}

static void note_delivery(struct run *r, const json_t *message)
{
    const char *handle = json_string_value(json_object_get(message, "ReceiptHandle"));
    struct queue_receipt receipt;
    assert_true(queue_receipt_parse(slice_of_text(handle), &receipt));
    long long offset = receipt.lease.offset;
    assert_in_range(offset, 0, MESSAGES - 1);
    if (r->is_delivered[offset]) fail_msg("H2: offset %lld is delivered during its lease", offset);
    if (receipt.lease.delivery_count != 1)
        fail_msg("H6: a delivery of offset %lld that no client got has counted", offset);
    r->is_delivered[offset] = true;
    r->delivered_n++;
}

/* Returns whether the worker has a request in flight. */
static bool step_worker(struct run *r, struct sim_http **receive, bool may_start)
{
    if (*receive == NULL && may_start)
        *receive = start(r, "ReceiveMessage",
                         "{\"QueueUrl\":\"jobs\",\"MaxNumberOfMessages\":2,"
                         "\"VisibilityTimeout\":43200,\"WaitTimeSeconds\":5}");
    if (*receive == NULL) return false;
    if (sim_http_poll(*receive) == 0) return true;
    const json_t *messages = json_object_get(sim_http_json(*receive), "Messages");
    for (size_t i = 0; i < json_array_size(messages); i++)
        note_delivery(r, json_array_get(messages, i));
    sim_http_free(*receive);
    *receive = NULL;
    return false;
}

static bool step(struct run *r, bool may_start)
{
    bool is_busy = false;
    for (size_t i = 0; i < WORKERS; i++) is_busy |= step_worker(r, &r->receives[i], may_start);
    flotilla_run(r->cluster.f, STEP_MS);
    return is_busy;
}

static void work_for(struct run *r, int duration_ms)
{
    for (int ms = 0; ms < duration_ms; ms += STEP_MS) step(r, true);
}

static void isolate(const struct run *r, int broker)
{
    for (int n = 1; n <= BROKERS; n++)
        if (n != broker) sim_cut(process_of(r, n), process_of(r, broker), SIM_ONE_WAY);
}

/* Half of the faults outlast a call's timeout. */
static void suffer_fault(struct run *r)
{
    struct flotilla *f = r->cluster.f;
    int leader = flotilla_partition_leader(f, "jobs", 0);
    int victim = leader != r->gateway && leader != 0 ? leader : r->gateway % BROKERS + 1;
    int duration_ms = draw(r, 2) == 0 ? 16000 + draw(r, 5000) : draw(r, 4000);
    switch (draw(r, 4)) {
    case 0: isolate(r, r->gateway); break;
    case 1: /* a broker exits if several such syncs in a row take 30 s */
        share_admin_delay_commits(r->cluster.client, (uint64_t)duration_ms * 2 / 5 + 1);
        break;
    case 2:
        for (int n = 1; n <= BROKERS; n++)
            if (n != r->gateway) sim_process_stall(process_of(r, n), (uint64_t)duration_ms);
        break;
    default: flotilla_kill(f, BROKER(victim), SIM_POWER_LOSS); flotilla_start(f, BROKER(victim));
    }
    work_for(r, duration_ms);
    if (draw(r, 2) == 0) sim_reset_streams(process_of(r, r->gateway), process_of(r, victim));
    share_admin_delay_commits(r->cluster.client, 0);
    sim_heal_all(flotilla_sim(f));
}

static void await_delivery(struct run *r, int sent_n)
{
    for (int ms = 0; r->delivered_n < sent_n; ms += STEP_MS) {
        if (ms > PATIENCE_MS)
            fail_msg("H6: %d records are hidden, but no client has them", sent_n - r->delivered_n);
        step(r, true);
    }
    while (step(r, false)) continue;
}

static void receive_under_faults(void *arg, uint64_t seed)
{
    struct run r = {
        .cluster = served_cluster_start(flotilla_new(
            seed, &(struct flotilla_opts){ .controllers = 1,
                                           .brokers = BROKERS,
                                           .broker_sets = { "offsets.topic.num.partitions=1" } }))
    };
    r.gateway = 1 + draw(&r, BROKERS);
    succeed(&r, "CreateQueue", "{\"QueueName\":\"jobs\"}");
    for (int sent_n = MESSAGES_PER_FAULT; sent_n <= MESSAGES; sent_n += MESSAGES_PER_FAULT) {
        flotilla_settle(r.cluster.f, PATIENCE_MS);
        for (int i = 0; i < MESSAGES_PER_FAULT; i++)
            succeed(&r, "SendMessage", "{\"QueueUrl\":\"jobs\",\"MessageBody\":\"job\"}");
        work_for(&r, STEP_MS * (1 + draw(&r, 3)));
        suffer_fault(&r);
        await_delivery(&r, sent_n);
    }
    served_cluster_free(&r.cluster);
}

TEST(faults_between_the_brokers_hide_no_record_and_use_up_no_delivery)
{
    sim_for_seeds(1, 3, receive_under_faults, NULL);
}

/* Each receive times out, and leaves a take-back that no leader confirms. */
static void exhaust_take_backs(const struct run *r, const char *body)
{
    enum { AT_ONCE = TAKE_BACKS_MAX / 4 + 1 };
    struct sim_http *receives[AT_ONCE];
    for (int round = 0; round < 4; round++) {
        for (size_t i = 0; i < AT_ONCE; i++) receives[i] = start(r, "ReceiveMessage", body);
        for (size_t i = 0; i < AT_ONCE; i++) {
            assert_int_equal(sim_http_wait(receives[i]), 503);
            sim_http_free(receives[i]);
        }
    }
    assert_int_equal(flotilla_broker(r->cluster.f, r->gateway)->gateway->take_backs_n,
                     TAKE_BACKS_MAX);
}

TEST(the_outage_of_one_queue_hides_no_record_of_another)
{
    struct run r = {
        .cluster = served_cluster_start(flotilla_new(
            1, &(struct flotilla_opts){ .controllers = 1,
                                        .brokers = BROKERS,
                                        .broker_sets = { "offsets.topic.num.partitions=1" } }))
    };
    struct flotilla *f = r.cluster.f;
    char why[256];
    assert_int_equal(kafka_create_topic(r.cluster.client, "down", 1, 1, PATIENCE_MS, why), 0);
    assert_int_equal(sysadmin_set(r.cluster.admin, SYSADMIN_TOPIC, "down", TOPIC_QUEUE_GROUP, "g"),
                     0);
    flotilla_settle(f, PATIENCE_MS);
    int victim = flotilla_partition_leader(f, "down", 0);
    r.gateway = victim % BROKERS + 1;
    succeed(&r, "CreateQueue", "{\"QueueName\":\"jobs\"}");
    succeed(&r, "SendMessage", "{\"QueueUrl\":\"jobs\",\"MessageBody\":\"job\"}");
    flotilla_kill(f, BROKER(victim), SIM_POWER_LOSS);
    exhaust_take_backs(&r, "{\"QueueUrl\":\"down\"}");

    struct sim_http *lost =
        start(&r, "ReceiveMessage", "{\"QueueUrl\":\"jobs\",\"VisibilityTimeout\":43200}");
    sim_http_disconnect(lost);
    assert_int_equal(sim_http_wait(lost), 503);
    sim_http_free(lost);
    await_delivery(&r, 1);
    served_cluster_free(&r.cluster);
}
