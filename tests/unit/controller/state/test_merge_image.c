/* A restore loses the rows of any table that merge_image forgets. */
#include "tests/lib/c/test.h"
#include "tests/unit/controller/state/fixture.h"

#include "common/security/access.h"
#include "common/security/access_key.h"
#include "common/security/access_rows.h"
#include "controller/state/image.h"
#include "controller/state/merge_image.h"
#include "controller/state/query_mirrors.h"
#include "controller/state/store_private.h"

static const uint8_t key[32] = { 1, 2, 3 };

static void apply_ok(struct fixture *f, const struct metadata_command *c)
{
    if (apply(f, c) != STATUS_OK) fail_msg("%s", f->result.text);
}

static void fill_settings(struct fixture *f)
{
    struct config_entry entry = { .name = slice_of_text("name"), .value = slice_of_text("value") };
    struct config_entry_array one = { .at = &entry, .n = 1 };
    struct metadata_command c = command_of(METADATA_COMMAND_SET_CLUSTER_CONFIGS);
    c.set_cluster_configs.configs = one;
    apply_ok(f, &c);
    c = command_of(METADATA_COMMAND_SET_TOPIC_CONFIGS);
    c.set_topic_configs.topic_id = uuid_of(1);
    c.set_topic_configs.configs = one;
    apply_ok(f, &c);
    c = command_of(METADATA_COMMAND_SET_GROUP_CONFIGS);
    c.set_group_configs.group_id = slice_of_text("workers");
    c.set_group_configs.configs = one;
    apply_ok(f, &c);
}

static void fill_access(struct fixture *f)
{
    struct stored_credential user = { .user = slice_of_text("alice"),
                                      .mechanism = SCRAM_SHA_256,
                                      .iterations = SCRAM_ITERATIONS_MIN,
                                      .salt = slice_of_text("salt"),
                                      .stored_key = slice_of(key, sizeof key),
                                      .server_key = slice_of(key, sizeof key) };
    struct metadata_command c = command_of(METADATA_COMMAND_ALTER_CREDENTIALS);
    c.alter_credentials.secret = slice_of(key, ACCESS_SECRET_BYTES);
    c.alter_credentials.upsertions = (struct stored_credential_array){ .at = &user, .n = 1 };
    struct access_key access_key;
    access_key_generate((const uint8_t[ACCESS_KEY_SECRET_LENGTH]){ 0 }, &access_key);
    struct stored_access_key row = { .key_id = slice_of_text(access_key.id),
                                     .user = user.user,
                                     .secret = slice_of_text(access_key.secret) };
    if (store_feature_level(f->store) >= FEATURE_LEVEL_5)
        c.alter_credentials.key_creations = (struct stored_access_key_array){ .at = &row, .n = 1 };
    apply_ok(f, &c);

    struct stored_acl acl = { .resource_type = ACL_RESOURCE_TOPIC,
                              .resource_name = slice_of_text("orders"),
                              .pattern_type = ACL_PATTERN_LITERAL,
                              .principal = slice_of_text("User:alice"),
                              .host = slice_of_text(ACL_WILDCARD),
                              .operation = ACL_OP_READ,
                              .permission = ACL_PERMISSION_ALLOW };
    c = command_of(METADATA_COMMAND_ALTER_ACLS);
    c.alter_acls.creations = (struct stored_acl_array){ .at = &acl, .n = 1 };
    apply_ok(f, &c);

    struct quota_entity entity = { .user.match = QUOTA_DEFAULT };
    struct stored_quota quota = access_quota_to_row(&entity, QUOTA_REQUEST_PERCENTAGE, 0.1);
    c = command_of(METADATA_COMMAND_ALTER_QUOTAS);
    c.alter_quotas.upsertions = (struct stored_quota_array){ .at = &quota, .n = 1 };
    apply_ok(f, &c);

    c = command_of(METADATA_COMMAND_REVOKE_CERTIFICATE);
    c.revoke_certificate.fingerprint = slice_of(key, sizeof key);
    apply_ok(f, &c);
}

static void fill_mirrors(struct fixture *f)
{
    struct metadata_command c = command_of(METADATA_COMMAND_CREATE_MIRROR);
    stored_mirror_init(&c.create_mirror.mirror);
    c.create_mirror.mirror.name = slice_of_text("east");
    c.create_mirror.mirror.source.password = slice_of_text("secret");
    apply_ok(f, &c);
    c = create_command(&f->arena, 2, "copied", "1 2 3");
    c.create_topic.mirror = slice_of_text("east");
    apply_ok(f, &c);
}

/* Every table that is TABLE_FROM_IMAGE must get a row here. */
static void begin_with_all_tables_filled(struct fixture *f)
{
    fixture_orders(f, 3);
    struct metadata_command c = command_of(METADATA_COMMAND_SET_FEATURE_LEVEL);
    c.set_feature_level.level = FEATURE_LEVEL_NEWEST;
    apply_ok(f, &c);
    fill_settings(f);
    fill_access(f);
    fill_mirrors(f);
}

static int64_t select_number(struct store *s, const char *text)
{
    sqlite3_stmt *statement = NULL;
    assert_int_equal(sqlite3_prepare_v2(s->db, text, -1, &statement, NULL), SQLITE_OK);
    assert_int_equal(sqlite3_step(statement), SQLITE_ROW);
    int64_t number = sqlite3_column_int64(statement, 0);
    sqlite3_finalize(statement);
    return number;
}

static int64_t rows_in(struct store *s, const char *table)
{
    char text[128];
    snprintf(text, sizeof text, "SELECT count(*) FROM %s", table);
    return select_number(s, text);
}

static bool is_merged(const char *table)
{
    for (size_t i = 0; i < merged_tables_n; i++)
        if (strcmp(merged_tables[i].name, table) == 0) return true;
    return false;
}

TEST(every_table_of_the_newest_schema_is_known_to_the_merge)
{
    struct fixture f;
    sqlite3_stmt *tables = NULL;
    size_t n = 0;
    begin_with_all_tables_filled(&f);
    assert_int_equal(sqlite3_prepare_v2(f.store->db,
                                        "SELECT name FROM sqlite_schema WHERE type = 'table'", -1,
                                        &tables, NULL),
                     SQLITE_OK);
    for (; sqlite3_step(tables) == SQLITE_ROW; n++) {
        const char *name = (const char *)sqlite3_column_text(tables, 0);
        if (!is_merged(name)) fail_msg("table %s is missing from merge_image.c", name);
    }
    sqlite3_finalize(tables);
    assert_int_equal(n, merged_tables_n);
    fixture_close(&f);
}

TEST(an_empty_database_gets_the_rows_of_every_table_that_brokers_have)
{
    struct fixture f;
    struct cluster_image image;
    struct merge_summary summary;
    struct store *rebuilt = NULL;
    struct err err = { "" };
    begin_with_all_tables_filled(&f);
    assert_int_equal(image_build(f.store, &f.arena, -1, NULL, &(struct image_live){ 0 }, &image),
                     STATUS_OK);
    image.access = access_encoded(store_access(f.store));
    assert_int_equal(query_mirrors_with_sources(f.store, &f.arena, &image.mirrors), STATUS_OK);
    assert_int_equal(store_open(f.sim.env, "data/rebuilt.db", &rebuilt, &err), STATUS_OK);
    assert_int_equal(merge_image(rebuilt, &image, &summary, &err), STATUS_OK);

    for (const struct merged_table *t = merged_tables; t < merged_tables + merged_tables_n; t++) {
        if (t->merge != TABLE_FROM_IMAGE) continue;
        if (rows_in(f.store, t->name) == 0) fail_msg("this test leaves table %s empty", t->name);
        if (rows_in(rebuilt, t->name) != rows_in(f.store, t->name))
            fail_msg("the merge loses rows of table %s", t->name);
    }
    assert_int_equal(store_feature_level(rebuilt), FEATURE_LEVEL_NEWEST);
    assert_true(uuid_equal(store_facts(rebuilt)->cluster_id, store_facts(f.store)->cluster_id));
    store_close(rebuilt);
    fixture_close(&f);
}
