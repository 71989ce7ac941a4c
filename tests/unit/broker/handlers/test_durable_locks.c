/* share.record.lock.durable as the members of a share group see it, on virtual time. */
#include <stdio.h>

#include "tests/lib/c/test.h"
#include "tests/unit/broker/handlers/queue_fixture.h"

#define DURABLE "share.record.lock.durable"

/* The member "a", which holds the records 0 and 1 for a minute. */
static struct share_member holder_of_two(struct scene *s)
{
    struct share_member a = member_of(s, "a");
    configure(s, SETTINGS(DURABLE, "true", "share.record.lock.duration.ms", "60000"));
    append(s, "ab");
    assert_string_equal(take(&a), "0-1x1");
    return a;
}

TEST(new_leader_gives_locked_records_only_to_their_holder_and_only_once)
{
    struct scene *s = *state;
    struct share_member a = holder_of_two(s), b = member_of(s, "b");
    fail_over(s);
    assert_string_equal(take(&b), "");
    assert_int_equal(ack_range(&b, 0, 0, "A"), KAFKA_INVALID_RECORD_STATE);
    assert_string_equal(take(&a), "0-1x1");
    assert_string_equal(take(&a), "");
    ack(&a, 0, "AL");
    assert_string_equal(take(&b), "1x2");
}

TEST(holder_acknowledges_after_a_restart_without_a_session_but_fetches_only_with_one)
{
    struct scene *s = *state;
    struct share_member a = holder_of_two(s);
    restart_all(s);
    a.broker = leader_of(s, "t", 0);
    ack(&a, 0, "A");
    take(&a);
    assert_int_equal(a.error, KAFKA_SHARE_SESSION_NOT_FOUND);
    a.epoch = 0;
    assert_string_equal(take(&a), "1x1");
}

TEST(renewal_survives_a_failover_and_an_expired_lock_counts)
{
    struct scene *s = *state;
    struct share_member a = holder_of_two(s), b = member_of(s, "b");
    flotilla_run(s->f, 40000);
    configure(s, SETTINGS(DURABLE, "false")); /* it affects only later locks */
    ack(&a, 0, "N");
    fail_over(s);
    flotilla_run(s->f, 30000);
    assert_string_equal(take(&b), "1x2");
}

TEST(lost_connection_keeps_the_locks_and_closing_ends_them_durably)
{
    struct scene *s = *state;
    struct share_member a = holder_of_two(s), b = member_of(s, "b");
    configure(s, SETTINGS("share.delivery.count.on.close", "false"));
    link_cut(s->k->brokers[a.broker - 1].link);
    flotilla_run(s->f, 1000);
    assert_string_equal(take(&b), "");
    close_session(&a);
    flotilla_run(s->f, 100);
    fail_over(s);
    assert_string_equal(take(&b), "0-1x1");
}

static uint64_t entries_for_one_job(struct scene *s, struct share_member *m, int64_t offset)
{
    append(s, "a");
    flotilla_run(s->f, 2000); /* until the leader has written the record's arrival */
    uint64_t before = applied_index(s);
    take(m);
    ack(m, offset, "N");
    ack(m, offset, "A");
    return applied_index(s) - before;
}

TEST(only_a_durable_lock_and_its_renewal_are_written)
{
    struct scene *s = *state;
    struct share_member a = member_of(s, "a");
    assert_int_equal(entries_for_one_job(s, &a, 0), 1);
    configure(s, SETTINGS(DURABLE, "true"));
    assert_int_equal(entries_for_one_job(s, &a, 1), 3);
}

TEST(group_without_a_delivery_limit_keeps_retrying)
{
    struct scene *s = *state;
    struct share_member a = member_of(s, "a");
    configure(s, SETTINGS("share.delivery.count.limit", "-1"));
    append(s, "a");
    for (int i = 0; i < 9; i++) {
        take(&a);
        ack(&a, 0, "L");
    }
    assert_string_equal(take(&a), "0x10");
}

TEST_FIXTURE(share_setup, scene_teardown)
