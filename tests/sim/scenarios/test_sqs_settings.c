/* SQS shows only a part of a queue's settings, and shows it rounded. An operator draws random settings,
 * and two invariants are checked:
 *
 * - H7: writing back the attributes that were read changes no setting.
 * - H5: the responses to a user do not depend on settings that the user may not describe. */
#include <stdlib.h>

#include "broker/context/context.h"
#include "common/config/sqs_queue.h"
#include "proto/gen/create_acls.h"
#include "tests/lib/c/test.h"
#include "tests/sim/cluster/share_admin.h"
#include "tests/sim/cluster/sim_http.h"
#include "tests/sim/cluster/two_clusters.h"

enum { ROUNDS = 12, SETTINGS_MAX = 9, SETTLE_MS = 500 };

static struct served_cluster cluster;
static struct arena arena;

#define ANY_OF(...)                                                                                \
    any_of((const char *[]){ __VA_ARGS__ }, sizeof(const char *[]){ __VA_ARGS__ } / sizeof(char *))

static const char *any_of(const char *const *values, size_t n)
{
    return values[sim_random(flotilla_sim(cluster.f), n)];
}

/* Returns the status and the body. */
static const char *call(const char *user, const char *operation, json_t *take_parameters)
{
    json_object_set_new(take_parameters, "QueueUrl", json_string("jobs"));
    char *body = json_dumps(take_parameters, 0);
    struct sim_http *h =
        sim_http_start(cluster.f, &(struct sim_http_request){ .broker = 1,
                                                              .sqs_operation = operation,
                                                              .user = user,
                                                              .body = slice_of_text(body) });
    int status = sim_http_wait(h);
    const struct exchange_response *r = sim_http_response(h);
    const char *text = arena_printf(&arena, "%d %.*s", status, (int)r->body_bytes, r->body);
    sim_http_free(h);
    json_decref(take_parameters);
    free(body);
    return text;
}

static const char *succeed(const char *operation, json_t *take_parameters)
{
    const char *response = call(NULL, operation, take_parameters);
    if (strncmp(response, "200 ", 4) != 0) fail_msg("%s: %s", operation, response);
    return response + 4;
}

static void begin(uint64_t seed)
{
    arena_init(&arena, SIZE_MAX);
    cluster = served_cluster_start(
        flotilla_new(seed,
                     &(struct flotilla_opts){
                         .controllers = 1,
                         .brokers = 1,
                         .broker_sets = { "authorization=enforce", "super_users=User:ANONYMOUS",
                                          "offsets.topic.num.partitions=1" } }));
    succeed("CreateQueue", json_pack("{s:s}", "QueueName", "jobs"));
}

static void end(void)
{
    served_cluster_free(&cluster);
    arena_close(&arena);
}

static void add(const char ***next, const char *name, const char *value)
{
    *(*next)++ = name;
    *(*next)++ = value;
}

/* Returns the queue's group. */
static const char *draw_settings(void)
{
    const char *group = ANY_OF("jobs.sqs", "red", "green");
    const char *settings[2 * SETTINGS_MAX + 1] = { TOPIC_QUEUE_GROUP, group },
                                            **next = settings + 2;
    const char *is_set = ANY_OF("true", "false");
    const char *period = ANY_OF("0", "90500", "2400000", "1209600000", "9000000000");
    add(&next, TOPIC_QUEUE_RETENTION, is_set);
    add(&next, TOPIC_QUEUE_PERIOD, period);
    /* The controllers refuse a retention.ms that brokers would read as the period. */
    add(&next, "retention.ms",
        strcmp(is_set, "false") == 0 && strcmp(period, "0") == 0
            ? ANY_OF("-1", "9000000000")
            : ANY_OF("-1", "90500", "2400000", "9000000000"));
    add(&next, "retention.bytes", ANY_OF("-1", "1000000000"));
    add(&next, "segment.ms", ANY_OF("600000", "86400000"));
    add(&next, SQS_SETTING_VISIBILITY, ANY_OF("900", "30000"));
    add(&next, SQS_SETTING_DELAY, ANY_OF("0", "1500"));
    add(&next, SQS_SETTING_MESSAGE_BYTES, ANY_OF("1024", "1048576"));
    share_admin_configure_topic(cluster.client, "jobs", settings);
    share_admin_configure_group(cluster.client, group,
                                (const char *[]){ "errors.deadletterqueue.topic.name", "dlq.jobs",
                                                  "share.delivery.count.limit", ANY_OF("-1", "3"),
                                                  NULL });
    flotilla_run(cluster.f, SETTLE_MS);
    return group;
}

static void add_settings(json_t *out, const struct config_entry_text *settings, size_t n)
{
    for (size_t i = 0; i < n; i++)
        json_object_set_new(out, settings[i].name, json_string(settings[i].value));
}

static const char *stored_settings(const char *group_id)
{
    const struct cluster *metadata = flotilla_broker(cluster.f, 1)->cluster;
    const struct cluster_topic *topic = cluster_topic_by_name(metadata, slice_of_text("jobs"));
    const struct cluster_group *group = cluster_group(metadata, slice_of_text(group_id));
    json_t *all = json_object();
    add_settings(all, topic->configs, topic->configs_n);
    add_settings(all, group->configs, group->configs_n);
    json_object_del(all, SQS_SETTING_MODIFIED);
    /* The owner is the user who last changed the setting. */
    json_object_del(all, "errors.deadletterqueue.topic.name.owner");
    char *text = json_dumps(all, JSON_SORT_KEYS);
    const char *copy = arena_text(&arena, slice_of_text(text));
    json_decref(all);
    free(text);
    return copy;
}

static void write_back(void *arg, uint64_t seed)
{
    begin(seed);
    char why[256];
    assert_int_equal(kafka_create_topic(cluster.client, "dlq.jobs", 1, 1, 20000, why), 0);
    for (int round = 0; round < ROUNDS; round++) {
        const char *group = draw_settings(), *before = stored_settings(group);
        json_t *names =
            json_pack("{s:[s,s,s,s,s,s]}", "AttributeNames", "DelaySeconds", "MaximumMessageSize",
                      "MessageRetentionPeriod", "ReceiveMessageWaitTimeSeconds", "RedrivePolicy",
                      "VisibilityTimeout");
        succeed("SetQueueAttributes", json_loads(succeed("GetQueueAttributes", names), 0, NULL));
        flotilla_run(cluster.f, SETTLE_MS);
        const char *after = stored_settings(group);
        if (strcmp(before, after) != 0) fail_msg("H7: %s has become %s", before, after);
    }
    end();
}

TEST(writing_back_the_attributes_changes_no_setting)
{
    sim_for_seeds(1, 2, write_back, NULL);
}

static void allow_on_jobs(const char *principal, enum acl_operation allowed)
{
    struct create_acls_creation acl = { .resource_type = ACL_RESOURCE_TOPIC,
                                        .resource_name = slice_of_text("jobs"),
                                        .pattern_type = ACL_PATTERN_LITERAL,
                                        .principal = slice_of_text(principal),
                                        .host = slice_of_text(ACL_WILDCARD),
                                        .operation = (int8_t)allowed,
                                        .permission = ACL_PERMISSION_ALLOW };
    struct blocking_call c;
    create_acls_request_encode(blocking_call_begin(&c, cluster.client, 1, API_CREATE_ACLS, 2), 2,
                               &(struct create_acls_request){
                                   .creations = { .at = &acl, .n = 1 } });
    blocking_call_run(&c, &arena);
}

/* Every operation ignores the parameters of the others. */
static json_t *parameters_with(const char *attribute)
{
    char body[2000] = "";
    memset(body, 'x', sizeof body - 1);
    return json_pack("{s:s,s:s,s:[s],s:{s:s}}", "QueueName", "jobs", "MessageBody", body,
                     "AttributeNames", attribute, "Attributes", "MessageRetentionPeriod", "2400");
}

/* A sender may learn the size limit by sending. */
static const char *responses_to(const char *user, bool may_send)
{
    static const char *const others[] = { "CreateQueue",       "DeleteQueue",
                                          "ListQueues",        "ListDeadLetterSourceQueues",
                                          "PurgeQueue",        "ReceiveMessage",
                                          "SetQueueAttributes" };
    static const char *const attributes[] = { "All", "ApproximateNumberOfMessages", "DelaySeconds",
                                              "RedrivePolicy" };
    const char *all = may_send ? "" : call(user, "SendMessage", parameters_with("All"));
    for (size_t i = 0; i < sizeof others / sizeof *others; i++)
        all = arena_printf(&arena, "%s\n%s", all, call(user, others[i], parameters_with("All")));
    for (size_t i = 0; i < sizeof attributes / sizeof *attributes; i++)
        all = arena_printf(&arena, "%s\n%s", all,
                           call(user, "GetQueueAttributes", parameters_with(attributes[i])));
    return all;
}

static void probe_as_outsiders(void *arg, uint64_t seed)
{
    struct {
        const char *name;
        enum acl_operation allowed;
        const char *responses;
    } users[] = { { "viewer", ACL_OP_DESCRIBE, NULL },
                  { "reader", ACL_OP_READ, NULL },
                  { "sender", ACL_OP_WRITE, NULL } };
    enum { USERS = sizeof users / sizeof *users };
    begin(seed);
    for (size_t i = 0; i < USERS; i++)
        allow_on_jobs(arena_printf(&arena, "User:%s", users[i].name), users[i].allowed);
    for (int round = 0; round < ROUNDS; round++) {
        draw_settings();
        for (size_t i = 0; i < USERS; i++) {
            const char *responses = responses_to(users[i].name, users[i].allowed == ACL_OP_WRITE);
            assert_non_null(strstr(responses, "000000000000/jobs"));
            if (round > 0 && strcmp(responses, users[i].responses) != 0)
                fail_msg("H5: the settings show to the %s:%s\nand%s", users[i].name,
                         users[i].responses, responses);
            users[i].responses = responses;
        }
    }
    end();
}

TEST(no_response_depends_on_a_setting_that_its_user_may_not_describe)
{
    sim_for_seeds(1, 2, probe_as_outsiders, NULL);
}
