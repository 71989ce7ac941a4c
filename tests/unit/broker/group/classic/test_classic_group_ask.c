/* What members ask, and what they are refused. */
#include "tests/lib/c/test.h"
#include "tests/unit/broker/group/classic/classic_crowd.h"

/* ---- who they are ---- */

TEST(a_new_member_gets_an_id_and_comes_again_with_it)
{
    struct crowd *f = *state;
    struct consumer *a = consumer(f, "a");
    assert_int_equal(join_once(f, a), KAFKA_MEMBER_ID_REQUIRED);
    assert_memory_equal(a->id, "a-", 2);
    assert_int_equal(strlen(a->id), 2 + UUID_TEXT_SIZE - 1);
    assert_int_equal(facts(f).state, CLASSIC_EMPTY);
    assert_int_equal(join_once(f, a), WAITS);
}

TEST(before_version_4_a_new_member_is_let_in_at_once)
{
    struct crowd *f = *state;
    struct consumer *a = consumer(f, "a");
    a->version = 3;
    a->rebalance_ms = -1; /* version 0 does not say */
    assert_int_equal(join_once(f, a), WAITS);
    pass(f, CLASSIC_QUIET_MS);
    assert_int_equal(a->joined, KAFKA_NONE);
    assert_int_equal(sync(f, a), KAFKA_NONE);
    assert_int_equal(f->value.members.at[0].rebalance_timeout_ms, SESSION_MS);
}

TEST(an_id_is_good_for_one_session)
{
    struct crowd *f = *state;
    struct consumer *a = consumer(f, "a"), *stranger = consumer(f, "stranger");
    assert_int_equal(join_once(f, a), KAFKA_MEMBER_ID_REQUIRED);
    pass(f, SESSION_MS);
    assert_int_equal(join_once(f, a), KAFKA_UNKNOWN_MEMBER_ID);
    strcpy(stranger->id, "made-up");
    assert_int_equal(join_once(f, stranger), KAFKA_UNKNOWN_MEMBER_ID);
}

TEST(of_a_long_name_an_id_has_whole_characters)
{
    struct crowd *f = *state;
    char name[1001] = "x";
    for (int i = 0; i < 499; i++) memcpy(name + 1 + 2 * i, "\xc3\xa9", 3);
    struct consumer *a = consumer(f, name);
    assert_int_equal(join_once(f, a), KAFKA_MEMBER_ID_REQUIRED);
    assert_int_equal(strlen(a->id), 255 + UUID_TEXT_SIZE);
    assert_int_equal(a->id[255], '-');
    assert_int_equal(join_once(f, a), WAITS);
}

TEST(a_session_timeout_out_of_bounds_is_refused)
{
    struct crowd *f = *state;
    struct consumer *a = consumer(f, "a");
    a->session_ms = 5999;
    assert_int_equal(join(f, a), KAFKA_INVALID_SESSION_TIMEOUT);
    a->session_ms = 1800001;
    assert_int_equal(join(f, a), KAFKA_INVALID_SESSION_TIMEOUT);
    a->session_ms = 1800000;
    assert_int_equal(join(f, a), WAITS);
}

/* ---- coming again ---- */

TEST(a_follower_that_missed_the_answer_gets_its_generation)
{
    struct crowd *f = *state;
    struct consumer *a = consumer(f, "a"), *b = consumer(f, "b");
    START(f, a, b);
    assert_int_equal(join(f, b), KAFKA_NONE);
    assert_int_equal(b->generation, 1);
    assert_int_equal(sync(f, b), KAFKA_NONE);
    assert_string_equal(b->assignment, "1@1");
    assert_int_equal(heartbeat(f, a), KAFKA_NONE);
}

TEST(a_leader_that_missed_the_answer_sees_the_members_again)
{
    struct crowd *f = *state;
    struct consumer *a = consumer(f, "a"), *b = consumer(f, "b");
    join(f, a);
    join(f, b);
    pass(f, CLASSIC_QUIET_MS);
    a->sees_n = 0;
    assert_int_equal(join(f, a), KAFKA_NONE);
    assert_int_equal(a->generation, 1);
    assert_int_equal(a->sees_n, 2);
}

TEST(a_leader_that_comes_again_has_a_reason)
{
    struct crowd *f = *state;
    struct consumer *a = consumer(f, "a"), *b = consumer(f, "b");
    START(f, a, b);
    assert_int_equal(join(f, a), WAITS);
    assert_int_equal(f->all.rebalances[CLASSIC_LEADER_CAME_AGAIN], 1);
    assert_int_equal(heartbeat(f, b), KAFKA_REBALANCE_IN_PROGRESS);
}

TEST(who_wants_something_else_makes_all_come_again)
{
    struct crowd *f = *state;
    struct consumer *a = consumer(f, "a"), *b = consumer(f, "b");
    START(f, a, b);
    b->protocols[0].metadata = slice_of("\0\0\0\0\0\1\0\1t", 9);
    assert_int_equal(join(f, b), WAITS);
    assert_int_equal(join(f, a), KAFKA_NONE);
    assert_int_equal(b->generation, 2);
    b->protocols[0].metadata =
        slice_of("\0\0\0\0\0\1\0\1u", 9); /* and again, before it is assigned */
    assert_int_equal(join(f, b), WAITS);
    assert_int_equal(sync(f, a), KAFKA_REBALANCE_IN_PROGRESS);
    assert_int_equal(f->all.rebalances[CLASSIC_MEMBER_CHANGED], 2);
}

/* The client gave up an answer and asks on a new connection before the old one has ended. */
TEST(of_two_requests_of_one_member_the_later_counts)
{
    struct crowd *f = *state;
    struct consumer *a = consumer(f, "a"), *b = consumer(f, "b");
    START(f, a, b);
    assert_int_equal(join(f, a), WAITS);
    struct consumer *again = consumer_twin(f, a);
    assert_int_equal(join(f, again), WAITS);
    assert_int_equal(a->joined, KAFKA_REBALANCE_IN_PROGRESS);
    assert_int_equal(join(f, b), KAFKA_NONE);
    assert_int_equal(again->joined, KAFKA_NONE);
    assert_int_equal(sync(f, b), WAITS);
    struct consumer *b_again = consumer_twin(f, b);
    assert_int_equal(sync(f, b_again), WAITS);
    assert_int_equal(b->synced, KAFKA_REBALANCE_IN_PROGRESS);
    assert_int_equal(sync(f, again), KAFKA_NONE);
    assert_int_equal(b_again->synced, KAFKA_NONE);
}

/* ---- SyncGroup, Heartbeat, OffsetCommit ---- */

TEST(whom_the_leader_leaves_out_gets_nothing)
{
    struct crowd *f = *state;
    struct consumer *a = consumer(f, "a"), *b = consumer(f, "b");
    START(f, a, b);
    assert_string_equal(b->assignment, "1@1");
    assert_int_equal(join(f, a), WAITS);
    assert_int_equal(join(f, b), KAFKA_NONE);
    a->sees_n = 1;
    assert_int_equal(sync(f, b), WAITS);
    assert_int_equal(sync(f, a), KAFKA_NONE);
    assert_string_equal(a->assignment, "0@2");
    assert_string_equal(b->assignment, "");
}

TEST(another_generation_is_refused)
{
    struct crowd *f = *state;
    struct consumer *a = consumer(f, "a");
    START(f, a);
    a->generation = 2;
    assert_int_equal(heartbeat(f, a), KAFKA_ILLEGAL_GENERATION);
    assert_int_equal(commit(f, a), KAFKA_ILLEGAL_GENERATION);
    assert_int_equal(sync(f, a), KAFKA_ILLEGAL_GENERATION);
    a->generation = 0;
    assert_int_equal(heartbeat(f, a), KAFKA_ILLEGAL_GENERATION);
}

TEST(a_stranger_is_refused)
{
    struct crowd *f = *state;
    struct consumer *a = consumer(f, "a"), *b = consumer(f, "b");
    START(f, a);
    b->generation = 1;
    strcpy(b->id, "b");
    assert_int_equal(heartbeat(f, b), KAFKA_UNKNOWN_MEMBER_ID);
    assert_int_equal(commit(f, b), KAFKA_UNKNOWN_MEMBER_ID);
    assert_int_equal(sync(f, b), KAFKA_UNKNOWN_MEMBER_ID);
    assert_int_equal(leave(f, b), KAFKA_UNKNOWN_MEMBER_ID);
    b->id[0] = '\0';
    assert_int_equal(leave(f, b), KAFKA_UNKNOWN_MEMBER_ID);
    assert_int_equal(heartbeat(f, a), KAFKA_NONE);
}

TEST(who_thinks_of_another_protocol_gets_no_assignment)
{
    struct crowd *f = *state;
    struct consumer *a = consumer(f, "a");
    START(f, a);
    struct classic_sync s = { .wait.answer = NULL, .q = &a->sync_q };
    a->sync_q.protocol_type = slice_of_text("consumer");
    a->sync_q.protocol_name = slice_of_text("sticky");
    classic_group_sync(f->g, &s, f->now_ms);
    assert_ptr_equal(classic_group_next_answer(f->g), &s.wait);
    assert_int_equal(s.a.error_code, KAFKA_INCONSISTENT_GROUP_PROTOCOL);
    a->sync_q.protocol_name = slice_of_text("range");
    classic_group_sync(f->g, &s, f->now_ms);
    assert_ptr_equal(classic_group_next_answer(f->g), &s.wait);
    assert_int_equal(s.a.error_code, KAFKA_NONE);
    assert_true(slice_equal_text(s.a.protocol_type, "consumer"));
}

TEST(a_client_without_a_membership_commits_while_there_are_no_members)
{
    struct crowd *f = *state;
    struct consumer *simple = consumer(f, "simple"), *a = consumer(f, "a");
    assert_int_equal(commit(f, simple), KAFKA_NONE);
    START(f, a);
    assert_int_equal(commit(f, simple), KAFKA_UNKNOWN_MEMBER_ID);
    assert_int_equal(leave(f, a), KAFKA_NONE);
    assert_int_equal(commit(f, simple), KAFKA_NONE);
    simple->generation = 1;
    assert_int_equal(commit(f, simple), KAFKA_UNKNOWN_MEMBER_ID);
}

TEST(a_member_commits_until_it_has_come_again)
{
    struct crowd *f = *state;
    struct consumer *a = consumer(f, "a"), *b = consumer(f, "b");
    START(f, a);
    join(f, b);
    assert_int_equal(commit(f, a), KAFKA_NONE); /* what it read until now */
    assert_int_equal(join(f, a), KAFKA_NONE);
    assert_int_equal(commit(f, a), KAFKA_REBALANCE_IN_PROGRESS); /* whose is it now? */
    assert_int_equal(sync(f, a), KAFKA_NONE);
    assert_int_equal(commit(f, a), KAFKA_NONE);
}

/* ---- static members ---- */

TEST(a_static_member_needs_no_second_request)
{
    struct crowd *f = *state;
    struct consumer *a = static_consumer(f, "pod-0");
    assert_int_equal(join_once(f, a), WAITS);
    pass(f, CLASSIC_QUIET_MS);
    assert_int_equal(a->joined, KAFKA_NONE);
    assert_memory_equal(a->id, "pod-0-", 6);
}

TEST(a_static_member_that_is_back_has_its_partitions_and_nobody_notices)
{
    struct crowd *f = *state;
    struct consumer *a = consumer(f, "a"), *b = static_consumer(f, "b");
    START(f, a, b);
    struct consumer *again = static_consumer(f, "b");
    assert_int_equal(join(f, again), KAFKA_NONE);
    assert_int_equal(again->generation, 1);
    assert_string_not_equal(again->id, b->id);
    assert_string_equal(again->leader, a->id);
    assert_int_equal(sync(f, again), KAFKA_NONE);
    assert_string_equal(again->assignment, "1@1");
    assert_int_equal(heartbeat(f, a), KAFKA_NONE);
    assert_true(slice_equal_text(f->value.members.at[1].member_id, again->id));
}

TEST(who_had_the_instance_before_is_fenced)
{
    struct crowd *f = *state;
    struct consumer *a = consumer(f, "a"), *b = static_consumer(f, "b"), *c = consumer(f, "c");
    START(f, a, b);
    struct consumer *again = static_consumer(f, "b"), *third = static_consumer(f, "b");
    assert_int_equal(join(f, again), KAFKA_NONE);
    assert_int_equal(heartbeat(f, b), KAFKA_FENCED_INSTANCE_ID);
    assert_int_equal(commit(f, b), KAFKA_FENCED_INSTANCE_ID);
    assert_int_equal(sync(f, b), KAFKA_FENCED_INSTANCE_ID);
    assert_int_equal(join(f, b), KAFKA_FENCED_INSTANCE_ID);
    assert_int_equal(leave(f, b), KAFKA_FENCED_INSTANCE_ID);
    assert_int_equal(join(f, c), WAITS);
    assert_int_equal(join(f, again), WAITS); /* one that waits hears it, too */
    assert_int_equal(join(f, third), WAITS);
    assert_int_equal(again->joined, KAFKA_FENCED_INSTANCE_ID);
    assert_int_equal(join(f, a), KAFKA_NONE);
    assert_int_equal(sync(f, third), WAITS);
    struct consumer *fourth = static_consumer(f, "b");
    assert_int_equal(join(f, fourth), WAITS);
    assert_int_equal(third->synced, KAFKA_FENCED_INSTANCE_ID);
    assert_int_equal(heartbeat(f, a), KAFKA_REBALANCE_IN_PROGRESS); /* it assigned to the third */
}

TEST(a_static_leader_that_is_back_assigns_nothing)
{
    struct crowd *f = *state;
    struct consumer *a = static_consumer(f, "a"), *b = consumer(f, "b");
    START(f, a, b);
    struct consumer *new = static_consumer(f, "a"), *old = static_consumer(f, "a");
    assert_int_equal(join(f, new), KAFKA_NONE);
    assert_true(new->is_leader);
    assert_true(new->skips_assignment);
    assert_int_equal(new->sees_n, 2); /* it must know whose topics to watch */
    assert_int_equal(sync(f, new), KAFKA_NONE);
    assert_string_equal(new->assignment, "0@1");
    old->version = 8; /* cannot be told so: it takes itself for a follower */
    assert_int_equal(join(f, old), KAFKA_NONE);
    assert_false(old->skips_assignment);
    assert_string_equal(old->leader, new->id);
    assert_int_equal(old->sees_n, 0);
    assert_int_equal(sync(f, old), KAFKA_NONE);
    assert_string_equal(old->assignment, "0@1");
}

TEST(a_static_member_that_is_back_for_other_topics_gets_them)
{
    struct crowd *f = *state;
    struct consumer *a = consumer(f, "a"), *b = static_consumer(f, "b");
    b->protocols[0].metadata = slice_of("\0\1\0\0\0\2\0\1t\0\1u\0\0\0\1x", 17);
    START(f, a, b);
    struct consumer *again = static_consumer(f, "b");
    again->protocols[0].metadata = slice_of("\0\1\0\0\0\2\0\1u\0\1t\0\0\0\0", 16);
    assert_int_equal(join(f, again), KAFKA_NONE); /* the same, in another order */
    again = static_consumer(f, "b");
    again->protocols[0].metadata = slice_of("\0\1\0\0\0\2\0\1t\0\1v\0\0\0\0", 16);
    assert_int_equal(join(f, again), WAITS);
    assert_int_equal(heartbeat(f, a), KAFKA_REBALANCE_IN_PROGRESS);
}

TEST(a_static_member_alone_may_come_back_with_another_protocol)
{
    struct crowd *f = *state;
    struct consumer *a = static_consumer(f, "a");
    START(f, a);
    struct consumer *again = static_consumer(f, "a");
    consumer_likes(again, "sticky", NULL);
    assert_int_equal(join(f, again), KAFKA_NONE);
    assert_int_equal(again->generation, 2);
    assert_string_equal(again->protocol, "sticky");
}

TEST(a_static_member_that_is_away_stays_in_the_next_generation)
{
    struct crowd *f = *state;
    struct consumer *a = consumer(f, "a"), *b = static_consumer(f, "b"), *c = consumer(f, "c");
    a->rebalance_ms = b->rebalance_ms = c->rebalance_ms = 5000;
    START(f, a, b);
    join(f, c);
    join(f, a);
    pass(f, 5000);
    assert_int_equal(a->joined, KAFKA_NONE);
    assert_int_equal(a->sees_n, 3);
    sync(f, a);
    struct consumer *again = static_consumer(f, "b");
    assert_int_equal(join(f, again), KAFKA_NONE);
    assert_int_equal(sync(f, again), KAFKA_NONE);
    assert_string_equal(again->assignment, "1@2");
}

TEST(a_static_leader_that_is_away_does_not_lead)
{
    struct crowd *f = *state;
    struct consumer *a = static_consumer(f, "a"), *b = consumer(f, "b"), *c = consumer(f, "c");
    a->rebalance_ms = b->rebalance_ms = c->rebalance_ms = 5000;
    START(f, a, b);
    assert_true(a->is_leader);
    join(f, c);
    join(f, b);
    pass(f, 5000);
    assert_true(b->is_leader);
    assert_int_equal(b->sees_n, 3);
}

TEST(while_all_static_members_are_away_nothing_begins)
{
    struct crowd *f = *state;
    struct consumer *a = static_consumer(f, "a"), *b = consumer(f, "b");
    a->session_ms = 50000;
    a->rebalance_ms = b->rebalance_ms = 5000;
    START(f, a, b);
    pass(f, 20000); /* b is gone, a has not come again */
    assert_int_equal(facts(f).state, CLASSIC_PREPARING);
    assert_int_equal(facts(f).members, 1);
    pass(f, 30000);
    assert_int_equal(facts(f).state, CLASSIC_EMPTY);
}

/* ---- leaving ---- */

TEST(several_leave_at_once_each_with_its_own_answer)
{
    struct crowd *f = *state;
    struct consumer *a = consumer(f, "a"), *b = static_consumer(f, "b"),
                    *c = static_consumer(f, "c");
    struct leaver l;
    START(f, a, b, c);
    struct slice none = slice_of("", 0);
    struct leave_group_member who[] = {
        { none, slice_of_text("b"), SLICE_NULL }, /* an admin knows it by its instance */
        { none, slice_of_text("b"), SLICE_NULL },
        { slice_of_text(a->id), slice_of_text("c"), SLICE_NULL },
        { slice_of_text(c->id), slice_of_text("c"), SLICE_NULL },
        { slice_of_text("nobody"), SLICE_NULL, SLICE_NULL },
    };
    leave_all(f, &l, who, 5);
    assert_true(l.is_answered);
    assert_int_equal(l.results[0].error_code, KAFKA_NONE);
    assert_int_equal(l.results[1].error_code, KAFKA_UNKNOWN_MEMBER_ID);
    assert_int_equal(l.results[2].error_code, KAFKA_FENCED_INSTANCE_ID);
    assert_int_equal(l.results[3].error_code, KAFKA_NONE);
    assert_int_equal(l.results[4].error_code, KAFKA_UNKNOWN_MEMBER_ID);
    assert_true(slice_equal_text(l.results[3].group_instance_id, "c"));
    assert_int_equal(f->all.rebalances[CLASSIC_MEMBER_LEFT], 1);
    assert_int_equal(facts(f).members, 1);
}

TEST(who_is_sent_away_while_it_waits_hears_so)
{
    struct crowd *f = *state;
    struct consumer *a = consumer(f, "a"), *b = static_consumer(f, "b"),
                    *c = static_consumer(f, "c");
    struct leave_group_member who[] = { { slice_of("", 0), slice_of_text("b"), SLICE_NULL },
                                        { slice_of("", 0), slice_of_text("c"), SLICE_NULL } };
    struct leaver l;
    START(f, a, b, c);
    assert_int_equal(join(f, a), WAITS);
    assert_int_equal(join(f, b), WAITS);
    leave_all(f, &l, who, 1);
    assert_int_equal(b->joined, KAFKA_UNKNOWN_MEMBER_ID);
    assert_int_equal(join(f, c), KAFKA_NONE);
    assert_int_equal(sync(f, c), WAITS);
    leave_all(f, &l, who + 1, 1);
    assert_int_equal(c->synced, KAFKA_UNKNOWN_MEMBER_ID);
}

/* ---- connections that end ---- */

TEST(who_has_an_id_is_the_same_member_on_its_next_connection)
{
    struct crowd *f = *state;
    struct consumer *a = consumer(f, "a"), *b = consumer(f, "b");
    START(f, a);
    assert_int_equal(join(f, b), WAITS);
    hang_up(f, b);
    assert_int_equal(join(f, a), KAFKA_NONE); /* b's join still counts */
    assert_int_equal(join(f, b), KAFKA_NONE);
    assert_int_equal(a->sees_n, 2);
    assert_int_equal(sync(f, b), WAITS);
    hang_up(f, b);
    assert_int_equal(sync(f, a), KAFKA_NONE);
    assert_int_equal(sync(f, b), KAFKA_NONE);
    assert_string_equal(b->assignment, "1@2");
}

TEST(who_does_not_come_back_is_silent)
{
    struct crowd *f = *state;
    struct consumer *a = consumer(f, "a"), *b = consumer(f, "b");
    START(f, a);
    assert_int_equal(join(f, b), WAITS);
    hang_up(f, b);
    pass(f, SESSION_MS / 2);
    assert_int_equal(heartbeat(f, a), KAFKA_REBALANCE_IN_PROGRESS);
    pass(f, SESSION_MS / 2);
    assert_int_equal(join(f, a), KAFKA_NONE);
    assert_int_equal(a->sees_n, 1);
}

TEST(a_member_that_disconnects_after_joining_has_a_whole_session_in_the_new_generation)
{
    struct crowd *f = *state;
    struct consumer *a = consumer(f, "a"), *b = consumer(f, "b");
    START(f, a);
    assert_int_equal(join(f, b), WAITS);
    hang_up(f, b);
    pass(f, SESSION_MS / 2);
    assert_int_equal(join(f, a), KAFKA_NONE);
    assert_int_equal(sync(f, a), KAFKA_NONE);
    pass(f, SESSION_MS - 1);
    assert_int_equal(heartbeat(f, a), KAFKA_NONE);
    pass(f, 1);
    assert_int_equal(heartbeat(f, a), KAFKA_REBALANCE_IN_PROGRESS);
}

TEST(a_leader_that_disconnects_after_joining_is_replaced_by_a_connected_member)
{
    struct crowd *f = *state;
    struct consumer *a = consumer(f, "a"), *b = consumer(f, "b");
    START(f, a, b);
    assert_int_equal(join(f, a), WAITS);
    hang_up(f, a);
    assert_int_equal(join(f, b), KAFKA_NONE);
    assert_true(b->is_leader);
    assert_int_equal(b->sees_n, 2);
}

TEST(a_generation_begins_although_all_members_have_disconnected_after_joining)
{
    struct crowd *f = *state;
    struct consumer *a = consumer(f, "a");
    assert_int_equal(join(f, a), WAITS);
    hang_up(f, a);
    pass(f, CLASSIC_QUIET_MAX_MS);
    assert_int_equal(facts(f).state, CLASSIC_COMPLETING);
    assert_int_equal(join(f, a), KAFKA_NONE);
    assert_true(a->is_leader);
}

TEST(who_never_heard_its_id_is_not_waited_for)
{
    struct crowd *f = *state;
    struct consumer *a = consumer(f, "a"), *b = consumer(f, "b");
    b->version = 3;
    START(f, a);
    assert_int_equal(join(f, b), WAITS);
    hang_up(f, b);
    assert_int_equal(join(f, a), KAFKA_NONE);
    assert_int_equal(a->sees_n, 1);
}

/* ---- limits ---- */

TEST(a_full_consumer_group_takes_nobody_in_but_loses_nobody)
{
    struct crowd *f = *state;
    struct consumer *a = consumer(f, "a"), *b = static_consumer(f, "b"), *c = consumer(f, "c");
    f->all.members_max = 2;
    START(f, a, b);
    assert_int_equal(join(f, c), KAFKA_GROUP_MAX_SIZE_REACHED);
    assert_true(slice_equal_text(c->join.a.member_id, ""));
    struct consumer *again = static_consumer(f, "b");
    assert_int_equal(join(f, again), KAFKA_NONE);
    assert_int_equal(heartbeat(f, a), KAFKA_NONE);
}

TEST(who_comes_when_it_is_full_by_now_is_not_waited_for)
{
    struct crowd *f = *state;
    struct consumer *a = consumer(f, "a"), *b = consumer(f, "b"), *c = consumer(f, "c");
    f->all.members_max = 2;
    START(f, a);
    assert_int_equal(join_once(f, c), KAFKA_MEMBER_ID_REQUIRED);
    assert_int_equal(join(f, b), WAITS);
    assert_int_equal(join(f, a), WAITS);
    assert_int_equal(join_once(f, c), KAFKA_GROUP_MAX_SIZE_REACHED);
    assert_int_equal(a->joined, KAFKA_NONE);
    assert_int_equal(b->joined, KAFKA_NONE);
}

TEST(without_memory_members_stay_and_nobody_new_comes)
{
    struct crowd *f = *state;
    struct consumer *a = consumer(f, "a"), *b = consumer(f, "b");
    size_t before = f->account.used_bytes;
    START(f, a);
    assert_true(f->account.used_bytes > before);
    f->account.limit_bytes = f->account.used_bytes;
    assert_int_equal(join(f, b), KAFKA_GROUP_MAX_SIZE_REACHED);
    assert_int_equal(join(f, a), KAFKA_NONE);
    assert_int_equal(leave(f, a), KAFKA_NONE);
    assert_int_equal(f->account.used_bytes, before + strlen("consumer")); /* of which type it was */
}

TEST(with_far_too_little_memory_nobody_says_more_than_before)
{
    static const uint8_t much[5000];
    struct crowd *f = *state;
    struct consumer *a = consumer(f, "a");
    size_t before = f->account.used_bytes;
    START(f, a);
    f->account.limit_bytes = f->account.used_bytes / 2;
    assert_int_equal(join(f, a), KAFKA_NONE);
    assert_int_equal(sync(f, a), KAFKA_NONE);
    a->protocols[0].metadata = slice_of(much, sizeof much);
    assert_int_equal(join(f, a), KAFKA_GROUP_MAX_SIZE_REACHED);
    assert_int_equal(f->account.used_bytes, before + strlen("consumer"));
    assert_int_equal(facts(f).state, CLASSIC_EMPTY);
}

/* As sticky assignors do in each generation: what they had. */
TEST(with_far_too_little_memory_one_may_say_something_else)
{
    struct crowd *f = *state;
    struct consumer *a = consumer(f, "a"), *b = consumer(f, "b");
    START(f, a, b);
    f->account.limit_bytes = f->account.used_bytes / 2;
    b->protocols[0].metadata = slice_of("\0\0\0\0\0\1", 6);
    assert_int_equal(join(f, b), WAITS);
    assert_int_equal(join(f, a), KAFKA_NONE);
    assert_int_equal(b->joined, KAFKA_NONE);
}

TEST(what_a_member_had_that_is_turned_away_goes_to_the_others)
{
    static const uint8_t much[5000];
    struct crowd *f = *state;
    struct consumer *a = consumer(f, "a"), *b = consumer(f, "b");
    START(f, a, b);
    f->account.limit_bytes = f->account.used_bytes / 2;
    b->protocols[0].metadata = slice_of(much, sizeof much);
    assert_int_equal(join(f, b), KAFKA_GROUP_MAX_SIZE_REACHED);
    assert_int_equal(heartbeat(f, a), KAFKA_REBALANCE_IN_PROGRESS);
    assert_int_equal(join(f, a), KAFKA_NONE);
    assert_int_equal(a->sees_n, 1);
}

TEST(a_name_counts_however_long)
{
    static const uint8_t name[30000];
    struct crowd *f = *state;
    size_t before = f->account.used_bytes;
    struct classic_group *g = classic_group_new(&f->all, slice_of(name, sizeof name));
    assert_true(f->account.used_bytes > before + sizeof name);
    classic_group_free(g);
    assert_int_equal(f->account.used_bytes, before);
}

TEST(ids_that_nobody_takes_have_an_end)
{
    struct crowd *f = *state;
    struct consumer *a = consumer(f, "a");
    for (int i = 0; i < LIMIT_GROUP_PENDING; i++) {
        a->id[0] = '\0';
        assert_int_equal(join_once(f, a), KAFKA_MEMBER_ID_REQUIRED);
    }
    struct consumer *b = consumer(f, "b");
    assert_int_equal(join_once(f, b), KAFKA_GROUP_MAX_SIZE_REACHED);
    assert_int_equal(join_once(f, a), WAITS); /* who has one may come */
}

TEST(timeouts_of_nothing_do_no_harm)
{
    struct crowd *f = *state;
    struct consumer *a = consumer(f, "a"), *b = consumer(f, "b");
    a->rebalance_ms = b->rebalance_ms = 1;
    join(f, a);
    join(f, b);
    pass(f, 1);
    assert_int_equal(a->joined, KAFKA_NONE);
    pass(f, 1); /* neither was as quick as it had promised */
    assert_int_equal(heartbeat(f, a), KAFKA_UNKNOWN_MEMBER_ID);
    assert_true(classic_group_is_idle(f->g));
}

TEST_FIXTURE(crowd_setup, crowd_teardown)
