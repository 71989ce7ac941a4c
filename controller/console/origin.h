/* Decides whether a browser's request was meant for this console. The Host check defeats DNS
 * rebinding, and the Origin check defeats requests that other sites make the browser send. Pure. */
#ifndef FLOTILLA_CONTROLLER_CONSOLE_ORIGIN_H
#define FLOTILLA_CONTROLLER_CONSOLE_ORIGIN_H

#include "common/config/config.h"

/* Whether the Host header names localhost, the host of `http` or `advertised`, or one of
 * `console_hosts`. The port is ignored, so that tunnels work. `host` may be NULL. */
bool origin_host_is_known(const struct config_controller *config, const char *host);

/* The host for links: that of `http`, or for a wildcard the first of `console_hosts` or `advertised`. */
struct slice origin_link_host(const struct config_controller *config);

enum origin_scheme { ORIGIN_FOREIGN, ORIGIN_HTTP, ORIGIN_HTTPS };

/* ORIGIN_FOREIGN unless the Origin header has the same host and port as the Host header. */
enum origin_scheme origin_scheme_of(const char *origin, const char *host);

#endif
