/* Subscriptions to a topic that transactional producers write. */
#include "tests/lib/c/test.h"
#include "tests/sim/cluster/blocking_client.h"
#include "tests/sim/cluster/share_admin.h"
#include "tests/sim/cluster/sim_operator.h"
#include "tests/unit/broker/handlers/transactions_fixture.h"

static void subscribe_new_queue(struct scene *s)
{
    struct sim_operator op = { s->f, .admin = sysadmin_new(s->f, "operator") };
    if (operator_runs(&op, "topic create q --partitions 1 --wait --config " TOPIC_QUEUE_RETENTION
                           "=true") != 0 ||
        operator_runs(&op, "queue subscribe q t") != 0)
        fail_msg("%s", op.error);
    sysadmin_free(op.admin);
}

static void add_value(void *text, const struct record *r)
{
    strncat(text, (const char *)r->value.at, r->value.n);
}

static void assert_queue_has(struct scene *s, const char *expected)
{
    char values[64] = "";
    flotilla_run(s->f, 2000);
    share_admin_read(s->k, "q", 0, add_value, values);
    assert_string_equal(values, expected);
}

TEST(a_subscription_forwards_records_when_they_commit_and_never_aborted_ones)
{
    struct scene *s = *state;
    subscribe_new_queue(s);
    struct producer p = producer_new(s, "a", KIP890);
    send_record(&p, 0, "a");
    assert_queue_has(s, "");
    assert_int_equal(end(&p, COMMIT), KAFKA_NONE);
    assert_queue_has(s, "a");
    send_record(&p, 0, "b");
    assert_int_equal(end(&p, ABORT), KAFKA_NONE);
    assert_queue_has(s, "a");
    send_record(&p, 0, "c");
    assert_int_equal(end(&p, COMMIT), KAFKA_NONE);
    assert_queue_has(s, "ac");
}

TEST(a_subscription_gets_a_transaction_that_commits_after_it_has_begun)
{
    struct scene *s = *state;
    struct producer p = producer_new(s, "a", KIP890);
    send_record(&p, 0, "a");
    assert_int_equal(end(&p, COMMIT), KAFKA_NONE);
    flotilla_run(s->f, 1000);
    send_record(&p, 0, "b");
    assert_int_equal(blocking_produce_values(s->k, "t", 0, 0, 1), 0);
    subscribe_new_queue(s);
    assert_int_equal(end(&p, COMMIT), KAFKA_NONE);
    assert_queue_has(s, "b");
}

TEST(unsubscribing_does_not_wait_for_a_transaction_and_the_queue_gets_it_later)
{
    struct scene *s = *state;
    struct sim_operator op = { s->f, .admin = sysadmin_new(s->f, "leaver") };
    struct producer p = producer_new(s, "a", KIP890);
    subscribe_new_queue(s);
    send_record(&p, 0, "a");
    if (operator_runs(&op, "queue unsubscribe q t --yes") != 0) fail_msg("%s", op.error);
    sysadmin_free(op.admin);
    send_record(&p, 0, "b");
    assert_int_equal(end(&p, COMMIT), KAFKA_NONE);
    assert_queue_has(s, "a");
}

TEST_FIXTURE(scene_setup, scene_teardown)
