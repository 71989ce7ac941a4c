/* A browser sends Origin with every POST, and with every cross-site request whose response the page
 * could read. That leaves a GET after DNS rebinding, which has no credentials; see http_host.h. */
#include "broker/gateway/web_guard.h"

#include "common/config/http_host.h"

const char *web_guard_objection(const struct config_broker *config, const struct exchange *x)
{
    const char *site = exchange_header(x, "Sec-Fetch-Site"); /* "none": the user typed the URL */
    if (exchange_header(x, "Origin") != NULL || (site != NULL && strcmp(site, "none") != 0))
        return "Requests from web pages, which have an Origin or Sec-Fetch-Site header, are not "
               "accepted.";
    if (config->http_api.authentication != 0 || strcmp(x->request.method, "POST") == 0) return NULL;
    if (http_host_is_safe_for_broker(config, exchange_header(x, "Host"))) return NULL;
    return "The Host header is unknown. Use an IP address, or add the name to the broker's "
           "http_api.hosts.";
}
