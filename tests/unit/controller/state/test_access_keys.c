#include "common/security/access_key.h"
#include "controller/state/access_deltas.h"
#include "controller/state/merge_image.h"
#include "controller/state/store_private.h"
#include "proto/dump.h"
#include "proto/gen/access_keys.h"
#include "tests/lib/c/test.h"
#include "tests/unit/controller/state/fixture.h"

static const uint8_t bytes[64] = { 1 };

enum { NONE = 0 };

/* Deletes one mechanism and sets another, in one command. */
static void alter_user(struct fixture *f, const char *user, int8_t deleted, int8_t set)
{
    struct slice keys = slice_of(bytes, set == SCRAM_SHA_256 ? 32 : 64);
    struct stored_credential row = { .user = slice_of_text(user),
                                     .mechanism = set,
                                     .iterations = SCRAM_ITERATIONS_MIN,
                                     .salt = slice_of_text("salt"),
                                     .stored_key = keys,
                                     .server_key = keys };
    struct stored_credential old = row;
    old.mechanism = deleted;
    struct metadata_command c = command_of(METADATA_COMMAND_ALTER_CREDENTIALS);
    c.alter_credentials.secret = slice_of(bytes, ACCESS_SECRET_BYTES);
    c.alter_credentials.deletions =
        (struct stored_credential_array){ .at = &old, .n = deleted != NONE };
    c.alter_credentials.upsertions =
        (struct stored_credential_array){ .at = &row, .n = set != NONE };
    assert_int_equal(apply(f, &c), STATUS_OK);
}

static void begin_at(struct fixture *f, int32_t feature_level)
{
    fixture_init(f);
    struct metadata_command c = found_command(&f->arena);
    c.found.feature_level = feature_level;
    assert_int_equal(apply(f, &c), STATUS_OK);
    (void)store_access(f->store);
    alter_user(f, "ann", NONE, SCRAM_SHA_256);
    alter_user(f, "bob", NONE, SCRAM_SHA_256);
}

static struct stored_access_key key_of(struct fixture *f, const char *user, unsigned number)
{
    struct access_key *key = arena_alloc(&f->arena, sizeof *key);
    access_key_generate((const uint8_t[ACCESS_KEY_SECRET_LENGTH]){ number % 32, number / 32 % 32,
                                                                   number / 1024 },
                        key);
    return (struct stored_access_key){ .key_id = slice_of_text(key->id),
                                       .user = slice_of_text(user),
                                       .secret = slice_of_text(key->secret) };
}

static enum status create_rows(struct fixture *f, struct stored_access_key *rows, uint32_t n)
{
    struct metadata_command c = command_of(METADATA_COMMAND_ALTER_CREDENTIALS);
    c.alter_credentials.key_creations = (struct stored_access_key_array){ .at = rows, .n = n };
    return apply(f, &c);
}

static enum status create_key(struct fixture *f, const char *user, unsigned number)
{
    struct stored_access_key row = key_of(f, user, number);
    return create_rows(f, &row, 1);
}

static void delete_key(struct fixture *f, unsigned number)
{
    struct slice id = key_of(f, "", number).key_id;
    struct metadata_command c = command_of(METADATA_COMMAND_ALTER_CREDENTIALS);
    c.alter_credentials.key_deletions = (struct string_array){ .at = &id, .n = 1 };
    assert_int_equal(apply(f, &c), STATUS_OK);
}

/* Also checks that the deltas have led to the same rows as the tables have. */
static uint32_t keys_of(struct fixture *f, const char *user)
{
    struct access *from_deltas = store_access(f->store);
    f->store->access = NULL;
    assert_true(slice_equal(access_encoded(from_deltas), access_encoded(store_access(f->store))));
    access_unref(from_deltas);
    return access_keys_of(store_access(f->store), slice_of_text(user)).n;
}

TEST(keys_outlast_a_new_password_and_are_deleted_with_their_user)
{
    struct fixture f;
    begin_at(&f, FEATURE_LEVEL_5);
    for (unsigned i = 0; i < 6; i++)
        assert_int_equal(create_key(&f, i % 2 ? "bob" : "ann", i), STATUS_OK);
    delete_key(&f, 0);
    alter_user(&f, "ann", SCRAM_SHA_256, SCRAM_SHA_512);
    assert_int_equal(keys_of(&f, "ann"), 2);
    alter_user(&f, "ann", SCRAM_SHA_512, NONE);
    alter_user(&f, "ann", NONE, SCRAM_SHA_256);
    assert_int_equal(keys_of(&f, "ann"), 0);
    assert_int_equal(keys_of(&f, "bob"), 3);
    fixture_close(&f);
}

TEST(a_key_needs_level_5_one_existing_user_and_the_secret_of_its_id)
{
    struct fixture f;
    begin_at(&f, FEATURE_LEVEL_4);
    assert_int_equal(create_key(&f, "ann", 0), STATUS_INVALID);
    fixture_close(&f);

    begin_at(&f, FEATURE_LEVEL_5);
    assert_int_equal(create_key(&f, "eve", 0), STATUS_NOT_FOUND);
    assert_int_equal(create_key(&f, "ann", 0), STATUS_OK);
    assert_int_equal(create_key(&f, "bob", 0), STATUS_INVALID);
    struct stored_access_key row = key_of(&f, "bob", 1);
    row.secret = key_of(&f, "bob", 2).secret;
    assert_int_equal(create_rows(&f, &row, 1), STATUS_INVALID);
    assert_int_equal(keys_of(&f, "bob"), 0);
    fixture_close(&f);
}

TEST(creation_stops_at_the_limits_but_can_still_be_repeated)
{
    struct fixture f;
    begin_at(&f, FEATURE_LEVEL_5);
    struct stored_access_key *rows = arena_array(&f.arena, LIMIT_ACCESS_KEYS, sizeof *rows);
    for (unsigned i = 0; i < LIMIT_ACCESS_KEYS; i++) {
        const char *user = arena_printf(&f.arena, "u%u", i / LIMIT_ACCESS_KEYS_PER_USER);
        if (i % LIMIT_ACCESS_KEYS_PER_USER == 0) alter_user(&f, user, NONE, SCRAM_SHA_256);
        rows[i] = key_of(&f, user, i);
    }
    assert_int_equal(create_rows(&f, rows, LIMIT_ACCESS_KEYS - 1), STATUS_OK);
    assert_int_equal(create_key(&f, "u0", LIMIT_ACCESS_KEYS), STATUS_INVALID);
    assert_int_equal(create_key(&f, "ann", LIMIT_ACCESS_KEYS), STATUS_OK);
    assert_int_equal(create_key(&f, "ann", LIMIT_ACCESS_KEYS + 1), STATUS_INVALID);
    assert_int_equal(create_key(&f, "u0", 0), STATUS_OK);
    assert_int_equal(keys_of(&f, "ann"), 1);
    fixture_close(&f);
}

TEST(a_broker_that_is_behind_the_backup_brings_no_deleted_key_back)
{
    struct fixture f;
    struct err err;
    bool are_merged;
    begin_at(&f, FEATURE_LEVEL_5);
    assert_int_equal(create_key(&f, "ann", 0), STATUS_OK);
    struct cluster_image image = { .access = arena_slice(&f.arena,
                                                         access_encoded(store_access(f.store))) };
    delete_key(&f, 0);
    assert_int_equal(merge_access_keys(f.store, &image, access_version(store_access(f.store)),
                                       &are_merged, &err),
                     STATUS_OK);
    assert_false(are_merged);
    assert_int_equal(keys_of(&f, "ann"), 0);
    fixture_close(&f);
}

TEST(dumps_show_the_id_of_a_key_but_not_its_secret)
{
    struct fixture f;
    struct dump d;
    fixture_init(&f);
    struct stored_access_key row = key_of(&f, "ann", 0);
    dump_init(&d);
    stored_access_key_dump(&d, 0, &row);
    access_keys_request_dump(&d, 0, &(struct access_keys_request){ .secret = row.secret });
    assert_non_null(strstr(d.text, (const char *)row.key_id.at));
    assert_null(strstr(d.text, "aaaa"));
    assert_null(strstr(d.text, "6161"));
    dump_close_text(&d);
    fixture_close(&f);
}
