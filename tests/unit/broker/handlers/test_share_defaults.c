/* A share group without settings as its members see it, on virtual time. */
#include <stdio.h>

#include "tests/lib/c/test.h"
#include "tests/sim/cluster/sim_operator.h"
#include "tests/unit/broker/handlers/share_fixture.h"

static int setup(void **state)
{
    share_setup_with_defaults(state, 1);
    return 0;
}

static struct share_member patient_member(struct scene *s, const char *id)
{
    struct share_member m = member_of(s, id);
    m.max_wait_ms = 20000;
    return m;
}

TEST(a_first_response_is_whole_and_its_locks_last_for_all_of_its_jobs)
{
    struct scene *s = *state;
    struct share_member a = member_of(s, "a"), b = member_of(s, "b");
    append_many(s, '.', 100);
    assert_string_equal(take(&a), "0-99x1");
    flotilla_run(s->f, 480000);
    assert_string_equal(take(&b), "");
    assert_int_equal(ack_range(&a, 0, 99, "A"), KAFKA_NONE);
    append_many(s, '.', 100);
    a.acquire_mode = b.acquire_mode = 0;
    assert_string_equal(take(&a), "100-105x1");
    assert_string_equal(take(&b), "106x1"); /* it has shown nothing yet */
}

TEST(connected_members_get_equal_shares_of_a_first_backlog)
{
    struct scene *s = *state;
    struct share_member a = member_of(s, "a"), b = member_of(s, "b"), c = member_of(s, "c");
    assert_string_equal(take(&b), "");
    assert_string_equal(take(&c), "");
    append_many(s, '.', 100);
    a.acquire_mode = 0;
    assert_string_equal(take(&a), "0-33x1");
    assert_string_equal(take(&b), "34-67x1");
    assert_string_equal(take(&c), "68-99x1");
}

TEST(a_backlog_that_is_older_than_its_group_begins_with_one_record)
{
    struct scene *s = *state;
    struct share_member a = member_of(s, "a");
    assert_int_equal(set_state(s, SHARE_ACTION_DELETE, 11, -1), KAFKA_NONE);
    append_many(s, '.', 100);
    assert_int_equal(set_state(s, SHARE_ACTION_INITIALIZE, 12, -2), KAFKA_NONE);
    assert_string_equal(take(&a), "0x1");
}

TEST(a_long_lock_ends_with_its_connection_and_after_ten_minutes)
{
    struct scene *s = *state;
    struct share_member dead = member_of(s, "dead"), hung = patient_member(s, "hung");
    append_many(s, '.', 100);
    dead.k = kafka_new(s->f, "other", (int[]){ 1, 2, 3, 0 });
    assert_string_equal(take(&dead), "0-99x1");
    kafka_free(dead.k);
    flotilla_run(s->f, 1000);
    assert_string_equal(take(&hung), "0-99x2");
    flotilla_run(s->f, 300000);
    assert_string_equal(take(&hung), "");
    flotilla_run(s->f, 283000);
    assert_string_equal(take(&hung), "0x3");
}

TEST(a_lone_job_that_hangs_returns_sooner_and_a_late_accept_still_finishes_it)
{
    struct scene *s = *state;
    struct share_member a = member_of(s, "a"), b = member_of(s, "b");
    append(s, "..");
    a.max_records = b.max_records = 1;
    assert_string_equal(take(&a), "0x1");
    assert_string_equal(take(&b), "1x1");
    flotilla_run(s->f, 335000);
    assert_pending(s, "0:available:1 1:available:1");
    assert_string_equal(take(&b), "0x2");
    assert_int_equal(ack_range(&a, 0, 1, "A"), KAFKA_INVALID_RECORD_STATE);
    assert_pending(s, "0:acquired:2:b 1:available:1");
    assert_int_equal(ack_range(&b, 1, 1, "A"), KAFKA_INVALID_RECORD_STATE);
    assert_pending(s, "0:acquired:2:b");
}

TEST(a_member_with_all_default_locks_stops_no_other_unless_the_limit_is_set)
{
    struct scene *s = *state;
    struct share_member a = member_of(s, "a");
    append_many(s, '.', 5000);
    a.acquire_mode = 0;
    assert_string_equal(take(&a), "0-1999x1");
    assert_string_equal(take(&a), "");
    struct share_member b = member_of(s, "b"), c = member_of(s, "c");
    assert_string_equal(take(&b), "2000-2499x1");
    configure(s, SETTINGS("share.partition.max.record.locks", "2000"));
    assert_string_equal(take(&c), "");
}

TEST(from_the_fifth_attempt_only_jobs_that_were_not_released_go_alone)
{
    struct scene *s = *state;
    struct share_member a = patient_member(s, "a");
    append(s, "....");
    for (int attempt = 1; attempt <= 4; attempt++) {
        take(&a);
        ack(&a, 0, attempt < 4 ? "LLLL" : "LL");
    }
    close_session(&a);
    flotilla_run(s->f, 9000);
    a = patient_member(s, "a");
    assert_string_equal(take(&a), "0-1x5");
    assert_string_equal(take(&a), "2x5");
    assert_string_equal(take(&a), "3x5");
}

TEST(slow_failures_delay_no_retry_while_no_new_job_waits)
{
    struct scene *s = *state;
    struct share_member a = member_of(s, "a");
    append(s, ".");
    assert_string_equal(take(&a), "0x1");
    assert_int_equal(ack_range(&a, 0, 0, "L"), KAFKA_NONE);
    flotilla_run(s->f, 1100);
    assert_string_equal(take(&a), "0x2");
    flotilla_run(s->f, 5000);
    assert_int_equal(ack_range(&a, 0, 0, "L"), KAFKA_NONE);
    flotilla_run(s->f, 2100);
    assert_string_equal(take(&a), "0x3");
}

TEST(a_fetch_of_zero_bytes_acquires_nothing)
{
    struct scene *s = *state;
    struct share_member a = member_of(s, "a");
    append(s, ".");
    a.wants_no_bytes = true;
    assert_string_equal(take(&a), "");
    a.wants_no_bytes = false;
    assert_string_equal(take(&a), "0x1");
}

TEST(a_close_uses_up_no_default_attempt_and_lets_other_jobs_pass)
{
    static const char *const deliveries[] = { "0x1", "0x1", "1x1" };
    struct scene *s = *state;
    configure(s, SETTINGS("errors.deadletterqueue.topic.name", "dlq.t"));
    append(s, "..");
    for (size_t i = 0; i < sizeof deliveries / sizeof *deliveries; i++) {
        struct share_member worker = member_of(s, "a");
        worker.max_records = 1;
        assert_string_equal(take(&worker), deliveries[i]);
        close_session(&worker);
    }
}

TEST(the_default_attempts_with_a_dead_letter_topic_outlast_an_outage_of_two_minutes)
{
    struct scene *s = *state;
    struct share_member a = patient_member(s, "a");
    configure(s, SETTINGS("errors.deadletterqueue.topic.name", "dlq.t"));
    append(s, ".");
    for (uint64_t end_ms = sim_now_ms(s->k->sim) + 120000; sim_now_ms(s->k->sim) < end_ms;)
        if (take(&a)[0] != '\0') ack(&a, 0, "L");
    assert_pending(s, "0:backoff:4");
}

TEST(a_closed_consumer_delays_only_a_job_that_it_had_alone)
{
    static const char *const deliveries[] = { "0x1", "0x2", "0x3", "0x4", "0x5", "" };
    struct scene *s = *state;
    append(s, ".");
    for (size_t i = 0; i < sizeof deliveries / sizeof *deliveries; i++) {
        struct share_member worker = member_of(s, "a");
        worker.max_wait_ms = 500;
        assert_string_equal(take(&worker), deliveries[i]);
        close_session(&worker);
    }
    assert_pending(s, "0:backoff:5");
}

TEST(the_job_of_an_aborted_transaction_is_not_delivered)
{
    struct scene *s = *state;
    struct share_member a = patient_member(s, "a");
    assert_in_range(find_coordinator(s, 1, "p"), 1, BROKERS);
    flotilla_run(s->f, 1200);
    struct producer p = producer_new(s, "p", KIP890);
    assert_int_equal(produce(&p, 0, "v"), KAFKA_NONE);
    append(s, ".");
    assert_int_equal(end(&p, ABORT), KAFKA_NONE);
    assert_string_equal(take(&a), "1x1");
}

TEST(a_clean_stop_passes_on_the_locks_that_outlast_its_wait)
{
    struct scene *s = *state;
    struct share_member a = member_of(s, "a"), b = member_of(s, "b");
    append(s, "..");
    assert_string_equal(take(&a), "0-1x1");
    flotilla_stop(s->f, BROKER(a.broker));
    flotilla_run(s->f, 255000); /* 100 s of their 360 have passed in the stop */
    assert_string_equal(take(&b), "");
    flotilla_run(s->f, 10000);
    assert_string_equal(take(&b), "0x2");
}

TEST(a_transfer_waits_for_a_long_job_and_delivers_others_meanwhile)
{
    struct scene *s = *state;
    struct share_member a = member_of(s, "a"), b = member_of(s, "b");
    int preferred = fail_over(s);
    flotilla_start(s->f, BROKER(preferred));
    flotilla_settle(s->f, SETTLE_MS);
    flotilla_run(s->f, 10000); /* until the controller knows that it is in sync */
    append(s, "...");
    assert_string_equal(take(&a), "0x1");
    elect_preferred_leaders(s);
    assert_string_equal(take(&b), ""); /* the job may be about to end */
    flotilla_run(s->f, 200000);
    assert_string_equal(take(&b), "1x1");
    ack(&b, 1, "A");
    ack(&a, 0, "A");
    flotilla_run(s->f, 1000);
    assert_int_equal(leader_of(s, "t", 0), preferred);
    assert_string_equal(take(&b), "2x1");
}

TEST(a_maintenance_that_waits_for_a_long_job_is_in_progress_and_not_blocked)
{
    struct scene *s = *state;
    struct share_member a = member_of(s, "a");
    struct sim_operator op = { .f = s->f, .admin = sysadmin_new(s->f, "admin") };
    append(s, ".");
    assert_string_equal(take(&a), "0x1");
    int leader = leader_of(s, "t", 0);
    assert_int_equal(operator_runs(&op, "broker maintenance %d", leader), 0);
    flotilla_run(s->f, 100000);
    assert_int_equal(leader_of(s, "t", 0), leader);
    assert_int_not_equal(operator_runs(&op, "cluster status --check"), 0);
    assert_non_null(strstr(op.error, "next: transfer leadership"));
    ack(&a, 0, "A");
    flotilla_run(s->f, 5000);
    assert_int_not_equal(leader_of(s, "t", 0), leader);
    sysadmin_free(op.admin);
}

TEST_FIXTURE(setup, scene_teardown)
