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

enum { BOTH = SHA_256 | SHA_512 };

struct step {
    unsigned set, deleted, working;
    bool is_repeated; /* it has the keys of the step before */
};

static unsigned stored(struct fixture *f)
{
    const struct access *access = store_access(f->store);
    struct slice user = slice_of_text("alice");
    return (access_credential(access, user, SCRAM_SHA_256) != NULL ? SHA_256 : NONE) |
           (access_credential(access, user, SCRAM_SHA_512) != NULL ? SHA_512 : NONE);
}

/* Returns the mechanisms that work afterwards. */
static unsigned take_step(struct fixture *f, const struct step *s, uint32_t password)
{
    struct stored_credential upsertions[2], deletions[2];
    uint8_t salted[SCRAM_KEY_BYTES_MAX] = { 1 };
    struct metadata_command c = command_of(METADATA_COMMAND_ALTER_CREDENTIALS);
    memcpy(salted + 1, &password, sizeof password);
    c.alter_credentials.secret = slice_of(key, ACCESS_SECRET_BYTES);
    c.alter_credentials.upsertions = rows_of(s->set, upsertions);
    c.alter_credentials.deletions = rows_of(s->deleted, deletions);
    for (uint32_t i = 0; i < c.alter_credentials.upsertions.n; i++)
        upsertions[i].stored_key.at = salted;
    assert_int_equal(apply(f, &c), STATUS_OK);
    assert_int_equal(stored(f), working(f));
    assert_int_equal(checked_by_plain(f, AUTH_SASL_BITS) & ~working(f), NONE);
    return working(f);
}

static void run_steps(int32_t level, const struct step *steps, size_t n)
{
    struct fixture f;
    uint32_t password = 0;
    begin_at(&f, level);
    for (const struct step *s = steps; s < steps + n; s++) {
        password += !s->is_repeated;
        unsigned left = take_step(&f, s, password);
        if (left != s->working) fail_msg("step %d leaves %u", (int)(s - steps), left);
    }
    fixture_close(&f);
}

#define RUN_STEPS(level, ...)                                                                      \
    do {                                                                                           \
        static const struct step steps[] = { __VA_ARGS__ };                                        \
        run_steps(level, steps, sizeof steps / sizeof *steps);                                     \
    } while (0)

/* The plain model: a request works as sent, a replaced password ends everywhere, credentials that were
 * set together are deleted together, and nothing else ends. */
TEST(every_sequence_of_requests_ends_the_replaced_passwords_and_no_others)
{
    static const struct step requests[] = {
        { .set = SHA_256 },     { .set = SHA_512 },     { .set = BOTH },
        { .deleted = SHA_256 }, { .deleted = SHA_512 }, { .set = SHA_512, .deleted = SHA_256 },
    };
    enum { KINDS = sizeof requests / sizeof *requests, SEQUENCES = KINDS * KINDS * KINDS * KINDS };
    struct fixture f;
    uint32_t password = 0;
    begin_at(&f, FEATURE_LEVEL_8);
    for (unsigned sequence = 0; sequence < SEQUENCES; sequence++) {
        unsigned expected = take_step(&f, &(struct step){ .deleted = BOTH }, 0);
        bool are_together = false;
        assert_int_equal(expected, NONE);
        for (unsigned place = 1; place < SEQUENCES; place *= KINDS) {
            const struct step *s = &requests[sequence / place % KINDS];
            if ((s->deleted & ~expected) != NONE) continue; /* RESOURCE_NOT_FOUND */
            if ((s->set & expected) != NONE || (s->deleted != NONE && are_together))
                expected = NONE;
            expected = (expected & ~s->deleted) | s->set;
            are_together = s->set == BOTH;
            assert_int_equal(take_step(&f, s, ++password), expected);
        }
    }
    fixture_close(&f);
}

TEST(a_rotation_in_two_requests_leaves_both_mechanisms_working_in_either_order)
{
    RUN_STEPS(FEATURE_LEVEL_8, { BOTH, NONE, .working = BOTH },
              { SHA_256, NONE, .working = SHA_256 }, { SHA_512, NONE, .working = BOTH },
              { SHA_512, NONE, .working = SHA_512 }, { SHA_256, NONE, .working = BOTH },
              { SHA_256, NONE, .working = BOTH, .is_repeated = true },
              /* A tool that replaces each resource. */
              { NONE, SHA_256, .working = SHA_512 }, { SHA_256, NONE, .working = BOTH },
              { NONE, SHA_512, .working = SHA_256 }, { SHA_512, NONE, .working = BOTH });
}

TEST(below_level_8_a_change_of_one_mechanism_leaves_the_other)
{
    RUN_STEPS(FEATURE_LEVEL_7, { BOTH, NONE, .working = BOTH }, { SHA_512, NONE, .working = BOTH },
              { NONE, SHA_512, .working = SHA_256 });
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
