/* A change of the metadata visits only what it changes, and has the same result as a full image. */
#include "broker/broker.h"
#include "broker/metadata/cluster_changes.h"
#include "broker/share/share_impl.h"
#include "broker/tiering/tiering_service.h"
#include "common/config/staging_topic.h"
#include "controller/controller.h"
#include "controller/state/store_private.h"
#include "proto/config_resource.h"
#include "proto/gen/create_acls.h"
#include "proto/gen/delete_acls.h"
#include "proto/gen/incremental_alter_configs.h"
#include "tests/lib/c/test.h"
#include "tests/sim/cluster/metadata_check.h"
#include "tests/sim/cluster/sim_bucket.h"
#include "tests/sim/cluster/sim_http.h"
#include "tests/sim/cluster/two_clusters.h"

enum { TIMEOUT_MS = 20000, SETTLE_MS = 200 };

static struct served_cluster cluster;
static struct sim_bucket *bucket;
static struct arena arena;

static void begin(uint64_t seed, int brokers, struct sim_bucket *take_bucket)
{
    arena_init(&arena, SIZE_MAX);
    bucket = take_bucket;
    struct flotilla_opts opts = { .controllers = 1,
                                  .brokers = brokers,
                                  .bucket = bucket,
                                  .broker_sets = { "authorization=enforce",
                                                   "super_users=User:ANONYMOUS",
                                                   "offsets.topic.num.partitions=1" } };
    cluster = served_cluster_start(flotilla_new(seed, &opts));
}

static void end(void)
{
    served_cluster_free(&cluster);
    if (bucket != NULL) sim_bucket_free(bucket);
    arena_close(&arena);
}

/* Returns the error code. A NULL value deletes the setting. */
static int16_t set(int8_t type, const char *name, const char *key, const char *value)
{
    struct incremental_alter_configs_config config = { .name = slice_of_text(key),
                                                       .operation = (int8_t)(value == NULL),
                                                       .value = slice_of_text(value) };
    struct incremental_alter_configs_resource resource = { .type = type,
                                                           .name = slice_of_text(name),
                                                           .configs = { .at = &config, .n = 1 } };
    struct incremental_alter_configs_request q = { .resources = { .at = &resource, .n = 1 } };
    struct incremental_alter_configs_response a;
    struct blocking_call c;
    incremental_alter_configs_request_encode(blocking_call_begin(&c, cluster.client, 1,
                                                                 API_INCREMENTAL_ALTER_CONFIGS, 1),
                                             1, &q);
    assert_true(blocking_call_run(&c, &arena));
    incremental_alter_configs_response_decode(&c.body, 1, &arena, &a);
    assert_int_equal(a.responses.n, 1);
    return a.responses.at->error_code;
}

static int16_t create(const char *name, const char *key, const char *value)
{
    char why[256];
    return kafka_create_configured(cluster.client, name, 1, (const char *[]){ key, value, NULL },
                                   TIMEOUT_MS, why);
}

static int16_t delete_topic(const char *name)
{
    char why[256];
    return kafka_delete_topic(cluster.client, name, TIMEOUT_MS, why);
}

/* ---- the cost ---- */

enum verb { CREATE, ALTER, DELETE, VERBS };

static void change_topic(enum verb verb, const char *name)
{
    if (verb == CREATE) assert_int_equal(create(name, NULL, NULL), 0);
    if (verb == ALTER) assert_int_equal(set(CONFIG_RESOURCE_TOPIC, name, "retention.ms", "-1"), 0);
    if (verb == DELETE) assert_int_equal(delete_topic(name), 0);
}

static void change_queue(enum verb verb, const char *name)
{
    static const char *const operations[] = { "CreateQueue", "SetQueueAttributes", "DeleteQueue" };
    const char *body = arena_printf(
        &arena,
        "{\"QueueName\":\"%s\",\"QueueUrl\":\"%s\",\"Attributes\":{\"DelaySeconds\":\"%d\"}}", name,
        name, (int)verb);
    struct sim_http_request request = { .broker = 1,
                                        .sqs_operation = operations[verb],
                                        .body = slice_of_text(body) };
    struct sim_http *h = sim_http_start(cluster.f, &request);
    assert_int_equal(sim_http_wait(h), 200);
    sim_http_free(h);
}

static void change_group(enum verb verb, const char *name)
{
    static const char *const values[] = { "key", "none", NULL };
    assert_int_equal(set(CONFIG_RESOURCE_GROUP, name, "share.ordering", values[verb]), 0);
}

#define ACL_ON(name)                                                                               \
    { .resource_type = ACL_RESOURCE_TOPIC,                                                         \
      .resource_name = slice_of_text(name),                                                        \
      .pattern_type = ACL_PATTERN_LITERAL,                                                         \
      .principal = slice_of_text("User:app"),                                                      \
      .host = slice_of_text(ACL_WILDCARD),                                                         \
      .operation = ACL_OP_READ,                                                                    \
      .permission = ACL_PERMISSION_ALLOW }

/* Kafka's API alters an ACL by deleting and creating it. */
static void change_acl(enum verb verb, const char *name)
{
    struct create_acls_creation acl = ACL_ON(name);
    struct delete_acls_filter filter = ACL_ON(name);
    struct delete_acls_response deleted;
    struct blocking_call c;
    if (verb != CREATE) {
        delete_acls_request_encode(blocking_call_begin(&c, cluster.client, 1, API_DELETE_ACLS, 2),
                                   2, &(struct delete_acls_request){ { .at = &filter, .n = 1 } });
        assert_true(blocking_call_run(&c, &arena));
        delete_acls_response_decode(&c.body, 2, &arena, &deleted);
        assert_int_equal(deleted.results.at->matches.n, 1);
    }
    if (verb == DELETE) return;
    create_acls_request_encode(blocking_call_begin(&c, cluster.client, 1, API_CREATE_ACLS, 2), 2,
                               &(struct create_acls_request){
                                   .creations = { .at = &acl, .n = 1 } });
    assert_true(blocking_call_run(&c, &arena));
}

/* A statement takes a few steps for each row that it visits. */
static uint64_t sqlite_steps(void)
{
    sqlite3 *db = metadata_group_store(flotilla_controller(cluster.f, 1)->metadata)->db;
    uint64_t steps = 0;
    for (sqlite3_stmt *s = NULL; (s = sqlite3_next_stmt(db, s)) != NULL;)
        steps += (uint64_t)sqlite3_stmt_status(s, SQLITE_STMTSTATUS_VM_STEP, 0);
    return steps;
}

struct cost {
    uint64_t broker_visits, controller_steps;
};

static void measure(void (*change)(enum verb, const char *), int n, struct cost costs[VERBS])
{
    begin(1, 1, NULL);
    const struct cluster *view = flotilla_broker(cluster.f, 1)->cluster;
    change(CREATE, "first");
    flotilla_run(cluster.f, SETTLE_MS);
    for (enum verb verb = CREATE; verb < VERBS; verb++) {
        struct cost before = { cluster_visits(view), sqlite_steps() };
        for (int i = 0; i < n; i++) change(verb, arena_printf(&arena, "item%d", i));
        flotilla_run(cluster.f, SETTLE_MS);
        costs[verb] = (struct cost){ cluster_visits(view) - before.broker_visits,
                                     sqlite_steps() - before.controller_steps };
    }
    end();
}

static void expect_linear_cost(void (*change)(enum verb, const char *))
{
    enum { FEW = 20, MANY = 200, VISITS_PER_CHANGE_MAX = 12 };
    struct cost few[VERBS], many[VERBS];
    measure(change, FEW, few);
    measure(change, MANY, many);
    for (enum verb verb = CREATE; verb < VERBS; verb++) {
        /* Timing decides how many images a creation takes, so this bound is not a ratio. */
        assert_true(many[verb].broker_visits <= (uint64_t)MANY * VISITS_PER_CHANGE_MAX);
        assert_true(many[verb].controller_steps <= 12 * few[verb].controller_steps);
        assert_true(many[verb].controller_steps > few[verb].controller_steps);
    }
}

TEST(changing_topics_one_by_one_visits_a_linear_number_of_items)
{
    expect_linear_cost(change_topic);
}

TEST(changing_queues_one_by_one_visits_a_linear_number_of_items)
{
    expect_linear_cost(change_queue);
}

TEST(the_search_for_unattended_queues_visits_100_per_second_however_many_are_created)
{
    enum { QUEUES = 40, MS_PER_VISIT = 10 };
    begin(1, 1, NULL);
    for (int i = 0; i < QUEUES; i++) change_queue(CREATE, arena_printf(&arena, "old%d", i));
    const struct broker *b = flotilla_broker(cluster.f, 1);
    uint64_t before = b->shares->unattended.visits, begun_ms = env_now_ms(b->env);
    for (int i = 0; i < QUEUES; i++) change_queue(CREATE, arena_printf(&arena, "new%d", i));
    uint64_t paced = (env_now_ms(b->env) - begun_ms) / MS_PER_VISIT;
    assert_in_range(b->shares->unattended.visits - before, 1, paced + (uint64_t)2 * QUEUES);
    end();
}

TEST(changing_group_settings_one_by_one_visits_a_linear_number_of_items)
{
    expect_linear_cost(change_group);
}

TEST(changing_acls_one_by_one_visits_a_linear_number_of_items)
{
    expect_linear_cost(change_acl);
}

/* ---- the result ---- */

static uint64_t dice(uint64_t n)
{
    return sim_random(flotilla_sim(cluster.f), n);
}

static const char *either(const char *a, const char *b)
{
    return dice(2) == 0 ? a : b;
}

/* The controller rejects many of these, such as a change of a topic that does not exist. */
static int16_t change_anything(void)
{
    const char *topic = either("a.1", "b"), *staging = either("later", "much.later");
    const char *group = either("red", "green");
    switch (dice(10)) {
    case 0:
    case 1: return create(topic, "remote.storage.enable", either("true", "false"));
    case 2: return create(staging, STAGING_DELIVER_TO, topic);
    case 3: return delete_topic(either(topic, staging));
    case 4: return set(CONFIG_RESOURCE_TOPIC, topic, "remote.storage.enable", "true");
    case 5:
        return set(CONFIG_RESOURCE_TOPIC, topic, "remote.log.delete.on.disable",
                   either("true", NULL));
    case 6: return set(CONFIG_RESOURCE_TOPIC, topic, TOPIC_QUEUE_GROUP, either(group, NULL));
    case 7: return set(CONFIG_RESOURCE_BROKER, "", "log.retention.ms", either("900000000", NULL));
    default: return set(CONFIG_RESOURCE_GROUP, group, "share.ordering", either("key", NULL));
    }
}

static bool are_brokers_compared(void *arg)
{
    struct err difference;
    for (int n = 1; n <= flotilla_brokers(cluster.f); n++) {
        enum metadata_verdict verdict = metadata_check(cluster.f, n, &difference);
        if (verdict == METADATA_DIFFERS) fail_msg("broker %d: %s", n, difference.text);
        if (verdict == METADATA_NOT_COMPARED) return false;
    }
    return true;
}

static void expect_tiering_to_know(void *arg, struct partition *p)
{
    struct partition_facts facts;
    partition_facts(p, &facts);
    if (facts.role == REPLICA_LEADER && partition_spec(p)->config.is_tiered)
        assert_non_null(tiering_manifest(p));
}

static void compare_brokers(void)
{
    assert_true(flotilla_run_until(cluster.f, are_brokers_compared, NULL, TIMEOUT_MS));
    flotilla_run(cluster.f, SETTLE_MS);
    for (int n = 1; n <= flotilla_brokers(cluster.f); n++)
        catalog_each(flotilla_broker(cluster.f, n)->catalog, expect_tiering_to_know, NULL);
}

static void restart(int node)
{
    flotilla_kill(cluster.f, node, SIM_KILL);
    flotilla_start(cluster.f, node);
    flotilla_settle(cluster.f, TIMEOUT_MS);
}

static void change_at_random(void *arg, uint64_t seed)
{
    enum { ROUNDS = 120 };
    int accepted = 0;
    begin(seed, 3, sim_bucket_new(seed));
    for (int round = 0; round < ROUNDS; round++) {
        accepted += change_anything() == 0;
        if (dice(10) == 0) {
            /* The ACL makes the broker append its latest images to image.log, which it replays. */
            change_acl(CREATE, arena_printf(&arena, "round%d", round));
            restart(BROKER(3));
        }
        compare_brokers();
    }
    assert_true(accepted > ROUNDS / 3);
    end();
}

TEST(incremental_images_have_the_result_of_a_full_one)
{
    sim_for_seeds(1, 3, change_at_random, NULL);
}

TEST(tiering_a_topic_reaches_the_replicas_of_its_staging_topic)
{
    begin(1, 1, sim_bucket_new(1));
    assert_int_equal(create("jobs", "remote.storage.enable", "false"), 0);
    assert_int_equal(create("later", STAGING_DELIVER_TO, "jobs"), 0);
    flotilla_run(cluster.f, 10 * SETTLE_MS);
    assert_int_equal(set(CONFIG_RESOURCE_TOPIC, "jobs", "remote.storage.enable", "true"), 0);
    compare_brokers();
    end();
}

TEST(a_broker_gets_the_group_settings_that_it_missed_before_the_controller_restarted)
{
    begin(1, 2, NULL);
    change_group(CREATE, "red");
    compare_brokers();
    flotilla_stop(cluster.f, BROKER(2));
    change_group(DELETE, "red");
    change_group(CREATE, "green");
    restart(CONTROLLER(1));
    flotilla_start(cluster.f, BROKER(2));
    compare_brokers();
    end();
}
