/* A record stays for its retention after it has arrived, whatever its timestamp and whatever one broker's
 * clock says, and it goes soon afterwards. tests/sim/random/storm_backfill.c checks the same under faults. */
#include "broker/broker.h"
#include "broker/partition/partition_remote.h"
#include "common/base/feature_level.h"
#include "controller/controller.h"
#include "tests/lib/c/test.h"
#include "tests/sim/cluster/consumed_log.h"
#include "tests/sim/cluster/restore_story.h"

TEST_FIXTURE(NULL, restore_story_end)

/* LATE_MS is less than half of the retention, so that a second start of the age shows. */
enum { RETENTION_MS = 60000, EARLY_MS = 2000, LATE_MS = 12000 };

#define TOPIC "events"
#define RETENTION "retention.ms", "60000"
#define TIERED "remote.storage.enable", "true"
#define MONTH_MS (INT64_C(30) * 24 * 3600 * 1000)
#define CREATE(c, ...) create_topic(c, (const char *const[]){ __VA_ARGS__, NULL })

static void create_topic(struct served_cluster *c, const char *const *settings)
{
    assert_int_equal(kafka_create_configured(c->client, TOPIC, 1, settings, PATIENCE_MS, NULL), 0);
    EVENTUALLY(blocking_log_end(c->client, TOPIC, 0) == 0);
}

/* One record that is two months old. Returns when it was sent. */
static uint64_t backfill_as(struct served_cluster *c, const char *key, struct slice value)
{
    uint64_t sent_ms = now_ms();
    const struct record r = { .timestamp_ms = env_wall_ms(c->client->env) - (2 * MONTH_MS),
                              .key = slice_of_text(key),
                              .value = value };
    struct buf *batch = record_batch_new(NULL, &r, 1, RECORD_BATCH_PLAIN);
    assert_int_equal(blocking_produce(c->client, TOPIC, 0, batch, NULL), 0);
    return sent_ms;
}

static uint64_t backfill(struct served_cluster *c, const char *key)
{
    return backfill_as(c, key, slice_of_text("value"));
}

static void run_until(uint64_t at_ms)
{
    assert_true(now_ms() <= at_ms);
    flotilla_run(HERE->f, at_ms - now_ms());
}

static int64_t log_start(void)
{
    int64_t offset;
    EVENTUALLY((offset = blocking_log_start(HERE->client, TOPIC, 0)) >= 0);
    return offset;
}

/* The record is the first of the log until its retention has passed, and soon afterwards it is gone. */
static void expect_retained(int64_t offset, uint64_t sent_ms)
{
    run_until(sent_ms + RETENTION_MS - EARLY_MS);
    assert_int_equal(log_start(), offset);
    run_until(sent_ms + RETENTION_MS + LATE_MS);
    assert_int_equal(log_start(), offset + 1);
}

static int leader(void)
{
    EVENTUALLY(flotilla_partition_leader(HERE->f, TOPIC, 0) != 0);
    return flotilla_partition_leader(HERE->f, TOPIC, 0);
}

static void turn_clock(int broker, int64_t by_ms)
{
    sim_process_wall_jump(flotilla_process(HERE->f, BROKER(broker)), by_ms);
}

static size_t count_records(void)
{
    struct consumed_log log = consumed_log_read(HERE->client, TOPIC, 0, ISOLATION_COMMITTED);
    size_t n = log.records.n;
    consumed_log_close(&log);
    return n;
}

/* ---- timestamps ---- */

TEST(backdated_records_age_from_their_arrival_despite_a_power_loss)
{
    restore_story_begin(1, 1, 3);
    CREATE(HERE, RETENTION);
    uint64_t first_ms = backfill(HERE, "a");
    flotilla_run(HERE->f, 25000);
    uint64_t second_ms = backfill(HERE, "b");
    flotilla_run(HERE->f, 5000);
    kill_all(HERE);
    start_all(HERE);
    expect_retained(0, first_ms);
    expect_retained(1, second_ms);
}

static void move_to(int32_t broker)
{
    struct admin_command_request q = sysadmin_request(ADMIN_COMMAND_KIND_PARTITION_REASSIGN);
    char text[512];
    q.topic = slice_of_text(TOPIC);
    q.partition = 0;
    q.brokers.at = &broker;
    q.brokers.n = 1;
    assert_int_equal(sysadmin_command(HERE->admin, &q, PATIENCE_MS, text), 0);
    EVENTUALLY(flotilla_partition_leader(HERE->f, TOPIC, 0) == broker);
}

/* The new replica puts both records into one segment. */
TEST(a_moved_replica_knows_when_its_records_arrived)
{
    restore_story_begin(2, 1, 4);
    CREATE(HERE, RETENTION);
    uint64_t first_ms = backfill(HERE, "a");
    flotilla_run(HERE->f, 25000);
    uint64_t second_ms = backfill(HERE, "b");
    flotilla_run(HERE->f, 2000);
    int32_t spare = 1;
    while (flotilla_hosted(HERE->f, spare) > 0) spare++;
    move_to(spare);
    expect_retained(0, first_ms);
    expect_retained(1, second_ms);
}

/* Compaction removes the entries with the arrival times, so only the state file has them. */
TEST(compaction_neither_loses_nor_renews_the_arrival_of_a_record)
{
    restore_story_begin(3, 1, 4);
    CREATE(HERE, RETENTION, "cleanup.policy", "compact,delete", "max.compaction.lag.ms", "1000");
    uint64_t sent_ms = backfill(HERE, "once");
    flotilla_run(HERE->f, 20000);
    for (int i = 0; i < 3; i++) backfill(HERE, "often");
    EVENTUALLY(count_records() == 2);
    int32_t spare = 1;
    while (flotilla_hosted(HERE->f, spare) > 0) spare++;
    move_to(spare);
    expect_retained(0, sent_ms);
}

TEST(the_minimum_compaction_lag_counts_from_the_arrival)
{
    restore_story_begin(4, 1, 3);
    CREATE(HERE, "cleanup.policy", "compact", "segment.ms", "1000", "min.compaction.lag.ms",
           "60000");
    uint64_t sent_ms = backfill(HERE, "key");
    backfill(HERE, "key");
    run_until(sent_ms + RETENTION_MS - EARLY_MS);
    assert_int_equal(count_records(), 2);
    EVENTUALLY(count_records() == 1);
}

TEST(the_period_of_a_queue_counts_from_the_arrival)
{
    restore_story_begin(5, 1, 3);
    CREATE(HERE, TOPIC_QUEUE_RETENTION, "true", TOPIC_QUEUE_PERIOD, "60000");
    expect_retained(0, backfill(HERE, "job"));
}

/* ---- clocks ---- */

TEST(a_leader_whose_clock_is_far_ahead_deletes_nothing_early_without_a_controller)
{
    restore_story_begin(6, 1, 3);
    CREATE(HERE, RETENTION);
    flotilla_kill(HERE->f, CONTROLLER(1), SIM_KILL);
    uint64_t sent_ms = backfill(HERE, "a");
    flotilla_run(HERE->f, 2000);
    turn_clock(leader(), MONTH_MS);
    expect_retained(0, sent_ms);
}

TEST(a_leader_whose_clock_is_far_behind_dates_no_record_early)
{
    restore_story_begin(7, 1, 3);
    CREATE(HERE, RETENTION);
    int wrong = leader();
    turn_clock(wrong, -MONTH_MS);
    uint64_t sent_ms = backfill(HERE, "a");
    flotilla_run(HERE->f, 5000);
    turn_clock(wrong, MONTH_MS);
    expect_retained(0, sent_ms);
}

TEST(a_single_broker_whose_clock_falls_behind_keeps_the_arrivals)
{
    restore_story_begin(7, 1, 1);
    CREATE(HERE, RETENTION);
    uint64_t sent_ms = backfill(HERE, "a");
    flotilla_run(HERE->f, 5000);
    turn_clock(1, -MONTH_MS);
    flotilla_run(HERE->f, 5000);
    turn_clock(1, MONTH_MS);
    expect_retained(0, sent_ms);
}

TEST(two_clocks_that_disagree_keep_a_record_only_until_the_third_is_back)
{
    restore_story_begin(8, 1, 3);
    CREATE(HERE, RETENTION);
    int absent = (leader() % 3) + 1;
    turn_clock(leader(), MONTH_MS);
    flotilla_kill(HERE->f, BROKER(absent), SIM_KILL);
    flotilla_run(HERE->f, 15000);
    backfill(HERE, "a");
    flotilla_run(HERE->f, 2 * (uint64_t)RETENTION_MS);
    uint64_t back_ms = now_ms();
    flotilla_start(HERE->f, BROKER(absent));
    expect_retained(0, back_ms);
}

TEST(a_leader_whose_clock_is_far_ahead_keeps_its_tombstones)
{
    restore_story_begin(9, 1, 3);
    CREATE(HERE, "cleanup.policy", "compact", "max.compaction.lag.ms", "1000");
    backfill(HERE, "deleted");
    backfill_as(HERE, "deleted", SLICE_NULL);
    backfill(HERE, "last");
    EVENTUALLY(count_records() == 2);
    turn_clock(leader(), MONTH_MS);
    flotilla_run(HERE->f, RETENTION_MS);
    assert_int_equal(count_records(), 2);
}

/* ---- buckets ---- */

TEST(a_tiered_record_stays_on_the_disks_and_in_the_bucket_despite_the_leaders_clock)
{
    restore_story_begin(10, 1, 3);
    CREATE(HERE, TIERED, RETENTION, "local.retention.ms", "20000");
    uint64_t sent_ms = backfill(HERE, "a");
    flotilla_run(HERE->f, UPLOAD_MS);
    turn_clock(leader(), 10 * (int64_t)RETENTION_MS); /* the bucket still takes its signatures */
    run_until(sent_ms + 20000 - EARLY_MS);
    assert_int_equal(partition_local_start_offset(leader_of(TOPIC)), 0);
    run_until(sent_ms + 20000 + LATE_MS);
    assert_int_equal(partition_local_start_offset(leader_of(TOPIC)), 1);
    assert_int_equal(count_records(), 1);
    expect_retained(0, sent_ms);
}

static void restore_backfill(const char *cleanup_policy)
{
    restore_story_begin(11, 1, 3);
    CREATE(HERE, TIERED, "retention.ms", "120000", "cleanup.policy", cleanup_policy);
    uint64_t sent_ms = backfill(HERE, "a");
    flotilla_run(HERE->f, 20000);
    lose_all_disks();
    struct restore_cluster_response a =
        restore_admin_ask(HERE, RESTORE_CLUSTER_ACTION_PREVIEW, &arena);
    assert_int_equal(a.preview->topics.at->expired_offsets, 0);
    restore(HERE, REQUEST(START));
    expect_retained(0, sent_ms + 120000 - RETENTION_MS);
}

TEST(a_restore_keeps_the_arrival_of_records_that_stay_in_the_bucket)
{
    restore_backfill("delete");
}

TEST(a_restore_keeps_the_arrival_of_records_that_it_downloads)
{
    restore_backfill("compact,delete");
}

/* ---- mirrors ---- */

static int end_both_clusters(void **state)
{
    int result = mirror_story_end(state);
    SOURCE->f = NULL;
    return result;
}

TEST_WITH(a_promoted_copy_ages_its_records_from_their_arrival_at_the_source, NULL,
          end_both_clusters)
{
    const struct flotilla_opts opts = { .controllers = 1,
                                        .brokers = 3,
                                        .broker_sets = { "log.retention.check.interval.ms=1s" } };
    mirror_story_begin(12, &opts, &opts);
    CREATE(SOURCE, "retention.ms", "180000");
    uint64_t first_ms = backfill(SOURCE, "a");
    flotilla_run(HERE->f, 25000);
    uint64_t second_ms = backfill(SOURCE, "b");
    flotilla_run(HERE->f, 20000);
    start_mirror("", "");
    await_end(TARGET, TOPIC, 2);
    steer(ALTER_MIRROR_ACTION_PROMOTE, "");
    await_state(TOPIC, DESCRIBE_MIRRORS_STATE_PROMOTED);
    kill_all(HERE);
    start_all(HERE);
    expect_retained(0, first_ms + 180000 - RETENTION_MS);
    expect_retained(1, second_ms + 180000 - RETENTION_MS);
}

/* ---- before feature level 8 ---- */

static void begin_at_level_7(void)
{
    arena_init(&arena, SIZE_MAX);
    bucket = sim_bucket_new(13);
    const struct flotilla_opts opts = story_options(3, 3);
    struct flotilla *f = flotilla_new(13, &opts);
    flotilla_start_all(f);
    flotilla_controller(f, 1)->node.identity.feature_level_max = FEATURE_LEVEL_7;
    flotilla_settle(f, PATIENCE_MS);
    *HERE = (struct served_cluster){ f, kafka_new(f, "client", (const int[]){ 1, 2, 3, 0 }),
                                     sysadmin_new(f, "admin") };
    CREATE(HERE, RETENTION);
    assert_int_equal(cluster_feature_level(flotilla_broker(f, 1)->cluster), FEATURE_LEVEL_7);
}

static uint64_t last_index(void)
{
    return rlog_last_index(replica_log(partition_replica(leader_of(TOPIC))));
}

TEST(below_level_8_a_backdated_record_stays_without_a_new_kind_of_entry)
{
    begin_at_level_7();
    uint64_t sent_ms = backfill(HERE, "a"), index = last_index();
    flotilla_run(HERE->f, 10000);
    assert_int_equal(last_index(), index);
    expect_retained(0, sent_ms);
}

TEST(finalizing_level_8_does_not_start_the_age_of_a_record_again)
{
    begin_at_level_7();
    uint64_t sent_ms = backfill(HERE, "a");
    flotilla_run(HERE->f, 20000);
    flotilla_kill(HERE->f, CONTROLLER(1), SIM_KILL);
    flotilla_start(HERE->f, CONTROLLER(1));
    struct admin_command_request q = sysadmin_request(ADMIN_COMMAND_KIND_FEATURE_LEVEL);
    char text[512];
    q.level = FEATURE_LEVEL_8;
    EVENTUALLY(sysadmin_command(HERE->admin, &q, 2000, text) == 0);
    flotilla_run(HERE->f, 10000);
    turn_clock(leader(), MONTH_MS);
    expect_retained(0, sent_ms);
}
