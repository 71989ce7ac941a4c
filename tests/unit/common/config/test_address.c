#include "tests/lib/c/test.h"
#include "tests/unit/common/config/load.h"

#include <string.h>

static struct config_address address(const char *text)
{
    struct config_address a;
    const char *why;
    assert_true(config_address_parse(slice_of_text(text), &a, &why));
    return a;
}

TEST(an_address_is_a_host_and_a_port_and_prints_as_it_was)
{
    static const struct {
        const char *text, *host;
        uint16_t port;
    } cases[] = {
        { "127.0.0.1:9092", "127.0.0.1", 9092 },
        { "[::1]:1", "::1", 1 },
        { "[fe80::1:2]:65535", "fe80::1:2", 65535 },
        { "broker-1.example:9092", "broker-1.example", 9092 },
        { "a:1", "a", 1 },
        { "my_container:80", "my_container", 80 },
        { "1a.b2:80", "1a.b2", 80 },
    };
    char out[LIMIT_ADDRESS];
    for (size_t i = 0; i < sizeof cases / sizeof cases[0]; i++) {
        struct config_address a = address(cases[i].text);
        assert_string_equal(a.host, cases[i].host);
        assert_int_equal(a.port, cases[i].port);
        assert_string_equal(config_address_text(&a, out), cases[i].text);
    }
}

TEST(what_is_no_address_says_why)
{
    static const char *const cases[][2] = {
        { "", "has no host (0.0.0.0 listens on all interfaces)" },
        { ":1", "has no host (0.0.0.0 listens on all interfaces)" },
        { "[]:1", "has no host (0.0.0.0 listens on all interfaces)" },
        { "host", "has no port" },
        { "[::1]", "has no port" },
        { "[::1]x1", "has no port" },
        { "[::1", "has a bracket that is not closed" },
        { "[::g]:1", "has an invalid IPv6 address in its brackets" },
        { "[127.0.0.1]:1", "has an invalid IPv6 address in its brackets" },
        { "[fe80::1%eth0]:1", "has an invalid IPv6 address in its brackets" },
        { "::1:9092", "has too many colons (IPv6 goes in brackets)" },
        { "host:0", "has an invalid port" },
        { "host:65536", "has an invalid port" },
        { "host:", "has an invalid port" },
        { "host:09", "has an invalid port" },
        { "host:-1", "has an invalid port" },
        { "host:+1", "has an invalid port" },
        { "host:99999999999999999999", "has an invalid port" },
        { "ho st:1", "has an invalid host name" },
        { "-host:1", "has an invalid host name" },
        { "host-:1", "has an invalid host name" },
        { "a-.b:1", "has an invalid host name" },
        { ".host:1", "has an invalid host name" },
        { "a..b:1", "has an invalid host name" },
        { "999.1.1.1:1", "has an invalid host name" },
        { "127.1:1", "has an invalid host name" },
        { "h\xc3\xa4st:1", "has an invalid host name" },
        { "plaintext//host:1", "has an invalid host name" },
        { "0123456789012345678901234567890123456789012345678901234567890123a:1",
          "has an invalid host name" },
    };
    for (size_t i = 0; i < sizeof cases / sizeof cases[0]; i++) {
        struct config_address a;
        const char *why = "";
        assert_false(config_address_parse(slice_of_text(cases[i][0]), &a, &why));
        assert_string_equal(why, cases[i][1]);
    }
}

TEST(hosts_at_the_limit_of_length_and_with_a_nul_do_not_overflow)
{
    struct config_address a;
    const char *why;
    char text[400];
    for (size_t n = 240; n < 300; n++) {
        for (size_t i = 0; i < n; i++) text[i] = i % 60 == 59 ? '.' : 'a';
        if (text[n - 1] == '.') text[n - 1] = 'a';
        memcpy(text + n, ":65535", 7);
        bool ok = config_address_parse(slice_of_text(text), &a, &why);
        assert_int_equal(ok, n <= 253);
        char out[LIMIT_ADDRESS];
        if (ok) assert_string_equal(config_address_text(&a, out), text);
    }
    assert_false(config_address_parse(slice_of("a\0b:1", 5), &a, &why));
}

TEST(a_controller_may_have_its_node_id_in_front)
{
    struct config_controller_address c;
    const char *why;
    char out[LIMIT_ADDRESS];
    assert_true(config_controller_address_parse(slice_of_text("2147483647@[::1]:9"), &c, &why));
    assert_int_equal(c.node_id, INT32_MAX);
    assert_string_equal(config_controller_address_text(&c, out), "2147483647@[::1]:9");
    assert_true(config_controller_address_parse(slice_of_text("c:9"), &c, &why));
    assert_int_equal(c.node_id, -1);
    assert_string_equal(config_controller_address_text(&c, out), "c:9");
    static const char *const wrong[] = { "@c:9", "x@c:9", "-1@c:9", "2147483648@c:9", "01@c:9" };
    for (size_t i = 0; i < sizeof wrong / sizeof wrong[0]; i++) {
        assert_false(config_controller_address_parse(slice_of_text(wrong[i]), &c, &why));
        assert_string_equal(why, "has an invalid node id before the @");
    }
    assert_false(config_controller_address_parse(slice_of_text("1@2@c:9"), &c, &why));
    assert_false(config_controller_address_parse(slice_of_text("1@"), &c, &why));
}

TEST(loopback_and_wildcard_are_told_by_value)
{
    static const struct {
        const char *text;
        bool loopback, wildcard;
    } cases[] = {
        { "127.0.0.1:1", true, false },
        { "127.255.0.9:1", true, false },
        { "localhost:1", true, false },
        { "LOCALHOST:1", true, false },
        { "[::1]:1", true, false },
        { "[0:0:0:0:0:0:0:1]:1", true, false },
        { "[::ffff:127.0.0.1]:1", true, false },
        { "128.0.0.1:1", false, false },
        { "localhost.example:1", false, false },
        { "[::2]:1", false, false },
        { "0.0.0.0:1", false, true },
        { "[::]:1", false, true },
        { "[::ffff:0.0.0.0]:1", false, true },
    };
    for (size_t i = 0; i < sizeof cases / sizeof cases[0]; i++) {
        struct config_address a = address(cases[i].text);
        assert_int_equal(config_address_is_loopback(&a), cases[i].loopback);
        assert_int_equal(config_address_is_wildcard(&a), cases[i].wildcard);
    }
}

TEST(sockets_collide_when_the_second_could_not_be_bound)
{
    static const struct {
        const char *a, *b;
        bool collide;
    } cases[] = {
        { "127.0.0.1:1", "127.0.0.1:1", true },  { "127.0.0.1:1", "127.0.0.1:2", false },
        { "127.0.0.1:1", "127.0.0.2:1", false }, { "0.0.0.0:1", "10.0.0.1:1", true },
        { "[::]:1", "127.0.0.1:1", true },       { "[::1]:1", "[0::1]:1", true },
        { "localhost:1", "127.0.0.1:1", true },  { "localhost:1", "[::1]:1", true },
        { "localhost:1", "127.0.0.2:1", false }, { "Host:1", "host:1", true },
        { "127.0.0.1:1", "[::1]:1", false },
    };
    for (size_t i = 0; i < sizeof cases / sizeof cases[0]; i++) {
        struct config_address a = address(cases[i].a), b = address(cases[i].b);
        assert_int_equal(config_address_collides(&a, &b), cases[i].collide);
        assert_int_equal(config_address_collides(&b, &a), cases[i].collide);
    }
}

TEST(a_network_is_an_address_with_a_prefix)
{
    static const struct {
        const char *text, *again;
        int prefix_bits;
    } cases[] = {
        { "10.0.0.0/8", "10.0.0.0/8", 104 },
        { "10.1.2.3", "10.1.2.3", 128 },
        { "10.1.2.3/32", "10.1.2.3", 128 },
        { "0.0.0.0/0", "0.0.0.0/0", 96 },
        { "::/0", "::/0", 0 },
        { "fd00::/8", "fd00::/8", 8 },
        { "::1", "::1", 128 },
        { "2001:db8::/32", "2001:db8::/32", 32 },
    };
    static const char *const wrong[] = {
        "",
        "/8",
        "10.0.0.0/",
        "10.0.0.0/33",
        "10.0.0.0/08",
        "10.0.0.0/-1",
        "10.0.0.0/8/8",
        "::/129",
        "10.0.0.1/8",
        "fd00::1/64",
        "host",
        "10.0.0",
        "10.0.0.0.0",
        "[::1]",
        "::ffff:ffff:ffff:ffff:ffff:ffff:ffff:ffff:ffff:ffff:ffff:ffff",
    };
    struct config_network n;
    const char *why;
    char out[CONFIG_NETWORK_TEXT_SIZE];
    for (size_t i = 0; i < sizeof cases / sizeof cases[0]; i++) {
        assert_true(config_network_parse(slice_of_text(cases[i].text), &n, &why));
        assert_int_equal(n.prefix_bits, cases[i].prefix_bits);
        assert_string_equal(config_network_text(&n, out), cases[i].again);
    }
    for (size_t i = 0; i < sizeof wrong / sizeof wrong[0]; i++)
        assert_false(config_network_parse(slice_of_text(wrong[i]), &n, &why));
}
