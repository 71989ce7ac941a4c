/* A job reads "job-repartition", writes to "out", commits and purges. Whatever the bucket has received of
 * that, a restore brings back each input or its result. */
#include "broker/coordinator/coordinator_shard.h"
#include "broker/recovery_point/backup_table.h"
#include "broker/share/share_impl.h"
#include "broker/tiering/tiering_plan.h"
#include "common/remote/backup_keys.h"
#include "proto/gen/delete_groups.h"
#include "tests/lib/c/test.h"
#include "tests/sim/cluster/mirror_offsets.h"
#include "tests/sim/cluster/restore_story.h"
#include "tests/sim/cluster/share_consumer.h"

#define INPUT "job-repartition"

static enum sim_bucket_fault fail_writes_of(void *words, const struct sim_bucket_request *r)
{
    return r->verb == BUCKET_PUT && strstr(r->key, words) != NULL ? SIM_BUCKET_FAIL
                                                                  : SIM_BUCKET_NO_FAULT;
}

static int set_up(void **state)
{
    restore_story_begin(1, 1, 1);
    create_tiered(INPUT, "delete");
    create_tiered("out", "delete");
    mirror_offsets_commit(HERE, "job", INPUT, 0, 10);
    upload_objects(INPUT, 3);
    upload_objects("out", 1);
    assert_int_equal(blocking_delete_records(HERE->client, INPUT, 0, 10), 0);
    flotilla_run(HERE->f, GRACE_MS);
    return 0;
}

TEST_FIXTURE(set_up, restore_story_end)

static void write_results_that_are_not_uploaded(void)
{
    intercept(fail_writes_of, prefix_of("out"));
    upload_objects("out", 1);
    mirror_offsets_commit(HERE, "job", INPUT, 0, 20);
}

static void restart(void)
{
    flotilla_run(HERE->f, GRACE_MS);
    kill_all(HERE);
    start_all(HERE);
}

/* Returns the job's offset. */
static int64_t lose_and_restore(int64_t backup_ms)
{
    flotilla_run(HERE->f, 3 * UPLOAD_MS);
    lose_all_disks();
    intercept(NULL, NULL);
    restore(HERE, REQUEST(START, .backup_ms = backup_ms));
    return mirror_offsets_read(HERE, "job", INPUT, 0);
}

static void delete_job(void)
{
    struct delete_groups_request q = { .groups_names = words_of("job") };
    struct delete_groups_response a;
    CALL(HERE, 1, API_DELETE_GROUPS, delete_groups, 2, &q, &a);
    assert_int_equal(a.results.at->error_code, 0);
}

static int64_t wall_ms(void)
{
    return env_wall_ms(sim_process_env(kafka_process(HERE->client)));
}

/* A source connector of Kafka Connect keeps its position in such a topic. */
static void store_a_position_after_results_that_are_not_uploaded(void)
{
    create_tiered("positions", "compact");
    upload_objects("positions", 1);
    write_results_that_are_not_uploaded();
    upload_objects("positions", 1);
}

TEST(compacted_topic_waits_for_the_results_also_under_a_new_leader)
{
    store_a_position_after_results_that_are_not_uploaded();
    restart();
    lose_and_restore(0);
    assert_string_equal(readable(HERE, "out"), "[0,10)");
    assert_string_equal(readable(HERE, "positions"), "[0,10)");
}

TEST(compacted_topic_is_uploaded_once_the_results_are)
{
    store_a_position_after_results_that_are_not_uploaded();
    intercept(NULL, NULL);
    flotilla_run(HERE->f, 3 * GRACE_MS);
    lose_and_restore(0);
    assert_string_equal(readable(HERE, "positions"), "[0,20)");
}

TEST(compacted_topic_stops_waiting_for_the_results_after_an_hour)
{
    store_a_position_after_results_that_are_not_uploaded();
    flotilla_run(HERE->f, TIERING_OUTAGE_MS + GRACE_MS);
    lose_and_restore(0);
    assert_string_equal(readable(HERE, "positions"), "[0,20)");
}

TEST(compacted_topic_waits_also_if_uploads_are_an_hour_apart)
{
    static const char *const hourly[] = { "remote.upload_every=1h", NULL };
    store_a_position_after_results_that_are_not_uploaded();
    kill_all(HERE);
    flotilla_reconfigure(HERE->f, BROKER(1), hourly);
    start_all(HERE);
    flotilla_run(HERE->f, TIERING_OUTAGE_MS + GRACE_MS);
    kill_all(HERE);
    flotilla_reconfigure(HERE->f, BROKER(1), NULL);
    lose_and_restore(0);
    assert_string_equal(readable(HERE, "positions"), "[0,10)");
}

TEST(purge_waits_for_the_results_also_under_a_new_leader)
{
    write_results_that_are_not_uploaded();
    assert_int_equal(blocking_delete_records(HERE->client, INPUT, 0, 20), 0);
    restart();
    assert_int_equal(lose_and_restore(0), 10);
    assert_string_equal(readable(HERE, INPUT), "[10,30)");
}

static void upload_only_hourly(void)
{
    static const char *const hourly[] = { "remote.upload_every=1h", "remote.delete_after=1h",
                                          NULL };
    kill_all(HERE);
    flotilla_reconfigure(HERE->f, BROKER(1), hourly);
    start_all(HERE);
    flotilla_run(HERE->f, GRACE_MS);
}

TEST(trim_reaches_the_bucket_within_seconds_and_after_the_records_of_other_topics)
{
    upload_only_hourly();
    upload_objects(INPUT, 1);
    assert_int_equal(blocking_delete_records(HERE->client, "out", 0, 5), 0);
    flotilla_run(HERE->f, 4000);
    kill_all(HERE);
    flotilla_reconfigure(HERE->f, BROKER(1), NULL);
    lose_and_restore(0);
    assert_string_equal(readable(HERE, "out"), "[5,10)");
    assert_string_equal(readable(HERE, INPUT), "[10,40)");
}

/* Returns how many objects that has added to `other`. */
static size_t trim_repeatedly(const char *topic, const char *other, int times)
{
    size_t before_n = sim_bucket_objects(bucket, prefix_of(other), NULL);
    int64_t start = blocking_log_start(HERE->client, topic, 0);
    for (int i = 1; i <= times; i++) {
        upload_objects(other, 1);
        assert_int_equal(blocking_delete_records(HERE->client, topic, 0, start + i), 0);
        flotilla_run(HERE->f, 4000);
    }
    return sim_bucket_objects(bucket, prefix_of(other), NULL) - before_n;
}

TEST(streams_purges_hurry_no_upload_and_other_trims_only_ten)
{
    upload_objects("out", 1);
    upload_only_hourly();
    assert_int_equal(trim_repeatedly(INPUT, "out", 3), 0);
    assert_int_equal(trim_repeatedly("out", INPUT, 15), 10);
}

TEST(purged_records_are_uploaded_first)
{
    write_results_that_are_not_uploaded();
    assert_int_equal(produce_one(HERE, INPUT), 0);
    assert_int_equal(blocking_delete_records(HERE->client, INPUT, 0, 31), 0);
    assert_int_equal(lose_and_restore(0), 10);
    assert_int_equal(blocking_log_end(HERE->client, INPUT, 0), 31);
}

TEST(records_that_retention_removes_are_uploaded_first)
{
    write_results_that_are_not_uploaded();
    assert_int_equal(sysadmin_set(HERE->admin, SYSADMIN_TOPIC, INPUT, "retention.ms", "1"), 0);
    for (int64_t end = 31; end <= 33; end++) {
        assert_int_equal(produce_one(HERE, INPUT), 0);
        EVENTUALLY(blocking_log_start(HERE->client, INPUT, 0) == end);
    }
    assert_int_equal(sysadmin_set(HERE->admin, SYSADMIN_TOPIC, INPUT, "retention.ms", "-1"), 0);
    assert_int_equal(lose_and_restore(0), 10);
    assert_int_equal(blocking_log_end(HERE->client, INPUT, 0), 33);
}

TEST(outage_of_the_bucket_fails_a_streams_purge_but_no_other_trim)
{
    intercept(fail_writes_of, "");
    upload_objects(INPUT, 1);
    upload_objects("out", 1);
    assert_int_equal(blocking_delete_records(HERE->client, INPUT, 0, 35), KAFKA_REQUEST_TIMED_OUT);
    assert_int_equal(blocking_delete_records(HERE->client, "out", 0, 15), 0);
}

TEST(deletion_of_a_group_waits_for_its_results)
{
    write_results_that_are_not_uploaded();
    delete_job();
    assert_int_equal(lose_and_restore(0), 10);
}

TEST(deleted_group_does_not_return_with_the_newest_metadata)
{
    delete_job();
    assert_int_equal(lose_and_restore(0), -1);
}

TEST(older_metadata_brings_back_a_deleted_group_and_the_offsets_of_a_deleted_topic)
{
    mirror_offsets_commit(HERE, "job", "out", 0, 4);
    flotilla_run(HERE->f, UPLOAD_MS);
    int64_t before_ms = wall_ms();
    delete_job();
    restart();
    mirror_offsets_commit(HERE, "job", "out", 0, 5);
    assert_int_equal(kafka_delete_topic(HERE->client, INPUT, PATIENCE_MS, NULL), 0);
    assert_int_equal(lose_and_restore(before_ms), 10);
    assert_int_equal(mirror_offsets_read(HERE, "job", "out", 0), 5);
}

static bool is_loss_of_offsets_reported_after(int days)
{
    int64_t before_ms = wall_ms();
    delete_job();
    assert_int_equal(kafka_delete_topic(HERE->client, INPUT, PATIENCE_MS, NULL), 0);
    flotilla_run(HERE->f, 2 * UPLOAD_MS);
    sim_process_wall_jump(flotilla_process(HERE->f, BROKER(1)), days * INT64_C(86400000));
    mirror_offsets_commit(HERE, "job", "out", 0, 5);
    flotilla_run(HERE->f, 2 * UPLOAD_MS);
    lose_all_disks();
    struct restore_cluster_response a = restore_admin_send(
        HERE, REQUEST(.action = RESTORE_CLUSTER_ACTION_PREVIEW, .backup_ms = before_ms), &arena);
    assert_false(a.preview->topics.at[1].may_lack_offsets);
    return a.preview->topics.at[0].may_lack_offsets;
}

TEST(revived_topic_whose_offsets_were_kept_reports_no_loss)
{
    assert_false(is_loss_of_offsets_reported_after(1));
}

TEST(revived_topic_whose_offsets_have_left_the_bucket_reports_the_loss)
{
    assert_true(is_loss_of_offsets_reported_after(DELETED_OFFSETS_DAYS + 1));
}

TEST(backup_of_a_standby_has_the_source_offset_of_a_share_group_in_a_drill)
{
    const struct share_consumer trial = { HERE, "s", "jobs", .member = "m" };
    *OTHER = served_cluster_start(
        flotilla_new_beside(HERE->f, "other-", &(struct flotilla_opts){ ONE_BROKER }));
    fill(OTHER, "jobs", 1);
    mirror_offsets_commit(OTHER, "g", "jobs", 0, 0); /* creates __consumer_offsets */
    share_consumer_reset(&(struct share_consumer){ OTHER, "s", .topic = "jobs" }, 4);
    struct alter_mirror_request q = creation_from(OTHER);
    q.is_standby = true;
    mirror_admin_require(HERE, &q);
    EVENTUALLY(share_consumer_start_offset(&trial) == 4);
    assert_int_equal(sysadmin_set(HERE->admin, SYSADMIN_TOPIC, "jobs", "remote.storage.enable",
                                  "true"),
                     0);
    share_consumer_join(&trial);
    assert_int_equal(share_consumer_accept(&trial, 10), 6);
    kill_all(OTHER);
    lose_and_restore(0);
    assert_int_equal(share_consumer_start_offset(&trial), 4);
}

static void make_queue(const char *topic, const char *slow_group, int64_t slow_offset,
                       const char *fast_group, int64_t fast_offset)
{
    share_consumer_reset(&(struct share_consumer){ HERE, slow_group, .topic = topic }, slow_offset);
    share_consumer_reset(&(struct share_consumer){ HERE, fast_group, .topic = topic }, fast_offset);
    assert_int_equal(sysadmin_set(HERE->admin, SYSADMIN_TOPIC, topic, TOPIC_QUEUE_RETENTION,
                                  "true"),
                     0);
    flotilla_run(HERE->f, GRACE_MS);
}

static void offsets_key_of(const char *group, char key[BUCKET_KEY_SIZE])
{
    int32_t partitions = (int32_t)local_topic("__consumer_offsets")->partitions_n;
    backup_offsets_key(coordinator_partition(slice_of_text(group), partitions), key);
}

struct backup_pair {
    char keys[2][BUCKET_KEY_SIZE];
    char *later_key; /* NULL until one of them is read */
};

static enum sim_bucket_fault reject_the_later_backup(void *arg, const struct sim_bucket_request *r)
{
    struct backup_pair *pair = arg;
    for (int i = 0; i < 2 && pair->later_key == NULL; i++)
        if (strstr(r->key, pair->keys[i]) != NULL) pair->later_key = pair->keys[1 - i];
    return pair->later_key != NULL ? reject_reads_of(pair->later_key, r) : SIM_BUCKET_NO_FAULT;
}

static bool has_returned(const char *group)
{
    return share_delivery_find(leader_of("out"), slice_of_text(group)) != NULL;
}

/* The backups load in any order, so each group is the slow one of a queue. */
TEST(queue_keeps_the_jobs_of_a_group_whose_offsets_are_restored_last)
{
    struct backup_pair pair = { .later_key = NULL };
    make_queue("out", "a", 2, "b", 10);
    mirror_offsets_commit(HERE, "job", INPUT, 0, 30);
    make_queue(INPUT, "b", 12, "a", 30);
    offsets_key_of("a", pair.keys[0]);
    offsets_key_of("b", pair.keys[1]);
    lose_all_disks();
    restore_admin_start(HERE);
    intercept(reject_the_later_backup, &pair);
    EVENTUALLY(pair.later_key != NULL);
    flotilla_run(HERE->f, GRACE_MS);
    assert_true(has_returned("a") != has_returned("b"));
    intercept(NULL, NULL);
    restore_admin_await(HERE);
    assert_int_equal(share_consumer_start_offset(
                         &(struct share_consumer){ HERE, "a", .topic = "out" }),
                     2);
    assert_string_equal(readable(HERE, "out"), "[2,10)");
    assert_string_equal(readable(HERE, INPUT), "[12,30)");
    assert_true(local_topic("out")->config.is_deleted);
}

TEST(queue_keeps_the_jobs_of_a_group_whose_offsets_are_lost)
{
    const struct share_consumer slow = { HERE, "a", .topic = "out" };
    char key[BUCKET_KEY_SIZE];
    make_queue("out", slow.group, 2, "b", 10);
    offsets_key_of(slow.group, key);
    lose_all_disks();
    intercept(reject_reads_of, key);
    restore(HERE, REQUEST(START, .backup_ms = 0));
    intercept(NULL, NULL);
    flotilla_run(HERE->f, GRACE_MS);
    assert_string_equal(readable(HERE, "out"), "[2,10)");
    assert_true(local_topic(INPUT)->config.is_deleted);

    share_consumer_reset(&slow, 5);
    assert_int_equal(sysadmin_set(HERE->admin, SYSADMIN_TOPIC, "out", "cleanup.policy", "delete"),
                     0);
    EVENTUALLY(partition_next_log_start(leader_of("out")) == 5);
}
