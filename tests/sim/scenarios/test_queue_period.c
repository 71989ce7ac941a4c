/* Queues have the settings of feature level 6, the upgrade is finalized, and their periods change.
 *
 * - Q20: an upgrade changes no queue's period, and deletes no unfinished message.
 * - Q21: after SQS has set a period, deleted messages leave the log, whatever retention.ms says, and
 *   unfinished ones expire by that period alone. */
#include <stdlib.h>

#include "broker/context/context.h"
#include "broker/partition/catalog.h"
#include "common/base/feature_level.h"
#include "controller/controller.h"
#include "tests/lib/c/test.h"
#include "tests/sim/cluster/share_admin.h"
#include "tests/sim/cluster/sim_http.h"
#include "tests/sim/cluster/sim_operator.h"
#include "tests/sim/cluster/two_clusters.h"

enum { PATIENCE_MS = 60000, SETTLE_MS = 10000, MINUTE_MS = 60000 };

#define SET(queue, ...)                                                                            \
    share_admin_configure_topic(cluster.client, queue, (const char *const[]){ __VA_ARGS__, NULL })

static const char *const queues[] = { "endless", "daily", "history", "limited" };
enum { QUEUES = sizeof queues / sizeof *queues };

static struct served_cluster cluster;
static json_t *response;

static const json_t *call(const char *operation, const char *queue, json_t *take_parameters)
{
    json_object_set_new(take_parameters, "QueueUrl", json_string(queue));
    json_object_set_new(take_parameters, "QueueName", json_string(queue));
    char *body = json_dumps(take_parameters, 0);
    struct sim_http *h =
        sim_http_start(cluster.f, &(struct sim_http_request){ .broker = 1,
                                                              .sqs_operation = operation,
                                                              .body = slice_of_text(body) });
    int status = sim_http_wait(h);
    json_decref(response);
    response = json_incref(sim_http_json(h));
    sim_http_free(h);
    json_decref(take_parameters);
    free(body);
    if (status != 200) fail_msg("%s: %s", operation, json_dumps(response, 0));
    return response;
}

static long attribute(const char *queue, const char *name)
{
    call("GetQueueAttributes", queue, json_pack("{s:[s]}", "AttributeNames", name));
    return strtol(json_string_value(json_object_get(json_object_get(response, "Attributes"), name)),
                  NULL, 10);
}

static void set_period(const char *queue, const char *seconds)
{
    call("SetQueueAttributes", queue,
         json_pack("{s:{s:s}}", "Attributes", "MessageRetentionPeriod", seconds));
}

static void send_one(const char *queue)
{
    call("SendMessage", queue, json_pack("{s:s}", "MessageBody", "job"));
}

static void delete_one(const char *queue)
{
    call("ReceiveMessage", queue, json_pack("{s:i}", "WaitTimeSeconds", 20));
    json_t *message = json_array_get(json_object_get(response, "Messages"), 0);
    call("DeleteMessage", queue,
         json_pack("{s:O}", "ReceiptHandle", json_object_get(message, "ReceiptHandle")));
}

static uint64_t records_in_log(const char *queue)
{
    struct partition_facts facts;
    flotilla_run(cluster.f, SETTLE_MS);
    partition_facts(catalog_find(flotilla_broker(cluster.f, 1)->catalog,
                                 share_admin_topic_id(cluster.client, queue), 0,
                                 CATALOG_ANY_RAFT_GROUP),
                    &facts);
    return facts.high_watermark - facts.log_start_offset;
}

struct stored_settings {
    struct command_op op;
    struct metadata_command command;
};

static void on_stored(struct command_op *op, enum status result)
{
    assert_int_equal(result, STATUS_OK);
}

static void propose(void *arg)
{
    struct stored_settings *x = arg;
    command_start(flotilla_controller(cluster.f, flotilla_leader(cluster.f))->metadata, &x->op,
                  &x->command);
}

/* Stores a period as 0.6.0 did. No request can do that any more. */
static void set_older_period(const char *queue, const char *retention_ms, const char *segment_ms)
{
    struct config_entry rows[] = {
        { slice_of_text(TOPIC_QUEUE_RETENTION), slice_of_text("false") },
        { slice_of_text("retention.ms"), slice_of_text(retention_ms) },
        { slice_of_text("segment.ms"), slice_of_text(segment_ms) },
    };
    struct stored_settings x = { .op.cb = on_stored,
                                 .command = { .kind = METADATA_COMMAND_SET_TOPIC_CONFIGS,
                                              .set_topic_configs = {
                                                  share_admin_topic_id(cluster.client, queue),
                                                  { .at = rows, .n = 3 } } } };
    assert_true(
        sim_process_call(flotilla_process(cluster.f, CONTROLLER(flotilla_leader(cluster.f))),
                         propose, &x));
    flotilla_run(cluster.f, SETTLE_MS);
}

static void begin_at_level_7(void)
{
    struct flotilla *f =
        flotilla_new(1, &(struct flotilla_opts){
                            .controllers = 3,
                            .brokers = 1,
                            .broker_sets = { "offsets.topic.num.partitions=1",
                                             "log.retention.ms=60000",
                                             "log.retention.check.interval.ms=1s" } });
    flotilla_start_all(f);
    flotilla_controller(f, 1)->node.identity.feature_level_max = FEATURE_LEVEL_7;
    flotilla_settle(f, PATIENCE_MS);
    cluster = (struct served_cluster){ f, kafka_new(f, "client", (int[]){ 1, 0 }),
                                       sysadmin_new(f, "admin") };
    for (size_t i = 0; i < QUEUES; i++) call("CreateQueue", queues[i], json_object());
    assert_int_equal(cluster_feature_level(flotilla_broker(f, 1)->cluster), FEATURE_LEVEL_7);
    set_older_period("daily", "86400000", "21600000");
    set_older_period("history", "-1", "21600000");
    SET("limited", "retention.bytes", "1000");
    set_older_period("limited", "3600000", "900000");
    for (size_t i = 0; i < QUEUES; i++) send_one(queues[i]);
}

static void upgrade(void)
{
    struct sim_operator op = { .f = cluster.f, .admin = cluster.admin };
    flotilla_kill(cluster.f, CONTROLLER(1), SIM_KILL);
    flotilla_start(cluster.f, CONTROLLER(1));
    flotilla_settle(cluster.f, PATIENCE_MS);
    flotilla_run(cluster.f, SETTLE_MS);
    if (operator_runs(&op, "cluster upgrade --finalize") != 0) fail_msg("%s", op.error);
    flotilla_run(cluster.f, SETTLE_MS);
    assert_true(cluster_feature_level(flotilla_broker(cluster.f, 1)->cluster) >= FEATURE_LEVEL_8);
}

static void end(void)
{
    json_decref(response);
    response = NULL;
    served_cluster_free(&cluster);
}

TEST(an_upgrade_changes_no_period_and_deletes_no_unfinished_message)
{
    static const long periods_s[QUEUES] = { 1209600, 86400, 1209600, 3600 };
    begin_at_level_7();
    upgrade();
    flotilla_run(cluster.f, 5 * (uint64_t)MINUTE_MS);
    for (size_t i = 0; i < QUEUES; i++)
        if (attribute(queues[i], "MessageRetentionPeriod") != periods_s[i] ||
            attribute(queues[i], "ApproximateNumberOfMessages") != 1)
            fail_msg("Q20: queue %s has %s", queues[i], json_dumps(response, 0));
    delete_one("history");
    assert_int_equal(records_in_log("history"), 1);
    end();
}

TEST(after_an_upgrade_retention_ms_deletes_no_waiting_message)
{
    begin_at_level_7();
    upgrade();
    struct sim_operator op = { .f = cluster.f, .admin = cluster.admin };
    for (size_t i = 0; i < QUEUES;
         i++) /* "history" keeps finished messages, and has no newer form */
        assert_int_equal(operator_runs(&op, "topic config %s --set retention.ms=1 --yes",
                                       queues[i]) != 0,
                         strcmp(queues[i], "history") == 0);
    for (size_t i = 0; i < QUEUES; i++) assert_int_equal(records_in_log(queues[i]), 1);
    assert_int_equal(attribute("daily", "MessageRetentionPeriod"), 86400);
    end();
}

TEST(an_explicit_period_of_14_days_expires_messages_and_the_default_does_not)
{
    begin_at_level_7();
    upgrade();
    set_period("daily", "1209600");
    set_period("limited", "");
    flotilla_run(cluster.f, SETTLE_MS);
    sim_wall_jump(flotilla_sim(cluster.f), 13 * INT64_C(86400000));
    assert_int_equal(records_in_log("daily"), 1);
    sim_wall_jump(flotilla_sim(cluster.f), 2 * INT64_C(86400000));
    assert_int_equal(records_in_log("daily"), 0);
    assert_int_equal(records_in_log("endless") + records_in_log("limited"), 2);
    end();
}

TEST(a_changed_period_keeps_no_deleted_message_and_alone_decides_the_expiry)
{
    begin_at_level_7();
    upgrade();
    for (size_t i = 0; i < QUEUES; i++) {
        set_period(queues[i], "300");
        SET(queues[i], TOPIC_QUEUE_RETENTION, i < 2 ? "true" : "false", "retention.ms",
            i % 2 == 0 ? "-1" : "1000", "retention.bytes", "-1", TOPIC_QUEUE_PERIOD, "301000");
        delete_one(queues[i]);
        if (records_in_log(queues[i]) != 0) fail_msg("Q21: %s keeps a deleted message", queues[i]);
    }
    for (long expected = 1; expected >= 0; expected--) {
        for (size_t i = 0; expected == 1 && i < QUEUES; i++) send_one(queues[i]);
        flotilla_run(cluster.f, 4 * (uint64_t)MINUTE_MS);
        for (size_t i = 0; i < QUEUES; i++)
            if (attribute(queues[i], "ApproximateNumberOfMessages") != expected)
                fail_msg("Q21: queue %s has %s", queues[i], json_dumps(response, 0));
    }
    end();
}

TEST(verify_compares_the_period_of_a_copy)
{
    begin_at_level_7();
    const struct flotilla_opts one = { .controllers = 1, .brokers = 1 };
    const struct served_cluster standby = cluster;
    struct served_cluster primary =
        served_cluster_start(flotilla_new_beside(standby.f, SOURCE_PREFIX, &one));
    cluster = primary;
    call("CreateQueue", "plain", json_object());
    call("CreateQueue", "both", json_object());
    set_period("plain", "86400");
    SET("both", TOPIC_QUEUE_RETENTION, "false", "retention.ms", "60000", "retention.bytes", "-1",
        TOPIC_QUEUE_PERIOD, "3600000");
    cluster = standby;
    struct sim_operator op = { .f = cluster.f, .admin = cluster.admin };
    assert_int_equal(operator_runs(&op, "mirror create m " SOURCE_PREFIX
                                        "broker1:9092 --standby --wait --timeout 60s"),
                     0);
    if (operator_runs(&op, "mirror verify m") != 0) fail_msg("%s", op.error);

    upgrade();
    flotilla_run(cluster.f, MINUTE_MS);
    assert_int_equal(operator_runs(&op, "mirror verify m"), 0);
    assert_int_equal(operator_runs(&op, "mirror pause m"), 0);
    share_admin_configure_topic(primary.client, "plain",
                                (const char *const[]){ TOPIC_QUEUE_PERIOD, "172800000", NULL });
    assert_int_equal(operator_runs(&op, "mirror verify m"), 1);
    assert_non_null(strstr(op.error, "differences 1,"));
    served_cluster_free(&primary);
    end();
}
