#include "tests/lib/c/test.h"
#include "tests/unit/controller/state/fixture.h"

#include "controller/reconcile/wanted_cache.h"
#include "controller/state/query_wanted.h"
#include "controller/state/touches.h"

struct scene {
    struct fixture f;
    struct group_changes changes;
    struct wanted_cache *cache;
};

/* Topic 1, "orders", has Raft group 1001. Topic 2, "events", has 1002 to 1004, with replicas 4 to 6. */
static int setup(void **state)
{
    struct scene *s = calloc(1, sizeof *s);
    fixture_orders(&s->f, 4);
    assert_int_equal(create(&s->f, 2, "events", "1, 2, 3"), STATUS_OK);
    s->cache = wanted_cache_new(&s->changes);
    assert_int_equal(wanted_cache_refresh(s->cache, s->f.store), STATUS_OK);
    assert_int_equal(group_set_count(&s->changes.groups), 4);
    group_changes_clear(&s->changes);
    *state = s;
    return 0;
}

static int teardown(void **state)
{
    struct scene *s = *state;
    wanted_cache_free(s->cache);
    group_changes_clear(&s->changes);
    fixture_close(&s->f);
    free(s);
    return 0;
}

static const char *describe(struct arena *a, const struct wanted *w)
{
    const char *text = "";
    for (size_t i = 0; i < w->brokers_n; i++) {
        const struct placement_broker *b = &w->brokers[i].place;
        text = arena_printf(a, "%s broker %d %s %u %u;", text, b->node_id, b->rack, b->replicas,
                            b->leaders);
    }
    for (size_t i = 0; i < w->partitions_n; i++) {
        const struct wanted_partition *p = &w->partitions[i];
        text =
            arena_printf(a, "%s %s-%d %d%d", text, p->topic, p->partition, p->deleting, p->founded);
        for (const struct wanted_replica *r = p->replicas; r < p->replicas + p->n; r++)
            text = arena_printf(a, "%s %d@%d:%d%d%d", text, (int)r->replica_id, r->broker,
                                (int)r->fate, r->created, r->voter);
    }
    for (size_t i = 0; i < w->tombstones_n; i++)
        text = arena_printf(a, "%s erase %d", text, (int)w->tombstones[i].replica_id);
    return text;
}

/* Refreshes, and checks the result against the tables, the partitions read, and the changes. */
static void expect(struct scene *s, uint64_t reads, const char *changed)
{
    struct wanted cached, stored;
    uint64_t reads_before = wanted_cache_reads(s->cache);
    assert_int_equal(wanted_cache_refresh(s->cache, s->f.store), STATUS_OK);
    assert_int_equal(wanted_cache_reads(s->cache) - reads_before, reads);
    assert_int_equal(wanted_cache_all(s->cache, s->f.store, &cached), STATUS_OK);
    assert_int_equal(query_wanted(s->f.store, &s->f.arena, &stored), STATUS_OK);
    assert_string_equal(describe(&s->f.arena, &cached), describe(&s->f.arena, &stored));
    wanted_cache_list_touched(s->cache, &s->changes.brokers, &s->changes.groups);
    const char *text = s->changes.has_unknown_tombstones ? "tombstones" : "";
    for (uint64_t raft_group; group_set_pop(&s->changes.groups, &raft_group);)
        text =
            arena_printf(&s->f.arena, "%s%s%d", text, text[0] != '\0' ? " " : "", (int)raft_group);
    assert_string_equal(text, changed);
    group_changes_clear(&s->changes);
}

TEST(a_refresh_reads_only_the_topics_that_changed)
{
    struct scene *s = *state;
    expect(s, 0, "");
    assert_int_equal(create(&s->f, 3, "audit", "4 1"), STATUS_OK);
    expect(s, 1, "1005");
    assert_int_equal(assign(&s->f, 1, 0, "4 2 3"), STATUS_OK);
    expect(s, 1, "1001");
    assert_int_equal(delete_topic(&s->f, 2), STATUS_OK);
    expect(s, 3, "1002 1003 1004");
    assert_int_equal(finish_delete(&s->f, 2), STATUS_OK);
    expect(s, 0, "1002 1003 1004");
}

TEST(a_command_about_one_partition_reads_only_that_one)
{
    struct scene *s = *state;
    assert_int_equal(record(&s->f, 1003, 5, "cf"), STATUS_OK);
    assert_int_equal(create(&s->f, 3, "audit", "4 1"), STATUS_OK);
    expect(s, 2, "1005 1003");
}

TEST(a_command_about_the_whole_topic_is_not_missed_beside_it)
{
    struct scene *s = *state;
    assert_int_equal(delete_topic(&s->f, 2), STATUS_OK);
    assert_int_equal(record(&s->f, 1003, 5, "cf"), STATUS_OK);
    expect(s, 3, "1002 1003 1004");
}

TEST(a_change_that_the_store_no_longer_lists_reads_its_topic)
{
    struct scene *s = *state;
    struct touches *touches = (struct touches *)store_touches(s->f.store);
    assert_int_equal(record(&s->f, 1003, 5, "cf"), STATUS_OK);
    for (int i = 0; i < TOUCHES_MAX; i++)
        touches_add(touches, (struct touch){ .index = s->f.index, .raft_group = 1004 });
    expect(s, 3, "1002 1003 1004");
    assert_int_equal(record(&s->f, 1002, 4, "cf"), STATUS_OK);
    expect(s, 1, "1002");
}

TEST(a_new_broker_reads_no_partition)
{
    struct scene *s = *state;
    assert_int_equal(join(&s->f, 5), STATUS_OK);
    expect(s, 0, "");
    assert_non_null(wanted_cache_broker_row(s->cache, 5));
}

TEST(a_changed_broker_touches_only_its_partitions)
{
    struct scene *s = *state;
    group_set_add(&s->changes.brokers, 2);
    expect(s, 0, "1003 1001");
}

TEST(listing_in_turn_reaches_every_group_while_topics_are_dropped)
{
    struct scene *s = *state;
    uint64_t groups[4];
    assert_int_equal(wanted_cache_list_next(s->cache, groups, 2), 2);
    assert_int_equal(delete_topic(&s->f, 2), STATUS_OK);
    assert_int_equal(finish_delete(&s->f, 2), STATUS_OK);
    expect(s, 0, "1002 1003 1004");
    assert_int_equal(wanted_cache_list_next(s->cache, groups, 4), 1);
    assert_int_equal(groups[0], 1001);
}

TEST(a_topic_that_came_and_went_between_refreshes_leaves_tombstones)
{
    struct scene *s = *state;
    assert_int_equal(create(&s->f, 3, "brief", "1"), STATUS_OK);
    assert_int_equal(delete_topic(&s->f, 3), STATUS_OK);
    assert_int_equal(finish_delete(&s->f, 3), STATUS_OK);
    expect(s, 0, "tombstones");
}

static struct wanted select_two(struct scene *s, uint64_t first, uint64_t second)
{
    struct wanted w;
    assert_int_equal(wanted_cache_refresh(s->cache, s->f.store), STATUS_OK);
    assert_int_equal(wanted_cache_select(s->cache, s->f.store, &s->f.arena,
                                         (uint64_t[]){ first, second }, 2, &w),
                     STATUS_OK);
    assert_int_equal(w.brokers_n, 4);
    return w;
}

/* P11: with fewer, the planner would free the name before all partitions have closed. */
TEST(a_selection_has_all_partitions_of_a_topic_being_deleted)
{
    struct scene *s = *state;
    struct wanted w = select_two(s, 1004, 1002);
    assert_int_equal(w.partitions_n, 2);
    assert_int_equal(w.partitions[0].partition, 0);
    assert_int_equal(w.partitions[1].partition, 2);
    assert_int_equal(delete_topic(&s->f, 2), STATUS_OK);
    assert_int_equal(select_two(s, 1004, 1002).partitions_n, 3);
    assert_int_equal(finish_delete(&s->f, 2), STATUS_OK);
    w = select_two(s, 1004, 0);
    assert_int_equal(w.partitions_n, 0);
    assert_int_equal(w.tombstones_n, 1);
    assert_int_equal(w.tombstones[0].replica_id, 6);
}

TEST_FIXTURE(setup, teardown)
