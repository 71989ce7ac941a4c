/* Mirrors whose source or whose copy is tiered. */
#include <stdlib.h>

#include "broker/tiering/tiering_status.h"
#include "tests/lib/c/test.h"
#include "tests/sim/cluster/consumed_log.h"
#include "tests/sim/cluster/standby_story.h"
#include "tests/sim/cluster/tiering_inspector.h"

static struct sim_bucket *bucket;
static struct tiering_inspector *inspector;

static size_t objects_without_backups(void)
{
    return sim_bucket_objects(bucket, "", NULL) - sim_bucket_objects(bucket, "backup/", NULL);
}

/* `tiered` gets the bucket. */
static void begin_with_bucket(struct served_cluster *tiered)
{
    bucket = sim_bucket_new(1);
    struct flotilla_opts opts = {
        ONE_BROKER, .bucket = bucket, .controller_sets = { "remote.upload_every=1s" },
        .broker_sets = { "log.retention.check.interval.ms=500ms", "remote.object_bytes=4KiB",
                         "remote.upload_every=1s", "remote.delete_after=2s" }
    };
    mirror_story_begin(1, tiered == SOURCE ? &opts : NULL, tiered == TARGET ? &opts : NULL);
    inspector = tiering_inspector_new(tiered->client, bucket);
}

static int tear_down(void **state)
{
    tiering_inspector_free(inspector);
    mirror_story_end(state);
    sim_bucket_free(bucket);
    return 0;
}

static void enable_tiering(struct served_cluster *c)
{
    assert_int_equal(sysadmin_set(c->admin, SYSADMIN_TOPIC, "t", "remote.storage.enable", "true"),
                     0);
    assert_int_equal(sysadmin_set(c->admin, SYSADMIN_TOPIC, "t", "local.retention.ms", "1"), 0);
}

static struct tiering_status status_in(struct served_cluster *c)
{
    const struct broker *b = flotilla_broker(c->f, 1);
    struct uuid id = cluster_topic_by_name(b->cluster, slice_of_text("t"))->topic_id;
    return tiering_status(catalog_find(b->catalog, id, 0, CATALOG_ANY_RAFT_GROUP));
}

/* Returns the source's end offset. */
static int64_t produce_batches(int batches)
{
    for (int i = 0; i < batches; i++)
        assert_int_equal(blocking_produce_values(t.source.client, "t", 0, 10 * (uint32_t)i, 10), 0);
    return blocking_log_end(t.source.client, "t", 0);
}

static void expect_equal_copy(int64_t start_offset, int64_t end_offset)
{
    struct consumed_log source = consumed_log_read(t.source.client, "t", 0, ISOLATION_COMMITTED);
    struct consumed_log copy = consumed_log_read(t.target.client, "t", 0, ISOLATION_COMMITTED);
    assert_int_equal(copy.start_offset, start_offset);
    assert_true(copy.position >= end_offset);
    assert_int_equal(consumed_log_difference(&source, &copy, start_offset, end_offset), -1);
    consumed_log_close(&source);
    consumed_log_close(&copy);
}

TEST(a_mirror_copies_the_remote_records_of_its_source_after_an_outage)
{
    begin_with_bucket(SOURCE);
    fill(SOURCE, "t", 1);
    enable_tiering(SOURCE);
    int64_t end_offset = produce_batches(60);
    EVENTUALLY(status_in(SOURCE).local_start_offset == (uint64_t)end_offset);
    sim_bucket_options(bucket)->percent[SIM_BUCKET_FAIL] = 100;
    start_mirror("t", "");
    flotilla_run(t.target.f, 15000);
    assert_int_equal(blocking_log_end(t.target.client, "t", 0), 0);
    sim_bucket_heal(bucket);
    await_end(TARGET, "t", end_offset);
    expect_equal_copy(0, end_offset);
    assert_false(local_topic("t")->config.is_tiered);
}

/* The source's log begins far above 0, so the copy begins with fillers. */
TEST(a_tiered_copy_follows_its_source_and_takes_writes_after_the_promotion)
{
    begin_with_bucket(TARGET);
    fill(SOURCE, "t", 1);
    produce_batches(20);
    assert_int_equal(blocking_delete_records(t.source.client, "t", 0, 105), 0);
    start_mirror("t", "");
    EVENTUALLY(local_topic("t") != NULL);
    enable_tiering(TARGET);
    int64_t end_offset = produce_batches(60);
    await_end(TARGET, "t", end_offset);
    EVENTUALLY(status_in(TARGET).local_start_offset == (uint64_t)end_offset);
    expect_equal_copy(105, end_offset);

    flotilla_kill(t.target.f, BROKER(1), SIM_KILL); /* the copy resumes without a local record */
    flotilla_start(t.target.f, BROKER(1));
    size_t objects_n = objects_without_backups();
    assert_int_equal(blocking_delete_records(t.source.client, "t", 0, 700), 0);
    EVENTUALLY(objects_without_backups() < objects_n);
    end_offset = produce_batches(5);
    await_end(TARGET, "t", end_offset);
    flotilla_run(t.target.f, TWO_ROUNDS_MS);
    assert_true(local_topic("t")->config.is_tiered);
    expect_equal_copy(700, end_offset);

    steer(ALTER_MIRROR_ACTION_PROMOTE, "t");
    EVENTUALLY(produce_one(TARGET, "t") == 0);
    EVENTUALLY(status_in(TARGET).local_start_offset == (uint64_t)end_offset + 1);
    expect_equal_copy(700, end_offset);
}

static bool is_tiered_in(struct served_cluster *c, const char *name)
{
    const struct cluster_topic *topic =
        cluster_topic_by_name(flotilla_broker(c->f, 1)->cluster, slice_of_text(name));
    assert_non_null(topic);
    return topic->config.is_tiered;
}

#define START_STANDBY "mirror create m " SOURCE_PREFIX "broker1:9092 --wait --timeout 90s"

TEST(standby_never_uploads_a_topic_that_its_source_keeps_out_of_the_bucket)
{
    begin_with_bucket(STANDBY);
    fill(PRIMARY, "t", 1);
    fill(PRIMARY, "unstated", 1);
    require(PRIMARY, "topic config t --set remote.storage.enable=false --yes");
    require(STANDBY, START_STANDBY);
    if (is_tiered_in(STANDBY, "t")) fail_msg("the standby uploads a topic that forbids it");
    assert_true(is_tiered_in(STANDBY, "unstated"));
    assert_int_not_equal(sysadmin_set(t.target.admin, SYSADMIN_TOPIC, "t", "remote.storage.enable",
                                      "true"),
                         0);
    require(PRIMARY, "topic config t --unset remote.storage.enable --yes");
    EVENTUALLY(is_tiered_in(STANDBY, "t"));
}

TEST(standby_uploads_no_topic_that_a_setting_of_the_whole_source_keeps_out_of_the_bucket)
{
    begin_with_bucket(STANDBY);
    require(PRIMARY, "cluster config set log.remote.storage.enable false --yes");
    fill(PRIMARY, "t", 1);
    require(STANDBY, START_STANDBY);
    flotilla_run(STANDBY->f, TWO_ROUNDS_MS);
    char prefix[UUID_TEXT_SIZE];
    uuid_to_text(local_topic("t")->topic_id, prefix);
    if (sim_bucket_objects(bucket, prefix, NULL) > 0)
        fail_msg("the standby uploads what its source keeps out");
    require(STANDBY, "remote verify");

    require(PRIMARY, "cluster config --unset log.remote.storage.enable --yes");
    EVENTUALLY(sim_bucket_objects(bucket, prefix, NULL) > 0);
    require(PRIMARY, "cluster config set log.remote.storage.enable false --yes");
    EVENTUALLY(!is_tiered_in(STANDBY, "t"));

    require(STANDBY, "mirror failover m --yes --timeout 90s");
    fill(STANDBY, "later", 1);
    assert_false(is_tiered_in(STANDBY, "t") || is_tiered_in(STANDBY, "later"));
    require(STANDBY, "cluster config set log.remote.storage.enable true --yes");
    EVENTUALLY(is_tiered_in(STANDBY, "t") && is_tiered_in(STANDBY, "later"));
}

TEST(stated_tiering_returns_to_a_primary_from_a_standby_without_a_bucket)
{
    begin_with_bucket(PRIMARY);
    require(PRIMARY, "topic create t -p 1 --wait --config remote.storage.enable=true");
    require(STANDBY, START_STANDBY);
    assert_false(is_tiered_in(STANDBY, "t"));
    await_passed_check();
    require(STANDBY, PROMOTE);
    require(STANDBY, "topic create cards -p 1 --wait --config remote.storage.enable=false");
    require(STANDBY, RETURN);
    assert_true(is_tiered_in(PRIMARY, "t"));
    assert_false(is_tiered_in(PRIMARY, "cards"));
}

TEST_FIXTURE(NULL, tear_down)
