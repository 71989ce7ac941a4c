#include <math.h>
#include <stdio.h>

#include "common/base/rng.h"
#include "common/security/access_rows.h"
#include "controller/mirror/access_plan.h"
#include "controller/state/access_deltas.h"
#include "controller/state/store_private.h"
#include "tests/lib/c/test.h"
#include "tests/unit/controller/state/fixture.h"

static const uint8_t key[64] = { 1 };

static void begin_at(struct fixture *f, int32_t feature_level)
{
    fixture_init(f);
    struct metadata_command c = found_command(&f->arena);
    c.found.feature_level = feature_level;
    assert_int_equal(apply(f, &c), STATUS_OK);
    (void)store_access(f->store); /* as a controller does when it starts */
}

static struct slice name_of(struct fixture *f, const char *prefix, uint64_t number)
{
    return slice_of_text(arena_printf(&f->arena, "%s%llu", prefix, (unsigned long long)number));
}

/* All are of one principal, so that splitting the index by principal would not help. */
static struct stored_acl acl_of(struct fixture *f, uint64_t number)
{
    return (struct stored_acl){ .resource_type = ACL_RESOURCE_TOPIC,
                                .resource_name = name_of(f, "t", number),
                                .pattern_type = ACL_PATTERN_PREFIXED,
                                .principal = slice_of_text("User:alice"),
                                .host = slice_of_text(ACL_WILDCARD),
                                .operation = ACL_OP_READ,
                                .permission = ACL_PERMISSION_ALLOW };
}

static void change_acls(struct fixture *f, uint64_t first, uint32_t n, bool deletes)
{
    struct stored_acl_array rows = { .at = calloc(n, sizeof *rows.at), .n = n };
    for (uint32_t i = 0; i < n; i++) rows.at[i] = acl_of(f, first + i);
    struct metadata_command c = command_of(METADATA_COMMAND_ALTER_ACLS);
    *(deletes ? &c.alter_acls.deletions : &c.alter_acls.creations) = rows;
    assert_int_equal(apply(f, &c), STATUS_OK);
    free(rows.at);
}

static void change_user(struct fixture *f, uint64_t number, enum scram_mechanism m, bool deletes)
{
    struct slice keys = slice_of(key, m == SCRAM_SHA_256 ? 32 : 64);
    struct stored_credential row = { .user = name_of(f, "u", number),
                                     .mechanism = (int8_t)m,
                                     .iterations = SCRAM_ITERATIONS_MIN,
                                     .salt = name_of(f, "salt", f->index),
                                     .stored_key = keys,
                                     .server_key = keys };
    struct metadata_command c = command_of(METADATA_COMMAND_ALTER_CREDENTIALS);
    c.alter_credentials.secret = slice_of(key, ACCESS_SECRET_BYTES);
    *(deletes ? &c.alter_credentials.deletions : &c.alter_credentials.upsertions) =
        (struct stored_credential_array){ .at = &row, .n = 1 };
    assert_int_equal(apply(f, &c), STATUS_OK);
}

static void change_quota(struct fixture *f, uint64_t number, bool deletes)
{
    struct quota_entity entity = { .user = { .match = QUOTA_NAMED,
                                             .name = name_of(f, "u", number) } };
    struct stored_quota row =
        access_quota_to_row(&entity, QUOTA_REQUEST_PERCENTAGE, (double)f->index);
    struct metadata_command c = command_of(METADATA_COMMAND_ALTER_QUOTAS);
    *(deletes ? &c.alter_quotas.deletions : &c.alter_quotas.upsertions) =
        (struct stored_quota_array){ .at = &row, .n = 1 };
    assert_int_equal(apply(f, &c), STATUS_OK);
    struct quota quota;
    assert_int_equal(quota_table_find(access_quotas(store_access(f->store)),
                                      QUOTA_REQUEST_PERCENTAGE, entity.user.name,
                                      slice_of_text("app"), &quota),
                     !deletes);
}

static void change_revocation(struct fixture *f, uint64_t number, bool deletes)
{
    uint8_t fingerprint[ACCESS_FINGERPRINT_BYTES] = { (uint8_t)number };
    struct metadata_command c = command_of(METADATA_COMMAND_REVOKE_CERTIFICATE);
    c.revoke_certificate.fingerprint = slice_of(fingerprint, sizeof fingerprint);
    c.revoke_certificate.note = name_of(f, "note", f->index);
    c.revoke_certificate.is_restored = deletes;
    assert_int_equal(apply(f, &c), STATUS_OK);
}

static struct slice deltas_since(struct fixture *f, uint64_t version)
{
    struct access_receiver broker = { .version = version, .may_have_credentials = true };
    return access_deltas_for(f->store, broker, &f->arena);
}

static void change_anything(struct fixture *f, struct rng *rng)
{
    uint64_t number = rng_below(rng, 6);
    bool deletes = rng_below(rng, 3) == 0;
    switch (rng_below(rng, 4)) {
    case 0: change_acls(f, number * 5, 1 + (uint32_t)rng_below(rng, 20), deletes); break;
    case 1: change_user(f, number / 2, number % 2 ? SCRAM_SHA_512 : SCRAM_SHA_256, deletes); break;
    case 2: change_quota(f, number, deletes); break;
    default: change_revocation(f, number, deletes);
    }
}

TEST(quota_that_is_not_a_number_is_refused_with_its_whole_command)
{
    struct fixture f;
    begin_at(&f, FEATURE_LEVEL_NEWEST);
    struct quota_entity entity = { .user = { .match = QUOTA_NAMED, .name = slice_of_text("u") } };
    struct stored_quota rows[] = { access_quota_to_row(&entity, QUOTA_PRODUCER_BYTE_RATE, 1),
                                   access_quota_to_row(&entity, QUOTA_REQUEST_PERCENTAGE, NAN) };
    struct metadata_command c = command_of(METADATA_COMMAND_ALTER_QUOTAS);
    c.alter_quotas.upsertions = (struct stored_quota_array){ .at = rows, .n = 2 };
    uint64_t version = access_version(store_access(f.store));
    assert_int_equal(apply(&f, &c), STATUS_INVALID);
    assert_int_equal(access_version(store_access(f.store)), version);
    fixture_close(&f);
}

TEST(deltas_give_the_same_tables_as_reading_them_whole)
{
    struct fixture f;
    struct rng rng = { 1 };
    struct err err;
    struct access *broker = access_new_empty();
    begin_at(&f, FEATURE_LEVEL_3);
    for (int round = 0; round < 150; round++) {
        for (int i = 0; i <= round % 4; i++) change_anything(&f, &rng);
        struct slice deltas = deltas_since(&f, access_version(broker));
        assert_false(slice_is_null(deltas));
        assert_int_equal(access_apply_deltas(broker, deltas, &err), STATUS_OK);
        access_unref(f.store->access);
        f.store->access = NULL;
        const struct access *whole = store_access(f.store);
        struct access_totals expected = access_totals(whole), totals = access_totals(broker);
        assert_true(slice_equal(access_encoded(broker), access_encoded(whole)));
        assert_memory_equal(&totals, &expected, sizeof totals);
    }
    access_unref(broker);
    fixture_close(&f);
}

TEST(bad_deltas_change_nothing)
{
    struct fixture f;
    struct err err;
    struct access *broker = access_new_empty();
    begin_at(&f, FEATURE_LEVEL_3);
    change_acls(&f, 0, 1, false);
    size_t first_bytes = deltas_since(&f, 0).n;
    change_user(&f, 0, SCRAM_SHA_256, false);
    struct slice both = deltas_since(&f, 0);
    for (size_t n = first_bytes + 1; n < both.n; n++)
        assert_int_equal(access_apply_deltas(broker, slice_of(both.at, n), &err), STATUS_INVALID);
    struct slice second = slice_of(both.at + first_bytes, both.n - first_bytes);
    assert_int_equal(access_apply_deltas(broker, second, &err), STATUS_INVALID);
    assert_int_equal(access_version(broker) + access_totals(broker).acls, 0);
    access_unref(broker);
    fixture_close(&f);
}

struct cost {
    uint64_t sql_steps, wire_bytes, indexed;
};

static int count_step(void *steps)
{
    ++*(uint64_t *)steps;
    return 0;
}

static struct cost cost_of_100_more(uint32_t acls, uint32_t users)
{
    struct fixture f;
    struct cost cost = { 0 };
    begin_at(&f, FEATURE_LEVEL_3);
    change_acls(&f, 100000, acls, false);
    for (uint32_t i = 0; i < users; i++) change_user(&f, 1000 + i, SCRAM_SHA_256, false);
    const struct acl_set *set = access_acls(store_access(f.store));
    uint64_t indexed_before = acl_set_indexed_total(set);
    sqlite3_progress_handler(f.store->db, 1, count_step, &cost.sql_steps);
    for (uint64_t i = 0; i < 100; i++) {
        uint64_t version = access_version(store_access(f.store));
        change_acls(&f, i, 1, false);
        change_user(&f, i, SCRAM_SHA_256, false);
        assert_false(slice_is_null(deltas_since(&f, version)));
        cost.wire_bytes += deltas_since(&f, version).n;
    }
    sqlite3_progress_handler(f.store->db, 0, NULL, NULL);
    assert_ptr_equal(access_acls(store_access(f.store)), set);
    cost.indexed = acl_set_indexed_total(set) - indexed_before;
    fixture_close(&f);
    return cost;
}

TEST(one_more_acl_or_user_costs_the_same_with_ten_times_as_many)
{
    struct cost few = cost_of_100_more(1000, 30), many = cost_of_100_more(10000, 300);
    assert_in_range(many.sql_steps, 1, few.sql_steps * 11 / 10);
    assert_in_range(many.wire_bytes, 1, few.wire_bytes * 11 / 10);
    assert_in_range(many.indexed, 1, few.indexed);
}

TEST(a_change_of_one_quota_indexes_only_that_quota)
{
    struct fixture f;
    begin_at(&f, FEATURE_LEVEL_3);
    for (uint64_t i = 0; i < 100; i++) change_quota(&f, i, false);
    const struct quota_table *table = access_quotas(store_access(f.store));
    assert_int_equal(quota_table_indexed_total(table), 100);
    for (uint64_t i = 0; i < 100; i++) {
        assert_true(quota_table_has(table, QUOTA_REQUEST_PERCENTAGE));
        change_quota(&f, i, true);
    }
    assert_int_equal(quota_table_indexed_total(table), 200);
    assert_false(quota_table_has(table, QUOTA_REQUEST_PERCENTAGE));
    fixture_close(&f);
}

TEST(whole_tables_go_below_level_3_and_to_a_broker_that_is_far_behind)
{
    struct fixture f;
    begin_at(&f, FEATURE_LEVEL_2);
    change_acls(&f, 0, 1, false);
    assert_true(slice_is_null(deltas_since(&f, 0)));
    fixture_close(&f);
    begin_at(&f, FEATURE_LEVEL_3);
    for (uint64_t i = 0; i < 300; i++) change_acls(&f, i, 1, false);
    assert_true(slice_is_null(deltas_since(&f, 0)));
    assert_false(slice_is_null(deltas_since(&f, f.index - 100)));
    fixture_close(&f);
}

TEST(no_delta_carries_credentials_to_a_broker_that_may_not_have_them)
{
    struct fixture f;
    begin_at(&f, FEATURE_LEVEL_3);
    change_user(&f, 0, SCRAM_SHA_256, false);
    struct access_receiver broker = { .version = f.index, .lacks_credentials = true };
    change_acls(&f, 0, 1, false);
    assert_false(slice_is_null(access_deltas_for(f.store, broker, &f.arena)));
    broker.may_have_credentials = true; /* it needs the ones that were withheld */
    assert_true(slice_is_null(access_deltas_for(f.store, broker, &f.arena)));
    broker.may_have_credentials = false;
    change_user(&f, 1, SCRAM_SHA_256, false);
    assert_true(slice_is_null(access_deltas_for(f.store, broker, &f.arena)));
    fixture_close(&f);
}

static void copy_from_source(struct fixture *f, struct stored_acl_array acls,
                             struct stored_quota_array quotas)
{
    struct slice mirror = slice_of_text("m");
    struct metadata_command a = command_of(METADATA_COMMAND_ALTER_ACLS);
    struct metadata_command q = command_of(METADATA_COMMAND_ALTER_QUOTAS);
    const struct access_tables *local = access_rows(store_access(f->store));
    size_t overridden;
    assert_true(access_plan_acls(&(struct stored_mirror){ .name = mirror },
                                 &(struct mirror_topic_rows){ .n = 0 }, &acls, &local->acls,
                                 &f->arena, &a.alter_acls));
    assert_true(access_plan_quotas(&(struct stored_mirror){ .name = mirror }, &quotas,
                                   &local->quotas, &f->arena, &q.alter_quotas, &overridden));
    if (a.alter_acls.deletions.n > 0)
        assert_ptr_not_equal(a.alter_acls.deletions.at->principal.at, local->acls.at->principal.at);
    if (q.alter_quotas.deletions.n > 0)
        assert_ptr_not_equal(q.alter_quotas.deletions.at->user.at, local->quotas.at->user.at);
    assert_int_equal(apply(f, &a), STATUS_OK);
    assert_int_equal(apply(f, &q), STATUS_OK);
}

TEST(deltas_carry_the_mark_of_a_mirror_and_its_plans_own_their_rows)
{
    struct fixture f;
    begin_at(&f, FEATURE_LEVEL_3);
    assert_int_equal(sqlite3_exec(f.store->db, "INSERT INTO mirrors VALUES ('m', 1, x'')", NULL,
                                  NULL, NULL),
                     SQLITE_OK);
    struct stored_acl acls[] = { acl_of(&f, 0), acl_of(&f, 1) };
    struct quota_entity entity = { .user = { .match = QUOTA_NAMED, .name = slice_of_text("u") } };
    struct stored_quota quota = access_quota_to_row(&entity, QUOTA_REQUEST_PERCENTAGE, 1);
    copy_from_source(&f, (struct stored_acl_array){ .at = acls, .n = 2 },
                     (struct stored_quota_array){ .at = &quota, .n = 1 });
    change_acls(&f, 1, 1, false); /* an operator takes that one over */
    assert_false(slice_is_null(deltas_since(&f, 0)));
    const struct access_tables *rows = access_rows(store_access(f.store));
    assert_true(slice_equal_text(rows->acls.at[0].mirror, "m"));
    assert_int_equal(rows->acls.at[1].mirror.n, 0);
    assert_true(slice_equal_text(rows->quotas.at[0].mirror, "m"));

    copy_from_source(&f, (struct stored_acl_array){ .n = 0 },
                     (struct stored_quota_array){ .n = 0 });
    rows = access_rows(store_access(f.store));
    assert_int_equal(rows->acls.n, 1);
    assert_int_equal(rows->quotas.n, 0);
    fixture_close(&f);
}
