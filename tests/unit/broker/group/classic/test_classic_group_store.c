/* What a new coordinator knows, and who hears what before that is committed. */
#include "tests/lib/c/test.h"
#include "tests/unit/broker/group/classic/classic_crowd.h"

/* The coordinator is gone; another begins with what was stored last. */
static void fail_over(struct crowd *f)
{
    classic_group_end(f->g, KAFKA_NOT_COORDINATOR);
    settle(f);
    classic_group_free(f->g);
    f->store = 0;
    f->g = classic_group_load(&f->all, slice_of_text("orders"), &f->value, f->now_ms);
    settle(f);
}

TEST(nobody_hears_of_an_assignment_before_it_is_stored)
{
    struct crowd *f = *state;
    struct consumer *a = consumer(f, "a"), *b = consumer(f, "b");
    f->holds_stores = true;
    join(f, a);
    join(f, b);
    pass(f, CLASSIC_QUIET_MS);
    assert_int_equal(sync(f, a), WAITS);
    assert_int_equal(sync(f, b), WAITS);
    assert_int_equal(facts(f).state, CLASSIC_COMPLETING);
    stored(f, KAFKA_NONE);
    assert_int_equal(a->synced, KAFKA_NONE);
    assert_string_equal(b->assignment, "1@1");
    assert_int_equal(f->stores, 1);
}

TEST(what_is_stored_is_the_generation_with_its_members)
{
    struct crowd *f = *state;
    struct consumer *a = consumer(f, "a"), *b = static_consumer(f, "b");
    START(f, a, b);
    assert_true(slice_equal_text(f->value.protocol_type, "consumer"));
    assert_true(slice_equal_text(f->value.protocol, "range"));
    assert_true(slice_equal_text(f->value.leader, a->id));
    assert_int_equal(f->value.generation, 1);
    assert_int_equal(f->value.members.n, 2);
    const struct group_metadata_value_member *m = &f->value.members.at[1];
    assert_true(slice_equal_text(m->member_id, b->id));
    assert_true(slice_equal_text(m->group_instance_id, "b"));
    assert_true(slice_equal_text(m->client_id, "client"));
    assert_true(slice_equal_text(m->client_host, "/127.0.0.1"));
    assert_int_equal(m->session_timeout_ms, SESSION_MS);
    assert_int_equal(m->rebalance_timeout_ms, REBALANCE_MS);
    assert_true(slice_equal(m->subscription, b->protocols[0].metadata));
    assert_true(slice_equal_text(m->assignment, "1@1"));
}

TEST(under_a_new_coordinator_nobody_notices_anything)
{
    struct crowd *f = *state;
    struct consumer *a = consumer(f, "a"), *b = static_consumer(f, "b"), *c = consumer(f, "c");
    START(f, a, b);
    pass(f, SESSION_MS - 1);
    fail_over(f);
    pass(f, SESSION_MS - 1); /* all have their whole session to find it */
    assert_int_equal(heartbeat(f, a), KAFKA_NONE);
    assert_int_equal(commit(f, b), KAFKA_NONE);
    assert_int_equal(sync(f, b), KAFKA_NONE);
    assert_string_equal(b->assignment, "1@1");
    assert_int_equal(join(f, c), WAITS);
    assert_int_equal(join(f, b), WAITS);
    assert_int_equal(join(f, a), KAFKA_NONE);
    assert_int_equal(a->generation, 2);
    assert_true(a->is_leader);
}

TEST(under_a_new_coordinator_the_silent_are_out_after_a_session)
{
    struct crowd *f = *state;
    struct consumer *a = consumer(f, "a"), *b = consumer(f, "b");
    START(f, a, b);
    fail_over(f);
    pass(f, SESSION_MS - 1);
    assert_int_equal(heartbeat(f, a), KAFKA_NONE);
    pass(f, 1);
    assert_int_equal(heartbeat(f, a), KAFKA_REBALANCE_IN_PROGRESS);
    assert_int_equal(join(f, a), KAFKA_NONE);
    assert_int_equal(a->sees_n, 1);
}

TEST(who_was_fenced_stays_so_under_a_new_coordinator)
{
    struct crowd *f = *state;
    struct consumer *a = static_consumer(f, "a");
    START(f, a);
    struct consumer *again = static_consumer(f, "a"), *third = static_consumer(f, "a");
    assert_int_equal(join(f, again), KAFKA_NONE);
    fail_over(f);
    assert_int_equal(heartbeat(f, a), KAFKA_FENCED_INSTANCE_ID);
    assert_int_equal(heartbeat(f, again), KAFKA_NONE);
    assert_int_equal(join(f, third), KAFKA_NONE);
    assert_int_equal(sync(f, third), KAFKA_NONE);
    assert_string_equal(third->assignment, "0@1");
}

TEST(a_rebalance_that_its_coordinator_did_not_finish_never_was)
{
    struct crowd *f = *state;
    struct consumer *a = consumer(f, "a"), *b = consumer(f, "b");
    START(f, a);
    f->holds_stores = true;
    join(f, b);
    join(f, a);
    assert_int_equal(sync(f, b), WAITS);
    struct group_metadata_value before = f->value;
    fail_over(f);
    assert_int_equal(b->synced, KAFKA_NOT_COORDINATOR);
    assert_int_equal(before.generation, 1);
    assert_int_equal(sync(f, a), KAFKA_ILLEGAL_GENERATION);
    assert_int_equal(sync(f, b), KAFKA_UNKNOWN_MEMBER_ID);
    a->generation = 1;
    assert_int_equal(heartbeat(f, a), KAFKA_NONE);
}

TEST(an_empty_consumer_group_keeps_its_generation)
{
    struct crowd *f = *state;
    struct consumer *a = consumer(f, "a"), *b = consumer(f, "b");
    START(f, a);
    leave(f, a);
    fail_over(f);
    assert_true(classic_group_is_idle(f->g));
    START(f, b);
    assert_int_equal(b->generation, 3);
}

TEST(if_the_limit_is_lower_now_who_comes_first_stays)
{
    struct crowd *f = *state;
    struct consumer *a = consumer(f, "a"), *b = consumer(f, "b"), *c = consumer(f, "c");
    START(f, a, b, c);
    f->all.members_max = 2;
    fail_over(f);
    assert_int_equal(f->all.rebalances[CLASSIC_TOO_MANY_MEMBERS], 1);
    assert_int_equal(join(f, c), WAITS);
    assert_int_equal(join(f, b), WAITS);
    assert_int_equal(join(f, a), KAFKA_GROUP_MAX_SIZE_REACHED);
    assert_int_equal(b->joined, KAFKA_NONE);
    assert_int_equal(facts(f).members, 2);
}

TEST(who_leaves_last_hears_it_when_that_is_stored)
{
    struct crowd *f = *state;
    struct consumer *a = consumer(f, "a");
    struct leaver l;
    START(f, a);
    f->holds_stores = true;
    struct leave_group_member who = { slice_of_text(a->id), SLICE_NULL, SLICE_NULL };
    leave_all(f, &l, &who, 1);
    assert_false(l.is_answered);
    assert_false(classic_group_is_idle(f->g));
    stored(f, KAFKA_NONE);
    assert_true(l.is_answered);
    assert_int_equal(l.leave.error, KAFKA_NONE);
}

TEST(who_leaves_a_coordinator_that_is_deposed_asks_the_next)
{
    struct crowd *f = *state;
    struct consumer *a = consumer(f, "a");
    struct leaver l;
    START(f, a);
    f->holds_stores = true;
    struct leave_group_member who = { slice_of_text(a->id), SLICE_NULL, SLICE_NULL };
    leave_all(f, &l, &who, 1);
    classic_group_end(f->g, KAFKA_NOT_COORDINATOR);
    settle(f);
    assert_true(l.is_answered);
    assert_int_equal(l.leave.error, KAFKA_NOT_COORDINATOR);
}

TEST(an_assignment_that_cannot_be_stored_is_nobodys)
{
    struct crowd *f = *state;
    struct consumer *a = consumer(f, "a"), *b = consumer(f, "b");
    f->holds_stores = true;
    join(f, a);
    join(f, b);
    pass(f, CLASSIC_QUIET_MS);
    sync(f, b);
    sync(f, a);
    stored(f, KAFKA_COORDINATOR_NOT_AVAILABLE);
    assert_int_equal(a->synced, KAFKA_COORDINATOR_NOT_AVAILABLE);
    assert_int_equal(b->synced, KAFKA_COORDINATOR_NOT_AVAILABLE);
    assert_int_equal(heartbeat(f, a), KAFKA_REBALANCE_IN_PROGRESS);
    assert_int_equal(join(f, a), WAITS);
    assert_int_equal(join(f, b), KAFKA_NONE);
    assert_int_equal(sync(f, a), WAITS);
    stored(f, KAFKA_NONE);
    assert_string_equal(a->assignment, "0@2");
}

TEST(an_assignment_that_is_old_when_it_is_stored_is_nobodys)
{
    struct crowd *f = *state;
    struct consumer *a = consumer(f, "a"), *b = consumer(f, "b"), *c = consumer(f, "c");
    f->holds_stores = true;
    join(f, a);
    join(f, b);
    pass(f, CLASSIC_QUIET_MS);
    sync(f, a);
    sync(f, b);
    join(f, c);
    assert_int_equal(a->synced, KAFKA_REBALANCE_IN_PROGRESS);
    join(f, a);
    join(f, b);
    assert_int_equal(a->generation, 2);
    assert_int_equal(sync(f, b), WAITS);
    stored(f, KAFKA_NONE);
    assert_int_equal(b->synced, WAITS);
    assert_int_equal(facts(f).state, CLASSIC_COMPLETING);
}

TEST(a_leader_that_repeats_itself_while_it_is_stored_waits_for_the_same)
{
    struct crowd *f = *state;
    struct consumer *a = consumer(f, "a");
    f->holds_stores = true;
    join(f, a);
    pass(f, CLASSIC_QUIET_MS);
    sync(f, a);
    hang_up(f, a);
    assert_int_equal(sync(f, a), WAITS);
    assert_int_equal(f->stores, 1);
    stored(f, KAFKA_NONE);
    assert_string_equal(a->assignment, "0@1");
}

TEST(a_static_member_is_back_when_that_is_stored)
{
    struct crowd *f = *state;
    struct consumer *a = consumer(f, "a"), *b = static_consumer(f, "b");
    START(f, a, b);
    struct consumer *again = static_consumer(f, "b"), *third = static_consumer(f, "b");
    f->holds_stores = true;
    assert_int_equal(join(f, again), WAITS);
    stored(f, KAFKA_COORDINATOR_NOT_AVAILABLE);
    assert_int_equal(again->joined, KAFKA_COORDINATOR_NOT_AVAILABLE);
    assert_int_equal(join(f, third), WAITS); /* so it asks again */
    assert_int_equal(heartbeat(f, b), KAFKA_FENCED_INSTANCE_ID);
    stored(f, KAFKA_NONE);
    assert_int_equal(third->joined, KAFKA_NONE);
    assert_int_equal(third->generation, 1);
}

TEST(static_members_that_return_during_a_store_share_the_next)
{
    struct crowd *f = *state;
    struct consumer *a = static_consumer(f, "a"), *b = static_consumer(f, "b");
    struct consumer *c = static_consumer(f, "c");
    START(f, a, b, c);
    a = static_consumer(f, "a");
    b = static_consumer(f, "b");
    c = static_consumer(f, "c");
    f->holds_stores = true;
    assert_int_equal(join(f, a), WAITS);
    assert_int_equal(join(f, b), WAITS);
    assert_int_equal(join(f, c), WAITS);
    stored(f, KAFKA_NONE);
    assert_int_equal(a->joined, KAFKA_NONE);
    assert_int_equal(b->joined, WAITS);
    stored(f, KAFKA_NONE);
    assert_int_equal(b->joined, KAFKA_NONE);
    assert_int_equal(c->joined, KAFKA_NONE);
}

TEST(a_static_member_that_is_back_in_a_rebalance_has_come_to_it)
{
    struct crowd *f = *state;
    struct consumer *a = consumer(f, "a"), *b = static_consumer(f, "b"), *c = consumer(f, "c");
    START(f, a, b);
    struct consumer *again = static_consumer(f, "b");
    f->holds_stores = true;
    assert_int_equal(join(f, again), WAITS);
    assert_int_equal(join(f, c), WAITS);
    stored(f, KAFKA_NONE);
    assert_int_equal(again->joined, WAITS);
    assert_int_equal(join(f, a), KAFKA_NONE);
    assert_int_equal(again->joined, KAFKA_NONE);
    assert_int_equal(again->generation, 2);
}

/* Else the next coordinator, or the next member, would wait for the dead. */
TEST(that_nobody_is_left_is_stored_until_it_is)
{
    struct crowd *f = *state;
    struct consumer *a = consumer(f, "a");
    struct leaver l;
    START(f, a);
    struct leave_group_member who = { slice_of_text(a->id), SLICE_NULL, SLICE_NULL };
    f->holds_stores = true;
    leave_all(f, &l, &who, 1);
    stored(f, KAFKA_COORDINATOR_NOT_AVAILABLE);
    assert_true(l.is_answered);
    assert_false(classic_group_is_idle(f->g));
    pass(f, 1000);
    assert_int_equal(f->value.members.n, 0);
    stored(f, KAFKA_NONE);
    assert_true(classic_group_is_idle(f->g));
}

static bool may_read(const struct classic_group *g, struct slice topic)
{
    struct name_counts topics = { 0 };
    bool may = !classic_group_add_topics(g, &topics) || name_counts_get(&topics, topic) > 0;
    name_counts_close(&topics);
    return may;
}

TEST(what_members_read_is_known_from_what_they_said)
{
    struct crowd *f = *state;
    struct consumer *a = consumer(f, "a"), *b = consumer(f, "b");
    a->protocols[0].metadata = slice_of("\0\1\0\0\0\1\0\1t\0\0\0\0", 13);
    START(f, a);
    fail_over(f);
    assert_true(may_read(f->g, slice_of_text("t")));
    assert_false(may_read(f->g, slice_of_text("u")));
    b->protocols[0].metadata = slice_of("?", 1); /* nobody knows */
    join(f, b);
    join(f, a);
    assert_true(may_read(f->g, slice_of_text("u")));
}

TEST(what_members_of_another_type_read_is_not_our_concern)
{
    struct crowd *f = *state;
    struct consumer *a = consumer(f, "a");
    a->type = "connect";
    START(f, a);
    assert_false(may_read(f->g, slice_of_text("t")));
}

TEST_FIXTURE(crowd_setup, crowd_teardown)
