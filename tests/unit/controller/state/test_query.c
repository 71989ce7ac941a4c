#include <time.h>

#include "controller/state/image.h"
#include "controller/state/query_wanted.h"
#include "tests/lib/c/test.h"
#include "tests/unit/controller/state/fixture.h"

/* ---- topics ---- */

TEST(topics_are_told_by_name_and_by_id)
{
    struct fixture f;
    fixture_cluster(&f, 3);
    create(&f, 1, "zebra", "1 2 3, 2 3 1");
    create(&f, 2, "ant", "3");
    struct topic_rows topics;
    assert_int_equal(query_topics(f.store, &f.arena, &topics), STATUS_OK);
    assert_int_equal(topics.n, 2);
    assert_string_equal(topics.at[0].name, "ant");
    assert_string_equal(topics.at[1].name, "zebra");
    assert_int_equal(topics.at[1].partitions, 2);
    assert_int_equal(topics.at[1].created_ms, 1700000000002);
    struct topic_row t;
    assert_int_equal(query_topic_by_name(f.store, &f.arena, slice_of_text("zebra"), &t), STATUS_OK);
    assert_true(uuid_equal(t.topic_id, uuid_of(1)));
    assert_int_equal(query_topic_by_name(f.store, &f.arena, slice_of_text("zebr"), &t),
                     STATUS_NOT_FOUND);
    assert_int_equal(query_topic_by_id(f.store, &f.arena, uuid_of(2), &t), STATUS_OK);
    assert_string_equal(t.name, "ant");
    fixture_close(&f);
}

TEST(partitions_come_in_pages)
{
    struct fixture f;
    fixture_cluster(&f, 1);
    create(&f, 1, "a", "1, 1, 1, 1, 1, 1, 1, 1, 1, 1, 1, 1, 1, 1, 1, 1, 1, 1, 1, 1");
    struct partition_rows p;
    assert_int_equal(query_partitions(f.store, &f.arena, uuid_of(1), 0, SIZE_MAX, &p), STATUS_OK);
    assert_int_equal(p.n, 20);
    assert_int_equal(query_partitions(f.store, &f.arena, uuid_of(1), 17, 2, &p), STATUS_OK);
    assert_int_equal(p.n, 2);
    assert_int_equal(p.at[0].partition, 17);
    assert_int_equal(p.at[1].raft_group, 1019);
    assert_string_equal(replica_row_state(&p.at[0].replicas[0]), "creating");
    fixture_close(&f);
}

TEST(a_small_arena_is_said_not_overrun)
{
    struct fixture f;
    fixture_cluster(&f, 3);
    for (int i = 0; i < 30; i++) {
        char name[16];
        snprintf(name, sizeof name, "t%d", i);
        create(&f, (uint8_t)(i + 1), name, "1 2 3, 2 3 1");
    }
    size_t enough = 0;
    for (size_t limit = 64; enough == 0; limit += 512) {
        struct arena a;
        arena_init(&a, limit);
        struct cluster_image image;
        struct wanted w;
        struct image_live live = { .term = 1 };
        enum status status = image_build(f.store, &a, -1, NULL, &live, &image);
        assert_true(status == STATUS_OK || status == STATUS_NO_MEMORY);
        if (status == STATUS_OK) enough = limit;
        status = query_wanted(f.store, &a, &w);
        assert_true(status == STATUS_OK || status == STATUS_NO_MEMORY);
        arena_close(&a);
    }
    assert_true(enough > 1024);
    fixture_close(&f);
}

/* ---- brokers ---- */

TEST(brokers_are_told_with_listeners_and_load)
{
    struct fixture f;
    fixture_cluster(&f, 3);
    create(&f, 1, "a", "2 1, 2 3");
    struct broker_rows b;
    assert_int_equal(query_brokers_and_load(f.store, &f.arena, &b), STATUS_OK);
    assert_int_equal(b.n, 3);
    assert_int_equal(b.at[1].node_id, 2);
    assert_int_equal(b.at[1].replicas, 2);
    assert_int_equal(b.at[1].leaders, 2);
    assert_int_equal(b.at[0].leaders, 0);
    assert_int_equal(b.at[1].listeners_n, 2);
    assert_string_equal(b.at[1].listeners[1].name, "external");
    assert_int_equal(b.at[1].listeners[1].port, 9202);
    assert_string_equal(broker_state_name(b.at[1].state), "active");
    struct broker_row one;
    assert_int_equal(query_broker(f.store, &f.arena, 9, &one), STATUS_NOT_FOUND);
    struct placement_broker *places;
    size_t n;
    assert_int_equal(query_placement(f.store, &f.arena, &places, &n), STATUS_OK);
    assert_int_equal(n, 3);
    assert_int_equal(places[1].replicas, 2);
    assert_true(places[1].usable);
    fixture_close(&f);
}

/* ---- image ---- */

static bool leader_of(void *owner, uint64_t raft_group, int32_t *broker, uint32_t *term)
{
    *broker = 2;
    *term = 7;
    return raft_group == 1001;
}

static bool is_silent(void *owner, int32_t node_id)
{
    return node_id == 3;
}

static struct cluster_image image_since(struct fixture *f, int64_t since)
{
    struct image_live live = { .term = 12, .leader_of = leader_of, .is_silent = is_silent };
    struct cluster_image image;
    assert_int_equal(image_build(f->store, &f->arena, since, NULL, &live, &image), STATUS_OK);
    assert_int_equal(image.version, store_facts(f->store)->version);
    return image;
}

TEST(a_full_image_has_everything)
{
    struct fixture f;
    fixture_orders(&f, 3);
    assign(&f, 1, 0, "1 2");
    struct cluster_image i = image_since(&f, -1);
    assert_true(i.is_full);
    assert_true(i.are_brokers_full);
    assert_true(uuid_equal(i.cluster_id, uuid_of(200)));
    assert_int_equal(i.term, 12);
    assert_int_equal(i.controllers.n, 3);
    assert_int_equal(i.brokers.n, 3);
    assert_int_equal(i.brokers.at[0].state, CLUSTER_IMAGE_BROKER_STATE_ACTIVE);
    assert_int_equal(i.brokers.at[2].state, CLUSTER_IMAGE_BROKER_STATE_SILENT);
    assert_int_equal(i.topics.n, 1);
    const struct cluster_image_partition *p = &i.topics.at[0].partitions.at[0];
    assert_int_equal(p->raft_group, 1001);
    assert_true(p->is_founded);
    assert_int_equal(p->preferred_broker_id, 1);
    assert_int_equal(p->leader_broker_id, 2);
    assert_int_equal(p->leader_term, 7);
    assert_int_equal(p->replicas.n, 3);
    assert_false(p->replicas.at[1].is_leaving);
    assert_true(p->replicas.at[2].is_leaving);
    fixture_close(&f);
}

TEST(an_image_since_a_version_has_what_changed)
{
    struct fixture f;
    fixture_orders(&f, 3);
    create(&f, 2, "events", "1");
    int64_t version = (int64_t)store_facts(f.store)->version;
    struct cluster_image i = image_since(&f, version);
    assert_false(i.is_full);
    assert_int_equal(i.topics.n + i.deleted_topics.n, 0);
    assert_false(i.are_brokers_full);
    record(&f, 1002, 4, "c");
    i = image_since(&f, version);
    assert_int_equal(i.topics.n, 1);
    assert_true(slice_equal_text(i.topics.at[0].name, "events"));
    assert_int_equal(i.topics.at[0].partitions.at[0].leader_broker_id, -1);
    delete_topic(&f, 2);
    i = image_since(&f, version);
    assert_int_equal(i.topics.at[0].state, CLUSTER_IMAGE_TOPIC_STATE_DELETING);
    finish_delete(&f, 2);
    i = image_since(&f, version);
    assert_int_equal(i.topics.n, 0);
    assert_int_equal(i.deleted_topics.n, 1);
    assert_true(uuid_equal(i.deleted_topics.at[0].topic_id, uuid_of(2)));
    struct metadata_command c = register_command(&f.arena, 3, 103, 2, 9);
    apply(&f, &c);
    i = image_since(&f, version);
    assert_true(i.are_brokers_full);
    assert_int_equal(i.brokers.at[2].boot, 2);
    fixture_close(&f);
}

TEST(applying_changes_to_an_image_step_by_step_is_the_full_image)
{
    struct fixture f;
    fixture_cluster(&f, 3);
    uint64_t seen = store_facts(f.store)->version;
    bool known[256] = { false };
    for (int i = 1; i < 120; i++) {
        char name[16];
        snprintf(name, sizeof name, "t%d", i);
        create(&f, (uint8_t)i, name, "1");
        if (i % 3 == 0) delete_topic(&f, (uint8_t)(i / 3)), finish_delete(&f, (uint8_t)(i / 3));
        if (i % 7 != 0) continue;
        struct cluster_image delta = image_since(&f, (int64_t)seen);
        assert_false(delta.is_full);
        for (uint32_t t = 0; t < delta.topics.n; t++)
            known[delta.topics.at[t].topic_id.bytes[0]] = true;
        for (uint32_t t = 0; t < delta.deleted_topics.n; t++)
            known[delta.deleted_topics.at[t].topic_id.bytes[0]] = false;
        seen = delta.version;
        struct cluster_image full = image_since(&f, -1);
        size_t n = 0;
        for (size_t k = 0; k < 256; k++) n += known[k];
        assert_int_equal(n, full.topics.n);
        for (uint32_t t = 0; t < full.topics.n; t++)
            assert_true(known[full.topics.at[t].topic_id.bytes[0]]);
    }
    fixture_close(&f);
}

TEST(who_is_too_far_behind_or_from_elsewhere_gets_everything)
{
    struct fixture f;
    fixture_cluster(&f, 1);
    int64_t version = (int64_t)store_facts(f.store)->version;
    assert_false(image_since(&f, version).is_full);
    assert_true(image_since(&f, version + 1).is_full); /* a version of another history */
    assert_true(image_since(&f, 0).is_full);
    struct metadata_command c = create_command(&f.arena, 1, "t", "1");
    for (uint32_t i = 0; i < 1002; i++) { /* more deletions than are remembered */
        memcpy(c.create_topic.topic_id.bytes, &i, sizeof i);
        struct metadata_command d = command_of(METADATA_COMMAND_DELETE_TOPIC),
                                e = command_of(METADATA_COMMAND_FINISH_DELETE);
        d.delete_topic.topic_id = e.finish_delete.topic_id = c.create_topic.topic_id;
        assert_int_equal(apply(&f, &c), STATUS_OK);
        assert_int_equal(apply(&f, &d), STATUS_OK);
        assert_int_equal(apply(&f, &e), STATUS_OK);
    }
    assert_true(image_since(&f, version).is_full);
    /* a new broker would take an offset of one of them for that of a topic yet to be heard of */
    assert_int_equal(image_since(&f, -1).deleted_topics.n, 1000);
    assert_int_equal(image_since(&f, version + 8).deleted_topics.n, 1000);
    fixture_close(&f);
}

TEST(an_image_of_some_topics_has_those)
{
    struct fixture f;
    fixture_cluster(&f, 1);
    create(&f, 1, "a", "1"), create(&f, 2, "b", "1"), create(&f, 3, "c", "1");
    struct slice names[] = { slice_of_text("c"), slice_of_text("a"), slice_of_text("nothing") };
    struct string_array asked = { names, 3, false };
    struct image_live live = { .term = 1 };
    struct cluster_image i;
    assert_int_equal(image_build(f.store, &f.arena, -1, &asked, &live, &i), STATUS_OK);
    assert_int_equal(i.topics.n, 2);
    assert_true(slice_equal_text(i.topics.at[0].name, "a"));
    assert_true(slice_equal_text(i.topics.at[1].name, "c"));
    assert_int_equal(i.topics.at[0].partitions.at[0].leader_broker_id, -1);
    fixture_close(&f);
}

/* A new broker needs it at once. The other half is for their settings. */
TEST(an_image_of_as_many_topics_as_there_may_be_takes_half_a_request)
{
    enum { TOPICS = 129 }; /* room for rows has just been doubled */
    struct fixture f;
    fixture_cluster(&f, 3);
    for (int i = 0; i < TOPICS; i++) {
        char name[16];
        snprintf(name, sizeof name, "t%d", i);
        create(&f, (uint8_t)(i + 1), name, "1 2 3");
    }
    size_t before = f.arena.used_bytes;
    image_since(&f, -1);
    assert_in_range((f.arena.used_bytes - before) / TOPICS, 1,
                    LIMIT_REQUEST_ARENA_BYTES / 2 / LIMIT_TOPICS);
    size_t partition_bytes = sizeof(struct cluster_image_partition) +
                             LIMIT_REPLICATION * sizeof(struct cluster_image_replica);
    assert_in_range((LIMIT_PARTITIONS - LIMIT_TOPICS) * partition_bytes, 1,
                    LIMIT_REQUEST_ARENA_BYTES / 2);
    fixture_close(&f);
}

/* ---- wanted ---- */

/* Each broker is told when one comes or goes, and the leading controller hears nobody meanwhile. */
TEST(who_is_there_is_told_without_a_look_at_all_replicas)
{
    enum { TIMES = 500 };
    struct fixture f;
    fixture_cluster(&f, 5);
    struct metadata_command c = create_command(&f.arena, 1, "large", "1 2 3 4 5");
    struct command_placement one = c.create_topic.partitions.at[0];
    command_placement_array_init(&c.create_topic.partitions, &f.arena, LIMIT_PARTITIONS_PER_TOPIC);
    for (uint32_t i = 0; i < LIMIT_PARTITIONS_PER_TOPIC; i++) c.create_topic.partitions.at[i] = one;
    assert_int_equal(apply(&f, &c), STATUS_OK);
    struct image_live live = { .term = 12, .leader_of = leader_of, .is_silent = is_silent };
    struct cluster_image image;
    clock_t begun = clock();
    for (int i = 0; i < TIMES; i++) {
        cluster_image_init(&image);
        assert_int_equal(image_add_nodes(f.store, &f.arena, &live, &image), STATUS_OK);
    }
    assert_true(clock() - begun < CLOCKS_PER_SEC);
    assert_int_equal(image.brokers.n, 5);
    assert_int_equal(image.brokers.at[2].state, CLUSTER_IMAGE_BROKER_STATE_SILENT);
    fixture_close(&f);
}

/* By each broker after each change. */
TEST(what_changed_is_found_without_a_look_at_all_topics)
{
    enum { TOPICS = 2000, TIMES = 5000 };
    struct fixture f;
    fixture_cluster(&f, 1);
    for (int i = 0; i < TOPICS; i++) {
        char name[16];
        snprintf(name, sizeof name, "t%d", i);
        struct metadata_command c = create_command(&f.arena, 1, name, "1");
        memcpy(c.create_topic.topic_id.bytes, &i, sizeof i);
        assert_int_equal(apply(&f, &c), STATUS_OK);
    }
    int64_t version = (int64_t)store_facts(f.store)->version - 1;
    clock_t begun = clock();
    for (int i = 0; i < TIMES; i++) {
        struct cluster_image image = image_since(&f, version);
        assert_int_equal(image.topics.n, 1);
        assert_true(slice_equal_text(image.topics.at[0].name, "t1999"));
    }
    assert_true(clock() - begun < CLOCKS_PER_SEC);
    fixture_close(&f);
}

TEST(the_planner_gets_what_the_tables_say)
{
    struct fixture f;
    fixture_orders(&f, 4);
    create(&f, 2, "events", "4 1, 1 4");
    assign(&f, 1, 0, "4 1 2");
    delete_topic(&f, 2);
    struct wanted w;
    assert_int_equal(query_wanted(f.store, &f.arena, &w), STATUS_OK);
    assert_int_equal(w.partitions_n, 3);
    assert_string_equal(w.partitions[0].topic, "events");
    assert_true(w.partitions[0].deleting);
    assert_int_equal(w.partitions[1].partition, 1);
    const struct wanted_partition *p = &w.partitions[2];
    assert_true(p->founded);
    assert_int_equal(p->n, 4);
    assert_int_equal(p->replicas[0].broker, 4);
    assert_false(p->replicas[0].created);
    assert_int_equal(p->replicas[3].fate, FATE_LEAVES);
    assert_int_equal(p->replicas[3].replica_id, 3);
    assert_int_equal(w.brokers_n, 4);
    assert_int_equal(w.brokers[3].place.replicas, 3);
    assert_int_equal(w.brokers[3].place.leaders, 2);
    join(&f, 5);
    struct metadata_command gone = command_of(METADATA_COMMAND_REMOVE_BROKER);
    gone.remove_broker.node_id = 5;
    assert_int_equal(apply(&f, &gone), STATUS_OK);
    assert_int_equal(query_wanted(f.store, &f.arena, &w), STATUS_OK);
    assert_int_equal(w.brokers_n, 4);
    fixture_close(&f);
}
