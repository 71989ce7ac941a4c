/* Checks the Host header of an HTTP request against DNS rebinding: a web page makes its own domain
 * resolve to a node, and then reads from a listener that needs no login. Such a request has the page's
 * domain in Host. Ports are ignored, so that tunnels work. Pure. */
#ifndef FLOTILLA_CONFIG_HTTP_HOST_H
#define FLOTILLA_CONFIG_HTTP_HOST_H

#include "common/config/config.h"

/* Whether the header has one of the comma-separated names. `host` may be NULL. */
bool http_host_is_among(const char *host, const char *names);

/* Whether the header has a name from the node's configuration, or one that no web page can have: an IP
 * address, or a name that cannot be registered. Browsers always send the header, so NULL is safe. */
bool http_host_is_safe_for_broker(const struct config_broker *config, const char *host);
bool http_host_is_safe_for_controller(const struct config_controller *config, const char *host);

#endif
