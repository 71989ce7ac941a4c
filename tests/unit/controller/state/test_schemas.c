/* What applying change_schemas checks by itself, whatever the leader has checked. */
#include "controller/state/refound.h"
#include "controller/state/schemas.h"
#include "controller/state/sql.h"
#include "tests/lib/c/test.h"
#include "tests/unit/controller/state/fixture.h"

static struct fixture f;

static int set_up(void **state)
{
    fixture_init(&f);
    struct metadata_command c = found_command(&f.arena);
    c.found.feature_level = FEATURE_LEVEL_3;
    return apply(&f, &c);
}

static int tear_down(void **state)
{
    fixture_close(&f);
    return 0;
}

TEST_FIXTURE(set_up, tear_down)

static void upgrade(void)
{
    struct metadata_command c = command_of(METADATA_COMMAND_SET_FEATURE_LEVEL);
    c.set_feature_level.level = FEATURE_LEVEL_4;
    assert_int_equal(apply(&f, &c), STATUS_OK);
}

static struct metadata_command empty_change(void)
{
    return (struct metadata_command){ .kind = METADATA_COMMAND_CHANGE_SCHEMAS,
                                      .change_schemas.checked_revision =
                                          schemas_state(f.store).revision };
}

/* Version n of one subject, with the id n. */
static struct metadata_command *addition(uint8_t n)
{
    struct metadata_command *c = arena_alloc(&f.arena, sizeof *c);
    struct metadata_command_change_schemas *x = &c->change_schemas;
    *c = empty_change();
    assert_true(stored_schema_array_init(&x->schemas, &f.arena, 1) &&
                stored_version_array_init(&x->versions, &f.arena, 1));
    x->schemas.at->id = n;
    x->schemas.at->guid = x->schemas.at->text_hash = x->schemas.at->fingerprint = uuid_of(n);
    x->schemas.at->packed_text = schemas_pack_text(&f.arena, slice_of_text("text"));
    *x->versions.at =
        (struct stored_version){ .subject = slice_of_text("s"), .version = n, .id = n };
    return c;
}

static enum status erase_subject(void)
{
    struct metadata_command c = empty_change();
    struct version_deletion all = { .subject = slice_of_text("s"), .is_permanent = true };
    c.change_schemas.deletions = (struct version_deletion_array){ .at = &all, .n = 1 };
    return apply(&f, &c);
}

TEST(a_change_needs_feature_level_4)
{
    assert_int_equal(apply(&f, addition(1)), STATUS_INVALID);
    upgrade();
    assert_int_equal(schemas_state(f.store).next_id, 1);
    assert_int_equal(apply(&f, addition(1)), STATUS_OK);
}

TEST(a_change_that_was_checked_against_an_older_revision_is_rejected)
{
    upgrade();
    const struct metadata_command *late = addition(2);
    assert_int_equal(apply(&f, addition(1)), STATUS_OK);
    assert_int_equal(apply(&f, late), STATUS_FENCED);
}

TEST(only_an_unparsed_schema_may_refer_to_a_missing_version)
{
    upgrade();
    struct metadata_command *c = addition(1);
    struct stored_schema *schema = c->change_schemas.schemas.at;
    struct stored_reference missing = { .name = slice_of_text("n"),
                                        .subject = slice_of_text("absent"),
                                        .version = 1 };
    schema->references = (struct stored_reference_array){ .at = &missing, .n = 1 };
    assert_int_equal(apply(&f, c), STATUS_INVALID);
    assert_int_equal(schemas_next_id(f.store, 0), 0);
    schema->fingerprint = (struct uuid){ { 0 } };
    assert_int_equal(apply(&f, c), STATUS_OK);
}

static void expect_limit(const char *set_counter, int64_t limit)
{
    upgrade();
    assert_int_equal(apply(&f, addition(1)), STATUS_OK);
    struct sql q = sql_begin(f.store, set_counter);
    sql_bind_int(&q, limit);
    sql_run(&q);
    assert_int_equal(apply(&f, addition(2)), STATUS_TOO_BIG);
    assert_int_equal(erase_subject(), STATUS_OK);
    assert_int_equal(apply(&f, addition(2)), STATUS_OK);
}

TEST(a_deletion_makes_room_at_the_limit_of_versions)
{
    expect_limit("UPDATE schema_state SET versions = ?", LIMIT_SCHEMA_VERSIONS);
}

TEST(a_deletion_makes_room_at_the_limit_of_bytes)
{
    expect_limit("UPDATE schema_state SET size_bytes = ?", LIMIT_SCHEMAS_BYTES);
}

TEST(an_upgrade_after_a_recovery_skips_the_ids_that_may_have_been_lost)
{
    struct refound x = { .node_id = 1,
                         .replica_id = refound_replica_id(f.store, 0),
                         .host = "c",
                         .port = 9000,
                         .term = 1,
                         .cluster_id = store_facts(f.store)->cluster_id };
    assert_int_equal(refound_tables(f.store, &x), STATUS_OK);
    f.index = store_facts(f.store)->applied_index;
    upgrade();
    assert_true(schemas_state(f.store).next_id > LIMIT_SCHEMA_VERSIONS);
}

TEST(a_hundred_recoveries_leave_ids_to_use)
{
    int64_t next_id = 1;
    for (int i = 0; i < 100; i++) next_id = schemas_id_after_loss(next_id, 19999999);
    assert_true(next_id < INT32_MAX - 100 * LIMIT_SCHEMA_VERSIONS);
}
