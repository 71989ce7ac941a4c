/* flotilla mirror return after the clusters have changed while they were apart. */
#include "broker/partition/partition_gap.h"
#include "common/storage/durable.h"
#include "proto/gen/find_coordinator.h"
#include "proto/gen/init_producer_id.h"
#include "proto/gen/join_group.h"
#include "tests/lib/c/test.h"
#include "tests/sim/cluster/consumed_log.h"
#include "tests/sim/cluster/gapless_recovery.h"
#include "tests/sim/cluster/mirror_offsets.h"
#include "tests/sim/cluster/mirror_story.h"
#include "tests/sim/cluster/sim_operator.h"
#include "tests/sim/cluster/sim_trimmer.h"

#define PRIMARY SOURCE
#define STANDBY TARGET
#define RETURN                                                                                     \
    "mirror return m --to " SOURCE_PREFIX "controller1:9190 --tails /tails --yes --timeout 90s"

static bool recovery_leaves_gap;

static int end_story(void **state)
{
    recovery_leaves_gap = false;
    return mirror_story_end(state);
}

TEST_FIXTURE(NULL, end_story)

static void require(struct served_cluster *c, const char *command)
{
    struct sim_operator op = { c->f, .admin = c->admin };
    if (operator_runs(&op, "%s", command) != 0) fail_msg("%s: %s", command, op.error);
}

static void create_standby(void)
{
    require(STANDBY,
            "mirror create m " SOURCE_PREFIX "broker1:9092 --standby --wait --timeout 60s");
}

static void fail_over(void)
{
    require(STANDBY, "mirror failover m --yes --timeout 60s");
}

/* Unlike a failover it leaves no gap, so the lost offsets can be used again. */
static void promote(void)
{
    require(STANDBY, "mirror promote m --wait --yes --timeout 60s --leave-source-writable");
}

static struct env *operator_env(void)
{
    return sim_process_env(sysadmin_process(STANDBY->admin));
}

static void count_lines(void *lines, const char *name, bool is_folder)
{
    struct buf *file;
    const char *path = arena_printf(&arena, "/tails/%s", name);
    assert_int_equal(durable_read(operator_env(), path, MIB(1), &file), STATUS_OK);
    struct slice text = buf_slice(file);
    for (size_t i = 0; i < text.n; i++) *(int *)lines += text.at[i] == '\n';
    buf_unref(file);
}

static int saved_records(void)
{
    int lines = 0;
    env_path_list(operator_env(), "/tails", count_lines, &lines);
    return lines;
}

TEST(records_that_the_standby_has_trimmed_do_not_stop_the_return)
{
    mirror_story_begin(1, NULL, NULL);
    fill(PRIMARY, "t", 1);
    create_standby();
    fail_over();
    assert_int_equal(blocking_produce_values(STANDBY->client, "t", 0, 10, 10), 0);
    int64_t end = blocking_log_end(STANDBY->client, "t", 0);
    assert_int_equal(blocking_delete_records(STANDBY->client, "t", 0, end - 5), 0);
    require(STANDBY, RETURN);
    assert_int_equal(blocking_log_start(PRIMARY->client, "t", 0), end - 5);
    assert_int_equal(blocking_log_end(PRIMARY->client, "t", 0), end);
}

TEST(return_waits_for_an_election_on_the_standby_but_not_for_a_lost_partition)
{
    mirror_story_begin(1, NULL, &(struct flotilla_opts){ .controllers = 1, .brokers = 3 });
    fill(PRIMARY, "t", 1);
    require(STANDBY, "mirror create m " SOURCE_PREFIX
                     "broker1:9092 --standby --replication-factor 3 --wait --timeout 60s");
    fail_over();
    struct sim_operator op = { STANDBY->f, .admin = STANDBY->admin };
    for (int n = 1; n <= 2; n++) flotilla_kill(STANDBY->f, BROKER(n), SIM_KILL);
    flotilla_run(STANDBY->f, 20000);
    assert_int_equal(operator_runs(&op, RETURN), 1);
    expect_words(slice_of_text(op.error), "Nothing was changed");
    for (int n = 1; n <= 2; n++) flotilla_start(STANDBY->f, BROKER(n));
    flotilla_settle(STANDBY->f, PATIENCE_MS);
    flotilla_run(STANDBY->f, 20000);
    int leader = flotilla_partition_leader(STANDBY->f, "t", 0);
    flotilla_kill(STANDBY->f, BROKER(leader), SIM_POWER_LOSS);
    flotilla_start(STANDBY->f, BROKER(leader));
    require(STANDBY, RETURN);
    assert_int_equal(produce_one(PRIMARY, "t"), 0);
}

static int check_standby(void)
{
    struct sim_operator op = { STANDBY->f, .admin = STANDBY->admin };
    return operator_runs(&op, "mirror status m --check");
}

TEST(standby_fails_its_check_until_an_interrupted_return_is_finished)
{
    mirror_story_begin(1, NULL, NULL);
    fill(PRIMARY, "t", 1);
    create_standby();
    fail_over();
    assert_int_equal(produce_one(STANDBY, "t"), 0);
    require(STANDBY, RETURN " --no-promote");
    flotilla_run(STANDBY->f, TWO_ROUNDS_MS);
    assert_int_equal(check_standby(), 0);
    require(PRIMARY, "mirror promote m-return --wait --yes --timeout 60s");
    assert_int_equal(produce_one(PRIMARY, "t"), 0);
    EVENTUALLY(check_standby() == 1);
    expect_words(findings(), "flotilla mirror return");
    require(STANDBY, RETURN);
    assert_int_equal(check_standby(), 0);
}

/* Whether the dry run succeeds with a finding that has these words. */
static bool plan_says(const char *words)
{
    struct sim_operator op = { STANDBY->f, .admin = STANDBY->admin };
    json_t *plan = operator_reads(&op, RETURN " --dry-run --json");
    char *text = json_dumps(plan, 0);
    bool is_found = strstr(text, words) != NULL;
    free(text);
    json_decref(plan);
    return is_found;
}

TEST(default_that_differs_is_named_and_does_not_stop_the_return)
{
    mirror_story_begin(1, NULL, NULL);
    require(STANDBY, "cluster config set log.retention.ms 1d");
    fill(PRIMARY, "t", 1);
    create_standby();
    fail_over();
    assert_false(plan_says("log.retention.ms"));
    fill(STANDBY, "new", 1);
    assert_true(plan_says("log.retention.ms"));
    require(STANDBY, RETURN);
}

static bool has_acl(struct served_cluster *c, const char *user, const char *topic)
{
    struct sim_operator op = { c->f, .admin = c->admin };
    return operator_runs(&op, "acl delete %s --operation read --topic %s --dry-run", user, topic) ==
           0;
}

TEST(standby_that_was_created_again_follows_the_acls_of_its_earlier_mirror)
{
    mirror_story_begin(1, NULL, NULL);
    fill(PRIMARY, "t", 1);
    require(PRIMARY, "acl add reader --operation read --topic t");
    create_standby();
    EVENTUALLY(has_acl(STANDBY, "reader", "t"));
    fail_over();
    require(STANDBY, "mirror delete m --yes");
    require(STANDBY, "topic delete t --yes --wait");
    create_standby();
    flotilla_run(STANDBY->f, TWO_ROUNDS_MS);
    require(PRIMARY, "acl delete reader --operation read --topic t --yes");
    EVENTUALLY(!has_acl(STANDBY, "reader", "t"));
}

TEST(old_cluster_removes_no_acl_of_a_topic_that_was_promoted_by_name)
{
    mirror_story_begin(1, NULL, NULL);
    fill(PRIMARY, "moved", 1);
    fill(PRIMARY, "copied", 1);
    require(PRIMARY, "acl add reader --operation read --topic moved");
    require(PRIMARY, "acl add reader --operation read --topic copied");
    start_mirror("", ""); /* as migrate does */
    require(STANDBY, "mirror status m --wait --timeout 60s");
    EVENTUALLY(has_acl(STANDBY, "reader", "copied"));
    require(STANDBY, "mirror promote m moved --wait --yes --timeout 60s");
    require(PRIMARY, "acl delete reader --operation read --topic moved --yes");
    require(PRIMARY, "acl delete reader --operation read --topic copied --yes");
    EVENTUALLY(!has_acl(STANDBY, "reader", "copied"));
    assert_true(has_acl(STANDBY, "reader", "moved"));
}

TEST(old_cluster_changes_no_group_setting_or_quota_after_a_promotion_by_name)
{
    mirror_story_begin(1, NULL, NULL);
    fill(PRIMARY, "moved", 1);
    fill(PRIMARY, "copied", 1);
    require(PRIMARY,
            "group config workers --set share.delivery.count.limit=7 --set share.ordering=key");
    require(PRIMARY, "quota set --for-user app producer_byte_rate=1MiB");
    start_mirror("", ""); /* as migrate does */
    require(STANDBY, "mirror status m --wait --timeout 60s");
    require(STANDBY, "mirror promote m moved --wait --yes --timeout 60s");
    require(PRIMARY, "group config workers --unset share.ordering");
    require(PRIMARY, "quota delete --for-user app");
    flotilla_run(STANDBY->f, 2 * TWO_ROUNDS_MS);
    assert_int_equal(describe()->quotas, 1);
    assert_true(has_text(&describe()->notes, "left out 1 changes of quotas"));
    assert_true(has_text(&describe()->notes, "group workers: topics are already promoted"));
}

TEST(producer_that_writes_twice_a_minute_stops_the_return)
{
    mirror_story_begin(1, NULL, NULL);
    struct sim_operator op = { STANDBY->f, .admin = STANDBY->admin };
    fill(PRIMARY, "t", 1);
    create_standby();
    fail_over();
    struct kafka_writer *w =
        kafka_writer_new(PRIMARY->client, "w", "t", 0, (struct sim_range){ 30000, 30000 });
    flotilla_run(PRIMARY->f, 65000);
    assert_int_equal(operator_runs(&op, RETURN " --force --dry-run"), 1);
    kafka_writer_stop(w);
    require(STANDBY, RETURN " --dry-run");
}

TEST(pauses_between_old_records_do_not_stop_the_return)
{
    mirror_story_begin(1, NULL, NULL);
    fill(PRIMARY, "t", 1);
    create_standby();
    fail_over();
    for (int i = 0; i < 2; i++) {
        flotilla_run(PRIMARY->f, 120000);
        assert_int_equal(blocking_produce_values(PRIMARY->client, "t", 0, 10, 1), 0);
    }
    require(STANDBY, RETURN);
    assert_int_equal(saved_records(), 2);
}

TEST(producer_that_has_shown_no_pause_yet_stops_the_return)
{
    mirror_story_begin(1, NULL, NULL);
    struct sim_operator op = { STANDBY->f, .admin = STANDBY->admin };
    fill(PRIMARY, "t", 1);
    create_standby();
    fail_over();
    assert_int_equal(produce_one(PRIMARY, "t"), 0);
    struct kafka_writer *w =
        kafka_writer_new(PRIMARY->client, "w", "t", 0, (struct sim_range){ 55000, 55000 });
    flotilla_run(PRIMARY->f, 1000);
    assert_int_equal(operator_runs(&op, RETURN " --dry-run"), 1);
    kafka_writer_stop(w);
}

/* The member stays for longer than any test runs. */
static void add_member(struct served_cluster *c, const char *group)
{
    struct join_group_protocol protocol = { slice_of_text("range"), slice_of("", 0) };
    struct join_group_request q = { .group_id = slice_of_text(group),
                                    .session_timeout_ms = 900000,
                                    .rebalance_timeout_ms = 900000,
                                    .member_id = slice_of_text(""),
                                    .protocol_type = slice_of_text("consumer"),
                                    .protocols = { .at = &protocol, .n = 1 } };
    struct join_group_response a;
    CALL(c, 1, API_JOIN_GROUP, join_group, 3, &q, &a);
    assert_int_equal(a.error_code, 0);
}

static void fail_over_beside_other_topics(void)
{
    mirror_story_begin(1, NULL, NULL);
    fill(PRIMARY, "t", 1);
    fill(PRIMARY, "logs", 1);
    fill(STANDBY, "own", 1);
    require(STANDBY, "mirror create m " SOURCE_PREFIX
                     "broker1:9092 --topic t --standby --wait --timeout 60s");
    fail_over();
    mirror_offsets_commit(PRIMARY, "indexer", "logs", 0, 5);
}

TEST(groups_that_read_no_mirrored_topic_do_not_stop_the_return)
{
    fail_over_beside_other_topics();
    mirror_offsets_commit(STANDBY, "local", "own", 0, 5);
    add_member(PRIMARY, "indexer");
    add_member(PRIMARY, "without-offsets");
    add_member(STANDBY, "local");
    assert_false(plan_says("indexer"));
    require(STANDBY, RETURN);
}

TEST(group_that_also_reads_a_mirrored_topic_stops_the_return)
{
    fail_over_beside_other_topics();
    struct sim_operator op = { STANDBY->f, .admin = STANDBY->admin };
    mirror_offsets_commit(PRIMARY, "indexer", "t", 0, 5);
    add_member(PRIMARY, "indexer");
    assert_int_equal(operator_runs(&op, RETURN " --dry-run"), 1);
    expect_words(slice_of_text(op.error), "members of the primary's groups");
}

TEST(return_does_not_claim_to_save_a_tail_that_the_primary_has_deleted)
{
    mirror_story_begin(1, NULL, NULL);
    fill(PRIMARY, "t", 1);
    create_standby();
    fail_over();
    assert_int_equal(blocking_produce_values(PRIMARY->client, "t", 0, 10, 10), 0);
    assert_int_equal(blocking_delete_records(PRIMARY->client, "t", 0, 17), 0);
    assert_true(plan_says("(3 offsets) is saved"));
    assert_true(plan_says("already deleted 7 offsets"));
    require(STANDBY, RETURN);
    assert_int_equal(saved_records(), 3);
}

static bool inherits_retention(struct served_cluster *c, const char *topic)
{
    const struct cluster_topic *found =
        cluster_topic_by_name(flotilla_broker(c->f, 1)->cluster, slice_of_text(topic));
    for (size_t i = 0; i < found->configs_n; i++)
        if (strcmp(found->configs[i].name, TOPIC_INHERITED_PREFIX "retention.ms") == 0) return true;
    return false;
}

TEST(topics_follow_the_defaults_of_the_primary_again_after_a_return)
{
    mirror_story_begin(1, NULL, NULL);
    require(STANDBY, "cluster config set log.retention.ms 30d");
    fill(PRIMARY, "continued", 1);
    fill(PRIMARY, "diverged", 1);
    create_standby();
    fail_over();
    assert_int_equal(produce_one(PRIMARY, "diverged"), 0);
    fill(STANDBY, "new", 1);
    require(STANDBY, RETURN " --force");
    assert_false(inherits_retention(PRIMARY, "continued"));
    assert_false(inherits_retention(PRIMARY, "diverged"));
    assert_true(inherits_retention(PRIMARY, "new"));
    assert_true(inherits_retention(STANDBY, "continued"));
}

TEST(resumed_return_accepts_a_share_group_whose_topic_has_grown)
{
    mirror_story_begin(1, NULL, NULL);
    fill(PRIMARY, "t", 1);
    require(PRIMARY, "group reset workers t --share --to beginning --yes");
    create_standby();
    fail_over();
    require(STANDBY, "topic grow t 2 --wait");
    assert_int_equal(produce_one(PRIMARY, "t"), 0);
    require(STANDBY, RETURN " --no-promote");
    require(STANDBY, RETURN);
}

static const struct flotilla_opts three_brokers = { .controllers = 1, .brokers = 3 };

/* Broker 1 has been down since offset 10. The cluster loses the later offsets. It uses them again,
 * unless recovery_leaves_gap is set. */
static void recover_from_broker_1(struct served_cluster *c, uint32_t rewritten)
{
    for (int n = 2; n <= 3; n++) flotilla_kill(c->f, BROKER(n), SIM_POWER_LOSS);
    flotilla_start(c->f, BROKER(1));
    flotilla_run(c->f, PATIENCE_MS);
    if (!recovery_leaves_gap) next_recovery_leaves_no_gap(c->f);
    require(c, "partition recover t-0 --from 1 --force");
    await_end(c, "t", 10);
    flotilla_start_all(c->f);
    flotilla_settle(c->f, PATIENCE_MS);
    if (rewritten > 0) EVENTUALLY(blocking_produce_values(c->client, "t", 0, 100, rewritten) == 0);
}

/* Both clusters get the offsets 0 to 19, but broker 1 of the given one only the first ten. */
static void copy_twenty_offsets(struct served_cluster *c)
{
    mirror_story_begin(1, c == PRIMARY ? &three_brokers : NULL,
                       c == STANDBY ? &three_brokers : NULL);
    fill(PRIMARY, "t", 1);
    create_standby();
    flotilla_run(c->f, 2000);
    flotilla_kill(c->f, BROKER(1), SIM_POWER_LOSS);
    EVENTUALLY(blocking_produce_values(PRIMARY->client, "t", 0, 10, 10) == 0);
    await_end(STANDBY, "t", 20);
}

static void rewrite_on_the_primary(uint32_t rewritten)
{
    copy_twenty_offsets(PRIMARY);
    require(STANDBY, "mirror pause m");
    recover_from_broker_1(PRIMARY, rewritten);
}

static void rewrite_on_the_standby(uint32_t rewritten)
{
    copy_twenty_offsets(STANDBY);
    fail_over();
    recover_from_broker_1(STANDBY, rewritten);
}

TEST(copied_offset_is_limited_to_where_the_promoted_log_lost_its_end)
{
    copy_twenty_offsets(STANDBY);
    mirror_offsets_commit(PRIMARY, "idle", "t", 0, 20);
    EVENTUALLY(mirror_offsets_read(STANDBY, "idle", "t", 0) == 20);
    promote();
    recover_from_broker_1(STANDBY, 30);
    assert_int_equal(mirror_offsets_read(STANDBY, "idle", "t", 0), 10);
    flotilla_run(STANDBY->f, 60000); /* the mirror still copies the group */
    assert_int_equal(mirror_offsets_read(STANDBY, "idle", "t", 0), 10);
}

TEST(copied_offset_returns_once_the_mirror_has_filled_a_shortened_log_again)
{
    copy_twenty_offsets(STANDBY);
    mirror_offsets_commit(PRIMARY, "idle", "t", 0, 20);
    EVENTUALLY(mirror_offsets_read(STANDBY, "idle", "t", 0) == 20);
    for (int n = 2; n <= 3; n++) flotilla_kill(STANDBY->f, BROKER(n), SIM_POWER_LOSS);
    flotilla_start(STANDBY->f, BROKER(1));
    flotilla_run(STANDBY->f, PATIENCE_MS);
    require(STANDBY, "partition recover t-0 --from 1 --force");
    flotilla_start_all(STANDBY->f);
    flotilla_settle(STANDBY->f, PATIENCE_MS);
    await_end(STANDBY, "t", 20);
    EVENTUALLY(mirror_offsets_read(STANDBY, "idle", "t", 0) == 20);
}

static void expect_return_to_save(int records)
{
    require(STANDBY, RETURN);
    assert_int_equal(saved_records(), records);
    require(STANDBY, "mirror verify m");
}

static void expect_return_to_continue(void)
{
    struct uuid id = mirror_admin_topic(STANDBY, "t", &arena)->source_topic_id;
    require(STANDBY, RETURN);
    assert_true(uuid_equal(id, mirror_admin_topic(STANDBY, "t", &arena)->source_topic_id));
}

static void expect_saved(uint32_t rewritten)
{
    rewrite_on_the_primary(rewritten);
    fail_over();
    expect_return_to_save((int)rewritten);
}

TEST(tail_begins_where_a_longer_log_of_the_primary_differs)
{
    expect_saved(15);
}

TEST(tail_begins_where_a_shorter_log_of_the_primary_differs)
{
    expect_saved(5);
}

TEST(log_that_differs_but_has_the_same_end_is_not_continued)
{
    expect_saved(10);
}

TEST(log_whose_difference_only_the_epochs_show_stops_the_return)
{
    rewrite_on_the_primary(10);
    fail_over();
    assert_int_equal(blocking_delete_records(STANDBY->client, "t", 0, 20), 0);
    struct sim_operator op = { STANDBY->f, .admin = STANDBY->admin };
    assert_int_equal(operator_runs(&op, RETURN), 1);
    expect_words(slice_of_text(op.error), "1 blocker");
    require(PRIMARY, "topic delete t --yes --wait");
    require(STANDBY, RETURN);
}

TEST(records_below_the_end_of_a_kept_copy_are_saved)
{
    rewrite_on_the_primary(5);
    require(STANDBY, "mirror resume m");
    await_blocked(STANDBY, "t", MIRROR_REASON_DIVERGED, "");
    require(STANDBY, "mirror resume m --keep --yes");
    flotilla_run(STANDBY->f, 5000);
    fail_over();
    expect_return_to_save(5);
}

TEST(records_that_the_standby_has_lost_are_saved)
{
    rewrite_on_the_standby(0);
    expect_return_to_save(10);
}

TEST(records_that_the_standby_has_replaced_are_saved)
{
    rewrite_on_the_standby(15);
    expect_return_to_save(10);
}

static size_t records_on_the_primary(void)
{
    struct consumed_log log = consumed_log_read(PRIMARY->client, "t", 0, ISOLATION_COMMITTED);
    size_t records = log.records.n;
    consumed_log_close(&log);
    return records;
}

TEST(tail_behind_the_gap_of_a_recovered_primary_is_saved)
{
    recovery_leaves_gap = true;
    expect_saved(5);
    assert_int_equal(records_on_the_primary(), 20);
}

TEST(records_in_the_gap_of_a_recovered_standby_are_saved)
{
    recovery_leaves_gap = true;
    rewrite_on_the_standby(15);
    expect_return_to_save(10);
    assert_int_equal(records_on_the_primary(), 25);
}

TEST(copied_offset_moves_to_the_end_of_a_recovery_gap)
{
    recovery_leaves_gap = true;
    copy_twenty_offsets(STANDBY);
    mirror_offsets_commit(PRIMARY, "idle", "t", 0, 20);
    EVENTUALLY(mirror_offsets_read(STANDBY, "idle", "t", 0) == 20);
    promote();
    recover_from_broker_1(STANDBY, 30);
    int64_t end = blocking_log_end(STANDBY->client, "t", 0);
    assert_true(end > GAP_BURST_OFFSETS);
    assert_int_equal(mirror_offsets_read(STANDBY, "idle", "t", 0), end - 30);
}

TEST(records_that_the_standby_loses_during_the_return_are_saved)
{
    mirror_story_begin(1, NULL, &three_brokers);
    fill(PRIMARY, "t", 1);
    create_standby();
    promote();
    require(STANDBY, RETURN " --no-promote");
    flotilla_kill(STANDBY->f, BROKER(1), SIM_POWER_LOSS);
    EVENTUALLY(blocking_produce_values(STANDBY->client, "t", 0, 10, 10) == 0);
    await_end(PRIMARY, "t", 20);
    recover_from_broker_1(STANDBY, 3);
    expect_return_to_save(10);
}

TEST(idle_continued_log_is_compared_again_after_a_restart)
{
    copy_twenty_offsets(STANDBY);
    fail_over();
    require(STANDBY, RETURN " --no-promote");
    flotilla_kill(PRIMARY->f, BROKER(1), SIM_POWER_LOSS);
    recover_from_broker_1(STANDBY, 10);
    assert_int_equal(produce_one(STANDBY, "t"), 0);
    flotilla_start(PRIMARY->f, BROKER(1));
    flotilla_settle(PRIMARY->f, PATIENCE_MS);
    expect_return_to_save(10);
}

static void expect_blocker(void)
{
    struct sim_operator op = { STANDBY->f, .admin = STANDBY->admin };
    assert_int_equal(operator_runs(&op, RETURN), 1);
    expect_words(slice_of_text(op.error), "1 blocker");
}

TEST(replaced_batch_inside_which_both_logs_start_stops_the_return)
{
    rewrite_on_the_standby(15);
    assert_int_equal(blocking_delete_records(PRIMARY->client, "t", 0, 15), 0);
    assert_int_equal(blocking_delete_records(STANDBY->client, "t", 0, 15), 0);
    expect_blocker();
    require(PRIMARY, "topic delete t --yes --wait");
    expect_return_to_save(0);
}

TEST(replaced_batch_inside_which_the_standby_starts_stops_the_return)
{
    rewrite_on_the_standby(15);
    assert_int_equal(blocking_delete_records(STANDBY->client, "t", 0, 15), 0);
    expect_blocker();
}

TEST(replaced_batch_at_which_both_logs_start_is_saved)
{
    rewrite_on_the_standby(15);
    assert_int_equal(blocking_delete_records(PRIMARY->client, "t", 0, 10), 0);
    assert_int_equal(blocking_delete_records(STANDBY->client, "t", 0, 10), 0);
    expect_return_to_save(10);
}

TEST(log_is_continued_if_the_standby_starts_inside_its_last_batch)
{
    mirror_story_begin(1, NULL, NULL);
    fill(PRIMARY, "t", 1);
    assert_int_equal(blocking_delete_records(PRIMARY->client, "t", 0, 5), 0);
    create_standby();
    fail_over();
    assert_int_equal(blocking_delete_records(STANDBY->client, "t", 0, 7), 0);
    expect_return_to_continue();
}

/* ---- logs that are trimmed while a command reads them ---- */

static int run_while_trimming(struct sim_operator *op, const char *command,
                              struct served_cluster *c, int32_t partition, uint64_t pause_ms)
{
    return trimmer_run_beside(op, command, flotilla_broker(c->f, 1), "t", partition, pause_ms);
}

TEST(records_that_vanish_unread_during_the_watch_stop_the_return)
{
    mirror_story_begin(1, NULL, NULL);
    struct sim_operator op = { STANDBY->f, .admin = STANDBY->admin };
    fill(PRIMARY, "t", 1);
    create_standby();
    fail_over();
    assert_int_equal(produce_one(PRIMARY, "t"), 0);
    struct kafka_writer *w =
        kafka_writer_new(PRIMARY->client, "w", "t", 0, (struct sim_range){ 4500, 4500 });
    assert_int_equal(run_while_trimming(&op, RETURN " --dry-run", PRIMARY, 0, 5), 1);
    expect_words(slice_of_text(op.error), "1 blocker");
    kafka_writer_stop(w);
    require(STANDBY, RETURN);
}

TEST(standby_that_is_trimmed_while_the_logs_are_compared_has_not_diverged)
{
    enum { PARTITIONS = 12 }; /* the starts of all are listed before the first is read */
    mirror_story_begin(1, NULL, NULL);
    struct sim_operator op = { STANDBY->f, .admin = STANDBY->admin };
    create(PRIMARY->client, "t", PARTITIONS, -1);
    for (int32_t p = 0; p < PARTITIONS; p++)
        EVENTUALLY(blocking_produce_values(PRIMARY->client, "t", p, 0, 10) == 0);
    create_standby();
    fail_over();
    uint64_t begun_ms = now_ms();
    require(STANDBY, RETURN " --dry-run");
    uint64_t pause_ms = ((now_ms() - begun_ms) / 10) + 1;
    if (run_while_trimming(&op, RETURN " --dry-run", STANDBY, PARTITIONS - 1, pause_ms) != 0)
        fail_msg("%s", op.error);
}

/* ---- logs that end with an aborted transaction ---- */

static bool has_producer_id(struct init_producer_id_response *a)
{
    struct find_coordinator_request finding = { .key = slice_of_text("x"), .key_type = 1 };
    struct find_coordinator_response found; /* creates __transaction_state */
    struct init_producer_id_request q = { finding.key, .transaction_timeout_ms = PATIENCE_MS,
                                          .producer_id = -1, .producer_epoch = -1 };
    CALL(PRIMARY, 1, API_FIND_COORDINATOR, find_coordinator, 3, &finding, &found);
    if (found.error_code != 0) return false;
    CALL(PRIMARY, found.node_id, API_INIT_PRODUCER_ID, init_producer_id, 5, &q, a);
    return a->error_code == 0;
}

static void open_a_transaction(void)
{
    struct init_producer_id_response id;
    struct record record = { .timestamp_ms = env_wall_ms(operator_env()),
                             .value = slice_of_text("aborted") };
    EVENTUALLY(has_producer_id(&id));
    struct record_batch_options options = { id.producer_id, id.producer_epoch, 0,
                                            BATCH_TRANSACTIONAL };
    EVENTUALLY(blocking_produce_as(PRIMARY->client, "x", "t", 0,
                                   record_batch_new(NULL, &record, 1, options), NULL) == 0);
}

/* It takes two offsets on the primary. */
static void abort_a_transaction(void)
{
    struct init_producer_id_response id;
    open_a_transaction();
    EVENTUALLY(has_producer_id(&id));
}

static void replace_an_aborted_transaction_on_the_standby(const char *policy)
{
    mirror_story_begin(1, NULL, &three_brokers);
    fill(PRIMARY, "t", 1);
    create_standby();
    flotilla_run(STANDBY->f, 2000);
    flotilla_kill(STANDBY->f, BROKER(1), SIM_POWER_LOSS);
    abort_a_transaction();
    await_end(STANDBY, "t", 12);
    promote();
    recover_from_broker_1(STANDBY, 5);
    require(STANDBY, arena_printf(&arena, "topic config t --set cleanup.policy=%s", policy));
}

TEST(records_that_replace_an_aborted_transaction_on_the_standby_reach_the_primary)
{
    replace_an_aborted_transaction_on_the_standby("delete");
    expect_blocker();
    require(PRIMARY, "topic delete t --yes --wait");
    require(STANDBY, RETURN);
    assert_int_equal(records_on_the_primary(), 15);
    assert_int_equal(saved_records(), 0);
}

TEST(log_whose_aborted_end_lies_in_the_gap_of_a_recovered_standby_returns)
{
    recovery_leaves_gap = true;
    replace_an_aborted_transaction_on_the_standby("delete");
    expect_return_to_save(0);
    assert_int_equal(records_on_the_primary(), 15);
}

TEST(records_that_replace_an_aborted_transaction_in_a_compacted_topic_stop_the_return)
{
    replace_an_aborted_transaction_on_the_standby("compact");
    expect_blocker();
}

static void open_a_transaction_after_losing_two_records(void)
{
    mirror_story_begin(1, &three_brokers, NULL);
    fill(PRIMARY, "t", 1);
    create_standby();
    flotilla_run(PRIMARY->f, 2000);
    flotilla_kill(PRIMARY->f, BROKER(1), SIM_POWER_LOSS);
    EVENTUALLY(blocking_produce_values(PRIMARY->client, "t", 0, 10, 2) == 0);
    await_end(STANDBY, "t", 12);
    fail_over();
    recover_from_broker_1(PRIMARY, 0);
    open_a_transaction();
}

TEST(open_transaction_whose_marker_would_hide_lost_records_stops_the_return)
{
    open_a_transaction_after_losing_two_records();
    expect_blocker();
    await_end(PRIMARY, "t", 12);
    expect_blocker();
}

TEST(open_transaction_behind_a_recovery_gap_hides_no_lost_record)
{
    recovery_leaves_gap = true;
    open_a_transaction_after_losing_two_records();
    expect_return_to_save(0);
    assert_int_equal(records_on_the_primary(), 12);
}

TEST(log_that_ends_with_a_marker_is_continued_after_a_purge)
{
    mirror_story_begin(1, NULL, NULL);
    fill(PRIMARY, "t", 1);
    create_standby();
    abort_a_transaction();
    await_end(STANDBY, "t", 12);
    fail_over();
    assert_int_equal(produce_one(STANDBY, "t"), 0);
    assert_int_equal(blocking_delete_records(STANDBY->client, "t", 0, 11), 0);
    flotilla_run(STANDBY->f, PATIENCE_MS);
    expect_return_to_continue();
}

/* ---- compacted topics ---- */

static void put(struct served_cluster *c, const char *key, const char *value)
{
    struct record r = { .timestamp_ms = env_wall_ms(operator_env()),
                        .key = slice_of_text(key),
                        .value = slice_of_text(value) };
    EVENTUALLY(blocking_produce(c->client, "t", 0,
                                record_batch_new(NULL, &r, 1, RECORD_BATCH_PLAIN), NULL) == 0);
}

/* A tombstone has the empty value. */
static bool has_value(struct served_cluster *c, const char *value)
{
    struct consumed_log log = consumed_log_read(c->client, "t", 0, ISOLATION_COMMITTED);
    bool is_found = false;
    for (size_t i = 0; i < log.records.n; i++)
        is_found |= strcmp(log.records.at[i].value, value) == 0;
    consumed_log_close(&log);
    return is_found;
}

static void switch_with_two_keys(const char *delete_retention_ms)
{
    mirror_story_begin(1, NULL, NULL);
    create_compacted_table(PRIMARY, "t", delete_retention_ms);
    put(PRIMARY, "a", "deleted");
    put(PRIMARY, "b", "kept");
    create_standby();
    fail_over();
}

static void delete_a_key(struct served_cluster *c)
{
    put(c, "a", NULL);
    for (int i = 0; i < 10; i++) {
        flotilla_run(c->f, 5000);
        put(c, "c", "later");
    }
    assert_false(has_value(c, "deleted"));
}

static void delete_a_key_on_the_standby(const char *delete_retention_ms)
{
    switch_with_two_keys(delete_retention_ms);
    delete_a_key(STANDBY);
}

TEST(key_whose_tombstone_the_standby_has_removed_does_not_return)
{
    delete_a_key_on_the_standby("10000");
    assert_false(has_value(STANDBY, ""));
    require(STANDBY, RETURN);
    assert_false(has_value(PRIMARY, "deleted"));
    assert_true(has_value(PRIMARY, "kept"));
}

TEST(compacted_log_is_continued_while_the_standby_has_its_tombstones)
{
    delete_a_key_on_the_standby("600000");
    expect_return_to_continue();
}

TEST(offsets_that_only_the_primary_has_in_a_compacted_topic_stop_the_return)
{
    delete_a_key_on_the_standby("10000");
    require(PRIMARY, "group reset readers t --to beginning --yes");
    struct sim_operator op = { STANDBY->f, .admin = STANDBY->admin };
    assert_int_equal(operator_runs(&op, RETURN " --dry-run"), 1);
    expect_words(slice_of_text(op.error), "1 blocker");
}

TEST(idle_compacted_log_is_continued_with_the_offsets_that_only_the_primary_has)
{
    switch_with_two_keys("10000");
    require(PRIMARY, "group reset readers t --to beginning --yes");
    flotilla_run(STANDBY->f, PATIENCE_MS);
    expect_return_to_continue();
}

TEST(standby_follows_a_primary_that_has_removed_tombstones_since_its_promotion)
{
    switch_with_two_keys("10000");
    require(STANDBY, RETURN " --no-promote");
    require(PRIMARY, "mirror promote m-return --wait --yes --timeout 60s");
    delete_a_key(PRIMARY);
    require(STANDBY, RETURN);
    assert_false(has_value(STANDBY, "deleted"));
    assert_true(has_value(STANDBY, "kept"));
}

/* ---- a reverse mirror that the operator creates ---- */

static void expect_reverse_mirror_to_diverge(void)
{
    require(STANDBY, "mirror delete m --yes");
    struct alter_mirror_request q = creation_from(STANDBY);
    q.is_reverse = true;
    mirror_admin_require(PRIMARY, &q);
    await_blocked(PRIMARY, "t", MIRROR_REASON_DIVERGED, "last records");
}

TEST(reverse_mirror_does_not_continue_a_log_that_was_rewritten_here)
{
    rewrite_on_the_primary(10);
    fail_over();
    expect_reverse_mirror_to_diverge();
}

TEST(reverse_mirror_does_not_continue_a_log_that_was_rewritten_at_its_source)
{
    rewrite_on_the_standby(15);
    expect_reverse_mirror_to_diverge();
}

TEST(reverse_mirror_continues_an_old_compacted_log_also_after_a_restart)
{
    switch_with_two_keys("10000");
    flotilla_run(STANDBY->f, PATIENCE_MS);
    struct alter_mirror_request q = creation_from(STANDBY);
    q.is_reverse = true;
    mirror_admin_require(PRIMARY, &q);
    flotilla_run(PRIMARY->f, 10000);
    flotilla_kill(PRIMARY->f, BROKER(1), SIM_POWER_LOSS);
    flotilla_start_all(PRIMARY->f);
    flotilla_settle(PRIMARY->f, PATIENCE_MS);
    put(STANDBY, "c", "later");
    await_end(PRIMARY, "t", blocking_log_end(STANDBY->client, "t", 0));
    await_records(PRIMARY, "t", 3);
}
