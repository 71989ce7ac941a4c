/* Members of the classic protocol among modern ones: with whom they can be, and what they are when they are left
 * to themselves. How clients change over is tested in unit/broker/handlers/test_modern_members.c. */
#include "tests/lib/c/test.h"
#include "tests/unit/broker/group/consumer/modern_crowd.h"

struct classic {
    struct classic_join join;
    struct join_group_request q;
    struct join_group_protocol protocols[2];
    int heard;
    int32_t generation;
};

static const struct classic_groups rules = { .session_timeout_min_ms = 1000,
                                             .session_timeout_max_ms = 60000 };

static void on_joined(struct classic_wait *w)
{
    struct classic *c = CONTAINER_OF(w, struct classic, join.wait);
    c->heard = c->join.a.error_code;
    c->generation = c->join.a.generation_id;
}

/* It reads the topic "new"; what it says under a protocol ends with the protocol's name. */
static struct join_group_protocol says(struct crowd *f, const char *protocol)
{
    [[gnu::nonstring]] static const char reads[15] = "\0\0\0\0\0\1\0\3new\xff\xff\xff\xff";
    size_t n = strlen(protocol);
    uint8_t *text = arena_alloc(&f->images, sizeof reads + n);
    memcpy(text, reads, sizeof reads);
    memcpy(text + sizeof reads, protocol, n);
    return (struct join_group_protocol){ slice_of_text(protocol),
                                         slice_of(text, sizeof reads + n) };
}

static int join_classic(struct crowd *f, struct classic *c, const char *id, const char *first,
                        const char *second)
{
    f->all.classic = &rules;
    *c = (struct classic){ .protocols = { says(f, first) }, .heard = WAITS };
    join_group_request_init(&c->q);
    if (second != NULL) c->protocols[1] = says(f, second);
    c->q.session_timeout_ms = 10000;
    c->q.member_id = slice_of_text(id);
    c->q.protocol_type = slice_of_text("consumer");
    c->q.protocols =
        (struct join_group_protocol_array){ c->protocols, second == NULL ? 1 : 2, false };
    c->join = (struct classic_join){ .wait.answer = on_joined,
                                     .q = &c->q,
                                     .version = 9,
                                     .client_id = slice_of_text("client"),
                                     .client_host = slice_of_text("/10.0.0.2") };
    modern_group_join(f->g, &c->join, f->now_ms);
    crowd_settle(f);
    return c->heard;
}

TEST(all_know_a_protocol_in_common)
{
    struct crowd *f = *state;
    struct classic a, b, c;
    assert_int_equal(join(f, consumer(f, "modern")), KAFKA_NONE);
    assert_int_equal(join_classic(f, &a, "a", "range", "sticky"), KAFKA_NONE);
    assert_int_equal(join_classic(f, &b, "b", "sticky", NULL), KAFKA_NONE);
    assert_int_equal(join_classic(f, &c, "c", "range", NULL), KAFKA_INCONSISTENT_GROUP_PROTOCOL);
    assert_int_equal(join_classic(f, &a, "a", "range", NULL), KAFKA_INCONSISTENT_GROUP_PROTOCOL);
    assert_int_equal(join_classic(f, &b, "b", "range", NULL),
                     KAFKA_NONE); /* it alone has to agree */
}

TEST(left_to_themselves_they_go_on_by_it_in_the_generation_that_they_know)
{
    struct crowd *f = *state;
    struct consumer *modern = consumer(f, "modern");
    struct group_metadata_value value;
    struct classic a, b;
    struct arena arena;
    assert_int_equal(join(f, modern), KAFKA_NONE);
    assert_int_equal(join_classic(f, &a, "a", "range", "sticky"), KAFKA_NONE);
    assert_int_equal(join_classic(f, &b, "b", "sticky", NULL), KAFKA_NONE);
    assert_false(modern_group_is_all_classic(f->g));
    assert_int_equal(leave(f, modern), KAFKA_NONE);
    assert_true(modern_group_is_all_classic(f->g));
    arena_init(&arena, MIB(1));
    modern_group_as_classic(f->g, &arena, &value);
    assert_int_equal(value.generation, b.generation);
    assert_true(slice_equal_text(value.protocol, "sticky"));
    assert_true(slice_equal_text(value.leader, "a"));
    assert_int_equal(value.members.n, 2);
    for (int i = 0; i < 2; i++)
        assert_true(slice_equal(value.members.at[i].subscription, says(f, "sticky").metadata));
    arena_close(&arena);
}

static int hear_classic(struct crowd *f, const struct classic *c)
{
    struct heartbeat_request q;
    heartbeat_request_init(&q);
    q.member_id = c->q.member_id;
    q.generation_id = c->generation;
    int heard = modern_group_hear(f->g, &q, f->now_ms);
    crowd_settle(f);
    return heard;
}

/* It cannot tell them that topic's name: who came again would lose it. */
TEST(a_new_coordinator_that_has_not_heard_of_a_topic_calls_nobody_again)
{
    static const struct topic_config defaults;
    struct crowd *f = *state;
    struct cluster *newer = f->cluster;
    struct classic a;
    crowd_topic(f, "new", 2, 3);
    assert_int_equal(join(f, consumer(f, "modern")), KAFKA_NONE);
    assert_int_equal(join_classic(f, &a, "a", "range", NULL), KAFKA_NONE);
    assert_int_equal(hear_classic(f, &a), KAFKA_NONE);
    uint64_t version = f->version;
    f->version = 0;
    f->all.cluster = f->cluster = cluster_new(&defaults);
    crowd_topic(f, "orders", 1, 4);
    take_over(f);
    assert_int_equal(hear_classic(f, &a), KAFKA_NONE);
    cluster_free(f->cluster);
    f->all.cluster = f->cluster = newer;
    f->version = version;
    assert_int_equal(hear_classic(f, &a), KAFKA_NONE);
    crowd_topic(f, "new", 2, 4);
    assert_int_equal(hear_classic(f, &a), KAFKA_REBALANCE_IN_PROGRESS);
}

TEST_FIXTURE(crowd_setup, crowd_teardown)
