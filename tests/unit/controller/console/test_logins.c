#include <stdio.h>
#include <stdlib.h>

#include "controller/console/logins.h"
#include "tests/lib/c/test.h"

struct fixture {
    struct env env;
    uint64_t draws;
    struct logins all;
    struct principal alice, bob;
};

static void count_up(struct env *env, void *out, size_t n)
{
    struct fixture *f = CONTAINER_OF(env, struct fixture, env);
    f->draws++;
    memset(out, 0, n);
    memcpy(out, &f->draws, sizeof f->draws);
}

static int setup(void **state)
{
    static const struct env_ops ops = { .random = count_up };
    struct fixture *f = calloc(1, sizeof *f);
    assert_non_null(f);
    f->env.ops = &ops;
    principal_init(&f->alice, PRINCIPAL_USER, slice_of_text("alice"));
    principal_init(&f->bob, PRINCIPAL_USER, slice_of_text("bob"));
    *state = f;
    return 0;
}

static int teardown(void **state)
{
    free(*state);
    return 0;
}

TEST(a_session_ends_with_its_token)
{
    struct fixture *f = *state;
    struct login *login = logins_add(&f->all, &f->env, &f->alice, 1000);
    login->token_expires_ms = 5000;
    assert_non_null(logins_find(&f->all, login->cookie, 4999));
    assert_null(logins_find(&f->all, login->cookie, 5000));
}

TEST(only_the_whole_cookie_finds_a_session)
{
    struct fixture *f = *state;
    struct login *stored = logins_add(&f->all, &f->env, &f->alice, 0);
    struct login copy = *stored;
    assert_ptr_equal(logins_find(&f->all, copy.cookie, 1), stored);
    assert_null(logins_find(&f->all, NULL, 1));
    assert_null(logins_find(&f->all, "", 1));
    assert_null(logins_find(&f->all, copy.csrf_token, 1));
    assert_null(logins_find(&f->all, copy.cookie + 1, 1));
    login_end(stored);
    assert_null(logins_find(&f->all, copy.cookie, 1));
}

TEST(an_idle_session_ends_after_thirty_minutes)
{
    struct fixture *f = *state;
    struct login *login = logins_add(&f->all, &f->env, &f->alice, 1000);
    assert_non_null(logins_find(&f->all, login->cookie, 1000 + 30 * 60000 - 1));
    assert_null(logins_find(&f->all, login->cookie, 1000 + 30 * 60000));
}

TEST(an_active_session_ends_after_twelve_hours)
{
    struct fixture *f = *state;
    const uint64_t end_ms = UINT64_C(12) * 3600000;
    struct login *login = logins_add(&f->all, &f->env, &f->alice, 0);
    login->active_ms = end_ms - 1;
    assert_non_null(logins_find(&f->all, login->cookie, end_ms - 1));
    assert_null(logins_find(&f->all, login->cookie, end_ms));
}

TEST(a_user_who_fills_the_table_ends_only_their_own_sessions)
{
    struct fixture *f = *state;
    struct login of_bob = *logins_add(&f->all, &f->env, &f->bob, 0);
    struct login first_of_alice = *logins_add(&f->all, &f->env, &f->alice, 1);
    for (uint64_t i = 0; i < LOGINS_MAX; i++) logins_add(&f->all, &f->env, &f->alice, 2 + i);
    assert_non_null(logins_find(&f->all, of_bob.cookie, 1000));
    assert_null(logins_find(&f->all, first_of_alice.cookie, 1000));
}

TEST_FIXTURE(setup, teardown)

TEST(an_ended_session_tells_its_reason)
{
    struct fixture *f = *state;
    struct login *login = logins_add(&f->all, &f->env, &f->alice, 0);
    assert_non_null(strstr(logins_why_ended(&f->all, login->cookie, LOGIN_IDLE_MS), "30 minutes"));
    login->active_ms = LOGIN_LIFETIME_MS - 1;
    assert_non_null(
        strstr(logins_why_ended(&f->all, login->cookie, LOGIN_LIFETIME_MS), "12 hours"));
    login->is_revoked = true;
    assert_null(logins_find(&f->all, login->cookie, login->active_ms));
    assert_non_null(strstr(logins_why_ended(&f->all, login->cookie, login->active_ms), "password"));
    assert_non_null(strstr(logins_why_ended(&f->all, "unknown", 0), "restarted"));
}
