#include <stdlib.h>
#include <string.h>

#include "common/base/rng.h"
#include "controller/plan/balance.h"
#include "tests/lib/c/test.h"

enum { BROKERS_MAX = 12 };

/* Brokers 1 to n, one character for each: its rack, or '-' for none. */
static struct balance cluster_of(const char *racks, size_t partitions_max)
{
    static const char *const names[] = { ['a'] = "a", ['b'] = "b", ['c'] = "c", ['-'] = "" };
    struct balance b = { .brokers_n = strlen(racks), .evens_out = true, .disk_tolerance_bytes = 1 };
    b.brokers = calloc(b.brokers_n, sizeof *b.brokers);
    b.partitions = calloc(partitions_max, sizeof *b.partitions);
    assert_true(b.brokers != NULL && b.partitions != NULL);
    for (size_t i = 0; i < b.brokers_n; i++)
        b.brokers[i] = (struct balance_broker){ .node_id = (int32_t)i + 1,
                                                .rack = names[(unsigned char)racks[i]],
                                                .room_bytes = UINT64_MAX };
    return b;
}

static void cluster_free(struct balance *b)
{
    free(b->brokers);
    free(b->partitions);
}

/* `brokers` has one digit for each replica. */
static struct balance_partition *add(struct balance *b, const char *brokers, uint64_t size_bytes)
{
    struct balance_partition *p = &b->partitions[b->partitions_n++];
    p->size_bytes = size_bytes;
    for (; *brokers != '\0'; brokers++) p->from.brokers[p->from.n++] = *brokers - '0';
    return p;
}

static void add_topic_on_three(struct balance *b, uint32_t topic, size_t partitions)
{
    static const char *const rotations[] = { "123", "231", "312" };
    for (size_t i = 0; i < partitions; i++) add(b, rotations[i % 3], 100)->topic = topic;
}

static size_t copies_of(const struct balance *b)
{
    size_t copies = 0;
    for (size_t i = 0; i < b->partitions_n; i++) copies += balance_copies(&b->partitions[i]);
    return copies;
}

static size_t changes_of(const struct balance *b)
{
    size_t changes = 0;
    for (size_t i = 0; i < b->partitions_n; i++)
        changes += b->partitions[i].reason != BALANCE_UNCHANGED;
    return changes;
}

static void assert_even(const struct balance *b)
{
    for (size_t i = 0; i < b->brokers_n; i++)
        for (size_t j = 0; j < b->brokers_n; j++) {
            assert_true(b->brokers[i].after.replicas <= b->brokers[j].after.replicas + 1);
            assert_true(b->brokers[i].after.leaders <= b->brokers[j].after.leaders + 1);
        }
}

static size_t racks_of(const struct balance *b, const struct placement *p)
{
    size_t racks = 0;
    for (size_t i = 0; i < p->n; i++) {
        const char *rack = b->brokers[p->brokers[i] - 1].rack;
        bool is_new = true;
        for (size_t j = 0; j < i; j++) {
            assert_int_not_equal(p->brokers[i], p->brokers[j]);
            if (rack[0] != '\0' && strcmp(rack, b->brokers[p->brokers[j] - 1].rack) == 0)
                is_new = false;
        }
        racks += is_new;
    }
    return racks;
}

static void carry_out_and_plan_again(struct balance *b)
{
    for (size_t i = 0; i < b->partitions_n; i++) b->partitions[i].from = b->partitions[i].to;
    balance_plan(b);
}

TEST(two_new_brokers_get_their_share_of_each_topic_with_the_fewest_copies)
{
    struct balance b = cluster_of("-----", 30);
    add_topic_on_three(&b, 0, 15);
    add_topic_on_three(&b, 1, 15);
    balance_plan(&b);
    assert_even(&b);
    assert_int_equal(copies_of(&b), 2 * 18);
    for (int32_t broker = 1; broker <= 5; broker++) {
        size_t of_first_topic = 0;
        for (size_t i = 0; i < 15; i++)
            of_first_topic += placement_has(&b.partitions[i].to, broker);
        assert_in_range(of_first_topic, 8, 10);
    }
    cluster_free(&b);
}

TEST(a_partition_in_one_rack_is_spread_although_the_counts_are_even)
{
    struct balance b = cluster_of("aabb", 2);
    add(&b, "12", 100);
    add(&b, "34", 100);
    balance_plan(&b);
    assert_int_equal(racks_of(&b, &b.partitions[0].to), 2);
    assert_int_equal(racks_of(&b, &b.partitions[1].to), 2);
    assert_even(&b);
    cluster_free(&b);
}

TEST(racks_outrank_even_counts)
{
    struct balance b = cluster_of("abccc", 6);
    add_topic_on_three(&b, 0, 6);
    balance_plan(&b);
    for (size_t i = 0; i < 5; i++) assert_int_equal(b.brokers[i].after.replicas, i < 2 ? 6 : 2);
    cluster_free(&b);
}

TEST(large_replicas_are_exchanged_for_small_ones_until_disks_are_even)
{
    struct balance b = cluster_of("--", 8);
    for (int i = 0; i < 4; i++) add(&b, "1", 1000);
    for (int i = 0; i < 4; i++) add(&b, "2", 10);
    balance_plan(&b);
    assert_int_equal(b.brokers[0].after.bytes, 2020);
    assert_int_equal(copies_of(&b), 4);
    assert_even(&b);
    b.disk_tolerance_bytes = 4000;
    balance_plan(&b);
    assert_int_equal(changes_of(&b), 0);
    cluster_free(&b);
}

TEST(a_larger_disk_gets_the_larger_replicas)
{
    struct balance b = cluster_of("--", 4);
    b.brokers[0].capacity_bytes = 10000;
    b.brokers[1].capacity_bytes = 100000;
    for (int i = 0; i < 4; i++) add(&b, i % 2 == 0 ? "1" : "2", i < 2 ? 1000 : 100);
    balance_plan(&b);
    assert_int_equal(b.brokers[1].after.bytes, 2000);
    cluster_free(&b);
}

TEST(a_broker_receives_no_more_than_it_has_room_for)
{
    struct balance b = cluster_of("----", 12);
    add_topic_on_three(&b, 0, 12);
    b.brokers[3].room_bytes = 250;
    balance_plan(&b);
    assert_int_equal(b.brokers[3].after.bytes, 200);
    cluster_free(&b);
}

TEST(leadership_passes_along_a_chain_of_partitions_without_copying)
{
    struct balance b = cluster_of("---", 3);
    add(&b, "12", 0);
    add(&b, "12", 0);
    add(&b, "23", 0);
    b.brokers[0].room_bytes = b.brokers[2].room_bytes = 1;
    for (size_t i = 0; i < 3; i++) b.partitions[i].size_bytes = 100; /* too large to move */
    b.disk_tolerance_bytes = 0;
    balance_plan(&b);
    for (size_t i = 0; i < 3; i++) assert_int_equal(b.brokers[i].after.leaders, 1);
    assert_int_equal(copies_of(&b), 0);
    cluster_free(&b);
}

TEST(draining_moves_only_that_brokers_replicas_and_only_to_open_brokers)
{
    struct balance b = cluster_of("abcabc", 7);
    add_topic_on_three(&b, 0, 6);
    add(&b, "456", 100);
    b.evens_out = false;
    b.brokers[2].role = BALANCE_DRAINED;
    b.brokers[3].role = BALANCE_FROZEN;
    balance_plan(&b);
    assert_int_equal(copies_of(&b), 6);
    for (size_t i = 0; i < 6; i++) {
        assert_true(placement_has(&b.partitions[i].to, 6)); /* the other one in rack c */
        assert_int_equal(b.partitions[i].reason, BALANCE_DRAIN);
        assert_int_equal(b.partitions[i].drained_broker, 3);
    }
    b.brokers[4].role = b.brokers[5].role = BALANCE_FROZEN;
    balance_plan(&b);
    assert_int_equal(changes_of(&b), 0);
    cluster_free(&b);
}

TEST(replication_grows_into_other_racks_and_shrinks_around_the_leader)
{
    struct balance b = cluster_of("aabbc", 3);
    b.evens_out = false;
    add(&b, "1", 100)->replication = 3;
    add(&b, "312", 100)->replication = 1;
    add(&b, "142", 100)->replication = 2;
    balance_plan(&b);
    assert_int_equal(racks_of(&b, &b.partitions[0].to), 3);
    assert_int_equal(b.partitions[0].to.brokers[0], 1);
    assert_true(b.partitions[1].to.n == 1 && b.partitions[1].to.brokers[0] == 3);
    assert_true(b.partitions[2].to.n == 2 && b.partitions[2].to.brokers[1] == 4);
    assert_int_equal(copies_of(&b), 2);
    cluster_free(&b);
}

static struct balance random_cluster(struct rng *rng, const char *rack_names)
{
    char racks[BROKERS_MAX + 1] = "";
    size_t brokers = 3 + rng_below(rng, BROKERS_MAX - 2), used = 3 + rng_below(rng, brokers - 2);
    for (size_t i = 0; i < brokers; i++) racks[i] = rack_names[rng_below(rng, strlen(rack_names))];
    size_t partitions = 1 + rng_below(rng, 100);
    struct balance b = cluster_of(racks, partitions);
    for (size_t i = 0; i < partitions; i++) {
        struct balance_partition *p = add(&b, "", UINT64_C(1) << rng_below(rng, 16));
        p->topic = (uint32_t)(i / 10);
        while (p->from.n < 3) {
            int32_t broker = 1 + (int32_t)rng_below(rng, used);
            if (!placement_has(&p->from, broker)) p->from.brokers[p->from.n++] = broker;
        }
    }
    return b;
}

/* Every replica above a broker's share must move, and the largest brokers may keep one more. */
static size_t fewest_copies(const struct balance *b)
{
    size_t share = 3 * b->partitions_n / b->brokers_n, spare = 3 * b->partitions_n % b->brokers_n;
    size_t copies = 0;
    for (size_t i = 0; i < b->brokers_n; i++) {
        if (b->brokers[i].before.replicas <= share) continue;
        copies += b->brokers[i].before.replicas - share - (spare > 0);
        spare -= spare > 0;
    }
    return copies;
}

TEST(random_clusters_end_even_with_the_fewest_copies_and_then_stay)
{
    struct rng rng = { 1 };
    for (int i = 0; i < 200; i++) {
        struct balance b = random_cluster(&rng, "-");
        b.disk_tolerance_bytes = (uint64_t)i % 2;
        balance_plan(&b);
        assert_even(&b);
        if (b.disk_tolerance_bytes == 0) assert_int_equal(copies_of(&b), fewest_copies(&b));
        carry_out_and_plan_again(&b);
        assert_int_equal(changes_of(&b), 0);
        cluster_free(&b);
    }
}

TEST(random_clusters_with_racks_never_lose_a_rack_and_come_to_rest)
{
    struct rng rng = { 2 };
    for (int i = 0; i < 200; i++) {
        struct balance b = random_cluster(&rng, "abc");
        balance_plan(&b);
        for (size_t j = 0; j < b.partitions_n; j++)
            assert_true(racks_of(&b, &b.partitions[j].to) >= racks_of(&b, &b.partitions[j].from));
        for (int round = 0; round < 3; round++) carry_out_and_plan_again(&b);
        assert_int_equal(changes_of(&b), 0);
        cluster_free(&b);
    }
}

TEST(a_large_cluster_is_balanced_in_a_few_bounded_plans)
{
    enum { PARTITIONS = 50000 };
    struct balance b = cluster_of("---------", PARTITIONS);
    for (uint32_t topic = 0; topic < PARTITIONS / 100; topic++) add_topic_on_three(&b, topic, 100);
    balance_plan(&b);
    assert_true(b.is_partial);
    for (int round = 0; round < 10 && b.is_partial; round++) carry_out_and_plan_again(&b);
    assert_even(&b);
    cluster_free(&b);
}
