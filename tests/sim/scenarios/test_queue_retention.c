/* Queue retention as clients and an operator see it. Retention is checked every 500 ms. */
#include <stdio.h>
#include <zstd.h>

#include "tests/lib/c/test.h"
#include "tests/sim/cluster/sim_operator.h"
#include "tests/unit/broker/handlers/share_fixture.h"

enum { SEVERAL_CHECKS_MS = 4000, EARLIEST = -2, LATEST = -1 };

static struct sim_operator op;

#define RUN(...)                                                                                   \
    do {                                                                                           \
        if (operator_runs(&op, __VA_ARGS__) != 0) fail_msg("%s", op.error);                        \
    } while (0)

static void set(struct scene *s, const char *name, const char *value)
{
    share_admin_configure_topic(s->k, "t", SETTINGS(name, value));
}

/* The group "g" has state only in partition 0, and no coordinator. */
static int set_up(void **state)
{
    share_setup(state);
    struct scene *s = *state;
    op = (struct sim_operator){ .f = s->f, .admin = sysadmin_new(s->f, "operator") };
    set(s, TOPIC_QUEUE_RETENTION, "true");
    return 0;
}

static int tear_down(void **state)
{
    sysadmin_free(op.admin);
    return scene_teardown(state);
}

static struct partition *leading(struct scene *s, int32_t partition)
{
    return catalog_find(flotilla_broker(s->f, leader_of(s, "t", partition))->catalog, s->topic_id,
                        partition, CATALOG_ANY_RAFT_GROUP);
}

static uint64_t settled_start(struct scene *s, int32_t partition)
{
    struct partition_facts facts;
    flotilla_run(s->f, SEVERAL_CHECKS_MS);
    partition_facts(leading(s, partition), &facts);
    return facts.log_start_offset;
}

/* Returns the group's start offset. */
static int64_t change(struct scene *s, enum share_action action, const char *group,
                      int32_t partition, int64_t offset)
{
    struct share_call call = { .action = action,
                               .group_id = slice_of_text(group),
                               .state_epoch = (int64_t)sim_now_ms(flotilla_sim(s->f)),
                               .start_offset = offset,
                               .start_timestamp_ms = -1 };
    struct share_reply reply;
    flotilla_run(s->f, 1);
    assert_int_equal(share_admin_call(s->k, "t", partition, &call, &reply), KAFKA_NONE);
    return reply.start_offset;
}

static void add_value(void *text, const struct record *r)
{
    if (r->value.n > 0) strncat(text, (const char *)r->value.at, r->value.n);
}

/* ---- what stays ---- */

TEST(a_record_stays_beyond_retention_ms_until_it_is_finished)
{
    struct scene *s = *state;
    struct share_member a = member_of(s, "a");
    set(s, "retention.ms", "1");
    append(s, "abcd");
    assert_int_equal(settled_start(s, 0), 0);
    take(&a);
    ack(&a, 0, "ALAA");
    flotilla_kill(s->f, BROKER(leader_of(s, "t", 0)), SIM_KILL);
    assert_string_equal(take(&a), "1x2");
    assert_int_equal(settled_start(s, 0), 1);
    ack(&a, 1, "A");
    assert_int_equal(settled_start(s, 0), 4);
}

TEST(the_slowest_group_decides_until_it_is_deleted_and_no_group_keeps_everything)
{
    struct scene *s = *state;
    append(s, "abcdef");
    change(s, SHARE_ACTION_RESET, "slow", 0, 1);
    change(s, SHARE_ACTION_RESET, "g", 0, 4);
    assert_int_equal(settled_start(s, 0), 1);
    change(s, SHARE_ACTION_DELETE, "slow", 0, 0);
    assert_int_equal(settled_start(s, 0), 4);
    change(s, SHARE_ACTION_DELETE, "g", 0, 0);
    assert_int_equal(settled_start(s, 0), 4);
    assert_int_equal(change(s, SHARE_ACTION_INITIALIZE, "new", 0, LATEST), 4);
}

TEST(the_queue_group_holds_records_before_its_first_receive)
{
    struct scene *s = *state;
    set(s, TOPIC_QUEUE_GROUP, "sqs");
    append(s, "abc");
    change(s, SHARE_ACTION_RESET, "g", 0, LATEST);
    assert_int_equal(settled_start(s, 0), 0);
}

TEST(an_added_partition_keeps_its_records_for_a_group_without_members)
{
    struct scene *s = *state;
    RUN("topic grow t %d --wait", PARTITIONS + 1);
    append_batch(s, PARTITIONS, batch_of(s, "abc", CODEC_NONE));
    change(s, SHARE_ACTION_RESET, "busy", PARTITIONS, LATEST);
    assert_int_equal(settled_start(s, PARTITIONS), 0);
    change(s, SHARE_ACTION_RESET, "g", PARTITIONS, 2);
    assert_int_equal(settled_start(s, PARTITIONS), 2);
}

/* Slow commits let the reset arrive before, during and after the deletion. */
TEST(a_reset_that_races_with_the_deletion_keeps_the_records_that_it_reports)
{
    struct scene *s = *state;
    for (uint64_t wait_ms = 0; wait_ms <= 1200; wait_ms += 70) {
        append(s, "ab");
        change(s, SHARE_ACTION_RESET, "g", 0, LATEST);
        share_admin_delay_commits(s->k, 300);
        flotilla_run(s->f, wait_ms);
        int64_t start = change(s, SHARE_ACTION_RESET, "g", 0, EARLIEST);
        share_admin_delay_commits(s->k, 0);
        assert_int_equal(settled_start(s, 0), start);
        assert_null(
            share_delivery_find(leading(s, 0), slice_of_text("g"))->counters[SHARE_COUNT_EXPIRED]);
    }
}

TEST(compaction_is_rejected_and_a_compacting_default_is_ignored)
{
    struct scene *s = *state;
    struct share_member a = member_of(s, "a");
    assert_int_not_equal(operator_runs(&op, "topic config t --set cleanup.policy=compact"), 0);
    assert_non_null(strstr(op.error, "compaction would remove unfinished records"));
    set(s, "segment.ms", "100");
    RUN("cluster config --set log.cleanup.policy=compact");
    append(s, "aaa");
    assert_int_equal(settled_start(s, 0), 0);
    assert_string_equal(take(&a), "0-2x1");
}

TEST(a_first_group_that_starts_at_a_time_gets_the_older_jobs)
{
    struct scene *s = *state;
    append_batch(s, 1, batch_of(s, "abc", CODEC_NONE));
    flotilla_run(s->f, 5000);
    struct share_call call = { .action = SHARE_ACTION_INITIALIZE,
                               .group_id = slice_of_text("g"),
                               .state_epoch = 1,
                               .start_timestamp_ms = env_wall_ms(s->k->env) };
    struct share_reply reply;
    assert_int_equal(share_admin_call(s->k, "t", 1, &call, &reply), KAFKA_NONE);
    assert_int_equal(reply.start_offset, 0);
}

static bool has_job_after_leading(struct scene *s, int broker, struct uuid topic_id)
{
    for (int round = 0; flotilla_partition_leader(s->f, "u", 0) != broker; round++) {
        int leader = flotilla_partition_leader(s->f, "u", 0);
        assert_in_range(round, 0, 20);
        if (leader != 0) flotilla_kill(s->f, BROKER(leader), SIM_KILL);
        flotilla_run(s->f, 5000);
        if (leader != 0) flotilla_start(s->f, BROKER(leader));
        flotilla_run(s->f, 5000);
    }
    flotilla_run(s->f, 120000);
    struct partition_facts facts;
    const struct partition *p =
        catalog_find(flotilla_broker(s->f, broker)->catalog, topic_id, 0, CATALOG_ANY_RAFT_GROUP);
    partition_facts(p, &facts);
    assert_true(facts.is_serving && !partition_spec(p)->config.has_queue_retention);
    return facts.log_start_offset == 0;
}

/* The topic has no group and gets no further record, so only the setting itself can tell the broker. */
TEST(a_broker_that_has_missed_the_setting_deletes_nothing_while_it_leads_without_controllers)
{
    struct scene *s = *state;
    RUN("topic create u --partitions 1 --wait --config retention.ms=60000");
    struct kafka_writer *w = kafka_writer_new(s->k, "w", "u", 0, (struct sim_range){ 1, 2 });
    assert_true(kafka_writer_run(w, 1, SETTLE_MS));
    kafka_writer_stop(w);
    flotilla_run(s->f, SEVERAL_CHECKS_MS);
    struct uuid topic_id = share_admin_topic_id(s->k, "u");
    int outdated = (leader_of(s, "u", 0) % BROKERS) + 1;
    flotilla_stop(s->f, BROKER(outdated));
    share_admin_configure_topic(s->k, "u", SETTINGS(TOPIC_QUEUE_RETENTION, "true"));
    flotilla_kill(s->f, CONTROLLER(1), SIM_KILL);
    flotilla_start(s->f, BROKER(outdated));
    assert_true(has_job_after_leading(s, outdated, topic_id));

    struct share_call first_group = { .action = SHARE_ACTION_INITIALIZE,
                                      .group_id = slice_of_text("g"),
                                      .state_epoch = 1,
                                      .start_offset = LATEST,
                                      .start_timestamp_ms = -1 };
    struct share_reply reply;
    assert_int_equal(share_admin_call(s->k, "u", 0, &first_group, &reply), KAFKA_NONE);
    assert_int_equal(reply.start_offset, 0);
}

/* ---- the delivery limit ---- */

static void exhaust_one_record(struct scene *s, struct share_member *m)
{
    configure(s, SETTINGS("share.delivery.count.limit", "5"));
    append(s, "a");
    while (take(m)[0] != '\0') ack(m, 0, "L");
    assert_int_equal(settled_start(s, 0), 0);
}

TEST(exhausted_records_are_a_problem_whose_remedy_delivers_them_again)
{
    struct scene *s = *state;
    struct share_member a = member_of(s, "a");
    exhaust_one_record(s, &a);
    assert_true(operator_awaits(&op, PROBLEM_QUEUE_RECORDS_EXHAUSTED));
    assert_true(operator_resolves(&op, 300000));
    a.epoch = 0;
    assert_string_equal(take(&a), "0x6");
}

TEST(an_exhausted_record_survives_a_failover_and_a_higher_limit)
{
    struct scene *s = *state;
    struct share_member a = member_of(s, "a");
    exhaust_one_record(s, &a);
    fail_over(s);
    assert_int_equal(settled_start(s, 0), 0);
    configure(s, SETTINGS("share.delivery.count.limit", "6"));
    assert_int_equal(settled_start(s, 0), 0);
    assert_string_equal(take(&a), "0x6");
    ack(&a, 0, "L");
    assert_int_equal(settled_start(s, 0), 0);
}

TEST(an_exhausted_record_that_is_trimmed_holds_no_later_record_back)
{
    struct scene *s = *state;
    struct share_member a = member_of(s, "a");
    exhaust_one_record(s, &a);
    delete_below(s, 1);
    append(s, "b");
    take(&a);
    ack(&a, 1, "A");
    assert_int_equal(settled_start(s, 0), 2);
}

static struct buf *compressed_record_too_large_to_open(void)
{
    uint8_t *zeros = calloc(1, DECOMPRESS_BYTES_MAX);
    struct record r = { .value = slice_of(zeros, DECOMPRESS_BYTES_MAX) };
    struct buf *plain = records_encode(NULL, &r, 1);
    size_t n = ZSTD_compress(zeros, DECOMPRESS_BYTES_MAX, plain->bytes, plain->size_bytes, 1);
    assert_false(ZSTD_isError(n));
    struct buf *frame = buf_copy(NULL, slice_of(zeros, n));
    buf_unref(plain);
    free(zeros);
    return frame;
}

TEST(a_record_of_a_batch_too_large_to_open_stays_because_its_dead_letter_would_be_empty)
{
    struct scene *s = *state;
    struct share_member a = member_of(s, "a");
    struct record_batch_options options = RECORD_BATCH_PLAIN;
    options.attributes = CODEC_ZSTD;
    int64_t now_ms = env_wall_ms(s->k->env);
    /* This admits 120 MiB, decompressed. */
    share_admin_configure_topic(s->k, "t", SETTINGS("max.message.bytes", "4194304"));
    RUN("group config g --dead-letters dlq.t");
    struct buf *frame = compressed_record_too_large_to_open();
    append_batch(s, 0, record_batch_around(NULL, buf_slice(frame), 1, now_ms, now_ms, options));
    buf_unref(frame);
    take(&a);
    ack(&a, 0, "R");
    assert_int_equal(settled_start(s, 0), 0);
    assert_true(operator_awaits(&op, PROBLEM_FORWARDING_STALLED));
}

TEST(an_exhausted_record_goes_to_a_dead_letter_topic_that_is_set_later)
{
    struct scene *s = *state;
    struct share_member a = member_of(s, "a");
    char values[16] = "";
    exhaust_one_record(s, &a);
    RUN("group config g --dead-letters dlq.t");
    assert_int_equal(settled_start(s, 0), 1);
    share_admin_read(s->k, "dlq.t", 0, add_value, values);
    assert_string_equal(values, "a");
}

TEST(a_record_that_fails_without_a_limit_takes_turns_with_new_ones)
{
    struct scene *s = *state;
    struct share_member a = member_of(s, "a");
    a.max_records = 1;
    configure(s, SETTINGS("share.delivery.count.limit", "-1"));
    append(s, "a");
    append(s, "b");
    for (int attempt = 1; attempt <= 2; attempt++) {
        take(&a);
        ack(&a, 0, "L");
    }
    assert_string_equal(take(&a), "1x1");
    assert_string_equal(take(&a), "0x3");
}

/* ---- dead letters ---- */

static void reject_one_record(struct scene *s)
{
    struct share_member a = member_of(s, "a");
    append(s, "a");
    take(&a);
    ack(&a, 0, "R");
}

static void assert_dead_letters(struct scene *s, const char *expected)
{
    char values[16] = "";
    share_admin_read(s->k, "dlq.t", 0, add_value, values);
    assert_string_equal(values, expected);
}

TEST(unprotected_dead_letters_are_a_problem_and_their_jobs_wait_for_its_remedy)
{
    struct scene *s = *state;
    RUN("topic create dlq.t --partitions 1 --wait --config cleanup.policy=compact");
    RUN("group config g --dead-letters dlq.t");
    assert_true(operator_awaits(&op, PROBLEM_DEAD_LETTERS_UNPROTECTED));
    reject_one_record(s);
    assert_int_equal(settled_start(s, 0), 0);
    assert_false(operator_sees(&op, PROBLEM_FORWARDING_STALLED));
    assert_true(operator_resolves(&op, 300000));
    assert_int_equal(settled_start(s, 0), 1);
    assert_dead_letters(s, "a");
}

TEST(a_dead_letter_topic_that_turns_queue_retention_off_itself_takes_jobs)
{
    struct scene *s = *state;
    RUN("topic create dlq.t --partitions 1 --wait --config " TOPIC_QUEUE_RETENTION "=false");
    RUN("group config g --dead-letters dlq.t");
    reject_one_record(s);
    assert_int_equal(settled_start(s, 0), 1);
    assert_dead_letters(s, "a");
}

TEST(a_rejected_job_that_waits_for_its_dead_letter_topic_stays_when_that_is_unset)
{
    struct scene *s = *state;
    configure(s, SETTINGS("errors.deadletterqueue.topic.name", "dlq.mistyped"));
    reject_one_record(s);
    configure(s, SETTINGS("errors.deadletterqueue.topic.name", ""));
    assert_int_equal(settled_start(s, 0), 0);
    assert_true(operator_awaits(&op, PROBLEM_QUEUE_RECORDS_EXHAUSTED));
}

/* The full target keeps the intent of the second record open. */
static void open_an_intent(struct scene *s)
{
    struct share_member a = member_of(s, "a");
    RUN("topic create dlq.t --partitions 1 --wait --config " TOPIC_QUEUE_RETENTION "=true "
        "--config retention.bytes=1 --config errors.deadletterqueue.group.enable=true");
    configure(s, SETTINGS("errors.deadletterqueue.topic.name", "dlq.t",
                          "errors.deadletterqueue.copy.record.enable", "false"));
    append(s, "ab");
    take(&a);
    ack(&a, 0, "R");
    flotilla_run(s->f, SEVERAL_CHECKS_MS);
    ack(&a, 1, "R");
    flotilla_run(s->f, SEVERAL_CHECKS_MS);
}

TEST(a_dead_letter_that_is_under_way_when_the_setting_is_turned_on_has_its_value)
{
    struct scene *s = *state;
    share_admin_configure_topic(s->k, "t",
                                SETTINGS(TOPIC_QUEUE_RETENTION, "false", "retention.ms", "-1",
                                         "retention.bytes", "-1"));
    open_an_intent(s);
    set(s, TOPIC_QUEUE_RETENTION, "true");
    RUN("topic config dlq.t --set retention.bytes=-1");
    assert_int_equal(settled_start(s, 0), 2);
    assert_dead_letters(s, "b");
}

TEST(a_dead_letter_that_is_under_way_keeps_its_original_after_a_reset)
{
    struct scene *s = *state;
    open_an_intent(s);
    change(s, SHARE_ACTION_RESET, "g", 0, LATEST);
    assert_int_equal(settled_start(s, 0), 1);
}

TEST(a_dead_letter_that_is_under_way_waits_if_its_topic_returns_with_ordinary_retention)
{
    struct scene *s = *state;
    open_an_intent(s);
    for (int n = 1; n <= flotilla_brokers(s->f); n++) /* or a broker would create it first */
        ((struct config_broker *)flotilla_broker(s->f, n)->config)->auto_create_dead_letter_topics =
            false;
    RUN("topic delete dlq.t --yes --wait");
    RUN("topic create dlq.t --wait --config errors.deadletterqueue.group.enable=true");
    assert_int_equal(settled_start(s, 0), 1);
}

TEST(a_replay_returns_deleted_jobs_also_to_a_topic_that_was_created_again)
{
    struct scene *s = *state;
    struct share_member a = member_of(s, "a"), b = member_of(s, "b");
    RUN("group config g --dead-letters dlq.t");
    append(s, "abc");
    take(&a);
    ack(&a, 0, "RAR");
    assert_int_equal(settled_start(s, 0), 3);
    RUN("topic delete t --yes --wait");
    RUN("topic create t --partitions 1 --wait");
    s->topic_id = share_admin_topic_id(s->k, "t");
    change(s, SHARE_ACTION_RESET, "g", 0, 0);
    append(s, "abc");
    take(&b);
    ack(&b, 1, "AA");
    RUN("dlq replay g --yes");
    assert_string_equal(take(&b), "3-4x1");
}

/* ---- consumer groups ---- */

TEST(a_consumer_group_also_keeps_the_records_of_a_partition_without_its_commit)
{
    struct scene *s = *state;
    RUN("group reset audit t --partition 1 --to end --yes");
    append(s, "ab");
    change(s, SHARE_ACTION_RESET, "g", 0, LATEST);
    assert_int_equal(settled_start(s, 0), 0);
    RUN("group reset audit t --partition 0 --to end --yes");
    assert_int_equal(settled_start(s, 0), 2);
}

TEST(a_consumer_group_keeps_its_unread_records_as_long_as_ordinary_retention_would)
{
    struct scene *s = *state;
    append(s, "abcd");
    RUN("group reset audit t --partition 0 --to 1 --yes");
    change(s, SHARE_ACTION_RESET, "g", 0, 3);
    assert_int_equal(settled_start(s, 0), 1);
    fail_over(s);
    RUN("group reset audit t --partition 0 --to 2 --yes");
    assert_int_equal(settled_start(s, 0), 2);
    set(s, "retention.ms", "1");
    assert_int_equal(settled_start(s, 0), 3);
}

TEST(a_dormant_consumer_group_holds_back_no_records)
{
    struct scene *s = *state;
    set(s, "retention.ms", "-1");
    append(s, "abcd");
    RUN("group reset audit t --partition 0 --to 1 --yes");
    change(s, SHARE_ACTION_RESET, "g", 0, 3);
    assert_int_equal(settled_start(s, 0), 1);
    sim_wall_jump(flotilla_sim(s->f), 8 * INT64_C(86400000));
    assert_int_equal(settled_start(s, 0), 3);
}

TEST(a_consumer_group_does_not_fill_a_queue)
{
    struct scene *s = *state;
    set(s, "retention.bytes", "2000");
    RUN("group reset audit t --to beginning --yes");
    append_many(s, 'a', 200);
    change(s, SHARE_ACTION_RESET, "g", 0, LATEST);
    assert_false(partition_queue_is_full(leading(s, 0)));
}

/* ---- finished records behind unfinished ones ---- */

/* Under this limit, 1,000 bytes are worth a compaction. Offsets 0 and 50 of 100 stay unfinished. */
static void finish_all_but_two(struct scene *s)
{
    struct share_member a = member_of(s, "a");
    set(s, "retention.bytes", "4000");
    configure(s, SETTINGS("share.record.lock.duration.ms", "600000"));
    append_batch(s, 0, batch_of(s, "a", CODEC_NONE));
    append_many(s, 'b', 99);
    take(&a);
    assert_int_equal(ack_range(&a, 1, 49, "A"), KAFKA_NONE);
    assert_int_equal(ack_range(&a, 51, 99, "A"), KAFKA_NONE);
}

/* Fetch ends a gap with a marker, whose key has four bytes. */
static void count_record(void *n, const struct record *r)
{
    *(size_t *)n += r->key.n != 4;
}

static size_t settled_records(struct scene *s)
{
    size_t n = 0;
    flotilla_run(s->f, 3 * (uint64_t)SEVERAL_CHECKS_MS);
    share_admin_read(s->k, "t", 0, count_record, &n);
    return n;
}

TEST(a_rewind_among_discarded_records_gets_and_counts_only_those_that_are_left)
{
    struct scene *s = *state;
    struct share_member b = member_of(s, "b");
    finish_all_but_two(s);
    assert_int_equal(settled_records(s), 2);
    fail_over(s);
    assert_int_equal(change(s, SHARE_ACTION_INITIALIZE, "new", 0, EARLIEST), 0);
    assert_int_equal(change(s, SHARE_ACTION_RESET, "g", 0, 10), 50);
    assert_int_equal(describe_state(s).lag, 1);
    assert_string_equal(take(&b), "50x1");
    assert_int_equal(operator_runs(&op, "group reset other t --share --offsets 0=10 --yes"), 1);
    assert_non_null(strstr(op.error, "has removed finished jobs below offset 100"));
}

/* Slow commits let the reset arrive before, during and after the entry that discards. */
TEST(a_reset_that_races_with_discarding_keeps_the_records_that_it_counts)
{
    struct scene *s = *state;
    set(s, "retention.bytes", "4000");
    for (uint64_t wait_ms = 0; wait_ms <= 1600; wait_ms += 110) {
        struct share_member a = member_of(s, "a");
        int64_t first = change(s, SHARE_ACTION_RESET, "g", 0, LATEST);
        append_many(s, 'b', 100);
        take(&a);
        assert_int_equal(ack_range(&a, first + 1, first + 99, "A"), KAFKA_NONE);
        share_admin_delay_commits(s->k, 300);
        flotilla_run(s->f, wait_ms);
        change(s, SHARE_ACTION_RESET, "g", 0, first);
        share_admin_delay_commits(s->k, 0);
        flotilla_run(s->f, SEVERAL_CHECKS_MS);
        uint64_t discarded =
            offset_set_count(partition_discarded(leading(s, 0)), (uint64_t)first, UINT64_MAX);
        assert_int_equal(describe_state(s).lag, 100 - discarded);
    }
}

TEST(other_groups_keep_their_records_behind_an_unfinished_one)
{
    struct scene *s = *state;
    change(s, SHARE_ACTION_INITIALIZE, "slow", 0, EARLIEST);
    RUN("group reset audit t --partition 0 --to beginning --yes");
    finish_all_but_two(s);
    change(s, SHARE_ACTION_RESET, "slow", 0, 90);
    assert_int_equal(settled_records(s), 100);
    RUN("group reset audit t --partition 0 --to end --yes");
    assert_int_equal(settled_records(s), 12);
}

TEST(an_open_transaction_keeps_the_finished_records_that_follow_it)
{
    struct scene *s = *state;
    struct share_member a = member_of(s, "a");
    configure(s, SETTINGS("share.isolation.level", "read_uncommitted"));
    set(s, "retention.bytes", "4000");
    find_coordinator(s, 1, "open");
    struct producer open = producer_new(s, "open", KIP890);
    append(s, "a");
    send_record(&open, 0, "b");
    append_many(s, 'c', 98);
    take(&a);
    assert_int_equal(ack_range(&a, 1, 99, "A"), KAFKA_NONE);
    flotilla_run(s->f, SEVERAL_CHECKS_MS);
    assert_int_equal(partition_discarded(leading(s, 0))->n, 0);
    assert_int_equal(end(&open, COMMIT), KAFKA_NONE);
    flotilla_run(s->f, SEVERAL_CHECKS_MS);
    assert_true(offset_set_has(partition_discarded(leading(s, 0)), 1));
}

TEST(an_idempotent_producer_continues_after_its_batches_were_compacted_away)
{
    struct scene *s = *state;
    struct share_member a = member_of(s, "a");
    set(s, "retention.bytes", "4000");
    struct kafka_writer *w = kafka_writer_new(s->k, "w", "t", 0, (struct sim_range){ 1, 2 });
    assert_true(kafka_writer_run(w, 25, SETTLE_MS));
    kafka_writer_stop(w);
    flotilla_run(s->f, SEVERAL_CHECKS_MS);
    int64_t end = kafka_writer_end(w);
    take(&a);
    assert_int_equal(ack_range(&a, 1, end - 1, "A"), KAFKA_NONE);
    assert_int_equal(settled_records(s), 1);
    for (int n = 1; n <= BROKERS; n++) {
        flotilla_stop(s->f, BROKER(n));
        flotilla_start(s->f, BROKER(n));
        flotilla_settle(s->f, SETTLE_MS);
    }
    kafka_writer_go_on(w);
    assert_true(kafka_writer_run(w, 1, SETTLE_MS));
    kafka_writer_stop(w);
}

/* ---- the size limit ---- */

TEST(a_full_queue_stalls_its_producer_until_records_are_acknowledged)
{
    struct scene *s = *state;
    struct share_member a = member_of(s, "a");
    set(s, "retention.bytes", "2000");
    struct kafka_writer *w = kafka_writer_new(s->k, "w", "t", 0, (struct sim_range){ 1, 2 });
    assert_true(operator_awaits(&op, PROBLEM_QUEUE_FULL));
    int64_t end = kafka_writer_end(w);
    flotilla_stop(s->f, BROKER(leader_of(s, "t", 0)));
    assert_int_equal(settled_start(s, 0), 0);
    assert_int_equal(kafka_writer_end(w), end);
    take(&a);
    assert_int_equal(ack_range(&a, 0, end / 2, "A"), KAFKA_NONE);
    assert_int_equal(settled_start(s, 0), (end / 2) + 1);
    assert_in_range(kafka_writer_end(w), end + 1, 2 * end);
}

TEST(a_full_queue_stays_full_after_every_broker_has_restarted)
{
    struct scene *s = *state;
    set(s, "retention.bytes", "2000");
    append_many(s, 'a', 200);
    for (int n = 1; n <= BROKERS; n++) {
        flotilla_stop(s->f, BROKER(n));
        flotilla_start(s->f, BROKER(n));
        flotilla_settle(s->f, SETTLE_MS);
    }
    assert_true(partition_queue_is_full(leading(s, 0)));
    change(s, SHARE_ACTION_RESET, "g", 0, 190);
    assert_false(partition_queue_is_full(leading(s, 0)));
}

TEST(a_full_queue_lets_an_open_transaction_continue_repeat_and_end)
{
    struct scene *s = *state;
    set(s, "retention.bytes", "130"); /* each batch has 69 bytes */
    find_coordinator(s, 1, "open");
    struct producer open = producer_new(s, "open", KIP890), late = producer_new(s, "late", KIP890);
    send_record(&open, 0, "a");
    send_record(&open, 0, "b");
    assert_int_equal(produce(&late, 0, "x"), KAFKA_STORAGE_ERROR);
    send_record(&open, 0, "c");
    send_record(&open, 0, "d");
    assert_int_equal(produce(&open, 0, "e"), KAFKA_STORAGE_ERROR);
    open.sequences[0]--;
    send_record(&open, 0, "d");
    change(s, SHARE_ACTION_RESET, "g", 0, 1);
    assert_int_equal(settled_start(s, 0), 0);
    assert_int_equal(end(&open, COMMIT), KAFKA_NONE);
    assert_int_equal(settled_start(s, 0), 1);
}

TEST(a_dead_letter_for_a_full_queue_waits_with_its_original_and_has_its_value)
{
    struct scene *s = *state;
    struct share_member a = member_of(s, "a");
    char values[16] = "";
    RUN("topic create dlq.t --partitions 1 --wait --config " TOPIC_QUEUE_RETENTION "=true "
        "--config retention.bytes=1 --config errors.deadletterqueue.group.enable=true");
    configure(s, SETTINGS("errors.deadletterqueue.topic.name", "dlq.t"));
    append(s, "abc");
    take(&a);
    ack(&a, 0, "R");
    assert_int_equal(settled_start(s, 0), 1);
    ack(&a, 1, "RA");
    assert_true(operator_awaits(&op, PROBLEM_QUEUE_FULL));
    assert_int_equal(settled_start(s, 0), 1);
    assert_false(operator_sees(&op, PROBLEM_FORWARDING_STALLED));
    assert_true(operator_resolves(&op, 300000));
    assert_int_equal(settled_start(s, 0), 3);
    share_admin_read(s->k, "dlq.t", 0, add_value, values);
    assert_string_equal(values, "ab");
}

/* ---- problems ---- */

TEST(an_abandoned_group_is_a_problem_only_on_a_low_disk)
{
    struct scene *s = *state;
    RUN("group reset old t --share --to beginning --yes");
    append(s, "abc");
    change(s, SHARE_ACTION_RESET, "g", 0, 3);
    set(s, "retention.ms", "1000");
    assert_int_equal(settled_start(s, 0), 0);
    assert_false(operator_sees(&op, PROBLEM_QUEUE_ABANDONED));
    for (int i = 1; i <= BROKERS; i++) {
        struct sim_disk *d = flotilla_disk(s->f, BROKER(i));
        sim_disk_set_others(d, sim_disk_options(d)->size_bytes - sim_disk_used(d) - (900 << 10));
    }
    assert_true(operator_awaits(&op, PROBLEM_QUEUE_ABANDONED));
    RUN("group delete-offsets old t --yes");
    assert_int_equal(settled_start(s, 0), 3);
    assert_false(operator_sees(&op, PROBLEM_QUEUE_ABANDONED));
}

TEST(expired_jobs_are_a_problem_but_trimmed_ones_are_not)
{
    struct scene *s = *state;
    share_admin_configure_topic(s->k, "t",
                                SETTINGS(TOPIC_QUEUE_RETENTION, "false", "retention.ms", "-1",
                                         "retention.bytes", "-1"));
    append(s, "abcde");
    delete_below(s, 2);
    assert_int_equal(settled_start(s, 0), 2);
    assert_true(operator_step(&op));
    set(s, "retention.ms", "1000");
    assert_true(operator_awaits(&op, PROBLEM_QUEUE_RECORDS_EXPIRED));
    assert_false(operator_step(&op));
    assert_non_null(strstr(op.problem, "deleted 3 records of topic t that share group g"));
    op.may_lose_records = true;
    assert_true(operator_resolves(&op, SETTLE_MS));
}

TEST(expired_jobs_stay_a_problem_after_every_broker_has_restarted)
{
    struct scene *s = *state;
    RUN("group reset a,b t --share --to beginning --yes");
    append(s, "abc");
    share_admin_configure_topic(s->k, "t",
                                SETTINGS(TOPIC_QUEUE_RETENTION, "false", "retention.ms", "1000",
                                         "retention.bytes", "-1"));
    assert_true(operator_awaits(&op, PROBLEM_QUEUE_RECORDS_EXPIRED));
    flotilla_run(s->f, SEVERAL_CHECKS_MS);
    for (int n = 1; n <= BROKERS; n++) {
        flotilla_stop(s->f, BROKER(n));
        flotilla_start(s->f, BROKER(n));
    }
    flotilla_run(s->f, 60000);
    RUN("cluster status");
    assert_non_null(strstr(op.output, "deleted 3 records of topic t that share group g had"));
    assert_non_null(strstr(op.output, "deleted 3 records of topic t that share group a,b had"));
    set(s, TOPIC_QUEUE_RETENTION, "true");
    flotilla_run(s->f, SEVERAL_CHECKS_MS);
    assert_false(operator_sees(&op, PROBLEM_QUEUE_RECORDS_EXPIRED));
}

TEST(expired_jobs_are_reported_in_a_partition_that_was_added_while_their_group_was_idle)
{
    struct scene *s = *state;
    RUN("group reset idle t --share --to beginning --yes");
    RUN("topic grow t %d --wait", PARTITIONS + 1);
    flotilla_run(s->f, 60000);
    append_batch(s, PARTITIONS, batch_of(s, "abc", CODEC_NONE));
    share_admin_configure_topic(s->k, "t",
                                SETTINGS(TOPIC_QUEUE_RETENTION, "false", "retention.ms", "1",
                                         "retention.bytes", "-1"));
    assert_true(operator_awaits(&op, PROBLEM_QUEUE_RECORDS_EXPIRED));
}

TEST_FIXTURE(set_up, tear_down)
