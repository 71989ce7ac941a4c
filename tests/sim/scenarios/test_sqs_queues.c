/* The life of SQS queues: creation and deletion under crashes and races, expiry, and outages. */
#include <stdio.h>

#include "broker/context/context.h"
#include "tests/lib/c/test.h"
#include "tests/sim/cluster/blocking_client.h"
#include "tests/sim/cluster/sim_http.h"
#include "tests/sim/cluster/sim_operator.h"
#include "tests/sim/cluster/staging_client.h"
#include "tests/sim/cluster/two_clusters.h"

enum { BROKERS = 3, ROUNDS = 8, PATIENCE_MS = 60000, SETTLE_MS = 3000 };

/* Single quotes stand for double ones. */
#define JOBS "'QueueUrl':'jobs'"
#define STAGING "jobs.sqs-delayed"
#define PLAIN "{'QueueName':'jobs'}"
#define WITH_POLICY                                                                                \
    "{'QueueName':'jobs','Attributes':{'VisibilityTimeout':'7','RedrivePolicy':"                   \
    "'{\\'deadLetterTargetArn\\':\\'arn:aws:sqs:r:0:dead\\',\\'maxReceiveCount\\':3}'}}"

static struct served_cluster cluster;
static char response[4096];

static void replace_all(char *text, char from, char to)
{
    while ((text = strchr(text, from)) != NULL) *text = to;
}

static uint64_t draw(uint64_t below)
{
    return sim_random(flotilla_sim(cluster.f), below);
}

static struct sim_http *start(int broker, const char *operation, const char *parameters)
{
    char body[512];
    slice_to_text(slice_of_text(parameters), body, sizeof body);
    replace_all(body, '\'', '"');
    return sim_http_start(cluster.f, &(struct sim_http_request){ .broker = broker,
                                                                 .sqs_operation = operation,
                                                                 .body = slice_of_text(body) });
}

static int finish(struct sim_http *take_request)
{
    int status = sim_http_wait(take_request);
    const struct exchange_response *r = sim_http_response(take_request);
    slice_to_text(slice_of(r->body, r->body_bytes), response, sizeof response);
    replace_all(response, '"', '\'');
    sim_http_free(take_request);
    return status;
}

/* Retries as an SDK does. */
static int call(const char *operation, const char *parameters)
{
    int status = 503;
    for (int attempt = 0; attempt < 5 && status == 503; attempt++) {
        flotilla_run(cluster.f, 1000 * (uint64_t)attempt);
        status = finish(start(1 + (int)draw(BROKERS), operation, parameters));
    }
    return status;
}

static void succeed(const char *operation, const char *parameters)
{
    if (call(operation, parameters) != 200) fail_msg("%s: %s", operation, response);
}

static bool says(const char *words)
{
    return strstr(response, words) != NULL;
}

static void begin(uint64_t seed)
{
    cluster = served_cluster_start(flotilla_new(
        seed, &(struct flotilla_opts){ .controllers = 1,
                                       .brokers = BROKERS,
                                       .broker_sets = { "offsets.topic.num.partitions=1" } }));
    succeed("CreateQueue", "{'QueueName':'dead'}");
    flotilla_run(cluster.f, SETTLE_MS);
}

static void run_until_step(struct sim_http *request, uint64_t step)
{
    while (sim_http_poll(request) == 0 && sim_http_runs(request) < step) flotilla_run(cluster.f, 1);
    flotilla_run(cluster.f, draw(10));
}

static void crash_during(const char *operation, const char *parameters, uint64_t step)
{
    int broker = 1 + (int)draw(BROKERS), victim = draw(3) == 0 ? CONTROLLER(1) : BROKER(broker);
    struct sim_http *request = start(broker, operation, parameters);
    run_until_step(request, step);
    flotilla_kill(cluster.f, victim, SIM_POWER_LOSS);
    flotilla_start(cluster.f, victim);
    finish(request);
    flotilla_settle(cluster.f, PATIENCE_MS);
    flotilla_run(cluster.f, SETTLE_MS);
}

/* Invariant: a visible queue has all its parts, the attributes of one request, and no older message.
 * Returns whether that request was WITH_POLICY, and leaves two messages behind. */
static bool check_new_queue(void)
{
    succeed("GetQueueAttributes", "{" JOBS ",'AttributeNames':['All']}");
    bool has_policy = says("RedrivePolicy");
    if (has_policy != says("'VisibilityTimeout':'7'") || !says("OfMessages':'0'") ||
        !says("Delayed':'0'"))
        fail_msg("the new queue has %s", response);
    succeed("SendMessage", "{" JOBS ",'MessageBody':'old'}");
    succeed("SendMessage", "{" JOBS ",'MessageBody':'old','DelaySeconds':900}");
    return has_policy;
}

static void crash_at_each_step(void *arg, uint64_t seed)
{
    begin(seed);
    for (uint64_t round = 1; round <= ROUNDS; round++) {
        bool has_policy = draw(2) == 0;
        crash_during("CreateQueue", has_policy ? WITH_POLICY : PLAIN, round);
        if (call("GetQueueUrl", PLAIN) != 200)
            succeed("CreateQueue", has_policy ? WITH_POLICY : PLAIN);
        assert_int_equal(check_new_queue(), has_policy);
        crash_during("DeleteQueue", "{" JOBS "}", 1 + draw(3));
        if (call("GetQueueUrl", PLAIN) == 200) succeed("DeleteQueue", "{" JOBS "}");
    }
    served_cluster_free(&cluster);
}

TEST(a_creation_or_deletion_that_a_crash_interrupts_is_resumed)
{
    sim_for_seeds(1, 3, crash_at_each_step, NULL);
}

static void overtake_at_each_step(void *arg, uint64_t seed)
{
    begin(seed);
    for (uint64_t round = 0; round < ROUNDS; round++) {
        struct sim_http *deployment = start(1, "CreateQueue", WITH_POLICY);
        if (round > 0) run_until_step(deployment, round);
        struct sim_http *workers[] = { start(2, "CreateQueue", PLAIN),
                                       start(3, "CreateQueue", PLAIN) };
        for (size_t i = 0; i < 2; i++)
            if (finish(workers[i]) != 200) fail_msg("%s", response);
        bool has_won = finish(deployment) == 200;
        assert_true(has_won || says("QueueNameExists"));
        assert_int_equal(check_new_queue(), has_won);
        succeed("DeleteQueue", "{" JOBS "}");
    }
    served_cluster_free(&cluster);
}

TEST(workers_that_join_a_creation_do_not_remove_its_redrive_policy)
{
    sim_for_seeds(1, 3, overtake_at_each_step, NULL);
}

TEST(a_queue_whose_topic_was_deleted_alone_leaves_nothing_to_its_successor)
{
    begin(1);
    succeed("CreateQueue", WITH_POLICY);
    assert_true(check_new_queue());
    assert_int_equal(kafka_delete_topic(cluster.client, "jobs", PATIENCE_MS, response), 0);
    succeed("CreateQueue", PLAIN);
    assert_false(check_new_queue());
    served_cluster_free(&cluster);
}

TEST(a_deletion_that_ends_after_the_topic_leaves_no_group_behind)
{
    begin(1);
    struct sim_operator op = { .f = cluster.f, .admin = sysadmin_new(cluster.f, "operator") };
    succeed("CreateQueue", PLAIN);
    succeed("ReceiveMessage", "{" JOBS "}");
    flotilla_run(cluster.f, PATIENCE_MS / 2);
    assert_int_equal(operator_runs(&op, "group describe jobs.sqs"), 0);
    assert_int_equal(kafka_delete_topic(cluster.client, "jobs", PATIENCE_MS, response), 0);
    flotilla_run(cluster.f, PATIENCE_MS / 2);
    assert_int_equal(operator_runs(&op, "group describe jobs.sqs"), 4);
    sysadmin_free(op.admin);
    served_cluster_free(&cluster);
}

TEST(a_long_poll_of_a_deleted_queue_gets_no_message_of_its_successor)
{
    begin(1);
    succeed("CreateQueue", PLAIN);
    struct sim_http *poll = start(2, "ReceiveMessage", "{" JOBS ",'WaitTimeSeconds':20}");
    flotilla_run(cluster.f, 1000);
    succeed("DeleteQueue", "{" JOBS "}");
    succeed("CreateQueue", PLAIN);
    check_new_queue();
    assert_int_equal(finish(poll), 400);
    assert_true(says("QueueDoesNotExist"));
    served_cluster_free(&cluster);
}

TEST(the_sender_to_a_deleted_queue_is_listed_with_the_advice_to_create_it)
{
    begin(1);
    struct sim_operator op = { cluster.f, .admin = cluster.admin };
    for (int i = 0; i < 4; i++) {
        assert_int_equal(finish(start(1, "SendMessage", "{" JOBS ",'MessageBody':'a'}")), 400);
        flotilla_run(cluster.f, 5000);
    }
    assert_int_equal(operator_runs(&op, "cluster status"), 0);
    assert_non_null(strstr(op.output, "QueueDoesNotExist on queue jobs: "));
    assert_non_null(strstr(op.output, "remedy  create the queue, or correct its name"));
    served_cluster_free(&cluster);
}

enum { DELETION_SIZE = 400 };

static void receive_job(char deletion[DELETION_SIZE])
{
    succeed("ReceiveMessage", "{" JOBS ",'WaitTimeSeconds':5}");
    const char *handle = strstr(response, "'ReceiptHandle':'");
    assert_non_null(handle);
    int handle_bytes = (int)(strchr(handle + strlen("'ReceiptHandle':'"), '\'') + 1 - handle);
    snprintf(deletion, DELETION_SIZE, "{" JOBS ",%.*s}", handle_bytes, handle);
}

/* One job a minute. A late one is received again before its first worker deletes it. */
static void run_jobs(int jobs, int late_every)
{
    for (int i = 1; i <= jobs; i++) {
        char deletion[DELETION_SIZE];
        succeed("SendMessage", "{" JOBS ",'MessageBody':'a'}");
        receive_job(deletion);
        flotilla_run(cluster.f, 45000);
        if (i % late_every == 0) succeed("ReceiveMessage", "{" JOBS ",'WaitTimeSeconds':5}");
        succeed("DeleteMessage", deletion);
        flotilla_run(cluster.f, 15000);
    }
}

TEST(a_slow_worker_that_deletes_after_a_quick_one_is_a_finding_but_a_repeated_deletion_is_none)
{
    begin(1);
    struct sim_operator op = { cluster.f, .admin = cluster.admin };
    succeed("CreateQueue", PLAIN);
    for (int has_slow_worker = 0; has_slow_worker <= 1; has_slow_worker++) {
        for (int i = 0; i < 17; i++) {
            char slow[DELETION_SIZE], quick[DELETION_SIZE];
            succeed("SendMessage", "{" JOBS ",'MessageBody':'a'}");
            receive_job(slow);
            flotilla_run(cluster.f, 45000);
            receive_job(quick);
            succeed("DeleteMessage", quick);
            succeed("DeleteMessage", has_slow_worker ? slow : quick);
            flotilla_run(cluster.f, 15000);
        }
        assert_int_equal(operator_sees(&op, FINDING_QUEUE_JOBS_REPEATED), has_slow_worker);
    }
    served_cluster_free(&cluster);
}

TEST(late_deletions_are_a_finding_only_while_they_are_frequent_and_last)
{
    begin(1);
    struct sim_operator op = { cluster.f, .admin = cluster.admin };
    succeed("CreateQueue", PLAIN);
    run_jobs(5, 1);
    run_jobs(3, 4);
    assert_false(operator_sees(&op, FINDING_QUEUE_JOBS_REPEATED));
    run_jobs(8, 4);
    assert_false(operator_sees(&op, FINDING_QUEUE_JOBS_REPEATED));
    run_jobs(11, 1);
    assert_true(operator_sees(&op, FINDING_QUEUE_JOBS_REPEATED));
    run_jobs(10, 100);
    assert_false(operator_sees(&op, FINDING_QUEUE_JOBS_REPEATED));
    served_cluster_free(&cluster);
}

TEST(a_message_that_keeps_failing_is_named_with_what_it_blocks_and_needs_no_more_workers)
{
    begin(1);
    struct sim_operator op = { cluster.f, .admin = cluster.admin };
    succeed(
        "CreateQueue",
        "{'QueueName':'a.fifo','Attributes':{'FifoQueue':'true','ContentBasedDeduplication':'true'}}");
    succeed("SendMessage", "{'QueueUrl':'a.fifo','MessageBody':'1','MessageGroupId':'g'}");
    succeed("SendMessage", "{'QueueUrl':'a.fifo','MessageBody':'2','MessageGroupId':'g'}");
    assert_int_equal(operator_runs(&op, "queue config a.fifo --lag-limit 2m"), 0);
    for (int i = 0; i < 5; i++) {
        succeed("ReceiveMessage", "{'QueueUrl':'a.fifo','WaitTimeSeconds':5}");
        flotilla_run(cluster.f, 35000);
    }
    assert_int_equal(operator_runs(&op, "cluster status"), 0);
    assert_non_null(
        strstr(op.output, "at least 5 times without being finished, and blocks the later"));
    assert_null(strstr(op.output, "add workers"));
    served_cluster_free(&cluster);
}

TEST(messages_expire_only_with_a_retention_period_whatever_the_clusters_default)
{
    begin(1);
    assert_int_equal(sysadmin_set(cluster.admin, SYSADMIN_BROKER, "", "log.retention.ms", "1000"),
                     0);
    succeed("CreateQueue", "{'QueueName':'jobs','Attributes':{'MessageRetentionPeriod':'400'}}");
    succeed("SendMessage", "{" JOBS ",'MessageBody':'job'}");
    succeed("SendMessage", "{'QueueUrl':'dead','MessageBody':'kept'}");
    flotilla_run(cluster.f, 390000);
    succeed("ReceiveMessage", "{" JOBS "}");
    assert_true(says("'Body':'job'"));
    flotilla_run(cluster.f, 600000);
    succeed("ReceiveMessage", "{" JOBS "}");
    assert_string_equal(response, "{}");
    succeed("ReceiveMessage", "{'QueueUrl':'dead'}");
    assert_true(says("'Body':'kept'"));
    served_cluster_free(&cluster);
}

TEST(changes_to_queues_get_a_retriable_error_without_controllers)
{
    begin(1);
    flotilla_kill(cluster.f, CONTROLLER(1), SIM_POWER_LOSS);
    assert_int_equal(finish(start(1, "CreateQueue", PLAIN)), 503);
    assert_int_equal(finish(start(1, "DeleteQueue", "{'QueueUrl':'dead'}")), 503);
    succeed("SendMessage", "{'QueueUrl':'dead','MessageBody':'job'}");
    served_cluster_free(&cluster);
}

TEST(a_partition_without_a_leader_does_not_stop_the_others)
{
    begin(1);
    assert_int_equal(kafka_create_topic(cluster.client, "jobs", BROKERS, 1, PATIENCE_MS, response),
                     0);
    assert_int_equal(sysadmin_set(cluster.admin, SYSADMIN_TOPIC, "jobs", TOPIC_QUEUE_GROUP, "g"),
                     0);
    succeed("ReceiveMessage", "{" JOBS ",'WaitTimeSeconds':3}");
    flotilla_kill(cluster.f, BROKER(3), SIM_POWER_LOSS);
    flotilla_run(cluster.f, PATIENCE_MS);
    for (int i = 0; i < 20; i++) {
        assert_int_equal(finish(start(1, "SendMessage", "{" JOBS ",'MessageBody':'job'}")), 200);
        assert_int_equal(finish(start(2, "ReceiveMessage", "{" JOBS ",'VisibilityTimeout':9999}")),
                         200);
        assert_true(says("'Body':'job'"));
    }
    served_cluster_free(&cluster);
}

static bool has_topic(const char *name)
{
    flotilla_run(cluster.f, SETTLE_MS);
    return cluster_topic_by_name(flotilla_broker(cluster.f, 1)->cluster, slice_of_text(name)) !=
           NULL;
}

TEST(a_creation_whose_staging_topic_would_collide_leaves_no_topic)
{
    begin(1);
    succeed("CreateQueue", "{'QueueName':'jobs_sqs-delayed'}");
    assert_true(has_topic("jobs_sqs-delayed"));
    assert_int_equal(call("CreateQueue", PLAIN), 400);
    assert_false(has_topic("jobs"));
    served_cluster_free(&cluster);
}

TEST(a_rejected_creation_keeps_the_delayed_messages_of_an_earlier_queue)
{
    begin(1);
    succeed("CreateQueue", PLAIN);
    succeed("DeleteQueue", "{'QueueUrl':'dead'}");
    assert_int_equal(kafka_delete_topic(cluster.client, "jobs", PATIENCE_MS, response), 0);
    assert_false(has_topic("jobs"));
    assert_int_equal(call("CreateQueue", WITH_POLICY), 400);
    assert_true(has_topic("jobs.sqs-delayed"));
    served_cluster_free(&cluster);
}

/* Returns how many sends succeed before the queue is full. */
static int send_until_full(const char *parameters)
{
    enum { SENDS_MAX = 200 };
    int n = 0;
    for (; finish(start(1, "SendMessage", parameters)) == 200; n++) {
        assert_true(n < SENDS_MAX);
        flotilla_run(cluster.f, 400);
    }
    assert_true(says("The queue is full"));
    return n;
}

TEST(a_backlog_limit_also_limits_the_delayed_messages_until_they_are_delivered)
{
    static const char delayed[] = "{" JOBS ",'MessageBody':'job','DelaySeconds':1}";
    begin(1);
    succeed("CreateQueue", PLAIN);
    assert_int_equal(sysadmin_set(cluster.admin, SYSADMIN_TOPIC, "jobs", "retention.bytes", "2000"),
                     0);
    flotilla_run(cluster.f, SETTLE_MS);
    int sent_n = send_until_full(delayed), received_n = 0;
    for (; received_n < sent_n; received_n++) {
        succeed("ReceiveMessage", "{" JOBS ",'WaitTimeSeconds':20}");
        const char *handle = strstr(response, "'ReceiptHandle':'");
        assert_non_null(handle);
        char deletion[256];
        int handle_bytes = (int)(strchr(handle + strlen("'ReceiptHandle':'"), '\'') + 1 - handle);
        snprintf(deletion, sizeof deletion, "{" JOBS ",%.*s}", handle_bytes, handle);
        succeed("DeleteMessage", deletion);
    }
    assert_in_range(send_until_full("{" JOBS ",'MessageBody':'job','DelaySeconds':900}"), 5, 20);
    succeed("SendMessage", "{" JOBS ",'MessageBody':'job'}");
    served_cluster_free(&cluster);
}

static struct sim_process *broker_process(int broker)
{
    return flotilla_process(cluster.f, BROKER(broker));
}

TEST(a_purge_covers_a_delayed_message_that_is_on_its_way_to_the_queue)
{
    begin(1);
    succeed("CreateQueue", PLAIN);
    flotilla_run(cluster.f, SETTLE_MS);
    int from = flotilla_partition_leader(cluster.f, STAGING, 0), to = from % BROKERS + 1;
    struct sim_operator op = { cluster.f, .admin = cluster.admin };
    int other = to % BROKERS + 1;
    if (operator_runs(&op, "partition reassign jobs-0 --brokers %d,%d,%d --wait", to, other,
                      from) != 0 ||
        operator_runs(&op, "partition elect jobs-0 --wait") != 0)
        fail_msg("%s", op.error);
    flotilla_run(cluster.f, 1000);
    assert_int_equal(flotilla_partition_leader(cluster.f, STAGING, 0), from);
    succeed("SendMessage", "{" JOBS ",'MessageBody':'job','DelaySeconds':1}");
    flotilla_run(cluster.f, 900);
    sim_cut(broker_process(from), broker_process(to), SIM_ONE_WAY);
    flotilla_run(cluster.f, 200);
    struct sim_http *purge = start(other, "PurgeQueue", "{" JOBS "}");
    for (int i = 0; i < 200 && sim_http_poll(purge) == 0; i++) flotilla_run(cluster.f, 1);
    sim_heal_all(flotilla_sim(cluster.f));
    assert_int_equal(finish(purge), 200);
    succeed("ReceiveMessage", "{" JOBS ",'WaitTimeSeconds':5}");
    assert_false(says("'Body'"));
    assert_int_equal(blocking_log_end(cluster.client, "jobs", 0), 1);
    served_cluster_free(&cluster);
}

static void send_command(const char *header, int64_t offset)
{
    char id[STAGED_ID_SIZE];
    staged_id_text(0, (uint64_t)offset, id);
    staged_send(cluster.client, STAGING, (struct staged_record){ .headers = { { header, id } } });
}

TEST(a_full_staging_topic_accepts_commits_and_cancellations)
{
    const struct staged_record half = { .value = "half", .headers = { { HEADER_HALF, "shop" } } };
    begin(1);
    succeed("CreateQueue", PLAIN);
    assert_int_equal(sysadmin_set(cluster.admin, SYSADMIN_TOPIC, "jobs", "retention.bytes", "2000"),
                     0);
    assert_int_equal(sysadmin_set(cluster.admin, SYSADMIN_TOPIC, STAGING, STAGING_CHECK_TOPIC,
                                  "dead"),
                     0);
    flotilla_run(cluster.f, SETTLE_MS);
    int64_t offset = staged_send(cluster.client, STAGING, half);
    send_until_full("{" JOBS ",'MessageBody':'job','DelaySeconds':900}");
    send_command(HEADER_CANCEL, offset + 1);
    send_command(HEADER_COMMIT, offset);
    succeed("ReceiveMessage", "{" JOBS ",'WaitTimeSeconds':20}");
    assert_true(says("'Body':'half'"));
    served_cluster_free(&cluster);
}
