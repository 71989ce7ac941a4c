/* Many members of a share group wait for the records of one partition. */
#include <stdio.h>

#include "tests/lib/c/test.h"
#include "tests/sim/cluster/env_counts.h"
#include "tests/unit/broker/handlers/share_fixture.h"

enum { MEMBERS = 100 };

struct crowd {
    struct share_member members[MEMBERS];
    char ids[MEMBERS][8];
    int leader;
};

/* They begin to wait in the order of their numbers, each for one record. */
static struct crowd *crowd_new(struct scene *s)
{
    struct crowd *c = calloc(1, sizeof *c);
    c->leader = leader_of(s, "t", 0);
    for (int i = 0; i < MEMBERS; i++) {
        struct share_member *m = &c->members[i];
        snprintf(c->ids[i], sizeof c->ids[i], "m%d", i);
        *m = member_of(s, c->ids[i]);
        m->k = kafka_new(s->f, c->ids[i], (int[]){ c->leader, 0 });
        m->max_records = 1;
        m->max_wait_ms = 100000;
        fetch_send_to(m, 1); /* the only broker that its client knows */
        flotilla_run(s->f, 20);
    }
    return c;
}

static void expect_one_record_each(struct crowd *c, int from, int end)
{
    for (int i = from; i < end; i++) {
        char expected[16];
        snprintf(expected, sizeof expected, "%dx1", i);
        assert_true(c->members[i].question.is_done);
        assert_string_equal(fetch_receive(&c->members[i]), expected);
    }
    if (end < MEMBERS) assert_false(c->members[end].question.is_done);
}

static void crowd_free(struct crowd *c)
{
    for (int i = 0; i < MEMBERS; i++) kafka_free(c->members[i].k);
    free(c);
}

/* Every attempt to acquire records reads the clock. */
static uint64_t clock_reads_for_one_record(struct scene *s, const struct crowd *c)
{
    const struct env_counts *counts = env_counts_start(flotilla_broker(s->f, c->leader)->env);
    append(s, ".");
    flotilla_run(s->f, 10);
    return counts->clock_reads;
}

TEST(a_record_costs_the_same_however_many_members_wait)
{
    struct scene *s = *state;
    struct crowd *c = crowd_new(s);
    uint64_t with_many = UINT64_MAX, with_few = UINT64_MAX;
    for (int i = 0; i < MEMBERS; i++) {
        uint64_t reads = clock_reads_for_one_record(s, c);
        if (i < 5 && reads < with_many) with_many = reads;
        if (i >= MEMBERS - 5 && reads < with_few) with_few = reads;
    }
    assert_in_range(with_many, 1, with_few + MEMBERS / 2);
    expect_one_record_each(c, 0, MEMBERS);
    crowd_free(c);
}

TEST(a_batch_reaches_as_many_members_as_it_has_records_oldest_first)
{
    struct scene *s = *state;
    struct crowd *c = crowd_new(s);
    append_many(s, '.', 40);
    flotilla_run(s->f, 100);
    expect_one_record_each(c, 0, 40);
    configure(s, SETTINGS("share.ordering", "key")); /* a job must now read the records first */
    append_many(s, '.', MEMBERS - 40);
    flotilla_run(s->f, 100);
    expect_one_record_each(c, 40, MEMBERS);
    crowd_free(c);
}

TEST_FIXTURE(share_setup, scene_teardown)
