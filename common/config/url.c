#include "common/config/url.h"

#include <stdio.h>

#define UNRESERVED "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789-._"

static bool parse_authority(struct slice text, const char *default_port, struct config_address *out)
{
    char given[LIMIT_ADDRESS], with_port[LIMIT_ADDRESS + 8];
    const char *why;
    if (text.n == 0 || !slice_to_text(text, given, sizeof given) ||
        strspn(given, UNRESERVED ":[]") != text.n)
        return false;
    bool has_port = strchr(given, ':') != NULL && given[text.n - 1] != ']';
    snprintf(with_port, sizeof with_port, "%s%s", given, has_port ? "" : default_port);
    return config_address_parse(slice_of_text(with_port), out, &why);
}

bool config_url_parse(struct slice text, struct config_url *out)
{
    out->is_https = slice_take_prefix(&text, "https://");
    if (!out->is_https && !slice_take_prefix(&text, "http://")) return false;
    for (size_t i = 0; i < text.n; i++)
        if (text.at[i] <= ' ' || text.at[i] > '~' || text.at[i] == '#') return false;
    const uint8_t *slash = memchr(text.at, '/', text.n);
    size_t authority_n = slash != NULL ? (size_t)(slash - text.at) : text.n;
    out->path = slice_of(text.at + authority_n, text.n - authority_n);
    return parse_authority(slice_of(text.at, authority_n), out->is_https ? ":443" : ":80",
                           &out->address);
}

/* libcurl would quote a proxy that it cannot parse, with its password. */
bool config_url_is_proxy(const char *text)
{
    struct config_address address;
    struct slice rest = slice_of_text(text);
    if (!slice_take_prefix(&rest, "http://")) return false;
    size_t login_n = strspn((const char *)rest.at, UNRESERVED "~%:!$&*+=");
    if (rest.at[login_n] == '@') rest = slice_of(rest.at + login_n + 1, rest.n - login_n - 1);
    if (rest.n > 0 && rest.at[rest.n - 1] == '/') rest.n--;
    return parse_authority(rest, "", &address);
}

const char *config_url_proxy_for(const char *url, const char *proxy)
{
    struct config_url parsed;
    bool is_local = config_url_parse(slice_of_text(url), &parsed) && !parsed.is_https &&
                    config_address_is_loopback(&parsed.address);
    return is_local ? "" : proxy;
}
