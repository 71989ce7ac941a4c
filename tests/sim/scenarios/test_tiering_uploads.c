/* Uploads, retention and the cleanup of the bucket. */
#include <stdlib.h>
#include <string.h>

#include "broker/broker.h"
#include "broker/partition/partition_gap.h"
#include "tests/lib/c/test.h"
#include "tests/sim/cluster/flotilla_story.h"
#include "tests/sim/cluster/sim_operator.h"
#include "tests/sim/cluster/tiered_cluster.h"

#define SHORT_LOCAL_RETENTION "local.retention.ms", "500"
enum { TWO_LISTINGS_MS = 2 * TIERED_LIST_EVERY_MS + TIERED_DELETE_AFTER_MS };

static int64_t await_upload(struct tiered *t, int64_t end_offset)
{
    TIERED_AWAIT(t, tiered_status(t).uploaded_end_offset == (uint64_t)end_offset);
    return end_offset;
}

static void await_tidy_bucket(struct tiered *t)
{
    TIERED_AWAIT(t, sim_bucket_counts(t->bucket).writes_pending == 0);
    tiering_inspector_await_cleanup(t->inspector, TWO_LISTINGS_MS);
    assert_int_equal(tiered_count_keys(t, REMOTE_KEY_OBJECT), tiered_status(t).objects_n);
}

static struct remote_key_text key_of_object(struct tiered *t, size_t i)
{
    struct remote_partition id = tiered_partition_id(t);
    return remote_object_key(id, &tiered_manifest(t)->chain.objects.at[i]);
}

/* ---- uploads ---- */

TEST(an_upload_starts_by_size_or_by_age_and_an_idle_partition_only_lists)
{
    struct tiered *t =
        tiered_new(&(struct tiered_opts){ .broker_sets = { "remote.upload_every=8s" } });
    int64_t end_offset = tiered_produce(t, 0, 1);
    await_upload(t, end_offset);
    uint64_t begun_ms = sim_now_ms(t->k->sim);
    tiered_produce(t, 0, 1);
    flotilla_run(t->f, 7000);
    assert_int_equal(tiered_status(t).uploaded_end_offset, end_offset);
    assert_in_range(tiered_status(t).upload_lag_ms, 7000, 7200);
    await_upload(t, end_offset + 5);
    assert_in_range(sim_now_ms(t->k->sim) - begun_ms, 8000, 8500);
    assert_int_equal(tiered_status(t).upload_lag_ms, 0);

    begun_ms = sim_now_ms(t->k->sim);
    end_offset = tiered_produce(t, 0, 32);
    TIERED_AWAIT(t, tiered_status(t).remote_bytes >= TIERED_OBJECT_BYTES - 1024);
    assert_true(sim_now_ms(t->k->sim) - begun_ms < 4000);
    await_upload(t, end_offset);
    await_tidy_bucket(t);
    flotilla_run(t->f, 3 * TIERED_DELETE_AFTER_MS);

    struct sim_bucket_counts before = sim_bucket_counts(t->bucket);
    uint64_t last_index = tiered_log(t, 1).last_index;
    flotilla_run(t->f, 3 * TIERED_LIST_EVERY_MS);
    before.requests[BUCKET_LIST] += 3;
    assert_memory_equal(sim_bucket_counts(t->bucket).requests, before.requests,
                        sizeof before.requests);
    assert_int_equal(tiered_log(t, 1).last_index, last_index);
    tiered_free(t);
}

/* Uploading 200,000 objects would take too long, so the manifest only claims to have them. */
TEST(the_status_says_that_a_full_manifest_pauses_uploads)
{
    struct tiered *t = tiered_new(&(struct tiered_opts){ 0 });
    await_upload(t, tiered_produce(t, 0, 1));
    const struct partition *leader = tiered_replica(t, tiered_leader(t, 0), 0);
    struct object_chain *chain = (struct object_chain *)&tiering_manifest(leader)->chain;
    size_t objects_n = chain->objects.n;
    chain->objects.n = CHAIN_OBJECTS_MAX;
    const char *error = tiering_status(leader).error;
    chain->objects.n = objects_n;
    assert_non_null(strstr(error, "limit of 200,000 objects"));
    assert_string_equal(tiering_status(leader).error, "");
    tiered_free(t);
}

/* Redpanda 9404: the merged object repeats the content of those that are then deleted. */
TEST(small_objects_are_merged_before_their_records_leave_the_disks)
{
    struct tiered *t = tiered_new(&(struct tiered_opts){ 0 });
    int64_t end_offset = 0;
    for (int i = 0; i < 4; i++) end_offset = await_upload(t, tiered_produce(t, 0, 1));
    assert_int_equal(tiered_status(t).objects_n, 4);
    assert_int_equal(tiered_set(t, "local.retention.ms", "1"), 0);
    tiered_await_remote(t, 0);
    assert_int_equal(tiered_status(t).objects_n, 1);
    await_tidy_bucket(t);
    assert_int_equal(tiered_consume(t, 0, 0, ISOLATION_UNCOMMITTED), end_offset);
    tiered_free(t);
}

TEST(nothing_leaves_the_disks_during_an_outage_and_the_status_says_why)
{
    struct tiered *t = tiered_new(&(struct tiered_opts){ .settings = { SHORT_LOCAL_RETENTION } });
    tiered_fail_bucket(t, SIM_BUCKET_REJECT);
    int64_t end_offset = tiered_produce(t, 0, 40);
    flotilla_run(t->f, 20000);
    assert_int_equal(tiered_status(t).local_start_offset, 0);
    assert_true(tiered_status(t).upload_lag_ms >= 20000);
    assert_non_null(strstr(tiered_status(t).error, "403"));
    assert_int_equal(tiered_consume(t, 0, 0, ISOLATION_UNCOMMITTED), end_offset);

    int old_leader = tiered_leader(t, 0);
    flotilla_kill(t->f, BROKER(old_leader), SIM_KILL);
    TIERED_AWAIT(t, tiered_status(t).upload_lag_ms >= 0 && tiered_status(t).error[0] != '\0');
    assert_true(tiered_status(t).upload_lag_ms >= 20000);
    sim_bucket_heal(t->bucket);
    tiered_await_remote(t, 0);
    TIERED_AWAIT(t, tiered_status(t).error[0] == '\0');
    tiered_free(t);
}

static void lose_object(void *arg, enum bucket_verb verb, const char *key)
{
    struct tiered *t = arg;
    if (verb == BUCKET_PUT && strstr(key, "start-") == NULL) sim_bucket_remove(t->bucket, key);
}

TEST(a_bucket_that_acknowledges_and_loses_objects_costs_no_record)
{
    struct tiered *t = tiered_new(&(struct tiered_opts){ .settings = { SHORT_LOCAL_RETENTION } });
    flotilla_run(t->f, 1000); /* until the controllers have claimed the bucket */
    sim_bucket_options(t->bucket)->on_write = lose_object;
    sim_bucket_options(t->bucket)->arg = t;
    tiered_produce(t, 0, 5);
    TIERED_AWAIT(t, strstr(tiered_status(t).error, "does not return it") != NULL);
    flotilla_run(t->f, 5000);
    assert_int_equal(tiered_status(t).uploaded_end_offset, 0);
    tiered_free(t);
}

/* Redpanda 8959 */
TEST(a_restart_between_a_put_and_its_entry_leaves_an_orphan_that_goes)
{
    struct tiered *t = tiered_new(&(struct tiered_opts){ .settings = { SHORT_LOCAL_RETENTION } });
    await_upload(t, tiered_produce(t, 0, 1));
    tiered_fail_bucket(t, SIM_BUCKET_LOSE_RESPONSE);
    int64_t end_offset = tiered_produce(t, 0, 1);
    TIERED_AWAIT(t, tiered_count_keys(t, REMOTE_KEY_OBJECT) == 2);
    tiered_restart_brokers(t, SIM_CRASH_LOSES_CACHE);
    sim_bucket_heal(t->bucket);
    tiered_await_remote(t, 0);
    await_tidy_bucket(t);
    assert_int_equal(tiered_consume(t, 0, 0, ISOLATION_UNCOMMITTED), end_offset);
    tiered_free(t);
}

TEST(a_deposed_leader_deletes_no_object_of_its_successor)
{
    struct tiered *t = tiered_new(&(struct tiered_opts){ 0 });
    await_upload(t, tiered_produce(t, 0, 1));
    struct remote_object later = tiered_manifest(t)->chain.objects.at[0], abandoned = later;
    later.term++;
    later.nonce++;
    abandoned.nonce += 2;
    struct remote_key_text later_key = remote_object_key(tiered_partition_id(t), &later);
    struct remote_key_text abandoned_key = remote_object_key(tiered_partition_id(t), &abandoned);
    struct remote_key_text foreign_key = remote_key_prefix(tiered_partition_id(t));
    strcat(foreign_key.text, "notes.txt");
    sim_bucket_store(t->bucket, later_key.text, slice_of_text("x"));
    sim_bucket_store(t->bucket, abandoned_key.text, slice_of_text("x"));
    sim_bucket_store(t->bucket, foreign_key.text, slice_of_text("x"));
    flotilla_run(t->f, TWO_LISTINGS_MS);
    assert_null(sim_bucket_find(t->bucket, abandoned_key.text));
    assert_non_null(sim_bucket_find(t->bucket, later_key.text));
    assert_non_null(sim_bucket_find(t->bucket, foreign_key.text));
    tiered_free(t);
}

TEST(the_listing_finds_missing_objects_and_local_ones_are_uploaded_again)
{
    struct tiered *t = tiered_new(&(struct tiered_opts){ .settings = { SHORT_LOCAL_RETENTION } });
    tiering_inspector_allow_missing_objects(t->inspector);
    sim_bucket_options(t->bucket)->page_size = 2;
    int64_t remote_end = tiered_produce(t, 0, 1);
    tiered_await_remote(t, 0);
    assert_int_equal(tiered_set(t, "local.retention.ms", "-2"), 0);
    flotilla_run(t->f, 500);
    int64_t end_offset = await_upload(t, tiered_produce(t, 0, 100));
    await_tidy_bucket(t);
    struct remote_key_text remote = key_of_object(t, 0), local = key_of_object(t, 2);
    sim_bucket_remove(t->bucket, remote.text);
    sim_bucket_remove(t->bucket, local.text);
    TIERED_AWAIT(t, strcmp(key_of_object(t, 2).text, local.text) != 0);
    assert_int_equal(tiered_status(t).damaged_objects_n, 1);
    assert_non_null(strstr(tiered_status(t).error, remote.text));
    assert_int_equal(tiered_set(t, "local.retention.ms", "1"), 0);
    tiered_await_remote(t, 0);
    assert_int_equal(tiered_consume(t, 0, remote_end, ISOLATION_UNCOMMITTED),
                     end_offset - remote_end);
    assert_int_equal(blocking_delete_records(t->k, TIERED_TOPIC, 0, remote_end), 0);
    assert_int_equal(tiered_status(t).damaged_objects_n, 0);
    tiered_free(t);
}

static enum sim_bucket_fault fail_puts(void *arg, const struct sim_bucket_request *request)
{
    return request->verb == BUCKET_PUT ? SIM_BUCKET_FAIL : SIM_BUCKET_NO_FAULT;
}

static void empty_bucket(struct tiered *t)
{
    for (size_t i = 0; i < tiered_manifest(t)->chain.objects.n; i++)
        sim_bucket_remove(t->bucket, key_of_object(t, i).text);
}

/* The only object has records on both sides of the local start offset. */
TEST(the_local_part_of_a_missing_object_is_uploaded_again)
{
    struct tiered *t = tiered_new(&(struct tiered_opts){
        .settings = { "segment.ms", "500", "local.retention.bytes", "1000" },
        .broker_sets = { "remote.upload_every=5s", "remote.list_every=1h" } });
    tiering_inspector_allow_missing_objects(t->inspector);
    int64_t remote_end = tiered_produce(t, 0, 4);
    flotilla_run(t->f, 2000);
    int64_t end_offset = await_upload(t, tiered_produce(t, 0, 4));
    TIERED_AWAIT(t, tiered_status(t).local_start_offset > 0);
    assert_int_equal(tiered_status(t).local_start_offset, remote_end);
    assert_int_equal(tiered_status(t).objects_n, 1);
    empty_bucket(t);
    assert_int_equal(tiered_list_offset(t, 0), KAFKA_STORAGE_ERROR - 1000);
    assert_int_equal(tiered_set(t, "local.retention.ms", "1"), 0);
    tiered_await_remote(t, 0);
    assert_int_equal(tiered_consume(t, 0, remote_end, ISOLATION_UNCOMMITTED),
                     end_offset - remote_end);
    tiered_free(t);
}

/* A low disk then wants all uploaded records to leave at once. */
TEST(a_read_that_finds_the_bucket_emptied_saves_every_local_record)
{
    struct tiered *t = tiered_new(&(struct tiered_opts){
        .settings = { SHORT_LOCAL_RETENTION }, .broker_sets = { "remote.list_every=1h" } });
    tiering_inspector_allow_missing_objects(t->inspector);
    int64_t remote_end = tiered_produce(t, 0, 60);
    tiered_await_remote(t, 0);
    assert_int_equal(tiered_set(t, "local.retention.ms", "-2"), 0);
    flotilla_run(t->f, 500);
    int64_t end_offset = await_upload(t, tiered_produce(t, 0, 100));
    size_t objects_n = tiered_status(t).objects_n;
    empty_bucket(t);
    sim_bucket_options(t->bucket)->on_request = fail_puts;
    assert_int_equal(tiered_list_offset(t, 0), KAFKA_STORAGE_ERROR - 1000);
    TIERED_AWAIT(t, tiered_status(t).damaged_objects_n == objects_n);
    leave_little_room(t->f, tiered_leader(t, 0) % 3 + 1);
    flotilla_run(t->f, 40000);
    assert_int_equal(tiered_status(t).local_start_offset, remote_end);
    sim_bucket_options(t->bucket)->on_request = NULL;
    tiered_await_remote(t, 0);
    assert_int_equal(tiered_consume(t, 0, remote_end, ISOLATION_UNCOMMITTED),
                     end_offset - remote_end);
    tiered_free(t);
}

/* ---- low disks ---- */

TEST(a_low_disk_of_one_follower_moves_all_records_to_the_bucket)
{
    struct tiered *t =
        tiered_new(&(struct tiered_opts){ .broker_sets = { "remote.upload_every=1h" } });
    int64_t end_offset = tiered_produce(t, 0, 40);
    int follower = tiered_leader(t, 0) % 3 + 1;
    leave_little_room(t->f, follower);
    tiered_await_remote(t, 0);
    TIERED_AWAIT(t, tiered_log(t, follower).offset_base == (uint64_t)end_offset);
    assert_int_equal(tiered_consume(t, 0, 0, ISOLATION_UNCOMMITTED), end_offset);
    tiered_free(t);
}

/* Redpanda 29674, 14340 */
TEST(a_restart_on_low_disks_without_controllers_drops_only_uploaded_records)
{
    struct tiered *t = tiered_new(&(struct tiered_opts){ 0 });
    int64_t uploaded = await_upload(t, tiered_produce(t, 0, 10));
    tiered_fail_bucket(t, SIM_BUCKET_FAIL);
    int64_t end_offset = tiered_produce(t, 0, 10);
    flotilla_kill(t->f, CONTROLLER(1), SIM_KILL);
    for (int n = 1; n <= 3; n++) leave_little_room(t->f, n);
    tiered_restart_brokers(t, SIM_KILL);
    TIERED_AWAIT(t, tiered_status(t).local_start_offset > 0);
    flotilla_run(t->f, 15000);
    assert_int_equal(tiered_status(t).local_start_offset, uploaded);
    assert_int_equal(tiered_consume(t, 0, uploaded, ISOLATION_UNCOMMITTED), end_offset - uploaded);
    sim_bucket_heal(t->bucket);
    assert_int_equal(tiered_consume(t, 0, 0, ISOLATION_UNCOMMITTED), end_offset);
    tiered_free(t);
}

/* ---- retention ---- */

TEST(retention_by_size_counts_each_byte_once)
{
    struct tiered *t =
        tiered_new(&(struct tiered_opts){ .settings = { "retention.bytes", "60000" } });
    await_upload(t, tiered_produce(t, 0, 80));
    flotilla_run(t->f, 2000);
    assert_int_equal(blocking_log_start(t->k, TIERED_TOPIC, 0), 0);
    int64_t end_offset = await_upload(t, tiered_produce(t, 0, 120));
    flotilla_run(t->f, 2000);
    assert_in_range(tiered_status(t).remote_bytes, 60000, 60000 + 2 * TIERED_OBJECT_BYTES);
    int64_t start = blocking_log_start(t->k, TIERED_TOPIC, 0);
    assert_true(start > 0);
    await_tidy_bucket(t);
    assert_int_equal(tiered_consume(t, 0, start, ISOLATION_UNCOMMITTED), end_offset - start);
    tiered_free(t);
}

TEST(retention_by_time_empties_the_bucket)
{
    struct tiered *t = tiered_new(
        &(struct tiered_opts){ .settings = { "retention.ms", "10000", SHORT_LOCAL_RETENTION } });
    int64_t end_offset = tiered_produce(t, 0, 40);
    tiered_await_remote(t, 0);
    flotilla_run(t->f, 3000);
    assert_int_equal(blocking_log_start(t->k, TIERED_TOPIC, 0), 0);
    TIERED_AWAIT(t, blocking_log_start(t->k, TIERED_TOPIC, 0) == end_offset);
    TIERED_AWAIT(t, tiered_count_keys(t, REMOTE_KEY_OBJECT) == 0);
    TIERED_AWAIT(t, tiered_count_keys(t, REMOTE_KEY_MARKER) == 1);
    tiered_free(t);
}

static enum sim_bucket_fault fail_markers(void *arg, const struct sim_bucket_request *request)
{
    return strstr(request->key, "start-") != NULL ? SIM_BUCKET_FAIL : SIM_BUCKET_NO_FAULT;
}

TEST(deleted_records_leave_the_bucket_only_after_the_marker_and_a_delay)
{
    struct tiered *t = tiered_new(&(struct tiered_opts){ .settings = { SHORT_LOCAL_RETENTION } });
    int64_t end_offset = tiered_produce(t, 0, 100);
    tiered_await_remote(t, 0);
    await_tidy_bucket(t);
    struct remote_key_text first = key_of_object(t, 0), second = key_of_object(t, 1);
    int64_t start = (int64_t)tiered_manifest(t)->chain.objects.at[1].first_offset + 2;
    assert_int_equal(blocking_delete_records(t->k, TIERED_TOPIC, 0, start), 0);
    flotilla_run(t->f, TIERED_DELETE_AFTER_MS - 200);
    assert_non_null(sim_bucket_find(t->bucket, first.text));
    TIERED_AWAIT(t, sim_bucket_find(t->bucket, first.text) == NULL);
    assert_int_equal(tiered_consume(t, 0, start, ISOLATION_UNCOMMITTED), end_offset - start);

    sim_bucket_options(t->bucket)->on_request = fail_markers;
    assert_int_equal(blocking_delete_records(t->k, TIERED_TOPIC, 0, end_offset), 0);
    flotilla_run(t->f, TWO_LISTINGS_MS);
    assert_non_null(sim_bucket_find(t->bucket, second.text));
    assert_non_null(strstr(tiered_status(t).error, "marker"));
    sim_bucket_options(t->bucket)->on_request = NULL;
    TIERED_AWAIT(t, tiered_count_keys(t, REMOTE_KEY_OBJECT) == 0);
    tiered_free(t);
}

TEST(a_key_that_waits_through_many_listings_is_deleted_once)
{
    struct tiered *t = tiered_new(&(struct tiered_opts){
        .settings = { SHORT_LOCAL_RETENTION },
        .broker_sets = { "remote.list_every=1s", "remote.delete_after=10s" } });
    int64_t end_offset = tiered_produce(t, 0, 100);
    tiered_await_remote(t, 0);
    flotilla_run(t->f, TWO_LISTINGS_MS);
    await_tidy_bucket(t);
    size_t keys = tiered_count_keys(t, REMOTE_KEY_OBJECT) + tiered_count_keys(t, REMOTE_KEY_MARKER);
    uint64_t deletions = sim_bucket_counts(t->bucket).requests[BUCKET_DELETE];
    assert_true(tiered_count_keys(t, REMOTE_KEY_OBJECT) > 1);

    assert_int_equal(blocking_delete_records(t->k, TIERED_TOPIC, 0, end_offset), 0);
    TIERED_AWAIT(t, tiered_count_keys(t, REMOTE_KEY_OBJECT) == 0);
    flotilla_run(t->f, TWO_LISTINGS_MS);
    assert_int_equal(sim_bucket_counts(t->bucket).requests[BUCKET_DELETE] - deletions, keys);
    tiered_free(t);
}

/* Redpanda 26052 */
TEST(uploads_resume_at_a_log_start_that_has_passed_them)
{
    struct tiered *t = tiered_new(&(struct tiered_opts){ 0 });
    await_upload(t, tiered_produce(t, 0, 2));
    assert_int_equal(tiered_set(t, "remote.log.copy.disable", "true"), 0);
    flotilla_run(t->f, 500);
    int64_t end_offset = tiered_produce(t, 0, 10);
    flotilla_run(t->f, 3000);
    assert_int_equal(tiered_status(t).uploaded_end_offset, 10);
    assert_int_equal(tiered_status(t).upload_lag_ms, -1);
    assert_int_equal(blocking_delete_records(t->k, TIERED_TOPIC, 0, 33), 0);
    assert_int_equal(tiered_set(t, "remote.log.copy.disable", "false"), 0);
    assert_int_equal(tiered_set(t, "local.retention.ms", "1"), 0);
    tiered_await_remote(t, 0);
    assert_int_equal(tiered_manifest(t)->chain.objects.at[0].first_offset, 33);
    assert_int_equal(tiered_consume(t, 0, 33, ISOLATION_UNCOMMITTED), end_offset - 33);
    await_tidy_bucket(t);
    tiered_free(t);
}

/* Redpanda 26052. The late object lies wholly below the log start when its PUT is acknowledged. */
TEST(retention_passes_an_upload_that_is_under_way)
{
    struct tiered *t = tiered_new(&(struct tiered_opts){ .settings = { "retention.ms", "6000" } });
    int64_t uploaded = await_upload(t, tiered_produce(t, 0, 2));
    struct sim_bucket_opts *bucket = sim_bucket_options(t->bucket), usual = *bucket;
    bucket->latency_ms_min = bucket->latency_ms_max = 15000;
    int64_t start = tiered_produce(t, 0, 10);
    flotilla_run(t->f, 2000);
    *bucket = usual;
    assert_int_equal(tiered_status(t).uploaded_end_offset, uploaded);
    flotilla_run(t->f, 8000);
    assert_int_equal(blocking_log_start(t->k, TIERED_TOPIC, 0), start);

    assert_int_equal(tiered_set(t, "retention.ms", "-1"), 0);
    assert_int_equal(tiered_set(t, "local.retention.ms", "1"), 0);
    int64_t end_offset = tiered_produce(t, 0, 2);
    tiered_await_remote(t, 0);
    assert_int_equal(tiered_manifest(t)->chain.objects.at[0].first_offset, start);
    assert_int_equal(tiered_consume(t, 0, start, ISOLATION_UNCOMMITTED), end_offset - start);
    await_tidy_bucket(t);
    tiered_free(t);
}

/* ---- turning it off, and forced recovery ---- */

TEST(turning_tiering_off_deletes_the_remote_records_and_it_can_begin_again)
{
    struct tiered *t = tiered_new(&(struct tiered_opts){ .settings = { SHORT_LOCAL_RETENTION } });
    int64_t remote_end = tiered_produce(t, 0, 40);
    tiered_await_remote(t, 0);
    assert_int_equal(tiered_set(t, "local.retention.ms", "-2"), 0);
    flotilla_run(t->f, 500);
    int64_t end_offset = await_upload(t, tiered_produce(t, 0, 2));
    assert_int_equal(tiered_set(t, "remote.storage.enable", "false"), KAFKA_INVALID_CONFIG);
    assert_int_equal(sysadmin_set(t->admin, SYSADMIN_BROKER, "", "log.remote.storage.enable",
                                  "false"),
                     0);
    assert_int_equal(tiered_set(t, "remote.storage.enable", NULL), KAFKA_INVALID_CONFIG);
    assert_int_equal(tiered_set(t, "remote.log.delete.on.disable", "true"), 0);
    assert_int_equal(tiered_set(t, "remote.storage.enable", "false"), 0);
    TIERED_AWAIT(t, blocking_log_start(t->k, TIERED_TOPIC, 0) == remote_end);
    TIERED_AWAIT(t, tiered_count_keys(t, REMOTE_KEY_OBJECT) +
                            tiered_count_keys(t, REMOTE_KEY_MARKER) ==
                        0);
    assert_false(tiered_status(t).is_tiered);

    assert_int_equal(tiered_set(t, "remote.storage.enable", "true"), 0);
    assert_int_equal(tiered_set(t, "local.retention.ms", "1"), 0);
    tiered_await_remote(t, 0);
    assert_int_equal(tiered_consume(t, 0, remote_end, ISOLATION_UNCOMMITTED),
                     end_offset - remote_end);
    tiered_free(t);
}

static int set_default(struct tiered *t, const char *name, const char *value)
{
    return sysadmin_set(t->admin, SYSADMIN_BROKER, "", name, value);
}

TEST(a_default_passes_the_checks_of_the_topics_that_inherit_it)
{
    struct tiered *t = tiered_new(&(struct tiered_opts){ .settings = { SHORT_LOCAL_RETENTION } });
    const char *enable = "log.remote.storage.enable";
    int64_t end_offset = tiered_produce(t, 0, 10);
    tiered_await_remote(t, 0);
    assert_int_equal(set_default(t, enable, "true"), 0);
    assert_int_equal(set_default(t, enable, "false"), 0); /* the topic has its own setting */
    assert_int_equal(set_default(t, enable, "true"), 0);
    assert_int_equal(tiered_set(t, "remote.storage.enable", NULL), 0);
    assert_int_equal(set_default(t, enable, "false"), KAFKA_INVALID_CONFIG);
    assert_int_equal(set_default(t, enable, NULL), 0); /* the bucket makes it the default */
    assert_int_equal(set_default(t, "log.cleanup.policy", "compact"), KAFKA_INVALID_CONFIG);
    assert_int_equal(tiered_set(t, "local.retention.bytes", "2000000"), 0);
    assert_int_equal(set_default(t, "log.retention.bytes", "1000000"), KAFKA_INVALID_CONFIG);

    assert_int_equal(tiered_set(t, "remote.log.delete.on.disable", "true"), 0);
    flotilla_run(t->f, 2000);
    assert_int_equal(tiered_consume(t, 0, 0, ISOLATION_UNCOMMITTED), end_offset);
    assert_int_equal(set_default(t, enable, "false"), 0);
    assert_int_equal(tiered_set(t, "remote.log.delete.on.disable", NULL), 0);
    assert_int_equal(tiered_set(t, "remote.log.delete.on.disable", "true"), KAFKA_INVALID_CONFIG);
    tiered_free(t);
}

TEST(settings_that_cannot_work_are_refused)
{
    struct tiered *t = tiered_new(&(struct tiered_opts){ .settings = { "retention.ms", "60000" } });
    char why[256];
    assert_int_equal(tiered_set(t, "cleanup.policy", "compact"), KAFKA_INVALID_CONFIG);
    assert_int_equal(tiered_set(t, "local.retention.ms", "60001"), KAFKA_INVALID_CONFIG);
    assert_int_equal(tiered_set(t, "local.retention.ms", "-1"), KAFKA_INVALID_CONFIG);
    assert_int_equal(tiered_set(t, "local.retention.ms", "1000"), 0);
    assert_int_equal(tiered_set(t, "remote.log.copy.disable", "true"), KAFKA_INVALID_CONFIG);
    const char *staging[] = { "flotilla.deliver.to", TIERED_TOPIC, "remote.storage.enable", "true",
                              NULL };
    assert_int_equal(kafka_create_configured(t->k, "later", 1, staging, 20000, why),
                     KAFKA_INVALID_CONFIG);
    assert_non_null(strstr(why, "staging"));

    assert_int_equal(sysadmin_set(t->admin, SYSADMIN_BROKER, "", "log.remote.storage.enable",
                                  "true"),
                     0);
    staging[2] = NULL;
    assert_int_equal(kafka_create_configured(t->k, "later", 1, staging, 20000, why), 0);
    create(t->k, "plain", 1, 3);
    flotilla_run(t->f, 500);
    const struct cluster *cluster = flotilla_broker(t->f, 1)->cluster;
    /* A staging topic follows its target. */
    assert_true(cluster_topic_by_name(cluster, slice_of_text("later"))->config.is_tiered);
    assert_true(cluster_topic_by_name(cluster, slice_of_text("plain"))->config.is_tiered);
    tiered_free(t);
}

/* Returns the high watermark. */
static int64_t open_gap(struct tiered *t, int broker)
{
    (void)partition_open_gap(tiered_replica(t, broker, 0));
    return (int64_t)partition_high_watermark(tiered_replica(t, broker, 0));
}

TEST(objects_that_a_forced_recovery_leaves_stay_until_they_are_purged)
{
    struct tiered *t = tiered_new(&(struct tiered_opts){ .settings = { SHORT_LOCAL_RETENTION } });
    int64_t remote_end = tiered_produce(t, 0, 10);
    for (int n = 1; n <= 3; n++)
        TIERED_AWAIT(t, tiered_log(t, n).offset_base == (uint64_t)remote_end);
    assert_int_equal(tiered_set(t, "local.retention.ms", "-2"), 0);
    flotilla_run(t->f, 500);
    int64_t survived = await_upload(t, tiered_produce(t, 0, 2));
    uint64_t generation = tiered_manifest(t)->chain.generation;
    int survivor = tiered_leader(t, 0) % 3 + 1;
    flotilla_run(t->f, 500);
    flotilla_kill(t->f, BROKER(survivor), SIM_KILL);
    await_upload(t, tiered_produce(t, 0, 2));
    struct remote_key_text precious = key_of_object(t, tiered_status(t).objects_n - 1);
    for (int n = 1; n <= 3; n++)
        if (n != survivor) flotilla_kill(t->f, BROKER(n), SIM_KILL);
    tiering_inspector_free(t->inspector); /* the recovered log reuses indexes */
    t->inspector = tiering_inspector_new(t->k, t->bucket);
    flotilla_start(t->f, BROKER(survivor));

    char text[512];
    struct admin_command_request q = sysadmin_request(ADMIN_COMMAND_KIND_PARTITION_RECOVER);
    q.topic = slice_of_text(TIERED_TOPIC);
    q.partition = 0;
    q.broker_id = survivor;
    q.is_forced = true;
    flotilla_run(t->f, 15000);
    if (sysadmin_command(t->admin, &q, 20000, text) != 0) fail_msg("%s", text);
    TIERED_AWAIT(t, tiered_manifest(t)->chain.generation > generation);
    struct offset_gap gap = partition_gap(tiered_replica(t, survivor, 0));
    assert_int_equal(gap.first_offset, survived);
    /* The values name their offsets, so the producer must know where they will land. */
    TIERED_AWAIT(t, open_gap(t, survivor) == gap.end_offset);
    assert_int_equal(tiered_produce(t, 0, 1), gap.end_offset + 5);
    assert_int_equal(tiered_set(t, "local.retention.ms", "1"), 0);
    tiered_await_remote(t, 0);
    assert_int_equal(tiered_consume(t, 0, 0, ISOLATION_UNCOMMITTED), survived + 5);
    flotilla_run(t->f, TWO_LISTINGS_MS);
    assert_non_null(sim_bucket_find(t->bucket, precious.text));

    assert_int_equal(tiering_purge_preserved(flotilla_broker(t->f, survivor)->tiering,
                                             tiered_replica(t, survivor, 0)),
                     STATUS_OK);
    TIERED_AWAIT(t, sim_bucket_find(t->bucket, precious.text) == NULL);
    await_tidy_bucket(t);
    assert_int_equal(tiered_consume(t, 0, 0, ISOLATION_UNCOMMITTED), survived + 5);
    tiered_free(t);
}

TEST(records_behind_an_open_transaction_count_as_lag_and_follow_its_end)
{
    struct tiered *t = tiered_new(&(struct tiered_opts){ .brokers = 1 });
    tiered_append(t, (struct tiered_batch){ .transaction = 7 });
    int64_t end_offset = tiered_produce(t, 0, 3);
    TIERED_AWAIT(t, strstr(tiered_status(t).error, "open transaction") != NULL);
    assert_true(tiered_status(t).upload_lag_ms >= 10000);
    tiered_end_transaction(t, 7, TXN_COMMIT);
    await_upload(t, end_offset + 1);
    assert_int_equal(tiered_status(t).upload_lag_ms, 0);
    assert_string_equal(tiered_status(t).error, "");
    tiered_free(t);
}

TEST(a_deletion_counts_the_records_behind_a_transaction_that_stays_open)
{
    struct tiered *t = tiered_new(&(struct tiered_opts){ .brokers = 1 });
    struct sim_operator op = { t->f, .admin = t->admin };
    tiered_append(t, (struct tiered_batch){ .transaction = 7 });
    int64_t end_offset = tiered_produce(t, 0, 3);
    json_t *deleted = operator_reads(&op, "topic delete " TIERED_TOPIC " --yes -o json");
    assert_int_equal(json_integer_value(json_object_get(deleted, "unuploaded_offsets")),
                     end_offset);
    json_decref(deleted);
    tiered_free(t);
}

TEST(timestamps_in_the_future_do_not_keep_uploaded_records_on_the_disk)
{
    struct tiered *t = tiered_new(&(struct tiered_opts){
        .brokers = 1,
        .settings = { "local.retention.ms", "5000", "message.timestamp.after.max.ms",
                      "9223372036854775807" } });
    for (int i = 0; i < 2; i++) {
        int64_t end_offset =
            tiered_append(t, (struct tiered_batch){ .timestamp_ms = 2 * tiered_wall_ms(t) });
        flotilla_run(t->f, 4000);
        assert_true(tiered_status(t).local_start_offset < (uint64_t)end_offset);
        tiered_produce(t, 0, 1);
        tiered_await_remote(t, 0);
    }
    assert_int_equal(tiered_consume(t, 0, 0, ISOLATION_COMMITTED), 4 * TIERED_BATCH_RECORDS);
    tiered_free(t);
}
