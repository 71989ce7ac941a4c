/* Restores of a whole cluster from a copy of its bucket, taken at any moment. BR1 and BR2 are
 * invariant TS4 of tiered storage.
 *
 * BR1  Each tiered partition is a prefix of what was written, at the same offsets. It is complete if the
 *     lost cluster had been quiet.
 * BR2  A compacted partition has the keys and values of some earlier moment.
 * BR3  A group resumes at an offset that it had committed, or at the restored end if that is lower.
 * BR4  No client writes before the restore has ended, and the backup stays as it is until then. */
#include <stdlib.h>
#include <string.h>

#include "broker/broker.h"
#include "broker/group/coordinator.h"
#include "broker/metadata/cluster_restore.h"
#include "broker/partition/partition_gap.h"
#include "common/config/staging_topic.h"
#include "common/config/topic.h"
#include "common/remote/backup_keys.h"
#include "common/remote/bucket_node.h"
#include "controller/controller.h"
#include "controller/state/query.h"
#include "proto/gen/alter_share_group_offsets.h"
#include "proto/gen/describe_share_group_offsets.h"
#include "proto/gen/find_coordinator.h"
#include "proto/gen/offset_commit.h"
#include "proto/gen/offset_fetch.h"
#include "proto/gen/restore_cluster.h"
#include "proto/record.h"
#include "tests/lib/c/test.h"
#include "tests/sim/cluster/consumed_log.h"
#include "tests/sim/cluster/mirror_story.h"
#include "tests/sim/cluster/restore_admin.h"
#include "tests/sim/cluster/sim_bucket.h"

enum { KEYS = 7, QUIET_MS = 8000 };

#define TIERED "remote.storage.enable", "true"

static struct sim_bucket *bucket;
static struct served_cluster here;

/* ---- clusters ---- */

static void start_cluster(uint64_t seed, int controllers, int brokers, const char *broker_option)
{
    const struct flotilla_opts opts = {
        .controllers = controllers,
        .brokers = brokers,
        .bucket = bucket,
        .controller_sets = { "remote.upload_every=1s", "remote.delete_after=3s" },
        .broker_sets = { "remote.upload_every=1s", "remote.delete_after=3s", broker_option },
    };
    here = served_cluster_start(flotilla_new(seed, &opts));
}

static void begin_lost_cluster(uint64_t seed, int brokers)
{
    arena_init(&arena, SIZE_MAX);
    bucket = sim_bucket_new(seed);
    start_cluster(seed, 1, brokers, "offsets.topic.num.partitions=3");
    flotilla_run(here.f, 2000); /* until the brokers have reported their bucket */
}

static void lose_cluster(uint64_t seed)
{
    struct sim_bucket *copy = sim_bucket_copy(bucket, seed);
    served_cluster_free(&here);
    sim_bucket_free(bucket);
    bucket = copy;
}

static void end_world(void)
{
    served_cluster_free(&here);
    sim_bucket_free(bucket);
    arena_close(&arena);
}

static void create_with(const char *topic, int32_t partitions, const char *const *settings)
{
    char why[256] = "";
    if (kafka_create_configured(here.client, topic, partitions, settings, 20000, why) != 0)
        fail_msg("%s: %s", topic, why);
}

static void make_bucket_faulty(void)
{
    struct sim_bucket_opts *opts = sim_bucket_options(bucket);
    opts->percent[SIM_BUCKET_FAIL] = 8;
    opts->percent[SIM_BUCKET_LOSE_RESPONSE] = opts->percent[SIM_BUCKET_LATE] = 3;
    opts->percent[SIM_BUCKET_CORRUPT] = opts->percent[SIM_BUCKET_FALSE_404] = 3;
    opts->page_size = 7;
}

static uint64_t draw(uint64_t below)
{
    return sim_random(flotilla_sim(here.f), below);
}

static void crash_a_node(bool may_be_controller)
{
    int node = may_be_controller && draw(2) == 0 && flotilla_leader(here.f) != 0
                   ? CONTROLLER(flotilla_leader(here.f))
                   : BROKER(1 + (int)draw((uint64_t)flotilla_brokers(here.f)));
    flotilla_kill(here.f, node, SIM_POWER_LOSS);
    flotilla_run(here.f, draw(1500));
    flotilla_start(here.f, node);
}

/* ---- groups ---- */

static int coordinator_of(const char *group)
{
    for (int attempt = 0; attempt < 600; attempt++) {
        struct find_coordinator_request q = { .key = slice_of_text(group) };
        struct find_coordinator_response a;
        struct desk *d;
        for (int n = 1; n <= flotilla_brokers(here.f); n++)
            if (coordinator_desk(flotilla_broker(here.f, n)->coordinator, q.key, &d) == KAFKA_NONE)
                return n;
        CALL(&here, 1, API_FIND_COORDINATOR, find_coordinator, 3, &q, &a);
        flotilla_run(here.f, 100);
    }
    fail_msg("%s has no coordinator", group);
    return 0;
}

static void commit(const char *group, const char *topic, int64_t offset)
{
    struct offset_commit_partition p = { .committed_offset = offset,
                                         .committed_leader_epoch = 50,
                                         .committed_metadata = slice_of_text("note") };
    struct offset_commit_topic row = { .name = slice_of_text(topic),
                                       .partitions = { .at = &p, .n = 1 } };
    struct offset_commit_request q;
    struct offset_commit_response a;
    offset_commit_request_init(&q);
    q.group_id = slice_of_text(group);
    q.topics = (struct offset_commit_topic_array){ .at = &row, .n = 1 };
    CALL(&here, coordinator_of(group), API_OFFSET_COMMIT, offset_commit, 8, &q, &a);
    assert_int_equal(a.topics.at->partitions.at->error_code, 0);
}

static int64_t committed(const char *group, const char *topic)
{
    int32_t partition = 0;
    struct offset_fetch_topic row = { .name = slice_of_text(topic),
                                      .partition_indexes = { .at = &partition, .n = 1 } };
    struct offset_fetch_request q = { .group_id = slice_of_text(group),
                                      .topics = { .at = &row, .n = 1 } };
    struct offset_fetch_response a;
    CALL(&here, coordinator_of(group), API_OFFSET_FETCH, offset_fetch, 7, &q, &a);
    assert_int_equal(a.error_code, 0);
    const struct offset_fetch_partition_result *p = a.topics.at->partitions.at;
    assert_int_equal(p->committed_leader_epoch, -1);
    assert_true(p->committed_offset < 0 || slice_equal_text(p->metadata, "note"));
    return p->committed_offset;
}

static void set_share_start(const char *group, const char *topic, int64_t offset)
{
    struct alter_share_group_offsets_partition p = { .start_offset = offset };
    struct alter_share_group_offsets_topic row = { .name = slice_of_text(topic),
                                                   .partitions = { .at = &p, .n = 1 } };
    struct alter_share_group_offsets_request q = { .group_id = slice_of_text(group),
                                                   .topics = { .at = &row, .n = 1 } };
    struct alter_share_group_offsets_response a;
    CALL(&here, coordinator_of(group), API_ALTER_SHARE_GROUP_OFFSETS, alter_share_group_offsets, 0,
         &q, &a);
    assert_int_equal(a.error_code, 0);
}

static int64_t share_start(const char *group)
{
    struct describe_share_group_offsets_group row = { .group_id = slice_of_text(group),
                                                      .topics.is_null = true };
    struct describe_share_group_offsets_request q = { .groups = { .at = &row, .n = 1 } };
    struct describe_share_group_offsets_response a;
    CALL(&here, coordinator_of(group), API_DESCRIBE_SHARE_GROUP_OFFSETS,
         describe_share_group_offsets, 1, &q, &a);
    return a.groups.at->topics.n == 1 ? a.groups.at->topics.at->partitions.at->start_offset : -1;
}

/* ---- the operator ---- */

static struct restore_cluster_response ask(enum restore_cluster_action action)
{
    return restore_admin_ask(&here, action, &arena);
}

/* BR4 */
static void await_restore(int crashes)
{
    struct buf *backup = buf_ref(sim_bucket_find(bucket, BACKUP_METADATA_KEY));
    for (int looks = 0; restore_admin_is_running(&here); looks++) {
        WANT(here.f, looks < RESTORE_WAIT_MS / 50);
        if (flotilla_leader(here.f) != 0)
            WANT(here.f, sim_bucket_find(bucket, BACKUP_METADATA_KEY) == backup);
        flotilla_run(here.f, 50);
        if (draw(20) == 0 && restore_admin_is_running(&here) && crashes-- > 0) crash_a_node(true);
    }
    buf_unref(backup);
    sim_bucket_heal(bucket);
    restore_admin_await(&here);
}

/* ---- at any moment ---- */

/* BR1 and BR2. A writer's value n is at offset n, and has the key n % KEYS. Returns the end. */
static int64_t check_records(const char *topic, const char *writer, bool is_compacted)
{
    struct consumed_log log = consumed_log_read(here.client, topic, 0, ISOLATION_COMMITTED);
    int64_t end = blocking_log_end(here.client, topic, 0);
    int64_t dense_from = !is_compacted ? 0 : end > KEYS ? end - KEYS : 0, expected = dense_from;
    for (const struct consumed_record *r = log.records.at; r < log.records.at + log.records.n;
         r++) {
        char value[32];
        snprintf(value, sizeof value, "%s/%lld", writer, (long long)r->offset);
        assert_string_equal(r->value, value);
        if (r->offset >= dense_from) WANT(here.f, r->offset == expected++);
    }
    WANT(here.f, expected == end);
    consumed_log_close(&log);
    return end;
}

/* For a log with gaps, whose values count from "v/0". Returns their number. */
static size_t check_values(const char *topic)
{
    struct consumed_log log = consumed_log_read(here.client, topic, 0, ISOLATION_COMMITTED);
    size_t n = log.records.n;
    for (size_t i = 0; i < n; i++)
        assert_string_equal(log.records.at[i].value, arena_printf(&arena, "v/%zu", i));
    consumed_log_close(&log);
    return n;
}

static void lose_and_restore(void *arg, uint64_t seed)
{
    static const char *const offsets_options[] = { "offsets.topic.num.partitions=3",
                                                   "offsets.topic.num.partitions=2" };
    bool is_quiet = seed % 3 == 0;
    begin_lost_cluster(seed, 3);
    create_with("events", 2,
                (const char *[]){ TIERED, "local.retention.ms", "2000", "segment.ms", "1000",
                                  NULL });
    create_with("table", 1,
                (const char *[]){ TIERED, "cleanup.policy", "compact", "segment.ms", "500",
                                  "max.compaction.lag.ms", "2000", "min.cleanable.dirty.ratio",
                                  "0.01", NULL });
    create_with("plain", 1, (const char *[]){ "remote.storage.enable", "false", NULL });
    struct kafka_writer *events = kafka_writer_new(here.client, "e", "events", 0, brisk);
    struct kafka_writer *table = kafka_writer_new(here.client, "t", "table", 0, brisk);
    kafka_writer_keys(table, KEYS);
    WANT(here.f, kafka_writer_run(events, 10, RESTORE_WAIT_MS));
    commit("behind", "events", 5);
    commit("behind", "plain", 9);
    commit("ahead", "events", INT32_MAX);
    set_share_start("workers", "events", 7);
    flotilla_run(here.f, QUIET_MS);

    if (!is_quiet) make_bucket_faulty();
    for (uint64_t rounds = 1 + draw(3); rounds > 0; rounds--) {
        crash_a_node(false);
        flotilla_run(here.f, draw(4000));
    }
    if (is_quiet) {
        kafka_writer_stop(events);
        kafka_writer_stop(table);
        flotilla_run(here.f, 2 * QUIET_MS);
    }
    int64_t events_end = kafka_writer_end(events), table_end = kafka_writer_end(table);
    lose_cluster(seed);

    start_cluster(seed + 1, 3, 3 + (int)(seed % 2), offsets_options[seed / 2 % 2]);
    if (seed / 2 % 2 == 1) coordinator_of("early"); /* a client creates __consumer_offsets */
    make_bucket_faulty();
    restore_admin_start(&here);
    struct kafka_writer *impatient = kafka_writer_new(here.client, "i", "plain", 0, brisk);
    await_restore(2);

    int64_t end = check_records("events", "e", false);
    int64_t keys_end = check_records("table", "t", true);
    WANT(here.f, is_quiet ? end == events_end && keys_end == table_end : end >= 10 && keys_end > 0);
    WANT(here.f,
         committed("behind", "events") == 5 && committed("ahead", "events") == end); /* BR3 */
    int64_t plain = committed("behind", "plain"); /* the impatient writer may have opened its gap */
    WANT(here.f, plain == 0 || plain == GAP_ESTIMATE_OFFSETS_MAX);
    assert_int_equal(share_start("workers"), 7);

    struct kafka_writer *later = kafka_writer_new(here.client, "later", "events", 0, brisk);
    WANT(here.f, kafka_writer_run(later, 3, RESTORE_WAIT_MS) &&
                     kafka_writer_offset(later, 0) >= end + GAP_BURST_OFFSETS);
    WANT(here.f, kafka_writer_run(impatient, 3, RESTORE_WAIT_MS));
    end_world();
}

TEST(a_restore_at_any_moment_yields_prefixes_and_resumes_the_groups)
{
    sim_for_seeds(1, 4, lose_and_restore, NULL);
}

/* ---- scripted ---- */

static void fill_small_cluster(void)
{
    begin_lost_cluster(1, 1);
    create_with("events", 1, (const char *[]){ TIERED, NULL });
    for (uint32_t i = 0; i < 3; i++) {
        assert_int_equal(blocking_produce_values(here.client, "events", 0, 10 * i, 10), 0);
        flotilla_run(here.f, 3000);
    }
    commit("g", "events", 25);
    flotilla_run(here.f, 3000);
}

static enum sim_bucket_fault hold_offsets(void *arg, const struct sim_bucket_request *request)
{
    if (request->process != flotilla_process(here.f, BROKER(1))) return SIM_BUCKET_NO_FAULT;
    return strstr(request->key, "offsets-") != NULL ? SIM_BUCKET_FAIL : SIM_BUCKET_NO_FAULT;
}

TEST(clients_wait_until_the_offsets_are_loaded)
{
    struct desk *d;
    char why[256];
    fill_small_cluster();
    lose_cluster(1);
    start_cluster(2, 1, 1, NULL);
    sim_bucket_options(bucket)->on_request = hold_offsets;
    restore_admin_start(&here);
    flotilla_run(here.f, 20000);
    assert_true(contains(ask(RESTORE_CLUSTER_ACTION_STATUS).detail, "the groups' offsets: 0 of 3"));
    assert_int_equal(blocking_produce_values(here.client, "events", 0, 30, 1),
                     KAFKA_NOT_ENOUGH_REPLICAS); /* BR4 */
    assert_int_equal(coordinator_desk(flotilla_broker(here.f, 1)->coordinator, slice_of_text("g"),
                                      &d),
                     KAFKA_COORDINATOR_LOAD_IN_PROGRESS);
    assert_int_equal(kafka_create_topic(here.client, "other", 1, 1, 5000, why),
                     KAFKA_POLICY_VIOLATION);
    assert_int_equal(kafka_delete_topic(here.client, "events", 5000, why), KAFKA_POLICY_VIOLATION);

    sim_bucket_options(bucket)->on_request = NULL;
    await_restore(0);
    assert_int_equal(committed("g", "events"), 25);
    end_world();
}

TEST(a_restored_cluster_can_be_lost_and_restored_again)
{
    fill_small_cluster();
    int64_t position = 25;
    for (uint32_t round = 0; round < 2; round++) {
        lose_cluster(1);
        start_cluster(2 + round, 1, 1, NULL);
        restore_admin_start(&here);
        await_restore(0);
        assert_int_equal(check_values("events"), 30 + 10 * round);
        assert_int_equal(committed("g", "events"), position);
        assert_int_equal(blocking_produce_values(here.client, "events", 0, 30 + 10 * round, 10), 0);
        position = blocking_log_end(here.client, "events", 0) - 5;
        commit("g", "events", position);
        flotilla_run(here.f, 10000);
    }
    end_world();
}

TEST(a_missing_object_is_previewed_and_ends_its_partition)
{
    const struct sim_object *objects = NULL;
    fill_small_cluster();
    lose_cluster(1);
    size_t n = sim_bucket_objects(bucket, "", &objects), i = 0;
    while (i < n && strstr(objects[i].key, "0010-0") == NULL) i++;
    assert_true(i < n);
    sim_bucket_remove(bucket, arena_text(&arena, slice_of_text(objects[i].key)));
    start_cluster(2, 1, 1, NULL);

    const struct restore_cluster_topic *topic =
        ask(RESTORE_CLUSTER_ACTION_PREVIEW).preview->topics.at;
    assert_int_equal(topic->offsets, 10);
    assert_int_equal(topic->gap_first_offset, 10);
    assert_int_equal(topic->gap_end_offset, 30);
    assert_int_equal(sim_bucket_counts(bucket).requests[BUCKET_PUT], 0);
    restore_admin_start(&here);
    await_restore(0);
    assert_int_equal(check_records("events", "v", false), 10);
    assert_int_equal(committed("g", "events"), 10);
    end_world();
}

static void restore_small_cluster(void)
{
    lose_cluster(1);
    start_cluster(2, 1, 1, NULL);
    restore_admin_start(&here);
    await_restore(0);
}

static enum sim_bucket_fault reject_offsets(void *arg, const struct sim_bucket_request *request)
{
    return strstr(request->key, "offsets-") != NULL ? SIM_BUCKET_REJECT : SIM_BUCKET_NO_FAULT;
}

TEST(unreadable_backups_of_offsets_are_reported_and_do_not_keep_the_cluster_closed)
{
    fill_small_cluster();
    lose_cluster(1);
    start_cluster(2, 1, 1, NULL);
    assert_int_equal(ask(RESTORE_CLUSTER_ACTION_PREVIEW).preview->lost_offsets_backups.n, 0);
    sim_bucket_remove(bucket, BACKUP_OFFSETS_PREFIX "0");
    sim_bucket_store(bucket, BACKUP_OFFSETS_PREFIX "1", slice_of_text("corrupt"));
    assert_int_equal(ask(RESTORE_CLUSTER_ACTION_PREVIEW).preview->lost_offsets_backups.n, 2);
    sim_bucket_options(bucket)->on_request = reject_offsets;
    restore_admin_start(&here);
    await_restore(0);
    assert_int_equal(ask(RESTORE_CLUSTER_ACTION_STATUS).lost_offsets_backups, 3);
    end_world();
}

static enum sim_bucket_fault ignore_offsets(void *arg, const struct sim_bucket_request *request)
{
    return strstr(request->key, "offsets-") != NULL ? SIM_BUCKET_HANG : SIM_BUCKET_NO_FAULT;
}

TEST(a_backup_of_offsets_that_times_out_stops_the_restore_and_is_not_lost)
{
    fill_small_cluster();
    lose_cluster(1);
    start_cluster(2, 1, 1, NULL);
    sim_bucket_options(bucket)->on_request = ignore_offsets;
    struct restore_cluster_response refused =
        restore_admin_send(&here,
                           (struct restore_cluster_request){ .action = RESTORE_CLUSTER_ACTION_START,
                                                             .is_confirmed = true },
                           &arena);
    assert_true(refused.state < RESTORE_CLUSTER_STATE_RUNNING);
    sim_bucket_options(bucket)->on_request = NULL;
    restore_admin_start(&here);
    await_restore(0);
    assert_int_equal(ask(RESTORE_CLUSTER_ACTION_STATUS).lost_offsets_backups, 0);
    assert_int_equal(committed("g", "events"), 25);
    end_world();
}

TEST(a_group_below_the_log_start_resumes_at_the_log_start)
{
    fill_small_cluster();
    assert_int_equal(blocking_delete_records(here.client, "events", 0, 28), 0);
    flotilla_run(here.f, QUIET_MS);
    restore_small_cluster();
    assert_int_equal(committed("g", "events"), 28);
    end_world();
}

static enum sim_bucket_fault hold_uploads_of(void *topic_id,
                                             const struct sim_bucket_request *request)
{
    return request->verb == BUCKET_PUT && strstr(request->key, topic_id) != NULL
               ? SIM_BUCKET_FAIL
               : SIM_BUCKET_NO_FAULT;
}

TEST(the_operator_can_choose_commits_that_are_newer_than_the_uploaded_records)
{
    char id[UUID_TEXT_SIZE];
    fill_small_cluster();
    uuid_to_text(cluster_topic_by_name(flotilla_broker(here.f, 1)->cluster, slice_of_text("events"))
                     ->topic_id,
                 id);
    sim_bucket_options(bucket)->on_request = hold_uploads_of;
    sim_bucket_options(bucket)->arg = id;
    assert_int_equal(blocking_produce_values(here.client, "events", 0, 30, 10), 0);
    commit("g", "events", 29);
    flotilla_run(here.f, 120000);
    lose_cluster(1);
    start_cluster(2, 1, 1, NULL);
    restore_admin_start_with(&here, (struct restore_cluster_request){
                                        .action = RESTORE_CLUSTER_ACTION_START,
                                        .uses_latest_offsets = true });
    await_restore(0);
    assert_int_equal(committed("g", "events"), 29);
    end_world();
}

/* Returns the offset of the batch. */
static int64_t produce_numbered(int64_t producer_id, int32_t sequence, const char *topic)
{
    const struct record record = { .timestamp_ms = env_wall_ms(flotilla_broker(here.f, 1)->env),
                                   .key = slice_of_text("key"),
                                   .value = slice_of_text("value") };
    const struct record_batch_options options = { producer_id, .base_sequence = sequence };
    int64_t offset = -1;
    assert_int_equal(blocking_produce(here.client, topic, 0,
                                      record_batch_new(NULL, &record, 1, options), &offset),
                     0);
    return offset;
}

/* Redpanda 15054: a new producer got the id of a restored one, and its first batches were dropped as
 * duplicates. */
TEST(an_idempotent_producer_loses_nothing_after_a_restore)
{
    static const char *const topics[] = { "events", "table" };
    begin_lost_cluster(1, 1);
    create_with("events", 1, (const char *[]){ TIERED, NULL });
    create_with("table", 1, (const char *[]){ TIERED, "cleanup.policy", "compact", NULL });
    int64_t old_id = kafka_init_producer(here.client, RESTORE_WAIT_MS);
    for (int i = 0; i < 6; i++)
        assert_int_equal(produce_numbered(old_id, i / 2, topics[i % 2]), i / 2);
    flotilla_run(here.f, QUIET_MS);
    restore_small_cluster();

    int64_t new_id = kafka_init_producer(here.client, RESTORE_WAIT_MS);
    assert_true(new_id > old_id);
    for (int i = 0; i < 2; i++) {
        int64_t offset = produce_numbered(new_id, 0, topics[i]);
        assert_true(offset >= 3 + GAP_BURST_OFFSETS);
        assert_int_equal(produce_numbered(new_id, 0, topics[i]), offset); /* a retry */
        /* The restored batches are in no producer table. */
        assert_int_equal(produce_numbered(old_id, 0, topics[i]), offset + 1);
    }
    end_world();
}

/* A legal value that is not the default, where there is one. */
static const char *unusual_value(const struct topic_option *o)
{
    static const char *const chosen[][2] = {
        { "cleanup.policy", "compact,delete" },
        { "compression.gzip.level", "9" },
        { "compression.type", "zstd" },
        { "flotilla.queue.sqs.deduplication.scope", "messageGroup" },
        { "flotilla.queue.sqs.throughput.limit", "perMessageGroupId" },
        { "flotilla.queue.sqs.tags", "\"team\":\"billing\",\"empty\":\"\"" },
        { "follower.replication.throttled.replicas", "0:1,1:2" },
        { "leader.replication.throttled.replicas", "*" },
        { "message.timestamp.type", "LogAppendTime" },
        { "min.cleanable.dirty.ratio", "1e-2" },
        { "min.compaction.lag.ms", "1" },
        { "remote.log.copy.disable", "false" },
        { "retention.bytes", "-9223372036854775808" },
        { "retention.ms", "-1" },
        { "unclean.leader.election.enable", "false" },
    };
    for (size_t i = 0; i < sizeof chosen / sizeof *chosen; i++)
        if (strcmp(o->name, chosen[i][0]) == 0) return chosen[i][1];
    if (o->type == TOPIC_OPTION_BOOLEAN) return "true";
    if (topic_option_is_validation(o)) return "RecordNameStrategy";
    return arena_printf(&arena, "%lld", (long long)o->max - 1);
}

/* As "name=value" lines, from the controllers' database. */
static const char *stored_settings(const char *topic)
{
    struct store *store = metadata_group_store(flotilla_controller(here.f, 1)->metadata);
    struct topic_row row;
    struct config_rows rows;
    const char *text = "";
    assert_int_equal(query_topic_by_name(store, &arena, slice_of_text(topic), &row), STATUS_OK);
    assert_int_equal(query_topic_configs(store, &arena, row.topic_id, &rows), STATUS_OK);
    for (size_t i = 0; i < rows.n; i++)
        text = arena_printf(&arena, "%s%s=%s\n", text, rows.at[i].name, rows.at[i].value);
    return text;
}

/* The numbered records name no schema. */
static void set_validation(const char *topic, const char *value)
{
    assert_int_equal(sysadmin_set(here.admin, SYSADMIN_TOPIC, topic, TOPIC_KEY_VALIDATION, value),
                     0);
    assert_int_equal(sysadmin_set(here.admin, SYSADMIN_TOPIC, topic, TOPIC_VALUE_VALIDATION, value),
                     0);
    flotilla_run(here.f, 1000);
}

/* Redpanda 13727: a topic with certain settings could not be restored. */
TEST(every_topic_setting_is_restored)
{
    begin_lost_cluster(1, 1);
    create_with("all", 1,
                (const char *[]){ "retention.ms", "-1", "remote.storage.enable", "false", NULL });
    for (size_t i = 0; i < topic_options_count(); i++) {
        const struct topic_option *o = topic_option(i);
        /* set_validation could not contradict it. */
        if (topic_option_has_confluent_name(o) && o->type == TOPIC_OPTION_BOOLEAN) continue;
        /* A compacted topic cannot be a queue. test_restore_recovery_point.c restores one. */
        if (strcmp(o->name, TOPIC_QUEUE_RETENTION) == 0) continue;
        if (strcmp(o->name, TOPIC_FENCED_BY) == 0) continue; /* the topic would take no record */
        /* Only a new topic can get it, and not a compacted one. */
        if (strcmp(o->name, "flotilla.queue.deduplicate") == 0) continue;
        /* Only an SNS topic and a queue can have these. test_storm_feeds.c restores both. */
        if (strcmp(o->name, "flotilla.queue.sns.created.ms") == 0) continue;
        if (strcmp(o->name, TOPIC_QUEUE_SUBSCRIPTIONS) == 0) continue;
        if (sysadmin_set(here.admin, SYSADMIN_TOPIC, "all", o->name, unusual_value(o)) != 0)
            fail_msg("%s cannot be set to %s", o->name, unusual_value(o));
    }
    create_with("timers", 1,
                (const char *[]){ STAGING_DELIVER_TO, "all", STAGING_CHECK_MAX, "3", NULL });
    assert_int_equal(sysadmin_set(here.admin, SYSADMIN_BROKER, "", "log.retention.ms", "777000"),
                     0);
    set_validation("all", "false");
    assert_int_equal(produce_numbered(-1, -1, "all"), 0);
    set_validation("all", "true");
    flotilla_run(here.f, QUIET_MS);
    const char *all = stored_settings("all"), *timers = stored_settings("timers");
    restore_small_cluster();

    assert_string_equal(stored_settings("all"), all);
    assert_string_equal(stored_settings("timers"), timers);
    assert_int_equal(cluster_topic_defaults(flotilla_broker(here.f, 1)->cluster)->retention_ms,
                     777000);
    set_validation("all", "false");
    assert_int_equal(produce_numbered(-1, -1, "all"), 1 + GAP_BURST_OFFSETS);
    end_world();
}

static enum sim_bucket_fault refuse_deletions(void *arg, const struct sim_bucket_request *request)
{
    bool is_held = request->verb == BUCKET_DELETE || (arg != NULL && strstr(request->key, arg));
    return is_held ? SIM_BUCKET_FAIL : SIM_BUCKET_NO_FAULT;
}

TEST(a_deleted_topic_does_not_return_and_its_purge_is_finished)
{
    static char held[][20] = { BACKUP_METADATA_KEY, "/deleted" }; /* only the other one tells */
    for (size_t i = 0; i < 2; i++) {
        char why[256], prefix[UUID_TEXT_SIZE];
        fill_small_cluster();
        const struct cluster *cluster = flotilla_broker(here.f, 1)->cluster;
        uuid_to_text(cluster_topic_by_name(cluster, slice_of_text("events"))->topic_id, prefix);
        sim_bucket_options(bucket)->on_request = refuse_deletions;
        sim_bucket_options(bucket)->arg = held[i];
        assert_int_equal(kafka_delete_topic(here.client, "events", 5000, why), 0);
        flotilla_run(here.f, QUIET_MS);
        assert_true(sim_bucket_objects(bucket, prefix, NULL) > 1);
        restore_small_cluster();

        flotilla_run(here.f, QUIET_MS);
        cluster = flotilla_broker(here.f, 1)->cluster;
        assert_null(cluster_topic_by_name(cluster, slice_of_text("events")));
        assert_int_equal(sim_bucket_objects(bucket, prefix, NULL), 1); /* the marker */
        end_world();
    }
}

/* To that broker, the partitions have no objects and the groups no offsets. */
TEST(a_broker_with_another_bucket_delays_the_restore_and_loses_nothing)
{
    fill_small_cluster();
    lose_cluster(1);
    start_cluster(2, 1, 1, NULL);
    struct sim_bucket *other = sim_bucket_new(1);
    restore_admin_start(&here);
    flotilla_kill(here.f, BROKER(1), SIM_POWER_LOSS);
    flotilla_start(here.f, BROKER(1));
    sim_bucket_attach(other, flotilla_process(here.f, BROKER(1)));
    flotilla_run(here.f, 30000);
    expect_words(ask(RESTORE_CLUSTER_ACTION_STATUS).detail, "events-0 is not (broker 1: ");

    flotilla_kill(here.f, BROKER(1), SIM_POWER_LOSS);
    flotilla_start(here.f, BROKER(1));
    await_restore(0);
    assert_int_equal(check_records("events", "v", false), 30);
    assert_int_equal(committed("g", "events"), 25);
    end_world();
    sim_bucket_free(other);
}

TEST(a_former_owner_that_still_runs_is_fenced_and_its_last_backup_is_replaced)
{
    fill_small_cluster();
    struct served_cluster former = here;
    const struct flotilla_opts opts = { ONE_BROKER, .bucket = bucket,
                                        .controller_sets = { "remote.upload_every=1s" },
                                        .broker_sets = { "remote.upload_every=1s" } };
    here = served_cluster_start(flotilla_new_beside(former.f, "new-", &opts));
    restore_admin_start_with(&here,
                             (struct restore_cluster_request){
                                 .action = RESTORE_CLUSTER_ACTION_START, .is_forced = true });
    restore_admin_await(&here);
    assert_int_equal(blocking_produce_values(here.client, "events", 0, 30, 5), 0);
    flotilla_run(here.f, 3000);
    assert_int_equal(blocking_produce_values(former.client, "events", 0, 900, 20), 0);
    create(former.client, "late", 1, 1);
    flotilla_run(here.f, 200000);
    assert_int_equal(bucket_health(flotilla_broker(former.f, 1)->node.bucket).outcome,
                     BUCKET_FENCED);
    assert_true(ask(RESTORE_CLUSTER_ACTION_PREVIEW).preview->is_own);
    served_cluster_free(&former);

    restore_small_cluster();
    assert_int_equal(check_values("events"), 35);
    end_world();
}

static void begin_with_rare_uploads(void)
{
    arena_init(&arena, SIZE_MAX);
    bucket = sim_bucket_new(1);
    here = served_cluster_start(
        flotilla_new(1, &(struct flotilla_opts){ ONE_BROKER, .bucket = bucket }));
    flotilla_run(here.f, 2000);
    create_with("events", 1, (const char *[]){ TIERED, "retention.ms", "100000", NULL });
    flotilla_run(here.f, 20000);
}

TEST(a_changed_setting_is_backed_up_long_before_the_next_upload)
{
    begin_with_rare_uploads();
    assert_int_equal(sysadmin_set(here.admin, SYSADMIN_TOPIC, "events", "retention.ms", "-1"), 0);
    flotilla_run(here.f, 3000);
    const char *settings = stored_settings("events");
    restore_small_cluster();
    assert_string_equal(stored_settings("events"), settings);
    end_world();
}

static enum sim_bucket_fault count_backups(void *count, const struct sim_bucket_request *request)
{
    *(int *)count += request->verb == BUCKET_PUT && strcmp(request->key, BACKUP_METADATA_KEY) == 0;
    return SIM_BUCKET_NO_FAULT;
}

TEST(routine_changes_start_no_backup_and_constant_changes_few)
{
    int backups = 0;
    begin_with_rare_uploads();
    sim_bucket_options(bucket)->on_request = count_backups;
    sim_bucket_options(bucket)->arg = &backups;
    flotilla_kill(here.f, BROKER(1), SIM_POWER_LOSS);
    flotilla_start(here.f, BROKER(1));
    flotilla_settle(here.f, RESTORE_WAIT_MS);
    flotilla_run(here.f, 3000);
    assert_int_equal(backups, 0);
    for (int i = 0; i < 150; i++) {
        assert_int_equal(sysadmin_set(here.admin, SYSADMIN_TOPIC, "events", "retention.ms",
                                      i % 2 == 0 ? "-1" : "100000"),
                         0);
        flotilla_run(here.f, 1000);
    }
    assert_in_range(backups, 60, 80);
    end_world();
}

TEST(restored_records_outlast_their_retention_time_for_a_while)
{
    fill_small_cluster();
    assert_int_equal(sysadmin_set(here.admin, SYSADMIN_TOPIC, "events", "retention.ms", "60000"),
                     0);
    flotilla_run(here.f, 3000);
    flotilla_kill(here.f, BROKER(1), SIM_POWER_LOSS);
    lose_cluster(1);
    start_cluster(2, 1, 1, "log.retention.check.interval.ms=500ms");
    flotilla_run(here.f, 120000);
    restore_admin_start(&here);
    await_restore(0);
    flotilla_run(here.f, 5000);
    assert_int_equal(blocking_log_start(here.client, "events", 0), 0);
    flotilla_run(here.f, 20000);
    assert_int_equal(blocking_log_start(here.client, "events", 0), 30);
    end_world();
}

TEST(the_preview_counts_what_retention_will_delete)
{
    fill_small_cluster();
    assert_int_equal(ask(RESTORE_CLUSTER_ACTION_PREVIEW).preview->default_retention_topics, 1);
    assert_int_equal(sysadmin_set(here.admin, SYSADMIN_TOPIC, "events", "retention.ms", "60000"),
                     0);
    flotilla_run(here.f, 3000);
    assert_int_equal(ask(RESTORE_CLUSTER_ACTION_PREVIEW).preview->topics.at->expired_offsets, 0);
    flotilla_kill(here.f, BROKER(1), SIM_POWER_LOSS);
    flotilla_run(here.f, 60000);
    assert_int_equal(ask(RESTORE_CLUSTER_ACTION_PREVIEW).preview->topics.at->expired_offsets, 30);
    end_world();
}

TEST(the_preview_counts_what_the_period_of_a_queue_will_delete)
{
    fill_small_cluster();
    assert_int_equal(sysadmin_set(here.admin, SYSADMIN_TOPIC, "events", TOPIC_QUEUE_RETENTION,
                                  "true"),
                     0);
    assert_int_equal(sysadmin_set(here.admin, SYSADMIN_TOPIC, "events", TOPIC_QUEUE_PERIOD,
                                  "60000"),
                     0);
    flotilla_run(here.f, 3000);
    assert_int_equal(ask(RESTORE_CLUSTER_ACTION_PREVIEW).preview->topics.at->expired_offsets, 0);
    flotilla_kill(here.f, BROKER(1), SIM_POWER_LOSS);
    flotilla_run(here.f, 60000);
    assert_int_equal(ask(RESTORE_CLUSTER_ACTION_PREVIEW).preview->topics.at->expired_offsets, 30);
    end_world();
}

TEST(a_shorter_default_retention_of_new_brokers_deletes_nothing)
{
    fill_small_cluster();
    assert_int_equal(ask(RESTORE_CLUSTER_ACTION_PREVIEW).preview->topics.at->expired_offsets, 0);
    lose_cluster(1);
    start_cluster(2, 1, 1, "log.retention.ms=1000");
    flotilla_run(here.f, 60000); /* its clock begins where the lost cluster's did */
    assert_int_equal(ask(RESTORE_CLUSTER_ACTION_PREVIEW).preview->topics.at->expired_offsets, 0);
    end_world();
}

static bool is_blocked_by(const char *words)
{
    struct restore_cluster_response a = ask(RESTORE_CLUSTER_ACTION_START);
    return !restore_admin_is_running(&here) &&
           contains(a.preview != NULL ? a.preview->obstacle : a.error_message, words);
}

TEST(a_restore_that_cannot_succeed_says_why_and_changes_nothing)
{
    begin_lost_cluster(1, 3);
    assert_true(is_blocked_by("there is no such object"));
    create(here.client, "wide", 1, 3);
    flotilla_run(here.f, 5000);
    assert_true(is_blocked_by("this cluster's own"));

    lose_cluster(1);
    start_cluster(2, 1, 1, NULL);
    assert_true(
        is_blocked_by("topic wide: Replication factor: 3 larger than available brokers: 1"));
    create(here.client, "mine", 1, 1);
    flotilla_run(here.f, 5000);
    assert_true(is_blocked_by("this cluster has 1 topic"));
    sim_bucket_find(bucket, BACKUP_METADATA_KEY)->bytes[100] ^= 1;
    assert_true(is_blocked_by("corrupt"));
    assert_int_equal(sim_bucket_counts(bucket).requests[BUCKET_PUT], 0);
    end_world();
}
