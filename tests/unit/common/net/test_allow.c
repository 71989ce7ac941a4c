#include "common/net/allow.h"
#include "tests/lib/c/test.h"
#include "tests/unit/common/net/net_fixture.h"

static struct env_ip ip(const char *text)
{
    struct env_ip out = { .bytes = { [10] = 0xff, 0xff } };
    if (strchr(text, ':') != NULL)
        assert_int_equal(inet_pton(AF_INET6, text, out.bytes), 1);
    else
        assert_int_equal(inet_pton(AF_INET, text, out.bytes + 12), 1);
    return out;
}

static bool has(struct allow *a, const char *text)
{
    struct env_ip address = ip(text);
    return allow_has(a, &address);
}

static void on_closed(void *arg)
{
    *(bool *)arg = true;
}

static void close_and_wait(struct fixture *f, struct allow *a)
{
    bool is_closed = false;
    allow_close(a, on_closed, &is_closed);
    assert_false(is_closed);
    RUN_UNTIL(f, is_closed);
}

TEST(addresses_and_networks_of_both_families_are_matched_bit_by_bit)
{
    struct fixture *f = *state;
    static const char *const entries[] = { "10.1.2.3", "192.168.16.0/20", "::1", "fd00::/8",
                                           "2001:db8:0:8000::/49" };
    struct allow *a;
    struct err err;
    assert_int_equal(allow_new(f->env, entries, 5, &a, &err), STATUS_OK);
    assert_true(allow_is_settled(a));
    assert_true(has(a, "10.1.2.3"));
    assert_false(has(a, "10.1.2.4"));
    assert_true(has(a, "192.168.16.0"));
    assert_true(has(a, "192.168.31.255"));
    assert_false(has(a, "192.168.32.0"));
    assert_false(has(a, "192.168.15.255"));
    assert_true(has(a, "::1"));
    assert_false(has(a, "::2"));
    assert_true(has(a, "fdff:1::1"));
    assert_false(has(a, "fe00::1"));
    assert_true(has(a, "2001:db8:0:ffff::1"));
    assert_false(has(a, "2001:db8:0:7fff::1"));
    close_and_wait(f, a);
}

TEST(a_network_of_all_addresses_is_of_its_family)
{
    struct fixture *f = *state;
    static const char *const entries[] = { "0.0.0.0/0" };
    struct allow *a;
    struct err err;
    assert_int_equal(allow_new(f->env, entries, 1, &a, &err), STATUS_OK);
    assert_true(has(a, "8.8.8.8"));
    assert_false(has(a, "2001:db8::1"));
    close_and_wait(f, a);
}

TEST(an_empty_list_allows_nobody)
{
    struct fixture *f = *state;
    struct allow *a;
    assert_int_equal(allow_new(f->env, NULL, 0, &a, NULL), STATUS_OK);
    assert_false(has(a, "127.0.0.1"));
    close_and_wait(f, a);
}

TEST(a_name_lets_its_addresses_in_once_it_was_looked_up)
{
    struct fixture *f = *state;
    static const char *const entries[] = { "localhost" };
    struct allow *a;
    struct err err;
    assert_int_equal(allow_new(f->env, entries, 1, &a, &err), STATUS_OK);
    assert_false(allow_is_settled(a));
    assert_false(has(a, "127.0.0.1"));
    RUN_UNTIL(f, allow_is_settled(a));
    assert_true(has(a, "127.0.0.1") || has(a, "::1"));
    assert_false(has(a, "10.0.0.1"));
    close_and_wait(f, a);
}

TEST(entries_may_be_added_and_closing_ends_a_look_up_that_runs)
{
    struct fixture *f = *state;
    struct allow *a;
    struct err err;
    assert_int_equal(allow_new(f->env, NULL, 0, &a, &err), STATUS_OK);
    assert_int_equal(allow_add(a, "10.0.0.0/8", &err), STATUS_OK);
    assert_int_equal(allow_add(a, "10.0.0.0/8", &err), STATUS_OK);
    assert_int_equal(allow_add(a, "localhost", &err), STATUS_OK);
    assert_int_equal(allow_add(a, "localhost", &err), STATUS_OK);
    assert_int_equal(allow_add(a, "no such thing", &err), STATUS_INVALID);
    assert_true(has(a, "10.9.9.9"));
    close_and_wait(f, a);
}

TEST(slips_are_refused_with_what_is_allowed)
{
    static const struct {
        const char *entry, *text;
    } slips[] = {
        { "10.0.0.0/33", "/33 is not between /0 and /32" },
        { "::/129", "/129 is not between /0 and /128" },
        { "10.1.2.3/8", "it has host bits set after its /8" },
        { "10.0.0.0/", "/ is not between" },
        { "10.0.0.0/+8", "/+8 is not between" },
        { "10.0.0.256", "is neither an address" },
        { "", "is neither an address" },
        { "two words", "is neither an address" },
        { "name/8", "is neither an address" },
        { "-dash", "is neither an address" },
    };
    for (size_t i = 0; i < sizeof slips / sizeof slips[0]; i++) {
        struct err err = { "" };
        assert_int_equal(allow_check(slips[i].entry, &err), STATUS_INVALID);
        if (strstr(err.text, slips[i].text) == NULL) fail_msg("'%s': %s", slips[i].entry, err.text);
    }
    struct allow *a;
    struct err err;
    static const char *const entries[] = { "localhost", "10.0.0.256" };
    assert_int_equal(allow_new(((struct fixture *)*state)->env, entries, 2, &a, &err),
                     STATUS_INVALID);
    assert_null(a);
}

TEST(loopback_is_told_from_the_rest)
{
    static const char *const loopback[] = { "127.0.0.1", "127.255.1.2", "::1" };
    static const char *const other[] = { "128.0.0.1", "0.0.0.0", "::", "::127.0.0.1", "fe80::1" };
    for (size_t i = 0; i < 3; i++) {
        struct env_ip address = ip(loopback[i]);
        assert_true(env_ip_is_loopback(&address));
    }
    for (size_t i = 0; i < 5; i++) {
        struct env_ip address = ip(other[i]);
        assert_false(env_ip_is_loopback(&address));
    }
}

TEST_FIXTURE(fixture_setup, fixture_teardown)
