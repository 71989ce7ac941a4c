/* The dead letters of share groups as clients see them, on virtual time. */
#include <stdio.h>

#include "tests/lib/c/test.h"
#include "tests/sim/cluster/staging_client.h"
#include "tests/unit/broker/handlers/share_fixture.h"

#define TOPIC_NAME "errors.deadletterqueue.topic.name"
#define COPIES "errors.deadletterqueue.copy.record.enable"
#define ENABLED "errors.deadletterqueue.group.enable"
#define REJECTED "Offset rejected by client."

/* One line for each record: its key, its value, and the values of its headers. */
static void print_record(void *arg, const struct record *r)
{
    struct reader headers = reader_of(r->headers);
    char key[16], value[64];
    slice_to_text(r->key, key, sizeof key);
    slice_to_text(r->value, value, sizeof value);
    fprintf(arg, "%s=%s", key, value);
    for (struct record_header h; record_header_next(&headers, &h);) {
        slice_to_text(h.value, value, sizeof value);
        fprintf(arg, "|%s", value);
    }
    fprintf(arg, "\n");
}

static void assert_dead_letters(struct scene *s, const char *topic, const char *expected)
{
    char text[1024] = "";
    FILE *out = fmemopen(text, sizeof text, "w");
    flotilla_run(s->f, 3000);
    share_admin_read(s->k, topic, 0, print_record, out);
    fclose(out);
    assert_string_equal(text, expected);
}

static void create_topic(struct scene *s, const char *topic)
{
    assert_int_equal(kafka_create_topic(s->k, topic, 1, 3, SETTLE_MS, NULL), 0);
}

TEST(rejected_and_exhausted_records_are_copied_with_error_headers)
{
    struct scene *s = *state;
    struct share_member a = member_of(s, "a");
    configure(s, SETTINGS(TOPIC_NAME, "dlq.t", COPIES, "true", "share.delivery.count.limit", "2"));
    append_batch(s, 0, batch_of(s, "abc", CODEC_GZIP));
    take(&a);
    ack(&a, 0, "ARL");
    assert_string_equal(take(&a), "2x2");
    ack(&a, 2, "L");
    /* The broker has created the topic. */
    assert_dead_letters(s, "dlq.t",
                        "b=b|test|t|0|1|g|1|" REJECTED "\n"
                        "c=c|test|t|0|2|g|2|Offset delivery count exceeded the threshold.\n");
    assert_int_equal(describe_state(s).start_offset, 3);
    assert_metric(s, "dead_letters_total", "reason=\"rejected\"} 1\n");
    assert_metric(s, "dead_letters_total", "reason=\"delivery_limit\"} 1\n");
}

TEST(dead_letter_without_a_copy_has_only_error_headers)
{
    struct scene *s = *state;
    struct share_member a = member_of(s, "a");
    configure(s, SETTINGS(TOPIC_NAME, "dlq.t", COPIES, "false"));
    append(s, "a");
    take(&a);
    ack(&a, 0, "R");
    assert_dead_letters(s, "dlq.t", "=|t|0|0|g|1|" REJECTED "\n");
}

TEST(records_wait_for_their_topic_across_a_failover_and_retention)
{
    struct scene *s = *state;
    struct share_member a = member_of(s, "a");
    create_topic(s, "dlq.t");
    configure(s, SETTINGS(TOPIC_NAME, "dlq.t", COPIES, "true", "share.ordering", "key"));
    append(s, "aba");
    take(&a);
    ack(&a, 0, "RR");
    assert_dead_letters(s, "dlq.t", "");
    assert_pending(s, "0:archiving:1 1:archiving:1 2:blocked:0");
    delete_below(s, 1);
    flotilla_start(s->f, BROKER(fail_over(s)));
    flotilla_settle(s->f, SETTLE_MS);
    share_admin_configure_topic(s->k, "dlq.t", SETTINGS(ENABLED, "true"));
    assert_dead_letters(s, "dlq.t", "=|t|0|0|g|1|" REJECTED "\nb=b|test|t|0|1|g|1|" REJECTED "\n");
    a = member_of(s, "b");
    assert_string_equal(take(&a), "2x1");
}

static enum forward_wait reported_wait(struct scene *s)
{
    const struct broker *b = flotilla_broker(s->f, leader_of(s, "t", 0));
    return partition_forward_wait(catalog_find(b->catalog, s->topic_id, 0, CATALOG_ANY_RAFT_GROUP));
}

TEST(start_offset_waits_for_a_dead_letter_unless_the_group_is_reset)
{
    struct scene *s = *state;
    struct share_member a = member_of(s, "a");
    create_topic(s, "dlq.t");
    share_admin_configure_topic(s->k, "dlq.t",
                                SETTINGS(ENABLED, "true", "min.insync.replicas", "3"));
    configure(s, SETTINGS(TOPIC_NAME, "dlq.t", COPIES, "false"));
    append(s, "abc");
    flotilla_kill(s->f, BROKER(leader_of(s, "t", 0) % BROKERS + 1), SIM_KILL);
    flotilla_run(s->f, 40000);
    take(&a);
    ack(&a, 0, "ARA");
    flotilla_run(s->f, 3000);
    assert_int_equal(reported_wait(s), FORWARD_WAIT_TARGET_UNDER_REPLICATED);
    assert_int_equal(describe_state(s).start_offset, 1);
    assert_int_equal(set_state(s, SHARE_ACTION_RESET, 100, 3), 0);
    assert_int_equal(describe_state(s).start_offset, 3);
}

TEST(topic_without_a_configured_prefix_gets_nothing_and_the_leader_says_why)
{
    struct scene *s = *state;
    for (int i = 1; i <= BROKERS; i++)
        memcpy((char *)flotilla_broker(s->f, i)->config->dead_letter_prefix, "dlq.", sizeof "dlq.");
    struct share_member a = member_of(s, "a");
    create_topic(s, "other");
    share_admin_configure_topic(s->k, "other", SETTINGS(ENABLED, "true"));
    configure(s, SETTINGS(TOPIC_NAME, "other"));
    append(s, "a");
    take(&a);
    ack(&a, 0, "R");
    assert_dead_letters(s, "other", "");
    assert_pending(s, "0:archiving:1");
    assert_int_equal(reported_wait(s), FORWARD_WAIT_TARGET_MISNAMED);
    struct sim_process *leader = flotilla_process(s->f, BROKER(leader_of(s, "t", 0)));
    assert_int_equal(sim_process_trace_count(leader, "target=other reason=target_misnamed"), 1);
    configure(s, SETTINGS(TOPIC_NAME, ""));
    flotilla_run(s->f, 3000);
    assert_pending(s, "");
    assert_int_equal(reported_wait(s), FORWARD_WAIT_NONE);
}

TEST(leader_with_outdated_settings_keeps_archiving_records)
{
    struct scene *s = *state;
    struct share_member a = member_of(s, "a");
    int stale = leader_of(s, "t", 0) % BROKERS + 1;
    flotilla_run(s->f, 2000);
    flotilla_kill(s->f, BROKER(stale), SIM_KILL);
    configure(s, SETTINGS(TOPIC_NAME, "other"));
    append(s, "a");
    take(&a);
    ack(&a, 0, "R");
    flotilla_kill(s->f, CONTROLLER(1), SIM_KILL);
    flotilla_start(s->f, BROKER(stale));
    for (int round = 0; leader_of(s, "t", 0) != stale; round++) {
        assert_true(round < 30);
        flotilla_run(s->f, 3000);
        flotilla_start(s->f, BROKER(fail_over(s)));
    }
    const struct cluster *known = flotilla_broker(s->f, stale)->cluster;
    assert_string_equal(cluster_group_config(known, slice_of_text("g"))->dead_letter_topic, "");
    flotilla_run(s->f, 2000);
    assert_int_equal(describe_state(s).unfinished, 1);

    struct share_member b = member_of(s, "b");
    append(s, "b");
    take(&b);
    ack(&b, 1, "R");
    flotilla_run(s->f, 2000);
    assert_int_equal(describe_state(s).unfinished, 2);
}

/* The leader dies at each moment between the reject and the closing of its intent. */
TEST(dead_letter_is_written_once_whenever_the_leader_dies)
{
    struct scene *s = *state;
    char expected[1024] = "";
    create_topic(s, "dlq.t");
    share_admin_configure_topic(s->k, "dlq.t", SETTINGS(ENABLED, "true"));
    configure(s, SETTINGS(TOPIC_NAME, "dlq.t", COPIES, "false"));
    for (int round = 0; round < 10; round++) {
        struct share_member a = member_of(s, "a");
        append(s, ".");
        take(&a);
        ack(&a, round, "R");
        sim_run_for(s->k->sim, 2 * (uint64_t)round);
        flotilla_start(s->f, BROKER(fail_over(s)));
        flotilla_settle(s->f, SETTLE_MS);
        flotilla_run(s->f, 1000);
        size_t used = strlen(expected);
        snprintf(expected + used, sizeof expected - used, "=|t|0|%d|g|1|" REJECTED "\n", round);
    }
    assert_dead_letters(s, "dlq.t", expected);
}

/* ---- cycles ---- */

static void create_dead_letter_topic(struct scene *s, const char *topic)
{
    create_topic(s, topic);
    share_admin_configure_topic(s->k, topic, SETTINGS(ENABLED, "true"));
}

/* Starts the group at the beginning of the topic, and has it reject the one record there. */
static void reject_in(struct scene *s, const char *group, const char *topic,
                      const char *dead_letter_topic)
{
    struct share_call call = { .action = SHARE_ACTION_INITIALIZE,
                               .group_id = slice_of_text(group),
                               .state_epoch = 10,
                               .start_timestamp_ms = -1 };
    struct share_member m = member_of(s, topic);
    m.group = group;
    share_admin_configure_group(s->k, group,
                                SETTINGS(TOPIC_NAME, dead_letter_topic, COPIES, "false"));
    assert_int_equal(share_admin_call(s->k, topic, 0, &call, NULL), KAFKA_NONE);
    s->topic_id = share_admin_topic_id(s->k, topic);
    fetch_send_to(&m, leader_of(s, topic, 0));
    assert_string_equal(fetch_receive(&m), "0x1");
    ack(&m, 0, "R");
    flotilla_run(s->f, 1000);
    struct share_reply reply;
    call.action = SHARE_ACTION_DESCRIBE;
    assert_int_equal(share_admin_call(s->k, topic, 0, &call, &reply), KAFKA_NONE);
    assert_int_equal(reply.unfinished, 0);
}

TEST(group_that_reads_its_own_dead_letter_topic_adds_no_copy)
{
    struct scene *s = *state;
    create_dead_letter_topic(s, "dlq.a");
    append(s, "a");
    reject_in(s, "g", "t", "dlq.a");
    reject_in(s, "g", "dlq.a", "dlq.a");
    assert_dead_letters(s, "dlq.a", "=|t|0|0|g|1|" REJECTED "\n");
}

TEST(record_passes_through_each_topic_of_a_cycle_once)
{
    struct scene *s = *state;
    create_dead_letter_topic(s, "dlq.a");
    create_dead_letter_topic(s, "dlq.b");
    create_dead_letter_topic(s, "dlq.c");
    append(s, "a");
    reject_in(s, "g", "t", "dlq.a");
    reject_in(s, "h", "dlq.a", "dlq.b");
    reject_in(s, "i", "dlq.b", "dlq.c");
    reject_in(s, "j", "dlq.c", "dlq.a");
    assert_dead_letters(s, "dlq.c", "=|dlq.b|0|0|i|1|" REJECTED "|dlq.a,dlq.b,dlq.c\n");
    assert_dead_letters(s, "dlq.a", "=|t|0|0|g|1|" REJECTED "\n");
    assert_dead_letters(s, "dlq.b", "=|dlq.a|0|0|h|1|" REJECTED "|dlq.a,dlq.b\n");
}

/* It would return every dead letter to the group. */
TEST(staging_topic_takes_no_dead_letters)
{
    struct scene *s = *state;
    struct share_member a = member_of(s, "a");
    assert_int_equal(kafka_create_configured(s->k, "dlq.later", -1,
                                             SETTINGS("flotilla.deliver.to", "t", ENABLED, "true"),
                                             SETTLE_MS, NULL),
                     0);
    configure(s, SETTINGS(TOPIC_NAME, "dlq.later"));
    append(s, "a");
    take(&a);
    ack(&a, 0, "R");
    assert_dead_letters(s, "dlq.later", "");
    assert_int_equal(reported_wait(s), FORWARD_WAIT_TARGET_REFUSES);
}

TEST_FIXTURE(share_setup, scene_teardown)
