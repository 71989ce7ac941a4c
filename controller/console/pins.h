/* A pin records which object a name stood for when a dialog showed it: {kind, name, id}. The dialog
 * sends its pins back with the change, which runs only while every name still has its id.
 *
 * The kinds are "topic", "mirror", "subject" and "user". The functions run on an HTTP thread, as views do. */
#ifndef FLOTILLA_CONTROLLER_CONSOLE_PINS_H
#define FLOTILLA_CONTROLLER_CONSOLE_PINS_H

#include "controller/cli/client/cli.h"

/* {objects: [{kind, name}]}: their pins. */
int view_pins(struct cli *cli, const json_t *parameters);
/* Returns an enum cli_exit. Sets *is_stale if it fails because an object has changed. `pins` may be NULL. */
int pins_check(struct cli *cli, const json_t *pins, bool *is_stale);

#endif
