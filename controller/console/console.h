/* The web console, a site of the controller's HTTP server below /console/.
 *
 * If the controller authenticates its callers, users sign in with their password. Otherwise a
 * browser signs in with a one-time token: the controller keeps a link with the current one in the file
 * CONSOLE_URL_FILE of its data directory. Beyond loopback, that needs `insecure` and `console_hosts`.
 *
 * Owned by the controller's main. These functions are called on the event loop. */
#ifndef FLOTILLA_CONTROLLER_CONSOLE_CONSOLE_H
#define FLOTILLA_CONTROLLER_CONSOLE_CONSOLE_H

#include "common/net/http_site.h"
#include "controller/context/context.h"

#define CONSOLE_URL_FILE "console-url"

struct console;

/* Returns NULL if the console is off or cannot be served safely, and logs the reason for the
 * latter. The functions below accept NULL. */
struct console *console_new(struct controller *controller);
struct http_site *console_site(struct console *c);
/* Call it before controller_stop. It ends the requests in flight, and rejects later ones. */
void console_stop(struct console *c);
/* Call it after the HTTP server has closed. */
void console_free(struct console *c);

#endif
