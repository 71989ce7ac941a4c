#include "controller/console/origin.h"

#include <strings.h>

#include "common/config/http_host.h"
#include "common/config/list.h"

bool origin_host_is_known(const struct config_controller *config, const char *host)
{
    return http_host_is_among(host, "localhost,127.0.0.1,::1") ||
           http_host_is_among(host, config->advertised.host) ||
           http_host_is_among(host, config->console_hosts) ||
           (!config_address_is_wildcard(&config->http) &&
            http_host_is_among(host, config->http.host));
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
