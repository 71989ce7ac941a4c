#include "common/config/http_host.h"

#include <strings.h>

#include "common/config/list.h"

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

static bool is_among(struct slice name, const char *names)
{
    for (struct slice list = slice_of_text(names), item;
         name.n > 0 && config_list_next(&list, &item);)
        if (item.n == name.n &&
            strncasecmp((const char *)item.at, (const char *)name.at, name.n) == 0)
            return true;
    return false;
}

bool http_host_is_among(const char *host, const char *names)
{
    return host != NULL && is_among(name_of(host), names);
}

/* No top-level domain is a number. Containers reach their machine as host.docker.internal. */
static bool is_unregistrable(const char *host)
{
    if (host == NULL) return true;
    struct slice name = name_of(host);
    if (name.n == 0) return false;
    const uint8_t *dot = memrchr(name.at, '.', name.n);
    if (dot == NULL) return true;
    struct slice top = slice_of(dot + 1, name.n - (size_t)(dot + 1 - name.at));
    return (top.n > 0 && strspn((const char *)top.at, "0123456789") == top.n) ||
           is_among(top, "localhost,internal");
}

bool http_host_is_safe_for_broker(const struct config_broker *config, const char *host)
{
    for (size_t i = 0; i < config->listeners.count; i++)
        if (http_host_is_among(host, config->listeners.item[i].advertised.host)) return true;
    return is_unregistrable(host) || http_host_is_among(host, config->http_api.listen.host) ||
           http_host_is_among(host, config->http_api.hosts);
}

bool http_host_is_safe_for_controller(const struct config_controller *config, const char *host)
{
    return is_unregistrable(host) || http_host_is_among(host, config->advertised.host) ||
           http_host_is_among(host, config->http.host) ||
           http_host_is_among(host, config->console_hosts);
}
