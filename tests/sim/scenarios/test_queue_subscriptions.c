/* What a subscription forwards, when it waits, and what the operator then sees. The invariants are
 * those of cluster/feed_workload.c. */
#include "broker/metadata/cluster_subscriptions.h"
#include "broker/share/share_impl.h"
#include "common/config/sqs_queue.h"
#include "common/config/staging_topic.h"
#include "tests/lib/c/test.h"
#include "tests/sim/cluster/share_admin.h"
#include "tests/sim/cluster/staging_client.h"
#include "tests/sim/cluster/standby_story.h"

#define HERE TARGET
#define RUN(...) require(HERE, TEXT(__VA_ARGS__))

enum { FORWARD_MS = 3000, HOUR_MS = 3600000 };

static struct sim_operator op;

static void begin_with(struct flotilla_opts opts)
{
    opts.controllers = opts.brokers = 1;
    arena_init(&arena, SIZE_MAX);
    *HERE = served_cluster_start(flotilla_new(1, &opts));
    op = (struct sim_operator){ HERE->f, .admin = HERE->admin };
    RUN("topic create t --partitions 1 --wait");
    sqs_do(HERE, "CreateQueue", "q");
}

static void begin_scene(void)
{
    begin_with(
        (struct flotilla_opts){ .broker_sets = { "offsets.topic.num.partitions=1",
                                                 "log.retention.check.interval.ms=500ms" } });
}

static int tear_down(void **state)
{
    served_cluster_free(HERE);
    arena_close(&arena);
    return 0;
}

/* One record for each letter, with that value and the header "kind". */
static void publish(const char *topic, const char *letters)
{
    for (const char *at = letters; *at != '\0'; at++) {
        const char *letter = TEXT("%c", *at);
        staged_send(HERE->client, topic,
                    (struct staged_record){ .value = letter, .headers = { { "kind", letter } } });
    }
}

static const char *values_of(const char *queue)
{
    const char *text = "";
    struct consumed_log log = consumed_log_read(HERE->client, queue, 0, ISOLATION_UNCOMMITTED);
    for (size_t i = 0; i < log.records.n; i++) text = TEXT("%s%s", text, log.records.at[i].value);
    consumed_log_close(&log);
    return text;
}

#define expect_values(queue, expected)                                                             \
    (flotilla_run(HERE->f, FORWARD_MS), assert_string_equal(values_of(queue), expected))

static bool status_says(const char *words)
{
    json_t *status = operator_status(&op);
    json_t *lists = json_pack("[O, O]", json_object_get(status, "problems"),
                              json_object_get(status, "findings"));
    char *text = json_dumps(lists, 0);
    json_decref(lists);
    bool says = strstr(text, words) != NULL;
    free(text);
    json_decref(status);
    return says;
}

static struct share_partition *share_partition_of(const char *topic)
{
    return partition_extension(catalog_find(flotilla_broker(HERE->f, 1)->catalog,
                                            local_topic(topic)->topic_id, 0,
                                            CATALOG_ANY_RAFT_GROUP),
                               EXTENSION_SHARE);
}

static void restart_broker(const char *const *sets)
{
    flotilla_stop(HERE->f, BROKER(1));
    if (sets != NULL) flotilla_reconfigure(HERE->f, BROKER(1), sets);
    flotilla_start(HERE->f, BROKER(1));
    flotilla_settle(HERE->f, PATIENCE_MS);
}

/* ---- starting and ending ---- */

TEST(a_subscription_gets_only_what_matches_while_it_lasts)
{
    begin_scene();
    publish("t", "a");
    RUN("queue subscribe q t --filter {\"kind\":[\"a\",\"b\"]}");
    publish("t", "abc");
    expect_values("q", "ab");
    RUN("queue subscribe q t --filter {\"kind\":[\"c\"]}");
    publish("t", "abc");
    expect_values("q", "abc");
    RUN("queue unsubscribe q t --yes");
    publish("t", "c");
    RUN("queue subscribe q t");
    publish("t", "d");
    expect_values("q", "abcd");
    assert_string_equal(sqs_work(HERE, "q", SQS_FINISHED), "a");
}

TEST(a_queue_does_not_inherit_the_backlog_of_a_deleted_one)
{
    begin_scene();
    RUN("queue subscribe q t");
    RUN("topic delete q --yes --wait");
    publish("t", "a");
    sqs_do(HERE, "CreateQueue", "q");
    RUN("queue subscribe q t");
    publish("t", "b");
    expect_values("q", "b");
}

TEST(the_progress_of_a_deleted_queue_is_swept_and_that_of_a_subscription_cannot_be_deleted)
{
    begin_scene();
    RUN("queue subscribe q t");
    assert_int_not_equal(operator_runs(&op, "group delete q.sqs-feed --yes"), 0);
    flotilla_run(HERE->f, 700000);
    assert_non_null(share_state_next(&share_partition_of("t")->state, NULL));
    RUN("topic delete q --yes --wait");
    EVENTUALLY(share_state_next(&share_partition_of("t")->state, NULL) == NULL);
}

TEST(a_subscription_does_not_make_a_new_share_group_skip_records)
{
    begin_scene();
    RUN("queue subscribe q t");
    publish("t", "ab");
    expect_values("q", "ab");
    enum { EARLIEST_IF_UNREAD = -2 };
    struct share_reply reply;
    struct share_call call = { .action = SHARE_ACTION_INITIALIZE,
                               .group_id = slice_of_text("g"),
                               .start_timestamp_ms = EARLIEST_IF_UNREAD };
    assert_int_equal(share_admin_call(HERE->client, "t", 0, &call, &reply), KAFKA_NONE);
    assert_int_equal(reply.start_offset, 0);
}

TEST(a_reset_of_the_feed_group_forwards_the_records_since_the_subscription_again)
{
    begin_scene();
    publish("t", "a");
    RUN("queue subscribe q t");
    publish("t", "b");
    expect_values("q", "b");
    RUN("group reset q.sqs-feed t --to earliest --yes");
    expect_values("q", "bb");
}

TEST(a_subscription_that_a_kafka_client_writes_starts_at_the_end)
{
    begin_scene();
    publish("t", "a");
    RUN("topic config q --set " TOPIC_QUEUE_SUBSCRIPTIONS "=t");
    publish("t", "b");
    expect_values("q", "b");
}

/* ---- what is forwarded ---- */

TEST(compressed_records_are_filtered_by_their_body_and_a_large_one_arrives_whole)
{
    begin_scene();
    RUN("topic config t --set compression.type=zstd");
    RUN("topic config q --set max.message.bytes=2000");
    RUN("queue subscribe q t --filter-on body --filter {\"n\":[{\"numeric\":[\">\",1]}]}");
    const char *const bodies[] = { "{\"n\":1}", "{\"n\":2}", "no JSON",
                                   TEXT("{\"n\":3,\"text\":\"%05000d\"}", 0), "{\"n\":4}" };
    for (size_t i = 0; i < sizeof bodies / sizeof *bodies; i++)
        staged_send(HERE->client, "t", (struct staged_record){ .value = bodies[i] });
    assert_string_equal(sqs_work(HERE, "q", SQS_FINISHED), "{\"n\":2}");
    assert_string_equal(sqs_work(HERE, "q", SQS_FINISHED), bodies[3]);
    assert_string_equal(sqs_work(HERE, "q", SQS_FINISHED), "{\"n\":4}");
}

static void set_delay(int seconds)
{
    json_decref(sqs_ask(HERE, "SetQueueAttributes", "q",
                        TEXT(",\"Attributes\":{\"DelaySeconds\":\"%d\"}", seconds)));
}

static void expect_delayed(const char *count)
{
    flotilla_run(HERE->f, FORWARD_MS);
    json_t *response = sqs_ask(HERE, "GetQueueAttributes", "q", ",\"AttributeNames\":[\"All\"]");
    assert_string_equal(json_string_value(json_object_get(json_object_get(response, "Attributes"),
                                                          "ApproximateNumberOfMessagesDelayed")),
                        count);
    json_decref(response);
}

TEST(a_queue_delays_forwarded_messages_whatever_becomes_of_their_topic)
{
    begin_scene();
    set_delay(30);
    RUN("topic config t --set retention.ms=1000 --set segment.ms=1000 --set compression.type=zstd");
    RUN("queue subscribe q t");
    uint64_t began_ms = now_ms();
    publish("t", "a");
    flotilla_run(HERE->f, 10000);
    publish("t", "b");
    RUN("queue unsubscribe q t --yes");
    restart_broker(NULL);
    expect_delayed("2");
    flotilla_run(HERE->f, began_ms + 25000 - now_ms());
    expect_values("q", "");
    expect_values("q", "a");
    flotilla_run(HERE->f, 8000);
    expect_values("q", "ab");
}

TEST(a_purge_removes_the_forwarded_messages_that_are_delayed)
{
    begin_scene();
    set_delay(10);
    RUN("queue subscribe q t");
    publish("t", "a");
    expect_delayed("1");
    sqs_do(HERE, "PurgeQueue", "q");
    publish("t", "b");
    flotilla_run(HERE->f, 10000);
    expect_values("q", "b");
}

TEST(the_headers_of_a_publisher_neither_change_the_delay_nor_stall_the_subscription)
{
    begin_scene();
    set_delay(10);
    RUN("queue subscribe q t");
    staged_send(HERE->client, "t",
                (struct staged_record){ .value = "a",
                                        .headers = { { HEADER_HALF, "g" },
                                                     { HEADER_CHECK_COUNT, "1" },
                                                     { "Flotilla_delay_ms", "1" } } });
    expect_delayed("1");
    flotilla_run(HERE->f, 10000);
    expect_values("q", "a");
}

TEST(a_fifo_queue_orders_forwarded_records_by_their_key)
{
    begin_scene();
    json_decref(sqs_ask(HERE, "CreateQueue", "o.fifo", ",\"Attributes\":{\"FifoQueue\":\"true\"}"));
    RUN("queue subscribe o.fifo t");
    staged_send(HERE->client, "t", (struct staged_record){ "1", .value = "a" });
    staged_send(HERE->client, "t", (struct staged_record){ "1", .value = "b" });
    staged_send(HERE->client, "t", (struct staged_record){ "2", .value = "a" });
    expect_values("o.fifo", "aba");
    assert_string_equal(sqs_work(HERE, "o.fifo", SQS_STILL_RUNNING), "a");
    assert_string_equal(sqs_work(HERE, "o.fifo", SQS_FINISHED), "a");
    assert_string_equal(sqs_work(HERE, "o.fifo", SQS_FINISHED), "");
}

/* ---- stalls ---- */

static void fill_queue(const char *queue)
{
    RUN("topic config %s --set retention.bytes=1", queue);
    sqs_send(HERE, queue, "_");
}

TEST(an_open_intent_is_not_repeated_when_its_queue_gets_a_delay)
{
    begin_scene();
    RUN("queue subscribe q t");
    fill_queue("q");
    publish("t", "a");
    flotilla_run(HERE->f, FORWARD_MS);
    set_delay(1);
    restart_broker(NULL);
    publish("t", "b");
    flotilla_run(HERE->f, FORWARD_MS);
    RUN("topic config q --set retention.bytes=-1");
    flotilla_run(HERE->f, FORWARD_MS);
    expect_values("q", "_ab");
}

static bool has_only_current_periods(const char *queue)
{
    return strstr(TEXT("%.*s", (int)cluster_subscriptions_text(local_topic(queue)).n,
                       (const char *)cluster_subscriptions_text(local_topic(queue)).at),
                  "until=") == NULL;
}

TEST(the_backlog_of_a_stalled_subscription_keeps_each_filter_and_a_replay_gets_the_last)
{
    begin_scene();
    RUN("queue subscribe q t --filter {\"kind\":[\"a\"]}");
    fill_queue("q");
    publish("t", "a");
    flotilla_run(HERE->f, FORWARD_MS);
    publish("t", "abc");
    RUN("queue subscribe q t --filter {\"kind\":[\"b\"]}");
    RUN("queue subscribe q t --filter {\"kind\":[\"b\"]}");
    publish("t", "abc");
    RUN("queue subscribe q t --filter {\"kind\":[\"c\"]}");
    publish("t", "abc");
    restart_broker(NULL); /* the leader forgets its matches */
    flotilla_run(HERE->f, 2 * HOUR_MS);
    RUN("topic config q --set retention.bytes=-1");
    expect_values("q", "_aabc");
    publish("t", "a");
    RUN("queue subscribe q t --filter {\"kind\":[\"b\"]}");
    RUN("group reset q.sqs-feed t --to earliest --yes");
    expect_values("q", "_aabcbbb");
    RUN("queue subscribe q t --filter {\"kind\":[\"a\"]}");
    assert_false(has_only_current_periods("q"));
    flotilla_run(HERE->f, HOUR_MS + FORWARD_MS);
    assert_true(has_only_current_periods("q"));
}

TEST(a_stalled_subscription_ends_at_once_and_forwards_its_backlog_through_every_entrance)
{
    static const char *const ends[] = { "queue unsubscribe q t --yes",
                                        ("topic config q --unset " TOPIC_QUEUE_SUBSCRIPTIONS),
                                        ("topic config q --set " TOPIC_QUEUE_SUBSCRIPTIONS "=") };
    begin_scene();
    fill_queue("q");
    for (size_t i = 0; i < sizeof ends / sizeof *ends; i++) {
        RUN("topic config q --set " TOPIC_QUEUE_SUBSCRIPTIONS "=t");
        publish("t", TEXT("%zu", i));
        RUN("%s", ends[i]);
        publish("t", "x");
    }
    restart_broker(NULL);
    RUN("topic config q --set retention.bytes=-1");
    expect_values("q", "_012");
    EVENTUALLY(cluster_subscriptions_text(local_topic("q")).n == 0);
    EVENTUALLY(share_state_next(&share_partition_of("t")->state, NULL) == NULL);
}

TEST(the_backlog_of_an_ended_subscription_can_be_given_up)
{
    begin_scene();
    RUN("queue subscribe q t");
    fill_queue("q");
    publish("t", "ab");
    RUN("queue unsubscribe q t --yes");
    RUN("queue unsubscribe q t --yes --drop-backlog");
    RUN("queue subscribe q t");
    publish("t", "c");
    flotilla_run(HERE->f, FORWARD_MS);
    RUN("topic config q --set retention.bytes=-1");
    expect_values("q", "_c");
}

TEST(a_deletion_waits_for_a_subscription_that_moves_and_reports_one_that_is_stalled)
{
    begin_scene();
    sqs_do(HERE, "CreateQueue", "slow");
    RUN("queue subscribe q t");
    RUN("queue subscribe slow t");
    fill_queue("q");
    fill_queue("slow");
    publish("t", "ab");
    flotilla_run(HERE->f, FORWARD_MS);
    RUN("topic config slow --set retention.bytes=-1");
    RUN("topic delete t --yes --wait");
    expect_values("slow", "_ab");
    flotilla_stop(HERE->f, CONTROLLER(1));
    flotilla_start(HERE->f, CONTROLLER(1));
    restart_broker(NULL);
    assert_true(status_says("topic t was deleted before it had forwarded up to 2 records to its "
                            "subscriber, queue q"));
    assert_false(status_says("subscriber, queue slow"));
}

TEST(a_trim_that_passes_a_subscription_is_reported_also_after_a_restart)
{
    begin_scene();
    RUN("queue subscribe q t");
    fill_queue("q");
    publish("t", "ab");
    RUN("topic trim t --to end --yes");
    EVENTUALLY(status_says("2 records that it had not forwarded to its subscriber, queue q"));
    flotilla_run(HERE->f, FORWARD_MS);
    restart_broker(NULL);
    flotilla_run(HERE->f, FORWARD_MS);
    assert_true(status_says("2 records that it had not forwarded to its subscriber, queue q"));
}

TEST(more_full_queues_than_ordinary_intents_delay_no_other_and_survive_a_restart)
{
    enum { FULL_QUEUES = FORWARD_INTENTS_MAX + 2 };
    begin_scene();
    for (int i = 0; i < FULL_QUEUES; i++) {
        RUN("topic create full%d --partitions 1 --wait --config " TOPIC_QUEUE_GROUP
            "=full%d.sqs --config " TOPIC_QUEUE_RETENTION "=true --config retention.bytes=1",
            i, i);
        publish(TEXT("full%d", i), "_");
        RUN("queue subscribe full%d t", i);
    }
    publish("t", "a");
    RUN("queue subscribe q t");
    restart_broker(NULL);
    publish("t", "b");
    expect_values("q", "b");
    assert_string_equal(values_of("full65"), "_");
    RUN("topic config full65 --set retention.bytes=-1");
    expect_values("full65", "_ab");
}

TEST(a_late_subscription_is_named_at_the_lag_limit_of_its_queue)
{
    begin_scene();
    RUN("queue subscribe q t");
    RUN("queue config q --lag-limit 1m");
    fill_queue("q");
    publish("t", "a");
    flotilla_run(HERE->f, 30000);
    assert_true(status_says("queue_full"));
    assert_false(status_says("forwarding_stalled"));
    assert_false(status_says("to its subscriber, queue q"));
    EVENTUALLY(status_says("to its subscriber, queue q"));
    RUN("topic config q --set retention.bytes=-1");
    EVENTUALLY(!status_says("to its subscriber"));
}

TEST(the_retention_of_an_sns_topic_does_not_lower_the_lag_limit)
{
    begin_scene();
    RUN("topic create n.sns --partitions 1 --wait --config " SNS_SETTING_CREATED
        "=1 --config retention.ms=10000");
    RUN("queue subscribe q n.sns");
    RUN("queue config q --lag-limit 1m");
    fill_queue("q");
    publish("n.sns", "a");
    flotilla_run(HERE->f, 40000);
    assert_false(status_says("to its subscriber, queue q"));
    EVENTUALLY(status_says("to its subscriber, queue q"));
}

TEST(records_that_a_body_filter_cannot_read_are_reported_until_it_reads_headers)
{
    begin_scene();
    RUN("queue subscribe q t --filter-on body --filter {\"kind\":[\"a\"]}");
    staged_send(HERE->client, "t", (struct staged_record){ .value = "{}" });
    staged_send(HERE->client, "t", (struct staged_record){ .key = "tombstone" });
    expect_values("q", "");
    assert_false(status_says("subscription_unreadable"));
    publish("t", "ab");
    EVENTUALLY(status_says("at least 2 records of topic t whose value is no JSON object, first at "
                           "partition 0 offset 2"));
    flotilla_run(HERE->f, FORWARD_MS);
    restart_broker(NULL);
    assert_true(status_says("at least 2 records of topic t whose value is no JSON object"));
    RUN("queue subscribe q t --filter-on headers");
    EVENTUALLY(!status_says("subscription_unreadable"));
    RUN("group reset q.sqs-feed t --to earliest --yes");
    expect_values("q", "a");
}

TEST(an_ordinary_topic_keeps_its_retention_and_the_loss_is_reported)
{
    begin_scene();
    RUN("queue subscribe q t");
    fill_queue("q");
    publish("t", "ab");
    RUN("topic config t --set retention.ms=1000 --set segment.ms=1000");
    EVENTUALLY(blocking_log_start(HERE->client, "t", 0) == 2);
    EVENTUALLY(status_says("not forwarded to its subscriber, queue q"));
    assert_false(status_says("add workers") || status_says(TOPIC_QUEUE_RETENTION));
    RUN("topic config t --set retention.ms=-1");
    RUN("topic config q --set retention.bytes=-1");
    publish("t", "c");
    expect_values("q", "_c");
}

TEST(an_sns_topic_deletes_its_records_only_when_they_are_forwarded)
{
    begin_scene();
    RUN("topic create n.sns --partitions 1 --wait --config " SNS_SETTING_CREATED
        "=1 --config retention.ms=1000 --config segment.ms=1000");
    RUN("queue subscribe q n.sns");
    fill_queue("q");
    publish("n.sns", "ab");
    flotilla_run(HERE->f, 20000);
    if (blocking_log_start(HERE->client, "n.sns", 0) != 0) fail_msg("F6: the records are gone");
    RUN("topic config q --set retention.bytes=-1");
    expect_values("q", "_ab");
    EVENTUALLY(blocking_log_start(HERE->client, "n.sns", 0) == 2);
}

TEST(compaction_waits_for_a_subscription)
{
    begin_scene();
    assert_int_equal(kafka_create_compacted(HERE->client, "c", PATIENCE_MS, NULL), 0);
    RUN("topic config c --set segment.ms=1000");
    RUN("queue subscribe q c");
    fill_queue("q");
    for (const char *pair = "1a2b1c1d3e"; *pair != '\0'; pair += 2) {
        staged_send(HERE->client, "c",
                    (struct staged_record){ TEXT("%c", pair[0]), .value = TEXT("%c", pair[1]) });
        flotilla_run(HERE->f, 2000);
    }
    flotilla_run(HERE->f, 60000);
    restart_broker(NULL);
    RUN("topic config q --set retention.bytes=-1");
    expect_values("q", "_abcde");
    EVENTUALLY(strcmp(values_of("c"), "bde") == 0);
    RUN("group reset q.sqs-feed c --to earliest --yes");
    expect_values("q", "_abcdebde");
}

/* F4. The operator owns both subscriptions, and stays a super user only at the controller. */
TEST(a_denied_owner_delays_only_its_subscription_and_loses_nothing)
{
    begin_with((struct flotilla_opts){
        .controller_sets = { "authorization=enforce", "super_users=User:ANONYMOUS" },
        .broker_sets = { "authorization=enforce", "super_users=User:ANONYMOUS",
                         "offsets.topic.num.partitions=1" } });
    sqs_do(HERE, "CreateQueue", "other");
    RUN("queue subscribe q t");
    RUN("queue subscribe other t");
    RUN("acl add User:ANONYMOUS --operation all --topic * --group * --cluster");
    restart_broker((const char *[]){ "super_users=User:admin", NULL });
    fill_queue("q");
    publish("t", "a"); /* its intent is open before the denial */
    flotilla_run(HERE->f, FORWARD_MS);
    RUN("acl add User:ANONYMOUS --deny --operation write --topic q");
    RUN("topic config q --set retention.bytes=-1");
    publish("t", "b");
    expect_values("other", "ab");
    if (strcmp(values_of("q"), "_") != 0) fail_msg("F4: the queue has %s", values_of("q"));
    EVENTUALLY(status_says("queue q gets no records from topic t, because the subscription's "
                           "owner User:ANONYMOUS"));
    assert_false(status_says("forwarding_stalled"));
    RUN("acl delete User:ANONYMOUS --deny --operation write --topic q --yes");
    expect_values("q", "_ab");
}

TEST_FIXTURE(NULL, tear_down)
