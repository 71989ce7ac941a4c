/* Which of a user's two SCRAM credentials work, and which of them PLAIN and the console check. */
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

static unsigned working(struct fixture *f)
{
    struct metrics *metrics = metrics_new();
    struct authenticator *a = authenticator_new(f->sim.env, metrics);
    struct slice user = slice_of_text("alice");
    authenticator_set_access(a, store_access(f->store));
    unsigned mechanisms =
        (authenticator_credential(a, user, AUTH_SCRAM_SHA_256) != NULL ? SHA_256 : NONE) |
        (authenticator_credential(a, user, AUTH_SCRAM_SHA_512) != NULL ? SHA_512 : NONE);
    authenticator_free(a);
    metrics_free(metrics);
    return mechanisms;
}

enum { BOTH = SHA_256 | SHA_512, DAY = 24 * 60 };

struct step {
    int after_minutes;
    unsigned set, deleted, working;
    bool is_repeated; /* it has the keys of the step before */
};

static void run_steps(int32_t level, const struct step *steps, size_t n)
{
    struct fixture f;
    struct stored_credential upsertions[2], deletions[2];
    uint8_t salted[SCRAM_KEY_BYTES_MAX] = { 0 };
    int64_t now_ms = INT64_C(1800000000000);
    unsigned stored = NONE;
    begin_at(&f, level);
    for (const struct step *s = steps; s < steps + n; s++) {
        struct metadata_command c = command_of(METADATA_COMMAND_ALTER_CREDENTIALS);
        salted[0] += !s->is_repeated;
        now_ms += s->after_minutes * INT64_C(60000);
        c.alter_credentials.changed_ms = now_ms;
        c.alter_credentials.secret = slice_of(key, ACCESS_SECRET_BYTES);
        c.alter_credentials.upsertions = rows_of(s->set, upsertions);
        c.alter_credentials.deletions = rows_of(s->deleted, deletions);
        for (uint32_t i = 0; i < c.alter_credentials.upsertions.n; i++)
            upsertions[i].stored_key.at = salted;
        assert_int_equal(apply(&f, &c), STATUS_OK);
        if (working(&f) != s->working) fail_msg("step %d leaves %u", (int)(s - steps), working(&f));
        assert_int_equal(checked_by_plain(&f, AUTH_SASL_BITS) & ~s->working, NONE);
        stored = (stored & ~s->deleted) | s->set;
        assert_int_equal(access_has_user(store_access(f.store), slice_of_text("alice")),
                         stored != NONE);
    }
    fixture_close(&f);
}

#define RUN_STEPS(level, ...)                                                                      \
    do {                                                                                           \
        static const struct step steps[] = { __VA_ARGS__ };                                        \
        run_steps(level, steps, sizeof steps / sizeof *steps);                                     \
    } while (0)

TEST(a_rotation_in_two_requests_leaves_both_mechanisms_working_in_either_order)
{
    RUN_STEPS(FEATURE_LEVEL_8, { 0, SHA_256, NONE, .working = SHA_256 },
              { 0, SHA_512, NONE, .working = BOTH }, { 0, SHA_256, NONE, .working = SHA_256 },
              { 0, SHA_512, NONE, .working = BOTH }, { DAY, SHA_512, NONE, .working = SHA_512 },
              { 10, SHA_256, NONE, .working = BOTH },
              { 0, SHA_256, NONE, .working = BOTH, .is_repeated = true },
              /* A tool that replaces each resource. */
              { DAY, NONE, SHA_256, .working = NONE }, { 0, SHA_256, NONE, .working = SHA_256 },
              { 0, NONE, SHA_512, .working = SHA_256 }, { 0, SHA_512, NONE, .working = BOTH },
              /* A single change does not upset the next rotation. */
              { DAY, SHA_512, NONE, .working = SHA_512 },
              { DAY, SHA_256, NONE, .working = SHA_256 }, { 0, SHA_512, NONE, .working = BOTH });
}

TEST(a_password_that_is_replaced_for_one_mechanism_ends_for_the_other)
{
    RUN_STEPS(FEATURE_LEVEL_8, { 0, BOTH, NONE, .working = BOTH },
              { 0, SHA_256, NONE, .working = SHA_256 }, { 0, SHA_512, NONE, .working = BOTH },
              { 0, SHA_512, NONE, .working = SHA_512 }, { 0, SHA_256, NONE, .working = BOTH },
              { 0, SHA_512, NONE, .working = SHA_512 }, { 11, SHA_256, NONE, .working = SHA_256 },
              { DAY, BOTH, NONE, .working = BOTH });
}

TEST(a_deleted_password_ends_for_both_mechanisms_but_its_user_remains)
{
    RUN_STEPS(FEATURE_LEVEL_8, { 0, BOTH, NONE, .working = BOTH },
              { DAY, NONE, SHA_256, .working = NONE }, { DAY, SHA_512, NONE, .working = SHA_512 },
              { 0, SHA_256, NONE, .working = BOTH }, { DAY, NONE, SHA_512, .working = NONE },
              { 0, NONE, SHA_256, .working = NONE }, { 0, BOTH, NONE, .working = BOTH },
              { DAY, SHA_512, SHA_256, .working = SHA_512 });
}

TEST(a_migration_to_the_other_mechanism_disables_nothing)
{
    RUN_STEPS(FEATURE_LEVEL_8, { 0, SHA_256, NONE, .working = SHA_256 },
              { DAY, SHA_512, NONE, .working = BOTH }, { DAY, NONE, SHA_256, .working = SHA_512 });
}

TEST(below_level_8_a_change_of_one_mechanism_leaves_the_other)
{
    RUN_STEPS(FEATURE_LEVEL_7, { 0, BOTH, NONE, .working = BOTH },
              { DAY, SHA_512, NONE, .working = BOTH }, { DAY, NONE, SHA_512, .working = SHA_256 });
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
