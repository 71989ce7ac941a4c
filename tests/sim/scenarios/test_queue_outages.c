/* Half messages, jobs and dead letters with default settings, while their applications are down and the
 * seed crashes brokers and fills disks. The invariants:
 *
 * Q30  A half message waits for its decision, and is listed once it has waited beyond the lag limit.
 * Q31  A lone commit is refused if its message was canceled, and succeeds again if it was committed.
 * Q32  A low disk deletes no record of a queue that a consumer group has not read.
 * Q33  Retention deletes no unfinished job before the lag limit has listed it. */
#include "broker/findings.h"
#include "common/health/problem_table.h"
#include "tests/lib/c/test.h"
#include "tests/sim/cluster/blocking_client.h"
#include "tests/sim/cluster/sim_operator.h"
#include "tests/sim/cluster/staging_client.h"
#include "tests/unit/broker/handlers/share_fixture.h"

enum { MINUTE_MS = 60000, SEVERAL_CHECKS_MS = 3000, HALVES = 4 };

static struct scene *s;
static struct sim_operator op;

#define RUN(...)                                                                                   \
    do {                                                                                           \
        if (operator_runs(&op, __VA_ARGS__) != 0) fail_msg("%s", op.error);                        \
    } while (0)

static void begin(uint64_t seed)
{
    void *state;
    share_setup_with_seed(&state, seed);
    s = state;
    op = (struct sim_operator){ .f = s->f, .admin = sysadmin_new(s->f, "operator") };
}

static void finish(void)
{
    void *state = s;
    sysadmin_free(op.admin);
    scene_teardown(&state);
}

static void fill_disks_briefly(void)
{
    for (int n = 1; n <= BROKERS; n++) {
        struct sim_disk *d = flotilla_disk(s->f, BROKER(n));
        sim_disk_set_others(d, sim_disk_options(d)->size_bytes - sim_disk_used(d) - (900 << 10));
    }
    flotilla_run(s->f, 10000);
    for (int n = 1; n <= BROKERS; n++) sim_disk_set_others(flotilla_disk(s->f, BROKER(n)), 0);
    flotilla_run(s->f, 6000);
}

static void restart_leader(const char *topic)
{
    int node = BROKER(leader_of(s, topic, 0));
    if (sim_random(s->k->sim, 2) == 0)
        flotilla_kill(s->f, node, SIM_POWER_LOSS);
    else
        flotilla_stop(s->f, node);
    flotilla_run(s->f, sim_random(s->k->sim, 4000));
    flotilla_start(s->f, node);
    flotilla_settle(s->f, SETTLE_MS);
}

static void let_pass(int64_t ms)
{
    sim_wall_jump(s->k->sim, ms);
    flotilla_run(s->f, 1500);
}

static char peek_remedy[64]; /* of the latest finding: the operand of its `queue peek` */

static void note_remedies(const struct problem *p)
{
    for (const struct remedy *r = p->remedies.at; r < p->remedies.at + p->remedies.n; r++)
        if (r->command.n > 3 && slice_equal_text(r->command.at[2], "peek"))
            slice_to_text(r->command.at[3], peek_remedy, sizeof peek_remedy);
}

static bool is_listed(const char *topic)
{
    bool is_found = false;
    struct arena a;
    arena_init(&a, SIZE_MAX);
    for (int n = 1; n <= BROKERS; n++) {
        struct broker_heartbeat_request q = { 0 };
        findings_report(flotilla_broker(s->f, n), &a, &q);
        for (const struct problem *p = q.findings.at; q.findings.n-- > 0; p++) {
            if (problem_code_of(p->code) != FINDING_QUEUE_UNATTENDED ||
                !slice_equal_text(p->object, topic))
                continue;
            is_found = true;
            note_remedies(p);
        }
    }
    arena_close(&a);
    return is_found;
}

static uint64_t log_start(const char *topic)
{
    struct partition_facts facts;
    struct uuid id = share_admin_topic_id(s->k, topic);
    partition_facts(catalog_find(flotilla_broker(s->f, leader_of(s, topic, 0))->catalog, id, 0,
                                 CATALOG_ANY_RAFT_GROUP),
                    &facts);
    return facts.log_start_offset;
}

/* ---- half messages ---- */

static size_t count_copies(const char *topic)
{
    size_t n;
    free(staged_copies_read(s->k, topic, 0, &n));
    return n;
}

static void stage_halves(void)
{
    RUN("topic create sales checks --partitions 1 --wait");
    RUN("topic create outbox --deliver-to sales --check-topic checks --wait");
    for (int64_t i = 0; i < HALVES; i++) {
        struct staged_record r = { .value = "order", .headers = { { HEADER_HALF, "shop" } } };
        assert_int_equal(staged_send(s->k, "outbox", r), i);
    }
}

static int16_t decide(const char *header, uint64_t offset)
{
    char id[STAGED_ID_SIZE];
    struct staged_record r = { .headers = { { header, staged_id_text(0, offset, id) } } };
    int16_t error =
        KAFKA_NO_ANSWER; /* the first request after a restart finds its connection closed */
    for (int tries = 0; error == KAFKA_NO_ANSWER && tries < 5; tries++) {
        flotilla_run(s->f, 1000);
        error =
            blocking_produce(s->k, "outbox", 0, staged_batch_new(&r, 1, RECORD_BATCH_PLAIN), NULL);
    }
    return error;
}

static void outlast_the_checks(void *arg, uint64_t seed)
{
    enum { CHECKS = 20 };
    begin(seed);
    stage_halves();
    flotilla_run(s->f, 36000); /* by then, the brokers have stored the times of arrival */
    let_pass(10 * (int64_t)MINUTE_MS);
    assert_false(is_listed("outbox"));
    for (int round = 0; round < CHECKS + 5; round++) {
        let_pass(3 * (int64_t)MINUTE_MS);
        uint64_t fault = sim_random(s->k->sim, 12);
        if (fault == 0) fill_disks_briefly();
        if (fault == 1) restart_leader("outbox");
    }
    flotilla_run(s->f, 10000); /* for an election */
    size_t checks = count_copies("checks") / HALVES;
    if (checks < CHECKS) fail_msg("Q30: each message has had only %zu checks", checks);
    if (!is_listed("outbox")) fail_msg("Q30: the undecided messages are not listed");
    RUN("group config outbox --lag-limit 25h");
    assert_false(is_listed("outbox"));
    RUN("group config outbox --lag-limit default");
    for (uint64_t i = 0; i < HALVES; i++) assert_int_equal(decide(HEADER_COMMIT, i), KAFKA_NONE);
    flotilla_run(s->f, SEVERAL_CHECKS_MS);
    assert_int_equal(count_copies("sales"), HALVES);
    assert_false(is_listed("outbox"));
    finish();
}

TEST(a_half_message_outlasts_any_number_of_checks)
{
    sim_for_seeds(1, 1, outlast_the_checks, NULL);
}

static void commit_late(void *arg, uint64_t seed)
{
    begin(seed);
    stage_halves();
    RUN("topic trim outbox --to 1 --yes");
    assert_int_equal(decide(HEADER_COMMIT, 1), KAFKA_NONE);
    assert_int_equal(decide(HEADER_CANCEL, 2), KAFKA_NONE);
    RUN("topic config outbox --set " STAGING_CHECK_MAX "=0");
    let_pass(MINUTE_MS);
    flotilla_run(s->f, SEVERAL_CHECKS_MS);
    assert_true(log_start("outbox") > HALVES);
    for (int n = 1; n <= BROKERS; n++) flotilla_stop(s->f, BROKER(n));
    flotilla_start_all(s->f);
    flotilla_settle(s->f, SETTLE_MS);
    restart_leader("outbox");
    for (uint64_t i = 0; i < HALVES; i++) {
        int16_t error = decide(HEADER_COMMIT, i);
        if (error != (i == 1 ? KAFKA_NONE : KAFKA_INVALID_RECORD))
            fail_msg("Q31: the commit of message %d gets error %d", (int)i, error);
        assert_int_equal(operator_runs(&op, "staged commit outbox 0-%d", (int)i), i == 1 ? 0 : 4);
    }
    assert_int_equal(count_copies("sales"), 1);
    finish();
}

TEST(a_late_commit_is_refused_unless_it_repeats_the_first_decision)
{
    sim_for_seeds(1, 1, commit_late, NULL);
}

TEST(a_late_commit_among_other_records_fails_none_and_gets_a_notice)
{
    const struct staged_record records[] = { { .headers = { { HEADER_COMMIT, "0-0" } } },
                                             { .headers = { { HEADER_COMMIT, "0-1" } } },
                                             { .headers = { { HEADER_COMMIT, "0-2" } } } };
    begin(1);
    stage_halves();
    RUN("staged cancel outbox 0-1");
    for (int repeat = 0; repeat < 2; repeat++) {
        struct buf *batch = staged_batch_new(records, 3, RECORD_BATCH_PLAIN);
        assert_int_equal(blocking_produce(s->k, "outbox", 0, batch, NULL), KAFKA_NONE);
        flotilla_run(s->f, SEVERAL_CHECKS_MS);
    }
    assert_int_equal(count_copies("sales"), 2);
    size_t n;
    struct staged_copy *notice = staged_copies_read(s->k, "checks", 0, &n);
    assert_true(n == 1 && notice->is_notice && strcmp(notice->id, "0-1") == 0);
    free(notice);
    finish();
}

/* ---- jobs ---- */

static void fill_beside_a_reader(void *arg, uint64_t seed)
{
    begin(seed);
    share_admin_configure_topic(s->k, "t", SETTINGS(TOPIC_QUEUE_RETENTION, "true"));
    struct share_member worker = member_of(s, "a");
    append(s, "abcd");
    uint64_t unread = sim_random(s->k->sim, 4);
    RUN("group reset audit t --partition 0 --to %d --yes", (int)unread);
    take(&worker);
    ack(&worker, 0, "AAAA");
    if (seed % 2 == 0) restart_leader("t");
    fill_disks_briefly();
    if (log_start("t") != unread) fail_msg("Q32: the log starts at %d", (int)log_start("t"));
    finish();
}

TEST(a_low_disk_deletes_no_unread_record_of_a_consumer_group)
{
    sim_for_seeds(1, 2, fill_beside_a_reader, NULL);
}

enum workers { NO_WORKER, FAILING_WORKER };

static void expect_listing_before_expiry(const char *topic, enum workers workers)
{
    bool was_listed = false;
    struct share_member worker = member_of(s, "a");
    flotilla_run(s->f, 6000);
    assert_false(is_listed(topic));
    for (int minutes = 0; log_start(topic) == 0; minutes += 5) {
        assert_true(minutes < 120);
        was_listed = is_listed(topic);
        if (workers == FAILING_WORKER && take(&worker)[0] != '\0') ack(&worker, 0, "L");
        let_pass(5 * (int64_t)MINUTE_MS);
    }
    if (!was_listed) fail_msg("Q33: topic %s has lost a job without a warning", topic);
}

TEST(a_waiting_or_retried_job_is_listed_before_a_short_retention_deletes_it)
{
    for (enum workers workers = NO_WORKER; workers <= FAILING_WORKER; workers++) {
        begin(1);
        share_admin_configure_topic(s->k, "t", SETTINGS("retention.ms", "3600000"));
        configure(s,
                  SETTINGS("share.delivery.count.limit", "-1", "share.retry.backoff.ms", "1000"));
        restart_leader("t");
        append(s, "a");
        expect_listing_before_expiry("t", workers);
        if (workers == FAILING_WORKER) assert_string_equal(peek_remedy, "g");
        finish();
    }
}

/* ---- dead letters ---- */

TEST(a_dead_letter_of_an_ordinary_topic_does_not_expire)
{
    static const char *const commands[][2] = {
        { "group config g --dead-letters dlq.t", "topic list" },
        { "topic create dlq.t --partitions 1 --wait", "group config g --dead-letters dlq.t" },
        { "group config g --set errors.deadletterqueue.topic.name=dlq.t", "topic list" },
    };
    for (size_t i = 0; i < sizeof commands / sizeof *commands; i++) {
        begin(1);
        RUN("%s", commands[i][0]);
        RUN("%s", commands[i][1]);
        struct share_member worker = member_of(s, "a");
        append(s, "a");
        take(&worker);
        ack(&worker, 0, "R");
        flotilla_run(s->f, 12000);
        let_pass(30 * INT64_C(86400000));
        flotilla_run(s->f, 12000);
        assert_int_equal(log_start("t"), 1);
        assert_int_equal(log_start("dlq.t"), 0);
        assert_int_equal(count_copies("dlq.t"), 1);
        assert_false(is_listed("dlq.t"));
        finish();
    }
}

TEST(a_dead_letter_is_listed_before_ordinary_retention_deletes_it_unless_the_limit_is_off)
{
    begin(1);
    RUN("topic create dlq.t --partitions 1 --wait --config retention.ms=3600000 "
        "--config errors.deadletterqueue.group.enable=true");
    staged_send(s->k, "dlq.t", (struct staged_record){ .value = "a" });
    flotilla_run(s->f, 36000);
    let_pass(40 * (int64_t)MINUTE_MS);
    assert_false(is_listed("dlq.t"));
    let_pass(10 * (int64_t)MINUTE_MS);
    assert_true(is_listed("dlq.t"));
    assert_int_equal(log_start("dlq.t"), 0);
    RUN("group config dlq.t --lag-limit off");
    assert_false(is_listed("dlq.t"));
    finish();
}

TEST(a_dead_letter_is_listed_before_the_period_of_its_queue_deletes_it)
{
    begin(1);
    share_admin_configure_topic(s->k, "t",
                                SETTINGS(TOPIC_QUEUE_RETENTION, "true", TOPIC_QUEUE_PERIOD,
                                         "3600000", "errors.deadletterqueue.group.enable", "true"));
    append(s, "a");
    expect_listing_before_expiry("t", NO_WORKER);
    finish();
}
