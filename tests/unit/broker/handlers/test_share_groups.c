/* The coordinator of share groups and the settings of groups as clients see them, on virtual time. */
#include <stdio.h>

#include "broker/share/share_limits.h"
#include "common/base/queue_names.h"
#include "controller/controller.h"
#include "proto/config_resource.h"
#include "proto/gen/api_versions.h"
#include "proto/gen/consumer_group_heartbeat.h"
#include "proto/gen/describe_configs.h"
#include "proto/gen/describe_share_group_offsets.h"
#include "proto/gen/incremental_alter_configs.h"
#include "proto/gen/join_group.h"
#include "proto/gen/list_groups.h"
#include "proto/gen/offset_commit.h"
#include "proto/gen/share_group_describe.h"
#include "tests/lib/c/test.h"
#include "tests/unit/broker/handlers/share_group_fixture.h"

#define SETTINGS(...) ((const char *const[]){ __VA_ARGS__, NULL })

enum { ALL = (1 << PARTITIONS) - 1, SOURCE_DEFAULT = 5, SOURCE_GROUP = 8 };

static int setup(void **state)
{
    *state = calloc(1, sizeof(struct scene));
    scene_begin(*state, 1);
    return 0;
}

static int teardown(void **state)
{
    scene_end(*state);
    free(*state);
    return 0;
}

static struct consumer join(struct scene *s, const char *id, const char *topic)
{
    struct consumer m = { .id = id };
    assert_int_equal(heartbeat(s, &m, topic), 0);
    return m;
}

static void beat(struct scene *s, struct consumer *m)
{
    assert_int_equal(heartbeat(s, m, NULL), 0);
}

static struct share_group_describe_group describe(struct scene *s)
{
    struct slice id = slice_of_text("g");
    struct share_group_describe_request q = { .group_ids = { .at = &id, .n = 1 } };
    struct share_group_describe_response a;
    assert_true(ask(s, "share_group_describe", 1, &q, &a));
    return a.groups.at[0];
}

static struct describe_share_group_offsets_topic_result_array all_offsets(struct scene *s)
{
    struct describe_share_group_offsets_group g = { slice_of_text("g"), { .is_null = true } };
    struct describe_share_group_offsets_request q = { .groups = { .at = &g, .n = 1 } };
    struct describe_share_group_offsets_response a;
    assert_true(ask(s, "describe_share_group_offsets", 1, &q, &a));
    assert_int_equal(a.groups.at->error_code, 0);
    return a.groups.at->topics;
}

static void kill_coordinator(struct scene *s)
{
    int old = s->coordinator;
    flotilla_kill(s->f, BROKER(old), SIM_KILL);
    flotilla_run(s->f, 3000);
    flotilla_start(s->f, BROKER(old));
    flotilla_run(s->f, 1000);
}

/* Returns the broker of the topic's only replica, which is not the group's coordinator. */
static int create_unreplicated(struct scene *s, char name[8])
{
    for (int i = 0;; i++) {
        snprintf(name, 8, "u%d", i % 100);
        assert_int_equal(kafka_create_topic(s->k, name, 1, 1, SETTLE_MS, NULL), 0);
        fill_partition(s, name, 0);
        int leader = flotilla_partition_leader(s->f, name, 0);
        if (leader != flotilla_partition_leader(s->f, CONSUMER_OFFSETS_TOPIC, 0)) return leader;
    }
}

/* ---- members ---- */

TEST(every_member_of_a_small_group_gets_every_partition)
{
    struct scene *s = *state;
    struct consumer m[6] = { join(s, "a", "t") };
    assert_int_equal(m[0].partitions, ALL);
    assert_int_equal(m[0].interval_ms, 5000);
    assert_int_equal(start_offset(s, "t", 2), 0);
    beat(s, &m[0]);
    assert_false(m[0].was_told);

    m[1] = join(s, "b", "t");
    beat(s, &m[0]);
    assert_int_equal(m[0].partitions & m[1].partitions, ALL);
    const char *ids[] = { "a", "b", "c", "d", "e", "f" };
    for (int i = 2; i < 6; i++) m[i] = join(s, ids[i], "t");
    for (int i = 0; i < 6; i++) {
        beat(s, &m[i]);
        assert_int_equal(m[i].partitions, ALL);
    }

    for (int i = 1; i < 6; i++) assert_int_equal(leave(s, &m[i]), 0);
    beat(s, &m[0]);
    assert_int_equal(m[0].partitions, ALL);
    struct share_group_describe_group g = describe(s);
    assert_true(slice_equal_text(g.state, "Stable"));
    assert_int_equal(g.members.n, 1);
    assert_int_equal(g.members.at->member_epoch, m[0].epoch);
    assert_true(slice_equal_text(g.members.at->subscribed_topic_names.at[0], "t"));
    assert_int_equal(g.members.at->assignment.topic_partitions.at->partitions.n, PARTITIONS);
}

TEST(invalid_heartbeats_get_kafkas_errors_and_a_lost_response_is_repeated)
{
    struct scene *s = *state;
    assert_int_equal(heartbeat(s, &(struct consumer){ .id = "a", .epoch = 1 }, NULL),
                     KAFKA_GROUP_ID_NOT_FOUND);
    assert_int_equal(heartbeat(s, &(struct consumer){ .id = "a" }, NULL), KAFKA_INVALID_REQUEST);
    assert_int_equal(heartbeat(s, &(struct consumer){ .id = "" }, "t"), KAFKA_INVALID_REQUEST);
    assert_int_equal(describe(s).error_code, KAFKA_GROUP_ID_NOT_FOUND);
    struct consumer a = join(s, "a", "t");
    assert_int_equal(heartbeat(s, &(struct consumer){ .id = "b", .epoch = 1 }, NULL),
                     KAFKA_UNKNOWN_MEMBER_ID);
    assert_int_equal(heartbeat(s, &(struct consumer){ .id = "a", .epoch = a.epoch + 1 }, NULL),
                     KAFKA_FENCED_MEMBER_EPOCH);

    const char *others[] = { "b", "c" };
    for (int i = 0; i < 2; i++) {
        struct consumer response_is_lost = a;
        join(s, others[i], "t");
        beat(s, &response_is_lost);
    }
    beat(s, &a);
    assert_true(a.was_told);
    assert_int_equal(a.partitions, ALL);
}

TEST(a_large_group_assigns_once_a_second_and_ends_at_group_max_size)
{
    struct scene *s = *state;
    char ids[40][8];
    struct consumer last;
    for (int i = 0; i < 40; i++) {
        snprintf(ids[i], sizeof ids[i], "m%d", i);
        last = join(s, ids[i], "t");
        if (i < 32) assert_int_equal(last.partitions, ALL);
    }
    assert_int_equal(last.partitions, 0);
    assert_int_equal(last.interval_ms, 500);
    assert_int_equal(heartbeat(s, &(struct consumer){ .id = "one more" }, "t"),
                     KAFKA_GROUP_MAX_SIZE_REACHED);
    flotilla_run(s->f, 1000);
    beat(s, &last);
    assert_int_equal(__builtin_popcount(last.partitions), 1);
}

TEST(a_new_coordinator_keeps_members_and_expires_the_silent_one)
{
    struct scene *s = *state;
    share_admin_configure_group(s->k, "g",
                                SETTINGS("share.session.timeout.ms", "8000",
                                         "share.heartbeat.interval.ms", "1000"));
    struct consumer a = join(s, "a", "t"), b = join(s, "b", "t");
    beat(s, &a);
    struct consumer before = a;
    kill_coordinator(s);
    beat(s, &a);
    assert_int_equal(a.epoch, before.epoch);
    assert_false(a.was_told);
    assert_int_equal(a.interval_ms, 1000);
    for (int i = 0; i < 20 && describe(s).members.n > 1; i++) {
        flotilla_run(s->f, 1000);
        beat(s, &a);
    }
    assert_int_equal(a.partitions, ALL);
    assert_int_equal(heartbeat(s, &b, NULL), KAFKA_UNKNOWN_MEMBER_ID);
}

TEST(added_partitions_start_at_their_beginning_and_deleted_topics_are_dropped)
{
    struct scene *s = *state;
    struct consumer m = join(s, "a", "later");
    assert_int_equal(m.topics_n, 0);
    assert_int_equal(kafka_create_topic(s->k, "later", 1, 3, SETTLE_MS, NULL), 0);
    for (int i = 0; i < 2; i++, flotilla_run(s->f, 500)) beat(s, &m);
    assert_int_equal(m.partitions, 1);

    assert_int_equal(kafka_grow_topic(s->k, "later", 2, SETTLE_MS, NULL), 0);
    fill_partition(s, "later", 1);
    for (int i = 0; i < 2; i++, flotilla_run(s->f, 500)) beat(s, &m);
    assert_int_equal(m.partitions, 3);
    assert_int_equal(start_offset(s, "later", 1), 0);

    assert_int_equal(kafka_delete_topic(s->k, "later", SETTLE_MS, NULL), 0);
    flotilla_run(s->f, 500);
    beat(s, &m);
    assert_int_equal(m.topics_n, 0);
    assert_int_equal(all_offsets(s).n, 0);
    assert_int_equal(heartbeat(s, &m, "t"), 0);
    assert_int_equal(m.partitions, ALL);
}

TEST(a_partition_without_a_leader_is_assigned_once_it_has_its_state)
{
    struct scene *s = *state;
    char topic[8];
    int leader = create_unreplicated(s, topic);
    flotilla_kill(s->f, BROKER(leader), SIM_KILL);
    struct consumer m = join(s, "a", topic);
    assert_int_equal(m.topics_n, 0);
    assert_int_equal(m.interval_ms, 500);
    flotilla_start(s->f, BROKER(leader));
    flotilla_run(s->f, 5000);
    beat(s, &m);
    assert_int_equal(m.partitions, 1);
}

enum { COMMIT_DELAY_MS = 400 };

static void expect_no_response_before_the_commit(struct scene *s)
{
    flotilla_run(s->f, COMMIT_DELAY_MS / 2);
    assert_false(s->question.is_done);
    share_admin_delay_commits(s->k, 0);
}

TEST(a_member_gets_its_epoch_only_after_its_record_has_committed)
{
    struct scene *s = *state;
    join(s, "a", "t"); /* so that the next member waits for no partition */
    share_admin_delay_commits(s->k, COMMIT_DELAY_MS);
    s->during_request = expect_no_response_before_the_commit;
    join(s, "b", "t");
}

/* ---- offsets and deletion ---- */

TEST(the_start_follows_share_auto_offset_reset)
{
    struct scene *s = *state;
    share_admin_configure_group(s->k, "g", SETTINGS("share.auto.offset.reset", "earliest"));
    struct consumer m = join(s, "a", "t");
    assert_int_equal(start_offset(s, "t", 0), 0);
    assert_int_equal(leave(s, &m), 0);
    assert_int_equal(delete_group(s), 0);

    assert_int_equal(reset(s, "t", 0, INT64_MAX), 0); /* it is limited to the end */
    int64_t old_end = start_offset(s, "t", 0);
    share_admin_configure_group(s->k, "g", SETTINGS("share.auto.offset.reset", "by_duration:PT3S"));
    flotilla_run(s->f, 4000);
    fill_partition(s, "t", 0);
    assert_int_equal(reset(s, "t", 0, -1), 0);
    assert_int_equal(start_offset(s, "t", 0), old_end);
}

TEST(offsets_of_an_empty_group_are_reset_described_and_deleted)
{
    struct scene *s = *state;
    assert_int_equal(delete_offsets(s, "t"), KAFKA_GROUP_ID_NOT_FOUND);
    assert_int_equal(reset(s, "t", 1, 7), 0);
    assert_true(slice_equal_text(describe(s).state, "Empty"));
    assert_int_equal(reset(s, "t", PARTITIONS, 0), KAFKA_UNKNOWN_TOPIC_OR_PARTITION);
    assert_int_equal(reset(s, "missing", 0, 0), KAFKA_UNKNOWN_TOPIC_OR_PARTITION);
    struct describe_share_group_offsets_partition_result p = all_offsets(s).at->partitions.at[1];
    assert_int_equal(p.start_offset, 7);
    assert_true(p.lag >= RECORDS - 7);

    struct consumer m = join(s, "a", "t");
    assert_int_equal(start_offset(s, "t", 1), 7);
    assert_int_equal(reset(s, "t", 1, 0), KAFKA_NON_EMPTY_GROUP);
    assert_int_equal(delete_offsets(s, "t"), KAFKA_NON_EMPTY_GROUP);
    assert_int_equal(delete_group(s), KAFKA_NON_EMPTY_GROUP);
    assert_int_equal(leave(s, &m), 0);

    assert_int_equal(delete_offsets(s, "t"), 0);
    assert_int_equal(start_offset(s, "t", 1), -1);
    assert_int_equal(all_offsets(s).n, 0);
    assert_int_equal(delete_offsets(s, "t"), KAFKA_UNKNOWN_TOPIC_OR_PARTITION);
}

TEST(a_deleted_group_leaves_no_state_and_its_successor_starts_where_it_stopped)
{
    struct scene *s = *state;
    assert_int_equal(reset(s, "t", 0, 3), 0);
    assert_int_equal(delete_group(s), 0);
    for (int32_t i = 0; i < PARTITIONS; i++) assert_int_equal(start_offset(s, "t", i), -1);
    assert_int_equal(describe(s).error_code, KAFKA_GROUP_ID_NOT_FOUND);
    assert_int_equal(delete_group(s), KAFKA_GROUP_ID_NOT_FOUND);
    assert_int_equal(join(s, "a", "t").partitions, ALL);
    assert_int_equal(start_offset(s, "t", 0), 3);
}

TEST(each_reset_replaces_the_one_before)
{
    struct scene *s = *state;
    for (int64_t offset = 3; offset > 0; offset--) {
        assert_int_equal(reset(s, "t", 0, offset), 0);
        assert_int_equal(start_offset(s, "t", 0), offset);
    }
}

/* The coordinator has to load the group again before the partition's leader can confirm anything. */
static void restart_coordinator_and_leader(struct scene *s, int leader)
{
    flotilla_kill(s->f, BROKER(s->coordinator), SIM_KILL);
    flotilla_start(s->f, BROKER(leader));
    flotilla_start(s->f, BROKER(s->coordinator));
    flotilla_run(s->f, 8000);
}

TEST(an_unconfirmed_deletion_is_finished_by_the_next_coordinator)
{
    struct scene *s = *state;
    char topic[8];
    int leader = create_unreplicated(s, topic);
    assert_int_equal(reset(s, topic, 0, 5), 0);
    flotilla_kill(s->f, BROKER(leader), SIM_KILL);
    assert_int_equal(delete_offsets(s, topic), KAFKA_REQUEST_TIMED_OUT);
    restart_coordinator_and_leader(s, leader);
    assert_int_equal(start_offset(s, topic, 0), -1);
}

TEST(an_unconfirmed_reset_is_finished_by_the_next_coordinator)
{
    struct scene *s = *state;
    char topic[8];
    int leader = create_unreplicated(s, topic);
    flotilla_kill(s->f, BROKER(leader), SIM_KILL);
    assert_int_equal(reset(s, topic, 0, 5), KAFKA_REQUEST_TIMED_OUT);
    assert_int_equal(all_offsets(s).at->partitions.at->error_code, KAFKA_LEADER_NOT_AVAILABLE);
    restart_coordinator_and_leader(s, leader);
    assert_int_equal(start_offset(s, topic, 0), 5);
}

/* Each partition that a request names costs a call to its leader, with a copy of the group id. */
TEST(describing_offsets_stops_at_the_memory_limit_of_a_request)
{
    enum { ID_BYTES = 32000, PARTITIONS_MAX = LIMIT_REQUEST_ARENA_BYTES / ID_BYTES };
    struct scene *s = *state;
    char *text = malloc(ID_BYTES);
    struct slice id = slice_of(memset(text, 'g', ID_BYTES), ID_BYTES), name = slice_of_text("t");
    struct alter_share_group_offsets_partition start = { 0, 5 };
    struct alter_share_group_offsets_topic altered = { name, { .at = &start, .n = 1 } };
    struct alter_share_group_offsets_request alter = { id, { .at = &altered, .n = 1 } };
    struct alter_share_group_offsets_response alter_response;
    assert_true(ask(s, "alter_share_group_offsets", 0, &alter, &alter_response));

    int32_t *zeros = calloc(PARTITIONS_MAX + 1, sizeof *zeros);
    struct describe_share_group_offsets_topic topic = { name, { .at = zeros, .n = 2 } };
    struct describe_share_group_offsets_group group = { id, { .at = &topic, .n = 1 } };
    struct describe_share_group_offsets_request q = { .groups = { .at = &group, .n = 1 } };
    struct describe_share_group_offsets_response a;
    assert_true(ask(s, "describe_share_group_offsets", 1, &q, &a));
    assert_int_equal(a.groups.at->topics.at->partitions.at[1].start_offset, 5);
    topic.partitions.n = PARTITIONS_MAX + 1;
    assert_false(ask(s, "describe_share_group_offsets", 1, &q, &a));
    assert_non_null(sim_process_trace_find(flotilla_process(s->f, BROKER(s->coordinator)),
                                           "exceeds the memory limit of one request"));
    free(zeros);
    free(text);
}

TEST(a_group_stays_until_every_partition_has_deleted_its_state)
{
    struct scene *s = *state;
    char topic[8];
    int leader = create_unreplicated(s, topic);
    assert_int_equal(reset(s, topic, 0, 5), 0);
    flotilla_kill(s->f, BROKER(leader), SIM_KILL);
    assert_int_equal(delete_group(s), KAFKA_COORDINATOR_NOT_AVAILABLE);
    assert_int_equal(describe(s).error_code, 0);
    flotilla_start(s->f, BROKER(leader));
    assert_int_equal(delete_group(s), 0);
    assert_int_equal(start_offset(s, topic, 0), -1);
}

/* A forced recovery of __consumer_offsets leaves partitions with epochs above the coordinator's. */
TEST(a_reset_takes_effect_in_a_partition_with_a_higher_state_epoch)
{
    struct scene *s = *state;
    struct share_call call = { .action = SHARE_ACTION_RESET,
                               .group_id = slice_of_text("g"),
                               .state_epoch = 1000000,
                               .start_offset = 9,
                               .start_timestamp_ms = -1 };
    assert_int_equal(share_admin_call(s->k, "t", 0, &call, NULL), 0);
    assert_int_equal(reset(s, "t", 0, 2), 0);
    assert_int_equal(start_offset(s, "t", 0), 2);
}

TEST(a_group_expires_only_when_it_has_neither_members_nor_state)
{
    struct scene *s = *state;
    assert_int_equal(reset(s, "t", 0, 3), 0);
    flotilla_run(s->f, 75000);
    assert_int_equal(start_offset(s, "t", 0), 3);
    assert_int_equal(describe(s).error_code, 0);
    assert_int_equal(kafka_delete_topic(s->k, "t", SETTLE_MS, NULL), 0);
    flotilla_run(s->f, 11000);
    assert_int_equal(describe(s).error_code, KAFKA_GROUP_ID_NOT_FOUND);
}

TEST(a_change_that_exceeds_a_batch_fails_and_leaves_the_group_working)
{
    enum { NAMES = 100, NAME_BYTES = 240 };
    struct scene *s = *state;
    struct consumer a = join(s, "a", "t");
    share_admin_configure_topic(s->k, CONSUMER_OFFSETS_TOPIC,
                                SETTINGS("max.message.bytes", "10000"));
    char *text = calloc(NAMES, NAME_BYTES);
    struct slice *names = calloc(NAMES, sizeof *names);
    for (size_t i = 0; i < NAMES; i++) {
        snprintf(text + i * NAME_BYTES, NAME_BYTES, "%zu", i);
        names[i] = slice_of(text + i * NAME_BYTES, NAME_BYTES);
    }
    struct share_group_heartbeat_request q = { .group_id = slice_of_text("g"),
                                               .member_id = slice_of_text("b"),
                                               .subscribed_topic_names = { .at = names,
                                                                           .n = NAMES } };
    struct share_group_heartbeat_response response;
    assert_true(ask(s, "share_group_heartbeat", 1, &q, &response));
    assert_int_equal(response.error_code, KAFKA_UNKNOWN_SERVER_ERROR);
    free(names);
    free(text);
    flotilla_run(s->f, 200);
    beat(s, &a);
    assert_int_equal(a.partitions, ALL);
    assert_int_equal(describe(s).members.n, 1);
}

/* ---- other kinds of group ---- */

/* The group "look" commits as the CLI does. */
static int16_t commit_offset_of(struct scene *s, const char *group, int64_t offset)
{
    const char *metadata = strcmp(group, "look") == 0 ? CLI_COMMIT_METADATA : "";
    struct offset_commit_partition p = { .committed_offset = offset,
                                         .committed_metadata = slice_of_text(metadata) };
    struct offset_commit_topic t = { .name = slice_of_text("t"),
                                     .partitions = { .at = &p, .n = 1 } };
    struct offset_commit_request q;
    struct offset_commit_response a;
    offset_commit_request_init(&q);
    q.group_id = slice_of_text(group);
    q.topics = (struct offset_commit_topic_array){ .at = &t, .n = 1 };
    assert_true(ask(s, "offset_commit", 9, &q, &a));
    return a.topics.at->partitions.at->error_code;
}

TEST(a_default_group_skips_the_history_only_of_a_topic_that_a_group_has_read)
{
    struct scene *s = *state;
    assert_int_equal(kafka_create_topic(s->k, "unread", 1, 3, SETTLE_MS, NULL), 0);
    fill_partition(s, "unread", 0);
    assert_int_equal(commit_offset_of(s, "look", 1), 0);
    assert_int_equal(commit_offset_of(s, "readers", RECORDS), 0);
    join(s, "a", "t");
    join(s, "b", "unread");
    assert_int_equal(start_offset(s, "t", 0), RECORDS);
    assert_int_equal(start_offset(s, "unread", 0), 0);
}

TEST(a_look_or_a_deleted_group_does_not_make_a_default_group_skip_the_backlog)
{
    struct scene *s = *state;
    struct share_call other = { .group_id = slice_of_text("other"),
                                .start_offset = -1,
                                .start_timestamp_ms = -1 };
    assert_int_equal(share_admin_call(s->k, "t", 0, &other, NULL), KAFKA_NONE);
    other.action = SHARE_ACTION_DELETE;
    other.state_epoch++;
    assert_int_equal(share_admin_call(s->k, "t", 0, &other, NULL), KAFKA_NONE);
    assert_int_equal(commit_offset_of(s, "look", RECORDS), 0);
    join(s, "a", "t");
    for (int32_t i = 0; i < PARTITIONS; i++) assert_int_equal(start_offset(s, "t", i), 0);
}

TEST(an_explicit_latest_skips_the_records_of_an_unread_topic)
{
    struct scene *s = *state;
    share_admin_configure_group(s->k, "g", SETTINGS("share.auto.offset.reset", "latest"));
    join(s, "a", "t");
    assert_true(start_offset(s, "t", 0) >= RECORDS);
}

TEST(a_topic_that_is_newer_than_the_subscription_starts_at_its_beginning)
{
    struct scene *s = *state;
    struct share_call other = { .group_id = slice_of_text("other"),
                                .start_offset = -1,
                                .start_timestamp_ms = -1 };
    struct consumer m = join(s, "a", "later");
    assert_int_equal(kafka_create_topic(s->k, "later", 1, 3, SETTLE_MS, NULL), 0);
    fill_partition(s, "later", 0);
    assert_int_equal(share_admin_call(s->k, "later", 0, &other, NULL), KAFKA_NONE);
    for (int i = 0; i < 2; i++, flotilla_run(s->f, 500)) beat(s, &m);
    assert_int_equal(start_offset(s, "later", 0), 0);
}

TEST(a_group_without_members_remembers_its_subscription_to_a_missing_topic)
{
    struct scene *s = *state;
    struct share_call other = { .action = SHARE_ACTION_RESET,
                                .group_id = slice_of_text("other"),
                                .start_offset = RECORDS,
                                .start_timestamp_ms = -1 };
    struct consumer m = join(s, "a", "later");
    assert_int_equal(leave(s, &m), 0);
    assert_int_equal(kafka_create_topic(s->k, "later", 1, 3, SETTLE_MS, NULL), 0);
    fill_partition(s, "later", 0);
    assert_int_equal(share_admin_call(s->k, "later", 0, &other, NULL), KAFKA_NONE);
    assert_int_equal(share_admin_call(s->k, "t", 0, &other, NULL), KAFKA_NONE);
    join(s, "a", "later");
    assert_int_equal(start_offset(s, "later", 0), 0);
    join(s, "b", "t"); /* which is older than the subscription */
    assert_int_equal(start_offset(s, "t", 0), RECORDS);
}

static struct consumer_group_heartbeat_response join_as_consumer(struct scene *s)
{
    struct slice topic = slice_of_text("t");
    struct consumer_group_heartbeat_request q = { .group_id = slice_of_text("g"),
                                                  .member_id = slice_of_text("c"),
                                                  .rebalance_timeout_ms = 1000,
                                                  .subscribed_topic_names = { .at = &topic,
                                                                              .n = 1 } };
    struct consumer_group_heartbeat_response a;
    assert_true(ask(s, "consumer_group_heartbeat", 1, &q, &a));
    return a;
}

static int16_t join_as_classic(struct scene *s)
{
    struct join_group_protocol protocol = { slice_of_text("range"), slice_of_text("") };
    struct join_group_request q;
    struct join_group_response a;
    join_group_request_init(&q);
    q.group_id = slice_of_text("g");
    q.session_timeout_ms = 10000;
    q.protocol_type = slice_of_text("consumer");
    q.protocols = (struct join_group_protocol_array){ .at = &protocol, .n = 1 };
    assert_true(ask(s, "join_group", 9, &q, &a));
    return a.error_code;
}

TEST(an_id_belongs_either_to_a_share_group_or_to_a_consumer_group)
{
    struct scene *s = *state;
    struct list_groups_response listed;
    assert_int_equal(reset(s, "t", 0, 0), 0);
    assert_int_equal(commit_offset_of(s, "g", 1), KAFKA_GROUP_ID_NOT_FOUND);
    assert_int_equal(join_as_consumer(s).error_code, KAFKA_GROUP_ID_NOT_FOUND);
    assert_int_equal(join_as_classic(s), KAFKA_INCONSISTENT_GROUP_PROTOCOL);
    assert_true(ask(s, "list_groups", 5, &(struct list_groups_request){ 0 }, &listed));
    assert_int_equal(listed.groups.n, 1);
    assert_true(slice_equal_text(listed.groups.at->group_type, "share"));
    assert_true(slice_equal_text(listed.groups.at->group_state, "Empty"));

    assert_int_equal(delete_group(s), 0);
    assert_int_equal(commit_offset_of(s, "g", 1), 0);
    assert_int_equal(heartbeat(s, &(struct consumer){ .id = "a" }, "t"), KAFKA_GROUP_ID_NOT_FOUND);
    assert_int_equal(reset(s, "t", 0, 0), KAFKA_GROUP_ID_NOT_FOUND);
}

/* ---- settings ---- */

/* A null value deletes the setting. */
static struct incremental_alter_configs_resource_result set(struct scene *s, const char *name,
                                                            const char *value)
{
    struct incremental_alter_configs_config config = { .name = slice_of_text(name),
                                                       .operation = (int8_t)(value == NULL),
                                                       .value = slice_of_text(value) };
    struct incremental_alter_configs_resource resource = { CONFIG_RESOURCE_GROUP,
                                                           slice_of_text("g"),
                                                           { .at = &config, .n = 1 } };
    struct incremental_alter_configs_request q = { .resources = { .at = &resource, .n = 1 } };
    struct incremental_alter_configs_response a;
    assert_true(ask(s, "incremental_alter_configs", 1, &q, &a));
    return a.responses.at[0];
}

static void assert_setting(struct scene *s, const char *name, const char *value, int8_t source)
{
    struct slice key = slice_of_text(name);
    struct describe_configs_resource resource = { CONFIG_RESOURCE_GROUP,
                                                  slice_of_text("g"),
                                                  { .at = &key, .n = 1 } };
    struct describe_configs_request q = { .resources = { .at = &resource, .n = 1 } };
    struct describe_configs_response a;
    assert_true(ask(s, "describe_configs", 4, &q, &a));
    assert_true(slice_equal_text(a.results.at->configs.at->value, value));
    assert_int_equal(a.results.at->configs.at->source, source);
}

TEST(settings_are_checked_and_outlive_a_restart_without_controllers)
{
    struct scene *s = *state;
    assert_int_equal(set(s, "share.nonsense", "1").error_code, KAFKA_INVALID_CONFIG);
    assert_int_equal(set(s, "share.ordering", "random").error_code, KAFKA_INVALID_CONFIG);
    assert_int_equal(set(s, "share.session.timeout.ms", "2000").error_code, KAFKA_INVALID_CONFIG);
    assert_int_equal(set(s, "share.ordering", "key").error_code, 0);
    assert_int_equal(set(s, "share.delivery.count.limit", " 9").error_code, 0);
    assert_int_equal(set(s, "share.ordering", NULL).error_code, 0);
    assert_setting(s, "share.ordering", "none", SOURCE_DEFAULT);
    assert_setting(s, "share.delivery.count.limit", "9", SOURCE_GROUP);

    flotilla_run(s->f, 6000);
    flotilla_kill(s->f, CONTROLLER(1), SIM_KILL);
    flotilla_kill(s->f, BROKER(1), SIM_KILL);
    flotilla_start(s->f, BROKER(1));
    flotilla_run(s->f, 1000);
    const struct cluster *cached = flotilla_broker(s->f, 1)->cluster;
    assert_int_equal(cluster_group_config(cached, slice_of_text("g"))->delivery_count_limit, 9);
    assert_int_equal(cluster_group_config(cached, slice_of_text("h"))->delivery_count_limit, -1);
}

TEST(only_a_new_path_for_dead_letters_starts_to_copy_records)
{
    static const char topic[] = "errors.deadletterqueue.topic.name";
    static const char copy[] = "errors.deadletterqueue.copy.record.enable";
    struct scene *s = *state;
    assert_setting(s, "share.delivery.count.limit", "-1", SOURCE_DEFAULT);
    assert_int_equal(set(s, topic, "dlq.a").error_code, 0);
    assert_setting(s, copy, "true", SOURCE_GROUP);
    assert_setting(s, "share.delivery.count.limit", "5", SOURCE_DEFAULT);
    assert_int_equal(set(s, copy, NULL).error_code, 0);
    assert_int_equal(set(s, topic, "dlq.b").error_code, 0);
    assert_setting(s, copy, "false", SOURCE_DEFAULT);
}

TEST(a_consumer_protocol_group_uses_its_own_timeouts)
{
    struct scene *s = *state;
    assert_int_equal(set(s, "consumer.session.timeout.ms", "3000").error_code, 0);
    assert_int_equal(join_as_consumer(s).heartbeat_interval_ms, 1000);
    assert_int_equal(set(s, "consumer.heartbeat.interval.ms", "2000").error_code, 0);
    assert_int_equal(join_as_consumer(s).heartbeat_interval_ms, 2000);
    assert_int_equal(delete_group(s), KAFKA_NON_EMPTY_GROUP);
    flotilla_run(s->f, 3500);
    assert_int_equal(delete_group(s), 0);
}

/* ---- feature level 1 ---- */

static void call_partition_1(struct scene *s, enum share_action action, int group_number)
{
    char id[16];
    snprintf(id, sizeof id, "other%d", group_number);
    struct share_call call = { .action = action,
                               .group_id = slice_of_text(id),
                               .state_epoch = action == SHARE_ACTION_DELETE ? 2 : 1,
                               .start_timestamp_ms = -1 };
    assert_int_equal(share_admin_call(s->k, "t", 1, &call, NULL), KAFKA_NONE);
}

TEST(a_group_gets_an_error_until_a_full_partition_has_room_for_it)
{
    struct scene *s = *state;
    struct consumer m = { .id = "a" };
    for (int i = 0; i < SHARE_GROUPS_MAX; i++) call_partition_1(s, SHARE_ACTION_INITIALIZE, i);
    assert_int_equal(heartbeat(s, &m, "t"), KAFKA_GROUP_MAX_SIZE_REACHED);
    assert_int_equal(describe(s).members.n, 0);
    assert_int_equal(reset(s, "t", 1, 0), KAFKA_GROUP_MAX_SIZE_REACHED);
    assert_int_equal(reset(s, "t", 0, 0), KAFKA_NONE);
    call_partition_1(s, SHARE_ACTION_DELETE, 0);
    flotilla_run(s->f, 6000);
    assert_int_equal(join(s, "a", "t").partitions, ALL);
}

TEST_FIXTURE(setup, teardown)
