/* The cluster's retention.ms of one second, in a topic that the share group "g" reads. */
#include "tests/lib/c/test.h"
#include "tests/sim/cluster/sim_operator.h"
#include "tests/unit/broker/handlers/share_fixture.h"

enum { SEVERAL_CHECKS_MS = 5000 };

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
    RUN("cluster config --set log.retention.ms=1s --yes");
    return 0;
}

static int tear_down(void **state)
{
    sysadmin_free(op.admin);
    return scene_teardown(state);
}

TEST_FIXTURE(set_up, tear_down)

static uint64_t settled_start(struct scene *s)
{
    struct partition_facts facts;
    flotilla_run(s->f, SEVERAL_CHECKS_MS);
    partition_facts(catalog_find(flotilla_broker(s->f, leader_of(s, "t", 0))->catalog, s->topic_id,
                                 0, CATALOG_ANY_RAFT_GROUP),
                    &facts);
    return facts.log_start_offset;
}

static void delete_group_g(struct scene *s)
{
    assert_int_equal(set_state(s, SHARE_ACTION_DELETE, 11, 0), KAFKA_NONE);
}

TEST(a_job_stays_until_it_is_finished_also_under_a_new_leader)
{
    struct scene *s = *state;
    struct share_member a = member_of(s, "a");
    append(s, "ab");
    assert_int_equal(settled_start(s), 0);
    append(s, "cd");
    take(&a);
    ack(&a, 0, "AAAL");
    fail_over(s);
    assert_int_equal(settled_start(s), 2);
    assert_string_equal(take(&a), "3x2");
    ack(&a, 3, "A");
    assert_int_equal(settled_start(s), 4);
}

TEST(a_forgotten_group_is_a_problem_until_it_is_removed)
{
    struct scene *s = *state;
    delete_group_g(s);
    RUN("group reset old t --share --to beginning --yes");
    append(s, "abc");
    assert_true(operator_awaits(&op, PROBLEM_QUEUE_ABANDONED));
    assert_false(operator_step(&op));
    assert_non_null(strstr(op.problem, "retention.ms: share group old holds back 3 records"));
    op.may_lose_records = true;
    assert_true(operator_resolves(&op, SETTLE_MS));
    assert_int_equal(settled_start(s), 3);
}

TEST(the_retention_ms_of_the_topic_itself_deletes_jobs)
{
    struct scene *s = *state;
    append(s, "abc");
    assert_true(operator_awaits(&op, PROBLEM_QUEUE_ABANDONED));
    share_admin_configure_topic(s->k, "t", SETTINGS("retention.ms", "1000"));
    assert_int_equal(settled_start(s), 3);
    assert_true(operator_awaits(&op, PROBLEM_QUEUE_RECORDS_EXPIRED));
    assert_false(operator_sees(&op, PROBLEM_QUEUE_ABANDONED));
}

TEST(retention_bytes_deletes_jobs_but_only_down_to_its_limit)
{
    struct scene *s = *state;
    append(s, "ab");
    assert_int_equal(settled_start(s), 0);
    append_many(s, 'c', 500);
    share_admin_configure_topic(s->k, "t", SETTINGS("retention.bytes", "4000"));
    assert_int_equal(settled_start(s), 2);
}

TEST(a_topic_keeps_what_a_full_subscriber_lacks)
{
    struct scene *s = *state;
    delete_group_g(s);
    RUN("topic create q --partitions 1 --wait --config " TOPIC_QUEUE_RETENTION
        "=true --config " TOPIC_QUEUE_GROUP "=q.sqs --config retention.bytes=1");
    RUN("queue subscribe q t");
    append(s, "a");
    assert_int_equal(settled_start(s), 1);
    append(s, "b"); /* Forwarded records may fill twice the limit, which the first has done. */
    assert_true(operator_awaits(&op, PROBLEM_QUEUE_ABANDONED));
    assert_int_equal(settled_start(s), 1);
    RUN("topic config q --set retention.bytes=-1");
    flotilla_run(s->f, SETTLE_MS);
    assert_int_equal(settled_start(s), 2);
    assert_false(operator_sees(&op, PROBLEM_QUEUE_ABANDONED));
}
