/* A browser sends Origin with every POST, and with every cross-site request whose response the page
 * could read. That leaves DNS rebinding: a page makes its own domain resolve to the broker, and then
 * sends a same-origin GET. Such a request has the page's domain in Host, and no credentials. */
#include "broker/gateway/web_guard.h"

#include <strings.h>

#include "common/config/text.h"

static bool is_same_name(struct slice a, struct slice b)
{
    return a.n == b.n && strncasecmp((const char *)a.at, (const char *)b.at, a.n) == 0;
}

static bool is_trusted_host(const struct config_broker *config, const char *host)
{
    struct slice name = slice_of(host, strcspn(host, ":"));
    struct env_ip ip;
    /* A name without a dot cannot be registered. This also accepts a bracketed IPv6 address. */
    if (memchr(name.at, '.', name.n) == NULL || ip_parse(name, &ip)) return true;
    if (is_same_name(name, slice_of_text(config->http_api.listen.host))) return true;
    for (size_t i = 0; i < config->listeners.count; i++)
        if (is_same_name(name, slice_of_text(config->listeners.item[i].advertised.host)))
            return true;
    struct slice list = slice_of_text(config->http_api.hosts), item;
    while (config_list_next(&list, &item))
        if (is_same_name(name, item)) return true;
    return false;
}

const char *web_guard_objection(const struct config_broker *config, const struct exchange *x)
{
    const char *site = exchange_header(x, "Sec-Fetch-Site"); /* "none": the user typed the URL */
    if (exchange_header(x, "Origin") != NULL || (site != NULL && strcmp(site, "none") != 0))
        return "Requests from web pages, which have an Origin or Sec-Fetch-Site header, are not "
               "accepted.";
    if (config->http_api.authentication != 0 || strcmp(x->request.method, "POST") == 0) return NULL;
    const char *host = exchange_header(x, "Host");
    if (host == NULL || is_trusted_host(config, host)) return NULL;
    return "The Host header is unknown. Use an IP address, or add the name to the broker's "
           "http_api.hosts.";
}
