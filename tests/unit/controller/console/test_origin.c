#include <stdio.h>
#include <stdlib.h>

#include "controller/console/origin.h"
#include "tests/lib/c/test.h"

static const struct config_controller config = {
    .http = { .host = "0.0.0.0", .port = 9645 },
    .advertised = { .host = "c1.example", .port = 9190 },
    .console_hosts = "console.example, 10.0.0.7",
};

TEST(configured_hosts_are_known_with_any_port_and_case)
{
    const char *hosts[] = { "localhost",       "LOCALHOST:1",     "127.0.0.1:9645", "[::1]:9645",
                            "c1.example:9645", "console.example", "10.0.0.7:443" };
    for (size_t i = 0; i < sizeof hosts / sizeof *hosts; i++)
        if (!origin_host_is_known(&config, hosts[i])) fail_msg("rejected %s", hosts[i]);
}

TEST(similar_and_malformed_hosts_are_unknown)
{
    const char *hosts[] = { "",
                            ":9645",
                            "0.0.0.0:9645",
                            "localhost.other.example",
                            "local",
                            "localhost:1@other.example",
                            "[::1",
                            "[::1]x",
                            "console.example, 10.0.0.7" };
    for (size_t i = 0; i < sizeof hosts / sizeof *hosts; i++)
        if (origin_host_is_known(&config, hosts[i])) fail_msg("accepted %s", hosts[i]);
    assert_false(origin_host_is_known(&config, NULL));
}

TEST(an_origin_must_have_the_host_and_port_of_the_request)
{
    const char *foreign[] = { NULL,
                              "",
                              "null",
                              "http://localhost",
                              "http://localhost:96450",
                              "http://localhost:9645.other.example",
                              "ftp://localhost:9645" };
    assert_int_equal(origin_scheme_of("http://localhost:9645", "localhost:9645"), ORIGIN_HTTP);
    assert_int_equal(origin_scheme_of("https://c1.example", "c1.example"), ORIGIN_HTTPS);
    for (size_t i = 0; i < sizeof foreign / sizeof *foreign; i++)
        assert_int_equal(origin_scheme_of(foreign[i], "localhost:9645"), ORIGIN_FOREIGN);
}
