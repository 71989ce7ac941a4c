#include <stdlib.h>
#include <string.h>

#include "controller/plan/balance.h"
#include "controller/plan/machines.h"
#include "tests/lib/c/test.h"

enum { BROKERS_MAX = 8, PARTITIONS = 24 };

/* One character for each broker: a digit for its machine, and a letter or '-' for its rack. */
static size_t brokers_of(const char *machines, const char *racks, struct placement_broker *out)
{
    static const char *const names[] = { ['a'] = "a", ['b'] = "b", ['c'] = "c", ['-'] = "" };
    for (size_t i = 0; machines[i] != '\0'; i++)
        out[i] = (struct placement_broker){ .node_id = (int32_t)i + 1,
                                            .machine = machines[i] - '0',
                                            .rack = names[racks != NULL ? racks[i] : '-'],
                                            .usable = true };
    return strlen(machines);
}

/* How many different characters the placement's brokers have in `names`. */
static size_t distinct(const char *names, const struct placement *p)
{
    bool is_seen[128] = { false };
    size_t n = 0;
    for (size_t i = 0; i < p->n; i++) {
        bool *seen = &is_seen[(unsigned char)names[p->brokers[i] - 1]];
        n += !*seen;
        *seen = true;
    }
    return n;
}

TEST(new_partitions_use_as_many_machines_as_there_are)
{
    static const struct {
        const char *machines, *racks;
        size_t machines_used, racks_used;
    } cases[] = {
        { "112233", NULL, 3, 0 }, { "11111123", NULL, 3, 0 },   { "1122", NULL, 2, 0 },
        { "1111", NULL, 1, 0 },   { "112233", "aaaabb", 3, 2 }, { "11123", "aaabb", 3, 2 },
    };
    for (size_t c = 0; c < sizeof cases / sizeof *cases; c++) {
        struct placement_broker brokers[BROKERS_MAX];
        size_t n = brokers_of(cases[c].machines, cases[c].racks, brokers);
        for (int i = 0; i < PARTITIONS; i++) {
            struct placement p;
            placement_choose(brokers, n, 3, &p);
            assert_int_equal(distinct(cases[c].machines, &p), cases[c].machines_used);
            if (cases[c].racks != NULL)
                assert_int_equal(distinct(cases[c].racks, &p), cases[c].racks_used);
        }
        for (size_t i = 0; i < n; i++) assert_true(brokers[i].replicas > 0);
    }
}

TEST(a_third_machine_in_one_rack_comes_before_a_second_broker_in_another)
{
    struct placement_broker brokers[BROKERS_MAX];
    size_t n = brokers_of("11234", "aabbb", brokers);
    struct placement p;
    placement_choose(brokers, n, 4, &p);
    assert_int_equal(distinct("11234", &p), 4);
}

struct cluster {
    struct balance plan;
    struct balance_broker brokers[BROKERS_MAX];
    struct balance_partition partitions[PARTITIONS];
};

/* Every partition starts on the same three brokers. */
static void cluster_init(struct cluster *c, const char *machines, struct placement from)
{
    *c = (struct cluster){ .plan = { .brokers = c->brokers,
                                     .brokers_n = strlen(machines),
                                     .partitions = c->partitions,
                                     .partitions_n = PARTITIONS } };
    for (size_t i = 0; i < c->plan.brokers_n; i++)
        c->brokers[i] = (struct balance_broker){ .node_id = (int32_t)i + 1,
                                                 .rack = "",
                                                 .machine = machines[i] - '0',
                                                 .room_bytes = UINT64_MAX };
    for (size_t i = 0; i < PARTITIONS; i++) c->partitions[i].from = from;
}

TEST(a_rebalance_separates_replicas_and_fills_every_broker)
{
    struct cluster c;
    cluster_init(&c, "112233", (struct placement){ { 1, 2, 3 }, 3 });
    c.plan.evens_out = true;
    balance_plan(&c.plan);
    for (size_t i = 0; i < PARTITIONS; i++)
        assert_int_equal(distinct("112233", &c.partitions[i].to), 3);
    for (size_t i = 0; i < 6; i++) assert_int_equal(c.brokers[i].after.replicas, PARTITIONS / 2);
}

TEST(a_rebalance_on_one_machine_still_evens_out_the_brokers)
{
    struct cluster c;
    cluster_init(&c, "1111", (struct placement){ { 1, 2, 3 }, 3 });
    c.plan.evens_out = true;
    balance_plan(&c.plan);
    for (size_t i = 0; i < 4; i++)
        assert_int_equal(c.brokers[i].after.replicas, 3 * PARTITIONS / 4);
}

TEST(a_decommission_prefers_a_free_machine_to_an_empty_broker)
{
    struct cluster c;
    cluster_init(&c, "112233", (struct placement){ { 1, 3, 5 }, 3 });
    c.brokers[0].role = BALANCE_DRAINED;
    balance_plan(&c.plan);
    assert_int_equal(c.brokers[1].after.replicas, PARTITIONS);
}

static bool is_shared(const char *machines, int32_t closed, struct placement assigned)
{
    struct placement_broker places[BROKERS_MAX];
    struct wanted_broker brokers[BROKERS_MAX] = { 0 };
    struct wanted_partition p = { .n = assigned.n };
    const struct wanted w = { .brokers = brokers, .brokers_n = brokers_of(machines, NULL, places) };
    for (size_t i = 0; i < w.brokers_n; i++) {
        brokers[i].place = places[i];
        brokers[i].place.is_closed = places[i].node_id == closed;
    }
    for (size_t i = 0; i < assigned.n; i++)
        p.replicas[i] =
            (struct wanted_replica){ .broker = assigned.brokers[i], .fate = FATE_STAYS };
    return machines_are_shared(&w, machines_count(&w), &p);
}

TEST(a_shared_machine_is_reported_only_if_another_could_take_the_replica)
{
    const struct placement first_three = { { 1, 2, 3 }, 3 };
    assert_true(is_shared("1123", -1, first_three));
    assert_true(is_shared("1112", -1, first_three));
    assert_false(is_shared("1123", 4, first_three));
    assert_false(is_shared("1122", -1, first_three));
    assert_false(is_shared("1111", -1, first_three));
    assert_false(is_shared("1234", -1, first_three));
}

static const char *quorum_domain(const char *machines, const char *racks, struct placement assigned)
{
    struct placement_broker places[BROKERS_MAX];
    struct wanted_broker brokers[BROKERS_MAX] = { 0 };
    struct wanted_partition p = { .n = assigned.n };
    struct survival best[LIMIT_REPLICATION + 1];
    const struct wanted w = { .brokers = brokers,
                              .brokers_n = brokers_of(machines, racks, places) };
    for (size_t i = 0; i < w.brokers_n; i++) brokers[i].place = places[i];
    for (size_t i = 0; i < assigned.n; i++) p.replicas[i].broker = assigned.brokers[i];
    machines_best_survival(&w, best);
    const char *domain = machines_quorum_domain(&w, best, &p);
    return domain != NULL ? domain : "";
}

TEST(a_quorum_on_one_machine_or_rack_is_reported_if_another_placement_survives)
{
    const struct placement three = { { 1, 2, 3 }, 3 }, five = { { 1, 2, 3, 4, 6 }, 5 };
    assert_string_equal(quorum_domain("1112233", NULL, five), "machine");
    assert_string_equal(quorum_domain("1122333", NULL, five), "");
    assert_string_equal(quorum_domain("1112131", NULL, five), "");
    assert_string_equal(quorum_domain("1234567", "aaabbcc", five), "rack");
    assert_string_equal(quorum_domain("1234", "aabc", three), "rack");
    assert_string_equal(quorum_domain("1234", "aabb", three), "");
    assert_string_equal(quorum_domain("1234", "aabc", (struct placement){ { 1, 2 }, 2 }), "");
}

TEST(a_rebalance_takes_the_quorum_off_one_machine)
{
    struct cluster c;
    cluster_init(&c, "1112233", (struct placement){ { 1, 2, 3, 4, 6 }, 5 });
    c.plan.evens_out = true;
    balance_plan(&c.plan);
    for (size_t i = 0; i < PARTITIONS; i++)
        assert_string_equal(quorum_domain("1112233", NULL, c.partitions[i].to), "");
}

TEST(a_decommission_waits_for_the_broker_in_maintenance_that_keeps_the_quorum_spread)
{
    struct cluster c;
    cluster_init(&c, "112233", (struct placement){ { 1, 3, 5 }, 3 });
    c.brokers[0].role = BALANCE_DRAINED;
    c.brokers[1].role = BALANCE_FROZEN;
    balance_plan(&c.plan);
    assert_int_equal(c.brokers[0].after.replicas, PARTITIONS);
    assert_ptr_equal(c.partitions[0].awaited, &c.brokers[1]);
    c.brokers[0].is_offline = true;
    balance_plan(&c.plan);
    assert_int_equal(c.brokers[0].after.replicas, 0);
}

TEST(a_higher_replication_factor_waits_for_the_only_broker_of_the_third_machine)
{
    struct cluster c;
    cluster_init(&c, "11223", (struct placement){ { 1, 3 }, 2 });
    c.partitions[0].replication = 3;
    c.brokers[4].role = BALANCE_FROZEN;
    balance_plan(&c.plan);
    assert_int_equal(c.partitions[0].to.n, 2);
}

static void set_racks(struct cluster *c, const char *machines, const char *racks)
{
    struct placement_broker places[BROKERS_MAX];
    size_t n = brokers_of(machines, racks, places);
    for (size_t i = 0; i < n; i++) c->brokers[i].rack = places[i].rack;
}

TEST(a_decommission_also_waits_if_all_machines_are_in_one_rack)
{
    struct cluster c;
    cluster_init(&c, "112233", (struct placement){ { 1, 3, 5 }, 3 });
    set_racks(&c, "112233", "aaaaaa");
    c.brokers[0].role = BALANCE_DRAINED;
    c.brokers[1].role = BALANCE_FROZEN;
    balance_plan(&c.plan);
    assert_int_equal(c.brokers[0].after.replicas, PARTITIONS);
}

TEST(a_lower_replication_factor_waits_only_for_a_broker_that_keeps_the_quorum_spread)
{
    struct cluster c;
    cluster_init(&c, "11223", (struct placement){ { 1, 2, 3, 4, 5 }, 5 });
    c.partitions[0].replication = 3;
    c.brokers[4].role = BALANCE_FROZEN;
    balance_plan(&c.plan);
    assert_int_equal(c.partitions[0].to.n, 5);
    assert_ptr_equal(c.partitions[0].awaited, &c.brokers[4]);
    c.brokers[4].role = BALANCE_OPEN;
    c.brokers[0].role = BALANCE_FROZEN;
    balance_plan(&c.plan);
    assert_int_equal(c.partitions[0].to.n, 3);
    assert_false(placement_has(&c.partitions[0].to, 1));
    assert_int_equal(distinct("11223", &c.partitions[0].to), 3);
}

static void assert_two_per_rack_at_most(const char *racks, const struct placement *p)
{
    int in_rack[128] = { 0 };
    for (size_t i = 0; i < p->n; i++)
        assert_true(++in_rack[(unsigned char)racks[p->brokers[i] - 1]] <= 2);
}

/* Only a placement with three replicas in rack b uses five machines. */
TEST(five_replicas_share_a_machine_rather_than_depend_on_one_rack)
{
    const char *machines = "11223455", *racks = "aabbbbcc";
    struct placement_broker brokers[BROKERS_MAX];
    struct placement p;
    placement_choose(brokers, brokers_of(machines, racks, brokers), 5, &p);
    assert_two_per_rack_at_most(racks, &p);
    assert_string_equal(quorum_domain(machines, racks, (struct placement){ { 1, 3, 5, 6, 7 }, 5 }),
                        "rack");
    for (unsigned set = 0; set < 1U << BROKERS_MAX; set++) {
        struct cluster c;
        if (__builtin_popcount(set) != 5) continue;
        p.n = 0;
        for (int32_t i = 0; i < BROKERS_MAX; i++)
            if ((set >> i & 1) != 0) p.brokers[p.n++] = i + 1;
        cluster_init(&c, machines, p);
        set_racks(&c, machines, racks);
        c.plan.evens_out = true;
        balance_plan(&c.plan);
        for (size_t i = 0; i < PARTITIONS; i++) {
            assert_two_per_rack_at_most(racks, &c.partitions[i].to);
            assert_int_equal(distinct(machines, &c.partitions[i].to), 4);
        }
    }
}
