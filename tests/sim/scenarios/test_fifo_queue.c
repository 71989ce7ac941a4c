/* Compares a FIFO queue with a plain list of messages for each group. One client takes random
 * steps, and repeats each request until it has a result. Brokers crash during these requests.
 * The invariants:
 *
 * F1  A response holds, for each group, a prefix of its unfinished messages, together and in
 *     order.
 * F2  No message is leased while an earlier one of its group is held by another receive, or
 *     awaits its dead letter.
 * F3  An expired handle changes nothing.
 * F4  A deleted message returns only after a reset, a replay, a failover or a restore.
 * F5  Below the limit on unfinished records, no group blocks another.
 * F6  A move task never reorders the dead letters of a group.
 * F7  No message gets its first delivery during the queue's present delay. */
#include <stdio.h>
#include <stdlib.h>

#include "tests/lib/c/test.h"
#include "tests/sim/cluster/mirror_admin.h"
#include "tests/sim/cluster/restore_admin.h"
#include "tests/sim/cluster/share_admin.h"
#include "tests/sim/cluster/sim_bucket.h"
#include "tests/sim/cluster/sim_http.h"
#include "tests/sim/cluster/sim_operator.h"
#include "tests/sim/cluster/two_clusters.h"
#include "tests/sim/env/env_sim_disk.h"

#define JOBS "jobs.fifo"
#define DEAD "dead.fifo"
#define ARN "arn:aws:sqs:us-east-1:000000000000:"
#define ONE_RECEIVE "{\"deadLetterTargetArn\":\"" ARN DEAD "\",\"maxReceiveCount\":1}"

enum {
    BROKERS = 3,
    GROUPS = 5,
    MESSAGES_MAX = 600, /* of a group */
    BATCH_MAX = 10,
    PATIENCE_MS = 90000,
    SETTLE_MS = 20000,
    FIRST_LEASE_S = 15, /* which ends the leases of a response that a crash has lost */
    HIDDEN_S = 40000,
    REPEAT_WITHIN_MS = 200000, /* which leaves time for retries before the ids expire */
};

enum fate { WAITING, IN_FLIGHT, FINISHED };

/* A message's body is its group and its index. */
struct job {
    enum fate fate;
    bool will_return; /* it was deleted, but the standby or the backup does not know that */
    char handle[160]; /* of its latest receive; may be empty */
    char old_handle[160];
};

static struct model {
    struct group {
        struct job at[MESSAGES_MAX];
        int n;
    } groups[GROUPS];
    json_t *last_send, *last_result;
    uint64_t last_send_ms;
    int crash_one_in; /* of the requests; 0: none */
    bool has_moved;   /* to a copy, which refuses the original's handles as another queue's */
} model;

static struct served_cluster cluster, standby;
static const char *queue;
static json_t *response;
static unsigned response_runs;

static int draw(int below)
{
    return (int)sim_random(flotilla_sim(cluster.f), (uint64_t)below);
}

static uint64_t now_ms(void)
{
    return sim_now_ms(flotilla_sim(cluster.f));
}

static const char *text_of(const json_t *object, const char *key)
{
    return json_string_value(json_object_get(object, key));
}

/* ---- requests ---- */

static void crash(const char *topic)
{
    int leader = flotilla_partition_leader(cluster.f, topic, 0);
    int victim = leader != 0 && draw(3) > 0 ? leader : 1 + draw(BROKERS);
    flotilla_kill(cluster.f, BROKER(victim), SIM_POWER_LOSS);
    flotilla_start(cluster.f, BROKER(victim));
}

static int call_once(const char *operation, json_t *parameters)
{
    json_object_set_new(parameters, "QueueUrl", json_string(queue));
    char *body = json_dumps(parameters, 0);
    struct sim_http *h =
        sim_http_start(cluster.f, &(struct sim_http_request){ .broker = 1 + draw(BROKERS),
                                                              .sqs_operation = operation,
                                                              .body = slice_of_text(body) });
    if (model.crash_one_in > 0 && draw(model.crash_one_in) == 0) {
        flotilla_run(cluster.f, (uint64_t)draw(12));
        crash(queue);
    }
    int status = sim_http_wait(h);
    json_decref(response);
    response = status > 0 ? json_incref(sim_http_json(h)) : NULL;
    response_runs = sim_http_runs(h);
    sim_http_free(h);
    free(body);
    return status;
}

static bool is_in_doubt(int status)
{
    return status == SIM_HTTP_NO_RESPONSE || status >= 500 ||
           json_object_get(response, "Failed") != NULL;
}

static int call(const char *operation, json_t *take_parameters)
{
    uint64_t deadline_ms = now_ms() + PATIENCE_MS;
    int status;
    while (is_in_doubt(status = call_once(operation, take_parameters))) {
        if (now_ms() > deadline_ms) fail_msg("%s: %s", operation, json_dumps(response, 0));
        flotilla_run(cluster.f, 200);
    }
    json_decref(take_parameters);
    return status;
}

static void succeed(const char *operation, json_t *take_parameters)
{
    if (call(operation, take_parameters) != 200)
        fail_msg("%s: %s", operation, json_dumps(response, 0));
}

static void require(const struct served_cluster *c, const char *command)
{
    struct sim_operator op = { c->f, .admin = c->admin };
    if (operator_runs(&op, "%s", command) != 0) fail_msg("%s: %s", command, op.error);
}

static int hide_for(const char *handle, int visibility_s)
{
    return call("ChangeMessageVisibility",
                json_pack("{s:s,s:i}", "ReceiptHandle", handle, "VisibilityTimeout", visibility_s));
}

static int count_of(const char *attribute)
{
    succeed("GetQueueAttributes", json_pack("{s:[s]}", "AttributeNames", attribute));
    return (int)strtol(text_of(json_object_get(response, "Attributes"), attribute), NULL, 10);
}

/* ---- sending ---- */

/* A negative group stands for a random one for each message. */
static void send_batch(int group, int n)
{
    json_t *entries = json_array();
    for (int i = 0; i < n; i++) {
        int g = group >= 0 ? group : draw(GROUPS), index = model.groups[g].n++;
        assert_true(index < MESSAGES_MAX);
        json_array_append_new(entries, json_pack("{s:o,s:o,s:o}", "Id", json_sprintf("%d", i),
                                                 "MessageGroupId", json_sprintf("g%d", g),
                                                 "MessageBody", json_sprintf("%d %d", g, index)));
    }
    json_decref(model.last_send);
    json_decref(model.last_result);
    model.last_send = json_pack("{s:o}", "Entries", entries);
    model.last_send_ms = now_ms();
    succeed("SendMessageBatch", json_incref(model.last_send));
    model.last_result = json_incref(response);
}

static void repeat_last_send(void)
{
    if (model.last_send == NULL || now_ms() > model.last_send_ms + REPEAT_WITHIN_MS) return;
    succeed("SendMessageBatch", json_incref(model.last_send));
    if (!json_equal(response, model.last_result))
        fail_msg("a repeated send has other ids or sequence numbers: %s", json_dumps(response, 0));
}

/* ---- receiving ---- */

static struct job *next_unfinished(struct group *g, int from)
{
    while (from < g->n && g->at[from].fate == FINISHED) from++;
    return from < g->n ? &g->at[from] : NULL;
}

static bool has_waiting_head(void)
{
    for (struct group *g = model.groups; g < model.groups + GROUPS; g++)
        if (next_unfinished(g, 0) != NULL && next_unfinished(g, 0)->fate == WAITING) return true;
    return false;
}

static struct job *check_delivery(const char *body, int next[GROUPS], int *previous_group)
{
    char *rest;
    int group = (int)strtol(body, &rest, 10), index = (int)strtol(rest, NULL, 10);
    struct group *g = &model.groups[group];
    struct job *m = &g->at[index], *expected = next_unfinished(g, next[group]);
    if (m->fate == FINISHED) fail_msg("F4: the deleted message %s returns", body);
    if (expected != NULL && expected->fate == IN_FLIGHT)
        fail_msg("F2: message %s is delivered while %td is in flight", body, expected - g->at);
    if (m != expected || (next[group] > 0 && *previous_group != group))
        fail_msg("F1: message %s is out of order: %s", body, json_dumps(response, 0));
    next[group] = index + 1;
    *previous_group = group;
    return m;
}

/* Returns the number of messages, which the client then holds until a later step. */
static int receive_once(int max, int wait_s)
{
    succeed("ReceiveMessage",
            json_pack("{s:i,s:i,s:i}", "MaxNumberOfMessages", max, "VisibilityTimeout",
                      FIRST_LEASE_S, "WaitTimeSeconds", wait_s));
    const json_t *messages = json_object_get(response, "Messages");
    struct job *got[BATCH_MAX];
    int n = (int)json_array_size(messages), next[GROUPS] = { 0 }, previous_group = -1;
    assert_in_range(n, 0, max);
    for (int i = 0; i < n; i++) {
        const json_t *message = json_array_get(messages, (size_t)i);
        struct job *m = got[i] = check_delivery(text_of(message, "Body"), next, &previous_group);
        memcpy(m->old_handle, m->handle, sizeof m->handle);
        snprintf(m->handle, sizeof m->handle, "%s", text_of(message, "ReceiptHandle"));
        assert_string_not_equal(m->handle, m->old_handle);
    }
    for (int i = 0; i < n; i++)
        got[i]->fate = hide_for(got[i]->handle, HIDDEN_S) == 200 ? IN_FLIGHT : WAITING;
    return n;
}

static int receive(int max)
{
    uint64_t deadline_ms = now_ms() + PATIENCE_MS;
    if (!has_waiting_head()) return receive_once(max, 0);
    int n;
    while ((n = receive_once(max, 5)) == 0)
        if (now_ms() > deadline_ms) fail_msg("F5: a group that could be received is blocked");
    return n;
}

/* ---- handles ---- */

static void finish(struct job *m)
{
    succeed("DeleteMessage", json_pack("{s:s}", "ReceiptHandle", m->handle));
    m->fate = FINISHED;
}

/* The repetition of a release that took effect finds its handle expired. */
static void release(struct job *m, int after_s)
{
    int status = hide_for(m->handle, after_s);
    assert_true(status == 200 || (status == 400 && model.crash_one_in > 0));
    flotilla_run(cluster.f, 1000 * (uint64_t)after_s + (after_s > 0 ? 500 : 0));
    m->fate = WAITING;
}

static void use_expired_handle(const struct job *m)
{
    const char *handle = m->fate == WAITING ? m->handle : m->old_handle;
    if (handle[0] == '\0') return;
    int status = draw(2) == 0 ? call("DeleteMessage", json_pack("{s:s}", "ReceiptHandle", handle))
                              : hide_for(handle, draw(2) * HIDDEN_S);
    bool is_foreign = status == 404 && model.has_moved;
    if (status != 400 && !is_foreign) fail_msg("F3: an expired handle gets the status %d", status);
}

static void work_on_group(struct group *g)
{
    for (struct job *m = g->at; m < g->at + g->n; m++) {
        if (m->fate != FINISHED && draw(4) == 0) use_expired_handle(m);
        int choice = m->fate == IN_FLIGHT ? draw(8) : -1;
        if (choice >= 3) finish(m);
        if (choice == 0 || choice == 1) release(m, choice);
    }
}

/* ---- runs ---- */

static void purge(void)
{
    succeed("PurgeQueue", json_object());
    for (struct group *g = model.groups; g < model.groups + GROUPS; g++)
        for (int i = 0; i < g->n; i++) g->at[i].fate = FINISHED;
    json_decref(model.last_send); /* a purge forgets the ids */
    model.last_send = NULL;
}

static void work_on_low_disks(void)
{
    int crash_one_in = model.crash_one_in;
    model.crash_one_in = 0;
    flotilla_settle(cluster.f, PATIENCE_MS);
    for (int n = 1; n <= BROKERS; n++) {
        struct sim_disk *d = flotilla_disk(cluster.f, BROKER(n));
        sim_disk_set_others(d, sim_disk_options(d)->size_bytes - sim_disk_used(d) - MIB(3));
    }
    for (int i = 0; i < GROUPS; i++) {
        flotilla_run(cluster.f, SETTLE_MS / 4);
        receive(BATCH_MAX);
        work_on_group(&model.groups[i]);
    }
    for (int n = 1; n <= BROKERS; n++) sim_disk_set_others(flotilla_disk(cluster.f, BROKER(n)), 0);
    repeat_last_send();
    model.crash_one_in = crash_one_in;
}

static void work_at_random(int steps)
{
    model.crash_one_in = 40;
    for (int i = 0; i < steps; i++) {
        int choice = draw(100);
        if (choice < 20)
            send_batch(draw(2) == 0 ? -1 : draw(GROUPS), 1 + draw(BATCH_MAX));
        else if (choice < 28)
            repeat_last_send();
        else if (choice < 65)
            receive(1 + draw(BATCH_MAX));
        else if (choice < 99)
            work_on_group(&model.groups[draw(GROUPS)]);
        else
            purge();
    }
    model.crash_one_in = 0;
    flotilla_settle(cluster.f, PATIENCE_MS);
}

static void drain(void)
{
    do {
        for (struct group *g = model.groups; g < model.groups + GROUPS; g++)
            for (struct job *m = g->at; m < g->at + g->n; m++)
                if (m->fate == IN_FLIGHT) finish(m);
    } while (receive(BATCH_MAX) > 0);
    assert_int_equal(count_of("ApproximateNumberOfMessages"), 0);
    assert_int_equal(count_of("ApproximateNumberOfMessagesNotVisible"), 0);
}

static const struct flotilla_opts options = { .controllers = 1,
                                              .brokers = BROKERS,
                                              .broker_sets = { "offsets.topic.num.partitions=1",
                                                               "log.retention.check.interval.ms=1s",
                                                               "low_disk=4MiB" } };

/* `attribute` may be NULL. */
static void create_queue(const char *name, const char *attribute, const char *value)
{
    json_t *attributes =
        json_pack("{s:s,s:s}", "FifoQueue", "true", "ContentBasedDeduplication", "true");
    if (attribute != NULL) json_object_set_new(attributes, attribute, json_string(value));
    succeed("CreateQueue", json_pack("{s:s,s:o}", "QueueName", name, "Attributes", attributes));
    flotilla_run(cluster.f, 1000);
}

static void begin_in(struct served_cluster c, const char *attribute, const char *value)
{
    json_decref(model.last_send);
    json_decref(model.last_result);
    memset(&model, 0, sizeof model);
    cluster = c;
    queue = JOBS;
    create_queue(DEAD, NULL, NULL);
    create_queue(JOBS, attribute, value);
}

static void begin(uint64_t seed, const char *attribute, const char *value)
{
    begin_in(served_cluster_start(flotilla_new(seed, &options)), attribute, value);
}

static void run_with_faults(void *arg, uint64_t seed)
{
    begin(seed, NULL, NULL);
    work_at_random(150);
    send_batch(-1, BATCH_MAX);
    work_on_low_disks();
    work_at_random(150);
    drain();
    served_cluster_free(&cluster);
}

TEST(groups_keep_their_order_through_crashes_retries_purges_and_low_disks)
{
    sim_for_seeds(1, 3, run_with_faults, NULL);
}

/* ---- switches, failovers and restores ---- */

#define CREATE_STANDBY                                                                             \
    "mirror create m " SOURCE_PREFIX "broker1:9092 --standby --wait --timeout 60s"
#define RETURN                                                                                     \
    "mirror return m --to " SOURCE_PREFIX "controller1:9190 --tails /tails --yes --timeout 120s"

/* No copy has the leases, so the handles count as expired from now on. */
static void forget_leases(void)
{
    model.has_moved = true;
    for (struct group *g = model.groups; g < model.groups + GROUPS; g++) {
        for (struct job *m = g->at; m < g->at + g->n; m++) {
            if (m->fate == IN_FLIGHT || m->will_return) m->fate = WAITING;
            m->will_return = false;
        }
    }
    flotilla_run(cluster.f, SETTLE_MS);
}

static void swap_clusters(void)
{
    struct served_cluster former = cluster;
    cluster = standby;
    standby = former;
    forget_leases();
}

static void expect_last_send_dropped(void)
{
    assert_in_range(now_ms() - model.last_send_ms, 0, REPEAT_WITHIN_MS);
    repeat_last_send();
}

static void work_and_leave_messages_in_flight(void)
{
    work_at_random(80);
    send_batch(-1, BATCH_MAX);
    receive(BATCH_MAX);
}

/* Receives all that can be received. Former handles must be refused before and after that. */
static void use_former_handles(void)
{
    do {
        for (struct group *g = model.groups; g < model.groups + GROUPS; g++)
            for (struct job *m = g->at; m < g->at + g->n; m++)
                if (m->fate != FINISHED) use_expired_handle(m);
    } while (receive(BATCH_MAX) > 0);
}

static struct two_clusters begin_with_two_clusters(uint64_t seed)
{
    struct two_clusters both = two_clusters_start(seed, &options, &options);
    standby = both.target;
    begin_in(both.source, NULL, NULL);
    return both;
}

static void switch_by(const char *command)
{
    work_and_leave_messages_in_flight();
    require(strcmp(command, RETURN) == 0 ? &cluster : &standby, command);
    swap_clusters();
    expect_last_send_dropped();
    use_former_handles();
}

static void run_with_switches(void *arg, uint64_t seed)
{
    struct two_clusters both = begin_with_two_clusters(seed);
    require(&standby, CREATE_STANDBY);
    switch_by("mirror promote m --wait --yes --timeout 120s");
    switch_by(RETURN);
    drain();
    two_clusters_free(&both);
}

TEST(groups_keep_their_order_through_a_planned_switch_and_the_return)
{
    sim_for_seeds(1, 2, run_with_switches, NULL);
}

TEST(groups_keep_their_order_through_a_migration)
{
    struct two_clusters both = begin_with_two_clusters(1);
    switch_by("migrate " SOURCE_PREFIX "broker1:9092 --yes --timeout 120s");
    drain();
    two_clusters_free(&both);
}

/* The caller has stopped the copying of the topic "results". While the copy lacks a record of that
 * topic, it gets the messages that are sent, but does not learn of those that are deleted. */
static void work_ahead_of_the_copy(void)
{
    assert_int_equal(blocking_produce_values(cluster.client, "results", 0, 0, 1), 0);
    flotilla_run(cluster.f, SETTLE_MS);
    send_batch(-1, BATCH_MAX);
    receive(BATCH_MAX);
    for (struct group *g = model.groups; g < model.groups + GROUPS; g++) {
        for (struct job *m = g->at; m < g->at + g->n; m++) {
            if (m->fate != IN_FLIGHT) continue;
            finish(m);
            m->will_return = true;
        }
    }
    send_batch(-1, BATCH_MAX);
    assert_true(receive(BATCH_MAX) > 0);
    flotilla_run(cluster.f, SETTLE_MS);
}

/* The caller has stopped all copying. Sends a batch that `recover` loses, and then repeats both that
 * batch and the one before it. */
static void lose_a_send(void (*recover)(void))
{
    json_t *copied = json_incref(model.last_send), *copied_result = json_incref(model.last_result);
    send_batch(-1, BATCH_MAX);
    recover();
    succeed("SendMessageBatch", copied);
    assert_true(json_equal(response, copied_result));
    json_decref(copied_result);
    succeed("SendMessageBatch", json_incref(model.last_send));
    const char *last_lost_number =
        text_of(json_array_get(json_object_get(model.last_result, "Successful"), BATCH_MAX - 1),
                "SequenceNumber");
    for (size_t i = 0; i < BATCH_MAX; i++) {
        const json_t *lost = json_array_get(json_object_get(model.last_result, "Successful"), i);
        const json_t *stored = json_array_get(json_object_get(response, "Successful"), i);
        assert_true(strcmp(text_of(stored, "SequenceNumber"), last_lost_number) > 0);
        assert_string_not_equal(text_of(stored, "MessageId"), text_of(lost, "MessageId"));
    }
    json_decref(model.last_result);
    model.last_result = json_incref(response);
    expect_last_send_dropped();
    use_former_handles();
}

/* Waits until the mirror reports that it has the deletions up to now. */
static void await_copied_deletions(void)
{
    for (uint64_t begun_ms = now_ms();; flotilla_run(cluster.f, 500)) {
        struct arena arena;
        arena_init(&arena, SIZE_MAX);
        int64_t waited_ms = (int64_t)(now_ms() - begun_ms);
        int64_t age_ms = mirror_admin_describe(&standby, &arena)->offsets_age_ms;
        arena_close(&arena);
        if (age_ms >= 0 && age_ms < waited_ms) return;
        if (waited_ms > PATIENCE_MS) fail_msg("the mirror does not copy the group");
    }
}

static void fail_over(void)
{
    require(&standby, "mirror failover m --yes --timeout 60s");
    swap_clusters();
}

static void run_with_a_failover(void *arg, uint64_t seed)
{
    struct two_clusters both = begin_with_two_clusters(seed);
    require(&cluster, "topic create results --partitions 1 --wait");
    require(&standby, CREATE_STANDBY);
    work_and_leave_messages_in_flight();
    await_copied_deletions();
    require(&standby, "mirror pause m results");
    work_ahead_of_the_copy();
    clusters_cut(cluster.f, standby.f);
    lose_a_send(fail_over);
    clusters_heal(cluster.f, standby.f);
    switch_by(RETURN);
    drain();
    two_clusters_free(&both);
}

TEST(a_failover_repeats_in_order_only_what_the_standby_lacks)
{
    sim_for_seeds(1, 2, run_with_a_failover, NULL);
}

static struct sim_bucket *bucket;
static char failing_keys[UUID_TEXT_SIZE]; /* a topic's id, or empty for all keys */

static enum sim_bucket_fault fail_uploads(void *arg, const struct sim_bucket_request *r)
{
    bool fails = r->verb == BUCKET_PUT && strstr(r->key, failing_keys) != NULL;
    return fails ? SIM_BUCKET_FAIL : SIM_BUCKET_NO_FAULT;
}

static void lose_all_disks_and_restore(void)
{
    flotilla_kill(cluster.f, CONTROLLER(1), SIM_POWER_LOSS);
    for (int n = 1; n <= BROKERS; n++) flotilla_kill(cluster.f, BROKER(n), SIM_POWER_LOSS);
    flotilla_wipe(cluster.f, CONTROLLER(1));
    for (int n = 1; n <= BROKERS; n++) flotilla_wipe(cluster.f, BROKER(n));
    sim_bucket_options(bucket)->on_request = NULL;
    flotilla_start_all(cluster.f);
    flotilla_settle(cluster.f, PATIENCE_MS);
    restore_admin_start(&cluster);
    restore_admin_await(&cluster);
    forget_leases();
}

static void run_with_a_restore(void *arg, uint64_t seed)
{
    struct flotilla_opts backed_up = options;
    backed_up.bucket = bucket = sim_bucket_new(seed);
    backed_up.controller_sets[0] = backed_up.broker_sets[3] = "remote.upload_every=1s";
    begin_in(served_cluster_start(flotilla_new(seed, &backed_up)), NULL, NULL);
    require(&cluster, "topic config " JOBS " --set remote.storage.enable=true");
    require(&cluster,
            "topic create results --partitions 1 --config remote.storage.enable=true --wait");
    work_and_leave_messages_in_flight();
    flotilla_run(cluster.f, SETTLE_MS);
    uuid_to_text(share_admin_topic_id(cluster.client, "results"), failing_keys);
    sim_bucket_options(bucket)->on_request = fail_uploads;
    work_ahead_of_the_copy();
    failing_keys[0] = '\0';
    lose_a_send(lose_all_disks_and_restore);
    work_at_random(40);
    drain();
    served_cluster_free(&cluster);
    sim_bucket_free(bucket);
}

TEST(a_restore_repeats_in_order_only_what_the_backup_lacks)
{
    sim_for_seeds(1, 2, run_with_a_restore, NULL);
}

/* ---- turns ---- */

TEST(a_deep_group_in_flight_blocks_no_other)
{
    begin(1, NULL, NULL);
    for (int i = 0; i < MESSAGES_MAX; i += BATCH_MAX) send_batch(0, BATCH_MAX);
    send_batch(1, 2);
    assert_int_equal(receive(BATCH_MAX), BATCH_MAX);
    assert_int_equal(receive(BATCH_MAX), 2);
    served_cluster_free(&cluster);
}

TEST(a_receive_looks_a_hundred_messages_beyond_its_first_new_group)
{
    begin(1, NULL, NULL);
    send_batch(0, 1);
    for (int i = 0; i < 99; i += 9) send_batch(1, 9);
    send_batch(0, 1);
    send_batch(0, 1);
    assert_int_equal(receive(BATCH_MAX), BATCH_MAX);
    assert_int_equal(model.groups[0].at[1].fate, IN_FLIGHT);
    assert_int_equal(model.groups[0].at[2].fate, WAITING);
    drain();
    served_cluster_free(&cluster);
}

TEST(groups_that_always_fail_take_turns_with_each_other_and_with_new_ones)
{
    begin(1, NULL, NULL);
    for (int group = 0; group < GROUPS; group++) send_batch(group, BATCH_MAX);
    int deliveries[GROUPS] = { 0 };
    for (int i = 0; i < 30; i++) {
        receive(1);
        for (int group = 0; group < GROUPS; group++) {
            struct job *m = next_unfinished(&model.groups[group], 0);
            if (m == NULL || m->fate != IN_FLIGHT) continue;
            deliveries[group]++;
            if (group < 3)
                release(m, 0);
            else
                finish(m);
        }
    }
    for (int group = 0; group < 4; group++)
        if (deliveries[group] < 3) fail_msg("F5: group %d got %d turns", group, deliveries[group]);
    served_cluster_free(&cluster);
}

/* ---- dead letters ---- */

static void await_count(const char *name, const char *attribute, int n)
{
    uint64_t deadline_ms = now_ms() + PATIENCE_MS;
    queue = name;
    while (count_of(attribute) != n) {
        if (now_ms() > deadline_ms) fail_msg("%s never has %d messages", name, n);
        flotilla_run(cluster.f, 200);
    }
}

/* From now on, the messages of the model are those of the other queue. */
static void follow_messages_to(const char *name)
{
    queue = name;
    for (struct group *g = model.groups; g < model.groups + GROUPS; g++)
        for (struct job *m = g->at; m < g->at + g->n; m++) *m = (struct job){ 0 };
}

/* Returns the number of messages, which have all failed. */
static int fail_all(void)
{
    int total = 0;
    for (int i = 0; i < 4; i++) send_batch(-1, BATCH_MAX);
    while (has_waiting_head()) {
        total += receive(1 + draw(BATCH_MAX));
        for (struct group *g = model.groups; g < model.groups + GROUPS; g++) {
            for (struct job *m = g->at; m < g->at + g->n; m++) {
                if (m->fate != IN_FLIGHT) continue;
                release(m, 0);
                m->fate = FINISHED;
            }
        }
    }
    assert_int_equal(receive_once(1, 5), 0);
    return total;
}

static void await_move_task(void)
{
    uint64_t deadline_ms = now_ms() + PATIENCE_MS;
    for (;;) {
        succeed("ListMessageMoveTasks", json_pack("{s:s}", "SourceArn", ARN DEAD));
        const json_t *task = json_array_get(json_object_get(response, "Results"), 0);
        if (strcmp(text_of(task, "Status"), "COMPLETED") == 0) return;
        if (now_ms() > deadline_ms) fail_msg("the task does not end: %s", json_dumps(task, 0));
        flotilla_run(cluster.f, 500);
    }
}

static void move_with_a_crash(void)
{
    succeed("StartMessageMoveTask",
            json_pack("{s:s,s:i}", "SourceArn", ARN DEAD, "MaxNumberOfMessagesPerSecond", 20));
    flotilla_run(cluster.f, (uint64_t)draw(1000));
    crash(draw(2) == 0 ? JOBS : DEAD);
    await_move_task();
}

static void run_with_dead_letters(void *arg, uint64_t seed)
{
    begin(seed, "RedrivePolicy", ONE_RECEIVE);
    int total = fail_all();
    await_count(DEAD, "ApproximateNumberOfMessages", total);
    follow_messages_to(DEAD);
    receive(1);
    struct group *held = model.groups;
    while (held->at[0].fate != IN_FLIGHT) held++;
    move_with_a_crash();
    int staying = count_of("ApproximateNumberOfMessages");
    if (staying != held->n - 1)
        fail_msg("F6: %d of the %d dead letters behind a held one stay", staying, held->n - 1);
    release(&held->at[0], 0);
    move_with_a_crash();
    await_count(JOBS, "ApproximateNumberOfMessages", total);
    follow_messages_to(JOBS);
    drain();
    served_cluster_free(&cluster);
}

TEST(dead_letters_leave_and_return_in_order_although_one_is_held)
{
    sim_for_seeds(1, 3, run_with_dead_letters, NULL);
}

TEST(a_group_waits_until_its_dead_letter_is_written)
{
    begin(1, "RedrivePolicy", ONE_RECEIVE);
    require(&cluster, "topic delete " DEAD " --yes --wait");
    send_batch(0, 2);
    receive(1);
    release(&model.groups[0].at[0], 0);
    model.groups[0].at[0].fate = IN_FLIGHT;
    assert_int_equal(receive_once(BATCH_MAX, 5), 0);
    crash(JOBS);
    assert_int_equal(receive_once(BATCH_MAX, 20), 0);
    create_queue(DEAD, NULL, NULL);
    model.groups[0].at[0].fate = FINISHED;
    assert_int_equal(receive(BATCH_MAX), 1);
    served_cluster_free(&cluster);
}

/* ---- the queue's delay ---- */

static void set_delay(const char *seconds)
{
    succeed("SetQueueAttributes", json_pack("{s:{s:s}}", "Attributes", "DelaySeconds", seconds));
    flotilla_run(cluster.f, 1000);
}

static void expect_delayed(int delayed, int waiting)
{
    enum { RUNS_OF_AN_IDLE_POLL_MAX = 6 };
    if (receive_once(BATCH_MAX, 10) > 0) fail_msg("F7: a message is delivered during its delay");
    assert_in_range(response_runs, 1, RUNS_OF_AN_IDLE_POLL_MAX);
    assert_int_equal(count_of("ApproximateNumberOfMessagesDelayed"), delayed);
    assert_int_equal(count_of("ApproximateNumberOfMessages"), waiting);
}

TEST(a_delay_outlasts_its_leader_and_wakes_a_waiting_poll)
{
    begin(1, "DelaySeconds", "50");
    uint64_t sent_ms = now_ms();
    send_batch(0, 2);
    expect_delayed(2, 0);
    send_batch(0, 1);
    crash(JOBS);
    flotilla_run(cluster.f, sent_ms + 25000 - now_ms());
    expect_delayed(3, 0);
    assert_int_equal(receive_once(BATCH_MAX, 20), 2);
    assert_in_range(now_ms() - sent_ms, 50000, 51000);
    assert_int_equal(count_of("ApproximateNumberOfMessagesDelayed"), 1);
    served_cluster_free(&cluster);
}

TEST(a_changed_delay_applies_to_the_messages_that_were_never_delivered)
{
    begin(1, NULL, NULL);
    send_batch(0, 2);
    send_batch(1, 2);
    assert_int_equal(receive(1), 1);
    set_delay("900");
    expect_delayed(3, 0);
    release(&model.groups[0].at[0], 0);
    assert_int_equal(receive(BATCH_MAX), 1);
    set_delay("5");
    assert_int_equal(receive(BATCH_MAX), 2);
    drain();
    served_cluster_free(&cluster);
}

TEST(an_append_time_in_the_future_does_not_prolong_a_delay_without_end)
{
    begin(1, "DelaySeconds", "20");
    sim_wall_jump(flotilla_sim(cluster.f), 3600000);
    send_batch(0, 1);
    sim_wall_jump(flotilla_sim(cluster.f), -3600000);
    expect_delayed(1, 0);
    assert_int_equal(receive(1), 1);
    served_cluster_free(&cluster);
}
