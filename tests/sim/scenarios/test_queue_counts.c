/* Compares what a leader counts with a model that is a plain set of messages: the states (N1) and the
 * age of the oldest message (N2). Each seed draws its own history, in which one message is stuck. */
#include <stdio.h>

#include "proto/gen/describe_queues.h"
#include "tests/lib/c/test.h"
#include "tests/sim/cluster/sim_operator.h"
#include "tests/unit/broker/handlers/queue_fixture.h"

enum { STEPS = 60, MESSAGES_MAX = 4 * STEPS + 1, QUIET_MS = 400, TRANSACTION_TIMESTAMP_MS = 1 };

enum state { WAITING, IN_FLIGHT, FAILED, FINISHED, STATES };

struct model {
    struct scene *scene;
    struct producer producer;
    struct job {
        int64_t offset, sent_ms;
        enum state state;
        struct queue_lease lease;
    } messages[MESSAGES_MAX]; /* the first is stuck */
    size_t n;
};

static uint64_t draw(struct model *m, uint64_t below)
{
    return sim_random(m->scene->k->sim, below);
}

static int64_t wall_ms(const struct scene *s)
{
    return env_wall_ms(s->k->env);
}

static int64_t end_offset(struct scene *s)
{
    const struct broker *b = flotilla_broker(s->f, leader_of(s, "t", 0));
    return (int64_t)partition_high_watermark(
        catalog_find(b->catalog, s->topic_id, 0, CATALOG_ANY_RAFT_GROUP));
}

/* The queue's share in partition 0, without its texts. */
static struct describe_queues_share described(struct scene *s)
{
    struct describe_queues_request q = { .name = slice_of_text("t") };
    struct describe_queues_response a;
    struct question x;
    question_begin(&x, s->k, (size_t)leader_of(s, "t", 0) - 1, API_DESCRIBE_QUEUES, 0);
    describe_queues_request_encode(&x.w, 0, &q);
    question_ask(&x);
    describe_queues_response_decode(&x.body, 0, &x.arena, &a);
    assert_int_equal(a.topics.n, 1);
    struct describe_queues_share share = a.topics.at->shares.at[0];
    assert_int_equal(share.partition, 0);
    question_end(&x);
    return share;
}

/* ---- steps ---- */

static void add_messages(struct model *m, int64_t offset, size_t n, int64_t sent_ms)
{
    for (size_t i = 0; i < n; i++)
        m->messages[m->n++] = (struct job){ .offset = offset + (int64_t)i, .sent_ms = sent_ms };
}

static void send_some(struct model *m)
{
    size_t n = 1 + draw(m, 4);
    add_messages(m, end_offset(m->scene), n, wall_ms(m->scene));
    append_many(m->scene, '.', n);
}

static void send_in_transaction(struct model *m)
{
    size_t n = 1 + draw(m, 3);
    bool commits = draw(m, 2) == 0;
    if (commits) add_messages(m, end_offset(m->scene), n, TRANSACTION_TIMESTAMP_MS);
    for (size_t i = 0; i < n; i++) send_record(&m->producer, 0, "job");
    assert_int_equal(end(&m->producer, commits ? COMMIT : ABORT), KAFKA_NONE);
}

static struct job *waiting_at(struct model *m, int64_t offset)
{
    for (struct job *x = m->messages; x < m->messages + m->n; x++)
        if (x->offset == offset && x->state == WAITING) return x;
    fail_msg("offset %" PRId64 " was delivered, but is no waiting message", offset);
    return NULL;
}

static void receive_some(struct model *m)
{
    struct queue_answer a = queue_ask(m->scene, receive_of(1 + (int32_t)draw(m, 3), HALF_HOUR_MS));
    for (uint32_t i = 0; i < a.response.messages.n; i++) {
        struct job *x = waiting_at(m, a.leases[i].offset);
        x->state = IN_FLIGHT;
        x->lease = a.leases[i];
    }
}

static void delete_or_release_some(struct model *m)
{
    for (struct job *x = m->messages + 1; x < m->messages + m->n; x++) {
        if (x->state != IN_FLIGHT || draw(m, 3) == 0) continue;
        x->state = draw(m, 3) == 0 ? WAITING : FINISHED;
        assert_int_equal(x->state == WAITING ? hide_for(m->scene, x->lease, 0)
                                             : delete_lease(m->scene, x->lease),
                         QUEUE_OUTCOME_DONE);
    }
}

/* The dead-letter queue is missing, so a rejected message stays failed. */
static void accept_or_reject_one(struct model *m)
{
    struct share_member worker = member_of(m->scene, "worker");
    worker.max_records = 1;
    if (take(&worker)[0] == '\0') return;
    struct job *x = waiting_at(m, strtoll(worker.summary, NULL, 10));
    x->state = draw(m, 2) == 0 ? FAILED : FINISHED;
    ack(&worker, x->offset, x->state == FAILED ? "R" : "A");
}

static void change_leader(struct model *m)
{
    flotilla_start(m->scene->f, BROKER(fail_over(m->scene)));
    flotilla_settle(m->scene->f, SETTLE_MS);
    flotilla_run(m->scene->f, 5000);
}

static void purge_all(struct model *m)
{
    queue_ask(m->scene, (struct queue_request){ .action = QUEUE_ACTION_PURGE });
    for (size_t i = 0; i < m->n; i++) m->messages[i].state = FINISHED;
}

/* ---- the comparison ---- */

static void expect_gauge(struct scene *s, const char *state, int64_t n)
{
    char line[128];
    snprintf(line, sizeof line, "topic=\"t\",state=\"%s\"} %" PRId64 "\n", state, n);
    assert_metric(s, "queue_messages", line);
}

static void compare(struct model *m)
{
    struct scene *s = m->scene;
    int64_t counts[STATES] = { 0 };
    const struct job *oldest = NULL;
    for (const struct job *x = m->messages; x < m->messages + m->n; x++) {
        counts[x->state]++;
        if (oldest == NULL && x->state != FINISHED) oldest = x;
    }
    flotilla_run(s->f, QUIET_MS);
    int64_t asked_ms = wall_ms(s);
    /* Either request must be able to run the survey by itself. */
    if (draw(m, 2) == 0) expect_counts(s, counts[WAITING], counts[IN_FLIGHT] + counts[FAILED]);
    struct describe_queues_share share = described(s);
    assert_int_equal(share.waiting, counts[WAITING]);
    assert_int_equal(share.in_flight, counts[IN_FLIGHT]);
    assert_int_equal(share.failed, counts[FAILED]);
    if (oldest == NULL)
        assert_int_equal(share.oldest_age_ms, 0);
    else
        assert_in_range(share.oldest_age_ms, asked_ms - oldest->sent_ms,
                        wall_ms(s) - oldest->sent_ms);
    expect_counts(s, counts[WAITING], counts[IN_FLIGHT] + counts[FAILED]);
    assert_int_equal(describe_state(s).lag, (int64_t)m->n - counts[FINISHED]);
    expect_gauge(s, "waiting", counts[WAITING]);
    expect_gauge(s, "in_flight", counts[IN_FLIGHT]);
    expect_gauge(s, "failed", counts[FAILED]);
}

static void run_history(void *arg, uint64_t seed)
{
    static void (*const steps[])(struct model *m) = {
        send_some,    send_in_transaction,    send_in_transaction,  receive_some,
        receive_some, delete_or_release_some, accept_or_reject_one,
    };
    void *state;
    share_setup_with_seed(&state, seed);
    struct model m = { .scene = state };
    share_admin_configure_topic(m.scene->k, "t",
                                SETTINGS(TOPIC_QUEUE_GROUP, "g", TOPIC_QUEUE_RETENTION,
                                         seed % 2 == 1 ? "true" : "false", "retention.ms", "-1"));
    configure(m.scene, SETTINGS("errors.deadletterqueue.topic.name", "missing",
                                "share.delivery.count.limit", "100"));
    find_coordinator(m.scene, 1, "p");
    m.producer = producer_new(m.scene, "p", KIP890);
    send_some(&m);
    receive_some(&m);
    for (int i = 0; i < STEPS; i++) {
        uint64_t rare = draw(&m, STEPS);
        if (rare < 3)
            change_leader(&m);
        else if (rare == 3)
            purge_all(&m);
        else
            steps[draw(&m, sizeof steps / sizeof *steps)](&m);
        compare(&m);
    }
    purge_all(&m);
    compare(&m);
    scene_teardown(&state);
}

TEST(counts_and_age_equal_those_of_a_set_of_messages)
{
    sim_for_seeds(1, 4, run_history, NULL);
}

TEST(count_waits_for_the_disk_to_leave_out_an_aborted_transaction)
{
    struct scene *s = *state;
    find_coordinator(s, 1, "p");
    struct producer p = producer_new(s, "p", KIP890);
    append(s, "a");
    send_record(&p, 0, "b");
    assert_int_equal(end(&p, ABORT), KAFKA_NONE);
    flotilla_run(s->f, 100);
    restart_all(s);
    flotilla_run(s->f, 1000);
    expect_counts(s, 1, 0);
}

TEST(window_that_one_key_fills_is_not_reported_as_in_flight)
{
    struct scene *s = *state;
    configure(s, SETTINGS("share.ordering", "key"));
    for (int i = 0; i < 7; i++) append_many(s, 'a', 10000);
    expect_receive(s, 10, HALF_HOUR_MS, "0x1");
    assert_false(queue_ask(s, receive_of(10, 0)).response.is_full);
    struct describe_queues_share share = described(s);
    assert_int_equal(share.limit, DESCRIBE_QUEUES_LIMIT_KEY_ORDER);
    assert_int_equal(share.blocked, SHARE_UNFINISHED_MAX - 1);
    assert_int_equal(share.waiting, 70000 - 1);
    struct sim_operator op = { .f = s->f, .admin = sysadmin_new(s->f, "operator") };
    assert_true(operator_awaits(&op, PROBLEM_QUEUE_WINDOW_FULL));
    assert_non_null(strstr(op.problem, "behind an earlier record with their key"));
    sysadmin_free(op.admin);
}

TEST(window_that_failing_messages_fill_is_reported_once_a_new_one_waits)
{
    struct scene *s = *state;
    for (int i = 0; i < 7; i++) append_many(s, '.', 10000);
    for (int i = 0; i < 100 && described(s).in_flight < SHARE_UNFINISHED_MAX; i++)
        queue_ask(s, receive_of(SHARE_QUEUE_RECORDS_MAX, 60000));
    expect_counts(s, 70000 - SHARE_UNFINISHED_MAX, SHARE_UNFINISHED_MAX);
    flotilla_run(s->f, 70000);
    expect_counts(s, 70000, 0);
    struct sim_operator op = { .f = s->f, .admin = sysadmin_new(s->f, "operator") };
    assert_true(operator_awaits(&op, PROBLEM_QUEUE_WINDOW_FULL));
    assert_non_null(strstr(op.problem, "too many wait for another attempt"));
    sysadmin_free(op.admin);
}

TEST(counters_of_lost_jobs_exist_before_the_group_has_any_event)
{
    struct scene *s = *state;
    assert_metric(s, "dead_letters_total", "topic=\"t\",reason=\"delivery_limit\"} 0\n");
    assert_metric(s, "share_records_discarded_total", "topic=\"t\"} 0\n");
}

TEST(rates_follow_the_last_half_minute_and_then_fall_to_zero)
{
    struct scene *s = *state;
    for (int i = 0; i < 70; i++) {
        uint64_t next_ms = sim_now_ms(s->k->sim) + 1000;
        append(s, "abcd");
        struct queue_lease lease = queue_ask(s, receive_of(1, HALF_HOUR_MS)).leases[0];
        assert_int_equal(delete_lease(s, lease), QUEUE_OUTCOME_DONE);
        flotilla_run(s->f, next_ms - sim_now_ms(s->k->sim));
    }
    assert_in_range((int)(10 * described(s).sent_per_second), 36, 44);
    assert_in_range((int)(10 * described(s).finished_per_second), 9, 11);
    flotilla_run(s->f, 60000);
    assert_true(described(s).sent_per_second == 0);
}

TEST_FIXTURE(queue_setup, scene_teardown)
