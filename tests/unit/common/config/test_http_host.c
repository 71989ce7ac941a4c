#include "common/config/http_host.h"
#include "tests/lib/c/test.h"

static const struct config_controller config = {
    .http = { .host = "127.0.0.1", .port = 9645 },
    .advertised = { .host = "c1.example", .port = 9190 },
    .console_hosts = "a.example, b.example",
};

TEST(own_names_addresses_and_unregistrable_names_are_safe)
{
    const char *hosts[] = { NULL,
                            "localhost:1",
                            "10.0.0.1:80",
                            "[::1]:1",
                            "[::ffff:1.2.3.4]",
                            "C1.example:9645",
                            "b.example",
                            "node1",
                            "app.localhost",
                            "host.docker.internal:9645" };
    for (size_t i = 0; i < sizeof hosts / sizeof *hosts; i++)
        if (!http_host_is_safe_for_controller(&config, hosts[i])) fail_msg("rejected %s", hosts[i]);
}

TEST(other_domains_and_malformed_headers_are_not_safe)
{
    const char *hosts[] = { "",
                            "page.example",
                            "page.example.:1",
                            "127.0.0.1.example",
                            "page.1x",
                            "localhost.example",
                            "c1.example.test",
                            "internal.example",
                            "localhost:1@page.example",
                            "[::1" };
    for (size_t i = 0; i < sizeof hosts / sizeof *hosts; i++)
        if (http_host_is_safe_for_controller(&config, hosts[i])) fail_msg("accepted %s", hosts[i]);
}
