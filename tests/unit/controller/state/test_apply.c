#include "controller/state/query_wanted.h"
#include "controller/state/sql.h"
#include "tests/lib/c/test.h"
#include "tests/unit/controller/state/fixture.h"

/* ---- the frame around every command ---- */

TEST(an_index_that_is_known_already_changes_nothing)
{
    struct fixture f;
    fixture_cluster(&f, 3);
    struct metadata_command c = create_command(&f.arena, 1, "orders", "1 2 3");
    struct slice bytes = encode_command(&f.arena, &c);
    struct apply_result result;
    assert_int_equal(apply_command(f.store, 10, 2, bytes, &result), STATUS_OK);
    assert_int_equal(result.raft_group_first, 1001);
    uint64_t hash = store_hash(f.store);
    assert_int_equal(apply_command(f.store, 10, 2, bytes, &result), STATUS_OK);
    assert_int_equal(apply_command(f.store, 7, 2, bytes, &result), STATUS_OK);
    assert_int_equal(result.status, STATUS_OK);
    assert_int_equal(result.raft_group_first, 0);
    assert_int_equal(store_hash(f.store), hash);
    fixture_close(&f);
}

TEST(a_rejected_command_moves_the_applied_index_and_nothing_else)
{
    struct fixture f;
    fixture_cluster(&f, 3);
    uint64_t version = store_facts(f.store)->version;
    /* the second partition is on a broker that nobody knows: the first is taken back */
    assert_int_equal(create(&f, 1, "orders", "1 2 3, 1 2 9"), STATUS_INVALID);
    assert_int_equal(f.result.kafka_error, 39);
    ASSERT_SAYS(f.result.text, "Broker 9 is not registered");
    assert_int_equal(f.result.raft_group_first, 0);
    assert_true(uuid_is_zero(f.result.topic_id));
    assert_int_equal(store_facts(f.store)->applied_index, f.index);
    assert_int_equal(store_facts(f.store)->version, version);
    struct topic_rows topics;
    assert_int_equal(query_topics(f.store, &f.arena, &topics), STATUS_OK);
    assert_int_equal(topics.n, 0);
    assert_int_equal(create(&f, 1, "orders", "1 2 3"), STATUS_OK);
    assert_int_equal(f.result.raft_group_first, 1001); /* no id was drawn by the rejected one */
    assert_string_equal(rows(&f, 1, 0), "1@1:FV 2@2:FV 3@3:FV");
    fixture_close(&f);
}

TEST(bytes_that_are_no_command_are_not_skipped)
{
    struct fixture f;
    fixture_cluster(&f, 1);
    struct metadata_command c = create_command(&f.arena, 1, "orders", "1");
    struct slice good = encode_command(&f.arena, &c);
    struct apply_result result;
    uint64_t hash = store_hash(f.store);
    for (size_t n = 0; n < good.n; n++)
        assert_int_not_equal(apply_command(f.store, f.index + 1, 1, slice_of(good.at, n), &result),
                             STATUS_OK);
    uint8_t *unknown = arena_alloc(&f.arena, good.n);
    memcpy(unknown, good.at, good.n);
    unknown[6] = 0x7f; /* the kind of the command */
    assert_int_equal(apply_command(f.store, f.index + 1, 1, slice_of(unknown, good.n), &result),
                     STATUS_UNSUPPORTED_VERSION);
    unknown[0] ^= 0xff; /* the magic */
    assert_int_not_equal(apply_command(f.store, f.index + 1, 1, slice_of(unknown, good.n), &result),
                         STATUS_OK);
    assert_int_equal(store_hash(f.store), hash);
    fixture_close(&f);
}

TEST(entries_without_a_command_move_the_index_too)
{
    struct fixture f;
    fixture_init(&f);
    assert_int_equal(apply_nothing(f.store, 3, 1), STATUS_OK);
    assert_int_equal(apply_nothing(f.store, 3, 1), STATUS_OK);
    assert_int_equal(store_facts(f.store)->applied_index, 3);
    assert_int_equal(store_facts(f.store)->version, 0);
    fixture_close(&f);
}

/* ---- birth ---- */

TEST(a_cluster_is_founded_once)
{
    struct fixture f;
    fixture_init(&f);
    assert_int_equal(found(&f), STATUS_OK);
    assert_true(uuid_equal(store_facts(f.store)->cluster_id, uuid_of(200)));
    struct controller_rows controllers;
    assert_int_equal(query_controllers(f.store, &f.arena, &controllers), STATUS_OK);
    assert_int_equal(controllers.n, 3);
    assert_true(controllers.at[2].voter);
    assert_int_equal(controllers.at[2].port, 9002);
    assert_int_equal(found(&f), STATUS_EXISTS);
    fixture_close(&f);
}

TEST(founders_with_one_replica_id_are_rejected)
{
    struct fixture f;
    fixture_init(&f);
    struct metadata_command c = found_command(&f.arena);
    c.found.controllers.at[2].replica_id = c.found.controllers.at[0].replica_id;
    assert_int_equal(apply(&f, &c), STATUS_INVALID);
    assert_int_equal(found(&f), STATUS_OK);
    fixture_close(&f);
}

/* ---- topics ---- */

TEST(a_topic_gets_ids_from_counters_that_never_go_back)
{
    struct fixture f;
    fixture_cluster(&f, 3);
    assert_int_equal(create(&f, 1, "a", "1 2 3, 2 3 1"), STATUS_OK);
    assert_int_equal(f.result.raft_group_first, 1001);
    assert_int_equal(f.result.partitions, 2);
    assert_string_equal(rows(&f, 1, 1), "4@2:FV 5@3:FV 6@1:FV");
    assert_int_equal(delete_topic(&f, 1), STATUS_OK);
    assert_int_equal(finish_delete(&f, 1), STATUS_OK);
    assert_int_equal(create(&f, 2, "a", "1"), STATUS_OK);
    assert_int_equal(f.result.raft_group_first, 1003);
    assert_string_equal(rows(&f, 2, 0), "7@1:FV");
    fixture_close(&f);
}

TEST(names_follow_kafkas_rules)
{
    struct fixture f;
    fixture_cluster(&f, 1);
    char longest[251];
    memset(longest, 'x', 250);
    longest[250] = '\0';
    static const char *const bad[] = { "", ".", "..", "a/b", "a b", "\xc3\xa4", "a\n" };
    for (size_t i = 0; i < sizeof bad / sizeof bad[0]; i++) {
        assert_int_equal(create(&f, 1, bad[i], "1"), STATUS_INVALID);
        assert_int_equal(f.result.kafka_error, 17);
    }
    assert_int_equal(create(&f, 1, longest, "1"), STATUS_INVALID);
    longest[249] = '\0';
    assert_int_equal(create(&f, 1, longest, "1"), STATUS_OK);
    assert_int_equal(create(&f, 2, "A.b_c-9", "1"), STATUS_OK);
    assert_int_equal(create(&f, 3, "A_b.c-9", "1"), STATUS_INVALID);
    ASSERT_SAYS(f.result.text, "collides with topic 'A.b_c-9'");
    fixture_close(&f);
}

TEST(a_name_is_taken_until_its_deletion_is_finished)
{
    struct fixture f;
    fixture_cluster(&f, 1);
    assert_int_equal(create(&f, 1, "orders", "1"), STATUS_OK);
    assert_int_equal(create(&f, 2, "orders", "1"), STATUS_EXISTS);
    assert_int_equal(f.result.kafka_error, 36);
    assert_int_equal(finish_delete(&f, 1), STATUS_CONFLICT);
    assert_int_equal(delete_topic(&f, 1), STATUS_OK);
    assert_int_equal(delete_topic(&f, 1), STATUS_DELETED);
    assert_int_equal(create(&f, 2, "orders", "1"), STATUS_EXISTS);
    ASSERT_SAYS(f.result.text, "is being deleted");
    assert_int_equal(finish_delete(&f, 1), STATUS_OK);
    assert_string_equal(tombstones(&f), "1001/1@1");
    assert_int_equal(create(&f, 2, "orders", "1"), STATUS_OK);
    assert_int_equal(finish_delete(&f, 1), STATUS_NOT_FOUND);
    fixture_close(&f);
}

TEST(an_id_that_was_used_is_not_used_again)
{
    struct fixture f;
    fixture_cluster(&f, 1);
    assert_int_equal(create(&f, 1, "a", "1"), STATUS_OK);
    assert_int_equal(create(&f, 1, "b", "1"), STATUS_CONFLICT);
    delete_topic(&f, 1), finish_delete(&f, 1);
    assert_int_equal(create(&f, 1, "c", "1"), STATUS_CONFLICT);
    fixture_close(&f);
}

TEST(impossible_topics_are_rejected)
{
    struct fixture f;
    fixture_cluster(&f, 6);
    assert_int_equal(create(&f, 1, "a", "1 2 3 4 5 6"), STATUS_INVALID);
    assert_int_equal(f.result.kafka_error, 38);
    assert_int_equal(create(&f, 1, "a", "1 1"), STATUS_INVALID);
    assert_int_equal(f.result.kafka_error, 39);
    struct metadata_command c = create_command(&f.arena, 1, "a", "1");
    c.create_topic.replication_wish = 6;
    assert_int_equal(apply(&f, &c), STATUS_INVALID);
    c.create_topic.replication_wish = 1;
    c.create_topic.partitions.n = 0;
    assert_int_equal(apply(&f, &c), STATUS_INVALID);
    assert_int_equal(f.result.kafka_error, 37);
    c = create_command(&f.arena, 0, "a", "1");
    memset(&c.create_topic.topic_id, 0, sizeof c.create_topic.topic_id);
    assert_int_equal(apply(&f, &c), STATUS_CONFLICT);
    fixture_close(&f);
}

static enum status create_many(struct fixture *f, uint8_t id, uint32_t partitions, bool is_internal)
{
    static int32_t one[] = { 1 };
    char name[] = { 't', (char)('0' + id), '\0' };
    struct arena a;
    arena_init(&a, MIB(16));
    struct metadata_command c = create_command(&a, id, name, "1");
    c.create_topic.is_internal = is_internal;
    command_placement_array_init(&c.create_topic.partitions, &a, partitions);
    for (uint32_t i = 0; i < partitions; i++)
        c.create_topic.partitions.at[i].brokers = (struct int32_array){ .at = one, .n = 1 };
    enum status s =
        apply_command(f->store, ++f->index, f->term, encode_command(&a, &c), &f->result);
    assert_int_equal(s, STATUS_OK);
    arena_close(&a);
    return f->result.status;
}

TEST(more_partitions_than_controllers_can_watch_are_refused)
{
    struct fixture f;
    fixture_cluster(&f, 1);
    for (uint8_t id = 1; id < 5; id++)
        assert_int_equal(create_many(&f, id, LIMIT_PARTITIONS_PER_TOPIC, false), STATUS_OK);
    assert_int_equal(create_many(&f, 5, LIMIT_PARTITIONS_PER_TOPIC - 1, false), STATUS_OK);
    assert_int_equal(create_many(&f, 6, 2, false), STATUS_BUSY);
    assert_int_equal(f.result.kafka_error, 44);
    assert_string_equal(f.result.text, "A cluster can have at most 50000 partitions. This one has "
                                       "49999, so 2 more cannot be added.");
    assert_int_equal(create_many(&f, 6, 1, false), STATUS_OK);
    struct metadata_command c = command_of(METADATA_COMMAND_CREATE_PARTITIONS);
    c.create_partitions.topic_id = uuid_of(6);
    c.create_partitions.partitions_before = 1;
    placements_of(&f.arena, "1", &c.create_partitions.partitions);
    assert_int_equal(apply(&f, &c), STATUS_BUSY);
    assert_int_equal(create_many(&f, 7, 50, true), STATUS_OK); /* consumer groups go on */
    fixture_close(&f);
}

static void raise_to_level_2(struct fixture *f)
{
    struct metadata_command c = command_of(METADATA_COMMAND_SET_FEATURE_LEVEL);
    c.set_feature_level.level = FEATURE_LEVEL_2;
    assert_int_equal(apply(f, &c), STATUS_OK);
}

/* Inserts `n` rows that only count, which is much faster than creating as many by commands. */
#define NUMBERS "WITH RECURSIVE n(i) AS (SELECT 1 UNION ALL SELECT i + 1 FROM n WHERE i < ?) "
static void insert_filler(struct fixture *f, const char *literal, int n)
{
    struct sql q = sql_begin(f->store, literal);
    sql_bind_int(&q, n);
    assert_int_equal(sql_run(&q), n);
}

TEST(feature_level_2_raises_the_limit_on_partitions)
{
    struct fixture f;
    fixture_cluster(&f, 1);
    assert_int_equal(create_many(&f, 1, 1, false), STATUS_OK);
    insert_filler(&f,
                  NUMBERS "INSERT INTO partitions (raft_group, topic_id, partition, founded)"
                          " SELECT 1000000 + i, topic_id, i, 1 FROM n, topics",
                  LIMIT_PARTITIONS - 2);
    assert_int_equal(create_many(&f, 2, 1, false), STATUS_BUSY);
    raise_to_level_2(&f);
    assert_int_equal(create_many(&f, 2, 2, false), STATUS_BUSY);
    assert_int_equal(f.result.kafka_error, 44);
    assert_string_equal(f.result.text, "A cluster can have at most 200000 partitions. This one has "
                                       "199999, so 2 more cannot be added.");
    assert_int_equal(create_many(&f, 2, 1, false), STATUS_OK);
    fixture_close(&f);
}

TEST(more_topics_than_the_limit_are_refused)
{
    struct fixture f;
    fixture_cluster(&f, 1);
    raise_to_level_2(&f);
    insert_filler(&f,
                  NUMBERS
                  "INSERT INTO topics (topic_id, name, state, is_internal,"
                  " replication_wish, created_ms, version)"
                  " SELECT CAST(printf('%016d', i) AS BLOB), 'filler' || i, 0, 0, 1, 0, 1 FROM n",
                  LIMIT_TOPICS - 1);
    assert_int_equal(create_many(&f, 1, 1, false), STATUS_OK);
    assert_int_equal(create_many(&f, 2, 1, false), STATUS_BUSY);
    assert_int_equal(f.result.kafka_error, 44);
    assert_string_equal(f.result.text, "A cluster can have at most 50000 topics.");
    assert_int_equal(create_many(&f, 2, 1, true), STATUS_OK); /* consumer groups go on */
    fixture_close(&f);
}

/* Nobody says that anything is erased. */
TEST(nothing_is_created_while_a_broker_has_too_much_to_erase)
{
    struct fixture f;
    fixture_cluster(&f, 1);
    for (uint8_t id = 1; id <= LIMIT_UNERASED_REPLICAS / LIMIT_PARTITIONS_PER_TOPIC; id++) {
        assert_int_equal(create_many(&f, id, LIMIT_PARTITIONS_PER_TOPIC, false), STATUS_OK);
        assert_int_equal(delete_topic(&f, id), STATUS_OK);
        assert_int_equal(finish_delete(&f, id), STATUS_OK);
    }
    assert_int_equal(create_many(&f, 9, 1, false), STATUS_BUSY);
    assert_int_equal(about_replica(&f, METADATA_COMMAND_ERASED_REPLICAS, 1001, 1), STATUS_OK);
    assert_int_equal(create_many(&f, 9, 1, false), STATUS_OK);
    fixture_close(&f);
}

TEST(partitions_are_added_only_to_the_number_that_was_seen)
{
    struct fixture f;
    fixture_cluster(&f, 3);
    create(&f, 1, "a", "1 2 3");
    struct metadata_command c = command_of(METADATA_COMMAND_CREATE_PARTITIONS);
    c.create_partitions.topic_id = uuid_of(1);
    c.create_partitions.partitions_before = 1;
    placements_of(&f.arena, "2 3, 3 1", &c.create_partitions.partitions);
    assert_int_equal(apply(&f, &c), STATUS_OK);
    assert_int_equal(f.result.raft_group_first, 1002);
    assert_string_equal(rows(&f, 1, 2), "6@3:FV 7@1:FV");
    assert_int_equal(apply(&f, &c), STATUS_CONFLICT); /* two asked at once: the second is told */
    ASSERT_SAYS(f.result.text, "it has 3 partitions, not 1");
    fixture_close(&f);
}

TEST(configs_are_set_changed_and_reset)
{
    struct fixture f;
    fixture_cluster(&f, 1);
    create(&f, 1, "a", "1");
    struct metadata_command c = command_of(METADATA_COMMAND_SET_TOPIC_CONFIGS);
    c.set_topic_configs.topic_id = uuid_of(1);
    config_entry_array_init(&c.set_topic_configs.configs, &f.arena, 2);
    c.set_topic_configs.configs.at[0] =
        (struct config_entry){ slice_of_text("retention.ms"), slice_of_text("1000") };
    c.set_topic_configs.configs.at[1] =
        (struct config_entry){ slice_of_text("cleanup.policy"), slice_of_text("delete") };
    assert_int_equal(apply(&f, &c), STATUS_OK);
    struct config_rows configs;
    assert_int_equal(query_topic_configs(f.store, &f.arena, uuid_of(1), &configs), STATUS_OK);
    assert_int_equal(configs.n, 2);
    assert_string_equal(configs.at[0].name, "cleanup.policy");
    assert_string_equal(configs.at[1].value, "1000");
    c.set_topic_configs.configs.at[0].value = slice_of_text("2000");
    c.set_topic_configs.configs.at[1].value = SLICE_NULL;
    assert_int_equal(apply(&f, &c), STATUS_OK);
    assert_int_equal(query_topic_configs(f.store, &f.arena, uuid_of(1), &configs), STATUS_OK);
    assert_int_equal(configs.n, 1);
    assert_string_equal(configs.at[0].value, "2000");
    c.set_topic_configs.topic_id = uuid_of(9);
    assert_int_equal(apply(&f, &c), STATUS_NOT_FOUND);
    fixture_close(&f);
}

/* ---- replicas ---- */

TEST(an_assignment_keeps_who_stays_adds_who_comes_and_marks_who_leaves)
{
    struct fixture f;
    fixture_orders(&f, 4);
    assert_string_equal(rows(&f, 1, 0), "1@1:FCV 2@2:FCV 3@3:FCV");
    assert_int_equal(assign(&f, 1, 0, "4 2 1"), STATUS_OK);
    assert_string_equal(rows(&f, 1, 0), "4@4: 2@2:FCV 1@1:FCV 3@3:FCVL");
    fixture_close(&f);
}

TEST(who_left_and_comes_back_comes_under_a_new_id)
{
    struct fixture f;
    fixture_orders(&f, 4);
    assign(&f, 1, 0, "1 2 4");
    assign(&f, 1, 0, "1 2 3");
    assert_string_equal(rows(&f, 1, 0), "1@1:FCV 2@2:FCV 5@3: 3@3:FCVL 4@4:L");
    fixture_close(&f);
}

TEST(an_order_alone_changes_the_preferred_leader)
{
    struct fixture f;
    fixture_orders(&f, 3);
    assign(&f, 1, 0, "3 1 2");
    assert_string_equal(rows(&f, 1, 0), "3@3:FCV 1@1:FCV 2@2:FCV");
    fixture_close(&f);
}

static enum status raise_replication(struct fixture *f, uint8_t id, const char *brokers)
{
    struct metadata_command c = command_of(METADATA_COMMAND_ASSIGN_PARTITION);
    c.assign_partition.topic_id = uuid_of(id);
    c.assign_partition.replication_wish = -1;
    c.assign_partition.is_raise = true;
    brokers_of(&f->arena, brokers, &c.assign_partition.brokers);
    return apply(f, &c);
}

static void create_with_a_wish(struct fixture *f, uint8_t id, const char *name, const char *brokers)
{
    struct metadata_command c = create_command(&f->arena, id, name, brokers);
    c.create_topic.replication_wish = -1;
    assert_int_equal(apply(f, &c), STATUS_OK);
}

/* Both were proposed in the same moment. */
TEST(a_raise_does_not_undo_what_a_person_assigned)
{
    struct fixture f;
    fixture_cluster(&f, 4);
    create_with_a_wish(&f, 1, "a", "1");
    assert_int_equal(assign(&f, 1, 0, "4"), STATUS_OK); /* three, says the person, and no wish */
    assert_int_equal(raise_replication(&f, 1, "1 2 3"), STATUS_CONFLICT);
    assert_int_equal(raise_replication(&f, 1, "4 2 3"), STATUS_CONFLICT);
    assert_string_equal(rows(&f, 1, 0), "2@4: 1@1:FVL");
    create_with_a_wish(&f, 2, "b", "1");
    assert_int_equal(raise_replication(&f, 2, "2 3 4"), STATUS_CONFLICT);
    assert_int_equal(raise_replication(&f, 2, "1 2 3"), STATUS_OK);
    assert_string_equal(rows(&f, 2, 0), "3@1:FV 4@2: 5@3:");
    fixture_close(&f);
}

TEST(too_many_on_their_way_out_are_too_many)
{
    struct fixture f;
    fixture_orders(&f, 5);
    enum status status = STATUS_OK;
    int i = 0;
    for (; status == STATUS_OK && i < 20; i++)
        status = assign(&f, 1, 0, i % 2 == 0 ? "4 5" : "1 2 3");
    assert_int_equal(status, STATUS_BUSY);
    assert_int_equal(f.result.kafka_error, 60);
    assert_in_range(i, 3, 6);
    struct partition_rows p;
    query_partitions(f.store, &f.arena, uuid_of(1), 0, 1, &p);
    assert_in_range(p.at[0].replicas_n, 6, PLAN_REPLICAS_MAX);
    fixture_close(&f);
}

TEST(what_was_seen_is_recorded_once_and_of_strangers_nothing)
{
    struct fixture f;
    fixture_cluster(&f, 3);
    create(&f, 1, "a", "1 2 3");
    assert_int_equal(record(&f, 1001, 2, "c"), STATUS_OK);
    assert_string_equal(rows(&f, 1, 0), "1@1:FV 2@2:FCV 3@3:FV");
    uint64_t version = store_facts(f.store)->version;
    assert_int_equal(version, f.index);
    record(&f, 1001, 2, "c");
    record(&f, 1001, 99, "cv");
    record(&f, 9999, 1, "f");
    assert_int_equal(store_facts(f.store)->version, version);
    record(&f, 1001, 0, "f");
    assert_int_equal(store_facts(f.store)->version, f.index);
    struct partition_rows p;
    query_partitions(f.store, &f.arena, uuid_of(1), 0, 1, &p);
    assert_true(p.at[0].founded);
    fixture_close(&f);
}

static enum status replace(struct fixture *f, uint64_t raft_group, uint64_t replica_id,
                           int32_t broker)
{
    struct metadata_command c = command_of(METADATA_COMMAND_REPLACE_REPLICA);
    c.replace_replica.raft_group = raft_group;
    c.replace_replica.replica_id = replica_id;
    c.replace_replica.broker_id = broker;
    return apply(f, &c);
}

TEST(a_lost_replica_is_replaced_on_its_broker_under_a_new_id)
{
    struct fixture f;
    fixture_orders(&f, 3);
    assert_int_equal(replace(&f, 1001, 2, 2), STATUS_OK);
    assert_int_equal(f.result.replica_id, 4);
    assert_string_equal(rows(&f, 1, 0), "1@1:FCV 4@2: 3@3:FCV 2@2:FCVX");
    assert_int_equal(replace(&f, 1001, 2, 2), STATUS_CONFLICT); /* asked twice */
    assert_int_equal(replace(&f, 1001, 1, 3), STATUS_CONFLICT);
    assert_int_equal(replace(&f, 1001, 99, 3), STATUS_NOT_FOUND);
    fixture_close(&f);
}

TEST(a_founding_voter_is_not_replaced_before_the_founding)
{
    struct fixture f;
    fixture_cluster(&f, 3);
    create(&f, 1, "a", "1 2 3");
    assert_int_equal(replace(&f, 1001, 2, 2), STATUS_CONFLICT);
    ASSERT_SAYS(f.result.text, "has not elected its first leader yet");
    fixture_close(&f);
}

TEST(lost_rows_never_outgrow_a_start_request)
{
    struct fixture f;
    fixture_orders(&f, 3);
    uint64_t newest = 2;
    for (int i = 0; i < 30; i++) {
        assert_int_equal(replace(&f, 1001, newest, 2), STATUS_OK);
        newest = f.result.replica_id;
    }
    struct partition_rows p;
    query_partitions(f.store, &f.arena, uuid_of(1), 0, 1, &p);
    assert_int_equal(p.at[0].replicas_n, PLAN_REPLICAS_MAX);
    ASSERT_SAYS(rows(&f, 1, 0), " 2@2:FCVX"); /* P1: it may run, and vote: nobody erases it yet */
    fixture_close(&f);
}

TEST(only_who_leaves_gets_a_tombstone_and_keeps_it_until_it_is_erased)
{
    struct fixture f;
    fixture_orders(&f, 4);
    assign(&f, 1, 0, "1 2 4");
    about_replica(&f, METADATA_COMMAND_TOMBSTONE_REPLICAS, 1001, 1);
    assert_string_equal(tombstones(&f), "");
    about_replica(&f, METADATA_COMMAND_TOMBSTONE_REPLICAS, 1001, 3);
    assert_string_equal(tombstones(&f), "1001/3@3");
    assert_string_equal(rows(&f, 1, 0), "1@1:FCV 2@2:FCV 4@4:");
    about_replica(&f, METADATA_COMMAND_ERASED_REPLICAS, 1001, 3);
    assert_string_equal(tombstones(&f), "");
    uint64_t version = store_facts(f.store)->version;
    about_replica(&f, METADATA_COMMAND_ERASED_REPLICAS, 1001, 3);
    assert_int_equal(store_facts(f.store)->version, version);
    fixture_close(&f);
}

TEST(a_founder_keeps_its_row_until_the_raft_group_is_founded)
{
    struct fixture f;
    fixture_cluster(&f, 3);
    create(&f, 1, "a", "1");
    assign(&f, 1, 0, "2");
    about_replica(&f, METADATA_COMMAND_TOMBSTONE_REPLICAS, 1001, 1);
    assert_string_equal(rows(&f, 1, 0), "2@2: 1@1:FVL");
    fixture_close(&f);
}

static enum status recover(struct fixture *f, uint64_t survivor)
{
    struct metadata_command c = command_of(METADATA_COMMAND_RECOVER_PARTITION);
    c.recover_partition.topic_id = uuid_of(1);
    c.recover_partition.survivor_replica_id = survivor;
    return apply(f, &c);
}

TEST(recovering_founds_anew_from_the_survivor_after_burying_the_dead)
{
    struct fixture f;
    fixture_orders(&f, 3);
    assert_int_equal(recover(&f, 2), STATUS_OK);
    assert_int_equal(f.result.replica_id, 5);
    assert_string_equal(rows(&f, 1, 0), "5@2:FV<2 4@1: 6@3: 2@2:CL");
    assert_string_equal(tombstones(&f), "1001/1@1 1001/3@3");
    struct partition_rows p;
    query_partitions(f.store, &f.arena, uuid_of(1), 0, 1, &p);
    assert_false(p.at[0].founded);
    assert_int_equal(recover(&f, 2), STATUS_CONFLICT); /* not founded: one at a time */
    fixture_close(&f);
}

TEST(whom_a_damaged_survivor_replaced_may_survive_instead)
{
    struct fixture f;
    fixture_orders(&f, 3);
    assert_int_equal(recover(&f, 2), STATUS_OK);
    assert_int_equal(recover(&f, 2), STATUS_CONFLICT); /* its log it is */
    assert_int_equal(recover(&f, 77), STATUS_NOT_FOUND);
    assert_int_equal(recover(&f, 3), STATUS_OK);
    assert_string_equal(rows(&f, 1, 0), "9@3:FV<3 7@2: 8@1: 3@3:CL");
    assert_string_equal(tombstones(&f), "1001/1@1 1001/2@2 1001/4@1 1001/5@2 1001/6@3");
    record(&f, 1001, 9, "f");
    assert_int_equal(recover(&f, 1), STATUS_NOT_FOUND); /* now they are given up for good */
    fixture_close(&f);
}

/* It was on its way out before, and a tombstone was on its way into the log. */
TEST(a_survivor_is_not_buried_before_its_log_lives_on)
{
    struct fixture f;
    fixture_orders(&f, 3);
    assign(&f, 1, 0, "1 3");
    assert_int_equal(recover(&f, 2), STATUS_OK);
    about_replica(&f, METADATA_COMMAND_TOMBSTONE_REPLICAS, 1001, 2);
    assert_string_equal(tombstones(&f), "1001/1@1 1001/3@3");
    record(&f, 1001, f.result.replica_id, "f");
    about_replica(&f, METADATA_COMMAND_TOMBSTONE_REPLICAS, 1001, 2);
    assert_string_equal(tombstones(&f), "1001/1@1 1001/2@2 1001/3@3");
    fixture_close(&f);
}

TEST(a_lost_replica_is_no_survivor)
{
    struct fixture f;
    fixture_orders(&f, 3);
    replace(&f, 1001, 2, 2);
    assert_int_equal(recover(&f, 2), STATUS_CONFLICT);
    assert_int_equal(recover(&f, 77), STATUS_NOT_FOUND);
    fixture_close(&f);
}

/* ---- brokers ---- */

static enum status register_broker(struct fixture *f, int32_t node_id, uint8_t folder,
                                   uint64_t boot, uint64_t draw)
{
    struct metadata_command c = register_command(&f->arena, node_id, folder, boot, draw);
    return apply(f, &c);
}

static struct broker_row broker(struct fixture *f, int32_t node_id)
{
    struct broker_row row;
    assert_int_equal(query_broker(f->store, &f->arena, node_id, &row), STATUS_OK);
    return row;
}

TEST(a_folder_of_the_past_and_a_copy_are_refused_by_name)
{
    struct fixture f;
    fixture_cluster(&f, 0);
    assert_int_equal(register_broker(&f, 1, 101, 6, 60), STATUS_OK);
    assert_int_equal(register_broker(&f, 1, 101, 5, 50), STATUS_FENCED);
    ASSERT_SAYS(f.result.text, "start counter 5, but 6 has already registered");
    assert_int_equal(register_broker(&f, 1, 101, 6, 61), STATUS_CONFLICT);
    ASSERT_SAYS(f.result.text, "from a copy of the same data directory");
    assert_int_equal(register_broker(&f, 1, 101, 6, 60), STATUS_OK); /* the same again */
    assert_int_equal(register_broker(&f, 1, 101, 7, 70), STATUS_OK);
    assert_int_equal(broker(&f, 1).boot, 7);
    assert_int_equal(register_broker(&f, -1, 101, 7, 70), STATUS_INVALID);
    fixture_close(&f);
}

TEST(registration_keeps_the_newest_listeners_and_rack)
{
    struct fixture f;
    fixture_cluster(&f, 0);
    register_broker(&f, 1, 101, 1, 1);
    struct metadata_command c = register_command(&f.arena, 1, 101, 2, 2);
    c.register_broker.listeners.n = 1;
    c.register_broker.rack = SLICE_NULL;
    assert_int_equal(apply(&f, &c), STATUS_OK);
    struct broker_row row = broker(&f, 1);
    assert_int_equal(row.listeners_n, 1);
    assert_string_equal(row.listeners[0].name, "control");
    assert_int_equal(row.listeners[0].port, 9101);
    assert_string_equal(row.rack, "");
    fixture_close(&f);
}

TEST(a_new_folder_of_a_broker_with_replicas_is_held)
{
    struct fixture f;
    fixture_orders(&f, 3);
    assert_int_equal(register_broker(&f, 2, 222, 1, 9), STATUS_OK);
    assert_true(f.result.held);
    assert_int_equal(broker(&f, 2).state, BROKER_HELD);
    assert_true(uuid_equal(broker(&f, 2).folder_id, uuid_of(102)));
    assert_string_equal(rows(&f, 1, 0), "1@1:FCV 2@2:FCV 3@3:FCV");
    assert_int_equal(register_broker(&f, 2, 222, 2, 10), STATUS_OK); /* restarted meanwhile */
    assert_true(f.result.held);
    assert_int_equal(register_broker(&f, 2, 222, 1, 9), STATUS_FENCED);
    fixture_close(&f);
}

TEST(the_old_folder_mounted_again_ends_the_hold)
{
    struct fixture f;
    fixture_orders(&f, 3);
    register_broker(&f, 2, 222, 1, 9);
    assert_int_equal(register_broker(&f, 2, 102, 2, 11), STATUS_OK);
    assert_false(f.result.held);
    assert_int_equal(broker(&f, 2).state, BROKER_ACTIVE);
    assert_true(uuid_is_zero(broker(&f, 2).folder_offered));
    fixture_close(&f);
}

TEST(a_new_folder_of_a_broker_that_hosts_nothing_is_taken)
{
    struct fixture f;
    fixture_cluster(&f, 1);
    assert_int_equal(register_broker(&f, 1, 111, 1, 9), STATUS_OK);
    assert_false(f.result.held);
    assert_true(uuid_equal(broker(&f, 1).folder_id, uuid_of(111)));
    fixture_close(&f);
}

static enum status replace_broker(struct fixture *f, int32_t node_id, uint8_t folder)
{
    struct metadata_command c = command_of(METADATA_COMMAND_REPLACE_BROKER);
    c.replace_broker.node_id = node_id;
    if (folder != 0) c.replace_broker.folder_id = uuid_of(folder);
    return apply(f, &c);
}

TEST(replacing_a_broker_makes_all_its_replicas_anew)
{
    struct fixture f;
    fixture_orders(&f, 4);
    create(&f, 2, "b", "2 3");
    record(&f, 1002, 4, "c"), record(&f, 1002, 0, "f");
    assign(&f, 2, 0, "3 4"); /* replica 4 leaves broker 2 */
    assert_int_equal(replace_broker(&f, 2, 0), STATUS_CONFLICT);
    register_broker(&f, 2, 222, 1, 9);
    assert_int_equal(replace_broker(&f, 2, 223), STATUS_CONFLICT);
    assert_int_equal(replace_broker(&f, 2, 222), STATUS_OK);
    assert_int_equal(broker(&f, 2).state, BROKER_ACTIVE);
    assert_true(uuid_equal(broker(&f, 2).folder_id, uuid_of(222)));
    assert_string_equal(rows(&f, 1, 0), "1@1:FCV 7@2: 3@3:FCV 2@2:FCVX");
    assert_string_equal(rows(&f, 2, 0), "5@3:FV 6@4: 4@2:FCVX");
    assert_int_equal(register_broker(&f, 2, 102, 50, 1), STATUS_OK);
    assert_true(f.result.held); /* the old folder is now the strange one */
    fixture_close(&f);
}

/* Moved to and fro while it could not be founded; then a founder's broker lost its folder. */
TEST(rows_do_not_outgrow_a_start_request_before_the_founding_either)
{
    struct fixture f;
    struct wanted wanted;
    fixture_cluster(&f, 5);
    create(&f, 1, "a", "1 2 3");
    for (int i = 0; i < 4; i++)
        assert_int_equal(assign(&f, 1, 0, i % 2 == 0 ? "1 4 5" : "1 2 3"), STATUS_OK);
    register_broker(&f, 1, 222, 1, 9);
    assert_int_equal(replace_broker(&f, 1, 222), STATUS_OK);
    assert_int_equal(query_wanted(f.store, &f.arena, &wanted), STATUS_OK);
    assert_int_equal(wanted.partitions[0].n, PLAN_REPLICAS_MAX);
    ASSERT_SAYS(rows(&f, 1, 0), "2@2:FVL 3@3:FVL"); /* the founding set stays */
    fixture_close(&f);
}

static enum status remove_broker(struct fixture *f, int32_t node_id)
{
    struct metadata_command c = command_of(METADATA_COMMAND_REMOVE_BROKER);
    c.remove_broker.node_id = node_id;
    return apply(f, &c);
}

TEST(a_broker_is_removed_when_it_hosts_nothing_and_its_folder_stays_out)
{
    struct fixture f;
    fixture_orders(&f, 4);
    assert_int_equal(remove_broker(&f, 2), STATUS_BUSY);
    ASSERT_SAYS(f.result.text, "still has 1 replicas");
    assert_int_equal(remove_broker(&f, 4), STATUS_OK);
    assert_int_equal(remove_broker(&f, 4), STATUS_NOT_FOUND);
    assert_int_equal(create(&f, 2, "b", "4"), STATUS_INVALID);
    assert_int_equal(register_broker(&f, 4, 104, 9, 9), STATUS_DENIED);
    assert_int_equal(register_broker(&f, 4, 144, 1, 1), STATUS_OK);
    assert_int_equal(create(&f, 2, "b", "4"), STATUS_OK);
    fixture_close(&f);
}

TEST(a_removed_broker_makes_room_for_another)
{
    struct fixture f;
    fixture_cluster(&f, 1);
    for (int32_t i = 2; i <= LIMIT_BROKERS; i++)
        assert_int_equal(register_broker(&f, i, 1, 1, 1), STATUS_OK);
    assert_int_equal(register_broker(&f, LIMIT_BROKERS + 1, 1, 1, 1), STATUS_BUSY);
    ASSERT_SAYS(f.result.text, "the maximum of 1024 brokers");
    assert_int_equal(register_broker(&f, 2, 1, 2, 2), STATUS_OK); /* a restart is no newcomer */
    assert_int_equal(remove_broker(&f, 2), STATUS_OK);
    assert_int_equal(register_broker(&f, LIMIT_BROKERS + 1, 1, 1, 1), STATUS_OK);
    assert_int_equal(register_broker(&f, 2, 2, 1, 1), STATUS_BUSY);
    fixture_close(&f);
}

static enum status allocate(struct fixture *f, int32_t broker_id, uint64_t boot, int32_t count)
{
    struct metadata_command c = command_of(METADATA_COMMAND_ALLOCATE_PRODUCER_IDS);
    c.allocate_producer_ids.broker_id = broker_id;
    c.allocate_producer_ids.boot = boot;
    c.allocate_producer_ids.count = count;
    return apply(f, &c);
}

TEST(producer_ids_are_given_once_to_the_newest_start_of_a_broker)
{
    struct fixture f;
    fixture_cluster(&f, 2);
    assert_int_equal(allocate(&f, 1, 1, 1000000), STATUS_OK);
    assert_int_equal(f.result.producer_id_first, 0);
    assert_int_equal(allocate(&f, 2, 1, 1000000), STATUS_OK);
    assert_int_equal(f.result.producer_id_first, 1000000);
    assert_int_equal(f.result.producer_ids, 1000000);
    assert_int_equal(allocate(&f, 1, 7, 1000), STATUS_FENCED);
    assert_int_equal(allocate(&f, 9, 1, 1000), STATUS_NOT_FOUND);
    assert_int_equal(allocate(&f, 1, 1, 0), STATUS_INVALID);
    assert_int_equal(allocate(&f, 1, 1, 1000001), STATUS_INVALID);
    assert_int_equal(allocate(&f, 1, 1, 10), STATUS_OK);
    assert_int_equal(f.result.producer_id_first, 2000000);
    fixture_close(&f);
}

/* ---- controllers ---- */

static enum status add_folder(struct fixture *f, int32_t node_id, int32_t replaces, uint8_t folder)
{
    struct metadata_command c = command_of(METADATA_COMMAND_ADD_CONTROLLER);
    c.add_controller.node_id = node_id;
    c.add_controller.folder_id = uuid_of(folder);
    c.add_controller.host = slice_of_text("new");
    c.add_controller.port = 9009;
    c.add_controller.replaces_node_id = replaces;
    return apply(f, &c);
}

static enum status add_controller(struct fixture *f, int32_t node_id, int32_t replaces)
{
    return add_folder(f, node_id, replaces, (uint8_t)(70 + node_id));
}

static const char *controllers(struct fixture *f)
{
    struct controller_rows c;
    assert_int_equal(query_controllers(f->store, &f->arena, &c), STATUS_OK);
    char text[256] = "";
    size_t n = 0;
    for (size_t i = 0; i < c.n; i++)
        n += (size_t)snprintf(text + n, sizeof text - n, "%s%d/%llu%s%s", i > 0 ? " " : "",
                              (int)c.at[i].node_id, (unsigned long long)c.at[i].replica_id,
                              c.at[i].voter ? "v" : "s", c.at[i].leaving ? "L" : "");
    return arena_text(&f->arena, slice_of_text(text));
}

static enum status record_controller(struct fixture *f, uint64_t replica_id, bool removed)
{
    struct metadata_command c = command_of(METADATA_COMMAND_RECORD_CONTROLLERS);
    metadata_command_recorded_controller_array_init(&c.record_controllers.controllers, &f->arena,
                                                    1);
    c.record_controllers.controllers.at[0] = (struct metadata_command_recorded_controller){
        .replica_id = replica_id, .set_voter = !removed, .set_removed = removed
    };
    return apply(f, &c);
}

TEST(a_wiped_controller_comes_back_under_a_new_id_and_its_old_one_goes)
{
    struct fixture f;
    fixture_cluster(&f, 0);
    assert_string_equal(controllers(&f), "1/1v 2/2v 3/3v");
    assert_int_equal(add_controller(&f, 2, -1), STATUS_EXISTS);
    assert_int_equal(add_controller(&f, 2, 2), STATUS_OK);
    assert_int_equal(f.result.replica_id, 4);
    assert_string_equal(controllers(&f), "1/1v 2/2vL 2/4s 3/3v");
    record_controller(&f, 4, false);
    record_controller(&f, 1, true); /* it does not leave */
    record_controller(&f, 2, true);
    assert_string_equal(controllers(&f), "1/1v 2/4v 3/3v");
    fixture_close(&f);
}

/* Its first answer was lost, and whoever asked asked again. */
TEST(a_controller_that_is_added_twice_is_one_member)
{
    struct fixture f;
    fixture_cluster(&f, 0);
    assert_int_equal(add_folder(&f, 2, 2, 77), STATUS_OK);
    assert_int_equal(add_folder(&f, 2, 2, 77), STATUS_EXISTS);
    ASSERT_SAYS(f.result.text, "already added with this data directory");
    assert_string_equal(controllers(&f), "1/1v 2/2vL 2/4s 3/3v");
    assert_int_equal(add_folder(&f, 2, 2, 78), STATUS_OK); /* wiped once more */
    assert_string_equal(controllers(&f), "1/1v 2/2vL 2/4sL 2/5s 3/3v");
    fixture_close(&f);
}

TEST(controllers_are_one_to_five)
{
    struct fixture f;
    fixture_cluster(&f, 0);
    assert_int_equal(add_controller(&f, 4, -1), STATUS_OK);
    assert_int_equal(add_controller(&f, 5, -1), STATUS_OK);
    assert_int_equal(add_controller(&f, 6, -1), STATUS_BUSY);
    assert_int_equal(add_controller(&f, 6, 5), STATUS_OK);
    assert_int_equal(add_controller(&f, 7, 9), STATUS_NOT_FOUND);
    struct metadata_command c = command_of(METADATA_COMMAND_REMOVE_CONTROLLER);
    for (int32_t id = 1; id <= 4; id++) {
        c.remove_controller.node_id = id;
        assert_int_equal(apply(&f, &c), STATUS_OK);
    }
    c.remove_controller.node_id = 6;
    assert_int_equal(apply(&f, &c), STATUS_INVALID);
    ASSERT_SAYS(f.result.text, "the last controller");
    fixture_close(&f);
}

TEST(the_feature_level_only_rises)
{
    struct fixture f;
    fixture_init(&f);
    struct metadata_command c = command_of(METADATA_COMMAND_SET_FEATURE_LEVEL);
    c.set_feature_level.level = 1;
    assert_int_equal(apply(&f, &c), STATUS_OK);
    assert_int_equal(store_facts(f.store)->feature_level, 1);
    c.set_feature_level.level = 0;
    assert_int_equal(apply(&f, &c), STATUS_INVALID);
    assert_int_equal(store_facts(f.store)->feature_level, 1);
    fixture_close(&f);
}

/* What a newer program makes of a command from then on an older one cannot know. */
TEST(nothing_is_applied_beyond_the_highest_feature_level_known)
{
    struct fixture f;
    struct apply_result result;
    fixture_init(&f);
    struct metadata_command c = found_command(&f.arena);
    c.found.feature_level = FEATURE_LEVEL_NEWEST + 1;
    assert_int_equal(apply_command(f.store, 1, 1, encode_command(&f.arena, &c), &result),
                     STATUS_UNSUPPORTED_VERSION);
    assert_int_equal(found(&f), STATUS_OK);
    c = command_of(METADATA_COMMAND_SET_FEATURE_LEVEL);
    c.set_feature_level.level = FEATURE_LEVEL_NEWEST + 1;
    assert_int_equal(apply_command(f.store, 2, 1, encode_command(&f.arena, &c), &result),
                     STATUS_UNSUPPORTED_VERSION);
    assert_int_equal(store_facts(f.store)->applied_index, 1);
    assert_int_equal(store_feature_level(f.store), FEATURE_LEVEL_1);
    fixture_close(&f);
}
