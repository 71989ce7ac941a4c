#include "common/security/access_rows.h"
#include "controller/state/refound.h"
#include "controller/state/snapshot.h"
#include "controller/state/store_private.h"
#include "proto/kafka_error.h"
#include "tests/lib/c/test.h"
#include "tests/unit/controller/state/fixture.h"

static const uint8_t key[32] = { 1 }, other_key[32] = { 2 };

static void begin(struct fixture *f)
{
    fixture_init(f);
    struct metadata_command c = found_command(&f->arena);
    c.found.feature_level = FEATURE_LEVEL_2;
    assert_int_equal(apply(f, &c), STATUS_OK);
}

static struct stored_acl acl_of(const char *name)
{
    return (struct stored_acl){ .resource_type = ACL_RESOURCE_TOPIC,
                                .resource_name = slice_of_text(name),
                                .pattern_type = ACL_PATTERN_LITERAL,
                                .principal = slice_of_text("User:alice"),
                                .host = slice_of_text(ACL_WILDCARD),
                                .operation = ACL_OP_READ,
                                .permission = ACL_PERMISSION_ALLOW };
}

static enum status create_acls(struct fixture *f, struct stored_acl *acls, uint32_t n)
{
    struct metadata_command c = command_of(METADATA_COMMAND_ALTER_ACLS);
    c.alter_acls.creations = (struct stored_acl_array){ .at = acls, .n = n };
    return apply(f, &c);
}

static struct stored_credential credential_of(const char *user)
{
    return (struct stored_credential){ .user = slice_of_text(user),
                                       .mechanism = SCRAM_SHA_256,
                                       .iterations = SCRAM_ITERATIONS_MIN,
                                       .salt = slice_of_text("salt"),
                                       .stored_key = slice_of(key, sizeof key),
                                       .server_key = slice_of(key, sizeof key) };
}

static enum status create_user(struct fixture *f, const char *user, const uint8_t secret[32])
{
    struct stored_credential row = credential_of(user);
    struct metadata_command c = command_of(METADATA_COMMAND_ALTER_CREDENTIALS);
    c.alter_credentials.secret = slice_of(secret, ACCESS_SECRET_BYTES);
    c.alter_credentials.upsertions = (struct stored_credential_array){ .at = &row, .n = 1 };
    return apply(f, &c);
}

static enum status set_quota(struct fixture *f)
{
    struct quota_entity entity = { .user.match = QUOTA_DEFAULT };
    struct stored_quota row = access_quota_to_row(&entity, QUOTA_REQUEST_PERCENTAGE, 0.1);
    struct metadata_command c = command_of(METADATA_COMMAND_ALTER_QUOTAS);
    c.alter_quotas.upsertions = (struct stored_quota_array){ .at = &row, .n = 1 };
    return apply(f, &c);
}

static enum status revoke_certificate(struct fixture *f)
{
    struct metadata_command c = command_of(METADATA_COMMAND_REVOKE_CERTIFICATE);
    c.revoke_certificate.fingerprint = slice_of(key, sizeof key);
    return apply(f, &c);
}

static void on_exported(struct snapshot_export *x, enum status result)
{
    assert_int_equal(result, STATUS_OK);
}

static struct store *follower_from_snapshot(struct fixture *f)
{
    struct snapshot_export export = { .store = f->store,
                                      .path = "data/state.db",
                                      .cb = on_exported };
    struct store *follower;
    struct err err;
    assert_int_equal(store_open(f->sim.env, "data/follower.db", &follower, &err), STATUS_OK);
    assert_int_equal(access_version(store_access(follower)), 0);
    snapshot_export_start(&export);
    sim_single_settle(&f->sim);
    assert_int_equal(snapshot_import(follower, export.path, export.index, &err), STATUS_OK);
    return follower;
}

static void assert_all_kept(struct store *s, const struct stored_acl *kept, size_t n)
{
    const struct access *access = store_access(s);
    const struct acl_set *acls = access_acls(access);
    assert_int_equal(acl_set_count(acls), n);
    for (size_t i = 0; i < n; i++) {
        struct acl_binding b = access_acl_from_row(&kept[i]);
        struct acl_filter exact = { b.resource_type, b.resource_name, b.pattern_type, b.principal,
                                    b.host,          b.operation,     b.permission };
        assert_int_equal(acl_set_count_matches(acls, &exact), 1);
    }
    struct quota quota;
    assert_true(quota_table_find(access_quotas(access), QUOTA_REQUEST_PERCENTAGE,
                                 slice_of_text("bob"), slice_of_text(""), &quota));
    assert_true(quota.value == 0.1);
    assert_non_null(access_credential(access, slice_of_text("alice"), SCRAM_SHA_256));
    assert_null(access_credential(access, slice_of_text("alice"), SCRAM_SHA_512));
    assert_memory_equal(access_secret(access).at, key, sizeof key);
    assert_true(access_is_revoked(access, key));
    assert_false(access_is_revoked(access, other_key));
}

/* Kafka once lost the other ACLs of a resource in this way (CVE-2024-27309). Each of the others
 * differs from the deleted one in a single field. */
TEST(deleting_one_acl_keeps_the_others_across_restart_snapshot_and_recovery)
{
    enum { ACLS = 8 };
    struct fixture f;
    struct stored_acl acls[ACLS];
    for (size_t i = 0; i < ACLS; i++) acls[i] = acl_of("orders");
    acls[1].resource_type = ACL_RESOURCE_GROUP;
    acls[2].resource_name = slice_of_text("Orders");
    acls[3].pattern_type = ACL_PATTERN_PREFIXED;
    acls[4].principal = slice_of_text("User:bob");
    acls[5].host = slice_of_text("10.0.0.1");
    acls[6].operation = ACL_OP_WRITE;
    acls[7].permission = ACL_PERMISSION_DENY;
    begin(&f);
    assert_int_equal(create_acls(&f, acls, ACLS), STATUS_OK);
    assert_int_equal(create_user(&f, "alice", key), STATUS_OK);
    assert_int_equal(create_user(&f, "Bob", other_key), STATUS_OK); /* the first secret stays */
    assert_int_equal(set_quota(&f), STATUS_OK);
    assert_int_equal(revoke_certificate(&f), STATUS_OK);
    struct metadata_command c = command_of(METADATA_COMMAND_ALTER_ACLS);
    c.alter_acls.deletions = (struct stored_acl_array){ .at = acls, .n = 1 };
    assert_int_equal(apply(&f, &c), STATUS_OK);
    assert_all_kept(f.store, acls + 1, ACLS - 1);

    store_close(f.store);
    fixture_open_store(&f);
    assert_all_kept(f.store, acls + 1, ACLS - 1);

    struct store *follower = follower_from_snapshot(&f);
    assert_all_kept(follower, acls + 1, ACLS - 1);
    assert_int_equal(store_hash(follower), store_hash(f.store));

    struct refound recovery = { .node_id = 1,
                                .replica_id = refound_replica_id(follower, 1),
                                .host = "c",
                                .term = 2,
                                .cluster_id = store_facts(follower)->cluster_id };
    assert_int_equal(refound_tables(follower, &recovery), STATUS_OK);
    assert_all_kept(follower, acls + 1, ACLS - 1);
    store_close(follower);
    fixture_close(&f);
}

TEST(only_a_real_change_raises_the_version)
{
    struct fixture f;
    struct stored_acl acl = acl_of("orders"), another = acl_of("payments");
    begin(&f);
    assert_int_equal(create_acls(&f, &acl, 1), STATUS_OK);
    uint64_t first = access_version(store_access(f.store));
    assert_int_equal(first, f.index);
    assert_int_equal(create_acls(&f, &acl, 1), STATUS_OK);
    assert_int_equal(join(&f, 1), STATUS_OK);
    assert_int_equal(access_version(store_access(f.store)), first);
    assert_int_equal(create_acls(&f, &another, 1), STATUS_OK);
    assert_int_equal(acl_set_count(access_acls(store_access(f.store))), 2);
    assert_int_equal(access_version(store_access(f.store)), f.index);
    fixture_close(&f);
}

TEST(every_change_is_rejected_below_feature_level_2)
{
    struct fixture f;
    struct stored_acl acl = acl_of("orders");
    fixture_cluster(&f, 1);
    assert_int_equal(create_acls(&f, &acl, 1), STATUS_INVALID);
    assert_int_equal(create_user(&f, "alice", key), STATUS_INVALID);
    assert_int_equal(set_quota(&f), STATUS_INVALID);
    assert_int_equal(revoke_certificate(&f), STATUS_INVALID);
    ASSERT_SAYS(f.result.text, "flotilla cluster upgrade --finalize");
    assert_int_equal(access_version(store_access(f.store)), 0);
    fixture_close(&f);
}

/* Inserts `count` rows, whose columns may use the row's number `i`. */
static void fill(struct fixture *f, const char *table, int count, const char *columns)
{
    const char *sql = arena_printf(
        &f->arena,
        "WITH RECURSIVE n(i) AS (SELECT 1 UNION ALL SELECT i + 1 FROM n WHERE i < %d) INSERT INTO %s SELECT %s FROM n",
        count, table, columns);
    assert_int_equal(store_exec(f->store, f->store->db, sql), STATUS_OK);
}

static void assert_over_limit(const struct fixture *f, enum status status, const char *text)
{
    assert_int_equal(status, STATUS_INVALID);
    assert_int_equal(f->result.kafka_error, KAFKA_POLICY_VIOLATION);
    ASSERT_SAYS(f->result.text, text);
}

TEST(a_change_beyond_a_limit_is_rejected_as_a_whole)
{
    struct fixture f;
    struct stored_acl acls[] = { acl_of("a"), acl_of("b") };
    begin(&f);
    fill(&f, "acls", LIMIT_ACLS - 1, "2, i, 3, 'User:u', '*', 3, 3, ''");
    fill(&f, "scram_credentials", LIMIT_USERS, "i, 1, 4096, x'01', zeroblob(32), zeroblob(32), ''");
    fill(&f, "quotas", LIMIT_QUOTAS, "2, i, 0, '', 0, '', 'producer_byte_rate', 1, ''");
    fill(&f, "revoked_certificates", LIMIT_REVOKED_CERTIFICATES,
         "CAST(printf('%032d', i) AS BLOB), '', 0, ''");
    assert_over_limit(&f, create_acls(&f, acls, 2), "50001 ACLs");
    assert_over_limit(&f, create_user(&f, "alice", key), "10001 users");
    assert_over_limit(&f, set_quota(&f), "10001 quotas");
    assert_over_limit(&f, revoke_certificate(&f), "10001 revoked certificates");
    assert_int_equal(access_version(store_access(f.store)), 0);

    assert_int_equal(create_user(&f, "1", key), STATUS_OK);
    assert_int_equal(create_acls(&f, acls + 1, 1), STATUS_OK);
    const struct access *full = store_access(f.store);
    assert_int_equal(acl_set_count(access_acls(full)), LIMIT_ACLS);
    assert_non_null(access_credential(full, slice_of_text("9999"), SCRAM_SHA_256));
    fixture_close(&f);
}

TEST(a_row_records_the_principal_of_its_entry)
{
    struct fixture f;
    struct stored_acl acl = acl_of("orders");
    struct metadata_entry entry = { .command = command_of(METADATA_COMMAND_ALTER_ACLS),
                                    .principal = slice_of_text("Admin:root") };
    struct writer w;
    begin(&f);
    entry.command.alter_acls.creations = (struct stored_acl_array){ .at = &acl, .n = 1 };
    writer_init(&w, NULL);
    metadata_entry_encode(&w, 1, &entry);
    struct buf *encoded = writer_finish_buf(&w);
    assert_int_equal(apply_command(f.store, ++f.index, f.term, buf_slice(encoded), &f.result),
                     STATUS_OK);
    assert_int_equal(store_number(f.store->db,
                                  "SELECT count(*) FROM acls WHERE changed_by = 'Admin:root'", 0),
                     1);
    buf_unref(encoded);
    fixture_close(&f);
}

TEST(truncated_unordered_or_invalid_tables_are_refused)
{
    struct stored_credential users[] = { credential_of("alice"), credential_of("bob") };
    struct stored_acl acl = acl_of("orders");
    struct access_tables tables = { .secret = slice_of(key, sizeof key),
                                    .credentials = { .at = users, .n = 2 },
                                    .acls = { .at = &acl, .n = 1 } };
    struct access *access, *refused;
    struct err err;
    assert_int_equal(access_new(&tables, &access, &err), STATUS_OK);
    struct slice encoded = access_encoded(access);
    for (size_t n = 0; n < encoded.n; n++)
        assert_int_equal(access_decode(slice_of(encoded.at, n), &refused, &err), STATUS_INVALID);
    access_unref(access);

    users[1].user = slice_of_text("adam");
    assert_int_equal(access_new(&tables, &refused, &err), STATUS_INVALID);
    users[1] = credential_of("bob");
    users[1].stored_key.n--;
    assert_int_equal(access_new(&tables, &refused, &err), STATUS_INVALID);
    users[1] = credential_of("bob");
    acl.permission = ACL_PERMISSION_ANY;
    assert_int_equal(access_new(&tables, &refused, &err), STATUS_INVALID);
}
