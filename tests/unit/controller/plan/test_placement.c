#include <string.h>
#include <time.h>

#include "controller/plan/placement.h"
#include "tests/lib/c/test.h"

/* n brokers 1..n; racks: one character each, '-' = none. */
static size_t brokers_in(const char *racks, struct placement_broker out[])
{
    static const char *const names[] = { ['a'] = "a", ['b'] = "b", ['c'] = "c", ['-'] = "" };
    size_t n = strlen(racks);
    for (size_t i = 0; i < n; i++)
        out[i] = (struct placement_broker){ .node_id = (int32_t)i + 1,
                                            .rack = names[(unsigned char)racks[i]],
                                            .usable = true };
    return n;
}

static void assert_placement(const struct placement *p, size_t n, const int32_t *expected)
{
    assert_int_equal(p->n, n);
    for (size_t i = 0; i < n; i++) assert_int_equal(p->brokers[i], expected[i]);
}

#define EXPECT(p, ...)                                                                             \
    assert_placement(p, sizeof((int32_t[]){ __VA_ARGS__ }) / sizeof(int32_t),                      \
                     (int32_t[]){ __VA_ARGS__ })

TEST(different_racks_come_before_fewer_replicas)
{
    struct placement_broker b[4];
    size_t n = brokers_in("aabb", b);
    b[0].replicas = 10, b[1].replicas = 11, b[2].replicas = 50, b[3].replicas = 51;
    struct placement p;
    placement_choose(b, n, 2, &p);
    EXPECT(&p, 1, 3);
}

TEST(within_one_rack_the_emptiest_broker_is_taken)
{
    struct placement_broker b[4];
    size_t n = brokers_in("aaaa", b);
    b[0].replicas = 3, b[1].replicas = 1, b[2].replicas = 2, b[3].replicas = 0;
    struct placement p;
    placement_choose(b, n, 3, &p);
    EXPECT(&p, 4, 2, 3);
}

TEST(a_rack_is_used_twice_only_when_all_are_used_once)
{
    struct placement_broker b[5];
    size_t n = brokers_in("aaabc", b);
    struct placement p;
    placement_choose(b, n, 5, &p);
    EXPECT(&p, 1, 4, 5, 2, 3);
}

TEST(brokers_without_a_rack_count_as_racks_of_their_own)
{
    struct placement_broker b[4];
    size_t n = brokers_in("a--a", b);
    struct placement p;
    placement_choose(b, n, 3, &p);
    EXPECT(&p, 1, 2, 3);
}

TEST(leaders_and_replicas_are_spread_over_many_partitions)
{
    struct placement_broker b[5];
    size_t n = brokers_in("-----", b);
    struct placement p;
    for (int i = 0; i < 50; i++) placement_choose(b, n, 3, &p);
    for (size_t i = 0; i < n; i++) {
        assert_int_equal(b[i].replicas, 30);
        assert_int_equal(b[i].leaders, 10);
    }
}

TEST(leaders_are_spread_although_every_broker_has_every_partition)
{
    struct placement_broker b[3];
    size_t n = brokers_in("abc", b);
    int led[4] = { 0 };
    struct placement p;
    for (int i = 0; i < 9; i++) {
        placement_choose(b, n, 3, &p);
        led[p.brokers[0]]++;
    }
    assert_int_equal(led[1], 3);
    assert_int_equal(led[2], 3);
    assert_int_equal(led[3], 3);
}

static void assert_topic_is_spread(struct placement_broker *b, size_t n, int replication)
{
    uint32_t led[8] = { 0 };
    struct placement p;
    placement_begin_topic(b, n);
    for (size_t i = 0; i < 4 * n; i++) {
        placement_choose(b, n, replication, &p);
        led[p.brokers[0]]++;
    }
    for (size_t i = 1; i <= n; i++) assert_int_equal(led[i], 4);
}

TEST(a_topics_leaders_are_spread_although_one_broker_is_empty)
{
    for (size_t n = 3; n <= 7; n++)
        for (int replication = 1; replication <= 3; replication++) {
            struct placement_broker b[7];
            brokers_in("-------", b);
            for (size_t i = 1; i < n; i++) b[i].replicas = 300, b[i].leaders = 100;
            assert_topic_is_spread(b, n, replication);
        }
}

TEST(an_added_partition_is_led_by_a_broker_that_leads_least_of_its_topic)
{
    struct placement_broker b[3];
    size_t n = brokers_in("---", b);
    struct placement p;
    b[1].leaders = 100, b[2].leaders = 50;
    placement_count_in_topic(b, n, &(struct placement){ .brokers = { 1, 2, 3 }, .n = 3 });
    placement_choose(b, n, 3, &p);
    assert_int_equal(p.brokers[0], 3);
}

/* Whoever places them hears nobody meanwhile, and leads no more after an election timeout. */
TEST(the_largest_topic_is_placed_on_very_many_brokers_in_no_time)
{
    enum { BROKERS = 400 };
    static const char *const racks[] = { "a", "b", "c" };
    static struct placement_broker b[BROKERS];
    struct placement p;
    for (int32_t i = 0; i < BROKERS; i++)
        b[i] = (struct placement_broker){ .node_id = i, .rack = racks[i % 3], .usable = true };
    clock_t begun = clock();
    for (int i = 0; i < LIMIT_PARTITIONS_PER_TOPIC; i++) placement_choose(b, BROKERS, 3, &p);
    assert_true(clock() - begun < 4 * CLOCKS_PER_SEC); /* sanitizers take most of it */
}

TEST(brokers_that_are_away_take_nothing)
{
    struct placement_broker b[3];
    size_t n = brokers_in("abc", b);
    b[0].usable = false;
    struct placement p;
    placement_choose(b, n, 2, &p);
    EXPECT(&p, 2, 3);
    assert_int_equal(b[0].replicas, 0);
}

TEST(extending_keeps_what_stands_and_its_racks_in_mind)
{
    struct placement_broker b[4];
    size_t n = brokers_in("aabb", b);
    struct placement p = { .brokers = { 2 }, .n = 1 };
    placement_extend(b, n, 3, &p);
    EXPECT(&p, 2, 3, 1);
}

TEST(extending_stops_short_when_brokers_run_out)
{
    struct placement_broker b[2];
    size_t n = brokers_in("ab", b);
    struct placement p = { .brokers = { 1 }, .n = 1 };
    placement_extend(b, n, 3, &p);
    EXPECT(&p, 1, 2);
}

TEST(the_wish_is_the_largest_odd_number_up_to_three)
{
    assert_int_equal(placement_replication(-1, 0), 0);
    assert_int_equal(placement_replication(-1, 1), 1);
    assert_int_equal(placement_replication(-1, 2), 1);
    assert_int_equal(placement_replication(-1, 3), 3);
    assert_int_equal(placement_replication(-1, 9), 3);
    assert_int_equal(placement_replication(2, 9), 2);
    assert_int_equal(placement_replication(4, 9), 4);
}

TEST(impossible_numbers_are_refused_with_kafkas_codes)
{
    static const struct {
        int partitions, wish;
        size_t brokers;
        enum placement_error expected;
        const char *says;
    } rows[] = {
        { 1, 3, 3, PLACEMENT_OK, NULL },
        { 1, 2, 3, PLACEMENT_OK, NULL },
        { 1, 4, 5, PLACEMENT_OK, NULL },
        { 1, -1, 1, PLACEMENT_OK, NULL },
        { 10000, -1, 1, PLACEMENT_OK, NULL },
        { 0, 1, 3, PLACEMENT_INVALID_PARTITIONS, "between 1 and 10000, not 0" },
        { -1, 1, 3, PLACEMENT_INVALID_PARTITIONS, "not -1" },
        { 10001, 1, 3, PLACEMENT_INVALID_PARTITIONS, "not 10001" },
        { 1, 0, 3, PLACEMENT_INVALID_REPLICATION, "between 1 and 5" },
        { 1, -2, 3, PLACEMENT_INVALID_REPLICATION, "not -2" },
        { 1, 6, 9, PLACEMENT_INVALID_REPLICATION, "not 6" },
        { 1, 3, 2, PLACEMENT_INVALID_REPLICATION, "3 larger than available brokers: 2" },
        { 1, -1, 0, PLACEMENT_INVALID_REPLICATION, "No broker is available" },
        { 1, 1, 0, PLACEMENT_INVALID_REPLICATION, "No broker is available" },
    };
    for (size_t i = 0; i < sizeof rows / sizeof rows[0]; i++) {
        struct err why = { "" };
        enum placement_error got =
            placement_check(rows[i].partitions, rows[i].wish, rows[i].brokers, &why);
        assert_int_equal(got, rows[i].expected);
        if (rows[i].says != NULL) assert_non_null(strstr(why.text, rows[i].says));
    }
}

TEST(an_assignment_by_hand_names_known_brokers_once)
{
    struct placement_broker b[3];
    size_t n = brokers_in("abc", b);
    struct err why;
    assert_int_equal(placement_check_assignment((int32_t[]){ 3, 1 }, 2, b, n, &why), PLACEMENT_OK);
    assert_int_equal(placement_check_assignment((int32_t[]){ 1, 1 }, 2, b, n, &why),
                     PLACEMENT_INVALID_ASSIGNMENT);
    assert_non_null(strstr(why.text, "named twice"));
    assert_int_equal(placement_check_assignment((int32_t[]){ 7 }, 1, b, n, &why),
                     PLACEMENT_INVALID_ASSIGNMENT);
    assert_non_null(strstr(why.text, "Broker 7 is not known"));
    b[1].usable = false;
    assert_int_equal(placement_check_assignment((int32_t[]){ 2 }, 1, b, n, &why),
                     PLACEMENT_INVALID_ASSIGNMENT);
    assert_non_null(strstr(why.text, "not available"));
    assert_int_equal(placement_check_assignment(NULL, 0, b, n, &why), PLACEMENT_INVALID_ASSIGNMENT);
}
