/* A staging topic in a simulated cluster whose target is on another broker, which fails. */
#include <stdlib.h>

#include "broker/broker.h"
#include "broker/partition/catalog_activity.h"
#include "broker/partition/partition_extension.h"
#include "broker/staging/staging_impl.h"
#include "controller/controller.h"
#include "proto/gen/api.h"
#include "proto/gen/delete_records.h"
#include "proto/gen/produce.h"
#include "proto/gen/staged_messages.h"
#include "proto/kafka_error.h"
#include "tests/lib/c/test.h"
#include "tests/sim/cluster/flotilla_story.h"
#include "tests/sim/cluster/staging_client.h"
#include "tests/unit/broker/handlers/question.h"

enum { SETTLE_MS = 20000 };

static const char *const staging_settings[] = { STAGING_DELIVER_TO, "t", "retention.ms", "1",
                                                NULL };

struct scene {
    struct flotilla *f;
    struct kafka *k;
    int source, target; /* the brokers of "later" and of "t" */
};

static int setup(void **state)
{
    struct scene *s = *state = calloc(1, sizeof *s);
    s->f = flotilla_new(1, &(struct flotilla_opts){
                               .controllers = 1,
                               .brokers = 2,
                               .broker_sets = { "log.retention.check.interval.ms=200ms" } });
    flotilla_start_all(s->f);
    flotilla_settle(s->f, SETTLE_MS);
    s->k = kafka_new(s->f, "client", (int[]){ 1, 2, 0 });
    create(s->k, "t", 1, 1);
    assert_int_equal(kafka_create_configured(s->k, "later", -1, staging_settings, SETTLE_MS, NULL),
                     0);
    flotilla_run(s->f, 500);
    s->source = flotilla_partition_leader(s->f, "later", 0);
    s->target = flotilla_partition_leader(s->f, "t", 0);
    assert_int_equal(s->source * s->target, 2);
    return 0;
}

static int teardown(void **state)
{
    struct scene *s = *state;
    end(s->f, s->k);
    free(s);
    return 0;
}

static struct partition *source_partition(const struct scene *s)
{
    const struct broker *b = flotilla_broker(s->f, s->source);
    const struct cluster_topic *t = cluster_topic_by_name(b->cluster, slice_of_text("later"));
    return catalog_leader(b->catalog, t->partitions[0].raft_group);
}

static uint64_t log_start(const struct scene *s)
{
    struct partition_facts facts;
    partition_facts(source_partition(s), &facts);
    return facts.log_start_offset;
}

static void stage(const struct scene *s, const char *value, const char *delay_ms)
{
    struct question x;
    struct staged_record r = { .value = value, .headers = { { HEADER_DELAY_MS, delay_ms } } };
    struct buf *batch = staged_batch_new(&r, 1, RECORD_BATCH_PLAIN);
    struct piece piece = { batch, buf_slice(batch) };
    struct produce_partition place = { .records = records_of(&piece) };
    struct produce_topic t = { .name = slice_of_text("later"),
                               .partitions = { .at = &place, .n = 1 } };
    struct produce_request q = { SLICE_NULL, -1, 10000, .topics = { .at = &t, .n = 1 } };
    struct produce_response a;
    question_begin(&x, s->k, (size_t)s->source - 1, API_PRODUCE, 9);
    produce_request_encode(&x.w, 9, &q);
    buf_unref(batch);
    question_ask(&x);
    produce_response_decode(&x.body, 9, &x.arena, &a);
    assert_int_equal(a.topics.at[0].partitions.at[0].error_code, 0);
    question_end(&x);
}

static void delete_records(const struct scene *s, int64_t offset)
{
    struct question x;
    struct delete_records_partition place = { .offset = offset };
    struct delete_records_topic t = { slice_of_text("later"), { .at = &place, .n = 1 } };
    struct delete_records_response a;
    question_begin(&x, s->k, (size_t)s->source - 1, API_DELETE_RECORDS, 2);
    delete_records_request_encode(&x.w, 2,
                                  &(struct delete_records_request){ { .at = &t, .n = 1 }, 10000 });
    question_ask(&x);
    delete_records_response_decode(&x.body, 2, &x.arena, &a);
    assert_int_equal(a.topics.at[0].partitions.at[0].error_code, 0);
    question_end(&x);
}

static int16_t ask(const struct scene *s, int broker, const struct staged_messages_request *q)
{
    struct question x;
    struct staged_messages_response a;
    question_begin(&x, s->k, (size_t)broker - 1, API_STAGED_MESSAGES, 0);
    staged_messages_request_encode(&x.w, 0, q);
    question_ask(&x);
    staged_messages_response_decode(&x.body, 0, &x.arena, &a);
    question_end(&x);
    return a.error_code;
}

/* Each value is one character. */
static void expect_delivered(const struct scene *s, const char *values)
{
    size_t n;
    struct staged_copy *copies = staged_copies_read(s->k, "t", 0, &n);
    assert_int_equal(n, strlen(values));
    for (size_t i = 0; i < n; i++) assert_int_equal(copies[i].value[0], values[i]);
    free(copies);
}

TEST(the_log_start_follows_the_oldest_pending_message_whatever_the_retention)
{
    struct scene *s = *state;
    stage(s, "a", "0");
    stage(s, "b", "3000");
    stage(s, "c", "0");
    flotilla_run(s->f, 1500);
    assert_int_equal(log_start(s), 1);
    expect_delivered(s, "ac");
    flotilla_run(s->f, 2500);
    assert_int_equal(log_start(s), partition_high_watermark(source_partition(s)));
    expect_delivered(s, "acb");
}

static void lead_without_baseline(void *arg)
{
    struct staging_partition *x = arg;
    staging_leader_stop(x);
    x->state.copying.has_baseline = false; /* as in a log from before feature level 5 */
    staging_leader_start(x);
}

TEST(a_leader_without_a_baseline_writes_one_receipt_for_the_earlier_deliveries)
{
    struct scene *s = *state;
    stage(s, "pending", "600000");
    stage(s, "a", "0");
    flotilla_run(s->f, 1500);
    struct partition *p = source_partition(s);
    struct staging_partition *x = partition_extension(p, EXTENSION_STAGING);
    uint64_t end_offset = partition_high_watermark(p);
    assert_true(
        sim_process_call(flotilla_process(s->f, BROKER(s->source)), lead_without_baseline, x));
    flotilla_run(s->f, 1500);
    assert_true(x->state.copying.has_baseline);
    assert_int_equal(partition_high_watermark(p), end_offset + 1);
    expect_delivered(s, "a");
}

TEST(records_wait_for_a_full_target_and_the_source_says_why)
{
    struct scene *s = *state;
    leave_little_room(s->f, s->target);
    flotilla_run(s->f, 5500);
    stage(s, "a", "0");
    flotilla_run(s->f, 3000);
    assert_int_equal(partition_forward_wait(source_partition(s)), FORWARD_WAIT_TARGET_FULL);
    assert_int_equal(log_start(s), 0);
    sim_disk_set_others(flotilla_disk(s->f, BROKER(s->target)), 0);
    flotilla_run(s->f, 3000);
    assert_int_equal(partition_forward_wait(source_partition(s)), FORWARD_WAIT_NONE);
    expect_delivered(s, "a");
}

static void count_active(void *n, uint64_t raft_group, uint64_t replica_id)
{
    ++*(size_t *)n;
}

static size_t active_replicas(const struct scene *s)
{
    size_t n = 0;
    catalog_each_active(flotilla_broker(s->f, s->source)->catalog, 5000, count_active, &n);
    return n;
}

TEST(a_new_reason_to_wait_makes_an_idle_source_part_of_the_next_report)
{
    struct scene *s = *state;
    stage(s, "a", "0");
    flotilla_run(s->f, 30000);
    (void)active_replicas(s); /* It visits each replica once more after its last activity. */
    size_t idle = active_replicas(s);
    partition_set_forward_wait(source_partition(s), FORWARD_WAIT_TARGET_FULL);
    assert_int_equal(active_replicas(s), idle + 1);
}

TEST(an_open_intent_survives_a_clean_stop_and_skips_purged_messages)
{
    struct scene *s = *state;
    flotilla_kill(s->f, BROKER(s->target), SIM_KILL);
    stage(s, "x", "0"); /* only this one gets an intent */
    stage(s, "a", "0");
    stage(s, "b", "0");
    flotilla_run(s->f, 3000);
    assert_int_equal(partition_forward_wait(source_partition(s)), FORWARD_WAIT_TARGET_UNAVAILABLE);
    delete_records(s, 2);
    flotilla_stop(s->f, BROKER(s->source));
    flotilla_start_all(s->f);
    flotilla_settle(s->f, SETTLE_MS);
    flotilla_run(s->f, 2000);
    expect_delivered(s, "b");
}

TEST(a_bad_staged_messages_request_gets_an_error)
{
    struct scene *s = *state;
    int64_t offset = 0;
    struct staged_messages_request q = { .topic = slice_of_text("later"),
                                         .action = STAGED_MESSAGES_STAGED_ACTION_COMMIT };
    assert_int_equal(ask(s, s->source, &q), KAFKA_INVALID_REQUEST);
    q.offsets = (struct int64_array){ .at = &offset, .n = 1 };
    assert_int_equal(ask(s, s->source, &q), KAFKA_NONE);
    assert_int_equal(ask(s, s->target, &q), KAFKA_NOT_LEADER_OR_FOLLOWER);
    q.delay_ms = INT64_MAX;
    assert_int_equal(ask(s, s->source, &q), KAFKA_INVALID_REQUEST);
    q.delay_ms = 0;
    offset = -1;
    assert_int_equal(ask(s, s->source, &q), KAFKA_INVALID_REQUEST);
    q.topic = slice_of_text("t");
    assert_int_equal(ask(s, s->target, &q), KAFKA_INVALID_TOPIC);
}

TEST_WITH(the_leader_writes_the_rules_entry, NULL, NULL)
{
    struct scene s = { .source = 1 };
    s.f = flotilla_new(1, &(struct flotilla_opts){ .controllers = 1, .brokers = 1 });
    flotilla_start_all(s.f);
    flotilla_settle(s.f, SETTLE_MS);
    s.k = kafka_new(s.f, "client", (int[]){ 1, 0 });
    create(s.k, "t", 1, 1);
    assert_int_equal(kafka_create_configured(s.k, "later", -1, staging_settings, SETTLE_MS, NULL),
                     0);
    flotilla_run(s.f, 500);
    stage(&s, "a", "0");
    const struct staging_partition *x =
        partition_extension(source_partition(&s), EXTENSION_STAGING);
    assert_true(x->state.rules.keeps_early_commits);
    end(s.f, s.k);
}

TEST_FIXTURE(setup, teardown)
