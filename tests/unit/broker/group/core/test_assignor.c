/* Who of a consumer group reads which partition. */
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "broker/group/core/assignor.h"
#include "common/base/rng.h"
#include "tests/lib/c/test.h"

enum { TOPICS = 8, MEMBERS = 12, PARTITIONS = 40 };

struct crowd {
    struct assignment a;
    struct assignor_topic topics[TOPICS];
    struct assignor_member members[MEMBERS];
    int32_t owners[TOPICS][PARTITIONS];
    uint32_t reads[MEMBERS][TOPICS];
};

static void topic(struct crowd *c, uint32_t partitions)
{
    uint32_t t = c->a.topics_n++;
    c->a.topics = c->topics;
    c->topics[t] = (struct assignor_topic){ partitions, c->owners[t] };
    for (uint32_t p = 0; p < PARTITIONS; p++) c->owners[t][p] = ASSIGNOR_NOBODY;
}

/* reads: a bit for each topic */
static void member(struct crowd *c, unsigned reads)
{
    uint32_t m = c->a.members_n++;
    c->a.members = c->members;
    c->members[m] = (struct assignor_member){ .topics = c->reads[m] };
    for (uint32_t t = 0; t < c->a.topics_n; t++)
        if ((reads >> t) & 1u) c->reads[m][c->members[m].topics_n++] = t;
}

static void assign(struct crowd *c, const char *name)
{
    const struct assignor *by = assignor_find(slice_of_text(name));
    assert_non_null(by);
    by->assign(&c->a);
}

static bool reads(const struct crowd *c, uint32_t m, uint32_t t)
{
    for (uint32_t i = 0; i < c->members[m].topics_n; i++)
        if (c->reads[m][i] == t) return true;
    return false;
}

static uint32_t load(const struct crowd *c, uint32_t m)
{
    uint32_t n = 0;
    for (uint32_t t = 0; t < c->a.topics_n; t++)
        for (uint32_t p = 0; p < c->topics[t].partitions; p++) n += c->owners[t][p] == (int32_t)m;
    return n;
}

static uint32_t moved(const struct crowd *now, const struct crowd *before)
{
    uint32_t n = 0;
    for (uint32_t t = 0; t < now->a.topics_n; t++)
        for (uint32_t p = 0; p < now->topics[t].partitions; p++)
            n += now->owners[t][p] != before->owners[t][p];
    return n;
}

/* Each partition that anybody reads has one who does. */
static void assert_all_are_read(const struct crowd *c)
{
    for (uint32_t t = 0; t < c->a.topics_n; t++) {
        bool is_read = false;
        for (uint32_t m = 0; m < c->a.members_n; m++) is_read = is_read || reads(c, m, t);
        for (uint32_t p = 0; p < c->topics[t].partitions; p++) {
            int32_t owner = c->owners[t][p];
            if (is_read)
                assert_true(owner >= 0 && reads(c, (uint32_t)owner, t));
            else
                assert_int_equal(owner, ASSIGNOR_NOBODY);
        }
    }
}

/* No partition could go to somebody who would still have less than its owner. */
static void assert_is_even(const struct crowd *c)
{
    for (uint32_t t = 0; t < c->a.topics_n; t++)
        for (uint32_t p = 0; p < c->topics[t].partitions; p++)
            for (uint32_t m = 0; m < c->a.members_n; m++)
                if (reads(c, m, t))
                    assert_true(load(c, m) + 1 >= load(c, (uint32_t)c->owners[t][p]));
}

/* ---- range ---- */

TEST(range_gives_neighbours_and_the_first_ones_get_one_more)
{
    struct crowd c = { 0 };
    topic(&c, 7);
    for (int i = 0; i < 3; i++) member(&c, 1);
    assign(&c, "range");
    assert_memory_equal(c.owners[0], ((int32_t[]){ 0, 0, 0, 1, 1, 2, 2 }), 7 * sizeof(int32_t));
}

TEST(range_gives_the_same_partitions_of_like_topics_to_one_member)
{
    struct crowd c = { 0 };
    topic(&c, 10);
    topic(&c, 10);
    for (int i = 0; i < 4; i++) member(&c, 3);
    assign(&c, "range");
    assert_memory_equal(c.owners[0], c.owners[1], sizeof c.owners[0]);
}

/* ---- uniform ---- */

TEST(uniform_counts_all_topics_together)
{
    struct crowd c = { 0 };
    for (int i = 0; i < 6; i++) topic(&c, 1);
    for (int i = 0; i < 3; i++) member(&c, 0x3f);
    assign(&c, "uniform");
    for (uint32_t m = 0; m < 3; m++) assert_int_equal(load(&c, m), 2);
}

TEST(who_comes_takes_its_share_and_nothing_else_moves)
{
    struct crowd c = { 0 }, before;
    topic(&c, 30);
    topic(&c, 30);
    for (int i = 0; i < 4; i++) member(&c, 3);
    assign(&c, "uniform");
    before = c;
    member(&c, 3);
    assign(&c, "uniform");
    assert_is_even(&c);
    assert_int_equal(moved(&c, &before), 12);
    assert_int_equal(load(&c, 4), 12);
}

TEST(what_a_member_leaves_behind_is_all_that_moves)
{
    struct crowd c = { 0 }, before;
    topic(&c, 30);
    for (int i = 0; i < 5; i++) member(&c, 1);
    assign(&c, "uniform");
    before = c;
    c.a.members_n = 4;
    for (uint32_t p = 0; p < 30; p++)
        if (c.owners[0][p] == 4) c.owners[0][p] = ASSIGNOR_NOBODY;
    assign(&c, "uniform");
    assert_is_even(&c);
    assert_int_equal(moved(&c, &before), 6);
}

TEST(whatever_they_read_it_is_even_complete_and_stays)
{
    struct rng rng = { 848 };
    for (int round = 0; round < 2000; round++) {
        struct crowd c = { 0 }, before;
        uint32_t topics = 1 + (uint32_t)rng_below(&rng, TOPICS);
        uint32_t members = 1 + (uint32_t)rng_below(&rng, MEMBERS);
        for (uint32_t t = 0; t < topics; t++) topic(&c, (uint32_t)rng_below(&rng, PARTITIONS));
        for (uint32_t m = 0; m < members; m++) member(&c, (unsigned)rng_next(&rng));
        for (uint32_t t = 0; t < topics; t++) /* as it was before they all changed their minds */
            for (uint32_t p = 0; p < PARTITIONS; p++)
                c.owners[t][p] = (int32_t)rng_below(&rng, members + 1) - 1;
        assign(&c, "uniform");
        assert_all_are_read(&c);
        assert_is_even(&c);
        before = c;
        assign(&c, "uniform");
        assert_int_equal(moved(&c, &before), 0);
        assign(&c, "range");
        assert_all_are_read(&c);
    }
}

/* An assignor that scans all members for each partition would need 10^11 steps, and time out. */
TEST(uniform_spreads_a_huge_topic_from_one_owner_over_a_huge_group)
{
    enum { SIZE = 100000 };
    static const uint32_t only_topic = 0;
    struct assignor_topic topic = { 4 * SIZE, calloc((size_t)4 * SIZE, sizeof *topic.owners) };
    struct assignor_member *members = calloc(SIZE, sizeof *members);
    uint32_t *loads = calloc(SIZE, sizeof *loads);
    for (uint32_t m = 0; m < SIZE; m++) members[m] = (struct assignor_member){ &only_topic, 1 };
    assignor_find(slice_of_text("uniform"))
        ->assign(&(struct assignment){
            .topics = &topic, .topics_n = 1, .members = members, .members_n = SIZE });
    for (uint32_t p = 0; p < topic.partitions; p++) loads[topic.owners[p]]++;
    for (uint32_t m = 0; m < SIZE; m++) assert_int_equal(loads[m], 4);
    free(loads);
    free(members);
    free(topic.owners);
}

TEST(an_assignor_is_found_by_its_name)
{
    assert_string_equal(assignors[0].name, "uniform");
    assert_null(assignor_find(slice_of_text("sticky")));
}
