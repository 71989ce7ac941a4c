/* Runs one action for one user, on the calling HTTP thread. Each request of the action crosses the
 * bridge to the event loop, which relays it as that user (controller/api/relay.h). */
#ifndef FLOTILLA_CONTROLLER_CONSOLE_RUNNER_H
#define FLOTILLA_CONTROLLER_CONSOLE_RUNNER_H

#include "common/bridge/bridge.h"
#include "common/net/http_site.h"
#include "common/security/authorizer.h"
#include "controller/console/actions.h"
#include "controller/context/context.h"

struct runner_opts {
    struct controller *controller;
    struct bridge *bridge;
    struct registry *registry; /* may be NULL */
    const struct principal *user;
    const struct http_request *request;
    const struct console_action *action;
    const json_t *parameters;
};

/* The response is {"result": ..., "warning": "..."} or {"error": "..."}. An error may also have:
 *   "is_stale"  a pin (pins.h) or a new stake has stopped the action
 *   "is_final"  a change with the same id gets this response again (runner_is_final)
 *   "result"    what a change has printed of the part that it has made
 * A dry run and a stale change may have "stakes", which the page sends back with its change. */
void runner_run(const struct runner_opts *opts, struct http_response *response);
/* After an unknown outcome, only an action that cannot take effect twice runs again. */
bool runner_is_final(const struct console_action *action, enum http_code code);

/* For a view: whether this controller's ACLs allow its user an action, if they are applied at least
 * as strictly as `mode` says. It is only advice, because the handlers decide. */
bool runner_user_may(struct cli *cli, enum authorizer_mode mode, struct authorizer_action action);

/* Responds with JSON. */
void console_respond(struct http_response *response, enum http_code code, json_t *take_tree);
void console_respond_error(struct http_response *response, enum http_code code, const char *text);

#endif
