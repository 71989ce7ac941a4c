/* Generations: how they begin, what ends them, who is in them. */
#include "tests/lib/c/test.h"
#include "tests/unit/broker/group/classic/classic_crowd.h"

/* ---- the first one ---- */

TEST(a_new_consumer_group_waits_for_a_moment_of_quiet)
{
    struct crowd *f = *state;
    struct consumer *a = consumer(f, "a");
    assert_int_equal(join(f, a), WAITS);
    assert_int_equal(facts(f).state, CLASSIC_PREPARING);
    pass(f, CLASSIC_QUIET_MS - 1);
    assert_int_equal(a->joined, WAITS);
    pass(f, 1);
    assert_int_equal(a->joined, KAFKA_NONE);
    assert_int_equal(a->generation, 1);
    assert_true(a->is_leader);
}

TEST(each_who_comes_renews_the_quiet_but_not_for_ever)
{
    struct crowd *f = *state;
    struct consumer *many[CROWD + 1];
    uint64_t began_ms = f->now_ms;
    for (int i = 0; i <= CROWD; i++) {
        many[i] = consumer(f, "many");
        assert_int_equal(join(f, many[i]), WAITS);
        pass(f, CLASSIC_QUIET_MS - 1);
        if (f->now_ms < began_ms + CLASSIC_QUIET_MAX_MS) assert_int_equal(many[0]->joined, WAITS);
    }
    assert_int_equal(many[0]->joined, KAFKA_NONE);
    assert_int_equal(many[0]->sees_n, CROWD); /* the last one came too late */
}

TEST(initial_delay_restarts_with_each_member)
{
    struct crowd *f = *state;
    struct consumer *a = consumer(f, "a"), *b = consumer(f, "b");
    f->all.initial_delay_ms = 3000;
    assert_int_equal(join(f, a), WAITS);
    pass(f, 2999);
    assert_int_equal(join(f, b), WAITS);
    pass(f, 2999);
    assert_int_equal(a->joined, WAITS);
    pass(f, 1);
    assert_int_equal(a->joined, KAFKA_NONE);
    assert_int_equal(a->generation, 1);
    assert_int_equal(a->sees_n, 2);
}

TEST(initial_delay_ends_with_the_rebalance_timeout)
{
    struct crowd *f = *state;
    struct consumer *a = consumer(f, "a");
    f->all.initial_delay_ms = 2 * REBALANCE_MS;
    assert_int_equal(join(f, a), WAITS);
    pass(f, REBALANCE_MS - 1);
    assert_int_equal(a->joined, WAITS);
    pass(f, 1);
    assert_int_equal(a->joined, KAFKA_NONE);
}

TEST(who_got_an_id_in_the_quiet_is_waited_for)
{
    struct crowd *f = *state;
    struct consumer *a = consumer(f, "a"), *b = consumer(f, "b");
    assert_int_equal(join(f, a), WAITS);
    assert_int_equal(join_once(f, b), KAFKA_MEMBER_ID_REQUIRED);
    pass(f, 100);
    assert_int_equal(a->joined, WAITS);
    assert_int_equal(join_once(f, b), WAITS);
    pass(f, CLASSIC_QUIET_MS);
    assert_int_equal(a->sees_n, 2);
}

TEST(who_got_an_id_and_does_not_come_costs_the_others_a_third_of_a_second)
{
    struct crowd *f = *state;
    struct consumer *a = consumer(f, "a"), *b = consumer(f, "b");
    assert_int_equal(join(f, a), WAITS);
    assert_int_equal(join_once(f, b), KAFKA_MEMBER_ID_REQUIRED);
    pass(f, CLASSIC_QUIET_MAX_MS - 1);
    assert_int_equal(a->joined, WAITS);
    pass(f, 1);
    assert_int_equal(a->sees_n, 1);
}

TEST(the_first_member_leads_and_it_alone_sees_all)
{
    struct crowd *f = *state;
    struct consumer *a = consumer(f, "a"), *b = consumer(f, "b");
    START(f, a, b);
    assert_true(a->is_leader);
    assert_int_equal(a->sees_n, 2);
    assert_string_equal(a->sees[1], b->id);
    assert_string_equal(b->leader, a->id);
    assert_int_equal(b->sees_n, 0);
}

/* ---- the protocol ---- */

TEST(the_protocol_is_the_one_that_most_like_best_of_those_that_all_know)
{
    struct crowd *f = *state;
    struct consumer *a = consumer(f, "a"), *b = consumer(f, "b"), *c = consumer(f, "c");
    consumer_likes(a, "range", "sticky");
    consumer_likes(b, "sticky", "range");
    consumer_likes(c, "sticky", "range");
    START(f, a, b, c);
    assert_string_equal(a->protocol, "sticky");
}

TEST(as_many_votes_are_settled_by_the_oldest_member)
{
    struct crowd *f = *state;
    struct consumer *a = consumer(f, "a"), *b = consumer(f, "b");
    consumer_likes(a, "range", "sticky");
    consumer_likes(b, "sticky", "range");
    START(f, a, b);
    assert_string_equal(b->protocol, "range");
}

TEST(what_one_member_does_not_know_is_not_elected)
{
    struct crowd *f = *state;
    struct consumer *a = consumer(f, "a"), *b = consumer(f, "b"), *c = consumer(f, "c");
    consumer_likes(a, "sticky", "range");
    consumer_likes(b, "sticky", "range");
    consumer_likes(c, "range", NULL);
    START(f, a, b, c);
    assert_string_equal(a->protocol, "range");
}

TEST(who_has_no_protocol_in_common_with_all_stays_out)
{
    struct crowd *f = *state;
    struct consumer *a = consumer(f, "a"), *b = consumer(f, "b"), *c = consumer(f, "c");
    consumer_likes(a, "range", NULL);
    consumer_likes(b, "sticky", NULL);
    START(f, a);
    assert_int_equal(join(f, b), KAFKA_INCONSISTENT_GROUP_PROTOCOL);
    c->type = "connect";
    assert_int_equal(join(f, c), KAFKA_INCONSISTENT_GROUP_PROTOCOL);
    assert_int_equal(heartbeat(f, a), KAFKA_NONE);
}

TEST(without_a_protocol_nobody_comes_in)
{
    struct crowd *f = *state;
    struct consumer *a = consumer(f, "a"), *b = consumer(f, "b"), *c = consumer(f, "c");
    a->protocols_n = 0;
    b->type = "";
    assert_int_equal(join(f, a), KAFKA_INCONSISTENT_GROUP_PROTOCOL);
    assert_int_equal(join(f, b), KAFKA_INCONSISTENT_GROUP_PROTOCOL);
    c->protocols_n = LIMIT_GROUP_PROTOCOLS + 1;
    for (uint32_t i = 0; i < c->protocols_n; i++) c->protocols[i] = c->protocols[0];
    assert_int_equal(join(f, c), KAFKA_INVALID_REQUEST);
}

/* ---- rebalances ---- */

TEST(who_comes_later_makes_all_come_again)
{
    struct crowd *f = *state;
    struct consumer *a = consumer(f, "a"), *b = consumer(f, "b");
    START(f, a);
    assert_int_equal(join(f, b), WAITS);
    assert_int_equal(heartbeat(f, a), KAFKA_REBALANCE_IN_PROGRESS);
    assert_int_equal(sync(f, a), KAFKA_REBALANCE_IN_PROGRESS);
    assert_int_equal(b->joined, WAITS);
    assert_int_equal(join(f, a), KAFKA_NONE); /* all are there: no need to wait */
    assert_int_equal(b->joined, KAFKA_NONE);
    assert_int_equal(b->generation, 2);
    assert_int_equal(a->sees_n, 2);
}

TEST(who_does_not_come_again_in_time_is_out)
{
    struct crowd *f = *state;
    struct consumer *a = consumer(f, "a"), *b = consumer(f, "b"), *c = consumer(f, "c");
    a->rebalance_ms = 30000; /* the largest of the members' counts */
    START(f, a, b);
    assert_int_equal(join(f, c), WAITS);
    assert_int_equal(join(f, a), WAITS);
    for (int s = 0; s < 59; s++) {
        assert_int_equal(heartbeat(f, b), KAFKA_REBALANCE_IN_PROGRESS); /* it lives, and works on */
        pass(f, 1000);
    }
    assert_int_equal(a->joined, WAITS);
    pass(f, 1000);
    assert_int_equal(a->joined, KAFKA_NONE);
    assert_int_equal(a->sees_n, 2);
    assert_int_equal(heartbeat(f, b), KAFKA_UNKNOWN_MEMBER_ID);
}

TEST(a_leader_that_does_not_come_again_is_replaced)
{
    struct crowd *f = *state;
    struct consumer *a = consumer(f, "a"), *b = consumer(f, "b"), *c = consumer(f, "c");
    START(f, a, b);
    assert_int_equal(join(f, c), WAITS);
    assert_int_equal(join(f, b), WAITS);
    pass(f, SESSION_MS);
    assert_int_equal(b->joined, KAFKA_NONE);
    assert_true(b->is_leader);
    assert_int_equal(b->sees_n, 2);
    assert_string_equal(c->leader, b->id);
}

TEST(a_silent_member_is_out_after_its_session)
{
    struct crowd *f = *state;
    struct consumer *a = consumer(f, "a"), *b = consumer(f, "b");
    b->session_ms = 6000;
    START(f, a, b);
    pass(f, 5999);
    assert_int_equal(heartbeat(f, a), KAFKA_NONE);
    pass(f, 1);
    assert_int_equal(heartbeat(f, a), KAFKA_REBALANCE_IN_PROGRESS);
    assert_int_equal(heartbeat(f, b), KAFKA_UNKNOWN_MEMBER_ID);
    assert_int_equal(join(f, a), KAFKA_NONE);
    assert_int_equal(a->sees_n, 1);
}

TEST(heartbeats_and_commits_keep_a_member)
{
    struct crowd *f = *state;
    struct consumer *a = consumer(f, "a");
    START(f, a);
    for (int i = 0; i < 10; i++) {
        pass(f, SESSION_MS - 1);
        assert_int_equal(i % 2 == 0 ? heartbeat(f, a) : commit(f, a), KAFKA_NONE);
    }
    pass(f, SESSION_MS);
    assert_int_equal(facts(f).members, 0);
}

TEST(who_waits_for_us_is_not_silent)
{
    struct crowd *f = *state;
    struct consumer *a = consumer(f, "a"), *b = consumer(f, "b"), *c = consumer(f, "c");
    START(f, a, b);
    assert_int_equal(join(f, c), WAITS);
    assert_int_equal(join(f, a), WAITS);
    for (int s = 0; s < 59; s++) {
        pass(f, 1000);
        assert_int_equal(heartbeat(f, b), KAFKA_REBALANCE_IN_PROGRESS);
    }
    assert_int_equal(join(f, b), KAFKA_NONE);
    assert_int_equal(a->sees_n, 3);
    assert_int_equal(sync(f, b), WAITS);
    pass(f, SESSION_MS - 1);
    assert_int_equal(heartbeat(f, a), KAFKA_NONE); /* it assigns for long, and is alive */
    assert_int_equal(heartbeat(f, c), KAFKA_NONE);
    pass(f, SESSION_MS - 1);
    assert_int_equal(sync(f, a), KAFKA_NONE);
    assert_int_equal(b->synced, KAFKA_NONE);
    pass(f, SESSION_MS - 1);
    assert_int_equal(heartbeat(f, b), KAFKA_REBALANCE_IN_PROGRESS); /* c is gone, b is not */
}

TEST(a_new_member_waits_for_five_minutes_at_most)
{
    struct crowd *f = *state;
    struct consumer *a = consumer(f, "a"), *b = consumer(f, "b");
    a->rebalance_ms = 2 * CLASSIC_JOIN_MAX_MS;
    START(f, a);
    assert_int_equal(join(f, b), WAITS);
    for (int s = 0; s < CLASSIC_JOIN_MAX_MS / 1000; s++) {
        assert_int_equal(b->joined, WAITS);
        pass(f, 1000);
        assert_int_equal(heartbeat(f, a), KAFKA_REBALANCE_IN_PROGRESS);
    }
    assert_int_equal(b->joined, KAFKA_UNKNOWN_MEMBER_ID);
}

TEST(who_leaves_makes_the_others_come_again)
{
    struct crowd *f = *state;
    struct consumer *a = consumer(f, "a"), *b = consumer(f, "b");
    START(f, a, b);
    assert_int_equal(leave(f, a), KAFKA_NONE);
    assert_int_equal(heartbeat(f, b), KAFKA_REBALANCE_IN_PROGRESS);
    assert_int_equal(join(f, b), KAFKA_NONE);
    assert_true(b->is_leader);
    assert_int_equal(b->sees_n, 1);
}

TEST(who_is_waited_for_and_leaves_is_not_waited_for)
{
    struct crowd *f = *state;
    struct consumer *a = consumer(f, "a"), *b = consumer(f, "b"), *c = consumer(f, "c"),
                    *d = consumer(f, "d");
    START(f, a, b);
    assert_int_equal(join(f, c), WAITS);
    assert_int_equal(join(f, a), WAITS);
    assert_int_equal(join_once(f, d), KAFKA_MEMBER_ID_REQUIRED);
    assert_int_equal(leave(f, b), KAFKA_NONE);
    assert_int_equal(a->joined, WAITS);
    assert_int_equal(leave(f, d), KAFKA_NONE); /* it had an id, and thought better of it */
    assert_int_equal(a->joined, KAFKA_NONE);
    assert_int_equal(a->sees_n, 2);
}

TEST(who_got_an_id_and_leaves_disturbs_nobody)
{
    struct crowd *f = *state;
    struct consumer *a = consumer(f, "a"), *b = consumer(f, "b");
    START(f, a);
    assert_int_equal(join_once(f, b), KAFKA_MEMBER_ID_REQUIRED);
    assert_int_equal(leave(f, b), KAFKA_NONE);
    assert_int_equal(heartbeat(f, a), KAFKA_NONE);
}

TEST(who_fetches_no_assignment_keeps_it_from_nobody_for_long)
{
    struct crowd *f = *state;
    struct consumer *a = consumer(f, "a"), *b = consumer(f, "b");
    join(f, a);
    join(f, b);
    pass(f, CLASSIC_QUIET_MS);
    assert_int_equal(sync(f, a), KAFKA_NONE);
    for (int s = 0; s < REBALANCE_MS / 1000; s++) { /* b is alive, and never asks */
        assert_int_equal(heartbeat(f, a), KAFKA_NONE);
        assert_int_equal(heartbeat(f, b), KAFKA_NONE);
        pass(f, 1000);
    }
    assert_int_equal(heartbeat(f, b), KAFKA_UNKNOWN_MEMBER_ID);
    assert_int_equal(join(f, a), KAFKA_NONE);
    assert_int_equal(a->sees_n, 1);
}

TEST(a_leader_that_dies_while_it_assigns_is_replaced)
{
    struct crowd *f = *state;
    struct consumer *a = consumer(f, "a"), *b = consumer(f, "b");
    join(f, a);
    join(f, b);
    pass(f, CLASSIC_QUIET_MS);
    assert_int_equal(sync(f, b), WAITS);
    pass(f, SESSION_MS);
    assert_int_equal(b->synced, KAFKA_REBALANCE_IN_PROGRESS);
    assert_int_equal(join(f, b), KAFKA_NONE);
    assert_true(b->is_leader);
    assert_int_equal(sync(f, b), KAFKA_NONE);
    assert_string_equal(b->assignment, "0@2");
}

TEST(the_last_one_leaves_an_empty_generation)
{
    struct crowd *f = *state;
    struct consumer *a = consumer(f, "a"), *b = consumer(f, "b");
    START(f, a);
    assert_false(classic_group_is_idle(f->g));
    assert_int_equal(leave(f, a), KAFKA_NONE);
    assert_int_equal(facts(f).state, CLASSIC_EMPTY);
    assert_int_equal(f->value.generation, 2);
    assert_int_equal(f->value.members.n, 0);
    assert_true(classic_group_is_idle(f->g));
    START(f, b);
    assert_int_equal(b->generation, 3);
}

TEST(members_that_all_die_leave_nothing_behind)
{
    struct crowd *f = *state;
    struct consumer *a = consumer(f, "a"), *b = consumer(f, "b"), *c = consumer(f, "c");
    START(f, a, b);
    join_once(f, c);
    pass(f, SESSION_MS + REBALANCE_MS);
    assert_true(classic_group_is_idle(f->g));
    assert_int_equal(classic_group_deadline_ms(f->g), UINT64_MAX);
}

/* ---- why ---- */

/* Both are due when the loop comes to look: the others waited long enough for a member, and it was silent too
 * long. */
TEST(a_generation_names_nobody_who_is_gone_before_it_is_told)
{
    struct crowd *f = *state;
    struct consumer *a = consumer(f, "a"), *away = static_consumer(f, "away"),
                    *b = consumer(f, "b");
    START(f, a, away);
    assert_int_equal(join(f, b), WAITS);
    assert_int_equal(join(f, a), WAITS);
    f->now_ms += REBALANCE_MS - 1000;
    assert_int_equal(heartbeat(f, away), KAFKA_REBALANCE_IN_PROGRESS);
    f->now_ms += 1000 + SESSION_MS;
    classic_group_tick(f->g, f->now_ms);
    settle(f);
    assert_int_equal(a->sees_n, 3);
    pass(f, 0);
    assert_int_equal(heartbeat(f, a), KAFKA_REBALANCE_IN_PROGRESS);
    assert_int_equal(join(f, a), WAITS);
    assert_int_equal(join(f, b), KAFKA_NONE);
    assert_int_equal(a->sees_n, 2);
}

TEST(it_says_why_it_rebalances)
{
    struct crowd *f = *state;
    struct consumer *a = consumer(f, "a"), *b = consumer(f, "b\n");
    char expected[TRACE_LINE_SIZE];
    START(f, a, b);
    assert_int_equal(leave(f, b), KAFKA_NONE);
    snprintf(
        expected, sizeof expected,
        "group rebalance started consumer_group=orders generation=1 reason=member_left member=b\\x0a%.200s "
        "said=\"closed\"",
        b->id + 2);
    assert_string_equal(f->traced, expected);
    assert_non_null(strstr(expected, facts(f).why));
    assert_int_equal(f->all.rebalances[CLASSIC_MEMBER_JOINED], 1);
    assert_int_equal(f->all.rebalances[CLASSIC_MEMBER_LEFT], 1);
}

TEST(a_generation_is_one_line)
{
    struct crowd *f = *state;
    struct consumer *a = consumer(f, "a");
    char expected[TRACE_LINE_SIZE];
    START(f, a);
    snprintf(
        expected, sizeof expected,
        "group generation started consumer_group=orders generation=1 members=1 protocol=range leader=%s",
        a->id);
    assert_string_equal(f->traced, expected);
}

/* ---- whatever happens ---- */

enum { WALKERS = 8, STEPS = 3000 };

/* What a client does by itself. */
static void live(struct crowd *f, struct consumer *c)
{
    int heard = KAFKA_NONE;
    if (c->joined == KAFKA_NONE && c->synced == NOT_YET)
        heard = sync(f, c);
    else if (c->generation < 0 || (heard = heartbeat(f, c)) != KAFKA_NONE)
        join(f, c);
    if (heard == KAFKA_UNKNOWN_MEMBER_ID || heard == KAFKA_FENCED_INSTANCE_ID) c->id[0] = '\0';
}

static void step(struct crowd *f, struct consumer *c, struct rng *rng)
{
    bool waits = c->joined == WAITS || c->synced == WAITS;
    uint64_t chance = rng_below(rng, 200);
    if (chance < 40)
        pass(f, rng_below(rng, 1000));
    else if (chance < 42)
        pass(f, rng_below(rng, 2 * SESSION_MS));
    else if (chance < 60 && f->store != 0)
        stored(f, chance == 42 ? KAFKA_COORDINATOR_NOT_AVAILABLE : KAFKA_NONE);
    else if (chance < 64)
        f->holds_stores = rng_below(rng, 2) == 0;
    else if (f->store != 0)
        return; /* one at a time, as the fixture knows it */
    else if (waits && chance < 66)
        hang_up(f, c);
    else if (waits)
        return;
    else if (chance == 66 && !f->holds_stores)
        leave(f, c);
    else if (chance == 67)
        c->id[0] = '\0'; /* started anew */
    else if (chance == 68)
        consumer_likes(c, rng_below(rng, 2) == 0 ? "range" : "sticky", "range");
    else if (chance < 71)
        join(f, c); /* it wants to, that is enough */
    else
        live(f, c);
}

static void check_owners(struct crowd *f)
{
    const struct classic_member *a = NULL, *b;
    if (facts(f).state != CLASSIC_STABLE) return;
    while ((a = classic_group_next_member(f->g, a)) != NULL)
        for (b = a; (b = classic_group_next_member(f->g, b)) != NULL;)
            if (a->assignment.n > 0) assert_false(slice_equal(a->assignment, b->assignment));
}

/* Each request is answered once (on_joined, on_synced), nobody waits for ever, and the members of a
 * generation have different partitions. */
TEST_WITH(whatever_happens_each_request_is_answered_and_nobody_shares, NULL, NULL)
{
    uint64_t rebalances[CLASSIC_REASONS] = { 0 };
    for (uint64_t seed = 1; seed <= 30; seed++) {
        struct crowd *f;
        struct consumer *walkers[WALKERS];
        struct rng rng = { seed };
        unsigned stable = 0;
        crowd_setup((void **)&f);
        for (int i = 0; i < WALKERS; i++) {
            walkers[i] = i < 3 ? static_consumer(f, i == 0 ? "x" : "y") : consumer(f, "dynamic");
            walkers[i]->rebalance_ms = 3000;
        }
        for (int i = 0; i < STEPS; i++) {
            step(f, walkers[rng_below(&rng, WALKERS)], &rng);
            check_owners(f);
            stable += facts(f).state == CLASSIC_STABLE;
        }
        assert_true(stable > STEPS / 100);
        if (f->store != 0) stored(f, KAFKA_NONE);
        f->holds_stores = false;
        pass(f, CLASSIC_JOIN_MAX_MS + REBALANCE_MS);
        for (int i = 0; i < WALKERS; i++) assert_true(walkers[i]->joined != WAITS);
        for (int i = 0; i < CLASSIC_REASONS; i++) rebalances[i] += f->all.rebalances[i];
        crowd_teardown((void **)&f);
    }
    for (int i = 0; i < CLASSIC_TOO_MANY_MEMBERS; i++) assert_int_not_equal(rebalances[i], 0);
}

TEST_FIXTURE(crowd_setup, crowd_teardown)
