/* The work that large groups and expensive patterns cause. It is counted, never timed. */
#include "tests/lib/c/test.h"
#include "tests/unit/broker/group/consumer/modern_crowd.h"

enum { LARGE = 40 };

/* Makes the consumers join within one millisecond. Returns how many targets were computed. */
static int join_many(struct crowd *f, int n)
{
    int targets = 0;
    f->all.members_max = UINT32_MAX;
    for (int i = 0; i < n; i++) {
        char id[16];
        int32_t before = facts(f).target_epoch;
        snprintf(id, sizeof id, "m%d", i);
        assert_int_equal(join(f, consumer(f, id)), KAFKA_NONE);
        assert_true(f->consumers->epoch > 0);
        targets += facts(f).target_epoch != before;
    }
    return targets;
}

static void converge(struct crowd *f)
{
    pass(f, 5000);
    calm(f, 3);
    assert_string_equal(facts(f).state, "Stable");
}

static uint32_t partitions_in_use(const struct crowd *f)
{
    uint32_t n = 0;
    for (const struct consumer *c = f->consumers; c != NULL; c = c->next) n += c->uses_n;
    return n;
}

TEST(burst_of_joins_computes_a_bounded_number_of_targets)
{
    struct crowd *f = *state;
    assert_in_range(join_many(f, 500), 1, LARGE);
    converge(f);
    assert_int_equal(partitions_in_use(f), 4);
}

TEST(leaves_between_heartbeats_share_a_target)
{
    struct crowd *f = *state;
    join_many(f, 200);
    converge(f);
    pass(f, 5000);
    struct consumer *stays = f->consumers, *leaves = stays->next;
    int targets = 0;
    for (int i = 0; i < 100; i++, leaves = leaves->next) {
        int32_t before = facts(f).target_epoch;
        leave(f, leaves);
        beat(f, stays);
        targets += facts(f).target_epoch != before;
    }
    assert_int_equal(targets, 1);
    converge(f);
    assert_int_equal(partitions_in_use(f), 4);
}

TEST(subscription_changes_share_a_target_but_take_effect_at_once)
{
    struct crowd *f = *state;
    crowd_topic(f, "other", 2, 6);
    join_many(f, LARGE);
    pass(f, 5000);
    calm(f, 3); /* the next target is due in a second */
    int32_t target_epoch = facts(f).target_epoch;
    for (struct consumer *c = f->consumers; c != NULL; c = c->next) c->topics[0] = "other";
    calm(f, 1);
    assert_int_equal(facts(f).target_epoch, target_epoch);
    assert_int_equal(partitions_in_use(f), 0);
    take_over(f);
    converge(f);
    assert_int_equal(partitions_in_use(f), 6);
}

TEST(store_needs_memory_only_for_the_members_that_changed)
{
    struct crowd *f = *state;
    struct stored *records;
    struct arena small;
    uint32_t n;
    join_many(f, 500);
    f->holds_stores = true;
    join(f, consumer(f, "first"));
    join(f, consumer(f, "second"));
    modern_group_stored(f->g, f->store, KAFKA_NONE, f->now_ms);
    arena_init(&small, KIB(16));
    modern_group_store(f->g, 0, &small, &records, &n);
    assert_int_equal(n, 3); /* the group epoch, and the second member's metadata and assignment */
    arena_close(&small);
}

static struct consumer *pattern_consumer(struct crowd *f, const char *id, const char *pattern)
{
    struct consumer *c = consumer(f, id);
    c->topics[0] = NULL;
    c->regex = pattern;
    return c;
}

static void add_long_topics(struct crowd *f, int first_id, int n)
{
    for (int id = first_id; id < first_id + n; id++) {
        char name[128];
        snprintf(name, sizeof name, "customer-notification-service-%070d.commands", id);
        crowd_topic(f, name, (uint8_t)id, 1);
    }
}

TEST(pattern_keeps_its_topics_when_many_unrelated_topics_appear)
{
    struct crowd *f = *state;
    struct consumer *a = pattern_consumer(f, "a", "([a-z0-9]+-?)+\\.events");
    add_long_topics(f, 2, 110);
    crowd_topic(f, "payments.events", 200, 3);
    join(f, a);
    assert_int_equal(a->uses_n, 3);
}

TEST(pattern_does_not_match_the_copy_of_a_deleted_topic)
{
    struct crowd *f = *state;
    struct consumer *a = pattern_consumer(f, "a", ".*events");
    crowd_topic(f, "payments.events", 200, 3);
    crowd_topic(f, "__deleted.20270104-141804.payments.events", 201, 2);
    join(f, a);
    assert_int_equal(a->uses_n, 3);
}

static int run_alarms_until_assigned(struct crowd *f)
{
    int steps = 0;
    for (; facts(f).target_epoch != facts(f).epoch; steps++)
        pass(f, modern_group_deadline_ms(f->g) - f->now_ms);
    return steps;
}

TEST(expensive_pattern_is_matched_in_steps_while_members_keep_their_partitions)
{
    struct crowd *f = *state;
    struct consumer *a = pattern_consumer(f, "a", "x{1000}y{1000}z{1000}|orders|late");
    add_long_topics(f, 2, 100);
    assert_int_equal(join(f, a), KAFKA_NONE);
    assert_int_equal(a->uses_n, 0);
    take_over(f); /* what was stored meanwhile is a valid group */
    assert_int_equal(beat(f, a), KAFKA_NONE);
    assert_true(run_alarms_until_assigned(f) > 1);
    beat(f, a);
    assert_int_equal(a->uses_n, 4);

    crowd_topic(f, "late", 200, 1);
    for (int id = 102; a->uses_n == 4; id++) { /* the metadata keeps changing */
        assert_true(id < 150);
        add_long_topics(f, id, 1);
        pass(f, 10);
        beat(f, a);
    }
    assert_int_equal(a->uses_n, 5);
}

/* Replaces the member's stored pattern, as if an earlier version had accepted it. */
static void store_pattern(struct crowd *f, const struct consumer *c, const char *pattern)
{
    struct consumer_member_value value;
    struct record_batch batch;
    consumer_member_value_init(&value);
    value.subscribed_topic_regex = slice_of_text(pattern);
    struct stored record = { .key = { .kind = COORDINATOR_KEY_CONSUMER_MEMBER,
                                      .consumer_member = { slice_of_text("g"),
                                                           slice_of_text(c->id) } },
                             .value = &value };
    struct buf *bytes = batch_of(NULL, &record, 1);
    assert_int_equal(record_batch_view(buf_slice(bytes), &batch), STATUS_OK);
    assert_int_equal(ledger_apply(f->ledger, &batch), STATUS_OK);
    buf_unref(bytes);
}

TEST(stored_perl_pattern_keeps_its_topics_and_logs_a_warning)
{
    struct crowd *f = *state;
    struct consumer *a = pattern_consumer(f, "a", "ord.*"), *b = pattern_consumer(f, "b", "ord.*");
    join(f, a);
    join(f, b);
    calm(f, 3);
    store_pattern(f, a, "(?!_)ord.*");
    store_pattern(f, b, "(?!_)ord.*");
    a->regex = b->regex = NULL;
    take_over(f);
    assert_non_null(strstr(f->traced, "not valid RE2"));
    assert_true(modern_group_has_pattern(f->g, slice_of_text("a"), slice_of_text("(?!_)ord.*")));
    crowd_topic(f, "unrelated", 2, 1);
    leave(f, b);
    calm(f, 3);
    assert_int_equal(a->uses_n, 4);
}

TEST_FIXTURE(crowd_setup, crowd_teardown)
