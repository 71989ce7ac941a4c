/* Restores of one topic or partition into a running cluster. */
#include "tests/lib/c/test.h"

#include "broker/tiering/tiering_backup.h"
#include "common/remote/backup_keys.h"
#include "tests/sim/cluster/restore_story.h"
#include "tests/sim/cluster/share_admin.h"
#include "tests/sim/cluster/share_consumer.h"
#include "tests/sim/cluster/standby_story.h"

TEST_FIXTURE(NULL, restore_story_end)

/* `new_name` may be NULL. */
static struct restore_cluster_request of_topic(const char *name, const char *new_name)
{
    struct restore_cluster_topic_choice *choice = arena_alloc(&arena, sizeof *choice);
    *choice = (struct restore_cluster_topic_choice){ .name = slice_of_text(name),
                                                     .new_name = slice_of_text(new_name),
                                                     .partition = -1 };
    return REQUEST(.topic = choice);
}

static struct restore_cluster_response start(struct restore_cluster_request q)
{
    return restore_admin_start_topic(HERE, q, &arena);
}

static void begin_with_events(void)
{
    restore_story_begin(1, 1, 1);
    create_tiered("events", "delete");
    upload_objects("events", 3);
}

static void delete_topic(const char *topic)
{
    assert_int_equal(kafka_delete_topic(HERE->client, topic, PATIENCE_MS, NULL), 0);
}

static void delete_and_restore(void *arg, uint64_t seed)
{
    bool is_compacted = seed % 2 == 0;
    restore_story_begin(seed, 3, 3);
    create_tiered("events", is_compacted ? "compact" : "delete");
    upload_objects("events", 6);
    const char *old_prefix = prefix_of("events");
    delete_topic("events");
    flotilla_run(HERE->f, GRACE_MS / 2);
    assert_int_equal(start(of_topic("events", NULL)).state, RESTORE_CLUSTER_STATE_RUNNING);
    struct sim_bucket_opts *faults = sim_bucket_options(bucket);
    faults->percent[SIM_BUCKET_FAIL] = faults->percent[SIM_BUCKET_LOSE_RESPONSE] = 10;
    faults->percent[SIM_BUCKET_CORRUPT] = faults->percent[SIM_BUCKET_FALSE_404] = 10;
    faults->page_size = 3;
    for (int i = 0; i < 2; i++) {
        flotilla_run(HERE->f, draw(2000));
        crash_a_node();
    }
    restore_admin_finish_topic(HERE, of_topic("events", NULL));
    sim_bucket_heal(bucket);
    EVENTUALLY(sim_bucket_objects(bucket, old_prefix, NULL) == 1);
    assert_int_equal(local_topic("events")->config.is_compacted, is_compacted);
    upload_objects("events", 1);
    assert_string_equal(readable(HERE, "events"), "[0,70)");
    lose_all_disks();
    restore(HERE, REQUEST(START));
    assert_string_equal(readable(HERE, "events"), "[0,70)");
    restore_story_end(NULL);
}

TEST(a_deleted_topic_returns_despite_faults_and_outlives_the_purge_of_its_old_objects)
{
    sim_for_seeds(1, 2, delete_and_restore, NULL);
}

/* ---- the last records of a deleted topic ---- */

/* No upload is due for five minutes. */
static void begin_with_waiting_records(uint64_t seed, const char *cleanup_policy)
{
    arena_init(&arena, SIZE_MAX);
    bucket = sim_bucket_new(seed);
    const struct flotilla_opts opts = { .controllers = 1, .brokers = 3, .bucket = bucket };
    *HERE = served_cluster_start(flotilla_new(seed, &opts));
    flotilla_run(HERE->f, 2000);
    create_tiered("events", cleanup_policy);
    upload_objects("events", 3);
}

static uint64_t time_deletion_ms(void)
{
    uint64_t began_ms = now_ms();
    delete_topic("events");
    return now_ms() - began_ms;
}

static void delete_before_the_upload(void *arg, uint64_t seed)
{
    begin_with_waiting_records(seed, seed % 2 == 0 ? "compact" : "delete");
    if (seed > 2) sim_bucket_options(bucket)->latency_ms_min = 1000;
    if (seed > 2) sim_bucket_options(bucket)->latency_ms_max = 2000;
    assert_in_range(time_deletion_ms(), 0, seed > 2 ? 15000 : 3000);
    flotilla_run(HERE->f, GRACE_MS);
    start(of_topic("events", NULL));
    restore_admin_finish_topic(HERE, of_topic("events", NULL));
    assert_string_equal(readable(HERE, "events"), "[0,30)");
    restore_story_end(NULL);
}

TEST(a_deleted_topic_returns_with_the_records_whose_upload_was_not_due)
{
    sim_for_seeds(1, 4, delete_before_the_upload, NULL);
}

static void delete_under_load(void *arg, uint64_t seed)
{
    begin_with_waiting_records(seed, "delete");
    create_tiered("busy", "delete");
    sim_bucket_options(bucket)->latency_ms_min = 50;
    sim_bucket_options(bucket)->latency_ms_max = 200;
    struct kafka_writer *w =
        kafka_writer_new(HERE->client, "w", "busy", 0, (struct sim_range){ 1, 10 });
    flotilla_run(HERE->f, 2000);
    delete_topic("busy");
    kafka_writer_stop(w);
    flotilla_run(HERE->f, GRACE_MS);
    uint64_t acknowledged = kafka_writer_acked(w);
    require(HERE, "topic restore busy --as copy --timeout 60s");
    expect_acknowledged("copy", w, 0, acknowledged);
    restore_story_end(NULL);
}

TEST(a_topic_that_is_deleted_under_load_returns_with_every_acknowledged_record)
{
    sim_for_seeds(1, 2, delete_under_load, NULL);
}

TEST(a_bucket_that_fails_or_hangs_only_delays_a_deletion)
{
    for (enum sim_bucket_fault fault = SIM_BUCKET_FAIL; fault <= SIM_BUCKET_HANG; fault++) {
        begin_with_waiting_records(1, "delete");
        sim_bucket_options(bucket)->percent[fault] = 100;
        assert_in_range(time_deletion_ms(), 4000, fault == SIM_BUCKET_HANG ? 20000 : 6000);
        restore_story_end(NULL);
    }
}

TEST(the_deletion_and_the_restore_say_how_many_offsets_were_not_uploaded)
{
    begin_with_waiting_records(1, "delete");
    require(HERE, "remote upload");
    upload_objects("events", 2);
    struct sim_operator op = { HERE->f, .admin = HERE->admin };
    sim_bucket_options(bucket)->percent[SIM_BUCKET_FAIL] = 100;
    json_t *deleted = operator_reads(&op, "topic delete events --yes -o json");
    assert_int_equal(json_integer_value(json_object_get(deleted, "unuploaded_offsets")), 20);
    json_decref(deleted);
    expect_words(slice_of_text(op.warnings),
                 "the last 20 offsets of events did not reach the bucket");
    sim_bucket_heal(bucket);
    flotilla_run(HERE->f, PATIENCE_MS);
    assert_int_equal(operator_runs(&op, "topic restore events --timeout 60s"), 6);
    expect_words(slice_of_text(op.output), "20 offsets, which were not uploaded");
    assert_string_equal(readable(HERE, "events"), "[0,30)");
}

static enum sim_bucket_fault hold_writes_of(void *key, const struct sim_bucket_request *r)
{
    return r->verb == BUCKET_PUT && strstr(r->key, key) != NULL ? SIM_BUCKET_FAIL
                                                                : SIM_BUCKET_NO_FAULT;
}

TEST(the_last_records_of_a_compacted_topic_wait_for_no_other_topic)
{
    begin_with_waiting_records(1, "compact");
    create_tiered("other", "delete");
    intercept(hold_writes_of, prefix_of("other"));
    upload_objects("other", 1);
    upload_objects("events", 1);
    assert_in_range(time_deletion_ms(), 0, 3000);
    flotilla_run(HERE->f, GRACE_MS);
    require(HERE, "topic restore events --timeout 60s");
    assert_string_equal(readable(HERE, "events"), "[0,40)");
}

TEST(a_partition_without_a_leader_only_delays_a_deletion)
{
    begin_with_waiting_records(1, "delete");
    for (int n = 2; n <= 3; n++) flotilla_kill(HERE->f, BROKER(n), SIM_POWER_LOSS);
    flotilla_run(HERE->f, 15000);
    struct sim_operator op = { HERE->f, .admin = HERE->admin };
    uint64_t began_ms = now_ms();
    json_t *deleted = operator_reads(&op, "topic delete events --yes -o json");
    assert_in_range(now_ms() - began_ms, 4000, 16000);
    assert_int_equal(json_integer_value(json_object_get(deleted, "unuploaded_offsets")), -1);
    json_decref(deleted);
    expect_words(slice_of_text(op.warnings), "a partition of events is offline");
}

/* ---- restores ---- */

static enum sim_bucket_fault hold_copies(void *arg, const struct sim_bucket_request *r)
{
    return r->verb == BUCKET_PUT && strstr(r->key, "/0/") != NULL ? SIM_BUCKET_FAIL
                                                                  : SIM_BUCKET_NO_FAULT;
}

TEST(a_slow_restore_keeps_its_source_takes_no_writes_and_can_be_canceled_and_repeated)
{
    begin_with_events();
    delete_topic("events");
    intercept(hold_copies, NULL);
    assert_int_equal(start(of_topic("events", "first")).state, RESTORE_CLUSTER_STATE_RUNNING);
    flotilla_run(HERE->f, 2 * GRACE_MS);
    assert_int_not_equal(produce_one(HERE, "first"), 0);
    assert_int_equal(sysadmin_set(HERE->admin, SYSADMIN_TOPIC, "first", "retention.ms", "1"),
                     KAFKA_POLICY_VIOLATION);
    fill(HERE, "unrelated", 1);
    delete_topic("first");
    intercept(NULL, NULL);
    restore_admin_finish_topic(HERE, of_topic("events", NULL));
    assert_string_equal(readable(HERE, "events"), "[0,30)");
}

TEST(a_cluster_that_is_lost_during_a_copy_keeps_the_deleted_source)
{
    begin_with_events();
    struct restore_cluster_request again = of_topic("again", NULL);
    again.topic->topic_id = local_topic("events")->topic_id;
    delete_topic("events");
    intercept(hold_copies, NULL);
    assert_int_equal(start(of_topic("events", NULL)).state, RESTORE_CLUSTER_STATE_RUNNING);
    flotilla_run(HERE->f, UPLOAD_MS);
    lose_all_disks();
    intercept(NULL, NULL);
    const struct restore_cluster_preview *p =
        restore_admin_ask(HERE, RESTORE_CLUSTER_ACTION_PREVIEW, &arena).preview;
    assert_true(p->topics.at->is_unfinished_copy && p->unknown_topics == 1);
    restore(HERE, REQUEST(START));
    flotilla_run(HERE->f, UPLOAD_MS);
    lose_all_disks();
    restore(HERE, REQUEST(START));
    flotilla_run(HERE->f, 2 * GRACE_MS);
    restore_admin_finish_topic(HERE, again);
    assert_string_equal(readable(HERE, "again"), "[0,30)");
}

/* The backup of the metadata tells of the deletion, or the marker, or both. */
TEST(a_deleted_topic_keeps_its_name_and_its_grace_period_through_a_restore_of_the_cluster)
{
    const char *const held[] = { REMOTE_DELETION_MARKER, BACKUP_METADATA_KEY, "nothing" };
    struct flotilla_opts opts = story_options(1, 1);
    opts.controller_sets[2] = "remote.keep_deleted_topics=5m";
    for (size_t i = 0; i < sizeof held / sizeof *held; i++) {
        restore_story_begin_with(1, opts);
        create_tiered("table", "compact");
        upload_objects("table", 3);
        intercept(hold_writes_of, held[i]);
        delete_topic("table");
        flotilla_run(HERE->f, UPLOAD_MS);
        lose_all_disks();
        intercept(NULL, NULL);
        restore(HERE, REQUEST(START));
        assert_null(local_topic("table"));
        flotilla_run(HERE->f, 3 * GRACE_MS);
        assert_int_equal(start(of_topic("table", NULL)).state, RESTORE_CLUSTER_STATE_RUNNING);
        restore_admin_finish_topic(HERE, of_topic("table", NULL));
        assert_true(local_topic("table")->config.is_compacted);
        assert_string_equal(readable(HERE, "table"), "[0,30)");
        restore_story_end(NULL);
    }
}

static enum sim_bucket_fault hold_last_import(void *source, const struct sim_bucket_request *r)
{
    bool is_held = r->verb == BUCKET_GET && strstr(r->key, source) == NULL &&
                   strstr(r->key, "/00000000000000000020-") != NULL;
    return is_held ? SIM_BUCKET_FAIL : SIM_BUCKET_NO_FAULT;
}

TEST(the_download_of_a_compacted_copy_holds_up_no_backup_of_offsets)
{
    restore_story_begin(1, 1, 1);
    create_tiered("table", "compact");
    upload_objects("table", 3);
    intercept(hold_last_import, prefix_of("table"));
    assert_int_equal(start(of_topic("table", "copy")).state, RESTORE_CLUSTER_STATE_RUNNING);
    flotilla_run(HERE->f, UPLOAD_MS);
    struct partition *copy = (struct partition *)leader_of("copy");
    EVENTUALLY(partition_high_watermark(copy) == 20);
    const struct upload_progress progress =
        tiering_upload_progress(flotilla_broker(HERE->f, 1)->tiering, copy, 0);
    assert_true(progress.restorable_end_offset >= progress.high_watermark);
    struct backup_progress report;
    assert_true(
        tiering_backup_report(copy, &(struct backup_job){ .kind = BACKUP_JOB_KIND_NONE }, &report));
    expect_words(report.delay, "being restored");
}

TEST(a_name_that_a_client_has_taken_again_is_never_mistaken_for_the_deleted_topic)
{
    begin_with_events();
    struct restore_cluster_request by_id = of_topic("events", "earlier");
    by_id.topic->topic_id = local_topic("events")->topic_id;
    delete_topic("events");
    create_tiered("events", "delete");
    upload_objects("events", 1);
    expect_refused(start(of_topic("events", NULL)), "choose a free name");
    expect_refused(start(of_topic("events", "earlier")), "choose one with --topic-id");
    restore_admin_finish_topic(HERE, by_id);
    assert_string_equal(readable(HERE, "earlier"), "[0,30)");
    assert_string_equal(readable(HERE, "events"), "[0,10)");

    flotilla_run(HERE->f, 2 * GRACE_MS);
    by_id.topic->new_name = slice_of_text("too-late");
    expect_refused(start(by_id), "grace period is over");
}

TEST(a_copy_reports_corrupt_and_refused_objects_and_can_skip_them)
{
    begin_with_events();
    upload_objects("events", 1);
    sim_bucket_find(bucket, key_of("events", 10))->bytes[70] ^= 1;
    intercept(reject_reads_of, key_of("events", 30));
    struct restore_cluster_request skipping = of_topic("events", "skipped");
    skipping.skips_gaps = true;
    restore_admin_finish_topic(HERE, of_topic("events", "stopped"));
    restore_admin_finish_topic(HERE, skipping);
    assert_string_equal(readable(HERE, "stopped"), "[0,10)");
    assert_int_equal(tiering_status(leader_of("stopped")).lost_offsets, 30);
    assert_string_equal(readable(HERE, "skipped"), "[0,10)[20,30)");
    assert_int_equal(tiering_status(leader_of("skipped")).lost_offsets, 20);
}

static void lose_replica_and_restore(void *arg, uint64_t seed)
{
    struct restore_cluster_request q;
    struct partition_facts lost;
    restore_story_begin(seed, 1, 2);
    create_tiered("events", "delete"); /* two brokers give it one replica */
    struct kafka_writer *w = kafka_writer_new(HERE->client, "w", "events", 0, brisk);
    WANT(HERE->f, kafka_writer_run(w, 50, PATIENCE_MS));
    uint64_t uploaded = kafka_writer_acked(w), epoch_end;
    flotilla_run(HERE->f, UPLOAD_MS + draw(1000));
    q = of_topic("events", NULL);
    q.is_forced = true;
    expect_refused(start(q), "still has its log");

    int broker = flotilla_partition_leader(HERE->f, "events", 0);
    partition_facts(leader_of("events"), &lost);
    flotilla_kill(HERE->f, BROKER(broker), SIM_POWER_LOSS);
    flotilla_kill(HERE->f, CONTROLLER(1), SIM_POWER_LOSS); /* it forgets the terms */
    flotilla_start(HERE->f, CONTROLLER(1));
    expect_refused(start(of_topic("events", NULL)), "add --force");
    uint64_t first_afterwards = kafka_writer_acked(w);
    if (seed % 2 == 0) {
        struct admin_command_request replace = sysadmin_request(ADMIN_COMMAND_KIND_BROKER_REPLACE);
        char text[512];
        replace.broker_id = broker;
        replace.is_forced = true;
        flotilla_wipe(HERE->f, BROKER(broker));
        flotilla_start(HERE->f, BROKER(broker));
        EVENTUALLY(sysadmin_command(HERE->admin, &replace, PATIENCE_MS, text) == 0);
        q.is_forced = false;
    }
    restore_admin_finish_topic(HERE, q);
    WANT(HERE->f, kafka_writer_run(w, 50, PATIENCE_MS));
    if (!flotilla_is_alive(HERE->f, BROKER(broker)))
        flotilla_start(HERE->f, BROKER(broker)); /* it was not lost after all */
    flotilla_settle(HERE->f, PATIENCE_MS);
    WANT(HERE->f,
         kafka_writer_run(w, 50, PATIENCE_MS) && sysadmin_settle(HERE->admin, PATIENCE_MS));
    expect_acknowledged("events", w, 0, uploaded);
    expect_acknowledged("events", w, first_afterwards, kafka_writer_acked(w));

    /* A consumer that had read further goes back to the restored end, and no further. */
    uint32_t epoch;
    assert_true(partition_epoch_end(leader_of("events"), lost.term, &epoch, &epoch_end));
    struct offset_gap gap = partition_gap(leader_of("events"));
    assert_int_equal(epoch_end, gap.first_offset);
    assert_int_equal(gap.end_offset, kafka_writer_offset(w, first_afterwards));
    restore_story_end(NULL);
}

TEST(a_partition_without_replicas_returns_under_a_running_producer)
{
    sim_for_seeds(1, 2, lose_replica_and_restore, NULL);
}

TEST(restored_partition_of_a_queue_keeps_the_jobs_of_an_idle_group)
{
    const struct share_consumer worker = { HERE, "busy", "jobs", .member = "worker" };
    restore_story_begin(1, 1, 3);
    require(HERE, "topic create jobs --replication 1 --wait --config remote.storage.enable=true "
                  "--config flotilla.queue.retention=true");
    require(HERE, "group reset busy jobs --share --to beginning --yes");
    require(HERE, "group reset idle jobs --share --to beginning --yes");
    upload_objects("jobs", 1);
    flotilla_kill(HERE->f, BROKER(flotilla_partition_leader(HERE->f, "jobs", 0)), SIM_POWER_LOSS);
    flotilla_run(HERE->f, PATIENCE_MS);
    require(HERE, "topic restore jobs --partition 0 --force --yes --ignore-groups");
    require(HERE, "group reset busy jobs --share --to beginning --yes");
    share_consumer_join(&worker);
    assert_int_equal(share_consumer_accept(&worker, 10), 10);
    flotilla_run(HERE->f, 3 * UPLOAD_MS);
    assert_int_equal(blocking_log_start(HERE->client, "jobs", 0), 0);

    require(HERE, "group reset idle jobs --share --to 4 --yes");
    require(HERE, "topic config jobs --set cleanup.policy=delete");
    EVENTUALLY(blocking_log_start(HERE->client, "jobs", 0) == 4);
}

TEST(restored_copy_of_a_queue_keeps_the_jobs_of_an_idle_group)
{
    const struct share_consumer worker = { HERE, "busy", "jobs", .member = "worker" };
    restore_story_begin(1, 1, 3);
    require(HERE, "topic create jobs --wait --config remote.storage.enable=true "
                  "--config flotilla.queue.retention=true");
    require(HERE, "group reset busy jobs --share --to beginning --yes");
    require(HERE, "group reset idle jobs --share --to beginning --yes");
    upload_objects("jobs", 1);
    flotilla_run(HERE->f, 3 * UPLOAD_MS);
    require(HERE, "topic delete jobs --yes --wait");
    require(HERE, "topic restore jobs --yes");
    share_consumer_join(&worker);
    assert_int_equal(share_consumer_accept(&worker, 10), 10);
    flotilla_run(HERE->f, 3 * UPLOAD_MS);
    assert_int_equal(blocking_log_start(HERE->client, "jobs", 0), 0);
    require(HERE, "group reset idle jobs --share --to 4 --yes");
    EVENTUALLY(blocking_log_start(HERE->client, "jobs", 0) == 4);
}

/* ---- the progress of share groups ---- */

static const struct share_consumer jobs_worker = { HERE, "busy", "jobs", .member = "worker" };

/* Of twenty jobs, the group "busy" has finished ten, and "idle" none. */
static void begin_with_half_done_jobs(void)
{
    restore_story_begin(1, 1, 3);
    require(HERE,
            "topic create jobs --replication 1 --wait --config flotilla.queue.retention=true");
    require(HERE, "group reset busy jobs --share --to beginning --yes");
    require(HERE, "group reset idle jobs --share --to beginning --yes");
    upload_objects("jobs", 1);
    share_consumer_join(&jobs_worker);
    assert_int_equal(share_consumer_accept(&jobs_worker, 10), 10);
    upload_objects("jobs", 1);
    flotilla_run(HERE->f, 5 * UPLOAD_MS);
}

static void expect_half_done_jobs(const char *topic)
{
    const struct share_consumer busy = { HERE, "busy", .topic = topic },
                                idle = { HERE, "idle", .topic = topic };
    assert_int_equal(share_consumer_start_offset(&busy), 10);
    assert_int_equal(share_consumer_start_offset(&idle), 0);
    flotilla_run(HERE->f, 3 * UPLOAD_MS);
    assert_int_equal(blocking_log_start(HERE->client, topic, 0), 0);
    require(HERE, TEXT("group reset idle %s --share --to 4 --yes", topic));
    EVENTUALLY(blocking_log_start(HERE->client, topic, 0) == 4);
}

TEST(lost_partition_returns_with_the_progress_of_a_share_group_that_has_members)
{
    begin_with_half_done_jobs();
    flotilla_kill(HERE->f, BROKER(flotilla_partition_leader(HERE->f, "jobs", 0)), SIM_POWER_LOSS);
    flotilla_run(HERE->f, PATIENCE_MS);
    share_consumer_join(&jobs_worker);
    require(HERE, "topic restore jobs --partition 0 --force --yes --timeout 60s");
    expect_half_done_jobs("jobs");
}

TEST(simultaneous_copies_of_a_live_topic_have_the_progress_of_only_its_share_groups)
{
    begin_with_half_done_jobs();
    mirror_offsets_commit(HERE, "reader", "jobs", 0, 15);
    flotilla_run(HERE->f, 5 * UPLOAD_MS);
    intercept(hold_copies, NULL);
    assert_int_equal(start(of_topic("jobs", "first")).state, RESTORE_CLUSTER_STATE_RUNNING);
    assert_int_equal(start(of_topic("jobs", "second")).state, RESTORE_CLUSTER_STATE_RUNNING);
    intercept(NULL, NULL);
    restore_admin_finish_topic(HERE, of_topic("jobs", "first"));
    restore_admin_finish_topic(HERE, of_topic("jobs", "second"));
    assert_int_equal(mirror_offsets_read(HERE, "reader", "first", 0), -1);
    share_consumer_leave(&jobs_worker);
    expect_half_done_jobs("first");
    expect_half_done_jobs("second");
}

static void send_delayed(const char *queue, const char *body, int seconds)
{
    json_decref(sqs_ask(HERE, "SendMessage", queue,
                        TEXT(",\"MessageBody\":\"%s\",\"DelaySeconds\":%d", body, seconds)));
}

static bool has_redrive_policy(const char *queue)
{
    json_t *response = sqs_ask(HERE, "GetQueueAttributes", queue, ",\"AttributeNames\":[\"All\"]");
    bool has_policy =
        json_object_get(json_object_get(response, "Attributes"), "RedrivePolicy") != NULL;
    json_decref(response);
    return has_policy;
}

static void create_mail_with_redrive_policy(void)
{
    sqs_do(HERE, "CreateQueue", "dead");
    json_decref(sqs_ask(HERE, "CreateQueue", "mail",
                        ",\"Attributes\":{\"RedrivePolicy\":\"{\\\"maxReceiveCount\\\":3,"
                        "\\\"deadLetterTargetArn\\\":\\\"arn:aws:sqs:r:0:dead\\\"}\"}"));
}

/* Only the deletion uploads anything. "early" was delivered before it, and "late" was not.
 * Returns the id of the queue's topic. */
static const char *delete_queue_with_delayed_messages(uint64_t seed)
{
    struct flotilla_opts opts = story_options(1, 3);
    opts.broker_sets[0] = "remote.upload_every=5m";
    opts.controller_sets[2] = "remote.keep_deleted_topics=5m";
    restore_story_begin_with(seed, opts);
    create_mail_with_redrive_policy();
    send_delayed("mail", "early", 1);
    send_delayed("mail", "late", 200);
    flotilla_run(HERE->f, 3000);
    const char *id = prefix_of("mail");
    sqs_do(HERE, "DeleteQueue", "mail");
    assert_null(cluster_group(flotilla_broker(HERE->f, 1)->cluster, slice_of_text("mail.sqs")));
    return id;
}

/* Invariant: each delayed message arrives once, and not early. */
static void expect_delayed_messages(const char *queue)
{
    assert_string_equal(sqs_work(HERE, queue, SQS_FINISHED), "early");
    assert_string_equal(sqs_work(HERE, queue, SQS_FINISHED), "");
    send_delayed(queue, "new", 1);
    flotilla_run(HERE->f, 2000);
    assert_string_equal(sqs_work(HERE, queue, SQS_FINISHED), "new");
    flotilla_run(HERE->f, 200000);
    assert_string_equal(sqs_work(HERE, queue, SQS_FINISHED), "late");
    assert_string_equal(sqs_work(HERE, queue, SQS_FINISHED), "");
}

static void delete_and_restore_queue(void *arg, uint64_t seed)
{
    delete_queue_with_delayed_messages(seed);
    flotilla_run(HERE->f, 2000);
    assert_int_equal(start(of_topic("mail", NULL)).state, RESTORE_CLUSTER_STATE_RUNNING);
    flotilla_run(HERE->f, draw(500));
    crash_a_node();
    restore_admin_finish_topic(HERE, of_topic("mail", NULL));
    assert_true(has_redrive_policy("mail"));
    expect_delayed_messages("mail");
    restore_story_end(NULL);
}

TEST(deleted_queue_returns_with_its_delayed_messages_and_its_redrive_policy_despite_a_crash)
{
    sim_for_seeds(1, 2, delete_and_restore_queue, NULL);
}

/* The staging topic's receipt reaches the bucket, but the delivery does not. */
TEST(a_delivery_that_was_not_uploaded_is_repeated_in_the_copy_of_a_live_queue)
{
    restore_story_begin(1, 1, 1);
    sqs_do(HERE, "CreateQueue", "mail");
    sqs_send(HERE, "mail", "plain");
    flotilla_run(HERE->f, UPLOAD_MS);
    intercept(hold_writes_of, prefix_of("mail"));
    send_delayed("mail", "delayed", 1);
    flotilla_run(HERE->f, 3 * UPLOAD_MS);
    require(HERE, "topic restore mail --as post --yes --timeout 60s");
    assert_string_equal(sqs_work(HERE, "post", SQS_FINISHED), "plain");
    assert_string_equal(sqs_work(HERE, "post", SQS_FINISHED), "delayed");
    assert_string_equal(sqs_work(HERE, "post", SQS_FINISHED), "");
}

static void begin_with_delayed_message(void)
{
    restore_story_begin(1, 1, 1);
    sqs_do(HERE, "CreateQueue", "mail");
    send_delayed("mail", "delayed", 60);
    flotilla_run(HERE->f, 2 * UPLOAD_MS);
}

static void expect_delayed_message(void)
{
    assert_string_equal(sqs_work(HERE, "mail", SQS_FINISHED), "");
    flotilla_run(HERE->f, 60000);
    assert_string_equal(sqs_work(HERE, "mail", SQS_FINISHED), "delayed");
}

TEST(a_staging_topic_returns_by_itself_but_only_after_its_deletion)
{
    begin_with_delayed_message();
    expect_refused(start(of_topic("mail.sqs-delayed", "twin")), "only after its deletion");
    delete_topic("mail.sqs-delayed");
    require(HERE, "topic restore mail.sqs-delayed --yes --timeout 60s");
    expect_delayed_message();
}

TEST(an_untiered_queue_is_not_restored_as_an_empty_one)
{
    restore_story_begin(1, 1, 1);
    sqs_do(HERE, "CreateQueue", "mail");
    require(HERE, "topic config mail --set remote.storage.enable=false "
                  "--set remote.log.delete.on.disable=true --yes");
    sqs_send(HERE, "mail", "only on the disks");
    sqs_do(HERE, "DeleteQueue", "mail");
    flotilla_run(HERE->f, UPLOAD_MS);
    expect_refused(start(of_topic("mail", NULL)), "no record would return");
}

/* Such a cluster does not tier its topics by default. */
static void begin_with_upgraded_cluster(void)
{
    arena_init(&arena, SIZE_MAX);
    bucket = sim_bucket_new(1);
    const struct flotilla_opts opts = story_options(3, 1);
    struct flotilla *f = flotilla_new(1, &opts);
    flotilla_start_all(f);
    flotilla_controller(f, 1)->node.identity.feature_level_max = FEATURE_LEVEL_7;
    flotilla_settle(f, PATIENCE_MS);
    *HERE = (struct served_cluster){ f, kafka_new(f, "client", (int[]){ 1, 0 }),
                                     sysadmin_new(f, "admin") };
    require(HERE, "topic create old");
    flotilla_stop(f, CONTROLLER(1));
    start_all(HERE);
    flotilla_run(f, 5 * UPLOAD_MS);
    require(HERE, "cluster upgrade --finalize");
}

TEST(a_queue_that_only_the_clusters_setting_tiers_returns_with_its_delayed_messages)
{
    begin_with_upgraded_cluster();
    require(HERE, "cluster config set log.remote.storage.enable true --yes");
    sqs_do(HERE, "CreateQueue", "mail");
    send_delayed("mail", "delayed", 60);
    sqs_do(HERE, "DeleteQueue", "mail");
    require(HERE, "topic restore mail --yes --timeout 60s");
    expect_delayed_message();
}

TEST(a_copy_is_refused_if_its_staging_topic_can_have_no_name)
{
    begin_with_delayed_message();
    create_tiered("post.sqs-delayed", "delete");
    expect_refused(start(of_topic("mail", "post")), "the pending messages need that name");
    expect_refused(start(of_topic("mail", TEXT("q%0244d", 0))), "choose a shorter one");
}

TEST(a_seal_without_a_deletion_ends_by_itself)
{
    begin_with_delayed_message();
    flotilla_run(HERE->f, 50000);
    tiering_seal((struct partition *)leader_of("mail"));
    tiering_seal((struct partition *)leader_of("mail.sqs-delayed"));
    flotilla_run(HERE->f, 6000);
    assert_int_equal(partition_high_watermark(leader_of("mail")), 0);
    flotilla_run(HERE->f, 6000);
    assert_string_equal(sqs_work(HERE, "mail", SQS_FINISHED), "delayed");
}

TEST(a_queue_whose_deletion_is_in_no_backup_returns_with_its_delayed_messages)
{
    begin_with_delayed_message();
    intercept(hold_writes_of, BACKUP_METADATA_KEY);
    sqs_do(HERE, "DeleteQueue", "mail");
    flotilla_run(HERE->f, UPLOAD_MS);
    lose_all_disks();
    intercept(NULL, NULL);
    restore(HERE, REQUEST(START));
    require(HERE, "topic restore mail --yes --timeout 60s");
    expect_delayed_message();
}

TEST(a_missing_object_of_a_staging_topic_is_reported_as_a_loss)
{
    begin_with_delayed_message();
    for (int i = 0; i < 2; i++) {
        send_delayed("mail", "later", 600);
        flotilla_run(HERE->f, 2 * UPLOAD_MS);
    }
    const char *key = key_of("mail.sqs-delayed", 1);
    sqs_do(HERE, "DeleteQueue", "mail");
    sim_bucket_remove(bucket, key);
    struct sim_operator op = { HERE->f, .admin = HERE->admin };
    assert_int_equal(operator_runs(&op, "topic restore mail --yes --timeout 60s"), 6);
    expect_words(slice_of_text(op.error), "pending messages of mail.sqs-delayed are lost");
}

TEST(deleted_queue_returns_beside_its_successor_with_its_delayed_messages)
{
    const char *deleted_id = delete_queue_with_delayed_messages(1);
    sqs_do(HERE, "CreateQueue", "mail");
    assert_false(has_redrive_policy("mail"));
    require(HERE,
            TEXT("topic restore mail --as post --topic-id %s --yes --timeout 60s", deleted_id));
    expect_delayed_messages("post");
    assert_string_equal(sqs_work(HERE, "mail", SQS_FINISHED), "");
}

TEST(redrive_policy_returns_after_a_successor_has_cleared_the_settings_of_the_group)
{
    restore_story_begin(1, 1, 1);
    create_mail_with_redrive_policy();
    sqs_send(HERE, "mail", "job");
    const char *deleted_id = prefix_of("mail");
    require(HERE, "topic delete mail --yes --wait");
    sqs_do(HERE, "CreateQueue", "mail");
    assert_false(has_redrive_policy("mail"));
    sqs_do(HERE, "DeleteQueue", "mail");
    require(HERE, TEXT("topic restore mail --topic-id %s --yes --timeout 60s", deleted_id));
    assert_true(has_redrive_policy("mail"));
    assert_string_equal(sqs_work(HERE, "mail", SQS_FINISHED), "job");
}

TEST(queue_that_was_deleted_before_the_loss_of_its_cluster_returns_whole)
{
    delete_queue_with_delayed_messages(1);
    flotilla_run(HERE->f, 15000);
    lose_all_disks();
    restore(HERE, REQUEST(START));
    require(HERE, "topic restore mail --yes --timeout 60s");
    assert_true(has_redrive_policy("mail"));
    expect_delayed_messages("mail");
}

TEST(sqs_queue_returns_under_another_name_without_its_deleted_messages)
{
    restore_story_begin(1, 1, 1);
    sqs_do(HERE, "CreateQueue", "mail");
    sqs_send(HERE, "mail", "running");
    sqs_send(HERE, "mail", "finished");
    assert_string_equal(sqs_work(HERE, "mail", SQS_STILL_RUNNING), "running");
    assert_string_equal(sqs_work(HERE, "mail", SQS_FINISHED), "finished");
    flotilla_run(HERE->f, 10 * UPLOAD_MS);
    require(HERE, "topic restore mail --as post --yes --timeout 60s");
    assert_string_equal(sqs_work(HERE, "post", SQS_FINISHED), "running");
    assert_string_equal(sqs_work(HERE, "post", SQS_FINISHED), "");
}
