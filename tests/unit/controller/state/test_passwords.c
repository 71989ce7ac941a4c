/* Which of a user's two SCRAM credentials PLAIN and the console check. */
#include "common/security/access.h"
#include "common/security/authenticator.h"
#include "tests/lib/c/test.h"
#include "tests/unit/controller/state/fixture.h"

enum { SHA_256 = 1 << SCRAM_SHA_256, SHA_512 = 1 << SCRAM_SHA_512, NONE = 0 };

static const uint8_t key[SCRAM_KEY_BYTES_MAX] = { 1 };

static void begin_at(struct fixture *f, int32_t level)
{
    fixture_init(f);
    struct metadata_command c = found_command(&f->arena);
    c.found.feature_level = level;
    assert_int_equal(apply(f, &c), STATUS_OK);
}

static struct stored_credential_array rows_of(unsigned mechanisms, struct stored_credential at[2])
{
    struct stored_credential_array rows = { .at = at };
    for (enum scram_mechanism m = SCRAM_SHA_256; m <= SCRAM_SHA_512; m++)
        if ((mechanisms & 1U << m) != 0)
            at[rows.n++] = (struct stored_credential){
                .user = slice_of_text("alice"),
                .mechanism = (int8_t)m,
                .iterations = SCRAM_ITERATIONS_MIN,
                .salt = slice_of_text("salt"),
                .stored_key = slice_of(key, scram_key_bytes(m)),
                .server_key = slice_of(key, scram_key_bytes(m)),
            };
    return rows;
}

static void alter(struct fixture *f, unsigned set, unsigned deleted)
{
    struct stored_credential upsertions[2], deletions[2];
    struct metadata_command c = command_of(METADATA_COMMAND_ALTER_CREDENTIALS);
    c.alter_credentials.secret = slice_of(key, ACCESS_SECRET_BYTES);
    c.alter_credentials.upsertions = rows_of(set, upsertions);
    c.alter_credentials.deletions = rows_of(deleted, deletions);
    assert_int_equal(apply(f, &c), STATUS_OK);
}

/* In a process whose listeners offer these methods. */
static unsigned checked_by_plain(struct fixture *f, unsigned offered)
{
    struct metrics *metrics = metrics_new();
    struct authenticator *a = authenticator_new(f->sim.env, metrics);
    authenticator_offer(a, offered);
    authenticator_set_access(a, store_access(f->store));
    const struct scram_credential *c =
        authenticator_credential(a, slice_of_text("alice"), AUTH_PLAIN);
    authenticator_free(a);
    metrics_free(metrics);
    return c != NULL ? 1U << c->mechanism : NONE;
}

TEST(plain_checks_the_credential_that_was_set_last)
{
    static const struct {
        unsigned set, deleted, checked;
    } steps[] = {
        { SHA_256 | SHA_512, NONE, SHA_256 },
        { SHA_512, NONE, SHA_512 },
        { SHA_256, NONE, SHA_256 },
        { NONE, SHA_256, NONE },
        { SHA_256, NONE, SHA_256 },
        { NONE, SHA_512, SHA_256 },
        { SHA_512, SHA_256, SHA_512 },
        { SHA_256 | SHA_512, NONE, SHA_256 },
        { NONE, SHA_512, NONE },
    };
    struct fixture f;
    begin_at(&f, FEATURE_LEVEL_3);
    for (size_t i = 0; i < sizeof steps / sizeof *steps; i++) {
        alter(&f, steps[i].set, steps[i].deleted);
        assert_int_equal(checked_by_plain(&f, AUTH_SASL_BITS), steps[i].checked);
    }
    assert_non_null(
        access_credential(store_access(f.store), slice_of_text("alice"), SCRAM_SHA_256));
    fixture_close(&f);
}

TEST(the_deletion_of_a_partner_spares_a_credential_that_was_set_meanwhile)
{
    static const uint8_t earlier_key[SCRAM_KEY_BYTES_MAX] = { 2 };
    struct fixture f;
    struct stored_credential rows[2];
    struct metadata_command c = command_of(METADATA_COMMAND_ALTER_CREDENTIALS);
    begin_at(&f, FEATURE_LEVEL_8);
    alter(&f, SHA_256, NONE);
    c.alter_credentials.deletions = rows_of(SHA_256, rows);
    rows[0].is_superseded = true;
    rows[0].stored_key.at = earlier_key;
    assert_int_equal(apply(&f, &c), STATUS_OK);
    assert_int_equal(checked_by_plain(&f, AUTH_SASL_BITS), SHA_256);
    rows[0].stored_key.at = key;
    assert_int_equal(apply(&f, &c), STATUS_OK);
    assert_false(access_has_user(store_access(f.store), slice_of_text("alice")));
    fixture_close(&f);
}

TEST(below_level_3_plain_follows_the_only_scram_mechanism_on_offer)
{
    struct fixture f;
    begin_at(&f, FEATURE_LEVEL_2);
    alter(&f, SHA_256 | SHA_512, NONE);
    alter(&f, SHA_512, NONE);
    assert_int_equal(checked_by_plain(&f, AUTH_SASL_BITS), SHA_256);
    assert_int_equal(checked_by_plain(&f, AUTH_BIT(AUTH_SCRAM_SHA_512)), SHA_512);
    fixture_close(&f);
}
