#include <stdlib.h>
#include <string.h>

#include "common/base/rng.h"
#include "controller/plan/balance.h"
#include "tests/lib/c/test.h"

enum { BROKERS_MAX = 10, PARTITIONS = 300, HOT = 10, HOT_RATE = 10 << 20, COLD_RATE = 2 << 10 };

struct cluster {
    struct balance plan;
    struct balance_broker brokers[BROKERS_MAX];
    struct balance_partition partitions[PARTITIONS];
    uint64_t rates[PARTITIONS]; /* that are written; as much is read */
    struct rng rng;
};

/* Placed as a new topic is. The hot partitions are as concentrated as they can be, or drawn at random. */
static struct cluster *cluster_new(size_t brokers_n, uint64_t seed)
{
    struct cluster *c = calloc(1, sizeof *c);
    struct placement_broker places[BROKERS_MAX];
    assert_non_null(c);
    c->rng.state = seed;
    c->plan = (struct balance){ .brokers = c->brokers,
                                .brokers_n = brokers_n,
                                .partitions = c->partitions,
                                .partitions_n = PARTITIONS,
                                .evens_out = true,
                                .disk_tolerance_bytes = 4 << 20,
                                .traffic_tolerance = 1 << 20 };
    for (size_t i = 0; i < brokers_n; i++) {
        int32_t id = (int32_t)i + 1;
        places[i] = (struct placement_broker){ .node_id = id, .rack = "", .usable = true };
        c->brokers[i] =
            (struct balance_broker){ .node_id = id, .rack = "", .room_bytes = UINT64_MAX };
    }
    for (size_t i = 0; i < PARTITIONS; i++) {
        placement_choose(places, brokers_n, 3, &c->partitions[i].from);
        c->rates[i] = COLD_RATE;
    }
    for (size_t hot = 0; hot < HOT;) {
        size_t i = rng_below(&c->rng, PARTITIONS);
        if (c->rates[i] == HOT_RATE || (seed == 0 && c->partitions[i].from.brokers[0] != 1))
            continue;
        c->rates[i] = HOT_RATE;
        hot++;
    }
    return c;
}

enum duration { BURST, LASTING };

/* Plans with measurements that are up to 3 % off, and carries the plan out. Returns the changes. */
static size_t rebalance(struct cluster *c, enum duration duration, size_t *copies)
{
    size_t changes = 0;
    for (size_t i = 0; i < PARTITIONS; i++) {
        uint64_t *traffic = c->partitions[i].traffic;
        uint64_t written = c->rates[i] * (970 + rng_below(&c->rng, 61)) / 1000;
        traffic[BALANCE_SERVED_RECENTLY] = 2 * written;
        traffic[BALANCE_SERVED_LASTINGLY] = duration == LASTING ? 2 * written : 0;
        traffic[BALANCE_WRITTEN_LASTINGLY] = duration == LASTING ? written : 0;
    }
    balance_plan(&c->plan);
    *copies = 0;
    for (struct balance_partition *p = c->partitions; p < c->partitions + PARTITIONS; p++) {
        changes += p->reason != BALANCE_UNCHANGED;
        *copies += balance_copies(p);
        p->from = p->to;
    }
    return changes;
}

/* The most hot partitions that one broker has in the first `positions` of their assignments. */
static size_t most_hot(const struct cluster *c, size_t positions)
{
    size_t hot[BROKERS_MAX + 1] = { 0 }, most = 0;
    for (size_t i = 0; i < PARTITIONS; i++)
        for (size_t j = 0; j < positions && c->rates[i] == HOT_RATE; j++)
            if (++hot[c->partitions[i].from.brokers[j]] > most) most++;
    return most;
}

static size_t rounded_up(size_t total, size_t parts)
{
    return (total + parts - 1) / parts;
}

static void assert_counts_are_even(const struct balance *b)
{
    for (size_t i = 0; i < b->brokers_n; i++)
        for (size_t j = 0; j < b->brokers_n; j++) {
            assert_true(b->brokers[i].after.replicas <= b->brokers[j].after.replicas + 1);
            assert_true(b->brokers[i].after.leaders <= b->brokers[j].after.leaders + 1);
        }
}

/* With 3 to 6 or 10 brokers, the best spread of ten partitions is within 1.2 times the mean. */
TEST(ten_hot_partitions_get_the_best_spread_and_then_nothing_moves)
{
    for (size_t brokers = 3; brokers <= BROKERS_MAX; brokers++)
        for (uint64_t seed = 0; seed < 8; seed++) {
            struct cluster *c = cluster_new(brokers, seed);
            size_t copies;
            rebalance(c, LASTING, &copies);
            assert_counts_are_even(&c->plan);
            assert_int_equal(most_hot(c, 1), rounded_up(HOT, brokers));
            assert_true(most_hot(c, 3) <= rounded_up(3 * HOT, brokers) ||
                        10 * most_hot(c, 3) * brokers <= 12 * 3 * HOT);
            for (int round = 0; round < 5; round++)
                assert_int_equal(rebalance(c, LASTING, &copies), 0);
            free(c);
        }
}

TEST(a_burst_moves_leaderships_but_copies_nothing)
{
    for (size_t brokers = 3; brokers <= BROKERS_MAX; brokers++) {
        struct cluster *c = cluster_new(brokers, 0);
        size_t copies;
        rebalance(c, BURST, &copies);
        assert_int_equal(copies, 0);
        assert_true(most_hot(c, 1) <= rounded_up(HOT, 3));
        free(c);
    }
}

TEST(nothing_is_copied_if_leaderships_suffice)
{
    struct cluster *c = cluster_new(3, 0);
    size_t copies;
    assert_int_equal(rebalance(c, LASTING, &copies), 2 * 6);
    assert_int_equal(copies, 0);
    free(c);
}

TEST(a_leadership_passes_through_a_third_broker_if_two_have_no_partition_in_common)
{
    struct cluster *c = cluster_new(3, 1);
    static const struct placement assignments[] = {
        { { 1, 2 }, 2 }, { { 1, 2 }, 2 }, { { 1, 2 }, 2 }, { { 2, 3 }, 2 }, { { 2, 3 }, 2 },
        { { 2, 1 }, 2 }, { { 3, 2 }, 2 }, { { 3, 2 }, 2 }, { { 3, 2 }, 2 },
    };
    static const uint64_t rates[] = { 1, 1, 1, 1, 1, 0, 1, 0, 0 };
    c->plan.partitions_n = sizeof rates / sizeof *rates;
    c->brokers[0].room_bytes = c->brokers[2].room_bytes = 1; /* so that the counts stay apart */
    for (size_t i = 0; i < c->plan.partitions_n; i++)
        c->partitions[i] = (struct balance_partition){
            .from = assignments[i],
            .size_bytes = 1,
            .traffic[BALANCE_SERVED_RECENTLY] = rates[i] * HOT_RATE,
        };
    balance_plan(&c->plan);
    for (size_t i = 0; i < 3; i++)
        assert_int_equal(c->brokers[i].after.traffic[BALANCE_SERVED_RECENTLY], 2 * HOT_RATE);
    free(c);
}

TEST(traffic_below_the_tolerance_moves_nothing)
{
    struct cluster *c = cluster_new(5, 0);
    size_t copies;
    c->plan.traffic_tolerance = (uint64_t)2 * HOT * HOT_RATE;
    assert_int_equal(rebalance(c, LASTING, &copies), 0);
    free(c);
}

TEST(a_replica_that_is_too_large_for_its_traffic_is_not_copied)
{
    struct cluster *c = cluster_new(6, 0);
    size_t copies;
    for (size_t i = 0; i < PARTITIONS; i++) c->partitions[i].size_bytes = (uint64_t)10 << 40;
    rebalance(c, LASTING, &copies);
    assert_int_equal(copies, 0);
    free(c);
}

TEST(even_disks_and_even_traffic_do_not_undo_each_other)
{
    for (uint64_t seed = 0; seed < 12; seed++) {
        struct cluster *c = cluster_new(4 + seed % 3, seed);
        size_t copies, rounds = 0;
        for (size_t i = 0; i < PARTITIONS; i++)
            c->partitions[i].size_bytes = (1 + rng_below(&c->rng, 20))
                                          << (c->rates[i] == HOT_RATE ? 32 : 26);
        while (rebalance(c, LASTING, &copies) > 0) assert_true(++rounds < 5);
        for (int round = 0; round < 5; round++) assert_int_equal(rebalance(c, LASTING, &copies), 0);
        assert_int_equal(most_hot(c, 1), rounded_up(HOT, c->plan.brokers_n));
        free(c);
    }
}

TEST(a_broker_that_is_low_on_disk_gets_no_leadership)
{
    struct cluster *c = cluster_new(3, 0);
    size_t copies;
    c->brokers[2].room_bytes = 0;
    rebalance(c, LASTING, &copies);
    assert_int_equal(most_hot(c, 1), HOT / 2);
    assert_true(c->brokers[2].after.traffic[BALANCE_SERVED_RECENTLY] < HOT_RATE);
    free(c);
}
