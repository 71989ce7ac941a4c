/* The offsets that a partition skips after a failover or a restore (partition_gap.h), as consumers and
 * operators see them. */
#include "tests/lib/c/test.h"

#include "broker/partition/partition_gap.h"
#include "proto/gen/list_offsets.h"
#include "proto/gen/offset_for_leader_epoch.h"
#include "tests/sim/cluster/restore_story.h"
#include "tests/sim/cluster/share_consumer.h"
#include "tests/sim/cluster/standby_story.h"

#define FAIL_OVER "mirror failover m --yes --timeout 60s"

static struct consumed_log inbox; /* of a consumer that stores its own offsets */

static int end_story(void **state)
{
    consumed_log_close(&inbox);
    inbox = (struct consumed_log){ 0 };
    (bucket != NULL ? restore_story_end : mirror_story_end)(state);
    t = (struct two_clusters){ 0 };
    bucket = NULL;
    return 0;
}

TEST_FIXTURE(NULL, end_story)

static void add_records(struct served_cluster *c, const char *topic, uint32_t n)
{
    EVENTUALLY(blocking_produce_values(c->client, topic, 0, 0, n) == 0);
}

static size_t poll_inbox(struct served_cluster *c)
{
    size_t before = inbox.records.n;
    consumed_log_resume(&inbox, c->client, "t", 0);
    return inbox.records.n - before;
}

static void expect_new_records(struct served_cluster *c, uint32_t n)
{
    add_records(c, "t", n);
    assert_int_equal(poll_inbox(c), n);
}

/* The standby has 10 records of "t", and the consumer has read 40. */
static void fail_over_after_an_unseen_burst(void)
{
    require(STANDBY, CREATE_STANDBY);
    clusters_cut(PRIMARY->f, STANDBY->f);
    add_records(PRIMARY, "t", 30);
    assert_int_equal(poll_inbox(PRIMARY), 40);
    require(STANDBY, FAIL_OVER);
    clusters_heal(PRIMARY->f, STANDBY->f);
}

static void begin_with_topics(void)
{
    mirror_story_begin(1, NULL, NULL);
    fill(PRIMARY, "t", 1);
}

static void restart_broker(struct served_cluster *c)
{
    flotilla_kill(c->f, BROKER(1), SIM_POWER_LOSS);
    flotilla_start(c->f, BROKER(1));
    flotilla_settle(c->f, PATIENCE_MS);
}

static json_int_t reported_lag(const char *group)
{
    struct sim_operator op = { STANDBY->f, .admin = STANDBY->admin };
    json_t *tree = operator_reads(&op, arena_printf(&arena, "group describe %s --json", group));
    json_t *row = json_array_get(json_object_get(tree, "partitions"), 0);
    json_t *lag = json_object_get(row, "lag");
    json_int_t n = json_is_integer(lag) ? json_integer_value(lag) : -1;
    json_decref(tree);
    return n;
}

/* Clients go back to this offset if their position is above it, and reset if it is negative. */
static int64_t end_of_epoch(struct served_cluster *c, int32_t epoch)
{
    enum { VERSION = 4 };
    struct offset_for_leader_epoch_partition asked = { .current_leader_epoch = -1,
                                                       .leader_epoch = epoch };
    struct offset_for_leader_epoch_topic topic = { slice_of_text("t"), { .at = &asked, .n = 1 } };
    struct offset_for_leader_epoch_request request = { .replica_id = -1,
                                                       .topics = { .at = &topic, .n = 1 } };
    struct offset_for_leader_epoch_response response;
    struct blocking_call call;
    EVENTUALLY(blocking_log_end(c->client, "t", 0) >= 0);
    blocking_call_begin(&call, c->client, flotilla_partition_leader(c->f, "t", 0),
                        API_OFFSET_FOR_LEADER_EPOCH, VERSION);
    offset_for_leader_epoch_request_encode(blocking_call_as_consumer(&call), VERSION, &request);
    assert_true(blocking_call_run(&call, &arena));
    offset_for_leader_epoch_response_decode(&call.body, VERSION, &arena, &response);
    assert_int_equal(response.topics.at->partitions.at->error_code, 0);
    return response.topics.at->partitions.at->end_offset;
}

static int32_t last_epoch(struct served_cluster *c)
{
    struct fetch_partition_result result;
    struct record_batch b;
    EVENTUALLY(blocking_fetch(c->client, "t", 0, blocking_log_end(c->client, "t", 0) - 1, &arena,
                              &result) == 0);
    assert_int_equal(record_batch_view(records_piece(&result.records).slice, &b), STATUS_OK);
    return b.leader_epoch;
}

static void expect_position_valid_in_any_epoch(struct served_cluster *c)
{
    for (int32_t epoch = 0; epoch < 10; epoch++)
        assert_true(end_of_epoch(c, epoch) >= inbox.position);
}

/* ---- failovers ---- */

TEST(idle_partition_keeps_its_end_and_skips_offsets_before_its_first_record)
{
    begin_with_topics();
    fail_over_after_an_unseen_burst();
    assert_int_equal(poll_inbox(STANDBY), 0);
    assert_int_equal(inbox.position, 40); /* it waits, and is not reset */
    flotilla_run(STANDBY->f, TWO_ROUNDS_MS);
    restart_broker(STANDBY);
    await_end(STANDBY, "t", 10);
    expect_new_records(STANDBY, 50);
}

TEST(position_with_an_epoch_of_the_original_is_valid_after_a_failover)
{
    begin_with_topics();
    fail_over_after_an_unseen_burst();
    expect_position_valid_in_any_epoch(STANDBY);
    restart_broker(STANDBY);
    expect_position_valid_in_any_epoch(STANDBY);
    assert_int_equal(end_of_epoch(PRIMARY, 1), 0); /* It may be that of a deleted topic. */
}

TEST(position_with_an_epoch_of_the_original_is_valid_after_a_planned_switch)
{
    begin_with_topics();
    assert_int_equal(poll_inbox(PRIMARY), 10);
    require(STANDBY, CREATE_STANDBY);
    require(STANDBY, PROMOTE);
    expect_position_valid_in_any_epoch(STANDBY);
}

/* The Java client ignores a leader whose epoch is below one that it was given with a position. */
TEST(leader_epoch_of_a_copy_passes_that_of_its_source)
{
    mirror_story_begin(1, NULL, &(struct flotilla_opts){ .controllers = 1, .brokers = 3 });
    fill(PRIMARY, "t", 1);
    require(STANDBY, CREATE_STANDBY);
    for (int i = 0; i < 3; i++) restart_broker(PRIMARY);
    add_records(PRIMARY, "t", 1);
    require(STANDBY, PROMOTE);
    add_records(STANDBY, "t", 1);
    int32_t epoch = last_epoch(STANDBY);
    assert_true(epoch > last_epoch(PRIMARY));
    require(STANDBY, RETURN);
    add_records(PRIMARY, "t", 1);
    assert_true(last_epoch(PRIMARY) > epoch);
}

TEST(check_passes_while_a_copy_elects_a_leader_in_a_higher_epoch)
{
    mirror_story_begin(1, NULL, &(struct flotilla_opts){ .controllers = 1, .brokers = 3 });
    fill(PRIMARY, "t", 1);
    require(STANDBY, CREATE_STANDBY);
    for (int i = 0; i < 3; i++) restart_broker(PRIMARY);
    flotilla_run(STANDBY->f, TWO_ROUNDS_MS);
    int32_t epoch = last_epoch(STANDBY);
    add_records(PRIMARY, "t", 1);
    for (int i = 0; i < 50; i++) {
        require(STANDBY, "mirror status m --check");
        flotilla_run(STANDBY->f, 100);
    }
    add_records(PRIMARY, "t", 1);
    await_end(STANDBY, "t", 12);
    assert_true(last_epoch(STANDBY) > epoch);
}

TEST(consumer_beyond_the_gap_is_out_of_range)
{
    struct fetch_partition_result result;
    begin_with_topics();
    fail_over_after_an_unseen_burst();
    assert_int_equal(blocking_fetch(STANDBY->client, "t", 0, 2 * GAP_BURST_OFFSETS, &arena,
                                    &result),
                     KAFKA_OFFSET_OUT_OF_RANGE);
}

TEST(groups_do_not_count_the_gap_as_lag)
{
    begin_with_topics();
    mirror_offsets_commit(PRIMARY, "current", "t", 0, 10);
    mirror_offsets_commit(PRIMARY, "behind", "t", 0, 4);
    fail_over_after_an_unseen_burst();
    mirror_offsets_commit(STANDBY, "resumed", "t", 0, 10);
    assert_int_equal(mirror_offsets_read(STANDBY, "current", "t", 0), 10);
    EVENTUALLY(reported_lag("current") == 0);
    add_records(STANDBY, "t", 3);
    int64_t end = blocking_log_end(STANDBY->client, "t", 0);
    assert_true(end > GAP_BURST_OFFSETS);
    assert_int_equal(end - mirror_offsets_read(STANDBY, "current", "t", 0), 3);
    assert_int_equal(end - mirror_offsets_read(STANDBY, "resumed", "t", 0), 3);
    assert_int_equal(mirror_offsets_read(STANDBY, "behind", "t", 0), 4);
    EVENTUALLY(reported_lag("current") == 3 && reported_lag("behind") == 9);
}

static int64_t add_keyed_record(struct served_cluster *c, const char *topic)
{
    struct record keyed = { .key = slice_of_text("k"), .value = slice_of_text("v") };
    int64_t offset = -1;
    EVENTUALLY(blocking_produce(c->client, topic, 0,
                                record_batch_new(NULL, &keyed, 1, RECORD_BATCH_PLAIN),
                                &offset) == 0);
    return offset;
}

static struct writer *as_client(struct blocking_call *c, const char *client_id)
{
    c->request.call.header.client_id = slice_of_text(client_id);
    buf_unref(writer_finish_buf(&c->writer));
    writer_init(&c->writer, NULL);
    request_header_encode(&c->writer, &c->request.call.header);
    return &c->writer;
}

/* Returns the error. Without one, `log` moves on by the response. */
static int16_t fetch_as(struct served_cluster *c, const char *client_id, struct consumed_log *log)
{
    enum { VERSION = 12 };
    struct fetch_partition p;
    struct fetch_request request;
    struct fetch_response response;
    struct blocking_call call;
    fetch_partition_init(&p);
    fetch_request_init(&request);
    p.fetch_offset = log->position;
    p.max_bytes = request.max_bytes = 1; /* one batch */
    struct fetch_topic topic = { .name = slice_of_text("t"), .partitions = { .at = &p, .n = 1 } };
    request.topics = (struct fetch_topic_array){ .at = &topic, .n = 1 };
    blocking_call_begin(&call, c->client, 1, API_FETCH, VERSION);
    fetch_request_encode(as_client(&call, client_id), VERSION, &request);
    assert_true(blocking_call_run(&call, &arena));
    fetch_response_decode(&call.body, VERSION, &arena, &response);
    const struct fetch_partition_result *result = response.topics.at->partitions.at;
    if (result->error_code == 0) consumed_log_take(log, c->client, result);
    return result->error_code;
}

static void expect_stores_checked(int64_t copied_end, int64_t stale_position)
{
    static const char *const ids[] = { "app-1-StateUpdater-1-restore-consumer",
                                       "app-1-global-consumer" };
    for (size_t i = 0; i < 2; i++) {
        struct consumed_log stale = { .position = stale_position },
                            current = { .position = copied_end };
        if (strstr(ids[i], "global") != NULL) { /* It must get past its loading first. */
            assert_int_equal(fetch_as(HERE, ids[i], &stale), 0);
            assert_true(stale.position > blocking_log_end(HERE->client, "t", 0));
        }
        assert_int_equal(fetch_as(HERE, ids[i], &stale), KAFKA_OFFSET_OUT_OF_RANGE);
        for (int n = 0; n < 5; n++) assert_int_equal(fetch_as(HERE, ids[i], &current), 0);
        assert_int_equal(current.position, blocking_log_end(HERE->client, "t", 0));
        consumed_log_close(&current);
    }
}

TEST(streams_store_with_lost_records_is_out_of_range_before_and_after_the_gap_opens)
{
    begin_with_topics();
    fail_over_after_an_unseen_burst();
    expect_stores_checked(10, 40);
    assert_int_equal(fetch_as(STANDBY, "app-1-StreamThread-1-consumer", &inbox), 0);
    expect_new_records(STANDBY, 50);
    expect_stores_checked(10, 40);
}

/* -1 after an error. */
static int64_t end_for(const char *client_id, const char *name)
{
    enum { VERSION = 7 };
    struct list_offsets_partition asked = { .current_leader_epoch = -1, .timestamp = -1 };
    struct list_offsets_topic topic = { .name = slice_of_text(name),
                                        .partitions = { .at = &asked, .n = 1 } };
    struct list_offsets_request request = { .replica_id = -1, .topics = { .at = &topic, .n = 1 } };
    struct list_offsets_response response;
    struct blocking_call call;
    blocking_call_begin(&call, STANDBY->client, 1, API_LIST_OFFSETS, VERSION);
    list_offsets_request_encode(as_client(&call, client_id), VERSION, &request);
    assert_true(blocking_call_run(&call, &arena));
    list_offsets_response_decode(&call.body, VERSION, &arena, &response);
    return response.topics.at->partitions.at->offset;
}

TEST(streams_never_sees_the_end_of_a_compacted_topic_below_a_stale_checkpoint)
{
    begin_with_topics();
    create_compacted_table(PRIMARY, "table", "86400000");
    fail_over_after_an_unseen_burst();
    assert_int_equal(end_for("adminclient-1", "table"), 0);
    assert_int_equal(end_for("app-1-admin", "t"), 10);
    assert_int_equal(end_for("app-1-admin", "table"), -1);
    EVENTUALLY(end_for("app-1-admin", "table") >= GAP_BURST_OFFSETS);
}

TEST(failover_warns_that_an_unfinalized_upgrade_leaves_no_gap)
{
    arena_init(&arena, SIZE_MAX);
    struct flotilla *f = flotilla_new(1, &(struct flotilla_opts){ .controllers = 3, .brokers = 1 });
    *PRIMARY = served_cluster_start(
        flotilla_new_beside(f, SOURCE_PREFIX, &(struct flotilla_opts){ ONE_BROKER }));
    flotilla_start_all(f);
    flotilla_controller(f, 1)->node.identity.feature_level_max = FEATURE_LEVEL_7;
    flotilla_settle(f, PATIENCE_MS);
    *STANDBY = (struct served_cluster){ f, kafka_new(f, "client", (int[]){ 1, 0 }),
                                        sysadmin_new(f, "admin") };
    fill(PRIMARY, "t", 1);
    require(STANDBY, CREATE_STANDBY);
    flotilla_kill(f, BROKER(1), SIM_POWER_LOSS); /* Only a failed command's messages are kept. */
    struct sim_operator op = { f, .admin = STANDBY->admin };
    assert_int_not_equal(operator_runs(&op, "mirror failover m --yes --timeout 5s"), 0);
    expect_words(slice_of_text(op.error), "upgrade is not finalized");
}

TEST(compacted_topic_gets_a_gap_whatever_its_name)
{
    begin_with_topics();
    create_compacted_table(PRIMARY, "customers-changelog", "86400000");
    fail_over_after_an_unseen_burst();
    assert_true(add_keyed_record(STANDBY, "customers-changelog") >= GAP_BURST_OFFSETS);
}

TEST(compacted_topic_gets_a_gap_that_is_no_lag_and_outlasts_compaction)
{
    mirror_story_begin(1, NULL, NULL);
    create_compacted_table(PRIMARY, "t", "86400000");
    add_keyed_record(PRIMARY, "t");
    mirror_offsets_commit(PRIMARY, "current", "t", 0, 1);
    require(STANDBY, CREATE_STANDBY);
    clusters_cut(PRIMARY->f, STANDBY->f);
    for (int i = 0; i < 5; i++) add_keyed_record(PRIMARY, "t");
    poll_inbox(PRIMARY);
    require(STANDBY, FAIL_OVER);
    EVENTUALLY(reported_lag("current") == 0);
    int64_t first = add_keyed_record(STANDBY, "t");
    assert_int_equal(poll_inbox(STANDBY), 1);
    assert_int_equal(mirror_offsets_read(STANDBY, "current", "t", 0), first);
    EVENTUALLY(reported_lag("current") == 1);
    flotilla_run(STANDBY->f, 1000); /* The segment ends, so compaction can remove offset 0. */
    add_keyed_record(STANDBY, "t");
    await_records(STANDBY, "t", 1);
    inbox.position = 6;
    assert_int_equal(poll_inbox(STANDBY), 1);
}

TEST(partition_that_is_added_again_after_a_failover_reuses_no_offset)
{
    begin_with_topics();
    require(STANDBY, CREATE_STANDBY);
    clusters_cut(PRIMARY->f, STANDBY->f);
    require(PRIMARY, "topic grow t 2 --yes --wait");
    EVENTUALLY(blocking_produce_values(PRIMARY->client, "t", 1, 0, 30) == 0);
    consumed_log_resume(&inbox, PRIMARY->client, "t", 1);
    require(STANDBY, FAIL_OVER);
    require(STANDBY, "topic grow t 2 --yes --wait");
    EVENTUALLY(blocking_produce_values(STANDBY->client, "t", 1, 0, 50) == 0);
    consumed_log_resume(&inbox, STANDBY->client, "t", 1);
    assert_int_equal(inbox.records.n, 80);
    fill(STANDBY, "new", 1);
    await_end(STANDBY, "new", 10);
}

TEST(trim_to_the_first_new_record_resets_no_consumer_inside_the_gap)
{
    struct fetch_partition_result result;
    begin_with_topics();
    fail_over_after_an_unseen_burst();
    add_records(STANDBY, "t", 50);
    require(STANDBY, "topic trim t --to -50 --yes");
    assert_int_equal(poll_inbox(STANDBY), 50);
    inbox.position = 10;
    assert_int_equal(poll_inbox(STANDBY), 50);
    assert_int_equal(blocking_fetch(STANDBY->client, "t", 0, 9, &arena, &result),
                     KAFKA_OFFSET_OUT_OF_RANGE);
    require(STANDBY, "topic trim t --to -49 --yes");
    assert_int_equal(blocking_fetch(STANDBY->client, "t", 0, 40, &arena, &result),
                     KAFKA_OFFSET_OUT_OF_RANGE);
}

TEST(return_carries_the_gap_of_a_partition_that_has_stayed_idle)
{
    begin_with_topics();
    fail_over_after_an_unseen_burst();
    require(STANDBY, RETURN);
    await_end(PRIMARY, "t", 10);
    clusters_cut(PRIMARY->f, STANDBY->f);
    expect_new_records(PRIMARY, 50);
    require(STANDBY, FAIL_OVER); /* the standby has not seen the gap open */
    expect_new_records(STANDBY, 5);
}

TEST(planned_switch_and_return_leave_no_gap)
{
    begin_with_topics();
    require(STANDBY, CREATE_STANDBY);
    require(STANDBY, PROMOTE);
    add_records(STANDBY, "t", 1);
    require(STANDBY, RETURN);
    add_records(PRIMARY, "t", 1);
    await_end(STANDBY, "t", 12);
}

TEST(unfenced_primary_skips_the_offsets_of_the_lost_site)
{
    mirror_story_begin(1, &(struct flotilla_opts){ .controllers = 1, .brokers = 3 }, NULL);
    fill(PRIMARY, "t", 1);
    require(STANDBY, CREATE_STANDBY);
    require(STANDBY, PROMOTE);
    add_records(STANDBY, "t", 30);
    assert_int_equal(poll_inbox(STANDBY), 40);
    clusters_cut(PRIMARY->f, STANDBY->f);
    require(PRIMARY, "mirror unfence --yes");
    expect_new_records(PRIMARY, 50);
}

TEST(offsets_have_their_retention_left_at_a_late_failover)
{
    const struct flotilla_opts standby = { ONE_BROKER,
                                           .broker_sets = { "offsets.topic.num.partitions=1",
                                                            "offsets.retention.minutes=1" } };
    mirror_story_begin(1, NULL, &standby);
    fill(PRIMARY, "t", 1);
    mirror_offsets_commit(PRIMARY, "g", "t", 0, 4);
    require(STANDBY, CREATE_STANDBY);
    clusters_cut(PRIMARY->f, STANDBY->f);
    flotilla_run(STANDBY->f, 90000);
    require(STANDBY, FAIL_OVER);
    flotilla_run(STANDBY->f, 30000);
    assert_int_equal(mirror_offsets_read(STANDBY, "g", "t", 0), 4);
    EVENTUALLY(mirror_offsets_read(STANDBY, "g", "t", 0) == -1);
}

/* ---- queues ---- */

static long waiting_messages(struct served_cluster *c)
{
    json_t *response = sqs_ask(c, "GetQueueAttributes", "t", ",\"AttributeNames\":[\"All\"]");
    json_t *n =
        json_object_get(json_object_get(response, "Attributes"), "ApproximateNumberOfMessages");
    long count = strtol(json_string_value(n), NULL, 10);
    json_decref(response);
    return count;
}

static size_t receive_messages(struct served_cluster *c)
{
    json_t *response =
        sqs_ask(c, "ReceiveMessage", "t", ",\"MaxNumberOfMessages\":10,\"WaitTimeSeconds\":2");
    size_t n = json_array_size(json_object_get(response, "Messages"));
    json_decref(response);
    return n;
}

static void begin_with_queue(void)
{
    mirror_story_begin(1, NULL, NULL);
    sqs_do(PRIMARY, "CreateQueue", "t");
    add_records(PRIMARY, "t", 10);
}

TEST(queue_gets_a_gap_that_its_workers_cross_and_nobody_counts)
{
    begin_with_queue();
    fail_over_after_an_unseen_burst();
    expect_new_records(STANDBY, 5);
    assert_int_equal(waiting_messages(STANDBY), 15); /* The group has no state yet. */
    size_t received = 0;
    EVENTUALLY((received += receive_messages(STANDBY)) == 15);
    assert_int_equal(waiting_messages(STANDBY), 0);
}

TEST(gap_behind_a_long_backlog_counts_neither_as_waiting_nor_as_expired)
{
    enum { BACKLOG = 20000 }; /* more than a count reads ahead */
    begin_with_queue();
    add_records(PRIMARY, "t", BACKLOG);
    require(STANDBY, CREATE_STANDBY);
    require(STANDBY, FAIL_OVER);
    EVENTUALLY(receive_messages(STANDBY) == 10);
    add_records(STANDBY, "t", 5);
    assert_true(blocking_log_end(STANDBY->client, "t", 0) > GAP_BURST_OFFSETS);
    assert_int_equal(waiting_messages(STANDBY), BACKLOG + 5);
    require(STANDBY, RETURN); /* The primary copies the open gap as a hole. */
    flotilla_stop(PRIMARY->f, BROKER(1));
    flotilla_start(PRIMARY->f, BROKER(1));
    flotilla_settle(PRIMARY->f, PATIENCE_MS);
    assert_int_equal(waiting_messages(PRIMARY), BACKLOG + 15); /* Leases are not copied. */
    require(PRIMARY, "topic config t --set flotilla.queue.period.ms=60000 --yes");
    flotilla_run(PRIMARY->f, 600000);
    assert_int_equal(waiting_messages(PRIMARY), 0);
    struct sim_operator op = { PRIMARY->f, .admin = PRIMARY->admin };
    assert_true(operator_awaits(&op, PROBLEM_QUEUE_RECORDS_EXPIRED));
    assert_false(operator_step(&op));
    expect_words(slice_of_text(op.problem), "deleted 20015 ");
}

TEST(gap_among_redriven_dead_letters_does_not_keep_them)
{
    const struct share_consumer worker = { STANDBY, "workers", "t", "a", .rejects = true };
    const struct flotilla_opts opts = { ONE_BROKER,
                                        .broker_sets = { "log.retention.check.interval.ms=2s" } };
    mirror_story_begin(1, &opts, &opts);
    fill(PRIMARY, "t", 1);
    require(PRIMARY, "group reset workers t --share --to 0 --yes");
    require(PRIMARY, "group config workers --dead-letters dlq.t");
    require(STANDBY, CREATE_STANDBY);
    require(STANDBY, FAIL_OVER);
    share_consumer_join(&worker);
    assert_int_equal(share_consumer_accept(&worker, 10), 10);
    int64_t end;
    EVENTUALLY((end = blocking_log_end(STANDBY->client, "dlq.t", 0)) >= GAP_BURST_OFFSETS + 10);
    require(STANDBY, "queue redrive workers");
    EVENTUALLY(blocking_log_start(STANDBY->client, "dlq.t", 0) == end);
}

/* ---- restores ---- */

enum { BURST_RECORDS = 5000 }; /* more than the uploaded records let a restore expect */

static enum sim_bucket_fault fail_records(void *arg, const struct sim_bucket_request *r)
{
    return r->verb == BUCKET_PUT && strstr(r->key, "/0/") != NULL ? SIM_BUCKET_FAIL
                                                                  : SIM_BUCKET_NO_FAULT;
}

/* The bucket has 20 records of "t", and the consumer has read 50. */
static void outrun_the_uploads(void)
{
    restore_story_begin(1, 1, 1);
    create_tiered("t", "delete");
    upload_objects("t", 2);
    intercept(fail_records, NULL);
    add_records(HERE, "t", 30);
    assert_int_equal(poll_inbox(HERE), 50);
}

TEST(restored_cluster_skips_the_offsets_that_were_not_uploaded)
{
    outrun_the_uploads();
    lose_all_disks();
    intercept(NULL, NULL);
    restore(HERE, REQUEST(START));
    await_end(HERE, "t", 20);
    expect_position_valid_in_any_epoch(HERE);
    expect_new_records(HERE, 40);
    flotilla_run(HERE->f, UPLOAD_MS);
    lose_all_disks();
    restore(HERE, REQUEST(START));
    inbox.position = 50;
    assert_int_equal(poll_inbox(HERE), 40); /* through the gap, which is now in the bucket */
}

TEST(leader_epoch_of_a_restored_partition_passes_the_uploaded_ones)
{
    restore_story_begin(1, 1, 1);
    create_tiered("t", "delete");
    for (int i = 0; i < 3; i++) restart_broker(HERE);
    upload_objects("t", 2);
    int32_t epoch = last_epoch(HERE);
    lose_all_disks();
    restore(HERE, REQUEST(START));
    add_records(HERE, "t", 1);
    assert_true(last_epoch(HERE) > epoch);
}

TEST(each_further_restore_skips_the_offsets_that_the_last_one_gave_out)
{
    outrun_the_uploads();
    for (int round = 0; round < 3; round++) {
        lose_all_disks();
        restore(HERE, REQUEST(START));
        expect_new_records(HERE, BURST_RECORDS);
    }
}

static void lose_leader_of_t(void)
{
    flotilla_kill(HERE->f, BROKER(flotilla_partition_leader(HERE->f, "t", 0)), SIM_POWER_LOSS);
    flotilla_run(HERE->f, PATIENCE_MS);
}

TEST(second_restore_of_a_partition_skips_the_offsets_that_the_first_gave_out)
{
    restore_story_begin(1, 1, 3);
    require(HERE, "topic create t -p 1 --replication 1 --wait");
    upload_objects("t", 2);
    assert_int_equal(poll_inbox(HERE), 20);
    intercept(fail_records, NULL);
    for (int round = 0; round < 2; round++) {
        lose_leader_of_t();
        require(HERE, "topic restore t --partition 0 --force --yes --timeout 60s");
        expect_new_records(HERE, BURST_RECORDS);
    }
}

TEST(restored_topic_skips_the_offsets_that_were_not_uploaded)
{
    outrun_the_uploads();
    assert_int_equal(kafka_delete_topic(HERE->client, "t", PATIENCE_MS, NULL), 0);
    intercept(NULL, NULL);
    struct sim_operator op = { HERE->f, .admin = HERE->admin };
    assert_int_equal(operator_runs(&op, "topic restore t --yes --timeout 60s"), 6);
    expect_new_records(HERE, 40);
}

TEST(untiered_topic_of_a_restored_cluster_reuses_no_offset)
{
    restore_story_begin(1, 1, 1);
    create_tiered("other", "delete");
    require(HERE, "topic create t -p 1 --wait --config remote.storage.enable=false");
    expect_new_records(HERE, 10);
    upload_objects("other", 1);
    for (int round = 0; round < 2; round++) {
        lose_all_disks();
        restore(HERE, REQUEST(START));
        expect_new_records(HERE, 40);
    }
}

static enum sim_bucket_fault fail_uploads(void *arg, const struct sim_bucket_request *r)
{
    return r->verb == BUCKET_PUT ? SIM_BUCKET_FAIL : SIM_BUCKET_NO_FAULT;
}

TEST(partition_that_is_added_again_after_a_restore_reuses_no_offset)
{
    restore_story_begin(1, 1, 1);
    create_tiered("t", "delete");
    upload_objects("t", 1);
    intercept(fail_uploads, NULL);
    require(HERE, "topic grow t 2 --yes --wait");
    EVENTUALLY(blocking_produce_values(HERE->client, "t", 1, 0, 30) == 0);
    consumed_log_resume(&inbox, HERE->client, "t", 1);
    lose_all_disks();
    intercept(NULL, NULL);
    restore(HERE, REQUEST(START));
    require(HERE, "topic grow t 2 --yes --wait");
    EVENTUALLY(blocking_produce_values(HERE->client, "t", 1, 0, 50) == 0);
    consumed_log_resume(&inbox, HERE->client, "t", 1);
    assert_int_equal(inbox.records.n, 80);
    fill(HERE, "new", 1);
    await_end(HERE, "new", 10);
}

TEST(streams_store_crosses_a_gap_of_many_fillers_without_a_reset)
{
    restore_story_begin(1, 1, 1);
    create_tiered("other", "delete");
    require(HERE, "topic create t -p 1 --wait --config remote.storage.enable=false");
    upload_objects("other", 1);
    lose_all_disks();
    restore(HERE, REQUEST(START));
    add_records(HERE, "t", 1);
    expect_stores_checked(0, 10);
}

/* ---- forced recoveries ---- */

/* Broker 1 has 10 records of "t", and the consumer has read 40. Brokers 2 and 3 are dead. */
static void lose_the_majority(void)
{
    restore_story_begin(1, 1, 3);
    require(HERE, "topic create t -p 1 --wait --config remote.storage.enable=false");
    expect_new_records(HERE, 10);
    flotilla_run(HERE->f, 1000);
    flotilla_kill(HERE->f, BROKER(1), SIM_POWER_LOSS);
    expect_new_records(HERE, 30);
    flotilla_kill(HERE->f, BROKER(2), SIM_POWER_LOSS);
    flotilla_kill(HERE->f, BROKER(3), SIM_POWER_LOSS);
    flotilla_start(HERE->f, BROKER(1));
    flotilla_run(HERE->f, PATIENCE_MS);
}

TEST(recovered_partition_skips_the_offsets_that_its_survivor_lacks)
{
    lose_the_majority();
    require(HERE, "partition recover t-0 --from 1 --force");
    await_end(HERE, "t", 10);
    flotilla_stop(HERE->f, BROKER(1));
    flotilla_start(HERE->f, BROKER(1));
    expect_new_records(HERE, 50);
}

/* ---- any sequence ---- */

enum { DRAWN_TOPICS = 3 };
static const char *const drawn_topics[DRAWN_TOPICS] = { "t", "table", "empty" };
static int64_t given_offsets[DRAWN_TOPICS]; /* a consumer may have stored any offset below these */

/* Invariant: no offset that a consumer may have stored is given to another record. */
static void write_some_topics(struct served_cluster *c)
{
    for (size_t i = 0; i < DRAWN_TOPICS; i++) {
        if (draw(2) == 0) continue; /* it stays idle */
        int64_t offset = add_keyed_record(c, drawn_topics[i]);
        if (offset < given_offsets[i])
            fail_msg("%s gave out the offset %lld after %lld", drawn_topics[i], (long long)offset,
                     (long long)given_offsets[i] - 1);
        given_offsets[i] = offset + 1;
    }
}

static void live_a_while(struct served_cluster *c)
{
    if (draw(3) == 0) restart_broker(c);
    write_some_topics(c);
    flotilla_run(c->f, 3000);
    if (c == STANDBY && draw(3) == 0) require(c, "remote upload --timeout 60s");
    write_some_topics(c);
}

/* Only the standby has a bucket, and its records wait five minutes for their upload. */
static void begin_drawn_story(uint64_t seed)
{
    bucket = sim_bucket_new(seed);
    mirror_story_begin(seed, NULL, &(struct flotilla_opts){ ONE_BROKER, .bucket = bucket });
    memset(given_offsets, 0, sizeof given_offsets);
    fill(PRIMARY, "t", 1);
    create_compacted_table(PRIMARY, "table", "86400000");
    require(PRIMARY, "topic create empty -p 1 --wait");
    require(STANDBY, CREATE_STANDBY);
}

static void run_drawn_story(void *arg, uint64_t seed)
{
    begin_drawn_story(seed);
    for (uint64_t returns = draw(3);; returns--) {
        live_a_while(PRIMARY);
        clusters_cut(PRIMARY->f, STANDBY->f);
        write_some_topics(PRIMARY);
        require(STANDBY, FAIL_OVER);
        clusters_heal(PRIMARY->f, STANDBY->f);
        live_a_while(STANDBY);
        if (returns == 0) break;
        require(STANDBY, arena_printf(&arena, "%s --tails /tails%d",
                                      "mirror return m --to " SOURCE_PREFIX
                                      "controller1:9190 --yes --timeout 90s",
                                      (int)returns));
    }
    for (uint64_t restores = 1 + draw(3); restores > 0; restores--) {
        if (draw(3) == 0) {
            const char *id = prefix_of("t");
            assert_int_equal(kafka_delete_topic(HERE->client, "t", PATIENCE_MS, NULL), 0);
            require(HERE, TEXT("topic restore t --topic-id=%s --yes --timeout 60s", id));
        } else {
            lose_all_disks();
            restore(HERE, REQUEST(START));
        }
        live_a_while(HERE);
    }
    end_story(NULL);
}

TEST(no_sequence_of_failovers_returns_and_restores_gives_an_offset_out_twice)
{
    sim_for_seeds(1, 6, run_drawn_story, NULL);
}
