/* Share groups whose records are only in the bucket. */
#include <stdio.h>

#include "broker/tiering/tiering_status.h"
#include "tests/lib/c/test.h"
#include "tests/sim/cluster/sim_bucket.h"
#include "tests/sim/cluster/sim_operator.h"
#include "tests/unit/broker/handlers/share_fixture.h"

enum { MANY = 8, WAIT_MS = 60000 };

static struct sim_bucket *bucket;

/* One broker leads all partitions of "t", and the group "g" begins at their start. */
static int set_up(void **state)
{
    struct scene *s = *state = calloc(1, sizeof *s);
    bucket = sim_bucket_new(1);
    s->f = flotilla_new(1, &(struct flotilla_opts){
                               .controllers = 1,
                               .brokers = 1,
                               .bucket = bucket,
                               .broker_sets = {
                                   "errors.deadletterqueue.auto.create.topics.enable=true",
                                   "log.retention.check.interval.ms=500ms",
                                   "remote.upload_every=1s", "remote.object_bytes=16KiB" } });
    flotilla_start_all(s->f);
    flotilla_settle(s->f, SETTLE_MS);
    s->k = kafka_new(s->f, "client", (int[]){ 1, 0 });
    assert_int_equal(kafka_create_topic(s->k, "t", MANY, 1, SETTLE_MS, NULL), 0);
    s->topic_id = share_admin_topic_id(s->k, "t");
    share_admin_configure_topic(s->k, "t",
                                SETTINGS("remote.storage.enable", "true", "local.retention.ms",
                                         "1"));
    struct share_call call = { .action = SHARE_ACTION_INITIALIZE,
                               .group_id = slice_of_text("g"),
                               .state_epoch = 10,
                               .start_offset = -2,
                               .start_timestamp_ms = -1 };
    for (int32_t i = 0; i < MANY; i++)
        assert_int_equal(share_admin_call(s->k, "t", i, &call, NULL), KAFKA_NONE);
    return 0;
}

static int tear_down(void **state)
{
    struct scene *s = *state;
    flotilla_stop(s->f, BROKER(1));
    kafka_free(s->k);
    flotilla_free(s->f);
    sim_bucket_free(bucket);
    free(s);
    return 0;
}

static const struct partition *replica_of(struct scene *s, int32_t partition)
{
    return catalog_find(flotilla_broker(s->f, 1)->catalog, s->topic_id, partition,
                        CATALOG_ANY_RAFT_GROUP);
}

static void await_remote(struct scene *s, int32_t partition)
{
    const struct partition *p = replica_of(s, partition);
    for (int ms = 0; tiering_status(p).local_start_offset < partition_high_watermark(p); ms += 50) {
        assert_true(ms < WAIT_MS);
        flotilla_run(s->f, 50);
    }
}

static struct share_member patient_member(struct scene *s)
{
    struct share_member m = member_of(s, "a");
    m.max_wait_ms = 500;
    return m;
}

TEST(remote_records_are_delivered_retried_and_found_by_time)
{
    struct scene *s = *state;
    struct share_member a = patient_member(s);
    append(s, "abc");
    flotilla_run(s->f, 100);
    int64_t later_ms = env_wall_ms(s->k->env);
    append(s, "de");
    await_remote(s, 0);
    assert_string_equal(take(&a), "0-4x1");
    ack(&a, 0, "ALAAA");
    flotilla_run(s->f, 20000);
    assert_string_equal(take(&a), "1x2");
    assert_int_equal(a.records_sent, 1);
    ack(&a, 1, "A");
    assert_int_equal(describe_state(s).start_offset, 5);

    struct share_call reset = { .action = SHARE_ACTION_RESET,
                                .group_id = slice_of_text("g"),
                                .state_epoch = 11,
                                .start_timestamp_ms = later_ms };
    assert_int_equal(share_admin_call(s->k, "t", 0, &reset, NULL), KAFKA_NONE);
    assert_int_equal(describe_state(s).start_offset, 3);
}

static void print_value(void *text, const struct record *r)
{
    strncat(text, (const char *)r->value.at, r->value.n);
}

TEST(a_dead_letter_waits_for_its_original_in_the_bucket)
{
    struct scene *s = *state;
    struct share_member a = patient_member(s);
    char values[16] = "";
    configure(s, SETTINGS("errors.deadletterqueue.topic.name", "dlq.t",
                          "errors.deadletterqueue.copy.record.enable", "true",
                          "share.record.lock.duration.ms", "60000"));
    append_batch(s, 0, batch_of(s, "abc", CODEC_GZIP));
    append(s, "de");
    await_remote(s, 0);
    assert_string_equal(take(&a), "0-4x1");
    flotilla_run(s->f, 35000); /* the cache forgets them */
    sim_bucket_options(bucket)->percent[SIM_BUCKET_FAIL] = 100;
    ack(&a, 0, "ARARA");
    flotilla_run(s->f, 10000);
    assert_int_equal(partition_forward_wait(replica_of(s, 0)), FORWARD_WAIT_SOURCE_UNREADABLE);
    sim_bucket_heal(bucket);
    flotilla_run(s->f, 15000);
    share_admin_read(s->k, "dlq.t", 0, print_value, values);
    assert_string_equal(values, "bd");
}

TEST(a_failing_bucket_skips_no_record_and_causes_no_busy_loop)
{
    struct scene *s = *state;
    struct share_member a = patient_member(s);
    append(s, "abc");
    await_remote(s, 0);
    sim_bucket_options(bucket)->percent[SIM_BUCKET_FAIL] = 100;
    int requests = 0, errors = 0;
    for (uint64_t end_ms = sim_now_ms(s->k->sim) + 10000; sim_now_ms(s->k->sim) < end_ms;) {
        assert_string_equal(take(&a), "");
        errors += a.partition_error == KAFKA_STORAGE_ERROR;
        assert_true(++requests <= 21);
    }
    assert_true(errors > 0);
    sim_bucket_heal(bucket);
    while (take(&a)[0] == '\0') assert_true(++requests < 40);
    assert_string_equal(a.summary, "0-2x1");
}

/* One ShareFetch of all partitions. Returns a bit for each that has acquired records. */
static unsigned take_from_all(struct scene *s)
{
    struct share_fetch_partition partitions[MANY] = { 0 };
    for (int32_t i = 0; i < MANY; i++) partitions[i].index = i;
    struct share_fetch_topic topic = { s->topic_id, { .at = partitions, .n = MANY } };
    struct share_fetch_request q = { .group_id = slice_of_text("g"),
                                     .member_id = slice_of_text("a"),
                                     .max_wait_ms = 500,
                                     .max_bytes = INT32_MAX,
                                     .max_records = 500,
                                     .topics = { .at = &topic, .n = 1 } };
    struct share_fetch_response a;
    struct question x;
    unsigned acquired = 0;
    question_begin(&x, s->k, 0, API_SHARE_FETCH, SHARE_VERSION);
    share_fetch_request_encode(&x.w, SHARE_VERSION, &q);
    question_ask(&x);
    share_fetch_response_decode(&x.body, SHARE_VERSION, &x.arena, &a);
    for (uint32_t i = 0; a.topics.n > 0 && i < a.topics.at->partitions.n; i++) {
        const struct share_fetch_partition_result *p = &a.topics.at->partitions.at[i];
        acquired |= (unsigned)(p->acquired.n > 0) << p->index;
    }
    question_end(&x);
    return acquired;
}

TEST(a_hanging_bucket_holds_up_no_partition_that_is_on_the_disk)
{
    struct scene *s = *state;
    for (int32_t i = 0; i < MANY - 1; i++) append_batch(s, i, batch_of(s, "a", CODEC_NONE));
    for (int32_t i = 0; i < MANY - 1; i++) await_remote(s, i);
    sim_bucket_options(bucket)->percent[SIM_BUCKET_HANG] = 100;
    append_batch(s, MANY - 1, batch_of(s, "b", CODEC_NONE));
    flotilla_stop(s->f, BROKER(1)); /* so that the record is not in memory */
    flotilla_start(s->f, BROKER(1));
    flotilla_run(s->f, 3000);
    assert_int_equal(take_from_all(s), 1u << (MANY - 1));
}

TEST(queue_retention_keeps_unfinished_objects_and_uploads_before_it_deletes)
{
    struct scene *s = *state;
    struct share_member a = patient_member(s);
    share_admin_configure_topic(s->k, "t",
                                SETTINGS(TOPIC_QUEUE_RETENTION, "true", "retention.ms", "1"));
    append(s, "abc");
    await_remote(s, 0);
    flotilla_run(s->f, 5000);
    assert_string_equal(take(&a), "0-2x1");
    sim_bucket_options(bucket)->percent[SIM_BUCKET_FAIL] = 100;
    append(s, "de");
    assert_string_equal(take(&a), "3-4x1");
    ack(&a, 0, "AAAAA");
    flotilla_run(s->f, 5000);
    assert_int_equal(partition_next_log_start(replica_of(s, 0)), 3);
    sim_bucket_options(bucket)->percent[SIM_BUCKET_FAIL] = 0;
    flotilla_run(s->f, WAIT_MS);
    assert_int_equal(partition_next_log_start(replica_of(s, 0)), 5);
}

TEST(a_queue_uploads_finished_records_before_it_discards_them)
{
    struct scene *s = *state;
    struct share_member a = patient_member(s);
    share_admin_configure_topic(s->k, "t",
                                SETTINGS(TOPIC_QUEUE_RETENTION, "true", "retention.bytes", "4000",
                                         "local.retention.ms", "-2"));
    sim_bucket_options(bucket)->percent[SIM_BUCKET_FAIL] = 100;
    append_many(s, 'a', 100);
    take(&a);
    assert_int_equal(ack_range(&a, 1, 99, "A"), KAFKA_NONE);
    flotilla_run(s->f, 5000);
    assert_int_equal(partition_discarded(replica_of(s, 0))->n, 0);
    sim_bucket_options(bucket)->percent[SIM_BUCKET_FAIL] = 0;
    flotilla_run(s->f, WAIT_MS);
    assert_int_equal(offset_set_count(partition_discarded(replica_of(s, 0)), 0, 100), 99);
}

static bool is_tiered(struct scene *s, const char *topic)
{
    struct uuid id = share_admin_topic_id(s->k, topic);
    return cluster_topic_by_id(flotilla_broker(s->f, 1)->cluster, id)->config.is_tiered;
}

TEST(an_automatic_dead_letter_topic_is_tiered_like_its_source)
{
    struct scene *s = *state;
    struct share_member a = patient_member(s);
    configure(s, SETTINGS("errors.deadletterqueue.topic.name", "dlq.t"));
    append(s, "a");
    take(&a);
    ack(&a, 0, "R");
    assert_true(is_tiered(s, "dlq.t"));
}

TEST(an_untiered_dead_letter_topic_is_a_problem_with_a_remedy)
{
    struct scene *s = *state;
    struct sim_operator op = { .f = s->f, .admin = sysadmin_new(s->f, "operator") };
    assert_int_equal(sysadmin_set(op.admin, SYSADMIN_BROKER, "", "log.remote.storage.enable",
                                  "false"),
                     0);
    assert_int_equal(operator_runs(&op, "topic create dlq.t --wait"), 0);
    assert_int_equal(operator_runs(&op, "group config g --dead-letters dlq.t"), 0);
    assert_true(operator_awaits(&op, PROBLEM_DEAD_LETTERS_UNTIERED));
    assert_true(operator_resolves(&op, WAIT_MS));
    assert_true(is_tiered(s, "dlq.t"));
    sysadmin_free(op.admin);
}

TEST_FIXTURE(set_up, tear_down)
