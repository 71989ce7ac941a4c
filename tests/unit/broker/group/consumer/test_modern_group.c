/* Consumer groups whose partitions the coordinator assigns (KIP-848): who has what, and when. */
#include "tests/lib/c/test.h"
#include "tests/unit/broker/group/consumer/modern_crowd.h"

#include "broker/group/consumer/modern_group_impl.h"
#include "common/base/rng.h"

/* ---- coming and going ---- */

TEST(the_first_member_has_everything_with_its_first_answer)
{
    struct crowd *f = *state;
    struct consumer *a = consumer(f, "a");
    assert_int_equal(join(f, a), KAFKA_NONE);
    assert_int_equal(a->uses_n, 4);
    assert_int_equal(a->epoch, facts(f).epoch);
    assert_string_equal(facts(f).state, "Stable");
}

TEST(a_partition_goes_over_only_when_its_owner_has_let_go)
{
    struct crowd *f = *state;
    struct consumer *a = consumer(f, "a"), *b = consumer(f, "b");
    join(f, a);
    join(f, b);
    assert_int_equal(b->uses_n, 0);
    assert_string_equal(facts(f).state, "Reconciling");
    a->is_slow = true; /* hears it, and still uses all */
    beat(f, a);
    beat(f, a);
    beat(f, b);
    assert_int_equal(b->uses_n, 0);
    a->is_slow = false;
    a->uses_n = 2; /* what the answer said: the others are done with */
    for (uint32_t i = 0, n = 0; i < 4; i++)
        if (partition_set_has(&modern_group_next_member(f->g, NULL)->assigned,
                              topic_partition_of(images_uuid(1), (int32_t)i)))
            a->uses[n++].partition = (int32_t)i;
    beat(f, a);
    beat(f, b);
    assert_int_equal(b->uses_n, 2);
    assert_nobody_shares(f);
    assert_string_equal(facts(f).state, "Stable");
}

TEST(what_a_member_leaves_behind_goes_to_the_others)
{
    struct crowd *f = *state;
    struct consumer *a = consumer(f, "a"), *b = consumer(f, "b");
    join(f, a);
    join(f, b);
    calm(f, 3);
    assert_int_equal(leave(f, a), KAFKA_NONE);
    assert_int_equal(a->epoch, -1);
    a->epoch = 0;
    assert_int_equal(crowd_ask(f, a, -1), KAFKA_UNKNOWN_MEMBER_ID);
    calm(f, 2);
    assert_int_equal(b->uses_n, 4);
    leave(f, b);
    b->epoch = 0;
    assert_string_equal(facts(f).state, "Empty");
    assert_true(modern_group_is_idle(f->g));
}

TEST(who_is_silent_for_a_session_is_out)
{
    struct crowd *f = *state;
    struct consumer *a = consumer(f, "a"), *b = consumer(f, "b");
    join(f, a);
    join(f, b);
    calm(f, 3);
    pass(f, SESSION_MS - 1);
    beat(f, b);
    pass(f, 1);
    assert_int_equal(facts(f).members, 1);
    assert_non_null(strstr(f->traced, "reason=member_silent member=a"));
    beat(f, b);
    assert_int_equal(b->uses_n, 4);
    assert_int_equal(beat(f, a), KAFKA_UNKNOWN_MEMBER_ID);
}

TEST(who_does_not_let_go_in_its_time_is_out)
{
    struct crowd *f = *state;
    struct consumer *a = consumer(f, "a"), *b = consumer(f, "b");
    join(f, a);
    join(f, b);
    a->is_slow = true;
    for (int i = 0; i < 7; i++) {
        beat(f, a);
        beat(f, b);
        pass(f, 10000);
    }
    assert_non_null(strstr(f->traced, "reason=partitions_not_revoked member=a"));
    beat(f, b);
    assert_int_equal(b->uses_n, 4);
}

/* ---- epochs ---- */

TEST(an_epoch_that_is_not_its_own_is_fenced)
{
    struct crowd *f = *state;
    struct consumer *a = consumer(f, "a");
    join(f, a);
    int32_t epoch = a->epoch;
    assert_int_equal(crowd_ask(f, a, epoch + 1), KAFKA_FENCED_MEMBER_EPOCH);
    assert_non_null(strstr(a->text, "greater member epoch (3)"));
    assert_int_equal(crowd_ask(f, a, epoch - 1), KAFKA_FENCED_MEMBER_EPOCH);
    assert_int_equal(join(f, a), KAFKA_NONE); /* what it does then */
    assert_int_equal(a->uses_n, 4);
    assert_int_equal(a->epoch, epoch);
}

TEST(an_answer_that_was_lost_does_no_harm)
{
    struct crowd *f = *state;
    struct consumer *a = consumer(f, "a"), *b = consumer(f, "b");
    join(f, a);
    join(f, b);
    beat(f, a);
    int32_t before = a->epoch;
    beat(f, a);
    assert_int_equal(a->epoch, before + 1);
    assert_int_equal(crowd_ask(f, a, before), KAFKA_NONE);
    assert_int_equal(a->epoch, before + 1);
    a->uses[a->uses_n++] = b->uses[0]; /* but not if it uses what it should not */
    a->uses[a->uses_n - 1].partition = 99;
    assert_int_equal(crowd_ask(f, a, before), KAFKA_FENCED_MEMBER_EPOCH);
}

TEST(offsets_are_committed_in_the_members_epoch_alone)
{
    struct crowd *f = *state;
    struct consumer *a = consumer(f, "a");
    struct slice id = slice_of_text("a");
    assert_int_equal(modern_group_check(f->g, slice_of("", 0), -1), KAFKA_NONE);
    join(f, a);
    assert_int_equal(modern_group_check(f->g, id, a->epoch), KAFKA_NONE);
    assert_int_equal(modern_group_check(f->g, id, a->epoch - 1), KAFKA_STALE_MEMBER_EPOCH);
    assert_int_equal(modern_group_check(f->g, slice_of("", 0), -1), KAFKA_UNKNOWN_MEMBER_ID);
}

/* KIP-1251. `a` has two of four partitions from its first epoch on, `b` got the others in its second. */
TEST(a_commit_counts_in_each_epoch_since_its_partition_came)
{
    struct crowd *f = *state;
    struct consumer *a = consumer(f, "a"), *b = consumer(f, "b");
    struct slice id_a = slice_of_text("a"), id_b = slice_of_text("b");
    join(f, a);
    int32_t first = a->epoch;
    join(f, b);
    for (int i = 0; i < 4; i++) {
        beat(f, a);
        beat(f, b);
    }
    assert_int_equal(a->uses_n, 2);
    assert_int_equal(b->uses_n, 2);
    assert_true(a->epoch > first);
    assert_int_equal(modern_group_check(f->g, id_a, first), KAFKA_STALE_MEMBER_EPOCH);
    for (uint32_t i = 0; i < 2; i++) {
        assert_true(modern_group_had(f->g, id_a, first, a->uses[i]));
        assert_false(modern_group_had(f->g, id_a, first - 1, a->uses[i]));
        assert_false(modern_group_had(f->g, id_a, a->epoch + 1, a->uses[i]));
        assert_false(modern_group_had(f->g, id_a, first,
                                      b->uses[i])); /* it had it then, and has it no more */
        assert_true(modern_group_had(f->g, id_b, b->epoch, b->uses[i]));
        assert_false(modern_group_had(f->g, id_b, first, b->uses[i]));
    }
    take_over(f); /* a new coordinator knows it, too */
    assert_true(modern_group_had(f->g, id_a, first, a->uses[0]));
    assert_false(modern_group_had(f->g, id_a, first - 1, a->uses[0]));
}

TEST(a_member_that_says_too_much_is_refused)
{
    enum { TOPICS = 70000 };
    static struct slice names[TOPICS];
    struct consumer_group_heartbeat_request q;
    const char *why = NULL;
    struct arena a;
    for (int i = 0; i < TOPICS; i++) names[i] = slice_of_text("t");
    arena_init(&a, MIB(1));
    consumer_group_heartbeat_request_init(&q);
    q.group_id = q.member_id = slice_of_text("g");
    q.member_epoch = 7;
    q.subscribed_topic_names = (struct string_array){ names, 50000, false };
    assert_int_equal(modern_heartbeat_check(&q, 1, &a, &why), KAFKA_NONE);
    q.subscribed_topic_names.n = TOPICS;
    assert_int_equal(modern_heartbeat_check(&q, 1, &a, &why), KAFKA_INVALID_REQUEST);
    assert_non_null(strstr(why, "1 MiB"));
    arena_close(&a);
}

TEST(what_members_hold_counts_against_the_memory_that_there_is)
{
    struct crowd *f = *state;
    struct consumer *a = consumer(f, "a");
    struct account account;
    account_init(&account, MIB(1));
    f->all.account = &account;
    crowd_topic(f, "wide", 2, 200);
    assert_int_equal(join(f, a), KAFKA_NONE);
    size_t little = account.used_bytes;
    a->topics[0] = "wide";
    assert_int_equal(beat(f, a), KAFKA_NONE);
    assert_int_equal(beat(f, a), KAFKA_NONE);
    assert_int_equal(a->uses_n, 200);
    assert_true(account.used_bytes > little + 200 * sizeof(struct topic_partition));
    account.limit_bytes = account.used_bytes / 2;
    assert_int_equal(beat(f, a), KAFKA_NONE);
    assert_int_equal(leave(f, a), KAFKA_NONE);
    assert_int_equal(account.used_bytes, 0);
    f->all.account = NULL;
}

/* A deletion of many records may end halfway. */
TEST(what_is_left_of_a_member_that_was_half_erased_goes)
{
    struct crowd *f = *state;
    struct consumer *a = consumer(f, "a"), *b = consumer(f, "b");
    struct record_batch batch;
    const struct stored gone = { .key = { .kind = COORDINATOR_KEY_CONSUMER_MEMBER,
                                          .consumer_member = { slice_of_text("g"),
                                                               slice_of_text("a") } } };
    assert_int_equal(join(f, a), KAFKA_NONE);
    assert_int_equal(join(f, b), KAFKA_NONE);
    struct buf *bytes = batch_of(NULL, &gone, 1);
    assert_int_equal(record_batch_view(buf_slice(bytes), &batch), STATUS_OK);
    assert_int_equal(ledger_apply(f->ledger, &batch), STATUS_OK);
    buf_unref(bytes);
    struct modern_group *g =
        modern_group_load(&f->all, ledger_group(f->ledger, slice_of_text("g")), f->now_ms);
    const struct modern_member *left = modern_group_next_member(g, NULL);
    assert_non_null(left);
    assert_true(slice_equal_text(left->id, "b"));
    assert_null(modern_group_next_member(g, left));
    assert_true(modern_group_wants_store(g));
    modern_group_end(g, KAFKA_NOT_COORDINATOR);
    modern_group_free(g);
}

TEST(a_member_whose_record_cannot_be_read_comes_again_and_that_is_said)
{
    const struct slice values[] = {
        slice_of("\0\0\0\0\0\2\0\0\0\0\0\2", 12),     /* cut short */
        slice_of("\0\1\0\0\0\2\0\0\0\0\0\1\1\0", 14), /* in version 1 */
        slice_of("\0\0\0\0\0\2\0\0\0\0\3\1\1\0", 14), /* in state 3 */
    };
    const struct coordinator_key key = { .kind = COORDINATOR_KEY_CURRENT_ASSIGNMENT,
                                         .current_assignment = { slice_of_text("g"),
                                                                 slice_of_text("a") } };
    struct crowd *f = *state;
    struct consumer *a = consumer(f, "a");
    f->trace.level_min = TRACE_WARN;
    for (size_t i = 0; i < sizeof values / sizeof *values; i++) {
        assert_int_equal(join(f, a), KAFKA_NONE);
        assert_int_equal(a->uses_n, 4);
        put_into_ledger(f->ledger, key, values[i]);
        f->traced[0] = '\0';
        take_over(f);
        assert_int_equal(beat(f, a), KAFKA_UNKNOWN_MEMBER_ID);
        assert_non_null(strstr(f->traced, "unreadable group record"));
        assert_non_null(strstr(f->traced, "kind=8"));
    }
}

TEST(an_epoch_that_cannot_be_read_does_not_go_back)
{
    const struct coordinator_key key = { .kind = COORDINATOR_KEY_CONSUMER_GROUP,
                                         .consumer_group = { slice_of_text("g") } };
    struct crowd *f = *state;
    join(f, consumer(f, "a"));
    join(f, consumer(f, "b"));
    int32_t before = facts(f).epoch;
    put_into_ledger(f->ledger, key, slice_of("\0\0\0", 3));
    take_over(f);
    calm(f, 3);
    assert_true(facts(f).epoch > before);
    assert_true(facts(f).is_stable);
    assert_int_equal(facts(f).members, 2);
}

/* Each that comes has the target made anew. If that looked for all members' matches again, this would take
 * hours. */
TEST(a_hard_pattern_is_looked_at_once_however_many_say_it)
{
    enum { MEMBERS = 200, TOPICS = 80 };
    struct crowd *f = *state;
    char name[64], id[16];
    f->all.members_max = MEMBERS;
    for (int i = 0; i < TOPICS; i++) {
        snprintf(name, sizeof name, "aaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaa%d", i);
        crowd_topic(f, name, (uint8_t)(i + 2), 1);
    }
    for (int i = 0; i < MEMBERS; i++) {
        snprintf(id, sizeof id, "%d", i);
        struct consumer *c = consumer(f, id);
        c->regex = "(a+)+(a+)+b|orders";
        c->topics[0] = NULL;
        assert_int_equal(join(f, c), KAFKA_NONE);
    }
    assert_int_equal(facts(f).epoch, MEMBERS + 1);
}

/* ---- static members ---- */

TEST(a_static_member_finds_its_partitions_when_it_is_back)
{
    struct crowd *f = *state;
    struct consumer *a = consumer(f, "a"), *b = consumer(f, "b"), *again = consumer(f, "a2");
    a->instance = again->instance = "one";
    join(f, a);
    join(f, b);
    calm(f, 3);
    int32_t epoch = facts(f).epoch;
    struct topic_partition had = a->uses[0];
    assert_int_equal(join(f, again), KAFKA_UNRELEASED_INSTANCE_ID);
    assert_int_equal(crowd_ask(f, a, MODERN_LEFT_FOR_A_WHILE), KAFKA_NONE);
    beat(f, b);
    assert_int_equal(b->uses_n, 2);
    assert_int_equal(join(f, again), KAFKA_NONE);
    assert_int_equal(again->uses_n, 2);
    assert_memory_equal(&again->uses[0], &had, sizeof had);
    assert_int_equal(facts(f).epoch, epoch);
    assert_int_equal(crowd_ask(f, a, epoch), KAFKA_FENCED_INSTANCE_ID);
    a->epoch = 0;
}

TEST(a_static_member_cannot_come_back_under_the_id_of_another)
{
    struct crowd *f = *state;
    struct consumer *a = consumer(f, "a"), *b = consumer(f, "b"), *again = consumer(f, "b");
    a->instance = again->instance = "one";
    join(f, a);
    join(f, b);
    calm(f, 3);
    assert_int_equal(crowd_ask(f, a, MODERN_LEFT_FOR_A_WHILE), KAFKA_NONE);
    assert_int_equal(join(f, again), KAFKA_UNRELEASED_INSTANCE_ID);
    a->epoch = 0;
}

TEST(a_static_member_that_does_not_come_back_is_out_after_its_session)
{
    struct crowd *f = *state;
    struct consumer *a = consumer(f, "a");
    a->instance = "one";
    join(f, a);
    crowd_ask(f, a, MODERN_LEFT_FOR_A_WHILE);
    pass(f, SESSION_MS);
    assert_string_equal(facts(f).state, "Empty");
}

/* ---- topics ---- */

TEST(partitions_that_a_topic_gets_are_assigned_with_the_next_heartbeat)
{
    struct crowd *f = *state;
    struct consumer *a = consumer(f, "a");
    join(f, a);
    crowd_topic(f, "other", 2, 3); /* nobody reads it */
    int32_t epoch = facts(f).epoch;
    beat(f, a);
    assert_int_equal(facts(f).epoch, epoch);
    crowd_topic(f, "orders", 1, 6);
    beat(f, a);
    assert_int_equal(a->uses_n, 6);
    assert_non_null(strstr(f->traced, "reason=topics_changed"));
}

TEST(an_assignment_for_which_there_was_no_memory_is_told_the_next_time)
{
    struct crowd *f = *state;
    struct consumer *a = consumer(f, "a");
    crowd_topic(f, "wide", 2, 250);
    a->topics[0] = "wide";
    f->request_bytes = 900;
    assert_int_equal(join(f, a), KAFKA_COORDINATOR_NOT_AVAILABLE);
    f->request_bytes = 0;
    assert_int_equal(join(f, a), KAFKA_NONE);
    assert_int_equal(a->uses_n, 250);
}

TEST(a_pattern_reads_topics_that_come_later)
{
    struct crowd *f = *state;
    struct consumer *a = consumer(f, "a");
    a->topics[0] = NULL;
    a->regex = "order.*|bills-[0-9]+";
    join(f, a);
    assert_int_equal(a->uses_n, 4);
    crowd_topic(f, "bills-7", 2, 3);
    crowd_topic(f, "my-bills-7", 3, 3); /* the whole name has to match */
    beat(f, a);
    assert_int_equal(a->uses_n, 7);
    assert_true(modern_group_patterns_may_match(f->g, slice_of_text("bills-7")));
    assert_false(modern_group_patterns_may_match(f->g, slice_of_text("my-bills-7")));
}

TEST(who_reads_something_else_gets_something_else)
{
    struct crowd *f = *state;
    struct consumer *a = consumer(f, "a");
    join(f, a);
    crowd_topic(f, "other", 2, 3);
    a->topics[0] = "other";
    beat(f, a); /* let go */
    beat(f, a);
    assert_int_equal(a->uses_n, 3);
    assert_non_null(strstr(f->traced, "reason=member_changed member=a"));
}

/* Kafka 4.4 does not wait for the one before the other either. */
TEST(who_reads_less_while_it_lets_go_lets_go_of_that_too)
{
    struct crowd *f = *state;
    struct consumer *a = consumer(f, "a"), *b = consumer(f, "b");
    crowd_topic(f, "other", 2, 1);
    a->topics[1] = "other";
    join(f, a);
    join(f, b);
    a->is_slow = true;
    beat(f, a); /* some of "orders" */
    const struct modern_member *m = modern_find(f->g, slice_of_text("a"));
    uint32_t revoking = m->revoking.n;
    assert_int_equal(m->state, MODERN_UNREVOKED);
    assert_true(partition_set_has(&m->assigned, topic_partition_of(images_uuid(2), 0)));
    a->topics[1] = NULL;
    beat(f, a);
    assert_int_equal(m->revoking.n, revoking + 1);
    assert_false(partition_set_has(&m->assigned, topic_partition_of(images_uuid(2), 0)));
    assert_int_equal(m->state, MODERN_UNREVOKED);
}

/* Its coordinator looks for what it matches once more, and ends before anybody else does. */
TEST(who_changes_its_pattern_while_it_lets_go_ends_no_coordinator)
{
    struct crowd *f = *state;
    struct consumer *a = consumer(f, "a"), *b = consumer(f, "b");
    a->topics[0] = NULL;
    a->regex = "order.*";
    join(f, a);
    join(f, b);
    a->is_slow = true;
    beat(f, a);
    a->regex = "ord.*";
    beat(f, a);
    assert_int_equal(modern_find(f->g, slice_of_text("a"))->state, MODERN_UNREVOKED);
    take_over(f);
    assert_int_equal(facts(f).members, 2);
}

TEST(who_reads_nothing_disturbs_nobody)
{
    struct crowd *f = *state;
    struct consumer *a = consumer(f, "a"), *b = consumer(f, "b");
    join(f, a);
    int32_t epoch = a->epoch;
    b->topics[0] = NULL;
    assert_int_equal(join(f, b), KAFKA_NONE);
    assert_int_equal(b->epoch, epoch);
    beat(f, a);
    assert_int_equal(a->epoch, epoch);
    b->topics[0] = "orders";
    beat(f, b);
    assert_int_equal(b->epoch, epoch + 1);
}

TEST(members_choose_the_assignor_by_majority)
{
    struct crowd *f = *state;
    struct consumer *a = consumer(f, "a"), *b = consumer(f, "b"), *c = consumer(f, "c");
    join(f, a);
    assert_string_equal(facts(f).assignor, "uniform");
    b->assignor = c->assignor = "range";
    a->assignor = "uniform";
    join(f, b);
    join(f, c);
    beat(f, a);
    assert_string_equal(facts(f).assignor, "range");
}

/* ---- stores ---- */

TEST(an_answer_waits_until_what_it_tells_is_stored)
{
    struct crowd *f = *state;
    struct consumer *a = consumer(f, "a"), *b = consumer(f, "b");
    f->holds_stores = true;
    assert_int_equal(join(f, a), WAITS);
    assert_int_equal(join(f, b), WAITS);
    crowd_stored(f, KAFKA_NONE);
    assert_int_equal(a->heard, KAFKA_NONE);
    assert_int_equal(b->heard, WAITS); /* came when the first store was on its way */
    crowd_stored(f, KAFKA_NONE);
    assert_int_equal(b->heard, KAFKA_NONE);
    assert_int_equal(f->stores, 2);
}

TEST(a_store_that_failed_is_made_good_by_the_next)
{
    struct crowd *f = *state;
    struct consumer *a = consumer(f, "a"), *b = consumer(f, "b");
    join(f, a);
    f->holds_stores = f->loses_stores = true;
    join(f, b);
    crowd_stored(f, KAFKA_COORDINATOR_NOT_AVAILABLE);
    assert_int_equal(b->heard, KAFKA_COORDINATOR_NOT_AVAILABLE);
    f->holds_stores = f->loses_stores = false;
    join(f, b);
    take_over(f);
    assert_int_equal(facts(f).members, 2);
    calm(f, 3);
    assert_int_equal(a->uses_n, 2);
    assert_int_equal(b->uses_n, 2);
}

/* All there is may be more than a batch can hold: then no store would ever go well again. */
TEST(after_a_store_that_failed_no_more_is_stored_than_was_in_it)
{
    struct crowd *f = *state;
    struct consumer *last = NULL;
    for (int i = 0; i < 12; i++) {
        char id[16];
        snprintf(id, sizeof id, "c%d", i);
        join(f, last = consumer(f, id));
    }
    calm(f, 4);
    f->holds_stores = f->loses_stores = true;
    last->topics[1] = "not there yet";
    beat(f, last);
    uint32_t failed = f->stored_together;
    crowd_stored(f, KAFKA_COORDINATOR_NOT_AVAILABLE);
    f->holds_stores = f->loses_stores = false;
    assert_int_equal(beat(f, last), KAFKA_NONE);
    assert_true(f->stored_together <= failed);
    take_over(f);
    assert_int_equal(facts(f).members, 12);
    calm(f, 3);
    assert_nobody_shares(f);
}

TEST(a_new_coordinator_goes_on_and_nobody_notices)
{
    struct crowd *f = *state;
    struct consumer *a = consumer(f, "a"), *b = consumer(f, "b");
    join(f, a);
    join(f, b);
    beat(f, a); /* is to let go */
    take_over(f);
    assert_string_equal(facts(f).state, "Reconciling");
    calm(f, 3);
    assert_int_equal(a->uses_n, 2);
    assert_int_equal(b->uses_n, 2);
    int32_t epoch = facts(f).epoch;
    take_over(f);
    assert_int_equal(beat(f, a), KAFKA_NONE);
    assert_int_equal(facts(f).epoch, epoch);
    assert_string_equal(facts(f).state, "Stable");
}

/* Whatever they do, no partition is ever used by two, and in the end each is used by one. */
static void walk_at_random(struct crowd *f, uint64_t seed, bool stores_fail)
{
    struct consumer *all[6];
    struct rng rng = { seed };
    f->fails = stores_fail ? &rng : NULL;
    for (int i = 0; i < 6; i++) {
        char id[16];
        snprintf(id, sizeof id, "c%d", i);
        all[i] = consumer(f, id);
    }
    for (int step = 0; step < 5000; step++) {
        struct consumer *c = all[rng_below(&rng, 6)];
        uint64_t dice = rng_below(&rng, 100);
        if (c->epoch <= 0) {
            assert_true(join(f, c) == KAFKA_NONE || stores_fail);
        } else if (dice < 4) {
            leave(f, c);
            c->epoch = 0;
        } else if (dice < 6) {
            take_over(f);
        } else if (beat(f, c) != KAFKA_NONE && c->heard != KAFKA_COORDINATOR_NOT_AVAILABLE) {
            /* it was out: it drops all, and comes again */
            c->epoch = 0;
            c->uses_n = 0;
        }
        assert_nobody_shares(f);
        if (dice == 99) pass(f, 1000);
    }
    uint32_t used = 0;
    f->fails = NULL;
    f->loses_stores = false;
    for (int i = 0; i < 6 && stores_fail; i++)
        if (all[i]->epoch <= 0) join(f, all[i]); /* some are in, and have not heard it */
    calm(f, 8);
    for (int i = 0; i < 6; i++) used += all[i]->epoch > 0 ? all[i]->uses_n : 0;
    assert_int_equal(used, 4);
}

TEST(whatever_they_do_nobody_shares_a_partition)
{
    walk_at_random(*state, 848, false);
}

TEST(stores_that_fail_make_nobody_share_a_partition)
{
    walk_at_random(*state, 849, true);
}

/* Versions before this one could leave that behind, and then each new coordinator ended its broker. */
TEST(who_has_what_another_has_in_the_ledger_comes_again)
{
    struct crowd *f = *state;
    struct consumer *a = consumer(f, "a");
    assert_int_equal(join(f, a), KAFKA_NONE);
    assert_int_equal(a->uses_n, 4);
    struct int32_array partitions = { .at = (int32_t[]){ 2 }, .n = 1 };
    struct current_assignment_value_partitions has = { .topic_id = a->uses[0].topic_id,
                                                       .partitions = partitions,
                                                       .assignment_epochs = partitions };
    struct current_assignment_value value = { .member_epoch = 2,
                                              .assigned_partitions = { .at = &has, .n = 1 } };
    struct consumer_member_value said;
    consumer_member_value_init(&said);
    said.instance_id = said.rack_id = said.subscribed_topic_regex = said.server_assignor =
        SLICE_NULL;
    struct slice g = slice_of_text("g"), ghost = slice_of_text("ghost");
    struct stored records[] = {
        { { .kind = COORDINATOR_KEY_CONSUMER_MEMBER, .consumer_member = { g, ghost } }, &said },
        { { .kind = COORDINATOR_KEY_CURRENT_ASSIGNMENT, .current_assignment = { g, ghost } },
          &value },
    };
    struct record_batch b;
    struct buf *bytes = batch_of(NULL, records, 2);
    assert_int_equal(record_batch_view(buf_slice(bytes), &b), STATUS_OK);
    assert_int_equal(ledger_apply(f->ledger, &b), STATUS_OK);
    buf_unref(bytes);
    take_over(f);
    assert_int_equal(beat(f, a), KAFKA_NONE);
    assert_int_equal(facts(f).members, 1);
}

/* It is cut off from the controllers, or has just started, and another coordinated before. */
TEST(a_new_coordinator_that_has_not_heard_of_a_topic_takes_it_from_nobody)
{
    static const struct topic_config defaults;
    struct crowd *f = *state;
    struct consumer *a = consumer(f, "a"), *b = consumer(f, "b");
    struct cluster *newer = f->cluster;
    crowd_topic(f, "new", 2, 3);
    a->topics[1] = "new";
    join(f, a);
    assert_int_equal(a->uses_n, 7);
    uint64_t version = f->version;
    f->version = 0;
    f->all.cluster = f->cluster = cluster_new(&defaults);
    crowd_topic(f, "orders", 1, 4);
    take_over(f);
    calm(f, 3);
    assert_int_equal(a->uses_n, 7);
    join(f, b);
    calm(f, 3);
    assert_int_equal(a->uses_n + b->uses_n, 7);
    cluster_free(f->cluster);
    f->all.cluster = f->cluster = newer;
    f->version = version;
    b->topics[1] = "new";
    calm(f, 5);
    assert_int_equal(a->uses_n + b->uses_n, 7);
    assert_nobody_shares(f);
}

/* Each new target is a look at all that all of them read: a thousand took 13 s of the loop. */
TEST(many_that_come_at_once_to_many_topics_share_a_target)
{
    enum { TOPICS = 1000, MEMBERS = 40 };
    static struct consumer *members[MEMBERS];
    static char names[TOPICS][16], ids[MEMBERS][16];
    struct crowd *f = *state;
    f->all.members_max = MEMBERS;
    for (int i = 0; i < TOPICS; i++) {
        struct err err;
        struct cluster_image x = images_delta(++f->version);
        snprintf(names[i], sizeof names[i], "t%d", i);
        images_add_topic(&x, &f->images, names[i], (uint8_t)i, 100000u + 10u * (unsigned)i, 1);
        x.topics.at[0].topic_id.bytes[3] = (uint8_t)(1 + i / 256);
        assert_int_equal(cluster_apply(f->cluster, &x, &err), STATUS_OK);
    }
    for (int i = 0; i < MEMBERS; i++) {
        snprintf(ids[i], sizeof ids[i], "m%d", i);
        members[i] = consumer(f, ids[i]);
        members[i]->topics[0] = NULL;
        members[i]->regex = "t.*";
        members[i]->is_slow = true; /* it need not remember them */
        assert_int_equal(join(f, members[i]), KAFKA_NONE);
        assert_true(members[i]->epoch > 0);
    }
    assert_int_equal(facts(f).epoch, MEMBERS + 1);
    assert_in_range(facts(f).target_epoch, 2, MEMBERS * 3 / 4);
    assert_int_equal(modern_find(f->g, slice_of_text(ids[MEMBERS - 1]))->target.n, 0);
    pass(f, 5000);
    assert_int_equal(beat(f, members[MEMBERS - 1]), KAFKA_NONE);
    assert_int_equal(facts(f).target_epoch, facts(f).epoch);
    assert_int_equal(modern_find(f->g, slice_of_text(ids[MEMBERS - 1]))->target.n,
                     TOPICS / MEMBERS);
}

/* They are looked for all the same: 500 members that named 8,000 took 25 s of the loop. */
TEST(many_that_name_topics_that_do_not_exist_share_a_target_too)
{
    enum { MEMBERS = 40, NAMES = 1000 };
    struct crowd *f = *state;
    char id[16];
    f->all.members_max = MEMBERS;
    for (int i = 0; i < MEMBERS; i++) {
        snprintf(id, sizeof id, "m%d", i);
        struct consumer *c = consumer(f, id);
        c->unknown = NAMES;
        assert_int_equal(join(f, c), KAFKA_NONE);
    }
    assert_int_equal(facts(f).epoch, MEMBERS + 1);
    assert_in_range(facts(f).target_epoch, 2, MEMBERS * 3 / 4);
    pass(f, 5000);
    calm(f, 3);
    assert_int_equal(facts(f).target_epoch, facts(f).epoch);
}

TEST_FIXTURE(crowd_setup, crowd_teardown)
