#include "tests/lib/c/test.h"
#include "tests/unit/controller/state/fixture.h"

#include "controller/state/remote_purges.h"
#include "controller/state/store_private.h"

static void begin_at_level_3(struct fixture *f)
{
    struct metadata_command c = command_of(METADATA_COMMAND_SET_FEATURE_LEVEL);
    c.set_feature_level.level = FEATURE_LEVEL_3;
    fixture_orders(f, 3);
    assert_int_equal(apply(f, &c), STATUS_OK);
}

static enum status set_purge(struct fixture *f, uint8_t id, int64_t due_ms)
{
    struct metadata_command c = command_of(METADATA_COMMAND_SET_REMOTE_PURGE);
    c.set_remote_purge =
        (struct metadata_command_set_remote_purge){ uuid_of(id), .due_ms = due_ms };
    return apply(f, &c);
}

static void remove_topic(struct fixture *f, uint8_t id)
{
    assert_int_equal(delete_topic(f, id), STATUS_OK);
    assert_int_equal(finish_delete(f, id), STATUS_OK);
}

TEST(below_level_3_nothing_is_stored)
{
    struct fixture f;
    struct remote_purge_row row;
    fixture_orders(&f, 3);
    assert_int_equal(set_purge(&f, 9, 0), STATUS_UNSUPPORTED_VERSION);
    remove_topic(&f, 1);
    assert_false(query_next_remote_purge(f.store, NULL, &row));
    fixture_close(&f);
}

TEST(leader_without_a_bucket_records_only_a_tiered_topic)
{
    struct fixture f;
    struct remote_purge_row row;
    struct config_entry tiered = { slice_of_text("remote.storage.enable"), slice_of_text("TRUE") };
    begin_at_level_3(&f);
    struct metadata_command c = create_command(&f.arena, 2, "tiered", "1 2 3");
    c.create_topic.configs = (struct config_entry_array){ .at = &tiered, .n = 1 };
    assert_int_equal(apply(&f, &c), STATUS_OK);
    remove_topic(&f, 1);
    remove_topic(&f, 2);
    assert_int_equal(query_remote_purges_waiting(f.store), 1);
    assert_true(query_next_remote_purge(f.store, NULL, &row));
    assert_string_equal(row.name, "tiered");
    fixture_close(&f);
}

TEST(id_of_an_existing_topic_is_never_purged)
{
    struct fixture f;
    struct remote_purge_row row;
    begin_at_level_3(&f);
    assert_int_equal(set_purge(&f, 1, 0), STATUS_CONFLICT);
    assert_int_equal(set_purge(&f, 2, 0), STATUS_OK);
    assert_int_equal(create(&f, 2, "restored", "1 2 3"), STATUS_OK);
    assert_false(query_next_remote_purge(f.store, NULL, &row));
    fixture_close(&f);
}

TEST(full_table_gives_up_a_repetition_before_it_refuses_topics)
{
    struct fixture f;
    begin_at_level_3(&f);
    assert_int_equal(set_purge(&f, 7, 0), STATUS_OK);
    assert_int_equal(set_purge(&f, 7, 1000), STATUS_OK);
    const char *fill = arena_printf(
        &f.arena,
        "WITH RECURSIVE n(i) AS (SELECT 2 UNION ALL SELECT i + 1 FROM n WHERE i < %d)"
        " INSERT INTO remote_purges SELECT CAST(printf('%%016d', i) AS BLOB), '', 0 FROM n",
        REMOTE_PURGES_MAX);
    assert_int_equal(sqlite3_exec(f.store->db, fill, NULL, NULL, NULL), SQLITE_OK);
    assert_int_equal(create(&f, 2, "fits", "1 2 3"), STATUS_OK);
    assert_int_equal(set_purge(&f, 8, 0), STATUS_OK);
    assert_int_equal(query_remote_purges_waiting(f.store), REMOTE_PURGES_MAX);
    assert_int_equal(create(&f, 3, "refused", "1 2 3"), STATUS_BUSY);
    assert_int_equal(set_purge(&f, 8, -1), STATUS_OK);
    assert_int_equal(create(&f, 3, "accepted", "1 2 3"), STATUS_OK);
    fixture_close(&f);
}
