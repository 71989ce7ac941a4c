/* The HTTP server of the schema registry. It is separate from the server of /healthz and the
 * console, so that the registry's clients cannot crowd those out.
 *
 * Owned by the controller's main. These functions run on the event loop, and accept NULL. */
#ifndef FLOTILLA_CONTROLLER_REGISTRY_HTTP_REGISTRY_SERVER_H
#define FLOTILLA_CONTROLLER_REGISTRY_HTTP_REGISTRY_SERVER_H

#include "controller/context/context.h"

/* Each one has a thread. One address can have half of them. */
#define LIMIT_REGISTRY_CONNECTIONS 1024

/* *out is NULL if schema_registry.listen is not set. */
enum status registry_server_open(struct controller *controller, struct registry_server **out,
                                 struct err *err);
void registry_server_reload(struct registry_server *s);
/* Precedes controller_stop. From now on, requests get the status 503. */
void registry_server_stop(struct registry_server *s);
/* Follows the end of the event loop. */
void registry_server_free(struct registry_server *s);

#endif
