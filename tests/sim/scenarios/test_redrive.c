/* The dead letters and redrives of share groups, as their members and an operator see them. */
#include "broker/share/share_impl.h"
#include "proto/gen/redrive.h"
#include "tests/lib/c/test.h"
#include "tests/sim/cluster/sim_operator.h"
#include "tests/sim/cluster/sim_trimmer.h"
#include "tests/sim/cluster/staging_client.h"
#include "tests/unit/broker/handlers/share_fixture.h"

enum { SEVERAL_CHECKS_MS = 4000 };

static struct sim_operator op;

#define RUN(...)                                                                                   \
    do {                                                                                           \
        if (operator_runs(&op, __VA_ARGS__) != 0) fail_msg("%s", op.error);                        \
    } while (0)

static int set_up(void **state)
{
    share_setup(state);
    struct scene *s = *state;
    op = (struct sim_operator){ .f = s->f, .admin = sysadmin_new(s->f, "operator") };
    return 0;
}

static int tear_down(void **state)
{
    sysadmin_free(op.admin);
    return scene_teardown(state);
}

static void add_value(void *text, const struct record *r)
{
    if (r->value.n > 0) strncat(text, (const char *)r->value.at, r->value.n);
    if (r->value.n == 0) strncat(text, "_", 2);
}

static void assert_values(struct scene *s, const char *topic, const char *expected)
{
    char values[64] = "";
    flotilla_run(s->f, SEVERAL_CHECKS_MS);
    share_admin_read(s->k, topic, 0, add_value, values);
    assert_string_equal(values, expected);
}

static void start_group(struct scene *s, const char *group, const char *topic)
{
    struct share_call call = { .action = SHARE_ACTION_INITIALIZE,
                               .group_id = slice_of_text(group),
                               .start_timestamp_ms = -1 };
    assert_int_equal(share_admin_call(s->k, topic, 0, &call, NULL), KAFKA_NONE);
}

/* Appends a record for each key, and has "g" reject them. */
static void reject_new(struct scene *s, struct share_member *m, int64_t first, const char *keys)
{
    append(s, keys);
    take(m);
    assert_int_equal(ack_range(m, first, first + (int64_t)strlen(keys) - 1, "R"), KAFKA_NONE);
    flotilla_run(s->f, SEVERAL_CHECKS_MS);
}

static void create_dead_letter_queue(struct scene *s, const char *more)
{
    RUN("topic create dlq.t --partitions 1 --wait --config " TOPIC_QUEUE_RETENTION "=true "
        "--config errors.deadletterqueue.group.enable=true%s",
        more);
    RUN("group config g --dead-letters dlq.t");
}

static void kill_leader(struct scene *s, const char *topic)
{
    int leader = leader_of(s, topic, 0);
    flotilla_kill(s->f, BROKER(leader), SIM_KILL);
    flotilla_start(s->f, BROKER(leader));
    flotilla_settle(s->f, SETTLE_MS);
}

static struct partition *partition_at_leader(struct scene *s, const char *topic)
{
    struct uuid id = share_admin_topic_id(s->k, topic);
    return catalog_find(flotilla_broker(s->f, leader_of(s, topic, 0))->catalog, id, 0,
                        CATALOG_ANY_RAFT_GROUP);
}

static uint64_t log_start_of(struct scene *s, const char *topic)
{
    struct partition_facts facts;
    flotilla_run(s->f, SEVERAL_CHECKS_MS);
    partition_facts(partition_at_leader(s, topic), &facts);
    return facts.log_start_offset;
}

/* ---- dead letters ---- */

/* The full target keeps the intent of the second record open. */
static void stall_a_dead_letter(struct scene *s, struct share_member *m)
{
    share_admin_configure_topic(s->k, "t", SETTINGS(TOPIC_QUEUE_RETENTION, "true"));
    create_dead_letter_queue(s, " --config retention.bytes=1");
    reject_new(s, m, 0, "a");
    reject_new(s, m, 1, "b");
}

TEST(a_failed_job_is_unfinished_until_its_dead_letter_commits_and_is_written_once)
{
    struct scene *s = *state;
    struct share_member a = member_of(s, "a");
    stall_a_dead_letter(s, &a);
    assert_pending(s, "1:archiving:1");
    kill_leader(s, "t");
    assert_values(s, "dlq.t", "a");
    assert_pending(s, "1:archiving:1");
    RUN("topic config dlq.t --set retention.bytes=-1");
    assert_values(s, "dlq.t", "ab");
    assert_pending(s, "");
}

TEST(a_dead_letter_that_waits_for_a_full_target_follows_a_changed_policy)
{
    struct scene *s = *state;
    struct share_member a = member_of(s, "a");
    stall_a_dead_letter(s, &a);
    RUN("group config g --dead-letters dlq.other");
    RUN("topic config dlq.other --set " TOPIC_QUEUE_RETENTION "=true");
    assert_values(s, "dlq.other", "b");
    RUN("topic config dlq.t --set retention.bytes=-1");
    assert_values(s, "dlq.t", "a");
    assert_pending(s, "");
}

TEST(a_dead_letter_whose_target_is_deleted_follows_the_next_policy_and_not_the_name)
{
    struct scene *s = *state;
    struct share_member a = member_of(s, "a");
    stall_a_dead_letter(s, &a);
    RUN("topic delete dlq.t --yes");
    RUN("group config g --dead-letters dlq.other");
    RUN("topic config dlq.other --set " TOPIC_QUEUE_RETENTION "=true");
    RUN("topic create dlq.t --partitions 1 --wait --config " TOPIC_QUEUE_RETENTION "=true "
        "--config errors.deadletterqueue.group.enable=true");
    assert_values(s, "dlq.t", "");
    assert_values(s, "dlq.other", "b");
    assert_pending(s, "");
}

TEST(a_failed_job_that_is_trimmed_gets_no_empty_dead_letter)
{
    struct scene *s = *state;
    struct share_member a = member_of(s, "a");
    stall_a_dead_letter(s, &a);
    RUN("topic trim t --to end --yes");
    flotilla_run(s->f, SEVERAL_CHECKS_MS);
    RUN("topic config dlq.t --set retention.bytes=-1");
    assert_values(s, "dlq.t", "a");
    assert_pending(s, "");
}

TEST(a_low_disk_admits_dead_letters_also_for_a_topic_that_compresses)
{
    struct scene *s = *state;
    struct share_member a = member_of(s, "a");
    /* A topic with queue retention would admit the batch without reading its headers. */
    RUN("topic create dlq.t --partitions 1 --wait --config compression.type=zstd "
        "--config errors.deadletterqueue.group.enable=true");
    RUN("group config g --dead-letters dlq.t");
    append(s, "a");
    take(&a);
    for (int i = 1; i <= BROKERS; i++) {
        struct sim_disk *d = flotilla_disk(s->f, BROKER(i));
        sim_disk_set_others(d, sim_disk_options(d)->size_bytes - sim_disk_used(d) - (900 << 10));
    }
    assert_true(operator_awaits(&op, PROBLEM_BROKER_DISK_FULL));
    flotilla_run(s->f, 10000);
    ack(&a, 0, "R");
    assert_values(s, "dlq.t", "a");
}

TEST(dead_letters_are_listed_while_their_topic_is_trimmed)
{
    struct scene *s = *state;
    struct share_member a = member_of(s, "a");
    create_dead_letter_queue(s, "");
    for (int64_t first = 0; first < 200; first += 20)
        reject_new(s, &a, first, "abcdefghijklmnopqrst");
    struct broker *leader = flotilla_broker(s->f, leader_of(s, "dlq.t", 0));
    for (int i = 0; i < 10; i++)
        if (trimmer_run_beside(&op, "dlq list g", leader, "dlq.t", 0, 1) != 0)
            fail_msg("%s", op.error);
    assert_true(log_start_of(s, "dlq.t") > 0);
}

/* ---- fair turns ---- */

/* Returns how many of `n` deliveries were first ones. Retries fail again. */
static int count_first_deliveries(struct share_member *m, int n)
{
    int first = 0;
    for (int i = 0; i < n; i++) {
        char *count;
        long offset = strtol(take(m), &count, 10);
        assert_int_equal(*count, 'x');
        bool is_first = strcmp(count, "x1") == 0;
        first += is_first;
        ack(m, offset, is_first ? "A" : "L");
    }
    return first;
}

static void fail_ten_records(struct scene *s, struct share_member *m, const char *ordering)
{
    configure(s, SETTINGS("share.delivery.count.limit", "-1", "share.ordering", ordering));
    append(s, "abcdefghij");
    take(m);
    assert_int_equal(ack_range(m, 0, 9, "L"), KAFKA_NONE);
}

TEST(retries_and_new_records_each_get_half_of_the_deliveries)
{
    struct scene *s = *state;
    struct share_member a = member_of(s, "a");
    fail_ten_records(s, &a, "none");
    append_many(s, '.', 40);
    a.max_records = 1;
    assert_int_equal(count_first_deliveries(&a, 20), 10);
    a.max_records = 6;
    assert_string_equal(take(&a), "0-2x3 20-22x1");
}

TEST(an_old_retry_gets_its_next_turn_although_every_new_record_fails)
{
    struct scene *s = *state;
    struct share_member a = member_of(s, "a");
    fail_ten_records(s, &a, "none");
    append_many(s, '.', 40);
    a.max_records = 1;
    for (int i = 0; i < 20; i++) ack(&a, strtol(take(&a), NULL, 10), "L");
    assert_string_equal(take(&a), "0x3");
}

TEST(a_key_with_a_backlog_gets_half_of_the_deliveries_and_a_failing_key_keeps_its_order)
{
    struct scene *s = *state;
    struct share_member a = member_of(s, "a");
    fail_ten_records(s, &a, "key");
    append(s, "azzzzzzzzzzzz");
    a.max_records = 1;
    assert_int_equal(count_first_deliveries(&a, 24), 12);
    assert_int_equal(count_first_deliveries(&a, 12), 0);
}

/* ---- redrives ---- */

TEST(a_redrive_reaches_only_its_group_also_when_the_original_is_gone)
{
    struct scene *s = *state;
    struct share_member a = member_of(s, "a"), b = member_of(s, "b");
    RUN("topic create dlq.t --partitions 1 --wait"); /* without queue retention */
    RUN("group config g --dead-letters dlq.t");
    reject_new(s, &a, 0, "ab");
    delete_below(s, 2);
    b.group = "other";
    start_group(s, "other", "t");
    RUN("queue redrive g");
    append(s, "c");
    assert_string_equal(take(&a), "2-4x1");
    assert_string_equal(take(&b), "4x1");

    ack(&a, 2, "ARA");
    assert_values(s, "dlq.t", "abb");
    for (int i = 1; i <= BROKERS; i++) { /* the state file must remember what has moved */
        flotilla_stop(s->f, BROKER(i));
        flotilla_start(s->f, BROKER(i));
        flotilla_settle(s->f, SETTLE_MS);
    }
    RUN("queue redrive dlq.t");
    RUN("queue redrive g");
    a = member_of(s, "c");
    assert_string_equal(take(&a), "5x1");
}

TEST(a_redrive_leaves_the_dead_letters_of_another_group_and_frees_its_own)
{
    struct scene *s = *state;
    struct share_member a = member_of(s, "a"), b = member_of(s, "b");
    create_dead_letter_queue(s, "");
    RUN("group config other --dead-letters dlq.t");
    b.group = "other";
    start_group(s, "other", "t");
    reject_new(s, &a, 0, "a");
    take(&b);
    ack(&b, 0, "R");
    assert_values(s, "dlq.t", "aa");
    RUN("queue redrive g");
    assert_int_equal(log_start_of(s, "dlq.t"), 1);
    assert_string_equal(take(&a), "1x1");
    assert_string_equal(take(&b), "");
}

TEST(a_redrive_waits_for_a_full_target_and_continues_at_the_next_leader)
{
    struct scene *s = *state;
    struct share_member a = member_of(s, "a");
    create_dead_letter_queue(s, "");
    reject_new(s, &a, 0, "ab");
    append(s, "c");
    share_admin_configure_topic(s->k, "t",
                                SETTINGS(TOPIC_QUEUE_RETENTION, "true", "retention.bytes", "10"));
    assert_int_equal(operator_runs(&op, "queue redrive g --timeout 3s"), 3);
    assert_int_equal(operator_runs(&op, "queue redrive g --to t"), 1);
    assert_non_null(strstr(op.error, "Another redrive"));
    kill_leader(s, "dlq.t");
    assert_int_equal(log_start_of(s, "dlq.t"), 0);
    a = member_of(s, "b");
    assert_string_equal(take(&a), "2x1");
    ack(&a, 2, "A");
    assert_int_equal(log_start_of(s, "dlq.t"), 2);
    assert_string_equal(take(&a), "3-4x1");
}

TEST(a_redrive_of_chosen_dead_letters_moves_only_those_also_at_the_next_leader)
{
    struct scene *s = *state;
    struct share_member a = member_of(s, "a");
    create_dead_letter_queue(s, "");
    reject_new(s, &a, 0, "abcd");
    append(s, "e");
    share_admin_configure_topic(s->k, "t",
                                SETTINGS(TOPIC_QUEUE_RETENTION, "true", "retention.bytes", "10"));
    RUN("queue redrive g --id 0-3 --id 0-1 --no-wait");
    assert_int_equal(operator_runs(&op, "queue redrive g"), 1);
    assert_non_null(strstr(op.error, "Another redrive"));
    for (int i = 0; i < BROKERS; i++) kill_leader(s, "dlq.t");
    a = member_of(s, "b");
    share_admin_configure_topic(s->k, "t", SETTINGS("retention.bytes", "-1"));
    char values[64] = "";
    flotilla_run(s->f, SEVERAL_CHECKS_MS);
    share_admin_read_from(s->k, "t", 0, 4, add_value, values);
    assert_string_equal(values, "ebd");
    assert_int_equal(operator_runs(&op, "queue redrive g --id 0-1"), 1);
    RUN("queue redrive g");
    share_admin_read_from(s->k, "t", 0, 7, add_value, values);
    assert_string_equal(values, "ebdac");
}

static void leave_free_on_disks(struct scene *s, uint64_t free_bytes)
{
    for (int i = 1; i <= BROKERS; i++) {
        struct sim_disk *d = flotilla_disk(s->f, BROKER(i));
        sim_disk_set_others(d, 0);
        sim_disk_set_others(d, sim_disk_options(d)->size_bytes - sim_disk_used(d) - free_bytes);
    }
    assert_true(operator_awaits(&op, PROBLEM_BROKER_DISK_FULL));
    flotilla_run(s->f, 10000);
}

TEST(a_low_disk_admits_a_redrive_only_to_a_topic_that_workers_empty)
{
    struct scene *s = *state;
    struct share_member a = member_of(s, "a");
    create_dead_letter_queue(s, "");
    reject_new(s, &a, 0, "ab");
    leave_free_on_disks(s, 900 << 10);
    assert_int_equal(operator_runs(&op, "queue redrive g --timeout 3s"), 3);
    share_admin_configure_topic(s->k, "t", SETTINGS(TOPIC_QUEUE_RETENTION, "true"));
    flotilla_run(s->f, SEVERAL_CHECKS_MS);
    assert_int_equal(log_start_of(s, "dlq.t"), 2);
    a = member_of(s, "b");
    assert_string_equal(take(&a), "2-3x1");
}

/* Leaves "ab" in the dead-letter queue, whose group is "d", and a redrive that waits for room in "t". */
static void start_waiting_redrive(struct scene *s, struct share_member *m)
{
    create_dead_letter_queue(s, " --config " TOPIC_QUEUE_GROUP "=d");
    start_group(s, "d", "dlq.t");
    reject_new(s, m, 0, "ab");
    append(s, "c");
    share_admin_configure_topic(s->k, "t",
                                SETTINGS(TOPIC_QUEUE_RETENTION, "true", "retention.bytes", "60"));
    assert_int_equal(operator_runs(&op, "queue redrive g --timeout 3s"), 3);
}

TEST(a_redrive_that_waits_for_room_is_cancelled_at_once_and_sends_nothing_later)
{
    struct scene *s = *state;
    struct share_member a = member_of(s, "a");
    start_waiting_redrive(s, &a);
    RUN("queue redrive g --cancel --timeout 3s");
    assert_int_equal(share_counts_dead_letters(partition_at_leader(s, "dlq.t")), 2);
    RUN("topic config t --set retention.bytes=-1");
    flotilla_run(s->f, SEVERAL_CHECKS_MS);
    assert_string_equal(take(&a), "2x1");
}

TEST(an_open_intent_whose_target_is_deleted_gives_its_dead_letters_back)
{
    struct scene *s = *state;
    struct share_member a = member_of(s, "a");
    create_dead_letter_queue(s, " --config " TOPIC_QUEUE_GROUP "=d");
    start_group(s, "d", "dlq.t");
    reject_new(s, &a, 0, "ab");
    RUN("topic create u --partitions 1 --wait");
    RUN("queue redrive g --to u --rate 1 --no-wait");
    struct partition *dead = partition_at_leader(s, "dlq.t");
    flotilla_run(s->f, 500);
    const struct share_window *window = &share_delivery_find(dead, slice_of_text("d"))->window;
    for (int ms = 0; window->counts[SHARE_WRITING] == 0; ms++) {
        assert_true(ms < SEVERAL_CHECKS_MS);
        flotilla_run(s->f, 1);
    }
    /* No operator is that fast. The forwarder holds back what is for a compacted topic. */
    const struct cluster *cluster = flotilla_broker(s->f, leader_of(s, "dlq.t", 0))->cluster;
    ((struct cluster_topic *)cluster_topic_by_name(cluster, slice_of_text("u")))
        ->config.is_compacted = true;
    flotilla_run(s->f, SEVERAL_CHECKS_MS);
    assert_non_null(forwarder_next_open(dead, NULL));
    assert_int_equal(share_counts_dead_letters(dead), 0);
    RUN("topic delete u --yes");
    flotilla_run(s->f, SEVERAL_CHECKS_MS);
    assert_int_equal(share_counts_dead_letters(dead), 1);
    RUN("topic create u --partitions 1 --wait");
    assert_values(s, "u", "");
    kill_leader(s, "dlq.t");
    RUN("queue redrive g");
    a = member_of(s, "b");
    assert_string_equal(take(&a), "2x1");
}

static void delete_group(struct scene *s, const char *group)
{
    struct share_call call = { .action = SHARE_ACTION_DELETE,
                               .group_id = slice_of_text(group),
                               .state_epoch = 1000 };
    assert_int_equal(share_admin_call(s->k, "t", 0, &call, NULL), KAFKA_NONE);
}

TEST(the_dead_letters_of_a_deleted_group_stay_and_block_no_other_group)
{
    struct scene *s = *state;
    struct share_member a = member_of(s, "a"), b = member_of(s, "b");
    create_dead_letter_queue(s, "");
    RUN("group config other --dead-letters dlq.t");
    b.group = "other";
    start_group(s, "other", "t");
    reject_new(s, &b, 0, "a");
    take(&a);
    ack(&a, 0, "R");
    assert_values(s, "dlq.t", "aa");
    delete_group(s, "other");
    assert_int_equal(operator_runs(&op, "queue redrive dlq.t --timeout 5s"), 1);
    assert_non_null(strstr(op.error, "Name a destination"));
    assert_string_equal(take(&a), "1x1");
}

TEST(a_record_that_was_redriven_to_a_deleted_group_reaches_no_other_group)
{
    struct scene *s = *state;
    struct share_member a = member_of(s, "a"), b = member_of(s, "b");
    create_dead_letter_queue(s, "");
    reject_new(s, &a, 0, "a");
    b.group = "other";
    start_group(s, "other", "t");
    take(&b);
    ack(&b, 0, "A");
    RUN("queue redrive g");
    flotilla_run(s->f, SEVERAL_CHECKS_MS);
    delete_group(s, "g");
    append(s, "b");
    assert_string_equal(take(&b), "2x1");
}

TEST(a_record_that_was_redriven_to_a_queue_reaches_the_next_group_of_that_queue)
{
    struct scene *s = *state;
    struct share_member a = member_of(s, "a"), b = member_of(s, "b");
    create_dead_letter_queue(s, "");
    reject_new(s, &a, 0, "a");
    share_admin_configure_topic(s->k, "t", SETTINGS(TOPIC_QUEUE_GROUP, "g"));
    b.group = "other";
    start_group(s, "other", "t");
    RUN("queue redrive g");
    share_admin_configure_topic(s->k, "t", SETTINGS(TOPIC_QUEUE_GROUP, "other"));
    assert_string_equal(take(&b), "0x1");
    assert_string_equal(take(&b), "1x1");
}

TEST(moved_dead_letters_are_finished_also_behind_one_that_stays)
{
    struct scene *s = *state;
    struct share_member a = member_of(s, "a"), b = member_of(s, "b");
    create_dead_letter_queue(s, "");
    RUN("group config other --dead-letters dlq.t");
    b.group = "other";
    start_group(s, "other", "t");
    reject_new(s, &b, 0, "a");
    take(&a);
    ack(&a, 0, "R");
    assert_values(s, "dlq.t", "aa");
    RUN("queue redrive g");
    struct offset_set kept = { 0 };
    share_discard_add_unfinished(partition_extension(partition_at_leader(s, "dlq.t"),
                                                     EXTENSION_SHARE),
                                 &kept);
    assert_true(offset_set_has(&kept, 0) && !offset_set_has(&kept, 1) && offset_set_has(&kept, 2));
    offset_set_close(&kept);
}

/* Leaves two dead letters, which the group "d" has accepted. */
static void accept_dead_letters(struct scene *s, struct share_member *m)
{
    create_dead_letter_queue(s, "");
    start_group(s, "d", "dlq.t");
    reject_new(s, m, 0, "ab");
    struct scene of_letters = *s;
    of_letters.topic_id = share_admin_topic_id(s->k, "dlq.t");
    struct share_member d = member_of(&of_letters, "d");
    d.group = "d";
    fetch_send_to(&d, leader_of(s, "dlq.t", 0));
    fetch_receive(&d);
    assert_int_equal(ack_range(&d, 0, 1, "A"), KAFKA_NONE);
}

TEST(share_groups_that_watch_dead_letters_end_none_also_when_they_come_and_go)
{
    struct scene *s = *state;
    struct share_member a = member_of(s, "a");
    accept_dead_letters(s, &a);
    assert_int_equal(log_start_of(s, "dlq.t"), 0);
    RUN("group reset e dlq.t --share --to end --yes");
    RUN("queue delete e --yes");
    assert_int_equal(share_counts_dead_letters(partition_at_leader(s, "dlq.t")), 2);
    RUN("queue redrive g --id 0-0");
    assert_int_equal(log_start_of(s, "dlq.t"), 1);
    RUN("dlq replay g --yes");
    assert_int_equal(log_start_of(s, "dlq.t"), 2);
    assert_string_equal(take(&a), "2-3x1");
}

TEST(the_group_that_a_dead_letter_topic_names_as_its_own_ends_the_dead_letters)
{
    struct scene *s = *state;
    struct share_member a = member_of(s, "a");
    accept_dead_letters(s, &a);
    RUN("topic config dlq.t --set " TOPIC_QUEUE_GROUP "=d");
    assert_int_equal(log_start_of(s, "dlq.t"), 2);
}

TEST(a_topic_with_other_records_takes_dead_letters_only_once_it_is_enabled)
{
    struct scene *s = *state;
    RUN("group reset g t --share --to beginning --yes");
    RUN("topic create u --partitions 1 --wait");
    staged_send(s->k, "u", (struct staged_record){ .value = "a" });
    assert_int_not_equal(operator_runs(&op, "queue config g --dead-letters u --dry-run"), 0);
    assert_int_not_equal(operator_runs(&op, "group config g --dead-letters u"), 0);
    assert_non_null(strstr(op.error, "other records"));
    flotilla_run(s->f, SEVERAL_CHECKS_MS);
    const struct topic_config *config = &partition_spec(partition_at_leader(s, "u"))->config;
    assert_true(!config->is_dead_letter_topic && config->retention_ms > 0);
    RUN("topic config u --set errors.deadletterqueue.group.enable=true");
    RUN("group config g --dead-letters u");
}

static void stop_copying(struct scene *s)
{
    configure(s, SETTINGS("errors.deadletterqueue.topic.name", "dlq.t",
                          "errors.deadletterqueue.copy.record.enable", "false"));
}

TEST(a_dead_letter_that_cannot_return_stays_and_blocks_no_other)
{
    struct scene *s = *state;
    struct share_member a = member_of(s, "a");
    RUN("group reset g t --share --to beginning --yes");
    stop_copying(s);
    reject_new(s, &a, 0, "ab");
    delete_below(s, 1);
    assert_int_equal(operator_runs(&op, "queue redrive g"), 1);
    assert_non_null(strstr(op.error, "no readable copy"));
    assert_int_equal(partition_high_watermark(partition_at_leader(s, "t")), 3);
    assert_int_equal(operator_runs(&op, "dlq replay g --dry-run"), 1);
    RUN("queue delete-message g 0-0 --state dead --yes");
    RUN("queue redrive g");
}

TEST(dead_letters_without_copies_return_once_from_their_originals_also_through_a_kill)
{
    struct scene *s = *state;
    struct share_member a = member_of(s, "a");
    stop_copying(s);
    reject_new(s, &a, 0, "abcdef");
    assert_values(s, "dlq.t", "______");
    RUN("dlq replay g --offset 2 --yes");
    RUN("dlq replay g --offset 2 --yes");
    RUN("queue redrive g --rate 2 --no-wait");
    flotilla_run(s->f, 600);
    kill_leader(s, "dlq.t");
    kill_leader(s, "t");
    RUN("queue redrive g");
    assert_values(s, "t", "abcdefcabdef");
}

TEST(a_dead_letter_without_a_copy_takes_no_record_of_a_later_topic_for_its_original)
{
    struct scene *s = *state;
    struct share_member a = member_of(s, "a");
    stop_copying(s);
    reject_new(s, &a, 0, "a");
    RUN("topic delete t --yes --wait");
    RUN("topic create t --partitions 1 --wait");
    s->topic_id = share_admin_topic_id(s->k, "t");
    start_group(s, "g", "t");
    append(s, "x");
    assert_int_equal(operator_runs(&op, "queue redrive g"), 1);
    assert_values(s, "t", "x");
}

/* A reset leaves the same state as `dlq replay` of 0.7.0: "a" has failed again, and "b" is running. */
TEST(a_job_that_went_back_without_its_dead_letter_does_not_run_twice)
{
    struct scene *s = *state;
    struct share_member a = member_of(s, "a");
    RUN("group config g --dead-letters dlq.t");
    reject_new(s, &a, 0, "ab");
    assert_int_equal(set_state(s, SHARE_ACTION_RESET, 11, 0), KAFKA_NONE);
    assert_string_equal(take(&a), "0-1x1");
    ack(&a, 0, "RL");
    assert_values(s, "dlq.t", "aba");
    RUN("queue redrive g");
    assert_values(s, "t", "aba");
    assert_int_equal(share_counts_dead_letters(partition_at_leader(s, "dlq.t")), 0);
}

TEST(a_replay_of_more_dead_letters_than_one_task_can_choose_moves_each_once)
{
    enum { LETTERS = 1200, BATCH = 400 };
    struct scene *s = *state;
    struct share_member a = member_of(s, "a");
    stop_copying(s);
    for (int64_t first = 0; first < LETTERS; first += BATCH) {
        append_many(s, '.', BATCH);
        take(&a);
        assert_int_equal(ack_range(&a, first, first + BATCH - 1, "R"), KAFKA_NONE);
    }
    flotilla_run(s->f, SEVERAL_CHECKS_MS);
    RUN("dlq replay g --reason rejected --yes");
    RUN("queue redrive g");
    assert_int_equal(partition_high_watermark(partition_at_leader(s, "t")), 2 * LETTERS);
}

TEST(a_redrive_empties_a_dead_letter_topic_that_its_group_no_longer_names)
{
    struct scene *s = *state;
    struct share_member a = member_of(s, "a");
    create_dead_letter_queue(s, "");
    reject_new(s, &a, 0, "a");
    configure(s, SETTINGS("errors.deadletterqueue.topic.name", "dlq.other"));
    RUN("queue redrive dlq.t");
    assert_string_equal(take(&a), "1x1");
}

TEST(error_headers_that_a_client_has_written_choose_no_target)
{
    struct scene *s = *state;
    struct share_member a = member_of(s, "a");
    const struct staged_record forged = { .value = "x",
                                          .headers = { { "__dlq.errors.topic", "t" },
                                                       { "__dlq.errors.partition", "0" },
                                                       { "__dlq.errors.group", "g" } } };
    create_dead_letter_queue(s, "");
    RUN("topic create later --deliver-to dlq.t --wait");
    reject_new(s, &a, 0, "a");
    staged_send(s->k, "dlq.t", forged);
    staged_send(s->k, "later", forged);
    assert_values(s, "dlq.t", "axx");
    assert_int_equal(operator_runs(&op, "queue redrive dlq.t"), 1);
    assert_string_equal(take(&a), "1x1");
    RUN("queue redrive g --to t");
    assert_string_equal(take(&a), "2-3x1");
}

TEST(a_full_target_holds_up_no_other_and_later_gets_its_dead_letters_in_order)
{
    struct scene *s = *state;
    struct share_member a = member_of(s, "a");
    create_dead_letter_queue(s, " --config cleanup.policy=");
    reject_new(s, &a, 0, "a");
    RUN("topic create u --partitions 1 --wait");
    start_group(s, "g", "u");
    staged_send(s->k, "u", (struct staged_record){ .value = "a" });
    struct scene of_u = *s;
    of_u.topic_id = share_admin_topic_id(s->k, "u");
    struct share_member b = member_of(&of_u, "b");
    fetch_send_to(&b, leader_of(s, "u", 0));
    fetch_receive(&b);
    ack(&b, 0, "R");
    reject_new(s, &a, 1, "b");
    append(s, "c");
    share_admin_configure_topic(s->k, "t",
                                SETTINGS(TOPIC_QUEUE_RETENTION, "true", "retention.bytes", "60"));
    assert_int_equal(operator_runs(&op, "queue redrive g --timeout 20s"), 3);
    assert_int_equal(partition_high_watermark(partition_at_leader(s, "u")), 2);
    RUN("topic config t --set retention.bytes=-1");
    flotilla_run(s->f, SEVERAL_CHECKS_MS);
    a = member_of(s, "c");
    assert_string_equal(take(&a), "2-4x1");
    ack(&a, 2, "ARR");
    assert_values(s, "dlq.t", "aabab");
}

/* ---- finished jobs stay finished ---- */

TEST(a_job_that_is_purged_while_its_dead_letter_waits_gets_none)
{
    struct scene *s = *state;
    struct share_member a = member_of(s, "a");
    RUN("group reset g t --share --to beginning --yes");
    stall_a_dead_letter(s, &a);
    RUN("queue purge g --yes");
    reject_new(s, &a, 2, "c");
    RUN("topic config dlq.t --set retention.bytes=-1");
    assert_values(s, "dlq.t", "ac");
}

/* A consumer group keeps the purged "a" in the log, while the topic ceases to be an SQS queue. */
static void expect_purge_to_outlast(struct scene *s, const char *command)
{
    struct share_member a = member_of(s, "a");
    create_dead_letter_queue(s, " --config " TOPIC_QUEUE_GROUP "=dlq.t.sqs");
    RUN("group reset audit dlq.t --to beginning --yes");
    RUN("group reset dlq.t.sqs dlq.t --share --to beginning --yes");
    reject_new(s, &a, 0, "a");
    RUN("group reset dlq.t.sqs dlq.t --share --to end --yes");
    RUN("topic config dlq.t --unset " TOPIC_QUEUE_GROUP);
    reject_new(s, &a, 1, "b");
    RUN("%s", command);
    kill_leader(s, "dlq.t");
    assert_int_equal(log_start_of(s, "dlq.t"), 0);
    assert_int_equal(share_counts_dead_letters(partition_at_leader(s, "dlq.t")), 1);
    RUN("queue redrive g");
    a = member_of(s, "b");
    assert_string_equal(take(&a), "2x1");
}

TEST(purged_dead_letters_stay_finished_when_their_group_is_deleted)
{
    expect_purge_to_outlast(*state, "queue delete dlq.t.sqs --yes");
}

TEST(purged_dead_letters_stay_finished_when_a_group_is_added)
{
    expect_purge_to_outlast(*state, "group reset e dlq.t --share --to beginning --yes");
}

TEST(the_group_of_redrives_repeats_them_only_after_a_reset)
{
    struct scene *s = *state;
    struct share_member a = member_of(s, "a");
    RUN("topic create dlq.t --partitions 1 --wait"); /* without queue retention */
    RUN("group config g --dead-letters dlq.t");
    reject_new(s, &a, 0, "a");
    RUN("queue redrive g");
    RUN("queue redrive g");
    assert_string_equal(take(&a), "1x1");
    RUN("group reset dlq.t.redriven dlq.t --share --to beginning --yes");
    RUN("queue redrive g");
    assert_string_equal(take(&a), "2x1");
}

TEST(a_redriven_record_that_a_deleted_group_has_finished_reaches_no_other_group)
{
    struct scene *s = *state;
    struct share_member a = member_of(s, "a"), b = member_of(s, "b");
    create_dead_letter_queue(s, "");
    reject_new(s, &a, 0, "a");
    b.group = "other";
    start_group(s, "other", "t");
    RUN("queue redrive g");
    take(&a);
    ack(&a, 1, "A");
    delete_group(s, "g");
    assert_string_equal(take(&b), "0x1");
}

/* ---- deleting a chosen message ---- */

TEST(a_deleted_message_frees_its_key_and_spares_the_acknowledgements_of_its_holder)
{
    struct scene *s = *state;
    struct share_member a = member_of(s, "a");
    RUN("group reset g t --share --to beginning --yes");
    configure(s, SETTINGS("share.ordering", "key"));
    append(s, "abca");
    assert_string_equal(take(&a), "0-2x1");
    append(s, "de");
    RUN("queue delete-message g 0-0 --state in-flight --yes");
    RUN("queue delete-message g 0-5 --state waiting --yes");
    assert_int_equal(ack_range(&a, 0, 2, "A"), KAFKA_NONE);
    assert_int_equal(operator_runs(&op, "queue delete-message g 0-1 --state waiting --yes"), 4);
    assert_int_equal(operator_runs(&op, "queue delete-message g 0-6 --state waiting --yes"), 4);
    assert_int_equal(
        operator_runs(&op, "queue delete-message g 0-4 --state waiting --timestamp 1 --yes"), 4);
    kill_leader(s, "t");
    a = member_of(s, "b");
    assert_string_equal(take(&a), "3-4x1");
}

TEST(a_group_deletes_only_its_own_dead_letters_in_a_shared_topic)
{
    struct scene *s = *state;
    struct share_member a = member_of(s, "a"), b = member_of(s, "b");
    RUN("group reset g t --share --to beginning --yes");
    RUN("group config g --dead-letters dlq.t");
    RUN("group config other --dead-letters dlq.t");
    b.group = "other";
    start_group(s, "other", "t");
    reject_new(s, &b, 0, "ab");
    take(&a);
    ack(&a, 0, "RR");
    assert_values(s, "dlq.t", "abab");
    struct redrive_request q = { .action = REDRIVE_ACTION_DELETE,
                                 .name = slice_of_text("g"),
                                 .task_id = share_admin_topic_id(s->k, "dlq.t"),
                                 .destination = slice_of_text("") };
    struct redrive_response response;
    struct question x;
    question_begin(&x, s->k, 0, API_REDRIVE, 0);
    redrive_request_encode(&x.w, 0, &q);
    question_ask(&x);
    redrive_response_decode(&x.body, 0, &x.arena, &response);
    assert_int_equal(response.error_code, KAFKA_INVALID_RECORD_STATE);
    question_end(&x);
    assert_int_equal(operator_runs(&op, "queue delete-message g 0-2 --state dead --topic u --yes"),
                     4);
    RUN("queue delete-message g 0-2 --state dead --yes");
    assert_int_equal(operator_runs(&op, "queue delete-message g 0-2 --state dead --yes"), 4);
    kill_leader(s, "dlq.t");
    RUN("queue redrive dlq.t");
    assert_values(s, "t", "ababb");
}

TEST_FIXTURE(set_up, tear_down)
