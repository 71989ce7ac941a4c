/* A primary with a bucket, and its standby, live through what teams do routinely. Every guard of a
 * mirror or a bucket has to pass this test. The invariants are:
 *
 * W1  No command is refused, and the operator follows no remedy.
 * W2  No problem is listed on either cluster for more than 20 s, or more than twice.
 * W3  The standby passes its check at the end of each day.
 * W4  No alert is sent.
 *
 * The applications also check S1 to S4 and S6 (docs/development/simulation.md). A day has a few minutes. */
#include "tests/lib/c/test.h"

#include "proto/gen/end_txn.h"
#include "proto/gen/find_coordinator.h"
#include "proto/gen/init_producer_id.h"
#include "proto/gen/join_group.h"
#include "proto/gen/sync_group.h"
#include "tests/sim/cluster/order_pipeline.h"
#include "tests/sim/cluster/scratch_topics.h"
#include "tests/sim/cluster/scripted_registry.h"
#include "tests/sim/cluster/sim_bucket.h"
#include "tests/sim/cluster/sim_receivers.h"
#include "tests/sim/cluster/standby_story.h"
#include "tests/sim/cluster/work_queue.h"

#define UPLOAD_EVERY "remote.upload_every=60s"
#define REGISTRY " --source-registry http://registry.test"

enum { STEP_MS = 3000, TRANSACTION_MS = 45000, HOUR_MS = 3600000 };
/* A problem may be listed for so long, and so often in a week. A restart can cause one. */
enum { PROBLEM_MS_MAX = 20000, EPISODES_MAX = 2, PROBLEMS_MAX = 32 };

/* Tries the brokers in turn, as a client would. */
#define CALL_ANY(c, api, name, version, q, a)                                                      \
    for (int attempt = 0;; attempt++) {                                                            \
        struct blocking_call call;                                                                 \
        assert_true(attempt < 600);                                                                \
        name##_request_encode(blocking_call_begin(&call, (c)->client,                              \
                                                  1 + attempt % flotilla_brokers((c)->f), api,     \
                                                  version),                                        \
                              version, q);                                                         \
        if (!blocking_call_run(&call, &arena)) continue;                                           \
        name##_response_decode(&call.body, version, &arena, a);                                    \
        if ((a)->error_code == 0) break;                                                           \
        flotilla_run((c)->f, 100);                                                                 \
    }

struct seen_problem {
    const struct served_cluster *cluster;
    const char *code;
    uint64_t since_ms; /* 0: it is not listed now */
    uint64_t look;     /* the last one that listed it */
    int episodes;
};

static struct week {
    struct served_cluster *at; /* where the applications run */
    struct sim_bucket *bucket;
    struct order_pipeline *pipeline;
    struct work_queue *queue;
    struct scratch_topics scratch;
    int32_t schema_id, schemas, partitions, teams;
    uint64_t steps, looks;
    struct seen_problem problems[PROBLEMS_MAX];
    size_t problems_n;
} week;

static uint64_t dice(uint64_t sides)
{
    return sim_random(flotilla_sim(STANDBY->f), sides);
}

/* ---- monitoring ---- */

static void note_problem(const struct served_cluster *c, const json_t *listed)
{
    const char *code = json_string_value(json_object_get(listed, "code"));
    const char *message = json_string_value(json_object_get(listed, "message"));
    struct seen_problem *p = week.problems, *end = week.problems + week.problems_n;
    while (p < end && (p->cluster != c || strcmp(p->code, code) != 0)) p++;
    if (p == end) {
        assert_true(week.problems_n++ < PROBLEMS_MAX);
        *p = (struct seen_problem){ .cluster = c, .code = TEXT("%s", code) };
    }
    p->look = week.looks;
    if (p->since_ms == 0) {
        p->since_ms = now_ms();
        p->episodes++;
    }
    if (p->episodes > EPISODES_MAX || now_ms() > p->since_ms + PROBLEM_MS_MAX)
        kafka_fail(c->client, "W2: on the %s, %s %s: %s", c == PRIMARY ? "primary" : "standby",
                   code, p->episodes > EPISODES_MAX ? "keeps returning" : "lasts", message);
}

static void monitor(void)
{
    static const char *const lists[] = { "problems", "findings" };
    struct served_cluster *clusters[] = { PRIMARY, STANDBY };
    week.looks++;
    for (size_t c = 0; c < 2; c++) {
        struct sim_operator op = { clusters[c]->f, .admin = clusters[c]->admin };
        json_t *status = operator_status(&op);
        for (size_t l = 0; l < 2; l++)
            for (size_t i = 0; i < json_array_size(json_object_get(status, lists[l])); i++)
                note_problem(clusters[c], json_array_get(json_object_get(status, lists[l]), i));
        json_decref(status);
    }
    for (size_t i = 0; i < week.problems_n; i++)
        if (week.problems[i].look != week.looks) week.problems[i].since_ms = 0;
}

/* ---- the applications ---- */

static struct buf *batch_of(const char *key, int64_t age_ms, struct record_batch_options options)
{
    struct record r = { .timestamp_ms = env_wall_ms(week.at->client->env) - age_ms,
                        .key = slice_of_text(key),
                        .value = slice_of_text("v") };
    return record_batch_new(NULL, &r, 1, options);
}

static void produce(const char *topic, int32_t partition, const char *key, int64_t age_ms)
{
    EVENTUALLY(blocking_produce(week.at->client, topic, partition,
                                batch_of(key, age_ms, RECORD_BATCH_PLAIN), NULL) == 0);
}

static void step_applications(void)
{
    week.steps++;
    order_pipeline_step(week.pipeline);
    work_queue_step(week.queue);
    produce("profiles", 0, TEXT("user-%d", (int)dice(4)), 0);
    produce("events", (int32_t)dice((uint64_t)week.partitions), NULL, HOUR_MS * (int64_t)dice(48));
    EVENTUALLY(produce_id(week.at, "typed", week.schema_id) == 0);
    if (week.steps % 4 != 0) return;
    sqs_send(week.at, "reports", "short");
    sqs_work(week.at, "reports", SQS_FINISHED);
}

/* The topic that is not mirrored stays on the primary. */
static void work_for(uint64_t ms)
{
    for (uint64_t until_ms = now_ms() + ms; now_ms() < until_ms;) {
        step_applications();
        EVENTUALLY(produce_one(PRIMARY, "logs") == 0);
        flotilla_run(STANDBY->f, STEP_MS);
        monitor();
    }
}

static void run_a_long_transaction(void)
{
    struct find_coordinator_request finding = { .key = slice_of_text("batch"), .key_type = 1 };
    struct find_coordinator_response found;
    struct init_producer_id_request init = { finding.key, .transaction_timeout_ms = 300000,
                                             .producer_id = -1, .producer_epoch = -1 };
    struct init_producer_id_response id;
    CALL_ANY(week.at, API_FIND_COORDINATOR, find_coordinator, 3, &finding, &found);
    CALL_ANY(week.at, API_INIT_PRODUCER_ID, init_producer_id, 5, &init, &id);
    struct record_batch_options options = { id.producer_id, id.producer_epoch, 0,
                                            BATCH_TRANSACTIONAL };
    EVENTUALLY(blocking_produce_as(week.at->client, "batch", "ledger", 0,
                                   batch_of(NULL, 0, options), NULL) == 0);
    work_for(TRANSACTION_MS);
    struct end_txn_request ending = { finding.key, id.producer_id, id.producer_epoch, dice(4) > 0 };
    struct end_txn_response ended;
    CALL_ANY(week.at, API_END_TXN, end_txn, 5, &ending, &ended);
}

/* A simulated mirror reads the scripted registry, which stands for that of the cluster in use. */
static void release_a_schema(void)
{
    const char *text = TEXT("release-%d", ++week.schemas);
    week.schema_id = must_register(week.at, "typed-value", text);
    json_t *row = scripted_registry_add("typed-value", week.schemas, week.schema_id, text);
    struct slice body = rest_get(week.at, TEXT("/subjects/typed-value/versions/%d", week.schemas));
    json_t *registered = json_loadb((const char *)body.at, body.n, 0, NULL);
    json_object_update(row, registered);
    json_decref(registered);
}

/* It reads no mirrored topic, and its session outlasts the week. */
static void start_the_indexer(void)
{
    struct join_group_protocol protocol = { slice_of_text("range"), slice_of("", 0) };
    struct join_group_request q = { .group_id = slice_of_text("indexer"),
                                    .session_timeout_ms = 1800000,
                                    .rebalance_timeout_ms = 1800000,
                                    .member_id = slice_of_text(""),
                                    .protocol_type = slice_of_text("consumer"),
                                    .protocols = { .at = &protocol, .n = 1 } };
    struct join_group_response a;
    mirror_offsets_commit(PRIMARY, "indexer", "logs", 0, 5);
    CALL_ANY(PRIMARY, API_JOIN_GROUP, join_group, 3, &q, &a);
    struct sync_group_request sync = { .group_id = q.group_id,
                                       .generation_id = a.generation_id,
                                       .member_id = a.member_id };
    struct sync_group_response synced;
    CALL_ANY(PRIMARY, API_SYNC_GROUP, sync_group, 2, &sync, &synced);
}

/* ---- what the teams do ---- */

static void grow_a_topic(void)
{
    require(week.at, TEXT("topic grow events %d --wait", ++week.partitions));
}

static void rebuild_the_test_queue(void)
{
    sqs_do(week.at, "DeleteQueue", "ci");
    work_for(1 + dice(15000));
    sqs_do(week.at, "CreateQueue", "ci");
    sqs_send(week.at, "ci", "test");
    assert_string_equal(sqs_work(week.at, "ci", SQS_FINISHED), "test");
}

/* The name passes to another team. */
static void reuse_a_topic_name(void)
{
    require(week.at, "topic delete handover --yes --wait");
    require(week.at, TEXT("acl delete User:team-%d --all --yes", week.teams++));
    require(week.at, TEXT("acl add User:team-%d --topic handover --operation read", week.teams));
    create(week.at->client, "handover", 1, -1);
    for (int32_t i = 0; i < week.teams; i++) produce("handover", 0, NULL, 0);
}

static void restart_in_turn(struct served_cluster *c)
{
    int controllers = flotilla_controllers(c->f);
    for (int n = 1; n <= controllers + flotilla_brokers(c->f); n++) {
        int node = n <= controllers ? CONTROLLER(n) : BROKER(n - controllers);
        flotilla_stop(c->f, node);
        flotilla_run(c->f, dice(STEP_MS));
        flotilla_start(c->f, node);
        flotilla_settle(c->f, PATIENCE_MS);
        work_for(3 * STEP_MS);
    }
}

static void work_a_day(void)
{
    release_a_schema();
    scratch_topics_change(&week.scratch, PRIMARY);
    run_a_long_transaction();
    rebuild_the_test_queue();
    scratch_topics_change(&week.scratch, PRIMARY);
    int64_t changed_ms = (int64_t)now_ms();
    run_a_long_transaction();
    reuse_a_topic_name();
    work_for(5 * STEP_MS);
    await_passed_check();
    EVENTUALLY(blocking_log_end(STANDBY->client, "handover", 0) == week.teams);
    scratch_topics_compare(&week.scratch, PRIMARY, STANDBY, changed_ms);
}

static const struct topic_config *config_of(struct served_cluster *c, const char *topic)
{
    const struct cluster *known = flotilla_broker(c->f, 1)->cluster;
    EVENTUALLY(cluster_topic_by_name(known, slice_of_text(topic)) != NULL);
    return &cluster_topic_by_name(known, slice_of_text(topic))->config;
}

static void add_a_topic_without_settings(void)
{
    fill(PRIMARY, "invoices", 1);
    assert_true(config_of(PRIMARY, "invoices")->is_tiered);
    assert_int_equal(config_of(STANDBY, "invoices")->retention_bytes, -1);
}

static void drill(void)
{
    order_pipeline_drill(week.pipeline, STANDBY);
    work_queue_drill(week.queue, STANDBY);
    require(STANDBY, "mirror failover m --dry-run");
    require(STANDBY, "mirror verify m");
    require(PRIMARY, "remote upload");
    require(PRIMARY, "remote verify");
}

static void move_applications(struct served_cluster *to)
{
    scratch_topics_compare(&week.scratch, week.at, to, INT64_MAX);
    order_pipeline_move(week.pipeline, to);
    work_queue_move(week.queue, to);
    week.at = to;
}

static void switch_and_return(void)
{
    require(PRIMARY, "topic delete campaign --yes");
    sqs_do(PRIMARY, "DeleteQueue", "imports");
    sqs_do(PRIMARY, "DeleteQueue", "ci");
    sqs_send(PRIMARY, "exports", "withdrawn");
    require(STANDBY, PROMOTE);
    move_applications(STANDBY);
    release_a_schema();
    grow_a_topic();
    fill(STANDBY, "created-away", 1);
    assert_int_equal(config_of(STANDBY, "created-away")->retention_bytes, -1);
    sqs_do(STANDBY, "CreateQueue", "ci");
    require(STANDBY, "topic delete survey --yes");
    sqs_do(STANDBY, "DeleteQueue", "exports");
    rebuild_the_test_queue();
    run_a_long_transaction();
    start_the_indexer();
    require(STANDBY, RETURN REGISTRY);
    move_applications(PRIMARY);
    assert_true(has_topic(PRIMARY, "created-away"));
    assert_false(has_topic(PRIMARY, "campaign") || has_topic(PRIMARY, "imports"));
    assert_false(has_topic(PRIMARY, "survey") || has_topic(PRIMARY, "exports"));
}

/* ---- the week ---- */

static void start_primary(uint64_t seed)
{
    static const char *const plain[] = { "events",   "ledger", "typed",   "logs",
                                         "campaign", "survey", "handover" };
    struct flotilla_opts standby = {
        .controllers = 1,
        .brokers = 3,
        .broker_sets = { "offsets.topic.num.partitions=2", "transaction.state.log.num.partitions=1",
                         "log.cleaner.backoff.ms=5s", "log.retention.check.interval.ms=10s" }
    };
    struct flotilla_opts primary = standby;
    week = (struct week){ .at = PRIMARY, .bucket = sim_bucket_new(seed), .partitions = 1 };
    primary.bucket = week.bucket;
    primary.controller_sets[0] = primary.broker_sets[4] = UPLOAD_EVERY;
    standby.broker_sets[4] = "log.retention.ms=30d";
    standby.broker_sets[5] = "log.retention.bytes=1GiB";
    sim_receivers_configure(&primary);
    sim_receivers_configure(&standby);
    mirror_story_begin(seed, &primary, &standby);
    scripted_registry_reset();
    for (size_t i = 0; i < sizeof plain / sizeof *plain; i++) fill(PRIMARY, plain[i], 1);
    require(PRIMARY,
            "topic create profiles --config cleanup.policy=compact --config segment.ms=30s --wait");
    week.pipeline = order_pipeline_new(PRIMARY);
    week.queue = work_queue_new(PRIMARY);
    work_queue_enable_queue_retention(week.queue);
    mirror_offsets_commit(PRIMARY, "auditor", "events", 0, 5);
    sqs_do(PRIMARY, "CreateQueue", "ci");
    sqs_do(PRIMARY, "CreateQueue", "imports");
    sqs_do(PRIMARY, "CreateQueue", "exports");
    sqs_do(PRIMARY, "CreateQueue", "reports");
    sqs_send(PRIMARY, "reports", "endless");
    assert_string_equal(sqs_work(PRIMARY, "reports", SQS_STILL_RUNNING), "endless");
    release_a_schema();
    require(PRIMARY, "acl add User:team-0 --topic handover --operation read");
}

static void one_week(void *arg, uint64_t seed)
{
    start_primary(seed);
    require(STANDBY, CREATE_STANDBY " --exclude-topic logs --exclude-group auditor" REGISTRY);
    work_a_day();
    grow_a_topic();
    restart_in_turn(PRIMARY);
    work_a_day();
    restart_in_turn(STANDBY);
    add_a_topic_without_settings();
    work_a_day();
    drill();
    work_a_day();
    switch_and_return();
    fill(PRIMARY, "campaign", 1);
    work_a_day();
    order_pipeline_judge(week.pipeline);
    work_queue_judge(week.queue);
    require(STANDBY, "mirror verify m");
    assert_true(sim_receivers.heartbeat.requests > 0);
    if (sim_receivers.chat.requests > 0) fail_msg("W4: %s", sim_receivers.chat.body);
    order_pipeline_free(week.pipeline);
    work_queue_free(week.queue);
    mirror_story_end(NULL);
    sim_bucket_free(week.bucket);
}

TEST(ordinary_week_meets_no_refusal_and_no_lasting_warning)
{
    sim_for_seeds(4, 2, one_week, NULL);
}
