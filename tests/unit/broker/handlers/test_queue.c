/* Leases and waiting polls as the callers of the Queue API see them, on virtual time. */
#include <stdio.h>

#include "proto/gen/delete_groups.h"
#include "tests/lib/c/test.h"
#include "tests/unit/broker/handlers/queue_fixture.h"

TEST(lease_hides_its_record_through_a_kill_and_restarts_until_its_deadline)
{
    struct scene *s = *state;
    struct share_member a = member_of(s, "a");
    append(s, "ab");
    uint64_t due_ms = sim_now_ms(s->k->sim) + 60000;
    struct queue_answer first = queue_ask(s, receive_of(10, 60000));
    assert_string_equal(first.summary, "0x1 1x1");
    flotilla_start(s->f, BROKER(fail_over(s)));
    expect_receive(s, 10, 0, "");
    restart_all(s);
    assert_string_equal(take(&a), "");
    expect_counts(s, 0, 2);
    assert_int_equal(describe_state(s).leased, 2);
    assert_int_equal(delete_lease(s, first.leases[0]), QUEUE_OUTCOME_DONE);
    flotilla_run(s->f, due_ms - 100 - sim_now_ms(s->k->sim));
    expect_receive(s, 10, 0, "");
    flotilla_run(s->f, 200);
    struct queue_answer second = queue_ask(s, receive_of(10, 0));
    assert_string_equal(second.summary, "1x2");
    assert_int_equal(second.first_received_ms, first.first_received_ms);
}

TEST(new_leader_with_a_slow_clock_adds_at_most_the_duration)
{
    struct scene *s = *state;
    append(s, "a");
    expect_receive(s, 1, 10000, "0x1");
    sim_wall_jump(s->k->sim, -HALF_HOUR_MS);
    fail_over(s);
    flotilla_run(s->f, 10100);
    expect_receive(s, 1, 0, "0x2");
}

TEST(receive_that_is_repeated_at_a_new_leader_gets_the_same_leases)
{
    struct scene *s = *state;
    struct queue_request q = { .max_records = 2, .visibility_ms = HALF_HOUR_MS, .attempt_id = 7 };
    append(s, "abcd");
    queue_ask(s, q);
    fail_over(s);
    expect_receive(s, 1, HALF_HOUR_MS, "2x1");
    struct queue_answer again = queue_ask(s, q);
    assert_string_equal(again.summary, "0x1 1x1");
}

TEST(receive_and_repeated_deletes_are_answered_only_after_their_commit)
{
    struct scene *s = *state;
    struct kafka *other = kafka_new(s->f, "other", (int[]){ 1, 2, 3, 0 });
    struct question x, y;
    int leader = leader_of(s, "t", 0);
    append(s, "a");
    share_admin_delay_commits(s->k, 200);
    queue_send(&x, s, s->k, leader, receive_of(1, 0));
    flotilla_run(s->f, 100);
    assert_false(x.is_done);
    struct queue_answer a = queue_wait(&x);
    struct queue_item twice[] = { { .lease = a.leases[0] }, { .lease = a.leases[0] } };
    struct queue_request q = { .action = QUEUE_ACTION_DELETE, .items = { .at = twice, .n = 2 } };
    queue_send(&x, s, s->k, leader, q);
    queue_send(&y, s, other, leader, q);
    flotilla_run(s->f, 100);
    assert_false(x.is_done || y.is_done);
    assert_int_equal(queue_wait(&x).outcome, QUEUE_OUTCOME_DONE);
    assert_int_equal(queue_wait(&y).outcome, QUEUE_OUTCOME_DONE);
    share_admin_delay_commits(s->k, 0);
    fail_over(s);
    expect_receive(s, 1, 0, "");
    kafka_free(other);
}

static void leave_during_commit(struct scene *s, struct queue_request q)
{
    struct question x;
    int leader = leader_of(s, "t", 0);
    share_admin_delay_commits(s->k, 200);
    queue_send(&x, s, s->k, leader, q);
    flotilla_run(s->f, 50);
    link_cut(s->k->brokers[leader - 1].link);
    flotilla_run(s->f, 1000);
    question_end(&x);
    share_admin_delay_commits(s->k, 0);
}

TEST(lease_of_a_caller_that_has_gone_ends_uncounted_unless_the_receive_is_a_repetition)
{
    struct scene *s = *state;
    struct queue_request q = { .max_records = 1, .visibility_ms = HALF_HOUR_MS, .attempt_id = 7 };
    append(s, "a");
    leave_during_commit(s, q);
    struct queue_answer a = queue_ask(s, q);
    assert_string_equal(a.summary, "0x1");
    fail_over(s);
    leave_during_commit(s, q);
    expect_counts(s, 0, 1);
}

TEST(take_back_that_is_repeated_at_a_new_leader_leaves_the_next_lease_alone)
{
    struct scene *s = *state;
    struct queue_request q = { .max_records = 1, .visibility_ms = HALF_HOUR_MS, .attempt_id = 7 };
    append(s, "a");
    queue_ask(s, q);
    struct queue_request take_back = { .action = QUEUE_ACTION_TAKE_BACK,
                                       .attempt_id = q.attempt_id };
    queue_ask(s, take_back);
    expect_receive(s, 1, HALF_HOUR_MS, "0x1");
    fail_over(s);
    queue_ask(s, take_back);
    expect_counts(s, 0, 1);
}

TEST(take_back_ends_every_lease_of_its_attempt_that_it_does_not_list)
{
    struct scene *s = *state;
    struct queue_request q = { .max_records = 3, .visibility_ms = HALF_HOUR_MS, .attempt_id = 7 };
    append(s, "abc");
    struct queue_item kept = { .lease = queue_ask(s, q).leases[1] };
    fail_over(s);
    queue_ask(s, (struct queue_request){ .action = QUEUE_ACTION_TAKE_BACK,
                                         .attempt_id = q.attempt_id,
                                         .items = { .at = &kept, .n = 1 } });
    expect_receive(s, 10, HALF_HOUR_MS, "0x1 2x1");
}

TEST(receive_that_was_taken_back_before_its_commit_leaves_the_next_lease_alone)
{
    struct scene *s = *state;
    struct kafka *gone = kafka_new(s->f, "gone", (int[]){ 1, 2, 3, 0 });
    struct kafka *next = kafka_new(s->f, "next", (int[]){ 1, 2, 3, 0 });
    struct queue_request q = { .max_records = 1, .visibility_ms = HALF_HOUR_MS, .attempt_id = 7 };
    struct question first, take_back, second;
    int leader = leader_of(s, "t", 0);
    append(s, "a");
    share_admin_delay_commits(s->k, 400);
    queue_send(&first, s, gone, leader, q);
    flotilla_run(s->f, 50);
    link_cut(gone->brokers[leader - 1].link);
    queue_send(&take_back, s, s->k, leader,
               (struct queue_request){ .action = QUEUE_ACTION_TAKE_BACK, .attempt_id = 7 });
    flotilla_run(s->f, 50);
    q.attempt_id++;
    queue_send(&second, s, next, leader, q);
    struct queue_answer a = queue_wait(&second);
    assert_string_equal(a.summary, "0x1");
    queue_wait(&take_back);
    question_end(&first);
    share_admin_delay_commits(s->k, 0);
    expect_counts(s, 0, 1);
    kafka_free(gone);
    kafka_free(next);
}

TEST(handle_of_another_generation_epoch_or_count_changes_nothing)
{
    struct scene *s = *state;
    append(s, "ab");
    struct queue_lease good = expect_receive(s, 1, HALF_HOUR_MS, "0x1");
    struct queue_lease bad[] = { good, good, good, good, good, good };
    bad[0].generation++;
    bad[1].leader_epoch++;
    bad[2].delivery_count++;
    bad[3].delivery_count = 0;
    bad[4].offset++;
    bad[5].offset = INT64_MIN;
    for (size_t i = 0; i < sizeof bad / sizeof *bad; i++) {
        assert_int_equal(delete_lease(s, bad[i]), QUEUE_OUTCOME_INVALID);
        assert_int_equal(hide_for(s, bad[i], 0), QUEUE_OUTCOME_INVALID);
    }
    expect_counts(s, 1, 1);
}

TEST(earlier_handle_deletes_but_only_the_current_one_changes_the_visibility)
{
    struct scene *s = *state;
    append(s, "a");
    struct queue_lease first = expect_receive(s, 1, 0, "0x1");
    assert_int_equal(hide_for(s, first, HALF_HOUR_MS), QUEUE_OUTCOME_DONE);
    fail_over(s);
    expect_receive(s, 1, 0, "");
    assert_int_equal(hide_for(s, first, 0), QUEUE_OUTCOME_DONE);
    struct queue_lease second = expect_receive(s, 1, HALF_HOUR_MS, "0x2");
    assert_int_equal(hide_for(s, first, 0), QUEUE_OUTCOME_DONE);
    expect_counts(s, 0, 1);
    assert_int_equal(delete_lease(s, first), QUEUE_OUTCOME_DONE);
    assert_int_equal(delete_lease(s, second), QUEUE_OUTCOME_DONE);
    assert_int_equal(hide_for(s, second, 0), QUEUE_OUTCOME_NOT_IN_FLIGHT);
    expect_counts(s, 0, 0);
}

TEST(share_consumer_and_leases_exclude_each_other_and_share_the_count)
{
    struct scene *s = *state;
    struct share_member a = member_of(s, "a");
    append(s, "a");
    struct queue_lease lease = expect_receive(s, 1, 1000, "0x1");
    a.max_wait_ms = 5000;
    assert_string_equal(take(&a), "0x2");
    expect_receive(s, 1, 0, "");
    assert_int_equal(delete_lease(s, lease), QUEUE_OUTCOME_INVALID);
    ack(&a, 0, "L");
    expect_receive(s, 1, 0, "0x3");
}

TEST(record_that_always_fails_is_kept_and_delays_no_other)
{
    struct scene *s = *state;
    append(s, "a");
    for (int i = 0; i < 20; i++) queue_ask(s, receive_of(1, 0));
    append(s, "bc");
    expect_receive(s, 1, 0, "0x21");
    expect_receive(s, 1, 0, "1x1");
    expect_receive(s, 1, 0, "0x22");
    expect_receive(s, 1, 0, "2x1");
    expect_receive(s, 1, 0, "0x23");
    expect_receive(s, 1, 0, "1x2");
}

TEST(only_unfinished_records_fill_the_window)
{
    struct scene *s = *state;
    struct queue_answer a;
    for (int i = 0; i < 7; i++) append_many(s, '.', 10000);
    struct queue_lease lease = expect_receive(s, 1, HALF_HOUR_MS, "0x1");
    do a = queue_ask(s, receive_of(SHARE_QUEUE_RECORDS_MAX, HALF_HOUR_MS));
    while (a.response.messages.n > 0);
    assert_true(a.response.is_full);
    fail_over(s);
    expect_counts(s, 70000 - SHARE_UNFINISHED_MAX, SHARE_UNFINISHED_MAX);
    lease.offset = 500;
    assert_int_equal(delete_lease(s, lease), QUEUE_OUTCOME_DONE);
    expect_receive(s, 10, 0, "65536x1");
}

TEST(aborted_and_open_transactions_are_not_leased)
{
    struct scene *s = *state;
    find_coordinator(s, 1, "p");
    struct producer p = producer_new(s, "p", KIP890);
    send_record(&p, 0, "a");
    expect_receive(s, 10, 0, "");
    assert_int_equal(end(&p, ABORT), KAFKA_NONE);
    append(s, "b");
    flotilla_run(s->f, 1000);
    struct queue_answer a = queue_ask(s, receive_of(10, 0));
    assert_int_equal(a.response.messages.n, 1);
    assert_true(a.leases[0].offset > 0);
}

static void count_copy(void *copies, const struct record *r)
{
    char text[64];
    assert_true(slice_equal_text(r->value, "a"));
    assert_string_equal(share_admin_header(r, "origin", text), "test");
    ++*(int *)copies;
}

TEST(record_moves_whole_to_another_queue_after_its_last_lease)
{
    struct scene *s = *state;
    int copies = 0;
    assert_int_equal(kafka_create_topic(s->k, "failed", 1, 3, SETTLE_MS, NULL), 0);
    share_admin_configure_topic(s->k, "failed", SETTINGS(TOPIC_QUEUE_GROUP, "f"));
    configure(s, SETTINGS("errors.deadletterqueue.topic.name", "failed",
                          "share.delivery.count.limit", "2"));
    append(s, "a");
    expect_receive(s, 1, 0, "0x1");
    expect_receive(s, 1, 0, "0x2");
    expect_receive(s, 1, 0, "");
    flotilla_run(s->f, 3000);
    share_admin_read(s->k, "failed", 0, count_copy, &copies);
    assert_int_equal(copies, 1);
}

TEST(record_that_waits_for_a_missing_dead_letter_queue_returns_when_none_is_named)
{
    struct scene *s = *state;
    configure(s, SETTINGS("errors.deadletterqueue.topic.name", "missing"));
    append(s, "a");
    for (int i = 0; i < 6; i++) queue_ask(s, receive_of(1, 0));
    flotilla_run(s->f, 100);
    assert_pending(s, "0:archiving:5");
    configure(s, SETTINGS("errors.deadletterqueue.topic.name", ""));
    flotilla_run(s->f, 1000);
    expect_receive(s, 1, 0, "0x6");
}

TEST(purge_finishes_leased_acquired_and_unread_records_and_keeps_handles_valid)
{
    struct scene *s = *state;
    struct share_member a = member_of(s, "a");
    append(s, "ab");
    struct queue_lease lease = expect_receive(s, 1, 1000, "0x1");
    assert_string_equal(take(&a), "1x1");
    append(s, "c");
    queue_ask(s, (struct queue_request){ .action = QUEUE_ACTION_PURGE });
    fail_over(s);
    append(s, "d");
    expect_counts(s, 1, 0);
    assert_int_equal(delete_lease(s, lease), QUEUE_OUTCOME_DONE);
    expect_receive(s, 10, 0, "3x1");
}

TEST(new_group_starts_at_the_beginning_without_the_controllers)
{
    struct scene *s = *state;
    append(s, "a");
    share_admin_configure_topic(s->k, "t", SETTINGS(TOPIC_QUEUE_GROUP, "new"));
    flotilla_kill(s->f, CONTROLLER(1), SIM_KILL);
    expect_receive(s, 10, 0, "0x1");
}

TEST(state_that_the_partition_has_lost_is_created_again)
{
    struct scene *s = *state;
    append(s, "a");
    assert_int_equal(set_state(s, SHARE_ACTION_DELETE, 1000, 0), KAFKA_NONE);
    expect_receive(s, 10, 0, "0x1");
}

static int16_t delete_group(struct scene *s)
{
    struct slice id = slice_of_text("g");
    struct delete_groups_request q = { { .at = &id, .n = 1 } };
    struct delete_groups_response a;
    struct question x;
    question_begin(&x, s->k, (size_t)find_coordinator(s, 0, "g") - 1, API_DELETE_GROUPS, 2);
    delete_groups_request_encode(&x.w, 2, &q);
    question_ask(&x);
    delete_groups_response_decode(&x.body, 2, &x.arena, &a);
    int16_t error = a.results.at->error_code;
    question_end(&x);
    return error;
}

TEST(group_can_be_deleted_only_when_its_topic_is_no_queue)
{
    struct scene *s = *state;
    assert_int_equal(delete_group(s), KAFKA_NON_EMPTY_GROUP);
    share_admin_configure_topic(s->k, "t", SETTINGS(TOPIC_QUEUE_GROUP, ""));
    assert_int_equal(queue_try(s, receive_of(1, 0)).response.error_code, KAFKA_INVALID_TOPIC);
    assert_int_equal(delete_group(s), KAFKA_NONE);
}

TEST(requests_beyond_the_limits_are_invalid)
{
    struct queue_request bad[] = { receive_of(0, 0), receive_of(SHARE_QUEUE_RECORDS_MAX + 1, 0),
                                   receive_of(1, -1), receive_of(1, SHARE_LEASE_MS_MAX + 1) };
    for (size_t i = 0; i < sizeof bad / sizeof *bad; i++)
        assert_int_equal(queue_try(*state, bad[i]).response.error_code, KAFKA_INVALID_REQUEST);
}

/* ---- waiting polls ---- */

enum { POLLS = 100 };

struct poll {
    char host[16];
    struct kafka *k;
    struct question question;
};

static struct poll *polls_start(struct scene *s)
{
    struct queue_request q = { .action = QUEUE_ACTION_WAIT,
                               .max_records = 2,
                               .max_wait_ms = 20000 };
    struct poll *polls = calloc(POLLS, sizeof *polls);
    for (int i = 0; i < POLLS; i++) {
        snprintf(polls[i].host, sizeof polls[i].host, "poll%d", i);
        polls[i].k = kafka_new(s->f, polls[i].host, (int[]){ leader_of(s, "t", 0), 0 });
        queue_send(&polls[i].question, s, polls[i].k, 1, q);
    }
    flotilla_run(s->f, 500);
    return polls;
}

static int woken_after(struct scene *s, const struct poll *polls, uint64_t ms)
{
    int n = 0;
    flotilla_run(s->f, ms);
    for (int i = 0; i < POLLS; i++) n += polls[i].question.is_done;
    return n;
}

/* Returns how many were told of work. */
static int polls_end(struct poll *take_polls, enum kafka_error error)
{
    int n = 0;
    for (int i = 0; i < POLLS; i++) {
        struct queue_answer a = queue_wait(&take_polls[i].question);
        assert_int_equal(a.response.error_code, error);
        n += a.response.has_work;
        kafka_free(take_polls[i].k);
    }
    free(take_polls);
    return n;
}

TEST(records_wake_only_the_polls_that_they_can_fill)
{
    struct scene *s = *state;
    struct poll *polls = polls_start(s);
    append(s, "abc");
    assert_int_equal(woken_after(s, polls, 10), 2);
    expect_receive(s, 2, HALF_HOUR_MS, "0x1 1x1");
    expect_receive(s, 2, HALF_HOUR_MS, "2x1");
    assert_int_equal(polls_end(polls, KAFKA_NONE), 2);
}

TEST(expired_lease_wakes_further_polls_while_none_receives)
{
    struct scene *s = *state;
    append(s, "a");
    expect_receive(s, 1, 2000, "0x1");
    struct poll *polls = polls_start(s);
    assert_int_equal(woken_after(s, polls, 1000), 0);
    assert_int_equal(woken_after(s, polls, 1000), POLLS);
    assert_int_equal(polls_end(polls, KAFKA_NONE), POLLS);
}

TEST(polls_end_with_the_leadership)
{
    struct scene *s = *state;
    struct poll *polls = polls_start(s);
    int leader = leader_of(s, "t", 0);
    for (int n = 1; n <= BROKERS; n++)
        if (n != leader) flotilla_kill(s->f, BROKER(n), SIM_KILL);
    assert_int_equal(woken_after(s, polls, 10000), POLLS);
    polls_end(polls, KAFKA_NOT_LEADER_OR_FOLLOWER);
}

TEST_FIXTURE(queue_setup, scene_teardown)
