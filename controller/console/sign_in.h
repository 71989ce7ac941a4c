/* The calls of the API that begin, describe, check and end a browser's session.
 *
 * Owned by struct console. It is created and freed on the event loop; the other functions run on the
 * HTTP threads. */
#ifndef FLOTILLA_CONTROLLER_CONSOLE_SIGN_IN_H
#define FLOTILLA_CONTROLLER_CONSOLE_SIGN_IN_H

#include <jansson.h>

#include "common/bridge/bridge.h"
#include "common/net/http_site.h"
#include "controller/context/context.h"

struct sign_in;

/* Logs the console's address. Without passwords, it also writes the first one-time link. */
struct sign_in *sign_in_new(struct controller *controller, struct bridge *bridge);
/* Removes the one-time link. */
void sign_in_free(struct sign_in *s);

/* `login`: the parameters are {user, password} or {token}, or empty for the token of a proxy. */
void sign_in_begin(struct sign_in *s, const struct http_request *request, const json_t *parameters,
                   struct http_response *response);
/* `session`: how to sign in, and who is signed in, if anyone. */
void sign_in_describe(struct sign_in *s, const struct http_request *request,
                      struct http_response *response);
/* Finds the request's user. Returns false after filling in the rejection. */
bool sign_in_check(struct sign_in *s, const struct http_request *request, struct principal *user,
                   struct http_response *rejection);
/* `logout`, after sign_in_check. */
void sign_in_end(struct sign_in *s, const struct http_request *request,
                 struct http_response *response);

#endif
