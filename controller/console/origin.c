#include "controller/console/origin.h"

#include <strings.h>

#include "common/config/text.h"

/* The name in "name", "name:port", "[::1]" or "[::1]:port"; null for anything else. */
static struct slice name_of(const char *host)
{
    bool is_bracketed = host[0] == '[';
    struct slice name =
        slice_of(host + is_bracketed, strcspn(host + is_bracketed, is_bracketed ? "]" : ":"));
    const char *rest = host + is_bracketed + name.n;
    if (is_bracketed && *rest++ != ']') return SLICE_NULL;
    if (*rest == ':') rest += 1 + strspn(rest + 1, "0123456789");
    return *rest == '\0' && name.n > 0 ? name : SLICE_NULL;
}

static bool same_name(struct slice a, struct slice b)
{
    return a.n == b.n && strncasecmp((const char *)a.at, (const char *)b.at, a.n) == 0;
}

bool origin_host_is(const char *host, const char *name)
{
    struct slice given = name_of(host);
    return !slice_is_null(given) && same_name(given, slice_of_text(name));
}

bool origin_host_is_known(const struct config_controller *config, const char *host)
{
    struct slice name = host != NULL ? name_of(host) : SLICE_NULL;
    if (slice_is_null(name)) return false;
    const char *built_in[] = {
        "localhost",
        "127.0.0.1",
        "::1",
        config->advertised.host,
        config_address_is_wildcard(&config->http) ? "" : config->http.host,
    };
    for (size_t i = 0; i < sizeof built_in / sizeof *built_in; i++)
        if (same_name(name, slice_of_text(built_in[i]))) return true;
    struct slice list = slice_of_text(config->console_hosts), item;
    while (config_list_next(&list, &item))
        if (same_name(name, item)) return true;
    return false;
}

struct slice origin_link_host(const struct config_controller *config)
{
    struct slice list = slice_of_text(config->console_hosts), first;
    if (!config_address_is_wildcard(&config->http)) return slice_of_text(config->http.host);
    return config_list_next(&list, &first) ? first : slice_of_text(config->advertised.host);
}

static bool is_origin(const char *origin, const char *scheme, const char *host)
{
    return strncmp(origin, scheme, strlen(scheme)) == 0 &&
           strcasecmp(origin + strlen(scheme), host) == 0;
}

enum origin_scheme origin_scheme_of(const char *origin, const char *host)
{
    if (origin == NULL || host == NULL) return ORIGIN_FOREIGN;
    if (is_origin(origin, "https://", host)) return ORIGIN_HTTPS;
    return is_origin(origin, "http://", host) ? ORIGIN_HTTP : ORIGIN_FOREIGN;
}
