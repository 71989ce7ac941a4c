/* Reaches the cluster's built-in schema registry from a command or a console view. The requests use
 * the command's connections and its user's permissions, so they need no configuration. */
#ifndef FLOTILLA_CLI_BUILTIN_REGISTRY_H
#define FLOTILLA_CLI_BUILTIN_REGISTRY_H

#include "controller/cli/client/cli.h"
#include "proto/gen/schema_registry.h"

struct registry;

/* Sends one request of the REST API; `body` may be NULL. With STATUS_OK, *out has the HTTP status and
 * the body, in cli->arena. Otherwise the registry did not respond: see cli_fail_unanswered. */
enum status builtin_registry_ask(struct cli *cli, const char *method, const char *target,
                                 const json_t *body, struct schema_registry_response *out,
                                 struct err *err);
/* Percent-encodes one segment of a path, in cli->arena. */
const char *builtin_registry_escape(struct cli *cli, struct slice segment);

/* A client (controller/decode/registry.h) for this command's thread only. It sends nothing until
 * it is used. Release it with registry_free. */
struct registry *builtin_registry_client(struct cli *cli);

#endif
