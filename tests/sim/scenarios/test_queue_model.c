/* Compares an SQS queue, its standby and its backup with a plain set of messages. The
 * invariants:
 *
 * Q14  Once a queue has settled, each replica holds at most twice the unfinished messages and
 *      1.5 MiB.
 * Q15  A queue rejects a send only when its unfinished messages are near the size limit, and
 *      takes none far beyond it.
 * Q16  A message expires between one and two retention periods after its send, and is counted
 *      once.
 * Q17  Once a queue has settled, each replica of its standby holds at most a megabyte more than
 *      Q14 allows, also once a low disk has been given room. The standby's check and mirror verify pass.
 * Q18  A standby discards no message that is unfinished or still kept at the primary, ahead of
 *      the barrier, or needed by its own groups. After a switch or a return, the queue delivers
 *      exactly the unfinished messages.
 * Q19  A restore delivers every unfinished message in the bucket, and those whose results the
 *      bucket lacks. It repeats no other that was finished before the last uploads. */
#include <stdio.h>
#include <stdlib.h>

#include "broker/context/context.h"
#include "broker/partition/catalog.h"
#include "broker/partition/partition_queue.h"
#include "broker/share/share_counts.h"
#include "broker/share/share_survey.h"
#include "common/base/metrics.h"
#include "controller/controller.h"
#include "tests/lib/c/test.h"
#include "tests/sim/cluster/restore_admin.h"
#include "tests/sim/cluster/share_admin.h"
#include "tests/sim/cluster/sim_bucket.h"
#include "tests/sim/cluster/sim_http.h"
#include "tests/sim/cluster/sim_operator.h"
#include "tests/sim/cluster/two_clusters.h"
#include "tests/sim/env/env_sim_disk.h"

enum {
    BROKERS = 3,
    MESSAGES_MAX = 4000,
    BODY_BYTES = 30000,
    CHECK_MS = 1000,
    PATIENCE_MS = 60000,
    SETTLE_MS = 20000,
    HIDDEN_S = 40000,
    PERIOD_MS = 120000,
    /* Compaction waits until it gains a megabyte, and as much as it copies. */
    SLACK_BYTES = 3 << 19,
};

/* MAY_RETURN: it was finished too late for a copy, which may or may not deliver it again. */
enum job_fate { FINISHED, WAITING, IN_FLIGHT, MAY_RETURN };

/* A message's body begins with its number. */
static struct {
    struct job {
        enum job_fate fate;
        uint64_t sent_ms;
        char handle[160];
    } at[MESSAGES_MAX];
    int n;
} model;

static struct served_cluster cluster; /* that has the working queue */
static struct served_cluster standby;
static struct sim_bucket *bucket;
static json_t *response;

static uint64_t draw(uint64_t below)
{
    return sim_random(flotilla_sim(cluster.f), below);
}

static uint64_t now_ms(void)
{
    return sim_now_ms(flotilla_sim(cluster.f));
}

static int count(enum job_fate fate)
{
    int n = 0;
    for (int i = 0; i < model.n; i++) n += model.at[i].fate == fate;
    return n;
}

static uint64_t unfinished_bytes(void)
{
    return (uint64_t)(count(WAITING) + count(IN_FLIGHT)) * BODY_BYTES;
}

/* ---- the client and the operator ---- */

static int call(const char *operation, json_t *take_parameters)
{
    json_object_set_new(take_parameters, "QueueUrl", json_string("jobs"));
    char *body = json_dumps(take_parameters, 0);
    struct sim_http *h =
        sim_http_start(cluster.f, &(struct sim_http_request){ .broker = 1 + (int)draw(BROKERS),
                                                              .sqs_operation = operation,
                                                              .body = slice_of_text(body) });
    int status = sim_http_wait(h);
    json_decref(response);
    response = json_incref(sim_http_json(h));
    sim_http_free(h);
    json_decref(take_parameters);
    free(body);
    return status;
}

static void succeed(const char *operation, json_t *take_parameters)
{
    if (call(operation, take_parameters) != 200)
        fail_msg("%s: %s", operation, json_dumps(response, 0));
}

static bool try_send(int delay_s)
{
    static char body[BODY_BYTES + 1];
    assert_true(model.n < MESSAGES_MAX);
    snprintf(body, sizeof body, "%-*d", BODY_BYTES, model.n);
    uint64_t sent_ms = now_ms();
    if (call("SendMessage", json_pack("{s:s,s:i}", "MessageBody", body, "DelaySeconds", delay_s)) !=
        200)
        return false;
    model.at[model.n++] = (struct job){ .fate = WAITING, .sent_ms = sent_ms };
    return true;
}

static void send_one(void)
{
    if (!try_send(0)) fail_msg("Q15: a send fails: %s", json_dumps(response, 0));
}

/* NULL if the queue delivers nothing. */
static struct job *receive(void)
{
    succeed("ReceiveMessage",
            json_pack("{s:i,s:i}", "VisibilityTimeout", HIDDEN_S, "WaitTimeSeconds", 5));
    const json_t *got = json_array_get(json_object_get(response, "Messages"), 0);
    if (got == NULL) return NULL;
    const char *body = json_string_value(json_object_get(got, "Body"));
    struct job *m = &model.at[strtol(body, NULL, 10)];
    assert_int_equal(strlen(body), BODY_BYTES);
    if (m->fate != WAITING && m->fate != MAY_RETURN)
        fail_msg("Q2: message %td is delivered again", m - model.at);
    m->fate = IN_FLIGHT;
    snprintf(m->handle, sizeof m->handle, "%s",
             json_string_value(json_object_get(got, "ReceiptHandle")));
    return m;
}

static void delete_message(struct job *m)
{
    assert_non_null(m);
    succeed("DeleteMessage", json_pack("{s:s}", "ReceiptHandle", m->handle));
    m->fate = FINISHED;
}

static void hide_for(const struct job *m, int seconds)
{
    succeed("ChangeMessageVisibility",
            json_pack("{s:s,s:i}", "ReceiptHandle", m->handle, "VisibilityTimeout", seconds));
}

static void pass_through(int n)
{
    for (int i = 0; i < n; i++) {
        send_one();
        delete_message(receive());
    }
}

static void leave_one_in_flight(void)
{
    send_one();
    assert_non_null(receive());
}

static void set_limit(const char *bytes)
{
    share_admin_configure_topic(cluster.client, "jobs",
                                (const char *const[]){ "retention.bytes", bytes, NULL });
}

static void set_period(const char *seconds)
{
    succeed("SetQueueAttributes",
            json_pack("{s:{s:s}}", "Attributes", "MessageRetentionPeriod", seconds));
    flotilla_run(cluster.f, CHECK_MS);
}

/* An empty disk makes the broker's replica come back through a snapshot transfer. */
static void disturb_a_broker_of(struct flotilla *f)
{
    int node = BROKER(1 + (int)draw(BROKERS));
    flotilla_kill(f, node, SIM_POWER_LOSS);
    if (draw(2) == 0) flotilla_wipe(f, node);
    flotilla_start(f, node);
    flotilla_run(f, PATIENCE_MS);
    flotilla_settle(f, PATIENCE_MS);
}

static void disturb_a_broker(void)
{
    disturb_a_broker_of(cluster.f);
}

static void begin(uint64_t seed, const char *broker_setting)
{
    model.n = 0;
    cluster = served_cluster_start(
        flotilla_new(seed,
                     &(struct flotilla_opts){ .controllers = 1,
                                              .brokers = BROKERS,
                                              .controller_sets = { "replace_after=10s" },
                                              .broker_sets = { "offsets.topic.num.partitions=1",
                                                               "log.retention.check.interval.ms=1s",
                                                               broker_setting } }));
    succeed("CreateQueue", json_pack("{s:s}", "QueueName", "jobs"));
    flotilla_run(cluster.f, 3000);
}

/* ---- the checks ---- */

static const struct partition *replica_at(const struct served_cluster *c, int broker)
{
    struct uuid topic_id = share_admin_topic_id(c->client, "jobs");
    const struct partition *p =
        catalog_find(flotilla_broker(c->f, broker)->catalog, topic_id, 0, CATALOG_ANY_RAFT_GROUP);
    assert_non_null(p);
    return p;
}

static struct rlog *log_at(int broker)
{
    return replica_log(partition_replica(replica_at(&cluster, broker)));
}

static void check_disk_use(void)
{
    flotilla_run(cluster.f, SETTLE_MS);
    for (int n = 1; n <= BROKERS; n++) {
        struct rlog_facts facts;
        rlog_facts(log_at(n), &facts);
        if (facts.size_bytes > 2 * unfinished_bytes() + SLACK_BYTES)
            fail_msg("Q14: broker %d has %llu bytes for %llu unfinished ones", n,
                     (unsigned long long)facts.size_bytes, (unsigned long long)unfinished_bytes());
    }
}

/* The queue delivers exactly the unfinished messages of the model. */
static void drain_and_end(void)
{
    for (struct job *m = model.at; m < model.at + model.n; m++) {
        if (m->fate != IN_FLIGHT) continue;
        hide_for(m, 0);
        m->fate = WAITING;
    }
    for (struct job *m; (m = receive()) != NULL;) delete_message(m);
    if (count(WAITING) > 0) fail_msg("Q11: %d messages are lost", count(WAITING));
    json_decref(response);
    response = NULL;
    served_cluster_free(&cluster);
    if (standby.f != NULL) served_cluster_free(&standby);
    if (bucket != NULL) sim_bucket_free(bucket);
    standby.f = NULL;
    bucket = NULL;
}

/* ---- disk use ---- */

TEST(one_message_in_flight_keeps_at_most_three_segments)
{
    begin(1, "log.segment.bytes=1MiB");
    leave_one_in_flight();
    pass_through(400);
    check_disk_use();
    for (int n = 1; n <= BROKERS; n++) {
        size_t segments_n;
        free(rlog_all_segments(log_at(n), &segments_n));
        assert_in_range(segments_n, 1, 3);
    }
    drain_and_end();
}

static void work_at_random(void)
{
    for (int step = 0; step < 100; step++) {
        send_one();
        struct job *m = draw(30) > 0 ? receive() : NULL;
        if (m != NULL && draw(12) > 0) delete_message(m);
        m = &model.at[draw((uint64_t)model.n)];
        if (m->fate == IN_FLIGHT) delete_message(m);
        if (draw(40) == 0) flotilla_run(cluster.f, draw(3 * (uint64_t)CHECK_MS));
        if (draw(100) == 0)
            disturb_a_broker_of(standby.f != NULL && draw(2) == 0 ? standby.f : cluster.f);
    }
}

static void run_at_random(void *arg, uint64_t seed)
{
    begin(seed, seed % 2 == 0 ? "log.segment.bytes=1MiB" : NULL);
    for (int round = 0; round < 4; round++) {
        work_at_random();
        check_disk_use();
    }
    drain_and_end();
}

TEST(disk_use_follows_the_unfinished_messages_through_crashes_and_snapshot_transfers)
{
    sim_for_seeds(1, 2, run_at_random, NULL);
}

TEST(a_period_that_is_changed_as_a_topic_setting_keeps_no_deleted_message)
{
    begin(1, NULL);
    set_period("345600");
    share_admin_configure_topic(cluster.client, "jobs",
                                (const char *const[]){ "retention.ms", "86400000", NULL });
    leave_one_in_flight();
    pass_through(200);
    check_disk_use();
    drain_and_end();
}

TEST(the_delivery_state_of_one_message_does_not_grow_the_log)
{
    begin(1, NULL);
    set_limit("200000"); /* compaction then begins at a quarter of that */
    leave_one_in_flight();
    for (int i = 0; i < 2000; i++) hide_for(model.at, HIDDEN_S);
    flotilla_run(cluster.f, SETTLE_MS);
    for (int n = 1; n <= BROKERS; n++) {
        struct rlog_facts facts;
        rlog_facts(log_at(n), &facts);
        assert_in_range(facts.size_bytes, BODY_BYTES, 150000);
    }
    drain_and_end();
}

static void leave_free_at(struct flotilla *f, int broker, uint64_t bytes)
{
    struct sim_disk *d = flotilla_disk(f, BROKER(broker));
    sim_disk_set_others(d, 0);
    sim_disk_set_others(d, sim_disk_options(d)->size_bytes - sim_disk_used(d) - bytes);
}

static void leave_free(int broker, uint64_t bytes)
{
    leave_free_at(cluster.f, broker, bytes);
}

TEST(finished_messages_behind_one_in_flight_make_room_on_low_disks)
{
    begin(1, "low_disk=4MiB");
    leave_one_in_flight();
    share_admin_configure_topic(cluster.client, "jobs",
                                (const char *const[]){ "cleanup.policy", "", NULL });
    pass_through(200);
    for (int n = 1; n <= BROKERS; n++) leave_free(n, MIB(2));
    flotilla_run(cluster.f, SETTLE_MS);
    assert_false(try_send(0));
    share_admin_configure_topic(cluster.client, "jobs",
                                (const char *const[]){ "cleanup.policy", "delete", NULL });
    check_disk_use();
    pass_through(10);
    drain_and_end();
}

TEST(low_disks_get_room_within_a_minute_although_retention_checks_are_rare)
{
    begin(1, "log.retention.check.interval.ms=5m");
    flotilla_run(cluster.f, PATIENCE_MS); /* The first check comes early. */
    leave_one_in_flight();
    pass_through(400);
    /* So little that no disk stops being low before its compaction. */
    for (int n = 1; n <= BROKERS; n++) leave_free(n, 700 << 10);
    flotilla_run(cluster.f, 6000);
    assert_false(try_send(0));
    flotilla_run(cluster.f, 54000 - SETTLE_MS);
    check_disk_use();
    pass_through(10);
    drain_and_end();
}

TEST(a_due_message_is_delivered_on_low_disks_and_frees_the_finished_ones_behind_it)
{
    begin(1, "log.retention.check.interval.ms=5m");
    assert_true(try_send(100));
    for (int i = 0; i < 100; i++) assert_true(try_send(1));
    for (int i = 0; i < 100; i++) delete_message(receive());
    flotilla_run(cluster.f, model.at[0].sent_ms + 90000 - now_ms());
    for (int second = 0; second < 60; second++) {
        for (int n = 1; n <= BROKERS; n++) leave_free(n, 900 << 10);
        flotilla_run(cluster.f, 1000);
        if (second == 6) assert_false(try_send(0));
    }
    assert_ptr_equal(receive(), model.at);
    assert_true(blocking_log_start(cluster.client, "jobs.sqs-delayed", 0) > 100);
    drain_and_end();
}

static const char *delayed_count(void)
{
    static const char name[] = "ApproximateNumberOfMessagesDelayed";
    succeed("GetQueueAttributes", json_pack("{s:[s]}", "AttributeNames", name));
    return json_string_value(json_object_get(json_object_get(response, "Attributes"), name));
}

TEST(a_due_message_counts_as_delayed_until_its_full_queue_takes_it)
{
    begin(1, NULL);
    assert_true(try_send(10));
    leave_one_in_flight();
    set_limit("1000");
    flotilla_run(cluster.f, SETTLE_MS);
    assert_null(receive());
    assert_string_equal(delayed_count(), "1");
    set_limit("-1");
    flotilla_run(cluster.f, SETTLE_MS);
    assert_string_equal(delayed_count(), "0");
    drain_and_end();
}

/* ---- the size limit ---- */

static void send_until_full(uint64_t limit_bytes)
{
    while (try_send(0))
        if (unfinished_bytes() > limit_bytes + limit_bytes / 4)
            fail_msg("Q15: the queue has taken %llu bytes", (unsigned long long)unfinished_bytes());
    if (unfinished_bytes() < limit_bytes - limit_bytes / 4)
        fail_msg("Q15: the queue is full at %llu bytes", (unsigned long long)unfinished_bytes());
}

static void fill_at_random(void *arg, uint64_t seed)
{
    begin(seed, "log.segment.bytes=1MiB");
    if (seed % 2 == 0) set_period("345600");
    set_limit("1500000");
    if (seed % 2 == 1) set_period("345600");
    for (int round = 0; round < 3; round++) {
        for (uint64_t n = 1 + draw(8); n > 0; n--) {
            leave_one_in_flight();
            pass_through((int)draw(30));
        }
        if (round == 1) disturb_a_broker();
        send_until_full(1500000);
        check_disk_use();
        while (count(WAITING) > 0) delete_message(receive());
    }
    drain_and_end();
}

TEST(the_size_limit_counts_unfinished_messages_and_deletes_none_despite_a_period)
{
    sim_for_seeds(1, 2, fill_at_random, NULL);
}

TEST(one_long_delay_does_not_block_later_delayed_messages)
{
    begin(1, NULL);
    set_limit("300000");
    assert_true(try_send(900));
    for (int i = 0; i < 30; i++) {
        assert_true(try_send(1));
        delete_message(receive());
    }
    flotilla_run(cluster.f, 900000);
    drain_and_end();
}

/* ---- expiry ---- */

static int expired_total(void)
{
    static const char series[] = "share_records_expired_total{group=\"jobs.sqs\",topic=\"jobs\"} ";
    long total = 0;
    for (int n = 1; n <= BROKERS; n++) {
        struct text text = { 0 };
        metrics_render_family(flotilla_broker(cluster.f, n)->node.metrics,
                              "share_records_expired_total", &text);
        const char *line = text.at != NULL ? strstr(text.at, series) : NULL;
        if (line != NULL) total += strtol(line + strlen(series), NULL, 10);
        text_close(&text);
    }
    return (int)total;
}

/* Messages expire oldest first, each between one period and two after it was sent. */
static void check_expiry(int *expired)
{
    int total = expired_total();
    for (struct job *m = model.at; m < model.at + model.n; m++) {
        if (m->fate != WAITING) continue;
        uint64_t age_ms = now_ms() - m->sent_ms;
        if (*expired < total ? age_ms < PERIOD_MS : age_ms > 2 * (uint64_t)PERIOD_MS)
            fail_msg("Q16: %d messages have expired, and one is %llu ms old", total,
                     (unsigned long long)age_ms);
        if (*expired == total) continue;
        m->fate = FINISHED;
        ++*expired;
    }
    assert_int_equal(*expired, total);
}

static void expire_at_random(void *arg, uint64_t seed)
{
    int expired = 0;
    begin(seed, NULL);
    set_period("120");
    if (seed % 2 == 0) { /* otherwise the queue's group has no state until the end */
        leave_one_in_flight();
        pass_through(100);
        check_disk_use();
        hide_for(model.at, 0);
        model.at->fate = WAITING;
    }
    for (int step = 0; step < 40; step++) {
        for (uint64_t n = draw(3); n > 0; n--) send_one();
        flotilla_run(cluster.f, draw(20000));
        check_expiry(&expired);
    }
    set_period("1209600");
    flotilla_run(cluster.f, 3 * (uint64_t)CHECK_MS);
    check_expiry(&expired);
    assert_true(expired > 0 && count(WAITING) > 0);
    flotilla_run(cluster.f, 3 * (uint64_t)PERIOD_MS);
    drain_and_end();
}

TEST(a_retention_period_finishes_and_counts_exactly_the_old_messages)
{
    sim_for_seeds(1, 2, expire_at_random, NULL);
}

/* ---- a standby ---- */

static void require(const struct served_cluster *c, const char *command)
{
    struct sim_operator op = { c->f, .admin = c->admin };
    if (operator_runs(&op, "%s", command) != 0) fail_msg("%s: %s", command, op.error);
}

#define CREATE_STANDBY                                                                             \
    "mirror create m " SOURCE_PREFIX "broker1:9092 --standby --wait --timeout 60s"

static void begin_with_standby(uint64_t seed, const char *creation)
{
    const struct flotilla_opts opts = { .controllers = 1,
                                        .brokers = BROKERS,
                                        .controller_sets = { "replace_after=10s" },
                                        .broker_sets = { "offsets.topic.num.partitions=1",
                                                         "log.retention.check.interval.ms=1s",
                                                         "low_disk=4MiB" } };
    struct two_clusters both = two_clusters_start(seed, &opts, &opts);
    cluster = both.source;
    standby = both.target;
    model.n = 0;
    succeed("CreateQueue", json_pack("{s:s}", "QueueName", "jobs"));
    require(&cluster, "topic create results --partitions 1 --wait");
    require(&standby, creation);
    leave_one_in_flight();
}

static uint64_t discarded_at(const struct served_cluster *c)
{
    return offset_set_count(partition_discarded(replica_at(c, 1)), 0, UINT64_MAX);
}

/* The standby waits for a megabyte to discard after its primary has done so. */
static void check_standby(void)
{
    check_disk_use();
    flotilla_run(cluster.f, SETTLE_MS);
    for (int n = 1; n <= BROKERS; n++) {
        const struct partition *p = replica_at(&standby, n);
        struct rlog_facts facts;
        rlog_facts(replica_log(partition_replica(p)), &facts);
        if (facts.size_bytes > 2 * unfinished_bytes() + SLACK_BYTES + MIB(1))
            fail_msg("Q17: the standby's broker %d has %llu bytes for %llu unfinished ones", n,
                     (unsigned long long)facts.size_bytes, (unsigned long long)unfinished_bytes());
        assert_int_equal(partition_high_watermark(p), model.n);
        for (int i = 0; i < model.n; i++)
            if (model.at[i].fate != FINISHED && offset_set_has(partition_discarded(p), (uint64_t)i))
                fail_msg("Q18: the standby has discarded the unfinished message %d", i);
    }
    require(&standby, "mirror status m --check");
    require(&standby, "mirror verify m");
}

static void expect_nothing_discarded(const char *because)
{
    flotilla_run(cluster.f, 2 * (uint64_t)SETTLE_MS);
    if (discarded_at(&standby) > 0) fail_msg("Q18: the standby has discarded although %s", because);
}

/* No copy has the leases. */
static void forget_leases(void)
{
    for (struct job *m = model.at; m < model.at + model.n; m++)
        if (m->fate == IN_FLIGHT) m->fate = WAITING;
}

static void swap_clusters(void)
{
    struct served_cluster former = cluster;
    cluster = standby;
    standby = former;
    forget_leases();
    flotilla_run(cluster.f, SETTLE_MS);
}

static void switch_at_random(void *arg, uint64_t seed)
{
    begin_with_standby(seed, CREATE_STANDBY);
    for (int round = 0; round < 2; round++) {
        work_at_random();
        check_standby();
    }
    assert_true(discarded_at(&standby) > 0);
    require(&standby, seed % 2 == 0 ? "mirror failover m --yes --timeout 60s"
                                    : "mirror promote m --wait --yes --timeout 60s");
    swap_clusters();
    work_at_random();
    check_disk_use();
    require(&cluster, "mirror return m --to " SOURCE_PREFIX
                      "controller1:9190 --tails /tails --yes --timeout 120s");
    swap_clusters();
    drain_and_end();
}

TEST(a_standby_follows_the_unfinished_messages_through_crashes_a_switch_and_the_return)
{
    sim_for_seeds(1, 2, switch_at_random, NULL);
}

TEST(a_standby_discards_nothing_ahead_of_the_barrier_even_after_a_drill)
{
    begin_with_standby(1, CREATE_STANDBY);
    flotilla_run(cluster.f, SETTLE_MS);
    require(&standby, "mirror pause m results");
    assert_int_equal(blocking_produce_values(cluster.client, "results", 0, 0, 1), 0);
    flotilla_run(cluster.f, SETTLE_MS);
    pass_through(100);
    check_disk_use();
    require(&standby, "group reset jobs.sqs jobs --share --to end --yes");
    expect_nothing_discarded("it lacks the results");
    require(&standby, "mirror failover m --yes --timeout 60s");
    for (int i = 0; i < model.n; i++) model.at[i].fate = WAITING;
    swap_clusters();
    drain_and_end();
}

TEST(a_standby_keeps_what_a_reset_at_the_primary_can_bring_back)
{
    begin_with_standby(1, CREATE_STANDBY " --exclude-group audit");
    require(&cluster, "group reset audit jobs --share --to beginning --yes");
    pass_through(100);
    expect_nothing_discarded("the primary has not");
    require(&cluster, "group reset jobs.sqs jobs --share --to beginning --yes");
    for (int i = 0; i < model.n; i++) model.at[i].fate = WAITING;
    require(&standby, "mirror promote m --wait --yes --timeout 60s");
    swap_clusters();
    drain_and_end();
}

static void keep_for_own_group(const char *reset)
{
    begin_with_standby(1, CREATE_STANDBY " --exclude-group audit");
    require(&standby, reset);
    pass_through(100);
    expect_nothing_discarded("its own group has read nothing");
    assert_true(discarded_at(&cluster) > 0);
    require(&standby, "mirror verify m");
    require(&standby, "group delete audit --yes");
    check_standby();
    drain_and_end();
}

TEST(a_standby_keeps_what_its_own_share_group_needs)
{
    keep_for_own_group("group reset audit jobs --share --to beginning --yes");
}

TEST(a_standby_keeps_what_its_own_consumer_group_needs)
{
    keep_for_own_group("group reset audit jobs --to beginning --yes");
}

TEST(a_standby_that_a_backlog_has_filled_copies_again_once_it_has_room)
{
    begin_with_standby(1, CREATE_STANDBY);
    for (int i = 0; i < 300; i++) send_one();
    flotilla_run(cluster.f, SETTLE_MS);
    for (int n = 1; n <= BROKERS; n++) leave_free_at(standby.f, n, MIB(2));
    flotilla_run(cluster.f, SETTLE_MS);
    send_one();
    flotilla_run(cluster.f, SETTLE_MS);
    assert_true(partition_high_watermark(replica_at(&standby, 1)) < (uint64_t)model.n);
    while (count(WAITING) > 0) delete_message(receive());
    expect_nothing_discarded("it has not copied all earlier records");
    for (int n = 1; n <= BROKERS; n++) leave_free_at(standby.f, n, MIB(64));
    flotilla_run(cluster.f, PATIENCE_MS);
    check_standby();
    require(&standby, "mirror failover m --yes --timeout 60s");
    swap_clusters();
    drain_and_end();
}

/* Giving the jobs up would free enough space, but their results have not arrived. */
static void finish_while_standby_stays_low(bool finishes_first_job)
{
    begin_with_standby(1, CREATE_STANDBY);
    for (int i = 0; i < 300; i++) send_one();
    flotilla_run(cluster.f, SETTLE_MS);
    for (int n = 1; n <= BROKERS; n++) leave_free_at(standby.f, n, MIB(2));
    flotilla_run(cluster.f, SETTLE_MS);
    assert_int_equal(blocking_produce_values(cluster.client, "results", 0, 0, 1), 0);
    flotilla_run(cluster.f, SETTLE_MS);
    if (finishes_first_job) delete_message(model.at);
    while (count(WAITING) > 0) delete_message(receive());
    expect_nothing_discarded("its disks stay low");
    struct partition_facts facts;
    partition_facts(replica_at(&standby, 1), &facts);
    if (facts.log_start_offset > 0) fail_msg("Q18: the standby has trimmed jobs without results");
    for (int n = 1; n <= BROKERS; n++) flotilla_kill(cluster.f, BROKER(n), SIM_POWER_LOSS);
    for (int n = 1; n <= BROKERS; n++) leave_free_at(standby.f, n, MIB(64));
    flotilla_run(cluster.f, SETTLE_MS);
    require(&standby, "mirror failover m --yes --timeout 60s");
    for (int i = 0; i < model.n; i++) model.at[i].fate = WAITING;
    swap_clusters();
    drain_and_end();
}

TEST(a_standby_discards_nothing_ahead_of_the_barrier_on_low_disks)
{
    finish_while_standby_stays_low(false);
}

TEST(a_standby_trims_no_queue_ahead_of_the_barrier_on_low_disks)
{
    finish_while_standby_stays_low(true);
}

/* A low disk compacts for a smaller gain, so only the standby removes the discarded records. */
TEST(verify_accepts_the_records_that_only_the_standby_has_compacted_away)
{
    begin_with_standby(1, CREATE_STANDBY);
    for (int i = 0; i < 100; i++) leave_one_in_flight();
    pass_through(60);
    flotilla_run(cluster.f, SETTLE_MS);
    for (int n = 1; n <= BROKERS; n++) leave_free_at(standby.f, n, MIB(4) - 100000);
    flotilla_run(cluster.f, PATIENCE_MS);
    struct rlog_facts here, there;
    rlog_facts(log_at(1), &here);
    rlog_facts(replica_log(partition_replica(replica_at(&standby, 1))), &there);
    assert_true(there.size_bytes + MIB(1) < here.size_bytes);
    check_standby();
    drain_and_end();
}

/* ---- a backup ---- */

static void begin_with_bucket(uint64_t seed)
{
    bucket = sim_bucket_new(seed);
    struct flotilla *f =
        flotilla_new(seed, &(struct flotilla_opts){
                               .controllers = 1,
                               .brokers = BROKERS,
                               .bucket = bucket,
                               .controller_sets = { "replace_after=10s", "remote.upload_every=1s" },
                               .broker_sets = { "offsets.topic.num.partitions=1",
                                                "log.retention.check.interval.ms=1s",
                                                "remote.upload_every=1s" } });
    flotilla_start_all(f);
    flotilla_settle(f, PATIENCE_MS);
    cluster = (struct served_cluster){ f, kafka_new(f, "client", (int[]){ 1, 2, 3, 0 }),
                                       sysadmin_new(f, "admin") };
    model.n = 0;
    succeed("CreateQueue", json_pack("{s:s}", "QueueName", "jobs"));
    flotilla_run(f, 3000);
    require(&cluster, "topic config jobs --set remote.storage.enable=true");
    require(&cluster,
            "topic create results --partitions 1 --config remote.storage.enable=true --wait");
    leave_one_in_flight();
}

static void lose_cluster_and_restore(void)
{
    int controllers = flotilla_controllers(cluster.f);
    for (int n = 1; n <= controllers; n++) flotilla_kill(cluster.f, CONTROLLER(n), SIM_POWER_LOSS);
    for (int n = 1; n <= BROKERS; n++) flotilla_kill(cluster.f, BROKER(n), SIM_POWER_LOSS);
    for (int n = 1; n <= controllers; n++) flotilla_wipe(cluster.f, CONTROLLER(n));
    for (int n = 1; n <= BROKERS; n++) flotilla_wipe(cluster.f, BROKER(n));
    sim_bucket_options(bucket)->on_request = NULL;
    flotilla_start_all(cluster.f);
    flotilla_settle(cluster.f, PATIENCE_MS);
    restore_admin_start(&cluster);
    restore_admin_await(&cluster);
    forget_leases();
    flotilla_run(cluster.f, SETTLE_MS);
}

static void restore_at_random(void *arg, uint64_t seed)
{
    begin_with_bucket(seed);
    for (int round = 0; round < 2; round++) {
        work_at_random();
        flotilla_run(cluster.f, SETTLE_MS);
        /* Q19: only the messages that are finished from now on may return. */
        for (struct job *m = model.at + 1; m < model.at + model.n; m++) {
            if (m->fate != IN_FLIGHT || draw(2) == 0) continue;
            delete_message(m);
            m->fate = MAY_RETURN;
            flotilla_run(cluster.f, draw(CHECK_MS));
        }
        lose_cluster_and_restore();
    }
    drain_and_end();
}

TEST(a_restore_repeats_only_the_messages_that_were_finished_last)
{
    sim_for_seeds(1, 2, restore_at_random, NULL);
}

static enum sim_bucket_fault fail_uploads_of(void *topic_id, const struct sim_bucket_request *r)
{
    bool fails = r->verb == BUCKET_PUT && strstr(r->key, topic_id) != NULL;
    return fails ? SIM_BUCKET_FAIL : SIM_BUCKET_NO_FAULT;
}

TEST(a_restore_repeats_the_messages_whose_results_are_not_in_the_bucket)
{
    static char results[UUID_TEXT_SIZE];
    begin_with_bucket(1);
    pass_through(10);
    flotilla_run(cluster.f, SETTLE_MS);
    uuid_to_text(share_admin_topic_id(cluster.client, "results"), results);
    sim_bucket_options(bucket)->on_request = fail_uploads_of;
    sim_bucket_options(bucket)->arg = results;
    assert_int_equal(blocking_produce_values(cluster.client, "results", 0, 0, 1), 0);
    pass_through(10);
    flotilla_run(cluster.f, SETTLE_MS);
    disturb_a_broker();
    for (int i = 11; i < model.n; i++) model.at[i].fate = WAITING;
    lose_cluster_and_restore();
    drain_and_end();
}
