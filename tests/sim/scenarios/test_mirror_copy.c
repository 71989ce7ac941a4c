/* Copying partitions between simulated clusters. The numbers in comments are other systems' bugs. */
#include <stdlib.h>

#include "broker/broker.h"
#include "broker/handlers/fetch_session.h"
#include "broker/mirror/mirror_impl.h"
#include "common/raft/host_private.h"
#include "proto/gen/add_partitions_to_txn.h"
#include "proto/gen/end_txn.h"
#include "proto/gen/find_coordinator.h"
#include "proto/gen/init_producer_id.h"
#include "proto/gen/offset_commit.h"
#include "proto/kafka_error.h"
#include "proto/txn_marker.h"
#include "tests/lib/c/test.h"
#include "tests/sim/cluster/consumed_log.h"
#include "tests/sim/cluster/flotilla_story.h"
#include "tests/sim/cluster/mirror_admin.h"
#include "tests/sim/cluster/staging_client.h"

enum { PATIENCE_MS = 60000, RETRY_MS = 100, BROKERS = 3 };

static struct two_clusters t;
static struct arena arena;

#define SOURCE (&t.source)
#define TARGET (&t.target)
/* Repeats a request at one broker after another, until `succeeded` holds for its response. */
#define CALL_UNTIL(c, api, name, version, q, a, succeeded)                                         \
    for (int attempt = 0;; attempt++) {                                                            \
        struct blocking_call call;                                                                 \
        assert_true(attempt < PATIENCE_MS / RETRY_MS);                                             \
        name##_request_encode(blocking_call_begin(&call, (c)->client, 1 + attempt % BROKERS, api,  \
                                                  version),                                        \
                              version, q);                                                         \
        assert_true(blocking_call_run(&call, &arena));                                             \
        name##_response_decode(&call.body, version, &arena, a);                                    \
        if (succeeded) break;                                                                      \
        flotilla_run((c)->f, RETRY_MS);                                                            \
    }

static const struct flotilla_opts usual = {
    .controllers = 1,
    .brokers = BROKERS,
    .broker_sets = { "offsets.topic.num.partitions=1", "transaction.state.log.num.partitions=1",
                     "log.cleaner.backoff.ms=300ms", "log.retention.check.interval.ms=500ms" },
};

static int set_up(void **state)
{
    arena_init(&arena, SIZE_MAX);
    t = two_clusters_start(1, &usual, &usual);
    return 0;
}

static int tear_down(void **state)
{
    two_clusters_free(&t);
    arena_close(&arena);
    return 0;
}

/* ---- clients ---- */

static void run(uint64_t ms)
{
    flotilla_run(t.target.f, ms);
}

static void write_to(struct served_cluster *c, int32_t partition, uint32_t n)
{
    static uint32_t written;
    for (int ms = 0; blocking_produce_values(c->client, "t", partition, written, n) != 0;
         ms += RETRY_MS) {
        WANT(c->f, ms < PATIENCE_MS);
        run(RETRY_MS);
    }
    written += n;
}

static struct buf *batch_of(const char *key, struct slice value, struct record_batch_options o)
{
    struct record r = { .timestamp_ms = env_wall_ms(t.source.client->env),
                        .key = slice_of_text(key),
                        .value = value };
    return record_batch_new(NULL, &r, 1, o);
}

static void find_coordinator(struct served_cluster *c, int8_t key_type)
{
    struct find_coordinator_request q = { .key = slice_of_text("x"), .key_type = key_type };
    struct find_coordinator_response a;
    CALL_UNTIL(c, API_FIND_COORDINATOR, find_coordinator, 3, &q, &a, a.error_code == 0);
}

static struct record_batch_options transactional_producer(struct served_cluster *c)
{
    struct init_producer_id_request q = { .transactional_id = slice_of_text("x"),
                                          .transaction_timeout_ms = 900000,
                                          .producer_id = -1,
                                          .producer_epoch = -1 };
    struct init_producer_id_response a;
    find_coordinator(c, 1);
    CALL_UNTIL(c, API_INIT_PRODUCER_ID, init_producer_id, 5, &q, &a, a.error_code == 0);
    return (struct record_batch_options){ a.producer_id, a.producer_epoch, 0, BATCH_TRANSACTIONAL };
}

static void write_in_transaction(struct record_batch_options *p, const char *key, const char *value)
{
    for (int ms = 0; blocking_produce_as(t.source.client, "x", "t", 0,
                                         batch_of(key, slice_of_text(value), *p), NULL) != 0;
         ms += RETRY_MS) {
        WANT(t.source.f, ms < PATIENCE_MS);
        run(RETRY_MS);
    }
    p->base_sequence++;
}

static void end_transaction(struct served_cluster *c, struct record_batch_options *p,
                            enum txn_outcome outcome)
{
    struct end_txn_request q = { slice_of_text("x"), p->producer_id, p->producer_epoch,
                                 outcome == TXN_COMMIT };
    struct end_txn_response a;
    CALL_UNTIL(c, API_END_TXN, end_txn, 5, &q, &a, a.error_code == 0);
    p->producer_epoch = a.producer_epoch;
    p->base_sequence = 0;
    run(RETRY_MS); /* for the marker */
}

/* ---- the mirror ---- */

/* Returns the number of records. */
static size_t expect_copy(struct served_cluster *from, struct served_cluster *to, int32_t partition)
{
    struct consumed_log original =
        consumed_log_read(from->client, "t", partition, ISOLATION_COMMITTED);
    WANT(to->f, blocking_wait_for_end(to->client, "t", partition, original.position, PATIENCE_MS));
    for (int ms = 0; blocking_log_start(to->client, "t", partition) != original.start_offset;
         ms += RETRY_MS) {
        WANT(to->f, ms < PATIENCE_MS);
        run(RETRY_MS);
    }
    struct consumed_log copy = consumed_log_read(to->client, "t", partition, ISOLATION_UNCOMMITTED);
    size_t n = copy.records.n;
    assert_int_equal(consumed_log_difference(&original, &copy, 0, INT64_MAX), -1);
    assert_int_equal(copy.position, original.position);
    consumed_log_close(&original);
    consumed_log_close(&copy);
    return n;
}

static size_t expect_mirrored(void)
{
    return expect_copy(SOURCE, TARGET, 0);
}

static void mirror_ten_records(void)
{
    create(t.source.client, "t", 1, BROKERS);
    write_to(SOURCE, 0, 10);
    mirror_admin_create(TARGET, SOURCE_BOOTSTRAP);
    assert_int_equal(expect_mirrored(), 10);
}

static void act(struct served_cluster *c, enum alter_mirror_action action)
{
    struct alter_mirror_request q = mirror_admin_request(action);
    mirror_admin_require(c, &q);
    run(1000);
}

static const struct describe_mirrors_topic *await(enum describe_mirrors_state state,
                                                  enum mirror_reason reason)
{
    return mirror_admin_await(TARGET, "t", state, reason, PATIENCE_MS, &arena);
}

static int leader_of(struct served_cluster *c)
{
    for (int ms = 0; flotilla_partition_leader(c->f, "t", 0) == 0; ms += RETRY_MS) {
        WANT(c->f, ms < PATIENCE_MS);
        run(RETRY_MS);
    }
    return BROKER(flotilla_partition_leader(c->f, "t", 0));
}

/* The sum over the target's brokers. */
static double metric(const char *family)
{
    double sum = 0;
    for (int n = 1; n <= BROKERS; n++) {
        struct text text = { 0 };
        metrics_render_family(flotilla_node(t.target.f, BROKER(n))->metrics, family, &text);
        const char *value = text.at != NULL ? strstr(text.at, "} ") : NULL;
        if (value != NULL) sum += strtod(value + 2, NULL);
        text_close(&text);
    }
    return sum;
}

/* ---- transactions and compaction ---- */

TEST(aborted_records_are_left_out_and_an_open_transaction_is_reported)
{
    create(t.source.client, "t", 1, BROKERS);
    mirror_admin_create(TARGET, SOURCE_BOOTSTRAP);
    struct record_batch_options p = transactional_producer(SOURCE);
    write_in_transaction(&p, "k", "committed");
    end_transaction(SOURCE, &p, TXN_COMMIT);
    write_in_transaction(&p, "k", "aborted");
    write_to(SOURCE, 0, 2);
    assert_int_equal(expect_mirrored(), 1);
    run(8000);
    const struct mirror_partition_report *r =
        await(DESCRIBE_MIRRORS_STATE_MIRRORING, MIRROR_REASON_NONE)->partitions.at->report;
    assert_int_equal(r->source_stable_offset, 2);
    assert_int_equal(r->source_end_offset, 5);
    assert_in_range(r->stable_still_ms, 5000, 15000);
    assert_true(metric("mirror_lag_offsets") == 3);
    end_transaction(SOURCE, &p, TXN_ABORT);
    assert_int_equal(expect_mirrored(), 3);
}

TEST(compacted_transactional_topic_is_copied_and_compacted_alike)
{
    static const char *const settings[] = {
        "cleanup.policy",      "compact", "segment.ms", "500", "min.cleanable.dirty.ratio", "0.01",
        "delete.retention.ms", "1000",    NULL
    };
    assert_int_equal(kafka_create_configured(t.source.client, "t", 1, settings, PATIENCE_MS, NULL),
                     0);
    struct record_batch_options p = transactional_producer(SOURCE);
    for (int round = 0; round < 2; round++) {
        for (int i = 0; i < 6; i++) {
            write_in_transaction(&p, i % 2 == 0 ? "even" : "odd", i % 3 == 2 ? "aborted" : "kept");
            end_transaction(SOURCE, &p, i % 3 == 2 ? TXN_ABORT : TXN_COMMIT);
            run(600);
        }
        run(8000);
        if (round == 0) mirror_admin_create(TARGET, SOURCE_BOOTSTRAP);
        assert_int_equal(expect_mirrored(), 2);
    }
    await(DESCRIBE_MIRRORS_STATE_MIRRORING, MIRROR_REASON_NONE);
}

/* Redpanda 31659, 28295 */
TEST(after_a_failover_the_source_producer_ids_are_free)
{
    int64_t offset;
    create(t.source.client, "t", 1, BROKERS);
    struct record_batch_options p = { .producer_id =
                                          kafka_init_producer(t.source.client, PATIENCE_MS) };
    assert_int_equal(blocking_produce(t.source.client, "t", 0,
                                      batch_of("k", slice_of_text("there"), p), NULL),
                     0);
    mirror_admin_create(TARGET, SOURCE_BOOTSTRAP);
    expect_mirrored();
    clusters_cut(t.source.f, t.target.f);
    act(TARGET, ALTER_MIRROR_ACTION_FAILOVER);
    assert_int_equal(blocking_produce(t.target.client, "t", 0,
                                      batch_of("k", slice_of_text("here"), p), &offset),
                     0);
    assert_true(offset > 1); /* it is no repeat, and follows the gap */
    write_to(SOURCE, 0, 5);
    clusters_heal(t.source.f, t.target.f);
    run(6000);
    assert_int_equal(blocking_log_end(t.target.client, "t", 0), offset + 1);
}

/* ---- refusals ---- */

static void expect_refusals(int16_t produce_error)
{
    struct fetch_partition_result result;
    assert_int_equal(blocking_produce_values(t.target.client, "t", 0, 0, 1), produce_error);
    assert_int_equal(blocking_delete_records(t.target.client, "t", 0, 1), KAFKA_POLICY_VIOLATION);
    assert_int_equal(blocking_fetch(t.target.client, "t", 0, 999, &arena, &result),
                     KAFKA_OFFSET_NOT_AVAILABLE);
}

TEST(copy_refuses_writers_and_continues_after_a_restart_without_controllers)
{
    mirror_ten_records();
    expect_refusals(KAFKA_POLICY_VIOLATION);
    run(3000); /* the brokers store their metadata */
    flotilla_kill(t.target.f, CONTROLLER(1), SIM_KILL);
    for (int n = 1; n <= BROKERS; n++) flotilla_kill(t.target.f, BROKER(n), SIM_POWER_LOSS);
    write_to(SOURCE, 0, 5);
    for (int n = 1; n <= BROKERS; n++) flotilla_start(t.target.f, BROKER(n));
    assert_int_equal(expect_mirrored(), 15);
    expect_refusals(KAFKA_POLICY_VIOLATION);
    flotilla_start(t.target.f, CONTROLLER(1));
    flotilla_settle(t.target.f, PATIENCE_MS);
    act(TARGET, ALTER_MIRROR_ACTION_HOLD);
    expect_refusals(KAFKA_NOT_ENOUGH_REPLICAS);
}

TEST(local_transaction_that_enrolls_the_copy_takes_no_offset)
{
    int32_t partition = 0;
    mirror_ten_records();
    struct record_batch_options p = transactional_producer(TARGET);
    struct add_partitions_to_txn_topic topic = { slice_of_text("t"), { .at = &partition, .n = 1 } };
    struct add_partitions_to_txn_request q = { .transactional_id = slice_of_text("x"),
                                               .producer_id = p.producer_id,
                                               .producer_epoch = p.producer_epoch,
                                               .topics = { .at = &topic, .n = 1 } };
    struct add_partitions_to_txn_response a;
    CALL_UNTIL(TARGET, API_ADD_PARTITIONS_TO_TXN, add_partitions_to_txn, 3, &q, &a,
               a.topics.at->partitions.at->error_code == 0);
    assert_int_equal(blocking_produce_as(t.target.client, "x", "t", 0,
                                         batch_of("k", slice_of_text("local"), p), NULL),
                     KAFKA_POLICY_VIOLATION);
    end_transaction(TARGET, &p, TXN_ABORT);
    transactional_producer(TARGET); /* succeeds only once the markers are written */
    write_to(SOURCE, 0, 2);
    assert_int_equal(expect_mirrored(), 12);
}

TEST(staged_message_waits_until_its_target_is_writable)
{
    static const char *const settings[] = { STAGING_DELIVER_TO, "t", NULL };
    struct staged_record staged = { .value = "staged", .headers = { { HEADER_DELAY_MS, "0" } } };
    create(t.target.client, "t", 1, BROKERS);
    assert_int_equal(kafka_create_configured(t.target.client, "later", 1, settings, PATIENCE_MS,
                                             NULL),
                     0);
    assert_int_equal(kafka_delete_topic(t.target.client, "t", PATIENCE_MS, NULL), 0);
    mirror_ten_records();
    assert_int_equal(kafka_create_configured(t.target.client, "refused", 1, settings, PATIENCE_MS,
                                             NULL),
                     KAFKA_POLICY_VIOLATION);
    run(1000);
    assert_int_equal(blocking_produce(t.target.client, "later", 0,
                                      staged_batch_new(&staged, 1, RECORD_BATCH_PLAIN), NULL),
                     0);
    run(3000);
    write_to(SOURCE, 0, 2);
    assert_int_equal(expect_mirrored(), 12);
    act(TARGET, ALTER_MIRROR_ACTION_FAILOVER);
    run(10000);
    struct consumed_log log = consumed_log_read(t.target.client, "t", 0, ISOLATION_COMMITTED);
    assert_int_equal(log.records.n, 13);
    consumed_log_close(&log);
}

/* Redpanda 28825 */
TEST(deleting_the_mirror_while_it_fetches_leaves_a_writable_prefix)
{
    mirror_ten_records();
    struct kafka_writer *w = kafka_writer_new(t.source.client, "w", "t", 0, brisk);
    run(500);
    struct alter_mirror_request q = mirror_admin_request(ALTER_MIRROR_ACTION_DELETE);
    q.unpromoted_topics = ALTER_MIRROR_UNPROMOTED_TOPICS_KEEP;
    mirror_admin_require(TARGET, &q);
    run(1000);
    kafka_writer_stop(w);
    int64_t end = blocking_log_end(t.target.client, "t", 0);
    write_to(TARGET, 0, 1);
    struct consumed_log original = consumed_log_read(t.source.client, "t", 0, ISOLATION_COMMITTED);
    struct consumed_log copy = consumed_log_read(t.target.client, "t", 0, ISOLATION_COMMITTED);
    assert_int_equal(consumed_log_difference(&original, &copy, 0, INT64_MAX), end);
    assert_int_equal(copy.records.n, end + 1);
    consumed_log_close(&original);
    consumed_log_close(&copy);
    for (int n = 1; n <= BROKERS; n++) {
        assert_true(list_is_empty(&flotilla_broker(t.target.f, n)->mirrors->links));
        flotilla_stop(t.target.f, BROKER(n)); /* asserts that nothing is left open */
    }
}

/* ---- leaders and replicas ---- */

/* Redpanda 30785, 30996, 27565 */
TEST(log_start_follows_trims_while_idle_and_around_leader_changes)
{
    mirror_ten_records();
    run(3000);
    assert_int_equal(blocking_delete_records(t.source.client, "t", 0, 2), 0);
    assert_int_equal(expect_mirrored(), 8);
    for (int i = 0; i < 2; i++) {
        struct served_cluster *c = i == 0 ? SOURCE : TARGET;
        int leader = leader_of(c);
        clusters_cut(t.source.f, t.target.f);
        assert_int_equal(blocking_delete_records(t.source.client, "t", 0, 5 + 5 * i), 0);
        flotilla_kill(c->f, leader, SIM_KILL);
        clusters_heal(t.source.f, t.target.f);
        run(3000);
        assert_int_equal(expect_mirrored(), 5 - 5 * i);
        flotilla_start(c->f, leader);
    }
    assert_int_equal(await(DESCRIBE_MIRRORS_STATE_MIRRORING, MIRROR_REASON_NONE)->lost_offsets, 0);
}

TEST(copy_follows_a_new_source_leader_while_the_old_one_hangs)
{
    mirror_ten_records();
    sim_process_pause(flotilla_process(t.source.f, leader_of(SOURCE)));
    run(4000);
    write_to(SOURCE, 0, 1);
    WANT(t.target.f, blocking_wait_for_end(t.target.client, "t", 0, 11, 25000));
}

TEST(copy_resumes_within_three_seconds_after_each_source_leader_goes_silent)
{
    mirror_ten_records();
    for (int i = 1; i <= 8; i++) {
        struct sim_process *leader = flotilla_process(t.source.f, leader_of(SOURCE));
        uint64_t paused_ms = sim_now_ms(flotilla_sim(t.source.f));
        sim_process_pause(leader);
        while (flotilla_partition_leader(t.source.f, "t", 0) == 0 ||
               flotilla_process(t.source.f, leader_of(SOURCE)) == leader)
            run(RETRY_MS);
        write_to(SOURCE, 0, 1);
        WANT(t.target.f, blocking_wait_for_end(t.target.client, "t", 0, 10 + i, PATIENCE_MS));
        assert_in_range(sim_now_ms(flotilla_sim(t.source.f)) - paused_ms, 0, 3000);
        sim_process_resume(leader);
        run(30000 + 700 * (uint64_t)i);
    }
}

TEST(replica_that_was_copied_from_a_trimmed_log_leads_the_mirror)
{
    static const char *const settings[] = { "segment.ms", "500", NULL };
    char text[512];
    assert_int_equal(kafka_create_configured(t.source.client, "t", 1, settings, PATIENCE_MS, NULL),
                     0);
    mirror_admin_create(TARGET, SOURCE_BOOTSTRAP);
    for (int i = 0; i < 6; i++) {
        write_to(SOURCE, 0, 5);
        run(1000);
    }
    assert_int_equal(blocking_delete_records(t.source.client, "t", 0, 20), 0);
    assert_int_equal(expect_mirrored(), 10);
    run(3000);
    int32_t n = (leader_of(TARGET) - BROKER(0)) % BROKERS + 1;
    struct admin_command_request q = sysadmin_request(ADMIN_COMMAND_KIND_PARTITION_REPLACE);
    q.topic = slice_of_text("t");
    q.partition = 0;
    q.broker_id = n;
    if (sysadmin_command(t.target.admin, &q, PATIENCE_MS, text) != 0) fail_msg("%s", text);
    WANT(t.target.f, sysadmin_settle(t.target.admin, PATIENCE_MS));
    q.kind = ADMIN_COMMAND_KIND_PARTITION_REASSIGN;
    q.brokers = (struct int32_array){ .at = &n, .n = 1 };
    if (sysadmin_command(t.target.admin, &q, PATIENCE_MS, text) != 0) fail_msg("%s", text);
    WANT(t.target.f, sysadmin_settle(t.target.admin, PATIENCE_MS));
    assert_int_equal(leader_of(TARGET), BROKER(n));
    write_to(SOURCE, 0, 5);
    assert_int_equal(expect_mirrored(), 15);
    expect_refusals(KAFKA_POLICY_VIOLATION);
}

/* KIP-1279 */
TEST(mirror_of_a_mirror_continues_after_the_middle_cluster_fails_over)
{
    struct served_cluster last =
        served_cluster_start(flotilla_new_beside(t.target.f, "last-", &usual));
    mirror_ten_records();
    mirror_admin_create(&last, "broker1:9092");
    struct record_batch_options p = transactional_producer(SOURCE);
    write_in_transaction(&p, "k", "aborted");
    end_transaction(SOURCE, &p, TXN_ABORT);
    write_to(SOURCE, 0, 1);
    assert_int_equal(expect_copy(SOURCE, &last, 0), 11);
    act(TARGET, ALTER_MIRROR_ACTION_FAILOVER);
    write_to(SOURCE, 0, 1);
    write_to(TARGET, 0, 3);
    flotilla_kill(t.target.f, leader_of(TARGET), SIM_KILL);
    write_to(TARGET, 0, 3);
    assert_int_equal(expect_copy(TARGET, &last, 0), 17);
    served_cluster_free(&last);
}

/* ---- events at the source ---- */

/* KAFKA-4668; Kafka's pull request 23091 */
TEST(new_partition_is_copied_whole_and_a_recreated_topic_is_not)
{
    mirror_ten_records();
    assert_int_equal(kafka_grow_topic(t.source.client, "t", 2, PATIENCE_MS, NULL), 0);
    write_to(SOURCE, 1, 4);
    assert_int_equal(expect_copy(SOURCE, TARGET, 1), 4);
    assert_int_equal(kafka_delete_topic(t.source.client, "t", PATIENCE_MS, NULL), 0);
    create(t.source.client, "t", 2, BROKERS);
    write_to(SOURCE, 0, 30);
    await(DESCRIBE_MIRRORS_STATE_BLOCKED, MIRROR_REASON_SOURCE_DELETED);
    run(1000);
    assert_true(metric("mirror_partitions_blocked") ==
                0); /* the controllers report the new topic */
    assert_int_equal(blocking_log_end(t.target.client, "t", 0), 10);
    struct alter_mirror_request q = mirror_admin_request(ALTER_MIRROR_ACTION_RESUME);
    q.repair = ALTER_MIRROR_REPAIR_RECOPY;
    mirror_admin_require(TARGET, &q);
    assert_int_equal(expect_mirrored(), 30);
}

TEST(unreachable_source_is_reported_while_the_lag_grows)
{
    mirror_ten_records();
    clusters_cut(t.source.f, t.target.f);
    write_to(SOURCE, 0, 5);
    run(40000);
    const struct describe_mirrors_topic *status =
        await(DESCRIBE_MIRRORS_STATE_MIRRORING, MIRROR_REASON_SOURCE_UNREACHABLE);
    assert_true(status->detail.n > 0 && status->lag_ms >= 38000);
    assert_true(metric("mirror_lag_seconds") >= 40);
    clusters_heal(t.source.f, t.target.f);
    assert_int_equal(expect_mirrored(), 15);
    assert_true(metric("mirror_lag_seconds") < 2);
}

TEST(status_lists_the_copied_groups)
{
    struct offset_commit_partition p = { .committed_offset = 4 };
    struct offset_commit_topic row = { .name = slice_of_text("t"),
                                       .partitions = { .at = &p, .n = 1 } };
    struct offset_commit_request q;
    struct offset_commit_response a;
    mirror_ten_records();
    offset_commit_request_init(&q);
    q.group_id = slice_of_text("g");
    q.topics = (struct offset_commit_topic_array){ .at = &row, .n = 1 };
    find_coordinator(SOURCE, 0);
    CALL_UNTIL(SOURCE, API_OFFSET_COMMIT, offset_commit, 8, &q, &a,
               a.topics.at->partitions.at->error_code == 0);
    run(16000);
    const struct describe_mirrors_mirror *m = mirror_admin_describe(TARGET, &arena);
    assert_true(m->are_groups_complete && m->groups.n == 1);
    assert_true(slice_equal_text(m->groups.at->group_id, "g") && m->groups.at->offsets == 1);
}

/* ---- costs ---- */

static bool target_sleeps(void *arg)
{
    for (int n = 1; n <= BROKERS; n++) {
        const struct host *host = flotilla_node(t.target.f, BROKER(n))->host;
        if (host->asleep_n != host->replicas_n) return false;
    }
    return true;
}

TEST(idle_partitions_sleep_and_report_no_lag)
{
    enum { PARTITIONS = 12 };
    create(t.source.client, "t", PARTITIONS, BROKERS);
    for (int32_t i = 0; i < PARTITIONS; i += 2) write_to(SOURCE, i, 1);
    mirror_admin_create(TARGET, SOURCE_BOOTSTRAP);
    expect_mirrored();
    run(15000);
    for (int i = 0; i < 100; i++) {
        WANT(t.target.f, target_sleeps(NULL));
        run(300);
    }
    assert_in_range(await(DESCRIBE_MIRRORS_STATE_MIRRORING, MIRROR_REASON_NONE)->lag_ms, 0, 3000);
    write_to(SOURCE, PARTITIONS - 1, 1);
    WANT(t.target.f, blocking_wait_for_end(t.target.client, "t", PARTITIONS - 1, 1, 100));
}

static uint64_t source_visits(void)
{
    uint64_t sum = 0;
    for (int n = 1; n <= BROKERS; n++) {
        const struct broker *b = flotilla_broker(t.source.f, n);
        sum += fetch_sessions_facts(b->fetch_sessions).partition_visits;
    }
    return sum;
}

TEST(a_mirrored_write_makes_the_source_visit_no_idle_partition)
{
    enum { PARTITIONS = 45, WRITES = 40, VISITS_PER_WRITE = 3 };
    create(t.source.client, "t", PARTITIONS, BROKERS);
    write_to(SOURCE, 0, 1);
    mirror_admin_create(TARGET, SOURCE_BOOTSTRAP);
    expect_mirrored();
    run(15000);
    uint64_t before = source_visits();
    for (int i = 1; i <= WRITES; i++) {
        write_to(SOURCE, 0, 1);
        WANT(t.target.f, blocking_wait_for_end(t.target.client, "t", 0, 1 + i, 100));
    }
    /* The limit allows for one periodic visit of every partition. */
    assert_in_range(source_visits() - before, WRITES, WRITES * VISITS_PER_WRITE + PARTITIONS);
}

TEST(an_idle_partition_reports_no_lag_after_a_pause)
{
    create(t.source.client, "t", 1, BROKERS);
    write_to(SOURCE, 0, 1);
    mirror_admin_create(TARGET, SOURCE_BOOTSTRAP);
    expect_mirrored();
    act(TARGET, ALTER_MIRROR_ACTION_PAUSE);
    run(5000);
    act(TARGET, ALTER_MIRROR_ACTION_RESUME);
    run(15000);
    assert_in_range(await(DESCRIBE_MIRRORS_STATE_MIRRORING, MIRROR_REASON_NONE)->lag_ms, 0, 3000);
}

enum { BACKLOG_PARTITIONS = 3, BACKLOG_BATCH_BYTES = 200000 };

static void write_backlog(int batches)
{
    struct slice value = slice_of(arena_alloc(&arena, BACKLOG_BATCH_BYTES), BACKLOG_BATCH_BYTES);
    create(t.source.client, "t", BACKLOG_PARTITIONS, 1);
    for (int i = 0; i < batches; i++)
        assert_int_equal(blocking_produce(t.source.client, "t", i % BACKLOG_PARTITIONS,
                                          batch_of("k", value, RECORD_BATCH_PLAIN), NULL),
                         0);
}

static bool holds_too_much(void *peak_bytes)
{
    for (int n = 1; n <= BROKERS; n++) {
        const struct mirror_service *m = flotilla_broker(t.target.f, n)->mirrors;
        if (m->held_bytes > *(size_t *)peak_bytes) *(size_t *)peak_bytes = m->held_bytes;
        /* A response's first batch may exceed what was reserved for it. */
        if (m->held_bytes > mirror_budget_bytes(m) + BACKLOG_BATCH_BYTES) return true;
    }
    return false;
}

TEST(backlog_takes_at_most_a_quarter_of_the_memory_on_slow_links)
{
    enum { BATCHES = 180 };
    size_t peak_bytes = 0;
    write_backlog(BATCHES);
    for (int a = 1; a <= BROKERS; a++)
        for (int b = 1; b < a; b++)
            sim_link_delay(flotilla_process(t.target.f, BROKER(a)),
                           flotilla_process(t.target.f, BROKER(b)), SIM_BOTH_WAYS,
                           (struct sim_range){ 40000, 50000 });
    mirror_admin_create(TARGET, SOURCE_BOOTSTRAP);
    assert_false(sim_run_until(flotilla_sim(t.target.f), holds_too_much, &peak_bytes, 10000));
    assert_true(peak_bytes > MIB(6)); /* of 8 */
    for (int32_t i = 0; i < BACKLOG_PARTITIONS; i++)
        WANT(t.target.f, blocking_wait_for_end(t.target.client, "t", i,
                                               BATCHES / BACKLOG_PARTITIONS, PATIENCE_MS));
    assert_true(metric("mirror_bytes_total") >= (double)BATCHES * BACKLOG_BATCH_BYTES);
}

TEST(rate_limits_each_broker)
{
    enum { BATCHES = 30, RATE = 200000 };
    create(t.source.client, "t", 1, BROKERS);
    mirror_admin_create(TARGET, SOURCE_BOOTSTRAP);
    struct alter_mirror_request q = mirror_admin_request(ALTER_MIRROR_ACTION_UPDATE);
    q.bytes_per_second = RATE;
    mirror_admin_require(TARGET, &q);
    expect_mirrored();
    act(TARGET, ALTER_MIRROR_ACTION_PAUSE);
    struct slice value = slice_of(arena_alloc(&arena, RATE / 4), RATE / 4);
    for (int i = 0; i < BATCHES; i++)
        assert_int_equal(blocking_produce(t.source.client, "t", 0,
                                          batch_of("k", value, RECORD_BATCH_PLAIN), NULL),
                         0);
    act(TARGET, ALTER_MIRROR_ACTION_RESUME);
    run(4000);
    assert_in_range(blocking_log_end(t.target.client, "t", 0), 16, 22); /* four a second */
}

TEST(low_disks_stop_the_copy_with_an_explanation)
{
    char detail[512];
    mirror_ten_records();
    for (int n = 1; n <= BROKERS; n++) leave_little_room(t.target.f, n);
    run(5000);
    write_to(SOURCE, 0, 5);
    run(5000);
    const struct describe_mirrors_topic *status = mirror_admin_topic(TARGET, "t", &arena);
    slice_to_text(status->partitions.at->report->detail, detail, sizeof detail);
    assert_non_null(strstr(detail, "low on disk space"));
    assert_int_equal(status->lag_offsets, 5);
    for (int n = 1; n <= BROKERS; n++) sim_disk_set_others(flotilla_disk(t.target.f, BROKER(n)), 0);
    assert_int_equal(expect_mirrored(), 15);
}

TEST_FIXTURE(set_up, tear_down)
